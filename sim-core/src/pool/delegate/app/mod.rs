//! Drives nodes that run a non-Serf application on top of memberlist (a custom program,
//! Alertmanager, the dskit ring or Docker's NetworkDB) and handles their events.
//!
//! `metrics` lists the metrics, and `measures`, `endpoints` and `quorum` compute them.
//! `checks` and `records` implement the health checks.

mod checks;
mod endpoints;
pub mod measures;
mod quorum;
mod records;

use std::collections::BTreeMap;

pub use wavetank_applications::app::Event;
use wavetank_applications::app::{
    App, AppNode, AppOutbox, Entry, Kind,
    quorum::Check,
    ring::{self, Instance, InstanceState},
};
use wavetank_protocol::{
    Nanos, Time,
    member::{AddressId, MemberId},
    message::{Message, MessageKind, Packet},
    swim::{Env, Node, Outbox},
    time::SECOND,
};

use crate::pool::{
    EffectKind, Pool, Presence,
    delegate::{ApplicationCall, Delegate},
    outbox::{Kernel, LogEntry, NodeOutbox},
};
use crate::{
    Slot,
    net::Leg,
    views::NodeView,
    watch::{self, AppStep, Detail, emit},
};

impl AppOutbox for NodeOutbox<'_> {
    #[inline]
    fn emit_app(&mut self, event: Event) {
        self.kernel.delegates.app.push(event);
    }

    fn instance_changed(&mut self, key: u32) {
        self.kernel.delegates.changed_instances.push(key);
    }

    fn resolve_peers(&mut self, out: &mut Vec<AddressId>) {
        self.kernel.log_lookup(self.slot);
        out.extend(self.kernel.peers(self.slot, |presence| presence != Presence::Absent));
    }

    fn resolve_running(&mut self, out: &mut Vec<AddressId>) {
        self.kernel.log_lookup(self.slot);
        out.extend(self.kernel.peers(self.slot, |presence| presence == Presence::Running));
    }

    fn zone(&self) -> u16 {
        self.kernel.zone_labels.get(self.slot.index()).copied().unwrap_or(0)
    }

    fn wall_time(&self, now: Time) -> Time {
        self.kernel.wall_time(self.slot, now)
    }

    fn dial_for_packet(&mut self, wait: Nanos, to: AddressId) -> Result<Nanos, Nanos> {
        self.kernel.dial_for_packet(self.slot, wait, to)
    }

    fn send_connected(&mut self, after: Nanos, to: AddressId, packet: Packet<'_>) {
        self.kernel.handshake_delay = Some(after);
        self.send(to, packet);
        self.kernel.handshake_delay = None;
    }
}

impl Kernel {
    /// Returns the sum of all steps of a slot's wall clock.
    fn wall_clock_offset(&self, slot: Slot) -> i64 {
        self.host_faults[slot.index()].as_ref().map_or(0, |faults| faults.wall_clock_offset)
    }

    /// Returns a slot's wall-clock time when its process clock reads `now`.
    pub fn wall_time(&self, slot: Slot, now: Time) -> Time {
        (self.wall_start + now.since_start()).saturating_add_signed(self.wall_clock_offset(slot))
    }

    /// Logs a slot's DNS lookup for the watcher if it fails.
    fn log_lookup(&mut self, slot: Slot) {
        if let Some(log) = &mut self.log
            && self.failing_lookups.contains(&slot)
        {
            log.push(LogEntry::LookupFailed(slot));
        }
    }

    /// Returns the DNS addresses for a slot's service: those of all other slots in the service
    /// whose presence matches `has`. There are none while the slot's lookups fail.
    fn peers(&self, slot: Slot, has: impl Fn(Presence) -> bool) -> impl Iterator<Item = AddressId> {
        let service = |slot: Slot| self.service_labels.get(slot.index()).copied().unwrap_or(0);
        let own = service(slot);
        let resolves = !self.failing_lookups.contains(&slot);
        let is_peer = move |other: Slot| resolves && other != slot && service(other) == own;
        let hosts = (0..).map(Slot).zip(&self.hosts);
        let peers = hosts.filter(move |(other, host)| is_peer(*other) && has(host.presence()));
        peers.map(|(_, host)| host.address)
    }

