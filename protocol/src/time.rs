//! Simulated time, in whole nanoseconds since the start of a run.
//!
//! A node never reads a clock; the caller passes in the time. Times are integers, so rounding
//! cannot differ between platforms.

#![expect(clippy::inline_always, reason = "as cheap as integers in unoptimized builds too")]

use std::{
    fmt,
    ops::{Add, AddAssign, Sub},
};

/// A point in time, in nanoseconds since the start of the run. Each node sees its local clock,
/// which may run fast or slow.
///
/// Plans and outcomes store [`Nanos`] offsets from the start instead. Use `Time(offset)` and
/// [`Time::since_start`] to convert between the two.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Time(pub u64);

/// A duration, in nanoseconds.
pub type Nanos = u64;

/// One microsecond.
pub const MICROSECOND: Nanos = 1_000;
/// One millisecond.
pub const MILLISECOND: Nanos = 1_000_000;
/// One second.
pub const SECOND: Nanos = 1_000_000_000;
/// One minute.
pub const MINUTE: Nanos = 60 * SECOND;
/// One hour.
pub const HOUR: Nanos = 60 * MINUTE;

/// The deadline of a timer that is not set.
pub const NEVER: Time = Time(u64::MAX);

impl Time {
    /// The start of the run.
    pub const ZERO: Self = Self(0);

    /// Returns the time elapsed since the start of the run.
    #[inline(always)]
    pub const fn since_start(self) -> Nanos {
        self.0
    }

    /// Returns the time elapsed since `earlier`, or `None` if `earlier` is later than `self`.
    #[inline(always)]
    pub const fn checked_since(self, earlier: Self) -> Option<Nanos> {
        self.0.checked_sub(earlier.0)
    }

    /// Returns the time elapsed since `earlier`, or 0 if `earlier` is later than `self`.
    #[inline(always)]
    pub const fn saturating_since(self, earlier: Self) -> Nanos {
        self.0.saturating_sub(earlier.0)
    }

    /// Returns the absolute difference between `self` and `other`.
    #[inline(always)]
    pub const fn abs_diff(self, other: Self) -> Nanos {
        self.0.abs_diff(other.0)
    }

    /// Adds `span`, saturating at [`NEVER`].
    #[inline(always)]
    #[must_use]
    pub const fn saturating_add(self, span: Nanos) -> Self {
        Self(self.0.saturating_add(span))
    }

    /// Adds a signed offset in nanoseconds, saturating at the start of the run and at [`NEVER`].
    #[inline(always)]
    #[must_use]
    pub const fn saturating_add_signed(self, offset: i64) -> Self {
        Self(self.0.saturating_add_signed(offset))
    }

    /// Subtracts `span`, saturating at the start of the run.
    #[inline(always)]
    #[must_use]
    pub const fn saturating_sub(self, span: Nanos) -> Self {
        Self(self.0.saturating_sub(span))
    }
}

impl Add<Nanos> for Time {
    type Output = Self;

    #[inline(always)]
    fn add(self, span: Nanos) -> Self {
        Self(self.0 + span)
    }
}

impl AddAssign<Nanos> for Time {
    #[inline(always)]
    fn add_assign(&mut self, span: Nanos) {
        self.0 += span;
    }
}

impl Sub<Nanos> for Time {
    type Output = Self;

    #[inline(always)]
    fn sub(self, span: Nanos) -> Self {
        Self(self.0 - span)
    }
}

impl Sub for Time {
    type Output = Nanos;

    #[inline(always)]
    fn sub(self, earlier: Self) -> Nanos {
        self.0 - earlier.0
    }
}

impl fmt::Debug for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

/// Returns the first tick after `now` for a ticker that fires at `first` and then every `period`.
#[inline]
pub fn next_tick(first: Time, period: Nanos, now: Time) -> Time {
    if now < first { first } else { first + ((now - first) / period + 1) * period }
}
