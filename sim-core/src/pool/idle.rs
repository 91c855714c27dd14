//! Runs the probe loops of idle nodes without calling the nodes.
//!
//! In a quiet cluster, each node pings another node every second and gets an ack, and nothing else
//! happens. The simulation keeps an idle node's probe loop in the slot's first cache line
//! ([`HotState`]) and reproduces the node's effects exactly: tick, ping, ack. Before any other
//! input reaches the node, the simulation restores the probe loop to the state that the node would
//! have reached on its own ([`Node::idle_probe`], [`Node::resume_probing`]).
//!
//! ```text
//! node -- enter_idle --> HotState: tick, ping, ack, tick, ping, ack, ... -- exit_idle --> node
//! ```
//!
//! This path only pings members whose state all nodes agree on, because the shared baseline then
//! has their address ([`crate::views`]). Nodes never become idle when views are not shared or
//! packets are being watched. The digest is the same either way.

use wavetank_applications::Config;
use wavetank_protocol::{
    Time,
    member::{AddressId, MemberId},
    message::{AckPayload, Message, MessageKind, Packet, Primary, Purpose},
    order::Permutation,
    sizes::Contents,
    swim::{IdleProbe, ProbeEnd, World, is_redundant},
    wire::len as wire,
};

use super::{
    EffectKind, Pool, WAKE,
    delegate::DelegateData,
    outbox::Kernel,
    packet::{self, HEADER},
};
use crate::{
    Slot,
    host::{HotState, NO_MEMBER},
};
use crate::{arena::Block, watch::Detail};

/// A packet with more messages than this always goes to the node.
const MAX_MESSAGES: usize = 8;

