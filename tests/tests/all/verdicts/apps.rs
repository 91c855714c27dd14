//! Verdicts on the ring, Alertmanager and Docker.

use wavetank_protocol::time::SECOND;
use wavetank_sim_core::{
    cluster::Simulation,
    metrics::{self, Metric},
    outcome::{Outcome, Problem},
};

use super::run_case;
use crate::common::plan_of;

const RING: &str = "preset: dskit, nodes: 4";
const PEERS: &str = "preset: alertmanager, nodes: 3";
const SWARM: &str = "preset: docker-networkdb, nodes: 3";
const DISTRIBUTORS: &str = "preset: dskit, groups: \
    [{name: d, nodes: 1, config: {in_ring: false}}, {name: i, nodes: 3}]";

fn run(cluster: &str, duration: &str, timeline: &[&str]) -> Outcome {
    Simulation::run(&plan_of(cluster, "", duration, timeline), 1)
}

fn count(outcome: &Outcome, metric: &Metric) -> u64 {
    outcome.counters.iter().find(|counter| counter.metric == metric).expect("a counter").count
}

/// Describes each problem of a check as `subject, reason`, with `(open)` if it never ends.
fn problems(outcome: &Outcome, check: &Metric) -> Vec<String> {
    let line = |p: &Problem| {
        let open = if p.until.is_none() { " (open)" } else { "" };
        format!("{}, {}{open}", p.subject, p.reason.text())
    };
    outcome.problems.iter().filter(|p| p.metric == check.name).map(line).collect()
}

#[test]
fn restarts_do_not_hide_an_unhealthy_instance() {
    let outcome = run_case("restarts-hide-unhealthy", 1);
    assert!(count(&outcome, &metrics::RING_UNHEALTHY) > 0);
    assert_eq!(count(&outcome, &metrics::RING_QUORUM_LOST), 1);
    let own = |p: &&Problem| p.metric == metrics::RING_CHECK.name && p.subject == "node-4";
    let periods: Vec<_> = outcome.problems.iter().filter(own).collect();
    assert!(matches!(periods[..], [p] if p.duration > 500 * SECOND && p.count == 4), "{periods:?}");
}

#[test]
fn a_stopped_instance_is_a_problem_only_if_nothing_removes_it() {
    let away = "at: 10s, rolling-restart: {nodes: node-3, every: 1s, down: 3m, leave: true}";
    let crash = "at: 10s, crash: node-3";
    for (config, event, wanted) in [
        ("", crash, &["node-3, no auto-forget (open)"][..]),
        ("", "at: 10s, restart: {nodes: node-3, delay: 90s}", &[]),
        ("", "at: 10s, restart: {nodes: node-3, delay: 3m}", &["node-3, dead instance"]),
        ("", "at: 10s, leave: node-3", &[]),
        ("auto_forget: 2m", crash, &[]),
        ("unregister: false", away, &[]),
        ("unregister: false", "at: 10s, leave: node-3", &["node-3, no auto-forget (open)"]),
    ] {
        let outcome =
            run(&format!("preset: dskit, nodes: 4, config: {{{config}}}"), "4m", &[event]);
        assert_eq!(problems(&outcome, &metrics::RING_CHECK), wanted, "{config}: {event}");
        assert_eq!(count(&outcome, &metrics::QUORUM_CHECK), 0, "{config}: {event}");
    }
}

#[test]
fn writes_fail_before_the_heartbeats_of_crashed_instances_expire() {
    let outcome = run(RING, "1m", &["at: 10s, restart: {nodes: [node-2, node-3], delay: 30s}"]);
    assert_eq!(problems(&outcome, &metrics::QUORUM_CHECK), ["ring, no quorum"]);
    let outcome = run(RING, "1m", &["at: 59s, crash: [node-2, node-3]"]);
    assert_eq!(problems(&outcome, &metrics::QUORUM_CHECK), ["ring, no quorum (open)"]);
}

#[test]
fn a_ring_whose_nodes_have_all_crashed_has_no_quorum() {
    for (event, wanted) in [
        ("at: 10s, crash: all", &["ring, no quorum (open)"][..]),
        ("at: 10s, restart: {nodes: all, delay: 2m}", &["ring, no quorum"]),
        ("at: 10s, restart: {nodes: all, delay: 1s}", &[]),
        ("at: 10s, leave: all", &[]),
    ] {
        let outcome = run(RING, "3m", &[event]);
        assert_eq!(problems(&outcome, &metrics::QUORUM_CHECK), wanted, "{event}");
    }
}

