//! A single SWIM node: memberlist's state machine (`state.go`, `net.go`) without goroutines.
//!
//! A node is driven by [`Input`] values and application calls, and it writes its output to an
//! [`Outbox`] in order. Each memberlist goroutine (memberlist 2.5) becomes a small state machine:
//! the probe loop in `probe`, the gossip loop in `gossip`, push/pull sync and join in `push_pull`,
//! message handlers in `handlers`, and application calls in `lifecycle`.
//!
//! All times use the node's local clock. After each call, [`Node::next_wake`] returns the time at
//! which to wake the node. Early or duplicate wakeups are harmless.

mod audit;
mod gossip;
mod handlers;
mod idle_probe;
mod interface;
mod lifecycle;
mod live;
mod non_alive;
mod probe;
mod push_pull;
mod timeouts;

use std::collections::VecDeque;

use crate::{
    config::Config,
    formulas,
    member::{AddressId, AttributesId, Interner, MemberId, MemberStateId, Status},
    message::{Message, MessageKind, Packet, Primary},
    order::MemberOrder,
    prefetch::{prefetch, prefetch_end},
    queue::{BroadcastName, BroadcastQueue, Notify},
    rng::{CounterRng, RngKeys},
    sizes::{SharedDelegateData, Sizes},
    time::{NEVER, Time},
    view::View,
};

pub(crate) use audit::ensure;
use gossip::Gossip;
pub use handlers::is_redundant;
pub use idle_probe::IdleProbe;
pub use interface::{
    DelegateBudget, DialPurpose, Event, Includes, Input, JoinInitiator, Outbox, Refusal, Source,
    StreamAction, StreamError, StreamEvent, StreamKind, StreamMessage, UserState, Via,
};
use lifecycle::PendingCalls;
pub use lifecycle::{ConvergedStart, ProcessStart};
use non_alive::{MemberFilter, NonAliveMembers};
pub use probe::ProbeEnd;
use probe::{Probe, RelayedPing};
use push_pull::{Join, PushPull};
use timeouts::Timeouts;

/// State shared by all nodes. A simulation has one `World`.
#[derive(Debug)]
pub struct World<D: SharedDelegateData = ()> {
    /// Interned members, attributes and member states.
    pub interner: Interner,
    /// The wire length calculator.
    pub sizes: Sizes<D>,
    /// The keys for the counter-based random streams.
    pub rng_keys: RngKeys,
    /// Data shared by the delegates of all nodes.
    pub delegates: D,
    /// Precomputed suspicion timeouts.
    timeouts: Timeouts,
    /// Reusable buffers. Their contents are unspecified between calls.
    scratch: Scratch,
}

#[derive(Debug, Default)]
struct Scratch {
    messages: Vec<Message>,
    held: Vec<Option<MemberStateId>>,
    news: Vec<Message>,
    selected: Vec<MemberId>,
    shuffle: Vec<MemberId>,
    differences: Vec<(MemberId, MemberStateId)>,
}

impl<D: SharedDelegateData> World<D> {
    /// Creates a world for the members in `interner`, with no measured lengths or delegate data.
    pub fn new(interner: Interner, rng_keys: RngKeys) -> Self {
        Self {
            interner,
            sizes: Sizes::default(),
            rng_keys,
            delegates: D::default(),
            timeouts: Timeouts::default(),
            scratch: Scratch::default(),
        }
    }
}

/// The context passed to a node with each call.
#[derive(Debug)]
pub struct Env<'a, V, O: Outbox> {
    /// The current time on the node's local clock.
    pub now: Time,
    /// The node's settings.
    pub config: &'a Config,
    /// State shared by all nodes.
    pub world: &'a mut World<O::SharedData>,
    /// The node's view of the cluster.
    pub view: &'a mut V,
    /// The outbox that receives the node's output.
    pub out: &'a mut O,
}

