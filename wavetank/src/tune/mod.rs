//! Searches for settings that pass all thresholds and optimize the goals.
//!
//! ```text
//! initial design: current settings with all
//!      seeds, others with one                     search.rs
//!   -> surrogate model of all runs                surrogate.rs
//!   -> race: leaders with 2, 4, ... all seeds,
//!      and promising new settings                 search.rs, candidates.rs
//!   -> winner on fresh seeds                      confirm.rs
//!   -> effect of each individual change           change_effects.rs
//!   -> winner with half and twice the loss and latency
//! ```
//!
//! Thresholds are constraints, and goals are traded off against each other. The result is
//! determined by the scenario, knobs, goals and run budget. Stored runs are reused, so an
//! interrupted search resumes where it stopped.

mod candidates;
mod change_effects;
mod confirm;
mod edge;
mod environment;
mod evaluation;
mod gaussian_process;
mod knob;
mod logistic;
mod search;
mod surrogate;
mod trials;
mod variance;

use std::{path::Path, sync::atomic::Ordering};

use serde_json::{Value, json};
use wavetank_reports::{Figure, Report, report::Run, stats::poisson};
use wavetank_sim_core::threshold::Threshold;

pub use change_effects::{ChangeEffects, SingleChange};
pub use confirm::Confirmation;
pub use edge::RangeEdge;
pub use environment::EnvironmentChange;
pub use evaluation::{Evaluation, EventRate, ThresholdResult};
pub use knob::knobs_of;
pub use search::EndReason;

pub use crate::study::Knob;
use crate::{
    output_folder::{FolderKind, OutputFolder},
    run::Options,
    scenario::{Error, Scenario},
    study::{Store, VERSION},
};
use confirm::{Validation, evaluate_fresh};
use evaluation::{Criteria, report};
use search::Search;
use trials::{Evaluator, Runner, Trial};

/// The default of [`TuneRequest::max_event_rate`].
pub const MAX_EVENT_RATE: f64 = 1e-4;
/// The value of [`TuneRequest::max_proof_runs`] for searches without `--fp-rate`.
pub const MAX_PROOF_RUNS: usize = 3000;
/// Minimum number of seeds for a search.
pub const MIN_SEEDS: usize = 4;
/// A run is aborted once its effects exceed this multiple of the busiest run with the current
/// settings. Effects are observable steps, such as packets sent (`Outcome::effects`).
const MAX_EFFECTS_FACTOR: u64 = 6;
/// How many winners may fail on fresh seeds before the search gives up.
const MAX_REJECTIONS: usize = 8;
/// How many cheaper settings are tried on fresh seeds once some have passed.
const MAX_CHEAPER_ATTEMPTS: usize = 4;
const SCHEMA: &str = "wavetank.tune/1";
/// The layout of a tuning directory.
const TUNE_FOLDER: FolderKind = FolderKind {
    what: "tuning directory",
    marker: "tune.json",
    schema: "wavetank.tune/",
    files: &[
        "answer.md",
        "answer.json",
        "configuration.hcl",
        "configuration.json",
        "configuration.yaml",
        "configuration.flags",
        "configuration.go",
    ],
};

/// The input of a search.
#[derive(Clone, Debug)]
pub struct TuneRequest {
    /// The scenario with the current settings and the thresholds that must pass.
    pub base: Scenario,
    /// The scenario with the product's defaults, shown for comparison.
    pub defaults: Option<Scenario>,
    /// The settings that the search may change, with their values.
    pub knobs: Vec<Knob>,
    /// The metrics to optimize, most important first.
    pub goals: Vec<Figure>,
    /// Number of seeds used in the search.
    pub seeds: usize,
    /// Maximum number of search runs. Validation and robustness runs are extra.
    pub budget: usize,
    /// Maximum rate, in events per node-hour, at which a zero-event threshold passes. No number of
    /// runs can prove that an event never occurs, so the winner's fresh runs must instead bring the
    /// upper bound of the 95% CI down to this rate.
    pub max_event_rate: f64,
    /// Maximum number of fresh runs for confirming the event rate, or `None` for as many as needed.
    /// If this is too few, the allowed rate is raised to the lowest that these runs can confirm.
    pub max_proof_runs: Option<usize>,
}

