//! Go field names as aliases for settings: `GossipInterval` means `gossip_interval`.
//!
//! Aliases are replaced right after parsing, so the rest of the crate sees only canonical keys.

use crate::{
    config_keys::CONFIG_KEYS,
    lower::config::NON_PLAIN_KEYS,
    problem::{MAX_KEPT, Problem, Severity, SourceMap},
    yaml::{Node, NodeKind, Pair},
};

/// The key of every map that contains settings: in the cluster, a group or a `set-config` action.
pub(crate) const CONFIG: &str = "config";

/// Returns the canonical names of all settings.
pub(crate) fn setting_names() -> impl Iterator<Item = &'static str> {
    CONFIG_KEYS.iter().map(|key| key.name).chain(NON_PLAIN_KEYS.iter().map(|key| key.name))
}

/// Returns the canonical key for a Go field name, or `key` unchanged if it is not one.
///
/// Only the first letter must be uppercase, because upstream capitalizes acronyms inconsistently
/// (`TCPTimeout`, `DisableTcpPings`).
///
/// ```
/// use wavetank_scenarios::canonical_key;
/// assert_eq!(canonical_key("UDPBufferSize"), "udp_buffer_size");
/// assert_eq!(canonical_key("gossip_nodes"), "gossip_nodes");
/// ```
pub fn canonical_key(key: &str) -> &str {
    if !key.starts_with(|c: char| c.is_ascii_uppercase()) {
        return key;
    }
    let matches = |name: &&str| {
        name.bytes().filter(|b| *b != b'_').eq(key.bytes().map(|b| b.to_ascii_lowercase()))
    };
    setting_names().find(matches).unwrap_or(key)
}

/// Returns an override path with the Go field name after `config.` replaced by its canonical key.
pub(crate) fn canonical_path(path: &str) -> String {
    let mut parts: Vec<&str> = path.split('.').collect();
    for i in 1..parts.len() {
        if parts[i - 1] == CONFIG {
            parts[i] = canonical_key(parts[i]);
        }
    }
    parts.join(".")
}

/// Replaces Go field names in every `config` map of a tree. If a map has two spellings of one
/// setting, keeps the first and reports the second as a duplicate key.
pub(crate) fn normalize(node: &mut Node, texts: &SourceMap, problems: &mut Vec<Problem>) {
    match &mut node.kind {
        NodeKind::List(items) => items.iter_mut().for_each(|item| normalize(item, texts, problems)),
        NodeKind::Map(pairs) => {
            for pair in pairs {
                match &mut pair.value.kind {
                    NodeKind::Map(settings) if pair.key == CONFIG => {
                        normalize_settings(settings, texts, problems);
                    }
                    _ => normalize(&mut pair.value, texts, problems),
                }
            }
        }
        NodeKind::Scalar { .. } | NodeKind::Null => {}
    }
}

fn normalize_settings(settings: &mut Vec<Pair>, texts: &SourceMap, problems: &mut Vec<Problem>) {
    let mut first_spans = std::collections::BTreeMap::new();
    settings.retain_mut(|pair| {
        pair.key = canonical_key(&pair.key).to_owned();
        let Some(&first) = first_spans.get(&pair.key) else {
            first_spans.insert(pair.key.clone(), pair.key_span);
            return true;
        };
        if problems.len() < MAX_KEPT {
            let message = format!("duplicate key `{}`", pair.key);
            let label = format!("first set on line {}", texts.line(first));
            let help = Some("both spellings name the same setting; remove one");
            let span = pair.key_span;
            problems.push(Problem::new(texts, Severity::Error, span, &message, &label, help));
        }
        false
    });
}
