//! Counts elections, measures write latency and Nomad clients, and checks Raft's safety properties
//! (Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm", figure 3).

use std::collections::{BTreeMap, BTreeSet};

use wavetank_applications::{
    consul::{Agent, Event, Product},
    raft::{self, Role, Term},
};
use wavetank_protocol::{Nanos, Time, member::MemberId};

use super::{
    apps::{Apps, incident},
    health::Health,
    wan,
};
use crate::{
    Slot,
    expectation::Tally,
    metrics::{self, AgentCounts, Metric, family},
    observe::{
        measures::{Measures, RunEnd},
        samples::Buckets,
    },
    outcome::{Curve, Outcome, Sample},
    plan::{Plan, SlotSet},
    runtime::Runtime,
};

/// The maximum number of points in a curve.
const MAX_POINTS: usize = 2000;

/// The maximum number of `clients.down` incidents in a run.
const MAX_DOWN: usize = 100;

/// Raft's safety properties, checked against everything that any server has committed.
#[derive(Debug, Default)]
struct Safety {
    /// The terms in which a leader was elected.
    led_terms: BTreeSet<Term>,
    /// The term of each committed entry, and the highest term in which an entry was committed.
    committed: Vec<Term>,
    commit_term: Term,
}

impl Safety {
    /// Checks election safety and leader completeness.
    fn elected(&mut self, term: Term, log: &raft::Storage) -> bool {
        let is_only = self.led_terms.insert(term);
        // A vote can be delayed, so a leader of an old term may lack later entries.
        let last = self.committed.last().copied().filter(|_| term > self.commit_term);
        is_only && last.is_none_or(|last| log.term_at(self.committed.len() as u64) == last)
    }

    /// Checks state machine safety. Equal terms at an index imply equal entries up to it.
    fn committed(&mut self, index: u64, log: &raft::Storage) -> bool {
        let known = (self.committed.len() as u64).min(index);
        let agrees = known == 0 || self.committed[known as usize - 1] == log.term_at(known);
        if !agrees {
            // Continue with the new history, so that one loss counts once.
            self.committed.clear();
        }
        if index > self.committed.len() as u64 {
            self.commit_term = log.term;
            self.committed
                .extend((self.committed.len() as u64 + 1..=index).map(|i| log.term_at(i)));
        }
        agrees
    }
}

/// A server's name and the changes of its role and term.
#[derive(Debug, Default)]
struct History {
    name: String,
    /// The index of its datacenter.
    home: usize,
    roles: Vec<(Nanos, f64)>,
    terms: Vec<(Nanos, f64)>,
}

/// Returns a curve of the first `MAX_POINTS` points.
pub(super) fn curve(curve: &'static str, subject: &str, points: &[(Nanos, f64)]) -> Curve {
    let points = points[..points.len().min(MAX_POINTS)].to_vec();
    Curve { curve, subject: subject.to_owned(), points, ..Curve::default() }
}

/// Appends a point to a step curve if the value has changed.
pub(super) fn step(points: &mut Vec<(Nanos, f64)>, now: Time, value: f64) {
    points.pop_if(|last| last.0 == now.0);
    if points.last().is_none_or(|last| last.1 != value) {
        points.push((now.0, value));
    }
}

/// What one datacenter's Raft cluster has done so far.
#[derive(Debug, Default)]
struct Progress {
    term: Term,
    safety: Safety,
    /// When the latest successful write started.
    last_write: Time,
}

/// The state of the agents' metrics.
#[derive(Debug, Default)]
pub(super) struct AgentMeasures {
    counts: AgentCounts,
    is_nomad: bool,
    servers: BTreeMap<Slot, History>,
    latencies: Buckets,
    datacenters: Vec<Progress>,
    /// The Nomad clients that have stopped but are not yet marked down.
    stopped_clients: BTreeMap<MemberId, Option<Time>>,
    /// The running Nomad clients that are marked down.
    down_clients: BTreeSet<MemberId>,
    /// The first [`MAX_DOWN`] times that a running client was marked down.
    marked_down: Vec<(MemberId, Time)>,
    /// The checks, the WAN pool's outcome and the applications, once the run has ended.
    pub health: Option<Health>,
    pub wan: Option<Outcome>,
    pub apps: Option<Apps>,
    samples: Vec<(&'static Metric, Time, Option<Nanos>)>,
}

impl AgentMeasures {
    pub fn new(plan: &Plan, servers: &SlotSet, product: Product) -> Self {
        let history = |slot| {
            let (name, home) = (plan.cluster.name(slot), plan.cluster.datacenter(slot).into());
            (slot, History { name, home, ..History::default() })
        };
        Self {
            is_nomad: product == Product::Nomad,
            servers: servers.iter().map(history).collect(),
            datacenters: (0..plan.cluster.datacenters.len().max(1))
                .map(|_| Progress::default())
                .collect(),
            ..Self::default()
        }
    }

    /// Forgets the election that a converged start assumes.
    pub fn reset(&mut self) {
        self.counts = AgentCounts::default();
        self.samples.clear();
    }

    /// Returns when the latest successful write to a server's datacenter started.
    pub fn last_write(&self, server: Slot) -> Time {
        self.datacenters[self.servers[&server].home].last_write
    }

    pub fn started(&mut self, name: MemberId) {
        self.stopped_clients.remove(&name);
    }

    pub fn stopped(&mut self, slot: Slot, name: MemberId, now: Time) {
        if self.is_nomad && !self.servers.contains_key(&slot) {
            self.stopped_clients.insert(name, (!self.down_clients.contains(&name)).then_some(now));
        }
    }