/// Progress of a running search.
#[derive(Clone, Debug, PartialEq)]
pub enum TuneProgress {
    /// A round begins.
    Round {
        /// Settings tried so far.
        tried: usize,
        /// Runs so far.
        runs: usize,
        /// The first goal's value for the best passing settings so far.
        best: Option<f64>,
        /// The highest number of seeds that any leader has run.
        seeds: usize,
    },
    /// The winner is being validated on fresh seeds.
    Confirming {
        /// The attempt number, starting at 1.
        attempt: usize,
        /// The number of fresh runs that suffices if no forbidden event happens. Otherwise there
        /// may be several times as many.
        expected_runs: usize,
        /// The rate of forbidden events, per node-hour, that these runs can confirm.
        max_event_rate: f64,
    },
    /// A batch of fresh runs has finished.
    Fresh {
        /// Number of fresh runs so far.
        runs_done: usize,
    },
    /// The winner is being tested under other network conditions.
    Environments,
    /// The winner's changes are measured one by one.
    MeasuringChanges,
}

/// Settings that were tried, with their results.
#[derive(Clone, Debug)]
pub struct TrialResult {
    /// Overrides applied to the scenario, which may equal its own values. Empty for the current
    /// settings.
    pub settings: Vec<(String, String)>,
    /// The evaluation on the search seeds that this trial ran.
    pub evaluation: Evaluation,
    /// 95% CI of each goal.
    pub intervals: Vec<[Option<f64>; 2]>,
    /// Whether it passed on fresh seeds.
    pub confirmed: bool,
    /// The runs.
    pub runs: Vec<Run>,
    /// Whether it failed on fresh seeds.
    pub rejected: bool,
    /// The evaluation on the fresh seeds on which it failed.
    pub fresh_evaluation: Option<Evaluation>,
}

/// Results for the winner and the current settings under different network conditions.
#[derive(Clone, Debug)]
pub struct RobustnessCheck {
    /// The network change.
    pub change: EnvironmentChange,
    /// The winner's evaluation.
    pub evaluation: Evaluation,
    /// 95% CI of each of the winner's goals.
    pub intervals: Vec<[Option<f64>; 2]>,
    /// The evaluation of the current settings.
    pub today: Evaluation,
}

/// The result of a search.
#[derive(Debug)]
pub struct TuneResult {
    /// The goals, as requested.
    pub goals: Vec<Figure>,
    /// The scenario's thresholds.
    pub thresholds: Vec<Threshold>,
    /// All settings tried, in order, starting with the current settings.
    pub tried: Vec<TrialResult>,
    /// Indices in `tried` of the Pareto front.
    pub front: Vec<usize>,
    /// Index in `tried` of the recommended settings, which passed on fresh seeds.
    pub winner: Option<usize>,
    /// Index in `tried` of the product's defaults, unless they equal the current settings.
    pub defaults: Option<usize>,
    /// The fresh-seed result of the winner, or of the last rejected finalist.
    pub confirmation: Option<Confirmation>,
    /// The evaluation of the current settings on the same fresh seeds, or on the first few if there
    /// are many.
    pub today_on_fresh_seeds: Option<Evaluation>,
    /// The winner's results under other network conditions.
    pub robustness: Vec<RobustnessCheck>,
    /// If there is no winner, the index in `tried` of the settings closest to passing, or of the
    /// best settings when the search was interrupted.
    pub nearest: Option<usize>,
    /// The effects of the changes in the winner or the nearest settings, or `None` if there are no
    /// changes.
    pub change_effects: Option<ChangeEffects>,
    /// Keys whose chosen value is at the edge of its range, where a wider range may do better.
    pub edges: Vec<RangeEdge>,
    /// Why the search ended.
    pub ended: EndReason,
    /// Total number of runs, including validation.
    pub runs: usize,
    /// Number of runs in the search phase.
    pub search_runs: usize,
    /// Simulated nanoseconds of all runs.
    pub simulated_ns: u128,
    /// Simulated nanoseconds in the search phase.
    pub search_simulated_ns: u128,
    /// Number of seeds used in the search.
    pub seeds: usize,
    /// First seed.
    pub first_seed: u64,
    /// The allowed event rate: [`TuneRequest::max_event_rate`], or higher if
    /// [`TuneRequest::max_proof_runs`] runs cannot confirm that rate.
    pub max_event_rate: f64,
    /// The output directory, if any. It stays locked until this value is dropped.
    pub folder: Option<OutputFolder>,
}

