//! Tracks whether acks and responses to the timeline's queries reach the originator on time, late
//! or never.
//!
//! Acks and responses are expected from every running node that passes the filters, including the
//! originator and real agents. They are due once the query has had time to spread, and expire with
//! the query.

use rustc_hash::FxHashMap;
use wavetank_protocol::{
    Nanos, Time,
    member::MemberId,
    serf::{event::Receipt, lamport::LTime},
};

use crate::{
    Slot,
    expectation::{Deadline, State},
    metrics::{self, SerfCounts, family},
    observe::{
        ClusterRef,
        coverage::thin_out,
        measures::RunEnd,
        reachability::Reachability,
        recipients::{Ending, Recipients},
        results::curve_from_counts,
        slot_bits::SlotBits,
        spread::wants_curve,
    },
    outcome::{Curve, Outcome, Sample},
};

/// The acks or the responses to one query. A node is identified by the slot that owns its name,
/// because the originator accepts only one answer per name.
#[derive(Debug)]
struct Answers {
    senders: Recipients,
    /// The arrival time and sender of each on-time answer.
    in_time: Vec<(Time, MemberId)>,
    /// The senders whose answer was missed or is pending.
    absent: Vec<Slot>,
    /// The senders whose answer was missed and has not arrived since.
    missing: SlotBits,
}

impl Answers {
    /// Expects an answer from each of the `addressed` nodes within `due`, unless that is `None`.
    fn new(addressed: &SlotBits, due: Option<Nanos>, cluster: &ClusterRef<'_>) -> Self {
        let (mut owners, missing) = (addressed.empty_like(), addressed.empty_like());
        for slot in addressed.iter().filter(|_| due.is_some()) {
            owners.insert(cluster.slot_of[cluster.member(slot).index()]);
        }
        let deadline = due.map_or(Deadline::NONE, |due| Deadline { due, ..Deadline::NONE });
        let senders = Recipients::new(cluster.now, deadline, owners);
        Self { senders, in_time: Vec::new(), absent: Vec::new(), missing }
    }

    /// Ends all open expectations.
    fn end_all(&mut self, why: Ending, now: Time) {
        for slot in self.senders.waiting().iter().collect::<Vec<_>>() {
            self.end(slot, why, now);
        }
    }

    /// Ends a sender's expectation, if it is open.
    fn end(&mut self, slot: Slot, why: Ending, now: Time) {
        match self.senders.end(slot, why, now) {
            Some(State::Missed) => self.missing.insert(slot),
            Some(State::Pending) => {}
            _ => return,
        }
        self.absent.push(slot);
    }
}

/// A query sent by a timeline event.
#[derive(Debug)]
pub struct Query {
    /// The name of the occurrence that sent the query.
    occurrence: String,
    /// The originator's slot, and its name when it sent the query.
    asker: (Slot, MemberId),
    sent: Time,
    /// The query's Lamport time and random ID.
    key: (LTime, u32),
    /// Why the query closed, or `None` while it is open.
    closed: Option<Ending>,
    acks: Answers,
    responses: Answers,
    /// The nodes from which a response is or was expected.
    responded: SlotBits,
}

impl Query {
    /// Creates a query that is sent now and is addressed to the given nodes. `due` holds the
    /// times within which acks and responses are due, if there are any.
    pub fn new(
        occurrence: String,
        asker: (Slot, MemberId),
        key: (LTime, u32),
        addressed: &SlotBits,
        due: [Option<Nanos>; 2],
        cluster: &ClusterRef<'_>,
    ) -> Self {
        let [acks, responses] = due.map(|due| Answers::new(addressed, due, cluster));
        let (sent, responded) = (cluster.now, responses.senders.waiting().clone());
        Self { occurrence, asker, sent, key, closed: None, acks, responses, responded }
    }

    fn close(&mut self, why: Ending, now: Time) {
        let why = *self.closed.get_or_insert(why);
        self.acks.end_all(why, now);
        self.responses.end_all(why, now);
    }

    fn update_partitions(&mut self, reach: &Reachability, now: Time) {
        for answers in [&mut self.acks, &mut self.responses] {
            answers.senders.update_partitions(std::iter::once(self.asker.0), reach, now);
            answers.senders.unblock(self.asker.0);
        }
    }
}

/// All queries that the timeline sent in a run.
#[derive(Debug, Default)]
pub struct Queries {
    all: Vec<Query>,
    /// Maps each query key to its index in `all`.
    index: FxHashMap<(LTime, u32), u32>,
}

impl Queries {
    /// Starts measuring a query.
    pub fn begin(&mut self, mut query: Query, reach: &Reachability) {
        query.update_partitions(reach, query.sent);
        self.index.insert(query.key, self.all.len() as u32);
        self.all.push(query);
    }

    fn find(&mut self, key: (LTime, u32)) -> Option<&mut Query> {
        self.index.get(&key).map(|&i| &mut self.all[i as usize])
    }

    fn open(&mut self) -> impl Iterator<Item = &mut Query> {
        self.all.iter_mut().filter(|query| query.closed.is_none())
    }

