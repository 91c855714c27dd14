//! Tracks whether acks and responses to the timeline's queries reach the originator on time, late
//! or never.
//!
//! An ack is expected from every live, reachable node that passes the filters, including the
//! originator. A response is expected from every node that sent one. A node that stops before the
//! query closes is no longer expected to answer. An ack or response that has not arrived when the
//! query closes produces a sample with no value. It counts as late if it arrives afterward, and as
//! missing otherwise.

use fixedbitset::FixedBitSet;
use rustc_hash::FxHashMap;
use wavetank_protocol::{
    Nanos, Time,
    belief::MemberId,
    serf::{event::Receipt, lamport::LTime},
};

use super::SerfCounts;
use crate::{
    Slot,
    observe::{
        ClusterRef, coverage::cumulative_counts, results::curve_from_counts, spread::wants_curve,
    },
    outcome::{Curve, Sample},
};

/// The acks or the responses to one query.
#[derive(Debug, Default)]
pub struct Answers {
    /// Members whose answer is expected but has not arrived.
    expected: FixedBitSet,
    /// The arrival time and sender of each on-time answer.
    in_time: Vec<(Time, MemberId)>,
    /// Members whose answer arrived too late.
    late: Vec<MemberId>,
}

impl Answers {
    /// Stops expecting an answer from a member. Returns whether one was expected.
    fn remove_expected(&mut self, member: MemberId) -> bool {
        let was_expected = self.expected.contains(member.index());
        if was_expected {
            self.expected.remove(member.index());
        }
        was_expected
    }
}

/// A query sent by a timeline event.
#[derive(Debug)]
pub struct Query {
    /// The name of the occurrence that sent the query.
    pub occurrence: String,
    /// The originator's slot, and its name when it sent the query.
    pub asker: (Slot, MemberId),
    /// When the query was sent.
    pub sent: Time,
    /// The query's Lamport time and random ID.
    pub key: (LTime, u32),
    is_open: bool,
    /// Whether the originator stopped before the query closed.
    has_asker_stopped: bool,
    acks: Answers,
    responses: Answers,
    /// Members that sent a response.
    responded: FixedBitSet,
}

