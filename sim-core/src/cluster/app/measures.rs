//! Metrics for non-Serf applications: message dissemination, queue depths, and late, duplicate or
//! missed Alertmanager notifications.

use std::collections::{BTreeMap, BTreeSet};

use wavetank_protocol::{
    Nanos, Time,
    app::{Entry, Event, Kind, ReceivedVia},
    belief::MemberId,
    formulas::retransmit_limit,
};

use super::{endpoints::Endpoints, metrics::AppCounts};
use crate::{
    Slot,
    cluster::delegate::MetricsCollector,
    observe::{
        ClusterRef, Occurrence,
        levels::{SlotLevels, gauge},
        measures::{Measures, RunEnd},
        reachability::Reachability,
        spread::{SpreadKey, SpreadKind, Spreads},
    },
    outcome::{Counter, Outcome, Sample},
    plan::{EntryIndex, Plan},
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
}

/// Identifies a measured entry by kind and key. Instances and broadcasts use a sequence number
/// instead of the key, because they can have several versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct EntryKey(pub EntryKind, pub u32);

/// Defines a [`SpreadKind`] for each entry kind from its curve name and metric prefix.
macro_rules! kinds {
    ($($name:ident $curve:literal $prefix:literal)*) => {$(
        const $name: SpreadKind = SpreadKind {
            curve: $curve,
            times: [
                concat!($prefix, ".t50"),
                concat!($prefix, ".t90"),
                concat!($prefix, ".t99"),
                concat!($prefix, ".t999"),
                concat!($prefix, ".t100"),
            ],
            missed: concat!($prefix, ".missed"),
        };
    )*};
}

kinds! {
    BROADCAST "broadcast" "broadcast"
    SILENCE "silence" "silences"
    INSTANCE "ring" "ring"
    ENDPOINT "endpoint" "endpoints"
}

/// A direct message has one recipient, so it has only one delivery time.
const DIRECT: SpreadKind =
    SpreadKind { curve: "direct", times: ["", "", "", "", "direct.t100"], missed: "direct.missed" };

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
        }
    }
}

/// Metric state for a run with non-Serf applications.
#[derive(Debug)]
pub struct AppMeasures {
    kind: Kind,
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
    /// run.
    stale_instances: BTreeSet<u32>,
    /// Expected notifications, by alert group and state (`true` for firing, `false` for resolved).
    notifications: BTreeMap<(u32, bool), ExpectedNotification>,
    /// Time from when alerts start firing until the last peer's turn to notify. A notification that
    /// is still unsent after this time counts as missed.
    notify_within: Nanos,
    samples: Vec<Sample>,
    /// Notifications accepted by receivers, in the order the receivers responded.
    delivered: Vec<DeliveredNotification>,
}

