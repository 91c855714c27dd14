//! Reads the `cluster` section: settings, groups, node names and initial state.

use std::collections::{BTreeMap, BTreeSet};

use wavetank_applications::Config;
use wavetank_protocol::intern::index_or_push;
use wavetank_sim_core::{
    Slot,
    plan::{Cluster, Group, Selector, SlotSet, Start},
};

use super::{
    config::{self, ConfigPatch},
    selector::{RESERVED, SelectorScope, index_in},
    tags::{self, Metadata},
};
use crate::{
    config_keys::Layer,
    go_names::{canonical_key, setting_names},
    keys::{DURATION, FIXED_SELECTOR, Key, Keys, ValueType, keys},
    presets::{self, PRESETS},
    problem::SourceSpan,
    read::{Duration, Fields, Value},
    resolved::ResolvedValue,
    yaml::{Node, NodeKind},
};

/// Maximum number of nodes in a scenario.
pub const MAX_NODES: u64 = 2_000_000;
/// Maximum number of groups.
pub(crate) const MAX_GROUPS: usize = 4096;
/// Maximum metadata size in bytes (`delegate.go: MetaMaxSize`).
pub(crate) const MAX_META: u64 = 512;
/// Up to this number of nodes, coordinates are computed by default.
pub const MAX_NODES_WITH_COORDINATES: u32 = 10_000;
/// Maximum node name length in bytes, so that every message fits in a packet.
const MAX_NAME_BYTES: usize = 128;

/// Keys allowed in both the cluster and a group. The group's values take precedence.
const NODE_KEYS: &[Key] = keys! {
    "names" default "{group}-{index}": ValueType::Text(""), "Node name pattern. `{group}` is the group name and `{index}` is the node's index, starting at 0.";
    "meta_bytes" otherwise "from the preset": ValueType::Number(0, MAX_META), "Metadata size per node in bytes. With Serf, it must be 0 or at least 8, and becomes one padded tag named `meta`.";
    "tags" otherwise "none": ValueType::Definition("tags"), "Serf: each node's tags. Replaces `meta_bytes` and the preset's metadata.";
};

pub(crate) const GROUP: Keys = &[
    keys! {
        "name" required "a": ValueType::Text(NAME_PATTERN), "Group name.";
        "nodes" required "40": ValueType::Number(1, MAX_NODES), "Number of nodes, including those that start later.";
        "labels" otherwise "none": ValueType::Definition("labels"), "Labels for selectors, such as zone, rack or role. They are never gossiped. Nodes with the same `service` label discover each other through DNS. With Consul servers, `datacenter` assigns the group to a datacenter.";
        "config": ValueType::Definition("config"), "Settings that override the cluster's.";
        "start": ValueType::Word(&["running", "stopped"]), "Initial state. Stopped nodes do not run until a `join` or `scale` starts them.";
    },
    NODE_KEYS,
];

pub(crate) const CLUSTER: Keys = &[
    keys! {
        "nodes" required "64": ValueType::Number(1, MAX_NODES), "Number of nodes, in a single group named `node`. Set either `nodes` or `groups`.";
        "groups": ValueType::Maps(GROUP), "Groups of nodes with their own settings, labels and names.";
        "preset" default "memberlist-lan": ValueType::Definition("preset"), "Default settings and metadata size for a product.";
        "config": ValueType::Definition("config"), "Settings that override the preset.";
        "config_files" otherwise "none": ValueType::Definition("names"), "The product's configuration files or directories, inside the scenario's directory. Later files override earlier ones, and the scenario's own keys override the files.";
        "start": ValueType::Word(&["converged", "empty", "joining"]), "Initial cluster state.";
        "started": ValueType::Word(&["apart", "together"]), "With `start: converged`: nodes that were started `together` run their push/pull syncs at similar times.";
        "join": ValueType::Map(&[JOIN]), "With `start: joining`: how nodes join.";
        "retry_join" otherwise "one join through running nodes": ValueType::Definition("retry-join"), "How a new process finds the cluster: a selector, a map, a list of maps, or `none`.";
        "address_bytes" otherwise "from the preset": ValueType::Definition("address-bytes"), "Encoded address size in bytes. memberlist's default bind address uses 16.";
        "coordinates" otherwise "`true` up to 10,000 nodes": ValueType::Flag, "Serf: whether to compute network coordinates. Acks are the same size either way.";
        "consul" otherwise "gossip only": ValueType::Map(super::consul::CONSUL), "Consul servers, with Raft and autopilot. Requires the preset `consul-lan`.";
        "nomad" otherwise "gossip only": ValueType::Map(super::consul::NOMAD), "Nomad servers and clients. Requires the preset `nomad`.";
        "real_agents" otherwise "any 16 agents": ValueType::Definition("real-agents"), "The real agents that may join under `wavetank serve`: a list of names, or a number of agents with any names. They form the group `real`.";
    },
    NODE_KEYS,
    config::NON_PLAIN_KEYS,
];

