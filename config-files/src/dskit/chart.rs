//! Locates dskit's `memberlist:` block and flags in Kubernetes manifests and Helm values.
//!
//! The charts generate a base configuration and merge `structuredConfig` over it. The Cortex chart
//! uses a map under `config`. The Loki chart also has `memberlistConfig`, which replaces the block,
//! and `extraMemberlistConfig`, which otherwise extends it. A block named `memberlist` may instead
//! configure the chart's Kubernetes service. Per-component flags are in `extraArgs`, or in `args`
//! once rendered.

use super::{ring, store};
use crate::{
    flags,
    source_files::{Node, NodeKind, Pair, SourceSpan},
};

/// Maximum nesting depth to search.
const MAX_DEPTH: usize = 9;

/// Keys under `memberlist` that configure the chart's Kubernetes service.
const SERVICE_KEYS: [&str; 7] =
    ["annotations", "appProtocol", "enabled", "labels", "port", "port_name", "service"];

/// A map of memberlist settings and its parent path, which is empty at the top level.
pub struct Block<'v> {
    pub entry: &'v Pair,
    pub path: String,
}

impl Block<'_> {
    /// Returns the memberlist settings, excluding Kubernetes service keys.
    pub fn settings(&self) -> impl Iterator<Item = &Pair> {
        self.entry.value.pairs().iter().filter(|entry| !SERVICE_KEYS.contains(&entry.key.as_str()))
    }

    /// Returns whether the block has any memberlist settings.
    pub fn has_settings(&self) -> bool {
        self.settings().next().is_some()
    }

    /// Returns the path of the values section for this block's application.
    fn owner(&self) -> &str {
        let path = self.path.strip_suffix("structuredConfig").or(self.path.strip_suffix("config"));
        path.unwrap_or(&self.path).trim_end_matches('.')
    }
}

/// Returns the first application's blocks in merge order, and the blocks of other applications.
pub fn blocks<'v>(roots: &'v [Node]) -> (Vec<Block<'v>>, Vec<Block<'v>>) {
    let mut found = Vec::new();
    let mut visit = |entry: &'v Pair, path: &str| {
        let rank = match entry.key.as_str() {
            "memberlist" if path.is_empty() => 0,
            "extraMemberlistConfig" => 1,
            "memberlistConfig" => 2,
            "memberlist" if ends_with(path, "structuredConfig") => 4,
            "memberlist" => 3,
            _ => return,
        };
        // Skip blocks that only configure the Kubernetes service.
        let block = Block { entry, path: path.to_owned() };
        // Older Loki charts enable the service with `loki.memberlist: true`.
        let is_switch = !path.is_empty() && matches!(entry.value.text(), Some("true" | "false"));
        if block.has_settings() || entry.value.pairs().is_empty() && !is_switch {
            found.push((rank, block));
        }
    };
    walk(roots, &mut visit);
    found.sort_by_key(|(rank, _)| *rank);
    if found.iter().any(|(rank, block)| *rank == 2 && block.has_settings()) {
        found.retain(|(rank, _)| *rank != 1);
    }
    let first = found.iter().find(|(_, block)| block.has_settings()).or(found.first());
    let Some((_, first)) = first else { return (Vec::new(), Vec::new()) };
    let first = first.owner().to_owned();
    let is_within = |path: &str, above: &str| {
        let below = path.strip_prefix(above);
        below.is_some_and(|rest| above.is_empty() || rest.is_empty() || rest.starts_with('.'))
    };
    let same =
        |block: &Block<'_>| is_within(&first, block.owner()) || is_within(block.owner(), &first);
    found.into_iter().map(|(_, block)| block).partition(same)
}

/// A component's flag, without leading dashes, and the path to its argument list.
pub struct Argument {
    pub path: String,
    pub flag: Pair,
}

/// Returns the memberlist, ring and store flags in the components' arguments.
pub fn arguments(roots: &[Node]) -> Vec<Argument> {
    let mut found = Vec::new();
    let mut visit = |entry: &Pair, path: &str| {
        if !matches!(entry.key.as_str(), "extraArgs" | "args") {
            return;
        }
        let path = join(path, &entry.key);
        let mut add = |flag: &str, value: Option<&str>, at: SourceSpan| {
            let name = flag.trim_start_matches('-');
            if name.starts_with("memberlist.") || ring::is_flag(name) || store::is_flag(name) {
                found.push(Argument { path: path.clone(), flag: flags::flag(name, value, at) });
            }
        };
        match &entry.value.kind {
            NodeKind::Map(flags) => {
                for e in flags {
                    add(&e.key, e.value.text(), e.key_span);
                }
            }
            NodeKind::List(words) => {
                for (i, word) in words.iter().enumerate() {
                    let text = word.text().unwrap_or_default();
                    let next = words.get(i + 1).and_then(Node::text);
                    match text.split_once('=') {
                        _ if !text.starts_with('-') => {}
                        Some((flag, value)) => add(flag, Some(value), word.span),
                        None => add(text, next.filter(|n| !n.starts_with('-')), word.span),
                    }
                }
            }
            NodeKind::Null | NodeKind::Scalar { .. } => {}
        }
    };
    walk(roots, &mut visit);
    found
}

/// Returns the path and span of each string that contains a `memberlist:` block, such as
/// `config: |` or `data: {loki.yaml: |}`.
pub fn embedded_configs(roots: &[Node]) -> Vec<(String, SourceSpan)> {
    let mut found = Vec::new();
    let mut visit = |entry: &Pair, path: &str| {
        let block = |text: &str| text.lines().any(|line| line.starts_with("memberlist:"));
        if entry.value.text().is_some_and(block) {
            found.push((join(path, &entry.key), entry.value.span));
        }
    };
    walk(roots, &mut visit);
    found
}

/// Appends `key` to a dotted path.
pub fn join(path: &str, key: &str) -> String {
    if path.is_empty() { key.to_owned() } else { format!("{path}.{key}") }
}

/// Returns whether `path` ends with `keys` at a key boundary. For example, `pattern_ingester` does
/// not end with `ingester`.
pub fn ends_with(path: &str, keys: &str) -> bool {
    path.strip_suffix(keys).is_some_and(|above| above.is_empty() || above.ends_with('.'))
}

/// Visits every entry with its parent path.
pub fn walk<'v>(roots: &'v [Node], visit: &mut dyn FnMut(&'v Pair, &str)) {
    for root in roots {
        descend(root, "", 0, visit);
    }
}

fn descend<'v>(value: &'v Node, path: &str, depth: usize, visit: &mut dyn FnMut(&'v Pair, &str)) {
    if depth > MAX_DEPTH {
        return;
    }
    if let NodeKind::List(items) = &value.kind {
        for item in items {
            descend(item, path, depth, visit);
        }
    }
    for entry in value.pairs() {
        visit(entry, path);
        descend(&entry.value, &join(path, &entry.key), depth + 1, visit);
    }
}
