//! Validates the winner on seeds that the search never used.
//!
//! The best of many trials owes part of its result to chance, so it is rerun on fresh seeds in
//! doubling batches until every threshold is decided. A zero-event threshold needs enough runs to
//! bring the upper bound of the event rate below the allowed rate.

use wavetank_reports::{
    report::{OrderedMap, Run},
    stats::poisson,
};
use wavetank_sim_core::{
    metrics::parts_of_whole,
    outcome::Metric,
    threshold::{Aggregate, Threshold},
};

use super::{
    MAX_PROOF_RUNS, TuneProgress,
    evaluation::{Criteria, Evaluation, forbids_events, report},
    trials::{Runner, Trial},
};
use crate::{scenario::Error, study::Job};

/// Offset from the first search seed to the first fresh seed.
pub(super) const FRESH_SEED_OFFSET: u64 = 1_000_000_000;
/// Number of fresh seeds for ordinary thresholds, as a multiple of the number of search seeds.
const FRESH_SEEDS_FACTOR: usize = 4;
/// Maximum number of runs, as a multiple of the number needed if no event occurs.
const MAX_RUNS_FACTOR: usize = 4;
/// Absolute maximum number of fresh runs.
const MAX_RUNS: usize = 200_000;
/// Maximum number of runs between evaluations.
const BATCH: usize = 2000;
/// Safety factor on the number of runs, to absorb rounding errors.
const RUNS_MARGIN: f64 = 1.001;

/// The result of validating settings on fresh seeds.
#[derive(Clone, Debug)]
pub struct Confirmation {
    /// Whether all thresholds passed. Zero-event thresholds use the upper bound of the rate.
    pub passed: bool,
    /// The evaluation on the fresh seeds.
    pub evaluation: Evaluation,
    /// First fresh seed.
    pub first_seed: u64,
    /// Number of fresh runs.
    pub runs: usize,
    /// Whether the user interrupted the validation.
    pub stopped: bool,
}

/// Executes the runs that confirm a winner and measure its effects.
pub(super) struct Validation<'a> {
    pub criteria: Criteria<'a>,
    pub runner: Runner<'a>,
    /// The first fresh seed.
    pub first_seed: u64,
    /// The maximum number of fresh runs that are spent on settling a percentile, mean or rate.
    pub budget: usize,
    /// How many trials ran with fresh seeds.
    pub attempts: usize,
}

