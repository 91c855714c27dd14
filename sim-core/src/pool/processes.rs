//! Operations on a pool's processes: stop, join, leave, pause, slowdown and clock drift.

use rustc_hash::FxHashMap;
use wavetank_applications::{Config, app::quorum::Check};
use wavetank_protocol::{
    NEVER, Nanos, Time,
    intern::index_or_push,
    member::{AddressId, Attributes, AttributesId, MemberId},
    rng::{CounterRng, Rng},
    serf::tags::ROLE_ONLY_PROTOCOL,
    swim::{Input, Node, StreamError},
};

use super::{
    EffectKind, Notice, Pool, Presence, delegate::ApplicationCall, outbox::Kernel, streams::Flight,
};
use crate::{
    Slot,
    host::{Clock, InboxItem, SlowPathReason},
    observe::{ChangeKind, Occurrence},
    plan::{CrashKind, RestartOptions},
    watch::{self, Detail, NodeFault, emit},
};

/// Mean number of packets that a resumed process reads before its gossip handler goroutine wakes up
/// on another CPU. In measurements, processes were stopped, sent 22 to 60 pings mixed with 1 to 5
/// times as many gossip packets, and resumed. The means ranged from 14 to 39 (`docs/accuracy.md`).
const READS_BEFORE_WAKE_UP: u32 = 20;
/// RNG stream number for goroutine wakeups. A node's own streams have lower numbers.
const WAKE_UP_STREAM: u64 = 50;

/// What a slot's earlier processes leave for later ones.
#[derive(Debug, Default)]
pub struct History {
    /// The last attributes announced on each slot whose process was started, updated or stopped
    /// during the run. The next process announces them again.
    pub attributes: FxHashMap<Slot, Attributes>,
    /// The last incarnation of each stopped process.
    pub incarnations: FxHashMap<Slot, u32>,
    /// When each leaving process called leave.
    leaving: FxHashMap<Slot, Time>,
}

