//! Handlers for alive, suspect and dead messages, and refutation
//! (`state.go: aliveNode, suspectNode, deadNode, refute`; memberlist 6).

use super::{
    Env, Event, Node, Outbox, RngPurpose, Via, lifecycle::LEAVE, non_alive::MemberFilter,
    timeouts::StageTimeout,
};
use crate::{
    formulas,
    member::{Interner, MemberId, MemberState, MemberStateId, Status},
    message::{Message, MessageKind},
    prefetch::{self, prefetch_all},
    queue::{BroadcastName, Notify},
    time::Time,
    view::View,
};

/// The origin of an alive message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    /// From another node.
    Received(Via),
    /// From the node itself, through `Create` or `UpdateNode` (`bootstrap` in memberlist). Contains
    /// the call that waits for the broadcast.
    Own(Notify),
}

/// Returns `true` if `message` is certain to have no effect on a node.
///
/// `held` is the node's state for the message's subject, or `None` if the node does not know that
/// member. The check is conservative: it may return `false` for a message that has no effect.
#[inline]
pub fn is_redundant(interner: &Interner, held: Option<MemberStateId>, message: Message) -> bool {
    let kind = message.kind();
    match held {
        _ if kind == MessageKind::User => false,
        // By far the most frequent case: the incarnation and attributes are equal.
        Some(held) if held.with_status(message.state_id().status()) == message.state_id() => {
            kind == MessageKind::Alive || held.status().is_dead_or_left()
        }
        Some(held) => {
            let (record, claim) = (interner.state(held), interner.state(message.state_id()));
            if kind == MessageKind::Alive {
                claim.attributes == record.attributes && claim.incarnation <= record.incarnation
            } else {
                record.status.is_dead_or_left() || claim.incarnation < record.incarnation
            }
        }
        None => kind != MessageKind::Alive,
    }
}

impl Node {
    /// Returns `true` if a suspect message about `member` reported by `from` is certain to have no
    /// effect.
    #[inline]
    pub fn ignores_accuser(&self, member: MemberId, from: MemberId) -> bool {
        self.non_alive_filter.may_have(member) && self.non_alive.ignores(member, from)
    }

    /// Prefetches the record that [`Self::ignores_accuser`] reads.
    #[inline]
    pub fn prefetch_record(&self, member: MemberId) {
        self.non_alive.prefetch(member);
    }

    /// Prefetches the heap memory that the node points to directly.
    #[inline]
    pub fn prefetch_pointees(&self) {
        self.queue.prefetch_pointees();
        self.non_alive.prefetch_pointees();
        prefetch_all(self.relayed_pings.as_slices().0);
    }

    /// Prefetches the node's record of a member and the position of its broadcast.
    #[inline]
    pub(super) fn prefetch_member(&self, member: MemberId) {
        self.non_alive.prefetch(member);
        self.queue.prefetch_member(member);
    }

    /// Returns whether a suspicion may expire by `now`.
    #[inline]
    pub fn may_expire_by(&self, now: Time) -> bool {
        self.non_alive.next_deadline() <= now
    }

    /// Prefetches the memory for the suspicions that are due, and the records for the next timers,
    /// which are checked afterward.
    pub(super) fn prefetch_expiries<V: View, O: Outbox>(&self, env: &mut Env<'_, V, O>) {
        if !self.may_expire_by(env.now) {
            return;
        }
        for (at, member) in self.non_alive.timers().take(prefetch::BATCH) {
            self.non_alive.prefetch(member);
            if at <= env.now {
                self.queue.prefetch_member(member);
                env.view.prefetch(member);
                env.out.prefetch_member(member);
            }
        }
        self.queue.prefetch_for_push();
    }

