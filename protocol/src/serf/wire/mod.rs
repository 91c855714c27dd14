//! The wire format of Serf's messages (serf 12).
//!
//! A message is a type byte followed by one msgpack value, and memberlist carries it as a user
//! message. Values are encoded like memberlist's, with sorted keys. [`StateLen`] computes the
//! length of a push/pull state without encoding it.
//!
//! A query's timeout and a relay message's port are signed integers in Go, and their encoding
//! varies between releases. Every release can decode the other releases' encodings.
//!
//! In all fields, [`Text`] is an arbitrary byte string and [`Bytes`] is a byte string that may be
//! nil.

mod coordinate;
mod event;
mod filter;
mod intent;
mod key;
pub mod len;
mod member;
mod query;
mod relay;
mod state;
pub mod tags;
#[cfg(test)]
mod tests;

pub use coordinate::Coordinate;
pub use event::{BufferedEvent, EventsAtTime, UserEvent};
pub use filter::{Filter, TagFilter};
pub use intent::{Join, Leave};
pub use key::{KeyRequest, KeyResponse};
pub use len::StateLen;
pub use member::Member;
pub use query::{FLAG_ACK, FLAG_NO_BROADCAST, Query, QueryResponse};
pub use relay::{Relay, RelayHeader, UdpAddress};
pub use state::State;

use crate::{
    config::Compat,
    wire::{
        Malformed,
        message::{Bytes, Text, decode_record},
        message_types,
        msgpack::Reader,
    },
};

message_types! {
    /// The first byte of every Serf message (`serf/messages.go: messageType`).
    pub enum MessageType {
        /// A leave intent.
        Leave = 0,
        /// A join intent.
        Join = 1,
        /// A push/pull state.
        PushPull = 2,
        /// A user event.
        UserEvent = 3,
        /// A query.
        Query = 4,
        /// An ack or a response to a query.
        QueryResponse = 5,
        /// A vote in a name conflict. Only appears inside responses.
        ConflictResponse = 6,
        /// The request for a key operation. Only appears inside queries.
        KeyRequest = 7,
        /// The result of a key operation. Only appears inside responses.
        KeyResponse = 8,
        /// A message to be forwarded.
        Relay = 9,
    }
}

/// A Serf message.
#[derive(Clone, Debug, PartialEq)]
pub enum Message<'a> {
    /// A leave intent.
    Leave(Leave<'a>),
    /// A join intent.
    Join(Join<'a>),
    /// A push/pull state.
    PushPull(State<'a>),
    /// A user event.
    UserEvent(UserEvent<'a>),
    /// A query.
    Query(Query<'a>),
    /// An ack or a response to a query.
    QueryResponse(QueryResponse<'a>),
    /// A vote in a name conflict: the voter's record for the name, if any.
    ConflictResponse(Option<Member<'a>>),
    /// The request for a key operation.
    KeyRequest(KeyRequest<'a>),
    /// The result of a key operation.
    KeyResponse(KeyResponse<'a>),
    /// A message to be forwarded.
    Relay(Relay<'a>),
}

impl<'a> Message<'a> {
    /// Decodes a message, including its type byte. Trailing bytes are ignored, except in a relay
    /// message, where they are the wrapped message.
    pub fn decode(bytes: &'a [u8]) -> Result<Self, Malformed> {
        let (&first, body) = bytes.split_first().ok_or(Malformed::Truncated)?;
        Ok(match MessageType::from_byte(first).ok_or(Malformed::Kind(first))? {
            MessageType::Leave => Self::Leave(decode_record(body)?),
            MessageType::Join => Self::Join(decode_record(body)?),
            MessageType::PushPull => Self::PushPull(decode_record(body)?),
            MessageType::UserEvent => Self::UserEvent(decode_record(body)?),
            MessageType::Query => Self::Query(decode_record(body)?),
            MessageType::QueryResponse => Self::QueryResponse(decode_record(body)?),
            MessageType::ConflictResponse => {
                let mut reader = Reader::new(body);
                Self::ConflictResponse(if reader.take_nil() {
                    None
                } else {
                    Some(reader.record()?)
                })
            }
            MessageType::KeyRequest => Self::KeyRequest(decode_record(body)?),
            MessageType::KeyResponse => Self::KeyResponse(decode_record(body)?),
            MessageType::Relay => Self::Relay(Relay::decode(body)?),
        })
    }

    /// Appends the message with its type byte.
    pub fn encode(&self, compat: Compat, out: &mut Vec<u8>) {
        match self {
            Self::Leave(leave) => leave.encode(out),
            Self::Join(join) => join.encode(out),
            Self::PushPull(state) => state.encode(out),
            Self::UserEvent(event) => event.encode(out),
            Self::Query(query) => query.encode(compat, out),
            Self::QueryResponse(response) => response.encode(out),
            Self::ConflictResponse(None) => out.extend([MessageType::ConflictResponse as u8, 0xc0]),
            Self::ConflictResponse(Some(member)) => member.encode(compat, out),
            Self::KeyRequest(request) => request.encode(out),
            Self::KeyResponse(response) => response.encode(out),
            Self::Relay(relay) => relay.encode(compat, out),
        }
    }
}
