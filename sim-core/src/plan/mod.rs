//! The plan for a run: a fully validated and resolved scenario file.
//!
//! In a plan, durations are nanoseconds, selectors are slot sets, and presets and overrides are
//! complete [`Config`]s. A plan is always valid, so it never causes the simulation to fail.

mod consul;
mod network;
mod timeline;

use std::collections::{BTreeMap, BTreeSet};

use wavetank_applications::Config;
use wavetank_protocol::Nanos;

use crate::Slot;

pub use consul::*;
pub use network::*;
pub use timeline::*;

/// A validated scenario.
#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    /// Name of the scenario.
    pub name: String,
    /// The first run's seed.
    pub seed: u64,
    /// Number of runs, which use the seeds `seed .. seed + seeds`.
    pub seeds: u32,
    /// Simulated time, in nanoseconds.
    pub duration: Nanos,
    /// The node groups and their settings.
    pub cluster: Cluster,
    /// Latency, loss and other impairments between nodes.
    pub network: Network,
    /// The timeline events, in file order. Events refer to each other by index.
    pub timeline: Vec<Entry>,
    /// Ends the run early when the average broadcast queue length per node exceeds this value.
    pub most_queued: Option<u32>,
    /// The picks of an earlier run, which events repeat instead of drawing their own. Experiments
    /// use this to remove an event without changing the targets of the others.
    pub picks: Picks,
}

/// The slots that timeline events have selected, by event and selector number.
pub type Picks = BTreeMap<(EntryIndex, u8), Vec<Slot>>;

impl Plan {
    /// Returns how many probes a node with the shortest probe interval sends in one run.
    pub fn max_probes_per_node(&self) -> u64 {
        let probes = |config: &Config| self.duration.checked_div(config.probe_interval);
        self.cluster.configs.iter().filter_map(probes).max().unwrap_or(0)
    }

    /// Returns whether a link or a timeline event limits bandwidth.
    pub(crate) fn has_rate_limit(&self) -> bool {
        let links = self.network.links.iter().map(|link| &link.spec);
        links.chain([&self.network.default]).any(|spec| spec.bandwidth.is_some())
            || self.timeline.iter().any(|entry| {
                matches!(entry.action, Action::Fault { fault: PathFault::Bandwidth(_), .. })
            })
    }
}

/// The cluster's nodes. A node's *slot* is its index across all groups, in file order.
#[derive(Clone, Debug, PartialEq)]
pub struct Cluster {
    /// The cluster's initial state.
    pub start: Start,
    /// Groups in file order.
    pub groups: Vec<Group>,
    /// The distinct settings. Groups and `set-config` refer to them by index.
    pub configs: Vec<Config>,
    /// Length of an address in bytes: 4 or 16.
    pub address_bytes: u8,
    /// Whether Serf nodes compute network coordinates. Acks are the same size either way.
    pub coordinates: bool,
    /// The servers, or `None` if only gossip is simulated.
    pub servers: Option<Servers>,
    /// The slots whose processes are gossip members, or `None` for all.
    pub members: Option<SlotSet>,
    /// The names of the datacenters, largest first, if each is a cluster that refuses to merge with
    /// the others. A group's `datacenter` label assigns it to one.
    pub datacenters: Vec<String>,
    /// How new processes find the cluster. If several apply to a slot, the last one wins.
    pub retry_joins: Vec<RetryJoin>,
}

/// A loop that joins a new process until one attempt reaches any node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RetryJoin {
    /// The nodes that use this setting.
    pub on: SlotSet,
    /// The nodes to join. If empty, new processes join no node.
    pub seeds: SlotSet,
    /// Whether a node uses only the seeds in its own cluster.
    pub is_local: bool,
    /// How long DNS takes to reflect that a seed started or stopped, in nanoseconds, or `None` to
    /// use the seeds' initial addresses.
    pub dns_lag: Option<Nanos>,
    /// The wait after a failed attempt, in nanoseconds.
    pub interval: Nanos,
    /// The number of retries after which the process exits, or 0 for no limit.
    pub max: u32,
}

