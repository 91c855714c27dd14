//! Events that a Serf node reports to observers. They correspond to Serf's log lines, metrics and
//! event handler calls.

use super::{
    lamport::LTime,
    payloads::{InternalQuery, MessageBodyId, QueryParamId, Response},
    status::Status,
};
use crate::{
    config::Encryption,
    member::{AddressId, AttributesId, MemberId},
    swim::Via,
    time::Nanos,
};

/// The type of a member event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[repr(u8)]
pub enum MemberEvent {
    /// The member joined or came back (`member-join`).
    Join = 0,
    /// The member left gracefully (`member-leave`).
    Leave = 1,
    /// The member was declared dead (`member-failed`).
    Failed = 2,
    /// The member's tags changed (`member-update`).
    Update = 3,
    /// The member was removed from the member list (`member-reap`).
    Reap = 4,
}

impl MemberEvent {
    /// Returns the name used in event handlers and logs.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Join => "member-join",
            Self::Leave => "member-leave",
            Self::Failed => "member-failed",
            Self::Update => "member-update",
            Self::Reap => "member-reap",
        }
    }
}

/// One of the three broadcast queues.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[repr(u8)]
pub enum QueueName {
    /// Join and leave intents.
    Intent = 0,
    /// Queries.
    Query = 1,
    /// User events.
    Event = 2,
}

impl QueueName {
    /// All queues, in the order in which they fill a packet.
    pub const ALL: [Self; 3] = [Self::Intent, Self::Query, Self::Event];

    /// Returns the name used in logs and metrics.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Intent => "Intent",
            Self::Query => "Query",
            Self::Event => "Event",
        }
    }
}

/// How the querying node classifies an ack or a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[repr(u8)]
pub enum Receipt {
    /// Arrived in time and is the first from its sender.
    InTime = 0,
    /// Arrived after the query closed, or refers to an unknown query.
    Late = 1,
    /// Repeats an earlier one from the same sender.
    Duplicate = 2,
}

/// A stage of a leave that can time out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaveWait {
    /// Waiting up to `broadcast_timeout` for the leave intent to be broadcast.
    Intent,
    /// Waiting up to `broadcast_timeout` for memberlist's leave.
    Memberlist,
    /// The caller waiting for the entire leave. If this times out, the node does not count as left.
    Caller,
}

impl LeaveWait {
    /// Returns the name used in traces.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Intent => "intent",
            Self::Memberlist => "memberlist",
            Self::Caller => "caller",
        }
    }
}

/// The reason a node rejects a key operation (`serf/internal_query.go`, `keyring.go`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyringError {
    /// Encryption is not configured.
    NoKeyring,
    /// The key to be used is not installed.
    UnknownKey,
    /// The key to be removed is the primary key.
    PrimaryKey,
}

/// A Serf message received in a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReceivedMessage {
    /// A leave intent about this member.
    Leave(MemberId),
    /// A join intent about this member.
    Join(MemberId),
    /// A user event.
    User(MessageBodyId),
    /// A query.
    Query(QueryParamId),
}

/// An event that is passed to the application's event handlers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HandlerEvent {
    /// A member event about one member.
    Member(MemberEvent, MemberId),
    /// A user event.
    User(LTime, MessageBodyId),
    /// A query.
    Query(LTime, QueryParamId),
}

