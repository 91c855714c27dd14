//! Differences of means and rates, with their uncertainty from the runs.
//!
//! Each side is a ratio of two sums over its runs (values, and how many or how long), as in
//! [`super::bounds`]. Paired by seed, the residuals of B and A are subtracted seed by seed, so
//! that the effect of the seed, which both sides share, cancels out; with equal weights this is the
//! paired t interval over the run means. Unpaired, the variances add up and the degrees of freedom
//! are Welch's ("The generalization of Student's problem when several different population
//! variances are involved", Biometrika 34, 1947).

use super::{
    Interval,
    bounds::{self, RunRatio},
    student::two_sided_p_value,
};

/// A difference B - A and its uncertainty.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Difference {
    /// B - A.
    pub value: f64,
    /// The standard error of the difference.
    pub standard_error: f64,
    /// Degrees of freedom of the error.
    pub degrees_of_freedom: f64,
}

impl Difference {
    /// Computes a paired difference from the `(value, weight)` of each run, in matching seed order.
    /// Returns `None` if the lengths differ or either side has fewer than two runs with positive
    /// weight.
    pub fn paired(a: &[(f64, f64)], b: &[(f64, f64)]) -> Option<Self> {
        let [a_side, b_side] = [PooledMean::of(a)?, PooledMean::of(b)?];
        if a.len() != b.len() {
            return None;
        }
        let squares: f64 = a
            .iter()
            .zip(b)
            .map(|(&a, &b)| {
                let residual = b_side.residual(b) - a_side.residual(a);
                residual * residual
            })
            .sum();
        let weighted = a_side.runs.min(b_side.runs);
        let standard_error = libm::sqrt(variance(squares, a.len(), weighted));
        Some(Self {
            value: b_side.value - a_side.value,
            standard_error,
            degrees_of_freedom: weighted - 1.0,
        })
    }

    /// Computes an unpaired difference from the `(value, weight)` of each run. Returns `None` if
    /// either side has fewer than two runs with positive weight.
    pub fn unpaired(a: &[(f64, f64)], b: &[(f64, f64)]) -> Option<Self> {
        let sides = [(a, PooledMean::of(a)?), (b, PooledMean::of(b)?)];
        let [(va, fa), (vb, fb)] = sides.map(|(runs, mean)| {
            let squares: f64 = runs.iter().map(|&r| mean.residual(r) * mean.residual(r)).sum();
            (variance(squares, runs.len(), mean.runs), mean.runs - 1.0)
        });
        let variance = va + vb;
        let degrees_of_freedom = match variance * variance / (va * va / fa + vb * vb / fb) {
            degrees_of_freedom if degrees_of_freedom.is_finite() => degrees_of_freedom,
            _ => fa + fb,
        };
        let value = sides[1].1.value - sides[0].1.value;
        Some(Self { value, standard_error: libm::sqrt(variance), degrees_of_freedom })
    }

    /// Returns the two-sided p-value.
    pub fn p_value(&self) -> f64 {
        match (self.value == 0.0, self.standard_error == 0.0) {
            (true, _) => 1.0,
            (false, true) => 0.0,
            (false, false) => {
                two_sided_p_value(self.value / self.standard_error, self.degrees_of_freedom)
            }
        }
    }
}

/// Returns the 95% CIs of B - A and of B / A, given the `(value, weight)` of each run.
///
/// The intervals combine those of the two sides. The differences within pairs are not enough,
/// because a few pairs can miss the seeds that put A and B in different modes.
pub fn intervals(sides: [&[(f64, f64)]; 2], paired: bool) -> Option<[Interval<f64>; 2]> {
    let [a, b] = sides.map(|runs| {
        let mean = PooledMean::of(runs)?;
        let residuals: Vec<f64> = runs.iter().map(|&run| mean.residual(run)).collect();
        Some(((mean.value, RunRatio::mean(runs.iter().copied()).interval()), residuals))
    });
    let ((a, of_a), (b, of_b)) = (a?, b?);
    let correlation = if paired { bounds::correlation(&of_a, &of_b) } else { 0.0 };
    Some([bounds::difference([a, b], correlation), bounds::ratio([a, b], correlation)])
}

