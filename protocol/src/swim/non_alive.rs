//! The members that a node holds suspect, dead or left, and the timers of suspicions
//! (`suspicion.go`; memberlist 5).
//!
//! There is one small record for each such member. After a crash, every node has one; after a
//! network partition, every node has one for each member of the other side. Dead and left members
//! keep theirs until the probe cursor wraps and they are reaped.

use smallvec::SmallVec;

use super::probe::Candidates;
use crate::{
    belief::{MemberId, Status},
    config::Config,
    formulas::{self, SuspicionLimits},
    table::{Table, TableRecord},
    time::{NEVER, Nanos, Time},
};

/// Number of accusers in a record: all that the LAN profile needs, because the one who completes
/// the expected confirmations need not be known.
const INLINE_ACCUSERS: usize = 2;
/// Bits for the number of known members; the number of accusers is above them.
const KNOWN_BITS: u32 = 22;
/// Bits for a time; the status is above them.
const SINCE_BITS: u32 = 62;
const SINCE: u64 = (1 << SINCE_BITS) - 1;

/// A member that is suspect, dead or left.
#[derive(Clone, Copy, Debug)]
#[repr(C)]
pub(super) struct NonAliveMember {
    pub(super) member: MemberId,
    /// Number of known members when the suspicion began, which determines its limits until it ends
    /// (memberlist S29), and above that the number of accusers.
    known_and_accusers: u32,
    /// When the member got its status, and above that the status.
    since_and_status: u64,
    /// When a suspicion times out; [`NEVER`] once it has, and for the dead and left.
    deadline: Time,
    first_accusers: [MemberId; INLINE_ACCUSERS],
}

impl TableRecord for NonAliveMember {
    const VACANT: Self = Self {
        member: MemberId(u32::MAX),
        known_and_accusers: 0,
        since_and_status: 0,
        deadline: NEVER,
        first_accusers: [MemberId(0); INLINE_ACCUSERS],
    };

    #[inline]
    fn key(&self) -> u32 {
        self.member.0
    }
}

impl NonAliveMember {
    fn new(member: MemberId, status: Status, since: Time) -> Self {
        let since_and_status = (status as u64) << SINCE_BITS | since & SINCE;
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
        if since == NEVER & SINCE { NEVER } else { since }
    }

    /// Whether the member got its status no longer than `span` ago.
    pub(super) fn is_within(&self, span: Nanos, now: Time) -> bool {
        self.since() != NEVER && now - self.since() <= span
    }

    /// Number of known members when the suspicion began.
    fn known(&self) -> u32 {
        self.known_and_accusers & ((1 << KNOWN_BITS) - 1)
    }

    /// Number of accusers of a suspect.
    fn accusers(&self) -> usize {
        (self.known_and_accusers >> KNOWN_BITS) as usize
    }

