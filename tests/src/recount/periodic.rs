//! Metrics sampled once per second on all Serf nodes: Lamport clocks, queues and coordinates.

use std::collections::BTreeMap;

use super::{Curve, Line, MetricFamily, Recount, World};

const SECOND: u64 = 1_000_000_000;
/// Number of samples in runs of more than ten minutes.
const MAX_SAMPLES: u64 = 600;

/// The coordinate of a node, in seconds.
#[derive(Clone, Debug, Default)]
struct Coordinate {
    position: Vec<f64>,
    height: f64,
    adjustment: f64,
}

impl Coordinate {
    /// Returns the estimated round-trip time in whole nanoseconds.
    fn round_trip(&self, other: &Self) -> f64 {
        let squares = self.position.iter().zip(&other.position).map(|(a, b)| (a - b) * (a - b));
        let plain = squares.sum::<f64>().sqrt() + self.height + other.height;
        let adjusted = plain + self.adjustment + other.adjustment;
        (if adjusted > 0.0 { adjusted } else { plain } * 1e9).trunc()
    }
}

/// Clocks and coordinates by node, and the time of the next sample.
#[derive(Debug, Default)]
pub struct PeriodicSamples {
    next: u64,
    clocks: BTreeMap<String, [u64; 3]>,
    coordinates: BTreeMap<String, Coordinate>,
    /// The difference between the maximum and minimum of each clock, per sample.
    skews: Vec<[u64; 3]>,
    /// Relative errors of the estimated round trips in the last sample, ascending.
    errors: Vec<f64>,
    /// Serf queue lengths by queue and node, and each queue's maximum since the last sample.
    queues: BTreeMap<(String, String), u64>,
    max_depths: BTreeMap<String, u64>,
    /// The curves of the samples.
    curves: BTreeMap<&'static str, Vec<(u64, f64)>>,
}

const SKEWS: [&str; 3] = ["clock.member.skew", "clock.event.skew", "clock.query.skew"];
const QUEUES: [(&str, &str); 3] =
    [("intent", "queue.intent"), ("event", "queue.event"), ("query", "queue.query")];

impl PeriodicSamples {
    fn sample(&mut self, world: &World, recount: &mut Recount) {
        let runs = |slot: &&String| world.nodes.get(*slot).is_some_and(|node| node.runs);
        let clocks: Vec<_> = self.clocks.iter().filter(|(slot, _)| runs(slot)).collect();
        self.skews.push([0, 1, 2].map(|i| {
            let of = || clocks.iter().map(|(_, clocks)| clocks[i]);
            of().max().unwrap_or_default() - of().min().unwrap_or_default()
        }));
        self.errors.clear();
        let coordinates: Vec<_> = self.coordinates.iter().filter(|(slot, _)| runs(slot)).collect();
        for (i, (a, here)) in coordinates.iter().enumerate() {
            for (b, there) in &coordinates[i + 1..] {
                let truth = world.round_trips[&((*a).clone(), (*b).clone())] as f64;
                self.errors.push((here.round_trip(there) - truth).abs() / truth);
            }
        }
        self.errors.sort_by(f64::total_cmp);
        let now = self.next;
        let mut point = |curve: &'static str, value: f64| {
            self.curves.entry(curve).or_default().push((now, value));
        };
        for (curve, skew) in SKEWS.into_iter().zip(self.skews[self.skews.len() - 1]) {
            point(curve, skew as f64);
        }
        for curve in ["member.flap", "left_as_failed", "queue.pruned"] {
            point(curve, recount.counters.get(curve).copied().unwrap_or_default() as f64);
        }
        for (queue, curve) in QUEUES {
            let levels =
                self.queues.iter().filter(|((of, _), _)| of == queue).map(|(_, level)| *level);
            let greatest = self.max_depths.remove(queue).unwrap_or_default();
            point(curve, levels.fold(greatest, u64::max) as f64);
        }
        if let Some(last) = self.errors.len().checked_sub(1) {
            for (curve, share) in [("coordinate.error", 50), ("coordinate.error.p90", 90)] {
                point(curve, self.errors[(last * share).div_ceil(100)]);
            }
        }
    }
}

impl MetricFamily for PeriodicSamples {
    fn advance_to(&mut self, world: &World, time: u64, recount: &mut Recount) {
        // A sample comes before the events of its time.
        while world.has_serf && self.next <= time && self.next < world.duration {
            self.sample(world, recount);
            self.next += SECOND.max(world.duration / MAX_SAMPLES);
        }
    }

    fn line(&mut self, world: &World, line: &Line, recount: &mut Recount) {
        let slot = line.slot().to_owned();
        // The sample at time 0 follows the lines that describe the cluster. It precedes timeline
        // events at time 0 and the first starts in a joining cluster.
        let joins = world.start == "joining" && line.is("process", "started");
        if self.next == 0 && (line.kind() == "script" || joins) {
            self.advance_to(world, 0, recount);
        }
        if line.is("serf", "clocks") {
            let clocks = ["member", "event", "query"].map(|clock| line.number(clock));
            self.clocks.insert(slot, clocks);
        } else if line.is("serf", "place") {
            let position = line.list("position").iter().filter_map(serde_json::Value::as_f64);
            let (height, adjustment) = (line.fraction("height"), line.fraction("adjustment"));
            self.coordinates
                .insert(slot, Coordinate { position: position.collect(), height, adjustment });
        } else if line.kind() == "queue" {
            let (queue, depth) = (line.text("queue").to_owned(), line.number("depth"));
            let risen = self.max_depths.entry(queue.clone()).or_default();
            *risen = depth.max(*risen);
            self.queues.insert((queue, slot), depth);
        } else if line.is("process", "stopped") {
            self.clocks.remove(&slot);
            self.coordinates.remove(&slot);
            self.queues.retain(|(_, at), _| *at != slot);
        }
    }

    fn end(&mut self, world: &World, recount: &mut Recount) {
        if !world.has_serf {
            return;
        }
        for (i, metric) in SKEWS.into_iter().enumerate() {
            let skews = self.skews.iter().map(|skews| (skews[i] as f64, 1.0));
            recount.gauges.insert(metric, skews.collect());
        }
        if !self.errors.is_empty() {
            let errors = self.errors.iter().map(|error| (*error, 1.0));
            recount.gauges.insert("coordinate.error", errors.collect());
        }
        recount.curves.extend(
            std::mem::take(&mut self.curves).into_iter().map(|(name, points)| Curve {
                name,
                points,
                ..Curve::default()
            }),
        );
    }
}
