//! Property testing without writing Rust: runs a scenario under random fault schedules and shrinks
//! the first failure. `wavetank fuzz` is built on this module, and
//! [`crate::strategies::with_faults`] generates the same cases for a `proptest!` test.

mod push_pull;

use std::sync::atomic::Ordering;

use proptest::{
    strategy::{Strategy, ValueTree},
    test_runner::{Config, RngAlgorithm, TestRng, TestRunner},
};
use wavetank_applications::app::Kind;
use wavetank_protocol::Nanos;
use wavetank_reports::{Report, ScenarioInfo, report::RunWithCurves};
use wavetank_scenarios::{CheckedScenario, FuzzBounds, Property};
use wavetank_sim_core::{
    metrics::{self, Topic},
    outcome::{MetricKind, Reason},
    threshold::{Aggregate, Threshold},
};

use crate::{
    Error, Options, Scenario,
    recovery::{self, Overdue},
    run::{FinishedRun, run_batch},
    strategies::{Faults, Template},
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
    /// The scenario with its `fuzz` section. Its seed determines all cases, and its top-level
    /// thresholds do not apply.
    pub base: Scenario,
    /// Thresholds to check in addition to `fuzz.thresholds`.
    pub thresholds: Vec<Threshold>,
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

/// A built-in property or a threshold.
#[derive(Clone, Debug)]
pub struct Check {
    /// The property's description, or the threshold as written.
    pub name: String,
    /// The number of passing cases that had data for the check.
    pub cases: u64,
    /// The result of the comparison with the default settings, if the check passed one.
    pub comparison: Option<String>,
    property: Option<Property>,
    /// The condition that each case must meet, if there is one.
    condition: Option<Condition>,
}

impl Check {
    /// Returns whether anything was evaluated for the check.
    pub fn has_data(&self) -> bool {
        self.cases > 0 || self.comparison.is_some()
    }
}

/// What must hold in a case.
#[derive(Clone, Debug)]
enum Condition {
    Recovers,
    Meets(Threshold),
}

impl Condition {
    /// Returns whether the condition is checked after the cluster has settled. Rates and averages
    /// over time are not, because the quiet time would dilute them.
    fn needs_settling(&self) -> bool {
        match self {
            Self::Recovers => true,
            Self::Meets(t) => t.aggregate != Aggregate::Rate && t.metric.kind != MetricKind::Gauge,
        }
    }
}

/// A change that repairs a failure.
#[derive(Clone, Debug)]
pub struct Fix {
    /// The cause and what to change, in full sentences.
    pub advice: String,
    /// Paths and values that make the failing scenario pass. May be empty.
    pub settings: Vec<(String, String)>,
}

/// A minimal failing scenario.
#[derive(Clone, Debug)]
pub struct Counterexample {
    /// The index of the failed check in [`FuzzResult::checks`].
    pub check: usize,
    /// What is wrong: a headline, followed by details.
    pub finding: Vec<String>,
    /// The scenario, whose only threshold fails because of the finding.
    pub scenario: Scenario,
    /// The added timeline events as YAML.
    pub faults: Vec<String>,
    /// The number of faults before shrinking.
    pub original_faults: usize,
    /// What repairs the failure, if that is known.
    pub fix: Option<Fix>,
}

/// The result of a fuzzing campaign.
#[derive(Clone, Debug)]
pub struct FuzzResult {
    /// The number of cases that ran, including the one that failed. It is 0 if the comparison
    /// with the default settings failed, which comes first.
    pub cases: u64,
    /// The properties, followed by the thresholds.
    pub checks: Vec<Check>,
    /// The first failure, shrunk.
    pub failure: Option<Counterexample>,
    /// The number of passing cases that ended with a running member marked `leaving`. With servers,
    /// `recovers` tolerates this bug of Serf.
    pub stuck_leaving: u64,
    /// Whether the campaign was interrupted.
    pub stopped: bool,
}

impl FuzzResult {
    /// Returns whether no case failed and every check had data.
    pub fn passed(&self) -> bool {
        (0..self.checks.len()).all(|check| self.problem(check).is_none())
    }

    /// Describes why the check with this index fails, or returns `None` if it does not.
    pub fn problem(&self, check: usize) -> Option<String> {
        match &self.failure {
            Some(failure) => (failure.check == check).then(|| failure.finding.join(" ")),
            None if self.checks[check].has_data() || self.stopped => None,
            None => Some("no data in any case".to_owned()),
        }
    }
}

/// Runs cases until one fails, `request.cases` have passed, or `out_of_time` returns `true`. The
/// comparison with the default settings comes first, and the first case has no added faults.
/// The same request always finds and shrinks the same failure.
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
    let (bounds, mut checks) = (template.original.fuzz.clone(), checks(&template, request)?);
    let seed = blake3::hash(&template.original.plan.seed.to_le_bytes());
    let rng = TestRng::from_seed(RngAlgorithm::ChaCha, seed.as_bytes());
    let runner = TestRunner::new_with_rng(Config::default(), rng);
    let needs_coordinates = checks.iter().any(|check| {
        matches!(&check.condition, Some(Condition::Meets(t)) if t.metric.topic == Topic::Coordinates)
    });
    let mut fuzzer = Fuzzer { template, runner, options, progress, needs_coordinates, steps: 0 };
    let (mut cases, mut failure, mut stuck_leaving) = (0, None, 0);
    let compares = |check: &Check| {
        matches!(check.property, Some(Property::NoExtraPushPull | Property::NoMissedUpdates))
    };
    if let Some(first) = checks.iter().position(compares) {
        match push_pull::compare(&fuzzer.template, first, options)? {
            push_pull::Verdict::Worse(found) => failure = Some(*found),
            push_pull::Verdict::NoWorse(result) => checks[first].comparison = Some(result),
            push_pull::Verdict::NoData => {}
        }
    }
    while failure.is_none()
        && cases < request.cases
        && !is_stopped(options)
        && (cases == 0 || !out_of_time())
        && checks.iter().any(|check| check.condition.is_some())
    {
        let mut trees = fuzzer.generate(&bounds, BATCH.min(request.cases - cases))?;
        let mut batch: Vec<Case> = trees.iter().map(ValueTree::current).collect();
        if cases == 0 {
            batch[0].0 = Faults::none();
        }
        let conditions: Vec<(usize, Condition)> = checks
            .iter()
            .enumerate()
            .filter_map(|(i, c)| Some((i, c.condition.clone()?)))
            .collect();
        let mut trials = [Vec::new(), Vec::new()];
        for settles in [false, true] {
            if conditions.iter().any(|(_, condition)| condition.needs_settling() == settles) {
                trials[usize::from(settles)] = fuzzer.run(&batch, settles)?;
            }
        }
        let of = |condition: &Condition| &trials[usize::from(condition.needs_settling())];
        let finished = conditions.iter().map(|(_, c)| of(c).len()).min().unwrap_or(0);
        for (i, case) in batch.iter().enumerate().take(finished) {
            cases += 1;
            if let Some((check, c)) = conditions.iter().find(|(_, c)| fuzzer.fails(&of(c)[i], c)) {
                let tree = (cases > 1).then(|| trees.swap_remove(i));
                let minimal = fuzzer.minimize((case.clone(), of(c)[i].clone()), tree, c)?;
                failure = Some(fuzzer.counterexample(*check, c, case, &minimal)?);
                break;
            }
            let settled = trials[1].get(i).map(|trial| trial.report.view(&metrics::STUCK_LEAVING));
            stuck_leaving += u64::from(settled.is_some_and(|stuck| stuck.count() > 0));
            for (check, condition) in &conditions {
                checks[*check].cases += u64::from(match condition {
                    Condition::Recovers => true,
                    Condition::Meets(limit) => of(condition)[i].report.verdict(limit).passed,
                });
            }
        }
        progress(FuzzProgress::Passed(cases));
    }
    Ok(FuzzResult { cases, checks, failure, stuck_leaving, stopped: is_stopped(options) })
}

