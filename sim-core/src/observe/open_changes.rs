//! The changes currently being measured, indexed by member and by slot.
//!
//! The indexes are needed because a mass join can open one change per member, and every record
//! update looks up the changes for one member.

use rustc_hash::FxHashMap;
use wavetank_protocol::member::MemberId;

use super::changes::Change;
use crate::{Slot, plan::EntryIndex};

/// The changes that are being measured.
#[derive(Debug, Default)]
pub struct OpenChanges {
    /// Each change, with its sequence number.
    changes: Vec<Option<(u32, Change)>>,
    free: Vec<u32>,
    /// Each member's change IDs, oldest first.
    by_member: FxHashMap<MemberId, Vec<u32>>,
    by_slot: FxHashMap<Slot, Vec<u32>>,
    /// Number of changes per timeline event, including those that have yet to start.
    count_of_entry: FxHashMap<EntryIndex, u32>,
    /// Number of changes started so far.
    begun: u32,
}

impl OpenChanges {
    /// Returns the number of open changes.
    #[inline]
    pub fn len(&self) -> usize {
        self.changes.len() - self.free.len()
    }

    /// Returns the number of changes for a timeline event, including those that have yet to start.
    pub fn count_of_entry(&self, entry: EntryIndex) -> u32 {
        self.count_of_entry.get(&entry).copied().unwrap_or(0)
    }

    /// Expects one more change from a timeline event, starting now or later.
    pub fn expect(&mut self, entry: EntryIndex) {
        *self.count_of_entry.entry(entry).or_default() += 1;
    }

    /// Expects one fewer change from a timeline event.
    pub fn stop_expecting(&mut self, entry: EntryIndex) {
        if let Some(count) = self.count_of_entry.get_mut(&entry) {
            *count -= 1;
        }
    }

    /// Adds a change and returns its ID.
    pub fn begin(&mut self, change: Change) -> u32 {
        let id = self.free.pop().unwrap_or_else(|| {
            self.changes.push(None);
            self.changes.len() as u32 - 1
        });
        self.by_member.entry(change.member).or_default().push(id);
        self.by_slot.entry(change.slot).or_default().push(id);
        self.expect(change.occurrence.entry);
        self.changes[id as usize] = Some((self.begun, change));
        self.begun += 1;
        id
    }

    /// Returns an open change.
    pub fn get(&self, id: u32) -> Option<&Change> {
        self.changes.get(id as usize)?.as_ref().map(|(_, change)| change)
    }

    /// Stops counting an open change toward its timeline event. Returns the event, unless the change
    /// was already released.
    pub fn release(&mut self, id: u32) -> Option<EntryIndex> {
        let (_, change) = self.changes.get_mut(id as usize)?.as_mut()?;
        let entry = std::mem::take(&mut change.is_awaited).then_some(change.occurrence.entry)?;
        self.stop_expecting(entry);
        Some(entry)
    }

    /// Removes a change and returns it with its sequence number.
    pub fn end(&mut self, id: u32) -> Option<(u32, Change)> {
        let (nth, change) = self.changes.get_mut(id as usize)?.take()?;
        let lists = [self.by_member.get_mut(&change.member), self.by_slot.get_mut(&change.slot)];
        lists.into_iter().flatten().for_each(|list| list.retain(|&other| other != id));
        if change.is_awaited {
            self.stop_expecting(change.occurrence.entry);
        }
        self.free.push(id);
        Some((nth, change))
    }

    /// Calls `visit` with each of a member's changes, oldest first.
    #[inline]
    pub fn for_each_of_member(
        &mut self,
        member: MemberId,
        mut visit: impl FnMut(u32, &mut Change),
    ) {
        for &id in self.by_member.get(&member).into_iter().flatten() {
            if let Some((_, change)) = &mut self.changes[id as usize] {
                visit(id, change);
            }
        }
    }

    /// Returns the IDs of a slot's changes that match `wanted`, oldest first.
    pub fn of_slot(&self, slot: Slot, wanted: impl Fn(&Change) -> bool) -> Vec<u32> {
        let ids = self.by_slot.get(&slot).into_iter().flatten().copied();
        let is_wanted =
            |id: &u32| self.changes[*id as usize].as_ref().is_some_and(|c| wanted(&c.1));
        ids.filter(is_wanted).collect()
    }

    /// Calls `visit` with every change, in no particular order. Returns the IDs of the changes for
    /// which it returns `true`, oldest first.
    pub fn select(&mut self, mut visit: impl FnMut(&mut Change) -> bool) -> Vec<u32> {
        let mut found = Vec::new();
        for (id, place) in (0..).zip(&mut self.changes) {
            if let Some((nth, change)) = place
                && visit(change)
            {
                found.push((*nth, id));
            }
        }
        found.sort_unstable();
        found.into_iter().map(|(_, id)| id).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::expectation::Deadline;
    use crate::observe::{
        changes::{ChangeKind, Occurrence},
        coverage::Coverage,
        reachability::Reachability,
        slot_bits::SlotBits,
    };
    use wavetank_protocol::Time;

    fn change(entry: EntryIndex, member: u32, slot: Slot) -> Change {
        Change {
            occurrence: Occurrence { entry, nth: 0 },
            member: MemberId(member),
            slot,
            kind: ChangeKind::Crashed,
            began: Time::ZERO,
            index_in_entry: 0,
            coverage: Coverage::new(
                Time::ZERO,
                Deadline::NONE,
                None,
                SlotBits::default(),
                &Reachability::default(),
            ),
            wants_curve: true,
            is_awaited: true,
            first_suspected: None,
            first_dead: None,
            unknown_to_all: false,
            statuses: Vec::new(),
        }
    }

    fn of_member(open: &mut OpenChanges, member: u32) -> Vec<u32> {
        let mut found = Vec::new();
        open.for_each_of_member(MemberId(member), |id, change| {
            assert_eq!(change.member, MemberId(member));
            found.push(id);
        });
        found
    }

    #[test]
    fn changes_are_found_by_member_and_by_slot_oldest_first() {
        let mut open = OpenChanges::default();
        // The second member replaces the first on the same slot, under a new name.
        let ids = [(0, 1, 1), (0, 9, 1), (1, 1, 1), (1, 2, 2)]
            .map(|(entry, member, slot)| open.begin(change(entry, member, Slot(slot))));
        assert_eq!(of_member(&mut open, 1), [ids[0], ids[2]]);
        assert_eq!(open.of_slot(Slot(1), |_| true), [ids[0], ids[1], ids[2]]);
        assert_eq!((open.count_of_entry(0), open.count_of_entry(7), open.len()), (2, 0, 4));
        assert_eq!(open.end(ids[0]).map(|(nth, _)| nth), Some(0));
        assert!(open.end(ids[0]).is_none(), "a change must end only once");
        // The freed ID is reused, and its new change sorts last.
        assert_eq!(open.begin(change(2, 1, Slot(1))), ids[0]);
        assert_eq!(of_member(&mut open, 1), [ids[2], ids[0]]);
        assert_eq!(open.of_slot(Slot(1), |c| c.member == MemberId(1)), [ids[2], ids[0]]);
        assert_eq!(open.select(|c| c.slot == Slot(1)), [ids[1], ids[2], ids[0]]);
        for id in [ids[2], ids[0], ids[1]] {
            open.end(id).expect("the change is open");
        }
        assert!(of_member(&mut open, 1).is_empty() && open.of_slot(Slot(1), |_| true).is_empty());
        assert_eq!((open.count_of_entry(0), open.len()), (0, 1));
    }
}
