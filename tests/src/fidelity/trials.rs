//! Timed trials of crashes, joins, updates and user events, run consecutively in each cluster.

use std::fmt::Write as _;

use rayon::prelude::*;
use wavetank_protocol::member::MemberId;
use wavetank_scenarios::{Overrides, Source, load};
use wavetank_sim_core::{Slot, cluster::Simulation, outcome::Outcome, plan::Plan};

use super::{
    logs::{LogLine, Logs},
    stats::{self, quantile_time},
};

/// Times beyond this many milliseconds count as not reached by gossip.
const GOSSIP_LIMIT_MS: f64 = 3000.0;

/// A case of timed trials.
#[derive(Clone, Debug)]
pub struct Case {
    /// The case's ID in the measurement data.
    pub id: &'static str,
    /// Nodes at the start.
    pub nodes: u32,
    /// UDP packet loss, in percent.
    pub loss: u32,
    /// Retransmit multiplier.
    pub retransmit_mult: u32,
    /// The kind of trial.
    pub trial: Trial,
}

/// The action that a trial times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trial {
    /// A running node crashes, 4s to 6s after all nodes detected the previous crash.
    Crash,
    /// A new node joins through a random one.
    Join,
    /// A random node changes its metadata.
    Update,
    /// One of the running Serf agents is killed, with the same intervals. The times are read from
    /// the agents' logs.
    AgentCrash,
    /// A random Serf agent sends a user event. The times are read from the agents' logs.
    AgentEvent,
}

impl Trial {
    /// Returns whether the trial uses Serf agents.
    pub fn is_of_agents(self) -> bool {
        matches!(self, Self::AgentCrash | Self::AgentEvent)
    }
}

/// Measured or simulated times in milliseconds, indexed by cluster, trial and column. `None` means
/// not reached.
pub type Trials = Vec<Vec<Vec<Option<f64>>>>;

/// Start of the measurement, in seconds. By then, all nodes have started and the packet rate has
/// returned to its baseline.
pub const BEGIN: u32 = 6;

/// Returns the scenario header for a measured memberlist cluster. The nodes start over 3s, and each
/// runs its first push/pull sync 30s to 60s after it starts.
pub fn scenario_head(nodes: u32, config: &str) -> String {
    let every = 3000 / nodes;
    let names = if nodes > 10 { "{group}-0{index}" } else { "{group}-00{index}" };
    format!(
        "version: 1\nname: measured\ncluster:\n  preset: memberlist-lan\n  compat: \"0.2\"\n  \
         names: \"{names}\"\n  meta_bytes: 8\n  start: joining\n  \
         join: {{via: [node-000], every: {every}ms}}\n  \
         config: {{enable_compression: false{config}}}\n  nodes: {nodes}\nnetwork:\n  \
         latency: 1150us\n  streams: {{loss: 0%, syn_rto: 2m, rto_min: 2m}}\n"
    )
}

/// Returns the scenario header for a measured cluster of Serf agents on loopback. It uses the
/// agent's default settings and no tags. The latency is half the round-trip time that real agents
/// estimated (`tests/data/real-serf-16.json`).
pub fn agents_scenario_head(nodes: u32) -> String {
    scenario_head(nodes, "")
        .replace("memberlist-lan", "serf-lan")
        .replace("  meta_bytes: 8\n", "")
        .replace("  config: {enable_compression: false}\n", "")
        .replace("1150us", "200us")
}

