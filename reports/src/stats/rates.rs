//! Compares two rates of independent events.
//!
//! Given the total count, B's count is binomial with a probability set by B's rate and exposure
//! (Przyborowski and Wilenski, "Homogeneity of results in testing samples from Poisson series",
//! Biometrika 31, 1940). The exact p-value is twice the smaller tail. The interval for the rate
//! ratio is derived from the Clopper-Pearson interval for that probability, so the test and the
//! interval agree.

use super::{
    Interval, TAIL,
    special::{binomial_at_least, binomial_at_most, invert},
};

/// An event count, and the hours or runs over which it was counted.
pub type EventsAndExposure = (u64, f64);

/// Returns the p-value for the hypothesis of equal rates, or 1 if there are no events or no
/// exposure.
pub fn p_value(a: EventsAndExposure, b: EventsAndExposure) -> f64 {
    let n = a.0 + b.0;
    if n == 0 || a.1 <= 0.0 || b.1 <= 0.0 {
        return 1.0;
    }
    let share = b.1 / (a.1 + b.1);
    let tail = binomial_at_least(b.0, n, share).min(binomial_at_most(b.0, n, share));
    (2.0 * tail).min(1.0)
}

/// Returns the Clopper-Pearson 95% CI for the probability of an event seen in `some` of `all`
/// cases.
pub fn share_interval(some: u64, all: u64) -> [f64; 2] {
    let low = match some {
        0 => 0.0,
        _ => invert(TAIL, 0.0, 1.0, |share| binomial_at_least(some, all, share)),
    };
    let high = match some {
        _ if some == all => 1.0,
        // `invert` requires an increasing function, so negate this one.
        _ => invert(-TAIL, 0.0, 1.0, |share| -binomial_at_most(some, all, share)),
    };
    [low, high]
}

/// Returns the 95% CI of B's rate divided by A's. An upper bound of `None` is infinite.
pub fn ratio_interval(a: EventsAndExposure, b: EventsAndExposure) -> Interval<f64> {
    let n = a.0 + b.0;
    if n == 0 || a.1 <= 0.0 || b.1 <= 0.0 {
        return [None, None];
    }
    let ratio = |share: f64| share / (1.0 - share) * a.1 / b.1;
    let [low, high] = share_interval(b.0, n).map(ratio);
    [Some(low), Some(high).filter(|_| a.0 > 0)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn p_values_where_one_side_has_no_events() {
        // Equal hours: all n on one side, twice a half to the n.
        assert_eq!(p_value((0, 1.0), (0, 1.0)), 1.0);
        for (n, wanted) in [(1, 1.0), (5, 2.0 / 32.0), (6, 2.0 / 64.0)] {
            assert!((p_value((0, 7.0), (n, 7.0)) - wanted).abs() < 1e-12);
            assert!((p_value((n, 7.0), (0, 7.0)) - wanted).abs() < 1e-12);
        }
        // Three times the hours: (3/4)^5 and (1/4)^5.
        let p: f64 = 2.0 * 243.0 / 1024.0;
        assert!((p_value((0, 1.0), (5, 3.0)) - p).abs() < 1e-12);
        assert!((p_value((5, 1.0), (0, 3.0)) - 2.0 / 1024.0).abs() < 1e-12);
    }

    #[test]
    fn the_interval_is_that_of_the_binomial_share() {
        // Share of 8 in 10, Clopper and Pearson: 0.4439 to 0.9748.
        let [Some(low), Some(high)] = ratio_interval((2, 1.0), (8, 1.0)) else { panic!("bounds") };
        assert!((low - 0.4439 / 0.5561).abs() < 0.001, "{low}");
        assert!((high - 0.9748 / 0.0252).abs() < 0.1, "{high}");
        // 0 of 5: at most 0.5218.
        let [Some(low), Some(high)] = ratio_interval((5, 1.0), (0, 1.0)) else { panic!("bounds") };
        assert_eq!(low, 0.0);
        assert!((high - 0.5218 / 0.4782).abs() < 0.001, "{high}");
        assert_eq!(ratio_interval((0, 1.0), (5, 1.0))[1], None);
        assert_eq!(ratio_interval((0, 1.0), (0, 1.0)), [None, None]);
    }

    #[test]
    fn the_interval_leaves_out_one_when_the_test_says_so() {
        for (a, b) in [(3, 12), (4, 12), (5, 12), (20, 40), (0, 5), (0, 6)] {
            let apart = p_value((a, 2.0), (b, 2.0)) < 0.05;
            let [low, high] = ratio_interval((a, 2.0), (b, 2.0));
            let outside = low.is_some_and(|l| l > 1.0) || high.is_some_and(|h| h < 1.0);
            assert_eq!(apart, outside, "{a} {b}");
        }
    }
}
