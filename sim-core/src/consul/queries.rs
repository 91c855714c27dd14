//! Counts the DNS requests of applications: those that a cache answers, and the queries that succeed,
//! fail or hang.

use std::collections::BTreeMap;

use wavetank_applications::consul::ServiceId;
use wavetank_protocol::{Nanos, Time, time::SECOND};

use super::apps::{Scene, Truth, incident};
use crate::{
    Slot,
    expectation::{Excuse, State, Tally},
    metrics::{self, DnsCounts, family},
    outcome::{Incident, Outcome, Sample},
    watch::Record,
};

/// A query that takes longer than this is hanging.
const HANGING: Nanos = SECOND;

/// One resolver's queries.
#[derive(Debug)]
pub(super) struct Queries {
    /// When it last sent a query for each service, or else started.
    latest: Vec<Time>,
    /// The service and start of each unanswered query that counts.
    open: Vec<(ServiceId, Time)>,
}

impl Queries {
    pub fn new(services: usize, now: Time) -> Self {
        Self { latest: vec![now; services], open: Vec::new() }
    }

    /// Returns the records of the queries that are in progress.
    pub fn unanswered(&self) -> impl Iterator<Item = Record> {
        self.open.iter().map(|&(id, sent)| Record::Unanswered(id, sent, None))
    }
}

/// The results of all resolvers' queries.
#[derive(Debug, Default)]
pub(super) struct QueryResults {
    requests: Tally,
    hanging: u64,
    /// The length and start of the longest query.
    longest: Option<(Nanos, Time)>,
    /// The first query of each resolver and service that returned an error.
    errors: BTreeMap<(Slot, ServiceId), Incident>,
    /// The slow and abandoned queries that the trace has yet to get.
    pub facts: Vec<(Slot, Record)>,
}

impl QueryResults {
    /// Records the start of a query and the cache hits before it. The query itself may not `count`.
    pub fn sent(&mut self, scene: Scene<'_>, own: &mut Queries, id: ServiceId, counts: bool) {
        let latest = std::mem::replace(&mut own.latest[usize::from(id)], scene.now);
        self.count_cache_hits(scene.truth, scene.now - latest);
        own.open.extend(counts.then_some((id, scene.now)));
        self.requests.expected += u64::from(counts);
    }

    /// Records the end of a query, and returns whether it counts.
    pub fn answered(
        &mut self,
        Scene { truth, now, .. }: Scene<'_>,
        (slot, own): (Slot, &mut Queries),
        (id, sent): (ServiceId, Time),
        has_failed: bool,
    ) -> bool {
        let Some(index) = own.open.iter().position(|query| *query == (id, sent)) else {
            return false;
        };
        own.open.swap_remove(index);
        if has_failed {
            self.errors.entry((slot, id)).or_insert_with(|| {
                let service = &truth.definitions.services[usize::from(id)].name;
                let subject = truth.subject(service, slot);
                Incident { from: sent.0, ..incident(&metrics::DNS_FAILED, subject, now) }
            });
        } else if now - sent > HANGING {
            self.facts.push((slot, Record::Slow(id, sent)));
        }
        self.record(sent, now - sent, if has_failed { State::Missed } else { State::Met });
        true
    }

    /// Ends the queries of a resolver that has stopped. Those that already hang have failed.
    pub fn abandon(&mut self, slot: Slot, own: &mut Queries, now: Time) {
        for (id, sent) in own.open.drain(..) {
            self.facts.push((slot, Record::Unanswered(id, sent, Some(Excuse::Stopped))));
            let excused = State::Excused(Excuse::Stopped);
            self.record(
                sent,
                now - sent,
                if now - sent > HANGING { State::Missed } else { excused },
            );
        }
    }

    /// Records a resolver's last cache hits, and the queries that the run leaves unanswered.
    pub fn close(&mut self, truth: &Truth, own: Queries, now: Time) {
        for latest in own.latest {
            self.count_cache_hits(truth, now - latest);
        }
        for (_, sent) in own.open {
            if now - sent > HANGING {
                self.record(sent, Nanos::MAX, State::Missed);
            } else {
                self.requests.record(State::Pending);
            }
        }
    }

    /// Adds the results to the outcome, and returns the counters of the queries.
    pub fn finish(self, outcome: &mut Outcome) -> DnsCounts {
        let Self { requests, hanging, longest, errors, .. } = self;
        outcome.samples.extend(longest.map(|(time, since)| {
            Sample::new(&metrics::DNS_QUERY_TIME, since, (time != Nanos::MAX).then_some(time))
        }));
        outcome.troubles.extend(errors.into_values());
        outcome.add_expectations(&family::DNS_QUERIES, requests);
        DnsCounts { answered: requests.met, failed: requests.missed, hanging, missed: 0 }
    }

    /// Counts the requests that a cache has answered in the time since a query. The application
    /// makes one in every interval, whether or not the resolver has to ask its agent.
    fn count_cache_hits(&mut self, truth: &Truth, elapsed: Nanos) {
        let interval = truth.definitions.query_interval;
        let hits = elapsed.saturating_sub(interval / 2) / interval;
        self.requests.expected += hits;
        self.requests.met += hits;
    }

    fn record(&mut self, sent: Time, time: Nanos, state: State) {
        self.requests.record(state);
        self.hanging += u64::from(time > HANGING);
        self.longest = self.longest.max(Some((time, sent)));
    }
}
