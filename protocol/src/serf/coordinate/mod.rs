//! Network coordinates: Vivaldi with height, adjustment and gravity (`coordinate/`; serf 10).
//!
//! Each probe gives a node a round-trip time (RTT), which it uses to adjust its own coordinate. The
//! results are bit-identical to Serf's: the model performs the same IEEE additions,
//! multiplications, divisions and square roots in the same order, without fused operations, and
//! rounds distances to whole nanoseconds. The only difference is that it reuses a vector's
//! magnitude where Serf computes it twice.

mod client;
mod lanes;
mod latency_filter;
mod store;

pub use latency_filter::suits_matrix;
pub use store::{CoordinateRef, CoordinateStore};

use crate::rng::Rng;

/// Number of dimensions in a position.
pub const DIMENSIONS: usize = 8;
/// Number of floats in a coordinate: position, error, adjustment, height.
pub const WORDS: usize = DIMENSIONS + 3;
/// Maximum accepted round-trip time, in nanoseconds.
pub const LONGEST_RTT: i64 = 10_000_000_000;

/// Maximum error, which is also a new coordinate's error (`VivaldiErrorMax`).
const ERROR_MAX: f64 = 1.5;
/// Weight of an observation when updating the error (`VivaldiCE`).
const CE: f64 = 0.25;
/// Weight of an observation when updating the position (`VivaldiCC`).
const CC: f64 = 0.25;
/// Minimum height, in seconds (`HeightMin`).
const HEIGHT_MIN: f64 = 10.0e-6;
/// Scale of the gravity toward the origin, in seconds (`GravityRho`). Larger values weaken the
/// pull.
const GRAVITY_RHO: f64 = 150.0;
/// Distance in seconds below which two positions coincide (`zeroThreshold`). Also the minimum
/// divisor when dividing by a round-trip time or an error.
const ZERO_THRESHOLD: f64 = 1.0e-6;

/// A network coordinate. All fields except `error` are in seconds.
#[derive(Clone, Copy, Debug, PartialEq)]
#[repr(C)]
pub struct Coordinate {
    /// Position (`Vec`).
    pub vec: [f64; DIMENSIONS],
    /// The estimated relative error, from 0 to 1.5.
    pub error: f64,
    /// A correction that is added to all distances.
    pub adjustment: f64,
    /// The latency of the node's own link to the network, which is added to all distances.
    pub height: f64,
}

impl Coordinate {
    /// The coordinate of a new node, which is the origin.
    pub const NEW: Self =
        Self { vec: [0.0; DIMENSIONS], error: ERROR_MAX, adjustment: 0.0, height: HEIGHT_MIN };

    /// Returns the bit patterns of all floats, in order: position, error, adjustment, height.
    pub fn to_words(&self) -> [u64; WORDS] {
        let mut words = [0; WORDS];
        for (word, part) in words.iter_mut().zip(self.vec) {
            *word = part.to_bits();
        }
        words[DIMENSIONS] = self.error.to_bits();
        words[DIMENSIONS + 1] = self.adjustment.to_bits();
        words[DIMENSIONS + 2] = self.height.to_bits();
        words
    }

    /// Returns the estimated round-trip time between two nodes in nanoseconds (`DistanceTo`), or
    /// `i64::MIN` if it is out of range.
    pub fn distance(&self, other: &Self) -> i64 {
        self.distance_with(other, magnitude(&difference(&self.vec, &other.vec)))
    }

    /// Returns whether all floats are finite (`IsValid`).
    fn is_valid(&self) -> bool {
        self.to_words().iter().all(|word| f64::from_bits(*word).is_finite())
    }

    /// Computes [`Self::distance`] from the Euclidean distance between the positions.
    #[inline]
    fn distance_with(&self, other: &Self, euclidean: f64) -> i64 {
        let raw = euclidean + self.height + other.height;
        let adjusted = raw + self.adjustment + other.adjustment;
        nanoseconds(if adjusted > 0.0 { adjusted } else { raw })
    }

