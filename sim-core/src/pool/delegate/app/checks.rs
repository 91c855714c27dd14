//! The health checks of the dskit ring, Alertmanager and Docker (`docs/metrics.md`).
//!
//! A check compares one node's record of a ring instance, silence or container with the true state.
//! It runs when that record, its node or its subject changes. `records` keeps the results.

use std::collections::{BTreeMap, BTreeSet};

use wavetank_applications::app::{
    App, Config, Event, Kind,
    quorum::{Check, required_replicas},
    ring::{self, InstanceState},
};
use wavetank_protocol::{Nanos, Time, member::MemberId};

use super::{
    endpoints::Endpoints,
    measures::AppMeasures,
    records::{Error, Records, Subject, Verdict},
};
use crate::{
    Slot,
    expectation::Deadline,
    metrics::{self, Metric},
    observe::ClusterRef,
    outcome::{Outcome, Reason},
    pool::{Pool, local_time},
};

/// The key of a node's only record in [`Checks::quorum`].
const QUORUM: u32 = 0;

/// The true state of a ring instance.
#[derive(Clone, Copy, Debug)]
struct Instance {
    id: MemberId,
    /// The slot of its latest process.
    slot: Slot,
    /// Whether that process called leave.
    has_left: bool,
}

/// The true state of a silence.
#[derive(Debug)]
struct Silence {
    /// The name of the occurrence that created it.
    name: String,
    /// The slot on which it was created.
    slot: Slot,
    /// When gossip should have delivered it, or zero once another peer has received it.
    due: Time,
}

/// The state of the checks.
#[derive(Debug, Default)]
pub struct Checks {
    /// The records of ring instances, silences or containers.
    records: Records,
    quorum: Records,
    /// When each slot's process, clock or settings last changed. Its records were checked then.
    changed: Vec<Time>,
    instances: BTreeMap<u32, Instance>,
    /// The instances without a process, and when it stopped.
    gone: BTreeMap<u32, Time>,
    silences: BTreeMap<u32, Silence>,
    has_ended: bool,
}

impl Checks {
    /// Creates the state for a run with this many slots.
    pub fn new(slots: usize) -> Self {
        let (records, quorum) = (Records::new(slots), Records::new(slots));
        Self { records, quorum, changed: vec![Time::ZERO; slots], ..Self::default() }
    }

    /// Adds the counters and problems of an application's checks to the outcome.
    pub fn finish(
        &mut self,
        kind: Kind,
        endpoints: &Endpoints,
        cluster: &ClusterRef<'_>,
        outcome: &mut Outcome,
    ) {
        let Self { records, quorum, instances, silences, .. } = self;
        let name = |subject| match subject {
            Subject::Quorum(_) => "ring".to_owned(),
            Subject::Instance(slot) => cluster.slot_name(slot),
            Subject::Silence(key) => silences[&key].name.clone(),
            Subject::Containers(slot, _) => format!("container on {}", cluster.slot_name(slot)),
            Subject::Gone(key) => match instances.get(&key) {
                Some(instance) => cluster.member_name(instance.id),
                None => format!("container on {}", endpoints.all[&key].node),
            },
        };
        let mut finish = |records: &mut Records, check: &'static Metric| {
            let node_name = |slot| cluster.slot_name(slot);
            records.finish(cluster.now).finish(check, name, node_name, outcome);
        };
        match kind {
            Kind::UserProgram => {}
            Kind::Ring => {
                finish(quorum, &metrics::QUORUM_CHECK);
                finish(records, &metrics::RING_CHECK);
            }
            Kind::Alertmanager => finish(records, &metrics::SILENCES_CHECK),
            Kind::NetworkDb => finish(records, &metrics::ENDPOINTS_CHECK),
        }
    }
}

