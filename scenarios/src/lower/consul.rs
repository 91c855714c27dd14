//! Reads `cluster.consul` and `cluster.nomad`: which nodes are servers, and the agents' settings.

use std::{cmp::Reverse, collections::BTreeMap};

use wavetank_applications::consul::{Config, Product, Version};
use wavetank_protocol::{Nanos, intern::index_or_push, time::MILLISECOND};
use wavetank_sim_core::{
    Slot,
    plan::{Applications, Cluster, Servers, SlotSet},
};

use super::config;
use crate::{
    keys::{DURATION, Key, Keys, ValueType, keys},
    presets,
    read::{Duration, Fields, Value},
    release::{Release, Software, version_text},
    resolved::ResolvedValue,
};

/// The maximum number of servers.
const MAX_SERVERS: u32 = 64;

const COMMON: &[Key] = keys! {
    "version" otherwise "the newest release": ValueType::Definition("scalar"), "Release whose behavior is simulated, such as `\"1.7.3\"`.";
    "servers" required "3": ValueType::Definition("scalars"), "Number of servers, which are the first nodes. With `groups`, the name of the server group or a list of names.";
    "raft_multiplier" otherwise "Consul: 5, Nomad: 1": ValueType::Number(1, 10), "Scales Raft's heartbeat timeout (1s), election timeout (1s) and leader lease (500ms).";
    "bootstrap_expect" otherwise "the servers with which the datacenter starts": ValueType::Number(0, 64), "Number of servers that form a new cluster. With 0, a server waits to be added.";
    "pre_vote" otherwise "from `version`": ValueType::Flag, "Whether a candidate asks for pre-votes before it raises its term.";
    "cleanup_dead_servers" default "true": ValueType::Flag, "Whether autopilot removes failed servers from Raft.";
    "min_quorum" default "0": ValueType::Number(0, 64), "Number of voters below which autopilot removes no server.";
    "last_contact_threshold" default "200ms": DURATION, "Longest time without contact to the leader for a healthy server.";
    "server_stabilization_time" default "10s": DURATION, "Time for which a new server must be healthy before it becomes a voter.";
    "rpc_hold_timeout" otherwise "Consul: `7s`, Nomad: `5s`": DURATION, "Time for which a request waits for a leader.";
    "raft_snapshot_interval" otherwise "Consul: `30s`, Nomad: `2m`": DURATION, "A server checks whether to take a snapshot every one to two of these intervals.";
    "raft_snapshot_threshold" otherwise "Consul: 16384, Nomad: 8192": ValueType::Number(1, 1 << 32), "Number of new log entries from which a server takes a snapshot.";
    "raft_trailing_logs" default "10240": ValueType::Number(0, 1 << 32), "Number of log entries that a server keeps after a snapshot. A follower that is further behind needs the snapshot.";
    "snapshot_time" default "0s": DURATION, "Time to send and restore a snapshot, which depends on the size of the state.";
    "write_rate" default "0": ValueType::Number(0, 10_000), "Writes per second that fill the log, in addition to those of the `writers`.";
    "writers" default "5": ValueType::Number(0, 1000), "Number of clients per datacenter that write once per second to measure availability. Without clients, the servers write.";
};

const CONSUL_KEYS: &[Key] = keys! {
    "leave_drain_time" otherwise "`5s`": DURATION, "Consul: time for which a leaving server refuses requests before it exits.";
    "gossip_wan" otherwise "the preset `consul-wan`": ValueType::Definition("config"), "Consul: settings of the WAN pool, which joins the servers of all datacenters.";
    "write_to" otherwise "their own": ValueType::Definition("scalar"), "Consul: the datacenter that all `writers` write to.";
};

const NOMAD_KEYS: &[Key] = keys! {
    "min_heartbeat_ttl" default "10s": DURATION, "Nomad: shortest time between a client's heartbeats.";
    "heartbeat_grace" default "10s": DURATION, "Nomad: time by which a heartbeat may be late.";
    "failover_heartbeat_ttl" default "5m": DURATION, "Nomad: time that a new leader gives every client for its first heartbeat.";
};

pub(crate) const BOTH: Keys = &[COMMON, CONSUL_KEYS, NOMAD_KEYS];
pub(crate) const CONSUL: Keys = &[COMMON, CONSUL_KEYS];
pub(crate) const NOMAD: Keys = &[COMMON, NOMAD_KEYS];

