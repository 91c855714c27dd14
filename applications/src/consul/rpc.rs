//! Gets an operation to the leader: choosing a server, forwarding, retries and keep-alives
//! (`client.go: RPC`, `rpc.go: forwardRequestToLeader`, `router/manager.go`).
//!
//! A call to a silent server has no answer and no error. It hangs until the keep-alive of its
//! connection fails.

use std::{
    cmp::Ordering,
    collections::{BinaryHeap, VecDeque, binary_heap::PeekMut},
};

use wavetank_protocol::{
    NEVER, Nanos, Time,
    member::AddressId,
    time::{MINUTE, SECOND},
};

use super::{
    Agent, Done, Error, Event, Operation, Peer, Request, Response, Token, endpoints::Step,
};
use crate::{
    program::{CallError, CallId, Context},
    raft::{self, Index},
};

/// yamux's `KeepAliveInterval`.
pub const KEEP_ALIVE_INTERVAL: Nanos = 30 * SECOND;
/// yamux's `ConnectionWriteTimeout`, which equals the dial timeout.
pub const KEEP_ALIVE_TIMEOUT: Nanos = 10 * SECOND;
/// `clientRPCConnMaxIdle`: a connection is closed after this long without calls.
const MAX_IDLE: Nanos = 127 * SECOND;
/// `JitterFraction`: the wait before a retry is at most this part of `rpc_hold_timeout`.
const JITTER_FRACTION: u64 = 16;
/// `clientRPCMinReuseDuration`: a client picks a new server after 1 to 1.5 times this long.
const REBALANCE_INTERVAL: Nanos = 2 * MINUTE;

/// What an operation is waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Waiting {
    /// The time of its next attempt.
    Retry,
    /// The answer from the server at this address.
    Server(AddressId),
    /// The commit of its log entry.
    Commit(Index),
    /// A change of the lock that it watches.
    Change,
}

/// An operation in progress.
#[derive(Clone, Copy, Debug)]
struct Pending {
    operation: Operation,
    /// The call that brought it here, or `None` if it is the agent's own.
    caller: Option<CallId>,
    /// Whether it only measures, and so must not change the server that other operations use.
    is_probe: bool,
    began: Time,
    retries: u32,
    waiting: Waiting,
    /// The number of its current wait. Waits that end together are handled in this order.
    number: u64,
    deadline: Time,
}

impl Pending {
    fn waits_for(&self, server: AddressId) -> bool {
        self.waiting == Waiting::Server(server)
    }
}

/// Orders operations so that a max-heap returns the earliest deadline first.
impl Ord for Pending {
    fn cmp(&self, other: &Self) -> Ordering {
        (other.deadline, other.number).cmp(&(self.deadline, self.number))
    }
}

impl PartialOrd for Pending {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Pending {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Pending {}

/// A long-lived connection to a server.
#[derive(Clone, Copy, Debug)]
struct Connection {
    number: u64,
    address: AddressId,
    /// The time of the next keep-alive, or [`NEVER`] while one is in flight.
    ping_at: Time,
    /// The time of its latest call.
    used: Time,
    /// Whether the dial has succeeded.
    is_open: bool,
}

/// An agent's servers, connections and operations in progress.
#[derive(Debug)]
pub(super) struct Router {
    /// The live servers, in the agent's order and in the order for probes. A client uses the first.
    orders: [Vec<AddressId>; 2],
    /// The server that each of the orders was last used for.
    latest: [Option<AddressId>; 2],
    rebalance_at: Time,
    connections: Vec<Connection>,
    /// The operations that wait for another server, in the order of their numbers.
    forwarded: VecDeque<Pending>,
    /// The operations that wait on this agent. Without a leader, a server holds thousands, so routine
    /// inputs must not scan them.
    held: BinaryHeap<Pending>,
    /// The number of waits and connections so far.
    count: u64,
}

impl Router {
    /// Creates a router that knows `peers`. A server is already connected to all of them, and a
    /// client only to the one that it uses.
    pub fn new(cx: &mut impl Context<Agent>, peers: &[Peer], is_server: bool) -> Self {
        let mut router = Self {
            orders: [peers.iter().map(|peer| peer.address).collect(), Vec::new()],
            latest: [None; 2],
            rebalance_at: NEVER,
            connections: Vec::new(),
            forwarded: VecDeque::new(),
            held: BinaryHeap::new(),
            count: peers.len() as u64,
        };
        router.rebalance(cx);
        // The keep-alives of these connections start when they are first used.
        let connected = router.orders[0].iter().take(if is_server { peers.len() } else { 1 });
        router.connections.extend((0..).zip(connected).map(|(number, &address)| Connection {
            number,
            address,
            ping_at: Self::UNUSED,
            used: cx.now(),
            is_open: true,
        }));
        router
    }

