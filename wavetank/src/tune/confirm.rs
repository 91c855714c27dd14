//! Turns the results of the search into options, on seeds that the search never used.
//!
//! The best of many trials owes part of its result to chance, and has seen only the cheap
//! conditions. So each finalist must pass the guard in all conditions, or else smaller versions of
//! it are tried. It is then rerun in growing batches until every threshold is settled or the budget
//! is spent.

use wavetank_reports::{Statistic, report::Run, stats::poisson};
use wavetank_sim_core::{
    metrics,
    threshold::{Aggregate, Percent, Threshold},
};

use super::{
    Goal, MAX_PROOF_RUNS, MIN_GAIN, Status, ThresholdResult, TuneRequest,
    search::{CHANGE_COST, INFEASIBLE, Search},
};
use crate::{
    conditions::{CURRENT, Effect, Excuse, Grade, Guard, Halt, Rule, Seeds},
    scenario::Error,
};

/// The most times that the search is repeated because a threshold was not confirmed.
const MAX_ATTEMPTS: usize = 6;
/// The most finalists that are tested after each search.
const MAX_FINALISTS: usize = 5;
/// Settings that fail the guard are shown if their goal is at most this fraction of the best value
/// that passes.
const LARGE_GAIN: f64 = 0.7;
/// They are not shown if a median is this many times worse than the guard allows.
const MAX_SHOWN_EXCESS: f64 = 2.0;
/// A threshold gets up to this multiple of the first fresh seeds before its estimate of the runs
/// needed is trusted.
const EARLY_FACTOR: usize = 8;
/// The number of fresh runs for a limit on a minimum or maximum, which any further run can break.
const EXTREME_RUNS: usize = 300;
/// Maximum number of runs for a zero-event threshold, as a multiple of the number needed if no
/// event occurs.
const MAX_RUNS_FACTOR: usize = 4;
/// Absolute maximum number of fresh runs.
const MAX_RUNS: usize = 200_000;
/// Safety factor on the number of runs, to absorb rounding errors.
const RUNS_MARGIN: f64 = 1.001;

/// What a search aims for, and what it guards.
pub(super) struct Rules {
    pub goals: Vec<Goal>,
    /// The largest factor by which a metric may get worse.
    pub limit: f64,
    /// For each condition, the goals that are measured in it.
    wanted: Vec<Vec<Statistic>>,
    /// For each condition, the metrics that a threshold limits instead of the guard.
    exempt: Vec<Vec<Statistic>>,
}

impl Rules {
    /// Creates the rules, given the thresholds of each condition.
    pub fn new(goals: Vec<Goal>, limit: f64, thresholds: &[Vec<Threshold>]) -> Self {
        use Aggregate::{Count, Max, Mean, Median, Percentile, Rate, Share};
        // A limit on the median says nothing about the tail, so the tail stays guarded.
        let rank = |aggregate| match aggregate {
            Percentile(percentile) => percentile,
            Max => Percent::thousandths(100_000),
            _ => Percent::thousandths(50_000),
        };
        let p90 = Percentile(Percent::thousandths(90_000));
        let covered = |limit: &Threshold| {
            let all = [Count, Rate, Share, Mean, Median, p90, Aggregate::P99, Max].into_iter();
            let all = all.filter(|aggregate| rank(*aggregate) <= rank(limit.aggregate));
            all.map(|aggregate| Statistic::new(limit.metric, aggregate)).collect::<Vec<_>>()
        };
        let own = |condition| goals.iter().filter(move |goal| goal.condition == condition);
        let wanted = (0..thresholds.len()).map(|c| own(c).map(|g| g.statistic).collect()).collect();
        let exempt = thresholds.iter().map(|own| own.iter().flat_map(covered).collect()).collect();
        Self { goals, limit, wanted, exempt }
    }

    /// Returns the rule of a condition.
    pub fn of(&self, condition: usize, excuse: Option<Excuse>) -> Rule<'_> {
        let guard = Guard { limit: self.limit, exempt: &self.exempt[condition] };
        Rule { guard, wanted: &self.wanted[condition], excuse }
    }
}

/// What the search for one goal found.
#[derive(Clone, Copy, Debug)]
pub(super) struct Found {
    /// The best trial that passes the thresholds and the guard.
    pub option: Option<usize>,
    /// A much better trial that fails the guard.
    pub risky: Option<usize>,
}

