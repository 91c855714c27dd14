//! Lamport clocks, which stay ahead of every time that the node has received (`serf/lamport.go`;
//! serf 2).

/// A Lamport time.
pub type LTime = u64;

/// A Lamport clock. Its value is the next time that its owner will assign.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Clock(LTime);

impl Clock {
    /// Creates a clock set to `time`.
    pub const fn at(time: LTime) -> Self {
        Self(time)
    }

    /// Returns the current time (`Time`).
    #[inline]
    pub const fn time(self) -> LTime {
        self.0
    }

    /// Advances by one and returns the new time (`Increment`).
    pub fn increment(&mut self) -> LTime {
        self.0 = self.0.wrapping_add(1);
        self.0
    }

    /// Advances the clock past a received time (`Witness`). There is no bounds check, so the
    /// maximum time wraps the clock to 0.
    #[inline]
    pub fn witness(&mut self, time: LTime) {
        if time >= self.0 {
            self.0 = time.wrapping_add(1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn witnessing_advances_the_clock_past_newer_times_only() {
        for (clock, witnessed, then) in [(5, 4, 5), (5, 5, 6), (5, 9, 10), (3, u64::MAX, 0)] {
            let mut c = Clock::at(clock);
            c.witness(witnessed);
            assert_eq!(c.time(), then, "clock {clock} witnesses {witnessed}");
        }
        assert_eq!(Clock::at(1).increment(), 2);
    }
}
