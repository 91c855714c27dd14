//! Impairments (netem's term) on one link or fault: loss, corruption, duplication, reordering and
//! extra delay. All random draws for a datagram are made before its fate is decided.

use rustc_hash::FxHashMap;
use wavetank_protocol::{Nanos, rng::Probability};

use crate::{
    Slot,
    plan::{CorrelatedProbability, Delay, LinkSpec, Loss, PathFault, Reorder},
};

use super::{
    chain::{self, CorrelatedDraws, LossState},
    inverse_cdf::InverseCdf,
    packet_rng::{PacketRng, RngPurpose},
};

/// The accumulated effects of a datagram's link and the faults on its path.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct DatagramFate {
    /// Whether a link or fault drops the datagram.
    pub(super) lost: bool,
    /// Whether a link or fault corrupts the datagram.
    pub(super) corrupt: bool,
    /// Whether the datagram arrives twice.
    pub(super) duplicated: bool,
    /// Whether the datagram is reordered ahead of earlier ones.
    pub(super) reordered: bool,
    /// Whether a link or fault adds an extra delay, even one of 0.
    pub(super) has_extra_delay: bool,
    /// The sum of extra delays.
    pub(super) extra_delay: Nanos,
    /// The sum of extra delays for the duplicate.
    pub(super) duplicate_extra_delay: Nanos,
}

/// The loss, corruption, duplication, reordering and extra delay of a link or fault. Rate limits
/// are handled separately in `rate_limit`.
#[derive(Clone, Debug)]
pub(super) struct Impairment {
    rng: PacketRng,
    /// Probability that a TCP segment is lost or corrupted here. If it is 1, no datagrams get
    /// through either.
    pub(super) segment_loss: Probability,
    loss: Loss,
    corrupt: CorrelatedProbability,
    duplicate: CorrelatedProbability,
    pub(super) reorder: Option<Reorder>,
    pub(super) delay: Option<DelaySampler>,
    /// The Markov loss state for each source. Each state is one byte, since there may be a million
    /// sources.
    loss_states: Vec<Option<LossState>>,
    /// The latest correlated draws for each source.
    correlated_draws: FxHashMap<Slot, CorrelatedDraws>,
    /// Whether `correlated_draws` is in use, because a draw is correlated or reordering has a gap.
    correlated: bool,
}

/// Samples extra delays.
#[derive(Clone, Debug)]
pub(super) struct DelaySampler {
    /// The fixed part of the delay.
    constant: Nanos,
    correlation: Probability,
    /// The variable part of the delay, which may be negative.
    jitter: Option<InverseCdf>,
}

impl DelaySampler {
    fn new(delay: &Delay) -> Self {
        let jitter =
            (delay.jitter > 0).then(|| InverseCdf::jitter(delay.distribution, delay.jitter));
        Self { constant: delay.latency, correlation: delay.correlation, jitter }
    }

    /// Returns the extra delay for a random word, clamped to be non-negative.
    fn sample(&self, word: u64) -> Nanos {
        let jitter = self.jitter.as_ref().map_or(0, |jitter| jitter.quantile(word));
        self.constant.saturating_add_signed(jitter)
    }
}

impl Impairment {
    fn empty(rng: PacketRng) -> Self {
        Self {
            rng,
            segment_loss: Probability::ZERO,
            loss: Loss::None,
            corrupt: CorrelatedProbability::default(),
            duplicate: CorrelatedProbability::default(),
            reorder: None,
            delay: None,
            loss_states: Vec::new(),
            correlated_draws: FxHashMap::default(),
            correlated: false,
        }
    }

    /// Creates the impairment for a link.
    pub(super) fn of_link(rng: PacketRng, spec: &LinkSpec) -> Self {
        let impairment = Self {
            loss: spec.loss,
            corrupt: spec.corrupt,
            duplicate: spec.duplicate,
            reorder: spec.reorder,
            delay: spec.delay.as_ref().map(DelaySampler::new),
            ..Self::empty(rng)
        };
        impairment.with_derived_fields()
    }

    /// Creates the impairment for a fault. A rate limit fault produces a no-op impairment.
    pub(super) fn of_fault(rng: PacketRng, fault: &PathFault) -> Self {
        let mut impairment = Self::empty(rng);
        match fault {
            PathFault::Delay(delay) => impairment.delay = Some(DelaySampler::new(delay)),
            PathFault::Loss(loss) => impairment.loss = *loss,
            PathFault::Duplicate(probability) => impairment.duplicate = *probability,
            PathFault::Reorder(reorder) => impairment.reorder = Some(*reorder),
            PathFault::Corrupt(probability) => impairment.corrupt = *probability,
            PathFault::Bandwidth(_) => {}
        }
        impairment.with_derived_fields()
    }

    /// Computes the derived fields.
    fn with_derived_fields(self) -> Self {
        let segment_loss = chain::long_run_loss(&self.loss).or(self.corrupt.probability);
        Self { segment_loss, correlated: self.has_correlation(), ..self }
    }

