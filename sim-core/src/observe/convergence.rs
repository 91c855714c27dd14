//! Tracks convergence: whether every active node's member list is correct.
//!
//! A node is *active* if it is running and has not called leave. For each member, this module
//! counts the *holders* (active observers that see it as alive or suspect), and how many of them
//! have its current attributes. The cluster has converged when all other active nodes hold each
//! active member with its current attributes, and no node holds an inactive member.
//!
//! The counts can also prove that no node knows about a change yet, without reading a million
//! views.

use rustc_hash::FxHashSet;
use wavetank_protocol::{
    Nanos, Time,
    member::{AttributesId, MemberId, MemberState, Status},
    prefetch::prefetch,
};

use super::changes::ChangeKind;

/// Member state counts across all active nodes.
#[derive(Debug, Default)]
pub struct Convergence {
    members: Vec<MemberTally>,
    /// Number of active nodes.
    pub active_nodes: u64,
    /// Number of active nodes in each cluster.
    active_by_cluster: Vec<u64>,
    /// Number of ordered pairs of active nodes that belong to the same cluster.
    required_records: u64,
    /// Number of alive or suspect records about members of another cluster.
    foreign_records: u64,
    /// Sum of `exact_holders` over active members.
    correct_records: u64,
    /// Sum of `holders` over inactive members.
    wrong_records: u64,
    /// Members' previous attributes, which some nodes may still have.
    former_attributes: FxHashSet<(MemberId, AttributesId)>,
}

/// How the other active nodes see a member.
#[derive(Clone, Copy, Debug, Default)]
#[repr(align(32))]
struct MemberTally {
    /// Number of nodes that see the member as alive or suspect.
    holders: u32,
    /// Number of holders that have the member's current attributes.
    exact_holders: u32,
    /// Number of holders that suspect the member.
    suspecting: u32,
    /// The highest incarnation that any of the nodes has seen.
    latest_incarnation: u32,
    /// The member's current attributes, once it has announced any.
    attributes: Option<AttributesId>,
    /// The cluster that the member belongs to. The counts cover only observers in that cluster.
    cluster: u16,
    is_active: bool,
}

/// The way in which some active node's list is wrong about a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListError {
    /// The member is active, but it is unknown or marked dead or left.
    Missing,
    /// The member is active, but it is listed with a former address or former metadata.
    Stale,
    /// The member is active and memberlist lists it, but Serf has marked it leaving or pruned it.
    Hidden,
    /// The member has stopped or left, but it is listed.
    Dead,
}

impl Convergence {
    #[inline]
    fn tally(&mut self, member: MemberId) -> &mut MemberTally {
        if self.members.len() <= member.index() {
            self.members.resize(member.index() + 1, MemberTally::default());
        }
        &mut self.members[member.index()]
    }

    /// Prefetches a member's counts.
    #[inline]
    pub fn prefetch(&self, member: MemberId) {
        prefetch(&self.members, member.index(), 1);
    }

    /// Sets whether a member is active. When deactivating a member, the caller must also remove its
    /// view with [`Self::record`].
    pub fn set_active(&mut self, member: MemberId, is_active: bool) {
        let m = self.tally(member);
        if std::mem::replace(&mut m.is_active, is_active) == is_active {
            return;
        }
        let (held, exact) = (u64::from(m.holders), u64::from(m.exact_holders));
        let cluster = usize::from(m.cluster);
        if self.active_by_cluster.len() <= cluster {
            self.active_by_cluster.resize(cluster + 1, 0);
        }
        let peers = &mut self.active_by_cluster[cluster];
        if is_active {
            self.required_records += 2 * *peers;
            *peers += 1;
            self.active_nodes += 1;
            self.wrong_records -= held;
            self.correct_records += exact;
        } else {
            *peers -= 1;
            self.required_records -= 2 * *peers;
            self.active_nodes -= 1;
            self.wrong_records += held;
            self.correct_records -= exact;
        }
    }

    /// Keeps a member active because another active node shares its name. `present` holds that
    /// node's attributes, and `held` yields the other nodes' records of the member.
    pub fn keep_active_if_name_shared(
        &mut self,
        member: MemberId,
        present: AttributesId,
        held: impl Iterator<Item = MemberState>,
    ) {
        self.set_active(member, false);
        let exact = held.filter(|b| !b.status.is_dead_or_left() && b.attributes == present).count();
        let m = self.tally(member);
        (m.attributes, m.exact_holders) = (Some(present), exact as u32);
        self.set_active(member, true);
    }

