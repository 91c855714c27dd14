//! The Serf layer on top of memberlist: intents, user events, queries, tags, reconnects and network
//! coordinates.
//!
//! [`Serf`] is a node's Serf state, kept alongside its memberlist [`Node`]. An [`Agent`] borrows
//! both for one call. Serf acts as the node's delegate: an [`Outbox`] that wraps the caller's
//! outbox. The delegate observes membership changes and adds Serf's queued messages to packets, its
//! state to push/pull syncs, and its network coordinate to acks. It forwards everything else
//! unchanged.
//!
//! ```text
//!            Agent::handle(input)
//!   swim::Node ──► SerfDelegate ──► the caller's outbox
//!                       │ swim_events
//!                       ▼
//!       intents, events, queries, state, reconnect ... (one file each)
//! ```
//!
//! Serf handles memberlist's events in order after the memberlist call returns. This is safe
//! because nothing that memberlist does within a call depends on how they are handled.

mod audit;
pub mod coalesce;
pub mod config;
mod conflict;
pub mod coordinate;
mod delegate;
pub mod event;
pub mod filter;
mod intents;
mod internal;
pub mod lamport;
mod lifecycle;
mod live;
pub mod members;
pub mod payloads;
mod pipeline;
mod prune;
mod push_pull;
mod queries;
pub mod queues;
mod reap;
mod reconnect;
mod relay;
pub mod ring;
mod sizes;
pub mod snapshot;
pub mod status;
pub mod tags;
mod user_events;
pub mod wire;

use std::collections::{BTreeMap, VecDeque};

use crate::{
    member::{AddressId, MemberId},
    message::AckPayload,
    prefetch,
    queue::Notify,
    rng::{CounterRng, RngKeys},
    swim::{self, Env, Includes, Input, Node, Outbox, Via},
    time::{NEVER, Time},
    view::{PushPullStateId, View},
};

pub use config::Config;
use coordinate::CoordinateRef;
use delegate::SerfDelegate;
pub use event::Event;
use event::{QueueName, ReceivedMessage};
use intents::{Intent, LeaveIntent, LeaveIntentOutcome};
use internal::KeyringChange;
use lamport::{Clock, LTime};
pub use lifecycle::{SavedSnapshot, SerfState};
use members::{MemberSummary, RecordInterner};
use payloads::{MessageBodyId, PayloadTable, SerfMessage};
use pipeline::Pipeline;
use prune::{BlockedWork, BlockingPrune};
pub use push_pull::LocalState;
use push_pull::LocalStates;
use queries::OpenQuery;
pub use queries::ReceivedQuery;
use queues::Queues;
use ring::RingBuffer;
use snapshot::Snapshotter;
pub use status::Status;

/// Data shared by all simulated Serf nodes. Part of [`swim::World::delegates`].
#[derive(Debug, Default)]
pub struct Shared {
    /// Message contents, by message ID.
    pub payloads: PayloadTable,
    /// Whether to skip writing snapshots because no node in the run starts from one.
    pub no_snapshots: bool,
    /// The Serf states of the push/pull syncs in progress, by ID.
    states: LocalStates,
    /// The records of all member tables, by ID.
    pub records: RecordInterner,
    /// A reusable buffer for the events that a memberlist node emits in one call.
    swim_events: Vec<swim::Event>,
}

impl Shared {
    /// Releases a push/pull state after its TCP connection has closed. ID 0 means no state.
    ///
    /// Returns the state's copy of the member table, which the caller must release in the store
    /// behind [`SerfOutbox::members`].
    #[must_use]
    pub fn release(&mut self, state: u32) -> Option<PushPullStateId> {
        self.states.release(state)
    }

    /// Returns the push/pull state with a nonzero ID.
    pub fn state(&self, id: u32) -> &LocalState {
        &self.states.entries[id as usize - 1]
    }

    /// Adds a push/pull state that was received from the network, and returns its ID.
    pub fn add_state(&mut self, state: LocalState) -> u32 {
        let (id, entry) = self.states.reserve();
        *entry = state;
        id
    }
}

/// The outbox of a Serf node.
pub trait SerfOutbox: Outbox<SharedData: Includes<Shared>> {
    /// Reports an event to observers.
    fn emit_serf(&mut self, event: Event);

