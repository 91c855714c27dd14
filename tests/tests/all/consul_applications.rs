//! Consul's catalog, DNS and locks: comparisons with measurements of Consul 1.7.3, and public bug
//! reports. `docs/accuracy.md` describes the measurements.

use std::time::Instant;

use rayon::prelude::*;
use wavetank_sim_core::{cluster::Simulation, outcome::Outcome};

use crate::{
    common::{plan, text},
    consul::{Runs, assert_within, count, seconds},
};

/// Runs three servers, one client without faults (`c-0`), and `others` more clients.
fn runs(others: u32, sections: &str, duration: &str, timeline: &[&str], seeds: u64) -> Runs {
    let cluster = format!(
        "preset: consul-lan, coordinates: false, consul: {{version: \"1.7.3\", servers: s, writers: 0}}, \
         groups: [{{name: s, nodes: 3}}, {{name: c, nodes: 1}}, {{name: app, nodes: {others}}}]"
    );
    let plan = plan(&(text(&cluster, "latency: 100us", duration, timeline) + sections));
    Runs((1..=seeds).into_par_iter().map(|seed| Simulation::run(&plan, seed)).collect())
}

/// Returns the sections for a service with this check on all `app` nodes. `c-0` queries it.
fn web(check: &str) -> String {
    format!(
        "services: {{web: {{nodes: {{group: app}}, check: {{{check}}}}}}}\n\
         dns: {{nodes: c-0, interval: 100ms}}\n"
    )
}

/// Returns the section for a lock that `app-0` holds and `c-0` waits for.
fn job(keys: &str) -> String {
    format!("locks: {{job: {{{keys}}}}}\n")
}

const CONTEND: [&str; 2] =
    ["at: 0s, contend: {lock: job, nodes: app-0}", "at: 1s, contend: {lock: job, nodes: c-0}"];

/// Runs a fault against that lock in a cluster of ten members.
fn lock_runs(keys: &str, duration: &str, fault: &str, seeds: u64) -> Runs {
    runs(6, &job(keys), duration, &[CONTEND[0], CONTEND[1], fault], seeds)
}

/// Asserts that the median of `trials` measurements matches the simulated median within three
/// standard errors plus 0.3s of measurement noise.
#[track_caller]
fn assert_median(name: &str, simulated: &[f64], trials: u32, measured: f64) {
    let n = simulated.len() as f64;
    let error = 3.0 * (0.25 / f64::from(trials) + 0.25 / n).sqrt();
    let below = |limit: f64| simulated.iter().filter(|time| **time <= limit).count() as f64 / n;
    let median = simulated[simulated.len() / 2];
    println!("{name}: measured {measured}s, simulated {median:.1}s in {n} samples");
    assert!(
        below(measured + 0.3) >= 0.5 - error && below(measured - 0.3) <= 0.5 + error,
        "{name}: measured {measured}s, simulated {median}s"
    );
}

#[test]
fn a_failed_service_leaves_and_reenters_dns_as_measured() {
    for (check, action, trials, gone, back) in [
        ("interval: 1s", "fail-service: {mode: exit", 100, 0.7, 0.7),
        ("interval: 10s", "fail-service: {mode: exit", 61, 5.1, 5.8),
        ("ttl: 10s, heartbeat: 5s", "fail-service: {mode: exit", 107, 7.2, 0.2),
        ("interval: 1s", "fail-service: {mode: hang", 62, 10.6, 0.1),
        ("interval: 10s", "fail-service: {mode: hang", 53, 14.4, 1.4),
        ("interval: 1s", "fail-service: {mode: maintenance", 52, 0.1, 0.1),
        ("interval: 10s", "deregister-service: {nodes: all", 10, 0.1, 4.4),
    ] {
        let fail = format!("at: {{from: 1s, to: 11s}}, {action}, service: web}}");
        let recover = "at: {from: 35s, to: 55s}, recover-service: {service: web}";
        let runs = runs(8, &web(check), "67s", &[&fail, recover], 16);
        let name = format!("{action}, {check}");
        assert_median(&name, &runs.sorted("dns.stale_time"), trials, gone);
        assert_median(&(name + ", back"), &runs.sorted("dns.recovery_time"), trials, back);
    }
}

