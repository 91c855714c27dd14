//! Compares percentiles of pooled samples with a permutation test over whole runs.
//!
//! Samples within a run are correlated but runs are independent, so whole runs are permuted
//! ([`super::permutations`]).
//!
//! With tied samples, such as deterministic timeouts, many permutations leave both percentiles
//! unchanged even if A and B do not overlap. The per-run means break these ties.

use wavetank_sim_core::threshold::Percent;

use super::{permutations::Permutations, ranks::minus};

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

    /// Returns the p-value of the difference in a percentile, or `None` if either percentile is
    /// infinite.
    pub fn test(&self, permutations: &Permutations, p: Percent) -> Option<f64> {
        let mut merged = self.sides.concat();
        merged.sort_by(|x, y| x.0.total_cmp(&y.0));
        let observed = self.percentiles(&merged, permutations.assignments().next()?, p);
        if !observed.iter().all(|value| value.is_finite()) {
            return None;
        }
        let means = self.centred_means(&merged);
        Some(permutations.p_value(|is_b| {
            let [a, b] = self.percentiles(&merged, is_b, p);
            let difference = minus(b, a);
            if difference == 0.0 {
                return 0.0;
            }
            let of_b = means.iter().zip(is_b).filter(|(_, is_b)| **is_b);
            difference + TIE_BREAK * of_b.map(|(mean, _)| mean).sum::<f64>()
        }))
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
    use super::*;

    fn p(text: &str) -> Percent {
        Percent::parse(text).expect("the percentage is valid")
    }

    /// Compares runs with one sample each. 0 means that the sample is missing.
    fn test(a: &[f64], b: &[f64], percent: &str) -> Option<f64> {
        let [a, b] = [a, b].map(|values| -> Vec<Vec<Option<f64>>> {
            values.iter().map(|v| vec![(*v > 0.0).then_some(*v)]).collect()
        });
        PooledRuns::new(&a, &b).test(&Permutations::paired(a.len()), p(percent))
    }

    #[test]
    fn disjoint_samples_give_the_minimum_p_value() {
        let (a, b) = ([1.0, 2.0, 3.0, 4.0, 5.0, 6.0], [11.0, 12.0, 13.0, 14.0, 15.0, 16.0]);
        assert_eq!(test(&a, &b, "50"), Some(2.0 / 64.0));
        assert_eq!(test(&a[..5], &b[..5], "50"), Some(2.0 / 32.0));
    }

    #[test]
    fn constant_samples_with_different_values_differ_significantly() {
        // Of the 128 permutations of eight pairs, only the observed one separates all runs,
        // although most of them leave the medians unchanged.
        assert_eq!(test(&[5.0; 8], &[7.0; 8], "50"), Some(1.0 / 128.0));
    }

    #[test]
    fn missing_samples_rank_highest() {
        let a = [1.0, 2.0, 3.0, 4.0, 5.0, 6.0, 7.0];
        assert_eq!(test(&a, &[0.0; 7], "50"), None);
        assert_eq!(test(&[0.0; 7], &[0.0; 7], "50"), None);
        // One missing sample in seven does not affect the median.
        let b = [1.0, 2.0, 3.0, 4.0, 5.0, 6.0, 0.0];
        assert_eq!(test(&a, &b, "50"), Some(1.0));
    }
}
