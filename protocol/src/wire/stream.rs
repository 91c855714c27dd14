//! Streams: one message per direction (memberlist 9.3, 11.3, 12.7).
//!
//! A message that is neither compressed nor encrypted does not begin with its length: it is read
//! until it is complete, and [`Malformed::Truncated`] means to wait for more bytes.

use std::borrow::Cow;

use super::{
    Malformed, Message, MessageType, compress,
    message::{PushNodeState, PushPullHeader, UserHeader},
    msgpack::Reader,
    packet::{ReceiveOptions, SendOptions},
    seal,
};
use crate::config::Compat;

/// Greatest number of members in a push/pull message.
pub const MAX_NODES: u32 = 1_048_576;
/// Greatest length in bytes of a delegate's state, a user message, and an encrypted message.
pub const MAX_BYTES: u32 = 20_971_520;

/// One side's message in a push/pull.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PushPull<'a> {
    /// Whether it is for a join.
    pub join: bool,
    /// The sender's members in the order of its list.
    pub nodes: Vec<PushNodeState<'a>>,
    /// The delegate's state.
    pub user_state: Cow<'a, [u8]>,
}

impl<'a> PushPull<'a> {
    /// Appends the message with its type byte.
    pub fn encode(&self, compat: Compat, out: &mut Vec<u8>) {
        self.header().encode(compat, out);
        for node in &self.nodes {
            node.encode(compat, out);
        }
        out.extend_from_slice(&self.user_state);
    }

    /// Reads the message, given the bytes after its type byte.
    pub fn decode(body: &'a [u8]) -> Result<Self, Malformed> {
        let mut reader = Reader::new(body);
        let header: PushPullHeader = reader.record()?;
        let count = checked_len(header.nodes, MAX_NODES)?;
        let user_state_len = checked_len(header.user_state_len, MAX_BYTES)?;
        // Grown as it is read: the count comes from an untrusted sender.
        let mut nodes = Vec::new();
        for _ in 0..count {
            nodes.push(reader.record()?);
        }
        let user_state = Cow::Borrowed(reader.take(user_state_len)?);
        Ok(Self { join: header.join, nodes, user_state })
    }

    fn header(&self) -> PushPullHeader {
        PushPullHeader {
            nodes: self.nodes.len() as i64,
            user_state_len: self.user_state.len() as i64,
            join: self.join,
        }
    }
}

/// A message on a stream, decrypted and decompressed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamMessage<'a> {
    /// One side's message in a push/pull.
    PushPull(PushPull<'a>),
    /// The application's bytes.
    User(Cow<'a, [u8]>),
    /// A ping, an ack or an error, encoded as in a packet.
    Plain(Message<'a>),
}

impl<'a> StreamMessage<'a> {
    /// Appends the message with its type byte.
    pub fn encode(&self, compat: Compat, out: &mut Vec<u8>) {
        match self {
            Self::PushPull(push_pull) => push_pull.encode(compat, out),
            Self::User(payload) => {
                UserHeader { user_message_len: payload.len() as i64 }.encode(compat, out);
                out.extend_from_slice(payload);
            }
            Self::Plain(message) => message.encode(out),
        }
    }

    /// Reads a message with its type byte, once [`read`] took the layers off.
    pub fn decode(bytes: &'a [u8]) -> Result<Self, Malformed> {
        let (&first, body) = bytes.split_first().ok_or(Malformed::Truncated)?;
        match MessageType::from_byte(first) {
            Some(MessageType::PushPull) => PushPull::decode(body).map(Self::PushPull),
            Some(MessageType::User) => {
                let mut reader = Reader::new(body);
                let header: UserHeader = reader.record()?;
                let len = checked_len(header.user_message_len, MAX_BYTES)?;
                Ok(Self::User(Cow::Borrowed(reader.take(len)?)))
            }
            Some(MessageType::Ping | MessageType::Ack | MessageType::Err) => {
                Message::decode(bytes).map(Self::Plain)
            }
            _ => Err(Malformed::Kind(first)),
        }
    }
}

/// Appends a message as it is sent on a stream. The dialler's label goes before it: see
/// [`label::write`](super::label::write).
///
/// Encryption authenticates the label in both directions, so the answer needs the dialler's label
/// in `sending`, though it is not sent.
pub fn write(message: &[u8], sending: SendOptions<'_>, out: &mut Vec<u8>) {
    let mut inner = Vec::new();
    let inner = match sending.compress {
        Some(encoder) => {
            compress::wrap(message, encoder, &mut inner);
            &inner
        }
        None => message,
    };
    match sending.seal {
        Some((version, cipher)) => {
            let frame = frame(seal::sealed_len(version, inner.len() as u32));
            out.extend_from_slice(&frame);
            seal::seal(version, inner, &associated(frame, sending.label), cipher, out);
        }
        None => out.extend_from_slice(inner),
    }
}

/// The message on a stream, without encryption and compression. On the accepting side,
/// [`label::check`](super::label::check) has to remove the label before.
pub fn read<'a>(
    bytes: &'a [u8],
    receiving: &ReceiveOptions<'_>,
) -> Result<Cow<'a, [u8]>, Malformed> {
    let (&first, body) = bytes.split_first().ok_or(Malformed::Truncated)?;
    let opened = match (MessageType::from_byte(first), receiving.cipher) {
        (Some(MessageType::Encrypt), None) => return Err(Malformed::Encryption),
        (Some(MessageType::Encrypt), Some(cipher)) => {
            let (&len, payload) = body.split_first_chunk::<4>().ok_or(Malformed::Truncated)?;
            let len = u32::from_be_bytes(len);
            if len > MAX_BYTES {
                return Err(Malformed::TooLarge { limit: MAX_BYTES });
            }
            let payload = payload.get(..len as usize).ok_or(Malformed::Truncated)?;
            Cow::Owned(seal::open(payload, &associated(frame(len), receiving.label), cipher)?)
        }
        (_, Some(_)) if receiving.verify_incoming => return Err(Malformed::Encryption),
        _ => Cow::Borrowed(bytes),
    };
    match opened.split_first() {
        Some((&first, body)) if first == MessageType::Compress as u8 => {
            compress::decompress(body).map(Cow::Owned)
        }
        _ => Ok(opened),
    }
}

/// The header of an encrypted message.
fn frame(len: u32) -> [u8; 5] {
    let [a, b, c, d] = len.to_be_bytes();
    [MessageType::Encrypt as u8, a, b, c, d]
}

/// The data that encryption authenticates in addition to the message.
fn associated(frame: [u8; 5], label: &[u8]) -> Vec<u8> {
    [&frame, label].concat()
}

/// A length or count that was read, if it is within its limit.
fn checked_len(len: i64, limit: u32) -> Result<usize, Malformed> {
    match u32::try_from(len) {
        Ok(len) if len <= limit => Ok(len as usize),
        Ok(_) => Err(Malformed::TooLarge { limit }),
        Err(_) if len > 0 => Err(Malformed::TooLarge { limit }),
        Err(_) => Err(Malformed::Range),
    }
}
