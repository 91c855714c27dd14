//! Lowers the tree to a plan, section by section: a later section may refer to an earlier one.

pub(crate) mod actions;
pub(crate) mod applications;
pub(crate) mod cluster;
pub(crate) mod config;
pub(crate) mod consul;
pub(crate) mod faults;
pub(crate) mod fuzz;
pub(crate) mod network;
pub(crate) mod real_agents;
pub(crate) mod retry_join;
pub(crate) mod selector;
mod snapshots;
pub(crate) mod tags;
mod thresholds;
pub(crate) mod timeline;

use std::collections::BTreeMap;

use wavetank_applications::{Config, app};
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

use actions::Deferred;
use cluster::CLUSTER;
use network::NETWORK;
use selector::SelectorScope;
use timeline::TimelineContext;

/// Limit on the number of distinct configs times the number of `set-config` events. Each event can
/// double the number of configs, so this bounds time and memory.
const MAX_CONFIG_TRANSITIONS: usize = 1 << 20;

/// The top-level keys, in the order that a resolved scenario lists them.
pub(crate) const SECTIONS: &[Key] = keys! {
    "version" required "1": ValueType::Definition("version"), "File format version.";
    "name" required "my-scenario": ValueType::Text("^[A-Za-z0-9._-]{1,100}$"), "Scenario name: letters, digits, `-`, `_` and `.`.";
    "description" otherwise "empty": ValueType::Text(""), "Short description, shown in reports.";
    "seed" default "1": ValueType::Number(0, u64::MAX), "Seed of the first run. The seed determines all randomness in a run.";
    "seeds" default "1": ValueType::Number(1, 1_000_000), "Number of runs, with consecutive seeds starting at `seed`. Without it, `wavetank run` chooses enough to confirm the thresholds, if that is cheap.";
    "duration" required "60s": DURATION, "Simulated time per run.";
    "cluster" required "{nodes: 64}": ValueType::Map(CLUSTER), "Nodes and their settings.";
    "network" otherwise "500us latency, no loss": ValueType::Map(NETWORK), "Latency, packet loss and other network properties.";
    "services" otherwise "none": ValueType::Definition("services"), "Consul services and their health checks, by name.";
    "dns" otherwise "Consul's defaults": ValueType::Map(&[applications::DNS]), "Settings of Consul's DNS, and the nodes that query it.";
    "locks" otherwise "none": ValueType::Definition("locks"), "Consul locks and their sessions, by name.";
    "timeline" otherwise "empty": ValueType::Definition("timeline"), "Faults and other events.";
    "most_queued" otherwise "no limit": ValueType::Number(1, 10_000_000), "Stops a run early when the average queue depth per node, including Serf's queues, exceeds this limit. The result then fails, and thresholds are evaluated on the partial run.";
    "thresholds" otherwise "none": ValueType::Definition("thresholds"), "Pass/fail conditions on metrics.";
    "fuzz" otherwise "default bounds": ValueType::Map(&[fuzz::FUZZ]), "The random faults that `wavetank fuzz` adds, and what it checks. Other commands ignore this section.";
};

