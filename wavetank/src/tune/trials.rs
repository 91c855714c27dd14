//! The settings that a search has considered, with their runs. All settings use the same seeds, and
//! none runs twice with the same seed.

use std::{collections::BTreeMap, rc::Rc};

use wavetank_applications::Config;
use wavetank_reports::{
    Report,
    report::{OrderedMap, Run},
    scorecard,
};
use wavetank_scenarios::CheckedScenario;
use wavetank_sim_core::metrics::Metric;

use super::{
    Evaluation, Knob, TuneRequest, confirm, environment::EnvironmentChange, knob::current_value,
};
use crate::{
    run::Options,
    scenario::Error,
    study::{Job, Store, report, run_all, run_all_or_abort},
};

/// The index of the trial with the current settings.
pub(super) const CURRENT: usize = 0;
/// Offset from the first search seed to the first fresh seed.
const FRESH_SEED_OFFSET: u64 = 1_000_000_000;
/// A run is aborted once its effects (`Outcome::effects`) exceed this multiple of the busiest run
/// with the current settings.
const MAX_EFFECTS_FACTOR: u64 = 10;

/// The two sets of seeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Seeds {
    /// The seeds on which candidates are compared.
    Search,
    /// The seeds on which a candidate is confirmed.
    Fresh,
}

/// The reason why a search cannot continue.
pub(super) enum Halt {
    /// The user interrupted it.
    Stopped,
    /// A run failed.
    Failed(Error),
}

impl Halt {
    /// Converts an interrupt to `None`.
    pub fn allow_stop<T>(result: Result<T, Self>) -> Result<Option<T>, Error> {
        match result {
            Ok(value) => Ok(Some(value)),
            Err(Self::Stopped) => Ok(None),
            Err(Self::Failed(error)) => Err(error),
        }
    }
}

/// Valid settings with their runs.
pub(super) struct Trial {
    /// The index of each knob's value.
    pub positions: Vec<usize>,
    /// The keys and values that differ from the current settings.
    pub changes: Vec<(String, String)>,
    checked: CheckedScenario,
    /// The runs in seed order, indexed by [`Seeds`].
    pub runs: [Vec<Run>; 2],
    /// Whether a run had far more activity than those of the current settings.
    pub aborted: bool,
}

/// All trials of a search.
pub(super) struct Trials<'a> {
    pub request: &'a TuneRequest,
    /// The knobs, each with the current value among its values.
    pub knobs: Vec<Knob>,
    pub all: Vec<Trial>,
    /// The number of nodes with the current settings.
    pub slots: u32,
    /// The number of runs so far, including stored ones, indexed by [`Seeds`].
    pub run_counts: [usize; 2],
    /// The allowed rate of a zero-event threshold, per node-hour.
    pub max_event_rate: f64,
    /// The trial at each position, or `None` if those settings are invalid.
    by_positions: BTreeMap<Vec<usize>, Option<usize>>,
    /// Reports by trial, set of seeds and number of runs.
    reports: BTreeMap<(usize, Seeds, usize), Rc<Report>>,
    /// The names of the metrics that runs keep.
    metrics: Vec<&'static str>,
    max_effects: u64,
    options: Options<'a>,
    store: Option<&'a Store>,
}

