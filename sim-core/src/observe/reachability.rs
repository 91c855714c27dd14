//! Tracks which slots are partitioned from each other, now and in the past, whatever the cause
//! (`docs/metrics.md`).
//!
//! A *side* is a set of slots with the same connectivity, as determined by the network, hosts and
//! settings. Two sides are connected if they can exchange data by UDP or by TCP. Two slots
//! are partitioned if their sides are not connected and no third side with a running node is
//! connected to both.
//!
//! Each change starts a new epoch, so past reachability can be looked up. Until the first
//! partition, there is a single epoch with no sides.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use fixedbitset::FixedBitSet;
use wavetank_applications::{Config, app::Kind};
use wavetank_protocol::{Nanos, Time};

use super::{ClusterRef, process_table::ProcessTable};
use crate::{Slot, host::Host, plan::Plan};

/// A run's reachability epochs, ending with the current one.
#[derive(Debug)]
pub struct Reachability {
    epochs: Vec<Epoch>,
    /// The number of the cluster that each slot belongs to. Empty if there is only one cluster.
    clusters: Vec<u16>,
}

/// The partitions in effect from a given time.
#[derive(Clone, Debug, Default)]
struct Epoch {
    from: Time,
    sides: Arc<SideMap>,
    /// Number of running nodes, by side.
    running: Vec<u32>,
    /// The pairs of sides that are partitioned from each other.
    partitioned: Arc<Pairs>,
}

/// The slots that are partitioned from every holder of a message, within one epoch.
#[derive(Clone, Debug)]
pub struct Isolation {
    sides: Arc<SideMap>,
    partitioned: Arc<Pairs>,
    /// Number of holders, by side.
    holders: Vec<u32>,
    /// The sides that are partitioned from all holders.
    isolated: FixedBitSet,
}

impl Isolation {
    /// Returns whether a slot is partitioned from all holders.
    pub fn contains(&self, slot: Slot) -> bool {
        self.isolated.contains(self.sides.side(slot))
    }

    /// Adds `change` to the number of holders on a slot's side. Returns whether this changes which
    /// slots are isolated.
    pub fn add_holders(&mut self, slot: Slot, change: i32) -> bool {
        let count = &mut self.holders[self.sides.side(slot)];
        let had_any = *count > 0;
        *count = count.wrapping_add_signed(change);
        had_any != (*count > 0) && self.update()
    }

    /// Recomputes the isolated sides. Returns whether they changed.
    fn update(&mut self) -> bool {
        let mut isolated: FixedBitSet = (0..self.holders.len()).collect();
        for (partitioned, _) in
            self.partitioned.0.iter().zip(&self.holders).filter(|(_, count)| **count > 0)
        {
            isolated.intersect_with(partitioned);
        }
        std::mem::replace(&mut self.isolated, isolated) != self.isolated
    }
}

/// Each slot's side, and the pairs of sides that can exchange data.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct SideMap {
    /// Each slot's side. If empty, all slots are on side 0.
    by_slot: Vec<u16>,
    connected: Pairs,
}

/// A set of unordered pairs of sides, stored as an adjacency matrix. A side can be paired with
/// itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Pairs(Vec<FixedBitSet>);

impl Pairs {
    fn new(count: usize) -> Self {
        Self(vec![FixedBitSet::with_capacity(count); count])
    }

    fn contains(&self, a: usize, b: usize) -> bool {
        // Without sides there are no pairs.
        self.0.get(a).is_some_and(|paired| paired.contains(b))
    }

    fn insert(&mut self, a: usize, b: usize) {
        self.0[a].insert(b);
        self.0[b].insert(a);
    }

    /// Iterates over each pair once, with the lower side first.
    #[cfg(test)]
    fn iter(&self) -> impl Iterator<Item = (usize, usize)> + '_ {
        let rows = self.0.iter().enumerate();
        rows.flat_map(|(a, paired)| paired.ones().map(move |b| (a, b))).filter(|(a, b)| a <= b)
    }
}

impl SideMap {
    /// Returns a slot's side.
    pub fn side(&self, slot: Slot) -> usize {
        self.by_slot.get(slot.index()).copied().unwrap_or(0) as usize
    }

