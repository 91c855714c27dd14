//! A map of small values with integer keys.
//!
//! When the keys are dense enough, values are indexed directly and the keys are not stored.
//! Otherwise the table is a hash table with open addressing and linear probing. A lookup usually
//! touches one cache line, which can be prefetched.

use crate::prefetch::prefetch;

/// A value that can be stored in a [`Table`].
pub(crate) trait TableValue: Copy {
    /// Marks a vacant slot.
    const VACANT: Self;
    /// A table uses direct indexing if that needs at most this many slots per value.
    const MAX_SLOTS_PER_VALUE: usize = 4;

    /// Returns whether this is [`Self::VACANT`].
    fn is_vacant(&self) -> bool;
}

/// A position in a list.
impl TableValue for u32 {
    const VACANT: Self = Self::MAX;
    const MAX_SLOTS_PER_VALUE: usize = 8;

    #[inline]
    fn is_vacant(&self) -> bool {
        *self == Self::MAX
    }
}

/// A map from `u32` keys to small values.
#[derive(Clone, Debug)]
pub(crate) struct Table<V> {
    slots: Slots<V>,
    len: u32,
}

#[derive(Clone, Debug)]
enum Slots<V> {
    Direct(Box<[V]>),
    /// At least a quarter of the slots are vacant.
    Hashed(Box<[(u32, V)]>),
}

impl<V> Default for Table<V> {
    fn default() -> Self {
        Self { slots: Slots::Direct(Box::default()), len: 0 }
    }
}

/// Returns the slot of a hash table where the search for a key begins.
#[inline]
fn home<T>(slots: &[T], key: u32) -> usize {
    ((u64::from(key.wrapping_mul(0x9e37_79b9)) * slots.len() as u64) >> u32::BITS) as usize
}

/// Returns the next slot, wrapping around at the end.
#[inline]
fn after<T>(slots: &[T], slot: usize) -> usize {
    if slot + 1 == slots.len() { 0 } else { slot + 1 }
}

/// Returns the slot of a hash table that contains `key`, or the vacant slot where it belongs.
#[inline]
fn find<V: TableValue>(slots: &[(u32, V)], key: u32) -> usize {
    let mut slot = home(slots, key);
    while slots[slot].0 != key && !slots[slot].1.is_vacant() {
        slot = after(slots, slot);
    }
    slot
}

impl<V: TableValue> Table<V> {
    /// Returns the number of values.
    #[inline]
    pub fn len(&self) -> u32 {
        self.len
    }

    fn slot_count(&self) -> usize {
        match &self.slots {
            Slots::Direct(slots) => slots.len(),
            Slots::Hashed(slots) => slots.len(),
        }
    }

    /// Prefetches the value for `key`.
    #[inline]
    pub fn prefetch(&self, key: u32) {
        match &self.slots {
            Slots::Direct(slots) => prefetch(slots, key as usize, 1),
            Slots::Hashed(slots) => prefetch(slots, home(slots, key), 1),
        }
    }

    /// Returns the value for `key`.
    #[inline]
    pub fn get(&self, key: u32) -> Option<&V> {
        let value = match &self.slots {
            Slots::Direct(slots) => slots.get(key as usize)?,
            Slots::Hashed(slots) => &slots[find(slots, key)].1,
        };
        (!value.is_vacant()).then_some(value)
    }

    /// Returns the value for `key` mutably.
    #[inline]
    pub fn get_mut(&mut self, key: u32) -> Option<&mut V> {
        let value = match &mut self.slots {
            Slots::Direct(slots) => slots.get_mut(key as usize)?,
            Slots::Hashed(slots) => &mut slots[find(slots, key)].1,
        };
        (!value.is_vacant()).then_some(value)
    }

    /// Returns all keys and values in arbitrary order.
    pub fn iter(&self) -> impl Iterator<Item = (u32, &V)> {
        let (direct, hashed): (&[V], &[(u32, V)]) = match &self.slots {
            Slots::Direct(slots) => (slots, &[]),
            Slots::Hashed(slots) => (&[], slots),
        };
        let all = (0..).zip(direct).chain(hashed.iter().map(|(key, value)| (*key, value)));
        all.filter(|(_, value)| !value.is_vacant())
    }