#[test]
fn a_critical_service_is_deregistered_at_the_next_reap_after_a_minute() {
    let sections = web("interval: 1s, deregister_critical_service_after: 1m");
    let runs = runs(8, &sections, "100s", &["at: 1s, fail-service: {service: web}"], 4);
    let times = runs.sorted("catalog.removal_time");
    assert_eq!(times.len(), 32);
    assert_within(times[0], 60.0, 65.0);
    assert_within(times[31], 85.0, 91.3);
}

#[test]
fn a_failed_agent_leaves_and_reenters_dns_as_measured() {
    for (fault, trials, gone, back) in [
        ("restart: {nodes: app-0, delay: 11s}", 29, 5.7, 4.1),
        ("for: 11s, partition: app-0", 30, 6.0, 3.1),
        ("rolling-restart: {nodes: app-0, leave: true, down: 3s, every: 1s}", 14, 0.8, 6.1),
        ("for: 8s, pause: app-0", 21, 5.9, 0.3),
        ("for: 15s, pause: app-0", 21, 5.9, 0.3),
    ] {
        let event = format!("at: {{from: 1s, to: 3s}}, {fault}");
        let runs = runs(6, &web("interval: 10s"), "50s", &[&event], 40);
        assert_median(fault, &runs.sorted("dns.stale_time"), trials, gone);
        assert_median(&format!("{fault}, back"), &runs.sorted("dns.recovery_time"), trials, back);
    }
    let frozen = runs(6, &web("interval: 10s"), "20s", &["at: 1s, for: 3s, pause: app-0"], 20);
    assert_eq!(frozen.sorted("dns.missing_time"), [0.0; 20]);
}

/// The leader revives a node with the check results from before its outage.
#[test]
fn a_service_that_died_during_an_outage_returns_to_dns_for_a_moment() {
    let timeline = [
        "at: 1s, restart: {nodes: app-0, delay: 11s}",
        "at: 11s, fail-service: {service: web, nodes: app-0}",
    ];
    let runs = runs(6, &web("interval: 1s"), "20s", &timeline, 30);
    assert!(runs.fraction(|run| seconds(run, "dns.stale_time").len() == 2) > 0.7);
}

/// Runs a timeline whose event `fault` hits a server, and at that moment kills the service on all
/// clients. Only probes query DNS.
fn server_fault(timeline: &[&str], duration: &str, seeds: u64) -> Runs {
    let sections = "services: {web: {nodes: {group: app}, check: {interval: 1s}}}\n\
                    dns: {interval: 250ms}\n";
    let kill = "after: {event: fault, known: none}, fail-service: {service: web}";
    runs(8, sections, duration, &[timeline, &[kill]].concat(), seeds)
}

#[test]
fn a_dead_follower_keeps_dead_services_in_dns_longer_than_a_dead_leader() {
    let leader = server_fault(&["at: {from: 1s, to: 11s}, id: fault, crash: leader"], "45s", 24);
    assert_median("leader", &leader.sorted("dns.stale_time"), 12, 15.4);

    // One third of the clients use the dead follower, so their updates are late.
    let kill = "id: fault, crash: {nodes: {nodes: followers, pick: 1}}";
    let all = server_fault(&[&format!("at: 1s, {kill}")], "5s", 40).sorted("dns.stale_time");
    assert_within(all.partition_point(|time| *time < 3.0) as f64 / all.len() as f64, 0.58, 0.75);

    // Before each measured trial, a restarted server had triggered a full sync on all clients.
    let restart = "at: 1s, restart: {nodes: {nodes: followers, pick: 1}, delay: 9s}";
    let fault = format!("at: {{from: 30s, to: 40s}}, {kill}");
    let follower = server_fault(&[restart, &fault], "140s", 24);
    let all = follower.sorted("dns.stale_time");
    let late = &all[all.partition_point(|time| *time < 3.0)..];
    assert_median("follower", late, 40, 62.0);
    assert_within(late[late.len() - 1], 85.0, 105.0);
    assert!(follower.sorted("dns.stale_time.sync").last().is_some_and(|time| *time > 84.0));
}

