//! Reads selectors: node names, lists, `all`, groups, labels and random picks.

use std::collections::BTreeMap;

use wavetank_applications::Config;
use wavetank_sim_core::{
    Slot,
    plan::{Candidates, Cluster, EntryIndex, Group, Pick, RealNames, Role, Selector, SlotSet},
};

use crate::{
    keys::{Key, ValueType, keys},
    read::{Fields, Scalar, Share, Value},
    resolved::ResolvedValue,
    spell,
    yaml::NodeKind,
};

/// Selector keywords, which cannot be used as label names.
pub(crate) const RESERVED: &[&str] =
    &["group", "pick", "repick", "as", "picked", "nodes", "all", "rest"];

/// Help for a real agent in an action that cannot control it.
const ONLY_NETWORK_FAULTS: &str = "only network faults and `await-join` apply to real agents";

/// The keys of a selector; all other keys are labels.
pub(crate) const SELECTOR: &[Key] = keys! {
    "group": ValueType::Definition("scalars"), "Group name, or a list of names.";
    "nodes": ValueType::Word(&["all", "servers", "clients", "leader", "followers", "holder"]), "Nodes to pick from or to filter by group and labels. All words but `all` require Consul or Nomad servers. `holder` selects the holders of locks.";
    "pick": ValueType::Definition("pick"), "Number or percentage of matching nodes to pick at random.";
    "repick" default "false": ValueType::Flag, "Picks again on each repetition, from the running nodes (for `join`, the stopped nodes).";
    "as": ValueType::Text(""), "Name for the picked nodes, for use with `picked`.";
    "picked": ValueType::Text(""), "Nodes that another event picked under this name.";
};

/// The nodes, labels and picks that a selector can refer to.
#[derive(Default)]
pub(crate) struct SelectorScope<'a> {
    /// `None` if the `cluster` section has errors, in which case names are not checked.
    pub cluster: Option<&'a Cluster>,
    /// The groups that selectors can match, which are the cluster's first.
    pub groups: &'a [Group],
    /// Timeline events by pick name.
    pub picks: BTreeMap<String, EntryIndex>,
    /// Labels of any group, sorted.
    labels: Vec<&'a str>,
}