/// A node's identity.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Identity {
    /// The node's own member ID.
    pub me: MemberId,
    /// The node's address and metadata.
    pub attributes: AttributesId,
    /// The ID of the node's random streams. It is unique per process and changes on restart.
    pub rng_stream: u32,
}

/// The purpose of a node's random stream.
#[derive(Clone, Copy)]
enum RngPurpose {
    /// The order of the member list.
    Order = 0,
    /// The selection of gossip targets, push/pull peers and indirect probe intermediaries.
    Select = 1,
    /// The time of each ticker's first tick.
    Phase = 2,
    /// The order of a gossip tick and another timer that is due at the same time.
    Race = 3,
}

/// A SWIM node.
///
/// The fields used for gossip are grouped at the end, so handling a gossip message touches few
/// cache lines. The `Default` value is not a usable node; it only supplies field values for
/// `blank`.
#[derive(Clone, Debug, Default)]
#[repr(C, align(64))]
pub struct Node {
    non_alive: NonAliveMembers,
    push_pull: PushPull,
    probe: Probe,
    incarnation: u32,
    sequence: u32,
    health_score: u32,
    /// Position in the member list of the next member to probe.
    cursor: u32,
    /// The token of the most recent outgoing TCP connection.
    last_token: u32,
    /// Random numbers drawn so far for [`RngPurpose::Order`].
    order_draws: u32,
    relayed_pings: VecDeque<RelayedPing>,
    gossip: Gossip,
    joins: Vec<Join>,
    pending_calls: PendingCalls,
    handoff: Option<Box<Handoff>>,
    /// The total length in bytes of all records, as encoded in a push/pull sync.
    state_bytes: u64,

    next_wake: Time,
    /// The earliest deadline, excluding probing and gossip.
    next_other_timer: Time,
    next_gossip_tick: Time,
    /// The earliest deadline, excluding gossip.
    next_non_gossip_timer: Time,
    /// The time of the first gossip tick, which may be in the future.
    first_gossip_tick: Time,
    next_probe_tick: Time,
    identity: Identity,
    /// Random numbers drawn so far for [`RngPurpose::Select`].
    select_draws: u32,
    /// The members that may be suspect, dead or left. Avoids most lookups in `non_alive`.
    non_alive_filter: MemberFilter,
    /// The application has called `leave`.
    has_left: bool,
    is_frozen: bool,
    /// Messages wait in the handoff queues until [`Input::Drain`].
    is_handler_busy: bool,
    /// Messages wait in the handoff queues because the delegate is blocked.
    is_delegate_blocked: bool,
    /// An application call is waiting for its broadcast, or a gossip tick is unfinished.
    has_unfinished_work: bool,
    /// `next_other_timer` may be stale.
    timers_dirty: bool,
    address: AddressId,
    queue: BroadcastQueue,
    order: MemberOrder,
}

/// Number of cache lines at the end of a node that gossip touches.
const GOSSIP_LINES: usize = 4;

/// The two handoff queues, newest message last (memberlist 11.2).
#[derive(Clone, Debug, Default)]
struct Handoff {
    /// Alive messages.
    high: Vec<Message>,
    /// All other messages.
    low: Vec<Message>,
}

impl Node {
    /// Creates a node with no records or timers.
    pub(crate) fn blank(identity: Identity) -> Self {
        Self {
            identity,
            next_wake: NEVER,
            next_other_timer: NEVER,
            next_non_gossip_timer: NEVER,
            next_gossip_tick: NEVER,
            next_probe_tick: NEVER,
            timers_dirty: true,
            ..Self::default()
        }
    }

