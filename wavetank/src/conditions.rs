//! Runs several settings under the standard conditions, with the same seeds.
//!
//! Each condition starts with as many seeds as a fixed amount of simulated work pays for. It gets
//! more while a large regression is unclear. Work is counted in effects (`Outcome::effects`), so the
//! result does not depend on the machine.

use std::{collections::BTreeMap, rc::Rc};

use wavetank_reports::{
    Report, Statistic,
    conditions::{self as guard, ConditionResults, Row},
    report::{OrderedMap, Run},
    scorecard::{self, LARGE},
};
use wavetank_scenarios::CheckedScenario;
use wavetank_sim_core::{metrics::Metric, threshold::Threshold};

pub use wavetank_reports::conditions::{Effect, Finding, Grade, Guard, Results};
pub use wavetank_scenarios::conditions::{Condition, names};

use crate::{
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
/// A search run is aborted once its effects exceed this multiple of the busiest run with the current
/// settings.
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

/// Compares two scenarios under each condition. Returns the results and each condition's two reports,
/// or `None` after an interrupt. `progress` receives each condition as it starts.
///
/// # Errors
///
/// Returns an error if a scenario is invalid or a run fails.
pub fn compare(
    request: &CompareRequest,
    options: Options<'_>,
    progress: &dyn Fn(usize),
) -> Result<Option<(Results, Vec<[Report; 2]>)>, Error> {
    let wanted = request.statistics.iter().map(|statistic| statistic.metric);
    let wanted = wanted.chain(request.checks.iter().copied());
    let seeds = [request.first_seed; 2];
    let mut matrix = Matrix::new(request.conditions.clone(), wanted, seeds, options, None);
    matrix.fixed_seeds = request.seeds;
    let [_, other] = request.sides.clone().map(|side| matrix.add(side));
    let guard = Guard { limit: request.max_regression, exempt: &[] };
    let rule = Rule { guard, wanted: &request.statistics, defaults: None };
    let (mut results, mut reports) = (Results::default(), Vec::new());
    for condition in 0..request.conditions.len() {
        progress(condition);
        if Halt::allow_stop(matrix.settle(other, condition, rule))?.is_none() {
            return Ok(None);
        }
        let found = Halt::allow_stop(matrix.results(condition, &[(other, rule)], rule.wanted))?;
        let Some(found) = found else { return Ok(None) };
        let report = |side| (*matrix.report(side, condition, Seeds::Fresh, found.runs)).clone();
        reports.push([CURRENT, other].map(report));
        results.conditions.push(found);
    }
    Ok(Some((results, reports)))
}

/// The two sets of seeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Seeds {
    /// The seeds on which a search compares candidates.
    Search,
    /// The seeds on which all results rest.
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
    /// The variant with the product's defaults, if doing no worse than it excuses a regression.
    pub defaults: Option<usize>,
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
    /// The thresholds, and the condition whose reports have them.
    pub thresholds: (Vec<Threshold>, usize),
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
            conditions,
            thresholds: (Vec::new(), 0),
            run_counts: [0; 2],
            fixed_seeds: None,
            variants: Vec::new(),
            reports: BTreeMap::new(),
            metrics: scorecard::inputs().chain(wanted).flat_map(with_parts).collect(),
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

    /// Makes the reports of one condition evaluate thresholds.
    pub fn set_thresholds(&mut self, thresholds: Vec<Threshold>, condition: usize) {
        self.thresholds = (thresholds, condition);
        self.reports.clear();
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
            runs.extend(run.map(|run| keep_metrics(run, &self.metrics)));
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
        Ok(((WORK / effects.max(1)) as usize).clamp(MIN_SEEDS, MAX_SEEDS).next_multiple_of(2))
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

    /// Grades a variant in a condition, and doubles the seeds while a regression is unclear.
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
            let worst = effects.iter().map(|effect| effect.grade).max();
            let graded = &mut self.variants[variant].cells[condition].graded;
            if worst != Some(Grade::Unclear) || *graded >= most {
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
                if let Some(defaults) = rule.defaults
                    && self.can_be_excused(&effect, condition)
                {
                    self.run(&[defaults], &[condition], seeds, count)?;
                    let defaults = self.report(defaults, condition, seeds, count);
                    let guard = Guard { limit: LARGE, exempt: &[] };
                    let beyond = Effect::all(&[row.statistic], [&defaults, report], guard)[0];
                    if beyond.grade < Grade::Unclear {
                        let is_clear = effect.grade == Grade::Excessive;
                        effect.grade = if is_clear { Grade::Excused } else { Grade::Same };
                    }
                }
                row.effects.push(effect);
            }
        }
        let Condition { name, label, phrase, .. } = self.conditions[condition];
        Ok(ConditionResults { name, label, phrase, runs: count, rows })
    }

    /// Returns whether an effect fails the guard, and the product's defaults could excuse it. They
    /// never excuse a problem in the user's own scenario.
    fn can_be_excused(&self, effect: &Effect, condition: usize) -> bool {
        let is_own = self.conditions[condition] == Condition::SCENARIO;
        effect.grade >= Grade::Unclear && !(is_own && effect.change.statistic.metric.is_problem())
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
        let thresholds = if condition == self.thresholds.1 { &self.thresholds.0[..] } else { &[] };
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
fn keep_metrics(mut run: Run, names: &[&str]) -> Run {
    run.metrics.retain(|name, _| names.contains(&name.as_str()));
    run.levels.retain(|name, _| names.contains(&name.as_str()));
    run.origins = OrderedMap::default();
    run
}
