//! A server: Raft's connection to the agent, `bootstrap_expect`, and the graceful leave
//! (`server_serf.go: maybeBootstrap`, `server.go: Leave`).

use std::collections::VecDeque;

use wavetank_protocol::{
    NEVER, Nanos, Time,
    member::{AddressId, MemberId},
    serf::Status,
    time::SECOND,
};

use super::{
    Agent, Config, Event, NEW_LEADER, Peer, Product, Request, Response, Start, Stats, Token,
    catalog, leader::Leader, registry::Registry, wan::Wan,
};
use crate::{
    program::{CallId, Command, Context, Input, PoolKind},
    raft::{self, Change, Configuration, RPC_TIMEOUT, Raft, Role, ServerId, Storage},
};

/// `maxPeerRetries`: how often the bootstrap check retries a server, after 1s, 2s, 4s and so on.
const MAX_PEER_RETRIES: u32 = 6;
/// `raftRemoveGracePeriod`: how long a leaving follower waits to be removed.
const REMOVE_GRACE: Nanos = 5 * SECOND;

/// Raft's view of the agent's context.
pub(super) struct RaftIo<'a, C> {
    pub cx: &'a mut C,
    /// The servers whose gossip address takes precedence over the configured one.
    peers: &'a [Peer],
    events: &'a mut VecDeque<raft::Event>,
}

impl<'a, C> RaftIo<'a, C> {
    fn new(
        cx: &'a mut C,
        config: &Config,
        peers: &'a [Peer],
        events: &'a mut VecDeque<raft::Event>,
    ) -> Self {
        Self { cx, peers: if config.dials_by_id { peers } else { &[] }, events }
    }
}

impl<C: Context<Agent>> raft::Io for RaftIo<'_, C> {
    fn now(&self) -> Time {
        self.cx.now()
    }

    fn random(&mut self, limit: Nanos) -> Nanos {
        self.cx.random(limit)
    }

    fn send(
        &mut self,
        to: raft::Server,
        token: raft::Token,
        request: raft::Request,
        timeout: Nanos,
    ) {
        let address = address(self.peers, to);
        self.cx.call(address, Token::Raft(token, to, address), Request::Raft(request), timeout);
    }

    fn reply(&mut self, call: CallId, response: raft::Response) {
        self.cx.reply(call, Response::Raft(response));
    }

    fn store(&mut self) -> bool {
        self.cx.write_disk()
    }

    fn emit(&mut self, event: raft::Event) {
        self.cx.emit(Event::Raft(event));
        self.events.push_back(event);
    }

    fn note(&mut self, note: raft::Note) {
        self.cx.emit(Event::Note(note));
    }
}

/// The check that no server belongs to a cluster yet.
#[derive(Debug)]
struct Bootstrap {
    servers: Vec<Peer>,
    /// The number of servers that have answered or been given up on.
    asked: usize,
    failures: u32,
    retry_at: Time,
}

/// The phases of a graceful leave, in order. Raft keeps running throughout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The leader is transferring leadership.
    Transferring,
    /// The leader is removing itself from the configuration.
    Resigning,
    /// The server is leaving the WAN pool and then the LAN pool.
    Pools,
    /// The server refuses requests for `leave_drain_time`.
    Draining,
    /// The server waits to be removed from the configuration.
    Removal,
    /// The process is about to exit.
    Exiting,
}

/// The part of an agent that only servers have.
#[derive(Debug)]
pub(super) struct Server {
    pub raft: Raft,
    pub leader: Option<Leader>,
    pub wan: Wan,
    pub registry: Registry,
    me: (ServerId, AddressId),
    /// When the process started, modulo autopilot's interval.
    started: Time,
    /// The Nomad clients that are registered from the start.
    clients: Vec<MemberId>,
    /// Whether the next election is the assumed one before a converged start.
    is_converging: bool,
    /// Raft's events that the agent has yet to react to.
    events: VecDeque<raft::Event>,
    /// `bootstrap_expect`, or 0 once it has been decided.
    expect: u32,
    bootstrap: Option<Bootstrap>,
    /// The phase of a leave and its deadline.
    leave: Option<(Phase, Time)>,
    /// When `leave_timeout` ends the leave.
    exit_at: Time,
    /// Whether the leaving server gave up leadership by removing itself.
    has_resigned: bool,
}