    /// The `ping_at` of a connection that existed before the run and has not been used since.
    const UNUSED: Time = Time(NEVER.0 - 1);

    pub fn servers(&self) -> Vec<AddressId> {
        self.orders[0].clone()
    }

    pub fn first(&self, is_probe: bool) -> Option<AddressId> {
        self.orders[usize::from(is_probe)].first().copied()
    }

    pub fn knows(&self, server: AddressId) -> bool {
        self.orders[0].contains(&server)
    }

    pub fn add(&mut self, server: AddressId) {
        if !self.knows(server) {
            self.orders.iter_mut().for_each(|order| order.push(server));
        }
    }

    pub fn remove(&mut self, server: AddressId) {
        self.orders.iter_mut().for_each(|order| order.retain(|other| *other != server));
    }

    /// Replaces the servers, and keeps the order of those that remain.
    pub fn replace(&mut self, servers: &[AddressId]) {
        self.orders.iter_mut().for_each(|order| order.retain(|server| servers.contains(server)));
        for &server in servers {
            self.add(server);
        }
    }

    pub fn next_wake(&self) -> Time {
        let pings = self.connections.iter().map(|connection| connection.ping_at);
        pings.chain(self.held.peek().map(|p| p.deadline)).fold(self.rebalance_at, Time::min)
    }

    /// Shuffles the servers.
    fn rebalance(&mut self, cx: &mut impl Context<Agent>) {
        let [own, probes] = &mut self.orders;
        for i in (1..own.len()).rev() {
            own.swap(i, cx.random(i as u64 + 1) as usize);
        }
        probes.clone_from(own);
        self.rebalance_at = cx.now() + REBALANCE_INTERVAL + cx.random(REBALANCE_INTERVAL / 2);
    }

    /// Makes sure that there is a connection. The first keep-alive of a new one stands for its dial.
    fn connect(&mut self, cx: &mut impl Context<Agent>, address: AddressId) {
        let now = cx.now();
        let Some(old) = self.connections.iter_mut().find(|old| old.address == address) else {
            self.count += 1;
            let number = self.count;
            return self.connections.push(Connection {
                number,
                address,
                ping_at: now,
                used: now,
                is_open: false,
            });
        };
        old.used = now;
        if old.ping_at == Self::UNUSED {
            old.ping_at = now + cx.random(KEEP_ALIVE_INTERVAL);
        }
    }

    /// Keeps an operation on this agent, at most until `deadline`.
    fn hold(&mut self, pending: Pending, waiting: Waiting, deadline: Time) {
        self.count += 1;
        self.held.push(Pending { waiting, number: self.count, deadline, ..pending });
    }

    /// Removes and returns the matching operation that has been held the longest.
    fn take(&mut self, matches: impl Fn(&Pending) -> bool) -> Option<Pending> {
        let first = *self.held.iter().filter(|p| matches(p)).min_by_key(|p| p.number)?;
        self.held.retain(|other| *other != first);
        Some(first)
    }

