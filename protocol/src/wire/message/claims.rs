//! Gossip messages about a member's state: alive, suspect and dead.

use super::{Bytes, Text, record};
use crate::{
    config::Compat,
    wire::{MessageType, msgpack::Writer},
};

/// The body of a suspect or dead message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Accusation<'a> {
    /// The incarnation of the suspect or dead member.
    pub incarnation: u32,
    /// The name of the suspect or dead member.
    pub node: Text<'a>,
    /// The name of the reporting member. Equals `node` when a member leaves.
    pub from: Text<'a>,
}

record!(Accusation<'a> { b"Incarnation" => incarnation, b"Node" => node, b"From" => from });

impl Accusation<'_> {
    /// Appends the message as a [`MessageType::Suspect`] or [`MessageType::Dead`]. Panics for any
    /// other `kind`.
    pub fn encode(&self, kind: MessageType, out: &mut Vec<u8>) {
        assert!(
            matches!(kind, MessageType::Suspect | MessageType::Dead),
            "an accusation is suspect or dead"
        );
        Writer::new(out, Compat::Head).message(kind as u8, self);
    }
}

/// An alive message, which announces a member's address and metadata.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Alive<'a> {
    /// The member's incarnation.
    pub incarnation: u32,
    /// The member's name.
    pub node: Text<'a>,
    /// The member's address, 4 or 16 bytes. The two encodings of an IPv4 address are not equal.
    pub address: Bytes<'a>,
    /// The member's port.
    pub port: u16,
    /// The member's application metadata.
    pub meta: Bytes<'a>,
    /// `PMin, PMax, PCur, DMin, DMax, DCur`; receivers accept fewer.
    pub versions: Bytes<'a>,
}

record!(Alive<'a> as MessageType::Alive {
    b"Incarnation" => incarnation,
    b"Node" => node,
    b"Addr" => address,
    b"Port" => port,
    b"Meta" => meta,
    b"Vsn" => versions,
});
