//! Runs several settings under the standard conditions, with the same seeds.
//!
//! Each condition starts with as many seeds as a fixed amount of simulated work pays for. It gets
//! more while a large regression is unclear. Work is counted in effects (`Outcome::effects`), so
//! the result does not depend on the machine.

use std::{collections::BTreeMap, rc::Rc};

use wavetank_reports::{
    Report, Statistic,
    conditions::{self as guard, ConditionResults, Row},
    report::{OrderedMap, Run},
    scorecard::{self, LARGE},
};
use wavetank_scenarios::CheckedScenario;
use wavetank_sim_core::{
    metrics::{self, Metric},
    outcome::MetricKind,
    threshold::{Aggregate, Threshold},
};

pub use wavetank_reports::conditions::{Effect, Finding, Grade, Guard, Results, Status};
pub use wavetank_scenarios::conditions::{Condition, names};

use crate::{
    compare::{preset_settings, settings},
    run::Options,
    scenario::{Error, Scenario, scenario_info},
    study::{Job, Store, run_all_or_abort},
};

/// The index of the settings that all others are compared with.
pub(crate) const CURRENT: usize = 0;
/// The default of [`Guard::limit`].
pub const MAX_REGRESSION: f64 = 2.0;
/// The fewest seeds on which a paired permutation test can be significant.
pub const MIN_SEEDS: usize = 8;
/// The most seeds that a condition starts with.
const MAX_SEEDS: usize = 32;
/// The effects that one set of settings may spend on the first seeds of a condition.
const WORK: u64 = 6_000_000;
/// How many times as many seeds a condition may get while a regression is unclear.
const MAX_EXTENSION: usize = 4;
/// Settings are poor if they are this many times worse than the guard would allow after the
/// defaults. The margin keeps an option that has just passed the guard from being repaired.
const POOR_MARGIN: f64 = 1.25;
/// The metrics that a comparison always shows in its first condition.
const ALWAYS_SHOWN: [&Metric; 3] =
    [&metrics::DETECTION_ALL, &metrics::DISSEMINATION_T100, &metrics::BANDWIDTH_NODE];
/// A search run is aborted once its effects exceed this multiple of the busiest run with the
/// current settings.
const MAX_EFFECTS_FACTOR: u64 = 10;

/// Returns the named conditions, scaled to `current` and long enough for all `others`.
/// [`Condition::SCENARIO`] comes first. Conditions that do not apply to the cluster are skipped.
///
/// # Errors
///
/// Returns an error if none of them applies.
pub fn select(
    wanted: &[&str],
    current: &CheckedScenario,
    others: &[CheckedScenario],
) -> Result<Vec<Condition>, Error> {
    let standard = wavetank_scenarios::conditions::standard(current, others);
    let available: Vec<&str> = standard.iter().map(|condition| condition.name).collect();
    let mut all = [vec![Condition::SCENARIO], standard].concat();
    all.retain(|condition| wanted.contains(&condition.name));
    if all.is_empty() {
        let available = available.join(", ");
        return Err(Error::Usage(format!(
            "no such condition applies to this cluster; choose from {available}"
        )));
    }
    Ok(all)
}

impl Scenario {
    /// Replaces the timeline, the duration and the thresholds with those of a condition.
    #[must_use]
    pub fn under(self, condition: &Condition) -> Self {
        self.with_settings(&condition.overrides)
    }
}

/// The input of [`compare`].
#[derive(Clone, Debug)]
pub struct CompareRequest {
    /// The baseline and the alternative.
    pub sides: [Scenario; 2],
    /// The conditions to run them under.
    pub conditions: Vec<Condition>,
    /// The first seed.
    pub first_seed: u64,
    /// The number of seeds, or `None` to choose it for each condition.
    pub seeds: Option<usize>,
    /// The metrics to show in addition to those that change.
    pub statistics: Vec<Statistic>,
    /// Other metrics that the returned reports must have.
    pub checks: Vec<&'static Metric>,
    /// The largest factor by which a metric may get worse.
    pub max_regression: f64,
}

/// The result of [`compare`].
#[derive(Clone, Debug)]
pub struct Compared {
    /// The effects of B.
    pub results: Results,
    /// The reports of A and B in each condition.
    pub reports: Vec<[Report; 2]>,
}

