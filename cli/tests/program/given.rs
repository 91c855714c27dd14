//! Tests that commands simulate the cluster in the user's files.

use crate::Shell;

const SERVER: &str = "server = true\nbootstrap_expect = 5\nperformance { raft_multiplier = 2 }\n\
    gossip_lan {\n  gossip_nodes = 4\n  suspicion_mult = 6\n  retransmit_mult = 5\n}\n";

fn scenario(cluster: &str) -> String {
    format!("version: 1\nname: s\nduration: 2s\nseeds: 1\ncluster: {{{cluster}}}\n")
}

/// Runs a command, which must pass, and checks lines of its resolved scenario.
fn assert_resolves(shell: &Shell, command: &str, lines: &[&str]) -> String {
    let run = shell.run(&format!("{command} -o out"));
    assert!(run.code == 0 && !run.err.contains("settings were ignored"), "{command}: {}", run.err);
    let resolved = shell.read("out/scenario.yaml");
    for line in lines {
        assert!(resolved.contains(line), "{command}: {line}\n{resolved}");
    }
    resolved
}

#[test]
fn a_server_configuration_alone_produces_servers() {
    let shell = Shell::new();
    shell.write("prod.hcl", SERVER);
    shell.write("nomad.hcl", "server {\n  enabled = true\n  bootstrap_expect = 3\n}\n");
    let short = "--nodes 8 --seeds 1 --duration 20s";
    for source in ["prod.hcl", "--config prod.hcl"] {
        let lines = ["name: prod", "servers: 5", "raft_multiplier: 2"];
        assert_resolves(&shell, &format!("run {source} {short}"), &lines);
    }
    assert_resolves(&shell, &format!("run nomad.hcl {short}"), &["servers: 3", "nodes: 8"]);
    for command in ["check", "plot", "sweep --vary gossip_nodes=3,4", "explain", "trace"] {
        let err = shell.run(&format!("{command} --config prod.hcl --nodes 4")).err;
        assert!(err.contains("prod.hcl:2"), "{err}");
    }
}

#[test]
fn cluster_data_is_sent_to_import() {
    let shell = Shell::new();
    shell.write("members.json", "[{\"Name\": \"a\", \"Addr\": \"10.0.0.1\"}]");
    shell.write("debug.tar.gz", "a");
    for source in ["members.json", "--config members.json", "debug.tar.gz", "--config debug.tar.gz"]
    {
        let run = shell.run(&format!("run {source}"));
        assert!(run.code == 2 && run.err.contains("to build a"), "{source}: {}", run.err);
    }
}

#[test]
fn named_files_rank_below_the_scenario_and_the_command_line() {
    let shell = Shell::new();
    shell.write("ci/conf/a.hcl", SERVER);
    shell.write("ci/last.json", "{\"gossip_lan\": {\"gossip_nodes\": 7}}");
    let own = "nodes: 8, config_files: [conf, last.json], config: {SuspicionMult: 9}";
    shell.write("ci/s.yaml", &scenario(own));
    let lines = ["gossip_nodes: 7", "suspicion_mult: 9", "retransmit_mult: 5", "servers: 5"];
    let resolved = assert_resolves(&shell, "run ci/s.yaml", &lines);
    assert!(!resolved.contains("config_files"), "{resolved}");
    let lines = ["gossip_nodes: 2", "raft_multiplier: 3"];
    assert_resolves(&shell, "run ci/s.yaml --set gossip_nodes=2 --set raft_multiplier=3", &lines);
    shell.write("other.hcl", "server = true\nperformance { raft_multiplier = 4 }");
    assert_resolves(&shell, "run ci/s.yaml --config other.hcl", &["raft_multiplier: 4"]);
    let groups = "groups: [{name: a, nodes: 5}, {name: b, nodes: 2}], config_files: conf";
    shell.write("ci/s.yaml", &scenario(&format!("{groups}, consul: {{servers: a}}")));
    assert_resolves(&shell, "run ci/s.yaml", &["bootstrap_expect: 5", "raft_multiplier: 2"]);
    shell.write("ci/s.yaml", &scenario(groups));
    assert!(shell.run("check ci/s.yaml").err.contains("the server settings were ignored"));
}

#[test]
fn named_files_are_not_run_as_scenarios() {
    let shell = Shell::new();
    shell.write("ci/values.yaml", "mimir: {}\n");
    shell.write("ci/s.yaml", &scenario("nodes: 3, preset: mimir, config_files: [values.yaml]"));
    let run = shell.run("run ci -o out");
    assert_eq!(run.code, 0, "{}", run.err);
    assert!(shell.read("out/s/scenario.yaml").contains("zone_awareness_enabled: true"));
}

#[test]
fn a_named_file_that_cannot_be_used_is_an_error_at_the_key() {
    let shell = Shell::new();
    shell.write("outside.hcl", SERVER);
    shell.write("ci/a.hcl", SERVER);
    shell.write("ci/bad.hcl", "gossip_lan { gossip_nodes = \"a\" }");
    for (keys, wanted) in [
        ("config_files: [none.hcl]", "cannot read `none.hcl`"),
        ("config_files: [../../outside.hcl]", "outside the scenario's"),
        ("config_files: [bad.hcl]", "bad.hcl:1:29"),
        ("config_files: []", "expected paths"),
        ("config_files: [a.hcl], preset: memberlist-lan", "need the preset `consul-lan`"),
    ] {
        shell.write("ci/s.yaml", &scenario(&format!("nodes: 8, {keys}")));
        let run = shell.run("run ci/s.yaml");
        let is_located = run.err.contains("s.yaml:5:") && run.err.contains(wanted);
        assert!(run.code == 2 && is_located, "{keys}: {}", run.err);
    }
    shell.write("ci/s.yaml", &scenario("nodes: 8, config_files: [../outside.hcl]"));
    assert_resolves(&shell, "run ci/s.yaml", &["servers: 5"]);
    let piped = shell.run_with("run -", &scenario("nodes: 8, config_files: [outside.hcl]"));
    assert!(piped.code == 2 && piped.err.contains("not available here"), "{}", piped.err);
}
