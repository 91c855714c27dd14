//! Compares percentiles of pooled samples with a permutation test over whole runs.
//!
//! Samples within a run are correlated but runs are independent, so whole runs are permuted
//! ([`super::permutations`]). The confidence interval contains every shift of B's samples that the
//! test does not reject. The test and the interval therefore agree, and both are distribution-free.
//! Bootstrap intervals would be too narrow for maxima and for medians of few runs.
//!
//! With tied samples, such as deterministic timeouts, many permutations leave both percentiles
//! unchanged even if A and B do not overlap. The per-run means break these ties.
//!
//! With many samples, the interval uses fewer permutations. Its significance level is then adjusted
//! minimally so that it rejects a zero shift if and only if the full test does.

use wavetank_sim_core::threshold::Percent;

use super::{
    Interval, TAIL, order,
    permutations::{self, Permutations},
    ranks::minus,
};

/// Number of bisection steps for a bound.
const BISECTIONS: u32 = 16;
/// Maximum number of samples that are read to find a bound, unless that leaves fewer than 250
/// permutations.
const MAX_WORK: usize = 20_000_000;
/// The weight of the per-run means relative to the percentile difference. It is small enough to
/// matter only for ties.
const TIE_BREAK: f64 = 1e-6;

/// The sorted samples of both sides and the sample count of each run, with A's runs first.
#[derive(Clone, Debug, Default)]
pub struct PooledRuns {
    /// (value, run) of A's samples and of B's, ascending.
    sides: [Vec<(f64, u32)>; 2],
    /// The number of samples in each run, including missing ones.
    counts: Vec<u64>,
}

/// The result of a test of a percentile.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct PercentileTest {
    /// B - A.
    pub difference: f64,
    /// The p-value.
    pub p_value: f64,
    /// 95% CI of the difference.
    pub interval: Interval<f64>,
}

impl PooledRuns {
    /// Pools the samples of each run. `None` is a missing sample.
    pub fn new(a: &[Vec<Option<f64>>], b: &[Vec<Option<f64>>]) -> Self {
        let mut pool = Self::default();
        for (side, runs) in [a, b].into_iter().enumerate() {
            for samples in runs {
                let run = pool.counts.len() as u32;
                pool.counts.push(samples.len() as u64);
                pool.sides[side].extend(samples.iter().flatten().map(|v| (*v, run)));
            }
            pool.sides[side].sort_by(|x, y| x.0.total_cmp(&y.0));
        }
        pool
    }

    /// Tests the difference of a percentile and finds its interval. `None` if a percentile is
    /// infinite.
    pub fn test(&self, permutations: &Permutations, p: Percent) -> Option<PercentileTest> {
        let merged = self.merged(0.0);
        let [a, b] = self.percentiles(&merged, permutations.assignments().next()?, p);
        if !(a.is_finite() && b.is_finite()) {
            return None;
        }
        let observed = b - a;
        let p_value = self.p_value(permutations.assignments(), 0.0, p);
        let size = merged.len().max(1);
        let permutation_count = (MAX_WORK / size / BISECTIONS as usize).max(250);
        let p_value_of_shift =
            |shift: f64| self.p_value(permutations.assignments().take(permutation_count), shift, p);
        let at_zero = p_value_of_shift(0.0);
        let level = if p_value <= 2.0 * TAIL {
            at_zero.next_up().max(2.0 * TAIL)
        } else {
            at_zero.min(2.0 * TAIL)
        };
        let rejected = |shift: f64| p_value_of_shift(shift) < level;
        let interval = self.interval_if_one_side_is_constant(p).unwrap_or_else(|| {
            [-1.0, 1.0].map(|direction| self.bound(rejected, observed, direction))
        });
        Some(PercentileTest { difference: observed, p_value, interval })
    }