    /// Removes and returns the due operation that has been held the longest.
    fn take_due(&mut self, now: Time) -> Option<Pending> {
        // The deadlines that passed during a pause all expire now.
        while let Some(mut late) = self.held.peek_mut().filter(|p| p.deadline < now) {
            late.deadline = now;
        }
        self.held.peek_mut().filter(|p| p.deadline == now).map(PeekMut::pop)
    }
}

impl Agent {
    /// Starts an operation for a caller, or for the agent itself.
    pub(super) fn begin(
        &mut self,
        cx: &mut impl Context<Self>,
        operation: Operation,
        caller: Option<CallId>,
        is_probe: bool,
    ) {
        let (began, waiting, number, deadline) = (cx.now(), Waiting::Retry, 0, NEVER);
        self.attempt(
            cx,
            Pending { operation, caller, is_probe, began, retries: 0, waiting, number, deadline },
        );
    }

    /// Performs an operation or forwards it one step.
    fn attempt(&mut self, cx: &mut impl Context<Self>, pending: Pending) {
        match self.serve(cx, pending.operation, pending.is_probe) {
            Ok(Step::Done(done)) => self.end(cx, pending, Ok(done)),
            Ok(Step::Wait(waiting, limit)) => self.router.hold(pending, waiting, cx.now() + limit),
            Ok(Step::Forward(address)) => self.forward(cx, pending, address),
            Err(error) => self.fail(cx, pending, error),
        }
    }

    fn forward(&mut self, cx: &mut impl Context<Self>, pending: Pending, address: AddressId) {
        let latest = &mut self.router.latest[usize::from(pending.is_probe)];
        if latest.replace(address) != Some(address) {
            cx.emit(Event::Routed(address, pending.is_probe));
        }
        self.router.connect(cx, address);
        self.router.count += 1;
        let (number, waiting) = (self.router.count, Waiting::Server(address));
        let blocks =
            if let Operation::Watch(watch) = pending.operation { watch.wait * 17 / 16 } else { 0 };
        let timeout = self.config.rpc_client_timeout + blocks;
        cx.call(address, Token::Forward(number), Request::Forward(pending.operation), timeout);
        self.router.forwarded.push_back(Pending { waiting, number, ..pending });
    }

    /// Within `rpc_hold_timeout`, retries an operation that found no leader, or a read whose
    /// connection broke (`canRetry`). Other errors are final.
    fn fail(&mut self, cx: &mut impl Context<Self>, mut pending: Pending, error: Error) {
        if let Waiting::Server(address) = pending.waiting {
            let order = &mut self.router.orders[usize::from(pending.is_probe)];
            if let Some(server) = &mut self.server {
                server.wan.demote(address);
            } else if order.first() == Some(&address) {
                order.rotate_left(1);
            }
        }
        let is_read = matches!(
            pending.operation,
            Operation::Query(_) | Operation::ReadNode(_) | Operation::Watch(_)
        );
        let may_retry = error == Error::NoLeader || is_read && error == Error::Connection;
        let hold = self.config.rpc_hold_timeout;
        if !may_retry || cx.now() - pending.began >= hold {
            return self.end(cx, pending, Err(error));
        }
        let doublings = if self.config.retries_back_off { pending.retries.min(4) } else { 0 };
        let longest = (hold / JITTER_FRACTION) << doublings;
        let shortest = if doublings == 0 { 1 } else { longest / 2 };
        pending.retries += 1;
        let deadline = cx.now() + shortest + cx.random(longest.saturating_sub(shortest));
        self.router.hold(pending, Waiting::Retry, deadline);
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
        let index = self.router.forwarded.binary_search_by_key(&attempt, |p| p.number).ok();
        let Some(pending) = index.and_then(|i| self.router.forwarded.remove(i)) else { return };
        match result {
            Ok(Response::Forward(Ok(done))) => self.end(cx, pending, Ok(done)),
            Ok(Response::Forward(Err(error))) => self.fail(cx, pending, error),
            Err(CallError::Timeout | CallError::Unreachable) => {
                self.fail(cx, pending, Error::Timeout);
            }
            Err(CallError::Refused) => {
                if let Waiting::Server(address) = pending.waiting {
                    cx.emit(Event::Refused(address));
                }
                self.fail(cx, pending, Error::Refused);
            }
            Ok(_) | Err(CallError::Reset) => self.fail(cx, pending, Error::Connection),
        }
    }