impl Query {
    /// Creates a query that expects acks from the members in `expected_acks`.
    pub fn new(
        occurrence: String,
        asker: (Slot, MemberId),
        sent: Time,
        key: (LTime, u32),
        expected_acks: FixedBitSet,
    ) -> Self {
        Self {
            occurrence,
            asker,
            sent,
            key,
            is_open: true,
            has_asker_stopped: false,
            responded: FixedBitSet::new(),
            responses: Answers::default(),
            acks: Answers { expected: expected_acks, ..Answers::default() },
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
    pub fn begin(&mut self, query: Query) {
        self.index.insert(query.key, self.all.len() as u32);
        self.all.push(query);
    }

    fn find(&mut self, key: (LTime, u32)) -> Option<&mut Query> {
        self.index.get(&key).map(|&i| &mut self.all[i as usize])
    }

    /// Records that a member sent a response. The response is expected from now on, unless the
    /// originator has stopped.
    pub fn responded(&mut self, key: (LTime, u32), member: MemberId) {
        let member = member.index();
        let Some(query) = self.find(key).filter(|query| !query.has_asker_stopped) else { return };
        // If two nodes share a name, the originator accepts only one response.
        if !query.responded.contains(member) {
            query.responded.grow_and_insert(member);
            query.responses.expected.grow_and_insert(member);
        }
    }

    /// Records that a member's ack or response reached the originator.
    pub fn received(
        &mut self,
        key: (LTime, u32),
        (asker, from): (Slot, MemberId),
        is_ack: bool,
        receipt: Receipt,
        now: Time,
        counts: &mut SerfCounts,
    ) {
        let Some(query) = self.find(key).filter(|q| q.asker.0 == asker) else { return };
        let (answers, in_time, late) = if is_ack {
            (&mut query.acks, &mut counts.query_acks, &mut counts.query_acks_late)
        } else {
            (&mut query.responses, &mut counts.query_responses, &mut counts.query_responses_late)
        };
        match receipt {
            Receipt::InTime => {
                answers.remove_expected(from);
                answers.in_time.push((now, from));
                *in_time += 1;
            }
            Receipt::Late => {
                if answers.remove_expected(from) {
                    answers.late.push(from);
                    *late += 1;
                }
            }
            Receipt::Duplicate => counts.query_duplicates += 1,
        }
    }

    /// Records that the originator closed a query. Members that have not answered count as missing,
    /// even if they stop later.
    pub fn closed(&mut self, key: (LTime, u32), slot: Slot) {
        if let Some(query) = self.find(key).filter(|q| q.asker.0 == slot) {
            query.is_open = false;
        }
    }

    /// Records that the process named `member` on a slot has stopped. It is no longer expected to
    /// answer open queries, and its own queries no longer expect answers.
    pub fn stopped(&mut self, slot: Slot, member: MemberId) {
        for query in self.all.iter_mut().filter(|query| query.is_open) {
            if query.asker.0 == slot {
                (query.is_open, query.has_asker_stopped) = (false, true);
                query.acks.expected.clear();
                query.responses.expected.clear();
            } else {
                query.acks.remove_expected(member);
                query.responses.remove_expected(member);
            }
        }
    }

    /// Ends all measurements and adds their results.
    pub fn finish(
        &mut self,
        cluster: &ClusterRef<'_>,
        counts: &mut SerfCounts,
        samples: &mut Vec<Sample>,
        curves: &mut Vec<Curve>,
    ) {
        for query in std::mem::take(&mut self.all) {
            let asker = cluster.member_name(query.asker.1);
            for (metric, answers, missing) in [
                ("query.ack.time", &query.acks, &mut counts.query_acks_missing),
                ("query.response.time", &query.responses, &mut counts.query_responses_missing),
            ] {
                let mut sample = |subject: String, value: Option<u64>| {
                    samples.push(Sample {
                        metric,
                        occurrence: query.occurrence.clone(),
                        subject,
                        observer: asker.clone(),
                        time: query.sent.since_start(),
                        value,
                    });
                };
                for &(time, member) in &answers.in_time {
                    sample(cluster.member_name(member), Some(time - query.sent));
                }
                answers.late.iter().for_each(|&late| sample(cluster.member_name(late), None));
                for member in answers.expected.ones() {
                    sample(cluster.member_name(MemberId(member as u32)), None);
                    *missing += 1;
                }
            }
            let times: Vec<Nanos> =
                query.acks.in_time.iter().map(|&(t, _)| t - query.sent).collect();
            let late_or_missing = query.acks.late.len() + query.acks.expected.count_ones(..);
            let expected = (times.len() + late_or_missing) as u64;
            if expected > 0 && wants_curve(curves, "query.acks", &query.occurrence) {
                let points = curve_from_counts(0, &cumulative_counts(times.into_iter()));
                curves.push(Curve {
                    curve: "query.acks",
                    occurrence: query.occurrence,
                    subject: asker,
                    at: query.sent.since_start(),
                    members: expected,
                    points,
                });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A query of time 100 expects acks of the members 1 to 5.
    #[test]
    fn an_answer_is_in_time_late_or_missing() {
        let acks = (1..=5).collect();
        let mut queries = Queries::default();
        let mut counts = SerfCounts::default();
        let key = (7, 99);
        queries.begin(Query::new("ask".to_owned(), (Slot(1), MemberId(1)), Time(100), key, acks));
        let mut ack = |queries: &mut Queries, asker, from: u32, receipt, now| {
            queries.received(key, (asker, MemberId(from)), true, receipt, now, &mut counts);
        };
        ack(&mut queries, Slot(1), 1, Receipt::InTime, Time(110));
        ack(&mut queries, Slot(1), 2, Receipt::InTime, Time(120));
        ack(&mut queries, Slot(1), 2, Receipt::Duplicate, Time(121));
        ack(&mut queries, Slot(3), 2, Receipt::InTime, Time(122));
        queries.stopped(Slot(5), MemberId(5));
        queries.closed(key, Slot(1));
        queries.stopped(Slot(4), MemberId(4));
        ack(&mut queries, Slot(1), 3, Receipt::Late, Time(130));
        ack(&mut queries, Slot(1), 3, Receipt::Late, Time(131));
        // Member 77 came after the query, so its ack does not count.
        ack(&mut queries, Slot(1), 77, Receipt::Late, Time(132));
        let acks = &queries.all[0].acks;
        assert_eq!((counts.query_acks, counts.query_acks_late, counts.query_duplicates), (2, 1, 1));
        assert_eq!(acks.in_time, [(Time(110), MemberId(1)), (Time(120), MemberId(2))]);
        assert_eq!(acks.expected.ones().collect::<Vec<_>>(), [4]);
    }
}
