//! The leader's loops: reconciling Raft with gossip, autopilot, and Nomad's heartbeat timers
//! (`leader.go`, `autopilot.go`, `nomad/heartbeat.go`).

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use wavetank_protocol::{
    NEVER, Nanos, Time,
    member::MemberId,
    serf::Status,
    time::{MILLISECOND, MINUTE, SECOND},
};

use super::{
    Agent, Cleanup, Config, Event, Peer, Product, Request, Stats, Token, catalog, server::RaftIo,
    wan::Wan,
};
use crate::{
    program::{Command, Context, PoolKind},
    raft::{Change, Configuration, Data, Raft, Server, ServerId},
};

/// `ReconcileInterval`.
pub const RECONCILE_INTERVAL: Nanos = MINUTE;
/// `ServerHealthInterval`.
const HEALTH_INTERVAL: Nanos = 2 * SECOND;
/// `max_trailing_logs`.
const MAX_TRAILING_LOGS: u64 = 250;
/// The interval at which the leader appends the entries of `write_rate`.
const LOAD_INTERVAL: Nanos = 100 * MILLISECOND;
/// Nomad's `max_heartbeats_per_second`.
const MAX_HEARTBEATS_PER_SECOND: u64 = 50;

/// Work that waits until Raft can accept a configuration change.
#[derive(Clone, Copy, Debug)]
enum Task {
    StartAutopilot,
    Reconcile(Peer),
    ReconcileAll,
    Promote,
    Prune,
    Change(Change),
}

/// The state that a server has only while it leads.
#[derive(Debug)]
pub(super) struct Leader {
    me: ServerId,
    tasks: VecDeque<Task>,
    reconcile_at: Time,
    health_at: Time,
    autopilot_at: Time,
    /// When this leader started the raft-autopilot library, if it did.
    autopilot_since: Option<Time>,
    load_at: Time,
    /// The time since which each healthy server has been healthy (`StableSince`).
    healthy_since: BTreeMap<ServerId, Time>,
    /// The deadline for each ready Nomad client's next heartbeat, by client and by time.
    clients: BTreeMap<MemberId, Time>,
    deadlines: BTreeSet<(Time, MemberId)>,
}

impl Leader {
    /// `AutopilotInterval`.
    pub const INTERVAL: Nanos = 10 * SECOND;

    /// Starts the loops. Autopilot ticks at whole intervals before and after `origin`.
    pub fn new(me: ServerId, config: &Config, now: Time, origin: Time) -> Self {
        let next = |interval| now + (interval - (now.0 + Self::INTERVAL - origin.0) % interval);
        Self {
            me,
            tasks: VecDeque::new(),
            reconcile_at: now,
            health_at: next(HEALTH_INTERVAL),
            autopilot_at: next(Self::INTERVAL),
            autopilot_since: None,
            load_at: if config.write_rate > 0 { now + LOAD_INTERVAL } else { NEVER },
            healthy_since: BTreeMap::new(),
            clients: BTreeMap::new(),
            deadlines: BTreeSet::new(),
        }
    }

    /// Starts autopilot once the leader has committed an entry, with an immediate health check
    /// (`leader.go: establishLeadership`, raft-autopilot's `Start`).
    pub fn delay_autopilot(&mut self) {
        (self.health_at, self.autopilot_at) = (NEVER, NEVER);
        self.tasks.push_back(Task::StartAutopilot);
    }

    pub fn next_wake(&self) -> Time {
        let client = self.deadlines.first().map_or(NEVER, |(deadline, _)| *deadline);
        self.reconcile_at.min(self.health_at).min(self.autopilot_at).min(self.load_at).min(client)
    }

    /// Returns whether every server in the configuration is healthy.
    pub fn is_healthy(&self, raft: &Raft) -> bool {
        raft.configuration().0.iter().all(|server| self.healthy_since.contains_key(&server.id))
    }

    /// Queues the reaction to a change of a server in gossip.
    pub fn reconcile(&mut self, peer: Peer) {
        self.tasks.push_back(Task::Reconcile(peer));
    }