    /// Returns the slots on each side, and the pairs of sides that cannot exchange data.
    pub fn disconnected(&self) -> (Vec<Vec<Slot>>, Vec<(u32, u32)>) {
        let count = self.connected.0.len();
        let mut groups = vec![Vec::new(); count];
        for (slot, &side) in (0..).map(Slot).zip(&self.by_slot) {
            groups[side as usize].push(slot);
        }
        let pairs = (0..count).flat_map(|a| (a..count).map(move |b| (a, b)));
        let disconnected = pairs.filter(|&(a, b)| !self.connected.contains(a, b));
        (groups, disconnected.map(|(a, b)| (a as u32, b as u32)).collect())
    }

    /// Computes the sides from the network, the hosts and the settings.
    fn compute(cluster: &ClusterRef<'_>) -> Self {
        let incompatible = has_incompatible_settings(cluster);
        if !cluster.net.may_partition() && !incompatible {
            return Self::default();
        }
        let mut side_numbers: BTreeMap<Vec<u16>, u16> = BTreeMap::new();
        let mut first_slots = Vec::new();
        let mut key = Vec::new();
        let mut sides = Vec::with_capacity(cluster.hosts.len());
        for (slot, host) in (0..).map(Slot).zip(cluster.hosts) {
            key.clear();
            key.push(u16::from(uses_udp(cluster, slot)));
            key.push(if incompatible { host.config() } else { 0 });
            cluster.net.reachability_key(slot, &mut key);
            let known = side_numbers.get(&key).copied();
            sides.push(known.unwrap_or_else(|| {
                let number = u16::try_from(first_slots.len()).expect("more than 65536 sides");
                side_numbers.insert(key.clone(), number);
                first_slots.push(slot);
                number
            }));
        }
        let mut connected = Pairs::new(first_slots.len());
        for (a, &here) in first_slots.iter().enumerate() {
            for (b, &there) in first_slots.iter().enumerate().skip(a) {
                if can_communicate(cluster, here, there) {
                    connected.insert(a, b);
                }
            }
        }
        Self { by_slot: sides, connected }
    }
}

/// Returns whether any nodes, running or not, drop each other's packets because of a label or
/// encryption mismatch.
fn has_incompatible_settings(cluster: &ClusterRef<'_>) -> bool {
    let incompatible = |configs: &[&Config]| {
        let mut pairs =
            (0..).zip(configs).flat_map(|(i, a)| configs[i..].iter().map(move |b| (a, b)));
        pairs.any(|(a, b)| !accept_each_other(a, b))
    };
    // The settings are nearly always compatible, so the hosts rarely need to be scanned.
    incompatible(&cluster.configs.iter().collect::<Vec<_>>()) && {
        let used: BTreeSet<u16> = cluster.hosts.iter().map(Host::config).collect();
        incompatible(&used.into_iter().map(|c| &cluster.configs[c as usize]).collect::<Vec<_>>())
    }
}

/// Returns whether two slots can exchange data.
fn can_communicate(cluster: &ClusterRef<'_>, a: Slot, b: Slot) -> bool {
    accept_each_other(cluster.config(a), cluster.config(b))
        && cluster.net.can_communicate(a, b, uses_udp(cluster, a) && uses_udp(cluster, b))
}

/// Returns whether a slot sends UDP packets. dskit sends its packets over TCP.
fn uses_udp(cluster: &ClusterRef<'_>, slot: Slot) -> bool {
    !cluster.hosts[slot.index()].refuses_sends()
        && cluster.config(slot).app.is_none_or(|app| app.kind != Kind::Ring)
}

/// Returns whether nodes with these settings accept each other's packets.
pub fn accept_each_other(a: &Config, b: &Config) -> bool {
    b.accepts(a.envelope()) && a.accepts(b.envelope())
}

impl Epoch {
    fn new(from: Time, sides: Arc<SideMap>, processes: &ProcessTable) -> Self {
        let count = sides.connected.0.len();
        let mut running = vec![0; count];
        if count > 0 {
            for slot in processes.running().iter() {
                running[sides.side(slot)] += 1;
            }
        }
        let mut epoch = Self { from, sides, running, partitioned: Arc::default() };
        epoch.partitioned = Arc::new(epoch.partitioned_pairs());
        epoch
    }

