//! A pattern search (Hooke and Jeeves, "Direct search solution of numerical and statistical
//! problems", JACM 8, 1961) over the values of the knobs.
//!
//! Each step tries every knob one stride up and down, moves to the best result, and shortens the
//! stride if none is better. Candidates start with few seeds in the goal's condition. Only the
//! leaders get all seeds and the other cheap conditions.

use std::{collections::BTreeMap, rc::Rc};

use wavetank_reports::{
    Report, Statistic, conditions,
    scorecard::{self, Change},
};
use wavetank_sim_core::{
    metrics::{self, Topic},
    outcome::MetricKind,
    threshold::{Aggregate, Op, Percent},
};

use super::{
    Candidate, EndReason, Evaluation, Goal, MIN_GAIN, Status, TuneProgress, confirm::Rules,
    trials::Trials,
};
use crate::conditions::{CURRENT, Halt, Seeds};

/// The strides of the successive phases, as divisors of a knob's number of values.
const STRIDE_DIVISORS: [usize; 3] = [3, 5, usize::MAX];
/// The most values of a knob for which the result explains each one that it skips.
const FEW_VALUES: usize = 6;
/// The number of candidates that advance to more seeds together.
const HEAT_SIZE: usize = 3;
/// The most seeds on which candidates are compared after failed confirmations.
const MAX_SEARCH_SEEDS: usize = 64;
/// The fewest seeds on which a change is tested for having any effect.
const SIMPLIFY_SEEDS: usize = 8;
/// The cost up to which a change is reverted, beyond the noise. It outweighs small side effects.
const SIMPLIFY_MARGIN: f64 = 0.02;
/// The cost of changing a setting, as a fraction of the goal. It keeps changes minimal.
pub(super) const CHANGE_COST: f64 = 0.015;
/// The weight of a topic's worst regression against an equal improvement of the goal.
const REGRESSION_WEIGHT: f64 = 0.15;
/// The fraction of the allowed regression that candidates may use, which leaves room for noise.
const ALLOWANCE: f64 = 0.9;
/// The weight of an improvement of the goal's tail against an equal improvement of the goal.
const TAIL_WEIGHT: f64 = 0.25;
/// How many times more than the goal its tail must improve to count, because tails are noisy.
const TAIL_GAIN: f64 = 3.0;
/// The factor by which the mean must get worse for a worse tail to count.
const TAIL_MEAN: f64 = 1.5;
/// The headroom from which only rare outliers can explain a failed confirmation.
const OUTLIER_MARGIN: f64 = 0.25;
/// The smallest improvement of the cost that is worth a step.
const MIN_STEP: f64 = 0.005;
/// The cost from which a candidate is infeasible. Feasible costs are logarithms, and far lower.
pub(super) const INFEASIBLE: f64 = 100.0;
/// The headroom that candidates first need under a limit, as a fraction of it.
const INITIAL_MARGIN: f64 = 0.05;

/// The state of a search.
pub(super) struct Search<'a> {
    pub trials: Trials<'a>,
    pub rules: Rules,
    pub ended: EndReason,
    /// What the fresh seeds show about the thresholds, by trial.
    pub statuses: BTreeMap<usize, Status>,
    /// What the fresh seeds show about the guard, by trial.
    pub verdicts: BTreeMap<usize, Status>,
    /// The conditions in the order in which finalists are tested: those that last failed come
    /// first.
    pub order: Vec<usize>,
    /// The allowed rate of a zero-event threshold, per node-hour.
    pub max_event_rate: f64,
    /// The index of the goal that is being optimized.
    pub stage: usize,
    /// The number of seeds on which candidates are compared.
    pub seeds: usize,
    /// The best settings so far for this goal.
    pub center: usize,
    /// The headroom that candidates need, by threshold. It grows when a confirmation fails.
    margins: BTreeMap<usize, f64>,
    /// The stricter percentiles that candidates need, by threshold, after a confirmation has failed
    /// because of rare outliers.
    percentiles: BTreeMap<usize, Percent>,
    out_of_time: &'a dyn Fn() -> bool,
    progress: &'a dyn Fn(TuneProgress),
}

