//! Timeline actions for non-Serf applications.

use std::{cmp::Reverse, ops::Range};

use wavetank_applications::app::{
    Entry,
    alertmanager::{GroupSize, NOTIFICATIONS, SILENCES},
    networkdb::Location,
    ring::{self, InstanceState},
};
use wavetank_protocol::{
    Nanos, Time,
    member::MemberId,
    rng::Rng,
    time::{MINUTE, next_tick},
};

use super::{
    Simulation,
    script::{Task, TemporaryFault},
};
use crate::{
    Slot,
    expectation::Deadline,
    observe::Occurrence,
    plan::{Action, Alerts, AppAction, NetworkChange},
    pool::{app::measures::EntryKind, cluster_ref, delegate::Delegate, local_time, start::purpose},
    watch::{self, AppStep, Detail, emit},
};

/// A task that sends a firing or resolved alert group to the Alertmanagers.
#[derive(Clone, Copy, Debug)]
pub struct AlertTask {
    /// The group's key.
    group: u32,
    /// The alert parameters from the timeline.
    alerts: Alerts,
    firing: bool,
    /// The Prometheus server that sends the alerts, if servers are paired with peers (see
    /// [`server_of`]).
    server: Option<u32>,
}

/// An alert group that the timeline fires.
#[derive(Clone, Copy, Debug)]
pub struct AlertGroup {
    key: u32,
    alerts: Alerts,
    /// When the alerts resolve, if ever.
    resolved: Option<Time>,
    /// Whether a silence mutes the group.
    silenced: bool,
}

