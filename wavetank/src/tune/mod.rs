//! Searches for settings that improve a goal, pass all thresholds and harm nothing else by much.
//!
//! For each goal, a pattern search starts from the current settings and uses the cheap conditions
//! (`search.rs`). Its finalists then run under all conditions, on seeds that the search did not use
//! (`confirm.rs`). Every scorecard metric is *guarded*: see [`TuneRequest::max_regression`].
//!
//! The result is determined by the request. Stored runs are reused, so an interrupted search
//! resumes where it stopped.

mod choices;
mod confirm;
mod evaluation;
mod knob;
mod search;
mod trials;

use std::{path::Path, rc::Rc};

use serde_json::{Value, json};
use wavetank_reports::{Report, Statistic, scorecard::Change};
use wavetank_scenarios::CheckedScenario;
use wavetank_sim_core::{
    metrics::{self, Metric},
    outcome::MetricKind,
    threshold::{Aggregate, Threshold},
};

pub use evaluation::{Evaluation, EventRate, ThresholdResult};
pub use knob::{knobs_for, knobs_of};

pub use crate::{conditions::Status, study::Knob};
use crate::{
    conditions::{self, CURRENT, Condition, Halt, MAX_REGRESSION, Matrix, Results, Seeds},
    output_folder::{FolderKind, OutputFolder},
    run::Options,
    scenario::{Error, Scenario},
    study::{Store, VERSION},
};
use choices::Column;
use confirm::Rules;
use evaluation::forbids_events;
use search::Search;
use trials::Trials;

/// The default of [`TuneRequest::max_event_rate`].
pub const MAX_EVENT_RATE: f64 = 1e-4;
/// The value of [`TuneRequest::max_proof_runs`] for searches without `--fp-rate`.
pub const MAX_PROOF_RUNS: usize = 3000;
/// Minimum number of seeds for a search.
pub const MIN_SEEDS: usize = 4;
/// Maximum number of goals, and therefore of options.
pub const MAX_GOALS: usize = 3;
/// The smallest improvement of a goal, as a fraction, that is worth a change.
pub const MIN_GAIN: f64 = 0.05;
/// Offset from the first search seed to the first fresh seed.
pub const FRESH_SEED_OFFSET: u64 = 1_000_000_000;

/// The options that a search without goals looks for: the name, the metrics, and parts of the names
/// of settings that hardly affect them. Each option uses the first of its metrics that is above
/// zero with the current settings, in the first condition that has one.
const STANDARD_GOALS: [(&str, &[&Metric], &[&str]); MAX_GOALS] = [
    (
        "faster",
        &[
            &metrics::SILENCES_T100,
            &metrics::RING_T100,
            &metrics::BROADCAST_T100,
            &metrics::DISSEMINATION_T100,
            &metrics::EVENT_T100,
        ],
        &["probe_", "suspicion_", "indirect_checks"],
    ),
    (
        "cheaper",
        &[&metrics::BANDWIDTH_NODE],
        &["gossip_", "probe_timeout", "suspicion_max", "indirect_checks"],
    ),
    (
        "tolerant",
        &[&metrics::FALSE_POSITIVES],
        &["gossip_", "retransmit_mult", "push_pull_interval", "probe_timeout", "indirect_checks"],
    ),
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
    /// The names of the conditions to test. `scenario` is the timeline of `base`.
    pub conditions: Vec<&'static str>,
    /// Number of seeds on which candidates are compared.
    pub seeds: usize,
    /// Maximum number of search runs. Confirming a candidate may take as many again.
    pub budget: usize,
    /// The largest factor by which an option may worsen a scorecard metric in any condition. A
    /// threshold replaces this limit for its metric, in the condition in which it is evaluated.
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
            conditions: [Condition::SCENARIO.name].into_iter().chain(conditions::names()).collect(),
            seeds: 8,
            budget: 3000,
            max_regression: MAX_REGRESSION,
            max_event_rate: MAX_EVENT_RATE,
            max_proof_runs: Some(MAX_PROOF_RUNS),
        }
    }

    /// Returns the conditions, scaled to the current settings and long enough for each knob's
    /// range.
    ///
    /// # Errors
    ///
    /// Returns an error if the request is invalid.
    pub fn scaled_conditions(&self) -> Result<Vec<Condition>, Error> {
        let current = self.base.check()?;
        conditions::select(&self.conditions, &current, &validate(self)?)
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

/// A metric to optimize.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Goal {
    /// The name of its option, such as `faster`.
    pub name: String,
    /// The metric.
    pub statistic: Statistic,
    /// The index of the condition in which it is measured.
    pub condition: usize,
    /// Parts of the names of settings that the search leaves alone.
    ignored: &'static [&'static str],
}

