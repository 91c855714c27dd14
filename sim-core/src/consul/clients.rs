//! The check of every client's access to the servers, and the write metrics that follow from it.
//!
//! The true state decides whether a client could write. A few *writers* also try, which reveals
//! what the state does not show, such as a call that hangs on a crashed host. A [`Writer`] is a
//! role that passes to another client when its process stops, and its unanswered writes go with it.
//!
//! A client's time is accounted for only when something changes for it. All clients of a datacenter
//! are visited only when its gateways or the network change.

use std::{collections::BTreeMap, sync::Arc};

use wavetank_applications::consul::{Event, KEEP_ALIVE_TIMEOUT, Peer, WRITE_INTERVAL};
use wavetank_protocol::{Nanos, Time, member::AddressId};

use super::{
    Datacenter,
    check::Deadlines,
    measures::{curve, step},
    quorum::{Gateways, State},
    servers::Servers,
};
use crate::{
    Slot,
    expectation::{self, Excuse, Tally},
    health::{Check, Failure},
    metrics,
    observe::ClusterRef,
    outcome::{Gauge, Outcome, Reason, Sample},
    watch::AgentState,
};

/// What the true state says about a client's writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Access {
    Open,
    /// A leader that it depends on cannot commit, which is the leader check's concern.
    NoLeader,
    Blocked(Reason),
}

/// The servers that a datacenter's clients depend on.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) enum Route {
    /// A client can write through any of these servers.
    Open(Gateways),
    /// There is no leader yet, and a client will need one of these servers.
    Electing(Gateways),
    /// No client can write until an operator repairs the servers.
    #[default]
    Lost,
}

/// The subject of a period: a client's access, or the results of the writer with an index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Subject {
    Client(Slot),
    Writer(usize),
}

/// The role of writing once per [`WRITE_INTERVAL`].
#[derive(Debug, Default)]
struct Writer {
    /// The client that has the role, or last had it.
    slot: Slot,
    /// When the write in progress started.
    write: Option<Time>,
    /// When the first write since the last success started. Time without a running client moves it.
    unanswered: Option<Time>,
    has_failed: bool,
    /// Since when no running client has had the role.
    idle_since: Option<Time>,
}

impl Writer {
    /// Returns since when writes have been failing, or hanging for longer than `limit`.
    fn failing_since(&self, now: Time, limit: Nanos) -> Option<Time> {
        self.unanswered.filter(|since| self.has_failed || now - *since > limit)
    }
}

/// A time in which a client cannot write.
#[derive(Clone, Copy, Debug, Default)]
struct Outage {
    from: Time,
    /// Its length, without the time in which the client was down.
    length: Nanos,
    /// The parts in which only this client was blocked, and that only its writes revealed.
    blocked: Nanos,
    observed: Nanos,
    has_failed_write: bool,
}

impl Outage {
    /// Returns whether a write would have failed, if only the client had been a writer. A write
    /// fails once its dial times out.
    fn is_unsampled(&self, client: &Client) -> bool {
        client.writer.is_none() && self.blocked > KEEP_ALIVE_TIMEOUT && !self.has_failed_write
    }
}

#[derive(Debug)]
struct Client {
    /// A client that is leaving counts as down.
    state: AgentState,
    /// Whether it was the last client up. It then accounts for leader outages until another starts.
    is_last: bool,
    access: Access,
    writer: Option<u32>,
    /// The servers that are alive in its gossip pool.
    known: Arc<Vec<Peer>>,
    /// The end of the time that has been accounted for.
    updated: Time,
    uptime: Nanos,
    downtime: Nanos,
    outage: Option<Box<Outage>>,
}

/// The clients of one datacenter.
#[derive(Debug, Default)]
struct Group {
    route: Route,
    /// The number of clients that are up, and the last one if there is none.
    up: usize,
    last: Option<Slot>,
    /// The writers that wait for a client.
    vacant: Vec<u32>,
}

/// The clients of all datacenters.
#[derive(Debug)]
pub(super) struct Clients {
    deadlines: Deadlines,
    /// The time after which a write counts as hanging.
    patience: Nanos,
    /// Each slot's client. Servers count as clients in a datacenter that starts without any.
    all: Vec<Option<Client>>,
    groups: Vec<Group>,
    writers: Vec<Writer>,
    check: Check<Subject>,
    pub writes: Tally,
    /// The outages of clients that are not writers in which a write would have failed.
    unsampled: u64,
    /// The total uptime of writers, and the part in outages that only their writes revealed.
    writing_time: Nanos,
    observed: Nanos,
    /// The longest outage so far: its length, whether a writer had it, its start and its client.
    longest: (Nanos, bool, Time, Slot),
    /// The changes in the number of clients in an outage.
    changes: BTreeMap<Time, i32>,
}