/// Whether a selector may have a random pick (`pick`).
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum PickRules {
    /// Picks are allowed and can be named with `as`.
    Named,
    /// Picks are allowed but cannot be named.
    Unnamed,
    /// Picks are not allowed. The selector must match the same nodes in every run.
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
    /// Creates a scope without real agents. `picks` maps pick names to timeline events.
    pub fn new(cluster: Option<&'a Cluster>, picks: BTreeMap<String, EntryIndex>) -> Self {
        let groups = cluster.map_or(&[][..], |c| &c.groups);
        let all = groups.iter().flat_map(|g| g.labels.iter().map(|(k, _)| k.as_str()));
        let mut labels: Vec<&str> = all.collect();
        labels.sort_unstable();
        labels.dedup();
        let groups = &groups[..groups.partition_point(|group| group.real.is_none())];
        Self { cluster, groups, picks, labels }
    }

    /// Returns a scope in which selectors also match real agents.
    pub fn with_real_agents(&self) -> Self {
        let groups = self.cluster.map_or(&[][..], |cluster| &cluster.groups);
        Self { groups, picks: self.picks.clone(), labels: self.labels.clone(), ..*self }
    }

    /// Returns a scope in which selectors also match the real agents whose names are known.
    pub fn with_listed_agents(&self) -> Self {
        let mut scope = self.with_real_agents();
        let known = scope.groups.partition_point(|group| group.real != Some(RealNames::Any));
        scope.groups = &scope.groups[..known];
        scope
    }

    /// Whether any group has this label.
    pub fn has_label(&self, label: &str) -> bool {
        self.labels.binary_search(&label).is_ok()
    }

    /// The slots of all groups, whether or not they run.
    pub fn all_slots(&self) -> SlotSet {
        SlotSet::range(0, self.groups.iter().map(|group| group.nodes).sum::<u32>().max(1))
    }

    /// Returns each group that a selector can match, with its config and the matching nodes.
    pub fn groups_of(&self, who: &Selector) -> Vec<(&'a Group, &'a Config, SlotSet)> {
        let Some(cluster) = self.cluster else { return Vec::new() };
        let mut end = 0;
        let groups = self.groups.iter().map(|group| {
            let first = end;
            end += group.nodes;
            let nodes = match &who.candidates {
                Candidates::Set(set) | Candidates::Role(_, set) => {
                    set.intersection(&SlotSet::range(first, end))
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
            NodeKind::Scalar { text, .. } if self.is_keyword(text) => {
                let (candidates, resolved) = self.keyword(value, rules)?;
                return Some((Selector { candidates, pick: None, repick: false }, resolved));
            }
            NodeKind::Scalar { text, .. } if text == "rest" => {
                let message = "`rest` is not allowed here";
                return value.reject(message, "only valid in `partition: {groups: [...]}`");
            }
            NodeKind::Scalar { text, .. } => {
                let slot = self.slot_named(value)?;
                (SlotSet::from_slots([slot]), ResolvedValue::Text(self.name(slot, text)))
            }
            NodeKind::List(items) if items.is_empty() => {
                return value.reject("selector matches no nodes", "this list is empty");
            }
            NodeKind::List(_) => {
                // Read all items before returning `None`, so that every problem is reported.
                let one = |item: Value<'_>| match item.node.kind {
                    NodeKind::Scalar { .. } | NodeKind::Map(_) => self.read_fixed(&item),
                    NodeKind::List(_) | NodeKind::Null => {
                        item.expected("a node name or a selector such as `{zone: east}`")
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

    /// Returns whether a word selects servers or clients. Without servers, a node may have this name.
    fn is_keyword(&self, text: &str) -> bool {
        let is_name = |cluster: &Cluster| {
            cluster.servers.is_none()
                && cluster.groups.iter().any(|g| index_in(g, text, false).is_some())
        };
        matches!(text, "servers" | "clients" | "leader" | "followers" | "holder")
            && !self.cluster.is_some_and(is_name)
    }

    /// Reads `all`, `servers`, `clients`, `leader`, `followers` or `holder`.
    fn keyword(&self, value: &Value<'_>, rules: PickRules) -> Option<(Candidates, ResolvedValue)> {
        let word = value
            .word(
                ["all", "servers", "clients", "leader", "followers", "holder"]
                    .map(|word| (word, ())),
            )?
            .0;
        let servers = match self.cluster.map(|cluster| &cluster.servers) {
            Some(Some(servers)) => servers.slots.clone(),
            Some(None) if word != "all" => {
                let help = "add `consul: {servers: 3}` or `nomad: {servers: 3}` to `cluster`";
                return value.reject(format!("`{word}` requires servers"), help);
            }
            _ => SlotSet::default(),
        };
        let candidates = match word {
            "all" => Candidates::Set(self.all_slots()),
            "servers" if self.cluster.is_some() => Candidates::Set(servers),
            "servers" | "clients" => Candidates::Set(self.all_slots().minus(&servers)),
            _ if rules == PickRules::Forbidden => {
                return value.reject(
                    format!("`{word}` is not allowed here"),
                    "expected a fixed set of nodes",
                );
            }
            "holder"
                if self.cluster.is_some_and(|cluster| {
                    cluster.servers.iter().all(|servers| servers.applications.contenders.is_empty())
                }) =>
            {
                return value.reject(
                    "`holder` requires a lock",
                    "define one under the top-level key `locks`",
                );
            }
            "holder" => Candidates::Role(Role::Holder(None), self.all_slots()),
            "leader" => Candidates::Role(Role::Leader, servers),
            _ => Candidates::Role(Role::Followers, servers),
        };
        if candidates == Candidates::Set(SlotSet::default()) {
            return value.reject("selector matches no nodes", "all nodes are servers");
        }
        Some((candidates, ResolvedValue::Plain(word.to_owned())))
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
                let slot = Slot(first + index);
                if group.real.is_some() && !self.all_slots().contains(slot) {
                    return value.reject(format!("`{name}` is a real agent"), ONLY_NETWORK_FAULTS);
                }
                return Some(slot);
            }
            first += group.nodes;
        }
        let shown = spell::shorten(name);
        let message = format!("unknown node `{shown}`");
        if let Some(group) = cluster.groups.iter().find(|g| g.name == name) {
            let label = format!("use `{{group: {}}}` to select the whole group", group.name);
            return value.reject(message, label);
        }
        if !name.is_empty() && name.bytes().all(|b| b.is_ascii_digit()) {
            return value
                .reject(message, format!("use `{{pick: {shown}}}` to pick nodes at random"));
        }
        let label = spell::suggestion(name, known_names(cluster).iter().map(String::as_str));
        let range = |group: &Group| match group.nodes {
            1 => format!("`{}`", group.node_name(0)),
            n => format!("`{}` to `{}`", group.node_name(0), group.node_name(n - 1)),
        };
        let groups: Vec<String> = cluster.groups.iter().take(8).map(range).collect();
        let help = format!("node names are {}", groups.join(", "));
        value.error_with_help(message, label.unwrap_or_default(), help);
        None
    }

    fn read_map(&self, value: &Value<'_>, rules: PickRules) -> Option<(Selector, ResolvedValue)> {
        let errors_before = value.cx.error_count();
        let mut fields = value.fields(&[SELECTOR], "a selector")?;
        let picked = fields.read("picked", |name| self.picked(name, rules));
        let keyword = fields.read("nodes", |word| self.keyword(word, rules));
        let conditions = conditions(&mut fields);
        let pick = fields.read("pick", pick);
        let repick = fields.optional::<bool>("repick");
        if repick.is_some() && !fields.has("pick") {
            let at = value.with_span(fields.at_key("repick").span);
            at.error("`repick` requires `pick`", "add `pick` or remove this key");
        }
        if let Some(name) = fields.optional::<String>("as")
            && (pick.is_none() || rules != PickRules::Named || name.is_empty())
        {
            let at = value.with_span(fields.at_key("as").span);
            let help =
                "`as` takes a non-empty name and requires `pick` in an action's `nodes` selector";
            at.error_with_help("invalid use of `as`", "", help);
        }
        let at_pick = value.with_span(fields.at("pick").span);
        if rules == PickRules::Forbidden && pick.is_some() {
            at_pick.error("random picks are not allowed here", "expected a fixed set of nodes");
        }
        self.check_labels(&fields);
        if value.cx.error_count() > errors_before {
            return None;
        }
        if fields.resolved.is_empty() {
            return value.reject("empty selector", "use `all` to select all nodes");
        }
        let mut candidates = match (picked, keyword) {
            (Some(entry), None) if conditions.is_empty() => Candidates::Picked(entry),
            (None, Some(candidates)) if conditions.is_empty() => candidates,
            (None, Some(Candidates::Role(role, among))) => {
                Candidates::Role(role, self.matching_among(&fields, &conditions, &among)?)
            }
            (None, Some(Candidates::Set(among))) => {
                Candidates::Set(self.matching_among(&fields, &conditions, &among)?)
            }
            (Some(_), _) | (_, Some(Candidates::Picked(_))) => {
                return value.reject(
                    "`picked` cannot be combined with `nodes`, `group` or labels",
                    "remove the other conditions",
                );
            }
            (None, None) => Candidates::Set(self.matching(&fields, &conditions)?),
        };
        // A slot for a real agent may be vacant, so a pick prefers simulated nodes.
        if let (Candidates::Set(set), Some(_), Some(cluster)) =
            (&mut candidates, pick, self.cluster)
            && !set.is_within(&cluster.real_slots())
        {
            *set = set.minus(&cluster.real_slots());
        }
        if let (Candidates::Set(set), Some(Pick::Count(n)), Some(_)) =
            (&candidates, pick, self.cluster)
            && n > set.len()
        {
            let plural = if set.len() == 1 { "" } else { "s" };
            let message = format!("cannot pick {n} of {} node{plural}", set.len());
            return at_pick.reject(message, format!("must be at most {}", set.len()));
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
                key.unknown_word_error("unknown label", &pair.key, valid);
            }
        }
    }

    /// Returns the nodes in a set that meet all conditions.
    fn matching_among(
        &self,
        fields: &Fields<'_>,
        conditions: &[(&str, Vec<&str>)],
        among: &SlotSet,
    ) -> Option<SlotSet> {
        let set = self.matching(fields, conditions)?.intersection(among);
        if set.is_empty() && self.cluster.is_some() {
            return fields
                .whole
                .reject("selector matches no nodes", "none meets all of the conditions");
        }
        Some(set)
    }

    /// Returns the nodes that meet all conditions. A condition is a key and its allowed values.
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
                    if *key == "group" { "unknown group" } else { "no group has this label value" };
                let message = format!("selector matches no nodes: {what}");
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
            let message = "selector matches no nodes: no group meets all of the conditions";
            return fields.whole.reject(message, "");
        }
        let set = set.intersection(&self.all_slots());
        if set.is_empty() {
            return fields.whole.reject("selector matches only real agents", ONLY_NETWORK_FAULTS);
        }
        Some(set)
    }

    /// Returns the event that defines the named pick.
    fn picked(&self, value: &Value<'_>, rules: PickRules) -> Option<(EntryIndex, ResolvedValue)> {
        let name = String::read(value)?;
        if rules == PickRules::Forbidden {
            return value
                .reject("random picks are not allowed here", "expected a fixed set of nodes");
        }
        if let Some(&entry) = self.picks.get(&name) {
            return Some((entry, name.resolved()));
        }
        let shown = spell::shorten(&name);
        let message = format!("unknown pick `{shown}`");
        if self.picks.is_empty() {
            return value.reject(message, format!("add `as: {shown}` to an earlier `pick`"));
        }
        value.unknown_word_error(message, &name, self.picks.keys().map(String::as_str));
        None
    }
}

/// Reads the group and label conditions in file order, each as a key and its allowed values.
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
            value.expected::<()>("a string or a list such as `[east, west]`");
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
            Ok(0) => value.reject("selector matches no nodes", "pick at least 1"),
            Ok(n) => Some((Pick::Count(n), count.resolved())),
            Err(_) => value.reject("number too large", ""),
        };
    }
    if !text.ends_with('%') && !text.contains('.') {
        return value.expected("a node count or a percentage such as `5%`");
    }
    let Share(share) = Share::read(value)?;
    // Round up, so that a positive fraction never becomes 0. The epsilon absorbs floating-point
    // error, so that 5% is exactly 50,000 ppm.
    let ppm = (share * 1e6 - 1e-6).ceil() as u32;
    if ppm == 0 {
        return value.reject("selector matches no nodes", "pick more than 0%");
    }
    Some((Pick::PartsPerMillion(ppm), Share(f64::from(ppm) / 1e6).resolved()))
}

/// Returns the group's name for the key `group`, and otherwise the value of the label `key`.
fn label_of<'g>(group: &'g Group, key: &str) -> Option<&'g str> {
    if key == "group" { Some(&group.name) } else { group.label(key) }
}

/// Returns the index of the named node in a group. Indices are zero-padded to the width of the
/// largest. `any_width` accepts any padding, because `--nodes` can resize the group.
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

/// Returns up to about 500 node names as candidates for spelling suggestions.
fn known_names(cluster: &Cluster) -> Vec<String> {
    const MAX: usize = 500;
    let per_group = (MAX / cluster.groups.len().max(1)) as u32 + 1;
    let names = |g: &Group| (0..g.nodes.min(per_group)).map(|i| g.node_name(i)).collect::<Vec<_>>();
    cluster.groups.iter().take(MAX).flat_map(names).collect()
}
