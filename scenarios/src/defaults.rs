//! The scenario that runs when no file is named.

use crate::presets;

/// Length of the quiet stretch of all runs together, in node-minutes: enough for a useful bound on
/// the rate of false positives.
const QUIET_NODE_MINUTES: u64 = 6_400;

/// The text of a scenario for a preset and a number of nodes: a quiet stretch in which
/// every accusation is a false positive, then a crash, then a change of metadata. `loss` and
/// `latency` are written as in a file's `network`.
///
/// The quiet stretch is the shorter the more nodes there are, from ten minutes to one.
pub fn default_text(preset: &str, nodes: u32, loss: Option<&str>, latency: Option<&str>) -> String {
    const SEEDS: u64 = 10;
    let quiet = (QUIET_NODE_MINUTES / SEEDS / u64::from(nodes.max(1))).clamp(1, 10);
    // With the slowest profile it takes two and a half minutes until all hold the crashed node
    // dead.
    let (change, end) = (quiet + 4, quiet + 5);
    let (sections, meta) = sections(preset, nodes, loss, latency);
    let workload = workload(preset, quiet);
    format!(
        "version: 1
name: default
description: A quiet stretch, then one node crashes, then another changes its metadata.
seeds: {SEEDS}
duration: {end}m
{sections}timeline:
{workload}  - {{at: {{from: {quiet}m, to: {quiet}m5s}}, id: crash, crash: {{nodes: {{pick: 1, as: victim}}}}}}
  - {{at: {{from: {change}m, to: {change}m5s}}, id: change, update: {{nodes: {{pick: 1}}, meta_bytes: {meta}}}}}
"
    )
}

/// What the users of a product do during the quiet stretch of `quiet` minutes, as lines of the
/// timeline.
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

/// From this number of nodes on, searches take the scenario for large clusters.
const LARGE_CLUSTER_NODES: u32 = 500;

/// The text of a scenario for searches: as many crashes and updates as fit into little simulated
/// time without overlapping. Every accusation of a running node is a false positive. All times are
/// multiplied by `time_scale`, the period of the slowest timers in seconds: 1 for the LAN profile's
/// probes.
pub fn tuning_text(
    preset: &str,
    nodes: u32,
    loss: Option<&str>,
    latency: Option<&str>,
    time_scale: u64,
) -> String {
    let (sections, meta) = sections(preset, nodes, loss, latency);
    let scaled = |seconds: u64| seconds * time_scale.clamp(1, 60);
    // One node in eight crashes at most, or a single one, so that the cluster keeps its size. In a
    // large cluster an update takes as long to simulate as minutes without one, and only those
    // bound the rate of false positives.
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
description: Nodes crash and others change their metadata, one after another.
duration: {end}s
{sections}timeline:
  - {{at: {{from: {crash_from}s, to: {crash_to}s}}, every: {crash_every}s, times: {crashes}, id: crash, crash: {{nodes: {{pick: 1, repick: true}}}}}}
  - {{at: {{from: {update_from}s, to: {update_to}s}}, every: {update_every}s, times: {updates}, id: change, update: {{nodes: {{pick: 1, repick: true}}, meta_bytes: {meta}}}}}
"
    )
}

/// The sections `cluster` and `network`, and the length of updated metadata in bytes.
fn sections(preset: &str, nodes: u32, loss: Option<&str>, latency: Option<&str>) -> (String, u16) {
    let sizes = presets::get(preset).map(|preset| preset.announced_sizes);
    let mut text = format!("cluster:\n  preset: {}\n  nodes: {nodes}\n", one_line(preset));
    text.extend(sizes.map(presets::AnnouncedSizes::lines));
    if loss.or(latency).is_some() {
        text += "network:\n";
    }
    for (key, value) in [("latency", latency), ("loss", loss)] {
        text.extend(value.map(|value| format!("  {key}: {}\n", one_line(value))));
    }
    (text, sizes.map(|sizes| sizes.meta_bytes).filter(|bytes| *bytes > 0).unwrap_or(64))
}

/// A value from the command line without line breaks, so that it cannot add lines to the scenario.
fn one_line(value: &str) -> String {
    value.replace(['\n', '\r'], " ")
}
