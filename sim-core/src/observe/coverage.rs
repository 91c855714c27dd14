//! Tracks how a change reaches the live, reachable nodes: which nodes have yet to learn of it, and
//! when it reached 50% to 100% of them.
//!
//! Small clusters record every arrival, so all times are exact even if nodes stop. Large clusters
//! record only the times at which these percentages were reached, plus up to 240 curve points.
//! Those times are also exact as long as no node stops. Each node that stops later can shift a
//! recorded time's rank by one.

use wavetank_protocol::{Nanos, Time};

use super::slot_bits::SlotBits;
use crate::Slot;

/// Maximum number of nodes for which every arrival is recorded.
pub const MAX_EXACT_NODES: u32 = 1024;
/// Maximum number of points in a change's curve.
const MAX_POINTS: usize = 240;
/// The measured coverage levels, in thousandths. The time to 100% is stored separately.
const PERMILLES: [u32; 4] = [500, 900, 990, 999];

/// The nodes that should learn of a change, and when they did.
#[derive(Clone, Debug)]
pub struct Coverage {
    began: Time,
    /// Nodes that do not know about the change yet.
    waiting: SlotBits,
    /// Nodes that know about the change and are still running.
    reached: SlotBits,
    /// When the last node in `reached` learned of the change, relative to `began`.
    last_reached: Nanos,
    wants_curve: bool,
    arrivals: Arrivals,
}

/// The recorded arrival data.
#[derive(Clone, Debug)]
enum Arrivals {
    /// Every arrival, as the time since the change started and the slot.
    Exact(Vec<(Nanos, Slot)>),
    /// Only the times at which certain arrival counts were reached.
    Quantiles(Box<QuantileTimes>),
}

#[derive(Clone, Debug, Default)]
struct QuantileTimes {
    /// The next arrival count whose time must be recorded.
    next: u32,
    /// When each of [`PERMILLES`] was reached. Only the first `reached_shares` values are valid.
    times: [Nanos; PERMILLES.len()],
    reached_shares: usize,
    /// Number of arrivals between curve points, or 0 if there is no curve.
    step: u32,
    points: Vec<(Nanos, u32)>,
    /// Number of nodes that stopped after the first coverage level was reached.
    rank_error: u32,
}

/// The result of a measurement.
#[derive(Clone, Debug, PartialEq)]
pub struct CoverageResult {
    /// Number of nodes that were expected to know about the change when the measurement ended.
    pub expected: u32,
    /// Time to reach 50%, 90%, 99%, 99.9% and 100% of the expected nodes.
    pub times: [Option<Nanos>; PERMILLES.len() + 1],
    /// The curve, if requested: the number of nodes reached over time, excluding the origin.
    pub points: Option<Vec<(Nanos, u32)>>,
    /// Maximum error in the ranks of these times.
    pub rank_error: u32,
}

impl Coverage {
    /// Starts a measurement. The nodes in `waiting` are expected to learn of the change.
    pub fn new(began: Time, waiting: SlotBits, wants_curve: bool) -> Self {
        let all = waiting.len();
        let arrivals = if all <= MAX_EXACT_NODES {
            Arrivals::Exact(Vec::new())
        } else {
            let step = if wants_curve { all.div_ceil(MAX_POINTS as u32) } else { 0 };
            Arrivals::Quantiles(Box::new(QuantileTimes {
                next: 1,
                step,
                ..QuantileTimes::default()
            }))
        };
        let reached = waiting.empty_like();
        Self { began, waiting, reached, last_reached: 0, wants_curve, arrivals }
    }

    /// Starts a measurement that also records a curve.
    pub fn with_curve(began: Time, waiting: SlotBits) -> Self {
        Self::new(began, waiting, true)
    }

    /// Returns the nodes that do not know about the change yet.
    pub fn waiting(&self) -> &SlotBits {
        &self.waiting
    }

    /// Returns the nodes that know about the change and are still running.
    pub fn reached(&self) -> &SlotBits {
        &self.reached
    }

    /// Records that the change reached a slot. Returns whether the slot was still waiting for it.
    #[inline]
    pub fn mark_reached(&mut self, slot: Slot, now: Time) -> bool {
        if !self.waiting.remove(slot) {
            return false;
        }
        self.reached.insert(slot);
        self.last_reached = now - self.began;
        let count = self.reached.len();
        match &mut self.arrivals {
            Arrivals::Exact(arrivals) => arrivals.push((self.last_reached, slot)),
            Arrivals::Quantiles(quantiles) if count >= quantiles.next => {
                quantiles.update(count, self.waiting.len(), self.last_reached);
            }
            Arrivals::Quantiles(_) => {}
        }
        true
    }

