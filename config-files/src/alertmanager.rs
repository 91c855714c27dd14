//! Alertmanager import and export: command-line flags and the equivalent Prometheus Operator
//! fields.
//!
//! Alertmanager has no flag for the gossip fanout. It uses half the number of configured peers,
//! with a minimum of three.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
};

use wavetank_applications::Config;
use wavetank_protocol::time::MINUTE;
use wavetank_scenarios::{ConfigKey, ConfigValue, Problems, Software};

use crate::{
    ExportOptions, ExportResult, Exported, File, Imported, NoteKind, Origin, Pool, Product,
    containers::{Container, containers, processes},
    export::{export_settings, label_text},
    flags,
    import_builder::ImportBuilder,
    keys::{self, Key, KeyMeaning, key_of},
    preset_config,
    size::{Size, is_single_host},
    source_files::{Node, NodeKind, Pair, SourceFiles, SourceSpan, span},
    writers, yaml,
};
use KeyMeaning::{Custom, Irrelevant, Label, NotModelled, Setting};

/// Minimum gossip fanout (`cluster.go: Create`).
const MIN_GOSSIP_NODES: u64 = 3;

const TLS: KeyMeaning =
    NotModelled("gossip TLS is not simulated, so byte and TCP connection counts will differ");

/// Flags with the `--cluster.` prefix.
const FLAGS: &[Key] = &[
    ("peer listen-address", Custom),
    ("peer-timeout", Setting("peer_timeout")),
    ("gossip-interval", Setting("gossip_interval")),
    ("pushpull-interval", Setting("push_pull_interval")),
    ("tcp-timeout", Setting("tcp_timeout")),
    ("probe-timeout", Setting("probe_timeout")),
    ("probe-interval", Setting("probe_interval")),
    ("settle-timeout", Setting("settle_timeout")),
    ("reconnect-interval", Setting("rejoin_interval")),
    ("reconnect-timeout", Setting("rejoin_timeout")),
    ("label", Label),
    ("tls-config", TLS),
    (
        "advertise-address peer-name peers-resolve-timeout \
         allow-insecure-public-advertise-address-discovery",
        Irrelevant,
    ),
];

/// Flags that differ from peer to peer.
const PER_PEER_FLAGS: [&str; 4] =
    ["cluster.peer", "cluster.listen-address", "cluster.advertise-address", "cluster.peer-name"];

/// Fields of the Prometheus Operator.
const OPERATOR_FIELDS: &[Key] = &[
    ("clusterGossipInterval", Setting("gossip_interval")),
    ("clusterPushpullInterval", Setting("push_pull_interval")),
    ("clusterPeerTimeout", Setting("peer_timeout")),
    ("clusterAdvertiseAddress", Irrelevant),
    ("clusterLabel", Label),
    ("clusterTLS", TLS),
    ("additionalPeers additionalArgs replicas forceEnableClusterMode", Custom),
];

/// Route timing keys in `alertmanager.yml`.
const ROUTE_TIMES: [&str; 3] = ["group_wait", "group_interval", "repeat_interval"];

/// Returns the flag for a setting, if there is one.
fn flag_of(setting: &str) -> Option<String> {
    Some(format!("--cluster.{}", key_of(FLAGS, setting)?))
}

/// Returns the setting that a flag or a field of the Prometheus Operator refers to.
pub fn setting_of(key: &str) -> Option<&'static str> {
    match key.strip_prefix("cluster.") {
        Some(flag) => keys::setting_of(FLAGS, flag),
        None => keys::setting_of(OPERATOR_FIELDS, key),
    }
}

