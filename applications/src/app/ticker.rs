//! Periodic tasks that wake the node only while they have work to do.

use wavetank_protocol::time::{NEVER, Nanos, Time, next_tick};

/// The timer of a periodic task. A tick that is due stays due until the task runs, regardless of
/// other inputs at the same instant or a pause.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ticker {
    /// The next tick, or `NEVER` while the task has nothing to do.
    due: Time,
    /// When the task last ran.
    ran: Time,
}

impl Default for Ticker {
    fn default() -> Self {
        Self { due: NEVER, ran: Time::ZERO }
    }
}

impl Ticker {
    /// Schedules and returns the next tick of a task that runs at `first` and then every `period`.
    /// A period of 0 disables the task. Set `before_tick` if the caller is ordered before a tick at
    /// `now`, as application calls are.
    pub(super) fn schedule(
        &mut self,
        first: Time,
        period: Nanos,
        now: Time,
        before_tick: bool,
    ) -> Time {
        if period == 0 {
            return self.skip();
        }
        if self.due > now {
            let after = now.saturating_sub(Nanos::from(before_tick)).max(self.ran);
            self.due = next_tick(first, period, after);
        }
        self.due
    }

    /// Skips all ticks until the next call to [`Self::schedule`]. Returns `NEVER`.
    pub(super) fn skip(&mut self) -> Time {
        self.due = NEVER;
        NEVER
    }

    /// Returns whether a tick is due, in which case the caller must run the task.
    pub(super) fn take_due(&mut self, now: Time) -> bool {
        let is_due = self.due <= now;
        if is_due {
            *self = Self { due: NEVER, ran: now };
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tick_runs_exactly_once_despite_inputs_at_the_same_instant() {
        let mut ticker = Ticker::default();
        let schedule = |ticker: &mut Ticker, now, before_tick| {
            ticker.schedule(Time(10), 10, Time(now), before_tick).0
        };
        assert_eq!(schedule(&mut ticker, 10, true), 10);
        assert_eq!(schedule(&mut ticker, 10, false), 10);
        assert!(ticker.take_due(Time(10)) && !ticker.take_due(Time(10)));
        assert_eq!(schedule(&mut ticker, 10, true), 20);
        // A process that was paused runs one tick when it resumes.
        assert_eq!(schedule(&mut ticker, 45, false), 20);
        assert!(ticker.take_due(Time(45)));
        assert_eq!(schedule(&mut ticker, 45, false), 50);
    }
}
