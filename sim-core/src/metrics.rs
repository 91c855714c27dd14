//! The catalogue of metrics: names, kinds, units, meanings. `docs/metrics.md` gives the exact
//! definitions.
//!
//! The folder of each kind of delegate has the metrics of that delegate.

use std::sync::LazyLock;

use crate::{
    cluster::{
        app::{self, AppCounts},
        serf::{self, SerfCounts},
    },
    metric_table::metrics,
    observe::{Counts, results::DISSEMINATION},
    outcome::Metric,
};

/// All metrics in the order of reports: by kind, and of each kind those of memberlist first.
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
    ];
    let mut all = lists.concat();
    all.sort_by_key(|metric| metric.kind);
    all
});

const DETECTION: &[Metric] = metrics! {
    Trend "detection.suspect" Nanoseconds "crash until the first suspicion at any node"
    Trend "detection.first" Nanoseconds "crash until the first dead record at any node"
    Trend "detection.all" Nanoseconds "crash until all live, reachable members hold it dead"
};

/// The other trends and gauges of memberlist.
const MEMBERLIST: &[Metric] = metrics! {
    Trend "convergence" Nanoseconds "last change until all running nodes hold the same view"
    Trend "heal" Nanoseconds
        "end of a partition until all members that it separated hold each other alive"
    Trend "refutation.time" Nanoseconds
        "own suspicion heard until the refutation is known to all live, reachable members"
    Trend "leave.time" Nanoseconds "leave called until it returned"
    Gauge "bandwidth.node" BytesPerSecond "payload bytes sent per node and second, all kinds"
    Gauge "bandwidth.node.probe" BytesPerSecond "of these, pings, acks, indirect pings and nacks"
    Gauge "bandwidth.node.gossip" BytesPerSecond "of these, gossip packets"
    Gauge "bandwidth.node.pushpull" BytesPerSecond "of these, push/pull streams"
    Gauge "bandwidth.node.stream_ping" BytesPerSecond "of these, stream pings and their acks"
    Gauge "bandwidth.zone" BytesPerSecond "payload bytes sent to other zones, per node and second"
    Gauge "packets.node" PacketsPerSecond "datagrams sent per node and second"
    Gauge "health.score" Count "health score, mean over time, per node"
    Gauge "queue.depth" Count "queued broadcasts, mean over time, per node"
    Gauge "queue.depth.max" Count "greatest number of queued broadcasts, per node"
};

/// The metric with a name.
pub fn metric(name: &str) -> Option<&'static Metric> {
    METRICS.iter().find(|m| m.name == name)
}

/// Counters that are also given as a share: the counter, and those whose sum is the whole.
const SHARES: [(&str, &[&str]); 3] = [
    ("silences.late", &["silences"]),
    ("notifications.duplicates", &["notifications"]),
    ("notifications.missed", &["notifications", "notifications.missed"]),
];

/// The counters whose sum a counter is a share of; `None` if it is not given as a share.
pub fn parts_of_whole(metric: &Metric) -> Option<&'static [&'static str]> {
    SHARES.iter().find(|(part, _)| *part == metric.name).map(|(_, whole)| *whole)
}

/// What to write in the place of an unknown name; none: no name is similar.
pub fn suggestion(name: &str) -> Option<String> {
    let names: Vec<&str> = METRICS.iter().map(|m| m.name).collect();
    crate::threshold::nearest(name, &names).map(|near| format!("did you mean `{near}`?"))
}
