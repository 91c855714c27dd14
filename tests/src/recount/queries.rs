//! Delivery and response metrics for queries in the timeline.

use std::collections::BTreeSet;

use regex_lite::Regex;

use super::{
    Line, MetricFamily, Node, Recount, Sample, World,
    deadlines::Deadline,
    line::names,
    spread::{Kind, OpenSpreads, Source, Spread, State, eligible, kind},
};

/// A query's Lamport time and ID.
type Key = (u64, u64);

/// Acks or responses of one query.
#[derive(Debug)]
struct Answers {
    /// The expected answers, by the node that owns the answering member's name.
    expected: Spread,
    /// The members whose first answer arrived before the timeout, and how long each took.
    in_time: Vec<(String, u64)>,
    /// The nodes whose answer came too late.
    late: BTreeSet<String>,
}

/// A query.
#[derive(Debug)]
struct Query {
    asker: String,
    key: Key,
    /// When the query timed out or its sender stopped, and the state of the absent answers.
    closed: Option<(u64, State)>,
    acks: Answers,
    responses: Answers,
}

/// All queries in the timeline.
#[derive(Debug, Default)]
pub struct Queries {
    all: Vec<Query>,
    spreads: OpenSpreads<Key>,
}

const QUERY: Kind = kind!("queries", "query", "query");

/// The family of the answers, their counters (in time, late and missing) and their time metric.
const ACKS: [&str; 5] =
    ["acks", "query.acks", "query.acks.late", "query.acks.missing", "query.ack.time"];
const RESPONSES: [&str; 5] = [
    "responses",
    "query.responses",
    "query.responses.late",
    "query.responses.missing",
    "query.response.time",
];

const ALL: [&str; 8] = [
    "query.missed",
    "query.acks",
    "query.acks.late",
    "query.acks.missing",
    "query.responses",
    "query.responses.late",
    "query.responses.missing",
    "query.duplicates",
];

/// Returns whether a query's filters select a node.
fn is_addressed(query: &Line, node: &Node) -> bool {
    query.list("filters").iter().all(|filter| {
        if let Some(nodes) = filter["nodes"].as_array() {
            return names(nodes).contains(&node.name);
        }
        let value = filter["tag"].as_str().and_then(|tag| node.tags.get(tag));
        let matches = Regex::new(filter["matches"].as_str().unwrap_or_default());
        // An invalid expression selects no node.
        matches.is_ok_and(|matches| matches.is_match(value.map_or("", String::as_str)))
    })
}

impl Answers {
    /// Adds the metrics of these answers to a query that closed at `closed`.
    fn end(
        &self,
        metrics: [&'static str; 5],
        (closed, otherwise): (u64, State),
        world: &World,
        recount: &mut Recount,
    ) {
        let [family, in_time, late, missing, time] = metrics;
        let spread = &self.expected;
        recount.count(in_time, self.in_time.len() as u64);
        let mut samples: Vec<_> =
            self.in_time.iter().map(|(by, after)| (by.clone(), Some(*after))).collect();
        for (slot, state, _) in spread.states(world, closed, otherwise) {
            recount.expectation(family, state);
            if state == State::Missed {
                recount.count(if self.late.contains(slot) { late } else { missing }, 1);
            }
            if matches!(state, State::Missed | State::Pending) {
                samples.push((world.name_at(slot, spread.began), None));
            }
        }
        if family == "acks" && !samples.is_empty() {
            let times = self.in_time.iter().map(|(_, after)| *after).collect();
            recount.curves.push(spread.curve("query.acks", 0, samples.len() as u64, times));
        }
        for (subject, value) in samples {
            let observer = spread.subject.clone();
            recount.samples.push(Sample { subject, observer, ..spread.sample(time, value) });
        }
    }
}

/// Returns the node that owns a member's name. A query accepts only one answer per name.
fn owner<'a>(world: &'a World, member: &str) -> &'a str {
    world.owner(member).expect("a member that has started")
}

