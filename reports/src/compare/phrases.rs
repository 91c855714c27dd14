//! Describes differences in words, such as `7 times fewer false positives`.
//!
//! Large differences are given as a factor. A metric gets a phrase only if its adjusted verdict
//! shows a significant difference.

use wavetank_sim_core::outcome::{MetricKind, Unit};

use super::{FigureComparison, Verdict, words};
use crate::{
    report::Figure,
    stats::Interval,
    units::{at_most_of_runs, brief},
    vocabulary::{metric_noun, noun},
};

/// The smallest ratio at which a difference in time is given as a factor.
const MIN_TIME_FACTOR: f64 = 3.0;
/// The smallest ratio at which a difference in a count or cost is given as a factor.
const MIN_FACTOR: f64 = 2.0;

/// Returns the words for a decrease and an increase, followed by the forms used after a factor
/// (`3 times faster`).
fn comparatives(figure: &Figure) -> [&'static str; 4] {
    const LATE: [&str; 4] = ["earlier", "later", "faster", "slower"];
    const SLOW: [&str; 4] = ["faster", "slower", "faster", "slower"];
    const LONG: [&str; 4] = ["shorter", "longer", "shorter", "longer"];
    const MANY: [&str; 4] = ["fewer", "more", "fewer", "as many"];
    const MUCH: [&str; 4] = ["less", "more", "less", "as much"];
    const HIGH: [&str; 4] = ["lower", "higher", "lower", "higher"];
    match (figure.metric.name, figure.metric.kind) {
        _ if figure.unit() != figure.metric.unit => MANY,
        ("detection.suspect" | "detection.first" | "detection.all", _) => LATE,
        ("bandwidth.node" | "bandwidth.zone", _) => MUCH,
        ("packets.node", _) | (_, MetricKind::Counter) => MANY,
        (_, MetricKind::Trend) if metric_noun(figure).ends_with(" time") => LONG,
        (_, MetricKind::Trend) => SLOW,
        (_, MetricKind::Gauge) => HIGH,
    }
}

/// A significant difference in words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Phrase {
    /// The form for a sentence, with the metric name: `2.1s later failure detection`, or
    /// `3 to 16 times fewer false positives` if the interval is wide.
    pub clause: String,
    /// The form for a table cell, with the 95% CI instead of the name: `7 times fewer (3 to 16)`.
    pub cell: String,
}

/// Describes a metric's difference, or returns `None` if it is not significant.
pub(super) fn phrase(row: &FigureComparison) -> Option<Phrase> {
    if !matches!(row.verdict, Verdict::Better | Verdict::Worse) {
        return None;
    }
    if interval_contains_zero(row) {
        // The test shows the direction, but the runs are too few to bound the size.
        let (interval, relative_interval) = ([None, None], [None, None]);
        return phrase(&FigureComparison { interval, relative_interval, ..row.clone() });
    }
    let noun = noun(&row.spec);
    if let (true, Some([[ma, na], [mb, nb]])) = (row.a.is_none() || row.b.is_none(), row.missing) {
        let cell = if mb == 0 {
            format!("always completed (was {} of {na} cases)", na - ma)
        } else {
            format!("never completed in {mb} of {nb} cases (was {ma} of {na})")
        };
        let process = metric_noun(&row.spec).trim_end_matches(" time");
        return Some(Phrase { clause: format!("{process} {cell}"), cell });
    }
    let time = row.spec.unit() == Unit::Nanoseconds;
    // A ratio is undefined if one side is 0. Report times as a difference in that case, because
    // "none" would suggest that the event never happened.
    let ratio = row.relative.map(|share| 1.0 + share).filter(|ratio| *ratio > 0.0);
    let Some(difference) = row.difference.filter(|_| time || ratio.is_some()) else {
        return Some(phrase_with_zero_side(row, &noun));
    };
    let [less, more, times_less, times_more] = comparatives(&row.spec);
    let min_factor = if time { MIN_TIME_FACTOR } else { MIN_FACTOR };
    let ratios = row.relative_interval.map(|b| b.map(|b| 1.0 + b));
    if let Some(ratio) = ratio.filter(|ratio| *ratio >= min_factor) {
        let word = format!("times {times_more}");
        return Some(phrase_with_interval(ratio, ratios, &format_factor, &word, &noun));
    }
    if let Some(ratio) = ratio.filter(|ratio| *ratio <= 1.0 / min_factor) {
        // A lower bound of 0 has no inverse: the factor is then unbounded.
        let inverse = [ratios[1], ratios[0]].map(|b| b.filter(|b| *b > 0.0).map(|b| 1.0 / b));
        let word = format!("times {times_less}");
        return Some(phrase_with_interval(1.0 / ratio, inverse, &format_factor, &word, &noun));
    }
    let word = if difference > 0.0 { more } else { less };
    let sizes = |bounds: Interval<f64>| {
        if difference > 0.0 { bounds } else { [bounds[1], bounds[0]].map(|b| b.map(|b| -b)) }
    };
    if time {
        let show = |v: f64| brief(v.max(0.0), Unit::Nanoseconds);
        return Some(phrase_with_interval(
            libm::fabs(difference),
            sizes(row.interval),
            &show,
            word,
            &noun,
        ));
    }
    let share = libm::fabs(row.relative.unwrap_or_default());
    Some(phrase_with_interval(share, sizes(row.relative_interval), &percent, word, &noun))
}

