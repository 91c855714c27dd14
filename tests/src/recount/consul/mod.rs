//! The metrics of Consul's DNS and locks, and the true state of agents and services that they need.

mod dns;
mod locks;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::{Line, MetricFamily, Recount, Sample, World, deadlines::Deadline, line::names};

/// The metrics that this family recomputes. It cannot recompute `dns.queries` and `dns.query_time`,
/// because traces omit routine queries. It does not split `dns.stale_time` into stages.
pub const METRICS: [&str; 16] = [
    "dns.stale_time",
    "dns.missing_time",
    "dns.recovery_time",
    "dns.failed",
    "dns.hanging",
    "dns.missed",
    "catalog.removal_time",
    "locks.failover_time",
    "locks.release_time",
    "locks.stop_time",
    "locks.overlap_time",
    "locks.acquired",
    "locks.lost",
    "locks.overlaps",
    "locks.missed",
    "problems.locks",
];

const SECOND: u64 = 1_000_000_000;
/// The allowance for RPCs and Raft in every deadline.
const SLACK: u64 = 5 * SECOND;

/// The true state of a node.
#[derive(Debug, Default)]
struct Agent {
    /// The name of the latest process.
    name: String,
    datacenter: String,
    /// `up`, `paused` or `down`.
    status: String,
    /// The status of each of its instances.
    services: BTreeMap<String, String>,
    /// Whether the network blocks its calls to all servers, and to a majority of them.
    is_isolated: bool,
    lacks_majority: bool,
    unreachable: BTreeSet<String>,
    /// For a contender, once the servers have started: whether it can reach the leader.
    reaches_leader: Option<bool>,
    is_probe: bool,
}

/// The definitions and the true state of all nodes.
#[derive(Debug, Default)]
struct Truth {
    now: u64,
    services: BTreeMap<String, Value>,
    locks: BTreeMap<String, Value>,
    only_passing: bool,
    query_interval: u64,
    agents: BTreeMap<String, Agent>,
    /// The nodes that have run an agent.
    started: BTreeSet<String>,
    /// The time within which gossip should detect a failed node.
    detection: u64,
    /// When each datacenter's servers last changed, and how long agents may take to get over it.
    server_changes: BTreeMap<String, (u64, u64)>,
}

/// Returns a time in a definition, or 0 if it is not set.
fn time(definition: &Value, key: &str) -> u64 {
    definition[key].as_u64().unwrap_or_default()
}

fn list(definition: &Value, key: &str) -> Vec<String> {
    names(definition[key].as_array().map_or(&[], Vec::as_slice))
}

fn words(line: &Line, key: &str) -> BTreeSet<String> {
    line.text(key).split_whitespace().map(str::to_owned).collect()
}

/// Returns a sample that describes the whole run.
fn run_sample(metric: &'static str, time: u64, value: Option<u64>) -> Sample {
    let (subject, observer, event) = Default::default();
    Sample { metric, time, subject, observer, event, value }
}

/// Returns a sample about a service or lock on a node.
fn sample(metric: &'static str, name: &str, slot: &str, time: u64, value: Option<u64>) -> Sample {
    Sample { subject: format!("{name} on {slot}"), ..run_sample(metric, time, value) }
}

impl Truth {
    fn define(&mut self, run: &Line) {
        let named =
            |item: &Value| (item["name"].as_str().expect("a name").to_owned(), item.clone());
        self.services = run.list("services").iter().map(named).collect();
        self.locks = run.list("locks").iter().map(named).collect();
        self.only_passing = run.flag("only_passing");
        self.query_interval = run.number("query_interval_ns");
        for (name, service) in &self.services {
            for slot in list(service, "nodes") {
                self.agents.entry(slot).or_default().services.insert(name.clone(), "up".to_owned());
            }
        }
    }

    /// Applies a line of the kind `other`. Returns whether it is about the true state.
    fn apply(&mut self, world: &World, line: &Line) -> bool {
        let agent = self.agents.entry(line.slot().to_owned()).or_default();
        match line.what() {
            "agent state" => {
                if line.text("status") == "up" && agent.status != "paused" {
                    line.text("node").clone_into(&mut agent.name);
                    self.started.insert(line.slot().to_owned());
                    let says = world.settings(line.slot());
                    let due = Deadline::of_detection(says, self.started.len() as u64).due;
                    self.detection = self.detection.max(due);
                }
                line.text("status").clone_into(&mut agent.status);
                line.text("datacenter").clone_into(&mut agent.datacenter);
            }
            "service state" => {
                let status = line.text("status").to_owned();
                agent.services.insert(line.text("service").to_owned(), status);
            }
            "rpc reach" => {
                agent.is_isolated = line.number("reachable") == 0;
                agent.lacks_majority = line.number("reachable") <= line.number("servers") / 2;
                agent.unreachable = words(line, "unreachable");
            }
            "leader reach" => agent.reaches_leader = Some(line.flag("connected")),
            "servers changed" => {
                let change = (line.time, line.number("failover_ns"));
                self.server_changes.insert(line.text("datacenter").to_owned(), change);
            }
            "resolver started" => {
                agent.is_probe = line.text("role") == "probe";
                return false;
            }
            _ => return false,
        }
        true
    }
}

/// The metrics of services and locks.
#[derive(Debug, Default)]
pub struct Consul {
    truth: Truth,
    dns: dns::Dns,
    locks: locks::Locks,
}

impl MetricFamily for Consul {
    fn line(&mut self, world: &World, line: &Line, recount: &mut Recount) {
        self.truth.now = line.time;
        if line.kind() == "run" {
            self.truth.define(line);
        } else if line.kind() == "other" {
            if self.truth.apply(world, line) {
                self.dns.update(&self.truth, line.slot(), recount);
                self.locks.update(&self.truth);
            } else {
                self.dns.line(&self.truth, line, recount);
                self.locks.line(&self.truth, line, recount);
            }
        }
    }

    fn end(&mut self, world: &World, recount: &mut Recount) {
        self.truth.now = world.duration;
        if !self.truth.services.is_empty() {
            self.dns.end(&self.truth, recount);
        }
        if !self.truth.locks.is_empty() {
            self.locks.end(&self.truth, recount);
        }
    }
}
