//! Reads the `timeline` section: each event's time, repetition and action.

use std::collections::BTreeMap;

use petgraph::{algo::kosaraju_scc, graph::DiGraph};
use wavetank_protocol::Nanos;
use wavetank_sim_core::plan::{
    Action, Entry, EntryIndex, Repeat, RepeatInterval, RepeatLimit, When,
};

use super::{
    actions::{self, ActionSpec, Deferred},
    selector::SelectorScope,
    snapshots,
};
use crate::{
    keys::{COUNT, DURATION, DURATION_OR_RANGE, Key, ValueType, keys},
    read::{Duration, Fields, Scalar, Value},
    resolved::ResolvedValue,
    spell,
    units::write_duration,
    yaml::{Node, NodeKind, Pair},
};

/// Maximum number of events. Event indices must fit in 16 bits.
const MAX_ENTRIES: usize = 10_000;

/// An event's keys other than its action.
pub(crate) const ENTRY: &[Key] = keys! {
    "at" required "10s": DURATION_OR_RANGE, "Time of the event, or `{from, to}` for a random time in that range. Set either `at` or `after`.";
    "after": ValueType::Map(&[AFTER]), "Triggers the event after another event.";
    "for" otherwise "rest of the run": DURATION, "How long a condition lasts.";
    "every" otherwise "once": ValueType::Definition("every"), "Repeat interval. `{mean: 30s}` uses random intervals (a Poisson process).";
    "times" otherwise "unlimited": COUNT, "Total number of occurrences.";
    "until" otherwise "end of the run": DURATION, "Time after which the event stops repeating.";
    "id" otherwise "`ACTION-N`": ValueType::Text(ID_PATTERN), "Name for use in reports, `after` and `--set`. The default numbers the events of each action, as in `crash-1`.";
};

pub(crate) const AFTER: &[Key] = keys! {
    "event" required "ID": ValueType::Text(""), "`id` of the event to wait for.";
    "known": ValueType::Word(&["all", "none"]), "`all` waits until the change reaches all live, reachable nodes. `none` waits only for the event to occur.";
    "delay" default "0s": DURATION_OR_RANGE, "Additional delay, or `{from, to}` for a random delay.";
};

pub(crate) const RANGE: &[Key] = keys! {
    "from" required "10s": DURATION, "Start of the range.";
    "to" required "20s": DURATION, "End of the range.";
};

pub(crate) const POISSON: &[Key] =
    keys! { "mean" required "30s": DURATION, "Mean time between occurrences."; };

/// Letters, digits, `_` and `-`: none of the other ASCII characters.
const ID_PATTERN: &str = r"^[^\x00-,./:-@\[-^`{-\x7f]+$";

/// Event ids and pick names, collected up front so that events can refer to each other.
#[derive(Default)]
pub(crate) struct EntryNames {
    /// Event ids, explicit or generated.
    pub ids: Vec<String>,
    /// Events by id.
    pub by_id: BTreeMap<String, EntryIndex>,
    /// Events by pick name.
    pub picks: BTreeMap<String, EntryIndex>,
}

/// Returns the first key in an event that is an action.
pub(super) fn action_of(pairs: &[Pair]) -> Option<(&Pair, &'static ActionSpec)> {
    pairs.iter().find_map(|p| actions::get(&p.key).map(|v| (p, v)))
}

/// Returns each list item's `id` or `name`. The fallback is `ACTION-N`, where N counts the events
/// with that action.
pub(crate) fn item_names(items: &[Node]) -> Vec<String> {
    let mut count: BTreeMap<&str, u32> = BTreeMap::new();
    let name = |item: &Node| {
        let action = action_of(item.pairs()).map_or("entry", |(_, action)| action.name);
        let n = count.entry(action).or_default();
        *n += 1;
        let given = item.get("id").or_else(|| item.get("name")).and_then(Node::text);
        given.map_or_else(|| format!("{action}-{n}"), str::to_owned)
    };
    items.iter().map(name).collect()
}

