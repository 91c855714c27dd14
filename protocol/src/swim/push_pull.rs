//! Push/pull and join (`state.go: pushPull, pushPullNode, mergeState`, `memberlist.go: Join`;
//! memberlist 9), and the handler of accepted streams (memberlist 11.3).

use super::{
    DialPurpose, Env, Event, JoinInitiator, Node, Outbox, RngPurpose, Source, StreamAction,
    StreamError, StreamEvent, StreamKind, StreamMessage, Via, handlers::Origin, probe::Candidates,
};
use crate::{
    belief::{AddressId, MemberId, Status},
    formulas,
    message::{Message, OutgoingPacket, Primary},
    rng::Rng,
    sizes::Contents,
    time::{NEVER, Nanos, Time},
    view::{PushPullStateId, View},
};

/// The push/pull loop: waits for its period, then for the end of its push/pull.
#[derive(Clone, Debug)]
pub(super) struct PushPull {
    /// When the wait ends.
    next_tick: Time,
    /// The loop waits for its random stagger, after which the first period begins.
    is_staggered: bool,
    exchange: Exchange,
    /// The member for a second push/pull in this round, if the delegate wants one; else [`NOBODY`].
    second: MemberId,
    /// The dial blocks, because the node is frozen.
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

/// A push/pull that this node dialled; with token 0 there is none.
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

/// A join that is not over: it tries one address after another.
#[derive(Clone, Debug)]
pub(super) struct Join {
    /// Addresses still to be tried; the last one is next.
    untried: Vec<AddressId>,
    exchange: Exchange,
    /// Number of successful push/pulls.
    successes: u32,
    by: JoinInitiator,
}

impl Join {
    pub(super) fn deadline(&self) -> Time {
        self.exchange.deadline
    }
}

/// Closes a push/pull whose time-out has passed.
fn abandon_exchange<V, O: Outbox>(env: &mut Env<'_, V, O>, token: u32) {
    env.out.stream_action(StreamAction::Close { token });
    env.out.emit(Event::PushPullFailed { token, why: StreamError::TimedOut });
}

impl Node {
    /// Starts the push/pull loop: it waits for a random part of the interval, the stagger, then for
    /// a whole period (`state.go: pushPullTrigger`; memberlist 3.4).
    pub(super) fn start_push_pull<V, O: Outbox>(&mut self, env: &Env<'_, V, O>) {
        let interval = env.config.push_pull_interval;
        if interval > 0 {
            self.push_pull.next_tick =
                env.now + self.rng(env, RngPurpose::Phase).below_u64(interval);
            self.push_pull.is_staggered = true;
        }
    }

    /// Starts the push/pull loop of a node in a converged cluster, in the middle of a period. The
    /// next push/pull comes at a random time within the period, unless all nodes started together
    /// `cluster_age` ago. Then each still has the stagger of its start. That is less than an
    /// interval, while a period lasts several intervals from 33 members on: so all push/pulls come
    /// in the same part of each period.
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

    /// A time-out of the push/pull has passed, or its next tick has come.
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

    /// Starts a push/pull with a random member that is alive, or with as many as the delegate wants
    /// (`state.go: pushPull`; memberlist 9.1).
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

    /// Dials a member for a push/pull; without one, the next period begins.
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

    /// A push/pull of the loop is over: the second one of this round follows, or the next period.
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
        // A change of settings may have turned the loop off.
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

    /// Joins by a push/pull with each of these addresses, one after another (`memberlist.go: Join`;
    /// memberlist 9.2). It replaces a join by the same initiator that is not over.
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

    /// A join tries its next address, or ends.
    fn join_next<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>, i: usize) {
        if let Some(to) = self.joins[i].untried.pop() {
            self.joins[i].exchange = self.dial(env, to, DialPurpose::Join(self.joins[i].by));
        } else {
            let Join { successes, by, .. } = self.joins.remove(i);
            env.out.emit(Event::Joined { successes, by });
        }
    }

    /// Joins whose push/pull has timed out try their next address.
    pub(super) fn expire_joins<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        while let Some(i) = self.joins.iter().position(|j| j.deadline() <= env.now) {
            abandon_exchange(env, self.joins[i].exchange.token);
            self.join_next(env, i);
        }
    }

    /// The index of the join whose push/pull has this token.
    fn join_of(&self, token: u32) -> Option<usize> {
        self.joins.iter().position(|j| j.exchange.token == token)
    }

    /// Whether a push/pull with this token is under way.
    fn is_exchange(&self, token: u32) -> bool {
        self.push_pull.exchange.token == token || self.join_of(token).is_some()
    }

    /// A push/pull is over, that of a join or of the loop.
    fn next_exchange<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>, join: Option<usize>) {
        match join {
            Some(i) => self.join_next(env, i),
            None => self.exchange_ended(env),
        }
    }

    /// Handles an event of a stream: the fallback ping's, a push/pull's, or an accepted one.
    pub(super) fn handle_stream<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        event: StreamEvent,
    ) {
        match event {
            // No stream has token 0, which stands for no push/pull in an `Exchange`.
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
        // Each step of a push/pull has the whole time-out.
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

    /// This node's side of a push/pull: its records and the delegate's state. Returns the message
    /// and its length in bytes.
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

    /// Handles a message on an accepted stream.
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
                // The answer holds the state before the merge (memberlist 9.3).
                let (message, len) = self.local_state(env, join);
                env.out.stream_action(StreamAction::Reply { stream, message, len });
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

    /// Merges the other side's state, record by record in the order of its member list
    /// (`state.go: mergeState`). A member that is dead there is only suspected here, with this node
    /// as the accuser (memberlist S16).
    fn merge_state<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        theirs: PushPullStateId,
    ) {
        let mut differences = std::mem::take(&mut env.world.scratch.differences);
        differences.clear();
        // Equal beliefs change nothing, except that of a suspect: its record there is one more
        // accusation here.
        let mut suspects = self.non_alive.suspected_members().into_iter();
        env.view.differences(theirs, &mut suspects, &mut differences);
        for &(member, id) in &differences {
            let belief = env.world.interner.belief(id);
            let claimed = match belief.status {
                Status::Alive => {
                    self.alive_node(env, id, Origin::Received(Via::PushPull));
                    continue;
                }
                Status::Left => Status::Dead,
                Status::Dead | Status::Suspect => Status::Suspect,
            };
            let claim = env.world.interner.intern_accusation(member, claimed, belief.incarnation);
            if claimed == Status::Dead {
                self.dead_node(env, claim, member, Via::PushPull);
            } else {
                self.suspect_node(env, claim, self.me(), Via::PushPull);
            }
        }
        env.world.scratch.differences = differences;
    }

    /// Sends a user message over a stream (`memberlist.go: SendReliable`).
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

    /// Sends a user message in a datagram of its own (`memberlist.go: SendBestEffort`).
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

    /// Sends a user message in a datagram of its own to an address without a member's name
    /// (`memberlist.go: SendTo`). Such a datagram has no checksum.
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
