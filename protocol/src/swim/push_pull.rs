//! Push/pull sync and join (`state.go: pushPull, pushPullNode, mergeState`, `memberlist.go: Join`;
//! memberlist 9), and the handler for incoming TCP connections (memberlist 11.3).

use super::{
    DialPurpose, Env, Event, JoinInitiator, Node, Outbox, RngPurpose, Source, StreamAction,
    StreamError, StreamEvent, StreamKind, StreamMessage, Via, handlers::Origin, probe::Candidates,
};
use crate::{
    formulas,
    intern::LiveIds,
    member::{AddressId, MemberId, Status},
    message::{Message, OutgoingPacket, Primary},
    prefetch,
    rng::Rng,
    sizes::Contents,
    time::{NEVER, Nanos, Time},
    view::{PushPullStateId, View},
};

/// The push/pull loop, which alternates between waiting for one period and running a sync.
#[derive(Clone, Debug)]
pub(super) struct PushPull {
    /// When the wait ends.
    next_tick: Time,
    /// The loop is waiting out its random initial delay (the stagger) before the first period.
    is_staggered: bool,
    exchange: Exchange,
    /// The peer for a second sync in this round if the delegate requests one, or [`NOBODY`].
    second: MemberId,
    /// The connection attempt is blocked because the node is paused.
    is_blocked: bool,
}

const NOBODY: MemberId = MemberId(u32::MAX);

impl Default for PushPull {
    fn default() -> Self {
        let exchange = Exchange::default();
        Self { next_tick: NEVER, is_staggered: false, exchange, second: NOBODY, is_blocked: false }
    }
}

impl PushPull {
    #[inline]
    pub(super) fn deadline(&self) -> Time {
        self.next_tick.min(self.exchange.deadline)
    }

    /// Whether the loop is turned off.
    pub(super) fn is_off(&self) -> bool {
        self.deadline() == NEVER && !self.is_blocked
    }
}

/// A push/pull sync that this node initiated. Token 0 means that no sync is in progress.
#[derive(Clone, Copy, Debug)]
struct Exchange {
    token: u32,
    deadline: Time,
}

impl Default for Exchange {
    fn default() -> Self {
        Self { token: 0, deadline: NEVER }
    }
}

/// A join in progress, which tries each address in turn.
#[derive(Clone, Debug)]
pub(super) struct Join {
    /// The addresses that have not been tried yet, in reverse order.
    untried: Vec<AddressId>,
    exchange: Exchange,
    /// Number of successful push/pull syncs.
    successes: u32,
    by: JoinInitiator,
}

impl Join {
    pub(super) fn deadline(&self) -> Time {
        self.exchange.deadline
    }
}

/// Closes the connection of a sync that timed out.
fn abandon_exchange<V, O: Outbox>(env: &mut Env<'_, V, O>, token: u32) {
    env.out.stream_action(StreamAction::Close { token });
    env.out.emit(Event::PushPullFailed { token, why: StreamError::TimedOut });
}

/// Returns whether the delegate objects to a member list in a join, and reports it if so
/// (`net.go: mergeRemoteState`). Only members that are new or changed and have not left are checked.
fn refuses_merge<V: View, O: Outbox>(env: &mut Env<'_, V, O>, theirs: PushPullStateId) -> bool {
    if !env.out.checks_members() {
        return false;
    }
    let mut differences = Vec::new();
    env.view.differences(theirs, &mut std::iter::empty(), &mut differences);
    differences.retain(|(_, id)| env.world.interner.state(*id).status != Status::Left);
    let members: Vec<MemberId> = differences.iter().map(|(member, _)| *member).collect();
    let Some((member, why)) = env.out.refusal(&members) else { return false };
    env.out.emit(Event::MergeRefused { member, why });
    true
}

impl Node {
    /// Starts the push/pull loop. It first waits for a random fraction of the interval (the
    /// stagger), then for a full period (`state.go: pushPullTrigger`; memberlist 3.4).
    pub(super) fn start_push_pull<V, O: Outbox>(&mut self, env: &Env<'_, V, O>) {
        let interval = env.config.push_pull_interval;
        if interval > 0 {
            self.push_pull.next_tick =
                env.now + self.rng(env, RngPurpose::Phase).below_u64(interval);
            self.push_pull.is_staggered = true;
        }
    }

