//! Verdicts on gossip pools.

use wavetank_sim_core::{
    cluster::Simulation,
    metrics::{self, Metric},
    outcome::{Outcome, Reason},
};

use super::run_case;
use crate::common::plan_of;

fn samples(outcome: &Outcome, metric: &Metric) -> Vec<Option<u64>> {
    outcome.samples.iter().filter(|sample| sample.metric == metric).map(|s| s.value).collect()
}

/// Describes each problem as `check: subject, reason, nodes`, with `(open)` if it never ends.
fn problems(outcome: &Outcome) -> Vec<String> {
    let line = |p: &wavetank_sim_core::outcome::Problem| {
        let (check, nodes) = (p.metric.trim_start_matches("problems."), p.nodes.join(" "));
        let open = if p.until.is_none() { " (open)" } else { "" };
        format!("{check}: {}, {}, {nodes}{open}", p.subject, p.reason.text())
    };
    outcome.problems.iter().map(line).collect()
}

#[track_caller]
fn check(cluster: &str, duration: &str, timeline: &[&str], wanted: &[&str]) {
    let outcome = Simulation::run(&plan_of(cluster, "", duration, timeline), 1);
    assert_eq!(problems(&outcome), wanted);
}

#[test]
fn agents_that_exit_are_problems_and_prevent_convergence() {
    let outcome = run_case("agents-quit-and-cluster-converges", 1);
    let exits = outcome.problems.iter().filter(|p| p.metric == metrics::EXITS_CHECK.name);
    assert_eq!(exits.map(|p| p.reason).collect::<Vec<_>>(), [Reason::NameConflict; 9]);
    assert_eq!(samples(&outcome, &metrics::CONVERGENCE), [None]);
}

#[test]
fn a_leaving_node_is_not_expected_to_learn_of_another_leave() {
    for seed in 1..=4 {
        let outcome = run_case("two-nodes-leave", seed);
        let times = samples(&outcome, &metrics::DISSEMINATION_T100);
        assert!(
            times.len() == 2 && times.iter().all(|time| time.is_some_and(|t| t < 5_000_000_000))
        );
        assert_eq!(outcome.problems, []);
    }
}

#[test]
fn a_leaving_node_is_not_expected_to_learn_of_a_container() {
    let timeline = [
        "at: 1s, start-container: {nodes: node-0, network: web}",
        "at: 2s, leave: {nodes: node-1, stop_after: 20s}",
        "at: 10s, start-container: node-0",
        "at: 10s, join-network: {nodes: node-1, network: web}",
    ];
    let plan = plan_of("preset: docker-networkdb, nodes: 3", "", "30s", &timeline);
    let endpoints = Simulation::run(&plan, 1).expectations[metrics::family::ENDPOINTS.name];
    assert_eq!((endpoints.expected, endpoints.met), (1, 1));
}

#[test]
fn a_closed_udp_port_is_a_problem_but_packet_loss_is_not() {
    let outcome = run_case("udp-closed-everywhere", 1);
    let found: Vec<_> = outcome.problems.iter().map(|p| (&*p.subject, p.reason, p.count)).collect();
    assert!(found.contains(&("gossip pool", Reason::UdpBlocked, 8)), "{found:?}");
    let lossy = Simulation::run(&plan_of("nodes: 2", "loss: 2%", "1h", &[]), 1);
    assert!(
        lossy.counters.iter().any(|c| c.metric == &metrics::PROBES_SAVED_BY_TCP && c.count > 99)
    );
    assert_eq!(lossy.problems, []);
    let late = ["at: 55s, block: {nodes: node-1, protocol: udp}"];
    let late = Simulation::run(&plan_of("nodes: 4", "", "1m", &late), 1);
    assert!(late.problems.iter().any(|p| p.reason == Reason::UdpBlocked));
}

