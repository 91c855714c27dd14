//! A gossip pool: SWIM nodes that run on a kernel.
//!
//! [`Pool`] owns the nodes and their views. `outbox::Kernel` owns the layers below them: time, the
//! event queue, the network and the hosts. The event loop pops the next event, calls the affected
//! node and applies the node's effects. Each node has at most one valid wakeup in the queue;
//! superseded wakeups are ignored.
//!
//! A pool knows nothing about the timeline or about programs. It reports what they need as a
//! `Notice`.

/// Borrows the state that the metrics collector may read. This is a macro because the collector is
/// also a field of the pool and is borrowed mutably at the same time.
macro_rules! cluster_ref {
    ($pool:expr) => {
        crate::observe::ClusterRef {
            now: $pool.kernel.now,
            interner: &$pool.world.interner,
            hosts: &$pool.kernel.hosts,
            nodes: &$pool.nodes,
            net: &$pool.kernel.net,
            slot_of: &$pool.slot_of,
            configs: &$pool.configs,
            views: &$pool.views,
        }
    };
}

pub(crate) use cluster_ref;

mod addresses;
pub(crate) mod delegate;
mod fast_path;
mod idle;
mod inspect;
pub(crate) mod outbox;
mod packet;
mod processes;
mod real;
pub(crate) mod start;
mod streams;

use std::{borrow::Cow, collections::VecDeque};

use rustc_hash::FxHashMap;
use wavetank_applications::Config;
use wavetank_protocol::{
    NEVER, Nanos, Time,
    member::{AddressId, AttributesId, MemberId},
    message::{Envelope, Message},
    order::Permutation,
    serf::{
        Status,
        event::MemberEvent,
        payloads::{MessageBodyId, Tags},
    },
    swim::{Env, Event, Input, Node, Source, World},
    time::MILLISECOND,
};

use crate::{
    Slot,
    arena::Block,
    net::DropReason,
    observe::Occurrence,
    outcome::Outcome,
    plan::{EntryIndex, Plan},
    queue::{self, Class, Key},
    views::{NodeView, Views},
    watch::{self, Detail, Watcher, emit},
};

use crate::host::{Clock, InboxItem};
pub use crate::host::{Host, Presence, Traffic};
use addresses::Endpoint;
use delegate::{Delegate, DelegateData};
pub(crate) use delegate::{app, serf};
pub use inspect::ResourceUse;
pub use outbox::LONGEST_DATAGRAM;
use outbox::{
    CONNECTION, EffectKind, Kernel, LOST_AT_SOCKET, LOST_WITHOUT_PROCESS, LogEntry, NodeOutbox,
};
use processes::History;
use real::RealAgents;
pub use real::{Dial, RealChange, RealOutput};

/// Simulated time between view compactions.
const COMPACTION_INTERVAL: Nanos = 100 * MILLISECOND;
/// Number of events between two checks of the memory limit.
const MEMORY_CHECK_INTERVAL: u32 = 32;
/// Timer payload (low half) for the next wakeup of a node and its delegate.
const WAKE: u64 = 0;
/// Timer payload for the next message in a slow node's handoff queues.
const DRAIN: u64 = 1;
/// Timer payload for the first packet in a slow process's socket.
const READ: u64 = 32;
/// Size of a process's socket receive buffer, in bytes (`net_transport.go: udpRecvBufSize`).
const SOCKET_BUFFER: u64 = 2 << 20;

/// Selects simple reference implementations instead of the optimized ones. Both produce the same
/// digest, which tests verify.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReferenceModes {
    /// Gives each node its own member table and disables the idle probe loop optimization.
    pub plain_views: bool,
    /// Keeps all events, including probe timeouts, in a single queue.
    pub plain_queue: bool,
}

/// A memory limit for a run.
#[derive(Clone, Copy, Debug)]
pub struct MemoryLimit {
    /// Returns the run's current memory use, in bytes.
    pub in_use: fn() -> i64,
    /// Maximum memory use, in bytes.
    pub max: i64,
}