    /// Records a successful write to a datacenter.
    pub fn written(&mut self, target: usize, began: Time, now: Time) {
        self.latencies.add(Some(now - began));
        let last = &mut self.datacenters[target].last_write;
        *last = began.max(*last);
    }

    pub fn event(&mut self, agents: &Runtime<Agent>, slot: Slot, event: &Event, now: Time) {
        match event {
            Event::Raft(event) => self.raft_event(agents, slot, *event, now),
            &Event::ClientDown(name) => match self.stopped_clients.get_mut(&name) {
                Some(stopped) => {
                    let sample = |since| (&metrics::CLIENTS_DETECTION, since, Some(now - since));
                    self.samples.extend(stopped.take().map(sample));
                }
                None if self.down_clients.insert(name) => {
                    self.counts.clients_down += 1;
                    if self.marked_down.len() < MAX_DOWN {
                        self.marked_down.push((name, now));
                    }
                }
                None => {}
            },
            Event::ClientReady(name) => _ = self.down_clients.remove(name),
            _ => {}
        }
    }

    fn raft_event(&mut self, agents: &Runtime<Agent>, slot: Slot, event: raft::Event, now: Time) {
        let Some(raft) = agents.program(slot).and_then(Agent::raft) else { return };
        let storage = raft.storage();
        let home = self.servers[&slot].home;
        let cluster = &mut self.datacenters[home];
        let is_safe = match event {
            // A single voter has already won by the time that its events arrive here.
            raft::Event::Entered(Role::Candidate, _) if raft.role() == Role::Leader => return,
            raft::Event::Committed(index) => cluster.safety.committed(index, storage),
            raft::Event::Entered(Role::Leader, term) => {
                self.counts.elections += 1;
                cluster.safety.elected(term, storage)
            }
            raft::Event::Restoring(_) => {
                self.counts.snapshots += 1;
                true
            }
            _ => true,
        };
        self.counts.violations += u64::from(!is_safe);
        self.update(agents, slot, now);
    }

    /// Updates a server's history after a change on its slot.
    pub fn update(&mut self, agents: &Runtime<Agent>, slot: Slot, now: Time) {
        let Some(history) = self.servers.get_mut(&slot) else { return };
        let Some(raft) = agents.active(slot).and_then(Agent::raft) else {
            return step(&mut history.roles, now, 0.0);
        };
        let (cluster, term) = (&mut self.datacenters[history.home], raft.storage().term);
        self.counts.terms += term.saturating_sub(cluster.term);
        cluster.term = cluster.term.max(term);
        let role = match raft.role() {
            Role::Follower if !raft.configuration().has_vote(raft.id()) => 1.0,
            Role::Follower => 2.0,
            Role::Candidate => 3.0,
            Role::Leader => 4.0,
        };
        step(&mut history.roles, now, role);
        step(&mut history.terms, now, term as f64);
    }
}

impl Measures for AgentMeasures {
    fn finish(&mut self, end: &RunEnd<'_>, outcome: &mut Outcome) {
        let now = end.cluster.now;
        let writes = self.health.as_mut().map_or_else(Tally::default, |health| {
            health.finish(end.cluster, outcome);
            health.clients.writes
        });
        let undetected = self.stopped_clients.values().flatten();
        self.samples.extend(undetected.map(|since| (&metrics::CLIENTS_DETECTION, *since, None)));
        outcome.samples.extend(
            self.samples.iter().map(|&(metric, time, value)| Sample::new(metric, time, value)),
        );
        self.apps.iter_mut().for_each(|apps| apps.finish(now, outcome));
        outcome.troubles.extend(self.marked_down.iter().map(|&(name, time)| {
            incident(&metrics::CLIENTS_DOWN, end.cluster.interner.name(name).to_owned(), time)
        }));
        outcome.unlisted.troubles += self.counts.clients_down - self.marked_down.len() as u64;

        (self.counts.writes, self.counts.writes_failed) = (writes.met, writes.missed);
        self.wan.iter().for_each(|wan| wan::add_metrics(wan, outcome));
        let counters =
            self.counts.list().filter(|c| self.is_nomad || c.metric != &metrics::CLIENTS_DOWN);
        outcome.counters.extend(counters);
        outcome.add_expectations(&family::WRITES, writes);
        let latencies = std::mem::take(&mut self.latencies).histogram(&metrics::WRITES_LATENCY);
        outcome.histograms.extend((writes.met > 0).then_some(latencies));

        for History { name, roles, terms, .. } in self.servers.values() {
            outcome
                .curves
                .extend([curve("raft.role", name, roles), curve("raft.term", name, terms)]);
        }
    }
}

#[cfg(test)]
mod tests {
    use wavetank_applications::raft::{Data, Entry, Storage};

    use super::*;

    fn log(terms: &[Term]) -> Storage {
        let log = terms.iter().map(|&term| Entry { term, data: Data::Noop }).collect();
        Storage { term: terms[terms.len() - 1], log, ..Storage::default() }
    }

    #[test]
    fn each_safety_check_catches_its_violation() {
        let mut safety = Safety::default();
        assert!(safety.elected(2, &log(&[1])) && safety.committed(3, &log(&[1, 2, 2])));
        assert!(
            !safety.elected(2, &log(&[1, 2, 2])),
            "a second leader in one term must be rejected"
        );
        assert!(
            !safety.elected(3, &log(&[1, 2])),
            "a leader that lacks a committed entry must be rejected"
        );
        assert!(safety.committed(2, &log(&[1, 2, 3])));
        assert!(
            !safety.committed(3, &log(&[1, 2, 3])),
            "a second committed entry at one index must be rejected"
        );
    }
}
