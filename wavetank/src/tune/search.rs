//! A pattern search (Hooke and Jeeves, "Direct search solution of numerical and statistical
//! problems", JACM 8, 1961) over the values of the knobs.
//!
//! Each step tries every knob one stride up and down, moves to the best result, and shortens the
//! stride if none is better. Candidates start with few seeds, and only the leaders get all of them.

use std::collections::BTreeMap;

use wavetank_reports::{
    Statistic, compare,
    report::ThresholdVerdict,
    scorecard::{self, Change},
};
use wavetank_sim_core::{
    metrics,
    threshold::{Aggregate, Op, Percent},
};

use super::{
    Candidate, Choice, EndReason, MIN_GAIN, Rejected, Status, TuneProgress,
    trials::{CURRENT, Halt, Seeds, Trials},
};

/// The strides of the successive phases, as divisors of a knob's number of values.
const STRIDE_DIVISORS: [usize; 3] = [3, 8, usize::MAX];
/// Up to this number of combinations, all of them are tried.
const SMALL_GRID: usize = 50;
/// The number of candidates that advance to more seeds together.
const HEAT_SIZE: usize = 3;
/// The most candidates that are confirmed for one goal.
const MAX_ATTEMPTS: usize = 6;
/// The most seeds on which candidates are compared after failed confirmations.
const MAX_SEEDS: usize = 64;
/// The fewest seeds on which a change is tested for having any effect.
const SIMPLIFY_SEEDS: usize = 8;
/// The cost of changing a setting, as a fraction of the goal. It keeps changes minimal.
const CHANGE_COST: f64 = 0.015;
/// The weight of a guarded metric's regression against an equal improvement of the goal.
const REGRESSION_WEIGHT: f64 = 0.05;
/// The weight of an improvement of the goal's tail against an equal improvement of the goal.
const TAIL_WEIGHT: f64 = 0.25;
/// How many times more than the goal its tail must improve to count, because tails are noisy.
const TAIL_GAIN: f64 = 3.0;
/// The headroom from which only rare outliers can explain a failed confirmation.
const OUTLIER_MARGIN: f64 = 0.25;
/// The smallest improvement of the cost that is worth a step.
const MIN_STEP: f64 = 0.005;
/// The cost from which a candidate is infeasible. Feasible costs are logarithms, and far lower.
const INFEASIBLE: f64 = 100.0;
/// The headroom that candidates first need under a limit, as a fraction of it.
const INITIAL_MARGIN: f64 = 0.05;

/// The state of a search.
pub(super) struct Search<'a> {
    pub trials: Trials<'a>,
    pub ended: EndReason,
    pub rejected: Vec<Rejected>,
    /// The verdict of the fresh seeds for each trial that has one.
    pub statuses: BTreeMap<usize, Status>,
    /// The metric that is being optimized.
    pub goal: Statistic,
    /// The headroom that candidates need, by threshold. It grows when a confirmation fails.
    margins: BTreeMap<usize, f64>,
    /// The values of `retransmit_mult` that left too many stragglers on the fresh seeds.
    too_low: Vec<String>,
    /// The stricter percentiles that candidates need, by threshold, after a confirmation has failed
    /// because of rare outliers.
    percentiles: BTreeMap<usize, Percent>,
    /// The fraction of the allowed regression that candidates may use.
    allowance: f64,
    /// The number of seeds on which candidates are compared.
    seeds: usize,
    /// The best settings so far for this goal.
    center: usize,
    /// The network changes under which each option fails.
    fragile: BTreeMap<usize, Vec<String>>,
    /// The option's name, its index, and the number of options.
    stage: (String, usize, usize),
    out_of_time: &'a dyn Fn() -> bool,
    progress: &'a dyn Fn(TuneProgress),
}

