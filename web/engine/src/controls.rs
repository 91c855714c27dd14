//! The playground's sliders and the values that they offer.

use serde::Serialize;
use wavetank::{
    config_files::Product,
    tune::{Knob, knobs_of},
};
use wavetank_reports::study::key_words;
use wavetank_scenarios::{
    CheckedScenario, ConfigKey, Overrides, Source, load, parse_duration, write_duration,
};
use wavetank_sim_core::plan::{LatencyShape, Loss};

/// The range of cluster sizes. The matrix is unreadable for larger clusters.
const MEMBERS: &str = "nodes=3..300";
const LOSSES: [&str; 14] =
    ["0%", "0.5%", "1%", "2%", "3%", "5%", "7%", "10%", "15%", "20%", "25%", "30%", "40%", "50%"];
const LATENCY_PATH: &str = "network.latency";
const LATENCIES: &str = "latency=100us..1s";
/// Durations of a fault in the timeline.
const FAULT_DURATIONS: &str = "for=1s..5m";
/// The maximum number of services, and of locks, that have sliders.
const MAX_DEFINITIONS: usize = 3;
/// The 99th percentile of latency, as a multiple of the median.
const P99_TO_MEDIAN: u64 = 6;

/// A slider.
#[derive(Debug, Serialize)]
pub struct Control {
    /// The key to set: a `--set` path, or `nodes`.
    pub path: String,
    /// The display name.
    pub label: String,
    /// A lowercase description with no final period.
    pub help: &'static str,
    /// The playground section: `cluster`, `applications`, `servers`, `settings` or `timeline`.
    #[serde(rename = "part")]
    pub section: &'static str,
    /// The values in ascending order, in the syntax that [`expand`] accepts.
    pub values: Vec<String>,
    /// The index of the current value.
    #[serde(rename = "now")]
    pub current: usize,
}

/// Returns all sliders for a scenario.
pub fn of(scenario: &CheckedScenario) -> Vec<Control> {
    let plan = &scenario.plan;
    let mut sizes = range_values(MEMBERS);
    // The servers stay the same, and each group of clients keeps at least one node.
    if let Some(servers) = &plan.cluster.servers {
        let clients = plan.cluster.each_slot().filter(|(slot, ..)| !servers.slots.contains(*slot));
        let mut groups: Vec<&str> = clients.map(|(_, group, _)| group.name.as_str()).collect();
        groups.dedup();
        let has_groups = scenario.settings().iter().all(|(path, _)| path != "cluster.nodes");
        let least = servers.slots.len() + if has_groups { groups.len() as u32 } else { 0 };
        let is_fixed = has_groups && groups.is_empty();
        sizes.retain(|size| !is_fixed && size.parse().is_ok_and(|size: u32| size >= least));
    }
    let mut controls = vec![control(
        "nodes",
        "Nodes",
        "total number of nodes in all groups",
        "cluster",
        sizes,
        plan.cluster.slots().to_string(),
    )];
    let path = &plan.network.default;
    if let Loss::None | Loss::Independent(_) = path.loss {
        let current = match path.loss {
            Loss::Independent(share) => format!("{}%", (share.share() * 1e6).round() / 1e4),
            _ => "0%".to_owned(),
        };
        let help = "probability that a UDP packet is dropped";
        let losses = LOSSES.map(str::to_owned).to_vec();
        controls.push(control("network.loss", "Packet loss", help, "cluster", losses, current));
    }
    controls.extend(latency(scenario));
    controls.extend(applications(scenario));
    controls.extend(servers(scenario).into_iter().flatten());
    controls.extend(settings(scenario));
    for entry in &plan.timeline {
        if let Some(duration) = entry.duration {
            let (path, label) =
                (format!("timeline.{}.for", entry.id), format!("{} duration", entry.id));
            let help = "how long the event lasts";
            let mut durations = range_values(FAULT_DURATIONS);
            durations.retain(|span| parse_duration(span).is_ok_and(|span| span < plan.duration));
            controls.push(control(
                &path,
                &label,
                help,
                "timeline",
                durations,
                write_duration(duration),
            ));
        }
    }
    controls
}

