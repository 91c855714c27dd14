//! Simulated time: whole nanoseconds since the start of a run.
//!
//! A node never reads a clock: each call is given the time. Times are integers, so that no rounding
//! can differ between two platforms.

#![expect(clippy::inline_always, reason = "as cheap as integers in unoptimised builds too")]

use std::{
    fmt,
    ops::{Add, AddAssign, Sub},
};

/// A point in time, in nanoseconds since the start of the run. Nodes are given the time of their
/// own clocks, which may run too fast or too slowly.
///
/// Plans and outcomes hold [`Nanos`] since the start instead: `Time(offset)` is the point in time
/// of such an offset, and [`Time::since_start`] the way back.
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

    /// How long after the start of the run this is.
    #[inline(always)]
    pub const fn since_start(self) -> Nanos {
        self.0
    }

    /// How long after `earlier` this is; none if it is before.
    #[inline(always)]
    pub const fn checked_since(self, earlier: Self) -> Option<Nanos> {
        self.0.checked_sub(earlier.0)
    }

    /// How long after `earlier` this is; 0 if it is before.
    #[inline(always)]
    pub const fn saturating_since(self, earlier: Self) -> Nanos {
        self.0.saturating_sub(earlier.0)
    }

    /// How far this and `other` are apart.
    #[inline(always)]
    pub const fn abs_diff(self, other: Self) -> Nanos {
        self.0.abs_diff(other.0)
    }

    /// `span` later, or [`NEVER`] if there is no such time.
    #[inline(always)]
    #[must_use]
    pub const fn saturating_add(self, span: Nanos) -> Self {
        Self(self.0.saturating_add(span))
    }

    /// `offset` nanoseconds later, or earlier if it is negative; from the start to [`NEVER`].
    #[inline(always)]
    #[must_use]
    pub const fn saturating_add_signed(self, offset: i64) -> Self {
        Self(self.0.saturating_add_signed(offset))
    }

    /// `span` earlier, but not before the start of the run.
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

/// The next tick after `now` of a ticker that ticks at `first` and every `period` from then on.
#[inline]
pub fn next_tick(first: Time, period: Nanos, now: Time) -> Time {
    if now < first { first } else { first + ((now - first) / period + 1) * period }
}