fn checks(template: &Template, request: &FuzzRequest) -> Result<Vec<Check>, Error> {
    let fuzz = &template.original.fuzz;
    let check =
        |name, property, condition| Check { name, cases: 0, comparison: None, property, condition };
    let properties = fuzz.properties.iter().map(|&property| {
        let threshold = property.threshold().map(|(metric, expression)| {
            Condition::Meets(Threshold::parse(metric.name, expression).expect("a valid threshold"))
        });
        let condition =
            threshold.or((property == Property::Recovers).then_some(Condition::Recovers));
        check(property.description().to_owned(), Some(property), condition)
    });
    let added = request.thresholds.iter().filter(|added| !fuzz.thresholds.contains(added));
    let thresholds = fuzz.thresholds.iter().chain(added).map(|t| {
        check(
            format!("{} {}", t.metric.name, t.expression),
            None,
            Some(Condition::Meets(t.clone())),
        )
    });
    let all: Vec<Check> = properties.chain(thresholds).collect();
    if all.is_empty() {
        let text = "nothing to check; add `fuzz.properties` or `fuzz.thresholds`";
        return Err(Error::Usage(text.to_owned()));
    }
    Ok(all)
}

/// Describes how a run violates a threshold: a headline, and the related problem.
fn violation(report: &Report, threshold: &Threshold) -> Vec<String> {
    let Threshold { metric, expression, .. } = threshold;
    let verdict = report.verdict(threshold);
    let headline = match verdict.actual {
        None if *metric == &metrics::CONVERGENCE => {
            "Member lists are still wrong at the end.".into()
        }
        None if *metric == &metrics::LEADER_DOWNTIME => "There is no leader at the end.".into(),
        _ if *metric == &metrics::RAFT_VIOLATIONS => {
            "A Raft term had two leaders, or a committed write was lost.".into()
        }
        _ => format!("Expected {} {expression}, but found {}.", metric.name, verdict.found()),
    };
    let problems = report.problems();
    // The worst problem is the likely cause only of something that never completed.
    let worst = problems.first().filter(|_| verdict.actual.is_none());
    let kind = problems.iter().find(|kind| kind.metric == *metric).or(worst);
    let problem = kind.and_then(|kind| {
        Some(format!("{}: {}.", kind.label(), kind.describe(kind.cases.first()?)))
    });
    [headline].into_iter().chain(problem).collect()
}

