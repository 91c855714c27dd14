//! Measures the dissemination (*spread*) of delegate messages sent by the timeline: which nodes
//! should receive each message, which did, and when.
//!
//! A spread is measured until all recipients have the message or the run ends. Completed
//! spreads are immediately converted to samples, so only open ones use memory.

use std::{collections::BTreeMap, fmt::Debug, hash::Hash};

use rustc_hash::FxHashMap;
use wavetank_protocol::Time;

use super::{
    EntryIndex, MAX_LISTED_NAMES, Occurrence,
    coverage::{Coverage, CoverageResult},
    measures::RunEnd,
    reachability::Reachability,
    recipients::Ending,
    results::curve_from_counts,
    samples::NamedSamples,
};
use crate::{
    Slot,
    expectation::Tally,
    metrics::{FAMILIES, Family, Metric},
    outcome::{Curve, Incident, Outcome, Sample},
};

/// Maximum number of curves per message kind. Each timeline event still gets at least
/// `MIN_CURVES_OF_ENTRY`.
const MAX_CURVES: usize = 256;
const MIN_CURVES_OF_ENTRY: usize = 16;

/// Returns whether there is room to keep another spread as a curve.
pub fn wants_curve(curves: &[Curve], curve: &str, occurrence: &str) -> bool {
    let of_kind = || curves.iter().filter(|c| c.curve == curve);
    let of_entry = of_kind().filter(|c| entry_name(&c.occurrence) == entry_name(occurrence));
    of_kind().count() < MAX_CURVES || of_entry.count() < MIN_CURVES_OF_ENTRY
}

/// Extracts the timeline event ID from an occurrence name.
fn entry_name(occurrence: &str) -> &str {
    occurrence.split_once('#').map_or(occurrence, |(entry, _)| entry)
}

/// Identifies a message. Nodes treat messages with equal keys as the same message.
pub trait SpreadKey: Copy + Debug + Eq + Hash {
    /// Returns the metrics for this kind of message.
    fn kind(self) -> &'static SpreadKind;
}

/// The metrics for one kind of message.
#[derive(Debug)]
pub struct SpreadKind {
    /// The family of expectations, with the counter for nodes that never receive the message.
    pub family: &'static Family,
    /// The curve for the number of nodes that have the message. An empty name means no curve.
    pub curve: &'static str,
    /// The metrics for the time to reach 50%, 90%, 99%, 99.9% and 100% of nodes.
    pub times: [Option<&'static Metric>; 5],
}

/// Totals for all messages of one family.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    /// Number of messages.
    pub sent: u64,
    /// Number of messages that some node missed or received after they were due.
    pub late: u64,
    /// Number of first arrivals by push/pull.
    pub by_push_pull: u64,
    /// The final states of the expectations.
    pub tally: Tally,
}

/// A message whose dissemination is being measured.
#[derive(Debug)]
pub struct Spread<K> {
    /// The occurrence that sent the message.
    pub occurrence: Occurrence,
    /// The occurrence's name.
    pub occurrence_name: String,
    /// Name of the sender.
    pub subject: String,
    /// The sender's slot.
    pub slot: Slot,
    /// When the message was sent.
    pub began: Time,
    /// The key of the message.
    pub key: K,
    /// The recipients, and when they received the message.
    pub coverage: Coverage,
    /// Whether timeline events that run after this message is known are still waiting for it.
    pub is_awaited: bool,
}

/// All spreads in a run.
#[derive(Debug)]
pub struct Spreads<K> {
    /// Open spreads, in start order.
    open: Vec<Option<Spread<K>>>,
    /// Indexes into `open`, by message key.
    by_key: FxHashMap<K, Vec<u32>>,
    /// Timeline events with a spread that just completed.
    complete: Vec<EntryIndex>,
    samples: NamedSamples,
    curves: Vec<Curve>,
    /// Number of spreads without a curve, by timeline event.
    without_curve: BTreeMap<String, u64>,
    /// Totals by family.
    totals: BTreeMap<&'static str, Totals>,
    /// The messages that some nodes missed, each with the first of those nodes.
    missed: Vec<(Incident, Vec<Slot>)>,
}

impl<K> Default for Spreads<K> {
    fn default() -> Self {
        let (open, by_key, complete) = Default::default();
        let (samples, curves, without_curve, totals, missed) = Default::default();
        Self { open, by_key, complete, samples, curves, without_curve, totals, missed }
    }
}