impl TuneResult {
    /// Returns the recommended settings, if any passed.
    pub fn answer(&self) -> Option<&TrialResult> {
        self.winner.map(|i| &self.tried[i])
    }
}

/// Searches for the best settings until no promising candidate remains, the budget is spent, or
/// `out_of_time` returns `true`. If `folder` is given, every run is stored there.
///
/// # Errors
///
/// Returns an error if the request is invalid, the directory cannot be used, or a run fails.
pub fn tune(
    request: &TuneRequest,
    options: Options<'_>,
    folder: Option<&Path>,
    out_of_time: &dyn Fn() -> bool,
    progress: &dyn Fn(TuneProgress),
) -> Result<TuneResult, Error> {
    let checked = request.base.check()?;
    validate(request, &checked)?;
    let output = folder.map(|folder| claim(folder, request, &checked)).transpose()?;
    let store = folder.map(Store::new);
    let seeds = request.seeds.max(1);
    let first = checked.plan.seed;
    let runner = || Runner::new(options, store.as_ref());
    let mut evaluator = Evaluator::new(&request.base, &request.knobs, runner(), first, seeds);
    let positions = nearest_positions(&request.knobs, &checked);
    let nearest = evaluator.settings_at(&positions);
    // Setting an inherited value explicitly on a group changes the scenario hash.
    let is_equal =
        |((_, value), now): (&(String, String), Option<String>)| Some(value) == now.as_ref();
    let exact = nearest.iter().zip(request.today()).all(is_equal)
        || request
            .base
            .clone()
            .with_settings(&nearest)
            .check()
            .is_ok_and(|c| c.hash == checked.hash);
    let today = evaluator.add(positions, Vec::new(), Some(Box::new(checked.clone())), exact);
    let defaults = add_defaults(request, &checked, &mut evaluator)?;
    let thresholds = checked.thresholds.clone();
    let criteria = Criteria {
        thresholds: &thresholds,
        goals: &request.goals,
        max_event_rate: request.max_event_rate,
    };
    let mut search = Search {
        evaluator,
        criteria,
        seeds,
        budget: request.budget,
        out_of_time,
        progress,
        rejections: vec![0; thresholds.len()],
        rounds: 0,
        infeasible_rounds: 0,
    };
    // Both are shown for comparison, so they run with all seeds.
    let references: Vec<(usize, usize)> =
        [Some(today), defaults].into_iter().flatten().map(|i| (i, seeds)).collect();
    let mut ended = Some(EndReason::Stopped);
    if search.evaluator.run_seeds(&references)? {
        check_measured(&search, today)?;
        let runs = &search.evaluator.trials[today].runs;
        if let Some(proof) = request.max_proof_runs {
            search.criteria.max_event_rate =
                search.criteria.max_event_rate.max(confirm::provable_rate(runs, proof));
        } else if let Some(why) =
            confirm::unprovable_rate_error(&thresholds, runs, request.max_event_rate)
        {
            return Err(Error::Usage(why));
        }
        search.evaluator.abort_limits = abort_limits(
            &search.evaluator.trials[today],
            &thresholds,
            search.criteria.max_event_rate,
        );
        ended = search.run_initial_design(today)?;
    }
    let mut confirmation = None;
    let mut winner = None;
    let (mut rejections, mut cheaper_attempts) = (0, 0);
    let mut validation = Validation {
        criteria: search.criteria,
        runner: runner(),
        first_seed: first.wrapping_add(confirm::FRESH_SEED_OFFSET),
        budget: request.budget,
        attempts: 0,
    };
    while rejections < MAX_REJECTIONS && cheaper_attempts < MAX_CHEAPER_ATTEMPTS {
        if ended.is_none() {
            ended = Some(search.run_rounds()?);
        }
        if ended == Some(EndReason::Stopped) {
            break;
        }
        let next = match winner {
            // Try the current settings last, so that the search never reports failure when they
            // pass.
            None if rejections + 1 == MAX_REJECTIONS && search.has_passed(today) => Some(today),
            None => search
                .finalist(rejections + 1)?
                .or_else(|| search.has_passed(today).then_some(today)),
            Some(_) if out_of_time() => None,
            Some(winner) => search.next_cheaper(winner),
        };
        let Some(best) = next else { break };
        let (found, runs) = validation.confirm(&search.evaluator.trials[best], progress)?;
        cheaper_attempts += usize::from(winner.is_some());
        if found.stopped {
            confirmation = Some(found);
            ended = Some(EndReason::Stopped);
            break;
        }
        let passed = found.passed;
        if passed {
            winner = Some(best);
            search.evaluator.trials[best].fresh = runs;
        } else {
            rejections += usize::from(winner.is_none());
            search.reject(best, &found, runs);
        }
        if passed || winner.is_none() {
            confirmation = Some(found);
        }
        // The search goes on unless its budget or time is spent.
        ended = ended.filter(|e| matches!(e, EndReason::Runs | EndReason::Time));
    }
    let stopped = || options.stop.is_some_and(|stop| stop.load(Ordering::Relaxed));
    let mut ended = ended.unwrap_or(EndReason::Exhausted);
    let mut nearest = None;
    if winner.is_none() {
        nearest = search.nearest()?;
        // The nearest settings may pass all search seeds without having been a finalist.
        if let Some(untried) = nearest.filter(|&trial| search.has_passed(trial) && !stopped()) {
            let (found, runs) = validation.confirm(&search.evaluator.trials[untried], progress)?;
            if found.passed {
                search.evaluator.trials[untried].fresh = runs;
                (winner, nearest) = (Some(untried), None);
            } else if !found.stopped {
                search.reject(untried, &found, runs);
            }
            confirmation = Some(found);
        }
        if winner.is_none() && stopped() {
            nearest = search.best_so_far();
        }
    }
    let front = search.front();
    let mut effects = None;
    if let Some(best) = winner.filter(|best| *best != today && !stopped()) {
        progress(TuneProgress::MeasuringChanges);
        let trials = &search.evaluator.trials;
        effects = validation.measure_changes(request, &trials[today], &trials[best])?;
        let ineffective =
            effects.iter().flat_map(|effects| effects.ineffective_keys(&validation.criteria));
        let ineffective: Vec<&str> = ineffective.collect();
        // Do this even if time has run out, because it costs only one more confirmation.
        let simpler = if ineffective.is_empty() {
            None
        } else {
            search.without_changes(best, &ineffective)?
        };
        if let Some(simpler) = simpler {
            let (found, runs) = validation.confirm(&search.evaluator.trials[simpler], progress)?;
            if found.passed {
                search.evaluator.trials[simpler].fresh = runs;
                (winner, confirmation) = (Some(simpler), Some(found));
                let trials = &search.evaluator.trials;
                effects = validation.measure_changes(request, &trials[today], &trials[simpler])?;
            }
        }
    }
    let best = winner.or(nearest);
    let changed = best.filter(|best| *best != today);
    let trials = &search.evaluator.trials;
    let today_on_fresh_seeds = match changed.filter(|_| !stopped()) {
        Some(best) => validation.evaluate_today(&trials[today], &trials[best])?,
        None => None,
    };
    let edges = best.filter(|_| !stopped()).map(|best| search.edges(best, winner.is_some()));
    let mut robustness = Vec::new();
    if let Some(winner) = winner {
        progress(TuneProgress::Environments);
        robustness = validation.check_robustness(first, &trials[today], &trials[winner], seeds)?;
    }
    if let (None, Some(best)) = (&effects, changed) {
        effects = change_effects::from_search(&trials[today], &trials[best], &validation.criteria);
    }
    if stopped() {
        ended = EndReason::Stopped;
    }
    let (searched, trials) = (search.evaluator.runner, search.evaluator.trials);
    // Settings that never ran are left out of the result, so indices change.
    let mut new_indices = vec![None; trials.len()];
    let mut tried = Vec::new();
    for (i, mut trial) in trials.into_iter().enumerate() {
        trial.runs.sort_by_key(|run| run.seed);
        let rejected = trial.rejected;
        let Some(checked) = trial.checked.filter(|_| !trial.runs.is_empty()) else { continue };
        let (all, criteria) = (report(&checked, &trial.runs), &validation.criteria);
        let on_fresh_seeds = || evaluate_fresh(&checked, &trial.fresh, trial.runs.len(), criteria);
        new_indices[i] = Some(tried.len());
        tried.push(TrialResult {
            settings: trial.settings,
            evaluation: Evaluation::of(&all, criteria),
            intervals: intervals(&request.goals, &all),
            confirmed: !rejected && !trial.fresh.is_empty(),
            rejected,
            fresh_evaluation: rejected.then(on_fresh_seeds),
            runs: trial.runs,
        });
    }
    let new_index = |i: Option<usize>| i.and_then(|i| new_indices[i]);
    Ok(TuneResult {
        folder: output,
        goals: request.goals.clone(),
        front: front.into_iter().filter_map(|i| new_indices[i]).collect(),
        winner: new_index(winner),
        defaults: new_index(defaults),
        nearest: new_index(nearest),
        change_effects: effects,
        edges: edges.unwrap_or_default(),
        thresholds: thresholds.clone(),
        tried,
        confirmation,
        today_on_fresh_seeds,
        robustness,
        ended,
        runs: searched.runs + validation.runner.runs,
        search_runs: searched.runs,
        simulated_ns: searched.simulated + validation.runner.simulated,
        search_simulated_ns: searched.simulated,
        seeds,
        first_seed: first,
        max_event_rate: validation.criteria.max_event_rate,
    })
}

