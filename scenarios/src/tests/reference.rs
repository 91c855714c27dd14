//! Generates the tables in `docs/scenario-reference.md` from the key, setting and action
//! declarations.
//!
//! Checks that the scenario reference has examples that load and tables that match the parsers, and
//! that it covers every key, action, preset and setting.

use std::fmt::Write;

use serde_json::Value;
use wavetank_applications::Config;
use wavetank_protocol::serf;

use crate::{
    Overrides, Source,
    config_keys::{CONFIG_KEYS, Layer},
    keys::{Key, KeyDefault, Keys, ValueType},
    load,
    lower::{
        SECTIONS, actions, applications, cluster, config, consul, fuzz, network, retry_join,
        timeline,
    },
    schema, spell,
};

/// The maps that have a table, by marker name.
const MAPS: [(&str, Keys); 18] = [
    ("fuzz", &[fuzz::FUZZ]),
    ("servers", consul::BOTH),
    ("a service", &[applications::SERVICE]),
    ("a check", &[applications::CHECK]),
    ("dns", &[applications::DNS]),
    ("a lock", &[applications::LOCK]),
    ("a scenario", &[SECTIONS]),
    ("a cluster", cluster::CLUSTER),
    ("a group", cluster::GROUP),
    ("retry_join", &[retry_join::RETRY_JOIN]),
    ("join", &[cluster::JOIN]),
    ("lifeguard", &[config::LIFEGUARD]),
    ("quirks", &[config::QUIRKS]),
    ("a network", network::NETWORK),
    ("streams", &[network::STREAMS]),
    ("an entry", &[timeline::ENTRY]),
    ("a path", &[actions::paths::PATH]),
    ("an answer", actions::serf::ANSWER),
];

