//! Confidence intervals for pooled means and rates. Samples within a run are correlated, so the
//! variance is estimated between runs.
//!
//! The pooled mean is a ratio of two sums over runs: values, and counts or durations. Its variance
//! is estimated from the per-run residuals (Cochran, "Sampling Techniques", 3rd ed., sections 2.11
//! and 9A.1). If every run has the same number of samples, this is the t interval over the run
//! means.

use super::{Interval, student::critical_value_95};

/// Returns the 95% CI of `sum of values / sum of weights`, given the `(value, weight)` of each run.
/// The interval is unbounded if fewer than two runs have positive weight.
pub fn interval(runs: &[(f64, f64)]) -> Interval<f64> {
    let runs: Vec<_> = runs.iter().filter(|r| r.1 > 0.0).collect();
    if runs.len() < 2 {
        return [None, None];
    }
    let values: f64 = runs.iter().map(|r| r.0).sum();
    let weights: f64 = runs.iter().map(|r| r.1).sum();
    let mean = values / weights;
    let squares: f64 = runs.iter().map(|r| (r.0 - mean * r.1) * (r.0 - mean * r.1)).sum();
    let k = runs.len() as f64;
    let standard_error = libm::sqrt(k / (k - 1.0) * squares) / weights;
    let half_width = critical_value_95(runs.len() as u64 - 1) * standard_error;
    [Some(mean - half_width), Some(mean + half_width)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_weights_give_the_t_interval_of_the_run_means() {
        // Means 1..5: mean 3, standard error sqrt(2.5 / 5), t at 4 degrees of freedom 2.7764.
        let runs: Vec<_> = (1..=5).map(|m| (f64::from(m) * 4.0, 4.0)).collect();
        let [Some(low), Some(high)] = interval(&runs) else { panic!("no interval") };
        assert!((low - 1.036_757).abs() < 1e-5 && (high - 4.963_243).abs() < 1e-5, "{low} {high}");
    }

    #[test]
    fn one_run_says_nothing_about_the_next() {
        assert_eq!(interval(&[(3.0, 1.0), (0.0, 0.0)]), [None, None]);
    }
}
