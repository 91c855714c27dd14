//! The section `cluster`: settings, groups, names, and how the run begins.

use std::collections::{BTreeMap, BTreeSet};

use wavetank_protocol::Config;
use wavetank_sim_core::{
    Slot,
    plan::{Cluster, Group, Selector, SlotSet, Start},
};

use super::{
    config::{self, ConfigPatch},
    selector::{RESERVED, SelectorScope, index_in},
    tags::{self, MIN_META, Metadata},
};
use crate::{
    config_keys::Layer,
    keys::{DURATION, FIXED_SELECTOR, Key, Keys, ValueType, keys},
    presets::{AnnouncedSizes, PRESETS, Preset},
    problem::SourceSpan,
    read::{Duration, Fields, Value},
    resolved::ResolvedValue,
    yaml::{Node, NodeKind},
};

/// Largest number of nodes in a scenario.
pub const MAX_NODES: u64 = 2_000_000;
/// Largest number of groups.
pub(crate) const MAX_GROUPS: usize = 4096;
/// Longest metadata (`delegate.go: MetaMaxSize`).
pub(crate) const MAX_META: u64 = 512;
/// Up to this number of nodes, coordinates are computed by default.
pub const MAX_NODES_WITH_COORDINATES: u32 = 10_000;
/// Longest node name in bytes, so that every message with one fits a packet.
const MAX_NAME_BYTES: usize = 128;

/// Keys about nodes that a cluster and a group both have; the group's take precedence.
const NODE_KEYS: &[Key] = keys! {
    "names" default "{group}-{index}": ValueType::Text(""), "pattern of node names: the group's name, and the node's number from 0";
    "meta_bytes" default "0": ValueType::Number(0, MAX_META), "metadata of each node in bytes; with Serf 0, or 8 and more: one tag `meta` of that encoded length";
    "tags" otherwise "none": ValueType::Definition("tags"), "Serf: tags of each node, instead of `meta_bytes`";
};

pub(crate) const GROUP: Keys = &[
    keys! {
        "name" required "a": ValueType::Text(NAME_PATTERN), "of the group";
        "nodes" required "40": ValueType::Number(1, MAX_NODES), "how many it has, those that come later included";
        "labels" otherwise "none": ValueType::Definition("labels"), "words such as zone, rack or role, for selectors; they are never sent; members with one `service` find each other in DNS";
        "config": ValueType::Definition("config"), "settings that differ from the cluster's";
        "start": ValueType::Word(&["running", "stopped"]), "stopped nodes are not there until a `join` or `scale` names them";
    },
    NODE_KEYS,
];

pub(crate) const CLUSTER: Keys = &[
    keys! {
        "nodes" required "64": ValueType::Number(1, MAX_NODES), "number of nodes, in one group called `node`; or else `groups`";
        "groups": ValueType::Maps(GROUP), "nodes with settings, labels and names of their own";
        "preset" default "memberlist-lan": ValueType::Definition("preset"), "settings to begin with";
        "config": ValueType::Definition("config"), "settings that differ from the preset's";
        "start": ValueType::Word(&["converged", "empty", "joining"]), "how a run begins";
        "started": ValueType::Word(&["apart", "together"]), "for `start: converged`: members that were started together push and pull at similar times";
        "join": ValueType::Map(&[JOIN]), "for `start: joining`";
        "address_bytes" default "16": ValueType::Definition("address-bytes"), "length of an address on the wire: 16 is what the default bind address emits; or 4";
        "coordinates" otherwise "up to 10,000 nodes": ValueType::Flag, "Serf: whether network coordinates are computed; acks are as long without";
    },
    NODE_KEYS,
    config::NON_PLAIN_KEYS,
];

pub(crate) const JOIN: &[Key] = keys! {
    "via" otherwise "the first node": FIXED_SELECTOR, "whom to join through";
    "every" default "50ms": DURATION, "between two starts";
};

/// Pattern of names made of letters, digits, `.`, `_` and `-`. Dialects of regular expressions
/// differ in how they write letters, so this excludes the other ASCII characters.
const NAME_PATTERN: &str = r"^[^\x00-,/:-@\[-^`{-\x7f]+$";

