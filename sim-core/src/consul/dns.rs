//! Measures DNS as applications see it: the periods in which a resolver's latest answer is wrong
//! about an instance.
//!
//! Resolvers come and go, so the periods of [`DnsCheck`] fill in whatever they did not measure.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    ops::RangeInclusive,
};

use wavetank_applications::consul::{
    Effect, Error, Event, Listing, REAP_INTERVAL, ServiceId, ServiceState,
};
use wavetank_protocol::{NEVER, Nanos, Time, member::MemberId, serf::Status};

use super::{
    answers::{DnsCheck, Subject},
    apps::{SLACK, Scene, Truth},
    measures::curve,
    queries::{Queries, QueryResults},
};
use crate::{
    Slot,
    expectation::{Excuse, State, Tally},
    metrics::{self, DnsCounts, Metric, family},
    observe::samples::NamedSamples,
    outcome::{Outcome, Sample},
    watch::{AgentState, Record},
};

/// The maximum number of stale periods in a run's `dns.stages` curve.
const MAX_PERIODS: usize = 200;

/// An instance, by service and node name.
pub(super) type Key = (ServiceId, MemberId);

/// The times at which an instance's failure passed the first three [`metrics::DNS_STAGES`].
type Milestones = [Time; 3];

/// An instance's true state, and the progress of its failure toward DNS.
#[derive(Debug, Default)]
struct Instance {
    slot: Slot,
    /// When its service or agent failed, unless it is healthy.
    failed_at: Option<Time>,
    /// When its check failed, and its datacenter's time without a leader until then.
    noticed: Option<(Time, Nanos)>,
    /// The milestones of each time that the catalog's DNS answer dropped it.
    unlistings: Vec<Milestones>,
    /// Whether the catalog's DNS answer still omits it.
    is_unlisted: bool,
    /// The longest stale time that a resolver has measured.
    longest_stale: Nanos,
    /// When the catalog should have removed it, or `None` if it has or never had it.
    removal_due: Option<Time>,
}

/// A period in which a resolver is wrong about an instance.
#[derive(Clone, Copy, Debug)]
struct Period {
    since: Time,
    /// Whether a dead instance is listed. Otherwise, a healthy one is missing.
    is_stale: bool,
    /// Whether the instance's own agent can report the failure. Otherwise, it may take gossip.
    is_reported: bool,
    /// Whether the resolver's first answer was already wrong, so that it did not see the start.
    is_partial: bool,
    /// The time after which the period is longer than the check, gossip and the cache explain.
    due: Time,
}

/// The way in which a period ends.
#[derive(Clone, Copy, Debug)]
enum End {
    /// The query that was sent at this time returned the right answer.
    Answered(Time),
    /// The instance or the network changed back, so the old answer is right again.
    Superseded,
    /// The resolver or the run stopped first. This is the state unless the period is overdue.
    Unseen(State),
}

/// A resolver's latest answer for a service.
#[derive(Clone, Debug)]
struct Answer {
    listing: Listing,
    /// When its query was sent.
    sent: Time,
    /// Since when the resolver's answers have counted.
    since: Time,
}

/// An application that keeps querying DNS.
#[derive(Debug)]
struct Resolver {
    is_probe: bool,
    /// Why its answers do not count, while they do not.
    excuse: Option<Excuse>,
    /// Why and when its answers stopped counting, until they count again.
    absence: Option<(Excuse, Time)>,
    /// The latest answer for each service.
    answers: Vec<Option<Answer>>,
    periods: BTreeMap<Key, Period>,
    /// For each instance that has recovered: when it did, and when it was last added to an answer.
    recoveries: BTreeMap<Key, (Time, Time)>,
    queries: Queries,
}

/// The results so far.
#[derive(Debug, Default)]
struct Results {
    changes: Tally,
    queries: QueryResults,
    samples: NamedSamples,
    /// The start and the stages of each stale period that has ended.
    stages: Vec<(Time, [Nanos; 4])>,
    /// The length and start of the longest missing period.
    longest_missing: Option<(Nanos, Time)>,
}

