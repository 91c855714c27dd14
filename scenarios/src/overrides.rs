//! Command-line overrides: `--set`, `--nodes`, `--seed` and `--seeds`.
//!
//! Overrides are applied to the tree before validation, so an error in an override points at the
//! option.

use std::{cmp::Reverse, ops::Range};

use crate::{
    go_names::{self, CONFIG, canonical_key},
    keys::{Key, ValueType},
    lower::{SECTIONS, actions, consul, timeline::item_names},
    problem::{Problem, Severity, SourceMap, SourceSpan},
    spell,
    yaml::{self, Node, NodeKind, Pair},
};

/// Maximum number of path segments. No valid scenario is nested this deeply.
const MAX_PARTS: usize = 40;

/// Changes applied on top of a scenario file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Overrides {
    /// Paths and YAML values, such as `("cluster.config.gossip_interval", "500ms")`. Settings may
    /// use their Go field names. A server setting such as `raft_multiplier` needs no path.
    pub set: Vec<(String, String)>,
    /// Total number of nodes. Servers keep their number, and other groups keep their proportions.
    pub nodes: Option<u32>,
    /// The seed for a single run.
    pub seed: Option<u64>,
    /// The first seed and the number of seeds.
    pub seeds: Option<(u64, u32)>,
}

impl Overrides {
    /// Returns each option's name and text for use in diagnostics, in application order.
    pub(crate) fn texts(&self) -> Vec<(String, String)> {
        let set = self.set.iter().map(|(path, value)| ("--set", format!("{path}={value}")));
        let nodes = self.nodes.map(|nodes| ("--nodes", nodes.to_string()));
        let seed = self.seed.map(|seed| ("--seed", seed.to_string()));
        let range = |(first, count): (u64, u32)| {
            let last = first.saturating_add(u64::from(count).saturating_sub(1));
            ("--seeds", format!("{first}..{last}"))
        };
        let seeds = self.seeds.map(range);
        let all = set.chain(nodes).chain(seed).chain(seeds);
        all.map(|(option, text)| (option.to_owned(), text)).collect()
    }

    /// Applies all overrides to a tree. `texts` contains the file, followed by [`Self::texts`].
    pub(crate) fn apply(&self, root: &mut Node, texts: &SourceMap, problems: &mut Vec<Problem>) {
        let mut edit = Edit { texts, problems, index: 0 };
        for (path, value) in &self.set {
            edit.index += 1;
            edit.set(root, path, value);
            go_names::normalize(root, texts, edit.problems);
        }
        if let Some(nodes) = self.nodes {
            edit.index += 1;
            edit.scale(root, nodes);
        }
        for (first, count) in self.seed.map(|seed| (seed, 1)).into_iter().chain(self.seeds) {
            edit.index += 1;
            put(root, "seed", edit.number(first));
            put(root, "seeds", edit.number(u64::from(count)));
        }
    }
}

/// The sections under `cluster` that contain server settings.
const SERVER_SECTIONS: [&str; 2] = ["consul", "nomad"];

/// Returns the declaration of the server setting that a bare name or a full path refers to.
fn server_key(path: &str) -> Option<&'static Key> {
    let name = match path.split('.').collect::<Vec<_>>()[..] {
        ["cluster", section, name] if SERVER_SECTIONS.contains(&section) => name,
        // A bare `version` is the version of the file format.
        [name] if name != "version" => name,
        _ => return None,
    };
    consul::BOTH.iter().copied().flatten().find(|key| key.name == name)
}

/// Returns the name of the Consul or Nomad server setting that a bare name or a full path refers
/// to: `raft_multiplier` for both `raft_multiplier` and `cluster.nomad.raft_multiplier`.
pub fn server_setting(path: &str) -> Option<&'static str> {
    server_key(path).map(|key| key.name)
}