/// Collects event ids and pick names, and reports duplicates.
pub(crate) fn names(timeline: &Value<'_>) -> EntryNames {
    let NodeKind::List(entries) = &timeline.node.kind else { return EntryNames::default() };
    let entries = &entries[..entries.len().min(MAX_ENTRIES)];
    let mut names = EntryNames { ids: item_names(entries), ..EntryNames::default() };
    for (i, (entry, id)) in entries.iter().zip(&names.ids).enumerate() {
        let index = i as EntryIndex;
        let twice = |what: &str, name: &str, at: &Node, first: EntryIndex| {
            let message = format!("duplicate {what} `{}`", spell::shorten(name));
            let label = format!("first used in `timeline[{first}]`");
            timeline.item(i, entry).with_span(at.span).error(message, label);
        };
        match names.by_id.get(id) {
            Some(first) => twice("event id", id, entry.get("id").unwrap_or(entry), *first),
            None => {
                names.by_id.insert(id.clone(), index);
            }
        }
        let who = action_of(entry.pairs()).and_then(|(action, _)| action.value.get("nodes"));
        if let Some(pick) = who.and_then(|who| who.get("as"))
            && let Some(name) = pick.text()
            && let Some(first) = names.picks.insert(name.to_owned(), index)
        {
            twice("pick name", name, pick, first);
        }
    }
    names
}

/// The parts of the scenario that are needed to read an event.
pub(crate) struct TimelineContext<'a, 'c> {
    pub scope: &'a SelectorScope<'c>,
    /// The scope of the actions that can select real agents.
    pub network_scope: &'a SelectorScope<'c>,
    pub names: &'a EntryNames,
    /// The run's simulated duration, or the maximum if the file has no valid one.
    pub duration: Nanos,
}

/// Reads the section.
pub(crate) fn read(
    timeline: &Value<'_>,
    context: &TimelineContext<'_, '_>,
) -> (Vec<(Entry, Deferred)>, Vec<ResolvedValue>) {
    let list = timeline.items("a list of events such as `{at: 10s, crash: a-03}`");
    if list.len() > MAX_ENTRIES {
        let message = format!("too many events (limit: {MAX_ENTRIES})");
        timeline.error(message, "use `every` and `times` to repeat an event");
        return Default::default();
    }
    let read = |(i, node)| entry(&timeline.item(i, node), i, context);
    let (entries, resolved_items): (Vec<_>, Vec<_>) =
        list.iter().enumerate().filter_map(read).unzip();
    if entries.len() == list.len() {
        let errors_before = timeline.cx.error_count();
        check_order(timeline, list, &entries);
        if timeline.cx.error_count() == errors_before {
            check_times(timeline, list, &entries, context.duration);
        }
        snapshots::check(timeline, list, &entries, context.scope);
        warn_ineffective_repetitions(timeline, list, &entries);
    }
    (entries, resolved_items)
}

