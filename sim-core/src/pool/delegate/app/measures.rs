//! Metrics for non-Serf applications: message dissemination, queue depths, and late, duplicate or
//! missed Alertmanager notifications.

use std::{cmp::Reverse, collections::BTreeMap};

use wavetank_applications::app::{Entry, Event, Kind, ReceivedVia};
use wavetank_protocol::{Nanos, Time, member::MemberId};

use super::{checks::Checks, endpoints::Endpoints, quorum::QuorumLosses};
use crate::{
    Slot,
    expectation::{Deadline, Excuse, State, Tally},
    metrics::{self, AppCounts, Component, Metric, Precondition, family},
    observe::{
        ClusterRef, MAX_LISTED_NAMES, Occurrence,
        coverage::{Coverage, MAX_EXACT_NODES},
        levels::{SlotLevels, gauge},
        measures::{Measures, RunEnd},
        reachability::Reachability,
        recipients::Ending,
        results::max_incidents,
        spread::{SpreadKey, SpreadKind, Spreads},
    },
    outcome::{Incident, Outcome, Sample},
    plan::{EntryIndex, Group, Plan},
    pool::delegate::MetricsCollector,
};

/// The kinds of entries whose dissemination is measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum EntryKind {
    /// A broadcast from a custom program.
    Broadcast,
    /// An Alertmanager silence.
    Silence,
    /// A direct message from a custom program to one node.
    Direct,
    /// A change to an instance in the dskit ring.
    Instance,
    /// A container endpoint in a Docker network.
    Endpoint,
    /// An endpoint that was already in a Docker network when a node joined it.
    ExistingEndpoint,
}

/// Identifies a measured entry by kind and key. Instances and broadcasts use a sequence number
/// instead of the key, because they can have several versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct EntryKey(pub EntryKind, pub u32);

const BROADCAST: SpreadKind = SpreadKind {
    family: &family::BROADCASTS,
    curve: "broadcast",
    times: [
        Some(&metrics::BROADCAST_T50),
        Some(&metrics::BROADCAST_T90),
        Some(&metrics::BROADCAST_T99),
        Some(&metrics::BROADCAST_T999),
        Some(&metrics::BROADCAST_T100),
    ],
};
const SILENCE: SpreadKind = SpreadKind {
    family: &family::SILENCES,
    curve: "silence",
    times: [
        Some(&metrics::SILENCES_T50),
        Some(&metrics::SILENCES_T90),
        Some(&metrics::SILENCES_T99),
        Some(&metrics::SILENCES_T999),
        Some(&metrics::SILENCES_T100),
    ],
};
const INSTANCE: SpreadKind = SpreadKind {
    family: &family::RING,
    curve: "ring",
    times: [
        Some(&metrics::RING_T50),
        Some(&metrics::RING_T90),
        Some(&metrics::RING_T99),
        Some(&metrics::RING_T999),
        Some(&metrics::RING_T100),
    ],
};
const ENDPOINT: SpreadKind = SpreadKind {
    family: &family::ENDPOINTS,
    curve: "endpoint",
    times: [
        Some(&metrics::ENDPOINTS_T50),
        Some(&metrics::ENDPOINTS_T90),
        Some(&metrics::ENDPOINTS_T99),
        Some(&metrics::ENDPOINTS_T999),
        Some(&metrics::ENDPOINTS_T100),
    ],
};

/// A direct message has one recipient, so it has only one delivery time.
const DIRECT: SpreadKind = SpreadKind {
    family: &family::DIRECT,
    curve: "direct",
    times: [None, None, None, None, Some(&metrics::DIRECT_T100)],
};

/// A node that joins a network is the only recipient of each endpoint that is already there.
const EXISTING_ENDPOINT: SpreadKind = SpreadKind {
    curve: "",
    times: [None, None, None, None, Some(&metrics::ENDPOINTS_SYNC_TIME)],
    ..ENDPOINT
};

impl EntryKind {
    /// Returns the name of the dissemination curve for this kind of entry.
    pub fn curve(self) -> &'static str {
        EntryKey(self, 0).kind().curve
    }
}

