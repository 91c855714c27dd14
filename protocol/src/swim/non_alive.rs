//! A node's suspect, dead and left members, and its suspicion timers (`suspicion.go`; memberlist
//! 5).
//!
//! Each of these members has one small record. After a crash, every node has one record. After a
//! network partition, every node has one for each member on the other side. Records of dead and
//! left members remain until the probe cursor wraps and they are reaped.

use std::collections::VecDeque;

use rustc_hash::FxHashMap;
use smallvec::SmallVec;

use super::{
    probe::Candidates,
    timeouts::{Stage, Timeouts},
};
use crate::{
    intern::LiveIds,
    member::{MemberId, Status},
    prefetch::prefetch_all,
    table::{Table, TableValue},
    time::{NEVER, Nanos, Time},
};

/// The number of bits for the timestamp. The status is stored in the bits above.
const SINCE_BITS: u32 = 62;
const SINCE: u64 = (1 << SINCE_BITS) - 1;
/// A sentinel that matches every reporter, so all further suspect messages are ignored.
const EVERYBODY: MemberId = MemberId(u32::MAX);

/// A member that is suspect, dead or left.
#[derive(Clone, Copy, Debug)]
#[repr(C, packed(4))]
pub(super) struct NonAliveMember {
    /// The first two members to report the suspicion, or the first one twice. This is enough for
    /// the LAN preset, because the last expected confirmer does not need to be stored.
    accusers: [MemberId; 2],
    /// The suspicion's current stage.
    pub(super) stage: Stage,
    /// The time of the last status change in the low bits, and the status in the high bits.
    since_and_status: u64,
}

impl TableValue for NonAliveMember {
    const VACANT: Self = Self { accusers: [EVERYBODY; 2], stage: Stage::NONE, since_and_status: 0 };

    #[inline]
    fn is_vacant(&self) -> bool {
        self.since_and_status == 0
    }
}

impl NonAliveMember {
    fn new(status: Status, since: Time) -> Self {
        let since_and_status = (status as u64) << SINCE_BITS | since.0 & SINCE;
        Self { since_and_status, ..Self::VACANT }
    }

    #[inline]
    pub(super) fn status(&self) -> Status {
        match self.since_and_status >> SINCE_BITS {
            1 => Status::Suspect,
            2 => Status::Dead,
            _ => Status::Left,
        }
    }

    /// Returns the time of the last status change, or [`NEVER`] if the member was inserted as dead
    /// and has never been alive in this view.
    pub(super) fn since(&self) -> Time {
        let since = self.since_and_status & SINCE;
        if since == NEVER.0 & SINCE { NEVER } else { Time(since) }
    }

    /// Returns whether the member's status changed within the last `span`.
    pub(super) fn is_within(&self, span: Nanos, now: Time) -> bool {
        self.since() != NEVER && now - self.since() <= span
    }

    /// Returns the suspicion deadline, or `None` if the member is not suspect.
    #[inline]
    fn deadline(&self, timeouts: &Timeouts) -> Option<Time> {
        (self.status() == Status::Suspect).then(|| self.since() + timeouts.get(self.stage).timeout)
    }
}

/// A Bloom filter of members with a single hash function: the member ID modulo 64.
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

/// A node's records for all members that are not alive. The fields needed to reject a redundant
/// suspect message come first and share one cache line.
#[derive(Clone, Debug)]
#[repr(C)]
pub(super) struct NonAliveMembers {
    records: Table<NonAliveMember>,
    /// State that most nodes never need.
    cold: Option<Box<ColdState>>,
    suspects: u32,
    /// Deadlines before this time have an entry in `ColdState::timers`. Later ones are stored only
    /// in the records. Most suspicions end before the horizon and never need a timer.
    horizon: Time,
    /// The horizon or the first timer, whichever is earlier.
    next_deadline: Time,
    /// A lower bound on the time of death of all dead members. It is 0 if any member left or was
    /// inserted as dead, because those members never receive gossip.
    earliest_death: Time,
}

#[derive(Clone, Debug, Default)]
struct ColdState {
    /// The reporters that did not fit in each suspect's record.
    more_accusers: FxHashMap<MemberId, SmallVec<[MemberId; 4]>>,
    /// Suspicion deadlines, earliest first. When a suspicion ends or is shortened, its stale timer
    /// stays until it reaches the front.
    timers: VecDeque<(Time, MemberId)>,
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
    #[inline]
    pub(super) fn filter(&self) -> MemberFilter {
        let mut filter = MemberFilter::default();
        if self.records.len() >= 16 {
            // Most bits would be set anyway, so skip the scan.
            return MemberFilter(u64::MAX);
        }
        self.records.iter().for_each(|(member, _)| filter.insert(MemberId(member)));
        filter
    }

