//! Measures DNS as applications see it: the periods in which a resolver's latest answer is wrong
//! about an instance, and the queries that fail or hang.

use std::collections::{BTreeMap, btree_map::Entry};

use wavetank_applications::consul::{
    Effect, Error, Event, Listing, REAP_INTERVAL, ServiceId, ServiceState,
};
use wavetank_protocol::{NEVER, Nanos, Time, member::MemberId, serf::Status, time::SECOND};

use super::{
    apps::{SLACK, Scene, Truth, incident},
    measures::curve,
};
use crate::{
    Slot,
    expectation::{Excuse, State, Tally},
    metrics::{self, DnsCounts, Metric, family},
    observe::samples::NamedSamples,
    outcome::{Incident, Outcome, Sample},
    watch::{AgentState, Record},
};

/// A query that takes longer than this is hanging.
const HANGING: Nanos = SECOND;
/// The maximum number of stale periods in a run's `dns.stages` curve.
const MAX_PERIODS: usize = 200;

/// An instance, by service and node name.
type Key = (ServiceId, MemberId);

/// The times at which an instance's failure passed the first three [`STAGES`].
type Milestones = [Time; 3];

/// An instance's true state, and the progress of its failure toward DNS.
#[derive(Debug, Default)]
struct Instance {
    slot: Slot,
    /// When its service or agent failed, unless it is healthy.
    failed_at: Option<Time>,
    /// When its check failed, and its datacenter's time without a leader until then.
    noticed: Option<(Time, Nanos)>,
    /// The milestones, if the catalog's DNS answer omits it.
    unlisted: Option<Milestones>,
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

/// An application that keeps querying DNS.
#[derive(Debug)]
struct Resolver {
    is_probe: bool,
    /// Why its answers do not count, while they do not.
    excuse: Option<Excuse>,
    /// The latest answer for each service, and when its query was sent.
    answers: Vec<Option<(Time, Listing)>>,
    periods: BTreeMap<Key, Period>,
    /// For each instance that has recovered: when it did, and when it was last added to an answer.
    recoveries: BTreeMap<Key, (Time, Time)>,
    /// The service and start of each unanswered query that counts.
    queries: Vec<(ServiceId, Time)>,
}

/// The results so far.
#[derive(Debug, Default)]
struct Results {
    counts: DnsCounts,
    changes: Tally,
    queries: Tally,
    samples: NamedSamples,
    /// The start and the stages of each stale period that has ended.
    stages: Vec<(Time, [Nanos; 4])>,
    /// The length and start of the longest missing period and the longest query.
    longest_missing: Option<(Nanos, Time)>,
    longest_query: Option<(Nanos, Time)>,
    /// The first query of each resolver and service that returned an error.
    errors: BTreeMap<(Slot, ServiceId), Incident>,
    /// The slow and abandoned queries that the trace has yet to get.
    facts: Vec<(Slot, Record)>,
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
    results: Results,
}

/// Returns whether an instance's agent is up and its service is in a state that DNS should list.
fn is_healthy(truth: &Truth, (id, name): Key, slot: Slot) -> bool {
    let node = truth.node(slot);
    node.name == name
        && node.agent == AgentState::Up
        && truth.definitions.lists(node.services[&id].health())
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
        std::mem::take(&mut self.results.facts)
    }

    /// Returns the facts about the queries that are in progress.
    pub fn open_queries(&self) -> impl Iterator<Item = (Slot, Record)> {
        self.resolvers.iter().flat_map(|(slot, resolver)| {
            resolver.queries.iter().map(|&(id, sent)| (*slot, Record::Unanswered(id, sent, None)))
        })
    }

    pub fn add_resolver(&mut self, truth: &Truth, slot: Slot, is_probe: bool) {
        let (periods, recoveries, queries) = Default::default();
        let (answers, excuse) =
            (vec![None; truth.definitions.services.len()], Some(Excuse::Stopped));
        self.resolvers
            .insert(slot, Resolver { is_probe, excuse, answers, periods, recoveries, queries });
    }

    pub fn remove_resolver(&mut self, scene: Scene<'_>, slot: Slot) {
        if let Some(mut resolver) = self.resolvers.remove(&slot) {
            self.results.abandon_queries(slot, &mut resolver, scene.now, Excuse::Stopped);
        }
    }

    /// Compares the answers with the truth after a change of one node, or else of the network.
    pub fn changed(&mut self, scene: Scene<'_>, slot: Option<Slot>) {
        let Scene { truth, now, .. } = scene;
        let resolvers: Vec<Slot> = self.resolvers.keys().copied().collect();
        for &resolver in resolvers.iter().filter(|own| slot.is_none_or(|slot| slot == **own)) {
            self.update_excuse(scene, resolver);
        }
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
    }

