//! Expectations: which nodes should receive a message, what happened to each, and the resulting
//! metrics. All kinds of messages use this one implementation.
//!
//! A [`Spread`] only collects arrival and stop times. The states are derived afterward from those
//! times and the history of partitions.

use std::collections::{BTreeMap, BTreeSet};

use super::{Curve, Node, Recount, Sample, World, deadlines::Deadline};

/// The metric names for one kind of message. An empty name means no metric.
#[derive(Debug)]
pub struct Kind {
    /// The key of its totals under `expectations`.
    pub family: &'static str,
    /// The curve of the number of nodes reached.
    pub curve: &'static str,
    /// The times to reach 50%, 90%, 99%, 99.9% and 100% of the nodes.
    pub times: [&'static str; 5],
    /// The counter of missed expectations.
    pub missed: &'static str,
}

/// Creates a [`Kind`] whose metrics all have the same prefix.
macro_rules! kind {
    ($family:literal, $curve:literal, $prefix:literal) => {
        $crate::recount::spread::Kind {
            family: $family,
            curve: $curve,
            times: [
                concat!($prefix, ".t50"),
                concat!($prefix, ".t90"),
                concat!($prefix, ".t99"),
                concat!($prefix, ".t999"),
                concat!($prefix, ".t100"),
            ],
            missed: concat!($prefix, ".missed"),
        }
    };
}

pub(super) use kind;

/// Maximum number of curves kept per kind of message, and the minimum kept per timeline event.
const CURVES: usize = 256;
const CURVES_OF_ENTRY: usize = 16;

/// The final state of an expectation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    /// The message arrived before it expired.
    Met,
    /// The message was overdue when the node stopped waiting, or arrived after it expired.
    Missed,
    /// The node stopped before the message was due.
    Stopped,
    /// The node spent most of its wait partitioned from the message.
    Partitioned,
    /// A later event made the message obsolete before it was due.
    Superseded,
    /// The run ended before the message was due.
    Pending,
}

/// The nodes from which a recipient can get a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// The origin, and every running recipient that has the message.
    Holders,
    /// Only the origin.
    Origin,
    /// No other node is needed, so partitions do not matter.
    Itself,
}

/// The times at which an expectation was created, the message arrived and the node stopped.
#[derive(Clone, Copy, Debug)]
struct Recipient {
    since: u64,
    arrived: Option<u64>,
    stopped: Option<u64>,
}

/// A message and the nodes that are expected to receive it.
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
    /// The time limits of every recipient.
    pub deadline: Deadline,
    source: Source,
    recipients: BTreeMap<String, Recipient>,
}

/// Returns the nodes that are eligible for a message that `origin` sends now and that match `fits`.
pub fn eligible(world: &World, origin: &str, fits: impl Fn(&str, &Node) -> bool) -> Vec<String> {
    let sender = &world.node(origin).name;
    let is_eligible = |(slot, node): &(&String, &Node)| {
        // A node that starts at the same instant is not eligible, unless the run starts then.
        (node.started < world.now || node.started == 0)
            && !node.called_leave
            && node.name != *sender
            && world.is_same_cluster(origin, slot)
            && fits(slot, node)
    };
    world.running().filter(is_eligible).map(|(slot, _)| slot.clone()).collect()
}

impl Spread {
    /// Starts tracking a message that `origin` sends now.
    pub fn begin(
        world: &World,
        event: &str,
        origin: &str,
        (deadline, source): (Deadline, Source),
        recipients: Vec<String>,
    ) -> Self {
        let mut spread = Self {
            event: event.to_owned(),
            origin: origin.to_owned(),
            subject: world.node(origin).name.clone(),
            began: world.now,
            deadline,
            source,
            recipients: BTreeMap::new(),
        };
        for slot in recipients {
            spread.expect(&slot, world.now);
        }
        spread
    }

    /// Adds a recipient, unless it already is one.
    pub fn expect(&mut self, slot: &str, now: u64) {
        let new = Recipient { since: now, arrived: None, stopped: None };
        self.recipients.entry(slot.to_owned()).or_insert(new);
    }

    /// Records the arrival at each waiting node that `has` the message. Returns their number.
    pub fn update(&mut self, now: u64, has: impl Fn(&str) -> bool) -> u64 {
        let waiting = self.recipients.iter_mut().filter(|(_, r)| r.arrived.or(r.stopped).is_none());
        let mut count = 0;
        for (_, recipient) in waiting.filter(|(slot, _)| has(slot)) {
            recipient.arrived = Some(now);
            count += 1;
        }
        count
    }

