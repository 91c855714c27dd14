//! Tests Consul and Nomad servers against measurements of real agents, public bug reports and
//! Raft's safety properties. `docs/accuracy.md` describes the measurements.

use rayon::prelude::*;
use wavetank_applications::raft::{PlantedBug, Raft, Server};
use wavetank_protocol::{
    Time,
    rng::{Rng, chacha},
};
use wavetank_sim_core::{Slot, cluster::Simulation, outcome::Outcome};

use crate::common::plan_of;

/// Returns the cluster section for a product such as `consul 1.7.3`. `keys` are added to the
/// product's section.
fn cluster(product: &str, servers: u32, clients: u32, keys: &str) -> String {
    let (product, version) = product.split_once(' ').expect("a product and a version");
    let (preset, nodes) =
        (if product == "consul" { "consul-lan" } else { product }, servers + clients);
    format!(
        "preset: {preset}, nodes: {nodes}, coordinates: false, {product}: {{version: \"{version}\", servers: {servers}, {keys}}}"
    )
}

pub struct Runs(pub Vec<Outcome>);

fn runs(cluster: &str, duration: &str, timeline: &[&str], seeds: u64) -> Runs {
    let plan = plan_of(cluster, "latency: 100us", duration, timeline);
    Runs((1..=seeds).map(|seed| Simulation::run(&plan, seed)).collect())
}

/// Runs three servers without clients.
fn three(product: &str, keys: &str, duration: &str, timeline: &[&str]) -> Runs {
    runs(&cluster(product, 3, 0, keys), duration, timeline, 12)
}

/// Returns a metric's samples in seconds. A missing sample is infinite.
pub fn seconds(run: &Outcome, metric: &str) -> Vec<f64> {
    let samples = run.samples.iter().filter(|sample| sample.metric.name == metric);
    samples.map(|sample| sample.value.map_or(f64::INFINITY, |ns| ns as f64 / 1e9)).collect()
}

pub fn count(run: &Outcome, metric: &str) -> u64 {
    run.counters.iter().find(|counter| counter.metric.name == metric).expect("a counter").count
}

fn has_leader(run: &Outcome) -> bool {
    seconds(run, "leader.downtime")[0].is_finite()
}

/// Returns the times at which any server entered a role (an index into `consul::ROLES`).
fn entered(run: &Outcome, role: f64) -> Vec<f64> {
    let points = run.curves.iter().filter(|c| c.curve == "raft.role").flat_map(|c| &c.points);
    points.filter(|point| point.1 == role).map(|point| point.0 as f64 / 1e9).collect()
}

impl Runs {
    pub fn fraction(&self, holds: impl Fn(&Outcome) -> bool) -> f64 {
        self.0.iter().filter(|run| holds(run)).count() as f64 / self.0.len() as f64
    }

    pub fn sorted(&self, metric: &str) -> Vec<f64> {
        let mut all: Vec<f64> = self.0.iter().flat_map(|run| seconds(run, metric)).collect();
        all.sort_by(f64::total_cmp);
        all
    }

    pub fn median(&self, metric: &str) -> f64 {
        let all = self.sorted(metric);
        all[all.len() / 2]
    }

    /// Returns the fraction of runs with at least one election.
    fn disrupted(&self) -> f64 {
        self.fraction(|run| count(run, "leader.elections") > 0 || !has_leader(run))
    }
}

/// Asserts that measured quantiles (p10, median, p90 of `trials` values) are within three standard
/// errors of the simulated distribution.
#[track_caller]
fn assert_matches(name: &str, simulated: &[f64], trials: f64, measured: [f64; 3]) {
    for (quantile, value) in [0.1, 0.5, 0.9].into_iter().zip(measured) {
        let below = simulated.iter().filter(|time| **time <= value).count() as f64;
        let (n, found) = (simulated.len() as f64, below / simulated.len() as f64);
        let error = (quantile * (1.0 - quantile) * (1.0 / trials + 1.0 / n)).sqrt();
        assert!(
            (found - quantile).abs() <= 3.0 * error,
            "{name}: {value}s is at {found}, not {quantile}"
        );
    }
}

#[track_caller]
pub fn assert_within(value: f64, low: f64, high: f64) {
    assert!((low..=high).contains(&value), "{value} is not within {low}..{high}");
}

const KILL_LEADER: &str = "at: {from: 5s, to: 15s}, crash: leader";
const ISOLATE_FOLLOWER: &str =
    "at: {from: 5s, to: 15s}, for: 60s, partition: {nodes: {nodes: followers, pick: 1}}";