fn entry(
    value: &Value<'_>,
    index: usize,
    context: &TimelineContext<'_, '_>,
) -> Option<((Entry, Deferred), ResolvedValue)> {
    let errors_before = value.cx.error_count();
    let mut fields = value.fields(&[ENTRY], "an event such as `{at: 10s, crash: a-03}`")?;
    let found = action_of(fields.pairs());
    let id = context.names.ids.get(index).cloned().unwrap_or_default();
    if let Some(given) = fields.value("id")
        && let Some(id) = String::read(&given)
        && (id.is_empty() || !id.chars().all(|c| c.is_alphanumeric() || matches!(c, '-' | '_')))
    {
        given.error("invalid id: only letters, digits, `-` and `_` are allowed", "");
    }
    fields.put("id", id.resolved());
    let when = when(&mut fields, context, index);
    let repeat = repeat(&mut fields, context, when);
    let duration = fields.optional::<Duration>("for");
    if duration == Some(Duration(0)) {
        fields.at("for").error("duration must be greater than 0", "use a duration such as `1s`");
    }
    let action = found.and_then(|(pair, spec)| {
        check_single_action(&fields, pair);
        if duration.is_some() && !spec.duration_error_help.is_empty() {
            let message = format!("`{}` does not support `for`", spec.name);
            fields.at_key("for").error_with_help(message, "", spec.duration_error_help);
        }
        let scope = if spec.selects_real_agents { context.network_scope } else { context.scope };
        let (action, resolved) = actions::read(&fields.at_key(spec.name), spec, scope)?;
        fields.put(spec.name, resolved);
        Some(action)
    });
    // An unknown key is probably a misspelled action, and is reported separately.
    let is_known = |given: &Pair| ENTRY.iter().any(|key| key.name == given.key);
    if found.is_none() && fields.pairs().iter().all(is_known) {
        let help = format!("add one of {}", spell::list(actions::all().map(|v| v.name)));
        value.error_with_help("event has no action", "", help);
    }
    fields.allow(actions::all().map(|spec| spec.name));
    let resolved = fields.close();
    if value.cx.error_count() > errors_before {
        return None;
    }
    let (action, deferred) = action?;
    let line = value.cx.texts.line(found?.0.key_span);
    let duration = duration.map(|Duration(t)| t);
    Some(((Entry { id, line, when: when?, repeat, duration, action }, deferred), resolved))
}

/// Reports every action in an event after the first.
fn check_single_action(fields: &Fields<'_>, first: &Pair) {
    for pair in fields.pairs() {
        if actions::get(&pair.key).is_some() && pair.key != first.key {
            let message =
                format!("event has more than one action: `{}` and `{}`", first.key, pair.key);
            fields
                .whole
                .with_span(pair.key_span)
                .error(message, "move this action to its own event");
        }
    }
}

fn when(fields: &mut Fields<'_>, context: &TimelineContext<'_, '_>, index: usize) -> Option<When> {
    match (fields.value("at"), fields.value("after")) {
        (Some(at), None) => {
            let (from, to) = fields.read("at", time_range)?;
            if to >= context.duration {
                let end = write_duration(context.duration);
                let help = format!("increase `duration` to more than {}", write_duration(to));
                at.error_with_help(
                    format!("event must occur before the run ends at {end}"),
                    "",
                    help,
                );
                return None;
            }
            Some(if from == to { When::At(from) } else { When::Between(from, to) })
        }
        (None, Some(_)) => fields.read("after", |after| after_entry(after, context, index)),
        (Some(_), Some(after)) => {
            fields.conflict(after.span, "`at` and `after` are mutually exclusive")
        }
        (None, None) => {
            fields.missing("at");
            None
        }
    }
}

/// Reads a time, or a range to sample a time from.
pub(super) fn time_range(value: &Value<'_>) -> Option<((Nanos, Nanos), ResolvedValue)> {
    if !value.is_map() {
        let time = Duration::read(value)?;
        return Some(((time.0, time.0), time.resolved()));
    }
    let mut fields = value.fields(&[RANGE], "a range")?;
    let [from, to] = ["from", "to"].map(|key| fields.required::<Duration>(key));
    let at_to = value.with_span(fields.at("to").span);
    let resolved = fields.close();
    let (from, to) = (from?.0, to?.0);
    if to < from {
        return at_to.reject("`to` is before `from`", "swap them");
    }
    Some(((from, to), resolved))
}

/// Reads an optional time or range, defaulting to 0.
pub(super) fn time_range_or_zero(
    fields: &mut Fields<'_>,
    key: &'static str,
) -> Option<(Nanos, Nanos)> {
    if fields.has(key) {
        return fields.read(key, time_range);
    }
    fields.put(key, Duration(0).resolved());
    Some((0, 0))
}

