//! The scorecard: the metrics that every run, comparison, sweep and search shows.
//!
//! A setting that improves one of them usually costs another, so they are always shown together.
//! The main rows are listed here. Every other problem and symptom gets a row when needed.

use wavetank_sim_core::{
    metrics::{self, METRICS, Metric, PROBLEMS},
    outcome::{MetricKind, Unit},
    threshold::Aggregate::{self, Count, Mean, Median, Rate, Share},
};

use crate::{
    document::{Block, Cell, Table},
    report::{FLAPPING_INPUTS, NO_DATA, Report, ScenarioInfo, Statistic},
    terminal::Tone,
    units::{brief, capitalized, human, human_or_never, time},
    vocabulary::{full_name, noun},
};

/// The factor from which a regression is *large*. No result gets a check mark while it has a large
/// regression, even one that the seeds do not confirm.
pub const LARGE: f64 = 1.2;
/// The factor from which a regression is worth mentioning.
pub(crate) const TRADE_OFF: f64 = 1.05;
/// The factor that stands for a change from zero when there are no events to count.
const FROM_ZERO: f64 = 1000.0;

/// The longest label that leaves room for the values and the key in 80 columns.
const MAX_LABEL: usize = 23;

/// When the scorecard has a row.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Shown {
    /// Always, even without data.
    Always,
    /// If any report has data.
    Measured,
    /// If any report has a value above zero.
    Nonzero,
    /// As for `Nonzero`, but full output also lists a zero.
    NonzeroOrFull,
}

/// The label, metric and aggregation of each row, in display order.
const ROWS: &[(&str, &Metric, Aggregate, Shown)] = &[
    ("Dead in DNS", &metrics::DNS_STALE_TIME, Median, Shown::Measured),
    // A lost update keeps a few instances in DNS for much longer than the rest.
    ("Dead in DNS (p99)", &metrics::DNS_STALE_TIME, Aggregate::P99, Shown::Measured),
    ("Missing from DNS", &metrics::DNS_MISSING_TIME, Median, Shown::Nonzero),
    ("Failed DNS queries", &metrics::DNS_FAILED, Share, Shown::Measured),
    ("Hanging DNS queries", &metrics::DNS_HANGING, Share, Shown::Nonzero),
    ("Lock failover", &metrics::LOCKS_FAILOVER_TIME, Median, Shown::Measured),
    ("Two holders", &metrics::LOCKS_OVERLAPS, Count, Shown::Measured),
    ("Lock overlap", &metrics::LOCKS_OVERLAP_TIME, Median, Shown::Nonzero),
    ("Locks lost", &metrics::LOCKS_LOST, Count, Shown::Measured),
    ("Writes unavailable", &metrics::WRITES_UNAVAILABLE, Mean, Shown::Measured),
    ("Write outage", &metrics::WRITES_OUTAGE, Median, Shown::Measured),
    ("Write latency", &metrics::WRITES_LATENCY, Median, Shown::Measured),
    ("Time without leader", &metrics::LEADER_DOWNTIME, Median, Shown::Measured),
    ("Election time", &metrics::LEADER_ELECTION_TIME, Median, Shown::Measured),
    ("Raft violations", &metrics::RAFT_VIOLATIONS, Count, Shown::Nonzero),
    ("Clients marked down", &metrics::CLIENTS_DOWN, Count, Shown::Nonzero),
    ("Failure detection", &metrics::DETECTION_ALL, Median, Shown::Always),
    ("Convergence time", &metrics::CONVERGENCE, Median, Shown::Always),
    ("Dissemination (99%)", &metrics::DISSEMINATION_T99, Median, Shown::Always),
    ("Dissemination", &metrics::DISSEMINATION_T100, Median, Shown::Always),
    // A low `retransmit_mult` first shows as a few updates that wait for a push/pull sync.
    ("Dissemination (tail)", &metrics::DISSEMINATION_T100, Aggregate::P99, Shown::Measured),
    ("Partition recovery", &metrics::HEAL, Median, Shown::Measured),
    ("Recovery (tail)", &metrics::HEAL, Aggregate::P99, Shown::Measured),
    ("User events", &metrics::EVENT_T100, Median, Shown::Measured),
    ("Queries", &metrics::QUERY_T100, Median, Shown::Measured),
    ("Broadcasts", &metrics::BROADCAST_T100, Median, Shown::Measured),
    ("Silence delivery", &metrics::SILENCES_T100, Median, Shown::Measured),
    ("Late silences", &metrics::SILENCES_LATE, Share, Shown::Measured),
    ("Notification time", &metrics::NOTIFICATIONS_TIME, Median, Shown::Measured),
    ("Duplicates", &metrics::NOTIFICATIONS_DUPLICATES, Share, Shown::Measured),
    ("Lost notifications", &metrics::NOTIFICATIONS_MISSED, Share, Shown::Nonzero),
    ("Ring updates", &metrics::RING_T100, Median, Shown::Measured),
    ("Unhealthy instances", &metrics::RING_UNHEALTHY, Rate, Shown::Measured),
    ("DNS updates", &metrics::ENDPOINTS_T100, Median, Shown::Measured),
    ("DNS removal time", &metrics::ENDPOINTS_STALE_TIME, Median, Shown::Measured),
    ("Missed updates", &metrics::MISSED, Rate, Shown::NonzeroOrFull),
    ("Partition deaths", &metrics::PARTITION_DEATHS, Rate, Shown::Nonzero),
    ("Marked dead after heal", &metrics::POST_PARTITION_FALSE_POSITIVES, Rate, Shown::Nonzero),
    ("False-positive rate", &metrics::FALSE_POSITIVES, Rate, Shown::Always),
    ("Bandwidth per node", &metrics::BANDWIDTH_NODE, Mean, Shown::Always),
    // A short gossip interval sends the same bytes in less time.
    ("Peak bandwidth", &metrics::BANDWIDTH_PEAK, Mean, Shown::Measured),
    ("Peak packet rate", &metrics::PACKETS_PEAK, Mean, Shown::Measured),
];