impl SpreadKey for EntryKey {
    fn kind(self) -> &'static SpreadKind {
        match self.0 {
            EntryKind::Broadcast => &BROADCAST,
            EntryKind::Silence => &SILENCE,
            EntryKind::Direct => &DIRECT,
            EntryKind::Instance => &INSTANCE,
            EntryKind::Endpoint => &ENDPOINT,
            EntryKind::ExistingEndpoint => &EXISTING_ENDPOINT,
        }
    }
}

/// Metric state for a run with non-Serf applications.
#[derive(Debug, Default)]
pub struct AppMeasures {
    pub(super) kind: Kind,
    pub(super) checks: Checks,
    counts: AppCounts,
    /// Slots whose group runs an application.
    has_app: Vec<bool>,
    pub(super) spreads: Spreads<EntryKey>,
    pub(super) endpoints: Endpoints,
    /// The measured entries by store key, each with the first version that contains the measured
    /// change.
    watched: BTreeMap<u32, Vec<(EntryKey, u64)>>,
    /// Number of entries so far whose [`EntryKey`] is a sequence number.
    numbered: u32,
    /// Length of the application's broadcast queue, by slot.
    queues: SlotLevels,
    /// Instances whose process is gone but that are still in some node's ring at the end of the
    /// run, each with those nodes in slot order.
    stale_instances: BTreeMap<MemberId, Vec<Slot>>,
    pub(super) quorum_losses: QuorumLosses,
    /// The periods in which any node considered a running instance unhealthy, in time order.
    unhealthy: BTreeMap<MemberId, Vec<Incident>>,
    /// Notifications that were missed, or sent despite a silence.
    wrong_notifications: [Vec<Incident>; 2],
    /// When each member's last process stopped.
    stopped_at: BTreeMap<MemberId, Time>,
    /// Expected notifications, by alert group and state (`true` for firing, `false` for resolved).
    notifications: BTreeMap<(u32, bool), ExpectedNotification>,
    samples: Vec<Sample>,
    /// Notifications accepted by receivers, in the order the receivers responded.
    delivered: Vec<DeliveredNotification>,
}

/// A notification that is expected because an alert group fired or resolved.
#[derive(Debug, Default)]
struct ExpectedNotification {
    /// The name of the occurrence that fired the alerts.
    occurrence: String,
    /// When the alerts started firing or resolved.
    since: Time,
    /// The time limits, or `None` if the notification is optional.
    deadline: Option<Deadline>,
    /// When the notification was first sent.
    first_sent: Option<Time>,
    /// Whether a silence mutes the notification.
    silenced: bool,
    /// When the notification was last sent, ignoring duplicates, or `None` if it has not been sent.
    last_sent: Option<Time>,
    /// Whether a duplicate of the last notification was sent.
    sent_twice: bool,
}

impl ExpectedNotification {
    /// Returns an incident that lasts until the notification was `sent`, or else until `end`.
    fn incident(&self, metric: &Metric, sent: Option<Time>, end: Time) -> Incident {
        Incident {
            metric: metric.name.to_owned(),
            occurrence: self.occurrence.clone(),
            from: self.since.since_start(),
            until: sent.map(Time::since_start),
            held: sent.unwrap_or(end).saturating_since(self.since),
            count: 1,
            ..Incident::default()
        }
    }
}

/// A notification accepted by a receiver.
#[derive(Debug)]
struct DeliveredNotification {
    /// The notification's key in [`AppMeasures::notifications`].
    key: (u32, bool),
    /// The peer that sent it.
    peer: String,
    sent: Time,
    /// The peer's `repeat_interval`. A notification sent within this interval of the previous one
    /// is a duplicate.
    repeat_interval: Nanos,
}

impl AppMeasures {
    /// Creates the metric state for a plan, or returns `None` if the plan has no applications.
    pub fn new(plan: &Plan) -> Option<Box<Self>> {
        let configs = &plan.cluster.configs;
        let app_of = |group: &Group| configs[usize::from(group.config)].app;
        let kind = plan.cluster.groups.iter().find_map(app_of)?.kind;
        let has_app: Vec<bool> =
            plan.cluster.each_slot().map(|(_, g, _)| app_of(g).is_some()).collect();
        let queues = SlotLevels::new(has_app.len(), plan.duration);
        let quorum_losses = QuorumLosses::new(plan);
        let checks = Checks::new(if kind == Kind::UserProgram { 0 } else { has_app.len() });
        Some(Box::new(Self { kind, checks, has_app, queues, quorum_losses, ..Self::default() }))
    }