fn after_entry(
    value: &Value<'_>,
    context: &TimelineContext<'_, '_>,
    index: usize,
) -> Option<(When, ResolvedValue)> {
    let mut after = value.fields(&[AFTER], "a map such as `{event: ID, delay: 5s}`")?;
    let event = after.required::<String>("event");
    let known = after.word("known", [true, false]);
    let delay = time_range_or_zero(&mut after, "delay");
    let at = after.at("event");
    let resolved = after.close();
    let event = event?;
    let Some(&entry) = context.names.by_id.get(&event) else {
        let message = format!("unknown event id `{}`", spell::shorten(&event));
        let ids = context.names.ids.iter().enumerate().filter(|(i, _)| *i != index);
        at.unknown_word_error(message, &event, ids.map(|(_, id)| id.as_str()));
        return None;
    };
    if usize::from(entry) == index {
        return at.reject("event cannot wait for itself", "use the id of another event");
    }
    Some((When::After { entry, known, delay: delay? }, resolved))
}

fn repeat(
    fields: &mut Fields<'_>,
    context: &TimelineContext<'_, '_>,
    when: Option<When>,
) -> Option<Repeat> {
    let every = fields.read("every", interval);
    let (times, until) = (fields.optional::<u64>("times"), fields.optional::<Duration>("until"));
    if !fields.has("every") {
        for key in ["times", "until"] {
            if fields.has(key) {
                let message = format!("`{key}` requires `every`");
                fields.at_key(key).error(message, "add `every: 10s`");
            }
        }
        return None;
    }
    let limit = match (times, until) {
        (Some(_), Some(_)) => {
            let at = fields.at_key("until").span;
            return fields.conflict(at, "`times` and `until` are mutually exclusive");
        }
        (Some(times), None) => RepeatLimit::Times(times as u32),
        (None, Some(Duration(until))) => RepeatLimit::Until(until),
        (None, None) => RepeatLimit::End,
    };
    let every = every?;
    let first = match when {
        Some(When::At(at) | When::Between(at, _)) => at,
        _ => 0,
    };
    match (every, limit) {
        (RepeatInterval::Fixed(every), RepeatLimit::Times(n)) => {
            let last = u128::from(first) + u128::from(every) * u128::from(n - 1);
            if last >= u128::from(context.duration) {
                let message = format!("the run ends before all {n} occurrences");
                fields.at("times").warn(message, "increase `duration`");
            }
        }
        (_, RepeatLimit::Until(until)) if until < first => {
            let message = "`until` is before the first occurrence";
            fields
                .at("until")
                .error(message, format!("the event first occurs at {}", write_duration(first)));
        }
        _ => {}
    }
    Some(Repeat { every, limit })
}

fn interval(value: &Value<'_>) -> Option<(RepeatInterval, ResolvedValue)> {
    let (interval, Duration(mean), resolved) = if value.is_map() {
        let mut fields = value.fields(&[POISSON], "a map")?;
        let mean = fields.required::<Duration>("mean");
        let resolved = fields.close();
        (RepeatInterval::Poisson(mean?.0), mean?, resolved)
    } else {
        let time = Duration::read(value)?;
        (RepeatInterval::Fixed(time.0), time, time.resolved())
    };
    if mean == 0 {
        return value.reject("interval must be greater than 0", "use a duration such as `10s`");
    }
    Some((interval, resolved))
}

