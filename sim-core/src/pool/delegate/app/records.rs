//! Turns the times at which single nodes hold a wrong record into the periods of a health check.
//!
//! Each wrong record has its own clock, so many short errors on different nodes never add up. Only
//! a repair resets a clock. If its node stops or pauses, or its subject restarts, the clock is
//! *carried* until the same error appears again, on that slot or on a new node that replaces it.
//! The clocks that outlast their deadline form their subject's periods.

use std::collections::BTreeMap;

use wavetank_protocol::{Nanos, Time};

use crate::{
    Slot,
    health::{Failure, Periods},
    outcome::Reason,
};

/// What a record is about. A subject outlives the processes and containers that it stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// The write quorum of the ring of the cluster with this number.
    Quorum(u16),
    /// The ring instance that runs on a slot.
    Instance(Slot),
    /// The silence with this key.
    Silence(u32),
    /// The running containers of a slot in a network.
    Containers(Slot, u16),
    /// The stopped ring instance or container with this key.
    Gone(u32),
}

/// The state of one node's record.
#[derive(Clone, Copy, Debug)]
pub enum Verdict {
    /// The record is correct.
    Right,
    /// The subject is not running, and the record agrees. This repairs only a leftover record.
    Absent,
    /// The record is wrong.
    Wrong(Error),
    /// The check does not apply, because the node or the subject is not serving.
    Suspended,
}

/// Why a record is wrong.
#[derive(Clone, Copy, Debug)]
pub struct Error {
    pub subject: Subject,
    pub reason: Reason,
    /// When the error began, or any later time if it is already known.
    pub since: Time,
    /// The time that the protocol needs to repair it.
    pub deadline: Nanos,
}

/// An error that has ended on a slot.
#[derive(Clone, Copy, Debug)]
struct Span {
    slot: Slot,
    error: Error,
    until: Time,
}

/// The errors since a record was last correct.
#[derive(Debug, Default)]
struct Clock {
    spans: Vec<Span>,
    /// The time that the spans cover.
    elapsed: Nanos,
    /// The longest deadline of the spans.
    deadline: Nanos,
}

impl Clock {
    fn add(&mut self, span: Span) {
        let counted = self.spans.last().map_or(Time::ZERO, |last| last.until);
        self.elapsed += span.until.saturating_since(span.error.since.max(counted));
        self.deadline = self.deadline.max(span.error.deadline);
        self.spans.push(span);
    }

    fn is_overdue(&self) -> bool {
        self.elapsed > self.deadline
    }
}

/// The wrong records of all nodes for one check.
#[derive(Debug, Default)]
pub struct Records {
    /// The current errors with their earlier spans, by slot and key.
    wrong: Vec<BTreeMap<u32, (Error, Clock)>>,
    carried: BTreeMap<(Subject, Slot), Clock>,
    /// The clocks that ended after their deadline.
    overdue: Vec<Clock>,
    /// When each slot first ran a process.
    first_start: BTreeMap<Slot, Time>,
}

impl Records {
    /// Creates the state for a run with this many slots.
    pub fn new(slots: usize) -> Self {
        Self { wrong: (0..slots).map(|_| BTreeMap::new()).collect(), ..Self::default() }
    }

    /// Notes that a process runs on a slot.
    pub fn started(&mut self, slot: Slot, now: Time) {
        self.first_start.entry(slot).or_insert(now);
    }

    /// Sets the state of a node's record of `key` from `now` on.
    pub fn set(&mut self, slot: Slot, key: u32, verdict: Verdict, now: Time) {
        let known = self.wrong[slot.index()].get_mut(&key);
        match (known, verdict) {
            (None, Verdict::Right | Verdict::Absent | Verdict::Suspended) => {}
            // Nearly all errors are updates in transit, which need no span.
            (Some((error, clock)), Verdict::Right)
                if clock.spans.is_empty()
                    && self.carried.is_empty()
                    && now.saturating_since(error.since) <= error.deadline =>
            {
                self.wrong[slot.index()].remove(&key);
            }
            (Some(_), Verdict::Right) => self.repair(slot, key, now),
            (Some(_), Verdict::Suspended) => self.carry(slot, key, now),
            (None, Verdict::Wrong(new)) => self.begin(slot, key, new),
            (Some((old, clock)), Verdict::Wrong(new)) if old.subject == new.subject => {
                if old.reason != new.reason {
                    clock.add(Span { slot, error: *old, until: now });
                    *old = Error { since: now, ..new };
                }
            }
            (Some((old, _)), Verdict::Absent | Verdict::Wrong(_)) => {
                // A subject that stops is expected back, but one that returns is no longer gone.
                if matches!(old.subject, Subject::Gone(_)) {
                    self.repair(slot, key, now);
                } else {
                    self.carry(slot, key, now);
                }
                self.set(slot, key, verdict, now);
            }
        }
    }

