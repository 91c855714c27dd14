//! Cluster-wide time series: member list entries by state, queue lengths and health scores.

use std::collections::BTreeMap;

use super::{Line, MetricFamily, Record, Recount, World};

/// The current values for each node.
#[derive(Debug, Default)]
pub struct TimeSeries {
    /// Each node's memberlist queue length and health score.
    queues: BTreeMap<String, u64>,
    health: BTreeMap<String, u64>,
}

impl MetricFamily for TimeSeries {
    fn line(&mut self, world: &World, line: &Line, recount: &mut Recount) {
        let slot = line.slot();
        match line.kind() {
            "state" => {}
            "process" if matches!(line.what(), "started" | "stopped") => {
                self.queues.remove(slot);
                self.health.remove(slot);
            }
            "queue" if line.text("queue") == "memberlist" => {
                self.queues.insert(slot.to_owned(), line.number("depth"));
            }
            "health" => drop(self.health.insert(slot.to_owned(), line.number("new"))),
            _ => return,
        }
        let records = || world.running().flat_map(|(_, node)| node.records.values());
        let held =
            |fits: fn(&Record) -> bool| records().filter(|record| fits(record)).count() as f64;
        let running = world.running().count().max(1) as f64;
        let mean = |levels: &BTreeMap<String, u64>| levels.values().sum::<u64>() as f64 / running;
        let most =
            |levels: &BTreeMap<String, u64>| levels.values().max().copied().unwrap_or_default();
        for (curve, value) in [
            ("alive", held(Record::is_alive)),
            ("suspect", held(|record| record.status == "suspect")),
            ("dead", held(Record::is_dead_or_left)),
            ("queue.depth", mean(&self.queues)),
            ("queue.depth.max", most(&self.queues) as f64),
            ("health.score", mean(&self.health)),
            ("health.score.max", most(&self.health) as f64),
        ] {
            let steps = recount.series.entry(curve).or_default();
            if steps.last().map_or(0.0, |step| step.1) != value {
                steps.push((line.time, value));
            }
        }
    }
}
