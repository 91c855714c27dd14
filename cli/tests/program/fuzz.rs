//! Tests of `wavetank fuzz`.

use crate::{Shell, assert_fits};

const CLUSTER: &str = "version: 1\nname: mine\nduration: 30s\ncluster: {nodes: 20}\n";

#[test]
fn a_long_partition_is_found_and_shrunk_to_one_fault_that_serf_survives() {
    let shell = Shell::new();
    shell.write("mine.yaml", CLUSTER);
    let done = shell.run("fuzz mine.yaml --junit fuzz.xml");
    assert_eq!(done.code, 99, "{}{}", done.out, done.err);
    assert_fits(&done.out);
    let minimal = shell.read("mine-failure.yaml");
    let faults: Vec<&str> = minimal.lines().filter(|line| line.contains("{at: ")).collect();
    assert!(faults.len() == 1 && faults[0].contains("partition"), "{minimal}");
    let junit = shell.read("fuzz.xml");
    assert!(junit.contains("failures=\"1\"") && junit.contains("partition: "), "{junit}");

    assert_eq!(shell.run("run mine-failure.yaml").code, 99);
    assert_eq!(shell.run("run mine-failure.yaml --preset serf-lan").code, 0);
    assert_eq!(shell.run("fuzz mine.yaml --jobs 1").out, done.out);
    assert_eq!(shell.read("mine-failure.yaml"), minimal);
}

#[test]
fn the_bounds_and_thresholds_of_the_file_apply() {
    let shell = Shell::new();
    for (more, code, phrase) in [
        ("fuzz: {faults: [partition, crash], max_duration: 2s}", 0, "PASS: no failure in 16 cases"),
        ("fuzz: {faults: crash}\nthresholds: {detection.all: max < 1s}", 99, "has 1 fault"),
        ("fuzz: {faults: update}\nthresholds: {heal: max < 1m}", 99, "no data in any case"),
        (
            "fuzz: {faults: pause, properties: []}\nthresholds: {problems: count == 0}",
            99,
            "; worst problem: ",
        ),
        ("thresholds: {bandwidth.node: avg < 1B/s}", 99, "fails without any added fault"),
        // A workload stops repeating before the cluster is expected to converge.
        (
            "fuzz: {faults: loss, settle: 1m}\ntimeline: [{at: 0s, every: 200ms, update: node-00}]",
            0,
            "PASS",
        ),
    ] {
        shell.write("mine.yaml", &format!("{CLUSTER}{more}\n"));
        let done = shell.run("fuzz mine.yaml --cases 16");
        assert!(done.code == code && done.out.contains(phrase), "{more}\n{}{}", done.out, done.err);
    }
    let done = shell.run("fuzz mine.yaml --out mine.yaml");
    assert!(done.code == 2 && done.err.contains("refusing to overwrite"), "{}", done.err);
}

#[test]
fn a_lost_majority_is_found_and_the_minimal_scenario_reproduces_it() {
    let shell = Shell::new();
    let servers = "version: 1\nname: mine\nduration: 10s\n\
                   cluster: {preset: consul-lan, nodes: 4, consul: {servers: 3}}\n";
    let fuzz = "fuzz: {faults: [disk, pause], max_duration: 20s, settle: 1m}";
    shell.write("mine.yaml", &format!("{servers}{fuzz}\n"));
    let done = shell.run("fuzz mine.yaml --cases 4");
    assert!(done.code == 0 && done.out.contains("no Raft safety violations"), "{}", done.out);

    let fuzz = "fuzz: {faults: crash, max_faults: 1, max_nodes: 70%, settle: 30s, \
                properties: has-leader}";
    shell.write("mine.yaml", &format!("{servers}{fuzz}\n"));
    let done = shell.run("fuzz mine.yaml --cases 32");
    assert!(done.code == 99 && done.out.contains("no leader at the end"), "{}", done.out);
    assert_fits(&done.out);
    assert_eq!(shell.run("run mine-failure.yaml").code, 99);
}

#[test]
fn faults_on_services_and_lock_holders_are_found_and_shrunk() {
    let shell = Shell::new();
    let consul = "version: 1\nname: mine\nduration: 10s\n\
                  cluster: {preset: consul-lan, nodes: 5, consul: {servers: 3, writers: 0}}\n\
                  services: {web: {nodes: clients, check: {interval: 5s}}}\ndns: {interval: 1s}\n\
                  locks: {job: {nodes: clients}}\n";
    let bounds = "max_faults: 1, max_duration: 30s, settle: 1s, properties: []";
    for (faults, threshold, phrase) in [
        ("[partition, release-lock]", "locks.overlaps:count==0", "partition: "),
        ("[fail-service, flap-service, deregister-service]", "dns.stale_time:max<3s", "-service: "),
    ] {
        let fuzz = format!("{{faults: {faults}, {bounds}}}");
        shell.write("mine.yaml", &format!("{consul}fuzz: {fuzz}\n"));
        let done = shell.run(&format!("fuzz mine.yaml --cases 16 --require {threshold}"));
        let is_minimal = done.out.contains("has 1 fault") && done.out.contains(phrase);
        assert!(done.code == 99 && is_minimal, "{}{}", done.out, done.err);
        assert_fits(&done.out);
        assert_eq!(shell.run("run mine-failure.yaml").code, 99);
    }
}

#[test]
fn settling_time_does_not_dilute_bandwidth_and_small_losses_are_injected() {
    let shell = Shell::new();
    let busy = "version: 1\nname: busy\nduration: 10s\ncluster: {nodes: 10}\n\
                timeline: [{at: 0s, every: 500ms, update: {nodes: {pick: 1}, meta_bytes: 400}}]\n\
                fuzz: {faults: loss, max_loss: 0.9%, properties: []}\n";
    shell.write("busy.yaml", busy);
    for threshold in ["bandwidth.node:avg<1kB/s", "packets.lost:count==0"] {
        let done = shell.run(&format!("fuzz busy.yaml --cases 16 --require {threshold}"));
        assert_eq!(done.code, 99, "{threshold}: {}{}", done.out, done.err);
    }
}