/// Something that happened in a pool and that its owner must act on.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Notice {
    /// A timeline event's change has reached all nodes.
    Known(EntryIndex),
    /// A node's join has ended with this number of successful syncs.
    Joined(Slot, u32),
    /// A node refused to merge another node's member list.
    MergeRefused,
    /// A node's leave call has returned.
    LeaveReturned(Slot),
    /// A node has decided to shut down.
    Shutdown(Slot),
    /// A node's Serf emitted a member event. Only reported if [`Pool::reports_events`] is set.
    Member(Slot, MemberEvent, MemberId, AttributesId),
    /// A node's Serf changed a member from alive to leaving or back, which has no member event. Only
    /// reported if [`Pool::reports_events`] is set.
    Intent(Slot, MemberId, Status),
    /// A node received a user event. Only reported if [`Pool::reports_events`] is set.
    UserEvent(Slot, MessageBodyId),
}

/// The reason why [`Pool::run`] returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pause {
    /// The requested time was reached.
    Reached,
    /// The task with this number is due.
    Task(u32),
    /// There are notices.
    Notices,
    /// The run exceeds its memory limit.
    OutOfMemory,
}

/// The payload of the event that interrupts the event loop for notices.
const NOTICES: u64 = u64::MAX;

/// A gossip pool, with its own event queue, network and metrics.
#[derive(Debug)]
pub struct Pool<'p> {
    plan: Cow<'p, Plan>,
    seed: u64,
    pub(crate) kernel: Kernel,
    pub(crate) world: World<DelegateData>,
    pub(crate) configs: Vec<Config>,
    pub(crate) nodes: Vec<Option<Node>>,
    /// Each node's delegate. Empty if the plan has no delegates.
    pub(crate) delegates: Vec<Delegate>,
    /// Time of the next delegate sample.
    next_sample: Time,
    /// Time of the next view compaction.
    next_compaction: Time,
    pub(crate) views: Views,
    /// The slot of each member.
    pub(crate) slot_of: Vec<Slot>,
    /// A permutation sized for the typical member list, reused across nodes.
    permutation_cache: Permutation,
    /// Reusable buffer for a packet's messages. It is moved out while the packet is handled.
    message_buffer: Vec<Message>,
    history: History,
    real: RealAgents,
    /// The tags that a slot's process announces in addition to its group's.
    pub(crate) own_tags: FxHashMap<Slot, Tags>,
    /// The notices that the owner has yet to take.
    pub(crate) notices: VecDeque<Notice>,
    /// Whether Serf's member events and user events become notices.
    pub(crate) reports_events: bool,
    /// The occurrence whose condition ended at this instant, until reachability is recomputed.
    pub(crate) ended_condition: Option<Occurrence>,
    /// `None` means no limit.
    memory_limit: Option<MemoryLimit>,
    /// Whether nodes are audited periodically.
    audits: bool,
    pub(crate) watcher: Watcher<'p>,
}

