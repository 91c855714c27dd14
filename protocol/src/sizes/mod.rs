//! Computes the wire length of everything a node sends, without encoding it.
//!
//! Uncompressed lengths follow exactly from the lengths of names, metadata and numbers. Compressed
//! lengths depend on the bytes, which `content` synthesizes. Short TCP messages are encoded and
//! compressed every time. For packets (`packets`) and state lists (`states`), a few samples are
//! compressed and the result is applied to all similar messages, with an average error below 2%.
//! `delegate_data` is the interface to delegates' messages and states.
//!
//! A length never depends on earlier queries, so runs with the same members can share measurements
//! ([`MeasuredLengths`]).

pub(crate) mod content;
mod delegate_data;
mod measured;
pub(crate) mod packets;
mod states;
#[cfg(test)]
pub(crate) mod tests;

use std::sync::Arc;

use rustc_hash::FxHashMap;

use crate::{
    config::Config,
    member::{Interner, MemberId, MemberState},
    message::{Message, MessageKind, OutgoingPacket, Primary},
    wire::{Ack, UserHeader, compress, compress::MAX_INCOMPRESSIBLE, len as wire, lzw::Meter},
};
use content::NodeInfo;
pub use delegate_data::{Contents, MessageData, ShapeCounts, SharedDelegateData};
pub use measured::MeasuredLengths;
use packets::Packets;
use states::GrowthCurves;

/// The maximum number of bytes to compress when measuring a TCP user message. The rest is assumed
/// to have the same compression ratio.
const MAX_MEASURED_USER: u32 = 1 << 16;

/// Number of entries in the single-message packet cache.
const SINGLE_MESSAGES: usize = 256;

/// Computes wire lengths and caches compression measurements.
#[derive(Debug, Default)]
pub struct Sizes<D: SharedDelegateData = ()> {
    packets: Packets<D::Messages>,
    /// A cache of single-message packets: (message, compression enabled, length).
    single_messages: Vec<(u64, bool, u32)>,
    states: GrowthCurves,
    user_states: D::MeasuredStates,
    /// Compressed lengths of TCP user messages, including the header, by uncompressed length.
    user_stream_lens: FxHashMap<u32, u32>,
    scratch: Vec<u8>,
}

impl<D: SharedDelegateData> Sizes<D> {
    /// Shares measurements with other users of `lengths`. This saves time and does not affect
    /// results.
    pub fn share(&mut self, lengths: &Arc<MeasuredLengths>) {
        (self.packets.shared, self.states.shared) = (Arc::clone(lengths), Arc::clone(lengths));
    }

    /// Returns the length of a gossip message in bytes.
    pub fn message(&self, interner: &Interner, message: Message) -> u32 {
        match message.kind() {
            MessageKind::Alive => {
                let state = interner.state(message.state_id());
                let meta_len = u32::from(interner.attributes(state.attributes).meta_len);
                let name = interner.name_len(state.member);
                wire::alive_len(state.incarnation, interner.address_bytes(), meta_len, name)
            }
            MessageKind::Suspect | MessageKind::Dead => {
                let state = interner.state(message.state_id());
                let (node, from) =
                    (interner.name_len(state.member), interner.name_len(message.from()));
                wire::accusation_len(state.incarnation, node, from)
            }
            MessageKind::User => wire::user_len(interner.user_message_len(message.state_id().0)),
        }
    }

    /// Returns the length in bytes of a ping, indirect ping, ack or nack sent by `me`, or 0 for
    /// `Primary::None`.
    #[expect(clippy::inline_always, reason = "most callers know the kind of message")]
    #[inline(always)]
    pub fn primary_len(&self, interner: &Interner, me: MemberId, primary: Primary) -> u32 {
        let bytes = interner.address_bytes();
        match primary {
            Primary::None => 0,
            Primary::Ping { seq, target, .. } => {
                wire::ping_len(seq, bytes, interner.name_len(target), interner.name_len(me))
            }
            Primary::IndirectPing { seq, target, .. } => wire::indirect_ping_len(
                seq,
                bytes,
                bytes,
                interner.name_len(target),
                interner.name_len(me),
            ),
            Primary::Ack { seq, payload } => {
                wire::ack_len(seq, if payload { D::Messages::ACK_PAYLOAD_LEN } else { 0 })
            }
            Primary::Nack { seq } => wire::nack_len(seq),
        }
    }

    /// Returns a packet's UDP payload length in bytes, accounting for the compound header,
    /// compression, optional checksum, encryption and label.
    #[inline]
    pub fn packet(
        &mut self,
        contents: Contents<'_, D>,
        config: &Config,
        me: MemberId,
        OutgoingPacket { primary, messages, messages_len, crc }: OutgoingPacket<'_>,
    ) -> u32 {
        let interner = contents.interner;
        // Most gossip packets contain a single message that millions of nodes send, so cache its
        // length.
        let single = match (primary, messages) {
            (Primary::None, &[message]) if message.kind() != MessageKind::User => Some(message),
            _ => None,
        };
        let slot = single.map(|message| message.to_word() as usize % SINGLE_MESSAGES);
        if let (Some(message), Some(slot)) = (single, slot)
            && let Some((word, is_compressed, len)) = self.single_messages.get(slot)
            && (*word, *is_compressed) == (message.to_word(), config.enable_compression)
        {
            return config.packet_len(*len, crc);
        }
        let primary_len = self.primary_len(interner, me, primary);
        let mut len = primary_len;
        if !messages.is_empty() {
            let sum = || messages.iter().map(|m| self.message(interner, *m)).sum();
            let sum = messages_len.unwrap_or_else(sum);
            let count = messages.len() as u32 + u32::from(primary != Primary::None);
            len = if count == 1 { sum } else { wire::compound_len(count, primary_len + sum) };
        }
        if config.enable_compression && len > MAX_INCOMPRESSIBLE {
            len = self.packets.len(contents.messages(), me, primary, messages, len);
        }
        if let (Some(message), Some(slot)) = (single, slot) {
            self.single_messages.resize(SINGLE_MESSAGES, (u64::MAX, false, 0));
            self.single_messages[slot] = (message.to_word(), config.enable_compression, len);
        }
        config.packet_len(len, crc)
    }

