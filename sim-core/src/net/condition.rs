//! Active network conditions: path faults, partitions and blocks.
//!
//! A condition groups slots into classes based on its slot sets, and compiles its rules into a
//! small matrix over ordered pairs of classes. Overlapping groups, directions and transports
//! therefore cost a single lookup on the hot path.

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

/// A change to the network that applies while the condition is active.
#[derive(Clone, Debug, PartialEq)]
pub enum Condition {
    /// A fault on a path.
    Fault {
        /// The source end of the path.
        from: SlotSet,
        /// The destination end of the path.
        to: SlotSet,
        /// Whether the fault applies in both directions.
        both: bool,
        /// The fault to apply.
        fault: PathFault,
    },
    /// A partition between groups. A slot in two groups can reach both, and a slot in no group can
    /// reach all nodes.
    Partition {
        /// The groups.
        groups: Vec<SlotSet>,
        /// The blocked direction, relative to the first group. `Both` separates all groups from
        /// each other. `To` and `From` only separate the first group from the rest.
        direction: Direction,
        /// Whether TCP traffic still gets through.
        streams_open: bool,
    },
    /// A firewall block on a set of nodes.
    Block {
        /// The blocked nodes.
        who: SlotSet,
        /// The blocked transport, or `None` for both.
        transport: Option<Transport>,
        /// The blocked direction, relative to the nodes. For TCP, `To` blocks inbound connections
        /// and `From` blocks outbound connections.
        direction: Direction,
    },
}

/// Identifies an active condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ConditionId(pub(super) u32);

/// A condition's rules for an ordered pair of slots, as bit flags.
pub(super) type Rules = u8;
/// UDP traffic is blocked.
pub(super) const BLOCK_UDP: Rules = 1;
/// TCP traffic is blocked.
pub(super) const BLOCK_TCP: Rules = 2;
/// The fault applies in the forward direction (`from` to `to`).
const FORWARD: Rules = 4;
/// The fault applies in the reverse direction (`to` to `from`).
const BACKWARD: Rules = 8;
/// The fault applies in either direction.
pub(super) const FAULTY: Rules = FORWARD | BACKWARD;
/// New TCP connections are blocked in this direction. Connections opened by the other side still
/// work.
pub(super) const BLOCK_DIALS: Rules = 16;

/// A compiled condition.
#[derive(Clone, Debug)]
pub(super) struct ActiveCondition {
    pub(super) id: ConditionId,
    /// The timeline event that created the condition.
    pub(super) entry: EntryIndex,
    /// Distinguishes simultaneously active occurrences of the same event, so that each has its own
    /// random draws.
    overlap_index: u8,
    classes: Classes,
    class_count: usize,
    /// The rules for each ordered pair of classes.
    rules: Box<[Rules]>,
    pub(super) fault: Option<Fault>,
    /// Whether the condition is too short to count as a partition.
    pub(super) is_brief: bool,
}

/// A condition's path fault.
#[derive(Clone, Debug)]
pub(super) struct Fault {
    pub(super) impairment: Impairment,
    /// The rate limiters for the reverse and forward directions.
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

    /// Returns the rate limiter for a direction.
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
        let class_count = memberships.len();
        Self { id, entry, overlap_index, classes, class_count, rules, fault, is_brief: false }
    }

    /// Returns the rules for traffic from one slot to another.
    #[inline]
    pub(super) fn rules(&self, from: Slot, to: Slot) -> Rules {
        let (a, b) = (self.classes.class_of(from) as usize, self.classes.class_of(to) as usize);
        self.rules[a * self.class_count + b]
    }

    /// Returns whether the condition drops all datagrams from one slot to another.
    pub(super) fn stops(&self, from: Slot, to: Slot) -> bool {
        self.stops_by(self.rules(from, to))
    }

    /// Returns whether the condition drops all datagrams for a pair of slots with the given rules.
    fn stops_by(&self, rules: Rules) -> bool {
        rules & BLOCK_UDP != 0 || self.loses_all(rules)
    }

    /// Returns whether the condition loses every datagram and TCP segment for a pair of slots with
    /// the given rules.
    pub(super) fn loses_all(&self, rules: Rules) -> bool {
        let loses_all = |fault: &Fault| fault.impairment.segment_loss == Probability::ONE;
        rules & FAULTY != 0 && self.fault.as_ref().is_some_and(loses_all)
    }

    /// Returns whether the condition lets a slot open a TCP connection to another slot.
    pub(super) fn allows_stream(&self, dialler: Slot, to: Slot) -> bool {
        let (there, back) = (self.rules(dialler, to), self.rules(to, dialler));
        (there | back) & BLOCK_TCP == 0 && there & BLOCK_DIALS == 0
    }

    /// Returns whether the condition blocks TCP for any pair of slots.
    pub(super) fn can_stop_streams(&self) -> bool {
        self.rules.iter().any(|rules| rules & (BLOCK_TCP | BLOCK_DIALS) != 0)
    }

    /// Returns whether the condition drops all datagrams for any pair of slots.
    pub(super) fn can_stop(&self) -> bool {
        self.rules.iter().any(|&rules| self.stops_by(rules))
    }

    /// Returns a slot's class under this condition.
    pub(super) fn class_of(&self, slot: Slot) -> u16 {
        self.classes.class_of(slot)
    }

    /// Returns the condition's overlap index, if it belongs to the given timeline event.
    pub(super) fn overlap_index_of(&self, entry: EntryIndex) -> Option<u8> {
        (self.entry == entry).then_some(self.overlap_index)
    }
}

/// Returns the rules for traffic between two classes, given the sets that each belongs to. Set 0 is
/// a fault's `from`, a partition's first group or the blocked nodes. Set 1 is a fault's `to`.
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
            let is_blocked = apart
                && match direction {
                    Direction::Both => true,
                    Direction::To => to.contains(&0),
                    Direction::From => from.contains(&0),
                };
            match (is_blocked, streams_open) {
                (false, _) => 0,
                (true, true) => BLOCK_UDP,
                (true, false) => BLOCK_UDP | BLOCK_TCP,
            }
        }
        Condition::Block { transport, direction, .. } => {
            let into = to.contains(&0) && *direction != Direction::From;
            let out = from.contains(&0) && *direction != Direction::To;
            // A firewall blocks ports, and only the listening end of a TCP connection has a known
            // port.
            let tcp = if *direction == Direction::Both { BLOCK_TCP } else { BLOCK_DIALS };
            match transport {
                _ if !into && !out => 0,
                None => BLOCK_UDP | tcp,
                Some(Transport::Udp) => BLOCK_UDP,
                Some(Transport::Tcp) => tcp,
            }
        }
    }
}
