//! Formats metric names and values for sweep output.

use wavetank_sim_core::{outcome::Unit, threshold::Aggregate};

use crate::{answers::sentence, report::Statistic, units, vocabulary};

/// Returns the metric's name for a title, such as `false positives per node-hour`.
pub(super) fn noun(statistic: &Statistic) -> String {
    let noun = vocabulary::noun(statistic);
    if statistic.aggregate == Aggregate::Rate { format!("{noun} per node-hour") } else { noun }
}

/// Returns the metric's description and whether higher or lower is better.
pub(super) fn meaning(statistic: &Statistic) -> String {
    let more = if statistic.more_is_better() { "Higher" } else { "Lower" };
    format!("{} {more} is better.", sentence(statistic.metric.help))
}

/// Formats a value: `never` if it is infinite, and `no data` if it is `None`.
pub(super) fn value(value: Option<f64>, unit: Unit) -> String {
    match value {
        None => "no data".into(),
        value => units::human_or_never(value, unit),
    }
}

/// The name of a metric's plot: `detection.all-p99`.
pub(super) fn file_name(statistic: &Statistic) -> String {
    statistic.to_string().replace(':', "-").replace(['(', ')'], "")
}
