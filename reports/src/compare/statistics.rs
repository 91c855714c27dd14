//! Selects the metrics to compare and checks regression conditions.

use std::collections::BTreeSet;

use wavetank_sim_core::{
    metrics::{ALL_PROBLEMS, METRICS, Metric, MetricRole, metric, suggestion},
    outcome::MetricKind,
    threshold::Aggregate,
};

use super::{
    CompareOptions, ConditionResult, SIGNIFICANCE, StatisticComparison, Verdict, test::Sides,
};
use crate::{
    report::{self, MEDIAN, MetricView, Report, Statistic},
    scorecard::{self, Change, max_if_missing_is_hidden},
    units::{number, plural},
};

/// Returns the default metrics for two reports: the scorecard with its problems, the declared
/// aggregations, and every metric with a threshold. Most counters that are zero on both sides are
/// omitted.
pub fn default_statistics(a: &Report, b: &Report) -> Vec<Statistic> {
    let declared = |&metric: &&'static Metric| {
        metric.aggregates.iter().map(move |&aggregate| Statistic { metric, aggregate })
    };
    let mut statistics: Vec<Statistic> = METRICS.iter().flat_map(declared).collect();
    statistics.retain(|f| is_informative(f.metric, a, b) && a.has(f.metric) && b.has(f.metric));
    for statistic in scorecard::statistics(&[a, b]) {
        if !statistics.contains(&statistic) {
            statistics.push(statistic);
        }
    }
    let thresholds = a.thresholds.iter().chain(&b.thresholds);
    for threshold in thresholds.filter_map(report::ThresholdVerdict::threshold) {
        let metric = threshold.metric;
        let statistic = match metric.kind {
            MetricKind::Counter => Statistic::default_for(metric),
            _ => Statistic { metric, aggregate: canonical(threshold.aggregate) },
        };
        let is_measured = [a, b].iter().all(|side| side.metrics.contains_key(metric.name));
        if !statistics.contains(&statistic) && is_measured {
            statistics.push(statistic);
        }
    }
    // No counter reveals the missing samples of these metrics.
    let is_untracked = |m: &&Metric| m.role == MetricRole::Outcome && m.families.is_empty();
    for metric in
        statistics.clone().into_iter().map(|statistic| statistic.metric).filter(is_untracked)
    {
        statistics.extend(max_if_missing_is_hidden(&statistics, metric, &[a, b]));
    }
    statistics.sort_by_key(|statistic| statistic.metric.position());
    statistics
}

/// Maps equivalent aggregations to one form, such as `p50` to `med`.
fn canonical(aggregate: Aggregate) -> Aggregate {
    match aggregate {
        Aggregate::Percentile(MEDIAN) => Aggregate::Median,
        Aggregate::Value => Aggregate::Mean,
        other => other,
    }
}

fn is_informative(metric: &'static Metric, a: &Report, b: &Report) -> bool {
    let has_events = |side: &&Report| {
        if metric.is_guarded() {
            side.occurrences(metric) > 0
        } else {
            side.view(metric).count() > 0
        }
    };
    metric.kind != MetricKind::Counter
        || scorecard::lists_zero(metric)
            && [a, b].iter().any(|side| side.view(metric).why_no_data().is_none())
        || [a, b].iter().any(has_events)
}

/// Returns the requested metrics, plus the metrics that the conditions refer to.
pub(super) fn requested_statistics(
    options: &CompareOptions,
    a: &Report,
    b: &Report,
) -> Vec<Statistic> {
    let mut statistics = options.statistics.clone();
    if statistics.is_empty() {
        statistics = default_statistics(a, b);
    }
    for condition in &options.conditions {
        let new = match condition.aggregate {
            Some(aggregate) => Statistic { metric: condition.metric, aggregate },
            None if statistics.iter().any(|f| f.metric == condition.metric) => continue,
            None => Statistic::default_for(condition.metric),
        };
        if !statistics.contains(&new) {
            statistics.push(new);
        }
    }
    for condition in options.conditions.iter().filter(|c| c.aggregate.is_none()) {
        let slowest = max_if_missing_is_hidden(&statistics, condition.metric, &[a, b]);
        statistics.extend(slowest);
    }
    statistics
}

/// Returns the problems and symptoms of B that cannot be tested because A has no data for them, and
/// the timeline events that only B skipped.
pub(super) fn new_problems(a: &Report, b: &Report) -> Vec<String> {
    let is_new = |metric: &&&'static Metric| {
        b.occurrences(metric) > 0 && a.view(metric).why_no_data().is_some()
    };
    let new = METRICS.iter().filter(is_new).map(|m| (b.occurrences(m), m.wording().noun));
    let [skipped_a, skipped_b] = [a, b].map(|side| {
        side.runs.iter().flat_map(|run| &run.unlisted.absent).collect::<BTreeSet<_>>().len() as u64
    });
    let skipped =
        (skipped_a == 0 && skipped_b > 0).then_some((skipped_b, "skipped timeline event"));
    new.chain(skipped).map(|(count, noun)| plural(number(count), noun)).collect()
}

/// Returns the problems of one side for which the other side has no data.
pub(super) fn one_sided_problems(a: &Report, b: &Report) -> Vec<Change> {
    let all = scorecard::problem_statistics(&[a, b]).into_iter().map(|s| Change::new(s, [a, b]));
    all.filter(|change| change.values.contains(&None)).collect()
}

