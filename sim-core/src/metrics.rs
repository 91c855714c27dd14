//! The metric catalog: names, kinds, units and help texts. `docs/metrics.md` has the exact
//! definitions.
//!
//! Serf and the other applications declare their metrics in their own modules.

use std::sync::LazyLock;

use crate::{
    consul::{self, AgentCounts},
    expectation::{Family, families},
    metric_table::{counters, metrics},
    observe::{Counts, results::DISSEMINATION},
    outcome::Metric,
    pool::{
        app::{self, AppCounts},
        serf::{self, SerfCounts},
    },
};

/// All metrics in report order: sorted by kind, with memberlist's first within each kind.
pub static METRICS: LazyLock<Vec<Metric>> = LazyLock::new(|| {
    let lists = [
        DETECTION,
        &DISSEMINATION,
        MEMBERLIST,
        Counts::METRICS,
        &serf::EVENT_TIMES,
        &serf::QUERY_TIMES,
        serf::METRICS,
        SerfCounts::METRICS,
        app::SPREAD_TIMES.as_flattened(),
        app::METRICS,
        AppCounts::METRICS,
        consul::METRICS,
        AgentCounts::METRICS,
        consul::APPLICATION_METRICS,
        consul::DnsCounts::METRICS,
        consul::LockCounts::METRICS,
        JoinCounts::METRICS,
        REAL_AGENTS,
    ];
    let mut all = lists.concat();
    all.sort_by_key(|metric| metric.kind);
    all
});

/// All families of expectations, in report order.
pub static FAMILIES: LazyLock<Vec<Family>> = LazyLock::new(|| {
    let memberlist: &[Family] = families! {
        "detections" "crash detections" "`crash`" "detection." "missed" []
        "updates" "update deliveries" "`update`, `join`, `restart` or `leave`"
            "dissemination." "missed" []
    };
    [memberlist, serf::FAMILIES, app::FAMILIES, consul::FAMILIES].concat()
});

/// A situation without which some counters cannot increase, so that their zeros are not data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Precondition {
    /// The name in [`crate::outcome::Outcome::preconditions`].
    pub name: &'static str,
    /// The "no data" message for runs in which the situation never occurred.
    pub unmet: &'static str,
    /// The counters that require it.
    pub metrics: &'static [&'static str],
}

/// The preconditions of counters whose zeros are data even without any expectation.
pub const PRECONDITIONS: &[Precondition] = &[
    Precondition {
        name: "leave",
        unmet: "no node left the cluster; add a `leave`",
        metrics: &["left_as_failed"],
    },
    Precondition {
        name: "leave intent",
        unmet: "no node left the cluster; add a `leave` or `force-leave`",
        metrics: &["stuck_leaving"],
    },
    Precondition {
        name: "stop",
        unmet: "no node stopped, or none is left; add a `crash` or `leave` of some nodes",
        metrics: &["ring.gone"],
    },
    Precondition {
        name: "separate clusters",
        unmet: "there is only one cluster; give the groups different `service` labels",
        metrics: &["foreign_members"],
    },
    Precondition {
        name: "key operation",
        unmet: "no key operation ran; add a `rotate-key`",
        metrics: &["keys.failed"],
    },
    Precondition {
        name: "silenced alert",
        unmet: "no silenced alert was due; add an `alert` with `silenced: true` or run longer",
        metrics: &["notifications.silenced"],
    },
    Precondition {
        name: "container",
        unmet: "no container ran; add a `start-container`",
        metrics: &["endpoints.stale"],
    },
    Precondition {
        name: "real agent",
        unmet: "no real agent joined a `wavetank serve` run",
        metrics: &["real.suspicions", "real.deaths"],
    },
    Precondition {
        name: "lock",
        unmet: "no lock was acquired; add `locks` with `nodes`, or a `contend`",
        metrics: &["locks.lost", "locks.overlaps", "locks.missed"],
    },
];

