//! Encodes packets as words for the arena, and decodes them.
//!
//! A packet's *primary* message is its leading ping, indirect ping, ack or nack, if any. The
//! remaining messages are gossip and user messages.

use wavetank_protocol::{
    member::{AddressId, MemberId, MemberStateId},
    message::{Envelope, Message, MessageKind, Packet, Primary, Purpose},
};

/// Number of header words before the messages. An indirect ping has one extra word.
pub const HEADER: usize = 3;

/// The maximum length that fits in the first word. Longer packets, which only TCP can carry, are
/// counted as this length.
const MAX_LEN: u32 = 0xff_ffff;

/// Encodes the header of a packet sent from `from`. The target address of an indirect ping does not
/// fit in the header and is returned separately.
///
/// ```text
/// 0  source address 32 | length 24 | kind 4 | -- 2 | purpose 1 | nack 1
/// 1  label 16 | key 8 | -- 8 | sequence 32
/// 2  target 32 | reply address 32, or an ack's payload
/// 3  target address (only in an indirect ping)
/// .. messages
/// ```
#[inline]
pub fn header(from: AddressId, packet: &Packet<'_>) -> ([u64; HEADER], Option<AddressId>) {
    let (kind, seq, target, reply_to, address, nack) = match packet.primary {
        Primary::None => (0u64, 0, 0, 0, None, false),
        Primary::Ping { seq, target, reply_to } => (1, seq, target.0, reply_to.0, None, false),
        Primary::IndirectPing { seq, target, address, nack, reply_to } => {
            (2, seq, target.0, reply_to.0, Some(address), nack)
        }
        Primary::Ack { seq, payload: false } => (3, seq, 0, 0, None, false),
        Primary::Ack { seq, payload: true } => (5, seq, 0, 0, None, false),
        Primary::Nack { seq } => (4, seq, 0, 0, None, false),
    };
    let first = u64::from(from.0) << 32
        | u64::from(packet.len.min(MAX_LEN)) << 8
        | kind << 4
        | (packet.purpose as u64) << 1
        | u64::from(nack);
    let second = u64::from(packet.envelope.label) << 48
        | u64::from(packet.envelope.key) << 40
        | u64::from(seq);
    let third = packet.payload.unwrap_or(u64::from(target) << 32 | u64::from(reply_to));
    ([first, second, third], address)
}

/// Decodes the primary message of a packet.
#[inline]
pub fn primary(words: &[u64]) -> Primary {
    let (first, seq, third) = (words[0], words[1] as u32, words[2]);
    let (target, reply_to) = (MemberId((third >> 32) as u32), AddressId(third as u32));
    match kind(first) {
        1 => Primary::Ping { seq, target, reply_to },
        2 => {
            let address = AddressId(words[HEADER] as u32);
            Primary::IndirectPing { seq, target, address, nack: first & 1 == 1, reply_to }
        }
        3 => Primary::Ack { seq, payload: false },
        4 => Primary::Nack { seq },
        5 => Primary::Ack { seq, payload: true },
        _ => Primary::None,
    }
}

/// Returns a packet's source address.
pub const fn source(words: &[u64]) -> AddressId {
    AddressId((words[0] >> 32) as u32)
}

/// Extracts the primary message kind from a packet's first word. 0 means no primary message.
#[inline]
const fn kind(first: u64) -> u64 {
    first >> 4 & 15
}

/// Returns a packet's messages, or `None` if the packet has a primary message.
#[inline]
pub fn gossip_messages(words: &[u64]) -> Option<impl ExactSizeIterator<Item = Message> + Clone> {
    let messages = words[HEADER..].iter().map(|word| Message::from_word(*word));
    (kind(words[0]) == 0).then_some(messages)
}

/// Returns the member state in a packet's first message, if that is a suspect message and the
/// packet has no primary message.
#[inline]
pub fn first_accusation(words: &[u64]) -> Option<MemberStateId> {
    let first = gossip_messages(words)?.next()?;
    (first.kind() == MessageKind::Suspect).then(|| first.state_id())
}

