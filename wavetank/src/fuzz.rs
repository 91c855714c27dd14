//! Property testing without writing Rust: runs a scenario under random fault schedules and shrinks
//! the first failure. `wavetank fuzz` is built on this module, and [`crate::strategies::with_faults`]
//! generates the same cases for a `proptest!` test.

use std::sync::atomic::Ordering;

use proptest::{
    strategy::{Strategy, ValueTree},
    test_runner::{Config, RngAlgorithm, TestRng, TestRunner},
};
use wavetank_reports::{Report, ScenarioInfo, report::ThresholdVerdict};
use wavetank_scenarios::FuzzBounds;
use wavetank_sim_core::{
    metrics,
    outcome::MetricKind,
    threshold::{Aggregate, Threshold},
};

use crate::{
    Error, Options, Scenario,
    strategies::{Faults, Template},
    study::{Job, run_all},
};

/// The number of cases that run in parallel. It does not affect which case fails first.
const BATCH: u64 = 16;
/// The most runs spent on shrinking one schedule.
const MAX_SHRINK_STEPS: usize = 200;
/// The number of new cases that look for the same failure with one fault less.
const SMALLER_CASES: u64 = 48;

/// A fault schedule and the seed of its run.
type Case = (Faults, u32);

/// The input of a fuzzing campaign.
#[derive(Clone, Debug)]
pub struct FuzzRequest {
    /// The scenario, with its thresholds and its `fuzz` section. Its seed determines all cases.
    pub base: Scenario,
    /// The maximum number of cases.
    pub cases: u64,
}

/// Progress of a running campaign.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FuzzProgress {
    /// This many cases have passed.
    Passed(u64),
    /// A case failed, and this many smaller ones have been tried.
    Shrinking(usize),
}

/// A built-in property or a threshold, checked in each case.
#[derive(Clone, Debug)]
pub struct Check {
    /// The property's description, or the threshold as written.
    pub name: String,
    /// The condition that each case must meet.
    pub threshold: Threshold,
    /// The number of passing cases in which the metric had data.
    pub cases: u64,
}

/// A minimal failing case.
#[derive(Clone, Debug)]
pub struct Counterexample {
    /// The scenario, whose only threshold is the failed check.
    pub scenario: Scenario,
    /// The added timeline events as YAML.
    pub faults: Vec<String>,
    /// The number of faults before shrinking.
    pub original_faults: usize,
    /// The verdict of the failed check.
    pub verdict: ThresholdVerdict,
    /// The problem that the failed check counts, or else the worst problem of the run.
    pub problem: Option<String>,
    /// Why the run ended early, if that is the failure.
    pub ended_early: Option<String>,
}

/// The result of a fuzzing campaign.
#[derive(Clone, Debug)]
pub struct FuzzResult {
    /// The number of cases that ran, including the one that failed.
    pub cases: u64,
    /// The properties, followed by the thresholds.
    pub checks: Vec<Check>,
    /// The first failure, shrunk.
    pub failure: Option<Counterexample>,
    /// Whether the campaign was interrupted.
    pub stopped: bool,
}

impl FuzzResult {
    /// Returns whether no case failed and every check had data.
    pub fn passed(&self) -> bool {
        self.checks.iter().all(|check| self.problem(check).is_none())
    }

    /// Describes why a check fails, or returns `None` if it does not.
    pub fn problem(&self, check: &Check) -> Option<String> {
        match &self.failure {
            Some(failure) if failure.verdict.threshold().as_ref() == Some(&check.threshold) => {
                let mut found = match failure.verdict.actual {
                    None if check.threshold.metric == &metrics::CONVERGENCE => {
                        "member lists are still wrong at the end".to_owned()
                    }
                    None if check.threshold.metric == &metrics::LEADER_DOWNTIME => {
                        "there is no leader at the end".to_owned()
                    }
                    _ => format!("found {}", failure.verdict.found()),
                };
                found.extend(
                    failure.problem.as_ref().map(|problem| format!("; worst problem: {problem}")),
                );
                Some(failure.ended_early.clone().unwrap_or(found))
            }
            None if check.cases == 0 && !self.stopped => Some("no data in any case".to_owned()),
            _ => None,
        }
    }
}