    /// Ends the run, and returns the periods of the records that are overdue or cannot be repaired.
    pub fn finish(&mut self, end: Time) -> Periods<Subject> {
        let mut clocks = std::mem::take(&mut self.overdue);
        let mut open = Vec::new();
        for slot in Slot::all(self.wrong.len()) {
            for key in self.wrong_keys(slot) {
                let Some((error, clock)) = self.take(slot, key, end) else { continue };
                if clock.is_overdue() || error.reason.is_lasting() {
                    clocks.push(clock);
                    open.push((slot, error));
                }
            }
        }
        clocks.extend(std::mem::take(&mut self.carried).into_values().filter(Clock::is_overdue));
        let mut periods = merge(&clocks);
        // A period reports its latest reason.
        let kind =
            |(_, error): &(Slot, Error)| (error.reason.is_lasting(), error.subject, error.reason);
        open.sort_by_key(kind);
        for group in open.chunk_by(|a, b| kind(a) == kind(b)) {
            let nodes: Vec<Slot> = group.iter().map(|(slot, _)| *slot).collect();
            fail(&mut periods, &nodes, group[0].1, end);
        }
        periods
    }

    /// Returns whether a node's record of `key` is wrong.
    pub fn is_wrong(&self, slot: Slot, key: u32) -> bool {
        self.wrong[slot.index()].contains_key(&key)
    }

    /// Returns the keys of a node's wrong records.
    pub fn wrong_keys(&self, slot: Slot) -> Vec<u32> {
        self.wrong[slot.index()].keys().copied().collect()
    }

    fn begin(&mut self, slot: Slot, key: u32, error: Error) {
        let clock = self.carried.remove(&(error.subject, slot)).unwrap_or_default();
        self.wrong[slot.index()].insert(key, (error, clock));
    }

    fn repair(&mut self, slot: Slot, key: u32, now: Time) {
        let ended = self.take(slot, key, now).map(|(_, clock)| clock);
        self.overdue.extend(ended.filter(Clock::is_overdue));
    }

    fn carry(&mut self, slot: Slot, key: u32, now: Time) {
        let Some((error, mut clock)) = self.take(slot, key, now) else { return };
        // A subject can have several containers. The oldest error continues.
        let carried = self.carried.entry((error.subject, slot)).or_default();
        if carried.elapsed < clock.elapsed {
            std::mem::swap(carried, &mut clock);
        }
        self.overdue.extend(Some(clock).filter(Clock::is_overdue));
    }

    /// Ends a node's current error, and returns it with its clock.
    fn take(&mut self, slot: Slot, key: u32, now: Time) -> Option<(Error, Clock)> {
        let (error, own) = self.wrong[slot.index()].remove(&key)?;
        let mut clock = self.take_predecessor(slot, error, &own).unwrap_or_default();
        if clock.spans.is_empty() {
            clock = own;
        } else {
            own.spans.into_iter().for_each(|span| clock.add(span));
        }
        clock.add(Span { slot, error, until: now });
        Some((error, clock))
    }

    /// Takes the carried clock of the node that a new slot replaces, if any. The two may have run
    /// side by side for a while.
    fn take_predecessor(&mut self, slot: Slot, error: Error, own: &Clock) -> Option<Clock> {
        if self.carried.is_empty() {
            return None;
        }
        let started = self.first_start.get(&slot).filter(|&&at| at > Time::ZERO)?;
        let since = own.spans.first().map_or(error.since, |span| span.error.since);
        let is_predecessor = |clock: &Clock| {
            clock.spans.first().is_some_and(|first| first.error.since < since.min(*started))
        };
        let candidates = self
            .carried
            .range((error.subject, Slot(0))..=(error.subject, Slot(u32::MAX)))
            .filter(|(_, clock)| is_predecessor(clock));
        let (&key, _) = candidates.max_by_key(|(_, clock)| clock.elapsed)?;
        self.carried.remove(&key)
    }
}

