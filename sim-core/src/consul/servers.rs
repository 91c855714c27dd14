//! The checks of each datacenter's leader and voters, and the metrics that follow from them: leader
//! downtime, election time and failure tolerance.

use wavetank_applications::{
    consul::{self, WRITE_INTERVAL},
    raft::{Configuration, Role, ServerId, Term},
};
use wavetank_protocol::{Nanos, Time};

use super::{
    Agents, Datacenter,
    check::Deadlines,
    measures::{curve, step},
    quorum::{Gateways, Server, State},
};
use crate::{
    Slot,
    health::{Check, Failure, Periods},
    metrics,
    observe::ClusterRef,
    outcome::{Gauge, Outcome, Reason, Sample},
};

/// A time in which a datacenter has no leader that can commit.
#[derive(Clone, Copy, Debug)]
pub(super) struct Outage {
    pub from: Time,
    /// Its length, or `None` while it lasts.
    pub length: Option<Nanos>,
    /// Whether it ended with a new leader or term.
    has_election: bool,
}

/// The state of one datacenter's Raft cluster.
#[derive(Debug, Default)]
struct Leadership {
    /// Whether any of its nodes has started, and it has not been retired. Only then does it need a
    /// leader.
    has_started: bool,
    /// The latest leader that could commit, and its term.
    leader: Option<(Slot, Term)>,
    /// The configuration of the latest leader, whether or not it could commit.
    configuration: Configuration,
    /// When a leader's lease expired: the leader, and its last contact with a quorum.
    expired: Option<(Slot, Time)>,
    /// Why no leader can commit, and since when.
    failure: Option<(Reason, Time)>,
    /// The outages that have ended, and their total length.
    outages: Vec<Outage>,
    downtime: Nanos,
    tolerance: usize,
}

impl Leadership {
    /// Iterates over all outages, including the one in progress.
    fn outages(&self) -> impl Iterator<Item = Outage> {
        let open = self.failure.map(|(_, from)| Outage { from, length: None, has_election: false });
        self.outages.iter().copied().chain(open)
    }

    /// Ends the outage in progress, if there is one.
    fn end_outage(&mut self, has_election: bool, now: Time) {
        if let Some((_, from)) = self.failure.take() {
            self.outages.push(Outage { from, length: Some(now - from), has_election });
            self.downtime += now - from;
        }
    }

    /// Returns when an outage began that is found now. Loss and delay can make a leader useless
    /// without a change of state, which shows only when its lease expires.
    fn outage_start(&self, now: Time) -> Time {
        let recovered = self.outages.last().map(|last| last.from + last.length.unwrap_or(0));
        let expired = self.expired.filter(|(slot, _)| self.leader.is_some_and(|l| l.0 == *slot));
        expired.map_or(now, |(_, contact)| contact.max(recovered.unwrap_or_default()))
    }
}

/// The checks of all datacenters' servers.
#[derive(Debug)]
pub(super) struct Servers {
    deadlines: Deadlines,
    /// The time without a leader after which followers would start an election.
    heartbeat_timeout: Nanos,
    datacenters: Vec<Leadership>,
    leader: Check<usize>,
    leaders: Periods<usize>,
    voters: Check<ServerId>,
    /// The lowest failure tolerance of any datacenter, over time.
    tolerance: Vec<(Nanos, f64)>,
}

impl Servers {
    pub fn new(datacenters: &[Datacenter], config: &consul::Config, deadlines: Deadlines) -> Self {
        Self {
            deadlines,
            heartbeat_timeout: config.raft.heartbeat_timeout,
            datacenters: datacenters.iter().map(|_| Leadership::default()).collect(),
            leader: Check::new(Datacenter::most_servers(datacenters)),
            leaders: Periods::default(),
            voters: Check::new(1),
            tolerance: vec![(0, 0.0)],
        }
    }

    /// Records that a node has started. Returns whether it is the first in its datacenter.
    pub fn started(&mut self, home: usize) -> bool {
        !std::mem::replace(&mut self.datacenters[home].has_started, true)
    }

    /// Stops checking a datacenter until one of its nodes starts again.
    pub fn retire(&mut self, home: usize, now: Time) {
        let cluster = &mut self.datacenters[home];
        (cluster.has_started, cluster.leader) = (false, None);
        cluster.end_outage(false, now);
        self.leader.set(home, None, now);
        cluster.configuration.0.iter().for_each(|server| self.voters.set(server.id, None, now));
    }