impl Clients {
    pub fn new(
        datacenters: &[Datacenter],
        slots: usize,
        writers: &[Slot],
        patience: Nanos,
        deadlines: Deadlines,
    ) -> Self {
        let mut all: Vec<Option<Client>> = (0..slots).map(|_| None).collect();
        let known = Arc::default();
        for slot in datacenters.iter().flat_map(|datacenter| datacenter.clients.iter()) {
            all[slot.index()] = Some(Client {
                state: AgentState::Down,
                is_last: false,
                access: Access::NoLeader,
                writer: writers.binary_search(&slot).ok().map(|index| index as u32),
                known: Arc::clone(&known),
                updated: Time::ZERO,
                uptime: 0,
                downtime: 0,
                outage: None,
            });
        }
        Self {
            deadlines,
            patience: patience.max(WRITE_INTERVAL),
            all,
            groups: datacenters.iter().map(|_| Group::default()).collect(),
            writers: writers.iter().map(|&slot| Writer { slot, ..Writer::default() }).collect(),
            check: Check::new(Datacenter::most_servers(datacenters)),
            writes: Tally::default(),
            unsampled: 0,
            writing_time: 0,
            observed: 0,
            longest: (0, false, Time::ZERO, Slot(0)),
            changes: BTreeMap::new(),
        }
    }

    /// Records a new process and the servers that it knows.
    pub fn started(&mut self, home: usize, slot: Slot, known: &Arc<Vec<Peer>>, now: Time) {
        let Some(client) = &mut self.all[slot.index()] else { return };
        client.known = Arc::clone(known);
        client.writer = client.writer.or_else(|| self.groups[home].vacant.pop());
        self.set_state(home, slot, AgentState::Up, now);
    }

    /// Records that a process has stopped, and frees its role as a writer.
    pub fn stopped(&mut self, home: usize, slot: Slot, now: Time) {
        self.set_state(home, slot, AgentState::Down, now);
        let Some(client) = &mut self.all[slot.index()] else { return };
        let Some(index) = client.writer.take() else { return };
        let writer = &mut self.writers[index as usize];
        if writer.write.take().is_some() {
            self.writes.record(expectation::State::Excused(Excuse::Stopped));
        }
        // The client's own obstacle explains its failed writes, and its successor does not have it.
        if matches!(client.access, Access::Blocked(_)) {
            (writer.unanswered, writer.has_failed) = (None, false);
        }
        self.groups[home].vacant.push(index);
    }

    /// Gives a vacant role as a writer to a running client. Returns the client and its servers.
    pub fn replace_writer(
        &mut self,
        home: usize,
        datacenter: &Datacenter,
        now: Time,
    ) -> Option<(Slot, Arc<Vec<Peer>>)> {
        let index = *self.groups[home].vacant.last()?;
        let is_free = |slot: &Slot| {
            self.client(*slot).is_some_and(|c| c.state == AgentState::Up && c.writer.is_none())
        };
        // Nodes stop in slot order, so the last one is the least likely to stop next.
        let ranges = datacenter.clients.ranges().iter().rev();
        let slot = ranges.flat_map(|&(from, to)| (from..to).rev().map(Slot)).find(is_free)?;
        self.groups[home].vacant.pop();
        self.change(slot, now, |client| client.writer = Some(index));
        Some((slot, Arc::clone(&self.client(slot)?.known)))
    }

    /// Records that a running client has paused or resumed.
    pub fn set_paused(&mut self, home: usize, slot: Slot, is_paused: bool, now: Time) {
        if self.client(slot).is_some_and(|client| client.state != AgentState::Down) {
            let state = if is_paused { AgentState::Paused } else { AgentState::Up };
            self.set_state(home, slot, state, now);
        }
    }