impl<K: SpreadKey> Spreads<K> {
    /// Starts measuring a spread.
    pub fn begin(&mut self, mut spread: Spread<K>) {
        // If the same message is sent twice, a node that has one copy has both.
        let duplicates = self.by_key.entry(spread.key).or_default();
        for &index in duplicates.iter() {
            if let Some(duplicate) = &self.open[index as usize] {
                for slot in duplicate.coverage.reached().iter().chain([duplicate.slot]) {
                    spread.coverage.mark_reached(slot, spread.began);
                }
            }
        }
        duplicates.push(self.open.len() as u32);
        let index = self.open.len() as u32;
        let now = spread.began;
        self.open.push(Some(spread));
        self.check(index, now);
    }

    /// Records that a slot received a message for the first time, by push/pull or otherwise.
    pub fn heard(&mut self, key: K, slot: Slot, by_push_pull: bool, now: Time) {
        let Some(indices) = self.by_key.get(&key) else { return };
        let mut known = Vec::new();
        for &index in indices {
            if let Some(spread) = &mut self.open[index as usize]
                && spread.coverage.mark_reached(slot, now)
            {
                if by_push_pull {
                    self.totals.entry(key.kind().family.name).or_default().by_push_pull += 1;
                }
                known.extend(spread.coverage.is_known().then_some(index));
            }
        }
        for index in known {
            self.check(index, now);
        }
    }

    /// Returns whether a message is still being measured.
    pub fn is_open(&self, key: K) -> bool {
        let mut indices = self.by_key.get(&key).into_iter().flatten();
        indices.any(|&index| self.open[index as usize].is_some())
    }

    /// Ends the measurement of a message that no longer exists. `why` applies to the nodes that have
    /// not received it.
    pub fn withdraw(&mut self, key: K, why: Ending, now: Time) {
        for index in self.by_key.remove(&key).unwrap_or_default() {
            if let Some(spread) = self.open[index as usize].take() {
                self.add_result(spread, why, now);
            }
        }
    }

    /// Updates which nodes a partition separates from the open messages.
    pub fn update_partitions(&mut self, reach: &Reachability, now: Time) {
        self.open.iter_mut().flatten().for_each(|s| s.coverage.update_partitions(reach, now));
    }

    /// Discards the measurement of a message that a slot just tried to send but its own node
    /// rejected.
    pub fn drop_refused(&mut self, slot: Slot, now: Time) {
        let own =
            |s: &Option<Spread<K>>| s.as_ref().is_some_and(|s| s.slot == slot && s.began == now);
        if let Some(last) = self.open.iter().rposition(own)
            && let Some(refused) = self.open[last].take()
            && let Some(duplicates) = self.by_key.get_mut(&refused.key)
        {
            duplicates.retain(|&i| i as usize != last);
        }
    }

    /// Records that a slot has stopped or has left the target group of the messages that match
    /// `applies`.
    pub fn stopped(&mut self, slot: Slot, now: Time, applies: impl Fn(K) -> bool) {
        let mut index = 0;
        // Completing a spread can shorten the list.
        while index < self.open.len() {
            if let Some(spread) = &mut self.open[index]
                && applies(spread.key)
            {
                spread.coverage.stopped(slot, now);
                self.check(index as u32, now);
            }
            index += 1;
        }
    }

    /// Drains the timeline events whose spreads have all completed.
    pub fn take_complete(&mut self) -> Vec<EntryIndex> {
        let open = &self.open;
        let is_open =
            |entry| open.iter().flatten().any(|s| s.is_awaited && s.occurrence.entry == entry);
        let mut complete = std::mem::take(&mut self.complete);
        complete.retain(|&entry| !is_open(entry));
        complete
    }

    /// Returns whether a spread has completed since the last call to [`Self::take_complete`].
    pub fn has_complete(&self) -> bool {
        !self.complete.is_empty()
    }

    /// Releases the timeline events that wait for a spread once it is known, and ends its
    /// measurement once it has no recipient left to reach.
    fn check(&mut self, index: u32, now: Time) {
        let Some(open) = self.open.get_mut(index as usize) else { return };
        if let Some(spread) = open.as_mut().filter(|s| s.is_awaited && s.coverage.is_known()) {
            spread.is_awaited = false;
            self.complete.push(spread.occurrence.entry);
        }
        let Some(spread) = open.take_if(|spread| spread.coverage.is_complete()) else { return };
        if let Some(duplicates) = self.by_key.get_mut(&spread.key) {
            duplicates.retain(|&i| i != index);
            if duplicates.is_empty() {
                self.by_key.remove(&spread.key);
            }
        }
        while self.open.last().is_some_and(Option::is_none) {
            self.open.pop();
        }
        self.add_result(spread, Ending::Superseded, now);
    }

