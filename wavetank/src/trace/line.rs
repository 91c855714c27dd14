//! The trace format as types. `docs/trace.md` describes each line and its keys.
//!
//! A field's name is its key, and keys are written in the order of the fields. A field that is `None`
//! or an empty map is omitted.

use std::{borrow::Cow, collections::BTreeMap};

use wavetank_applications::{
    app::{self, ReceivedVia},
    consul::{self, EndReason, Health, Loss, ServiceState},
    raft::{self, Role},
};
use wavetank_protocol::{
    Nanos,
    config::RejectReason,
    member::Status,
    message::{MessageKind, Purpose},
    serf::{
        self,
        event::{KeyringError, LeaveWait, MemberEvent, QueueName, Receipt},
        payloads::InternalQuery,
    },
    swim::{ProbeEnd, Refusal, StreamError, StreamKind, Via},
};
use wavetank_sim_core::{
    expectation::Excuse,
    net::DropReason,
    watch::{AgentState, NodeFault, StreamStage},
};

use super::{
    LineKind,
    value::{Field, Name, Nullable, Spaced, Value},
};

/// The fields of one type of line.
pub(crate) trait LineType {
    const TAG: Tag;

    /// Returns the fields of a line, if it has this type.
    fn of(body: &Body) -> Option<&Self>;
}

/// Defines groups of keys. A group in a list is an object. Elsewhere, it adds its keys to the line.
macro_rules! parts {
    ($($name:ident { $($key:ident: $type:ty),* })*) => {$(
        #[allow(clippy::struct_field_names, reason = "the names are keys in the trace")]
        pub(crate) struct $name { $(pub $key: $type),* }

        impl Field for $name {
            fn value(&self) -> Value<'_> {
                Value::object(&[$((stringify!($key), &self.$key)),*])
            }
        }
    )*};
}

/// Defines the types of lines. The text after a name is the line's `what`, if that is constant.
macro_rules! lines {
    ($($name:ident $($what:literal)? { $($key:ident: $type:ty),* })*) => {
        /// The keys of a line that depend on its type.
        pub(crate) enum Body { $($name($name)),* }

        /// The type of a line.
        #[derive(Clone, Copy)]
        pub(crate) enum Tag { $($name),* }

        impl Body {
            pub fn tag(&self) -> Tag {
                match self { $(Self::$name(_) => Tag::$name),* }
            }
        }

        impl Field for Body {
            fn value(&self) -> Value<'_> {
                match self {$(
                    Self::$name($name { $($key),* }) => {
                        Value::object(&[$(("what", &$what),)? $((stringify!($key), $key)),*])
                    }
                )*}
            }
        }

        $(
            pub(crate) struct $name { $(pub $key: $type),* }

            impl LineType for $name {
                const TAG: Tag = Tag::$name;

                fn of(body: &Body) -> Option<&Self> {
                    if let Body::$name(fields) = body { Some(fields) } else { None }
                }
            }
        )*
    };
}

/// A value from a closed set.
pub(crate) trait Word: Copy {
    /// Returns the value as the trace spells it.
    fn word(self) -> &'static str;
}

/// Implements [`Word`] with an existing method, or with a pattern for each word.
macro_rules! words {
    ($($type:ty = $method:ident;)*) => {$(words!(@impl $type, own, own.$method());)*};
    ($($type:ty { $($pattern:pat => $word:expr),* })*) => {
        $(words!(@impl $type, own, match own { $($pattern => $word),* });)*
    };
    (@impl $type:ty, $own:ident, $word:expr) => {
        impl Word for $type {
            fn word(self) -> &'static str {
                let $own = self;
                $word
            }
        }

        impl Field for $type {
            fn value(&self) -> Value<'_> {
                Value::Text(Cow::Borrowed(self.word()))
            }
        }
    };
}

/// Defines enums with a word for each variant. A variant with a value can use that value's word.
macro_rules! enums {
    ($($name:ident { $($variant:ident $(($own:ident: $type:ty))? = $word:expr),* })*) => {$(
        #[derive(Clone, Copy, PartialEq, Eq)]
        pub(crate) enum $name { $($variant $(($type))?),* }
        words! { $name { $(Self::$variant $(($own))? => $word),* } }
    )*};
}

