//! Evaluates settings by their runs: which thresholds hold, by how much, and the values of the
//! goals.

use wavetank_reports::{
    Figure, Report,
    report::{Number, Run},
    stats::poisson,
};
use wavetank_sim_core::{
    outcome::{MetricKind, Unit},
    threshold::{Aggregate, Op, Threshold},
};

/// The shortfall, as a multiple of the limit, of something that never happened.
const NEVER_SHORTFALL: f64 = 10.0;

/// The verdict of a threshold on some runs.
#[derive(Clone, Debug, PartialEq)]
pub struct ThresholdResult {
    /// The threshold.
    pub threshold: Threshold,
    /// Whether it holds. A threshold of zero events holds until the runs show a rate above the
    /// allowed one.
    pub passed: bool,
    /// Whether no further run is expected to change the verdict.
    pub is_settled: bool,
    /// The value of the threshold's figure: infinite if it never happened, nothing without samples.
    pub actual: Option<f64>,
    /// How far the limit is missed, as a share of it; 0 where it holds.
    pub shortfall: f64,
    /// For a threshold of zero events: the rate that the runs show.
    pub event_rate: Option<EventRate>,
}

/// The rate of events that must not happen.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct EventRate {
    /// How many there were.
    pub count: u64,
    /// Node-hours over which they could have happened.
    pub exposure: f64,
    /// 95 % interval of their rate per node-hour.
    pub interval: [f64; 2],
}

impl ThresholdResult {
    /// The figure that the threshold is about.
    pub fn figure(&self) -> Figure {
        Figure::from(&self.threshold)
    }

    /// The distance to the limit, as a share of it; nothing for thresholds of zero events, a limit
    /// of 0, and equalities.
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

/// Thresholds and goals of some settings over their runs.
#[derive(Clone, Debug, PartialEq)]
pub struct Evaluation {
    /// How many runs.
    pub seeds: usize,
    /// A sentence about runs that ended before their time, if there are any.
    pub ended_early: Option<String>,
    /// In the order of the scenario's thresholds.
    pub threshold_results: Vec<ThresholdResult>,
    /// The goals in their units; infinite where it never happened, or without samples.
    pub goals: Vec<f64>,
}

/// The thresholds and goals by which settings are evaluated.
#[derive(Clone, Copy, Debug)]
pub(super) struct Criteria<'a> {
    pub thresholds: &'a [Threshold],
    pub goals: &'a [Figure],
    /// As in [`super::TuneRequest::max_event_rate`].
    pub max_event_rate: f64,
}

impl Evaluation {
    /// Evaluates a report.
    pub(super) fn of(report: &Report, criteria: &Criteria<'_>) -> Self {
        let threshold_results = criteria
            .thresholds
            .iter()
            .map(|limit| judge_threshold(report, limit, criteria.max_event_rate));
        let goals = criteria.goals.iter().map(|g| g.value(report).unwrap_or(f64::INFINITY));
        Self {
            seeds: report.runs.len(),
            ended_early: report.unfinished.first().cloned(),
            threshold_results: threshold_results.collect(),
            goals: goals.collect(),
        }
    }

    /// Whether all runs went on to their end and all thresholds hold.
    pub fn holds(&self) -> bool {
        self.ended_early.is_none() && self.threshold_results.iter().all(|r| r.passed)
    }

    /// The sum of the thresholds' shortfalls, and of one for runs that ended early; 0 where all is
    /// well.
    pub(super) fn shortfall(&self) -> f64 {
        let early_end = if self.ended_early.is_some() { NEVER_SHORTFALL } else { 0.0 };
        early_end + self.threshold_results.iter().map(|r| r.shortfall).sum::<f64>()
    }

    /// The goals, each so that less is better.
    pub fn objectives<'a>(&'a self, goals: &'a [Figure]) -> impl Iterator<Item = f64> + 'a {
        self.goals.iter().zip(goals).map(|(value, goal)| goal.objective(*value))
    }
}

/// Whether a threshold allows no event at all.
pub(super) fn forbids_events(threshold: &Threshold) -> bool {
    let counter =
        threshold.metric.kind == MetricKind::Counter && threshold.metric.unit == Unit::Count;
    let none = match threshold.op {
        Op::Equal | Op::LessOrEqual => threshold.value == 0.0,
        Op::Less => threshold.aggregate == Aggregate::Count && threshold.value <= 1.0,
        _ => false,
    };
    counter && none
}

fn judge_threshold(report: &Report, threshold: &Threshold, max_event_rate: f64) -> ThresholdResult {
    if forbids_events(threshold) {
        return judge_zero_events(report, threshold, max_event_rate);
    }
    let verdict = report.verdict(threshold);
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
            // Grows with the distance, but stays below the shortfall of what never happened.
            NEVER_SHORTFALL * by / (NEVER_SHORTFALL + by)
        }
        // Grows with the share of samples that never happened.
        _ => {
            let view = report.metric(threshold.metric.name);
            let missing = view.missing() as f64 / view.count().max(1) as f64;
            NEVER_SHORTFALL * (1.0 + missing)
        }
    };
    ThresholdResult {
        threshold: threshold.clone(),
        passed: verdict.passed,
        is_settled: verdict.settled,
        actual,
        shortfall,
        event_rate: None,
    }
}

fn judge_zero_events(
    report: &Report,
    threshold: &Threshold,
    max_event_rate: f64,
) -> ThresholdResult {
    let view = report.metric(threshold.metric.name);
    let (count, exposure) = (view.count(), view.exposure_node_hours());
    let (low, high) = poisson::interval(count);
    let rate = |n: f64| if exposure > 0.0 { n / exposure } else { f64::INFINITY };
    let low = if count == 0 { 0.0 } else { rate(low) };
    let event_rate = EventRate { count, exposure, interval: [low, rate(high)] };
    let passed = low <= max_event_rate;
    let excess = rate(count as f64) / max_event_rate;
    ThresholdResult {
        threshold: threshold.clone(),
        passed,
        is_settled: !passed || event_rate.interval[1] <= max_event_rate,
        actual: Some(count as f64),
        shortfall: if passed { 0.0 } else { libm::log(1.0 + excess).clamp(1e-9, NEVER_SHORTFALL) },
        event_rate: Some(event_rate),
    }
}

/// The report of a scenario with these runs, whose thresholds have the verdicts of the search.
pub(super) fn judged_report(
    checked: &wavetank_scenarios::CheckedScenario,
    runs: &[Run],
    criteria: &Criteria<'_>,
) -> Report {
    let mut report = report(checked, runs);
    let results = Evaluation::of(&report, criteria).threshold_results;
    for (verdict, result) in report.thresholds.iter_mut().zip(results) {
        verdict.passed = result.passed;
    }
    report
}

/// The report of a scenario with these runs.
pub(super) fn report(checked: &wavetank_scenarios::CheckedScenario, runs: &[Run]) -> Report {
    crate::study::report(checked, runs.to_vec())
}
