//! Checks that the scenario reference has examples that load and tables that match the parsers, and
//! that it covers every key, action, preset and setting.

use serde_json::Value;
use wavetank_scenarios::{Overrides, Source, load, reference_table, schema};

const REFERENCE: &str = include_str!("../../../docs/scenario-reference.md");
const CLUSTER: &str = "cluster: {groups: [{name: a, nodes: 12, labels: {zone: east}}, \
                       {name: b, nodes: 4, labels: {zone: west}}, \
                       {name: c, nodes: 2, start: stopped}]}\n";

#[test]
fn every_example_loads() {
    let examples: Vec<&str> = REFERENCE
        .split("```yaml\n")
        .skip(1)
        .map(|rest| rest.split("```").next().unwrap())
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
        std::fs::write(path, &page).unwrap();
        return;
    }
    assert!(page == REFERENCE, "the reference tables are stale; run `make bless`");
}

/// Collects all property names and enumeration values of the schema.
fn words(schema: &Value, into: &mut Vec<String>) {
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
                words(value, into);
            }
        }
        Value::Array(items) => items.iter().for_each(|item| words(item, into)),
        _ => {}
    }
}

#[test]
fn every_key_and_enum_value_is_documented() {
    let mut schema: Value = serde_json::from_str(&schema()).unwrap();
    // Metrics are documented on a separate page.
    schema["definitions"]["thresholds"] = Value::Null;
    let mut all = Vec::new();
    words(&schema, &mut all);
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
