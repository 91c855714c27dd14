//! What an application reports.

use super::Entry;
use crate::time::{Nanos, Time};

/// How something came to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum ReceivedVia {
    /// A message of its own: gossip, a datagram or a stream.
    Message = 0,
    /// A push/pull.
    PushPull = 1,
}

/// What the application of a node reports to observers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// The node got a new version of a watched key.
    Learned {
        /// The new version.
        entry: Entry,
        /// How it came.
        via: ReceivedVia,
    },
    /// A message was dropped because too many waited before it.
    MessageDropped,
    /// A message to one member could not be sent: its stream failed.
    SendFailed,
    /// This number of queued broadcasts was dropped because a queue was too long.
    Pruned(u32),
    /// A queued broadcast was silently replaced by another of its length (memberlist B1).
    Replaced,
    /// A receiver has taken a notification.
    Notified {
        /// The group of alerts, by its key.
        group: u32,
        /// Its alerts fire; else they are resolved.
        firing: bool,
        /// When the notification was sent.
        sent: Time,
        /// The peer's `repeat_interval`: for so long no other peer should have sent it.
        repeat_interval: Nanos,
    },
    /// The node held an instance of the ring unhealthy although its process was running, until a
    /// heartbeat came, one of the two processes left or stopped, or the run ended.
    Unhealthy {
        /// The instance, by its key.
        instance: u32,
        /// For how long the last heartbeat before had been too old.
        duration: Nanos,
    },
    /// The node's DNS begins or ceases to return an endpoint.
    DnsChanged {
        /// Which, by its key.
        endpoint: u32,
        /// Whether it returns the endpoint from now on.
        in_dns: bool,
    },
    /// The container behind an endpoint of the node is gone.
    ContainerGone {
        /// The endpoint, by its key.
        endpoint: u32,
    },
    /// The node has joined a Docker network, or left it.
    NetworkMembership {
        /// Which, by its number.
        network: u16,
        /// Whether it has left the network; else it has joined it.
        left: bool,
    },
    /// A bulk sync was sent.
    BulkSyncSent {
        /// Its length.
        bytes: u32,
    },
    /// A process that is gone still has its instance in the node's ring, at the end of the run.
    StaleInstance {
        /// The instance, by its key.
        instance: u32,
    },
    /// A packet of gossip was dropped because all writers were busy.
    PacketDropped,
    /// A peer has given up a notification at its deadline: the receiver failed or took too long, or
    /// the peer was not ready in time.
    NotificationTimedOut {
        /// The group of alerts, by its key.
        group: u32,
    },
}