    /// Returns the interval if exactly one side is constant. No shift can make such sides match, so
    /// the difference is as uncertain as the other side's percentile.
    fn interval_if_one_side_is_constant(&self, p: Percent) -> Option<Interval<f64>> {
        let [a, b] = &self.sides;
        let none_missing = self.counts.iter().sum::<u64>() == (a.len() + b.len()) as u64;
        if !none_missing || [0, Percent::WHOLE].contains(&p.numerator()) {
            return None;
        }
        let [only_a, only_b] = [a, b].map(|side| {
            let [first, last] = [side.first(), side.last()].map(|sample| sample.map(|s| s.0));
            first.filter(|_| first == last)
        });
        let bounds = |side: &[(f64, u32)]| {
            let at = |rank: u64| side.get(rank as usize - 1).map(|sample| sample.0);
            order::ranks(side.len() as u64, p).map(|rank| rank.and_then(at))
        };
        match (only_a, only_b) {
            (Some(only), None) => Some(bounds(b).map(|bound| Some(bound? - only))),
            (None, Some(only)) => {
                let [low, high] = bounds(a);
                Some([high, low].map(|bound| Some(only - bound?)))
            }
            _ => None,
        }
    }

    /// The farthest shift in a direction (-1 or 1) that the test does not reject; `None` if it
    /// rejects none.
    fn bound(&self, rejected: impl Fn(f64) -> bool, observed: f64, direction: f64) -> Option<f64> {
        let ends = |side: &[(f64, u32)]| Some((side.first()?.0, side.last()?.0));
        let (a, b) = (ends(&self.sides[0])?, ends(&self.sides[1])?);
        // At this shift the sides no longer overlap, so a larger shift changes nothing. Zero may be
        // farther out, in which case the test decides whether it is rejected.
        let mut outside =
            if direction < 0.0 { (b.0 - a.1 - 1.0).min(0.0) } else { (b.1 - a.0 + 1.0).max(0.0) };
        let mut inside = observed;
        if observed * direction < 0.0 {
            if rejected(0.0) {
                outside = 0.0;
            } else {
                inside = 0.0;
            }
        }
        if !rejected(outside) {
            return None;
        }
        for _ in 0..BISECTIONS {
            let middle = f64::midpoint(inside, outside);
            if rejected(middle) {
                outside = middle;
            } else {
                inside = middle;
            }
        }
        Some(inside)
    }

    /// All samples in ascending order, B's moved down by `shift`.
    fn merged(&self, shift: f64) -> Vec<(f64, u32)> {
        let [a, b] = &self.sides;
        let mut merged = Vec::with_capacity(a.len() + b.len());
        let mut b = b.iter().map(|&(v, run)| (v - shift, run)).peekable();
        for &sample in a {
            while let Some(lower) = b.next_if(|lower| lower.0 < sample.0) {
                merged.push(lower);
            }
            merged.push(sample);
        }
        merged.extend(b);
        merged
    }

