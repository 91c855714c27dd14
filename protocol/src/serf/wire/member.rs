//! The member record that a node sends as its vote in a name conflict (serf 5.9).

use super::{Bytes, MessageType, Text};
use crate::{
    config::Compat,
    wire::{message::record, msgpack::Writer},
};

/// A member's record (`serf/serf.go: Member`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member<'a> {
    /// The member's name.
    pub name: Text<'a>,
    /// The member's IP address, 4 or 16 bytes.
    pub address: Bytes<'a>,
    /// The member's port.
    pub port: u16,
    /// The member's tags. Serf v0.9.4 encodes nil as an empty map.
    pub tags: TagMap<'a>,
    /// The member's numeric [status](crate::serf::Status).
    pub status: i64,
    /// `PMin`: the minimum memberlist protocol version.
    pub protocol_min: u8,
    /// `PMax`: the maximum memberlist protocol version.
    pub protocol_max: u8,
    /// `PCur`: the memberlist protocol version in use.
    pub protocol_cur: u8,
    /// `DMin`: the minimum Serf protocol version.
    pub delegate_min: u8,
    /// `DMax`: the maximum Serf protocol version.
    pub delegate_max: u8,
    /// `DCur`: the Serf protocol version in use.
    pub delegate_cur: u8,
}

/// Tags as key-value pairs. `None` is nil on the wire.
pub type TagMap<'a> = Option<Vec<(Text<'a>, Text<'a>)>>;

record!(Member<'a> {
    b"Name" => name,
    b"Addr" => address,
    b"Port" => port,
    b"Tags" => tags,
    b"Status" => status,
    b"ProtocolMin" => protocol_min,
    b"ProtocolMax" => protocol_max,
    b"ProtocolCur" => protocol_cur,
    b"DelegateMin" => delegate_min,
    b"DelegateMax" => delegate_max,
    b"DelegateCur" => delegate_cur,
});

impl Member<'_> {
    /// Appends the conflict response with its type byte.
    pub fn encode(&self, compat: Compat, out: &mut Vec<u8>) {
        Writer::new(out, compat).message(MessageType::ConflictResponse as u8, self);
    }
}