#[test]
fn election_times_and_terms_match_the_measurements() {
    for (product, servers, multiplier, fault, trials, measured, terms) in [
        ("consul 1.7.3", 3, 5, "crash", 32.0, [12.1, 14.8, 18.0], 2),
        ("consul 1.7.3", 3, 5, "partition", 30.0, [11.4, 14.4, 17.0], 2),
        ("consul 1.7.3", 3, 5, "leave", 30.0, [12.7, 15.4, 18.2], 2),
        ("consul 1.7.3", 3, 1, "crash", 40.0, [2.44, 2.95, 3.48], 2),
        ("consul 1.7.3", 3, 1, "pause", 30.0, [2.26, 2.98, 3.62], 2),
        ("consul 1.7.3", 5, 1, "crash", 30.0, [2.29, 2.74, 3.24], 2),
        ("consul 1.7.3", 5, 1, "partition", 15.0, [2.38, 2.78, 3.12], 2),
        ("nomad 1.11.3", 3, 1, "crash", 30.0, [1.56, 2.06, 2.42], 1),
        ("nomad 1.11.3", 3, 1, "leave", 5.0, [1.79, 2.04, 2.47], 1),
        ("nomad 1.6.3", 3, 1, "crash", 15.0, [2.48, 3.33, 4.07], 2),
    ] {
        let cluster =
            cluster(product, servers, 0, &format!("raft_multiplier: {multiplier}, writers: 0"));
        let duration = format!("{}s", 2 + 7 * multiplier);
        let runs = runs(&cluster, &duration, &[&format!("at: 1s, {fault}: leader")], 120);
        let name = format!("{product}, {servers} servers, multiplier {multiplier}, {fault}");
        assert_matches(&name, &runs.sorted("leader.election_time"), trials, measured);
        let has_terms = |run: &Outcome| {
            let leader = run.curves.iter().position(|c| {
                c.curve == "raft.role" && c.points.last().is_some_and(|p| p.1 == 4.0)
            });
            leader.is_some_and(|i| {
                run.curves[i + 1].points.last().is_some_and(|p| p.1 == f64::from(2 + terms))
            })
        };
        assert!(runs.fraction(has_terms) > 0.85, "{name}: {}", runs.fraction(has_terms));
    }
}

#[test]
fn a_new_cluster_elects_its_first_leader_in_term_2() {
    let cluster =
        cluster("consul 1.7.3", 3, 0, "writers: 0") + ", start: joining, join: {every: 1ms}";
    let runs = runs(&cluster, "25s", &[], 100);
    assert_matches("bootstrap", &runs.sorted("leader.election_time"), 122.0, [5.9, 7.4, 9.7]);
    assert!(runs.fraction(|run| count(run, "leader.terms") == 2) > 0.95);
}

#[test]
fn a_new_server_is_promoted_at_an_autopilot_tick() {
    let cluster = "preset: consul-lan, consul: {version: \"1.7.3\", servers: [old, new]}, \
                   groups: [{name: old, nodes: 3}, {name: new, nodes: 1, start: stopped}]";
    let runs = runs(cluster, "30s", &["at: 1s, join: new-0"], 40);
    let promoted = |run| entered(run, 2.0).into_iter().fold(0.0, f64::max) - 1.0;
    assert_matches(
        "promotion",
        &runs.0.iter().map(promoted).collect::<Vec<_>>(),
        10.0,
        [12.7, 16.9, 20.0],
    );
}

#[test]
fn a_graceful_leave_takes_as_long_as_measured() {
    for (product, measured) in [("consul 1.7.3", 13.5), ("nomad 1.11.3", 2.7)] {
        let runs = three(product, "", "20s", &["at: 1s, leave: leader"]).0;
        let mean =
            runs.iter().map(|run| entered(run, 0.0)[0] - 1.0).sum::<f64>() / runs.len() as f64;
        assert_within(mean, measured - 0.3, measured + 0.3);
    }
}

#[test]
fn a_leader_restart_causes_less_downtime_than_a_crash() {
    let roll =
        "at: 5s, rolling-restart: {nodes: servers, down: 1s, order: leader-last, wait: healthy}";
    let runs = three("consul 1.7.3", "", "90s", &[roll]);
    assert_within(runs.median("leader.downtime"), 5.2, 8.5);
}