impl Validation<'_> {
    /// Evaluates a trial on fresh seeds, and returns their runs too.
    pub(super) fn confirm(
        &mut self,
        trial: &Trial,
        progress: &dyn Fn(TuneProgress),
    ) -> Result<(Confirmation, Vec<Run>), Error> {
        self.attempts += 1;
        let seeds = trial.runs.len().max(1);
        let checked = trial.checked.as_ref().expect("a winner is a valid scenario");
        let criteria = &self.criteria;
        let needed = runs_needed(criteria.thresholds, &trial.runs, criteria.max_event_rate)
            .max(2 * seeds)
            .min(MAX_RUNS);
        progress(TuneProgress::Confirming {
            attempt: self.attempts,
            expected_runs: needed,
            max_event_rate: criteria.max_event_rate,
        });
        let mut runs: Vec<Run> = Vec::new();
        // How many runs there are after the next batch.
        let mut wanted_runs = 2 * seeds;
        loop {
            let seed_of = |nth: usize| self.first_seed.wrapping_add(nth as u64);
            let job = |nth| Job::new(&checked.plan, &checked.hash, seed_of(nth));
            let jobs: Vec<Job<'_>> = (runs.len()..wanted_runs).map(job).collect();
            let more = self.runner.run(&jobs, None)?;
            let stopped = more.len() < jobs.len();
            // After an interrupt, keep only the runs before the first gap, so that the result does
            // not depend on thread timing.
            let completed = more.into_iter().enumerate();
            let completed =
                completed.map_while(|(i, (nth, run))| Some((i, run.filter(|_| nth == i)?)));
            let (runs_with_all_metrics, done) = (FRESH_SEEDS_FACTOR * seeds, runs.len());
            // Small clusters need many runs, so most runs keep only the evaluated metrics.
            runs.extend(completed.map(|(i, run)| {
                if done + i < runs_with_all_metrics {
                    run
                } else {
                    keep_judged_metrics(run, criteria)
                }
            }));
            // If interrupted before the first fresh run, evaluate the search runs.
            let judged = if runs.is_empty() { &trial.runs } else { &runs };
            let evaluation = evaluate_fresh(checked, judged, seeds, criteria);
            let bounded = evaluation
                .threshold_results
                .iter()
                .filter_map(|r| r.event_rate)
                .all(|rate| rate.interval[1] <= criteria.max_event_rate);
            let failed = !evaluation.holds();
            let is_last = wanted_runs >= needed.saturating_mul(MAX_RUNS_FACTOR).min(MAX_RUNS);
            let is_bounding = !is_last && (wanted_runs < needed || !bounded);
            let mut results = evaluation.threshold_results.iter();
            let is_settling = bounded
                && wanted_runs < self.budget.min(MAX_RUNS)
                && results.any(|r| r.is_unconfirmed() && is_estimate(&r.threshold));
            if stopped || failed || !(is_bounding || is_settling) {
                let confirmation = Confirmation {
                    passed: !failed && bounded && !stopped,
                    evaluation,
                    first_seed: self.first_seed,
                    runs: runs.len(),
                    stopped,
                };
                return Ok((confirmation, runs));
            }
            progress(TuneProgress::Fresh { runs_done: runs.len() });
            let next = if wanted_runs < needed {
                (wanted_runs * 2).min(needed)
            } else if is_bounding {
                wanted_runs + needed
            } else {
                (wanted_runs * 2).min(self.budget)
            };
            wanted_runs = next.min(wanted_runs + BATCH);
        }
    }

    /// Evaluates the current settings on the same fresh seeds as another trial, for a paired
    /// comparison. Returns `None` if that trial has no fresh runs or tuning was interrupted.
    pub(super) fn evaluate_today(
        &mut self,
        today: &Trial,
        judged: &Trial,
    ) -> Result<Option<Evaluation>, Error> {
        let seeds = judged.fresh.len().min(FRESH_SEEDS_FACTOR * judged.runs.len());
        let Some(checked) = today.checked.as_ref().filter(|_| seeds > 0) else { return Ok(None) };
        let runs =
            self.runner.run_each([(&checked.plan, &*checked.hash)], self.first_seed, seeds)?;
        Ok(runs.map(|runs| evaluate_fresh(checked, &runs, judged.runs.len(), &self.criteria)))
    }
}

/// Removes all metrics from a run except the evaluated ones and their denominators.
fn keep_judged_metrics(mut run: Run, criteria: &Criteria<'_>) -> Run {
    let thresholds = criteria.thresholds.iter().map(|t| t.metric);
    let judged: Vec<&Metric> = thresholds.chain(criteria.goals.iter().map(|g| g.metric)).collect();
    let is_needed = |name: &str| {
        judged.iter().any(|&metric| {
            metric.name == name || parts_of_whole(metric).is_some_and(|whole| whole.contains(&name))
        })
    };
    run.metrics.retain(|name, _| is_needed(name));
    run.levels.retain(|name, _| is_needed(name));
    run.origins = OrderedMap::default();
    run
}

/// Returns whether a threshold limits a value that more runs estimate more precisely.
fn is_estimate(threshold: &Threshold) -> bool {
    !matches!(threshold.aggregate, Aggregate::Count | Aggregate::Min | Aggregate::Max)
}

