//! Verdicts on Consul and Nomad servers.

use wavetank_sim_core::{
    cluster::Simulation,
    outcome::{Gauge, Outcome, Reason},
};

use super::run_case;
use crate::{
    common::{plan, plan_of},
    consul::{assert_within, count, seconds},
};

const LEADER: &str = "problems.leader";
const LEADERS: &str = "problems.leaders";
const CLIENTS: &str = "problems.clients";
const VOTERS: &str = "problems.voters";

/// Returns a cluster of three servers and three clients. `keys` are added to its `consul` section.
fn consul(keys: &str) -> String {
    format!("preset: consul-lan, nodes: 6, coordinates: false, consul: {{servers: 3, {keys}}}")
}

fn run(cluster: &str, duration: &str, timeline: &[&str]) -> Outcome {
    Simulation::run(&plan_of(cluster, "latency: 1ms", duration, timeline), 1)
}

/// Returns the distinct checks and reasons of a run's server problems.
fn problems(run: &Outcome) -> Vec<(&str, Reason)> {
    let all = run.problems.iter().map(|problem| (problem.metric.as_str(), problem.reason));
    let mut all: Vec<_> =
        all.filter(|p| [LEADER, LEADERS, CLIENTS, VOTERS].contains(&p.0)).collect();
    all.dedup();
    all
}

fn gauge(run: &Outcome, metric: &str) -> Gauge {
    *run.gauges.iter().find(|gauge| gauge.metric.name == metric).expect("a gauge")
}

#[test]
fn replacing_the_clients_does_not_end_the_measurement_of_writes() {
    let run = run_case("replaced-clients-end-measurement", 1);
    assert_eq!(problems(&run), [(LEADER, Reason::FrozenDisk), (VOTERS, Reason::FrozenDisk)]);
    assert_eq!(seconds(&run, "writes.outage"), [f64::INFINITY]);
    assert_within(gauge(&run, "writes.availability").min, 0.4, 0.5);
    assert!(count(&run, "writes") > 400 && count(&run, "writes.failed") >= 12);
}

#[test]
fn there_is_no_failure_tolerance_without_a_leader() {
    let run = run_case("tolerance-without-leader", 1);
    assert_eq!(problems(&run), [(LEADER, Reason::NoQuorum)]);
    assert_within(gauge(&run, "raft.failure_tolerance").sum, 0.033, 0.034);
}

#[test]
fn three_servers_in_bootstrap_mode_are_three_leaders() {
    let run = run_case("three-leaders", 1);
    assert_eq!(problems(&run), [(LEADERS, Reason::SeparateClusters)]);
    assert_eq!(run.problems[0].count, 3);
}

#[test]
fn clients_that_do_not_write_count_too() {
    let run = run_case("unsampled-clients-cut-off", 1);
    assert_eq!(problems(&run), [(CLIENTS, Reason::BlockedRpc)]);
    assert_eq!([count(&run, CLIENTS), count(&run, "writes.failed")], [15, 15]);
    assert_within(gauge(&run, "writes.availability").min, 0.04, 0.05);
}

#[test]
fn a_long_leader_outage_is_a_problem_although_it_ends() {
    let run = run_case("ten-minutes-stale-no-problems", 1);
    assert_eq!(problems(&run)[0], (LEADER, Reason::FrozenDisk));
    assert_eq!(seconds(&run, "leader.downtime"), [600.0]);
}

#[test]
fn a_fatal_fault_counts_a_second_before_the_end() {
    for (fault, reason) in [
        ("disk: leader", Reason::FrozenDisk),
        ("disk: followers", Reason::FrozenDisk),
        ("disk: {nodes: leader, latency: 20s}", Reason::SlowDisk),
        ("crash: followers", Reason::NoQuorum),
        ("block: {nodes: servers, port: rpc}", Reason::BlockedRpc),
    ] {
        let run = run(&consul(""), "5s", &[&format!("at: 4s, {fault}")]);
        assert_eq!(problems(&run)[0], (LEADER, reason), "{fault}");
        for metric in ["writes.outage", "leader.downtime", "leader.election_time"] {
            assert_eq!(seconds(&run, metric), [f64::INFINITY], "{fault}: {metric}");
        }
        assert_within(gauge(&run, "writes.availability").max, 0.79, 0.81);
        assert_eq!(count(&run, CLIENTS), 0, "{fault}");
    }
}