#[test]
fn a_split_wan_pool_is_a_problem_and_prevents_convergence() {
    let outcome = run_case("wan-split-unseen", 1);
    let split = "split: WAN pool, partition, west-0.dc2 west-1.dc2 west-2.dc2 (open)";
    assert_eq!(problems(&outcome), [split]);
    assert_eq!(outcome.problems[0].from, 10_000_000_000);
    assert_eq!(samples(&outcome, &metrics::CONVERGENCE), [None]);
}

#[test]
fn a_split_is_a_problem_if_it_is_long_or_lasts_until_the_end() {
    let serf = "preset: serf-lan, nodes: 6";
    check(serf, "4m", &["at: 10s, for: 20s, partition: node-5"], &[]);
    let ended = ["split: gossip pool, partition, node-5"];
    check(serf, "6m", &["at: 10s, for: 3m, partition: node-5"], &ended);
    let open = ["split: gossip pool, partition, node-5 (open)"];
    check(serf, "1m", &["at: 59s, partition: node-5"], &open);
    let forgotten = ["split: gossip pool, not rejoined, node-5 (open)"];
    check("nodes: 6", "4m", &["at: 10s, for: 2m, partition: node-5"], &forgotten);
}

#[test]
fn a_false_positive_at_the_end_is_a_split_only_after_the_deadline() {
    // The run ends before the node's refutation arrives.
    let run = |duration, pause| {
        let pause = format!("at: 1s, for: {pause}, pause: node-3");
        Simulation::run(&plan_of("nodes: 4", "latency: 100ms", duration, &[&pause]), 1)
    };
    let early = run("30s", "28950ms");
    let is_false_positive = |metric: &str| metric == metrics::FALSE_POSITIVES.name;
    assert!(early.troubles.iter().any(|t| is_false_positive(&t.metric) && t.until.is_none()));
    assert_eq!(early.problems, []);
    let late = problems(&run("120s", "118950ms"));
    assert!(late.contains(&"split: gossip pool, not rejoined, node-3 (open)".into()), "{late:?}");
}

#[test]
fn a_split_names_the_smaller_part_and_ignores_nodes_without_gossip() {
    let first = ["split: gossip pool, partition, node-0 (open)"];
    check("nodes: 4", "1m", &["at: 10s, partition: node-0"], &first);
    let deadline = |nodes| {
        let cluster = format!("preset: nomad, nodes: {nodes}, nomad: {{servers: 3, writers: 0}}");
        let outcome =
            Simulation::run(&plan_of(&cluster, "", "2s", &["at: 1s, partition: leader"]), 1);
        let split = outcome.problems.iter().find(|p| p.metric == metrics::SPLIT_CHECK.name);
        split.unwrap().deadline
    };
    assert_eq!(deadline(4), deadline(200));
}

#[test]
fn a_split_survives_restarts_on_either_side() {
    let partition = "at: 10s, for: 5m, partition: node-5";
    for restart in ["nodes: node-5, delay: 2s", "nodes: node-5, name: new", "nodes: node-1"] {
        let restart = format!("at: 30s, every: 40s, until: 6m, restart: {{{restart}}}");
        let plan = plan_of("preset: serf-lan, nodes: 6", "", "8m", &[partition, &restart]);
        let outcome = Simulation::run(&plan, 1);
        let splits = outcome.problems.iter().filter(|p| p.metric == metrics::SPLIT_CHECK.name);
        let longest = splits.map(|split| split.duration / 1_000_000_000).max();
        assert!(longest > Some(270), "{restart}: {:?}", outcome.problems);
    }
}

#[test]
fn a_straggler_is_a_problem_only_without_push_pull_sync() {
    let timeline = ["at: 10s, for: 2s, block: node-3", "at: 10s, update: node-0"];
    check("nodes: 4", "4m", &timeline, &[]);
    let stale = ["members: node-0, outdated metadata, node-3 (open)"];
    let cluster = "nodes: 4, config: {push_pull_interval: 0s}";
    check(cluster, "4m", &timeline, &stale);
    let blips = "at: 30s, every: 30s, for: 600ms, partition: node-1";
    check(cluster, "230s", &[timeline[0], timeline[1], blips], &stale);
}

