//! The probe loop and the handlers for pings, indirect pings, acks and nacks
//! (`state.go: probe, probeNode`, `net.go: handlePing, handleIndirectPing, handleAck, handleNack`;
//! memberlist 3.2 to 4.8).
//!
//! ```text
//! Idle --tick--> Direct --ack--> Idle
//!                   \--ProbeTimeout--> AskingRelays --> Indirect --ack or expiry--> Idle
//! ```
//!
//! A node runs one probe at a time. Without a UDP ack, a probe runs until it expires after
//! `ProbeInterval * (score + 1)`, even if the TCP fallback ping succeeds earlier. If a tick occurs
//! during a probe, the next probe starts as soon as the current one ends.
//!
//! Identifiers use `relay` for an intermediary: a member that pings the target on the prober's
//! behalf in an indirect probe.

use super::{
    DialPurpose, Env, Event, Node, Outbox, RngPurpose, Source, StreamAction, StreamError,
    StreamEvent, StreamKind, StreamMessage, Via, non_alive::NonAliveMember,
};
use crate::{
    config::{Compat, Config},
    intern::LiveIds,
    member::{AddressId, MemberId, MemberStateId, Status},
    message::{Message, OutgoingPacket, Primary},
    order::MemberOrder,
    rng::Rng,
    select,
    time::{NEVER, Time},
    view::View,
};

/// The outcome of a probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum ProbeEnd {
    /// A direct ack arrived within the probe timeout.
    Direct,
    /// A late direct ack or an indirect ack arrived.
    Late,
    /// Only the TCP fallback ping was answered.
    Stream,
    /// No ping was answered, so the node suspects the target.
    Failed,
    /// Sending the ping failed, so the probe ended without a result (v0.2.2 only).
    Unsent,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub(super) enum Phase {
    /// Between probes.
    #[default]
    Idle,
    /// Blocked on sending the ping because the node is paused.
    Sending,
    /// Waiting for the direct ack.
    Direct,
    /// Sending the indirect pings. The probe stays in this phase only while the node is paused.
    AskingRelays,
    /// Waiting for any ack until the probe expires.
    Indirect,
}

/// The state of the probe loop.
#[derive(Clone, Debug, Default)]
pub(super) struct Probe {
    pub(super) phase: Phase,
    /// A tick occurred during the current probe.
    pub(super) is_tick_pending: bool,
    /// The probe deadline has passed.
    has_expired: bool,
    /// An ack arrived while the probe loop was blocked.
    has_ack: bool,
    /// The TCP fallback ping was answered.
    has_stream_ack: bool,
    /// Sending the ping failed.
    is_unsent: bool,
    seq: u32,
    target: MemberId,
    address: AddressId,
    /// The target's state when the ping was sent.
    state: MemberStateId,
    /// Number of intermediaries, each of which should send an ack or a nack.
    expected_nacks: u32,
    /// Number of nacks received.
    nacks: u32,
    /// The token of the TCP fallback ping's connection, or 0 if there is none.
    stream_token: u32,
    /// When the ping was sent.
    sent: Time,
    /// When the wait for a direct ack ends.
    direct_deadline: Time,
    /// When the probe expires.
    deadline: Time,
    /// The intermediaries that have not been asked yet, in reverse order.
    unasked: Vec<MemberId>,
}

impl Probe {
    /// Returns the probe's next deadline.
    #[inline]
    pub(super) fn next_timer(&self) -> Time {
        self.direct_timeout().min(self.expiry())
    }

    /// Returns the direct ack deadline, or [`NEVER`] if the probe is not waiting for one.
    #[inline]
    pub(super) fn direct_timeout(&self) -> Time {
        if self.phase == Phase::Direct { self.direct_deadline } else { NEVER }
    }

    /// Returns the overall probe deadline, or [`NEVER`] if no probe is running or it has already
    /// expired.
    #[inline]
    pub(super) fn expiry(&self) -> Time {
        if self.phase == Phase::Idle || self.has_expired { NEVER } else { self.deadline }
    }

    /// Returns whether no probe is running or pending.
    #[inline]
    pub(super) fn is_idle(&self) -> bool {
        self.phase == Phase::Idle && !self.is_tick_pending
    }