#[test]
fn a_write_that_still_hangs_at_the_end_has_not_failed() {
    let run = run(&consul(""), "5s", &["at: 4s, disk: leader"]);
    assert_eq!(seconds(&run, "writes.outage"), [f64::INFINITY]);
    assert_eq!(count(&run, "writes.failed"), 0);
}

#[test]
fn the_wan_pool_of_a_single_datacenter_does_not_repeat_a_false_positive() {
    let run = run(&consul("writers: 0"), "70s", &["at: 1s, for: 60s, pause: node-2"]);
    assert_eq!(count(&run, "false_positives.episodes"), 1);
    assert!(run.counters.iter().all(|counter| counter.metric.name != "wan.false_positives"));
}

#[test]
fn an_election_at_the_end_does_not_hide_blocked_nodes() {
    let blocks =
        ["at: 1s, block: {nodes: leader, port: rpc}", "at: 1s, block: {nodes: node-5, port: rpc}"];
    let run = run(&consul("writers: 0"), "2s", &blocks);
    assert_eq!(problems(&run), [(CLIENTS, Reason::BlockedRpc), (VOTERS, Reason::BlockedRpc)]);
    assert_eq!([count(&run, CLIENTS), count(&run, VOTERS)], [1, 1]);
}

#[test]
fn faults_that_the_servers_repair_are_not_problems() {
    let roll = "rolling-restart: {nodes: servers, down: 2s, wait: healthy}";
    for fault in ["crash: {nodes: leader, kind: host}", "for: 20s, pause: leader", roll] {
        let run = run(&consul("writers: 1"), "90s", &[&format!("at: 1s, {fault}")]);
        assert_eq!(problems(&run), [], "{fault}");
    }
    let joining = consul("raft_multiplier: 1") + ", start: joining, join: {every: 45s}";
    assert_eq!(problems(&run(&joining, "150s", &[])), []);
}

#[test]
fn brief_recoveries_do_not_hide_a_leader_outage() {
    let cluster = consul("raft_multiplier: 1, writers: 0");
    let run = run(&cluster, "50s", &["at: 1s, for: 4s, every: 5s, times: 9, disk: leader"]);
    assert_eq!(problems(&run), [(LEADER, Reason::FrozenDisk)]);
}

#[test]
fn a_voter_that_cannot_take_part_is_a_problem_and_no_spare() {
    for (keys, fault, reason) in [
        ("min_quorum: 3", "crash: {nodes: {nodes: followers, pick: 1}}", Reason::StuckVoter),
        ("", "disk: {nodes: {nodes: followers, pick: 1}}", Reason::FrozenDisk),
        ("", "partition: {nodes: {nodes: followers, pick: 1}}", Reason::Partition),
    ] {
        let run = run(&consul(keys), "4s", &[&format!("at: 1s, {fault}")]);
        assert_eq!(problems(&run), [(VOTERS, reason)]);
        assert_within(gauge(&run, "raft.failure_tolerance").sum, 0.25, 0.25);
    }
}

#[test]
fn a_client_needs_a_known_server_and_a_path_to_the_leader() {
    let unknown =
        run(&consul("writers: 0"), "3m", &["at: 1s, block: {nodes: node-5, port: gossip}"]);
    assert_eq!(problems(&unknown), [(CLIENTS, Reason::NoKnownServer)]);
    let nomad = "preset: nomad, nodes: 4, nomad: {servers: 3, writers: 0}";
    let isolated = run(nomad, "2s", &["at: 1s, partition: {nodes: node-3}"]);
    assert_eq!(problems(&isolated), [(CLIENTS, Reason::Partition)]);
    let two = "preset: consul-lan, consul: {servers: [e, w], write_to: dc2}, groups: [\
        {name: e, nodes: 1, labels: {datacenter: dc1}}, {name: c, nodes: 1, labels: {datacenter: dc1}}, \
        {name: w, nodes: 1, labels: {datacenter: dc2}}]";
    let remote = run(two, "2s", &["at: 1s, partition: {nodes: {group: w}}"]);
    assert_eq!(problems(&remote), [(CLIENTS, Reason::Partition)]);
}

