//! Measures the periods in which dskit's ring lacks a write quorum.

use std::collections::{BTreeMap, BTreeSet};

use wavetank_applications::app::Kind;
use wavetank_protocol::{Time, member::MemberId};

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
#[derive(Debug, Default)]
pub struct QuorumLosses {
    /// The slots that read the ring without registering in it.
    readers: BTreeSet<Slot>,
    open: BTreeMap<Slot, Loss>,
    ended: Vec<Loss>,
}

impl QuorumLosses {
    /// Creates the state for a run of a plan.
    pub fn new(plan: &Plan) -> Self {
        let is_reader = |slot: &Slot| {
            plan.cluster.config(*slot).app.is_some_and(|app| app.kind == Kind::Ring && !app.in_ring)
        };
        let readers = plan.cluster.all_slots().filter(is_reader).collect();
        Self { readers, open: BTreeMap::new(), ended: Vec::new() }
    }

    /// Records that the node on a slot has had no quorum since `from`.
    pub fn begin(&mut self, slot: Slot, from: Time, subject: MemberId) {
        self.open.insert(slot, Loss { slot, from, until: None, subject });
    }

    /// Ends the period of the node on a slot.
    pub fn end(&mut self, slot: Slot, now: Time) {
        let loss = self.open.remove(&slot).filter(|loss| loss.from < now);
        self.ended.extend(loss.map(|loss| Loss { until: Some(now), ..loss }));
    }

    /// Returns an incident for each period in which at least one writing node had no quorum.
    ///
    /// The nodes outside the ring stand for the distributors. If none ran, all nodes write.
    pub fn finish(&mut self, end: &RunEnd<'_>) -> Vec<Incident> {
        let mut losses = std::mem::take(&mut self.ended);
        losses.extend(self.open.values());
        if self.readers.iter().any(|&slot| end.levels.uptime(slot) > 0) {
            losses.retain(|loss| self.readers.contains(&loss.slot));
        }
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
