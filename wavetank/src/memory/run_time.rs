//! Estimates a run's wall-clock time from its plan, without simulating it.
//!
//! The cost has two parts: idle nodes and gossip. Gossip is limited both by the number of
//! broadcasts and by packet capacity.

use std::time::Duration;

use wavetank_protocol::{Config, Nanos, app::Kind, formulas::retransmit_limit, time::SECOND};
use wavetank_sim_core::plan::{Action, Entry, Plan, Start};

use super::{
    affected_pairs, announced_entries, causes_suspicions, first_times,
    in_flight::{path_shares, per_second},
    max_selected, occurrences,
};

/// Nanoseconds to create a node and to collect its metrics.
const PER_NODE: f64 = 25_000.0;
/// Nanoseconds per simulated second of an idle node, multiplied by log10 of the node count.
const PER_NODE_SECOND: f64 = 55.0;
/// Extra idle cost of a Serf agent, as a fraction of the memberlist cost.
const SERF_SHARE: f64 = 0.5;
/// Nanoseconds per gossiped message, from the sender's queue to the receiver's.
const PER_MESSAGE: f64 = 180.0;
/// Nanoseconds per application message, including the merge into the store.
const PER_APP_MESSAGE: f64 = 300.0;
/// Nanoseconds per ring heartbeat and receiver, including retransmissions.
const PER_HEARTBEAT: f64 = 1800.0;
/// Nanoseconds to measure and report an announced application entry, excluding retransmissions.
const PER_ANNOUNCEMENT: f64 = 26_000.0;
/// Messages per full packet, fitted to measured run times. Real packets hold fewer.
const MESSAGES_PER_PACKET: f64 = 42.0;
/// How long the gossip about one change lasts.
const GOSSIP_DURATION: Nanos = 25 * SECOND;

/// Estimates the wall-clock time of one run on one core.
///
/// The estimate is within a factor of two for the runs in `docs/scale.md`, given a release build
/// and similar hardware.
pub fn estimate_time(plan: &Plan) -> Duration {
    // Use the cluster's settings for all groups.
    let lan = Config::lan();
    let config = plan.cluster.configs.first().unwrap_or(&lan);
    let slots = plan.cluster.slots();
    let (nodes, copies) =
        (f64::from(slots), f64::from(retransmit_limit(config.retransmit_mult, slots)));
    let seconds = |span: Nanos| span as f64 / SECOND as f64;
    let rate =
        f64::from(config.gossip_nodes) * per_second(config.gossip_interval) * MESSAGES_PER_PACKET;
    // Messages sent for `broadcasts` within `duration`, limited by the senders' capacity.
    let sent_by = |senders: f64, broadcasts: f64, duration: Nanos| {
        let wanted = broadcasts * copies;
        let possible = senders * rate * seconds(duration.min(plan.duration));
        if wanted > 0.0 { wanted * possible / (wanted + possible) } else { 0.0 }
    };
    let sent = |broadcasts: f64, duration: Nanos| sent_by(nodes, broadcasts, duration);
    // Suspicions because of lost and late packets, and their refutations.
    let mut messages: f64 = path_shares(plan)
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
        // Broadcasts per (observer, member) pair, and the number of gossip waves. A failure causes
        // suspect messages, confirmations and a dead message. A partition also causes refutations
        // when it heals. The numbers are fitted to the runs in the test below.
        let (broadcasts, waves) = match &entry.action {
            Action::Partition { .. } => (7.0, 2),
            action if causes_suspicions(action) => (3.0, 1),
            _ => (1.0, 1),
        };
        messages += sent(broadcasts * pairs, GOSSIP_DURATION.saturating_mul(waves * times));
    }
    if !matches!(plan.cluster.start, Start::Converged { .. }) {
        messages += sent(nodes * nodes, plan.duration);
    }
    let serf = if config.serf.is_some() { 1.0 + SERF_SHARE } else { 1.0 };
    // Below 100 nodes, the cost per node is constant.
    let powers_of_ten = f64::from(slots.max(100).ilog10());
    let ring = config.app.filter(|app| app.kind == Kind::Ring);
    let heartbeats = nodes * ring.map_or(0.0, |app| per_second(app.heartbeat_period));
    let node_second = PER_NODE_SECOND * powers_of_ten * serf + heartbeats * PER_HEARTBEAT;
    let idle = nodes * (PER_NODE + seconds(plan.duration) * node_second);
    Duration::from_nanos((idle + messages * PER_MESSAGE + announcement_nanos(plan, config)) as u64)
}

