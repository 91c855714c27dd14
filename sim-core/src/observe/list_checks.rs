//! The health checks of member lists: `problems.members` and `problems.split`.
//!
//! Each member has a clock that runs while any active node's list is wrong about it. The counts in
//! [`Convergence`] start and stop these clocks without reading any view. An *audit* looks at all
//! clocks, and at the views behind the overdue ones. It runs only when a deadline passes, or after
//! the set of active nodes or the network has changed.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;
use wavetank_protocol::{
    NEVER, Nanos, Time, config::RejectReason, member::MemberId, prefetch::prefetch,
};

use super::{
    ClusterRef,
    convergence::{Convergence, ListError},
    incidents::Incidents,
    process_table::ProcessTable,
    reachability::Reachability,
    slot_bits::SlotBits,
};
use crate::{
    Slot,
    expectation::Deadline,
    health::{Check, Failure, Periods},
    metrics,
    outcome::{Outcome, Reason},
    plan::{Cluster, SlotSet},
};

/// The number of nodes whose lists are read to find the main part of a pool. A node that none of
/// them lists is outside of it.
const MAX_LISTS_READ: usize = 64;
/// The number of overdue members whose observers are named. Each takes a pass over all nodes.
const MAX_DETAILED: usize = 256;

/// The true state that the checks read.
#[derive(Clone, Copy)]
pub struct Truth<'a> {
    pub cluster: &'a ClusterRef<'a>,
    pub convergence: &'a Convergence,
    pub processes: &'a ProcessTable,
    pub reach: &'a Reachability,
    pub conflicts: &'a Incidents,
    pub false_positives: &'a Incidents,
}

/// The nodes outside the main part of a cluster.
struct Split {
    reason: Reason,
    nodes: Vec<Slot>,
    /// Whether open false positives alone keep these nodes outside.
    is_false_positive: bool,
}

/// The state of both checks in one pool.
#[derive(Debug, Default)]
pub struct ListChecks {
    /// By member, one more than the time since which some list has been wrong about it, or 0 if all
    /// are right. Zeroed memory is allocated lazily.
    clocks: Vec<Nanos>,
    /// The number of slots whose processes are members of the pool.
    pool_size: u32,
    /// The number of running clocks.
    wrong: usize,
    /// The clock of each stopped process that was missing from a list, and the time of its stop.
    /// The next process on the slot continues it.
    suspended: FxHashMap<Slot, (Nanos, Time)>,
    /// The slots whose process has yet to learn of a member by push/pull sync, with the start of
    /// their first process that did not.
    joining: FxHashMap<Slot, Time>,
    /// The nodes whose Serf does not list a member as alive, although their memberlist does.
    hidden: BTreeMap<MemberId, SlotBits>,
    next_audit: Time,
    split_deadline: Nanos,
    member_deadline: Nanos,
    detailed: usize,
    members: Periods<MemberId>,
    /// The periods by cluster.
    splits: Check<u16>,
}

impl ListChecks {
    /// Creates the checks for a cluster's pool.
    pub fn new(cluster: &Cluster) -> Self {
        let pool_size = cluster.members.as_ref().map_or(cluster.slots(), SlotSet::len);
        Self { clocks: vec![0; cluster.slots() as usize], pool_size, ..Self::default() }
    }

    /// Returns whether [`Self::advance`] has work to do.
    #[inline]
    pub fn is_due(&self, now: Time) -> bool {
        self.next_audit < now
    }

    /// Runs the audits that were due before now. Call it before any change to the state.
    #[cold]
    pub fn advance(&mut self, truth: Truth<'_>) {
        while self.is_due(truth.cluster.now) {
            self.audit(truth, self.next_audit, false);
        }
    }

    /// Schedules an audit after all changes at this instant.
    pub fn request_audit(&mut self, now: Time) {
        self.next_audit = self.next_audit.min(now);
    }

