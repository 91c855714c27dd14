//! Reproduces what an operator sees on one agent: its log and the output of `serf members` and
//! `serf info`.
//!
//! The text matches upstream. Log timestamps start at 2000/01/01 00:00:00. Members are sorted by
//! name and tags by key, whereas the upstream order is random.

mod catalog;
mod consul;
mod failures;
mod log;
mod memberlist;
mod messages;
mod notifications;
mod products;
mod tables;

use std::fmt;

use wavetank_protocol::{Nanos, Time};
use wavetank_scenarios::CheckedScenario;
use wavetank_sim_core::{Slot, cluster::Simulation, plan::Plan, threshold::nearest};

pub use log::{Level, Line};
pub use messages::{Message, Wording};

use log::{Log, Logs};

/// One node's log, member list and status at a point in a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OperatorView {
    /// The log up to that time.
    pub log: Vec<Line>,
    /// Whether the node's process is running.
    pub is_running: bool,
    /// The member list, one line per member, in `serf members` format. Without Serf, this is
    /// memberlist's view.
    pub members: Vec<String>,
    /// The output of `serf info`; empty without Serf.
    pub info: Vec<String>,
    /// The ring status page; empty without a dskit ring.
    pub ring: Vec<String>,
    /// The notifications that all Alertmanager peers have sent, and why.
    pub notifications: Vec<String>,
    /// The Raft configuration, if the node is a Consul or Nomad server.
    pub raft_peers: Vec<String>,
    /// Consul's answers about services and locks, each after a blank line and its command.
    pub catalog: Vec<String>,
    /// The name of the product's command, if the cluster has servers.
    pub product: Option<&'static str>,
    /// Whether the node runs the `serf` agent rather than an application that embeds the library.
    pub is_agent: bool,
}

impl OperatorView {
    /// Runs one seed up to and including `time` (in nanoseconds) and captures the node on `slot`.
    /// The log includes lines at `level` and above.
    pub fn new(
        scenario: &CheckedScenario,
        seed: u64,
        slot: Slot,
        time: Nanos,
        level: Level,
    ) -> Self {
        let (plan, port) = (&scenario.plan, scenario.preset.port);
        let end = plan.duration.min(time.saturating_add(1));
        let mut log = Log::new(scenario, slot, level);
        let mut sim = Simulation::watched(plan, seed, &mut log);
        sim.advance(Time(end));
        let is_running = sim.lan().host(slot).is_running();
        let members = match (is_running, sim.lan().serf(slot)) {
            (false, _) => Vec::new(),
            (true, Some(_)) => tables::serf_members(&sim, slot, port),
            (true, None) => tables::members(&sim, slot, port),
        };
        let is_agent = scenario.preset.is_serf_agent();
        let info = tables::info(&sim, slot, is_agent);
        let ring = tables::ring(&sim, plan, slot);
        // Both products serve Raft on the port below their gossip port.
        let raft_peers = tables::raft_peers(&sim, slot, port - 1);
        let product = plan.cluster.servers.as_ref().map(|servers| servers.config.product.name());
        let catalog = if is_running { catalog::answers(&sim, plan, slot) } else { Vec::new() };
        sim.finish();
        Self {
            notifications: log.notifications.lines(),
            log: log.into_lines(Time(end)),
            is_running,
            members,
            info,
            ring,
            raft_peers,
            catalog,
            product,
            is_agent,
        }
    }
}

impl fmt::Display for OperatorView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for line in &self.log {
            writeln!(f, "{line}")?;
        }
        if !self.log.is_empty() {
            writeln!(f)?;
        }
        if self.is_running {
            self.write_commands(f)?;
        } else {
            writeln!(f, "the agent is not running at this time")?;
        }
        if !self.notifications.is_empty() {
            writeln!(f, "\n# Notifications from all peers\n{}", self.notifications.join("\n"))?;
        }
        Ok(())
    }
}

impl OperatorView {
    /// Writes the commands that an operator runs on the node, with their output.
    fn write_commands(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let program = if self.is_agent { "serf " } else { "" };
        match self.product {
            Some("nomad") => writeln!(f, "$ nomad server members")?,
            Some(product) => writeln!(f, "$ {product} members")?,
            None => writeln!(f, "$ {program}members")?,
        }
        for line in &self.members {
            writeln!(f, "{line}")?;
        }
        if let Some(product) = self.product.filter(|_| !self.raft_peers.is_empty()) {
            let peers = self.raft_peers.join("\n");
            writeln!(f, "\n$ {product} operator raft list-peers -stale\n{peers}")?;
        }
        if !self.ring.is_empty() {
            writeln!(f, "\n$ curl /ring\n{}", self.ring.join("\n"))?;
        }
        if !self.info.is_empty() {
            writeln!(f, "\n$ {program}info")?;
            for line in &self.info {
                writeln!(f, "{line}")?;
            }
        }
        self.catalog.iter().try_for_each(|line| writeln!(f, "{line}"))
    }
}

/// Runs one seed to its end, and returns each node's name and its log lines at `level` and above.
///
/// Unlike an [`OperatorView`], each log is complete: after a converged start, it begins with the
/// lines of a process that starts and finds all members at time 0.
pub fn logs(scenario: &CheckedScenario, seed: u64, level: Level) -> Vec<(String, Vec<Line>)> {
    let cluster = &scenario.plan.cluster;
    let mut logs = Logs(cluster.all_slots().map(|slot| Log::new(scenario, slot, level)).collect());
    logs.0.iter_mut().for_each(|log| log.product.logs_convergence = true);
    let (_, Logs(logs)) = Simulation::run_watched(&scenario.plan, seed, logs);
    let end = Time(scenario.plan.duration);
    logs.into_iter().map(|log| (cluster.name(log.slot), log.into_lines(end))).collect()
}

/// Returns the slot of the node named `name`.
///
/// # Errors
///
/// Returns a message with suggestions if no node has that name.
pub fn slot_of(plan: &Plan, name: &str) -> Result<Slot, String> {
    let names: Vec<String> = plan.cluster.all_slots().map(|s| plan.cluster.name(s)).collect();
    if let Some(index) = names.iter().position(|n| n == name) {
        return Ok(Slot::at(index));
    }
    let texts: Vec<&str> = names.iter().map(String::as_str).collect();
    let hint = match (nearest(name, &texts), texts.as_slice()) {
        (Some(near), _) => format!("did you mean `{near}`?"),
        (None, [first, .., last]) => format!("node names range from {first} to {last}"),
        (None, _) => format!("the only node is {}", texts.join(", ")),
    };
    Err(format!("unknown node `{name}`; {hint}"))
}