impl Server {
    pub fn new(
        cx: &mut impl Context<Agent>,
        config: &Config,
        start: &Start,
        storage: Storage,
    ) -> Self {
        let mut events = VecDeque::new();
        let mut io = RaftIo::new(cx, config, &start.peers, &mut events);
        let raft = match start.converged.clone() {
            Some((servers, leader)) => {
                let genesis = catalog::Command::Genesis.encode();
                Raft::converged(&mut io, config.raft, start.me, servers, leader, genesis)
            }
            None => Raft::new(&mut io, config.raft, start.me, storage),
        };
        let is_converging = start.converged.is_some();
        Self {
            is_converging: is_converging && raft.role() == Role::Leader,
            registry: Registry::new(cx, start, &raft),
            raft,
            leader: None,
            wan: Wan::new(cx, config, start),
            me: start.me,
            started: cx.now() + if is_converging { cx.random(Leader::INTERVAL) } else { 0 },
            clients: start.clients.clone(),
            events,
            expect: config.bootstrap_expect,
            bootstrap: None,
            leave: None,
            exit_at: NEVER,
            has_resigned: false,
        }
    }

    /// Appends a command to the leader's log.
    pub fn propose(
        &mut self,
        cx: &mut impl Context<Agent>,
        config: &Config,
        peers: &[Peer],
        command: catalog::Command,
    ) -> Option<raft::Index> {
        let mut io = RaftIo::new(cx, config, peers, &mut self.events);
        self.registry.propose(&mut self.raft, &mut io, command)
    }

    /// Returns whether the server refuses requests because it is about to exit.
    pub fn is_draining(&self) -> bool {
        matches!(self.leave, Some((Phase::Draining | Phase::Removal | Phase::Exiting, _)))
    }

    pub fn next_wake(&self) -> Time {
        let leader = self.leader.as_ref().map_or(NEVER, Leader::next_wake);
        let bootstrap = self.bootstrap.as_ref().map_or(NEVER, |bootstrap| bootstrap.retry_at);
        let leave = self.leave.map_or(NEVER, |(_, deadline)| deadline.min(self.exit_at));
        let others = self.wan.next_wake().min(self.registry.next_wake());
        self.raft.next_wake().min(leader).min(bootstrap).min(leave).min(others)
    }

