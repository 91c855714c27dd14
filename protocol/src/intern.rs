//! Tables that assign IDs to values, and the bookkeeping for freeing them.
//!
//! A simulation never frees an ID. A node on a real network must, so it collects garbage: each part
//! of its state adds the IDs that it refers to to a [`LiveIds`], and each table then frees the rest.

use std::{collections::hash_map::Entry, hash::Hash, ops::Index};

use rustc_hash::FxHashMap;

use crate::prefetch::prefetch;

/// A set of IDs.
#[derive(Clone, Debug, Default)]
pub struct IdSet(Vec<bool>);

impl IdSet {
    /// Adds an ID. Ignores `u32::MAX`, which is the placeholder for no ID.
    pub fn insert(&mut self, id: u32) {
        if id != u32::MAX {
            self.0.resize(self.0.len().max(id as usize + 1), false);
            self.0[id as usize] = true;
        }
    }

    /// Returns whether the set contains an ID.
    pub fn contains(&self, id: u32) -> bool {
        self.0.get(id as usize) == Some(&true)
    }

    /// Returns the IDs in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = u32> {
        (0..self.0.len() as u32).filter(|&id| self.contains(id))
    }

    /// Returns the IDs below `len` that are not in the set, in descending order.
    pub fn complement(&self, len: usize) -> Vec<u32> {
        (0..len as u32).rev().filter(|&id| !self.contains(id)).collect()
    }
}

/// The IDs that a node still refers to.
#[derive(Clone, Debug, Default)]
pub struct LiveIds {
    /// Member names.
    pub members: IdSet,
    /// Network addresses.
    pub addresses: IdSet,
    /// Attribute sets.
    pub attributes: IdSet,
    /// Member states.
    pub states: IdSet,
    /// User messages.
    pub messages: IdSet,
    /// The records in Serf's member table.
    pub records: IdSet,
    /// The names and payloads of Serf's user events and queries.
    pub bodies: IdSet,
    /// The parameters of Serf's queries.
    pub query_params: IdSet,
}

/// Returns the index of `value` in a short list, and appends it first if it is missing.
pub fn index_or_push<T: PartialEq>(list: &mut Vec<T>, value: T) -> usize {
    list.iter().position(|known| *known == value).unwrap_or_else(|| {
        list.push(value);
        list.len() - 1
    })
}

/// A list of values, indexed by reusable IDs.
#[derive(Clone, Debug)]
pub struct Slab<T> {
    values: Vec<T>,
    /// The unused IDs, in descending order.
    free: Vec<u32>,
}

impl<T> Default for Slab<T> {
    fn default() -> Self {
        Self { values: Vec::new(), free: Vec::new() }
    }
}

impl<T> Slab<T> {
    /// Adds a value and returns its ID.
    pub fn add(&mut self, value: T) -> u32 {
        if let Some(id) = self.free.pop() {
            self.values[id as usize] = value;
            return id;
        }
        self.values.push(value);
        self.values.len() as u32 - 1
    }

    /// Frees one ID.
    pub fn release(&mut self, id: u32) {
        self.free.push(id);
    }

    /// Frees all IDs that are not in `live`. Their values are dropped when the IDs are reused.
    pub fn retain(&mut self, live: &IdSet) {
        self.free = live.complement(self.values.len());
    }

    /// Returns the exclusive upper bound of all IDs.
    pub fn id_bound(&self) -> u32 {
        self.values.len() as u32
    }
}

impl<T> Index<u32> for Slab<T> {
    type Output = T;

    #[inline]
    fn index(&self, id: u32) -> &T {
        &self.values[id as usize]
    }
}

/// A [`Slab`] in which equal values have the same ID.
#[derive(Clone, Debug)]
pub struct InternTable<T> {
    values: Slab<T>,
    ids: FxHashMap<T, u32>,
}

impl<T> Default for InternTable<T> {
    fn default() -> Self {
        Self { values: Slab::default(), ids: FxHashMap::default() }
    }
}

impl<T: Clone + Eq + Hash> InternTable<T> {
    /// Returns a value's ID, assigning one if the value is new.
    #[inline]
    pub fn intern(&mut self, value: T) -> u32 {
        match self.ids.entry(value) {
            Entry::Occupied(known) => *known.get(),
            Entry::Vacant(new) => {
                let id = self.values.add(new.key().clone());
                *new.insert(id)
            }
        }
    }

    /// Prefetches the value with an ID, if there is one.
    #[inline]
    pub fn prefetch(&self, id: u32) {
        prefetch(&self.values.values, id as usize, 1);
    }

    /// Frees all IDs that are not in `live`.
    pub fn retain(&mut self, live: &IdSet) {
        self.ids.retain(|_, id| live.contains(*id));
        self.values.retain(live);
    }

    /// Returns the exclusive upper bound of all IDs.
    pub fn id_bound(&self) -> u32 {
        self.values.id_bound()
    }
}

impl<T> Index<u32> for InternTable<T> {
    type Output = T;

    #[inline]
    fn index(&self, id: u32) -> &T {
        &self.values[id]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn freed_ids_are_reused_lowest_first() {
        let mut table = InternTable::default();
        assert_eq!(["a", "b", "c", "a"].map(|value| table.intern(value)), [0, 1, 2, 0]);
        let mut live = IdSet::default();
        live.insert(1);
        table.retain(&live);
        assert_eq!(["c", "b", "d", "e"].map(|value| table.intern(value)), [0, 1, 2, 3]);
        assert_eq!([0, 1, 2].map(|id| table[id]), ["c", "b", "d"]);
    }
}
