//! What metrics and figures are called in sentences, tables and plots, and which matter most.

use wavetank_sim_core::{outcome::MetricKind, threshold::Aggregate};

use crate::report::{Figure, MEDIAN};

/// Metrics in an operator's words, the most important first: topic, metric, noun, and the
/// aggregates that are compared by default. A sentence mentions each topic once. Metrics that are
/// not listed are called by their names.
const VOCABULARY: [(&str, &str, &str, &str); 67] = [
    ("false deaths", "false_positives.episodes", "false deaths", "rate"),
    ("false deaths", "false_positives.records", "records of false deaths", "rate"),
    ("stale deaths", "stale_deaths.records", "stale deaths", ""),
    (
        "false deaths",
        "false_positives.records.healthy_member",
        "false deaths of healthy members",
        "",
    ),
    (
        "false deaths",
        "false_positives.records.unimpaired",
        "false deaths among healthy members",
        "",
    ),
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

/// The position of a figure in [`VOCABULARY`]: the lowest is the most important.
pub(crate) fn priority(figure: &Figure) -> usize {
    let place = VOCABULARY.iter().position(|(_, metric, ..)| *metric == figure.metric.name);
    place.unwrap_or(VOCABULARY.len())
}

/// The figures that are compared by default.
pub(crate) fn usual_figures() -> impl Iterator<Item = Figure> {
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
pub(crate) fn is_primary_outcome(figure: &Figure) -> bool {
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

/// The aggregate of a figure: `99th percentile`, `per node-hour`.
pub(crate) fn aggregate(figure: &Figure) -> String {
    match (figure.aggregate, figure.metric.kind) {
        (Aggregate::Min, _) => "least".into(),
        (Aggregate::Max, _) => "greatest".into(),
        (Aggregate::Mean | Aggregate::Value, _) => "mean".into(),
        (Aggregate::Median, _) => "median".into(),
        (Aggregate::Percentile(p), _) => {
            let p = p.to_string();
            let ending = match p.as_str() {
                "11" | "12" | "13" => "th",
                _ if p.contains('.') => "th",
                _ if p.ends_with('1') => "st",
                _ if p.ends_with('2') => "nd",
                _ if p.ends_with('3') => "rd",
                _ => "th",
            };
            format!("{p}{ending} percentile")
        }
        (Aggregate::Count, MetricKind::Trend) => "number of samples".into(),
        (Aggregate::Count, _) => "number".into(),
        (Aggregate::Rate, _) => "per node-hour".into(),
        (Aggregate::Share, _) => "share".into(),
    }
}

/// The full name of a figure, for axes, tables and paragraphs: `detection, 99th percentile`.
pub(crate) fn full_name(figure: &Figure) -> String {
    format!("{}, {}", with_spaces(metric_noun(figure), figure), aggregate(figure))
}
