//! Imports and exports the settings of Consul and Nomad servers, which a scenario has under
//! `cluster.consul` or `cluster.nomad`.

use std::collections::BTreeMap;

use wavetank_scenarios::{ConfigValue, Overrides, Source, load, parse_duration, server_setting};

use crate::{
    ExportOptions, NoteKind, Origin, Product, Setting,
    export::{Difference, ExportSettings},
    import_builder::ImportBuilder,
    size::Size,
    source_files::{Pair, SourceSpan},
    writers::quoted,
};

use Type::{Addresses, Duration, Flag, InvertedFlag, Number};

/// The number of servers if the files do not specify it.
const USUAL_SERVERS: u32 = 3;
/// The key under `cluster` for joining, which also prefixes its rows in [`KEYS`].
pub const RETRY_JOIN: &str = "retry_join";
/// Both products' defaults for the keys under [`RETRY_JOIN`].
const RETRY_DEFAULTS: [(&str, &str); 2] = [("retry_join.interval", "30s"), ("retry_join.max", "0")];

/// The type of a key's value.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Type {
    Duration,
    Number,
    Flag,
    /// The product's key has the opposite meaning of the scenario's.
    InvertedFlag,
    /// Only the presence of addresses matters. They may contain credentials.
    Addresses,
}

/// The scenario's key, its type, and the space-separated keys and flags of Consul and of Nomad.
/// Exports use the first of these.
#[rustfmt::skip]
const KEYS: &[(&str, Type, &str, &str)] = &[
    ("servers", Number, "bootstrap_expect -bootstrap-expect", "server.bootstrap_expect"),
    ("raft_multiplier", Number, "performance.raft_multiplier", "server.raft_multiplier"),
    ("rpc_hold_timeout", Duration, "performance.rpc_hold_timeout", ""),
    ("leave_drain_time", Duration, "performance.leave_drain_time", ""),
    ("pre_vote", InvertedFlag, "raft_prevote_disabled", ""),
    ("raft_trailing_logs", Number, "raft_trailing_logs", "server.raft_trailing_logs"),
    ("raft_snapshot_threshold", Number, "raft_snapshot_threshold", "server.raft_snapshot_threshold"),
    ("raft_snapshot_interval", Duration, "raft_snapshot_interval", "server.raft_snapshot_interval"),
    ("cleanup_dead_servers", Flag, "autopilot.cleanup_dead_servers", "autopilot.cleanup_dead_servers"),
    ("min_quorum", Number, "autopilot.min_quorum", "autopilot.min_quorum"),
    ("last_contact_threshold", Duration, "autopilot.last_contact_threshold", "autopilot.last_contact_threshold"),
    ("server_stabilization_time", Duration, "autopilot.server_stabilization_time", "autopilot.server_stabilization_time"),
    ("min_heartbeat_ttl", Duration, "", "server.min_heartbeat_ttl"),
    ("heartbeat_grace", Duration, "", "server.heartbeat_grace"),
    ("failover_heartbeat_ttl", Duration, "", "server.failover_heartbeat_ttl"),
    (RETRY_JOIN, Addresses, "retry_join -retry-join", "server.server_join.retry_join server.retry_join"),
    ("retry_join.interval", Duration, "retry_interval -retry-interval", "server.server_join.retry_interval server.retry_interval"),
    ("retry_join.max", Number, "retry_max -retry-max", "server.server_join.retry_max server.retry_max"),
];

/// Returns the rows of [`KEYS`] with the keys of one product.
fn keys(product: Product) -> impl Iterator<Item = (&'static str, Type, &'static str)> {
    KEYS.iter().map(move |&(name, kind, consul, nomad)| {
        (name, kind, if product == Product::Consul { consul } else { nomad })
    })
}

/// Returns the server setting that has the same meaning as a key of Consul or Nomad.
pub fn setting_of(key: &str) -> Option<&'static str> {
    let &(name, kind, ..) = KEYS
        .iter()
        .find(|row| row.2.split(' ').chain(row.3.split(' ')).any(|known| known == key))?;
    // `bootstrap_expect` is also a scenario key, which does not change the number of servers.
    server_setting(name).filter(|_| !key.is_empty() && kind != InvertedFlag && name != "servers")
}

/// Returns the product whose servers a preset can simulate.
pub fn product_with_servers(preset: &str) -> Option<Product> {
    match preset {
        "consul-lan" => Some(Product::Consul),
        "nomad" => Some(Product::Nomad),
        _ => None,
    }
}

impl Type {
    /// Parses a value. For [`InvertedFlag`], this converts in either direction.
    fn parse(self, text: &str) -> Option<ConfigValue> {
        match self {
            Duration => parse_duration(text).ok().map(ConfigValue::Duration),
            Number => text.parse().ok().map(|n: u32| ConfigValue::Number(n.into())),
            Flag => text.parse().ok().map(ConfigValue::Flag),
            InvertedFlag => text.parse().ok().map(|on: bool| ConfigValue::Flag(!on)),
            Addresses => None,
        }
    }
}

/// The server settings that an import has found so far.
#[derive(Default)]
pub struct Found {
    /// Whether the files configure an agent as a server.
    pub has_server: bool,
    /// The product's key, the value and its location, by scenario key.
    values: BTreeMap<&'static str, (String, String, SourceSpan)>,
}

impl Found {
    /// Sets the scenario key `name` from the product's `key`.
    pub fn set(&mut self, name: &'static str, key: &str, value: String, at: SourceSpan) {
        self.values.insert(name, (key.to_owned(), value, at));
    }