    /// The type of a node's member table: a [`View`] that stores [`RecordInterner`] IDs instead of
    /// memberlist states.
    type Members<'m>: View
    where
        Self: 'm;

    /// Returns the current node's member table.
    fn members(&mut self) -> Self::Members<'_>;

    /// Returns the current node's coordinate.
    fn coordinate(&mut self) -> CoordinateRef<'_>;
}

/// The three Lamport clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Clocks {
    /// The clock for intents.
    pub member: Clock,
    /// The clock for user events.
    pub event: Clock,
    /// The clock for queries.
    pub query: Clock,
}

/// The purpose of one of a Serf node's random streams. memberlist uses the values below 16.
#[derive(Clone, Copy)]
enum RngPurpose {
    QueryId = 16,
    Reconnect = 17,
    Relay = 18,
    Rejoin = 19,
    Coordinate = 20,
    /// How long an application takes to answer a query.
    AnswerTime = 21,
    /// Which of two goroutines that become ready together runs first.
    GoroutineOrder = 22,
}

/// An application call that blocks until its intent reaches the retransmit limit (`notifyCh`) or
/// its deadline passes.
#[derive(Clone, Copy, Debug)]
struct BroadcastWaiter {
    /// The call's ID, which its queued message carries as [`Notify::Call`].
    id: u32,
    deadline: Time,
    call: WaitingCall,
}

#[derive(Clone, Copy, Debug)]
enum WaitingCall {
    Leave,
    ForceLeave(MemberId),
}

/// A node's Serf state, kept alongside its memberlist state.
///
/// The fields that every event reads come first and share a cache line. The default value is a node
/// that has never run.
#[derive(Debug, Default)]
#[repr(C, align(64))]
pub struct Serf {
    wake: Time,
    /// When the prune that blocks the message handler ends (quirk `prune_freeze`).
    blocked_until: Time,
    queues: Queues,
    /// Distinguishes this node's random streams from those of other nodes.
    rng_stream: u32,
    /// Whether deadlines, queues or refutations may have changed since `wake` was computed.
    timers_dirty: bool,
    /// Whether the clocks or queue depths may have changed since they were last sampled.
    metrics_dirty: bool,
    /// Whether the node computes a network coordinate.
    has_coordinate: bool,
    /// How many numbers were drawn from the stream of each [`RngPurpose`] except `Coordinate`.
    draws: [u32; 8],
    me: MemberId,
    clocks: Clocks,
    state: SerfState,
    members: MemberSummary,
    /// Buffered intents for members that were not in the member table (`recentIntents`).
    intents: BTreeMap<MemberId, Intent>,
    waiters: Vec<BroadcastWaiter>,
    last_waiter_id: u32,
    /// `eventBuffer`.
    events: RingBuffer<MessageBodyId>,
    /// `eventMinTime`: older user events are ignored.
    event_min_time: LTime,
    /// `eventJoinIgnore`: whether a join that ignores old user events is in progress.
    event_join_ignore: bool,
    /// `queryBuffer`: the random IDs of recent queries.
    queries: RingBuffer<u32>,
    /// `queryMinTime`: older queries are ignored.
    query_min_time: LTime,
    open_queries: Vec<OpenQuery>,
    /// Lamport times of the join intents that refute leave intents about this node. Serf sends them
    /// from a goroutine; the model sends them at the end of the call.
    refutations: Vec<LTime>,
    /// The reaper's next run. It is never later than the first run that would erase something.
    reap_at: Time,
    /// The earliest expiry among the members and intents added since `reap_at` was computed.
    earliest_expiry: Time,
    /// The reaper's first tick. Later ticks follow every `reap_interval`.
    first_reap_tick: Time,
    reconnect_at: Time,
    /// The reconnector's first tick. Later ticks follow every `reconnect_interval`.
    first_reconnect_tick: Time,
    is_reconnecting: bool,
    /// Prunes waiting in the background, each with the time at which its member is erased.
    prunes: Vec<(Time, MemberId)>,
    blocking_prunes: VecDeque<BlockingPrune>,
    pipeline: Pipeline,
    snapshotter: Option<Box<Snapshotter>>,
    /// Members from the snapshot that the rejoin has not tried yet, in reverse order.
    rejoin_candidates: Vec<(MemberId, AddressId)>,
    /// The member that the rejoin is trying.
    rejoining: Option<MemberId>,
    /// Queued cluster-wide keyring changes. The first one is in progress.
    keyring_changes: VecDeque<KeyringChange>,
}

