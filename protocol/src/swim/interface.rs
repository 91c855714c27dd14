//! The interface of a SWIM node: inputs, streams, events, the outbox.
//!
//! Whatever happens to a node is an [`Input`] or a call of its application. What the node does goes
//! to an [`Outbox`], in order. A delegate is an outbox between the node and the transport's.
//!
//! A node knows a stream that it dialled by a *token* of its own choice, and one that it accepted
//! by the transport's number for it.

use super::{World, probe::ProbeEnd};
use crate::{
    belief::{AddressId, BeliefId, MemberId, Status},
    config::RejectReason,
    message::{Message, Packet},
    sizes::SharedDelegateData,
    time::{Nanos, Time},
    view::PushPullStateId,
};

/// How a claim about a member reached a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[repr(u8)]
pub enum Via {
    /// From the node itself: a failed probe, a timer, a call of its application.
    Own = 0,
    /// In a packet: gossip or piggyback.
    Packet = 1,
    /// In the state of a push/pull.
    PushPull = 2,
}

/// A message on a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamMessage {
    /// A probe's fallback ping.
    Ping {
        /// Sequence number of the probe.
        seq: u32,
        /// The member that is to answer.
        target: MemberId,
    },
    /// The answer to a fallback ping.
    Ack {
        /// Sequence number of the probe.
        seq: u32,
    },
    /// One side's state in a push/pull.
    State {
        /// The states of all members that the sender knows.
        members: PushPullStateId,
        /// Whether the push/pull is that of a join.
        join: bool,
        /// The number of the delegate's state; 0 is none.
        user_state: u32,
    },
    /// A user message.
    User {
        /// Its number in the interner.
        message_id: u32,
    },
}

/// What a node learns of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamEvent<M = StreamMessage> {
    /// A dialled stream is connected.
    Connected {
        /// The token of the dial.
        token: u32,
    },
    /// The other side of a dialled stream answered.
    Reply {
        /// The token of the dial.
        token: u32,
        /// Its answer.
        message: M,
    },
    /// A dialled stream failed.
    Failed {
        /// The token of the dial.
        token: u32,
        /// Why.
        why: StreamError,
    },
    /// A message came on an accepted stream.
    Request {
        /// The transport's number for the stream.
        stream: u32,
        /// The message.
        message: M,
    },
}

impl<M> StreamEvent<M> {
    /// The same event with its message converted by `map`; none if `map` returns none.
    pub fn filter_map<N>(self, map: impl FnOnce(M) -> Option<N>) -> Option<StreamEvent<N>> {
        Some(match self {
            Self::Connected { token } => StreamEvent::Connected { token },
            Self::Reply { token, message } => StreamEvent::Reply { token, message: map(message)? },
            Self::Failed { token, why } => StreamEvent::Failed { token, why },
            Self::Request { stream, message } => {
                StreamEvent::Request { stream, message: map(message)? }
            }
        })
    }
}

/// Why a stream failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamError {
    /// Nobody listens at the address.
    Refused,
    /// The dial or the request was not answered in time.
    TimedOut,
    /// The process that had accepted it ended.
    Reset,
    /// The other side closed it without an answer.
    Closed,
    /// The other side could not read the request and answered with an error.
    Remote(RejectReason),
    /// This node cannot read the other side's answer.
    Unreadable(RejectReason),
}

/// What a node dials a stream for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DialPurpose {
    /// The fallback ping of a member.
    Ping(MemberId),
    /// The periodic state exchange with a member.
    PushPull(MemberId),
    /// A join.
    Join(JoinInitiator),
}

/// Where a message came from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// A datagram, from this address.
    Packet(AddressId),
    /// An accepted stream, by the transport's number.
    Stream(u32),
}

/// What a stream carries, which decides the kind of traffic that it counts as.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StreamKind {
    /// The fallback ping of a probe.
    Ping,
    /// An exchange of state.
    #[default]
    State,
    /// A user message.
    Message,
}

