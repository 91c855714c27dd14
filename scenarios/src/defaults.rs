//! Generated scenarios for commands that are run without a scenario file.

use wavetank_applications::Config;
use wavetank_protocol::{Nanos, formulas::push_pull_scale, time::MILLISECOND};

use crate::{
    presets::{self, Preset},
    write_duration,
};

/// Total length of the quiet period across all runs, in node-minutes. This is enough for a useful
/// upper bound on the false-positive rate.
const QUIET_NODE_MINUTES: u64 = 6_400;

/// Returns the default scenario as YAML: a quiet period, a crash and a metadata update. `loss` and
/// `latency` use the syntax of the `network` section.
///
/// The quiet period shrinks from ten minutes to one as the cluster grows.
pub fn default_text(preset: &str, nodes: u32, loss: Option<&str>, latency: Option<&str>) -> String {
    default_text_within(preset, nodes, [loss, latency], Nanos::MAX)
}

/// Like [`default_text`], but compresses the timeline if it would last longer than `limit`.
pub fn default_text_within(
    preset: &str,
    nodes: u32,
    [loss, latency]: [Option<&str>; 2],
    limit: Nanos,
) -> String {
    const SEEDS: u64 = 10;
    let quiet = 60 * (QUIET_NODE_MINUTES / SEEDS / u64::from(nodes.max(1))).clamp(1, 10);
    // With the slowest profile, all nodes mark the crashed node dead within 2m30s.
    let (change, end) = (quiet + 240, quiet + 300);
    let millis = (limit / MILLISECOND).min(1000 * end);
    let time =
        |seconds: u64| write_duration(seconds * millis / end * MILLISECOND).replace("m0s", "m");
    let window = |start: u64| format!("{{from: {}, to: {}}}", time(start), time(start + 5));
    let (sections, meta) = sections(preset, nodes, loss, latency);
    let workload = workload(preset, [10, quiet, quiet - 50].map(time));
    let (crash, change, end) = (window(quiet), window(change), time(end));
    format!(
        "version: 1
name: default
description: A quiet period, then a crash, then a metadata update
seeds: {SEEDS}
duration: {end}
{sections}timeline:
{workload}  - {{at: {crash}, id: crash, crash: {{nodes: {{pick: 1, as: victim}}}}}}
  - {{at: {change}, id: change, update: {{nodes: {{pick: 1}}, meta_bytes: {meta}}}}}
"
    )
}

/// Returns a scenario as YAML in which nothing happens for an hour.
pub fn idle_text(preset: &str, nodes: u32, loss: Option<&str>, latency: Option<&str>) -> String {
    let (sections, _) = sections(preset, nodes, loss, latency);
    format!("version: 1\nname: default\ndescription: An idle cluster\nduration: 1h\n{sections}")
}

/// Returns timeline lines for the product's typical workload from `start` to `end`. Alerts begin to
/// fire over the time `alerts`.
fn workload(preset: &str, [start, end, alerts]: [String; 3]) -> String {
    match presets::get(preset).map_or("", Preset::family) {
        "alertmanager" => format!(
            "  - {{at: {start}, every: {{mean: 2s}}, until: {end}, silence: {{nodes: {{pick: 1, repick: true}}}}}}
  - {{at: {start}, alert: {{groups: 100, over: {alerts}}}}}
"
        ),
        "dskit" => format!(
            "  - {{at: {start}, every: {{mean: 10s}}, until: {end}, ring-change: {{nodes: {{pick: 1, repick: true}}}}}}
"
        ),
        "docker-networkdb" => format!(
            "  - {{at: {start}, every: {{mean: 2s}}, until: {end}, start-container: {{nodes: {{pick: 1, repick: true}}}}, for: 1m}}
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
        let own = match presets::get(self.preset).map_or("", Preset::family) {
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
