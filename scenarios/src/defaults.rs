//! Generated scenarios for commands that are run without a scenario file.

use wavetank_applications::Config;
use wavetank_protocol::formulas::push_pull_scale;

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

/// Returns a scenario as YAML in which nothing happens for an hour.
pub fn idle_text(preset: &str, nodes: u32, loss: Option<&str>, latency: Option<&str>) -> String {
    let (sections, _) = sections(preset, nodes, loss, latency);
    format!("version: 1\nname: default\ndescription: An idle cluster\nduration: 1h\n{sections}")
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

/// A cluster without a scenario file, for plotting.
#[derive(Clone, Copy, Debug)]
pub struct Workload<'a> {
    /// The preset's name.
    pub preset: &'a str,
    /// The current settings, which determine the pace of the workload.
    pub config: &'a Config,
    /// The number of nodes.
    pub nodes: u32,
    /// The value of `network.loss`.
    pub loss: Option<&'a str>,
    /// The value of `network.latency`.
    pub latency: Option<&'a str>,
}

impl Workload<'_> {
    /// Returns a scenario with only the updates as YAML. It lasts until push/pull syncs have
    /// reached the nodes that gossip missed.
    pub fn dissemination_text(&self) -> String {
        let (text, at) = self.messages();
        let repair = self.config.push_pull_interval * push_pull_scale(self.nodes) / 1_000_000;
        text + &format!("seeds: 20\nduration: {}ms\n", at + repair.max(30_000))
    }

    /// Returns the start of a scenario whose timeline sends updates and the product's own messages,
    /// and the time in milliseconds by which they have normally spread.
    fn messages(&self) -> (String, u64) {
        let (sections, meta) = sections(self.preset, self.nodes, self.loss, self.latency);
        let gap = (15 * self.config.gossip_interval / 1_000_000).max(3000);
        let when = format!("at: {{from: {}ms, to: {gap}ms}}, every: {gap}ms, times: 8", gap / 2);
        let who = "nodes: {pick: 1, repick: true}";
        let own = match self.preset {
            "alertmanager" => {
                format!(
                    "  - {{{when}, silence: {{{who}}}}}\n  - {{at: 1s, alert: {{groups: 20, over: 20s}}}}\n"
                )
            }
            "dskit" => format!("  - {{{when}, ring-change: {{{who}}}}}\n"),
            "docker-networkdb" => format!("  - {{{when}, start-container: {{{who}}}}}\n"),
            _ => String::new(),
        };
        let text = format!(
            "version: 1\nname: updates\ndescription: Updates from random nodes\n{sections}\
             timeline:\n{own}  - {{{when}, update: {{{who}, meta_bytes: {meta}}}}}\n"
        );
        (text, 10 * gap)
    }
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
