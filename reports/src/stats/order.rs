//! Distribution-free confidence intervals for percentiles, based on order statistics.
//!
//! The number of samples below the true p-quantile is binomial(n, p). The coverage of the interval
//! between two order statistics therefore depends only on their ranks (David and Nagaraja, "Order
//! Statistics", 3rd ed., section 7.1). Each tail has a probability of at most 2.5%.

use wavetank_sim_core::threshold::Percent;

use super::{
    Interval, TAIL,
    percentile::Samples,
    special::{binomial_at_least, binomial_at_most},
};

/// Converts a percentage to a fraction from 0 to 1.
pub fn share(p: Percent) -> f64 {
    p.numerator() as f64 / Percent::WHOLE as f64
}

/// Returns the 1-based ranks of the order statistics that bound the quantile. A bound is `None` if
/// there are too few samples.
pub fn ranks(n: u64, p: Percent) -> Interval<u64> {
    let p = share(p);
    // The largest rank with P(at most rank - 1 below) within the tail.
    let lower = partition_point(n, |rank| binomial_at_most(rank - 1, n, p) <= TAIL);
    // The smallest rank with P(at least rank below) within the tail.
    let upper = partition_point(n, |rank| binomial_at_least(rank, n, p) > TAIL) + 1;
    [(lower >= 1).then_some(lower), (upper <= n).then_some(upper)]
}

/// The number of ranks `1..=n` before the first for which the condition fails.
fn partition_point(n: u64, holds: impl Fn(u64) -> bool) -> u64 {
    let (mut low, mut high) = (0, n);
    while low < high {
        let middle = low + (high - low).div_ceil(2);
        if holds(middle) {
            low = middle;
        } else {
            high = middle - 1;
        }
    }
    low
}

/// Returns the 95% CI of a percentile. A bound is `None` if it is infinite or unknown.
///
/// The percentile is interpolated between two order statistics, so with few samples a bounding rank
/// can fall on the wrong side of it. The interval is then widened to include the estimate.
pub fn interval(samples: &Samples, p: Percent) -> Interval<u64> {
    let [low, high] = ranks(samples.count(), p).map(|rank| rank.and_then(|r| samples.at_rank(r)));
    // An infinite percentile has no finite upper bound.
    let Some(value) = samples.percentile(p) else { return [low, None] };
    [low.map(|low| low.min(value)), high.map(|high| high.max(value))]
}

/// Returns the number of samples needed for the maximum to be an upper bound on this percentile:
/// the smallest n with p^n at most 2.5%. Returns `None` for the 100th percentile.
pub fn min_samples(p: Percent) -> Option<u64> {
    let p = share(p);
    (p < 1.0).then(|| if p <= TAIL { 1 } else { libm::ceil(libm::log(TAIL) / libm::log(p)) as u64 })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranks_are_those_of_published_tables() {
        // Medians: Conover, "Practical Nonparametric Statistics", and Hahn and Meeker, "Statistical
        // Intervals"; exact coverages 0.9688, 0.9785, 0.9586, 0.9511, 0.9648.
        for (n, thousandths, wanted) in [
            (5, 50_000, [None, None]),
            (6, 50_000, [Some(1), Some(6)]),
            (10, 50_000, [Some(2), Some(9)]),
            (20, 50_000, [Some(6), Some(15)]),
            (50, 50_000, [Some(18), Some(33)]),
            (100, 50_000, [Some(40), Some(61)]),
            (20, 99_000, [Some(19), None]),
            (367, 99_000, [Some(359), None]),
            (368, 99_000, [Some(360), Some(368)]),
            (0, 50_000, [None, None]),
        ] {
            assert_eq!(ranks(n, Percent::thousandths(thousandths)), wanted, "{n} {thousandths}");
        }
    }

    #[test]
    fn an_interval_holds_its_percentile() {
        // Ranks alone would leave the 99th percentile of 2 below its lower bound, the 1st above its
        // upper.
        for (p, wanted) in [(99_000, [Some(199), None]), (1_000, [None, Some(101)])] {
            let samples = Samples::new([Some(100), Some(200)]);
            assert_eq!(interval(&samples, Percent::thousandths(p)), wanted, "{p}");
        }
        for n in 1..60 {
            for missing in [0, 1, n / 2] {
                let values = (0..n).map(|i| (i + missing < n).then_some(i * i * 1000));
                let samples = Samples::new(values);
                for p in [0, 1_000, 10_000, 50_000, 90_000, 99_000, 99_900, 100_000] {
                    let p = Percent::thousandths(p);
                    let value = samples.percentile(p).unwrap_or(u64::MAX);
                    let [low, high] = interval(&samples, p);
                    assert!(low.is_none_or(|low| low <= value), "{n} {missing} {p}");
                    assert!(high.is_none_or(|high| high >= value), "{n} {missing} {p}");
                }
            }
        }
    }

    #[test]
    fn samples_needed() {
        for (thousandths, wanted) in [
            (50_000, Some(6)),
            (90_000, Some(36)),
            (99_000, Some(368)),
            (99_900, Some(3688)),
            (100_000, None),
        ] {
            assert_eq!(min_samples(Percent::thousandths(thousandths)), wanted, "{thousandths}");
        }
    }
}