impl<'a> Search<'a> {
    pub fn new(
        trials: Trials<'a>,
        rules: Rules,
        max_event_rate: f64,
        out_of_time: &'a dyn Fn() -> bool,
        progress: &'a dyn Fn(TuneProgress),
    ) -> Self {
        Self {
            seeds: trials.request.seeds,
            order: (0..trials.matrix.conditions.len()).collect(),
            trials,
            rules,
            ended: EndReason::Exhausted,
            statuses: BTreeMap::new(),
            verdicts: BTreeMap::new(),
            max_event_rate,
            stage: 0,
            center: CURRENT,
            margins: BTreeMap::new(),
            percentiles: BTreeMap::new(),
            out_of_time,
            progress,
        }
    }

    /// Starts the search for a goal.
    pub fn begin(&mut self, stage: usize) {
        (self.stage, self.center, self.seeds) = (stage, CURRENT, self.trials.request.seeds);
    }

    /// Returns the goal that is being optimized.
    pub fn goal(&self) -> &Goal {
        &self.rules.goals[self.stage]
    }

    /// Reports a step, and the fraction of the current goal's work that is done. The last part of
    /// the whole is the table of results.
    pub fn announce(&self, step: &str, done: f64) {
        self.announce_step(&format!("{}: {step}", self.goal().name), done);
    }

    /// Like [`Self::announce`], for a step that belongs to no goal.
    pub fn announce_step(&self, step: &str, done: f64) {
        let done = (self.stage as f64 + done) / (self.rules.goals.len() + 1) as f64;
        (self.progress)(TuneProgress { step: step.to_owned(), done });
    }

    /// Moves the center to a local optimum.
    pub fn descend(&mut self) -> Result<(), Halt> {
        self.run(&[CURRENT, self.center], self.seeds)?;
        for (phase, divisor) in STRIDE_DIVISORS.into_iter().enumerate() {
            self.announce("searching", 0.15 * phase as f64);
            while !self.is_spent() {
                let neighbors = self.trials.neighbors(self.center, divisor, self.goal().ignored);
                let mut next = self.race(&neighbors)?;
                // Near a threshold, a gain often needs a second change that compensates for it.
                if next.is_none()
                    && !self.trials.matrix.limited_conditions().is_empty()
                    && let Some(tempting) = self.best_infeasible(&neighbors)
                {
                    let repairs = self.trials.neighbors(tempting, divisor, &[]);
                    next = self.race(&repairs)?;
                }
                let Some(next) = next else { break };
                self.center = next;
            }
        }
        self.simplify()
    }

    /// Reverts each change whose benefit is within the noise of the goal.
    fn simplify(&mut self) -> Result<(), Halt> {
        let seeds = self.seeds.max(SIMPLIFY_SEEDS);
        for knob in 0..self.trials.knobs.len() {
            let mut positions = self.trials.all[self.center].positions.clone();
            positions[knob] = self.trials.all[CURRENT].positions[knob];
            let simpler = self.trials.at(positions).filter(|t| ![self.center, CURRENT].contains(t));
            let Some(simpler) = simpler else { continue };
            self.run(&[CURRENT, self.center, simpler], seeds)?;
            let noise = self.noise([self.center, simpler]) + SIMPLIFY_MARGIN;
            if self.cost(simpler, seeds) < (self.cost(self.center, seeds) + noise).min(INFEASIBLE) {
                self.center = simpler;
            }
        }
        Ok(())
    }

    /// Returns two standard errors of the logarithm of the ratio of two trials' goals.
    fn noise(&self, trials: [usize; 2]) -> f64 {
        let &Goal { statistic, condition, .. } = self.goal();
        let [a, b] = trials.map(|trial| self.trials.matrix.runs(trial, condition, Seeds::Search));
        if statistic.metric.kind == MetricKind::Counter && statistic.metric.is_guarded() {
            let events = Statistic::new(statistic.metric, Aggregate::Count).value_over(a);
            return libm::log(1.0 + 2.0 / libm::sqrt(events.unwrap_or(0.0) + 1.0));
        }
        let value = |run| statistic.value_in_run(run);
        let logs = a.iter().zip(b).filter_map(|(a, b)| Some(libm::log(value(b)? / value(a)?)));
        let logs: Vec<f64> = logs.filter(|log| log.is_finite()).collect();
        let count = logs.len() as f64;
        let mean = logs.iter().sum::<f64>() / count;
        let squares: f64 = logs.iter().map(|log| (log - mean) * (log - mean)).sum();
        if count < 2.0 { 0.0 } else { 2.0 * libm::sqrt(squares / (count - 1.0) / count) }
    }