/// Returns the largest valid value of an integer [`server_setting`].
pub fn server_setting_maximum(path: &str) -> Option<u64> {
    match server_key(path)?.value_type {
        ValueType::Number(_, most) => Some(most),
        _ => None,
    }
}

/// Returns the value of `key` if `node` is a map that contains it.
fn value_mut<'n>(node: &'n mut Node, key: &str) -> Option<&'n mut Node> {
    let NodeKind::Map(pairs) = &mut node.kind else { return None };
    pairs.iter_mut().find(|pair| pair.key == key).map(|pair| &mut pair.value)
}

/// Sets a key in a map. Does nothing if `node` is not a map.
fn put(node: &mut Node, key: &str, value: Node) {
    if let NodeKind::Map(pairs) = &mut node.kind {
        pairs.retain(|pair| pair.key != key);
        pairs.push(Pair { key: key.to_owned(), key_span: value.span, value });
    }
}

/// Applies options one after another.
struct Edit<'a> {
    texts: &'a SourceMap,
    problems: &'a mut Vec<Problem>,
    /// Index of the current option's text in `texts`.
    index: usize,
}

/// Splits a path such as `timeline[0].at` into keys and indices, each with its byte offset.
/// Everything after `thresholds` is one key, because metric names contain dots. Fails with the
/// range of an empty segment.
pub(crate) fn path_parts(path: &str) -> Result<Vec<(&str, usize)>, Range<usize>> {
    let mut parts = Vec::new();
    let mut start = 0;
    for piece in path.split('.') {
        let (key, indices) = piece.split_at(piece.find('[').unwrap_or(piece.len()));
        if !key.is_empty() {
            parts.push((key, start));
        } else if indices.is_empty() || parts.is_empty() {
            return Err(start..start + piece.len());
        }
        let mut index_start = start + key.len();
        for index in indices.split_inclusive(']') {
            parts.push((index, index_start));
            index_start += index.len();
        }
        start += piece.len() + 1;
        let is_thresholds =
            matches!(parts[..], [("thresholds", _)] | [("fuzz", _), ("thresholds", _)]);
        if is_thresholds && start < path.len() {
            parts.push((&path[start..], start));
            break;
        }
    }
    Ok(parts)
}

