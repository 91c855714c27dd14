//! The cluster state reconstructed from a trace: running nodes, their views and their connectivity.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::line::{Line, names};

/// An entry in a node's member list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Record {
    /// `alive`, `suspect`, `dead` or `left`.
    pub status: String,
    /// The member's incarnation.
    pub incarnation: u64,
    /// Address of the member.
    pub address: String,
    /// The ID of the member's metadata.
    pub metadata: u64,
}

impl Record {
    /// Returns whether the member is marked dead or left.
    pub fn is_dead_or_left(&self) -> bool {
        self.status == "dead" || self.status == "left"
    }

    /// Returns whether the member is marked alive (not suspect).
    pub fn is_alive(&self) -> bool {
        self.status == "alive"
    }
}

/// A node in the scenario and its process.
#[derive(Clone, Debug, Default)]
pub struct Node {
    /// The name of the process.
    pub name: String,
    /// Whether the process is running.
    pub runs: bool,
    /// The process's start time, in nanoseconds.
    pub started: u64,
    /// Whether the process has started to leave.
    pub called_leave: bool,
    /// The probe timeout, in nanoseconds. Shorter partitions cannot fail this node's probes.
    pub probe_timeout: u64,
    /// The last `says` line, which has the settings in force.
    says: Option<Line>,
    /// Whether the node runs Serf.
    pub has_serf: bool,
    /// The node's address.
    pub address: String,
    /// The ID of the node's metadata.
    pub metadata: u64,
    /// The node's Serf tags.
    pub tags: BTreeMap<String, String>,
    /// The node's labels in the scenario.
    pub labels: BTreeMap<String, String>,
    /// The node's active faults.
    pub faults: BTreeSet<String>,
    /// The node's member list.
    pub records: BTreeMap<String, Record>,
    /// Each member's status in the node's Serf layer.
    pub statuses: BTreeMap<String, String>,
    /// The Docker networks that the node has joined.
    pub networks: BTreeSet<u64>,
}

/// The cluster state at one point in time.
#[derive(Clone, Debug, Default)]
pub struct World {
    /// The current time, in nanoseconds.
    pub now: u64,
    /// Whether the run has ended.
    pub has_ended: bool,
    /// The run's duration, in nanoseconds.
    pub duration: u64,
    /// The cluster's configured probe timeout, in nanoseconds.
    pub probe_timeout: u64,
    /// How the cluster starts.
    pub start: String,
    /// Whether some node of the scenario runs Serf.
    pub has_serf: bool,
    /// The application on top of memberlist other than Serf, or empty if there is none.
    pub application: String,
    /// The nodes, keyed by their scenario names.
    pub nodes: BTreeMap<String, Node>,
    /// The node that each name belongs to.
    names: BTreeMap<String, String>,
    /// The names of all processes that started, by node and time.
    started: BTreeMap<(String, u64), String>,
    /// Pairs of nodes that cannot communicate directly by UDP or TCP.
    apart: BTreeSet<(String, String)>,
    /// The nodes that each node is partitioned from, and the time from which that applies.
    partitions: Vec<(u64, BTreeMap<String, BTreeSet<String>>)>,
    /// The number of each node's cluster. Empty if there is only one cluster.
    clusters: BTreeMap<String, usize>,
    /// Expected round trips, in nanoseconds.
    pub round_trips: BTreeMap<(String, String), u64>,
    /// Whether the last settings change affects connectivity. The trace reports the new
    /// connectivity after the restarts.
    pub changes_partitions: bool,
    /// The timeline events at the current time.
    script: Vec<Line>,
}

impl World {
    /// Returns the node with this scenario name.
    ///
    /// # Panics
    ///
    /// Panics if the trace has not mentioned the node.
    pub fn node(&self, slot: &str) -> &Node {
        self.nodes.get(slot).unwrap_or_else(|| panic!("{slot} is not in the trace"))
    }

    /// Returns the running nodes and their scenario names.
    pub fn running(&self) -> impl Iterator<Item = (&String, &Node)> {
        self.nodes.iter().filter(|(_, node)| node.runs)
    }

    /// Returns the name that a node's process had at `time`.
    pub fn name_at(&self, slot: &str, time: u64) -> String {
        let until = (slot.to_owned(), 0)..=(slot.to_owned(), time);
        let last = self.started.range(until).next_back();
        last.map_or_else(|| slot.to_owned(), |(_, name)| name.clone())
    }

