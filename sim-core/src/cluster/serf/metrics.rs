//! The metrics of Serf, except counters.

use crate::{
    metric_table::{metrics, spread_times},
    outcome::Metric,
};

/// How long a user event takes to reach the members.
pub const EVENT_TIMES: [Metric; 5] = spread_times!("event", "user event sent", "have heard it");

/// How long a query takes to reach the members.
pub const QUERY_TIMES: [Metric; 5] = spread_times!("query", "query sent", "have heard it");

/// The other metrics, in the order of reports.
pub const METRICS: &[Metric] = metrics! {
    Trend "query.ack.time" Nanoseconds "query asked until an ack reached the asker in time"
    Trend "query.response.time" Nanoseconds "query asked until a response reached the asker in time"
    Trend "reconnect.time" Nanoseconds
        "failed member reachable again until the first Serf node holds it alive"
    Gauge "queue.intent.depth" Count "messages in Serf's intent queue, mean over time, per node"
    Gauge "queue.intent.depth.max" Count
        "greatest number of messages in Serf's intent queue, per node"
    Gauge "queue.event.depth" Count "messages in Serf's event queue, mean over time, per node"
    Gauge "queue.event.depth.max" Count
        "greatest number of messages in Serf's event queue, per node"
    Gauge "queue.query.depth" Count "messages in Serf's query queue, mean over time, per node"
    Gauge "queue.query.depth.max" Count
        "greatest number of messages in Serf's query queue, per node"
    Gauge "clock.member.skew" Count
        "greatest minus least Lamport clock of members among running nodes, per sample"
    Gauge "clock.event.skew" Count
        "greatest minus least Lamport clock of user events among running nodes, per sample"
    Gauge "clock.query.skew" Count
        "greatest minus least Lamport clock of queries among running nodes, per sample"
    Gauge "coordinate.error" Share
        "error of the estimated round trip relative to the true one, per pair, at the end"
};
