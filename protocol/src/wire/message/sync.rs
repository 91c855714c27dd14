//! Records sent over TCP (push/pull messages, user message headers and errors), and the wrapper for
//! compressed messages.

use super::{Bytes, Text, record};
use crate::{
    config::Compat,
    wire::{MessageType, msgpack::Writer},
};

/// The header of a push/pull message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PushPullHeader {
    /// Number of members that follow.
    pub nodes: i64,
    /// Length in bytes of the delegate state that follows the members.
    pub user_state_len: i64,
    /// Whether the sync is part of a join.
    pub join: bool,
}

record!(PushPullHeader {
    b"Nodes" => nodes,
    b"UserStateLen" => user_state_len,
    b"Join" => join,
});

impl PushPullHeader {
    /// Appends the type byte and the header.
    pub fn encode(&self, compat: Compat, out: &mut Vec<u8>) {
        Writer::new(out, compat).message(MessageType::PushPull as u8, self);
    }
}

/// One member in a push/pull message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PushNodeState<'a> {
    /// The member's name.
    pub name: Text<'a>,
    /// The member's address, 4 or 16 bytes.
    pub address: Bytes<'a>,
    /// The member's port.
    pub port: u16,
    /// The member's application metadata.
    pub meta: Bytes<'a>,
    /// The member's incarnation in the sender's view.
    pub incarnation: u32,
    /// The member's state: 0 (alive), 1 (suspect), 2 (dead) or 3 (left). Other values are ignored.
    pub state: i64,
    /// `PMin, PMax, PCur, DMin, DMax, DCur`; receivers accept fewer.
    pub versions: Bytes<'a>,
}

record!(PushNodeState<'a> {
    b"Name" => name,
    b"Addr" => address,
    b"Port" => port,
    b"Meta" => meta,
    b"Incarnation" => incarnation,
    b"State" => state,
    b"Vsn" => versions,
});

impl PushNodeState<'_> {
    /// Appends the record, which has no type byte.
    pub fn encode(&self, compat: Compat, out: &mut Vec<u8>) {
        Writer::new(out, compat).record(self);
    }
}

/// The header of a TCP user message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UserHeader {
    /// Length in bytes of the message that follows.
    pub user_message_len: i64,
}

record!(UserHeader { b"UserMsgLen" => user_message_len });

impl UserHeader {
    /// Appends the type byte and the header.
    pub fn encode(&self, compat: Compat, out: &mut Vec<u8>) {
        Writer::new(out, compat).message(MessageType::User as u8, self);
    }
}

/// An error sent before closing a TCP connection.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ErrResponse<'a> {
    /// The error message, for logging.
    pub text: Text<'a>,
}

record!(ErrResponse<'a> as MessageType::Err { b"Error" => text });

/// A compressed message and its algorithm ID.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Compress<'a> {
    /// The compression algorithm. The only supported value is 0 (LZW).
    pub algorithm: u8,
    /// The compressed message.
    pub buffer: Bytes<'a>,
}

record!(Compress<'a> as MessageType::Compress { b"Algo" => algorithm, b"Buf" => buffer });
