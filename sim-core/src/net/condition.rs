//! Conditions in force: faults of paths, partitions and blocks.
//!
//! A condition sorts the slots into classes by its sets of slots, and compiles its rules into a
//! small matrix over ordered pairs of classes. So overlapping groups, directions and transports
//! cost one look-up on the hot path.

use wavetank_protocol::rng::{Probability, RngKeys};

use crate::{
    Slot,
    plan::{Direction, EntryIndex, PathFault, SlotSet, Transport},
};

use super::{
    classes::{Classes, Membership},
    impairment::Impairment,
    packet_rng::PacketRng,
    rate_limit::RateLimiter,
};

/// Something that changes the network while it is in force.
#[derive(Clone, Debug, PartialEq)]
pub enum Condition {
    /// A fault on a path.
    Fault {
        /// One end.
        from: SlotSet,
        /// The other end.
        to: SlotSet,
        /// Both directions.
        both: bool,
        /// What it does.
        fault: PathFault,
    },
    /// Groups cannot reach each other. A slot in two groups reaches both, a slot in none everybody.
    Partition {
        /// The groups.
        groups: Vec<SlotSet>,
        /// Seen from the first group; `Both` separates all groups, the others only the first from
        /// the rest of them.
        direction: Direction,
        /// Streams still pass.
        streams_open: bool,
    },
    /// A transport is blocked at nodes.
    Block {
        /// The nodes.
        who: SlotSet,
        /// What; absent: both transports.
        transport: Option<Transport>,
        /// Seen from the nodes. `To` stops the streams that others dial, `From` those that the
        /// nodes dial.
        direction: Direction,
    },
}

/// The number of a condition in force.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ConditionId(pub(super) u32);

/// Rules of a condition for an ordered pair of slots, as bits.
pub(super) type Rules = u8;
/// Datagrams are cut.
pub(super) const CUT_UDP: Rules = 1;
/// Streams are cut.
pub(super) const CUT_TCP: Rules = 2;
/// The fault applies, from its first end to its second.
const FORWARD: Rules = 4;
/// The fault applies, from its second end to its first.
const BACKWARD: Rules = 8;
/// The fault applies.
pub(super) const FAULTY: Rules = FORWARD | BACKWARD;
/// Streams cannot be dialled; those that the other side dials pass.
pub(super) const CUT_DIALS: Rules = 16;

/// A compiled condition.
#[derive(Clone, Debug)]
pub(super) struct ActiveCondition {
    pub(super) id: ConditionId,
    /// The entry of the timeline that it comes from.
    entry: EntryIndex,
    /// Tells it from other occurrences of the entry that are in force at once; each has its own
    /// random draws.
    overlap_index: u8,
    classes: Classes,
    class_count: usize,
    /// For each ordered pair of classes.
    rules: Box<[Rules]>,
    pub(super) fault: Option<Fault>,
}

/// The fault of a condition.
#[derive(Clone, Debug)]
pub(super) struct Fault {
    pub(super) impairment: Impairment,
    /// The rate limits of the backward and the forward direction.
    rate_limiters: Option<[RateLimiter; 2]>,
}

impl Fault {
    fn new(rng: PacketRng, fault: &PathFault) -> Self {
        let rate_limiters = match fault {
            PathFault::Bandwidth(limits) => Some([*limits; 2].map(RateLimiter::new)),
            _ => None,
        };
        Self { impairment: Impairment::of_fault(rng, fault), rate_limiters }
    }

    /// The rate limit of a direction.
    pub(super) fn rate_limiter(&mut self, rules: Rules) -> Option<&mut RateLimiter> {
        self.rate_limiters.as_mut().map(|limiters| &mut limiters[usize::from(rules & FORWARD != 0)])
    }
}