impl Queries {
    fn begin(&mut self, world: &World, line: &Line, key: Key, event: &str) {
        let asker = line.slot().to_owned();
        let recipients = eligible(world, &asker, |_, node| node.has_serf);
        let asked = recipients.iter().chain([&asker]).map(|slot| world.node(slot));
        let addressed = asked.filter(|node| is_addressed(line, node));
        let addressed: Vec<_> = addressed.map(|node| owner(world, &node.name).to_owned()).collect();
        let spread = Deadline::of_message(world, &asker).due;
        let answers = |(flag, handling): (&str, u64)| {
            let (deadline, nodes) = if line.flag(flag) {
                (Deadline { due: spread + handling, ..Deadline::NONE }, addressed.clone())
            } else {
                (Deadline::NONE, Vec::new())
            };
            let expected = Spread::begin(world, event, &asker, (deadline, Source::Origin), nodes);
            Answers { expected, in_time: Vec::new(), late: BTreeSet::new() }
        };
        let [acks, responses] = [("ack", 0), ("answers", line.number("answer_ns"))].map(answers);
        self.spreads.begin(world, (key, &QUERY), (event, &asker), recipients);
        self.all.push(Query { asker, key, closed: None, acks, responses });
    }
}

impl Query {
    /// Handles an ack or response that reached the sender.
    fn receive(&mut self, world: &World, line: &Line, recount: &mut Recount) {
        let answers = if line.what() == "ack" { &mut self.acks } else { &mut self.responses };
        let (by, now) = (line.text("by"), line.time);
        match line.text("receipt") {
            "in time" => {
                answers.expected.update(now, |slot| slot == owner(world, by));
                answers.in_time.push((by.to_owned(), now - answers.expected.began));
            }
            "late" => {
                answers.late.insert(owner(world, by).to_owned());
                self.closed.get_or_insert((now, State::Missed));
            }
            _ => recount.count("query.duplicates", 1),
        }
    }
}

impl MetricFamily for Queries {
    fn line(&mut self, world: &World, line: &Line, recount: &mut Recount) {
        let slot = line.slot();
        let key = (line.number("ltime"), line.number("id"));
        let ours = |query: &&mut Query| query.key == key && query.asker == slot;
        match (line.kind(), line.what()) {
            ("run", _) if line.flag("serf") => {
                for metric in ALL {
                    recount.count(metric, 0);
                }
            }
            ("serf", "asked") => {
                let is_internal =
                    line.text("name") != "_serf_ping" && line.text("name").starts_with("_serf_");
                if let Some(entry) = world.entry(slot, &["query"]).filter(|_| !is_internal) {
                    self.begin(world, line, key, entry.text("event"));
                    self.spreads.close_complete(world, recount);
                }
            }
            ("serf", "query") => {
                self.spreads.update(line.time, |query, at| (*query, at) == (key, slot));
                self.spreads.close_complete(world, recount);
            }
            ("serf", "responded") => {
                for query in self.all.iter_mut().filter(|query| query.key == key) {
                    query.responses.expected.expect(owner(world, line.text("node")), line.time);
                }
            }
            ("serf", "query closed") => {
                for query in self.all.iter_mut().filter(ours) {
                    query.closed.get_or_insert((line.time, State::Missed));
                }
            }
            ("serf", "ack" | "response") => {
                self.all.iter_mut().filter(ours).for_each(|q| q.receive(world, line, recount));
            }
            ("process", what @ ("stopped" | "leaves")) => {
                // A leaving node still collects the answers to its own queries.
                let is_affected = |query: &Query| what == "stopped" || query.asker != slot;
                for query in self.all.iter_mut().filter(|q| q.closed.is_none() && is_affected(q)) {
                    query.closed = (query.asker == slot).then_some((line.time, State::Stopped));
                    query.acks.expected.stop(slot, line.time);
                    query.responses.expected.stop(slot, line.time);
                }
                self.spreads.stop(slot, line.time, |_| true);
                self.spreads.close_complete(world, recount);
            }
            _ => {}
        }
    }

    fn end(&mut self, world: &World, recount: &mut Recount) {
        self.spreads.close_complete(world, recount);
        for query in &self.all {
            let closed = query.closed.unwrap_or((world.now, State::Pending));
            query.acks.end(ACKS, closed, world, recount);
            query.responses.end(RESPONSES, closed, world, recount);
        }
    }
}
