//! The messages as values: fields of the original's structs, encoded with sorted keys
//! (memberlist 12.3).
//!
//! Each has `encode`, which appends the message with its type byte; reading goes through
//! [`Message::decode`], or [`Reader::record`] where the values follow one another on a stream.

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

/// Implements [`Record`] from the fields in the original's order of declaration; those behind a
/// semicolon are not written when they are empty. If a type byte is given, also defines `encode`.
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

/// A message of a packet, or of a stream that carries just one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message<'a> {
    /// A ping.
    Ping(Ping<'a>),
    /// A request to a relay to ping another member.
    IndirectPing(IndirectPing<'a>),
    /// The answer to a ping.
    Ack(Ack<'a>),
    /// A relay's message that the target did not answer in time.
    Nack(Nack),
    /// A member is suspected.
    Suspect(Accusation<'a>),
    /// A member is alive.
    Alive(Alive<'a>),
    /// A member is dead; it has left if the message is its own.
    Dead(Accusation<'a>),
    /// The application's bytes, on a packet.
    User(&'a [u8]),
    /// An error, as the answer on a stream.
    Err(ErrResponse<'a>),
}

impl<'a> Message<'a> {
    /// Reads a message with its type byte; bytes after it are ignored, as in the original.
    ///
    /// Compounds, compressed and push/pull messages have their own files, and are an error here.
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
            Some(
                MessageType::PushPull
                | MessageType::Compound
                | MessageType::Compress
                | MessageType::Encrypt
                | MessageType::Crc,
            )
            | None => return Result::Err(Malformed::Kind(first)),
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
