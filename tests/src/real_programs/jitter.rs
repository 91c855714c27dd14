//! Non-reproducible random delays for runs with real processes.

/// A random generator for delays.
#[derive(Debug)]
pub struct Jitter(u64);

impl Jitter {
    /// Creates a generator seeded from the clock.
    pub fn from_clock() -> Self {
        let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
        Self(now.map_or(1, |d| d.as_nanos() as u64 | 1))
    }

    /// Returns a uniformly distributed value from 0 to `most`.
    pub fn up_to(&mut self, most: u64) -> f64 {
        // Steele's SplitMix.
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^= z >> 31;
        (z >> 11) as f64 / (1u64 << 53) as f64 * most as f64
    }
}
