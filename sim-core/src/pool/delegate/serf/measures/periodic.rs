//! Periodic samples of all Serf nodes: Lamport clock skew, queue depths, coordinate errors and
//! cumulative problem counters. Samples are taken every simulated second, or less often in long
//! runs.

use wavetank_protocol::{
    Nanos, Time,
    prefetch::prefetch,
    serf::{coordinate::Coordinate, lamport::LTime},
};

use crate::{
    Slot,
    metrics::{self, Metric},
    observe::{
        levels::{SlotLevels, gauge},
        slot_bits::SlotBits,
    },
    outcome::{Curve, Gauge},
};

/// Maximum number of nodes whose coordinates are sampled.
const MAX_COORDINATES: usize = 128;
/// Maximum number of node pairs whose estimated round-trip times are checked.
const MAX_PAIRS: usize = 256;
/// Maximum number of points in a curve.
const MAX_POINTS: usize = 480;

const CLOCKS: [&Metric; 3] =
    [&metrics::CLOCK_MEMBER_SKEW, &metrics::CLOCK_EVENT_SKEW, &metrics::CLOCK_QUERY_SKEW];
/// The mean depth metric, maximum depth metric and curve name for each queue in `QueueName::ALL`.
const QUEUES: [(&Metric, &Metric, &str); 3] = [
    (&metrics::QUEUE_INTENT_DEPTH, &metrics::QUEUE_INTENT_DEPTH_MAX, "queue.intent"),
    (&metrics::QUEUE_QUERY_DEPTH, &metrics::QUEUE_QUERY_DEPTH_MAX, "queue.query"),
    (&metrics::QUEUE_EVENT_DEPTH, &metrics::QUEUE_EVENT_DEPTH_MAX, "queue.event"),
];
/// Counters whose cumulative values are included in each sample.
const SAMPLED_COUNTERS: [&Metric; 3] =
    [&metrics::MEMBER_FLAP, &metrics::LEFT_AS_FAILED, &metrics::QUEUE_PRUNED];

/// One periodic sample.
#[derive(Clone, Copy, Debug)]
struct PeriodicSample {
    time: Time,
    /// The range (maximum minus minimum) of each Lamport clock across nodes.
    skew: [u64; 3],
    /// The maximum depth of each queue.
    depths: [u32; 3],
    /// The values of [`SAMPLED_COUNTERS`].
    counts: [u64; 3],
    /// Median and 90th percentile of the coordinates' relative errors.
    error: Option<[f64; 2]>,
}

impl PeriodicSample {
    /// Merges two samples, keeping the maximum of each value and the later sample's time and
    /// counts.
    fn merge(self, later: Self) -> Self {
        let error = match (self.error, later.error) {
            (Some(a), Some(b)) => Some([a[0].max(b[0]), a[1].max(b[1])]),
            (a, b) => a.or(b),
        };
        Self {
            time: later.time,
            skew: [0, 1, 2].map(|i| self.skew[i].max(later.skew[i])),
            depths: [0, 1, 2].map(|i| self.depths[i].max(later.depths[i])),
            counts: later.counts,
            error,
        }
    }
}

/// All periodic samples in a run.
#[derive(Debug)]
pub struct PeriodicSamples {
    /// The depth of each queue on every node.
    depths: [SlotLevels; 3],
    /// The maximum depth of each queue since the last sample.
    max_depths: [u32; 3],
    /// The clocks of each slot.
    clocks: Vec<[LTime; 3]>,
    /// Slots with a running Serf node.
    running: SlotBits,
    /// Whether a clock or the set of running nodes has changed since the last sample.
    is_skew_outdated: bool,
    /// The skew in the last sample.
    latest_skew: [u64; 3],
    skew: [Gauge; 3],
    samples: Vec<PeriodicSample>,
    /// The coordinates in the last sample, with their slots.
    coordinates: Vec<(Slot, Coordinate)>,
    /// The relative coordinate error for each compared pair.
    errors: Vec<f64>,
}

