//! Consul import and export: layered HCL 1 or JSON files, for the LAN or WAN pool.
//!
//! Each pool has a block of six keys, and a few more keys are at the top level. All other
//! memberlist and Serf settings are hardcoded (`agent/config/config.go`, `agent/consul/config.go`).
//! As in the agent, durations must be quoted, numbers must be unquoted, and an unknown key in a
//! pool's block is an error.

mod helm;
mod runtime;
mod services;
mod table;
mod write;

use wavetank_scenarios::{ConfigKey, ConfigValue, Problems, parse_duration};

use crate::{
    File, Imported, NoteKind, Origin, Pool, Product,
    containers::{Container, containers},
    flags, foreign, hcl,
    import_builder::{ImportBuilder, normalize_go_bool},
    keys::{self, JOIN, Key, KeyMeaning},
    preset_config, servers,
    size::Size,
    source_files::{Node, Pair, SourceFiles, SourceSpan},
};
use KeyMeaning::{EncryptionKey, Setting};

pub use services::evidence;
pub use table::setting_of;
pub use write::export;

/// Returns the names of a pool's preset and its underlying memberlist profile.
pub const fn preset_names(pool: Pool) -> (&'static str, &'static str) {
    match pool {
        Pool::Lan => ("consul-lan", "memberlist-lan"),
        Pool::Wan => ("consul-wan", "memberlist-wan"),
    }
}

/// Imports Consul configuration. See [`crate::import`].
pub fn import(files: &[File<'_>], pool: Pool) -> Result<Imported, Problems> {
    let only_flags = files.iter().all(has_flags);
    let flags = all_flags(files);
    let is_on = |flag: &Pair| flag.value.text().map(normalize_go_bool) == Some("true");
    let mut dev = flags.iter().rfind(|flag| flag.key == "dev").is_some_and(is_on);
    let fragments = flags.iter().filter(|flag| flag.key == "hcl");
    let fragments = fragments.filter_map(|f| Some(File { name: "-hcl", text: f.value.text()? }));
    let is_yaml = |index: &usize| helm::is_yaml(&files[*index]);
    let embedded = (0..files.len()).filter(is_yaml).flat_map(|i| helm::embedded_files(files, i));
    let embedded: Vec<(String, String)> = embedded.collect();
    let only_flags = only_flags && embedded.is_empty();
    let embedded = embedded.iter().map(|(name, text)| File { name, text });
    // The agent reads `-hcl` fragments as additional files, after all others.
    let files = &[files, &embedded.chain(fragments).collect::<Vec<_>>()].concat();
    let mut sources = SourceFiles::new(files);
    let mut trees: Vec<Node> = Vec::new();
    let mut chart = helm::Chart::default();
    let mut responses = Vec::new();
    for (index, file) in files.iter().enumerate() {
        if helm::is_yaml(file) {
            trees.extend(helm::parse(&mut sources, index, pool, &mut chart));
        } else if !file.is_flags()
            && let Some(tree) = hcl::parse_or_json(&mut sources, index)
        {
            if runtime::evidence(&tree).is_none() {
                trees.push(tree);
            } else if let Some(response) = runtime::Response::new(&mut sources, tree, pool) {
                dev |= response.is_dev();
                trees.push(response.to_config());
                responses.push(response);
            }
        }
    }
    let configures_nothing = trees.is_empty() && flags.is_empty() && !chart.has_values;
    if configures_nothing && files.iter().any(helm::is_yaml) && !sources.has_problems() {
        let help = "pass the agent's HCL or JSON config, Helm chart values, or a manifest that \
            contains them";
        let message = "no Consul agent configuration found";
        sources.problem(SourceSpan::default(), message, "", Some(help));
    }
    let (preset, profile) = match (pool, preset_names(pool)) {
        (Pool::Lan, (_, profile)) if dev => ("consul-dev", profile),
        (_, names) => names,
    };
    let table = table::top_level_keys(pool);
    let key = |name: &str| keys::key_of(&table, name);
    let mut builder = ImportBuilder::new(sources, Product::Consul, pool, preset, profile, key);
    for name in DEV_SETTINGS.into_iter().filter(|_| dev) {
        if let Some(value) = ConfigKey::named(name).get(preset_config("consul-dev")) {
            let origin = if key(name).is_some() { Origin::Product } else { Origin::Fixed };
            builder.set(name, &key(name).unwrap_or_default(), value, origin, None);
        }
    }
    let server_flag = flags.iter().rfind(|flag| flag.key == "server");
    let server_key = || trees.iter().rev().find_map(|tree| tree.get("server"));
    let is_server =
        server_flag.map_or_else(|| server_key().and_then(Node::text) == Some("true"), is_on);
    builder.servers.has_server = is_server;
    if is_server && pool == Pool::Lan {
        let off = ConfigValue::Flag(false);
        builder.set("enable_name_conflict_resolution", "", off, Origin::Fixed, None);
    }
    let mut definitions = services::Entries::default();
    for tree in &trees {
        foreign::check_structure(&mut builder, tree, &table);
        // Nomad has a block of this name.
        if let Some(server) = tree.get("server").filter(|value| value.children().next().is_some()) {
            builder.wrong_type("server", server, "true or false");
        }
        let custom = &mut |builder: &mut ImportBuilder<'_>, key: &str, meaning, entry: &Pair| {
            servers::read(builder, key, entry);
            key == "bootstrap_expect" && read_servers(builder, key, entry, pool)
                || read_reconnect_timeout(builder, key, meaning, entry)
                || definitions.take(key, entry)
        };
        keys::read(&mut builder, tree.pairs(), "", &table, custom);
    }
    for (index, _) in files.iter().enumerate().filter(|(_, file)| has_flags(file)) {
        read_flags(&mut builder, index, only_flags, pool);
    }
    builder.size = Size::larger(agents(files, pool), builder.size.take());
    agents(files, Pool::Wan).inspect(|servers| builder.servers.count(servers));
    let datacenter = datacenter(&trees, &flags).or(chart.datacenter.take());
    chart.apply(&mut builder);
    for response in &responses {
        response.apply(&mut builder);
    }
    definitions.apply(&mut builder);
    note_rules(&mut builder, pool, dev);
    Ok(Imported { datacenter, ..builder.finish()? })
}