#[test]
fn writes_that_keep_hanging_are_a_problem_across_restarts_of_the_writer() {
    let timeline = [
        "at: 1s, disk: {nodes: servers, latency: 4500ms}",
        "at: 5s, every: 5s, restart: {nodes: clients}",
    ];
    let run = run(&consul("writers: 1"), "90s", &timeline);
    assert_eq!(problems(&run), [(CLIENTS, Reason::HangingWrites)]);
    assert_eq!(seconds(&run, "writes.outage"), [f64::INFINITY]);
}

#[test]
fn an_outage_counts_after_all_clients_have_stopped() {
    let run = run(&consul(""), "12s", &["at: 2s, crash: clients", "at: 4s, for: 6s, disk: leader"]);
    assert_eq!(seconds(&run, "writes.outage"), [6.0]);
    assert_within(gauge(&run, "writes.availability").min, 0.25, 0.25);
}

#[test]
fn a_new_server_that_gets_no_vote_is_a_problem() {
    let cluster = "preset: consul-lan, consul: {servers: [s, t], writers: 0}, \
        groups: [{name: s, nodes: 2}, {name: t, nodes: 1, start: stopped}, {name: c, nodes: 1}]";
    let join = "at: 12s, join: t-0";
    assert_eq!(problems(&run(cluster, "2m", &[join])), []);
    for (fault, reason) in [
        ("block: {nodes: t-0, port: rpc}", Reason::BlockedRpc),
        ("delay: {nodes: t-0, latency: 300ms}", Reason::NotPromoted),
    ] {
        let run = run(cluster, "2m", &[&format!("at: 1s, {fault}"), join]);
        assert_eq!(problems(&run), [(VOTERS, reason)]);
    }
}

#[test]
fn a_voter_that_delay_cuts_off_is_a_problem_and_no_spare() {
    let delay = "at: 1s, delay: {latency: 15s, between: [node-0, [node-1, node-2]]}";
    let run = run(&consul("writers: 0"), "2m", &[delay]);
    assert_eq!(problems(&run), [(VOTERS, Reason::NoContact)]);
    assert_within(gauge(&run, "raft.failure_tolerance").sum, 0.0, 0.15);
}

#[test]
fn a_datacenter_that_has_left_needs_no_leader() {
    let run = |keys: &str, action: &str| {
        let cluster = format!(
            "preset: consul-lan, consul: {{servers: [e, w], {keys}}}, groups: [\
            {{name: e, nodes: 1, labels: {{datacenter: dc1}}}}, \
            {{name: w, nodes: 1, labels: {{datacenter: dc2}}}}]"
        );
        run(&cluster, "100s", &[&format!("at: 1s, {action}: w-0")])
    };
    let retired = run("", "leave");
    assert_eq!(problems(&retired), []);
    assert_within(gauge(&retired, "writes.availability").min, 1.0, 1.0);
    assert_eq!(problems(&run("", "crash"))[0], (LEADER, Reason::NoQuorum));
    assert_eq!(problems(&run("write_to: dc2", "leave"))[0], (LEADER, Reason::NoQuorum));
}

#[test]
fn brief_tenures_do_not_hide_a_lock_outage() {
    let outages = |every: &str| {
        let scenario = format!(
            "version: 1\nname: lock\nduration: 8m\ncluster: {{{}}}\n\
            locks: {{job: {{nodes: [node-4, node-5]}}}}\n\
            timeline: [{{at: 2s, every: {every}, for: 1s, release-lock: {{lock: job, mode: kill}}}}]",
            consul("writers: 0")
        );
        count(&Simulation::run(&plan(&scenario), 1), "problems.locks")
    };
    assert_eq!([outages("4s"), outages("150s")], [1, 0]);
}
