//! The probe loop of an idle node as a few numbers, which the simulation may run without the node.
//!
//! Most of the time, most nodes do nothing but probe a member in each interval, get its ack, and
//! answer pings. The simulation can do that faster with the numbers that [`Node::idle_probe`]
//! gives. Before anything else happens to the node, [`Node::resume_probing`] gives them back. The
//! results are the same.

use super::{Node, probe::Probe};
use crate::{
    belief::{BeliefId, Interner},
    config::Config,
    time::{NEVER, Time},
};

/// The state of an idle node's probe loop.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct IdleProbe {
    /// When the probe ticker ticks next.
    pub next_tick: Time,
    /// The node's next deadline for something else than probes.
    pub next_other_timer: Time,
    /// Position in the member list of the next member to probe.
    pub cursor: u32,
    /// The last sequence number that was used.
    pub sequence: u32,
}

impl Node {
    /// The state of its probe loop, if it is idle: no probe runs, nothing is queued, no call waits,
    /// the health score is 0, the node is neither frozen nor busy and has not left.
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

    /// Gives the node its probe loop back. If a probe runs, `awaiting_ack` is the belief about its
    /// target, which was pinged one interval before the next tick.
    pub fn resume_probing(
        &mut self,
        config: &Config,
        interner: &Interner,
        idle: IdleProbe,
        awaiting_ack: Option<BeliefId>,
    ) {
        self.next_probe_tick = idle.next_tick;
        self.cursor = idle.cursor;
        self.sequence = idle.sequence;
        if let Some(id) = awaiting_ack {
            let belief = interner.belief(id);
            let address = interner.attributes(belief.attributes).address;
            let sent = idle.next_tick - config.probe_interval;
            let (target, score) = (belief.member, 0);
            self.probe = Probe::started(config, sent, score, idle.sequence, target, id, address);
        }
        self.find_next_wake();
    }

    /// The order of its member list.
    #[inline]
    pub fn order(&self) -> &crate::order::MemberOrder {
        &self.order
    }
}
