//! Measures how long a message takes to reach 50% to 100% of its recipients.
//!
//! [`Recipients`] decides the state of each expectation, and this module adds the arrival times. A
//! small cluster keeps every arrival. A large cluster keeps about 240 evenly spaced arrivals plus
//! those that complete one of the measured fractions.

use wavetank_protocol::{Nanos, Time};

use super::{
    reachability::Reachability,
    recipients::{Ending, Recipients},
    slot_bits::SlotBits,
};
use crate::{
    Slot,
    expectation::{Deadline, Excuse, State, Tally},
};

/// Maximum number of recipients for which every arrival is kept.
pub const MAX_EXACT_NODES: u32 = 1024;
/// Maximum number of points in a curve.
const MAX_POINTS: u32 = 240;
/// The measured fractions, in thousandths.
const PERMILLES: [u32; 5] = [500, 900, 990, 999, 1000];

/// The progress of a message at one instant.
#[derive(Clone, Copy, Debug, Default)]
struct Progress {
    /// The time since the message was sent.
    at: Nanos,
    /// Number of recipients that have received it.
    arrived: u32,
    /// Number of recipients that were excused because they stopped.
    stopped: u32,
}

/// The dissemination of one message.
#[derive(Clone, Debug)]
pub struct Coverage {
    recipients: Recipients,
    /// The sender. `None` for a crash, which nodes detect even when they are partitioned.
    origin: Option<Slot>,
    /// The running recipients that have the message.
    reached: SlotBits,
    /// The waiting recipients that were partitioned from the sender at the start. Timeline events
    /// that run once a message is known do not wait for them.
    not_awaited: SlotBits,
    /// Number of recipients that are partitioned from the message, for choosing the ranks to log.
    blocked: u32,
    latest: Progress,
    /// Earlier values of `latest`.
    log: Vec<Progress>,
    /// The next number of arrivals to log.
    next_logged: u32,
}

/// The result of a measurement.
#[derive(Clone, Debug, PartialEq)]
pub struct CoverageResult {
    /// The state of each expectation.
    pub tally: Tally,
    /// The recipients that missed the message, in slot order.
    pub missed: Vec<Slot>,
    /// Whether any recipient missed the message or received it after it was due.
    pub is_late: bool,
    /// Number of recipients, excluding those that were stopped or partitioned.
    pub height: u32,
    /// The time to reach 50%, 90%, 99%, 99.9% and 100% of the recipients. An inner `None` means
    /// never. The outer `None` means that no recipient had a chance to receive the message.
    pub times: Option<[Option<Nanos>; PERMILLES.len()]>,
    /// The number of recipients reached over time.
    pub points: Vec<(Nanos, u32)>,
}

impl Coverage {
    /// Starts measuring a message that `origin` sends now to the slots in `waiting`.
    pub fn new(
        now: Time,
        deadline: Deadline,
        origin: Option<Slot>,
        waiting: SlotBits,
        reach: &Reachability,
    ) -> Self {
        let mut coverage = Self {
            origin,
            reached: waiting.empty_like(),
            not_awaited: SlotBits::default(),
            recipients: Recipients::new(now, deadline, waiting),
            blocked: 0,
            latest: Progress::default(),
            log: Vec::new(),
            next_logged: 1,
        };
        if let Some(origin) = origin.filter(|_| reach.has_partitions()) {
            coverage.do_not_await(origin, reach);
            coverage.update_partitions(reach, now);
        }
        coverage
    }

    /// Makes [`Self::is_known`] ignore the recipients that are partitioned from a slot.
    pub fn do_not_await(&mut self, slot: Slot, reach: &Reachability) {
        if !reach.has_partitions() {
            return;
        }
        self.not_awaited = self.reached.empty_like();
        for other in
            self.recipients.waiting().iter().filter(|&other| reach.is_partitioned(other, slot))
        {
            self.not_awaited.insert(other);
        }
    }

    /// Records that a slot has the message now. Returns whether the slot was waiting for it.
    #[inline]
    pub fn mark_reached(&mut self, slot: Slot, now: Time) -> bool {
        if !self.recipients.arrived(slot, now) {
            return false;
        }
        self.reached.insert(slot);
        if self.not_awaited.len() > 0 {
            self.not_awaited.remove(slot);
        }
        self.latest.at = now - self.recipients.began();
        self.latest.arrived += 1;
        if self.recipients.add_holders(slot, 1, now) {
            self.blocked_changed();
        } else if self.latest.arrived >= self.next_logged {
            self.log_progress();
        }
        true
    }

