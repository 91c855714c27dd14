//! memberlist's counter metrics, summed over all nodes.

crate::metric_table::counters! {
    /// The counters of a run.
    Counts;
    false_positives: "false_positives.episodes" Count
        "times that a running, reachable node was declared dead, counted once per incident"
    false_positives_records: "false_positives.records" Count
        "false positives, counted once per observing node"
    false_positives_healthy: "false_positives.records.healthy_member" Count
        "false-positive records about a node that was not paused, slow, down or on a drifting clock"
    false_positives_unimpaired: "false_positives.records.unimpaired" Count
        "false-positive records where both the node and the observer were healthy"
    stale_deaths: "stale_deaths.records" Count
        "times that an observer marked a reachable node dead because of an earlier partition or restart"
    partition_deaths: "partition_deaths" Count
        "times that a running node was declared dead across a partition, counted once per incident"
    foreign_members: "foreign_members" Count
        "times that a node appeared in the member lists of a cluster that should be separate"
    suspicions: "suspicions" Count "times that a node marked a member suspect"
    refutations: "refutations" Count
        "times that a node raised its incarnation number to refute a suspect or dead message"
    resurrections: "resurrections" Count
        "times that a dead or left member was marked alive again without a restart"
    missed: "missed" Count
        "times that a running, reachable node never learned of a membership change"
    via_pushpull: "via_pushpull" Count "member state changes learned through push/pull sync"
    left_as_failed: "left_as_failed" Count
        "graceful leaves that at least one node recorded as a failure"
    name_conflicts: "name_conflicts" Count
        "alive messages rejected because the name is in use at another address"
    probes_sent: "probes.sent" Count "probes started"
    direct_timeouts: "probes.direct_timeouts" Count "probes whose direct ping timed out"
    probes_failed: "probes.failed" Count "probes that ended in a suspicion"
    saved_by_tcp: "probes.saved_by_tcp" Count
        "probes that succeeded only through the TCP fallback ping"
    suspicion_timeouts: "suspicion_timeouts" Count
        "suspicion timers that expired and marked a member dead"
    queue_dropped: "queue.dropped" Count "messages dropped because the handoff queue was full"
    queue_replaced: "queue.replaced" Count
        "broadcasts silently replaced because of an ID collision bug in memberlist's queue"
    packets_sent: "packets.sent" Count "UDP packets sent"
    packets_lost: "packets.lost" Count
        "UDP packets dropped by packet loss, corruption or a full link queue"
    packets_cut: "packets.cut" Count "UDP packets dropped by a partition or a block"
    packets_unheard: "packets.unheard" Count
        "UDP packets sent to an address where no process was listening"
    bytes_sent: "bytes.sent" Bytes "UDP payload bytes sent"
    stream_bytes_sent: "stream.bytes.sent" Bytes "TCP payload bytes sent"
    streams_failed: "streams.failed" Count "push/pull syncs and joins that failed"
    msg_alive: "memberlist.msg.alive" Count "alive messages that changed the receiver's view"
    msg_suspect: "memberlist.msg.suspect" Count "suspect messages that changed the receiver's view"
    msg_dead: "memberlist.msg.dead" Count "dead messages that changed the receiver's view"
    tcp_connect: "memberlist.tcp.connect" Count "TCP connections opened for push/pull syncs"
    tcp_accept: "memberlist.tcp.accept" Count "TCP connections accepted"
    degraded_probe: "memberlist.degraded.probe" Count "probes started with a health score above 0"
    degraded_timeout: "memberlist.degraded.timeout" Count
        "suspicion timers that expired without enough confirmations"
}
