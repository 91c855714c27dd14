//! Evaluates the thresholds on a set of runs.

use wavetank_reports::{
    Report, Statistic,
    report::{Number, ThresholdVerdict},
    stats::poisson,
};
use wavetank_sim_core::{
    outcome::{MetricKind, Unit},
    threshold::{Aggregate, Op, Threshold},
};

/// The shortfall, as a multiple of the limit, assigned to an outcome that never occurred.
const NEVER_SHORTFALL: f64 = 10.0;

/// The result of evaluating a threshold on a set of runs.
#[derive(Clone, Debug, PartialEq)]
pub struct ThresholdResult {
    /// The threshold.
    pub threshold: Threshold,
    /// The name of the scenario or the condition in which it was evaluated.
    pub condition: String,
    /// Whether the threshold passed. A zero-event threshold passes until the runs show a rate above
    /// the allowed rate.
    pub passed: bool,
    /// Whether no further run is expected to change the verdict.
    pub is_settled: bool,
    /// The estimated number of additional runs that would settle the verdict, if known.
    pub more_seeds: Option<u64>,
    /// The measured value: infinite if the outcome never occurred, or `None` without samples.
    pub actual: Option<f64>,
    /// The reason why the runs had nothing to measure, if `actual` is `None`.
    pub no_data: Option<String>,
    /// How far the value misses the limit, relative to the limit, or 0 if it passed.
    pub shortfall: f64,
    /// The observed event rate, for zero-event thresholds.
    pub event_rate: Option<EventRate>,
}

/// The observed rate of events that a threshold forbids.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct EventRate {
    /// Number of events.
    pub count: u64,
    /// Observed time, in node-hours.
    pub exposure: f64,
    /// 95% CI of the rate per node-hour. Without events, it bounds the rate of bursts of events.
    pub interval: [f64; 2],
}

impl ThresholdResult {
    /// Returns the threshold's metric and aggregation.
    pub fn statistic(&self) -> Statistic {
        Statistic::from(&self.threshold)
    }

    /// Returns whether the threshold passed and more runs could still settle it. A count is never
    /// settled, because it grows with the runs.
    pub(super) fn needs_runs(&self) -> bool {
        let is_count = self.threshold.aggregate == Aggregate::Count && self.event_rate.is_none();
        self.passed && !self.is_settled && !is_count
    }

    /// Returns the headroom as a fraction of the limit. Returns `None` for zero-event thresholds, a
    /// limit of 0, `==` and `!=`, or if there is no finite value.
    pub fn margin(&self) -> Option<f64> {
        let limit = self.threshold.value;
        let actual = self.actual.filter(|a| a.is_finite())?;
        let distance = match self.threshold.op {
            Op::Less | Op::LessOrEqual => limit - actual,
            Op::Greater | Op::GreaterOrEqual => actual - limit,
            Op::Equal | Op::NotEqual => return None,
        };
        (limit != 0.0 && self.event_rate.is_none()).then(|| distance / limit.abs())
    }
}

/// The threshold results for one configuration.
#[derive(Clone, Debug, PartialEq)]
pub struct Evaluation {
    /// Number of runs evaluated.
    pub seeds: usize,
    /// A message about runs that ended early, if any.
    pub ended_early: Option<String>,
    /// Results in the order of the scenario's thresholds.
    pub threshold_results: Vec<ThresholdResult>,
}

impl Evaluation {
    /// Evaluates a report's thresholds. A count grows with the number of runs, so only the first
    /// `counted` runs contribute to it. `max_event_rate` applies to zero-event thresholds.
    pub(super) fn of(report: &Report, counted: usize, max_event_rate: f64) -> Self {
        let judge = |verdict: &ThresholdVerdict| {
            let threshold = verdict.threshold()?;
            let is_count = threshold.aggregate == Aggregate::Count && !forbids_events(&threshold);
            if is_count && report.runs.len() > counted {
                let runs = report.runs[..counted].to_vec();
                let first = Report::from_runs(report.scenario.clone(), runs, &[]);
                let verdict = first.verdict(&threshold);
                return Some(judge_threshold(&first, &verdict, &threshold, max_event_rate));
            }
            Some(judge_threshold(report, verdict, &threshold, max_event_rate))
        };
        Self {
            seeds: report.runs.len(),
            ended_early: report.unfinished.first().cloned(),
            threshold_results: report.thresholds.iter().filter_map(judge).collect(),
        }
    }

