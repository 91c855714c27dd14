//! The counters of memberlist, over all nodes.

crate::metric_table::counters! {
    /// The counters of a run.
    Counts;
    false_positives: "false_positives.episodes" Count
        "times that a running, reachable member was declared dead, by however many observers"
    false_positives_records: "false_positives.records" Count
        "records of observers that turned dead about a running, reachable member"
    false_positives_healthy: "false_positives.records.healthy_member" Count
        "records that turned dead about a reachable member that was not frozen, slow, down or of a wrong clock"
    false_positives_unimpaired: "false_positives.records.unimpaired" Count
        "such records at an observer that was not frozen, slow or of a wrong clock either"
    stale_deaths: "stale_deaths.records" Count
        "records that turned dead about a reachable member because of a cut or its own restart"
    suspicions: "suspicions" Count "records that turned suspect"
    refutations: "refutations" Count "incarnations raised to refute an accusation"
    resurrections: "resurrections" Count "dead or left records seen alive again without a restart"
    missed: "missed" Count "live, reachable members that never learned of a change"
    via_pushpull: "via_pushpull" Count "changes of belief that came by state exchange"
    left_as_failed: "left_as_failed" Count "graceful leaves that some node recorded as a failure"
    name_conflicts: "name_conflicts" Count
        "alive messages refused because the name is held at another address"
    probes_sent: "probes.sent" Count "probes begun"
    direct_timeouts: "probes.direct_timeouts" Count "probes whose direct ack did not come in time"
    probes_failed: "probes.failed" Count "probes that ended in a suspicion"
    saved_by_tcp: "probes.saved_by_tcp" Count "probes that only the stream ping saved"
    suspicion_timeouts: "suspicion_timeouts" Count "suspicion timers that declared a member dead"
    queue_dropped: "queue.dropped" Count "messages dropped by a full handoff queue"
    queue_replaced: "queue.replaced" Count "broadcasts silently replaced by the queue's id defect"
    packets_sent: "packets.sent" Count "datagrams sent"
    packets_lost: "packets.lost" Count
        "datagrams lost to link loss, corruption or a full link queue"
    packets_cut: "packets.cut" Count "datagrams stopped by a partition or a block"
    packets_unheard: "packets.unheard" Count "datagrams to a process or host that is not there"
    bytes_sent: "bytes.sent" Bytes "datagram payload sent"
    stream_bytes_sent: "stream.bytes.sent" Bytes "stream payload sent"
    streams_failed: "streams.failed" Count "stream exchanges that failed"
    msg_alive: "memberlist.msg.alive" Count "alive messages that were news to their handler"
    msg_suspect: "memberlist.msg.suspect" Count "suspect messages that were news to their handler"
    msg_dead: "memberlist.msg.dead" Count "dead messages that were news to their handler"
    tcp_connect: "memberlist.tcp.connect" Count "streams opened to exchange state"
    tcp_accept: "memberlist.tcp.accept" Count "streams accepted"
    degraded_probe: "memberlist.degraded.probe" Count "probes begun with a health score above 0"
    degraded_timeout: "memberlist.degraded.timeout" Count
        "suspicions whose timer expired without enough confirmations"
}
