//! Groups slots into equivalence classes. Two slots are in the same class if they belong to the
//! same sets.
//!
//! Link zones and the sides of a network condition are both represented as classes. Node groups
//! occupy contiguous slots, so a few ranges usually describe all classes and fit in the L1 cache,
//! whereas an array over a million slots would cost a cache miss per lookup. Highly fragmented sets
//! fall back to the array.

use std::collections::{BTreeMap, BTreeSet};

use crate::{Slot, plan::SlotSet};

/// Maximum number of ranges to search linearly. Beyond this, a dense array is used.
const MAX_RANGES: usize = 12;

/// The class of each slot.
#[derive(Clone, Debug)]
pub(super) struct Classes {
    /// (end, class) of contiguous ranges, from slot 0; empty when `dense` holds the classes.
    ranges: Vec<(u32, u16)>,
    dense: Vec<u16>,
    slots: u32,
}

/// The indexes of the sets that a class's slots belong to.
pub(super) type Membership = BTreeSet<usize>;

impl Classes {
    /// Computes the classes of `slots` slots, numbered in order of their first slot, and the sets
    /// that each class belongs to. There is always at least one class.
    pub(super) fn new(slots: u32, sets: &[&SlotSet]) -> (Self, Vec<Membership>) {
        let mut borders: Vec<(u32, usize)> = Vec::new();
        for (i, set) in sets.iter().enumerate() {
            for &(from, to) in set.ranges() {
                borders.extend([from, to].map(|border| (border.min(slots), i)));
            }
        }
        borders.sort_unstable();
        let mut class_numbers: BTreeMap<Membership, u16> = BTreeMap::new();
        let mut memberships = Vec::new();
        let mut ranges: Vec<(u32, u16)> = Vec::new();
        let mut membership = Membership::new();
        let mut borders = borders.into_iter().peekable();
        let mut start = 0;
        loop {
            // Each border toggles membership in a set. Two borders of the same set at one slot
            // cancel out.
            while let Some((_, set)) = borders.next_if(|&(border, _)| border == start) {
                if !membership.remove(&set) {
                    membership.insert(set);
                }
            }
            if start == slots && !memberships.is_empty() {
                break;
            }
            let end = borders.peek().map_or(slots, |&(border, _)| border);
            let class = *class_numbers.entry(membership.clone()).or_insert_with(|| {
                memberships.push(membership.clone());
                u16::try_from(memberships.len() - 1).expect("more than 65536 classes of nodes")
            });
            match ranges.last_mut() {
                Some(last) if last.1 == class => last.0 = end,
                _ => ranges.push((end, class)),
            }
            if start == slots {
                break;
            }
            start = end;
        }
        let mut dense = Vec::new();
        if ranges.len() > MAX_RANGES {
            dense.reserve_exact(slots as usize);
            for (end, class) in ranges.drain(..) {
                dense.resize(end as usize, class);
            }
        }
        (Self { ranges, dense, slots }, memberships)
    }

    /// Returns a slot's class.
    #[inline]
    pub(super) fn class_of(&self, slot: Slot) -> u16 {
        debug_assert!(slot.0 < self.slots, "slot {slot} of {}", self.slots);
        if let Some(&class) = self.dense.get(slot.index()) {
            return class;
        }
        for &(end, class) in &self.ranges {
            if slot.0 < end {
                return class;
            }
        }
        0
    }

    /// Returns the number of slots in each of the `classes` classes.
    pub(super) fn sizes(&self, classes: usize) -> Vec<u32> {
        let mut sizes = vec![0; classes];
        (0..self.slots).map(Slot).for_each(|slot| sizes[self.class_of(slot) as usize] += 1);
        sizes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(slots: u32, sets: &[SlotSet], expected: &[u16]) {
        let (classes, memberships) = Classes::new(slots, &sets.iter().collect::<Vec<_>>());
        let all: Vec<u16> = (0..slots).map(|slot| classes.class_of(Slot(slot))).collect();
        assert_eq!(all, expected);
        for slot in (0..slots).map(Slot) {
            for (i, set) in sets.iter().enumerate() {
                assert_eq!(
                    memberships[classes.class_of(slot) as usize].contains(&i),
                    set.contains(slot)
                );
            }
        }
    }

    #[test]
    fn slots_share_a_class_only_if_they_are_in_the_same_sets() {
        let set = SlotSet::range;
        check(4, &[], &[0, 0, 0, 0]);
        check(5, &[set(1, 3), set(2, 5)], &[0, 1, 2, 3, 3]);
        check(5, &[set(0, 2), set(4, 9)], &[0, 0, 1, 1, 2]);
        check(4, &[set(0, 4), set(0, 4)], &[0, 0, 0, 0]);
        check(6, &[SlotSet::from_slots([1, 3, 5].map(Slot))], &[0, 1, 0, 1, 0, 1]);
        let odd: Vec<u16> = (0..100).map(|slot| slot % 2).collect();
        check(100, &[SlotSet::from_slots((1..100).step_by(2).map(Slot))], &odd);
    }

    #[test]
    fn zero_slots_form_one_empty_class() {
        let (classes, memberships) = Classes::new(0, &[]);
        assert_eq!((classes.sizes(1), memberships.len()), (vec![0], 1));
    }
}