/// Returns the fix for a split that lasts because no node tries to reach the other side.
fn reconnection(scenario: &CheckedScenario, report: &Report) -> Option<Fix> {
    let configs = &scenario.plan.cluster.configs;
    let is_split = report.problems().iter().flat_map(|kind| &kind.cases).any(|case| {
        case.until.is_none()
            && matches!(case.reason, Some(Reason::NotRejoined | Reason::NeverJoined))
    });
    if !is_split || configs.iter().any(|config| config.serf.is_some()) {
        return None;
    }
    let (advice, path, value) = match configs.first()?.app {
        Some(app) if app.kind == Kind::Ring && app.rejoin_all_interval == 0 => (
            "dskit does not reconnect to members that it has marked dead. Set \
             `memberlist.rejoin_interval`, which is `rejoin_all_interval` in a scenario.",
            "cluster.config.rejoin_all_interval",
            "1m".to_owned(),
        ),
        Some(app) if app.kind != Kind::UserProgram => return None,
        _ => (
            "memberlist does not reconnect to members that it has marked dead. Call `Join` \
             periodically with the addresses of all peers, or use Serf, which reconnects.",
            "cluster.preset",
            scenario.preset.name.replace("memberlist", "serf"),
        ),
    };
    Some(Fix { advice: advice.to_owned(), settings: vec![(path.to_owned(), value)] })
}

/// Runs each scenario's first seed in parallel. After an interrupt, returns the reports up to the
/// first gap.
fn run_each(scenarios: &[CheckedScenario], options: Options<'_>) -> Result<Vec<Report>, Error> {
    let plans: Vec<_> = scenarios.iter().map(|c| (&c.plan, c.plan.seed)).collect();
    let keep = |_, ran: FinishedRun| Ok(RunWithCurves::from(ran.into_outcome()?).run);
    let runs = run_batch(&plans, options, &|_, _| false, &keep).map_err(Error::Runtime)?;
    if runs.len() < plans.len() && !is_stopped(options) {
        return Err(Error::Runtime("not enough memory for the results; raise --memory".to_owned()));
    }
    let runs = runs.into_iter().enumerate();
    let runs = runs.map_while(|(i, (job, run))| run.filter(|_| i == job));
    Ok(runs.map(|run| Report::from_runs(ScenarioInfo::default(), vec![run], &[])).collect())
}

fn is_stopped(options: Options<'_>) -> bool {
    options.stop.is_some_and(|stop| stop.load(Ordering::Relaxed))
}

/// The run of one case.
#[derive(Clone)]
struct Trial {
    report: Report,
    /// When the last fault ended.
    quiet: Nanos,
}

struct Fuzzer<'a> {
    template: Template,
    runner: TestRunner,
    options: Options<'a>,
    progress: &'a dyn Fn(FuzzProgress),
    /// Whether a threshold needs network coordinates, which are slow and affect nothing else.
    needs_coordinates: bool,
    /// The number of runs spent on shrinking.
    steps: usize,
}

type Tree = Box<dyn ValueTree<Value = Case>>;

