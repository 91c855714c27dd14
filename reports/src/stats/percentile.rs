//! Samples of a trend, with exact percentiles and means in whole nanoseconds.

use std::cmp::Ordering;

use wavetank_sim_core::threshold::Percent;

use super::{Interval, TAIL, bounds::RunRatio};

/// Samples in ascending order. Missing samples count as infinite and sort last.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Samples {
    finite: Vec<u64>,
    missing: u64,
}

impl Samples {
    /// Collects values in any order. `None` is a missing sample.
    pub fn new(values: impl IntoIterator<Item = Option<u64>>) -> Self {
        let mut samples = Self::default();
        for value in values {
            match value {
                Some(value) => samples.finite.push(value),
                None => samples.missing += 1,
            }
        }
        samples.finite.sort_unstable();
        samples
    }

    /// Number of samples, including missing ones.
    pub fn count(&self) -> u64 {
        self.finite.len() as u64 + self.missing
    }

    /// Number of missing samples.
    pub fn missing(&self) -> u64 {
        self.missing
    }

    /// Returns the finite samples in ascending order.
    pub fn finite(&self) -> &[u64] {
        &self.finite
    }

    /// Returns the sample at a 1-based rank, or `None` if it is missing or out of range.
    pub fn at_rank(&self, rank: u64) -> Option<u64> {
        self.finite.get(usize::try_from(rank.checked_sub(1)?).ok()?).copied()
    }

    /// Returns the minimum, or `None` if there are no finite samples.
    pub fn min(&self) -> Option<u64> {
        self.finite.first().copied()
    }

    /// Returns the maximum, or `None` if there are no samples or any is missing.
    pub fn max(&self) -> Option<u64> {
        self.finite.last().copied().filter(|_| self.missing == 0)
    }

    /// Returns the mean rounded to an integer (ties to even), or `None` if there are no samples or
    /// any is missing.
    pub fn mean(&self) -> Option<u64> {
        if self.missing > 0 || self.finite.is_empty() {
            return None;
        }
        let sum: u128 = self.finite.iter().map(|&v| u128::from(v)).sum();
        u64::try_from(divide_rounded(sum, self.finite.len() as u128)).ok()
    }

    /// Returns a percentile rounded to an integer (ties to even), or `None` if it is infinite or
    /// there are no samples.
    ///
    /// Interpolates linearly at position (n - 1) p, which is type 7 in Hyndman and Fan, "Sample
    /// quantiles in statistical packages", The American Statistician 50, 1996.
    pub fn percentile(&self, p: Percent) -> Option<u64> {
        let whole = u128::from(Percent::WHOLE);
        let position = u128::from(self.count().checked_sub(1)?) * u128::from(p.numerator());
        let rank = (position / whole) as u64 + 1;
        let below = u128::from(self.at_rank(rank)?);
        let part = position % whole;
        if part == 0 {
            return u64::try_from(below).ok();
        }
        let above = u128::from(self.at_rank(rank + 1)?);
        u64::try_from(divide_rounded(below * whole + (above - below) * part, whole)).ok()
    }
}

/// The samples of each run.
#[derive(Clone, Debug)]
pub struct SamplesByRun(pub Vec<Samples>);

impl SamplesByRun {
    /// Returns, for each run, the number of samples that are `low` and the number of all samples.
    /// `low` must hold for all values below one for which it holds.
    pub fn counts(&self, low: impl Fn(u64) -> bool) -> impl Iterator<Item = (f64, f64)> {
        self.0.iter().map(move |run| {
            (run.finite.partition_point(|&value| low(value)) as f64, run.count() as f64)
        })
    }

    /// Returns the fraction of samples that are `low`. See [`Self::counts`].
    pub fn fraction(&self, low: impl Fn(u64) -> bool) -> RunRatio {
        RunRatio::fraction(self.counts(low))
    }

    /// Returns the 95% CI of a percentile of the `pooled` samples. A bound is `None` if it is
    /// infinite or unknown.
    ///
    /// The interval holds the values for which the fraction of samples at or below them could be
    /// `p` (Woodruff, "Confidence intervals for medians and other position measures", JASA 47,
    /// 1952). It is widened to include the interpolated estimate.
    pub fn interval(&self, pooled: &Samples, p: Percent) -> Interval<u64> {
        let side = |fraction: RunRatio| fraction.compare(share(p), fraction.run_count());
        let values = pooled.finite();
        let low =
            values.partition_point(|&x| side(self.fraction(|v| v < x)) == Some(Ordering::Less));
        let high =
            values.partition_point(|&x| side(self.fraction(|v| v <= x)) != Some(Ordering::Greater));
        let low = low.checked_sub(1).map(|i| values[i]);
        let Some(value) = pooled.percentile(p) else { return [low, None] };
        [low.map(|low| low.min(value)), values.get(high).map(|&high| high.max(value))]
    }
}

