//! Verdicts on Consul's services and locks.

use wavetank_sim_core::{
    cluster::Simulation,
    outcome::{Outcome, Reason},
};

use crate::{
    common::{plan, text},
    consul::{assert_within, count, seconds},
};

/// Runs a scenario from `tests/data/verdicts` after replacing parts of its text.
fn case(name: &str, edits: &[(&str, &str)]) -> Outcome {
    let mut text = super::case(name).text().to_owned();
    for (old, new) in edits {
        assert!(text.contains(old), "{name} lacks `{old}`");
        text = text.replace(old, new);
    }
    Simulation::run(&plan(&text), 1)
}

/// Runs three servers (`s`) and four clients (`c`).
fn run(cluster: &str, sections: &str, duration: &str, timeline: &[&str]) -> Outcome {
    let cluster = format!(
        "preset: consul-lan, coordinates: false, consul: {{servers: s, writers: 0}}, \
         groups: [{{name: s, nodes: 3}}, {{name: c, nodes: 4}}], {cluster}"
    );
    Simulation::run(&plan(&(text(&cluster, "loss: 1%", duration, timeline) + sections)), 1)
}

const WEB: &str = "services: {web: {nodes: {group: c}, check: {interval: 2s, timeout: 1s}}}\n";
const JOB: &str = "locks: {job: {nodes: {group: c}}}\n";

/// Returns the sections for the service `web` with one resolver, `c-0`.
fn web(dns: &str) -> String {
    format!("{WEB}dns: {{nodes: c-0, interval: 1s, {dns}}}\n")
}

fn longest(run: &Outcome, metric: &str) -> f64 {
    seconds(run, metric).into_iter().reduce(f64::max).expect("a sample")
}

/// Returns the subject and reason of a check's problems, and whether each has ended.
fn problems<'a>(run: &'a Outcome, check: &str) -> Vec<(&'a str, Reason, bool)> {
    let own = run.problems.iter().filter(|problem| problem.metric == check);
    own.map(|problem| (problem.subject.as_str(), problem.reason, problem.until.is_some())).collect()
}

#[test]
fn pausing_the_resolver_does_not_shorten_the_stale_time() {
    let stale = |pause| {
        let edits = [("for: 10ms", pause), ("duration: 10m", "duration: 150s")];
        seconds(&case("brief-pauses-shorten-stale-dns", &edits), "dns.stale_time")
    };
    let (brief, long) = (stale("for: 10ms"), stale("for: 1s"));
    assert_eq!((brief.len(), long.len()), (1, 1));
    assert!(brief[0] > 20.0, "{brief:?}");
    assert_within(long[0], brief[0] - 0.3, brief[0] + 0.3);
}

#[test]
fn a_pause_does_not_hide_a_cached_answer() {
    let timeline =
        ["at: 1s, fail-service: {service: web, nodes: c-1}", "at: 9s, for: 1s, pause: c-0"];
    let run = run("", &web("ttl: 1000h"), "20s", &timeline);
    assert_eq!(seconds(&run, "dns.stale_time"), [f64::INFINITY]);
}

#[test]
fn cache_hits_count_as_requests() {
    let requests = |dns| {
        let edits = [("duration: 5m", "duration: 80s"), ("timeline:", dns)];
        let run = case("dns-cache-looks-harmful", &edits);
        (count(&run, "dns.queries") + count(&run, "dns.failed"), count(&run, "dns.failed"))
    };
    let (plain, cached) = (requests("timeline:"), requests("dns: {ttl: 5s}\ntimeline:"));
    assert_within(cached.0 as f64 / plain.0 as f64, 0.99, 1.01);
    assert!(cached.1 <= plain.1, "{cached:?} {plain:?}");
}

#[test]
fn a_long_stale_period_is_a_problem_although_it_ends() {
    let run = case("ten-minutes-stale-no-problems", &[]);
    assert_eq!(problems(&run, "problems.dns"), [("web on node-4", Reason::DeadInstance, true)]);
    assert_eq!(count(&run, "dns.missed"), 1);
}

#[test]
fn stopped_probes_are_replaced_by_clients_that_start_later() {
    let run = case("replaced-clients-end-measurement", &[]);
    assert_eq!(problems(&run, "problems.dns"), [("web on b-1", Reason::DeadInstance, false)]);
    let endless = run.samples.iter().filter(|s| s.metric.name == "dns.stale_time");
    let observers = endless.filter(|sample| sample.value.is_none()).map(|s| s.observer.as_str());
    assert_eq!(observers.filter(|observer| observer.starts_with("b-")).count(), 3);
}