    fn has_app(&self, slot: Slot) -> bool {
        self.has_app.get(slot.index()).copied().unwrap_or(false)
    }

    /// Adds an incident for each stale instance. It starts when the instance's process stopped.
    fn list_stale_instances(&self, end: &RunEnd<'_>, outcome: &mut Outcome) {
        let incident = |(member, slots): (&MemberId, &Vec<Slot>)| {
            let from = self.stopped_at.get(member).copied().unwrap_or(Time::ZERO);
            let name = |&slot: &Slot| end.levels.processes.name_at(slot, from, end.cluster);
            Incident {
                metric: metrics::RING_GONE.name.to_owned(),
                subject: end.cluster.member_name(*member),
                from: from.since_start(),
                held: (end.cluster.now - from).saturating_mul(slots.len() as u64),
                count: slots.len() as u64,
                observers: slots.iter().take(MAX_LISTED_NAMES).map(name).collect(),
                ..Incident::default()
            }
        };
        let mut incidents: Vec<_> = self.stale_instances.iter().map(incident).collect();
        incidents.sort_by_key(|incident| incident.from);
        outcome.troubles.append(&mut incidents);
    }

    /// Records that the node on a slot has considered an instance unhealthy for `duration`, until
    /// now. Overlapping periods on different nodes form one incident.
    fn add_unhealthy(
        &mut self,
        member: MemberId,
        slot: Slot,
        duration: Nanos,
        cluster: &ClusterRef<'_>,
    ) {
        let now = cluster.now.since_start();
        let mut new = Incident {
            metric: metrics::RING_UNHEALTHY.name.to_owned(),
            subject: cluster.member_name(member),
            from: now.saturating_sub(duration),
            until: Some(now),
            held: duration,
            count: 1,
            observers: vec![cluster.slot_name(slot)],
            ..Incident::default()
        };
        let incidents = self.unhealthy.entry(member).or_default();
        while let Some(mut old) = incidents.pop_if(|old| old.until >= Some(new.from)) {
            // The node whose period began first stays first.
            if old.from < new.from {
                std::mem::swap(&mut old, &mut new);
            }
            old.observers.retain(|name| !new.observers.contains(name));
            new.observers.append(&mut old.observers);
            new.observers.truncate(MAX_LISTED_NAMES);
            new.until = Some(now);
            new.held = new.held.saturating_add(old.held);
            new.count += old.count;
        }
        incidents.push(new);
    }

    /// Adds the worst incidents of unhealthy instances and wrong notifications, in time order.
    fn list_worst_incidents(&mut self, outcome: &mut Outcome) {
        let unhealthy = std::mem::take(&mut self.unhealthy).into_values().flatten().collect();
        let [missed, silenced] = std::mem::take(&mut self.wrong_notifications);
        let max = max_incidents(self.has_app.len() > MAX_EXACT_NODES as usize);
        for mut incidents in [unhealthy, missed, silenced] {
            incidents.sort_by_key(|incident| Reverse(incident.held));
            outcome.unlisted.troubles += incidents.len().saturating_sub(max) as u64;
            incidents.truncate(max);
            incidents.sort_by_key(|incident| incident.from);
            outcome.troubles.append(&mut incidents);
        }
    }

    /// Counts and measures the accepted notifications in the order they were sent. Receivers may
    /// respond out of order.
    fn count_notifications(&mut self) {
        let mut delivered = std::mem::take(&mut self.delivered);
        delivered.sort_by_key(|one| one.sent);
        for one in &delivered {
            self.count_notification(one);
        }
    }