/// Runs cases until one fails, `request.cases` have passed, or `out_of_time` returns `true`. The
/// first case has no added faults. The same request always finds and shrinks the same failure.
///
/// # Errors
///
/// Returns an error if the scenario is invalid, there is nothing to check, or a run fails.
pub fn fuzz(
    request: &FuzzRequest,
    options: Options<'_>,
    out_of_time: &dyn Fn() -> bool,
    progress: &dyn Fn(FuzzProgress),
) -> Result<FuzzResult, Error> {
    let template = Template::new(&request.base)?;
    let (bounds, mut checks) = (template.original.fuzz.clone(), checks(&template)?);
    let seed = blake3::hash(&template.original.plan.seed.to_le_bytes());
    let rng = TestRng::from_seed(RngAlgorithm::ChaCha, seed.as_bytes());
    let runner = TestRunner::new_with_rng(Config::default(), rng);
    let mut fuzzer = Fuzzer { template, runner, options, progress, steps: 0 };
    let (mut cases, mut failure) = (0, None);
    'campaign: while cases < request.cases && !fuzzer.is_stopped() && (cases == 0 || !out_of_time())
    {
        let mut trees = fuzzer.generate(&bounds, BATCH.min(request.cases - cases))?;
        let mut batch: Vec<Case> = trees.iter().map(ValueTree::current).collect();
        if cases == 0 {
            batch[0].0 = Faults::none();
        }
        let mut reports = [Vec::new(), Vec::new()];
        for settles in [false, true] {
            if checks.iter().any(|check| needs_settling(&check.threshold) == settles) {
                reports[usize::from(settles)] = fuzzer.run(&batch, settles)?;
            }
        }
        let of = |check: &Check| &reports[usize::from(needs_settling(&check.threshold))];
        let finished = checks.iter().map(|check| of(check).len()).min().unwrap_or(0);
        for (i, case) in batch.iter().enumerate().take(finished) {
            cases += 1;
            if let Some(check) = checks.iter().find(|check| fails(&of(check)[i], &check.threshold))
            {
                let tree = (cases > 1).then(|| trees.swap_remove(i));
                failure = Some(fuzzer.minimize(case, tree, &of(check)[i], &check.threshold)?);
                break 'campaign;
            }
            for check in &mut checks {
                check.cases += u64::from(of(check)[i].verdict(&check.threshold).passed);
            }
        }
        progress(FuzzProgress::Passed(cases));
    }
    Ok(FuzzResult { cases, checks, failure, stopped: fuzzer.is_stopped() })
}

fn checks(template: &Template) -> Result<Vec<Check>, Error> {
    let properties = template.original.fuzz.properties.iter().map(|property| {
        let (name, metric, expression) = property.threshold();
        (name.to_owned(), Threshold::parse(metric.name, expression).expect("a valid threshold"))
    });
    let thresholds = template.original.thresholds.iter();
    let thresholds = thresholds.map(|t| (format!("{} {}", t.metric.name, t.expression), t.clone()));
    let all =
        properties.chain(thresholds).map(|(name, threshold)| Check { name, threshold, cases: 0 });
    let nothing = "nothing to check; add a threshold, or a property under `fuzz.properties`";
    Some(all.collect::<Vec<_>>())
        .filter(|all| !all.is_empty())
        .ok_or(Error::Usage(nothing.to_owned()))
}

/// Returns whether a threshold is checked after the cluster has settled. Rates and averages over
/// time are not, because the quiet time would dilute them.
fn needs_settling(threshold: &Threshold) -> bool {
    threshold.aggregate != Aggregate::Rate && threshold.metric.kind != MetricKind::Gauge
}

/// Returns whether a run violates a threshold. A random schedule need not produce data for it.
fn fails(report: &Report, threshold: &Threshold) -> bool {
    let verdict = report.verdict(threshold);
    !report.unfinished.is_empty() || !verdict.passed && !verdict.by_seed.is_empty()
}

struct Fuzzer<'a> {
    template: Template,
    runner: TestRunner,
    options: Options<'a>,
    progress: &'a dyn Fn(FuzzProgress),
    /// The number of runs spent on shrinking.
    steps: usize,
}