impl ActiveCondition {
    pub(super) fn new(
        condition: &Condition,
        slots: u32,
        keys: RngKeys,
        id: ConditionId,
        entry: EntryIndex,
        overlap_index: u8,
    ) -> Self {
        let sets: Vec<&SlotSet> = match condition {
            Condition::Fault { from, to, .. } => vec![from, to],
            Condition::Partition { groups, .. } => groups.iter().collect(),
            Condition::Block { who, .. } => vec![who],
        };
        let (classes, memberships) = Classes::new(slots, &sets);
        let rules = memberships
            .iter()
            .flat_map(|from| memberships.iter().map(|to| rules(condition, from, to)))
            .collect();
        let fault = match condition {
            Condition::Fault { fault, .. } => {
                Some(Fault::new(PacketRng::of_fault(keys, entry, overlap_index), fault))
            }
            Condition::Partition { .. } | Condition::Block { .. } => None,
        };
        Self { id, entry, overlap_index, classes, class_count: memberships.len(), rules, fault }
    }

    /// The rules for what goes from one slot to another.
    #[inline]
    pub(super) fn rules(&self, from: Slot, to: Slot) -> Rules {
        let (a, b) = (self.classes.class_of(from) as usize, self.classes.class_of(to) as usize);
        self.rules[a * self.class_count + b]
    }

    /// Whether it stops all datagrams from one slot to another.
    pub(super) fn stops(&self, from: Slot, to: Slot) -> bool {
        self.stops_by(self.rules(from, to))
    }

    /// The same for a pair of slots with these rules.
    fn stops_by(&self, rules: Rules) -> bool {
        let loses_all = |fault: &Fault| fault.impairment.segment_loss == Probability::ONE;
        rules & CUT_UDP != 0 || rules & FAULTY != 0 && self.fault.as_ref().is_some_and(loses_all)
    }

    /// Whether there are slots between which it stops all datagrams.
    pub(super) fn can_stop(&self) -> bool {
        self.rules.iter().any(|&rules| self.stops_by(rules))
    }

    /// The class of a slot, by the sets of this condition.
    pub(super) fn class_of(&self, slot: Slot) -> u16 {
        self.classes.class_of(slot)
    }

    /// The overlap index of this condition, if it belongs to that entry.
    pub(super) fn overlap_index_of(&self, entry: EntryIndex) -> Option<u8> {
        (self.entry == entry).then_some(self.overlap_index)
    }
}

/// The rules for what goes from one class to another, by the numbers of the sets that each lies in:
/// 0 is a fault's `from`, a partition's first group or the blocked nodes, 1 a fault's `to`.
fn rules(condition: &Condition, from: &Membership, to: &Membership) -> Rules {
    match condition {
        Condition::Fault { both, .. } => {
            let forward = from.contains(&0) && to.contains(&1);
            let backward = *both && from.contains(&1) && to.contains(&0);
            if forward {
                FORWARD
            } else if backward {
                BACKWARD
            } else {
                0
            }
        }
        Condition::Partition { direction, streams_open, .. } => {
            let apart = !from.is_empty() && !to.is_empty() && from.is_disjoint(to);
            let cut = apart
                && match direction {
                    Direction::Both => true,
                    Direction::To => to.contains(&0),
                    Direction::From => from.contains(&0),
                };
            match (cut, streams_open) {
                (false, _) => 0,
                (true, true) => CUT_UDP,
                (true, false) => CUT_UDP | CUT_TCP,
            }
        }
        Condition::Block { transport, direction, .. } => {
            let into = to.contains(&0) && *direction != Direction::From;
            let out = from.contains(&0) && *direction != Direction::To;
            // A firewall closes ports, and only the dialled end of a stream has a known one.
            let tcp = if *direction == Direction::Both { CUT_TCP } else { CUT_DIALS };
            match transport {
                _ if !into && !out => 0,
                None => CUT_UDP | tcp,
                Some(Transport::Udp) => CUT_UDP,
                Some(Transport::Tcp) => tcp,
            }
        }
    }
}
