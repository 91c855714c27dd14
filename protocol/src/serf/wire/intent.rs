//! Join and leave intents.

use super::{MessageType, Text};
use crate::wire::message::record;

/// A join intent (`messageJoin`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Join<'a> {
    /// Lamport time.
    pub ltime: u64,
    /// The name of the member that joined.
    pub node: Text<'a>,
}

record!(Join<'a> as MessageType::Join { b"LTime" => ltime, b"Node" => node });

/// A leave intent (`messageLeave`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Leave<'a> {
    /// Lamport time.
    pub ltime: u64,
    /// The name of the leaving member.
    pub node: Text<'a>,
    /// Whether the receivers erase the member.
    pub prune: bool,
}

record!(Leave<'a> as MessageType::Leave { b"LTime" => ltime, b"Node" => node, b"Prune" => prune });