/// Reports circular dependencies, and `known: all` on events whose dissemination is not tracked.
fn check_order(timeline: &Value<'_>, list: &[Node], entries: &[(Entry, Deferred)]) {
    let mut order = DiGraph::<(), ()>::new();
    for (i, (entry, deferred)) in entries.iter().enumerate() {
        let mut needed = deferred.picks.clone();
        if let When::After { entry: event, known, .. } = entry.when {
            needed.push(event);
            let event = usize::from(event);
            let is_local = |(_, action): (&Pair, &ActionSpec)| !action.is_gossiped;
            if known && action_of(list[event].pairs()).is_some_and(is_local) {
                let at = list[i].get("after").unwrap_or(&list[i]);
                let at = Value { path: format!("timeline[{i}].after"), ..timeline.with(at) };
                let message = format!(
                    "cannot wait for `{}` to reach all nodes because its dissemination is not tracked",
                    entries[event].0.id
                );
                at.error(message, "add `known: none` to wait only for the event to occur");
            }
        }
        order.extend_with_edges(needed.into_iter().map(|to| (i as u32, u32::from(to))));
    }
    let mut component_of = vec![0; entries.len()];
    for (n, component) in kosaraju_scc(&order).into_iter().enumerate() {
        for node in component {
            component_of[node.index()] = n;
        }
    }
    // Every cycle has an edge to the same or an earlier event. Report only those edges.
    for edge in order.raw_edges() {
        let (from, to) = (edge.source().index(), edge.target().index());
        if to <= from && component_of[from] == component_of[to] {
            let message =
                format!("circular dependency between this event and `{}`", entries[to].0.id);
            timeline.item(from, &list[from]).error(message, "these events wait for each other");
        }
    }
}

/// Reports `after` events that cannot occur before the run ends, and events that use a pick before
/// it is made.
fn check_times(
    timeline: &Value<'_>,
    list: &[Node],
    entries: &[(Entry, Deferred)],
    duration: Nanos,
) {
    for (i, (entry, deferred)) in entries.iter().enumerate() {
        let item = timeline.item(i, &list[i]);
        let first = earliest_time(entries, i);
        if let Some(after) = list[i].pair("after")
            && first >= duration
        {
            let message =
                format!("event must occur before the run ends at {}", write_duration(duration));
            let help = format!("increase `duration` to more than {}", write_duration(first));
            item.value_of(after).error_with_help(message, "", help);
        }
        let (When::At(last) | When::Between(_, last)) = entry.when else { continue };
        let picks_later = |&&other: &&EntryIndex| {
            (earliest_time(entries, other.into()), usize::from(other)) > (last, i)
        };
        if entry.repeat.is_none()
            && let Some(&other) = deferred.picks.iter().find(picks_later)
            && let Some((action, _)) = action_of(list[i].pairs())
        {
            let id = &entries[usize::from(other)].0.id;
            let message = format!("selector matches no nodes: `{id}` has not picked any yet");
            item.value_of(action).error(message, "schedule this event after the pick");
        }
    }
}

/// Warns about repeated events whose picked nodes are already crashed or running after the first
/// occurrence.
fn warn_ineffective_repetitions(
    timeline: &Value<'_>,
    list: &[Node],
    entries: &[(Entry, Deferred)],
) {
    let has = |test: fn(&Action) -> bool| entries.iter().any(|(entry, _)| test(&entry.action));
    let starts_any = has(Action::starts_processes);
    let stops_any = has(|action| {
        matches!(action, Action::Crash { .. } | Action::Leave { .. } | Action::Scale { .. })
    });
    for (i, (entry, _)) in entries.iter().enumerate() {
        let (who, is_undone) = match &entry.action {
            Action::Crash { who, .. } | Action::Leave { who, .. } => (who, starts_any),
            Action::Join { who, .. } => (who, stops_any),
            _ => continue,
        };
        if entry.repeat.is_some()
            && who.pick.is_some()
            && !who.repick
            && !is_undone
            && let Some((spec, _)) = action_of(list[i].pairs())
        {
            let message =
                "every repetition selects the same nodes, so only the first has an effect";
            let help = "add `repick: true` next to `pick` to select new nodes each time";
            timeline.item(i, &list[i]).value_of(spec).warn(message, help);
        }
    }
}

/// Returns the earliest time at which an event can occur. Requires acyclic dependencies.
fn earliest_time(entries: &[(Entry, Deferred)], mut index: usize) -> Nanos {
    let mut delays: Nanos = 0;
    loop {
        match entries[index].0.when {
            When::At(at) | When::Between(at, _) => return at.saturating_add(delays),
            When::After { entry, delay: (least, _), .. } => {
                delays = delays.saturating_add(least);
                index = entry.into();
            }
        }
    }
}
