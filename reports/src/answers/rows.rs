//! The rows of a summary: which metrics it shows, and their values.

use wavetank_sim_core::{
    metrics::{self, Component, METRICS, Metric},
    outcome::{MetricKind, Unit},
    threshold::Aggregate,
};

use crate::{
    document::Value,
    report::{MEDIAN, OUTAGES, ProblemCase, ProblemKind, Report, Run, Statistic},
    scorecard,
    stats::percentile::Samples,
};

/// The times of harm other than the [`OUTAGES`]. If one is still open when the run ends, "never"
/// would read as if it had not happened.
const OTHER_HARM: [&Metric; 2] = [&metrics::LOCKS_OVERLAP_TIME, &metrics::LEADER_DOWNTIME];

/// The times that come before the counts of what went wrong.
const FIRST: [&Metric; 10] = [
    &metrics::REAL_REFUTATION,
    &metrics::WRITES_OUTAGE,
    &metrics::LOCKS_FAILOVER_TIME,
    &metrics::LOCKS_OVERLAP_TIME,
    &metrics::DNS_STALE_TIME,
    &metrics::DNS_MISSING_TIME,
    &metrics::ENDPOINTS_LOST_TIME,
    &metrics::ENDPOINTS_STALE_TIME,
    &metrics::LEADER_DOWNTIME,
    &metrics::CLIENTS_DETECTION,
];

/// The times that only add detail to another one.
const DETAILS: [&Metric; 7] = [
    &metrics::WRITES_LATENCY,
    &metrics::LEADER_DOWNTIME,
    &metrics::LEADER_ELECTION_TIME,
    &metrics::DNS_RECOVERY_TIME,
    &metrics::CATALOG_REMOVAL_TIME,
    &metrics::WAN_DETECTION,
    &metrics::DETECTION_FIRST,
];

/// The counts that any long partition causes.
const EXPECTED: [&Metric; 2] =
    [&metrics::PARTITION_DEATHS, &metrics::POST_PARTITION_FALSE_POSITIVES];

/// The health checks whose periods a symptom also counts.
const REPEATS: [[&Metric; 2]; 2] = [
    [&metrics::EXITS_CHECK, &metrics::AGENT_SHUTDOWNS],
    [&metrics::QUORUM_CHECK, &metrics::RING_QUORUM_LOST],
];

/// The p99 write latency, in nanoseconds, above which a summary shows it. A healthy datacenter takes
/// a few milliseconds.
const NOTABLE_LATENCY: u64 = 50_000_000;

/// One metric in a summary.
///
/// A time has the median and maximum of all samples, and a counter has those of its value per run.
/// A problem counts only the runs that have it, and a health check gives each run's longest period.
#[derive(Clone, Debug, PartialEq)]
pub struct Row {
    /// The metric.
    pub metric: &'static Metric,
    /// The metric's label.
    pub label: String,
    /// Other metrics with the same values, which get no row of their own.
    pub equal: Vec<&'static Metric>,
    /// The typical value.
    pub median: Value,
    /// The worst value, unless nothing happened.
    pub max: Option<Value>,
    /// For a problem, the runs that have it, such as `8/20`.
    pub runs: Option<String>,
    /// Whether there is only one sample, so that the median and the maximum are the same.
    pub is_single: bool,
    /// Whether a short summary leaves the row out.
    pub is_detail: bool,
}

impl Row {
    fn new(metric: &'static Metric, median: Value, max: Option<Value>) -> Self {
        let label = scorecard::metric_label(metric);
        Self {
            metric,
            label,
            equal: Vec::new(),
            median,
            max,
            runs: None,
            is_single: false,
            is_detail: false,
        }
    }

    /// Returns the names of the metrics, as written in thresholds.
    pub fn keys(&self) -> String {
        let all = [self.metric].into_iter().chain(self.equal.iter().copied());
        all.map(|metric| metric.name).collect::<Vec<_>>().join(", ")
    }

    /// Returns whether the row matters more than the thresholds that passed.
    pub fn is_pinned(&self) -> bool {
        let pinned = [&metrics::CONVERGENCE, &metrics::FALSE_POSITIVES, &metrics::BANDWIDTH_NODE];
        is_outage(self.metric)
            || self.equal.iter().chain([&self.metric]).any(|m| pinned.contains(m))
    }