    /// Records a change to a member's attributes. `count_exact` counts the active nodes that
    /// already have the new attributes. It is called only if the member has had them before.
    pub fn set_attributes(
        &mut self,
        member: MemberId,
        attributes: AttributesId,
        count_exact: impl Fn() -> u32,
    ) {
        let present = self.tally(member).attributes;
        if present == Some(attributes) {
            return;
        }
        let exact =
            if self.former_attributes.contains(&(member, attributes)) { count_exact() } else { 0 };
        self.former_attributes.extend(present.map(|present| (member, present)));
        let m = self.tally(member);
        m.attributes = Some(attributes);
        let before = std::mem::replace(&mut m.exact_holders, exact);
        if m.is_active {
            self.correct_records = self.correct_records + u64::from(exact) - u64::from(before);
        }
    }

    /// Sets the cluster of a member that is not active.
    pub fn assign(&mut self, member: MemberId, cluster: u16) {
        let m = self.tally(member);
        // A node that borrows a name does not move the member to its own cluster.
        if m.attributes.is_none() {
            m.cluster = cluster;
        }
    }

    /// Handles a change to an active observer's record of another member. `cluster` is the
    /// observer's cluster.
    #[inline]
    pub fn record(
        &mut self,
        cluster: u16,
        member: MemberId,
        old: Option<MemberState>,
        new: Option<MemberState>,
    ) {
        let m = self.tally(member);
        let counts = |state: Option<MemberState>| match state {
            Some(b) if !b.status.is_dead_or_left() => {
                let exact = m.attributes == Some(b.attributes);
                (1, u32::from(exact), u32::from(b.status == Status::Suspect))
            }
            _ => (0, 0, 0),
        };
        let (before, after) = (counts(old), counts(new));
        if m.cluster != cluster {
            self.foreign_records = self.foreign_records + u64::from(after.0) - u64::from(before.0);
            return;
        }
        m.holders = m.holders + after.0 - before.0;
        m.exact_holders = m.exact_holders + after.1 - before.1;
        m.suspecting = m.suspecting + after.2 - before.2;
        m.latest_incarnation = m.latest_incarnation.max(new.map_or(0, |b| b.incarnation));
        if m.is_active {
            self.correct_records = self.correct_records + u64::from(after.1) - u64::from(before.1);
        } else {
            self.wrong_records = self.wrong_records + u64::from(after.0) - u64::from(before.0);
        }
    }

    /// Initializes the counts for a run that starts with these members all active and known to each
    /// other.
    pub fn start_converged(&mut self, members: &[(MemberId, AttributesId)]) {
        let others = members.len() as u32 - 1;
        for &(member, attributes) in members {
            *self.tally(member) = MemberTally {
                holders: others,
                exact_holders: others,
                suspecting: 0,
                latest_incarnation: 1,
                attributes: Some(attributes),
                cluster: self.tally(member).cluster,
                is_active: true,
            };
        }
        let (cluster, count) =
            (usize::from(self.tally(members[0].0).cluster), members.len() as u64);
        self.active_by_cluster.resize(self.active_by_cluster.len().max(cluster + 1), 0);
        self.active_by_cluster[cluster] = count;
        self.active_nodes += count;
        self.correct_records += count * u64::from(others);
        self.required_records = self.correct_records;
    }

    /// Returns whether every active node's member list contains exactly the active members.
    #[inline]
    pub fn is_converged(&self) -> bool {
        self.correct_records == self.required_records
            && self.wrong_records == 0
            && self.foreign_records == 0
    }

    /// Returns whether a member is running and has not called leave.
    pub fn is_active(&self, member: MemberId) -> bool {
        self.members.get(member.index()).is_some_and(|m| m.is_active)
    }

    /// Returns the number of members that have counts.
    pub fn member_count(&self) -> u32 {
        self.members.len() as u32
    }

    /// Returns the cluster that a member belongs to.
    pub fn cluster_of(&self, member: MemberId) -> u16 {
        self.members.get(member.index()).map_or(0, |m| m.cluster)
    }

    /// Returns the number of other active nodes that list a member.
    pub fn holders(&self, member: MemberId) -> u32 {
        self.members.get(member.index()).map_or(0, |m| m.holders)
    }

    /// Returns the attributes that a member announced last.
    pub fn attributes(&self, member: MemberId) -> Option<AttributesId> {
        self.members.get(member.index())?.attributes
    }

