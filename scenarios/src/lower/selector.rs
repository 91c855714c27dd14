//! Selectors: names, lists of names, `all`, groups and labels, and random picks of these.

use std::collections::BTreeMap;

use wavetank_protocol::Config;
use wavetank_sim_core::{
    Slot,
    plan::{Candidates, Cluster, EntryIndex, Group, Pick, Selector, SlotSet},
};

use crate::{
    keys::{Key, ValueType, keys},
    read::{Fields, Scalar, Share, Value},
    resolved::ResolvedValue,
    spell,
    yaml::NodeKind,
};

/// Words of selectors, which no label may have as its name.
pub(crate) const RESERVED: &[&str] =
    &["group", "pick", "repick", "as", "picked", "nodes", "all", "rest"];

/// The keys of a selector; all other keys are labels.
pub(crate) const SELECTOR: &[Key] = keys! {
    "group": ValueType::Definition("scalars"), "name of a group, or several";
    "pick": ValueType::Definition("pick"), "so many of them, or a share, drawn with the run's seed";
    "repick" default "false": ValueType::Flag, "draw anew at each repetition, among those running (for a `join` among the others)";
    "as": ValueType::Text(""), "a name for what is drawn";
    "picked": ValueType::Text(""), "what another entry's pick drew";
};

/// What a selector can refer to.
#[derive(Default)]
pub(crate) struct SelectorScope<'a> {
    /// `None` if the section `cluster` has problems: then nothing is looked up.
    pub cluster: Option<&'a Cluster>,
    /// Entries by the name of their pick.
    pub picks: BTreeMap<String, EntryIndex>,
    /// Labels of any group, sorted.
    labels: Vec<&'a str>,
}

/// Whether a selector may have a random pick (`pick`).
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum PickRules {
    /// It may, and the pick may have a name (`as`).
    Named,
    /// It may, but without a name.
    Unnamed,
    /// It may not: it must select the same nodes in all runs.
    Forbidden,
}

/// The slots of a selector without a random pick.
pub(crate) fn fixed_slots(selector: &Selector) -> Option<&SlotSet> {
    match (&selector.candidates, selector.pick) {
        (Candidates::Set(set), None) => Some(set),
        _ => None,
    }
}

impl<'a> SelectorScope<'a> {
    /// `picks` are entries by the name of their pick.
    pub fn new(cluster: Option<&'a Cluster>, picks: BTreeMap<String, EntryIndex>) -> Self {
        let groups = cluster.map_or(&[][..], |c| &c.groups);
        let all = groups.iter().flat_map(|g| g.labels.iter().map(|(k, _)| k.as_str()));
        let mut labels: Vec<&str> = all.collect();
        labels.sort_unstable();
        labels.dedup();
        Self { cluster, picks, labels }
    }

    /// Whether any group has this label.
    pub fn has_label(&self, label: &str) -> bool {
        self.labels.binary_search(&label).is_ok()
    }

    /// The slots of all groups, whether or not they run.
    pub fn all_slots(&self) -> SlotSet {
        SlotSet::range(0, self.cluster.map_or(1, Cluster::slots))
    }

    /// The groups with nodes that a selector may match: each with its settings and those nodes.
    pub fn groups_of(&self, who: &Selector) -> Vec<(&'a Group, &'a Config, SlotSet)> {
        let Some(cluster) = self.cluster else { return Vec::new() };
        let mut end = 0;
        let groups = cluster.groups.iter().map(|group| {
            let first = end;
            end += group.nodes;
            let nodes = match &who.candidates {
                Candidates::Set(set) => {
                    let ranges = set.ranges().iter();
                    SlotSet::from_ranges(ranges.map(|&(from, to)| (from.max(first), to.min(end))))
                }
                Candidates::Picked(_) => SlotSet::range(first, end),
            };
            (group, &cluster.configs[usize::from(group.config)], nodes)
        });
        groups.filter(|(.., nodes)| !nodes.is_empty()).collect()
    }

