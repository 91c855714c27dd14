//! Tracks values that change over time (bandwidth, queue lengths, health scores and record counts),
//! as per-node means and as curves with a fixed number of bins.

use wavetank_protocol::{Nanos, Time, member::Status, prefetch::prefetch, time::SECOND};

use super::{peaks::Peaks, process_table::ProcessTable};
use crate::{
    Slot,
    host::Traffic,
    metrics::{self, Metric},
    outcome::{Curve, Gauge},
    plan::Plan,
};

/// Number of bins in a whole-run curve.
const BINS: u64 = 240;

/// Runs longer than 2^46 ns use a coarser time unit for integrals, so that they fit in 64 bits.
const EXACT_TIME_BITS: u32 = 46;

/// A per-slot value over time, such as queue length.
#[derive(Debug, Default)]
pub struct SlotLevels {
    /// Each slot's time integral, current level and maximum level.
    ///
    /// The integral is stored as the negated sum of each change times its timestamp. Adding the
    /// final level times the end time completes it (modulo 2^64), so the time of the last change is
    /// not needed. Plain tuples are used because a zeroed vector consumes memory only where it is
    /// written, and most nodes in a large cluster stay at 0.
    slots: Vec<(u64, u32, u32)>,
    /// Sum of all current levels.
    sum: u64,
    /// Times are shifted right by this many bits in the integrals.
    time_shift: u32,
}

impl SlotLevels {
    /// Creates the levels for a run of the given duration, all initialized to 0.
    pub fn new(slots: usize, duration: Nanos) -> Self {
        let time_bits = u64::BITS - duration.leading_zeros();
        let time_shift = time_bits.saturating_sub(EXACT_TIME_BITS);
        Self { slots: vec![(0, 0, 0); slots], sum: 0, time_shift }
    }

    /// Returns a slot's current level.
    #[inline]
    pub fn get(&self, slot: Slot) -> u32 {
        self.slots[slot.index()].1
    }

    /// Prefetches a slot's level.
    #[inline]
    pub fn prefetch(&self, slot: Slot) {
        prefetch(&self.slots, slot.index(), 1);
    }

    /// Returns the sum of all current levels.
    pub fn sum(&self) -> u64 {
        self.sum
    }

    /// Returns the highest current level.
    pub fn max(&self) -> u32 {
        if self.sum == 0 {
            return 0;
        }
        self.slots.iter().map(|slot| slot.1).max().unwrap_or(0)
    }

    /// Sets a slot's level as of `now`.
    #[inline]
    pub fn set(&mut self, slot: Slot, level: u32, now: Time) {
        let (integral, present, greatest) = &mut self.slots[slot.index()];
        let rise = u64::from(level).wrapping_sub(u64::from(*present));
        self.sum = self.sum.wrapping_add(rise);
        *integral = integral.wrapping_sub(rise.wrapping_mul(now.0 >> self.time_shift));
        *present = level;
        *greatest = level.max(*greatest);
    }

    /// Returns the mean level and uptime of each slot that ran.
    pub fn means(
        &self,
        end: Time,
        uptime: impl Fn(Slot) -> Nanos,
    ) -> impl Iterator<Item = (f64, Nanos)> {
        let (end, unit) = (end.0 >> self.time_shift, (1u64 << self.time_shift) as f64);
        (0..).map(Slot).zip(&self.slots).filter_map(move |(slot, &(integral, level, _))| {
            let integral = integral.wrapping_add(u64::from(level).wrapping_mul(end));
            let time = uptime(slot);
            (time > 0).then(|| (integral as f64 * unit / time as f64, time))
        })
    }

    /// Returns the maximum level and uptime of each slot that ran.
    pub fn maxima(&self, uptime: impl Fn(Slot) -> Nanos) -> impl Iterator<Item = (f64, Nanos)> {
        let slots = (0..).map(Slot).zip(&self.slots);
        slots
            .map(move |(slot, &(.., greatest))| (f64::from(greatest), uptime(slot)))
            .filter(|l| l.1 > 0)
    }
}

/// The cluster-wide curves: bandwidth, record counts, queue depths and health scores.
const CURVES: [&str; 11] = [
    "bandwidth.probe",
    "bandwidth.gossip",
    "bandwidth.pushpull",
    "bandwidth.stream_ping",
    "alive",
    "suspect",
    "dead",
    "queue.depth",
    "queue.depth.max",
    "health.score",
    "health.score.max",
];

/// A run's time-varying values. Delegate queues are tracked separately by their `Measures`.
#[derive(Debug, Default)]
pub struct Levels {
    /// Duration of a bin.
    bin: Nanos,
    /// End of the current bin.
    bin_end: Time,
    /// The earlier of the ends of the current bin and the current second.
    next_end: Time,
    peaks: Peaks,
    /// The values of all curves, for each closed bin.
    points: Vec<[f64; CURVES.len()]>,
    /// Bytes sent in the current bin, by traffic category.
    bytes: [u64; 4],
    /// The running processes.
    pub processes: ProcessTable,
    /// Each slot's uptime. Set at the end of the run.
    uptime: Vec<Nanos>,
    queues: SlotLevels,
    /// Maximum queue length in the current bin.
    max_depth: u32,
    health_scores: SlotLevels,
    /// Maximum health score in the current bin.
    max_health: u32,
    /// Number of records by status: alive, suspect, dead or left.
    records: [i64; 3],
    /// The maximum of each record count in the current bin.
    max_records: [i64; 3],
}