pub(crate) const JOIN: &[Key] = keys! {
    "via" otherwise "the first node": FIXED_SELECTOR, "Nodes to join through.";
    "every" default "50ms": DURATION, "Time between node starts.";
};

/// Pattern of names made of letters, digits, `.`, `_` and `-`. Dialects of regular expressions
/// differ in how they write letters, so this excludes the other ASCII characters.
const NAME_PATTERN: &str = r"^[^\x00-,/:-@\[-^`{-\x7f]+$";

/// Values other than settings that groups inherit from the cluster.
struct GroupDefaults {
    /// The pattern of node names.
    names: String,
    metadata: Metadata,
    /// Alertmanager's gossip fanout by service. Empty if the file sets `gossip_nodes`.
    gossip_nodes_by_service: BTreeMap<String, u32>,
}

/// Reads the section. Returns `None` after errors that would cause spurious selector errors.
pub(crate) fn read(value: &Value<'_>) -> Option<(Cluster, ResolvedValue)> {
    let mut fields = value.fields(CLUSTER, "a map")?;
    let cluster = cluster(&mut fields);
    // Reading may have stopped before it requested all valid keys.
    fields.allow(CLUSTER.iter().copied().flatten().map(|key| key.name));
    let resolved = fields.close_with_help(misplaced_setting_help);
    Some((cluster?, resolved))
}

/// Returns help for a setting that appears outside a `config` map.
pub(super) fn misplaced_setting_help(key: &str) -> Option<String> {
    let is_setting = setting_names().any(|name| name == canonical_key(key));
    is_setting.then(|| format!("move `{key}` under `cluster.config`"))
}

fn cluster(fields: &mut Fields<'_>) -> Option<Cluster> {
    // Opening a scenario file replaces this key with the settings in the files.
    if fields.has("config_files") {
        let label = "run the scenario from a file that has this key, or use `--config`";
        return fields.at_key("config_files").reject("files are not available here", label);
    }
    let preset = fields.word_of("preset", presets::names());
    fields.whole.cx.preset.set(preset);
    let preset = preset.unwrap_or(&PRESETS[0]);
    // `consul` and `consul-lan` resolve to the same scenario.
    if let Some((_, name)) = fields.resolved.iter_mut().find(|(key, _)| key == "preset") {
        *name = ResolvedValue::Plain(preset.name.to_owned());
    }
    let mut configs = vec![settings(fields, &preset.config)];
    let start = fields.word_of("start", fields.words("start"));
    let converged = start == Some("converged");
    let together = converged && fields.word("started", [false, true]);
    if !converged && fields.has("started") {
        let message = "`started` requires `start: converged`";
        fields.at_key("started").error(message, "remove this key or change `start`");
    }
    let names = fields.or_default::<String>("names");
    if !check_name_pattern(&fields.at("names"), &names) {
        return None;
    }
    let sizes = preset.announced_sizes;
    let address_bytes = fields.or_value("address_bytes", u64::from(sizes.address_bytes));
    if address_bytes != 4 && address_bytes != 16 {
        let at = fields.at("address_bytes");
        at.error("invalid address size", "expected `4` or `16`");
    }
    let preset_metadata = Metadata { meta_bytes: sizes.meta_bytes.into(), ..Metadata::default() };
    let metadata = Metadata::read(fields, &preset_metadata);
    let coordinates = fields.optional("coordinates");
    fields.check_layer("coordinates", Layer::Serf);
    let join = fields.value("join");
    let gossip_nodes_by_service = gossip_nodes_by_service(fields.whole.node);
    let groups =
        groups(fields, &GroupDefaults { names, metadata, gossip_nodes_by_service }, &mut configs)?;
    let mut cluster = Cluster {
        start: if start == Some("empty") { Start::Empty } else { Start::Converged { together } },
        groups,
        configs,
        address_bytes: address_bytes as u8,
        coordinates: true,
        servers: None,
        members: None,
        datacenters: Vec::new(),
        retry_joins: Vec::new(),
    };
    super::consul::read(fields, preset.name, &mut cluster);
    // Coordinates of different datacenters are unrelated, so their error would be meaningless.
    let is_usual = cluster.slots() <= MAX_NODES_WITH_COORDINATES && cluster.datacenters.len() < 2;
    cluster.coordinates = coordinates.unwrap_or(is_usual);
    cluster.retry_joins = fields
        .read("retry_join", |value| super::retry_join::read(value, &cluster))
        .unwrap_or_default();
    match (start, join) {
        (Some("joining"), _) => cluster.start = joining(fields, &cluster),
        (Some(_), Some(join)) => {
            let message = "`join` requires `start: joining`";
            join.error(message, "remove `join` or change `start`");
        }
        _ => {}
    }
    warn_unusual(&fields.whole, &cluster, &preset.config);
    warn_shadowed_settings(&fields.whole);
    super::real_agents::read(fields, &mut cluster)?;
    Some(cluster)
}

