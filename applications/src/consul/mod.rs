//! Consul and Nomad agents as [programs](crate::program): servers with Raft and autopilot, and
//! clients that forward requests to them (`docs/spec/consul.md`).
//!
//! | File | Contents |
//! |---|---|
//! | `server.rs` | Raft's connection to the agent, `bootstrap_expect` and the graceful leave |
//! | `leader.rs` | The leader's reconcile loop and autopilot |
//! | `wan.rs` | Flood joins and routes to other datacenters |
//! | `rpc.rs` | Forwarding, retries and keep-alives |
//! | `endpoints.rs` | A server's handling of each operation |
//! | `client.rs` | The write workload and Nomad's heartbeats |
//! | `definitions.rs` | The settings of services, checks and locks |
//! | `local.rs` | An agent's checks and anti-entropy |
//! | `catalog.rs` | The replicated state and its log commands |
//! | `registry.rs` | The leader's `serfHealth` checks and session timers |
//! | `application.rs` | DNS resolvers and lock contenders |

mod application;
mod catalog;
mod client;
mod config;
mod definitions;
mod endpoints;
mod leader;
mod local;
mod registry;
mod rpc;
mod server;
mod wan;

use std::{collections::BTreeMap, sync::Arc};

pub use application::{Application, LockState, Loss};
pub use catalog::{Catalog, Command, Effect, EndReason, Listing, Node, Session};
pub use config::{Cleanup, Config, Product, Version};
pub use definitions::{Check, Definitions, Health, Lock, LockId, Service, ServiceId, ServiceState};
pub use leader::RECONCILE_INTERVAL;
pub use local::REAP_INTERVAL;
pub use rpc::{KEEP_ALIVE_INTERVAL, KEEP_ALIVE_TIMEOUT};
pub use wan::FLOOD_INTERVAL;

use wavetank_protocol::{
    NEVER, Nanos, Time,
    member::{AddressId, MemberId},
    serf::Status,
    time::SECOND,
};

use crate::{
    program::{Context, Handler, Input, Member, PoolKind, Program},
    raft::{self, Configuration, Index, Raft, ServerId, Storage, Term},
};
use client::Workload;
use local::Local;
use rpc::Router;
use server::Server;

/// The interval at which a writer starts writes. A write that takes longer is an outage.
pub const WRITE_INTERVAL: Nanos = SECOND;

/// The interval at which autopilot promotes and removes servers.
pub const AUTOPILOT_INTERVAL: Nanos = leader::Leader::INTERVAL;

/// The user event with which a new leader announces itself.
const NEW_LEADER: &str = "consul:new-leader";

/// Identifies a datacenter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Datacenter(u64);

impl Datacenter {
    /// Returns the datacenter with this name, as its FNV-1a hash.
    pub fn named(name: &str) -> Self {
        let add = |hash: u64, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
        Self(name.bytes().fold(0xcbf2_9ce4_8422_2325, add))
    }
}

/// A server, as another agent knows it from gossip.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Peer {
    /// The server's name.
    pub name: MemberId,
    /// The node ID from its tags.
    pub id: ServerId,
    /// Its address.
    pub address: AddressId,
    /// Its status.
    pub status: Status,
    /// Its datacenter.
    pub datacenter: Datacenter,
    /// Whether it forms a cluster by itself, because its `bootstrap_expect` is 1.
    pub is_bootstrap: bool,
}

impl Peer {
    /// Returns the `id` tag of a server: a UUID that ends in its node ID.
    pub fn id_tag(id: ServerId) -> String {
        format!("00000000-0000-0000-{:04x}-{:012x}", id.0 >> 48, id.0 & ((1 << 48) - 1))
    }

    /// Reads a member's tags. Returns `None` for a client, which has no `raft_vsn`.
    pub fn parse(Member { name, address, status, tags, .. }: Member<'_>) -> Option<Self> {
        let tag = |key: &str| tags.iter().find(|tag| tag.0 == key).map(|tag| tag.1.as_str());
        tag("raft_vsn")?;
        let id = u64::from_str_radix(&tag("id")?.get(19..)?.replace('-', ""), 16).ok()?;
        let (datacenter, is_bootstrap) = (Datacenter::named(tag("dc")?), tag("expect")? == "1");
        Some(Self { name, id: ServerId(id), address, status, datacenter, is_bootstrap })
    }

