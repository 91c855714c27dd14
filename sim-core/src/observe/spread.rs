//! Measures the dissemination (*spread*) of delegate messages sent by the timeline: which nodes
//! should receive each message, which did, and when.
//!
//! A spread is measured until all live, reachable nodes have the message or the run ends. Completed
//! spreads are immediately converted to samples, so only open ones use memory.

use std::{collections::BTreeMap, fmt::Debug, hash::Hash};

use rustc_hash::FxHashMap;
use wavetank_protocol::{Nanos, Time};

use super::{
    EntryIndex, MAX_LISTED_NAMES, Occurrence, coverage::Coverage, measures::RunEnd,
    results::curve_from_counts, samples::NamedSamples, slot_bits::SlotBits,
};
use crate::{
    Slot,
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
    /// Returns the metric names for this kind of message.
    fn kind(self) -> &'static SpreadKind;
}

/// The metric names for one kind of message.
#[derive(Debug)]
pub struct SpreadKind {
    /// The curve for the number of nodes that have the message.
    pub curve: &'static str,
    /// The metrics for the time to reach 50%, 90%, 99%, 99.9% and 100% of nodes. An empty name
    /// means no metric.
    pub times: [&'static str; 5],
    /// The counter for nodes that never receive the message.
    pub missed: &'static str,
}

/// Totals for all messages of one kind. A push/pull arrival within [`Spreads::gossip_duration`]
/// counts as a gossip arrival.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// Number of messages.
    pub sent: u64,
    /// Number of messages that some node first received by push/pull or never received.
    pub late: u64,
    /// Number of live, reachable nodes that never received a message.
    pub missed: u64,
    /// Number of first arrivals by push/pull.
    pub by_push_pull: u64,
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
    /// The live, reachable nodes, and when they received the message.
    pub coverage: Coverage,
    /// Nodes that first received the message by push/pull, after [`Spreads::gossip_duration`].
    pub heard_by_push_pull: SlotBits,
}

impl<K> Spread<K> {
    /// Records that the message reached a slot. Returns whether the slot was still waiting for it.
    fn mark_heard(&mut self, slot: Slot, by_push_pull: bool, now: Time) -> bool {
        let is_new = self.coverage.mark_reached(slot, now);
        if is_new && by_push_pull {
            self.heard_by_push_pull.insert(slot);
        }
        is_new
    }

    fn is_complete(&self) -> bool {
        self.coverage.waiting().len() == 0
    }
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
    /// Totals for each message kind, by curve name.
    tallies: BTreeMap<&'static str, Tally>,
    /// How long a message is gossiped. A node that receives it by push/pull within this time would
    /// have received it by gossip anyway. If 0, every push/pull arrival counts as one.
    pub gossip_duration: Nanos,
}