impl<'a> Search<'a> {
    pub fn new(
        trials: Trials<'a>,
        out_of_time: &'a dyn Fn() -> bool,
        progress: &'a dyn Fn(TuneProgress),
    ) -> Self {
        Self {
            seeds: trials.request.seeds,
            trials,
            ended: EndReason::Exhausted,
            rejected: Vec::new(),
            statuses: BTreeMap::new(),
            goal: Statistic::default_for(&metrics::BANDWIDTH_NODE),
            margins: BTreeMap::new(),
            too_low: Vec::new(),
            percentiles: BTreeMap::new(),
            allowance: 0.9,
            center: CURRENT,
            fragile: BTreeMap::new(),
            stage: (String::new(), 0, 1),
            out_of_time,
            progress,
        }
    }

    /// Starts the search for option number `index` of `count`.
    pub fn begin(&mut self, name: &str, goal: Statistic, index: usize, count: usize) {
        (self.goal, self.stage) = (goal, (name.to_owned(), index, count));
        (self.center, self.seeds) = (CURRENT, self.trials.request.seeds);
    }

    /// Reports a step, and the fraction of the current option's work that is done.
    pub fn announce(&self, step: &str, done: f64) {
        let (name, index, count) = &self.stage;
        let done = (*index as f64 + done) / *count as f64;
        (self.progress)(TuneProgress { step: format!("{name}: {step}"), done });
    }

    /// Returns the best confirmed option for the goal, or else the first unconfirmed one. Returns
    /// `None` if nothing passes or the current settings are good enough.
    pub fn optimize(&mut self) -> Result<Option<usize>, Halt> {
        let mut found = None;
        for _ in 0..MAX_ATTEMPTS {
            self.descend()?;
            let best = self.center;
            if self.is_marginal(best, Seeds::Search, self.seeds) && self.current_passes()? {
                break;
            }
            if self.center != best {
                // The current settings failed on fresh seeds, and the search has moved on.
                continue;
            }
            if self.statuses.contains_key(&best) && self.statuses[&best] != Status::Confirmed
                || !self.passes(best, Seeds::Search, self.seeds)
            {
                break;
            }
            let status = self.confirm(best)?;
            let is_marginal = self.is_marginal(best, Seeds::Fresh, self.scorecard_seeds());
            if status != Status::Failed && is_marginal && self.current_passes()? {
                break;
            }
            match status {
                Status::Confirmed => found = Some(best),
                Status::Unconfirmed => found = found.or(Some(best)),
                Status::Failed => {}
            }
            if status == Status::Confirmed || !self.tighten(best) {
                break;
            }
        }
        self.note_rejected(found)?;
        Ok(found.filter(|&trial| trial != CURRENT))
    }

    /// Makes the runs that the result needs, given the trials of all options.
    pub fn finish(&mut self, options: &[usize]) -> Result<(), Halt> {
        self.announce("checking other network conditions", 0.95);
        for &option in options {
            let failing = self.trials.failing_environments(option)?;
            self.fragile.insert(option, failing);
        }
        if options.is_empty() {
            self.current_passes()?;
        }
        let shown: Vec<usize> = self.nearest().into_iter().chain([CURRENT]).collect();
        self.trials.run(&shown, Seeds::Fresh, self.scorecard_seeds())
    }

    /// Returns the best settings so far, unless the current settings are known to be good enough.
    pub fn nearest(&self) -> Option<usize> {
        let is_needed = self.statuses.get(&CURRENT).is_none_or(|status| *status == Status::Failed);
        (is_needed && self.center != CURRENT).then_some(self.center)
    }

    /// Returns whether the current settings pass on the search seeds and on fresh seeds.
    fn current_passes(&mut self) -> Result<bool, Halt> {
        if !self.passes(CURRENT, Seeds::Search, self.trials.request.seeds) {
            self.statuses.insert(CURRENT, Status::Failed);
        }
        let is_new = !self.statuses.contains_key(&CURRENT);
        let failed = self.confirm(CURRENT)? == Status::Failed;
        if failed && is_new {
            self.tighten(CURRENT);
            if self.center == CURRENT {
                self.descend()?;
            }
        }
        Ok(!failed)
    }

