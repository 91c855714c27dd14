//! Display names of metrics and aggregations for sentences, tables and plots.

use wavetank_sim_core::{outcome::MetricKind, threshold::Aggregate};

use crate::report::{MEDIAN, Statistic};

/// Returns the name to use in a sentence, such as `p99 failure detection` or `peak bandwidth`.
pub fn noun(statistic: &Statistic) -> String {
    let noun = statistic.metric.noun;
    match (statistic.metric.kind, statistic.aggregate) {
        (MetricKind::Trend, Aggregate::Count) => format!("{noun} samples"),
        (MetricKind::Trend, Aggregate::Max) => format!("max {noun}"),
        (_, Aggregate::Duration) => format!("{} duration", statistic.metric.wording().noun),
        (_, Aggregate::Min) => format!("min {noun}"),
        (MetricKind::Trend, Aggregate::Percentile(p)) if p != MEDIAN => format!("p{p} {noun}"),
        (MetricKind::Gauge, Aggregate::Max) if noun.starts_with("peak ") => format!("max {noun}"),
        (MetricKind::Gauge, Aggregate::Max) => format!("peak {noun}"),
        _ => noun.to_owned(),
    }
}

/// Returns the display name of the aggregation, such as `p99` or `per node-hour`.
pub(crate) fn aggregate(statistic: &Statistic) -> String {
    match (statistic.aggregate, statistic.metric.kind) {
        (Aggregate::Min, _) => "min".into(),
        (Aggregate::Max, _) => "max".into(),
        (Aggregate::Mean | Aggregate::Value, _) => "mean".into(),
        (Aggregate::Median, _) => "median".into(),
        (Aggregate::Percentile(p), _) => format!("p{p}"),
        (Aggregate::Count, MetricKind::Trend) => "sample count".into(),
        (Aggregate::Count, _) => "count".into(),
        (Aggregate::Rate, _) => "per node-hour".into(),
        (Aggregate::Share, _) => "percentage".into(),
        (Aggregate::Duration, _) => "duration".into(),
    }
}

/// Returns the full name for axes and tables, such as `failure detection, p99`.
pub(crate) fn full_name(statistic: &Statistic) -> String {
    format!("{}, {}", statistic.metric.noun, aggregate(statistic))
}
