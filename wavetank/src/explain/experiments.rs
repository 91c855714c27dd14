//! Reruns a scenario with changes, on shared seeds and within a budget of simulated work.
//!
//! One rerun proves nothing: any change moves some packet, and with it all later random draws. So an
//! experiment counts the runs that have the same problem, on the seeds after the problem's own.

use wavetank_protocol::{Nanos, time::SECOND};
use wavetank_reports::{
    report::{Run, RunMetric, RunWithCurves},
    stats::{permutations::Permutations, ranks::signed_rank},
};
use wavetank_scenarios::CheckedScenario;
use wavetank_sim_core::plan::{Action, Picks, Plan, When};

use super::{Kind, Problem};
use crate::{
    Error, Options, Scenario,
    conditions::{Halt, MIN_SEEDS},
    run::{FinishedRun, run_batch},
};

/// The default budget of [`Experiments`].
pub const DEFAULT_BUDGET: Nanos = 20 * SECOND;
/// The typical CPU time of one effect ([`Run::effects`]).
const EFFECT_TIME: Nanos = 250;
/// The typical CPU time per simulated second of a server, whose Raft traffic has no effects.
const SERVER_TIME: Nanos = 15_000;
/// The number of runs with the problem that experiments start from, unless every run has it.
const HITS: usize = 12;
/// The most seeds that may be needed to find them.
pub(super) const MAX_SEEDS: usize = 16 * HITS;
/// The p-value up to which a difference is real.
const SIGNIFICANCE: f64 = 0.01;

/// An occurrence of some kind of problem.
pub(super) struct Case {
    subject: String,
    from: Nanos,
    /// The duration, which is at least 1, or the count if the problem is only counted.
    pub size: u64,
    reason: Option<&'static str>,
}

/// Returns the problems in a run that are of the same kind as `problem`.
pub(super) fn cases(problem: &Problem, run: &Run) -> Vec<Case> {
    let case = |subject: &str, from, until: Option<Nanos>| Case {
        subject: subject.to_owned(),
        from,
        size: until.unwrap_or(run.simulated_ns).saturating_sub(from).max(1),
        reason: None,
    };
    if problem.check.is_some() {
        let own = run.problems.iter().filter(|period| period.metric == problem.metric);
        own.map(|p| Case { reason: Some(p.reason.text()), ..case(&p.subject, p.from, p.until) })
            .collect()
    } else if problem.is_symptom {
        let kind = Kind::of(problem);
        (kind.find)(kind, run).iter().map(|p| case(&p.subject, p.from_ns, p.until_ns)).collect()
    } else if !problem.is_only_counted {
        let own = run.troubles.iter().filter(|own| own.metric == problem.metric && own.count > 0);
        own.map(|own| case(&own.subject, own.from, own.until)).collect()
    } else if let Some(&RunMetric::Count(count @ 1..)) = run.metrics.get(problem.metric) {
        vec![case("", 0, Some(count))]
    } else {
        Vec::new()
    }
}

/// Returns whether the values of `b` are significantly lower than those of `a` on the same seeds.
pub(super) fn is_lower(a: &[f64], b: &[f64]) -> bool {
    let (direction, p_value) = signed_rank(&Permutations::paired(a.len()), a, b);
    direction < 0.0 && p_value <= SIGNIFICANCE
}

/// What counts as the same problem: its kind and reason, and the following.
#[derive(Debug, Default)]
pub(super) struct Target {
    pub problem: Problem,
    needs_subject: bool,
    needs_time: bool,
    min_size: u64,
}

impl Target {
    /// Returns the size of the largest matching problem in a run.
    fn size(&self, run: &Run) -> Option<u64> {
        let Problem { subject, from_ns, until_ns, check, .. } = &self.problem;
        let matches = |case: &Case| {
            let overlaps = case.from + case.size >= *from_ns
                && until_ns.is_none_or(|until| case.from <= until);
            case.reason == check.as_ref().map(|check| check.reason)
                && (!self.needs_subject || case.subject == *subject)
                && (!self.needs_time || overlaps || self.problem.is_only_counted)
        };
        cases(&self.problem, run).into_iter().filter(matches).map(|case| case.size).max()
    }