    /// Handles an input. Invalid or unexpected inputs are ignored.
    pub fn handle<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>, input: Input<'_>) {
        match input {
            // While broadcasts are queued, most wakeups are only for a gossip tick.
            Input::Wake
                if env.now < self.next_non_gossip_timer
                    && !self.has_unfinished_work
                    && !self.is_frozen =>
            {
                if self.next_gossip_tick <= env.now {
                    self.gossip_tick(env);
                }
                self.arm_gossip(env);
                self.next_wake = self.next_non_gossip_timer.min(self.next_gossip_tick);
                return;
            }
            Input::Wake => {
                let others_due = self.next_other_timer <= env.now;
                self.wake(env);
                if !others_due {
                    self.update_timers_fast(env, true);
                    return;
                }
            }
            Input::Packet { from, packet } => {
                self.handle_packet(env, from, packet);
                let keeps_probe = matches!(packet.primary, Primary::None | Primary::Ping { .. });
                self.update_timers_fast(env, !keeps_probe);
                return;
            }
            Input::Stream(event) => self.handle_stream(env, event),
            Input::Drain => self.drain_one(env),
            Input::Freeze => self.is_frozen = true,
            Input::Thaw => self.thaw(env),
        }
        self.update_timers(env);
    }

    /// Prefetches the fields of `nodes[index]` that gossip uses.
    #[inline]
    pub fn prefetch(nodes: &[Option<Self>], index: usize) {
        prefetch_end(nodes, index, GOSSIP_LINES);
    }

    /// Prefetches the fields of `nodes[index]` that [`Self::ignores_accuser`] reads, except for the
    /// member's record.
    #[inline]
    pub fn prefetch_for_accusation(nodes: &[Option<Self>], index: usize) {
        prefetch(nodes, index, 1);
        prefetch_end(nodes, index, 1);
    }

    /// Returns the time at which to wake the node, on its local clock.
    #[inline]
    pub fn next_wake(&self) -> Time {
        self.next_wake
    }

    /// Returns whether the next wakeup is for a direct ack timeout. The ack usually arrives first.
    #[inline]
    pub fn next_wake_is_ack_timeout(&self) -> bool {
        self.next_wake == self.probe.direct_timeout()
    }

    /// Returns the node's identity.
    pub fn identity(&self) -> Identity {
        self.identity
    }

    /// Returns the node's incarnation number.
    pub fn incarnation(&self) -> u32 {
        self.incarnation
    }

    /// Returns the node's health score, where 0 is healthy (`GetHealthScore`).
    pub fn health(&self) -> u32 {
        self.health_score
    }

    /// Returns the number of queued membership broadcasts.
    #[inline]
    pub fn queued(&self) -> u32 {
        self.queue.len()
    }

    /// Returns the broadcast queue, for tests and traces.
    pub fn queue(&self) -> &BroadcastQueue {
        &self.queue
    }

    /// Returns the number of known members, including this node and members that died or left
    /// (`estNumNodes`).
    pub fn known(&self) -> u32 {
        self.order.len()
    }

    /// Returns the number of alive or suspect members, including this node (`NumMembers`).
    pub fn alive_or_suspect(&self) -> u32 {
        self.order.len() - self.non_alive.dead_or_left()
    }

    /// Returns whether the application has called `leave`.
    pub fn has_left(&self) -> bool {
        self.has_left
    }

    /// Returns the number of active suspicions.
    pub fn suspected(&self) -> usize {
        self.non_alive.suspects() as usize
    }

    /// Returns the number of messages in the handoff queues.
    pub fn handoff_depth(&self) -> usize {
        self.handoff.as_ref().map_or(0, |h| h.high.len() + h.low.len())
    }

    /// Returns the messages in the handoff queues.
    pub fn waiting_messages(&self) -> impl Iterator<Item = Message> + '_ {
        self.handoff.iter().flat_map(|h| h.high.iter().chain(&h.low).copied())
    }

    /// Sets whether messages wait for [`Input::Drain`] instead of being handled immediately.
    pub fn set_handler_busy(&mut self, busy: bool) {
        self.is_handler_busy = busy;
    }

    /// Returns whether messages wait for [`Input::Drain`] because the process is slow.
    pub fn is_handler_busy(&self) -> bool {
        self.is_handler_busy
    }

    /// Sets whether the delegate is blocked. While it is, all messages wait in the handoff queues.
    pub(crate) fn set_delegate_blocked(&mut self, blocked: bool) {
        self.is_delegate_blocked = blocked;
    }

    /// Returns whether messages wait because the delegate is blocked.
    pub fn is_delegate_blocked(&self) -> bool {
        self.is_delegate_blocked
    }

    /// Updates the gossip deadline and, if `probe_changed`, the probe deadline. Recomputes the
    /// other deadlines only if they may have changed.
    #[inline]
    fn update_timers_fast<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        probe_changed: bool,
    ) {
        if self.timers_dirty || self.has_unfinished_work || self.is_frozen {
            self.update_timers(env);
            return;
        }
        self.arm_gossip(env);
        if probe_changed {
            self.find_next_wake();
        } else {
            self.next_wake = self.next_non_gossip_timer.min(self.next_gossip_tick);
        }
    }

    /// Computes the next wakeup from `next_other_timer` and the probe and gossip deadlines.
    #[inline]
    fn find_next_wake(&mut self) {
        self.next_non_gossip_timer =
            self.next_other_timer.min(self.next_probe_tick).min(self.probe.next_timer());
        self.next_wake = self.next_non_gossip_timer.min(self.next_gossip_tick);
    }

    /// Runs at the end of every call into the node. Completes application calls whose broadcast has
    /// finished, schedules the gossip tick and computes the next deadline.
    fn update_timers<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        if self.pending_calls.any() {
            self.finish_pending_calls(env);
        }
        self.arm_gossip(env);
        self.next_other_timer = self.other_timers().fold(NEVER, Time::min);
        self.find_next_wake();
        self.has_unfinished_work = self.pending_calls.any() || self.gossip.is_unfinished();
        self.timers_dirty = false;
    }

    /// Returns all deadlines except those for probing and gossip.
    #[inline]
    fn other_timers(&self) -> impl Iterator<Item = Time> {
        let relay = self.relayed_pings.front().map_or(NEVER, |relay| relay.deadline);
        let (calls, exchange) = (self.pending_calls.deadline(), self.push_pull.deadline());
        let joins = self.joins.iter().map(Join::deadline);
        [relay, calls, exchange, self.non_alive.next_deadline()].into_iter().chain(joins)
    }

    /// Handles all due timers in the order that memberlist's goroutines most likely run: probe
    /// tick, gossip tick, probe expiry, direct ack timeout, indirect pings, suspicions, push/pull
    /// (memberlist 3.8). `overtakes_gossip` decides whether the gossip tick is deferred.
    fn wake<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        let now = env.now;
        if self.next_probe_tick <= now {
            self.probe_tick(env);
        }
        if self.next_other_timer <= now {
            self.non_alive.advance_horizon(&env.world.timeouts, now);
        }
        let overtakes = self.overtakes_gossip(env);
        if self.next_gossip_tick <= now && !overtakes {
            self.gossip_tick(env);
        }
        if self.probe.next_timer() <= now {
            self.on_probe_timer(env);
        }
        if self.next_other_timer > now && !self.timers_dirty {
            if overtakes {
                self.late_gossip_tick(env);
            }
            return;
        }
        self.expire_relayed_pings(env);
        self.prefetch_expiries(env);
        while self.non_alive.next_deadline() <= now {
            self.expire_suspicion(env);
        }
        if overtakes {
            self.late_gossip_tick(env);
        }
        if self.push_pull.deadline() <= now {
            self.on_push_pull_timer(env);
        }
        if !self.joins.is_empty() {
            self.expire_joins(env);
        }
    }

    /// Resumes the node and its blocked sends.
    fn thaw<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        self.is_frozen = false;
        self.probe_thaw(env);
        self.gossip_thaw(env);
        self.push_pull_thaw(env);
    }

    /// Handles a packet. Probe messages are handled immediately, and other messages in handoff
    /// queue order (`net.go: ingestPacket, handleCommand, packetHandler`; memberlist 11.1).
    fn handle_packet<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        from: AddressId,
        packet: Packet<'_>,
    ) {
        if !env.config.accepts(packet.envelope) {
            return;
        }
        match packet.primary {
            Primary::None => {}
            Primary::Ping { seq, target, reply_to } => {
                self.handle_ping(env, seq, target, reply_to, from);
            }
            Primary::IndirectPing { .. } => self.handle_indirect_ping(env, packet.primary),
            Primary::Ack { seq, .. } => self.handle_ack(env, seq),
            Primary::Nack { seq } => self.handle_nack(seq),
        }
        if packet.messages.is_empty() {
            return;
        }
        if self.is_handler_busy || self.is_delegate_blocked {
            self.hand_off(env, from, packet.messages);
            return;
        }
        // The handler runs after the listener has queued the whole packet, so it handles alive
        // messages first and drains each queue in LIFO order (memberlist 11.2, S12). A full queue
        // drops further messages.
        let depth = env.config.handoff_queue_depth as usize;
        if packet.messages.len() > depth {
            self.hand_off(env, from, packet.messages);
            while self.handoff_depth() > 0 {
                self.drain_one(env);
            }
            return;
        }
        match packet.messages {
            &[message] => self.handle_message(env, message),
            messages => self.handle_messages(env, messages),
        }
    }

    /// Adds messages to the handoff queues, dropping any that do not fit.
    fn hand_off<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        from: AddressId,
        messages: &[Message],
    ) {
        let depth = env.config.handoff_queue_depth as usize;
        let handoff = self.handoff.get_or_insert_default();
        for &message in messages {
            let alive = message.kind() == MessageKind::Alive;
            let queue = if alive { &mut handoff.high } else { &mut handoff.low };
            if queue.len() >= depth {
                env.out.emit(Event::HandoffDropped { message, from });
            } else {
                queue.push(message);
            }
        }
    }

    /// Handles the next message in the handoff queues.
    fn drain_one<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        let next = self.handoff.as_mut().and_then(|h| h.high.pop().or_else(|| h.low.pop()));
        if let Some(message) = next {
            self.handle_message(env, message);
        }
    }

    /// Returns the node's random generator for `purpose`, positioned at its next draw.
    fn rng<V, O: Outbox>(&self, env: &Env<'_, V, O>, purpose: RngPurpose) -> CounterRng {
        let drawn = match purpose {
            RngPurpose::Order => self.order_draws,
            RngPurpose::Select => self.select_draws,
            RngPurpose::Phase => 0,
            RngPurpose::Race => self.sequence,
        };
        let stream = u64::from(self.identity.rng_stream) << 8 | purpose as u64;
        env.world.rng_keys.stream(stream).with_counter(u64::from(drawn))
    }

    fn me(&self) -> MemberId {
        self.identity.me
    }

    fn next_sequence(&mut self) -> u32 {
        self.sequence = self.sequence.wrapping_add(1);
        self.sequence
    }

    /// Allocates a nonzero token for an outgoing TCP connection.
    fn next_token(&mut self) -> u32 {
        self.last_token = self.last_token.wrapping_add(1).max(1);
        self.last_token
    }

    fn status(&self, member: MemberId) -> Status {
        if self.non_alive_filter.may_have(member) {
            self.non_alive.status(member)
        } else {
            Status::Alive
        }
    }

    /// Queues a broadcast.
    fn broadcast<V, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        name: BroadcastName,
        message: Message,
        notify: Notify,
    ) {
        let len = env.world.sizes.message(&env.world.interner, message);
        self.queue.push(name, message, len, notify, env.config.quirks.queue_id_reset);
        for _ in 0..self.queue.take_replaced() {
            env.out.emit(Event::Replaced);
        }
    }

    /// Changes the health score.
    fn apply_health<V, O: Outbox>(&mut self, env: &mut Env<'_, V, O>, delta: i32) {
        let new = formulas::awareness_after(self.health_score, delta, env.config.worst_health());
        if new != self.health_score {
            env.out.emit(Event::Health { old: self.health_score, new });
            self.health_score = new;
        }
    }
}
