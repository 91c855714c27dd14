//! Finds the cause of a problem by replaying its run. See `docs/how-to/explain.md`.
//!
//! [`problems`] lists the problems in a report, and then its symptoms. [`explain`] replays one run and records
//! the trace lines and packets around the problem. The module of the problem's product then picks the
//! chain of events from this recording and names a cause. [`Experiments`] rerun the scenario with
//! changes, to prove what triggers the problem and to test remedies.
//!
//! ```
//! use wavetank::{Scenario, explain};
//! let scenario = Scenario::parse("version: 1
//! name: frozen
//! duration: 40s
//! cluster: {preset: memberlist-lan, nodes: 8}
//! timeline: [{at: 2s, for: 20s, id: gc, pause: node-3}]
//! ").unwrap();
//! let checked = scenario.check().unwrap();
//! let problems = explain::problems(&checked.plan, &scenario.run().unwrap());
//! let explanation = explain::explain(&checked, &problems[0]);
//! assert_eq!(explanation.cause.name, "frozen node");
//! assert_eq!(explanation.cause.event.as_deref(), Some("gc"));
//! ```

mod alertmanager;
mod checks;
mod consul;
mod docker;
mod evidence;
mod experiments;
mod gossip;
mod joins;
mod recording;
mod remedies;
mod ring;
mod seen;
mod spread;
mod store;
mod triggers;

use std::{cell::LazyCell, cmp::Reverse};

use wavetank_protocol::Nanos;
use wavetank_reports::{
    Report,
    report::{Run, RunMetric},
};
use wavetank_scenarios::CheckedScenario;
use wavetank_sim_core::{
    metrics::{self, ALL_PROBLEMS, Metric, PROBLEMS, Topic},
    plan::Plan,
};

use evidence::Blame;
use recording::Recording;

pub use experiments::{DEFAULT_BUDGET, Experiments};
pub use wavetank_reports::explanation::{
    Breakdown, Causes, Explanation, Finding, Message, Problem, Proof, Remedies, Remedy, Share,
    Step, Trigger, TriggerSet,
};

/// The kinds and causes of each product. Earlier symptoms rank as worse.
const PRODUCTS: &[(&[Kind], &[&Cause])] = &[
    (consul::KINDS, consul::CAUSES),
    (alertmanager::KINDS, alertmanager::CAUSES),
    (ring::KINDS, ring::CAUSES),
    (docker::KINDS, docker::CAUSES),
    (gossip::KINDS, gossip::CAUSES),
    (spread::KINDS, spread::CAUSES),
    (joins::KINDS, joins::CAUSES),
];

/// The maximum number of events in a chain, which fits one screen.
const MAX_STEPS: usize = 12;
/// The maximum number of problems of one kind that [`breakdown`] explains in one run.
const MAX_PER_RUN: usize = 40;

/// A cause from the documented list.
#[derive(Debug, PartialEq, Eq)]
pub struct Cause {
    /// The name, such as `packet loss`.
    pub name: &'static str,
    /// What the cause means, for the documentation.
    pub meaning: &'static str,
    /// The operator actions that may help. Each is a list of overrides, separated by spaces:
    /// `PATH=VALUE`, `PATH+TERM`, `PATH*FACTOR` or `PATH/DIVISOR`. `+ACTION` instead adds a timeline
    /// event for the nodes of the responsible one. `remedies.rs` defines the `{placeholders}`.
    pub remedies: &'static [&'static str],
}

/// Defines each cause as a constant, and lists them in `CAUSES`.
macro_rules! causes {
    ($($id:ident $name:literal $meaning:literal $remedies:tt)*) => {
        $(pub(super) const $id: &$crate::explain::Cause =
            &$crate::explain::Cause { name: $name, meaning: $meaning, remedies: &$remedies };)*
        pub(super) const CAUSES: &[&$crate::explain::Cause] = &[$($id),*];
    };
}
use causes;