    /// Adds the results of another condition.
    pub(super) fn and(mut self, other: Self) -> Self {
        self.threshold_results.extend(other.threshold_results);
        Self { seeds: other.seeds, ended_early: self.ended_early.or(other.ended_early), ..self }
    }

    /// Returns whether all runs completed and all thresholds passed.
    pub fn holds(&self) -> bool {
        self.ended_early.is_none() && self.threshold_results.iter().all(|r| r.passed)
    }

    /// Returns the total threshold shortfall plus a penalty for runs that ended early, or 0 if
    /// everything passed.
    pub(super) fn shortfall(&self) -> f64 {
        let early_end = if self.ended_early.is_some() { NEVER_SHORTFALL } else { 0.0 };
        early_end + self.threshold_results.iter().map(|r| r.shortfall).sum::<f64>()
    }
}

/// Returns whether a threshold requires zero events.
pub(super) fn forbids_events(threshold: &Threshold) -> bool {
    let counter =
        threshold.metric.kind == MetricKind::Counter && threshold.metric.unit == Unit::Count;
    let none = match threshold.op {
        Op::Equal | Op::LessOrEqual => threshold.value == 0.0,
        Op::Less => threshold.aggregate == Aggregate::Count && threshold.value <= 1.0,
        _ => false,
    };
    counter && none && threshold.aggregate != Aggregate::Duration
}

fn judge_threshold(
    report: &Report,
    verdict: &ThresholdVerdict,
    threshold: &Threshold,
    max_event_rate: f64,
) -> ThresholdResult {
    let no_data = report.view(threshold.metric).why_no_data();
    if forbids_events(threshold) && no_data.is_none() {
        return judge_zero_events(report, threshold, max_event_rate);
    }
    let actual = match verdict.actual {
        Some(number) => Some(Number::value(number)),
        None if verdict.by_seed.is_empty() => None,
        None => Some(f64::INFINITY),
    };
    let shortfall = match actual {
        _ if verdict.passed => 0.0,
        Some(actual) if actual.is_finite() => {
            let scale = if threshold.value == 0.0 { 1.0 } else { threshold.value.abs() };
            let by = ((actual - threshold.value).abs() / scale).max(1e-9);
            // Grows with the distance, but stays below the shortfall of an outcome that never
            // occurred.
            NEVER_SHORTFALL * by / (NEVER_SHORTFALL + by)
        }
        // Grows with the fraction of samples that never completed.
        _ => {
            let view = report.view(threshold.metric);
            let missing = view.missing() as f64 / view.count().max(1) as f64;
            NEVER_SHORTFALL * (1.0 + missing)
        }
    };
    ThresholdResult {
        threshold: threshold.clone(),
        condition: report.scenario.name.clone(),
        passed: verdict.passed,
        is_settled: verdict.settled,
        more_seeds: verdict.more_seeds,
        actual,
        no_data,
        shortfall,
        event_rate: None,
    }
}

fn judge_zero_events(
    report: &Report,
    threshold: &Threshold,
    max_event_rate: f64,
) -> ThresholdResult {
    let view = report.view(threshold.metric);
    let (count, exposure) = (view.count(), view.exposure_node_hours());
    // The events of one run count as one burst, because only runs are independent.
    let bursts = view.runs_with_events();
    let burst_size = count.max(1) as f64 / bursts.max(1) as f64;
    let (low, high) = poisson::interval(bursts);
    let (low, high) = (low * burst_size, high * burst_size);
    let rate = |n: f64| if exposure > 0.0 { n / exposure } else { f64::INFINITY };
    let low = if count == 0 { 0.0 } else { rate(low) };
    let event_rate = EventRate { count, exposure, interval: [low, rate(high)] };
    let passed = low <= max_event_rate;
    let excess = rate(count as f64) / max_event_rate;
    ThresholdResult {
        threshold: threshold.clone(),
        condition: report.scenario.name.clone(),
        passed,
        is_settled: !passed || event_rate.interval[1] <= max_event_rate,
        more_seeds: None,
        actual: Some(count as f64),
        no_data: None,
        shortfall: if passed { 0.0 } else { libm::log(1.0 + excess).clamp(1e-9, NEVER_SHORTFALL) },
        event_rate: Some(event_rate),
    }
}
