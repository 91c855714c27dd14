//! Events that applications report to observers.

use wavetank_protocol::{
    member::MemberId,
    time::{Nanos, Time},
};

use super::Entry;

/// How an update reached a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum ReceivedVia {
    /// In a user message, sent by gossip or directly over UDP or TCP.
    Message = 0,
    /// In a push/pull sync.
    PushPull = 1,
}

/// An event that a node's application reports to observers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// The node received a new version of a watched key.
    Learned {
        /// The new version.
        entry: Entry,
        /// How the new version arrived.
        via: ReceivedVia,
    },
    /// A message was dropped because its queue was full.
    MessageDropped,
    /// A message to a single member was not sent because the TCP connection failed.
    SendFailed,
    /// This many broadcasts were dropped from a queue that was too long.
    Pruned(u32),
    /// A queued broadcast was silently replaced by another of the same length (memberlist B1).
    Replaced,
    /// The peer has waited for its turn and decided to send a notification.
    Notifying {
        /// The alert group's key.
        group: u32,
        /// `true` if the alerts are firing, `false` if they are resolved.
        firing: bool,
        /// The number of peers ahead of this one when it began to wait.
        position: u32,
        /// How long the peer waited for them.
        wait: Nanos,
        /// The group's entry in the peer's notification log. Its value is 1 for firing alerts.
        logged: Option<Entry>,
    },
    /// The first log entry arrived that shows that another peer sent the same notification as this
    /// peer's latest one for the group.
    LateLogEntry {
        /// The other peer's entry.
        entry: Entry,
        /// How the entry arrived.
        via: ReceivedVia,
    },
    /// The receiver accepted a notification.
    Notified {
        /// The alert group's key.
        group: u32,
        /// `true` if the alerts are firing, `false` if they are resolved.
        firing: bool,
        /// When the notification was sent.
        sent: Time,
        /// The peer's `repeat_interval`. A second notification within this interval is a duplicate.
        repeat_interval: Nanos,
    },
    /// The node considered a ring instance unhealthy although its process was running. Reported
    /// when a heartbeat arrives, either process leaves or stops, or the run ends.
    Unhealthy {
        /// The instance's key.
        instance: u32,
        /// The member that registered the instance.
        member: MemberId,
        /// How long the instance was considered unhealthy.
        duration: Nanos,
    },
    /// The node's ring has too few healthy instances for some writes. Reported by the time the ring
    /// next changes, the process stops or the run ends.
    QuorumLost {
        /// When the quorum was lost.
        since: Time,
        /// The ID of an unhealthy instance that breaks the quorum, or `None` if the ring is too
        /// small.
        instance: Option<MemberId>,
    },
    /// The node's ring has a write quorum again, or the process was paused, is leaving or stopped.
    QuorumLossEnded,
    /// An endpoint was added to or removed from the node's DNS.
    DnsChanged {
        /// The endpoint's key.
        endpoint: u32,
        /// Whether DNS now returns the endpoint.
        in_dns: bool,
    },
    /// The container behind one of the node's endpoints has stopped.
    ContainerGone {
        /// The endpoint's key.
        endpoint: u32,
    },
    /// The node joined or left a Docker network.
    NetworkMembership {
        /// The network's ID.
        network: u16,
        /// `true` if the node left the network, `false` if it joined.
        left: bool,
    },
    /// A bulk sync was sent.
    BulkSyncSent {
        /// The message size in bytes.
        bytes: u32,
    },
    /// At the end of the run, the node's ring still contains the instance of a stopped process.
    StaleInstance {
        /// The instance's key.
        instance: u32,
        /// The instance's last process.
        member: MemberId,
        /// The timestamp of the instance's last heartbeat, on its own wall clock.
        heartbeat: Time,
    },
    /// A gossip packet was dropped because all writers were busy.
    PacketDropped,
    /// A notification timed out because the receiver failed or was too slow, or because the peer
    /// did not settle in time.
    NotificationTimedOut {
        /// The alert group's key.
        group: u32,
    },
}
