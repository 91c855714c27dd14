//! Figures in words, and values and intervals for a reader.

use wavetank_sim_core::{outcome::Unit, threshold::Aggregate};

use crate::{
    answers::sentence,
    report::Figure,
    units,
    vocabulary::{self, with_spaces},
};

/// What a title calls it: `p99 detection`, `false deaths per node-hour`.
pub(super) fn noun(figure: &Figure) -> String {
    let noun = with_spaces(&vocabulary::noun(figure), figure);
    if figure.aggregate == Aggregate::Rate { format!("{noun} per node-hour") } else { noun }
}

/// The metric's meaning as a sentence, and which way is better.
pub(super) fn meaning(figure: &Figure) -> String {
    let more = if figure.more_is_better() { "More" } else { "Less" };
    format!("{} {more} is better.", sentence(figure.metric.help))
}

/// A value for a reader; `never` if it is infinite, `no samples` if it is `None`.
pub(super) fn value(value: Option<f64>, unit: Unit) -> String {
    match value {
        None => "no samples".into(),
        value => units::human_or_never(value, unit),
    }
}

/// The name of a figure's plot: `detection.all-p99`.
pub(super) fn file_name(figure: &Figure) -> String {
    figure.to_string().replace(':', "-").replace(['(', ')'], "")
}
