//! Searches for settings that improve a goal, pass all thresholds and harm nothing else by much.
//!
//! For each goal, a pattern search starts from the current settings (`search.rs`). Its result is
//! then confirmed on seeds that the search did not use (`confirm.rs`). Scorecard metrics that have
//! no threshold are *guarded*: see [`TuneRequest::max_regression`].
//!
//! The result is determined by the request. Stored runs are reused, so an interrupted search
//! resumes where it stopped.

mod confirm;
mod environment;
mod evaluation;
mod knob;
mod search;
mod trials;

use std::path::Path;

use serde_json::{Value, json};
use wavetank_reports::{Report, Statistic, scorecard::Change};
use wavetank_scenarios::CheckedScenario;
use wavetank_sim_core::metrics::{self, Metric};

pub use evaluation::{Evaluation, EventRate, ThresholdResult};
pub use knob::{application_knobs, knobs_of};

pub use crate::study::Knob;
use crate::{
    output_folder::{FolderKind, OutputFolder},
    run::Options,
    scenario::{Error, Scenario},
    study::{Store, VERSION},
};
use search::Search;
use trials::{CURRENT, Halt, Seeds, Trials};

/// The default of [`TuneRequest::max_event_rate`].
pub const MAX_EVENT_RATE: f64 = 1e-4;
/// The value of [`TuneRequest::max_proof_runs`] for searches without `--fp-rate`.
pub const MAX_PROOF_RUNS: usize = 3000;
/// The default of [`TuneRequest::max_regression`].
pub const MAX_REGRESSION: f64 = 2.0;
/// Minimum number of seeds for a search.
pub const MIN_SEEDS: usize = 4;
/// Maximum number of goals, and therefore of options.
pub const MAX_GOALS: usize = 3;
/// The smallest improvement of a goal, as a fraction, that is worth a change.
pub const MIN_GAIN: f64 = 0.05;

/// The options that a search without goals looks for. Each uses the first of its metrics that is
/// above zero with the current settings.
const STANDARD_GOALS: [(&str, &[&Metric]); MAX_GOALS] = [
    (
        "faster",
        &[
            &metrics::SILENCES_T100,
            &metrics::RING_T100,
            &metrics::BROADCAST_T100,
            &metrics::DISSEMINATION_T100,
            &metrics::EVENT_T100,
            &metrics::DETECTION_ALL,
        ],
    ),
    ("cheaper", &[&metrics::BANDWIDTH_NODE]),
    ("tolerant", &[&metrics::FALSE_POSITIVES]),
];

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
    /// The settings that the search may change. Each may also keep its current value.
    pub knobs: Vec<Knob>,
    /// The metrics to optimize, with one option for each. If this is empty, the search looks for a
    /// faster, a cheaper and a more tolerant option.
    pub goals: Vec<Statistic>,
    /// Number of seeds on which candidates are compared.
    pub seeds: usize,
    /// Maximum number of search runs. Confirming a candidate may take as many again.
    pub budget: usize,
    /// The largest factor by which an option may worsen a scorecard metric that is neither its goal
    /// nor the subject of a threshold.
    pub max_regression: f64,
    /// Maximum rate, in events per node-hour, at which a zero-event threshold passes. No number of
    /// runs can prove that an event never occurs, so the fresh runs must instead bring the upper
    /// bound of the 95% CI down to this rate.
    pub max_event_rate: f64,
    /// Maximum number of fresh runs for confirming the event rate, or `None` for as many as needed.
    /// If this is too few, the allowed rate is raised to the lowest that these runs can confirm.
    pub max_proof_runs: Option<usize>,
}

impl TuneRequest {
    /// Creates a request for the standard options with the default limits.
    pub fn new(base: Scenario, knobs: Vec<Knob>) -> Self {
        Self {
            base,
            knobs,
            goals: Vec::new(),
            seeds: 8,
            budget: 1500,
            max_regression: MAX_REGRESSION,
            max_event_rate: MAX_EVENT_RATE,
            max_proof_runs: Some(MAX_PROOF_RUNS),
        }
    }
}

/// Progress of a running search.
#[derive(Clone, Debug, PartialEq)]
pub struct TuneProgress {
    /// The current step, such as `cheaper: confirming on 368 fresh seeds`.
    pub step: String,
    /// The estimated fraction of the work that is done.
    pub done: f64,
}

/// What the fresh seeds show about the thresholds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// All thresholds pass, and more seeds are unlikely to change that.
    Confirmed,
    /// All thresholds pass, but more seeds could make one fail.
    Unconfirmed,
    /// A threshold fails, or a guarded metric regresses too much.
    Failed,
}