/// The state of the DNS metrics.
#[derive(Debug, Default)]
pub(super) struct DnsMeasures {
    instances: BTreeMap<Key, Instance>,
    resolvers: BTreeMap<Slot, Resolver>,
    /// When each server saw each member fail or leave, unless it has seen it return.
    failures: BTreeMap<(MemberId, Slot), Time>,
    /// Each datacenter's time without a leader, as of its latest event.
    downtimes: BTreeMap<u16, Nanos>,
    /// The times in which a resolver's answers counted, by service and datacenter.
    watches: BTreeMap<(ServiceId, u16), Vec<RangeInclusive<Time>>>,
    results: Results,
}

/// Returns whether an instance's agent is up and its service is in a state that DNS should list.
pub(super) fn is_healthy(truth: &Truth, (id, name): Key, slot: Slot) -> bool {
    let node = truth.node(slot);
    node.name == name
        && node.agent == AgentState::Up
        && truth.definitions.lists(node.services[&id].health())
}

/// Returns the time for which a resolver keeps an answer before it asks again.
fn cache_time(truth: &Truth, id: ServiceId) -> Nanos {
    truth.definitions.services[usize::from(id)].dns_ttl.max(truth.definitions.query_interval)
}

/// Returns the keys of all instances of a service.
fn of_service(id: ServiceId) -> RangeInclusive<Key> {
    (id, MemberId(0))..=(id, MemberId(u32::MAX))
}

/// Returns how long the catalog may take to remove a failed instance, or `None` if nothing should.
fn removal_delay(truth: &Truth, id: ServiceId, slot: Slot) -> Option<Nanos> {
    let (node, service) = (truth.node(slot), &truth.definitions.services[usize::from(id)]);
    match (node.services[&id], node.agent) {
        (ServiceState::Deregistered, _) => Some(0),
        (ServiceState::Warning | ServiceState::Maintenance, AgentState::Up) => None,
        _ => Some(service.deregister_after? + REAP_INTERVAL + service.check.longest_delay()),
    }
}

impl Instance {
    /// Returns the sample of a removal that has happened, or else is overdue.
    fn removal(&self, truth: &Truth, id: ServiceId, now: Time, happened: bool) -> Option<Sample> {
        let (since, due) = (self.failed_at?, self.removal_due?);
        let of = (truth.definitions.services[usize::from(id)].name.as_str(), self.slot);
        let time = happened.then(|| now - since);
        (happened || now > due)
            .then(|| truth.sample(&metrics::CATALOG_REMOVAL_TIME, of, since, time))
    }
}

impl DnsMeasures {
    /// Takes the facts about queries that the trace has yet to get.
    pub fn take_facts(&mut self) -> Vec<(Slot, Record)> {
        std::mem::take(&mut self.results.queries.facts)
    }

    /// Returns the facts about the queries that are in progress.
    pub fn open_queries(&self) -> impl Iterator<Item = (Slot, Record)> {
        self.resolvers.iter().flat_map(|(slot, resolver)| {
            resolver.queries.unanswered().map(|record| (*slot, record))
        })
    }

    pub fn add_resolver(&mut self, truth: &Truth, slot: Slot, is_probe: bool, now: Time) {
        let services = truth.definitions.services.len();
        let resolver = Resolver {
            is_probe,
            excuse: Some(Excuse::Stopped),
            absence: None,
            answers: vec![None; services],
            periods: BTreeMap::new(),
            recoveries: BTreeMap::new(),
            queries: Queries::new(services, now),
        };
        self.resolvers.insert(slot, resolver);
    }

    pub fn remove_resolver(&mut self, Scene { truth, now, .. }: Scene<'_>, slot: Slot) {
        if let Some(resolver) = self.resolvers.get_mut(&slot) {
            self.results.queries.abandon(slot, &mut resolver.queries, now);
        }
        self.end_resolver(truth, slot, now);
    }