#[test]
fn without_a_quorum_dns_keeps_its_old_answers() {
    let timeline = ["at: 1s, crash: [s-0, s-1]", "at: 1s, fail-service: {service: web}"];
    let runs = runs(4, &web("interval: 1s"), "30s", &timeline, 8);
    assert_eq!(runs.sorted("dns.stale_time"), [f64::INFINITY; 32]);
    assert!(runs.0.iter().all(|run| count(run, "dns.failed") <= 4));
}

#[test]
fn queries_fail_while_no_server_is_reachable() {
    let sections = "services: {web: {nodes: {group: app}}}\n";
    let run = &runs(2, sections, "60s", &["at: 6s, partition: {nodes: servers}"], 1).0[0];
    assert_within(count(run, "dns.failed") as f64 / count(run, "dns.queries") as f64, 8.5, 9.5);
}

#[test]
fn a_temporary_fault_does_not_revive_a_dead_service() {
    let hang = "at: 5s, for: 5s, fail-service: {service: web, mode: hang}";
    let timeline = ["at: 1s, fail-service: {service: web}", hang];
    let runs = runs(2, &web("interval: 1s"), "20s", &timeline, 1);
    assert_eq!(runs.sorted("dns.stale_time").len(), 2);
    assert!(runs.sorted("dns.recovery_time").is_empty());
}

#[test]
fn an_unfinished_stale_period_is_infinite_in_its_current_stage() {
    let sections = "services: {web: {nodes: {group: app}, check: {interval: 1s}}}\n\
                    dns: {nodes: c-0, ttl: 1000h}\n";
    let runs = runs(1, sections, "10s", &["at: 1s, fail-service: {service: web}"], 1);
    assert_eq!(runs.sorted("dns.stale_time.ttl"), [f64::INFINITY]);
    assert_within(runs.median("dns.stale_time.raft"), 0.0, 0.1);
}

#[test]
fn queries_fail_and_hang_after_a_server_fault_as_measured() {
    let sections = |allow_stale: bool| {
        format!(
            "services: {{web: {{nodes: {{group: app}}}}}}\n\
             dns: {{nodes: c-0, interval: 250ms, allow_stale: {allow_stale}}}\n"
        )
    };
    let failed = |runs: &Runs| {
        let mut all: Vec<f64> = runs.0.iter().map(|run| count(run, "dns.failed") as f64).collect();
        all.sort_by(f64::total_cmp);
        all
    };
    let kill = "at: {from: 1s, to: 11s}, crash: leader";
    assert!(failed(&runs(4, &sections(true), "35s", &[kill], 20))[19] <= 4.0);
    let consistent = runs(4, &sections(false), "35s", &[kill], 30);
    assert_median("failed queries without allow_stale", &failed(&consistent), 12, 26.0);
    assert_median("longest held query", &consistent.sorted("dns.query_time"), 12, 7.1);

    // A client that also watches and renews locks keeps switching back to the dead leader.
    let keys = "nodes: c-0, monitor_retries: 1000, monitor_retry_time: 200ms";
    let locked = sections(true) + &format!("locks: {{a: {{{keys}, ttl: 0s}}, b: {{{keys}}}}}\n");
    assert_median(
        "failed queries with locks",
        &failed(&runs(4, &locked, "35s", &[kill], 20)),
        12,
        12.0,
    );

    let silent = "at: {from: 1s, to: 31s}, crash: {nodes: {nodes: followers, pick: 1}, kind: host}";
    let times = runs(4, &sections(true), "75s", &[silent], 45).sorted("dns.query_time");
    let hanging = &times[times.partition_point(|time| *time < 1.0)..];
    assert_within(hanging.len() as f64, 7.0, 23.0);
    assert_within(hanging[0], 9.9, 20.0);
    assert_within(hanging[hanging.len() - 1], 30.0, 40.5);
}