    /// The p-value over these assignments if B's samples are moved down by `shift`.
    fn p_value<'a>(
        &self,
        assignments: impl Iterator<Item = &'a [bool]>,
        shift: f64,
        p: Percent,
    ) -> f64 {
        let merged = self.merged(shift);
        let means = self.centred_means(&merged);
        permutations::p_value(assignments, |is_b| {
            let [a, b] = self.percentiles(&merged, is_b, p);
            let difference = minus(b, a);
            if difference == 0.0 {
                return 0.0;
            }
            let of_b = means.iter().zip(is_b).filter(|(_, is_b)| **is_b);
            difference + TIE_BREAK * of_b.map(|(mean, _)| mean).sum::<f64>()
        })
    }

    /// Returns each run's mean minus the overall mean, treating missing samples as the maximum.
    /// Empty if there are no ties between the runs of a side.
    fn centred_means(&self, merged: &[(f64, u32)]) -> Vec<f64> {
        let are_equal = |two: &[(f64, u32)]| two[0].0 == two[1].0 && two[0].1 != two[1].1;
        if !self.sides.iter().any(|side| side.windows(2).any(are_equal)) {
            return Vec::new();
        }
        let greatest = merged.last().map_or(0.0, |sample| sample.0);
        let mut means = vec![greatest; self.counts.len()];
        for &(value, run) in merged {
            means[run as usize] -= (greatest - value) / self.counts[run as usize] as f64;
        }
        let of_all = means.iter().sum::<f64>() / means.len() as f64;
        means.iter().map(|mean| mean - of_all).collect()
    }

    /// Returns the type 7 percentile of each side, where `is_b` marks B's runs. A percentile is
    /// infinite if it depends on a missing sample or there are no samples.
    fn percentiles(&self, merged: &[(f64, u32)], is_b: &[bool], p: Percent) -> [f64; 2] {
        let mut totals = [0_u64; 2];
        for (count, b) in self.counts.iter().zip(is_b) {
            totals[usize::from(*b)] += count;
        }
        let whole = u128::from(Percent::WHOLE);
        // Rank from 0 of the order statistic below, and the part of the way to the next.
        let places = totals.map(|n| {
            let position = u128::from(n.saturating_sub(1)) * u128::from(p.numerator());
            ((position / whole) as u64, (position % whole) as f64 / whole as f64)
        });
        let mut seen = [0_u64; 2];
        // For each side: its sample at that rank, and the next one.
        let mut found = [[f64::INFINITY; 2]; 2];
        // Number of sides whose percentile is not known yet.
        let mut unknown_sides = 2;
        for &(value, run) in merged {
            let side = usize::from(is_b[run as usize]);
            let rank = places[side].0;
            if seen[side] == rank {
                found[side] = [value; 2];
                if places[side].1 == 0.0 {
                    unknown_sides -= 1;
                } else {
                    found[side][1] = f64::INFINITY;
                }
            } else if seen[side] == rank + 1 && places[side].1 > 0.0 {
                found[side][1] = value;
                unknown_sides -= 1;
            }
            seen[side] += 1;
            if unknown_sides == 0 {
                break;
            }
        }
        [0, 1].map(|side| {
            let ([below, above], part) = (found[side], places[side].1);
            if above.is_finite() { below + (above - below) * part } else { above }
        })
    }
}

#[cfg(test)]
mod tests {
    use wavetank_protocol::rng::{Rng, chacha};

    use super::*;

    fn p(text: &str) -> Percent {
        Percent::parse(text).expect("a percentage")
    }

    /// One sample a run; 0 stands for a missing one.
    fn test(a: &[f64], b: &[f64], percent: &str) -> Option<PercentileTest> {
        let [a, b] = [a, b].map(|values| -> Vec<Vec<Option<f64>>> {
            values.iter().map(|v| vec![(*v > 0.0).then_some(*v)]).collect()
        });
        PooledRuns::new(&a, &b).test(&Permutations::paired(a.len()), p(percent))
    }

    #[test]
    fn medians_of_six_wholly_apart() {
        let (a, b) = ([1.0, 2.0, 3.0, 4.0, 5.0, 6.0], [11.0, 12.0, 13.0, 14.0, 15.0, 16.0]);
        let found = test(&a, &b, "50").expect("finite");
        assert_eq!((found.difference, found.p_value), (10.0, 2.0 / 64.0));
        // Moved by 10 the sides are equal, and the interval reaches equally far to both sides.
        let [Some(low), Some(high)] = found.interval else { panic!("{:?}", found.interval) };
        assert!(low > 0.0 && low < 10.0 && high > 10.0, "{low} {high}");
        assert!((10.0 - low - (high - 10.0)).abs() < 0.01, "symmetric: {low} {high}");
        // Five pairs cannot reject anything: 2 of 32.
        let found = test(&a[..5], &b[..5], "50").expect("finite");
        assert_eq!((found.p_value, found.interval), (2.0 / 32.0, [None, None]));
    }