    pub(super) fn of_problem(report: &Report, kind: &ProblemKind<'_>) -> Self {
        let longest = |run: &Run| {
            let own = run.problems.iter().filter(|problem| problem.metric == kind.metric.name);
            own.map(|problem| (problem.duration, problem.until.is_none())).max()
        };
        let mut periods: Vec<(u64, bool)> = report.runs.iter().filter_map(longest).collect();
        periods.sort_unstable();
        let row = if let Some(&max) = periods.last() {
            let value = |(ns, is_open)| if is_open { Value::Over(ns) } else { Value::time(ns) };
            Self::new(kind.metric, value(periods[(periods.len() - 1) / 2]), Some(value(max)))
        } else {
            let counts = report.view(kind.metric).counts().into_iter().map(|run| run.0 as f64);
            Self::per_run(kind.metric, counts.filter(|count| *count > 0.0).collect(), Unit::Count)
        };
        let runs = Some(format!("{}/{}", kind.runs, report.runs.len()));
        Self { runs, is_single: kind.runs == 1, ..row }
    }

    fn per_run(metric: &'static Metric, mut values: Vec<f64>, unit: Unit) -> Self {
        values.sort_by(f64::total_cmp);
        let at = |index: usize| values.get(index).map(|value| Value::Exact(*value, unit));
        let last = values.len().saturating_sub(1);
        let median = match at(last / 2) {
            Some(Value::Exact(count, Unit::Count)) if last > 0 => Value::PerRun(count),
            median => median.unwrap_or(Value::NoData),
        };
        Self { is_single: last == 0, ..Self::new(metric, median, at(last)) }
    }

    /// Returns the row of any metric, or `None` if it has no data or is always zero.
    pub(super) fn of(report: &Report, metric: &'static Metric) -> Option<Self> {
        let view = report.view(metric);
        match metric.kind {
            MetricKind::Counter if view.count() == 0 => None,
            MetricKind::Counter => {
                let aggregate =
                    if metric.whole().is_some() { Aggregate::Share } else { Aggregate::Count };
                let statistic = Statistic::new(metric, aggregate);
                let values = report.runs.iter().filter_map(|run| statistic.value_in_run(run));
                Some(Self::per_run(metric, values.collect(), statistic.unit()))
            }
            MetricKind::Gauge => {
                let max = view.max().map(|max| Value::Exact(max, metric.unit));
                Some(Self::new(metric, Value::Mean(view.mean()?, metric.unit), max))
            }
            MetricKind::Trend if view.count() == 0 || view.max() == Some(0.0) => None,
            MetricKind::Trend => {
                let [median, max] =
                    [view.median(), view.sorted().max()].map(|v| v.map(Value::time));
                let [least_median, least_max] = match max {
                    None => unfinished(report, metric),
                    Some(max) => [max; 2],
                };
                let row = Self::new(metric, median.unwrap_or(least_median), Some(least_max));
                Some(Self { is_single: view.count() == 1, ..row })
            }
        }
    }
}

/// Returns whether a metric is a time for which users are harmed.
pub(crate) fn is_outage(metric: &Metric) -> bool {
    OUTAGES.contains(&metric) || OTHER_HARM.contains(&metric)
}

/// Returns the median and the maximum of a time, for the case that they depend on missing samples.
fn unfinished(report: &Report, metric: &'static Metric) -> [Value; 2] {
    if !is_outage(metric) && !came_too_late(report, metric) {
        return [Value::Never; 2];
    }
    let all = Samples::new(report.view(metric).samples().iter().map(|sample| sample.at_least));
    [all.percentile(MEDIAN), all.max()].map(|ns| ns.map_or(Value::Unfinished, Value::Over))
}