/// Imports flags, Prometheus Operator YAML or `alertmanager.yml`.
pub fn import(files: &[File<'_>], pool: Pool) -> Result<Imported, Problems> {
    let (sources, product) = (SourceFiles::new(files), Product::Alertmanager);
    let (preset, profile) = ("alertmanager", "memberlist-lan");
    let mut builder = ImportBuilder::new(sources, product, pool, preset, profile, flag_of);
    let mut state = ImportState::default();
    for (file, File { text, .. }) in files.iter().enumerate() {
        let has_routes = read_routes(file, &mut builder);
        if is_operator_yaml(text) {
            read_operator(file, &mut builder, &mut state);
        } else if read_chart(file, &mut builder, &mut state) {
            // The chart's values contain no command line.
        } else if !has_routes || !containers(files, file).is_empty() {
            read_flags(file, &mut builder, &mut state);
        }
    }
    crate::release::read(files, &[Software::Alertmanager], &mut builder);
    let has_operator = state.pods.is_some();
    add_operator_peers(&mut builder, &mut state);
    builder.size = state.size(files);
    let names_each_peer_once = state.names_each_peer_once(has_operator, builder.size.as_ref());
    let count = state.peers.len() as u64;
    let targets = (count / 2).max(MIN_GOSSIP_NODES);
    let rule = format!("max({count} peers / 2, {MIN_GOSSIP_NODES})");
    let first = state.peers.first().map(|(_, at)| *at);
    builder.set("gossip_nodes", "", ConfigValue::Number(targets), Origin::Derived { rule }, first);
    if let Some(first) = first.filter(|_| targets > MIN_GOSSIP_NODES) {
        let other = if names_each_peer_once { "; it scales with the number of nodes" } else { "" };
        let text = format!("gossip_nodes is {targets}, half of the {count} peers{other}");
        builder.note(NoteKind::Quirk, "--cluster.peer", first, text);
    }
    builder.note_rule(
        "--cluster.peer",
        "gossip_nodes and the retransmit multiplier of Alertmanager's own queue are both \
         max(number of peers / 2, 3); memberlist's retransmit_mult stays at 4",
    );
    Ok(Imported { names_each_peer_once, ..builder.finish()? })
}

/// Data collected during an import, other than settings.
#[derive(Default)]
struct ImportState {
    /// Each configured peer and its source location.
    peers: Vec<(String, SourceSpan)>,
    /// This instance's cluster address.
    own_address: Option<SocketAddr>,
    /// The number of pods that the operator or the Helm chart starts.
    replicas: Option<Size>,
    /// Flags that were given.
    seen_flags: BTreeMap<String, SourceSpan>,
    /// The pods that the operator starts, if an operator resource was found.
    pods: Option<Pods>,
}

/// The operator's pods. Later files override earlier ones.
#[derive(Default)]
struct Pods {
    /// Name of the resource.
    name: String,
    replicas: Option<(u32, SourceSpan)>,
    /// Whether clustering stays enabled with a single replica.
    force_cluster_mode: bool,
    /// Additional peers, in the format of [`ImportState::peers`].
    additional_peers: Vec<(String, SourceSpan)>,
}

impl ImportState {
    /// Returns the cluster size: the number of instances that the files start, or the number of
    /// listed peers if that is larger.
    fn size(&self, files: &[File<'_>]) -> Option<Size> {
        let mut peers = self.peers.clone();
        let addresses: Result<Vec<SocketAddr>, _> = peers.iter().map(|p| p.0.parse()).collect();
        let mut key = "--cluster.peer";
        // This instance also counts, if it is certainly not among the peers.
        if let (Some(own), Ok(_), Some((_, at))) = (self.own_address, addresses, peers.first()) {
            peers.push((own.to_string(), *at));
        }
        if self.replicas.is_some() {
            peers.retain(|(name, _)| is_single_host(name));
            key = "replicas` and `additionalPeers";
        }
        let is_member = |p: &Container| p.program == "alertmanager" || p.has_flag("cluster.");
        let started = self.replicas.clone();
        let started = started.or_else(|| Size::of_processes(files, "Alertmanager", is_member));
        Size::larger(started, Size::of_members(&peers, key))
    }

    /// Returns whether the peer list names every node exactly once. The operator always lists all
    /// of its pods, even if the files do not give a replica count.
    fn names_each_peer_once(&self, has_operator: bool, size: Option<&Size>) -> bool {
        let names: BTreeSet<&String> = self.peers.iter().map(|(name, _)| name).collect();
        names.len() == self.peers.len()
            && (has_operator || names.len() > 1)
            && size.map_or(has_operator, |size| size.nodes as usize == names.len())
    }
}

/// Returns whether `text` is Prometheus Operator YAML.
fn is_operator_yaml(text: &str) -> bool {
    let is_field = |line: &str| {
        let mut fields =
            keys::each_key(OPERATOR_FIELDS).filter(|(name, _)| name.starts_with("cluster"));
        fields.any(|(name, _)| line.strip_prefix(name).is_some_and(|rest| rest.starts_with(':')))
    };
    let is_resource =
        |line: &str| line == "kind: Alertmanager" || line.starts_with("alertmanagerSpec:");
    // Strip comments and JSON punctuation.
    let bare = |line: &str| {
        let line = line.split(" #").next().unwrap_or_default();
        line.trim().trim_end_matches(',').replace(['"', '\''], "")
    };
    text.lines().map(bare).any(|line| is_resource(&line) || is_field(&line))
}

/// Reads values of the `alertmanager` Helm chart, which the `prometheus` chart nests under
/// `alertmanager`. Returns whether the file contains such values.
fn read_chart(file: usize, builder: &mut ImportBuilder<'_>, state: &mut ImportState) -> bool {
    let roots = yaml::documents(&mut SourceFiles::new(builder.sources.files()), file);
    let Some(root) = roots.iter().flatten().next() else { return false };
    let values = root.get("alertmanager").unwrap_or(root);
    let Some(replicas) = values.get("replicaCount") else { return false };
    let Some(count) = replicas.text().and_then(|t| t.parse().ok()).filter(|n| *n <= 1000) else {
        builder.wrong_type("replicaCount", replicas, "a number up to 1000");
        return true;
    };
    state.replicas = Some(Size::new(count, "`replicaCount`", replicas.span));
    // The chart lists every pod as a peer.
    state.peers = (0..count).map(|i| (format!("alertmanager-{i}"), replicas.span)).collect();
    let more = values.get("additionalPeers").into_iter().flat_map(Node::children);
    state.peers.extend(more.filter_map(|peer| Some((peer.text()?.to_owned(), peer.span))));
    if let Some(route) = values.get("config").and_then(|config| config.get("route")) {
        read_route(route, true, builder);
    }
    let arguments = values.get("extraArgs").map_or(&[][..], Node::pairs);
    apply_flags(arguments.to_vec(), builder, state);
    true
}

fn read_flags(file: usize, builder: &mut ImportBuilder<'_>, state: &mut ImportState) {
    let text = builder.sources.text(file);
    let takes_value = |flag: &str| match flag.strip_prefix("cluster.")? {
        "peer" | "listen-address" => Some(true),
        flag => keys::takes_value(FLAGS, flag),
    };
    let Some(flags) = flags::read(builder, file, &takes_value) else { return };
    if flags.is_empty()
        && !matches!(text.trim(), "" | "alertmanager")
        && !flags::holds_arguments(text)
    {
        let at = span(file, 0..0);
        let help = "pass a command line, systemd unit or manifest with `--cluster.*` flags, or a \
            `kind: Alertmanager` resource; for a Helm chart, pass the output of `helm template`";
        let message = "no flags found; `alertmanager.yml` does not configure gossip";
        builder.sources.problem(at, message, "here", Some(help));
    }
    let flags = flags_of_first_process(file, flags, builder);
    apply_flags(flags, builder, state);
}

/// Returns the flags of the first Alertmanager in a manifest, Compose file or script, and adds a note for
/// each other instance whose settings differ.
fn flags_of_first_process(
    file: usize,
    flags: Vec<Pair>,
    builder: &mut ImportBuilder<'_>,
) -> Vec<Pair> {
    let all = processes(builder.sources.files(), file);
    let with_settings = all.iter().filter_map(|container| {
        let ours = flags.iter().filter(|f| f.key.starts_with("cluster.") && container.has(f));
        let ours: Vec<&Pair> = ours.collect();
        let settings = ours.iter().filter(|flag| !PER_PEER_FLAGS.contains(&flag.key.as_str()));
        let settings: BTreeSet<_> = settings.map(|f| (&f.key, f.value.text())).collect();
        (!ours.is_empty()).then_some((container, settings))
    });
    let command_lines: Vec<_> = with_settings.collect();
    let Some(((first, settings), others)) = command_lines.split_first() else { return flags };
    for (other, _) in others.iter().filter(|(_, theirs)| theirs != settings) {
        let place = builder.sources.place(first.at);
        let text = format!("settings differ from {place}; using those for all nodes");
        builder.note(NoteKind::Quirk, "--cluster", other.at, text);
    }
    // Several commands can expand the same variable.
    let mut seen = BTreeSet::new();
    let is_kept =
        |flag: &&Pair| first.has(flag) || !others.iter().any(|(other, _)| other.has(flag));
    let is_new = |flag: &&Pair| {
        let at = flag.key_span;
        others.is_empty()
            || seen.insert((
                at.text_index,
                at.from,
                flag.key.clone(),
                flag.value.text().map(str::to_owned),
            ))
    };
    flags.iter().filter(is_kept).filter(is_new).cloned().collect()
}

/// Applies flags, given without their leading dashes.
fn apply_flags(flags: Vec<Pair>, builder: &mut ImportBuilder<'_>, state: &mut ImportState) {
    let mut of_cluster = Vec::new();
    for flag in flags {
        match flag.key.strip_prefix("cluster.") {
            Some(key) => of_cluster.push(Pair { key: key.to_owned(), ..flag }),
            None => builder.note_irrelevant(&format!("--{}", flag.key), flag.key_span),
        }
    }
    keys::read(builder, &of_cluster, "--cluster.", FLAGS, &mut |builder, key, _, flag| {
        read_custom_flag(builder, key, flag, state)
    });
}

/// Collects peers and rejects any other repeated flag. Returns whether the flag was handled.
fn read_custom_flag(
    builder: &mut ImportBuilder<'_>,
    key: &str,
    flag: &Pair,
    state: &mut ImportState,
) -> bool {
    let (at, text) = (flag.key_span, flag.value.text().unwrap_or_default());
    if flag.key == "peer" {
        state.peers.push((text.to_owned(), at));
        return true;
    }
    if let Ok(address) = text.parse::<SocketAddr>()
        && !address.ip().is_unspecified()
        && (flag.key == "advertise-address"
            || flag.key == "listen-address" && state.own_address.is_none())
    {
        state.own_address = Some(address);
    }
    if let Some(before) = state.seen_flags.insert(flag.key.clone(), at) {
        let message = format!("{key}: Alertmanager rejects duplicate flags");
        let place = if before.text_index == at.text_index {
            format!("line {}", builder.sources.line(before))
        } else {
            builder.sources.place(before)
        };
        let label = format!("already set at {place}");
        builder.sources.problem(at, message, label, None);
        return true;
    }
    // In a YAML list item, inner quotes are part of the value, but the intent is clearly an empty
    // address.
    if flag.key == "listen-address" && text.trim_matches(['"', '\'']).is_empty() {
        let message = "--cluster.listen-address: an empty address disables clustering";
        let help =
            "set an address such as `--cluster.listen-address=0.0.0.0:9094`, or remove the flag";
        builder.sources.problem(at, message, "gossip is disabled", Some(help));
    }
    false
}

/// Reads `alertmanager.yml`, either standalone or embedded in a manifest. Returns `false` if there
/// is none, or if it is the only file and sets no route timings.
fn read_routes(file: usize, builder: &mut ImportBuilder<'_>) -> bool {
    let files = builder.sources.files();
    if has_route(files[file].text) {
        let Some(roots) = yaml::documents(&mut builder.sources, file) else { return true };
        for Pair { key, key_span, value } in roots.iter().flat_map(Node::pairs) {
            match key.as_str() {
                "route" => read_route(value, true, builder),
                _ => builder.note_irrelevant(key, *key_span),
            }
        }
    } else if !read_embedded_routes(file, builder) {
        return false;
    }
    files.len() > 1 || ROUTE_TIMES.iter().any(|name| builder.is_set(name))
}

/// Returns whether `text` looks like `alertmanager.yml`.
fn has_route(text: &str) -> bool {
    let mut keys = text.lines().filter_map(|line| Some(line.split_once(':')?.0));
    keys.any(|key| key.trim_matches('"') == "route")
}

/// Reads `alertmanager.yml` from a ConfigMap or Secret. Returns whether one was found.
fn read_embedded_routes(file: usize, builder: &mut ImportBuilder<'_>) -> bool {
    let files = builder.sources.files();
    // Errors are dropped: the file need not be YAML.
    let roots = yaml::documents(&mut SourceFiles::new(files), file).unwrap_or_default();
    let mut found = Vec::new();
    for root in &roots {
        collect_configurations(root, &mut found);
    }
    for Pair { key, key_span, value } in &found {
        // A block scalar starts on its own line.
        let before = files[file].text.get(..value.span.from).unwrap_or_default();
        let is_block = before.trim_end_matches(' ').ends_with('\n');
        let roots = is_block.then(|| yaml::embedded_documents(&mut builder.sources, value.span));
        match roots.iter().flatten().flatten().find_map(|root| root.get("route")) {
            Some(route) => read_route(route, true, builder),
            None => builder.note(NoteKind::UnreadSource, key, *key_span, UNREAD_ROUTES),
        }
    }
    !found.is_empty()
}

const UNREAD_ROUTES: &str = "skipped because it is base64-encoded or escaped; also import the \
    plain file to read the route timings";

/// Collects the manifest or Helm values entries that contain `alertmanager.yml`.
fn collect_configurations<'v>(node: &'v Node, found: &mut Vec<&'v Pair>) {
    let is_config = |pair: &&Pair| {
        let named = matches!(&*pair.key, "alertmanager.yml" | "alertmanager.yaml");
        pair.value.text().is_some_and(|text| named && !text.is_empty() || has_route(text))
    };
    found.extend(node.pairs().iter().filter(is_config));
    node.children().for_each(|child| collect_configurations(child, found));
}

/// Reads the root route's timings and adds a note for each child route that overrides them.
fn read_route(route: &Node, is_root: bool, builder: &mut ImportBuilder<'_>) {
    for Pair { key, value, .. } in route.pairs() {
        let Some(name) = ROUTE_TIMES.into_iter().find(|name| name == key) else { continue };
        let (setting, key) = (ConfigKey::named(name), format!("route.{name}"));
        let value = &with_go_units(value);
        let root = setting.get(&builder.config);
        if is_root {
            builder.set_from(name, &key, value);
            // Exports contain only flags, which cannot change route timings.
            let time = setting.get(&builder.config).unwrap_or(setting.default());
            let _ = setting.set(&mut builder.defaults, time);
        } else if builder.read_value(name, &key, value) != root {
            let text = "child route timings are not simulated; using the root route's value";
            builder.note(NoteKind::NotModelled, &key, value.span, text);
        }
    }
    for child in route.get("routes").into_iter().flat_map(Node::children) {
        read_route(child, false, builder);
    }
}

/// Converts the Prometheus duration units that Go lacks (`y`, `w`, `d`) to hours.
fn with_go_units(value: &Node) -> Node {
    let NodeKind::Scalar { text, plain } = &value.kind else { return value.clone() };
    let (mut out, mut rest) = (String::new(), text.as_str());
    for (unit, hours) in [('y', 365 * 24), ('w', 7 * 24), ('d', 24)] {
        if let Some((count, after)) = rest.split_once(unit)
            && let Ok(count) = count.parse::<u32>()
        {
            out += &format!("{}h", u64::from(count) * hours);
            rest = after;
        }
    }
    Node { span: value.span, kind: NodeKind::Scalar { text: out + rest, plain: *plain } }
}

/// Finds the map that contains `key`, at any depth.
fn find_map_with_key<'v>(node: &'v Node, key: &str) -> Option<&'v Node> {
    let has_key = node.get(key).is_some();
    has_key
        .then_some(node)
        .or_else(|| node.pairs().iter().find_map(|p| find_map_with_key(&p.value, key)))
}

