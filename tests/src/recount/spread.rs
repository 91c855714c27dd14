//! Tracks which nodes have received a change, crash notice, event or query, and when.

use std::collections::BTreeMap;

use super::{Curve, Node, Recount, Sample, World};

/// An update spreading from one node to all live, reachable nodes.
#[derive(Clone, Debug)]
pub struct Spread {
    /// The timeline event occurrence.
    pub event: String,
    /// The origin's name in the scenario.
    pub origin: String,
    /// The origin's member name at the start.
    pub subject: String,
    /// The start time, in nanoseconds.
    pub began: u64,
    /// The expected recipients, and the time that the update took to reach each.
    reached: BTreeMap<String, Option<u64>>,
}

impl Spread {
    /// Starts tracking at a node. The expected recipients are the other running, reachable nodes
    /// that match the filter.
    pub fn begin(
        world: &World,
        event: &str,
        origin: &str,
        fits: impl Fn(&str, &Node) -> bool,
    ) -> Self {
        let subject = &world.node(origin).name;
        let counts = |slot: &str, node: &Node| {
            node.name != *subject && !world.is_cut(origin, slot) && fits(slot, node)
        };
        // A node that starts at the same time is not expected to, unless the run starts then.
        let ran = |node: &Node| node.started < world.now || node.started == 0;
        let others = world.running().filter(|(slot, node)| ran(node) && counts(slot, node));
        Self {
            event: event.to_owned(),
            origin: origin.to_owned(),
            subject: subject.clone(),
            began: world.now,
            reached: others.map(|(slot, _)| (slot.clone(), None)).collect(),
        }
    }

    /// Records which nodes have received the update by `now`.
    pub fn update(&mut self, now: u64, has: impl Fn(&str) -> bool) {
        for (slot, reached) in &mut self.reached {
            if reached.is_none() && has(slot) {
                *reached = Some(now - self.began);
            }
        }
    }

    /// Removes a stopped node from the expected recipients.
    pub fn exclude(&mut self, slot: &str) {
        self.reached.remove(slot);
    }

    /// Returns whether all expected recipients have the update.
    pub fn is_complete(&self) -> bool {
        self.reached.values().all(Option::is_some)
    }

    /// Returns the number of expected recipients.
    pub fn expected(&self) -> usize {
        self.reached.len()
    }

    /// Returns the expected recipients, and the time that the update took to reach each.
    pub fn reached(&self) -> &BTreeMap<String, Option<u64>> {
        &self.reached
    }

    /// Returns the number of expected recipients that do not have the update.
    pub fn missed(&self) -> u64 {
        self.reached.values().filter(|reached| reached.is_none()).count() as u64
    }

    fn times(&self) -> Vec<u64> {
        let mut times: Vec<u64> = self.reached.values().copied().flatten().collect();
        times.sort_unstable();
        times
    }

    /// Returns the time to reach the last recipient, or `None` if any was missed.
    pub fn last(&self) -> Option<u64> {
        if self.is_complete() { self.times().last().copied() } else { None }
    }

    /// Adds a sample for each fraction of nodes reached.
    pub fn add_share_samples(&self, metrics: [&'static str; 5], recount: &mut Recount) {
        if self.expected() == 0 {
            return;
        }
        let times = self.times();
        let shares = metrics.into_iter().zip([500, 900, 990, 999, 1000]);
        for (metric, share) in shares.filter(|(metric, _)| !metric.is_empty()) {
            let rank = (self.expected() * share).div_ceil(1000);
            recount.samples.push(self.sample(metric, times.get(rank - 1).copied()));
        }
    }

    /// Creates a sample for this update.
    pub fn sample(&self, metric: &'static str, value: Option<u64>) -> Sample {
        Sample {
            metric,
            time: self.began,
            subject: self.subject.clone(),
            observer: String::new(),
            event: self.event.clone(),
            value,
        }
    }

    /// Returns the number of nodes reached over time, starting at `first`.
    pub fn curve(&self, name: &'static str, first: u64) -> Curve {
        let mut points = vec![(0, first as f64)];
        for (i, time) in self.times().into_iter().enumerate() {
            points.push((time, (first + i as u64 + 1) as f64));
        }
        Curve {
            name,
            event: self.event.clone(),
            subject: self.subject.clone(),
            began: self.began,
            members: self.expected() as u64 + first,
            points,
        }
    }
}
