//! Edits a scenario's YAML in place, preserving comments and unrelated lines.
//!
//! [`load`] with [`Overrides`] defines what a change means. An edit is accepted only if the edited
//! text loads to the same scenario.

use std::ops::Range;

use crate::{
    CheckedScenario, Overrides, Problems, Source, SourceMap, go_names, load,
    overrides::{index_of, path_parts},
    yaml::{Node, NodeKind, documents},
};

/// The error for YAML whose layout does not allow an in-place edit.
const NO_PLACE: &str = "cannot apply this change automatically; edit the YAML by hand";

/// Returns `text` with the `set` and `nodes` overrides written into it. Falls back to the resolved
/// scenario if an override cannot be applied in place.
///
/// # Errors
///
/// Returns all problems in the text and the overrides.
pub fn change(text: &str, changes: &Overrides) -> Result<String, Problems> {
    let wanted = load(Source::new("scenario", text), changes)?;
    let edited = || {
        let mut text = text.to_owned();
        for (path, value) in &changes.set {
            text = set(&text, path, value)?;
        }
        if changes.nodes.is_some() {
            text = resize(&text, &wanted)?;
        }
        let same = load(Source::new("scenario", &text), &Overrides::default());
        same.is_ok_and(|same| same.hash == wanted.hash).then_some(text)
    };
    Ok(edited().unwrap_or_else(|| wanted.resolved()))
}

/// Appends an event to the timeline and returns the new text.
///
/// # Errors
///
/// Fails if the text cannot be edited in place or the result is invalid.
pub fn add_entry(text: &str, entry: &str) -> Result<String, String> {
    let root = tree(text).ok_or(NO_PLACE)?;
    let timeline = root.pair("timeline");
    let new = match timeline.map(|pair| (&pair.value, &pair.value.kind)) {
        None => format!("{}\ntimeline:\n  - {entry}\n", text.trim_end()),
        Some((list, NodeKind::List(items))) => match items.last() {
            Some(last) if !is_flow(text, list) => {
                let end = line_end(text, last.span.to);
                let indent = " ".repeat(item_dash(text, last).ok_or(NO_PLACE)?.1);
                format!("{}\n{indent}- {entry}{}", &text[..end], &text[end..])
            }
            last => {
                let end = list.span.to - 1;
                let comma = if last.is_some() { ", " } else { "" };
                format!("{}{comma}{entry}{}", &text[..end], &text[end..])
            }
        },
        Some(_) => return Err(NO_PLACE.to_owned()),
    };
    validated(new)
}

/// Removes the timeline event at a zero-based index and returns the new text.
///
/// # Errors
///
/// Fails if the text cannot be edited in place or the result is invalid, for example because
/// another event refers to the removed one.
pub fn remove_entry(text: &str, index: usize) -> Result<String, String> {
    let root = tree(text).ok_or(NO_PLACE)?;
    let timeline = root.pair("timeline").ok_or(NO_PLACE)?;
    let NodeKind::List(items) = &timeline.value.kind else { return Err(NO_PLACE.to_owned()) };
    let item = items.get(index).filter(|_| !is_flow(text, &timeline.value)).ok_or(NO_PLACE)?;
    let from = if items.len() == 1 {
        timeline.key_span.from
    } else {
        item_dash(text, item).ok_or(NO_PLACE)?.0
    };
    let end = (line_end(text, item.span.to) + 1).min(text.len());
    validated(format!("{}{}", &text[..line_start(text, from)], &text[end..]))
}

/// Returns `text` if it is a valid scenario, or its problems on one line.
fn validated(text: String) -> Result<String, String> {
    match load(Source::new("scenario", &text), &Overrides::default()) {
        Ok(_) => Ok(text),
        Err(problems) => Err(problems.one_line()),
    }
}

/// Parses a scenario and normalizes its setting names. Returns `None` for empty or invalid YAML.
fn tree(text: &str) -> Option<Node> {
    let allows_tags_and_documents = false;
    let mut root = documents(text, 0, 0..text.len(), allows_tags_and_documents).0?.pop()?;
    // Duplicate keys are reported when the text is loaded.
    go_names::normalize(&mut root, &SourceMap::default(), &mut Vec::new());
    Some(root)
}

/// Returns whether a list or map is in flow style (in brackets).
fn is_flow(text: &str, node: &Node) -> bool {
    text[node.span.from..].starts_with(['{', '['])
}