    /// Stops counting a resolver's answers while its own agent is down or isolated from all servers.
    fn update_excuse(&mut self, Scene { truth, runtime, now }: Scene<'_>, slot: Slot) {
        let Some(resolver) = self.resolvers.get_mut(&slot) else { return };
        resolver.excuse = match truth.node(slot).agent {
            AgentState::Up => {
                (truth.servers_in_reach(runtime, slot).0 == 0).then_some(Excuse::Partitioned)
            }
            AgentState::Paused | AgentState::Down => Some(Excuse::Stopped),
        };
        let Some(excuse) = resolver.excuse else { return };
        resolver.answers.fill(None);
        if resolver.is_probe && excuse == Excuse::Stopped {
            self.results.abandon_queries(slot, resolver, now, excuse);
        }
        for (key, period) in std::mem::take(&mut resolver.periods) {
            self.end_period(truth, (slot, key), period, now, End::Unseen(State::Excused(excuse)));
        }
        self.end_recoveries(truth, slot, None);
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
        let Some((_, answer)) = &resolver.answers[usize::from(key.0)] else { return };
        let node = truth.node(instance.slot);
        let is_near =
            truth.node(slot).home == node.home && runtime.is_connected(slot, instance.slot);
        let is_usable = instance.failed_at.is_none() && is_near;
        let is_stale = answer.contains(&key.1);
        if is_stale != is_usable {
            let service = &truth.definitions.services[usize::from(key.0)];
            let is_reported =
                is_stale && is_near && node.agent == AgentState::Up && node.name == key.1;
            let gossip = if is_reported { 0 } else { truth.detection };
            let cache = service.dns_ttl.max(truth.definitions.query_interval);
            let due = now + service.check.longest_delay() + gossip + cache + SLACK;
            match resolver.periods.entry(key) {
                Entry::Vacant(entry) => {
                    entry.insert(Period { since: now, is_stale, is_reported, due });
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
            self.end_recoveries(truth, slot, Some(key));
        }
    }

    /// Records a resolver's recovery of one instance, or of all.
    fn end_recoveries(&mut self, truth: &Truth, slot: Slot, only: Option<Key>) {
        let Some(resolver) = self.resolvers.get_mut(&slot) else { return };
        let ended = match only {
            Some(key) => resolver.recoveries.remove_entry(&key).into_iter().collect(),
            None => std::mem::take(&mut resolver.recoveries),
        };
        for (key, (began, ended)) in ended.into_iter().filter(|(_, times)| times.0 < times.1) {
            self.push(truth, &metrics::DNS_RECOVERY_TIME, (slot, key), began, Some(ended - began));
        }
    }

    fn push(
        &mut self,
        truth: &Truth,
        metric: &'static Metric,
        (resolver, key): (Slot, Key),
        since: Time,
        value: Option<Nanos>,
    ) {
        let service = &truth.definitions.services[usize::from(key.0)];
        let of = (service.name.as_str(), self.instances[&key].slot);
        let observer = truth.node(resolver).label.clone();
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

    /// Splits a stale period into its stages, and returns the index of the last one that it has
    /// reached. `sent` is the start of the query that ended it.
    fn stages(
        &self,
        truth: &Truth,
        key: Key,
        since: Time,
        sent: Time,
        now: Time,
    ) -> ([Nanos; 4], usize) {
        let milestones =
            self.instances[&key].unlisted.unwrap_or_else(|| self.progress(truth, key, now));
        let [noticed, synced, applied] = milestones.map(|at| at.clamp(since, now));
        let ttl = truth.definitions.services[usize::from(key.0)].dns_ttl;
        let cached = sent.saturating_since(applied).min(ttl);
        let stages = [noticed - since, synced - noticed, now - synced - cached, cached];
        let reached = match milestones {
            [NEVER, ..] => 0,
            // An agent that waits for a leader is in the Raft stage.
            [_, _, NEVER] => 1 + usize::from(stages[2] >= stages[1]),
            _ => 2 + usize::from(cached < ttl),
        };
        (stages, reached)
    }

    /// Records the state and the length of a period. One that is overdue when its resolver stops
    /// looking has an infinite length, because the time so far would understate it.
    fn end_period(&mut self, truth: &Truth, who: (Slot, Key), period: Period, now: Time, end: End) {
        let (Period { since, is_stale, due, .. }, (slot, key)) = (period, who);
        let (state, sent) = match end {
            End::Answered(sent) => (State::Met, Some(sent)),
            End::Superseded => (State::Excused(Excuse::Superseded), Some(now)),
            End::Unseen(state) => (state, None),
        };
        let state = if state != State::Met && now > due { State::Missed } else { state };
        self.results.changes.record(state);
        let is_endless = matches!(state, State::Missed | State::Pending) && sent.is_none();
        if !is_stale {
            let length = if is_endless { Nanos::MAX } else { now - since };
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
                self.push(truth, &metrics::DNS_RECOVERY_TIME, who, began, None);
            }
        } else if is_endless || sent.is_some() && since < now {
            let (stages, reached) = self.stages(truth, key, since, sent.unwrap_or(now), now);
            let time = (!is_endless).then(|| now - since);
            self.push(truth, &metrics::DNS_STALE_TIME, who, since, time);
            for (stage, (metric, time)) in metrics::DNS_STAGES.into_iter().zip(stages).enumerate() {
                let has_ended = !is_endless || stage != reached;
                self.push(truth, metric, who, since, has_ended.then_some(time));
            }
            self.results.stages.push((since, stages));
        }
    }

    /// Handles an event. Returns `false` if it is a query that changes nothing.
    pub fn event(&mut self, scene: Scene<'_>, slot: Slot, event: &Event, downtime: Nanos) -> bool {
        let Scene { truth, now, .. } = scene;
        self.downtimes.insert(truth.node(slot).home, downtime);
        match *event {
            Event::Queried(id) => {
                let resolver = self.resolvers.get_mut(&slot);
                let counts = |r: &&mut Resolver| !r.is_probe || r.excuse != Some(Excuse::Stopped);
                if let Some(resolver) = resolver.filter(counts) {
                    resolver.queries.push((id, now));
                    self.results.queries.expected += 1;
                }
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
            instance.unlisted = unlisted;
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
        let index = resolver.queries.iter().position(|query| *query == (id, sent));
        if let Some(index) = index {
            resolver.queries.swap_remove(index);
            if result.is_ok() && scene.now - sent > HANGING {
                self.results.facts.push((slot, Record::Slow(id, sent)));
            }
            if result.is_err() {
                self.results.errors.entry((slot, id)).or_insert_with(|| {
                    let service = &scene.truth.definitions.services[usize::from(id)].name;
                    let subject = format!("{service} on {}", scene.truth.node(slot).label);
                    Incident { from: sent.0, ..incident(&metrics::DNS_FAILED, subject, scene.now) }
                });
            }
            let state = if result.is_ok() { State::Met } else { State::Missed };
            self.results.query_ended(sent, scene.now - sent, state);
        }
        let Ok(listing) = result else { return index.is_some() };
        let latest = &mut resolver.answers[usize::from(id)];
        if resolver.excuse.is_some() || latest.as_ref().is_some_and(|(newer, _)| *newer > sent) {
            return false;
        }
        let is_first = latest.is_none();
        let changed: Vec<MemberId> = match latest.replace((sent, listing.clone())) {
            Some((_, old)) if Listing::ptr_eq(&old, listing) => return false,
            Some((_, old)) => old.symmetric_difference(listing).copied().collect(),
            None => self.instances.keys().filter(|key| key.0 == id).map(|key| key.1).collect(),
        };
        self.results.longest_missing.get_or_insert_default();
        for name in &changed {
            self.compare(scene, slot, (id, *name), Some(sent));
        }
        is_first || !changed.is_empty()
    }

    pub fn finish(&mut self, truth: &Truth, now: Time, outcome: &mut Outcome) {
        for slot in self.resolvers.keys().copied().collect::<Vec<_>>() {
            for (key, period) in self.resolvers[&slot].periods.clone() {
                self.end_period(truth, (slot, key), period, now, End::Unseen(State::Pending));
            }
            self.end_recoveries(truth, slot, None);
            for &(_, sent) in &self.resolvers[&slot].queries {
                if now - sent > HANGING {
                    self.results.query_ended(sent, Nanos::MAX, State::Missed);
                } else {
                    self.results.queries.record(State::Pending);
                }
            }
        }
        for never in
            self.instances.iter().filter_map(|(key, i)| i.removal(truth, key.0, now, false))
        {
            self.results.samples.push(never);
        }
        std::mem::take(&mut self.results).add_to(outcome);
    }
}

impl Results {
    fn query_ended(&mut self, sent: Time, time: Nanos, state: State) {
        self.queries.record(state);
        self.counts.hanging += u64::from(time > HANGING);
        self.longest_query = self.longest_query.max(Some((time, sent)));
    }

    /// Ends the queries of a resolver that no longer counts. Those that already hang have failed.
    fn abandon_queries(&mut self, slot: Slot, resolver: &mut Resolver, now: Time, excuse: Excuse) {
        for (id, sent) in resolver.queries.drain(..) {
            self.facts.push((slot, Record::Unanswered(id, sent, Some(excuse))));
            let state = if now - sent > HANGING { State::Missed } else { State::Excused(excuse) };
            self.query_ended(sent, now - sent, state);
        }
    }

    fn add_to(mut self, outcome: &mut Outcome) {
        for (metric, longest) in [
            (&metrics::DNS_MISSING_TIME, self.longest_missing),
            (&metrics::DNS_QUERY_TIME, self.longest_query),
        ] {
            if let Some((time, since)) = longest {
                self.samples.push(Sample::new(metric, since, (time != Nanos::MAX).then_some(time)));
            }
        }
        self.samples.finish(outcome);
        outcome.troubles.extend(self.errors.into_values());
        (self.counts.answered, self.counts.failed) = (self.queries.met, self.queries.missed);
        self.counts.missed = self.changes.missed;
        outcome.counters.extend(self.counts.list());
        outcome.add_expectations(&family::DNS, self.changes);
        outcome.add_expectations(&family::DNS_QUERIES, self.queries);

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
