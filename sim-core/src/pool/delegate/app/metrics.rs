//! Metrics of the applications other than Serf.

use crate::{
    expectation::{Family, families},
    metric_table::{counters, metrics, spread_times},
    outcome::Metric,
};

/// Dissemination times of broadcasts, silences, ring changes and container endpoints.
pub const SPREAD_TIMES: [[Metric; 5]; 4] = [
    spread_times!("broadcast", "a broadcast"),
    spread_times!("silences", "a silence"),
    spread_times!("ring", "a ring change"),
    spread_times!("endpoints", "a new container's endpoint"),
];

/// The remaining application trends and gauges, in report order.
pub const METRICS: &[Metric] = metrics! {
    Trend "direct.t100" Nanoseconds "time until a direct message reaches its recipient"
    Trend "endpoints.sync.time" Nanoseconds
        "time from a node joining a network until its DNS returns a container that was already there"
    Trend "endpoints.stale.time" Nanoseconds
        "time from a container stopping or becoming unreachable until no node's DNS returns it"
    Trend "endpoints.lost.time" Nanoseconds
        "time that a running container is missing from DNS on a node that had it before"
    Trend "notifications.time" Nanoseconds
        "time from an alert group firing until its first notification is sent"
    Trend "notifications.duplicates.after" Nanoseconds
        "time between a notification and its first duplicate"
    Gauge "queue.broadcast.depth" Count
        "application broadcast queue length per node, averaged over time"
    Gauge "queue.broadcast.depth.max" Count "peak application broadcast queue length per node"
};

/// The applications' families of expectations.
pub const FAMILIES: &[Family] = families! {
    "broadcasts" "broadcast deliveries" "`broadcast`" "broadcast.t"
        "broadcast.missed" ["broadcast.pushpull"]
    "direct" "direct messages" "`send`" "direct.t" "direct.missed" []
    "silences" "silence deliveries" "`silence`" "silences.t" "silences.missed" ["silences.late"]
    "notifications" "notifications" "`alert`" "notifications.time"
        "notifications.missed" ["notifications.duplicates"]
    "ring" "ring change deliveries" "`ring-change` or `forget`" "ring.t" "ring.missed" []
    "endpoints" "container deliveries" "`start-container`" "endpoints.t"
        "endpoints.missed" ["endpoints.lost"]
};

counters! {
    /// The counters of a run with applications.
    AppCounts;
    broadcast_missed: "broadcast.missed" Count
        "times that a running, reachable node never received a broadcast"
    broadcast_pushpull: "broadcast.pushpull" Count
        "times that a node first received a broadcast through push/pull sync"
    direct_missed: "direct.missed" Count
        "direct messages that never reached a running, reachable recipient"
    messages_dropped: "messages.dropped" Count
        "application messages dropped because a queue was full"
    messages_pruned: "messages.pruned" Count
        "application broadcasts pruned because the queue exceeded its limit"
    messages_unsent: "messages.unsent" Count
        "direct application messages whose TCP connection failed"
    silences: "silences" Count "silences created"
    silences_late: "silences.late" Count
        "silences that reached some peer after they were due, or never"
    silences_missed: "silences.missed" Count
        "times that a running, reachable peer never received a silence"
    notifications: "notifications" Count "notifications sent, excluding duplicates"
    notifications_duplicates: "notifications.duplicates" Count "notifications sent more than once"
    notifications_missed: "notifications.missed" Count
        "alert groups for which no notification was sent"
    notifications_silenced: "notifications.silenced" Count
        "notifications sent for silenced alerts by a peer that lacked the silence"
    ring_missed: "ring.missed" Count
        "times that a running, reachable node never received a ring change"
    ring_unhealthy: "ring.unhealthy" Count
        "times that a node considered a running ring instance unhealthy"
    ring_gone: "ring.gone" Count
        "stopped instances still in at least one node's ring at the end of the run"
    ring_quorum_lost: "ring.quorum_lost" Count
        "periods in which a node's ring had too few healthy instances for some writes"
    ring_dropped: "ring.dropped" Count
        "gossip packets dropped because all of a node's writers were busy"
    endpoints_missed: "endpoints.missed" Count
        "times that a running, reachable node never learned of a container on its network"
    endpoints_stale: "endpoints.stale" Count
        "times that a node's DNS returned a stopped or unreachable container"
    endpoints_lost: "endpoints.lost" Count
        "times that a node's DNS stopped returning a running container"
    bulk_sync_bytes: "bulk_sync.bytes" Bytes "bytes sent in NetworkDB bulk syncs"
}
