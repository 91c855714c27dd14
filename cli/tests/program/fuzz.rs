//! Tests of `wavetank fuzz`.

use crate::{Shell, assert_fits};

const CLUSTER: &str = "version: 1\nname: mine\nduration: 30s\ncluster: {nodes: 6}\n";

#[test]
fn a_long_partition_is_found_and_shrunk_to_one_fault_that_serf_survives() {
    let shell = Shell::new();
    shell.write("mine.yaml", &format!("{CLUSTER}fuzz: {{faults: [partition, loss]}}\n"));
    let done = shell.run("fuzz mine.yaml --junit fuzz.xml");
    assert_eq!(done.code, 99, "{}{}", done.out, done.err);
    assert_fits(&done.out);
    assert!(done.out.contains("--set cluster.preset=serf-lan"), "{}", done.out);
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
fn the_bounds_and_thresholds_of_the_fuzz_section_apply() {
    let shell = Shell::new();
    for (more, code, phrase) in [
        (
            "fuzz: {faults: [partition, crash], max_duration: 2s}\nthresholds: {heal: max < 1ns}",
            0,
            "Ignored the scenario's 1 threshold",
        ),
        ("fuzz: {faults: crash, thresholds: {detection.all: max < 1s}}", 99, "has 1 fault"),
        ("fuzz: {faults: update, thresholds: {heal: max < 1m}}", 99, "no data in any case"),
        ("fuzz: {thresholds: {bandwidth.node: avg < 1B/s}}", 99, "fails without any added fault"),
        // A workload stops repeating before the cluster is expected to converge.
        (
            "fuzz: {faults: loss, settle: 1m, properties: converges}\n\
             timeline: [{at: 0s, every: 200ms, update: node-0}]",
            0,
            "PASS",
        ),
    ] {
        shell.write("mine.yaml", &format!("{CLUSTER}{more}\n"));
        let done = shell.run("fuzz mine.yaml --cases 4");
        assert!(done.code == code && done.out.contains(phrase), "{more}\n{}{}", done.out, done.err);
    }
    let done = shell.run("fuzz mine.yaml --out mine.yaml");
    assert!(done.code == 2 && done.err.contains("refusing to overwrite"), "{}", done.err);
}

#[test]
fn a_cluster_that_keeps_flapping_has_not_recovered() {
    let shell = Shell::new();
    shell.write("mine.yaml", &format!("{CLUSTER}fuzz: {{properties: recovers}}\n"));
    let lossy = "fuzz mine.yaml --cases 1 --loss 20%";
    assert_eq!(shell.run(lossy).code, 0);
    let impatient = "--set suspicion_mult=1 --set disable_tcp_pings=true --set indirect_checks=0";
    let done = shell.run(&format!("{lossy} {impatient}"));
    assert!(done.code == 99 && done.out.contains("false positives"), "{}{}", done.out, done.err);
    assert_eq!(shell.run("run mine-failure.yaml").code, 99);
}

#[test]
fn a_missing_reconnect_is_blamed_only_if_reconnecting_helps() {
    let shell = Shell::new();
    shell.write("mine.yaml", &format!("{CLUSTER}fuzz: {{faults: restart, max_faults: 1}}\n"));
    let done = shell.run("fuzz mine.yaml --cases 2 --latency 5ms --set tcp_timeout=1ms");
    assert!(done.out.contains("never joined") && !done.out.contains("Fix:"), "{}", done.out);
}

#[test]
fn too_few_retransmits_are_found_and_blamed_but_slow_gossip_is_not() {
    let shell = Shell::new();
    let fuzz = "fuzz: {faults: update, properties: no-missed-updates}";
    shell.write("mine.yaml", &format!("{CLUSTER}{fuzz}\n"));
    let slow = "fuzz mine.yaml --cases 2 --set gossip_nodes=1";
    assert_eq!(shell.run(slow).code, 0);
    let done = shell.run(&format!("{slow} --set retransmit_mult=1"));
    let fix = "Fix: Change `retransmit_mult` from 1 to 4, as in the preset.";
    assert!(done.code == 99 && done.out.contains(fix), "{}{}", done.out, done.err);
    assert_fits(&done.out);
    assert_eq!(shell.run("run mine-failure.yaml").code, 99);
    assert_eq!(shell.run("run mine-failure.yaml --set retransmit_mult=4").code, 0);
}

#[test]
fn opt_in_faults_find_an_agent_exit_a_lost_quorum_and_a_dead_instance() {
    let shell = Shell::new();
    for (cluster, fault, finding) in [
        ("serf-lan, nodes: 4", "readdress", "Agent exit"),
        (
            "consul-lan, nodes: 3, consul: {servers: 3, writers: 0}",
            "permanent-loss",
            "Leader outage",
        ),
        ("dskit, nodes: 3", "reuse-address", "no auto-forget"),
    ] {
        let fuzz = format!("{{faults: {fault}, max_faults: 1, max_nodes: 100%, max_duration: 2s}}");
        let text = format!("version: 1\nname: mine\nduration: 1s\ncluster: {{preset: {cluster}}}");
        shell.write("mine.yaml", &format!("{text}\nfuzz: {fuzz}\n"));
        let done = shell.run("fuzz mine.yaml --cases 8");
        assert!(done.code == 99 && done.out.contains(finding), "{}{}", done.out, done.err);
        assert_fits(&done.out);
        assert_eq!(shell.run("run mine-failure.yaml").code, 99);
    }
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
        let done = shell.run(&format!("fuzz mine.yaml --cases 32 --require {threshold}"));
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