    /// Returns whether requests may be sent to the server.
    pub const fn is_alive(&self) -> bool {
        matches!(self.status, Status::Alive | Status::Leaving)
    }
}

/// A blocking query for the holder of a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Watch {
    /// The lock.
    pub lock: LockId,
    /// The holder that the caller already knows. Any other holder ends the query.
    pub seen: Option<Session>,
    /// The longest wait, in nanoseconds.
    pub wait: Nanos,
    /// Whether the server must still lead when it answers.
    pub is_consistent: bool,
}

/// A change to a node's service or lock contender.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Control {
    /// The service's process enters a state.
    Service(ServiceId, ServiceState),
    /// A contender starts after a delay in nanoseconds.
    Contend(LockId, Nanos),
    /// A contender exits. If the flag is set, it first releases the lock.
    Withdraw(LockId, bool),
}

impl Control {
    /// Returns whether the change concerns a lock, and the index of the lock or service.
    pub const fn target(self) -> (bool, u16) {
        match self {
            Self::Service(id, _) => (false, id),
            Self::Contend(id, _) | Self::Withdraw(id, _) => (true, id),
        }
    }
}

/// An operation that a server performs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// A write to a datacenter, such as `consul kv put`.
    Write(Datacenter),
    /// A Nomad client's heartbeat.
    Heartbeat(MemberId),
    /// A change of the catalog, a session or a lock.
    Apply(Command),
    /// The renewal of a session.
    Renew(Session),
    /// A DNS query for a service.
    Query(ServiceId),
    /// A full sync's read of a node's services.
    ReadNode(MemberId),
    /// A read of a lock's holder.
    Watch(Watch),
}

/// Why an operation failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Error {
    /// No leader was known within `rpc_hold_timeout`.
    NoLeader,
    /// The client knows no server.
    NoServers,
    /// The server knows no server in the datacenter.
    NoPath,
    /// The leader stepped down before the write was committed.
    LeadershipLost,
    /// The connection to a server broke.
    Connection,
    /// The operation took too long.
    Timeout,
    /// No process listens at the address.
    Refused,
    /// The session has ended, or its checks are not passing.
    InvalidSession,
}

impl Error {
    /// Returns the error message of the real agent.
    pub const fn text(self) -> &'static str {
        match self {
            Self::NoLeader => "No cluster leader",
            Self::NoServers => "No known Consul servers",
            Self::NoPath => "No path to datacenter",
            Self::LeadershipLost => "leadership lost while committing log",
            Self::Connection => "rpc error making call: EOF",
            Self::Timeout => "i/o deadline reached",
            Self::Refused => "connection refused",
            Self::InvalidSession => "invalid session",
        }
    }
}

/// The result of a successful [`Operation`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Done {
    /// Whether a write or renewal took effect.
    Written(bool),
    /// The answer to a heartbeat.
    Heartbeat {
        /// The time until the client's next heartbeat, in nanoseconds.
        ttl: Nanos,
        /// The servers that the client should use.
        servers: Vec<AddressId>,
    },
    /// A DNS answer.
    Listed(Listing),
    /// The catalog's health of each service on a node.
    Node(BTreeMap<ServiceId, Health>),
    /// The session that holds a lock.
    Holder(Option<Session>),
}

/// A request between agents.
#[derive(Clone, Debug)]
pub enum Request {
    /// A Raft RPC.
    Raft(raft::Request),
    /// An operation for a server.
    Forward(Operation),
    /// An application's operation, and whether it is a probe that only measures.
    Api(Operation, bool),
    /// `Status.Peers` and `Status.RaftStats`.
    Stats,
    /// The keep-alive of a connection.
    Ping,
}

