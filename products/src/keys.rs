//! Tables of a product's keys, with what each means for a simulation, and the reader that applies
//! such a table to a file.
//!
//! Every key in a file becomes a setting, a note or a problem, unless its value is what the
//! simulator does anyway.

use wavetank_scenarios::{ConfigKey, ConfigValue, nearest};

use crate::{
    NoteKind,
    import_builder::ImportBuilder,
    placeholders::resolve_placeholders,
    source_files::{Node, NodeKind, Pair},
};

/// What a key means for a simulation.
#[derive(Clone, Copy)]
pub enum KeyMeaning {
    /// A setting of the simulator, with its name there; empty if it has the same name as the key.
    Setting(&'static str),
    /// The cluster label.
    Label,
    /// A secret key that encrypts gossip; only its presence matters.
    EncryptionKey,
    /// Another secret, or the path of one.
    Secret,
    /// Matters in a cluster, but is not simulated from here; the text says why, or what to use.
    NotModelled(&'static str),
    /// The same, unless it has the value given first, which is what the simulator does.
    NotModelledUnless(&'static str, &'static str),
    /// Without effect in the product itself; the text says why.
    NoEffect(&'static str),
    /// A block of further keys; any other key in it is unknown.
    Block(&'static [Key]),
    /// A block with these keys; any other key in it is an error, as in the product.
    StrictBlock(&'static [Key]),
    /// Read by code of the product's module ([`CustomReader`]).
    Custom,
    /// Nothing to do with gossip.
    Irrelevant,
}

/// A key, or several separated by blanks, and what it means.
pub type Key = (&'static str, KeyMeaning);

/// For settings that have the same name in the simulator.
pub const SAME_NAME: KeyMeaning = KeyMeaning::Setting("");
/// For keys about how agents join at their start.
pub const JOIN: KeyMeaning =
    KeyMeaning::NotModelled("define joins in the scenario with `cluster.start` and `join`");
/// For keys about what an agent does when it ends.
pub const LEAVE: KeyMeaning =
    KeyMeaning::NotModelled("define shutdowns in the scenario with `leave`, `crash` or `restart`");

/// The keys of a table, each with one name.
pub fn each_key(table: &[Key]) -> impl Iterator<Item = Key> {
    table.iter().flat_map(|(names, meaning)| {
        names.split(' ').map(move |name| match meaning {
            KeyMeaning::Setting("") => (name, KeyMeaning::Setting(name)),
            _ => (name, *meaning),
        })
    })
}

/// The key for a setting, with the blocks around it; `None` if the product has none.
pub fn key_of(table: &[Key], setting: &str) -> Option<String> {
    each_key(table).find_map(|(name, meaning)| match meaning {
        KeyMeaning::Setting(known) => (known == setting).then(|| name.to_owned()),
        KeyMeaning::Block(inner) | KeyMeaning::StrictBlock(inner) => {
            Some(format!("{name}.{}", key_of(inner, setting)?))
        }
        _ => None,
    })
}

/// Whether a flag of a table takes a value; `None` if the value is optional, or this is not known.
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

/// What happens to a key that is in no table.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum UnknownKeys {
    /// It is an error, as the product refuses to start.
    Refused,
    /// There is a note.
    Noted,
}

/// Code of a product's module that sees each key first: its full name, its meaning and its entry.
/// It returns whether it has read the key; if not, the table applies.
pub type CustomReader<'o, 'a> =
    &'o mut dyn FnMut(&mut ImportBuilder<'a>, &str, KeyMeaning, &Pair) -> bool;

/// Reads the keys of a map by a table. `prefix` is put before their names in messages, such as that
/// of the block around them.
pub fn read<'a, 'p>(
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

/// Reads a key by its meaning.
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
            read(builder, pairs, &format!("{key}."), table, unknown_keys, custom);
        }
        _ => builder.wrong_type(key, value, "a block"),
    }
}

/// Notes or reports a key that is in no table.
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