/// Extracts the label and encryption key from a packet's second word.
#[inline]
pub const fn envelope(second: u64) -> Envelope {
    Envelope { label: (second >> 48) as u16, key: (second >> 40) as u8 }
}

/// Encodes a packet.
pub fn encode(from: AddressId, packet: &Packet<'_>, out: &mut Vec<u64>) {
    let (words, address) = header(from, packet);
    out.clear();
    out.extend_from_slice(&words);
    if let Some(address) = address {
        out.push(u64::from(address.0));
    }
    out.extend(packet.messages.iter().map(|m| m.to_word()));
}

/// Decodes a packet and its source address, using `messages` as the message buffer.
#[inline]
pub fn decode<'m>(words: &[u64], messages: &'m mut Vec<Message>) -> (AddressId, Packet<'m>) {
    let primary = primary(words);
    let header = HEADER + usize::from(matches!(primary, Primary::IndirectPing { .. }));
    messages.clear();
    if words.len() > header {
        messages.extend(words[header..].iter().map(|w| Message::from_word(*w)));
    }
    let packet = Packet {
        primary,
        messages,
        payload: matches!(primary, Primary::Ack { payload: true, .. }).then_some(words[2]),
        envelope: envelope(words[1]),
        len: len(words),
        purpose: if words[0] >> 1 & 1 == 0 { Purpose::Probe } else { Purpose::Gossip },
    };
    (source(words), packet)
}

/// Returns a packet's length in bytes, excluding UDP and IP headers.
#[inline]
pub fn len(words: &[u64]) -> u32 {
    (words[0] >> 8) as u32 & MAX_LEN
}

#[cfg(test)]
mod tests {
    use super::*;
    use wavetank_protocol::member::MemberStateId;

    #[test]
    fn a_packet_above_16_mib_keeps_its_source() {
        let (primary, messages, envelope) = (Primary::None, &[][..], Envelope::default());
        let (len, purpose) = (1 << 24, Purpose::Gossip);
        let packet = Packet { primary, messages, payload: None, envelope, len, purpose };
        let (words, _) = header(AddressId(6), &packet);
        assert_eq!((source(&words), super::len(&words)), (AddressId(6), MAX_LEN));
    }

    #[test]
    fn packets_round_trip_through_the_arena_encoding() {
        let primaries = [
            Primary::None,
            Primary::Ping { seq: 7, target: MemberId(900_000), reply_to: AddressId(u32::MAX - 1) },
            Primary::IndirectPing {
                seq: u32::MAX,
                target: MemberId(3),
                address: AddressId(4),
                nack: true,
                reply_to: AddressId(5),
            },
            Primary::Ack { seq: 1, payload: false },
            Primary::Ack { seq: 3, payload: true },
            Primary::Nack { seq: 2 },
        ];
        let some = [
            Message::alive(MemberStateId(8)),
            Message::dead(MemberStateId(9), MemberId(1_000_000)),
        ];
        for primary in primaries {
            for messages in [&some[..], &[]] {
                let envelope = Envelope { label: 65_535, key: 64 };
                let purpose = Purpose::Gossip;
                let payload =
                    matches!(primary, Primary::Ack { payload: true, .. }).then_some(3 << 32 | 7);
                let packet = Packet { primary, messages, payload, envelope, len: 65_535, purpose };
                let mut words = Vec::new();
                encode(AddressId(77), &packet, &mut words);
                let mut buffer = Vec::new();
                let (from, read) = decode(&words, &mut buffer);
                assert_eq!(
                    (from, read.primary, read.len, read.purpose),
                    (AddressId(77), primary, 65_535, purpose)
                );
                assert_eq!((read.messages, read.envelope), (messages, envelope));
                assert_eq!(read.payload, payload);
            }
        }
    }
}