#[test]
fn wrong_answers_count_after_every_resolver_is_gone() {
    let timeline = [
        "at: 1s, crash: {nodes: c-0, kind: host}",
        "at: 1s, for: 20s, fail-service: {service: web, nodes: c-1}",
        "at: 20s, disk: {nodes: servers}",
        "at: 30s, fail-service: {service: web, nodes: c-2}",
    ];
    let run = run("", &web(""), "90s", &timeline);
    let expected = [
        ("web on c-1", Reason::MissingInstance, false),
        ("web on c-2", Reason::DeadInstance, false),
    ];
    assert_eq!(problems(&run, "problems.dns"), expected);
    assert_eq!(count(&run, "dns.missed"), 2);
    assert_eq!(
        ["dns.stale_time", "dns.missing_time"].map(|m| longest(&run, m)),
        [f64::INFINITY; 2]
    );
}

#[test]
fn a_frozen_follower_is_wrong_only_if_it_may_answer() {
    let timeline = [
        "at: 1s, disk: {nodes: {nodes: followers, pick: 1}}",
        "at: 2s, fail-service: {service: web, nodes: c-1}",
    ];
    let stale = run("", &web("allow_stale: true"), "30s", &timeline);
    assert_eq!(problems(&stale, "problems.dns"), [("web on c-1", Reason::DeadInstance, false)]);
    assert_eq!(longest(&stale, "dns.stale_time"), f64::INFINITY);
    assert_eq!(count(&run("", &web("allow_stale: false"), "30s", &timeline), "problems.dns"), 0);
}

#[test]
fn an_agent_without_a_server_is_a_problem_although_it_has_no_resolver() {
    let run = run("", &web(""), "10s", &["at: 9s, block: {nodes: c-3, port: rpc}"]);
    assert_eq!(problems(&run, "problems.dns"), [("all services in dc1", Reason::NoServer, false)]);
}

#[test]
fn faults_that_consul_repairs_are_not_problems() {
    let fail = "at: 11s, fail-service: {service: web, nodes: [c-1, c-2, c-3]}";
    for (cluster, timeline) in [
        ("start: joining", &[][..]),
        ("", &["at: 10s, crash: {nodes: holder, kind: host}"]),
        ("", &["at: 10s, crash: {nodes: leader, kind: host}", fail]),
        ("", &["at: 10s, crash: {nodes: {nodes: followers, pick: 1}}", fail]),
        ("", &["at: 10s, rolling-restart: {nodes: all, leave: true, down: 3s, every: 25s}"]),
        ("", &["at: 10s, partition: {groups: [c-0, c-1]}"]),
    ] {
        let run = run(cluster, &(web("") + JOB), "200s", timeline);
        let found = ["problems.dns", "problems.locks"].map(|check| problems(&run, check));
        assert!(found.iter().all(Vec::is_empty), "{cluster} {timeline:?}: {found:?}");
    }
}

#[test]
fn contenders_that_cannot_reach_a_server_are_not_excused() {
    let run = case("lock-without-holder-excused", &[]);
    assert_eq!(problems(&run, "problems.locks"), [("job", Reason::NoServer, false)]);
    assert_eq!(count(&run, "locks.missed"), 1);
    assert_eq!(longest(&run, "locks.failover_time"), f64::INFINITY);
}

#[test]
fn a_holder_that_can_reach_only_the_leader_works() {
    let run = case("working-holder-called-failed", &[]);
    assert_eq!(problems(&run, "problems.locks"), []);
    assert!(seconds(&run, "locks.failover_time").iter().all(|time| *time < 30.0));
}

#[test]
fn a_lock_that_is_never_acquired_is_a_problem_across_restarts() {
    let timeline =
        ["at: 0s, disk: {nodes: servers}", "at: 40s, restart: {nodes: {group: c}, delay: 2s}"];
    let run = run("", JOB, "70s", &timeline);
    assert_eq!(count(&run, "locks.acquired"), 0);
    assert_eq!(problems(&run, "problems.locks"), [("job", Reason::NoHolder, false)]);
    assert_eq!(longest(&run, "locks.failover_time"), f64::INFINITY);
}

#[test]
fn a_lock_without_contenders_needs_no_holder() {
    let run = run("", JOB, "90s", &["at: 5s, crash: {nodes: {group: c}}"]);
    assert_eq!((count(&run, "problems.locks"), count(&run, "locks.missed")), (0, 0));
}

#[test]
fn a_leaving_agent_that_registers_again_is_left_to_the_reconcile() {
    let run = run("", WEB, "125s", &["at: 60s, leave: {nodes: c-2, stop_after: 30s}"]);
    assert_within(longest(&run, "dns.stale_time"), 35.0, 60.0);
    assert_eq!(problems(&run, "problems.dns"), []);
}
