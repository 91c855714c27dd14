//! Lengths of UDP packets and TCP messages, including checksum, encryption and label.
//!
//! These functions start from the compressed length, which depends on the content. See
//! [`compress`](super::compress) and [`Sizes`](crate::sizes::Sizes).

use super::{crc, seal};
use crate::config::{Config, Encryption};

impl Config {
    /// Returns the length in bytes of a UDP packet, given its message's compressed length. A packet
    /// has a checksum if the sender has the destination's record and its `PMax` is at least 5.
    #[inline]
    pub const fn packet_len(&self, compressed: u32, checksum: bool) -> u32 {
        let checked = if checksum { crc::OVERHEAD + compressed } else { compressed };
        self.label_overhead() + self.sealed_len(checked, 0)
    }

    /// Returns the length in bytes of a TCP reply, given its message's compressed length. For a
    /// request, add the label overhead.
    #[inline]
    pub const fn stream_len(&self, compressed: u32) -> u32 {
        const TYPE_AND_LEN: u32 = 5;
        self.sealed_len(compressed, TYPE_AND_LEN)
    }

    /// Returns the length after encryption, if enabled. An encrypted message is preceded by
    /// `header` bytes.
    const fn sealed_len(&self, len: u32, header: u32) -> u32 {
        match self.encryption {
            Some(Encryption { version, .. }) if self.gossip_verify_outgoing => {
                header + seal::sealed_len(version, len)
            }
            _ => len,
        }
    }
}
