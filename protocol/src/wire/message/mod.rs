//! Message types that mirror memberlist's structs and are encoded with sorted keys (memberlist
//! 12.3).
//!
//! Each type has an `encode` method that appends the message with its type byte. To decode, use
//! [`Message::decode`], or [`Reader::record`] for consecutive values on a TCP connection.

mod claims;
mod probe;
mod sync;

pub use super::msgpack::{Bytes, Text};
pub use claims::{Accusation, Alive};
pub use probe::{Ack, IndirectPing, Nack, Ping};
pub use sync::{Compress, ErrResponse, PushNodeState, PushPullHeader, UserHeader};

use super::{
    Malformed, MessageType,
    msgpack::{Reader, Record},
};

/// Implements [`Record`] for fields listed in upstream declaration order. Fields after a semicolon
/// are omitted when empty. If a type byte is given, also defines `encode`.
macro_rules! record {
    ($type:ty $(as $kind:path)? {
        $($key:literal => $field:ident),* $(,)?
        $(; $($last:literal => $omitted:ident),* $(,)?)?
    }) => {
        impl<'a> $crate::wire::msgpack::Record<'a> for $type {
            const DECLARED: &'static [&'static [u8]] = &[$($key,)* $($($last),*)?];
            const OMITTED_WHEN_EMPTY: &'static [&'static [u8]] = &[$($($last),*)?];

            fn set(
                &mut self,
                key: &[u8],
                reader: &mut $crate::wire::msgpack::Reader<'a>,
            ) -> Result<bool, $crate::wire::Malformed> {
                use $crate::wire::msgpack::Value;
                match key {
                    $($key => self.$field = Value::read(reader)?,)*
                    $($($last => self.$omitted = Value::read(reader)?,)*)?
                    _ => return Ok(false),
                }
                Ok(true)
            }

            fn write(&self, key: &[u8], writer: &mut $crate::wire::msgpack::Writer<'_>) {
                use $crate::wire::msgpack::Value;
                match key {
                    $($key => Value::write(&self.$field, writer),)*
                    $($($last => Value::write(&self.$omitted, writer),)*)?
                    _ => {}
                }
            }
        }

        $(impl<'a> $type {
            /// Appends the message with its type byte.
            pub fn encode(&self, out: &mut Vec<u8>) {
                use $crate::{config::Compat, wire::msgpack::Writer};
                Writer::new(out, Compat::Head).message($kind as u8, self);
            }
        })?
    };
}
pub(crate) use record;

/// A message in a UDP packet, or a standalone message on a TCP connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message<'a> {
    /// A ping.
    Ping(Ping<'a>),
    /// A request to ping another member on the sender's behalf.
    IndirectPing(IndirectPing<'a>),
    /// The reply to a ping.
    Ack(Ack<'a>),
    /// An intermediary's notice that the target of an indirect probe did not reply in time.
    Nack(Nack),
    /// A member is suspected.
    Suspect(Accusation<'a>),
    /// A member is alive.
    Alive(Alive<'a>),
    /// A member is dead, or has left if the message comes from the member itself.
    Dead(Accusation<'a>),
    /// An application payload in a UDP packet.
    User(&'a [u8]),
    /// An error reply on a TCP connection.
    Err(ErrResponse<'a>),
}

impl<'a> Message<'a> {
    /// Decodes a message that starts with its type byte. Trailing bytes are ignored, as in
    /// memberlist.
    ///
    /// Fails on compound, compressed and push/pull messages, which other modules decode.
    pub fn decode(bytes: &'a [u8]) -> Result<Self, Malformed> {
        let (&first, body) = bytes.split_first().ok_or(Malformed::Truncated)?;
        Ok(match MessageType::from_byte(first) {
            Some(MessageType::Ping) => Self::Ping(decode_record(body)?),
            Some(MessageType::IndirectPing) => Self::IndirectPing(decode_record(body)?),
            Some(MessageType::Ack) => Self::Ack(decode_record(body)?),
            Some(MessageType::Nack) => Self::Nack(decode_record(body)?),
            Some(MessageType::Suspect) => Self::Suspect(decode_record(body)?),
            Some(MessageType::Alive) => Self::Alive(decode_record(body)?),
            Some(MessageType::Dead) => Self::Dead(decode_record(body)?),
            Some(MessageType::User) => Self::User(body),
            Some(MessageType::Err) => Self::Err(decode_record(body)?),
            _ => return Result::Err(Malformed::Kind(first)),
        })
    }

    /// Appends the message with its type byte.
    pub fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Ping(ping) => ping.encode(out),
            Self::IndirectPing(ping) => ping.encode(out),
            Self::Ack(ack) => ack.encode(out),
            Self::Nack(nack) => nack.encode(out),
            Self::Suspect(accusation) => accusation.encode(MessageType::Suspect, out),
            Self::Alive(alive) => alive.encode(out),
            Self::Dead(accusation) => accusation.encode(MessageType::Dead, out),
            Self::User(payload) => {
                out.push(MessageType::User as u8);
                out.extend_from_slice(payload);
            }
            Self::Err(err) => err.encode(out),
        }
    }
}

/// Reads the record after a type byte.
pub(crate) fn decode_record<'a, R: Record<'a>>(body: &'a [u8]) -> Result<R, Malformed> {
    Reader::new(body).record()
}