impl Fuzzer<'_> {
    fn generate(&mut self, bounds: &FuzzBounds, count: u64) -> Result<Vec<Tree>, Error> {
        let strategy = self.template.cases(bounds).boxed();
        let trees = (0..count).map(|_| strategy.new_tree(&mut self.runner));
        trees.collect::<Result<_, _>>().map_err(|why| Error::Runtime(why.to_string()))
    }

    /// Runs cases in parallel. After an interrupt, returns the trials up to the first gap.
    fn run(&self, cases: &[Case], settles: bool) -> Result<Vec<Trial>, Error> {
        let check = |case| Ok(self.template.scenario(case, &[], settles)?.check()?);
        self.run_checked(cases.iter().map(check).collect::<Result<_, Error>>()?)
    }

    fn run_checked(&self, mut scenarios: Vec<CheckedScenario>) -> Result<Vec<Trial>, Error> {
        for scenario in &mut scenarios {
            scenario.plan.cluster.coordinates &= self.needs_coordinates;
        }
        let horizon = self.template.original.plan.duration;
        let reports = run_each(&scenarios, self.options)?.into_iter().zip(&scenarios);
        let quiet = |scenario: &CheckedScenario| recovery::faults_end(&scenario.plan, horizon);
        Ok(reports.map(|(report, scenario)| Trial { report, quiet: quiet(scenario) }).collect())
    }

    fn overdue<'t>(&self, trial: &'t Trial) -> Option<Overdue<'t>> {
        recovery::overdue(&trial.report, trial.quiet, &self.template.original)
    }

    /// Returns whether a run violates a condition. A random schedule need not produce data for it.
    fn fails(&self, trial: &Trial, condition: &Condition) -> bool {
        !trial.report.unfinished.is_empty()
            || match condition {
                Condition::Recovers => self.overdue(trial).is_some(),
                Condition::Meets(threshold) => {
                    let verdict = trial.report.verdict(threshold);
                    !verdict.passed && !verdict.by_seed.is_empty()
                }
            }
    }

    /// Shrinks a failing case. `tree` generated it, unless the case has no faults.
    fn minimize(
        &mut self,
        mut best: (Case, Trial),
        mut tree: Option<Tree>,
        condition: &Condition,
    ) -> Result<(Case, Trial), Error> {
        while let Some(failing) = tree.take() {
            self.shrink(failing, condition, &mut best)?;
            // One longer fault may replace two short ones. Only a new case can find it.
            let kinds = best.0.0.kinds();
            if kinds.len() > 1 {
                let bounds = self.template.original.fuzz.clone();
                let bounds = FuzzBounds { max_faults: kinds.len() - 1, faults: kinds, ..bounds };
                let mut trees = self.generate(&bounds, SMALLER_CASES)?;
                let cases: Vec<Case> = trees.iter().map(ValueTree::current).collect();
                let trials = self.run(&cases, condition.needs_settling())?;
                if let Some(i) = trials.iter().position(|trial| self.fails(trial, condition)) {
                    best = (cases[i].clone(), trials[i].clone());
                    tree = Some(trees.swap_remove(i));
                }
            }
        }
        Ok(best)
    }

    /// Lets proptest simplify a failing case, and keeps the last one that fails in `best`.
    fn shrink(
        &mut self,
        mut tree: Tree,
        condition: &Condition,
        best: &mut (Case, Trial),
    ) -> Result<(), Error> {
        let mut has_next = tree.simplify();
        for _ in 0..MAX_SHRINK_STEPS {
            if !has_next {
                break;
            }
            let case = tree.current();
            let Some(trial) =
                self.run(std::slice::from_ref(&case), condition.needs_settling())?.pop()
            else {
                break;
            };
            self.steps += 1;
            (self.progress)(FuzzProgress::Shrinking(self.steps));
            has_next = if self.fails(&trial, condition) {
                *best = (case, trial);
                tree.simplify()
            } else {
                tree.complicate()
            };
        }
        Ok(())
    }

    /// Describes the `minimal` case that `original` was shrunk to.
    fn counterexample(
        &self,
        check: usize,
        condition: &Condition,
        original: &Case,
        (minimal, trial): &(Case, Trial),
    ) -> Result<Counterexample, Error> {
        let overdue = self.overdue(trial);
        let (mut finding, threshold) = match (condition, &overdue) {
            (Condition::Meets(limit), _) => (violation(&trial.report, limit), Some(limit.clone())),
            (Condition::Recovers, Some(overdue)) => (overdue.describe(), Some(overdue.threshold())),
            (Condition::Recovers, None) => (Vec::new(), None),
        };
        if let Some(why) = trial.report.unfinished.first() {
            finding = vec!["The run ended early.".to_owned(), why.clone()];
        }
        let thresholds: Vec<_> = threshold.iter().collect();
        let scenario = self.template.scenario(minimal, &thresholds, condition.needs_settling())?;
        let mut fix = reconnection(&self.template.original, &trial.report);
        if let Some(Fix { settings, .. }) = &mut fix {
            let fixed = scenario.clone().with_settings(settings).check();
            match self.run_checked(fixed.into_iter().collect())?.pop() {
                // The failure has another cause.
                Some(rerun) if self.fails(&rerun, condition) => fix = None,
                Some(_) => {}
                None => settings.clear(),
            }
        }
        Ok(Counterexample {
            check,
            finding,
            scenario,
            faults: minimal.0.entries().map(str::to_owned).collect(),
            original_faults: original.0.entries().len(),
            fix,
        })
    }
}