    /// Adds a spread's samples, counts and curve. `why` applies to the nodes that it has not reached.
    fn add_result(&mut self, spread: Spread<K>, why: Ending, now: Time) {
        let kind = spread.key.kind();
        let CoverageResult { tally, mut missed, is_late, height, times, points } =
            spread.coverage.finish(why, now);
        let totals = self.totals.entry(kind.family.name).or_default();
        totals.sent += 1;
        totals.late += u64::from(is_late);
        totals.tally += tally;
        if tally.missed > 0 {
            missed.truncate(MAX_LISTED_NAMES);
            let incident = Incident {
                metric: kind.family.missed.name.to_owned(),
                occurrence: spread.occurrence_name.clone(),
                subject: spread.subject.clone(),
                from: spread.began.since_start(),
                until: (why != Ending::RunEnded).then_some(now.since_start()),
                held: (now - spread.began).saturating_mul(tally.missed),
                count: tally.missed,
                observers: Vec::new(),
            };
            self.missed.push((incident, missed));
        }
        let Some(times) = times else { return };
        let times = kind.times.into_iter().zip(times);
        for (metric, value) in times.filter_map(|(metric, value)| Some((metric?, value))) {
            self.samples.push(Sample {
                occurrence: spread.occurrence_name.clone(),
                subject: spread.subject.clone(),
                ..Sample::new(metric, spread.began, value)
            });
        }
        if kind.curve.is_empty() {
            return;
        }
        if !wants_curve(&self.curves, kind.curve, &spread.occurrence_name) {
            let entry = entry_name(&spread.occurrence_name).to_owned();
            *self.without_curve.entry(entry).or_default() += 1;
            return;
        }
        self.curves.push(Curve {
            curve: kind.curve,
            occurrence: spread.occurrence_name,
            subject: spread.subject,
            at: spread.began.since_start(),
            members: u64::from(height) + 1,
            points: curve_from_counts(1, &points),
        });
    }

    /// Ends all measurements and adds them to the outcome. Returns the totals by family.
    pub fn finish(
        &mut self,
        end: &RunEnd<'_>,
        outcome: &mut Outcome,
    ) -> impl Fn(&Family) -> Totals + use<K> {
        for spread in std::mem::take(&mut self.open).into_iter().flatten() {
            self.add_result(spread, Ending::RunEnded, end.cluster.now);
        }
        self.missed.sort_by_key(|(incident, _)| incident.from);
        for (incident, slots) in std::mem::take(&mut self.missed) {
            let name = |slot| end.levels.processes.name_at(slot, Time(incident.from), end.cluster);
            let observers = slots.into_iter().map(name).collect();
            outcome.troubles.push(Incident { observers, ..incident });
        }
        self.samples.finish(outcome);
        outcome.curves.append(&mut self.curves);
        outcome.unlisted.curves.extend(std::mem::take(&mut self.without_curve));
        let totals = std::mem::take(&mut self.totals);
        let of = move |family: &Family| totals.get(family.name).copied().unwrap_or_default();
        for family in FAMILIES {
            outcome.add_expectations(family, of(family).tally);
        }
        of
    }
}

#[cfg(test)]
mod tests {
    use wavetank_protocol::Nanos;

    use super::*;
    use crate::metrics;
    use crate::{expectation::Deadline, observe::slot_bits::SlotBits};

    const DEADLINE: Deadline = Deadline { due: 60, expires: 1000 };
    const BY_GOSSIP: bool = false;
    const BY_PUSH_PULL: bool = true;

    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
    struct Event(u32);