    /// Excludes a stopped slot from the measurement.
    pub fn exclude(&mut self, slot: Slot) {
        let was_reached = self.reached.remove(slot);
        if !was_reached && !self.waiting.remove(slot) {
            return;
        }
        match &mut self.arrivals {
            Arrivals::Exact(arrivals) => {
                if was_reached {
                    arrivals.retain(|arrival| arrival.1 != slot);
                    self.last_reached = arrivals.last().map_or(0, |a| a.0);
                }
            }
            Arrivals::Quantiles(quantiles) => {
                quantiles.rank_error += u32::from(quantiles.reached_shares > 0);
                quantiles.update(self.reached.len(), self.waiting.len(), self.last_reached);
            }
        }
    }

    /// Ends the measurement.
    pub fn finish(self) -> CoverageResult {
        let reached = self.reached.len();
        let expected = reached + self.waiting.len();
        let all = (self.waiting.len() == 0 && expected > 0).then_some(self.last_reached);
        match self.arrivals {
            Arrivals::Exact(arrivals) => {
                let time =
                    |share| arrivals.get(quantile_count(share, expected) as usize - 1).map(|a| a.0);
                let [a, b, c, d] = PERMILLES.map(time);
                let points =
                    self.wants_curve.then(|| cumulative_counts(arrivals.iter().map(|a| a.0)));
                CoverageResult { expected, times: [a, b, c, d, all], points, rank_error: 0 }
            }
            Arrivals::Quantiles(quantiles) => {
                let time = |i: usize| (i < quantiles.reached_shares).then_some(quantiles.times[i]);
                let mut points = quantiles.points;
                if points.last().is_none_or(|p| p.0 < self.last_reached) {
                    points.push((self.last_reached, reached));
                }
                // Later points exclude stopped nodes, but a curve must never decrease.
                let mut least = reached;
                for point in points.iter_mut().rev() {
                    least = least.min(point.1);
                    point.1 = least;
                }
                let times = [time(0), time(1), time(2), time(3), all];
                CoverageResult {
                    expected,
                    times,
                    points: self.wants_curve.then_some(points),
                    rank_error: quantiles.rank_error,
                }
            }
        }
    }
}

/// Returns how many of `expected` nodes make up `share` thousandths, rounded up and at least 1.
fn quantile_count(share: u32, expected: u32) -> u32 {
    (u64::from(expected) * u64::from(share)).div_ceil(1000).max(1) as u32
}

impl QuantileTimes {
    /// Records that `count` nodes now know about the change and `waiting` nodes do not.
    #[cold]
    fn update(&mut self, count: u32, waiting: u32, now: Nanos) {
        let expected = count + waiting;
        while self.reached_shares < PERMILLES.len()
            && count >= quantile_count(PERMILLES[self.reached_shares], expected)
        {
            self.times[self.reached_shares] = now;
            self.reached_shares += 1;
        }
        self.next = PERMILLES
            .get(self.reached_shares)
            .map_or(u32::MAX, |&share| quantile_count(share, expected));
        if self.step > 0 {
            if count > 0 && count.is_multiple_of(self.step) {
                // Simultaneous arrivals share one point, which has the latest count.
                match self.points.last_mut() {
                    Some(last) if last.0 == now => last.1 = count,
                    _ => self.points.push((now, count)),
                }
            }
            self.next = self.next.min((count / self.step + 1) * self.step);
        }
    }
}

/// Builds curve points from the arrival times, which must be in ascending order.
pub fn cumulative_counts(times: impl ExactSizeIterator<Item = Nanos>) -> Vec<(Nanos, u32)> {
    let all = times.len();
    // Keep every arrival if there are few. Otherwise, use steps of equal height.
    let step = all.div_ceil(MAX_POINTS).max(1);
    let mut points = Vec::with_capacity(all.min(MAX_POINTS + 1));
    let mut times = times.enumerate().peekable();
    while let Some((i, time)) = times.next() {
        let last_of_instant = times.peek().is_none_or(|next| next.1 != time);
        if (i + 1) % step == 0 && last_of_instant || i + 1 == all {
            points.push((time, i as u32 + 1));
        }
    }
    points
}

#[cfg(test)]
mod tests {
    use wavetank_protocol::rng::{Rng, chacha};

    use super::*;

    const SLOTS: u32 = 5000;