/// Returns the preset's settings (`base`) with `config` and the cluster's structured settings
/// applied.
fn settings(fields: &mut Fields<'_>, base: &Config) -> Config {
    let mut patch = fields.value("config").map(|config| config::read(&config)).unwrap_or_default();
    let mut beside = ConfigPatch::default();
    config::read_non_plain(fields, &mut beside);
    for (key, _) in &beside.resolved {
        if patch.resolved.iter().any(|(inner, _)| inner == key) {
            fields.at_key(key).error("duplicate setting", "also set under `cluster.config`");
        }
    }
    patch.extend(beside);
    let mut config = patch.apply_to(base);
    let sets_gossip_nodes = patch.resolved.iter().any(|(key, _)| key == "gossip_nodes");
    if !sets_gossip_nodes && Layer::Alertmanager.is_in(&config) {
        config.gossip_nodes = alertmanager_gossip_nodes(fields.whole.node);
    }
    fields.put("config", ResolvedValue::Map(config::resolved_plain(&config)));
    fields.resolved.extend(config::resolved_non_plain(&config, &fields.whole.cx.labels.borrow()));
    config
}

/// Returns Alertmanager's gossip fanout: half the number of peers in its flags, and at least 3.
/// Assumes that the flags list every peer.
fn alertmanager_gossip_nodes(cluster: &Node) -> u32 {
    let all = group_nodes(cluster).iter().chain([cluster]).map(node_count);
    (all.fold(0, u32::saturating_add) / 2).max(3)
}

/// Returns Alertmanager's gossip fanout for each service, or an empty map if the cluster sets
/// `gossip_nodes`.
fn gossip_nodes_by_service(cluster: &Node) -> BTreeMap<String, u32> {
    let mut services = BTreeMap::new();
    if cluster.get("config").is_some_and(|config| config.get("gossip_nodes").is_some()) {
        return services;
    }
    for group in group_nodes(cluster) {
        let service = group.get("labels").and_then(|labels| labels.get("service"));
        let service = match service.map(|service| &service.kind) {
            Some(NodeKind::Scalar { text, .. }) => text.clone(),
            _ => String::new(),
        };
        let nodes: &mut u32 = services.entry(service).or_default();
        *nodes = nodes.saturating_add(node_count(group));
    }
    for nodes in services.values_mut() {
        *nodes = (*nodes / 2).max(3);
    }
    services
}

