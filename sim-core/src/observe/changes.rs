//! Tracks the dissemination of member changes: which nodes should learn of each change, which have,
//! and when.
//!
//! A change is measured until all nodes know it, a later change undoes it, or the run ends.

use wavetank_protocol::{
    Nanos, Time,
    member::{AddressId, Interner, MemberId, MemberState, Status},
};

use super::{coverage::Coverage, observed_status};
use crate::{Slot, outcome, plan::EntryIndex};

/// A single execution of a timeline event. A repeating event has several occurrences.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Occurrence {
    /// The timeline event.
    pub entry: EntryIndex,
    /// Number of earlier occurrences.
    pub nth: u32,
}

/// The kind of a change, which defines the member state an observer must have to know about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeKind {
    /// The member crashed. Observers must see it as dead or left, or have reaped it.
    Crashed,
    /// The member left. Observers must see it as left or dead, or have reaped it.
    Left,
    /// The member is alive at this incarnation or a later one.
    Alive {
        /// The minimum incarnation.
        incarnation: u32,
        /// The member's address, if it just started. An observer that sees it alive at a different
        /// address does not yet know about the start.
        address: Option<AddressId>,
    },
    /// The member refuted a suspicion. Observers must see this incarnation or a later one, or have
    /// reaped the member.
    Refuted {
        /// The minimum incarnation.
        incarnation: u32,
    },
}

impl ChangeKind {
    /// Returns whether an observer with this member state knows about the change. `None` means the
    /// observer has no record of the member.
    pub fn is_known_by(self, state: Option<MemberState>, interner: &Interner) -> bool {
        match (self, state) {
            (Self::Crashed | Self::Left | Self::Refuted { .. }, None) => true,
            (Self::Crashed | Self::Left, Some(b)) => b.status.is_dead_or_left(),
            (Self::Alive { incarnation, address: None }, Some(b)) => {
                b.incarnation >= incarnation && !b.status.is_dead_or_left()
            }
            // An observer that suspects the member knows only about the previous process.
            (Self::Alive { incarnation, address: Some(address) }, Some(b)) => {
                b.incarnation >= incarnation
                    && b.status == Status::Alive
                    && address == interner.attributes(b.attributes).address
            }
            (Self::Alive { .. }, None) => false,
            (Self::Refuted { incarnation }, Some(b)) => b.incarnation >= incarnation,
        }
    }
}

/// A change whose dissemination is being measured.
#[derive(Clone, Debug)]
pub struct Change {
    /// The occurrence that caused the change.
    pub occurrence: Occurrence,
    /// The member that changed.
    pub member: MemberId,
    /// The member's slot.
    pub slot: Slot,
    /// The member state that other nodes must reach.
    pub kind: ChangeKind,
    /// When the change started.
    pub began: Time,
    /// Number of earlier changes from the same timeline event.
    pub index_in_entry: u32,
    /// Whether the result should include a curve.
    pub wants_curve: bool,
    /// Whether timeline events that run after this change is known are still waiting for it.
    pub is_awaited: bool,
    /// The nodes that should know about the change, and those that do.
    pub coverage: Coverage,
    /// When a node first marked the member suspect, dead or left.
    pub first_suspected: Option<Time>,
    /// When a node first marked the member dead or left.
    pub first_dead: Option<Time>,
    /// Whether no running node has a record of the member, leaving nothing to detect.
    pub unknown_to_all: bool,
    /// The status timeline: a sample of observers, each with the status changes in its view.
    pub statuses: Vec<(Slot, Vec<(Nanos, outcome::ObservedStatus)>)>,
}

impl Change {
    /// Handles a change to an observer's record of the member. Returns whether it affects the
    /// measurement.
    #[inline]
    pub fn record_changed(
        &mut self,
        observer: Slot,
        state: Option<MemberState>,
        interner: &Interner,
        now: Time,
    ) -> bool {
        let is_first_death = self.record_detection(state, now);
        if let Ok(index) = self.statuses.binary_search_by_key(&observer, |(o, _)| *o) {
            self.statuses[index].1.push((now.since_start(), observed_status(state)));
        }
        self.kind.is_known_by(state, interner) && self.coverage.mark_reached(observer, now)
            || is_first_death
    }

    /// Records when the member is first suspected and first marked dead. A node can mark a member
    /// dead without suspecting it first. Returns whether this is the first time it is marked dead.
    pub fn record_detection(&mut self, state: Option<MemberState>, now: Time) -> bool {
        let before = self.first_dead;
        match state.map(|b| b.status) {
            Some(Status::Suspect) => _ = self.first_suspected.get_or_insert(now),
            Some(Status::Dead | Status::Left) => {
                self.first_suspected.get_or_insert(now);
                self.first_dead.get_or_insert(now);
            }
            Some(Status::Alive) | None => {}
        }
        before != self.first_dead
    }

    /// Returns whether the timeline caused the change. Only refutations are unscripted.
    pub fn is_scripted(&self) -> bool {
        !matches!(self.kind, ChangeKind::Refuted { .. })
    }

    /// Returns whether the change has reached all nodes that were reachable when it started. A crash
    /// also requires that some node has marked the member dead, even if none was expected to.
    pub fn is_known(&self) -> bool {
        let is_detected =
            self.kind != ChangeKind::Crashed || self.first_dead.is_some() || self.unknown_to_all;
        is_detected && self.coverage.is_known()
    }
}
