//! Lists every node setting in the schema, with valid sample values.

use serde_json::Value;
use wavetank_scenarios::{Overrides, Source, load};

/// Returns the name of each setting that a preset supports, with sample values in YAML.
pub fn all(preset: &str) -> Vec<(String, Vec<String>)> {
    let schema: Value = serde_json::from_str(&wavetank_scenarios::schema()).expect("JSON");
    let settings = schema["definitions"]["config"]["properties"].as_object().expect("settings");
    let text = format!(
        "version: 1\nname: t\nduration: 1s\ncluster: {{preset: {preset}, nodes: 2}}\ntimeline: []\n"
    );
    let legal = load(Source::new("test", &text), &Overrides::default()).expect("valid").settings();
    let is_legal = |name: &str| legal.iter().any(|(key, _)| key.split('.').any(|k| k == name));
    let wanted = settings.iter().filter(|(name, _)| is_legal(name));
    wanted.map(|(name, about)| (name.clone(), values(name, about))).collect()
}

fn values(name: &str, about: &Value) -> Vec<String> {
    let texts = |texts: &[&str]| texts.iter().map(|&t| t.to_owned()).collect();
    match name {
        "encryption" => texts(&["none", "v0", "v1", "{keys: [0, 1], primary: 1}"]),
        "label" => texts(&["blue", "''"]),
        "quirks" => texts(&["{queue_id_reset: false}"]),
        "lifeguard" => {
            texts(&["none", "probe", "{probe: interval-and-timeout, confirmations: 1}", "all"])
        }
        "compat" => texts(&["head", "'0.2'"]),
        // Serf's background loops would spin with an interval of 0.
        "reap_interval" | "reconnect_interval" | "queue_check_interval" => texts(&["1s", "7s"]),
        _ if about["type"] == "boolean" => texts(&["true", "false"]),
        _ if about["type"] == "integer" => {
            let bound = |key: &str| about[key].as_u64().expect("a bound");
            let some = [0, 1, 2, 3, 6, 40, 600, 9000];
            let mut some = some.map(|n: u64| n.clamp(bound("minimum"), bound("maximum"))).to_vec();
            some.dedup();
            some.iter().map(ToString::to_string).collect()
        }
        _ => texts(&["0s", "1ms", "90ms", "250ms", "1s", "4s", "1m"]),
    }
}
