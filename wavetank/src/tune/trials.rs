//! The settings that a search has tried, with their runs. Each trial runs with the hardest seeds
//! first, and never twice with the same one.

use std::{cell::RefCell, collections::BTreeMap};

use wavetank_protocol::Config;
use wavetank_reports::report::Run;
use wavetank_sim_core::{observe::Counts, plan::Plan};

use super::Knob;
use crate::{
    run::{AbortCheck, JobResult, Options},
    scenario::{Error, Scenario},
    study::{Job, Store, run_all_or_abort},
};

/// Index of the trial with the current settings, which is added first.
pub(super) const TODAY: usize = 0;

/// Settings that a search considered, with their runs.
#[derive(Clone, Debug, Default)]
pub(super) struct Trial {
    /// The index of each knob's value, or of the nearest value if it is not in the knob's list.
    pub positions: Vec<u16>,
    /// Overrides applied to the scenario: every knob for a candidate, the differing keys for the
    /// product's defaults, and none for the current settings.
    pub settings: Vec<(String, String)>,
    /// The validated scenario, or `None` if the settings are invalid.
    pub checked: Option<Box<wavetank_scenarios::CheckedScenario>>,
    /// Runs with seeds of the search.
    pub runs: Vec<Run>,
    /// Runs with fresh seeds, if it was a finalist.
    pub fresh: Vec<Run>,
    /// Whether a threshold fails on the fresh seeds.
    pub rejected: bool,
    /// Whether the trial is shown only for comparison and cannot win. This applies to the product's
    /// defaults, which may differ in keys that are not being tuned.
    pub display_only: bool,
    /// Whether a run exceeded [`AbortLimits`] or ended early. Always `false` for the current
    /// settings.
    pub aborted: bool,
}

/// The limits at which a run is aborted, because its settings have already lost.
#[derive(Clone, Debug, Default)]
pub(super) struct AbortLimits {
    /// Counter names, each with the count at which its zero-event threshold is certain to fail.
    pub counts: Vec<(&'static str, u64)>,
    /// Maximum number of observable steps (`Outcome::effects`) per run, or 0 for no limit.
    pub effects: u64,
}

impl AbortLimits {
    fn exceeded_by(&self, counts: &Counts, effects: u64) -> bool {
        let is_reached = |(name, limit): &(&str, u64)| {
            counts.list().iter().any(|(counter, count)| counter == name && count >= limit)
        };
        self.effects > 0 && effects > self.effects || self.counts.iter().any(is_reached)
    }
}

/// Executes or loads runs and counts them.
pub(super) struct Runner<'a> {
    options: Options<'a>,
    store: Option<&'a Store>,
    /// Runs so far, stored ones included.
    pub runs: usize,
    /// Simulated nanoseconds of these runs.
    pub simulated: u128,
}

impl<'a> Runner<'a> {
    pub(super) fn new(options: Options<'a>, store: Option<&'a Store>) -> Self {
        Self { options, store, runs: 0, simulated: 0 }
    }

    pub(super) fn run(
        &mut self,
        jobs: &[Job<'_>],
        should_abort: Option<&AbortCheck<'_>>,
    ) -> Result<Vec<JobResult<Run>>, Error> {
        let done = run_all_or_abort(jobs, self.options, self.store, should_abort, &mut Vec::new())?;
        let runs = done.iter().filter_map(|(_, run)| run.as_ref());
        self.simulated += runs.map(|run| u128::from(run.simulated_ns)).sum::<u128>();
        self.runs += done.len();
        Ok(done)
    }

    /// Runs each (plan, hash) pair with the same seeds. Returns `None` if interrupted.
    pub(super) fn run_each<'p>(
        &mut self,
        plans: impl IntoIterator<Item = (&'p Plan, &'p str)>,
        first: u64,
        seeds: usize,
    ) -> Result<Option<Vec<Run>>, Error> {
        let seeds = || (0..seeds as u64).map(|nth| first.wrapping_add(nth));
        let jobs =
            plans.into_iter().flat_map(|(plan, hash)| seeds().map(|s| Job::new(plan, hash, s)));
        let jobs: Vec<Job<'_>> = jobs.collect();
        let runs: Vec<Run> =
            self.run(&jobs, None)?.into_iter().filter_map(|(_, run)| run).collect();
        Ok((runs.len() == jobs.len()).then_some(runs))
    }
}

/// Creates trials from knob positions and runs them.
pub(super) struct Evaluator<'a> {
    pub base: &'a Scenario,
    pub knobs: &'a [Knob],
    pub runner: Runner<'a>,
    /// First seed of the search.
    pub first_seed: u64,
    /// Seed offsets in the order that trials run them. Hard seeds come first so that bad settings
    /// fail early.
    pub seed_order: Vec<usize>,
    pub trials: Vec<Trial>,
    by_positions: BTreeMap<Vec<u16>, usize>,
    /// Cache for [`Self::has_time_for_indirect_probes`], keyed by the relevant knob positions.
    time_for_indirect_probes: RefCell<BTreeMap<Vec<u16>, bool>>,
    /// Abort limits for all trials except the current settings.
    pub abort_limits: AbortLimits,
}