    pub fn occurs_in(&self, run: &Run) -> bool {
        self.size(run).is_some_and(|size| size >= self.min_size)
    }

    /// Chooses the strictest definition that fits most of the runs with this kind of problem. A
    /// problem that is less than half as large as usual is another one.
    fn fit(&mut self, own: &Run, fresh: &[Run]) {
        let sizes = |target: &Self| fresh.iter().filter_map(|r| target.size(r)).collect::<Vec<_>>();
        (self.needs_subject, self.needs_time) = (false, false);
        let all = sizes(self).len();
        for needs in [(true, true), (false, true), (true, false), (false, false)] {
            (self.needs_subject, self.needs_time) = needs;
            let mut sizes = sizes(self);
            if 4 * sizes.len() >= 3 * all {
                sizes.sort_unstable();
                let usual = sizes.get(sizes.len() / 2).copied().unwrap_or(0);
                self.min_size = usual.min(self.size(own).unwrap_or(usual)) / 2;
                return;
            }
        }
    }
}

/// A version of the scenario, as an index.
#[derive(Clone, Copy, Debug)]
pub(super) struct Trial(usize);

impl Trial {
    pub const ORIGINAL: Self = Self(0);
}

struct Version {
    plan: Plan,
    /// Whether its events keep the nodes and times of the original's run with the same seed.
    is_pinned: bool,
    /// The run with the problem's seed, and then those with the following seeds.
    runs: Vec<Run>,
}

/// The experiments on one problem. Their results do not depend on the machine or on the threads.
pub struct Experiments<'a> {
    pub(super) scenario: &'a Scenario,
    pub(super) checked: CheckedScenario,
    pub(super) problem: &'a Problem,
    pub(super) target: Target,
    /// The number of fresh seeds in an experiment.
    pub(super) seeds: usize,
    pub(super) budget: Nanos,
    /// The part of the budget that may be spent so far.
    pub(super) limit: Nanos,
    pub(super) spent: Nanos,
    versions: Vec<Version>,
    /// The picks in each of the original's runs.
    picks: Vec<Picks>,
    options: Options<'a>,
    progress: &'a dyn Fn(f64),
}

impl std::fmt::Debug for Experiments<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Experiments").field("target", &self.target).finish_non_exhaustive()
    }
}

/// Estimates the CPU time of a run from its simulated work.
fn work(plan: &Plan, run: &Run) -> Nanos {
    let servers = plan.cluster.servers.as_ref().map_or(0, |servers| servers.slots.len());
    // The constant stands for the start of a run.
    (run.effects + 1000) * EFFECT_TIME + u64::from(servers) * (plan.duration / SECOND) * SERVER_TIME
}

impl<'a> Experiments<'a> {
    /// Prepares experiments that take about `budget` on one core. `progress` receives the fraction
    /// of it that is spent.
    ///
    /// If a threshold limits the symptom through which the problem is traced, the experiments look
    /// for that symptom.
    ///
    /// # Errors
    ///
    /// Returns an error if the scenario is invalid.
    pub fn new(
        scenario: &'a Scenario,
        problem: &'a Problem,
        budget: Nanos,
        options: Options<'a>,
        progress: &'a dyn Fn(f64),
    ) -> Result<Self, Error> {
        let checked = scenario.check()?;
        let is_limited =
            |p: &&Problem| checked.thresholds.iter().any(|t| t.metric.name == p.metric);
        let wanted = super::traced(problem).filter(is_limited).unwrap_or(problem);
        let original = Version { plan: checked.plan.clone(), is_pinned: false, runs: Vec::new() };
        Ok(Self {
            target: Target { problem: wanted.clone(), ..Target::default() },
            versions: vec![original],
            picks: Vec::new(),
            seeds: MIN_SEEDS,
            limit: budget / 2,
            spent: 0,
            scenario,
            checked,
            problem,
            budget,
            options,
            progress,
        })
    }

