//! The JSON Schema (draft-07) for scenario files, for use in editors.
//!
//! The schema is generated from the key, action, setting, preset and metric tables. It checks
//! structure, enum values and units. Only the loader checks rules that depend on the whole file,
//! such as whether a selector matches any node.

use serde_json::{Map, Value, json};
use wavetank_sim_core::{metrics::METRICS, outcome::Unit};

use crate::{
    config_keys::{CONFIG_KEYS, ConfigKey},
    keys::{Key, KeyDefault, Keys, ValueType},
    lower::{
        SECTIONS,
        actions::{self, ActionSpec, serf::ANSWER},
        applications::{LOCK, SERVICE},
        config::{ENCRYPTION, LIFEGUARD, LIFEGUARD_PARTS, NON_PLAIN_KEYS},
        fuzz::{Fault, Property},
        network::LATENCY,
        real_agents::{MAX_REAL_AGENTS, REAL_AGENT},
        selector::SELECTOR,
        timeline::{ENTRY, POISSON, RANGE},
    },
    presets,
};

/// Returns the JSON Schema for scenario files, pretty-printed.
pub fn schema() -> String {
    let mut root = with_required(map("A Wavetank scenario.", &[SECTIONS]), &[SECTIONS]);
    root["$schema"] = json!("http://json-schema.org/draft-07/schema#");
    root["title"] = json!("Wavetank scenario, version 1");
    root["properties"]["cluster"]["oneOf"] =
        json!([{"required": ["nodes"]}, {"required": ["groups"]}]);
    root["definitions"] = definitions();
    let mut out = serde_json::to_string_pretty(&root).unwrap_or_default();
    out.push('\n');
    out
}

/// Returns the schema for a map with only these keys.
fn map(description: &str, keys: Keys) -> Value {
    let mut properties = Map::new();
    for key in keys.iter().copied().flatten() {
        properties.insert(key.name.to_owned(), value(key));
        if let ValueType::WordOrKey(words) = key.value_type {
            let alone = json!({"type": "null", "description": format!("Shorthand for a `{}` value.", key.name)});
            properties.extend(words.iter().map(|word| ((*word).to_owned(), alone.clone())));
        }
    }
    json!({
        "type": "object",
        "description": description,
        "properties": properties,
        "additionalProperties": false,
    })
}

/// Returns the schema for a map from names to definitions.
fn named(definition: Value) -> Value {
    Value::from_iter([("type", json!("object")), ("additionalProperties", definition)])
}

/// Adds the list of required keys to a map's schema.
fn with_required(mut map: Value, keys: Keys) -> Value {
    let is_required = |key: &&Key| matches!(key.default, KeyDefault::Required(_));
    let required: Vec<&str> =
        keys.iter().copied().flatten().filter(is_required).map(|key| key.name).collect();
    if !required.is_empty() {
        map["required"] = json!(required);
    }
    map
}

fn value(key: &Key) -> Value {
    let mut value = match key.value_type {
        ValueType::Definition(name) => {
            json!({"allOf": [{"$ref": format!("#/definitions/{name}")}]})
        }
        ValueType::Number(least, u64::MAX) => json!({"type": "integer", "minimum": least}),
        ValueType::Number(least, most) => {
            json!({"type": "integer", "minimum": least, "maximum": most})
        }
        ValueType::Flag => json!({"type": "boolean"}),
        ValueType::Word(words) => json!({"enum": words, "default": words[0]}),
        ValueType::WordOrKey(words) => json!({"enum": words}),
        ValueType::Text("") => json!({"type": "string"}),
        ValueType::Text(pattern) => json!({"type": "string", "pattern": pattern}),
        ValueType::Map(keys) => map("", keys),
        ValueType::ShortOrMap(keys) => json!({"anyOf": [value(&keys[0][0]), map(key.help, keys)]}),
        ValueType::Maps(keys) => {
            json!({"type": "array", "items": with_required(map("A list item.", keys), keys)})
        }
    };
    value["description"] = json!(key.help);
    value
}

/// Returns the schema for a setting.
fn setting(key: &ConfigKey) -> Value {
    let (name, value_type, help) = (key.name, key.value_type(), key.help);
    value(&Key { name, default: KeyDefault::Implicit, value_type, help })
}