    pub fn set_state(&mut self, home: usize, slot: Slot, state: AgentState, now: Time) {
        let Some(was_up) = self.client(slot).map(|c| c.state == AgentState::Up) else { return };
        let group = &mut self.groups[home];
        group.up = group.up + usize::from(state == AgentState::Up) - usize::from(was_up);
        let is_last = group.up == 0 && *group.last.get_or_insert(slot) == slot;
        if let Some(last) = group.last.take_if(|_| group.up > 0) {
            self.change(last, now, |client| client.is_last = false);
        }
        self.change(slot, now, |client| (client.state, client.is_last) = (state, is_last));
    }

    /// Stops counting leader outages for a datacenter whose clients are gone.
    pub fn retire(&mut self, home: usize, now: Time) {
        if let Some(last) = self.groups[home].last.take() {
            self.change(last, now, |client| client.is_last = false);
        }
    }

    /// Records a change of a server in a client's gossip pool.
    pub fn learned(&mut self, slot: Slot, server: Peer) {
        let Some(client) = &mut self.all[slot.index()] else { return };
        let known = Arc::make_mut(&mut client.known);
        known.retain(|other| other.name != server.name);
        known.extend(server.is_alive().then_some(server));
    }

    /// Sets the servers that a datacenter's clients can use. Returns whether anything changed.
    pub fn set_route(&mut self, home: usize, route: Route) -> bool {
        std::mem::replace(&mut self.groups[home].route, route) != self.groups[home].route
    }

    /// Evaluates a client's access.
    pub fn update(&mut self, state: State<'_>, home: usize, slot: Slot) {
        let is_counted = |client: &&Client| client.state != AgentState::Down || client.is_last;
        let Some(client) = self.client(slot).filter(is_counted) else { return };
        // A server handles its own writes, and a Nomad client learns of servers from its
        // heartbeats.
        let knows = |address: AddressId| match state.runtime.program(slot) {
            Some(agent) => agent.raft().is_none() && agent.knows(address),
            None => client.known.iter().any(|server| server.address == address),
        };
        let fault = |gateways: &Gateways| gateways.fault(state.runtime, slot, knows);
        let access = match &self.groups[home].route {
            Route::Open(gateways) => fault(gateways).map_or(Access::Open, Access::Blocked),
            Route::Electing(servers) => {
                let lasting = fault(servers).filter(|reason| reason.is_lasting());
                lasting.map_or(Access::NoLeader, Access::Blocked)
            }
            Route::Lost => Access::NoLeader,
        };
        if access != client.access {
            self.change(slot, state.hosts.now(), |client| client.access = access);
        }
    }

    /// Records the start or end of a write. Returns when a successful write started.
    pub fn write_event(&mut self, slot: Slot, event: &Event, now: Time) -> Option<Time> {
        let client = self.client(slot)?;
        let (index, is_up) = (client.writer? as usize, client.state == AgentState::Up);
        // A write that fails has been an outage from its start.
        self.writers[index].has_failed |= is_up && matches!(event, Event::WriteEnded(Err(_)));
        self.advance(slot, now);
        let writer = &mut self.writers[index];
        let began = writer.write.take();
        match event {
            Event::WriteEnded(Ok(())) => {
                // The outage may have begun on another client.
                if let Some(from) = writer.failing_since(now, WRITE_INTERVAL).filter(|_| is_up) {
                    self.longest = self.longest.max((now - from, true, from, slot));
                }
                (writer.unanswered, writer.has_failed) = (None, false);
                self.writes.record(expectation::State::Met);
                if self.client(slot)?.access == Access::Open {
                    self.end_outage(slot);
                }
            }
            Event::WriteEnded(Err(_)) => self.writes.record(expectation::State::Missed),
            _ => {
                writer.write = Some(now);
                writer.unanswered = writer.unanswered.or(is_up.then_some(now));
                self.writes.expected += 1;
            }
        }
        self.record(slot, now);
        began.filter(|_| *event == Event::WriteEnded(Ok(())))
    }

    pub fn is_writer(&self, slot: Slot) -> bool {
        self.client(slot).is_some_and(|client| client.writer.is_some())
    }

    fn client(&self, slot: Slot) -> Option<&Client> {
        self.all[slot.index()].as_ref()
    }

    /// Changes a client from `now` on.
    fn change(&mut self, slot: Slot, now: Time, change: impl FnOnce(&mut Client)) {
        self.advance(slot, now);
        let Some(client) = &mut self.all[slot.index()] else { return };
        change(client);
        if let Some(writer) = client.writer.map(|index| &mut self.writers[index as usize]) {
            writer.slot = slot;
            if client.state != AgentState::Up {
                writer.idle_since.get_or_insert(now);
            } else if let Some(since) = writer.idle_since.take() {
                writer.unanswered = writer.unanswered.map(|began| began + (now - since));
            }
        }
        self.record(slot, now);
    }

