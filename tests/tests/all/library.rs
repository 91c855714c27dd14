//! Each built-in scenario passes unchanged, and fails when the setting that it teaches is changed.
//!
//! If a setting no longer flips its scenario's verdict, either the simulator or the lesson is
//! wrong.

use wavetank::{Scenario, ScenarioReport, scenarios::library};

/// A change that makes a scenario fail.
struct VerdictFlip {
    scenario: &'static str,
    /// The setting, in the syntax of `--set`.
    path: &'static str,
    value: &'static str,
    /// The metrics whose thresholds fail after the change.
    fails: &'static [&'static str],
}

const fn flip(
    scenario: &'static str,
    path: &'static str,
    value: &'static str,
    fails: &'static [&'static str],
) -> VerdictFlip {
    VerdictFlip { scenario, path, value, fails }
}

const FLIPS: &[VerdictFlip] = &[
    flip("first-crash", "cluster.config.suspicion_mult", "8", &["detection.first"]),
    flip(
        "zone-partition",
        "cluster.config.retransmit_mult",
        "1",
        &["detection.all", "dissemination.t100"],
    ),
    flip("quiet", "cluster.config.push_pull_interval", "5s", &["bandwidth.node"]),
    flip("false-alarms", "cluster.config.suspicion_mult", "2", &["false_positives.episodes"]),
    flip("false-alarms", "cluster.config.retransmit_mult", "2", &["false_positives.episodes"]),
    flip("crash-to-everyone", "cluster.config.suspicion_mult", "8", &["detection.first"]),
    flip("update-straggler", "cluster.config.retransmit_mult", "1", &["dissemination.t999"]),
    flip("partition-heals", "cluster.config.suspicion_mult", "4", &["heal"]),
    flip("partition-heals", "timeline.split.for", "60s", &["heal"]),
    flip("partition-rejoin", "timeline.rejoin.at", "235s", &["heal"]),
    flip("churn-queues", "cluster.config.gossip_interval", "1s", &["queue.depth"]),
    flip("churn-queues", "timeline.churn.every.mean", "250ms", &["queue.depth"]),
    flip("leaver-grace", "timeline.goodbye.leave.timeout", "100ms", &["left_as_failed"]),
    flip(
        "restart-new-addresses",
        "timeline.rollout.rolling-restart.leave",
        "false",
        &["name_conflicts", "dissemination.t999"],
    ),
    flip("cost-per-zone", "cluster.config.push_pull_interval", "5s", &["bandwidth.zone"]),
    flip("cost-per-zone", "cluster.config.probe_interval", "500ms", &["packets.node"]),
    flip(
        "one-sick-node",
        "cluster.config.disable_tcp_pings",
        "true",
        &["suspicions", "resurrections"],
    ),
    flip(
        "starved-nodes",
        "cluster.config.suspicion_max_timeout_mult",
        "1",
        &["false_positives.episodes"],
    ),
    flip("all-paths-fail", "cluster.config.suspicion_mult", "3", &["post_partition.records"]),
    flip(
        "all-paths-fail",
        "cluster.config.suspicion_max_timeout_mult",
        "1",
        &["post_partition.records"],
    ),
    flip("key-rollout", "cluster.groups.old.config.encryption.keys", "[0]", &["convergence"]),
    flip("key-rollout", "cluster.groups.new.config.label", "blue", &["convergence"]),
    flip(
        "packet-budget",
        "timeline.change.update.meta_bytes",
        "512",
        &["queue.depth", "dissemination.t90"],
    ),
    flip(
        "serf-tutorial",
        "timeline.greet.query.filters.tags.role",
        "apiserver",
        &["query.acks", "query.responses"],
    ),
    flip("serf-leave-and-crash", "cluster.config.leave_propagate_delay", "3s", &["leave.time"]),
    flip("serf-partition-heal", "cluster.preset", "memberlist-lan", &["heal"]),
    flip("serf-partition-heal", "cluster.config.reconnect_interval", "1h", &["heal"]),
    flip("serf-event", "cluster.config.retransmit_mult", "1", &["event.t99", "event.missed"]),
    flip(
        "serf-query",
        "timeline.ask.query.relay_factor",
        "0",
        &["query.acks.missing", "query.responses.missing"],
    ),
    flip("serf-force-leave", "timeline.mistake.force-leave.prune", "true", &["serf.member.reap"]),
    flip("serf-snapshot-restart", "cluster.config.rejoin_after_leave", "false", &["convergence"]),
    flip("serf-rotate-key", "timeline.install.at", "21s", &["keys.failed", "convergence"]),
    flip("leader-crash", "cluster.consul.raft_multiplier", "10", &["leader.election_time"]),
    flip("rolling-upgrade", "cluster.consul.version", "1.7.3", &["leader.downtime"]),
    flip("servers-new-addresses", "cluster.consul.version", "1.7.3", &["leader.downtime"]),
    flip("lost-majority", "timeline.recovery.restart.data", "kept", &["leader.downtime"]),
    flip("consul-two-servers", "timeline.recovery.restart.data", "kept", &["leader.downtime"]),
    flip("consul-autopilot", "cluster.consul.bootstrap_expect", "6", &["leader.downtime"]),
    flip("consul-web3", "services.web3.check.interval", "1m", &["dns.stale_time"]),
    flip("consul-host-dies", "dns.ttl", "30s", &["dns.stale_time"]),
    flip("consul-lock-partition", "locks.job.lock_delay", "60s", &["locks.failover_time"]),
    flip("consul-zone-outage", "cluster.groups.server-a.nodes", "3", &["writes.outage"]),
    flip("alertmanager-silences", "cluster.nodes", "7", &["silences.late"]),
    flip("mimir-rollout", "timeline.rollout.rolling-restart.leave", "false", &["convergence"]),
    flip(
        "docker-node-offline",
        "cluster.config.bulk_sync_interval",
        "5m",
        &["endpoints.lost.time"],
    ),
    flip("how-large", "cluster.config.push_pull_interval", "1s", &["bandwidth.node"]),
    flip("queue-runaway", "timeline.churn.every.mean", "50ms", &["queue.depth"]),
    flip("ten-thousand", "cluster.config.tcp_timeout", "1ms", &["convergence"]),
    flip("hundred-thousand", "cluster.config.suspicion_mult", "20", &["detection.all"]),
    flip("million", "cluster.config.suspicion_mult", "20", &["detection.all"]),
];