    /// Records that a node stopped or left the message's network.
    pub fn stop(&mut self, slot: &str, now: u64) {
        if let Some(recipient) = self.recipients.get_mut(slot) {
            recipient.stopped.get_or_insert(now);
        }
    }

    /// Returns whether no recipient is waiting.
    pub fn is_complete(&self) -> bool {
        self.recipients.values().all(|r| r.arrived.or(r.stopped).is_some())
    }

    /// Returns how long a node was partitioned from the message between two times.
    fn partitioned_for(&self, world: &World, slot: &str, from: u64, until: u64) -> u64 {
        if self.source == Source::Itself || from >= until {
            return 0;
        }
        let holders = || self.recipients.iter().filter(|_| self.source == Source::Holders);
        let is_partitioned = |at: u64| {
            let passed = |time: Option<u64>| time.is_some_and(|time| time <= at);
            let holders = holders().filter(|(_, r)| passed(r.arrived) && !passed(r.stopped));
            let mut sources = [&self.origin].into_iter().chain(holders.map(|(slot, _)| slot));
            sources.all(|source| world.was_partitioned(source, slot, at))
        };
        let changes = holders().flat_map(|(_, r)| [r.arrived, r.stopped]).flatten();
        let changes =
            changes.chain(world.partition_changes()).filter(|at| (from..until).contains(at));
        let times = Vec::from_iter(changes.chain([from, until]).collect::<BTreeSet<u64>>());
        times.windows(2).filter(|span| is_partitioned(span[0])).map(|span| span[1] - span[0]).sum()
    }

    /// Returns each recipient's state, and whether the message was overdue there. The measurement
    /// ends at `end`, and `otherwise` is the state of a waiting node for which no other applies.
    pub fn states(&self, world: &World, end: u64, otherwise: State) -> Vec<(&String, State, bool)> {
        let state = |(slot, recipient): (_, &Recipient)| {
            let slot: &String = slot;
            let Recipient { since, arrived, stopped } = *recipient;
            let until = arrived.or(stopped).unwrap_or(end);
            let partitioned = self.partitioned_for(world, slot, since, until);
            let waited = until - self.began - partitioned;
            let is_overdue = waited > self.deadline.due;
            let state = match (arrived, stopped) {
                (Some(_), _) if waited > self.deadline.expires => State::Missed,
                (Some(_), _) => State::Met,
                _ if is_overdue => State::Missed,
                _ if partitioned > waited => State::Partitioned,
                (_, Some(_)) => State::Stopped,
                _ => otherwise,
            };
            (slot, state, is_overdue)
        };
        self.recipients.iter().map(state).collect()
    }

    /// Returns the times from the start to each arrival, in ascending order.
    fn arrivals(&self) -> Vec<u64> {
        let arrivals = self.recipients.values().filter_map(|r| r.arrived);
        let mut times: Vec<u64> = arrivals.map(|at| at - self.began).collect();
        times.sort_unstable();
        times
    }

    /// Returns the time to reach a fraction of the nodes, given in thousandths. The outer `None`
    /// means that there is no sample.
    #[allow(clippy::option_option)]
    pub fn time_to(&self, states: &[(&String, State, bool)], share: usize) -> Option<Option<u64>> {
        let counted = states.iter().filter(|(_, state, _)| *state != State::Partitioned).count();
        let stopped = states.iter().filter(|(_, state, _)| *state == State::Stopped);
        let stops = stopped.filter_map(|(slot, ..)| self.recipients[*slot].stopped);
        let stops: Vec<u64> = stops.map(|at| at - self.began).collect();
        let arrivals = self.arrivals();
        let by = |times: &[u64], at: u64| times.iter().filter(|time| **time <= at).count();
        let is_reached = |at: &u64| {
            let needed = ((counted - by(&stops, *at)) * share).div_ceil(1000);
            by(&arrivals, *at) >= needed.max(1)
        };
        let first = arrivals.iter().chain(&stops).copied().filter(is_reached).min();
        (counted > by(&stops, 0)).then_some(first)
    }

