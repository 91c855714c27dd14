//! Key tables, which map a product's keys to their meaning in a simulation, and the reader that
//! applies them.
//!
//! Every key in a file becomes a setting, a note or a problem, unless its value already matches the
//! simulator's behavior.

use wavetank_scenarios::{ConfigKey, ConfigValue, nearest};

use crate::{
    NoteKind, Product,
    import_builder::ImportBuilder,
    placeholders::resolve_placeholders,
    source_files::{Node, NodeKind, Pair},
};

/// What a key means for a simulation.
#[derive(Clone, Copy)]
pub enum KeyMeaning {
    /// A simulator setting with the given name. An empty name means that it matches the key.
    Setting(&'static str),
    /// The cluster label.
    Label,
    /// A secret key that encrypts gossip; only its presence matters.
    EncryptionKey,
    /// Another secret, or the path of one.
    Secret,
    /// Affects a real cluster but is not imported. The text gives the reason or an alternative.
    NotModelled(&'static str),
    /// Like `NotModelled`, unless the value equals the first field, which is the simulated
    /// behavior.
    NotModelledUnless(&'static str, &'static str),
    /// Has no effect in the product itself. The text gives the reason.
    NoEffect(&'static str),
    /// A nested block. Unknown keys in it produce a note.
    Block(&'static [Key]),
    /// A nested block. Unknown keys in it are errors, as in the product.
    StrictBlock(&'static [Key]),
    /// Handled by the product module's [`CustomReader`].
    Custom,
    /// Does not affect gossip.
    Irrelevant,
}

/// One or more space-separated keys and their meaning.
pub type Key = (&'static str, KeyMeaning);

/// Meaning of a key that has the same name as the simulator setting.
pub const SAME_NAME: KeyMeaning = KeyMeaning::Setting("");
/// Meaning of keys that control how agents join at startup.
pub const JOIN: KeyMeaning =
    KeyMeaning::NotModelled("define joins in the scenario with `cluster.start` and `join`");
/// Meaning of keys that control how agents shut down.
pub const LEAVE: KeyMeaning =
    KeyMeaning::NotModelled("define shutdowns in the scenario with `leave`, `crash` or `restart`");

/// The `autopilot` block of Consul and Nomad.
pub const AUTOPILOT: &[Key] = &[
    (
        "cleanup_dead_servers last_contact_threshold min_quorum server_stabilization_time",
        KeyMeaning::Irrelevant,
    ),
    (
        "max_trailing_logs disable_upgrade_migration enable_custom_upgrades \
         enable_redundancy_zones redundancy_zone_tag upgrade_version_tag",
        KeyMeaning::NotModelled("this autopilot setting is not simulated"),
    ),
];

/// Iterates over a table, one key name at a time.
pub fn each_key(table: &[Key]) -> impl Iterator<Item = Key> {
    table.iter().flat_map(|(names, meaning)| {
        names.split(' ').map(move |name| match meaning {
            KeyMeaning::Setting("") => (name, KeyMeaning::Setting(name)),
            _ => (name, *meaning),
        })
    })
}

/// Returns the dotted key path for a setting, or `None` if the product has no key for it.
pub fn key_of(table: &[Key], setting: &str) -> Option<String> {
    each_key(table).find_map(|(name, meaning)| match meaning {
        KeyMeaning::Setting(known) => (known == setting).then(|| name.to_owned()),
        KeyMeaning::Block(inner) | KeyMeaning::StrictBlock(inner) => {
            Some(format!("{name}.{}", key_of(inner, setting)?))
        }
        _ => None,
    })
}

/// Returns the setting that a dotted key path refers to. This is the inverse of [`key_of`].
pub fn setting_of(table: &[Key], key: &str) -> Option<&'static str> {
    each_key(table).find_map(|(name, meaning)| match meaning {
        KeyMeaning::Setting(setting) => (name == key).then_some(setting),
        KeyMeaning::Block(inner) | KeyMeaning::StrictBlock(inner) => {
            setting_of(inner, key.strip_prefix(name)?.strip_prefix('.')?)
        }
        _ => None,
    })
}

/// Returns whether a flag takes a value, or `None` if the value is optional or the flag is unknown.
pub fn takes_value(table: &[Key], flag: &str) -> Option<bool> {
    let (_, meaning) = each_key(table).find(|(name, _)| *name == flag)?;
    match meaning {
        KeyMeaning::Setting(name) => {
            Some(!matches!(ConfigKey::named(name).default(), ConfigValue::Flag(_)))
        }
        KeyMeaning::NotModelledUnless(usual, _) => Some(usual != "false"),
        KeyMeaning::Label => Some(true),
        _ => None,
    }
}

/// How to handle a key that is not in the table.
#[derive(Clone, Copy, PartialEq, Eq)]
enum UnknownKeys {
    /// Report an error, because the product would fail to start.
    Refused,
    /// Add a note.
    Noted,
}

/// A product-specific hook that receives each key's full name, meaning and entry before the table
/// is applied. It returns `true` if it handled the key.
pub type CustomReader<'o, 'a> =
    &'o mut dyn FnMut(&mut ImportBuilder<'a>, &str, KeyMeaning, &Pair) -> bool;

/// Reads the entries of a map using `table`. Messages prepend `prefix`, such as the enclosing
/// block's name, to each key.
pub fn read<'a, 'p>(
    builder: &mut ImportBuilder<'a>,
    entries: impl IntoIterator<Item = &'p Pair>,
    prefix: &str,
    table: &[Key],
    custom: CustomReader<'_, 'a>,
) {
    // Only the Serf agent refuses to start with an unknown key at the top level.
    let unknown_keys =
        if builder.product == Product::Serf { UnknownKeys::Refused } else { UnknownKeys::Noted };
    read_entries(builder, entries, prefix, table, unknown_keys, custom);
}

fn read_entries<'a, 'p>(
    builder: &mut ImportBuilder<'a>,
    entries: impl IntoIterator<Item = &'p Pair>,
    prefix: &str,
    table: &[Key],
    unknown_keys: UnknownKeys,
    custom: CustomReader<'_, 'a>,
) {
    let mut blocks: Vec<&Pair> = Vec::new();
    for entry in entries {
        let same = |name: &str| {
            name == entry.key || builder.has_typed_syntax() && name.eq_ignore_ascii_case(&entry.key)
        };
        let Some((name, meaning)) = each_key(table).find(|(name, _)| same(name)) else {
            report_unknown(builder, entry, prefix, table, unknown_keys);
            continue;
        };
        let key = format!("{prefix}{name}");
        if matches!(meaning, KeyMeaning::Block(_) | KeyMeaning::StrictBlock(_)) {
            let twice = |block: &&&Pair| block.key.eq_ignore_ascii_case(&entry.key);
            if let Some(first) = blocks.iter().find(twice) {
                let message = format!("{key}: duplicate block");
                let label =
                    format!("first defined on line {}", builder.sources.line(first.key_span));
                let help = Some("merge the two blocks; the product accepts only one per file");
                builder.sources.problem(entry.key_span, message, label, help);
                continue;
            }
            blocks.push(entry);
        }
        // A key without a value has no effect.
        if !matches!(entry.value.kind, NodeKind::Null) && !custom(builder, &key, meaning, entry) {
            read_one(builder, &key, meaning, entry, custom);
        }
    }
}

/// Reads one key according to its meaning.
fn read_one<'a>(
    builder: &mut ImportBuilder<'a>,
    key: &str,
    meaning: KeyMeaning,
    entry: &Pair,
    custom: CustomReader<'_, 'a>,
) {
    let Pair { key_span: at, value, .. } = entry;
    let (kind, text) = match meaning {
        KeyMeaning::Setting(name) => return builder.set_from(name, key, value),
        KeyMeaning::Label => return read_label(builder, key, value),
        KeyMeaning::Block(inner) => {
            return read_block(builder, key, value, inner, UnknownKeys::Noted, custom);
        }
        KeyMeaning::StrictBlock(inner) => {
            return read_block(builder, key, value, inner, UnknownKeys::Refused, custom);
        }
        KeyMeaning::EncryptionKey if value.text() == Some("") => return,
        KeyMeaning::EncryptionKey => return builder.encrypt(key, *at),
        KeyMeaning::Secret => (NoteKind::Secret, "secret; the value is not read"),
        KeyMeaning::NotModelledUnless(usual, _) if value.text() == Some(usual) => return,
        KeyMeaning::NotModelled(text) | KeyMeaning::NotModelledUnless(_, text) => {
            (NoteKind::NotModelled, text)
        }
        KeyMeaning::NoEffect(text) => (NoteKind::Quirk, text),
        KeyMeaning::Custom | KeyMeaning::Irrelevant => return builder.note_irrelevant(key, *at),
    };
    builder.note(kind, key, *at, text);
}

fn read_label(builder: &mut ImportBuilder<'_>, key: &str, value: &Node) {
    let Some(value) = resolve_placeholders(builder, key, value) else { return };
    match value.text() {
        Some(text) => builder.set_label(key, text, value.span),
        None => builder.wrong_type(key, &value, "a string"),
    }
}

/// Reads a block: a map, or a list of one map.
fn read_block<'a>(
    builder: &mut ImportBuilder<'a>,
    key: &str,
    value: &Node,
    table: &[Key],
    unknown_keys: UnknownKeys,
    custom: CustomReader<'_, 'a>,
) {
    let block = match &value.kind {
        NodeKind::List(items) if items.len() == 1 => &items[0],
        _ => value,
    };
    match &block.kind {
        NodeKind::Map(pairs) => {
            read_entries(builder, pairs, &format!("{key}."), table, unknown_keys, custom);
        }
        _ => builder.wrong_type(key, value, "a block"),
    }
}

/// Adds a note or an error for an unknown key.
fn report_unknown(
    builder: &mut ImportBuilder<'_>,
    entry: &Pair,
    prefix: &str,
    table: &[Key],
    unknown_keys: UnknownKeys,
) {
    let names: Vec<&str> = each_key(table).map(|(name, _)| name).collect();
    let near = nearest(&entry.key, names.iter().copied());
    let key = format!("{prefix}{}", entry.key);
    match unknown_keys {
        UnknownKeys::Noted => {
            let text = match near {
                Some(near) => format!("unknown key; did you mean `{near}`?"),
                None => "unknown key; ignored".to_owned(),
            };
            builder.note(NoteKind::Unknown, &key, entry.key_span, text);
        }
        UnknownKeys::Refused => {
            let label = near.map_or(String::new(), |near| format!("did you mean `{near}`?"));
            let few = near.is_none() && names.len() <= 8;
            let help = few.then(|| format!("valid keys: {}", names.join(", ")));
            let message = format!("{key}: unknown key; the product would fail to start");
            builder.sources.problem(entry.key_span, message, label, help.as_deref());
        }
    }
}