impl Levels {
    /// Creates the levels for a run of a plan.
    pub fn new(plan: &Plan, slots: u32) -> Self {
        let bin = (plan.duration.div_ceil(BINS)).max(SECOND / 1000);
        Self {
            bin,
            bin_end: Time(bin),
            points: Vec::with_capacity(BINS as usize + 1),
            processes: ProcessTable::new(slots),
            queues: SlotLevels::new(slots as usize, plan.duration),
            health_scores: SlotLevels::new(slots as usize, plan.duration),
            ..Self::default()
        }
    }

    /// Closes the bins and the second that have ended.
    #[inline]
    pub fn close_bins_until(&mut self, now: Time) {
        if now >= self.next_end {
            self.close_ended(now);
        }
    }

    #[cold]
    fn close_ended(&mut self, now: Time) {
        while now >= self.bin_end {
            self.close_bin();
        }
        if now >= self.peaks.end {
            self.peaks.close_second(now, self.processes.running().len());
        }
        self.next_end = self.bin_end.min(self.peaks.end);
    }

    fn close_bin(&mut self) {
        let running = f64::from(self.processes.running().len().max(1));
        let seconds = self.bin as f64 / SECOND as f64;
        let [probe, gossip, push_pull, ping] = self.bytes.map(|bytes| bytes as f64 / seconds);
        let alive = self.records[0] as f64;
        let [_, suspect, dead] = self.max_records.map(|count| count as f64);
        let (depth, max_depth) = (self.queues.sum() as f64 / running, f64::from(self.max_depth));
        let (health, max_health) =
            (self.health_scores.sum() as f64 / running, f64::from(self.max_health));
        self.points.push([
            probe, gossip, push_pull, ping, alive, suspect, dead, depth, max_depth, health,
            max_health,
        ]);
        self.bytes = [0; 4];
        // The next bin's maximums start from the current values.
        self.max_depth = self.queues.max();
        self.max_health = self.health_scores.max();
        self.max_records = self.records;
        self.bin_end += self.bin;
    }

    /// Records sent bytes.
    #[inline]
    pub fn record_sent(&mut self, now: Time, traffic: Traffic, bytes: u64) {
        self.close_bins_until(now);
        self.bytes[traffic as usize] += bytes;
        self.peaks.bytes += bytes;
    }

    /// Records a sent packet and its bytes.
    #[inline]
    pub fn record_packet(&mut self, now: Time, traffic: Traffic, bytes: u64) {
        self.record_sent(now, traffic, bytes);
        self.peaks.packets += 1;
    }

    /// Hints that the queue of a slot will change soon.
    #[inline]
    pub fn prefetch(&self, slot: Slot) {
        self.queues.prefetch(slot);
    }

    /// Returns the total number of queued broadcasts across all nodes.
    pub fn queued(&self) -> u64 {
        self.queues.sum()
    }

    /// Records a change in a node's broadcast queue length.
    #[inline]
    pub fn queue_changed(&mut self, slot: Slot, now: Time, depth: u32) {
        self.close_bins_until(now);
        self.max_depth = self.max_depth.max(depth);
        self.queues.set(slot, depth, now);
    }

    /// Records a change in a node's health score.
    pub fn health_changed(&mut self, slot: Slot, now: Time, score: u32) {
        self.close_bins_until(now);
        self.max_health = self.max_health.max(score);
        self.health_scores.set(slot, score, now);
    }

    /// Records that a process started.
    pub fn started(&mut self, slot: Slot, now: Time) {
        self.close_bins_until(now);
        self.processes.started(slot, now);
        self.peaks.started(self.processes.running().len());
    }

    /// Records that a process stopped. Returns `true` if it had not called leave.
    pub fn stopped(&mut self, slot: Slot, now: Time) -> bool {
        self.health_changed(slot, now, 0);
        self.processes.stopped(slot, now)
    }

    /// Records a status change in a member record. `None` means the record does not exist.
    pub fn status_changed(&mut self, now: Time, old: Option<Status>, new: Option<Status>) {
        self.close_bins_until(now);
        for (status, by) in [(old, -1), (new, 1)] {
            match status {
                Some(Status::Alive) => self.records[0] += by,
                Some(Status::Suspect) => self.records[1] += by,
                Some(Status::Dead | Status::Left) => self.records[2] += by,
                None => {}
            }
        }
        for (most, count) in self.max_records.iter_mut().zip(self.records) {
            *most = count.max(*most);
        }
    }

    /// Initializes the record counts for a converged cluster of `members` members.
    pub fn start_converged(&mut self, members: usize) {
        self.records[0] += members.pow(2) as i64;
    }

