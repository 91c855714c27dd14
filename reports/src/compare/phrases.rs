//! Differences in words: `7 times fewer false deaths`, `2.1 s later detection`.
//!
//! Large differences are given as a factor, others as a difference. A figure gets a phrase only if
//! its difference is significant, both by the adjusted verdict and by the figure's own interval.

use wavetank_sim_core::{
    outcome::{MetricKind, Unit},
    threshold::Aggregate,
};

use super::{FigureComparison, Verdict, words};
use crate::{
    report::{Figure, Interval, MEDIAN},
    stats::poisson,
    units::brief,
};

/// Metrics in an operator's words, the most important first: topic, metric, noun, and the
/// aggregates that are compared by default. A sentence mentions each topic once. Metrics that are
/// not listed are called by their names.
const VOCABULARY: [(&str, &str, &str, &str); 67] = [
    ("false deaths", "false_deaths.episodes", "false deaths", "rate"),
    ("false deaths", "false_deaths.records", "records of false deaths", "rate"),
    ("stale deaths", "stale_deaths.records", "stale deaths", ""),
    ("false deaths", "false_deaths.records.healthy_member", "false deaths of healthy members", ""),
    ("false deaths", "false_deaths.records.unimpaired", "false deaths among healthy members", ""),
    ("detection", "detection.all", "detection", "med p(99)"),
    ("detection", "detection.first", "first detection", "med"),
    ("detection", "detection.suspect", "first suspicion", ""),
    ("healing", "heal", "healing", "med"),
    ("healing", "reconnect.time", "reconnection", "med"),
    ("healing", "convergence", "convergence", ""),
    ("missed news", "missed", "missed news", "rate"),
    ("spread", "dissemination.t100", "spread to all", "med"),
    ("spread", "dissemination.t999", "spread to 99.9 %", ""),
    ("spread", "dissemination.t99", "spread to 99 %", "med"),
    ("spread", "dissemination.t90", "spread to 90 %", ""),
    ("spread", "dissemination.t50", "spread to half", "med"),
    ("duplicates", "notifications.duplicates", "duplicate notifications", "share"),
    ("lost alerts", "notifications.missed", "lost alerts", "share"),
    ("unmuted pages", "notifications.silenced", "unmuted pages", "count"),
    ("notifications", "notifications.time", "notification", "med"),
    ("lost silences", "silences.missed", "lost silences", "rate"),
    ("late silences", "silences.late", "late silences", "share"),
    ("silences", "silences.t100", "silences at all", "med"),
    ("silences", "silences.t50", "silences at half", ""),
    ("lost broadcasts", "broadcast.missed", "lost broadcasts", "rate"),
    ("broadcasts", "broadcast.t100", "broadcasts at all", "med"),
    ("broadcasts", "broadcast.t50", "broadcasts at half", ""),
    ("lost messages", "direct.missed", "lost messages", "count"),
    ("messages", "direct.t100", "messages to one member", "med"),
    ("unhealthy instances", "ring.unhealthy", "wrongly unhealthy instances", "rate"),
    ("left-over instances", "ring.gone", "left-over instances", "count"),
    ("lost ring changes", "ring.missed", "lost ring changes", "rate"),
    ("ring", "ring.t100", "ring changes at all", "med"),
    ("ring", "ring.t50", "ring changes at half", ""),
    ("stale DNS", "endpoints.stale.time", "removal from DNS", "med"),
    ("containers", "endpoints.lost.time", "return to DNS", "med"),
    ("containers", "endpoints.lost", "containers lost from DNS", "rate"),
    ("unknown containers", "endpoints.missed", "unknown containers", "rate"),
    ("containers", "endpoints.t100", "containers in all DNS", "med"),
    ("containers", "endpoints.t50", "containers in half of the DNS", ""),
    ("lost events", "event.missed", "lost events", "rate"),
    ("events", "event.t100", "events to all", "med"),
    ("events", "event.t999", "events to 99.9 %", ""),
    ("events", "event.t99", "events to 99 %", "med"),
    ("events", "event.t90", "events to 90 %", ""),
    ("events", "event.t50", "events to half", ""),
    ("lost queries", "query.missed", "lost queries", "rate"),
    ("queries", "query.t100", "queries to all", ""),
    ("queries", "query.t99", "queries to 99 %", "med"),
    ("answers", "query.acks", "acks in time", "rate"),
    ("answers", "query.responses", "responses in time", "rate"),
    ("answers", "query.ack.time", "acks", "p(99)"),
    ("answers", "query.response.time", "responses", ""),
    ("leaves", "left_as_failed", "leaves taken for failures", "count"),
    ("stuck leaves", "stuck_leaving", "stuck leaves", "count"),
    ("name clashes", "name_conflicts", "name clashes", "rate"),
    ("traffic", "bandwidth.node", "traffic", "avg"),
    ("traffic", "packets.node", "packets", "avg"),
    ("traffic between zones", "bandwidth.zone", "traffic between zones", ""),
    ("suspicions", "suspicions", "suspicions", "rate"),
    ("flapping", "member.flap", "flapping members", "rate"),
    ("dropped messages", "queue.dropped", "dropped messages", "rate"),
    ("refutation", "refutation.time", "refutation", "med"),
    ("health score", "health.score", "health score", "avg"),
    ("queued news", "queue.depth", "queued news", ""),
    ("coordinates", "coordinate.error", "error of coordinates", ""),
];

