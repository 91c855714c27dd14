//! Deterministic random numbers, with a counter-based generator per node and purpose.
//!
//! Each draw is a pure function of (keys, stream, counter). Draws for one purpose therefore never
//! affect another, and a node stores only a four-byte counter per stream. [`rand_chacha`] derives
//! the [`RngKeys`] from the run's seed. All random decisions compare integers, so results are
//! identical across platforms.

use rand_chacha::{
    ChaCha12Rng,
    rand_core::{Rng as _, SeedableRng as _},
};

// The wyhash multipliers.
const P0: u64 = 0xa076_1d64_78bd_642f;
const P1: u64 = 0xe703_7ed1_a0b4_28db;
const P2: u64 = 0x8ebc_6af0_9c88_c6e3;

/// Computes the 128-bit product and XORs its halves (wyhash's mixing step).
#[inline]
pub(crate) const fn folded_multiply(a: u64, b: u64) -> u64 {
    let wide = (a as u128).wrapping_mul(b as u128);
    (wide as u64) ^ ((wide >> 64) as u64)
}

/// The keys shared by all counter-based streams in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RngKeys {
    a: u64,
    b: u64,
}

impl RngKeys {
    /// Derives a run's keys from its seed.
    pub fn new(seed: u64) -> Self {
        let mut rng = chacha(seed, u64::MAX);
        Self { a: rng.next_u64(), b: rng.next_u64() }
    }

    /// Returns draw number `counter` of `stream`.
    #[inline]
    pub const fn draw(self, stream: u64, counter: u64) -> u64 {
        let k = folded_multiply(stream ^ self.a ^ P0, self.b ^ P1);
        let x = folded_multiply(counter ^ k ^ P2, self.a ^ P1);
        folded_multiply(x ^ self.b, k ^ P0)
    }

    /// Returns a generator positioned at the start of `stream`.
    pub const fn stream(self, stream: u64) -> CounterRng {
        CounterRng { keys: self, stream, counter: 0 }
    }
}

/// Creates a ChaCha generator for values drawn once per run, such as the nodes that the timeline
/// selects, the times of its events, and ticker start times.
///
/// `purpose` selects an independent stream for the same seed.
pub fn chacha(seed: u64, purpose: u64) -> ChaCha12Rng {
    let mut rng = ChaCha12Rng::seed_from_u64(seed);
    rng.set_stream(purpose);
    rng
}

/// A source of uniform 64-bit words. The sampling methods are implemented here so that golden test
/// values do not depend on a library version.
pub trait Rng {
    /// Returns a uniform 64-bit word.
    fn word(&mut self) -> u64;

    /// Returns a uniform integer in `0..n`, or 0 if `n` is 0.
    ///
    /// Uses a widening multiplication, which always consumes exactly one draw and has a bias below
    /// 2^-32.
    #[inline]
    fn below(&mut self, n: u32) -> u32 {
        ((u128::from(self.word()) * u128::from(n)) >> 64) as u32
    }

    /// Returns a uniform 64-bit integer in `0..n`, such as a duration, or 0 if `n` is 0.
    #[inline]
    fn below_u64(&mut self, n: u64) -> u64 {
        ((u128::from(self.word()) * u128::from(n)) >> 64) as u64
    }

    /// Shuffles `items` uniformly (Fisher-Yates).
    fn shuffle<T>(&mut self, items: &mut [T]) {
        for i in (1..items.len()).rev() {
            let j = self.below(i as u32 + 1) as usize;
            items.swap(i, j);
        }
    }
}

/// A counter-based generator: a stream and the index of its next draw.
#[derive(Clone, Copy, Debug)]
pub struct CounterRng {
    keys: RngKeys,
    stream: u64,
    counter: u64,
}

impl CounterRng {
    /// Returns the generator positioned at draw number `counter`.
    #[must_use]
    pub const fn with_counter(mut self, counter: u64) -> Self {
        self.counter = counter;
        self
    }

    /// Returns the number of draws so far.
    pub const fn drawn(&self) -> u64 {
        self.counter
    }
}