    /// Runs the original on enough seeds to see the problem repeatedly. Returns how often it occurs.
    pub(super) fn reproduce(&mut self) -> Result<usize, Halt> {
        loop {
            self.runs(Trial::ORIGINAL, self.seeds)?;
            let runs = &self.versions[0].runs;
            self.target.fit(&runs[0], &runs[1..]);
            let hits = runs[1..].iter().filter(|run| self.target.occurs_in(run)).count();
            // Each later experiment costs as much as all runs so far.
            if hits >= HITS.min(self.seeds)
                || self.seeds >= MAX_SEEDS
                || 12 * self.spent > self.limit
            {
                return Ok(hits);
            }
            self.seeds = (self.seeds * HITS / hits.max(HITS / 2)).max(self.seeds + 4);
        }
    }

    /// Registers a version of the scenario. Equal versions share their runs.
    pub(super) fn trial(&mut self, checked: &CheckedScenario, is_pinned: bool) -> Trial {
        let plan = &checked.plan;
        Trial(self.versions.iter().position(|old| old.plan == *plan).unwrap_or_else(|| {
            self.versions.push(Version { plan: plan.clone(), is_pinned, runs: Vec::new() });
            self.versions.len() - 1
        }))
    }

    /// Returns the plan of a trial's `nth` run, where 0 has the problem's seed.
    pub(super) fn plan(&self, trial: Trial, nth: usize) -> Plan {
        let Version { plan, is_pinned, .. } = &self.versions[trial.0];
        let mut pinned = plan.clone();
        if *is_pinned {
            pinned.picks.clone_from(&self.picks[nth]);
            let happened = &self.versions[0].runs[nth].happened;
            for event in &mut pinned.timeline {
                // The change of a removed event would be known at once.
                if let When::After { entry, known: true, .. } = event.when
                    && let Action::AwaitJoin { .. } = plan.timeline[usize::from(entry)].action
                    && let Some(first) =
                        happened.iter().find(|h| h.occurrence.split('#').next() == Some(&event.id))
                {
                    event.when = When::At(first.at);
                }
            }
        }
        pinned
    }

    /// Returns the runs of a trial so far, starting with that of the problem's seed.
    pub(super) fn finished(&self, trial: Trial) -> &[Run] {
        &self.versions[trial.0].runs
    }

    /// Returns the runs of a trial on the first fresh seeds, or stops if they exceed the budget.
    pub(super) fn runs(&mut self, trial: Trial, seeds: usize) -> Result<&[Run], Halt> {
        if self.versions[trial.0].is_pinned {
            self.runs(Trial::ORIGINAL, seeds)?;
        }
        // The first run shows what the others will cost.
        for count in [1, seeds + 1] {
            let Version { plan, runs, .. } = &self.versions[trial.0];
            let missing = runs.len()..count;
            if missing.is_empty() {
                continue;
            }
            let left = self.limit.saturating_sub(self.spent);
            if runs.first().map_or(1, |run| work(plan, run)) * missing.len() as u64 > left {
                return Err(Halt::Stopped);
            }
            let plans: Vec<Plan> = missing.clone().map(|nth| self.plan(trial, nth)).collect();
            let seeds = missing.map(|nth| self.problem.seed.wrapping_add(nth as u64));
            let jobs: Vec<_> = plans.iter().zip(seeds).collect();
            // No run may take more than a quarter of what is left, or it could not be repeated.
            let abort = |_, effects| effects > left / 4 / EFFECT_TIME;
            let keep = |_, ran: FinishedRun| {
                let mut outcome = ran.into_outcome()?;
                let picks = std::mem::take(&mut outcome.picks);
                Ok((RunWithCurves::from(outcome).run, picks))
            };
            let done = run_batch(&jobs, self.options, &abort, &keep);
            let done = done.map_err(|why| Halt::Failed(Error::Runtime(why)))?;
            let done: Vec<_> = done.into_iter().filter_map(|(_, result)| result).collect();
            self.spent += done.iter().map(|(run, _)| work(plan, run)).sum::<Nanos>();
            if done.len() < jobs.len() {
                self.spent += left / 4 * (jobs.len() - done.len()) as u64;
                return Err(Halt::Stopped);
            }
            (self.progress)(self.spent as f64 / self.budget as f64);
            let (runs, picks): (Vec<_>, Vec<_>) = done.into_iter().unzip();
            self.picks.extend(picks.into_iter().filter(|_| trial.0 == 0));
            self.versions[trial.0].runs.extend(runs);
        }
        Ok(&self.finished(trial)[1..=seeds])
    }
}