/// Explains why a metric could not be compared.
pub(super) fn why_left_out(statistic: &Statistic, sides: &Sides<'_>) -> String {
    let reasons = sides
        .runs
        .map(|runs| MetricView::new(runs.iter().copied(), statistic.metric).why_no_data());
    let why = match reasons {
        [None, Some(why)] => format!("no data in B: {why}"),
        [Some(why), None] => format!("no data in A: {why}"),
        [Some(_), Some(why)] => format!("no data in A or B: {why}"),
        [None, None] => "cannot be computed".to_owned(),
    };
    format!("{statistic}: {why}")
}

/// A regression check, written `METRIC[:AGG][>MARGIN%]`. It fails if B is worse than A by more than
/// the margin.
#[derive(Clone, Debug, PartialEq)]
pub struct Condition {
    /// The condition as written.
    pub text: String,
    /// The metric.
    pub metric: &'static Metric,
    /// The aggregation to check, or `None` for every compared aggregation of the metric.
    pub aggregate: Option<Aggregate>,
    /// The margin as a fraction of A's value, or `None` to use the comparison's margin.
    pub margin: Option<f64>,
}

impl Condition {
    /// Parses a condition. Returns an error for an unknown metric, an invalid aggregation or an
    /// invalid margin.
    pub fn parse(text: &str) -> Result<Self, String> {
        let (what, margin) = match text.split_once('>') {
            Some((what, share)) => (what.trim(), Some(margin(share)?)),
            None => (text.trim(), None),
        };
        let (metric, aggregate) = if what.contains(':') {
            let statistic = Statistic::parse(what)?;
            (statistic.metric, Some(statistic.aggregate))
        } else {
            let Some(metric) = metric(what) else {
                let hint = suggestion(what)
                    .unwrap_or_else(|| "expected METRIC, METRIC:AGG or METRIC:AGG>2%".to_owned());
                return Err(format!("`{text}`: unknown metric `{what}`; {hint}"));
            };
            (metric, None)
        };
        Ok(Self { text: text.trim().to_owned(), metric, aggregate, margin })
    }

    /// Checks the condition. Besides a regression, it also fails if the metric was not measured, if
    /// B's runs `ended_early`, or if B looks worse and there are too few runs for any difference to
    /// be significant.
    pub(super) fn judge(
        &self,
        rows: &[StatisticComparison],
        margin: f64,
        ended_early: bool,
    ) -> ConditionResult {
        // The total would hide a problem that replaces another, or that lasts longer.
        let is_any_problem = self.metric == &ALL_PROBLEMS && self.aggregate.is_none();
        let is_meant = |row: &&StatisticComparison| {
            row.spec.metric == self.metric
                && self.aggregate.is_none_or(|aggregate| row.spec.aggregate == aggregate)
                || is_any_problem && row.spec.metric.is_problem()
        };
        let margin = self.margin.unwrap_or(margin);
        let rows: Vec<&StatisticComparison> = rows.iter().filter(is_meant).collect();
        let points_to_worse = |row: &StatisticComparison| {
            row.direction != 0.0
                && (row.direction > 0.0) != row.spec.more_is_better()
                && row.relative.is_none_or(|share| libm::fabs(share) > margin)
        };
        let worse = |row: &&&StatisticComparison| {
            let beyond = row.relative.is_none_or(|share| libm::fabs(share) > margin);
            // A condition may have a smaller margin than the comparison, whose verdict is then
            // `None`.
            row.verdict == Verdict::Worse && beyond
                || is_any_problem && row.is_new_problem()
                || row.adjusted_p_value <= SIGNIFICANCE
                    && row.verdict == Verdict::None
                    && points_to_worse(row)
        };
        let bad: Vec<&str> = rows.iter().filter(worse).map(|r| r.statistic.as_str()).collect();
        let undecided = rows
            .iter()
            .find(|row| row.verdict == Verdict::None && !row.enough_runs && points_to_worse(row));
        let why = match (bad.as_slice(), undecided) {
            _ if rows.is_empty() => "no data on at least one side".to_owned(),
            ([], _) if ended_early => "some runs of B ended early".to_owned(),
            ([], None) => String::new(),
            ([], Some(undecided)) => {
                format!("too few seeds to compare {}", undecided.statistic)
            }
            (bad, _) => format!("{} regressed", bad.join(", ")),
        };
        ConditionResult { condition: self.text.clone(), passed: why.is_empty(), why }
    }
}

/// Parses a margin such as `2%` or `0.02` into a fraction. Returns an error for a negative value,
/// or for a bare number of 1 or more.
pub fn margin(text: &str) -> Result<f64, String> {
    let text = text.trim();
    let wrong = || format!("expected a margin such as `2%`, found `{text}`");
    let number = |t: &str| t.trim().parse::<f64>().ok().filter(|n| n.is_finite() && *n >= 0.0);
    match text.strip_suffix('%') {
        Some(percent) => number(percent).map(|n| n / 100.0),
        // A bare `2` more likely means 2% than 200%, so reject it.
        None => number(text).filter(|n| *n < 1.0),
    }
    .ok_or_else(wrong)
}