/// Converts a percentage to a fraction from 0 to 1.
pub fn share(p: Percent) -> f64 {
    p.numerator() as f64 / Percent::WHOLE as f64
}

/// Returns the fewest runs that give a percentile below the 100th an upper bound: the smallest n
/// with p^n at most 2.5%.
pub fn min_runs(p: Percent) -> u64 {
    libm::ceil(libm::log(TAIL) / libm::log(share(p))) as u64
}

/// The quotient rounded to a whole number, ties to even.
fn divide_rounded(numerator: u128, denominator: u128) -> u128 {
    let (quotient, rest) = (numerator / denominator, numerator % denominator);
    let up = rest * 2 > denominator || (rest * 2 == denominator && quotient % 2 == 1);
    quotient + u128::from(up)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn p(text: &str) -> Percent {
        Percent::parse(text).expect("the percentage is valid")
    }

    #[test]
    fn percentiles_use_type_7_interpolation_and_round_ties_to_even() {
        let n = u64::MAX - 1;
        for (values, percent, wanted) in [
            (vec![], "50", None),
            (vec![7], "0", Some(7)),
            (vec![7], "100", Some(7)),
            // R: quantile(c(10, 20, 30, 40), c(.25, .5, .9), type = 7) is 17.5, 25, 37.
            (vec![40, 10, 30, 20], "25", Some(18)),
            (vec![40, 10, 30, 20], "50", Some(25)),
            (vec![40, 10, 30, 20], "90", Some(37)),
            (vec![0, 1], "50", Some(0)),
            (vec![1, 2], "50", Some(2)),
            (vec![0, 1], "50.000000001", Some(1)),
            (vec![0, 1000], "99.95", Some(1000)),
            (vec![0, 100_000], "99.95", Some(99_950)),
            // Floating-point arithmetic would lose the last digits of these values.
            (vec![n, n], "33.3", Some(n)),
            (vec![9_007_199_254_740_993, 9_007_199_254_740_993], "50", Some(9_007_199_254_740_993)),
        ] {
            let samples = Samples::new(values.iter().copied().map(Some));
            assert_eq!(samples.percentile(p(percent)), wanted, "{values:?} {percent}");
        }
    }

    #[test]
    fn a_missing_sample_is_infinite() {
        let samples = Samples::new([Some(30), None, Some(10), Some(20)]);
        assert_eq!((samples.min(), samples.max(), samples.mean()), (Some(10), None, None));
        assert_eq!(samples.percentile(p("50")), Some(25));
        assert_eq!(samples.percentile(Percent::parse("66.666666666").expect("p")), Some(30));
        assert_eq!(samples.percentile(p("67")), None);
        assert_eq!(Samples::new([None]).percentile(p("0")), None);
    }

    #[test]
    fn one_sample_per_run_gives_the_published_order_statistics() {
        // Hahn and Meeker, "Statistical Intervals".
        for (n, percent, wanted) in [
            (5, "50", [None, None]),
            (6, "50", [Some(1), Some(6)]),
            (20, "50", [Some(6), Some(15)]),
            (100, "50", [Some(40), Some(61)]),
            (367, "99", [Some(359), None]),
            (368, "99", [Some(360), Some(368)]),
        ] {
            let runs = SamplesByRun((1..=n).map(|i| Samples::new([Some(i)])).collect());
            assert_eq!(runs.interval(&Samples::new((1..=n).map(Some)), p(percent)), wanted, "{n}");
        }
        assert_eq!(min_runs(p("99")), 368);
    }

    #[test]
    fn means_are_exact() {
        assert_eq!(Samples::new([Some(1), Some(2)]).mean(), Some(2));
        assert_eq!(Samples::new([Some(0), Some(1)]).mean(), Some(0));
        let big = u64::MAX - 2;
        assert_eq!(Samples::new([Some(big), Some(big), Some(big)]).mean(), Some(big));
    }
}
