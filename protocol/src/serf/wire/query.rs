//! Queries, and their acks and responses.

use super::{Bytes, MessageType, Text};
use crate::{
    config::Compat,
    wire::{message::record, msgpack::Writer},
};

/// On a query, requests an ack. On a response, marks it as an ack (`queryFlagAck`).
pub const FLAG_ACK: u32 = 1;
/// On a query, tells receivers not to rebroadcast it (`queryFlagNoBroadcast`).
pub const FLAG_NO_BROADCAST: u32 = 2;

/// A query (`messageQuery`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Query<'a> {
    /// Lamport time.
    pub ltime: u64,
    /// A random ID that distinguishes queries with the same Lamport time.
    pub id: u32,
    /// The querying node's IP address, 4 or 16 bytes.
    pub address: Bytes<'a>,
    /// The querying node's port.
    pub port: u16,
    /// The querying node's name.
    pub source_node: Text<'a>,
    /// The encoded [`Filter`](super::Filter)s, all of which must accept a member.
    pub filters: Option<Vec<Text<'a>>>,
    /// A combination of [`FLAG_ACK`] and [`FLAG_NO_BROADCAST`].
    pub flags: u32,
    /// How many members relay each ack and response.
    pub relay_factor: u8,
    /// How long the querying node collects responses, in nanoseconds.
    pub timeout: i64,
    /// The query name.
    pub name: Text<'a>,
    /// The query payload.
    pub payload: Bytes<'a>,
}

record!(Query<'a> {
    b"LTime" => ltime,
    b"ID" => id,
    b"Addr" => address,
    b"Port" => port,
    b"SourceNode" => source_node,
    b"Filters" => filters,
    b"Flags" => flags,
    b"RelayFactor" => relay_factor,
    b"Timeout" => timeout,
    b"Name" => name,
    b"Payload" => payload,
});

impl Query<'_> {
    /// Appends the message with its type byte.
    pub fn encode(&self, compat: Compat, out: &mut Vec<u8>) {
        Writer::new(out, compat).message(MessageType::Query as u8, self);
    }
}

/// An ack or a response (`messageQueryResponse`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QueryResponse<'a> {
    /// Lamport time of the query.
    pub ltime: u64,
    /// The query's random ID.
    pub id: u32,
    /// The responding member's name.
    pub from: Text<'a>,
    /// [`FLAG_ACK`] for an ack.
    pub flags: u32,
    /// The response's payload; nil in an ack.
    pub payload: Bytes<'a>,
}

record!(QueryResponse<'a> as MessageType::QueryResponse {
    b"LTime" => ltime,
    b"ID" => id,
    b"From" => from,
    b"Flags" => flags,
    b"Payload" => payload,
});