/// Reads the product's section, if there is one, and adds the servers to the cluster.
pub(super) fn read(fields: &mut Fields<'_>, preset: &str, cluster: &mut Cluster) {
    let has_groups = fields.has("groups");
    for (key, product, needed) in
        [("consul", Product::Consul, "consul-lan"), ("nomad", Product::Nomad, "nomad")]
    {
        if !fields.has(key) {
            continue;
        }
        if preset != needed {
            let message = format!("`{key}` requires the preset `{needed}`");
            fields.at_key(key).error(message, format!("set `preset: {needed}`"));
        }
        cluster.servers =
            Some(fields.map(key, |fields| servers(fields, product, has_groups, cluster)));
    }
}

fn servers(
    fields: &mut Fields<'_>,
    product: Product,
    has_groups: bool,
    cluster: &mut Cluster,
) -> Servers {
    let [_, newest] = product.versions();
    let version =
        fields.read("version", |value| version(value, product, cluster)).unwrap_or_else(|| {
            fields.put("version", ResolvedValue::Text(version_text(newest)));
            newest
        });
    let slots = fields.required_value("servers").and_then(|_| {
        fields.read("servers", |value| {
            if has_groups { groups(value, cluster) } else { count(value, cluster) }
        })
    });
    let slots = slots.unwrap_or_else(|| SlotSet::range(0, 1));
    let mut config = Config::new(
        product,
        version,
        fields.or_value("raft_multiplier", product.raft_multiplier(version)),
    );
    let bootstrap_expect = fields.optional::<u64>("bootstrap_expect").map(|count| count as u32);
    // The resolved scenario leaves this to `version`, so that changing the version changes it.
    config.raft.pre_vote = fields.optional("pre_vote").unwrap_or(config.raft.pre_vote);
    config.cleanup_dead_servers = fields.or_default("cleanup_dead_servers");
    config.min_quorum = fields.or_default::<u64>("min_quorum") as u32;
    config.last_contact_threshold = fields.or_default::<Duration>("last_contact_threshold").0;
    config.server_stabilization_time = fields.or_default::<Duration>("server_stabilization_time").0;
    config.rpc_hold_timeout = release_time(fields, "rpc_hold_timeout", config.rpc_hold_timeout);
    let raft = &mut config.raft;
    // Without a pause between two checks, the clock would stop.
    let interval = fields.or_value("raft_snapshot_interval", Duration(raft.snapshot_interval));
    raft.snapshot_interval = interval.0.max(MILLISECOND);
    raft.snapshot_threshold = fields.or_value("raft_snapshot_threshold", raft.snapshot_threshold);
    raft.trailing_logs = fields.or_default("raft_trailing_logs");
    raft.snapshot_time = fields.or_default::<Duration>("snapshot_time").0;
    config.write_rate = fields.or_default::<u64>("write_rate") as u32;
    let writers = fields.or_default::<u64>("writers") as u32;
    let (mut wan, mut write_to) = (None, None);
    match product {
        Product::Consul => {
            config.leave_drain_time =
                release_time(fields, "leave_drain_time", config.leave_drain_time);
            cluster.datacenters = datacenters(fields, cluster, &slots);
            write_to = fields.read("write_to", |value| {
                let (name, index) =
                    value.word(cluster.datacenters.iter().map(String::as_str).zip(0..))?;
                Some((index, ResolvedValue::Text(name.to_owned())))
            });
            wan = Some(wan_config(fields, cluster));
            // `LeavePropagateDelay` came with release 1.0.
            for config in cluster.configs.iter_mut().chain(&mut wan).filter(|_| version < (1, 0, 0))
            {
                config.serf.iter_mut().for_each(|serf| serf.leave_propagate_delay = 0);
            }
        }
        Product::Nomad => {
            cluster.members = Some(slots.clone());
            let mut time = |key| fields.or_default::<Duration>(key).0;
            // A client that sends heartbeats without a pause would stop the clock.
            config.min_heartbeat_ttl = time("min_heartbeat_ttl").max(MILLISECOND);
            config.heartbeat_grace = time("heartbeat_grace");
            config.failover_heartbeat_ttl = time("failover_heartbeat_ttl");
        }
    }
    let gossip_configs = gossip_configs(cluster);
    let applications = Applications::default();
    Servers {
        slots,
        config,
        bootstrap_expect,
        gossip_configs,
        wan,
        writers,
        write_to,
        applications,
    }
}

/// Reads a duration whose default depends on `version`.
fn release_time(fields: &mut Fields<'_>, key: &'static str, default: Nanos) -> Nanos {
    fields.or_value(key, Duration(default)).0
}

