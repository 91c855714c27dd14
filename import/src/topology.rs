//! Combines the facts about nodes into groups, and the coordinates into latencies.

use std::collections::{BTreeMap, BTreeSet};

use wavetank::{
    config_files::Product, protocol::Nanos, reports::units::plural, scenarios::apportion,
};

use crate::inventory::{Coordinate, Inventory, NodeId, Topic, most_common};

/// The number of services that a scenario gets. Each adds DNS queries to every run.
pub const MAX_SERVICES: usize = 3;
/// The number of groups above which a scenario gets fewer services.
const MAX_GROUPS: usize = 24;
/// The number of servers above which a count is not believed.
const MAX_SERVERS: u32 = 100_000;
/// The number of coordinates per zone that a latency is computed from.
const MAX_COORDINATES: usize = 100;

/// What the nodes of a group have in common.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct GroupKey {
    pub datacenter: String,
    pub is_client: bool,
    /// The imported services that run on the nodes.
    pub services: Vec<String>,
    pub zone: Option<String>,
}

/// The nodes of a cluster.
#[derive(Clone, Debug)]
pub struct Topology {
    /// The datacenter that the inputs come from.
    pub local: String,
    /// The number of nodes of each kind.
    pub groups: BTreeMap<GroupKey, u32>,
    /// The inputs that state the numbers.
    pub sources: Vec<String>,
    /// The number of services with a known instance, including those that are not imported.
    pub services: usize,
    /// Whether the clients in `groups` are known not to be servers.
    has_roles: bool,
}

impl Topology {
    /// Counts the nodes that the inputs list, and adds those that they only count.
    pub fn new(inventory: &Inventory, product: Product, warnings: &mut Vec<String>) -> Self {
        let ids = || inventory.members.keys().chain(&inventory.catalog).map(|id| id.0.clone());
        let listed = inventory.listed.iter().find(|name| !name.is_empty()).cloned();
        let local = inventory.datacenter.clone().or(listed);
        let local = local.or_else(|| most_common(ids().filter(|name| !name.is_empty())));
        let local = local.unwrap_or_default();
        let nodes = nodes(inventory, product, &local, warnings);

        let mut services: Vec<_> = inventory
            .services
            .iter()
            .filter(|(name, service)| {
                !service.nodes.is_empty() && *name != "consul" && !name.ends_with("-sidecar-proxy")
            })
            .collect();
        services.sort_by_key(|(_, service)| std::cmp::Reverse(service.nodes.len()));
        let grouped = |most: usize| {
            let mut groups = BTreeMap::new();
            for (id, is_server) in &nodes {
                let own = services.iter().take(most);
                let own = own.filter(|(_, service)| id.0 == local && service.nodes.contains(&id.1));
                let key = GroupKey {
                    services: own.map(|(name, _)| (*name).clone()).collect(),
                    zone: inventory.zones.get(id).cloned(),
                    is_client: !is_server,
                    datacenter: if id.0.is_empty() { local.clone() } else { id.0.clone() },
                };
                *groups.entry(key).or_default() += 1;
            }
            groups
        };
        let few = (2..=MAX_SERVICES).rev().map(grouped).find(|all| all.len() <= MAX_GROUPS);
        let groups = few.unwrap_or_else(|| grouped(1));
        let mut sources = inventory.lists.clone();
        if inventory.listed.is_empty() {
            sources.extend(inventory.sources.get(&Topic::Catalog).cloned());
        }
        let has_roles = product != Product::Consul || inventory.listed.contains(&local);
        let mut topology = Self { local, groups, sources, services: services.len(), has_roles };
        if let Some((servers, source)) = &inventory.servers {
            warnings.extend(topology.fill_servers(*servers, source));
        }
        if let Some((size, source)) = &inventory.size {
            let known = topology.count_local(|_| true);
            topology.fill(*size, source);
            if known < *size && inventory.listed.contains(&topology.local) {
                warnings.push(format!(
                    "The member list lacks {} of the {size} nodes that {source} counts, probably \
                     because of ACLs. Their zones and services are unknown.",
                    size - known
                ));
            } else if known > *size && !inventory.members.values().any(|m| m.has_failed) {
                warnings.push(format!(
                    "The inputs name {known} nodes, but {source} counts {size}. Check that all \
                     inputs come from the same cluster and time."
                ));
            }
        }
        topology
    }

    /// Returns whether there are several datacenters.
    pub fn is_federated(&self) -> bool {
        self.groups.keys().any(|kind| kind.datacenter != self.local)
    }

    /// Returns the number of nodes in the local datacenter that match.
    pub fn count_local(&self, matches: impl Fn(&GroupKey) -> bool) -> u32 {
        self.count(|kind| kind.datacenter == self.local && matches(kind))
    }