impl Simulation<'_> {
    /// Performs an occurrence's application action.
    pub(super) fn act_app(&mut self, occurrence: Occurrence) {
        let Action::App { who, what } = self.action(occurrence) else { return };
        let (mut slots, admin_slots) = if matches!(what, AppAction::Forget) {
            let slots = self.select(occurrence, 0, who);
            let admin_slots = self.admin_slots(&slots);
            (slots, admin_slots)
        } else {
            (self.select_running(occurrence, who), Vec::new())
        };
        slots.retain(|&slot| match what {
            // Skip instances that are not in the ring or were already forgotten.
            AppAction::Forget => !self.instances_to_forget(slot, &admin_slots).is_empty(),
            // An instance that is leaving the ring makes no further changes to its entry.
            AppAction::RingChange => {
                self.lan.app(slot).is_some_and(|app| app.own_instance().is_some())
                    && self.is_active(slot)
            }
            _ => self.lan.app(slot).is_some(),
        });
        self.record_action(occurrence, what.action_name(), &slots);
        match what {
            AppAction::Broadcast { bytes, replaces } => {
                for slot in slots {
                    if self.lan.exceeds_memory() {
                        return;
                    }
                    let entry = if *replaces {
                        self.next_state(slot, *bytes)
                    } else {
                        self.new_entry(*bytes)
                    };
                    self.begin_entry(occurrence, slot, None, EntryKind::Broadcast, entry);
                    self.lan.with_app(slot, |node| node.publish(entry));
                }
            }
            AppAction::Send { to, bytes, by_stream } => {
                let to = self.select(occurrence, 1, to);
                for slot in slots {
                    for &to in to.iter().filter(|&&to| to != slot) {
                        if self.lan.exceeds_memory() {
                            return;
                        }
                        let entry = self.new_entry(*bytes);
                        self.begin_entry(occurrence, slot, Some(to), EntryKind::Direct, entry);
                        let address = self.lan.kernel.hosts[to.index()].address;
                        self.lan.with_app(slot, |node| node.send(address, entry, *by_stream));
                    }
                }
            }
            AppAction::Silence { bytes } => {
                for slot in slots {
                    if self.lan.exceeds_memory() {
                        return;
                    }
                    let entry = self.new_entry(*bytes);
                    self.script.last_silence = Some(entry.key);
                    self.begin_entry(occurrence, slot, None, EntryKind::Silence, entry);
                    self.lan.with_app(slot, |node| node.silence(entry.key, *bytes));
                    let name = self.lan.kernel.metrics.occurrence_name(occurrence);
                    self.lan.silence_created(entry.key, slot, name);
                }
            }
            AppAction::Alert(alerts) => self.fire_alerts(occurrence, *alerts),
            AppAction::Receiver(receiver) => {
                self.lan.world.delegates.app.receiver = *receiver;
                self.script.receivers.begin(occurrence, *receiver);
                self.schedule_end(occurrence, TemporaryFault::Receiver);
            }
            AppAction::Forget => {
                let instances = |slot| self.instances_to_forget(slot, &admin_slots);
                let instances: Vec<_> = slots.into_iter().flat_map(instances).collect();
                for (admin_slot, member, key) in instances {
                    let now = local_time(&self.lan.kernel, admin_slot);
                    let wall_time = self.lan.kernel.wall_time(admin_slot, now);
                    self.lan.world.delegates.app.watch(key);
                    let entry = ring::instance(key, 0, InstanceState::Left, wall_time);
                    if let Some(held) = self.lan.app(admin_slot).and_then(|app| app.entry(key)) {
                        let [heartbeat, tombstone] =
                            [held.version, entry.version].map(ring::write_time);
                        let step = AppStep::Forgets { member, heartbeat, tombstone };
                        emit!(self.lan, admin_slot, watch::Event::App(step));
                    }
                    let kind = EntryKind::Instance;
                    self.report_spread(occurrence, admin_slot, None, kind, entry, None);
                    let (source, cluster) = ((admin_slot, member), cluster_ref!(self.lan));
                    self.lan
                        .kernel
                        .metrics
                        .begin_entry(occurrence, source, None, kind, entry, &cluster);
                    self.lan.with_app(admin_slot, |node| node.forget_instance(key));
                }
            }
            AppAction::Network { name, change } => {
                self.change_network(occurrence, &slots, name, *change);
            }
            AppAction::RingChange => {
                for slot in slots {
                    let member = self.lan.member(slot);
                    let key = self.lan.world.delegates.app.instance_key(member);
                    self.lan.world.delegates.app.watch(key);
                    // Each heartbeat rewrites the whole instance, so any later version contains the
                    // change.
                    let held = self.lan.app(slot).and_then(|app| app.entry(key));
                    let version = held.map_or(1, |held| held.version + 1);
                    let entry = Entry { key, version, value: 0, len: 0 };
                    self.begin_entry(occurrence, slot, None, EntryKind::Instance, entry);
                    self.lan.with_app(slot, |node| node.change_instance(InstanceState::Active));
                }
            }
        }
    }

    /// Returns the slots whose ring admin page an operator can use to forget the instances on
    /// `forgotten`, in order of preference. Slots that reach fewer nodes come later, and paused
    /// slots come last.
    fn admin_slots(&self, forgotten: &[Slot]) -> Vec<Slot> {
        let (net, hosts) = (&self.lan.kernel.net, &self.lan.kernel.hosts);
        let all = Slot::all(self.lan.delegates.len());
        let serves = |slot: &Slot| self.lan.app(*slot).is_some() && !forgotten.contains(slot);
        let mut slots: Vec<Slot> = all.clone().filter(serves).collect();
        let has_partitions = net.has_partitions();
        slots.sort_by_cached_key(|&slot| {
            let is_reached = |other: &Slot| has_partitions && net.can_exchange(slot, *other);
            (hosts[slot.index()].is_frozen(), Reverse(all.clone().filter(is_reached).count()))
        });
        slots
    }

    /// Returns the instances that `forget` removes for a slot: the first of `admin_slots` whose ring
    /// contains each one, its last member and its key.
    ///
    /// If earlier processes left instances behind, the instance of a running process stays.
    fn instances_to_forget(&self, slot: Slot, admin_slots: &[Slot]) -> Vec<(Slot, MemberId, u32)> {
        let current = self.lan.member(slot);
        let is_own = |member: MemberId| self.lan.slot_of[member.index()] == slot;
        let listed = |(member, key): (MemberId, u32)| {
            let has_instance = |admin: &&Slot| {
                let held = self.lan.app(**admin).and_then(|app| app.entry(key));
                held.is_some_and(|held| held.value < InstanceState::Left as u32)
            };
            admin_slots.iter().find(has_instance).map(|&admin_slot| (admin_slot, member, key))
        };
        // A process that borrows another slot's name has only that name's instance.
        let instances = self.lan.world.delegates.app.instances();
        let instances = instances.filter(|&(m, _)| m == current || is_own(m) && is_own(current));
        let mut instances: Vec<_> = instances.filter_map(listed).collect();
        if instances.len() > 1 && self.lan.is_running(slot) {
            instances.retain(|&(_, member, _)| member != current);
        }
        instances
    }

    /// Starts or stops a container on each of the given slots, or makes the slots join or leave a
    /// Docker network.
    fn change_network(
        &mut self,
        occurrence: Occurrence,
        slots: &[Slot],
        name: &str,
        change: NetworkChange,
    ) {
        let duration = self.plan.timeline[occurrence.entry as usize].duration.unwrap_or(0);
        let network = self.lan.world.delegates.app.network(name);
        for &slot in slots {
            if self.lan.exceeds_memory() {
                return;
            }
            let member = self.lan.member(slot);
            let mut endpoint = 0;
            if change == NetworkChange::Start {
                endpoint =
                    self.lan.world.delegates.app.add_endpoint(Location { network, node: member });
                let entry = Entry { key: endpoint, ..Entry::default() };
                let kind = EntryKind::Endpoint;
                self.report_spread(occurrence, slot, None, kind, entry, Some(network));
                let cluster = cluster_ref!(self.lan);
                self.lan
                    .kernel
                    .metrics
                    .begin_endpoint(occurrence, slot, endpoint, network, &cluster);
            }
            self.lan.with_app(slot, |node| match change {
                NetworkChange::Start => node.start_container(endpoint, duration),
                NetworkChange::Stop | NetworkChange::Kill => {
                    let is_planned = change == NetworkChange::Stop;
                    node.stop_container(network, is_planned);
                }
                NetworkChange::Join => node.join_network(network),
                NetworkChange::Leave => node.leave_network(network),
            });
        }
    }

    /// Creates an entry of `len` bytes with a new key, and reports its dissemination to observers.
    fn new_entry(&mut self, len: u32) -> Entry {
        // Only Alertmanager has several channels. Other applications use the first, which is the
        // silences channel.
        let key = self.lan.world.delegates.app.add_key(SILENCES);
        self.lan.world.delegates.app.watch(key);
        Entry { key, version: 1, value: 0, len }
    }

    /// Returns the next version of the state that a slot broadcasts, `len` bytes long.
    fn next_state(&mut self, slot: Slot, len: u32) -> Entry {
        let entry = match self.script.last_states.get(&slot) {
            Some(&last) => Entry { version: last.version + 1, len, ..last },
            None => Entry { value: Entry::NAMED, ..self.new_entry(len) },
        };
        self.script.last_states.insert(slot, entry);
        entry
    }

    /// Notifies the watcher that a slot is sending an entry, and starts measuring its
    /// dissemination. `to` is the recipient's slot for a direct message.
    fn begin_entry(
        &mut self,
        occurrence: Occurrence,
        slot: Slot,
        to: Option<Slot>,
        kind: EntryKind,
        entry: Entry,
    ) {
        self.report_spread(occurrence, slot, to, kind, entry, None);
        let cluster = cluster_ref!(self.lan);
        let source = (slot, self.lan.member(slot));
        self.lan.kernel.metrics.begin_entry(occurrence, source, to, kind, entry, &cluster);
    }

    /// Notifies the watcher that a slot has started sending an entry to one slot, to the members of
    /// a Docker network, or to all nodes.
    fn report_spread(
        &mut self,
        occurrence: Occurrence,
        slot: Slot,
        to: Option<Slot>,
        kind: EntryKind,
        entry: Entry,
        network: Option<u16>,
    ) {
        if self.lan.watcher.wants(Detail::Messages) {
            let step = AppStep::Spreads {
                occurrence: &self.lan.kernel.metrics.occurrence_name(occurrence),
                what: kind.curve(),
                entry,
                to,
                network,
            };
            emit!(self.lan, slot, watch::Event::App(step));
        }
    }

    /// Schedules alert groups. They start firing one after another and resolve after the timeline
    /// event's duration. When several Prometheus servers send the same alerts to an Alertmanager,
    /// only the first delivery has an effect.
    fn fire_alerts(&mut self, occurrence: Occurrence, alerts: Alerts) {
        let duration = self.plan.timeline[occurrence.entry as usize].duration;
        for i in 0..alerts.groups {
            if self.lan.exceeds_memory() {
                return;
            }
            let group = self.lan.world.delegates.app.add_key(NOTIFICATIONS);
            let silence = self.script.last_silence.filter(|_| alerts.silenced);
            let silence_of_group = &mut self.lan.world.delegates.app.silence_of_group;
            silence_of_group.extend(silence.map(|silence| (group, silence)));
            let within = alerts.over * u64::from(i) / u64::from(alerts.groups);
            let fires = self.lan.kernel.now + within;
            let resolved = duration.map(|duration| fires + duration);
            let expected = AlertGroup { key: group, alerts, resolved, silenced: silence.is_some() };
            if within == 0 {
                self.expect_notifications(occurrence, expected);
            } else {
                self.schedule(fires, Task::ExpectNotification(occurrence, expected));
            }
            let resolved = resolved.map(|at| (at, false));
            for (at, firing) in std::iter::once((fires, true)).chain(resolved) {
                let peers = self.lan.delegates.len() as u32;
                let first_peers = 0..if alerts.paired { alerts.servers.min(peers) } else { 1 };
                for server in first_peers.map(|peer| server_of(&alerts, Slot(peer))) {
                    let task = AlertTask { group, alerts, firing, server };
                    let told = self.first_evaluation(at, &alerts, server);
                    self.schedule(told, Task::Alert(occurrence.entry, task));
                }
            }
        }
    }

    /// Starts waiting for the notifications of an alert group that fires now. The running peers'
    /// settings decide the deadline, or the cluster's settings if no peer is running.
    pub(super) fn expect_notifications(
        &mut self,
        occurrence: Occurrence,
        AlertGroup { key, alerts, resolved, silenced }: AlertGroup,
    ) {
        let now = self.lan.kernel.now;
        let running = Slot::all(self.lan.delegates.len()).filter(|&slot| self.lan.is_running(slot));
        let mut peers: Vec<_> = running
            .filter_map(|slot| Some((self.lan.config(slot).app?, server_of(&alerts, slot))))
            .collect();
        if peers.is_empty() {
            peers.extend(self.lan.configs[0].app.map(|app| (app, None)));
        }
        // No notification is sent if the alerts resolve before any peer's `group_wait` ends.
        let is_needed = resolved.is_none_or(|resolved| {
            let told = |at, server| self.first_evaluation(at, &alerts, server);
            peers.iter().any(|&(app, from)| told(now, from) + app.group_wait < told(resolved, from))
        });
        let deadlines = peers.iter().map(|(app, _)| {
            // A server evaluates its rules at most one interval later.
            let turns = peers.len() as u64 * app.peer_timeout;
            let due = alerts.evaluation_interval + app.group_wait + turns;
            // The next flush repairs a failed notification, and the next resend a lost alert.
            Deadline { due, expires: due + 2 * app.group_interval.max(resend_interval(&alerts)) }
        });
        let deadline = deadlines.max().filter(|_| is_needed);
        self.begin_notification(occurrence, key, true, now, deadline, silenced);
        if let Some(resolved) = resolved {
            // A resolved notification waits for the group's next flush.
            let flush = peers.iter().map(|(app, _)| app.group_interval).max().unwrap_or(0);
            let deadline =
                deadline.map(|d| Deadline { due: d.due + flush, expires: d.expires + flush });
            self.begin_notification(occurrence, key, false, resolved, deadline, silenced);
        }
    }

    /// Tells the watcher and the metrics to expect a notification that an alert group fired or
    /// resolved at time `since`. Without a `deadline`, or if the alert is `silenced`, the
    /// notification never counts as missed.
    fn begin_notification(
        &mut self,
        occurrence: Occurrence,
        group: u32,
        firing: bool,
        since: Time,
        deadline: Option<Deadline>,
        silenced: bool,
    ) {
        if self.lan.watcher.wants(Detail::Messages) {
            let occurrence = &self.lan.kernel.metrics.occurrence_name(occurrence);
            let deadline = deadline.filter(|_| !silenced);
            let step = AppStep::Alerts { occurrence, group, firing, silenced, since, deadline };
            emit!(self.lan, Slot(0), watch::Event::App(step));
        }
        let key = (group, firing);
        self.lan.kernel.metrics.begin_notification(occurrence, key, since, deadline, silenced);
    }

    /// Returns a Prometheus server's first rule evaluation time at or after `at`. Each server's
    /// interval has its own random phase.
    fn next_evaluation(&self, at: Time, server: u32, interval: Nanos) -> Time {
        if interval == 0 {
            return at;
        }
        let stream = self.lan.world.rng_keys.stream(purpose::EVALUATIONS);
        let phase = Time(stream.with_counter(u64::from(server)).below_u64(interval));
        phase + at.saturating_since(phase).div_ceil(interval) * interval
    }

    /// Returns the earliest rule evaluation time at or after `at`, across all Prometheus servers or
    /// for the server `only`.
    fn first_evaluation(&self, at: Time, alerts: &Alerts, only: Option<u32>) -> Time {
        let next = |server| self.next_evaluation(at, server, alerts.evaluation_interval);
        servers(alerts, only).map(next).min().unwrap_or(at)
    }

    /// Sends an alert group to the Alertmanagers.
    pub(super) fn send_alerts(&mut self, task: AlertTask) {
        let AlertTask { group, alerts, firing, server } = task;
        if firing {
            self.script.firing.entry(group).or_insert((alerts, self.lan.kernel.now));
        } else {
            self.script.firing.remove(&group);
        }
        for slot in Slot::all(self.lan.delegates.len()) {
            if matches!(self.lan.delegate(slot), Delegate::App(_))
                && server_of(&alerts, slot) == server
            {
                let size = GroupSize { alerts: alerts.size, one_alert_len: alerts.entry_bytes };
                self.lan.with_app(slot, |node| node.alert(group, size, firing));
            }
        }
    }

    /// Delivers the firing alerts to a newly started Alertmanager when the next Prometheus server
    /// resends them.
    pub(super) fn send_alerts_again(&mut self, slot: Slot) {
        if !matches!(self.lan.delegate(slot), Delegate::App(_)) {
            return;
        }
        let now = self.lan.kernel.now;
        let firing: Vec<_> = self.script.firing.iter().map(|(&group, &f)| (group, f)).collect();
        for (group, (alerts, since)) in firing {
            let next_resend = |server| {
                let first = self.next_evaluation(since, server, alerts.evaluation_interval);
                next_tick(first, resend_interval(&alerts), now)
            };
            let servers = servers(&alerts, server_of(&alerts, slot));
            let resend_delay = servers.map(next_resend).min().unwrap_or(now) - now;
            let size = GroupSize { alerts: alerts.size, one_alert_len: alerts.entry_bytes };
            self.lan
                .with_app(slot, |node| node.alert_again(group, size, now - since, resend_delay));
        }
    }
}

/// Returns the Prometheus server paired with the Alertmanager on a slot, or `None` if it receives
/// alerts from all servers.
fn server_of(alerts: &Alerts, slot: Slot) -> Option<u32> {
    alerts.paired.then(|| slot.0 % alerts.servers)
}

/// Returns the range of all Prometheus servers, or just the server `only`.
fn servers(alerts: &Alerts, only: Option<u32>) -> Range<u32> {
    only.map_or(0..alerts.servers, |server| server..server + 1)
}

/// Returns the interval at which a Prometheus server resends an alert. It resends at the first
/// evaluation more than a minute later (`rules/alerting.go: needsSending`).
const fn resend_interval(alerts: &Alerts) -> Nanos {
    match alerts.evaluation_interval {
        0 => MINUTE,
        interval => (MINUTE / interval + 1) * interval,
    }
}
