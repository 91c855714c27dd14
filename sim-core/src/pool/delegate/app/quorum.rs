//! Measures the periods in which dskit's ring lacks a write quorum.

use std::collections::{BTreeMap, BTreeSet};

use wavetank_applications::app::Kind;
use wavetank_protocol::{Nanos, Time, member::MemberId};

use crate::{
    Slot, metrics,
    observe::{MAX_LISTED_NAMES, measures::RunEnd},
    outcome::Incident,
    plan::Plan,
};

/// A period in which one node's ring lacked a write quorum.
#[derive(Clone, Copy, Debug)]
struct Loss {
    slot: Slot,
    from: Time,
    /// `None` if the period has not ended.
    until: Option<Time>,
    /// The unhealthy instance that broke the quorum, or the node itself if its ring is too small.
    subject: MemberId,
}

/// The quorum losses of all nodes.
///
/// The nodes outside the ring stand for the distributors. While none serves, all nodes write.
#[derive(Debug, Default)]
pub struct QuorumLosses {
    /// The slots that read the ring without registering in it.
    readers: BTreeSet<Slot>,
    /// The readers that are running, and neither leaving nor paused.
    serving: BTreeSet<Slot>,
    open: BTreeMap<Slot, Loss>,
    /// The ended losses of writing nodes.
    ended: Vec<Loss>,
    /// For each stopped process that never found the ring, the time that it had left to do so.
    pub startup_time_left: BTreeMap<Slot, Nanos>,
}

impl QuorumLosses {
    /// Creates the state for a run of a plan.
    pub fn new(plan: &Plan) -> Self {
        let is_reader = |slot: &Slot| {
            plan.cluster.config(*slot).app.is_some_and(|app| app.kind == Kind::Ring && !app.in_ring)
        };
        let readers = plan.cluster.all_slots().filter(is_reader).collect();
        Self { readers, ..Self::default() }
    }

    /// Records that the node on a slot has had no quorum since `from`.
    pub fn begin(&mut self, slot: Slot, from: Time, subject: MemberId) {
        self.open.insert(slot, Loss { slot, from, until: None, subject });
    }

    /// Ends the period of the node on a slot.
    pub fn end(&mut self, slot: Slot, now: Time) {
        let loss = self.open.remove(&slot).filter(|loss| loss.from < now && self.writes(slot));
        self.ended.extend(loss.map(|loss| Loss { until: Some(now), ..loss }));
    }

    /// Records whether the process on a slot serves requests.
    pub fn set_serving(&mut self, slot: Slot, is_serving: bool, now: Time) {
        if self.changes_writers(slot, is_serving) {
            let members = self.open.values().filter(|loss| !self.readers.contains(&loss.slot));
            for loss in members.copied().collect::<Vec<_>>() {
                self.end(loss.slot, now);
                self.begin(loss.slot, now, loss.subject);
            }
        }
        if is_serving && self.readers.contains(&slot) {
            self.serving.insert(slot);
        } else {
            self.serving.remove(&slot);
        }
    }

    /// Returns whether the first reader starts to serve, or the last one stops.
    pub fn changes_writers(&self, slot: Slot, is_serving: bool) -> bool {
        self.readers.contains(&slot)
            && self.serving.contains(&slot) != is_serving
            && self.serving.iter().all(|&other| other == slot)
    }

    /// Returns whether the node on a slot is a writing node.
    pub fn writes(&self, slot: Slot) -> bool {
        self.serving.is_empty() || self.readers.contains(&slot)
    }

    /// Returns when the node on a slot lost its quorum, if it has none.
    pub fn lost_since(&self, slot: Slot) -> Option<Time> {
        self.open.get(&slot).map(|loss| loss.from)
    }

    /// Returns an incident for each period in which at least one writing node had no quorum.
    pub fn finish(&mut self, end: &RunEnd<'_>) -> Vec<Incident> {
        let mut losses = std::mem::take(&mut self.ended);
        losses.extend(self.open.values().filter(|loss| self.writes(loss.slot)));
        losses.sort_by_key(|loss| (loss.from, loss.slot));
        let until = |loss: &Loss| loss.until.unwrap_or(end.cluster.now);
        let mut periods: Vec<(Time, Vec<Loss>)> = Vec::new();
        for loss in losses {
            match periods.last_mut() {
                Some((last, overlapping)) if loss.from <= *last => {
                    *last = until(&loss).max(*last);
                    overlapping.push(loss);
                }
                _ => periods.push((until(&loss), vec![loss])),
            }
        }
        let incident = |(last, losses): (Time, Vec<Loss>)| {
            let Loss { from, subject, .. } = losses[0];
            let slots: BTreeSet<Slot> = losses.iter().map(|loss| loss.slot).collect();
            let name = |&slot: &Slot| end.levels.processes.name_at(slot, from, end.cluster);
            Incident {
                metric: metrics::RING_QUORUM_LOST.name.to_owned(),
                subject: end.cluster.member_name(subject),
                from: from.since_start(),
                until: losses.iter().all(|loss| loss.until.is_some()).then(|| last.since_start()),
                held: losses.iter().map(|loss| until(loss).saturating_since(loss.from)).sum(),
                count: slots.len() as u64,
                observers: slots.iter().take(MAX_LISTED_NAMES).map(name).collect(),
                ..Incident::default()
            }
        };
        periods.into_iter().map(incident).collect()
    }
}