    /// Decides the state of each notification, and adds an infinite sample for each firing alert
    /// group whose notification was needed but not sent.
    fn tally_notifications(&mut self, end: Time) -> Tally {
        let mut tally = Tally::default();
        for (&(group, firing), notification) in &self.notifications {
            // Only alerts that were reported as firing are reported as resolved.
            let was_reported = || self.notifications[&(group, true)].first_sent.is_some();
            let is_expected = firing || notification.since <= end && was_reported();
            if !is_expected || notification.silenced {
                continue;
            }
            let since = notification.since;
            let state = match (notification.first_sent, notification.deadline) {
                (Some(sent), Some(limit)) if sent > since + limit.expires => State::Missed,
                (Some(_), _) => State::Met,
                (None, None) => State::Excused(Excuse::Superseded),
                (None, Some(limit)) if end > since + limit.due => State::Missed,
                (None, Some(_)) => State::Pending,
            };
            tally.expected += 1;
            tally.record(state);
            if matches!(state, State::Missed) {
                let sent = notification.first_sent;
                let incident = notification.incident(&metrics::NOTIFICATIONS_MISSED, sent, end);
                self.wrong_notifications[0].push(incident);
            }
            if firing && notification.first_sent.is_none() && notification.deadline.is_some() {
                let never = Sample::new(&metrics::NOTIFICATIONS_TIME, since, None);
                self.samples.push(Sample { occurrence: notification.occurrence.clone(), ..never });
            }
        }
        tally
    }

    /// Ends the measurements of a container that has stopped. `why` applies to the nodes that were
    /// in its network from the start and never listed it.
    fn container_gone(&mut self, endpoint: u32, why: Ending, now: Time) {
        self.spreads.withdraw(EntryKey(EntryKind::Endpoint, endpoint), why, now);
        let existing = EntryKey(EntryKind::ExistingEndpoint, endpoint);
        self.spreads.withdraw(existing, Ending::Superseded, now);
    }

    fn count_notification(&mut self, delivered: &DeliveredNotification) {
        let sent = delivered.sent;
        let Some(notification) = self.notifications.get_mut(&delivered.key) else { return };
        if notification.silenced {
            self.counts.notifications_silenced += 1;
            let incident =
                notification.incident(&metrics::NOTIFICATIONS_SILENCED, Some(sent), sent);
            self.wrong_notifications[1]
                .push(Incident { subject: delivered.peer.clone(), ..incident });
            return;
        }
        let mut sample = |metric, time: Time| {
            self.samples.push(Sample {
                occurrence: notification.occurrence.clone(),
                subject: delivered.peer.clone(),
                ..Sample::new(metric, time, Some(sent.abs_diff(time)))
            });
        };
        let last_sent = notification.last_sent;
        if let Some(last_sent) = last_sent.filter(|&last| sent < last + delivered.repeat_interval) {
            if !std::mem::replace(&mut notification.sent_twice, true) {
                self.counts.notifications_duplicates += 1;
                sample(&metrics::NOTIFICATIONS_DUPLICATES_AFTER, last_sent);
            }
            return;
        }
        // The delay of a resolved notification depends only on `group_interval`.
        let (_, firing) = delivered.key;
        if last_sent.is_none() && firing {
            sample(&metrics::NOTIFICATIONS_TIME, notification.since);
        }
        self.counts.notifications += 1;
        notification.first_sent.get_or_insert(sent);
        (notification.last_sent, notification.sent_twice) = (Some(sent), false);
    }
}

impl Measures for AppMeasures {
    fn queued(&self) -> u64 {
        self.queues.sum()
    }

    fn stopped(&mut self, slot: Slot, member: MemberId, now: Time) {
        self.stopped_at.insert(member, now);
        self.queues.set(slot, 0, now);
        for endpoint in self.endpoints.stopped(slot, now) {
            self.container_gone(endpoint, Ending::Superseded, now);
        }
    }

    fn excuse(&mut self, slot: Slot, now: Time) {
        self.spreads.stopped(slot, now, |_| true);
    }

    fn partitions_changed(&mut self, _: &str, reach: &Reachability, cluster: &ClusterRef<'_>) {
        self.relays_changed(reach, cluster.now);
    }

    fn relays_changed(&mut self, reach: &Reachability, now: Time) {
        self.endpoints.partitions_changed(now, reach);
        self.spreads.update_partitions(reach, now);
    }

    fn take_known_entries(&mut self) -> Vec<EntryIndex> {
        self.spreads.take_complete()
    }

