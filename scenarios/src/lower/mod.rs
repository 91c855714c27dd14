//! Lowers the tree to a plan, section by section: a later section may refer to an earlier one.

pub(crate) mod cluster;
pub(crate) mod config;
pub(crate) mod faults;
pub(crate) mod network;
pub(crate) mod selector;
mod snapshots;
pub(crate) mod tags;
mod thresholds;
pub(crate) mod timeline;
pub(crate) mod verbs;

use std::collections::BTreeMap;

use wavetank_protocol::{Config, app};
use wavetank_sim_core::plan::{Action, Entry, Plan};

use crate::{
    CheckedScenario, Problems,
    config_keys::Layer,
    keys::{DURATION, Key, ValueType, keys},
    read::{Duration, Fields, ReadContext, Value},
    resolved::ResolvedValue,
    units::MAX_DURATION,
    yaml::{Node, NodeKind},
};

use cluster::CLUSTER;
use network::NETWORK;
use selector::SelectorScope;
use timeline::TimelineContext;
use verbs::Deferred;

/// Largest product of the number of different configurations and the number of `set-config`
/// entries. Each entry may double the configurations, so this bounds time and memory.
const MAX_CONFIG_TRANSITIONS: usize = 1 << 20;

/// The sections of a scenario, in the order in which a resolved one has them.
pub(crate) const SECTIONS: &[Key] = keys! {
    "version" required "1": ValueType::Definition("version"), "of the format";
    "name" required "my-scenario": ValueType::Text("^[A-Za-z0-9._-]{1,100}$"), "letters, digits, `-`, `_`, `.`";
    "description" otherwise "empty": ValueType::Text(""), "what to look at; the first sentence is the summary";
    "seed" default "1": ValueType::Number(0, u64::MAX), "all chance of a run comes from its seed";
    "seeds" default "1": ValueType::Number(1, 1_000_000), "number of runs: seeds `seed` to `seed + seeds - 1`";
    "duration" required "60s": DURATION, "simulated time of a run";
    "cluster" required "{nodes: 64}": ValueType::Map(CLUSTER), "who there is";
    "network" otherwise "one data centre": ValueType::Map(NETWORK), "what lies between the nodes";
    "timeline" otherwise "nothing happens": ValueType::Definition("timeline"), "what happens: a list of entries";
    "most_queued" otherwise "no limit": ValueType::Number(1, 10_000_000), "a run ends before its time once a node's queues, Serf's included, hold more messages than this on average; the report says so and does not pass, and thresholds are judged by what there is";
    "thresholds" otherwise "none": ValueType::Definition("thresholds"), "what the report is judged by";
};