fn validate(
    request: &TuneRequest,
    checked: &wavetank_scenarios::CheckedScenario,
) -> Result<(), Error> {
    let refused = |text: &str| Err(Error::Usage(text.to_owned()));
    if request.goals.is_empty() {
        return refused("tuning requires a goal, such as --goal bandwidth.node:avg");
    }
    if request.knobs.is_empty() {
        return refused(
            "nothing to tune; specify a setting and its range, such as --vary \
             cluster.config.gossip_interval=100ms..1s",
        );
    }
    for (i, knob) in request.knobs.iter().enumerate() {
        if request.knobs[..i].iter().any(|k| k.path == knob.path) {
            return Err(Error::Usage(format!(
                "{} is varied twice; specify a single range",
                knob.path
            )));
        }
        if matches!(knob.path.as_str(), "seed" | "seeds" | "duration")
            || knob.path.starts_with("thresholds")
        {
            return Err(Error::Usage(format!(
                "cannot tune {}: it is not a cluster setting",
                knob.path
            )));
        }
        // Both ends of the range must make a valid scenario.
        let last = knob.values.len() - 1;
        for value in [&knob.values[0], &knob.values[last]] {
            let one = [(knob.path.clone(), value.clone())];
            request.base.clone().with_settings(&one).check()?;
        }
    }
    if checked.thresholds.is_empty() && request.goals.len() < 2 {
        return refused(
            "tuning requires a threshold or a second goal, because otherwise doing nothing is \
             cheapest; add one, such as --require \"detection.all: max < 15s\"",
        );
    }
    Ok(())
}