impl<'a> Evaluator<'a> {
    pub(super) fn new(
        base: &'a Scenario,
        knobs: &'a [Knob],
        runner: Runner<'a>,
        first_seed: u64,
        seeds: usize,
    ) -> Self {
        Self {
            base,
            knobs,
            runner,
            first_seed,
            seed_order: (0..seeds).collect(),
            trials: Vec::new(),
            by_positions: BTreeMap::new(),
            time_for_indirect_probes: RefCell::default(),
            abort_limits: AbortLimits::default(),
        }
    }

    /// The index of the trial at these positions, which is added if there is none.
    pub(super) fn trial_at(&mut self, positions: &[u16]) -> usize {
        if let Some(index) = self.by_positions.get(positions) {
            return *index;
        }
        let settings = self.settings_at(positions);
        let checked = self.base.clone().with_settings(&settings).check().ok();
        let checked = checked.filter(|c| leaves_time_for_indirect_probes(&c.plan, self.knobs));
        self.add(positions.to_vec(), settings, checked.map(Box::new), true)
    }

    /// The keys of the knobs with their values at these positions.
    pub(super) fn settings_at(&self, positions: &[u16]) -> Vec<(String, String)> {
        self.knobs.iter().zip(positions).map(setting).collect()
    }

    /// Adds a trial and returns its index. `exact` is `false` if `positions` only approximates the
    /// settings.
    pub(super) fn add(
        &mut self,
        positions: Vec<u16>,
        settings: Vec<(String, String)>,
        checked: Option<Box<wavetank_scenarios::CheckedScenario>>,
        exact: bool,
    ) -> usize {
        let index = self.trials.len();
        if exact {
            self.by_positions.insert(positions.clone(), index);
        }
        self.trials.push(Trial { positions, settings, checked, ..Trial::default() });
        index
    }

    /// Whether there is a trial at these positions.
    pub(super) fn contains(&self, positions: &[u16]) -> bool {
        self.by_positions.contains_key(positions)
    }

    /// Returns whether these positions leave time for indirect probes. Positions that do not are
    /// never candidates.
    pub(super) fn has_time_for_indirect_probes(&self, positions: &[u16]) -> bool {
        let decides = |knob: &Knob| {
            ["probe_interval", "probe_timeout", "preset"].iter().any(|key| knob.path.ends_with(key))
        };
        let deciding = || self.knobs.iter().zip(positions).filter(|(knob, _)| decides(knob));
        let key: Vec<u16> = deciding().map(|(_, position)| *position).collect();
        *self.time_for_indirect_probes.borrow_mut().entry(key).or_insert_with(|| {
            let settings: Vec<(String, String)> = deciding().map(setting).collect();
            let checked = self.base.clone().with_settings(&settings).check();
            checked.ok().is_none_or(|c| leaves_time_for_indirect_probes(&c.plan, self.knobs))
        })
    }

    /// Runs trials, given as (index, number of seeds), until each has its number of seeds. Returns
    /// false if it was stopped.
    pub(super) fn run_seeds(&mut self, wanted: &[(usize, usize)]) -> Result<bool, Error> {
        let mut jobs = Vec::new();
        // By job: the index of its trial.
        let mut job_trials = Vec::new();
        for &(index, seeds) in wanted {
            let trial = &self.trials[index];
            let Some(checked) = &trial.checked else { continue };
            let missing = seeds.saturating_sub(trial.runs.len());
            let seed_of = |nth: &usize| self.first_seed.wrapping_add(*nth as u64);
            let new = self.seed_order.iter().map(seed_of);
            let new = new.filter(|seed| trial.runs.iter().all(|run| run.seed != *seed));
            for seed in new.take(missing) {
                jobs.push(Job::new(&checked.plan, &checked.hash, seed));
                job_trials.push(index);
            }
        }
        let should_abort = |job: usize, counts: &Counts, effects: u64| {
            // Never abort the current settings, which are always reported.
            job_trials[job] != TODAY && self.abort_limits.exceeded_by(counts, effects)
        };
        let done = self.runner.run(&jobs, Some(&should_abort))?;
        let stopped = done.len() < jobs.len();
        for (job, run) in done {
            let trial = &mut self.trials[job_trials[job]];
            match run {
                Some(run) => {
                    trial.aborted |= job_trials[job] != TODAY && run.ended_early();
                    trial.runs.push(run);
                }
                None => trial.aborted = true,
            }
        }
        Ok(!stopped)
    }
}

/// The key of a knob with its value at a position.
fn setting((knob, position): (&Knob, &u16)) -> (String, String) {
    (knob.path.clone(), knob.values[usize::from(*position)].clone())
}

/// Returns whether `probe_timeout` leaves time for indirect probes.
///
/// If the timeout is close to `probe_interval`, a single lost packet causes a suspicion.
/// memberlist's profiles use one fifth to three fifths of the interval, so tuned timeouts are
/// capped at three fifths. An untuned timeout only has to expire by the next probe.
fn leaves_time_for_indirect_probes(plan: &Plan, knobs: &[Knob]) -> bool {
    let is_knob = knobs.iter().any(|knob| knob.path.ends_with("probe_timeout"));
    let (numerator, denominator) = if is_knob { (3, 5) } else { (1, 1) };
    let fits = |c: &Config| {
        c.probe_interval == 0 || denominator * c.probe_timeout <= numerator * c.probe_interval
    };
    plan.cluster.configs.iter().all(fits)
}