/// Returns the `nodes` value of a cluster or group, or 0 if it is missing or invalid.
fn node_count(node: &Node) -> u32 {
    let nodes = node.get("nodes").and_then(Node::plain);
    nodes.and_then(|nodes| nodes.parse().ok()).unwrap_or(0)
}

/// Reads the groups; `None` if the nodes and their names are not all known.
fn groups(
    fields: &mut Fields<'_>,
    defaults: &GroupDefaults,
    configs: &mut Vec<Config>,
) -> Option<Vec<Group>> {
    let list = fields.at("groups");
    if !fields.has("groups") {
        let nodes = fields.required::<u64>("nodes")?;
        let (meta_bytes, tags) = defaults.metadata.resolve(configs[0].serf.is_some());
        let (name, nodes, names) = ("node".to_owned(), nodes as u32, defaults.names.clone());
        let groups = vec![Group { name, nodes, names, meta_bytes, tags, ..Group::default() }];
        check_names(&groups, &[list.item(0, list.node).with_span(fields.whole.span)])?;
        return Some(groups);
    }
    if fields.has("nodes") {
        let keys = ["nodes", "groups"].map(|key| fields.at_key(key).span);
        let later = if keys[0].from > keys[1].from { keys[0] } else { keys[1] };
        return fields.conflict(later, "`nodes` and `groups` are mutually exclusive");
    }
    let nodes = list.items("a list of groups such as `{name: a, nodes: 40}`");
    if nodes.len() > MAX_GROUPS {
        return fields
            .at_key("groups")
            .reject(format!("too many groups (limit: {MAX_GROUPS})"), "");
    }
    let places: Vec<Value<'_>> = nodes.iter().enumerate().map(|(i, n)| list.item(i, n)).collect();
    let read = |place| group(place, defaults, configs);
    let (groups, resolved_items): (Vec<Group>, Vec<_>) = places.iter().filter_map(read).unzip();
    fields.put("groups", ResolvedValue::List(resolved_items));
    if nodes.is_empty() {
        return list
            .reject("expected at least one group", "add a group, or use `nodes: 64` instead");
    }
    if groups.len() < nodes.len() {
        return None;
    }
    let total: u64 = groups.iter().map(|group| u64::from(group.nodes)).sum();
    if total > MAX_NODES {
        let label = format!("the limit is {MAX_NODES}");
        return list.with(&nodes[0]).reject(format!("too many nodes ({total})"), label);
    }
    check_names(&groups, &places)?;
    Some(groups)
}

fn group(
    value: &Value<'_>,
    defaults: &GroupDefaults,
    configs: &mut Vec<Config>,
) -> Option<(Group, ResolvedValue)> {
    let mut fields = value.fields(GROUP, "a group such as `{name: a, nodes: 40}`")?;
    let name: Option<String> = fields.required("name");
    if name.as_ref().is_some_and(|name| name.is_empty() || !is_name(name)) {
        let message = "invalid group name";
        fields.at("name").error(message, "use up to 64 bytes of letters, digits, `-`, `_` and `.`");
    }
    let nodes = fields.required::<u64>("nodes");
    let labels = labels(&mut fields);
    let names = fields.or_value("names", defaults.names.clone());
    let is_valid_pattern = check_name_pattern(&fields.at("names"), &names);
    let metadata = Metadata::read(&mut fields, &defaults.metadata);
    let stopped = fields.word("start", [false, true]);
    let has_config = fields.has("config");
    let mut patch = fields.value("config").map(|value| config::read(&value)).unwrap_or_default();
    let service = labels.iter().find(|(key, _)| key == "service");
    let targets =
        defaults.gossip_nodes_by_service.get(service.map_or("", |(_, name)| name.as_str()));
    if let Some(&targets) = targets
        && Layer::Alertmanager.is_in(&configs[0])
        && targets != configs[0].gossip_nodes
    {
        patch.set_gossip_nodes_unless_given(targets);
    }
    let mut config = 0;
    if has_config || !patch.resolved.is_empty() {
        let own = patch.apply_to(&configs[0]);
        config = index_or_push(configs, own);
        fields.put("config", ResolvedValue::Map(patch.resolved));
    }
    let resolved = fields.close();
    if !is_valid_pattern {
        return None;
    }
    let (meta_bytes, tags) = metadata.resolve(configs[0].serf.is_some());
    // Each group adds one configuration at most, so their indices fit 16 bits.
    let (name, nodes, config) = (name?, nodes? as u32, config as u16);
    Some((
        Group { name, nodes, names, labels, config, meta_bytes, tags, stopped, real: None },
        resolved,
    ))
}