    pub fn wake(
        &mut self,
        raft: &mut Raft,
        io: &mut RaftIo<'_, impl Context<Agent>>,
        config: &Config,
        peers: &[Peer],
    ) {
        let now = io.cx.now();
        let is_due = |at: &mut Time, interval: Nanos| {
            let is_due = *at <= now;
            if is_due {
                *at += ((now - *at) / interval + 1) * interval;
            }
            is_due
        };
        if is_due(&mut self.load_at, LOAD_INTERVAL) {
            let until = |time: Time| time.0 / MILLISECOND * u64::from(config.write_rate) / 1000;
            for _ in until(now)..until(now + LOAD_INTERVAL) {
                raft.propose(io, catalog::Command::Write.encode());
            }
        }
        if is_due(&mut self.reconcile_at, RECONCILE_INTERVAL) {
            self.tasks.push_back(Task::ReconcileAll);
        }
        if is_due(&mut self.autopilot_at, Self::INTERVAL) {
            self.tasks.extend([Task::Promote, Task::Prune]);
        }
        if is_due(&mut self.health_at, HEALTH_INTERVAL) {
            let servers = raft.configuration();
            let alive = || peers.iter().filter(|p| p.is_alive() && servers.get(p.id).is_some());
            self.healthy_since.retain(|id, _| alive().any(|peer| peer.id == *id));
            for peer in alive() {
                io.cx.call(
                    peer.address,
                    Token::Health(peer.id),
                    Request::Stats,
                    HEALTH_INTERVAL / 2,
                );
            }
        }
        while let Some(&(deadline, client)) = self.deadlines.first().filter(|first| first.0 <= now)
        {
            self.deadlines.remove(&(deadline, client));
            self.clients.remove(&client);
            raft.propose(io, catalog::Command::Client(client, false).encode());
            io.cx.emit(Event::ClientDown(client));
        }
    }

    /// Records the result of a server's health check (`structs.go: IsHealthy`).
    pub fn health_checked(
        &mut self,
        raft: &Raft,
        now: Time,
        config: &Config,
        id: ServerId,
        stats: Option<Stats>,
    ) {
        let (term, index) = raft.last_stored();
        let is_healthy = stats.is_some_and(|Stats { last_contact, last, .. }| {
            last_contact.is_some_and(|age| age <= config.last_contact_threshold)
                && last.0 == term
                && last.1 + MAX_TRAILING_LOGS >= index
        });
        if is_healthy {
            // The first check counts from its start, and precedes the start of the tickers.
            let first = self.autopilot_since.filter(|since| now - *since < HEALTH_INTERVAL);
            self.healthy_since.entry(id).or_insert(first.unwrap_or(now));
        } else {
            self.healthy_since.remove(&id);
        }
    }

    /// Performs the waiting tasks for as long as Raft can accept a configuration change.
    pub fn work(
        &mut self,
        raft: &mut Raft,
        io: &mut RaftIo<'_, impl Context<Agent>>,
        config: &Config,
        peers: &[Peer],
        wan: &Wan,
    ) {
        while raft.is_stable()
            && let Some(task) = self.tasks.pop_front()
        {
            let servers = raft.configuration();
            let next = match task {
                Task::StartAutopilot => {
                    let now = io.cx.now();
                    self.autopilot_since = Some(now);
                    (self.health_at, self.autopilot_at) = (now, now + Self::INTERVAL);
                    continue;
                }
                Task::Change(change) => {
                    raft.change(io, change);
                    continue;
                }
                Task::ReconcileAll => peers.iter().copied().map(Task::Reconcile).collect(),
                Task::Reconcile(_)
                    if config.needs_alive_server
                        && peers.iter().all(|peer| peer.status != Status::Alive) =>
                {
                    continue;
                }
                Task::Reconcile(peer) => self.reconcile_server(servers, config, peer),
                Task::Promote => self.promote(servers, io.cx.now(), config),
                Task::Prune if config.cleanup_dead_servers => {
                    prune(io.cx, servers, config, peers, wan)
                }
                Task::Prune => continue,
            };
            next.into_iter().rev().for_each(|task| self.tasks.push_front(task));
        }
    }