    /// Sets the number of servers, unless the files expect more.
    pub fn count(&mut self, size: &Size) {
        let expected = self.values.get("servers").and_then(|(_, value, _)| value.parse().ok());
        if let Some(at) = size.at.filter(|_| Some(size.nodes) > expected) {
            self.set("servers", "", size.nodes.to_string(), at);
        }
    }
}

/// Reads an entry if its `key` is a server setting. An invalid value is a note rather than an
/// error, because simulating gossip does not need it.
pub fn read(builder: &mut ImportBuilder<'_>, key: &str, entry: &Pair) {
    let mut rows = keys(builder.product);
    let Some((name, kind, _)) = rows.find(|row| row.2.split(' ').any(|known| known == key)) else {
        return;
    };
    let (text, at) = (entry.value.text(), entry.value.span);
    let expected = match (kind, text.and_then(|text| kind.parse(text))) {
        (Addresses, _) if text.is_none() && entry.value.children().next().is_none() => return,
        (Addresses, _) => return builder.servers.set(name, key, String::new(), at),
        // A server that expects no others waits to be added to an existing cluster.
        (_, Some(ConfigValue::Number(0))) if name == "servers" => return,
        (_, Some(value)) => return builder.servers.set(name, key, value.to_string(), at),
        (Duration, None) => "a duration such as \"30s\"",
        (Number, None) => "an integer",
        (Flag | InvertedFlag, None) => "true or false",
    };
    builder.note(NoteKind::UnreadSource, key, at, format!("not imported; expected {expected}"));
}

/// Returns [`Imported::servers`](crate::Imported::servers), and removes the notes that list these
/// keys as ignored.
pub fn finish(builder: &mut ImportBuilder<'_>) -> Vec<Setting> {
    let Found { has_server, mut values } = std::mem::take(&mut builder.servers);
    let is_about_servers = |name: &&str| *name != "version" && !name.starts_with(RETRY_JOIN);
    if product_with_servers(builder.preset).is_none()
        || !has_server && !values.keys().any(is_about_servers)
    {
        return Vec::new();
    }
    let retry = RETRY_DEFAULTS.map(|(name, default)| {
        let value = values.get(name).map_or(default, |(_, value, _)| value);
        format!("{}: {value}", &name[RETRY_JOIN.len() + 1..])
    });
    match values.get_mut(RETRY_JOIN) {
        Some((_, value, _)) => *value = format!("{{nodes: servers, {}}}", retry.join(", ")),
        None => values.retain(|name, _| !name.starts_with(RETRY_JOIN)),
    }
    values.entry("version").and_modify(|(_, version, _)| *version = quoted(version));
    let mut settings = Vec::new();
    for name in ["version"].into_iter().chain(KEYS.iter().map(|row| row.0)) {
        if let Some((key, value, at)) = values.remove(name) {
            builder.mark_as_read(name, &key, at);
            let setting = Setting { key, name, value, origin: builder.file_origin(at) };
            settings.extend((!name.contains('.')).then_some(setting));
        } else if name == "servers" {
            let origin = Origin::Derived { rule: "assumed".to_owned() };
            let value = USUAL_SERVERS.to_string();
            settings.push(Setting { key: String::new(), name, value, origin });
        }
    }
    settings
}

/// Adds the server settings in `options` that differ from the defaults of the product's release.
pub fn export(product: Product, settings: &mut ExportSettings, options: ExportOptions<'_>) {
    let Some(scenario) = options.scenario else { return };
    let wanted = scenario.settings();
    let find = |settings: &[(String, String)], name: &str| {
        let section = if name.contains('.') { String::new() } else { format!("{product}.") };
        let path = format!("cluster.{section}{name}");
        settings.iter().find(|(key, _)| *key == path).map(|(_, value)| value.clone())
    };
    let Some(version) = find(&wanted, "version") else { return };
    let text = format!(
        "version: 1\nname: defaults\nduration: 1s\ncluster: {{preset: {}, nodes: 1, \
         {product}: {{version: {version}, servers: 1, bootstrap_expect: 0}}}}",
        scenario.preset.name
    );
    let release = load(Source::new("defaults", &text), &Overrides::default())
        .expect("the preset and the version come from a valid scenario");
    let defaults = release.settings();
    let has_pre_vote = release.plan.cluster.servers.is_some_and(|s| s.config.raft.pre_vote);
    for (name, kind, keys) in keys(product) {
        let resolved = if name == "servers" { "bootstrap_expect" } else { name };
        let is_changed = [name, resolved].iter().any(|name| options.always_written.contains(name));
        // The cluster size is not a tuning value, and clients must not have this key.
        if name == "servers" && !is_changed {
            continue;
        }
        let default = match RETRY_DEFAULTS.iter().find(|(known, _)| *known == name) {
            Some((_, default)) => Some((*default).to_owned()),
            None if name == "pre_vote" => Some(has_pre_vote.to_string()),
            None => find(&defaults, resolved),
        };
        let value = find(&wanted, resolved).or_else(|| find(&wanted, name));
        let (Some(value), Some(instead)) = (value, default) else { continue };
        let (Some(wanted), Some(default)) = (kind.parse(&value), kind.parse(&instead)) else {
            continue;
        };
        let key = keys.split(' ').next().unwrap_or_default();
        let has_key = !key.is_empty() && (name != "pre_vote" || has_pre_vote);
        if has_key && (wanted != default || is_changed) {
            settings.keys.push((key.to_owned(), Difference { name, wanted, default }));
        } else if wanted != default {
            let why = format!("{product} {} has no such setting", version.trim_matches('"'));
            settings.add_inexpressible(name, value, instead, why);
        }
    }
}