fn read_operator(file: usize, builder: &mut ImportBuilder<'_>, state: &mut ImportState) {
    let Some(documents) = yaml::documents(&mut builder.sources, file) else { return };
    // `kubectl get` may wrap resources in a list.
    let items = documents.iter().filter_map(|root| root.get("items")).flat_map(Node::children);
    let roots: Vec<&Node> = documents.iter().chain(items).collect();
    // Look for an Alertmanager resource, then Helm values that generate one, then bare fields.
    let is_resource = |root: &&Node| root.get("kind").and_then(Node::text) == Some("Alertmanager");
    let resource = roots.iter().copied().find(is_resource);
    let chart = roots.iter().find_map(|root| find_map_with_key(root, "alertmanagerSpec"));
    if let Some(route) = chart.and_then(|chart| chart.get("config")?.get("route")) {
        read_route(route, true, builder);
    }
    let resource = resource.or(chart.and_then(|chart| chart.get("alertmanagerSpec")));
    let Some(root) = resource.or(roots.first().copied()) else { return };
    let spec = root.get("spec").unwrap_or(root);
    if !matches!(spec.kind, NodeKind::Map(_)) {
        return builder.wrong_type("spec", spec, "a map of the operator's fields");
    }
    let is_ours = |field: &&Pair| {
        let named = keys::each_key(OPERATOR_FIELDS).any(|(name, _)| name == field.key);
        named || field.key.starts_with("cluster") && field.key != "clusterSpec"
    };
    let (ours, others): (Vec<&Pair>, Vec<&Pair>) = spec.pairs().iter().partition(is_ours);
    for other in others {
        builder.note_irrelevant(&other.key, other.key_span);
    }
    // The operator sets this value itself.
    builder.set_default("rejoin_timeout", ConfigValue::Duration(5 * MINUTE));
    let metadata = |key: &str| root.get("metadata")?.get(key)?.text();
    let mut pods = state.pods.take().unwrap_or_default();
    if let Some(name) = metadata("name") {
        name.clone_into(&mut pods.name);
        let label = format!("{}/{name}", metadata("namespace").unwrap_or("default"));
        builder.set_label("metadata.name", &label, root.span);
    }
    let is_named = metadata("name").is_some();
    pods.replicas = pods.replicas.or(resource.map(|root| (1, root.span)));
    keys::read(builder, ours, "spec.", OPERATOR_FIELDS, &mut |builder, key, _, field| {
        let Pair { key: name, key_span: at, value } = field;
        match name.as_str() {
            "replicas" => match value.text().and_then(|t| t.parse::<u32>().ok()) {
                Some(count) if count <= 1000 => pods.replicas = Some((count, *at)),
                _ => {
                    pods.replicas = None;
                    builder.wrong_type(key, value, "a number up to 1000");
                }
            },
            "forceEnableClusterMode" => pods.force_cluster_mode = value.text() == Some("true"),
            "additionalPeers" => match &value.kind {
                NodeKind::List(named) => {
                    let name = |peer: &Node| peer.text().unwrap_or_default().to_owned();
                    pods.additional_peers =
                        named.iter().map(|peer| (name(peer), peer.span)).collect();
                }
                _ => builder.wrong_type(key, value, "a list of addresses"),
            },
            "additionalArgs" => {
                let flag = |argument: &Node| {
                    let key = argument.get("name")?.text()?.to_owned();
                    let value = argument.get("value").unwrap_or(argument).clone();
                    Some(Pair { key, key_span: argument.span, value })
                };
                apply_flags(value.children().filter_map(flag).collect(), builder, state);
            }
            // The chart omits empty values.
            _ if value.text() == Some("") && (name != "clusterLabel" || !is_named) => {}
            _ => return false,
        }
        true
    });
    state.pods = Some(pods);
}