    /// Returns the number of nodes that match.
    pub fn count(&self, matches: impl Fn(&GroupKey) -> bool) -> u32 {
        self.groups.iter().filter(|(kind, _)| matches(kind)).map(|(_, nodes)| nodes).sum()
    }

    fn add(&mut self, key: GroupKey, nodes: u32, source: &str) {
        *self.groups.entry(GroupKey { datacenter: self.local.clone(), ..key }).or_default() +=
            nodes;
        self.groups.retain(|_, size| *size > 0);
        let is_new = nodes > 0 && !self.sources.iter().any(|known| known == source);
        self.sources.extend(is_new.then(|| source.to_owned()));
    }

    /// Adds unnamed clients until the local datacenter has `wanted` nodes.
    pub fn fill(&mut self, wanted: u32, source: &str) {
        let missing = wanted.saturating_sub(self.count_local(|_| true));
        self.add(GroupKey { is_client: true, ..GroupKey::default() }, missing, source);
    }

    /// Adds servers until the local datacenter has `wanted`. Consul's catalog lists the servers
    /// without their role, so they replace clients, evenly across the zones, with a warning.
    pub fn fill_servers(&mut self, wanted: u32, source: &str) -> Option<String> {
        let mut is_guessed = false;
        for _ in self.count_local(|key| !key.is_client)..wanted.min(MAX_SERVERS) {
            let servers = |zone| self.count_local(|key| !key.is_client && key.zone == zone);
            let clients = self.groups.keys().filter(|k| k.is_client && k.datacenter == self.local);
            let client = clients.min_by_key(|key| (key.services.len(), servers(key.zone.clone())));
            let client = client.filter(|_| !self.has_roles).cloned().unwrap_or_default();
            is_guessed |= client.zone.is_some();
            self.groups
                .entry(client.clone())
                .and_modify(|size| *size -= u32::from(client.is_client));
            self.add(GroupKey { is_client: false, ..client }, 1, source);
        }
        is_guessed
            .then(|| "The servers' zones are a guess. Add the output of `consul members`.".into())
    }

    /// Spreads dskit's ring instances over three zones if they have none. Returns whether it did.
    pub fn assume_zones(&mut self) -> bool {
        let has_ring = self.groups.keys().any(|key| !key.is_client);
        let key = GroupKey {
            datacenter: self.local.clone(),
            is_client: !has_ring,
            ..GroupKey::default()
        };
        let Some(&nodes) = self.groups.get(&key).filter(|nodes| **nodes >= 3) else { return false };
        self.groups.remove(&key);
        for (zone, nodes) in ["a", "b", "c"].into_iter().zip(apportion(&[1; 3], nodes)) {
            self.groups.insert(GroupKey { zone: Some(zone.to_owned()), ..key.clone() }, nodes);
        }
        true
    }

    /// Scales the groups of local clients so that the datacenter has `nodes` nodes.
    pub fn resize(&mut self, nodes: u32) -> Result<(), String> {
        let servers = self.count_local(|key| !key.is_client);
        let is_scaled = |key: &GroupKey| key.datacenter == self.local && key.is_client;
        let sizes: Vec<_> = self.groups.iter_mut().filter(|(key, _)| is_scaled(key)).collect();
        let counts: Vec<u32> = sizes.iter().map(|(_, size)| **size).collect();
        let least = servers + counts.len() as u32;
        if nodes < least {
            return Err(format!(
                "--nodes must be at least {least}, to keep the servers and groups"
            ));
        }
        for ((_, size), new) in sizes.into_iter().zip(apportion(&counts, nodes - servers)) {
            *size = new;
        }
        self.sources.push("--nodes".to_owned());
        self.fill(nodes, "--nodes");
        Ok(())
    }

    /// Returns the one-way latency within a zone and between each pair of zones.
    pub fn latencies(&self, inventory: &Inventory) -> (Option<Nanos>, Vec<([String; 2], Nanos)>) {
        let mut zones: BTreeMap<Option<&String>, Vec<Coordinate>> = BTreeMap::new();
        for (node, coordinate) in &inventory.coordinates {
            // The list does not name its datacenter, and each has its own coordinate system.
            let id = (self.local.clone(), node.clone());
            if inventory.members.contains_key(&id) || !inventory.listed.contains(&self.local) {
                zones.entry(inventory.zones.get(&id)).or_default().push(coordinate.clone());
            }
        }
        let within = zones.values().flat_map(|all| round_trips(all, all));
        let is_used = |zone: &String| self.groups.keys().any(|k| k.zone.as_ref() == Some(zone));
        let named =
            zones.iter().filter_map(|(zone, all)| Some((zone.filter(|z| is_used(z))?, all)));
        (one_way(within.collect()), between(&named.collect::<Vec<_>>()))
    }