/// The changes that run the checks.
impl Pool<'_> {
    /// Checks the records that a slot holds and the records about it. Called after its process
    /// starts, stops, leaves, pauses or resumes, and after its clock or settings change.
    pub(crate) fn app_changed(&mut self, slot: Slot) {
        let (now, is_serving) = (self.kernel.now, self.is_serving(slot));
        let Some(app) = self.checked_app_mut() else { return };
        app.checks.changed[slot.index()] = now;
        if is_serving {
            app.checks.records.started(slot, now);
            app.checks.quorum.started(slot, now);
        }
        match app.kind {
            Kind::UserProgram => {}
            Kind::Ring => self.instance_process_changed(slot),
            Kind::Alertmanager => {
                self.forget_unsent_silences();
                // The slot may have been the last one with a silence.
                self.check_wrong_records();
            }
            Kind::NetworkDb => {
                let own = app.endpoints.all.iter().filter(|(_, e)| e.slot == slot);
                let own: Vec<u32> = own.map(|(&key, _)| key).collect();
                for key in own {
                    self.check_subject(key);
                }
            }
        }
        self.check_node(slot);
    }

    /// Finds the ring heartbeats that have expired on a slot without an event. Called before its
    /// process pauses, and before its clock or settings change.
    pub(crate) fn app_changing(&mut self, slot: Slot) {
        if self.checked_app().is_some_and(|app| app.kind == Kind::Ring) {
            self.check_quorum(slot, Check::Elapsed);
            self.check_node(slot);
        }
    }

    /// Updates the reasons of all wrong records.
    pub(crate) fn check_wrong_records(&mut self) {
        for slot in Slot::all(self.delegates.len()) {
            let Some(app) = self.checked_app() else { return };
            let keys = app.checks.records.wrong_keys(slot);
            for key in keys {
                self.check_record(slot, key);
            }
        }
    }

    /// Checks every node's ring for the last time. The other checks need no final update.
    pub(crate) fn finish_app_checks(&mut self) {
        let Some(app) = self.checked_app_mut() else { return };
        app.checks.has_ended = true;
        Slot::all(self.delegates.len()).for_each(|slot| self.app_changing(slot));
    }

    /// Starts checking a silence that was just created on a slot.
    pub(crate) fn silence_created(&mut self, key: u32, slot: Slot, name: String) {
        let due = self.kernel.now + self.gossip_deadline(slot).due;
        if let Some(app) = self.checked_app_mut() {
            app.checks.silences.insert(key, Silence { name, slot, due });
            self.check_subject(key);
        }
    }

    /// Checks the records that an event of the node on a slot may have changed.
    pub(super) fn check_after_event(&mut self, slot: Slot, event: &Event) {
        let Some(app) = self.checked_app() else { return };
        match *event {
            Event::Learned { entry, .. } if app.kind == Kind::Alertmanager => {
                let app = self.checked_app_mut();
                let silence = app.and_then(|app| app.checks.silences.get_mut(&entry.key));
                if let Some(silence) = silence.filter(|silence| silence.slot != slot) {
                    silence.due = Time::ZERO;
                }
                self.check_record(slot, entry.key);
            }
            Event::DnsChanged { endpoint, in_dns } => {
                if in_dns && app.endpoints.all.get(&endpoint).is_some_and(|e| e.slot == slot) {
                    self.check_subject(endpoint);
                } else {
                    self.check_record(slot, endpoint);
                }
            }
            Event::ContainerGone { endpoint } => self.check_subject(endpoint),
            Event::NetworkMembership { .. } => self.check_node(slot),
            Event::Unhealthy { instance, duration, .. } if self.is_serving(slot) => {
                let verdict = self.expired_heartbeat(slot, instance, duration, &app.checks);
                self.set_record(slot, instance, verdict);
            }
            Event::QuorumLost { .. } | Event::QuorumLossEnded => self.check_writer(slot),
            _ => {}
        }
    }

    /// Checks the instances whose state or health just changed in the ring of the node on a slot.
    pub(super) fn check_changed_instances(&mut self, slot: Slot) {
        let mut keys = std::mem::take(&mut self.kernel.delegates.changed_instances);
        for &key in &keys {
            self.check_record(slot, key);
        }
        let Some(AppMeasures { checks, .. }) = self.checked_app() else { return };
        let has_gone = keys.drain(..).any(|key| checks.gone.contains_key(&key));
        if has_gone || checks.quorum.is_wrong(slot, QUORUM) {
            self.check_writer(slot);
        }
        self.kernel.delegates.changed_instances = keys;
    }

    /// Updates the true state of a slot's ring instances and the set of writing nodes.
    fn instance_process_changed(&mut self, slot: Slot) {
        let (now, all) = (self.kernel.now, Slot::all(self.delegates.len()));
        let own = self.app(slot).and_then(App::own_instance);
        let own = own.map(|key| (key, self.world.delegates.app.instance(key).id));
        let has_left = !self.is_active(slot);
        let Some(AppMeasures { checks, .. }) = self.checked_app_mut() else { return };
        checks.instances.extend(own.map(|(key, id)| (key, Instance { id, slot, has_left })));
        let keys = checks.instances.iter().filter(|(_, instance)| instance.slot == slot);
        let keys: Vec<u32> = keys.map(|(&key, _)| key).collect();
        let (mut has_stopped, mut has_crashed) = (false, false);
        for key in keys {
            // Two processes can share a name, and therefore an instance.
            let runs = |&slot: &Slot| self.app(slot).and_then(App::own_instance) == Some(key);
            let host = std::iter::once(slot).chain(all.clone()).find(runs);
            let Some(AppMeasures { checks, .. }) = self.checked_app_mut() else { return };
            if let Some(host) = host {
                checks.gone.remove(&key);
                checks.instances.entry(key).and_modify(|instance| instance.slot = host);
            } else {
                has_stopped |= *checks.gone.entry(key).or_insert(now) == now;
                has_crashed |= !checks.instances[&key].has_left;
            }
            self.check_subject(key);
        }
        let writers_changed = self.update_writers(slot);
        for other in all {
            let is_wrong = |app: &AppMeasures| app.checks.quorum.is_wrong(other, QUORUM);
            let is_affected = other == slot || self.checked_app().is_some_and(is_wrong);
            if has_stopped || writers_changed || is_affected {
                self.check_writer(other);
            }
        }
        if has_crashed {
            self.check_last_crash(slot);
        }
    }

    /// Fails the quorum check if a crash on a slot has left no node that could notice the loss.
    fn check_last_crash(&mut self, slot: Slot) {
        let serves = |other| self.is_serving(other) && self.is_same_cluster(slot, other);
        if Slot::all(self.delegates.len()).any(serves) {
            return;
        }
        let (error, now) = (self.no_quorum(slot), self.kernel.now);
        if let (Some(error), Some(app)) = (error, self.checked_app_mut()) {
            app.checks.quorum.set(slot, QUORUM, Verdict::Wrong(error), now);
        }
    }

    /// Notes whether a slot serves as a distributor. Returns whether that changes which other nodes
    /// write.
    fn update_writers(&mut self, slot: Slot) -> bool {
        let (now, is_serving) = (self.kernel.now, self.is_serving(slot));
        let changes = |app: &AppMeasures| app.quorum_losses.changes_writers(slot, is_serving);
        let writers_changed = self.checked_app().is_some_and(changes);
        if writers_changed {
            Slot::all(self.delegates.len()).for_each(|s| self.check_quorum(s, Check::Elapsed));
        }
        if let Some(app) = self.checked_app_mut() {
            app.quorum_losses.set_serving(slot, is_serving, now);
        }
        writers_changed
    }

    /// Stops checking the silences whose only copy was lost before gossip could deliver it.
    fn forget_unsent_silences(&mut self) {
        let Some(app) = self.checked_app() else { return };
        let recent = app.checks.silences.iter().filter(|(_, s)| self.kernel.now < s.due);
        let unsent = recent.map(|(&key, _)| key).filter(|&key| self.holders(key).next().is_none());
        let unsent: BTreeSet<u32> = unsent.collect();
        if let Some(app) = self.checked_app_mut() {
            app.checks.silences.retain(|key, _| !unsent.contains(key));
        }
    }

    /// Checks all records of the node on a slot.
    fn check_node(&mut self, slot: Slot) {
        let Some(AppMeasures { checks, endpoints, .. }) = self.checked_app() else { return };
        let keys = checks.instances.keys().chain(checks.silences.keys());
        let keys: Vec<u32> = keys.chain(endpoints.all.keys()).copied().collect();
        for key in keys {
            self.check_record(slot, key);
        }
    }

    /// Checks all nodes' records of a key.
    fn check_subject(&mut self, key: u32) {
        let Some(AppMeasures { endpoints, .. }) = self.checked_app() else { return };
        let slots: Vec<Slot> = match endpoints.all.get(&key) {
            Some(endpoint) => endpoints.members(endpoint.network).collect(),
            None => Slot::all(self.delegates.len()).collect(),
        };
        for slot in slots {
            self.check_record(slot, key);
        }
    }

    fn check_record(&mut self, slot: Slot, key: u32) {
        let Some(app) = self.checked_app() else { return };
        let verdict = match app.kind {
            _ if !self.is_serving(slot) => None,
            Kind::UserProgram => None,
            Kind::Ring => self.instance_verdict(slot, key, &app.checks),
            Kind::Alertmanager => self.silence_verdict(slot, key, &app.checks),
            Kind::NetworkDb => self.endpoint_verdict(slot, key, &app.endpoints),
        };
        self.set_record(slot, key, verdict);
    }

    fn set_record(&mut self, slot: Slot, key: u32, verdict: Option<Verdict>) {
        let now = self.kernel.now;
        if let Some(app) = self.checked_app_mut() {
            app.checks.records.set(slot, key, verdict.unwrap_or(Verdict::Suspended), now);
        }
    }

    fn check_writer(&mut self, slot: Slot) {
        let (verdict, now) = (self.quorum_verdict(slot), self.kernel.now);
        if let Some(app) = self.checked_app_mut() {
            app.checks.quorum.set(slot, QUORUM, verdict.unwrap_or(Verdict::Suspended), now);
        }
    }

    fn checked_app(&self) -> Option<&AppMeasures> {
        self.kernel.metrics.delegates.app.as_deref().filter(|app| app.kind != Kind::UserProgram)
    }

    fn checked_app_mut(&mut self) -> Option<&mut AppMeasures> {
        self.kernel.metrics.delegates.app.as_deref_mut().filter(|app| app.kind != Kind::UserProgram)
    }
}

