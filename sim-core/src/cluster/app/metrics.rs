//! The metrics of applications other than Serf.

use crate::{
    metric_table::{counters, metrics, spread_times},
    outcome::Metric,
};

/// How long their messages take to reach the other members.
pub const SPREAD_TIMES: [[Metric; 5]; 4] = [
    spread_times!("broadcast", "broadcast sent", "have it"),
    spread_times!("silences", "silence set", "have it"),
    spread_times!("ring", "instance of a ring changed", "have it"),
    spread_times!("endpoints", "container started", "of its network have it"),
];

/// The other metrics except counters, in the order of reports.
pub const METRICS: &[Metric] = metrics! {
    Trend "direct.t100" Nanoseconds "message sent to one member until it has it"
    Trend "endpoints.stale.time" Nanoseconds
        "container gone or out of reach until no DNS gives it any more"
    Trend "endpoints.lost.time" Nanoseconds
        "container gone from some DNS though it is there, until all who had it have it again"
    Trend "notifications.time" Nanoseconds
        "alerts of a group fire until the first notification of them is sent"
    Trend "notifications.duplicates.after" Nanoseconds
        "notification sent until another peer sends the same"
    Gauge "queue.broadcast.depth" Count
        "queued broadcasts of the application, mean over time, per node"
    Gauge "queue.broadcast.depth.max" Count
        "greatest number of queued broadcasts of the application, per node"
};

counters! {
    /// The counters of a run with applications.
    AppCounts;
    broadcast_missed: "broadcast.missed" Count
        "live, reachable members that never got a broadcast"
    broadcast_pushpull: "broadcast.pushpull" Count
        "broadcasts that a member got by push/pull first"
    direct_missed: "direct.missed" Count
        "messages to one live, reachable member that it never got"
    messages_dropped: "messages.dropped" Count
        "messages of applications dropped because too many waited"
    messages_pruned: "messages.pruned" Count
        "queued broadcasts of applications dropped because there were too many"
    messages_unsent: "messages.unsent" Count
        "messages of applications to a member whose stream failed"
    silences: "silences" Count "silences set"
    silences_late: "silences.late" Count
        "silences that gossip did not bring to all live, reachable members"
    silences_missed: "silences.missed" Count "live, reachable members that never got a silence"
    notifications: "notifications" Count "notifications sent, each counted once"
    notifications_duplicates: "notifications.duplicates" Count
        "notifications that came more than once"
    notifications_missed: "notifications.missed" Count
        "groups of alerts that nobody was notified of"
    notifications_silenced: "notifications.silenced" Count
        "notifications sent although a silence mutes them, which the peer did not know"
    ring_missed: "ring.missed" Count "live, reachable members that never got a change of a ring"
    ring_unhealthy: "ring.unhealthy" Count
        "times that a member held a running instance unhealthy"
    ring_gone: "ring.gone" Count
        "instances that some member's ring has at the end though their processes are gone"
    ring_dropped: "ring.dropped" Count
        "packets of gossip dropped because all writers of a member were busy"
    endpoints_missed: "endpoints.missed" Count
        "live, reachable members of a network that never got a container of it"
    endpoints_stale: "endpoints.stale" Count
        "times that DNS at a node gave a container that was gone or out of reach"
    endpoints_lost: "endpoints.lost" Count
        "times that DNS at a node no longer gave a container that was there"
    bulk_sync_bytes: "bulk_sync.bytes" Bytes "sent in bulk syncs of endpoints"
}