    fn has_correlation(&self) -> bool {
        let correlated = |probability: CorrelatedProbability| !probability.correlation.is_zero();
        let reorder = |r: Reorder| r.gap > 1 || correlated(r.probability);
        matches!(self.loss, Loss::Correlated { .. })
            || correlated(self.corrupt)
            || correlated(self.duplicate)
            || self.reorder.is_some_and(reorder)
            || self.delay.as_ref().is_some_and(|d| !d.correlation.is_zero())
    }

    /// Makes all draws for a source's datagram number `seq`, and adds the results to `fate`.
    pub(super) fn apply(
        &mut self,
        source: Slot,
        seq: u64,
        fragments: u32,
        fate: &mut DatagramFate,
    ) {
        let rng = self.rng;
        let draw = |purpose| rng.draw(source, purpose, seq);
        let mut none = CorrelatedDraws::default();
        let previous = if self.correlated {
            self.correlated_draws
                .entry(source)
                .or_insert_with(|| CorrelatedDraws::new(rng, source, seq))
        } else {
            &mut none
        };
        fate.lost |= match self.loss {
            Loss::None => false,
            Loss::Independent(p) => at_least_one(p, fragments).hit(draw(RngPurpose::Loss)),
            loss => {
                let i = source.index();
                if self.loss_states.len() <= i {
                    self.loss_states.resize(i + 1, None);
                }
                let state = self.loss_states[i].get_or_insert_with(|| {
                    chain::stationary_state(
                        &loss,
                        rng.initial_draw(source, RngPurpose::StateChange, seq),
                    )
                });
                (0..fragments).fold(false, |lost, i| {
                    // There are fewer than 2^44 datagrams, each with fewer than 2^16 fragments.
                    let seq = seq ^ u64::from(i) << 44;
                    let draw = |purpose| rng.draw(source, purpose, seq);
                    lost | chain::is_lost(&loss, &mut previous.loss, state, draw)
                })
            }
        };
        if !self.corrupt.probability.is_zero() {
            let word = chain::correlated(
                &mut previous.corrupt,
                self.corrupt.correlation,
                draw(RngPurpose::Corrupt),
            );
            fate.corrupt |= at_least_one(self.corrupt.probability, fragments).hit(word);
        }
        if !self.duplicate.probability.is_zero() {
            let word = draw(RngPurpose::Duplicate);
            fate.duplicated |= chain::happens(self.duplicate, &mut previous.duplicate, word);
        }
        if let Some(reorder) = self.reorder {
            let word = draw(RngPurpose::Reorder);
            let hit = chain::happens(reorder.probability, &mut previous.reorder, word);
            let gap_reached = previous.since_reorder >= reorder.gap.saturating_sub(1);
            previous.since_reorder =
                if hit && gap_reached { 0 } else { previous.since_reorder.saturating_add(1) };
            fate.reordered |= hit && gap_reached;
        }
        if let Some(delay) = &self.delay {
            let new = if delay.jitter.is_some() { draw(RngPurpose::Jitter) } else { 0 };
            let word = chain::correlated(&mut previous.jitter, delay.correlation, new);
            fate.has_extra_delay = true;
            fate.extra_delay = fate.extra_delay.saturating_add(delay.sample(word));
            let copy = delay.sample(draw(RngPurpose::DuplicateJitter));
            fate.duplicate_extra_delay = fate.duplicate_extra_delay.saturating_add(copy);
        }
    }

    /// Returns the extra delay for a stream leg. The draw is uncorrelated, so streams do not affect
    /// the draws for datagrams.
    pub(super) fn stream_delay(&self, source: Slot, seq: u64) -> Nanos {
        let draw = || self.rng.draw(source, RngPurpose::StreamJitter, seq);
        self.delay.as_ref().map_or(0, |delay| delay.sample(draw()))
    }

    /// Returns the extra delay without jitter.
    pub(super) fn mean_delay(&self) -> Nanos {
        self.delay.as_ref().map_or(0, |delay| delay.constant)
    }
}

/// Returns the probability that at least one of `n` independent events occurs.
pub(super) fn at_least_one(probability: Probability, mut n: u32) -> Probability {
    if n == 1 {
        return probability;
    }
    let (mut all, mut power) = (Probability::ZERO, probability);
    while n > 0 {
        if n & 1 == 1 {
            all = all.or(power);
        }
        power = power.or(power);
        n >>= 1;
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn at_least_one_is_the_complement_of_none() {
        for (share, n) in [(0.01, 1), (0.01, 2), (0.3, 5), (0.001, 700), (0.5, 0)] {
            let got = at_least_one(Probability::from_share(share), n).share();
            let expected = 1.0 - libm::pow(1.0 - share, f64::from(n));
            assert!((got - expected).abs() < 1e-12, "{share} {n}: expected {expected}, got {got}");
        }
    }
}
