//! The surrogate model, which predicts goals and thresholds for any settings from the runs of all
//! trials.
//!
//! Each goal is a regression on the logarithm of its metric. Each threshold uses two models. The
//! first is a regression on the metric's typical value, plus a safety margin for run-to-run
//! variation. The second is a logistic regression ([`super::logistic`]) for runs that fail although
//! the typical value passes, for example because one node missed an update. Zero-event thresholds
//! use only the logistic regression.

use wavetank_reports::{Figure, report::Run};
use wavetank_sim_core::{
    outcome::MetricKind,
    threshold::{Aggregate, Op, Threshold},
};

use super::{
    Knob,
    evaluation::{Criteria, forbids_events},
    gaussian_process::{GaussianProcess, Measurement},
    logistic::{EventCount, LogisticModel},
    trials::Trial,
    variance::{
        LogExcesses, RunDeviations, TrialValues, WINNERS_PER_REJECTION, allowed_tail, by_seed,
        normal_cdf,
    },
};

/// Fraction of a limit that is added to both the limit and the metric, to avoid log(0).
const LIMIT_SMOOTHING: f64 = 0.02;
/// Fraction of a goal's median that is added to its values, to avoid log(0).
const GOAL_SMOOTHING: f64 = 0.05;
/// Logarithmic distances from a limit are clamped to this range.
pub(super) const LOG_DISTANCE_RANGE: [f64; 2] = [-2.5, 1.1];
/// Weight of log odds in a violation. For scale, missing a limit by 10% counts as 0.1.
const LOG_ODDS_WEIGHT: f64 = 0.1;

/// The models of a threshold.
#[derive(Clone, Debug)]
struct ThresholdModel {
    /// The metric's typical distance from the limit and the safety margin, or `None` for pass/fail
    /// thresholds.
    typical: Option<(GaussianProcess, f64)>,
    /// The odds that a run fails although the typical value passes.
    odds: Option<LogisticModel>,
    /// Each search seed's effect on the distance from the limit.
    seed_effects: Vec<f64>,
}

/// The models of all goals and thresholds.
#[derive(Clone, Debug)]
pub(super) struct SurrogateModel {
    goals: Vec<GaussianProcess>,
    thresholds: Vec<ThresholdModel>,
    /// Predicts aborted runs (values above 0). `None` until a run has been aborted.
    abort_surface: Option<GaussianProcess>,
}

/// A goal's predicted value on a log scale. Lower is better.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct GoalEstimate {
    pub mean: f64,
    pub deviation: f64,
}

/// The model's prediction for one configuration.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Prediction {
    pub goals: Vec<GoalEstimate>,
    /// Probability that these settings pass on fresh seeds.
    pub pass_probability: f64,
    /// Total predicted violation of all thresholds, or 0 if all are expected to pass.
    pub violation: f64,
}

/// Search parameters that the model needs in addition to the trials.
#[derive(Clone, Copy, Debug)]
pub(super) struct SearchContext<'a> {
    pub knobs: &'a [Knob],
    /// First seed of the search.
    pub first_seed: u64,
    pub criteria: Criteria<'a>,
    /// Number of seeds used in the search.
    pub seeds: usize,
    /// How many fresh seeds a winner has to pass.
    pub fresh_seeds: usize,
    /// Number of winners that each threshold rejected on fresh seeds.
    pub rejections: &'a [u32],
}

impl SurrogateModel {
    /// Fits the model to the runs of all trials.
    pub(super) fn new(trials: &[Trial], context: &SearchContext<'_>) -> Self {
        let points: Vec<Vec<f64>> =
            trials.iter().map(|t| normalized(&t.positions, context.knobs)).collect();
        let goals = context.criteria.goals.iter().map(|goal| {
            let scale = GoalScale::of(goal, trials);
            TrialValues::of(trials, context.first_seed, &|run| scale.objective(run))
                .fit_surface(&points, context.knobs.len())
        });
        let thresholds = context.criteria.thresholds.iter().zip(context.rejections);
        let thresholds = thresholds.map(|(threshold, rejections)| {
            if has_distance_to_limit(threshold) {
                fit_figure_threshold(threshold, *rejections, trials, &points, context)
            } else {
                fit_event_threshold(threshold, trials, &points, context)
            }
        });
        let abort_surface = trials.iter().any(|t| t.aborted).then(|| {
            let measurement = |(t, point): (&Trial, &Vec<f64>)| {
                let value = if t.aborted { 1.0 } else { -1.0 };
                let known = t.aborted || !t.runs.is_empty();
                known.then(|| Measurement { point: point.clone(), value, variance: 0.01 })
            };
            let measurements: Vec<Measurement> =
                trials.iter().zip(&points).filter_map(measurement).collect();
            GaussianProcess::fit(&measurements, context.knobs.len())
        });
        Self { goals: goals.collect(), thresholds: thresholds.collect(), abort_surface }
    }