/// A Serf node's state and call context, borrowed for one call.
#[derive(Debug)]
pub struct Agent<'a, V, O: Outbox> {
    /// The memberlist node.
    pub swim: &'a mut Node,
    /// The Serf state.
    pub serf: &'a mut Serf,
    /// The Serf settings.
    pub config: &'a Config,
    /// The context of the call.
    pub env: Env<'a, V, O>,
}

impl Serf {
    /// Returns Serf's next deadline on the node's clock. For memberlist's deadline, see
    /// [`Node::next_wake`].
    #[inline]
    pub fn next_wake(&self) -> Time {
        self.wake
    }

    /// Returns the times of the member, event and query clocks.
    pub fn clocks(&self) -> [LTime; 3] {
        [self.clocks.member.time(), self.clocks.event.time(), self.clocks.query.time()]
    }

    /// Returns the summary of the member table.
    pub fn members(&self) -> &MemberSummary {
        &self.members
    }

    /// Returns the number of messages in a queue.
    pub fn depth(&self, queue: QueueName) -> u32 {
        self.queues.depth(queue)
    }

    /// Returns the broadcast queues, for tests and traces.
    pub fn queues(&self) -> &Queues {
        &self.queues
    }

    /// Returns whether the clocks or queue depths may have changed, and clears the flag.
    #[inline]
    pub fn take_metrics_dirty(&mut self) -> bool {
        std::mem::take(&mut self.metrics_dirty)
    }

    /// Returns the node's state: alive, leaving, left or shut down.
    pub fn state(&self) -> SerfState {
        self.state
    }

    /// Returns whether the node computes a network coordinate.
    pub fn has_coordinate(&self) -> bool {
        self.has_coordinate
    }

    /// Returns the number of user events in the event buffer.
    pub fn buffered_events(&self) -> usize {
        self.events.entries().len()
    }

    /// Returns the number of buffered intents.
    pub fn buffered_intents(&self) -> usize {
        self.intents.len()
    }

    /// Returns `eventMinTime`. User events with a lower Lamport time are ignored.
    pub fn event_min_time(&self) -> LTime {
        self.event_min_time
    }

    /// Returns the node's random stream for `purpose`, at its current position.
    fn rng(&self, rng_keys: RngKeys, purpose: RngPurpose) -> CounterRng {
        let number = u64::from(self.rng_stream) << 8 | purpose as u64;
        rng_keys.stream(number).with_counter(u64::from(self.draws[purpose as usize - 16]))
    }

    /// Saves a random stream's position after drawing from it.
    fn store_rng(&mut self, purpose: RngPurpose, rng: &CounterRng) {
        self.draws[purpose as usize - 16] = rng.drawn() as u32;
    }

    /// Returns the deadlines of all timers, with [`NEVER`] for unset ones.
    fn deadlines(&self) -> impl Iterator<Item = Time> {
        (self.waiters.iter().map(|waiter| waiter.deadline))
            .chain(self.open_queries.iter().map(|query| query.deadline))
            .chain(self.prunes.iter().map(|prune| prune.0))
            .chain([self.blocked_until, self.reap_at, self.reconnect_at])
            .chain([self.queues.deadline(), self.pipeline.deadline(), self.state.deadline()])
    }

    fn next_waiter_id(&mut self) -> u32 {
        self.last_waiter_id = self.last_waiter_id.wrapping_add(1);
        self.last_waiter_id
    }
}