/// Returns the Markdown table for a marker such as `keys of a cluster`, `settings of Serf` or
/// `actions crash restart`, or `None` if the marker is unknown.
fn reference_table(wanted: &str) -> Option<String> {
    if let Some(of) = wanted.strip_prefix("keys of ") {
        let (_, keys) = MAPS.iter().find(|(name, _)| *name == of)?;
        let rows = keys.iter().copied().flatten().map(row);
        return Some(rows.fold(
            "| Key | Type | Default | Description |\n|---|---|---|---|\n".to_owned(),
            |a, b| a + &b,
        ));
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
    let mut out =
        "| Action | Parameter | Type | Default | Description |\n|---|---|---|---|---|\n".to_owned();
    for name in wanted.strip_prefix("actions ")?.split(' ') {
        let action = actions::get(name)?;
        let _ = writeln!(out, "| `{name}` | | | | {} |", action.help);
        // The `nodes` selector and the path keys are documented separately.
        let is_common = |table: &[Key]| {
            table[0].name == "nodes" && (table.len() == 1 || table[1].name == "between")
        };
        let own = action.parameters.iter().copied().filter(|table| !is_common(table)).flatten();
        own.for_each(|key| out.extend(["| ", &row(key)]));
    }
    Some(out)
}

/// Returns a value type's name for the Type column.
fn words(value_type: ValueType) -> String {
    match value_type {
        // A selector without `pick`.
        ValueType::Definition("fixed") => "selector".to_owned(),
        ValueType::Definition("pair" | "sides") => "selectors".to_owned(),
        ValueType::Definition("scalar" | "scalars") | ValueType::Text(_) => "string".to_owned(),
        // These also accept a map: a range, or the mean of random intervals.
        ValueType::Definition("times" | "every") => "duration".to_owned(),
        ValueType::Definition("fault-kinds" | "properties") => "list".to_owned(),
        ValueType::Definition("share") => "percentage".to_owned(),
        ValueType::Definition("stream-loss") => "percentage or `same`".to_owned(),
        ValueType::Definition("address-bytes") => "`4`, `16`".to_owned(),
        ValueType::Definition(name) => name.replace('-', " "),
        ValueType::Number(least, most) if most < u64::from(u32::MAX) => {
            format!("{least} to {most}")
        }
        ValueType::Number(..) => "integer".to_owned(),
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
        (KeyDefault::Required(_), _) => "required".to_owned(),
        (KeyDefault::Described(words), _) => words.to_owned(),
        (KeyDefault::Implicit, ValueType::Word(words)) => format!("`{}`", words[0]),
        (KeyDefault::Implicit, _) => String::new(),
    };
    format!("| `{}` | {takes} | {default} | {} |\n", key.name, key.help)
}

/// Returns the table of a layer's scalar settings. Where the Serf library's default differs from
/// the agent's, it is shown in parentheses.
fn settings(layer: Layer) -> String {
    let library = Config { serf: Some(serf::Config::library()), ..Config::lan() };
    let mut out = "| Key | Type | Default | Description |\n|---|---|---|---|\n".to_owned();
    for key in CONFIG_KEYS.iter().filter(|key| key.layer == layer) {
        let default = key.default();
        let embedded = key.get(&library).unwrap_or(default);
        let takes = words(key.value_type());
        let other = if embedded == default { String::new() } else { format!(" (`{embedded}`)") };
        let alias = key.go_name().map(|name| format!("<br>`{name}`")).unwrap_or_default();
        let (name, help) = (key.name, key.help);
        let _ = writeln!(out, "| `{name}`{alias} | {takes} | `{default}`{other} | {help} |");
    }
    out
}

const REFERENCE: &str = include_str!("../../../docs/scenario-reference.md");
const CLUSTER: &str = "cluster: {groups: [{name: a, nodes: 12, labels: {zone: east}}, \
                       {name: b, nodes: 4, labels: {zone: west}}, \
                       {name: c, nodes: 2, start: stopped}]}\n";

#[test]
fn every_example_loads() {
    let examples: Vec<&str> = REFERENCE
        .split("```yaml\n")
        .skip(1)
        .map(|rest| rest.split("```").next().expect("a split has a first part"))
        .collect();
    assert!(examples.len() > 10);
    for example in examples {
        let mut text = String::new();
        if !example.lines().any(|line| line.starts_with("version:")) {
            text.push_str("version: 1\nname: t\nduration: 60s\n");
            if !example.contains("cluster:") {
                text.push_str(CLUSTER);
            }
        }
        text.push_str(example);
        if let Err(problems) = load(Source::new("example", &text), &Overrides::default()) {
            panic!("{problems}");
        }
    }
}

/// Returns the reference with a freshly generated table after each marker, such as
/// `<!-- keys of a cluster -->`.
fn with_current_tables() -> String {
    let mut page = String::new();
    let mut tables = 0;
    for part in REFERENCE.split_inclusive("\n\n") {
        let wanted = part.strip_prefix("<!-- ").and_then(|rest| rest.split(" -->").next());
        let Some(wanted) = wanted else {
            page.push_str(part);
            continue;
        };
        let table = reference_table(wanted).unwrap_or_else(|| panic!("no table of {wanted}"));
        page.push_str(&format!("<!-- {wanted} -->\n{table}\n"));
        tables += 1;
    }
    assert!(tables > 10);
    page
}

#[test]
fn tables_match_the_parsers() {
    let page = with_current_tables();
    if std::env::var_os("BLESS").is_some() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/scenario-reference.md");
        std::fs::write(path, &page).expect("the reference is writable");
        return;
    }
    assert!(page == REFERENCE, "the reference tables are stale; run `make bless`");
}

/// Collects all property names and enumeration values of the schema.
fn schema_words(schema: &Value, into: &mut Vec<String>) {
    match schema {
        Value::Object(fields) => {
            for (key, value) in fields {
                match (key.as_str(), value) {
                    ("properties", Value::Object(properties)) => {
                        into.extend(properties.keys().cloned());
                    }
                    ("enum", Value::Array(words)) => {
                        into.extend(words.iter().filter_map(|w| w.as_str()).map(str::to_owned));
                    }
                    _ => {}
                }
                schema_words(value, into);
            }
        }
        Value::Array(items) => items.iter().for_each(|item| schema_words(item, into)),
        _ => {}
    }
}

#[test]
fn every_key_and_enum_value_is_documented() {
    let mut schema: Value = serde_json::from_str(&schema()).expect("the schema is JSON");
    // Metrics are documented on a separate page.
    schema["definitions"]["thresholds"] = Value::Null;
    let mut all = Vec::new();
    schema_words(&schema, &mut all);
    // `fuzz.properties` has the name of a schema keyword, so its own keywords look like keys.
    all.retain(|word| !word.ends_with("Of"));
    all.sort();
    all.dedup();
    let page = with_current_tables();
    let missing: Vec<&String> = all
        .iter()
        .filter(|word| {
            !page.split(|c: char| !c.is_alphanumeric() && !"_-.$".contains(c)).any(|w| w == *word)
        })
        .collect();
    assert!(missing.is_empty(), "{missing:?}");
}
