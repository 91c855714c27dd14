//! The metrics of the applications other than Serf.
//! [`Metric`](super::Metric) describes the columns.

metrics! {
    /// The trends and gauges of the applications.
    APPLICATIONS;

    [Custom]
    BROADCAST_T50 "broadcast.t50" { Trend Nanoseconds Broadcasts Lower [] [BROADCASTS] None Outcome
        "broadcast to 50%" "time until a broadcast reaches 50% of nodes" }
    BROADCAST_T90 "broadcast.t90" {
        Trend Nanoseconds Broadcasts Lower [] [BROADCASTS] None Diagnostic
        "broadcast to 90%" "time until a broadcast reaches 90% of nodes" }
    BROADCAST_T99 "broadcast.t99" {
        Trend Nanoseconds Broadcasts Lower [] [BROADCASTS] None Diagnostic
        "broadcast to 99%" "time until a broadcast reaches 99% of nodes" }
    BROADCAST_T999 "broadcast.t999" {
        Trend Nanoseconds Broadcasts Lower [] [BROADCASTS] None Diagnostic
        "broadcast to 99.9%" "time until a broadcast reaches 99.9% of nodes" }
    BROADCAST_T100 "broadcast.t100" { Trend Nanoseconds Broadcasts Lower [Median] [BROADCASTS] None
        Symptom(Unlisted "Broadcast" "incomplete broadcast" "never reached all nodes")
        "broadcast to all nodes" "time until a broadcast reaches all nodes" }

    [Alertmanager]
    SILENCES_T50 "silences.t50" { Trend Nanoseconds SilenceDelivery Lower [] [SILENCES] None Outcome
        "silence delivery to 50%" "time until a silence reaches 50% of nodes" }
    SILENCES_T90 "silences.t90" {
        Trend Nanoseconds SilenceDelivery Lower [] [SILENCES] None Diagnostic
        "silence delivery to 90%" "time until a silence reaches 90% of nodes" }
    SILENCES_T99 "silences.t99" {
        Trend Nanoseconds SilenceDelivery Lower [] [SILENCES] None Diagnostic
        "silence delivery to 99%" "time until a silence reaches 99% of nodes" }
    SILENCES_T999 "silences.t999" {
        Trend Nanoseconds SilenceDelivery Lower [] [SILENCES] None Diagnostic
        "silence delivery to 99.9%" "time until a silence reaches 99.9% of nodes" }
    SILENCES_T100 "silences.t100" { Trend Nanoseconds SilenceDelivery Lower [Median] [SILENCES] None
        Symptom(Unlisted "Silence" "incomplete silence" "never reached all nodes")
        "silence delivery to all peers" "time until a silence reaches all nodes" }

    [Ring]
    RING_T50 "ring.t50" { Trend Nanoseconds RingUpdates Lower [] [RING] None Outcome
        "ring update to 50%" "time until a ring change reaches 50% of nodes" }
    RING_T90 "ring.t90" { Trend Nanoseconds RingUpdates Lower [] [RING] None Diagnostic
        "ring update to 90%" "time until a ring change reaches 90% of nodes" }
    RING_T99 "ring.t99" { Trend Nanoseconds RingUpdates Lower [] [RING] None Diagnostic
        "ring update to 99%" "time until a ring change reaches 99% of nodes" }
    RING_T999 "ring.t999" { Trend Nanoseconds RingUpdates Lower [] [RING] None Diagnostic
        "ring update to 99.9%" "time until a ring change reaches 99.9% of nodes" }
    RING_T100 "ring.t100" { Trend Nanoseconds RingUpdates Lower [Median] [RING] None
        Symptom(Unlisted "Ring change" "incomplete ring change" "never reached all nodes")
        "ring update to all nodes" "time until a ring change reaches all nodes" }

    [Docker]
    ENDPOINTS_T50 "endpoints.t50" {
        Trend Nanoseconds NewContainers Lower [] [ENDPOINTS] None Outcome
        "DNS update to 50%" "time until a new container's endpoint reaches 50% of nodes" }
    ENDPOINTS_T90 "endpoints.t90" {
        Trend Nanoseconds NewContainers Lower [] [ENDPOINTS] None Diagnostic
        "DNS update to 90%" "time until a new container's endpoint reaches 90% of nodes" }
    ENDPOINTS_T99 "endpoints.t99" {
        Trend Nanoseconds NewContainers Lower [] [ENDPOINTS] None Diagnostic
        "DNS update to 99%" "time until a new container's endpoint reaches 99% of nodes" }
    ENDPOINTS_T999 "endpoints.t999" {
        Trend Nanoseconds NewContainers Lower [] [ENDPOINTS] None Diagnostic
        "DNS update to 99.9%" "time until a new container's endpoint reaches 99.9% of nodes" }
    ENDPOINTS_T100 "endpoints.t100" {
        Trend Nanoseconds NewContainers Lower [Median] [ENDPOINTS] None
        Symptom(Unlisted "New container" "incomplete DNS update" "never reached all nodes")
        "DNS update to all nodes" "time until a new container's endpoint reaches all nodes" }

    [Custom]
    DIRECT_T100 "direct.t100" { Trend Nanoseconds DirectMessages Lower [Median] [DIRECT] None
        Symptom(Unlisted "Direct message" "undelivered message" "never arrived")
        "direct message delivery" "time until a direct message reaches its recipient" }

    [Docker]
    ENDPOINTS_SYNC_TIME "endpoints.sync.time" {
        Trend Nanoseconds NetworkJoins Lower [Median] [] None
        Symptom(Unlisted "Network join" "incomplete container sync" "never arrived")
        "DNS sync time after joining"
        "time from a node joining a network until its DNS returns a container that was already there" }
    ENDPOINTS_STALE_TIME "endpoints.stale.time" {
        Trend Nanoseconds StaleContainers Lower [Median] [] None Outcome
        "DNS removal time"
        "time from a container stopping or becoming unreachable until no node's DNS returns it" }
    ENDPOINTS_LOST_TIME "endpoints.lost.time" {
        Trend Nanoseconds LostContainers Lower [Median] [] None Outcome
        "DNS recovery time"
        "time that a running container is missing from DNS on a node that had it before" }

    [Alertmanager]
    NOTIFICATIONS_TIME "notifications.time" {
        Trend Nanoseconds NotificationTime Lower [Median] [NOTIFICATIONS] None
        Symptom(Unlisted "Notification" "unsent notification" "never went out")
        "notification time" "time from an alert group firing until its first notification is sent" }
    NOTIFICATIONS_DUPLICATES_AFTER "notifications.duplicates.after" {
        Trend Nanoseconds Duplicates Lower [] [] None Diagnostic
        "duplicate delay time" "time between a notification and its first duplicate" }

    [Applications]
    QUEUE_BROADCAST_DEPTH "queue.broadcast.depth" { Gauge Count Queues Lower [] [] None Diagnostic
        "application queue depth"
        "application broadcast queue length per node, averaged over time" }
    QUEUE_BROADCAST_DEPTH_MAX "queue.broadcast.depth.max" {
        Gauge Count Queues Lower [] [] None Diagnostic
        "highest application queue depth" "peak application broadcast queue length per node" }
}

