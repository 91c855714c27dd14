//! The gossip loop, packing and piggybacking (`state.go: gossip`, `net.go: sendMsg`,
//! `broadcast.go: getBroadcasts`; memberlist 7).

use super::{DelegateBudget, Env, Node, Outbox, RngPurpose, probe::Candidates};
use crate::{
    belief::{AddressId, MemberId},
    formulas,
    message::{Message, OutgoingPacket, Packet, Primary, Purpose},
    queue::Budget,
    rng::Rng,
    sizes::Contents,
    time::{NEVER, Time, next_tick},
    view::View,
};

/// Bytes that a message takes in a compound in addition to its length (`net.go: compoundOverhead`).
const COMPOUND_OVERHEAD: u32 = 2;
/// The same for a user message, which has a type byte too.
const USER_OVERHEAD: u32 = COMPOUND_OVERHEAD + 1;
/// Bytes of a compound's header.
const COMPOUND_HEADER_OVERHEAD: u32 = 2;

/// The state of a gossip tick that is not over: its node is frozen, or its delegate goes first.
#[derive(Clone, Debug, Default)]
pub(super) struct Gossip {
    /// Members that the tick has still to send to; the last one is next.
    remaining: Vec<MemberId>,
    /// When a send blocked, because the node is frozen.
    blocked_since: Option<Time>,
    /// The tick waits for the delegate ([`Outbox::interrupts_gossip`]).
    is_interrupted: bool,
}

impl Gossip {
    /// Whether a tick is not over.
    pub(super) fn is_unfinished(&self) -> bool {
        self.blocked_since.is_some() || self.is_interrupted
    }
}

impl Node {
    /// Schedules the next gossip tick after this instant, unless one is scheduled.
    #[inline]
    pub(super) fn arm_gossip<V, O: Outbox>(&mut self, env: &Env<'_, V, O>) {
        if self.next_gossip_tick == NEVER {
            self.schedule_gossip_tick(env, env.now);
        }
    }

    /// The same, but a gossip tick at this very instant is still to come: calls of the application
    /// precede it.
    pub(super) fn arm_gossip_before_tick<V, O: Outbox>(&mut self, env: &Env<'_, V, O>) {
        if self.next_gossip_tick == NEVER {
            self.schedule_gossip_tick(env, env.now.saturating_sub(1));
        }
    }

    /// Schedules the first gossip tick after a time, if a broadcast is queued. In the original the
    /// ticker always runs; but a tick with empty queues has no effect, so the node is not woken for
    /// it.
    pub(super) fn schedule_gossip_tick<V, O: Outbox>(&mut self, env: &Env<'_, V, O>, after: Time) {
        let period = env.config.gossip_interval;
        if self.nothing_to_gossip(env) || period == 0 || env.config.gossip_nodes == 0 {
            return;
        }
        self.next_gossip_tick = next_tick(self.first_gossip_tick, period, after);
    }

    /// Whether neither the node nor its delegate has queued broadcasts.
    fn nothing_to_gossip<V, O: Outbox>(&self, env: &Env<'_, V, O>) -> bool {
        self.queue.is_empty() && !env.out.has_broadcasts()
    }