/// Settings and their results.
#[derive(Clone, Debug)]
pub struct Choice {
    /// The column heading, such as `current` or `faster`.
    pub name: String,
    /// The metric that these settings optimize, or `None` for the current settings.
    pub goal: Option<Statistic>,
    /// The keys and values that differ from the current settings.
    pub changes: Vec<(String, String)>,
    /// The scorecard's runs. All choices have the same seeds, which are fresh unless the search was
    /// interrupted.
    pub report: Report,
    /// The thresholds, evaluated on all fresh seeds of these settings.
    pub evaluation: Evaluation,
    /// The verdict of the fresh seeds.
    pub status: Status,
    /// The problems that the current settings do not have, or have significantly less of, worst
    /// first. Such settings never get a check mark.
    pub worse_problems: Vec<Change>,
    /// The network changes under which a threshold fails, such as `loss doubled`.
    pub fragile: Vec<String>,
}

/// Settings that pass the thresholds but worsen a guarded metric too much.
#[derive(Clone, Debug)]
pub struct Rejected {
    /// The keys and values that differ from the current settings.
    pub changes: Vec<(String, String)>,
    /// The effect on the goal.
    pub gain: Change,
    /// The largest regression.
    pub regression: Change,
}

/// Settings that were compared on all search seeds.
#[derive(Clone, Debug)]
pub struct Candidate {
    /// The keys and values that differ from the current settings.
    pub changes: Vec<(String, String)>,
    /// The value of each goal, which is infinite without data.
    pub values: Vec<f64>,
    /// Whether all thresholds and guards pass, as far as they were tested.
    pub passed: bool,
}

/// Why a search ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EndReason {
    /// No nearby settings were better.
    Exhausted,
    /// The run budget was used up.
    Runs,
    /// The time budget was used up.
    Time,
    /// The search was interrupted.
    Stopped,
}

/// The result of a search.
#[derive(Debug)]
pub struct TuneResult {
    /// The goals that were searched.
    pub goals: Vec<Statistic>,
    /// The current settings.
    pub current: Choice,
    /// Up to one option per goal. An option improves its goal by at least [`MIN_GAIN`], unless the
    /// current settings fail a threshold.
    pub options: Vec<Choice>,
    /// The settings closest to passing if nothing passes, or the best so far after an interrupt.
    pub nearest: Option<Choice>,
    /// Promising settings that the guard rejected.
    pub rejected: Vec<Rejected>,
    /// The settings that were compared on all search seeds.
    pub candidates: Vec<Candidate>,
    /// The varied keys, each with its current value and all values that were allowed.
    pub knobs: Vec<(Knob, String)>,
    /// Number of settings that ran at least once.
    pub tried: usize,
    /// Why the search ended.
    pub ended: EndReason,
    /// Total number of runs.
    pub runs: usize,
    /// Number of runs on search seeds.
    pub search_runs: usize,
    /// The output directory, if any. It stays locked until this value is dropped.
    pub folder: Option<OutputFolder>,
}

impl TuneResult {
    /// Returns the first option, or the current settings if there is none and they pass.
    pub fn answer(&self) -> Option<&Choice> {
        let passes = self.current.status != Status::Failed && self.ended != EndReason::Stopped;
        self.options.first().or(passes.then_some(&self.current))
    }
}

/// Searches until no nearby settings are better, the budget is spent, or `out_of_time` returns
/// `true`. If `folder` is given, every run is stored there. Returns `None` if the search is
/// interrupted before the current settings have run.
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
) -> Result<Option<TuneResult>, Error> {
    let checked = request.base.check()?;
    validate(request)?;
    let output = folder.map(|folder| claim(folder, request, &checked)).transpose()?;
    let store = folder.map(Store::new);
    let mut trials = Trials::new(request, checked, options, store.as_ref());
    if Halt::allow_stop(trials.run(&[CURRENT], Seeds::Search, request.seeds))?.is_none() {
        return Ok(None);
    }
    trials.calibrate()?;
    let goals = goals(request, &trials.report(CURRENT, Seeds::Search, request.seeds))?;
    let mut search = Search::new(trials, out_of_time, progress);
    let mut found: Vec<(usize, usize)> = Vec::new();
    let mut find_all = || {
        for (i, (name, goal)) in goals.iter().enumerate() {
            search.begin(name, *goal, i, goals.len());
            if let Some(trial) = search.optimize()?.filter(|t| found.iter().all(|f| f.0 != *t)) {
                found.push((trial, i));
            }
        }
        search.finish(&found.iter().map(|(trial, _)| *trial).collect::<Vec<_>>())
    };
    if Halt::allow_stop(find_all())?.is_none() {
        search.ended = EndReason::Stopped;
    }

    let nearest = search.nearest().filter(|_| found.is_empty());
    let shown = found.iter().map(|(trial, _)| *trial).chain(nearest).chain([CURRENT]);
    let (seeds, count) = search.trials.common_seeds(&shown.collect::<Vec<_>>());
    let mut choice = |trial, name: &str, goal| search.choice(trial, name, goal, (seeds, count));
    let option = |&(trial, i): &(usize, usize)| choice(trial, &goals[i].0, Some(goals[i].1));
    let mut options: Vec<Choice> = found.iter().map(option).collect();
    let current = choice(CURRENT, "current", None);
    // If the current settings fail, an option may pass without earning a name such as "cheaper".
    let improves = |option: &Choice| {
        let change = |goal| Change::new(goal, [&current.report, &option.report]);
        option.goal.is_some_and(|goal| change(goal).factor() <= 1.0 - MIN_GAIN)
    };
    if options.iter().any(improves) {
        options.retain(improves);
    } else if let Some(first) = options.first_mut() {
        "recommended".clone_into(&mut first.name);
        options.truncate(1);
    }
    let goals: Vec<Statistic> = goals.iter().map(|(_, goal)| *goal).collect();
    Ok(Some(TuneResult {
        options,
        current,
        nearest: nearest.map(|trial| choice(trial, "closest", goals.first().copied())),
        candidates: search.candidates(&goals),
        rejected: search.rejected,
        knobs: search.trials.knobs_with_current_values(),
        tried: search.trials.all.iter().filter(|trial| !trial.runs[0].is_empty()).count(),
        ended: search.ended,
        runs: search.trials.run_counts.iter().sum(),
        search_runs: search.trials.run_counts[0],
        goals,
        folder: output,
    }))
}