#[test]
fn stopping_the_distributors_does_not_hide_a_lost_quorum() {
    let outcome = run(DISTRIBUTORS, "2m", &["at: 5s, leave: d-0", "at: 20s, crash: [i-0, i-1]"]);
    assert_eq!(problems(&outcome, &metrics::QUORUM_CHECK), ["ring, no quorum (open)"]);
    assert_eq!(count(&outcome, &metrics::RING_QUORUM_LOST), 1);
}

#[test]
fn restarts_and_pauses_do_not_hide_a_missing_silence() {
    for event in ["restart: {nodes: node-2, delay: 5s}", "for: 10ms, pause: node-2"] {
        let event = format!("at: 40s, every: 40s, {event}");
        let timeline = ["at: 5s, for: 3m, partition: node-2", "at: 10s, silence: node-0", &event];
        let outcome = run(PEERS, "230s", &timeline);
        assert_eq!(problems(&outcome, &metrics::SILENCES_CHECK), ["silence-1, partition"]);
    }
}

#[test]
fn a_restarted_peer_must_get_the_silences_back() {
    let silence = "at: 5s, silence: node-0";
    for (event, wanted) in [
        ("at: 20s, restart: node-2", &[][..]),
        ("at: 5s, crash: node-0", &[]),
        ("at: 5900ms, restart: {nodes: all, delay: 1s}", &["silence-1, lost on all peers (open)"]),
        ("at: 20s, restart: {nodes: all, delay: 1s}", &["silence-1, lost on all peers (open)"]),
    ] {
        let outcome = run(PEERS, "30s", &[silence, event]);
        assert_eq!(problems(&outcome, &metrics::SILENCES_CHECK), wanted, "{event}");
    }
}

#[test]
fn restarts_do_not_hide_a_missing_container() {
    let isolated = "at: 5s, for: 200s, partition: node-2";
    let new_nodes = [
        isolated,
        "at: 10s, start-container: {nodes: node-0}",
        "at: 40s, every: 40s, restart: {nodes: node-2}",
    ];
    let new_containers =
        [isolated, "at: 10s, every: 40s, for: 35s, start-container: {nodes: node-0}"];
    for timeline in [&new_nodes[..], &new_containers] {
        let outcome = run(SWARM, "5m", timeline);
        let problems = problems(&outcome, &metrics::ENDPOINTS_CHECK);
        assert_eq!(problems, ["container on node-0, partition"], "{timeline:?}");
    }
}

#[test]
fn a_container_stays_lost_when_the_node_that_lost_it_restarts() {
    let timeline = [
        "at: 5s, start-container: {nodes: node-0}",
        "at: 10s, pause: node-0",
        "at: 40s, restart: {nodes: [node-1, node-2]}",
    ];
    let outcome = run(SWARM, "1m", &timeline);
    let mut times = outcome.samples.iter().filter(|s| s.metric == &metrics::ENDPOINTS_LOST_TIME);
    assert!(times.any(|sample| sample.value.is_none()));
}

#[test]
fn a_restarted_node_learns_and_then_drops_its_old_containers() {
    let timeline = [
        "at: 5s, start-container: {nodes: node-2}",
        "at: 10s, restart: {nodes: node-2, address: new}",
    ];
    assert_eq!(count(&run(SWARM, "3m", &timeline), &metrics::ENDPOINTS_CHECK), 0);
}

#[test]
fn steady_churn_is_not_a_problem() {
    let rollout =
        "at: 10s, every: 1m, rolling-restart: {nodes: all, every: 15s, down: 5s, leave: true}";
    for (cluster, action, check) in [
        (RING, "ring-change:", &metrics::RING_CHECK),
        (PEERS, "silence:", &metrics::SILENCES_CHECK),
        (SWARM, "for: 10s, start-container:", &metrics::ENDPOINTS_CHECK),
    ] {
        let stream = format!("at: 1s, every: 3s, {action} {{nodes: {{pick: 1, repick: true}}}}");
        let outcome = Simulation::run(&plan_of(cluster, "loss: 1%", "4m", &[rollout, &stream]), 1);
        assert_eq!((count(&outcome, check), &outcome.problems[..]), (0, &[][..]), "{cluster}");
    }
}
