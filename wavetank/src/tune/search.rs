//! The search: a race on common random numbers, guided by a surrogate model.
//!
//! Settings start with one seed. After each round the surrogate model ([`super::surrogate`]) is
//! fitted to all runs. The settings that it predicts to lead get twice as many seeds as before, and
//! new settings are tried that it expects to pass and to be better. The search ends when the
//! leaders have run with all seeds and no candidate is expected to improve on them noticeably. The
//! choice of runs depends only on finished runs, never on threads or time, so a search that is
//! started again with its stored runs takes the same course.

use wavetank_reports::report::Run;

use super::{
    Confirmation, ThresholdResult, TuneProgress,
    candidates::{CandidatePool, Race, halton, pareto_front, single_steps},
    confirm::evaluate_fresh,
    evaluation::{Criteria, Evaluation, forbids_events, report},
    surrogate::{Prediction, SearchContext, SurrogateModel, normalized},
    trials::{Evaluator, TODAY, Trial},
};
use crate::scenario::Error;

/// New settings tried in a round.
const MAX_PROPOSALS: usize = 6;
/// Leaders that get more seeds in a round.
const MAX_RACING: usize = 12;
/// Minimum expected improvement, on a log scale, for trying new settings.
const MIN_IMPROVEMENT: f64 = 0.004;
/// The required improvement grows by its initial value every this many runs.
const RUNS_PER_INCREMENT: f64 = 100.0;
/// Settings that do not lead need an expected improvement greater by this factor to get more seeds.
const MORE_SEEDS_FACTOR: f64 = 4.0;
/// Number of initial attempts in which the finalist is the best trial that passed all seeds. Later
/// finalists must be predicted to pass on fresh seeds.
const OPTIMISTIC_ATTEMPTS: usize = 4;
/// Maximum expected violation for trying neighbors of the best settings.
const MAX_VIOLATION: f64 = 0.4;
/// Goals that differ by less than this, on a log scale, count as equal.
pub(super) const GOAL_TOLERANCE: f64 = 0.015;
/// How much worse, on a log scale, a secondary goal may be than with the current settings.
const OTHER_GOALS_TOLERANCE: f64 = 0.03;
/// Minimum probability of passing for trying new settings while there are no leaders.
const MIN_PASS_PROBABILITY: f64 = 0.02;
/// Maximum number of rounds to try when no settings are expected to pass. The model alone does not
/// prove that the problem is infeasible.
const MAX_INFEASIBLE_ROUNDS: usize = 24;
/// Maximum number of trials to run with all seeds after a failed search, to find the one closest to
/// passing.
const MAX_NEAREST: usize = 12;

/// Why a search ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EndReason {
    /// No candidate was promising enough.
    Exhausted,
    /// The run budget was spent.
    Runs,
    /// The time limit was reached.
    Time,
    /// The user interrupted the search.
    Stopped,
}

pub(super) struct Search<'a> {
    pub evaluator: Evaluator<'a>,
    pub criteria: Criteria<'a>,
    /// How many seeds the search has.
    pub seeds: usize,
    /// Maximum number of runs.
    pub budget: usize,
    /// Returns whether the time limit has been reached.
    pub out_of_time: &'a dyn Fn() -> bool,
    pub progress: &'a dyn Fn(TuneProgress),
    /// Number of winners that each threshold rejected on fresh seeds.
    pub rejections: Vec<u32>,
    pub rounds: usize,
    /// Rounds so far with the settings of least expected violation.
    pub infeasible_rounds: usize,
}

/// A trial that may lead.
#[derive(Clone, Debug)]
pub(super) struct Contender {
    pub trial: usize,
    pub expected: Prediction,
    /// Whether it passed with all seeds.
    pub passed_all_seeds: bool,
}

