//! The run digest: a single hash of all effects in a run.
//!
//! An *effect* is an externally observable step, such as a packet that is sent, lost or delivered,
//! a record change, or a callback. Each effect is mixed with its key (time, slot and the slot's
//! effect count) into 128 bits, and the results are summed. Keys are unique, so the sum captures
//! the order of each slot's effects. The sum does not depend on threading, on skipped events that
//! have no effect, or on the order in which the kernel handles simultaneous events on different
//! slots. The final digest is the BLAKE3 hash of the sum.

use wavetank_protocol::Time;

use crate::Slot;

/// The running sum of all effects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Digest {
    sum: u128,
    effects: u64,
}

/// Returns the XOR of the low and high halves of the 128-bit product.
#[inline]
const fn folded_multiply(a: u64, b: u64) -> u64 {
    let wide = (a as u128).wrapping_mul(b as u128);
    (wide as u64) ^ ((wide >> 64) as u64)
}

/// Hashes a sequence of words into a single word. The hash is order-dependent.
pub fn hash_words(words: &[u64]) -> u64 {
    let add =
        |sum: u64, word: &u64| (sum.rotate_left(7) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    words.iter().fold(0, add)
}

impl Digest {
    /// Adds an effect. `seq` is the slot's effect count, which makes the key unique. `kind`, `a`
    /// and `b` describe the effect.
    #[inline]
    pub fn add(&mut self, time: Time, slot: Slot, seq: u32, kind: u8, a: u64, b: u64) {
        let key = u64::from(slot) << 32 | seq as u64;
        let x = folded_multiply(key ^ 0x9e37_79b9_7f4a_7c15, time.0 ^ 0xa076_1d64_78bd_642f);
        let y = folded_multiply(a ^ x, b ^ 0xe703_7ed1_a0b4_28db ^ (kind as u64) << 56);
        let low = folded_multiply(x ^ y ^ 0x8ebc_6af0_9c88_c6e3, y | 1);
        let high = folded_multiply(y.rotate_left(32) ^ 0x5899_65cc_7537_4cc3, x | 1);
        self.sum = self.sum.wrapping_add(u128::from(high) << 64 | u128::from(low));
        self.effects += 1;
    }

    /// Returns the number of effects added.
    pub const fn effects(&self) -> u64 {
        self.effects
    }

    /// Returns the digest as 64 hexadecimal digits.
    pub fn finalize(&self) -> String {
        let mut hasher = blake3::Hasher::new();
        for word in [self.sum as u64, (self.sum >> 64) as u64, self.effects] {
            hasher.update(&word.to_le_bytes());
        }
        hasher.finalize().to_hex().to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_digest_depends_on_each_effect_but_not_on_their_order() {
        let effects = [(5, 1, 0, 2u8, 7, 8), (5, 2, 0, 2, 7, 8), (6, 1, 1, 3, 0, 0)];
        let sum = |order: &[usize]| {
            let mut digest = Digest::default();
            for &i in order {
                let (time, slot, seq, kind, a, b) = effects[i];
                digest.add(Time(time), Slot(slot), seq, kind, a, b);
            }
            digest.finalize()
        };
        assert_eq!(sum(&[0, 1, 2]), sum(&[2, 0, 1]));
        assert_ne!(sum(&[0, 1]), sum(&[0, 1, 2]));
        let mut other = Digest::default();
        other.add(Time(5), Slot(1), 0, 2, 7, 9);
        let mut same = Digest::default();
        same.add(Time(5), Slot(1), 0, 2, 7, 8);
        assert_ne!(other.finalize(), same.finalize());
    }
}
