//! Tests of how the commands present Consul's DNS and locks.

use crate::{Shell, assert_fits};

const CLUSTER: &str = "version: 1\nname: apps\n\
                       cluster: {preset: consul-lan, nodes: 3, consul: {servers: 1, writers: 0}}\n";
const SERVICE: &str = "duration: 20s\ndns: {interval: 500ms}\n\
                       services: {web: {nodes: clients, port: 81, check: {interval: 2s}}}\n";
const LOCK: &str =
    "duration: 25s\nlocks: {job: {nodes: clients, lock_delay: 1s, monitor_retries: 99}}\n";

/// Returns a shell whose `apps.yaml` has these sections and one event at 2s.
fn shell(sections: &str, action: &str) -> Shell {
    let shell = Shell::new();
    shell.write("apps.yaml", &format!("{CLUSTER}{sections}timeline: [{{at: 2s, {action}}}]\n"));
    shell
}

#[test]
fn the_largest_dns_stage_depends_on_the_settings() {
    let shell = shell(SERVICE, "fail-service: {service: web, nodes: node-2}");
    for (ttl, stage) in [("0s", "detection"), ("15s", "TTL")] {
        let done = shell.run(&format!("run apps.yaml --seeds 3 --set dns.ttl={ttl} --out run"));
        assert_fits(&done.out);
        assert!(done.out.contains(&format!("largest stage: {stage}")), "{}", done.out);
        assert_eq!(shell.run("plot run --kind dns-stages").code, 0);
        assert_eq!(shell.read("dns-stages.svg"), shell.read("run/plots/dns-stages.svg"));
    }
    for (command, label) in [
        ("sweep --vary dns.ttl=0s,15s", "dns.ttl 15s"),
        ("compare --with=dns.ttl=15s", "15s"),
        (
            "tune --goal dns.stale_time --conditions none --vary services.web.check.interval=1s,2s",
            "current",
        ),
    ] {
        let folder = &command[..4];
        let done = shell.run(&format!("{command} apps.yaml --seeds 4 --out {folder}"));
        assert!(done.out.contains("Dead in DNS"), "{}{}", done.out, done.err);
        assert!(shell.read(&format!("{folder}/plots/dns-stages.svg")).contains(label), "{command}");
    }
}

#[test]
fn the_stages_plot_reports_pending_changes() {
    let shell = shell(SERVICE, "fail-service: {service: web, nodes: node-2}");
    let done = shell.run("plot apps.yaml --kind dns-stages --vary dns.ttl=0s,30s");
    assert_fits(&done.out);
    let pending: Vec<_> = done.out.lines().filter(|line| line.contains("pending")).collect();
    assert!(matches!(pending[..], [line] if line.contains("dns.ttl 30s")), "{}", done.out);
}

#[test]
fn two_lock_holders_appear_in_the_verdict_plot_story_and_view() {
    let shell = shell(LOCK, "partition: {nodes: holder}");
    let done = shell.run("run apps.yaml --out run");
    assert_fits(&done.out);
    assert!(done.out.contains(" runs\n  Two holders "), "{}", done.out);
    assert!(shell.read("run/plots/locks.svg").contains("A lock still has two holders at the end"));
    let html = shell.read("run/report.html");
    let story = ["Consul frees lock job", "node-2 acquires lock job", "\"A lock has two holders\""];
    let places = story.map(|line| html.find(line));
    assert!(places[0].is_some() && places.is_sorted(), "{places:?}");
    let view = shell.run("run apps.yaml --view node-2 --at 20s").out;
    assert!(view.ends_with("job   node-2            node-1, node-2\n"), "{view}");
}

#[test]
fn a_lock_that_is_never_acquired_causes_a_warning() {
    let done =
        shell("duration: 5s\nlocks: {job: {}}\n", "update: {nodes: node-1}").run("run apps.yaml");
    assert!(done.out.contains("Warning: No lock was acquired."), "{}{}", done.out, done.err);
}

#[test]
fn the_catalog_lists_the_instance_of_a_dead_host_but_dns_does_not() {
    let view = shell(SERVICE, "crash: {nodes: node-2}").run("run apps.yaml --view node-1").out;
    for answer in [
        "catalog/service/web?stale'\nNode    ServicePort\nnode-1  81\nnode-2  81\n",
        "node-2  critical    passing\n",
        "passing'\nNode\nnode-1\n\n",
        "SRV\nweb.service.consul. 0 IN SRV 1 1 81 node-1.node.dc1.consul.\n",
    ] {
        assert!(view.contains(answer), "{answer}\n{view}");
    }
    assert!(!view.contains("node-2.node"), "{view}");
}
