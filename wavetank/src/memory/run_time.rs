//! Estimates a run's wall-clock time from its plan, without simulating it.
//!
//! The cost has two parts: periodic tasks and gossip. Gossip is limited both by the number of
//! broadcasts and by packet capacity.

use std::time::Duration;

use wavetank_applications::{Config, app::Kind};
use wavetank_protocol::{
    Nanos,
    formulas::{push_pull_scale, retransmit_limit},
    time::SECOND,
};
use wavetank_sim_core::plan::{Action, Entry, Plan, Start};

use super::{
    affected_pairs, causes_suspicions, first_times,
    in_flight::{path_shares, per_second},
    max_selected, occurrences,
};

/// Nanoseconds to create a node and to collect its metrics.
const PER_NODE: f64 = 25_000.0;
/// Nanoseconds per probe between idle nodes, if all nodes fit in the CPU cache.
const PER_PROBE: f64 = 150.0;
/// Extra nanoseconds per probe for each power of ten above 100 nodes, because of cache misses.
const PER_PROBE_AND_DECADE: f64 = 40.0;
/// Nanoseconds per indirect probe, including the TCP fallback ping.
const PER_INDIRECT_PROBE: f64 = 10_000.0;
/// Nanoseconds per push/pull sync between nodes whose views agree.
const PER_PUSH_PULL: f64 = 1800.0;
/// Cost of a Serf agent's probes and syncs, relative to memberlist's.
const SERF_PERIODIC: f64 = 2.0;
/// Cost of a Serf agent's gossip, relative to memberlist's.
const SERF_GOSSIP: f64 = 1.3;
/// Nanoseconds per gossiped message, from the sender's queue to the receiver's.
const PER_MESSAGE: f64 = 180.0;
/// Nanoseconds per ring heartbeat and receiver, including retransmissions.
const PER_HEARTBEAT: f64 = 1800.0;
/// Bytes of packet capacity per message, derived from measured run times. Real messages are longer.
const BYTES_PER_MESSAGE: f64 = 33.0;
/// How long a restarted node gossips about the members that it has learned about.
const GOSSIP_DURATION: Nanos = 25 * SECOND;

/// Estimates the wall-clock time of one run on one core.
///
/// The estimate is within a factor of two for the runs in `docs/scale.md`, given a release build
/// and similar hardware. It omits the workloads that [`unmodeled`](super::unmodeled()) reports.
pub fn estimate_time(plan: &Plan) -> Duration {
    // Use the cluster's gossip settings for all groups.
    let lan = Config::lan();
    let config = plan.cluster.configs.first().unwrap_or(&lan);
    let slots = plan.cluster.slots();
    let (nodes, copies) =
        (f64::from(slots), f64::from(retransmit_limit(config.retransmit_mult, slots)));
    let seconds = |span: Nanos| span as f64 / SECOND as f64;
    let packets = f64::from(config.gossip_nodes) * per_second(config.gossip_interval);
    let rate = packets * f64::from(config.udp_buffer_size) / BYTES_PER_MESSAGE;
    // Messages sent for `broadcasts` within `duration`, limited by the senders' capacity.
    let sent_by = |senders: f64, broadcasts: f64, duration: Nanos| {
        let wanted = broadcasts * copies;
        let possible = senders * rate * seconds(duration.min(plan.duration));
        if wanted > 0.0 { wanted * possible / (wanted + possible) } else { 0.0 }
    };
    let sent = |broadcasts: f64, duration: Nanos| sent_by(nodes, broadcasts, duration);
    // Suspicions because of lost and late packets, and their refutations.
    let paths = path_shares(plan);
    let indirect: f64 = paths.iter().map(|path| path.indirect_probes(config, nodes)).sum();
    let mut messages: f64 = paths
        .iter()
        .map(|path| sent(3.0 * nodes * path.failed_probes(config, nodes), path.duration))
        .sum();
    for entry in &plan.timeline {
        let times = occurrences(plan, entry).saturating_mul(batches(plan, entry));
        let pairs = affected_pairs(plan, entry) as f64 * times as f64;
        if entry.action.restart().is_some() {
            // A restarted node rebroadcasts every member that it learns about.
            messages += sent_by(pairs / nodes, 2.0 * pairs, GOSSIP_DURATION);
            continue;
        }
        // Broadcasts per (observer, member) pair. A failure causes suspect messages, confirmations
        // and a dead message. A partition also causes refutations when it heals.
        let broadcasts = match &entry.action {
            Action::Partition { .. } if entry.duration.is_some() => 7.0,
            // Crashed nodes do not gossip.
            Action::Crash { who, .. } => 3.0 * (1.0 - f64::from(max_selected(who, slots)) / nodes),
            action if causes_suspicions(action) => 3.0,
            _ => 1.0,
        };
        // Nodes keep sending full packets until their queues are empty or the run ends.
        let (start, _) = first_times(plan, entry);
        messages += sent(broadcasts * pairs, plan.duration.saturating_sub(start));
    }
    if !matches!(plan.cluster.start, Start::Converged { .. }) {
        messages += sent(nodes * nodes, plan.duration);
    }
    let gossip = messages * PER_MESSAGE * if config.serf.is_some() { SERF_GOSSIP } else { 1.0 };
    let periodic = plan.cluster.groups.iter().map(|group| {
        let config = &plan.cluster.configs[usize::from(group.config)];
        f64::from(group.nodes) * seconds(plan.duration) * periodic_nanos(config, slots)
    });
    Duration::from_nanos(
        (nodes * PER_NODE + periodic.sum::<f64>() + indirect * PER_INDIRECT_PROBE + gossip) as u64,
    )
}