impl Pool<'_> {
    /// Enables or disables periodic node audits. They are on by default when debug assertions are
    /// enabled.
    pub fn set_audits(&mut self, audits: bool) {
        self.audits = audits;
    }

    /// Sets a memory limit. The run stops early once the run exceeds it.
    pub fn limit_memory(&mut self, limit: MemoryLimit) {
        self.memory_limit = Some(limit);
    }

    /// Returns whether the run has exceeded its memory limit. Once it has, the result stays `true`,
    /// because a timeline action may have been cut short.
    pub fn exceeds_memory(&mut self) -> bool {
        let Some(limit) = &mut self.memory_limit else { return false };
        let is_exceeded = (limit.in_use)() > limit.max;
        if is_exceeded {
            limit.max = i64::MIN;
        }
        is_exceeded
    }

    /// Handles the events before `until`, up to the next one that concerns the pool's owner.
    pub(crate) fn run(&mut self, until: Time) -> Pause {
        let mut unchecked = 0;
        while let Some(event) = self.next_event(until) {
            if event.time >= self.next_sample {
                self.sample_delegates(event.time);
            }
            if event.time >= self.next_compaction {
                self.views.compact(Some(&self.world.interner));
                self.kernel.delegates.compact();
                self.next_compaction = event.time + COMPACTION_INTERVAL;
            }
            self.kernel.now = event.time;
            match event.class {
                Class::Arrival => self.handle_arrival(event.payload),
                Class::Timer => self.handle_timer(event.payload),
                Class::Script if event.payload == NOTICES => return Pause::Notices,
                Class::Script => return Pause::Task(event.payload as u32),
            }
            if self.watcher.wants(Detail::Packets) {
                self.report_log();
            }
            unchecked += 1;
            if unchecked == MEMORY_CHECK_INTERVAL {
                unchecked = 0;
                if self.exceeds_memory() {
                    return Pause::OutOfMemory;
                }
            }
        }
        if self.next_sample < until {
            // There are no more events before `until`, but delegates are sampled at fixed times.
            self.sample_delegates(until - 1);
        }
        self.kernel.now = self.kernel.now.max(until);
        Pause::Reached
    }

    /// Returns a time before which the pool has no event.
    pub fn next_event_time(&self) -> Time {
        let timeout = self.kernel.timeout_fifo.front().map_or(NEVER, |timeout| timeout.0);
        self.kernel.queue.earliest().min(timeout)
    }

    /// Queues a notice. The event loop pauses before it handles another event.
    fn notify(&mut self, notice: Notice) {
        if self.notices.is_empty() {
            let key = Key { time: self.kernel.now, class: Class::Script, source: 0, seq: 0 };
            self.kernel.queue.push(key, NOTICES);
        }
        self.notices.push_back(notice);
    }

    /// Reports the timeline events whose change has just reached all nodes.
    #[inline]
    pub(crate) fn release_waiting_entries(&mut self) {
        while let Some(entry) = self.kernel.metrics.pop_known_entry() {
            self.notify(Notice::Known(entry));
        }
    }

    /// Ends the run and returns the pool's outcome.
    pub(crate) fn into_outcome(mut self) -> Outcome {
        self.finish_delegates();
        let (cluster, digest) = (cluster_ref!(self), &self.kernel.digest);
        self.kernel.metrics.finish(&self.plan, self.seed, digest, &cluster)
    }

    /// Returns the current simulated time.
    pub fn now(&self) -> Time {
        self.kernel.now
    }

    /// Returns the node on a slot, if a process is running there.
    pub fn node(&self, slot: Slot) -> Option<&Node> {
        self.nodes[slot.index()].as_ref()
    }

    /// Returns the total number of queued messages across all nodes, and the number of running
    /// nodes that have not left.
    pub fn queued(&self) -> (u64, u64) {
        self.kernel.metrics.queued()
    }

    /// Records in the outcome that the run is ending early, and why.
    pub fn record_early_end(&mut self, why: String) {
        self.kernel.metrics.record_early_end(why, self.kernel.now);
    }

    /// Returns the current counter values. `partition_deaths` is set only when the run finishes.
    pub fn counts(&self) -> &crate::metrics::Counts {
        &self.kernel.metrics.counts
    }

    /// Returns the number of effects so far.
    pub fn effects(&self) -> u64 {
        self.kernel.digest.effects()
    }

    /// Recomputes reachability between slots after a network or host change. `ended` is the
    /// occurrence whose condition just ended, or that changed settings.
    pub(crate) fn update_reachability(&mut self, ended: Option<Occurrence>) {
        emit!(self, watch::Event::Network(&self.kernel.net));
        // Another condition may have started at the same instant.
        let ended = ended.or(self.ended_condition);
        let cluster = cluster_ref!(self);
        let map = self.kernel.metrics.update_reachability(ended, &cluster);
        let Some(map) = map else { return };
        if self.watcher.wants(Detail::Packets) {
            let (sides, apart) = map.disconnected();
            emit!(self, watch::Event::Reachability { sides: &sides, apart: &apart });
        }
        self.check_wrong_records();
    }

    /// Calls a node that has no delegate and applies the resulting effects.
    fn with_node(
        &mut self,
        slot: Slot,
        act: impl FnOnce(&mut Node, &mut Env<'_, NodeView<'_>, NodeOutbox<'_>>),
    ) {
        self.exit_idle(slot);
        let i = slot.index();
        let Some(node) = &mut self.nodes[i] else { return };
        let now = local_time(&self.kernel, slot);
        let config = &self.configs[self.kernel.hosts[i].hot.config as usize];
        let mut out = NodeOutbox { slot, kernel: &mut self.kernel };
        let mut view = self.views.view(slot);
        let mut env = Env { now, config, world: &mut self.world, view: &mut view, out: &mut out };
        act(node, &mut env);
        self.after_call(slot);
    }

    /// Runs after every node call: schedules the node's next wakeup and handles the events it
    /// emitted.
    #[inline]
    pub(crate) fn after_call(&mut self, slot: Slot) {
        if self.has_long_queues() {
            self.prefetch_next_pointees();
        }
        self.audit_sometimes(slot);
        let i = slot.index();
        let Some(node) = &self.nodes[i] else { return };
        let host = &mut self.kernel.hosts[i];
        let depth = node.queued();
        if depth != host.queue_depth {
            host.queue_depth = depth;
            self.kernel.metrics.levels.queue_changed(slot, self.kernel.now, depth);
            emit!(self, slot, watch::Event::Queue(depth));
        }
        self.schedule_wake(slot);
        if self.kernel.hosts[i].is_slow_or_drifting() {
            self.schedule_drain(slot);
        }
        if !self.kernel.pending_events.is_empty() {
            self.handle_events(slot);
        }
        self.after_delegate_call(slot);
        if self.watcher.wants(Detail::Packets) {
            self.report_log();
        }
        self.free_closed_connections();
        if !self.watcher.wants(Detail::Packets) {
            self.enter_idle(slot);
        }
    }

    /// Handles the events that a node emitted during its call.
    fn handle_events(&mut self, slot: Slot) {
        let mut events = std::mem::take(&mut self.kernel.pending_events);
        for event in events.drain(..) {
            emit!(self, slot, watch::Event::Swim(&event));
            self.handle_event(slot, event);
        }
        // Handling an event may have called another node, whose events were handled at that point.
        if self.kernel.pending_events.is_empty() {
            self.kernel.pending_events = events;
        }
    }

    fn handle_event(&mut self, slot: Slot, event: Event) {
        if let Some((effect, a, b)) = outbox::digest_words(&self.world.interner, event) {
            self.kernel.record_effect(slot, effect, a, b);
        }
        match event {
            Event::LeaveReturned { .. } => self.leave_returned(slot),
            Event::Joined { successes, .. } => self.notify(Notice::Joined(slot, successes)),
            Event::MergeRefused { .. } => self.notify(Notice::MergeRefused),
            _ => {}
        }
        let cluster = cluster_ref!(self);
        self.kernel.metrics.on_event(slot, event, &cluster);
        self.release_waiting_entries();
    }

    fn handle_timer(&mut self, payload: u64) {
        let slot = Slot((payload >> 32) as u32);
        let i = slot.index();
        let timer = payload & 0xffff_ffff;
        if timer == READ {
            self.read_from_socket(slot);
            return;
        }
        if timer == DRAIN {
            let (now, faults) = (self.kernel.now, self.kernel.host_faults[i].as_mut());
            if faults.is_some_and(|f| f.next_drain.take_if(|at| *at == now).is_some()) {
                self.call(slot, Input::Drain);
            }
            return;
        }
        if self.kernel.hosts[i].hot.idle && self.handle_idle_timer(slot) {
            return;
        }
        let now = self.kernel.now;
        let host = &mut self.kernel.hosts[i];
        if host.scheduled_wake != now {
            return;
        }
        host.scheduled_wake = NEVER;
        host.hot.in_timeout_fifo = false;
        let Some(node) = &self.nodes[i] else { return };
        let wake = node.next_wake().min(self.delegate_wake(slot));
        if wake > local_time(&self.kernel, slot) {
            // The deadline has moved since this wakeup was scheduled. `after_call` schedules the
            // new one.
            self.after_call(slot);
            return;
        }
        if self.watcher.wants(Detail::Packets) {
            emit!(self, slot, watch::Event::Woke);
        }
        self.call(slot, Input::Wake);
    }

    fn handle_arrival(&mut self, payload: u64) {
        let endpoint = Endpoint::from_payload(payload);
        let slot = endpoint.slot();
        let low = payload & 0xffff_ffff;
        if low & CONNECTION != 0 {
            let waited = false;
            self.connection_step(slot, (low & !CONNECTION) as u32, waited);
            return;
        }
        let block = block_of(payload);
        let has_address = self.kernel.is_current(endpoint);
        if has_address && self.try_shortcut(slot, block) {
            return;
        }
        let host = &self.kernel.hosts[slot.index()];
        if !host.is_running() || !has_address {
            if self.is_real(slot) {
                return self.deliver_to_real(endpoint, block);
            }
            self.discard_undeliverable(slot, block);
        } else if host.is_frozen() {
            let faults = self.kernel.host_faults[slot.index()].get_or_insert_default();
            faults.inbox.push(InboxItem::Packet(block));
        } else if !(host.is_slow_or_drifting() && self.queue_for_service(slot, block)) {
            self.deliver(slot, block);
        }
    }

    /// Delivers the first packet in a slow process's socket and starts on the next one. Does
    /// nothing if the process is paused or still busy.
    fn read_from_socket(&mut self, slot: Slot) {
        let Some(faults) = &mut self.kernel.host_faults[slot.index()] else { return };
        if self.kernel.hosts[slot.index()].is_frozen() || self.kernel.now < faults.busy_until {
            return;
        }
        let Some(block) = faults.socket.pop_front() else { return };
        faults.waiting_bytes -= u64::from(packet::len(self.kernel.arena.get(block)));
        self.begin_reading(slot);
        self.deliver(slot, block);
    }

    /// Starts a slow process on the first packet in its socket, if any.
    fn begin_reading(&mut self, slot: Slot) {
        let Some(faults) = &mut self.kernel.host_faults[slot.index()] else { return };
        if !faults.socket.is_empty() {
            let at = self.kernel.now + faults.service_time;
            faults.busy_until = at;
            self.kernel.push_timer(slot, at, READ);
        }
    }

    /// Drops a UDP packet that has no process to receive it.
    fn discard_undeliverable(&mut self, slot: Slot, block: Block) {
        let word = self.kernel.arena.get(block)[1];
        self.kernel.record_effect(slot, EffectKind::Lost, word, LOST_WITHOUT_PROCESS);
        self.count_lost(slot, block, None);
        self.kernel.arena.free(block);
    }

    /// Counts a UDP packet that was lost at its destination and notifies the watcher. `why` is
    /// `None` if no process was listening. Duplicates created by the network are not counted.
    fn count_lost(&mut self, slot: Slot, block: Block, why: Option<DropReason>) {
        if self.kernel.arena.is_duplicate(block) {
            return;
        }
        let counts = &mut self.kernel.metrics.counts;
        match why {
            None => counts.packets_unheard += 1,
            Some(_) => counts.packets_lost += 1,
        }
        if self.watcher.wants(Detail::Packets) {
            let mut buffer = Vec::new();
            let (from, packet) = packet::decode(self.kernel.arena.get(block), &mut buffer);
            let event = watch::Event::Lost { to: slot, packet: &packet, why };
            emit!(self, self.kernel.slot_at(from), event);
        }
    }

    fn deliver(&mut self, slot: Slot, block: Block) {
        let mut buffer = std::mem::take(&mut self.message_buffer);
        let words = self.kernel.arena.get(block);
        let (first, second) = (words[0], words[1]);
        let (from, packet) = packet::decode(words, &mut buffer);
        self.kernel.arena.free(block);
        self.kernel.record_effect(slot, EffectKind::Delivered, second, first);
        if self.watcher.wants(Detail::Packets) {
            let event =
                watch::Event::Delivered { from: self.kernel.slot_at(from), packet: &packet };
            emit!(self, slot, event);
            if let Some(why) = self.config(slot).reject_reason(packet.envelope) {
                emit!(self, slot, watch::Event::Unreadable { from: Source::Packet(from), why });
            }
        }
        self.call(slot, Input::Packet { from, packet });
        self.message_buffer = buffer;
    }

    /// Queues a UDP packet in a slow process's socket. Returns `false` if the process is not slow.
    fn queue_for_service(&mut self, slot: Slot, block: Block) -> bool {
        let len = u64::from(packet::len(self.kernel.arena.get(block)));
        let Some(faults) = &mut self.kernel.host_faults[slot.index()] else { return false };
        if faults.service_time == 0 {
            return false;
        }
        if faults.waiting_bytes + len > SOCKET_BUFFER {
            self.kernel.record_effect(slot, EffectKind::Lost, len, LOST_AT_SOCKET);
            self.count_lost(slot, block, Some(DropReason::QueueFull));
            self.kernel.arena.free(block);
            return true;
        }
        faults.waiting_bytes += len;
        faults.socket.push_back(block);
        if faults.socket.len() == 1 {
            self.begin_reading(slot);
        }
        true
    }

    /// Returns whether a node can handle a message from its handoff queues. Messages must wait
    /// while the delegate is blocked.
    fn can_drain(&self, slot: Slot) -> bool {
        let can_drain = |node: &Node| node.handoff_depth() > 0 && !node.is_delegate_blocked();
        self.nodes[slot.index()].as_ref().is_some_and(can_drain)
    }

    fn schedule_drain(&mut self, slot: Slot) {
        let can_drain = self.can_drain(slot) && !self.kernel.hosts[slot.index()].is_frozen();
        let Some(faults) = &mut self.kernel.host_faults[slot.index()] else { return };
        if can_drain && faults.next_drain.is_none() {
            let at = self.kernel.now + faults.service_time.max(1);
            faults.next_drain = Some(at);
            self.kernel.push_timer(slot, at, DRAIN);
        }
    }

    /// Returns a slot's current settings.
    pub fn config(&self, slot: Slot) -> &Config {
        &self.configs[self.kernel.hosts[slot.index()].hot.config as usize]
    }

    /// Returns the label and encryption key for a slot's outgoing traffic.
    fn envelope(&self, slot: Slot) -> Envelope {
        self.config(slot).envelope()
    }

    /// Passes the packets and TCP steps that the kernel has logged to the watcher.
    #[cold]
    pub(crate) fn report_log(&mut self) {
        let mut log = self.kernel.log.take().unwrap_or_default();
        for entry in log.drain(..) {
            match entry {
                LogEntry::Sent((from, to), words, transit) => {
                    let mut buffer = Vec::new();
                    let (_, packet) = packet::decode(&words, &mut buffer);
                    emit!(self, from, watch::Event::Sent { to, packet: &packet, transit });
                    if let Err(why) = transit.delay {
                        let event = watch::Event::Lost { to, packet: &packet, why: Some(why) };
                        emit!(self, from, event);
                    }
                }
                LogEntry::Refused((from, to), words) => {
                    let mut buffer = Vec::new();
                    let (_, packet) = packet::decode(&words, &mut buffer);
                    emit!(self, from, watch::Event::Refused { to, packet: &packet });
                }
                LogEntry::LookupFailed(slot) => emit!(self, slot, watch::Event::LookupFailed),
                LogEntry::Stream((from, to), step) => {
                    emit!(self, from, watch::Event::Stream { to, step });
                }
            }
        }
        self.kernel.log = Some(log);
    }
}