counters! {
    /// The counters of the applications.
    AppCounts;

    [Custom]
    broadcast_missed: BROADCAST_MISSED "broadcast.missed" {
        Counter(PerNodeHour) Count MissedBroadcasts Lower [Rate] [BROADCASTS] None
        Symptom(PerObserver "Missed broadcasts" "missed broadcast"
            "a node did not receive a broadcast in time")
        "missed broadcasts" "times that a running, reachable node never received a broadcast" }
    broadcast_pushpull: BROADCAST_PUSHPULL "broadcast.pushpull" {
        Counter(PerNodeHour) Count Broadcasts Lower [] [BROADCASTS] None Diagnostic
        "broadcasts delivered by push/pull"
        "times that a node first received a broadcast through push/pull sync" }
    direct_missed: DIRECT_MISSED "direct.missed" {
        Counter(Total) Count LostMessages Lower [Count] [DIRECT] None
        Symptom(PerObserver "Lost messages" "lost message"
            "a node did not receive a direct message in time")
        "lost direct messages" "direct messages that never reached a running, reachable recipient" }

    [Applications]
    messages_dropped: MESSAGES_DROPPED "messages.dropped" {
        Counter(PerNodeHour) Count DroppedMessages Lower [Rate] [] None
        Symptom(Unlisted "Dropped messages" "dropped message" "an application queue was full")
        "dropped application messages" "application messages dropped because a queue was full" }
    messages_pruned: MESSAGES_PRUNED "messages.pruned" {
        Counter(PerNodeHour) Count PrunedBroadcasts Lower [Rate] [] None
        Symptom(Unlisted "Dropped broadcasts" "dropped broadcast" "the queue exceeded its limit")
        "pruned broadcasts" "application broadcasts pruned because the queue exceeded its limit" }
    messages_unsent: MESSAGES_UNSENT "messages.unsent" {
        Counter(PerNodeHour) Count DroppedMessages Lower [] [] None Diagnostic
        "unsent direct messages" "direct application messages whose TCP connection failed" }

    [Alertmanager]
    silences: SILENCES "silences" { Counter(PerNodeHour) Count Activity Lower [] [] None Diagnostic
        "silences" "silences created" }
    silences_late: SILENCES_LATE "silences.late" {
        Counter(ShareOf(SILENCES)) Count LateSilences Lower [Share] [SILENCES] None
        Symptom(Unlisted "Late silences" "late silence" "reached a peer late or never")
        "late silences" "silences that reached some peer after they were due, or never" }
    silences_missed: SILENCES_MISSED "silences.missed" {
        Counter(PerNodeHour) Count MissedSilences Lower [Rate] [SILENCES] None
        Symptom(PerObserver "Missed silences" "missed silence"
            "a node did not receive a silence in time")
        "missed silences" "times that a running, reachable peer never received a silence" }
    notifications: NOTIFICATIONS "notifications" {
        Counter(PerNodeHour) Count Activity Lower [] [] None Diagnostic
        "notifications" "notifications sent, excluding duplicates" }
    notifications_duplicates: NOTIFICATIONS_DUPLICATES "notifications.duplicates" {
        Counter(ShareOf(NOTIFICATIONS)) Count Duplicates Lower [Share] [NOTIFICATIONS] None
        Symptom(Unlisted "Duplicates" "duplicate notification" "of notifications were sent twice")
        "duplicate notifications" "notifications sent more than once" }
    notifications_missed: NOTIFICATIONS_MISSED "notifications.missed" {
        Counter(ShareOf(NOTIFICATIONS NOTIFICATIONS_MISSED)) Count MissedNotifications Lower [Share]
        [NOTIFICATIONS] None
        Problem(Unlisted "Lost alerts" "lost alert" "an alert group triggered no notification")
        "missed notifications" "alert groups for which no notification was sent" }
    notifications_silenced: NOTIFICATIONS_SILENCED "notifications.silenced" {
        Counter(Total) Count IgnoredSilences Lower [Count] [] Some(SilencedAlert)
        Problem(Unlisted "Ignored silences" "ignored silence"
            "a notification was sent despite a silence")
        "pages for silenced alerts"
        "notifications sent for silenced alerts by a peer that lacked the silence" }

    [Ring]
    ring_missed: RING_MISSED "ring.missed" {
        Counter(PerNodeHour) Count MissedRingUpdates Lower [Rate] [RING] None
        Symptom(PerObserver "Missed ring changes" "missed ring change"
            "a node did not receive a ring change in time")
        "missed ring updates" "times that a running, reachable node never received a ring change" }
    ring_unhealthy: RING_UNHEALTHY "ring.unhealthy" {
        Counter(PerNodeHour) Count UnhealthyInstances Lower [Rate] [] None
        Symptom(Unlisted "Falsely unhealthy" "falsely unhealthy instance"
            "a node saw a running instance as unhealthy")
        "falsely unhealthy instances"
        "times that a node considered a running ring instance unhealthy" }
    ring_gone: RING_GONE "ring.gone" {
        Counter(Total) Count StaleInstances Lower [Count] [] Some(Stop)
        Symptom(PerIncident "Leftover instances" "leftover ring instance"
            "a stopped instance was still in the ring at the end")
        "stale ring instances"
        "stopped instances still in at least one node's ring at the end of the run" }
    ring_quorum_lost: RING_QUORUM_LOST "ring.quorum_lost" {
        Counter(Total) Count QuorumLoss Lower [Count] [] None
        Symptom(PerIncident "Write quorum lost" "write quorum failure"
            "too few healthy ring instances for some writes")
        "write quorum failures"
        "periods in which a node's ring had too few healthy instances for some writes" }
    ring_dropped: RING_DROPPED "ring.dropped" {
        Counter(PerNodeHour) Count UnhealthyInstances Lower [Rate] [] None
        Symptom(Unlisted "Dropped packets" "dropped ring packet"
            "all of a node's writers were busy")
        "dropped ring packets" "gossip packets dropped because all of a node's writers were busy" }

    [Docker]
    endpoints_missed: ENDPOINTS_MISSED "endpoints.missed" {
        Counter(PerNodeHour) Count MissedContainers Lower [Rate] [ENDPOINTS] None
        Symptom(PerObserver "Missed containers" "missed container"
            "a node did not learn of a container in time")
        "missed DNS updates"
        "times that a running, reachable node never learned of a container on its network" }
    endpoints_stale: ENDPOINTS_STALE "endpoints.stale" {
        Counter(PerNodeHour) Count StaleContainers Lower [Rate] [] Some(Container)
        Symptom(PerObserver "Stale DNS" "stale DNS record" "container gone or unreachable")
        "stale DNS records" "times that a node's DNS returned a stopped or unreachable container" }
    endpoints_lost: ENDPOINTS_LOST "endpoints.lost" {
        Counter(PerNodeHour) Count LostContainers Lower [Rate] [ENDPOINTS] None
        Symptom(PerObserver "Missing from DNS" "missing DNS record" "running container")
        "containers dropped from DNS"
        "times that a node's DNS stopped returning a running container" }
    bulk_sync_bytes: BULK_SYNC_BYTES "bulk_sync.bytes" {
        Counter(PerNodeHour) Bytes Network Lower [] [] None Diagnostic
        "bulk sync bytes" "bytes sent in NetworkDB bulk syncs" }
}

/// The counter and the duration of stale containers, and then those of lost containers.
pub static ENDPOINT_ERRORS: [[&super::Metric; 2]; 2] =
    [[&ENDPOINTS_STALE, &ENDPOINTS_STALE_TIME], [&ENDPOINTS_LOST, &ENDPOINTS_LOST_TIME]];