    /// Number of confirmations of a suspicion: of its accusers without the first.
    pub(super) fn confirmations(&self) -> u32 {
        self.accusers() as u32 - 1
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
    /// The earliest deadlines of suspicions; the very earliest is last.
    earliest: SmallVec<[Deadline; 1]>,
    /// The earliest deadline that is not in `earliest`.
    earliest_other: Deadline,
}

type Deadline = (Time, MemberId);
const NO_DEADLINE: Deadline = (NEVER, MemberId(u32::MAX));

#[derive(Clone, Debug, Default)]
struct ColdState {
    /// Suspects and those of their accusers that did not fit into the record.
    more_accusers: Vec<(MemberId, MemberId)>,
    /// The limits of suspicions that began before the settings changed, by suspect.
    limits: Vec<(MemberId, SuspicionLimits)>,
}

impl Default for NonAliveMembers {
    fn default() -> Self {
        let (records, earliest) = (Table::default(), SmallVec::new());
        Self { records, suspects: 0, earliest, earliest_other: NO_DEADLINE, cold: None }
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
        to_the_dead: Nanos,
        now: Time,
    ) -> bool {
        self.get(member).is_none_or(|record| match record.status() {
            Status::Suspect => matches!(candidates, Candidates::Gossip),
            Status::Dead => {
                matches!(candidates, Candidates::Gossip) && record.is_within(to_the_dead, now)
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

    /// The earliest deadline of a suspicion.
    #[inline]
    pub(super) fn next_deadline(&self) -> Time {
        self.earliest.last().map_or(NEVER, |deadline| deadline.0)
    }

    /// The settings change. Suspicions keep the limits with which they began (memberlist S29).
    pub(super) fn keep_limits(&mut self, old: &Config, new: &Config) {
        let of = |c: &Config| {
            (c.suspicion_mult, c.suspicion_max_timeout_mult, c.probe_interval, c.lifeguard)
        };
        if self.suspects == 0 || of(old) == of(new) {
            return;
        }
        let suspected = self.suspected_members().into_iter();
        let limits = suspected.filter_map(|m| Some((m, self.limits(old, self.get(m)?)))).collect();
        self.cold.get_or_insert_default().limits = limits;
    }

    /// The limits of a suspicion.
    fn limits(&self, config: &Config, record: &NonAliveMember) -> SuspicionLimits {
        let kept = || {
            let limits = &self.cold.as_deref()?.limits;
            let i = limits.binary_search_by_key(&record.member.0, |(of, _)| of.0).ok()?;
            Some(limits[i].1)
        };
        kept().unwrap_or_else(|| formulas::suspicion_limits(config, record.known()))
    }

    /// Number of confirmations that a suspicion expects.
    pub(super) fn expected(&self, config: &Config, record: &NonAliveMember) -> u32 {
        if self.cold.is_some() {
            return self.limits(config, record).expected;
        }
        formulas::expected_confirmations(config, record.known())
    }

    /// Whether an accusation of `member` by `from` changes nothing: the member is dead or left, or
    /// it is a suspect with this accuser or with all expected confirmations.
    #[inline]
    pub(super) fn ignores(&self, config: &Config, member: MemberId, from: MemberId) -> bool {
        let Some(record) = self.get(member) else { return false };
        let first = &record.first_accusers;
        let has_accuser = |cold: &ColdState| cold.more_accusers.contains(&(member, from));
        record.status() != Status::Suspect
            || first[..record.accusers().min(INLINE_ACCUSERS)].contains(&from)
            || record.confirmations() >= self.expected(config, record)
            || self.cold.as_deref().is_some_and(has_accuser)
    }

    /// Starts the suspicion of a member that was alive.
    pub(super) fn start_suspicion(
        &mut self,
        config: &Config,
        now: Time,
        member: MemberId,
        from: MemberId,
        known: u32,
    ) {
        let limits = formulas::suspicion_limits(config, known);
        let deadline = now + if limits.expected >= 1 { limits.max } else { limits.min };
        self.records.insert(NonAliveMember {
            deadline,
            first_accusers: [from; INLINE_ACCUSERS],
            known_and_accusers: known.min((1 << KNOWN_BITS) - 1) | 1 << KNOWN_BITS,
            ..NonAliveMember::new(member, Status::Suspect, now)
        });
        self.suspects += 1;
        self.schedule((deadline, member));
    }

    /// Adds an accuser of a suspect, which shortens the time-out. [`Self::ignores`] has to be false
    /// for it (`suspicion.go: Confirm`; memberlist 5.2, 5.3).
    pub(super) fn confirm(&mut self, config: &Config, now: Time, member: MemberId, from: MemberId) {
        let Some(&(mut record)) = self.get(member) else { return };
        let (limits, accusers) = (self.limits(config, &record), record.accusers());
        if let Some(vacant) = record.first_accusers.get_mut(accusers) {
            *vacant = from;
        } else if record.confirmations() + 1 < limits.expected {
            self.cold.get_or_insert_default().more_accusers.push((member, from));
        }
        record.known_and_accusers += 1 << KNOWN_BITS;
        let timeout = formulas::suspicion_timeout(limits, record.confirmations());
        // If the shorter time-out has passed already, the suspicion times out now.
        let deadline = (record.since() + timeout).max(now);
        let before = record.deadline;
        record.deadline = deadline;
        self.records.insert(record);
        self.schedule((deadline, member));
        self.unschedule((before, member));
    }

    /// Records that a member is dead or left since a time; none if it was never alive here.
    pub(super) fn set_dead_or_left(
        &mut self,
        member: MemberId,
        since: Option<Time>,
        status: Status,
    ) {
        self.end_suspicion(member);
        self.records.insert(NonAliveMember::new(member, status, since.unwrap_or(NEVER)));
    }

    /// Removes the record of a member that is alive or reaped.
    pub(super) fn set_alive(&mut self, member: MemberId) {
        self.end_suspicion(member);
        self.records.remove(member.0);
    }

    /// Ends the suspicion of a member, if there is one. The caller then replaces or removes its
    /// record.
    fn end_suspicion(&mut self, member: MemberId) {
        let Some(record) = self.records.get_mut(member.0) else { return };
        if record.status() != Status::Suspect {
            return;
        }
        let (deadline, accusers) = (record.deadline, record.accusers());
        // So that `unschedule` does not find it.
        record.deadline = NEVER;
        self.suspects -= 1;
        if let Some(cold) = &mut self.cold {
            if accusers > INLINE_ACCUSERS {
                cold.more_accusers.retain(|(of, _)| *of != member);
            }
            cold.limits.retain(|(of, _)| *of != member);
        }
        self.unschedule((deadline, member));
    }

    /// Removes the earliest deadline and returns the record of its suspect.
    pub(super) fn expire(&mut self) -> Option<NonAliveMember> {
        let deadline = *self.earliest.last()?;
        let record = self.records.get_mut(deadline.1.0)?;
        record.deadline = NEVER;
        let record = *record;
        self.unschedule(deadline);
        Some(record)
    }

    /// Adds a deadline.
    fn schedule(&mut self, deadline: Deadline) {
        if deadline >= self.earliest_other {
            return;
        }
        // With few suspects, it is cheap to look through all records for the next deadline.
        let capacity = if self.suspects > 64 { 64 } else { 1 };
        let index = self.earliest.partition_point(|other| *other > deadline);
        if self.earliest.len() < capacity {
            self.earliest.insert(index, deadline);
        } else if index == 0 {
            self.earliest_other = deadline;
        } else {
            self.earliest_other = self.earliest[0];
            self.earliest[..index].rotate_left(1);
            self.earliest[index - 1] = deadline;
        }
    }

    /// Removes a deadline. When none of the earliest is left, looks for the next ones in all
    /// records.
    fn unschedule(&mut self, deadline: Deadline) {
        if let Ok(index) = self.earliest.binary_search_by(|other| deadline.cmp(other)) {
            self.earliest.remove(index);
        }
        if self.earliest.is_empty() && self.earliest_other != NO_DEADLINE {
            self.earliest_other = NO_DEADLINE;
            let records = std::mem::take(&mut self.records);
            for record in records.iter().filter(|record| record.deadline != NEVER) {
                self.schedule((record.deadline, record.member));
            }
            self.records = records;
        }
    }

    /// Removes the records of the dead and left for which `is_due` holds, and returns these
    /// members, ascending.
    pub(super) fn reap(&mut self, is_due: impl Fn(&NonAliveMember) -> bool) -> Vec<MemberId> {
        if self.dead_or_left() == 0 {
            return Vec::new();
        }
        let reaped = self.members(|record| record.status() != Status::Suspect && is_due(record));
        for member in &reaped {
            self.set_alive(*member);
        }
        reaped
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::{Rng, RngKeys};

    /// With few or many suspects, deadlines come in the order of time and then of members, and
    /// those that were removed do not come.
    #[test]
    fn deadlines_come_in_order() {
        let config = Config::wan();
        for (seed, members) in [(1, 30), (2, 400), (3, 90)] {
            let mut rng = RngKeys::new(seed).stream(0);
            let mut non_alive = NonAliveMembers::default();
            let mut plain: Vec<(MemberId, Time, Vec<MemberId>)> = Vec::new();
            let mut now = 0;
            for _ in 0..6000 {
                now += rng.below_u64(2_000_000_000);
                let next = |plain: &[(MemberId, Time, Vec<MemberId>)]| {
                    plain.iter().map(|p| (p.1, p.0)).min().filter(|p| p.0 != NEVER)
                };
                while non_alive.next_deadline() <= now {
                    let (at, member) = next(&plain).expect("a deadline");
                    assert_eq!(non_alive.next_deadline(), at);
                    assert_eq!(non_alive.expire().map(|record| record.member), Some(member));
                    let i = plain.iter().position(|p| p.0 == member).expect("a record");
                    plain[i].1 = NEVER;
                }
                let (member, from) = (MemberId(rng.below(members)), MemberId(rng.below(9)));
                let at = plain.iter().position(|p| p.0 == member);
                match (rng.below(8), at) {
                    (0, Some(i)) => {
                        non_alive.set_alive(member);
                        plain.remove(i);
                    }
                    (_, None) => {
                        non_alive.start_suspicion(&config, now, member, from, members);
                        let limits = formulas::suspicion_limits(&config, members);
                        plain.push((member, now + limits.max, vec![from]));
                    }
                    (_, Some(i)) => {
                        let (_, deadline, accusers) = &mut plain[i];
                        let new = accusers.len() <= 4 && !accusers.contains(&from);
                        assert_eq!(non_alive.ignores(&config, member, from), !new);
                        if new {
                            non_alive.confirm(&config, now, member, from);
                            accusers.push(from);
                            let at = non_alive.get(member).expect("a record").deadline;
                            assert!(at < *deadline || *deadline == NEVER);
                            *deadline = at;
                        }
                    }
                }
                assert_eq!(non_alive.next_deadline(), next(&plain).map_or(NEVER, |p| p.0));
            }
        }
    }
}
