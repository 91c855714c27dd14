//! Changes whose spread is being measured: who is expected to learn of each, who has, and when.
//!
//! A change is measured until all live, reachable members know it, a later change undoes it, or the
//! run ends. The members that are expected to learn of it are fixed when it begins; a node that
//! stops meanwhile no longer counts.

use wavetank_protocol::{
    Nanos, Time,
    belief::{AddressId, Belief, Interner, MemberId, Status},
};

use super::{coverage::Coverage, outcome_belief};
use crate::{Slot, outcome, plan::EntryIndex};

/// One time that an entry of the timeline is carried out. An entry can repeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Occurrence {
    /// The entry.
    pub entry: EntryIndex,
    /// How many occurrences came before.
    pub nth: u32,
}

/// What an observer believes when it knows a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeKind {
    /// The member crashed: it is dead, left or dropped.
    Crashed,
    /// The member left: it is left, dead or dropped.
    Left,
    /// The member is alive at this incarnation or a later one.
    Alive {
        /// The least incarnation.
        incarnation: u32,
        /// Its address, if it has just started. An observer that holds it alive at another address
        /// does not know of the start.
        address: Option<AddressId>,
    },
    /// The member refuted an accusation: it has this incarnation or a later one, or was dropped.
    Refuted {
        /// The least incarnation.
        incarnation: u32,
    },
}

impl ChangeKind {
    /// Whether an observer with this belief (none: the member is unknown) knows the change.
    pub fn is_known_by(self, belief: Option<Belief>, interner: &Interner) -> bool {
        match (self, belief) {
            (Self::Crashed | Self::Left | Self::Refuted { .. }, None) => true,
            (Self::Crashed | Self::Left, Some(b)) => b.status.is_dead_or_left(),
            (Self::Alive { incarnation, address: None }, Some(b)) => {
                b.incarnation >= incarnation && !b.status.is_dead_or_left()
            }
            // An observer that suspects a member knows only of the process before.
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

/// A change whose spread is being measured.
#[derive(Clone, Debug)]
pub struct Change {
    /// The occurrence that made it.
    pub occurrence: Occurrence,
    /// The member that changed.
    pub member: MemberId,
    /// Its slot.
    pub slot: Slot,
    /// What others have to believe.
    pub kind: ChangeKind,
    /// When it began.
    pub began: Time,
    /// How many changes of the same entry began before.
    pub index_in_entry: u32,
    /// Who is expected to know it, and who does.
    pub coverage: Coverage,
    /// When any node held the member suspect, dead or left first.
    pub first_suspected: Option<Time>,
    /// When any node held the member dead or left first.
    pub first_dead: Option<Time>,
    /// No running node has a record of the member, so there is nothing to detect.
    pub unknown_to_all: bool,
    /// The timeline of beliefs: a sample of observers, with the changes of their belief.
    pub beliefs: Vec<(Slot, Vec<(Nanos, outcome::BelievedStatus)>)>,
}

impl Change {
    /// An observer's record about the member has changed. Returns whether that matters for the
    /// measurement.
    #[inline]
    pub fn record_changed(
        &mut self,
        observer: Slot,
        belief: Option<Belief>,
        interner: &Interner,
        now: Time,
    ) -> bool {
        let is_first_death = self.record_detection(belief, now);
        if let Ok(index) = self.beliefs.binary_search_by_key(&observer, |(o, _)| *o) {
            self.beliefs[index].1.push((now.since_start(), outcome_belief(belief)));
        }
        self.kind.is_known_by(belief, interner) && self.coverage.mark_reached(observer, now)
            || is_first_death
    }

    /// Records the first suspicion and the first death of the member. Nodes can hold it dead
    /// without having suspected it. Returns whether this is the first death.
    pub fn record_detection(&mut self, belief: Option<Belief>, now: Time) -> bool {
        let before = self.first_dead;
        match belief.map(|b| b.status) {
            Some(Status::Suspect) => _ = self.first_suspected.get_or_insert(now),
            Some(Status::Dead | Status::Left) => {
                self.first_suspected.get_or_insert(now);
                self.first_dead.get_or_insert(now);
            }
            Some(Status::Alive) | None => {}
        }
        before != self.first_dead
    }

    /// Whether the timeline made it, so that it is no refutation.
    pub fn is_scripted(&self) -> bool {
        !matches!(self.kind, ChangeKind::Refuted { .. })
    }

    /// Whether the measurement has ended. That of a crash goes on until some node holds the victim
    /// dead, even if no node is expected to learn of it.
    pub fn is_finished(&self) -> bool {
        let is_detected =
            self.kind != ChangeKind::Crashed || self.first_dead.is_some() || self.unknown_to_all;
        is_detected && self.is_complete()
    }

    /// Whether all live, reachable members know it.
    pub fn is_complete(&self) -> bool {
        self.coverage.waiting().len() == 0
    }
}
