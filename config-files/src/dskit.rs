//! Import and export for dskit's memberlist, as used by Mimir, Loki, Tempo, Pyroscope and Cortex.
//!
//! Each setting has a YAML key and a flag, whose names sometimes differ. As in the applications,
//! flags override the config file regardless of order. dskit hardcodes the probe settings, but the
//! three keys proposed in grafana/dskit#1034 are accepted on import.

mod chart;
mod members;
mod ring;
mod store;
mod template;
mod values;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::LazyLock,
};

use wavetank_applications::Config;
use wavetank_protocol::formulas::suspicion_limits;
use wavetank_scenarios::{ConfigValue, Problems, Software};

use crate::{
    ExportOptions, ExportResult, Exported, File, Form, Imported, NoteKind, Origin, Pool, Product,
    export::{Difference, export_settings, label_text},
    flags,
    import_builder::{ImportBuilder, normalize_go_bool},
    keys::{self, Key, KeyMeaning, SAME_NAME},
    placeholders::{RENDER_HINT, resolve_placeholders},
    preset_config,
    remarks::append_remarks,
    source_files::{Node, NodeKind, Pair, SourceFiles, SourceSpan},
    writers::{self, quoted},
    yaml,
};
use KeyMeaning::{Custom, Irrelevant, Label, NotModelledUnless, Secret, Setting};
use values::{Chart, Values};

pub use values::chart_evidence;

// Notes for keys that are not simulated.
const TOMBSTONES_NOTE: &str = "deleting keys from dskit's key-value store is not simulated";
const STORE_NOTE: &str = "this part of dskit's key-value store is not simulated";
const TRANSPORT_NOTE: &str = "only the default value is simulated";
const LABELS_NOTE: &str = "with this option, dskit's memberlist fork accepts packets with any \
    label or none, so that a label can be rolled out (grafana/dskit#187). Wavetank only models \
    upstream's `skip_inbound_label_check`, which drops labeled packets, and leaves it off. Nodes \
    with different labels can communicate in dskit but not in the simulation";

/// Keys under `memberlist:`. Nested keys are joined with a dot.
const KEYS: &[Key] = &[
    (
        "gossip_interval gossip_nodes dead_node_reclaim_time left_ingesters_timeout \
         min_join_backoff max_join_backoff max_join_retries packet_dial_timeout \
         max_concurrent_writes probe_interval probe_timeout",
        SAME_NAME,
    ),
    ("stream_timeout", Setting("tcp_timeout")),
    ("retransmit_factor", Setting("retransmit_mult")),
    ("pull_push_interval", Setting("push_pull_interval")),
    ("gossip_to_dead_nodes_time", Setting("gossip_to_the_dead_time")),
    ("compression_enabled", Setting("enable_compression")),
    ("received_messages_queue_size", Setting("handoff_queue_depth")),
    ("rejoin_interval", Setting("rejoin_all_interval")),
    ("zone_aware_routing.enabled", Setting("zone_aware")),
    ("suspicion_multiplier", Setting("suspicion_mult")),
    ("cluster_label", Label),
    ("tls_key_path", Secret),
    ("join_members randomize_node_name zone_aware_routing.role", Custom),
    ("compression_algorithm", NotModelledUnless("lzw", "only LZW is simulated; sizes will differ")),
    ("notify_interval", NotModelledUnless("0s", STORE_NOTE)),
    ("tombstone_timeout", NotModelledUnless("5m", TOMBSTONES_NOTE)),
    ("processed_messages_queue_size", NotModelledUnless("1024", STORE_NOTE)),
    ("broadcast_timeout_for_local_updates_on_shutdown", NotModelledUnless("10s", STORE_NOTE)),
    ("cluster_label_verification_disabled", NotModelledUnless("false", LABELS_NOTE)),
    ("obsolete_entries_timeout", NotModelledUnless("30s", TOMBSTONES_NOTE)),
    ("leave_timeout", NotModelledUnless("20s", "set this in the scenario with `leave: {timeout}`")),
    ("packet_write_timeout", NotModelledUnless("5s", TRANSPORT_NOTE)),
    ("acquire_writer_timeout", NotModelledUnless("250ms", TRANSPORT_NOTE)),
    ("tls_enabled", NotModelledUnless("false", "TLS is not simulated, so byte counts will differ")),
    (
        "node_name advertise_addr advertise_port bind_addr bind_port \
         abort_if_cluster_fast_join_fails abort_if_cluster_fast_join_fails_min_nodes \
         abort_if_cluster_join_fails rejoin_seed_nodes \
         message_history_buffer_bytes watch_prefix_buffer_size transport_debug tls_cert_path \
         tls_ca_path tls_server_name tls_insecure_skip_verify tls_cipher_suites tls_min_version \
         packet_read_timeout max_concurrent_connections \
         zone_aware_routing.instance_availability_zone propagation_delay_tracker.enabled \
         propagation_delay_tracker.beacon_interval propagation_delay_tracker.beacon_lifetime \
         propagation_delay_tracker.log_beacons_latency_longer_than",
        Irrelevant,
    ),
];