impl Rng for CounterRng {
    #[inline]
    fn word(&mut self) -> u64 {
        let word = self.keys.draw(self.stream, self.counter);
        self.counter += 1;
        word
    }
}

impl Rng for ChaCha12Rng {
    fn word(&mut self) -> u64 {
        self.next_u64()
    }
}

/// A probability `p`, stored as the integer threshold `p * 2^64`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Probability(u64);

impl Probability {
    /// The probability of an event that never occurs.
    pub const ZERO: Self = Self(0);
    /// The probability of an event that always occurs.
    pub const ONE: Self = Self(u64::MAX);

    /// Creates a probability from a fraction, clamped to the range 0 to 1.
    pub fn from_share(share: f64) -> Self {
        if share >= 1.0 {
            Self::ONE
        } else if share <= 0.0 {
            Self::ZERO
        } else {
            // Exact: scaling by a power of two does not round.
            Self((share * 18_446_744_073_709_551_616.0) as u64)
        }
    }

    /// Returns the threshold, which is the probability times 2^64. `u64::MAX` means always.
    pub const fn bits(self) -> u64 {
        self.0
    }

    /// Creates a probability from a threshold returned by [`Self::bits`].
    pub const fn from_bits(bits: u64) -> Self {
        Self(bits)
    }

    /// Returns the probability as a fraction between 0 and 1, for display.
    pub fn share(self) -> f64 {
        if self == Self::ONE { 1.0 } else { self.0 as f64 / 18_446_744_073_709_551_616.0 }
    }

    /// Returns whether the probability is 0.
    pub const fn is_zero(self) -> bool {
        self.0 == 0
    }

    /// Returns whether the event occurs, given a uniform random word.
    #[inline]
    pub const fn hit(self, word: u64) -> bool {
        word < self.0 || self.0 == u64::MAX
    }

    /// Returns the probability that at least one of two independent events occurs.
    #[must_use]
    pub fn or(self, other: Self) -> Self {
        if self == Self::ONE || other == Self::ONE {
            return Self::ONE;
        }
        let (a, b) = (u128::from(self.0), u128::from(other.0));
        Self((a + b - ((a * b) >> 64)) as u64)
    }

    /// Returns the probability that two independent events both occur.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        match (self, other) {
            (Self::ONE, p) | (p, Self::ONE) => p,
            (Self(a), Self(b)) => Self(((u128::from(a) * u128::from(b)) >> 64) as u64),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probabilities_of_independent_events_combine() {
        let p = |share| Probability::from_share(share);
        assert_eq!(p(0.0).or(p(0.0)), Probability::ZERO);
        assert_eq!(p(0.5).or(p(0.5)), p(0.75));
        assert_eq!(p(1.0).or(p(0.1)), Probability::ONE);
        assert_eq!(p(0.5).and(p(0.5)), p(0.25));
        assert_eq!(p(1.0).and(p(0.1)), p(0.1));
        assert!((p(0.01).or(p(0.02)).share() - 0.0298).abs() < 1e-12);
    }

    #[test]
    fn adjacent_streams_and_counters_give_uncorrelated_words() {
        let keys = RngKeys::new(7);
        let mut flips = 0;
        for stream in 0..64u64 {
            for counter in 0..64u64 {
                flips += (keys.draw(stream, counter) ^ keys.draw(stream, counter + 1)).count_ones();
                flips += (keys.draw(stream, counter) ^ keys.draw(stream + 1, counter)).count_ones();
            }
        }
        let mean = f64::from(flips) / (2.0 * 64.0 * 64.0);
        assert!((mean - 32.0).abs() < 0.2, "{mean} of 64 bits change");
    }

    #[test]
    fn below_is_uniform() {
        let mut rng = RngKeys::new(1).stream(3);
        let mut counts = [0u32; 7];
        for _ in 0..70_000 {
            counts[rng.below(7) as usize] += 1;
        }
        for count in counts {
            assert!((9_600..10_400).contains(&count), "{counts:?}");
        }
    }
}