impl<K> Default for Spreads<K> {
    fn default() -> Self {
        let (open, by_key, complete) = Default::default();
        let (samples, curves, without_curve, tallies) = Default::default();
        Self { open, by_key, complete, samples, curves, without_curve, tallies, gossip_duration: 0 }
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
                    spread.mark_heard(
                        slot,
                        duplicate.heard_by_push_pull.contains(slot),
                        spread.began,
                    );
                }
            }
        }
        duplicates.push(self.open.len() as u32);
        let index = self.open.len() as u32;
        self.open.push(Some(spread));
        self.finish_if_complete(index);
    }

    /// Records that a slot received a message for the first time, by push/pull or otherwise.
    pub fn heard(&mut self, key: K, slot: Slot, by_push_pull: bool, now: Time) {
        let Some(indices) = self.by_key.get(&key) else { return };
        let mut complete = Vec::new();
        for &index in indices {
            if let Some(spread) = &mut self.open[index as usize]
                && spread.mark_heard(
                    slot,
                    by_push_pull && now >= spread.began + self.gossip_duration,
                    now,
                )
                && spread.is_complete()
            {
                complete.push(index);
            }
        }
        for index in complete {
            self.finish_if_complete(index);
        }
    }

    /// Returns whether a message is still being measured.
    pub fn is_open(&self, key: K) -> bool {
        let mut indices = self.by_key.get(&key).into_iter().flatten();
        indices.any(|&index| self.open[index as usize].is_some())
    }

    /// Cancels the measurement of a message that no node is expected to receive anymore.
    pub fn withdraw(&mut self, key: K) {
        for index in self.by_key.remove(&key).unwrap_or_default() {
            self.open[index as usize] = None;
        }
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

    /// Excludes a slot from the messages that match `applies`, because it has stopped or left their
    /// target group.
    pub fn exclude(&mut self, slot: Slot, applies: impl Fn(K) -> bool) {
        let mut index = 0;
        // Completing a spread can shorten the list.
        while index < self.open.len() {
            if let Some(spread) = &mut self.open[index]
                && applies(spread.key)
            {
                spread.heard_by_push_pull.remove(slot);
                spread.coverage.exclude(slot);
                self.finish_if_complete(index as u32);
            }
            index += 1;
        }
    }

    /// Drains the timeline events whose spreads have all completed.
    pub fn take_complete(&mut self) -> Vec<EntryIndex> {
        let open = &self.open;
        let is_open = |entry| open.iter().flatten().any(|s| s.occurrence.entry == entry);
        let mut complete = std::mem::take(&mut self.complete);
        complete.retain(|&entry| !is_open(entry));
        complete
    }

    /// Returns whether a spread has completed since the last call to [`Self::take_complete`].
    pub fn has_complete(&self) -> bool {
        !self.complete.is_empty()
    }

    fn finish_if_complete(&mut self, index: u32) {
        let open = &mut self.open[index as usize];
        if open.as_ref().is_none_or(|s| !s.is_complete()) {
            return;
        }
        let Some(spread) = open.take() else { return };
        self.complete.push(spread.occurrence.entry);
        if let Some(duplicates) = self.by_key.get_mut(&spread.key) {
            duplicates.retain(|&i| i != index);
            if duplicates.is_empty() {
                self.by_key.remove(&spread.key);
            }
        }
        while self.open.last().is_some_and(Option::is_none) {
            self.open.pop();
        }
        self.add_result(spread);
    }

    /// Adds a spread's samples, counts and curve.
    fn add_result(&mut self, spread: Spread<K>) {
        let kind = spread.key.kind();
        let tally = self.tallies.entry(kind.curve).or_default();
        let (missed, by_push_pull) =
            (spread.coverage.waiting().len(), spread.heard_by_push_pull.len());
        tally.sent += 1;
        tally.late += u64::from(missed + by_push_pull > 0);
        tally.missed += u64::from(missed);
        tally.by_push_pull += u64::from(by_push_pull);
        let reached = spread.coverage.finish();
        if reached.expected == 0 {
            return;
        }
        let times = kind.times.into_iter().zip(reached.times);
        for (metric, value) in times.filter(|(metric, _)| !metric.is_empty()) {
            self.samples.push(Sample {
                metric,
                occurrence: spread.occurrence_name.clone(),
                subject: spread.subject.clone(),
                observer: String::new(),
                time: spread.began.since_start(),
                value,
            });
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
            members: u64::from(reached.expected) + 1,
            points: curve_from_counts(1, &reached.points.unwrap_or_default()),
        });
    }

    /// Ends all measurements and adds them to the outcome. Returns a function that looks up a
    /// kind's totals by curve name.
    pub fn finish(
        &mut self,
        end: &RunEnd<'_>,
        outcome: &mut Outcome,
    ) -> impl Fn(&str) -> Tally + use<K> {
        for spread in std::mem::take(&mut self.open).into_iter().flatten() {
            let waiting = spread.coverage.waiting();
            let count = u64::from(waiting.len());
            if count > 0 {
                outcome.troubles.push(Incident {
                    metric: spread.key.kind().missed.to_owned(),
                    occurrence: spread.occurrence_name.clone(),
                    subject: spread.subject.clone(),
                    from: spread.began.since_start(),
                    until: None,
                    held: (end.cluster.now - spread.began).saturating_mul(count),
                    count,
                    observers: waiting
                        .iter()
                        .take(MAX_LISTED_NAMES)
                        .map(|s| end.cluster.slot_name(s))
                        .collect(),
                });
            }
            self.add_result(spread);
        }
        self.samples.finish(outcome);
        outcome.curves.append(&mut self.curves);
        outcome.unlisted.curves.extend(std::mem::take(&mut self.without_curve));
        let tallies = std::mem::take(&mut self.tallies);
        move |curve| tallies.get(curve).copied().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BY_GOSSIP: bool = false;
    const BY_PUSH_PULL: bool = true;

    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
    struct Event(u32);

    impl SpreadKey for Event {
        fn kind(self) -> &'static SpreadKind {
            const TIMES: [&str; 5] = ["t50", "t90", "t99", "t999", "t100"];
            &SpreadKind { curve: "event", times: TIMES, missed: "missed" }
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
            heard_by_push_pull: waiting.empty_like(),
            coverage: Coverage::with_curve(began, waiting),
        }
    }

    fn value(spreads: &Spreads<Event>, metric: &str, nth: usize) -> Option<Nanos> {
        let mut samples = spreads.samples.list.iter().filter(|s| s.metric == metric);
        samples.nth(nth).expect("a sample").value
    }

    #[test]
    fn a_spread_is_complete_when_all_running_receivers_have_heard_it() {
        let mut spreads = Spreads::default();
        let what = Event(5);
        spreads.begin(spread(0, Slot(0), Time(100), what, &[1, 2, 3, 4]));
        spreads.heard(what, Slot(1), BY_GOSSIP, Time(110));
        spreads.heard(what, Slot(1), BY_GOSSIP, Time(111));
        spreads.heard(Event(6), Slot(2), BY_GOSSIP, Time(112));
        spreads.heard(what, Slot(2), BY_GOSSIP, Time(130));
        spreads.heard(what, Slot(3), BY_PUSH_PULL, Time(150));
        assert!(!spreads.has_complete());
        spreads.exclude(Slot(4), |_| true);
        assert_eq!(spreads.take_complete(), [0]);
        assert_eq!(value(&spreads, "t50", 0), Some(30));
        assert_eq!(value(&spreads, "t100", 0), Some(50));
        assert_eq!(spreads.curves[0].members, 4);
        assert_eq!(spreads.curves[0].points, [(0, 1.0), (10, 2.0), (30, 3.0), (50, 4.0)]);
        assert!(spreads.open.is_empty() && spreads.by_key.is_empty());
        assert_eq!(
            spreads.tallies["event"],
            Tally { sent: 1, late: 1, missed: 0, by_push_pull: 1 }
        );
    }

    #[test]
    fn receivers_that_stop_no_longer_count() {
        let mut spreads = Spreads::default();
        let what = Event(5);
        spreads.begin(spread(0, Slot(0), Time(100), what, &[1, 2]));
        spreads.heard(what, Slot(1), BY_PUSH_PULL, Time(150));
        spreads.exclude(Slot(1), |_| true);
        spreads.heard(what, Slot(2), BY_GOSSIP, Time(130));
        assert_eq!(value(&spreads, "t100", 0), Some(30));
        assert_eq!(spreads.tallies["event"].by_push_pull, 0);
        assert_eq!(spreads.curves[0].members, 2);
    }

    #[test]
    fn the_same_event_from_two_senders_is_heard_once() {
        let mut spreads = Spreads::default();
        let what = Event(5);
        spreads.begin(spread(0, Slot(0), Time(100), what, &[1, 2]));
        spreads.heard(what, Slot(2), BY_GOSSIP, Time(105));
        spreads.begin(spread(1, Slot(1), Time(110), what, &[0, 2]));
        assert_eq!(spreads.take_complete(), [1]);
        assert_eq!(value(&spreads, "t100", 0), Some(0));
        spreads.heard(what, Slot(1), BY_GOSSIP, Time(120));
        assert_eq!(value(&spreads, "t100", 1), Some(20));
    }

    #[test]
    fn one_node_can_be_the_last_to_hear_two_spreads_of_the_same_event() {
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
    fn each_entry_keeps_some_curves_and_the_others_are_counted() {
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

    /// In a large cluster each arrival is a bit; the results are the same.
    #[test]
    fn large_clusters_have_the_same_results() {
        let (what, all) = (Event(5), 5000);
        let mut waiting = SlotBits::new(all as usize);
        (1..all).for_each(|slot| waiting.insert(Slot(slot)));
        let mut spreads = Spreads::default();
        spreads.begin(Spread {
            heard_by_push_pull: waiting.empty_like(),
            coverage: Coverage::with_curve(Time(100), waiting),
            ..spread(0, Slot(0), Time(100), what, &[])
        });
        (1..all).for_each(|slot| {
            spreads.heard(what, Slot(slot), BY_GOSSIP, Time(100 + u64::from(slot)));
        });
        assert_eq!(spreads.take_complete(), [0]);
        for (metric, value) in [("t50", 2500), ("t99", 4950), ("t100", 4999)] {
            assert_eq!(self::value(&spreads, metric, 0), Some(value), "{metric}");
        }
        assert!(spreads.curves[0].points.len() < 250);
    }
}
