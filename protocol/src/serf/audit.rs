//! Consistency checks on a Serf node's state, for tests and assertions.
//!
//! Counts and lengths derive from the member table, the failed and left lists from member statuses,
//! and the next deadline from the individual deadlines. The audit recomputes these values and
//! compares them with the cached ones.

use super::{
    Config, QueueName, Queues, Serf, SerfState, Shared, Status, WaitingCall, members::Record,
};
use crate::{
    member::{Interner, MemberId},
    serf::wire::len,
    swim::{Includes, World, ensure},
    time::{NEVER, Time, next_tick},
};

impl Serf {
    /// Checks the node's state at `now` on its own clock. `records` is its member table, sorted by
    /// member.
    ///
    /// # Errors
    ///
    /// Returns a description of the first inconsistency.
    pub fn audit<D: Includes<Shared>>(
        &self,
        config: &Config,
        world: &World<D>,
        records: &[(MemberId, Record)],
        now: Time,
    ) -> Result<(), String> {
        self.audit_members(&world.interner, records)?;
        self.audit_events(config.event_buffer)?;
        self.audit_queues(config)?;
        self.audit_reaper(config, now)?;
        self.audit_waits()?;
        let wanted = config.snapshot && !world.delegates.part().no_snapshots;
        let kept = self.snapshotter.is_some();
        let holds = kept == wanted || self.state != SerfState::Alive;
        ensure(holds, format_args!("a snapshot is kept: {kept}"))
    }

    fn audit_members(
        &self,
        interner: &Interner,
        records: &[(MemberId, Record)],
    ) -> Result<(), String> {
        let (mut counts, mut bytes) = ([0; 5], 0);
        for &(member, record) in records {
            counts[record.status as usize] += 1;
            bytes += u64::from(len::status_entry(interner.name_len(member), record.ltime));
        }
        let all = [Status::None, Status::Alive, Status::Leaving, Status::Left, Status::Failed];
        let kept = all.map(|status| self.members.count(status));
        ensure(counts == kept, format_args!("{counts:?} records by status, counted {kept:?}"))?;
        let kept = self.members.encoded_len();
        ensure(bytes == kept, format_args!("the table takes {bytes} bytes, kept {kept}"))?;
        for (status, list) in
            [(Status::Failed, self.members.failed()), (Status::Left, self.members.left())]
        {
            let held = records.iter().filter(|(_, record)| record.status == status);
            let held: Vec<MemberId> = held.map(|(member, _)| *member).collect();
            let mut listed: Vec<MemberId> = list.iter().map(|entry| entry.member).collect();
            listed.sort_unstable();
            ensure(listed == held, format_args!("{held:?} are {status:?}, listed {listed:?}"))?;
        }
        Ok(())
    }

    fn audit_events(&self, size: u32) -> Result<(), String> {
        let entries = self.events.entries();
        for slot in entries.chunk_by(|a, b| a.slot == b.slot) {
            let ltime = slot[0].ltime;
            let holds = u64::from(slot[0].slot) == ltime % u64::from(size)
                && slot.iter().all(|entry| entry.ltime == ltime);
            ensure(holds, format_args!("a slot holds {slot:?}"))?;
        }
        let is_sorted = entries.is_sorted_by_key(|entry| entry.slot);
        ensure(is_sorted, format_args!("the event buffer is out of order"))
    }

    fn audit_queues(&self, config: &Config) -> Result<(), String> {
        let limit = Queues::max_depth(config, self.members.len());
        let mut waiting = false;
        for queue in QueueName::ALL {
            let (found, depth) =
                (self.queues.queue(queue).items().count(), self.queues.depth(queue));
            let name = queue.name();
            let holds = found == depth as usize;
            ensure(holds, format_args!("the {name} queue holds {found}, counted {depth}"))?;
            waiting |= depth > 0;
            let is_deep = depth > limit || depth >= config.queue_depth_warning.max(1);
            let is_checked = self.queues.deadline() != NEVER || config.queue_check_interval == 0;
            ensure(
                is_checked || !is_deep,
                format_args!("no check is scheduled for the {name} queue"),
            )?;
        }
        let holds = waiting != self.queues.is_empty();
        ensure(holds, format_args!("messages wait: {waiting}, and the queues say otherwise"))
    }

    /// Checks that the reaper runs no later than the first tick after an expiry, and that the
    /// reconnector runs while there are failed members.
    fn audit_reaper(&self, config: &Config, now: Time) -> Result<(), String> {
        let (expiry, reap_at) = (self.find_earliest_expiry(config), self.reap_at);
        if expiry < NEVER && config.reap_interval > 0 {
            let tick = next_tick(self.first_reap_tick, config.reap_interval, expiry.max(now));
            ensure(
                reap_at <= tick,
                format_args!("expiry at {expiry}, the reaper runs at {reap_at}"),
            )?;
        }
        let wanted = !self.members.failed().is_empty()
            && !self.is_reconnecting
            && self.state != SerfState::Shutdown
            && config.reconnect_interval > 0;
        let at = self.reconnect_at;
        ensure(wanted == (at != NEVER), format_args!("reconnect wanted: {wanted}, at {at}"))
    }

    fn audit_waits(&self) -> Result<(), String> {
        let leaves = self.waiters.iter().filter(|w| matches!(w.call, WaitingCall::Leave)).count();
        let is_leaving = matches!(self.state, SerfState::Leaving(_));
        let state = self.state;
        let holds = leaves <= usize::from(is_leaving);
        ensure(holds, format_args!("{leaves} leaves wait in state {state:?}"))?;
        let first = self.blocking_prunes.front().map_or(NEVER, |prune| prune.until);
        let until = self.blocked_until;
        let holds = first == until && self.blocking_prunes.iter().is_sorted_by_key(|s| s.until);
        ensure(
            holds,
            format_args!("it is blocked until {until}, kept {:?}", self.blocking_prunes),
        )?;
        let holds = self.refutations.is_empty() && !self.timers_dirty;
        ensure(holds, format_args!("refutations or timers are still to be handled"))?;
        let (first, kept) = (self.deadlines().min().unwrap_or(NEVER), self.wake);
        ensure(first == kept, format_args!("the first deadline is {first}, kept {kept}"))
    }
}
