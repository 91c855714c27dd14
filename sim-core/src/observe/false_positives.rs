//! State for deciding whether marking a member dead is a false positive, and whether the member or
//! the observer had a fault (`docs/metrics.md`).

use rustc_hash::FxHashMap;
use wavetank_protocol::{Time, member::MemberId};

use super::deferred::Deferrable;
use crate::{Slot, plan::Plan};

/// Tracks when each slot's process was paused, slow or running on a drifting clock.
#[derive(Debug, Default)]
pub struct FaultTimes {
    /// The number of active faults and the end time of the last one, by slot.
    slots: FxHashMap<Slot, (u32, Time)>,
}

impl FaultTimes {
    /// Records the start or end of a fault.
    pub fn set(&mut self, slot: Slot, now: Time, on: bool) {
        let entry = self.slots.entry(slot).or_insert((0, Time::ZERO));
        if on {
            entry.0 += 1;
        } else {
            entry.0 = entry.0.saturating_sub(1);
            entry.1 = now;
        }
    }

    /// Returns whether a slot had a fault at any time since `since`. A fault that ends exactly at
    /// `since` counts, because a resuming node immediately suspects others as a result of its own
    /// pause.
    pub fn had_fault_since(&self, slot: Slot, since: Time) -> bool {
        self.slots.get(&slot).is_some_and(|&(on, ended)| on > 0 || ended >= since)
    }
}

/// Minimum number of declarations to retain. At most twice this many are kept.
const MIN_DECLARATIONS: usize = 1 << 16;

/// Records, for each dead declaration, when the declaring node started to suspect the member.
///
/// A declaration is looked up while its dead message spreads. The oldest ones are dropped in bulk,
/// because a partition between thousands of nodes would create one for every pair. If a declaration
/// is missing, the suspicion is assumed to start when the member is marked dead.
#[derive(Debug, Default)]
pub struct Declarations {
    /// Suspicion start times, by member and declaring node.
    since: FxHashMap<(MemberId, MemberId), Time>,
    /// The previous generation of declarations, which is dropped next.
    older: FxHashMap<(MemberId, MemberId), Time>,
    /// Whether the plan can restart processes. If so, a late dead message can affect the next
    /// process.
    can_restart: bool,
}

impl Declarations {
    /// Creates an empty table for a run of a plan.
    pub fn new(plan: &Plan) -> Self {
        let can_restart = plan.timeline.iter().any(|entry| entry.action.starts_processes());
        Self { can_restart, ..Self::default() }
    }

    /// Returns when `from` started to suspect `member`, or `None` if no declaration is on record.
    pub fn since(&self, member: MemberId, from: MemberId) -> Option<Time> {
        let key = (member, from);
        self.since.get(&key).or_else(|| self.older.get(&key)).copied()
    }
}

impl Deferrable for Declarations {
    /// A member, the node whose suspicion timer declared it dead, the start of the suspicion, and
    /// whether the member's process is running.
    type Update = (MemberId, MemberId, Time, bool);

    #[inline]
    fn apply(&mut self, (member, from, since, runs): Self::Update) {
        // Declarations about processes that are permanently down are never looked up.
        if runs || self.can_restart {
            if self.since.len() == MIN_DECLARATIONS {
                std::mem::swap(&mut self.older, &mut self.since);
                self.since.clear();
            }
            self.since.insert((member, from), since);
        }
    }
}

/// The incarnations of each member that were suspected by a node that could reach it, with the time
/// of the latest suspicion. Only these suspicions can lead to a false positive. Suspicions across a
/// partition are attributed to the partition.
#[derive(Debug, Default)]
pub struct Accusations {
    incarnations: FxHashMap<MemberId, Vec<(u32, Time)>>,
}

/// Maximum number of suspected incarnations kept per member. The oldest is dropped first.
const MAX_INCARNATIONS: usize = 64;

impl Accusations {
    /// Records a failed probe of a member that was not partitioned from the prober.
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

    /// Returns whether this incarnation of a member was suspected at any time since `since`.
    pub fn contains(&self, member: MemberId, incarnation: u32, since: Time) -> bool {
        let mut accused = self.incarnations.get(&member).into_iter().flatten();
        accused.any(|&(known, last)| known == incarnation && last >= since)
    }
}