fn line_start(text: &str, at: usize) -> usize {
    text[..at].rfind('\n').map_or(0, |end| end + 1)
}

fn line_end(text: &str, at: usize) -> usize {
    text[at..].find('\n').map_or(text.len(), |end| at + end)
}

/// Returns the byte offset and column of the dash before a block list item.
fn item_dash(text: &str, item: &Node) -> Option<(usize, usize)> {
    let start = line_start(text, item.span.from);
    let column = text[start..item.span.from].find('-')?;
    Some((start + column, column))
}

/// Replaces or adds the value at `path`, or removes a timeline event that is set to `null`. Returns
/// `None` if that cannot be done in place.
fn set(text: &str, path: &str, value: &str) -> Option<String> {
    let root = tree(text)?;
    let path = go_names::canonical_path(path);
    let parts = path_parts(&path).ok()?;
    if let ([("timeline", _), (event, _)], "null") = (&parts[..], value)
        && let NodeKind::List(items) = &root.get("timeline")?.kind
    {
        return remove_entry(text, index_of(items, event).ok()?).ok();
    }
    let mut node = &root;
    for (i, (part, _)) in parts.iter().enumerate() {
        let next = match &node.kind {
            NodeKind::Map(_) => node.pair(part).map(|pair| &pair.value),
            NodeKind::List(items) => Some(&items[index_of(items, part).ok()?]),
            NodeKind::Scalar { .. } | NodeKind::Null => return None,
        };
        match next {
            Some(next) => node = next,
            None => return insert(text, node, &parts[i..], value),
        }
    }
    // A key without a value has no text that could be replaced.
    (!node.span.range().is_empty()).then(|| replace(text, node.span.range(), value))
}

/// Appends a value to `map`, nested under the keys in `path`.
fn insert(text: &str, map: &Node, path: &[(&str, usize)], value: &str) -> Option<String> {
    let keys: Vec<&str> = path.iter().map(|(key, _)| *key).collect();
    let pair = format!("{}: {value}{}", keys.join(": {"), "}".repeat(keys.len() - 1));
    let last = map.pairs().last()?;
    if is_flow(text, map) {
        let end = last.value.span.to.max(last.key_span.to);
        return Some(replace(text, end..end, &format!(", {pair}")));
    }
    let end = line_end(text, last.value.span.to.max(last.key_span.to));
    let first = map.pairs().first()?.key_span.from;
    let indent = " ".repeat(first - line_start(text, first));
    Some(replace(text, end..end, &format!("\n{indent}{pair}")))
}

fn replace(text: &str, range: Range<usize>, with: &str) -> String {
    format!("{}{with}{}", &text[..range.start], &text[range.end..])
}

/// Resizes each group to match `wanted`. Also renames nodes in all sections, because indices are
/// padded to the width of the largest.
fn resize(text: &str, wanted: &CheckedScenario) -> Option<String> {
    let old = load(Source::new("scenario", text), &Overrides::default()).ok()?.plan.cluster;
    let new = &wanted.plan.cluster;
    let mut names = Vec::new();
    for group in 0..old.groups.len() {
        let (old, new) = (&old.groups[group], new.groups.get(group)?);
        if old.node_name(0) != new.node_name(0) {
            let both = (0..old.nodes.min(new.nodes)).map(|i| (old.node_name(i), new.node_name(i)));
            names.extend(both);
        }
    }
    let root = tree(text)?;
    let mut renames = Vec::new();
    find_names(&root, &names, &mut renames);
    let mut text = text.to_owned();
    for (range, name) in renames.into_iter().rev() {
        text = replace(&text, range, name);
    }
    if root.get("cluster")?.get("groups").is_none() {
        return set(&text, "cluster.nodes", &new.simulated_slots().to_string());
    }
    for (i, group) in new.groups.iter().filter(|group| group.real.is_none()).enumerate() {
        text = set(&text, &format!("cluster.groups[{i}].nodes"), &group.nodes.to_string())?;
    }
    Some(text)
}