    /// Starts the push/pull loop in the middle of a period, for a node in a converged cluster.
    ///
    /// The next sync occurs at a random time within the period. If all nodes started together
    /// `cluster_age` ago, each keeps its initial stagger instead. The stagger is shorter than one
    /// interval, but with 33 or more members a period spans several intervals, so all syncs fall in
    /// the same part of each period.
    pub(super) fn resume_push_pull<V, O: Outbox>(
        &mut self,
        env: &Env<'_, V, O>,
        cluster_age: Option<Nanos>,
    ) {
        let interval = env.config.push_pull_interval;
        if interval > 0 {
            let period = self.push_pull_period(interval);
            let mut phase = self.rng(env, RngPurpose::Phase);
            self.push_pull.next_tick = env.now
                + match cluster_age {
                    None => phase.below_u64(period),
                    Some(age) => (phase.below_u64(interval) + period - age % period) % period,
                };
        }
    }

    fn push_pull_period(&self, interval: u64) -> u64 {
        interval * formulas::push_pull_scale(self.order.len())
    }

    /// Handles a sync timeout or the loop's next tick.
    pub(super) fn on_push_pull_timer<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        if self.push_pull.exchange.deadline <= env.now {
            abandon_exchange(env, self.push_pull.exchange.token);
            self.exchange_ended(env);
        } else if self.push_pull.next_tick <= env.now {
            self.push_pull.next_tick = NEVER;
            if std::mem::take(&mut self.push_pull.is_staggered) {
                self.rearm_push_pull(env);
            } else if self.is_frozen {
                self.push_pull.is_blocked = true;
            } else {
                self.push_pull_now(env);
            }
        }
    }

    /// Starts a push/pull sync with a random alive member, or with as many members as the delegate
    /// requests (`state.go: pushPull`; memberlist 9.1).
    fn push_pull_now<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        let mut selected = std::mem::take(&mut env.world.scratch.selected);
        selected.clear();
        let nodes = env.out.push_pull_nodes();
        self.select(env, nodes, Candidates::Alive, &mut selected);
        let (first, second) = (selected.first().copied(), selected.get(1).copied());
        env.world.scratch.selected = selected;
        self.push_pull.second = second.unwrap_or(NOBODY);
        self.exchange_with(env, first);
    }

    /// Connects to `member` for a sync, or starts the next period if there is no member.
    fn exchange_with<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        member: Option<MemberId>,
    ) {
        match member.and_then(|m| Some((env.view.address(&env.world.interner, m)?, m))) {
            Some((to, m)) => self.push_pull.exchange = self.dial(env, to, DialPurpose::PushPull(m)),
            None => self.rearm_push_pull(env),
        }
    }

    /// Ends a periodic sync and starts either the round's second sync or the next period.
    fn exchange_ended<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        let second = std::mem::replace(&mut self.push_pull.second, NOBODY);
        self.exchange_with(env, Some(second).filter(|&second| second != NOBODY));
    }

    pub(super) fn push_pull_thaw<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        if std::mem::take(&mut self.push_pull.is_blocked) {
            self.push_pull_now(env);
        }
    }

    /// Begins the next period.
    fn rearm_push_pull<V, O: Outbox>(&mut self, env: &Env<'_, V, O>) {
        self.push_pull.exchange = Exchange::default();
        let interval = env.config.push_pull_interval;
        // A settings change may have disabled the loop.
        self.push_pull.next_tick =
            if interval == 0 { NEVER } else { env.now + self.push_pull_period(interval) };
    }

    fn dial<V, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        to: AddressId,
        purpose: DialPurpose,
    ) -> Exchange {
        let token = self.next_token();
        env.out.stream_action(StreamAction::Dial { token, to, kind: StreamKind::State });
        env.out.emit(Event::Dialled { token, to, purpose });
        Exchange { token, deadline: env.now + env.config.tcp_timeout }
    }

    /// Joins a cluster by running a push/pull sync with each address in turn
    /// (`memberlist.go: Join`; memberlist 9.2). Replaces any unfinished join from the same
    /// initiator.
    pub fn join<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        addresses: &[AddressId],
        by: JoinInitiator,
    ) {
        if let Some(i) = self.joins.iter().position(|j| j.by == by) {
            let old = self.joins.remove(i);
            env.out.stream_action(StreamAction::Close { token: old.exchange.token });
        }
        let untried = addresses.iter().rev().copied().collect();
        self.joins.push(Join { untried, exchange: Exchange::default(), successes: 0, by });
        self.join_next(env, self.joins.len() - 1);
        self.update_timers(env);
    }

    /// Tries a join's next address, or finishes the join if none are left.
    fn join_next<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>, i: usize) {
        if let Some(to) = self.joins[i].untried.pop() {
            self.joins[i].exchange = self.dial(env, to, DialPurpose::Join(self.joins[i].by));
        } else {
            let Join { successes, by, .. } = self.joins.remove(i);
            env.out.emit(Event::Joined { successes, by });
        }
    }

    /// Advances each join whose sync timed out to its next address.
    pub(super) fn expire_joins<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        while let Some(i) = self.joins.iter().position(|j| j.deadline() <= env.now) {
            abandon_exchange(env, self.joins[i].exchange.token);
            self.join_next(env, i);
        }
    }

    /// Adds the addresses that joins have yet to try.
    pub(super) fn mark_syncs_live(&self, live: &mut LiveIds) {
        let untried = self.joins.iter().flat_map(|join| &join.untried);
        untried.for_each(|address| live.addresses.insert(address.0));
    }

    /// Returns the index of the join whose sync uses `token`.
    fn join_of(&self, token: u32) -> Option<usize> {
        self.joins.iter().position(|j| j.exchange.token == token)
    }

    /// Returns whether `token` belongs to a sync in progress.
    fn is_exchange(&self, token: u32) -> bool {
        self.push_pull.exchange.token == token || self.join_of(token).is_some()
    }

    /// Advances the join or the push/pull loop after a sync ends.
    fn next_exchange<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>, join: Option<usize>) {
        match join {
            Some(i) => self.join_next(env, i),
            None => self.exchange_ended(env),
        }
    }

    /// Handles an event for a TCP fallback ping, a push/pull sync or an incoming connection.
    pub(super) fn handle_stream<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        event: StreamEvent,
    ) {
        match event {
            // No connection has token 0, which marks an unused `Exchange`.
            StreamEvent::Connected { token: 0 }
            | StreamEvent::Reply { token: 0, .. }
            | StreamEvent::Failed { token: 0, .. } => {}
            event if self.handle_ping_stream(env, event) => {}
            StreamEvent::Connected { token } => self.handle_connected(env, token),
            StreamEvent::Reply { token, message } => self.handle_reply(env, token, message),
            StreamEvent::Failed { token, why } => self.handle_failure(env, token, why),
            StreamEvent::Request { stream, message } => self.handle_request(env, stream, message),
        }
    }

    fn handle_connected<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>, token: u32) {
        if !self.is_exchange(token) {
            return;
        }
        let join = self.join_of(token);
        // Each step of a sync gets the full timeout.
        let deadline = env.now + env.config.tcp_timeout;
        match join {
            Some(i) => self.joins[i].exchange.deadline = deadline,
            None => self.push_pull.exchange.deadline = deadline,
        }
        env.out.emit(Event::Connected { token });
        let (message, len) = self.local_state(env, join.is_some());
        let len = len + u64::from(env.config.label_overhead());
        env.out.stream_action(StreamAction::Send { token, message, len });
    }

    /// Builds this node's push/pull message from its records and the delegate's state. Returns the
    /// message and its length in bytes.
    fn local_state<V: View, O: Outbox>(
        &self,
        env: &mut Env<'_, V, O>,
        join: bool,
    ) -> (StreamMessage, u64) {
        let members = env.view.copy_for_push_pull(&self.order);
        let delegate_state = env.out.local_state(env.world);
        let world = &mut *env.world;
        let n = self.order.len();
        let state_len = delegate_state.as_ref().map(|state| &state.len);
        let contents = Contents { interner: &world.interner, delegates: &world.delegates };
        let len = world.sizes.state(contents, env.config, n, self.state_bytes, state_len);
        let user_state = delegate_state.map_or(0, |state| state.id);
        (StreamMessage::State { members, join, user_state }, len)
    }

    fn handle_reply<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        token: u32,
        message: StreamMessage,
    ) {
        if !self.is_exchange(token) {
            return;
        }
        let StreamMessage::State { members, user_state, .. } = message else { return };
        let join = self.join_of(token);
        if let Some(i) = join {
            if refuses_merge(env, members) {
                return self.join_next(env, i);
            }
            self.joins[i].successes += 1;
            self.joins[i].exchange = Exchange::default();
        }
        self.merge_state(env, members);
        env.out.emit(Event::Merged { join: join.is_some(), user_state });
        self.next_exchange(env, join);
    }

    fn handle_failure<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        token: u32,
        why: StreamError,
    ) {
        if self.is_exchange(token) {
            env.out.emit(Event::PushPullFailed { token, why });
            self.next_exchange(env, self.join_of(token));
        }
    }

    /// Handles a request on an incoming connection.
    fn handle_request<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        stream: u32,
        message: StreamMessage,
    ) {
        match message {
            StreamMessage::Ping { seq, target } => {
                if target != self.me() {
                    env.out.emit(Event::Misaddressed { target, from: Source::Stream(stream) });
                    return;
                }
                let len = env.world.sizes.stream_ack(env.config, seq);
                let message = StreamMessage::Ack { seq };
                env.out.stream_action(StreamAction::Reply { stream, message, len });
            }
            StreamMessage::State { members: theirs, join, user_state } => {
                // The reply contains the state from before the merge (memberlist 9.3).
                let (message, len) = self.local_state(env, join);
                env.out.stream_action(StreamAction::Reply { stream, message, len });
                if join && refuses_merge(env, theirs) {
                    return;
                }
                self.merge_state(env, theirs);
                env.out.emit(Event::Merged { join, user_state });
            }
            StreamMessage::User { message_id } => {
                if env.world.interner.user_message_len(message_id) > 0 {
                    env.out.emit(Event::UserMessage { message_id });
                }
            }
            StreamMessage::Ack { .. } => {}
        }
    }

    /// Merges a peer's state one record at a time, in the order of the peer's member list
    /// (`state.go: mergeState`). A member that the peer considers dead is only suspected, with this
    /// node as the reporter (memberlist S16).
    fn merge_state<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        theirs: PushPullStateId,
    ) {
        let mut differences = std::mem::take(&mut env.world.scratch.differences);
        differences.clear();
        // Identical states have no effect, except for suspects: the peer's record counts as another
        // suspect message.
        let mut suspects = self.non_alive.suspected_members().into_iter();
        env.view.differences(theirs, &mut suspects, &mut differences);
        for (index, &(member, id)) in differences.iter().enumerate() {
            if let Some(&(upcoming, _)) = differences.get(index + prefetch::BATCH) {
                self.prefetch_member(upcoming);
            }
            match id.status() {
                Status::Alive => self.alive_node(env, id, Origin::Received(Via::PushPull)),
                Status::Left => {
                    self.dead_node(env, id.with_status(Status::Dead), member, Via::PushPull);
                }
                Status::Dead | Status::Suspect => {
                    self.suspect_node(
                        env,
                        id.with_status(Status::Suspect),
                        self.me(),
                        Via::PushPull,
                    );
                }
            }
        }
        env.world.scratch.differences = differences;
    }

    /// Sends a user message over TCP (`memberlist.go: SendReliable`).
    pub fn send_reliable<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        to: AddressId,
        message_id: u32,
    ) {
        let token = self.next_token();
        env.out.stream_action(StreamAction::Dial { token, to, kind: StreamKind::Message });
        let len = env.world.interner.user_message_len(message_id);
        let len = env.world.sizes.stream_user(env.config, len);
        let message = StreamMessage::User { message_id };
        env.out.stream_action(StreamAction::Send { token, message, len });
        self.update_timers(env);
    }

    /// Sends a user message in its own UDP packet (`memberlist.go: SendBestEffort`).
    pub fn send_best_effort<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        to: AddressId,
        message_id: u32,
    ) {
        let messages = [Message::user(message_id)];
        let packet = OutgoingPacket::new(Primary::None, &messages);
        self.send_packet(env, to, OutgoingPacket { crc: true, ..packet });
        self.update_timers(env);
    }

    /// Sends a user message in its own UDP packet to a bare address with no member name
    /// (`memberlist.go: SendTo`). The packet has no checksum.
    pub fn send_to<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        to: AddressId,
        message_id: u32,
    ) {
        let messages = [Message::user(message_id)];
        self.send_packet(env, to, OutgoingPacket::new(Primary::None, &messages));
        self.update_timers(env);
    }
}
