//! Parses trace lines.

use serde_json::{Map, Value};

/// A trace line, with a time, a kind and kind-specific fields.
#[derive(Clone, Debug)]
pub struct Line {
    /// The `time_ns` field.
    pub time: u64,
    keys: Map<String, Value>,
}

impl Line {
    /// Parses a line.
    ///
    /// # Panics
    ///
    /// Panics if the line is not a JSON object with a time.
    pub fn read(text: &str) -> Self {
        let keys: Map<String, Value> = serde_json::from_str(text).expect("a line is an object");
        let time = keys.get("time_ns").and_then(Value::as_u64).expect("every line has a time");
        Self { time, keys }
    }

    /// Returns whether the `kind` and `what` fields match.
    pub fn is(&self, kind: &str, what: &str) -> bool {
        self.kind() == kind && self.what() == what
    }

    /// Returns the `kind` field.
    pub fn kind(&self) -> &str {
        self.text("kind")
    }

    /// Returns the `what` field.
    pub fn what(&self) -> &str {
        self.text("what")
    }

    /// Returns the scenario name of the node where the event happened.
    pub fn slot(&self) -> &str {
        if self.has("slot") { self.text("slot") } else { self.text("node") }
    }

    /// Returns the scenario name of the destination node.
    pub fn to_slot(&self) -> &str {
        if self.has("to_slot") { self.text("to_slot") } else { self.text("to") }
    }

    /// Returns whether a field is present.
    pub fn has(&self, key: &str) -> bool {
        self.keys.contains_key(key)
    }

    /// Returns a string field, or an empty string if it is missing.
    pub fn text(&self, key: &str) -> &str {
        self.keys.get(key).and_then(Value::as_str).unwrap_or_default()
    }

    /// Returns an integer field, or 0 if it is missing.
    pub fn number(&self, key: &str) -> u64 {
        self.keys.get(key).and_then(Value::as_u64).unwrap_or_default()
    }

    /// Returns a boolean field, or `false` if it is missing.
    pub fn flag(&self, key: &str) -> bool {
        self.keys.get(key).and_then(Value::as_bool).unwrap_or_default()
    }

    /// Returns a list field, or an empty list if it is missing.
    pub fn list(&self, key: &str) -> &[Value] {
        self.keys.get(key).and_then(Value::as_array).map_or(&[], Vec::as_slice)
    }

    /// Returns a list field as strings.
    pub fn names(&self, key: &str) -> Vec<String> {
        names(self.list(key))
    }

    /// Returns a floating-point field.
    pub fn fraction(&self, key: &str) -> f64 {
        self.keys.get(key).and_then(Value::as_f64).unwrap_or_default()
    }

    /// Returns an object field as a map of strings.
    pub fn text_map(&self, key: &str) -> std::collections::BTreeMap<String, String> {
        let object = self.keys.get(key).and_then(Value::as_object);
        let text =
            |(k, v): (&String, &Value)| (k.clone(), v.as_str().unwrap_or_default().to_owned());
        object.into_iter().flatten().map(text).collect()
    }
}

/// Converts a JSON list to strings.
pub fn names(list: &[Value]) -> Vec<String> {
    list.iter().filter_map(Value::as_str).map(str::to_owned).collect()
}
