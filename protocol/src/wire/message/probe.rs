//! Probe messages: ping, indirect ping, ack and nack.

use super::{Bytes, Text, record};
use crate::wire::MessageType;

/// A ping. The target replies with an ack that has the same sequence number.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ping<'a> {
    /// The sequence number.
    pub seq: u32,
    /// The name of the target. Other members ignore the ping.
    pub node: Text<'a>,
    /// The reply address. Omitted when empty.
    pub source_address: Bytes<'a>,
    /// The reply port. Omitted when 0.
    pub source_port: u16,
    /// The sender's name. Omitted when empty.
    pub source_node: Text<'a>,
}

record!(Ping<'a> as MessageType::Ping {
    b"SeqNo" => seq,
    b"Node" => node;
    b"SourceAddr" => source_address,
    b"SourcePort" => source_port,
    b"SourceNode" => source_node,
});

/// A request to ping a target on the sender's behalf and forward the ack.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IndirectPing<'a> {
    /// Sequence number of the prober's ping.
    pub seq: u32,
    /// The target's address.
    pub target: Bytes<'a>,
    /// The target's port.
    pub port: u16,
    /// The target's name.
    pub node: Text<'a>,
    /// Whether to send a nack if the target does not reply.
    pub nack: bool,
    /// The reply address. Omitted when empty.
    pub source_address: Bytes<'a>,
    /// The reply port. Omitted when 0.
    pub source_port: u16,
    /// The sender's name. Omitted when empty.
    pub source_node: Text<'a>,
}

record!(IndirectPing<'a> as MessageType::IndirectPing {
    b"SeqNo" => seq,
    b"Target" => target,
    b"Port" => port,
    b"Node" => node,
    b"Nack" => nack;
    b"SourceAddr" => source_address,
    b"SourcePort" => source_port,
    b"SourceNode" => source_node,
});

/// The direct or forwarded reply to a ping.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ack<'a> {
    /// Sequence number of the ping.
    pub seq: u32,
    /// The payload, from the target's delegate.
    pub payload: Bytes<'a>,
}

record!(Ack<'a> as MessageType::Ack { b"SeqNo" => seq, b"Payload" => payload });

/// An intermediary's notice that the target of an indirect probe did not reply in time. It shows
/// the prober that the intermediary is alive.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Nack {
    /// Sequence number of the prober's ping.
    pub seq: u32,
}

record!(Nack as MessageType::Nack { b"SeqNo" => seq });