/// From this factor on, the difference of two times is given as a factor.
const MIN_TIME_FACTOR: f64 = 3.0;
/// The same for counts and costs.
const MIN_FACTOR: f64 = 2.0;

/// The position of a figure in [`VOCABULARY`]: the lowest is the most important.
pub(crate) fn priority(figure: &Figure) -> usize {
    let place = VOCABULARY.iter().position(|(_, metric, ..)| *metric == figure.metric.name);
    place.unwrap_or(VOCABULARY.len())
}

/// The figures that are compared by default.
pub(super) fn usual_figures() -> impl Iterator<Item = Figure> {
    VOCABULARY.iter().flat_map(|(_, metric, _, aggregates)| {
        let figure = move |aggregate| Figure::parse(&format!("{metric}:{aggregate}")).ok();
        aggregates.split_whitespace().filter_map(figure)
    })
}

/// The topic of a figure.
pub(crate) fn topic(figure: &Figure) -> &'static str {
    VOCABULARY.get(priority(figure)).map_or(figure.metric.name, |(topic, ..)| topic)
}

/// The noun for a figure's metric.
pub(crate) fn metric_noun(figure: &Figure) -> &'static str {
    VOCABULARY.get(priority(figure)).map_or(figure.metric.name, |(_, _, noun, _)| noun)
}

/// Whether a figure is a goal in itself, not only a cause or a symptom, as those from `suspicions`
/// on.
pub(super) fn is_primary_outcome(figure: &Figure) -> bool {
    let first_symptom = VOCABULARY.iter().position(|(topic, ..)| *topic == "suspicions");
    first_symptom.is_some_and(|first| priority(figure) < first)
}

/// A figure in words: `detection`, `p99 detection`, `peak traffic`.
pub fn noun(figure: &Figure) -> String {
    let noun = metric_noun(figure);
    match (figure.metric.kind, figure.aggregate) {
        (MetricKind::Trend, Aggregate::Count) => format!("samples of {noun}"),
        (MetricKind::Trend, Aggregate::Max) => format!("slowest {noun}"),
        (MetricKind::Trend, Aggregate::Min) => format!("fastest {noun}"),
        (MetricKind::Trend, Aggregate::Percentile(p)) if p != MEDIAN => format!("p{p} {noun}"),
        (MetricKind::Gauge, Aggregate::Max) => format!("peak {noun}"),
        (MetricKind::Gauge, Aggregate::Min) => format!("least {noun}"),
        _ => noun.to_owned(),
    }
}

/// A noun for a plot: if it is the name of a metric, its dots and underscores become spaces.
pub(crate) fn with_spaces(noun: &str, figure: &Figure) -> String {
    let key = figure.metric.name;
    noun.replace(key, &key.replace(['.', '_'], " "))
}

/// The words for less and for more of a figure, then the same after a factor: `3 times faster`.
fn comparatives(figure: &Figure) -> [&'static str; 4] {
    const LATE: [&str; 4] = ["earlier", "later", "faster", "slower"];
    const SLOW: [&str; 4] = ["faster", "slower", "faster", "slower"];
    const MANY: [&str; 4] = ["fewer", "more", "fewer", "as many"];
    const MUCH: [&str; 4] = ["less", "more", "less", "as much"];
    const HIGH: [&str; 4] = ["lower", "higher", "lower", "higher"];
    match (figure.metric.name, figure.metric.kind) {
        _ if figure.unit() != figure.metric.unit => MANY,
        ("detection.suspect" | "detection.first" | "detection.all" | "notifications.time", _) => {
            LATE
        }
        ("missed" | "bandwidth.node" | "bandwidth.zone" | "queue.depth", _) => MUCH,
        ("packets.node", _) | (_, MetricKind::Counter) => MANY,
        (_, MetricKind::Trend) => SLOW,
        (_, MetricKind::Gauge) => HIGH,
    }
}

/// A significant difference in words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Phrase {
    /// For a sentence, with the noun: `2.1 s later detection`, or `3 to 16 times fewer false
    /// deaths` if the interval is wide.
    pub clause: String,
    /// For a table, without the noun but with the 95 % interval: `7 times fewer (3 to 16)`.
    pub cell: String,
}