    /// Reads a selector; `None` if it has problems, which are reported.
    pub fn read(&self, value: &Value<'_>, rules: PickRules) -> Option<(Selector, ResolvedValue)> {
        let (set, resolved) = match &value.node.kind {
            NodeKind::Scalar { text, .. } if text == "all" => {
                (self.all_slots(), ResolvedValue::Plain("all".to_owned()))
            }
            NodeKind::Scalar { text, .. } if text == "rest" => {
                let message = "`rest` is whoever the other groups of a partition leave";
                return value.reject(message, "only in `partition: {groups: [...]}`");
            }
            NodeKind::Scalar { text, .. } => {
                let slot = self.slot_named(value)?;
                (SlotSet::from_slots([slot]), ResolvedValue::Text(self.name(slot, text)))
            }
            NodeKind::List(items) if items.is_empty() => {
                return value.reject("the selector matches nobody", "an empty list");
            }
            NodeKind::List(_) => {
                // All items are read before any `None` ends this, so that all problems are
                // reported.
                let one = |item: Value<'_>| match item.node.kind {
                    NodeKind::Scalar { .. } | NodeKind::Map(_) => self.read_fixed(&item),
                    NodeKind::List(_) | NodeKind::Null => {
                        item.expected("a node's name or a selector such as `{zone: east}`")
                    }
                };
                let each: Vec<_> = value.one_or_more().map(one).collect();
                let (sets, resolved_items): (Vec<SlotSet>, _) =
                    each.into_iter().collect::<Option<Vec<_>>>()?.into_iter().unzip();
                let ranges = sets.iter().flat_map(|set| set.ranges().iter().copied());
                (SlotSet::from_ranges(ranges), ResolvedValue::List(resolved_items))
            }
            NodeKind::Map(_) => return self.read_map(value, rules),
            NodeKind::Null => {
                return value.expected("a selector such as `all`, `a-03` or `{group: a, pick: 1}`");
            }
        };
        Some((Selector::all(set), resolved))
    }

    /// Reads a selector without a random pick.
    pub fn read_fixed(&self, value: &Value<'_>) -> Option<(SlotSet, ResolvedValue)> {
        match self.read(value, PickRules::Forbidden)? {
            (Selector { candidates: Candidates::Set(set), .. }, resolved) => Some((set, resolved)),
            _ => None,
        }
    }

    /// The name of a slot; `typed` if there is no cluster.
    pub fn name(&self, slot: Slot, typed: &str) -> String {
        self.cluster.map_or_else(|| typed.to_owned(), |c| c.name(slot))
    }

    /// The slot of the node with the given name; reports an unknown name.
    pub fn slot_named(&self, value: &Value<'_>) -> Option<Slot> {
        let name = value.node.text()?;
        // The cluster's own problems are reported first; until then any name is accepted.
        let Some(cluster) = self.cluster else { return Some(Slot(0)) };
        let mut first = 0;
        for group in &cluster.groups {
            if let Some(index) = index_in(group, name, value.cx.nodes_overridden) {
                return Some(Slot(first + index));
            }
            first += group.nodes;
        }
        let shown = spell::shorten(name);
        let message = format!("the selector matches nobody: there is no node `{shown}`");
        if let Some(group) = cluster.groups.iter().find(|g| g.name == name) {
            let label = format!("write `{{group: {}}}` for the whole group", group.name);
            return value.reject(message, label);
        }
        if !name.is_empty() && name.bytes().all(|b| b.is_ascii_digit()) {
            return value
                .reject(message, format!("write `{{pick: {shown}}}` for so many at random"));
        }
        let label = spell::suggestion(name, known_names(cluster).iter().map(String::as_str));
        let range = |group: &Group| match group.nodes {
            1 => format!("`{}`", group.node_name(0)),
            n => format!("`{}` to `{}`", group.node_name(0), group.node_name(n - 1)),
        };
        let groups: Vec<String> = cluster.groups.iter().take(8).map(range).collect();
        let help = format!("names are {}", groups.join(", "));
        value.error_with_help(message, label.unwrap_or_default(), help);
        None
    }

    fn read_map(&self, value: &Value<'_>, rules: PickRules) -> Option<(Selector, ResolvedValue)> {
        let errors_before = value.cx.error_count();
        let mut fields = value.fields(&[SELECTOR], "a selector")?;
        let picked = fields.read("picked", |name| self.picked(name, rules));
        let conditions = conditions(&mut fields);
        let pick = fields.read("pick", pick);
        let repick = fields.optional::<bool>("repick");
        if repick.is_some() && !fields.has("pick") {
            let at = value.with_span(fields.at_key("repick").span);
            at.error("`repick` without `pick`", "nothing is drawn here");
        }
        if let Some(name) = fields.optional::<String>("as")
            && (pick.is_none() || rules != PickRules::Named || name.is_empty())
        {
            let at = value.with_span(fields.at_key("as").span);
            let help = "`as` names what the `pick` of a `nodes:` selector drew";
            at.error_with_help("`as` has nothing to name here", "", help);
        }
        let at_pick = value.with_span(fields.at("pick").span);
        if rules == PickRules::Forbidden && pick.is_some() {
            at_pick.error("no random pick here", "these nodes are the same throughout");
        }
        self.check_labels(&fields);
        if value.cx.error_count() > errors_before {
            return None;
        }
        if fields.resolved.is_empty() {
            return value.reject("an empty selector", "write `all` for everybody");
        }
        let candidates = match picked {
            Some(entry) if conditions.is_empty() => Candidates::Picked(entry),
            Some(_) => {
                return value.reject("`picked` stands alone", "remove the other conditions");
            }
            None => Candidates::Set(self.matching(&fields, &conditions)?),
        };
        if let (Candidates::Set(set), Some(Pick::Count(n)), Some(_)) =
            (&candidates, pick, self.cluster)
            && n > set.len()
        {
            let plural = if set.len() == 1 { "" } else { "s" };
            let message = format!("cannot pick {n} of {} node{plural}", set.len());
            return at_pick.reject(message, format!("at most {}", set.len()));
        }
        let selector = Selector { candidates, pick, repick: repick.unwrap_or(false) };
        Some((selector, ResolvedValue::Map(fields.resolved)))
    }

    /// Reports keys that are neither words of a selector nor labels of any group.
    fn check_labels(&self, fields: &Fields<'_>) {
        if self.cluster.is_none() {
            return;
        }
        let own = SELECTOR.iter().map(|key| key.name);
        for pair in fields.pairs() {
            if !own.clone().any(|key| key == pair.key) && !self.has_label(&pair.key) {
                let valid = own.clone().chain(self.labels.iter().copied());
                let key = fields.value_of(pair).with_span(pair.key_span);
                key.unknown_word_error("no group has this label", &pair.key, valid);
            }
        }
    }

    /// The nodes that meet all conditions, each a key with the values it may have.
    fn matching(&self, fields: &Fields<'_>, conditions: &[(&str, Vec<&str>)]) -> Option<SlotSet> {
        let Some(cluster) = self.cluster else { return Some(SlotSet::range(0, 1)) };
        // If no node meets one condition alone, that condition is reported.
        for (key, wanted) in conditions {
            let mut values: Vec<&str> = Vec::new();
            for value in cluster.groups.iter().filter_map(|group| label_of(group, key)) {
                if !values.contains(&value) {
                    values.push(value);
                }
            }
            if let Some(value) = wanted.iter().find(|value| !values.contains(value)) {
                let what =
                    if *key == "group" { "no such group" } else { "no group has this value" };
                let message = format!("the selector matches nobody: {what}");
                fields.at(key).unknown_word_error(message, value, values);
                return None;
            }
        }
        let mut end = 0;
        let ranges = cluster.groups.iter().filter_map(|group| {
            end += group.nodes;
            let meets = |(key, values): &(&str, Vec<&str>)| {
                label_of(group, key).is_some_and(|value| values.contains(&value))
            };
            conditions.iter().all(meets).then_some((end - group.nodes, end))
        });
        let set = SlotSet::from_ranges(ranges);
        if set.is_empty() {
            let message = "the selector matches nobody: no group meets all conditions at once";
            return fields.whole.reject(message, "");
        }
        Some(set)
    }

    /// The entry whose pick has this name.
    fn picked(&self, value: &Value<'_>, rules: PickRules) -> Option<(EntryIndex, ResolvedValue)> {
        let name = String::read(value)?;
        if rules == PickRules::Forbidden {
            return value.reject("no random pick here", "these nodes are the same throughout");
        }
        if let Some(&entry) = self.picks.get(&name) {
            return Some((entry, name.resolved()));
        }
        let shown = spell::shorten(&name);
        let message = format!("no pick is called `{shown}`");
        if self.picks.is_empty() {
            return value.reject(message, format!("name one with `as: {shown}`"));
        }
        value.unknown_word_error(message, &name, self.picks.keys().map(String::as_str));
        None
    }
}