/// A server without a leader holds every query for 7s. If each retry scans the held queries, the
/// outage takes about 40 times as long as the calm run, instead of twice as long.
#[test]
fn held_queries_do_not_slow_each_other_down() {
    let cluster = "preset: consul-lan, nodes: 30, consul: {version: \"1.7.3\", servers: 3}";
    let sections = "services: {web: {nodes: clients}, api: {nodes: clients}}\n\
                    dns: {nodes: clients, interval: 10ms, allow_stale: false}\n";
    let run = |timeline: &[&str]| {
        let plan = plan(&(text(cluster, "latency: 100us", "12s", timeline) + sections));
        let started = Instant::now();
        let hanging = count(&Simulation::run(&plan, 1), "dns.hanging");
        (started.elapsed(), hanging)
    };
    // Other tests compete for the CPU, so one of three attempts is enough.
    let is_fast = (0..3).any(|_| {
        let ((calm, _), (outage, hanging)) =
            (run(&[]), run(&["at: 0s, crash: [node-00, node-01]"]));
        println!("calm: {calm:?}, outage: {outage:?}");
        assert!(hanging > 10_000, "only {hanging} queries were held");
        outage < 10 * calm
    });
    assert!(is_fast, "the outage took more than 10 times as long as the calm run");
}

#[test]
fn locks_are_freed_and_taken_over_as_measured() {
    let (serf, ttl) = ("ttl: 0s", "ttl: 10s, serf_health: false");
    for (session, fault, trials, freed, taken) in [
        (serf, "crash", 29, 5.7, 20.8),
        (serf, "partition", 30, 5.9, 20.8),
        (serf, "leave", 14, 0.8, 15.8),
        (ttl, "crash", 29, 17.4, 32.5),
        (ttl, "partition", 30, 17.8, 32.9),
        (ttl, "leave", 14, 0.7, 15.8),
    ] {
        let keys = format!("{session}, retry_interval: 200ms");
        let event = format!("at: {{from: 6s, to: 11s}}, {fault}: app-0");
        let (name, runs) = (format!("{fault}, {session}"), lock_runs(&keys, "50s", &event, 40));
        assert_median(&name, &runs.sorted("locks.release_time"), trials, freed);
        assert_median(&(name + ", taken"), &runs.sorted("locks.failover_time"), trials, taken);
    }
}

#[test]
fn a_frozen_agent_loses_locks_as_measured() {
    let (serf, ttl) = ("ttl: 0s", "ttl: 10s, serf_health: false");
    for (session, frozen, low, high) in [
        (serf, 3, 0.0, 0.0),
        (serf, 8, 0.85, 1.0),
        (serf, 15, 1.0, 1.0),
        (ttl, 8, 0.0, 0.0),
        (ttl, 15, 0.0, 0.1),
        (ttl, 21, 1.0, 1.0),
    ] {
        let event = format!("at: {{from: 6s, to: 11s}}, for: {frozen}s, pause: app-0");
        let runs = lock_runs(session, "35s", &event, 20);
        assert_within(runs.fraction(|run| count(run, "locks.lost") > 0), low, high);
    }
}

#[test]
fn a_new_leader_keeps_sessions_and_restarts_their_timers() {
    let kill = "at: 10s, crash: leader";
    let kept = lock_runs("ttl: 0s, monitor_retries: 30", "40s", kill, 12);
    assert_eq!(kept.fraction(|run| count(run, "locks.lost") > 0), 0.0);
    let timeline = [CONTEND[0], kill, "at: 10s, release-lock: {lock: job, mode: kill}"];
    for run in runs(1, &job("ttl: 10s"), "70s", &timeline, 12).0 {
        let elected = seconds(&run, "leader.election_time")[0];
        assert_within(seconds(&run, "locks.release_time")[0] - elected, 19.9, 20.4);
    }
}