    /// Records that a process started with an empty list.
    pub fn started(&mut self, slot: Slot, member: MemberId, now: Time) {
        self.joining.entry(slot).or_insert(now);
        let suspended = self.suspended.remove(&slot);
        let recent = suspended.filter(|(_, stopped)| now - *stopped <= self.split_deadline);
        self.set_clock(member, None, now);
        self.set_clock(member, recent.map(|(clock, _)| now.saturating_sub(clock)), now);
        self.request_audit(now);
    }

    /// Records that a process stopped or called leave. Call it before [`Convergence`] changes.
    pub fn deactivated(&mut self, slot: Slot, member: MemberId, counts: &Convergence, now: Time) {
        if let (Some(since), Some(ListError::Missing)) = (self.since(member), counts.error(member))
        {
            self.suspended.insert(slot, (now - since, now));
        }
        self.set_clock(member, None, now);
        self.hidden.retain(|_, observers| !(observers.remove(slot) && observers.len() == 0));
        self.request_audit(now);
    }

    /// Records that a node has learned of a member by push/pull sync.
    #[inline]
    pub fn joined(&mut self, slot: Slot) {
        if !self.joining.is_empty() {
            self.joining.remove(&slot);
        }
    }

    /// Records that a member announced new metadata, which makes the previous update obsolete.
    pub fn updated(&mut self, member: MemberId, counts: &Convergence, now: Time) {
        if self.error(member, counts) == Some(ListError::Stale) && self.next_audit > now {
            self.set_clock(member, None, now);
            self.set_clock(member, Some(now), now);
        }
    }

    /// Returns whether Serf hides any member.
    #[inline]
    pub fn has_hidden(&self) -> bool {
        !self.hidden.is_empty()
    }

    /// Records whether a node's Serf hides a member that its memberlist lists.
    pub fn set_hidden(&mut self, member: MemberId, observer: Slot, is_hidden: bool, slots: usize) {
        if is_hidden {
            self.hidden.entry(member).or_insert_with(|| SlotBits::new(slots)).insert(observer);
        } else if self.hidden.get_mut(&member).is_some_and(|o| o.remove(observer) && o.len() == 0) {
            self.hidden.remove(&member);
        }
    }

    /// Prefetches a member's clock.
    #[inline]
    pub fn prefetch(&self, member: MemberId) {
        prefetch(&self.clocks, member.index(), 1);
    }

    /// Starts or stops a member's clock after a change to a record of it.
    #[inline]
    pub fn record_changed(&mut self, member: MemberId, counts: &Convergence, now: Time) {
        let is_wrong = self.error(member, counts).is_some();
        // A pending audit sets all clocks, and ignores states that last for only an instant.
        if is_wrong != self.since(member).is_some() && self.next_audit > now {
            self.set_clock(member, is_wrong.then_some(now), now);
            if !is_wrong && self.splits.periods.open(counts.cluster_of(member)).is_some() {
                self.request_audit(now);
            }
        }
    }

    /// Ends the run and adds the problems to its outcome. `pool_name` names a cluster's pool.
    pub fn finish(
        &mut self,
        truth: Truth<'_>,
        pool_name: impl Fn(u16) -> String,
        outcome: &mut Outcome,
    ) {
        let cluster = truth.cluster;
        self.advance(truth);
        self.audit(truth, cluster.now, true);
        let node_name = |slot| cluster.slot_name(slot);
        self.splits.periods.finish(&metrics::SPLIT_CHECK, pool_name, node_name, outcome);
        let member_name = |member| cluster.member_name(member);
        self.members.finish(&metrics::MEMBERS_CHECK, member_name, node_name, outcome);
    }

    #[inline]
    fn since(&self, member: MemberId) -> Option<Time> {
        self.clocks.get(member.index())?.checked_sub(1).map(Time)
    }

    #[inline]
    fn error(&self, member: MemberId, counts: &Convergence) -> Option<ListError> {
        let is_hidden = || self.hidden.contains_key(&member) && counts.is_active(member);
        match counts.error(member) {
            None | Some(ListError::Stale) if self.has_hidden() && is_hidden() => {
                Some(ListError::Hidden)
            }
            error => error,
        }
    }