    /// Ends a resolver's periods and queries, because it or the run has stopped.
    fn end_resolver(&mut self, truth: &Truth, slot: Slot, now: Time) {
        let Some(resolver) = self.resolvers.get(&slot) else { return };
        let end = resolver.absence.map_or((State::Pending, now), |(e, at)| (State::Excused(e), at));
        for id in 0..resolver.answers.len() as ServiceId {
            self.forget(truth, slot, id, end);
        }
        if let Some(resolver) = self.resolvers.remove(&slot) {
            self.results.queries.close(truth, resolver.queries, now);
        }
    }

    /// Drops a resolver's answer for a service, and ends its periods with a state at a time.
    fn forget(&mut self, truth: &Truth, slot: Slot, id: ServiceId, (state, at): (State, Time)) {
        let Some(resolver) = self.resolvers.get_mut(&slot) else { return };
        let Some(Answer { since, .. }) = resolver.answers[usize::from(id)].take() else { return };
        let until = if state == State::Pending { NEVER } else { at };
        self.watches.entry((id, truth.node(slot).home)).or_default().push(since..=until);
        for (key, period) in take_range(&mut resolver.periods, of_service(id)) {
            self.end_period(truth, (slot, key), period, at, End::Unseen(state));
        }
        self.end_recoveries(truth, slot, of_service(id));
    }

    /// Compares the answers with the truth after a change of one node, or else of the network.
    pub fn changed(&mut self, scene: Scene<'_>, slot: Option<Slot>) {
        let Scene { truth, now, .. } = scene;
        let resolvers: Vec<Slot> = self.resolvers.keys().copied().collect();
        let mut returned = resolvers.clone();
        returned.retain(|own| slot.is_none_or(|s| s == *own) && self.update_excuse(scene, *own));
        let keys: Vec<Key> = match slot.map(|slot| (slot, truth.node(slot))) {
            None => self.instances.keys().copied().collect(),
            Some((slot, node)) => {
                let keys = node.services.keys().map(|id| (*id, node.name));
                for key in keys.clone() {
                    if node.agent == AgentState::Up {
                        self.instances.entry(key).or_default().slot = slot;
                    }
                    let Some(instance) = self.instances.get_mut(&key) else { continue };
                    if is_healthy(truth, key, instance.slot) {
                        if let Some(never) = instance.removal(truth, key.0, now, false) {
                            self.results.samples.push(never);
                        }
                        (instance.failed_at, instance.removal_due) = (None, Some(NEVER));
                    } else {
                        instance.failed_at.get_or_insert(now);
                        let delay = removal_delay(truth, key.0, instance.slot);
                        let due = delay.map_or(NEVER, |delay| now + delay + SLACK);
                        instance.removal_due = instance.removal_due.map(|old| old.min(due));
                    }
                }
                keys.collect()
            }
        };
        for resolver in resolvers {
            for key in &keys {
                self.compare(scene, resolver, *key, None);
            }
        }
        for resolver in returned {
            for key in self.instances.keys().copied().collect::<Vec<_>>() {
                self.compare(scene, resolver, key, None);
            }
        }
    }

    /// Stops counting a resolver's answers while its own agent is down or isolated from all servers.
    /// Returns whether it is back and still has an answer, because the absence was shorter than the
    /// time for which it keeps one.
    fn update_excuse(&mut self, Scene { truth, runtime, now }: Scene<'_>, slot: Slot) -> bool {
        let Some(resolver) = self.resolvers.get_mut(&slot) else { return false };
        resolver.excuse = match truth.node(slot).agent {
            AgentState::Up => {
                (truth.servers_in_reach(runtime, slot).0 == 0).then_some(Excuse::Partitioned)
            }
            AgentState::Paused | AgentState::Down => Some(Excuse::Stopped),
        };
        if let Some(excuse) = resolver.excuse {
            resolver.absence.get_or_insert((excuse, now));
            if resolver.is_probe && excuse == Excuse::Stopped {
                self.results.queries.abandon(slot, &mut resolver.queries, now);
            }
            return false;
        }
        let Some((excuse, at)) = resolver.absence.take() else { return false };
        for id in 0..resolver.answers.len() as ServiceId {
            if now - at > cache_time(truth, id) {
                self.forget(truth, slot, id, (State::Excused(excuse), at));
            }
        }
        self.resolvers[&slot].answers.iter().any(Option::is_some)
    }

