//! The plan of a run: a scenario file after all of its checks.
//!
//! Nothing in a plan can be wrong any more: durations are nanoseconds, selectors are sets of slots,
//! presets and overrides are whole [`Config`]s. So the simulation never fails because of a plan.

mod network;
mod timeline;

use wavetank_protocol::{Config, Nanos};

use crate::Slot;

pub use network::*;
pub use timeline::*;

/// A checked scenario.
#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    /// Name of the scenario.
    pub name: String,
    /// The first run's seed.
    pub seed: u64,
    /// How many runs: seeds `seed .. seed + seeds`.
    pub seeds: u32,
    /// Simulated time, in nanoseconds.
    pub duration: Nanos,
    /// The groups of nodes and their settings.
    pub cluster: Cluster,
    /// Latency, loss and the like between the nodes.
    pub network: Network,
    /// Faults, changes and calls, in file order. Entries refer to each other by index.
    pub timeline: Vec<Entry>,
    /// The run is ended early when the broadcast queues hold more messages than this per node, on
    /// average.
    pub most_queued: Option<u32>,
}

impl Plan {
    /// The slots on which a process may run at some time: from the start, or because an entry
    /// starts it.
    pub fn running_slots(&self) -> SlotSet {
        let groups = &self.cluster.groups;
        let first = |group: usize| groups[..group].iter().map(|g| g.nodes).sum::<u32>();
        let mut ranges = Vec::new();
        for (i, group) in groups.iter().enumerate().filter(|(_, group)| !group.stopped) {
            ranges.push((first(i), first(i) + group.nodes));
        }
        for entry in &self.timeline {
            match &entry.action {
                Action::Join { who: Selector { candidates: Candidates::Set(set), .. }, .. } => {
                    ranges.extend(set.ranges());
                }
                Action::Scale { group, to } => {
                    let first = first(usize::from(*group));
                    ranges.push((first, first + to));
                }
                _ => {}
            }
        }
        SlotSet::from_ranges(ranges)
    }
}

/// The nodes. A node's *slot* is its index when the nodes of all groups are counted in file order.
#[derive(Clone, Debug, PartialEq)]
pub struct Cluster {
    /// How the run begins.
    pub start: Start,
    /// Groups in file order.
    pub groups: Vec<Group>,
    /// Distinct settings; groups and `set-config` refer to them by index.
    pub configs: Vec<Config>,
    /// Length of an address in bytes: 4 or 16.
    pub address_bytes: u8,
    /// Whether Serf nodes compute their network coordinates. If not, their acks are as long as with
    /// them.
    pub coordinates: bool,
}

impl Cluster {
    /// Number of slots.
    pub fn slots(&self) -> u32 {
        self.groups.iter().map(|g| g.nodes).sum()
    }

    /// All slots, ascending.
    pub fn all_slots(&self) -> impl Iterator<Item = Slot> + use<> {
        (0..self.slots()).map(Slot)
    }

    /// Each slot with its group and its index within the group.
    pub fn each_slot(&self) -> impl Iterator<Item = (Slot, &Group, u32)> {
        let all = self.groups.iter().flat_map(|group| (0..group.nodes).map(move |i| (group, i)));
        (0..).zip(all).map(|(slot, (group, index))| (Slot(slot), group, index))
    }

    /// The group of a slot and the slot's index within it.
    pub fn locate(&self, slot: Slot) -> (&Group, u32) {
        let mut index = slot.0;
        for group in &self.groups {
            if index < group.nodes {
                return (group, index);
            }
            index -= group.nodes;
        }
        panic!("there is no slot {slot}")
    }

    /// The settings that a slot has at the start of the run.
    pub fn config(&self, slot: Slot) -> &Config {
        &self.configs[usize::from(self.locate(slot).0.config)]
    }

    /// The name of the node in a slot.
    pub fn name(&self, slot: Slot) -> String {
        let (group, index) = self.locate(slot);
        group.node_name(index)
    }
}

/// A group of nodes with the same settings and labels.
#[derive(Clone, Debug, PartialEq)]
pub struct Group {
    /// Name of the group.
    pub name: String,
    /// Number of nodes; at least 1.
    pub nodes: u32,
    /// Pattern of names with `{group}` and `{index}`, for example `{group}-{index}`.
    pub names: String,
    /// Labels such as zone, rack, role, in the order of their keys.
    pub labels: Vec<(String, String)>,
    /// Index into [`Cluster::configs`].
    pub config: u16,
    /// Metadata of each node, in bytes, at most 512.
    pub meta_bytes: u16,
    /// Serf: tags of each node, ascending by key; encoded they are the metadata.
    pub tags: Vec<(String, String)>,
    /// The nodes do not run until an entry of the timeline starts them, such as a `join`.
    pub stopped: bool,
}

