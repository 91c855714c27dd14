//! User events, as messages and as entries of the event buffer.

use super::{Bytes, MessageType, Text};
use crate::wire::message::record;

/// A user event (`messageUserEvent`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UserEvent<'a> {
    /// Lamport time.
    pub ltime: u64,
    /// The event name.
    pub name: Text<'a>,
    /// The payload. Nil and empty are equivalent.
    pub payload: Bytes<'a>,
    /// Whether receivers may coalesce the event with others of the same name (`CC`).
    pub coalesce: bool,
}

record!(UserEvent<'a> as MessageType::UserEvent {
    b"LTime" => ltime,
    b"Name" => name,
    b"Payload" => payload,
    b"CC" => coalesce,
});

/// A user event in the event buffer (`userEvent`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BufferedEvent<'a> {
    /// The event name.
    pub name: Text<'a>,
    /// The payload. Nil and empty are preserved from the message.
    pub payload: Bytes<'a>,
}

record!(BufferedEvent<'a> { b"Name" => name, b"Payload" => payload });

/// The buffered events for one Lamport time (`userEvents`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EventsAtTime<'a> {
    /// Lamport time.
    pub ltime: u64,
    /// The events, in arrival order.
    pub events: Vec<BufferedEvent<'a>>,
}

record!(EventsAtTime<'a> { b"LTime" => ltime, b"Events" => events });
