//! Batched coordinate updates using SIMD instructions.
//!
//! The operations within an update depend on each other, but updates for different nodes are
//! independent. Each step is therefore computed for several nodes together, one per *lane*, in
//! loops that the compiler can vectorize. A lane performs the same operations as [`Client::update`]
//! in the same order, so the results are bit-identical. Updates that draw random numbers or may
//! produce infinity or NaN fall back to [`Client::update`].

use super::{
    CC, CE, Coordinate, DIMENSIONS, ERROR_MAX, GRAVITY_RHO, HEIGHT_MIN, ZERO_THRESHOLD,
    client::{Client, ClientHistory, WINDOW},
    store::PendingUpdate,
};

/// Number of updates per batch.
pub(super) const LANES: usize = 16;

/// A number for each lane.
type Scalars = [f64; LANES];
/// A vector for each lane, by dimension.
type Vectors = [Scalars; DIMENSIONS];

/// Floats this large have no fractional part, so adding this value to a smaller float rounds it to
/// an integer.
const TWO_POW_52: f64 = (1u64 << 52) as f64;
/// Nanoseconds per second.
const NANOS_PER_SECOND: f64 = 1.0e9;

/// A coordinate for each lane.
#[derive(Clone, Debug, Default)]
struct CoordinateLanes {
    vec: Vectors,
    error: Scalars,
    adjustment: Scalars,
    height: Scalars,
}

impl CoordinateLanes {
    #[inline]
    fn set(&mut self, l: usize, coordinate: &Coordinate) {
        for (row, part) in self.vec.iter_mut().zip(coordinate.vec) {
            row[l] = part;
        }
        self.error[l] = coordinate.error;
        self.adjustment[l] = coordinate.adjustment;
        self.height[l] = coordinate.height;
    }

    #[inline]
    fn get(&self, l: usize) -> Coordinate {
        Coordinate {
            vec: std::array::from_fn(|i| self.vec[i][l]),
            error: self.error[l],
            adjustment: self.adjustment[l],
            height: self.height[l],
        }
    }
}

/// Working state for a batch. Unused lanes compute on stale values, and their results are ignored.
#[derive(Clone, Debug, Default)]
pub(super) struct Lanes {
    /// The coordinates being updated.
    own: CoordinateLanes,
    /// The coordinates of the probed nodes.
    other: CoordinateLanes,
    /// Round-trip times, in nanoseconds before [`Self::vivaldi`] and in seconds after it.
    rtt: Scalars,
    /// The sums of the adjustment samples up to the new one.
    sums: Scalars,
    /// The vectors from `other` to `own`.
    delta: Vectors,
    /// The lengths of the `delta` vectors.
    euclidean: Scalars,
    force: Scalars,
    /// The reciprocal length of each vector along which the force acts.
    scale: Scalars,
    /// The new adjustment samples.
    residual: Scalars,
    /// The longest duration seen in each lane, in nanoseconds.
    longest: Scalars,
}

/// Equivalent of `Coordinate::distance_with` for small, non-negative distances. Returns whole
/// nanoseconds, rounded toward zero.
#[inline]
fn distance(euclidean: f64, heights: [f64; 2], adjustments: [f64; 2]) -> f64 {
    let raw = euclidean + heights[0] + heights[1];
    let adjusted = raw + adjustments[0] + adjustments[1];
    let exact = if adjusted > 0.0 { adjusted } else { raw } * NANOS_PER_SECOND;
    let rounded = exact + TWO_POW_52 - TWO_POW_52;
    rounded - if rounded > exact { 1.0 } else { 0.0 }
}

/// Computes the length of each vector, adding the squares in index order.
#[inline]
fn lengths(vectors: &Vectors, lengths: &mut Scalars) {
    for (l, length) in lengths.iter_mut().enumerate() {
        let mut sum = vectors[0][l] * vectors[0][l];
        for row in &vectors[1..] {
            sum += row[l] * row[l];
        }
        *length = sum.sqrt();
    }
}

#[inline]
fn difference(to: &Vectors, from: &Vectors, delta: &mut Vectors) {
    for ((delta, to), from) in delta.iter_mut().zip(to).zip(from) {
        for l in 0..LANES {
            delta[l] = to[l] - from[l];
        }
    }
}

impl Lanes {
    /// Loads a lane with the coordinate to update and the other node's coordinate.
    #[inline]
    pub(super) fn set(&mut self, l: usize, own: &Client, other: &Coordinate) {
        self.own.set(l, &own.coordinate);
        self.other.set(l, other);
        self.sums[l] = own.prefix_sum;
    }

    /// Sets a lane's filtered round-trip time.
    #[inline]
    pub(super) fn set_rtt(&mut self, l: usize, nanoseconds: u64) {
        self.rtt[l] = nanoseconds as f64;
    }

