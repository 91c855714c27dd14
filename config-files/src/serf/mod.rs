//! Serf agent import and export: JSON files, merged using the agent's rules.
//!
//! The profile is the agent's only memberlist setting. The agent rejects unknown keys and ignores
//! zero values, and a later file cannot turn off a boolean that an earlier file turned on
//! (`cmd/serf/command/agent/config.go: DecodeConfig, MergeConfig`; serf 1.3).

mod write;

use wavetank_protocol::time::SECOND;
use wavetank_scenarios::{ConfigKey, ConfigValue, Problems, is_secret};

use crate::{
    File, Imported, NoteKind, Origin, Pool, Product, hcl,
    import_builder::ImportBuilder,
    keys::{self, JOIN, Key, KeyMeaning, LEAVE, SAME_NAME},
    source_files::{Node, NodeKind, Pair, SourceFiles},
    writers::quoted,
};

use KeyMeaning::{
    Custom, EncryptionKey, Irrelevant, NoEffect, NotModelled, Secret, Setting, StrictBlock,
};

pub use write::export;

/// Each profile's name, Serf preset and memberlist preset.
pub const PROFILES: [(&str, &str, &str); 3] = [
    ("lan", "serf-lan", "memberlist-lan"),
    ("wan", "serf-wan", "memberlist-wan"),
    ("local", "serf-local", "memberlist-local"),
];

/// All keys of the agent (`cmd/serf/command/agent/config.go: Config`).
pub const KEYS: &[Key] = &[
    (
        "broadcast_timeout reconnect_interval reconnect_timeout tombstone_timeout \
         rejoin_after_leave replay_on_join user_event_size_limit query_size_limit \
         query_response_size_limit disable_coordinates",
        SAME_NAME,
    ),
    ("snapshot_path", Setting("snapshot")),
    ("disable_name_resolution", Setting("enable_name_conflict_resolution")),
    ("protocol", Setting("serf_protocol_version")),
    ("profile tags role enable_compression", Custom),
    ("validate_node_names", NoEffect(IGNORED_KEY)),
    ("encrypt_key keyring_file", EncryptionKey),
    ("rpc_auth", Secret),
    ("start_join retry_join retry_interval retry_max_attempts discover", JOIN),
    ("leave_on_terminate skip_leave_on_interrupt", LEAVE),
    ("tags_file", NotModelled("the tags file is not read; set `cluster.tags` in the scenario")),
    ("event_handlers", NotModelled("set `handler_time` in the scenario to model handler run time")),
    ("mdns", StrictBlock(&[("interface disable_ipv4 disable_ipv6", Irrelevant)])),
    (
        "node_name bind advertise log_level rpc_addr interface enable_syslog syslog_facility \
         statsite_addr statsd_addr",
        Irrelevant,
    ),
];

/// Note for keys that the agent parses but does not use.
const IGNORED_KEY: &str = "has no effect; the agent parses this key but never uses it";

/// Imports Serf agent configuration, which has a single pool. See [`crate::import`].
pub fn import(files: &[File<'_>], pool: Pool) -> Result<Imported, Problems> {
    let mut sources = SourceFiles::new(files);
    let trees: Vec<Node> =
        (0..files.len()).filter_map(|i| hcl::json_object(&mut sources, i)).collect();
    let profile =
        trees.iter().rev().find_map(|t| t.get("profile").filter(|v| v.text() != Some("")));
    let chosen = profile.and_then(|p| PROFILES.iter().find(|(name, ..)| p.text() == Some(name)));
    let &(name, preset, memberlist) = chosen.unwrap_or(&PROFILES[0]);
    let key = |name: &str| keys::key_of(KEYS, name);
    let mut builder = ImportBuilder::new(sources, Product::Serf, pool, preset, memberlist, key);
    if let Some(profile) = profile {
        apply_profile(&mut builder, profile, chosen.is_some(), name);
    }
    let (mut tags, mut role) = (Vec::new(), Vec::new());
    for tree in &trees {
        let custom =
            &mut |builder: &mut ImportBuilder<'_>, key: &str, meaning: KeyMeaning, entry: &Pair| {
                let tags = if key == "role" { &mut role } else { &mut tags };
                read_custom(builder, key, meaning, entry, tags)
            };
        keys::read(&mut builder, tree.pairs(), "", KEYS, custom);
    }
    // The agent sets this tag last, so it overrides `tags` in every file.
    tags.retain(|(name, _)| name != "role" || role.is_empty());
    tags.append(&mut role);
    if !tags.is_empty() {
        let tags: Vec<String> = tags
            .iter()
            .map(|(name, value)| format!("{}: {}", quoted(name), quoted(value)))
            .collect();
        builder.set_cluster_key("tags", &format!("{{{}}}", tags.join(", ")));
    }
    builder.finish()
}