#[test]
fn a_graceful_rolling_restart_is_worse_without_leadership_transfer() {
    let roll = "at: 5s, rolling-restart: {nodes: servers, down: 1s, leave: true, order: leader-last, wait: healthy}";
    assert_within(three("consul 1.7.3", "", "4m", &[roll]).median("leader.downtime"), 13.0, 42.0);
    assert_within(three("consul 1.21.0", "", "4m", &[roll]).median("leader.downtime"), 0.0, 0.1);
}

#[test]
fn peers_json_recovers_from_a_lost_majority() {
    let crash = "at: 5s, crash: [node-1, node-2]";
    assert_eq!(three("consul 1.7.3", "", "60s", &[crash]).fraction(has_leader), 0.0);
    let recover = "at: 45s, restart: {nodes: node-0, data: recovered}";
    for run in three("consul 1.7.3", "", "60s", &[crash, recover]).0 {
        assert_within(entered(&run, 4.0).into_iter().fold(0.0, f64::max) - 45.0, 5.0, 10.0);
    }
}

#[test]
fn replacing_one_follower_is_safe_but_two_with_new_addresses_lose_quorum() {
    let replace = |count, address| {
        let event = format!(
            "at: {{from: 5s, to: 15s}}, restart: {{nodes: {{nodes: followers, pick: {count}}}, delay: 1s, data: wiped, address: {address}}}"
        );
        three("consul 1.7.3", "", "130s", &[&event])
    };
    assert_eq!(replace(1, "same").disrupted(), 0.0);
    assert_eq!(replace(1, "new").disrupted(), 0.0);
    assert_within(replace(2, "same").disrupted(), 0.0, 0.3);
    assert_eq!(replace(2, "new").fraction(has_leader), 0.0);
}

#[test]
fn a_follower_that_was_isolated_deposes_the_leader_only_without_pre_vote() {
    for (product, keys, disrupted) in [
        ("consul 1.7.3", "cleanup_dead_servers: false", 1.0),
        ("consul 1.7.3", "", 1.0),
        ("nomad 1.6.3", "cleanup_dead_servers: false", 1.0),
        ("nomad 1.11.3", "cleanup_dead_servers: false", 0.0),
    ] {
        assert_eq!(
            three(product, keys, "150s", &[ISOLATE_FOLLOWER]).disrupted(),
            disrupted,
            "{product} {keys}"
        );
    }
}

#[test]
fn blocking_the_leaders_gossip_stops_writes_although_it_stays_leader() {
    let runs = three("consul 1.7.3", "", "60s", &["at: 5s, block: {nodes: leader, port: gossip}"]);
    assert_eq!(runs.disrupted(), 0.0);
    assert_eq!(runs.fraction(|run| count(run, "writes.failed") > 0), 1.0);
}

#[test]
fn a_nomad_client_is_down_after_its_ttl_or_five_minutes_after_a_failover() {
    let (cluster, crash) =
        (cluster("nomad 1.6.3", 3, 2, "writers: 0"), "at: {from: 40s, to: 60s}, crash: node-4");
    let alone = runs(&cluster, "100s", &[crash], 60).sorted("clients.detection");
    assert_matches("client down", &alone, 14.0, [13.2, 18.7, 24.6]);
    let both = runs(&cluster, "6m", &["at: 40s, crash: node-4", "at: 40s, crash: leader"], 3);
    assert_within(
        both.median("clients.detection") - both.median("leader.election_time"),
        299.9,
        300.1,
    );
}

/// hashicorp/consul#8118: a rolling reboot that waits only for writes to work again.
#[test]
fn bug_report_autopilot_removes_a_rebooting_server_since_1_7() {
    let roll = |wait| {
        format!(
            "at: 5s, rolling-restart: {{nodes: servers, down: 30s, wait: {wait}, order: leader-last}}"
        )
    };
    let longest =
        |product, keys, wait| three(product, keys, "4m", &[&roll(wait)]).median("writes.outage");
    assert!(longest("consul 1.7.3", "", "write") > 30.0);
    for safe in [
        longest("consul 1.6.2", "", "write"),
        longest("consul 1.7.3", "min_quorum: 3", "write"),
        longest("consul 1.7.3", "", "voter"),
    ] {
        assert_within(safe, 0.0, 25.0);
    }
}

