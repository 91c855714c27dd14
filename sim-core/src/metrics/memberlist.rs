//! The metrics of memberlist and of real agents. [`Metric`](super::Metric) describes the columns.

metrics! {
    /// The trends and gauges of memberlist.
    MEMBERLIST;

    [Memberlist]
    DETECTION_SUSPECT "detection.suspect" {
        Trend Nanoseconds Detection Lower [] [DETECTIONS] None Outcome
        "first suspicion" "time from a crash until the first node suspects it" }
    DETECTION_FIRST "detection.first" { Trend Nanoseconds Detection Lower [Median] [DETECTIONS] None
        Symptom(Unlisted "First detection" "undetected crash" "went undetected")
        "first detection" "time from a crash until the first node marks it dead" }
    DETECTION_ALL "detection.all" { Trend Nanoseconds Detection Lower [Median P99] [DETECTIONS] None
        Symptom(Unlisted "Failure detection" "incomplete detection" "never reached all nodes")
        "failure detection" "time from a crash until all reachable nodes mark it dead" }
    DISSEMINATION_T50 "dissemination.t50" {
        Trend Nanoseconds Dissemination Lower [Median] [UPDATES] None Outcome
        "dissemination to 50%" "time until an update reaches 50% of nodes" }
    DISSEMINATION_T90 "dissemination.t90" {
        Trend Nanoseconds Dissemination Lower [] [UPDATES] None Outcome
        "dissemination to 90%" "time until an update reaches 90% of nodes" }
    DISSEMINATION_T99 "dissemination.t99" {
        Trend Nanoseconds Dissemination Lower [Median] [UPDATES] None Outcome
        "dissemination to 99%" "time until an update reaches 99% of nodes" }
    DISSEMINATION_T999 "dissemination.t999" {
        Trend Nanoseconds Dissemination Lower [] [UPDATES] None Outcome
        "dissemination to 99.9%" "time until an update reaches 99.9% of nodes" }
    DISSEMINATION_T100 "dissemination.t100" {
        Trend Nanoseconds Dissemination Lower [Median] [UPDATES] None
        Symptom(Unlisted "Dissemination (all)" "incomplete update" "never reached all nodes")
        "dissemination to all nodes" "time until an update reaches all nodes" }
    CONVERGENCE "convergence" { Trend Nanoseconds Convergence Lower [Median] [] None
        Symptom(Unlisted "Convergence time" "unconverged run"
            "never converged: views are wrong or split at the end")
        "convergence time"
        "longest time from a change until all member lists are correct and stay correct" }
    HEAL "heal" { Trend Nanoseconds Recovery Lower [Median] [] None
        Symptom(Unlisted "Partition recovery" "unhealed partition" "never healed")
        "heal time" "time from the end of a partition until both sides see each other as alive" }
    REFUTATION_TIME "refutation.time" {
        Trend Nanoseconds Suspicions Lower [Median] [] None Diagnostic
        "refutation time"
        "time from a node learning that it is suspected until its refutation reaches all nodes" }
    LEAVE_TIME "leave.time" { Trend Nanoseconds Activity Lower [] [] None Diagnostic
        "leave time" "duration of the call to leave the cluster" }
    BANDWIDTH_NODE "bandwidth.node" { Gauge BytesPerSecond Bandwidth Lower [Mean] [] None Outcome
        "bandwidth" "payload bytes sent per node per second" }
    BANDWIDTH_NODE_PROBE "bandwidth.node.probe" {
        Gauge BytesPerSecond Bandwidth Lower [] [] None Diagnostic
        "probe bandwidth" "bandwidth used by pings, acks, indirect pings and nacks" }
    BANDWIDTH_NODE_GOSSIP "bandwidth.node.gossip" {
        Gauge BytesPerSecond Bandwidth Lower [] [] None Diagnostic
        "gossip bandwidth" "bandwidth used by gossip" }
    BANDWIDTH_NODE_PUSHPULL "bandwidth.node.pushpull" {
        Gauge BytesPerSecond Bandwidth Lower [] [] None Diagnostic
        "push/pull bandwidth" "bandwidth used by push/pull syncs" }
    BANDWIDTH_NODE_STREAM_PING "bandwidth.node.stream_ping" {
        Gauge BytesPerSecond Bandwidth Lower [] [] None Diagnostic
        "TCP fallback ping bandwidth" "bandwidth used by TCP fallback pings" }
    BANDWIDTH_ZONE "bandwidth.zone" { Gauge BytesPerSecond ZoneBandwidth Lower [] [] None Outcome
        "cross-zone bandwidth" "payload bytes sent to other zones per node per second" }
    PACKETS_NODE "packets.node" { Gauge PacketsPerSecond Bandwidth Lower [Mean] [] None Outcome
        "packets" "UDP packets sent per node per second" }
    BANDWIDTH_PEAK "bandwidth.peak" { Gauge BytesPerSecond Bandwidth Lower [Mean] [] None Outcome
        "peak bandwidth" "payload bytes sent per node in the cluster's busiest second" }
    PACKETS_PEAK "packets.peak" { Gauge PacketsPerSecond Bandwidth Lower [Mean] [] None Outcome
        "peak packet rate" "packets sent per node in the cluster's busiest second" }
    HEALTH_SCORE "health.score" { Gauge Count Probes Lower [Mean] [] None Diagnostic
        "health score" "Lifeguard health score per node, averaged over time (0 is healthy)" }
    QUEUE_DEPTH "queue.depth" { Gauge Count Queues Lower [] [] None Diagnostic
        "queue depth" "broadcast queue length per node, averaged over time" }
    QUEUE_DEPTH_MAX "queue.depth.max" { Gauge Count Queues Lower [] [] None Diagnostic
        "highest queue depth" "peak broadcast queue length per node" }
}