    /// Implements [`AppOutbox::dial_for_packet`] for the node on a slot.
    fn dial_for_packet(&mut self, slot: Slot, wait: Nanos, to: AddressId) -> Result<Nanos, Nanos> {
        let (now, target) = (self.now, self.slot_at(to));
        let seq = self.next_leg_seq(slot);
        let dialled = self.net.send_leg(now + wait, slot, target, seq, Leg::Dial);
        let Some(at) = dialled else { return Err(Nanos::MAX) };
        let presence = self.presence_at(target, to);
        if matches!(presence, Presence::Absent | Presence::Silent) {
            return Err(Nanos::MAX);
        }
        let seq = self.next_leg_seq(target);
        match self.net.send_leg(at, target, slot, seq, Leg::Answer) {
            Some(at) if presence == Presence::Running => Ok(at - now),
            Some(at) => Err(at - now),
            None => Err(Nanos::MAX),
        }
    }
}

impl Pool<'_> {
    /// Returns the non-Serf application of the node on a slot, if any.
    pub fn app(&self, slot: Slot) -> Option<&App> {
        match self.delegate(slot) {
            Delegate::App(app) => Some(app),
            Delegate::None | Delegate::Serf(_) => None,
        }
    }

    /// Returns the instances in the dskit ring of the node on a slot, excluding tombstones.
    pub fn ring(&self, slot: Slot) -> Vec<(&Instance, Entry)> {
        let (shared, app) = (&self.world.delegates.app, self.app(slot));
        let listed = |(_, key)| {
            let held = app?.entry(key)?;
            (held.value != InstanceState::Left as u32).then(|| (shared.instance(key), held))
        };
        shared.instances().filter_map(listed).collect()
    }

    /// Returns the minimum number of healthy replicas that a write finds in the dskit ring of the
    /// node on a slot, or `None` if the node has no ring.
    pub fn live_replicas(&self, slot: Slot) -> Option<usize> {
        let config = self.config(slot).app.filter(|app| app.kind == Kind::Ring)?;
        let shared = &self.world.delegates.app;
        Some(self.app(slot)?.live_replicas(shared, &config, self.wall_clock(slot)))
    }

    /// Records the zone of a new process's ring instance, if it has one. A zone's number is the
    /// index of the first group in it.
    pub(crate) fn set_instance_zone(&mut self, slot: Slot) {
        let Some(key) = self.app(slot).and_then(App::own_instance) else { return };
        let cluster = &self.plan.cluster;
        let zone = cluster.locate(slot).0.zone();
        let first = cluster.groups.iter().position(|group| zone.is_some() && group.zone() == zone);
        self.world.delegates.app.instance_mut(key).zone = first.map(|index| index as u32);
    }

    /// Gives a new process only the time to find the ring that the slot's last process had left.
    pub(crate) fn resume_ring_startup(&mut self, slot: Slot) {
        let now = crate::pool::local_time(&self.kernel, slot);
        let measures = self.kernel.metrics.delegates.app.as_mut();
        if let Some(left) = measures.and_then(|m| m.quorum_losses.startup_time_left.remove(&slot))
            && let Some(Delegate::App(app)) = self.delegates.get_mut(slot.index())
        {
            app.end_startup_at(now + left);
        }
    }

    /// Checks the write quorum in the dskit ring of the node on a slot, if it has one.
    pub(crate) fn check_quorum(&mut self, slot: Slot, check: Check) {
        let Some(config) = self.config(slot).app else { return };
        let times = (crate::pool::local_time(&self.kernel, slot), self.wall_clock(slot));
        let Some(Delegate::App(app)) = self.delegates.get_mut(slot.index()) else { return };
        if let Some(event) = app.check_quorum(check, &self.world.delegates.app, &config, times) {
            self.kernel.delegates.app.push(event);
            self.handle_app_events(slot);
        }
    }

    /// Returns the current time on a slot's wall clock (see [`ring::WALL_START`]).
    pub fn wall_clock(&self, slot: Slot) -> Time {
        self.kernel.wall_time(slot, crate::pool::local_time(&self.kernel, slot))
    }

    /// Calls the node on a slot and its application, then handles the events that they emitted.
    pub(crate) fn with_app(
        &mut self,
        slot: Slot,
        act: impl FnOnce(&mut AppNode<'_, NodeView<'_>, NodeOutbox<'_>>),
    ) {
        self.exit_idle(slot);
        let i = slot.index();
        let Some(swim) = self.nodes[i].as_mut() else { return };
        let Some(Delegate::App(app)) = self.delegates.get_mut(i) else { return };
        let now = crate::pool::local_time(&self.kernel, slot);
        let config = &self.configs[self.kernel.hosts[i].hot.config as usize];
        let Some(app_config) = &config.app else { return };
        let mut out = NodeOutbox { slot, kernel: &mut self.kernel };
        let mut view = self.views.view(slot);
        let env = Env { now, config, world: &mut self.world, view: &mut view, out: &mut out };
        act(&mut AppNode { swim, app, config: app_config, env });
        self.after_call(slot);
    }

    /// Passes an application call (join, leave, attribute update or reconfiguration) to the node on
    /// a slot.
    pub(crate) fn call_app(&mut self, slot: Slot, call: ApplicationCall<'_>) {
        let kind = self.config(slot).app.map(|app| app.kind);
        self.with_app(slot, |app| match call {
            ApplicationCall::Join(addresses) if kind == Some(Kind::Ring) => {
                app.join_ring(addresses);
            }
            ApplicationCall::Join(addresses) if kind == Some(Kind::Alertmanager) => {
                app.join_peers(addresses);
            }
            ApplicationCall::Leave(timeout) if kind == Some(Kind::Ring) => {
                app.leave_ring(timeout);
            }
            ApplicationCall::Leave(timeout) if kind == Some(Kind::NetworkDb) => {
                app.leave_swarm(timeout);
            }
            ApplicationCall::Reconfigured(_) if kind == Some(Kind::Ring) => {
                app.call(|node, env| call.apply(node, env));
                app.ring_reconfigured();
            }
            call => app.call(|node, env| call.apply(node, env)),
        });
    }

    /// Runs after each call: records changes in the broadcast queue length, handles events, and
    /// frees unused messages once enough have accumulated.
    #[inline]
    pub(crate) fn after_app_call(&mut self, slot: Slot) {
        if let Some(app) = self.app(slot) {
            let depth = app.queued();
            if self.kernel.metrics.update_app_queue(slot, self.kernel.now, depth) {
                emit!(self, slot, watch::Event::App(AppStep::Queue(depth)));
            }
        }
        if !self.kernel.delegates.app.is_empty() {
            self.handle_app_events(slot);
        }
        if !self.kernel.delegates.changed_instances.is_empty() {
            self.check_changed_instances(slot);
        }
        if self.world.delegates.app.messages.wants_sweep() {
            self.sweep_messages();
        }
    }

    fn handle_app_events(&mut self, slot: Slot) {
        let mut events = std::mem::take(&mut self.kernel.delegates.app);
        for mut event in events.drain(..) {
            // The event's timestamp is on the node's local clock.
            if let Event::Notified { sent: time, .. } | Event::QuorumLost { since: time, .. } =
                &mut event
                && let Some(clock) = self.kernel.clock(slot)
            {
                *time = clock.to_true_time(*time);
            }
            if let Some((a, b)) = digest_words(&event) {
                self.kernel.record_effect(slot, EffectKind::App, a, b);
            }
            emit!(self, slot, watch::Event::App(AppStep::Event(&event)));
            if let Event::QuorumLost { since, .. } = event
                && self.watcher.wants(Detail::Packets)
            {
                self.report_replicas(slot, since);
            }
            let cluster = cluster_ref!(self);
            self.kernel.metrics.on_app_event(slot, &event, &cluster);
            self.check_after_event(slot, &event);
            self.release_waiting_entries();
        }
        // Handling an event may have called another node, whose events were handled at that point.
        if self.kernel.delegates.app.is_empty() {
            self.kernel.delegates.app = events;
        }
    }

    /// Tells the watcher why writes to the ring of the node on a slot fail.
    fn report_replicas(&mut self, slot: Slot, since: Time) {
        let (Some(app), Some(config)) = (self.app(slot), self.config(slot).app) else { return };
        let (shared, now) = (&self.world.delegates.app, self.wall_clock(slot));
        let live = app.live_replicas(shared, &config, now);
        let unhealthy = app.unhealthy_replicas(shared, &config, now);
        emit!(self, slot, watch::Event::NoQuorum { since, live, unhealthy: &unhealthy });
    }

    /// Frees the contents of messages that no queue, packet or TCP connection references. The scan
    /// covers the whole arena, including freed blocks, so some messages live longer than necessary.
    #[cold]
    fn sweep_messages(&mut self) {
        let apps = self.delegates.iter().filter_map(|delegate| match delegate {
            Delegate::App(app) => Some(app),
            Delegate::None | Delegate::Serf(_) => None,
        });
        let in_apps = apps.flat_map(|app| app.messages());
        let in_nodes = self.nodes.iter().flatten().flat_map(Node::waiting_messages);
        let in_packets = self.kernel.arena.words().iter().map(|word| Message::from_word(*word));
        let in_packets = in_packets.chain(in_nodes).filter(|m| m.kind() == MessageKind::User);
        let in_streams = self.kernel.connections.user_messages();
        let used = in_apps.chain(in_packets.map(Message::user_message_id)).chain(in_streams);
        let interner = &mut self.world.interner;
        self.world.delegates.app.messages.sweep(interner, |mark| used.for_each(mark));
    }

    /// Returns the addresses that a starting process joins, if its application chooses them. A
    /// dskit ring instance resolves them from DNS, and an Alertmanager joins all peers listed in
    /// its flags.
    pub(crate) fn app_join_addresses(&mut self, slot: Slot) -> Option<Vec<AddressId>> {
        match self.config(slot).app?.kind {
            Kind::Ring => {
                let mut addresses = None;
                self.with_app(slot, |app| addresses = Some(app.join_addresses()));
                addresses
            }
            Kind::Alertmanager => {
                Some(self.kernel.peers(slot, |presence| presence != Presence::Absent).collect())
            }
            // A swarm node joins the managers, reachable or not. The first three running nodes
            // stand in for them.
            Kind::NetworkDb => {
                let running = self.kernel.peers(slot, |presence| presence == Presence::Running);
                Some(running.take(3).collect())
            }
            Kind::UserProgram => None,
        }
    }

    /// Emits an event for each incorrect instance in a node's dskit ring at the end of the run:
    /// either the instance is present but its process is gone, or it is marked unhealthy but its
    /// process is running.
    pub(crate) fn report_wrong_instances(&mut self) {
        let shared = &self.world.delegates.app;
        let instances: BTreeMap<u32, MemberId> =
            shared.instances().map(|(member, key)| (key, member)).collect();
        if instances.is_empty() {
            return;
        }
        for slot in Slot::all(self.delegates.len()) {
            let Delegate::App(app) = self.delegate(slot) else { continue };
            let wrong = app.instances().filter_map(|instance| {
                let (member, held) = (*instances.get(&instance)?, app.entry(instance)?);
                let heartbeat = ring::write_time(held.version);
                match self.running_slot(member) {
                    None => Some(Event::StaleInstance { instance, member, heartbeat }),
                    Some(other) => self.unhealthy_instance(slot, other, held),
                }
            });
            let wrong: Vec<_> = wrong.collect();
            self.kernel.delegates.app.extend(wrong);
            self.handle_app_events(slot);
        }
    }

    /// Returns the slot that runs a member's process, or `None` if the process is not running or
    /// has no ring instance.
    fn running_slot(&self, member: MemberId) -> Option<Slot> {
        let slot = self.slot_of[member.index()];
        let has_instance = self.app(slot).and_then(App::own_instance).is_some();
        let runs = has_instance && self.member(slot) == member;
        runs.then_some(slot)
    }

    /// Returns an event for each running instance that the node on a slot considers unhealthy, by
    /// instance key.
    pub(crate) fn unhealthy_instances(&self, slot: Slot) -> BTreeMap<u32, Event> {
        let Delegate::App(app) = self.delegate(slot) else { return BTreeMap::new() };
        let unhealthy = |(member, key)| {
            let other = self.running_slot(member)?;
            Some((key, self.unhealthy_instance(slot, other, app.entry(key)?)?))
        };
        self.world.delegates.app.instances().filter_map(unhealthy).collect()
    }

    /// Reports that the node on a slot considered these instances unhealthy until now.
    pub(crate) fn report_unhealthy(&mut self, slot: Slot, instances: BTreeMap<u32, Event>) {
        self.kernel.delegates.app.extend(instances.into_values());
        self.handle_app_events(slot);
    }

    /// Called before the process on a slot leaves or stops. Reports the instances that it
    /// considered unhealthy, the end of its quorum loss, and the nodes that considered it unhealthy.
    pub(crate) fn end_unhealthy(&mut self, slot: Slot) {
        let is_ring = self.config(slot).app.is_some_and(|app| app.kind == Kind::Ring);
        if !is_ring || !self.is_active(slot) {
            return;
        }
        let held = self.unhealthy_instances(slot);
        self.report_unhealthy(slot, held);
        self.check_quorum(slot, Check::Elapsed);
        self.check_quorum(slot, Check::Stopping);
        let now = crate::pool::local_time(&self.kernel, slot);
        let left = self.app(slot).and_then(|app| app.startup_time_left(now));
        if let Some((app, left)) = self.kernel.metrics.delegates.app.as_mut().zip(left) {
            app.quorum_losses.startup_time_left.insert(slot, left);
        }
        let Some(key) = self.app(slot).and_then(App::own_instance) else { return };
        for observer in Slot::all(self.delegates.len()) {
            let held = self.app(observer).and_then(|app| app.entry(key));
            let event = held.and_then(|held| self.unhealthy_instance(observer, slot, held));
            if let Some(event) = event {
                self.report_unhealthy(observer, BTreeMap::from([(key, event)]));
            }
        }
        self.world.delegates.app.instance_mut(key).stop(now);
    }

    /// Returns an event if the node on `slot` considers the instance on `other` unhealthy. Leaving
    /// nodes are skipped because they were reported when they started to leave.
    fn unhealthy_instance(&self, slot: Slot, other: Slot, held: Entry) -> Option<Event> {
        if slot == other || !self.is_active(slot) || !self.is_active(other) {
            return None;
        }
        let now = crate::pool::local_time(&self.kernel, slot);
        let wall_time = self.kernel.wall_time(slot, now);
        let timeout = self.config(slot).app?.heartbeat_timeout;
        let duration = self.world.delegates.app.unhealthy_for(held, timeout, now, wall_time)?;
        let member = self.world.delegates.app.instance(held.key).id;
        Some(Event::Unhealthy { instance: held.key, member, duration })
    }

    /// Initializes the applications in a converged cluster: each node has the full dskit ring, or
    /// shares Docker's ingress network with all other nodes.
    pub(crate) fn converge_apps(&mut self, slots: &[Slot]) {
        self.converge_ring(slots);
        let kind = |&slot: &Slot| self.config(slot).app.map(|app| app.kind);
        let swarm: Vec<Slot> =
            slots.iter().copied().filter(|slot| kind(slot) == Some(Kind::NetworkDb)).collect();
        let member = |&slot: &Slot| self.member(slot);
        let members: Vec<_> = swarm.iter().map(member).collect();
        for slot in swarm {
            self.with_app(slot, |node| node.converge_ingress(&members));
        }
        for &slot in slots {
            self.app_changed(slot);
        }
    }

    /// Treats the wall clock offsets at the start of the run as having always been there, so that
    /// only the differences between clocks matter. The initial heartbeats get their writers' times.
    pub(crate) fn backdate_wall_clocks(&mut self) {
        // Heartbeats are in whole seconds, so the run starts on a whole second of the first clock.
        let fraction = self.kernel.wall_clock_offset(Slot(0)).rem_euclid(SECOND as i64);
        self.kernel.wall_start = ring::WALL_START - fraction as Nanos;
        for (member, key) in self.world.delegates.app.instances() {
            let wall_time = self.kernel.wall_time(self.slot_of[member.index()], Time::ZERO);
            for delegate in &mut self.delegates {
                if let Delegate::App(app) = delegate {
                    app.restamp_instance(key, wall_time);
                }
            }
        }
        for slot in Slot::all(self.delegates.len()) {
            self.check_quorum(slot, Check::Changed);
            self.app_changed(slot);
        }
    }

    /// Adds the instances on all the given slots to each slot's ring.
    fn converge_ring(&mut self, slots: &[Slot]) {
        let mut instances = Vec::new();
        for &slot in slots {
            let key = self.app(slot).and_then(App::own_instance);
            if let Some((app, key)) = self.config(slot).app.zip(key) {
                let state = InstanceState::Active;
                instances.push(ring::instance(key, app.tokens, state, ring::WALL_START));
            }
        }
        for &slot in slots {
            if let Some(Delegate::App(app)) = self.delegates.get_mut(slot.index()) {
                app.preload(instances.iter().copied());
            }
        }
    }
}