/// hashicorp/consul-k8s#1929: a server with a new address loses its vote.
#[test]
fn bug_report_a_new_address_makes_a_server_a_nonvoter() {
    let timeline = [
        "at: 5s, restart: {nodes: {nodes: leader, pick: 1}, delay: 100s, address: new}",
        "at: 106.4s, crash: leader",
    ];
    assert_eq!(three("consul 1.5.2", "", "5m", &timeline).fraction(has_leader), 0.0);
}

/// hashicorp/consul#15940: only a leader can add a removed server again.
#[test]
fn bug_report_a_removed_server_cannot_restore_the_quorum() {
    let timeline = [
        "at: 5s, crash: {nodes: {nodes: followers, pick: 1, as: b}}",
        "at: 40s, crash: leader",
        "at: 45s, restart: {nodes: {picked: b}}",
    ];
    assert_eq!(three("consul 1.14.3", "", "3m", &timeline).fraction(has_leader), 0.0);
}

/// hashicorp/consul-k8s#3000: pods keep their IDs and get new addresses.
#[test]
fn bug_report_leave_on_terminate_makes_a_statefulset_rollout_safe() {
    let roll = |leave| {
        format!(
            "at: 5s, rolling-restart: {{nodes: servers, down: 5s, address: new, leave: {leave}, wait: voter}}"
        )
    };
    let downtime =
        |leave| three("consul 1.16.0", "", "8m", &[&roll(leave)]).median("leader.downtime");
    assert!(
        downtime(false) > 10.0 && downtime(true) < 1.0,
        "{} {}",
        downtime(false),
        downtime(true)
    );
}

/// hashicorp/consul#3846: an instance group replaces all servers, new ones first.
#[test]
fn bug_report_old_servers_must_run_until_new_ones_are_promoted() {
    let cluster = "preset: consul-lan, consul: {version: \"1.0.3\", servers: [old, new]}, \
                   groups: [{name: old, nodes: 3}, {name: new, nodes: 3, start: stopped}]";
    let survives = |pace: &str| {
        let replace = format!(
            "at: 1s, rolling-replace: {{nodes: {{group: old}}, with: {{group: new}}, {pace}}}"
        );
        // Servers that were never added may form a new, empty cluster.
        let has_data = |run: &Outcome| has_leader(run) && count(run, "raft.violations") == 0;
        runs(cluster, "3m", &[&replace], 8).fraction(has_data)
    };
    assert_eq!(survives("parallel: 3, every: 2s"), 0.0);
    assert_eq!(survives("every: 2s"), 0.0);
    assert_eq!(survives("every: 45s"), 1.0);
    assert_eq!(survives("wait: voter, leave: true"), 1.0);
}

/// hashicorp/nomad#12926: Nomad dials the configured addresses, whereas Consul asks gossip.
#[test]
fn bug_report_nomad_does_not_survive_new_addresses() {
    let restart = "at: 5s, restart: {nodes: servers, delay: 2s, address: new}";
    assert_eq!(three("nomad 1.2.6", "", "3m", &[restart]).fraction(has_leader), 0.0);
    assert_eq!(three("consul 1.7.3", "", "3m", &[restart]).fraction(has_leader), 1.0);
}

/// Measured in five trials: 36s to 42s without a leader, over five terms.
#[test]
fn consul_1_7_loses_its_leader_repeatedly_after_all_addresses_change() {
    let runs = three(
        "consul 1.7.3",
        "",
        "3m",
        &["at: 5s, restart: {nodes: servers, delay: 2s, address: new}"],
    );
    assert_within(runs.median("leader.downtime"), 30.0, 48.0);
}

/// hashicorp/consul#1674: the leader's heartbeats back off for longer than a follower waits.
#[test]
fn bug_report_a_follower_deposes_the_leader_after_a_long_outage() {
    let after = |delay| {
        let restart =
            format!("at: 5s, restart: {{nodes: {{nodes: followers, pick: 1}}, delay: {delay}}}");
        three("consul 1.0.0", "raft_multiplier: 1", "60s", &[&restart]).disrupted()
    };
    assert!(after("25s") > 0.5 && after("1s") == 0.0, "{} {}", after("25s"), after("1s"));
}

/// hashicorp/raft#524: a removed server with a high term deposes one leader after another.
#[test]
fn bug_report_a_returning_server_repeatedly_deposes_leaders_in_1_13() {
    let isolate = "at: 5s, for: 2m, partition: {nodes: {nodes: followers, pick: 1}}";
    let elections = |product| {
        let runs = three(product, "", "8m", &[isolate]);
        runs.0.iter().map(|run| count(run, "leader.elections")).sum::<u64>() as f64
            / runs.0.len() as f64
    };
    let [before, broken, fixed] =
        ["consul 1.12.5", "consul 1.13.2", "consul 1.13.4"].map(elections);
    assert!(broken > 10.0 && before < 4.0 && fixed < 4.0, "{before} {broken} {fixed}");
}