/// The title of the scorecard's section. HTML reports show this section first.
pub const TITLE: &str = crate::document::LEAD_SECTION;
/// Explains the labels and units of [`table`].
pub const LEGEND: &str = "Times are medians; a tail is the p99 time to reach all nodes. \
                          Traffic is per node, a peak is the busiest second, and /h means per \
                          node-hour.";

fn rows() -> impl Iterator<Item = (&'static str, Statistic, Shown)> {
    ROWS.iter()
        .map(|&(label, metric, aggregate, shown)| (label, Statistic { metric, aggregate }, shown))
}

/// Returns whether full output lists a counter even if it is zero.
pub(crate) fn lists_zero(metric: &Metric) -> bool {
    ROWS.iter().any(|row| row.1 == metric && matches!(row.3, Shown::Always | Shown::NonzeroOrFull))
}

/// Returns all metrics that the main rows can have.
pub fn all() -> impl Iterator<Item = Statistic> {
    rows().map(|row| row.1)
}

/// Returns every metric that [`statistics`] reads, apart from the denominators of shares.
pub fn inputs() -> impl Iterator<Item = &'static Metric> {
    ROWS.iter().map(|row| row.1).chain(guarded()).chain(FLAPPING_INPUTS)
}

fn guarded() -> impl Iterator<Item = &'static Metric> {
    METRICS.iter().copied().filter(|metric| metric.is_guarded())
}