impl Case {
    /// The scenario of one cluster with `trials` trials.
    fn scenario(&self, trials: usize) -> String {
        let config = format!(", retransmit_mult: {}", self.retransmit_mult);
        let mut text = if self.trial.is_of_agents() {
            agents_scenario_head(self.nodes)
        } else {
            scenario_head(self.nodes, &config)
        };
        if self.trial == Trial::Join {
            // The groups contain the joining nodes, which start stopped. The last one never starts.
            let groups = format!(
                "  groups:\n    - {{name: node, nodes: {}}}\n    - {{name: late, nodes: 11, start: stopped}}\n",
                self.nodes
            );
            text = text.replace(&format!("  nodes: {}\n", self.nodes), &groups);
        }
        let begin = BEGIN as usize + if self.loss > 0 { 5 } else { 0 };
        let duration = begin
            + match self.trial {
                Trial::Crash | Trial::AgentCrash => 40 * trials + 40,
                Trial::Join => 10 * trials + 30,
                Trial::Update | Trial::AgentEvent => 5 * trials + 10,
            };
        let _ = write!(text, "duration: {duration}s\ntimeline:\n");
        if self.loss > 0 {
            let _ = writeln!(text, "  - {{at: {BEGIN}s, loss: {}%}}", self.loss);
        }
        for i in 0..trials {
            let at = match (self.trial, i) {
                (Trial::Crash | Trial::AgentCrash, 0) => {
                    format!("at: {{from: {begin}s, to: {}s}}", begin + 2)
                }
                (Trial::Crash | Trial::AgentCrash, _) => {
                    format!("after: {{event: t{}, known: all, delay: {{from: 4s, to: 6s}}}}", i - 1)
                }
                // A new node runs alone for some time before it joins.
                (Trial::Join, _) => {
                    format!("after: {{event: s{i}, known: none, delay: {{from: 1s, to: 2s}}}}")
                }
                (Trial::Update | Trial::AgentEvent, _) => {
                    format!("at: {{from: {}s, to: {}s}}", 5 * i + begin, 5 * i + begin + 1)
                }
            };
            let act = match self.trial {
                Trial::Crash | Trial::AgentCrash => {
                    "crash: {nodes: {group: node, pick: 1}}".to_owned()
                }
                Trial::AgentEvent => format!(
                    "user-event: {{nodes: {{group: node, pick: 1}}, name: event-{i}, payload: x, \
                     coalesce: false}}"
                ),
                Trial::Join => {
                    let at = 10 * i + begin;
                    let alone = format!("join: {{nodes: late-0{i:02}, via: [late-010]}}");
                    let _ = writeln!(text, "  - {{id: s{i}, at: {at}s, {alone}}}");
                    let via = (i * 7 + 3) % self.nodes as usize;
                    format!("join: {{nodes: late-0{i:02}, via: [node-0{via:02}]}}")
                }
                Trial::Update => {
                    "update: {nodes: {group: node, pick: 1}, meta_bytes: 8}".to_owned()
                }
            };
            let _ = writeln!(text, "  - {{id: t{i}, {at}, {act}}}");
        }
        text
    }

    fn plan(&self, trials: usize) -> Plan {
        let text = self.scenario(trials);
        match load(Source::new(self.id, &text), &Overrides::default()) {
            Ok(scenario) => scenario.plan,
            Err(problems) => panic!("invalid scenario for {}:\n{problems}\n{text}", self.id),
        }
    }