    fn all() -> SlotBits {
        let mut all = SlotBits::new(SLOTS as usize);
        (1..SLOTS).for_each(|slot| all.insert(Slot(slot)));
        all
    }

    /// The same arrivals and stops, measured in both ways.
    fn both(seed: u64, arrivals: u32, stops: u32) -> (CoverageResult, CoverageResult) {
        let mut shares = Coverage::with_curve(Time(100), all());
        let mut each = Coverage { arrivals: Arrivals::Exact(Vec::new()), ..shares.clone() };
        let mut rng = chacha(seed, 0);
        let mut order: Vec<Slot> = (1..SLOTS).map(Slot).collect();
        for i in 0..order.len() {
            let other = i + rng.below((order.len() - i) as u32) as usize;
            order.swap(i, other);
        }
        let mut now = Time(100);
        let mut stopped = SlotBits::new(SLOTS as usize);
        for (i, &slot) in order.iter().take(arrivals as usize).enumerate() {
            now += rng.below_u64(1000) + 1;
            if !stopped.contains(slot) {
                assert!(shares.mark_reached(slot, now) && each.mark_reached(slot, now));
            }
            assert!(!shares.mark_reached(slot, now), "once");
            // Spread evenly over the arrivals, some who have it and some who do not.
            if stops > 0 && (i as u32).is_multiple_of(arrivals / stops) {
                let slot = Slot(1 + rng.below(SLOTS - 1));
                stopped.insert(slot);
                shares.exclude(slot);
                each.exclude(slot);
            }
        }
        (each.finish(), shares.finish())
    }

    #[test]
    fn exact_times_and_quantiles_agree_while_nobody_stops() {
        for arrivals in [SLOTS - 1, 4990, 3000, 7] {
            let (each, shares) = both(u64::from(arrivals), arrivals, 0);
            assert_eq!((each.expected, each.times), (shares.expected, shares.times));
            assert_eq!(shares.rank_error, 0);
        }
        let (each, shares) = both(1, SLOTS - 1, 0);
        assert_eq!(each.points, shares.points);
    }

    #[test]
    fn each_stop_moves_the_rank_of_a_time_by_one_at_most() {
        for seed in 0..20 {
            let (each, shares) = both(seed, SLOTS - 1, 60);
            assert_eq!((each.expected, each.times[4]), (shares.expected, shares.times[4]));
            assert!((1..=60).contains(&shares.rank_error), "{}", shares.rank_error);
            let points = each.points.expect("a curve");
            for (i, share) in PERMILLES.into_iter().enumerate() {
                let (exact, about) =
                    (each.times[i].expect("reached"), shares.times[i].expect("reached"));
                // A point of the curve comes after every 21st arrival.
                let rank = |time| points.partition_point(|p| p.0 < time) as u32 * 21;
                let off = rank(exact).abs_diff(rank(about));
                assert!(
                    off <= shares.rank_error + 21,
                    "{share}: {exact} and {about} are {off} apart"
                );
            }
            let rises = shares.points.expect("a curve");
            assert!(rises.windows(2).all(|w| w[0].0 < w[1].0 && w[0].1 <= w[1].1));
            assert_eq!(rises.last().map(|p| p.1), Some(each.expected));
        }
    }

    /// The first slot is not among the expected ones, and the other has no record of the leaver.
    #[test]
    fn who_did_not_count_when_it_stops_was_not_reached() {
        let mut coverage = Coverage::with_curve(Time::ZERO, all());
        for slot in [0, 7, 7].map(Slot) {
            coverage.exclude(slot);
        }
        assert_eq!(coverage.finish().expected, SLOTS - 2);
    }

    #[test]
    fn a_stopped_node_no_longer_counts() {
        let mut waiting = SlotBits::new(8);
        (1..6).for_each(|slot| waiting.insert(Slot(slot)));
        let mut coverage = Coverage::with_curve(Time::ZERO, waiting);
        for (slot, now) in [(3, 10), (1, 20), (2, 30)] {
            coverage.mark_reached(Slot(slot), Time(now));
        }
        coverage.exclude(Slot(2));
        coverage.exclude(Slot(5));
        assert_eq!((coverage.last_reached, coverage.waiting().len()), (20, 1));
        coverage.exclude(Slot(4));
        let reached = coverage.finish();
        assert_eq!(reached.expected, 2);
        assert_eq!(reached.times, [Some(10), Some(20), Some(20), Some(20), Some(20)]);
        assert_eq!(reached.points, Some(vec![(10, 1), (20, 2)]));
    }
}