    /// Records that a leader has had no contact with a quorum since a time.
    pub fn lease_expired(&mut self, home: usize, leader: Slot, since: Time) {
        self.datacenters[home].expired = Some((leader, since));
    }

    /// Evaluates the checks. Returns the gateways of each datacenter that has a working leader.
    pub fn update(&mut self, state: State<'_>, all: &[Datacenter]) -> Vec<Option<Gateways>> {
        let homes = all.iter().enumerate();
        let gateways = homes.map(|(home, own)| self.update_datacenter(state, home, own)).collect();
        let started = self.datacenters.iter().filter(|cluster| cluster.has_started);
        let lowest = started.map(|cluster| cluster.tolerance).min();
        step(&mut self.tolerance, state.hosts.now(), lowest.unwrap_or(0) as f64);
        gateways
    }

    fn update_datacenter(
        &mut self,
        state: State<'_>,
        home: usize,
        datacenter: &Datacenter,
    ) -> Option<Gateways> {
        if !self.datacenters[home].has_started {
            return None;
        }
        let (now, running) = (state.hosts.now(), datacenter.running(state));
        let mut leaders = running.clone();
        leaders.retain(|server| state.tolerance(*server).is_some());
        let slots: Vec<Slot> = leaders.iter().map(|leader| leader.slot).collect();
        let deadline = state.config.raft.leader_lease_timeout;
        let split = Failure { reason: Reason::SeparateClusters, deadline, nodes: &slots };
        self.leaders.set(home, (slots.len() > 1).then_some(split), now);

        let term = |server: &Server<'_>| server.raft.storage().term;
        let leader = leaders.iter().copied().max_by_key(term);
        let nominal = running.iter().copied().filter(|server| server.raft.role() == Role::Leader);
        if let Some(latest) = leader.or_else(|| nominal.max_by_key(term)) {
            let new = latest.raft.configuration();
            let old = std::mem::replace(&mut self.datacenters[home].configuration, new.clone());
            for removed in old.0.iter().filter(|server| new.get(server.id).is_none()) {
                self.voters.set(removed.id, None, now);
            }
        }
        self.update_voters(state, home, &running, leader);

        let cluster = &mut self.datacenters[home];
        cluster.tolerance = leaders.iter().filter_map(|l| state.tolerance(*l)).min().unwrap_or(0);
        if let Some(leader) = leader {
            let current = Some((leader.slot, term(&leader)));
            let has_election = std::mem::replace(&mut cluster.leader, current) != current;
            cluster.end_outage(has_election, now);
            self.leader.set(home, None, now);
        } else {
            let reason = state.outage(&running, datacenter.expect, &cluster.configuration);
            let Deadlines { failover, startup, discovery, cleanup, .. } = self.deadlines;
            let deadline = failover.saturating_add(match reason {
                _ if cluster.leader.is_none() => startup.saturating_add(discovery),
                Reason::NotBootstrapped => discovery,
                Reason::StaleAddress => cleanup,
                _ => 0,
            });
            let from = cluster.failure.map_or_else(|| cluster.outage_start(now), |open| open.1);
            let since = if cluster.failure.replace((reason, from)).is_none() { from } else { now };
            let nodes = involved(state, datacenter, cluster, reason);
            self.leader.set(home, Some(Failure { reason, deadline, nodes: &nodes }), since);
        }
        cluster.expired = None;
        leader.map(|_| state.gateways(&running, &leaders))
    }

    /// Checks each voter, and each running server that waits for its vote. Without a working
    /// leader, a server fails only for a fault of its own.
    fn update_voters<'a>(
        &mut self,
        state: State<'a>,
        home: usize,
        running: &[Server<'a>],
        leader: Option<Server<'a>>,
    ) {
        let (now, configuration) = (state.hosts.now(), &self.datacenters[home].configuration);
        let fault = |voter| match leader {
            Some(leader) => state.follower_fault(leader, voter),
            None => state
                .process_fault(voter.id)
                .or_else(|| state.isolation(running, Agents::slot_of(voter.id))),
        };
        let dead = configuration.voters().filter(|v| fault(*v) == Some(Reason::DeadVoter)).count();
        let is_stuck = dead > state.config.removable(configuration.voters().count());
        for &server in configuration.0.iter() {
            let (id, fault) = (server.id, fault(server));
            let is_gone = !server.is_voter && fault == Some(Reason::DeadVoter);
            if is_gone || fault.is_none() && leader.is_none() {
                self.voters.suspend(id, now);
                continue;
            }
            let nodes = [Agents::slot_of(id)];
            let failure = fault.map(|reason| {
                let restore = (reason == Reason::Restoring).then_some(state.config.raft);
                let wait = if server.is_voter { 0 } else { state.config.server_stabilization_time };
                let deadline =
                    self.deadlines.cleanup + wait + restore.map_or(0, |r| r.snapshot_time);
                let is_stuck = is_stuck && reason == Reason::DeadVoter;
                let reason = if is_stuck { Reason::StuckVoter } else { reason };
                Failure { reason, deadline, nodes: &nodes }
            });
            self.voters.set(id, failure, now);
        }
    }

