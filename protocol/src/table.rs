//! A map of small records with integer keys.
//!
//! When the keys are dense enough, records are indexed directly by key. Otherwise the table is a
//! hash table with open addressing and linear probing. A lookup usually touches one cache line,
//! which can be prefetched.

use crate::prefetch::prefetch;

/// A record that can be stored in a [`Table`].
pub(crate) trait TableRecord: Copy {
    /// Marks a vacant slot; its key is `u32::MAX`, which no record has.
    const VACANT: Self;
    /// A table uses direct indexing if that needs at most this many slots per record.
    const MAX_SLOTS_PER_RECORD: usize = 4;

    /// Returns the record's key.
    fn key(&self) -> u32;
}

/// A map from `u32` keys to small records.
#[derive(Clone, Debug)]
pub(crate) struct Table<R> {
    slots: Vec<R>,
    len: u32,
    /// Whether records are indexed directly by key. If not, at least a quarter of the slots are
    /// vacant.
    is_direct: bool,
}

impl<R> Default for Table<R> {
    fn default() -> Self {
        Self { slots: Vec::new(), len: 0, is_direct: false }
    }
}

impl<R: TableRecord> Table<R> {
    /// Returns the number of records.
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

    /// Returns the next slot, wrapping around at the end.
    #[inline]
    fn after(&self, slot: usize) -> usize {
        if slot + 1 == self.slots.len() { 0 } else { slot + 1 }
    }

    /// Returns `Ok` with the slot that contains `key`, or `Err` with the vacant slot where it
    /// belongs.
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

    /// Prefetches the record for `key`.
    #[inline]
    pub fn prefetch(&self, key: u32) {
        prefetch(&self.slots, self.home(key), 1);
    }

    /// Returns the record for `key`.
    #[inline]
    pub fn get(&self, key: u32) -> Option<&R> {
        self.find(key).ok().map(|slot| &self.slots[slot])
    }

    /// Returns the record for `key` mutably. The caller must not change the key.
    #[inline]
    pub fn get_mut(&mut self, key: u32) -> Option<&mut R> {
        self.find(key).ok().map(|slot| &mut self.slots[slot])
    }

    /// Returns all records in arbitrary order.
    pub fn iter(&self) -> impl Iterator<Item = &R> {
        self.slots.iter().filter(|record| record.key() != u32::MAX)
    }

    /// Inserts a record and returns the previous record with the same key, if any.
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

    /// Rebuilds the table at a size that fits its records plus `new`.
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

    /// Removes all records but keeps the allocation.
    pub fn clear(&mut self) {
        self.slots.fill(R::VACANT);
        self.len = 0;
    }

    /// Removes and returns the record for `key`, if any.
    pub fn remove(&mut self, key: u32) -> Option<R> {
        let mut hole = self.find(key).ok()?;
        let removed = std::mem::replace(&mut self.slots[hole], R::VACANT);
        self.len -= 1;
        let mut slot = self.after(hole);
        // Shift later records back into the hole, but never to before their home slot.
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
    fn the_table_behaves_like_a_map() {
        let mut rng = RngKeys::new(3).stream(0);
        let (mut table, mut map) = (Table::default(), BTreeMap::new());
        let mut forms = BTreeSet::new();
        for step in 0..27_000 {
            // Alternately fill and empty the table, with dense or sparse keys.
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
        assert_eq!(forms.len(), 4, "both representations must occur at small and large sizes");
        let mut all: Vec<_> = table.iter().copied().collect();
        all.sort_unstable();
        assert_eq!(all, map.into_iter().collect::<Vec<_>>());
    }
}
