//! The variance between runs, estimated from all trials together, since most of them ran only once
//! or twice.

use wavetank_reports::report::Run;
use wavetank_sim_core::threshold::{Aggregate, Percent, Threshold};

use super::{
    gaussian_process::{GaussianProcess, Measurement},
    surrogate::LOG_DISTANCE_RANGE,
    trials::Trial,
};

/// Each threshold may reject one in this many winners.
pub(super) const WINNERS_PER_REJECTION: f64 = 8.0;
/// Prior standard deviation of a metric's natural logarithm between runs. 0.08 is about 8%.
const PRIOR_DEVIATION: f64 = 0.08;
/// Weight of the prior, in runs.
const PRIOR_RUNS: f64 = 6.0;
/// Settings count as near the limit if the typical distance of their runs from it, as a logarithm,
/// is in this range. The effect of a seed is measured there if possible.
const NEAR_LIMIT: std::ops::Range<f64> = -0.7..0.3;

/// Pairs of a seed offset and the logarithm of that run's metric.
pub(super) type BySeed = Vec<(usize, f64)>;

pub(super) fn by_seed(runs: &[Run], first: u64, values: Vec<f64>) -> BySeed {
    runs.iter().map(|run| run.seed.wrapping_sub(first) as usize).zip(values).collect()
}

/// The log metric of every run, grouped by trial, with estimated seed effects.
#[derive(Clone, Debug)]
pub(super) struct TrialValues {
    /// Each trial's values on the search seeds and on fresh seeds.
    values: Vec<(BySeed, Vec<f64>)>,
    /// Each search seed's effect on the value, independent of the settings.
    seed_effects: Vec<f64>,
    /// Variance between the runs of a trial that seed effects do not explain.
    variance: f64,
}

impl TrialValues {
    /// Estimates effects and variance from the values that `value` computes from runs.
    pub(super) fn of(trials: &[Trial], first: u64, value: &dyn Fn(&Run) -> f64) -> Self {
        let list = |runs: &[Run]| runs.iter().map(value).collect::<Vec<f64>>();
        let values =
            trials.iter().map(|t| (by_seed(&t.runs, first, list(&t.runs)), list(&t.fresh)));
        let values: Vec<(BySeed, Vec<f64>)> = values.collect();
        let longest = values.iter().map(|(runs, _)| runs.len()).max().unwrap_or(0);
        let mean = |runs: &BySeed| runs.iter().map(|(_, v)| v).sum::<f64>() / runs.len() as f64;
        let mut sums = vec![(0.0, 0.0); longest];
        // Seed effects are estimated from the trials that ran with all seeds.
        for (runs, _) in values.iter().filter(|(runs, _)| runs.len() == longest) {
            let mean = mean(runs);
            for (seed, value) in runs {
                let sum = &mut sums[*seed];
                *sum = (sum.0 + value - mean, sum.1 + 1.0);
            }
        }
        // Shrunk toward 0 by one more observation without an effect.
        let seed_effects: Vec<f64> = sums.iter().map(|(sum, n)| sum / (n + 1.0)).collect();
        let (mut squares, mut degrees) =
            (PRIOR_DEVIATION * PRIOR_DEVIATION * PRIOR_RUNS, PRIOR_RUNS);
        for (runs, _) in values.iter().filter(|(runs, _)| runs.len() > 1) {
            let adjusted: BySeed =
                runs.iter().map(|(seed, value)| (*seed, value - seed_effects[*seed])).collect();
            let mean = mean(&adjusted);
            squares += adjusted.iter().map(|(_, v)| (v - mean) * (v - mean)).sum::<f64>();
            degrees += (adjusted.len() - 1) as f64;
        }
        Self { values, seed_effects, variance: squares / degrees }
    }

    /// Fits a surface through the means of the trials.
    pub(super) fn fit_surface(&self, points: &[Vec<f64>], knobs: usize) -> GaussianProcess {
        let measurements = self.values.iter().zip(points).filter_map(|((runs, fresh), point)| {
            let n = (runs.len() + fresh.len()) as f64;
            let adjusted: f64 =
                runs.iter().map(|(seed, value)| value - self.seed_effects[*seed]).sum();
            let value = (adjusted + fresh.iter().sum::<f64>()) / n;
            (n > 0.0).then(|| Measurement {
                point: point.clone(),
                value,
                variance: self.variance / n,
            })
        });
        GaussianProcess::fit(&measurements.collect::<Vec<Measurement>>(), knobs)
    }
}

/// Log ratios of a trial's runs to a threshold's limit. Negative values pass.
#[derive(Clone, Debug)]
pub(super) struct LogExcesses {
    /// The typical value, as predicted by the regression over all trials.
    pub typical: f64,
    /// Values on the search seeds.
    pub runs: BySeed,
    /// Values on fresh seeds.
    pub fresh: Vec<f64>,
}