/// hashicorp/consul#6113: a leaving follower may campaign in its last seconds. Measured: 5 of 12.
#[test]
fn bug_report_a_follower_that_left_sometimes_deposes_the_leader() {
    let roll = "at: {from: 5s, to: 15s}, rolling-restart: {nodes: {nodes: followers, pick: 1}, leave: true, down: 1s, every: 1s}";
    assert_within(
        runs(&cluster("consul 1.7.3", 3, 0, "writers: 0"), "60s", &[roll], 40).disrupted(),
        0.15,
        0.72,
    );
}

/// hashicorp/consul#1212: short stalls on burstable machines.
#[test]
fn bug_report_a_higher_raft_multiplier_tolerates_stalls() {
    let stall = "at: 5s, for: 1.5s, every: 10s, pause: {nodes: {pick: 1, repick: true}}";
    let disrupted =
        |keys| runs(&cluster("consul 1.0.0", 5, 0, keys), "2m", &[stall], 10).disrupted();
    assert!(disrupted("raft_multiplier: 1") > 0.8 && disrupted("raft_multiplier: 5") == 0.0);
}

/// hashicorp/consul#22064: heartbeats do not touch the disk.
#[test]
fn bug_report_a_leader_with_a_frozen_disk_stays_leader() {
    let runs = three("consul 1.20.2", "", "2m", &["at: 5s, disk: leader"]);
    assert_eq!(runs.fraction(|run| count(run, "leader.terms") == 0), 1.0);
    assert_eq!(runs.sorted("writes.outage")[0], f64::INFINITY);
}

/// hashicorp/consul#9609: the leader compacts its log faster than a follower restores a snapshot.
#[test]
fn bug_report_a_follower_never_catches_up_without_enough_trailing_logs() {
    let restart = "at: 40s, restart: {nodes: {nodes: followers, pick: 1}, delay: 60s}";
    let snapshots = |trailing: u32| {
        let keys = format!(
            "write_rate: 50, raft_snapshot_threshold: 500, raft_snapshot_interval: 5s, \
             snapshot_time: 30s, raft_trailing_logs: {trailing}, min_quorum: 3"
        );
        let runs = runs(&cluster("consul 1.9.0", 3, 0, &keys), "5m", &[restart], 1);
        count(&runs.0[0], "raft.snapshots")
    };
    assert!(snapshots(500) >= 6, "{}", snapshots(500));
    assert_eq!([snapshots(2500), snapshots(10_000)], [1, 0]);
}

/// hashicorp/consul#4664: a write to a silent server hangs until the keep-alive fails.
#[test]
fn bug_report_only_the_clients_of_a_silent_server_hang() {
    let crash = "at: {from: 5s, to: 35s}, crash: {nodes: {nodes: followers, pick: 1}, kind: host}";
    let outages =
        runs(&cluster("consul 1.2.3", 3, 1, ""), "90s", &[crash], 60).sorted("writes.outage");
    let hung: Vec<f64> = outages.into_iter().filter(|outage| *outage > 0.0).collect();
    assert_within(hung.len() as f64, 10.0, 30.0);
    assert!(hung.iter().all(|outage| (9.0..41.0).contains(outage)), "{hung:?}");
}

/// hashicorp/nomad#17973: the leader's own connections keep its lease.
#[test]
fn bug_report_blocking_the_leaders_port_takes_down_the_clients() {
    let block = "at: 30s, block: {nodes: leader, port: rpc, direction: in}";
    let blocked = runs(&cluster("nomad 1.5.6", 3, 2, ""), "90s", &[block], 10);
    assert_eq!(
        (blocked.disrupted(), blocked.fraction(|run| count(run, "clients.down") == 2)),
        (0.0, 1.0)
    );
    let crashed = runs(&cluster("nomad 1.5.6", 3, 2, ""), "90s", &[KILL_LEADER], 10);
    assert_eq!(crashed.fraction(|run| count(run, "clients.down") == 0), 1.0);
}