    /// Starts or ends a resolver's period for an instance. `sent` is the start of the query if a new
    /// answer is the reason to compare.
    fn compare(&mut self, scene: Scene<'_>, slot: Slot, key: Key, sent: Option<Time>) {
        let Scene { truth, runtime, now } = scene;
        let (Some(resolver), Some(instance)) =
            (self.resolvers.get_mut(&slot), self.instances.get(&key))
        else {
            return;
        };
        let (None, Some(answer)) = (resolver.excuse, &resolver.answers[usize::from(key.0)]) else {
            return;
        };
        let node = truth.node(instance.slot);
        let is_near =
            truth.node(slot).home == node.home && runtime.is_connected(slot, instance.slot);
        let is_usable = instance.failed_at.is_none() && is_near;
        let is_stale = answer.listing.contains(&key.1);
        if is_stale != is_usable {
            let service = &truth.definitions.services[usize::from(key.0)];
            let is_reported =
                is_stale && is_near && node.agent == AgentState::Up && node.name == key.1;
            let gossip = if is_reported { 0 } else { truth.detection };
            let cache = cache_time(truth, key.0);
            let due = now + service.check.longest_delay() + gossip + cache + SLACK;
            match resolver.periods.entry(key) {
                Entry::Vacant(entry) => {
                    entry.insert(Period {
                        since: now,
                        is_stale,
                        is_reported,
                        is_partial: false,
                        due,
                    });
                    self.results.changes.expected += 1;
                    if is_usable && sent.is_none() {
                        resolver.recoveries.insert(key, (now, now));
                    }
                }
                Entry::Occupied(entry) => {
                    let period = entry.into_mut();
                    if period.is_reported && !is_reported && now <= period.due {
                        (period.is_reported, period.due) = (false, due);
                    }
                }
            }
        } else if let Some(period) = resolver.periods.remove(&key) {
            let end = sent.map_or(End::Superseded, End::Answered);
            self.end_period(truth, (slot, key), period, now, end);
        }
        if !is_usable {
            self.end_recoveries(truth, slot, key..=key);
        }
    }

    /// Records a resolver's recoveries of some instances.
    fn end_recoveries(&mut self, truth: &Truth, slot: Slot, keys: RangeInclusive<Key>) {
        let Some(resolver) = self.resolvers.get_mut(&slot) else { return };
        let ended = take_range(&mut resolver.recoveries, keys);
        for (key, (began, ended)) in ended.into_iter().filter(|(_, times)| times.0 < times.1) {
            self.push(
                truth,
                &metrics::DNS_RECOVERY_TIME,
                (Some(slot), key),
                began,
                Some(ended - began),
            );
        }
    }

    fn push(
        &mut self,
        truth: &Truth,
        metric: &'static Metric,
        (resolver, key): (Option<Slot>, Key),
        since: Time,
        value: Option<Nanos>,
    ) {
        let service = &truth.definitions.services[usize::from(key.0)];
        let of = (service.name.as_str(), self.instances[&key].slot);
        let observer = resolver.map(|slot| truth.node(slot).label.clone()).unwrap_or_default();
        self.results.samples.push(Sample { observer, ..truth.sample(metric, of, since, value) });
    }

    /// Returns the milestones of an instance that the catalog still lists.
    fn progress(&self, truth: &Truth, key: Key, now: Time) -> Milestones {
        let instance = &self.instances[&key];
        let seen = self.failures.range((key.1, Slot(0))..=(key.1, Slot(u32::MAX)));
        match instance.noticed {
            Some(noticed) => [noticed.0, self.synced(truth, instance.slot, noticed, now), NEVER],
            None => seen.map(|(_, at)| [*at, *at, NEVER]).min().unwrap_or([NEVER; 3]),
        }
    }

    /// Returns the end of the sync stage. The time without a leader belongs to the Raft stage.
    fn synced(
        &self,
        truth: &Truth,
        slot: Slot,
        (noticed, before): (Time, Nanos),
        pushed: Time,
    ) -> Time {
        let downtime =
            self.downtimes.get(&truth.node(slot).home).map_or(0, |all| all.saturating_sub(before));
        pushed.saturating_sub(downtime).max(noticed)
    }