impl Cluster {
    /// Returns the number of the cluster that each slot is meant to belong to, or an empty list if
    /// all slots form one cluster.
    ///
    /// Groups with different `service` labels are separate clusters, unless the run starts with
    /// them in one cluster. That cluster has the number 0 and includes groups without the label.
    /// Datacenters take precedence.
    pub fn separate_clusters(&self) -> Vec<u16> {
        fn service(group: &Group) -> Option<&str> {
            group.label("service")
        }
        if self.datacenters.len() > 1 {
            return self.each_slot().map(|(_, group, _)| self.datacenter_of(group)).collect();
        }
        let services: BTreeSet<&str> = self.groups.iter().filter_map(service).collect();
        let initial = self.groups.iter().filter(|g| !g.stopped && self.start != Start::Empty);
        let initial: BTreeSet<&str> = initial.filter_map(service).collect();
        let separate: Vec<&str> = services.difference(&initial).copied().collect();
        if services.len() < 2 || separate.is_empty() {
            return Vec::new();
        }
        let of_group = |group: &Group| {
            let index = service(group).and_then(|name| separate.binary_search(&name).ok());
            std::iter::repeat_n(index.map_or(0, |index| index as u16 + 1), group.nodes as usize)
        };
        self.groups.iter().flat_map(of_group).collect()
    }

    /// Returns the index of a group's datacenter, or 0 if there are none.
    pub fn datacenter_of(&self, group: &Group) -> u16 {
        self.datacenters.iter().position(|name| name == group.datacenter()).unwrap_or(0) as u16
    }

    /// Returns the index of a slot's datacenter, or 0 if there are none.
    pub fn datacenter(&self, slot: Slot) -> u16 {
        if self.datacenters.len() < 2 { 0 } else { self.datacenter_of(self.locate(slot).0) }
    }

    /// Returns the name of a slot's datacenter.
    pub fn datacenter_name(&self, slot: Slot) -> &str {
        self.datacenters.get(usize::from(self.datacenter(slot))).map_or("dc1", String::as_str)
    }

    /// Returns whether the processes on a slot are gossip members.
    pub fn is_member(&self, slot: Slot) -> bool {
        self.members.as_ref().is_none_or(|members| members.contains(slot))
    }

    /// Returns the number of slots.
    pub fn slots(&self) -> u32 {
        self.groups.iter().map(|g| g.nodes).sum()
    }

    /// Returns the number of slots for simulated nodes.
    pub fn simulated_slots(&self) -> u32 {
        self.groups.iter().filter(|g| g.real.is_none()).map(|g| g.nodes).sum()
    }

    /// Returns the slots for real agents, which follow all others.
    pub fn real_slots(&self) -> SlotSet {
        SlotSet::range(self.simulated_slots(), self.slots())
    }

    /// Iterates over all slots in ascending order.
    pub fn all_slots(&self) -> impl Iterator<Item = Slot> + use<> {
        (0..self.slots()).map(Slot)
    }

    /// Iterates over each slot with its group and its index within the group.
    pub fn each_slot(&self) -> impl Iterator<Item = (Slot, &Group, u32)> {
        let all = self.groups.iter().flat_map(|group| (0..group.nodes).map(move |i| (group, i)));
        (0..).zip(all).map(|(slot, (group, index))| (Slot(slot), group, index))
    }

    /// Returns a slot's group and its index within the group. Panics if the slot does not exist.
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

    /// Returns a slot's settings at the start of the run.
    pub fn config(&self, slot: Slot) -> &Config {
        &self.configs[usize::from(self.config_index(slot, self.locate(slot).0))]
    }

    /// Returns the index of the settings with which a slot of this group starts.
    pub fn config_index(&self, slot: Slot, group: &Group) -> u16 {
        let servers = self.servers.as_ref().filter(|servers| servers.slots.contains(slot));
        servers.map_or(group.config, |servers| servers.gossip_configs[usize::from(group.config)])
    }

    /// Returns the name of the node on a slot.
    pub fn name(&self, slot: Slot) -> String {
        let (group, index) = self.locate(slot);
        group.node_name(index)
    }
}

/// A group of nodes with the same settings and labels.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Group {
    /// Name of the group.
    pub name: String,
    /// Number of nodes; at least 1.
    pub nodes: u32,
    /// The node name pattern, with `{group}` and `{index}` placeholders. For example,
    /// `{group}-{index}`.
    pub names: String,
    /// Labels such as zone, rack and role, sorted by key.
    pub labels: Vec<(String, String)>,
    /// Index into [`Cluster::configs`].
    pub config: u16,
    /// Size of each node's metadata, in bytes. At most 512.
    pub meta_bytes: u16,
    /// Each node's Serf tags, sorted by key. The encoded tags are the node's metadata.
    pub tags: Vec<(String, String)>,
    /// Whether the nodes stay stopped until a timeline event such as `join` starts them.
    pub stopped: bool,
    /// Which real agents may use the group's slots, or `None` if its nodes are simulated. A group of
    /// real agents is always `stopped`.
    pub real: Option<RealNames>,
}