/// What a node does with a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamAction<M = StreamMessage> {
    /// Dial. A [`StreamEvent`] with the token follows, unless the node closes the stream before.
    Dial {
        /// The node's own number for the stream.
        token: u32,
        /// The address to dial.
        to: AddressId,
        /// What the stream counts as.
        kind: StreamKind,
    },
    /// Send a message on a dialled stream.
    Send {
        /// The token of the dial.
        token: u32,
        /// The message.
        message: M,
        /// Its length on the wire in bytes.
        len: u64,
    },
    /// Answer on an accepted stream, and close it.
    Reply {
        /// The transport's number for the stream.
        stream: u32,
        /// The answer.
        message: M,
        /// Its length on the wire in bytes.
        len: u64,
    },
    /// Close a dialled stream. No event with its token follows.
    Close {
        /// The token of the dial.
        token: u32,
    },
}

impl<M> StreamAction<M> {
    /// The same action with its message converted by `map`.
    pub fn map<N>(self, map: impl FnOnce(M) -> N) -> StreamAction<N> {
        match self {
            Self::Dial { token, to, kind } => StreamAction::Dial { token, to, kind },
            Self::Send { token, message, len } => {
                StreamAction::Send { token, message: map(message), len }
            }
            Self::Reply { stream, message, len } => {
                StreamAction::Reply { stream, message: map(message), len }
            }
            Self::Close { token } => StreamAction::Close { token },
        }
    }
}