    /// Records that a slot has stopped or left the group that the message is for.
    pub fn stopped(&mut self, slot: Slot, now: Time) {
        if self.reached.remove(slot) && self.recipients.add_holders(slot, -1, now) {
            self.blocked_changed();
        }
        self.not_awaited.remove(slot);
        if self.recipients.end(slot, Ending::Stopped, now) == Some(State::Excused(Excuse::Stopped))
        {
            self.log_progress();
            self.latest.at = now - self.recipients.began();
            self.latest.stopped += 1;
            self.log_progress();
        }
    }

    /// Updates which recipients are partitioned from the message, after reachability changes.
    pub fn update_partitions(&mut self, reach: &Reachability, now: Time) {
        let Some(origin) = self.origin else { return };
        self.recipients.update_partitions(self.reached.iter().chain([origin]), reach, now);
        self.blocked_changed();
    }

    fn blocked_changed(&mut self) {
        self.blocked = self.recipients.blocked_now();
        self.log_progress();
    }

    /// Adds the latest progress to the log and decides which arrival to log next.
    fn log_progress(&mut self) {
        let Progress { at, arrived, stopped } = self.latest;
        match self.log.last_mut() {
            Some(last) if last.at == at => *last = self.latest,
            _ => self.log.push(self.latest),
        }
        let expected = self.recipients.tally().expected as u32;
        self.next_logged = arrived + 1;
        if expected > MAX_EXACT_NODES {
            // The partitioned recipients count only if the partition heals, so log the ranks for
            // both outcomes.
            let (running, step) = (expected - stopped, expected.div_ceil(MAX_POINTS));
            let totals = [running, running.saturating_sub(self.blocked)];
            let ranks = totals.into_iter().flat_map(|total| PERMILLES.map(|p| rank(p, total)));
            let next_step = (arrived / step + 1) * step;
            self.next_logged = ranks.filter(|&rank| rank > arrived).fold(next_step, u32::min);
        }
    }

    /// Returns the recipients that do not have the message yet.
    pub fn waiting(&self) -> &SlotBits {
        self.recipients.waiting()
    }

    /// Returns the running recipients that have the message.
    pub fn reached(&self) -> &SlotBits {
        &self.reached
    }

    /// Returns whether no recipient is waiting.
    pub fn is_complete(&self) -> bool {
        self.waiting().len() == 0
    }

    /// Returns whether no recipient that was reachable at the start is waiting.
    pub fn is_known(&self) -> bool {
        self.waiting().len() == self.not_awaited.len()
    }

    /// Ends the measurement. `why` applies to the recipients that are still waiting.
    pub fn finish(mut self, why: Ending, now: Time) -> CoverageResult {
        self.log_progress();
        for slot in self.waiting().iter().collect::<Vec<_>>() {
            self.recipients.end(slot, why, now);
        }
        let tally = self.recipients.tally();
        let unblocked = (tally.expected - tally.partitioned) as u32;
        // A recipient that stops counts until then, so its wait is not hidden.
        let time = |permille| {
            let is_reached = |p: &&Progress| p.arrived >= rank(permille, unblocked - p.stopped);
            self.log.iter().find(is_reached).map(|p| p.at)
        };
        let stopped_at_once = self.log.iter().find(|p| p.at == 0).map_or(0, |p| p.stopped);
        let arrivals = self.log.iter().map(|p| (p.at, p.arrived));
        CoverageResult {
            tally,
            is_late: self.recipients.is_late(),
            height: unblocked - self.latest.stopped,
            times: (unblocked > stopped_at_once).then(|| PERMILLES.map(time)),
            points: thin_out(arrivals, self.latest.arrived),
            missed: self.recipients.into_missed(),
        }
    }
}

/// Returns the number of arrivals that make up a fraction of `total`, and at least 1.
fn rank(permille: u32, total: u32) -> u32 {
    (u64::from(total) * u64::from(permille)).div_ceil(1000).max(1) as u32
}