impl Pool<'_> {
    /// Takes over the probe loop of the node on a slot if the node is otherwise idle.
    #[inline]
    pub(super) fn enter_idle(&mut self, slot: Slot) {
        let i = slot.index();
        let Some(node) = &self.nodes[i] else { return };
        let Some(idle_probe) = node.idle_probe() else { return };
        let host = &self.kernel.hosts[i];
        if host.hot.idle || !host.hot.fast_path || !self.views.has_row(slot) {
            return;
        }
        let Some(delegate_wake) = self.idle_delegate_wake(slot) else { return };
        let order = node.order();
        let permutation = order.permutation();
        let name_len = self.world.interner.name_len(host.member()) as u16;
        let mut hot = HotState {
            idle: true,
            name_len,
            awaiting_ack: false,
            probe: IdleProbe {
                next_other_timer: idle_probe.next_other_timer.min(delegate_wake),
                ..idle_probe
            },
            order_key: permutation.map_or(0, Permutation::key),
            members: order.len(),
            ..host.hot
        };
        hot.probe_target = self.next_probe_target(slot, &hot);
        let host = &mut self.kernel.hosts[i];
        host.hot = hot;
        let wake = hot.probe.next_tick.min(hot.probe.next_other_timer);
        if host.scheduled_wake != wake || host.hot.in_timeout_fifo {
            host.scheduled_wake = wake;
            host.hot.in_timeout_fifo = false;
            self.kernel.push_timer(slot, wake, WAKE);
        }
    }

    /// Returns the member that a node pings next. The target is computed early so that its baseline
    /// can be prefetched.
    #[inline]
    fn next_probe_target(&mut self, slot: Slot, hot: &HotState) -> MemberId {
        let cursor = hot.probe.cursor;
        if cursor >= hot.members {
            NO_MEMBER
        } else if hot.order_key == 0 {
            self.nodes[slot.index()].as_ref().map_or(NO_MEMBER, |node| node.order().at(cursor))
        } else {
            if self.permutation_cache.len() != hot.members {
                self.permutation_cache = Permutation::new(0, hot.members);
            }
            MemberId(self.permutation_cache.with_key(hot.order_key).apply(cursor))
        }
    }

    /// Hands the probe loop back to the node on a slot, if the node is idle.
    #[inline]
    pub(super) fn exit_idle(&mut self, slot: Slot) {
        if self.kernel.hosts[slot.index()].hot.idle {
            self.exit_idle_now(slot);
        }
    }

    fn exit_idle_now(&mut self, slot: Slot) {
        let i = slot.index();
        let hot = &mut self.kernel.hosts[i].hot;
        hot.idle = false;
        let HotState { probe, probe_target, awaiting_ack, .. } = *hot;
        let Some(node) = &mut self.nodes[i] else { return };
        // The node has received no updates since its ping, so its view is unchanged.
        let state = if awaiting_ack { self.views.get(slot, probe_target) } else { None };
        let config = &self.configs[self.kernel.hosts[i].hot.config as usize];
        node.resume_probing(config, &self.world.interner, probe, state);
        let (own, is_ack_timeout) = (node.next_wake(), node.next_wake_is_ack_timeout());
        let wake = own.min(self.delegate_wake(slot));
        let host = &mut self.kernel.hosts[i];
        host.scheduled_wake = wake;
        host.hot.in_timeout_fifo = is_ack_timeout && wake == own;
    }

    /// Predicts whether a packet will need its node, to decide whether to prefetch the node.
    #[inline]
    pub(super) fn needs_node(&self, slot: Slot, words: &[u64]) -> bool {
        let Some(mut messages) = packet::gossip_messages(words) else {
            return words.len() != HEADER || !self.kernel.hosts[slot.index()].hot.idle;
        };
        messages.next().is_some_and(|message| {
            let interner = &self.world.interner;
            message.kind() == MessageKind::User
                || self.views.get(slot, interner.state(message.state_id()).member)
                    != Some(message.state_id())
        })
    }

    /// Consumes gossip that cannot change a node's state, whether or not the node is idle. Returns
    /// `false` if the gossip might change something. Most copies of a broadcast reach nodes that
    /// already have it, so this avoids most node calls.
    #[inline]
    pub(super) fn consume_redundant_gossip(&mut self, slot: Slot, block: Block) -> bool {
        let host = &self.kernel.hosts[slot.index()];
        if self.watcher.wants(Detail::Packets) || !host.hot.fast_path {
            return false;
        }
        let words = self.kernel.arena.get(block);
        let (first, second, me) = (words[0], words[1], host.member());
        let Some(messages) = packet::gossip_messages(words) else { return false };
        let config = &self.configs[host.hot.config as usize];
        // The node drops messages that overflow its handoff queue, even redundant ones.
        let max = MAX_MESSAGES.min(config.handoff_queue_depth as usize);
        if !config.accepts(packet::envelope(second)) || messages.len() > max {
            return false;
        }
        let interner = &self.world.interner;
        // Most messages can be checked against the view alone. The node may not be in the CPU
        // cache.
        let node = &self.nodes[slot.index()];
        let is_redundant = |message: &Message| {
            let member = match message.kind() {
                MessageKind::User => return false,
                _ => interner.state(message.state_id()).member,
            };
            member != me
                && (is_redundant(interner, self.views.get(slot, member), *message)
                    || message.kind() == MessageKind::Suspect
                        && node
                            .as_ref()
                            .is_some_and(|node| node.ignores_accuser(member, message.from())))
        };
        if !messages.into_iter().all(|message| is_redundant(&message)) {
            return false;
        }
        self.kernel.arena.free(block);
        self.kernel.record_effect(slot, EffectKind::Delivered, second, first);
        true
    }

    /// Handles an idle node's wakeup. If the node must handle the wakeup itself, takes it out of
    /// the idle state and returns `false`.
    #[inline]
    pub(super) fn handle_idle_timer(&mut self, slot: Slot) -> bool {
        let i = slot.index();
        let now = self.kernel.now;
        let hot = self.kernel.hosts[i].hot;
        let config = &self.configs[hot.config as usize];
        if idle_wake(&hot, config) != now {
            return true;
        }
        let member = hot.probe_target;
        let baseline = self.views.baseline(member);
        if hot.awaiting_ack
            || hot.probe.next_other_timer <= now
            || member == hot.member
            || !baseline.is_unanimous()
            || !baseline.alive
        {
            self.exit_idle_now(slot);
            return false;
        }
        let interner = &self.world.interner;
        let seq = hot.probe.sequence.wrapping_add(1);
        let from = self.kernel.address_of(slot);
        let (bytes, name_len) = (interner.address_bytes(), u32::from(baseline.name_len));
        let raw = wire::ping_len(seq, bytes, name_len, hot.name_len.into());
        let primary = Primary::Ping { seq, target: member, reply_to: from };
        let words = bare_packet(&mut self.world, config, &hot, primary, None, raw, from);
        let new = &mut self.kernel.hosts[i].hot;
        new.probe.cursor += 1;
        new.probe.sequence = seq;
        new.awaiting_ack = true;
        new.probe.next_tick += config.probe_interval;
        let wake = idle_wake(new, config);
        self.kernel.metrics.counts.probes_sent += 1;
        let to = self.kernel.addresses.endpoint(baseline.address);
        self.kernel.send_packet(slot, to, &words);
        let timeout = now + config.probe_timeout;
        if wake != timeout || !self.kernel.push_timeout(slot, timeout) {
            self.kernel.push_timer(slot, wake, WAKE);
        }
        true
    }

    /// Handles a bare ping or the expected ack for an idle node. Returns `false` for any other
    /// packet.
    #[inline]
    pub(super) fn handle_idle_packet(&mut self, slot: Slot, block: Block) -> bool {
        let hot = self.kernel.hosts[slot.index()].hot;
        let config = &self.configs[hot.config as usize];
        let Ok(words) = <[u64; HEADER]>::try_from(self.kernel.arena.get(block)) else {
            return false;
        };
        if !config.accepts(packet::envelope(words[1])) {
            return false;
        }
        match packet::primary(&words) {
            Primary::Ping { seq, target, reply_to } if target == hot.member => {
                self.kernel.arena.free(block);
                self.kernel.record_effect(slot, EffectKind::Delivered, words[1], words[0]);
                let from = self.kernel.address_of(slot);
                let payload = self.kernel.delegates.ack_payload(slot);
                let primary = Primary::Ack { seq, payload: payload.is_some() };
                let len = self.world.sizes.primary_len(&self.world.interner, hot.member, primary);
                let answer =
                    bare_packet(&mut self.world, config, &hot, primary, payload, len, from);
                let to = self.kernel.addresses.endpoint(reply_to);
                self.kernel.send_packet(slot, to, &answer);
                true
            }
            Primary::Ack { seq, payload } if hot.awaiting_ack && seq == hot.probe.sequence => {
                self.kernel.arena.free(block);
                self.kernel.record_effect(slot, EffectKind::Delivered, words[1], words[0]);
                let after = self.kernel.now - (hot.probe.next_tick - config.probe_interval);
                let b = u64::from(hot.probe_target.0) << 40 ^ after;
                self.kernel.record_effect(slot, EffectKind::Timer, ProbeEnd::Direct as u64, b);
                if payload {
                    self.ping_completed(slot, words[2], hot.probe_target, after);
                }
                let next = self.next_probe_target(slot, &hot);
                let hot = &mut self.kernel.hosts[slot.index()].hot;
                hot.awaiting_ack = false;
                hot.probe_target = next;
                let wake = hot.probe.next_tick.min(hot.probe.next_other_timer);
                self.kernel.push_timer(slot, wake, WAKE);
                true
            }
            _ => false,
        }
    }
}

