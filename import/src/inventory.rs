//! The facts about a cluster's nodes, as the exports state them.

use std::collections::{BTreeMap, BTreeSet};

use wavetank::{config_files::Product, scenarios::Software};

/// A value and the name of the input that states it.
pub type Sourced<T> = Option<(T, String)>;

/// A datacenter and a node name. The datacenter is empty for products that have none.
pub type NodeId = (String, String);

/// An entry of a member list.
#[derive(Clone, Debug)]
pub struct Member {
    /// Whether the node is a Consul or Nomad server, or a dskit ring instance.
    pub is_server: bool,
    /// Whether the node has failed. Nodes that left are not recorded.
    pub has_failed: bool,
    /// The product's release, if the list states it.
    pub release: Sourced<String>,
}

/// A Consul service.
#[derive(Clone, Debug, Default)]
pub struct Service {
    /// The names of the nodes with an instance.
    pub nodes: BTreeSet<String>,
    /// The health check in scenario syntax.
    pub check: Option<String>,
    /// Whether the catalog states the check's timing.
    pub has_timing: bool,
}

/// A Vivaldi network coordinate (Serf's `coordinate.Coordinate`), in seconds.
#[derive(Clone, Debug)]
pub struct Coordinate {
    pub vector: Vec<f64>,
    pub height: f64,
    pub adjustment: f64,
}

impl Coordinate {
    /// Returns the estimated round-trip time in seconds, as Serf's `DistanceTo` does.
    pub fn rtt(&self, other: &Self) -> f64 {
        let squares = self.vector.iter().zip(&other.vector).map(|(a, b)| (a - b) * (a - b));
        let raw = squares.sum::<f64>().sqrt() + self.height + other.height;
        let adjusted = raw + self.adjustment + other.adjustment;
        if adjusted > 0.0 { adjusted } else { raw }
    }
}

/// What a fact is about, for naming its source.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Topic {
    Catalog,
    Zones,
    Coordinates,
    WanCoordinates,
    Services,
}

/// The facts about a cluster. Nodes that are given only by name are in the local datacenter.
#[derive(Debug, Default)]
pub struct Inventory {
    pub product: Sourced<Product>,
    /// The product among those that share dskit.
    pub software: Sourced<Software>,
    pub release: Sourced<String>,
    /// The datacenter of the agent that was asked.
    pub datacenter: Option<String>,
    pub members: BTreeMap<NodeId, Member>,
    /// The inputs that added to `members`.
    pub lists: Vec<String>,
    /// Whether the settings of a Consul server are known.
    pub has_server_settings: bool,
    /// The datacenters whose clients are in `members`.
    pub listed: BTreeSet<String>,
    /// The nodes in Consul's catalog that have an agent.
    pub catalog: BTreeSet<NodeId>,
    pub zones: BTreeMap<NodeId, String>,
    /// The nodes whose `serfHealth` check is critical.
    pub down: BTreeSet<String>,
    /// The nodes whose `serfHealth` check passes.
    pub up: BTreeSet<String>,
    /// The keys in the nodes' metadata.
    pub meta_keys: BTreeSet<String>,
    /// The servers in the Raft configuration that have no vote.
    pub non_voters: BTreeSet<String>,
    /// The voters in the Raft configuration.
    pub peers: BTreeSet<String>,
    /// The number of live nodes in the local datacenter.
    pub size: Sourced<u32>,
    /// The number of servers in the local datacenter.
    pub servers: Sourced<u32>,
    pub coordinates: BTreeMap<String, Coordinate>,
    /// The WAN coordinates of each datacenter's servers.
    pub wan_coordinates: BTreeMap<String, Vec<Coordinate>>,
    pub services: BTreeMap<String, Service>,
    /// The first input about each topic.
    pub sources: BTreeMap<Topic, String>,
}

impl Inventory {
    /// Records that the input `source` comes from `product`.
    pub fn identify(&mut self, product: Product, source: &str) -> Result<(), String> {
        match self.product.get_or_insert_with(|| (product, source.to_owned())) {
            (known, _) if *known == product => Ok(()),
            (known, other) => Err(mismatch(product.name(), known.name(), other == source, other)),
        }
    }

    /// Like [`Self::identify`], for one of the products that share dskit.
    pub fn identify_dskit(&mut self, software: Software, source: &str) -> Result<(), String> {
        self.identify(Product::Dskit, source)?;
        match self.software.get_or_insert_with(|| (software, source.to_owned())) {
            (known, _) if *known == software => Ok(()),
            (known, other) => Err(mismatch(software.name(), known.name(), other == source, other)),
        }
    }

    /// Records a server in the Raft configuration.
    pub fn add_peer(&mut self, name: &str, is_voter: bool, source: &str) {
        if is_voter { &mut self.peers } else { &mut self.non_voters }.insert(name.to_owned());
        self.cite(Topic::Catalog, source);
    }

    /// Records the source of a topic.
    pub fn cite(&mut self, topic: Topic, source: &str) {
        self.sources.entry(topic).or_insert_with(|| source.to_owned());
    }

    /// Returns the source of a topic, or an empty string.
    pub fn source(&self, topic: Topic) -> &str {
        self.sources.get(&topic).map_or("", String::as_str)
    }
}

fn mismatch(found: &str, known: &str, is_same_input: bool, other: &str) -> String {
    if is_same_input {
        format!("it has both {known} and {found}; choose one with `--product` or `--selector`")
    } else {
        format!("it comes from {found}, but {other} says {known}; import one cluster at a time")
    }
}

/// Returns the most common value. Ties go to the largest.
pub fn most_common<T: Ord>(values: impl IntoIterator<Item = T>) -> Option<T> {
    let mut counts = BTreeMap::new();
    for value in values {
        *counts.entry(value).or_insert(0_usize) += 1;
    }
    counts.into_iter().max_by_key(|(_, count)| *count).map(|(value, _)| value)
}