/// Compares two scenarios under each condition. Returns `None` after an interrupt. `progress`
/// receives the index of each condition as it starts.
///
/// If B changes settings that are far worse in A than their defaults, it may cost what those
/// defaults cost. That never excuses a problem.
///
/// # Errors
///
/// Returns an error if a scenario is invalid or a run fails.
pub fn compare(
    request: &CompareRequest,
    options: Options<'_>,
    progress: &dyn Fn(usize),
) -> Result<Option<Compared>, Error> {
    let always = ALWAYS_SHOWN.map(Statistic::default_for);
    let always = always.into_iter().filter(|statistic| !request.statistics.contains(statistic));
    let first: Vec<Statistic> = request.statistics.iter().copied().chain(always).collect();
    let wanted = first.iter().map(|statistic| statistic.metric).chain(request.checks.clone());
    let mut matrix =
        Matrix::new(request.conditions.clone(), wanted, [request.first_seed; 2], options, None);
    matrix.fixed_seeds = request.seeds;
    let [_, other] = request.sides.clone().map(|side| matrix.add(side));
    let guard = Guard { limit: request.max_regression, exempt: &[] };
    let grade_all = |matrix: &mut Matrix<'_>, excuse| {
        let mut compared = Compared { results: Results::default(), reports: Vec::new() };
        for condition in 0..request.conditions.len() {
            progress(condition);
            let wanted = if condition == 0 { &first } else { &request.statistics };
            let rule = Rule { guard, wanted, excuse };
            matrix.settle(other, condition, rule)?;
            let found = matrix.results(condition, &[(other, rule)], wanted)?;
            let report = |side| (*matrix.report(side, condition, Seeds::Fresh, found.runs)).clone();
            compared.reports.push([CURRENT, other].map(report));
            compared.results.conditions.push(found);
        }
        Ok(compared)
    };
    let restored = restored(&request.sides)?;
    let compared = grade_all(&mut matrix, None).and_then(|compared| {
        let fails = compared.results.status(0) == Status::Failed;
        let Some(defaults) = restored.filter(|_| fails).map(|it| matrix.add(it)) else {
            return Ok(compared);
        };
        if !matrix.is_poor(CURRENT, defaults, guard.limit)? {
            return Ok(compared);
        }
        grade_all(&mut matrix, Some(Excuse { defaults, covers_problems: false }))
    });
    Halt::allow_stop(compared)
}

/// Returns A with the default of each gossip setting that B changes, unless that is the same as A.
fn restored([a, b]: &[Scenario; 2]) -> Result<Option<Scenario>, Error> {
    let (of_a, of_b) = (a.check()?, b.check()?);
    let changed = settings(&of_a, &of_b);
    let mut defaults = preset_settings(Some(of_a.preset.name.to_owned()));
    defaults.retain(|(key, default)| {
        let differs = changed.iter().any(|s| s.key == *key && s.a.as_ref() != Some(default));
        differs && key.starts_with("cluster.config.")
    });
    let restored = a.clone().with_settings(&defaults);
    Ok((!defaults.is_empty() && restored.check().is_ok()).then_some(restored))
}

/// The two sets of seeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Seeds {
    /// The seeds on which a search compares candidates.
    Search,
    /// The seeds for the reported results.
    Fresh,
}

/// The reason why the runs cannot continue.
pub(crate) enum Halt {
    /// The user interrupted them.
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

/// How a variant is graded in a condition.
#[derive(Clone, Copy)]
pub(crate) struct Rule<'a> {
    pub guard: Guard<'a>,
    /// The metrics to compare in addition to the scorecard.
    pub wanted: &'a [Statistic],
    /// The exception for a variant that repairs poor settings.
    pub excuse: Option<Excuse>,
}

/// Accepts a regression that leaves a metric about as good as with the product's defaults.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Excuse {
    /// The variant with the defaults.
    pub defaults: usize,
    /// Whether this applies to problems in the standard conditions. It never does in the user's
    /// scenario.
    pub covers_problems: bool,
}

/// One variant under one condition.
#[derive(Default)]
struct Cell {
    checked: Option<CheckedScenario>,
    /// The runs in seed order, indexed by [`Seeds`].
    runs: [Vec<Run>; 2],
    /// The number of fresh seeds on which the variant was graded.
    graded: usize,
}

/// A scenario with its runs under each condition.
struct Variant {
    scenario: Scenario,
    cells: Vec<Cell>,
    /// Whether a search run had far more activity than those of the current settings.
    is_aborted: bool,
}