/// Returns the limits at which candidate runs are aborted.
fn abort_limits(
    today: &Trial,
    thresholds: &[Threshold],
    max_event_rate: f64,
) -> trials::AbortLimits {
    let exposure: f64 = today.runs.iter().map(|run| run.exposure_node_hours).sum();
    // The smallest count at which the rate's lower bound exceeds the allowed rate, even if no other
    // search seed has an event.
    let max_count = (1..1000)
        .find(|count| poisson::interval(*count).0 > max_event_rate * exposure)
        .unwrap_or(1000);
    let zero = thresholds.iter().filter(|t| evaluation::forbids_events(t));
    // Runs that ended early have too few effects to compare with.
    let none_ended_early = today.runs.iter().all(|run| !run.ended_early());
    let effects =
        today.runs.iter().map(|r| r.effects).max().filter(|_| none_ended_early).unwrap_or(0);
    trials::AbortLimits {
        counts: zero.map(|t| (t.metric.name, max_count)).collect(),
        effects: MAX_EFFECTS_FACTOR * effects,
    }
}

/// The position of each knob whose value is nearest to the scenario's.
fn nearest_positions(knobs: &[Knob], checked: &wavetank_scenarios::CheckedScenario) -> Vec<u16> {
    let settings = checked.settings();
    let position = |knob: &Knob| {
        change_effects::current_value(&settings, knob).map_or(0, |v| knob.position_of(&v)) as u16
    };
    knobs.iter().map(position).collect()
}

