//! Estimates how long a run takes, from its plan, before anything is simulated.
//!
//! The time goes into idle nodes and into gossip. The amount of gossip is limited both by the
//! number of broadcasts and by what nodes can send in full packets.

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
/// Nanoseconds for a simulated second of an idle node, for each power of ten in the number of
/// nodes: twice as many among 100 nodes as among 10.
const PER_NODE_SECOND: f64 = 55.0;
/// Additional time for a Serf agent, as a share of that.
const SERF_SHARE: f64 = 0.5;
/// Nanoseconds of a gossiped message, from its sender's queue to its receiver's.
const PER_MESSAGE: f64 = 180.0;
/// The same of an application's message, which is merged into its store.
const PER_APP_MESSAGE: f64 = 300.0;
/// Nanoseconds of a heartbeat in a ring at one of those who hear it, with all its copies.
const PER_HEARTBEAT: f64 = 1800.0;
/// Nanoseconds of an entry that an application announces, beside its copies: its measures and
/// results.
const PER_ANNOUNCEMENT: f64 = 26_000.0;
/// Messages in a full packet, chosen so that estimates fit measured run times; really fewer fit.
const MESSAGES_PER_PACKET: f64 = 42.0;
/// How long the gossip about one change lasts.
const GOSSIP_DURATION: Nanos = 25 * SECOND;

/// The time that one run of a plan takes on one processor, roughly: within a factor of two for the
/// runs in `docs/scale.md`, with a release build on a processor like the one there.
pub fn estimate_time(plan: &Plan) -> Duration {
    // The settings of the cluster stand for those of all groups.
    let lan = Config::lan();
    let config = plan.cluster.configs.first().unwrap_or(&lan);
    let slots = plan.cluster.slots();
    let (nodes, copies) =
        (f64::from(slots), f64::from(retransmit_limit(config.retransmit_mult, slots)));
    let seconds = |span: Nanos| span as f64 / SECOND as f64;
    let rate =
        f64::from(config.gossip_nodes) * per_second(config.gossip_interval) * MESSAGES_PER_PACKET;
    // The messages of a number of broadcasts within a time, limited by what their senders can send.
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
            // Whoever restarts broadcasts all members that it learns of.
            messages += sent_by(pairs / nodes, 2.0 * pairs, GOSSIP_DURATION);
            continue;
        }
        // Broadcasts for each pair of an observer and an affected member, and how many times gossip
        // about them begins. A failure has a suspicion, its confirmations and a death; a partition
        // has these and, once it ends, refutations. The numbers fit the runs in the test below.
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
    // Smaller clusters cost as much a node as those of 100.
    let powers_of_ten = f64::from(slots.max(100).ilog10());
    let ring = config.app.filter(|app| app.kind == Kind::Ring);
    let heartbeats = nodes * ring.map_or(0.0, |app| per_second(app.heartbeat_period));
    let node_second = PER_NODE_SECOND * powers_of_ten * serf + heartbeats * PER_HEARTBEAT;
    let idle = nodes * (PER_NODE + seconds(plan.duration) * node_second);
    Duration::from_nanos((idle + messages * PER_MESSAGE + announcement_nanos(plan, config)) as u64)
}

/// The number of batches in which members restart during a run; 1 if it is no rolling restart.
fn batches(plan: &Plan, entry: &Entry) -> u64 {
    let Action::RollingRestart { who, parallel, every, .. } = &entry.action else { return 1 };
    let all = max_selected(who, plan.cluster.slots()).div_ceil((*parallel).max(1));
    let (start, _) = first_times(plan, entry);
    (plan.duration.saturating_sub(start) / (*every).max(1) + 1).min(all.into())
}

/// Nanoseconds for all that the timeline lets applications announce, and for its copies.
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
