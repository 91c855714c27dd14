//! Serf's trend and gauge metrics.

use crate::{
    expectation::{Family, families},
    metric_table::{metrics, spread_times},
    outcome::Metric,
};

/// How long a user event takes to reach the members.
pub const EVENT_TIMES: [Metric; 5] = spread_times!("event", "a user event");

/// How long a query takes to reach the members.
pub const QUERY_TIMES: [Metric; 5] = spread_times!("query", "a query");

/// The remaining Serf trends and gauges, in report order.
pub const METRICS: &[Metric] = metrics! {
    Trend "query.ack.time" Nanoseconds
        "time from sending a query until an ack arrives within the timeout"
    Trend "query.response.time" Nanoseconds
        "time from sending a query until a response arrives within the timeout"
    Trend "reconnect.time" Nanoseconds
        "time from a failed member becoming reachable until the first Serf node sees it as alive"
    Gauge "queue.intent.depth" Count "Serf intent queue length per node, averaged over time"
    Gauge "queue.intent.depth.max" Count "peak Serf intent queue length per node"
    Gauge "queue.event.depth" Count "Serf event queue length per node, averaged over time"
    Gauge "queue.event.depth.max" Count "peak Serf event queue length per node"
    Gauge "queue.query.depth" Count "Serf query queue length per node, averaged over time"
    Gauge "queue.query.depth.max" Count "peak Serf query queue length per node"
    Gauge "clock.member.skew" Count
        "difference between the highest and lowest member Lamport clock among running nodes"
    Gauge "clock.event.skew" Count
        "difference between the highest and lowest event Lamport clock among running nodes"
    Gauge "clock.query.skew" Count
        "difference between the highest and lowest query Lamport clock among running nodes"
    Gauge "coordinate.error" Share
        "relative error of the estimated round-trip time per node pair at the end of the run"
};

/// Serf's families of expectations.
pub const FAMILIES: &[Family] = families! {
    "events" "user event deliveries" "`user-event`" "event.t" "event.missed" ["event.pushpull"]
    "queries" "query deliveries" "`query`" "query.t" "query.missed" ["query.responses"]
    "acks" "query acks" "`query` with `ack: true`" "query.ack.time"
        "query.acks.missing" ["query.acks" "query.acks.late" "query.duplicates"]
    "responses" "query responses" "`query` that nodes respond to" "query.response.time"
        "query.responses.missing" ["query.responses.late" "query.duplicates"]
};