/// Builds a phrase from a size, its interval and a word such as `later`. The sentence form uses the
/// interval instead of the size if the interval is wide, to avoid false precision.
fn phrase_with_interval(
    size: f64,
    interval: Interval<f64>,
    show: &dyn Fn(f64) -> String,
    word: &str,
    noun: &str,
) -> Phrase {
    const NARROW: f64 = 0.5;
    let (text, range) = (show(size), range(interval, show));
    if range.is_empty() {
        return Phrase { clause: format!("{text} {word} {noun}"), cell: format!("{text} {word}") };
    }
    let narrow = matches!(interval, [Some(low), Some(high)] if high - low <= NARROW * size);
    let quoted = if narrow { &text } else { &range };
    Phrase { clause: format!("{quoted} {word} {noun}"), cell: format!("{text} {word} ({range})") }
}

/// Whether the metric's own interval contains zero.
fn interval_contains_zero(row: &FigureComparison) -> bool {
    let contains_zero = |interval: Interval<f64>| match interval {
        [None, None] => false,
        [low, high] => low.is_none_or(|low| low <= 0.0) && high.is_none_or(|high| high >= 0.0),
    };
    let relative = row.relative.is_some() && row.relative_interval != [None, None];
    contains_zero(if relative { row.relative_interval } else { row.interval })
}

/// The phrase for a metric that is zero on one side, so that there is no factor.
fn phrase_with_zero_side(row: &FigureComparison, noun: &str) -> Phrase {
    let value = |side: usize| match row.events {
        // Counts are clearer than rates if both sides ran for about the same time.
        Some([a, b]) if libm::fabs(a.1 - b.1) <= 0.1 * a.1 => {
            brief([a, b][side].0 as f64, Unit::Count)
        }
        _ => words::value(row, [row.a, row.b][side]),
    };
    if row.b == Some(0.0) {
        let clause = format!("no {noun} instead of {}", value(0));
        return Phrase { clause, cell: "none".to_owned() };
    }
    let cell = format!("{} instead of none", value(1));
    Phrase { clause: format!("{} {noun} instead of none", value(1)), cell }
}

/// Formats a factor, with one decimal below 10.
fn format_factor(factor: f64) -> String {
    let text = if factor < 9.95 { format!("{factor:.1}") } else { format!("{factor:.0}") };
    text.strip_suffix(".0").unwrap_or(&text).to_owned()
}

/// Formats a fraction as a percentage, with one decimal below 1%.
fn percent(share: f64) -> String {
    let percent = 100.0 * share;
    if percent < 0.95 { format!("{percent:.1}%") } else { format!("{percent:.0}%") }
}

/// Formats an interval as `3 to 16` or `at least 3`. Returns an empty string if there are no bounds
/// or both bounds format identically.
fn range(bounds: Interval<f64>, show: &dyn Fn(f64) -> String) -> String {
    match bounds.map(|bound| bound.map(show)) {
        [None, None] => String::new(),
        [Some(low), Some(high)] if low == high => String::new(),
        [Some(low), Some(high)] => {
            // Write a shared unit only once.
            let unit = |text: &str| text.split_once(' ').map(|(_, unit)| unit.to_owned());
            match low.split_once(' ') {
                Some((number, of)) if unit(&high).as_deref() == Some(of) => {
                    format!("{number} to {high}")
                }
                _ => format!("{low} to {high}"),
            }
        }
        [Some(low), None] => format!("at least {low}"),
        [None, Some(high)] => format!("at most {high}"),
    }
}

/// Returns an upper bound on the frequency of an event that neither side saw:
/// `in at most 17% of runs`. Returns `None` if there were events or the metric does not
/// count events.
pub(super) fn bound_without_events(row: &FigureComparison) -> Option<String> {
    let events = row.events?;
    let none = events.iter().all(|(count, hours)| *count == 0 && *hours > 0.0);
    let runs = row.runs[0].len().min(row.runs[1].len());
    none.then(|| format!("in {}", at_most_of_runs(runs as u64)))
}

/// Formats a rate per node-hour. A rate below 1 is written as `one in N node-hours`.
pub fn rate_in_words(rate: f64) -> String {
    if rate < 1.0 {
        format!("one in {} node-hours", brief(1.0 / rate, Unit::Count))
    } else {
        format!("{} per node-hour", brief(rate, Unit::Count))
    }
}