/// How far individual runs deviate from the typical value. The logistic regression handles rare
/// outliers.
#[derive(Clone, Debug)]
pub(super) struct RunDeviations {
    /// The median of the deviations.
    median: f64,
    /// Their standard deviation, which rare outliers do not widen.
    deviation: f64,
    /// Each search seed's effect on settings near the limit.
    pub seed_effects: Vec<f64>,
}

impl RunDeviations {
    /// Estimates the deviations from the distances of all trials.
    pub(super) fn of(found: &[LogExcesses]) -> Self {
        // At the end of the range a value only says that the limit is far away.
        let known = || found.iter().filter(|f| f.typical < 0.8 * LOG_DISTANCE_RANGE[1]);
        let longest = known().map(|f| f.runs.len()).max().unwrap_or(0);
        // By seed, because most trials ran with few seeds.
        let mut seed_effects = vec![0.0; longest];
        let mut within = Vec::new();
        for (nth, effect) in seed_effects.iter_mut().enumerate() {
            let deviations = |near_limit: bool| -> Vec<f64> {
                let trials = known().filter(|f| !near_limit || NEAR_LIMIT.contains(&f.typical));
                let value = |f: &LogExcesses| {
                    f.runs.iter().find(|(seed, _)| *seed == nth).map(|r| r.1 - f.typical)
                };
                sorted(trials.filter_map(value).collect())
            };
            let near = deviations(true);
            let list = if near.is_empty() { deviations(false) } else { near };
            *effect = quantile(&list, 0.5);
            within.extend(list.iter().map(|deviation| deviation - *effect));
        }
        let fresh = known().flat_map(|f| f.fresh.iter().map(|value| value - f.typical));
        let between_runs = sorted(seed_effects.iter().copied().chain(fresh).collect());
        let within = sorted(within);
        if between_runs.is_empty() {
            return Self { median: 0.0, deviation: 2.0 * PRIOR_DEVIATION, seed_effects };
        }
        let median = quantile(&between_runs, 0.5);
        // A robust standard deviation of the upper half: outliers do not widen it.
        let upper = |list: &[f64]| quantile(list, 0.84) - quantile(list, 0.5);
        let (between, within) = (upper(&between_runs), upper(&within));
        let n = between_runs.len() as f64;
        let square = between * between * n + PRIOR_DEVIATION * PRIOR_DEVIATION * PRIOR_RUNS;
        let deviation = (square / (n + PRIOR_RUNS) + within * within).sqrt();
        Self { median, deviation, seed_effects }
    }

    /// Returns how far the typical value must stay from the limit for the search runs and `fresh`
    /// more runs to pass.
    pub(super) fn safety_margin(
        &self,
        threshold: &Threshold,
        samples_per_run: f64,
        fresh: usize,
    ) -> f64 {
        let fresh = fresh.max(1) as f64;
        let Some(tail) = allowed_tail(threshold, samples_per_run) else {
            return self.median + 1.4 * self.deviation / fresh.sqrt();
        };
        let tail_deviation =
            normal_upper_quantile((0.5 * tail).max(1.0 / (WINNERS_PER_REJECTION * fresh)))
                * self.deviation;
        let worst_seed = quantile(&sorted(self.seed_effects.clone()), 1.0 - 0.7 * tail);
        (self.median + tail_deviation).max(worst_seed)
    }
}

/// Returns the fraction of runs whose extreme sample may exceed the limit, or `None` for
/// aggregations that average over runs.
pub(super) fn allowed_tail(threshold: &Threshold, samples_per_run: f64) -> Option<f64> {
    match threshold.aggregate {
        Aggregate::Max | Aggregate::Min => Some(0.0),
        Aggregate::Percentile(p) => Some((samples_per_run * share_above(p)).min(0.6)),
        _ => None,
    }
}

fn sorted(mut list: Vec<f64>) -> Vec<f64> {
    list.sort_by(f64::total_cmp);
    list
}

/// The quantile of a sorted list; 0 for an empty one.
fn quantile(list: &[f64], share: f64) -> f64 {
    let last = list.len().saturating_sub(1) as f64;
    list.get((last * share).round() as usize).copied().unwrap_or(0.0)
}

/// Returns the fraction of samples above a percentile.
fn share_above(percentile: Percent) -> f64 {
    1.0 - percentile.numerator() as f64 / Percent::WHOLE as f64
}

/// The cumulative distribution function of the standard normal distribution.
pub(super) fn normal_cdf(x: f64) -> f64 {
    0.5 * libm::erfc(-x * std::f64::consts::FRAC_1_SQRT_2)
}

/// The value that a standard normal variable exceeds with this probability, which is at most 0.5.
fn normal_upper_quantile(probability: f64) -> f64 {
    let (mut low, mut high) = (0.0, 8.0);
    for _ in 0..40 {
        let middle = 0.5 * (low + high);
        if normal_cdf(-middle) > probability { low = middle } else { high = middle }
    }
    low
}
