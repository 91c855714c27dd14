//! Network variations for robustness checks: halved or doubled packet loss and latency.

use wavetank_protocol::{Nanos, rng::Probability};
use wavetank_sim_core::plan::{Latency, LatencyShape, LinkSpec, Loss, Network};

/// A change of the simulated network.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum EnvironmentChange {
    /// Multiplies all loss probabilities by this factor.
    Loss(f64),
    /// Adds loss with this probability to a network without any.
    AddedLoss(f64),
    /// Multiplies all latencies by this factor.
    Latency(f64),
}

impl EnvironmentChange {
    /// Returns the variations used to test a winner.
    pub fn standard(network: &Network) -> Vec<Self> {
        let specs =
            || std::iter::once(&network.default).chain(network.links.iter().map(|l| &l.spec));
        let loss = if specs().all(|spec| spec.loss == Loss::None) {
            vec![Self::AddedLoss(0.01)]
        } else {
            vec![Self::Loss(0.5), Self::Loss(2.0)]
        };
        loss.into_iter().chain([Self::Latency(0.5), Self::Latency(2.0)]).collect()
    }

    /// Returns a display name, such as `loss doubled`.
    pub fn name(self) -> String {
        let times = |factor: f64| match factor {
            0.5 => "halved".to_owned(),
            2.0 => "doubled".to_owned(),
            other => format!("times {other}"),
        };
        match self {
            Self::Loss(factor) => format!("loss {}", times(factor)),
            Self::AddedLoss(share) => format!("loss {}%", share * 100.0),
            Self::Latency(factor) => format!("latency {}", times(factor)),
        }
    }

    /// Returns a copy of `network` with the change applied.
    #[must_use]
    pub fn apply(self, network: &Network) -> Network {
        let mut changed = network.clone();
        let specs = std::iter::once(&mut changed.default)
            .chain(changed.links.iter_mut().map(|l| &mut l.spec));
        for spec in specs {
            self.change(spec);
        }
        if let (Self::Loss(factor), Some(loss)) = (self, &mut changed.streams.loss) {
            *loss = scaled(*loss, factor);
        }
        changed
    }

    fn change(self, spec: &mut LinkSpec) {
        match self {
            Self::Loss(factor) => spec.loss = scaled_loss(spec.loss, factor),
            Self::AddedLoss(share) => spec.loss = Loss::Independent(Probability::from_share(share)),
            Self::Latency(factor) => {
                spec.latency = scaled_latency(&spec.latency, factor);
                if let Some(delay) = &mut spec.delay {
                    delay.latency = scaled_duration(delay.latency, factor);
                    delay.jitter = scaled_duration(delay.jitter, factor);
                }
            }
        }
    }
}

/// A probability times a factor, at most 1.
fn scaled(chance: Probability, factor: f64) -> Probability {
    Probability::from_share(chance.share() * factor)
}

/// Scales how often losses begin; the length of bursts stays as it is.
fn scaled_loss(loss: Loss, factor: f64) -> Loss {
    match loss {
        Loss::None => Loss::None,
        Loss::Independent(p) => Loss::Independent(scaled(p, factor)),
        Loss::Correlated { probability, correlation } => {
            Loss::Correlated { probability: scaled(probability, factor), correlation }
        }
        Loss::GilbertElliott { p, r, h, k } => {
            // In the good state, a packet is lost with probability 1 - k.
            let lost = 1.0 - k.share();
            let k = Probability::from_share(1.0 - (lost * factor).min(1.0));
            Loss::GilbertElliott { p: scaled(p, factor), r, h, k }
        }
        Loss::FourState { p13, p31, p32, p23, p14 } => {
            Loss::FourState { p13: scaled(p13, factor), p31, p32, p23, p14: scaled(p14, factor) }
        }
    }
}

fn scaled_duration(span: Nanos, factor: f64) -> Nanos {
    (span as f64 * factor).round() as Nanos
}

fn scaled_latency(latency: &Latency, factor: f64) -> Latency {
    let by = |span: Nanos| scaled_duration(span, factor).max(1);
    let shape = match &latency.shape {
        LatencyShape::Fixed(at) => LatencyShape::Fixed(by(*at)),
        LatencyShape::Uniform { min, max } => {
            LatencyShape::Uniform { min: by(*min), max: by(*max) }
        }
        LatencyShape::Normal { mean, sd } => LatencyShape::Normal { mean: by(*mean), sd: by(*sd) },
        LatencyShape::LogNormal { median, p99 } => {
            LatencyShape::LogNormal { median: by(*median), p99: by(*p99) }
        }
        LatencyShape::Pareto { scale, shape } => {
            LatencyShape::Pareto { scale: by(*scale), shape: *shape }
        }
        LatencyShape::Exponential { mean } => LatencyShape::Exponential { mean: by(*mean) },
        LatencyShape::Table(points) => {
            LatencyShape::Table(points.iter().map(|(share, at)| (*share, by(*at))).collect())
        }
    };
    Latency { min: by(latency.min), shape }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Scenario;

    fn network(text: &str) -> Network {
        let text =
            format!("version: 1\nname: x\nduration: 1s\ncluster: {{nodes: 2}}\nnetwork: {text}\n");
        Scenario::parse(&text).expect("valid").check().expect("valid").plan.network
    }

    #[test]
    fn a_change_equals_the_same_network_written_in_a_scenario() {
        let base = network(
            "{loss: 2%, latency: {distribution: lognormal, median: 10ms, p99: 30ms, min: 5ms}}",
        );
        for (change, wanted) in [
            (
                EnvironmentChange::Loss(2.0),
                "{loss: 4%, latency: {distribution: lognormal, median: 10ms, p99: 30ms, min: 5ms}}",
            ),
            (
                EnvironmentChange::Latency(0.5),
                "{loss: 2%, latency: {distribution: lognormal, median: 5ms, p99: 15ms, min: 2500us}}",
            ),
        ] {
            assert_eq!(change.apply(&base), network(wanted), "{}", change.name());
        }
        let lossless = network("{latency: 1ms}");
        let names: Vec<String> =
            EnvironmentChange::standard(&lossless).iter().map(|c| c.name()).collect();
        assert_eq!(names, ["loss 1%", "latency halved", "latency doubled"]);
        assert_eq!(
            EnvironmentChange::AddedLoss(0.01).apply(&lossless),
            network("{latency: 1ms, loss: 1%}")
        );
    }
}