    /// Finalizes all levels and returns the total uptime of all slots.
    pub fn finish(&mut self, end: Time) -> u128 {
        self.close_bins_until(end);
        if self.bin_end - self.bin < end {
            self.close_bin();
        }
        self.peaks.close_second(end, 0);
        self.uptime = self.processes.finish(end);
        self.uptime.iter().copied().map(u128::from).sum()
    }

    /// Returns a slot's uptime. Available only at the end of the run.
    pub fn uptime(&self, slot: Slot) -> Nanos {
        self.uptime[slot.index()]
    }

    /// Returns the gauges for peak traffic, health scores and queue lengths.
    pub fn gauges(&self, end: Time) -> [Gauge; 5] {
        let uptime = |slot| self.uptime(slot);
        let [bandwidth, packets] = self.peaks.gauges();
        [
            bandwidth,
            packets,
            gauge(&metrics::HEALTH_SCORE, self.health_scores.means(end, uptime)),
            gauge(&metrics::QUEUE_DEPTH, self.queues.means(end, uptime)),
            gauge(&metrics::QUEUE_DEPTH_MAX, self.queues.maxima(uptime)),
        ]
    }

    /// Returns the whole-run curves.
    pub fn curves(&self) -> Vec<Curve> {
        let to_curve = |(i, curve): (usize, &'static str)| {
            // A rate describes the bin after its point. The other values describe the bin before
            // it.
            let first = u64::from(!curve.starts_with("bandwidth."));
            let points = (first..).zip(&self.points).map(|(bin, point)| (bin * self.bin, point[i]));
            Curve { curve, points: points.collect(), ..Curve::default() }
        };
        CURVES.into_iter().enumerate().map(to_curve).collect()
    }
}

/// Builds a gauge from each node's level and uptime. The mean is weighted by uptime.
pub fn gauge(metric: &'static Metric, levels: impl Iterator<Item = (f64, Nanos)>) -> Gauge {
    let mut gauge = Gauge::new(metric);
    let (mut integral, mut time) = (0.0, 0.0);
    for (level, uptime) in levels {
        gauge.add(level);
        integral += level * uptime as f64;
        time += uptime as f64;
    }
    if time > 0.0 {
        gauge.sum = integral / time * gauge.count as f64;
    }
    gauge
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the levels for one slot, with one-second bins.
    fn levels() -> Levels {
        let level = || SlotLevels::new(1, 2 * SECOND);
        Levels {
            bin: SECOND,
            bin_end: Time(SECOND),
            queues: level(),
            health_scores: level(),
            ..Levels::default()
        }
    }

    fn points(levels: &Levels, name: &str) -> Vec<(Nanos, f64)> {
        let curve = levels.curves().into_iter().find(|curve| curve.curve == name);
        curve.expect("the curve exists").points
    }

    #[test]
    fn bandwidth_is_recorded_in_the_bin_in_which_the_bytes_are_sent() {
        let mut levels = levels();
        levels.record_sent(Time(SECOND + 5), Traffic::Gossip, 1000);
        levels.close_bins_until(Time(2 * SECOND));
        assert_eq!(points(&levels, "bandwidth.gossip"), [(0, 0.0), (SECOND, 1000.0)]);
    }

    #[test]
    fn peaks_are_per_second_and_per_running_node_whatever_the_bin() {
        for bin in [SECOND / 7, 10 * SECOND] {
            let level = || SlotLevels::new(2, 3 * SECOND);
            let (queues, health_scores, processes) = (level(), level(), ProcessTable::new(2));
            let mut levels =
                Levels { bin, bin_end: Time(bin), processes, queues, health_scores, ..levels() };
            levels.started(Slot(0), Time::ZERO);
            levels.started(Slot(1), Time::ZERO);
            levels.record_packet(Time(5), Traffic::Gossip, 100);
            levels.record_sent(Time(SECOND - 2), Traffic::PushPull, 900);
            levels.stopped(Slot(1), Time(SECOND - 1));
            levels.record_packet(Time(SECOND), Traffic::Probe, 10);
            // The last second counts although it is incomplete.
            levels.record_packet(Time(2 * SECOND), Traffic::Probe, 10);
            levels.record_packet(Time(2 * SECOND + 1), Traffic::Probe, 10);
            levels.finish(Time(2 * SECOND + 2));
            assert_eq!(levels.peaks.gauges().map(|g| (g.count, g.sum)), [(1, 500.0), (1, 2.0)]);
        }
    }

    #[test]
    fn a_spike_between_two_points_appears_in_the_next_point() {
        let mut levels = levels();
        levels.status_changed(Time(5), None, Some(Status::Suspect));
        levels.status_changed(Time(6), Some(Status::Suspect), Some(Status::Dead));
        levels.status_changed(Time(7), Some(Status::Dead), Some(Status::Alive));
        levels.health_changed(Slot(0), Time(8), 3);
        levels.health_changed(Slot(0), Time(9), 0);
        levels.close_bins_until(Time(2 * SECOND));
        for (name, most) in [("suspect", 1.0), ("dead", 1.0), ("health.score.max", 3.0)] {
            assert_eq!(points(&levels, name), [(SECOND, most), (2 * SECOND, 0.0)], "{name}");
        }
    }
}
