//! Gets an operation to the leader: choosing a server, forwarding, retries and keep-alives
//! (`client.go: RPC`, `rpc.go: forwardRequestToLeader`, `router/manager.go`).
//!
//! A call to a silent server has no answer and no error. It hangs until the keep-alive of its
//! connection fails.

use super::{Agent, Done, Error, Event, Operation, Peer, Request, Response, Token, leader::WRITE};
use crate::{
    NEVER, Nanos, Time,
    belief::AddressId,
    program::{CallError, CallId, Context},
    raft::{self, Index},
    time::{MINUTE, SECOND},
};

/// yamux's `KeepAliveInterval`.
const KEEP_ALIVE_INTERVAL: Nanos = 30 * SECOND;
/// yamux's `ConnectionWriteTimeout`, which equals the dial timeout.
const KEEP_ALIVE_TIMEOUT: Nanos = 10 * SECOND;
/// `enqueueLimit`: how long a write waits for Raft.
const APPLY_TIMEOUT: Nanos = 30 * SECOND;
/// `JitterFraction`: the wait before a retry is at most this part of `rpc_hold_timeout`.
const JITTER_FRACTION: u64 = 16;
/// `clientRPCMinReuseDuration`: a client picks a new server after 1 to 1.5 times this long.
const REBALANCE_INTERVAL: Nanos = 2 * MINUTE;

/// What an operation is waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Waiting {
    /// The time of its next attempt.
    Retry,
    /// The answer to the attempt with this number, from the server at this address.
    Server(u64, AddressId),
    /// The commit of its log entry.
    Commit(Index),
}

/// An operation in progress.
#[derive(Clone, Copy, Debug)]
struct Pending {
    operation: Operation,
    /// The call that brought it here, or `None` if it is the agent's own.
    caller: Option<CallId>,
    began: Time,
    retries: u32,
    waiting: Waiting,
    deadline: Time,
}

/// A long-lived connection to a server.
#[derive(Clone, Copy, Debug)]
struct Connection {
    number: u64,
    address: AddressId,
    /// The time of the next keep-alive, or [`NEVER`] while one is in flight.
    ping_at: Time,
}

/// An agent's servers, connections and operations in progress.
#[derive(Debug)]
pub(super) struct Router {
    /// The live servers. A client uses the first.
    servers: Vec<AddressId>,
    rebalance_at: Time,
    connections: Vec<Connection>,
    pending: Vec<Pending>,
    /// The number of attempts and connections so far.
    count: u64,
}

impl Router {
    /// Creates a router that already has connections to `peers`.
    pub fn new(cx: &mut impl Context<Agent>, peers: &[Peer]) -> Self {
        let mut router = Self {
            servers: peers.iter().map(|peer| peer.address).collect(),
            rebalance_at: NEVER,
            connections: Vec::new(),
            pending: Vec::new(),
            count: peers.len() as u64,
        };
        router.rebalance(cx);
        // The keep-alives of these connections start when they are first used.
        router.connections.extend((0..).zip(peers).map(|(number, peer)| Connection {
            number,
            address: peer.address,
            ping_at: Self::UNUSED,
        }));
        router
    }

    /// The `ping_at` of a connection that existed before the run and has not been used since.
    const UNUSED: Time = Time(NEVER.0 - 1);

    pub fn add(&mut self, server: AddressId) {
        if !self.servers.contains(&server) {
            self.servers.push(server);
        }
    }

    pub fn remove(&mut self, server: AddressId) {
        self.servers.retain(|other| *other != server);
    }

    /// Replaces the servers, and keeps the order of those that remain.
    pub fn replace(&mut self, servers: &[AddressId]) {
        self.servers.retain(|server| servers.contains(server));
        for &server in servers {
            self.add(server);
        }
    }

    pub fn next_wake(&self) -> Time {
        let pings = self.connections.iter().map(|connection| connection.ping_at);
        pings.chain(self.pending.iter().map(|p| p.deadline)).fold(self.rebalance_at, Time::min)
    }