/// Returns the names of the datacenters, largest first. Each must have a server.
fn datacenters(fields: &Fields<'_>, cluster: &Cluster, servers: &SlotSet) -> Vec<String> {
    let mut sizes: BTreeMap<&str, (u32, bool)> = BTreeMap::new();
    let mut first = 0;
    for group in &cluster.groups {
        let (size, has_server) = sizes.entry(group.datacenter()).or_default();
        *has_server |= servers.contains(Slot(first));
        (*size, first) = (*size + group.nodes, first + group.nodes);
    }
    if let Some((name, _)) =
        sizes.iter().find(|(_, (_, has_server))| !has_server && sizes.len() > 1)
    {
        let help = "list one of its groups here; groups without a `datacenter` label are in `dc1`";
        fields.at("servers").error(format!("datacenter `{name}` has no servers"), help);
    }
    let mut names: Vec<&str> = sizes.keys().copied().collect();
    names.sort_by_key(|name| Reverse(sizes[name].0));
    names.into_iter().map(str::to_owned).collect()
}

/// Returns the settings of the WAN pool, which shares the LAN pool's keys and memberlist release.
fn wan_config(fields: &mut Fields<'_>, cluster: &Cluster) -> wavetank_applications::Config {
    let mut wan = presets::get("consul-wan").expect("a built-in preset").config.clone();
    (wan.encryption, wan.compat) = (cluster.configs[0].encryption, cluster.configs[0].compat);
    let Some(patch) = fields.value("gossip_wan").map(|value| config::read(&value)) else {
        return wan;
    };
    let wan = patch.apply_to(&wan);
    fields.put("gossip_wan", ResolvedValue::Map(patch.resolved));
    wan
}

/// Adds a variant of each of the cluster's settings for servers, which never shut down over a name
/// conflict, and returns the variants' indexes.
fn gossip_configs(cluster: &mut Cluster) -> Vec<u16> {
    let variant = |index: usize| {
        let mut config = cluster.configs[index].clone();
        config.serf.iter_mut().for_each(|serf| serf.enable_name_conflict_resolution = false);
        index_or_push(&mut cluster.configs, config) as u16
    };
    let groups = cluster.groups.iter().map(|group| usize::from(group.config)).max();
    (0..=groups.unwrap_or(0)).map(variant).collect()
}

/// Reads `version`. A release that is too old stands for the oldest simulated one.
fn version(
    value: &Value<'_>,
    product: Product,
    cluster: &Cluster,
) -> Option<(Version, ResolvedValue)> {
    let software = match product {
        Product::Consul => Software::Consul,
        Product::Nomad => Software::Nomad,
    };
    let text = value.node.text().unwrap_or_default();
    let Some(release) = Release::parse(text, software).filter(|_| text.contains('.')) else {
        return value.expected("a release such as `\"1.7.3\"`");
    };
    release.warn_if_not_simulated(value, text, &cluster.configs[0]);
    let [oldest, _] = product.versions();
    Some((release.version.max(oldest), ResolvedValue::Text(version_text(release.version))))
}

fn count(value: &Value<'_>, cluster: &Cluster) -> Option<(SlotSet, ResolvedValue)> {
    let Some(count) = value.node.text().and_then(|text| text.parse::<u32>().ok()) else {
        return value.expected("the number of servers; a group name requires `groups`");
    };
    let most = cluster.slots().min(MAX_SERVERS);
    value
        .check_bounds(count.into(), (1, most.into()))
        .then(|| (SlotSet::range(0, count), ResolvedValue::Plain(count.to_string())))
}

fn groups(value: &Value<'_>, cluster: &Cluster) -> Option<(SlotSet, ResolvedValue)> {
    let mut names = Vec::new();
    for item in value.one_or_more() {
        let name = item.node.text().unwrap_or_default();
        if cluster.groups.iter().all(|group| group.name != name) {
            let known = cluster.groups.iter().map(|group| group.name.as_str());
            item.unknown_word_error("expected the name of the server group", name, known);
            return None;
        }
        names.push(name.to_owned());
    }
    let slots = cluster.each_slot().filter(|(_, group, _)| names.contains(&group.name));
    let slots = SlotSet::from_slots(slots.map(|(slot, ..)| slot));
    if !(1..=MAX_SERVERS).contains(&slots.len()) {
        return value.reject(format!("expected 1 to {MAX_SERVERS} servers"), "");
    }
    Some((slots, ResolvedValue::List(names.into_iter().map(ResolvedValue::Text).collect())))
}