/// The verdicts. Each is `None` if its check does not apply.
impl Pool<'_> {
    fn quorum_verdict(&self, slot: Slot) -> Option<Verdict> {
        let AppMeasures { checks, quorum_losses, .. } = self.checked_app()?;
        let (app, config) = (self.app(slot)?, self.config(slot).app.as_ref()?);
        if !self.is_serving(slot) || app.has_stopped_writing() || !quorum_losses.writes(slot) {
            return None;
        }
        let error = self.no_quorum(slot)?;
        if let Some(since) = quorum_losses.lost_since(slot) {
            return Some(Verdict::Wrong(Error { since, ..error }));
        }
        // Writes to a crashed instance fail long before its heartbeat expires.
        let is_gone = |key| checks.gone.contains_key(&key) && !checks.instances[&key].has_left;
        let (listed, running) = app.running_replicas(&self.world.delegates.app, config, is_gone);
        Some(if listed < required_replicas(config) {
            let deadline = error.deadline.max(config.heartbeat_timeout);
            Verdict::Wrong(Error { reason: Reason::NotSynced, deadline, ..error })
        } else if running < required_replicas(config) {
            Verdict::Wrong(error)
        } else {
            Verdict::Right
        })
    }

    fn no_quorum(&self, slot: Slot) -> Option<Error> {
        let subject = Subject::Quorum(self.kernel.metrics.reachability.cluster_of(slot));
        let deadline = self.heartbeat_deadline(slot, self.config(slot).app.as_ref()?);
        Some(Error { subject, reason: Reason::NoQuorum, since: self.kernel.now, deadline })
    }

    fn instance_verdict(&self, slot: Slot, key: u32, checks: &Checks) -> Option<Verdict> {
        let host = checks.instances.get(&key)?.slot;
        if !self.is_same_cluster(slot, host) {
            return None;
        }
        if let Some(&stopped) = checks.gone.get(&key) {
            return self.gone_instance_verdict(slot, key, stopped, checks);
        }
        if slot == host {
            return Some(Verdict::Right);
        }
        if !self.is_active(host) {
            return None;
        }
        let held = self.app(slot)?.entry(key);
        let Some(held) = held.filter(|held| held.value == InstanceState::Active as u32) else {
            let deadline = self.gossip_deadline(slot).expires;
            return Some(self.missing(slot, host, Subject::Instance(host), deadline));
        };
        match self.unhealthy_instance(slot, host, held) {
            Some(Event::Unhealthy { duration, .. }) => {
                self.expired_heartbeat(slot, key, duration, checks)
            }
            _ => Some(Verdict::Right),
        }
    }

    /// Returns the verdict on a running instance that a slot has considered unhealthy for
    /// `duration`.
    fn expired_heartbeat(
        &self,
        slot: Slot,
        key: u32,
        duration: Nanos,
        checks: &Checks,
    ) -> Option<Verdict> {
        let host = checks.instances.get(&key)?.slot;
        let is_partitioned = self.kernel.metrics.reachability.is_partitioned(slot, host);
        let error = Error {
            subject: Subject::Instance(host),
            reason: if is_partitioned { Reason::Partition } else { Reason::HeartbeatExpired },
            since: self.kernel.now.saturating_sub(duration).max(checks.changed[slot.index()]),
            deadline: self.heartbeat_deadline(slot, self.config(slot).app.as_ref()?),
        };
        self.is_same_cluster(slot, host).then_some(Verdict::Wrong(error))
    }

    fn gone_instance_verdict(
        &self,
        slot: Slot,
        key: u32,
        stopped: Time,
        checks: &Checks,
    ) -> Option<Verdict> {
        let held = self.app(slot)?.entry(key);
        let Some(held) = held.filter(|held| held.value != InstanceState::Left as u32) else {
            return Some(Verdict::Absent);
        };
        let config = self.config(slot).app.as_ref()?;
        let wall_time = self.kernel.wall_time(slot, local_time(&self.kernel, slot));
        let has_expired = ring::write_time(held.version) + config.heartbeat_timeout < wall_time;
        // An instance that does not unregister keeps its place by design, until it returns.
        let is_reserved = held.value == InstanceState::Leaving as u32;
        if is_reserved && !(checks.has_ended && has_expired) {
            return Some(Verdict::Absent);
        }
        // A distributor relies on the auto-forget of the instances.
        let own = self.config(checks.instances.get(&key)?.slot).app.as_ref()?;
        let (reason, timer) = match config.auto_forget.max(own.auto_forget) {
            0 if has_expired && checks.has_ended => (Reason::NotForgotten, own.heartbeat_timeout),
            0 => (Reason::DeadInstance, own.heartbeat_timeout),
            auto_forget => (Reason::DeadInstance, auto_forget + own.heartbeat_period),
        };
        Some(Verdict::Wrong(Error {
            subject: Subject::Gone(key),
            reason,
            since: if is_reserved { stopped } else { self.kernel.now },
            deadline: timer + self.gossip_deadline(slot).expires,
        }))
    }

    fn silence_verdict(&self, slot: Slot, key: u32, checks: &Checks) -> Option<Verdict> {
        checks.silences.get(&key).filter(|silence| self.is_same_cluster(slot, silence.slot))?;
        if self.app(slot)?.entry(key).is_some() {
            return Some(Verdict::Right);
        }
        let reach = &self.kernel.metrics.reachability;
        let reason = if self.holders(key).any(|holder| !reach.is_partitioned(slot, holder)) {
            Reason::NotSynced
        } else if self.holders(key).next().is_some() {
            Reason::Partition
        } else {
            Reason::LostOnAllPeers
        };
        let (since, deadline) = (self.kernel.now, self.gossip_deadline(slot).expires);
        Some(Verdict::Wrong(Error { subject: Subject::Silence(key), reason, since, deadline }))
    }

    fn endpoint_verdict(&self, slot: Slot, key: u32, endpoints: &Endpoints) -> Option<Verdict> {
        let endpoint = endpoints.all.get(&key)?;
        let (host, network) = (endpoint.slot, endpoint.network);
        let is_listed = endpoint.listed_by.contains(slot);
        if is_listed && endpoint.is_running {
            return Some(Verdict::Right);
        }
        let is_expected = endpoint.is_running && endpoint.listed_by.contains(host);
        if !is_listed && !is_expected {
            return Some(Verdict::Absent);
        }
        if !endpoints.is_member(slot, network) || !self.is_same_cluster(slot, host) {
            return None;
        }
        let config = self.config(slot);
        // A bulk sync helps only after a push/pull sync has delivered the network's members.
        let syncs = 2 * config.app.as_ref()?.bulk_sync_interval;
        if is_expected {
            let deadline = self.gossip_deadline(slot).expires + syncs;
            return Some(self.missing(slot, host, Subject::Containers(host, network), deadline));
        }
        Some(Verdict::Wrong(Error {
            subject: Subject::Gone(key),
            reason: Reason::DeadInstance,
            since: self.kernel.now,
            deadline: Deadline::detection(config, self.running_nodes()).expires + syncs,
        }))
    }

    /// Returns the verdict on a slot that lacks the record of something that runs on `host`.
    fn missing(&self, slot: Slot, host: Slot, subject: Subject, deadline: Nanos) -> Verdict {
        let is_partitioned = self.kernel.metrics.reachability.is_partitioned(slot, host);
        let reason = if is_partitioned { Reason::Partition } else { Reason::NotSynced };
        Verdict::Wrong(Error { subject, reason, since: self.kernel.now, deadline })
    }

    /// Returns the deadline of the application's gossip, by a slot's settings.
    fn gossip_deadline(&self, slot: Slot) -> Deadline {
        let config = self.config(slot);
        let mult = config.app.as_ref().map_or(0, |app| app.retransmit_mult(config));
        Deadline::gossip(config, mult, self.running_nodes())
    }

    /// Returns the time that the next heartbeat or push/pull sync needs to update a slot's ring.
    fn heartbeat_deadline(&self, slot: Slot, config: &Config) -> Nanos {
        let Deadline { due, expires } = self.gossip_deadline(slot);
        // Heartbeats that are too rare cause the failure instead of repairing it.
        let repairs = config.heartbeat_period < config.heartbeat_timeout;
        if repairs { expires.min(due + config.heartbeat_period) } else { due }
    }

    /// Iterates over the running peers that have a silence.
    fn holders(&self, key: u32) -> impl Iterator<Item = Slot> {
        let has_it = move |slot: &Slot| self.app(*slot).is_some_and(|app| app.entry(key).is_some());
        Slot::all(self.delegates.len()).filter(has_it)
    }

    /// Returns whether a slot runs an application that is neither leaving nor paused.
    fn is_serving(&self, slot: Slot) -> bool {
        self.kernel.metrics.levels.processes.is_active(slot)
            && self.app(slot).is_some()
            && !self.host(slot).is_frozen()
    }

    fn is_same_cluster(&self, a: Slot, b: Slot) -> bool {
        let reach = &self.kernel.metrics.reachability;
        reach.cluster_of(a) == reach.cluster_of(b)
    }

    fn running_nodes(&self) -> u32 {
        self.kernel.metrics.levels.processes.running().len()
    }
}