impl Group {
    /// The name of this group's node number `index`, zero-padded to the width of the group's last
    /// index.
    pub fn node_name(&self, index: u32) -> String {
        let width = (self.nodes.max(1) - 1).to_string().len();
        let index = format!("{index:0width$}");
        self.names.replace("{group}", &self.name).replace("{index}", &index)
    }
}

/// How the run begins.
#[derive(Clone, Debug, PartialEq)]
pub enum Start {
    /// The cluster is converged: everybody knows everybody at incarnation 1, and there is nothing
    /// to gossip.
    Converged {
        /// Whether one deployment started all nodes at nearly the same time, so that their
        /// push/pulls fall into the same part of each push/pull interval.
        together: bool,
    },
    /// All nodes run, and each knows only itself.
    Empty,
    /// The nodes start in slot order, one in each interval of length `every`, at a random time
    /// within it, and join the nodes of `via`. A node of `via` starts at time 0 and joins those
    /// before it in `via`.
    Joining {
        /// The nodes that are joined, tried in slot order.
        via: SlotSet,
        /// The length of each node's interval.
        every: Nanos,
    },
}

/// A set of slots as ascending, disjoint, non-adjacent ranges `[from, to)`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct SlotSet {
    ranges: Vec<(u32, u32)>,
}

impl SlotSet {
    /// The slots `from .. to`.
    pub fn range(from: u32, to: u32) -> Self {
        Self { ranges: if from < to { vec![(from, to)] } else { Vec::new() } }
    }

    /// From slots in any order, with repetitions.
    pub fn from_slots(slots: impl IntoIterator<Item = Slot>) -> Self {
        Self::from_ranges(slots.into_iter().map(|Slot(slot)| (slot, slot + 1)))
    }

    /// Its ranges `[from, to)`: ascending, disjoint, not adjacent.
    pub fn ranges(&self) -> &[(u32, u32)] {
        &self.ranges
    }

    /// From ranges `[from, to)` in any order, which may overlap.
    pub fn from_ranges(ranges: impl IntoIterator<Item = (u32, u32)>) -> Self {
        let mut given: Vec<(u32, u32)> =
            ranges.into_iter().filter(|(from, to)| from < to).collect();
        given.sort_unstable();
        let mut ranges: Vec<(u32, u32)> = Vec::new();
        for (from, to) in given {
            match ranges.last_mut() {
                Some(last) if from <= last.1 => last.1 = last.1.max(to),
                _ => ranges.push((from, to)),
            }
        }
        Self { ranges }
    }

    /// Whether it has no slot.
    pub fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }

    /// Number of slots.
    pub fn len(&self) -> u32 {
        self.ranges.iter().map(|(from, to)| to - from).sum()
    }

    /// Whether a slot is in it.
    pub fn contains(&self, slot: Slot) -> bool {
        let i = self.ranges.partition_point(|&(_, to)| to <= slot.0);
        self.ranges.get(i).is_some_and(|&(from, _)| from <= slot.0)
    }

    /// Whether all of its slots are in the other set.
    pub fn is_within(&self, other: &Self) -> bool {
        self.ranges.iter().all(|&(from, to)| {
            let i = other.ranges.partition_point(|&(_, end)| end <= from);
            other.ranges.get(i).is_some_and(|&(first, end)| first <= from && to <= end)
        })
    }

    /// The slots, ascending.
    pub fn iter(&self) -> impl Iterator<Item = Slot> + '_ {
        self.ranges.iter().flat_map(|&(from, to)| from..to).map(Slot)
    }

    /// The slots of this set that are not in the other.
    #[must_use]
    pub fn minus(&self, other: &Self) -> Self {
        Self::from_slots(self.iter().filter(|&s| !other.contains(s)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slot_sets_merge_neighbours_and_answer_membership() {
        let set = SlotSet::from_slots([5, 1, 2, 2, 9].map(Slot));
        assert_eq!(set.iter().collect::<Vec<_>>(), [1, 2, 5, 9].map(Slot));
        assert_eq!(set.len(), 4);
        assert!(set.contains(Slot(2)) && !set.contains(Slot(3)) && !set.contains(Slot(10)));
        assert_eq!(SlotSet::from_ranges([(9, 10), (1, 2), (5, 6), (1, 3), (7, 7)]), set);
        assert_eq!(set.minus(&SlotSet::range(0, 3)), SlotSet::from_slots([5, 9].map(Slot)));
        let others = [(0, 10), (1, 9), (2, 10), (0, 2)].map(|(from, to)| SlotSet::range(from, to));
        assert_eq!(others.map(|other| set.is_within(&other)), [true, false, false, false]);
    }
}
