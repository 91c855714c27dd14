//! Suspicion timeouts, computed once for all nodes.
//!
//! A suspicion keeps its initial bounds even if the settings or the member count change (memberlist
//! S29). Each confirmation advances it to the next *stage*, which has a shorter timeout (memberlist
//! 5.2). A node stores only the stage index.

use rustc_hash::FxHashMap;

use crate::{
    formulas::{self, SuspicionLimits},
    time::Nanos,
};

/// The index of a stage.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stage(u32);

impl Stage {
    /// The placeholder stage for a member that is not suspect.
    pub const NONE: Self = Self(0);

    /// Returns the stage after one more confirmation. Must not be called on the last stage.
    pub const fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

/// The timeout and confirmation counts for a stage.
#[derive(Clone, Copy, Debug)]
pub(super) struct StageTimeout {
    /// The timeout, measured from the start of the suspicion.
    pub timeout: Nanos,
    /// The timeout after all expected confirmations have arrived.
    pub min: Nanos,
    /// Number of confirmations received, excluding the initial report.
    pub confirmations: u32,
    /// Number of confirmations expected.
    pub expected: u32,
}

impl StageTimeout {
    /// Returns whether this is the last stage, in which further confirmations have no effect.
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
    /// Returns the initial stage for a suspicion with the given bounds.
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

    /// Returns the timeout and confirmation counts for `stage`.
    #[inline]
    pub fn get(&self, stage: Stage) -> StageTimeout {
        self.stages[stage.0 as usize]
    }
}
