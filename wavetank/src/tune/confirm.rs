//! Confirms settings on seeds that the search never used.
//!
//! The best of many trials owes part of its result to chance, so it is rerun on fresh seeds in
//! growing batches until every threshold is settled or the budget is spent.

use wavetank_reports::{
    compare::{CompareOptions, Comparison, Verdict},
    report::Run,
    stats::poisson,
};
use wavetank_sim_core::threshold::{Aggregate, Threshold};

use super::{
    MAX_PROOF_RUNS, Status, ThresholdResult, TuneRequest,
    evaluation::forbids_events,
    search::Search,
    trials::{CURRENT, Halt, Seeds},
};
use crate::scenario::Error;

/// The number of fresh seeds for the scorecard, as a multiple of the number of search seeds.
const SCORECARD_FACTOR: usize = 4;
/// Clusters of up to this size get four times as many. Their runs are short, and their low
/// retransmit limits make the tail hard to judge from few samples.
const SMALL_CLUSTER: u32 = 50;
/// The number of fresh runs for a limit on a minimum or maximum, which any further run can break.
const EXTREME_RUNS: usize = 300;
/// Maximum number of runs for a zero-event threshold, as a multiple of the number needed if no event
/// occurs.
const MAX_RUNS_FACTOR: usize = 4;
/// Absolute maximum number of fresh runs.
const MAX_RUNS: usize = 200_000;
/// Safety factor on the number of runs, to absorb rounding errors.
const RUNS_MARGIN: f64 = 1.001;

impl Search<'_> {
    /// The number of fresh seeds on which options are compared with the current settings.
    pub fn scorecard_seeds(&self) -> usize {
        let is_small = self.trials.slots <= SMALL_CLUSTER;
        SCORECARD_FACTOR * self.trials.request.seeds * if is_small { 4 } else { 1 }
    }

    /// Returns the verdict of the fresh seeds on a trial's thresholds and guards.
    pub fn confirm(&mut self, trial: usize) -> Result<Status, Halt> {
        if let Some(status) = self.statuses.get(&trial) {
            return Ok(*status);
        }
        let first = self.scorecard_seeds();
        let mut runs = first;
        self.announce("confirming on fresh seeds", 0.75);
        self.trials.run(&[CURRENT, trial], Seeds::Fresh, runs)?;
        let is_guarded = self.broken_guard(trial, Seeds::Fresh, runs).is_none();
        let mut status = loop {
            let evaluation = self.trials.evaluate(trial, Seeds::Fresh, runs);
            if !is_guarded || !evaluation.holds() {
                break Status::Failed;
            }
            let results = &evaluation.threshold_results;
            let wanted = results.iter().map(|result| self.runs_for(result, trial, runs)).max();
            match wanted.filter(|&wanted| wanted > runs) {
                Some(wanted) => {
                    self.announce(&format!("confirming on {wanted} fresh seeds"), 0.85);
                    runs = wanted.min(2 * runs);
                }
                None if results.iter().all(|result| result.is_settled) => break Status::Confirmed,
                None => break Status::Unconfirmed,
            }
            self.trials.run(&[trial], Seeds::Fresh, runs)?;
        };
        // The additional seeds can reveal a rare regression.
        if status != Status::Failed && runs > first {
            self.trials.run(&[CURRENT], Seeds::Fresh, runs)?;
            if self.broken_guard(trial, Seeds::Fresh, runs).is_some() {
                status = Status::Failed;
            }
        }
        self.statuses.insert(trial, status);
        Ok(status)
    }

    /// Returns the total number of fresh runs to spend on a threshold that passes after `runs`.
    fn runs_for(&self, result: &ThresholdResult, trial: usize, runs: usize) -> usize {
        let budget = self.trials.request.budget;
        if result.event_rate.is_some() {
            let needed = runs_needed(&self.trials.all[trial].runs[1], self.trials.max_event_rate);
            let next = if runs < needed { needed } else { runs.saturating_add(needed) };
            let most = needed.saturating_mul(MAX_RUNS_FACTOR).min(MAX_RUNS);
            return if result.is_settled { runs } else { next.min(most) };
        }
        if matches!(result.threshold.aggregate, Aggregate::Min | Aggregate::Max) {
            return EXTREME_RUNS.min(budget);
        }
        // The estimate of the runs needed is too noisy to give up on at first.
        let is_early = runs < SCORECARD_FACTOR * self.scorecard_seeds();
        match result.more_seeds.map(|more| runs + more as usize) {
            _ if !result.needs_runs() => runs,
            Some(needed) if needed <= 2 * budget => needed.max(runs + runs / 4).min(budget),
            _ if is_early => (2 * runs).min(budget),
            _ => runs,
        }
    }

    /// Returns whether the fresh seeds show that a trial improves the goal.
    pub fn is_gain_significant(&mut self, trial: usize) -> bool {
        let seeds = self.scorecard_seeds();
        let [a, b] = [CURRENT, trial].map(|trial| self.trials.report(trial, Seeds::Fresh, seeds));
        let options = CompareOptions { statistics: vec![self.goal], ..CompareOptions::default() };
        Comparison::new(&a, &b, options).count(Verdict::Better) > 0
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

/// Returns the rate that zero-event thresholds allow, given the runs of the current settings. Fails
/// if the requested rate needs too many runs.
pub(super) fn event_rate(
    request: &TuneRequest,
    thresholds: &[Threshold],
    runs: &[Run],
) -> Result<f64, Error> {
    let rate = request.max_event_rate;
    if let Some(proof_runs) = request.max_proof_runs {
        return Ok(rate.max(one_run_rate(runs) / proof_runs.max(1) as f64));
    }
    let needed = runs_needed(runs, rate);
    let Some(zero) = thresholds.iter().find(|t| forbids_events(t) && needed > MAX_RUNS) else {
        return Ok(rate);
    };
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
