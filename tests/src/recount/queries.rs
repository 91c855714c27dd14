//! Delivery and response metrics for queries in the timeline.

use std::collections::{BTreeMap, BTreeSet};

use regex_lite::Regex;

use super::{Curve, Line, MetricFamily, Node, Recount, Sample, World, line::names, spread::Spread};

/// Acks or responses of one query.
#[derive(Debug, Default)]
struct Answers {
    /// The nodes that are expected to answer.
    expected: BTreeSet<String>,
    /// Time until each node's first reply reached the querying node, if it arrived before the
    /// timeout.
    in_time: BTreeMap<String, u64>,
    /// The nodes whose answer came too late.
    late: BTreeSet<String>,
    /// Number of repeated answers.
    duplicates: u64,
}

/// A query.
#[derive(Debug)]
struct Query {
    asker: String,
    /// Lamport time and number.
    key: (u64, u64),
    /// Whether the query has not timed out yet.
    is_open: bool,
    /// Whether the querying process is still running.
    asker_runs: bool,
    heard: BTreeSet<String>,
    spread: Spread,
    is_spread_over: bool,
    acks: Answers,
    responses: Answers,
}

/// All queries in the timeline.
#[derive(Debug, Default)]
pub struct Queries {
    all: Vec<Query>,
}

const SHARES: [&str; 5] = ["query.t50", "query.t90", "query.t99", "query.t999", "query.t100"];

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

/// Whether the filters of a query select a node.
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
    fn receive(&mut self, by: &str, receipt: &str, after: u64) {
        match receipt {
            "in time" => drop(self.in_time.insert(by.to_owned(), after)),
            "late" => drop(self.late.insert(by.to_owned())),
            _ => self.duplicates += 1,
        }
    }

    /// The curve of answers in time, of those expected.
    fn curve(&self, query: &Spread) -> Option<Curve> {
        let lacking = self.expected.iter().filter(|by| !self.in_time.contains_key(*by)).count();
        let mut times: Vec<u64> = self.in_time.values().copied().collect();
        times.sort_unstable();
        let heights = times.into_iter().zip(1..).map(|(time, height)| (time, f64::from(height)));
        let points = std::iter::once((0, 0.0)).chain(heights).collect();
        let members = (self.in_time.len() + lacking) as u64;
        let curve = query.curve("query.acks", 0);
        (members > 0).then_some(Curve { members, points, ..curve })
    }

    /// Adds counts and samples to the metrics `[in time, late, missing, time]`.
    fn end(&self, query: &Query, metrics: [&'static str; 4], recount: &mut Recount) {
        let [in_time, late, missing, time] = metrics;
        recount.count(in_time, self.in_time.len() as u64);
        let lacks = self.expected.iter().filter(|by| !self.in_time.contains_key(*by));
        let (too_late, never): (Vec<&String>, Vec<&String>) =
            lacks.partition(|by| self.late.contains(*by));
        recount.count(late, too_late.len() as u64);
        recount.count(missing, never.len() as u64);
        recount.count("query.duplicates", self.duplicates);
        let came = self.in_time.iter().map(|(by, after)| (by, Some(*after)));
        let lacking = too_late.into_iter().chain(never).map(|by| (by, None));
        for (by, value) in came.chain(lacking) {
            let sample = query.spread.sample(time, value);
            let observer = sample.subject.clone();
            recount.samples.push(Sample { subject: by.clone(), observer, ..sample });
        }
    }
}

impl Queries {
    fn begin(&mut self, world: &World, line: &Line, entry: &str) {
        let asker = line.slot().to_owned();
        let spread = Spread::begin(world, entry, &asker, |_, node| node.has_serf);
        let mut acks = Answers::default();
        if line.flag("ack") {
            let asked = spread.reached().keys().chain([&asker]).map(|slot| world.node(slot));
            let meant = asked.filter(|node| is_addressed(line, node));
            acks.expected = meant.map(|node| node.name.clone()).collect();
        }
        self.all.push(Query {
            key: (line.number("ltime"), line.number("id")),
            is_open: true,
            asker_runs: true,
            heard: BTreeSet::new(),
            is_spread_over: false,
            responses: Answers::default(),
            asker,
            spread,
            acks,
        });
    }

    fn update_spreads(&mut self, now: u64) {
        for query in self.all.iter_mut().filter(|query| !query.is_spread_over) {
            query.spread.update(now, |slot| query.heard.contains(slot));
            query.is_spread_over = query.spread.is_complete();
        }
    }
}

impl MetricFamily for Queries {
    fn line(&mut self, world: &World, line: &Line, recount: &mut Recount) {
        let slot = line.slot();
        let key = (line.number("ltime"), line.number("id"));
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
                    let event = entry.text("event").to_owned();
                    self.begin(world, line, &event);
                }
            }
            ("serf", "query") => {
                for query in self.all.iter_mut().filter(|query| query.key == key) {
                    query.heard.insert(slot.to_owned());
                }
                self.update_spreads(line.time);
            }
            ("serf", "responded") => {
                for query in
                    self.all.iter_mut().filter(|query| query.key == key && query.asker_runs)
                {
                    query.responses.expected.insert(line.text("node").to_owned());
                }
            }
            ("serf", "query closed") => {
                let ours = |query: &&mut Query| query.key == key && query.asker == slot;
                self.all.iter_mut().filter(ours).for_each(|query| query.is_open = false);
            }
            ("serf", "ack" | "response") => {
                let ours = |query: &&mut Query| query.key == key && query.asker == slot;
                for query in self.all.iter_mut().filter(ours) {
                    let after = line.time - query.spread.began;
                    let acks = line.what() == "ack";
                    let answers = if acks { &mut query.acks } else { &mut query.responses };
                    answers.receive(line.text("by"), line.text("receipt"), after);
                }
            }
            ("process", "stopped") => {
                for query in &mut self.all {
                    if !query.is_spread_over {
                        query.spread.exclude(slot);
                    }
                    if !query.is_open {
                        continue;
                    }
                    for answers in [&mut query.acks, &mut query.responses] {
                        if query.asker == slot {
                            query.asker_runs = false;
                            answers.expected.clear();
                        }
                        answers.expected.remove(line.text("node"));
                    }
                }
                self.update_spreads(line.time);
            }
            _ => {}
        }
    }

    fn end(&mut self, world: &World, recount: &mut Recount) {
        for query in &self.all {
            query.spread.add_share_samples(SHARES, recount);
            if query.spread.expected() > 0 {
                recount.curves.push(query.spread.curve("query", 1));
            }
            recount.curves.extend(query.acks.curve(&query.spread));
            recount.count("query.missed", query.spread.missed());
            recount.incidents.missed("query.missed", &query.spread, world);
            let acks = ["query.acks", "query.acks.late", "query.acks.missing", "query.ack.time"];
            query.acks.end(query, acks, recount);
            query.responses.end(
                query,
                [
                    "query.responses",
                    "query.responses.late",
                    "query.responses.missing",
                    "query.response.time",
                ],
                recount,
            );
        }
    }
}