    /// Returns how memberlist's lists are wrong about a member, if any is.
    #[inline]
    pub fn error(&self, member: MemberId) -> Option<ListError> {
        let m = self.members.get(member.index())?;
        if !m.is_active {
            (m.holders > 0).then_some(ListError::Dead)
        } else if u64::from(m.holders) + 1 < self.active_by_cluster[usize::from(m.cluster)] {
            Some(ListError::Missing)
        } else {
            (m.exact_holders < m.holders).then_some(ListError::Stale)
        }
    }

    /// Returns whether at least half of the other active nodes do not list an active member.
    pub fn is_mostly_missing(&self, member: MemberId) -> bool {
        let peers = self.active_by_cluster[usize::from(self.cluster_of(member))];
        2 * u64::from(self.holders(member)) < peers
    }

    /// Returns `true` if the counts prove that no active node knows about a change to a member or
    /// suspects the member.
    pub fn is_news_to_all(&self, member: MemberId, kind: ChangeKind) -> bool {
        let m = self.members.get(member.index()).copied().unwrap_or_default();
        let all_hold = u64::from(m.holders) == self.active_nodes - u64::from(m.is_active);
        match kind {
            ChangeKind::Crashed | ChangeKind::Left => all_hold && m.suspecting == 0,
            ChangeKind::Alive { incarnation, .. } => {
                m.holders == 0 || m.latest_incarnation < incarnation
            }
            // An observer without a record needs no refutation.
            ChangeKind::Refuted { incarnation } => all_hold && m.latest_incarnation < incarnation,
        }
    }
}

/// The kinds of change that convergence time distinguishes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClusterChange {
    /// A fault starts.
    FaultStart,
    /// A temporary fault ends.
    FaultEnd,
    /// Any other change, such as a crash or an update.
    Other,
}

/// Measures `convergence`: the longest time that the member lists took, after any change, to become
/// correct and stay correct until the next change.
#[derive(Debug, Default)]
pub struct ConvergenceTime {
    /// When the timeline last changed the cluster.
    last_change: Option<Time>,
    /// Whether that change only started faults.
    only_started_faults: bool,
    /// When the member lists last became correct, or `None` if they are incorrect.
    correct_since: Option<Time>,
    /// The earliest change that was overtaken by another before the lists became correct.
    overtaken: Option<Time>,
    /// The longest time measured for an earlier change, and when that change happened.
    longest: Option<(Nanos, Time)>,
}

impl ConvergenceTime {
    /// Records whether the member lists are correct now.
    #[inline]
    pub fn update(&mut self, are_correct: bool, now: Time) {
        // Lists that are correct only for an instant do not stop the clock.
        if let Some(since) = self.correct_since.filter(|&since| since < now)
            && let Some(began) = self.overtaken.take()
        {
            self.longest = self.longest.max(Some((since.saturating_since(began), began)));
        }
        self.correct_since = are_correct.then(|| self.correct_since.unwrap_or(now));
    }

    /// Records that the timeline is about to change the cluster.
    ///
    /// If the lists are still incorrect, the previous change's clock keeps running. The time from
    /// the start of a fault to the end of one does not count, and a partition stops all clocks.
    pub fn changing(&mut self, change: ClusterChange, is_partitioned: bool, now: Time) {
        let is_fault_length = self.only_started_faults && change == ClusterChange::FaultEnd;
        let is_new_instant = self.last_change != Some(now);
        self.only_started_faults =
            change == ClusterChange::FaultStart && (is_new_instant || self.only_started_faults);
        let previous = self.last_change.replace(now).filter(|_| is_new_instant && !is_fault_length);
        if is_partitioned {
            self.overtaken = None;
        } else if let Some(began) = self.overtaken.or(previous) {
            let time = self.correct_since.unwrap_or(now).saturating_since(began);
            self.longest = self.longest.max(Some((time, began)));
            self.overtaken = self.correct_since.is_none_or(|since| since == now).then_some(began);
        }
    }

    /// Returns the time of the slowest change and its convergence time, which is `None` if the run
    /// ends with incorrect lists, or if `is_split` is set.
    pub fn finish(&self, is_split: bool) -> (Time, Option<Nanos>) {
        let began = self.last_change.unwrap_or(Time::ZERO);
        let Some(correct_since) = self.correct_since.filter(|_| !is_split) else {
            return (began, None);
        };
        let began = self.overtaken.unwrap_or(began);
        let last = (correct_since.saturating_since(began), began);
        let (time, began) = self.longest.map_or(last, |longest| longest.max(last));
        (began, Some(time))
    }
}
