//! The members that a node holds suspect, dead or left, and the timers of suspicions
//! (`suspicion.go`; memberlist 5).
//!
//! There is one small record for each such member. After a crash, every node has one; after a
//! network partition, every node has one for each member of the other side. Dead and left members
//! keep theirs until the probe cursor wraps and they are reaped.

use std::{cmp::Reverse, collections::BinaryHeap};

use rustc_hash::FxHashMap;
use smallvec::SmallVec;

use super::{
    probe::Candidates,
    timeouts::{Stage, Timeouts},
};
use crate::{
    belief::{MemberId, Status},
    prefetch::prefetch_all,
    table::{Table, TableRecord},
    time::{NEVER, Nanos, Time},
};

/// Bits for a time; the status is above them.
const SINCE_BITS: u32 = 62;
const SINCE: u64 = (1 << SINCE_BITS) - 1;
/// Stands for all accusers: no accusation changes anything.
const EVERYBODY: MemberId = MemberId(u32::MAX);

/// A member that is suspect, dead or left.
#[derive(Clone, Copy, Debug)]
#[repr(C)]
pub(super) struct NonAliveMember {
    pub(super) member: MemberId,
    /// The first two accusers of a suspect, or the first twice: all that the LAN profile needs,
    /// because the one who completes the expected confirmations need not be known.
    accusers: [MemberId; 2],
    /// How far a suspicion has come.
    pub(super) stage: Stage,
    /// When the member got its status, and above that the status.
    since_and_status: u64,
}

impl TableRecord for NonAliveMember {
    const VACANT: Self = Self {
        member: MemberId(u32::MAX),
        accusers: [EVERYBODY; 2],
        stage: Stage::NONE,
        since_and_status: 0,
    };

    #[inline]
    fn key(&self) -> u32 {
        self.member.0
    }
}

impl NonAliveMember {
    fn new(member: MemberId, status: Status, since: Time) -> Self {
        let since_and_status = (status as u64) << SINCE_BITS | since.0 & SINCE;
        Self { member, since_and_status, ..Self::VACANT }
    }

    #[inline]
    pub(super) fn status(&self) -> Status {
        match self.since_and_status >> SINCE_BITS {
            1 => Status::Suspect,
            2 => Status::Dead,
            _ => Status::Left,
        }
    }

    /// When the member got its status; [`NEVER`] if it was never alive here, only inserted as dead.
    pub(super) fn since(&self) -> Time {
        let since = self.since_and_status & SINCE;
        if since == NEVER.0 & SINCE { NEVER } else { Time(since) }
    }

    /// Whether the member got its status no longer than `span` ago.
    pub(super) fn is_within(&self, span: Nanos, now: Time) -> bool {
        self.since() != NEVER && now - self.since() <= span
    }

    /// When its suspicion times out; none if it is no suspect.
    #[inline]
    fn deadline(&self, timeouts: &Timeouts) -> Option<Time> {
        (self.status() == Status::Suspect).then(|| self.since() + timeouts.get(self.stage).timeout)
    }
}

/// A Bloom filter of members with one hash function: their number modulo 64.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct MemberFilter(u64);

impl MemberFilter {
    /// Whether a member may have been inserted.
    #[inline]
    pub(super) fn may_have(self, member: MemberId) -> bool {
        self.0 & Self::bit(member) != 0
    }

    /// Inserts a member.
    #[inline]
    pub(super) fn insert(&mut self, member: MemberId) {
        self.0 |= Self::bit(member);
    }

    #[inline]
    fn bit(member: MemberId) -> u64 {
        1 << (member.0 % u64::BITS)
    }
}

/// The records of all such members at a node. What an accusation that changes nothing reads comes
/// first, in one cache line.
#[derive(Clone, Debug)]
#[repr(C)]
pub(super) struct NonAliveMembers {
    records: Table<NonAliveMember>,
    /// What most nodes never need.
    cold: Option<Box<ColdState>>,
    suspects: u32,
    /// Deadlines before this time are in `ColdState::timers`; all others only in the records. Most
    /// suspicions end before it comes, and so never have a timer.
    horizon: Time,
    /// The earlier one of the horizon and the first timer.
    next_deadline: Time,
    /// A lower bound of the times at which the dead died. It is 0 if a member has left or was
    /// inserted as dead, since these are never gossiped to.
    earliest_death: Time,
}