    /// Applies a force that pushes this coordinate away from another (`ApplyForce`). `delta` is the
    /// vector from the other coordinate to this one.
    #[inline]
    fn apply_force(&mut self, force: f64, delta: Delta, other_height: f64, rng: &mut impl Rng) {
        let (unit, euclidean) = delta.unit(rng);
        for (part, unit) in self.vec.iter_mut().zip(unit) {
            *part += unit * force;
        }
        if euclidean > ZERO_THRESHOLD {
            let height = (self.height + other_height) * force / euclidean + self.height;
            // `max` would hide a NaN, which must reset the coordinate.
            self.height = if height < HEIGHT_MIN { HEIGHT_MIN } else { height };
        }
    }
}

impl Default for Coordinate {
    fn default() -> Self {
        Self::NEW
    }
}

/// Returns the bytes used by the coordinate and history of a node that has probed `probed` of the
/// cluster's `members`.
pub fn memory(members: u64, probed: u64) -> u64 {
    let node = size_of::<client::Client>() + size_of::<client::ClientHistory>();
    node as u64 + latency_filter::memory(members, probed)
}

/// The error returned when a round-trip time is rejected and the coordinate is left unchanged.
/// Either the RTT exceeds [`LONGEST_RTT`] or the other node's coordinate is no longer stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rejected;

/// A vector with its magnitude.
#[derive(Clone, Copy)]
struct Delta {
    vec: [f64; DIMENSIONS],
    length: f64,
}

impl Delta {
    /// Returns the vector from one position to another.
    #[inline]
    fn between(from: &[f64; DIMENSIONS], to: &[f64; DIMENSIONS]) -> Self {
        let vec = difference(to, from);
        Self { vec, length: magnitude(&vec) }
    }

    /// Returns the unit vector and the magnitude (`unitVectorAt`). If the vector is too short to
    /// have a direction, returns a random unit vector and 0.
    #[inline]
    fn unit(self, rng: &mut impl Rng) -> ([f64; DIMENSIONS], f64) {
        if self.length > ZERO_THRESHOLD {
            let scale = 1.0 / self.length;
            return (self.vec.map(|part| part * scale), self.length);
        }
        (random_unit(rng), 0.0)
    }
}

/// Returns a random unit vector, using eight draws. Falls back to the first axis if all components
/// are close to 0.
#[cold]
fn random_unit(rng: &mut impl Rng) -> [f64; DIMENSIONS] {
    // The upper 53 bits as a fraction, which a float represents exactly.
    let vec = [(); DIMENSIONS].map(|()| (rng.word() >> 11) as f64 / (1u64 << 53) as f64 - 0.5);
    let length = magnitude(&vec);
    if length > ZERO_THRESHOLD {
        let scale = 1.0 / length;
        return vec.map(|part| part * scale);
    }
    let mut axis = [0.0; DIMENSIONS];
    axis[0] = 1.0;
    axis
}

#[inline]
fn difference(a: &[f64; DIMENSIONS], b: &[f64; DIMENSIONS]) -> [f64; DIMENSIONS] {
    std::array::from_fn(|i| a[i] - b[i])
}

/// Returns the length of a vector. Adds the squares in index order, because any other order would
/// round differently.
#[inline]
fn magnitude(vec: &[f64; DIMENSIONS]) -> f64 {
    vec.iter().fold(0.0, |sum, part| sum + part * part).sqrt()
}

/// Converts seconds to whole nanoseconds, rounding toward zero. Returns `i64::MIN` on overflow, as
/// Go does on amd64.
#[inline]
fn nanoseconds(seconds: f64) -> i64 {
    let scaled = seconds * 1.0e9;
    if scaled.abs() < 9_223_372_036_854_775_808.0 { scaled as i64 } else { i64::MIN }
}

/// Converts nanoseconds to seconds like Go's `Duration.Seconds`.
#[inline]
fn seconds(nanoseconds: i64) -> f64 {
    const SECOND: i64 = 1_000_000_000;
    if (0..SECOND).contains(&nanoseconds) {
        return nanoseconds as f64 / 1.0e9;
    }
    (nanoseconds / SECOND) as f64 + (nanoseconds % SECOND) as f64 / 1.0e9
}

#[cfg(test)]
mod tests;
