//! Random numbers: a counter-based generator for each node and purpose, keyed by ChaCha.
//!
//! A draw is a pure function of (keys, stream, counter). So draws for one purpose never change
//! those for another, and a node keeps only a counter of four bytes for each stream.
//! [`rand_chacha`] makes the [`RngKeys`] from the run's seed. All decisions compare integers, so
//! that all platforms decide alike.

use rand_chacha::{
    ChaCha12Rng,
    rand_core::{Rng as _, SeedableRng as _},
};

// Multipliers of wyhash.
const P0: u64 = 0xa076_1d64_78bd_642f;
const P1: u64 = 0xe703_7ed1_a0b4_28db;
const P2: u64 = 0x8ebc_6af0_9c88_c6e3;

/// Multiplies to 128 bits and combines the halves by exclusive or (wyhash's mixing step).
#[inline]
pub(crate) const fn folded_multiply(a: u64, b: u64) -> u64 {
    let wide = (a as u128).wrapping_mul(b as u128);
    (wide as u64) ^ ((wide >> 64) as u64)
}

/// The key of all counter-based streams of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RngKeys {
    a: u64,
    b: u64,
}

impl RngKeys {
    /// The keys of a run, from its seed.
    pub fn new(seed: u64) -> Self {
        let mut rng = chacha(seed, u64::MAX);
        Self { a: rng.next_u64(), b: rng.next_u64() }
    }

    /// The draw number `counter` of the stream `stream`.
    #[inline]
    pub const fn draw(self, stream: u64, counter: u64) -> u64 {
        let k = folded_multiply(stream ^ self.a ^ P0, self.b ^ P1);
        let x = folded_multiply(counter ^ k ^ P2, self.a ^ P1);
        folded_multiply(x ^ self.b, k ^ P0)
    }

    /// The generator of a stream, before its first draw.
    pub const fn stream(self, stream: u64) -> CounterRng {
        CounterRng { keys: self, stream, counter: 0 }
    }
}

/// A ChaCha generator for what is drawn once for a run: which nodes the timeline selects, when its
/// entries happen, when tickers start.
///
/// `purpose` selects an independent stream of the same seed.
pub fn chacha(seed: u64, purpose: u64) -> ChaCha12Rng {
    let mut rng = ChaCha12Rng::seed_from_u64(seed);
    rng.set_stream(purpose);
    rng
}

/// A source of uniform 64-bit words. What is sampled from them is written here, so that the golden
/// values of tests do not depend on a library's version.
pub trait Rng {
    /// A uniform 64-bit word.
    fn word(&mut self) -> u64;

    /// A uniform integer in `0..n` by widening multiplication; 0 when `n` is 0.
    ///
    /// It always takes one draw, at the price of a bias below 2^-32.
    #[inline]
    fn below(&mut self, n: u32) -> u32 {
        ((u128::from(self.word()) * u128::from(n)) >> 64) as u32
    }

    /// The same for 64 bits, as durations need: a uniform integer in `0..n`; 0 when `n` is 0.
    #[inline]
    fn below_u64(&mut self, n: u64) -> u64 {
        ((u128::from(self.word()) * u128::from(n)) >> 64) as u64
    }

    /// Shuffles uniformly (Fisher and Yates).
    fn shuffle<T>(&mut self, items: &mut [T]) {
        for i in (1..items.len()).rev() {
            let j = self.below(i as u32 + 1) as usize;
            items.swap(i, j);
        }
    }
}

/// A counter-based generator: one stream, and the number of its next draw.
#[derive(Clone, Copy, Debug)]
pub struct CounterRng {
    keys: RngKeys,
    stream: u64,
    counter: u64,
}

impl CounterRng {
    /// The same stream from the draw number `counter` on.
    #[must_use]
    pub const fn with_counter(mut self, counter: u64) -> Self {
        self.counter = counter;
        self
    }

    /// The number of draws so far.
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

/// A probability `p` as an integer threshold: true for `p * 2^64` of all 64-bit words.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Probability(u64);

impl Probability {
    /// Never.
    pub const ZERO: Self = Self(0);
    /// Always.
    pub const ONE: Self = Self(u64::MAX);

    /// From a fraction between 0 and 1; values outside are clamped.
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

    /// The threshold: the probability times 2^64; all ones mean always.
    pub const fn bits(self) -> u64 {
        self.0
    }

    /// From a threshold, as [`Self::bits`] gives it.
    pub const fn from_bits(bits: u64) -> Self {
        Self(bits)
    }

    /// The probability as a fraction between 0 and 1, for display.
    pub fn share(self) -> f64 {
        if self == Self::ONE { 1.0 } else { self.0 as f64 / 18_446_744_073_709_551_616.0 }
    }

    /// Whether it is never true.
    pub const fn is_zero(self) -> bool {
        self.0 == 0
    }

    /// Whether the event happens, by one uniform word.
    #[inline]
    pub const fn hit(self, word: u64) -> bool {
        word < self.0 || self.0 == u64::MAX
    }

    /// The probability that at least one of two independent events happens.
    #[must_use]
    pub fn or(self, other: Self) -> Self {
        if self == Self::ONE || other == Self::ONE {
            return Self::ONE;
        }
        let (a, b) = (u128::from(self.0), u128::from(other.0));
        Self((a + b - ((a * b) >> 64)) as u64)
    }

    /// The probability that both of two independent events happen.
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
    fn words_of_neighbouring_streams_and_counters_are_unrelated() {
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