/// A kind of problem or symptom whose cause can be traced.
#[derive(Clone, Copy)]
struct Kind {
    /// The metric that counts or measures it.
    metric: &'static Metric,
    /// The singular name.
    name: &'static str,
    /// The topics whose failed thresholds make this kind rank first.
    thresholds: &'static [Topic],
    /// Changes that may help with any cause, in the syntax of [`Cause::remedies`].
    remedies: &'static [&'static str],
    /// Lists the problems in a run, worst first.
    find: fn(&Kind, &Run) -> Vec<Problem>,
    /// Returns the length up to which a problem is only a routine delay, if it can be one.
    routine: fn(&Plan) -> Option<Nanos>,
    /// Adds the chain of events to `steps` and returns the cause, if the evidence shows one.
    explain: fn(&Recording<'_>, &Problem, &mut Vec<Step>) -> Option<Blame>,
}

impl Kind {
    fn all() -> impl Iterator<Item = &'static Self> {
        PRODUCTS.iter().flat_map(|product| product.0)
    }

    /// Returns the kind of a problem that [`traced`] has returned.
    fn of(problem: &Problem) -> &'static Self {
        Self::all().find(|kind| kind.name == problem.kind).unwrap_or(&gossip::VIEW)
    }

    /// Returns whether this kind accounts for a failed threshold on the metric with this name.
    fn covers(&self, name: &str) -> bool {
        metrics::metric(name).is_some_and(|metric| self.thresholds.contains(&metric.topic))
    }

    /// Returns a problem of this kind without any details.
    fn problem(&self, seed: u64) -> Problem {
        Problem {
            seed,
            metric: self.metric.name,
            kind: self.name,
            is_symptom: true,
            ..Problem::default()
        }
    }

    /// Lists the incidents of the metric.
    fn incidents(&self, run: &Run) -> Vec<Problem> {
        let own = run.troubles.iter().filter(|own| own.metric == self.metric.name && own.count > 0);
        let mut own: Vec<_> = own.collect();
        own.sort_by_key(|own| (own.until.is_some(), Reverse((own.held, own.count))));
        let problem = |own: &wavetank_sim_core::outcome::Incident| Problem {
            subject: own.subject.clone(),
            observers: own.observers.clone(),
            occurrence: own.occurrence.clone(),
            from_ns: own.from,
            until_ns: own.until,
            ..self.problem(run.seed)
        };
        own.into_iter().map(problem).collect()
    }

    /// Lists the samples of the metric that are not zero.
    fn periods(&self, run: &Run) -> Vec<Problem> {
        let values = run.metrics.get(self.metric.name).into_iter().flat_map(RunMetric::samples);
        let origins = run.origins.get(self.metric.name).into_iter().flatten();
        let samples = values.zip(origins).filter(|(value, _)| *value != Some(0));
        let mut all: Vec<Problem> = samples
            .map(|(value, origin)| Problem {
                subject: origin.subject.clone(),
                observers: [origin.observer.clone()]
                    .into_iter()
                    .filter(|o| !o.is_empty())
                    .collect(),
                occurrence: origin.occurrence.clone(),
                from_ns: origin.time_ns,
                until_ns: value.map(|value| origin.time_ns + value),
                ..self.problem(run.seed)
            })
            .collect();
        all.sort_by_key(|problem| Reverse(length(problem)));
        all
    }

    /// Lists the finite samples of the metric. Incidents cover the infinite ones.
    fn delays(&self, run: &Run) -> Vec<Problem> {
        self.periods(run).into_iter().filter(|problem| problem.until_ns.is_some()).collect()
    }
}

/// Returns what to trace in order to explain a problem, or `None` if it can only be described.
fn traced(problem: &Problem) -> Option<&Problem> {
    let has_kind = || problem.is_symptom || Kind::all().any(|kind| kind.name == problem.kind);
    let symptom = problem.check.as_ref().and_then(|check| check.symptom.as_deref());
    symptom.or_else(|| (!problem.is_only_counted && has_kind()).then_some(problem))
}

fn length(problem: &Problem) -> Nanos {
    problem.until_ns.map_or(Nanos::MAX, |until| until.saturating_sub(problem.from_ns))
}