    fn finish(&mut self, end: &RunEnd<'_>, outcome: &mut Outcome) {
        let totals = self.spreads.finish(end, outcome);
        self.checks.finish(self.kind, &self.endpoints, end.cluster, outcome);
        self.list_stale_instances(end, outcome);
        let mut quorum_losses = self.quorum_losses.finish(end);
        self.counts.ring_quorum_lost = quorum_losses.len() as u64;
        outcome.troubles.append(&mut quorum_losses);
        self.count_notifications();
        let notifications = self.tally_notifications(end.cluster.now);
        outcome.add_expectations(&family::NOTIFICATIONS, notifications);
        outcome.samples.append(&mut self.samples);
        self.list_worst_incidents(outcome);
        let [endpoints_stale, endpoints_lost] = self.endpoints.finish(end, outcome);
        self.counts = AppCounts {
            broadcast_missed: totals(&family::BROADCASTS).tally.missed,
            broadcast_pushpull: totals(&family::BROADCASTS).by_push_pull,
            direct_missed: totals(&family::DIRECT).tally.missed,
            silences: totals(&family::SILENCES).sent,
            silences_late: totals(&family::SILENCES).late,
            silences_missed: totals(&family::SILENCES).tally.missed,
            ring_missed: totals(&family::RING).tally.missed,
            ring_gone: self.stale_instances.len() as u64,
            endpoints_missed: totals(&family::ENDPOINTS).tally.missed,
            endpoints_stale,
            endpoints_lost,
            notifications_missed: notifications.missed,
            ..self.counts
        };
        let is_muted = |n: &ExpectedNotification| {
            n.silenced && n.deadline.is_some_and(|limit| n.since + limit.due < end.cluster.now)
        };
        outcome.add_precondition(
            Precondition::SilencedAlert,
            self.notifications.values().any(is_muted),
        );
        let component = match self.kind {
            Kind::UserProgram => Component::Custom,
            Kind::Alertmanager => Component::Alertmanager,
            Kind::Ring => Component::Ring,
            Kind::NetworkDb => Component::Docker,
        };
        let components = [Component::Applications, component];
        outcome
            .counters
            .extend(self.counts.list().filter(|c| components.contains(&c.metric.component)));
        let uptime = |slot| if self.has_app(slot) { end.levels.uptime(slot) } else { 0 };
        let means = self.queues.means(end.cluster.now, uptime);
        outcome.gauges.push(gauge(&metrics::QUEUE_BROADCAST_DEPTH, means));
        outcome.gauges.push(gauge(&metrics::QUEUE_BROADCAST_DEPTH_MAX, self.queues.maxima(uptime)));
    }
}

impl MetricsCollector {
    /// Handles an event emitted by a node's application.
    pub fn on_app_event(&mut self, slot: Slot, event: &Event, cluster: &ClusterRef<'_>) {
        let Some(app) = self.delegates.app.as_deref_mut() else { return };
        app.endpoints.on_event(slot, event, cluster.now, &self.reachability);
        let counts = &mut app.counts;
        match *event {
            Event::Learned { entry, via } => {
                let by_push_pull = via == ReceivedVia::PushPull;
                let watched = app.watched.get(&entry.key).into_iter().flatten();
                for &(key, _) in watched.filter(|(_, from)| entry.version >= *from) {
                    app.spreads.heard(key, slot, by_push_pull, cluster.now);
                }
                if app.spreads.has_complete() {
                    self.record_known_spreads();
                }
            }
            Event::MessageDropped => counts.messages_dropped += 1,
            Event::SendFailed => counts.messages_unsent += 1,
            Event::Pruned(dropped) => counts.messages_pruned += u64::from(dropped),
            Event::Replaced => self.counts.queue_replaced += 1,
            Event::Unhealthy { member, duration, .. } => {
                counts.ring_unhealthy += 1;
                app.add_unhealthy(member, slot, duration, cluster);
            }
            Event::StaleInstance { member, .. } => {
                app.stale_instances.entry(member).or_default().push(slot);
            }
            Event::QuorumLost { since, instance } => {
                let subject = instance.unwrap_or_else(|| cluster.member(slot));
                app.quorum_losses.begin(slot, since, subject);
            }
            Event::QuorumLossEnded => app.quorum_losses.end(slot, cluster.now),
            Event::PacketDropped => counts.ring_dropped += 1,
            Event::Notified { group, firing, sent, repeat_interval } => {
                let peer = cluster.slot_name(slot);
                let key = (group, firing);
                app.delivered.push(DeliveredNotification { key, peer, sent, repeat_interval });
            }
            Event::DnsChanged { in_dns: false, .. }
            | Event::Notifying { .. }
            | Event::LateLogEntry { .. }
            | Event::NotificationTimedOut { .. } => {}
            Event::BulkSyncSent { bytes } => counts.bulk_sync_bytes += u64::from(bytes),
            Event::DnsChanged { endpoint, in_dns: true } => {
                // Endpoints spread by gossip and bulk syncs, not by memberlist's push/pull.
                let by_push_pull = false;
                for kind in [EntryKind::Endpoint, EntryKind::ExistingEndpoint] {
                    let key = EntryKey(kind, endpoint);
                    app.spreads.heard(key, slot, by_push_pull, cluster.now);
                }
                if app.spreads.has_complete() {
                    self.record_known_spreads();
                }
            }
            Event::ContainerGone { endpoint } => {
                app.container_gone(endpoint, Ending::TimeUp, cluster.now);
            }
            Event::NetworkMembership { network, left: true } => {
                let endpoints = &app.endpoints;
                app.spreads.stopped(slot, cluster.now, |key| endpoints.is_in(key.1, network));
                self.record_known_spreads();
            }
            Event::NetworkMembership { network, left: false } => {
                self.expect_existing_endpoints(slot, network, cluster);
            }
        }
    }