    /// Returns a datacenter's leader, if it can commit.
    pub fn leader(&self, home: usize) -> Option<Slot> {
        let cluster = &self.datacenters[home];
        cluster.leader.filter(|_| cluster.failure.is_none()).map(|(slot, _)| slot)
    }

    /// Returns why a datacenter has no leader that can commit.
    pub fn failure(&self, home: usize) -> Option<Reason> {
        self.datacenters[home].failure.map(|(reason, _)| reason)
    }

    /// Returns a datacenter's time without a leader that can commit, so far.
    pub fn downtime(&self, home: usize, now: Time) -> Nanos {
        let cluster = &self.datacenters[home];
        cluster.downtime + cluster.failure.map_or(0, |(_, since)| now - since)
    }

    /// Iterates over a datacenter's outages that are long enough to be outages of writes too.
    pub fn write_outages(&self, home: usize) -> impl Iterator<Item = Outage> {
        let outages = self.datacenters[home].outages();
        outages.filter(|outage| outage.length.is_none_or(|length| length > WRITE_INTERVAL))
    }

    /// Ends the run, and adds the problems and metrics to its outcome.
    pub fn finish(&mut self, all: &[Datacenter], cluster: &ClusterRef<'_>, outcome: &mut Outcome) {
        let (name, node) = (|home: usize| all[home].name.clone(), |slot| cluster.slot_name(slot));
        self.leaders.finish(&metrics::LEADERS_CHECK, name, node, outcome);
        self.leader.periods.finish(&metrics::LEADER_CHECK, name, node, outcome);
        let voter = |id| node(Agents::slot_of(id));
        self.voters.periods.finish(&metrics::VOTERS_CHECK, voter, node, outcome);

        // A stall that is too short to cause an election would only dilute the election times.
        let counts = |outage: &Outage| {
            let shortest = if outage.has_election { 0 } else { self.heartbeat_timeout };
            outage.length.is_none_or(|length| length > shortest)
        };
        let outages = self.datacenters.iter().flat_map(Leadership::outages).filter(counts);
        let sample = |o: Outage| Sample::new(&metrics::LEADER_ELECTION_TIME, o.from, o.length);
        outcome.samples.extend(outages.map(sample));
        let has_leaders = self.datacenters.iter().all(|cluster| cluster.failure.is_none());
        let worst = self.datacenters.iter().map(|cluster| cluster.downtime).max();
        let downtime = worst.filter(|_| has_leaders);
        outcome.samples.push(Sample::new(&metrics::LEADER_DOWNTIME, Time::ZERO, downtime));
        outcome.gauges.push(self.tolerance_gauge(cluster.now));
        outcome.curves.push(curve("raft.tolerance", "", &self.tolerance));
    }

    fn tolerance_gauge(&self, now: Time) -> Gauge {
        let ends = self.tolerance.iter().skip(1).map(|point| point.0).chain([now.0]);
        let mut gauge = Gauge::new(&metrics::RAFT_FAILURE_TOLERANCE);
        self.tolerance.iter().for_each(|(_, level)| gauge.add(*level));
        let areas = self.tolerance.iter().zip(ends);
        let area: f64 = areas.map(|((from, level), to)| level * (to - from) as f64).sum();
        Gauge { count: 1, sum: area / now.0.max(1) as f64, ..gauge }
    }
}

/// Returns the servers behind an outage: the voters with a fault of their own, or else the latest
/// leader if it is being replaced, or else all.
fn involved(
    state: State<'_>,
    datacenter: &Datacenter,
    cluster: &Leadership,
    reason: Reason,
) -> Vec<Slot> {
    let faulty = cluster.configuration.voters().filter(|v| state.process_fault(v.id).is_some());
    let faulty: Vec<Slot> = faulty.map(|voter| Agents::slot_of(voter.id)).collect();
    match cluster.leader {
        _ if !faulty.is_empty() => faulty,
        Some((slot, _)) if reason == Reason::Election => vec![slot],
        _ => datacenter.servers.clone(),
    }
}
