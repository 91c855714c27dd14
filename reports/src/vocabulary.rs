//! Display names of metrics and aggregations for sentences, tables and plots.

use wavetank_sim_core::{outcome::MetricKind, threshold::Aggregate};

use crate::report::{Figure, MEDIAN};

/// Returns the name to use in a sentence, such as `p99 failure detection` or `peak bandwidth`.
pub fn noun(figure: &Figure) -> String {
    let noun = figure.metric.noun;
    match (figure.metric.kind, figure.aggregate) {
        (MetricKind::Trend, Aggregate::Count) => format!("{noun} samples"),
        (MetricKind::Trend, Aggregate::Max) => format!("max {noun}"),
        (_, Aggregate::Min) => format!("min {noun}"),
        (MetricKind::Trend, Aggregate::Percentile(p)) if p != MEDIAN => format!("p{p} {noun}"),
        (MetricKind::Gauge, Aggregate::Max) => format!("peak {noun}"),
        _ => noun.to_owned(),
    }
}

/// Returns the display name of the aggregation, such as `p99` or `per node-hour`.
pub(crate) fn aggregate(figure: &Figure) -> String {
    match (figure.aggregate, figure.metric.kind) {
        (Aggregate::Min, _) => "min".into(),
        (Aggregate::Max, _) => "max".into(),
        (Aggregate::Mean | Aggregate::Value, _) => "mean".into(),
        (Aggregate::Median, _) => "median".into(),
        (Aggregate::Percentile(p), _) => format!("p{p}"),
        (Aggregate::Count, MetricKind::Trend) => "sample count".into(),
        (Aggregate::Count, _) => "count".into(),
        (Aggregate::Rate, _) => "per node-hour".into(),
        (Aggregate::Share, _) => "percentage".into(),
    }
}

/// Returns the full name for axes and tables, such as `failure detection, p99`.
pub(crate) fn full_name(figure: &Figure) -> String {
    format!("{}, {}", figure.metric.noun, aggregate(figure))
}