    /// Returns whether this goal's part of the budget is used up, and records why.
    fn is_spent(&mut self) -> bool {
        let runs = self.trials.matrix.run_counts[Seeds::Search as usize];
        if runs >= self.trials.request.budget * (self.stage + 1) / self.rules.goals.len() {
            self.ended = EndReason::Runs;
        } else if (self.out_of_time)() {
            self.ended = EndReason::Time;
        } else {
            return false;
        }
        true
    }

    /// Returns the conditions of the goal and of the thresholds.
    fn main_conditions(&self) -> Vec<usize> {
        [self.trials.matrix.limited_conditions(), vec![self.goal().condition]].concat()
    }

    /// Returns each condition of the search with its number of seeds, out of `seeds`.
    fn conditions(&self, seeds: usize) -> Vec<(usize, usize)> {
        let all = self.trials.matrix.conditions.iter().enumerate();
        let count = |(i, condition): (usize, &crate::conditions::Condition)| {
            if self.main_conditions().contains(&i) {
                return Some((i, seeds));
            }
            condition.is_cheap.then(|| (i, seeds.min(self.trials.request.seeds.div_ceil(2))))
        };
        all.filter_map(count).collect()
    }

    /// Runs trials in all conditions of the search.
    pub fn run(&mut self, trials: &[usize], seeds: usize) -> Result<(), Halt> {
        for (condition, count) in self.conditions(seeds) {
            self.trials.matrix.run(trials, &[condition], Seeds::Search, count)?;
        }
        Ok(())
    }

    /// Runs trials on the first few seeds, in the main conditions only.
    fn screen(&mut self, trials: &[usize]) -> Result<(), Halt> {
        let (conditions, seeds) = (self.main_conditions(), self.screening_seeds());
        self.trials.matrix.run(trials, &conditions, Seeds::Search, seeds)
    }

    /// The number of seeds with which every candidate starts.
    pub fn screening_seeds(&self) -> usize {
        self.trials.request.seeds.div_ceil(4).max(2)
    }

    /// Returns a candidate that beats the center on all seeds, if there is one.
    fn race(&mut self, candidates: &[usize]) -> Result<Option<usize>, Halt> {
        let (first, center) = (self.screening_seeds(), self.center);
        let candidates: Vec<usize> = candidates.iter().copied().filter(|t| *t != center).collect();
        self.screen(&candidates)?;
        let to_beat = self.cost(center, self.seeds) - MIN_STEP;
        // On few seeds, a candidate may beat either the center's true cost or its cost on those.
        let mut ranked = self.beating(&candidates, first, to_beat);
        if let Some(combined) = self.combination(&ranked).filter(|trial| !ranked.contains(trial)) {
            self.screen(&[combined])?;
            ranked.push(combined);
            ranked = self.beating(&ranked, first, to_beat);
        }
        let mut heats = if to_beat > INFEASIBLE / 2.0 { usize::MAX } else { 2 };
        for heat in ranked.chunks(HEAT_SIZE) {
            self.run(heat, first)?;
            let (mut heat, mut seeds) = (self.beating(heat, first, to_beat), first);
            heats -= usize::from(!heat.is_empty());
            while seeds < self.seeds && !heat.is_empty() {
                seeds = (4 * seeds).min(self.seeds);
                self.run(&heat, seeds)?;
                heat = self.beating(&heat, seeds, to_beat);
            }
            if !heat.is_empty() || heats == 0 || self.is_spent() {
                return Ok(heat.first().copied());
            }
        }
        Ok(None)
    }

    /// Returns the trials that beat the center on the first `seeds` seeds, best first.
    fn beating(&mut self, trials: &[usize], seeds: usize, to_beat: f64) -> Vec<usize> {
        let same_seeds = self.cost(self.center, seeds) - MIN_STEP;
        let limit = if same_seeds < INFEASIBLE / 2.0 { to_beat.max(same_seeds) } else { to_beat };
        let mut costs: Vec<(f64, usize)> =
            trials.iter().map(|&t| (self.cost(t, seeds), t)).collect();
        costs.retain(|(cost, _)| *cost < limit);
        costs.sort_by(|a, b| a.0.total_cmp(&b.0));
        costs.into_iter().map(|(_, trial)| trial).collect()
    }

    /// Returns the trial that combines the moves of the ranked trials, preferring the better ones.
    fn combination(&mut self, ranked: &[usize]) -> Option<usize> {
        let mut positions = self.trials.all[self.center].positions.clone();
        for (knob, position) in positions.iter_mut().enumerate() {
            let mut moves = ranked.iter().map(|&trial| self.trials.all[trial].positions[knob]);
            *position = moves.find(|to| to != position).unwrap_or(*position);
        }
        self.trials.near(positions).filter(|&trial| trial != self.center)
    }

