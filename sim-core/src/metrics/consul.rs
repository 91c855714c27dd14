//! The metrics of Consul and Nomad. [`Metric`](super::Metric) describes the columns.

metrics! {
    /// The trends and gauges of servers, and the metrics of the WAN pool.
    SERVERS;

    [Servers]
    WRITES_OUTAGE "writes.outage" { Trend Nanoseconds Writes Lower [Median] [WRITES] None
        Symptom(Unlisted "Write outage" "lasting write outage" "lasted until the end")
        "write outage time" "longest time in a run for which a client could not write" }
    WRITES_LATENCY "writes.latency" {
        Trend Nanoseconds WriteLatency Lower [Median P99] [] None Outcome
        "write latency" "time that a client's successful write takes" }
    LEADER_ELECTION_TIME "leader.election_time" {
        Trend Nanoseconds Leadership Lower [Median] [] None
        Symptom(Unlisted "Election time" "failed election" "still had no working leader")
        "election time" "time from losing a leader until a leader can commit again" }
    LEADER_DOWNTIME "leader.downtime" { Trend Nanoseconds Leadership Lower [Median] [] None
        Symptom(Unlisted "Time without leader" "leaderless run" "lasted until the end")
        "leaderless time" "total time in a run without a working leader, in the worst datacenter" }
    CLIENTS_DETECTION "clients.detection" { Trend Nanoseconds ClientDetection Lower [Median] [] None
        Symptom(Unlisted "Client detection" "undetected client" "never marked down")
        "client detection time" "time from stopping a Nomad client until it is marked down" }
    WAN_DETECTION "wan.detection" {
        Trend Nanoseconds WanDetection Lower [Median] [] Some(SeparateClusters)
        Symptom(Unlisted "WAN detection" "undetected WAN crash" "never detected in the WAN pool")
        "WAN failure detection"
        "time from a server's crash until all servers in the WAN pool mark it dead" }
    WRITES_UNAVAILABLE "writes.unavailable" { Gauge Share Writes Lower [Mean] [WRITES] None Outcome
        "write unavailability" "fraction of the time in which a client could not write" }
    WRITES_AVAILABILITY "writes.availability" { Gauge Share Writes Higher [] [WRITES] None Outcome
        "write availability" "fraction of the time in which a client could write" }
    RAFT_FAILURE_TOLERANCE "raft.failure_tolerance" {
        Gauge Count FailureTolerance Higher [Mean] [] None Outcome
        "failure tolerance"
        "number of voters that could fail without losing the quorum, over time" }
    WAN_BANDWIDTH "wan.bandwidth" { Gauge BytesPerSecond Bandwidth Lower [] [] None Diagnostic
        "WAN bandwidth" "payload bytes sent per server per second in the WAN pool" }
    WAN_FALSE_POSITIVES "wan.false_positives" {
        Counter(Total) Count WanFalsePositives Lower [Count] [] Some(SeparateClusters)
        Problem(Unlisted "WAN false positives" "WAN false positive"
            "a running server was declared dead")
        "WAN false positives" "running, reachable servers that were declared dead in the WAN pool" }
}

counters! {
    /// The counters of servers.
    AgentCounts;

    [Servers]
    writes: WRITES "writes" { Counter(PerNodeHour) Count Activity Higher [] [] None Diagnostic
        "successful writes" "client writes that succeeded" }
    writes_failed: WRITES_FAILED "writes.failed" {
        Counter(ShareOf(WRITES WRITES_FAILED)) Count Writes Lower [Share] [WRITES] None
        Symptom(Unlisted "Write availability" "failed write" "a write returned an error")
        "failed writes" "client writes that returned an error" }
    elections: LEADER_ELECTIONS "leader.elections" {
        Counter(PerNodeHour) Count Leadership Lower [] [] None Outcome
        "elections" "elections that were won" }
    terms: LEADER_TERMS "leader.terms" {
        Counter(PerNodeHour) Count Leadership Lower [] [] None Diagnostic
        "Raft terms" "increase of the highest Raft term" }
    violations: RAFT_VIOLATIONS "raft.violations" {
        Counter(Total) Count RaftSafety Lower [Count] [] None
        Problem(Unlisted "Raft violations" "Raft safety violation"
            "committed writes were lost, or a term had two leaders")
        "Raft safety violations"
        "violations of Raft's safety properties, such as lost committed writes" }
    snapshots: RAFT_SNAPSHOTS "raft.snapshots" {
        Counter(PerNodeHour) Count Activity Lower [] [] None Diagnostic
        "restored snapshots"
        "snapshots that followers restored because the leader had compacted its log" }
    clients_down: CLIENTS_DOWN "clients.down" {
        Counter(Total) Count DownClients Lower [Count] [] None
        Problem(Unlisted "Clients marked down" "down client"
            "a running Nomad client was marked down")
        "running clients marked down" "running Nomad clients that were marked down" }
}

