//! Relay messages, which consist of a header and the message to forward (serf 12.6).

use super::{Bytes, MessageType, Text};
use crate::{
    config::Compat,
    wire::{
        Malformed,
        message::record,
        msgpack::{Reader, Writer},
    },
};

/// A message to be forwarded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Relay<'a> {
    /// The destination.
    pub header: RelayHeader<'a>,
    /// The wrapped message, including its type byte. The relay does not inspect it.
    pub inner: Text<'a>,
}

/// The destination of a relayed message (`relayHeader`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RelayHeader<'a> {
    /// The destination address.
    pub address: UdpAddress<'a>,
    /// The destination node's name.
    pub name: Text<'a>,
}

record!(RelayHeader<'a> { b"DestAddr" => address, b"DestName" => name });

/// Go's `net.UDPAddr`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UdpAddress<'a> {
    /// The address, 4 or 16 bytes.
    pub ip: Bytes<'a>,
    /// The port.
    pub port: i64,
    /// The zone of an IPv6 address, which is always empty.
    pub zone: Text<'a>,
}

record!(UdpAddress<'a> { b"IP" => ip, b"Port" => port, b"Zone" => zone });

impl<'a> Relay<'a> {
    /// Decodes the header and the wrapped message that follow the type byte.
    pub(super) fn decode(body: &'a [u8]) -> Result<Self, Malformed> {
        let mut reader = Reader::new(body);
        let header = reader.record()?;
        Ok(Self { header, inner: reader.rest().into() })
    }

    /// Appends the message with its type byte.
    pub fn encode(&self, compat: Compat, out: &mut Vec<u8>) {
        let mut writer = Writer::new(out, compat);
        writer.message(MessageType::Relay as u8, &self.header);
        writer.verbatim(&self.inner);
    }
}