const DATACENTERS: &str = "preset: consul-lan, groups: [\
    {name: a, nodes: 3, labels: {datacenter: dc1}}, {name: b, nodes: 3, labels: {datacenter: dc2}}, \
    {name: c, nodes: 3, labels: {datacenter: dc3}}, {name: app, nodes: 70, labels: {datacenter: dc2}}, \
    {name: web, nodes: 2, labels: {datacenter: dc1}}, \
    {name: late, nodes: 1, start: stopped, labels: {datacenter: dc1}}]";

fn datacenters(keys: &str, duration: &str, timeline: &[&str]) -> Runs {
    runs(&format!("{DATACENTERS}, consul: {{servers: [a, b, c], {keys}}}"), duration, timeline, 3)
}

#[test]
fn datacenters_start_converged_and_detect_a_server_in_both_pools() {
    for run in datacenters("", "40s", &[]).0 {
        let problems = ["suspicions", "wan.false_positives", "foreign_members", "leader.elections"];
        assert_eq!(problems.map(|metric| count(&run, metric)), [0; 4]);
        assert_eq!(seconds(&run, "convergence"), [0.0]);
    }
    let runs = datacenters("", "4m", &["at: 5s, crash: {nodes: {nodes: leader, datacenter: dc3}}"]);
    assert_within(runs.median("detection.all"), 5.0, 8.0);
    assert_within(runs.median("wan.detection"), 35.0, 60.0);
    assert_eq!(runs.fraction(|run| count(run, "leader.elections") == 1), 1.0);
}

#[test]
fn writes_to_another_datacenter_depend_on_its_servers() {
    let crash = ["at: 5s, crash: {nodes: {group: c}}"];
    let unavailable = |keys| {
        let run = &datacenters(keys, "25s", &crash).0[0];
        count(run, "writes.failed")
    };
    assert_eq!(unavailable("write_to: dc2"), 0);
    assert!(unavailable("write_to: dc3") > 100);
}

#[test]
fn new_servers_find_the_other_datacenters() {
    let cluster =
        format!("{DATACENTERS}, start: joining, consul: {{servers: [a, b, c], write_to: dc3}}");
    let runs = runs(&cluster, "40s", &[], 2);
    assert_eq!(runs.fraction(has_leader), 1.0);
    assert_within(runs.median("writes.outage"), 1.0, 20.0);
}

#[test]
fn merges_are_refused_for_a_foreign_datacenter_or_a_duplicate_id() {
    for (join, is_refused) in [("via: b-0", true), ("node_id_of: web-0", true), ("via: a-0", false)]
    {
        let run =
            &datacenters("", "9s", &[&format!("at: 1s, join: {{nodes: late-0, {join}}}")]).0[0];
        assert_eq!(count(run, "merges.refused") > 0, is_refused, "{join}");
        assert_eq!(count(run, "foreign_members"), 0);
        assert_eq!(seconds(run, "convergence")[0].is_infinite(), is_refused, "{join}");
    }
}

#[test]
fn two_servers_with_bootstrap_expect_1_stay_separate_clusters() {
    let cluster = cluster("consul 1.4.0", 2, 0, "bootstrap_expect: 1") + ", start: empty";
    for run in runs(&cluster, "60s", &["at: 20s, join: {nodes: node-1, via: node-0}"], 3).0 {
        let roles = run.curves.iter().filter(|curve| curve.curve == "raft.role");
        assert!(roles.map(|curve| curve.points.last().unwrap().1).eq([4.0, 4.0]));
    }
}

#[test]
fn retry_join_stops_after_reaching_any_node_even_itself() {
    let restart = "at: 5s, restart: {nodes: node-0, delay: 60s}";
    let isolate = "at: 60s, for: 50s, partition: {nodes: node-0}";
    let run = |retry_join: &str| {
        let cluster = format!("preset: memberlist-lan, nodes: 4, retry_join: {retry_join}");
        runs(&cluster, "200s", &[restart, isolate], 1).0.remove(0)
    };
    let converges = |run: &Outcome| seconds(run, "convergence")[0].is_finite();
    let (others, all) = (run("[node-1, node-2]"), run("all"));
    assert!(converges(&others) && count(&others, "joins.failed") == 1);
    assert!(!converges(&all) && count(&all, "joins.failed") == 0);
    assert_eq!(count(&run("{nodes: node-1, interval: 1s, max: 2}"), "joins.abandoned"), 1);
}