type Tree = Box<dyn ValueTree<Value = Case>>;

impl Fuzzer<'_> {
    fn is_stopped(&self) -> bool {
        self.options.stop.is_some_and(|stop| stop.load(Ordering::Relaxed))
    }

    fn generate(&mut self, bounds: &FuzzBounds, count: u64) -> Result<Vec<Tree>, Error> {
        let strategy = self.template.cases(bounds).boxed();
        let trees = (0..count).map(|_| strategy.new_tree(&mut self.runner));
        trees.collect::<Result<_, _>>().map_err(|why| Error::Runtime(why.to_string()))
    }

    /// Runs cases in parallel. After an interrupt, returns the reports up to the first gap.
    fn run(&self, cases: &[Case], settles: bool) -> Result<Vec<Report>, Error> {
        let check = |case| Ok(self.template.scenario(case, &[], settles)?.check()?);
        let checked = cases.iter().map(check).collect::<Result<Vec<_>, Error>>()?;
        let jobs: Vec<Job<'_>> =
            checked.iter().map(|c| Job::new(&c.plan, &c.hash, c.plan.seed)).collect();
        let runs = run_all(&jobs, self.options, None, &mut Vec::new())?.into_iter().enumerate();
        let runs = runs.map_while(|(i, (job, run))| (i == job).then_some(run));
        Ok(runs.map(|run| Report::from_runs(ScenarioInfo::default(), vec![run], &[])).collect())
    }

    /// Shrinks a failing case. `tree` generated it, unless the case has no faults.
    fn minimize(
        &mut self,
        case: &Case,
        mut tree: Option<Tree>,
        report: &Report,
        threshold: &Threshold,
    ) -> Result<Counterexample, Error> {
        let mut best = (case.clone(), report.clone());
        while let Some(failing) = tree.take() {
            self.shrink(failing, threshold, &mut best)?;
            // Shrinking cannot lengthen one fault to do without another, but a new case can.
            let kinds = best.0.0.kinds();
            if kinds.len() > 1 {
                let bounds = self.template.original.fuzz.clone();
                let bounds = FuzzBounds { max_faults: kinds.len() - 1, faults: kinds, ..bounds };
                let mut trees = self.generate(&bounds, SMALLER_CASES)?;
                let cases: Vec<Case> = trees.iter().map(ValueTree::current).collect();
                let reports = self.run(&cases, needs_settling(threshold))?;
                if let Some(i) = reports.iter().position(|report| fails(report, threshold)) {
                    best = (cases[i].clone(), reports[i].clone());
                    tree = Some(trees.swap_remove(i));
                }
            }
        }
        let (minimal, report) = best;
        let problems = report.problems();
        let own = problems.iter().find(|kind| kind.metric == threshold.metric);
        let problem =
            own.or(problems.first()).map(|kind| format!("{} ({})", kind.name(), kind.worst()));
        Ok(Counterexample {
            scenario: self.template.scenario(&minimal, &[threshold], needs_settling(threshold))?,
            faults: minimal.0.entries().map(str::to_owned).collect(),
            original_faults: case.0.entries().len(),
            verdict: report.verdict(threshold),
            problem,
            ended_early: report.unfinished.first().cloned(),
        })
    }

    /// Lets proptest simplify a failing case, and keeps the last one that fails in `best`.
    fn shrink(
        &mut self,
        mut tree: Tree,
        threshold: &Threshold,
        best: &mut (Case, Report),
    ) -> Result<(), Error> {
        let mut has_next = tree.simplify();
        for _ in 0..MAX_SHRINK_STEPS {
            if !has_next {
                break;
            }
            let case = tree.current();
            let Some(report) =
                self.run(std::slice::from_ref(&case), needs_settling(threshold))?.pop()
            else {
                break;
            };
            self.steps += 1;
            (self.progress)(FuzzProgress::Shrinking(self.steps));
            has_next = if fails(&report, threshold) {
                *best = (case, report);
                tree.simplify()
            } else {
                tree.complicate()
            };
        }
        Ok(())
    }
}
