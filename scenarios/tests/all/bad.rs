//! Tests invalid scenarios and the exact text of their errors.
//!
//! Each case in `tests/bad/*.txt` has a title after `## `, options after `$ `, YAML, a `---` line,
//! and the expected problems. [`HEAD`] is prepended to a case without `version:`, and [`CLUSTER`]
//! to a case without `cluster:`. A case whose title starts with `doubt` loads with warnings. `make
//! bless` rewrites the expected problems. Review the diff before you commit it.

use std::{env, fmt::Write as _, fs, path::Path};

use serde_json::Value;
use wavetank_scenarios::{Overrides, Source, canonical_key, load, schema};
use wavetank_sim_core::metrics::METRICS;

const HEAD: &str = "version: 1\nname: t\nduration: 60s\n";
const CLUSTER: &str = "cluster: {groups: [{name: a, nodes: 12, labels: {zone: east, rack: r1}}, \
                       {name: b, nodes: 4, labels: {zone: west}}]}\n";

/// Adds an option such as `--set cluster.nodes=3` to the overrides.
fn add_option(line: &str, into: &mut Overrides) {
    let (option, value) = line.split_once(' ').unwrap();
    match option {
        "--set" => {
            let (path, value) = value.split_once('=').unwrap();
            into.set.push((path.to_owned(), value.to_owned()));
        }
        "--nodes" => into.nodes = Some(value.parse().unwrap()),
        "--seed" => into.seed = Some(value.parse().unwrap()),
        other => panic!("{other}"),
    }
}

/// Loads the scenario of a case. Returns its problems, or `loads` and the warnings.
fn outcome(case: &str) -> String {
    let mut options = Overrides::default();
    let mut body = String::new();
    for line in case.lines() {
        match line.strip_prefix("$ ") {
            Some(option) => add_option(option, &mut options),
            None => writeln!(body, "{line}").unwrap(),
        }
    }
    let mut text = String::new();
    let is_complete = body.lines().any(|l| l.starts_with("version:") || l.contains("# version"));
    if !is_complete && !body.starts_with("- ") {
        text.push_str(HEAD);
        if !body.contains("cluster:") {
            text.push_str(CLUSTER);
        }
    }
    text.push_str(&body);
    let files = |name: &str| match name {
        "short.txt" => Ok("50% 1ms\n90% 2ms\n".to_owned()),
        "wrong.txt" => Ok("# measured\n50% 1ms\n90\n".to_owned()),
        _ => Err("no such file".to_owned()),
    };
    match load(Source::new("t.yaml", &text).with_files(&files), &options) {
        Ok(scenario) => format!("loads\n{}", scenario.warnings),
        Err(problems) => problems.to_string(),
    }
}

#[test]
fn invalid_scenarios_report_the_expected_errors_for_every_key() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/bad");
    let mut paths: Vec<_> = fs::read_dir(folder).unwrap().map(|e| e.unwrap().path()).collect();
    paths.sort();
    let update = env::var_os("BLESS").is_some();
    let mut failures = String::new();
    let mut count = 0;
    let mut all_cases = String::new();
    for path in paths {
        let text = fs::read_to_string(&path).unwrap();
        let mut new = String::new();
        for case in text.split("## ").skip(1) {
            count += 1;
            let (title, case) = case.split_once('\n').unwrap();
            let (given, wanted) = case.split_once("\n---\n").unwrap_or((case.trim_end(), ""));
            let outcome = outcome(given);
            all_cases.push_str(given);
            writeln!(new, "## {title}\n{given}\n---\n{}\n", outcome.trim_end()).unwrap();
            assert!(
                !outcome.starts_with("loads") || title.starts_with("doubt"),
                "{title}: {outcome}"
            );
            if wanted.trim() != outcome.trim() {
                let name = path.file_name().unwrap().to_string_lossy();
                writeln!(failures, "{name}, {title}:\n{outcome}\n").unwrap();
            }
        }
        if update {
            fs::write(&path, format!("{}\n", new.trim_end())).unwrap();
        }
    }
    assert!(count > 200, "{count} cases");
    assert!(
        update || failures.is_empty(),
        "{failures}\nif this change is intended, run `make bless`"
    );
    let schema: Value = serde_json::from_str(&schema()).unwrap();
    let mut keys = Vec::new();
    collect_keys(&schema, &mut keys);
    let words: Vec<&str> =
        all_cases.split(|c: char| !c.is_alphanumeric() && !matches!(c, '_' | '-')).collect();
    keys.retain(|key| !words.contains(&key.as_str()) && !key.contains('.'));
    // `fuzz.properties` has the name of a schema keyword, so its own keywords look like keys.
    keys.retain(|key| !key.ends_with("Of"));
    // Go field names are aliases of keys that have a case.
    keys.retain(|key| canonical_key(key) == key);
    // Metrics are the keys of thresholds, and a few cases cover them all.
    keys.retain(|key| METRICS.iter().all(|m| m.name != key));
    assert!(keys.is_empty(), "no case for {keys:?}");
}

/// Collects the keys of all objects in the schema.
fn collect_keys(schema: &Value, into: &mut Vec<String>) {
    let values: Vec<&Value> = match schema {
        Value::Object(fields) => fields.values().collect(),
        Value::Array(items) => items.iter().collect(),
        _ => return,
    };
    if let Some(Value::Object(keys)) = schema.get("properties") {
        into.extend(keys.keys().cloned());
    }
    for value in values {
        collect_keys(value, into);
    }
}