impl PeriodicSamples {
    /// Creates an empty sample set for a run of the given duration.
    pub fn new(slots: usize, duration: Nanos) -> Self {
        Self {
            depths: [(); 3].map(|()| SlotLevels::new(slots, duration)),
            max_depths: [0; 3],
            clocks: vec![[0; 3]; slots],
            running: SlotBits::new(slots),
            is_skew_outdated: false,
            latest_skew: [0; 3],
            skew: CLOCKS.map(Gauge::new),
            samples: Vec::with_capacity(MAX_POINTS),
            coordinates: Vec::with_capacity(slots.min(MAX_COORDINATES)),
            errors: Vec::with_capacity(MAX_PAIRS),
        }
    }

    /// Prefetches the memory that [`Self::update`] reads.
    #[inline]
    pub fn prefetch(&self, slot: Slot) {
        self.depths.iter().for_each(|depths| depths.prefetch(slot));
        prefetch(&self.clocks, slot.index(), 1);
    }

    /// Updates a node's queue depths (in `QueueName::ALL` order) and Lamport clocks.
    #[inline]
    pub fn update(&mut self, slot: Slot, now: Time, depths: [u32; 3], clocks: [LTime; 3]) {
        self.set_depths(slot, now, depths);
        let slot_clocks = &mut self.clocks[slot.index()];
        if *slot_clocks != clocks || !self.running.contains(slot) {
            *slot_clocks = clocks;
            self.running.insert(slot);
            self.is_skew_outdated = true;
        }
    }

    #[inline]
    fn set_depths(&mut self, slot: Slot, now: Time, depths: [u32; 3]) {
        let queues = self.depths.iter_mut().zip(&mut self.max_depths);
        for ((queue, greatest), depth) in queues.zip(depths) {
            if queue.get(slot) != depth {
                queue.set(slot, depth, now);
                *greatest = depth.max(*greatest);
            }
        }
    }

    /// Returns the total number of queued messages across all nodes.
    pub fn queued(&self) -> u64 {
        self.depths.iter().map(SlotLevels::sum).sum()
    }

    /// Samples all running nodes. `counts` holds the values of [`SAMPLED_COUNTERS`], `coordinate`
    /// returns a slot's coordinate, and `true_round_trip` returns the round-trip time between two
    /// slots.
    pub fn sample(
        &mut self,
        now: Time,
        counts: [u64; 3],
        coordinate: &dyn Fn(Slot) -> Option<Coordinate>,
        true_round_trip: impl Fn(Slot, Slot) -> Nanos,
    ) {
        if std::mem::take(&mut self.is_skew_outdated) {
            let mut ranges = [(LTime::MAX, 0); 3];
            for slot in self.running.iter() {
                for (range, clock) in ranges.iter_mut().zip(self.clocks[slot.index()]) {
                    *range = (range.0.min(clock), range.1.max(clock));
                }
            }
            self.latest_skew = ranges.map(|(least, greatest)| greatest.saturating_sub(least));
        }
        let mut depths = std::mem::take(&mut self.max_depths);
        for (greatest, queue) in depths.iter_mut().zip(&self.depths) {
            *greatest = queue.max().max(*greatest);
        }
        let skew = self.latest_skew;
        self.coordinates.clear();
        let stride = (self.running.len() as usize).div_ceil(MAX_COORDINATES).max(1);
        let some = self.running.iter().step_by(stride);
        self.coordinates.extend(some.filter_map(|slot| Some((slot, coordinate(slot)?))));
        let error = self.coordinate_errors(true_round_trip);
        for (gauge, skew) in self.skew.iter_mut().zip(skew) {
            gauge.add(skew as f64);
        }
        self.samples.push(PeriodicSample { time: now, skew, depths, counts, error });
    }