    /// Handles a packet's messages: alive messages first, and each group in reverse order.
    ///
    /// Most messages have no effect, and a first pass filters them out. Only an alive message can
    /// make a later, otherwise redundant message about the same member relevant. The rest are handled
    /// in batches, each of which prefetches for the next.
    pub(super) fn handle_messages<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        messages: &[Message],
    ) {
        let mut news = std::mem::take(&mut env.world.scratch.news);
        news.clear();
        let (interner, held) = (&env.world.interner, &mut env.world.scratch.held);
        for message in messages.iter().take_while(|message| message.kind() != MessageKind::User) {
            env.view.prefetch(interner.state(message.state_id()).member);
        }
        // Read the view in a loop of its own, so that the remaining cache misses overlap.
        held.clear();
        held.extend(messages.iter().map(|message| match message.kind() {
            MessageKind::User => None,
            _ => env.view.get(interner.state(message.state_id()).member),
        }));
        self.queue.prefetch_for_push();
        let mut with_alive_news = MemberFilter::default();
        for are_alive in [true, false] {
            let is_next =
                |(message, _): &(&Message, _)| (message.kind() == MessageKind::Alive) == are_alive;
            for (&message, &held) in messages.iter().zip(&*held).rev().filter(is_next) {
                if message.kind() != MessageKind::User {
                    let member = interner.state(message.state_id()).member;
                    if is_redundant(interner, held, message) && !with_alive_news.may_have(member) {
                        continue;
                    }
                    if are_alive {
                        with_alive_news.insert(member);
                    }
                }
                news.push(message);
            }
        }
        let mut upcoming = news.chunks(prefetch::BATCH);
        self.prefetch_news(env, upcoming.next().unwrap_or(&[]));
        for batch in news.chunks(prefetch::BATCH) {
            self.handle_message(env, batch[0]);
            self.prefetch_news(env, upcoming.next().unwrap_or(&[]));
            for &message in &batch[1..] {
                self.handle_message(env, message);
            }
        }
        env.world.scratch.news = news;
    }

    /// Prefetches the memory needed to accept these messages.
    #[inline]
    fn prefetch_news<V: View, O: Outbox>(&self, env: &mut Env<'_, V, O>, news: &[Message]) {
        let interner = &env.world.interner;
        for message in news.iter().filter(|message| message.kind() != MessageKind::User) {
            let member = interner.state(message.state_id()).member;
            self.prefetch_member(member);
            interner.prefetch_attributes(message.state_id());
            if message.kind() != MessageKind::Suspect {
                env.out.prefetch_member(member);
            }
        }
    }

    /// Handles a gossiped message.
    pub(super) fn handle_message<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        message: Message,
    ) {
        match message.kind() {
            MessageKind::Alive => {
                self.alive_node(env, message.state_id(), Origin::Received(Via::Packet));
            }
            MessageKind::Suspect => {
                self.suspect_node(env, message.state_id(), message.from(), Via::Packet);
            }
            MessageKind::Dead => {
                self.dead_node(env, message.state_id(), message.from(), Via::Packet);
            }
            MessageKind::User => {
                env.out.emit(Event::UserMessage { message_id: message.state_id().0 });
            }
        }
    }

    /// Handles an alive message (`state.go: aliveNode`; memberlist 6.1).
    ///
    /// A message newer than the member's record replaces the record and is rebroadcast. A message
    /// about this node that conflicts with its own record is refuted.
    pub(super) fn alive_node<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        claim: MemberStateId,
        origin: Origin,
    ) {
        let a = env.world.interner.state(claim);
        // By far the most frequent case: the message equals the record.
        let old = env.view.get(a.member);
        if old == Some(claim) && matches!(origin, Origin::Received(_)) {
            return;
        }
        let about_self = a.member == self.me();
        if self.has_left && about_self
            || env.out.checks_members() && env.out.refusal(&[a.member]).is_some()
        {
            return;
        }
        let old_record = old.map(|id| env.world.interner.state(id));
        let record = old_record.unwrap_or_else(|| self.insert_record(env, a));
        let address = |b: MemberState| env.world.interner.attributes(b.attributes).address;
        let mut is_reclaimed = false;
        if a.attributes != record.attributes && address(a) != address(record) {
            is_reclaimed = record.status == Status::Left
                || record.status == Status::Dead && self.may_reclaim(env, a.member);
            if !is_reclaimed {
                if let Some(held) = old {
                    let claimed = address(a);
                    env.out.emit(Event::Conflict { member: a.member, claimed, held });
                }
                return;
            }
            if let Some(held) = old {
                env.out.emit(Event::Reclaimed { held, to: address(a) });
            }
        }
        if about_self {
            if a.incarnation < record.incarnation {
                return;
            }
        } else if !is_reclaimed && a.incarnation <= record.incarnation {
            return;
        }
        self.timers_dirty = true;
        let notify = match origin {
            Origin::Received(_) if about_self => {
                if a.incarnation != record.incarnation || a.attributes != record.attributes {
                    self.refute(env, a.incarnation, Message::alive(claim));
                    env.out.emit(Event::Accepted { kind: Status::Alive });
                }
                return;
            }
            Origin::Received(_) => Notify::None,
            Origin::Own(notify) => notify,
        };
        self.broadcast(env, BroadcastName::Member(a.member), Message::alive(claim), notify);
        if record.status != Status::Alive {
            self.non_alive.set_alive(&env.world.timeouts, a.member);
            self.non_alive_filter = self.non_alive.filter();
        }
        let via = match origin {
            Origin::Received(via) => via,
            Origin::Own(_) => Via::Own,
        };
        self.update_record(env, old, claim, a.member, via);
        env.out.emit(Event::Accepted { kind: Status::Alive });
    }

    /// Inserts a new member as dead at incarnation 0, for the alive message to overwrite. If the
    /// message also has incarnation 0, the member stays dead (memberlist S22).
    fn insert_record<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        a: MemberState,
    ) -> MemberState {
        let mut rng = self.rng(env, RngPurpose::Order);
        self.order.insert(a.member, &mut rng);
        self.order_draws = rng.drawn() as u32;
        let record = MemberState { status: Status::Dead, incarnation: 0, ..a };
        self.state_bytes += u64::from(env.world.sizes.state_entry(&env.world.interner, record));
        if a.incarnation == 0 {
            let id = env.world.interner.intern_state(record);
            env.view.set(a.member, id);
            self.non_alive.set_dead_or_left(&env.world.timeouts, a.member, None, Status::Dead);
            self.non_alive_filter.insert(a.member);
        }
        record
    }

    /// Whether a dead member's name may be reclaimed at another address (memberlist 6.1).
    fn may_reclaim<V, O: Outbox>(&self, env: &Env<'_, V, O>, member: MemberId) -> bool {
        let after = env.config.dead_node_reclaim_time;
        after > 0
            && !self.non_alive.get(member).is_some_and(|record| record.is_within(after, env.now))
    }

    /// Handles a suspect message (`state.go: suspectNode`; memberlist 6.2).
    ///
    /// The first message starts a suspicion, and messages from other reporters shorten its timeout.
    /// If this node is the suspect, it refutes the message.
    pub(super) fn suspect_node<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        claim: MemberStateId,
        from: MemberId,
        via: Via,
    ) {
        let s = env.world.interner.state(claim);
        if self.ignores_accuser(s.member, from) {
            return;
        }
        let Some(old) = env.view.get(s.member) else { return };
        let record = env.world.interner.state(old);
        if s.incarnation < record.incarnation {
            return;
        }
        let message = Message::suspect(claim, from);
        if record.status == Status::Suspect {
            self.timers_dirty = true;
            self.non_alive.confirm(&env.world.timeouts, env.now, s.member, from);
            env.out.emit(Event::Confirmed { member: s.member, from });
            self.broadcast(env, BroadcastName::Member(s.member), message, Notify::None);
            return;
        }
        if record.status != Status::Alive {
            return;
        }
        if s.member == self.me() {
            self.refute(env, s.incarnation, message);
            return;
        }
        self.broadcast(env, BroadcastName::Member(s.member), message, Notify::None);
        let new = env.world.interner.intern_accepted(old, Status::Suspect, s.incarnation);
        let limits = formulas::suspicion_limits(env.config, self.order.len());
        let stage = env.world.timeouts.first_stage(limits);
        self.non_alive.start_suspicion(&env.world.timeouts, env.now, s.member, from, stage);
        self.timers_dirty = true;
        self.non_alive_filter.insert(s.member);
        self.update_record(env, Some(old), new, from, via);
        env.out.emit(Event::Accepted { kind: Status::Suspect });
    }

    /// Handles a dead message (`state.go: deadNode`; memberlist 6.3).
    ///
    /// Marks the member as left if it reported itself, and as dead otherwise. If the message is
    /// about this node, the node refutes it unless it is leaving.
    pub(super) fn dead_node<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        claim: MemberStateId,
        from: MemberId,
        via: Via,
    ) {
        let d = env.world.interner.state(claim);
        if self.status(d.member).is_dead_or_left() {
            return;
        }
        let Some(old) = env.view.get(d.member) else { return };
        let record = env.world.interner.state(old);
        if d.incarnation < record.incarnation {
            return;
        }
        if via != Via::Own
            && record.status == Status::Suspect
            && let Some(suspicion) = self.non_alive.get(d.member)
        {
            env.out.emit(Event::SuspicionOverruled { member: d.member, since: suspicion.since() });
        }
        self.timers_dirty = true;
        let about_self = d.member == self.me();
        if about_self && !self.has_left {
            self.refute(env, d.incarnation, Message::dead(claim, from));
            return;
        }
        let notify = if about_self { Notify::Call(LEAVE) } else { Notify::None };
        self.broadcast(env, BroadcastName::Member(d.member), Message::dead(claim, from), notify);
        let status = if from == d.member { Status::Left } else { Status::Dead };
        let new = env.world.interner.intern_accepted(old, status, d.incarnation);
        self.non_alive.set_dead_or_left(&env.world.timeouts, d.member, Some(env.now), status);
        self.non_alive_filter.insert(d.member);
        self.update_record(env, Some(old), new, from, via);
        env.out.emit(Event::Accepted { kind: Status::Dead });
    }

    /// Refutes a message about this node by broadcasting an alive message with a higher
    /// incarnation, and increments the health score. The broadcast is queued under the node's
    /// address instead of its name (`state.go: refute`; memberlist 6.4, S14).
    fn refute<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        accused_incarnation: u32,
        message: Message,
    ) {
        let me = self.me();
        self.incarnation = self.incarnation.wrapping_add(1);
        if accused_incarnation >= self.incarnation {
            self.incarnation = accused_incarnation.wrapping_add(1);
        }
        let Some(old) = env.view.get(me) else { return };
        let record = env.world.interner.state(old);
        let new = MemberState { incarnation: self.incarnation, ..record };
        let new = env.world.interner.intern_state(new);
        env.out.emit(Event::Refuted { incarnation: self.incarnation, message, held: old });
        self.update_record(env, Some(old), new, me, Via::Own);
        self.apply_health(env, 1);
        self.broadcast(env, BroadcastName::Address, Message::alive(new), Notify::None);
    }

    /// Declares the suspect with the earliest expired suspicion dead (`state.go: suspectNode`;
    /// memberlist 5.5).
    pub(super) fn expire_suspicion<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        let (member, suspicion) =
            self.non_alive.next_to_expire().expect("a deadline that is due has a timer");
        let since = suspicion.since();
        let StageTimeout { confirmations, expected, .. } = env.world.timeouts.get(suspicion.stage);
        let held = env.view.get(member).expect("a suspect is known");
        env.out.emit(Event::SuspicionExpired { member, confirmations, expected, since });
        self.dead_node(env, held.with_status(Status::Dead), self.me(), Via::Own);
    }

    /// Replaces a member's record and updates the total record length.
    pub(super) fn update_record<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        old: Option<MemberStateId>,
        new: MemberStateId,
        from: MemberId,
        via: Via,
    ) {
        let interner = &env.world.interner;
        let state = interner.state(new);
        // `insert_record` has added the length of a new record with incarnation 0.
        let inserted = MemberState { incarnation: 0, ..state };
        let before = old.map_or(inserted, |old| interner.state(old));
        if (before.incarnation, before.attributes) != (state.incarnation, state.attributes) {
            self.state_bytes += u64::from(env.world.sizes.state_entry(interner, state));
            self.state_bytes -= u64::from(env.world.sizes.state_entry(interner, before));
        }
        if state.member == self.me() {
            self.identity.attributes = state.attributes;
            self.address = interner.attributes(state.attributes).address;
        }
        env.view.set(state.member, new);
        env.out.emit(Event::StateChanged { member: state.member, old, new, from, via });
    }

    /// Removes a reaped member's record.
    pub(super) fn forget_record<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        member: MemberId,
    ) {
        if let Some(old) = env.view.get(member) {
            let state = env.world.interner.state(old);
            self.state_bytes -= u64::from(env.world.sizes.state_entry(&env.world.interner, state));
            env.view.forget(member);
            env.out.emit(Event::Reaped { member, old });
        }
    }
}