/// Variants by conditions. No variant runs twice with the same condition and seed.
pub(crate) struct Matrix<'a> {
    pub conditions: Vec<Condition>,
    /// The thresholds of each condition.
    pub thresholds: Vec<Vec<Threshold>>,
    /// The number of runs so far, including stored ones, indexed by [`Seeds`].
    pub run_counts: [usize; 2],
    /// The number of fresh seeds in every condition, or `None` to choose them by their cost.
    fixed_seeds: Option<usize>,
    variants: Vec<Variant>,
    /// Reports by variant, condition, set of seeds and number of runs.
    reports: BTreeMap<(usize, usize, Seeds, usize), Rc<Report>>,
    /// The names of the metrics that runs keep.
    metrics: Vec<&'static str>,
    /// The first seed of each set.
    first_seeds: [u64; 2],
    options: Options<'a>,
    store: Option<&'a Store>,
}

impl<'a> Matrix<'a> {
    /// Creates a matrix without variants. Its runs keep the scorecard and the `wanted` metrics.
    pub fn new(
        conditions: Vec<Condition>,
        wanted: impl Iterator<Item = &'static Metric>,
        first_seeds: [u64; 2],
        options: Options<'a>,
        store: Option<&'a Store>,
    ) -> Self {
        let with_parts = |metric: &'static Metric| {
            metric.whole().into_iter().flatten().map(|part| part.name).chain([metric.name])
        };
        Self {
            thresholds: vec![Vec::new(); conditions.len()],
            conditions,
            run_counts: [0; 2],
            fixed_seeds: None,
            variants: Vec::new(),
            reports: BTreeMap::new(),
            metrics: scorecard::inputs()
                .chain(wanted)
                .chain([guard::ELECTIONS.metric])
                .flat_map(with_parts)
                .collect(),
            first_seeds,
            options,
            store,
        }
    }

    /// Adds a variant and returns its index. The first one is [`CURRENT`].
    pub fn add(&mut self, scenario: Scenario) -> usize {
        let cells = self.conditions.iter().map(|_| Cell::default()).collect();
        self.variants.push(Variant { scenario, cells, is_aborted: false });
        self.variants.len() - 1
    }

    /// Makes the reports of a condition evaluate a threshold.
    pub fn add_threshold(&mut self, threshold: Threshold, condition: usize) {
        self.thresholds[condition].push(threshold);
        self.reports.clear();
    }

    /// Returns the conditions that have thresholds.
    pub fn limited_conditions(&self) -> Vec<usize> {
        (0..self.conditions.len()).filter(|&c| !self.thresholds[c].is_empty()).collect()
    }

    /// Runs each variant until it has `count` runs in each condition, unless it is aborted.
    pub fn run(
        &mut self,
        variants: &[usize],
        conditions: &[usize],
        seeds: Seeds,
        count: usize,
    ) -> Result<(), Halt> {
        let places = variants.iter().flat_map(|&v| conditions.iter().map(move |&c| (v, c)));
        let mut places: Vec<(usize, usize)> = places.collect();
        places.retain(|&(variant, _)| !(self.is_aborted(variant) && seeds == Seeds::Search));
        places.sort_unstable();
        places.dedup();
        for &(variant, condition) in &places {
            let Variant { scenario, cells, .. } = &mut self.variants[variant];
            if cells[condition].checked.is_none() {
                let checked = scenario.clone().under(&self.conditions[condition]).check();
                cells[condition].checked = Some(checked.map_err(|all| Halt::Failed(all.into()))?);
            }
        }
        let missing = |&(v, c): &(usize, usize)| {
            (self.runs(v, c, seeds).len()..count).map(move |nth| (v, c, nth))
        };
        let wanted: Vec<(usize, usize, usize)> = places.iter().flat_map(missing).collect();
        let job = |&(variant, condition, nth): &(usize, usize, usize)| {
            let checked = self.variants[variant].cells[condition].checked.as_ref()?;
            let seed = self.first_seeds[seeds as usize].wrapping_add(nth as u64);
            Some(Job::new(&checked.plan, &checked.hash, seed))
        };
        let jobs: Vec<Job<'_>> = wanted.iter().filter_map(job).collect();
        let limit = |&(variant, condition, _): &(usize, usize, usize)| {
            let usual = self.runs(CURRENT, condition, Seeds::Search);
            let is_known = !usual.is_empty() && usual.iter().all(|run| !run.ended_early());
            let most = usual.iter().map(|run| run.effects).max().unwrap_or(0);
            let is_limited = is_known && seeds == Seeds::Search && variant != CURRENT;
            if is_limited { MAX_EFFECTS_FACTOR * most } else { u64::MAX }
        };
        let limits: Vec<u64> = wanted.iter().map(limit).collect();
        let abort = |job: usize, effects| effects > limits[job];
        let done = run_all_or_abort(&jobs, self.options, self.store, &abort, &mut Vec::new());
        let done = done.map_err(Halt::Failed)?;
        if done.len() < jobs.len() {
            return Err(Halt::Stopped);
        }
        self.run_counts[seeds as usize] += done.len();
        for (job, run) in done {
            let (variant, condition, _) = wanted[job];
            let variant = &mut self.variants[variant];
            variant.is_aborted |= run.is_none();
            let runs = &mut variant.cells[condition].runs[seeds as usize];
            let ignored = self.conditions[condition].ignored;
            let is_kept =
                |name: &str| self.metrics.contains(&name) && ignored.iter().all(|m| m.name != name);
            runs.extend(run.map(|run| keep_metrics(run, is_kept)));
        }
        Ok(())
    }

    /// Returns the number of fresh seeds that a condition starts with.
    pub fn first_count(&mut self, condition: usize) -> Result<usize, Halt> {
        if let Some(count) = self.fixed_seeds {
            return Ok(count);
        }
        self.run(&[CURRENT], &[condition], Seeds::Fresh, MIN_SEEDS)?;
        let runs = &self.runs(CURRENT, condition, Seeds::Fresh)[..MIN_SEEDS];
        let effects = runs.iter().map(|run| run.effects).sum::<u64>() / MIN_SEEDS as u64;
        let count =
            ((WORK / effects.max(1)) as usize).clamp(MIN_SEEDS, MAX_SEEDS).next_multiple_of(2);
        let own = self.variants[CURRENT].cells[condition].checked.as_ref();
        let own = own.filter(|_| self.conditions[condition] == Condition::SCENARIO);
        Ok(count.max(own.map_or(0, |checked| checked.plan.seeds as usize)))
    }

    /// Returns whether a variant is far worse than the one with the defaults: in a problem, in a
    /// median time, or in a tail without stress.
    pub fn is_poor(&mut self, variant: usize, defaults: usize, limit: f64) -> Result<bool, Halt> {
        let guard = Guard { limit: POOR_MARGIN * limit, exempt: &[] };
        for condition in 0..self.conditions.len() {
            let count = self.first_count(condition)?;
            self.run(&[defaults, variant], &[condition], Seeds::Fresh, count)?;
            let [a, b] =
                [defaults, variant].map(|v| self.report(v, condition, Seeds::Fresh, count));
            let is_calm = self.conditions[condition].name == "normal";
            let mut statistics = guard::statistics(&[&a, &b], &[]);
            statistics.retain(|Statistic { metric, aggregate }| {
                let is_time = metric.kind == MetricKind::Trend && *metric != &metrics::CONVERGENCE;
                metric.is_problem() || is_time && (is_calm || *aggregate == Aggregate::Median)
            });
            if Effect::all(&statistics, [&a, &b], guard).iter().any(|effect| effect.is_decisive) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Grades a variant in a condition, on as many seeds as before or else on the first ones.
    pub fn grade(
        &mut self,
        variant: usize,
        condition: usize,
        rule: Rule<'_>,
    ) -> Result<Vec<Effect>, Halt> {
        let count = self.first_count(condition)?;
        let graded = &mut self.variants[variant].cells[condition].graded;
        *graded = count.max(*graded);
        let results = self.results(condition, &[(variant, rule)], &[])?;
        Ok(results.rows.iter().map(|row| row.effects[0]).collect())
    }

    /// Grades a variant in a condition, and doubles the seeds until no large regression is in
    /// doubt.
    pub fn settle(
        &mut self,
        variant: usize,
        condition: usize,
        rule: Rule<'_>,
    ) -> Result<Vec<Effect>, Halt> {
        let first = self.first_count(condition)?;
        // An expensive condition is only doubled.
        let most =
            self.fixed_seeds.unwrap_or(first * if first > MIN_SEEDS { MAX_EXTENSION } else { 2 });
        loop {
            let effects = self.grade(variant, condition, rule)?;
            let is_open = effects.iter().any(|effect| effect.grade >= Grade::Unclear)
                && !effects.iter().any(|effect| effect.is_decisive);
            let graded = &mut self.variants[variant].cells[condition].graded;
            if !is_open || *graded >= most {
                return Ok(effects);
            }
            *graded *= 2;
        }
    }

    /// Compares variants with the current settings in one condition. All of them get the most seeds
    /// on which any was graded. The rows of the `pinned` metrics are always shown.
    pub fn results(
        &mut self,
        condition: usize,
        variants: &[(usize, Rule<'_>)],
        pinned: &[Statistic],
    ) -> Result<ConditionResults, Halt> {
        let graded = variants.iter().map(|(v, _)| self.variants[*v].cells[condition].graded);
        let count = graded.max().unwrap_or(0).max(self.first_count(condition)?);
        self.results_on(condition, variants, pinned, (Seeds::Fresh, count))
    }

    /// Like [`Self::results`], on the given seeds.
    pub fn results_on(
        &mut self,
        condition: usize,
        variants: &[(usize, Rule<'_>)],
        pinned: &[Statistic],
        (seeds, count): (Seeds, usize),
    ) -> Result<ConditionResults, Halt> {
        let all: Vec<usize> = [CURRENT].into_iter().chain(variants.iter().map(|v| v.0)).collect();
        self.run(&all, &[condition], seeds, count)?;
        let reports: Vec<_> =
            all.iter().map(|&v| self.report(v, condition, seeds, count)).collect();
        let reports: Vec<&Report> = reports.iter().map(|report| &**report).collect();
        let mut wanted = pinned.to_vec();
        for statistic in variants.iter().flat_map(|(_, rule)| rule.wanted) {
            wanted.extend(Some(statistic).filter(|statistic| !wanted.contains(statistic)));
        }
        let statistics = guard::statistics(&reports, &wanted);
        let row = |&statistic: &Statistic| Row {
            statistic,
            baseline: statistic.value(reports[0]),
            effects: Vec::new(),
            is_pinned: pinned.contains(&statistic),
        };
        let mut rows: Vec<Row> = statistics.iter().map(row).collect();
        for ((_, rule), report) in variants.iter().zip(&reports[1..]) {
            let effects = Effect::all(&statistics, [reports[0], report], rule.guard);
            for (row, mut effect) in rows.iter_mut().zip(effects) {
                let is_own = self.conditions[condition] == Condition::SCENARIO;
                if let Some(Excuse { defaults, covers_problems }) = rule.excuse
                    && effect.grade >= Grade::Unclear
                    && (covers_problems && !is_own || !row.statistic.metric.is_problem())
                {
                    self.run(&[defaults], &[condition], seeds, count)?;
                    let defaults = self.report(defaults, condition, seeds, count);
                    let guard = Guard { limit: LARGE, exempt: &[] };
                    let beyond = Effect::all(&[row.statistic], [&defaults, report], guard)[0];
                    if beyond.grade < Grade::Unclear {
                        let is_clear = effect.grade == Grade::Excessive;
                        effect.grade =
                            if is_clear { Grade::Excused } else { Grade::PossiblyExcused };
                        effect.is_decisive = false;
                    }
                }
                row.effects.push(effect);
            }
        }
        let Condition { name, label, phrase, .. } = self.conditions[condition];
        Ok(ConditionResults { name, label, phrase, runs: count, rows })
    }

    /// Returns the report of a variant's first `count` runs in a condition, which must have run.
    pub fn report(
        &mut self,
        variant: usize,
        condition: usize,
        seeds: Seeds,
        count: usize,
    ) -> Rc<Report> {
        let Cell { checked, runs, .. } = &self.variants[variant].cells[condition];
        let runs = &runs[seeds as usize];
        let runs = &runs[..count.min(runs.len())];
        let thresholds = &self.thresholds[condition];
        let info = || checked.as_ref().map(scenario_info).unwrap_or_default();
        let build = || Rc::new(Report::from_runs(info(), runs.to_vec(), thresholds));
        Rc::clone(self.reports.entry((variant, condition, seeds, runs.len())).or_insert_with(build))
    }

    /// Returns a variant's runs in a condition, in seed order.
    pub fn runs(&self, variant: usize, condition: usize, seeds: Seeds) -> &[Run] {
        &self.variants[variant].cells[condition].runs[seeds as usize]
    }

    /// Returns whether a search run of a variant had far more activity than the current settings.
    pub fn is_aborted(&self, variant: usize) -> bool {
        self.variants[variant].is_aborted
    }
}

/// Removes all other metrics from a run, because a search can keep thousands of runs.
fn keep_metrics(mut run: Run, is_kept: impl Fn(&str) -> bool) -> Run {
    run.metrics.retain(|name, _| is_kept(name));
    run.levels.retain(|name, _| is_kept(name));
    run.origins = OrderedMap::default();
    run
}
