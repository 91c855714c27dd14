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

/// The trends of services, DNS and locks.
pub const APPLICATION_METRICS: &[Metric] = metrics! {
    Trend "dns.stale_time" Nanoseconds "time for which DNS returns a dead instance"
    Trend "dns.stale_time.detection" Nanoseconds "part of the stale time until a check or gossip detects the failure"
    Trend "dns.stale_time.sync" Nanoseconds "part of the stale time until the agent's update reaches the leader"
    Trend "dns.stale_time.raft" Nanoseconds "part of the stale time spent on elections, replication and the query"
    Trend "dns.stale_time.ttl" Nanoseconds "part of the stale time for which the resolver caches the old answer"
    Trend "dns.missing_time" Nanoseconds "longest time in a run for which DNS omits a healthy instance"
    Trend "dns.recovery_time" Nanoseconds "time from an instance's recovery until it stays in DNS"
    Trend "dns.query_time" Nanoseconds "longest DNS query in a run"
    Trend "catalog.removal_time" Nanoseconds "time from an instance's failure until it is deregistered"
    Trend "locks.failover_time" Nanoseconds "time from a holder's failure until the lock has a working holder"
    Trend "locks.release_time" Nanoseconds "time from a holder's failure until Consul frees its lock"
    Trend "locks.stop_time" Nanoseconds "time from a holder's failure until it notices and stops"
    Trend "locks.overlap_time" Nanoseconds "total time in a run for which a lock has two holders"
};

/// The stages of `dns.stale_time`, in order. They add up to it.
pub const STAGES: [&str; 4] = [
    "dns.stale_time.detection",
    "dns.stale_time.sync",
    "dns.stale_time.raft",
    "dns.stale_time.ttl",
];

counters! {
    /// The counters of DNS.
    DnsCounts;
    answered: "dns.queries" Count "DNS queries that were answered"
    failed: "dns.failed" Count "DNS queries that returned an error or never ended"
    hanging: "dns.hanging" Count "DNS queries that took longer than 1s"
    missed: "dns.missed" Count "failures and recoveries of instances that a resolver never saw"
}

counters! {
    /// The counters of locks.
    LockCounts;
    acquired: "locks.acquired" Count "acquisitions of locks"
    lost: "locks.lost" Count "locks that a healthy holder lost"
    overlaps: "locks.overlaps" Count "periods in which a lock had two holders"
    missed: "locks.missed" Count "failovers after which a lock never had a working holder again"
}

/// The values of the `locks.state` curve, in order from 0.
pub const LOCK_STATES: [&str; 4] =
    ["not running", "waiting", "holding", "holding without a session"];

/// The families of expectations.
pub const FAMILIES: &[Family] = families! {
    "writes" "writes" "servers" "writes." "writes.failed" []
    "dns" "DNS changes" "`fail-service`, `crash` or `partition`" "dns.stale_time" "dns.missed" []
    "dns queries" "DNS queries" "`services`" "dns.query_time" "dns.failed" ["dns.hanging"]
    "failovers" "lock failovers" "`crash`, `partition` or `release-lock`" "locks.failover_time" "locks.missed" []
};

/// The values of the `raft.role` curve, in order from 0.
pub const ROLES: [&str; 5] = ["down", "non-voter", "follower", "candidate", "leader"];