counters! {
    /// The counters of memberlist, summed over all nodes.
    Counts;

    [Memberlist]
    false_positives: FALSE_POSITIVES "false_positives.episodes" {
        Counter(PerNodeHour) Count FalsePositives Lower [Rate] [] None
        Problem(PerIncident "False positives" "false positive" "a running node was declared dead")
        "false positives"
        "times that a running, reachable node was declared dead, counted once per incident" }
    false_positives_records: FALSE_POSITIVES_RECORDS "false_positives.records" {
        Counter(PerNodeHour) Count FalsePositives Lower [Rate] [] None Outcome
        "false-positive records" "false positives, counted once per observing node" }
    false_positives_healthy: FALSE_POSITIVES_HEALTHY "false_positives.records.healthy_member" {
        Counter(PerNodeHour) Count FalsePositives Lower [] [] None Outcome
        "false positives on healthy nodes"
        "false-positive records about a node that was not paused, slow, down or on a drifting clock" }
    false_positives_unimpaired: FALSE_POSITIVES_UNIMPAIRED "false_positives.records.unimpaired" {
        Counter(PerNodeHour) Count FalsePositives Lower [] [] None Outcome
        "false positives between healthy nodes"
        "false-positive records where both the node and the observer were healthy" }
    post_partition: POST_PARTITION_FALSE_POSITIVES "post_partition.records" {
        Counter(PerNodeHour) Count PostPartition Lower [Rate] [] None
        Symptom(PerObserver "Post-partition" "post-partition false positive"
            "false positives after a partition or restart")
        "post-partition false positives"
        "times that an observer marked a reachable node dead because of an earlier partition or restart" }
    partition_deaths: PARTITION_DEATHS "partition_deaths" {
        Counter(PerNodeHour) Count PartitionDeaths Lower [Rate] [] None
        Symptom(PerIncident "Partition deaths" "partition death"
            "a running node was declared dead in a partition")
        "partition deaths"
        "times that a running node was declared dead across a partition, counted once per incident" }
    foreign_members: FOREIGN_MEMBERS "foreign_members" {
        Counter(PerNodeHour) Count MergedClusters Lower [Count] [] Some(SeparateClusters)
        Problem(PerIncident "Clusters merged" "foreign member"
            "a node joined the member list of a separate cluster")
        "foreign members"
        "times that a node appeared in the member lists of a cluster that should be separate" }
    suspicions: SUSPICIONS "suspicions" {
        Counter(PerNodeHour) Count Suspicions Lower [Rate] [] None Diagnostic
        "suspicions" "times that a node marked a member suspect" }
    refutations: REFUTATIONS "refutations" {
        Counter(PerNodeHour) Count Suspicions Lower [] [] None Diagnostic
        "refutations"
        "times that a node raised its incarnation number to refute a suspect or dead message" }
    resurrections: RESURRECTIONS "resurrections" {
        Counter(PerNodeHour) Count Flapping Lower [Rate] [] None
        Symptom(Unlisted "Flapping" "flap" "a node was marked dead, then alive again")
        "resurrections"
        "times that a dead or left member was marked alive again without a restart" }
    missed: MISSED "missed" {
        Counter(PerNodeHour) Count MissedUpdates Lower [Rate] [DETECTIONS UPDATES] None
        Symptom(PerObserver "Missed updates" "missed update"
            "a node did not receive an update in time")
        "missed updates"
        "times that a running, reachable node never learned of a membership change" }
    via_pushpull: VIA_PUSHPULL "via_pushpull" {
        Counter(PerNodeHour) Count Activity Lower [] [] None Diagnostic
        "changes learned by push/pull" "member state changes learned through push/pull sync" }
    left_as_failed: LEFT_AS_FAILED "left_as_failed" {
        Counter(Total) Count MissedLeaves Lower [Count] [] Some(Leave)
        Symptom(PerIncident "Missed leaves" "missed leave"
            "a node recorded a graceful leave as a failure")
        "leaves seen as failures" "graceful leaves that at least one node recorded as a failure" }
    name_conflicts: NAME_CONFLICTS "name_conflicts" {
        Counter(PerNodeHour) Count NameConflicts Lower [Rate] [] None
        Symptom(PerObserver "Name conflicts" "name conflict"
            "alive message rejected: name in use at another address")
        "name conflicts" "alive messages rejected because the name is in use at another address" }
    agent_shutdowns: AGENT_SHUTDOWNS "agent_shutdowns" {
        Counter(Total) Count NameConflicts Lower [Count] [] None
        Symptom(Unlisted "Agent shutdowns" "agent shutdown"
            "an agent lost a name conflict vote and quit")
        "agent shutdowns" "Serf agents that quit after losing a name conflict vote" }
    probes_sent: PROBES_SENT "probes.sent" {
        Counter(PerNodeHour) Count Probes Lower [] [] None Diagnostic
        "probes" "probes started" }
    direct_timeouts: PROBES_DIRECT_TIMEOUTS "probes.direct_timeouts" {
        Counter(PerNodeHour) Count Probes Lower [] [] None Diagnostic
        "direct ping timeouts" "probes whose direct ping timed out" }
    probes_failed: PROBES_FAILED "probes.failed" {
        Counter(PerNodeHour) Count Probes Lower [] [] None Diagnostic
        "failed probes" "probes that ended in a suspicion" }
    saved_by_tcp: PROBES_SAVED_BY_TCP "probes.saved_by_tcp" {
        Counter(PerNodeHour) Count Probes Lower [] [] None Diagnostic
        "probes saved by TCP" "probes that succeeded only through the TCP fallback ping" }
    suspicion_timeouts: SUSPICION_TIMEOUTS "suspicion_timeouts" {
        Counter(PerNodeHour) Count Suspicions Lower [] [] None Diagnostic
        "suspicion timeouts" "suspicion timers that expired and marked a member dead" }
    queue_dropped: QUEUE_DROPPED "queue.dropped" {
        Counter(PerNodeHour) Count DroppedMessages Lower [Rate] [] None
        Symptom(Unlisted "Dropped gossip" "dropped gossip message"
            "a node's handoff queue was full")
        "dropped messages" "messages dropped because the handoff queue was full" }
    queue_replaced: QUEUE_REPLACED "queue.replaced" {
        Counter(PerNodeHour) Count DroppedMessages Lower [] [] None Diagnostic
        "replaced broadcasts"
        "broadcasts silently replaced because of an ID collision bug in memberlist's queue" }
    packets_sent: PACKETS_SENT "packets.sent" {
        Counter(PerNodeHour) Count Network Lower [] [] None Diagnostic
        "packets sent" "UDP packets sent" }
    packets_lost: PACKETS_LOST "packets.lost" {
        Counter(PerNodeHour) Count Network Lower [] [] None Diagnostic
        "lost packets" "UDP packets dropped by packet loss, corruption or a full link queue" }
    packets_blocked: PACKETS_BLOCKED "packets.blocked" {
        Counter(PerNodeHour) Count Network Lower [] [] None Diagnostic
        "blocked packets" "UDP packets dropped by a partition or a block" }
    packets_unheard: PACKETS_UNHEARD "packets.unheard" {
        Counter(PerNodeHour) Count Network Lower [] [] None Diagnostic
        "packets without a listener"
        "UDP packets sent to an address where no process was listening" }
    bytes_sent: BYTES_SENT "bytes.sent" {
        Counter(PerNodeHour) Bytes Network Lower [] [] None Diagnostic
        "UDP bytes sent" "UDP payload bytes sent" }
    stream_bytes_sent: STREAM_BYTES_SENT "stream.bytes.sent" {
        Counter(PerNodeHour) Bytes Network Lower [] [] None Diagnostic
        "TCP bytes sent" "TCP payload bytes sent" }
    streams_failed: STREAMS_FAILED "streams.failed" {
        Counter(PerNodeHour) Count Network Lower [] [] None Diagnostic
        "failed push/pull syncs" "push/pull syncs and joins that failed" }
    msg_alive: MEMBERLIST_MSG_ALIVE "memberlist.msg.alive" {
        Counter(PerNodeHour) Count Activity Lower [] [] None Diagnostic
        "alive messages" "alive messages that changed the receiver's view" }
    msg_suspect: MEMBERLIST_MSG_SUSPECT "memberlist.msg.suspect" {
        Counter(PerNodeHour) Count Activity Lower [] [] None Diagnostic
        "suspect messages" "suspect messages that changed the receiver's view" }
    msg_dead: MEMBERLIST_MSG_DEAD "memberlist.msg.dead" {
        Counter(PerNodeHour) Count Activity Lower [] [] None Diagnostic
        "dead messages" "dead messages that changed the receiver's view" }
    tcp_connect: MEMBERLIST_TCP_CONNECT "memberlist.tcp.connect" {
        Counter(PerNodeHour) Count Network Lower [] [] None Diagnostic
        "opened TCP connections" "TCP connections opened for push/pull syncs" }
    tcp_accept: MEMBERLIST_TCP_ACCEPT "memberlist.tcp.accept" {
        Counter(PerNodeHour) Count Network Lower [] [] None Diagnostic
        "accepted TCP connections" "TCP connections accepted" }
    degraded_probe: MEMBERLIST_DEGRADED_PROBE "memberlist.degraded.probe" {
        Counter(PerNodeHour) Count Probes Lower [] [] None Diagnostic
        "degraded probes" "probes started with a health score above 0" }
    degraded_timeout: MEMBERLIST_DEGRADED_TIMEOUT "memberlist.degraded.timeout" {
        Counter(PerNodeHour) Count Suspicions Lower [] [] None Diagnostic
        "unconfirmed suspicion timeouts"
        "suspicion timers that expired without enough confirmations" }
}