/// Reduces a rising count with the final value `total` to at most about 240 points. Of several
/// counts at the same instant, only the last is used.
pub fn thin_out(counts: impl Iterator<Item = (Nanos, u32)>, total: u32) -> Vec<(Nanos, u32)> {
    let step = total.div_ceil(MAX_POINTS).max(1);
    let mut points: Vec<(Nanos, u32)> = Vec::new();
    let mut counts = counts.peekable();
    while let Some((time, count)) = counts.next() {
        let kept = points.last().map_or(0, |point| point.1);
        let is_last_of_instant = counts.peek().is_none_or(|next| next.0 != time);
        if is_last_of_instant && (count / step > kept / step || count == total && kept < total) {
            points.push((time, count));
        }
    }
    points
}

#[cfg(test)]
mod tests {
    use super::*;

    const DEADLINE: Deadline = Deadline { due: 100, expires: 1000 };

    /// Starts a message from slot 0 to slots 1 to `recipients`.
    fn message(recipients: u32) -> Coverage {
        let mut waiting = SlotBits::new(recipients as usize + 1);
        (1..=recipients).for_each(|slot| waiting.insert(Slot(slot)));
        Coverage::new(Time::ZERO, DEADLINE, Some(Slot(0)), waiting, &Reachability::default())
    }

    /// Returns the met, missed, excused and pending counts, and the time to reach all recipients.
    fn outcome(coverage: Coverage, why: Ending, now: u64) -> ([u64; 4], Option<Nanos>) {
        let CoverageResult { tally: t, times, .. } = coverage.finish(why, Time(now));
        assert_eq!(t.decided() + t.excused() + t.pending, t.expected);
        ([t.met, t.missed, t.excused(), t.pending], times.expect("the sample exists")[4])
    }

    #[test]
    fn the_deadline_and_the_ending_determine_the_expectation_state() {
        for (why, now, states) in [
            (Ending::RunEnded, 100, [1, 0, 0, 1]),
            (Ending::RunEnded, 101, [1, 1, 0, 0]),
            (Ending::Superseded, 100, [1, 0, 1, 0]),
            (Ending::Superseded, 101, [1, 1, 0, 0]),
            (Ending::TimeUp, 20, [1, 1, 0, 0]),
        ] {
            let mut coverage = message(2);
            coverage.mark_reached(Slot(1), Time(10));
            assert_eq!(outcome(coverage, why, now), (states, None), "{why:?} at {now}");
        }
    }

    #[test]
    fn stopping_a_node_erases_neither_a_delivery_nor_a_miss() {
        for (stop, wanted) in [(50, ([1, 0, 1, 0], Some(50))), (500, ([1, 1, 0, 0], None))] {
            let mut coverage = message(2);
            coverage.mark_reached(Slot(1), Time(10));
            coverage.stopped(Slot(1), Time(20));
            coverage.stopped(Slot(2), Time(stop));
            assert!(
                !coverage.mark_reached(Slot(2), Time(600)),
                "a delivery to the restarted process must not count"
            );
            assert_eq!(outcome(coverage, Ending::RunEnded, 900), wanted);
        }
    }

    #[test]
    fn an_arrival_after_the_expiry_has_a_time_but_is_missed() {
        for (at, states) in [(1000, [1, 0, 0, 0]), (1001, [0, 1, 0, 0])] {
            let mut coverage = message(1);
            coverage.mark_reached(Slot(1), Time(at));
            assert!(coverage.recipients.is_late());
            assert_eq!(outcome(coverage, Ending::RunEnded, 2000), (states, Some(at)));
        }
    }

    #[test]
    fn a_large_cluster_has_exact_times_from_a_short_log() {
        let mut coverage = message(5000);
        for slot in 1..=4000 {
            coverage.mark_reached(Slot(slot), Time(slot.into()));
            if slot == 7 {
                (4001..=5000).for_each(|other| coverage.stopped(Slot(other), Time(7)));
            }
        }
        assert!(coverage.log.len() < 250);
        let result = coverage.finish(Ending::RunEnded, Time(9000));
        assert_eq!(result.times, Some([2000, 3600, 3960, 3996, 4000].map(Some)));
        assert_eq!((result.height, result.points.last()), (4000, Some(&(4000, 4000))));
    }
}