    /// Schedules the next gossip tick after the delegate has queued a broadcast. With
    /// `before_tick`, a tick at this very time is still to come: calls of the application precede
    /// it.
    pub fn rearm_gossip<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>, before_tick: bool) {
        if before_tick {
            self.arm_gossip_before_tick(env);
        }
        self.update_timers(env);
    }

    /// Whether a probe or a suspicion that expires at the time of a gossip tick is handled before
    /// the tick.
    ///
    /// Probe and gossip tickers start together, so a failed probe often expires exactly at a gossip
    /// tick, and its suspicion may, too. In the original the scheduler decides which goroutine runs
    /// first. Each runs some scheduling latency after its timer. The gossip loop is late by one
    /// latency. The probe loop is late by two: one when it set its deadline, and one when that
    /// passes. The suspicion's timer adds a third. If all latencies are independent and have the
    /// same exponential distribution, the sum of `k` of them is the shorter with probability
    /// `2^-k`. The model considers scheduling nowhere else.
    pub(super) fn overtakes_gossip<V, O: Outbox>(&self, env: &Env<'_, V, O>) -> bool {
        let (period, now) = (env.config.gossip_interval, env.now);
        let probe_expires = self.probe.expiry() == now;
        let none_due = self.next_other_timer > now && !self.timers_dirty;
        if !probe_expires && (none_due || self.non_alive.next_deadline() != now) {
            return false;
        }
        if period == 0
            || now < self.first_gossip_tick
            || !(now - self.first_gossip_tick).is_multiple_of(period)
        {
            return false;
        }
        let latencies = if probe_expires { 2 } else { 3 };
        self.rng(env, RngPurpose::Race).word() >> (64 - latencies) == 0
    }

    /// The gossip tick after what has overtaken it, whose broadcasts it sends.
    pub(super) fn late_gossip_tick<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        self.arm_gossip_before_tick(env);
        if self.next_gossip_tick <= env.now {
            self.gossip_tick(env);
        }
    }

    /// A gossip tick: sends a packet of queued broadcasts to each of some random members
    /// (`state.go: gossip`; memberlist 7.1).
    pub(super) fn gossip_tick<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        self.next_gossip_tick = NEVER;
        let is_blocked = self.has_unfinished_work && self.gossip.blocked_since.is_some();
        if is_blocked || self.nothing_to_gossip(env) || !env.out.try_begin_gossip() {
            return;
        }
        self.queue.prefetch_for_fill();
        let mut targets = std::mem::take(&mut env.world.scratch.selected);
        targets.clear();
        self.select(env, env.config.gossip_nodes, Candidates::Gossip, &mut targets);
        targets.reverse();
        self.gossip_to(env, &mut targets);
        env.world.scratch.selected = targets;
    }

    /// Goes on with a tick that is not over.
    fn continue_gossip<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        let mut targets = std::mem::take(&mut self.gossip.remaining);
        self.gossip_to(env, &mut targets);
    }

    /// Fills and sends a packet for each target, from the last on. The tick ends when there are no
    /// broadcasts left to send. If it has to wait, the remaining targets are stored.
    fn gossip_to<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        targets: &mut Vec<MemberId>,
    ) {
        while let Some(target) = targets.pop() {
            let config = env.config;
            // Where there are keys, room for encryption is left even if packets are not encrypted.
            let avail = i64::from(config.udp_buffer_size)
                - i64::from(
                    COMPOUND_HEADER_OVERHEAD + config.label_overhead() + config.encrypt_overhead(),
                );
            let mut messages = std::mem::take(&mut env.world.scratch.messages);
            messages.clear();
            let len = self.get_broadcasts(env, avail, &mut messages);
            if messages.is_empty() {
                targets.clear();
            } else if let Some(to) = env.view.address(&env.world.interner, target) {
                for chunk in messages.chunks(255) {
                    let messages_len = len.filter(|_| chunk.len() == messages.len());
                    let packet = OutgoingPacket::new(Primary::None, chunk);
                    self.send_packet(env, to, OutgoingPacket { messages_len, crc: true, ..packet });
                }
                if self.is_frozen {
                    env.world.scratch.messages = messages;
                    self.gossip.blocked_since = Some(env.now);
                    self.has_unfinished_work = true;
                    self.gossip.remaining.clone_from(targets);
                    return;
                }
            }
            env.world.scratch.messages = messages;
            if !targets.is_empty() && env.out.interrupts_gossip() {
                self.gossip.is_interrupted = true;
                self.has_unfinished_work = true;
                self.gossip.remaining.clone_from(targets);
                return;
            }
        }
    }

    /// Whether a gossip tick waits for the delegate ([`Outbox::interrupts_gossip`]).
    pub fn is_gossip_interrupted(&self) -> bool {
        self.gossip.is_interrupted
    }

    /// Goes on with a gossip tick that waited for the delegate, if there is one.
    pub fn resume_gossip<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        if std::mem::take(&mut self.gossip.is_interrupted) {
            self.continue_gossip(env);
            self.update_timers(env);
        }
    }

    /// Goes on with a tick whose send blocked. The original's ticker remembers one tick that came
    /// meanwhile, and that tick follows at once.
    pub(super) fn gossip_thaw<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        let Some(since) = self.gossip.blocked_since.take() else { return };
        self.continue_gossip(env);
        let ticks = |until: Time| {
            until.saturating_since(self.first_gossip_tick) / env.config.gossip_interval.max(1)
        };
        if ticks(env.now) > ticks(since) {
            self.gossip_tick(env);
        }
    }

    /// Appends the node's own broadcasts that fit into `avail` bytes, then those of the delegate
    /// (`broadcast.go: getBroadcasts`; memberlist 7.2). Returns their length if all are the node's.
    fn get_broadcasts<V, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        avail: i64,
        messages: &mut Vec<Message>,
    ) -> Option<u32> {
        if avail <= 0 {
            return None;
        }
        let transmit_limit =
            formulas::retransmit_limit(env.config.retransmit_mult, self.order.len());
        let id_reset = env.config.quirks.queue_id_reset;
        let limit = avail as u32;
        let budget = Budget { overhead: COMPOUND_OVERHEAD, limit, transmit_limit };
        let used = self.queue.fill(budget, id_reset, |message| messages.push(message));
        let len = used - COMPOUND_OVERHEAD * messages.len() as u32;
        if env.out.has_broadcasts() {
            let limit = limit.saturating_sub(used);
            if limit > USER_OVERHEAD {
                let room = DelegateBudget { overhead: USER_OVERHEAD, limit };
                env.out.get_broadcasts(room, messages);
                return None;
            }
        }
        Some(len)
    }

    /// Sends a ping, ack or nack with the broadcasts that fit beside it (`net.go: sendMsg`;
    /// memberlist 7.4).
    pub(super) fn send_with_piggyback<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        to: AddressId,
        primary: Primary,
    ) {
        if self.nothing_to_gossip(env) {
            self.send_packet(env, to, OutgoingPacket::new(primary, &[]));
            return;
        }
        self.queue.prefetch_for_fill();
        let config = env.config;
        let encryption = if config.gossip_verify_outgoing { config.encrypt_overhead() } else { 0 };
        let len = env.world.sizes.primary_len(&env.world.interner, self.me(), primary);
        let avail = i64::from(config.udp_buffer_size)
            - i64::from(len + COMPOUND_HEADER_OVERHEAD + config.label_overhead() + encryption);
        let mut messages = std::mem::take(&mut env.world.scratch.messages);
        messages.clear();
        let messages_len = self.get_broadcasts(env, avail, &mut messages);
        let packet = OutgoingPacket::new(primary, &messages);
        self.send_packet(env, to, OutgoingPacket { messages_len, ..packet });
        env.world.scratch.messages = messages;
    }

    /// Sends a packet. It has a checksum if the original knows the destination's record
    /// (`net.go: rawSendMsgPacket`; memberlist 7.3).
    pub(super) fn send_packet<V, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        to: AddressId,
        packet: OutgoingPacket<'_>,
    ) {
        let me = self.me();
        let world = &mut *env.world;
        let contents = Contents { interner: &world.interner, delegates: &world.delegates };
        let len = world.sizes.packet(contents, env.config, me, packet);
        let OutgoingPacket { primary, messages, .. } = packet;
        let purpose = if primary == Primary::None { Purpose::Gossip } else { Purpose::Probe };
        let envelope = env.config.envelope();
        env.out.send(to, Packet { primary, messages, payload: None, envelope, len, purpose });
    }
}