    /// Shuffles the servers.
    fn rebalance(&mut self, cx: &mut impl Context<Agent>) {
        for i in (1..self.servers.len()).rev() {
            self.servers.swap(i, cx.random(i as u64 + 1) as usize);
        }
        self.rebalance_at = cx.now() + REBALANCE_INTERVAL + cx.random(REBALANCE_INTERVAL / 2);
    }

    /// Makes sure that there is a connection. The first keep-alive of a new one stands for its dial.
    fn connect(&mut self, cx: &mut impl Context<Agent>, address: AddressId) {
        match self.connections.iter_mut().find(|connection| connection.address == address) {
            Some(old) if old.ping_at == Self::UNUSED => {
                old.ping_at = cx.now() + cx.random(KEEP_ALIVE_INTERVAL);
            }
            Some(_) => {}
            None => {
                self.count += 1;
                self.connections.push(Connection {
                    number: self.count,
                    address,
                    ping_at: cx.now(),
                });
            }
        }
    }

    /// Removes and returns the first operation that matches.
    fn take(&mut self, matches: impl Fn(&Pending) -> bool) -> Option<Pending> {
        let index = self.pending.iter().position(matches)?;
        Some(self.pending.remove(index))
    }
}

impl Agent {
    /// Starts an operation for a caller, or for the agent itself.
    pub(super) fn begin(
        &mut self,
        cx: &mut impl Context<Self>,
        operation: Operation,
        caller: Option<CallId>,
    ) {
        let (began, waiting) = (cx.now(), Waiting::Retry);
        self.attempt(
            cx,
            Pending { operation, caller, began, retries: 0, waiting, deadline: NEVER },
        );
    }

    /// Performs an operation on the leader, and otherwise forwards it one step.
    fn attempt(&mut self, cx: &mut impl Context<Self>, mut pending: Pending) {
        let target = match self.server.as_deref_mut() {
            None => self.router.servers.first().copied().ok_or(Error::NoServers),
            Some(server) if server.is_draining() => {
                return self.end(cx, pending, Err(Error::NoLeader));
            }
            Some(server) => match (pending.operation, &mut server.leader) {
                (Operation::Heartbeat(client), Some(leader)) => {
                    let (ttl, command) = leader.heartbeat(cx, &self.config, client);
                    if let Some(command) = command {
                        cx.emit(Event::ClientReady(client));
                        server.with_raft(cx, &self.config, &self.peers, |r, io| {
                            r.propose(io, command)
                        });
                    }
                    let servers = self.router.servers.clone();
                    return self.end(cx, pending, Ok(Done { ttl, servers }));
                }
                (Operation::Write(to), _) if to != self.datacenter => {
                    server.wan.route(to).ok_or(Error::NoPath)
                }
                (Operation::Write(_), Some(_)) => {
                    let index = server
                        .with_raft(cx, &self.config, &self.peers, |r, io| r.propose(io, WRITE));
                    if let Some(index) = index {
                        (pending.waiting, pending.deadline) =
                            (Waiting::Commit(index), cx.now() + APPLY_TIMEOUT);
                        return self.router.pending.push(pending);
                    }
                    Err(Error::NoLeader)
                }
                // A leader that has failed in gossip does not count, even while Raft follows it.
                (_, None) => {
                    let leader = server.raft.leader().filter(|(id, _)| *id != server.raft.id());
                    let leader = leader.map(|(_, address)| address);
                    leader
                        .filter(|leader| self.router.servers.contains(leader))
                        .ok_or(Error::NoLeader)
                }
            },
        };
        match target {
            Ok(address) => {
                self.router.connect(cx, address);
                self.router.count += 1;
                let (attempt, request) = (self.router.count, Request::Forward(pending.operation));
                cx.call(address, Token::Forward(attempt), request, self.config.rpc_client_timeout);
                (pending.waiting, pending.deadline) = (Waiting::Server(attempt, address), NEVER);
                self.router.pending.push(pending);
            }
            Err(error) => self.fail(cx, pending, error),
        }
    }