pub(super) fn labels(fields: &mut Fields<'_>) -> Vec<(String, String)> {
    let value = fields.value("labels");
    for pair in value.iter().flat_map(|value| value.node.pairs()) {
        if RESERVED.contains(&pair.key.as_str()) {
            let key = fields.at("labels").value_of(pair).with_span(pair.key_span);
            key.error("this label name is reserved for selectors", "rename this label");
        }
    }
    let labels = value.and_then(|value| tags::texts(&value, "labels such as `{zone: east}`"));
    let labels = labels.unwrap_or_default();
    fields.put("labels", tags::resolved(&labels));
    labels
}

/// Returns whether `text` contains only letters, digits, `-`, `_` and `.`, and is at most half the
/// maximum node name length. The other half is reserved for the group name or index.
pub(super) fn is_name(text: &str) -> bool {
    let is_allowed = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '.');
    text.chars().all(is_allowed) && text.len() <= MAX_NAME_BYTES / 2
}

/// Returns whether a `names` pattern is valid, and reports an error if not.
fn check_name_pattern(value: &Value<'_>, pattern: &str) -> bool {
    let bare = pattern.replacen("{index}", "", 1).replace("{group}", "");
    let is_valid = is_name(&bare) && !pattern.is_empty();
    if !is_valid {
        let message = "invalid name pattern: only letters, digits, `-`, `_`, `.`, `{group}` and \
            one `{index}` are allowed";
        value.error(message, "expected a pattern such as `{group}-{index}`");
    }
    is_valid
}