    /// Returns the one-way latency between each pair of datacenters.
    pub fn wan_latencies(&self, inventory: &Inventory) -> Vec<([String; 2], Nanos)> {
        let is_used = |name: &String| self.groups.keys().any(|kind| kind.datacenter == *name);
        between(
            &inventory.wan_coordinates.iter().filter(|(name, _)| is_used(name)).collect::<Vec<_>>(),
        )
    }
}

/// Returns the nodes that the inputs name, and whether each is a server.
fn nodes(
    inventory: &Inventory,
    product: Product,
    local: &str,
    warnings: &mut Vec<String>,
) -> BTreeMap<NodeId, bool> {
    let (mut nodes, mut failed) = (BTreeMap::new(), [0, 0]);
    let mut regions = BTreeSet::new();
    for (id, member) in &inventory.members {
        let is_local = id.0 == local || id.0.is_empty();
        if product == Product::Nomad && !is_local {
            regions.insert(id.0.as_str());
            continue;
        }
        // A failed server still counts toward the quorum until it is removed from Raft.
        let is_peer = !is_local || inventory.peers.is_empty() || inventory.peers.contains(&id.1);
        let is_server = member.is_server && !(is_local && inventory.non_voters.contains(&id.1));
        let is_kept = is_server && (is_peer || product == Product::Nomad);
        if member.has_failed {
            failed[usize::from(is_kept)] += 1;
        }
        nodes.extend((is_kept || !member.has_failed).then(|| (id.clone(), is_server)));
    }
    let is_new = |id: &NodeId| !inventory.members.contains_key(id);
    if product == Product::Consul {
        // A list of Raft peers does not name its datacenter.
        let names: BTreeSet<_> = inventory.members.keys().map(|id| &id.1).collect();
        let peers = inventory.peers.iter().filter(|name| !names.contains(name));
        nodes.extend(peers.map(|name| ((local.to_owned(), name.clone()), true)));
    }
    for id in inventory.catalog.iter().filter(|id| is_new(id) && !inventory.listed.contains(&id.0))
    {
        if id.0 != local || !inventory.down.contains(&id.1) {
            nodes.entry(id.clone()).or_insert(false);
        }
    }
    if inventory.catalog.is_empty() && !inventory.listed.contains(local) {
        for name in &inventory.up {
            nodes.entry((local.to_owned(), name.clone())).or_insert(false);
        }
    }
    if !inventory.non_voters.is_empty() {
        let servers = plural(inventory.non_voters.len(), "server");
        warnings
            .push(format!("The cluster has {servers} without a vote. Only voters are servers."));
    }
    if failed[0] > 0 {
        warnings.push(format!("The scenario leaves out {}.", plural(failed[0], "failed node")));
    }
    if failed[1] > 0 {
        let servers = plural(
            failed[1],
            if product == Product::Dskit { "unhealthy instance" } else { "failed server" },
        );
        warnings
            .push(format!("The cluster has {servers}. In the scenario, all nodes are running."));
    }
    if !regions.is_empty() {
        let regions = plural(regions.len(), "other region");
        warnings
            .push(format!("The scenario has only the region {local}, and leaves out {regions}."));
    }
    let is_known = |name: &&String| {
        *name == local
            || inventory.listed.contains(*name)
            || inventory.catalog.iter().any(|id| id.0 == **name)
    };
    let datacenters: BTreeSet<&String> = nodes.keys().map(|id| &id.0).collect();
    for name in datacenters.into_iter().filter(|name| !is_known(name) && !name.is_empty()) {
        warnings.push(format!("The clients in {name} are unknown. Add its `consul members`."));
    }
    nodes
}

/// Returns the round-trip times between two sets of nodes, in seconds.
fn round_trips(from: &[Coordinate], to: &[Coordinate]) -> Vec<f64> {
    let [from, to] =
        [from, to].map(|all| all.iter().step_by(all.len().div_ceil(MAX_COORDINATES).max(1)));
    let pairs = from.flat_map(|a| to.clone().map(move |b| (a, b)));
    pairs.filter(|(a, b)| !std::ptr::eq(*a, *b)).map(|(a, b)| a.rtt(b)).collect()
}

/// Returns half of the median round-trip time, with two significant digits.
fn one_way(mut round_trips: Vec<f64>) -> Option<Nanos> {
    round_trips.sort_by(f64::total_cmp);
    let micros = (round_trips.get(round_trips.len() / 2)? * 5e5).clamp(10.0, 1e7) as u64;
    let step = 10_u64.pow(micros.ilog10() - 1);
    Some((micros + step / 2) / step * step * 1000)
}

fn between(places: &[(&String, &Vec<Coordinate>)]) -> Vec<([String; 2], Nanos)> {
    let pairs =
        places.iter().enumerate().flat_map(|(i, a)| places[i + 1..].iter().map(move |b| (a, b)));
    pairs
        .filter_map(|(a, b)| Some(([a.0.clone(), b.0.clone()], one_way(round_trips(a.1, b.1))?)))
        .collect()
}