    /// Creates a probe whose ping was sent at time `sent` with health score `score`.
    pub(super) fn started(
        config: &Config,
        sent: Time,
        score: u32,
        seq: u32,
        target: MemberId,
        state: MemberStateId,
        address: AddressId,
    ) -> Self {
        Self {
            phase: Phase::Direct,
            seq,
            target,
            address,
            state,
            sent,
            direct_deadline: sent + config.probe_timeout_at(score),
            deadline: sent + config.probe_interval * u64::from(score + 1),
            ..Self::default()
        }
    }
}

/// A ping that this node sent on behalf of another node's indirect probe.
#[derive(Clone, Copy, Debug)]
pub(super) struct RelayedPing {
    /// Sequence number of this node's ping.
    seq: u32,
    /// Sequence number of the prober's indirect ping.
    prober_seq: u32,
    /// The prober's address.
    reply_to: AddressId,
    /// Whether the prober wants a nack.
    nack: bool,
    /// When the wait for the ack ends.
    pub(super) deadline: Time,
}

impl Node {
    /// Handles a probe tick. Ticks stay on schedule however long a probe takes, and one tick that
    /// occurs during a probe is buffered (memberlist 3.2).
    pub(super) fn probe_tick<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        self.next_probe_tick += env.config.probe_interval;
        if env.config.probe_interval == 0 {
            // A settings change disabled probing.
            self.next_probe_tick = NEVER;
            return;
        }
        if self.probe.phase == Phase::Idle {
            self.probe_next(env);
        } else {
            self.probe.is_tick_pending = true;
        }
    }

    /// Drops all probe ticks that are due except the last, as a Go ticker does after the process was
    /// suspended.
    pub fn skip_missed_probe_ticks(&mut self, config: &Config, now: Time) {
        let late = now.saturating_since(self.next_probe_tick);
        self.next_probe_tick += late - late.checked_rem(config.probe_interval).unwrap_or(late);
    }

    /// Probes the next alive or suspect member in the list (`state.go: probe`). The search is
    /// limited to one step per member, and wrapping the cursor counts as a step, so a tick in a
    /// tiny cluster may find no target (memberlist S5).
    fn probe_next<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        let mut checked = 0;
        loop {
            if checked >= self.order.len() {
                return;
            }
            if self.cursor >= self.order.len() {
                self.reset_nodes(env);
                self.cursor = 0;
                checked += 1;
                continue;
            }
            let member = self.order.at(self.cursor);
            self.cursor += 1;
            let status = self.status(member);
            if member == self.me() || status.is_dead_or_left() {
                checked += 1;
                continue;
            }
            self.probe_node(env, member, status);
            return;
        }
    }

    /// Starts a probe by pinging the target. A ping to a suspect also carries the suspect message.
    /// The probe deadline scales with this node's health score (`state.go: probeNode`; memberlist
    /// 4.1).
    fn probe_node<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        target: MemberId,
        status: Status,
    ) {
        let Some(id) = env.view.get(target) else { return };
        let Some(address) = env.view.address(&env.world.interner, target) else { return };
        let seq = self.next_sequence();
        let score = self.health_score;
        let unasked = std::mem::take(&mut self.probe.unasked);
        let started = Probe::started(env.config, env.now, score, seq, target, id, address);
        self.probe = Probe { unasked, ..started };
        env.out.emit(Event::Probing { target, seq, score });
        let primary = Primary::Ping { seq, target, reply_to: self.address };
        if status == Status::Alive || !env.config.lifeguard.buddy_system {
            self.send_with_piggyback(env, address, primary);
        } else {
            // Lifeguard's Buddy System: notify the suspect so that it can refute immediately.
            let messages = [Message::suspect(id.with_status(Status::Suspect), self.me())];
            let packet = OutgoingPacket::new(primary, &messages);
            self.send_packet(env, address, OutgoingPacket { crc: true, ..packet });
        }
        if self.is_frozen {
            self.probe.phase = Phase::Sending;
            // The wait for the ack begins when the ping is sent.
            self.probe.direct_deadline = NEVER;
        } else if !env.out.can_send() {
            self.handle_send_error(env);
        }
    }

    /// Handles a failure to send the ping. The probe continues as if the ping had gone unanswered,
    /// except in v0.2.2, where it ends without a result (memberlist 4.3).
    fn handle_send_error<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        if env.config.compat == Compat::Head {
            self.probe.is_unsent = true;
            self.ask_relays(env);
        } else {
            let target = self.probe.target;
            env.out.emit(Event::Probed { target, end: ProbeEnd::Unsent, after: 0 });
            self.finish_probe(env, 0);
        }
    }

    /// Handles the probe's expiry or its direct ack timeout.
    pub(super) fn on_probe_timer<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        if self.probe.expiry() <= env.now {
            self.probe.has_expired = true;
            match self.probe.phase {
                Phase::Direct => self.ask_relays(env),
                Phase::Indirect => self.probe_expired(env),
                Phase::Idle | Phase::Sending | Phase::AskingRelays => {}
            }
        }
        if self.probe.direct_timeout() <= env.now {
            self.ask_relays(env);
        }
    }

    /// Starts an indirect probe after no direct ack arrived. Asks random members to ping the target
    /// and sends a TCP fallback ping (`state.go: probeNode`; memberlist 4.1).
    fn ask_relays<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        let timed_out = self.probe.direct_deadline <= env.now && !self.probe.is_unsent;
        let target = self.probe.target;
        env.out.emit(Event::IndirectProbe { target, timed_out });
        let mut relays = std::mem::take(&mut self.probe.unasked);
        self.select(env, env.config.indirect_checks, Candidates::Relays { target }, &mut relays);
        self.probe.expected_nacks = relays.len() as u32;
        // The list is consumed from the end.
        relays.reverse();
        self.probe.unasked = relays;
        self.ask_remaining(env);
    }

    /// Sends the remaining indirect pings, then the TCP fallback ping.
    fn ask_remaining<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        self.probe.phase = Phase::AskingRelays;
        while let Some(relay) = self.probe.unasked.pop() {
            let primary = Primary::IndirectPing {
                seq: self.probe.seq,
                target: self.probe.target,
                address: self.probe.address,
                nack: true,
                reply_to: self.address,
            };
            if let Some(to) = env.view.address(&env.world.interner, relay) {
                self.send_with_piggyback(env, to, primary);
                if self.is_frozen {
                    return;
                }
            }
        }
        self.probe.phase = Phase::Indirect;
        if !env.config.disable_tcp_pings && env.now < self.probe.deadline {
            let (token, to) = (self.next_token(), self.probe.address);
            self.probe.stream_token = token;
            env.out.stream_action(StreamAction::Dial { token, to, kind: StreamKind::Ping });
            env.out.emit(Event::Dialled {
                token,
                to,
                purpose: DialPurpose::Ping(self.probe.target),
            });
        }
        if self.probe.has_ack {
            self.probe_succeeded(env, ProbeEnd::Late);
        } else if self.probe.has_expired {
            self.probe_expired(env);
        }
    }

    /// Handles a connection event for the TCP fallback ping. Returns `false` if the event belongs
    /// to another connection.
    pub(super) fn handle_ping_stream<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        event: StreamEvent,
    ) -> bool {
        let Probe { phase, stream_token, seq, target, .. } = self.probe;
        let is_own = |token| token == stream_token && phase == Phase::Indirect;
        match event {
            StreamEvent::Connected { token } if is_own(token) => {
                env.out.emit(Event::Connected { token });
                let message = StreamMessage::Ping { seq, target };
                let (sizes, interner) = (&mut env.world.sizes, &env.world.interner);
                let len = sizes.stream_ping(interner, env.config, seq, target, self.identity.me);
                env.out.stream_action(StreamAction::Send { token, message, len });
            }
            StreamEvent::Reply { token, message } if is_own(token) => {
                self.probe.has_stream_ack |= message == StreamMessage::Ack { seq };
            }
            StreamEvent::Failed { token, why } if is_own(token) => {
                self.probe.stream_token = 0;
                env.out.emit(Event::StreamPingFailed { token, why });
            }
            _ => return false,
        }
        true
    }

    /// Handles an expired probe. Suspects the target unless it answered the TCP fallback ping. Each
    /// missing nack worsens this node's health score (`state.go: probeNode`; memberlist 2.4, 4.1).
    fn probe_expired<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        let token = self.probe.stream_token;
        if token != 0 {
            env.out.stream_action(StreamAction::Close { token });
        }
        if self.probe.has_stream_ack {
            // A probe answered only over TCP still runs until its deadline (memberlist S4).
            self.probe_succeeded(env, ProbeEnd::Stream);
            return;
        }
        if token != 0 {
            env.out.emit(Event::StreamPingFailed { token, why: StreamError::TimedOut });
        }
        let Probe { target, state, expected_nacks, nacks, .. } = self.probe;
        let incarnation = env.world.interner.state(state).incarnation;
        let delta =
            if expected_nacks > 0 { expected_nacks.saturating_sub(nacks) as i32 } else { 1 };
        let accusation = state.with_status(Status::Suspect);
        self.probe.phase = Phase::Idle;
        let after = env.now - self.probe.sent;
        env.out.emit(Event::Probed { target, end: ProbeEnd::Failed, after });
        env.out.emit(Event::Accused { member: target, incarnation, after });
        self.suspect_node(env, accusation, self.me(), Via::Own);
        self.finish_probe(env, delta);
    }

    /// Completes a probe that received an ack over UDP or TCP.
    fn probe_succeeded<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>, end: ProbeEnd) {
        if end == ProbeEnd::Late && self.probe.stream_token != 0 {
            env.out.stream_action(StreamAction::Close { token: self.probe.stream_token });
        }
        let after = env.now - self.probe.sent;
        env.out.emit(Event::Probed { target: self.probe.target, end, after });
        // If sending the ping failed, a success does not improve the health score.
        let delta = if self.probe.is_unsent { 0 } else { -1 };
        self.finish_probe(env, delta);
    }

    /// Ends the probe, updates the health score and starts the next probe if a tick is pending.
    fn finish_probe<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>, health_delta: i32) {
        self.probe.phase = Phase::Idle;
        self.probe.stream_token = 0;
        self.apply_health(env, health_delta);
        if self.probe.is_tick_pending {
            self.probe.is_tick_pending = false;
            self.probe_next(env);
        }
    }

    /// Resumes a probe that was blocked on sending the ping or an indirect ping.
    pub(super) fn probe_thaw<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        match self.probe.phase {
            Phase::Sending => {
                self.probe.phase = Phase::Direct;
                if self.probe.has_expired {
                    self.ask_relays(env);
                } else {
                    self.probe.direct_deadline =
                        env.now + env.config.probe_timeout_at(self.health_score);
                }
            }
            Phase::AskingRelays => self.ask_remaining(env),
            Phase::Idle | Phase::Direct | Phase::Indirect => {}
        }
    }

    /// Answers a ping, unless it is for another member (`net.go: handlePing`; memberlist 4.8).
    pub(super) fn handle_ping<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        seq: u32,
        target: MemberId,
        reply_to: AddressId,
        from: AddressId,
    ) {
        if target == self.me() {
            let payload = env.out.has_ack_payload();
            self.send_with_piggyback(env, reply_to, Primary::Ack { seq, payload });
        } else {
            env.out.emit(Event::Misaddressed { target, from: Source::Packet(from) });
        }
    }

    /// Pings the target on the prober's behalf. Forwards the target's ack, or sends a nack after
    /// `ProbeTimeout` (`net.go: handleIndirectPing`; memberlist 4.6).
    pub(super) fn handle_indirect_ping<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        primary: Primary,
    ) {
        let Primary::IndirectPing { seq: prober_seq, target, address, nack, reply_to } = primary
        else {
            return;
        };
        let seq = self.next_sequence();
        let deadline = env.now + env.config.probe_timeout;
        let relayed = RelayedPing { seq, prober_seq, reply_to, nack, deadline };
        // This is usually the latest deadline, unless a settings change shortened the timeout.
        let index = self.relayed_pings.partition_point(|ping| ping.deadline <= deadline);
        self.relayed_pings.insert(index, relayed);
        self.timers_dirty = true;
        let ping = Primary::Ping { seq, target, reply_to: self.address };
        self.send_with_piggyback(env, address, ping);
    }

    /// Sends a nack for each indirect probe whose target did not reply in time.
    pub(super) fn expire_relayed_pings<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        while let Some(&ping) = self.relayed_pings.front().filter(|p| p.deadline <= env.now) {
            self.relayed_pings.pop_front();
            if ping.nack {
                self.send_with_piggyback(
                    env,
                    ping.reply_to,
                    Primary::Nack { seq: ping.prober_seq },
                );
            }
        }
    }

    /// Handles an ack. Only its sequence number determines whether it belongs to this node's probe
    /// or to another node's indirect probe (memberlist S26).
    pub(super) fn handle_ack<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>, seq: u32) {
        if seq == self.probe.seq && self.probe.phase != Phase::Idle && !self.probe.has_expired {
            match self.probe.phase {
                Phase::Direct => self.probe_succeeded(env, ProbeEnd::Direct),
                Phase::Indirect => self.probe_succeeded(env, ProbeEnd::Late),
                Phase::Idle | Phase::Sending | Phase::AskingRelays => self.probe.has_ack = true,
            }
            return;
        }
        let is_answered = |ping: &RelayedPing| ping.seq == seq && env.now < ping.deadline;
        if let Some(i) = self.relayed_pings.iter().position(is_answered) {
            if let Some(ping) = self.relayed_pings.remove(i) {
                let primary = Primary::Ack { seq: ping.prober_seq, payload: false };
                self.send_with_piggyback(env, ping.reply_to, primary);
            }
            self.timers_dirty = true;
        }
    }

    /// Handles a nack for this node's probe. Nacks are counted without checking their senders
    /// (memberlist 4.2).
    pub(super) fn handle_nack(&mut self, seq: u32) {
        let probe = &mut self.probe;
        if seq == probe.seq && probe.phase != Phase::Idle && !probe.has_expired {
            probe.nacks += 1;
        }
    }

    /// Appends up to `k` random members to `selected`, starting with one of the delegate's
    /// preferred members, if any (`util.go: kRandomNodes`; memberlist 4.4).
    pub(super) fn select<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        k: u32,
        candidates: Candidates,
        selected: &mut Vec<MemberId>,
    ) {
        let mut rng = self.rng(env, RngPurpose::Select);
        let exhaustive = env.config.compat == Compat::Head;
        let (now, to_the_dead) = (env.now, env.config.gossip_to_the_dead_time);
        let is_eligible = |member: MemberId| {
            let is_target = matches!(candidates, Candidates::Relays { target } if target == member);
            if member == self.me() || is_target {
                return false;
            }
            !self.non_alive_filter.may_have(member)
                || self.non_alive.is_eligible(member, candidates, to_the_dead, now)
        };
        let first = selected.len();
        let for_probe = matches!(candidates, Candidates::Relays { .. });
        if !for_probe {
            env.out.preferred_members(&env.world.delegates, selected);
        }
        let mut k = k;
        if selected.len() > first {
            // Draw from all known preferred members. If the result is dead, do not draw again.
            selected.retain(|&m| env.view.get(m).is_some());
            let found = (selected.len() - first) as u32;
            let drawn = (found > 0).then(|| selected[first + rng.below(found) as usize]);
            selected.truncate(first);
            selected.extend(drawn.filter(|&m| is_eligible(m)));
            k = k.saturating_sub((selected.len() - first) as u32);
        }
        let preferred = selected.get(first).copied();
        let (delegate, shared_data) = (&*env.out, &env.world.delegates);
        let is_allowed = |m| {
            is_eligible(m)
                && Some(m) != preferred
                && (for_probe || delegate.may_select(shared_data, m))
        };
        let scratch = &mut env.world.scratch.shuffle;
        select::k_random_nodes(&self.order, k, exhaustive, &mut rng, scratch, is_allowed, selected);
        self.select_draws = rng.drawn() as u32;
    }

    /// Adds the IDs that the current probe and the indirect probes refer to.
    pub(super) fn mark_probes_live(&self, live: &mut LiveIds) {
        if self.probe.phase != Phase::Idle {
            live.states.insert(self.probe.state.0);
        }
        self.relayed_pings.iter().for_each(|ping| live.addresses.insert(ping.reply_to.0));
    }

    /// Reaps members that died or left long enough ago, and shuffles the member list
    /// (`state.go: resetNodes`; memberlist 3.7).
    fn reset_nodes<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        let (now, config) = (env.now, env.config);
        let is_due = |record: &NonAliveMember| {
            !record.is_within(config.gossip_to_the_dead_time, now)
                && (record.status() == Status::Dead || config.compat == Compat::Head)
        };
        let reaped = self.non_alive.reap(is_due);
        self.non_alive_filter = self.non_alive.filter();
        for &member in &reaped {
            self.forget_record(env, member);
        }
        let len = self.order.len() - reaped.len() as u32;
        let mut rng = self.rng(env, RngPurpose::Order);
        let view = &*env.view;
        self.order =
            MemberOrder::shuffled(len, view.is_dense(len), |out| view.members(out), &mut rng);
        self.order_draws = rng.drawn() as u32;
    }
}

/// The members eligible for selection. The node itself is always excluded.
#[derive(Clone, Copy, Debug)]
pub(super) enum Candidates {
    /// Members that are alive, except the target of the probe.
    Relays {
        /// The target of the probe.
        target: MemberId,
    },
    /// Members that are alive, suspect, or dead for no longer than `GossipToTheDeadTime`.
    Gossip,
    /// Members that are alive.
    Alive,
}