/// Records that a check fails because of an error on some nodes.
fn fail(periods: &mut Periods<Subject>, nodes: &[Slot], error: Error, now: Time) {
    let Error { subject, reason, deadline, .. } = error;
    periods.set(subject, Some(Failure { reason, deadline, nodes }), now);
}

/// Merges the overlapping clocks of each subject into one period.
fn merge(clocks: &[Clock]) -> Periods<Subject> {
    /// At the same instant, beginnings come first.
    #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    enum Edge {
        ClockBegins,
        SpanBegins,
        SpanEnds,
        ClockEnds,
    }
    let mut edges = Vec::new();
    for Clock { spans, .. } in clocks {
        edges.extend(spans.first().map(|span| (span.error.since, Edge::ClockBegins, span)));
        edges.extend(spans.iter().map(|span| (span.error.since, Edge::SpanBegins, span)));
        edges.extend(spans.iter().map(|span| (span.until, Edge::SpanEnds, span)));
        edges.extend(spans.last().map(|span| (span.until, Edge::ClockEnds, span)));
    }
    edges.sort_by_key(|&(at, edge, span)| (span.error.subject, at, edge));
    let mut periods = Periods::default();
    // `nodes` has the slot of each open span.
    let (mut clocks, mut nodes) = (0, Vec::new());
    for (at, edge, &Span { slot, error, .. }) in edges {
        match edge {
            Edge::ClockBegins => clocks += 1,
            Edge::SpanBegins => {
                nodes.push(slot);
                fail(&mut periods, &nodes, error, at);
            }
            Edge::SpanEnds => {
                _ = nodes.iter().position(|node| *node == slot).map(|i| nodes.swap_remove(i));
            }
            Edge::ClockEnds => clocks -= 1,
        }
        if clocks == 0 {
            periods.set(error.subject, None, at);
        } else if nodes.is_empty() {
            periods.suspend(error.subject, at);
        }
    }
    periods
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Clone, Copy)]
    enum Step {
        Fail,
        Pass,
        Stop,
    }
    use Step::{Fail, Pass, Stop};

    /// Returns the start and duration of the periods in a run of 100 with a deadline of 20. Each
    /// slot starts with its first step.
    fn periods(steps: &[(u64, u32, Step)]) -> Vec<(u64, Nanos)> {
        let mut records = Records::new(4);
        for &(at, slot, step) in steps {
            let (subject, reason) = (Subject::Silence(0), Reason::NotSynced);
            let verdict = match step {
                Fail => Verdict::Wrong(Error { subject, reason, since: Time(at), deadline: 20 }),
                Pass => Verdict::Right,
                Stop => Verdict::Suspended,
            };
            records.started(Slot(slot), Time(at));
            records.set(Slot(slot), 0, verdict, Time(at));
        }
        records.finish(Time(100)).iter().map(|(_, p)| (p.from.0, p.duration())).collect()
    }

    #[test]
    fn overlapping_errors_on_different_nodes_do_not_add_up() {
        assert_eq!(periods(&[(0, 0, Fail), (10, 1, Fail), (15, 0, Pass), (25, 1, Pass)]), []);
        let long = [(0, 0, Fail), (10, 1, Fail), (25, 0, Pass), (35, 1, Pass)];
        assert_eq!(periods(&long), [(0, 35)]);
    }

    #[test]
    fn only_a_repair_resets_the_clock() {
        let steps = |end| [(0, 0, Fail), (15, 0, end), (50, 0, Fail), (65, 0, Pass)];
        assert_eq!(periods(&steps(Stop)), [(0, 30)]);
        assert_eq!(periods(&steps(Pass)), []);
    }

    #[test]
    fn a_new_node_continues_the_clock_of_the_node_that_it_replaces() {
        let surge = [(0, 0, Fail), (10, 1, Fail), (15, 0, Stop), (25, 1, Pass)];
        assert_eq!(periods(&surge), [(0, 25)]);
        let bystander = [(0, 1, Pass), (0, 0, Fail), (10, 1, Fail), (15, 0, Stop), (25, 1, Pass)];
        assert_eq!(periods(&bystander), []);
    }
}