    /// Returns the offsets of the search seeds, hardest to pass first.
    pub(super) fn seeds_by_difficulty(&self, seeds: usize) -> Vec<usize> {
        let difficulty = |nth: usize| {
            let by_threshold =
                self.thresholds.iter().filter_map(|threshold| threshold.seed_effects.get(nth));
            by_threshold.copied().fold(0.0, f64::max)
        };
        let mut order: Vec<(f64, usize)> = (0..seeds).map(|nth| (difficulty(nth), nth)).collect();
        order.sort_by(|a, b| b.0.total_cmp(&a.0).then(a.1.cmp(&b.1)));
        order.into_iter().map(|(_, nth)| nth).collect()
    }

    /// The prediction for a point of the search space.
    pub(super) fn predict(&self, point: &[f64]) -> Prediction {
        let (mut pass_probability, mut violation) = (1.0, 0.0);
        let mut add_limit = |(excess, deviation): (f64, f64)| {
            pass_probability *= normal_cdf(-excess / deviation.max(1e-3));
            violation += excess.max(0.0);
        };
        for threshold in &self.thresholds {
            if let Some((surface, margin)) = &threshold.typical {
                let (mean, deviation) = surface.predict(point);
                add_limit((mean + margin, deviation));
            }
        }
        if let Some(surface) = &self.abort_surface {
            add_limit(surface.predict(point));
        }
        // The logistic models have no deviation: their odds are used as they are.
        for odds in self.thresholds.iter().filter_map(|threshold| threshold.odds.as_ref()) {
            pass_probability *= odds.pass_probability(point);
            violation += LOG_ODDS_WEIGHT * odds.excess_log_odds(point).max(0.0);
        }
        let goal = |surface: &GaussianProcess| {
            let (mean, deviation) = surface.predict(point);
            GoalEstimate { mean, deviation }
        };
        Prediction { goals: self.goals.iter().map(goal).collect(), pass_probability, violation }
    }

    /// The means of the goals, and the violation: cheaper than [`Self::predict`], which computes
    /// deviations as well.
    pub(super) fn predict_means(&self, point: &[f64]) -> (Vec<f64>, f64) {
        let by_threshold = self.thresholds.iter().map(|threshold| {
            let typical = threshold
                .typical
                .as_ref()
                .map_or(0.0, |(s, margin)| (s.mean(point) + margin).max(0.0));
            typical
                + threshold
                    .odds
                    .as_ref()
                    .map_or(0.0, |odds| LOG_ODDS_WEIGHT * odds.excess_log_odds(point).max(0.0))
        });
        let violation = by_threshold.sum::<f64>()
            + self.abort_surface.as_ref().map_or(0.0, |w| w.mean(point).max(0.0));
        (self.goals.iter().map(|g| g.mean(point)).collect(), violation)
    }
}

/// Models a threshold whose metric has a continuous distance from the limit.
fn fit_figure_threshold(
    threshold: &Threshold,
    rejections: u32,
    trials: &[Trial],
    points: &[Vec<f64>],
    context: &SearchContext<'_>,
) -> ThresholdModel {
    // The median is hardly moved by a single outlier among few samples.
    let aggregate = match threshold.aggregate {
        Aggregate::Max | Aggregate::Percentile(_) if threshold.metric.kind == MetricKind::Trend => {
            Aggregate::Median
        }
        other => other,
    };
    let typical_figure = Figure { metric: threshold.metric, aggregate };
    let figure = Figure::from(threshold);
    let surface = TrialValues::of(trials, context.first_seed, &|run| {
        log_distance(threshold, typical_figure, run, context.seeds)
    })
    .fit_surface(points, context.knobs.len());
    let list = |runs: &[Run]| -> Vec<f64> {
        runs.iter().map(|run| log_distance(threshold, figure, run, context.seeds)).collect()
    };
    let found = trials.iter().zip(points).map(|(trial, point)| LogExcesses {
        typical: surface.mean(point),
        runs: by_seed(&trial.runs, context.first_seed, list(&trial.runs)),
        fresh: list(&trial.fresh),
    });
    let found: Vec<LogExcesses> = found.collect();
    let samples_per_run = trials.first().map_or(1.0, |t| samples_per_run(threshold, &t.runs));
    let deviations = RunDeviations::of(&found);
    let margin = deviations.safety_margin(threshold, samples_per_run, context.fresh_seeds)
        + 0.03 * f64::from(rejections);
    // Count runs only where the typical value passes. Elsewhere, the regression explains the
    // failures.
    let passing = found.iter().zip(points).filter(|(found, _)| found.typical + margin < 0.0);
    let seen = passing.map(|(found, point)| {
        let values = || found.runs.iter().map(|(_, value)| value).chain(&found.fresh);
        let with_event = values().filter(|v| **v > 0.0).count() as f64;
        EventCount { point: point.clone(), with_event, runs: values().count() as f64 }
    });
    let seen: Vec<EventCount> = seen.filter(|s| s.runs > 0.0).collect();
    let odds = allowed_tail(threshold, samples_per_run).map(|tail| {
        // Each rejected winner lowers the allowed fraction of failing runs.
        let caution = f64::from(1 + rejections);
        let allowed =
            (2.0 / (WINNERS_PER_REJECTION * context.fresh_seeds as f64)).max(0.5 * tail) / caution;
        LogisticModel::fit(&seen, context.knobs.len(), allowed)
    });
    ThresholdModel { typical: Some((surface, margin)), odds, seed_effects: deviations.seed_effects }
}