/// Returns the metrics by which reports are compared: the problems that occurred in any report,
/// the main rows, every symptom that occurred, and one measured time for each other guarded topic.
pub fn statistics(reports: &[&Report]) -> Vec<Statistic> {
    let mut statistics = main_statistics(reports);
    for metric in guarded() {
        let occurred = reports.iter().any(|report| report.occurrences(metric) > 0);
        let is_trend = metric.kind == MetricKind::Trend;
        let needs_row = if is_trend {
            reports.iter().any(|report| report.has(metric))
                && statistics.iter().all(|statistic| statistic.metric.topic != metric.topic)
        } else {
            occurred && statistics.iter().all(|statistic| statistic.metric != metric)
        };
        statistics.extend(needs_row.then(|| Statistic::default_for(metric)));
        if is_trend && occurred {
            statistics.extend(max_if_missing_is_hidden(&statistics, metric, reports));
        }
    }
    let problems = problem_statistics(reports);
    statistics.retain(|statistic| !problems.contains(statistic));
    [problems, statistics].concat()
}

/// Returns the frequency of each problem that occurred in any report, worst first. A health check
/// that failed in several reports also has its duration.
pub fn problem_statistics(reports: &[&Report]) -> Vec<Statistic> {
    let of_problem = |&metric: &&'static Metric| {
        let affected = reports.iter().filter(|report| report.occurrences(metric) > 0).count();
        let has_duration = affected > 1 && metric.is_check();
        let duration = has_duration.then_some(Statistic::new(metric, Aggregate::Duration));
        (affected > 0).then_some(Statistic::default_for(metric)).into_iter().chain(duration)
    };
    PROBLEMS.iter().flat_map(of_problem).collect()
}

/// Returns a trend's `max` if a report has missing samples that none of `statistics` reveals. A
/// median can hide up to half of them.
pub(crate) fn max_if_missing_is_hidden(
    statistics: &[Statistic],
    trend: &'static Metric,
    reports: &[&Report],
) -> Option<Statistic> {
    let is_infinite = |statistic: &Statistic| {
        reports.iter().any(|report| statistic.value(report).is_some_and(f64::is_infinite))
    };
    let max = Statistic::new(trend, Aggregate::Max);
    let mut shown = statistics.iter().filter(|statistic| statistic.metric == trend);
    (trend.kind == MetricKind::Trend && !shown.any(is_infinite) && is_infinite(&max)).then_some(max)
}

/// Returns the metrics of the main rows that at least one of the reports has measured.
pub fn main_statistics(reports: &[&Report]) -> Vec<Statistic> {
    let is_shown = |statistic: &Statistic, shown| {
        let mut values = reports.iter().filter_map(|report| statistic.value(report));
        values.any(|value| matches!(shown, Shown::Always | Shown::Measured) || value > 0.0)
    };
    rows().filter(|(_, statistic, shown)| is_shown(statistic, *shown)).map(|row| row.1).collect()
}

/// Returns a note that names the main rows missing from `statistics`, or `None` if there are none.
pub fn not_measured(statistics: &[Statistic]) -> Option<String> {
    let has = |row: &Statistic| statistics.iter().any(|statistic| statistic.metric == row.metric);
    let missing = rows().filter(|(_, row, shown)| *shown == Shown::Always && !has(row));
    let mut names: Vec<&str> = missing.map(|(_, row, _)| row.metric.topic.name()).collect();
    names.dedup();
    (!names.is_empty()).then(|| format!("Not measured in this scenario: {}", names.join(", ")))
}

/// Returns the position of a metric on the scorecard, or `None` if it is not on it.
pub fn position(statistic: &Statistic) -> Option<usize> {
    rows().position(|row| row.1 == *statistic)
}

/// Returns the label of a metric, whatever its aggregation.
pub fn metric_label(metric: &'static Metric) -> String {
    match ROWS.iter().find(|row| row.1 == metric) {
        _ if metric.is_problem() => metric.wording().label.to_owned(),
        Some(row) => row.0.to_owned(),
        None if metric.kind == MetricKind::Trend && metric.is_guarded() => {
            metric.wording().label.to_owned()
        }
        None if metric.is_guarded() => label(&Statistic::default_for(metric)),
        None => capitalized(metric.noun),
    }
}