/// A server's Raft state, as autopilot and the bootstrap check read it.
#[derive(Clone, Copy, Debug)]
pub struct Stats {
    /// The time since the last contact with the leader, or `None` if there was none.
    pub last_contact: Option<Nanos>,
    /// The term and index of the last log entry.
    pub last: (Term, Index),
    /// Whether the configuration has any server.
    pub has_peers: bool,
}

/// The answer to a [`Request`].
#[derive(Clone, Debug)]
pub enum Response {
    /// The answer to a Raft RPC.
    Raft(raft::Response),
    /// The result of an operation.
    Forward(Result<Done, Error>),
    /// The server's Raft state.
    Stats(Stats),
    /// The answer to a keep-alive, or from an agent that is no server.
    Empty,
}

/// Identifies a call when its result comes back.
#[derive(Clone, Copy, Debug)]
pub enum Token {
    /// A Raft RPC to a server, with the address that was dialed.
    Raft(raft::Token, raft::Server, AddressId),
    /// The forwarding attempt with this number.
    Forward(u64),
    /// The keep-alive of the connection with this number.
    Ping(u64),
    /// The bootstrap check.
    Peers,
    /// Autopilot's health check of a server.
    Health(ServerId),
    /// An application's DNS query, with the time at which it was sent.
    Query(ServiceId, Time),
    /// A contender's operation.
    Lock(Session, Operation),
}

/// Something that an agent reports to logs and metrics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// An event of the server's Raft.
    Raft(raft::Event),
    /// Something that only the log of the server's Raft shows.
    Note(raft::Note),
    /// The server found `bootstrap_expect` servers and wrote the first configuration.
    Bootstrapped,
    /// The server found an existing cluster and will wait to be added.
    BootstrapDisabled,
    /// Autopilot is forcing a failed server to leave.
    RemovingFailed(MemberId),
    /// Autopilot left dead servers in place, because too few voters would remain.
    CleanupDenied,
    /// The server started a graceful leave.
    Leaving,
    /// The agent heard that this server has become the leader.
    NewLeader(MemberId),
    /// The status of a server in the WAN pool changed.
    WanMember(ServerId, Status),
    /// The workload started a write.
    WriteStarted,
    /// The workload's write ended.
    WriteEnded(Result<(), Error>),
    /// The Nomad leader marked a client as down.
    ClientDown(MemberId),
    /// The Nomad leader marked a new or down client as ready.
    ClientReady(MemberId),
    /// The agent changed a service's health, or deregistered the service.
    CheckChanged(ServiceId, Option<Health>),
    /// Anti-entropy started a full sync.
    FullSync,
    /// Anti-entropy started to push a service.
    Pushing(ServiceId),
    /// Anti-entropy pushed a service.
    Synced(ServiceId),
    /// A sync failed. The flag is set for a full sync.
    SyncFailed(bool, Error),
    /// The status of a member in the server's LAN pool changed.
    MemberChanged(MemberId, Status),
    /// The leader is setting whether a node's `serfHealth` passes, or deregistering the node.
    Reconciled(MemberId, Option<bool>),
    /// The leader applied an entry, this many nanoseconds after it proposed it.
    Applied(Effect, Nanos),
    /// The leader's timer for a session expired.
    SessionExpired(Session),
    /// The leader rejected an acquisition because of the lock-delay.
    LockDelayed(Session),
    /// A contender's state changed.
    Lock(LockId, LockState),
    /// A holder concluded that it has lost its lock.
    LockLost(LockId, Loss),
    /// An application sent a DNS query.
    Queried(ServiceId),
    /// The DNS query that was sent at this time has ended.
    Resolved(ServiceId, Time, Result<Listing, Error>),
    /// The agent now forwards operations to another server. The flag is set for those that only measure.
    Routed(AddressId, bool),
    /// A failed keep-alive ends the calls to the server at this address. Unless the flag is set, it
    /// stands for the dial.
    KeepAliveFailed(AddressId, bool),
    /// No process accepted a forwarded operation at this address. Only the log shows this.
    Refused(AddressId),
}