    /// Handles the result of a keep-alive. A failure closes the connection and fails its calls.
    pub(super) fn pinged(&mut self, cx: &mut impl Context<Self>, number: u64, is_answered: bool) {
        let connections = &mut self.router.connections;
        let Some(index) = connections.iter().position(|c| c.number == number) else { return };
        if is_answered {
            connections[index].ping_at = cx.now() + KEEP_ALIVE_INTERVAL;
            connections[index].is_open = true;
            return;
        }
        let Connection { address, is_open, .. } = connections.remove(index);
        if self.router.forwarded.iter().any(|pending| pending.waits_for(address)) {
            cx.emit(Event::KeepAliveFailed(address, is_open));
        }
        while let Some(index) = self.router.forwarded.iter().position(|p| p.waits_for(address))
            && let Some(pending) = self.router.forwarded.remove(index)
        {
            self.fail(cx, pending, Error::Connection);
        }
    }

    pub(super) fn wake_router(&mut self, cx: &mut impl Context<Self>) {
        let now = cx.now();
        if self.router.rebalance_at <= now {
            self.router.rebalance(cx);
        }
        let Router { connections, forwarded, .. } = &mut self.router;
        let is_busy = |address| forwarded.iter().any(|p| p.waits_for(address));
        connections.retain(|c| c.ping_at > now || now - c.used < MAX_IDLE || is_busy(c.address));
        for connection in connections.iter_mut().filter(|c| c.ping_at <= now) {
            connection.ping_at = NEVER;
            let token = Token::Ping(connection.number);
            cx.call(connection.address, token, Request::Ping, KEEP_ALIVE_TIMEOUT);
        }
        while let Some(pending) = self.router.take_due(now) {
            match pending.waiting {
                Waiting::Retry => self.attempt(cx, pending),
                Waiting::Change => self.end_watch(cx, pending),
                Waiting::Server(_) | Waiting::Commit(_) => {
                    self.end(cx, pending, Err(Error::Timeout));
                }
            }
        }
    }

    fn end_watch(&mut self, cx: &mut impl Context<Self>, pending: Pending) {
        if let (Operation::Watch(watch), Some(server)) = (pending.operation, &self.server) {
            self.end(cx, pending, server.watched(watch));
        }
    }

    /// Applies committed entries, and ends the operations that they or a loss of leadership decide.
    pub(super) fn raft_changed(&mut self, cx: &mut impl Context<Self>, event: raft::Event) {
        if matches!(event, raft::Event::Entered(..)) {
            while let Some(pending) = self.router.take(|p| matches!(p.waiting, Waiting::Commit(_)))
            {
                self.end(cx, pending, Err(Error::LeadershipLost));
            }
        }
        let raft::Event::Committed(last) = event else { return };
        while let Some(server) = self.server.as_deref_mut().filter(|s| s.registry.applied < last) {
            let result = server.registry.apply_next(cx, &server.raft);
            let waiting = Waiting::Commit(server.registry.applied);
            if let Some(pending) = self.router.take(|pending| pending.waiting == waiting) {
                self.end(cx, pending, result.map(Done::Written));
            }
        }
        while let Some(server) = &self.server
            && let Some(pending) = self.router.take(|pending| {
                let Operation::Watch(watch) = pending.operation else { return false };
                let holder = server.registry.catalog.holders[usize::from(watch.lock)];
                pending.waiting == Waiting::Change && holder != watch.seen
            })
        {
            self.end_watch(cx, pending);
        }
    }
}