parts! {
    Line { time_ns: Nanos, kind: LineKind, node: Option<Name>, slot: Option<Name>, body: Body }
    To { to: Name, to_slot: Option<Name> }
    Attributes { address: String, metadata: u32 }
    Packet { head: Head, seq: Option<u32>, target: Option<Name>, nack: Option<bool>, load: Purpose, bytes: u32, messages: Vec<Message> }
    Message { message: MessageKind, number: Option<u32>, about: Option<Name>, incarnation: Option<u32>, by: Option<Name> }
    Payload { name: String, text: u32 }
    QueryFilter { nodes: Option<Vec<String>>, tag: Option<String>, matches: Option<String> }
    Definitions { services: Vec<Service>, locks: Vec<Lock>, only_passing: bool, query_interval_ns: Nanos }
    Service { check_ns: Nanos, deregister_after_ns: Nullable, dns_ttl_ns: Nanos, name: String, nodes: Vec<String> }
    Lock { checks: Vec<String>, lock_delay_ns: Nanos, name: String, restart_delay_ns: Nanos, retry_interval_ns: Nanos, ttl_ns: Nanos }
}

lines! {
    // The run, its processes and its timeline
    Run {
        scenario: String, seed: u64, duration_ns: Nanos, nodes: u32, probe_timeout_ns: Nanos, start: Start, serf: bool,
        application: Option<app::Kind>, definitions: Option<Definitions>, clusters: Option<Vec<Vec<Name>>>
    }
    Started "started" { name_of: Option<String> }
    Stopped "stopped" {}
    Says "says" {
        attributes: Attributes, probe_timeout_ns: Nanos, probe_interval_ns: Nanos, gossip_interval_ns: Nanos,
        push_pull_interval_ns: Nanos, suspicion_mult: u32, suspicion_max_timeout_mult: u32, confirmations: u32,
        retransmit_mult: u32, broadcast_mult: Option<u32>, serf: bool,
        labels: BTreeMap<String, String>, tags: BTreeMap<String, String>
    }
    Leaves "leaves" {}
    FaultStarted "fault started" { fault: NodeFault }
    FaultEnded "fault ended" { fault: NodeFault }
    Script { event: String, what: ScriptStep, for_ns: Option<Nanos>, every_ns: Option<Nanos>, name_of: Option<String>, nodes: Vec<Name> }
    Reach { groups: Vec<Vec<Name>>, apart: Vec<(u32, u32)> }
    RoundTrips { groups: Vec<Vec<Name>>, round_trips_ns: Vec<Vec<Nanos>> }

    // The network. An explanation quotes only the `Destination` of a `Sent` line.
    Sent { to: To, packet: Packet, delay_ns: Option<Nanos>, event: Option<String> }
    Destination { to: To }
    Delivered { from: Name, from_slot: Option<Name>, packet: Packet }
    Lost { to: To, why: Option<DropReason>, packet: Packet }
    Stream { to: To, what: StreamStage, load: StreamKind, bytes: u64 }
    SendRefused "send refused" { address: String, bytes: u32 }
    Unreadable "unreadable" { why: RejectReason }

    // memberlist
    Converged "known to each other" { nodes: Vec<Name> }
    State {
        about: Name, old: MemberStatus, new: MemberStatus, incarnation: Option<u32>, attributes: Option<Attributes>,
        by: Option<Name>, via: Option<Via>
    }
    Probing "begun" { about: Name, seq: u32, health: u32 }
    NoDirectAck "no direct ack" { about: Name }
    Probed { what: ProbeEnd, about: Name, after_ns: Nanos }
    Suspected "suspected" { about: Name, incarnation: u32, after_ns: Nanos }
    Confirmed "confirmed" { about: Name, by: Name }
    Expired "expired" { about: Name, confirmations: u32, expected: u32, since_ns: Nanos }
    Overruled "overruled" { about: Name, since_ns: Nanos }
    Refuted "refuted" { incarnation: u32 }
    HealthScore { old: u32, new: u32 }
    Queue { queue: QueueKind, depth: u32 }
    Timer {}
    Accepted "accepted" { message: MemberStatus }
    Conflict "conflict" { about: Name, address: String }
    NameTakenOver "name taken over" { about: Name }
    Misaddressed "ping for another name" { about: Name }
    MergeRefused "merge refused" { about: Name, conflict: Refusal }
    Merged "merged" {}
    PushPullFailed "exchange failed" { why: StreamError }
    StreamPingFailed "stream ping failed" { why: StreamError }
    HandoffDropped "handoff dropped" {}
    Replaced "broadcast replaced" { queue: Option<QueueName> }
    UserMessage "user message" { number: u32 }
    Joined "joined" { successes: u32 }
    LeaveReturned "leave returned" { in_time: bool }
    UpdateReturned "update returned" { in_time: bool }

    // Serf's membership
    SerfStatus "status" { about: Name, old: serf::Status, new: serf::Status }
    Member { what: MemberEvent, about: Name, forced: bool }
    Flap "flap" { about: Name }
    Intent { what: SerfMessage, about: Name, ltime: u64, via: SerfVia, news: bool }
    RefutingLeave "refuting leave" { ltime: u64 }
    Reconnecting "reconnecting" { about: Name }
    Reconnected "reconnected" { success: bool }
    ForgoingReconnect "forgoing reconnect" {}
    Rejoining "rejoining" { about: Name }
    Rejoined "rejoined" { about: Name }
    RejoinFailed "rejoined nobody" {}
    NameConflict "name conflict" { about: Name }
    Vote "vote" { responses: u32, matching: u32 }
    BadState "bad state when leave" { about: Name, old: serf::Status }
    LeaveTimedOut "leave timed out" { wait: LeaveWait }
    ForceLeaveReturned "force-leave returned" { about: Name, in_time: bool }
    TagsReturned "set-tags returned" { in_time: bool }
    Shutdown "shutdown" {}

    // Serf's user events and queries
    UserEvent "user event" { ltime: u64, payload: Payload, via: SerfVia }
    Asked "asked" {
        ltime: u64, id: u32, payload: Payload, timeout_ns: Nanos, members: u32, ack: bool, answers: bool,
        answer_ns: Nanos, filters: Vec<QueryFilter>
    }
    Query "query" { ltime: u64, id: u32, payload: Payload, by: Name, via: SerfVia, accepted: bool }
    Responded "responded" { ltime: u64, id: u32, sent: bool }
    Relayed "relayed" { about: Name }
    Ack "ack" { ltime: u64, id: u32, by: Name, receipt: Receipt }
    Response "response" { ltime: u64, id: u32, by: Name, receipt: Receipt }
    QueryClosed "query closed" { ltime: u64, id: u32, acks: u32, responses: u32 }
    Heard "heard" { message: SerfMessage, name: String }
    OldEvent "old event" { ltime: u64, clock: u64, payload: Payload }
    OldQuery "old query" { ltime: u64, clock: u64, payload: Payload }
    IgnoredEvent "ignored event" { ltime: u64, payload: Payload }
    TooLarge "too large" { bytes: u32, limit: u32 }
    Handler { what: HandlerStep, about: Option<Name>, ltime: Option<u64>, event: Handled, payload: Option<Payload> }
    PipelineDropped "pipeline dropped" {}

    // Serf's queues, clocks, coordinates and keys
    QueueDepth "queue depth" { queue: QueueName, depth: u32 }
    QueuePruned "queue pruned" { queue: QueueName, depth: u32, dropped: u32, limit: u32 }
    Clocks "clocks" { member: u64, event: u64, query: u64 }
    Coordinate "coordinate" { about: Name, rtt_ns: Nanos, estimate_ns: Nanos }
    Place "place" { position: Vec<f64>, height: f64, adjustment: f64, error: f64 }
    CoordinateRejected "coordinate rejected" {}
    Keyring "keyring" { primary: u8, keys: Vec<u32> }
    KeyQuery "key query" { step: InternalQuery, refused: Option<KeyringError> }
    KeysDone "keys done" { step: InternalQuery, members: u32, responses: u32, errors: u32, left: u32 }

    // Other applications
    Spreads "spreads" { message: &'static str, event: String, number: u32, version: u64, network: Option<u16>, to: Option<To> }
    Learned "learned" { number: u32, version: u64, via: ReceivedVia }
    MessageDropped "message dropped" {}
    MessageUnsent "message unsent" {}
    BroadcastsPruned "broadcasts pruned" { dropped: u32 }
    Alerts { what: AlertStep, event: String, number: u32, silenced: bool, since_ns: Nanos, patience_ns: Option<Nanos>, expiry_ns: Option<Nanos> }
    Notifying "notifying" { number: u32, firing: bool, position: u32, wait_ns: Nanos, logged_ns: Option<Nanos>, logged_firing: Option<bool> }
    LateLogEntry "late log entry" { number: u32, logged_ns: Nanos, via: ReceivedVia }
    Notified "notified" { number: u32, firing: bool, sent_ns: Nanos, repeat_ns: Nanos }
    GivenUp "notification given up" { number: u32 }
    Unhealthy "instance held unhealthy" { number: u32, about: Name, after_ns: Nanos }
    QuorumLost "quorum lost" { since_ns: Nanos, about: Option<Name> }
    QuorumLossEnded "quorum loss ended" {}
    StaleInstance "instance of a gone process" { number: u32, about: Name, heartbeat: String }
    Forgets "forgets" { about: Name, heartbeat: String, tombstone: String }
    PacketDropped "packet dropped" {}
    Endpoint "endpoint" { number: u32, given: bool }
    ContainerGone "container gone" { number: u32 }
    NetworkJoined "network joined" { number: u16 }
    NetworkLeft "network left" { number: u16 }
    EndpointsSynced "endpoints synced" { bytes: u32 }

    // Consul and Nomad servers
    RaftRole "raft role" { role: Role, term: u64 }
    Committed "committed" { index: u64 }
    RaftView "raft view" { leader: String, status: LeaderStatus, voters: Spaced, outdated: Spaced }
    RpcRoute "rpc route" { about: Name, role: Caller }
    KeepAliveFailed "keep-alive failed" { about: Name }
    LeaseExpired "lease expired" { contact_ns: Nanos }
    NewerTerm "newer term" { about: Name }
    VoteRefused "vote refused" { about: Name }
    NoPeers "no peers" {}
    RaftConfiguration "raft configuration" { command: raft::Change, about: Name }
    Restoring "restoring snapshot" { index: u64 }
    Restored "restored snapshot" {}
    Bootstrapped "bootstrapped" {}
    BootstrapDisabled "bootstrap disabled" {}
    ServerLeaving "server leaving" {}
    RemovingServer "removing server" { about: Name }
    CleanupDenied "cleanup denied" {}
    NewLeader "new leader" { about: Name }
    WanMember "wan member" { about: Name, status: serf::Status }
    WriteStarted "write started" {}
    WriteSucceeded "write succeeded" {}
    WriteFailed "write failed" { error: consul::Error }
    ClientDown "client down" { about: Name }
    ClientReady "client ready" { about: Name }

    // Consul's services, DNS and locks
    AgentChanged "agent state" { status: AgentState, datacenter: String }
    ServiceChanged "service state" { service: String, status: ServiceState }
    RpcReach "rpc reach" { reachable: usize, servers: usize, unreachable: Spaced }
    LeaderReach "leader reach" { connected: bool }
    ServersChanged "servers changed" { datacenter: String, failover_ns: Nanos }
    ResolverStarted "resolver started" { role: Resolver }
    ApplicationsStopped "applications stopped" {}
    CheckChanged "check changed" { service: String, status: Health }
    ServiceRemoved "service removed" { service: String }
    FullSync "full sync" {}
    SyncStarted "sync started" { service: String }
    Synced "synced" { service: String }
    SyncFailed "sync failed" { scope: SyncScope, error: consul::Error }
    SawMember "server saw member" { about: Name, status: serf::Status }
    Reconciled "reconciled" { about: Name, change: CatalogChange }
    Instance { what: Listing, about: Name, service: String }
    DnsQuery "dns query" {}
    DnsAnswer "dns answer" { service: String, instances: usize, listed: Spaced }
    DnsFailed "dns failed" { service: String, sent_ns: Nanos, error: consul::Error }
    DnsSlow "dns slow" { service: String, sent_ns: Nanos }
    DnsUnanswered "dns unanswered" { service: String, sent_ns: Nanos, reason: Option<Excuse> }
    LockWanted "lock wanted" { lock: String }
    LockAcquired "lock acquired" { lock: String, session: u32 }
    LockAbandoned "lock abandoned" { lock: String }
    LockLost "lock lost" { lock: String, reason: Loss }
    LockFreed "lock freed" { about: Name, lock: String, session: u32, reason: EndReason }
    SessionExpired "session expired" { about: Name, lock: String }
    LockDelayed "lock delayed" { about: Name, lock: String }
}

words! {
    LineKind = name;
    NodeFault = name;
    serf::Status = name;
    MemberEvent = name;
    LeaveWait = name;
    InternalQuery = name;
    Health = name;
    ServiceState = name;
    EndReason = name;
    consul::Error = text;
}

words! {
    Via { Self::Packet => "packet", Self::PushPull => "push/pull", Self::Own => "own" }
    ReceivedVia { Self::Message => "packet", Self::PushPull => "push/pull" }
    Purpose { Self::Probe => "probe", Self::Gossip => "gossip" }
    MessageKind { Self::Alive => "alive", Self::Suspect => "suspect", Self::Dead => "dead", Self::User => "user" }
    ProbeEnd {
        Self::Direct => "direct ack", Self::Late => "late or relayed ack", Self::Stream => "saved by a stream",
        Self::Failed => "failed", Self::Unsent => "could not be written"
    }
    Refusal { Self::Datacenter => "datacenter", Self::NodeId => "node ID" }
    RejectReason { Self::Label(_) => "label", Self::Key | Self::Encrypted | Self::Plaintext => "key" }
    Option<DropReason> {
        Some(DropReason::Loss) => "loss", Some(DropReason::Corrupt) => "corrupt",
        Some(DropReason::QueueFull) => "queue full", Some(DropReason::Blocked) => "blocked", None => "no listener"
    }
    StreamKind { Self::Ping => "ping", Self::State => "push/pull", Self::Message => "gossip" }
    StreamStage {
        Self::Dial => "dial", Self::Accepted => "accepted", Self::Refused => "refused", Self::Reset => "broken off",
        Self::Connected => "connected", Self::Request => "request", Self::Reply => "reply"
    }
    StreamError {
        Self::Refused => "refused", Self::TimedOut => "no answer", Self::Reset => "reset", Self::Closed => "closed",
        Self::Remote(_) => "unreadable there", Self::Unreadable(_) => "unreadable here"
    }
    QueueName { Self::Intent => "intent", Self::Query => "query", Self::Event => "event" }
    Receipt { Self::InTime => "in time", Self::Late => "late", Self::Duplicate => "duplicate" }
    KeyringError { Self::NoKeyring => "no keyring", Self::UnknownKey => "unknown key", Self::PrimaryKey => "primary key" }
    app::Kind { Self::UserProgram => "own", Self::Alertmanager => "alertmanager", Self::Ring => "ring", Self::NetworkDb => "networkdb" }
    Role { Self::Follower => "follower", Self::Candidate => "candidate", Self::Leader => "leader" }
    raft::Change { Self::AddVoter(..) => "AddVoter", Self::AddNonvoter(..) => "AddNonvoter", Self::Remove(_) => "RemoveServer" }
    AgentState { Self::Up => "up", Self::Paused => "paused", Self::Down => "down" }
    Option<Excuse> { Some(Excuse::Partitioned) => "partitioned", Some(_) => "stopped", None => "run ended" }
    Loss { Self::Told => "the session has ended", Self::WatchFailed(error) => error.text(), Self::RenewTimeout => "no renewal succeeded" }
}

enums! {
    Start { Converged = "converged", Empty = "empty", Joining = "joining" }
    ScriptStep { Acts(action: &'static str) = action, Continues = "goes on", Ends = "end" }
    MemberStatus { Alive = "alive", Suspect = "suspect", Dead = "dead", Left = "left", Unknown = "unknown" }
    Head { None = "none", Ping = "ping", IndirectPing = "indirect-ping", Ack = "ack", Nack = "nack" }
    QueueKind { Memberlist = "memberlist", Serf(queue: QueueName) = queue.word(), Application = "broadcast" }
    SerfVia { Own = "own", Gossip = "gossip", PushPull = "push/pull" }
    SerfMessage { Join = "join intent", Leave = "leave intent", User = "user event", Query = "query" }
    Handled { Member(event: MemberEvent) = event.name(), User = "user", Query = "query" }
    HandlerStep { Started = "taken", Finished = "delivered" }
    AlertStep { Fire = "alerts fire", Resolved = "alerts resolved" }
    LeaderStatus { None = "", Alive = "alive", Failed = "failed" }
    Caller { Probe = "probe", Agent = "agent" }
    Resolver { Probe = "probe", Application = "application" }
    SyncScope { Full = "remote state", Changes = "changes" }
    CatalogChange {
        Joined = "member joined, marking health alive", Failed = "member failed, marking health critical",
        Deregistered = "deregistering member"
    }
    Listing { Listed = "instance listed", Unlisted = "instance unlisted", Deregistered = "instance deregistered" }
}

impl From<Status> for MemberStatus {
    fn from(status: Status) -> Self {
        match status {
            Status::Alive => Self::Alive,
            Status::Suspect => Self::Suspect,
            Status::Dead => Self::Dead,
            Status::Left => Self::Left,
        }
    }
}