/// Reads a whole scenario; `None` if there are problems.
pub(crate) fn read(cx: &ReadContext<'_>, root: &Node) -> Option<CheckedScenario> {
    let what = "a scenario: a map that starts with `version: 1`";
    let whole = Value::new(cx, root, "");
    let mut fields = whole.fields(&[SECTIONS], what)?;
    let is_scenario = root.get("version").and_then(Node::plain) == Some("1")
        || ["cluster", "duration"].iter().any(|key| root.get(key).is_some());
    if !is_scenario {
        // One error for a file of something else, and not one for each of its keys.
        let (label, help) =
            ("`cluster` and `duration` are missing", "`wavetank scenarios new` writes one");
        whole.error_with_help(format!("expected {what}"), label, help);
        return None;
    }
    if fields.required::<u64>("version").is_some_and(|version| version != 1) {
        let message = "this program reads version 1 of scenario files";
        fields.at("version").error(message, "write `1`");
    }
    let name = name(&mut fields);
    let description = fields.or_value("description", String::new());
    let (seed, seeds) = (fields.or_default::<u64>("seed"), fields.or_default::<u64>("seeds"));
    if seed.checked_add(seeds).is_none() {
        fields.at("seed").error("the last seed would not fit 64 bits", "start lower");
    }
    let duration = fields.required::<Duration>("duration").map(|Duration(duration)| duration);
    if duration == Some(0) {
        fields.at("duration").error("nothing happens in no time", "write `60s` or so");
    }
    let cluster =
        fields.required_value("cluster").and_then(|_| fields.read("cluster", cluster::read));

    let given = |value: &Value<'_>| !matches!(value.node.kind, NodeKind::Null);
    let timeline = fields.value("timeline").filter(given);
    let names = timeline.as_ref().map(timeline::names).unwrap_or_default();
    let scope = SelectorScope::new(cluster.as_ref(), names.picks.clone());
    let network = fields.map("network", |fields| network::read(fields, &scope));
    let context = TimelineContext {
        scope: &scope,
        names: &names,
        duration: duration.filter(|duration| *duration > 0).unwrap_or(MAX_DURATION),
    };
    let (entries, resolved) =
        timeline.as_ref().map(|value| timeline::read(value, &context)).unwrap_or_default();
    network::warn_ineffective_values(&fields, &network, &entries);
    fields.put("timeline", ResolvedValue::List(resolved));
    // Without a limit, the resolved scenario has no such key.
    let most_queued = fields.optional::<u64>("most_queued").map(|messages| messages as u32);
    let thresholds = fields.value("thresholds").filter(given);
    let thresholds = thresholds.map(|t| thresholds::read(&t, cluster.as_ref(), &entries));
    let (thresholds, resolved) = thresholds.unwrap_or_default();
    fields.put("thresholds", ResolvedValue::Map(resolved));

    // In the order of the reference.
    let position = |(key, _): &(String, _)| SECTIONS.iter().position(|section| section.name == key);
    fields.resolved.sort_by_key(position);
    let resolved = fields.close();
    if !cx.problems.borrow().is_empty() {
        return None;
    }
    let mut cluster = cluster?;
    add_user_program(&entries, &mut cluster.configs);
    let timeline = resolve_config_changes(timeline.as_ref(), entries, &mut cluster.configs)?;
    let (seeds, duration) = (seeds as u32, duration?);
    Some(CheckedScenario {
        plan: Plan { name: name?, seed, seeds, duration, cluster, network, timeline, most_queued },
        description,
        thresholds,
        hash: resolved.hash_without(&["description", "seed", "seeds"]),
        warnings: Problems(cx.warnings.take()),
        missing_sizes: cx.missing_sizes.get(),
        preset: cx.preset.get()?,
        labels: cx.labels.take(),
        resolved,
    })
}

fn name(fields: &mut Fields<'_>) -> Option<String> {
    let name: String = fields.required("name")?;
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    if name.is_empty() || !name.chars().all(is_allowed) || name.len() > 100 {
        let message = "a scenario's name is made of letters, digits, `-`, `_` and `.`";
        fields.at("name").error(message, "at most 100 of them");
    }
    Some(name)
}

/// If the timeline uses the user's own program, nodes without any application get one.
fn add_user_program(entries: &[(Entry, Deferred)], configs: &mut [Config]) {
    if entries.iter().any(|(entry, _)| matches!(entry.action, Action::App { .. })) {
        for config in configs.iter_mut().filter(|config| Layer::UserProgram.is_in(config)) {
            config.app.get_or_insert(app::Config::user_program());
        }
    }
}

/// Computes the settings that each `set-config` makes of any others, which may themselves be the
/// result of a `set-config`.
fn resolve_config_changes(
    section: Option<&Value<'_>>,
    entries: Vec<(Entry, Deferred)>,
    configs: &mut Vec<Config>,
) -> Option<Vec<Entry>> {
    let patches: Vec<_> =
        entries.iter().filter_map(|(_, deferred)| deferred.settings.as_ref()).collect();
    let mut index: BTreeMap<Config, u16> =
        configs.iter().enumerate().map(|(i, c)| (c.clone(), i as u16)).collect();
    let mut next = 0;
    while next < configs.len() && !patches.is_empty() {
        for patch in &patches {
            let new = patch.apply_to(&configs[next]);
            if !index.contains_key(&new) && configs.len() < usize::from(u16::MAX) {
                index.insert(new.clone(), configs.len() as u16);
                configs.push(new);
            }
        }
        if configs.len() * patches.len() > MAX_CONFIG_TRANSITIONS
            || configs.len() >= usize::from(u16::MAX)
        {
            let message = "the `set-config` entries multiply into too many different settings";
            return section?.reject(message, "");
        }
        next += 1;
    }
    let entries = entries.into_iter().map(|(mut entry, deferred)| {
        if let (Action::SetConfig { new_configs, .. }, Some(patch)) =
            (&mut entry.action, &deferred.settings)
        {
            // The loop above added every result to `index`.
            *new_configs = configs
                .iter()
                .map(|c| index.get(&patch.apply_to(c)).copied().unwrap_or_default())
                .collect();
        }
        entry
    });
    Some(entries.collect())
}