/// What groups inherit from the cluster, beside its settings.
struct GroupDefaults {
    /// The pattern of node names.
    names: String,
    metadata: Metadata,
    /// Alertmanager: how many targets gossip has in each service; none if the file says it.
    gossip_nodes_by_service: BTreeMap<String, u32>,
}

/// Reads the section. `None` if it has problems that would cause others in selectors.
pub(crate) fn read(value: &Value<'_>) -> Option<(Cluster, ResolvedValue)> {
    let mut fields = value.fields(CLUSTER, "a map")?;
    let cluster = cluster(&mut fields);
    // Reading may have stopped early, before it asked for all valid keys.
    fields.allow(CLUSTER.iter().copied().flatten().map(|key| key.name));
    let resolved = fields.close();
    Some((cluster?, resolved))
}

fn cluster(fields: &mut Fields<'_>) -> Option<Cluster> {
    let preset = fields.word_of("preset", PRESETS.iter().map(|preset| (preset.name, preset)));
    fields.whole.cx.preset.set(preset);
    let preset = preset.unwrap_or(&PRESETS[0]);
    let mut configs = vec![settings(fields, &preset.config)];
    let start = fields.word_of("start", fields.words("start"));
    let converged = start == Some("converged");
    let together = converged && fields.word("started", [false, true]);
    if !converged && fields.has("started") {
        let message = "`started` is for members that have run for long";
        fields.at_key("started").error(message, "only with `start: converged`");
    }
    let names = fields.or_default::<String>("names");
    if !check_name_pattern(&fields.at("names"), &names) {
        return None;
    }
    let address_bytes = fields.or_default::<u64>("address_bytes");
    if address_bytes != 4 && address_bytes != 16 {
        let at = fields.at("address_bytes");
        at.error("an address has 4 or 16 bytes", "write `4` or `16`");
    }
    let metadata = Metadata::read(fields, &Metadata::default());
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
    };
    cluster.coordinates = coordinates.unwrap_or(cluster.slots() <= MAX_NODES_WITH_COORDINATES);
    match (start, join) {
        (Some("joining"), _) => cluster.start = joining(fields, &cluster),
        (Some(_), Some(join)) => {
            let message = "`join` is for nodes that start one by one";
            join.error(message, "only with `start: joining`");
        }
        _ => {}
    }
    warn_unusual(&fields.whole, &cluster);
    warn_missing_metadata(fields, preset, &cluster);
    warn_shadowed_settings(&fields.whole);
    Some(cluster)
}

/// Warns if members of a product have no metadata and the file does not set it to nothing.
fn warn_missing_metadata(fields: &mut Fields<'_>, preset: &Preset, cluster: &Cluster) {
    let AnnouncedSizes { address_bytes, meta_bytes } = preset.announced_sizes;
    let given = fields.has("meta_bytes") || fields.has("tags");
    let is_empty = |group: &Group| group.tags.is_empty() && group.meta_bytes < MIN_META as u16;
    if meta_bytes == 0 || given || !cluster.groups.iter().all(is_empty) {
        return;
    }
    let message = format!(
        "members of `{}` announce some {meta_bytes} bytes of tags, and these none: joins, state exchange and \
         bandwidth come out too small",
        preset.name
    );
    let help = format!(
        "add `address_bytes: {address_bytes}` and `meta_bytes: {meta_bytes}`, or `meta_bytes: 0` if none are meant"
    );
    fields.whole.with_span(fields.at("preset").span).warn(message, help);
    fields.whole.cx.missing_sizes.set(Some(preset.announced_sizes));
}

