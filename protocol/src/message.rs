//! Messages and packets as the state machine handles them: ids instead of bytes, and their length
//! on the wire.

use crate::belief::{AddressId, BeliefId, MemberId};

/// Kind of a queued or gossiped message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[repr(u8)]
pub enum MessageKind {
    /// A member is alive.
    Alive = 0,
    /// A member is suspected.
    Suspect = 1,
    /// A member is dead, or has left when it says so itself.
    Dead = 2,
    /// A user message.
    User = 3,
}

/// A gossiped message in eight bytes: its kind, the id of its belief or user message, and the
/// accuser.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Message {
    content: u32,
    kind_and_from: u32,
}

impl Message {
    const FROM_BITS: u32 = 30;

    const fn new(kind: MessageKind, content: u32, from: u32) -> Self {
        Self { content, kind_and_from: (kind as u32) << Self::FROM_BITS | from }
    }

    /// An alive message with its belief.
    pub const fn alive(belief: BeliefId) -> Self {
        Self::new(MessageKind::Alive, belief.0, 0)
    }

    /// A suspect message: an accusation by `from`.
    pub const fn suspect(accusation: BeliefId, from: MemberId) -> Self {
        Self::new(MessageKind::Suspect, accusation.0, from.0)
    }

    /// A dead message: an accusation by `from`.
    pub const fn dead(accusation: BeliefId, from: MemberId) -> Self {
        Self::new(MessageKind::Dead, accusation.0, from.0)
    }

    /// A user message by its id in the interner.
    pub const fn user(id: u32) -> Self {
        Self::new(MessageKind::User, id, 0)
    }

    /// The kind, without the contents.
    #[inline]
    pub const fn kind(self) -> MessageKind {
        match self.kind_and_from >> Self::FROM_BITS {
            0 => MessageKind::Alive,
            1 => MessageKind::Suspect,
            2 => MessageKind::Dead,
            _ => MessageKind::User,
        }
    }

    /// The id of the belief or accusation that it carries; for a user message, the message's id.
    #[inline]
    pub const fn belief(self) -> BeliefId {
        BeliefId(self.content)
    }

    /// The id of a user message in the interner.
    #[inline]
    #[must_use]
    pub const fn user_message_id(self) -> u32 {
        self.content
    }

    /// The member that accuses.
    #[inline]
    pub const fn from(self) -> MemberId {
        MemberId(self.kind_and_from & ((1 << Self::FROM_BITS) - 1))
    }

    /// The message as one word.
    #[inline]
    pub const fn to_word(self) -> u64 {
        (self.kind_and_from as u64) << 32 | self.content as u64
    }

    /// The message that [`Self::to_word`] gave as a word.
    #[inline]
    pub const fn from_word(word: u64) -> Self {
        Self { content: word as u32, kind_and_from: (word >> 32) as u32 }
    }
}

/// A packet's first message, if it is one of a probe. The receiver handles it at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Primary {
    /// None: the packet holds gossip or user messages only.
    None,
    /// A ping.
    Ping {
        /// Sequence number.
        seq: u32,
        /// The member that is to answer.
        target: MemberId,
        /// Where the ack goes.
        reply_to: AddressId,
    },
    /// The request to a relay to ping another member.
    IndirectPing {
        /// Sequence number of the sender's probe.
        seq: u32,
        /// The member to ping.
        target: MemberId,
        /// The target's address.
        address: AddressId,
        /// Whether the relay is to send a nack if the target does not answer in time.
        nack: bool,
        /// Where the ack or nack goes.
        reply_to: AddressId,
    },
    /// The answer to a ping.
    Ack {
        /// Sequence number of the ping.
        seq: u32,
        /// Whether [`Packet::payload`] goes with it.
        payload: bool,
    },
    /// A relay's message that the target did not answer in time.
    Nack {
        /// Sequence number of the indirect ping.
        seq: u32,
    },
}

/// What a packet is for: the kinds of load in reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[repr(u8)]
pub enum Purpose {
    /// Pings, acks, indirect pings, nacks.
    Probe = 0,
    /// Gossip ticks and user messages.
    Gossip = 1,
}

/// The layers around a packet's plaintext: label and encryption.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Envelope {
    /// The number of the cluster label; 0 for none.
    pub label: u16,
    /// The number of the encryption key plus one; 0 for plaintext.
    pub key: u8,
}

/// The payload that an ack may carry: its sender's network coordinate, as a reference into the
/// [`crate::serf::coordinate::CoordinateStore`].
pub type AckPayload = u64;

/// A packet that is to be sent, before its length is known.
#[derive(Clone, Copy, Debug)]
pub struct OutgoingPacket<'a> {
    /// The primary message.
    pub primary: Primary,
    /// The other messages, in the packet's order.
    pub messages: &'a [Message],
    /// Length of `messages` in all, without what a compound adds; none if it has to be computed.
    pub messages_len: Option<u32>,
    /// Whether it gets a checksum.
    pub crc: bool,
}

impl<'a> OutgoingPacket<'a> {
    /// A packet without a checksum.
    pub const fn new(primary: Primary, messages: &'a [Message]) -> Self {
        Self { primary, messages, messages_len: None, crc: false }
    }
}

/// A packet: a primary message, others, and its length on the wire.
#[derive(Clone, Copy, Debug)]
pub struct Packet<'a> {
    /// The primary message.
    pub primary: Primary,
    /// The other messages, in the packet's order.
    pub messages: &'a [Message],
    /// The payload of an ack, if it has one.
    pub payload: Option<AckPayload>,
    /// Its label and encryption.
    pub envelope: Envelope,
    /// Length of the datagram's payload in bytes, without headers of UDP and IP.
    pub len: u32,
    /// Which kind of load it is in reports.
    pub purpose: Purpose,
}