    #[test]
    fn percentiles_are_those_of_reports() {
        for (percent, wanted) in [("0", 1.0), ("25", 2.25), ("50", 3.5), ("90", 5.5), ("100", 6.0)]
        {
            let a = [6.0, 5.0, 4.0, 3.0, 2.0, 1.0];
            let zero = [0.25; 6];
            let found = test(&zero, &a, percent).expect("finite");
            assert_eq!(found.difference, wanted - 0.25, "{percent}");
        }
    }

    #[test]
    fn beside_equal_samples_the_other_side_gives_the_interval() {
        let a = [1.0, 2.0, 3.0, 4.0, 5.0, 6.0, 7.0, 8.0, 9.0, 10.0];
        // The median of ten samples is between the second and the ninth with 97.9%.
        let found = test(&a, &[0.5; 10], "50").expect("finite");
        assert_eq!((found.difference, found.interval), (-5.0, [Some(-8.5), Some(-1.5)]));
        let found = test(&[0.5; 10], &a, "50").expect("finite");
        assert_eq!(found.interval, [Some(1.5), Some(8.5)]);
    }

    #[test]
    fn equal_samples_that_lie_apart_are_told_apart() {
        // Only the observed one of the 128 ways to exchange eight pairs leaves all runs apart, but
        // most of them leave the medians as they are.
        let found = test(&[5.0; 8], &[7.0; 8], "50").expect("finite");
        assert_eq!((found.difference, found.p_value), (2.0, 1.0 / 128.0));
        assert_eq!(found.interval, [Some(2.0), Some(2.0)]);
    }

    #[test]
    fn missing_samples_are_the_greatest() {
        let a = [1.0, 2.0, 3.0, 4.0, 5.0, 6.0, 7.0];
        assert_eq!(test(&a, &[0.0; 7], "50"), None);
        assert_eq!(test(&[0.0; 7], &[0.0; 7], "50"), None);
        // One missing of seven does not reach the median.
        let b = [1.0, 2.0, 3.0, 4.0, 5.0, 6.0, 0.0];
        assert_eq!(test(&a, &b, "50").expect("finite").difference, 0.0);
    }

    #[test]
    fn test_and_interval_agree() {
        // Pseudo-random pairs: 0 is outside the interval if and only if the test rejects.
        let mut state = 1_u64;
        let mut next = || {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            1.0 + (state >> 40) as f64 / 1e5
        };
        let mut rejected = 0;
        for round in 0..40 {
            let a: Vec<f64> = (0..9).map(|_| next()).collect();
            let b: Vec<f64> = (0..9).map(|_| next() + f64::from(round)).collect();
            for percent in ["50", "90"] {
                let found = test(&a, &b, percent).expect("finite");
                let [low, high] = found.interval.map(|b| b.expect("a bound"));
                assert_eq!(low > 0.0 || high < 0.0, found.p_value < 0.05, "{found:?}");
                rejected += u32::from(found.p_value < 0.05);
            }
        }
        assert!((1..80).contains(&rejected), "{rejected}");
    }

    #[test]
    fn test_and_interval_agree_when_samples_are_many() {
        // All permutations reject a shift of zero for the first pool and not for the second. The
        // fewer that find the interval would say the opposite.
        for (key, apart) in [(45, true), (50, false)] {
            let mut rng = chacha(key, 0);
            let mut runs = |more: u64| -> Vec<Vec<Option<f64>>> {
                let mut run = || {
                    let of_run = more + rng.word() % 1000;
                    (0..250).map(|_| Some((of_run + rng.word() % 100) as f64)).collect()
                };
                (0..12).map(|_| run()).collect()
            };
            let pool = PooledRuns::new(&runs(0), &runs(250));
            let found = pool.test(&Permutations::paired(12), p("50")).expect("finite");
            assert_eq!(found.p_value <= 0.05, apart, "{found:?}");
            assert_eq!(found.interval[0].is_some_and(|low| low > 0.0), apart, "{found:?}");
        }
    }
}