    /// Returns the infeasible trial with the best goal, if that beats the center's.
    fn best_infeasible(&mut self, trials: &[usize]) -> Option<usize> {
        let seeds = self.screening_seeds();
        let mut best = (self.gain(self.center, seeds), None);
        for &trial in trials {
            let factor = self.gain(trial, seeds);
            if factor < best.0 && self.cost(trial, seeds) >= INFEASIBLE {
                best = (factor, Some(trial));
            }
        }
        best.1
    }

    /// Returns the cost of a trial on the first `seeds` search seeds. Lower is better.
    pub fn cost(&mut self, trial: usize, seeds: usize) -> f64 {
        if self.trials.matrix.is_aborted(trial) {
            return f64::MAX;
        }
        let evaluation = self.evaluate(trial, Seeds::Search, seeds);
        let mut violation = evaluation.shortfall();
        for (i, result) in evaluation.threshold_results.iter().enumerate() {
            let wanted = self.margins.get(&i).copied().unwrap_or(INITIAL_MARGIN);
            // A margin is only a preference, so any real failure weighs more.
            let lacking = result.margin().map_or(0.0, |margin| (wanted - margin).clamp(0.0, 1.0));
            violation += 0.1 * lacking + if result.passed { 0.0 } else { 0.1 };
            if let Some(&percentile) = self.percentiles.get(&i) {
                let tail =
                    Statistic::new(result.threshold.metric, Aggregate::Percentile(percentile));
                let value = tail.value(&self.report(trial, self.condition_of(i), seeds));
                violation += if value > Some(result.threshold.value) { 0.05 } else { 0.0 };
            }
        }
        let gain = log(self.gain(trial, seeds));
        let mut cost = gain;
        if self.rules.limit.is_finite() {
            let (excess, regressions) = self.regressions(trial, seeds);
            violation += excess;
            cost += REGRESSION_WEIGHT * regressions;
        }
        // Removing frequent stragglers is worth a change, even if the median stays the same.
        cost +=
            TAIL_WEIGHT * (log(TAIL_GAIN * self.factor(self.tail(), trial, seeds)) - gain).min(0.0);
        if self.statuses.get(&trial).is_some_and(|status| *status != Status::Confirmed) {
            violation += 0.2;
        }
        if violation > 0.0 {
            return INFEASIBLE + 10.0 * violation;
        }
        cost + CHANGE_COST * self.trials.all[trial].changes.len() as f64
    }

    /// Returns how far a trial exceeds the guard, and the sum of each topic's worst regression.
    /// Both are logarithms, and cover the conditions in which the trial has run.
    pub fn regressions(&mut self, trial: usize, seeds: usize) -> (f64, f64) {
        let allowed = log(1.0 + ALLOWANCE * (self.rules.limit - 1.0));
        let (mut excess, mut by_topic) = (0.0, Vec::<(Topic, f64)>::new());
        for (condition, count) in self.conditions(seeds) {
            if self.trials.matrix.runs(trial, condition, Seeds::Search).len() < count {
                continue;
            }
            let [a, b] = [CURRENT, trial].map(|trial| self.report(trial, condition, count));
            let exempt = self.rules.of(condition, None).guard.exempt;
            for statistic in conditions::statistics(&[&a, &b], &[]) {
                if exempt.contains(&statistic) || !is_steady(statistic, [&a, &b], condition) {
                    continue;
                }
                let factor = Change::new(statistic, [&a, &b]).factor();
                excess += (log(factor) - allowed).max(0.0);
                let topic = statistic.metric.topic;
                match by_topic.iter_mut().find(|worst| worst.0 == topic) {
                    Some((_, worst)) => *worst = worst.max(log(factor)),
                    None => by_topic.push((topic, log(factor).max(0.0))),
                }
            }
        }
        (excess, by_topic.iter().map(|(_, worst)| worst).sum())
    }

    /// Returns the factor by which a trial changes the goal on the first `seeds` search seeds.
    pub fn gain(&mut self, trial: usize, seeds: usize) -> f64 {
        self.factor(self.goal().statistic, trial, seeds)
    }

    fn factor(&mut self, statistic: Statistic, trial: usize, seeds: usize) -> f64 {
        let [a, b] = [CURRENT, trial].map(|trial| self.report(trial, self.goal().condition, seeds));
        Change::new(statistic, [&a, &b]).factor()
    }