impl Search<'_> {
    /// Returns the trial that restores the defaults of the poor settings, or else of all settings,
    /// if the current ones are far worse and it passes.
    ///
    /// A repair goes no further than the defaults, whose rare failures are known from practice.
    pub fn repair(&mut self) -> Result<Option<(usize, Excuse)>, Halt> {
        let (current, usual) = (self.trials.all[CURRENT].positions.clone(), self.trials.defaults());
        let defaults = self.trials.near(usual.clone());
        let Some(defaults) = defaults.filter(|_| self.rules.limit.is_finite()) else {
            return Ok(None);
        };
        let mut positions = current.clone();
        for knob in (0..current.len()).filter(|&knob| current[knob] != usual[knob]) {
            self.announce_step("comparing the current settings with the defaults", 0.0);
            let mut alone = usual.clone();
            alone[knob] = current[knob];
            if let Some(alone) = self.trials.near(alone)
                && self.trials.matrix.is_poor(alone, defaults, self.rules.limit)?
            {
                positions[knob] = usual[knob];
            }
        }
        // Settings can be harmless alone and poor together, or compensate for each other.
        let excuse = Excuse { defaults, covers_problems: true };
        for repair in self.trials.near(positions).into_iter().chain([defaults]) {
            if repair != CURRENT
                && self.trials.matrix.is_poor(CURRENT, repair, self.rules.limit)?
                && self.is_wanted(repair)?
                && self.guard(repair, Some(excuse))? != Status::Failed
                && self.confirm(repair)? != Status::Failed
            {
                return Ok(Some((repair, excuse)));
            }
        }
        Ok(None)
    }

    /// Returns whether a repair answers the request: there are no named goals, it improves one of
    /// them, or the current settings fail a threshold.
    fn is_wanted(&mut self, repair: usize) -> Result<bool, Halt> {
        let mut is_wanted =
            self.trials.request.goals.is_empty() || self.confirm(CURRENT)? == Status::Failed;
        for stage in (0..self.rules.goals.len()).rev() {
            self.begin(stage);
            is_wanted = is_wanted || self.fresh_gain(repair)? <= 1.0 - MIN_GAIN;
        }
        Ok(is_wanted)
    }

    /// Searches for the best option for a goal, which is confirmed if possible. There is no option
    /// if nothing passes or the current settings are good enough.
    pub fn optimize(&mut self, stage: usize) -> Result<Found, Halt> {
        self.begin(stage);
        let needs_change = self.confirm(CURRENT)? == Status::Failed;
        if needs_change && self.failure_in_search(CURRENT).is_none() {
            self.tighten(CURRENT);
        }
        let mut option = None;
        for _ in 0..MAX_ATTEMPTS {
            self.descend()?;
            let Some(best) = self.finalist(vec![self.center], needs_change)? else { break };
            let status = self.confirm(best)?;
            if status == Status::Confirmed || status == Status::Unconfirmed && option.is_none() {
                option = Some(best);
            }
            if status == Status::Confirmed || !self.tighten(best) {
                break;
            }
        }
        let mut risky = self.best_rejected(option, needs_change)?;
        if let Some(trial) = risky {
            // On the few seeds of the search, good settings can seem to fail the guard.
            let mut other = Some(trial);
            if self.guard(trial, None)? == Status::Failed {
                let milder = self.trials.milder(trial);
                other = if option.is_none() { self.finalist(milder, needs_change)? } else { None };
            }
            if let Some(other) = other
                && self.confirm(other)? != Status::Failed
            {
                option = Some(other);
                risky.take_if(|trial| *trial == other);
            }
        }
        Ok(Found { option, risky })
    }

    /// Returns the best of the `waiting` trials, or else of their smaller versions, that passes the
    /// guard in all conditions. Unless the current settings need a change, it must also improve the
    /// goal.
    fn finalist(
        &mut self,
        mut waiting: Vec<usize>,
        needs_change: bool,
    ) -> Result<Option<usize>, Halt> {
        let (mut tested, mut fallback) = (Vec::new(), None);
        while tested.len() < MAX_FINALISTS {
            waiting.retain(|trial| *trial != CURRENT && !tested.contains(trial));
            self.run(&waiting, self.seeds)?;
            let mut ranked = Vec::new();
            for &trial in &waiting {
                let is_new = self.statuses.get(&trial).is_none_or(|s| *s == Status::Confirmed);
                if is_new
                    && self.passes(trial, self.seeds)
                    && (needs_change || !self.is_marginal(trial))
                {
                    ranked.push((self.cost(trial, self.seeds), trial));
                }
            }
            let best = ranked.iter().min_by(|a, b| a.0.total_cmp(&b.0)).map(|(_, trial)| *trial);
            let Some(trial) = best else { break };
            tested.push(trial);
            if !needs_change && self.fresh_gain(trial)? > 1.0 - MIN_GAIN {
                continue;
            }
            match self.guard(trial, None)? {
                Status::Confirmed => return Ok(Some(trial)),
                Status::Unconfirmed => fallback = fallback.or(Some(trial)),
                Status::Failed => {}
            }
            waiting.extend(self.trials.milder(trial));
        }
        Ok(fallback)
    }

    /// Returns the trial that would be best without the guard, if it is much better than `option`.
    fn best_rejected(
        &mut self,
        option: Option<usize>,
        needs_change: bool,
    ) -> Result<Option<usize>, Halt> {
        let to_beat = match option {
            Some(option) => LARGE_GAIN * self.fresh_gain(option)?,
            None if needs_change => f64::INFINITY,
            None => 1.0 - 2.0 * MIN_GAIN,
        };
        let mut ranked = Vec::new();
        for trial in 1..self.trials.all.len() {
            let runs = self.trials.matrix.runs(trial, self.goal().condition, Seeds::Search).len();
            let seeds = runs.min(self.trials.request.seeds);
            let has_failed = self.verdicts.get(&trial) == Some(&Status::Failed);
            if seeds >= self.screening_seeds()
                && self.rules.limit.is_finite()
                && self.gain(trial, seeds) < to_beat
                && (has_failed
                    || (INFEASIBLE..f64::MAX).contains(&self.cost(trial, seeds))
                        && !self.passes(trial, seeds))
                && self.evaluate(trial, Seeds::Search, seeds).holds()
            {
                let changes = self.trials.all[trial].changes.len() as f64;
                ranked.push((self.gain(trial, seeds) + CHANGE_COST * changes, trial));
            }
        }
        ranked.sort_by(|a, b| a.0.total_cmp(&b.0));
        for &(_, trial) in ranked.iter().take(MAX_FINALISTS) {
            // Settings that are far worse even in the condition of the goal are not worth showing.
            let limit = MAX_SHOWN_EXCESS * self.rules.limit;
            let is_useless = |effect: &Effect| {
                let Statistic { metric, aggregate } = effect.change.statistic;
                // The convergence time is the slowest change of a run, so its median is a tail.
                let is_typical = aggregate == Aggregate::Median && metric != &metrics::CONVERGENCE;
                is_typical && effect.change.factor() > limit
            };
            let condition = self.goal().condition;
            let effects =
                self.trials.matrix.grade(trial, condition, self.rules.of(condition, None))?;
            if !effects.iter().any(is_useless)
                && self.fresh_gain(trial)? < to_beat
                && self.confirm_once(trial)?
            {
                return Ok(Some(trial));
            }
        }
        Ok(None)
    }

    /// Returns whether a trial passes the thresholds on the first fresh seeds.
    fn confirm_once(&mut self, trial: usize) -> Result<bool, Halt> {
        let count = self.first_count()?;
        let conditions = self.trials.matrix.limited_conditions();
        self.trials.matrix.run(&[trial], &conditions, Seeds::Fresh, count)?;
        Ok(self.evaluate(trial, Seeds::Fresh, count).holds())
    }

    /// Returns the number of fresh seeds on which thresholds are first evaluated.
    fn first_count(&mut self) -> Result<usize, Halt> {
        self.trials.matrix.first_count(self.condition_of(0))
    }

    /// Returns the factor by which a trial changes the goal on fresh seeds. An improvement that is
    /// not significant counts as 1.
    fn fresh_gain(&mut self, trial: usize) -> Result<f64, Halt> {
        let &Goal { statistic, condition, .. } = self.goal();
        let effects = self.trials.matrix.grade(trial, condition, self.rules.of(condition, None))?;
        let effect = effects.iter().find(|effect| effect.change.statistic == statistic);
        Ok(effect.filter(|effect| effect.grade != Grade::Same).map_or(1.0, |e| e.change.factor()))
    }

    /// Returns whether a trial passes the guard in all conditions.
    fn guard(&mut self, trial: usize, excuse: Option<Excuse>) -> Result<Status, Halt> {
        if let Some(known) = self.verdicts.get(&trial) {
            return Ok(*known);
        }
        let mut effects = Vec::new();
        // More seeds are worth their cost only after all conditions have passed on the first ones.
        'passes: for settles in [false, true] {
            effects.clear();
            for (place, condition) in self.order.clone().into_iter().enumerate() {
                let phrase = self.trials.matrix.conditions[condition].phrase;
                self.announce(&format!("testing a finalist {phrase}"), 0.6);
                let (matrix, rule) = (&mut self.trials.matrix, self.rules.of(condition, excuse));
                effects.extend(if settles {
                    matrix.settle(trial, condition, rule)?
                } else {
                    matrix.grade(trial, condition, rule)?
                });
                let fails = |e: &Effect| e.is_decisive || settles && e.grade == Grade::Excessive;
                if effects.iter().any(fails) {
                    self.order[..=place].rotate_right(1);
                    break 'passes;
                }
            }
        }
        Ok(*self.verdicts.entry(trial).or_insert(Status::of(effects)))
    }

    /// Returns the verdict of the fresh seeds on a trial's thresholds.
    pub fn confirm(&mut self, trial: usize) -> Result<Status, Halt> {
        if let Some(status) = self.statuses.get(&trial) {
            return Ok(*status);
        }
        let (first, conditions) = (self.first_count()?, self.trials.matrix.limited_conditions());
        let mut runs = first;
        let status = loop {
            self.trials.matrix.run(&[trial], &conditions, Seeds::Fresh, runs)?;
            let evaluation = self.evaluate(trial, Seeds::Fresh, runs);
            if !evaluation.holds() || self.failure_in_search(trial).is_some() {
                break Status::Failed;
            }
            let results = &evaluation.threshold_results;
            let is_early = runs < EARLY_FACTOR * first;
            let wanted = results.iter().enumerate().map(|(i, result)| {
                let done = self.trials.matrix.runs(trial, self.condition_of(i), Seeds::Fresh);
                self.runs_for(result, &done[..runs], is_early)
            });
            let wanted = wanted.max();
            match wanted.filter(|&wanted| wanted > runs) {
                Some(wanted) => {
                    let done = if trial == CURRENT { 0.0 } else { 0.85 };
                    self.announce(&format!("confirming on {wanted} fresh seeds"), done);
                    runs = wanted.min(2 * runs);
                }
                None if results.iter().all(|result| result.is_settled) => break Status::Confirmed,
                None => break Status::Unconfirmed,
            }
        };
        self.statuses.insert(trial, status);
        Ok(status)
    }

    /// Returns the total number of fresh runs to spend on a threshold that passes in the runs so
    /// far.
    fn runs_for(&self, result: &ThresholdResult, done: &[Run], is_early: bool) -> usize {
        let (budget, runs) = (self.trials.request.budget, done.len());
        if result.event_rate.is_some() {
            let needed = runs_needed(done, self.max_event_rate);
            let next = if runs < needed { needed } else { runs.saturating_add(needed) };
            let most = needed.saturating_mul(MAX_RUNS_FACTOR).min(MAX_RUNS);
            return if result.is_settled { runs } else { next.min(most) };
        }
        if matches!(result.threshold.aggregate, Aggregate::Min | Aggregate::Max) {
            return EXTREME_RUNS.min(budget);
        }
        match result.more_seeds.map(|more| runs + more as usize) {
            _ if !result.needs_runs() => runs,
            Some(needed) if needed <= 2 * budget => needed.max(runs + runs / 4).min(budget),
            _ if is_early => (2 * runs).min(budget),
            _ => runs,
        }
    }
}