/// Checks that group and node names are unique. Reports an error and returns `None` if not.
fn check_names(groups: &[Group], places: &[Value<'_>]) -> Option<()> {
    let mut seen = BTreeSet::new();
    for (group, place) in groups.iter().zip(places) {
        if !seen.insert(&group.name) {
            let message = format!("duplicate group name `{}`", group.name);
            return place.reject(message, "rename one of them");
        }
        if group.nodes > 1 && !group.names.contains("{index}") {
            let message = "all nodes in this group would have the same name";
            return place.reject(message, "add `{index}` to `names`");
        }
        if matches!(group.node_name(0).as_str(), "all" | "rest") {
            let message = "`all` and `rest` are reserved and cannot be node names";
            return place.reject(message, "rename this node");
        }
    }
    // All names in a group have the same length and prefix, which rules out most pairs of groups.
    let shape = |group: &Group| {
        let prefix = group.names.split("{index}").next().unwrap_or_default();
        (group.node_name(0).len(), prefix.replace("{group}", &group.name))
    };
    let shapes: Vec<(usize, String)> = groups.iter().map(shape).collect();
    for (i, (length, start)) in shapes.iter().enumerate() {
        for (j, (other_length, other_start)) in shapes[..i].iter().enumerate() {
            if length == other_length
                && (start.starts_with(other_start) || other_start.starts_with(start))
                && let Some(name) = shared_name(&groups[i], &groups[j])
            {
                let label = format!("also used in group `{}`", groups[j].name);
                return places[i].reject(format!("duplicate node name `{name}`"), label);
            }
        }
    }
    Some(())
}

/// A name that two groups share.
pub(super) fn shared_name(a: &Group, b: &Group) -> Option<String> {
    let (few, many) = if a.nodes <= b.nodes { (a, b) } else { (b, a) };
    // Compare names exactly, including zero padding.
    let any_width = false;
    (0..few.nodes).map(|i| few.node_name(i)).find(|name| index_in(many, name, any_width).is_some())
}

fn joining(fields: &mut Fields<'_>, cluster: &Cluster) -> Start {
    let scope = SelectorScope::new(Some(cluster), BTreeMap::new());
    let (via, Duration(every)) = fields.map("join", |join| {
        let via = join.read("via", |via| scope.read_fixed(via)).unwrap_or_else(|| {
            join.put("via", ResolvedValue::List(vec![ResolvedValue::Text(cluster.name(Slot(0)))]));
            SlotSet::range(0, 1)
        });
        (via, join.or_default("every"))
    });
    for (group, ..) in scope.groups_of(&Selector::all(via.clone())) {
        if group.stopped {
            let message = format!("cannot join through stopped group `{}`", group.name);
            fields.at("join").error(message, "set `via` to running nodes");
        }
    }
    Start::Joining { via, every }
}

/// Warns about settings of the cluster that every group overrides.
fn warn_shadowed_settings(whole: &Value<'_>) {
    let groups = group_nodes(whole.node);
    for pair in whole.node.get("config").into_iter().flat_map(Node::pairs) {
        let key = &pair.key;
        let own = |group: &Node| group.get("config").is_some_and(|c| c.get(key).is_some());
        if !groups.is_empty() && groups.iter().all(own) {
            let config =
                Value { path: "cluster.config".to_owned(), ..whole.with_span(pair.key_span) };
            config.warn(
                format!("`{key}` has no effect because every group overrides it"),
                format!(
                    "set it per group, for example with `--set cluster.groups.NAME.config.{key}=...`"
                ),
            );
        }
    }
}

/// Warns if a group cannot exchange packets with the first group.
fn warn_incompatible_groups(whole: &Value<'_>, cluster: &Cluster) {
    let config_of = |group: &Group| &cluster.configs[usize::from(group.config)];
    let Some((first, others)) = cluster.groups.split_first() else { return };
    let ours = config_of(first);
    let incompatible = |group: &&Group| {
        let theirs = config_of(group);
        !ours.accepts(theirs.envelope()) && !theirs.accepts(ours.envelope())
    };
    if let Some(other) = others.iter().find(incompatible) {
        let what = if ours.label == config_of(other).label { "encryption" } else { "label" };
        let (first, other) = (&first.name, &other.name);
        let message = format!(
            "groups `{first}` and `{other}` cannot communicate because their \
            `{what}` settings differ"
        );
        whole.warn(message, format!("if this is unintended, use the same `{what}` in both groups"));
    }
}

/// The groups in the tree.
fn group_nodes(cluster: &Node) -> &[Node] {
    match cluster.get("groups").map(|groups| &groups.kind) {
        Some(NodeKind::List(groups)) => groups,
        _ => &[],
    }
}

/// Returns the span of the first setting in a cluster's or group's `config` that `text` mentions.
fn mentioned_key(node: &Node, text: &str) -> Option<SourceSpan> {
    let settings = node.get("config")?.pairs();
    let mut words = text.split(|c: char| !c.is_ascii_lowercase() && c != '_');
    words.find_map(|word| settings.iter().find(|pair| pair.key == word).map(|pair| pair.key_span))
}

/// Warns about settings that are valid but probably unintended.
fn warn_unusual(whole: &Value<'_>, cluster: &Cluster, preset: &Config) {
    for (i, config) in cluster.configs.iter().enumerate() {
        let Some(n) = cluster.groups.iter().position(|g| usize::from(g.config) == i) else {
            continue;
        };
        let (path, own) = match i {
            0 => (whole.path.clone(), None),
            _ => (format!("group {}", cluster.groups[n].name), group_nodes(whole.node).get(n)),
        };
        for (message, help) in config::unusual_settings(config, preset) {
            let places = own.into_iter().chain([whole.node]);
            let key = places.into_iter().find_map(|node| mentioned_key(node, message));
            let at = Value { path: path.clone(), ..whole.with_span(key.unwrap_or(whole.span)) };
            at.warn(message, help);
        }
    }
    warn_incompatible_groups(whole, cluster);
    if cluster.groups.iter().all(|g| g.stopped) {
        whole.warn(
            "all groups are stopped, so no node runs at the start",
            "remove `start: stopped` from at least one group",
        );
    }
    if cluster.slots() == 1 {
        let message = "a single-node cluster has no peers to gossip with";
        whole.warn(message, "set `nodes: 3` or more");
    }
}
