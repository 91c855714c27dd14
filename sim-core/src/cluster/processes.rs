//! Timeline actions on processes: crash, start, join, leave, pause, slowdown and clock drift.

use wavetank_protocol::{
    Config, NEVER, Nanos, Time,
    belief::{Attributes, AttributesId, MemberId},
    rng::{CounterRng, Rng},
    serf::tags::ROLE_ONLY_PROTOCOL,
    swim::{Input, Node, StreamError},
};

use super::{
    EffectKind, Presence, Simulation, delegate::ApplicationCall, outbox::Kernel, script::Task,
    streams::Flight,
};
use crate::{
    Slot,
    host::{Clock, InboxItem, SlowPathReason},
    observe::{ChangeKind, Occurrence, reachability::accept_each_other},
    plan::{CrashKind, EntryIndex, RestartOptions},
    watch::{NodeFault, Watch},
};

/// Mean number of packets that a resumed process reads before its gossip handler goroutine wakes up
/// on another CPU. In measurements, processes were stopped, sent 22 to 60 pings mixed with 1 to 5
/// times as many gossip packets, and resumed. The means ranged from 14 to 39 (`docs/accuracy.md`).
const READS_BEFORE_WAKE_UP: u32 = 20;
/// RNG stream number for goroutine wakeups. A node's own streams have lower numbers.
const WAKE_UP_STREAM: u64 = 50;

/// Returns a synthetic occurrence for changes made by tests and benchmarks. It is unique per slot
/// and matches no timeline event.
const fn unplanned_occurrence(slot: Slot) -> Occurrence {
    Occurrence { entry: EntryIndex::MAX, nth: slot.0 }
}