/// The conditions on group and labels, in file order: each a key with the values it may have.
fn conditions<'t>(fields: &mut Fields<'t>) -> Vec<(&'t str, Vec<&'t str>)> {
    let mut conditions = Vec::new();
    for pair in fields.pairs() {
        let key = pair.key.as_str();
        if key != "group" && RESERVED.contains(&key) {
            continue;
        }
        let value = fields.value_of(pair);
        let texts: Option<Vec<&str>> = value.one_or_more().map(|item| item.node.text()).collect();
        let Some(texts) = texts.filter(|texts| !texts.is_empty()) else {
            value.expected::<()>("a text or several, such as `[east, west]`");
            continue;
        };
        let mut resolved_items: Vec<ResolvedValue> =
            texts.iter().map(|text| ResolvedValue::Text((*text).to_owned())).collect();
        fields.put(
            key,
            if resolved_items.len() == 1 {
                resolved_items.remove(0)
            } else {
                ResolvedValue::List(resolved_items)
            },
        );
        conditions.push((key, texts));
    }
    conditions
}

fn pick(value: &Value<'_>) -> Option<(Pick, ResolvedValue)> {
    let text = value.node.text().unwrap_or_default();
    if !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit()) {
        let count = u64::read(value)?;
        return match u32::try_from(count) {
            Ok(0) => value.reject("the selector matches nobody", "pick at least 1"),
            Ok(n) => Some((Pick::Count(n), count.resolved())),
            Err(_) => value.reject("the number is too large", ""),
        };
    }
    if !text.ends_with('%') && !text.contains('.') {
        return value.expected("a number of nodes or a share such as `5%`");
    }
    let Share(share) = Share::read(value)?;
    // Rounded up, so that a share above 0 never becomes 0. The small term absorbs the error of
    // binary fractions: 5 % stay 50 000 parts.
    let ppm = (share * 1e6 - 1e-6).ceil() as u32;
    if ppm == 0 {
        return value.reject("the selector matches nobody", "pick more than 0%");
    }
    Some((Pick::PartsPerMillion(ppm), Share(f64::from(ppm) / 1e6).resolved()))
}