/// Creates a slider whose values include the current one.
fn control(
    path: &str,
    label: &str,
    help: &'static str,
    section: &'static str,
    values: Vec<String>,
    current: String,
) -> Control {
    let (values, current) = insert_current(values, current);
    let (path, label) = (path.to_owned(), label.to_owned());
    Control { path, label, help, section, values, current }
}

/// Returns sliders for cluster-wide gossip settings and per-group overrides. A cluster-wide setting
/// is omitted if every group overrides it. Only settings that the product exposes are included, or
/// all memberlist settings if it exposes none.
fn settings(scenario: &CheckedScenario) -> Vec<Control> {
    let mut controls = Vec::new();
    let (all, groups) = (scenario.settings(), scenario.plan.cluster.groups.len());
    let preset = scenario.preset.name;
    let product = match scenario.preset.family() {
        "alertmanager" => Product::Alertmanager,
        "dskit" => Product::Dskit,
        _ if preset.starts_with("consul-") => Product::Consul,
        _ => Product::Memberlist,
    };
    // Ranges surround the preset's values, so that they do not shift when a slider moves.
    let text =
        format!("version: 1\nname: a\nduration: 9s\ncluster: {{preset: {preset}, nodes: 3}}");
    let defaults = load(Source::new("preset", &text), &Overrides::default());
    let knobs = knobs_of(product, defaults.as_ref().unwrap_or(scenario));
    for Knob { path, values } in knobs.unwrap_or_default() {
        let name = path.rsplit('.').next().unwrap_or_default();
        let (help, label) = (ConfigKey::named(name).help, key_words(name));
        let group_overrides = all.iter().filter(|(key, _)| group_of(key, name).is_some()).count();
        for (key, current) in &all {
            let label = match group_of(key, name) {
                Some(group) => format!("{label} ({group})"),
                None if *key == path && group_overrides < groups => label.clone(),
                None => continue,
            };
            controls.push(control(key, &label, help, "settings", values.clone(), current.clone()));
        }
    }
    controls
}

/// Returns the sliders for Consul or Nomad servers, or `None` if the cluster has no servers.
fn servers(scenario: &CheckedScenario) -> Option<[Control; 2]> {
    let product = scenario.plan.cluster.servers.as_ref()?.config.product;
    let all = scenario.settings();
    let slider = |key: &str, label, help, values| {
        let path = format!("cluster.{}.{key}", product.name());
        let (_, current) = all.iter().find(|(key, _)| *key == path)?;
        Some(control(&path, label, help, "servers", values, current.trim_matches('"').to_owned()))
    };
    let multipliers = (1..=10).map(|multiplier| multiplier.to_string()).collect();
    let [(_, oldest, _), (major, newest, patch)] = product.versions();
    let older = (oldest..newest).map(|minor| format!("{major}.{minor}.0"));
    let versions = older.chain([format!("{major}.{newest}.{patch}")]).collect();
    let timeouts = "scales Raft's heartbeat timeout, election timeout and leader lease";
    Some([
        slider("raft_multiplier", "Raft multiplier", timeouts, multipliers)?,
        slider("version", "Version", "release whose behavior is simulated", versions)?,
    ])
}