    /// Returns a node's entry for a member, if the node is running and has one.
    pub fn record(&self, slot: &str, member: &str) -> Option<&Record> {
        self.nodes.get(slot).filter(|node| node.runs)?.records.get(member)
    }

    /// Returns the node that owns a member name: the first to use it, or the one that lent it.
    pub fn owner(&self, member: &str) -> Option<&str> {
        self.names.get(member).map(String::as_str)
    }

    /// Returns the node that an entry refers to, matching both its name and its address.
    pub fn subject(&self, slot: &str, member: &str) -> Option<&str> {
        let record = self.nodes.get(slot)?.records.get(member);
        let is_meant = |node: &Node| {
            node.name == member && record.is_some_and(|record| record.address == node.address)
        };
        let bearer =
            self.nodes.iter().find(|(_, node)| is_meant(node)).map(|(name, _)| name.as_str());
        bearer.or_else(|| self.owner(member))
    }

    /// Returns whether a process uses a member's name at a different address than the one in this
    /// node's view.
    pub fn has_rival(&self, slot: &str, member: &str) -> bool {
        let held = self.nodes.get(slot).and_then(|node| node.records.get(member));
        let is_rival = |node: &Node| {
            node.name == member && held.is_some_and(|record| record.address != node.address)
        };
        self.running().any(|(_, node)| is_rival(node))
    }

    /// Returns the `says` line with a node's current settings.
    ///
    /// # Panics
    ///
    /// Panics if the node has never started.
    pub fn settings(&self, slot: &str) -> &Line {
        self.node(slot).says.as_ref().expect("a started node reports its settings")
    }

    /// Returns whether two nodes are meant to be in the same cluster.
    pub fn is_same_cluster(&self, a: &str, b: &str) -> bool {
        self.clusters.get(a) == self.clusters.get(b)
    }

    /// Returns whether two nodes are partitioned: they cannot communicate directly or through a
    /// third running node.
    pub fn is_partitioned(&self, a: &str, b: &str) -> bool {
        self.was_partitioned(a, b, self.now)
    }

    /// Returns whether two nodes were partitioned after all changes at `time`.
    pub fn was_partitioned(&self, a: &str, b: &str, time: u64) -> bool {
        let partitions = self.partitions.iter().rfind(|(from, _)| *from <= time);
        partitions
            .and_then(|(_, partitions)| partitions.get(a))
            .is_some_and(|others| others.contains(b))
    }

    /// Returns the times at which partitions may have started or ended.
    pub fn partition_changes(&self) -> impl Iterator<Item = u64> {
        self.partitions.iter().map(|(from, _)| *from)
    }

    /// Records the partitions after a change to the network or to the running nodes.
    fn update_partitions(&mut self) {
        let direct = |a: &String, b: &String| !self.apart.contains(&(a.clone(), b.clone()));
        let mut partitions: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for (a, b) in self.apart.iter().filter(|(a, b)| a != b) {
            if !self.running().any(|(c, _)| c != a && c != b && direct(a, c) && direct(c, b)) {
                partitions.entry(a.clone()).or_default().insert(b.clone());
            }
        }
        self.partitions.push((self.now, partitions));
    }

    /// Returns the last timeline event that applied one of these actions to a node at the current
    /// time.
    pub fn entry(&self, slot: &str, actions: &[&str]) -> Option<&Line> {
        let did = |line: &&Line| {
            actions.contains(&line.what()) && line.list("nodes").iter().any(|name| name == slot)
        };
        self.script.iter().rev().find(did)
    }

    /// Applies a line.
    pub fn apply(&mut self, line: &Line) {
        if line.time > self.now {
            self.script.clear();
        }
        self.now = line.time;
        match line.kind() {
            "run" => {
                self.duration = line.number("duration_ns");
                self.probe_timeout = line.number("probe_timeout_ns");
                line.text("start").clone_into(&mut self.start);
                self.has_serf = line.flag("serf");
                line.text("application").clone_into(&mut self.application);
                for (number, cluster) in line.list("clusters").iter().enumerate() {
                    let nodes = names(cluster.as_array().map_or(&[], Vec::as_slice));
                    self.clusters.extend(nodes.into_iter().map(|slot| (slot, number)));
                }
            }
            "process" => self.process(line),
            "state" => self.state(line),
            "reach" => self.reach(line),
            "script" => self.script.push(line.clone()),
            "serf" if line.what() == "status" => {
                let node = self.nodes.entry(line.slot().to_owned()).or_default();
                let about = line.text("about").to_owned();
                if line.text("new") == "none" {
                    node.statuses.remove(&about);
                } else {
                    node.statuses.insert(about, line.text("new").to_owned());
                }
            }
            "other" if matches!(line.what(), "network joined" | "network left") => {
                let networks = &mut self.nodes.entry(line.slot().to_owned()).or_default().networks;
                networks.remove(&line.number("number"));
                networks.extend((line.what() == "network joined").then(|| line.number("number")));
            }
            _ => {}
        }
        if line.has("apart") || line.is("process", "started") || line.is("process", "stopped") {
            self.update_partitions();
        }
    }