#[test]
fn consul_lock_stops_in_time_after_a_crash_but_not_in_a_partition() {
    let run = |fault| {
        let event = format!("at: {{from: 3s, to: 33s}}, {fault}: app-0");
        runs(4, &job("preset: consul-lock"), "120s", &[CONTEND[0], CONTEND[1], &event], 40)
    };
    let (killed, isolated) = (run("crash"), run("partition"));
    assert_median("killed, stops", &killed.sorted("locks.stop_time"), 4, 3.0);
    assert_median("killed, rival", &killed.sorted("locks.failover_time"), 4, 20.9);
    assert_eq!(killed.sorted("locks.overlap_time"), [0.0; 40]);
    assert_median("isolated, stops", &isolated.sorted("locks.stop_time"), 8, 44.0);
    assert_median("isolated, rival", &isolated.sorted("locks.failover_time"), 8, 20.9);
    assert!(isolated.fraction(|run| count(run, "locks.overlaps") == 1) > 0.9);
}

/// Returns the single sample of a metric.
#[track_caller]
fn only(run: &Outcome, metric: &str) -> f64 {
    let all = seconds(run, metric);
    assert_eq!(all.len(), 1, "{metric}: {all:?}");
    all[0]
}

/// hashicorp/consul#811.
#[test]
fn a_dead_host_leaves_dns_but_stays_in_the_catalog() {
    let sections = web("interval: 60s, deregister_critical_service_after: 1m");
    for run in runs(2, &sections, "10m", &["at: 5s, crash: {nodes: app-0, kind: host}"], 2).0 {
        assert_within(only(&run, "dns.stale_time"), 5.0, 10.0);
        // Only the dead agent itself could deregister the service.
        assert_eq!(only(&run, "catalog.removal_time"), f64::INFINITY);
    }
}

/// hashicorp/consul#9788 and #18271.
#[test]
fn an_isolated_holder_stops_only_after_its_rival_has_started() {
    let runs = lock_runs("preset: consul-lock", "2m", "at: 10s, partition: app-0", 8);
    for run in runs.0 {
        let [freed, taken, stopped] =
            ["release", "failover", "stop"].map(|step| only(&run, &format!("locks.{step}_time")));
        assert!(freed + 15.0 <= taken && taken < stopped, "{freed} {taken} {stopped}");
        assert_within(only(&run, "locks.overlap_time") - (stopped - taken), -1e-6, 1e-6);
    }
}

/// hashicorp/vault#2949, #1719 and #4352.
#[test]
fn vault_fails_over_after_the_lock_delay_and_twice_the_ttl() {
    let failover = |keys: &str, fault: &str| {
        let (keys, event) = (format!("preset: vault, {keys}"), format!("at: 20s, {fault}"));
        lock_runs(&keys, "80s", &event, 12).median("locks.failover_time")
    };
    let kill = "release-lock: {lock: job, mode: kill}";
    assert_within(failover("", "crash: {nodes: app-0, kind: host}"), 20.0, 33.0);
    assert_within(failover("", kill), 37.5, 45.0);
    assert_within(failover("", "release-lock: {lock: job}"), 0.0, 0.1);
    assert_within(failover("ttl: 2s", kill), 18.0, 19.1);
}

/// zalando/patroni#2070 and #879.
#[test]
fn a_patroni_primary_outlives_its_session_when_its_agent_leaves() {
    let leave = "at: {from: 20s, to: 30s}, leave: app-0";
    for run in lock_runs("preset: patroni", "60s", leave, 12).0 {
        assert_within(only(&run, "locks.release_time"), 0.0, 1.5);
        assert_within(only(&run, "locks.failover_time"), 0.0, 1.6);
        assert_within(only(&run, "locks.stop_time"), only(&run, "locks.failover_time"), 20.0);
        assert_eq!(count(&run, "locks.overlaps"), 1);
    }
}