/// Collects the span of each old node name with its replacement, in source order. `names` contains
/// (old, new) pairs.
fn find_names<'n>(
    node: &Node,
    names: &'n [(String, String)],
    renames: &mut Vec<(Range<usize>, &'n str)>,
) {
    let new = names.iter().find(|(old, _)| node.text() == Some(old));
    renames.extend(new.map(|(_, new)| (node.span.range(), new.as_str())));
    node.children().for_each(|child| find_names(child, names, renames));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::library;

    fn changes(set: &[(&str, &str)], nodes: Option<u32>) -> Overrides {
        let set = set.iter().map(|(path, value)| ((*path).to_owned(), (*value).to_owned()));
        Overrides { set: set.collect(), nodes, ..Overrides::default() }
    }

    #[test]
    fn each_change_edits_only_a_few_lines_of_a_built_in_scenario() {
        for (set, nodes) in [
            (&[("cluster.config.suspicion_mult", "7")][..], None),
            (&[("network.loss", "3%")], None),
            (&[("duration", "2h")], None),
            (&[], Some(90)),
        ] {
            for builtin in library::list() {
                let changed = match change(builtin.text, &changes(set, nodes)) {
                    Ok(changed) => changed,
                    // Its member names have no index, so no group can have more than one member.
                    Err(_) if nodes.is_some() && builtin.name == "serf-tutorial" => continue,
                    // All of its nodes are servers, which keep their number.
                    Err(_) if nodes.is_some() && builtin.name == "consul-autopilot" => continue,
                    Err(problems) => panic!("{}: {problems:?}", builtin.name),
                };
                let kept = |line: &&str| builtin.text.lines().any(|old| old == *line);
                let others = changed.lines().filter(|line| !kept(line)).count();
                // Resizing changes the line of each group.
                let groups = nodes.map_or(0, |_| builtin.text.matches("- {name: ").count());
                assert!(others <= groups.max(4), "{}: {changed}", builtin.name);
            }
        }
    }

    #[test]
    fn node_names_are_padded_to_the_width_of_the_largest_index() {
        let text = "version: 1\nname: a\nduration: 9s\ncluster: {nodes: 8}\ntimeline:\n  - {at: 1s, crash: node-3} # !\n";
        let large = change(text, &changes(&[], Some(20))).expect("the scenario is valid");
        assert!(large.contains("cluster: {nodes: 20}") && large.contains("crash: node-03} # !"));
    }

    #[test]
    fn resizing_renames_nodes_outside_the_timeline_and_keeps_comments() {
        let text = "version: 1\nname: a\nduration: 9s\n\
                    cluster: {nodes: 8, start: joining, join: {via: [node-3]}} # !\n";
        let wanted = text.replace("nodes: 8", "nodes: 20").replace("node-3", "node-03");
        assert_eq!(change(text, &changes(&[], Some(20))), Ok(wanted));
    }

    #[test]
    fn an_event_without_an_id_is_addressed_by_its_action() {
        let text = "version: 1\nname: a\nduration: 9s\ncluster: {nodes: 8}\ntimeline:\n  - {at: 1s, crash: node-3} # !\n";
        let later = change(text, &changes(&[("timeline.crash-1.at", "2s")], None));
        assert_eq!(later, Ok(text.replace("at: 1s", "at: 2s")));
    }

    #[test]
    fn a_setting_is_replaced_in_either_spelling() {
        for key in ["GossipNodes", "gossip_nodes"] {
            let text = format!(
                "version: 1\nname: a\nduration: 9s\ncluster: {{nodes: 8, config: {{{key}: 4}}}}\n"
            );
            for path in ["cluster.config.GossipNodes", "cluster.config.gossip_nodes"] {
                let changed = change(&text, &changes(&[(path, "5")], None));
                assert_eq!(changed, Ok(text.replace(": 4", ": 5")));
            }
        }
    }

    #[test]
    fn timeline_events_are_added_and_removed_in_place() {
        let bare = "version: 1\nname: a\nduration: 9s\ncluster: {nodes: 8}\n";
        let one = add_entry(bare, "{at: 1s, crash: node-3}").expect("the event is valid");
        let two = add_entry(&one, "{at: 2s, crash: node-4}").expect("the event is valid");
        assert!(
            two.ends_with("timeline:\n  - {at: 1s, crash: node-3}\n  - {at: 2s, crash: node-4}\n")
        );
        assert_eq!(remove_entry(&two, 1).as_ref(), Ok(&one));
        assert_eq!(remove_entry(&one, 0).as_deref(), Ok(bare));
        assert!(add_entry(&one, "{at: 2s, crash: nobody}").is_err());
        let without = |text, path| change(text, &changes(&[(path, "null")], None));
        assert_eq!(without(&two, "timeline.crash-2").as_ref(), Ok(&one));
        assert_eq!(without(&one, "timeline.crash-1").as_deref(), Ok(bare));
    }
}