    pub fn handle(
        &mut self,
        cx: &mut impl Context<Agent>,
        config: &Config,
        peers: &[Peer],
        input: Input<'_, Agent>,
    ) {
        let mut io = RaftIo::new(cx, config, peers, &mut self.events);
        match input {
            Input::Wake => {
                self.raft.wake(&mut io);
                if let Some(leader) = &mut self.leader {
                    leader.wake(&mut self.raft, &mut io, config, peers);
                }
                self.wan.wake(cx, peers);
                if self.bootstrap.as_ref().is_some_and(|check| check.retry_at <= cx.now()) {
                    self.ask_for_peers(cx);
                }
            }
            Input::DiskWritten => self.raft.stored(&mut io),
            Input::Request(call, Request::Raft(request)) => {
                self.raft.request(&mut io, call, request);
            }
            Input::Request(call, _) => {
                // A server that is restoring a snapshot is too far behind to be healthy.
                let contact = self.raft.last_contact().filter(|_| !self.raft.is_restoring());
                let contact = contact.map(|contact| cx.now() - contact);
                let stats = Stats {
                    last_contact: if self.raft.role() == Role::Leader { Some(0) } else { contact },
                    last: self.raft.last_stored(),
                    has_peers: !self.raft.configuration().0.is_empty(),
                };
                cx.reply(call, Response::Stats(stats));
            }
            Input::Response(Token::Raft(token, to, address), result) => {
                if let Err(error) = result {
                    io.cx.emit(Event::Note(raft::Note::Failed(token.purpose, to, address, error)));
                }
                let response =
                    if let Ok(Response::Raft(answer)) = result { Some(answer) } else { None };
                self.raft.response(&mut io, token, response);
            }
            Input::Response(token, result) => {
                let stats =
                    if let Ok(Response::Stats(stats)) = result { Some(stats) } else { None };
                match (token, &mut self.leader) {
                    (Token::Health(id), Some(leader)) => {
                        leader.health_checked(&self.raft, cx.now(), config, id, stats);
                    }
                    (Token::Peers, _) => self.peers_answered(cx, stats),
                    _ => {}
                }
            }
            Input::Leave => {
                io.cx.emit(Event::Leaving);
                let hands_over = self.leader.is_some() && self.raft.configuration().quorum() > 1;
                if hands_over && config.transfers_on_leave {
                    self.raft.transfer_leadership(&mut io);
                }
                self.leave = Some((Phase::Transferring, NEVER));
                self.exit_at = config.leave_timeout.map_or(NEVER, |limit| cx.now() + limit);
            }
            Input::Left(_) if matches!(self.leave, Some((Phase::Exiting, _))) => {}
            Input::Left(PoolKind::Wan) => cx.command(Command::Leave(PoolKind::Lan)),
            Input::Left(PoolKind::Lan) => {
                self.leave = Some((Phase::Draining, cx.now() + config.leave_drain_time));
            }
            Input::Member(_) | Input::Intent(..) | Input::UserEvent(..) | Input::Control(_) => {}
        }
    }

    pub fn member_changed(
        &mut self,
        cx: &mut impl Context<Agent>,
        config: &Config,
        peers: &[Peer],
        peer: Peer,
    ) {
        if let Some(leader) = &mut self.leader {
            leader.reconcile(peer);
        }
        if peer.status == Status::Alive {
            self.wan.flood(cx, peers);
        }
        if peer.status != Status::Alive || self.expect == 0 || self.bootstrap.is_some() {
            return;
        }
        if self.raft.storage().last_index() > 0 {
            self.expect = 0;
        } else if peers.len() >= self.expect as usize && config.legacy_peers {
            self.raft.set_peers(voters(peers));
            cx.emit(Event::Bootstrapped);
            self.expect = 0;
        } else if peers.len() >= self.expect as usize {
            let servers = peers.to_vec();
            self.bootstrap = Some(Bootstrap { servers, asked: 0, failures: 0, retry_at: NEVER });
            self.ask_for_peers(cx);
        }
    }

    /// Asks the next server for its Raft peers, or bootstraps if none had any.
    fn ask_for_peers(&mut self, cx: &mut impl Context<Agent>) {
        let Some(check) = &mut self.bootstrap else { return };
        check.retry_at = NEVER;
        if let Some(next) = check.servers.get(check.asked) {
            return cx.call(next.address, Token::Peers, Request::Stats, RPC_TIMEOUT);
        }
        self.raft.bootstrap(voters(&check.servers));
        cx.emit(Event::Bootstrapped);
        (self.bootstrap, self.expect) = (None, 0);
    }

    fn peers_answered(&mut self, cx: &mut impl Context<Agent>, stats: Option<Stats>) {
        let Some(check) = &mut self.bootstrap else { return };
        match stats {
            Some(Stats { has_peers: true, .. }) => {
                cx.emit(Event::BootstrapDisabled);
                (self.bootstrap, self.expect) = (None, 0);
            }
            None if check.failures < MAX_PEER_RETRIES => {
                check.retry_at = cx.now() + (SECOND << check.failures);
                check.failures += 1;
            }
            _ => {
                (check.asked, check.failures) = (check.asked + 1, 0);
                self.ask_for_peers(cx);
            }
        }
    }

