//! Import and export for the memberlist library: its `Config` as JSON, or Go source (export only).
//!
//! JSON durations are nanoseconds, which is how `encoding/json` encodes a `time.Duration`. Strings
//! such as `"200ms"` are also accepted. Omitted settings default to the LAN profile, or to the WAN
//! profile if that pool is requested.

use std::sync::LazyLock;

use wavetank_applications::Config;
use wavetank_protocol::serf;
use wavetank_scenarios::{
    CONFIG_KEYS, ConfigKey, ConfigValue, Layer, Problems, parse_duration, write_duration,
};

use crate::{
    ExportOptions, ExportResult, Exported, File, Form, Imported, Pool, Product,
    export::{ExportSettings, export_settings, label_text},
    foreign, hcl,
    import_builder::ImportBuilder,
    keys::{self, Key, KeyMeaning, key_of},
    preset_config,
    remarks::append_remarks,
    source_files::{Pair, SourceFiles, span},
    writers::{json, quoted},
};
use KeyMeaning::{EncryptionKey, Irrelevant, Label, NotModelled, NotModelledUnless, Setting};

/// Each profile's Go constructor and preset name.
const PROFILES: [(&str, &str); 3] = [
    ("DefaultLANConfig", "memberlist-lan"),
    ("DefaultWANConfig", "memberlist-wan"),
    ("DefaultLocalConfig", "memberlist-local"),
];

/// The fields of memberlist's `Config`.
static FIELDS: LazyLock<Vec<Key>> = LazyLock::new(|| {
    let settings = CONFIG_KEYS.iter().filter(|key| key.layer == Layer::Memberlist);
    let field = |key: &ConfigKey| Some((&*go_name(key.name)?.leak(), Setting(key.name)));
    let settings = settings.filter_map(field);
    settings.chain(OTHER_FIELDS.iter().copied()).collect()
});

/// `Config` fields that do not map directly to a setting.
const OTHER_FIELDS: &[Key] = &[
    ("Label", Label),
    ("SecretKey Keyring", EncryptionKey),
    ("QueueCheckInterval", NotModelledUnless("30s", "this check only emits a metric")),
    (
        "DisableTcpPingsForNode",
        NotModelled("TCP fallback pings cannot be disabled per target node"),
    ),
    ("CIDRsAllowed", NotModelled("address filtering is not simulated")),
    (
        "PushPullNodes",
        NotModelledUnless(
            "1",
            "specific to Grafana's fork; the simulator syncs with one node at a time",
        ),
    ),
    (
        "CompressionAlgorithm",
        NotModelledUnless("lzw", "specific to Grafana's fork; only LZW is simulated"),
    ),
    (
        "NodeSelection",
        NotModelled("specific to Grafana's fork; the simulator selects from all nodes"),
    ),
    (
        "RequireNodeNames Name Transport BindAddr BindPort AdvertiseAddr AdvertisePort Delegate \
         DelegateProtocolVersion DelegateProtocolMin DelegateProtocolMax Events Conflict Merge Ping \
         Alive DNSConfigPath LogOutput Logger MetricLabels MsgpackUseNewTimeFormat",
        Irrelevant,
    ),
];

/// Settings that have no field in memberlist's or Serf's `Config`.
const NOT_GO_FIELDS: [&str; 3] = ["processors", "handler_time", "replay_on_join"];

/// Returns the Go field name for a setting, such as `GossipNodes` for `gossip_nodes`.
fn go_name(setting: &str) -> Option<String> {
    if NOT_GO_FIELDS.contains(&setting) {
        return None;
    }
    if setting == "snapshot" {
        return Some("SnapshotPath".to_owned());
    }
    let capital = |(i, part): (usize, &str)| match part {
        "tcp" | "udp" if i == 0 => part.to_ascii_uppercase(),
        _ => part[..1].to_ascii_uppercase() + &part[1..],
    };
    let name: String = setting.split('_').enumerate().map(capital).collect();
    // `serf_protocol_version` is `ProtocolVersion` of Serf's `Config`.
    Some(name.strip_prefix("Serf").map_or(name.clone(), str::to_owned))
}

