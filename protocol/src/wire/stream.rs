//! Encoding and decoding for TCP connections, which carry one message in each direction (memberlist
//! 9.3, 11.3, 12.7).
//!
//! A message that is not encrypted has no length prefix. A [`Receiver`] finds its end.

use std::borrow::Cow;

use super::{
    Malformed, Message, MessageType, compress, label,
    message::{PushNodeState, PushPullHeader, UserHeader},
    msgpack::Reader,
    packet::{ReceiveOptions, SendOptions},
    seal,
};
use crate::config::Compat;

/// The maximum number of members in a push/pull message.
pub const MAX_NODES: u32 = 1_048_576;
/// The maximum length in bytes of a delegate state, user message or encrypted message.
pub const MAX_BYTES: u32 = 20_971_520;

/// One side's message in a push/pull sync.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PushPull<'a> {
    /// Whether the sync is part of a join.
    pub join: bool,
    /// The sender's members, in member list order.
    pub nodes: Vec<PushNodeState<'a>>,
    /// The delegate's state.
    pub user_state: Cow<'a, [u8]>,
}

impl<'a> PushPull<'a> {
    /// Appends the message with its type byte.
    pub fn encode(&self, compat: Compat, out: &mut Vec<u8>) {
        let (nodes, user_state_len) = (self.nodes.len() as i64, self.user_state.len() as i64);
        PushPullHeader { nodes, user_state_len, join: self.join }.encode(compat, out);
        for node in &self.nodes {
            node.encode(compat, out);
        }
        out.extend_from_slice(&self.user_state);
    }

    /// Decodes a push/pull message. `body` is the data after the type byte.
    pub fn decode(body: &'a [u8]) -> Result<Self, Malformed> {
        let mut reader = Reader::new(body);
        let header: PushPullHeader = reader.record()?;
        let count = checked_len(header.nodes, MAX_NODES)?;
        let user_state_len = checked_len(header.user_state_len, MAX_BYTES)?;
        // Do not preallocate, because the count is untrusted.
        let mut nodes = Vec::new();
        for _ in 0..count {
            nodes.push(reader.record()?);
        }
        let user_state = Cow::Borrowed(reader.take(user_state_len)?);
        Ok(Self { join: header.join, nodes, user_state })
    }
}

/// A decrypted and decompressed TCP message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamMessage<'a> {
    /// One side's message in a push/pull sync.
    PushPull(PushPull<'a>),
    /// An application payload.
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

    /// Decodes a message, including its type byte, from the output of [`read`].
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

/// Compresses and encrypts a TCP message as configured, and appends it to `out`. The initiator must
/// write its label first; see [`label::write`].
///
/// Encryption authenticates the label in both directions, so a reply needs the initiator's label in
/// `sending` even though the label is not sent.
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

/// Decrypts and decompresses a TCP message. On an incoming connection, first remove the label with
/// [`label::check`].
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
            compress::decompress(body, compress::MAX_DECOMPRESSED).map(Cow::Owned)
        }
        _ => Ok(opened),
    }
}

/// Collects the bytes that arrive on a TCP connection until they form a complete message. Each byte
/// is examined about once, however the bytes are split up.
#[derive(Debug, Default)]
pub struct Receiver {
    bytes: Vec<u8>,
    /// How far the msgpack values have been scanned, and how many remain.
    scan: Option<(usize, u64)>,
    /// The number of raw bytes that follow the values, once the header has been read.
    trailer: Option<usize>,
}

impl Receiver {
    /// Returns the bytes received so far.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Appends `data`, and returns whether the message is complete. Fails if the message is
    /// malformed or longer than [`MAX_BYTES`].
    pub fn push(&mut self, data: &[u8]) -> Result<bool, Malformed> {
        if self.bytes.len() + data.len() > MAX_BYTES as usize {
            return Err(Malformed::TooLarge { limit: MAX_BYTES });
        }
        self.bytes.extend_from_slice(data);
        match self.message_end() {
            Ok(end) => Ok(end <= self.bytes.len()),
            Err(Malformed::Truncated) => Ok(false),
            Err(malformed) => Err(malformed),
        }
    }

    fn message_end(&mut self) -> Result<usize, Malformed> {
        let (_, message) = label::split(&self.bytes)?;
        let (&first, body) = message.split_first().ok_or(Malformed::Truncated)?;
        let (kind, start) = (MessageType::from_byte(first), self.bytes.len() - body.len());
        match kind {
            Some(MessageType::Encrypt) => {
                let len = u32::from_be_bytes(*body.first_chunk().ok_or(Malformed::Truncated)?);
                return Ok(start + 4 + checked_len(len.into(), MAX_BYTES)?);
            }
            None => return Err(Malformed::Kind(first)),
            Some(_) => {}
        }
        let (position, pending) = self.scan.get_or_insert((start, 1));
        loop {
            while *pending > 0 {
                let mut reader = Reader::new(&self.bytes[*position..]);
                *pending = *pending - 1 + reader.skip_head()?;
                *position = self.bytes.len() - reader.rest().len();
            }
            if let Some(trailer) = self.trailer {
                return Ok(*position + trailer);
            }
            let (values, trailer) = match kind {
                Some(MessageType::PushPull) => {
                    let header: PushPullHeader = Reader::new(body).record()?;
                    (header.nodes, header.user_state_len)
                }
                Some(MessageType::User) => {
                    (0, Reader::new(body).record::<UserHeader>()?.user_message_len)
                }
                _ => (0, 0),
            };
            *pending = checked_len(values, MAX_NODES)? as u64;
            self.trailer = Some(checked_len(trailer, MAX_BYTES)?);
        }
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

/// Validates a decoded length or count against `limit`.
fn checked_len(len: i64, limit: u32) -> Result<usize, Malformed> {
    match u32::try_from(len) {
        Ok(len) if len <= limit => Ok(len as usize),
        _ if len < 0 => Err(Malformed::Range),
        _ => Err(Malformed::TooLarge { limit }),
    }
}