counters! {
    /// The counters of joins.
    JoinCounts;

    [Joins]
    failed: JOINS_FAILED "joins.failed" {
        Counter(PerNodeHour) Count Joins Lower [] [] None Diagnostic
        "failed join attempts" "attempts of `retry_join` that reached no node" }
    abandoned: JOINS_ABANDONED "joins.abandoned" { Counter(Total) Count Joins Lower [Count] [] None
        Symptom(Unlisted "Failed joins" "abandoned join" "an agent gave up")
        "abandoned joins" "processes that exited because `retry_join` used up its attempts" }
    refused: MERGES_REFUSED "merges.refused" { Counter(Total) Count Joins Lower [Count] [] None
        Symptom(Unlisted "Refused merges" "refused merge" "foreign datacenter or duplicate node ID")
        "refused merges" "member lists refused for a foreign datacenter or a duplicate node ID" }
}

metrics! {
    /// The metrics of `wavetank serve`.
    REAL_AGENTS;

    [RealAgents]
    REAL_REFUTATION "real.refutation" { Trend Nanoseconds RealAgents Lower [Median] [] None
        Symptom(Unlisted "Agent refutation" "unrefuted suspicion" "never refuted")
        "real agent refutation time"
        "time from the first suspicion of a real agent until a node accepts its refutation" }
    REAL_SUSPICIONS "real.suspicions" {
        Counter(PerNodeHour) Count RealAgents Lower [] [] Some(RealAgent) Diagnostic
        "real agent suspicions" "times that a real agent was suspected" }
    REAL_DEATHS "real.deaths" { Counter(Total) Count RealAgents Lower [Count] [] Some(RealAgent)
        Problem(Unlisted "Agent declared dead" "real agent failure"
            "a real agent was declared dead")
        "real agent failures" "times that a real agent was declared dead" }
    REAL_BANDWIDTH_SENT "real.bandwidth.sent" {
        Gauge BytesPerSecond RealAgents Lower [] [] None Diagnostic
        "real agent send rate" "payload bytes sent per real agent per second" }
    REAL_BANDWIDTH_RECEIVED "real.bandwidth.received" {
        Gauge BytesPerSecond RealAgents Lower [] [] None Diagnostic
        "real agent receive rate" "payload bytes received per real agent per second" }
    REAL_LAG "real.lag" { Gauge Nanoseconds RealAgents Lower [Max] [] None
        Symptom(Unlisted "Simulation lag" "the simulation fell behind the clock"
            "times may be inflated")
        "simulation lag" "how far the simulation was behind the clock" }
}