/// Returns whether a metric needs no row if all of its values are zero.
pub(crate) fn hides_zero(statistic: &Statistic) -> bool {
    position(statistic).is_some() && statistic.metric != &metrics::FALSE_POSITIVES
}

/// Returns whether `statistic` needs no row next to `other` if both have the same values.
pub(crate) fn is_covered_by(statistic: &Statistic, other: &Statistic) -> bool {
    let [own, others] = [statistic, other].map(|statistic| statistic.metric);
    if own == others {
        position(other).is_some_and(|i| position(statistic).is_none_or(|own| i < own))
            && (position(statistic).is_some() || statistic.counts_events())
    } else {
        statistic.aggregate == other.aggregate
            && ([own, others] == [&metrics::DISSEMINATION_T99, &metrics::DISSEMINATION_T100]
                || [own, others] == [&metrics::CONVERGENCE, &metrics::DETECTION_ALL])
    }
}

/// Returns what all reports have in common: the cluster and the duration, and then the timeline.
/// Either may be empty.
pub(crate) fn common_facts(reports: &[&Report]) -> (Vec<String>, String) {
    let common = |fact: &dyn Fn(&ScenarioInfo) -> Option<String>| {
        let first = fact(&reports.first()?.scenario).filter(|text| !text.is_empty());
        first.clone().filter(|_| reports.iter().all(|report| fact(&report.scenario) == first))
    };
    let named = |name: &str| common(&|info| Some(format!("{} {name}", info.facts.get(name)?)));
    let cluster = common(&|info| Some(info.cluster.clone())).or_else(|| named("nodes"));
    let events = common(&|info| Some(info.events.clone())).unwrap_or_default();
    let longest = reports.iter().flat_map(|report| &report.runs).map(|run| run.simulated_ns).max();
    let simulated = named("simulated").and(longest).map(|ns| match ns {
        60_000_000_000 => "1m simulated".to_owned(),
        ns => format!("{} simulated", time(ns)),
    });
    (cluster.into_iter().chain(simulated).collect(), events)
}

/// Returns the row label for any metric.
pub fn label(statistic: &Statistic) -> String {
    match position(statistic) {
        Some(row) => ROWS[row].0.to_owned(),
        None if statistic.aggregate == Aggregate::Duration => {
            format!("{}, duration", statistic.metric.wording().label)
        }
        None if statistic.metric.is_guarded()
            && *statistic == Statistic::default_for(statistic.metric) =>
        {
            let (noun, short) = (statistic.metric.noun, statistic.metric.wording().label);
            let is_long = noun.len() > MAX_LABEL && short.len() < noun.len();
            capitalized(if is_long || statistic.metric.is_problem() { short } else { noun })
        }
        None => capitalized(&full_name(statistic)),
    }
}

/// Formats a value: `never` if it is infinite, and `no data` if it is `None`.
pub fn format(statistic: &Statistic, value: Option<f64>) -> String {
    match (value, statistic.aggregate, statistic.unit()) {
        (None, ..) => NO_DATA.to_owned(),
        (Some(rate), Aggregate::Rate, Unit::Count) => format!("{}/h", brief(rate, Unit::Count)),
        (Some(rate), Aggregate::Rate, unit) => format!("{}/h", human(rate, unit)),
        (value, _, unit) => human_or_never(value, unit),
    }
}

/// A metric's value before and after a change. An infinite value means "never".
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Change {
    /// The metric.
    pub statistic: Statistic,
    /// The values before and after, or `None` without data.
    pub values: [Option<f64>; 2],
    /// The number of events behind each value, if the metric counts events.
    pub events: Option<[u64; 2]>,
    /// The numbers of missing samples and of all samples on each side, if the metric is a trend.
    pub missing: Option<[[u64; 2]; 2]>,
    /// Whether the second value shows a problem, and the first has no data.
    pub is_new_problem: bool,
}