/// The cluster's settings: those of the preset (`base`), changed by `config` and by the keys beside
/// it.
fn settings(fields: &mut Fields<'_>, base: &Config) -> Config {
    let mut patch = fields.value("config").map(|config| config::read(&config)).unwrap_or_default();
    let mut beside = ConfigPatch::default();
    config::read_non_plain(fields, &mut beside);
    for (key, _) in &beside.resolved {
        if patch.resolved.iter().any(|(inner, _)| inner == key) {
            fields.at_key(key).error("given twice", "also under `cluster.config`");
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

/// Alertmanager gossips to half as many peers as its flags name, and at least to 3. Unless the file
/// sets `gossip_nodes`, the flags are taken to name every peer. Where there are several services,
/// those of each name its own peers.
fn alertmanager_gossip_nodes(cluster: &Node) -> u32 {
    let all = group_nodes(cluster).iter().chain([cluster]).map(node_count);
    (all.fold(0, u32::saturating_add) / 2).max(3)
}

/// The targets of gossip among the Alertmanagers of each service; none if the file sets
/// `gossip_nodes` for all.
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

/// The number of nodes that a cluster or group in the tree names.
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
        let group = Group {
            name: "node".to_owned(),
            nodes: nodes as u32,
            names: defaults.names.clone(),
            labels: Vec::new(),
            config: 0,
            meta_bytes,
            tags,
            stopped: false,
        };
        let groups = vec![group];
        check_names(&groups, &[list.item(0, list.node).with_span(fields.whole.span)])?;
        return Some(groups);
    }
    if fields.has("nodes") {
        let keys = ["nodes", "groups"].map(|key| fields.at_key(key).span);
        let later = if keys[0].from > keys[1].from { keys[0] } else { keys[1] };
        return fields.conflict(later, "either `nodes` or `groups`, not both");
    }
    let nodes = list.items("a list of groups such as `{name: a, nodes: 40}`");
    if nodes.len() > MAX_GROUPS {
        return fields.at_key("groups").reject(format!("more than {MAX_GROUPS} groups"), "");
    }
    let places: Vec<Value<'_>> = nodes.iter().enumerate().map(|(i, n)| list.item(i, n)).collect();
    let read = |place| group(place, defaults, configs);
    let (groups, resolved_items): (Vec<Group>, Vec<_>) = places.iter().filter_map(read).unzip();
    fields.put("groups", ResolvedValue::List(resolved_items));
    if nodes.is_empty() {
        return list.reject("no group", "write `nodes: 64` instead");
    }
    if groups.len() < nodes.len() {
        return None;
    }
    let total: u64 = groups.iter().map(|group| u64::from(group.nodes)).sum();
    if total > MAX_NODES {
        let label = format!("at most {MAX_NODES}");
        return list.with(&nodes[0]).reject(format!("{total} nodes are too many"), label);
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
        let message = "a name is made of letters, digits, `-`, `_` and `.`";
        fields.at("name").error(message, "at most 64 bytes");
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
        config = configs.iter().position(|config| *config == own).unwrap_or(configs.len());
        if config == configs.len() {
            configs.push(own);
        }
        fields.put("config", ResolvedValue::Map(patch.resolved));
    }
    let resolved = fields.close();
    if !is_valid_pattern {
        return None;
    }
    let (meta_bytes, tags) = metadata.resolve(configs[0].serf.is_some());
    // Each group adds one configuration at most, so their indices fit 16 bits.
    let (name, nodes, config) = (name?, nodes? as u32, config as u16);
    Some((Group { name, nodes, names, labels, config, meta_bytes, tags, stopped }, resolved))
}

fn labels(fields: &mut Fields<'_>) -> Vec<(String, String)> {
    let value = fields.value("labels");
    for pair in value.iter().flat_map(|value| value.node.pairs()) {
        if RESERVED.contains(&pair.key.as_str()) {
            let key = fields.at("labels").value_of(pair).with_span(pair.key_span);
            key.error("the name is taken by selectors", "call the label otherwise");
        }
    }
    let labels = value.and_then(|value| tags::texts(&value, "labels such as `{zone: east}`"));
    let labels = labels.unwrap_or_default();
    fields.put("labels", tags::resolved(&labels));
    labels
}

/// Whether a text is made of letters, digits, `-`, `_` and `.`, and takes at most half of the
/// longest node name: the other half is for the group's name or the index.
fn is_name(text: &str) -> bool {
    let is_allowed = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '.');
    text.chars().all(is_allowed) && text.len() <= MAX_NAME_BYTES / 2
}