/// Returns the schema for an action's parameters, including its shorthand.
fn action(spec: &ActionSpec) -> Value {
    let long = map(spec.help, spec.parameters);
    let first = &spec.parameters[0][0];
    match (first.name, first.value_type) {
        _ if !spec.parameters.iter().copied().flatten().any(|key| key.name == "nodes") => long,
        ("nodes", _) => {
            json!({"anyOf": [{"$ref": "#/definitions/nodes"}, long], "description": spec.help})
        }
        _ => json!({"anyOf": [value(first), long], "description": spec.help}),
    }
}

/// Returns the definitions that [`ValueType::Definition`] refers to.
fn definitions() -> Value {
    const SPAN: &str = r"([0-9]+(\.[0-9]*)?|\.[0-9]+)(ns|us|µs|μs|ms|s|m|h)";
    let of = |name: &str| json!({"$ref": format!("#/definitions/{name}")});
    let quantity = |pattern: &str, description: &str, examples: &[&str]| {
        let text = json!({"type": "string", "pattern": pattern});
        json!({"anyOf": [text], "description": description, "examples": examples})
    };
    let or_zero = |mut quantity: Value| {
        quantity["anyOf"] = json!([quantity["anyOf"][0], {"const": 0}]);
        quantity
    };
    let list = |of: Value| json!({"type": "array", "items": of, "minItems": 1});
    let or_list = |one: Value| json!({"anyOf": [one, list(one.clone())]});
    let either = |one: &str, keys: Keys| json!({"anyOf": [of(one), map("Long form.", keys)]});
    let names = |words: &[(&str, wavetank_protocol::Lifeguard)]| -> Vec<String> {
        words.iter().map(|(word, _)| (*word).to_owned()).collect()
    };
    let selector = |keys: Keys| {
        let mut long = map("Selects nodes by group and labels.", keys);
        long["additionalProperties"] = of("scalars");
        long["minProperties"] = json!(1);
        let name = json!({"type": "string", "description": "A node name, or `all`."});
        json!({"anyOf": [name, list(of("fixed")), long]})
    };
    let (presets, descriptions): (Vec<_>, Vec<_>) =
        presets::names().map(|(name, preset)| (name, preset.description)).unzip();
    let texts = json!({"type": "object", "additionalProperties": of("scalar")});
    let number = json!({"type": "integer", "minimum": 0, "maximum": 63});
    let property = json!({"enum": Property::NAMED.map(|(name, _)| name)});
    let condition = json!({
        "type": "string",
        "pattern": r"^\s*(min|max|avg|mean|med|count|rate|value|share|p[0-9.]+|p\([0-9. ]+\))\s*(<|<=|>|>=|==|!=)\s*\S+\s*$",
        "examples": ["p99 < 20s", "count == 0"],
    });
    let mut config = map("Settings, by snake_case name or Go field name.", &[NON_PLAIN_KEYS]);
    let mut entry = map("A timeline event: a time and one action.", &[ENTRY]);
    for key in CONFIG_KEYS {
        config["properties"][key.name] = setting(key);
        if let Some(go_name) = key.go_name() {
            config["properties"][go_name] = setting(key);
        }
    }
    for one in actions::all() {
        entry["properties"][one.name] = action(one);
    }
    entry["oneOf"] = actions::all().map(|spec| json!({"required": [spec.name]})).collect();
    json!({
        "duration": or_zero(quantity(
            &format!("^(\\+?({SPAN})+|0)$"),
            "A duration in Go syntax.",
            &["30s", "200ms", "1m30s"],
        )),
        "offset": or_zero(quantity(
            &format!("^[+-]?(({SPAN})+|0)$"),
            "A positive or negative duration.",
            &["-1.5s"],
        )),
        "drift": or_zero(quantity(r"^[+-]?[0-9.]+(ppm|ppb|%)$", "Clock drift.", &["100ppm"])),
        "rate": quantity(
            r"^[0-9.]+([kKmMgGtT]?[bB]it(/s)?|[kKmMgG]i?bit|[kKmMgG]?[bB]ps|[kKmMgG]?i?[bB]/s)$",
            "A data rate. `bit` means bits; `B/s` and tc's `bps` mean bytes.",
            &["1mbit", "10MB/s"],
        ),
        "size": quantity(r"^[0-9.]+([kKmMgG]i?)?[bB]$", "A size in bytes.", &["64KiB", "1500B"]),
        "share": {
            "anyOf": [
                {"type": "string", "pattern": r"^([0-9]+(\.[0-9]*)?|\.[0-9]+)%$"},
                {"type": "number", "minimum": 0, "maximum": 1},
            ],
            "description": "A percentage, or a decimal fraction from 0 to 1.",
            "examples": ["5%", 0.05],
        },
        "scalar": {"type": ["string", "number", "boolean"]},
        "scalars": or_list(of("scalar")),
        "names": or_list(json!({"type": "string"})),
        "fault-kinds": or_list(json!({"enum": Fault::NAMED.map(|(name, _)| name)})),
        "properties": {"anyOf": [property, {"type": "array", "items": property}]},
        "labels": texts,
        "tags": texts,
        "version": {"const": 1},
        "preset": {
            "enum": presets,
            "enumDescriptions": descriptions,
        },
        "address-bytes": {"enum": [16, 4]},
        "label": {"type": ["string", "null"], "maxLength": 255},
        "compat": {"enum": ["head", "0.2", 0.2]},
        "release": {"type": ["string", "number"]},
        "encryption": {"anyOf": [{"enum": ["none", "v0", "v1"]}, map("Encryption keys.", &[ENCRYPTION])]},
        "key-numbers": or_list(number),
        "lifeguard": {"anyOf": [{"enum": names(&LIFEGUARD_PARTS)}, map("Lifeguard components.", &[LIFEGUARD])]},
        "config": config,
        "selector": selector(&[SELECTOR]),
        "fixed": selector(&[]),
        "services": named(with_required(map("A service.", &[SERVICE]), &[SERVICE])),
        "locks": named(map("A lock.", &[LOCK])),
        "retry-join": or_list(either("fixed", &[crate::lower::retry_join::RETRY_JOIN])),
        "real-agents": {"anyOf": [
            {"type": "integer", "minimum": 1, "maximum": MAX_REAL_AGENTS},
            or_list(json!({"anyOf": [{"type": "string"}, map("A real agent.", &[REAL_AGENT])]})),
        ]},
        "pick": {"anyOf": [{"type": "integer", "minimum": 1}, of("share")]},
        "nodes": {"anyOf": [{"type": "string"}, list(of("fixed"))]},
        "pair": {"type": "array", "items": of("selector"), "minItems": 2, "maxItems": 2},
        "sides": {"type": "array", "items": of("selector"), "minItems": 2},
        "latency": either("duration", &[LATENCY]),
        "exponent": {"type": "number", "minimum": 0.1, "maximum": 1000},
        "points": list(json!({"type": "array", "minItems": 2, "maxItems": 2})),
        "stream-loss": {"anyOf": [{"const": "same"}, of("share")]},
        "times": either("duration", &[RANGE]),
        "every": either("duration", &[POISSON]),
        "answer": {"anyOf": [{"type": "boolean"}, map("Long form.", ANSWER)]},
        "timeline": {"type": ["array", "null"], "items": entry},
        "conditions": {"anyOf": [condition, {"type": "array", "items": condition}]},
        "thresholds": thresholds(),
    })
}

fn thresholds() -> Value {
    let unit = |unit| match unit {
        Unit::Nanoseconds => "duration",
        Unit::BytesPerSecond => "bytes per second",
        Unit::PacketsPerSecond => "packets per second",
        Unit::Bytes => "bytes",
        Unit::Count => "count",
        Unit::Share => "fraction",
    };
    let metrics = METRICS.iter().map(|metric| {
        let about = format!("{} ({})", metric.help, unit(metric.unit));
        let conditions =
            json!({"allOf": [{"$ref": "#/definitions/conditions"}], "description": about});
        (metric.name.to_owned(), conditions)
    });
    let metrics: Map<String, Value> = metrics.collect();
    json!({"type": ["object", "null"], "properties": metrics, "additionalProperties": false})
}