    /// Moves the center to a local optimum.
    fn descend(&mut self) -> Result<(), Halt> {
        self.trials.run(&[CURRENT, self.center], Seeds::Search, self.seeds)?;
        for (phase, divisor) in STRIDE_DIVISORS.into_iter().enumerate() {
            self.announce("searching", 0.25 * phase as f64);
            while !self.is_spent() {
                let neighbors = self.neighbors(self.center, divisor);
                let mut next = self.race(&neighbors)?;
                // Along a limit, progress takes two changes: one gains, and one makes room for it.
                let has_limits =
                    !self.trials.report(CURRENT, Seeds::Search, 1).thresholds.is_empty();
                if next.is_none()
                    && has_limits
                    && let Some(tempting) = self.best_infeasible(&neighbors)
                {
                    let repairs = self.neighbors(tempting, divisor);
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
            self.trials.run(&[CURRENT, self.center, simpler], Seeds::Search, seeds)?;
            let [a, b] = [self.center, simpler].map(|trial| &self.trials.all[trial].runs[0]);
            let value = |run| self.goal.value_in_run(run);
            let logs = a.iter().zip(b).filter_map(|(a, b)| Some(libm::log(value(b)? / value(a)?)));
            let logs: Vec<f64> = logs.filter(|log| log.is_finite()).collect();
            let count = logs.len() as f64;
            let mean = logs.iter().sum::<f64>() / count;
            let squares: f64 = logs.iter().map(|log| (log - mean) * (log - mean)).sum();
            // Two standard errors, or zero if there are too few values.
            let noise =
                if count < 2.0 { 0.0 } else { 2.0 * libm::sqrt(squares / (count - 1.0) / count) };
            if self.cost(simpler, seeds) < (self.cost(self.center, seeds) + noise).min(INFEASIBLE) {
                self.center = simpler;
            }
        }
        Ok(())
    }

    /// Returns whether this option's part of the budget is used up, and records why.
    fn is_spent(&mut self) -> bool {
        let (_, index, count) = self.stage;
        let runs = self.trials.run_counts[Seeds::Search as usize];
        if runs >= self.trials.request.budget * (index + 1) / count {
            self.ended = EndReason::Runs;
        } else if (self.out_of_time)() {
            self.ended = EndReason::Time;
        } else {
            return false;
        }
        true
    }

    /// Returns the trials one stride away from a trial, or all trials if there are only a few.
    fn neighbors(&mut self, trial: usize, divisor: usize) -> Vec<usize> {
        let sizes: Vec<usize> = self.trials.knobs.iter().map(|knob| knob.values.len()).collect();
        let grid = sizes.iter().fold(1_usize, |all, size| all.saturating_mul(*size));
        let mut all: Vec<Vec<usize>> = Vec::new();
        if grid <= SMALL_GRID {
            let digit =
                |rest: &mut usize, size: &usize| Some(std::mem::replace(rest, *rest / size) % size);
            all.extend((0..grid).map(|index| sizes.iter().scan(index, digit).collect::<Vec<_>>()));
        } else {
            let from = &self.trials.all[trial].positions;
            for (knob, size) in sizes.iter().enumerate() {
                let (at, stride) = (from[knob], (size / divisor).max(1));
                let origin = self.trials.all[CURRENT].positions[knob];
                for to in [at.saturating_sub(stride), (at + stride).min(size - 1), origin] {
                    all.push([&from[..knob], &[to], &from[knob + 1..]].concat());
                }
            }
        }
        let mut trials: Vec<usize> =
            all.into_iter().filter_map(|at| self.valid_trial(at)).collect();
        trials.sort_unstable();
        trials.dedup();
        trials.retain(|&other| other != self.center);
        trials
    }

    /// Returns the trial at these positions. A tuned `probe_timeout` is lowered until it fits.
    fn valid_trial(&mut self, mut positions: Vec<usize>) -> Option<usize> {
        let timeout =
            self.trials.knobs.iter().position(|knob| knob.path.ends_with("probe_timeout"));
        loop {
            if let Some(trial) = self.trials.at(positions.clone()) {
                return Some(trial);
            }
            positions[timeout?] = positions[timeout?].checked_sub(1)?;
        }
    }

    /// The number of seeds with which every candidate starts.
    fn screening_seeds(&self) -> usize {
        self.trials.request.seeds.div_ceil(4)
    }

    /// Returns a candidate that beats the center on all seeds, if there is one.
    fn race(&mut self, candidates: &[usize]) -> Result<Option<usize>, Halt> {
        let (first, center) = (self.screening_seeds(), self.center);
        self.trials.run(candidates, Seeds::Search, first)?;
        let to_beat = self.cost(center, self.seeds) - MIN_STEP;
        // On few seeds, a candidate may beat either the center's true cost or its cost on those.
        let mut ranked = self.beating(candidates, first, to_beat);
        if let Some(combined) = self.combination(&ranked).filter(|trial| !ranked.contains(trial)) {
            self.trials.run(&[combined], Seeds::Search, first)?;
            ranked.push(combined);
            ranked = self.beating(&ranked, first, to_beat);
        }
        let heats = if to_beat > INFEASIBLE / 2.0 { usize::MAX } else { 2 };
        for heat in ranked.chunks(HEAT_SIZE).take(heats) {
            let (mut heat, mut seeds) = (heat.to_vec(), first);
            while seeds < self.seeds && !heat.is_empty() {
                seeds = (4 * seeds).min(self.seeds);
                self.trials.run(&heat, Seeds::Search, seeds)?;
                heat = self.beating(&heat, seeds, to_beat);
            }
            if !heat.is_empty() || self.is_spent() {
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
        self.valid_trial(positions).filter(|&trial| trial != self.center)
    }

    /// Returns the infeasible trial with the best goal, if that beats the center's.
    fn best_infeasible(&mut self, trials: &[usize]) -> Option<usize> {
        let seeds = self.screening_seeds();
        let mut best = (self.change(self.goal, self.center, Seeds::Search, seeds).factor(), None);
        for &trial in trials {
            let factor = self.change(self.goal, trial, Seeds::Search, seeds).factor();
            if factor < best.0 && self.cost(trial, seeds) >= INFEASIBLE {
                best = (factor, Some(trial));
            }
        }
        best.1
    }

    /// Returns the cost of a trial on the first `seeds` search seeds. Lower is better.
    fn cost(&mut self, trial: usize, seeds: usize) -> f64 {
        if self.trials.all[trial].aborted {
            return f64::MAX;
        }
        let log = |factor: f64| libm::log(factor.clamp(1e-3, 1e3));
        let evaluation = self.trials.evaluate(trial, Seeds::Search, seeds);
        let mut violation = evaluation.shortfall();
        for (i, result) in evaluation.threshold_results.iter().enumerate() {
            let wanted = self.margins.get(&i).copied().unwrap_or(INITIAL_MARGIN);
            // A margin is only a preference, so any real failure weighs more.
            let lacking = result.margin().map_or(0.0, |margin| (wanted - margin).clamp(0.0, 1.0));
            violation += 0.1 * lacking + if result.passed { 0.0 } else { 0.1 };
            if let Some(&percentile) = self.percentiles.get(&i) {
                let tail = Statistic {
                    aggregate: Aggregate::Percentile(percentile),
                    ..result.statistic()
                };
                let value = tail.value(&self.trials.report(trial, Seeds::Search, seeds));
                violation += if value > Some(result.threshold.value) { 0.05 } else { 0.0 };
            }
        }
        let allowed = log(1.0 + self.allowance * (self.trials.request.max_regression - 1.0));
        let gain = log(self.change(self.goal, trial, Seeds::Search, seeds).factor());
        let mut cost = gain;
        for change in self.guarded(trial, Seeds::Search, seeds) {
            if self.trials.request.max_regression.is_finite() {
                violation += (log(change.factor()) - allowed).max(0.0);
                cost += REGRESSION_WEIGHT * log(change.factor()).max(0.0);
            }
        }
        if self.goal.aggregate == Aggregate::Median {
            // Removing frequent stragglers is worth a change, even if the median stays the same.
            let aggregate = Aggregate::Percentile(Percent::thousandths(90_000));
            let tail =
                self.change(Statistic { aggregate, ..self.goal }, trial, Seeds::Search, seeds);
            cost += TAIL_WEIGHT * (log(TAIL_GAIN * tail.factor()) - gain).min(0.0);
        }
        if self.statuses.get(&trial).is_some_and(|status| *status != Status::Confirmed)
            || self.retransmit_mult(trial).is_some_and(|value| self.too_low.contains(value))
        {
            violation += 0.2;
        }
        if violation > 0.0 {
            return INFEASIBLE + 10.0 * violation;
        }
        cost + CHANGE_COST * self.trials.all[trial].changes.len() as f64
    }

    /// Returns the change of a metric from the current settings to a trial's.
    pub fn change(
        &mut self,
        statistic: Statistic,
        trial: usize,
        seeds: Seeds,
        count: usize,
    ) -> Change {
        let [a, b] = [CURRENT, trial].map(|trial| self.trials.report(trial, seeds, count));
        Change::new(statistic, [&a, &b])
    }

    /// Returns the changes of the guarded metrics, largest regression first.
    fn guarded(&mut self, trial: usize, seeds: Seeds, count: usize) -> Vec<Change> {
        let [a, b] = [CURRENT, trial].map(|trial| self.trials.report(trial, seeds, count));
        // A limit on the median says nothing about the tail, so the tail stays guarded.
        let rank = |aggregate| match aggregate {
            Aggregate::Percentile(percentile) => percentile,
            Aggregate::Max => Percent::thousandths(100_000),
            _ => Percent::thousandths(50_000),
        };
        let is_guarded = |statistic: &Statistic| {
            let limits = a.thresholds.iter().filter_map(ThresholdVerdict::threshold);
            let mut limits = limits.filter(|limit| limit.metric == statistic.metric);
            *statistic != self.goal && limits.all(|l| rank(l.aggregate) < rank(statistic.aggregate))
        };
        // A p99 jumps once 1% of the updates wait for a push/pull sync. The fresh seeds must also
        // pass at p99.5, so that a rate just above 1% cannot slip through by chance. That rate depends
        // on `retransmit_mult`. For other changes, one straggler would reject a good candidate.
        let is_risky = self.retransmit_mult(trial).is_some();
        let with_margin = |statistic: Statistic| {
            let is_tail = seeds == Seeds::Fresh
                && is_risky
                && rank(statistic.aggregate) == Percent::thousandths(99_000);
            let aggregate = Aggregate::Percentile(Percent::thousandths(99_500));
            [Some(statistic), is_tail.then_some(Statistic { aggregate, ..statistic })]
        };
        // Only the main rows must keep their data. The others may vanish along with their problem.
        let mut problems = scorecard::statistics(&[&a, &b]);
        problems.retain(|f| scorecard::position(f).is_none() && f.value(&b).is_some());
        // The search seeds are too few to tell whether an existing problem has become more frequent.
        problems.retain(|f| seeds == Seeds::Fresh || a.occurrences(f.metric) == 0);
        let statistics =
            scorecard::all().chain(problems).filter(is_guarded).flat_map(with_margin).flatten();
        let mut changes: Vec<Change> =
            statistics.map(|statistic| Change::new(statistic, [&a, &b])).collect();
        changes.sort_by(|a, b| b.factor().total_cmp(&a.factor()));
        changes
    }

    /// Returns the value to which a trial changes `retransmit_mult`, if it does.
    fn retransmit_mult(&self, trial: usize) -> Option<&String> {
        let mut changes = self.trials.all[trial].changes.iter();
        changes.find(|(path, _)| path.ends_with("retransmit_mult")).map(|(_, value)| value)
    }

    /// Returns the largest regression of a guarded metric, if it exceeds the limit.
    pub fn broken_guard(&mut self, trial: usize, seeds: Seeds, count: usize) -> Option<Change> {
        let limit = self.trials.request.max_regression;
        self.guarded(trial, seeds, count).first().copied().filter(|change| change.factor() > limit)
    }

    /// Returns the problems that a trial adds or makes significantly worse.
    fn worse_problems(&mut self, trial: usize, (seeds, count): (Seeds, usize)) -> Vec<Change> {
        let [a, b] = [CURRENT, trial].map(|trial| self.trials.report(trial, seeds, count));
        compare::worse_problems(&a, &b)
    }

    /// Returns whether a trial passes all thresholds and guards.
    fn passes(&mut self, trial: usize, seeds: Seeds, count: usize) -> bool {
        !self.trials.all[trial].aborted
            && self.trials.evaluate(trial, seeds, count).holds()
            && self.broken_guard(trial, seeds, count).is_none()
    }

    /// Returns whether a trial improves the goal by too little to be worth a change.
    fn is_marginal(&mut self, trial: usize, seeds: Seeds, count: usize) -> bool {
        self.change(self.goal, trial, seeds, count).factor() > 1.0 - MIN_GAIN
            || seeds == Seeds::Fresh && !self.is_gain_significant(trial)
    }

    /// Demands more headroom and more seeds after a trial was not confirmed. Returns whether another
    /// candidate could do better.
    fn tighten(&mut self, trial: usize) -> bool {
        let fresh = self.trials.evaluate(trial, Seeds::Fresh, usize::MAX);
        let search = self.trials.evaluate(trial, Seeds::Search, self.seeds);
        let common = fresh.seeds.min(self.trials.all[CURRENT].runs[1].len());
        let broken = self.broken_guard(trial, Seeds::Fresh, common);
        // The search seeds are too few to show stragglers, so rule out the value instead.
        let is_tail =
            |change: &Change| matches!(change.statistic.aggregate, Aggregate::Percentile(_));
        if let Some(value) = broken.filter(is_tail).and_then(|_| self.retransmit_mult(trial)) {
            self.too_low.push(value.clone());
            self.center = CURRENT;
            return true;
        }
        let mut can_help = broken.is_some();
        if can_help {
            self.allowance *= 0.75;
        }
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
                self.seeds = self.seeds.max(MAX_SEEDS);
                continue;
            }
            let optimism = (seen - result.margin().unwrap_or(0.0)).clamp(0.0, 0.2);
            let margin = self.margins.entry(i).or_insert(INITIAL_MARGIN);
            *margin = (margin.max(optimism) + INITIAL_MARGIN).min(0.5);
        }
        // A rare failure shows only on as many seeds as it took to find it.
        let needed = if fresh.holds() { 2 * self.seeds } else { fresh.seeds };
        self.seeds = needed.min(MAX_SEEDS).max(self.seeds);
        can_help
    }

    /// Records the settings that would have been best for the goal without the guard.
    fn note_rejected(&mut self, found: Option<usize>) -> Result<(), Halt> {
        let (first, all) = (self.screening_seeds(), self.trials.request.seeds);
        let has_failed = self.statuses.get(&CURRENT) == Some(&Status::Failed);
        let to_beat = match found {
            Some(trial) => self.change(self.goal, trial, Seeds::Search, all).factor().min(1.0),
            None if has_failed || !self.passes(CURRENT, Seeds::Search, all) => f64::INFINITY,
            None => 1.0,
        };
        let mut ranked = Vec::new();
        for trial in 0..self.trials.all.len() {
            let seeds = self.trials.all[trial].runs[0].len().min(all);
            if seeds >= first
                && let Some(rejected) = self.rejection(trial, (Seeds::Search, seeds), to_beat)
            {
                let cost = rejected.gain.factor() + CHANGE_COST * rejected.changes.len() as f64;
                ranked.push((cost, trial));
            }
        }
        let Some(&(_, trial)) = ranked.iter().min_by(|a, b| a.0.total_cmp(&b.0)) else {
            return Ok(());
        };
        // Use the seeds of the scorecard, so that the reason agrees with it.
        let count = self.scorecard_seeds();
        self.trials.run(&[CURRENT, trial], Seeds::Fresh, count)?;
        let rejected = self.rejection(trial, (Seeds::Fresh, count), to_beat);
        let is_new = |new: &Rejected| self.rejected.iter().all(|old| old.changes != new.changes);
        self.rejected.extend(rejected.filter(is_new).into_iter().collect::<Vec<_>>());
        Ok(())
    }

    /// Describes a trial that only the guard rules out, if its goal factor is below `to_beat`.
    fn rejection(
        &mut self,
        trial: usize,
        (seeds, count): (Seeds, usize),
        to_beat: f64,
    ) -> Option<Rejected> {
        let regression = self.broken_guard(trial, seeds, count)?;
        let gain = self.change(self.goal, trial, seeds, count);
        let holds = self.trials.evaluate(trial, seeds, count).holds();
        let changes = self.trials.all[trial].changes.clone();
        let is_tempting = gain.factor() < 0.98 * to_beat;
        (holds && is_tempting).then_some(Rejected { changes, gain, regression })
    }

    /// Returns the results of a trial, with its scorecard on the given seeds.
    pub fn choice(
        &mut self,
        trial: usize,
        name: &str,
        goal: Option<Statistic>,
        (seeds, count): (Seeds, usize),
    ) -> Choice {
        let mut evaluation = self.trials.evaluate(trial, seeds, usize::MAX);
        let status = match self.statuses.get(&trial) {
            Some(status) => *status,
            None if evaluation.holds() => Status::Unconfirmed,
            None => Status::Failed,
        };
        let on_search_seeds = self.trials.evaluate(trial, Seeds::Search, usize::MAX);
        if status == Status::Failed && evaluation.holds() && !on_search_seeds.holds() {
            evaluation = on_search_seeds;
        }
        Choice {
            name: name.to_owned(),
            goal,
            changes: self.trials.all[trial].changes.clone(),
            report: (*self.trials.report(trial, seeds, count)).clone(),
            evaluation,
            status,
            worse_problems: self.worse_problems(trial, self.trials.common_seeds(&[CURRENT, trial])),
            fragile: self.fragile.remove(&trial).unwrap_or_default(),
        }
    }

    /// Returns the trials that ran with all search seeds.
    pub fn candidates(&mut self, goals: &[Statistic]) -> Vec<Candidate> {
        let (seeds, mut all) = (self.trials.request.seeds, Vec::new());
        for trial in 0..self.trials.all.len() {
            if self.trials.all[trial].runs[0].len() < seeds {
                continue;
            }
            let report = self.trials.report(trial, Seeds::Search, seeds);
            let has_failed = self.statuses.get(&trial) == Some(&Status::Failed);
            all.push(Candidate {
                changes: self.trials.all[trial].changes.clone(),
                values: goals.iter().map(|g| g.value(&report).unwrap_or(f64::INFINITY)).collect(),
                passed: !has_failed
                    && self.passes(trial, Seeds::Search, seeds)
                    && self.worse_problems(trial, (Seeds::Search, seeds)).is_empty(),
            });
        }
        all
    }
}