/// Evaluates fresh runs.
///
/// Counts use `seeds` runs, because they grow with the number of seeds. Minima and maxima use
/// [`FRESH_SEEDS_FACTOR`] times `seeds` runs, because a maximum over ever more seeds eventually
/// exceeds any limit. Zero-event thresholds and all others use all runs.
pub(super) fn evaluate_fresh(
    checked: &wavetank_scenarios::CheckedScenario,
    runs: &[Run],
    seeds: usize,
    criteria: &Criteria<'_>,
) -> Evaluation {
    let over =
        |count: usize| Evaluation::of(&report(checked, &runs[..runs.len().min(count)]), criteria);
    let mut evaluation = over(FRESH_SEEDS_FACTOR * seeds);
    let (counts, all) = (over(seeds).threshold_results, over(runs.len()));
    evaluation.ended_early = all.ended_early;
    let others = counts.into_iter().zip(all.threshold_results);
    for (result, (count, of_all)) in evaluation.threshold_results.iter_mut().zip(others) {
        if of_all.event_rate.is_some() || is_estimate(&result.threshold) {
            *result = of_all;
        } else if result.threshold.aggregate == Aggregate::Count {
            *result = count;
        }
    }
    evaluation
}

/// Returns the number of event-free runs needed to bring the rate's upper bound below the allowed
/// rate.
fn runs_needed(thresholds: &[Threshold], runs: &[Run], max_event_rate: f64) -> usize {
    if !thresholds.iter().any(forbids_events) {
        return 0;
    }
    let exposure = exposure(runs);
    let wanted = poisson::interval(0).1 / max_event_rate;
    if exposure > 0.0 {
        libm::ceil(RUNS_MARGIN * wanted / exposure - 1e-6) as usize
    } else {
        usize::MAX
    }
}

/// Mean node-hours per run.
fn exposure(runs: &[Run]) -> f64 {
    runs.iter().map(|r| r.exposure_node_hours).sum::<f64>() / runs.len().max(1) as f64
}

/// The lowest rate per node-hour that `proof_runs` runs without an event can prove.
pub(super) fn provable_rate(runs: &[Run], proof_runs: usize) -> f64 {
    RUNS_MARGIN * poisson::interval(0).1 / (proof_runs.max(1) as f64 * exposure(runs))
}

/// Returns an error message if [`MAX_RUNS`] runs cannot confirm the requested event rate.
pub(super) fn unprovable_rate_error(
    thresholds: &[Threshold],
    runs: &[Run],
    max_event_rate: f64,
) -> Option<String> {
    let zero = thresholds.iter().find(|t| forbids_events(t))?;
    let needed = runs_needed(thresholds, runs, max_event_rate);
    (needed > MAX_RUNS).then(|| {
        let wanted = max_event_rate * needed as f64 / MAX_RUNS as f64;
        // Rounded up to one significant digit.
        let (mut unit, mut decimals) = (1.0, 0);
        while unit > wanted {
            (unit, decimals) = (unit / 10.0, decimals + 1);
        }
        let rate = libm::ceil(wanted / unit) * unit;
        format!(
            "{}: confirming `{}` to within {max_event_rate} events per node-hour needs too many \
             runs ({needed} at {:.2} node-hours each); use --fp-rate {rate:.decimals$}, or omit \
             --fp-rate to use the lowest rate that {MAX_PROOF_RUNS} runs can confirm",
            zero.metric.name,
            zero.expression,
            exposure(runs),
        )
    })
}

#[cfg(test)]
mod tests {
    use wavetank_reports::{Figure, report::RunMetric};

    use super::*;

    #[test]
    fn a_run_keeps_what_a_judged_share_is_a_share_of() {
        let counts = [("notifications", 10), ("notifications.duplicates", 1), ("suspicions", 9)];
        let metrics = counts.map(|(name, count)| (name.to_owned(), RunMetric::Count(count)));
        let run = Run { metrics: metrics.into_iter().collect(), ..Run::default() };
        let wanted = Threshold::parse("notifications.duplicates", "share < 20%");
        let thresholds = [wanted.expect("a threshold")];
        let criteria = Criteria { thresholds: &thresholds, goals: &[], max_event_rate: 1.0 };
        let kept = keep_judged_metrics(run, &criteria);
        assert_eq!(Figure::from(&thresholds[0]).value_in_run(&kept), Some(0.1));
        assert!(!kept.metrics.contains_key("suspicions"));
    }
}