/// Returns the sliders for the durations of Consul's checks, DNS and locks.
fn applications(scenario: &CheckedScenario) -> Vec<Control> {
    let Some(servers) = &scenario.plan.cluster.servers else { return Vec::new() };
    let (definitions, all) = (&servers.applications.definitions, scenario.settings());
    let mut controls = Vec::new();
    let mut add = |path: String, label: String, help, values: &str| {
        if let Some((_, current)) = all.iter().find(|(key, _)| *key == path) {
            let values = values.split(' ').map(str::to_owned).collect();
            controls.push(control(&path, &label, help, "applications", values, current.clone()));
        }
    };
    for name in definitions.services.iter().take(MAX_DEFINITIONS).map(|service| &service.name) {
        for (key, label, help) in [
            ("interval", "Check interval", "pause between two probes"),
            ("timeout", "Check timeout", "time for which a probe waits for a hung service"),
            ("ttl", "Check TTL", "time without a report after which the check is critical"),
        ] {
            let (path, label) =
                (format!("services.{name}.check.{key}"), format!("{label} ({name})"));
            add(path, label, help, "1s 2s 3s 5s 10s 15s 20s 30s 1m");
        }
    }
    let cache = "time for which resolvers cache an answer";
    add("dns.ttl".to_owned(), "DNS TTL".to_owned(), cache, "0s 1s 2s 5s 10s 15s 30s 1m");
    for name in definitions.locks.iter().take(MAX_DEFINITIONS).map(|lock| &lock.name) {
        for (key, label, help, values) in [
            (
                "ttl",
                "Session TTL",
                "the leader ends a session after twice this time without a renewal",
                "10s 15s 20s 30s 1m",
            ),
            (
                "lock_delay",
                "Lock-delay",
                "time after a session ends in which the lock cannot be acquired",
                "0s 5s 10s 15s 20s 30s 45s 1m",
            ),
            (
                "renew_timeout",
                "Renew timeout",
                "time without a renewal after which the holder stops; 0s disables it",
                "0s 10s 15s 20s 30s 1m",
            ),
        ] {
            add(format!("locks.{name}.{key}"), format!("{label} ({name})"), help, values);
        }
    }
    controls
}

/// Returns the group name if `path` is a per-group override of `setting`.
fn group_of<'a>(path: &'a str, setting: &str) -> Option<&'a str> {
    path.strip_prefix("cluster.groups.")?.strip_suffix(setting)?.strip_suffix(".config.")
}

/// Returns the latency slider, which sets the median and scales p99 with it.
fn latency(scenario: &CheckedScenario) -> Option<Control> {
    let (LatencyShape::Fixed(median) | LatencyShape::LogNormal { median, .. }) =
        scenario.plan.network.default.latency.shape
    else {
        return None;
    };
    let help = "median one-way latency; p99 is six times the median";
    let values = range_values(LATENCIES);
    Some(control(LATENCY_PATH, "Latency", help, "cluster", values, write_duration(median)))
}

/// Converts a slider's value to scenario syntax. A latency is the median of a distribution.
pub fn expand(path: &str, value: String) -> String {
    match parse_duration(&value) {
        Ok(median) if path == LATENCY_PATH && median > 0 => {
            let tail = write_duration(median.saturating_mul(P99_TO_MEDIAN));
            format!("{{distribution: lognormal, median: {value}, p99: {tail}}}")
        }
        _ => value,
    }
}

/// Expands a range such as `latency=100us..1s`.
fn range_values(range: &str) -> Vec<String> {
    Knob::parse(range).map(|knob| knob.values).unwrap_or_default()
}

/// Inserts the current value if it is missing. Returns the values and the index of the current one.
fn insert_current(mut values: Vec<String>, current: String) -> (Vec<String>, usize) {
    // A version has three numbers, and any other value has one.
    let number = |text: &str| -> Vec<f64> {
        let span = parse_duration(text).map(|span| span as f64).ok();
        match span.or_else(|| text.trim_end_matches('%').parse().ok()) {
            Some(number) => vec![number],
            None => text.split('.').map(|part| part.parse().unwrap_or_default()).collect(),
        }
    };
    let place =
        values.iter().position(|value| number(value) >= number(&current)).unwrap_or(values.len());
    if values.get(place).is_none_or(|value| number(value) != number(&current)) {
        values.insert(place, current);
    }
    (values, place)
}