    /// Returns the changes that make the configuration agree with a server's status in gossip
    /// (`leader.go: joinConsulServer, removeConsulServer`).
    fn reconcile_server(&self, servers: &Configuration, config: &Config, peer: Peer) -> Vec<Task> {
        let Peer { id, address, status, .. } = peer;
        let (entry, remove) = (servers.get(id), |id| Task::Change(Change::Remove(id)));
        match status {
            Status::Left | Status::None if entry.is_some() && id != self.me => vec![remove(id)],
            // Two servers in bootstrap mode have each formed their own cluster.
            Status::Alive if peer.is_bootstrap && config.bootstrap_expect == 1 && id != self.me => {
                Vec::new()
            }
            Status::Alive if entry.is_none_or(|entry| entry.address != address) => {
                let is_in_the_way = |s: &&Server| {
                    if s.id == id { !config.updates_addresses } else { s.address == address }
                };
                let old: Vec<&Server> = servers.0.iter().filter(is_in_the_way).collect();
                let is_refused = if config.updates_addresses {
                    let lost = old.iter().filter(|server| server.is_voter).count();
                    servers.voters().count() - lost < servers.quorum()
                } else {
                    id == self.me && servers.0.len() < 3
                };
                if is_refused {
                    return Vec::new();
                }
                let add =
                    if config.adds_nonvoters { Change::AddNonvoter } else { Change::AddVoter };
                let add = [Task::Change(add(id, address)), Task::Prune];
                old.iter().map(|server| remove(server.id)).chain(add).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Returns the promotions of all non-voters that have been healthy for long enough.
    fn promote(&self, servers: &Configuration, now: Time, config: &Config) -> Vec<Task> {
        // No server can be stable before the library has run for that long, so it waives the time
        // (`types.go: ServerStabilizationTime`).
        let needed = config.server_stabilization_time;
        let is_waived = self.autopilot_since.is_some_and(|since| now - since < needed);
        let is_stable = |server: &&Server| {
            let since = self.healthy_since.get(&server.id);
            !server.is_voter && since.is_some_and(|since| is_waived || now - *since >= needed)
        };
        let stable = servers.0.iter().filter(is_stable);
        stable.map(|server| Task::Change(Change::AddVoter(server.id, server.address))).collect()
    }

    /// Starts the timers of all Nomad clients that the log does not list as down. They get
    /// `failover_heartbeat_ttl`, unless the leader `is_old` and they are already on its schedule.
    pub fn expect_clients(
        &mut self,
        raft: &Raft,
        now: Time,
        config: &Config,
        registered: &[MemberId],
        is_old: bool,
    ) {
        let mut ready: BTreeSet<MemberId> = registered.iter().copied().collect();
        for entry in raft.storage().log.iter().filter(|_| config.product == Product::Nomad) {
            let Data::Command(word) = entry.data else { continue };
            match catalog::Command::decode(word) {
                catalog::Command::Client(client, true) => ready.insert(client),
                catalog::Command::Client(client, false) => ready.remove(&client),
                _ => continue,
            };
        }
        let usual = 2 * heartbeat_ttl(config, ready.len()) + config.heartbeat_grace;
        let deadline = now + if is_old { usual } else { config.failover_heartbeat_ttl };
        self.clients = ready.iter().map(|client| (*client, deadline)).collect();
        self.deadlines = ready.iter().map(|client| (deadline, *client)).collect();
    }

    /// Restarts a Nomad client's timer. Returns the time until its next heartbeat, and whether
    /// the client was not ready.
    pub fn heartbeat(
        &mut self,
        cx: &mut impl Context<Agent>,
        config: &Config,
        client: MemberId,
    ) -> (Nanos, bool) {
        let least = heartbeat_ttl(config, self.clients.len());
        let ttl = least + cx.random(least);
        let deadline = cx.now() + ttl + config.heartbeat_grace;
        let old = self.clients.insert(client, deadline);
        old.inspect(|old| _ = self.deadlines.remove(&(*old, client)));
        self.deadlines.insert((deadline, client));
        (ttl, old.is_none())
    }
}

/// Returns the shortest heartbeat TTL for a number of Nomad clients.
pub(super) fn heartbeat_ttl(config: &Config, clients: usize) -> Nanos {
    config.min_heartbeat_ttl.max(clients as u64 * SECOND / MAX_HEARTBEATS_PER_SECOND)
}

/// Forces failed servers to leave, and returns the removals of servers that gossip does not know
/// (`autopilot.go: pruneDeadServers`).
fn prune(
    cx: &mut impl Context<Agent>,
    servers: &Configuration,
    config: &Config,
    peers: &[Peer],
    wan: &Wan,
) -> Vec<Task> {
    let Some(cleanup) = config.cleanup else { return Vec::new() };
    let by_id = cleanup == Cleanup::OneByOne;
    let is_same = |s: &Server, p: &Peer| if by_id { s.id == p.id } else { s.address == p.address };
    let stale = servers.0.iter().filter(|server| !peers.iter().any(|peer| is_same(server, peer)));
    let stale = stale.map(|server| (server.is_voter || !by_id, Err(server.id)));
    let failed = peers.iter().filter(|peer| peer.status == Status::Failed).filter_map(|peer| {
        let entry = servers.0.iter().find(|server| is_same(server, peer));
        let counts = entry.map(|entry| entry.is_voter).or((!by_id).then_some(true))?;
        Some((counts, Ok(peer)))
    });
    // Each dead server, with whether the limit applies to it.
    let dead: Vec<(bool, Result<&Peer, ServerId>)> = stale.chain(failed).collect();
    let (voters, wanted) = (servers.voters().count(), dead.iter().filter(|dead| dead.0).count());
    let limit = config.removable(voters);
    let mut allowed = if wanted <= limit || by_id { limit } else { 0 };
    if wanted > allowed {
        cx.emit(Event::CleanupDenied);
    }
    let mut removals = Vec::new();
    for (counts, server) in dead {
        let Some(rest) = allowed.checked_sub(usize::from(counts)) else { continue };
        allowed = rest;
        match server {
            Ok(peer) => {
                cx.emit(Event::RemovingFailed(peer.name));
                cx.command(Command::ForceLeave(PoolKind::Lan, peer.name));
                wan.force_leave(cx, peer.id);
            }
            Err(id) => removals.push(Task::Change(Change::Remove(id))),
        }
    }
    removals
}
