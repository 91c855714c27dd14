//! The state machine's representation of messages and packets.
//!
//! Messages contain IDs instead of encoded bytes, and each packet carries its length on the wire.

use crate::{
    intern::LiveIds,
    member::{AddressId, MemberId, MemberStateId},
};

/// Kind of a queued or gossiped message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[repr(u8)]
pub enum MessageKind {
    /// A member is alive.
    Alive = 0,
    /// A member is suspected.
    Suspect = 1,
    /// A member is dead, or has left if the message comes from the member itself.
    Dead = 2,
    /// A user message.
    User = 3,
}

/// A gossip message packed into eight bytes: its kind, the ID of its member state or user message,
/// and the member that reported the suspicion or death.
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

    /// Creates an alive message for a member state.
    pub const fn alive(state: MemberStateId) -> Self {
        Self::new(MessageKind::Alive, state.0, 0)
    }

    /// Creates a suspect message reported by `from`.
    pub const fn suspect(accusation: MemberStateId, from: MemberId) -> Self {
        Self::new(MessageKind::Suspect, accusation.0, from.0)
    }

    /// Creates a dead message reported by `from`.
    pub const fn dead(accusation: MemberStateId, from: MemberId) -> Self {
        Self::new(MessageKind::Dead, accusation.0, from.0)
    }

    /// Creates a user message from its ID in the interner.
    pub const fn user(id: u32) -> Self {
        Self::new(MessageKind::User, id, 0)
    }

    /// Returns the message kind.
    #[inline]
    pub const fn kind(self) -> MessageKind {
        match self.kind_and_from >> Self::FROM_BITS {
            0 => MessageKind::Alive,
            1 => MessageKind::Suspect,
            2 => MessageKind::Dead,
            _ => MessageKind::User,
        }
    }

    /// Returns the ID of the member state in the message. For a user message, the value is the user
    /// message ID.
    #[inline]
    pub const fn state_id(self) -> MemberStateId {
        MemberStateId(self.content)
    }

    /// Returns a user message's ID in the interner.
    #[inline]
    #[must_use]
    pub const fn user_message_id(self) -> u32 {
        self.content
    }

    /// Returns the member that reported the suspicion or death.
    #[inline]
    pub const fn from(self) -> MemberId {
        MemberId(self.kind_and_from & ((1 << Self::FROM_BITS) - 1))
    }

    /// Adds the IDs that the message refers to.
    pub fn mark_live(self, live: &mut LiveIds) {
        if self.kind() == MessageKind::User {
            live.messages.insert(self.content);
        } else {
            live.states.insert(self.content);
            live.members.insert(self.from().0);
        }
    }

    /// Packs the message into a `u64`.
    #[inline]
    pub const fn to_word(self) -> u64 {
        (self.kind_and_from as u64) << 32 | self.content as u64
    }

    /// Unpacks a message from the output of [`Self::to_word`].
    #[inline]
    pub const fn from_word(word: u64) -> Self {
        Self { content: word as u32, kind_and_from: (word >> 32) as u32 }
    }
}

/// The probe message at the start of a packet, if any. The receiver handles it immediately.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Primary {
    /// No probe message. The packet contains only gossip or user messages.
    None,
    /// A ping.
    Ping {
        /// Sequence number.
        seq: u32,
        /// The member that should reply.
        target: MemberId,
        /// The address to send the ack to.
        reply_to: AddressId,
    },
    /// A request to ping another member on the sender's behalf.
    IndirectPing {
        /// Sequence number of the sender's probe.
        seq: u32,
        /// The member to ping.
        target: MemberId,
        /// The target's address.
        address: AddressId,
        /// Whether the recipient should send a nack if the target does not reply in time.
        nack: bool,
        /// The address to send the ack or nack to.
        reply_to: AddressId,
    },
    /// The reply to a ping.
    Ack {
        /// Sequence number of the ping.
        seq: u32,
        /// Whether the ack carries [`Packet::payload`].
        payload: bool,
    },
    /// An intermediary's notice that the target of an indirect probe did not reply in time.
    Nack {
        /// Sequence number of the indirect ping.
        seq: u32,
    },
}

/// The traffic category that a packet counts toward in reports.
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
    /// The cluster label ID, or 0 for no label.
    pub label: u16,
    /// The encryption key index plus one, or 0 for plaintext.
    pub key: u8,
}

/// An ack's optional payload: the sender's network coordinate, as a reference into the
/// [`crate::serf::coordinate::CoordinateStore`].
pub type AckPayload = u64;

/// An outgoing packet whose length has not been computed yet.
#[derive(Clone, Copy, Debug)]
pub struct OutgoingPacket<'a> {
    /// The primary message.
    pub primary: Primary,
    /// The remaining messages, in packet order.
    pub messages: &'a [Message],
    /// The total length of `messages` in bytes, excluding compound overhead, or `None` if it has
    /// not been computed.
    pub messages_len: Option<u32>,
    /// Whether to add a checksum.
    pub crc: bool,
}

impl<'a> OutgoingPacket<'a> {
    /// Creates a packet without a checksum.
    pub const fn new(primary: Primary, messages: &'a [Message]) -> Self {
        Self { primary, messages, messages_len: None, crc: false }
    }
}

/// A UDP packet: its messages and its length on the wire.
#[derive(Clone, Copy, Debug)]
pub struct Packet<'a> {
    /// The primary message.
    pub primary: Primary,
    /// The remaining messages, in packet order.
    pub messages: &'a [Message],
    /// The payload of an ack, if it has one.
    pub payload: Option<AckPayload>,
    /// The packet's label and encryption key.
    pub envelope: Envelope,
    /// The UDP payload length in bytes, excluding the UDP and IP headers.
    pub len: u32,
    /// The traffic category that the packet counts toward in reports.
    pub purpose: Purpose,
}
