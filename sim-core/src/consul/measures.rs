//! Measures leadership, write availability and Nomad clients, and checks Raft's safety properties
//! (Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm", figure 3).

use std::collections::{BTreeMap, BTreeSet};

use wavetank_applications::{
    consul::{Agent, Event, Product, WRITE_INTERVAL},
    raft::{self, Configuration, Raft, Role, Term},
};
use wavetank_protocol::{Nanos, Time, member::MemberId};

use super::{
    Agents,
    apps::{Apps, incident},
    wan,
};
use crate::{
    Slot,
    expectation::{Excuse, State, Tally},
    metrics::{self, AgentCounts, Metric, family},
    observe::{
        measures::{Measures, RunEnd},
        samples::Buckets,
    },
    outcome::{Curve, Gauge, Outcome, Sample},
    plan::{Plan, SlotSet},
    runtime::Runtime,
};

/// The maximum number of points in a curve.
const MAX_POINTS: usize = 2000;

/// The maximum number of `clients.down` incidents in a run.
const MAX_DOWN: usize = 100;

/// A client that writes once per [`WRITE_INTERVAL`].
#[derive(Debug, Default)]
struct Writer {
    /// The index of the datacenter that it writes to.
    target: usize,
    /// When its process started or resumed, unless it is stopped or paused.
    up_since: Option<Time>,
    uptime: Nanos,
    /// When the write in progress started.
    write: Option<Time>,
    /// When the first write started that has failed since the last success.
    failing_since: Option<Time>,
    /// The start and end of each outage.
    outages: Vec<(Time, Time)>,
}

impl Writer {
    /// Ends the current outage, if there is one, and returns whether there was.
    fn end_outage(&mut self, now: Time) -> bool {
        let slow = self.write.filter(|began| now - *began > WRITE_INTERVAL);
        let began = self.failing_since.take().or(slow);
        self.outages.extend(began.map(|began| (began, now)));
        began.is_some()
    }

    fn suspend(&mut self, now: Time) -> bool {
        let Some(since) = self.up_since.take() else { return false };
        self.uptime += now - since;
        self.end_outage(now)
    }
}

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

/// The state of one datacenter's Raft cluster.
#[derive(Debug, Default)]
struct Leadership {
    /// When the current period without a leader began.
    leaderless_since: Option<Time>,
    /// When the latest such period ended.
    led_since: Time,
    downtime: Nanos,
    term: Term,
    /// The configuration of the latest leader.
    configuration: Configuration,
    tolerance: usize,
    safety: Safety,
    /// When the latest successful write started.
    last_write: Time,
    /// If the servers are the writers: since when all of them have been stopped.
    all_stopped_since: Option<Time>,
}