/// The names that real agents may have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RealNames {
    /// The name of the slot.
    Listed,
    /// Any name. Agents get slots in the order in which they join.
    Any,
}

impl Group {
    /// Returns the value of a label.
    pub fn label(&self, key: &str) -> Option<&str> {
        self.labels.iter().find(|label| label.0 == key).map(|label| label.1.as_str())
    }

    /// Returns the group's `zone` label.
    pub fn zone(&self) -> Option<&str> {
        self.label("zone")
    }

    /// Returns the group's `datacenter` label, or `dc1` if it has none.
    pub fn datacenter(&self) -> &str {
        self.label("datacenter").unwrap_or("dc1")
    }

    /// Returns the name of the group's node number `index`, zero-padded to the width of the group's
    /// last index.
    pub fn node_name(&self, index: u32) -> String {
        let width = (self.nodes.max(1) - 1).to_string().len();
        let index = format!("{index:0width$}");
        self.names.replace("{group}", &self.name).replace("{index}", &index)
    }
}

/// A cluster's initial state.
#[derive(Clone, Debug, PartialEq)]
pub enum Start {
    /// The cluster starts converged. All nodes know each other at incarnation 1, and there is
    /// nothing to gossip.
    Converged {
        /// Whether a single deployment started all nodes at nearly the same time, so that their
        /// push/pull syncs cluster in the same part of each interval.
        together: bool,
    },
    /// All nodes are running, and each knows only itself.
    Empty,
    /// Nodes start in slot order and join through the nodes in `via`. Each starts at a random time
    /// within its own interval of length `every`. The nodes in `via` start at time 0 and join the
    /// earlier nodes in `via`.
    Joining {
        /// The seed nodes, tried in slot order.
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
    /// Creates a set of the slots `from .. to`.
    pub fn range(from: u32, to: u32) -> Self {
        Self { ranges: if from < to { vec![(from, to)] } else { Vec::new() } }
    }

    /// Creates a set from slots in any order. Duplicates are allowed.
    pub fn from_slots(slots: impl IntoIterator<Item = Slot>) -> Self {
        Self::from_ranges(slots.into_iter().map(|Slot(slot)| (slot, slot + 1)))
    }

    /// Returns the set's ascending, disjoint, non-adjacent ranges `[from, to)`.
    pub fn ranges(&self) -> &[(u32, u32)] {
        &self.ranges
    }

    /// Creates a set from ranges `[from, to)` in any order. The ranges may overlap.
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

    /// Returns whether the set is empty.
    pub fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }

    /// Returns the number of slots in the set.
    pub fn len(&self) -> u32 {
        self.ranges.iter().map(|(from, to)| to - from).sum()
    }

    /// Returns whether the set contains a slot.
    pub fn contains(&self, slot: Slot) -> bool {
        let i = self.ranges.partition_point(|&(_, to)| to <= slot.0);
        self.ranges.get(i).is_some_and(|&(from, _)| from <= slot.0)
    }

    /// Returns whether this set is a subset of `other`.
    pub fn is_within(&self, other: &Self) -> bool {
        self.ranges.iter().all(|&(from, to)| {
            let i = other.ranges.partition_point(|&(_, end)| end <= from);
            other.ranges.get(i).is_some_and(|&(first, end)| first <= from && to <= end)
        })
    }

    /// Iterates over the slots in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = Slot> + '_ {
        self.ranges.iter().flat_map(|&(from, to)| from..to).map(Slot)
    }

    /// Returns the slots that are in both sets.
    #[must_use]
    pub fn intersection(&self, other: &Self) -> Self {
        let overlap = |&(from, to): &(u32, u32)| {
            other.ranges.iter().map(move |&(first, end)| (from.max(first), to.min(end)))
        };
        Self::from_ranges(self.ranges.iter().flat_map(overlap))
    }

    /// Returns the slots in this set that are not in `other`.
    #[must_use]
    pub fn minus(&self, other: &Self) -> Self {
        Self::from_slots(self.iter().filter(|&s| !other.contains(s)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slot_sets_merge_adjacent_slots_and_support_set_operations() {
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