    /// Returns Raft's next event, after starting or stopping the leader's loops for it. Without
    /// one, it first lets those loops and a leave proceed.
    pub fn next_event(
        &mut self,
        cx: &mut impl Context<Agent>,
        config: &Config,
        peers: &[Peer],
    ) -> Option<raft::Event> {
        if self.events.is_empty() {
            self.continue_leave(cx, config, peers);
            if let Some(leader) = &mut self.leader {
                let mut io = RaftIo::new(cx, config, peers, &mut self.events);
                leader.work(&mut self.raft, &mut io, config, peers, &self.wan);
                self.registry.work(&mut self.raft, &mut io);
            }
        }
        let event = self.events.pop_front()?;
        if let raft::Event::Entered(role, _) = event {
            self.registry.entered(role);
            self.leader = (role == Role::Leader).then(|| {
                let is_old = std::mem::take(&mut self.is_converging);
                let from_start = config.autopilot_ticks_from_start || is_old;
                let origin = if from_start { self.started } else { cx.now() };
                let mut leader = Leader::new(self.me.0, config, cx.now(), origin);
                if config.autopilot_checks_at_election && !is_old {
                    leader.delay_autopilot();
                }
                if config.product == Product::Consul && !is_old {
                    cx.command(Command::UserEvent(NEW_LEADER));
                }
                leader.expect_clients(&self.raft, cx.now(), config, &self.clients, is_old);
                leader
            });
        }
        Some(event)
    }

    /// Moves a leave to its next phase if the current one is over.
    fn continue_leave(&mut self, cx: &mut impl Context<Agent>, config: &Config, peers: &[Peer]) {
        while let Some((phase, deadline)) = self.leave {
            let (now, is_leader) = (cx.now(), self.raft.role() == Role::Leader);
            let servers = self.raft.configuration();
            self.leave = Some(match phase {
                Phase::Exiting => return,
                _ if self.exit_at <= now => self.exit(cx, config),
                Phase::Transferring if self.raft.is_transferring() => return,
                Phase::Transferring if is_leader && servers.quorum() > 1 => {
                    if !self.raft.is_stable() {
                        return;
                    }
                    let mut io = RaftIo::new(cx, config, peers, &mut self.events);
                    self.raft.change(&mut io, Change::Remove(self.me.0));
                    self.has_resigned = true;
                    (Phase::Resigning, NEVER)
                }
                Phase::Resigning if is_leader => return,
                Phase::Transferring | Phase::Resigning => {
                    self.has_resigned |= is_leader;
                    cx.command(Command::Leave(PoolKind::Wan));
                    (Phase::Pools, NEVER)
                }
                Phase::Removal
                    if self.has_resigned
                        || deadline <= now
                        || servers.0.iter().all(|server| server.address != self.me.1) =>
                {
                    self.exit(cx, config)
                }
                _ if deadline > now => return,
                Phase::Pools | Phase::Draining | Phase::Removal => {
                    (Phase::Removal, now + REMOVE_GRACE)
                }
            });
        }
    }

    /// Ends a leave, and returns its last phase.
    fn exit(&mut self, cx: &mut impl Context<Agent>, config: &Config) -> (Phase, Time) {
        if config.legacy_peers {
            self.raft.set_peers(Configuration::default());
        }
        cx.command(Command::Exit);
        self.exit_at = NEVER;
        (Phase::Exiting, NEVER)
    }
}

/// Returns a server's address in gossip if it is among `peers`, and otherwise its configured one.
pub(super) fn address(peers: &[Peer], server: raft::Server) -> AddressId {
    let peer = peers.iter().rfind(|peer| peer.id == server.id && peer.is_alive());
    peer.map_or(server.address, |peer| peer.address)
}

/// Returns the configuration in which all these servers vote.
fn voters(peers: &[Peer]) -> Configuration {
    let voter = |peer: &Peer| raft::Server { id: peer.id, address: peer.address, is_voter: true };
    Configuration(peers.iter().map(voter).collect())
}
