//! Decides whether more seeds could change a threshold's verdict, and how many would settle it.

use std::cmp::Ordering;

use wavetank_sim_core::{
    outcome::MetricKind,
    threshold::{Aggregate, Op, Percent, Threshold},
};

use crate::{
    report::{MEDIAN, MetricView},
    stats::{bounds::RunRatio, percentile::share},
    units::plural,
};

/// The number of runs without a counterexample that settles a verdict such as a passing `max < x`.
/// It puts the upper end of the 95% CI for the fraction of runs with a counterexample below 5%.
const CLEAN_RUNS: u64 = 72;
/// Larger numbers of runs are not suggested.
const MAX_RUNS: u64 = 1_000_000;

/// Returns the number of runs that confirms a threshold which passes by a wide margin in each.
pub fn runs_to_confirm(threshold: &Threshold) -> u64 {
    let percentile = match threshold.aggregate {
        Aggregate::Median => MEDIAN,
        Aggregate::Percentile(p) if (1..Percent::WHOLE).contains(&p.numerator()) => p,
        _ => return CLEAN_RUNS,
    };
    // All runs must fall on one side, which by chance may happen at most 2.5% of the time.
    let side = share(percentile).max(1.0 - share(percentile));
    libm::ceil(libm::log(0.025) / libm::log(side)) as u64
}

/// Whether more data could change a verdict.
#[derive(Debug, PartialEq)]
pub(crate) enum Stability {
    /// More seeds are unlikely to change the verdict.
    Settled,
    /// About this many more seeds are needed to settle the verdict.
    NeedsSeeds(u64),
    /// No known number of seeds settles the verdict, for this reason.
    Unsettled(String),
}

/// Returns the stability of the verdict on a threshold whose measured value is `actual`.
pub(crate) fn stability(view: &MetricView<'_>, t: &Threshold, actual: f64) -> Stability {
    let passed = t.op.holds(actual, t.value);
    if let Some(pending) = deciding_pending(view, t).filter(|_| passed) {
        return Stability::Unsettled(format!("{pending} still pending, needs a longer run"));
    }
    // Whether the verdict is the same for every value that compares with the limit like this.
    let agrees = |side: Ordering| t.op.holds(f64::from(side as i8), 0.0) == passed;
    // A single sample that never completes makes the mean of a trend infinite.
    let is_fragile =
        view.metric().kind == MetricKind::Trend && t.op.holds(f64::INFINITY, t.value) != passed;
    let by_interval = |ratio: RunRatio| {
        let decides = |runs| {
            ratio.compare(t.value, runs).is_some_and(agrees) && (!is_fragile || runs >= CLEAN_RUNS)
        };
        seeds_needed(view, ratio.run_count(), decides)
    };
    let no_events = view.metric().kind == MetricKind::Counter && view.count() == 0;
    match t.aggregate {
        Aggregate::Median => percentile(view, t, MEDIAN, agrees),
        Aggregate::Percentile(p) if p.numerator() == 0 => monotone(view, t, actual, Ordering::Less),
        Aggregate::Percentile(p) if p.numerator() < Percent::WHOLE => {
            percentile(view, t, p, agrees)
        }
        Aggregate::Rate | Aggregate::Share if no_events && t.value == 0.0 => {
            monotone(view, t, actual, Ordering::Greater)
        }
        // The runs do not show how large a burst would be. They must bound the fraction of runs
        // with events, and the rate if such a run had a single event.
        Aggregate::Rate if no_events => {
            let hours = view.exposure_node_hours() / view.run_count() as f64;
            let runs = RunRatio::fraction([(0.0, 1.0)]);
            let decides = |n| n >= CLEAN_RUNS && runs.compare(t.value * hours, n).is_some();
            seeds_needed(view, view.run_count(), decides)
        }
        Aggregate::Rate => by_interval(view.rate_by_run()),
        Aggregate::Share => by_interval(view.share_by_run()),
        Aggregate::Duration if no_events => monotone(view, t, actual, Ordering::Greater),
        Aggregate::Mean | Aggregate::Value | Aggregate::Duration if actual.is_finite() => {
            by_interval(view.mean_by_run())
        }
        Aggregate::Min => monotone(view, t, actual, Ordering::Less),
        _ => monotone(view, t, actual, Ordering::Greater),
    }
}

/// Describes the pending expectations that would fail the threshold if they were missed.
fn deciding_pending(view: &MetricView<'_>, t: &Threshold) -> Option<String> {
    let families = t.metric.families.iter().filter(|family| family.missed == t.metric);
    let pending: u64 = families.map(|family| view.pending(family)).sum();
    let divisor = match t.aggregate {
        Aggregate::Rate => view.exposure_node_hours(),
        Aggregate::Share => view.whole(),
        _ => 1.0,
    };
    let fails = pending > 0 && !t.op.holds((view.count() + pending) as f64 / divisor, t.value);
    fails.then(|| plural(pending, "expectation"))
}

/// Returns the stability of a value that more runs can only move in one direction: a maximum, a
/// minimum, a count or an infinite mean.
fn monotone(view: &MetricView<'_>, t: &Threshold, actual: f64, moves: Ordering) -> Stability {
    let farthest = f64::from(moves as i8) * f64::INFINITY;
    let is_final = match t.op {
        Op::Equal | Op::NotEqual => actual.partial_cmp(&t.value) == Some(moves),
        op => op.holds(actual, t.value) == op.holds(farthest, t.value),
    };
    if is_final {
        Stability::Settled
    } else if t.aggregate == Aggregate::Count && actual > 0.0 {
        Stability::Unsettled("the count grows with the seeds".into())
    } else {
        seeds_needed(view, view.run_count(), |runs| runs >= CLEAN_RUNS)
    }
}

/// Returns the stability of a percentile, which is below a value exactly when more than the
/// fraction `p` of the samples are.
fn percentile(
    view: &MetricView<'_>,
    t: &Threshold,
    p: Percent,
    agrees: impl Fn(Ordering) -> bool,
) -> Stability {
    let by_run = view.samples_by_run();
    let below = by_run.fraction(|v| (v as f64) < t.value);
    let up_to = by_run.fraction(|v| v as f64 <= t.value);
    seeds_needed(view, below.run_count(), |runs| {
        let [below, up_to] = [&below, &up_to].map(|fraction| fraction.compare(share(p), runs));
        let (few, many) = (Some(Ordering::Less), Some(Ordering::Greater));
        let ruled_out = [
            (Ordering::Less, below == few),
            (Ordering::Equal, below == many || up_to == few),
            (Ordering::Greater, up_to == many),
        ];
        ruled_out.into_iter().all(|(side, is_ruled_out)| is_ruled_out || agrees(side))
    })
}

/// Finds the number of seeds at which `decides` accepts the number of runs with data, assuming that
/// further runs resemble the `runs` so far.
fn seeds_needed(view: &MetricView<'_>, runs: u64, decides: impl Fn(u64) -> bool) -> Stability {
    if decides(runs) {
        return Stability::Settled;
    }
    if runs == 0 || !decides(MAX_RUNS) {
        return Stability::Unsettled("too close to the limit".into());
    }
    let (mut low, mut high) = (runs, MAX_RUNS);
    while high > low + 1 {
        let middle = low.midpoint(high);
        *(if decides(middle) { &mut high } else { &mut low }) = middle;
    }
    Stability::NeedsSeeds((high.saturating_sub(runs).max(1) * view.seeds()).div_ceil(runs))
}