#[test]
fn a_member_that_only_serf_has_dropped_is_a_problem() {
    let cluster = "preset: serf-lan, nodes: 3, config: {push_pull_interval: 0s}";
    let pruned = ["at: 10s, force-leave: {nodes: node-2, by: node-0, prune: true}"];
    let outcome = Simulation::run(&plan_of(cluster, "", "3m", &pruned), 1);
    let found: Vec<_> = outcome.problems.iter().map(|p| (&*p.subject, p.reason)).collect();
    assert_eq!(found, [("node-2", Reason::StuckLeaving)]);
}

#[test]
fn overlapping_joins_and_updates_are_not_problems() {
    // Each event takes longer than the interval between them, and the deadline is about 70s.
    let cluster = "groups: [{name: seed, nodes: 1}, {name: node, nodes: 29}], \
                   config: {push_pull_interval: 10s, suspicion_max_timeout_mult: 1}";
    for event in [
        "at: 1s, every: 300ms, update: node-00",
        "at: 1s, every: 14500ms, rolling-restart: {nodes: {group: node}, every: 500ms, via: seed-0}",
    ] {
        let outcome = Simulation::run(&plan_of(cluster, "latency: 200ms", "90s", &[event]), 1);
        assert_eq!(outcome.problems, [], "{event}");
    }
}

#[test]
fn short_splits_add_up_unless_the_pool_recovers_between_them() {
    let serf = "preset: serf-lan, nodes: 4";
    let flap = |every| format!("at: 10s, every: {every}, times: 5, for: 40s, partition: node-3");
    check(serf, "7m", &[&flap("80s")], &["split: gossip pool, partition, node-3"]);
    check(serf, "15m", &[&flap("4m")], &[]);
}

#[test]
fn one_slow_reconnect_interval_does_not_excuse_a_split() {
    let cluster = "preset: serf-lan, groups: \
        [{name: a, nodes: 3}, {name: b, nodes: 1, config: {reconnect_interval: 1h}}]";
    let wanted = ["split: gossip pool, partition, a-2"];
    check(cluster, "5m", &["at: 10s, for: 3m, partition: a-2"], &wanted);
}

#[test]
fn two_nodes_with_one_name_are_a_problem_at_the_end() {
    let cluster = "groups: [{name: a, nodes: 5}, {name: b, nodes: 1, start: stopped}]";
    let timeline = ["at: 10s, join: {nodes: b-0, name_of: a-1}"];
    let outcome = Simulation::run(&plan_of(cluster, "", "30s", &timeline), 1);
    let found: Vec<_> = outcome.problems.iter().map(|p| (&*p.subject, p.reason)).collect();
    assert_eq!(found, [("a-1", Reason::NameConflict)]);
}

#[test]
fn closed_udp_names_its_node_despite_restarts_and_gaps() {
    let open = ["udp: gossip pool, UDP blocked, node-5 (open)"];
    check("nodes: 9", "1m", &["at: 10s, block: {nodes: node-5, direction: out}"], &open);
    check("nodes: 9", "10s", &["at: 9900ms, block: node-5"], &open);
    let ended = ["udp: gossip pool, UDP blocked, node-5"];
    check("nodes: 9", "3m", &["at: 5s, every: 40s, times: 4, for: 25s, block: node-5"], &ended);
    check("nodes: 9", "1m", &["at: 5s, for: 25s, block: node-5"], &[]);
    let restarts = "at: 20s, every: 30s, times: 3, restart: {nodes: node-5, delay: 12s}";
    let plan = plan_of("nodes: 9", "", "2m", &["at: 5s, for: 105s, block: node-5", restarts]);
    let problems = Simulation::run(&plan, 1).problems;
    let is_whole = |duration| duration > 90_000_000_000;
    assert!(problems.iter().any(|p| p.reason == Reason::UdpBlocked && is_whole(p.duration)));
}
