//! Permutation tests. Under the null hypothesis, the runs of A and B are exchangeable.
//!
//! All runs are in one list, with A's first. An assignment labels each run as A or B, and the first
//! assignment is the observed one. A paired test may swap the two runs of each seed. An unpaired
//! test may label any runs as B, keeping the group sizes. Up to `MAX_EXACT_PAIRS` pairs, all
//! assignments are enumerated except mirror images, whose differences have the same magnitude.
//! Otherwise, assignments are sampled with a fixed key, so results are deterministic.
//!
//! The test is distribution-free and supports infinite values (Fisher, "The Design of Experiments",
//! 1935, section 21; Pitman, "Significance tests which may be applied to samples from any
//! populations", 1937).

use wavetank_protocol::rng::{Rng, chacha};

/// Up to this number of pairs, all assignments are used.
const MAX_EXACT_PAIRS: usize = 11;
/// The number of sampled assignments, including the observed one. Used for unpaired runs and for
/// too many pairs to enumerate.
const RANDOM_ASSIGNMENTS: usize = 2000;
/// An arbitrary fixed key for the random number generator.
const RNG_KEY: u64 = 0x5741_5645;

/// Assignments of the runs to A and B.
#[derive(Clone, Debug)]
pub struct Permutations {
    /// Number of runs of both sides.
    runs: usize,
    /// One assignment after another: for each run, whether it counts as one of B.
    is_b: Vec<bool>,
}

impl Permutations {
    /// Creates the assignments for `pairs` paired runs.
    pub fn paired(pairs: usize) -> Self {
        let mut is_b = Vec::new();
        let mut add = |exchanged: &dyn Fn(usize) -> bool| {
            is_b.extend((0..pairs).map(exchanged));
            is_b.extend((0..pairs).map(|i| !exchanged(i)));
        };
        if pairs <= MAX_EXACT_PAIRS {
            // The last pair is never exchanged: that would be another assignment with A and B
            // swapped.
            for mask in 0..1_usize << pairs.saturating_sub(1) {
                add(&|i| mask >> i & 1 == 1);
            }
        } else {
            add(&|_| false);
            let mut rng = chacha(RNG_KEY, 0);
            for _ in 1..RANDOM_ASSIGNMENTS {
                let words: Vec<u64> = (0..pairs.div_ceil(64)).map(|_| rng.word()).collect();
                add(&|i| words[i / 64] >> (i % 64) & 1 == 1);
            }
        }
        Self { runs: 2 * pairs, is_b }
    }

    /// Creates the assignments for `a` runs of A and `b` runs of B, without pairing.
    pub fn unpaired(a: usize, b: usize) -> Self {
        let mut assignment: Vec<bool> = (0..a + b).map(|i| i >= a).collect();
        let mut is_b = assignment.clone();
        let mut rng = chacha(RNG_KEY, 1);
        for _ in 1..RANDOM_ASSIGNMENTS {
            rng.shuffle(&mut assignment);
            is_b.extend(&assignment);
        }
        Self { runs: a + b, is_b }
    }

    /// Returns the assignments. Each has one flag per run, which is true if the run is labeled B.
    pub fn assignments(&self) -> impl Iterator<Item = &[bool]> {
        self.is_b.chunks(self.runs.max(1))
    }

    /// Returns the p-value: the fraction of assignments whose difference is at least as far from
    /// zero as the observed one.
    pub fn p_value(&self, difference: impl Fn(&[bool]) -> f64) -> f64 {
        let mut all = 0_u32;
        let mut extreme = 0_u32;
        let mut observed = None;
        for is_b in self.assignments() {
            let size = libm::fabs(difference(is_b));
            // Sums in another order may differ in the last digit.
            let least = *observed.get_or_insert(size * (1.0 - 1e-12));
            all += 1;
            extreme += u32::from(size >= least);
        }
        if all == 0 { 1.0 } else { f64::from(extreme) / f64::from(all) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_paired_samples_enumerate_each_assignment_once() {
        let permutations = Permutations::paired(3);
        let rows: Vec<Vec<bool>> = permutations.assignments().map(<[bool]>::to_vec).collect();
        assert_eq!(rows.len(), 4);
        assert_eq!(rows[0], [false, false, false, true, true, true]);
        for row in &rows {
            assert!((0..3).all(|i| row[i] != row[3 + i]));
        }
        let mut sorted = rows.clone();
        sorted.sort();
        sorted.dedup();
        assert_eq!(sorted.len(), 4);
    }

    #[test]
    fn equal_differences_give_the_p_value_of_the_sign_test() {
        // All six pairs differ by 1. Only 2 of the 64 assignments are this extreme: the observed
        // one and the one with A and B swapped.
        let sum = |row: &[bool]| (0..6).map(|i| if row[i] { -1.0 } else { 1.0 }).sum();
        assert_eq!(Permutations::paired(6).p_value(sum), 2.0 / 64.0);
        // With 40 pairs, assignments are sampled. Only five pairs differ, so p is about 2/32.
        let few = |row: &[bool]| (0..5).map(|i| if row[i] { -1.0 } else { 1.0 }).sum();
        let chance = Permutations::paired(40).p_value(few);
        assert!((chance - 2.0 / 32.0).abs() < 0.015, "{chance}");
    }

    #[test]
    fn unpaired_assignments_keep_the_group_sizes() {
        let permutations = Permutations::unpaired(2, 5);
        assert!(permutations.assignments().all(|row| row.iter().filter(|b| **b).count() == 5));
        // Each of the seven runs is alone in group A with probability 1/7.
        let chance = Permutations::unpaired(1, 6).p_value(|row| f64::from(u8::from(!row[0])));
        assert!((chance - 1.0 / 7.0).abs() < 0.025, "{chance}");
    }
}
