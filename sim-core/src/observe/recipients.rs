//! Decides the [`State`] of each expectation that one message creates.
//!
//! This is the only place that decides who missed a message and who is excused. A state is final
//! once it is recorded.

use std::collections::BTreeMap;

use wavetank_protocol::{Nanos, Time};

use super::{
    reachability::{Isolation, Reachability},
    slot_bits::SlotBits,
};
use crate::{
    Slot,
    expectation::{Deadline, Excuse, State, Tally},
};

/// The reason why a recipient stops waiting for a message that has not arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// The recipient stopped, or left the group that the message is for.
    Stopped,
    /// A later event made the message obsolete.
    Superseded,
    /// The message reached the end of its planned life, such as a query's timeout.
    TimeUp,
    /// The run ended.
    RunEnded,
}

/// The time for which a partition has separated a recipient from a message.
#[derive(Clone, Copy, Debug, Default)]
struct Blocked {
    /// The total length of the periods that have ended.
    before: Nanos,
    /// The start of the current period.
    since: Option<Time>,
}

impl Blocked {
    fn total(self, now: Time) -> Nanos {
        self.before + self.since.map_or(0, |since| now - since)
    }

    fn end(&mut self, now: Time) {
        *self = Self { before: self.total(now), since: None };
    }
}

/// The recipients of one message.
#[derive(Clone, Debug)]
pub struct Recipients {
    began: Time,
    deadline: Deadline,
    /// The recipients whose expectation is open.
    waiting: SlotBits,
    /// The waiting recipients that have been partitioned from the message.
    blocked: BTreeMap<Slot, Blocked>,
    /// The slots that are partitioned from the message now, if there are any partitions.
    isolation: Option<Box<Isolation>>,
    /// The recipients that missed the message.
    missed: Vec<Slot>,
    /// Whether the message was overdue at any recipient.
    is_late: bool,
    tally: Tally,
}

impl Recipients {
    /// Creates one expectation for each slot in `waiting`.
    pub fn new(began: Time, deadline: Deadline, waiting: SlotBits) -> Self {
        let tally = Tally { expected: waiting.len().into(), ..Tally::default() };
        let (blocked, missed) = Default::default();
        Self { began, deadline, waiting, blocked, isolation: None, missed, is_late: false, tally }
    }

    /// Adds an expectation for a slot, unless it has an open one.
    pub fn expect(&mut self, slot: Slot) {
        self.tally.expected += u64::from(!self.waiting.contains(slot));
        self.waiting.insert(slot);
    }

    /// Updates which recipients are partitioned from all `holders`, the nodes that have the message.
    pub fn update_partitions(
        &mut self,
        holders: impl Iterator<Item = Slot>,
        reach: &Reachability,
        now: Time,
    ) {
        self.isolation = reach.isolation(holders);
        self.update_blocked(now);
    }

    /// Records that a slot has never been partitioned from the message.
    pub fn unblock(&mut self, slot: Slot) {
        self.blocked.remove(&slot);
    }

    /// Records that a slot has become a holder of the message (`change` is 1) or is no longer one
    /// (-1). Returns whether this may change which recipients are partitioned from the message.
    #[inline]
    pub fn add_holders(&mut self, slot: Slot, change: i32, now: Time) -> bool {
        let has_changed = self.isolation.as_mut().is_some_and(|i| i.add_holders(slot, change));
        if has_changed {
            self.update_blocked(now);
        }
        has_changed
    }

    fn update_blocked(&mut self, now: Time) {
        self.blocked.values_mut().for_each(|blocked| blocked.end(now));
        let Some(isolation) = &self.isolation else { return };
        for slot in self.waiting.iter().filter(|&slot| isolation.contains(slot)) {
            self.blocked.entry(slot).or_default().since = Some(now);
        }
    }

    /// Records that the message arrived at a slot. Returns whether the slot was waiting for it.
    #[inline]
    pub fn arrived(&mut self, slot: Slot, now: Time) -> bool {
        if !self.waiting.remove(slot) {
            return false;
        }
        let blocked = self.blocked.remove(&slot).map_or(0, |blocked| blocked.total(now));
        let waited = now - self.began - blocked;
        self.is_late |= waited > self.deadline.due;
        self.record(slot, if waited > self.deadline.expires { State::Missed } else { State::Met });
        true
    }

    /// Ends a slot's expectation without an arrival. Returns its state, or `None` if the slot was
    /// not waiting.
    pub fn end(&mut self, slot: Slot, why: Ending, now: Time) -> Option<State> {
        if !self.waiting.remove(slot) {
            return None;
        }
        let blocked = self.blocked.remove(&slot).map_or(0, |blocked| blocked.total(now));
        let waited = now - self.began - blocked;
        let state = match why {
            _ if waited > self.deadline.due => State::Missed,
            _ if blocked > waited => State::Excused(Excuse::Partitioned),
            Ending::Stopped => State::Excused(Excuse::Stopped),
            Ending::Superseded => State::Excused(Excuse::Superseded),
            Ending::TimeUp => State::Missed,
            Ending::RunEnded => State::Pending,
        };
        self.record(slot, state);
        Some(state)
    }

    #[inline]
    fn record(&mut self, slot: Slot, state: State) {
        self.tally.record(state);
        if state == State::Missed {
            self.is_late = true;
            self.missed.push(slot);
        }
    }

    /// Returns when the message was sent.
    pub fn began(&self) -> Time {
        self.began
    }

    /// Returns the recipients whose expectation is open.
    pub fn waiting(&self) -> &SlotBits {
        &self.waiting
    }

    /// Returns the number of waiting recipients that are partitioned from the message now.
    pub fn blocked_now(&self) -> u32 {
        self.blocked.values().filter(|blocked| blocked.since.is_some()).count() as u32
    }

    /// Returns whether any recipient missed the message or received it after it was due.
    pub fn is_late(&self) -> bool {
        self.is_late
    }

    /// Returns the states recorded so far.
    pub fn tally(&self) -> Tally {
        self.tally
    }

    /// Returns the recipients that missed the message, in slot order.
    pub fn into_missed(mut self) -> Vec<Slot> {
        self.missed.sort_unstable();
        self.missed
    }
}
