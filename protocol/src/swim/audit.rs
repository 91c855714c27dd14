//! Consistency checks between a node's state and its view, for tests and assertions.
//!
//! A node caches data derived from its view: its member list, the members that are not alive, and
//! the total record length. These checks recompute that data and compare it.

use std::fmt::Arguments;

use super::{Node, World, probe::Phase};
use crate::{
    config::Config,
    member::{MemberId, Status},
    message::MessageKind,
    sizes::SharedDelegateData,
    time::NEVER,
    view::View,
};

/// Returns an error with the message `wrong` unless `holds` is true.
pub(crate) fn ensure(holds: bool, wrong: Arguments<'_>) -> Result<(), String> {
    if holds { Ok(()) } else { Err(wrong.to_string()) }
}

impl Node {
    /// Checks the node's state against its view and its configured limits.
    ///
    /// # Errors
    ///
    /// Returns a description of the first inconsistency.
    pub fn audit<V: View, D: SharedDelegateData>(
        &self,
        config: &Config,
        world: &World<D>,
        view: &V,
    ) -> Result<(), String> {
        let mut members = Vec::new();
        view.members(&mut members);
        let mut listed: Vec<_> = (0..self.order.len()).map(|i| self.order.at(i)).collect();
        listed.sort_unstable();
        ensure(listed == members, format_args!("the list holds {listed:?}, the view {members:?}"))?;
        let (cursor, len) = (self.cursor, self.order.len());
        ensure(cursor <= len + 1, format_args!("the cursor is {cursor} of {len}"))?;
        self.audit_records(world, view, &members)?;
        self.audit_queue(world)?;
        let idle = self.probe.phase == Phase::Idle;
        ensure(
            !idle || !self.probe.is_tick_pending,
            format_args!("a tick waits for a probe that is over"),
        )?;
        let score = self.health_score;
        ensure(score <= config.worst_health(), format_args!("the health score is {score}"))?;
        let is_sorted = self.relayed_pings.iter().is_sorted_by_key(|ping| ping.deadline);
        ensure(is_sorted, format_args!("relayed pings are out of order"))?;
        let missed = self.non_alive.suspect_without_timer(&world.timeouts);
        ensure(missed.is_none(), format_args!("the suspicion of {missed:?} has no timer"))?;
        self.audit_timers()
    }

    /// Checks that no cached deadline is later than the actual one, which would make the node miss
    /// a timer.
    fn audit_timers(&self) -> Result<(), String> {
        let other = self.other_timers().min().unwrap_or(NEVER);
        let non_gossip = other.min(self.next_probe_tick).min(self.probe.next_timer());
        for (name, due, kept) in [
            ("other timer", other, self.next_other_timer),
            ("timer but gossip's", non_gossip, self.next_non_gossip_timer),
            ("wake", non_gossip.min(self.next_gossip_tick), self.next_wake),
        ] {
            ensure(kept <= due, format_args!("the next {name} is due at {due}, kept as {kept}"))?;
        }
        Ok(())
    }

    fn audit_records<V: View, D: SharedDelegateData>(
        &self,
        world: &World<D>,
        view: &V,
        members: &[MemberId],
    ) -> Result<(), String> {
        let (mut suspects, mut gone, mut bytes) = (0, 0, 0);
        for &member in members {
            let Some(id) = view.get(member) else { continue };
            let state = world.interner.state(id);
            let (about, status) = (state.member, state.status);
            ensure(about == member, format_args!("the record of {member:?} is about {about:?}"))?;
            let kept = self.status(member);
            ensure(kept == status, format_args!("{member:?} is {status:?}, kept as {kept:?}"))?;
            let expected = if self.has_left { Status::Left } else { Status::Alive };
            let holds = member != self.me() || status == expected;
            ensure(holds, format_args!("the node holds itself {status:?}"))?;
            let is_findable = status == Status::Alive || self.non_alive_filter.may_have(member);
            ensure(is_findable, format_args!("the filter lacks {member:?}, which is {status:?}"))?;
            suspects += u32::from(status == Status::Suspect);
            gone += u32::from(status.is_dead_or_left());
            bytes += u64::from(world.sizes.state_entry(&world.interner, state));
        }
        let knows_itself = members.contains(&self.me()) || self.has_left;
        ensure(knows_itself, format_args!("the node does not know itself"))?;
        let kept = (self.non_alive.suspects(), self.non_alive.dead_or_left());
        ensure(
            (suspects, gone) == kept,
            format_args!("{suspects} suspects and {gone} gone, kept {kept:?}"),
        )?;
        let kept = self.state_bytes;
        ensure(bytes == kept, format_args!("records take {bytes} bytes, kept {kept}"))
    }

    /// Checks that at most one broadcast is queued per member, plus one refutation for the node
    /// itself.
    fn audit_queue<D: SharedDelegateData>(&self, world: &World<D>) -> Result<(), String> {
        let broadcasts = self.queue.items().map(|(_, item)| item.message);
        let mut about: Vec<MemberId> = broadcasts
            .filter(|message| message.kind() != MessageKind::User)
            .map(|message| world.interner.state(message.state_id()).member)
            .collect();
        let (found, kept) = (about.len(), self.queue.len());
        ensure(found == kept as usize, format_args!("{found} broadcasts, {kept} counted"))?;
        about.sort_unstable();
        for same in about.chunk_by(|a, b| a == b) {
            let (member, count) = (same[0], same.len());
            let holds = count <= 1 + usize::from(member == self.me());
            ensure(holds, format_args!("{count} broadcasts about {member:?}"))?;
        }
        Ok(())
    }
}