    /// Accounts for a client's time up to `now`.
    fn advance(&mut self, slot: Slot, now: Time) {
        let Some(client) = self.all[slot.index()].as_mut().filter(|c| c.updated < now) else {
            return;
        };
        let (since, access) = (std::mem::replace(&mut client.updated, now), client.access);
        let is_up = client.state == AgentState::Up;
        if !(is_up || client.is_last && access == Access::NoLeader) {
            return;
        }
        client.uptime += now - since;
        let index = client.writer.filter(|_| is_up).map(|index| index as usize);
        self.writing_time += index.map_or(0, |_| now - since);
        let writer = index.map(|index| &self.writers[index]);
        let observed = |limit| writer?.failing_since(now, limit).map(|from| from.max(since));
        let from = if access == Access::Open { observed(WRITE_INTERVAL) } else { Some(since) };
        let has_failed = writer.is_some_and(|writer| writer.has_failed);
        // That a write hangs is known only afterward.
        if let (Access::Open, Some(index), Some(from)) = (access, index, observed(self.patience)) {
            self.record_writer(index, from, true);
        }
        if from != Some(since) {
            self.end_outage(slot);
        }
        if let (Some(from), Some(client)) = (from, &mut self.all[slot.index()]) {
            let new = || Box::new(Outage { from, ..Outage::default() });
            let outage = client.outage.get_or_insert_with(new);
            outage.length += now - from;
            match access {
                Access::Open => outage.observed += now - from,
                Access::Blocked(_) => outage.blocked += now - from,
                Access::NoLeader => {}
            }
            outage.has_failed_write |= has_failed;
        }
    }

    /// Updates a client's periods from its current state.
    fn record(&mut self, slot: Slot, now: Time) {
        let Some(client) = self.client(slot) else { return };
        let access = if client.state == AgentState::Up { client.access } else { Access::NoLeader };
        match client.writer.map(|index| index as usize) {
            Some(index) if access == Access::Open => {
                let writer = &self.writers[index];
                // A write in progress decides nothing until it ends or hangs.
                match (writer.unanswered, writer.failing_since(now, self.patience)) {
                    (Some(_), None) => self.check.suspend(Subject::Writer(index), now),
                    (_, failing) => self.record_writer(index, now, failing.is_some()),
                }
            }
            Some(index) => self.check.suspend(Subject::Writer(index), now),
            None => {}
        }
        match access {
            Access::Open => self.check.set(Subject::Client(slot), None, now),
            Access::NoLeader => self.check.suspend(Subject::Client(slot), now),
            Access::Blocked(reason) => {
                let Deadlines { reroute, discovery, .. } = self.deadlines;
                let deadline = if reason.is_lasting() { reroute } else { reroute.max(discovery) };
                let failure = Failure { reason, deadline, nodes: &[slot] };
                self.check.set(Subject::Client(slot), Some(failure), now);
            }
        }
    }

    fn record_writer(&mut self, index: usize, from: Time, is_failing: bool) {
        let writer = &self.writers[index];
        let reason = if writer.has_failed { Reason::FailingWrites } else { Reason::HangingWrites };
        let failure = Failure { reason, deadline: self.deadlines.reroute, nodes: &[writer.slot] };
        self.check.set(Subject::Writer(index), is_failing.then_some(failure), from);
    }

    /// Ends a client's outage. A delay of up to [`WRITE_INTERVAL`] is not one.
    fn end_outage(&mut self, slot: Slot) {
        let Some(client) = &mut self.all[slot.index()] else { return };
        let Some(outage) = client.outage.take() else { return };
        self.unsampled += u64::from(outage.is_unsampled(client));
        if outage.length > WRITE_INTERVAL || outage.has_failed_write {
            self.count_outage(slot, *outage);
        }
    }

    fn count_outage(&mut self, slot: Slot, outage: Outage) {
        let Some(client) = &mut self.all[slot.index()] else { return };
        let Outage { from, length, observed, .. } = outage;
        client.downtime += length;
        self.observed += observed;
        self.longest = self.longest.max((length, client.writer.is_some(), from, slot));
        *self.changes.entry(from).or_default() += 1;
        *self.changes.entry(from + length).or_default() -= 1;
    }

