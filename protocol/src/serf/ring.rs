//! Ring buffers that detect duplicate user events and queries
//! (`serf/serf.go: eventBuffer, queryBuffer`; serf 4.2, 5.2).
//!
//! A ring has `B` slots. Items with Lamport time `t` occupy slot `t mod B` until an item with
//! another time overwrites them. Only filled slots are stored, in ascending order, which is also
//! their order in a push/pull sync. An item is a user event's body or a query's ID.

use std::sync::Arc;

use super::lamport::LTime;

/// An item and its slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RingEntry<T> {
    /// Index of the slot.
    pub slot: u32,
    /// Lamport time of the item.
    pub ltime: LTime,
    /// The item.
    pub item: T,
}

/// The result of [`RingBuffer::insert`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RingInsertion {
    /// The item is new and was inserted.
    New,
    /// The ring already contains the item.
    Duplicate,
    /// The item's time trails the clock by more than the ring's size.
    TooOld,
}

/// A ring buffer. Clones share their entries until one of them changes.
#[derive(Clone, Debug)]
pub struct RingBuffer<T> {
    entries: Arc<Vec<RingEntry<T>>>,
}

impl<T> Default for RingBuffer<T> {
    fn default() -> Self {
        Self { entries: Arc::new(Vec::new()) }
    }
}

impl<T: Clone + Copy + PartialEq> RingBuffer<T> {
    /// Creates a ring from entries that are sorted by slot.
    pub fn from_entries(entries: Vec<RingEntry<T>>) -> Self {
        Self { entries: Arc::new(entries) }
    }

    /// Drops the items with the lowest Lamport times until at most `limit` remain.
    pub fn keep_newest(&mut self, limit: usize) {
        if let Some(excess @ 1..) = self.entries.len().checked_sub(limit) {
            let entries = Arc::make_mut(&mut self.entries);
            entries.sort_by_key(|entry| entry.ltime);
            entries.drain(..excess);
            entries.sort_by_key(|entry| entry.slot);
        }
    }

    /// Inserts an item with Lamport time `ltime`, unless it is a duplicate or too old. `size` is
    /// the number of slots, and `clock` is the node's Lamport clock after witnessing `ltime`.
    pub fn insert(&mut self, size: u32, clock: LTime, ltime: LTime, item: T) -> RingInsertion {
        let window = u64::from(size);
        if clock > window && ltime < clock - window {
            return RingInsertion::TooOld;
        }
        let slot = (ltime % window.max(1)) as u32;
        let from = self.entries.partition_point(|entry| entry.slot < slot);
        let to = from + self.entries[from..].partition_point(|entry| entry.slot == slot);
        let is_known = |entry: &RingEntry<T>| entry.ltime == ltime && entry.item == item;
        if self.entries[from..to].iter().any(is_known) {
            return RingInsertion::Duplicate;
        }
        let entries = Arc::make_mut(&mut self.entries);
        let is_taken_over = from < to && entries[from].ltime != ltime;
        if is_taken_over {
            entries.drain(from..to);
        }
        entries.insert(if is_taken_over { from } else { to }, RingEntry { slot, ltime, item });
        RingInsertion::New
    }

    /// Resizes the ring, dropping items that are too old for the new size.
    pub fn resize(&mut self, size: u32, clock: LTime) {
        let mut entries = std::mem::take(self).entries.to_vec();
        entries.sort_by_key(|entry| entry.ltime);
        for RingEntry { ltime, item, .. } in entries {
            self.insert(size, clock, ltime, item);
        }
    }

    /// Returns all entries, sorted by slot.
    pub fn entries(&self) -> &[RingEntry<T>] {
        &self.entries
    }

    /// Returns whether two rings share their storage, which implies that they are equal.
    pub fn shares_entries(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.entries, &other.entries)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The window covers exactly `B` Lamport times (serf 4.2).
    #[test]
    fn the_window_covers_one_lamport_time_per_slot() {
        let mut ring = RingBuffer::default();
        let mut insert = |clock, ltime, item| ring.insert(512, clock, ltime, item);
        assert_eq!(insert(6, 5, 'a'), RingInsertion::New);
        assert_eq!(insert(6, 5, 'a'), RingInsertion::Duplicate);
        assert_eq!(insert(6, 5, 'b'), RingInsertion::New);
        assert_eq!(insert(500, 6, 'a'), RingInsertion::New);
        assert_eq!(insert(901, 900, 'a'), RingInsertion::New);
        assert_eq!(insert(901, 388, 'a'), RingInsertion::TooOld);
        assert_eq!(insert(901, 389, 'a'), RingInsertion::New);
    }

    #[test]
    fn a_newer_lamport_time_overwrites_its_slot() {
        let mut ring = RingBuffer::default();
        for (clock, ltime, item) in [(2, 1, 'a'), (2, 1, 'b'), (10, 9, 'c'), (10, 2, 'd')] {
            ring.insert(8, clock, ltime, item);
        }
        let order: Vec<_> = ring.entries().iter().map(|entry| (entry.slot, entry.item)).collect();
        assert_eq!(order, [(1, 'c'), (2, 'd')], "entries must be ordered by slot, not by time");
    }
}