impl Pool<'_> {
    /// Returns whether a process is running on a slot.
    pub(crate) fn is_running(&self, slot: Slot) -> bool {
        self.kernel.hosts[slot.index()].is_running()
    }

    /// Returns whether a slot has a running process that has not called leave.
    pub(crate) fn is_active(&self, slot: Slot) -> bool {
        self.is_running(slot)
            && !self.delegate_is_leaving(slot)
            && !self.node(slot).is_some_and(Node::has_left)
    }

    /// Returns whether the processes on a slot are members of this pool.
    pub(crate) fn is_member(&self, slot: Slot) -> bool {
        self.plan.cluster.is_member(slot)
    }

    /// Returns whether a process has ever run on a slot.
    pub(crate) fn was_started(&self, slot: Slot) -> bool {
        self.kernel.hosts[slot.index()].presence() != Presence::Absent
    }

    /// Returns whether a slot's first process is still due to start without a timeline event.
    pub(crate) fn is_yet_to_start(&self, slot: Slot) -> bool {
        !self.was_started(slot) && !self.plan.cluster.locate(slot).0.stopped
    }

    /// Stops the process on a slot without a graceful leave.
    pub(crate) fn stop(&mut self, slot: Slot, kind: CrashKind) {
        let i = slot.index();
        let presence = match kind {
            CrashKind::Process => Presence::Stopped,
            CrashKind::Host => Presence::Silent,
        };
        self.exit_idle(slot);
        if !self.is_running(slot) {
            if self.kernel.hosts[i].presence() == Presence::Stopped {
                self.kernel.hosts[i].set_presence(presence);
            }
            return;
        }
        self.end_unhealthy(slot);
        let member = self.kernel.hosts[i].member();
        self.kernel.record_effect(slot, EffectKind::Process, 0, u64::from(member.0));
        emit!(self, slot, watch::Event::Process { member, started: false });
        self.discard_waiting(slot, kind);
        let cluster = cluster_ref!(self);
        self.kernel.metrics.exclude_from_heals(slot, &cluster);
        let host = &mut self.kernel.hosts[i];
        self.kernel.metrics.levels.queue_changed(slot, self.kernel.now, 0);
        host.queue_depth = 0;
        host.set_presence(presence);
        if host.is_frozen() {
            host.set_slow_path(SlowPathReason::Frozen, false);
            self.record_fault(slot, NodeFault::Pause, false);
        }
        let host = &mut self.kernel.hosts[i];
        host.scheduled_wake = NEVER;
        self.stop_delegate(slot);
        if let Some(node) = self.nodes[i].take() {
            self.history.incarnations.insert(slot, node.incarnation());
            // The next process on the slot announces the same attributes.
            let attributes = self.world.interner.attributes(node.identity().attributes);
            self.history.attributes.insert(slot, attributes);
        }
        for id in self.kernel.connections.dialled_by(slot) {
            if let Some(c) = self.kernel.connections.get(id) {
                c.closed = true;
            }
            self.free_if_closed(id);
        }
        if self.is_member(slot) {
            let cluster = cluster_ref!(self);
            self.kernel.metrics.stopped(slot, &cluster);
            self.kernel.metrics.keep_active_if_name_shared(slot, &cluster);
            self.views.stop(slot);
            self.app_changed(slot);
        }
        self.release_waiting_entries();
    }

    /// Drops the input queued for a paused or slow process that has stopped. If the host is still
    /// up, it resets connections with unread requests.
    fn discard_waiting(&mut self, slot: Slot, kind: CrashKind) {
        let Some(faults) = &mut self.kernel.host_faults[slot.index()] else { return };
        faults.next_drain = None;
        let inbox = faults.take_waiting();
        for (_, block) in std::mem::take(&mut faults.blocked) {
            self.kernel.arena.free(block);
        }
        for waiting in inbox {
            match waiting {
                InboxItem::Packet(block) => self.discard_undeliverable(slot, block),
                InboxItem::Connection(id) => {
                    let is_awaited = self
                        .kernel
                        .connections
                        .get(id)
                        .is_some_and(|c| !c.closed && c.flight == Some(Flight::Request));
                    if is_awaited && kind == CrashKind::Process {
                        self.kernel.send_leg(id, Flight::Refused(StreamError::Reset), 0);
                    } else {
                        self.drop_connection(id);
                    }
                }
            }
        }
    }

    /// Gives a slot a new address.
    pub(crate) fn change_address(&mut self, slot: Slot) {
        let host = &mut self.kernel.hosts[slot.index()];
        host.address = self.kernel.addresses.change_address(host.address, host.presence());
        self.views.set_addresses_match_members(false);
    }

    /// Prepares the name and snapshot of a slot's next process, and returns its first incarnation.
    pub(crate) fn prepare_restart(&mut self, slot: Slot, options: RestartOptions) -> u32 {
        let kept = self.history.incarnations.get(&slot).filter(|_| options.keep_incarnation);
        let incarnation = kept.copied().unwrap_or(1);
        if options.new_name {
            let before = self.member(slot);
            self.rename(slot);
            if !options.new_instance {
                let member = self.member(slot);
                self.world.delegates.app.rename_instance(before, member);
            }
        }
        if !options.from_snapshot {
            self.forget_snapshot(slot);
        }
        incarnation
    }

    /// Gives a slot an address that was used before. A stopped slot that still has the address gets
    /// a new one.
    ///
    /// Returns `false` if that would change the address of a running process.
    pub(crate) fn take_address(&mut self, slot: Slot, taken: AddressId) -> bool {
        let Kernel { hosts, addresses, .. } = &mut self.kernel;
        if hosts[slot.index()].address == taken {
            return true;
        }
        if hosts[slot.index()].is_running() {
            return false;
        }
        let holder = &mut hosts[addresses.endpoint(taken).slot().index()];
        if holder.address == taken {
            if holder.is_running() {
                return false;
            }
            holder.address = addresses.change_address(taken, Presence::Silent);
        }
        let own = std::mem::replace(&mut hosts[slot.index()].address, taken);
        addresses.hand_over(taken, own);
        self.views.set_addresses_match_members(false);
        true
    }

    /// Restores a slot's own name for its next process, if the previous process used another slot's
    /// name.
    pub(crate) fn return_borrowed_name(&mut self, slot: Slot) {
        let present = self.member(slot);
        if self.slot_of[present.index()] != slot
            && let Some(own) = self.slot_of.iter().rposition(|&owner| owner == slot)
        {
            self.set_member(slot, MemberId(own as u32));
        }
    }

    /// Gives the next process on a slot the name of a member.
    pub(crate) fn set_member(&mut self, slot: Slot, member: MemberId) {
        let before = std::mem::replace(&mut self.kernel.hosts[slot.index()].hot.member, member);
        self.kernel.metrics.levels.processes.renamed(slot, before, self.kernel.now);
    }

    /// Gives the next process on a slot a new name.
    pub(crate) fn rename(&mut self, slot: Slot) {
        self.history.incarnations.remove(&slot);
        let host = &self.kernel.hosts[slot.index()];
        let (before, generation) = (host.member(), host.generation + 1);
        let name = format!("{}-life{generation}", self.plan.cluster.name(slot));
        let member = self.world.interner.add_member(&name);
        self.set_member(slot, member);
        self.slot_of.push(slot);
        let identities = &mut self.kernel.identities;
        identities.extend(identities.get(before.index()).copied());
        self.views.set_addresses_match_members(false);
    }

    /// Returns the index of the given settings, adding them if they are new.
    pub(crate) fn config_index(&mut self, config: Config) -> u16 {
        index_or_push(&mut self.configs, config) as u16
    }

    /// Returns the index of a node's settings after a `set-config` event. `new_configs` maps each
    /// of the plan's settings indexes to its replacement.
    ///
    /// A key rotation changes a node's keyring, so its settings no longer match any in the plan.
    /// Such a node gets the replacement for its pre-rotation settings, and keeps its keyring unless
    /// the event changes it.
    pub(crate) fn changed_config(&mut self, config: u16, new_configs: &[u16]) -> u16 {
        if let Some(&next) = new_configs.get(config as usize) {
            return next;
        }
        let encryption = self.configs[config as usize].encryption;
        let with_keyring = |c: &Config| c.clone().with(|c| c.encryption = encryption);
        let is_base = |c: &Config| with_keyring(c) == self.configs[config as usize];
        let Some(base) = self.plan.cluster.configs.iter().position(is_base) else {
            return config;
        };
        let (base, next) = (&self.configs[base], new_configs.get(base).copied().unwrap_or(config));
        if self.configs[next as usize].encryption != base.encryption {
            return next;
        }
        let next = with_keyring(&self.configs[next as usize]);
        self.config_index(next)
    }

    /// Changes a slot's settings. The running process applies them only if `live` is set.
    pub(crate) fn configure(&mut self, slot: Slot, config: u16, live: bool) {
        // This must come first, because an idle node's cached state depends on the old settings.
        self.exit_idle(slot);
        self.app_changing(slot);
        let old = std::mem::replace(&mut self.kernel.hosts[slot.index()].hot.config, config);
        if !live || old == config {
            return;
        }
        self.check_quorum(slot, Check::Changed);
        self.app_changed(slot);
        let old = self.configs[old as usize].clone();
        self.call_application(slot, ApplicationCall::Reconfigured(&old));
    }

    /// Makes the node on a slot join the nodes at these addresses.
    pub(crate) fn join(&mut self, slot: Slot, addresses: &[AddressId]) {
        if !addresses.is_empty() {
            if self.watcher.wants(Detail::Packets) {
                emit!(self, slot, watch::Event::JoinCalled(addresses));
            }
            self.call_application(slot, ApplicationCall::Join(addresses));
        }
    }

    /// Makes the node on a slot leave, waiting at most `timeout`, or without a limit if that is 0.
    pub(crate) fn leave(&mut self, occurrence: Occurrence, slot: Slot, timeout: Nanos) {
        self.end_unhealthy(slot);
        self.begin_change(occurrence, slot, ChangeKind::Left);
        let cluster = cluster_ref!(self);
        self.kernel.metrics.exclude_from_heals(slot, &cluster);
        self.kernel.metrics.left(slot, &cluster);
        self.kernel.metrics.keep_active_if_name_shared(slot, &cluster);
        self.history.leaving.insert(slot, self.kernel.now);
        emit!(self, slot, watch::Event::LeaveCalled);
        self.call_application(slot, ApplicationCall::Leave(timeout));
        self.release_waiting_entries();
        self.app_changed(slot);
    }

    /// Handles the return of a node's leave call.
    pub(crate) fn leave_returned(&mut self, slot: Slot) {
        if let Some(since) = self.history.leaving.remove(&slot) {
            let member = self.member(slot);
            self.kernel.metrics.leave_ended(slot, member, Some(self.kernel.now - since));
            self.notify(Notice::LeaveReturned(slot));
        }
    }

    /// Starts measuring the dissemination of a member change.
    pub(crate) fn begin_change(&mut self, occurrence: Occurrence, slot: Slot, kind: ChangeKind) {
        if self.is_member(slot) {
            let cluster = cluster_ref!(self);
            self.kernel.metrics.begin_change(occurrence, slot, kind, &cluster);
        }
    }

    /// Sets a node fault. `value` is a service time, a drift or 1. A value of 0 ends the fault.
    pub(crate) fn set_fault(&mut self, slot: Slot, fault: NodeFault, value: i64) {
        let cluster = cluster_ref!(self);
        self.kernel.metrics.advance(&cluster);
        match fault {
            NodeFault::Pause if value == 0 => self.thaw(slot),
            NodeFault::Pause => self.freeze(slot),
            NodeFault::Block => {
                self.exit_idle(slot);
                self.kernel.hosts[slot.index()]
                    .set_slow_path(SlowPathReason::RefusesSends, value != 0);
            }
            NodeFault::Slow => self.set_service_time(slot, value as Nanos),
            NodeFault::Clock => self.set_clock_drift(slot, value),
        }
    }

    /// Gives a node new metadata. Without `meta_bytes`, the size stays the same if the node
    /// already has metadata.
    pub(crate) fn update(&mut self, slot: Slot, meta_bytes: Option<u16>) {
        const DEFAULT_BYTES: u16 = 64;
        const MIN_FILLER_TAG_BYTES: u16 = 8;
        let i = slot.index();
        let Some(node) = &self.nodes[i] else { return };
        let old = self.world.interner.attributes(node.identity().attributes);
        let version = self.config(slot).serf.map(|serf| serf.serf_protocol_version);
        let has_tags = version.is_some_and(|version| version != ROLE_ONLY_PROTOCOL);
        let min_bytes = if has_tags { MIN_FILLER_TAG_BYTES } else { 1 };
        let current = Some(old.meta_len).filter(|bytes| *bytes >= min_bytes);
        let meta_bytes = meta_bytes.or(current).unwrap_or(DEFAULT_BYTES);
        if self.own_tags.contains_key(&slot) {
            // A server keeps the tags by which other agents recognize it.
            let mut tags = self.with_own_tags(slot, self.payloads().tags(old.meta).to_vec());
            tags.push(("meta".to_owned(), node.incarnation().to_string()));
            tags.sort();
            let attributes = self.attributes_with_tags(slot, tags);
            return self.announce(slot, attributes);
        }
        let meta = if has_tags {
            let payloads = &mut self.world.delegates.serf.payloads;
            payloads.new_filler_meta(&mut self.world.interner, meta_bytes)
        } else {
            self.world.interner.new_meta(meta_bytes)
        };
        self.announce(slot, Attributes { meta, meta_len: meta_bytes, ..old });
    }

    /// Makes a node announce new attributes.
    pub(crate) fn announce(&mut self, slot: Slot, attributes: Attributes) {
        self.history.attributes.insert(slot, attributes);
        let id = self.world.interner.intern_attributes(attributes);
        self.call_application(slot, ApplicationCall::Update(id));
        self.report_attributes(slot, id);
    }

    /// Notifies watchers that the attributes of the process on a slot have changed.
    pub(crate) fn report_attributes(&mut self, slot: Slot, attributes: AttributesId) {
        let config = &self.configs[usize::from(self.kernel.hosts[slot.index()].config())];
        emit!(self, slot, watch::Event::ProcessInfo { attributes, config });
    }

    /// Records the start or end of a node fault.
    fn record_fault(&mut self, slot: Slot, fault: NodeFault, begins: bool) {
        let now = self.kernel.now;
        self.kernel.metrics.faults.set(slot, now, begins);
        emit!(self, slot, watch::Event::NodeFault { fault, begins });
    }

    /// Starts measuring the dissemination of a node's new attributes, before the node announces
    /// them. Does nothing if the node has left.
    pub(crate) fn measure_update(&mut self, occurrence: Occurrence, slot: Slot) {
        if let Some(node) = self.node(slot).filter(|node| !node.has_left()) {
            let incarnation = node.incarnation() + 1;
            let kind = ChangeKind::Alive { incarnation, address: None };
            self.begin_change(occurrence, slot, kind);
        }
    }

    /// Starts measuring the dissemination of a node's start. The update has reached another node
    /// once that node sees this one as alive at its current address.
    pub(crate) fn measure_start(&mut self, occurrence: Occurrence, slot: Slot) {
        let address = Some(self.kernel.hosts[slot.index()].address);
        self.begin_change(occurrence, slot, ChangeKind::Alive { incarnation: 1, address });
    }

    /// Pauses the process on a slot.
    pub(crate) fn freeze(&mut self, slot: Slot) {
        if self.is_running(slot) && !self.kernel.hosts[slot.index()].is_frozen() {
            self.app_changing(slot);
            self.kernel.hosts[slot.index()].set_slow_path(SlowPathReason::Frozen, true);
            self.record_fault(slot, NodeFault::Pause, true);
            self.call(slot, Input::Freeze);
            self.app_changed(slot);
        }
    }

    /// Resumes the paused process on a slot. The process immediately sends its blocked packets,
    /// continues its loops and reads its queued input.
    ///
    /// The loops and the listener wake up together and may run in either order. Gossip about
    /// members whose probes failed during the pause is therefore sent either with the acks to
    /// queued pings or after them.
    ///
    /// The gossip handler becomes runnable only when the listener passes it a message. With a
    /// single CPU, it is then behind the loops in the run queue, so the gossip round that was
    /// blocked never carries the refutation.
    pub(crate) fn thaw(&mut self, slot: Slot) {
        let i = slot.index();
        if !self.is_running(slot) || !self.kernel.hosts[i].is_frozen() {
            return;
        }
        self.kernel.hosts[i].set_slow_path(SlowPathReason::Frozen, false);
        self.record_fault(slot, NodeFault::Pause, false);
        self.app_changed(slot);
        self.kernel.release_blocked(slot);
        let mut rng = self.wake_up_rng(slot);
        let loops_first = rng.word() >> 63 == 0;
        if loops_first {
            self.call(slot, Input::Thaw);
        }
        self.read_from_socket(slot);
        let handler_asleep = self.read_inbox(slot, &mut rng);
        let handler_last = self.config(slot).processors == 1;
        if handler_asleep && !handler_last {
            self.wake_handler(slot);
        }
        if !loops_first {
            self.call(slot, Input::Thaw);
        }
        if handler_asleep && handler_last {
            self.wake_handler(slot);
        }
    }

    /// Reads, in order, the input that arrived while a process was paused or slow.
    ///
    /// In memberlist, one goroutine reads packets from the socket and answers pings, and another
    /// handles their gossip (`net.go: packetListen, packetHandler`). The first gossip message wakes
    /// the second goroutine. With a single CPU, it cannot run until the socket is empty; otherwise
    /// it runs after a random number of packets. Until then, acks go out without any refutation
    /// that the gossip would trigger.
    ///
    /// Returns whether the handler has yet to run, in which case the caller must wake it.
    #[must_use]
    fn read_inbox(&mut self, slot: Slot, rng: &mut CounterRng) -> bool {
        let (i, one_cpu) = (slot.index(), self.config(slot).processors == 1);
        let Some(faults) = &mut self.kernel.host_faults[i] else { return false };
        let (slow, inbox) = (faults.service_time > 0, std::mem::take(&mut faults.inbox));
        let mut handler_asleep = !slow && (one_cpu || inbox.len() > 1);
        if handler_asleep && let Some(node) = &mut self.nodes[i] {
            node.set_handler_busy(true);
        }
        for waiting in inbox {
            match waiting {
                InboxItem::Packet(block) => {
                    if !(slow && self.queue_for_service(slot, block)) {
                        self.deliver(slot, block);
                    }
                    let has_gossip = self.nodes[i].as_ref().is_some_and(|n| n.handoff_depth() > 0);
                    let wakes = handler_asleep && has_gossip && !one_cpu;
                    if wakes && rng.below(READS_BEFORE_WAKE_UP) == 0 {
                        handler_asleep = false;
                        self.wake_handler(slot);
                    }
                }
                InboxItem::Connection(id) => {
                    let waited = true;
                    self.connection_step(slot, id, waited);
                }
            }
        }
        handler_asleep
    }

    /// Returns the RNG that decides which of a slot's goroutines wakes up first at the current
    /// time.
    fn wake_up_rng(&self, slot: Slot) -> CounterRng {
        let stream = self.world.rng_keys.stream(u64::from(slot) << 8 | WAKE_UP_STREAM);
        stream.with_counter(self.kernel.now.0)
    }

    /// Wakes the gossip handler goroutine, which drains its queues and keeps up from then on.
    fn wake_handler(&mut self, slot: Slot) {
        if let Some(node) = &mut self.nodes[slot.index()] {
            node.set_handler_busy(false);
        }
        while self.can_drain(slot) {
            self.call(slot, Input::Drain);
        }
    }

    /// Sets the per-message processing time of the process on a slot. 0 means the process is not
    /// slow.
    ///
    /// Messages in progress start over. A process that is no longer slow reads its socket backlog
    /// immediately, or when it resumes if it is paused.
    pub(crate) fn set_service_time(&mut self, slot: Slot, service_time: Nanos) {
        self.exit_idle(slot);
        let i = slot.index();
        let faults = self.kernel.host_faults[i].get_or_insert_default();
        let before = std::mem::replace(&mut faults.service_time, service_time);
        if before == service_time {
            return;
        }
        faults.next_drain = None;
        if service_time == 0 {
            faults.inbox = faults.take_waiting();
        }
        let on = faults.is_slow_or_drifting();
        self.kernel.hosts[i].set_slow_path(SlowPathReason::SlowOrDrifting, on);
        if before == 0 || service_time == 0 {
            self.record_fault(slot, NodeFault::Slow, service_time > 0);
        }
        if service_time > 0 {
            if let Some(node) = &mut self.nodes[i] {
                node.set_handler_busy(true);
            }
            self.begin_reading(slot);
            self.schedule_drain(slot);
        } else {
            self.wake_handler(slot);
            if !self.kernel.hosts[i].is_frozen()
                && self.read_inbox(slot, &mut self.wake_up_rng(slot))
            {
                self.wake_handler(slot);
            }
        }
    }

    /// Steps a slot's wall clock by `by` nanoseconds. memberlist is unaffected because it measures
    /// durations on the monotonic clock, but ring instances that the node considered unhealthy may
    /// become healthy.
    pub(crate) fn jump_wall_clock(&mut self, slot: Slot, by: i64) {
        self.app_changing(slot);
        let mut unhealthy = self.unhealthy_instances(slot);
        let faults = self.kernel.host_faults[slot.index()].get_or_insert_default();
        faults.wall_clock_offset = faults.wall_clock_offset.saturating_add(by);
        let still_unhealthy = self.unhealthy_instances(slot);
        unhealthy.retain(|instance, _| !still_unhealthy.contains_key(instance));
        self.report_unhealthy(slot, unhealthy);
        self.check_quorum(slot, Check::Changed);
        self.app_changed(slot);
    }

    /// Sets the drift rate of a slot's clock, in parts per billion.
    pub(crate) fn set_clock_drift(&mut self, slot: Slot, drift: i64) {
        self.exit_idle(slot);
        self.check_quorum(slot, Check::Elapsed);
        let i = slot.index();
        let now = self.kernel.now;
        let local: Time = super::local_time(&self.kernel, slot);
        let faults = self.kernel.host_faults[i].get_or_insert_default();
        let drifted = faults.clock.is_some_and(|clock| clock.drift != 0);
        // A clock that has ever drifted keeps its offset. Otherwise its deadlines would jump.
        faults.clock =
            (drift != 0 || faults.clock.is_some()).then_some(Clock { began: now, local, drift });
        let on = faults.is_slow_or_drifting();
        self.kernel.hosts[i].set_slow_path(SlowPathReason::SlowOrDrifting, on);
        if drifted != (drift != 0) {
            self.record_fault(slot, NodeFault::Clock, drift != 0);
        }
        self.kernel.hosts[i].scheduled_wake = NEVER;
        self.after_call(slot);
    }
}