impl Search<'_> {
    /// Runs the rest of the initial design with one seed each: settings spread over the search
    /// space, plus the grid point nearest to the current settings.
    pub(super) fn run_initial_design(&mut self, today: usize) -> Result<Option<EndReason>, Error> {
        let knobs = self.evaluator.knobs;
        self.evaluator.seed_order = self.surrogate().seeds_by_difficulty(self.seeds);
        let mut first =
            vec![self.evaluator.trial_at(&self.evaluator.trials[today].positions.clone())];
        // Skip settings that produce an invalid scenario.
        let (mut nth, wanted) = (0, 2 * knobs.len() + 4);
        while first.len() <= wanted && nth < 8 * wanted {
            nth += 1;
            let positions: Vec<u16> = knobs
                .iter()
                .enumerate()
                .map(|(k, knob)| (halton(nth, k) * knob.values.len() as f64) as u16)
                .collect();
            let trial = self.evaluator.trial_at(&positions);
            if self.evaluator.trials[trial].checked.is_some() && !first.contains(&trial) {
                first.push(trial);
            }
        }
        self.run_within_budget(&first.iter().map(|i| (*i, 1)).collect::<Vec<_>>())
    }

    /// Runs rounds until no candidate is promising, or the budget is spent.
    pub(super) fn run_rounds(&mut self) -> Result<EndReason, Error> {
        loop {
            let surrogate = self.surrogate();
            self.evaluator.seed_order = surrogate.seeds_by_difficulty(self.seeds);
            let race = self.race(&surrogate);
            self.report_round(&race);
            self.rounds += 1;
            let spent = 1.0 + self.evaluator.runner.runs as f64 / RUNS_PER_INCREMENT;
            let min_improvement = spent
                * if race.leaders.is_empty() { MIN_PASS_PROBABILITY } else { MIN_IMPROVEMENT };
            let more = |trial: usize| {
                let runs = self.evaluator.trials[trial].runs.len();
                (runs < self.seeds).then(|| (trial, (2 * runs).min(self.seeds)))
            };
            let leaders = race.leaders.iter().map(|contender| contender.trial);
            let mut wanted: Vec<(usize, usize)> =
                leaders.filter_map(more).take(MAX_RACING).collect();
            let promising = race.promising_trials(MORE_SEEDS_FACTOR * min_improvement);
            wanted.extend(promising.into_iter().filter_map(more).take(2));
            let pool = CandidatePool::new(&self.evaluator, &surrogate, &race, self.rounds);
            let mut proposed = 0;
            for positions in pool.best(min_improvement, 4 * MAX_PROPOSALS, self.rounds) {
                let trial = self.evaluator.trial_at(&positions);
                // Only now is it known whether the settings make a valid scenario.
                if self.evaluator.trials[trial].checked.is_some() {
                    wanted.push((trial, 1));
                    proposed += 1;
                }
                if proposed == MAX_PROPOSALS {
                    break;
                }
            }
            if wanted.is_empty() {
                wanted = self.cheaper_neighbours(&race, &surrogate);
            }
            // Settings that passed with all seeds are tested on fresh ones before that.
            let passed = race.contenders.iter().any(|contender| contender.passed_all_seeds);
            if wanted.is_empty() && !passed && self.infeasible_rounds < MAX_INFEASIBLE_ROUNDS {
                self.infeasible_rounds += 1;
                wanted = self.least_violating(&race, &pool);
                if wanted.is_empty() {
                    continue;
                }
            }
            if wanted.is_empty() {
                return Ok(EndReason::Exhausted);
            }
            if let Some(ended) = self.run_within_budget(&wanted)? {
                return Ok(ended);
            }
        }
    }

    /// Returns cheaper neighbors of the best settings that the model expects to fail, as a last
    /// check before the search ends. Most fail on the first, hardest seed.
    fn cheaper_neighbours(
        &mut self,
        race: &Race,
        surrogate: &SurrogateModel,
    ) -> Vec<(usize, usize)> {
        let Some(best) = race.leaders.first() else { return Vec::new() };
        let knobs = self.evaluator.knobs;
        let goal = best.expected.goals[0].mean - GOAL_TOLERANCE;
        let steps = single_steps(&self.evaluator.trials[best.trial].positions, knobs);
        let cheaper = steps.into_iter().filter(|positions| {
            let expected = surrogate.predict(&normalized(positions, knobs));
            expected.goals[0].mean < goal && expected.violation < MAX_VIOLATION
        });
        let cheaper: Vec<usize> =
            cheaper.map(|positions| self.evaluator.trial_at(&positions)).collect();
        let undecided = cheaper.into_iter().filter_map(|index| {
            let trial = &self.evaluator.trials[index];
            let runs = trial.runs.len();
            let undecided =
                trial.checked.is_some() && runs < self.seeds && (runs == 0 || self.may_lead(index));
            undecided.then(|| (index, (2 * runs).clamp(1, self.seeds)))
        });
        undecided.collect()
    }

    /// The settings of least expected violation, while none is expected to pass: new ones, and more
    /// seeds for those that passed so far.
    fn least_violating(&mut self, race: &Race, pool: &CandidatePool<'_>) -> Vec<(usize, usize)> {
        let mut contenders: Vec<&Contender> = race.contenders.iter().collect();
        contenders.sort_by(|a, b| a.expected.violation.total_cmp(&b.expected.violation));
        let more = |contender: &&Contender| {
            let runs = self.evaluator.trials[contender.trial].runs.len();
            (contender.trial, (2 * runs).min(self.seeds))
        };
        let mut wanted: Vec<(usize, usize)> = contenders.iter().take(2).map(more).collect();
        let new = pool.least_violating(8 * MAX_PROPOSALS);
        let new: Vec<usize> =
            new.iter().map(|positions| self.evaluator.trial_at(positions)).collect();
        let valid = new.into_iter().filter(|i| self.evaluator.trials[*i].checked.is_some());
        wanted.extend(valid.take(MAX_PROPOSALS).map(|i| (i, 1)));
        wanted
    }

    /// Runs trials, given as (index, number of seeds), until each has its number of seeds. Returns
    /// why the search must end, if it must.
    fn run_within_budget(&mut self, wanted: &[(usize, usize)]) -> Result<Option<EndReason>, Error> {
        let missing = |(i, seeds): &(usize, usize)| {
            seeds.saturating_sub(self.evaluator.trials[*i].runs.len())
        };
        let cost: usize = wanted.iter().map(missing).sum();
        if self.evaluator.runner.runs + cost > self.budget {
            return Ok(Some(EndReason::Runs));
        }
        if (self.out_of_time)() {
            return Ok(Some(EndReason::Time));
        }
        Ok(if self.evaluator.run_seeds(wanted)? { None } else { Some(EndReason::Stopped) })
    }

    pub(super) fn surrogate(&self) -> SurrogateModel {
        let context = SearchContext {
            knobs: self.evaluator.knobs,
            first_seed: self.evaluator.first_seed,
            criteria: self.criteria,
            seeds: self.seeds,
            fresh_seeds: if self.forbids_events() { 4 } else { 2 } * self.seeds,
            rejections: &self.rejections,
        };
        SurrogateModel::new(&self.evaluator.trials, &context)
    }

    /// The trials that may still win, and the leaders among them.
    pub(super) fn race(&self, surrogate: &SurrogateModel) -> Race {
        let contenders =
            (0..self.evaluator.trials.len()).filter(|i| self.may_lead(*i)).map(|trial| {
                let point =
                    normalized(&self.evaluator.trials[trial].positions, self.evaluator.knobs);
                let passed_all_seeds = self.evaluator.trials[trial].runs.len() >= self.seeds;
                Contender { trial, expected: surrogate.predict(&point), passed_all_seeds }
            });
        Race::new(contenders.collect(), self.rejections.iter().sum())
    }

    /// Whether a trial is still in the race: neither its runs nor fresh seeds have ruled it out.
    fn may_lead(&self, index: usize) -> bool {
        let trial = &self.evaluator.trials[index];
        if trial.runs.is_empty() || trial.aborted || trial.display_only || trial.rejected {
            return false;
        }
        self.evaluate(index).is_some_and(|evaluation| {
            let share = (evaluation.seeds as f64 / self.seeds as f64).min(1.0);
            let failed = |r: &ThresholdResult| match r.event_rate {
                // Assume that the remaining seeds produce no further events.
                Some(rate) => share * rate.interval[0] > self.criteria.max_event_rate,
                None => !r.passed && (r.is_settled || share == 1.0),
            };
            evaluation.ended_early.is_none() && !evaluation.threshold_results.iter().any(failed)
        })
    }

    /// Evaluates a trial's runs. Returns `None` if it has none.
    pub(super) fn evaluate(&self, trial: usize) -> Option<Evaluation> {
        let trial = &self.evaluator.trials[trial];
        let checked = trial.checked.as_ref()?;
        (!trial.runs.is_empty())
            .then(|| Evaluation::of(&report(checked, &trial.runs), &self.criteria))
    }

    /// Whether some threshold allows no event at all.
    fn forbids_events(&self) -> bool {
        self.criteria.thresholds.iter().any(forbids_events)
    }

    fn report_round(&self, race: &Race) {
        let runs = |i: usize| &self.evaluator.trials[i].runs;
        let best = race
            .leaders
            .first()
            .and_then(|contender| self.criteria.goals[0].value_over(runs(contender.trial)));
        (self.progress)(TuneProgress::Round {
            tried: self.evaluator.trials.iter().filter(|t| !t.runs.is_empty()).count(),
            runs: self.evaluator.runner.runs,
            best,
            seeds: race
                .leaders
                .iter()
                .map(|contender| runs(contender.trial).len())
                .max()
                .unwrap_or(1),
        });
    }

    /// Selects the trial to validate on fresh seeds, if any.
    ///
    /// Early attempts use the best trial that passed all seeds, because a rejection is cheap. Later
    /// attempts, and searches with costly zero-event thresholds, use the best trial that is
    /// predicted to pass.
    pub(super) fn finalist(&mut self, attempt: usize) -> Result<Option<usize>, Error> {
        let Some(safe) = self.with_all_seeds(|search| search.likeliest_winner(1))? else {
            return Ok(None);
        };
        let is_cheap_to_confirm = !self.forbids_events();
        let front = self.front();
        let best = front.iter().find(|i| self.keeps_other_goals(**i)).or(front.first()).copied();
        let best = best.filter(|_| is_cheap_to_confirm && attempt <= OPTIMISTIC_ATTEMPTS);
        let is_better = |best: &usize| match (self.cost(*best), self.cost(safe)) {
            (Some(best), Some(safe)) => best < safe - GOAL_TOLERANCE * safe.abs(),
            _ => false,
        };
        self.drop_needless_changes(best.filter(is_better).unwrap_or(safe)).map(Some)
    }

    /// Selects a cheaper trial to validate after `winner` has passed, in case the model's safety
    /// margin was too large. Bisects by cost among the trials that passed all seeds. Returns `None`
    /// if none is noticeably cheaper.
    pub(super) fn next_cheaper(&self, winner: usize) -> Option<usize> {
        let most = self.cost(winner)?;
        let rejected = self.evaluator.trials.iter().enumerate().filter(|(_, t)| t.rejected);
        let least = rejected.filter_map(|(i, _)| self.cost(i)).fold(f64::NEG_INFINITY, f64::max);
        let passed = (0..self.evaluator.trials.len()).filter(|&i| self.has_passed(i));
        let mut cheaper: Vec<(f64, usize)> = passed
            .filter_map(|i| Some((self.cost(i)?, i)))
            .filter(|(c, _)| *c > least && *c < most - GOAL_TOLERANCE * most.abs())
            .collect();
        if self.keeps_other_goals(winner) {
            cheaper.retain(|(_, i)| self.keeps_other_goals(*i));
        }
        cheaper.sort_by(|a, b| a.0.total_cmp(&b.0).then(a.1.cmp(&b.1)));
        cheaper.get(cheaper.len() / 2).map(|(_, i)| *i)
    }

    /// Whether a trial passed with all seeds and was not rejected.
    pub(super) fn has_passed(&self, trial: usize) -> bool {
        self.evaluator.trials[trial].runs.len() >= self.seeds
            && self.may_lead(trial)
            && self.evaluate(trial).is_some_and(|evaluation| evaluation.holds())
    }

    /// Returns a trial's goal values, oriented so that lower is better.
    fn objectives(&self, trial: usize) -> Option<Vec<f64>> {
        self.evaluate(trial).map(|evaluation| evaluation.objectives(self.criteria.goals).collect())
    }

    /// Returns a trial's first goal value, oriented so that lower is better.
    fn cost(&self, trial: usize) -> Option<f64> {
        self.objectives(trial)?.first().copied()
    }

    /// Returns whether all secondary goals are within tolerance of the current settings. This
    /// prevents improving the first goal at any cost to the others.
    fn keeps_other_goals(&self, trial: usize) -> bool {
        let (Some(goals), Some(today)) = (self.objectives(trial), self.objectives(TODAY)) else {
            return false;
        };
        let mut others = goals.iter().zip(&today).skip(1);
        others.all(|(goal, today)| *goal <= today + OTHER_GOALS_TOLERANCE * today.abs())
    }

    /// Among trials with at least this number of runs: the best one that is expected to pass on
    /// other seeds, or else the one with the lowest expected violation.
    fn likeliest_winner(&self, runs: usize) -> Option<usize> {
        let surrogate = self.surrogate();
        let race = self.race(&surrogate);
        let enough =
            |contender: &&Contender| self.evaluator.trials[contender.trial].runs.len() >= runs;
        let violation = |contender: &Contender| contender.expected.violation;
        let closest = race
            .contenders
            .iter()
            .filter(enough)
            .min_by(|a, b| violation(a).total_cmp(&violation(b)));
        let today = surrogate
            .predict(&normalized(&self.evaluator.trials[TODAY].positions, self.evaluator.knobs))
            .goals;
        let keeps = |contender: &&Contender| {
            let mut others = contender.expected.goals.iter().zip(&today).skip(1);
            others.all(|(goal, today)| goal.mean <= today.mean + OTHER_GOALS_TOLERANCE)
        };
        let mut leaders = race.leaders.iter().filter(enough);
        let first = leaders.clone().find(keeps).or(leaders.next());
        first.or(closest).map(|contender| contender.trial)
    }

    /// Returns the best trial of an interrupted search, preferring one that differs from the
    /// current settings and has more than one run.
    pub(super) fn best_so_far(&self) -> Option<usize> {
        let likeliest = [2, 1].map(|runs| self.likeliest_winner(runs));
        let other = likeliest.into_iter().flatten().find(|trial| *trial != TODAY);
        other.or(likeliest[0]).or_else(|| self.least_shortfall(1))
    }

    /// Repeatedly runs the trial chosen by `best` with all seeds, ignoring the budget, until the
    /// chosen trial is complete. Returns `None` if `best` finds no trial or the search is
    /// interrupted.
    fn with_all_seeds(
        &mut self,
        best: impl Fn(&Self) -> Option<usize>,
    ) -> Result<Option<usize>, Error> {
        loop {
            let Some(trial) = best(self) else { return Ok(None) };
            if self.evaluator.trials[trial].runs.len() >= self.seeds {
                return Ok(Some(trial));
            }
            if !self.evaluator.run_seeds(&[(trial, self.seeds)])? {
                return Ok(None);
            }
        }
    }

    /// Reverts changes that bring no benefit and returns the simpler trial, or `best` if the
    /// simpler trials fail or cost more.
    fn drop_needless_changes(&mut self, best: usize) -> Result<usize, Error> {
        let knobs = self.evaluator.knobs;
        let surrogate = self.surrogate();
        let predict = |positions: &[u16]| surrogate.predict(&normalized(positions, knobs));
        let today = self.evaluator.trials[TODAY].positions.clone();
        let from = self.evaluator.trials[best].positions.clone();
        let expected = predict(&from);
        // Two levels of tolerance for a worse prediction: runs with all seeds, and then fresh ones,
        // decide.
        let attempts = [(0.1, 0.3), (0.03, 0.6)].map(|(max_violation, min_share)| {
            let mut positions = from.clone();
            for knob in 0..knobs.len() {
                let mut simpler = positions.clone();
                simpler[knob] = today[knob];
                let without = predict(&simpler);
                let mut goals = without.goals.iter().zip(&expected.goals);
                let as_good = goals.all(|(a, b)| a.mean <= b.mean + GOAL_TOLERANCE);
                let may_pass = without.violation <= max_violation
                    && without.pass_probability >= min_share * expected.pass_probability;
                if as_good && may_pass {
                    positions = simpler;
                }
            }
            positions
        });
        for positions in attempts {
            let simpler = self.evaluator.trial_at(&positions);
            if simpler == best || self.evaluator.trials[simpler].checked.is_none() {
                continue;
            }
            if !self.evaluator.run_seeds(&[(simpler, self.seeds)])? {
                return Ok(best);
            }
            if self.is_as_good(simpler, best) {
                return Ok(simpler);
            }
        }
        Ok(best)
    }

    /// Whether a simpler trial has not failed and costs no more than another.
    fn is_as_good(&self, simpler: usize, best: usize) -> bool {
        let (Some(a), Some(b)) = (self.objectives(simpler), self.objectives(best)) else {
            return false;
        };
        let mut pairs = a.iter().zip(&b);
        self.may_lead(simpler) && pairs.all(|(a, b)| *a <= b + 1.5 * GOAL_TOLERANCE * b.abs())
    }

    /// Reverts the changes to `keys`, which had no measurable effect. Returns `None` if the
    /// resulting trial fails or costs more.
    pub(super) fn without_changes(
        &mut self,
        best: usize,
        keys: &[&str],
    ) -> Result<Option<usize>, Error> {
        let (mut simpler, knobs) = (best, self.evaluator.knobs);
        for (k, _) in knobs.iter().enumerate().filter(|(_, knob)| keys.contains(&&*knob.path)) {
            let mut positions = self.evaluator.trials[simpler].positions.clone();
            positions[k] = self.evaluator.trials[TODAY].positions[k];
            let next = self.evaluator.trial_at(&positions);
            // One change may depend on another, such as a timeout that must stay below an interval.
            if self.evaluator.trials[next].checked.is_some() {
                simpler = next;
            }
        }
        let new = simpler != best && simpler != TODAY;
        let holds = new
            && self.evaluator.run_seeds(&[(simpler, self.seeds)])?
            && self.is_as_good(simpler, best);
        Ok(holds.then_some(simpler))
    }

    /// Rules out a trial that failed on fresh seeds. The model keeps a greater safety margin from
    /// the limits that it missed.
    pub(super) fn reject(&mut self, trial: usize, found: &Confirmation, fresh: Vec<Run>) {
        // A rate that could not be shown to be low enough counts as a failure.
        let fails = |r: &ThresholdResult| {
            !r.passed
                || r.event_rate.is_some_and(|rate| rate.interval[1] > self.criteria.max_event_rate)
        };
        let failed: Vec<bool> = found.evaluation.threshold_results.iter().map(fails).collect();
        for (rejections, failed) in self.rejections.iter_mut().zip(&failed) {
            *rejections += u32::from(*failed);
        }
        let trial = &mut self.evaluator.trials[trial];
        (trial.rejected, trial.fresh) = (true, fresh);
    }

    /// The Pareto front of the trials that passed with all seeds, ordered by the first goal.
    pub(super) fn front(&self) -> Vec<usize> {
        let (mut passed, mut objectives) = (Vec::new(), Vec::new());
        for (i, trial) in self.evaluator.trials.iter().enumerate() {
            if trial.runs.len() < self.seeds
                || trial.rejected
                || trial.aborted
                || trial.display_only
            {
                continue;
            }
            if let Some(evaluation) = self.evaluate(i).filter(Evaluation::holds) {
                let goals: Vec<f64> = evaluation.objectives(self.criteria.goals).collect();
                if goals.iter().all(|goal| goal.is_finite()) {
                    passed.push(i);
                    objectives.push(goals);
                }
            }
        }
        pareto_front(&objectives).into_iter().map(|i| passed[i]).collect()
    }

    /// Returns the trial closest to passing among those with at least `runs` runs. Rejected trials
    /// are evaluated on their fresh seeds.
    fn least_shortfall(&self, runs: usize) -> Option<usize> {
        let shortfall = |(i, trial): (usize, &Trial)| {
            let ran_enough = !trial.aborted && trial.runs.len() >= runs;
            let can_win = ran_enough && !trial.display_only;
            let checked = trial.checked.as_ref().filter(|_| can_win)?;
            let runs = if trial.rejected { &trial.fresh } else { &trial.runs };
            let evaluation = || evaluate_fresh(checked, runs, trial.runs.len(), &self.criteria);
            (!runs.is_empty()).then(|| (i, evaluation().shortfall()))
        };
        let all = self.evaluator.trials.iter().enumerate().filter_map(shortfall);
        all.min_by(|a, b| a.1.total_cmp(&b.1)).map(|(trial, _)| trial)
    }

    /// Returns the trial closest to passing with all seeds. Most trials look better on a single
    /// seed, so only the most promising are completed.
    pub(super) fn nearest(&mut self) -> Result<Option<usize>, Error> {
        for _ in 0..MAX_NEAREST {
            let Some(trial) = self.least_shortfall(1) else { return Ok(None) };
            if self.evaluator.trials[trial].runs.len() >= self.seeds
                || !self.evaluator.run_seeds(&[(trial, self.seeds)])?
            {
                return Ok(Some(trial));
            }
        }
        Ok(self.least_shortfall(self.seeds))
    }
}

#[cfg(test)]
mod tests {
    use super::OTHER_GOALS_TOLERANCE;

    #[test]
    fn the_page_says_by_how_much_another_goal_may_be_worse() {
        let page = include_str!("../../../docs/tune.md");
        let said = format!("by more than {:.0}%", 100.0 * OTHER_GOALS_TOLERANCE);
        assert!(page.contains(&said), "{said}");
    }
}