const DETECTION: &[Metric] = metrics! {
    Trend "detection.suspect" Nanoseconds "time from a crash until the first node suspects it"
    Trend "detection.first" Nanoseconds "time from a crash until the first node marks it dead"
    Trend "detection.all" Nanoseconds "time from a crash until all reachable nodes mark it dead"
};

/// The other trends and gauges of memberlist.
const MEMBERLIST: &[Metric] = metrics! {
    Trend "convergence" Nanoseconds
        "longest time from a change until all member lists are correct and stay correct"
    Trend "heal" Nanoseconds
        "time from the end of a partition until both sides see each other as alive"
    Trend "refutation.time" Nanoseconds
        "time from a node learning that it is suspected until its refutation reaches all nodes"
    Trend "leave.time" Nanoseconds "duration of the call to leave the cluster"
    Gauge "bandwidth.node" BytesPerSecond "payload bytes sent per node per second"
    Gauge "bandwidth.node.probe" BytesPerSecond
        "bandwidth used by pings, acks, indirect pings and nacks"
    Gauge "bandwidth.node.gossip" BytesPerSecond "bandwidth used by gossip"
    Gauge "bandwidth.node.pushpull" BytesPerSecond "bandwidth used by push/pull syncs"
    Gauge "bandwidth.node.stream_ping" BytesPerSecond "bandwidth used by TCP fallback pings"
    Gauge "bandwidth.zone" BytesPerSecond "payload bytes sent to other zones per node per second"
    Gauge "packets.node" PacketsPerSecond "UDP packets sent per node per second"
    Gauge "health.score" Count "Lifeguard health score per node, averaged over time (0 is healthy)"
    Gauge "queue.depth" Count "broadcast queue length per node, averaged over time"
    Gauge "queue.depth.max" Count "peak broadcast queue length per node"
};

/// The metrics of `wavetank serve`.
const REAL_AGENTS: &[Metric] = metrics! {
    Trend "real.refutation" Nanoseconds
        "time from the first suspicion of a real agent until a node accepts its refutation"
    Counter "real.suspicions" Count "times that a real agent was suspected"
    Counter "real.deaths" Count "times that a real agent was declared dead"
    Gauge "real.bandwidth.sent" BytesPerSecond "payload bytes sent per real agent per second"
    Gauge "real.bandwidth.received" BytesPerSecond "payload bytes received per real agent per second"
    Gauge "real.lag" Nanoseconds "how far the simulation was behind the clock"
};

counters! {
    /// The counters of joins.
    JoinCounts;
    failed: "joins.failed" Count "attempts of `retry_join` that reached no node"
    abandoned: "joins.abandoned" Count "processes that exited because `retry_join` used up its attempts"
    refused: "merges.refused" Count "member lists refused for a foreign datacenter or a duplicate node ID"
}

/// Looks up a metric by name.
pub fn metric(name: &str) -> Option<&'static Metric> {
    METRICS.iter().find(|m| m.name == name)
}

/// Counters that support the `share` aggregation, each with the counters that sum to its
/// denominator.
const SHARES: [(&str, &[&str]); 6] = [
    ("dns.failed", &["dns.queries", "dns.failed"]),
    ("dns.hanging", &["dns.queries", "dns.failed"]),
    ("writes.failed", &["writes", "writes.failed"]),
    ("silences.late", &["silences"]),
    ("notifications.duplicates", &["notifications"]),
    ("notifications.missed", &["notifications", "notifications.missed"]),
];

/// Returns the counters that sum to the denominator of a metric's `share`, or `None` if the metric
/// has no `share` aggregation.
pub fn parts_of_whole(metric: &Metric) -> Option<&'static [&'static str]> {
    SHARES.iter().find(|(part, _)| *part == metric.name).map(|(_, whole)| *whole)
}

/// Returns a "did you mean" hint for an unknown metric name, or `None` if no name is similar.
pub fn suggestion(name: &str) -> Option<String> {
    let names: Vec<&str> = METRICS.iter().map(|m| m.name).collect();
    crate::threshold::nearest(name, &names).map(|near| format!("did you mean `{near}`?"))
}
