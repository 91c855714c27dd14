//! One SWIM node: memberlist's state machine (`state.go`, `net.go`), without its goroutines.
//!
//! Whatever happens to a node is an [`Input`] or a call of its application. What the node does goes
//! to an [`Outbox`], in order. Each of the original's goroutines (memberlist 2.5) is a small state
//! here: the probe loop in `probe`, the gossip loop in `gossip`, push/pull and join in `push_pull`,
//! the handlers in `handlers`, the application's calls in `lifecycle`.
//!
//! All times are by the node's own clock. After each call, [`Node::next_wake`] says when to wake
//! the node; to wake it early or twice is harmless.

mod audit;
mod gossip;
mod handlers;
mod idle_probe;
mod interface;
mod lifecycle;
mod non_alive;
mod probe;
mod push_pull;
mod timeouts;

use std::collections::VecDeque;

use crate::{
    belief::{AddressId, AttributesId, BeliefId, Interner, MemberId, Status},
    config::Config,
    formulas,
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
    DelegateBudget, DialPurpose, Event, Includes, Input, JoinInitiator, Outbox, Source,
    StreamAction, StreamError, StreamEvent, StreamKind, StreamMessage, UserState, Via,
};
use lifecycle::PendingCalls;
pub use lifecycle::{ConvergedStart, ProcessStart};
use non_alive::{MemberFilter, NonAliveMembers};
pub use probe::ProbeEnd;
use probe::{Probe, RelayedPing};
use push_pull::{Join, PushPull};
use timeouts::Timeouts;

/// What all nodes in a program share: a simulation has one `World`.
#[derive(Debug)]
pub struct World<D: SharedDelegateData = ()> {
    /// Members, attributes, beliefs.
    pub interner: Interner,
    /// Lengths on the wire.
    pub sizes: Sizes<D>,
    /// Keys of the counter-based streams.
    pub rng_keys: RngKeys,
    /// What the delegates of all nodes share.
    pub delegates: D,
    /// The time-outs of suspicions.
    timeouts: Timeouts,
    /// Buffers that are reused; each call leaves them in any state.
    scratch: Scratch,
}

#[derive(Debug, Default)]
struct Scratch {
    messages: Vec<Message>,
    news: Vec<Message>,
    selected: Vec<MemberId>,
    shuffle: Vec<MemberId>,
    differences: Vec<(MemberId, BeliefId)>,
}

impl<D: SharedDelegateData> World<D> {
    /// A world with these members, in which no length was measured and no delegate has data.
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

/// The context of a call to a node.
#[derive(Debug)]
pub struct Env<'a, V, O: Outbox> {
    /// The time by the node's own clock.
    pub now: Time,
    /// Its settings.
    pub config: &'a Config,
    /// What all nodes share.
    pub world: &'a mut World<O::SharedData>,
    /// Its beliefs about all members.
    pub view: &'a mut V,
    /// The outbox that takes what it does.
    pub out: &'a mut O,
}

/// Who a node is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Identity {
    /// The node as a member.
    pub me: MemberId,
    /// Its address and metadata.
    pub attributes: AttributesId,
    /// The number of its random streams; no other process has it, nor this one after a restart.
    pub rng_stream: u32,
}

/// What a node draws random numbers for.
#[derive(Clone, Copy)]
enum RngPurpose {
    /// The order of the member list.
    Order = 0,
    /// Targets of gossip and push/pull, and relays.
    Select = 1,
    /// When tickers first tick.
    Phase = 2,
    /// Whether another timer fires before a gossip tick of the same time.
    Race = 3,
}

/// A SWIM node. The fields that gossip needs are together at the end, so that handling a gossiped
/// message touches few cache lines. The default is no usable node: it only fills the fields of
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
    /// The token of the last stream that it dialled.
    last_token: u32,
    /// Random numbers drawn so far for [`RngPurpose::Order`].
    order_draws: u32,
    relayed_pings: VecDeque<RelayedPing>,
    gossip: Gossip,
    joins: Vec<Join>,
    pending_calls: PendingCalls,
    handoff: Option<Box<Handoff>>,
    /// Length of all records as a push/pull encodes them, in bytes.
    state_bytes: u64,

    next_wake: Time,
    /// The earliest deadline, without those of probing and gossip.
    next_other_timer: Time,
    next_gossip_tick: Time,
    /// The earliest deadline, without that of gossip.
    next_non_gossip_timer: Time,
    /// The gossip ticker's first tick, which may be yet to come.
    first_gossip_tick: Time,
    next_probe_tick: Time,
    identity: Identity,
    /// Random numbers drawn so far for [`RngPurpose::Select`].
    select_draws: u32,
    /// Which members may be suspect, dead or left; usually spares looking into `non_alive`.
    non_alive_filter: MemberFilter,
    /// The application has called leave.
    has_left: bool,
    is_frozen: bool,
    /// Messages wait in the handoff queues until [`Input::Drain`].
    is_handler_busy: bool,
    /// The same, because the delegate takes no messages.
    is_delegate_blocked: bool,
    /// A call of the application waits for its broadcast, or a gossip tick is not over.
    has_unfinished_work: bool,
    /// `next_other_timer` may be wrong.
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
    /// All others.
    low: Vec<Message>,
}

impl Node {
    /// A node without records or timers.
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

