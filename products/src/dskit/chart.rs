//! Where manifests and values of Helm charts keep what becomes the `memberlist:` block, and the
//! flags.
//!
//! The charts write a configuration of their own and lay `structuredConfig` over it; Cortex's has
//! it as a map below `config`. Loki's has a key for the block besides, `memberlistConfig`, without
//! which `extraMemberlistConfig` is added to the chart's own. A block called `memberlist` may also
//! be about the chart's Kubernetes service. Flags of one component stand in `extraArgs`, rendered
//! in `args`.

use super::{ring, store};
use crate::{
    flags,
    source_files::{Node, NodeKind, Pair, SourceSpan},
};

/// Deepest place of a block or of arguments.
const MAX_DEPTH: usize = 9;

/// What charts set of the Kubernetes service under the name of `memberlist`.
const SERVICE_KEYS: [&str; 7] =
    ["annotations", "appProtocol", "enabled", "labels", "port", "port_name", "service"];

/// A map of memberlist's settings and the path to it; empty at the top level.
pub struct Block<'v> {
    pub entry: &'v Pair,
    pub path: String,
}

impl Block<'_> {
    /// Its settings, without what is the chart's.
    pub fn settings(&self) -> impl Iterator<Item = &Pair> {
        self.entry.value.pairs().iter().filter(|entry| !SERVICE_KEYS.contains(&entry.key.as_str()))
    }

    /// Whether it says anything of memberlist.
    pub fn has_settings(&self) -> bool {
        self.settings().next().is_some()
    }

    /// The part of the values that is about its application.
    fn owner(&self) -> &str {
        let path = self.path.strip_suffix("structuredConfig").or(self.path.strip_suffix("config"));
        path.unwrap_or(&self.path).trim_end_matches('.')
    }
}

/// The blocks of one application in the order in which they are laid over each other, and those of
/// others.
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
        // A block that is all about the service is the chart's.
        let block = Block { entry, path: path.to_owned() };
        if block.has_settings() || entry.value.pairs().is_empty() {
            found.push((rank, block));
        }
    };
    for root in roots {
        walk(root, "", 0, &mut visit);
    }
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

/// A flag of a component, without its dashes, and the path to its arguments.
pub struct Argument {
    pub path: String,
    pub flag: Pair,
}

/// The flags of memberlist's and of the ring among the components' arguments.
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
    for root in roots {
        walk(root, "", 0, &mut visit);
    }
    found
}

/// Texts that hold a configuration with a `memberlist:` block, each with the path to it:
/// `config: |`, `data: {loki.yaml: |}`.
pub fn embedded_configs(roots: &[Node]) -> Vec<(String, SourceSpan)> {
    let mut found = Vec::new();
    let mut visit = |entry: &Pair, path: &str| {
        let block = |text: &str| text.lines().any(|line| line.starts_with("memberlist:"));
        if entry.value.text().is_some_and(block) {
            found.push((join(path, &entry.key), entry.value.span));
        }
    };
    for root in roots {
        walk(root, "", 0, &mut visit);
    }
    found
}

/// Whether these are values of Mimir's chart that keep its configuration, in which the rings gossip.
pub fn has_mimirs_own_config(roots: &[Node]) -> bool {
    let mut values = roots.iter().filter_map(|root| root.get("mimir"));
    values.any(|mimir| mimir.get("structuredConfig").is_some() && mimir.get("config").is_none())
}

/// The number of ingesters in values of a chart, if there are several, and where it stands.
pub fn ingester_replicas(roots: &[Node]) -> Option<(u32, SourceSpan)> {
    let replicas = roots.iter().rev().find_map(|root| root.get("ingester")?.get("replicas"))?;
    let count = replicas.text()?.parse().ok()?;
    (count > 1).then_some((count, replicas.span))
}

/// The path of a key below another.
pub fn join(path: &str, key: &str) -> String {
    if path.is_empty() { key.to_owned() } else { format!("{path}.{key}") }
}

/// Whether a path ends with these whole keys: `pattern_ingester` is no `ingester`.
pub fn ends_with(path: &str, keys: &str) -> bool {
    path.strip_suffix(keys).is_some_and(|above| above.is_empty() || above.ends_with('.'))
}

/// Visits every entry with the path above it.
pub fn walk<'v>(value: &'v Node, path: &str, depth: usize, visit: &mut dyn FnMut(&'v Pair, &str)) {
    if depth > MAX_DEPTH {
        return;
    }
    if let NodeKind::List(items) = &value.kind {
        for item in items {
            walk(item, path, depth, visit);
        }
    }
    for entry in value.pairs() {
        visit(entry, path);
        walk(&entry.value, &join(path, &entry.key), depth + 1, visit);
    }
}
