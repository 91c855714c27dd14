//! The events that a Serf node emits to observers: what the original logs, counts and passes to
//! event handlers.

use super::{
    lamport::LTime,
    payloads::{InternalQuery, MessageBodyId, QueryParamId},
    status::Status,
};
use crate::{
    belief::{AddressId, AttributesId, MemberId},
    config::Encryption,
    swim::Via,
    time::Nanos,
};

/// The type of a member event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[repr(u8)]
pub enum MemberEvent {
    /// `member-join`.
    Join = 0,
    /// `member-leave`.
    Leave = 1,
    /// `member-failed`.
    Failed = 2,
    /// `member-update`.
    Update = 3,
    /// `member-reap`.
    Reap = 4,
}

impl MemberEvent {
    /// Its name in event handlers and logs.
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
    /// All three, in the order in which they fill a packet.
    pub const ALL: [Self; 3] = [Self::Intent, Self::Query, Self::Event];

    /// Its name in logs and metrics.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Intent => "Intent",
            Self::Query => "Query",
            Self::Event => "Event",
        }
    }
}

/// How the asker treats an ack or a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[repr(u8)]
pub enum Receipt {
    /// It came in time and is the first of its sender.
    InTime = 0,
    /// It came after the query was closed, or the asker does not know the query.
    Late = 1,
    /// Its sender had sent one before.
    Duplicate = 2,
}

/// A wait of a leave, which can time out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaveWait {
    /// The wait for the leave intent to be sent out, at most `broadcast_timeout`.
    Intent,
    /// The wait for memberlist's own leave, at most as long.
    Memberlist,
    /// The caller's wait for the whole leave. If it times out the node does not count as left.
    Caller,
}

impl LeaveWait {
    /// Its name in traces.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Intent => "intent",
            Self::Memberlist => "memberlist",
            Self::Caller => "caller",
        }
    }
}

/// Why a node refuses a key operation (`serf/internal_query.go`, `keyring.go`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyringError {
    /// Encryption is not configured.
    NoKeyring,
    /// The key to be used is not installed.
    UnknownKey,
    /// The key to be removed is the primary key.
    PrimaryKey,
}