/// Estimates the nanoseconds that one node's probes, push/pull syncs and heartbeats take per
/// simulated second.
fn periodic_nanos(config: &Config, slots: u32) -> f64 {
    let decades = f64::from(slots.max(100).ilog10() - 2);
    let probes = per_second(config.probe_interval) * (PER_PROBE + decades * PER_PROBE_AND_DECADE);
    let syncs = per_second(config.push_pull_interval.saturating_mul(push_pull_scale(slots)));
    let serf = if config.serf.is_some() { SERF_PERIODIC } else { 1.0 };
    let ring = config.app.filter(|app| app.kind == Kind::Ring);
    let heartbeats = f64::from(slots) * ring.map_or(0.0, |app| per_second(app.heartbeat_period));
    (probes + syncs * PER_PUSH_PULL) * serf + heartbeats * PER_HEARTBEAT
}

/// Returns the number of batches in a rolling restart, or 1 for any other action.
fn batches(plan: &Plan, entry: &Entry) -> u64 {
    let Action::RollingRestart { who, parallel, every, .. } = &entry.action else { return 1 };
    let all = max_selected(who, plan.cluster.slots()).div_ceil((*parallel).max(1));
    let (start, _) = first_times(plan, entry);
    (plan.duration.saturating_sub(start) / (*every).max(1) + 1).min(all.into())
}

#[cfg(test)]
mod tests {
    use crate::Scenario;

    /// The expected times are in seconds, measured for one run at a time on one CPU.
    #[test]
    fn estimates_are_within_a_factor_of_two_of_measured_times() {
        let partition = "timeline: [{at: 10s, for: 30s, partition: {groups: [{pick: 30%}, rest]}}]";
        let crash = "timeline: [{at: 10s, crash: {nodes: {pick: 1%}}}]";
        let restart = "timeline: [{at: {from: 10s, to: 20s}, restart: {nodes: all}}]";
        let rolling =
            "timeline: [{at: 5s, rolling-restart: {nodes: all, parallel: 50, every: 2s}}]";
        let loss = "timeline: [{at: 5s, for: 30s, loss: {probability: 30%}}]";
        for (nodes, rest, took) in [
            (250, partition, 0.30),
            (1000, partition, 3.2),
            (2000, partition, 9.3),
            (1000, "network: {latency: 500us, loss: 25%}", 4.7),
            (1000, loss, 4.2),
            // No ack arrives before the next probe.
            (500, "network: {latency: 600ms}", 4.1),
            (1000, restart, 1.4),
            (1000, rolling, 1.0),
            (10_000, crash, 7.5),
            (10_000, "", 0.20),
        ] {
            let text = format!(
                "version: 1\nname: x\nduration: 60s\ncluster: {{nodes: {nodes}}}\n{rest}\n"
            );
            let plan = Scenario::parse(&text).expect("a scenario").check().expect("a plan").plan;
            let estimate = super::estimate_time(&plan).as_secs_f64();
            let ratio = estimate / took;
            assert!((0.5..2.0).contains(&ratio), "{nodes} {rest}: {estimate:.2} s, took {took} s");
        }
    }

    #[test]
    fn ring_estimates_include_heartbeats() {
        for (nodes, duration, took) in [(100, "10m", 0.64), (200, "5m", 0.96), (1000, "1m", 12.4)] {
            let text = format!(
                "version: 1\nname: x\nduration: {duration}\ncluster: {{preset: dskit, nodes: {nodes}}}\n"
            );
            let plan = Scenario::parse(&text).expect("a scenario").check().expect("a plan").plan;
            let ratio = super::estimate_time(&plan).as_secs_f64() / took;
            assert!((0.5..2.0).contains(&ratio), "{nodes}: {ratio}");
        }
    }
}
