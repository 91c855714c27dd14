//! A node's network coordinate, and its update from a measured round-trip time
//! (`coordinate/client.go: Update`; serf 10.3).

use super::{
    CC, CE, Coordinate, Delta, ERROR_MAX, GRAVITY_RHO, HEIGHT_MIN, ZERO_THRESHOLD, difference,
    magnitude, seconds,
};
use crate::rng::Rng;

/// Number of samples that the adjustment averages over (`AdjustmentWindowSize`).
pub(super) const WINDOW: usize = 20;

/// A node's coordinate and the state that every update reads. Occupies two cache lines.
#[derive(Clone, Copy, Debug, Default)]
#[repr(C, align(64))]
pub(super) struct Client {
    pub(super) coordinate: Coordinate,
    /// The sum of the adjustment samples before `next_sample`, added in index order.
    pub(super) prefix_sum: f64,
    /// Index of the adjustment sample that is replaced next.
    pub(super) next_sample: u32,
    /// Distinguishes this node's random stream from those of other nodes.
    pub(super) rng_stream: u32,
    /// Number of values drawn from the random stream.
    pub(super) draws: u32,
    /// Number of times the coordinate became invalid and was reset.
    pub(super) resets: u32,
}

/// A node's adjustment samples. Occupies three cache lines.
#[derive(Clone, Debug, Default)]
#[repr(C, align(64))]
pub(super) struct ClientHistory {
    /// Measured RTT minus the unadjusted estimate, in seconds. Unused samples are 0.
    pub(super) adjustment_samples: [f64; WINDOW],
}

const _: () = assert!(size_of::<Client>() == 2 * 64 && size_of::<ClientHistory>() == 3 * 64);

impl ClientHistory {
    /// Returns the sum of all samples in index order, given the `sum` up to and including `index`.
    #[inline]
    pub(super) fn finish_sum(&self, index: u32, sum: f64) -> f64 {
        self.adjustment_samples[index as usize + 1..].iter().fold(sum, |sum, sample| sum + sample)
    }
}

impl Client {
    /// Advances to the next sample, given the `sum` up to and including the current one.
    #[inline]
    pub(super) fn advance_sample(&mut self, sum: f64) {
        let wraps = self.next_sample as usize + 1 == WINDOW;
        (self.next_sample, self.prefix_sum) =
            if wraps { (0, 0.0) } else { (self.next_sample + 1, sum) };
    }

    /// Updates the coordinate with a filtered round-trip time of `rtt` seconds to the node at
    /// `other`. Returns the RTT estimate from before the update, in nanoseconds.
    pub(super) fn update(
        &mut self,
        history: &mut ClientHistory,
        other: &Coordinate,
        rtt: f64,
        rng: &mut impl Rng,
    ) -> i64 {
        let own = &mut self.coordinate;
        // Vivaldi (`updateVivaldi`). Clamp with comparisons so that NaN propagates.
        let delta = Delta::between(&other.vec, &own.vec);
        let estimate = own.distance_with(other, delta.length);
        let distance = seconds(estimate);
        let bounded_rtt = if rtt < ZERO_THRESHOLD { ZERO_THRESHOLD } else { rtt };
        let wrongness = (distance - bounded_rtt).abs() / bounded_rtt;
        let total = own.error + other.error;
        let weight = own.error / if total < ZERO_THRESHOLD { ZERO_THRESHOLD } else { total };
        let error = CE * weight * wrongness + own.error * (1.0 - CE * weight);
        own.error = if error > ERROR_MAX { ERROR_MAX } else { error };
        own.apply_force(CC * weight * (bounded_rtt - distance), delta, other.height, rng);

        // Adjustment (`updateAdjustment`).
        let euclidean = magnitude(&difference(&own.vec, &other.vec));
        let residual = rtt - (euclidean + own.height + other.height);
        history.adjustment_samples[self.next_sample as usize] = residual;
        let sum = self.prefix_sum + residual;
        own.adjustment = history.finish_sum(self.next_sample, sum) / (2.0 * WINDOW as f64);

        // Gravity (`updateGravity`).
        let delta = Delta { vec: own.vec, length: magnitude(&own.vec) };
        let pull = seconds(Coordinate::NEW.distance_with(own, delta.length)) / GRAVITY_RHO;
        own.apply_force(-(pull * pull), delta, HEIGHT_MIN, rng);

        // A reset keeps the adjustment samples, so an invalid sample resets the coordinate on every
        // update until it is replaced.
        if !own.is_valid() {
            *own = Coordinate::NEW;
            self.resets += 1;
        }
        self.advance_sample(sum);
        estimate
    }
}