/// Returns all causes, grouped by product.
pub fn all_causes() -> impl Iterator<Item = &'static Cause> {
    evidence::CAUSES.iter().chain(PRODUCTS.iter().flat_map(|product| product.1)).copied()
}

/// Returns the name and the metric of each kind of problem, and then of each kind of symptom.
pub fn all_kinds() -> impl Iterator<Item = (&'static str, &'static str)> {
    let problems = PROBLEMS.iter().map(|metric| (checks::name(metric), metric.name));
    let symptoms = Kind::all().filter(|kind| !kind.metric.is_problem());
    problems.chain(symptoms.map(|kind| (kind.name, kind.metric.name)))
}

/// Returns whether any kind of problem or symptom accounts for a failed threshold on this metric.
pub fn covers(metric: &str) -> bool {
    metrics::metric(metric).is_some_and(|metric| metric.is_problem() || metric == &ALL_PROBLEMS)
        || Kind::all().any(|kind| kind.covers(metric))
}

/// Returns whether a problem counts toward a metric, such as a leaderless period toward
/// `leader.downtime`.
pub fn concerns(problem: &Problem, metric: &str) -> bool {
    if metric == ALL_PROBLEMS.name {
        return !problem.is_symptom;
    }
    traced(problem).is_some_and(|problem| Kind::of(problem).covers(metric))
}

/// Lists the cases of a report's [problems](Report::problems) in their order, and then its symptoms.
pub fn problems(plan: &Plan, report: &Report) -> Vec<Problem> {
    let failed: Vec<&str> =
        report.thresholds.iter().filter(|t| !t.passed).map(|t| t.metric.as_str()).collect();
    let symptoms = symptoms(plan, report, &failed);
    let problems = report.problems();
    let mut all: Vec<_> =
        problems.iter().flat_map(|kind| checks::cases(kind, &symptoms, &failed)).collect();
    let is_listed = |symptom: &Problem| problems.iter().any(|p| p.metric.name == symptom.metric);
    all.extend(symptoms.into_iter().filter(|symptom| !is_listed(symptom)));
    all
}

/// Lists all that can be traced in a report: first what is behind a failed threshold, then the rest,
/// and then routine delays. A delay that is behind a failed threshold is not routine. Kinds that are
/// ten times shorter than another one rank after it.
fn symptoms(plan: &Plan, report: &Report, failed: &[&str]) -> Vec<Problem> {
    let mut all = Vec::new();
    for (index, kind) in Kind::all().enumerate() {
        let has_failed = failed.iter().any(|metric| kind.covers(metric));
        let routine = (kind.routine)(plan);
        for run in &report.runs {
            for (rank, mut problem) in (kind.find)(kind, run).into_iter().enumerate() {
                problem.is_routine = routine.is_some_and(|limit| length(&problem) <= limit);
                let key = (!has_failed, problem.is_routine, index, rank, Reverse(length(&problem)));
                problem.is_routine &= !has_failed;
                all.push((key, problem));
            }
        }
    }
    let mut longest = vec![0; Kind::all().count()];
    for ((.., index, _, _), problem) in all.iter().filter(|(_, problem)| !problem.is_routine) {
        let length = length(problem).min(plan.duration.saturating_sub(problem.from_ns));
        longest[*index] = length.max(longest[*index]);
    }
    let brief = 1..longest.iter().max().map_or(0, |most| most / 10);
    all.sort_by_key(|(key, _)| (key.0, key.1, brief.contains(&longest[key.2]), *key));
    all.into_iter().map(|(_, problem)| problem).collect()
}

/// Returns the question why `node` has its view of `about` at a time, for [`explain`].
pub fn view(seed: u64, node: &str, about: &str, at_ns: Nanos) -> Problem {
    Problem {
        subject: about.to_owned(),
        observers: vec![node.to_owned()],
        from_ns: at_ns,
        until_ns: Some(at_ns),
        ..gossip::VIEW.problem(seed)
    }
}

/// Replays the run of a problem, and returns its cause and chain of events.
pub fn explain(scenario: &CheckedScenario, problem: &Problem) -> Explanation {
    explain_with(scenario, problem, |blame| blame)
}