/// Returns the variance of a mean over `runs` runs, given the sum of squared residuals. Only
/// `weighted` of the runs have a weight and contribute a residual.
fn variance(squares: f64, runs: usize, weighted: f64) -> f64 {
    let runs = runs as f64;
    squares / (runs * (weighted - 1.0)) * (weighted / runs)
}

/// Sum of values over sum of weights.
#[derive(Clone, Copy)]
struct PooledMean {
    value: f64,
    /// Mean weight of a run.
    weight: f64,
    /// Number of runs of positive weight, at least two.
    runs: f64,
}

impl PooledMean {
    fn of(runs: &[(f64, f64)]) -> Option<Self> {
        let values: f64 = runs.iter().map(|r| r.0).sum();
        let weights: f64 = runs.iter().map(|r| r.1).sum();
        let weight = weights / runs.len() as f64;
        let runs = runs.iter().filter(|r| r.1 > 0.0).count();
        (runs >= 2).then(|| Self { value: values / weights, weight, runs: runs as f64 })
    }

    /// A run's deviation from the mean, in its unit.
    fn residual(&self, (value, weight): (f64, f64)) -> f64 {
        (value - self.value * weight) / self.weight
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn close(actual: f64, wanted: f64) {
        assert!(
            (actual - wanted).abs() < 1e-4 * wanted.abs().max(1.0),
            "expected {wanted}, got {actual}"
        );
    }

    #[test]
    fn equal_weights_give_the_paired_t_test() {
        // Student's original data: extra sleep under two drugs. In R, t.test(sleep2 - sleep1) gives
        // t = 4.0621, df = 9, p = 0.002833.
        let first = [0.7, -1.6, -0.2, -1.2, -0.1, 3.4, 3.7, 0.8, 0.0, 2.0];
        let second = [1.9, 0.8, 1.1, 0.1, -0.1, 4.4, 5.5, 1.6, 4.6, 3.4];
        let [a, b] = [first, second].map(|v| v.map(|x| (5.0 * x, 5.0)));
        let d = Difference::paired(&a, &b).expect("ten pairs are enough");
        close(d.value, 1.58);
        close(d.value / d.standard_error, 4.0621);
        close(d.p_value(), 0.002833);
        // Welch: t = 1.8608, df = 17.776, p = 0.07939.
        let d = Difference::unpaired(&a, &b).expect("ten runs per side are enough");
        close(d.degrees_of_freedom, 17.776);
        close(d.p_value(), 0.07939);
    }

    #[test]
    fn pairing_removes_the_effect_of_the_seed() {
        let a = [(10.0, 1.0), (50.0, 1.0), (90.0, 1.0)];
        let b = a.map(|(v, w)| (v + 1.0, w));
        let d = Difference::paired(&a, &b).expect("three pairs are enough");
        assert_eq!((d.value, d.standard_error, d.p_value()), (1.0, 0.0, 0.0));
        assert!(
            Difference::unpaired(&a, &b).expect("three runs per side are enough").p_value() > 0.9
        );
        assert_eq!(Difference::paired(&a, &a).expect("three pairs are enough").p_value(), 1.0);
        assert_eq!(Difference::paired(&a[..1], &b[..1]), None);
        assert_eq!(Difference::paired(&[(0.0, 0.0); 3], &b), None);
    }

    #[test]
    fn runs_with_zero_weight_do_not_affect_the_variance() {
        let (one, other) =
            ([(5.0, 1.0), (0.0, 0.0), (0.0, 0.0)], [(9.0, 1.0), (0.0, 0.0), (0.0, 0.0)]);
        assert_eq!(Difference::paired(&one, &other), None);
        let (a, b) = ([(5.0, 1.0), (7.0, 1.0)], [(9.0, 1.0), (8.0, 1.0)]);
        let more = |runs: [(f64, f64); 2]| [&runs[..], &[(0.0, 0.0); 2]].concat();
        assert_eq!(Difference::unpaired(&more(a), &more(b)), Difference::unpaired(&a, &b));
        assert_eq!(Difference::paired(&more(a), &more(b)), Difference::paired(&a, &b));
    }
}