/// What a node reports to observers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// A record changed.
    BeliefChanged {
        /// The member that it is about.
        member: MemberId,
        /// The belief before, if the member was known.
        old: Option<BeliefId>,
        /// The belief now.
        new: BeliefId,
        /// The member whose claim caused the change: the accuser, or the member itself.
        from: MemberId,
        /// How the claim came.
        via: Via,
    },
    /// A record was reaped.
    Reaped {
        /// The member that it was about.
        member: MemberId,
        /// The belief before.
        old: BeliefId,
    },
    /// A suspicion was confirmed by another accuser.
    Confirmed {
        /// The suspect.
        member: MemberId,
        /// The accuser.
        from: MemberId,
    },
    /// A suspicion timed out, and the node declares the suspect dead.
    SuspicionExpired {
        /// The suspect.
        member: MemberId,
        /// Number of confirmations received.
        confirmations: u32,
        /// Number of confirmations expected.
        expected: u32,
        /// When the suspicion began, on the node's clock.
        since: Time,
    },
    /// A suspicion ended before its time-out: a dead message about the suspect arrived.
    SuspicionOverruled {
        /// The suspect.
        member: MemberId,
        /// When the suspicion began, on the node's clock.
        since: Time,
    },
    /// The node accused a member, because its own probe of it failed.
    Accused {
        /// The target of the probe.
        member: MemberId,
        /// The target's incarnation when the ping was sent.
        incarnation: u32,
        /// Time since the ping was sent.
        after: Nanos,
    },
    /// The node refuted an accusation, or an alive message about itself that it did not send.
    Refuted {
        /// Its new incarnation.
        incarnation: u32,
        /// The message that it refuted.
        message: Message,
        /// Its record of itself before.
        held: BeliefId,
    },
    /// The node rejected an alive message: the member is known at another address.
    Conflict {
        /// The member.
        member: MemberId,
        /// The address in the message.
        claimed: AddressId,
        /// The record, which stays.
        held: BeliefId,
    },
    /// The name of a member that is dead or left was reclaimed by a node at another address.
    Reclaimed {
        /// The record before.
        held: BeliefId,
        /// The new address.
        to: AddressId,
    },
    /// The node ignored a ping for another member.
    Misaddressed {
        /// The member that the ping is for.
        target: MemberId,
        /// Where the ping came from.
        from: Source,
    },
    /// The health score changed.
    Health {
        /// Before.
        old: u32,
        /// Now.
        new: u32,
    },
    /// A probe began.
    Probing {
        /// The member that is probed.
        target: MemberId,
        /// Its sequence number.
        seq: u32,
        /// The health score at its beginning.
        score: u32,
    },
    /// No direct ack came, and the node sends indirect pings.
    IndirectProbe {
        /// The member that is probed.
        target: MemberId,
        /// Whether `ProbeTimeout` has passed; else the ping could not be sent, or the deadline of
        /// the whole probe came before.
        timed_out: bool,
    },
    /// A probe ended.
    Probed {
        /// The member that was probed.
        target: MemberId,
        /// How it ended.
        end: ProbeEnd,
        /// Time since the ping was sent.
        after: Nanos,
    },
    /// The handler of alive, suspect or dead messages accepted one, as the original's metrics count
    /// them (memberlist 6).
    Accepted {
        /// Which handler: alive, suspect or dead.
        kind: Status,
    },
    /// A full handoff queue dropped a message.
    HandoffDropped {
        /// The message.
        message: Message,
        /// The address that it came from.
        from: AddressId,
    },
    /// A queued broadcast was silently replaced (memberlist B1).
    Replaced,
    /// A user message arrived.
    UserMessage {
        /// Its number in the interner.
        message_id: u32,
    },
    /// A join has tried all its addresses.
    Joined {
        /// Number of successful push/pulls.
        successes: u32,
        /// Who asked for the join.
        by: JoinInitiator,
    },
    /// The application's call of leave returned.
    LeaveReturned {
        /// Whether it returned before its time-out.
        in_time: bool,
    },
    /// The application's call of update returned.
    UpdateReturned {
        /// Whether it returned before its time-out.
        in_time: bool,
    },
    /// The other side's state in a push/pull was merged.
    Merged {
        /// Whether the push/pull is that of a join.
        join: bool,
        /// The number of the other delegate's state; 0 is none.
        user_state: u32,
    },
    /// The node dialled a stream.
    Dialled {
        /// The token of the dial.
        token: u32,
        /// The address.
        to: AddressId,
        /// What the stream is for.
        purpose: DialPurpose,
    },
    /// A dialled stream is connected.
    Connected {
        /// The token of the dial.
        token: u32,
    },
    /// A push/pull failed, the periodic one or that of a join.
    PushPullFailed {
        /// The token of the dial.
        token: u32,
        /// Why.
        why: StreamError,
    },
    /// A fallback ping failed.
    StreamPingFailed {
        /// The token of the dial.
        token: u32,
        /// Why.
        why: StreamError,
    },
}

/// Who asked for a join.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinInitiator {
    /// The application.
    Application,
    /// The delegate, to find a failed member again.
    Reconnect,
    /// The delegate, to rejoin members that it knew before a restart.
    Rejoin,
}

/// Takes what a node does, in order.
///
/// The first three methods are the transport and the observers. Most others are those of
/// memberlist's `Delegate` and `PingDelegate`; the defaults are for a node without a delegate.
pub trait Outbox {
    /// What the delegates of all nodes share; `()` without any.
    type SharedData: SharedDelegateData;