    /// Returns the pairs of sides that are connected neither directly nor through a third side with
    /// a running node.
    fn partitioned_pairs(&self) -> Pairs {
        let connected = &self.sides.connected.0;
        let running: FixedBitSet =
            (0..connected.len()).filter(|&side| self.running[side] > 0).collect();
        let mut partitioned = Pairs::new(connected.len());
        for (a, direct) in connected.iter().enumerate() {
            let relays = direct & &running;
            // The two sides are not connected, so neither can act as the relay.
            for b in (a..connected.len()).filter(|&b| !direct.contains(b)) {
                if relays.is_disjoint(&connected[b]) {
                    partitioned.insert(a, b);
                }
            }
        }
        partitioned
    }

    fn is_partitioned(&self, a: Slot, b: Slot) -> bool {
        !self.partitioned.0.is_empty()
            && self.partitioned.contains(self.sides.side(a), self.sides.side(b))
    }
}

/// Starts with no partitions.
impl Default for Reachability {
    fn default() -> Self {
        Self { epochs: vec![Epoch::default()], clusters: Vec::new() }
    }
}

impl Reachability {
    /// Creates the state for a plan, without partitions.
    pub fn new(plan: &Plan) -> Self {
        Self { clusters: plan.cluster.separate_clusters(), ..Self::default() }
    }

    /// Returns the number of the cluster that a slot belongs to.
    #[inline]
    pub fn cluster_of(&self, slot: Slot) -> u16 {
        self.clusters.get(slot.index()).copied().unwrap_or(0)
    }

    /// Returns whether the plan has clusters that are meant to stay separate.
    pub fn has_separate_clusters(&self) -> bool {
        !self.clusters.is_empty()
    }

    /// Returns the number of clusters.
    pub fn clusters(&self) -> u16 {
        self.clusters.iter().max().map_or(1, |last| last + 1)
    }

    /// Returns the slots that are partitioned from all of these `holders`, or `None` if there are no
    /// partitions.
    pub fn isolation(&self, holders: impl Iterator<Item = Slot>) -> Option<Box<Isolation>> {
        let Epoch { sides, partitioned, .. } =
            Some(self.current()).filter(|_| self.has_partitions())?;
        let mut counts = vec![0; partitioned.0.len()];
        holders.for_each(|slot| counts[sides.side(slot)] += 1);
        let (sides, partitioned, isolated) =
            (Arc::clone(sides), Arc::clone(partitioned), FixedBitSet::new());
        let mut isolation = Isolation { sides, partitioned, holders: counts, isolated };
        isolation.update();
        Some(Box::new(isolation))
    }

    fn current(&self) -> &Epoch {
        self.epochs.last().expect("there is always one")
    }

    /// Recomputes the sides. Returns `None` if they are unchanged.
    pub fn update(&mut self, cluster: &ClusterRef<'_>, processes: &ProcessTable) -> Option<()> {
        let sides = SideMap::compute(cluster);
        if sides == *self.current().sides {
            return None;
        }
        self.epochs.push(Epoch::new(cluster.now, Arc::new(sides), processes));
        Some(())
    }

    /// Adds `running` to the number of running processes on a slot's side. Returns whether this
    /// changes which slots are partitioned, because other slots reach each other through that side.
    pub fn add_processes(&mut self, slot: Slot, running: i32, now: Time) -> bool {
        let last = self.epochs.last_mut().expect("there is always one");
        if last.running.is_empty() {
            return false;
        }
        let side = last.sides.side(slot);
        let before = last.running[side] > 0;
        last.running[side] = last.running[side].wrapping_add_signed(running);
        if before != (last.running[side] > 0) {
            let partitioned = Arc::new(last.partitioned_pairs());
            if partitioned != last.partitioned {
                let next = Epoch { from: now, partitioned, ..last.clone() };
                self.epochs.push(next);
                return true;
            }
        }
        false
    }