/// Settings and their results.
#[derive(Clone, Debug)]
pub struct Choice {
    /// The column heading, such as `current` or `faster`.
    pub name: String,
    /// The goal of these settings, or `None` for the current settings and for a repair.
    pub goal: Option<Goal>,
    /// The change of the goal from the current settings.
    pub gain: Option<Change>,
    /// The keys and values that differ from the current settings.
    pub changes: Vec<(String, String)>,
    /// The runs in the first condition. All choices have the same seeds, which are fresh unless the
    /// search was interrupted.
    pub report: Report,
    /// The thresholds, evaluated on all fresh seeds of these settings.
    pub evaluation: Evaluation,
    /// The verdict of the fresh seeds.
    pub status: Status,
}

/// Settings that were compared on all search seeds.
#[derive(Clone, Debug)]
pub struct Candidate {
    /// The keys and values that differ from the current settings.
    pub changes: Vec<(String, String)>,
    /// The value of each goal, or `None` if it was not measured.
    pub values: Vec<Option<f64>>,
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
    pub goals: Vec<Goal>,
    /// The current settings.
    pub current: Choice,
    /// The alternatives. First come a repair and up to one option per goal, which passes the guard
    /// and improves the goal by at least [`MIN_GAIN`], unless the current settings fail a
    /// threshold. The others have [`Status::Failed`]: they gain much more but fail the guard, or
    /// they come closest to passing.
    pub options: Vec<Choice>,
    /// The effects of each of the `options` in each condition.
    pub results: Results,
    /// The settings that were compared on all search seeds.
    pub candidates: Vec<Candidate>,
    /// The varied keys, each with its current value and all values that were allowed.
    pub knobs: Vec<(Knob, String)>,
    /// The reason against each key and value of the knobs that have only a few values. It does not
    /// apply to the values of the `options`.
    pub objections: Vec<((String, String), String)>,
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
    /// Returns the options that pass the guard and the thresholds.
    pub fn recommended(&self) -> impl Iterator<Item = &Choice> {
        self.options.iter().filter(|option| option.status != Status::Failed)
    }