/// Builds a packet that contains only a primary message. `raw` is the message's encoded length.
#[expect(clippy::inline_always, reason = "each caller knows the kind of message")]
#[inline(always)]
fn bare_packet(
    world: &mut World<DelegateData>,
    config: &Config,
    hot: &HotState,
    primary: Primary,
    payload: Option<AckPayload>,
    raw: u32,
    from: AddressId,
) -> [u64; HEADER] {
    let len = world.sizes.bare_packet(
        Contents { interner: &world.interner, delegates: &world.delegates },
        config,
        hot.member,
        primary,
        raw,
    );
    let (envelope, purpose) = (config.envelope(), Purpose::Probe);
    packet::header(from, &Packet { primary, messages: &[], payload, envelope, len, purpose }).0
}

/// Returns an idle node's next wakeup time.
#[inline]
fn idle_wake(hot: &HotState, config: &Config) -> Time {
    let next = hot.probe.next_tick.min(hot.probe.next_other_timer);
    if hot.awaiting_ack {
        next.min(hot.probe.next_tick - config.probe_interval + config.probe_timeout)
    } else {
        next
    }
}

impl Kernel {
    /// Returns a slot's current address.
    #[inline]
    fn address_of(&self, slot: Slot) -> AddressId {
        let moved = self.addresses.any_moved();
        if moved { self.hosts[slot.index()].address } else { super::initial_address(slot) }
    }
}
