//! The running processes: since when they run, which have called leave, and how long each slot ran
//! in all.

use std::collections::BTreeMap;

use wavetank_protocol::{NEVER, Nanos, Time, belief::MemberId};

use super::{ClusterRef, slot_bits::SlotBits};
use crate::Slot;

/// The processes on all slots.
#[derive(Debug, Default)]
pub struct ProcessTable {
    running: SlotBits,
    /// Those of them that have not called leave.
    active: SlotBits,
    /// When the present process started, or the last one. Not [`Time`]s: a new list of zeros takes
    /// no memory only if they are integers.
    since: Vec<Nanos>,
    /// Slots whose processes started at the latest time at which any did, the start of the run
    /// aside.
    latest_started: Vec<Slot>,
    /// How long earlier processes of each slot ran, in all.
    uptime: Vec<Nanos>,
    /// Earlier members on slots whose processes got other names: by slot, and when that happened.
    earlier_members: BTreeMap<(Slot, Time), MemberId>,
}

impl ProcessTable {
    /// No process runs on any of `slots` slots.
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

    /// A process started.
    pub fn started(&mut self, slot: Slot, now: Time) {
        self.running.insert(slot);
        self.active.insert(slot);
        // A converged cluster starts at 0, and a list of zeros takes memory only where it is
        // written to.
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

    /// The next process on a slot has another name than the member `before`.
    pub fn renamed(&mut self, slot: Slot, before: MemberId, now: Time) {
        self.earlier_members.entry((slot, now)).or_insert(before);
    }

    /// The name that the process on a slot had at a time.
    pub fn name_at(&self, slot: Slot, at: Time, cluster: &ClusterRef<'_>) -> String {
        let later = self.earlier_members.range((slot, at + 1)..=(slot, NEVER)).next();
        cluster.member_name(later.map_or_else(|| cluster.member(slot), |(_, member)| *member))
    }

    /// A process has called leave. Returns whether it had not before.
    pub fn left(&mut self, slot: Slot) -> bool {
        self.active.remove(slot)
    }

    /// A process has stopped. Returns whether it had not called leave.
    pub fn stopped(&mut self, slot: Slot, now: Time) -> bool {
        if self.running.remove(slot) {
            self.uptime[slot.index()] += now - self.since(slot);
        }
        self.active.remove(slot)
    }

    /// Slots with a process.
    pub fn running(&self) -> &SlotBits {
        &self.running
    }

    /// Slots with a process that started before now, or with the run. Only these are expected to
    /// learn of what happens now.
    pub fn running_before(&self, now: Time) -> SlotBits {
        let mut all = self.running.clone();
        for &slot in self.latest_started.iter().filter(|&&slot| !self.started_before(slot, now)) {
            all.remove(slot);
        }
        all
    }

    /// Whether the present or last process of a slot started before a time, or with the run.
    pub fn started_before(&self, slot: Slot, at: Time) -> bool {
        let since = self.since(slot);
        since < at || since == Time::ZERO
    }

    /// Whether a process runs here that has not called leave.
    #[inline]
    pub fn is_active(&self, slot: Slot) -> bool {
        self.active.contains(slot)
    }

    /// Slots with a process that has not called leave.
    pub fn active(&self) -> &SlotBits {
        &self.active
    }

    /// Whether no running process has called leave.
    pub fn all_active(&self) -> bool {
        self.running.len() == self.active.len()
    }

    /// When the present process started, or the last one.
    #[inline]
    pub fn since(&self, slot: Slot) -> Time {
        Time(self.since[slot.index()])
    }

    /// How long each slot ran in all, at the end of the run.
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
    fn the_times_of_all_processes_on_a_slot_are_added() {
        let mut processes = ProcessTable::new(3);
        processes.started(Slot(0), Time::ZERO);
        processes.started(Slot(1), Time(10));
        assert!(processes.all_active() && processes.stopped(Slot(0), Time(30)));
        processes.started(Slot(0), Time(50));
        assert_eq!(processes.running_before(Time(50)).iter().collect::<Vec<_>>(), [Slot(1)]);
        assert_eq!(
            processes.running_before(Time(51)).iter().collect::<Vec<_>>(),
            [Slot(0), Slot(1)]
        );
        assert!(processes.left(Slot(0)) && !processes.left(Slot(0)) && !processes.all_active());
        assert_eq!((processes.running().len(), processes.since(Slot(0))), (2, Time(50)));
        assert!(!processes.is_active(Slot(0)) && !processes.stopped(Slot(0), Time(60)));
        assert_eq!(processes.finish(Time(100)), [40, 90, 0]);
    }
}