/// Returns the key that identifies one of the files as a response of `/v1/agent/self`.
pub fn response_evidence(files: &[File<'_>]) -> Option<&'static str> {
    let mut json = (0..files.len()).filter(|file| files[*file].is_json());
    json.find_map(|file| runtime::evidence(&hcl::json_object(&mut SourceFiles::new(files), file)?))
}

/// Returns the datacenter in lowercase, as the agent uses it. Flags override files.
fn datacenter(trees: &[Node], flags: &[Pair]) -> Option<String> {
    let mut pairs = trees.iter().flat_map(Node::pairs).chain(flags);
    let last = pairs.rfind(|pair| pair.key.eq_ignore_ascii_case("datacenter"))?;
    last.value.text().filter(|name| !name.is_empty()).map(str::to_lowercase)
}

/// Counts the agents that the files start. Only servers are in the WAN pool.
fn agents(files: &[File<'_>], pool: Pool) -> Option<Size> {
    let is_agent = |process: &Container| {
        let runs = |word: &str| word.rsplit('/').next() == Some("consul");
        (process.program == "consul" || process.words().any(runs))
            && (process.command.is_empty() || process.words().any(|word| word == "agent"))
    };
    let is_server = |process: &Container| process.words().any(|word| word == "-server");
    match pool {
        Pool::Lan => Size::of_processes(files, "agent", is_agent),
        Pool::Wan => Size::of_processes(files, "server", |p| is_agent(p) && is_server(p)),
    }
}

/// Uses `bootstrap_expect` as the size of the WAN pool. The LAN pool also contains clients, which
/// the key does not count. Returns whether the key was used.
fn read_servers(builder: &mut ImportBuilder<'_>, key: &str, entry: &Pair, pool: Pool) -> bool {
    let servers = entry.value.text().and_then(|text| text.parse().ok());
    let Some(servers) = servers.filter(|count| *count > 0 && pool == Pool::Wan) else {
        return false;
    };
    let counted = format!("`{key}`, which counts only this datacenter's servers");
    builder.size = Some(Size::new(servers, counted, entry.key_span));
    true
}

/// Settings that `-dev` changes in both pools. Config files override them.
const DEV_SETTINGS: [&str; 5] =
    ["gossip_interval", "probe_interval", "probe_timeout", "suspicion_mult", "snapshot"];

/// Agent flags that affect gossip.
const FLAGS: &[Key] = &[
    ("encrypt", EncryptionKey),
    ("rejoin", Setting("rejoin_after_leave")),
    (
        "join join-wan retry-join retry-join-wan retry-interval retry-interval-wan retry-max \
         retry-max-wan",
        JOIN,
    ),
    ("segment", table::SEGMENT),
];

/// Returns whether a file contains flags, including in a manifest or Compose file.
fn has_flags(file: &File<'_>) -> bool {
    file.is_flags() || helm::is_yaml(file) && !containers(&[*file], 0).is_empty()
}

/// Returns the flags from all files. Skips files with syntax errors, which `read_flags` reports.
fn all_flags(files: &[File<'_>]) -> Vec<Pair> {
    let of_flags = (0..files.len()).filter(|file| has_flags(&files[*file]));
    let read = |file| flags::find(files, file, Product::Consul, &takes_value).ok();
    of_flags.filter_map(read).flat_map(|(flags, _)| flags).collect()
}

fn takes_value(flag: &str) -> Option<bool> {
    match flag {
        "dev" | "rejoin" | "server" => Some(false),
        "config-file" | "config-dir" | "datacenter" | "encrypt" | "hcl" => Some(true),
        _ => None,
    }
}

/// Reads agent flags. `only_flags` is true if no config file is imported with them.
fn read_flags(builder: &mut ImportBuilder<'_>, file: usize, only_flags: bool, pool: Pool) {
    for flag in flags::read(builder, file, &takes_value).unwrap_or_default() {
        let key = format!("-{}", flag.key);
        servers::read(builder, &key, &flag);
        match flag.key.as_str() {
            "config-file" | "config-dir" if only_flags => {
                builder.note_unread_file(&key, &flag.value);
            }
            "config-file" | "config-dir" | "dev" | "hcl" => {}
            "bootstrap-expect" if read_servers(builder, &key, &flag, pool) => {}
            name if keys::each_key(FLAGS).any(|(known, _)| known == name) => {
                let custom = &mut |_: &mut ImportBuilder<'_>, _: &str, _, _: &Pair| false;
                keys::read(builder, [&flag], "-", FLAGS, custom);
            }
            _ => builder.note_irrelevant(&key, flag.key_span),
        }
    }
}

/// Treats a `reconnect_timeout` of zero as unset, like the agent, and adds a note for a value below
/// the documented minimum. Returns whether the key was handled.
fn read_reconnect_timeout(
    builder: &mut ImportBuilder<'_>,
    key: &str,
    meaning: KeyMeaning,
    entry: &Pair,
) -> bool {
    let (Setting(name @ "reconnect_timeout"), value) = (meaning, &entry.value) else {
        return false;
    };
    let span = value.text().and_then(|text| parse_duration(text).ok());
    let default = ConfigKey::named(name).get(&builder.defaults);
    if let (Some(0), None, Some(default)) = (span, value.plain(), default) {
        builder.set(name, key, default, Origin::Product, None);
        builder.note(NoteKind::Quirk, key, value.span, format!("{ZERO_IS_ABSENT}: {default}"));
        return true;
    }
    if span.is_some_and(|span| span < MIN_RECONNECT_TIMEOUT) {
        builder.note(NoteKind::Quirk, key, value.span, SHORT_RECONNECT_WARNING);
    }
    false
}

/// `agent/agent.go: newConsulConfig`.
const ZERO_IS_ABSENT: &str = "Consul treats zero as unset and uses the default";
/// Documented minimum `reconnect_timeout`, in nanoseconds.
const MIN_RECONNECT_TIMEOUT: u64 = 8 * 3600 * 1_000_000_000;
const SHORT_RECONNECT_WARNING: &str =
    "the documented minimum is 8h; with less, nodes that fail overnight are reaped";

/// Adds notes about Consul behavior that are not tied to a key in the files.
fn note_rules(builder: &mut ImportBuilder<'_>, pool: Pool, dev: bool) {
    if let Some(set) = builder.describe_unset(&DEV_SETTINGS[..4]).filter(|_| dev) {
        builder.note_rule("-dev", format!("development mode sets {set} in both pools"));
    }
    if pool == Pool::Wan && !builder.is_set("gossip_nodes") {
        builder.note_rule(
            "gossip_wan.gossip_nodes",
            "defaults to 3, not the documented 4, because Consul takes this setting and \
             retransmit_mult from the LAN profile",
        );
    }
    if builder.is_set("reconnect_timeout") {
        builder.note_rule(
            "tombstone_timeout",
            "reconnect_timeout applies only to failed nodes; nodes that left are kept for Serf's \
             default of 24h",
        );
    }
}
