//! A SWIM node's interface: inputs, TCP connections, events and the outbox.
//!
//! A node is driven by [`Input`] values and application calls, and it writes its output to an
//! [`Outbox`] in order. A delegate is an outbox that sits between the node and the transport's
//! outbox.
//!
//! Type names follow memberlist in calling a TCP connection a *stream*. A node identifies an
//! outgoing connection by a *token* that it chooses, and an incoming connection by an ID that the
//! transport assigns.

use super::{World, probe::ProbeEnd};
use crate::{
    config::RejectReason,
    member::{AddressId, MemberId, MemberStateId, Status},
    message::{Message, Packet},
    sizes::SharedDelegateData,
    time::{Nanos, Time},
    view::PushPullStateId,
};

/// How a claim about a member reached a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[repr(u8)]
pub enum Via {
    /// From the node itself, through a failed probe, a timer or an application call.
    Own = 0,
    /// In a UDP packet, as gossip or piggybacked on a probe message.
    Packet = 1,
    /// In a push/pull sync.
    PushPull = 2,
}

/// A message on a TCP connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamMessage {
    /// A TCP fallback ping.
    Ping {
        /// Sequence number of the probe.
        seq: u32,
        /// The member that should reply.
        target: MemberId,
    },
    /// The reply to a TCP fallback ping.
    Ack {
        /// Sequence number of the probe.
        seq: u32,
    },
    /// One side's state in a push/pull sync.
    State {
        /// The states of all members that the sender knows.
        members: PushPullStateId,
        /// Whether the sync is part of a join.
        join: bool,
        /// The ID of the delegate's state, or 0 if there is none.
        user_state: u32,
    },
    /// A user message.
    User {
        /// The message's ID in the interner.
        message_id: u32,
    },
}

/// A TCP connection event delivered to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamEvent {
    /// An outgoing connection was established.
    Connected {
        /// The connection's token.
        token: u32,
    },
    /// A reply arrived on an outgoing connection.
    Reply {
        /// The connection's token.
        token: u32,
        /// The reply.
        message: StreamMessage,
    },
    /// An outgoing connection failed.
    Failed {
        /// The connection's token.
        token: u32,
        /// The cause of the failure.
        why: StreamError,
    },
    /// A request arrived on an incoming connection.
    Request {
        /// The transport's ID for the connection.
        stream: u32,
        /// The message.
        message: StreamMessage,
    },
}

/// The reason a TCP connection failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamError {
    /// No process is listening at the address.
    Refused,
    /// The connection attempt or the request timed out.
    TimedOut,
    /// The process that accepted the connection exited.
    Reset,
    /// The peer closed the connection without replying.
    Closed,
    /// The peer could not read the request and replied with an error.
    Remote(RejectReason),
    /// This node could not read the peer's reply.
    Unreadable(RejectReason),
}

/// The reason a node opens a TCP connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DialPurpose {
    /// A TCP fallback ping to a member.
    Ping(MemberId),
    /// A periodic push/pull sync with a member.
    PushPull(MemberId),
    /// A join.
    Join(JoinInitiator),
}

/// The source of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// A UDP packet from the given address.
    Packet(AddressId),
    /// An incoming TCP connection, identified by the transport's ID.
    Stream(u32),
}

/// The traffic category of a TCP connection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StreamKind {
    /// A TCP fallback ping.
    Ping,
    /// A push/pull sync.
    #[default]
    State,
    /// A user message.
    Message,
}

/// A TCP operation that a node requests from the transport.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamAction {
    /// Open a connection. A [`StreamEvent`] with the same token follows unless the node closes the
    /// connection first.
    Dial {
        /// The token that the node chose for the connection.
        token: u32,
        /// The address to dial.
        to: AddressId,
        /// The connection's traffic category.
        kind: StreamKind,
    },
    /// Send a message on an outgoing connection.
    Send {
        /// The connection's token.
        token: u32,
        /// The message.
        message: StreamMessage,
        /// The message's length on the wire in bytes.
        len: u64,
    },
    /// Reply on an incoming connection, then close it.
    Reply {
        /// The transport's ID for the connection.
        stream: u32,
        /// The reply.
        message: StreamMessage,
        /// The reply's length on the wire in bytes.
        len: u64,
    },
    /// Close an outgoing connection. No further events are delivered for its token.
    Close {
        /// The connection's token.
        token: u32,
    },
}

