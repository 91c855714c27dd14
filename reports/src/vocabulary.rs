//! Display names of metrics and aggregations for sentences, tables and plots.

use wavetank_sim_core::{outcome::MetricKind, threshold::Aggregate};

use crate::report::{Figure, MEDIAN};

/// The topic, metric name, display name and default aggregations of each metric, most important
/// first. A summary sentence mentions each topic once. Unlisted metrics are shown by their name.
const VOCABULARY: [(&str, &str, &str, &str); 109] = [
    ("Raft safety", "raft.violations", "Raft safety violations", "count"),
    ("two holders", "locks.overlaps", "two-holder periods", "count"),
    ("two holders", "locks.overlap_time", "lock overlap time", "med"),
    ("lost locks", "locks.lost", "lost locks", "count"),
    ("lock failover", "locks.failover_time", "lock failover time", "med"),
    ("lock failover", "locks.missed", "failed lock failovers", "count"),
    ("lock failover", "locks.release_time", "lock release time", ""),
    ("lock failover", "locks.stop_time", "holder stop time", ""),
    ("DNS staleness", "dns.stale_time", "DNS stale time", "med p(99)"),
    ("DNS staleness", "dns.missed", "missed DNS changes", "count"),
    ("DNS staleness", "dns.stale_time.detection", "detection stage time", ""),
    ("DNS staleness", "dns.stale_time.sync", "sync stage time", ""),
    ("DNS staleness", "dns.stale_time.raft", "Raft stage time", ""),
    ("DNS staleness", "dns.stale_time.ttl", "TTL stage time", ""),
    ("DNS staleness", "catalog.removal_time", "deregistration time", ""),
    ("missing instances", "dns.missing_time", "DNS missing time", "med"),
    ("missing instances", "dns.recovery_time", "DNS return time", ""),
    ("DNS queries", "dns.failed", "failed DNS queries", "share"),
    ("DNS queries", "dns.hanging", "hanging DNS queries", "share"),
    ("DNS queries", "dns.query_time", "longest DNS query time", ""),
    ("write availability", "writes.unavailable", "write unavailability", "avg"),
    ("write availability", "writes.outage", "write outage time", "med"),
    ("write availability", "writes.failed", "failed writes", "share"),
    ("write availability", "writes.availability", "write availability", ""),
    ("leadership", "leader.downtime", "leaderless time", "med"),
    ("leadership", "leader.election_time", "election time", "med"),
    ("leadership", "leader.elections", "elections", ""),
    ("failure tolerance", "raft.failure_tolerance", "failure tolerance", "avg"),
    ("Nomad clients", "clients.down", "running clients marked down", "count"),
    ("Nomad clients", "clients.detection", "client detection time", "med"),
    ("merged clusters", "foreign_members", "foreign members", "count"),
    ("false positives", "false_positives.episodes", "false positives", "rate"),
    ("false positives", "false_positives.records", "false-positive records", "rate"),
    (
        "post-partition false positives",
        "stale_deaths.records",
        "post-partition false positives",
        "",
    ),
    (
        "false positives",
        "false_positives.records.healthy_member",
        "false positives on healthy nodes",
        "",
    ),
    (
        "false positives",
        "false_positives.records.unimpaired",
        "false positives between healthy nodes",
        "",
    ),
    ("partition deaths", "partition_deaths", "partition deaths", "rate"),
    ("failure detection", "detection.all", "failure detection", "med p(99)"),
    ("failure detection", "detection.first", "first detection", "med"),
    ("failure detection", "detection.suspect", "first suspicion", ""),
    ("convergence", "heal", "heal time", "med"),
    ("convergence", "reconnect.time", "reconnect time", "med"),
    ("convergence", "convergence", "convergence time", "med"),
    ("missed updates", "missed", "missed updates", "rate"),
    ("dissemination", "dissemination.t100", "dissemination to all nodes", "med"),
    ("dissemination", "dissemination.t999", "dissemination to 99.9%", ""),
    ("dissemination", "dissemination.t99", "dissemination to 99%", "med"),
    ("dissemination", "dissemination.t90", "dissemination to 90%", ""),
    ("dissemination", "dissemination.t50", "dissemination to 50%", "med"),
    ("duplicate notifications", "notifications.duplicates", "duplicate notifications", "share"),
    ("missed notifications", "notifications.missed", "missed notifications", "share"),
    ("pages for silenced alerts", "notifications.silenced", "pages for silenced alerts", "count"),
    ("notification time", "notifications.time", "notification time", "med"),
    ("missed silences", "silences.missed", "missed silences", "rate"),
    ("late silences", "silences.late", "late silences", "share"),
    ("silence delivery", "silences.t100", "silence delivery to all peers", "med"),
    ("silence delivery", "silences.t50", "silence delivery to 50%", ""),
    ("missed broadcasts", "broadcast.missed", "missed broadcasts", "rate"),
    ("broadcasts", "broadcast.t100", "broadcast to all nodes", "med"),
    ("broadcasts", "broadcast.t50", "broadcast to 50%", ""),
    ("lost direct messages", "direct.missed", "lost direct messages", "count"),
    ("direct messages", "direct.t100", "direct message delivery", "med"),
    ("unhealthy instances", "ring.unhealthy", "falsely unhealthy instances", "rate"),
    ("stale ring instances", "ring.gone", "stale ring instances", "count"),
    ("write quorum failures", "ring.quorum_lost", "write quorum failures", "count"),
    ("missed ring updates", "ring.missed", "missed ring updates", "rate"),
    ("ring updates", "ring.t100", "ring update to all nodes", "med"),
    ("ring updates", "ring.t50", "ring update to 50%", ""),
    ("stale DNS", "endpoints.stale.time", "DNS removal time", "med"),
    ("DNS updates", "endpoints.lost.time", "DNS recovery time", "med"),
    ("DNS updates", "endpoints.lost", "containers dropped from DNS", "rate"),
    ("missed DNS updates", "endpoints.missed", "missed DNS updates", "rate"),
    ("DNS updates", "endpoints.t100", "DNS update to all nodes", "med"),
    ("DNS updates", "endpoints.t50", "DNS update to 50%", ""),
    ("DNS updates", "endpoints.sync.time", "DNS sync time after joining", "med"),
    ("missed events", "event.missed", "missed events", "rate"),
    ("event delivery", "event.t100", "event delivery to all nodes", "med"),
    ("event delivery", "event.t999", "event delivery to 99.9%", ""),
    ("event delivery", "event.t99", "event delivery to 99%", "med"),
    ("event delivery", "event.t90", "event delivery to 90%", ""),
    ("event delivery", "event.t50", "event delivery to 50%", ""),
    ("missed queries", "query.missed", "missed queries", "rate"),
    ("query delivery", "query.t100", "query delivery to all nodes", ""),
    ("query delivery", "query.t99", "query delivery to 99%", "med"),
    ("query replies", "query.acks", "on-time query acks", "rate"),
    ("query replies", "query.responses", "on-time query responses", "rate"),
    ("query replies", "query.ack.time", "query ack time", "p(99)"),
    ("query replies", "query.response.time", "query response time", ""),
    ("leaves", "left_as_failed", "leaves seen as failures", "count"),
    ("stuck leaves", "stuck_leaving", "stuck leaves", "count"),
    ("name conflicts", "name_conflicts", "name conflicts", "rate"),
    ("bandwidth", "bandwidth.node", "bandwidth", "avg"),
    ("bandwidth", "packets.node", "packets", "avg"),
    ("cross-zone bandwidth", "bandwidth.zone", "cross-zone bandwidth", ""),
    ("suspicions", "suspicions", "suspicions", "rate"),
    ("flapping", "member.flap", "member flaps", "rate"),
    ("dropped messages", "queue.dropped", "dropped messages", "rate"),
    ("dropped messages", "messages.dropped", "dropped application messages", "rate"),
    ("dropped messages", "messages.pruned", "pruned broadcasts", "rate"),
    ("refutation", "refutation.time", "refutation time", "med"),
    ("health score", "health.score", "health score", "avg"),
    ("queue depth", "queue.depth", "queue depth", ""),
    ("coordinates", "coordinate.error", "coordinate error", ""),
    ("real agents", "real.deaths", "real agent failures", ""),
    ("real agents", "real.suspicions", "real agent suspicions", ""),
    ("real agents", "real.refutation", "real agent refutation time", ""),
    ("real agents", "real.bandwidth.sent", "real agent outbound bandwidth", ""),
    ("real agents", "real.bandwidth.received", "real agent inbound bandwidth", ""),
    ("real agents", "real.lag", "simulation lag", ""),
];