impl Change {
    /// Measures a metric in two reports.
    pub fn new(statistic: Statistic, reports: [&Report; 2]) -> Self {
        let events =
            statistic.counts_events().then(|| reports.map(|r| r.view(statistic.metric).count()));
        let values = reports.map(|report| statistic.value(report));
        let is_new_problem = values[0].is_none()
            && reports[1].occurrences(statistic.metric) > 0
            && (statistic.metric.kind != MetricKind::Trend || values[1] == Some(f64::INFINITY));
        let missing = reports.map(|r| r.view(statistic.metric)).map(|v| [v.missing(), v.count()]);
        let missing = (statistic.metric.kind == MetricKind::Trend).then_some(missing);
        Self { statistic, values, events, missing, is_new_problem }
    }

    /// Returns how many times worse the metric became. A factor below 1 is an improvement.
    ///
    /// "Never" and a loss of data are infinitely worse. Going from no events, or from no data, to
    /// `n` counts as a factor of `n + 1`. If both values are "never", the fractions of missing
    /// samples are compared.
    pub fn factor(&self) -> f64 {
        let [a, b] = self.values.map(|value| value.unwrap_or(f64::INFINITY));
        if self.is_new_problem {
            return self.events.map_or(f64::INFINITY, |[_, after]| (after + 1) as f64);
        }
        if let Some(sides) = self.missing_if_never() {
            let [a, b] = sides.map(|[missing, all]| (missing + 1) as f64 / (all + 1) as f64);
            return b / a;
        }
        if a == b || self.values[0].is_none() {
            return 1.0;
        }
        if a.is_infinite() || b.is_infinite() {
            return if b.is_infinite() { f64::INFINITY } else { 0.0 };
        }
        let ratio = match self.events {
            _ if a > 0.0 && b > 0.0 => b / a,
            Some([before, after]) => (after + 1) as f64 / (before + 1) as f64,
            None if b > a => FROM_ZERO,
            None => 1.0 / FROM_ZERO,
        };
        if self.statistic.more_is_better() { 1.0 / ratio } else { ratio }
    }

    fn missing_if_never(&self) -> Option<[[u64; 2]; 2]> {
        self.missing.filter(|_| self.values == [Some(f64::INFINITY); 2])
    }

    /// Returns whether the metric became worse by enough to mention.
    pub fn is_trade_off(&self) -> bool {
        self.factor() >= TRADE_OFF
    }

    /// Formats the relative change as `+12%` or `58x`. It is empty if a value is zero or infinite.
    pub fn relative(&self) -> String {
        match self.values {
            [Some(a), Some(b)] if a > 0.0 && a.is_finite() && b.is_finite() => ratio(b / a),
            _ => String::new(),
        }
    }

    /// Describes the change, as in `slower failure detection (9.4s → 14.1s)`.
    pub fn describe(&self) -> String {
        let [a, b] = match self.missing_if_never() {
            Some(sides) => sides.map(|[missing, all]| format!("never in {missing} of {all}")),
            None => self.values.map(|value| format(&self.statistic, value)),
        };
        format!("{} ({a} → {b})", self.name())
    }

    /// Like [`Self::describe`], but short enough to leave room on a line.
    pub fn brief(&self) -> String {
        self.describe().replace(" to all nodes", "")
    }

    /// Names the change, as in `slower failure detection`.
    pub(crate) fn name(&self) -> String {
        comparative(&self.statistic, (self.factor() > 1.0) != self.statistic.more_is_better())
    }
}

/// Formats a ratio as a signed percentage, or as a factor from 3 upward: `-12%`, `+150%`, `58x`.
pub fn ratio(ratio: f64) -> String {
    let percent = libm::rint(100.0 * (ratio - 1.0));
    if ratio >= 3.0 {
        format!("{}x", brief(if ratio < 10.0 { ratio } else { libm::rint(ratio) }, Unit::Count))
    } else if percent == 0.0 {
        "0%".to_owned()
    } else {
        format!("{percent:+}%")
    }
}

