//! A compact form of an idle node's probe loop, which the simulator can run without the node.
//!
//! Most of the time, a node only probes one member per interval, receives the ack, and answers
//! pings. The simulator can do this faster with the state returned by [`Node::idle_probe`]. Before
//! the node handles anything else, [`Node::resume_probing`] writes that state back. The results are
//! identical either way.

use super::{Node, probe::Probe};
use crate::{
    config::Config,
    member::{Interner, MemberStateId},
    time::{NEVER, Time},
};

/// The state of an idle node's probe loop.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct IdleProbe {
    /// The time of the next probe tick.
    pub next_tick: Time,
    /// The node's next deadline that is unrelated to probing.
    pub next_other_timer: Time,
    /// Position in the member list of the next member to probe.
    pub cursor: u32,
    /// The most recently used sequence number.
    pub sequence: u32,
}

impl Node {
    /// Returns the probe loop's state, or `None` if the node is not idle.
    ///
    /// An idle node has no probe in progress, no queued messages, no pending calls and a health
    /// score of 0. It is not paused or busy, and it has not left.
    #[inline]
    pub fn idle_probe(&self) -> Option<IdleProbe> {
        let busy = !self.queue.is_empty()
            || self.next_gossip_tick != NEVER
            || !self.probe.is_idle()
            || self.health_score != 0
            || self.pending_calls.any()
            || self.is_frozen
            || self.is_handler_busy
            || self.is_delegate_blocked
            || self.has_left
            || self.handoff_depth() > 0;
        let Self { next_probe_tick, next_other_timer, cursor, sequence, .. } = *self;
        let next_tick = next_probe_tick;
        (!busy).then_some(IdleProbe { next_tick, next_other_timer, cursor, sequence })
    }

    /// Restores the node's probe loop. If a probe is in progress, `awaiting_ack` is the state of
    /// its target, which was pinged one interval before the next tick.
    pub fn resume_probing(
        &mut self,
        config: &Config,
        interner: &Interner,
        idle: IdleProbe,
        awaiting_ack: Option<MemberStateId>,
    ) {
        self.next_probe_tick = idle.next_tick;
        self.cursor = idle.cursor;
        self.sequence = idle.sequence;
        if let Some(id) = awaiting_ack {
            let state = interner.state(id);
            let address = interner.attributes(state.attributes).address;
            let sent = idle.next_tick - config.probe_interval;
            let (target, score) = (state.member, 0);
            self.probe = Probe::started(config, sent, score, idle.sequence, target, id, address);
        }
        self.find_next_wake();
    }

    /// Returns the order of the node's member list.
    #[inline]
    pub fn order(&self) -> &crate::order::MemberOrder {
        &self.order
    }
}
