//! Tests that support infinite values: rank tests, and a test on the fraction of missing samples.

use super::permutations::Permutations;

/// A statistic, which is positive if B is greater, and its p-value.
pub type RankTest = (f64, f64);

/// Runs the signed-rank test (Wilcoxon, "Individual comparisons by ranking methods", Biometrics
/// Bulletin 1, 1945) on one value per seed and side.
///
/// An infinite and a finite value have the largest possible difference, and two infinite values are
/// equal. Ties get their mean rank, and zero differences are dropped.
pub fn signed_rank(permutations: &Permutations, a: &[f64], b: &[f64]) -> RankTest {
    let differences: Vec<f64> = a.iter().zip(b).map(|(&a, &b)| minus(b, a)).collect();
    let sizes: Vec<f64> = differences.iter().map(|d| libm::fabs(*d)).collect();
    // Zero differences occupy the lowest ranks, so subtract them from the other ranks.
    let zeros = sizes.iter().filter(|size| **size == 0.0).count() as f64;
    let ranks: Vec<f64> = ranks(&sizes).into_iter().map(|rank| rank - zeros).collect();
    test(permutations, |is_b| {
        let signed = |i: usize| {
            let rank = if differences[i] > 0.0 { ranks[i] } else { -ranks[i] };
            if differences[i] == 0.0 {
                0.0
            } else if is_b[i] {
                -rank
            } else {
                rank
            }
        };
        (0..differences.len()).map(signed).sum()
    })
}

/// Runs the rank-sum test (Mann and Whitney, 1947) on one value per run. Infinite values tie for
/// the highest rank.
pub fn rank_sum(permutations: &Permutations, a: &[f64], b: &[f64]) -> RankTest {
    let values: Vec<f64> = a.iter().chain(b).copied().collect();
    let ranks = ranks(&values);
    let middle = f64::midpoint(values.len() as f64, 1.0);
    test(permutations, |is_b| {
        is_b.iter().zip(&ranks).filter(|(b, _)| **b).map(|(_, rank)| rank - middle).sum()
    })
}

fn test(permutations: &Permutations, statistic: impl Fn(&[bool]) -> f64) -> RankTest {
    let observed = permutations.assignments().next().map_or(0.0, &statistic);
    (observed, permutations.p_value(statistic))
}

/// Returns the p-value for the difference of two fractions, given the `(part, whole)` of every run,
/// with A's runs first.
pub fn share_test(permutations: &Permutations, runs: &[(f64, f64)]) -> f64 {
    permutations.p_value(|is_b| {
        let side = |wanted: bool| {
            let of_side = || runs.iter().zip(is_b).filter(move |(_, b)| **b == wanted);
            let sums = (
                of_side().map(|(r, _)| r.0).sum::<f64>(),
                of_side().map(|(r, _)| r.1).sum::<f64>(),
            );
            if sums.1 > 0.0 { sums.0 / sums.1 } else { 0.0 }
        };
        side(true) - side(false)
    })
}

/// Returns `b - a`, or zero if both are infinite.
pub fn minus(b: f64, a: f64) -> f64 {
    if a == b { 0.0 } else { b - a }
}

/// Returns 1-based ascending ranks. Ties get their mean rank.
fn ranks(values: &[f64]) -> Vec<f64> {
    let mut order: Vec<usize> = (0..values.len()).collect();
    order.sort_by(|&i, &j| values[i].total_cmp(&values[j]));
    let mut ranks = vec![0.0; values.len()];
    for equal in order.chunk_by(|&i, &j| values[i] == values[j]) {
        let before = order.iter().position(|i| *i == equal[0]).unwrap_or(0) as f64;
        let mean = before + f64::midpoint(equal.len() as f64, 1.0);
        for &i in equal {
            ranks[i] = mean;
        }
    }
    ranks
}

#[cfg(test)]
mod tests {
    use super::*;

    const NEVER: f64 = f64::INFINITY;

    #[test]
    fn the_signed_rank_test_matches_the_exact_table() {
        // The negative ranks sum to 3 + 1 = 4. Of the 256 sign assignments, 1 + 1 + 1 + 2 + 2 = 7
        // have sums from 0 to 4, and 7 more are as extreme in the other tail.
        let differences = [8.0, -1.0, 2.0, -3.0, 4.0, 5.0, 6.0, 7.0];
        let a = [0.0; 8];
        assert_eq!(signed_rank(&Permutations::paired(8), &a, &differences), (28.0, 14.0 / 256.0));
        // One infinite value gives the largest difference. Two infinite values are a tie.
        let with = [NEVER, -1.0, 2.0, -3.0, 4.0, 5.0, 6.0, 7.0];
        assert_eq!(signed_rank(&Permutations::paired(8), &a, &with), (28.0, 14.0 / 256.0));
        assert_eq!(signed_rank(&Permutations::paired(3), &[NEVER; 3], &[NEVER; 3]), (0.0, 1.0));
        let seven = [&[0.0; 7][..], &[NEVER]].concat();
        let other = [&differences[1..], &[NEVER]].concat();
        let without = signed_rank(&Permutations::paired(7), &a[..7], &differences[1..]);
        assert_eq!(signed_rank(&Permutations::paired(8), &seven, &other), without);
    }

    #[test]
    fn tied_values_get_their_average_rank() {
        assert_eq!(ranks(&[5.0, NEVER, 1.0, 5.0, NEVER]), [2.5, 4.5, 1.0, 2.5, 4.5]);
    }

    #[test]
    fn missing_samples_differ_significantly_from_finite_samples() {
        // All five runs of B are above all five of A: 2 of the 252 assignments are as extreme.
        let (later, p_value) = rank_sum(&Permutations::unpaired(5, 5), &[1.0; 5], &[NEVER; 5]);
        assert!(later > 0.0 && (p_value - 2.0 / 252.0).abs() < 0.006, "{p_value}");
        // In each of six seeds one of B's two samples is missing, and none of A's.
        let runs = [[(0.0, 2.0); 6], [(1.0, 2.0); 6]].concat();
        assert_eq!(share_test(&Permutations::paired(6), &runs), 2.0 / 64.0);
    }
}