#[derive(Clone, Debug, Default)]
struct ColdState {
    /// By suspect: the accusers that did not fit into its record.
    more_accusers: FxHashMap<MemberId, SmallVec<[MemberId; 4]>>,
    /// Deadlines and their suspects. A timer stays when its suspicion ends or is shortened, and is
    /// dropped when it is the first.
    timers: BinaryHeap<Reverse<(Time, MemberId)>>,
}

impl Default for NonAliveMembers {
    fn default() -> Self {
        let records = Table::default();
        Self {
            records,
            cold: None,
            suspects: 0,
            horizon: NEVER,
            next_deadline: NEVER,
            earliest_death: NEVER,
        }
    }
}

impl NonAliveMembers {
    /// Number of suspects.
    #[inline]
    pub(super) fn suspects(&self) -> u32 {
        self.suspects
    }

    /// Number of dead and left members.
    #[inline]
    pub(super) fn dead_or_left(&self) -> u32 {
        self.records.len() - self.suspects
    }

    /// A filter of all members that have a record.
    pub(super) fn filter(&self) -> MemberFilter {
        let mut filter = MemberFilter::default();
        if self.records.len() >= 16 {
            // Many bits would be set, and finding them takes time.
            return MemberFilter(u64::MAX);
        }
        self.records.iter().for_each(|record| filter.insert(record.member));
        filter
    }

    /// Prefetches the record of a member.
    #[inline]
    pub(super) fn prefetch(&self, member: MemberId) {
        self.records.prefetch(member.0);
    }

    /// Prefetches what is kept beside the records.
    #[inline]
    pub(super) fn prefetch_pointees(&self) {
        prefetch_all(self.cold.as_deref().map_or(&[], std::slice::from_ref));
    }

    /// The record of a member, unless it is alive or unknown.
    #[inline]
    pub(super) fn get(&self, member: MemberId) -> Option<&NonAliveMember> {
        self.records.get(member.0)
    }

    /// The status of a known member.
    #[inline]
    pub(super) fn status(&self, member: MemberId) -> Status {
        self.get(member).map_or(Status::Alive, NonAliveMember::status)
    }

    /// Whether a member may be selected, which depends on its record if it has one. Not inlined, so
    /// that only members that may have one cost a cache miss.
    #[inline(never)]
    pub(super) fn is_eligible(
        &self,
        member: MemberId,
        candidates: Candidates,
        gossip_to_the_dead_time: Nanos,
        now: Time,
    ) -> bool {
        let are_deaths_recent = self.dead_or_left() == 0
            || self.earliest_death > Time::ZERO
                && now - self.earliest_death <= gossip_to_the_dead_time;
        if matches!(candidates, Candidates::Gossip) && are_deaths_recent {
            return true;
        }
        self.get(member).is_none_or(|record| match record.status() {
            Status::Suspect => matches!(candidates, Candidates::Gossip),
            Status::Dead => {
                matches!(candidates, Candidates::Gossip)
                    && record.is_within(gossip_to_the_dead_time, now)
            }
            _ => false,
        })
    }

    /// The members whose records are `wanted`, ascending.
    fn members(&self, wanted: impl Fn(&NonAliveMember) -> bool) -> Vec<MemberId> {
        let mut members: Vec<_> = self
            .records
            .iter()
            .filter(|record| wanted(record))
            .map(|record| record.member)
            .collect();
        members.sort_unstable();
        members
    }

    /// The suspects, ascending.
    pub(super) fn suspected_members(&self) -> Vec<MemberId> {
        if self.suspects == 0 {
            Vec::new()
        } else {
            self.members(|record| record.status() == Status::Suspect)
        }
    }

    /// A lower bound of the next deadline of a suspicion. After [`Self::advance_horizon`] it is
    /// exact if it is due.
    #[inline]
    pub(super) fn next_deadline(&self) -> Time {
        self.next_deadline
    }

    /// A suspect that would not time out in time, for audits.
    pub(super) fn suspect_without_timer(&self, timeouts: &Timeouts) -> Option<MemberId> {
        let timers = || self.cold.iter().flat_map(|cold| &cold.timers).map(|timer| timer.0);
        let is_covered = |record: &&NonAliveMember| {
            let has_timer =
                || timers().any(|(at, of)| of == record.member && self.next_deadline <= at);
            record.deadline(timeouts).is_none_or(|deadline| {
                self.next_deadline <= self.horizon && self.horizon <= deadline || has_timer()
            })
        };
        self.records.iter().find(|record| !is_covered(record)).map(|record| record.member)
    }

