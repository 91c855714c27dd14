//! Tests the settings of Consul and Nomad servers.

use wavetank_config_files::{ExportOptions, Form, Imported, NoteKind, Pool, Product, export};
use wavetank_scenarios::{CheckedScenario, Overrides, Source, load};

use crate::kit::{notes, read, read_all};

const CONSUL: &str = "performance {
  raft_multiplier  = 1
  rpc_hold_timeout = \"9s\"
  leave_drain_time = \"10s\"
}
autopilot {
  cleanup_dead_servers      = false
  min_quorum                = 5
  last_contact_threshold    = \"1s\"
  server_stabilization_time = \"20s\"
}
raft_prevote_disabled = true
";

const NOMAD: &str = "server {
  raft_multiplier        = 5
  min_heartbeat_ttl      = \"20s\"
  heartbeat_grace        = \"30s\"
  failover_heartbeat_ttl = \"40s\"
}
autopilot {
  min_quorum = 3
}
";

fn servers(imported: &Imported) -> String {
    let pairs = imported.servers.iter().map(|s| format!("{}: {}", s.name, s.value));
    pairs.collect::<Vec<_>>().join(", ")
}

fn loaded(text: &str, set: Vec<(String, String)>) -> CheckedScenario {
    let overrides = Overrides { set, ..Overrides::default() };
    load(Source::new("scenario", text), &overrides).unwrap_or_else(|all| panic!("{text}\n{all}"))
}

fn scenario(cluster: &str) -> String {
    format!("version: 1\nname: s\nduration: 9s\ncluster: {{{cluster}}}\n")
}

#[test]
fn server_settings_round_trip() {
    for (product, text) in [(Product::Consul, CONSUL), (Product::Nomad, NOMAD)] {
        let imported = read(product, text);
        assert_eq!(notes(&imported, NoteKind::Irrelevant), "");
        let scenario = loaded(&imported.scenario(8, None, None), Vec::new());
        let write = |form| {
            let options =
                ExportOptions { form, scenario: Some(&scenario), ..ExportOptions::default() };
            export(product, Pool::Lan, &imported.config, options)
                .expect("the product has keys for the settings")
                .text
        };
        assert_eq!(write(Form::ProductDefault), text);
        assert_eq!(servers(&read(product, &write(Form::Json))), servers(&imported));
    }
}

#[test]
fn servers_are_found_in_files_flags_and_helm_values() {
    let helm = "global: {image: \"hashicorp/consul-enterprise:1.17.3-ent\"}\nserver: {replicas: 5}";
    for (name, text, expected) in [
        ("a.hcl", "retry_join = [\"a\"]\ngossip_lan { gossip_nodes = 4 }", ""),
        ("a.hcl", "server = true\nbootstrap_expect = 0\nretry_max = 2", "servers: 3"),
        ("a.hcl", "raft_prevote_disabled = true", "servers: 3, pre_vote: false"),
        ("a.hcl", "raft_trailing_logs = 9", "servers: 3, raft_trailing_logs: 9"),
        ("flags", "agent -dev -server", ""),
        (
            "flags",
            "agent -server -bootstrap-expect 5 -retry-join=a -retry-interval=5s",
            "servers: 5, retry_join: {nodes: servers, interval: 5s, max: 0}",
        ),
        ("values.yaml", helm, "version: \"1.17.3\", servers: 5"),
        ("values.yaml", "global: {image: \"consul:latest\"}\nserver: {replicas: 1}", "servers: 1"),
        ("values.yaml", "server: {enabled: false, replicas: 5}", ""),
    ] {
        assert_eq!(servers(&read_all(Product::Consul, &[(name, text)])), expected, "{text}");
    }
    let unexpanded = read(Product::Consul, "bootstrap_expect = \"${COUNT}\"");
    assert!(notes(&unexpanded, NoteKind::UnreadSource).contains("expected an integer"));
}

#[test]
fn files_override_only_the_servers_that_a_scenario_has() {
    let imported = read(Product::Consul, "bootstrap_expect = 5\nautopilot { min_quorum = 4 }");
    let apply = |cluster| {
        let text = scenario(cluster);
        let servers = loaded(&text, imported.changes(&text)).plan.cluster.servers;
        servers.map(|s| (s.slots.len(), s.bootstrap_expect, s.config.min_quorum, s.writers))
    };
    assert_eq!(apply("nodes: 9"), None);
    let section = "nodes: 9, consul: {servers: 3, bootstrap_expect: 3, min_quorum: 1, writers: 2}";
    assert_eq!(apply(section), Some((5, Some(5), 4, 2)));
    assert_eq!(
        apply("groups: [{name: a, nodes: 7}], consul: {servers: a}"),
        Some((7, Some(5), 4, 5))
    );
}

#[test]
fn settings_that_a_release_lacks_are_rejected() {
    for (product, preset, keys) in [
        (Product::Consul, "consul-lan", "pre_vote: true, version: \"1.7.3\""),
        (Product::Nomad, "nomad", "rpc_hold_timeout: 1s"),
    ] {
        let cluster = format!("preset: {preset}, nodes: 3, {product}: {{servers: 3, {keys}}}");
        let scenario = loaded(&scenario(&cluster), Vec::new());
        let options = ExportOptions { scenario: Some(&scenario), ..ExportOptions::default() };
        let refused = export(product, Pool::Lan, &scenario.preset.config, options).expect_err(keys);
        assert!(refused.len() == 1 && keys.starts_with(&refused[0].name), "{refused:?}");
    }
}
