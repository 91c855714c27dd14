//! Reconnecting to failed members (`serf/serf.go: handleReconnect, reconnect`; serf 3.10) and
//! rejoining from a snapshot (`handleRejoin`; serf 9).

use super::{Agent, Event, RngPurpose, SerfOutbox, SerfState, members::member_record};
use crate::{
    member::{AddressId, MemberId},
    rng::Rng,
    swim::JoinInitiator,
    time::{NEVER, next_tick},
    view::View,
};

impl<V: View, O: SerfOutbox> Agent<'_, V, O> {
    /// Computes the time of the next attempt, if there are failed members. The ticker is stopped
    /// during an attempt.
    pub(super) fn arm_reconnect(&mut self) {
        let config = self.config;
        let serf = &mut *self.serf;
        let interval = config.reconnect_interval;
        let idle = serf.members.failed().is_empty() || serf.is_reconnecting || interval == 0;
        serf.reconnect_at = if idle || serf.state == SerfState::Shutdown {
            NEVER
        } else if serf.reconnect_at == NEVER {
            next_tick(serf.first_reconnect_tick, interval, self.env.now)
        } else {
            serf.reconnect_at
        };
    }

    /// Tries to join a random failed member. Attempts are skipped at random so that the cluster as
    /// a whole tries each failed member about once per interval (serf 3.10).
    pub(super) fn reconnect(&mut self) {
        self.serf.reconnect_at = NEVER;
        let members = &self.serf.members;
        let failed = members.failed().len() as u32;
        if failed == 0 {
            return;
        }
        // Serf counts the node itself and leaving members as alive here.
        let alive = (members.len() - failed - members.left().len() as u32).max(1);
        let mut rng = self.serf.rng(self.env.world.rng_keys, RngPurpose::Reconnect);
        // Serf draws and compares 32-bit floats, which have 24 bits of precision.
        let coin = (rng.word() >> 40) as f32 / (1u32 << 24) as f32;
        if coin > failed as f32 / alive as f32 {
            self.serf.store_rng(RngPurpose::Reconnect, &rng);
            self.env.out.emit_serf(Event::ForgoingReconnect);
            return;
        }
        let member = self.serf.members.failed()[rng.below(failed) as usize].member;
        self.serf.store_rng(RngPurpose::Reconnect, &rng);
        let attributes = member_record(&mut self.env, member).attributes;
        let to = self.env.world.interner.attributes(attributes).address;
        self.serf.is_reconnecting = true;
        self.env.out.emit_serf(Event::Reconnecting { member });
        self.with_swim(None, |node, env| node.join(env, &[to], JoinInitiator::Reconnect));
    }

    /// Ends a join that has tried all of its addresses.
    pub(super) fn join_finished(&mut self, successes: u32, initiator: JoinInitiator) {
        match initiator {
            JoinInitiator::Application => {
                self.serf.event_join_ignore = false;
                // Refutations caused by the push/pull sync are sent before the join intent.
                self.send_refutations();
                if successes > 0 {
                    self.broadcast_join(self.serf.clocks.member.time());
                }
                self.env.out.emit_serf(Event::Joined { successes });
            }
            JoinInitiator::Reconnect => {
                // Serf starts a new timer when the attempt ends.
                self.serf.is_reconnecting = false;
                self.serf.first_reconnect_tick = self.env.now + self.config.reconnect_interval;
                self.env.out.emit_serf(Event::Reconnected { success: successes > 0 });
            }
            JoinInitiator::Rejoin => {
                let with = self.serf.rejoining.take();
                if successes > 0 {
                    self.serf.rejoin_candidates.clear();
                    self.env.out.emit_serf(Event::Rejoined { with });
                } else {
                    self.rejoin_next();
                }
            }
        }
    }

    /// Tries to join the members of the snapshot in random order, until one answers (serf 9).
    pub(super) fn rejoin(&mut self, mut candidates: Vec<(MemberId, AddressId)>) {
        if candidates.is_empty() {
            return;
        }
        let mut rng = self.serf.rng(self.env.world.rng_keys, RngPurpose::Rejoin);
        rng.shuffle(&mut candidates);
        self.serf.store_rng(RngPurpose::Rejoin, &rng);
        candidates.retain(|(member, _)| *member != self.serf.me);
        candidates.reverse();
        self.serf.rejoin_candidates = candidates;
        self.rejoin_next();
    }

    fn rejoin_next(&mut self) {
        let Some((member, to)) = self.serf.rejoin_candidates.pop() else {
            self.env.out.emit_serf(Event::Rejoined { with: None });
            return;
        };
        self.serf.rejoining = Some(member);
        self.env.out.emit_serf(Event::Rejoining { member });
        self.with_swim(None, |node, env| node.join(env, &[to], JoinInitiator::Rejoin));
    }
}