/// What a Serf node reports to observers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// The status of a member changed in the member table.
    Status {
        /// The member whose status changed.
        member: MemberId,
        /// The old status; `None` if there was no record.
        old: Status,
        /// The new status; `None` if the record was erased.
        new: Status,
    },
    /// A member event, before the coalescer.
    Member {
        /// The event type.
        kind: MemberEvent,
        /// The member that the event is about.
        member: MemberId,
        /// The member's address, metadata and protocol version.
        attributes: AttributesId,
        /// Whether the log line includes `(forced)`. It does if the event was caused by a
        /// force-leave, or by a leave intent that arrived after the member had failed.
        forced: bool,
    },
    /// A failed member returned within `flap_timeout`.
    Flap {
        /// The member that returned.
        member: MemberId,
    },
    /// memberlist reported a member as dead or left, but its Serf status was already failed or left
    /// ("Bad state when leave").
    BadStateWhenLeave {
        /// The reported member.
        member: MemberId,
        /// The member's Serf status.
        status: Status,
    },
    /// The node handled an intent. Reported for its own intents, for all intents received in
    /// packets, and for new intents from a push/pull sync.
    Intent {
        /// The member that the intent is about.
        member: MemberId,
        /// `true` for a leave intent, `false` for a join intent.
        leave: bool,
        /// The intent's Lamport time.
        ltime: LTime,
        /// How the intent arrived.
        via: Via,
        /// Whether the intent is newer than the node's previous state.
        is_new: bool,
    },
    /// The node received a leave intent about itself, and refutes it with a join intent.
    RefutingLeave {
        /// Lamport time of the leave intent.
        ltime: LTime,
    },
    /// The node received a new user event, which it passes to the application.
    User {
        /// The event's Lamport time.
        ltime: LTime,
        /// Name and payload.
        body: MessageBodyId,
        /// How the event arrived.
        via: Via,
    },
    /// A message arrived in a packet, whether new or not. Any events that it causes follow this
    /// one.
    MessageReceived(ReceivedMessage),
    /// A user event was too old for the event buffer ("received old event").
    OldEvent {
        /// The event's Lamport time.
        ltime: LTime,
        /// The node's current event clock.
        current: LTime,
        /// Name and payload.
        body: MessageBodyId,
    },
    /// A user event received in a packet was ignored because its Lamport time is below
    /// `eventMinTime`.
    IgnoredEvent {
        /// The event's Lamport time.
        ltime: LTime,
        /// Name and payload.
        body: MessageBodyId,
    },
    /// The node received a new query.
    Query {
        /// The query's Lamport time.
        ltime: LTime,
        /// The query's random ID.
        id: u32,
        /// The query's parameters.
        params: QueryParamId,
        /// The querying node.
        source: MemberId,
        /// The querying node's address.
        address: AddressId,
        /// How long the querying node collects responses.
        timeout: Nanos,
        /// Whether the query's filters match this node.
        accepted: bool,
        /// How the query arrived.
        via: Via,
    },
    /// A query was too old for the query buffer ("received old query").
    OldQuery {
        /// The query's Lamport time.
        ltime: LTime,
        /// The node's current query clock.
        current: LTime,
        /// The query's parameters.
        params: QueryParamId,
    },
    /// The node sent a query.
    QuerySent {
        /// Lamport time of the query.
        ltime: LTime,
        /// The query's random ID.
        id: u32,
        /// The query's parameters.
        params: QueryParamId,
        /// How long the node collects responses.
        timeout: Nanos,
        /// Number of alive or suspect members in memberlist's view.
        members: u32,
    },
    /// The node's application answered a query.
    Responded {
        /// Lamport time of the query.
        ltime: LTime,
        /// The query's random ID.
        id: u32,
        /// Whether the response was sent. It is dropped if it is too late or too large.
        sent: bool,
    },
    /// An ack reached the querying node.
    AckReceived {
        /// Lamport time of the query.
        ltime: LTime,
        /// The query's random ID.
        id: u32,
        /// The sender.
        from: MemberId,
        /// How the querying node classified the ack.
        receipt: Receipt,
    },
    /// A response reached the querying node.
    ResponseReceived {
        /// Lamport time of the query.
        ltime: LTime,
        /// The query's random ID.
        id: u32,
        /// The sender.
        from: MemberId,
        /// The response.
        response: Response,
        /// How the querying node classified the response.
        receipt: Receipt,
    },
    /// One of the node's own queries was closed.
    QueryClosed {
        /// Lamport time of the query.
        ltime: LTime,
        /// The query's random ID.
        id: u32,
        /// Number of acks that arrived in time.
        acks: u32,
        /// Number of responses that arrived in time.
        responses: u32,
    },
    /// The node forwarded a relayed message ("Relaying response").
    Relayed {
        /// The destination.
        to: MemberId,
    },
    /// The agent took an event from its channel ("Received event") and started its event handlers.
    HandlerStarted(HandlerEvent),
    /// The event handlers have finished with an event.
    HandlerFinished(HandlerEvent),
    /// An event was dropped because the pipeline to the event handlers was full.
    PipelineDropped,
    /// A check found a queue with at least `queue_depth_warning` messages.
    QueueDepth {
        /// The queue.
        queue: QueueName,
        /// Number of messages.
        depth: u32,
    },
    /// A check found a queue above its limit and dropped messages.
    Pruned {
        /// The queue.
        queue: QueueName,
        /// Number of messages before pruning.
        depth: u32,
        /// Number of dropped messages.
        dropped: u32,
        /// The maximum allowed depth.
        limit: u32,
    },
    /// A queued message was silently replaced by another with the same key (memberlist B1).
    Replaced {
        /// The queue.
        queue: QueueName,
    },
    /// The reconnector is trying to join a failed member.
    Reconnecting {
        /// The failed member.
        member: MemberId,
    },
    /// The reconnector randomly skipped an attempt ("forgoing reconnect").
    ForgoingReconnect,
    /// A reconnect attempt ended.
    Reconnected {
        /// Whether the member answered.
        success: bool,
    },
    /// An application-initiated join ended.
    Joined {
        /// Number of addresses that answered.
        successes: u32,
    },
    /// The node is trying to rejoin through a member from its snapshot.
    Rejoining {
        /// The member being contacted.
        member: MemberId,
    },
    /// The rejoin from the snapshot ended.
    Rejoined {
        /// The member that responded, if any.
        with: Option<MemberId>,
    },
    /// A stage of a leave timed out.
    LeaveTimedOut {
        /// The stage that timed out.
        wait: LeaveWait,
    },
    /// A leave call returned.
    LeaveReturned {
        /// Whether every stage finished in time. Also `false` if the node was already leaving or
        /// had shut down.
        in_time: bool,
    },
    /// A force-leave call returned.
    ForceLeaveReturned {
        /// The member that was forced to leave.
        member: MemberId,
        /// Whether the intent was broadcast before the timeout.
        in_time: bool,
    },
    /// A set-tags call returned.
    TagsReturned {
        /// Whether the update was broadcast before the timeout.
        in_time: bool,
    },
    /// Two nodes have the same name.
    NameConflict {
        /// The contested name.
        member: MemberId,
        /// The address of the second node.
        claimed: AddressId,
    },
    /// The vote on the node's own name ended.
    ConflictVote {
        /// Number of votes.
        responses: u32,
        /// Number of votes for this node.
        matching: u32,
    },
    /// The node shuts down because it lost the vote.
    Shutdown,
    /// The node received a key operation and answered it.
    KeyQuery {
        /// The requested operation.
        operation: InternalQuery,
        /// The reason the operation was rejected, if any.
        error: Option<KeyringError>,
    },
    /// The node's keyring changed.
    Keyring {
        /// The new keyring.
        new: Encryption,
    },
    /// A step of a cluster-wide keyring change ended. The next step begins only if all members
    /// reported success.
    KeyStepDone {
        /// The step that ended.
        step: InternalQuery,
        /// Number of members queried.
        members: u32,
        /// Number of responses.
        responses: u32,
        /// Number of responses that report an error.
        errors: u32,
        /// Number of steps after this one.
        remaining: u32,
    },
    /// The node measured a round-trip time and updated its coordinate.
    Coordinate {
        /// The probed member.
        member: MemberId,
        /// The measured round-trip time.
        rtt: Nanos,
        /// The round-trip time estimated from the coordinates before the update, in nanoseconds.
        estimate: i64,
    },
    /// A measured round-trip time was rejected, and the coordinate was not updated.
    CoordinateRejected,
    /// A user event, query, response or relay message was not sent because it is too large.
    TooLarge {
        /// The encoded size in bytes. For a user event whose name and payload alone exceed the
        /// limit, this is their combined size.
        len: u32,
        /// The size limit in bytes.
        limit: u32,
    },
}