    /// Ends a client's last outage. Returns its start if it lasts until the end.
    fn finish_client(&mut self, slot: Slot, now: Time) -> Option<Time> {
        self.advance(slot, now);
        let client = self.all[slot.index()].as_mut()?;
        let writer = client.writer.map(|index| &self.writers[index as usize]);
        let is_failing = client.access != Access::Open
            || writer.is_some_and(|w| w.failing_since(now, WRITE_INTERVAL).is_some());
        if client.state != AgentState::Up || !is_failing {
            self.end_outage(slot);
            return None;
        }
        let outage = *client.outage.take()?;
        self.unsampled += u64::from(outage.is_unsampled(client));
        self.count_outage(slot, outage);
        Some(outage.from)
    }

    /// Ends the run, and adds the problems and metrics to its outcome.
    pub fn finish(
        &mut self,
        datacenters: &[Datacenter],
        servers: &Servers,
        cluster: &ClusterRef<'_>,
        outcome: &mut Outcome,
    ) {
        // The outage that is still open, preferring a writer's, which a trace can explain.
        let mut open: Option<(bool, Time, Slot)> = None;
        for datacenter in datacenters {
            for slot in datacenter.clients.iter() {
                let is_silent = !self.is_writer(slot);
                let own = self.finish_client(slot, cluster.now);
                open = open.into_iter().chain(own.map(|from| (is_silent, from, slot))).min();
            }
        }
        let node = |slot| cluster.slot_name(slot);
        let name = |subject| match subject {
            Subject::Client(slot) => node(slot),
            Subject::Writer(index) => node(self.writers[index].slot),
        };
        self.check.periods.finish(&metrics::CLIENTS_CHECK, name, node, outcome);
        outcome.curves.push(curve("writes.down", "", &self.outage_curve()));
        if self.writers.is_empty() {
            return;
        }
        self.writes.pending += self.writers.iter().filter(|w| w.write.is_some()).count() as u64;
        self.writes.expected += self.unsampled;
        self.writes.missed += self.unsampled;

        // A leader's outage counts in full, even if no client ran throughout.
        let (length, _, from, slot) = self.longest;
        let (mut length, mut from, slot) =
            open.map_or((Some(length), from, slot), |o| (None, o.1, o.2));
        for outage in datacenters.iter().flat_map(|own| servers.write_outages(own.target)) {
            if outage.length.unwrap_or(Nanos::MAX) > length.unwrap_or(Nanos::MAX) {
                (length, from) = (outage.length, outage.from);
            }
        }
        let subject = if length == Some(0) { String::new() } else { node(slot) };
        let sample = Sample::new(&metrics::WRITES_OUTAGE, from, length);
        outcome.samples.push(Sample { subject, ..sample });
        outcome.gauges.extend(self.gauges().into_iter().filter(|gauge| gauge.count > 0));
    }

    /// Returns the gauges of unavailability and availability.
    fn gauges(&self) -> [Gauge; 2] {
        let mut down = Gauge::new(&metrics::WRITES_UNAVAILABLE);
        let (mut downtime, mut uptime) = (0.0, 0.0);
        for client in self.all.iter().flatten().filter(|client| client.uptime > 0) {
            down.add(client.downtime as f64 / client.uptime as f64);
            downtime += client.downtime as f64;
            uptime += client.uptime as f64;
        }
        // For outages that only writes reveal, the writers stand for all clients.
        let observed = self.observed as f64;
        let mean = (downtime - observed) / uptime + observed / self.writing_time.max(1) as f64;
        let (count, mean) = (down.count as f64, mean.clamp(down.min, down.max));
        let (sum, min, max) = ((1.0 - mean) * count, 1.0 - down.max, 1.0 - down.min);
        let up = Gauge { metric: &metrics::WRITES_AVAILABILITY, sum, min, max, ..down };
        [Gauge { sum: mean * count, ..down }, up]
    }

    /// Returns the number of clients in an outage over time.
    fn outage_curve(&self) -> Vec<(Nanos, f64)> {
        let (mut points, mut count) = (vec![(0, 0.0)], 0);
        for (&time, change) in &self.changes {
            count += change;
            step(&mut points, time, f64::from(count));
        }
        points
    }
}