/// Models a pass/fail threshold: one that forbids events, uses `==` or `!=`, or has a limit of 0.
fn fit_event_threshold(
    threshold: &Threshold,
    trials: &[Trial],
    points: &[Vec<f64>],
    context: &SearchContext<'_>,
) -> ThresholdModel {
    let figure = Figure::from(threshold);
    let holds = |run: &Run| {
        figure.value_in_run(run).is_some_and(|v| threshold.op.holds(v, threshold.value))
    };
    let seen = trials.iter().zip(points).map(|(trial, point)| {
        let runs = trial.runs.iter().chain(&trial.fresh);
        let (with_event, runs) =
            runs.fold((0, 0), |(with_event, n), run| (with_event + u32::from(!holds(run)), n + 1));
        EventCount {
            point: point.clone(),
            with_event: f64::from(with_event),
            runs: f64::from(runs),
        }
    });
    let seen: Vec<EventCount> = seen.filter(|s| s.runs > 0.0).collect();
    let exposure =
        trials.first().and_then(|t| t.runs.first()).map_or(1.0, |r| r.exposure_node_hours);
    let allowed = if forbids_events(threshold) {
        0.5 * context.criteria.max_event_rate * exposure
    } else {
        0.05
    };
    ThresholdModel {
        typical: None,
        odds: Some(LogisticModel::fit(&seen, context.knobs.len(), allowed)),
        seed_effects: Vec::new(),
    }
}

/// Returns whether a threshold has a meaningful distance from its limit, rather than only pass or
/// fail.
fn has_distance_to_limit(threshold: &Threshold) -> bool {
    !forbids_events(threshold)
        && threshold.value > 0.0
        && !matches!(threshold.op, Op::Equal | Op::NotEqual)
}

/// Converts knob positions to fractions of their ranges.
pub(super) fn normalized(positions: &[u16], knobs: &[Knob]) -> Vec<f64> {
    let share = |(position, knob): (&u16, &Knob)| {
        f64::from(*position) / (knob.values.len().max(2) - 1) as f64
    };
    positions.iter().zip(knobs).map(share).collect()
}

/// Returns the log ratio of a run's value to the limit. Negative values pass.
fn log_distance(threshold: &Threshold, figure: Figure, run: &Run, seeds: usize) -> f64 {
    let Some(found) = figure.value_in_run(run) else { return LOG_DISTANCE_RANGE[1] };
    // A limit on a count applies to the sum over as many runs as the search has seeds.
    let found = if threshold.aggregate == Aggregate::Count { found * seeds as f64 } else { found };
    let offset = LIMIT_SMOOTHING * threshold.value;
    let log = libm::log((found.max(0.0) + offset) / (threshold.value + offset));
    let more_is_better = matches!(threshold.op, Op::Greater | Op::GreaterOrEqual);
    (if more_is_better { -log } else { log }).clamp(LOG_DISTANCE_RANGE[0], LOG_DISTANCE_RANGE[1])
}

/// Samples of a threshold's metric per run, on average.
fn samples_per_run(threshold: &Threshold, runs: &[Run]) -> f64 {
    let figure = Figure { metric: threshold.metric, aggregate: Aggregate::Count };
    let counts: Vec<f64> = runs.iter().filter_map(|run| figure.value_in_run(run)).collect();
    if counts.is_empty() {
        1.0
    } else {
        (counts.iter().sum::<f64>() / counts.len() as f64).max(1.0)
    }
}

/// Converts a goal's value to a log-scale objective where lower is better.
#[derive(Clone, Copy, Debug)]
struct GoalScale {
    goal: Figure,
    /// Added to the value to avoid log(0).
    offset: f64,
    /// The maximum finite value in the first run of any trial.
    greatest: f64,
}

impl GoalScale {
    fn of(goal: &Figure, trials: &[Trial]) -> Self {
        let mut found: Vec<f64> = trials
            .iter()
            .filter_map(|t| t.runs.first())
            .filter_map(|run| goal.value_in_run(run))
            .filter(|value| value.is_finite())
            .collect();
        found.sort_by(f64::total_cmp);
        let positive: Vec<f64> = found.iter().copied().filter(|v| *v > 0.0).collect();
        let median = positive.get(positive.len() / 2).copied().unwrap_or(1.0);
        let greatest = found.last().copied().unwrap_or(1.0).max(median);
        Self { goal: *goal, offset: GOAL_SMOOTHING * median, greatest }
    }

    fn objective(self, run: &Run) -> f64 {
        // An outcome that never occurred gets a bad but finite value.
        let found = self.goal.value_in_run(run).unwrap_or(f64::INFINITY);
        let more_is_better = self.goal.more_is_better();
        let found = match found {
            found if found.is_finite() => found.max(0.0),
            _ if more_is_better => 0.0,
            _ => 4.0 * self.greatest,
        };
        let log = libm::log(found + self.offset);
        if more_is_better { -log } else { log }
    }
}
