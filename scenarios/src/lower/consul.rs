//! Reads `cluster.consul` and `cluster.nomad`: which nodes are servers, and the agents' settings.

use wavetank_protocol::consul::{Config, Product, Version};
use wavetank_sim_core::plan::{Cluster, Servers, SlotSet};

use crate::{
    keys::{DURATION, Key, Keys, ValueType, keys},
    read::{Duration, Fields, Value},
    resolved::ResolvedValue,
};

/// The maximum number of servers.
const MAX_SERVERS: u32 = 64;

const COMMON: &[Key] = keys! {
    "version" otherwise "the newest release": ValueType::Definition("scalar"), "Release whose behavior is simulated, such as `\"1.7.3\"`.";
    "servers" required "3": ValueType::Definition("scalars"), "Number of servers, which are the first nodes. With `groups`, the name of the server group or a list of names.";
    "raft_multiplier" otherwise "Consul: 5, Nomad: 1": ValueType::Number(1, 10), "Scales Raft's heartbeat timeout (1s), election timeout (1s) and leader lease (500ms).";
    "bootstrap_expect" otherwise "the servers that run at the start": ValueType::Number(0, 64), "Number of servers that form a new cluster. With 0, a server waits to be added.";
    "pre_vote" otherwise "from `version`": ValueType::Flag, "Whether a candidate asks for pre-votes before it raises its term.";
    "cleanup_dead_servers" default "true": ValueType::Flag, "Whether autopilot removes failed servers from Raft.";
    "min_quorum" default "0": ValueType::Number(0, 64), "Number of voters below which autopilot removes no server.";
    "last_contact_threshold" default "200ms": DURATION, "Longest time without contact to the leader for a healthy server.";
    "server_stabilization_time" default "10s": DURATION, "Time for which a new server must be healthy before it becomes a voter.";
    "rpc_hold_timeout" otherwise "Consul: `7s`, Nomad: `5s`": DURATION, "Time for which a request waits for a leader.";
    "writers" default "5": ValueType::Number(0, 1000), "Number of clients that write once per second to measure availability. Without clients, the servers write.";
};

const CONSUL_KEYS: &[Key] = keys! {
    "leave_drain_time" default "5s": DURATION, "Consul: time for which a leaving server refuses requests before it exits.";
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
    let version = fields.read("version", |value| version(value, product)).unwrap_or_else(|| {
        fields.put("version", ResolvedValue::Text(write(newest)));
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
        fields.or_value("raft_multiplier", product.raft_multiplier()),
    );
    let initial = slots.iter().filter(|slot| !cluster.locate(*slot).0.stopped).count();
    config.bootstrap_expect = fields.or_value("bootstrap_expect", initial as u64) as u32;
    // The resolved scenario leaves this to `version`, so that changing the version changes it.
    config.raft.pre_vote = fields.optional("pre_vote").unwrap_or(config.raft.pre_vote);
    config.cleanup_dead_servers = fields.or_default("cleanup_dead_servers");
    config.min_quorum = fields.or_default::<u64>("min_quorum") as u32;
    config.last_contact_threshold = fields.or_default::<Duration>("last_contact_threshold").0;
    config.server_stabilization_time = fields.or_default::<Duration>("server_stabilization_time").0;
    config.rpc_hold_timeout =
        fields.or_value("rpc_hold_timeout", Duration(config.rpc_hold_timeout)).0;
    let writers = fields.or_default::<u64>("writers") as u32;
    let mut time = |key| fields.or_default::<Duration>(key).0;
    match product {
        Product::Consul => config.leave_drain_time = time("leave_drain_time"),
        Product::Nomad => {
            // A client that sends heartbeats without a pause would stop the clock.
            config.min_heartbeat_ttl = time("min_heartbeat_ttl").max(1_000_000);
            config.heartbeat_grace = time("heartbeat_grace");
            config.failover_heartbeat_ttl = time("failover_heartbeat_ttl");
        }
    }
    Servers { slots, config, gossip_configs: gossip_configs(cluster), writers }
}

/// Adds a variant of each of the cluster's settings for servers, which never shut down over a name
/// conflict, and returns the variants' indexes.
fn gossip_configs(cluster: &mut Cluster) -> Vec<u16> {
    let variant = |index: usize| {
        let mut config = cluster.configs[index].clone();
        config.serf.iter_mut().for_each(|serf| serf.enable_name_conflict_resolution = false);
        let known = cluster.configs.iter().position(|other| *other == config);
        known.unwrap_or_else(|| {
            cluster.configs.push(config);
            cluster.configs.len() - 1
        }) as u16
    };
    let groups = cluster.groups.iter().map(|group| usize::from(group.config)).max();
    (0..=groups.unwrap_or(0)).map(variant).collect()
}

fn write((major, minor, patch): Version) -> String {
    format!("{major}.{minor}.{patch}")
}

fn version(value: &Value<'_>, product: Product) -> Option<(Version, ResolvedValue)> {
    let [oldest, newest] = product.versions();
    let text = value.node.text().unwrap_or_default();
    let numbers = text.trim_start_matches('v').split(['-', '+']).next().unwrap_or_default();
    let numbers: Option<Vec<u32>> = numbers.split('.').map(|number| number.parse().ok()).collect();
    let version = match numbers.as_deref() {
        Some(&[major, minor]) => (major, minor, 0),
        Some(&[major, minor, patch]) => (major, minor, patch),
        _ => return value.expected("a release such as `\"1.7.3\"`"),
    };
    if version < oldest {
        let label = format!("use {} or later", write(oldest));
        return value.reject("this release is too old to be simulated", label);
    }
    if (version.0, version.1) > (newest.0, newest.1) {
        let message = format!("{} is the latest release that Wavetank knows", write(newest));
        value.warn(message, "later changes in behavior may not be simulated");
    }
    Some((version, ResolvedValue::Text(write(version))))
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