    /// Prefetches the record of a member.
    #[inline]
    pub(super) fn prefetch(&self, member: MemberId) {
        self.records.prefetch(member.0);
    }

    /// Prefetches the cold state.
    #[inline]
    pub(super) fn prefetch_pointees(&self) {
        prefetch_all(self.cold.as_deref().map_or(&[], std::slice::from_ref));
    }

    /// Returns the timers, earliest first. Some may be stale.
    #[inline]
    pub(super) fn timers(&self) -> impl Iterator<Item = (Time, MemberId)> {
        self.cold.iter().flat_map(|cold| &cold.timers).copied()
    }

    /// Returns a member's record, or `None` if the member is alive or unknown.
    #[inline]
    pub(super) fn get(&self, member: MemberId) -> Option<&NonAliveMember> {
        self.records.get(member.0)
    }

    /// The status of a known member.
    #[inline]
    pub(super) fn status(&self, member: MemberId) -> Status {
        self.get(member).map_or(Status::Alive, NonAliveMember::status)
    }

    /// Returns whether a member may be selected, based on its record, if any. Not inlined, so that
    /// only members that may have a record cause a cache miss.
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

    /// Returns the members whose records satisfy `wanted`, in ascending order.
    fn members(&self, wanted: impl Fn(&NonAliveMember) -> bool) -> Vec<MemberId> {
        let mut members: Vec<_> = self
            .records
            .iter()
            .filter(|(_, record)| wanted(record))
            .map(|(member, _)| MemberId(member))
            .collect();
        members.sort_unstable();
        members
    }

    /// Adds the members that reported the current suspicions.
    pub(super) fn mark_live(&self, live: &mut LiveIds) {
        let first = self.records.iter().flat_map(|(_, record)| record.accusers);
        let first = first.filter(|accuser| *accuser != EVERYBODY);
        let more = self.cold.iter().flat_map(|cold| cold.more_accusers.values().flatten());
        first.chain(more.copied()).for_each(|accuser| live.members.insert(accuser.0));
    }

    /// Returns the suspects in ascending order.
    pub(super) fn suspected_members(&self) -> Vec<MemberId> {
        if self.suspects == 0 {
            Vec::new()
        } else {
            self.members(|record| record.status() == Status::Suspect)
        }
    }

    /// Returns a lower bound on the next suspicion deadline. After [`Self::advance_horizon`], the
    /// bound is exact if it is due.
    #[inline]
    pub(super) fn next_deadline(&self) -> Time {
        self.next_deadline
    }

    /// Returns a suspect whose deadline would be missed, if any. Used by audits.
    pub(super) fn suspect_without_timer(&self, timeouts: &Timeouts) -> Option<MemberId> {
        let is_covered = |member, record: &NonAliveMember| {
            let has_timer =
                || self.timers().any(|(at, of)| of == MemberId(member) && self.next_deadline <= at);
            record.deadline(timeouts).is_none_or(|deadline| {
                self.next_deadline <= self.horizon && self.horizon <= deadline || has_timer()
            })
        };
        let missed = self.records.iter().find(|&(member, record)| !is_covered(member, record));
        missed.map(|(member, _)| MemberId(member))
    }

    /// Returns whether a suspect message about `member` from `from` has no effect: the member is
    /// dead or left, `from` already reported it, or the suspicion has all expected confirmations.
    #[inline]
    pub(super) fn ignores(&self, member: MemberId, from: MemberId) -> bool {
        let Some([first, second]) = self.get(member).map(|record| record.accusers) else {
            return false;
        };
        let has_accuser = |cold: &ColdState| {
            cold.more_accusers.get(&member).is_some_and(|more| more.contains(&from))
        };
        first == EVERYBODY
            || first == from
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
        let mut record = NonAliveMember::new(Status::Suspect, now);
        (record.accusers, record.stage) = (accusers, stage);
        self.records.insert(member.0, record);
        self.suspects += 1;
        self.schedule(now, now + unconfirmed.timeout, member);
    }

    /// Records a confirmation, which shortens the suspicion timeout. [`Self::ignores`] must return
    /// `false` for it (`suspicion.go: Confirm`; memberlist 5.2, 5.3).
    pub(super) fn confirm(
        &mut self,
        timeouts: &Timeouts,
        now: Time,
        member: MemberId,
        from: MemberId,
    ) {
        self.advance_horizon(timeouts, now);
        let Some(record) = self.records.get_mut(member.0) else { return };
        let (mut accusers, next) = (record.accusers, record.stage.next());
        let stage = timeouts.get(next);
        if stage.is_last() {
            accusers = [EVERYBODY; 2];
        } else if stage.confirmations == 1 {
            accusers[1] = from;
        } else {
            self.cold.get_or_insert_default().more_accusers.entry(member).or_default().push(from);
        }
        (record.accusers, record.stage) = (accusers, next);
        // If the shortened timeout has already elapsed, the suspicion expires now.
        let deadline = (record.since() + stage.timeout).max(now);
        self.schedule(now, deadline, member);
    }