    /// Returns the length in bytes of a packet that contains only a ping or ack of `primary_len`
    /// bytes.
    #[inline]
    pub fn bare_packet(
        &mut self,
        contents: Contents<'_, D>,
        config: &Config,
        me: MemberId,
        primary: Primary,
        primary_len: u32,
    ) -> u32 {
        let mut len = primary_len;
        if config.enable_compression && len > MAX_INCOMPRESSIBLE {
            let known = self.packets.known_primary_len(primary, len);
            len = known
                .unwrap_or_else(|| self.packets.len(contents.messages(), me, primary, &[], len));
        }
        config.packet_len(len, false)
    }

    /// Returns the length in bytes of a member's record in a state list.
    #[inline]
    pub fn state_entry(&self, interner: &Interner, state: MemberState) -> u32 {
        let meta_len = u32::from(interner.attributes(state.attributes).meta_len);
        let name = interner.name_len(state.member);
        wire::push_node_state_len(state.incarnation, interner.address_bytes(), meta_len, name)
    }

    /// Returns the length in bytes of a push/pull message with `n` records totaling `records_len`
    /// bytes, plus the delegate's state, if any. Excludes the label that precedes the initiator's
    /// message.
    pub fn state(
        &mut self,
        contents: Contents<'_, D>,
        config: &Config,
        n: u32,
        records_len: u64,
        user: Option<&D::StateLen>,
    ) -> u64 {
        let user_len = user.map_or(0, D::state_len);
        let len = if config.enable_compression {
            let mut lzw = self.states.lzw_len(contents.interner, n, records_len, config.compat);
            if let Some(user) = user {
                // The header was measured with a state length of 0, which encodes as one byte.
                lzw += wire::int_len(user_len.into(), config.compat) - 1;
                let measured =
                    D::state_lzw_len(contents, &mut self.user_states, n, records_len, user);
                lzw += measured.unwrap_or_else(|| self.random_bytes(config, user_len));
            }
            wire::compress_len(lzw)
        } else {
            wire::push_pull_header_len(n, user_len, config.compat) + records_len as u32 + user_len
        };
        u64::from(config.stream_len(len))
    }

    /// Returns the length of a TCP fallback ping in bytes, including the label.
    pub fn stream_ping(
        &mut self,
        interner: &Interner,
        config: &Config,
        seq: u32,
        target: MemberId,
        me: MemberId,
    ) -> u64 {
        self.scratch.clear();
        let source = NodeInfo::of(interner, me);
        content::ping(seq, interner.name(target), source, &mut self.scratch);
        let len = self.scratch_len(config);
        u64::from(config.label_overhead() + config.stream_len(len))
    }

    /// Returns the length in bytes of the ack to a TCP fallback ping.
    pub fn stream_ack(&mut self, config: &Config, seq: u32) -> u64 {
        self.scratch.clear();
        Ack { seq, payload: None }.encode(&mut self.scratch);
        let len = self.scratch_len(config);
        u64::from(config.stream_len(len))
    }

    /// Returns the wire length of a TCP user message of `len` bytes, including the label.
    pub fn stream_user(&mut self, config: &Config, len: u32) -> u64 {
        let len = if config.enable_compression {
            wire::compress_len(self.user_lzw_len(config, len))
        } else {
            wire::user_stream_len(len, config.compat)
        };
        u64::from(config.label_overhead() + config.stream_len(len))
    }

    /// Returns the wire length of a TCP user message of `len` bytes that is partly text, including
    /// the label. Compression is assumed not to change its length.
    pub fn stream_text(&self, config: &Config, len: u32) -> u64 {
        let len = wire::user_stream_len(len, config.compat);
        u64::from(config.label_overhead() + config.stream_len(len))
    }

    /// Returns the number of bytes that `len` random bytes add to a TCP message. Compression
    /// expands random data.
    pub fn random_bytes(&mut self, config: &Config, len: u32) -> u32 {
        if !config.enable_compression {
            return len;
        }
        self.user_lzw_len(config, len) - self.user_lzw_len(config, 0)
    }

    /// Returns the compressed length of a TCP user message of `len` bytes, including its header.
    fn user_lzw_len(&mut self, config: &Config, len: u32) -> u32 {
        let raw = wire::user_stream_len(len, config.compat);
        let measured = len.min(MAX_MEASURED_USER);
        let lzw = *self
            .user_stream_lens
            .entry(measured)
            .or_insert_with(|| measure_user(config, measured));
        (u64::from(lzw) * u64::from(raw) / u64::from(raw - (len - measured))) as u32
    }

    /// Returns the length of the TCP message in `scratch` after compression, which applies even if
    /// it makes the message longer.
    fn scratch_len(&mut self, config: &Config) -> u32 {
        if config.enable_compression {
            compress::compressed_stream_len(&self.scratch, &mut self.packets.encoder)
        } else {
            self.scratch.len() as u32
        }
    }
}

/// Measures the compressed length of a TCP user message of `len` bytes, including its header.
fn measure_user(config: &Config, len: u32) -> u32 {
    let (mut meter, mut bytes) = (Meter::default(), Vec::new());
    UserHeader { user_message_len: len.into() }.encode(config.compat, &mut bytes);
    content::payload(0, len, &mut bytes);
    meter.feed(&bytes);
    meter.len_if_finished()
}