/// The state of the agents' metrics.
#[derive(Debug, Default)]
pub(super) struct AgentMeasures {
    counts: AgentCounts,
    is_nomad: bool,
    servers: BTreeMap<Slot, History>,
    writers: BTreeMap<Slot, Writer>,
    writes: Tally,
    latencies: Buckets,
    datacenters: Vec<Leadership>,
    /// The lowest failure tolerance of any datacenter, over time.
    tolerance: Vec<(Nanos, f64)>,
    /// The Nomad clients that have stopped but are not yet marked down.
    stopped_clients: BTreeMap<MemberId, Option<Time>>,
    /// The running Nomad clients that are marked down.
    down_clients: BTreeSet<MemberId>,
    /// The first [`MAX_DOWN`] times that a running client was marked down.
    marked_down: Vec<(MemberId, Time)>,
    /// The WAN pool's outcome and the applications, once the run has ended.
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
        let leaderless =
            |_| Leadership { leaderless_since: Some(Time::ZERO), ..Leadership::default() };
        Self {
            is_nomad: product == Product::Nomad,
            servers: servers.iter().map(history).collect(),
            datacenters: (0..plan.cluster.datacenters.len().max(1)).map(leaderless).collect(),
            tolerance: vec![(0, 0.0)],
            ..Self::default()
        }
    }

    /// Forgets the election that a converged start assumes.
    pub fn reset(&mut self) {
        self.counts = AgentCounts::default();
        self.samples.clear();
    }

    /// Returns a datacenter's time without a leader so far.
    pub fn downtime(&self, home: u16, now: Time) -> Nanos {
        let cluster = &self.datacenters[usize::from(home)];
        cluster.downtime + cluster.leaderless_since.map_or(0, |since| now - since)
    }

    /// Returns when the latest successful write to a server's datacenter started.
    pub fn last_write(&self, server: Slot) -> Time {
        self.datacenters[self.servers[&server].home].last_write
    }

    /// Records a new process, with the index of the datacenter that it writes to, if it does.
    pub fn started(&mut self, slot: Slot, name: MemberId, target: Option<u16>, now: Time) {
        self.stopped_clients.remove(&name);
        if let Some(target) = target.map(usize::from) {
            // The first server to return accounts for the time in which none could take a write.
            let since = self.datacenters[target].all_stopped_since.take();
            let writer = self.writers.entry(slot).or_default();
            (writer.target, writer.up_since, writer.failing_since) =
                (target, since.or(Some(now)), since);
        }
    }

    pub fn stopped(&mut self, slot: Slot, name: MemberId, now: Time) {
        if let Some(writer) = self.writers.get_mut(&slot) {
            writer.suspend(now);
            if writer.write.take().is_some() {
                self.writes.record(State::Excused(Excuse::Stopped));
            }
            let target = writer.target;
            if self.servers.contains_key(&slot)
                && self.writers.values().all(|w| w.target != target || w.up_since.is_none())
            {
                self.datacenters[target].all_stopped_since.get_or_insert(now);
            }
        }
        if self.is_nomad && !self.servers.contains_key(&slot) {
            self.stopped_clients.insert(name, (!self.down_clients.contains(&name)).then_some(now));
        }
    }

    /// A paused writer is not waiting for the servers, so its time does not count.
    pub fn set_paused(&mut self, slot: Slot, is_paused: bool, now: Time) {
        let Some(writer) = self.writers.get_mut(&slot) else { return };
        if is_paused {
            writer.suspend(now);
        } else {
            (writer.up_since, writer.write) = (Some(now), writer.write.map(|_| now));
            self.datacenters[writer.target].all_stopped_since = None;
        }
    }

    pub fn event(&mut self, agents: &Runtime<Agent>, slot: Slot, event: &Event, now: Time) {
        match (event, self.writers.get_mut(&slot)) {
            (Event::Raft(event), _) => self.raft_event(agents, slot, *event, now),
            (Event::WriteStarted, Some(writer)) => {
                writer.write = Some(now);
                self.writes.expected += 1;
            }
            (Event::WriteEnded(Ok(())), Some(writer)) => {
                writer.end_outage(now);
                self.latencies.add(writer.write.map(|began| now - began));
                let last = &mut self.datacenters[writer.target].last_write;
                *last = writer.write.take().unwrap_or_default().max(*last);
                self.writes.record(State::Met);
            }
            (Event::WriteEnded(Err(_)), Some(writer)) => {
                writer.failing_since = writer.failing_since.or(writer.write);
                writer.write = None;
                self.writes.record(State::Missed);
            }
            (&Event::ClientDown(name), _) => match self.stopped_clients.get_mut(&name) {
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
            (Event::ClientReady(name), _) => _ = self.down_clients.remove(name),
            _ => {}
        }
    }

    fn raft_event(&mut self, agents: &Runtime<Agent>, slot: Slot, event: raft::Event, now: Time) {
        let Some(raft) = agents.program(slot).and_then(Agent::raft) else { return };
        let storage = raft.storage();
        let home = self.servers[&slot].home;
        let has_leader = self.leader(agents, home).is_some();
        let cluster = &mut self.datacenters[home];
        let is_safe = match event {
            // A single voter has already won by the time that its events arrive here.
            raft::Event::Entered(Role::Candidate, _) if raft.role() == Role::Leader => return,
            raft::Event::Committed(index) => cluster.safety.committed(index, storage),
            raft::Event::Entered(Role::Leader, term) => {
                self.counts.elections += 1;
                if let Some(since) = cluster.leaderless_since {
                    self.samples.push((&metrics::LEADER_ELECTION_TIME, since, Some(now - since)));
                }
                cluster.safety.elected(term, storage)
            }
            // A leader that cannot reach a quorum has been useless since its last contact.
            raft::Event::LeaseExpired(since) if !has_leader => {
                cluster.leaderless_since.get_or_insert(since.max(cluster.led_since));
                true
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

    /// Returns a datacenter's leader with the highest term that is neither stopped nor paused.
    fn leader<'a>(&self, agents: &'a Runtime<Agent>, home: usize) -> Option<&'a Raft> {
        let servers = self.servers.iter().filter(|(_, history)| history.home == home);
        let rafts = servers.filter_map(|(slot, _)| agents.active(*slot)?.raft());
        rafts.filter(|raft| raft.role() == Role::Leader).max_by_key(|raft| raft.storage().term)
    }

    /// Updates the leadership, the failure tolerance and the history after a change on a slot.
    pub fn update(&mut self, agents: &Runtime<Agent>, slot: Slot, now: Time) {
        let Some(home) = self.servers.get(&slot).map(|history| history.home) else { return };
        let (leader, cluster) = (self.leader(agents, home), &mut self.datacenters[home]);
        if let Some(leader) = leader {
            cluster.configuration.clone_from(leader.configuration());
            if let Some(since) = cluster.leaderless_since.take() {
                (cluster.downtime, cluster.led_since) = (cluster.downtime + (now - since), now);
            }
        } else {
            cluster.leaderless_since.get_or_insert(now);
        }
        let raft_on = |slot| agents.active(slot).and_then(Agent::raft);
        let is_up = |voter: &raft::Server| {
            let raft = raft_on(Agents::slot_of(voter.id));
            raft.is_some_and(|raft| raft.id() == voter.id && !raft.is_restoring())
        };
        let up = cluster.configuration.voters().filter(is_up).count();
        cluster.tolerance = up.saturating_sub(cluster.configuration.quorum());
        let term = raft_on(slot).map_or(0, |raft| raft.storage().term);
        self.counts.terms += term.saturating_sub(cluster.term);
        cluster.term = cluster.term.max(term);
        let lowest = self.datacenters.iter().map(|cluster| cluster.tolerance).min();
        step(&mut self.tolerance, now, lowest.unwrap_or(0) as f64);

        let Some(history) = self.servers.get_mut(&slot) else { return };
        let Some(raft) = raft_on(slot) else { return step(&mut history.roles, now, 0.0) };
        let role = match raft.role() {
            Role::Follower if !raft.configuration().has_vote(raft.id()) => 1.0,
            Role::Follower => 2.0,
            Role::Candidate => 3.0,
            Role::Leader => 4.0,
        };
        step(&mut history.roles, now, role);
        step(&mut history.terms, now, term as f64);
    }

    /// Returns the gauges of write availability, and adds the longest outage to the samples.
    fn finish_writers(&mut self, now: Time) -> [Gauge; 2] {
        let mut gauges =
            [&metrics::WRITES_UNAVAILABLE, &metrics::WRITES_AVAILABILITY].map(Gauge::new);
        let mut longest = (Some(0), Time::ZERO);
        for writer in self.writers.values_mut() {
            if let Some(since) = self.datacenters[writer.target].all_stopped_since.take() {
                (writer.up_since, writer.failing_since) = (Some(since), Some(since));
            }
            let is_unending = writer.suspend(now);
            let lengths = writer.outages.iter().map(|(from, to)| (Some(*to - *from), *from));
            longest = match writer.outages.last() {
                Some((from, _)) if is_unending => (None, *from),
                _ if longest.0.is_none() => longest,
                _ => lengths.fold(longest, std::cmp::max),
            };
            if writer.write.is_some() {
                self.writes.record(State::Pending);
            }
            if writer.uptime > 0 {
                let down: Nanos = writer.outages.iter().map(|(from, to)| *to - *from).sum();
                gauges[0].add(down as f64 / writer.uptime as f64);
                gauges[1].add((writer.uptime - down) as f64 / writer.uptime as f64);
            }
        }
        if self.writes.expected > 0 {
            self.samples.push((&metrics::WRITES_OUTAGE, longest.1, longest.0));
        }
        gauges
    }

    /// Returns the number of writers in an outage over time.
    fn outage_curve(&self) -> Vec<(Nanos, f64)> {
        let outages = self.writers.values().flat_map(|writer| &writer.outages);
        let mut changes: Vec<(Time, i32)> =
            outages.flat_map(|(from, to)| [(*from, 1), (*to, -1)]).collect();
        changes.sort_unstable();
        let (mut points, mut count) = (vec![(0, 0.0)], 0);
        for (time, change) in changes {
            count += change;
            step(&mut points, time, f64::from(count));
        }
        points
    }

    fn tolerance_gauge(&self, now: Time) -> Gauge {
        let ends = self.tolerance.iter().skip(1).map(|point| point.0).chain([now.0]);
        let mut gauge = Gauge::new(&metrics::RAFT_FAILURE_TOLERANCE);
        self.tolerance.iter().for_each(|(_, level)| gauge.add(*level));
        let area: f64 = self
            .tolerance
            .iter()
            .zip(ends)
            .map(|((from, level), to)| level * (to - from) as f64)
            .sum();
        Gauge { count: 1, sum: area / now.0.max(1) as f64, ..gauge }
    }
}

impl Measures for AgentMeasures {
    fn finish(&mut self, end: &RunEnd<'_>, outcome: &mut Outcome) {
        let now = end.cluster.now;
        let gauges = self.finish_writers(now).into_iter().chain([self.tolerance_gauge(now)]);
        outcome.gauges.extend(gauges.filter(|gauge| gauge.count > 0));
        let leaderless = self.datacenters.iter().filter_map(|cluster| cluster.leaderless_since);
        let worst = self.datacenters.iter().map(|cluster| cluster.downtime).max();
        let downtime = worst.filter(|_| leaderless.clone().count() == 0);
        self.samples.push((&metrics::LEADER_DOWNTIME, Time::ZERO, downtime));
        self.samples.extend(leaderless.map(|since| (&metrics::LEADER_ELECTION_TIME, since, None)));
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

        (self.counts.writes, self.counts.writes_failed) = (self.writes.met, self.writes.missed);
        self.wan.iter().for_each(|wan| wan::add_metrics(wan, outcome));
        let counters =
            self.counts.list().filter(|c| self.is_nomad || c.metric != &metrics::CLIENTS_DOWN);
        outcome.counters.extend(counters);
        outcome.add_expectations(&family::WRITES, self.writes);
        let latencies = std::mem::take(&mut self.latencies).histogram(&metrics::WRITES_LATENCY);
        outcome.histograms.extend((self.writes.met > 0).then_some(latencies));

        outcome.curves.push(curve("writes.down", "", &self.outage_curve()));
        outcome.curves.push(curve("raft.tolerance", "", &self.tolerance));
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