/// A notification that is expected because an alert group fired or resolved.
#[derive(Debug)]
struct ExpectedNotification {
    /// The name of the occurrence that fired the alerts.
    occurrence: String,
    /// When the alerts started firing or resolved.
    since: Time,
    /// The deadline after which an unsent notification counts as missed, or `None` if the
    /// notification is optional.
    due: Option<Time>,
    /// Whether a silence mutes the notification.
    silenced: bool,
    /// When the notification was last sent, ignoring duplicates, or `None` if it has not been sent.
    last_sent: Option<Time>,
    /// Whether a duplicate of the last notification was sent.
    sent_twice: bool,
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
        let of_groups = plan.cluster.groups.iter().map(|group| &configs[usize::from(group.config)]);
        let with_app = of_groups.filter_map(|config| Some((&config.memberlist, config.app?)));
        // With several groups, use the one where gossip or a notification takes longest.
        let (memberlist, _) = with_app
            .clone()
            .max_by_key(|(config, _)| u64::from(config.gossip_nodes) * config.gossip_interval)?;
        let slots = u64::from(plan.cluster.slots());
        let (_, first) =
            with_app.max_by_key(|(_, app)| app.group_wait + slots * app.peer_timeout)?;
        let mut has_app = Vec::new();
        for group in &plan.cluster.groups {
            let has = configs[usize::from(group.config)].app.is_some();
            has_app.extend(std::iter::repeat_n(has, group.nodes as usize));
        }
        let peers = plan.running_slots().iter().filter(|&s| has_app[s.index()]).count() as u64;
        let mut spreads = Spreads::default();
        if first.kind == Kind::Alertmanager {
            let copies = retransmit_limit(memberlist.gossip_nodes, peers as u32);
            spreads.gossip_duration = u64::from(copies) * memberlist.gossip_interval;
        }
        Some(Box::new(Self {
            kind: first.kind,
            counts: AppCounts::default(),
            spreads,
            endpoints: Endpoints::default(),
            watched: BTreeMap::new(),
            numbered: 0,
            queues: SlotLevels::new(has_app.len(), plan.duration),
            has_app,
            stale_instances: BTreeSet::new(),
            notifications: BTreeMap::new(),
            notify_within: first.group_wait + peers * first.peer_timeout,
            samples: Vec::new(),
            delivered: Vec::new(),
        }))
    }

    fn has_app(&self, slot: Slot) -> bool {
        self.has_app.get(slot.index()).copied().unwrap_or(false)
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

    fn count_notification(&mut self, delivered: &DeliveredNotification) {
        let sent = delivered.sent;
        let Some(notification) = self.notifications.get_mut(&delivered.key) else { return };
        if notification.silenced {
            self.counts.notifications_silenced += 1;
            return;
        }
        let mut sample = |metric, time: Time| {
            self.samples.push(Sample {
                metric,
                occurrence: notification.occurrence.clone(),
                subject: delivered.peer.clone(),
                observer: String::new(),
                time: time.since_start(),
                value: Some(sent.abs_diff(time)),
            });
        };
        let last_sent = notification.last_sent;
        if let Some(last_sent) = last_sent.filter(|&last| sent < last + delivered.repeat_interval) {
            if !std::mem::replace(&mut notification.sent_twice, true) {
                self.counts.notifications_duplicates += 1;
                sample("notifications.duplicates.after", last_sent);
            }
            return;
        }
        // The delay of a resolved notification depends only on `group_interval`.
        let (_, firing) = delivered.key;
        if last_sent.is_none() && firing {
            sample("notifications.time", notification.since);
        }
        self.counts.notifications += 1;
        (notification.last_sent, notification.sent_twice) = (Some(sent), false);
    }
}

impl Measures for AppMeasures {
    fn queued(&self) -> u64 {
        self.queues.sum()
    }

    fn stopped(&mut self, slot: Slot, _: MemberId, now: Time) {
        self.queues.set(slot, 0, now);
        for endpoint in self.endpoints.stopped(slot, now) {
            self.spreads.withdraw(EntryKey(EntryKind::Endpoint, endpoint));
        }
        self.spreads.exclude(slot, |_| true);
    }

    fn cuts_changed(&mut self, _: &str, cuts: &Reachability, cluster: &ClusterRef<'_>) {
        self.endpoints.cuts_changed(cluster.now, cuts);
    }

    fn relays_changed(&mut self, cuts: &Reachability, now: Time) {
        self.endpoints.cuts_changed(now, cuts);
    }

    fn take_known_entries(&mut self) -> Vec<EntryIndex> {
        self.spreads.take_complete()
    }

    fn finish(&mut self, end: &RunEnd<'_>, outcome: &mut Outcome) {
        let tally = self.spreads.finish(end, outcome);
        self.count_notifications();
        outcome.samples.append(&mut self.samples);
        let [endpoints_stale, endpoints_lost] = self.endpoints.finish(end, outcome);
        let is_missed = |notification: &&ExpectedNotification| {
            let is_due = notification.due.is_some_and(|due| due < end.cluster.now);
            is_due && notification.last_sent.is_none()
        };
        self.counts = AppCounts {
            broadcast_missed: tally("broadcast").missed,
            broadcast_pushpull: tally("broadcast").by_push_pull,
            direct_missed: tally("direct").missed,
            silences: tally("silence").sent,
            silences_late: tally("silence").late,
            silences_missed: tally("silence").missed,
            ring_missed: tally("ring").missed,
            ring_gone: self.stale_instances.len() as u64,
            endpoints_missed: tally("endpoint").missed,
            endpoints_stale,
            endpoints_lost,
            notifications_missed: self.notifications.values().filter(is_missed).count() as u64,
            ..self.counts
        };
        // Prefixes of the counters that apply to this kind of application.
        let prefixes: &[&str] = match self.kind {
            Kind::UserProgram => &["messages", "broadcast", "direct"],
            Kind::Alertmanager => &["messages", "silences", "notifications"],
            Kind::Ring => &["messages", "ring"],
            Kind::NetworkDb => &["messages", "endpoints", "bulk_sync"],
        };
        let counters = self.counts.list().map(Counter::from).into_iter();
        let applies = |c: &Counter| prefixes.iter().any(|prefix| c.metric.starts_with(prefix));
        outcome.counters.extend(counters.filter(applies));
        let uptime = |slot| if self.has_app(slot) { end.levels.uptime(slot) } else { 0 };
        let means = self.queues.means(end.cluster.now, uptime);
        outcome.gauges.push(gauge("queue.broadcast.depth", means));
        outcome.gauges.push(gauge("queue.broadcast.depth.max", self.queues.maxima(uptime)));
    }
}