    /// Records a stale period and its stages. `sent` is the start of the query that ended it, or
    /// `None` if it never ended.
    fn push_stale(
        &mut self,
        truth: &Truth,
        who @ (_, key): (Option<Slot>, Key),
        (since, now): (Time, Time),
        sent: Option<Time>,
    ) {
        let instance = &self.instances[&key];
        let latest = instance.unlistings.last().filter(|_| instance.is_unlisted);
        let own = instance.unlistings.iter().rfind(|[.., at]| (since..=now).contains(at));
        let milestones = own.or(latest).copied().unwrap_or_else(|| self.progress(truth, key, now));
        let [noticed, synced, applied] = milestones.map(|at| at.clamp(since, now));
        let ttl = truth.definitions.services[usize::from(key.0)].dns_ttl;
        let cached = sent.unwrap_or(now).saturating_since(applied).min(ttl);
        let stages = [noticed - since, synced - noticed, now - synced - cached, cached];
        let reached = match milestones {
            [NEVER, ..] => 0,
            // An agent that waits for a leader is in the Raft stage.
            [_, _, NEVER] => 1 + usize::from(stages[2] >= stages[1]),
            _ => 2 + usize::from(cached < ttl),
        };
        self.push(truth, &metrics::DNS_STALE_TIME, who, since, sent.map(|_| now - since));
        for (stage, (metric, time)) in metrics::DNS_STAGES.into_iter().zip(stages).enumerate() {
            let has_ended = sent.is_some() || stage != reached;
            self.push(truth, metric, who, since, has_ended.then_some(time));
        }
        self.results.stages.push((since, stages));
    }

    /// Records the state and the length of a period. One that is overdue when its resolver stops
    /// looking has an infinite length, because the time so far would understate it.
    fn end_period(&mut self, truth: &Truth, who: (Slot, Key), period: Period, now: Time, end: End) {
        let (Period { since, is_stale, is_partial, due, .. }, (slot, key)) = (period, who);
        let (state, sent) = match end {
            End::Answered(sent) => (State::Met, Some(sent)),
            End::Superseded => (State::Excused(Excuse::Superseded), Some(now)),
            End::Unseen(state) => (state, None),
        };
        let state = if state != State::Met && now > due { State::Missed } else { state };
        self.results.changes.record(state);
        let is_endless = matches!(state, State::Missed | State::Pending) && sent.is_none();
        let length = if is_endless { Nanos::MAX } else { now - since };
        if !is_stale {
            self.results.longest_missing = self.results.longest_missing.max(Some((length, since)));
            // After its agent restarts, an instance can return and vanish again until its check runs.
            let settles = truth.definitions.services[usize::from(key.0)].check.longest_delay();
            let Some(Resolver { recoveries, .. }) = self.resolvers.get_mut(&slot) else { return };
            let Some(&(began, _)) = recoveries.get(&key).filter(|r| since <= r.0 + settles) else {
                return;
            };
            if state == State::Met {
                recoveries.insert(key, (began, now));
            } else if recoveries.remove(&key).is_some() && (is_endless || state == State::Missed) {
                self.push(truth, &metrics::DNS_RECOVERY_TIME, (Some(slot), key), began, None);
            }
        } else if is_endless || sent.is_some() && since < now && (!is_partial || now > due) {
            self.push_stale(truth, (Some(slot), key), (since, now), sent);
            let longest = &mut self.instances.entry(key).or_default().longest_stale;
            *longest = length.max(*longest);
        }
    }

