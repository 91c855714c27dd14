//! A table of small records with a number as their key. Once it holds a good part of all numbers up
//! to its greatest, the key is the index of the record. Until then it is a hash table, by open
//! addressing with linear probing. A lookup usually touches one cache line, which can be
//! prefetched.

use crate::prefetch::prefetch;

/// What a [`Table`] holds.
pub(crate) trait TableRecord: Copy {
    /// Marks a vacant slot; its key is `u32::MAX`, which no record has.
    const VACANT: Self;
    /// A table is indexed by key if that takes at most so many slots for each record.
    const MAX_SLOTS_PER_RECORD: usize = 4;

    /// The record's key.
    fn key(&self) -> u32;
}

/// The table.
#[derive(Clone, Debug)]
pub(crate) struct Table<R> {
    slots: Vec<R>,
    len: u32,
    /// Each record is at the index of its key. Else at least a quarter of the slots is vacant.
    is_direct: bool,
}

impl<R> Default for Table<R> {
    fn default() -> Self {
        Self { slots: Vec::new(), len: 0, is_direct: false }
    }
}

impl<R: TableRecord> Table<R> {
    /// Number of records.
    #[inline]
    pub fn len(&self) -> u32 {
        self.len
    }

    /// The slot where the search for a key begins.
    #[inline]
    fn home(&self, key: u32) -> usize {
        if self.is_direct {
            return key as usize;
        }
        let spread = u64::from(key.wrapping_mul(0x9e37_79b9));
        ((spread * self.slots.len() as u64) >> u32::BITS) as usize
    }

    /// The slot after another one; the first follows the last.
    #[inline]
    fn after(&self, slot: usize) -> usize {
        if slot + 1 == self.slots.len() { 0 } else { slot + 1 }
    }

    /// The slot of the record with a key, or else the vacant slot where it would be.
    #[inline]
    fn find(&self, key: u32) -> Result<usize, usize> {
        let mut slot = self.home(key);
        while let Some(record) = self.slots.get(slot) {
            if record.key() == u32::MAX {
                break;
            }
            if record.key() == key {
                return Ok(slot);
            }
            slot = self.after(slot);
        }
        Err(slot)
    }

    /// Prefetches the record with a key.
    #[inline]
    pub fn prefetch(&self, key: u32) {
        prefetch(&self.slots, self.home(key), 1);
    }

    /// The record with a key.
    #[inline]
    pub fn get(&self, key: u32) -> Option<&R> {
        self.find(key).ok().map(|slot| &self.slots[slot])
    }

    /// The record with a key, to be changed; the key has to stay.
    #[inline]
    pub fn get_mut(&mut self, key: u32) -> Option<&mut R> {
        self.find(key).ok().map(|slot| &mut self.slots[slot])
    }

    /// All records, in arbitrary order.
    pub fn iter(&self) -> impl Iterator<Item = &R> {
        self.slots.iter().filter(|record| record.key() != u32::MAX)
    }

    /// Adds a record. Returns the one with the same key, which it replaces.
    #[inline]
    pub fn insert(&mut self, record: R) -> Option<R> {
        let has_room = |slot| {
            let is_below_max_load = 4 * (self.len as usize + 1) <= 3 * self.slots.len();
            if self.is_direct { slot < self.slots.len() } else { is_below_max_load }
        };
        match self.find(record.key()) {
            Ok(slot) => return Some(std::mem::replace(&mut self.slots[slot], record)),
            Err(slot) if has_room(slot) => {
                self.slots[slot] = record;
                self.len += 1;
            }
            Err(_) => self.resize(Some(record)),
        }
        None
    }

    /// Moves all records, and a new one, into a table of the right size for them.
    #[cold]
    fn resize(&mut self, new: Option<R>) {
        let len = self.len as usize + usize::from(new.is_some());
        let mut records = std::mem::take(&mut self.slots);
        records.retain(|record| record.key() != u32::MAX);
        let direct_slots = records.iter().chain(&new).map(|record| record.key() as usize + 1).max();
        let direct_slots = direct_slots.filter(|slots| *slots <= R::MAX_SLOTS_PER_RECORD * len);
        self.slots = vec![R::VACANT; direct_slots.map_or(2 * len, |slots| slots + slots / 16)];
        (self.len, self.is_direct) = (len as u32, direct_slots.is_some());
        for record in records.into_iter().chain(new) {
            let (Ok(slot) | Err(slot)) = self.find(record.key());
            self.slots[slot] = record;
        }
    }

    /// Removes all records, and keeps the room.
    pub fn clear(&mut self) {
        self.slots.fill(R::VACANT);
        self.len = 0;
    }

    /// Removes the record with a key, if there is one.
    pub fn remove(&mut self, key: u32) -> Option<R> {
        let mut hole = self.find(key).ok()?;
        let removed = std::mem::replace(&mut self.slots[hole], R::VACANT);
        self.len -= 1;
        let mut slot = self.after(hole);
        // Records after the hole move back into it, unless that leads before their own home.
        while !self.is_direct && self.slots[slot].key() != u32::MAX {
            let home = self.home(self.slots[slot].key());
            let stays =
                if hole < slot { hole < home && home <= slot } else { hole < home || home <= slot };
            if !stays {
                self.slots.swap(hole, slot);
                hole = slot;
            }
            slot = self.after(slot);
        }
        if self.slots.len() >= 16 && 16 * self.len as usize <= self.slots.len() {
            self.resize(None);
        }
        Some(removed)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;
    use crate::rng::{Rng, RngKeys};

    impl TableRecord for (u32, u32) {
        const VACANT: Self = (u32::MAX, 0);

        fn key(&self) -> u32 {
            self.0
        }
    }

    #[test]
    fn it_equals_a_map() {
        let mut rng = RngKeys::new(3).stream(0);
        let (mut table, mut map) = (Table::default(), BTreeMap::new());
        let mut forms = BTreeSet::new();
        for step in 0..27_000 {
            // It is filled and emptied in turn, with keys that lie close together or far apart.
            let spacing = [1, 1, 1, 1, 3, 3, 50, 50][step as usize / 3000 % 8];
            let key = rng.below(500) * spacing;
            if step / 3000 % 2 == 1 || rng.below(3) == 0 {
                assert_eq!(table.remove(key), map.remove_entry(&key));
            } else {
                assert_eq!(table.insert((key, step)).map(|old| old.1), map.insert(key, step));
            }
            forms.insert((table.is_direct, table.len() > 100));
            let key = rng.below(500) * spacing;
            assert_eq!(table.get(key).map(|record| record.1), map.get(&key).copied());
            assert_eq!(table.len() as usize, map.len());
        }
        assert_eq!(forms.len(), 4, "both forms, small and large");
        let mut all: Vec<_> = table.iter().copied().collect();
        all.sort_unstable();
        assert_eq!(all, map.into_iter().collect::<Vec<_>>());
    }
}