    impl SpreadKey for Event {
        fn kind(self) -> &'static SpreadKind {
            const KIND: SpreadKind = SpreadKind {
                family: &metrics::family::EVENTS,
                curve: "event",
                times: [
                    Some(&metrics::EVENT_T50),
                    Some(&metrics::EVENT_T90),
                    Some(&metrics::EVENT_T99),
                    Some(&metrics::EVENT_T999),
                    Some(&metrics::EVENT_T100),
                ],
            };
            &KIND
        }
    }

    fn spread(
        entry: EntryIndex,
        slot: Slot,
        began: Time,
        key: Event,
        receivers: &[u32],
    ) -> Spread<Event> {
        let mut waiting = SlotBits::new(64);
        for &slot in receivers {
            waiting.insert(Slot(slot));
        }
        Spread {
            occurrence: Occurrence { entry, nth: 0 },
            occurrence_name: format!("e{entry}"),
            subject: format!("n{slot}"),
            slot,
            began,
            key,
            is_awaited: true,
            coverage: Coverage::new(began, DEADLINE, Some(slot), waiting, &Reachability::default()),
        }
    }

    fn value(spreads: &Spreads<Event>, metric: &Metric, nth: usize) -> Option<Nanos> {
        let mut samples = spreads.samples.list.iter().filter(|s| s.metric == metric);
        samples.nth(nth).expect("the sample exists").value
    }

    #[test]
    fn a_spread_completes_when_all_running_recipients_have_received_it() {
        let mut spreads = Spreads::default();
        let what = Event(5);
        spreads.begin(spread(0, Slot(0), Time(100), what, &[1, 2, 3, 4]));
        spreads.heard(what, Slot(1), BY_GOSSIP, Time(110));
        spreads.heard(what, Slot(1), BY_GOSSIP, Time(111));
        spreads.heard(Event(6), Slot(2), BY_GOSSIP, Time(112));
        spreads.heard(what, Slot(2), BY_GOSSIP, Time(130));
        spreads.heard(what, Slot(3), BY_PUSH_PULL, Time(150));
        assert!(!spreads.has_complete());
        spreads.stopped(Slot(4), Time(150), |_| true);
        assert_eq!(spreads.take_complete(), [0]);
        assert_eq!(value(&spreads, &metrics::EVENT_T50, 0), Some(30));
        assert_eq!(value(&spreads, &metrics::EVENT_T100, 0), Some(50));
        assert_eq!(spreads.curves[0].members, 4);
        assert_eq!(spreads.curves[0].points, [(0, 1.0), (10, 2.0), (30, 3.0), (50, 4.0)]);
        assert!(spreads.open.is_empty() && spreads.by_key.is_empty());
        let tally = Tally { expected: 4, met: 3, stopped: 1, ..Tally::default() };
        assert_eq!(spreads.totals["events"], Totals { sent: 1, late: 0, by_push_pull: 1, tally });
    }

    #[test]
    fn one_delivery_counts_for_the_same_event_from_two_senders() {
        let mut spreads = Spreads::default();
        let what = Event(5);
        spreads.begin(spread(0, Slot(0), Time(100), what, &[1, 2]));
        spreads.heard(what, Slot(2), BY_GOSSIP, Time(105));
        spreads.begin(spread(1, Slot(1), Time(110), what, &[0, 2]));
        assert_eq!(spreads.take_complete(), [1]);
        assert_eq!(value(&spreads, &metrics::EVENT_T100, 0), Some(0));
        spreads.heard(what, Slot(1), BY_GOSSIP, Time(120));
        assert_eq!(value(&spreads, &metrics::EVENT_T100, 1), Some(20));
    }

    #[test]
    fn one_delivery_can_complete_two_spreads_of_the_same_event() {
        let mut spreads = Spreads::default();
        let what = Event(5);
        spreads.begin(spread(0, Slot(0), Time(100), what, &[1, 2]));
        spreads.heard(what, Slot(1), BY_GOSSIP, Time(100));
        spreads.begin(spread(0, Slot(1), Time(100), what, &[0, 2]));
        spreads.heard(what, Slot(2), BY_GOSSIP, Time(120));
        assert_eq!(spreads.take_complete(), [0, 0]);
        assert!(spreads.open.is_empty() && spreads.by_key.is_empty());
    }

    #[test]
    fn each_timeline_event_keeps_some_curves_and_counts_the_rest() {
        let mut spreads = Spreads::default();
        for (entry, count) in [(0, 300), (1, 20)] {
            for i in 0..count {
                let what = Event(1000 * u32::from(entry) + i);
                spreads.begin(spread(entry, Slot(0), Time(100), what, &[1]));
                spreads.heard(what, Slot(1), BY_GOSSIP, Time(110));
            }
        }
        assert_eq!(spreads.curves.len(), 256 + 16);
        assert_eq!((spreads.without_curve["e0"], spreads.without_curve["e1"]), (44, 4));
    }
}
