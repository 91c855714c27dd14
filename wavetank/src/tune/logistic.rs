//! Logistic regression for rare events, such as a forbidden event or an update that never reaches
//! some node.
//!
//! A few runs say little about a rare event, so the model is fitted to the runs of all trials. It
//! assumes that the log odds are linear in the knob positions. For example, each additional
//! retransmission reduces the chance of missing a node by the same factor.

use super::gaussian_process::Cholesky;

/// Prior standard deviation of the change in log odds over the whole range of a knob.
const SLOPE_PRIOR: f64 = 5.0;
/// Prior standard deviation of the intercept.
const INTERCEPT_PRIOR: f64 = 1.5;
/// Offset of the intercept's prior mean below the allowed log odds.
const PRIOR_OFFSET: f64 = 0.5;
/// Maximum change of a coefficient in one Newton step.
const MAX_STEP: f64 = 1.5;

/// How many runs of a trial had the event.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct EventCount {
    /// Knob positions, as fractions of their ranges.
    pub point: Vec<f64>,
    /// Runs with the event.
    pub with_event: f64,
    /// All runs.
    pub runs: f64,
}

/// A fitted model of the odds.
#[derive(Clone, Debug)]
pub(super) struct LogisticModel {
    /// The intercept, then the slope of each knob.
    coefficients: Vec<f64>,
    /// The log odds that are allowed.
    allowed: f64,
}

impl LogisticModel {
    /// Fits the counts by Newton's method; `allowed` is the probability per run that is acceptable.
    pub(super) fn fit(counts: &[EventCount], knobs: usize, allowed: f64) -> Self {
        let allowed = allowed.clamp(1e-6, 0.5);
        let allowed = libm::log(allowed / (1.0 - allowed));
        let n = knobs + 1;
        let prior = |k: usize| {
            if k == 0 {
                1.0 / (INTERCEPT_PRIOR * INTERCEPT_PRIOR)
            } else {
                1.0 / (SLOPE_PRIOR * SLOPE_PRIOR)
            }
        };
        let centre = |k: usize| if k == 0 { allowed - PRIOR_OFFSET } else { 0.0 };
        let mut coefficients: Vec<f64> = (0..n).map(centre).collect();
        let rows: Vec<Vec<f64>> = counts.iter().map(|s| features(&s.point)).collect();
        for _ in 0..40 {
            let mut gradient: Vec<f64> =
                (0..n).map(|k| prior(k) * (centre(k) - coefficients[k])).collect();
            let mut hessian = vec![0.0; n * n];
            for (count, row) in counts.iter().zip(&rows) {
                let probability = logistic(dot(row, &coefficients));
                let weight = count.runs * probability * (1.0 - probability);
                for a in 0..n {
                    gradient[a] += row[a] * (count.with_event - count.runs * probability);
                    for b in 0..=a {
                        hessian[a * n + b] += weight * row[a] * row[b];
                    }
                }
            }
            let lower = Cholesky::factor(n, |a, b| {
                hessian[a * n + b] + if a == b { prior(a) } else { 0.0 }
            });
            lower.forward_substitute(&mut gradient);
            lower.back_substitute(&mut gradient);
            let longest = gradient.iter().fold(0.0_f64, |most, step| most.max(step.abs()));
            let damping = if longest > MAX_STEP { MAX_STEP / longest } else { 1.0 };
            for (coefficient, step) in coefficients.iter_mut().zip(&gradient) {
                *coefficient += damping * step;
            }
            if longest < 1e-6 {
                break;
            }
        }
        Self { coefficients, allowed }
    }

    /// Returns the predicted log odds minus the allowed log odds.
    pub(super) fn excess_log_odds(&self, point: &[f64]) -> f64 {
        dot(&features(point), &self.coefficients) - self.allowed
    }

    /// The probability that a winner passes with many fresh runs: about 0.78 at the allowed odds.
    pub(super) fn pass_probability(&self, point: &[f64]) -> f64 {
        libm::exp(-0.25 * libm::exp(self.excess_log_odds(point).min(20.0)))
    }
}

fn features(point: &[f64]) -> Vec<f64> {
    std::iter::once(1.0).chain(point.iter().map(|x| x - 0.5)).collect()
}

fn dot(a: &[f64], b: &[f64]) -> f64 {
    a.iter().zip(b).map(|(a, b)| a * b).sum()
}

fn logistic(log_odds: f64) -> f64 {
    1.0 / (1.0 + libm::exp(-log_odds))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Odds that fall by a factor of e^8 along the first knob and do not depend on the second.
    fn seen() -> Vec<EventCount> {
        let point = |i: usize| vec![(i % 5) as f64 / 4.0, (i / 5) as f64 / 4.0];
        let with_event = |point: &[f64]| (20.0 * logistic(2.0 - 8.0 * point[0])).round();
        let count =
            |point: Vec<f64>| EventCount { with_event: with_event(&point), point, runs: 20.0 };
        (0..25).map(point).map(count).collect()
    }

    #[test]
    fn rare_events_are_extrapolated_from_where_they_are_frequent() {
        let odds = LogisticModel::fit(&seen(), 2, 0.01);
        // One in a hundred lies at 0.82 on the first knob.
        assert!(
            odds.excess_log_odds(&[0.6, 0.5]) > 0.5 && odds.excess_log_odds(&[1.0, 0.5]) < -0.5
        );
        assert!(
            (odds.excess_log_odds(&[0.5, 0.0]) - odds.excess_log_odds(&[0.5, 1.0])).abs() < 0.8
        );
        assert!(
            odds.pass_probability(&[1.0, 0.5]) > 0.85 && odds.pass_probability(&[0.0, 0.5]) < 0.01
        );
    }

    #[test]
    fn runs_without_an_event_lower_the_odds() {
        let quiet = |n: f64| vec![EventCount { point: vec![0.5], with_event: 0.0, runs: n }];
        let [none, some, many] = [0.0, 10.0, 400.0]
            .map(|n| LogisticModel::fit(&quiet(n), 1, 0.02).excess_log_odds(&[0.5]));
        assert!(
            (none + PRIOR_OFFSET).abs() < 1e-6 && some < none && many < some - 0.5,
            "{none} {some} {many}"
        );
    }
}
