//! The time-outs of suspicions, computed once for all nodes.
//!
//! A suspicion keeps the limits with which it began, whatever becomes of the settings and of the
//! number of members (memberlist S29). Each confirmation takes it to its next *stage*, which has a
//! shorter time-out (memberlist 5.2). A node stores only the number of the stage.

use rustc_hash::FxHashMap;

use crate::{
    formulas::{self, SuspicionLimits},
    time::Nanos,
};

/// The number of a stage.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stage(u32);

impl Stage {
    /// Stands for the stage of a member that is no suspect.
    pub const NONE: Self = Self(u32::MAX);

    /// The stage after one more confirmation; this one must not be the last.
    pub const fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

/// What holds for a suspicion in a stage.
#[derive(Clone, Copy, Debug)]
pub(super) struct StageTimeout {
    /// How long after its start it times out.
    pub timeout: Nanos,
    /// The same after all expected confirmations.
    pub min: Nanos,
    /// Number of its accusers without the first.
    pub confirmations: u32,
    /// Number of confirmations that it expects.
    pub expected: u32,
}

impl StageTimeout {
    /// Whether further confirmations change nothing.
    pub const fn is_last(self) -> bool {
        self.confirmations == self.expected
    }
}

/// The stages of all suspicions so far.
#[derive(Debug, Default)]
pub(super) struct Timeouts {
    stages: Vec<StageTimeout>,
    first_stages: FxHashMap<SuspicionLimits, Stage>,
}

impl Timeouts {
    /// The stage in which a suspicion with these limits begins.
    pub fn first_stage(&mut self, limits: SuspicionLimits) -> Stage {
        *self.first_stages.entry(limits).or_insert_with(|| {
            let (first, expected) = (Stage(self.stages.len() as u32), limits.expected);
            self.stages.extend((0..=expected).map(|confirmations| {
                let timeout = match confirmations {
                    0 => limits.longest(),
                    _ => formulas::suspicion_timeout(limits, confirmations).min(limits.max),
                };
                StageTimeout { timeout, min: limits.min, confirmations, expected }
            }));
            first
        })
    }

    /// What holds in a stage.
    #[inline]
    pub fn get(&self, stage: Stage) -> StageTimeout {
        self.stages[stage.0 as usize]
    }
}