/// Returns the arena block that holds an arrival's packet.
#[inline]
const fn block_of(payload: u64) -> Block {
    Block { offset: payload as u32 }
}

/// Returns the current time on the clock of a slot's process.
#[inline]
pub(crate) fn local_time(kernel: &Kernel, slot: Slot) -> Time {
    if kernel.hosts[slot.index()].is_slow_or_drifting()
        && let Some(clock) = kernel.clock(slot)
    {
        return clock.to_local_time(kernel.now);
    }
    kernel.now
}

impl Kernel {
    /// Returns the clock of a slot's process, if it has ever drifted.
    fn clock(&self, slot: Slot) -> Option<Clock> {
        self.host_faults[slot.index()].as_ref().and_then(|faults| faults.clock)
    }

    /// Returns the true time at which a slot's process clock reads `at`.
    fn true_time(&self, slot: Slot, at: Time) -> Time {
        match self.clock(slot) {
            Some(clock) => clock.to_true_time(at).max(self.now),
            None => at,
        }
    }

    #[inline]
    fn push_timer(&mut self, slot: Slot, at: Time, timer: u64) {
        let key = Key { time: at, class: Class::Timer, source: slot.0, seq: timer as u32 };
        self.queue.push(key, u64::from(slot) << 32 | timer);
    }

    /// Schedules a timeline task. Simultaneous tasks are ordered by rank (0 to 3), then by position
    /// in the timeline, then by task number.
    pub(crate) fn push_task(&mut self, at: Time, task: u32, (rank, place): (u32, u32)) {
        let source = queue::MAX_SOURCES - 4 + rank;
        let key = Key { time: at, class: Class::Script, source, seq: place };
        self.queue.push(key, u64::from(task));
    }
}

/// Returns a slot's address at the start of the run.
pub(crate) const fn initial_address(slot: Slot) -> AddressId {
    AddressId(slot.0)
}