    /// Returns whether there are sides, and so whether any slots may be partitioned.
    #[inline]
    pub fn has_partitions(&self) -> bool {
        !self.current().partitioned.0.is_empty()
    }

    /// Returns whether two slots are partitioned from each other.
    #[inline]
    pub fn is_partitioned(&self, a: Slot, b: Slot) -> bool {
        self.current().is_partitioned(a, b)
    }

    /// Returns whether a slot is partitioned from all running nodes.
    pub fn is_isolated(&self, slot: Slot) -> bool {
        let Epoch { sides, running, partitioned, .. } = self.current();
        let mut occupied = (0..running.len()).filter(|&side| running[side] > 0);
        self.has_partitions() && occupied.all(|side| partitioned.contains(sides.side(slot), side))
    }

    /// Returns whether a partition lasting at least `least` separated two slots at any time since
    /// `since`. An ongoing partition is measured up to `now`.
    pub fn was_partitioned_since(
        &self,
        a: Slot,
        b: Slot,
        since: Time,
        now: Time,
        least: Nanos,
    ) -> bool {
        if self.epochs.len() == 1 && !self.has_partitions() {
            return false;
        }
        // Walk backward from the latest epoch. `partition_end` is the end of the partition that the
        // epoch belongs to.
        let (mut epoch_end, mut partition_end) = (now, None);
        for epoch in self.epochs.iter().rev() {
            if epoch.is_partitioned(a, b) {
                if partition_end.is_none() && epoch_end < since {
                    return false;
                }
                if *partition_end.get_or_insert(epoch_end) - epoch.from >= least {
                    return true;
                }
            } else if epoch.from <= since {
                return false;
            } else {
                partition_end = None;
            }
            epoch_end = epoch.from;
        }
        false
    }

    /// Returns the total time that two slots have been partitioned since `since`.
    pub fn partition_duration(&self, a: Slot, b: Slot, since: Time, now: Time) -> Nanos {
        let (mut epoch_end, mut sum) = (now, 0);
        for epoch in self.epochs.iter().rev() {
            if epoch.is_partitioned(a, b) {
                sum += epoch_end.saturating_since(epoch.from.max(since));
            }
            if epoch.from <= since {
                break;
            }
            epoch_end = epoch.from;
        }
        sum
    }

    /// Returns whether a partition separates two of these slots that belong to the same cluster.
    pub fn separates(&self, slots: impl Iterator<Item = Slot>) -> bool {
        if !self.has_partitions() {
            return false;
        }
        // Two slots per cluster and side are enough to represent all pairs.
        let mut seen: BTreeMap<(u16, usize), u32> = BTreeMap::new();
        let mut representatives: Vec<Slot> = Vec::new();
        for slot in slots {
            let count = seen.entry((self.cluster_of(slot), self.sides().side(slot))).or_default();
            *count += 1;
            if *count <= 2 {
                let same_cluster = |other| self.cluster_of(other) == self.cluster_of(slot);
                if representatives.iter().any(|&o| same_cluster(o) && self.is_partitioned(o, slot))
                {
                    return true;
                }
                representatives.push(slot);
            }
        }
        false
    }

    /// Returns when the current epoch began.
    pub fn changed_at(&self) -> Time {
        self.current().from
    }

    /// Returns the current sides.
    pub fn sides(&self) -> &SideMap {
        &self.current().sides
    }

    /// Returns the index of the current epoch.
    pub fn epoch(&self) -> usize {
        self.epochs.len() - 1
    }

    /// Returns a slot's side in each epoch from `epoch - 1` on, followed by its cluster. `epoch` must
    /// be at least 1.
    pub fn sides_since(&self, epoch: usize, slot: Slot) -> Vec<usize> {
        let sides = self.epochs[epoch - 1..].iter().map(|epoch| epoch.sides.side(slot));
        sides.chain([self.cluster_of(slot).into()]).collect()
    }