#[test]
fn discovery_can_lag_or_fail() {
    let restart = "at: 5s, restart: {nodes: all, delay: 1s, address: new}";
    let failures = |keys: &str, more: &[&str]| {
        let cluster = format!(
            "preset: serf-lan, nodes: 3, retry_join: {{nodes: node-0, interval: 5s, {keys}}}"
        );
        let run = runs(&cluster, "100s", &[&[restart], more].concat(), 1).0.remove(0);
        (count(&run, "joins.failed"), seconds(&run, "convergence")[0].is_finite())
    };
    assert!(!failures("discovery: static", &[]).1);
    assert_eq!(failures("discovery: dns", &[]), (0, true));
    assert_eq!(failures("discovery: dns, dns_lag: 12s", &[]), (9, true));
    assert_eq!(
        failures("discovery: dns", &["at: 1s, for: 12s, discovery-outage: node-1"]),
        (2, true)
    );
}

#[test]
fn results_include_outages_and_skipped_or_unfinished_events() {
    let single = runs(
        &cluster("consul 1.7.3", 1, 0, ""),
        "60s",
        &["at: 5s, restart: {nodes: all, delay: 30s}"],
        1,
    );
    assert!(single.median("leader.election_time") > 35.0 && single.median("writes.outage") > 35.0);
    let stalled = [
        "at: 1s, disk: leader",
        "at: 2s, id: roll, rolling-restart: {nodes: followers, wait: write}",
    ];
    assert_eq!(three("consul 1.7.3", "", "20s", &stalled).0[0].unlisted.absent, ["roll"]);
    let twice = ["at: 1s, crash: leader", "at: 2s, id: again, crash: leader"];
    assert_eq!(three("consul 1.7.3", "", "5s", &twice).0[0].unlisted.absent, ["again"]);
    let slow = ["at: 1s, id: roll, rolling-restart: {nodes: servers, every: 1m}"];
    assert_eq!(three("consul 1.7.3", "", "20s", &slow).0[0].unlisted.absent, ["roll"]);
}

#[test]
fn a_healthy_datacenter_does_not_hide_a_dead_one() {
    let cluster = "preset: consul-lan, consul: {servers: [e, w]}, groups: [\
        {name: e, nodes: 3, labels: {datacenter: dc1}}, {name: w, nodes: 3, labels: {datacenter: dc2}}]";
    let dead = runs(cluster, "30s", &["at: 5s, crash: {nodes: {group: e}}"], 1);
    assert_eq!(dead.sorted("writes.outage"), [f64::INFINITY]);
    assert_eq!(dead.sorted("leader.downtime"), [f64::INFINITY]);
}

#[test]
fn clients_keep_servers_that_were_renamed() {
    let roll = "at: 5s, rolling-restart: {nodes: servers, name: new, data: wiped, wait: healthy}";
    let renamed = runs(&cluster("consul 1.21.0", 3, 1, ""), "4m", &[roll], 4);
    assert!(renamed.sorted("writes.outage").iter().all(|outage| *outage < 30.0));
}

#[test]
fn a_rollout_waits_for_a_snapshot_to_be_restored() {
    let keys = "cleanup_dead_servers: false, write_rate: 20, raft_snapshot_threshold: 100, \
        raft_trailing_logs: 600, raft_snapshot_interval: 2s, snapshot_time: 20s";
    let roll = "at: 10s, rolling-restart: {nodes: followers, down: 45s, wait: healthy}";
    let rolled = runs(&cluster("consul 1.21.0", 3, 1, keys), "200s", &[roll], 4);
    assert!(rolled.0.iter().all(|run| count(run, "raft.snapshots") == 2));
    assert_eq!(rolled.sorted("leader.downtime"), [0.0; 4]);
}

#[test]
fn wiping_all_disks_loses_committed_writes() {
    let wipe = "at: 5s, restart: {nodes: servers, delay: 1s, data: wiped}";
    assert_eq!(
        three("consul 1.7.3", "", "40s", &[wipe]).fraction(|run| count(run, "raft.violations") > 0),
        1.0
    );
}

/// Checks safety under random faults, and that a leader commits afterward if one can be elected.
/// Dead server cleanup and leaves also change the Raft configuration. `RAFT_CASES` sets the number
/// of scenarios.
#[test]
fn raft_is_safe_under_random_faults() {
    let cases = std::env::var("RAFT_CASES").map_or(60, |cases| cases.parse().expect("a number"));
    let results = (0..cases).into_par_iter().map(|seed| random_faults(seed, None));
    let are_due = results.collect::<Result<Vec<bool>, _>>().unwrap_or_else(|text| panic!("{text}"));
    let due = are_due.into_iter().filter(|is_due| *is_due).count() as u64;
    assert!(100 * due >= 95 * cases, "liveness was checked in only {due} of {cases} cases");
}