    /// Retries an operation that found no leader, within `rpc_hold_timeout`. Other errors are final,
    /// because the write may have been applied.
    fn fail(&mut self, cx: &mut impl Context<Self>, mut pending: Pending, error: Error) {
        if let Waiting::Server(_, address) = pending.waiting {
            if let Some(server) = &mut self.server {
                server.wan.demote(address);
            } else if self.router.servers.first() == Some(&address) {
                self.router.servers.rotate_left(1);
            }
        }
        let hold = self.config.rpc_hold_timeout;
        if error != Error::NoLeader || cx.now() - pending.began >= hold {
            return self.end(cx, pending, Err(error));
        }
        let doublings = if self.config.retries_back_off { pending.retries.min(4) } else { 0 };
        let longest = (hold / JITTER_FRACTION) << doublings;
        let shortest = if doublings == 0 { 1 } else { longest / 2 };
        pending.retries += 1;
        pending.waiting = Waiting::Retry;
        pending.deadline = cx.now() + shortest + cx.random(longest.saturating_sub(shortest));
        self.router.pending.push(pending);
    }

    fn end(&mut self, cx: &mut impl Context<Self>, pending: Pending, result: Result<Done, Error>) {
        match pending.caller {
            Some(call) => cx.reply(call, Response::Forward(result)),
            None => self.operation_ended(cx, pending.operation, result),
        }
    }

    /// Handles the result of a forwarding attempt.
    pub(super) fn forwarded(
        &mut self,
        cx: &mut impl Context<Self>,
        attempt: u64,
        result: Result<Response, CallError>,
    ) {
        let is_meant = |p: &Pending| matches!(p.waiting, Waiting::Server(n, _) if n == attempt);
        let Some(pending) = self.router.take(is_meant) else { return };
        match result {
            Ok(Response::Forward(Ok(done))) => self.end(cx, pending, Ok(done)),
            Ok(Response::Forward(Err(error))) => self.fail(cx, pending, error),
            Err(CallError::Timeout) => self.fail(cx, pending, Error::Timeout),
            Ok(_) | Err(CallError::Reset) => self.fail(cx, pending, Error::Connection),
        }
    }

    /// Handles the result of a keep-alive. A failure closes the connection and fails its calls.
    pub(super) fn pinged(&mut self, cx: &mut impl Context<Self>, number: u64, is_answered: bool) {
        let connections = &mut self.router.connections;
        let Some(index) = connections.iter().position(|c| c.number == number) else { return };
        if is_answered {
            connections[index].ping_at = cx.now() + KEEP_ALIVE_INTERVAL;
            return;
        }
        let address = connections.remove(index).address;
        let is_cut = |p: &Pending| matches!(p.waiting, Waiting::Server(_, to) if to == address);
        while let Some(pending) = self.router.take(is_cut) {
            self.fail(cx, pending, Error::Connection);
        }
    }

    pub(super) fn wake_router(&mut self, cx: &mut impl Context<Self>) {
        let now = cx.now();
        if self.router.rebalance_at <= now {
            self.router.rebalance(cx);
        }
        for connection in self.router.connections.iter_mut().filter(|c| c.ping_at <= now) {
            connection.ping_at = NEVER;
            let token = Token::Ping(connection.number);
            cx.call(connection.address, token, Request::Ping, KEEP_ALIVE_TIMEOUT);
        }
        while let Some(pending) = self.router.take(|pending| pending.deadline <= now) {
            match pending.waiting {
                Waiting::Retry => self.attempt(cx, pending),
                Waiting::Server(..) | Waiting::Commit(_) => {
                    self.end(cx, pending, Err(Error::Timeout));
                }
            }
        }
    }

    /// Ends the writes that a commit or a loss of leadership decides.
    pub(super) fn raft_changed(&mut self, cx: &mut impl Context<Self>, event: raft::Event) {
        let (last, result) = match event {
            raft::Event::Committed(index) => (index, Ok(Done::default())),
            raft::Event::Entered(..) => (Index::MAX, Err(Error::LeadershipLost)),
            _ => return,
        };
        let is_decided = |p: &Pending| matches!(p.waiting, Waiting::Commit(index) if index <= last);
        while let Some(pending) = self.router.take(is_decided) {
            self.end(cx, pending, result.clone());
        }
    }
}
