//! Suspicion timeouts, computed once for all nodes.
//!
//! A suspicion keeps its initial bounds even if the settings or the member count change (memberlist
//! S29). Each confirmation advances it to the next *stage*, which has a shorter timeout (memberlist
//! 5.2). A node stores only the stage index.

use rustc_hash::FxHashMap;

use crate::{
    config::Config,
    formulas::{self, SuspicionLimits},
    time::Nanos,
};

/// The index of a stage.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stage(pub(super) u32);

impl Stage {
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
    /// The inputs and the result of the last call to [`Self::first_stage`].
    last: Option<(([u32; 4], Nanos), Stage)>,
}

impl Timeouts {
    /// Returns the initial stage for a suspicion that starts with `n` known members.
    #[inline]
    pub fn first_stage(&mut self, config: &Config, n: u32) -> Stage {
        let expected = formulas::expected_confirmations(config, n);
        let counts = [n, expected, config.suspicion_mult, config.suspicion_max_timeout_mult];
        let inputs = (counts, config.probe_interval);
        if let Some((_, stage)) = self.last.filter(|last| last.0 == inputs) {
            return stage;
        }
        let limits = formulas::suspicion_limits(config, n);
        let stage = *self.first_stages.entry(limits).or_insert_with(|| {
            let first = Stage(self.stages.len() as u32);
            self.stages.extend((0..=expected).map(|confirmations| {
                let timeout = match confirmations {
                    0 => limits.longest(),
                    _ => formulas::suspicion_timeout(limits, confirmations).min(limits.max),
                };
                StageTimeout { timeout, min: limits.min, confirmations, expected }
            }));
            first
        });
        self.last = Some((inputs, stage));
        stage
    }

    /// Returns the timeout and confirmation counts for `stage`.
    #[inline]
    pub fn get(&self, stage: Stage) -> StageTimeout {
        self.stages[stage.0 as usize]
    }
}