    /// Sets the length of the application's broadcast queue on a slot. Returns whether the length
    /// changed.
    #[inline]
    pub fn update_app_queue(&mut self, slot: Slot, now: Time, depth: u32) -> bool {
        let app = self.delegates.app.as_mut();
        let app = app.filter(|app| app.queues.get(slot) != depth);
        let changed = app.is_some();
        if let Some(app) = app {
            app.queues.set(slot, depth, now);
        }
        changed
    }

    /// Starts measuring the dissemination of an entry that the timeline sends from a slot. The
    /// recipient is the slot `to`, or every node that runs the application if `to` is
    /// `None`. Results name the `subject`: the sender, or the ring instance that it removes.
    pub fn begin_entry(
        &mut self,
        occurrence: Occurrence,
        (slot, subject): (Slot, MemberId),
        to: Option<Slot>,
        kind: EntryKind,
        entry: Entry,
        cluster: &ClusterRef<'_>,
    ) {
        let mut recipients = self.receivers(slot, cluster);
        recipients.retain(|other| {
            let has_app = self.delegates.app.as_ref().is_some_and(|app| app.has_app(other));
            has_app && to.is_none_or(|to| to == other)
        });
        let has_versions = matches!(kind, EntryKind::Instance | EntryKind::Broadcast);
        let number = self.delegates.app.as_ref().map_or(0, |app| app.numbered);
        let key = EntryKey(kind, if has_versions { number } else { entry.key });
        let mut spread = self.new_spread(occurrence, slot, key, recipients, cluster);
        if kind == EntryKind::Direct {
            // A direct message is sent only once, so a later fault does not explain its loss.
            let due = cluster.config(slot).probe_timeout;
            let deadline = Deadline { due, ..self.message_deadline(slot, cluster) };
            let (to, reach) = (spread.coverage.waiting().clone(), &self.reachability);
            spread.coverage = Coverage::new(cluster.now, deadline, Some(slot), to, reach);
        }
        spread.subject = cluster.member_name(subject);
        if let Some(app) = &mut self.delegates.app {
            app.numbered += u32::from(has_versions);
            let versions = app.watched.entry(entry.key).or_default();
            versions.retain(|(key, _)| app.spreads.is_open(*key));
            versions.push((key, entry.version));
            app.spreads.begin(spread);
        }
    }

    /// Starts waiting for the notification that an alert group fired or resolved at time `since`.
    ///
    /// `key` is the key in `notifications`. The notification is optional if `deadline` is
    /// `None`, and muted if `silenced` is set.
    pub fn begin_notification(
        &mut self,
        occurrence: Occurrence,
        key: (u32, bool),
        since: Time,
        deadline: Option<Deadline>,
        silenced: bool,
    ) {
        let occurrence = self.occurrence_name(occurrence);
        if let Some(app) = &mut self.delegates.app {
            let notification = ExpectedNotification {
                occurrence,
                since,
                deadline,
                silenced,
                ..Default::default()
            };
            app.notifications.insert(key, notification);
        }
    }
}