    fn columns(&self) -> &'static [&'static str] {
        match self.trial {
            Trial::Crash => &["first", "all"],
            Trial::Join => &["t50", "t90", "t99", "t100"],
            Trial::Update => &["t10", "t50", "t90", "t99", "t100"],
            Trial::AgentCrash | Trial::AgentEvent => &["first", "t50", "t90", "all"],
        }
    }

    /// Simulates each measured cluster once.
    pub fn replicate(&self, plans: &[Plan], number: u64) -> Trials {
        let run = |(cluster, plan): (usize, &Plan)| {
            let seed = number * 1000 + cluster as u64 + 1;
            let trials = plan.timeline.iter().filter(|e| e.id.starts_with('t')).count();
            if self.trial.is_of_agents() {
                return self
                    .read_logs(&Simulation::run_watched(plan, seed, Logs::default()).1, trials);
            }
            self.read(&Simulation::run(plan, seed), trials)
        };
        plans.iter().enumerate().map(run).collect()
    }

    /// Returns one plan per measured cluster.
    pub fn plans(&self, measured: &Trials) -> Vec<Plan> {
        measured.iter().map(|trials| self.plan(trials.len())).collect()
    }

    /// Simulates each measured cluster `replicate_count` times.
    pub fn replicates(&self, measured: &Trials, replicate_count: u64) -> Vec<Trials> {
        let plans = self.plans(measured);
        (0..replicate_count).into_par_iter().map(|n| self.replicate(&plans, n)).collect()
    }

    fn read(&self, outcome: &Outcome, trials: usize) -> Vec<Vec<Option<f64>>> {
        let metric = |column: &str| match column {
            "first" => "detection.first",
            "all" => "detection.all",
            "t50" => "dissemination.t50",
            "t90" => "dissemination.t90",
            "t99" => "dissemination.t99",
            _ => "dissemination.t100",
        };
        let ms = |ns: u64| ns as f64 / 1e6;
        (0..trials)
            .map(|i| {
                let event = format!("t{i}");
                let column = |column: &&str| {
                    if *column == "t10" {
                        return curve_quantile_time(outcome, "dissemination", &event, 0.1);
                    }
                    let sample = outcome
                        .samples
                        .iter()
                        .find(|s| s.metric.name == metric(column) && s.occurrence == event);
                    let value = sample.and_then(|s| s.value).map(ms);
                    value.filter(|v| self.trial == Trial::Crash || *v <= GOSSIP_LIMIT_MS)
                };
                self.columns().iter().map(column).collect()
            })
            .collect()
    }

    /// Reads trial times from the agents' logs. As in the measurement, an event's sender counts as
    /// its first recipient.
    fn read_logs(&self, logs: &Logs, trials: usize) -> Vec<Vec<Option<f64>>> {
        let mut running: Vec<usize> = (0..self.nodes as usize).collect();
        let mut read = |i: usize| {
            let Some((since, slots)) = logs.begin(&format!("t{i}")) else { return vec![None; 4] };
            let log = if self.trial == Trial::AgentCrash {
                running.retain(|who| !slots.contains(&Slot::at(*who)));
                LogLine::Failed(MemberId(slots[0].0))
            } else {
                LogLine::EventHeard(i)
            };
            let patience =
                if self.trial == Trial::AgentCrash { u64::MAX } else { GOSSIP_LIMIT_MS as u64 };
            let times = logs.first_times(&running, since, patience, log);
            vec![
                quantile_time(&times, 0.0),
                quantile_time(&times, 0.5),
                quantile_time(&times, 0.9),
                quantile_time(&times, 1.0),
            ]
        };
        (0..trials).map(&mut read).collect()
    }

    /// Returns the named statistics for `trials`, including their distance from the pooled
    /// simulation.
    pub fn statistics(&self, trials: &Trials, pooled: &[Vec<f64>]) -> Vec<(String, f64)> {
        let mut statistics = Vec::new();
        let all: Vec<&Vec<Option<f64>>> = trials.iter().flatten().collect();
        // Skip the first column: an agent always receives its own event first.
        let skipped = usize::from(self.trial == Trial::AgentEvent);
        for (i, column) in self.columns().iter().enumerate().skip(skipped) {
            let values = stats::sorted(all.iter().map(|t| t[i]));
            statistics.push((format!("{column} p50"), stats::quantile(&values, 0.5)));
            statistics.push((format!("{column} p90"), stats::quantile(&values, 0.9)));
            statistics.push((format!("{column} KS"), stats::ks_distance(&values, &pooled[i])));
        }
        let last = self.columns().len() - 1;
        if matches!(self.trial, Trial::Crash | Trial::AgentCrash) {
            let spread: Vec<f64> = all.iter().filter_map(|t| Some(t[last]? - t[0]?)).collect();
            statistics.push(("mean time from first to all".to_owned(), stats::mean(&spread)));
        } else {
            let missing = all.iter().filter(|t| t[last].is_none()).count() as f64;
            statistics.push(("fraction not reached".to_owned(), missing / all.len() as f64));
        }
        statistics
    }

    /// Returns each column's values across all replicates, in ascending order.
    pub fn pooled(&self, replicates: &[Trials]) -> Vec<Vec<f64>> {
        (0..self.columns().len())
            .map(|i| stats::sorted(replicates.iter().flatten().flatten().map(|t| t[i])))
            .collect()
    }
}

/// Returns the time in milliseconds for an event to reach the fraction `share` of the other nodes
/// (at least one). An update's origin is the first node in its curve.
pub fn curve_quantile_time(outcome: &Outcome, curve: &str, event: &str, share: f64) -> Option<f64> {
    let origin = f64::from(u8::from(curve == "dissemination"));
    let curve = outcome.curves.iter().find(|c| c.curve == curve && c.occurrence == event)?;
    let wanted = ((curve.members as f64 - origin) * share).ceil().max(1.0) + origin;
    let point = curve.points.iter().find(|(_, value)| *value >= wanted)?;
    Some(point.0 as f64 / 1e6)
}