/// Flags with the `-memberlist.` prefix. Most are the YAML key with dashes for underscores.
static FLAGS: LazyLock<Vec<Key>> = LazyLock::new(|| {
    let flag = |(key, meaning): Key| {
        let flag = match key {
            "node_name" => "nodename".to_owned(),
            "join_members" => "join".to_owned(),
            "pull_push_interval" => "pullpush-interval".to_owned(),
            _ => key.replace("abort_if_cluster", "abort_if").replace('_', "-"),
        };
        (&*flag.leak(), meaning)
    };
    keys::each_key(KEYS).map(flag).chain([(TEMPO_JOIN, Custom)]).collect()
});

/// Tempo's name for the `join` flag, one of its few memberlist flags (`cmd/tempo/app/config.go`).
const TEMPO_JOIN: &str = "host-port";

/// Settings that dskit hardcodes. No released version has a key for them yet.
const UNRELEASED_SETTINGS: [&str; 3] = ["probe_interval", "probe_timeout", "suspicion_mult"];

/// Returns the `memberlist:` key or flag for a setting, if released versions have one.
fn key_of(table: &[Key], setting: &str) -> Option<String> {
    keys::key_of(table, setting).filter(|_| !UNRELEASED_SETTINGS.contains(&setting))
}

/// Returns the setting that a YAML key, with or without its parents, or a flag refers to.
pub fn setting_of(key: &str) -> Option<&'static str> {
    let (place, name) = key.rsplit_once('.').unwrap_or_default();
    let within = key.strip_prefix("memberlist.");
    keys::setting_of(KEYS, within.unwrap_or(key))
        .or_else(|| keys::setting_of(&FLAGS, within?))
        .or_else(|| {
            keys::setting_of(ring::KEYS, if ring::PLACES.contains(&place) { name } else { key })
        })
        .or_else(|| keys::setting_of(ring::FLAGS, key))
}