/// Whether a pattern is valid for node names (`names`); if not, that is reported.
fn check_name_pattern(value: &Value<'_>, pattern: &str) -> bool {
    let bare = pattern.replacen("{index}", "", 1).replace("{group}", "");
    let is_valid = is_name(&bare) && !pattern.is_empty();
    if !is_valid {
        let message = "names are letters, digits, `-`, `_`, `.`, `{group}` and one `{index}`";
        value.error(message, "such as `{group}-{index}`");
    }
    is_valid
}

/// Checks that names of groups and of nodes are unique. `None` if not, which is reported.
fn check_names(groups: &[Group], places: &[Value<'_>]) -> Option<()> {
    let mut seen = BTreeSet::new();
    for (group, place) in groups.iter().zip(places) {
        if !seen.insert(&group.name) {
            let message = format!("two groups are called `{}`", group.name);
            return place.reject(message, "rename one of them");
        }
        if group.nodes > 1 && !group.names.contains("{index}") {
            let message = "all nodes of the group would have one name";
            return place.reject(message, "`names` needs `{index}`");
        }
        if matches!(group.node_name(0).as_str(), "all" | "rest") {
            let message = "no node can be called `all` or `rest`: selectors use these words";
            return place.reject(message, "rename it");
        }
    }
    // All names of a group have one length and one beginning, which exclude most pairs of groups.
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
                let label = format!("the other is in the group `{}`", groups[j].name);
                return places[i].reject(format!("two nodes are called `{name}`"), label);
            }
        }
    }
    Some(())
}

/// A name that two groups share.
fn shared_name(a: &Group, b: &Group) -> Option<String> {
    let (few, many) = if a.nodes <= b.nodes { (a, b) } else { (b, a) };
    // Names count as they are written, with their zeros.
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
            let message = format!("nobody can join through the stopped group `{}`", group.name);
            fields.at("join").error(message, "name running nodes in `via`");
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
                format!("{key} has no effect: every group has its own"),
                format!(
                    "set it in the groups, as with `--set cluster.groups.NAME.config.{key}=...`"
                ),
            );
        }
    }
}

/// Warns about a group if it and the first one cannot read each other's packets.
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
        let message = format!("{first} and {other} cannot read each other: their `{what}` differs");
        whole.warn(message, format!("give both the same `{what}` unless that is the point"));
    }
}

/// The groups in the tree.
fn group_nodes(cluster: &Node) -> &[Node] {
    match cluster.get("groups").map(|groups| &groups.kind) {
        Some(NodeKind::List(groups)) => groups,
        _ => &[],
    }
}

/// The place of the first setting that a text mentions, in the `config` of the cluster or a group.
fn mentioned_key(node: &Node, text: &str) -> Option<SourceSpan> {
    let settings = node.get("config")?.pairs();
    let mut words = text.split(|c: char| !c.is_ascii_lowercase() && c != '_');
    words.find_map(|word| settings.iter().find(|pair| pair.key == word).map(|pair| pair.key_span))
}

/// Warns about settings that are legal but probably not meant.
fn warn_unusual(whole: &Value<'_>, cluster: &Cluster) {
    for (i, config) in cluster.configs.iter().enumerate() {
        let Some(n) = cluster.groups.iter().position(|g| usize::from(g.config) == i) else {
            continue;
        };
        let (path, own) = match i {
            0 => (whole.path.clone(), None),
            _ => (format!("group {}", cluster.groups[n].name), group_nodes(whole.node).get(n)),
        };
        for (message, help) in config::unusual_settings(config) {
            let places = own.into_iter().chain([whole.node]);
            let key = places.into_iter().find_map(|node| mentioned_key(node, message));
            let at = Value { path: path.clone(), ..whole.with_span(key.unwrap_or(whole.span)) };
            at.warn(message, help);
        }
    }
    warn_incompatible_groups(whole, cluster);
    if cluster.groups.iter().all(|g| g.stopped) {
        whole.warn("all groups are stopped: nobody runs at the start", "leave one group running");
    }
    if cluster.slots() == 1 {
        let message = "a cluster of one node has nobody to talk to";
        whole.warn(message, "set `nodes: 3` or more");
    }
}