    /// Whether an accusation of `member` by `from` changes nothing: the member is dead or left, or
    /// it is a suspect with this accuser or with all expected confirmations.
    #[inline]
    pub(super) fn ignores(&self, member: MemberId, from: MemberId) -> bool {
        let Some(&NonAliveMember { accusers: [first, second], .. }) = self.get(member) else {
            return false;
        };
        let has_accuser = |cold: &ColdState| {
            cold.more_accusers.get(&member).is_some_and(|more| more.contains(&from))
        };
        [EVERYBODY, from].contains(&first)
            || second == from
            || first != second && self.cold.as_deref().is_some_and(has_accuser)
    }

    /// Starts the suspicion of a member that was alive.
    pub(super) fn start_suspicion(
        &mut self,
        timeouts: &Timeouts,
        now: Time,
        member: MemberId,
        from: MemberId,
        stage: Stage,
    ) {
        let unconfirmed = timeouts.get(stage);
        let accusers = [if unconfirmed.is_last() { EVERYBODY } else { from }; 2];
        let record = NonAliveMember::new(member, Status::Suspect, now);
        self.records.insert(NonAliveMember { accusers, stage, ..record });
        self.suspects += 1;
        self.schedule(now, now + unconfirmed.timeout, member);
    }

    /// Adds an accuser of a suspect, which shortens the time-out. [`Self::ignores`] has to be false
    /// for it (`suspicion.go: Confirm`; memberlist 5.2, 5.3).
    pub(super) fn confirm(
        &mut self,
        timeouts: &Timeouts,
        now: Time,
        member: MemberId,
        from: MemberId,
    ) {
        self.advance_horizon(timeouts, now);
        let Some(record) = self.records.get_mut(member.0) else { return };
        record.stage = record.stage.next();
        let stage = timeouts.get(record.stage);
        if stage.is_last() {
            record.accusers = [EVERYBODY; 2];
        } else if stage.confirmations == 1 {
            record.accusers[1] = from;
        } else {
            self.cold.get_or_insert_default().more_accusers.entry(member).or_default().push(from);
        }
        // If the shorter time-out has passed already, the suspicion times out now.
        let deadline = (record.since() + stage.timeout).max(now);
        self.schedule(now, deadline, member);
    }

    /// Records that a member is dead or left since a time; none if it was never alive here.
    pub(super) fn set_dead_or_left(
        &mut self,
        timeouts: &Timeouts,
        member: MemberId,
        since: Option<Time>,
        status: Status,
    ) {
        let death = since.filter(|_| status == Status::Dead).unwrap_or(Time::ZERO);
        let is_first = self.dead_or_left() == 0;
        self.earliest_death = if is_first { death } else { death.min(self.earliest_death) };
        let old = self.records.insert(NonAliveMember::new(member, status, since.unwrap_or(NEVER)));
        self.end_suspicion(timeouts, old);
    }

    /// Removes the record of a member that is alive.
    pub(super) fn set_alive(&mut self, timeouts: &Timeouts, member: MemberId) {
        let old = self.records.remove(member.0);
        self.end_suspicion(timeouts, old);
    }

    /// Ends the suspicion of a record that was replaced or removed, if it had one.
    #[inline]
    fn end_suspicion(&mut self, timeouts: &Timeouts, old: Option<NonAliveMember>) {
        let Some(old) = old.filter(|old| old.status() == Status::Suspect) else { return };
        self.suspects -= 1;
        if self.suspects == 0 {
            (self.horizon, self.next_deadline) = (NEVER, NEVER);
        }
        let Some(cold) = &mut self.cold else { return };
        let stage = timeouts.get(old.stage);
        if stage.expected as usize > old.accusers.len() {
            cold.more_accusers.remove(&old.member);
        }
        if old.since() + stage.timeout > self.next_deadline {
            // It did not have the first timer.
            return;
        }
        while let Some(&Reverse((at, member))) = cold.timers.peek() {
            let deadline = self.records.get(member.0).and_then(|record| record.deadline(timeouts));
            if deadline.is_some_and(|deadline| deadline <= at) {
                self.next_deadline = at;
                return;
            }
            cold.timers.pop();
        }
        self.next_deadline = self.horizon;
    }

    /// The suspect whose deadline is the next one, if it has a timer.
    pub(super) fn next_to_expire(&self) -> Option<NonAliveMember> {
        let Reverse((_, member)) = self.cold.as_ref()?.timers.peek()?;
        self.get(*member).copied()
    }

    /// Adds a deadline.
    #[inline]
    fn schedule(&mut self, now: Time, deadline: Time, member: MemberId) {
        if deadline >= self.horizon {
            return;
        }
        let has_timers = self.next_deadline < self.horizon;
        if has_timers || deadline <= now {
            self.cold.get_or_insert_default().timers.push(Reverse((deadline, member)));
        } else {
            self.horizon = deadline;
        }
        self.next_deadline = self.next_deadline.min(deadline);
    }