impl<V: View, O: SerfOutbox> Agent<'_, V, O> {
    /// Handles an input. This is the equivalent of [`Node::handle`] for a Serf node.
    #[inline]
    pub fn handle(&mut self, input: Input<'_>) {
        let ack_payload = match input {
            Input::Packet { packet, .. } => packet.payload,
            _ => None,
        };
        // A slow process would handle its next waiting message now, but the delegate is blocked.
        if self.swim.is_delegate_blocked() && matches!(input, Input::Drain) {
            return;
        }
        // Read first, because the node consumes the input.
        let is_wake = matches!(input, Input::Wake);
        self.with_swim(ack_payload, |node, env| node.handle(env, input));
        if is_wake && self.serf.wake <= self.env.now {
            self.handle_deadlines();
        }
        self.update_timers();
    }

    /// Calls the memberlist node with Serf as its delegate, then handles the events that it
    /// emitted.
    #[inline]
    fn with_swim<R>(
        &mut self,
        ack_payload: Option<AckPayload>,
        call: impl FnOnce(&mut Node, &mut Env<'_, V, SerfDelegate<'_, O>>) -> R,
    ) -> R {
        let rng_keys = self.env.world.rng_keys;
        let mut delegate = SerfDelegate {
            inner: &mut *self.env.out,
            serf: self.serf,
            swim_events: std::mem::take(&mut self.env.world.delegates.part_mut().swim_events),
            ack_payload,
            config: self.env.config,
            event_buffer: self.config.event_buffer,
            rng_keys,
        };
        let mut env = Env {
            now: self.env.now,
            config: self.env.config,
            world: &mut *self.env.world,
            view: &mut *self.env.view,
            out: &mut delegate,
        };
        let result = call(self.swim, &mut env);
        let mut events = delegate.swim_events;
        if !events.is_empty() {
            self.process_swim_events(&events);
            events.clear();
        }
        self.env.world.delegates.part_mut().swim_events = events;
        result
    }

    /// Handles the events that the memberlist node emitted.
    #[inline(never)]
    fn process_swim_events(&mut self, events: &[swim::Event]) {
        self.serf.timers_dirty = true;
        for batch in events.chunks(2 * prefetch::BATCH) {
            self.prefetch_state_changes(batch);
            for &event in batch {
                self.handle_swim_event(event);
            }
        }
    }

    /// Handles a memberlist event.
    fn handle_swim_event(&mut self, event: swim::Event) {
        match event {
            swim::Event::StateChanged { member, old, new, .. } => {
                self.handle_state_change(member, old, new);
            }
            swim::Event::UserMessage { message_id } => self.handle_user_message(message_id),
            swim::Event::Merged { join, user_state } => {
                self.merge_remote_state(O::SharedData::unwrap_state_id(user_state), join);
            }
            swim::Event::Joined { successes, by } => self.join_finished(successes, by),
            swim::Event::LeaveReturned { in_time } => self.memberlist_leave_returned(in_time),
            swim::Event::UpdateReturned { in_time } => {
                self.env.out.emit_serf(Event::TagsReturned { in_time });
            }
            swim::Event::Conflict { member, claimed, .. } => {
                self.handle_node_conflict(member, claimed);
            }
            _ => {}
        }
    }

    /// Handles a Serf message carried in a memberlist user message, and rebroadcasts it if its
    /// handler requests that (`serf/delegate.go: NotifyMsg`).
    fn handle_user_message(&mut self, message_id: u32) {
        let via = Via::Packet;
        let (queue, rebroadcast) =
            match self.env.world.delegates.part().payloads.message(message_id) {
                SerfMessage::Foreign => return,
                SerfMessage::Leave { ltime, member, prune } => {
                    self.env.out.emit_serf(Event::MessageReceived(ReceivedMessage::Leave(member)));
                    let intent = LeaveIntent { ltime, member, prune };
                    let outcome = self.handle_leave_intent(intent, via);
                    if outcome == LeaveIntentOutcome::Blocked {
                        return self.defer_until_unblocked(BlockedWork::Rebroadcast(message_id));
                    }
                    (QueueName::Intent, outcome == LeaveIntentOutcome::Rebroadcast)
                }
                SerfMessage::Join { ltime, member } => {
                    self.env.out.emit_serf(Event::MessageReceived(ReceivedMessage::Join(member)));
                    (QueueName::Intent, self.handle_join_intent(ltime, member, via))
                }
                SerfMessage::Event { ltime, body, coalesce } => {
                    self.env.out.emit_serf(Event::MessageReceived(ReceivedMessage::User(body)));
                    (QueueName::Event, self.handle_user_event(ltime, body, coalesce, via))
                }
                message @ SerfMessage::Query { params, .. } => {
                    self.env.out.emit_serf(Event::MessageReceived(ReceivedMessage::Query(params)));
                    (QueueName::Query, self.handle_query(message, via))
                }
                message @ SerfMessage::Response { .. } => {
                    return self.handle_query_response(message);
                }
                SerfMessage::Relay { to, member, inner } => {
                    return self.forward_relayed(to, member, inner);
                }
            };
        if rebroadcast {
            // A node rebroadcasts exactly the bytes that it received (serf 12.5).
            self.queue_broadcast(queue, message_id, Notify::None);
        }
    }

    /// Queues a message (`serf/serf.go: broadcast`).
    fn queue_broadcast(&mut self, queue: QueueName, message_id: u32, notify: Notify) {
        let len = self.env.world.interner.user_message_len(message_id);
        let id_reset = self.env.config.quirks.queue_id_reset;
        self.serf.queues.push(queue, message_id, len, notify, id_reset);
        self.serf.timers_dirty = true;
    }

    /// Handles all expired deadlines.
    fn handle_deadlines(&mut self) {
        let now = self.env.now;
        self.serf.timers_dirty = true;
        if self.serf.blocked_until <= now {
            self.end_blocking_prune();
        }
        self.run_pipeline();
        self.expire_leave();
        self.expire_waiters();
        self.expire_queries();
        self.finish_prunes();
        if self.serf.reap_at <= now {
            self.reap();
        }
        if self.serf.queues.deadline() <= now {
            self.check_queues();
        }
        if self.serf.reconnect_at <= now {
            self.reconnect();
        }
    }

    /// Ends a call: sends refutations, completes finished application calls, rearms gossip for
    /// queued messages, and computes the next deadline.
    #[inline]
    fn update_timers(&mut self) {
        if self.serf.timers_dirty {
            self.recompute_timers(false);
        }
    }

    /// Like [`Self::update_timers`], but for the end of an application call, which is ordered
    /// before a gossip tick at the same instant.
    fn end_application_call(&mut self) {
        if self.serf.timers_dirty {
            self.recompute_timers(true);
        }
    }

    fn recompute_timers(&mut self, by_application: bool) {
        self.send_refutations();
        self.release_waiters();
        // A gossip tick yielded to a call whose broadcast it had finished. That call has now run,
        // so resume the tick.
        if self.swim.is_gossip_interrupted() {
            self.with_swim(None, |node, env| {
                node.resume_gossip(env);
            });
            self.release_waiters();
        }
        // An application call is ordered before the ticks at the same instant.
        let after = self.env.now.saturating_sub(u64::from(by_application));
        self.serf.queues.arm(after, self.config);
        for (queue, count) in QueueName::ALL.into_iter().zip(self.serf.queues.take_replaced()) {
            for _ in 0..count {
                self.env.out.emit_serf(Event::Replaced { queue });
            }
        }
        if !self.serf.queues.is_empty() {
            self.with_swim(None, |node, env| node.rearm_gossip(env, by_application));
        }
        self.arm_reap(after);
        self.arm_reconnect();
        let serf = &mut *self.serf;
        let clock = serf.clocks.member.time();
        if let Some(snapshotter) = &mut serf.snapshotter {
            snapshotter.clock_changed(self.env.now, clock);
        }
        serf.wake = serf.deadlines().fold(NEVER, Time::min);
        serf.timers_dirty = false;
        serf.metrics_dirty = true;
    }

    /// Sends join intents that refute leave intents about the node itself (serf 3.5).
    fn send_refutations(&mut self) {
        while !self.serf.refutations.is_empty() {
            let ltime = self.serf.refutations.remove(0);
            self.broadcast_join(ltime);
        }
    }

    /// Checks the queue depths (serf 6.4).
    fn check_queues(&mut self) {
        let (config, members) = (self.config, self.serf.members.len());
        let id_reset = self.env.config.quirks.queue_id_reset;
        let out = &mut *self.env.out;
        self.serf.queues.check(self.env.now, config, members, id_reset, |queue, depth, pruned| {
            if depth >= config.queue_depth_warning {
                out.emit_serf(Event::QueueDepth { queue, depth });
            }
            if let Some((limit, dropped)) = pruned {
                out.emit_serf(Event::Pruned { queue, depth, dropped, limit });
            }
        });
    }
}