    /// Returns the p90 of a goal that is a median, or else the goal itself.
    fn tail(&self) -> Statistic {
        let goal = self.goal().statistic;
        let aggregate = Aggregate::Percentile(Percent::thousandths(90_000));
        if goal.aggregate == Aggregate::Median { Statistic { aggregate, ..goal } } else { goal }
    }

    /// Returns whether a trial improves the goal by too little to be worth a change.
    pub fn is_marginal(&mut self, trial: usize) -> bool {
        self.gain(trial, self.seeds) > 1.0 - MIN_GAIN
    }

    fn report(&mut self, trial: usize, condition: usize, seeds: usize) -> Rc<Report> {
        self.trials.matrix.report(trial, condition, Seeds::Search, seeds)
    }

    /// Evaluates the thresholds on a trial's first `count` runs on a set of seeds.
    pub fn evaluate(&mut self, trial: usize, seeds: Seeds, count: usize) -> Evaluation {
        // The first condition is the user's scenario, whose runs may end early.
        let mut conditions = [vec![0], self.trials.matrix.limited_conditions()].concat();
        conditions.dedup();
        let evaluate = |condition| {
            let report = self.trials.matrix.report(trial, condition, seeds, count);
            Evaluation::of(&report, self.trials.request.seeds, self.max_event_rate)
        };
        conditions.into_iter().map(evaluate).reduce(Evaluation::and).expect("a first condition")
    }

    /// Returns the condition of the threshold at an index of an [`Evaluation`].
    pub fn condition_of(&self, threshold: usize) -> usize {
        let all = self.trials.matrix.thresholds.iter().enumerate();
        all.flat_map(|(i, own)| own.iter().map(move |_| i)).nth(threshold).unwrap_or(0)
    }

    /// Returns the evaluation of a trial's search runs, if it has any and they fail a threshold.
    pub fn failure_in_search(&mut self, trial: usize) -> Option<Evaluation> {
        let matrix = &self.trials.matrix;
        let has_run = |&c: &usize| !matrix.runs(trial, c, Seeds::Search).is_empty();
        let has_runs = matrix.limited_conditions().iter().all(has_run);
        Some(self.evaluate(trial, Seeds::Search, usize::MAX)).filter(|e| has_runs && !e.holds())
    }

    /// Returns whether a trial passes the thresholds and the guard on the search seeds.
    pub fn passes(&mut self, trial: usize, seeds: usize) -> bool {
        !self.trials.matrix.is_aborted(trial)
            && self.evaluate(trial, Seeds::Search, seeds).holds()
            && (self.rules.limit.is_infinite() || self.regressions(trial, seeds).0 == 0.0)
    }

    /// Demands more headroom and more seeds after a trial's thresholds were not confirmed. Returns
    /// whether another candidate could do better.
    pub fn tighten(&mut self, trial: usize) -> bool {
        let fresh = self.evaluate(trial, Seeds::Fresh, usize::MAX);
        let search = self.evaluate(trial, Seeds::Search, self.seeds);
        let mut can_help = false;
        for (i, result) in fresh.threshold_results.iter().enumerate() {
            if result.passed && !result.needs_runs() {
                continue;
            }
            can_help = true;
            // Use the amount by which the search seeds were too optimistic, within reason.
            let seen = search.threshold_results[i].margin().unwrap_or(0.0);
            if let Aggregate::Percentile(percentile) = result.threshold.aggregate
                && matches!(result.threshold.op, Op::Less | Op::LessOrEqual)
                && seen > OUTLIER_MARGIN
            {
                // More headroom would not help. Demand four times fewer outliers instead.
                let stricter = self.percentiles.entry(i).or_insert(percentile);
                let beyond = 100_000 - 100_000 * stricter.numerator() / Percent::WHOLE;
                *stricter = Percent::thousandths(100_000 - beyond / 4);
                self.seeds = self.seeds.max(MAX_SEARCH_SEEDS);
                continue;
            }
            let optimism = (seen - result.margin().unwrap_or(0.0)).clamp(0.0, 0.2);
            let margin = self.margins.entry(i).or_insert(INITIAL_MARGIN);
            *margin = (margin.max(optimism) + INITIAL_MARGIN).min(0.5);
        }
        // A rare failure shows only on as many seeds as it took to find it.
        let needed = if fresh.holds() { 2 * self.seeds } else { fresh.seeds };
        self.seeds = needed.min(MAX_SEARCH_SEEDS).max(self.seeds);
        can_help
    }

