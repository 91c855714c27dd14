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
use wavetank_protocol::belief::{AttributesId, Belief, MemberId, Status};

use super::changes::ChangeKind;

/// Member state counts across all active nodes.
#[derive(Debug, Default)]
pub struct Convergence {
    members: Vec<MemberTally>,
    /// Number of active nodes.
    pub active_nodes: u64,
    /// Sum of `exact_holders` over active members.
    correct_records: u64,
    /// Sum of `holders` over inactive members.
    wrong_records: u64,
    /// Members' previous attributes, which some nodes may still have.
    former_attributes: FxHashSet<(MemberId, AttributesId)>,
}

/// How the other active nodes see a member.
#[derive(Clone, Copy, Debug, Default)]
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
    is_active: bool,
}

impl Convergence {
    #[inline]
    fn tally(&mut self, member: MemberId) -> &mut MemberTally {
        if self.members.len() <= member.index() {
            self.members.resize(member.index() + 1, MemberTally::default());
        }
        &mut self.members[member.index()]
    }

    /// Sets whether a member is active. When deactivating a member, the caller must also remove its
    /// view with [`Self::record`].
    pub fn set_active(&mut self, member: MemberId, is_active: bool) {
        let m = self.tally(member);
        if std::mem::replace(&mut m.is_active, is_active) == is_active {
            return;
        }
        let (held, exact) = (u64::from(m.holders), u64::from(m.exact_holders));
        if is_active {
            self.active_nodes += 1;
            self.wrong_records -= held;
            self.correct_records += exact;
        } else {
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
        held: impl Iterator<Item = Belief>,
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

    /// Records a change to an active observer's record of another member.
    #[inline]
    pub fn record(&mut self, member: MemberId, old: Option<Belief>, new: Option<Belief>) {
        let m = self.tally(member);
        let counts = |belief: Option<Belief>| match belief {
            Some(b) if !b.status.is_dead_or_left() => {
                let exact = m.attributes == Some(b.attributes);
                (1, u32::from(exact), u32::from(b.status == Status::Suspect))
            }
            _ => (0, 0, 0),
        };
        let (before, after) = (counts(old), counts(new));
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
                is_active: true,
            };
        }
        self.active_nodes = members.len() as u64;
        self.correct_records = self.active_nodes * u64::from(others);
    }

    /// Returns whether every active node's member list contains exactly the active members.
    #[inline]
    pub fn is_converged(&self) -> bool {
        self.wrong_records == 0
            && self.correct_records == self.active_nodes * self.active_nodes.saturating_sub(1)
    }

    /// Returns whether a member is running and has not called leave.
    pub fn is_active(&self, member: MemberId) -> bool {
        self.members.get(member.index()).is_some_and(|m| m.is_active)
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
