//! Verdicts on Raft's progress, Nomad and releases.

use serde_json::Value;
use wavetank::{
    Scenario,
    trace::{self, Filter, LineKind},
};
use wavetank_sim_core::{metrics::WRITES_LATENCY, outcome::Outcome};

use super::{case, run_case};
use crate::{
    common::text,
    consul::{assert_within, count},
};

/// Returns a function that lists the times, in seconds, of the trace lines with a key and value.
fn traced(scenario: &Scenario, seed: u64) -> impl Fn(&str, &str) -> Vec<f64> + use<> {
    let filter = Filter { kinds: vec![LineKind::Process, LineKind::Other], ..Filter::default() };
    let (_, text) = trace::run(&scenario.check().unwrap().plan, seed, filter);
    let lines: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    move |key, value| {
        let found = lines.iter().filter(|line| line[key] == value);
        found.map(|line| line["time_ns"].as_f64().unwrap() / 1e9).collect()
    }
}

/// Returns the latencies of all successful writes in seconds, in ascending order.
fn latencies(run: &Outcome) -> Vec<f64> {
    let histogram = run.histograms.iter().find(|h| h.metric == &WRITES_LATENCY).unwrap();
    let repeat = |&(value, count): &(u64, u64)| vec![value as f64 / 1e9; count as usize];
    histogram.values.iter().flat_map(repeat).collect()
}

#[test]
fn a_slow_disk_delays_writes_as_much_as_measured() {
    let run = run_case("slow-disk-stops-all-writes", 1);
    let mut all = latencies(&run);
    assert_eq!((all.len() as u64, count(&run, "writes.failed")), (count(&run, "writes"), 0));
    // Both writers start 10 writes before the fault.
    let slow = all.split_off(20);
    assert!(slow.len() >= 150 && all.iter().all(|latency| *latency < 0.01), "{all:?} {slow:?}");
    // The measured median of 150 writes must be within three standard errors.
    let below = slow.iter().filter(|latency| **latency <= 0.37).count() as f64 / slow.len() as f64;
    let error = (0.25 / 150.0 + 0.25 / slow.len() as f64).sqrt();
    assert_within(below, 0.5 - 3.0 * error, 0.5 + 3.0 * error);
}

#[test]
fn nomad_servers_that_leave_together_exit_within_5s_and_remove_only_the_leader() {
    for seed in 1..=3 {
        let times = traced(&case("nomad-leave-outlasts-its-limit"), seed);
        let exits = times("what", "stopped");
        assert_eq!((exits.len(), exits.last()), (3, Some(&15.0)));
        assert_eq!(times("command", "RemoveServer"), [10.0]);
    }
}

#[test]
fn a_new_leader_promotes_at_its_first_tick_only_with_the_autopilot_library() {
    let nomad = case("nomad-promotes-a-tick-late");
    let consul = |version: &str| {
        let text = nomad.text().replace("preset: nomad", "preset: consul-lan");
        let section = format!("consul: {{raft_multiplier: 1, version: \"{version}\"");
        Scenario::raw("consul", &text.replace("nomad: {version: \"1.11.3\"", &section))
    };
    for (scenario, wait) in [
        (nomad.clone(), 10.0),
        (nomad.clone().set("cluster.nomad.server_stabilization_time", "30s"), 10.0),
        (nomad.clone().set("cluster.nomad.version", "1.3.0"), 20.0),
        (consul("1.9.0"), 10.0),
        (consul("1.8.0"), 20.0),
    ] {
        let times = traced(&scenario, 1);
        let elected = *times("role", "leader").last().unwrap();
        assert_within(times("command", "AddVoter")[0] - elected, wait - 0.001, wait + 0.1);
    }
}

fn warnings(scenario: &Scenario) -> Vec<String> {
    let all = scenario.check().unwrap().warnings.0.into_iter();
    all.map(|warning| format!("{}: {}", warning.message, warning.help.unwrap())).collect()
}

/// Returns the warnings about a release of a preset's product.
fn release_warnings(preset: &str, release: &str) -> Vec<String> {
    let key = match preset {
        "consul-lan" => format!("consul: {{servers: 3, version: \"{release}\"}}"),
        "nomad" => format!("nomad: {{servers: 3, version: \"{release}\"}}"),
        _ => format!("release: \"{release}\""),
    };
    let cluster = format!("preset: {preset}, nodes: 3, {key}");
    warnings(&Scenario::raw("test", &text(&cluster, "", "1s", &[""; 0])))
}

#[test]
fn a_warning_names_the_difference_and_the_release_that_is_used() {
    assert_eq!(
        warnings(&case("release-not-emulated")),
        [
            "cluster.release: Alertmanager 0.15.3 never looks up its peers in DNS again; this is not \
          simulated: Wavetank uses the behavior of Alertmanager 0.16 instead"
        ]
    );
    for (preset, release, difference, used) in [
        ("memberlist-lan", "0.5.0", "reaps", "memberlist 0.2.2"),
        ("memberlist-lan", "1.0.0", "newer", "memberlist 0.6.0"),
        ("serf-lan", "0.7.0", "Lifeguard", "Serf 0.9.4"),
        ("serf-lan", "0.8.2", "older", "Serf 0.9.4"),
        ("consul-lan", "0.4.1", "older", "Consul 0.5.0"),
        ("consul-lan", "0.6.4", "Lifeguard", "Consul 0.7"),
        ("consul-lan", "2.0.0", "newer", "Consul 1.22.0"),
        ("nomad", "0.12.9", "older", "Nomad 1.0.0"),
        ("alertmanager", "0.14.0", "does not use memberlist", "Alertmanager 0.16"),
        ("dskit", "2.14.3", "one at a time", "Mimir 3.2"),
        ("dskit", "loki 2.9.0", "one at a time", "Loki 3.7"),
        ("docker-networkdb", "17.03.2-ce", "never rejoins", "Docker 28"),
        ("docker-networkdb", "30", "newer", "Docker master"),
    ] {
        let all = release_warnings(preset, release);
        let is_right = |text: &String| text.contains(difference) && text.contains(used);
        assert!(matches!(&all[..], [only] if is_right(only)), "{preset} {release}: {all:?}");
    }
}

#[test]
fn simulated_releases_get_no_warning() {
    for (preset, releases) in [
        ("memberlist-lan", ["0.2.2", "0.6.1"]),
        ("serf-lan", ["0.9.4", "0.10.4"]),
        ("consul-lan", ["0.7.0", "1.22.5"]),
        ("nomad", ["1.0.0", "1.11.3"]),
        ("alertmanager", ["0.16.0", "v0.34.1"]),
        ("dskit", ["2.15.0", "Tempo 3.0.2"]),
        ("docker-networkdb", ["18.06.1", "29.7.2"]),
    ] {
        for release in releases {
            assert_eq!(release_warnings(preset, release), [""; 0], "{preset} {release}");
        }
    }
}