    /// Returns the median and 90th percentile of the relative error in estimated round-trip times,
    /// over at most [`MAX_PAIRS`] pairs.
    fn coordinate_errors(
        &mut self,
        true_round_trip: impl Fn(Slot, Slot) -> Nanos,
    ) -> Option<[f64; 2]> {
        let n = self.coordinates.len();
        self.errors.clear();
        if n < 2 {
            return None;
        }
        let wanted = (n * (n - 1) / 2).min(MAX_PAIRS);
        for k in 0..wanted {
            // Use all pairs if there are few. Otherwise, spread the pairs evenly over the slots, at
            // increasing distances.
            let (i, distance) = if wanted < MAX_PAIRS {
                (k % n, 1 + k / n)
            } else {
                (k * n / MAX_PAIRS, 1 + k % (n - 1))
            };
            let ((a, from), (b, to)) = (self.coordinates[i], self.coordinates[(i + distance) % n]);
            let truth = true_round_trip(a, b) as f64;
            let estimate = from.distance(&to) as f64;
            self.errors.push((estimate - truth).abs() / truth);
        }
        self.errors.sort_unstable_by(f64::total_cmp);
        let percentile = |p: usize| self.errors[((self.errors.len() - 1) * p).div_ceil(100)];
        Some([percentile(50), percentile(90)])
    }

    /// Records that the node on a slot has stopped.
    pub fn stopped(&mut self, slot: Slot, now: Time) {
        self.set_depths(slot, now, [0; 3]);
        self.is_skew_outdated |= self.running.remove(slot);
    }

    /// Returns the gauges in catalog order. Queue gauges have one value per node, weighted by
    /// `uptime`. The other gauges have one value per sample or pair.
    pub fn gauges(&self, end: Time, uptime: impl Fn(Slot) -> Nanos + Copy) -> Vec<Gauge> {
        let mut gauges = Vec::new();
        for i in [0, 2, 1] {
            gauges.push(gauge(QUEUES[i].0, self.depths[i].means(end, uptime)));
            gauges.push(gauge(QUEUES[i].1, self.depths[i].maxima(uptime)));
        }
        gauges.extend(self.skew);
        if !self.errors.is_empty() {
            // All pairs have equal weight.
            gauges.push(gauge(
                &metrics::COORDINATE_ERROR,
                self.errors.iter().map(|error| (*error, 1)),
            ));
        }
        gauges
    }

    /// Returns the curves. With more than [`MAX_POINTS`] samples, each point is the maximum of
    /// several samples.
    pub fn curves(&self) -> Vec<Curve> {
        let samples_per_point = self.samples.len().div_ceil(MAX_POINTS).next_power_of_two();
        let greatest =
            |samples: &[PeriodicSample]| samples.iter().copied().reduce(PeriodicSample::merge);
        let points: Vec<PeriodicSample> =
            self.samples.chunks(samples_per_point).filter_map(greatest).collect();
        let curve = |curve: &'static str, value: &dyn Fn(&PeriodicSample) -> Option<f64>| {
            let points = points.iter().filter_map(|p| Some((p.time.since_start(), value(p)?)));
            Curve { curve, points: points.collect(), ..Curve::default() }
        };
        let mut curves = Vec::new();
        for i in [0, 2, 1] {
            curves.push(curve(QUEUES[i].2, &|p| Some(f64::from(p.depths[i]))));
        }
        for (i, clock) in CLOCKS.into_iter().enumerate() {
            curves.push(curve(clock.name, &|p| Some(p.skew[i] as f64)));
        }
        for (i, count) in SAMPLED_COUNTERS.into_iter().enumerate() {
            let mut curve = curve(count.name, &|p| Some(p.counts[i] as f64));
            // A count is constant for most of a run.
            curve.points.dedup_by_key(|p| p.1);
            curves.push(curve);
        }
        if points.iter().any(|p| p.error.is_some()) {
            curves.push(curve(metrics::COORDINATE_ERROR.name, &|p| p.error.map(|e| e[0])));
            curves.push(curve("coordinate.error.p90", &|p| p.error.map(|e| e[1])));
        }
        curves
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns coordinates that share one position, so their distances depend only on their
    /// heights.
    fn coordinates(heights: &'static [f64]) -> impl Fn(Slot) -> Option<Coordinate> {
        |slot| {
            let height = heights.get(slot.index()).copied().filter(|height| *height > 0.0)?;
            Some(Coordinate { height, ..Coordinate::NEW })
        }
    }

