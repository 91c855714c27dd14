//! Random draws for packets: one counter-based stream for each source, purpose and owner.
//!
//! A draw is a pure function of owner, purpose, source and the packet's sequence number at its
//! source. The owner is the link or one fault of the timeline. So switching a feature or a fault on
//! or off changes no other draw, nor does the traffic of other nodes. What is not in use need not
//! be drawn at all.

use wavetank_protocol::rng::RngKeys;

use crate::Slot;

/// What a draw decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum RngPurpose {
    /// Latency of a datagram.
    Latency,
    /// Loss; in a Markov model, loss in the present state.
    Loss,
    /// Change of state of a Markov model.
    StateChange,
    /// Duplication.
    Duplicate,
    /// Latency of the duplicate.
    DuplicateLatency,
    /// Variation of the delay of the duplicate.
    DuplicateJitter,
    /// Corruption.
    Corrupt,
    /// Reordering.
    Reorder,
    /// Variation of the delay.
    Jitter,
    /// Latency of a leg of a stream.
    StreamLatency,
    /// Retransmissions of a leg of a stream.
    StreamLoss,
    /// Variation of the delay of a leg of a stream.
    StreamJitter,
}

/// First stream number of the network; those of the nodes are below 2^57.
const NETWORK_RNG_STREAMS: u64 = 0x4e << 57;

/// Draws for one owner.
#[derive(Clone, Copy, Debug)]
pub(super) struct PacketRng {
    keys: RngKeys,
    owner: u64,
}

impl PacketRng {
    /// Draws for the links. All links share them, because a packet passes one link only.
    pub(super) const fn of_links(keys: RngKeys) -> Self {
        Self { keys, owner: NETWORK_RNG_STREAMS }
    }

    /// Draws for a fault: its entry of the timeline, and a number that tells it from other
    /// occurrences of the entry that are in force at once.
    pub(super) const fn of_fault(keys: RngKeys, entry: u16, overlap_index: u8) -> Self {
        Self {
            keys,
            owner: NETWORK_RNG_STREAMS
                | (entry as u64 + 1) << 40
                | (overlap_index as u64 & 15) << 36,
        }
    }

    /// The draw for a packet.
    #[inline]
    pub(super) const fn draw(self, source: Slot, purpose: RngPurpose, seq: u64) -> u64 {
        self.keys.draw(self.owner | (purpose as u64) << 32 | source.0 as u64, seq)
    }

    /// The draw that sets the first state of a source's chain, at its packet number `seq`. It
    /// counts from the far end of the counter, where no packet draws.
    pub(super) const fn initial_draw(self, source: Slot, purpose: RngPurpose, seq: u64) -> u64 {
        self.draw(source, purpose, u64::MAX - seq)
    }
}