/// Returns the number of event-free runs like these that bound the event rate by `rate`.
fn runs_needed(runs: &[Run], rate: f64) -> usize {
    libm::ceil(one_run_rate(runs) / rate - 1e-6) as usize
}

/// Returns the rate per node-hour that one run without an event bounds.
fn one_run_rate(runs: &[Run]) -> f64 {
    let exposure: f64 = runs.iter().map(|run| run.exposure_node_hours).sum();
    RUNS_MARGIN * poisson::interval(0).1 * runs.len() as f64 / exposure
}

/// Returns the rate that a zero-event threshold allows, given the runs of the current settings.
/// Fails if the requested rate needs too many runs.
pub(super) fn event_rate(
    request: &TuneRequest,
    zero: &Threshold,
    runs: &[Run],
) -> Result<f64, Error> {
    let rate = request.max_event_rate;
    if let Some(proof_runs) = request.max_proof_runs {
        return Ok(rate.max(one_run_rate(runs) / proof_runs.max(1) as f64));
    }
    let needed = runs_needed(runs, rate);
    if needed <= MAX_RUNS {
        return Ok(rate);
    }
    // The lowest rate that can be confirmed, rounded up to one significant digit.
    let lowest = one_run_rate(runs) / MAX_RUNS as f64;
    let (mut unit, mut decimals) = (1.0, 0);
    while unit > lowest {
        (unit, decimals) = (unit / 10.0, decimals + 1);
    }
    let lowest = libm::ceil(lowest / unit) * unit;
    Err(Error::Usage(format!(
        "{}: confirming `{}` to within {rate} events per node-hour needs too many runs ({needed}); \
         use --fp-rate {lowest:.decimals$}, or omit --fp-rate to use the lowest rate that \
         {MAX_PROOF_RUNS} runs can confirm",
        zero.metric.name, zero.expression,
    )))
}