impl Edit<'_> {
    fn span(&self, from: usize, to: usize) -> SourceSpan {
        SourceSpan { text_index: self.index, from, to }
    }

    /// Returns the span of the whole current option.
    fn whole(&self) -> SourceSpan {
        let len = self.texts.all.get(self.index).map_or(0, |(_, text)| text.len());
        self.span(0, len)
    }

    fn number(&self, number: u64) -> Node {
        let kind = NodeKind::Scalar { text: number.to_string(), plain: true };
        Node { span: self.whole(), kind }
    }

    fn problem(&mut self, span: SourceSpan, message: &str, label: &str) {
        let texts = self.texts;
        self.problems.push(Problem::new(texts, Severity::Error, span, message, label, None));
    }

    /// `--set PATH=VALUE`.
    fn set(&mut self, root: &mut Node, path: &str, value: &str) {
        let parts = match path_parts(path) {
            Ok(parts) if parts.len() <= MAX_PARTS => parts,
            Ok(_) => return self.problem(self.whole(), "path is too long", ""),
            Err(at) => {
                let label =
                    "expected a path such as `cluster.config.gossip_interval` or `timeline[0].at`";
                return self.problem(self.span(at.start, at.end), "empty segment in path", label);
            }
        };
        let start = path.len() + 1;
        let Some(mut node) = yaml::parse(self.texts, self.index, start, self.problems) else {
            return;
        };
        if matches!(node.kind, NodeKind::Null) {
            node.span = self.span(start - 1, start + value.len());
        }
        // A misspelled server setting also goes to the section, which suggests the right name.
        let names = consul::BOTH.iter().copied().flatten().map(|key| key.name);
        let has_servers = |cluster: &Node| SERVER_SECTIONS.iter().any(|s| cluster.get(s).is_some());
        let is_misspelled = root.get("cluster").is_some_and(has_servers)
            && SECTIONS.iter().all(|key| key.name != path)
            && spell::nearest(path, names).is_some();
        if parts.len() == 1 && (server_setting(path).is_some() || is_misspelled) {
            let cluster = value_mut(root, "cluster");
            let servers = cluster.and_then(|cluster| {
                let section = SERVER_SECTIONS.into_iter().find(|s| cluster.get(s).is_some())?;
                value_mut(cluster, section)
            });
            let Some(servers) = servers else {
                let message = format!("`{path}` requires a scenario with Consul or Nomad servers");
                let label = "add a `consul` or `nomad` section under `cluster`";
                return self.problem(self.span(0, path.len()), &message, label);
            };
            return self.set_at_path(servers, path, &parts, node);
        }
        // Tags are metadata, so each of the two replaces the other.
        let replaced = match parts[..] {
            [("cluster", _), ("tags", _), ..] => Some("meta_bytes"),
            [("cluster", _), ("meta_bytes", _), ..] => Some("tags"),
            _ => None,
        };
        let cluster = value_mut(root, "cluster").map(|node| &mut node.kind);
        if let (Some(replaced), Some(NodeKind::Map(pairs))) = (replaced, cluster) {
            pairs.retain(|pair| pair.key != replaced);
        }
        self.set_at_path(root, path, &parts, node);
    }

    /// Sets the value at a path, creating missing maps along the way. A null removes a list item or
    /// an existing key.
    fn set_at_path(&mut self, root: &mut Node, path: &str, parts: &[(&str, usize)], value: Node) {
        let mut node = root;
        for (i, &(part, start)) in parts.iter().enumerate() {
            let span = self.span(start, start + part.len());
            let above = || spell::shorten(path[..start].trim_end_matches('.'));
            if matches!(node.kind, NodeKind::Null) {
                *node = Node { span, kind: NodeKind::Map(Vec::new()) };
            }
            // Expand an action's shorthand (`crash: a-03`), so that other parameters can be set.
            if i == 3
                && parts[0].0 == "timeline"
                && let Some(action) = actions::get(parts[2].0)
                && let Some(key) = actions::short_key(action, &node.kind)
            {
                *node = node.clone().nested_under(key);
            }
            if i + 1 == parts.len()
                && matches!(value.kind, NodeKind::Null)
                && let NodeKind::List(items) = &mut node.kind
                && let Ok(found) = index_of(items, part)
            {
                items.remove(found);
                return;
            }
            if i + 1 == parts.len()
                && matches!(value.kind, NodeKind::Null)
                && let NodeKind::Map(pairs) = &mut node.kind
                && let Some(found) = pairs.iter().position(|pair| pair.key == part)
            {
                pairs.remove(found);
                return;
            }
            node = match &mut node.kind {
                NodeKind::Map(_) if part.starts_with('[') => {
                    let message = format!("`{}` is a map, not a list", above());
                    return self.problem(span, &message, "expected a key");
                }
                NodeKind::Map(pairs) => {
                    let is_setting = i > 0 && parts[i - 1].0 == CONFIG;
                    let part = if is_setting { canonical_key(part) } else { part };
                    let found = pairs.iter().position(|pair| pair.key == part);
                    let found = found.unwrap_or_else(|| {
                        let value = Node { span, kind: NodeKind::Null };
                        pairs.push(Pair { key: part.to_owned(), key_span: span, value });
                        pairs.len() - 1
                    });
                    if i + 1 == parts.len() {
                        pairs[found].key_span = span;
                    }
                    &mut pairs[found].value
                }
                NodeKind::List(items) => match index_of(items, part) {
                    Ok(found) => &mut items[found],
                    Err((message, label)) => return self.problem(span, &message, &label),
                },
                NodeKind::Scalar { .. } | NodeKind::Null => {
                    let message = format!("`{}` is a single value, not a map", above());
                    return self.problem(span, &message, "set the value itself instead");
                }
            };
        }
        *node = value;
    }

    /// `--nodes N`: servers keep their number, and other groups keep their proportions, as in
    /// [`apportion`].
    fn scale(&mut self, root: &mut Node, total: u32) {
        let nodes = self.number(u64::from(total));
        let Some(cluster) = value_mut(root, "cluster") else {
            return put(root, "cluster", nodes.nested_under("nodes"));
        };
        let servers = SERVER_SECTIONS.iter().find_map(|key| cluster.get(key)?.get("servers"));
        let servers = servers.iter().flat_map(|one| one.children().chain([*one]));
        let servers: Vec<String> = servers.filter_map(Node::text).map(str::to_owned).collect();
        let Some(groups) = value_mut(cluster, "groups") else {
            let count = servers.first().and_then(|count| count.parse::<u32>().ok());
            if let Some(count) = count.filter(|count| *count > total) {
                let message = format!("too few nodes: the cluster keeps its {count} servers");
                return self.problem(self.whole(), &message, &format!("must be at least {count}"));
            }
            return put(cluster, "nodes", nodes);
        };
        let NodeKind::List(groups) = &mut groups.kind else { return };
        let count = |group: &Node| group.get("nodes")?.plain()?.parse().ok().filter(|n| *n > 0);
        // A group without a valid number is reported when the groups are read.
        let Some(counts) = groups.iter().map(count).collect::<Option<Vec<u32>>>() else { return };
        let is_server = |group: &Node| {
            group.get("name").and_then(Node::text).is_some_and(|n| servers.iter().any(|s| s == n))
        };
        let (fixed, others): (Vec<_>, Vec<_>) =
            groups.iter_mut().zip(counts).partition(|(group, _)| is_server(group));
        let kept = fixed.iter().fold(0, |sum: u32, (_, count)| sum.saturating_add(*count));
        let (groups, counts): (Vec<_>, Vec<_>) = others.into_iter().unzip();
        if kept > 0 && groups.is_empty() && total != kept {
            let message = "cannot resize a cluster that has only servers";
            let label = "add a group of clients, or use `--set cluster.groups.NAME.nodes=N`";
            return self.problem(self.whole(), message, label);
        }
        let least = kept.saturating_add(counts.len() as u32);
        if total < least {
            let message = match kept {
                0 => format!("too few nodes: cannot split {total} across {least} groups"),
                _ => format!("too few nodes: the cluster keeps its {kept} servers"),
            };
            let why =
                if kept == 0 || counts.is_empty() { "" } else { ", with one client per group" };
            return self.problem(self.whole(), &message, &format!("must be at least {least}{why}"));
        }
        for (group, nodes) in groups.into_iter().zip(apportion(&counts, total - kept)) {
            put(group, "nodes", self.number(u64::from(nodes)));
        }
    }
}