/// Records the file that selected the profile, or reports an unknown profile.
fn apply_profile(builder: &mut ImportBuilder<'_>, profile: &Node, known: bool, name: &str) {
    let NodeKind::Scalar { text, plain: false } = &profile.kind else {
        return builder.wrong_type("profile", profile, "a string");
    };
    if !known {
        let message = format!("profile: unknown profile `{}`", shorten(text));
        builder.sources.problem(profile.span, message, "expected lan, wan or local", None);
        return;
    }
    let place = builder.sources.place(profile.span);
    builder.set_profile_rule(&format!("profile {name}, {place}"));
}

/// Reads keys that need special handling. Returns whether the key was handled.
fn read_custom(
    builder: &mut ImportBuilder<'_>,
    key: &str,
    meaning: KeyMeaning,
    entry: &Pair,
    tags: &mut Vec<(String, String)>,
) -> bool {
    let value = &entry.value;
    match (key, meaning) {
        ("profile", _) => {}
        ("snapshot_path", _) => match value.text() {
            Some("") => {}
            Some(_) => builder.set_at("snapshot", key, ConfigValue::Flag(true), value.span),
            None => builder.wrong_type(key, value, "a string"),
        },
        ("enable_compression", _) => {
            builder.read_value("enable_compression", key, value);
            let text = "has no effect because the command line always overrides it; compression is \
                on unless the agent is started with -disable-compression";
            builder.note(NoteKind::Quirk, key, entry.key_span, text);
        }
        ("tags", _) => match &value.kind {
            NodeKind::Map(entries) => {
                for entry in entries {
                    add_tag(builder, entry, &entry.key, tags);
                }
            }
            _ => builder.wrong_type(key, value, "a map of strings"),
        },
        // Legacy form of `tags: {role: ...}`.
        ("role", _) if value.text() == Some("") => {}
        ("role", _) => add_tag(builder, entry, "role", tags),
        (_, Setting(name)) => read_setting(builder, name, key, value),
        _ => return false,
    }
    true
}

/// Reads a duration, number or boolean; the agent ignores zero and `false`.
fn read_setting(builder: &mut ImportBuilder<'_>, name: &'static str, key: &str, value: &Node) {
    let Some(read) = builder.read_value(name, key, value) else { return };
    let quirk = |builder: &mut ImportBuilder<'_>, text| {
        builder.note(NoteKind::Quirk, key, value.span, text);
    };
    let before = ConfigKey::named(name).get(&builder.config);
    match (name, read) {
        // The key is `disable_name_resolution`, the opposite of the setting.
        ("enable_name_conflict_resolution", ConfigValue::Flag(off)) => {
            if off {
                builder.set_at(name, key, ConfigValue::Flag(false), value.span);
            }
        }
        (_, ConfigValue::Flag(false)) if before == Some(read) => {}
        (_, ConfigValue::Duration(0) | ConfigValue::Number(0) | ConfigValue::Flag(false)) => {
            quirk(builder, "the agent treats zero and false as unset and keeps the previous value");
        }
        ("broadcast_timeout", ConfigValue::Duration(span)) if span < SECOND => {
            let rule = "raised to the minimum".to_owned();
            let origin = Origin::Derived { rule };
            builder.set(name, key, ConfigValue::Duration(SECOND), origin, Some(value.span));
            quirk(builder, "raised to the agent's minimum of 1s");
        }
        _ => builder.set_at(name, key, read, value.span),
    }
    if name == "disable_coordinates" && read == ConfigValue::Flag(true) {
        quirk(builder, IGNORED_KEY);
    }
}

/// Adds a tag; it replaces an earlier one of the same name.
fn add_tag(
    builder: &mut ImportBuilder<'_>,
    entry: &Pair,
    name: &str,
    tags: &mut Vec<(String, String)>,
) {
    let NodeKind::Scalar { text, plain: false } = &entry.value.kind else {
        return builder.wrong_type(&format!("tags.{}", shorten(name)), &entry.value, "a string");
    };
    tags.retain(|(known, _)| known != name);
    // Mask secrets. Only their length matters, because it affects packet sizes.
    let value = if is_secret(name) { "*".repeat(text.len()) } else { text.clone() };
    tags.push((name.to_owned(), value));
}

/// Truncates `text` for use in a message.
fn shorten(text: &str) -> String {
    text.chars().filter(|c| !c.is_control()).take(40).collect()
}
