//! The Holm correction for multiple tests, which keeps the family-wise error rate at or below the
//! significance level.
//!
//! Holm, "A simple sequentially rejective multiple test procedure", Scandinavian Journal of
//! Statistics 6, 1979. The correction is also valid for dependent tests.

/// Returns the adjusted p-values in input order. Each can be compared directly with the
/// significance level.
pub fn adjust(p_values: &[f64]) -> Vec<f64> {
    let mut order: Vec<usize> = (0..p_values.len()).collect();
    order.sort_by(|&a, &b| p_values[a].total_cmp(&p_values[b]));
    let mut adjusted = vec![0.0; p_values.len()];
    let mut most: f64 = 0.0;
    for (rank, &i) in order.iter().enumerate() {
        let left = (p_values.len() - rank) as f64;
        most = most.max((p_values[i] * left).min(1.0));
        adjusted[i] = most;
    }
    adjusted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn p_values_are_scaled_by_the_remaining_tests_and_keep_their_order() {
        // R: p.adjust(c(.01, .04, .03, .005), "holm") is .03 .06 .06 .02.
        let close = |a: &[f64], b: &[f64]| {
            a.len() == b.len() && a.iter().zip(b).all(|(a, b)| (a - b).abs() < 1e-12)
        };
        assert!(close(&adjust(&[0.01, 0.04, 0.03, 0.005]), &[0.03, 0.06, 0.06, 0.02]));
        assert!(close(&adjust(&[0.9, 0.6]), &[1.0, 1.0]));
        assert!(adjust(&[]).is_empty());
    }
}