    fn process(&mut self, line: &Line) {
        let node = self.nodes.entry(line.slot().to_owned()).or_default();
        match line.what() {
            "started" => {
                let name = line.text("node").to_owned();
                let lent = line.has("name_of");
                let owner = if lent { line.text("name_of") } else { line.slot() };
                self.names.entry(name.clone()).or_insert_with(|| owner.to_owned());
                self.started.insert((line.slot().to_owned(), line.time), name.clone());
                // A pause is the only fault that ends with its process.
                let faults = std::mem::take(&mut node.faults);
                *node = Node { name, runs: true, started: line.time, faults, ..Node::default() };
            }
            "stopped" => node.runs = false,
            "says" => {
                line.text("address").clone_into(&mut node.address);
                node.metadata = line.number("metadata");
                node.probe_timeout = line.number("probe_timeout_ns");
                node.has_serf = line.flag("serf");
                node.tags = line.text_map("tags");
                node.labels = line.text_map("labels");
                node.says = Some(line.clone());
            }
            "leaves" => node.called_leave = true,
            "fault started" => drop(node.faults.insert(line.text("fault").to_owned())),
            "fault ended" => drop(node.faults.remove(line.text("fault"))),
            _ => {}
        }
    }

    fn state(&mut self, line: &Line) {
        if line.what() == "known to each other" {
            return self.acquaint(&line.names("nodes"));
        }
        let node = self.nodes.entry(line.slot().to_owned()).or_default();
        let about = line.text("about").to_owned();
        if line.text("new") == "unknown" {
            node.records.remove(&about);
            return;
        }
        let record = node.records.entry(about).or_default();
        line.text("new").clone_into(&mut record.status);
        record.incarnation = line.number("incarnation");
        if line.has("address") {
            line.text("address").clone_into(&mut record.address);
            record.metadata = line.number("metadata");
        }
    }

    /// Adds these nodes to each other's views.
    fn acquaint(&mut self, all: &[String]) {
        let known: Vec<(String, Record)> = all
            .iter()
            .map(|slot| {
                let node = self.node(slot);
                let (address, metadata) = (node.address.clone(), node.metadata);
                let status = "alive".to_owned();
                (node.name.clone(), Record { status, incarnation: 1, address, metadata })
            })
            .collect();
        for slot in all {
            let node = self.nodes.entry(slot.clone()).or_default();
            node.records = known.iter().cloned().collect();
            if node.has_serf {
                node.statuses =
                    known.iter().map(|(name, _)| (name.clone(), "alive".to_owned())).collect();
            }
        }
    }

    fn reach(&mut self, line: &Line) {
        let groups: Vec<Vec<String>> = line
            .list("groups")
            .iter()
            .map(|group| names(group.as_array().map_or(&[], Vec::as_slice)))
            .collect();
        let pairs = |i: usize, j: usize| {
            let (a, b) = (&groups[i], &groups[j]);
            a.iter().flat_map(|a| b.iter().map(move |b| (a.clone(), b.clone())))
        };
        if line.has("apart") {
            self.apart.clear();
            for pair in line.list("apart") {
                let [i, j] = [0, 1].map(|end| pair[end].as_u64().unwrap_or_default() as usize);
                self.apart.extend(pairs(i, j).chain(pairs(j, i)));
            }
        }
        for (i, row) in line.list("round_trips_ns").iter().enumerate() {
            for (j, span) in row.as_array().into_iter().flatten().enumerate() {
                let span = Value::as_u64(span).unwrap_or_default();
                self.round_trips.extend(pairs(i, j).map(|pair| (pair, span)));
            }
        }
    }
}
