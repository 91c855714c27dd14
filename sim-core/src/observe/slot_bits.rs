//! A set of slots: a bit for each slot, or a short list of its members while there are few.
//!
//! The set of nodes that do not know of a change begins with all and ends empty. If one of a
//! million nodes is never reached, the set must not keep a bit for each of the others until the end
//! of the run.

use fixedbitset::FixedBitSet;

use crate::Slot;

/// Greatest length of a list.
const MAX_LISTED: usize = 64;
/// With at most this many slots a set always has bits, as they take half a kilobyte or less.
const FEW_SLOTS: usize = 64 * MAX_LISTED;

/// A set of slots.
#[derive(Clone, Debug, Default)]
pub struct SlotBits {
    slots: usize,
    count: u32,
    /// The members, ascending; used while `bits` is empty.
    list: Vec<Slot>,
    bits: FixedBitSet,
}

impl SlotBits {
    /// An empty set for `slots` slots.
    pub fn new(slots: usize) -> Self {
        let bits = FixedBitSet::with_capacity(if slots > FEW_SLOTS { 0 } else { slots });
        Self { slots, count: 0, list: Vec::new(), bits }
    }

    /// An empty set for as many slots.
    pub fn empty_like(&self) -> Self {
        Self::new(self.slots)
    }

    /// Number of slots in the set.
    #[inline]
    pub fn len(&self) -> u32 {
        self.count
    }

    /// Whether a slot is in the set.
    #[inline]
    pub fn contains(&self, slot: Slot) -> bool {
        if self.bits.is_empty() {
            self.list.binary_search(&slot).is_ok()
        } else {
            self.bits.contains(slot.index())
        }
    }

    /// Adds a slot.
    pub fn insert(&mut self, slot: Slot) {
        if self.bits.is_empty() {
            let Err(index) = self.list.binary_search(&slot) else { return };
            if self.list.len() < MAX_LISTED {
                self.list.insert(index, slot);
                self.count += 1;
                return;
            }
            self.bits = FixedBitSet::with_capacity(self.slots);
            let listed = std::mem::take(&mut self.list);
            self.bits.extend(listed.into_iter().map(Slot::index));
        }
        self.count += u32::from(!self.bits.put(slot.index()));
    }

    /// Removes a slot. Returns whether it was in the set.
    #[inline]
    pub fn remove(&mut self, slot: Slot) -> bool {
        let had = self.contains(slot);
        if had {
            self.remove_present(slot);
        }
        had
    }

    fn remove_present(&mut self, slot: Slot) {
        self.count -= 1;
        if self.bits.is_empty() {
            self.list.retain(|&other| other != slot);
            return;
        }
        self.bits.remove(slot.index());
        // The set becomes a list only at half of the greatest length, so that adding and removing
        // one slot in turn does not convert it each time.
        if self.count as usize == MAX_LISTED / 2 && self.slots > FEW_SLOTS {
            self.list = self.iter().collect();
            self.bits = FixedBitSet::new();
        }
    }

    /// The slots in the set, ascending.
    pub fn iter(&self) -> impl Iterator<Item = Slot> + '_ {
        self.list.iter().copied().chain(self.bits.ones().map(Slot::at))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use wavetank_protocol::rng::{Rng, chacha};

    use super::*;

    #[test]
    fn bits_and_lists_hold_the_same() {
        for slots in [50, 4096, 100_000] {
            let mut rng = chacha(7, u64::from(slots));
            let (mut bits, mut plain) = (SlotBits::new(slots as usize), BTreeSet::new());
            // Filled, emptied and filled again, to and fro around the change of form.
            for (steps, wanted) in [(200, 70), (60, 20), (900, 600), (1200, 0), (80, 50)] {
                for _ in 0..steps {
                    let grows = plain.len() < wanted;
                    let known = plain.iter().nth(rng.below(plain.len().max(1) as u32) as usize);
                    let slot = known.copied().filter(|_| !grows).unwrap_or(Slot(rng.below(slots)));
                    assert_eq!(bits.contains(slot), plain.contains(&slot));
                    if grows {
                        bits.insert(slot);
                        plain.insert(slot);
                    } else {
                        assert_eq!(bits.remove(slot), plain.remove(&slot));
                    }
                    assert_eq!(bits.len() as usize, plain.len());
                }
                assert!(bits.iter().eq(plain.iter().copied()), "{slots} slots, {wanted} wanted");
            }
        }
    }

    #[test]
    fn a_small_set_among_many_slots_takes_little_memory() {
        let mut bits = SlotBits::new(1_000_000);
        Slot::all(1_000_000).for_each(|slot| bits.insert(slot));
        Slot::all(999_990).for_each(|slot| _ = bits.remove(slot));
        assert_eq!((bits.len(), bits.bits.len()), (10, 0));
        assert!(bits.list.capacity() <= MAX_LISTED);
        assert!(bits.iter().eq((999_990..1_000_000).map(Slot)));
    }
}