    /// Moves the horizon beyond the present time, if it has been reached.
    #[inline]
    pub(super) fn advance_horizon(&mut self, timeouts: &Timeouts, now: Time) {
        if self.horizon <= now {
            self.start_timers(timeouts, now);
        }
    }

    /// Starts the timers of the suspicions that end within a quarter of the least time-out. So
    /// the records are read only a few times in the life of a suspicion.
    #[cold]
    fn start_timers(&mut self, timeouts: &Timeouts, now: Time) {
        let suspect = self.records.iter().find(|record| record.status() == Status::Suspect);
        let until = now + suspect.map_or(0, |record| timeouts.get(record.stage).min / 4);
        let timers = &mut self.cold.get_or_insert_default().timers;
        let before = std::mem::replace(&mut self.horizon, NEVER);
        for record in self.records.iter() {
            match record.deadline(timeouts) {
                Some(at) if at > until => self.horizon = self.horizon.min(at),
                Some(at) if at >= before => timers.push(Reverse((at, record.member))),
                _ => {}
            }
        }
        self.next_deadline = timers.peek().map_or(self.horizon, |first| first.0.0);
    }

    /// Removes the records of the dead and left for which `is_due` holds, and returns these
    /// members, ascending.
    pub(super) fn reap(&mut self, is_due: impl Fn(&NonAliveMember) -> bool) -> Vec<MemberId> {
        if self.dead_or_left() == 0 {
            return Vec::new();
        }
        let reaped = self.members(|record| record.status() != Status::Suspect && is_due(record));
        for member in &reaped {
            self.records.remove(member.0);
        }
        reaped
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        config::Config,
        formulas,
        rng::{Rng, RngKeys},
    };

    /// A suspicion as the original keeps it.
    struct Plain {
        member: MemberId,
        since: Time,
        deadline: Time,
        accusers: Vec<MemberId>,
    }

    /// With few or many suspects, deadlines come in the order of time and then of members, and
    /// those that were removed do not come.
    #[test]
    fn deadlines_come_in_order() {
        let config = Config::wan();
        for (seed, members) in [(1, 30), (2, 400), (3, 90)] {
            let limits = formulas::suspicion_limits(&config, members);
            let mut rng = RngKeys::new(seed).stream(0);
            let (mut non_alive, mut timeouts) = (NonAliveMembers::default(), Timeouts::default());
            let first = timeouts.first_stage(limits);
            let mut plain: Vec<Plain> = Vec::new();
            let (mut now, mut expired) = (Time::ZERO, 0);
            for _ in 0..6000 {
                now += rng.below_u64(1_000_000_000);
                plain.sort_by_key(|p| Reverse((p.deadline, p.member)));
                non_alive.advance_horizon(&timeouts, now);
                while let Some(due) = plain.pop_if(|p| p.deadline <= now) {
                    assert_eq!(non_alive.next_deadline(), due.deadline);
                    assert_eq!(non_alive.next_to_expire().map(|r| r.member), Some(due.member));
                    non_alive.set_alive(&timeouts, due.member);
                    expired += 1;
                }
                assert!(non_alive.next_deadline() > now);
                let (member, from) = (MemberId(rng.below(members)), MemberId(rng.below(9)));
                match (rng.below(8), plain.iter().position(|p| p.member == member)) {
                    (0, Some(i)) => {
                        non_alive.set_alive(&timeouts, member);
                        plain.remove(i);
                    }
                    (_, None) => {
                        non_alive.start_suspicion(&timeouts, now, member, from, first);
                        let (deadline, accusers) = (now + limits.max, vec![from]);
                        plain.push(Plain { member, since: now, deadline, accusers });
                    }
                    (_, Some(i)) => {
                        let Plain { since, deadline, accusers, .. } = &mut plain[i];
                        let new = accusers.len() <= 4 && !accusers.contains(&from);
                        assert_eq!(non_alive.ignores(member, from), !new);
                        if new {
                            non_alive.confirm(&timeouts, now, member, from);
                            let left = formulas::suspicion_timeout(limits, accusers.len() as u32);
                            *deadline = now.max(*since + left);
                            accusers.push(from);
                        }
                    }
                }
                let next = plain.iter().map(|p| p.deadline).min().unwrap_or(NEVER);
                assert!(non_alive.next_deadline() <= next);
            }
            assert!(expired > 200, "{expired}");
        }
    }
}