/// The identity and duties of an agent's process.
#[derive(Clone, Debug)]
pub struct Start {
    /// The agent's name.
    pub name: MemberId,
    /// The agent's node ID and address.
    pub me: (ServerId, AddressId),
    /// A server's data directory, or `None` for a client.
    pub storage: Option<Storage>,
    /// The agent's datacenter.
    pub datacenter: Datacenter,
    /// The datacenter that the agent writes to, if it runs the write workload.
    pub writes: Option<Datacenter>,
    /// The servers of all datacenters. Unless the start is converged, they are only seeds to join.
    pub wan: Vec<Peer>,
    /// The servers that it already knows.
    pub peers: Vec<Peer>,
    /// For a start in a running cluster: its configuration and its leader.
    pub converged: Option<(Configuration, raft::Server)>,
    /// The Nomad clients that are registered from the start.
    pub clients: Vec<MemberId>,
    /// The cluster's services and locks.
    pub definitions: Arc<Definitions>,
    /// The catalog before a converged start.
    pub genesis: Arc<Catalog>,
    /// The services on this node, with the state of each process.
    pub services: Vec<(ServiceId, ServiceState)>,
    /// The size of the LAN pool, which scales anti-entropy's waits.
    pub members: u32,
}

/// A Consul or Nomad agent.
#[derive(Debug)]
pub struct Agent {
    config: Config,
    name: MemberId,
    datacenter: Datacenter,
    /// All servers in the gossip pool, whatever their status.
    peers: Vec<Peer>,
    router: Router,
    server: Option<Box<Server>>,
    workload: Workload,
    definitions: Arc<Definitions>,
    local: Local,
}

impl Agent {
    /// Starts an agent.
    pub fn new(cx: &mut impl Context<Self>, config: Config, mut start: Start) -> Self {
        let mut agent = Self {
            config,
            name: start.name,
            datacenter: start.datacenter,
            peers: Vec::new(),
            router: Router::new(cx, &start.peers, start.storage.is_some()),
            workload: Workload::new(cx, &config, &start),
            server: None,
            definitions: Arc::clone(&start.definitions),
            local: Local::new(cx, &start),
        };
        if let Some(storage) = start.storage.take() {
            agent.server = Some(Box::new(Server::new(cx, &config, &start, storage)));
        }
        agent.peers = start.peers;
        agent.settle(cx);
        agent
    }

    /// Stops the agent and returns a server's data directory.
    pub fn into_storage(self) -> Option<Storage> {
        self.server.map(|server| server.raft.into_storage())
    }

    /// Returns a server's Raft.
    pub fn raft(&self) -> Option<&Raft> {
        self.server.as_ref().map(|server| &server.raft)
    }

    /// Returns a server's copy of the catalog.
    pub fn catalog(&self) -> Option<&Catalog> {
        self.server.as_ref().map(|server| &server.registry.catalog)
    }

    /// Returns the longest time from a failed push until anti-entropy has started a full sync and
    /// retried it once.
    pub const fn longest_sync_wait(&self) -> Nanos {
        self.local.longest_wait()
    }

    /// Returns the servers that the agent knows from gossip.
    pub fn peers(&self) -> &[Peer] {
        &self.peers
    }

    /// Returns whether the agent would send requests to the server at an address.
    pub fn knows(&self, server: AddressId) -> bool {
        self.router.knows(server)
    }

    /// Returns whether this server would send requests for another datacenter to an address.
    pub fn has_route(&self, datacenter: Datacenter, address: AddressId) -> bool {
        self.server.as_ref().is_some_and(|s| s.wan.routes(datacenter).any(|route| route == address))
    }

    /// Returns the address at which this server's Raft calls another server.
    pub fn raft_address(&self, to: raft::Server) -> AddressId {
        server::address(if self.config.dials_by_id { &self.peers } else { &[] }, to)
    }

    /// Returns whether this agent is a server that accepts requests.
    pub fn serves(&self) -> bool {
        self.server.as_ref().is_some_and(|server| !server.is_draining())
    }

