//! Critical values of Student's t, for means over a few runs.

use super::special::{beta_i, invert};

/// The t with P(|T| > t) = `alpha`, at degrees of freedom that need not be whole (at least 1).
pub fn critical_value(alpha: f64, degrees_of_freedom: f64) -> f64 {
    // P(|T| > t) at 1 degree of freedom is below 2 / (pi t).
    let most = 1.0 / alpha;
    invert(1.0 - alpha, 0.0, most, |t| 1.0 - two_sided_p_value(t, degrees_of_freedom))
}

/// P(|T| > |t|): the two-sided p-value of t.
pub fn two_sided_p_value(t: f64, degrees_of_freedom: f64) -> f64 {
    if t.is_infinite() {
        0.0
    } else {
        beta_i(degrees_of_freedom / 2.0, 0.5, degrees_of_freedom / (degrees_of_freedom + t * t))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn p_values_and_critical_values_are_inverses() {
        // One degree of freedom gives the Cauchy distribution, where P(|T| > 1) = 0.5.
        assert!((two_sided_p_value(1.0, 1.0) - 0.5).abs() < 1e-12);
        // NIST/SEMATECH e-Handbook of Statistical Methods, section 1.3.6.7.2, columns 0.95, 0.999
        // and 0.975.
        for (chance, degrees_of_freedom, wanted) in
            [(0.1, 5.0, 2.015), (0.002, 5.0, 5.893), (0.05, 1.0, 12.706)]
        {
            let t = critical_value(chance, degrees_of_freedom);
            assert!((t - wanted).abs() < 0.0006, "{t}");
            assert!((two_sided_p_value(t, degrees_of_freedom) - chance).abs() < 1e-9);
        }
        assert!(
            (critical_value(0.05, 17.5) - 2.105).abs() < 0.001,
            "expected a value between 2.101 and 2.110"
        );
    }
}