/// Reads a whole scenario; `None` if there are problems.
pub(crate) fn read(cx: &ReadContext<'_>, root: &Node) -> Option<CheckedScenario> {
    let what = "a scenario file starting with `version: 1`";
    let whole = Value::new(cx, root, "");
    let mut fields = whole.fields(&[SECTIONS], what)?;
    let is_scenario = root.get("version").and_then(Node::plain) == Some("1")
        || ["cluster", "duration"].iter().any(|key| root.get(key).is_some());
    if !is_scenario {
        // This is probably not a scenario file, so report one error instead of one per key.
        let (label, help) =
            ("no `cluster` or `duration` key found", "run `wavetank init` to create a scenario");
        whole.error_with_help(format!("expected {what}"), label, help);
        return None;
    }
    if fields.required::<u64>("version").is_some_and(|version| version != 1) {
        let message = "unsupported file format version";
        fields.at("version").error(message, "expected `1`");
    }
    let name = name(&mut fields);
    let description = fields.or_value("description", String::new());
    let (seed, seeds) = (fields.or_default::<u64>("seed"), fields.or_default::<u64>("seeds"));
    let sets_seeds = fields.has("seeds");
    if seed.checked_add(seeds).is_none() {
        fields.at("seed").error("the last seed overflows 64 bits", "use a smaller seed");
    }
    let duration = fields.required::<Duration>("duration").map(|Duration(duration)| duration);
    if duration == Some(0) {
        fields
            .at("duration")
            .error("duration must be greater than 0", "use a duration such as `60s`");
    }
    let mut cluster =
        fields.required_value("cluster").and_then(|_| fields.read("cluster", cluster::read));
    applications::read(&mut fields, &mut cluster);

    let given = |value: &Value<'_>| !matches!(value.node.kind, NodeKind::Null);
    let timeline = fields.value("timeline").filter(given);
    let names = timeline.as_ref().map(timeline::names).unwrap_or_default();
    let scope = SelectorScope::new(cluster.as_ref(), names.picks.clone());
    let network_scope = scope.with_real_agents();
    let network = fields.map("network", |fields| network::read(fields, &network_scope));
    let context = TimelineContext {
        scope: &scope,
        network_scope: &network_scope,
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
    let thresholds = thresholds.map(|t| thresholds::read(&t, cluster.as_ref(), Some(&entries)));
    let (thresholds, resolved) = thresholds.unwrap_or_default();
    fields.put("thresholds", ResolvedValue::Map(resolved));
    let fuzz = fields.map("fuzz", |fields| fuzz::read(fields, cluster.as_ref()));
    if !fields.has("fuzz") {
        fields.resolved.pop();
    }

    // In the order of the reference.
    let position = |(key, _): &(String, _)| SECTIONS.iter().position(|section| section.name == key);
    fields.resolved.sort_by_key(position);
    let resolved = fields.close_with_help(misplaced_key_help);
    if !cx.problems.borrow().is_empty() {
        return None;
    }
    let mut cluster = cluster?;
    add_user_program(&entries, &mut cluster.configs);
    let timeline = resolve_config_changes(timeline.as_ref(), entries, &mut cluster.configs)?;
    let (seeds, duration, picks) = (seeds as u32, duration?, BTreeMap::new());
    Some(CheckedScenario {
        plan: Plan {
            name: name?,
            seed,
            seeds,
            duration,
            cluster,
            network,
            timeline,
            most_queued,
            picks,
        },
        description,
        thresholds,
        sets_seeds,
        fuzz,
        hash: resolved.hash_without(&["description", "seed", "seeds", "fuzz"]),
        warnings: Problems(cx.warnings.take()),
        preset: cx.preset.get()?,
        labels: cx.labels.take(),
        resolved,
    })
}

/// Returns help for a top-level key that belongs in a section.
fn misplaced_key_help(key: &str) -> Option<String> {
    match key {
        "nodes" | "groups" | "preset" | "config" => {
            Some(format!("move `{key}` under `cluster`: `cluster: {{{key}: ...}}`"))
        }
        "loss" | "packet_loss" => Some("use `network.loss`: `network: {loss: ...}`".to_owned()),
        "latency" => Some("move `latency` under `network`: `network: {latency: ...}`".to_owned()),
        _ => cluster::misplaced_setting_help(key),
    }
}

fn name(fields: &mut Fields<'_>) -> Option<String> {
    let name: String = fields.required("name")?;
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    if name.is_empty() || !name.chars().all(is_allowed) || name.len() > 100 {
        let message = "invalid scenario name";
        fields.at("name").error(message, "use up to 100 letters, digits, `-`, `_` and `.`");
    }
    Some(name)
}

/// Adds the custom application to plain memberlist nodes if the timeline uses it.
fn add_user_program(entries: &[(Entry, Deferred)], configs: &mut [Config]) {
    if entries.iter().any(|(entry, _)| matches!(entry.action, Action::App { .. })) {
        for config in configs.iter_mut().filter(|config| Layer::UserProgram.is_in(config)) {
            config.app.get_or_insert(app::Config::user_program());
        }
    }
}

/// Precomputes the result of applying each `set-config` event to every reachable config.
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
            let message = "`set-config` events produce too many distinct configurations";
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
