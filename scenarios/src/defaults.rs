//! Generated scenarios for commands that are run without a scenario file.

use crate::presets;

/// Total length of the quiet period across all runs, in node-minutes. This is enough for a useful
/// upper bound on the false-positive rate.
const QUIET_NODE_MINUTES: u64 = 6_400;

/// Returns the default scenario as YAML: a quiet period, a crash and a metadata update. `loss` and
/// `latency` use the syntax of the `network` section.
///
/// The quiet period shrinks from ten minutes to one as the cluster grows.
pub fn default_text(preset: &str, nodes: u32, loss: Option<&str>, latency: Option<&str>) -> String {
    const SEEDS: u64 = 10;
    let quiet = (QUIET_NODE_MINUTES / SEEDS / u64::from(nodes.max(1))).clamp(1, 10);
    // With the slowest profile, all nodes mark the crashed node dead within 2m30s.
    let (change, end) = (quiet + 4, quiet + 5);
    let (sections, meta) = sections(preset, nodes, loss, latency);
    let workload = workload(preset, quiet);
    format!(
        "version: 1
name: default
description: A quiet period, then a crash, then a metadata update
seeds: {SEEDS}
duration: {end}m
{sections}timeline:
{workload}  - {{at: {{from: {quiet}m, to: {quiet}m5s}}, id: crash, crash: {{nodes: {{pick: 1, as: victim}}}}}}
  - {{at: {{from: {change}m, to: {change}m5s}}, id: change, update: {{nodes: {{pick: 1}}, meta_bytes: {meta}}}}}
"
    )
}

/// Returns timeline lines for the product's typical workload during the first `quiet` minutes.
fn workload(preset: &str, quiet: u64) -> String {
    match preset {
        "alertmanager" => format!(
            "  - {{at: 10s, every: {{mean: 2s}}, until: {quiet}m, silence: {{nodes: {{pick: 1, repick: true}}}}}}
  - {{at: 10s, alert: {{groups: 100, over: {}s}}}}
",
            60 * quiet - 50
        ),
        "dskit" => format!(
            "  - {{at: 10s, every: {{mean: 10s}}, until: {quiet}m, ring-change: {{nodes: {{pick: 1, repick: true}}}}}}
"
        ),
        "docker-networkdb" => format!(
            "  - {{at: 10s, every: {{mean: 2s}}, until: {quiet}m, start-container: {{nodes: {{pick: 1, repick: true}}}}, for: 1m}}
"
        ),
        _ => String::new(),
    }
}

/// Cluster size at which tuning switches to the large-cluster schedule.
const LARGE_CLUSTER_NODES: u32 = 500;

/// Returns the tuning scenario as YAML: non-overlapping crashes and updates packed into a short
/// run.
///
/// All times are multiplied by `time_scale`, the period of the slowest timer in seconds (1 for the
/// LAN profile).
pub fn tuning_text(
    preset: &str,
    nodes: u32,
    loss: Option<&str>,
    latency: Option<&str>,
    time_scale: u64,
) -> String {
    let (sections, meta) = sections(preset, nodes, loss, latency);
    let scaled = |seconds: u64| seconds * time_scale.clamp(1, 60);
    // Crash at most one node in eight (but at least one), so that the cluster size stays about the
    // same. In a large cluster, one update costs as much to simulate as several quiet minutes, and
    // only quiet time bounds the false-positive rate.
    let large = nodes >= LARGE_CLUSTER_NODES;
    let (crashes, updates) = if large { (2, 3) } else { ((nodes / 8).clamp(1, 3), 6) };
    let (crash_every, update_every, end) = if large { (60, 60, 240) } else { (30, 15, 120) };
    let [crash_every, update_every, end] = [crash_every, update_every, end].map(scaled);
    let first_update = if large { 40 } else { 15 };
    let [crash_from, crash_to] = [10, 11].map(scaled);
    let [update_from, update_to] = [first_update, first_update + 1].map(scaled);
    format!(
        "version: 1
name: tuning
description: A series of crashes and metadata updates
duration: {end}s
{sections}timeline:
  - {{at: {{from: {crash_from}s, to: {crash_to}s}}, every: {crash_every}s, times: {crashes}, id: crash, crash: {{nodes: {{pick: 1, repick: true}}}}}}
  - {{at: {{from: {update_from}s, to: {update_to}s}}, every: {update_every}s, times: {updates}, id: change, update: {{nodes: {{pick: 1, repick: true}}, meta_bytes: {meta}}}}}
"
    )
}

/// Returns the `cluster` and `network` sections, and the metadata size in bytes to use for updates.
fn sections(preset: &str, nodes: u32, loss: Option<&str>, latency: Option<&str>) -> (String, u16) {
    let sizes = presets::get(preset).map(|preset| preset.announced_sizes);
    let mut text = format!("cluster:\n  preset: {}\n  nodes: {nodes}\n", one_line(preset));
    if loss.or(latency).is_some() {
        text += "network:\n";
    }
    for (key, value) in [("latency", latency), ("loss", loss)] {
        text.extend(value.map(|value| format!("  {key}: {}\n", one_line(value))));
    }
    (text, sizes.map(|sizes| sizes.meta_bytes).filter(|bytes| *bytes > 0).unwrap_or(64))
}

/// Replaces line breaks, so that a command-line value cannot inject lines into the scenario.
fn one_line(value: &str) -> String {
    value.replace(['\n', '\r'], " ")
}
