//! A set of slots, stored as a bitmap or, when sparse, as a short list.
//!
//! The set of nodes that have not learned of a change starts full and ends empty. If one node in a
//! million is never reached, the set should not keep a million bits until the end of the run.

use fixedbitset::FixedBitSet;
use wavetank_protocol::prefetch::prefetch;

use crate::Slot;

/// Maximum length of the list representation.
const MAX_LISTED: usize = 64;
/// Sets over at most this many slots always use a bitmap, which takes at most 512 bytes.
const FEW_SLOTS: usize = 64 * MAX_LISTED;

/// A set of slots.
#[derive(Clone, Debug, Default)]
pub struct SlotBits {
    slots: usize,
    count: u32,
    /// The slots in ascending order. Used while `bits` is empty.
    list: Vec<Slot>,
    bits: FixedBitSet,
}

impl SlotBits {
    /// Creates an empty set for `slots` slots.
    pub fn new(slots: usize) -> Self {
        let bits = FixedBitSet::with_capacity(if slots > FEW_SLOTS { 0 } else { slots });
        Self { slots, count: 0, list: Vec::new(), bits }
    }

    /// Creates an empty set with the same capacity.
    pub fn empty_like(&self) -> Self {
        Self::new(self.slots)
    }

    /// Returns the number of slots in the set.
    #[inline]
    pub fn len(&self) -> u32 {
        self.count
    }

    /// Returns whether a slot is in the set.
    #[inline]
    pub fn contains(&self, slot: Slot) -> bool {
        if self.bits.is_empty() {
            self.list.binary_search(&slot).is_ok()
        } else {
            self.bits.contains(slot.index())
        }
    }

    /// Prefetches a slot's bit.
    #[inline]
    pub fn prefetch(&self, slot: Slot) {
        prefetch(self.bits.as_slice(), slot.index() / usize::BITS as usize, 1);
    }

    /// Keeps only the slots for which `keep` returns `true`.
    pub fn retain(&mut self, keep: impl Fn(Slot) -> bool) {
        for slot in self.iter().filter(|&slot| !keep(slot)).collect::<Vec<_>>() {
            self.remove(slot);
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
        // Switch back to a list only at half the maximum length, so that repeatedly adding and
        // removing one slot does not convert the set each time.
        if self.count as usize == MAX_LISTED / 2 && self.slots > FEW_SLOTS {
            self.list = self.iter().collect();
            self.bits = FixedBitSet::new();
        }
    }

    /// Iterates over the slots in ascending order.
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
    fn bitmap_and_list_representations_match_a_reference_set() {
        for slots in [50, 4096, 100_000] {
            let mut rng = chacha(7, u64::from(slots));
            let (mut bits, mut plain) = (SlotBits::new(slots as usize), BTreeSet::new());
            // Grow and shrink the set repeatedly so that it switches representation in both
            // directions.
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
                assert!(
                    bits.iter().eq(plain.iter().copied()),
                    "{slots} slots, target size {wanted}"
                );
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