fn validate(request: &TuneRequest) -> Result<(), Error> {
    let refused = |text: String| Err(Error::Usage(text));
    if request.goals.len() > MAX_GOALS {
        return refused(format!("too many goals; use at most {MAX_GOALS}"));
    }
    if request.knobs.is_empty() {
        return refused("nothing to tune; name a setting, such as --vary gossip_interval".into());
    }
    for (i, Knob { path, values }) in request.knobs.iter().enumerate() {
        if request.knobs[..i].iter().any(|knob| knob.has_same_key(&request.knobs[i])) {
            return refused(format!("{path} is varied twice; specify a single range"));
        }
        if matches!(path.as_str(), "seed" | "seeds" | "duration") || path.starts_with("thresholds")
        {
            return refused(format!("cannot tune {path}: it is not a cluster setting"));
        }
        // Both ends of the range must make a valid scenario.
        for value in values.first().into_iter().chain(values.last()) {
            request.base.clone().with_settings(&[(path.clone(), value.clone())]).check()?;
        }
    }
    Ok(())
}

/// Returns the name and metric of each option. Fails if a threshold or goal has no data in the
/// report of the current settings.
fn goals(request: &TuneRequest, current: &Report) -> Result<Vec<(String, Statistic)>, Error> {
    for verdict in &current.thresholds {
        if let Some(why) = current.metric(&verdict.metric).why_no_data() {
            let (metric, expression) = (&verdict.metric, &verdict.expression);
            let text = format!("no data for {metric}, so `{expression}` cannot pass: {why}");
            return Err(Error::Usage(text));
        }
    }
    if let Some(goal) = request.goals.iter().find(|goal| goal.value(current).is_none()) {
        return Err(Error::Usage(format!(
            "the scenario produces no data for the goal {goal}; add a timeline event to measure, \
             or choose another goal"
        )));
    }
    Ok(match request.goals[..] {
        [] => {
            let standard = STANDARD_GOALS.iter().filter_map(|(name, metrics)| {
                let mut statistics = metrics.iter().copied().map(Statistic::default_for);
                let statistic =
                    statistics.find(|statistic| statistic.value(current) > Some(0.0))?;
                Some(((*name).to_owned(), statistic))
            });
            standard.collect()
        }
        [goal] => vec![("recommended".to_owned(), goal)],
        ref goals => {
            goals.iter().zip(1..).map(|(goal, n)| (format!("option {n}"), *goal)).collect()
        }
    })
}

/// Locks a directory for a search. It may already contain runs of the same scenario.
fn claim(
    folder: &Path,
    request: &TuneRequest,
    checked: &CheckedScenario,
) -> Result<OutputFolder, Error> {
    let output = OutputFolder::claim(folder, TUNE_FOLDER)?;
    let knobs = request.knobs.iter().map(|k| json!({"key": k.path, "values": k.values}));
    // Everything that identifies a search, which excludes its budget.
    let description = json!({
        "schema": "wavetank.tune/1",
        "version": VERSION,
        "scenario": checked.hash,
        "seed": checked.plan.seed,
        "seeds": request.seeds,
        "knobs": knobs.collect::<Vec<Value>>(),
        "goals": request.goals.iter().map(ToString::to_string).collect::<Vec<String>>(),
    });
    match std::fs::read_to_string(folder.join(TUNE_FOLDER.marker)) {
        Ok(text) if serde_json::from_str::<Value>(&text).ok().as_ref() != Some(&description) => {
            return Err(Error::Usage(format!(
                "{} contains a different tuning session (the scenario, varied settings, goals, \
                 seeds or version differ); choose a new directory with --out",
                folder.display()
            )));
        }
        Ok(_) => {}
        Err(_) => output.put(TUNE_FOLDER.marker, format!("{description:#}\n").as_bytes())?,
    }
    Ok(output)
}