    /// Returns whether two partitioned slots were reconnected at the start of an epoch and have
    /// stayed connected since.
    pub fn are_reconnected(&self, epoch: usize, a: Slot, b: Slot) -> bool {
        epoch > 0
            && self.cluster_of(a) == self.cluster_of(b)
            && self.epochs[epoch - 1].is_partitioned(a, b)
            && self.epochs[epoch..].iter().all(|epoch| !epoch.is_partitioned(a, b))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds an epoch with four slots, each on its own side. The pairs in `open` can exchange
    /// datagrams.
    fn epoch(from: Time, open: &[(usize, usize)], runs: [u32; 4]) -> Epoch {
        let mut pairs = Pairs::new(4);
        for &(a, b) in open {
            pairs.insert(a, b);
        }
        let sides = Arc::new(SideMap { by_slot: vec![0, 1, 2, 3], connected: pairs });
        let mut epoch = Epoch { from, sides, running: runs.to_vec(), partitioned: Arc::default() };
        epoch.partitioned = Arc::new(epoch.partitioned_pairs());
        epoch
    }

    #[test]
    fn a_running_third_node_connects_two_others() {
        let open = [(0, 1), (1, 2), (2, 3)];
        let partitioned = |runs| {
            epoch(Time::ZERO, &open, runs)
                .partitioned
                .iter()
                .filter(|(a, b)| a != b)
                .collect::<Vec<_>>()
        };
        assert_eq!(
            partitioned([1; 4]),
            [(0, 3)],
            "a path through two intermediate nodes must not count"
        );
        assert_eq!(
            partitioned([1, 0, 1, 1]),
            [(0, 2), (0, 3)],
            "a stopped node must not connect other nodes"
        );
    }

    #[test]
    fn a_side_without_processes_does_not_connect_other_sides() {
        let mut reach = Reachability {
            epochs: vec![epoch(Time::ZERO, &[(0, 1), (1, 2), (2, 3)], [1; 4])],
            ..Default::default()
        };
        assert!(!reach.is_partitioned(Slot(0), Slot(2)) && reach.separates(Slot::all(4)));
        assert!(reach.add_processes(Slot(1), -1, Time(50)));
        assert!(reach.is_partitioned(Slot(0), Slot(2)));
        assert!(
            reach.add_processes(Slot(1), 1, Time(70)) && !reach.add_processes(Slot(1), 1, Time(80))
        );
        let joined = |a, b| reach.are_reconnected(reach.epoch(), Slot(a), Slot(b));
        assert!(!reach.is_partitioned(Slot(0), Slot(2)) && joined(0, 2) && !joined(0, 3));
    }

    #[test]
    fn a_partition_counts_only_if_it_is_long_and_recent_enough() {
        let all = [(0, 1), (0, 2), (0, 3), (1, 2), (1, 3), (2, 3)];
        let epochs = [(0, &all[..]), (100, &all[3..]), (130, &all[5..]), (160, &all[..])];
        let reach = Reachability {
            epochs: epochs.map(|(from, open)| epoch(Time(from), open, [1; 4])).into(),
            ..Default::default()
        };
        let since = |since, least| {
            reach.was_partitioned_since(Slot(0), Slot(1), Time(since), Time(200), least)
        };
        assert!(
            since(120, 60) && !since(120, 61),
            "the duration must be measured from the start of the partition"
        );
        assert!(since(159, 60) && !since(161, 1) && since(0, 60));
        let was_partitioned =
            |least| reach.was_partitioned_since(Slot(1), Slot(2), Time::ZERO, Time(200), least);
        assert!(was_partitioned(30) && !was_partitioned(31));
    }

    #[test]
    fn partition_durations_are_summed() {
        let all = [(0, 1), (0, 2), (0, 3), (1, 2), (1, 3), (2, 3)];
        let epochs = [(0, &all[..]), (100, &all[3..]), (130, &all[..]), (160, &all[5..])];
        let reach = Reachability {
            epochs: epochs.map(|(from, open)| epoch(Time(from), open, [1; 4])).into(),
            ..Default::default()
        };
        let partitioned =
            |since| reach.partition_duration(Slot(0), Slot(1), Time(since), Time(200));
        assert_eq!([0, 110, 140, 170, 200].map(partitioned), [70, 60, 40, 30, 0]);
    }
}