/// Adds the peers that the operator configures: all of its pods plus `additionalPeers`. Reports an
/// error if the replica count disables clustering.
fn add_operator_peers(builder: &mut ImportBuilder<'_>, state: &mut ImportState) {
    let Some(pods) = state.pods.take() else { return };
    if pods.name.is_empty() && builder.config.label.len == 0 {
        let text = "the operator labels packets with NAMESPACE/NAME, but this file has no resource \
            name; simulated packets have no label and are smaller";
        builder.note_rule("clusterLabel", text);
    }
    state.peers.extend(pods.additional_peers);
    let Some((count, at)) = pods.replicas else { return };
    if count == 0 || (count == 1 && !pods.force_cluster_mode) {
        let help = "set `replicas: 3` or `forceEnableClusterMode: true`";
        let message =
            format!("spec.replicas: the operator disables clustering when `replicas` is {count}");
        return builder.sources.problem(at, message, "gossip is disabled", Some(help));
    }
    state.replicas = Some(Size::new(count, "`replicas`", at));
    let name = pods.name;
    let peer = |i| (format!("alertmanager-{name}-{i}.alertmanager-operated:9094"), at);
    state.peers.extend((0..count).map(peer));
}

/// Exports settings as command-line flags.
pub fn export(_pool: Pool, config: &Config, options: ExportOptions<'_>) -> ExportResult {
    let targets = config.gossip_nodes;
    let why = |name: &str| match name {
        "gossip_nodes" if u64::from(targets) > MIN_GOSSIP_NODES => format!(
            "Alertmanager uses half the number of peers; list {} or {} peers with `--cluster.peer`",
            2 * targets,
            2 * targets + 1
        ),
        "gossip_nodes" => {
            "Alertmanager uses half the number of peers, with a minimum of 3".to_owned()
        }
        "group_wait" | "group_interval" | "repeat_interval" => {
            "this is a route setting; set it in `alertmanager.yml`".to_owned()
        }
        _ => "Alertmanager has no flag for this setting".to_owned(),
    };
    let default = options.defaults.unwrap_or(preset_config("alertmanager"));
    let mut settings = export_settings(config, default, flag_of, why, options.always_written);
    settings.check_encryption(config, "Alertmanager uses TLS (`--cluster.tls-config`)");
    let mut notes = settings.comments(options)?;
    let label = label_text(config, options, "--cluster.label", &mut notes);
    let label = label.map(|text| ("--cluster.label", text));
    Ok(Exported { text: writers::flags(&settings, label, options), notes })
}