    /// Handles an input. It never fails: inputs that make no sense are ignored.
    pub fn handle<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>, input: Input<'_>) {
        match input {
            // Most wakes of a node with queued broadcasts are for a gossip tick only.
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

    /// Prefetches what a node of a list needs for gossip.
    #[inline]
    pub fn prefetch(nodes: &[Option<Self>], index: usize) {
        prefetch_end(nodes, index, GOSSIP_LINES);
    }

    /// Prefetches what [`Self::ignores_accuser`] reads of a node of a list, but for the record.
    #[inline]
    pub fn prefetch_for_accusation(nodes: &[Option<Self>], index: usize) {
        prefetch(nodes, index, 1);
        prefetch_end(nodes, index, 1);
    }

    /// When to wake the node, by its own clock.
    #[inline]
    pub fn next_wake(&self) -> Time {
        self.next_wake
    }

    /// Whether the next wake is for the time-out of a direct ack. Usually the ack comes before.
    #[inline]
    pub fn next_wake_is_ack_timeout(&self) -> bool {
        self.next_wake == self.probe.direct_timeout()
    }

    /// Its member, attributes and random streams.
    pub fn identity(&self) -> Identity {
        self.identity
    }

    /// Its incarnation.
    pub fn incarnation(&self) -> u32 {
        self.incarnation
    }

    /// Its health score (`GetHealthScore`): 0 is healthy.
    pub fn health(&self) -> u32 {
        self.health_score
    }

    /// Number of queued membership broadcasts.
    #[inline]
    pub fn queued(&self) -> u32 {
        self.queue.len()
    }

    /// The broadcast queue, for tests and traces.
    pub fn queue(&self) -> &BroadcastQueue {
        &self.queue
    }

    /// Number of its records, with itself, the dead and the left (`estNumNodes`).
    pub fn known(&self) -> u32 {
        self.order.len()
    }

    /// Number of members that it believes alive or suspect, with itself (`NumMembers`).
    pub fn alive_or_suspect(&self) -> u32 {
        self.order.len() - self.non_alive.dead_or_left()
    }

    /// Whether its application has called leave.
    pub fn has_left(&self) -> bool {
        self.has_left
    }

    /// Number of running suspicions.
    pub fn suspected(&self) -> usize {
        self.non_alive.suspects() as usize
    }

    /// Number of messages in the handoff queues.
    pub fn handoff_depth(&self) -> usize {
        self.handoff.as_ref().map_or(0, |h| h.high.len() + h.low.len())
    }

    /// Messages in the handoff queues.
    pub fn waiting_messages(&self) -> impl Iterator<Item = Message> + '_ {
        self.handoff.iter().flat_map(|h| h.high.iter().chain(&h.low).copied())
    }

    /// Sets whether messages wait for [`Input::Drain`] instead of being handled at once.
    pub fn set_handler_busy(&mut self, busy: bool) {
        self.is_handler_busy = busy;
    }

    /// Whether messages wait for [`Input::Drain`] because the process is slow.
    pub fn is_handler_busy(&self) -> bool {
        self.is_handler_busy
    }

    /// Sets whether the delegate is blocked: then all messages wait in the handoff queues.
    pub(crate) fn set_delegate_blocked(&mut self, blocked: bool) {
        self.is_delegate_blocked = blocked;
    }

    /// Whether messages wait because the delegate is blocked.
    pub fn is_delegate_blocked(&self) -> bool {
        self.is_delegate_blocked
    }

    /// Updates the deadlines of gossip and, if `probe_changed`, of the probe; the others only where
    /// they may have changed.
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

    /// Finds the next wake from `next_other_timer` and the deadlines of probe and gossip.
    #[inline]
    fn find_next_wake(&mut self) {
        self.next_non_gossip_timer =
            self.next_other_timer.min(self.next_probe_tick).min(self.probe.next_timer());
        self.next_wake = self.next_non_gossip_timer.min(self.next_gossip_tick);
    }

    /// The last step of whatever is called on a node: lets those of the application's calls return
    /// whose broadcast is finished, schedules the gossip tick and finds the next deadline.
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

    /// All deadlines except those of probing and gossip.
    #[inline]
    fn other_timers(&self) -> impl Iterator<Item = Time> {
        let relay = self.relayed_pings.front().map_or(NEVER, |relay| relay.deadline);
        let (calls, exchange) = (self.pending_calls.deadline(), self.push_pull.deadline());
        let joins = self.joins.iter().map(Join::deadline);
        [relay, calls, exchange, self.non_alive.next_deadline()].into_iter().chain(joins)
    }

    /// Handles all timers that are due, in the likeliest order of the original's goroutines: probe
    /// tick, gossip tick, expiry of the probe, its direct time-out, relayed pings, suspicions,
    /// push/pull (memberlist 3.8). `overtakes_gossip` decides whether the gossip tick comes later.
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

    /// Goes on with the sends that blocked.
    fn thaw<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        self.is_frozen = false;
        self.probe_thaw(env);
        self.gossip_thaw(env);
        self.push_pull_thaw(env);
    }

    /// Handles a packet: messages of probes at once, the others as the handoff queues order them
    /// (`net.go: ingestPacket, handleCommand, packetHandler`; memberlist 11.1).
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
        // The handler runs after the listener has queued the whole packet. So it handles alive
        // messages first, and the last message of each queue first (memberlist 11.2, S12). A queue
        // drops what is beyond its depth.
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

    /// Puts messages into the handoff queues; a full one drops them.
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

    /// Handles the next message of the handoff queues.
    fn drain_one<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        let next = self.handoff.as_mut().and_then(|h| h.high.pop().or_else(|| h.low.pop()));
        if let Some(message) = next {
            self.handle_message(env, message);
        }
    }

    /// The node's random numbers for a purpose, from the next one on.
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

    /// The token of the next stream that it dials; never 0.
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
