//! Random draws for packets, with one counter-based RNG stream per source, purpose and owner.
//!
//! A draw is a pure function of the owner, the purpose, the source and the packet's sequence number
//! at that source. The owner is either the link or a timeline fault. Enabling or disabling a
//! feature or fault therefore affects no other draws, and neither does other nodes' traffic. Unused
//! features need no draws at all.

use wavetank_protocol::rng::RngKeys;

use crate::Slot;

/// The decision that a draw is used for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum RngPurpose {
    /// Latency of a datagram.
    Latency,
    /// Loss. In a Markov model, loss in the current state.
    Loss,
    /// A Markov model's state transition.
    StateChange,
    /// Duplication.
    Duplicate,
    /// Latency of the duplicate.
    DuplicateLatency,
    /// Jitter of the duplicate.
    DuplicateJitter,
    /// Corruption.
    Corrupt,
    /// Reordering.
    Reorder,
    /// Jitter.
    Jitter,
    /// Latency of a stream leg.
    StreamLatency,
    /// Retransmissions of a stream leg.
    StreamLoss,
    /// Jitter of a stream leg.
    StreamJitter,
}

/// The network's first RNG stream number. Node streams are below 2^57.
const NETWORK_RNG_STREAMS: u64 = 0x4e << 57;

/// The RNG for one owner.
#[derive(Clone, Copy, Debug)]
pub(super) struct PacketRng {
    keys: RngKeys,
    owner: u64,
}

impl PacketRng {
    /// Creates the RNG for links. All links share it, because each packet crosses only one link.
    pub(super) const fn of_links(keys: RngKeys) -> Self {
        Self { keys, owner: NETWORK_RNG_STREAMS }
    }

    /// Creates the RNG for a fault, keyed by its timeline event and by an index that distinguishes
    /// simultaneously active occurrences of that event.
    pub(super) const fn of_fault(keys: RngKeys, entry: u16, overlap_index: u8) -> Self {
        Self {
            keys,
            owner: NETWORK_RNG_STREAMS
                | (entry as u64 + 1) << 40
                | (overlap_index as u64 & 15) << 36,
        }
    }

    /// Returns the draw for a packet.
    #[inline]
    pub(super) const fn draw(self, source: Slot, purpose: RngPurpose, seq: u64) -> u64 {
        self.keys.draw(self.owner | (purpose as u64) << 32 | source.0 as u64, seq)
    }

    /// Returns the draw that initializes a source's chain at packet number `seq`. It counts down
    /// from the top of the counter range, which packets never use.
    pub(super) const fn initial_draw(self, source: Slot, purpose: RngPurpose, seq: u64) -> u64 {
        self.draw(source, purpose, u64::MAX - seq)
    }
}
