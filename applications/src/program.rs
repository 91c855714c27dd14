//! Programs: sans-IO state machines that run in the same process as a gossip member, such as a
//! Consul agent.
//!
//! A program receives everything as an [`Input`] and does everything through its [`Context`].
//! Programs call each other over TCP. A call may be answered long after it arrives. A host can also
//! run an application, which is a separate process that only calls the program on its own host.

use std::fmt::Debug;

use wavetank_protocol::{
    Nanos, Time,
    member::{AddressId, MemberId},
    serf::Status,
};

/// A state machine that runs next to a gossip member.
pub trait Program: Handler<Self> + Sized {
    /// The caller's own label for a call. It comes back with the result.
    type Token: Debug;
    /// A request to another program.
    type Request: Debug;
    /// The answer to a request.
    type Response: Debug;
    /// Something that the program reports to logs and metrics.
    type Event: Debug;
    /// A change that an operator or a fault makes to a program or application.
    type Control: Debug;
    /// The application that uses this program.
    type Application: Handler<Self>;
}

/// The behavior of a program or of its application.
pub trait Handler<P: Program>: Debug {
    /// Returns the time of the next [`Input::Wake`], or [`wavetank_protocol::NEVER`].
    fn next_wake(&self) -> Time;
    /// Handles an input.
    fn handle(&mut self, cx: &mut impl Context<P>, input: Input<'_, P>);
}

/// Identifies an incoming call. It is never reused, so a late reply cannot reach another caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId(pub u64);

/// Why a call got no answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallError {
    /// The host is up, but has no process.
    Refused,
    /// The process stopped before it answered.
    Reset,
    /// The call's time limit expired before the request arrived.
    Unreachable,
    /// The call's time limit expired after the request arrived.
    Timeout,
}

/// One of the gossip pools in which a process can have a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PoolKind {
    /// The pool of the process's datacenter.
    Lan,
    /// The pool of the servers of all datacenters.
    Wan,
}

/// A member of one of the process's gossip pools.
#[derive(Clone, Copy, Debug)]
pub struct Member<'a> {
    /// The pool.
    pub pool: PoolKind,
    /// The member's name, which is only meaningful within the pool.
    pub name: MemberId,
    /// The member's address.
    pub address: AddressId,
    /// The member's status, which is [`Status::None`] once it has been reaped.
    pub status: Status,
    /// The member's tags.
    pub tags: &'a [(String, String)],
}

/// An input to a program.
#[derive(Debug)]
pub enum Input<'a, P: Program> {
    /// A deadline has expired.
    Wake,
    /// Another program is calling.
    Request(CallId, P::Request),
    /// A call has ended.
    Response(P::Token, Result<P::Response, CallError>),
    /// The write for which [`Context::write_disk`] returned `false` has finished.
    DiskWritten,
    /// A member joined, left, failed, changed its tags or was reaped.
    Member(Member<'a>),
    /// An intent changed a member of the LAN pool from alive to leaving or back. Serf has no event
    /// for this, so the real program sees it only when it reads the member list.
    Intent(MemberId, Status),
    /// A [`Command::UserEvent`] has arrived, with its name and sender.
    UserEvent(&'static str, MemberId),
    /// An operator or a fault makes a change.
    Control(P::Control),
    /// The operator asks the process to leave gracefully.
    Leave,
    /// The gossip member has finished a [`Command::Leave`].
    Left(PoolKind),
}

/// A program's command to its process or its gossip member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Leave a pool. [`Input::Left`] follows, at once if the process is no member of it.
    Leave(PoolKind),
    /// Force a failed member into the left state.
    ForceLeave(PoolKind, MemberId),
    /// Join the WAN pool through these addresses.
    JoinWan(Vec<AddressId>),
    /// Gossip a user event in the LAN pool, with the node's name as its payload.
    UserEvent(&'static str),
    /// Stop the process.
    Exit,
}

/// The outside world of a program, for the duration of one input.
pub trait Context<P: Program> {
    /// Returns the current time.
    fn now(&self) -> Time;
    /// Returns a uniform random number in `0..limit`.
    fn random(&mut self, limit: u64) -> u64;
    /// Calls the program at an address. Exactly one [`Input::Response`] follows within `timeout`.
    fn call(&mut self, to: AddressId, token: P::Token, request: P::Request, timeout: Nanos);
    /// Calls the program on the same host. The network does not affect this call.
    fn call_local(&mut self, token: P::Token, request: P::Request, timeout: Nanos);
    /// Answers a call. The answer is dropped if the caller has given up.
    fn reply(&mut self, call: CallId, response: P::Response);
    /// Starts a write to disk. Returns `true` if it has already finished.
    fn write_disk(&mut self) -> bool;
    /// Issues a command, which takes effect after the current input.
    fn command(&mut self, command: Command);
    /// Reports an event.
    fn emit(&mut self, event: P::Event);
}
