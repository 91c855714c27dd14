//! The metrics of Consul and Nomad servers. `docs/metrics.md` has the definitions.

use crate::{
    expectation::{Family, families},
    metric_table::{counters, metrics},
    outcome::Metric,
};

/// The trends and gauges, and the counter of the WAN pool.
pub const METRICS: &[Metric] = metrics! {
    Trend "writes.outage" Nanoseconds "longest time in a run for which a client could not write"
    Trend "leader.election_time" Nanoseconds "time from losing a leader until a server is elected"
    Trend "leader.downtime" Nanoseconds "total time in a run without a leader, in the worst datacenter"
    Trend "clients.detection" Nanoseconds "time from stopping a Nomad client until it is marked down"
    Trend "wan.detection" Nanoseconds "time from a server's crash until all servers in the WAN pool mark it dead"
    Gauge "writes.unavailable" Share "fraction of the time in which a client could not write"
    Gauge "writes.availability" Share "fraction of the time in which a client could write"
    Gauge "raft.failure_tolerance" Count "number of voters that could fail without losing the quorum, over time"
    Gauge "wan.bandwidth" BytesPerSecond "payload bytes sent per server per second in the WAN pool"
    Counter "wan.false_positives" Count "running, reachable servers that were declared dead in the WAN pool"
};

counters! {
    /// The counters.
    AgentCounts;
    writes: "writes" Count "client writes that succeeded"
    writes_failed: "writes.failed" Count "client writes that returned an error"
    elections: "leader.elections" Count "elections that were won"
    terms: "leader.terms" Count "increase of the highest Raft term"
    violations: "raft.violations" Count "violations of Raft's safety properties, such as lost committed writes"
    snapshots: "raft.snapshots" Count "snapshots that followers restored because the leader had compacted its log"
    clients_down: "clients.down" Count "running Nomad clients that were marked down"
}

/// The families of expectations.
pub const FAMILIES: &[Family] = families! {
    "writes" "writes" "servers" "writes." "writes.failed" []
};

/// The values of the `raft.role` curve, in order from 0.
pub const ROLES: [&str; 5] = ["down", "non-voter", "follower", "candidate", "leader"];