    /// Sends a datagram.
    fn send(&mut self, to: AddressId, packet: Packet<'_>);
    /// Acts on a stream.
    fn stream_action(&mut self, action: StreamAction);
    /// Reports an event to observers.
    fn emit(&mut self, event: Event);

    /// Whether the delegate has queued broadcasts.
    #[inline]
    fn has_broadcasts(&self) -> bool {
        false
    }

    /// Appends broadcasts of the delegate to a packet (`Delegate.GetBroadcasts`).
    #[inline]
    fn get_broadcasts(&mut self, _room: DelegateBudget, _messages: &mut Vec<Message>) {}

    /// The delegate's state for a push/pull (`Delegate.LocalState`).
    #[inline]
    fn local_state(
        &mut self,
        _world: &mut World<Self::SharedData>,
    ) -> Option<UserState<Self::SharedData>> {
        None
    }

    /// Whether a gossip tick has an effect. It has none while a packet of an earlier one waits for
    /// the transport.
    #[inline]
    fn try_begin_gossip(&mut self) -> bool {
        true
    }

    /// Whether a gossip tick pauses after the packet just sent. That is so if the packet finished a
    /// broadcast that a call of the delegate waits for: the call goes on before the next packet is
    /// filled. [`super::Node::resume_gossip`] then resumes the tick.
    #[inline]
    fn interrupts_gossip(&mut self) -> bool {
        false
    }

    /// Whether the host can send datagrams; if not, writing one fails. This is the transport's
    /// answer, not the delegate's.
    #[inline]
    fn can_send(&self) -> bool {
        true
    }

    /// Whether a member may be selected for gossip and push/pull (`NodeSelectionDelegate` in
    /// dskit's fork of memberlist).
    #[inline]
    fn may_select(&self, _: &Self::SharedData, _: MemberId) -> bool {
        true
    }

    /// Appends preferred members. One of them is drawn first, whatever [`Self::may_select`] says.
    #[inline]
    fn preferred_members(&self, _: &Self::SharedData, _: &mut Vec<MemberId>) {}

    /// With how many members the node exchanges state in each round (`PushPullNodes` in that fork).
    #[inline]
    fn push_pull_nodes(&self) -> u32 {
        1
    }

    /// Whether acks carry a payload (`PingDelegate.AckPayload`).
    #[inline]
    fn has_ack_payload(&self) -> bool {
        false
    }
}

/// The room in a packet for the delegate's messages.
#[derive(Debug)]
pub struct DelegateBudget {
    /// Bytes that each message takes in addition to its own length.
    pub overhead: u32,
    /// Bytes for all messages with their overheads.
    pub limit: u32,
}

/// A delegate's state in a push/pull.
#[derive(Clone, Copy, Debug)]
pub struct UserState<D: SharedDelegateData> {
    /// The delegate's number for it; never 0.
    pub id: u32,
    /// What determines its length.
    pub len: D::StateLen,
}

/// The shared data of several kinds of delegates, which include those of the kind with data `D`.
/// Any data include themselves.
pub trait Includes<D: SharedDelegateData>: SharedDelegateData {
    /// The data of this kind of delegate.
    fn part(&self) -> &D;
    /// The data of this kind of delegate, to be changed.
    fn part_mut(&mut self) -> &mut D;
    /// Converts a state of this kind of delegate.
    fn wrap_state(state: UserState<D>) -> UserState<Self>;
    /// The number that this kind of delegate gave to the state `id`; 0 if there is no state, or it
    /// is another delegate's.
    fn unwrap_state_id(id: u32) -> u32;
}

impl<D: SharedDelegateData> Includes<D> for D {
    #[inline]
    fn part(&self) -> &D {
        self
    }

    #[inline]
    fn part_mut(&mut self) -> &mut D {
        self
    }

    fn wrap_state(state: UserState<D>) -> UserState<D> {
        state
    }

    fn unwrap_state_id(id: u32) -> u32 {
        id
    }
}

/// What happens to a node.
#[derive(Clone, Copy, Debug)]
pub enum Input<'a> {
    /// A timer may be due.
    Wake,
    /// A datagram.
    Packet {
        /// The address that it came from.
        from: AddressId,
        /// Its content.
        packet: Packet<'a>,
    },
    /// An event of a stream.
    Stream(StreamEvent),
    /// The node handles the next message of its handoff queues, where messages wait while the
    /// process is slow or the delegate is blocked.
    Drain,
    /// The process stops: sends block, and nothing is received until [`Input::Thaw`].
    Freeze,
    /// The process goes on, and so do blocked sends.
    Thaw,
}
