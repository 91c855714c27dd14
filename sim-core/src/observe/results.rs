//! Stores the results of finished change measurements: samples, a curve, and the nodes that each
//! change did not reach.
//!
//! All storage is bounded. Large clusters produce more data per change, so they list fewer changes.
//! Unlisted items are still counted.

use std::collections::BTreeMap;

use wavetank_protocol::{Nanos, Time, member::MemberId};

use super::{
    ClusterRef, MAX_LISTED_NAMES,
    changes::{Change, ChangeKind, Occurrence},
    coverage::CoverageResult,
    incidents::{RawIncident, WorstIncidents},
    process_table::ProcessTable,
    recipients::Ending,
    samples::{RawSample, Samples},
};
use crate::{
    Slot,
    expectation::Tally,
    metrics::{self, Metric},
    outcome::{Curve, ObservedStatus, StatusTimeline, Unlisted},
    plan::EntryIndex,
};

/// Metrics for the time that a change takes to reach the other nodes.
const DISSEMINATION: [&Metric; 5] = [
    &metrics::DISSEMINATION_T50,
    &metrics::DISSEMINATION_T90,
    &metrics::DISSEMINATION_T99,
    &metrics::DISSEMINATION_T999,
    &metrics::DISSEMINATION_T100,
];

/// Limits on how much a run lists for each timeline event.
#[derive(Clone, Copy, Debug, Default)]
struct Limits {
    /// Maximum number of changes with a curve. Beyond this, curves are sampled evenly across all
    /// changes.
    curves: u32,
    /// Maximum number of occurrences. The earliest are kept.
    occurrences: u32,
    /// Maximum number of status timelines across all events. The earliest are kept.
    status_timelines: u32,
}

impl Limits {
    const SMALL: Self = Self { curves: 1024, occurrences: 4096, status_timelines: 8 };
    const LARGE: Self = Self { curves: 16, occurrences: 64, status_timelines: 3 };
}

/// Returns the maximum number of incidents that a run lists per metric. The worst are kept.
pub const fn max_incidents(large: bool) -> usize {
    if large { 64 } else { 1024 }
}

/// Counts for one timeline event.
#[derive(Clone, Copy, Debug, Default)]
struct EntryTally {
    /// Number of changes started so far.
    begun: u32,
    /// Number of times every other curve was dropped to stay within the limit.
    halvings: u32,
    /// Number of finished measurements that had nodes to reach.
    ended: u32,
    /// Number of curves that are kept.
    curves: u32,
    /// Number of occurrences.
    occurrences: u32,
}

/// The number of observers that knew about a change over time.
#[derive(Debug)]
struct ChangeCurve {
    occurrence: Occurrence,
    member: MemberId,
    began: Time,
    /// Number of earlier changes from the same timeline event.
    index_in_entry: u32,
    crash: bool,
    expected: u32,
    points: Vec<(Nanos, u32)>,
}

/// The status of a crashed or departed member over time, as seen by a sample of observers.
#[derive(Debug)]
struct RawStatusTimeline {
    occurrence: Occurrence,
    member: MemberId,
    began: Time,
    observers: Vec<(Slot, Vec<(Nanos, ObservedStatus)>)>,
}

/// The results of all changes. Each curve and status timeline is stored with its change's sequence
/// number, which determines the final order.
#[derive(Debug, Default)]
pub struct Results {
    limits: Limits,
    tallies: BTreeMap<EntryIndex, EntryTally>,
    curves: Vec<(u32, ChangeCurve)>,
    /// Changes that did not reach all expected nodes.
    missed: WorstIncidents,
    status_timelines: Vec<(u32, RawStatusTimeline)>,
    /// Number of status timelines started so far.
    begun_status_timelines: u32,
    /// The final states of the expectations that updates created.
    pub updates: Tally,
    /// The final states of the expectations that crashes created.
    pub detections: Tally,
    unlisted: Unlisted,
}

impl Results {
    /// Creates an empty result set. If `large` is set, fewer results are listed.
    pub fn new(large: bool) -> Self {
        Self {
            limits: if large { Limits::LARGE } else { Limits::SMALL },
            missed: WorstIncidents::new(max_incidents(large)),
            ..Self::default()
        }
    }

    /// Registers a new change for a timeline event. Returns the number of earlier changes and
    /// whether to record a curve.
    pub fn begin(&mut self, entry: EntryIndex) -> (u32, bool) {
        let tally = self.tallies.entry(entry).or_default();
        tally.begun += 1;
        (tally.begun - 1, (tally.begun - 1).is_multiple_of(1 << tally.halvings))
    }

    /// Reserves room for one more status timeline. Returns `false` if the limit has been reached.
    pub fn begin_status_timeline(&mut self) -> bool {
        let room = self.begun_status_timelines < self.limits.status_timelines;
        self.begun_status_timelines += u32::from(room);
        room
    }

