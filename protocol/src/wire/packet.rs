//! Encoding and decoding of complete UDP packets (memberlist 7.3, 11.1).
//!
//! This module allocates for each packet and is intended for tests and real sockets.
//! [`crate::swim`] handles the messages.

use std::borrow::Cow;

use super::{
    Malformed, Message, MessageType, compound, compress, crc, label,
    lzw::Encoder,
    seal::{self, Cipher},
};

/// The maximum nesting depth of compound and compressed messages. memberlist has no limit but sends
/// at most two levels.
const MAX_DEPTH: u32 = 16;
/// The maximum total length of the decompressed messages in a packet, in bytes. memberlist has no
/// such limit, but packs at most `UDPBufferSize` bytes into a packet.
pub const MAX_DECOMPRESSED: u32 = 1 << 18;
/// The minimum that one compressed message counts toward [`MAX_DECOMPRESSED`].
const MIN_CHARGE: u32 = 4096;

/// The layers that a sender puts around a message.
#[derive(Default)]
pub struct SendOptions<'a> {
    /// The compressor, if `EnableCompression` is set.
    pub compress: Option<&'a mut Encoder>,
    /// Whether to add a checksum to UDP packets.
    pub crc: bool,
    /// The encryption version and keys, or `None` if encryption is disabled.
    pub seal: Option<(u8, &'a mut dyn Cipher)>,
    /// The sender's label, which may be empty.
    pub label: &'a [u8],
}

/// The layers that a receiver expects around a message.
#[derive(Clone, Copy, Default)]
pub struct ReceiveOptions<'a> {
    /// The keys, or `None` if encryption is disabled.
    pub cipher: Option<&'a dyn Cipher>,
    /// `GossipVerifyIncoming`: rejects plaintext if keys are configured.
    pub verify_incoming: bool,
    /// The receiver's label, which may be empty.
    pub label: &'a [u8],
    /// `SkipInboundLabelCheck`: expects incoming traffic to have its label already removed.
    pub skip_label_check: bool,
}

/// Appends a UDP packet that contains `message`, which may be a compound message.
pub fn write(message: &[u8], sending: SendOptions<'_>, out: &mut Vec<u8>) {
    let mut inner = Vec::with_capacity(message.len());
    match sending.compress {
        Some(encoder) => compress::wrap_if_shorter(message, encoder, &mut inner),
        None => inner.extend_from_slice(message),
    }
    if sending.crc {
        let mut checked = Vec::with_capacity(inner.len() + crc::OVERHEAD as usize);
        crc::wrap(&inner, &mut checked);
        inner = checked;
    }
    label::write(sending.label, out);
    match sending.seal {
        Some((version, cipher)) => seal::seal(version, &inner, sending.label, cipher, out),
        None => out.extend_from_slice(&inner),
    }
}

/// Removes a packet's label, encryption and checksum, and returns its message. The message may
/// still be compressed; see [`messages`].
pub fn read<'a>(
    datagram: &'a [u8],
    receiving: &ReceiveOptions<'_>,
) -> Result<Cow<'a, [u8]>, Malformed> {
    let packet = label::check(datagram, receiving.label, receiving.skip_label_check)?;
    let opened = match receiving.cipher {
        None => Cow::Borrowed(packet),
        Some(cipher) => match seal::open(packet, receiving.label, cipher) {
            Ok(plain) => Cow::Owned(plain),
            Err(malformed) if receiving.verify_incoming => return Err(malformed),
            Err(_) => Cow::Borrowed(packet),
        },
    };
    Ok(match opened {
        Cow::Borrowed(packet) => Cow::Borrowed(crc::strip(packet)?),
        Cow::Owned(mut packet) => {
            let overhead = packet.len() - crc::strip(&packet)?.len();
            packet.drain(..overhead);
            Cow::Owned(packet)
        }
    })
}

/// Calls `visit` with each message in a packet, in order, or with an error for each message that
/// cannot be decoded.
///
/// An error does not affect the other parts of a compound message. A truncated compound message
/// produces one error for all missing parts.
pub fn messages(packet: &[u8], visit: &mut dyn FnMut(Result<Message<'_>, Malformed>)) {
    dispatch(packet, MAX_DEPTH, &mut { MAX_DECOMPRESSED }, visit);
}

/// `budget` is the number of bytes that may still be decompressed.
fn dispatch(
    packet: &[u8],
    depth: u32,
    budget: &mut u32,
    visit: &mut dyn FnMut(Result<Message<'_>, Malformed>),
) {
    let Some((&first, body)) = packet.split_first() else {
        return visit(Err(Malformed::Truncated));
    };
    let kind = MessageType::from_byte(first);
    if depth == 0 && matches!(kind, Some(MessageType::Compound | MessageType::Compress)) {
        return visit(Err(Malformed::Depth));
    }
    match kind {
        Some(MessageType::Compound) => match compound::split(body) {
            Err(malformed) => visit(Err(malformed)),
            Ok(mut parts) => {
                for part in &mut parts {
                    dispatch(part, depth - 1, budget, visit);
                }
                if parts.truncated() > 0 {
                    visit(Err(Malformed::Truncated));
                }
            }
        },
        Some(MessageType::Compress) if *budget == 0 => {
            visit(Err(Malformed::TooLarge { limit: MAX_DECOMPRESSED }));
        }
        Some(MessageType::Compress) => match compress::decompress(body, *budget) {
            Err(malformed) => {
                // The failed attempt may have used the entire budget.
                *budget /= 2;
                visit(Err(malformed));
            }
            Ok(inner) => {
                *budget = budget.saturating_sub(MIN_CHARGE.max(inner.len() as u32));
                dispatch(&inner, depth - 1, budget, visit);
            }
        },
        // Error messages are valid only over TCP.
        Some(MessageType::Err) => visit(Err(Malformed::Kind(first))),
        _ => visit(Message::decode(packet)),
    }
}