/// An event that a node reports to observers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// A member's record changed.
    StateChanged {
        /// The member whose record changed.
        member: MemberId,
        /// The previous state, or `None` if the member was unknown.
        old: Option<MemberStateId>,
        /// The new state.
        new: MemberStateId,
        /// The member whose claim caused the change: the reporter of a suspicion or death, or the
        /// member itself.
        from: MemberId,
        /// How the claim arrived.
        via: Via,
    },
    /// A member's record was reaped.
    Reaped {
        /// The reaped member.
        member: MemberId,
        /// The member's last state.
        old: MemberStateId,
    },
    /// Another member confirmed a suspicion.
    Confirmed {
        /// The suspect.
        member: MemberId,
        /// The confirming member.
        from: MemberId,
    },
    /// A suspicion timed out, so the node declared the suspect dead.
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
    /// A suspicion ended early because a dead message about the suspect arrived.
    SuspicionOverruled {
        /// The suspect.
        member: MemberId,
        /// When the suspicion began, on the node's clock.
        since: Time,
    },
    /// The node suspected a member because its own probe failed.
    Accused {
        /// The target of the probe.
        member: MemberId,
        /// The target's incarnation when the ping was sent.
        incarnation: u32,
        /// Time since the ping was sent.
        after: Nanos,
    },
    /// The node refuted a suspect or dead message, or an alive message about itself that it did not
    /// send.
    Refuted {
        /// The node's new incarnation.
        incarnation: u32,
        /// The refuted message.
        message: Message,
        /// The node's own state before the refutation.
        held: MemberStateId,
    },
    /// The node rejected an alive message because it knows the member at a different address.
    Conflict {
        /// The member.
        member: MemberId,
        /// The address in the message.
        claimed: AddressId,
        /// The existing record, which is unchanged.
        held: MemberStateId,
    },
    /// A node at a different address reclaimed the name of a member that had died or left.
    Reclaimed {
        /// The previous record.
        held: MemberStateId,
        /// The new address.
        to: AddressId,
    },
    /// The node ignored a ping for another member.
    Misaddressed {
        /// The ping's intended target.
        target: MemberId,
        /// Where the ping came from.
        from: Source,
    },
    /// The health score changed.
    Health {
        /// The previous score.
        old: u32,
        /// The new score.
        new: u32,
    },
    /// A probe began.
    Probing {
        /// The target of the probe.
        target: MemberId,
        /// The probe's sequence number.
        seq: u32,
        /// The node's health score when the probe began.
        score: u32,
    },
    /// No direct ack arrived, so the node started an indirect probe.
    IndirectProbe {
        /// The target of the probe.
        target: MemberId,
        /// Whether `ProbeTimeout` elapsed. If `false`, the ping could not be sent or the overall
        /// probe deadline passed first.
        timed_out: bool,
    },
    /// A probe ended.
    Probed {
        /// The member that was probed.
        target: MemberId,
        /// The probe's outcome.
        end: ProbeEnd,
        /// Time since the ping was sent.
        after: Nanos,
    },
    /// A handler accepted an alive, suspect or dead message, as counted by memberlist's metrics
    /// (memberlist 6).
    Accepted {
        /// The kind of message: alive, suspect or dead.
        kind: Status,
    },
    /// A full handoff queue dropped a message.
    HandoffDropped {
        /// The message.
        message: Message,
        /// The sender's address.
        from: AddressId,
    },
    /// A queued broadcast was silently replaced (memberlist B1).
    Replaced,
    /// A user message arrived.
    UserMessage {
        /// The message's ID in the interner.
        message_id: u32,
    },
    /// A join finished trying all of its addresses.
    Joined {
        /// Number of successful push/pull syncs.
        successes: u32,
        /// The initiator of the join.
        by: JoinInitiator,
    },
    /// The application's `leave` call returned.
    LeaveReturned {
        /// Whether the call returned before its timeout.
        in_time: bool,
    },
    /// The application's `update` call returned.
    UpdateReturned {
        /// Whether the call returned before its timeout.
        in_time: bool,
    },
    /// The node merged a peer's state from a push/pull sync.
    Merged {
        /// Whether the sync is part of a join.
        join: bool,
        /// The ID of the remote delegate's state, or 0 if there is none.
        user_state: u32,
    },
    /// The node started opening a TCP connection.
    Dialled {
        /// The connection's token.
        token: u32,
        /// The remote address.
        to: AddressId,
        /// The purpose of the connection.
        purpose: DialPurpose,
    },
    /// An outgoing TCP connection was established.
    Connected {
        /// The connection's token.
        token: u32,
    },
    /// A push/pull sync failed, either a periodic sync or one that was part of a join.
    PushPullFailed {
        /// The connection's token.
        token: u32,
        /// The cause of the failure.
        why: StreamError,
    },
    /// The node refused to merge a peer's member list in a join.
    MergeRefused {
        /// The first member that it objected to.
        member: MemberId,
        /// The objection.
        why: Refusal,
    },
    /// A TCP fallback ping failed.
    StreamPingFailed {
        /// The connection's token.
        token: u32,
        /// The cause of the failure.
        why: StreamError,
    },
}

/// The reason why a node does not accept a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The member belongs to another datacenter.
    Datacenter,
    /// The member has the same node ID as this node or as another member in the list.
    NodeId,
}

/// The initiator of a join.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinInitiator {
    /// The application.
    Application,
    /// The delegate, reconnecting to a failed member.
    Reconnect,
    /// The delegate, rejoining members that it knew before a restart.
    Rejoin,
}