impl<'a> Trials<'a> {
    /// Creates the trial of the current settings, which are `checked`.
    pub fn new(
        request: &'a TuneRequest,
        checked: CheckedScenario,
        options: Options<'a>,
        store: Option<&'a Store>,
    ) -> Self {
        let (settings, mut knobs) = (checked.settings(), request.knobs.clone());
        let include = |knob: &mut Knob| {
            knob.include(
                &current_value(&settings, &knob.path).unwrap_or_else(|| "unset".to_owned()),
            )
        };
        let positions: Vec<usize> = knobs.iter_mut().map(include).collect();
        let statistics = scorecard::inputs().chain(request.goals.iter().map(|goal| goal.metric));
        let needed = statistics.chain(checked.thresholds.iter().map(|threshold| threshold.metric));
        let with_parts = |metric: &'static Metric| {
            metric.whole().into_iter().flatten().map(|part| part.name).chain([metric.name])
        };
        Self {
            request,
            knobs,
            metrics: needed.flat_map(with_parts).collect(),
            by_positions: [(positions.clone(), Some(CURRENT))].into(),
            slots: checked.plan.cluster.slots(),
            all: vec![Trial::new(positions, Vec::new(), checked)],
            run_counts: [0; 2],
            max_event_rate: request.max_event_rate,
            reports: BTreeMap::new(),
            max_effects: u64::MAX,
            options,
            store,
        }
    }

    /// Derives the limits of the search from the runs of the current settings.
    pub fn calibrate(&mut self) -> Result<(), Error> {
        let Trial { checked, runs: [runs, _], .. } = &self.all[CURRENT];
        if runs.iter().all(|run| !run.ended_early()) {
            let effects = runs.iter().map(|run| run.effects).max().unwrap_or(0);
            self.max_effects = MAX_EFFECTS_FACTOR * effects;
        }
        self.max_event_rate = confirm::event_rate(self.request, &checked.thresholds, runs)?;
        Ok(())
    }

    /// Returns the trial at these positions, or `None` if the settings are invalid.
    pub fn at(&mut self, positions: Vec<usize>) -> Option<usize> {
        if let Some(known) = self.by_positions.get(&positions) {
            return *known;
        }
        let origin = &self.all[CURRENT].positions;
        let moved = (0..positions.len()).filter(|&k| positions[k] != origin[k]);
        let change =
            |k: usize| (self.knobs[k].path.clone(), self.knobs[k].values[positions[k]].clone());
        let changes: Vec<(String, String)> = moved.map(change).collect();
        let checked = self.request.base.clone().with_settings(&changes).check().ok();
        let checked = checked.filter(|checked| self.leaves_time_for_indirect_probes(checked));
        let index = checked.map(|checked| {
            self.all.push(Trial::new(positions.clone(), changes, checked));
            self.all.len() - 1
        });
        self.by_positions.insert(positions, index);
        index
    }

    /// Returns whether `probe_timeout` leaves time for indirect probes.
    ///
    /// If the timeout is close to `probe_interval`, a single lost packet causes a suspicion.
    /// memberlist's profiles use up to three fifths of the interval, which is the limit for a tuned
    /// timeout. An untuned timeout only has to expire by the next probe.
    fn leaves_time_for_indirect_probes(&self, checked: &CheckedScenario) -> bool {
        let is_knob = self.knobs.iter().any(|knob| knob.path.ends_with("probe_timeout"));
        let fifths = if is_knob { 3 } else { 5 };
        let timers = |config: &Config| (config.probe_timeout, config.probe_interval);
        let current = &self.all[CURRENT].checked.plan.cluster.configs;
        checked.plan.cluster.configs.iter().map(timers).all(|(timeout, interval)| {
            let is_unchanged = current.iter().any(|config| timers(config) == (timeout, interval));
            is_unchanged || interval == 0 || 5 * timeout <= fifths * interval
        })
    }

    /// Runs each trial until it has `count` runs on a set of seeds, unless it is aborted.
    pub fn run(&mut self, trials: &[usize], seeds: Seeds, count: usize) -> Result<(), Halt> {
        let mut trials: Vec<usize> =
            trials.iter().copied().filter(|&t| !self.all[t].aborted).collect();
        trials.sort_unstable();
        trials.dedup();
        let missing =
            |&t: &usize| (self.all[t].runs[seeds as usize].len()..count).map(move |n| (t, n));
        let wanted: Vec<(usize, usize)> = trials.iter().flat_map(missing).collect();
        let job = |&(trial, nth): &(usize, usize)| {
            let checked = &self.all[trial].checked;
            Job::new(&checked.plan, &checked.hash, self.seed(seeds, nth))
        };
        let jobs: Vec<Job<'_>> = wanted.iter().map(job).collect();
        let max_effects = if seeds == Seeds::Search { self.max_effects } else { u64::MAX };
        let abort = |job: usize, effects| wanted[job].0 != CURRENT && effects > max_effects;
        let done = run_all_or_abort(&jobs, self.options, self.store, &abort, &mut Vec::new());
        let done = done.map_err(Halt::Failed)?;
        if done.len() < jobs.len() {
            return Err(Halt::Stopped);
        }
        self.run_counts[seeds as usize] += done.len();
        for (job, run) in done {
            let trial = &mut self.all[wanted[job].0];
            trial.aborted |= run.is_none();
            trial.runs[seeds as usize].extend(run.map(|run| keep_metrics(run, &self.metrics)));
        }
        Ok(())
    }

    fn seed(&self, seeds: Seeds, nth: usize) -> u64 {
        let offset = if seeds == Seeds::Fresh { FRESH_SEED_OFFSET } else { 0 };
        self.all[CURRENT].checked.plan.seed.wrapping_add(offset + nth as u64)
    }

    /// Returns the network changes under which a trial fails a threshold on the search seeds.
    pub fn failing_environments(&mut self, trial: usize) -> Result<Vec<String>, Halt> {
        let (checked, mut failing) = (&self.all[trial].checked, Vec::new());
        if checked.thresholds.is_empty() {
            return Ok(failing);
        }
        for change in EnvironmentChange::standard(&checked.plan.network) {
            let mut plan = checked.plan.clone();
            plan.network = change.apply(&plan.network);
            let hash = blake3::hash(format!("{} {}", checked.hash, change.name()).as_bytes());
            let hash = format!("blake3:{}", hash.to_hex());
            let job = |nth| Job::new(&plan, &hash, self.seed(Seeds::Search, nth));
            let jobs: Vec<Job<'_>> = (0..self.request.seeds).map(job).collect();
            let done = run_all(&jobs, self.options, self.store, &mut Vec::new());
            let done = done.map_err(Halt::Failed)?;
            if done.len() < jobs.len() {
                return Err(Halt::Stopped);
            }
            self.run_counts[Seeds::Fresh as usize] += done.len();
            let runs = done.into_iter().map(|(_, run)| run).collect();
            if !Evaluation::of(&report(checked, runs), jobs.len(), self.max_event_rate).holds() {
                failing.push(change.name());
            }
        }
        Ok(failing)
    }

    /// Returns the report of a trial's first `count` runs on a set of seeds.
    pub fn report(&mut self, trial: usize, seeds: Seeds, count: usize) -> Rc<Report> {
        let Trial { checked, runs, .. } = &self.all[trial];
        let runs = &runs[seeds as usize];
        let runs = &runs[..count.min(runs.len())];
        let build = || Rc::new(report(checked, runs.to_vec()));
        Rc::clone(self.reports.entry((trial, seeds, runs.len())).or_insert_with(build))
    }

    /// Evaluates the thresholds on a trial's first `count` runs on a set of seeds.
    pub fn evaluate(&mut self, trial: usize, seeds: Seeds, count: usize) -> Evaluation {
        Evaluation::of(&self.report(trial, seeds, count), self.request.seeds, self.max_event_rate)
    }

    /// Returns the most runs that all these trials have, preferring fresh seeds.
    pub fn common_seeds(&self, trials: &[usize]) -> (Seeds, usize) {
        let common = |seeds: Seeds| {
            let counts = trials.iter().map(|&trial| self.all[trial].runs[seeds as usize].len());
            (seeds, counts.min().unwrap_or(0))
        };
        Some(common(Seeds::Fresh)).filter(|found| found.1 > 0).unwrap_or(common(Seeds::Search))
    }

    /// Returns each knob with its current value.
    pub fn knobs_with_current_values(&self) -> Vec<(Knob, String)> {
        let knobs = self.knobs.iter().zip(&self.all[CURRENT].positions);
        knobs.map(|(knob, &position)| (knob.clone(), knob.values[position].clone())).collect()
    }
}

impl Trial {
    fn new(
        positions: Vec<usize>,
        changes: Vec<(String, String)>,
        checked: CheckedScenario,
    ) -> Self {
        Self { positions, changes, checked, runs: Default::default(), aborted: false }
    }
}

/// Removes all other metrics from a run, because a search can keep thousands of runs.
fn keep_metrics(mut run: Run, names: &[&str]) -> Run {
    run.metrics.retain(|name, _| names.contains(&name.as_str()));
    run.levels.retain(|name, _| names.contains(&name.as_str()));
    run.origins = OrderedMap::default();
    run
}
