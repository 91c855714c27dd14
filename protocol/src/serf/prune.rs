//! Force-leave with `prune`, which makes every receiver erase the member
//! (`serf/serf.go: handlePrune`; serf 3.9).
//!
//! A member that is still leaving gets time to finish before it is erased. With the `prune_freeze`
//! quirk, the node waits inside its message handler, so it handles no other messages and
//! rebroadcasts the intent only afterward. Without the quirk, the node waits in the background.

use super::{
    Agent, SerfOutbox, Status,
    event::QueueName,
    intents::{Forced, LeaveIntent, LeaveIntentOutcome},
    members::member_record,
};
use crate::{
    member::MemberId,
    queue::Notify,
    swim::Input,
    time::{NEVER, Time},
    view::View,
};

/// A prune that blocks the message handler. Multiple prunes run sequentially.
#[derive(Clone, Copy, Debug)]
pub(super) struct BlockingPrune {
    /// When the prune ends.
    pub(super) until: Time,
    /// The member to erase.
    pub(super) member: MemberId,
    /// The work that the handler resumes afterward.
    pub(super) next: Option<BlockedWork>,
}

/// The work that a blocked handler resumes when the prune ends.
#[derive(Clone, Copy, Debug)]
pub(super) enum BlockedWork {
    /// Rebroadcast the received message.
    Rebroadcast(u32),
    /// Broadcast a force-leave requested by the node's own application.
    ForceLeave(LeaveIntent),
}

impl<V: View, O: SerfOutbox> Agent<'_, V, O> {
    /// Erases a member whose leave intent was applied, either immediately or after a delay.
    pub(super) fn handle_prune(&mut self, member: MemberId) -> LeaveIntentOutcome {
        if member_record(&mut self.env, member).status != Status::Leaving {
            self.erase_pruned(member);
            return LeaveIntentOutcome::Rebroadcast;
        }
        let wait = self.config.broadcast_timeout + self.config.leave_propagate_delay;
        if self.env.config.quirks.prune_freeze {
            let blocking_prunes = &mut self.serf.blocking_prunes;
            let until = blocking_prunes.back().map_or(self.env.now, |last| last.until) + wait;
            blocking_prunes.push_back(BlockingPrune { until, member, next: None });
            self.serf.blocked_until = blocking_prunes[0].until;
            self.swim.set_delegate_blocked(true);
            return LeaveIntentOutcome::Blocked;
        }
        self.serf.prunes.push((self.env.now + wait, member));
        LeaveIntentOutcome::Rebroadcast
    }

    /// Sets the work to resume when the most recent blocking prune ends.
    pub(super) fn defer_until_unblocked(&mut self, next: BlockedWork) {
        if let Some(prune) = self.serf.blocking_prunes.back_mut() {
            prune.next = Some(next);
        }
    }

    /// Ends a blocking prune: erases its member and resumes the handler.
    pub(super) fn end_blocking_prune(&mut self) {
        let Some(ended) = self.serf.blocking_prunes.pop_front() else { return };
        self.serf.blocked_until =
            self.serf.blocking_prunes.front().map_or(NEVER, |next| next.until);
        if member_record(&mut self.env, ended.member).status != Status::None {
            self.erase_pruned(ended.member);
        }
        match ended.next {
            Some(BlockedWork::Rebroadcast(message_id)) => {
                self.queue_broadcast(QueueName::Intent, message_id, Notify::None);
            }
            Some(BlockedWork::ForceLeave(intent)) => self.broadcast_force_leave(intent),
            None => {}
        }
        if self.serf.blocked_until == NEVER {
            self.unblock_delegate();
        }
    }

    /// Unblocks memberlist's message handler unless something else still blocks it. Queued messages
    /// are handled immediately or, in a slow process, one at a time.
    pub(super) fn unblock_delegate(&mut self) {
        while !self.is_delegate_blocked()
            && !self.swim.is_handler_busy()
            && self.swim.handoff_depth() > 0
        {
            self.with_swim(None, |node, env| node.handle(env, Input::Drain));
        }
        let blocked = self.is_delegate_blocked();
        self.swim.set_delegate_blocked(blocked);
    }

    fn is_delegate_blocked(&self) -> bool {
        self.serf.is_blocked_by_prune() || self.is_pipeline_full()
    }

    /// Erases the members whose background prunes are due.
    pub(super) fn finish_prunes(&mut self) {
        while let Some(i) = self.serf.prunes.iter().position(|p| p.0 <= self.env.now) {
            let (_, member) = self.serf.prunes.remove(i);
            if member_record(&mut self.env, member).status != Status::None {
                self.erase_pruned(member);
            }
        }
    }

    fn erase_pruned(&mut self, member: MemberId) {
        // The member may have returned and failed while the prune waited in the background.
        self.serf.members.left.take(member);
        self.serf.members.failed.take(member);
        self.erase_node(member, Forced::Yes);
    }
}

impl super::Serf {
    /// Returns whether a prune is blocking the message handler.
    #[inline]
    pub fn is_blocked_by_prune(&self) -> bool {
        self.blocked_until != NEVER
    }
}