    #[test]
    fn coordinate_errors_include_only_running_nodes() {
        let mut samples = PeriodicSamples::new(700, 1000);
        Slot::all(2).for_each(|slot| samples.update(slot, Time::ZERO, [0; 3], [1; 3]));
        samples.sample(Time::ZERO, [0; 3], &coordinates(&[0.001, 0.001]), |_, _| 2_000_000);
        assert_eq!(samples.errors, [0.0]);
    }

    #[test]
    fn each_point_of_a_long_run_is_the_maximum_of_several_samples() {
        let mut samples = PeriodicSamples::new(1, 1000);
        for i in 1..=1000 {
            samples.update(Slot(0), Time(i), [u32::from(i == 501), 0, 0], [i, 1, 1]);
            samples.sample(Time(i), [i / 400, 0, 0], &coordinates(&[]), |_, _| 1);
        }
        let curve = samples.curves().remove(0).points;
        assert!(curve.len() <= MAX_POINTS, "{}", curve.len());
        assert_eq!(curve.iter().filter(|p| p.1 == 1.0).count(), 1);
        assert_eq!(curve.last().expect("the curve has a point").0, 1000);
        assert!(curve.windows(2).all(|w| w[0].0 < w[1].0));
        let flaps = samples
            .curves()
            .into_iter()
            .find(|c| c.curve == "member.flap")
            .expect("the curve exists");
        assert_eq!(flaps.points.iter().map(|p| p.1).collect::<Vec<_>>(), [0.0, 1.0, 2.0]);
    }

    #[test]
    fn a_sample_has_clock_skews_queue_depths_and_coordinate_errors() {
        let mut samples = PeriodicSamples::new(4, 3000);
        let clocks = |member| [member, 1, 1];
        samples.update(Slot(1), Time(500), [9, 0, 0], clocks(4));
        samples.update(Slot(1), Time(700), [2, 0, 0], clocks(4));
        samples.update(Slot(0), Time(700), [0; 3], clocks(7));
        samples.update(Slot(3), Time(700), [0; 3], clocks(5));
        samples.sample(Time(1000), [0; 3], &coordinates(&[0.0005, 0.0005, 0.0, 0.0010]), |_, _| {
            2_000_000
        });
        samples.update(Slot(1), Time(1500), [2, 0, 0], clocks(7));
        samples.stopped(Slot(3), Time(1600));
        samples.sample(Time(2000), [0; 3], &coordinates(&[0.001, 0.001]), |_, _| 2_000_000);
        samples.update(Slot(1), Time(2000), [0; 3], clocks(8));
        samples.sample(Time(3000), [0; 3], &coordinates(&[0.001]), |_, _| 2_000_000);
        let curve = |name: &str| {
            let curves = samples.curves();
            curves.into_iter().find(|c| c.curve == name).expect("the curve exists").points
        };
        assert_eq!(curve("clock.member.skew"), [(1000, 3.0), (2000, 0.0), (3000, 1.0)]);
        // A message that stays queued appears in every sample.
        assert_eq!(curve("queue.intent"), [(1000, 9.0), (2000, 2.0), (3000, 0.0)]);
        // The estimate is 1ms, or 1.5ms for pairs with the third node. The true RTT is 2ms.
        assert_eq!(curve("coordinate.error"), [(1000, 0.25), (2000, 0.0)]);
        assert_eq!(curve("coordinate.error.p90"), [(1000, 0.5), (2000, 0.0)]);
    }
}
