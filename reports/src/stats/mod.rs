//! Statistics of reports: percentiles, intervals, and the special functions under them.
//!
//! Percentiles and means of nanoseconds are exact integers. Intervals need gamma and beta
//! functions; those use `libm` and plain arithmetic in a fixed order, so they are equal on every
//! platform.

pub mod holm;
pub mod order;
pub mod paired;
pub mod percentile;
pub mod permutations;
pub mod poisson;
pub mod pooled_mean;
pub mod ranks;
pub mod rates;
pub mod shift;
pub mod special;
pub mod student;

/// The probability outside a two-sided 95 % interval on each side.
pub const TAIL: f64 = 0.025;

/// A lower and an upper bound; `None` if it is unbounded on that side.
pub type Interval<T> = [Option<T>; 2];