    /// Counts an occurrence of a timeline event. Returns whether it should be listed.
    pub fn count_occurrence(&mut self, entry: EntryIndex) -> bool {
        let max = self.limits.occurrences;
        let tally = self.tallies.entry(entry).or_default();
        tally.occurrences += 1;
        let listed = tally.occurrences <= max;
        self.unlisted.happened += u64::from(!listed);
        listed
    }

    /// Stores a curve. When a timeline event has too many curves, every other one is dropped.
    fn keep_curve(&mut self, nth: u32, curve: ChangeCurve) {
        let (entry, max) = (curve.occurrence.entry, self.limits.curves);
        let tally = self.tallies.entry(entry).or_default();
        if !curve.index_in_entry.is_multiple_of(1 << tally.halvings) {
            return;
        }
        self.curves.push((nth, curve));
        tally.curves += 1;
        while tally.curves > max {
            tally.halvings += 1;
            let stays = |kept: &ChangeCurve| {
                kept.occurrence.entry != entry
                    || kept.index_in_entry.is_multiple_of(1 << tally.halvings)
            };
            self.curves.retain(|(_, curve)| stays(curve));
            tally.curves =
                self.curves.iter().filter(|(_, kept)| kept.occurrence.entry == entry).count()
                    as u32;
        }
    }

    /// Ends the measurement of the `nth` change. `why` applies to the nodes that it has not reached.
    pub fn add(&mut self, nth: u32, change: Change, why: Ending, now: Time, samples: &mut Samples) {
        let Change { occurrence, member, kind, began, index_in_entry, .. } = change;
        let scripted = change.is_scripted();
        let sample = |value| RawSample {
            began,
            member: Some(member),
            occurrence: scripted.then_some(occurrence),
            value,
        };
        let CoverageResult { tally, missed, height: expected, times, points, .. } =
            change.coverage.finish(why, now);
        if !scripted {
            // Refutations can happen at any time, so one that is not due yet is not a failure.
            if let Some([.., all]) = times.filter(|[.., all]| all.is_some() || tally.missed > 0) {
                samples.push(&metrics::REFUTATION_TIME, sample(all));
            }
            return;
        }
        let crash = kind == ChangeKind::Crashed;
        *if crash { &mut self.detections } else { &mut self.updates } += tally;
        if !missed.is_empty() {
            self.missed.add(RawIncident {
                occurrence: Some(occurrence),
                member,
                from: began,
                until: (why != Ending::RunEnded).then_some(now),
                held: 0,
                count: missed.len() as u32,
                slots: missed.into_iter().take(MAX_LISTED_NAMES).collect(),
            });
        }
        if !change.statuses.is_empty() {
            let timeline =
                RawStatusTimeline { occurrence, member, began, observers: change.statuses };
            self.status_timelines.push((nth, timeline));
        }
        if crash && !change.unknown_to_all {
            let since = |instant: Option<Time>| instant.map(|i| i - began);
            samples.push(&metrics::DETECTION_SUSPECT, sample(since(change.first_suspected)));
            samples.push(&metrics::DETECTION_FIRST, sample(since(change.first_dead)));
        }
        let Some(times) = times else { return };
        if crash {
            let [.., all] = times;
            samples.push(&metrics::DETECTION_ALL, sample(all));
        } else {
            for (metric, time) in DISSEMINATION.into_iter().zip(times) {
                samples.push(metric, sample(time));
            }
        }
        self.tallies.entry(occurrence.entry).or_default().ended += 1;
        if change.wants_curve {
            let curve =
                ChangeCurve { occurrence, member, began, index_in_entry, crash, expected, points };
            self.keep_curve(nth, curve);
        }
    }

    /// Returns the counts of unlisted items.
    pub fn unlisted(&self, entries: &[String]) -> Unlisted {
        let dropped = |(entry, tally): (&EntryIndex, &EntryTally)| {
            let name = entries.get(*entry as usize)?;
            let rest = u64::from(tally.ended - tally.curves);
            (rest > 0).then(|| (name.clone(), rest))
        };
        let curves = self.tallies.iter().filter_map(dropped).collect();
        let Unlisted { happened, troubles, .. } = self.unlisted;
        Unlisted { happened, troubles, curves, ..Unlisted::default() }
    }

    /// Returns the incidents for changes that did not reach all nodes, and the number omitted.
    pub fn missed(&mut self, end: Time) -> (Vec<RawIncident>, u64) {
        let mut incidents = self.missed.finish();
        for incident in &mut incidents {
            let lasted = incident.until.unwrap_or(end) - incident.from;
            incident.held = lasted.saturating_mul(u64::from(incident.count));
        }
        (incidents, self.missed.dropped)
    }