    /// Records that a member sent a response. This creates an expectation only for a node that
    /// was not addressed, such as one that joined later.
    pub fn responded(
        &mut self,
        key: (LTime, u32),
        member: MemberId,
        reach: &Reachability,
        cluster: &ClusterRef<'_>,
    ) {
        let slot = cluster.slot_of[member.index()];
        let Some(query) = self.find(key).filter(|q| !q.responded.contains(slot)) else { return };
        query.responded.insert(slot);
        query.responses.senders.expect(slot);
        match query.closed {
            Some(why) => query.close(why, cluster.now),
            None if reach.is_partitioned(slot, query.asker.0) => {
                query.update_partitions(reach, cluster.now);
            }
            None => {}
        }
    }

    /// Records that a member's ack or response reached the originator.
    pub fn received(
        &mut self,
        key: (LTime, u32),
        (asker, from): (Slot, MemberId),
        is_ack: bool,
        receipt: Receipt,
        cluster: &ClusterRef<'_>,
        counts: &mut SerfCounts,
    ) {
        let Some(query) = self.find(key).filter(|q| q.asker.0 == asker) else { return };
        let (slot, now) = (cluster.slot_of[from.index()], cluster.now);
        if receipt == Receipt::Late {
            // The answer can arrive at the instant of the timeout, before the query is closed.
            query.close(Ending::TimeUp, now);
        }
        let (answers, in_time, late) = if is_ack {
            (&mut query.acks, &mut counts.query_acks, &mut counts.query_acks_late)
        } else {
            (&mut query.responses, &mut counts.query_responses, &mut counts.query_responses_late)
        };
        match receipt {
            Receipt::InTime => {
                answers.senders.arrived(slot, now);
                answers.in_time.push((now, from));
                *in_time += 1;
            }
            Receipt::Late => *late += u64::from(answers.missing.remove(slot)),
            Receipt::Duplicate => counts.query_duplicates += 1,
        }
    }

    /// Records that a query timed out at its originator.
    pub fn closed(&mut self, key: (LTime, u32), slot: Slot, now: Time) {
        if let Some(query) = self.find(key).filter(|q| q.asker.0 == slot) {
            query.close(Ending::TimeUp, now);
        }
    }

    /// Ends the wait for a slot's answers to the open queries of other nodes.
    pub fn excuse(&mut self, slot: Slot, now: Time) {
        for query in self.open().filter(|query| query.asker.0 != slot) {
            query.acks.end(slot, Ending::Stopped, now);
            query.responses.end(slot, Ending::Stopped, now);
        }
    }

    /// Ends the wait for all answers to the queries of a process that has stopped.
    pub fn stopped(&mut self, slot: Slot, now: Time) {
        for query in self.open().filter(|query| query.asker.0 == slot) {
            query.close(Ending::Stopped, now);
        }
    }

    /// Updates which nodes a partition separates from the originators of open queries.
    pub fn update_partitions(&mut self, reach: &Reachability, now: Time) {
        self.open().for_each(|query| query.update_partitions(reach, now));
    }

    /// Ends all measurements and adds their results to the outcome.
    pub fn finish(&mut self, end: &RunEnd<'_>, counts: &mut SerfCounts, outcome: &mut Outcome) {
        let cluster = end.cluster;
        for mut query in std::mem::take(&mut self.all) {
            query.close(Ending::RunEnded, cluster.now);
            let asker = cluster.member_name(query.asker.1);
            counts.query_acks_missing += u64::from(query.acks.missing.len());
            counts.query_responses_missing += u64::from(query.responses.missing.len());
            for (family, metric, answers) in [
                (&family::ACKS, &metrics::QUERY_ACK_TIME, &query.acks),
                (&family::RESPONSES, &metrics::QUERY_RESPONSE_TIME, &query.responses),
            ] {
                outcome.add_expectations(family, answers.senders.tally());
                let in_time = answers.in_time.iter();
                let in_time =
                    in_time.map(|&(at, from)| (cluster.member_name(from), Some(at - query.sent)));
                let name = |&slot| (end.levels.processes.name_at(slot, query.sent, cluster), None);
                let samples = in_time.chain(answers.absent.iter().map(name));
                outcome.samples.extend(samples.map(|(subject, value)| Sample {
                    occurrence: query.occurrence.clone(),
                    subject,
                    observer: asker.clone(),
                    ..Sample::new(metric, query.sent, value)
                }));
            }
            let Answers { in_time, absent, .. } = &query.acks;
            let expected = (in_time.len() + absent.len()) as u64;
            if expected > 0 && wants_curve(&outcome.curves, "query.acks", &query.occurrence) {
                let counts = in_time.iter().zip(1..).map(|(&(at, _), n)| (at - query.sent, n));
                outcome.curves.push(Curve {
                    curve: "query.acks",
                    occurrence: query.occurrence,
                    subject: asker,
                    at: query.sent.since_start(),
                    members: expected,
                    points: curve_from_counts(0, &thin_out(counts, in_time.len() as u32)),
                });
            }
        }
    }
}