/// A message of Serf's that came in a packet.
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
        /// Whose.
        member: MemberId,
        /// The old status; `None` if there was no record.
        old: Status,
        /// The new status; `None` if the record was erased.
        new: Status,
    },
    /// A member event, before the coalescer.
    Member {
        /// Its type.
        kind: MemberEvent,
        /// About whom.
        member: MemberId,
        /// The member's address, metadata and protocol version.
        attributes: AttributesId,
        /// Whether the log says `(forced)`: a force-leave caused it, or a leave intent that came
        /// after the member had failed.
        forced: bool,
    },
    /// A failed member returned within `flap_timeout`.
    Flap {
        /// Who.
        member: MemberId,
    },
    /// Memberlist reported a member as dead or left whose status was failed or left already ("Bad
    /// state when leave").
    BadStateWhenLeave {
        /// Who.
        member: MemberId,
        /// Its status.
        status: Status,
    },
    /// The node handled an intent: its own, one that came in a packet, new or not, or a new one of
    /// a push/pull.
    Intent {
        /// About whom.
        member: MemberId,
        /// A leave intent rather than a join intent.
        leave: bool,
        /// Its Lamport time.
        ltime: LTime,
        /// How it came.
        via: Via,
        /// Whether it is newer than what the node knew.
        is_new: bool,
    },
    /// The node received a leave intent about itself, and refutes it with a join intent.
    RefutingLeave {
        /// Lamport time of the leave intent.
        ltime: LTime,
    },
    /// The node received a new user event, which it passes to the application.
    User {
        /// Its Lamport time.
        ltime: LTime,
        /// Name and payload.
        body: MessageBodyId,
        /// How it came.
        via: Via,
    },
    /// A message came in a packet, new or not; the events that it causes are emitted afterwards.
    MessageReceived(ReceivedMessage),
    /// A user event was too old for the event buffer ("received old event").
    OldEvent {
        /// Its Lamport time.
        ltime: LTime,
        /// Time of the node's own clock.
        current: LTime,
        /// Name and payload.
        body: MessageBodyId,
    },
    /// A user event that came in a packet was ignored because its Lamport time is below
    /// `eventMinTime`.
    IgnoredEvent {
        /// Its Lamport time.
        ltime: LTime,
        /// Name and payload.
        body: MessageBodyId,
    },
    /// The node received a new query.
    Query {
        /// Its Lamport time.
        ltime: LTime,
        /// Its random number.
        id: u32,
        /// Its parameters.
        params: QueryParamId,
        /// Who asks.
        source: MemberId,
        /// Whether its filters accept this node.
        accepted: bool,
        /// How it came.
        via: Via,
    },
    /// A query was too old for the query buffer ("received old query").
    OldQuery {
        /// Its Lamport time.
        ltime: LTime,
        /// Time of the node's own clock.
        current: LTime,
        /// Its parameters.
        params: QueryParamId,
    },
    /// The node sent a query.
    QuerySent {
        /// Lamport time of the query.
        ltime: LTime,
        /// Its random number.
        id: u32,
        /// Its parameters.
        params: QueryParamId,
        /// How long it collects responses.
        timeout: Nanos,
        /// Number of members that memberlist holds alive or suspect.
        members: u32,
    },
    /// The node's application answered a query.
    Responded {
        /// Lamport time of the query.
        ltime: LTime,
        /// Its random number.
        id: u32,
        /// Whether the response was sent: not too late and not too long.
        sent: bool,
    },
    /// An ack reached the asker.
    AckReceived {
        /// Lamport time of the query.
        ltime: LTime,
        /// Its random number.
        id: u32,
        /// Who sent it.
        from: MemberId,
        /// How the asker treats it.
        receipt: Receipt,
    },
    /// A response reached the asker.
    ResponseReceived {
        /// Lamport time of the query.
        ltime: LTime,
        /// Its random number.
        id: u32,
        /// Who sent it.
        from: MemberId,
        /// How the asker treats it.
        receipt: Receipt,
    },
    /// A query of the node's own was closed.
    QueryClosed {
        /// Lamport time of the query.
        ltime: LTime,
        /// Its random number.
        id: u32,
        /// Number of acks that came in time.
        acks: u32,
        /// Number of responses that came in time.
        responses: u32,
    },
    /// The node forwarded a relayed message ("Relaying response").
    Relayed {
        /// For whom.
        to: MemberId,
    },
    /// The agent took an event from its channel ("Received event") and started its event handlers.
    HandlerStarted(HandlerEvent),
    /// The event handlers have finished with an event.
    HandlerFinished(HandlerEvent),
    /// An event was dropped because the pipeline to the event handlers was full.
    PipelineDropped,
    /// A check found a queue at least `queue_depth_warning` deep.
    QueueDepth {
        /// Which.
        queue: QueueName,
        /// Number of messages.
        depth: u32,
    },
    /// A check found a queue above its limit and dropped messages.
    Pruned {
        /// Which.
        queue: QueueName,
        /// Number of messages before.
        depth: u32,
        /// Number of dropped messages.
        dropped: u32,
        /// The greatest depth allowed.
        limit: u32,
    },
    /// A queued message was silently replaced by one of equal key (memberlist B1).
    Replaced {
        /// Which queue.
        queue: QueueName,
    },
    /// The reconnector tries to join a failed member.
    Reconnecting {
        /// Who.
        member: MemberId,
    },
    /// The reconnector's coin toss decided against an attempt ("forgoing reconnect").
    ForgoingReconnect,
    /// An attempt of the reconnector has ended.
    Reconnected {
        /// Whether the member answered.
        success: bool,
    },
    /// A join that the application called has ended.
    Joined {
        /// Number of addresses that answered.
        successes: u32,
    },
    /// The rejoin from the snapshot tries a member.
    Rejoining {
        /// Who.
        member: MemberId,
    },
    /// The rejoin from the snapshot has ended.
    Rejoined {
        /// The member that answered, if one did.
        with: Option<MemberId>,
    },
    /// A wait of a leave has timed out.
    LeaveTimedOut {
        /// Which.
        wait: LeaveWait,
    },
    /// A leave has returned.
    LeaveReturned {
        /// Whether none of its waits has timed out. Also false if the node was leaving already or
        /// had shut down.
        in_time: bool,
    },
    /// A force-leave has returned.
    ForceLeaveReturned {
        /// Who was forced to leave.
        member: MemberId,
        /// Whether its intent was sent out before the time-out.
        in_time: bool,
    },
    /// A change of tags has returned.
    TagsReturned {
        /// Whether it was sent out before the time-out.
        in_time: bool,
    },
    /// Two nodes have the same name.
    NameConflict {
        /// The name.
        member: MemberId,
        /// The address of the second node.
        claimed: AddressId,
    },
    /// The vote about the node's own name has ended.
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
        /// Which.
        operation: InternalQuery,
        /// Why it was refused, if it was.
        error: Option<KeyringError>,
    },
    /// The node's keyring changed.
    Keyring {
        /// The new keyring.
        new: Encryption,
    },
    /// A step of a change of all keyrings has ended. The next one begins only if all members have
    /// reported success.
    KeyStepDone {
        /// Which.
        step: InternalQuery,
        /// Number of members asked.
        members: u32,
        /// Number of responses.
        responses: u32,
        /// Number of responses that report an error.
        errors: u32,
        /// Number of steps after this one.
        remaining: u32,
    },
    /// The node measured a round trip and updated its coordinate.
    Coordinate {
        /// To whom.
        member: MemberId,
        /// The measured round trip.
        rtt: Nanos,
        /// The round trip in nanoseconds as the coordinates estimated it before the update.
        estimate: i64,
    },
    /// A measured round trip was rejected, and the coordinate was not updated.
    CoordinateRejected,
    /// A user event, query, response or relay message was not sent because it is too long.
    TooLarge {
        /// Encoded length; of a user event whose name and payload alone exceed the limit, the
        /// length of these two.
        len: u32,
        /// The limit.
        limit: u32,
    },
}