/// A group's value for a condition's key: its name, or that of a label.
fn label_of<'g>(group: &'g Group, key: &str) -> Option<&'g str> {
    if key == "group" {
        return Some(&group.name);
    }
    group.labels.iter().find(|(label, _)| label == key).map(|(_, value)| value.as_str())
}

/// The index of the node with a name in a group. Indices in names are padded with zeros to the
/// width of the largest. `any_width` accepts another width: with `--nodes` the group may have
/// another size than the file says.
pub(crate) fn index_in(group: &Group, name: &str, any_width: bool) -> Option<u32> {
    let Some((prefix, suffix)) = group.names.split_once("{index}") else {
        return (group.nodes == 1 && group.node_name(0) == name).then_some(0);
    };
    let [prefix, suffix] = [prefix, suffix].map(|part| part.replace("{group}", &group.name));
    let digits = name.strip_prefix(&prefix)?.strip_suffix(&suffix)?;
    let index = digits.parse().ok().filter(|&index| index < group.nodes)?;
    let exact = || group.node_name(index) == name;
    (digits.bytes().all(|b| b.is_ascii_digit()) && (any_width || exact())).then_some(index)
}

/// Some 500 node names, among which the nearest to a misspelt one is searched; in small clusters
/// all names.
fn known_names(cluster: &Cluster) -> Vec<String> {
    const MAX: usize = 500;
    let per_group = (MAX / cluster.groups.len().max(1)) as u32 + 1;
    let names = |g: &Group| (0..g.nodes.min(per_group)).map(|i| g.node_name(i)).collect::<Vec<_>>();
    cluster.groups.iter().take(MAX).flat_map(names).collect()
}
