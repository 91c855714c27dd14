//! Tracks running processes: their start times, which have called leave, and each slot's total
//! uptime.

use std::collections::BTreeMap;

use wavetank_protocol::{NEVER, Nanos, Time, member::MemberId};

use super::{ClusterRef, slot_bits::SlotBits};
use crate::Slot;

/// The processes on all slots.
#[derive(Debug, Default)]
pub struct ProcessTable {
    running: SlotBits,
    /// The running slots that have not called leave.
    active: SlotBits,
    /// Start time of each slot's current or most recent process. Stored as integers rather than
    /// [`Time`]s, because only a zeroed vector of integers is allocated lazily.
    since: Vec<Nanos>,
    /// The slots that started at the most recent start time, excluding the start of the run.
    latest_started: Vec<Slot>,
    /// Total uptime of each slot's earlier processes.
    uptime: Vec<Nanos>,
    /// Previous members on renamed slots, by slot and rename time.
    earlier_members: BTreeMap<(Slot, Time), MemberId>,
}

impl ProcessTable {
    /// Creates a table for `slots` slots with no running processes.
    pub fn new(slots: u32) -> Self {
        Self {
            running: SlotBits::new(slots as usize),
            active: SlotBits::new(slots as usize),
            since: vec![0; slots as usize],
            latest_started: Vec::new(),
            uptime: vec![0; slots as usize],
            earlier_members: BTreeMap::new(),
        }
    }

    /// Records that a process started.
    pub fn started(&mut self, slot: Slot, now: Time) {
        self.running.insert(slot);
        self.active.insert(slot);
        // Skip redundant writes: a converged cluster starts at 0, and a zeroed vector consumes
        // memory only where it is written.
        if self.since(slot) != now {
            self.since[slot.index()] = now.since_start();
        }
        if now > Time::ZERO {
            if self.latest_started.first().is_some_and(|&first| self.since(first) != now) {
                self.latest_started.clear();
            }
            self.latest_started.push(slot);
        }
    }

    /// Records that the next process on a slot has a new name. `before` is the previous member.
    pub fn renamed(&mut self, slot: Slot, before: MemberId, now: Time) {
        self.earlier_members.entry((slot, now)).or_insert(before);
    }

    /// Returns the name of the process on a slot at the given time.
    pub fn name_at(&self, slot: Slot, at: Time, cluster: &ClusterRef<'_>) -> String {
        let later = self.earlier_members.range((slot, at + 1)..=(slot, NEVER)).next();
        cluster.member_name(later.map_or_else(|| cluster.member(slot), |(_, member)| *member))
    }

    /// Records that a process called leave. Returns `true` if it had not already done so.
    pub fn left(&mut self, slot: Slot) -> bool {
        self.active.remove(slot)
    }

    /// Records that a process stopped. Returns `true` if it had not called leave.
    pub fn stopped(&mut self, slot: Slot, now: Time) -> bool {
        if self.running.remove(slot) {
            self.uptime[slot.index()] += now - self.since(slot);
        }
        self.active.remove(slot)
    }

    /// Returns the slots with a running process.
    pub fn running(&self) -> &SlotBits {
        &self.running
    }

    /// Returns the active slots whose process started before `now` or at the start of the run. Only
    /// these are expected to learn of a change that occurs now.
    pub fn active_before(&self, now: Time) -> SlotBits {
        let mut all = self.active.clone();
        for &slot in self.latest_started.iter().filter(|&&slot| !self.started_before(slot, now)) {
            all.remove(slot);
        }
        all
    }

    /// Returns whether a slot's current or most recent process started before `at` or at the start
    /// of the run.
    pub fn started_before(&self, slot: Slot, at: Time) -> bool {
        let since = self.since(slot);
        since < at || since == Time::ZERO
    }

    /// Returns whether a slot has a running process that has not called leave.
    #[inline]
    pub fn is_active(&self, slot: Slot) -> bool {
        self.active.contains(slot)
    }

    /// Returns the slots with a running process that has not called leave.
    pub fn active(&self) -> &SlotBits {
        &self.active
    }

    /// Returns `true` if no running process has called leave.
    pub fn all_active(&self) -> bool {
        self.running.len() == self.active.len()
    }

    /// Returns the start time of a slot's current or most recent process.
    #[inline]
    pub fn since(&self, slot: Slot) -> Time {
        Time(self.since[slot.index()])
    }

    /// Returns each slot's total uptime at the end of the run.
    pub fn finish(&mut self, end: Time) -> Vec<Nanos> {
        let mut uptime = std::mem::take(&mut self.uptime);
        for slot in self.running.iter() {
            uptime[slot.index()] += end - self.since(slot);
        }
        uptime
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uptime_is_summed_over_all_processes_on_a_slot() {
        let mut processes = ProcessTable::new(3);
        processes.started(Slot(0), Time::ZERO);
        processes.started(Slot(1), Time(10));
        assert!(processes.all_active() && processes.stopped(Slot(0), Time(30)));
        processes.started(Slot(0), Time(50));
        assert_eq!(processes.active_before(Time(50)).iter().collect::<Vec<_>>(), [Slot(1)]);
        assert_eq!(
            processes.active_before(Time(51)).iter().collect::<Vec<_>>(),
            [Slot(0), Slot(1)]
        );
        assert!(processes.left(Slot(0)) && !processes.left(Slot(0)) && !processes.all_active());
        assert_eq!((processes.running().len(), processes.since(Slot(0))), (2, Time(50)));
        assert!(!processes.is_active(Slot(0)) && !processes.stopped(Slot(0), Time(60)));
        assert_eq!(processes.finish(Time(100)), [40, 90, 0]);
    }
}
