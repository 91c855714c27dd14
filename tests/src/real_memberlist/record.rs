//! The events of one cluster, real or simulated, from which all statistics are computed.

use serde::{Deserialize, de::value};

/// What happened. The Go harness prints these names in lowercase.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// The measurement began. `observer` is the number of UDP packets that were sent until then.
    Began,
    /// The measurement ended, with `observer` as in `Began`.
    Ended,
    /// The node's process started, with an empty member list.
    Started,
    /// The node's process was killed.
    Crashed,
    /// The node changed its metadata, or sent a Serf user event.
    Updated,
    /// The node was paused or partitioned from the rest.
    Picked,
    /// A partition ended.
    Healed,
    /// The observer marked the subject alive after it was dead or unknown (`NotifyJoin`).
    Joined,
    /// The observer marked the subject dead (`NotifyLeave`).
    Dead,
    /// The observer received the subject's update (`NotifyUpdate`) or user event.
    Received,
    /// A probe failed. Simulations do not record the node.
    Suspected,
    /// The observer refuted a suspect or dead message.
    Refuted,
    /// A node connected for a push/pull sync or a join. Simulations do not record the node.
    Synced,
}

/// One event. If it concerns a single node, that node is both the observer and the subject.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Event {
    /// Time since the first node started, in seconds.
    pub at: f64,
    /// What happened.
    pub kind: Kind,
    /// Index of the node at which it happened.
    pub observer: usize,
    /// Index of the node that it is about.
    pub subject: usize,
}

impl Event {
    /// Parses a line of the Go harness: nanoseconds, kind, observer and subject.
    pub fn parse(line: &str) -> Option<Self> {
        let mut words = line.split(' ');
        Some(Self {
            at: words.next()?.parse::<f64>().ok()? / 1e9,
            kind: Kind::deserialize(value::StrDeserializer::<value::Error>::new(words.next()?))
                .ok()?,
            observer: words.next()?.parse().ok()?,
            subject: words.next()?.parse().ok()?,
        })
    }
}
