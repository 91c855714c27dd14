//! Derives a sweep's conclusion from its table: the metric that varies most, and where the
//! thresholds pass.

use wavetank_sim_core::metrics;

use super::summary::StudySummary;
use crate::{
    report::{NO_DATA, Report},
    scorecard::{self, Change, LARGE},
    terminal::Tone,
    units::{plural, uncapitalized},
    vocabulary::noun,
};

/// Maximum number of values of a single key in the sentence.
const MAX_VALUES: usize = 6;

/// Returns the tone and the sentence, without a final period.
pub(super) fn write(summary: &StudySummary<'_>) -> (Tone, String) {
    let study = summary.study;
    let spread = widest_spread(summary);
    let mut parts = Vec::from_iter(spread.as_ref().map(|spread| describe(summary, spread)));
    let (mut tone, thresholds) = thresholds(summary);
    if tone == Tone::Good && spread.is_some_and(|spread| spread.change.factor() >= LARGE) {
        tone = Tone::Plain;
    }
    parts.extend(thresholds);
    parts.extend(warnings(summary));
    if let Some(unfinished) = unfinished(summary) {
        (tone, parts) = (Tone::Bad, [vec![unfinished], parts].concat());
    }
    if parts.is_empty() {
        parts.push(format!("{} without thresholds", plural(study.points.len(), "point")));
    }
    (tone, parts.join("; "))
}

/// The best and the worst value of one metric.
pub(super) struct Spread {
    /// The metric's index in the study.
    column: usize,
    /// The best and the worst point.
    pub points: [usize; 2],
    /// The change from the best point to the worst.
    change: Change,
}

/// Returns the metric whose worst point is worse than its best by the largest factor, or `None` if
/// there is only one point.
pub(super) fn widest_spread(summary: &StudySummary<'_>) -> Option<Spread> {
    let study = summary.study;
    let spreads = study.statistics.iter().enumerate().filter_map(|(column, statistic)| {
        let cost =
            |point: &usize| summary.results[*point][column].value.map(|v| statistic.objective(v));
        let mut points: Vec<usize> =
            (0..study.points.len()).filter(|p| cost(p).is_some()).collect();
        points.sort_by(|a, b| cost(a).unwrap_or(0.0).total_cmp(&cost(b).unwrap_or(0.0)));
        let (&worst, others) = points.split_last()?;
        let change = |best| {
            Change::new(*statistic, [best, worst].map(|point: usize| &study.points[point].report))
        };
        // A point without data is better than one with a problem.
        let unaffected =
            (0..study.points.len()).find(|p| cost(p).is_none() && change(*p).is_new_problem);
        let best = unaffected.or(others.first().copied())?;
        Some(Spread { column, points: [best, worst], change: change(best) })
    });
    // Of equal factors, the first row wins.
    spreads.rev().max_by(|a, b| a.change.factor().total_cmp(&b.change.factor()))
}

/// Describes the widest spread, starting with its worst value.
fn describe(summary: &StudySummary<'_>, Spread { column, points, change }: &Spread) -> String {
    if change.factor() <= 1.0 {
        return "all points have the same results".to_owned();
    }
    let [best, worst] = [0, 1].map(|i| {
        let value = scorecard::format(&change.statistic, change.values[i]);
        format!("{value} with {}", summary.settings(points[i]))
    });
    let [a, b] = points.map(|point| summary.results[point][*column].interval);
    let is_below = |[_, high]: [Option<f64>; 2], [low, _]: [Option<f64>; 2]| {
        high.zip(low).is_some_and(|(high, low)| high < low)
    };
    let is_settled = is_below(a, b) || is_below(b, a) || change.factor().is_infinite();
    let doubt = if is_settled { "" } else { " (more seeds are needed to confirm this)" };
    format!("{} varies most: {worst}, against {best}{doubt}", noun(&change.statistic))
}

/// Describes the worst problem, and what else can make a point look better than it is. A split
/// cluster sends less traffic and has no false positives.
fn warnings(summary: &StudySummary<'_>) -> Vec<String> {
    let points = &summary.study.points;
    let at = |applies: &dyn Fn(&Report) -> bool| {
        let mut found = (0..points.len()).filter(|&point| applies(&points[point].report));
        // Later points usually have the most extreme values.
        let last = summary.settings(found.next_back()?);
        Some(match found.count() {
            0 => format!("at {last}"),
            n => format!("at {last} and {}", plural(n, "other point")),
        })
    };
    let has = |report: &Report, metric| report.view(metric).count() > 0;
    let mut problems = metrics::PROBLEMS.iter();
    let mut warnings = vec![
        problems.find_map(|&metric| {
            let name = uncapitalized(metric.wording().label);
            at(&|r| has(r, metric)).map(|at| format!("worst problem: {name} {at}"))
        }),
        at(&|r| has(r, &metrics::PARTITION_DEATHS))
            .map(|at| format!("partition deaths {at} are not counted as false positives")),
        at(&|r| r.runs.iter().any(|run| !run.unlisted.absent.is_empty()))
            .map(|at| format!("timeline events were skipped {at}")),
    ];
    let tallies = summary.threshold_tallies();
    let mut metrics: Vec<&str> = tallies.iter().map(|tally| tally.metric).collect();
    metrics.dedup();
    warnings.extend(metrics.into_iter().map(|metric| {
        let why = points.iter().rev().find_map(|p| p.report.metric(metric).why_no_data())?;
        let at = at(&|r| r.metric(metric).why_no_data().is_some())?;
        Some(format!("{NO_DATA} for {metric} {at}: {why}"))
    }));
    warnings.into_iter().flatten().collect()
}

/// Names the first point with an unfinished report and counts the others.
fn unfinished(summary: &StudySummary<'_>) -> Option<String> {
    let all = summary.study.points.iter().enumerate();
    let mut points = all.filter(|(_, point)| !point.report.unfinished.is_empty());
    let (index, first) = points.next()?;
    let others = match points.count() {
        0 => String::new(),
        n => format!(" (also at {})", plural(n, "other point")),
    };
    Some(format!("{}: {}{others}", summary.settings(index), first.report.unfinished.join("; ")))
}

/// Describes where the thresholds pass: by value for a single key, otherwise as a count of points.
fn thresholds(summary: &StudySummary<'_>) -> (Tone, Option<String>) {
    let points = &summary.study.points;
    let judged = points.iter().filter(|point| point.passed.is_some()).count();
    let (holds, fails): (Vec<_>, Vec<_>) =
        points.iter().filter(|p| p.passed.is_some()).partition(|p| p.passed == Some(true));
    let text = match (judged, holds.len()) {
        (0, _) => return (Tone::Plain, None),
        (_, 0) => return (Tone::Bad, Some("no point passes the thresholds".to_owned())),
        (all, n) if n == all => {
            return (Tone::Good, Some("all points pass the thresholds".to_owned()));
        }
        (all, _) if summary.keys.len() == 1 && all <= MAX_VALUES => {
            let list = |points: &[&super::StudyPoint]| {
                let values: Vec<&str> = points.iter().map(|p| p.values[0].as_str()).collect();
                values.join(", ")
            };
            format!("thresholds pass with {} and fail with {}", list(&holds), list(&fails))
        }
        (all, n) => format!("thresholds pass at {n} of {}", plural(all, "point")),
    };
    (Tone::Plain, Some(text))
}