    /// Returns the curves and status timelines, in the order their changes started.
    pub fn finish(
        &mut self,
        processes: &ProcessTable,
        cluster: &ClusterRef<'_>,
        name: impl Fn(Occurrence) -> String,
    ) -> (Vec<Curve>, Vec<StatusTimeline>) {
        self.curves.sort_by_key(|curve| curve.0);
        self.status_timelines.sort_by_key(|t| t.0);
        let curves = std::mem::take(&mut self.curves).into_iter().map(|(_, curve)| {
            // The origin knows about its own change from the start.
            let origin = u32::from(!curve.crash);
            Curve {
                curve: if curve.crash { "detection" } else { "dissemination" },
                occurrence: name(curve.occurrence),
                subject: cluster.member_name(curve.member),
                at: curve.began.since_start(),
                members: u64::from(curve.expected + origin),
                points: curve_from_counts(origin, &curve.points),
            }
        });
        let status_timelines =
            std::mem::take(&mut self.status_timelines).into_iter().map(|(_, t)| {
                let name_at = |observer| processes.name_at(observer, t.began, cluster);
                let named = |(observer, statuses)| (name_at(observer), statuses);
                StatusTimeline {
                    occurrence: name(t.occurrence),
                    subject: cluster.member_name(t.member),
                    at: t.began.since_start(),
                    observers: t.observers.into_iter().map(named).collect(),
                }
            });
        (curves.collect(), status_timelines.collect())
    }
}

/// Builds a curve from cumulative arrival counts. `origin` is the number of nodes that had the
/// update from the start.
pub fn curve_from_counts(origin: u32, points: &[(Nanos, u32)]) -> Vec<(Nanos, f64)> {
    let reached = points.iter().map(|&(time, count)| (time, f64::from(count + origin)));
    std::iter::once((0, f64::from(origin))).chain(reached).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::expectation::Deadline;
    use crate::observe::{coverage::Coverage, reachability::Reachability, slot_bits::SlotBits};

    /// Builds a change for a timeline event. It reaches both recipients if `all` is set, and
    /// otherwise only one.
    fn change(results: &mut Results, entry: EntryIndex, began: Time, all: bool) -> Change {
        let (index_in_entry, wants_curve) = results.begin(entry);
        let mut waiting = SlotBits::new(4);
        waiting.insert(Slot(1));
        waiting.insert(Slot(2));
        let mut coverage = Coverage::new(
            began,
            Deadline { due: 9, expires: 9 },
            None,
            waiting,
            &Reachability::default(),
        );
        coverage.mark_reached(Slot(1), began + 5);
        if all {
            coverage.mark_reached(Slot(2), began + 7);
        }
        Change {
            occurrence: Occurrence { entry, nth: index_in_entry },
            member: MemberId(3),
            slot: Slot(3),
            kind: ChangeKind::Left,
            began,
            index_in_entry,
            coverage,
            wants_curve,
            is_awaited: true,
            first_suspected: None,
            first_dead: None,
            unknown_to_all: false,
            statuses: Vec::new(),
        }
    }

    #[test]
    fn curves_are_sampled_evenly_when_there_are_many_changes() {
        let large = true;
        let mut results = Results::new(large);
        let mut samples = Samples::new(large);
        // The measurements end out of order, and one timeline event must not crowd out another.
        for turn in 0..500 {
            let pair = [0, 1].map(|i| change(&mut results, 0, Time(2 * turn + i), turn >= 10));
            for (i, change) in pair.into_iter().enumerate().rev() {
                results.add(
                    2 * turn as u32 + i as u32,
                    change,
                    Ending::Superseded,
                    Time(9999),
                    &mut samples,
                );
            }
            assert!(results.curves.len() <= Limits::LARGE.curves as usize);
        }
        let late = change(&mut results, 1, Time(5000), true);
        results.add(1000, late, Ending::RunEnded, Time(9999), &mut samples);
        let indices: Vec<u32> =
            results.curves.iter().map(|(_, curve)| curve.index_in_entry).collect();
        assert!(indices.len() > 8, "{indices:?}");
        let mut sorted = indices[..indices.len() - 1].to_vec();
        sorted.sort_unstable();
        assert!(sorted.windows(2).all(|w| w[1] - w[0] == sorted[1]), "{indices:?}");
        let unlisted = results.unlisted(&["a".into(), "b".into()]);
        assert_eq!(unlisted.curves, [("a".to_owned(), 1000 - sorted.len() as u64)]);
        let (missed, more) = results.missed(Time(10_000));
        assert_eq!((results.updates.missed, missed.len(), more), (20, 20, 0));
        assert_eq!((missed[0].from, missed[0].held), (Time::ZERO, 9999));
    }
}
