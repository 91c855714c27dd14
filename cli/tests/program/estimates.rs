//! Tests of the time and memory estimates of `check`, and of `--memory`.

use serde_json::Value;

use crate::{Shell, assert_fits};

const SEND: &str = "{at: 1s, send: {nodes: all, to: all}}";

/// Returns a shell whose directory contains the scenario `x.yaml`.
fn with_scenario(duration: &str, cluster: &str, timeline: &str) -> Shell {
    let shell = Shell::new();
    let text = format!(
        "version: 1\nname: x\nduration: {duration}\ncluster: {{{cluster}}}\ntimeline: [{timeline}]\n"
    );
    shell.write("x.yaml", &text);
    shell
}

/// Asserts that an estimate is within a factor of two of a measurement with a release build.
#[track_caller]
fn assert_close(shell: &Shell, key: &str, measured: f64) {
    let done = shell.run("check x.yaml --format json");
    let all: Value = serde_json::from_str(&done.out).expect("JSON");
    let estimate = all[0][key].as_f64().expect("an estimate");
    assert!((0.5..2.0).contains(&(estimate / measured)), "{key}: {estimate}, not {measured}");
}

#[test]
fn time_estimates_cover_short_intervals_and_long_backlogs() {
    assert_close(&with_scenario("10m", "preset: consul-dev, nodes: 200", ""), "time_ns", 440e6);
    let cluster = "preset: consul-lan, nodes: 3000, meta_bytes: 118";
    let outage = "{at: 10s, for: 30s, partition: {groups: [{pick: 33%}, rest]}}";
    assert_close(&with_scenario("3m", cluster, outage), "time_ns", 56e9);
}

#[test]
fn memory_estimates_cover_the_process_direct_messages_and_containers() {
    assert_close(&with_scenario("1m", "nodes: 8", ""), "memory_bytes", 12e6);
    assert_close(&with_scenario("10s", "nodes: 200", SEND), "memory_bytes", 284e6);
    let containers = "{at: 1s, every: 1s, times: 40, start-container: all}";
    let swarm = with_scenario("10m", "preset: docker-networkdb, nodes: 50", containers);
    assert_close(&swarm, "memory_bytes", 38e6);
}

#[test]
fn check_names_the_workload_that_it_cannot_estimate() {
    let out = with_scenario("10s", "nodes: 200", SEND).run("check x.yaml").out;
    assert_fits(&out);
    assert!(
        out.contains("time        cannot estimate (no cost model for event `send-1`)"),
        "{out}"
    );
    assert!(out.contains("memory      about"), "{out}");

    let shell =
        with_scenario("1m", "preset: alertmanager, nodes: 3", "{at: 1s, alert: {groups: 2}}");
    let out = shell.run("check x.yaml").out;
    assert!(out.contains("memory      cannot estimate"), "{out}");
    let all: Value =
        serde_json::from_str(&shell.run("check x.yaml --format json").out).expect("JSON");
    assert!(all[0]["time_ns"].is_null() && all[0]["memory_bytes"].is_null(), "{all}");
    assert_eq!(all[0]["unmodeled"]["memory"], "event `alert-1`");
}

#[test]
fn an_absurd_number_of_prometheus_servers_is_an_error() {
    let alert = "{at: 1s, alert: {servers: 4000000000, evaluation_interval: 15s}}";
    let done = with_scenario("10s", "preset: alertmanager, nodes: 3", alert).run("check x.yaml");
    assert_eq!(done.code, 2);
    assert!(done.err.contains("x.yaml:5:") && done.err.contains("servers"), "{}", done.err);
}

#[test]
fn a_run_estimated_to_exceed_the_memory_limit_does_not_start() {
    let done = with_scenario("10s", "nodes: 200", SEND).run("run x.yaml --memory 20MB");
    assert_eq!(done.code, 1);
    assert!(done.err.contains("exceeds the 20.0 MB allowed"), "{}", done.err);
}

#[test]
#[cfg(target_os = "linux")]
fn the_memory_limit_also_applies_to_writing_the_report() {
    // Each event adds samples, which take several times as much memory in the report.
    let events = "{at: 1s, every: 1ms, user-event: {nodes: {pick: 1, repick: true}, name: news, \
                  coalesce: false}}";
    let shell = with_scenario("1h", "preset: serf-local, nodes: 40", events);
    let done = shell.run("run x.yaml --memory 24MB --out out");
    assert_eq!((done.code, done.out.as_str()), (1, ""));
    assert!(done.err.starts_with("error: memory limit of 24.0 MB exceeded"), "{}", done.err);
}