impl<W: Watch> Simulation<'_, W> {
    /// Returns whether a process is running on a slot.
    pub(super) fn is_running(&self, slot: Slot) -> bool {
        self.kernel.hosts[slot.index()].is_running()
    }

    /// Returns whether a slot has a running process that has not called leave.
    pub(super) fn is_active(&self, slot: Slot) -> bool {
        self.is_running(slot)
            && !self.delegate_is_leaving(slot)
            && !self.script.departures.contains_key(&slot)
            && !self.node(slot).is_some_and(Node::has_left)
    }

    /// Returns whether a process has ever run on a slot.
    pub(super) fn was_started(&self, slot: Slot) -> bool {
        self.kernel.hosts[slot.index()].presence() != Presence::Absent
    }

    /// Returns whether a slot's first process is still due to start without a timeline event.
    pub(super) fn is_yet_to_start(&self, slot: Slot) -> bool {
        !self.was_started(slot) && !self.plan.cluster.locate(slot).0.stopped
    }

    /// Immediately kills the process on a slot, as a timeline event would. For tests and
    /// benchmarks.
    pub fn crash(&mut self, slot: Slot) {
        self.stop(slot, CrashKind::Process);
        self.begin_change(unplanned_occurrence(slot), slot, ChangeKind::Crashed);
    }

    /// Immediately changes the metadata of the node on a slot, as a timeline event would. For tests
    /// and benchmarks.
    pub fn update_metadata(&mut self, slot: Slot, meta_bytes: u16) {
        self.measure_update(unplanned_occurrence(slot), slot);
        self.update(slot, Some(meta_bytes));
    }

    /// Stops the process on a slot without a graceful leave.
    pub(super) fn stop(&mut self, slot: Slot, kind: CrashKind) {
        let i = slot.index();
        let presence = match kind {
            CrashKind::Process => Presence::Stopped,
            CrashKind::Host => Presence::Silent,
        };
        self.exit_idle(slot);
        self.take_pending_starts(slot);
        if !self.is_running(slot) {
            if self.kernel.hosts[i].presence() == Presence::Stopped {
                self.kernel.hosts[i].set_presence(presence);
            }
            return;
        }
        self.end_unhealthy(slot);
        self.script.last_addresses.insert(slot, self.kernel.hosts[i].address);
        let member = self.kernel.hosts[i].member();
        self.kernel.record_effect(slot, EffectKind::Process, 0, u64::from(member.0));
        let context = event_context!(self, slot);
        self.watch.process(context, member, "stopped");
        self.discard_waiting(slot, kind);
        let cluster = cluster_ref!(self);
        self.kernel.metrics.exclude_from_heals(slot, &cluster);
        let host = &mut self.kernel.hosts[i];
        self.kernel.metrics.levels.queue_changed(slot, self.kernel.now, 0);
        host.queue_depth = 0;
        host.set_presence(presence);
        if host.is_frozen() {
            host.set_slow_path(SlowPathReason::Frozen, false);
            self.script.node_faults.remove(&(slot, NodeFault::Pause));
            self.record_fault(slot, NodeFault::Pause, false);
        }
        let host = &mut self.kernel.hosts[i];
        host.scheduled_wake = NEVER;
        self.stop_delegate(slot);
        self.script.departures.remove(&slot);
        self.with_programs(|programs, hosts| programs.stop(hosts, slot, kind));
        if let Some(node) = self.nodes[i].take() {
            self.script.incarnations.insert(slot, node.incarnation());
            // The next process on the slot announces the same attributes.
            let attributes = self.world.interner.attributes(node.identity().attributes);
            self.script.attributes.insert(slot, attributes);
        }
        for id in self.kernel.connections.dialled_by(slot) {
            if let Some(c) = self.kernel.connections.get(id) {
                c.closed = true;
            }
            self.free_if_closed(id);
        }
        if self.is_gossip_member(slot) {
            let cluster = cluster_ref!(self);
            self.kernel.metrics.stopped(slot, &cluster);
            self.kernel.metrics.keep_active_if_name_shared(slot, &cluster);
            self.views.stop(slot);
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

    /// Restarts the process on a slot and joins it through the slots in `via`, or through other
    /// running nodes if `via` is empty. `together` are all slots that the same event restarts.
    pub(super) fn restart_process(
        &mut self,
        slot: Slot,
        options: RestartOptions,
        via: &[Slot],
        together: &[Slot],
    ) {
        if self.is_running(slot) {
            self.stop(slot, CrashKind::Process);
        }
        let i = slot.index();
        if options.new_address {
            let (old, presence) = (self.kernel.hosts[i].address, self.kernel.hosts[i].presence());
            self.kernel.hosts[i].address = self.kernel.addresses.change_address(old, presence);
            self.views.set_addresses_match_members(false);
        }
        let incarnation = if options.keep_incarnation {
            self.script.incarnations.get(&slot).copied().unwrap_or(1)
        } else {
            1
        };
        if options.new_name {
            self.rename(slot);
        }
        if !options.from_snapshot {
            self.forget_snapshot(slot);
        }
        self.with_programs(|programs, _| programs.prepare(slot, options, together));
        self.start_process(slot, incarnation);
        // A process with a snapshot rejoins the members listed in it, unless `via` is given.
        // Consul and Nomad agents also join the servers, as `retry_join` would.
        if options.from_snapshot
            && via.is_empty()
            && self.delegate_rejoins(slot)
            && self.programs.is_none()
        {
            return;
        }
        if options.new_address {
            // Join after all other tasks at this instant, because the seed nodes may also be
            // getting new addresses.
            let generation = self.kernel.hosts[i].generation;
            self.schedule(
                self.kernel.now,
                Task::JoinAtNewAddress { slot, generation, via: via.to_vec() },
            );
        } else {
            self.join_through(slot, via);
        }
    }

    /// Gives a slot the address at which a process on `from` last stopped, or the initial address of
    /// `from` if none has. A stopped slot that still has the address gets a new one.
    ///
    /// Returns `false` if that would change the address of a running process.
    pub(super) fn take_address(&mut self, slot: Slot, from: Slot) -> bool {
        let Kernel { hosts, addresses, .. } = &mut self.kernel;
        let taken = *self.script.last_addresses.entry(from).or_insert(hosts[from.index()].address);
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
    pub(super) fn return_borrowed_name(&mut self, slot: Slot) {
        let present = self.kernel.hosts[slot.index()].member();
        if self.slot_of[present.index()] != slot
            && let Some(own) = self.slot_of.iter().rposition(|&owner| owner == slot)
        {
            self.set_member(slot, MemberId(own as u32));
        }
    }

    /// Gives the next process on a slot the name of a member.
    pub(super) fn set_member(&mut self, slot: Slot, member: MemberId) {
        let before = std::mem::replace(&mut self.kernel.hosts[slot.index()].hot.member, member);
        self.kernel.metrics.levels.processes.renamed(slot, before, self.kernel.now);
    }

    /// Gives the next process on a slot a new name.
    pub(super) fn rename(&mut self, slot: Slot) {
        self.script.incarnations.remove(&slot);
        let host = &self.kernel.hosts[slot.index()];
        let (before, generation) = (host.member(), host.generation + 1);
        let name = format!("{}-life{generation}", self.plan.cluster.name(slot));
        let member = self.world.interner.add_member(&name);
        self.set_member(slot, member);
        self.world.delegates.app.rename_instance(before, member);
        self.slot_of.push(slot);
        self.views.set_addresses_match_members(false);
    }

    /// Returns the index of the given settings, adding them if they are new.
    pub(super) fn config_index(&mut self, config: Config) -> u16 {
        let known = self.configs.iter().position(|c| *c == config);
        let index = known.unwrap_or_else(|| {
            self.configs.push(config);
            self.configs.len() - 1
        });
        index as u16
    }

    /// Returns the index of a node's settings after a `set-config` event. `new_configs` maps each
    /// of the plan's settings indexes to its replacement.
    ///
    /// A key rotation changes a node's keyring, so its settings no longer match any in the plan.
    /// Such a node gets the replacement for its pre-rotation settings, and keeps its keyring unless
    /// the event changes it.
    pub(super) fn changed_config(&mut self, config: u16, new_configs: &[u16]) -> u16 {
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
    pub(super) fn configure(&mut self, slot: Slot, config: u16, live: bool) {
        // This must come first, because an idle node's cached state depends on the old settings.
        self.exit_idle(slot);
        let old = std::mem::replace(&mut self.kernel.hosts[slot.index()].hot.config, config);
        if !live || old == config {
            return;
        }
        let old = self.configs[old as usize].clone();
        self.call_application(slot, ApplicationCall::Reconfigured(&old));
    }

    /// Joins the process on a slot through the slots in `via`. If `via` is empty, uses the
    /// delegate's choice or other running nodes.
    pub(super) fn join_through(&mut self, slot: Slot, via: &[Slot]) {
        let join_addresses = if via.is_empty() { self.delegate_join_addresses(slot) } else { None };
        let addresses = join_addresses.unwrap_or_else(|| {
            let chosen: Vec<Slot> = if via.is_empty() {
                self.default_peers(slot)
            } else {
                via.iter().copied().filter(|&s| s != slot).collect()
            };
            chosen.iter().map(|&peer| self.kernel.hosts[peer.index()].address).collect()
        });
        if !addresses.is_empty() {
            if W::DETAILED {
                let context = event_context!(self, slot);
                self.watch.join_called(context, &addresses);
            }
            self.call_application(slot, ApplicationCall::Join(&addresses));
        }
    }

    /// Returns the default seed nodes for a join: the first three other running slots, preferring
    /// those that can introduce new members. A slot cannot do that if it starts or joins at the
    /// same time, is paused or unreachable, uses a different label or key, or is already in the
    /// member list.
    ///
    /// In a cluster with servers, the seeds are the other running servers, if there are any.
    fn default_peers(&mut self, slot: Slot) -> Vec<Slot> {
        let servers = self.programs().into_iter().flat_map(super::Programs::servers);
        let servers: Vec<Slot> = servers.filter(|&s| s != slot && self.is_running(s)).collect();
        if !servers.is_empty() {
            return servers;
        }
        let slots = self.kernel.hosts.len() as u32;
        let first = self.script.first_not_starting_with(slot, slots);
        let Kernel { net, hosts, .. } = &self.kernel;
        let me = hosts[slot.index()].member();
        let is_member = |member: MemberId| {
            let belief = self.belief(slot, member).filter(|_| member != me);
            belief.is_some_and(|belief| !belief.status.is_dead_or_left())
        };
        let is_useful_seed = |&other: &Slot| {
            let host = &hosts[other.index()];
            self.script.start_requested_at.get(&other) != self.script.start_requested_at.get(&slot)
                && !is_member(host.member())
                && !host.is_frozen()
                && net.can_exchange(slot, other)
                && net.can_stream(slot, other)
                && accept_each_other(self.config(slot), self.config(other))
        };
        let others = |from| (from..slots).map(Slot).filter(|&s| s != slot && self.is_running(s));
        let peers: Vec<Slot> = others(first).filter(is_useful_seed).take(3).collect();
        if peers.is_empty() { others(0).take(3).collect() } else { peers }
    }

    /// Makes a running node leave. Its process stops `stop_after` after the leave call returns.
    pub(super) fn leave(
        &mut self,
        occurrence: Occurrence,
        slot: Slot,
        timeout: Nanos,
        stop_after: Nanos,
    ) {
        if !self.is_gossip_member(slot) {
            self.stop_later(slot, stop_after);
            return;
        }
        // A second leave call is rejected, and the first one continues.
        if !self.is_active(slot) {
            return;
        }
        if self.with_programs(|programs, hosts| programs.leave(hosts, slot)) == Some(true) {
            self.script.departures.insert(slot, (occurrence, stop_after));
            if timeout > 0 {
                self.stop_later(slot, timeout);
            }
        } else {
            self.leave_pool(occurrence, slot, timeout, stop_after);
        }
    }

    /// Makes a gossip member leave its pool.
    pub(super) fn leave_pool(
        &mut self,
        occurrence: Occurrence,
        slot: Slot,
        timeout: Nanos,
        stop_after: Nanos,
    ) {
        self.end_unhealthy(slot);
        self.begin_change(occurrence, slot, ChangeKind::Left);
        let cluster = cluster_ref!(self);
        self.kernel.metrics.exclude_from_heals(slot, &cluster);
        self.kernel.metrics.left(slot, &cluster);
        self.kernel.metrics.keep_active_if_name_shared(slot, &cluster);
        self.script.leaving.insert(slot, (self.kernel.now, stop_after));
        self.watch.leave_called(event_context!(self, slot));
        self.call_application(slot, ApplicationCall::Leave(timeout));
    }

    /// Handles the return of a node's leave call.
    pub(super) fn leave_returned(&mut self, slot: Slot) {
        if let Some((since, stop_after)) = self.script.leaving.remove(&slot) {
            let member = self.kernel.hosts[slot.index()].member();
            self.kernel.metrics.leave_ended(slot, member, Some(self.kernel.now - since));
            if !self.program_left_pool(slot) {
                self.stop_later(slot, stop_after);
            }
        }
    }

    /// Stops the current process on a slot after a delay.
    pub(super) fn stop_later(&mut self, slot: Slot, after: Nanos) {
        let generation = self.kernel.hosts[slot.index()].generation;
        self.schedule(self.kernel.now + after, Task::Stop { slot, generation });
    }

    /// Gives a node new metadata. Without `meta_bytes`, the size stays the same if the node
    /// already has metadata.
    pub(super) fn update(&mut self, slot: Slot, meta_bytes: Option<u16>) {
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
        if self.programs().is_some_and(|programs| programs.tags(slot).is_some()) {
            // A server keeps the tags by which other agents recognize it.
            let mut tags = self.with_program_tags(slot, self.payloads().tags(old.meta).to_vec());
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
    pub(super) fn announce(&mut self, slot: Slot, attributes: Attributes) {
        self.script.attributes.insert(slot, attributes);
        let id = self.world.interner.intern_attributes(attributes);
        self.call_application(slot, ApplicationCall::Update(id));
        self.report_attributes(slot, id);
    }

    /// Notifies watchers that the attributes of the process on a slot have changed.
    pub(super) fn report_attributes(&mut self, slot: Slot, attributes: AttributesId) {
        let context = event_context!(self, slot);
        let config = &self.configs[usize::from(self.kernel.hosts[slot.index()].config())];
        self.watch.process_info(context, attributes, config);
    }

    /// Records the start or end of a node fault.
    fn record_fault(&mut self, slot: Slot, fault: NodeFault, begins: bool) {
        let now = self.kernel.now;
        self.kernel.metrics.faults.set(slot, now, begins);
        self.watch.node_fault(event_context!(self, slot), fault, begins);
    }

    /// Starts measuring the dissemination of a node's new attributes, before the node announces
    /// them. Does nothing if the node has left.
    pub(super) fn measure_update(&mut self, occurrence: Occurrence, slot: Slot) {
        if let Some(node) = self.node(slot).filter(|node| !node.has_left()) {
            let incarnation = node.incarnation() + 1;
            let kind = ChangeKind::Alive { incarnation, address: None };
            self.begin_change(occurrence, slot, kind);
        }
    }

    /// Starts measuring the dissemination of a node's start. The update has reached another node
    /// once that node sees this one as alive at its current address.
    pub(super) fn measure_start(&mut self, occurrence: Occurrence, slot: Slot) {
        let address = Some(self.kernel.hosts[slot.index()].address);
        self.begin_change(occurrence, slot, ChangeKind::Alive { incarnation: 1, address });
    }

    /// Pauses the process on a slot.
    pub(super) fn freeze(&mut self, slot: Slot) {
        if self.is_running(slot) && !self.kernel.hosts[slot.index()].is_frozen() {
            self.kernel.hosts[slot.index()].set_slow_path(SlowPathReason::Frozen, true);
            self.record_fault(slot, NodeFault::Pause, true);
            self.call(slot, Input::Freeze);
            self.with_programs(|programs, hosts| programs.set_paused(hosts, slot, true));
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
    pub(super) fn thaw(&mut self, slot: Slot) {
        let i = slot.index();
        if !self.is_running(slot) || !self.kernel.hosts[i].is_frozen() {
            return;
        }
        self.kernel.hosts[i].set_slow_path(SlowPathReason::Frozen, false);
        self.record_fault(slot, NodeFault::Pause, false);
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
        self.with_programs(|programs, hosts| programs.set_paused(hosts, slot, false));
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
    pub(super) fn set_service_time(&mut self, slot: Slot, service_time: Nanos) {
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
    pub(super) fn jump_wall_clock(&mut self, slot: Slot, by: i64) {
        let mut unhealthy = self.unhealthy_instances(slot);
        let faults = self.kernel.host_faults[slot.index()].get_or_insert_default();
        faults.wall_clock_offset = faults.wall_clock_offset.saturating_add(by);
        let still_unhealthy = self.unhealthy_instances(slot);
        unhealthy.retain(|instance, _| !still_unhealthy.contains_key(instance));
        self.report_unhealthy(slot, unhealthy);
    }

    /// Sets the drift rate of a slot's clock, in parts per billion.
    pub(super) fn set_clock_drift(&mut self, slot: Slot, drift: i64) {
        self.exit_idle(slot);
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
