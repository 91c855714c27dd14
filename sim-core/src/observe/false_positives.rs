//! What decides whether a death is false, and whether the member or the observer had a fault
//! (`docs/metrics.md`).

use rustc_hash::FxHashMap;
use wavetank_protocol::{Time, belief::MemberId};

use crate::{Slot, plan::Plan};

/// When the process on each slot had a fault: frozen, slow, or a drifting clock.
#[derive(Debug, Default)]
pub struct FaultTimes {
    /// Number of faults in force, and when the last one ended.
    slots: FxHashMap<Slot, (u32, Time)>,
}

impl FaultTimes {
    /// A fault has begun or ended.
    pub fn set(&mut self, slot: Slot, now: Time, on: bool) {
        let entry = self.slots.entry(slot).or_insert((0, Time::ZERO));
        if on {
            entry.0 += 1;
        } else {
            entry.0 = entry.0.saturating_sub(1);
            entry.1 = now;
        }
    }

    /// Whether a slot had a fault at any time since `since`. One that ends at that very time
    /// counts, because a node that thaws accuses others at once for having been frozen itself.
    pub fn had_fault_since(&self, slot: Slot, since: Time) -> bool {
        self.slots.get(&slot).is_some_and(|&(on, ended)| on > 0 || ended >= since)
    }
}

/// Number of declarations that are kept at least; twice as many are kept at most.
const MIN_DECLARATIONS: usize = 1 << 16;

/// When the node that declared a member dead had begun to suspect it.
///
/// A declaration is looked up while its message spreads. The oldest ones are dropped in bulk, since
/// a cut between thousands of nodes would leave one for each pair. Without a declaration the
/// suspicion counts as begun at the death.
#[derive(Debug, Default)]
pub struct Declarations {
    /// By member and the node that declared it dead.
    since: FxHashMap<(MemberId, MemberId), Time>,
    /// The declarations before those, which are dropped next.
    older: FxHashMap<(MemberId, MemberId), Time>,
    /// Whether processes can come back in this plan, so that late gossip about a death can concern
    /// the next process.
    can_restart: bool,
}

impl Declarations {
    /// For a run of a plan.
    pub fn new(plan: &Plan) -> Self {
        let can_restart = plan.timeline.iter().any(|entry| entry.action.starts_processes());
        Self { can_restart, ..Self::default() }
    }

    /// A suspicion timer of `from` has declared `member` dead. `runs`: the process of the member
    /// runs.
    #[inline]
    pub fn declared(&mut self, member: MemberId, from: MemberId, since: Time, runs: bool) {
        // Declarations of dead processes are never looked up.
        if runs || self.can_restart {
            if self.since.len() == MIN_DECLARATIONS {
                self.older = std::mem::take(&mut self.since);
            }
            self.since.insert((member, from), since);
        }
    }

    /// When `from` had begun to suspect `member`; absent: it never declared it dead.
    pub fn since(&self, member: MemberId, from: MemberId) -> Option<Time> {
        let key = (member, from);
        self.since.get(&key).or_else(|| self.older.get(&key)).copied()
    }
}

/// The incarnations of each member that were accused by a node which could reach the member, with
/// the time of the last accusation. Only a death that rests on one of these can be false;
/// accusations from behind a cut are due to the cut.
#[derive(Debug, Default)]
pub struct Accusations {
    incarnations: FxHashMap<MemberId, Vec<(u32, Time)>>,
}

/// Number of accused incarnations that are kept for a member; the oldest is dropped.
const MAX_INCARNATIONS: usize = 64;

impl Accusations {
    /// A probe of a member has failed that was not cut from the prober.
    pub fn add(&mut self, member: MemberId, incarnation: u32, now: Time) {
        let accused = self.incarnations.entry(member).or_default();
        if let Some(known) = accused.iter_mut().find(|known| known.0 == incarnation) {
            known.1 = now;
            return;
        }
        if accused.len() == MAX_INCARNATIONS {
            accused.remove(0);
        }
        accused.push((incarnation, now));
    }

    /// Whether this incarnation of a member was accused at any time since `since`.
    pub fn contains(&self, member: MemberId, incarnation: u32, since: Time) -> bool {
        let mut accused = self.incarnations.get(&member).into_iter().flatten();
        accused.any(|&(known, last)| known == incarnation && last >= since)
    }
}