/// Finds a list item by `[index]` or by name (see [`item_names`]). Fails with a message and a
/// label.
pub(crate) fn index_of(items: &[Node], part: &str) -> Result<usize, (String, String)> {
    if let Some(index) = part.strip_prefix('[').and_then(|p| p.strip_suffix(']')) {
        return match index.parse::<usize>() {
            Ok(i) if i < items.len() => Ok(i),
            Ok(_) => {
                let label = match items.len() {
                    0 => "the list is empty".to_owned(),
                    n => format!("the last index is `[{}]`", n - 1),
                };
                Err((format!("index {part} is out of range"), label))
            }
            Err(_) => Err((
                format!("invalid index `{part}`"),
                "expected an index such as `[0]`".to_owned(),
            )),
        };
    }
    let names = item_names(items);
    names.iter().position(|name| name == part).ok_or_else(|| {
        let near = spell::suggestion(part, names.iter().map(String::as_str));
        let label = near
            .unwrap_or_else(|| "expected an `id`, a `name` or an index such as `[0]`".to_owned());
        (format!("list item `{}` not found", spell::shorten(part)), label)
    })
}

/// Splits `total` among groups in proportion to `counts`. Each group gets at least 1. The remainder
/// goes to the largest fractions, earlier groups first. `total` must be at least the number of
/// groups.
pub fn apportion(counts: &[u32], total: u32) -> Vec<u32> {
    let total = u64::from(total);
    let sum: u64 = counts.iter().map(|&c| u64::from(c)).sum::<u64>().max(1);
    let exact: Vec<u64> = counts.iter().map(|&c| u64::from(c) * total).collect();
    let mut shares: Vec<u64> = exact.iter().map(|exact| (exact / sum).max(1)).collect();
    let given: u64 = shares.iter().sum();
    // Groups that were rounded up to 1 get none of the remainder.
    let mut order: Vec<usize> = (0..counts.len()).filter(|&i| exact[i] >= sum).collect();
    order.sort_by_key(|&i| (Reverse(exact[i] % sum), i));
    for &i in order.iter().cycle().take(total.saturating_sub(given) as usize) {
        shares[i] += 1;
    }
    // Rounding small groups up to 1 can overshoot the total, so shrink the largest groups.
    for _ in total..given {
        if let Some(largest) = (0..shares.len()).max_by_key(|&i| (shares[i], Reverse(i))) {
            shares[largest] -= 1;
        }
    }
    shares.into_iter().map(|s| s as u32).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn nodes_are_apportioned_by_largest_remainder() {
        assert_eq!(apportion(&[40, 24], 8), [5, 3]);
        assert_eq!(apportion(&[1, 1, 1], 5), [2, 2, 1]);
        assert_eq!(apportion(&[1000, 1], 10), [9, 1]);
        assert_eq!(apportion(&[40, 24], 64), [40, 24]);
    }

    #[test]
    fn resizing_keeps_the_servers() {
        let sizes = |cluster: &str, nodes| {
            let text = format!("version: 1\nname: a\nduration: 9s\ncluster: {{{cluster}}}");
            let overrides = Overrides { nodes: Some(nodes), ..Overrides::default() };
            match crate::load(crate::Source::new("a", &text), &overrides) {
                Ok(ok) => {
                    let sizes: Vec<u32> = ok.plan.cluster.groups.iter().map(|g| g.nodes).collect();
                    format!("{sizes:?}")
                }
                Err(problems) => problems.0[0].label.clone(),
            }
        };
        let groups = "preset: consul, groups: [{name: a, nodes: 3}, {name: b, nodes: 2}";
        let mixed = format!(
            "{groups}, {{name: c, nodes: 400}}, {{name: d, nodes: 100}}], consul: {{servers: [a, b]}}"
        );
        assert_eq!(sizes(&mixed, 55), "[3, 2, 40, 10]");
        assert_eq!(sizes(&mixed, 7), "[3, 2, 1, 1]");
        assert_eq!(sizes(&mixed, 6), "must be at least 7, with one client per group");
        assert_eq!(sizes(&format!("{groups}], consul: {{servers: a}}"), 50), "[3, 47]");
        let only_servers = format!("{groups}], consul: {{servers: [a, b]}}");
        assert_eq!(sizes(&only_servers, 5), "[3, 2]");
        assert!(sizes(&only_servers, 9).starts_with("add a group of clients"));
        assert_eq!(sizes("preset: nomad, nodes: 9, nomad: {servers: 5}", 4), "must be at least 5");
    }

    proptest! {
        #[test]
        fn apportioned_counts_sum_to_the_total(
            counts in prop::collection::vec(1u32..100_000, 1..20),
            extra in 0u32..1_000_000,
        ) {
            let total = counts.len() as u32 + extra;
            let shares = apportion(&counts, total);
            prop_assert_eq!(shares.iter().sum::<u32>(), total);
            prop_assert!(shares.iter().all(|&s| s >= 1));
        }
    }
}
