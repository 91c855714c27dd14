//! Values derived from Serf's settings (serf 3.6, 3.8, 3.10, 5.3, 6).

use serde_json::json;
use wavetank::{
    applications::Config,
    protocol::{
        formulas::retransmit_limit,
        serf,
        time::{Nanos, SECOND},
    },
    sim_core::outcome::Unit,
};

use super::{Row, count_row, duration_row, measure_row, row};

/// How long an interrupted agent waits for its leave to finish.
const INTERRUPT_TIMEOUT: Nanos = 3 * SECOND;

pub fn rows(config: &Config, serf: &serf::Config, n: u32) -> Vec<Row> {
    let mut rows = vec![duration_row(
        "query_timeout_ns",
        "default query timeout",
        config.gossip_interval * u64::from(retransmit_limit(serf.query_timeout_mult, n)),
        "interval x mult x ceil(log10(N+1))",
    )];
    rows.extend(leave(config, serf, n));
    rows.extend(reaping(serf, n));
    let (limit, formula) = match serf.min_queue_depth {
        0 => (serf.max_queue_depth, "max_queue_depth"),
        least => (least.max(n.saturating_mul(2)), "max(2 x N, min_queue_depth)"),
    };
    rows.push(count_row("queue_limit", "max queue depth", limit, formula));
    let bytes = |key, label: &str, limit: u32, what: &str| {
        row(key, label, format!("{limit} B"), json!(limit), what)
    };
    rows.extend([
        bytes(
            "user_event_bytes",
            "max user event size",
            serf.user_event_size_limit,
            "encoded, with about 30 B framing",
        ),
        bytes("query_bytes", "max query size", serf.query_size_limit, "encoded"),
        bytes("response_bytes", "max response size", serf.query_response_size_limit, "encoded"),
    ]);
    rows
}

/// Returns rows for the typical and maximum duration of a graceful leave.
fn leave(config: &Config, serf: &serf::Config, n: u32) -> Vec<Row> {
    // A single node has no broadcasts to wait for.
    let waits = if n > 1 { broadcast_waits(config, serf.broadcast_timeout, n) } else { 0 };
    let expected = waits + serf.leave_propagate_delay;
    let most = 2 * serf.broadcast_timeout + serf.leave_propagate_delay;
    let mut rows = vec![
        duration_row(
            "leave_ns",
            "typical leave duration",
            expected,
            "2 broadcasts + propagate delay",
        ),
        duration_row("leave_longest_ns", "  max", most, "2 x broadcast_timeout + delay"),
    ];
    // Shown only for the Serf agent; other products have their own limits, such as Nomad's 5s. The
    // `dead_config` quirk identifies the agent, because it is off for products that use Serf as a
    // library.
    if config.quirks.dead_config {
        let remark = if expected > INTERRUPT_TIMEOUT {
            "too short to finish leaving"
        } else {
            "long enough to leave"
        };
        rows.push(duration_row(
            "interrupt_ns",
            "  grace period on interrupt",
            INTERRUPT_TIMEOUT,
            remark,
        ));
    }
    rows
}

/// Returns how long a leave typically waits for its two consecutive broadcasts. Pings and acks also
/// carry the broadcasts, and the first gossip tick occurs after half an interval on average.
fn broadcast_waits(config: &Config, timeout: Nanos, n: u32) -> Nanos {
    let interval = config.gossip_interval;
    if interval == 0 || config.gossip_nodes == 0 {
        return 2 * timeout;
    }
    let copies = f64::from(retransmit_limit(config.retransmit_mult, n));
    let targets = f64::from(config.gossip_nodes.min(n - 1));
    let probe_packets = match config.probe_interval {
        0 => 0.0,
        probe_interval => 2.0 * interval as f64 / probe_interval as f64,
    };
    let ticks = (copies / (targets + probe_packets)).ceil().max(1.0) as u64;
    (ticks * interval - interval / 2).min(timeout) + (ticks * interval).min(timeout)
}

/// Returns rows for how long failed and left members are kept and how often reconnects are
/// attempted.
fn reaping(serf: &serf::Config, n: u32) -> Vec<Row> {
    let others = n.saturating_sub(1).max(1);
    let probability = 1.0 / f64::from(others);
    vec![
        duration_row(
            "forget_failed_ns",
            "failed member retention",
            serf.reconnect_timeout,
            "reconnect_timeout",
        ),
        duration_row(
            "forget_left_ns",
            "left member retention",
            serf.tombstone_timeout,
            "tombstone_timeout",
        ),
        duration_row("reap_interval_ns", "  checked every", serf.reap_interval, "reap_interval"),
        duration_row(
            "reconnect_ns",
            "reconnect attempt every",
            serf.reconnect_interval,
            "cluster-wide, on average",
        ),
        measure_row(
            "reconnect_chance",
            "  probability per node",
            probability,
            Unit::Share,
            "failed / alive, with one failed",
        ),
    ]
}