    /// Marks a member as dead or left. `since` is `None` if the member has never been alive in this
    /// view.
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
        let old =
            self.records.insert(member.0, NonAliveMember::new(status, since.unwrap_or(NEVER)));
        self.end_suspicion(timeouts, member, old);
    }

    /// Removes the record of a member that is alive.
    pub(super) fn set_alive(&mut self, timeouts: &Timeouts, member: MemberId) {
        let old = self.records.remove(member.0);
        self.end_suspicion(timeouts, member, old);
    }

    /// Ends the suspicion of a record that was replaced or removed, if it had one.
    #[inline]
    fn end_suspicion(
        &mut self,
        timeouts: &Timeouts,
        member: MemberId,
        old: Option<NonAliveMember>,
    ) {
        let Some(old) = old.filter(|old| old.status() == Status::Suspect) else { return };
        self.suspects -= 1;
        if self.suspects == 0 {
            (self.horizon, self.next_deadline) = (NEVER, NEVER);
        }
        let Some(cold) = &mut self.cold else { return };
        let stage = timeouts.get(old.stage);
        if stage.expected as usize > old.accusers.len() {
            cold.more_accusers.remove(&member);
        }
        if old.since() + stage.timeout > self.next_deadline {
            // The earliest timer belongs to another suspicion.
            return;
        }
        while let Some(&(at, member)) = cold.timers.front() {
            let deadline = self.records.get(member.0).and_then(|record| record.deadline(timeouts));
            if deadline.is_some_and(|deadline| deadline <= at) {
                self.next_deadline = at;
                return;
            }
            cold.timers.pop_front();
        }
        self.next_deadline = self.horizon;
    }

    /// Returns the suspect with the earliest timer, if any.
    pub(super) fn next_to_expire(&self) -> Option<(MemberId, NonAliveMember)> {
        let &(_, member) = self.cold.as_ref()?.timers.front()?;
        Some((member, *self.get(member)?))
    }

    /// Adds a deadline.
    #[inline]
    fn schedule(&mut self, now: Time, deadline: Time, member: MemberId) {
        if deadline >= self.horizon {
            return;
        }
        let has_timers = self.next_deadline < self.horizon;
        if has_timers || deadline <= now {
            let timers = &mut self.cold.get_or_insert_default().timers;
            timers.insert(
                timers.partition_point(|timer| *timer < (deadline, member)),
                (deadline, member),
            );
        } else {
            self.horizon = deadline;
        }
        self.next_deadline = self.next_deadline.min(deadline);
    }

    /// Advances the horizon past `now` if it has been reached.
    #[inline]
    pub(super) fn advance_horizon(&mut self, timeouts: &Timeouts, now: Time) {
        if self.horizon <= now {
            self.start_timers(timeouts, now);
        }
    }

    /// Starts timers for the suspicions that expire within a quarter of the minimum timeout, so the
    /// records are scanned only a few times per suspicion.
    #[cold]
    fn start_timers(&mut self, timeouts: &Timeouts, now: Time) {
        let suspect = self.records.iter().find(|(_, record)| record.status() == Status::Suspect);
        let until = now + suspect.map_or(0, |(_, record)| timeouts.get(record.stage).min / 4);
        let timers = &mut self.cold.get_or_insert_default().timers;
        let before = std::mem::replace(&mut self.horizon, NEVER);
        self.records.iter().for_each(|(member, record)| match record.deadline(timeouts) {
            Some(at) if at > until => self.horizon = self.horizon.min(at),
            Some(at) if at >= before => timers.push_back((at, MemberId(member))),
            _ => {}
        });
        timers.make_contiguous().sort_unstable();
        timers.shrink_to(2 * timers.len() + 16);
        self.next_deadline = timers.front().map_or(self.horizon, |first| first.0);
    }

    /// Removes the dead and left members that satisfy `is_due` and returns them in ascending order.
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
    use std::cmp::Reverse;

    use super::*;
    use crate::{
        config::Config,
        formulas,
        rng::{Rng, RngKeys},
    };

    /// A suspicion as Go stores it.
    struct Plain {
        member: MemberId,
        since: Time,
        deadline: Time,
        accusers: Vec<MemberId>,
    }

    /// With few or many suspects, deadlines expire in order of time and then member. Removed
    /// suspicions never expire.
    #[test]
    fn deadlines_expire_in_order() {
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
                    assert_eq!(non_alive.next_to_expire().map(|r| r.0), Some(due.member));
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