    fn set_clock(&mut self, member: MemberId, since: Option<Time>, now: Time) {
        let before = self.since(member);
        if since == before {
            return;
        }
        if self.clocks.len() <= member.index() {
            self.clocks.resize(member.index() + 1, 0);
        }
        self.clocks[member.index()] = since.map_or(0, |since| since.0 + 1);
        self.wrong = self.wrong + usize::from(since.is_some()) - usize::from(before.is_some());
        match since {
            Some(since) => self.request_audit((since + self.split_deadline).max(now)),
            None => self.members.set(member, None, now),
        }
    }

    /// Returns whether a cluster is split, and has been for as long as its deadline.
    fn is_split(&self, home: u16, at: Time) -> bool {
        let period = self.splits.periods.open(home);
        period.is_some_and(|p| p.duration() + at.saturating_since(p.until) >= p.deadline)
    }

    /// Updates all clocks and periods as of `at`. A split `is_final` if the run ends with it. It
    /// then counts before its deadline, unless it is already reported as false positives.
    fn audit(&mut self, truth: Truth<'_>, at: Time, is_final: bool) {
        let Truth { cluster, convergence, reach, .. } = truth;
        let slots = self.pool_size;
        self.split_deadline = Deadline::split(cluster.configs, slots);
        let repairs = cluster.configs.iter().map(|c| Deadline::detection(c, slots).expires);
        self.member_deadline = repairs.fold(self.split_deadline, Nanos::max);
        let is_right = self.wrong == 0 && convergence.is_converged() && !self.has_hidden();
        let members = (0..if is_right { 0 } else { convergence.member_count() }).map(MemberId);

        // The earliest clock of a missing member, by cluster.
        let mut missing: BTreeMap<u16, Time> = BTreeMap::new();
        let mut witness = None;
        for member in members.clone() {
            let error = self.error(member, convergence);
            let mut since = error.map(|_| self.since(member).unwrap_or(at));
            if let (Some(ListError::Missing), Some(since)) = (error, &mut since) {
                let home = convergence.cluster_of(member);
                let is_known = self.is_split(home, at) || self.members.open(member).is_some();
                if at - *since >= self.split_deadline && !is_known {
                    *since = self.witnessed_since(truth, member, *since, &mut witness).min(at);
                }
                missing.entry(home).and_modify(|old| *old = (*old).min(*since)).or_insert(*since);
            }
            self.set_clock(member, since, at);
        }

        let is_due = |since: Time| is_final || at - since >= self.split_deadline;
        let overdue = missing.iter().filter(|(_, since)| is_due(**since)).map(|(home, _)| *home);
        let open =
            self.splits.periods.iter().filter(|(_, period)| period.is_open()).map(|(home, _)| home);
        let partitioned = 0..if reach.has_partitions() { reach.clusters() } else { 0 };
        let (mut healed, mut next) = (Vec::new(), NEVER);
        for home in overdue.chain(open).chain(partitioned).collect::<BTreeSet<u16>>() {
            let is_open = self.splits.periods.open(home).is_some();
            let Some(Split { reason, nodes, is_false_positive }) = self.find_split(truth, home, at)
            else {
                healed.extend(self.is_split(home, at).then_some(home));
                self.splits.set(home, None, at);
                continue;
            };
            // Every change of the network has an audit, so a partition is found when it starts.
            let is_partition =
                matches!(reason, Reason::Partition | Reason::KeysDiffer | Reason::LabelsDiffer);
            let own = nodes.iter().filter_map(|slot| self.since(cluster.member(*slot))).min();
            let since = own.or(missing.get(&home).copied()).unwrap_or(at);
            let failure = Some(Failure { reason, deadline: self.split_deadline, nodes: &nodes });
            if is_open || is_partition {
                self.splits.set(home, failure, at);
            } else if is_final && !is_false_positive || at - since >= self.split_deadline {
                self.splits.set(home, failure, since);
            }
            if self.splits.periods.open(home).is_some() {
                next = next.min(at + self.split_deadline);
            }
        }

        for member in members {
            let Some(error) = self.error(member, convergence) else { continue };
            let (home, mut since) =
                (convergence.cluster_of(member), self.since(member).unwrap_or(at));
            // An overdue split explains why a member is missing or outdated, until the split ends.
            let is_split = matches!(error, ListError::Missing | ListError::Stale);
            if is_split && healed.contains(&home) && self.members.open(member).is_none() {
                since = at;
                self.set_clock(member, Some(at), at);
            }
            let dues = [self.split_deadline, self.member_deadline].map(|after| since + after);
            next = dues.into_iter().filter(|due| *due > at).fold(next, Time::min);
            let is_overdue =
                dues[1] <= at && !(is_split && self.splits.periods.open(home).is_some());
            if self.members.open(member).is_none()
                && (is_overdue || is_final && Self::is_name_shared(truth, member))
            {
                self.open_period(truth, member, error, since);
            }
        }
        self.next_audit = next;
    }