/// Returns a metric's name with the word for its direction, such as `fewer false positives`.
fn comparative(statistic: &Statistic, grows: bool) -> String {
    let is_duration = statistic.aggregate == Aggregate::Duration;
    let noun = if is_duration { statistic.metric.noun.to_owned() } else { noun(statistic) };
    let words = match statistic.metric.kind {
        _ if is_duration => ["shorter", "longer"],
        _ if statistic.unit() != statistic.metric.unit => ["fewer", "more"],
        MetricKind::Counter => ["fewer", "more"],
        MetricKind::Trend if noun.ends_with(" time") => ["shorter", "longer"],
        MetricKind::Trend => ["faster", "slower"],
        MetricKind::Gauge if noun.ends_with("packets") => ["fewer", "more"],
        MetricKind::Gauge => ["lower", "higher"],
    };
    format!("{} {noun}", words[usize::from(grows)])
}

/// Returns a table with one row per metric and one column per named report. Every column but the
/// first also shows its change from the first, if that is at least 1%.
pub fn table(statistics: &[Statistic], columns: &[(&str, &Report)]) -> Table {
    let row = |statistic: &Statistic| {
        let cells = columns.iter().map(|(_, report)| {
            let change = Change::new(*statistic, [columns[0].1, report]);
            let value = change.values[1];
            let relative = Some(change.relative()).filter(|text| text != "0%");
            let text = [format(statistic, value), relative.unwrap_or_default()].join(" ");
            let tone = match change.factor() {
                factor if factor >= LARGE => Tone::Bad,
                factor if factor <= 1.0 / LARGE => Tone::Good,
                _ => Tone::Plain,
            };
            Cell { tone, ..Cell::number(text.trim_end(), value.unwrap_or(f64::INFINITY)) }
        });
        [Cell::from(label(statistic))].into_iter().chain(cells).collect()
    };
    let names = columns.iter().map(|(name, _)| format!(">{name}"));
    let head = [String::new()].into_iter().chain(names).collect();
    Table { head, rows: statistics.iter().map(row).collect(), more: 0 }
}

/// Returns the content of the scorecard's section, given its table and its metrics.
pub fn blocks(table: Table, statistics: &[Statistic]) -> Vec<Block> {
    let notes = [LEGEND.to_owned()].into_iter().chain(not_measured(statistics));
    vec![Block::Table(table), Block::Notes(notes.collect())]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn never_is_the_worst_value_and_zero_is_compared_by_events() {
        let never = Some(f64::INFINITY);
        for (statistic, values, events, factor) in [
            ("heal:med", [Some(2.0), Some(5.0)], None, 2.5),
            ("heal:med", [Some(2.0), never], None, f64::INFINITY),
            ("heal:med", [Some(2.0), None], None, f64::INFINITY),
            ("heal:med", [never, Some(1e12)], None, 0.0),
            ("heal:med", [never, never], None, 3.0),
            ("missed:rate", [Some(0.0), Some(0.1)], Some([0, 4]), 5.0),
            ("query.acks:rate", [Some(4.0), Some(1.0)], Some([4, 1]), 4.0),
        ] {
            let statistic = Statistic::parse(statistic).expect("the metric is valid");
            let missing = Some([[9, 39], [29, 39]]);
            let change = Change { statistic, values, events, missing, is_new_problem: false };
            assert_eq!(change.factor(), factor, "{statistic} {values:?}");
        }
    }

    #[test]
    fn ratios_are_percentages_until_they_are_large() {
        let texts = [0.0, 0.88, 1.002, 2.5, 3.26, 58.4].map(ratio);
        assert_eq!(texts, ["-100%", "-12%", "0%", "+150%", "3.3x", "58x"]);
    }
}