/// Imports a memberlist `Config` from JSON. See [`crate::import`].
pub fn import(files: &[File<'_>], pool: Pool) -> Result<Imported, Problems> {
    let preset = match pool {
        Pool::Lan => "memberlist-lan",
        Pool::Wan => "memberlist-wan",
    };
    let sources = SourceFiles::new(files);
    let key = |name: &str| key_of(&FIELDS, name);
    let mut builder = ImportBuilder::new(sources, Product::Memberlist, pool, preset, preset, key);
    for (index, file) in files.iter().enumerate() {
        if !file.is_json() {
            let at = span(index, 0..0);
            let help = "pass settings on the command line (`--preset memberlist-lan --set \
                gossip_interval=500ms`) or as JSON (`{\"GossipInterval\": \"500ms\"}`)";
            let message = "expected JSON with `memberlist.Config` fields";
            builder.sources.problem(at, message, "", Some(help));
            continue;
        }
        let Some(root) = hcl::json_object(&mut builder.sources, index) else { continue };
        if let Some(inner) = root.get("MemberlistConfig") {
            let help = "to simulate memberlist without Serf, import only the value of \
                `MemberlistConfig`; otherwise pass settings on the command line, such as `--preset \
                serf-lan --set reconnect_timeout=48h`";
            let message = "cannot import a Serf `Config`";
            builder.sources.problem(inner.span, message, "memberlist settings", Some(help));
            continue;
        }
        foreign::check_structure(&mut builder, &root, &FIELDS);
        let custom = &mut read_nanoseconds;
        keys::read(&mut builder, root.pairs(), "", &FIELDS, custom);
    }
    builder.finish()
}

/// Reads a duration given in nanoseconds. Returns whether the entry was handled.
fn read_nanoseconds(
    builder: &mut ImportBuilder<'_>,
    key: &str,
    meaning: KeyMeaning,
    entry: &Pair,
) -> bool {
    let text = entry.value.plain().and_then(|text| text.parse().ok()).map(write_duration);
    let (Setting(name), Some(Ok(span))) = (meaning, text.map(|text| parse_duration(&text))) else {
        return false;
    };
    let is_duration = matches!(ConfigKey::named(name).default(), ConfigValue::Duration(_));
    if is_duration {
        builder.set_at(name, key, ConfigValue::Duration(span), entry.value.span);
    }
    is_duration
}

/// Formats a duration as a Go expression, such as `200 * time.Millisecond`.
fn go_duration(nanos: u64) -> String {
    let units = [
        ("Hour", 3_600_000_000_000),
        ("Minute", 60_000_000_000),
        ("Second", 1_000_000_000),
        ("Millisecond", 1_000_000),
        ("Microsecond", 1_000),
    ];
    let whole = units.into_iter().find(|(_, size)| nanos.is_multiple_of(*size));
    let (unit, size) = whole.unwrap_or(("Nanosecond", 1));
    match nanos / size {
        0 => "0".to_owned(),
        1 => format!("time.{unit}"),
        count => format!("{count} * time.{unit}"),
    }
}

/// Exports settings as Go source or JSON. Go source starts from the closest profile. See
/// [`crate::export`].
pub fn export(_pool: Pool, config: &Config, options: ExportOptions<'_>) -> ExportResult {
    let is_json = options.form == Form::Json;
    let serf = config.serf.filter(|_| !is_json).map(|_| serf::Config::library());
    let settings_over = |preset: &str| {
        let base = preset_config(preset).clone().with(|c| c.serf = serf);
        let why = |_: &str| "memberlist and Serf have no field for this setting".to_owned();
        export_settings(config, &base, go_name, why, options.always_written)
    };
    let usable = if is_json { &PROFILES[..1] } else { &PROFILES[..] };
    let settings = usable.iter().map(|(constructor, preset)| (*constructor, settings_over(preset)));
    let (constructor, settings) =
        settings.min_by_key(|(_, settings)| settings.keys.len()).expect("there are profiles");
    let comments = settings.comments(options)?;
    let mut notes = Vec::new();
    if config.encryption.is_some() {
        notes.push(
            "encryption keys are not exported; set `SecretKey` or `Keyring` yourself".to_owned(),
        );
    }
    let label = label_text(config, options, "Label", &mut notes).map(quoted);
    if !is_json {
        let text = write_go(constructor, serf.is_some(), &settings, label, &comments, options);
        return Ok(Exported { text, notes });
    }
    notes.extend(comments);
    notes.push("apply these values on top of `memberlist.DefaultLANConfig()`".to_owned());
    let label = label.map(|text| ("Label".to_owned(), text));
    let values = settings.keys.iter().map(|(key, difference)| {
        let value = match difference.wanted {
            ConfigValue::Duration(nanos) => nanos.to_string(),
            other => other.to_string(),
        };
        (key.clone(), value)
    });
    Ok(json(label.into_iter().chain(values).collect(), &settings, notes, options))
}

/// Generates Go source that starts from the memberlist profile `constructor`. If `serf` is true,
/// the profile is embedded in Serf's default config.
fn write_go(
    constructor: &str,
    serf: bool,
    settings: &ExportSettings,
    label: Option<String>,
    comments: &[String],
    options: ExportOptions<'_>,
) -> String {
    let (mut lines, conf) = if serf {
        (vec!["conf := serf.DefaultConfig()".to_owned()], "conf.MemberlistConfig")
    } else {
        (vec![format!("conf := memberlist.{constructor}()")], "conf")
    };
    if serf && constructor != PROFILES[0].0 {
        lines.push(format!("{conf} = memberlist.{constructor}()"));
    }
    lines.extend(label.map(|text| format!("{conf}.Label = {text}")));
    let values = settings.keys.iter().map(|(key, difference)| {
        let value = match (difference.wanted, difference.name) {
            (ConfigValue::Duration(nanos), _) => go_duration(nanos),
            (ConfigValue::Flag(true), "snapshot") => "\"serf.snapshot\"".to_owned(),
            (other, _) => other.to_string(),
        };
        let conf =
            if ConfigKey::named(difference.name).layer == Layer::Serf { "conf" } else { conf };
        (format!("{conf}.{key} = {value}"), options.remark(difference))
    });
    lines.extend(append_remarks(values.collect(), " //"));
    lines.extend(comments.iter().map(|c| format!("// {c}")));
    [options.header("// "), lines].concat().join("\n") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A setting that memberlist lacks must be in `NOT_GO_FIELDS`, or the exported Go code will not
    /// compile.
    #[test]
    fn every_exported_setting_is_a_field_of_the_go_config() {
        // `config.go` at v0.5.3.
        let real = "SkipInboundLabelCheck ProtocolVersion TCPTimeout IndirectChecks RetransmitMult \
                    SuspicionMult SuspicionMaxTimeoutMult PushPullInterval ProbeInterval ProbeTimeout \
                    DisableTcpPings AwarenessMaxMultiplier GossipInterval GossipNodes \
                    GossipToTheDeadTime GossipVerifyIncoming GossipVerifyOutgoing EnableCompression \
                    HandoffQueueDepth UDPBufferSize DeadNodeReclaimTime";
        let real: Vec<&str> = real.split_whitespace().collect();
        let settings = FIELDS.iter().filter(|field| matches!(field.1, Setting(_)));
        let invented: Vec<_> =
            settings.map(|field| field.0).filter(|f| !real.contains(f)).collect();
        assert!(invented.is_empty(), "{invented:?}");
    }
}