/// Adds the product's defaults as a trial, unless they equal the current settings.
fn add_defaults(
    request: &TuneRequest,
    checked: &wavetank_scenarios::CheckedScenario,
    evaluator: &mut Evaluator<'_>,
) -> Result<Option<usize>, Error> {
    let Some(defaults) = &request.defaults else { return Ok(None) };
    let product_defaults = defaults.check()?;
    if product_defaults.hash == checked.hash {
        return Ok(None);
    }
    let positions = nearest_positions(&request.knobs, &product_defaults);
    let now = checked.settings();
    let differing =
        product_defaults.settings().into_iter().filter(|pair| !now.contains(pair)).collect();
    // The defaults may have values that no knob has.
    let exact = false;
    let trial = evaluator.add(positions, differing, Some(Box::new(product_defaults)), exact);
    evaluator.trials[trial].display_only = true;
    Ok(Some(trial))
}

/// Returns an error if a threshold or goal has no data in the scenario.
fn check_measured(search: &Search<'_>, today: usize) -> Result<(), Error> {
    let Some(evaluation) = search.evaluate(today) else { return Ok(()) };
    for result in &evaluation.threshold_results {
        if let Some(why) = &result.no_data {
            return Err(Error::Usage(format!(
                "no data for {}, so `{}` cannot pass: {why}",
                result.threshold.metric.name, result.threshold.expression
            )));
        }
    }
    for goal in search.criteria.goals {
        if goal.value_over(&search.evaluator.trials[today].runs).is_none() {
            return Err(Error::Usage(format!(
                "the scenario produces no data for the goal {goal}; add a timeline event to \
                 measure, or choose another goal"
            )));
        }
    }
    Ok(())
}