    /// Returns the reason against each value of the knobs that have only a few, apart from the
    /// current values. The reasons come from the runs that the search has already made.
    pub fn objections(&mut self) -> Vec<((String, String), String)> {
        let mut all = Vec::new();
        for (i, knob) in self.trials.knobs.clone().into_iter().enumerate() {
            let current = self.trials.all[CURRENT].positions[i];
            let others = knob.values.iter().enumerate().filter(|(at, _)| *at != current);
            for (_, value) in others.filter(|_| knob.values.len() <= FEW_VALUES) {
                let change = [(knob.path.clone(), value.clone())];
                let trial = self.trials.all.iter().position(|trial| trial.changes == change);
                let why = trial.and_then(|trial| self.objection(trial));
                let [change] = change;
                all.push((
                    change,
                    why.unwrap_or_else(|| "the search did not try it alone".to_owned()),
                ));
            }
        }
        all
    }

    /// Returns a trial's failed threshold or else its worst regression, if it has any runs.
    fn objection(&mut self, trial: usize) -> Option<String> {
        let results = self.failure_in_search(trial).map(|failure| failure.threshold_results);
        if let Some(failed) = results.iter().flatten().find(|result| !result.passed) {
            let threshold = &failed.threshold;
            return Some(format!("fails {}: {}", threshold.metric.name, threshold.expression));
        }
        let mut changes = Vec::new();
        for condition in 0..self.trials.matrix.conditions.len() {
            let runs = [CURRENT, trial]
                .map(|t| self.trials.matrix.runs(t, condition, Seeds::Search).len());
            let count @ 1.. = runs[0].min(runs[1]) else { continue };
            let [a, b] = [CURRENT, trial].map(|trial| self.report(trial, condition, count));
            let steady = conditions::statistics(&[&a, &b], &[]).into_iter();
            let steady = steady.filter(|&statistic| is_steady(statistic, [&a, &b], condition));
            changes.extend(steady.map(|statistic| (Change::new(statistic, [&a, &b]), count)));
        }
        let (worst, runs) = changes.iter().max_by(|a, b| a.0.factor().total_cmp(&b.0.factor()))?;
        Some(if worst.factor() >= scorecard::LARGE {
            format!("{} in {}", worst.brief(), crate::reports::units::plural(runs, "run"))
        } else {
            "the search found no safe gain".to_owned()
        })
    }

    /// Returns the trials that ran with all search seeds in the condition of some goal.
    pub fn candidates(&mut self) -> Vec<Candidate> {
        let (seeds, mut all) = (self.trials.request.seeds, Vec::new());
        for trial in 0..self.trials.all.len() {
            let value = |goal: &Goal| {
                let runs = self.trials.matrix.runs(trial, goal.condition, Seeds::Search);
                goal.statistic.value_over(runs.get(..seeds)?)
            };
            let values: Vec<Option<f64>> = self.rules.goals.iter().map(value).collect();
            if values.iter().all(Option::is_none) {
                continue;
            }
            let is_guarded = self.verdicts.get(&trial).map(|verdict| *verdict != Status::Failed);
            let passed = self.statuses.get(&trial) != Some(&Status::Failed)
                && is_guarded.unwrap_or_else(|| self.passes(trial, seeds));
            all.push(Candidate { changes: self.trials.all[trial].changes.clone(), values, passed });
        }
        all
    }
}

fn log(factor: f64) -> f64 {
    libm::log(factor.clamp(1e-3, 1e3))
}

/// Returns whether the few seeds of a search can compare a metric. The others wait for the
/// finalists.
fn is_steady(statistic: Statistic, [a, b]: [&Report; 2], condition: usize) -> bool {
    let metric = statistic.metric;
    let is_main = scorecard::all().any(|main| main.metric == metric);
    statistic.value(b).is_some()
        && match metric.kind {
            // Under stress, the convergence time is that of the slowest straggler.
            MetricKind::Trend if metric == &metrics::CONVERGENCE => condition == 0,
            // A tail jumps when a few samples change, so the mean must agree.
            MetricKind::Trend if statistic.aggregate != Aggregate::Median => {
                is_main
                    && Change::new(Statistic::new(metric, Aggregate::Mean), [a, b]).factor()
                        > TAIL_MEAN
            }
            MetricKind::Trend => is_main,
            MetricKind::Counter => {
                metric.is_problem()
                    && a.occurrences(metric) == 0
                    && b.view(metric).runs_with_events() > 1
            }
            MetricKind::Gauge => true,
        }
}