/// Receives a node's output, in order.
///
/// The first three methods connect the node to the transport and to observers. Most of the others
/// correspond to memberlist's `Delegate` and `PingDelegate`. Their defaults describe a node without
/// a delegate.
pub trait Outbox {
    /// Data shared by the delegates of all nodes, or `()` if there is none.
    type SharedData: SharedDelegateData;

    /// Sends a UDP packet.
    fn send(&mut self, to: AddressId, packet: Packet<'_>);
    /// Performs an operation on a TCP connection.
    fn stream_action(&mut self, action: StreamAction);
    /// Reports an event to observers.
    fn emit(&mut self, event: Event);

    /// Hints that a member is about to die or to come back.
    #[inline]
    fn prefetch_member(&mut self, _: MemberId) {}

    /// Returns whether the delegate has queued broadcasts.
    #[inline]
    fn has_broadcasts(&self) -> bool {
        false
    }

    /// Appends the delegate's broadcasts to a packet (`Delegate.GetBroadcasts`).
    #[inline]
    fn get_broadcasts(&mut self, _room: DelegateBudget, _messages: &mut Vec<Message>) {}

    /// Returns the delegate's state for a push/pull sync (`Delegate.LocalState`).
    #[inline]
    fn local_state(
        &mut self,
        _world: &mut World<Self::SharedData>,
    ) -> Option<UserState<Self::SharedData>> {
        None
    }

    /// Returns whether a gossip tick may proceed. A tick is skipped while a packet from an earlier
    /// tick is waiting for the transport.
    #[inline]
    fn try_begin_gossip(&mut self) -> bool {
        true
    }

    /// Returns whether the gossip tick should yield after the packet just sent.
    ///
    /// This happens when the packet finishes a broadcast that a delegate call is waiting for. The
    /// call continues before the next packet is filled, and [`super::Node::resume_gossip`] then
    /// resumes the tick.
    #[inline]
    fn interrupts_gossip(&mut self) -> bool {
        false
    }

    /// Returns whether the host can send UDP packets. If it cannot, writes fail. The transport
    /// decides this, not the delegate.
    #[inline]
    fn can_send(&self) -> bool {
        true
    }

    /// Returns whether [`Self::refusal`] applies to alive messages and to joins.
    #[inline]
    fn checks_members(&self) -> bool {
        false
    }

    /// Returns the first unacceptable member, if any (`AliveDelegate`, `MergeDelegate`).
    fn refusal(&self, _members: &[MemberId]) -> Option<(MemberId, Refusal)> {
        None
    }

    /// Returns whether a member may be selected for gossip and push/pull syncs
    /// (`NodeSelectionDelegate` in dskit's memberlist fork).
    #[inline]
    fn may_select(&self, _: &Self::SharedData, _: MemberId) -> bool {
        true
    }

    /// Appends the preferred members. One of them is selected first, regardless of
    /// [`Self::may_select`].
    #[inline]
    fn preferred_members(&self, _: &Self::SharedData, _: &mut Vec<MemberId>) {}

    /// Returns the number of members to sync with per push/pull round (`PushPullNodes` in dskit's
    /// memberlist fork).
    #[inline]
    fn push_pull_nodes(&self) -> u32 {
        1
    }

    /// Returns whether acks carry a payload (`PingDelegate.AckPayload`).
    #[inline]
    fn has_ack_payload(&self) -> bool {
        false
    }
}

/// The space available in a packet for the delegate's messages.
#[derive(Debug)]
pub struct DelegateBudget {
    /// The per-message overhead in bytes.
    pub overhead: u32,
    /// The bytes available for all messages, including overhead.
    pub limit: u32,
}

/// A delegate's state in a push/pull sync.
#[derive(Clone, Copy, Debug)]
pub struct UserState<D: SharedDelegateData> {
    /// The ID that the delegate assigned to the state. Never 0.
    pub id: u32,
    /// The data that determines the state's length.
    pub len: D::StateLen,
}

/// Shared data for several delegate types, one of which uses `D`. Every shared data type also
/// includes itself.
pub trait Includes<D: SharedDelegateData>: SharedDelegateData {
    /// Returns the `D` part of the data.
    fn part(&self) -> &D;
    /// Returns the `D` part of the data mutably.
    fn part_mut(&mut self) -> &mut D;
    /// Converts a state from the `D` delegate to the combined type.
    fn wrap_state(state: UserState<D>) -> UserState<Self>;
    /// Returns the ID that the `D` delegate assigned to state `id`, or 0 if there is no state or it
    /// belongs to another delegate.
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

/// An input to a node.
#[derive(Clone, Copy, Debug)]
pub enum Input<'a> {
    /// A timer may be due.
    Wake,
    /// A UDP packet arrived.
    Packet {
        /// The sender's address.
        from: AddressId,
        /// The packet.
        packet: Packet<'a>,
    },
    /// A TCP connection event occurred.
    Stream(StreamEvent),
    /// Handle the next message in the handoff queues. Messages wait there while the process is slow
    /// or the delegate is blocked.
    Drain,
    /// Pause the process. Sends block, and nothing is received until [`Input::Thaw`].
    Freeze,
    /// Resume the process and any blocked sends.
    Thaw,
}