/// Returns the metric's position in [`VOCABULARY`]. Lower is more important.
pub(crate) fn priority(figure: &Figure) -> usize {
    let place = VOCABULARY.iter().position(|(_, metric, ..)| *metric == figure.metric.name);
    place.unwrap_or(VOCABULARY.len())
}

/// Returns the metrics and aggregations that are compared by default.
pub(crate) fn usual_figures() -> impl Iterator<Item = Figure> {
    VOCABULARY.iter().flat_map(|(_, metric, _, aggregates)| {
        let figure = move |aggregate| Figure::parse(&format!("{metric}:{aggregate}")).ok();
        aggregates.split_whitespace().filter_map(figure)
    })
}

/// Returns the topic that the metric belongs to.
pub(crate) fn topic(figure: &Figure) -> &'static str {
    VOCABULARY.get(priority(figure)).map_or(figure.metric.name, |(topic, ..)| topic)
}

/// Returns the display name of the metric, without its aggregation.
pub(crate) fn metric_noun(figure: &Figure) -> &'static str {
    VOCABULARY.get(priority(figure)).map_or(figure.metric.name, |(_, _, noun, _)| noun)
}

/// Returns whether the metric is an outcome in its own right. The metrics from `suspicions` onward
/// are only causes or symptoms.
pub(crate) fn is_primary_outcome(figure: &Figure) -> bool {
    let first_symptom = VOCABULARY.iter().position(|(topic, ..)| *topic == "suspicions");
    first_symptom.is_some_and(|first| priority(figure) < first)
}

/// Returns the name to use in a sentence, such as `p99 failure detection` or `peak bandwidth`.
pub fn noun(figure: &Figure) -> String {
    let noun = metric_noun(figure);
    match (figure.metric.kind, figure.aggregate) {
        (MetricKind::Trend, Aggregate::Count) => format!("{noun} samples"),
        (MetricKind::Trend, Aggregate::Max) => format!("max {noun}"),
        (_, Aggregate::Min) => format!("min {noun}"),
        (MetricKind::Trend, Aggregate::Percentile(p)) if p != MEDIAN => format!("p{p} {noun}"),
        (MetricKind::Gauge, Aggregate::Max) => format!("peak {noun}"),
        _ => noun.to_owned(),
    }
}

/// Replaces dots and underscores with spaces if `noun` contains the raw metric name.
pub(crate) fn with_spaces(noun: &str, figure: &Figure) -> String {
    let key = figure.metric.name;
    noun.replace(key, &key.replace(['.', '_'], " "))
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
    format!("{}, {}", with_spaces(metric_noun(figure), figure), aggregate(figure))
}