/// The difference of a figure in words; `None` if it is not significant.
pub(super) fn phrase(row: &FigureComparison) -> Option<Phrase> {
    if !matches!(row.verdict, Verdict::Better | Verdict::Worse) || interval_contains_zero(row) {
        return None;
    }
    let noun = noun(&row.spec);
    if let (true, Some([[ma, na], [mb, nb]])) = (row.a.is_none() || row.b.is_none(), row.missing) {
        let cell = if mb == 0 {
            format!("always instead of never in {ma} of {na} cases")
        } else {
            format!("never in {mb} of {nb} cases instead of {ma} of {na}")
        };
        return Some(Phrase { clause: format!("{} {cell}", metric_noun(&row.spec)), cell });
    }
    let time = row.spec.unit() == Unit::Nanoseconds;
    // There is no factor where a side is 0. Of times the difference is told then: a healing that
    // takes no time is not one that never comes.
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
    let word = format!("% {word}");
    Some(phrase_with_interval(share, sizes(row.relative_interval), &percent, &word, &noun))
}

/// A size and its interval before a word such as `later`. A sentence gets the size if the interval
/// is narrow, and else the interval, so that nobody quotes a number that is more precise than the
/// runs.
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

/// Whether the figure's own interval contains zero.
fn interval_contains_zero(row: &FigureComparison) -> bool {
    let contains_zero = |interval: Interval<f64>| match interval {
        [None, None] => false,
        [low, high] => low.is_none_or(|low| low <= 0.0) && high.is_none_or(|high| high >= 0.0),
    };
    let relative = row.relative.is_some() && row.relative_interval != [None, None];
    contains_zero(if relative { row.relative_interval } else { row.interval })
}

/// The phrase for a figure that is zero on one side, so that there is no factor.
fn phrase_with_zero_side(row: &FigureComparison, noun: &str) -> Phrase {
    let value = |side: usize| match row.events {
        // Counts say more than rates, as long as both sides ran equally long.
        Some([a, b]) if libm::fabs(a.1 - b.1) <= 0.1 * a.1 => {
            brief([a, b][side].0 as f64, Unit::Count)
        }
        _ => words::value(row, [row.a, row.b][side]),
    };
    if row.b == Some(0.0) {
        let most = row.relative_interval[1].map(|b| 1.0 + b).filter(|b| *b > 0.0 && *b < 1.0);
        let least = most.map_or_else(String::new, |most| {
            let [_, _, times_less, _] = comparatives(&row.spec);
            format!(" (at least {} times {times_less})", format_factor(1.0 / most))
        });
        let clause = format!("no {noun} instead of {}{least}", value(0));
        return Phrase { clause, cell: format!("none{least}") };
    }
    let cell = format!("{} instead of none", value(1));
    Phrase { clause: format!("{} {noun} instead of none", value(1)), cell }
}

/// A factor: one decimal below ten.
fn format_factor(factor: f64) -> String {
    let text = if factor < 9.95 { format!("{factor:.1}") } else { format!("{factor:.0}") };
    text.strip_suffix(".0").unwrap_or(&text).to_owned()
}

/// A share as a percentage without its sign: whole from one on.
fn percent(share: f64) -> String {
    let percent = 100.0 * share;
    if percent < 0.95 { format!("{percent:.1}") } else { format!("{percent:.0}") }
}

/// `3 to 16`, `at least 3`; empty without bounds, or if both are shown alike.
fn range(bounds: Interval<f64>, show: &dyn Fn(f64) -> String) -> String {
    match bounds.map(|bound| bound.map(show)) {
        [None, None] => String::new(),
        [Some(low), Some(high)] if low == high => String::new(),
        [Some(low), Some(high)] => {
            // The unit once, where it is the same.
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

/// An upper bound for the rate of events that neither side had: `at most one in 5.7 node-hours`.
/// `None` if there were events, or if the figure does not count events.
pub(super) fn bound_without_events(row: &FigureComparison) -> Option<String> {
    let events = row.events?;
    let none = events.iter().all(|(count, hours)| *count == 0 && *hours > 0.0);
    let hours = events.iter().map(|(_, hours)| *hours).fold(f64::INFINITY, f64::min);
    none.then(|| format!("at most {}", rate_in_words(poisson::interval(0).1 / hours)))
}

/// A rate per node-hour; a rate below one as `one in ... node-hours`.
pub fn rate_in_words(rate: f64) -> String {
    if rate < 1.0 {
        format!("one in {} node-hours", brief(1.0 / rate, Unit::Count))
    } else {
        format!("{} a node-hour", brief(rate, Unit::Count))
    }
}