impl Validation<'_> {
    /// Runs the winner and the current settings under other network conditions, on the search
    /// seeds. Returns an empty list if interrupted.
    fn check_robustness(
        &mut self,
        first: u64,
        today: &Trial,
        winner: &Trial,
        seeds: usize,
    ) -> Result<Vec<RobustnessCheck>, Error> {
        let (Some(after), Some(before)) = (&winner.checked, &today.checked) else {
            return Ok(Vec::new());
        };
        let changes = EnvironmentChange::standard(&after.plan.network);
        // The current settings may be the winner.
        let settings = if after.hash == before.hash { vec![after] } else { vec![after, before] };
        let mut plans = Vec::new();
        for change in &changes {
            for checked in &settings {
                let mut plan = checked.plan.clone();
                plan.network = change.apply(&plan.network);
                let hash = blake3::hash(format!("{} {}", checked.hash, change.name()).as_bytes());
                plans.push((plan, format!("blake3:{}", hash.to_hex())));
            }
        }
        let each = plans.iter().map(|(plan, hash)| (plan, hash.as_str()));
        let runs = self.runner.run_each(each, first, seeds)?.unwrap_or_default();
        let found = changes.into_iter().zip(runs.chunks(settings.len() * seeds));
        let found = found.map(|(change, runs)| {
            let winner = report(after, &runs[..seeds]);
            RobustnessCheck {
                change,
                evaluation: Evaluation::of(&winner, &self.criteria),
                intervals: intervals(self.criteria.goals, &winner),
                today: Evaluation::of(&report(before, &runs[runs.len() - seeds..]), &self.criteria),
            }
        });
        Ok(found.collect())
    }
}

/// Returns the 95% CI of each goal.
fn intervals(goals: &[Figure], report: &Report) -> Vec<[Option<f64>; 2]> {
    goals.iter().map(|goal| goal.interval(report)).collect()
}

/// Locks a directory for a search. It may already contain runs of the same search.
fn claim(
    folder: &Path,
    request: &TuneRequest,
    checked: &wavetank_scenarios::CheckedScenario,
) -> Result<OutputFolder, Error> {
    let output = OutputFolder::claim(folder, TUNE_FOLDER)?;
    let description = description(request, checked);
    if let Ok(text) = std::fs::read_to_string(folder.join(TUNE_FOLDER.marker)) {
        if serde_json::from_str::<Value>(&text).ok() != Some(description) {
            return Err(Error::Usage(format!(
                "{} contains a different tuning session (the scenario, varied settings, goals, \
                 seeds or version differ); choose a new directory with --out",
                folder.display()
            )));
        }
    } else {
        output.put(TUNE_FOLDER.marker, format!("{description:#}\n").as_bytes())?;
    }
    Ok(output)
}

/// Returns the JSON that identifies a search, which excludes the budget.
fn description(request: &TuneRequest, checked: &wavetank_scenarios::CheckedScenario) -> Value {
    let knobs = request.knobs.iter().map(|k| json!({"key": k.path, "values": k.values}));
    json!({
        "schema": SCHEMA,
        "version": VERSION,
        "scenario": checked.hash,
        "seed": checked.plan.seed,
        "seeds": request.seeds,
        "knobs": knobs.collect::<Vec<Value>>(),
        "goals": request.goals.iter().map(ToString::to_string).collect::<Vec<String>>(),
        "fp_rate": request.max_event_rate,
        "proof": request.max_proof_runs,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_is_given_up_at_more_events_than_all_seeds_may_have() {
        let run = Run { exposure_node_hours: 1.0, ..Run::default() };
        let today = Trial { runs: vec![run; 40], ..Trial::default() };
        let none = Threshold::parse("false_positives.episodes", "count == 0").expect("a threshold");
        // 0.4 events are allowed. The lower bounds of 2 and 3 events are 0.24 and 0.62.
        let limits = abort_limits(&today, &[none], 0.01);
        assert_eq!(limits.counts, [("false_positives.episodes", 3)]);
    }
}
