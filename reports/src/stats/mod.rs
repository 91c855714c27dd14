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
