//! Statistics for reports: percentiles, confidence intervals, hypothesis tests and special
//! functions.
//!
//! Percentiles and means of nanosecond values are exact integers. The gamma and beta functions use
//! `libm` and a fixed order of operations, so results are identical on every platform.

pub mod bounds;
pub mod holm;
pub mod paired;
pub mod percentile;
pub mod permutations;
pub mod poisson;
pub mod ranks;
pub mod shift;
pub mod special;
pub mod student;

/// The probability outside a two-sided 95% CI on each side.
pub const TAIL: f64 = 0.025;

/// A lower and an upper bound. `None` means unbounded on that side.
pub type Interval<T> = [Option<T>; 2];

/// Returns the type 7 quantile of sorted values, or 0 if there are none. Values may be infinite.
pub(crate) fn quantile(ascending: &[f64], share: f64) -> f64 {
    let Some(last) = ascending.len().checked_sub(1) else { return 0.0 };
    let place = share * last as f64;
    let below = place.floor() as usize;
    let (low, high) = (ascending[below], ascending[(below + 1).min(last)]);
    let share = place - below as f64;
    match share {
        0.0 => low,
        _ if high.is_infinite() => high,
        _ => low + (high - low) * share,
    }
}