    /// Applies the `pending` updates, one per lane. Returns `false` without changing any client if
    /// an update must fall back to [`Client::update`].
    pub(super) fn update(
        &mut self,
        clients: &mut [Client],
        histories: &mut [ClientHistory],
        pending: &[PendingUpdate],
    ) -> bool {
        self.vivaldi();
        for (l, PendingUpdate { slot, .. }) in (0..LANES).zip(pending) {
            let slot = *slot as usize;
            self.sums[l] += self.residual[l];
            self.own.adjustment[l] =
                histories[slot].finish_sum(clients[slot].next_sample, self.sums[l]);
        }
        let shortest = self.gravity();
        let is_regular =
            |l: usize| shortest[l] > ZERO_THRESHOLD && self.longest[l] < NANOS_PER_SECOND;
        if !(0..pending.len()).all(is_regular) {
            return false;
        }
        for (l, PendingUpdate { slot, .. }) in (0..LANES).zip(pending) {
            let (client, history) = (&mut clients[*slot as usize], &mut histories[*slot as usize]);
            history.adjustment_samples[client.next_sample as usize] = self.residual[l];
            client.coordinate = self.own.get(l);
            client.advance_sample(self.sums[l]);
        }
        true
    }

    /// Runs the steps up to computing the new adjustment samples (`updateVivaldi`).
    fn vivaldi(&mut self) {
        let Self { own, other, delta, euclidean, force, scale, .. } = self;
        difference(&own.vec, &other.vec, delta);
        lengths(delta, euclidean);
        for l in 0..LANES {
            let heights = [own.height[l], other.height[l]];
            let adjustments = [own.adjustment[l], other.adjustment[l]];
            let estimate = distance(euclidean[l], heights, adjustments);
            let rtt = self.rtt[l];
            self.longest[l] = if estimate < rtt { rtt } else { estimate };
            let (estimate, rtt) = (estimate / NANOS_PER_SECOND, rtt / NANOS_PER_SECOND);
            self.rtt[l] = rtt;
            let bounded_rtt = if rtt < ZERO_THRESHOLD { ZERO_THRESHOLD } else { rtt };
            let wrongness = (estimate - bounded_rtt).abs() / bounded_rtt;
            let total = own.error[l] + other.error[l];
            let weight = own.error[l] / if total < ZERO_THRESHOLD { ZERO_THRESHOLD } else { total };
            let error = CE * weight * wrongness + own.error[l] * (1.0 - CE * weight);
            own.error[l] = if error > ERROR_MAX { ERROR_MAX } else { error };
            force[l] = CC * weight * (bounded_rtt - estimate);
            scale[l] = 1.0 / euclidean[l];
            let height = (heights[0] + heights[1]) * force[l] / euclidean[l] + heights[0];
            own.height[l] = if height < HEIGHT_MIN { HEIGHT_MIN } else { height };
        }
        for (own, delta) in own.vec.iter_mut().zip(&*delta) {
            for l in 0..LANES {
                own[l] += delta[l] * scale[l] * force[l];
            }
        }
        difference(&own.vec, &other.vec, delta);
        lengths(delta, &mut self.residual);
        for l in 0..LANES {
            self.residual[l] = self.rtt[l] - (self.residual[l] + own.height[l] + other.height[l]);
        }
    }

    /// Runs the steps after summing the adjustment samples (`updateAdjustment`, `updateGravity`).
    /// For each lane, returns the length of the shortest vector along which a force acted, or NaN
    /// if the coordinate became invalid.
    fn gravity(&mut self) -> Scalars {
        let Self { own, delta, euclidean, force, scale, .. } = self;
        let mut from_origin = Scalars::default();
        lengths(&own.vec, &mut from_origin);
        let mut check = Scalars::default();
        for l in 0..LANES {
            let adjustment = own.adjustment[l] / (2.0 * WINDOW as f64);
            own.adjustment[l] = adjustment;
            let (origin, height) = (Coordinate::NEW, own.height[l]);
            let heights = [origin.height, height];
            let pull = distance(from_origin[l], heights, [origin.adjustment, adjustment]);
            self.longest[l] = if pull < self.longest[l] { self.longest[l] } else { pull };
            let pull = pull / NANOS_PER_SECOND / GRAVITY_RHO;
            force[l] = -(pull * pull);
            scale[l] = 1.0 / from_origin[l];
            let height = (height + HEIGHT_MIN) * force[l] / from_origin[l] + height;
            own.height[l] = if height < HEIGHT_MIN { HEIGHT_MIN } else { height };
            check[l] = own.error[l] + adjustment + own.height[l];
        }
        *delta = own.vec;
        for (own, delta) in own.vec.iter_mut().zip(&*delta) {
            for l in 0..LANES {
                own[l] += delta[l] * scale[l] * force[l];
                check[l] += own[l].abs();
            }
        }
        // If any term of `check` is infinite or NaN, `check * 0.0` is NaN. The sum cannot overflow
        // for valid coordinates, whose terms are small.
        std::array::from_fn(|l| {
            let shortest =
                if from_origin[l] < euclidean[l] { from_origin[l] } else { euclidean[l] };
            shortest + check[l] * 0.0
        })
    }
}