/// Encodes an event as two digest words, with its kind in the top byte of the first. Returns `None`
/// for events that are only counted or shown.
fn digest_words(event: &Event) -> Option<(u64, u64)> {
    match *event {
        Event::Learned { entry, via } => Some((1 << 56 | u64::from(entry.key), via as u64)),
        Event::Notified { group, firing, sent, .. } => {
            Some((2 << 56 | u64::from(group) << 1 | u64::from(firing), sent.0))
        }
        Event::NotificationTimedOut { group } => Some((3 << 56 | u64::from(group), 0)),
        Event::Unhealthy { instance, duration, .. } => {
            Some((4 << 56 | u64::from(instance), duration))
        }
        Event::DnsChanged { endpoint, in_dns } => {
            Some((5 << 56 | u64::from(endpoint), u64::from(in_dns)))
        }
        Event::ContainerGone { endpoint } => Some((6 << 56 | u64::from(endpoint), 0)),
        Event::NetworkMembership { network, left } => {
            Some((7 << 56 | u64::from(network), u64::from(left)))
        }
        Event::StaleInstance { instance, .. } => Some((8 << 56 | u64::from(instance), 0)),
        Event::PacketDropped
        | Event::Notifying { .. }
        | Event::LateLogEntry { .. }
        | Event::QuorumLost { .. }
        | Event::QuorumLossEnded
        | Event::MessageDropped
        | Event::SendFailed
        | Event::Pruned(_)
        | Event::Replaced
        | Event::BulkSyncSent { .. } => None,
    }
}
