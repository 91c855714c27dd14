//! A cache of compressed lengths shared between simulations. The first simulation that needs a
//! length measures it.

use std::{
    hash::Hash,
    sync::{Arc, Mutex, PoisonError},
};

use rustc_hash::FxHashMap;

use super::{
    packets::{Measured, ShapeKey},
    states::MetaMix,
};

/// Compressed lengths of packets and state lists for one delegate type.
///
/// The lengths depend only on the members, so runs can share them across threads. Each key starts
/// with the members' [`Interner::fingerprint`](crate::member::Interner::fingerprint).
#[derive(Debug, Default)]
pub struct MeasuredLengths {
    /// Packet lengths, by shape.
    pub(super) packets: Cache<(u64, ShapeKey), Measured, { 1 << 16 }>,
    /// Growth curves, by metadata and number of records.
    pub(super) states: Cache<(u64, MetaMix, usize), Arc<[u32]>, 256>,
}

/// Up to `MAX` values, each measured by the first thread that asks for it.
#[derive(Debug)]
pub(super) struct Cache<K, V, const MAX: usize>(Mutex<FxHashMap<K, V>>);

impl<K, V, const MAX: usize> Default for Cache<K, V, MAX> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<K: Eq + Hash, V: Clone, const MAX: usize> Cache<K, V, MAX> {
    /// Returns the value for `key`, measuring it on a miss. Other threads block in the meantime,
    /// since they usually need the same value.
    pub fn get(&self, key: K, measure: impl FnOnce() -> V) -> V {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(value) = known.get(&key) {
            return value.clone();
        }
        let value = measure();
        if known.len() == MAX {
            known.clear();
        }
        known.insert(key, value.clone());
        value
    }
}