/// Returns whether the end of the run explains all missing samples. A message must still be pending.
/// A state, such as a wrong member list, is stuck only if it outlasts the deadline of a related
/// problem that does not end either.
fn came_too_late(report: &Report, metric: &'static Metric) -> bool {
    let of_servers =
        |m: &Metric| matches!(m.component, Component::Servers | Component::Dns | Component::Locks);
    let view = report.view(metric);
    if !metric.families.is_empty() && !of_servers(metric) {
        let tallies = view.expectations().0;
        return tallies.iter().any(|(_, t)| t.pending > 0)
            && tallies.iter().all(|(_, t)| t.missed + t.superseded == 0);
    }
    let related = report.problems().into_iter().filter(|kind| {
        of_servers(kind.metric) == of_servers(metric) && kind.metric != &metrics::UDP_CHECK
    });
    let open: Vec<_> = related.flat_map(|kind| kind.cases).filter(|c| c.until.is_none()).collect();
    !view.samples().iter().filter(|sample| sample.value.is_none()).any(|sample| {
        let waited = |case: &ProblemCase<'_>| case.duration.min(sample.at_least.or(case.duration));
        open.iter()
            .any(|c| c.seed == sample.seed && c.deadline.is_some_and(|d| Some(d) < waited(c)))
    })
}

/// Returns the rows other than problems, most important first.
pub(super) fn results(report: &Report, problems: &[ProblemKind<'_>]) -> Vec<Row> {
    let is_shown = |metric: &&'static Metric| match metric.kind {
        _ if problems.iter().any(|kind| REPEATS.contains(&[kind.metric, metric])) => false,
        MetricKind::Counter => !metric.is_problem() && report.occurrences(metric) > 0,
        MetricKind::Trend if *metric == &metrics::WRITES_LATENCY => {
            report.view(metric).percentile(99.0).is_some_and(|p99| p99 > NOTABLE_LATENCY)
        }
        MetricKind::Trend => (metric.is_guarded() || is_outage(metric)) && report.has(metric),
        MetricKind::Gauge => false,
    };
    let mut shown: Vec<&Metric> = METRICS.iter().copied().filter(is_shown).collect();
    // A missed message says less than the time that it took, and convergence sums up the others.
    shown.sort_by_key(|metric| match FIRST.iter().position(|first| first == metric) {
        Some(place) => (0, place),
        None if DETAILS.contains(metric) => (5, 0),
        None if *metric == &metrics::CONVERGENCE => (3, 0),
        None if metric.whole().is_some() => (1, 0),
        None if *metric == &metrics::HEAL => (1, 1),
        None if metric.kind == MetricKind::Trend => (2, 0),
        None if metric.counts_missed_messages() || EXPECTED.contains(metric) => (4, 0),
        None => (1, 2),
    });
    let real = [&metrics::REAL_SUSPICIONS, &metrics::REAL_BANDWIDTH_SENT];
    let mut rows: Vec<Row> = Vec::new();
    for row in shown.into_iter().chain(real).filter_map(|metric| Row::of(report, metric)) {
        // Equal counts are a coincidence, but equal times and fractions measure the same thing.
        let can_merge =
            |row: &Row| row.metric.kind == MetricKind::Trend || row.metric.whole().is_some();
        let texts = |row: &Row| (row.median.text(false), row.max.map(|max| max.text(false)));
        let is_same = |other: &&mut Row| {
            can_merge(other)
                && matches!(row.max, Some(Value::Exact(..)))
                && texts(other) == texts(&row)
        };
        // Unless a problem already says so, this shows if the whole cluster was unavailable.
        let is_only_sign = row.metric == &metrics::LEADER_DOWNTIME && problems.is_empty();
        let is_detail = DETAILS.contains(&row.metric)
            && row.metric != &metrics::WRITES_LATENCY
            && !is_only_sign
            && (row.max != Some(Value::Never) || rows.iter().any(|other| other.max == row.max));
        match rows.iter_mut().filter(|_| can_merge(&row)).find(is_same) {
            Some(_) if is_detail => {}
            Some(first) => first.equal.push(row.metric),
            None => rows.push(Row { is_detail, ..row }),
        }
    }
    if problems.iter().all(|kind| kind.metric != &metrics::FALSE_POSITIVES) {
        let view = report.view(&metrics::FALSE_POSITIVES);
        let value = if view.exposure_node_hours() > 0.0 { Value::None } else { Value::NoData };
        rows.push(Row::new(&metrics::FALSE_POSITIVES, value, None));
    }
    rows.extend(Row::of(report, &metrics::BANDWIDTH_NODE));
    rows
}