/// Smaller sizes at which the large scenarios show the same effect within seconds. `make scale`
/// runs them at full size.
const SMALLER: &[(&str, u32)] =
    &[("queue-runaway", 500), ("ten-thousand", 300), ("hundred-thousand", 2500), ("million", 1000)];

fn builtin(name: &str) -> Scenario {
    let scenario = Scenario::builtin(name).expect("built in");
    match SMALLER.iter().find(|(large, _)| *large == name) {
        Some((_, nodes)) => scenario.nodes(*nodes),
        None => scenario,
    }
}

/// Returns the scenario with half of its seeds, but no fewer than five if it has that many.
fn scenario(name: &str) -> Scenario {
    let scenario = builtin(name);
    let plan = scenario.check().unwrap_or_else(|e| panic!("{e}")).plan;
    let seeds = u64::from((plan.seeds / 2).max(plan.seeds.min(5)));
    scenario.seeds(plan.seed..plan.seed + seeds)
}

fn failed(report: &ScenarioReport) -> Vec<&str> {
    report.thresholds.iter().filter(|t| !t.passed).map(|t| t.metric.as_str()).collect()
}

#[test]
fn built_in_scenarios_pass() {
    for library::Builtin { name, .. } in library::list() {
        builtin(name).run().expect(name).assert_passed();
    }
}

#[test]
fn changing_the_taught_setting_fails_each_scenario() {
    let mut wrong = Vec::new();
    // `built_in_scenarios_pass` checks that the unchanged scenarios pass.
    for VerdictFlip { scenario: name, path, value, fails } in FLIPS {
        let turned = scenario(name).set(path, value).run().expect(name);
        let failed = failed(&turned);
        for metric in fails.iter().filter(|m| !failed.contains(m)) {
            wrong.push(format!("{name} {path}={value}: {metric} passes"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn every_built_in_scenario_has_a_lesson() {
    for builtin in library::list() {
        let name = builtin.name;
        assert!(FLIPS.iter().any(|t| t.scenario == name), "{name}: missing from FLIPS");
        let scenario = Scenario::builtin(name).expect(name).check().expect(name);
        assert_eq!(scenario.plan.name, name);
        assert!(!scenario.thresholds.is_empty(), "{name}");
        assert!(scenario.warnings.0.is_empty(), "{name}: {}", scenario.warnings);
    }
}
