//! Power analysis: the smallest detectable difference, and the number of additional runs needed to
//! detect the observed one.
//!
//! Both use 80% power and a Bonferroni-corrected significance level, which is at least as strict as
//! Holm.

use super::test::{Sides, TestResult};
use crate::stats::student::critical_value;

/// Beta for 80% power, doubled because [`critical_value`] is two-sided.
const TWO_SIDED_BETA: f64 = 0.4;
/// Degrees of freedom at which the t distribution equals the normal one.
const NORMAL_DEGREES_OF_FREEDOM: f64 = 1e6;
/// Seed estimates above this multiple of the current seed count are not reported.
const MAX_SEEDS_FACTOR: f64 = 10_000.0;

/// The result of a power analysis for one metric.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct PowerAnalysis {
    /// The smallest difference that would be detected, in the metric's unit.
    pub smallest: Option<f64>,
    /// Further seeds needed to detect the observed difference.
    pub more_seeds: Option<u64>,
    /// Whether there are enough runs to detect any difference.
    pub enough_runs: bool,
}

/// Analyzes the power of a test at the significance level `level`.
pub(super) fn analyse(sides: &Sides<'_>, found: &TestResult, level: f64) -> PowerAnalysis {
    let [seeds_a, seeds_b] = sides.runs.map(|runs| runs.len() as f64);
    let seeds = seeds_a.min(seeds_b);
    let is_permutation_test =
        ["exchanged runs", "signed ranks", "rank sum", "share of missing"].contains(&found.test);
    let least = |runs| if is_permutation_test { least_p_value(sides.paired, runs) } else { 0.0 };
    let runs = sides.runs.map(|runs| runs.len() as u32);
    let enough_runs = seeds >= 2.0 && least(runs) <= level;
    let min_seeds = (2..64).find(|&n| least([n, n]) <= level).map_or(f64::INFINITY, f64::from);
    let Some((standard_error, degrees_of_freedom)) = found.standard_error else {
        let more_seeds = (!enough_runs).then_some((min_seeds - seeds) as u64);
        return PowerAnalysis { smallest: None, more_seeds, enough_runs };
    };
    let detectable = standard_error
        * (critical_value(level, degrees_of_freedom)
            + critical_value(TWO_SIDED_BETA, degrees_of_freedom));
    let z_sum = critical_value(level, NORMAL_DEGREES_OF_FREEDOM)
        + critical_value(TWO_SIDED_BETA, NORMAL_DEGREES_OF_FREEDOM);
    let ratio = z_sum * standard_error / libm::fabs(found.difference);
    let total = libm::ceil(seeds * ratio * ratio).max(min_seeds);
    let sensible = total.is_finite() && total <= seeds * MAX_SEEDS_FACTOR;
    PowerAnalysis {
        smallest: enough_runs.then_some(detectable),
        more_seeds: sensible.then(|| ((total - seeds) as u64).max(1)),
        enough_runs,
    }
}

/// Returns the smallest p-value that a permutation test can produce, which occurs when the sides do
/// not overlap.
fn least_p_value(paired: bool, [a, b]: [u32; 2]) -> f64 {
    if paired {
        return libm::exp2(1.0 - f64::from(a));
    }
    // Only one assignment of runs to A is this extreme. With equal run counts, the assignment that
    // swaps A and B is too.
    let choices = (1..=a).fold(1.0, |all, i| all * f64::from(b + i) / f64::from(i));
    if a == b { 2.0 / choices } else { 1.0 / choices }
}