metrics! {
    /// The trends of services, DNS and locks.
    SERVICES;

    [Dns]
    DNS_STALE_TIME "dns.stale_time" { Trend Nanoseconds DnsStaleness Lower [Median P99] [DNS] None
        Symptom(Unlisted "Dead in DNS" "lasting stale DNS answer" "never left DNS")
        "DNS stale time" "time for which DNS returns a dead instance" }
    DNS_STALE_TIME_DETECTION "dns.stale_time.detection" {
        Trend Nanoseconds DnsStaleness Lower [] [DNS] None Outcome
        "detection stage time"
        "part of the stale time until a check or gossip detects the failure" }
    DNS_STALE_TIME_SYNC "dns.stale_time.sync" {
        Trend Nanoseconds DnsStaleness Lower [] [DNS] None Outcome
        "sync stage time" "part of the stale time until the agent's update reaches the leader" }
    DNS_STALE_TIME_RAFT "dns.stale_time.raft" {
        Trend Nanoseconds DnsStaleness Lower [] [DNS] None Outcome
        "Raft stage time" "part of the stale time spent on elections, replication and the query" }
    DNS_STALE_TIME_TTL "dns.stale_time.ttl" {
        Trend Nanoseconds DnsStaleness Lower [] [DNS] None Outcome
        "TTL stage time" "part of the stale time for which the resolver caches the old answer" }
    DNS_MISSING_TIME "dns.missing_time" { Trend Nanoseconds MissingInstances Lower [Median] [] None
        Symptom(Unlisted "Missing from DNS" "lasting DNS omission"
            "ended with a healthy instance missing")
        "DNS missing time" "longest time in a run for which DNS omits a healthy instance" }
    DNS_RECOVERY_TIME "dns.recovery_time" {
        Trend Nanoseconds MissingInstances Lower [Median] [] None
        Symptom(Unlisted "Return to DNS" "missed DNS return" "never returned to DNS")
        "DNS return time" "time from an instance's recovery until it stays in DNS" }
    DNS_QUERY_TIME "dns.query_time" {
        Trend Nanoseconds SlowDnsQueries Lower [] [DNS_QUERIES] None Outcome
        "longest DNS query time" "longest DNS query in a run" }
    CATALOG_REMOVAL_TIME "catalog.removal_time" {
        Trend Nanoseconds Deregistration Lower [Median] [] None
        Symptom(Unlisted "Deregistration" "missed deregistration" "never left the catalog")
        "deregistration time" "time from an instance's failure until it is deregistered" }

    [Locks]
    LOCKS_FAILOVER_TIME "locks.failover_time" {
        Trend Nanoseconds LockFailover Lower [Median] [FAILOVERS] None
        Symptom(Unlisted "Lock failover" "failed lock failover" "never had a working holder again")
        "lock failover time" "time from a holder's failure until the lock has a working holder" }
    LOCKS_RELEASE_TIME "locks.release_time" {
        Trend Nanoseconds LockFailover Lower [] [] None Outcome
        "lock release time" "time from a holder's failure until Consul frees its lock" }
    LOCKS_STOP_TIME "locks.stop_time" { Trend Nanoseconds TwoHolders Lower [] [] None Outcome
        "holder stop time" "time from a holder's failure until it notices and stops" }
    LOCKS_OVERLAP_TIME "locks.overlap_time" { Trend Nanoseconds TwoHolders Lower [Median] [] None
        Symptom(Unlisted "Lock overlap" "lasting lock overlap" "ended with two holders")
        "lock overlap time" "total time in a run for which a lock has two holders" }
}

counters! {
    /// The counters of DNS.
    DnsCounts;

    [Dns]
    answered: DNS_QUERIES "dns.queries" {
        Counter(PerNodeHour) Count Activity Higher [] [] None Diagnostic
        "answered DNS queries" "DNS requests that were answered, including cache hits" }
    failed: DNS_FAILED "dns.failed" {
        Counter(ShareOf(DNS_QUERIES DNS_FAILED)) Count FailedDnsQueries Lower [Share] [DNS_QUERIES]
        None
        Symptom(Unlisted "Failed DNS queries" "failed DNS query"
            "a query returned an error or never ended")
        "failed DNS queries" "DNS queries that returned an error or never ended" }
    hanging: DNS_HANGING "dns.hanging" {
        Counter(ShareOf(DNS_QUERIES DNS_FAILED)) Count SlowDnsQueries Lower [Share] [DNS_QUERIES]
        None
        Symptom(Unlisted "Hanging DNS queries" "hanging DNS query" "took over 1s")
        "hanging DNS queries" "DNS queries that took longer than 1s" }
    missed: DNS_MISSED "dns.missed" { Counter(Total) Count MissedDnsChanges Lower [Count] [DNS] None
        Symptom(Unlisted "Missed DNS changes" "missed DNS change"
            "a failure or recovery did not reach DNS in time")
        "missed DNS changes" "failures and recoveries that did not reach DNS in time" }
}

counters! {
    /// The counters of locks.
    LockCounts;

    [Locks]
    acquired: LOCKS_ACQUIRED "locks.acquired" {
        Counter(PerNodeHour) Count Activity Lower [] [] None Diagnostic
        "lock acquisitions" "acquisitions of locks" }
    lost: LOCKS_LOST "locks.lost" { Counter(Total) Count LostLocks Lower [Count] [] Some(Lock)
        Problem(Unlisted "Locks lost" "lost lock" "a healthy holder lost its lock")
        "lost locks" "locks that a healthy holder lost" }
    overlaps: LOCKS_OVERLAPS "locks.overlaps" {
        Counter(Total) Count TwoHolders Lower [Count] [] Some(Lock)
        Problem(Unlisted "Two holders" "two-holder period" "a lock had two holders")
        "two-holder periods" "periods in which a lock had two holders" }
    missed: LOCKS_MISSED "locks.missed" {
        Counter(Total) Count LockFailover Lower [Count] [FAILOVERS] Some(Lock) Outcome
        "failed lock failovers" "failovers that did not give a lock a working holder in time" }
}

/// The stages of [`DNS_STALE_TIME`], in order. They add up to it.
pub static DNS_STAGES: [&super::Metric; 4] =
    [&DNS_STALE_TIME_DETECTION, &DNS_STALE_TIME_SYNC, &DNS_STALE_TIME_RAFT, &DNS_STALE_TIME_TTL];