/// Imports the application's YAML files and flags.
pub fn import(files: &[File<'_>], pool: Pool) -> Result<Imported, Problems> {
    let (sources, preset) = (SourceFiles::new(files), "dskit");
    let key = |name: &str| {
        let ours = key_of(KEYS, name).map(|key| format!("memberlist.{key}"));
        ours.or_else(|| keys::key_of(ring::KEYS, name))
    };
    let mut builder =
        ImportBuilder::new(sources, Product::Dskit, pool, preset, "memberlist-lan", key);
    // dskit hardcodes this setting, although to the profile's value.
    let mult = ConfigValue::Number(builder.config.suspicion_mult.into());
    builder.set("suspicion_mult", "", mult, Origin::Fixed, None);
    let is_chart = |file| chart_evidence(files, file).is_some();
    let holds_flags: Vec<bool> =
        (0..files.len()).map(|i| is_flags(files[i].text) && !is_chart(i)).collect();
    let mut state = ImportState {
        randomize_node_name: true,
        only_flags: holds_flags.iter().all(|flags| *flags),
        is_chart: (0..files.len()).any(is_chart),
        ..ImportState::default()
    };
    for (file, _) in holds_flags.iter().enumerate().filter(|(_, flags)| !**flags) {
        read_yaml(file, &mut builder, &mut state);
    }
    if let Some(values) = Values::find(&state.roots) {
        values.apply_zone_awareness(&mut builder);
    }
    for flag in std::mem::take(&mut state.arguments) {
        read_flag(&flag, &mut builder, &mut state);
    }
    for (file, _) in holds_flags.iter().enumerate().filter(|(_, flags)| **flags) {
        let takes_value = |flag: &str| match flag.strip_prefix("memberlist.") {
            Some(flag) => keys::takes_value(&FLAGS, flag),
            None => keys::takes_value(ring::FLAGS, flag),
        };
        for flag in flags::read(&mut builder, file, &takes_value).unwrap_or_default() {
            read_flag(&flag, &mut builder, &mut state);
        }
    }
    let ImportState { ring, store, randomize_node_name, sets_memberlist, roots, joined, .. } =
        state;
    let values = Values::find(&roots);
    let sets_memberlist = sets_memberlist
        || store.is_memberlist()
        || values.as_ref().is_some_and(Values::uses_memberlist);
    builder.size = members::size(files, values.as_ref(), &joined);
    if let Some(values) = &values {
        let text = "only pods that run an ingester are simulated; other components also gossip";
        builder.note_rule("", text);
        if let Some(chosen) = values.chosen_dependency(&roots) {
            let text = "these values deploy several applications; using the size and defaults of \
                this one";
            builder.note(NoteKind::Quirk, &chosen.key, chosen.key_span, text);
        }
        if values.chart == Chart::Other && !ring.knows_program() {
            let text = "these values could belong to several charts, so the defaults of the Mimir \
                application apply; add `mimir: {}`, `loki: {}` or `tempo: {}` to select a chart";
            builder.note_rule("", text);
        }
    }
    ring.finish(values.and_then(|values| values.program()), &mut builder);
    store.finish(&mut builder);
    crate::release::read(files, &[Software::Mimir, Software::Loki, Software::Tempo], &mut builder);
    if !sets_memberlist && !builder.sources.has_problems() {
        let help = "to simulate the defaults, run `wavetank run --preset dskit`; for a Helm chart, \
            import the output of `helm template`";
        let message = "no memberlist settings found: expected a non-empty `memberlist:` block or \
            `-memberlist.*` flags";
        builder.sources.problem(SourceSpan::default(), message, "", Some(help));
    }
    note_rules(&mut builder, randomize_node_name);
    builder.finish()
}

/// Adds notes about dskit behavior that are not tied to a key in the files.
fn note_rules(builder: &mut ImportBuilder<'_>, randomize_node_name: bool) {
    if let Some(fixed) = builder.describe_unset(&UNRELEASED_SETTINGS) {
        let min_suspicion = suspicion_limits(&builder.config, 3).min;
        let text = format!(
            "dskit hardcodes {fixed}, so the suspicion timeout in a 3-node cluster is at least {}",
            ConfigValue::Duration(min_suspicion)
        );
        builder.note_rule("", text);
    }
    builder.note_rule(
        "",
        "dskit sends probes over TCP, which retransmits lost packets; the simulator sends them \
         over UDP, which does not",
    );
    if builder.config.app.is_some_and(|app| app.zone_aware) {
        builder.note_rule(
            "memberlist.zone_aware_routing",
            "model zones and bridges as scenario groups, with `labels: {zone: a}` and `config: \
             {bridge: true}`",
        );
    }
    if randomize_node_name {
        builder.note_rule(
            "memberlist.randomize_node_name",
            "a restarted node gets a new name (a random 4-byte suffix) and its old name remains as \
             a dead member; use `restart: {name: new}` in scenarios",
        );
    }
}

/// Data collected during an import, other than settings.
#[derive(Default)]
struct ImportState {
    ring: ring::Ring,
    store: store::Store,
    /// Whether node names get a random suffix.
    randomize_node_name: bool,
    /// Whether any key or flag configures memberlist, directly or through a Helm chart.
    sets_memberlist: bool,
    /// Whether the input has flags but no config file.
    only_flags: bool,
    /// Flags from Helm values and manifests, which override all config files.
    arguments: Vec<Pair>,
    /// Whether any file contains Helm values, which the chart renders as templates.
    is_chart: bool,
    /// The YAML documents of all files, without embedded configurations.
    roots: Vec<Node>,
    joined: members::JoinList,
    /// The last value of each flag that sets a setting.
    flag_values: BTreeMap<String, Node>,
}

/// Returns whether `text` is a list of flags rather than a YAML config.
fn is_flags(text: &str) -> bool {
    let keys =
        ["memberlist:", "memberlist.", "memberlistConfig:", "extraMemberlistConfig:", "extraArgs:"];
    let block = text.lines().any(|line| keys.iter().any(|key| line.trim_start().starts_with(key)));
    !block && flags::holds_arguments(text)
}

fn read_yaml(file: usize, builder: &mut ImportBuilder<'_>, state: &mut ImportState) {
    let Some(mut roots) = yaml::documents(&mut builder.sources, file) else { return };
    if let Some(wrong) =
        roots.iter().find(|root| !matches!(root.kind, NodeKind::Map(_) | NodeKind::Null))
    {
        return builder.wrong_type("the file", wrong, "a map with a `memberlist:` block");
    }
    state.roots.extend(roots.iter().cloned());
    let is_chart = Values::find(&roots).is_some();
    let mut template = None;
    let embedded = chart::embedded_configs(&roots);
    for &(_, at) in &embedded {
        // Embedded configs go first, so that the values override them.
        if builder.sources.text(file)[at.range()].contains("{{") {
            match read_template(builder, at) {
                Some(literal) => drop(roots.splice(0..0, literal)),
                None => template = Some(at),
            }
        } else {
            roots.splice(
                0..0,
                yaml::embedded_documents(&mut builder.sources, at).unwrap_or_default(),
            );
        }
    }
    let (blocks, foreign) = chart::blocks(&roots);
    let arguments = chart::arguments(&roots);
    let top_key = |path: &str| path.split('.').next().unwrap_or_default().to_owned();
    // Top-level keys that were used. An unused `memberlist` block configures the chart's Kubernetes
    // service.
    let mut read = BTreeSet::from(["memberlist".to_owned()]);
    read.extend(arguments.iter().map(|argument| top_key(&argument.path)));
    read.extend(embedded.iter().map(|(path, _)| top_key(path)));
    if let Some(other) = foreign.iter().find(|block| block.has_settings()) {
        let path = builder.sources.redacted_path(other.entry.key_span, &other.path);
        let text = format!("skipped because it belongs to another application (`{path}`)");
        builder.note(NoteKind::Quirk, &other.entry.key, other.entry.key_span, text);
    }
    let owner = blocks.first().map(|block| top_key(&block.path));
    // Helm values may contain only flags.
    let owner = owner.or_else(|| ring::chart_key(&roots)).unwrap_or_default();
    read.extend(state.ring.read_yaml(&roots, &owner, builder).iter().map(|path| top_key(path)));
    read.extend(state.store.read_yaml(&roots, builder).iter().map(|path| top_key(path)));
    for block in &blocks {
        let chart::Block { entry, path } = block;
        state.sets_memberlist |= block.has_settings() || path.is_empty();
        read.insert(if path.is_empty() { entry.key.clone() } else { top_key(path) });
        if !path.is_empty() && block.has_settings() {
            let path = builder.sources.redacted_path(entry.key_span, path);
            let text = format!(
                "found under `{path}`, as in Helm chart values; the application itself expects \
                 this block at the top level"
            );
            builder.note(NoteKind::Quirk, &entry.key, entry.key_span, text);
        }
        match &entry.value.kind {
            NodeKind::Map(_) => {
                let entries: Vec<Pair> = block.settings().flat_map(flatten_nested_keys).collect();
                read_keys(builder, &entries, "memberlist.", KEYS, state);
            }
            NodeKind::Null => {}
            _ => builder.wrong_type("memberlist", &entry.value, "a map of settings"),
        }
    }
    match template {
        Some(at) if !state.sets_memberlist && !is_chart && arguments.is_empty() => {
            let message = "the `memberlist:` block is inside an unrendered template";
            builder.sources.problem(at, message, "template starts here", Some(RENDER_HINT));
        }
        Some(at) => {
            let text = "skipped another `memberlist:` block inside a template in this file";
            builder.note(NoteKind::UnreadSource, "memberlist", at, text);
        }
        None => {}
    }
    if is_chart {
        read.extend(values::READ_KEYS.split(' ').map(str::to_owned));
    }
    // Manifests repeat their keys.
    for other in roots.iter().flat_map(Node::pairs) {
        if read.insert(other.key.clone()) {
            builder.note_irrelevant(&other.key, other.key_span);
        }
    }
    for chart::Argument { path, flag } in arguments {
        let text = format!(
            "overrides the config file for one component (`{path}`); the simulation applies it to \
             all nodes"
        );
        builder.note(NoteKind::Quirk, &format!("-{}", flag.key), flag.key_span, text);
        state.sets_memberlist |= flag.key.starts_with("memberlist.");
        state.arguments.push(flag);
    }
}

/// Returns the literal parts of the templated config at `at`, and adds a note for each gossip
/// setting that depends on a condition.
fn read_template(builder: &mut ImportBuilder<'_>, at: SourceSpan) -> Option<Vec<Node>> {
    let text = builder.sources.text(at.text_index);
    let template = template::parse(text, at)?;
    for line in template.conditional_lines {
        let name = text[line.range()].split(':').next().unwrap_or_default();
        let mut known = keys::each_key(KEYS).chain(keys::each_key(ring::KEYS));
        let is_evaluated =
            name == values::ZONE_AWARENESS && text[at.range()].contains(values::ZONE_CONDITION);
        if !is_evaluated && known.any(|(key, meaning)| key == name && matches!(meaning, Setting(_)))
        {
            let text = format!("skipped because it is inside a template condition; {RENDER_HINT}");
            builder.note(NoteKind::UnreadSource, name, line, text);
        }
    }
    let text = "this configuration is a template; only its literal parts are read";
    builder.note(NoteKind::Quirk, "", at, text);
    Some(template.roots)
}

/// Flattens a nested map under `memberlist:` into dotted keys. Other entries are unchanged.
fn flatten_nested_keys(entry: &Pair) -> Vec<Pair> {
    let NodeKind::Map(inner) = &entry.value.kind else { return vec![entry.clone()] };
    let with_dot = |pair: &Pair| {
        let key = format!("{}.{}", entry.key, pair.key);
        Pair { key, key_span: pair.key_span, value: pair.value.clone() }
    };
    inner.iter().map(with_dot).collect()
}

/// Reads memberlist keys or flags.
fn read_keys(
    builder: &mut ImportBuilder<'_>,
    entries: &[Pair],
    prefix: &str,
    table: &[Key],
    state: &mut ImportState,
) {
    keys::read(builder, entries, prefix, table, &mut |builder, key, meaning, entry| {
        if matches!(meaning, Setting(name) if UNRELEASED_SETTINGS.contains(&name)) {
            let text = "released versions fail to start with this key; it is proposed in \
                    grafana/dskit#1034";
            builder.note(NoteKind::Quirk, key, entry.value.span, text);
        }
        let value = &entry.value;
        match meaning {
            Custom if matches!(&*entry.key, "join_members" | "join" | TEMPO_JOIN) => {
                state.joined.read(key, entry.key_span, value);
            }
            Custom => read_custom(builder, key, value, state),
            Label if state.is_chart && value.text().is_some_and(|text| text.contains("{{")) => {
                let text = "the chart renders this label; simulated packets have no label and \
                        are smaller";
                builder.note(NoteKind::Quirk, key, value.span, text);
            }
            Setting(_) if key.starts_with('-') => {
                let before = state.flag_values.insert(key.to_owned(), value.clone());
                if let Some(before) = before.filter(|before| before.text() != value.text()) {
                    let place = builder.sources.place(before.span);
                    let text = format!("differs from {place}; using this value for all nodes");
                    builder.note(NoteKind::Quirk, key, value.span, text);
                }
                return false;
            }
            _ => return false,
        }
        true
    });
}

/// Reads the keys that the table marks as `Custom`.
fn read_custom(builder: &mut ImportBuilder<'_>, key: &str, value: &Node, state: &mut ImportState) {
    let Some(value) = resolve_placeholders(builder, key, value) else { return };
    match value.text().map(normalize_go_bool) {
        Some(role @ ("member" | "bridge")) if key.ends_with("role") => {
            builder.set_at("bridge", key, ConfigValue::Flag(role == "bridge"), value.span);
        }
        _ if key.ends_with("role") => builder.wrong_type(key, &value, "member or bridge"),
        Some(text @ ("true" | "false")) => state.randomize_node_name = text == "true",
        _ => builder.wrong_type(key, &value, "true or false"),
    }
}

/// Reads one flag and dispatches it to the memberlist, ring or store reader.
fn read_flag(flag: &Pair, builder: &mut ImportBuilder<'_>, state: &mut ImportState) {
    let key = format!("-{}", flag.key);
    state.ring.infer_program_from_flag(&flag.key);
    if let Some(name) = flag.key.strip_prefix("memberlist.") {
        state.sets_memberlist = true;
        let flag = Pair { key: name.to_owned(), ..flag.clone() };
        read_keys(builder, &[flag], "-memberlist.", &FLAGS, state);
    } else if ring::is_flag(&flag.key) {
        state.ring.read(flag, "-", ring::FLAGS, builder);
    } else if store::is_flag(&flag.key) {
        state.store.read_flag(flag, builder);
    } else if flag.key == "config.file" && state.only_flags {
        state.sets_memberlist = true;
        builder.note_unread_file(&key, &flag.value);
    } else {
        builder.note_irrelevant(&key, flag.key_span);
    }
}

/// Exports the `memberlist:` block and ring settings, as YAML or flags.
pub fn export(_pool: Pool, config: &Config, options: ExportOptions<'_>) -> ExportResult {
    let is_flags = options.form == Form::Flags;
    let key = |name: &str| {
        if is_flags {
            let flag = key_of(&FLAGS, name).map(|flag| format!("memberlist.{flag}"));
            return Some(format!("-{}", flag.or_else(|| keys::key_of(ring::FLAGS, name))?));
        }
        let key = key_of(KEYS, name).map(|key| format!("memberlist.{key}"));
        key.or_else(|| Some(format!("ingester.ring.{}", keys::key_of(ring::KEYS, name)?)))
    };
    let why = |name: &str| {
        let text = match name {
            "probe_interval" | "probe_timeout" | "suspicion_mult" => {
                "dskit hardcodes this setting; grafana/dskit#1034 proposes a key for it"
            }
            "disable_tcp_pings" => {
                "dskit disables TCP fallback pings because all of its packets already use TCP"
            }
            "skip_inbound_label_check" => {
                "this setting drops labeled packets, whereas dskit's \
                 `cluster_label_verification_disabled` accepts them (grafana/dskit#187)"
            }
            "udp_buffer_size" => "dskit sends packets over TCP and hardcodes a 10 MiB limit",
            "auto_forget" => {
                "Loki uses `autoforget_unhealthy`, and Mimir forgets an instance \
                after 10 heartbeat timeouts"
            }
            "cautious_forget" => "only Loki's `autoforget_unhealthy` behaves this way",
            "in_ring" => "this depends on the component; use `-target`",
            "bridge" => "this is a per-node setting; use `zone_aware_routing.role`",
            "ha_pairs" | "ha_update_timeout" => "this is a distributor setting; see `ha_tracker`",
            _ => "dskit does not expose this setting",
        };
        text.to_owned()
    };
    let default = options.defaults.unwrap_or_else(|| preset_config("mimir"));
    let mut settings = export_settings(config, default, key, why, options.always_written);
    settings.check_encryption(config, "dskit uses TLS (`tls_enabled`)");
    let comments = settings.comments(options)?;
    let mut notes = Vec::new();
    let label = label_text(config, options, "cluster_label", &mut notes);
    if is_flags {
        notes.extend(comments);
        let label = label.map(|text| ("-memberlist.cluster-label", text));
        return Ok(Exported { text: writers::flags(&settings, label, options), notes });
    }
    let lines_of = |block: &str, indent: &str| {
        let line = |(key, difference): &(String, Difference)| {
            let value = difference.wanted;
            let line = match key.strip_prefix(block)?.split_once('.') {
                Some((map, name)) => format!("{indent}{map}: {{{name}: {value}}}"),
                None => format!("{indent}{}: {value}", &key[block.len()..]),
            };
            Some((line, options.remark(difference)))
        };
        settings.keys.iter().filter_map(line).collect::<Vec<_>>()
    };
    let label = label.map(|text| (format!("  cluster_label: {}", quoted(text)), None));
    let ours: Vec<_> = label.into_iter().chain(lines_of("memberlist.", "  ")).collect();
    let block = if ours.is_empty() { "memberlist: {}" } else { "memberlist:" };
    let mut lines = vec![block.to_owned()];
    lines.extend(append_remarks(ours, "  #"));
    let of_ring = lines_of("ingester.ring.", "    ");
    if !of_ring.is_empty() {
        let place = "# Mimir layout. Loki, Tempo and Cortex use `lifecycler`, with \
            `heartbeat_timeout` under its `ring`.";
        lines.push(place.to_owned());
        lines.push("ingester:\n  ring:".to_owned());
        lines.extend(append_remarks(of_ring, "  #"));
    }
    Ok(Exported { text: options.comments_above(&comments) + &lines.join("\n") + "\n", notes })
}