    /// Returns the first recommended option, or the current settings if there is none and they
    /// pass.
    pub fn answer(&self) -> Option<&Choice> {
        let passes = self.current.status != Status::Failed && self.ended != EndReason::Stopped;
        self.recommended().next().or(passes.then_some(&self.current))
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
    if request.knobs.is_empty() {
        let text = "nothing to tune; name a setting, such as --vary gossip_interval";
        return Err(Error::Usage(text.to_owned()));
    }
    let (checked, conditions) = (request.base.check()?, request.scaled_conditions()?);
    let output = folder.map(|folder| claim(folder, request, &checked)).transpose()?;
    let store = folder.map(Store::new);
    let thresholds = checked.thresholds.clone();
    let goals = request.goals.iter().map(|goal| goal.metric);
    let wanted = goals.chain(thresholds.iter().map(|threshold| threshold.metric));
    let seeds = [0, FRESH_SEED_OFFSET].map(|offset| checked.plan.seed.wrapping_add(offset));
    let matrix = Matrix::new(conditions, wanted, seeds, options, store.as_ref());
    let mut trials = Trials::new(request, checked, matrix);
    let prepared = Halt::allow_stop(prepare(request, &mut trials.matrix, &thresholds))?;
    let Some((rules, max_event_rate)) = prepared else { return Ok(None) };
    let mut search = Search::new(trials, rules, max_event_rate, out_of_time, progress);
    let mut find_all = || {
        let columns = search.find_columns()?;
        Ok((search.results(&columns)?, columns))
    };
    let (results, columns) = if let Some(finished) = Halt::allow_stop(find_all())? {
        finished
    } else {
        search.ended = EndReason::Stopped;
        let columns = Column::so_far(&search);
        let Some(results) = Halt::allow_stop(search.results(&columns))? else { return Ok(None) };
        (results, columns)
    };
    let [search_runs, fresh_runs] = search.trials.matrix.run_counts;
    Ok(Some(TuneResult {
        options: search.options(&columns, &results),
        current: search.choice(CURRENT, &results),
        results,
        candidates: search.candidates(),
        objections: search.objections(),
        knobs: search.trials.knobs_with_current_values(),
        tried: search.trials.all.len(),
        ended: search.ended,
        runs: search_runs + fresh_runs,
        search_runs,
        goals: search.rules.goals,
        folder: output,
    }))
}

/// Checks a request, and returns the scenario at both ends of each knob's range.
fn validate(request: &TuneRequest) -> Result<Vec<CheckedScenario>, Error> {
    let mut ends = Vec::new();
    let refused = |text: String| Err(Error::Usage(text));
    if request.goals.len() > MAX_GOALS {
        return refused(format!("too many goals; use at most {MAX_GOALS}"));
    }
    for (i, Knob { path, values }) in request.knobs.iter().enumerate() {
        if request.knobs[..i].iter().any(|knob| knob.has_same_key(&request.knobs[i])) {
            return refused(format!("{path} is varied twice; specify a single range"));
        }
        if matches!(path.as_str(), "seed" | "seeds" | "duration") || path.starts_with("thresholds")
        {
            return refused(format!("cannot tune {path}: it is not a cluster setting"));
        }
        for value in values.first().into_iter().chain(values.last()) {
            ends.push(
                request.base.clone().with_settings(&[(path.clone(), value.clone())]).check()?,
            );
        }
    }
    Ok(ends)
}

/// Runs the current settings to find the condition of the thresholds and of each goal. Returns the
/// rules, and the rate that zero-event thresholds allow.
fn prepare(
    request: &TuneRequest,
    matrix: &mut Matrix<'_>,
    thresholds: &[Threshold],
) -> Result<(Rules, f64), Halt> {
    let refused = |text: String| Halt::Failed(Error::Usage(text));
    let has_scenario = matrix.conditions[0] == Condition::SCENARIO;
    let mut rate = request.max_event_rate;
    for threshold in thresholds {
        // Thresholds belong to the user's scenario, if there is one. A limit on a problem is not
        // meant for a condition that causes the problem on purpose.
        let metric = Some(threshold.metric).filter(|metric| !metric.is_problem());
        let lacking = |report: &Report| report.view(threshold.metric).why_no_data();
        let found =
            find(request, matrix, metric.as_slice(), &|r| has_scenario || lacking(r).is_none())?;
        let condition = found.map_or(0, |(condition, _)| condition);
        let report = matrix.report(CURRENT, condition, Seeds::Search, request.seeds);
        if let Some(why) = lacking(&report) {
            let (name, expression) = (threshold.metric.name, &threshold.expression);
            return Err(refused(format!(
                "no data for {name}, so `{expression}` cannot pass: {why}"
            )));
        }
        if forbids_events(threshold) {
            let own = confirm::event_rate(request, threshold, &report.runs);
            rate = rate.max(own.map_err(Halt::Failed)?);
        }
        matrix.add_threshold(threshold.clone(), condition);
    }
    let mut goals = Vec::new();
    for (name, metrics, ignored) in STANDARD_GOALS.into_iter().filter(|_| request.goals.is_empty())
    {
        let statistic = |report: &Report| {
            let as_count = |s: Statistic| match s.aggregate {
                Aggregate::Rate => Statistic { aggregate: Aggregate::Count, ..s },
                _ => s,
            };
            let mut all = metrics.iter().copied().map(Statistic::default_for).map(as_count);
            all.find(|statistic| can_improve(statistic, report))
        };
        if let Some((condition, report)) =
            find(request, matrix, metrics, &|r| statistic(r).is_some())?
        {
            // In the user's scenario, any setting may be the one that matters.
            let is_own = has_scenario && (condition == 0 || !thresholds.is_empty());
            let ignored = if is_own { &[] } else { ignored };
            let goal = |statistic| Goal { name: name.to_owned(), statistic, condition, ignored };
            goals.extend(statistic(&report).map(goal));
        }
    }
    for (i, &statistic) in request.goals.iter().enumerate() {
        let metric = [statistic.metric];
        let found = match find(request, matrix, &metric, &|report| can_improve(&statistic, report))?
        {
            None => find(request, matrix, &metric, &|report| statistic.value(report).is_some())?,
            found => found,
        };
        let Some((condition, _)) = found else {
            return Err(refused(format!(
                "no condition produces data for the goal {statistic}; add a timeline event to \
                 measure, or choose another goal"
            )));
        };
        let name =
            if request.goals.len() == 1 { "tuned".to_owned() } else { format!("option {}", i + 1) };
        goals.push(Goal { name, statistic, condition, ignored: &[] });
    }
    if goals.is_empty() {
        return Err(refused("nothing to measure; the cluster needs at least two nodes".to_owned()));
    }
    Ok((Rules::new(goals, request.max_regression, &matrix.thresholds), rate))
}

/// Returns the first condition whose report of the current settings meets a test. The user's
/// scenario comes first, and then the conditions that are meant for the metrics.
fn find(
    request: &TuneRequest,
    matrix: &mut Matrix<'_>,
    metrics: &[&Metric],
    test: &dyn Fn(&Report) -> bool,
) -> Result<Option<(usize, Rc<Report>)>, Halt> {
    let mut order: Vec<usize> = (0..matrix.conditions.len()).collect();
    order.sort_by_key(|&i| {
        let condition = &matrix.conditions[i];
        let measures_topic = metrics.iter().any(|metric| condition.topics.contains(&metric.topic));
        (*condition != Condition::SCENARIO, !measures_topic)
    });
    for condition in order {
        matrix.run(&[CURRENT], &[condition], Seeds::Search, request.seeds)?;
        let report = matrix.report(CURRENT, condition, Seeds::Search, request.seeds);
        if test(&report) {
            return Ok(Some((condition, report)));
        }
    }
    Ok(None)
}

/// Returns whether a report has enough of a metric for settings to improve it. A few events are
/// not.
fn can_improve(statistic: &Statistic, report: &Report) -> bool {
    let is_counter = statistic.metric.kind == MetricKind::Counter;
    let is_frequent =
        2 * report.view(statistic.metric).runs_with_events() >= report.runs.len() as u64;
    statistic.value(report) > Some(0.0) && (!is_counter || is_frequent)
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
        "conditions": request.conditions,
        "knobs": knobs.collect::<Vec<Value>>(),
        "goals": request.goals.iter().map(ToString::to_string).collect::<Vec<String>>(),
    });
    match std::fs::read_to_string(folder.join(TUNE_FOLDER.marker)) {
        Ok(text) if serde_json::from_str::<Value>(&text).ok().as_ref() != Some(&description) => {
            return Err(Error::Usage(format!(
                "{} contains a different tuning session (the scenario, varied settings, goals, \
                 conditions, seeds or version differ); choose a new directory with --out",
                folder.display()
            )));
        }
        Ok(_) => {}
        Err(_) => output.put(TUNE_FOLDER.marker, format!("{description:#}\n").as_bytes())?,
    }
    Ok(output)
}