    /// Returns whether this agent is the leader and autopilot finds all servers healthy.
    pub fn is_cluster_healthy(&self) -> bool {
        let is_healthy = |s: &Server| s.leader.as_ref().is_some_and(|l| l.is_healthy(&s.raft));
        self.server.as_deref().is_some_and(is_healthy)
    }

    fn member_changed(&mut self, cx: &mut impl Context<Self>, peer: Peer) {
        let known = self.peers.iter().position(|known| known.name == peer.name);
        if let Some(old) = known.map(|index| self.peers.remove(index))
            && (old.address != peer.address || !peer.is_alive())
            && !self.peers.iter().any(|other| other.address == old.address && other.is_alive())
        {
            self.router.remove(old.address);
        }
        if peer.status != Status::None {
            self.peers.push(peer);
        }
        if peer.is_alive() {
            self.router.add(peer.address);
            if self.server.is_none() {
                self.local.server_up(cx);
            }
        }
        if let Some(server) = &mut self.server {
            server.member_changed(cx, &self.config, &self.peers, peer);
        }
    }

    /// Reacts to Raft's events, and lets waiting work proceed until nothing changes.
    fn settle(&mut self, cx: &mut impl Context<Self>) {
        loop {
            let server = self.server.as_mut();
            if let Some(event) = server.and_then(|s| s.next_event(cx, &self.config, &self.peers)) {
                self.raft_changed(cx, event);
            } else if let Some(operation) = self.local.start_sync(cx, self.name) {
                self.begin(cx, operation, None, false);
            } else {
                return;
            }
        }
    }
}

impl Program for Agent {
    type Token = Token;
    type Request = Request;
    type Response = Response;
    type Event = Event;
    type Control = Control;
    type Application = Application;
}

impl Handler<Self> for Agent {
    fn next_wake(&self) -> Time {
        let server = self.server.as_ref().map_or(NEVER, |server| server.next_wake());
        let own = self.workload.next_wake().min(self.local.next_wake(&self.definitions));
        server.min(self.router.next_wake()).min(own)
    }

    fn handle(&mut self, cx: &mut impl Context<Self>, input: Input<'_, Self>) {
        if let (Input::Member(member @ Member { pool: PoolKind::Lan, .. }), Some(server)) =
            (&input, &mut self.server)
        {
            server.registry.member_changed(cx, member.name, member.status);
        }
        match input {
            Input::Member(member) => match (Peer::parse(member), member.pool, &mut self.server) {
                (Some(peer), PoolKind::Lan, _) => self.member_changed(cx, peer),
                (Some(peer), PoolKind::Wan, Some(server)) => server.wan.member_changed(cx, peer),
                _ => {}
            },
            Input::Intent(name, status) => {
                if let Some(peer) = self.peers.iter_mut().find(|peer| peer.name == name) {
                    peer.status = status;
                }
            }
            Input::UserEvent(_, leader) => {
                cx.emit(Event::NewLeader(leader));
                self.local.server_up(cx);
            }
            Input::Control(Control::Service(id, state)) => {
                self.local.set_state(cx, &self.definitions, id, state);
            }
            Input::Request(call, Request::Api(operation, is_probe)) => {
                self.begin(cx, operation, Some(call), is_probe);
            }
            Input::Request(call, Request::Forward(operation)) => {
                self.begin(cx, operation, Some(call), false);
            }
            Input::Request(call, Request::Ping) => cx.reply(call, Response::Empty),
            Input::Response(Token::Forward(attempt), result) => self.forwarded(cx, attempt, result),
            Input::Response(Token::Ping(connection), result) => {
                self.pinged(cx, connection, result.is_ok());
            }
            input => {
                if matches!(input, Input::Wake) {
                    self.wake_router(cx);
                    self.wake_workload(cx);
                    self.local.wake(cx, &self.definitions);
                }
                match (&mut self.server, input) {
                    (Some(server), input) => server.handle(cx, &self.config, &self.peers, input),
                    (None, Input::Request(call, _)) => cx.reply(call, Response::Empty),
                    (None, _) => {}
                }
            }
        }
        self.settle(cx);
    }
}