    /// Ends the measurement now and adds its metrics. `otherwise` is as for [`Self::states`].
    pub fn finish(&self, kind: &Kind, otherwise: State, world: &World, recount: &mut Recount) {
        let states = self.states(world, world.now, otherwise);
        for (_, state, _) in &states {
            recount.expectation(kind.family, *state);
        }
        let having = |wanted| states.iter().filter(move |(_, state, _)| *state == wanted);
        let missed: BTreeSet<String> = having(State::Missed).map(|s| s.0.clone()).collect();
        recount.count(kind.missed, missed.len() as u64);
        if kind.family == "silences" {
            recount.count("silences", 1);
            recount.count("silences.late", states.iter().any(|(.., overdue)| *overdue).into());
        }
        recount.incidents.missed(kind.missed, self, missed, world);
        let mut has_sample = false;
        for (metric, share) in kind.times.into_iter().zip([500, 900, 990, 999, 1000]) {
            if let Some(time) = self.time_to(&states, share).filter(|_| !metric.is_empty()) {
                recount.samples.push(self.sample(metric, time));
                has_sample = true;
            }
        }
        if has_sample && self.has_room(kind, &recount.curves) {
            let left_out = having(State::Stopped).chain(having(State::Partitioned)).count();
            // The origin has its own message, but a crashed node does not detect its crash.
            let first = u64::from(self.source != Source::Itself);
            let members = (states.len() - left_out) as u64 + first;
            recount.curves.push(self.curve(kind.curve, first, members, self.arrivals()));
        }
    }

    /// Returns whether the run keeps a curve for this message.
    fn has_room(&self, kind: &Kind, curves: &[Curve]) -> bool {
        let of_kind = || curves.iter().filter(|curve| curve.name == kind.curve);
        let entry = self.event.split('#').next();
        let of_entry = of_kind().filter(|curve| curve.event.split('#').next() == entry);
        let is_change = kind.missed == "missed";
        !kind.curve.is_empty()
            && (is_change || of_kind().count() < CURVES || of_entry.count() < CURVES_OF_ENTRY)
    }

    /// Creates a sample for this message.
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

    /// Creates a curve that starts at `first` and rises by one at each of the ascending `times`.
    pub fn curve(&self, name: &'static str, first: u64, members: u64, times: Vec<u64>) -> Curve {
        let times = [0].into_iter().chain(times);
        let points = times.zip(first..).map(|(time, count)| (time, count as f64)).collect();
        let (event, subject) = (self.event.clone(), self.subject.clone());
        Curve { name, event, subject, began: self.began, members, points }
    }
}

/// The messages that some node is still waiting for, each identified by a key.
#[derive(Debug)]
pub struct OpenSpreads<K>(Vec<(K, &'static Kind, Spread)>);

impl<K> Default for OpenSpreads<K> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<K> OpenSpreads<K> {
    /// Starts tracking a message that `origin` gossips or sends through its delegate now.
    pub fn begin(
        &mut self,
        world: &World,
        (key, kind): (K, &'static Kind),
        (event, origin): (&str, &str),
        recipients: Vec<String>,
    ) -> &mut Spread {
        let rules = (Deadline::of_message(world, origin), Source::Holders);
        self.0.push((key, kind, Spread::begin(world, event, origin, rules, recipients)));
        &mut self.0.last_mut().expect("just added").2
    }

    /// Records an arrival wherever `has(key, node)` is true. Returns the number of new arrivals.
    pub fn update(&mut self, now: u64, has: impl Fn(&K, &str) -> bool) -> u64 {
        self.0.iter_mut().map(|(key, _, spread)| spread.update(now, |slot| has(key, slot))).sum()
    }

    /// Records that a node no longer waits for the messages that match `applies`.
    pub fn stop(&mut self, slot: &str, now: u64, applies: impl Fn(&K) -> bool) {
        let matching = self.0.iter_mut().filter(|(key, ..)| applies(key));
        matching.for_each(|(.., spread)| spread.stop(slot, now));
    }

    /// Ends the measurement of the messages for which `ending` returns the state of the nodes that
    /// are still waiting, and of those that no node is waiting for.
    pub fn close(
        &mut self,
        world: &World,
        recount: &mut Recount,
        ending: impl Fn(&K) -> Option<State>,
    ) {
        self.0.retain(|(key, kind, spread)| {
            let ending = ending(key).or(spread.is_complete().then_some(State::Met));
            ending.inspect(|&otherwise| spread.finish(kind, otherwise, world, recount)).is_none()
        });
    }

    /// Ends the measurement of the messages that no node is waiting for, or of all messages if the
    /// run has ended.
    pub fn close_complete(&mut self, world: &World, recount: &mut Recount) {
        self.close(world, recount, |_| world.has_ended.then_some(State::Pending));
    }
}