    /// Returns whether an observer's list shows a member as alive or suspect.
    fn lists(cluster: &ClusterRef<'_>, observer: Slot, member: MemberId) -> bool {
        cluster.member_state(observer, member).is_some_and(|state| !state.status.is_dead_or_left())
    }

    /// Returns whether two active nodes are in conflict over a member's name. No timer ends that.
    fn is_name_shared(truth: Truth<'_>, member: MemberId) -> bool {
        let active = truth.processes.active().iter();
        truth.conflicts.is_open(member)
            && active.filter(|slot| truth.cluster.member(*slot) == member).count() > 1
    }

    /// Iterates over the active nodes of a cluster.
    fn active(truth: Truth<'_>, home: u16) -> impl Iterator<Item = Slot> {
        truth.processes.active().iter().filter(move |slot| truth.reach.cluster_of(*slot) == home)
    }

    /// Returns since when a member can have been missing from one list, or from most lists. In a
    /// steady stream of joins, some new node always lacks the member, but none does for long.
    /// `witness` is the observer to try first.
    fn witnessed_since(
        &self,
        truth: Truth<'_>,
        member: MemberId,
        since: Time,
        witness: &mut Option<Slot>,
    ) -> Time {
        if truth.convergence.is_mostly_missing(member) {
            return since;
        }
        let (home, mut earliest) = (truth.convergence.cluster_of(member), NEVER);
        let first = witness.filter(|slot| truth.reach.cluster_of(*slot) == home);
        let observers = first.into_iter().chain(Self::active(truth, home));
        for observer in observers.filter(|slot| !Self::lists(truth.cluster, *slot, member)) {
            let started = self.joining.get(&observer).copied();
            earliest = earliest.min(started.unwrap_or(truth.processes.since(observer)));
            if earliest <= since {
                *witness = Some(observer);
                return since;
            }
        }
        // The views can be one event ahead of the counts.
        if earliest == NEVER { since } else { earliest }
    }