    /// Handles an event. Returns `false` if it is a query that changes nothing.
    pub fn event(&mut self, scene: Scene<'_>, slot: Slot, event: &Event, downtime: Nanos) -> bool {
        let Scene { truth, now, .. } = scene;
        self.downtimes.insert(truth.node(slot).home, downtime);
        match *event {
            Event::Queried(id) => {
                let Some(resolver) = self.resolvers.get_mut(&slot) else { return false };
                let counts = !resolver.is_probe || resolver.excuse != Some(Excuse::Stopped);
                self.results.queries.sent(scene, &mut resolver.queries, id, counts);
                return false;
            }
            Event::Resolved(id, sent, ref result) => {
                return self.resolved(scene, slot, id, sent, result);
            }
            Event::CheckChanged(id, health) => {
                if let Some(instance) = self.instances.get_mut(&(id, truth.node(slot).name)) {
                    let has_failed = health.is_none_or(|health| !truth.definitions.lists(health));
                    instance.noticed =
                        has_failed.then(|| instance.noticed.unwrap_or((now, downtime)));
                }
            }
            Event::MemberChanged(name, Status::Alive) => _ = self.failures.remove(&(name, slot)),
            Event::MemberChanged(name, _) => _ = self.failures.entry((name, slot)).or_insert(now),
            Event::Applied(effect, waited) => self.applied(scene, slot, effect, waited),
            _ => {}
        }
        true
    }

    fn applied(
        &mut self,
        Scene { truth, now, .. }: Scene<'_>,
        leader: Slot,
        effect: Effect,
        waited: Nanos,
    ) {
        let (key, unlisted) = match effect {
            Effect::Listed(name, id) => ((id, name), None),
            Effect::Unlisted(name, id, true) => {
                let seen = self.failures.get(&(name, leader)).copied().unwrap_or(now);
                ((id, name), Some([seen, seen, now]))
            }
            Effect::Unlisted(name, id, false) => {
                let Some(instance) = self.instances.get(&(id, name)) else { return };
                let (pushed, noticed) = (now.saturating_sub(waited), instance.noticed);
                let noticed = noticed.unwrap_or((pushed, Nanos::MAX));
                let synced = self.synced(truth, instance.slot, noticed, pushed);
                ((id, name), Some([noticed.0, synced, now]))
            }
            Effect::Deregistered(name, id) => {
                let Some(instance) = self.instances.get_mut(&(id, name)) else { return };
                if let Some(sample) = instance.removal(truth, id, now, true) {
                    instance.removal_due = None;
                    self.results.samples.push(sample);
                }
                return;
            }
            Effect::Freed(..) => return,
        };
        if let Some(instance) = self.instances.get_mut(&key) {
            instance.is_unlisted = unlisted.is_some();
            instance.unlistings.extend(unlisted);
        }
    }

    /// Handles the end of a query. Returns whether it failed or changed the resolver's answer.
    pub fn resolved(
        &mut self,
        scene: Scene<'_>,
        slot: Slot,
        id: ServiceId,
        sent: Time,
        result: &Result<Listing, Error>,
    ) -> bool {
        let Some(resolver) = self.resolvers.get_mut(&slot) else { return false };
        let own = (slot, &mut resolver.queries);
        let counts = self.results.queries.answered(scene, own, (id, sent), result.is_err());
        let Ok(listing) = result else { return counts };
        let latest = &mut resolver.answers[usize::from(id)];
        if resolver.excuse.is_some() || latest.as_ref().is_some_and(|newer| newer.sent > sent) {
            return false;
        }
        let is_first = latest.is_none();
        let since = latest.as_ref().map_or(scene.now, |old| old.since);
        let answer = Answer { listing: listing.clone(), sent, since };
        let changed: Vec<MemberId> = match latest.replace(answer) {
            Some(old) if Listing::ptr_eq(&old.listing, listing) => return false,
            Some(old) => old.listing.symmetric_difference(listing).copied().collect(),
            None => self.instances.range(of_service(id)).map(|(key, _)| key.1).collect(),
        };
        self.results.longest_missing.get_or_insert_default();
        for name in &changed {
            self.compare(scene, slot, (id, *name), Some(sent));
        }
        if let Some(resolver) = self.resolvers.get_mut(&slot).filter(|_| is_first) {
            resolver.periods.range_mut(of_service(id)).for_each(|(_, p)| p.is_partial = true);
        }
        is_first || !changed.is_empty()
    }