#[test]
fn each_check_catches_a_planted_bug() {
    for (bug, caught) in [
        (PlantedBug::VotesTwice, "unsafe"),
        (PlantedBug::VotesForOldLogs, "unsafe"),
        (PlantedBug::CommitsAlone, "unsafe"),
        (PlantedBug::CampaignsOnce, "no leader"),
    ] {
        let failure = (0..300).find_map(|seed| random_faults(seed, Some(bug)).err());
        assert!(
            failure.as_ref().is_some_and(|text| text.starts_with(caught)),
            "{bug:?}: {failure:?}"
        );
    }
}

/// Returns whether a quorum of the running servers would vote for one of them. Otherwise, only an
/// operator can restore a leader, as when a server with the latest log has removed itself.
fn can_elect(servers: &[&Raft], checks_candidates: bool) -> bool {
    servers.iter().any(|candidate| {
        let grants = |voter: &Server| {
            servers.iter().filter(|raft| raft.id() == voter.id).any(|raft| {
                let known = raft.configuration();
                raft.storage().last() <= candidate.storage().last()
                    && (!checks_candidates || known.0.is_empty() || known.has_vote(candidate.id()))
            })
        };
        let own = candidate.configuration();
        own.has_vote(candidate.id()) && own.voters().filter(grants).count() >= own.quorum()
    })
}

/// Runs a random scenario, and returns whether a leader is due at its end. Describes the scenario
/// if it is unsafe or lacks that leader.
fn random_faults(seed: u64, bug: Option<PlantedBug>) -> Result<bool, String> {
    let mut rng = chacha(seed, 0);
    let mut choose = |options: &[&'static str]| options[rng.below(options.len() as u32) as usize];
    let product =
        choose(&["consul 1.4.0", "consul 1.7.3", "consul 1.13.4", "consul 1.21.0", "nomad 1.11.3"]);
    let servers = choose(&["3", "4", "5"]).parse().expect("a number");
    let mut timeline = Vec::new();
    for _ in 0..6 {
        let who =
            choose(&["leader", "leader", "{pick: 1}", "{pick: 2}", "{nodes: followers, pick: 1}"]);
        let length = choose(&["300ms", "1s", "3s", "8s", "20s"]);
        let fault = choose(&[
            "restart: {nodes: WHO, delay: LENGTH}",
            "rolling-restart: {nodes: WHO, down: LENGTH, every: 5s, leave: true}",
            "for: LENGTH, partition: {nodes: WHO}",
            "for: LENGTH, partition: {nodes: WHO, direction: to}",
            "for: LENGTH, pause: {nodes: WHO}",
            "for: LENGTH, disk: {nodes: WHO, latency: 700ms}",
            "for: LENGTH, block: {nodes: WHO, port: rpc, direction: in}",
            "for: LENGTH, delay: {nodes: WHO, latency: 400ms, jitter: 400ms}",
        ]);
        timeline.push(format!(
            "at: {{from: 1s, to: 30s}}, {}",
            fault.replace("WHO", who).replace("LENGTH", length)
        ));
    }
    let cluster = cluster(product, servers, 0, "raft_multiplier: 1, writers: 2");
    let timeline: Vec<&str> = timeline.iter().map(String::as_str).collect();
    let mut plan = plan_of(&cluster, "latency: 1ms", "3m", &timeline);
    let config = &mut plan.cluster.servers.as_mut().expect("servers").config.raft;
    config.planted_bug = bug;
    let checks_candidates = config.checks_candidates;
    let mut simulation = Simulation::new(&plan, seed);
    simulation.advance(Time(plan.duration));
    let agents = simulation.programs().expect("agents");
    let rafts: Vec<&Raft> = (0..servers).filter_map(|slot| agents.raft(Slot(slot))).collect();
    let is_due = can_elect(&rafts, checks_candidates);
    let is_live = rafts.iter().filter(|raft| raft.is_stable()).count() == 1;
    let problem = match (count(&simulation.finish(), "raft.violations"), is_live || !is_due) {
        (0, true) => return Ok(is_due),
        (0, false) => "no leader",
        _ => "unsafe",
    };
    Err(format!("{problem} with seed {seed}: {cluster}\n{timeline:#?}"))
}