/// Like [`explain`], but lets the caller revise the cause.
fn explain_with(
    scenario: &CheckedScenario,
    problem: &Problem,
    revise: impl FnOnce(Blame) -> Blame,
) -> Explanation {
    let described = Explanation {
        scenario: scenario.plan.name.clone(),
        problem: problem.clone(),
        ..Explanation::default()
    };
    let mut chain = Vec::new();
    let blame = traced(problem).and_then(|traced| {
        let recording = Recording::new(&scenario.plan, &[traced]);
        (Kind::of(traced).explain)(&recording, traced, &mut chain)
    });
    let blame = revise(blame.unwrap_or_else(Blame::unknown));
    let cause = checks::finding(problem, &blame);
    let candidates = remedies::candidates(scenario, problem, &blame);
    // The cause's own events come first, so that a long chain loses other ones.
    chain.splice(0..0, blame.steps.iter().cloned());
    let mut unique: Vec<Step> = Vec::new();
    for step in chain {
        if unique.len() < MAX_STEPS && unique.iter().all(|other| other.trace != step.trace) {
            unique.push(step);
        }
    }
    unique.sort_by_key(|step| (step.time_ns, !step.node.is_empty()));
    Explanation { cause, chain: unique, candidates, ..described }
}

/// Finds the causes of many problems, which must be in the order of [`problems`]. Each run is replayed
/// once. `proceed` is called with the fraction of the runs that are done, and can stop the work.
pub fn breakdown(
    scenario: &CheckedScenario,
    problems: &[Problem],
    proceed: impl Fn(f64) -> bool,
) -> Vec<Causes> {
    let mut kinds: Vec<Causes> = Vec::new();
    let mut runs: Vec<(u64, Vec<&Problem>)> = Vec::new();
    for problem in problems {
        let kind = problem.kind;
        match kinds.iter_mut().find(|causes| causes.kind == kind) {
            Some(causes) => causes.problems += 1,
            None => kinds.push(Causes { kind, problems: 1, explained: 0, causes: vec![] }),
        }
        match runs.iter_mut().find(|run| run.0 == problem.seed) {
            Some(run) => run.1.push(problem),
            None => runs.push((problem.seed, vec![problem])),
        }
    }
    for (done, (_, run)) in runs.iter().enumerate() {
        if !proceed(done as f64 / runs.len() as f64) {
            break;
        }
        // Each sampled problem stands for itself and the skipped ones after it.
        let mut sample = Vec::new();
        for (index, causes) in kinds.iter().enumerate() {
            let own: Vec<&Problem> =
                run.iter().copied().filter(|p| p.kind == causes.kind).collect();
            let chunks = own.chunks(own.len().div_ceil(MAX_PER_RUN).max(1));
            sample.extend(chunks.map(|chunk| (index, chunk[0], chunk.len() as f64)));
        }
        let sampled: Vec<&Problem> = sample.iter().filter_map(|item| traced(item.1)).collect();
        let recording = LazyCell::new(|| Recording::new(&scenario.plan, &sampled));
        for (index, problem, fraction) in sample {
            let trace = |one| (Kind::of(one).explain)(&recording, one, &mut Vec::new());
            let blame = traced(problem).and_then(trace).unwrap_or_else(Blame::unknown);
            let cause = checks::finding(problem, &blame);
            let Causes { explained, causes, .. } = &mut kinds[index];
            *explained += 1;
            let is_same =
                |s: &&mut Share| (s.cause.name, &s.cause.event) == (cause.name, &cause.event);
            match causes.iter_mut().find(is_same) {
                Some(share) => share.fraction += fraction,
                None => causes.push(Share { cause, fraction, example: problem.clone() }),
            }
        }
    }
    for Causes { causes, .. } in &mut kinds {
        let total: f64 = causes.iter().map(|share| share.fraction).sum();
        for share in causes.iter_mut() {
            share.fraction /= total;
        }
        causes.sort_by(|a, b| b.fraction.total_cmp(&a.fraction));
    }
    kinds
}