    /// Adds the check's periods that no resolver watched, and its problems that lasted longer than
    /// any resolver measured.
    fn add_unmeasured(&mut self, truth: &Truth, check: &DnsCheck) {
        let mut missing = None;
        for (subject, period) in check.periods.iter() {
            let is_unwatched = |key: Key| {
                let home = truth.node(self.instances[&key].slot).home;
                let seen = period.until + cache_time(truth, key.0);
                let mut watches = self.watches.get(&(key.0, home)).into_iter().flatten();
                period.duration() > 0
                    && !watches.any(|watch| watch.contains(&period.from) && watch.contains(&seen))
            };
            let length = if period.is_open() { Nanos::MAX } else { period.duration() };
            let counts = period.is_problem()
                || matches!(subject, Subject::Stale(key) | Subject::Missing(key) if is_unwatched(key));
            if !counts {
                continue;
            }
            match subject {
                Subject::Stale(key)
                    if !period.is_problem() || length > self.instances[&key].longest_stale =>
                {
                    let until = period.from + period.duration();
                    let sent = (!period.is_open()).then_some(until);
                    self.push_stale(truth, (None, key), (period.from, until), sent);
                }
                Subject::Stale(_) => {}
                Subject::Missing(_) | Subject::Unanswered(_) => {
                    missing = missing.max(Some((length, period.from, subject)));
                }
            }
            if period.is_problem() {
                self.results.changes.expected += 1;
                self.results.changes.record(State::Missed);
            }
        }
        let measured = self.results.longest_missing.map(|(length, _)| length);
        if let Some((length, since, subject)) = missing.filter(|own| Some(own.0) > measured) {
            let value = (length != Nanos::MAX).then_some(length);
            let sample = Sample::new(&metrics::DNS_MISSING_TIME, since, value);
            self.results.samples.push(Sample { subject: check.name(truth, subject), ..sample });
            self.results.longest_missing = None;
        }
    }

    pub fn finish(&mut self, truth: &Truth, check: &DnsCheck, now: Time, outcome: &mut Outcome) {
        for slot in self.resolvers.keys().copied().collect::<Vec<_>>() {
            self.end_resolver(truth, slot, now);
        }
        for never in
            self.instances.iter().filter_map(|(key, i)| i.removal(truth, key.0, now, false))
        {
            self.results.samples.push(never);
        }
        self.add_unmeasured(truth, check);
        std::mem::take(&mut self.results).add_to(outcome);
    }
}

/// Removes and returns the entries of some instances.
fn take_range<V: Copy>(map: &mut BTreeMap<Key, V>, keys: RangeInclusive<Key>) -> Vec<(Key, V)> {
    let taken: Vec<(Key, V)> = map.range(keys).map(|(key, value)| (*key, *value)).collect();
    for (key, _) in &taken {
        map.remove(key);
    }
    taken
}

impl Results {
    fn add_to(mut self, outcome: &mut Outcome) {
        if let Some((time, since)) = self.longest_missing {
            let value = (time != Nanos::MAX).then_some(time);
            self.samples.push(Sample::new(&metrics::DNS_MISSING_TIME, since, value));
        }
        self.samples.finish(outcome);
        let counts = DnsCounts { missed: self.changes.missed, ..self.queries.finish(outcome) };
        outcome.counters.extend(counts.list());
        outcome.add_expectations(&family::DNS, self.changes);

        // The curves keep the longest period and evenly spaced shorter ones.
        self.stages.sort_by_key(|(_, stages)| std::cmp::Reverse(stages.iter().sum::<Nanos>()));
        let kept = self.stages.iter().step_by(self.stages.len().div_ceil(MAX_PERIODS).max(1));
        let mut kept: Vec<_> = kept.collect();
        kept.sort_unstable();
        for (index, metric) in
            metrics::DNS_STAGES.into_iter().enumerate().filter(|_| !kept.is_empty())
        {
            let points: Vec<_> =
                kept.iter().map(|(since, stages)| (since.0, stages[index] as f64)).collect();
            outcome.curves.push(curve("dns.stages", metric.name, &points));
        }
    }
}
