//! The tables of `docs/scenario-reference.md`, made from the descriptions of keys, settings and
//! verbs.

use std::fmt::Write;

use wavetank_protocol::{Config, serf};

use crate::{
    config_keys::{CONFIG_KEYS, Layer},
    keys::{Key, KeyDefault, Keys, ValueType},
    lower::{SECTIONS, cluster, config, network, timeline, verbs},
    spell,
};

/// Maps of a scenario with their keys.
const MAPS: [(&str, Keys); 11] = [
    ("a scenario", &[SECTIONS]),
    ("a cluster", cluster::CLUSTER),
    ("a group", cluster::GROUP),
    ("join", &[cluster::JOIN]),
    ("lifeguard", &[config::LIFEGUARD]),
    ("quirks", &[config::QUIRKS]),
    ("a network", network::NETWORK),
    ("streams", &[network::STREAMS]),
    ("an entry", &[timeline::ENTRY]),
    ("a path", &[verbs::paths::PATH]),
    ("an answer", verbs::serf::ANSWER),
];

/// A table of the page in Markdown, named as `keys of a cluster`, `settings of Serf` or `verbs
/// crash restart`; `None` if there is no such table.
pub fn reference_table(wanted: &str) -> Option<String> {
    if let Some(of) = wanted.strip_prefix("keys of ") {
        let (_, keys) = MAPS.iter().find(|(name, _)| *name == of)?;
        let rows = keys.iter().copied().flatten().map(row);
        return Some(
            rows.fold("| key | takes | default | |\n|---|---|---|---|\n".to_owned(), |a, b| a + &b),
        );
    }
    if let Some(of) = wanted.strip_prefix("settings of ") {
        let layer = match of {
            "Serf" => Layer::Serf,
            "a program" => Layer::UserProgram,
            "Alertmanager" => Layer::Alertmanager,
            "a ring" => Layer::Ring,
            "a swarm" => Layer::NetworkDb,
            _ => Layer::Memberlist,
        };
        return Some(settings(layer));
    }
    let mut out = "| verb | parameter | takes | default | |\n|---|---|---|---|---|\n".to_owned();
    for name in wanted.strip_prefix("verbs ")?.split(' ') {
        let verb = verbs::get(name)?;
        let _ = writeln!(out, "| `{name}` | | | | {} |", verb.help);
        // The selector `nodes` and the keys of a path have tables of their own on the page.
        let is_common = |table: &[Key]| {
            table[0].name == "nodes" && (table.len() == 1 || table[1].name == "between")
        };
        let own = verb.parameters.iter().copied().filter(|table| !is_common(table)).flatten();
        own.for_each(|key| out.extend(["| ", &row(key)]));
    }
    Some(out)
}

/// A type of value in words.
fn words(value_type: ValueType) -> String {
    match value_type {
        // Without `pick`: it means the same nodes each time.
        ValueType::Definition("fixed") => "selector".to_owned(),
        ValueType::Definition("pair" | "sides") => "selectors".to_owned(),
        ValueType::Definition("scalar" | "scalars") | ValueType::Text(_) => "text".to_owned(),
        // In its place there may be a map: a range to draw from, or the mean of random gaps.
        ValueType::Definition("times" | "every") => "duration".to_owned(),
        ValueType::Definition(name) => name.replace('-', " "),
        ValueType::Number(least, most) if most < u64::from(u32::MAX) => {
            format!("{least} to {most}")
        }
        ValueType::Number(..) => "number".to_owned(),
        ValueType::Flag => "boolean".to_owned(),
        ValueType::Word(words) | ValueType::WordOrKey(words) => spell::list(words.iter().copied()),
        ValueType::Map(_) | ValueType::ShortOrMap(_) => "map".to_owned(),
        ValueType::Maps(_) => "list of maps".to_owned(),
    }
}

fn row(key: &Key) -> String {
    let takes = match key.value_type {
        ValueType::ShortOrMap(keys) => format!("{} or map", words(keys[0][0].value_type)),
        ValueType::Definition("version") => "`1`".to_owned(),
        ValueType::Definition(name) if name == key.name && name != "duration" => {
            "see below".to_owned()
        }
        other => words(other),
    };
    let default = match (key.default, key.value_type) {
        (KeyDefault::Value(value), _) => format!("`{value}`"),
        (KeyDefault::Required(_), _) => "must be there".to_owned(),
        (KeyDefault::Described(words), _) => words.to_owned(),
        (KeyDefault::Implicit, ValueType::Word(words)) => format!("`{}`", words[0]),
        (KeyDefault::Implicit, _) => String::new(),
    };
    format!("| `{}` | {takes} | {default} | {} |\n", key.name, key.help)
}

/// The plain settings of a layer with their defaults and, where they differ, those of Serf as a
/// library.
fn settings(layer: Layer) -> String {
    let library = Config { serf: Some(serf::Config::library()), ..Config::lan() };
    let mut out = "| key | takes | default | |\n|---|---|---|---|\n".to_owned();
    for key in CONFIG_KEYS.iter().filter(|key| key.layer == layer) {
        let default = key.default();
        let embedded = key.get(&library).unwrap_or(default);
        let takes = words(key.value_type());
        let other = if embedded == default { String::new() } else { format!(" (`{embedded}`)") };
        let _ = writeln!(out, "| `{}` | {takes} | `{default}`{other} | {} |", key.name, key.help);
    }
    out
}