    /// Inserts a value and returns the key's previous value, if any.
    #[inline]
    pub fn insert(&mut self, key: u32, value: V) -> Option<V> {
        let old = match &mut self.slots {
            Slots::Direct(slots) if (key as usize) < slots.len() => {
                std::mem::replace(&mut slots[key as usize], value)
            }
            _ => self.insert_slowly(key, value),
        };
        self.len += u32::from(old.is_vacant());
        (!old.is_vacant()).then_some(old)
    }

    /// Stores a value that has no direct slot, and returns the value that it replaces.
    fn insert_slowly(&mut self, key: u32, value: V) -> V {
        if let Slots::Hashed(slots) = &mut self.slots {
            let slot = find(slots, key);
            if !slots[slot].1.is_vacant() || 4 * (self.len as usize + 1) <= 3 * slots.len() {
                return std::mem::replace(&mut slots[slot], (key, value)).1;
            }
        }
        self.resize(Some((key, &value)));
        V::VACANT
    }

    /// Rebuilds the slots at a size that fits the values plus `new`.
    #[cold]
    fn resize(&mut self, new: Option<(u32, &V)>) {
        let len = self.len as usize + usize::from(new.is_some());
        let all = || self.iter().chain(new);
        let bound = all().map(|(key, _)| key as usize + 1).max().unwrap_or(0);
        self.slots = if bound <= V::MAX_SLOTS_PER_VALUE * len {
            let mut slots = vec![V::VACANT; round_capacity(bound)];
            all().for_each(|(key, value)| slots[key as usize] = *value);
            Slots::Direct(slots.into())
        } else {
            let mut slots = vec![(0, V::VACANT); 2 * len];
            all().for_each(|(key, value)| {
                let slot = find(&slots, key);
                slots[slot] = (key, *value);
            });
            Slots::Hashed(slots.into())
        };
    }

    /// Removes all values but keeps the allocation.
    pub fn clear(&mut self) {
        match &mut self.slots {
            Slots::Direct(slots) => slots.fill(V::VACANT),
            Slots::Hashed(slots) => slots.fill((0, V::VACANT)),
        }
        self.len = 0;
    }

    /// Removes and returns the value for `key`, if any.
    #[inline]
    pub fn remove(&mut self, key: u32) -> Option<V> {
        let removed = match &mut self.slots {
            Slots::Direct(slots) => std::mem::replace(slots.get_mut(key as usize)?, V::VACANT),
            Slots::Hashed(slots) => remove_hashed(slots, key),
        };
        if removed.is_vacant() {
            return None;
        }
        self.len -= 1;
        if self.slot_count() >= 16 * self.len.max(1) as usize {
            self.resize(None);
        }
        Some(removed)
    }
}

/// Vacates the slot of a hash table that contains `key`, and returns its value.
fn remove_hashed<V: TableValue>(slots: &mut [(u32, V)], key: u32) -> V {
    let mut hole = find(slots, key);
    let removed = std::mem::replace(&mut slots[hole].1, V::VACANT);
    let mut slot = after(slots, hole);
    // Shift later values back into the hole, but never to before their home slot.
    while !removed.is_vacant() && !slots[slot].1.is_vacant() {
        let home = home(slots, slots[slot].0);
        let stays =
            if hole < slot { hole < home && home <= slot } else { hole < home || home <= slot };
        if !stays {
            slots.swap(hole, slot);
            hole = slot;
        }
        slot = after(slots, slot);
    }
    removed
}

/// Rounds a capacity up to five significant bits. Thousands of nodes grow their tables and queues
/// at the same time, and with few distinct sizes, one node can reuse the block that another freed.
pub(crate) fn round_capacity(capacity: usize) -> usize {
    capacity.next_multiple_of((capacity.next_power_of_two() / 32).max(1))
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;
    use crate::rng::{Rng, RngKeys};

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
                assert_eq!(table.remove(key), map.remove(&key));
            } else {
                assert_eq!(table.insert(key, step), map.insert(key, step));
            }
            forms.insert((matches!(table.slots, Slots::Direct(_)), table.len() > 100));
            let key = rng.below(500) * spacing;
            assert_eq!(table.get(key), map.get(&key));
            assert_eq!(table.len() as usize, map.len());
        }
        assert_eq!(forms.len(), 4, "both representations must occur at small and large sizes");
        let mut all: Vec<_> = table.iter().map(|(key, value)| (key, *value)).collect();
        all.sort_unstable();
        assert_eq!(all, map.into_iter().collect::<Vec<_>>());
    }
}