/// Returns the number of batches in a rolling restart, or 1 for any other action.
fn batches(plan: &Plan, entry: &Entry) -> u64 {
    let Action::RollingRestart { who, parallel, every, .. } = &entry.action else { return 1 };
    let all = max_selected(who, plan.cluster.slots()).div_ceil((*parallel).max(1));
    let (start, _) = first_times(plan, entry);
    (plan.duration.saturating_sub(start) / (*every).max(1) + 1).min(all.into())
}

/// Estimates the nanoseconds spent on application announcements and their retransmissions.
fn announcement_nanos(plan: &Plan, config: &Config) -> f64 {
    let Some(app) = config.app else { return 0.0 };
    let slots = plan.cluster.slots();
    let (senders, mult) = match app.kind {
        Kind::UserProgram if !app.pass_on => (1, app.broadcast_mult),
        Kind::UserProgram => (slots, app.broadcast_mult),
        Kind::Alertmanager => (slots, config.gossip_nodes),
        Kind::Ring => (slots, config.retransmit_mult),
        // Each round of gossip goes to three members.
        Kind::NetworkDb => (slots, 3 * config.retransmit_mult),
    };
    let copies = f64::from(senders) * f64::from(retransmit_limit(mult, slots));
    announced_entries(plan) as f64 * (PER_ANNOUNCEMENT + copies * PER_APP_MESSAGE)
}

#[cfg(test)]
mod tests {
    use crate::Scenario;

    /// What runs took, in seconds, each by itself on one processor.
    #[test]
    fn within_a_factor_of_two_of_what_runs_took() {
        let cut = "timeline: [{at: 10s, for: 30s, partition: {groups: [{pick: 30%}, rest]}}]";
        let crash = "timeline: [{at: 10s, crash: {nodes: {pick: 1%}}}]";
        let restart = "timeline: [{at: {from: 10s, to: 20s}, restart: {nodes: all}}]";
        let rolling =
            "timeline: [{at: 5s, rolling-restart: {nodes: all, parallel: 50, every: 2s}}]";
        let loss = "timeline: [{at: 5s, for: 30s, loss: {probability: 30%}}]";
        for (nodes, rest, took) in [
            (250, cut, 0.30),
            (1000, cut, 3.2),
            (2000, cut, 9.3),
            (1000, "network: {latency: 500us, loss: 25%}", 4.7),
            (1000, loss, 4.2),
            // No answer comes before the next probe.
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
    fn a_ring_takes_the_time_of_its_heartbeats() {
        for (nodes, duration, took) in [(100, "10m", 0.64), (200, "5m", 0.96), (1000, "1m", 12.4)] {
            let text = format!(
                "version: 1\nname: x\nduration: {duration}\ncluster: {{preset: dskit, nodes: {nodes}}}\n"
            );
            let plan = Scenario::parse(&text).expect("a scenario").check().expect("a plan").plan;
            let ratio = super::estimate_time(&plan).as_secs_f64() / took;
            assert!((0.5..2.0).contains(&ratio), "{nodes}: {ratio}");
        }
    }

    #[test]
    fn what_applications_announce_takes_time() {
        for (cluster, duration, verb, took) in [
            ("alertmanager, nodes: 30", "10m", "silence", 0.29),
            ("docker-networkdb, nodes: 100", "2m", "start-container", 0.26),
        ] {
            let text = format!(
                "version: 1\nname: x\nduration: {duration}\ncluster: {{preset: {cluster}}}\n\
                 timeline: [{{at: 1s, every: 1s, {verb}: {{nodes: {{pick: 1, repick: true}}}}}}]\n"
            );
            let plan = Scenario::parse(&text).expect("a scenario").check().expect("a plan").plan;
            let ratio = super::estimate_time(&plan).as_secs_f64() / took;
            assert!((0.5..2.0).contains(&ratio), "{verb}: {ratio}");
        }
    }
}