    /// Returns the nodes outside the main part of a cluster, and why they are. Paused nodes and
    /// nodes that are still in their first join belong to no part, unless they are partitioned.
    fn find_split(&self, truth: Truth<'_>, home: u16, at: Time) -> Option<Split> {
        let Truth { cluster, convergence, reach, .. } = truth;
        let is_settled = |slot: Slot| {
            let is_new = |since: &Time| at - *since <= cluster.config(slot).tcp_timeout;
            !cluster.hosts[slot.index()].is_frozen() && !self.joining.get(&slot).is_some_and(is_new)
        };
        let rank = |slot: &Slot| (is_settled(*slot), convergence.holders(cluster.member(*slot)));
        let center_of = |slots: &[Slot]| slots.iter().copied().rev().max_by_key(rank);
        let all: Vec<Slot> = Self::active(truth, home).collect();
        // Returns the nodes in the part of a node, and those outside of it.
        let part_of = |center: Slot| {
            let counts = |slot: Slot| is_settled(slot) || reach.is_partitioned(center, slot);
            let (mut part, mut rest) = (vec![center], all.clone());
            rest.retain(|&slot| slot != center && counts(slot));
            for index in 0..MAX_LISTS_READ {
                let Some(&near) = part.get(index) else { break };
                part.extend(rest.extract_if(.., |far| {
                    !reach.is_partitioned(near, *far)
                        && Self::lists(cluster, near, cluster.member(*far))
                        && Self::lists(cluster, *far, cluster.member(near))
                }));
            }
            (part, rest)
        };
        // The most listed node can be in a small part, because a new partition changes no list.
        let first = part_of(center_of(&all)?);
        let second = center_of(&first.1).filter(|_| 2 * first.1.len() >= all.len()).map(part_of);
        let outside =
            |(part, rest): &(Vec<Slot>, Vec<Slot>)| (rest.len(), part.iter().min().copied());
        let (main, rest) = [first].into_iter().chain(second).min_by_key(outside)?;
        let center = main[0];
        let partitioned = rest.iter().find(|slot| reach.is_partitioned(center, **slot));
        let outside = *partitioned.or(rest.first())?;
        let (a, b) = (cluster.config(center), cluster.config(outside));
        let reason = match a.reject_reason(b.envelope()).or(b.reject_reason(a.envelope())) {
            Some(RejectReason::Label(_)) => Reason::LabelsDiffer,
            Some(_) => Reason::KeysDiffer,
            None if partitioned.is_some() => Reason::Partition,
            None if truth.conflicts.is_open(cluster.member(outside)) => Reason::NameConflict,
            None if self.joining.contains_key(&outside) => Reason::NeverJoined,
            None => Reason::NotRejoined,
        };
        let is_mistaken = |observer: Slot, subject: Slot| {
            truth.false_positives.has_observer(cluster.member(subject), observer)
        };
        let is_false_positive = reason == Reason::NotRejoined
            && rest.iter().all(|&slot| is_mistaken(center, slot) || is_mistaken(slot, center));
        Some(Split { reason, nodes: rest, is_false_positive })
    }

    /// Starts the period of an overdue member. The nodes involved are those with a wrong list.
    fn open_period(&mut self, truth: Truth<'_>, member: MemberId, error: ListError, since: Time) {
        let Truth { cluster, convergence, .. } = truth;
        let reason = match error {
            _ if truth.conflicts.is_open(member) => Reason::NameConflict,
            ListError::Missing
                if cluster.hosts[cluster.slot_of[member.index()].index()].is_frozen() =>
            {
                Reason::Paused
            }
            ListError::Missing => Reason::MissingMember,
            ListError::Stale => Reason::StaleMetadata,
            ListError::Hidden => Reason::StuckLeaving,
            ListError::Dead => Reason::DeadMember,
        };
        let is_wrong = |&observer: &Slot| match error {
            _ if cluster.member(observer) == member && error != ListError::Hidden => false,
            ListError::Missing => !Self::lists(cluster, observer, member),
            ListError::Dead => Self::lists(cluster, observer, member),
            ListError::Hidden => self.hidden[&member].contains(observer),
            ListError::Stale => {
                let held = cluster.member_state(observer, member).map(|state| state.attributes);
                held != convergence.attributes(member)
            }
        };
        let observers = Self::active(truth, convergence.cluster_of(member));
        let observers = observers.take(if self.detailed < MAX_DETAILED { usize::MAX } else { 0 });
        let nodes: Vec<Slot> = observers.filter(is_wrong).collect();
        self.detailed += 1;
        let failure = Failure { reason, deadline: self.member_deadline, nodes: &nodes };
        self.members.set(member, Some(failure), since);
    }
}
