//! Measures partition heal time: how long until the separated members see each other as alive
//! again.

use std::collections::BTreeMap;

use wavetank_protocol::{
    Time,
    member::{MemberState, Status},
};

use super::{changes::Occurrence, reachability::Reachability, slot_bits::SlotBits};
use crate::Slot;

/// The heal measurement for a partition that has ended.
#[derive(Debug)]
pub struct Heal {
    /// The occurrence that created the partition.
    pub occurrence: Occurrence,
    /// When the partition ended.
    pub began: Time,
    /// The [`Reachability`] epoch that started when the partition ended.
    epoch: usize,
    /// Members that were active when the partition ended and still are.
    members: SlotBits,
    /// Number of ordered member pairs that this partition separated and no later partition has.
    pairs: u64,
    /// Number of those pairs in which the first member does not see the second as alive.
    unhealed_pairs: u64,
    /// When `unhealed_pairs` reached 0.
    pub healed_at: Option<Time>,
}

/// Returns whether a record exists and has the status alive.
pub fn is_alive(state: Option<MemberState>) -> bool {
    state.is_some_and(|b| b.status == Status::Alive)
}

impl Heal {
    /// Starts a measurement, or returns `None` if the last change to `reach` reconnected none of
    /// these members. `state(observer, subject)` returns the observer's current record of the
    /// subject.
    pub fn new(
        occurrence: Occurrence,
        began: Time,
        members: SlotBits,
        reach: &Reachability,
        state: impl Fn(Slot, Slot) -> Option<MemberState>,
    ) -> Option<Self> {
        let (epoch, pairs, unhealed_pairs, healed_at) = (reach.epoch(), 0, 0, None);
        let mut heal = Self { occurrence, began, epoch, members, pairs, unhealed_pairs, healed_at };
        heal.count_pairs(reach, state, began);
        heal.has_pairs().then_some(heal)
    }

    /// Recounts the pairs, excluding any that have been partitioned again.
    pub fn count_pairs(
        &mut self,
        reach: &Reachability,
        state: impl Fn(Slot, Slot) -> Option<MemberState>,
        now: Time,
    ) {
        let epoch = self.epoch;
        (self.pairs, self.unhealed_pairs) = (0, 0);
        // Group members that were always on the same sides, so that only separated pairs are
        // visited. There are few such pairs when one rack is isolated from thousands of nodes.
        let mut by_sides: BTreeMap<_, Vec<Slot>> = BTreeMap::new();
        for slot in self.members.iter() {
            by_sides.entry(reach.sides_since(epoch, slot)).or_default().push(slot);
        }
        for these in by_sides.values() {
            for others in
                by_sides.values().filter(|others| reach.are_reconnected(epoch, these[0], others[0]))
            {
                for &one in these {
                    for &other in others.iter().filter(|&&other| other != one) {
                        self.pairs += 1;
                        self.unhealed_pairs += u64::from(!is_alive(state(one, other)));
                    }
                }
            }
        }
        if self.has_pairs() {
            self.check_healed(now);
        }
    }

    fn was_partitioned(&self, a: Slot, b: Slot, reach: &Reachability) -> bool {
        let both = a != b && self.members.contains(a) && self.members.contains(b);
        both && reach.are_reconnected(self.epoch, a, b)
    }

    fn check_healed(&mut self, now: Time) {
        if self.unhealed_pairs == 0 {
            self.healed_at.get_or_insert(now);
        }
    }

    /// Handles a change to an observer's record of a subject.
    pub fn record(
        &mut self,
        observer: Slot,
        subject: Slot,
        old: Option<MemberState>,
        new: Option<MemberState>,
        reach: &Reachability,
        now: Time,
    ) {
        if self.healed_at.is_some() || !self.was_partitioned(observer, subject, reach) {
            return;
        }
        match (is_alive(old), is_alive(new)) {
            (true, false) => self.unhealed_pairs += 1,
            (false, true) => self.unhealed_pairs -= 1,
            _ => {}
        }
        self.check_healed(now);
    }

    /// Excludes all pairs with a member that has stopped or left.
    pub fn exclude(
        &mut self,
        slot: Slot,
        reach: &Reachability,
        state: impl Fn(Slot, Slot) -> Option<MemberState>,
        now: Time,
    ) {
        if self.healed_at.is_some() || !self.members.contains(slot) {
            return;
        }
        let is_partitioned = |&other: &Slot| self.was_partitioned(slot, other, reach);
        let others: Vec<Slot> = self.members.iter().filter(is_partitioned).collect();
        for other in others {
            self.pairs -= 2;
            self.unhealed_pairs -= u64::from(!is_alive(state(slot, other)));
            self.unhealed_pairs -= u64::from(!is_alive(state(other, slot)));
        }
        self.members.remove(slot);
        if self.has_pairs() {
            self.check_healed(now);
        }
    }

    /// Returns whether any pairs remain.
    pub fn has_pairs(&self) -> bool {
        self.pairs > 0
    }
}