impl MetricsCollector {
    /// Handles an event emitted by a node's application.
    pub fn on_app_event(&mut self, slot: Slot, event: &Event, cluster: &ClusterRef<'_>) {
        let Some(app) = self.delegates.app.as_deref_mut() else { return };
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
            Event::Unhealthy { .. } => counts.ring_unhealthy += 1,
            Event::StaleInstance { instance } => _ = app.stale_instances.insert(instance),
            Event::PacketDropped => counts.ring_dropped += 1,
            Event::Notified { group, firing, sent, repeat_interval } => {
                let peer = cluster.interner.name(cluster.hosts[slot.index()].member()).to_owned();
                app.delivered.push(DeliveredNotification {
                    key: (group, firing),
                    peer,
                    sent,
                    repeat_interval,
                });
            }
            Event::NotificationTimedOut { .. } => {}
            Event::BulkSyncSent { bytes } => counts.bulk_sync_bytes += u64::from(bytes),
            Event::DnsChanged { .. }
            | Event::ContainerGone { .. }
            | Event::NetworkMembership { .. } => {
                app.endpoints.on_event(slot, event, cluster.now, &self.reachability);
                match *event {
                    Event::DnsChanged { endpoint, in_dns: true } => {
                        let key = EntryKey(EntryKind::Endpoint, endpoint);
                        // Endpoints spread by gossip and bulk syncs, not by memberlist's push/pull.
                        let by_push_pull = false;
                        app.spreads.heard(key, slot, by_push_pull, cluster.now);
                        if app.spreads.has_complete() {
                            self.record_known_spreads();
                        }
                    }
                    Event::ContainerGone { endpoint } => {
                        app.spreads.withdraw(EntryKey(EntryKind::Endpoint, endpoint));
                    }
                    Event::NetworkMembership { network, left: true } => {
                        let endpoints = &app.endpoints;
                        app.spreads.exclude(slot, |key| endpoints.is_in(key.1, network));
                        self.record_known_spreads();
                    }
                    _ => {}
                }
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

    /// Returns how long an application message may be gossiped, from its first transmission to its
    /// last.
    pub fn gossip_duration(&self) -> Nanos {
        self.delegates.app.as_ref().map_or(0, |app| app.spreads.gossip_duration)
    }

    /// Returns the time allowed for an alert's first notification.
    pub fn notify_within(&self) -> Nanos {
        self.delegates.app.as_ref().map_or(0, |app| app.notify_within)
    }

    /// Starts measuring the dissemination of an entry that the timeline sends from a slot. The
    /// recipient is the slot `to`, or every reachable node that runs the application if `to` is
    /// `None`.
    pub fn begin_entry(
        &mut self,
        occurrence: Occurrence,
        slot: Slot,
        to: Option<Slot>,
        kind: EntryKind,
        entry: Entry,
        cluster: &ClusterRef<'_>,
    ) {
        let is_recipient = |other| {
            let has_app = self.delegates.app.as_ref().is_some_and(|app| app.has_app(other));
            has_app && to.is_none_or(|to| to == other)
        };
        let has_versions = matches!(kind, EntryKind::Instance | EntryKind::Broadcast);
        let number = self.delegates.app.as_ref().map_or(0, |app| app.numbered);
        let key = EntryKey(kind, if has_versions { number } else { entry.key });
        let spread = self.new_spread(occurrence, slot, key, is_recipient, cluster);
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
    /// `key` is the key in `notifications`. The notification is optional if `notify_within` is
    /// `None`, and muted if `silenced` is set.
    pub fn begin_notification(
        &mut self,
        occurrence: Occurrence,
        key: (u32, bool),
        since: Time,
        notify_within: Option<Nanos>,
        silenced: bool,
    ) {
        let due = notify_within.map(|within| since + within);
        let occurrence = self.occurrence_name(occurrence);
        if let Some(app) = &mut self.delegates.app {
            let (last_sent, sent_twice) = (None, false);
            let notification =
                ExpectedNotification { occurrence, since, due, silenced, last_sent, sent_twice };
            app.notifications.insert(key, notification);
        }
    }
}
