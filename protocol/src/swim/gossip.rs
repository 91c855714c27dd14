//! The gossip loop, packing and piggybacking (`state.go: gossip`, `net.go: sendMsg`,
//! `broadcast.go: getBroadcasts`; memberlist 7).

use super::{DelegateBudget, Env, Node, Outbox, RngPurpose, probe::Candidates};
use crate::{
    formulas,
    member::{AddressId, MemberId},
    message::{Message, OutgoingPacket, Packet, Primary, Purpose},
    queue::Budget,
    rng::Rng,
    sizes::Contents,
    time::{NEVER, Time, next_tick},
    view::View,
};

/// The per-message overhead in a compound message, in bytes (`net.go: compoundOverhead`).
const COMPOUND_OVERHEAD: u32 = 2;
/// The overhead of a user message in a compound message, including its type byte.
const USER_OVERHEAD: u32 = COMPOUND_OVERHEAD + 1;
/// The length of a compound header in bytes.
const COMPOUND_HEADER_OVERHEAD: u32 = 2;

/// The state of an unfinished gossip tick, which is waiting for the node to resume or for its
/// delegate.
#[derive(Clone, Debug, Default)]
pub(super) struct Gossip {
    /// The targets that remain in this tick, in reverse order.
    remaining: Vec<MemberId>,
    /// The time at which a send blocked because the node was paused.
    blocked_since: Option<Time>,
    /// The tick waits for the delegate ([`Outbox::interrupts_gossip`]).
    is_interrupted: bool,
}

impl Gossip {
    /// Returns whether a tick is in progress.
    pub(super) fn is_unfinished(&self) -> bool {
        self.blocked_since.is_some() || self.is_interrupted
    }
}

impl Node {
    /// Schedules the first gossip tick strictly after the current time, unless one is already
    /// scheduled.
    #[inline]
    pub(super) fn arm_gossip<V, O: Outbox>(&mut self, env: &Env<'_, V, O>) {
        if self.next_gossip_tick == NEVER {
            self.schedule_gossip_tick(env, env.now);
        }
    }

    /// Like `arm_gossip`, but also allows a tick at the current time, because application calls run
    /// before that tick.
    pub(super) fn arm_gossip_before_tick<V, O: Outbox>(&mut self, env: &Env<'_, V, O>) {
        if self.next_gossip_tick == NEVER {
            self.schedule_gossip_tick(env, env.now.saturating_sub(1));
        }
    }

    /// Schedules the first gossip tick after `after` if a broadcast is queued. memberlist's ticker
    /// always runs, but a tick with empty queues has no effect, so the node is not woken for it.
    pub(super) fn schedule_gossip_tick<V, O: Outbox>(&mut self, env: &Env<'_, V, O>, after: Time) {
        let period = env.config.gossip_interval;
        if self.nothing_to_gossip(env) || period == 0 || env.config.gossip_nodes == 0 {
            return;
        }
        self.next_gossip_tick = next_tick(self.first_gossip_tick, period, after);
    }

    /// Returns whether the node's and the delegate's broadcast queues are both empty.
    fn nothing_to_gossip<V, O: Outbox>(&self, env: &Env<'_, V, O>) -> bool {
        self.queue.is_empty() && !env.out.has_broadcasts()
    }

    /// Schedules the next gossip tick after the delegate queues a broadcast. Set `before_tick` if a
    /// tick at the current time has yet to run, as is the case during application calls.
    pub fn rearm_gossip<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>, before_tick: bool) {
        if before_tick {
            self.arm_gossip_before_tick(env);
        }
        self.update_timers(env);
    }

    /// Decides whether a probe or suspicion that expires at the same time as a gossip tick is
    /// handled before the tick.
    ///
    /// The probe and gossip tickers start together, so a failed probe often expires exactly on a
    /// gossip tick, and so can the resulting suspicion. In memberlist, the Go scheduler decides
    /// which goroutine runs first, and each timer adds some scheduling latency. The gossip loop
    /// incurs one such delay. The probe loop incurs two: one when it sets its deadline and one when
    /// the deadline passes. The suspicion timer adds a third.
    ///
    /// If the delays are independent with the same exponential distribution, the sum of `k` delays
    /// is shorter than a single delay with probability `2^-k`. This is the only place where the
    /// model accounts for scheduling.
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

    /// Runs a gossip tick after the timer that overtook it, so the tick sends that timer's
    /// broadcasts.
    pub(super) fn late_gossip_tick<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        self.arm_gossip_before_tick(env);
        if self.next_gossip_tick <= env.now {
            self.gossip_tick(env);
        }
    }

    /// Runs a gossip tick, which sends a packet of queued broadcasts to each of several random
    /// members (`state.go: gossip`; memberlist 7.1).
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

    /// Continues an unfinished tick.
    fn continue_gossip<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        let mut targets = std::mem::take(&mut self.gossip.remaining);
        self.gossip_to(env, &mut targets);
    }

    /// Fills and sends a packet for each target, in reverse order, until no broadcasts are left. If
    /// the tick has to wait, saves the remaining targets.
    fn gossip_to<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        targets: &mut Vec<MemberId>,
    ) {
        while let Some(target) = targets.pop() {
            let config = env.config;
            // If keys are configured, reserve space for encryption even for plaintext packets.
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

    /// Returns whether a gossip tick is waiting for the delegate ([`Outbox::interrupts_gossip`]).
    pub fn is_gossip_interrupted(&self) -> bool {
        self.gossip.is_interrupted
    }

    /// Resumes the gossip tick that was waiting for the delegate, if any.
    pub fn resume_gossip<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        if std::mem::take(&mut self.gossip.is_interrupted) {
            self.continue_gossip(env);
            self.update_timers(env);
        }
    }

    /// Resumes a tick whose send blocked. Go's ticker buffers one missed tick, which runs
    /// immediately afterward.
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

    /// Appends as many broadcasts as fit in `avail` bytes, first the node's and then the delegate's
    /// (`broadcast.go: getBroadcasts`; memberlist 7.2). Returns their total length, or `None` if
    /// there is no space or the delegate may have added messages.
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

    /// Sends a ping, ack or nack and piggybacks as many broadcasts as fit (`net.go: sendMsg`;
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

    /// Sends a packet. memberlist adds a checksum if it has the destination's record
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
