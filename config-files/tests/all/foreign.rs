//! Tests that an input is either understood or refused.

use wavetank_config_files::{File, Pool, Product, import};

use crate::kit::{problems, read_all};

#[test]
fn no_product_accepts_a_file_that_is_not_a_configuration() {
    let log = "ts=2024-05-01T10:00:00Z level=info msg=\"use --cluster.peer or -memberlist.join\"";
    for (text, what) in [
        ("<!DOCTYPE html>\n<p>Try -later</p>", "an HTML page"),
        ("[{\"Name\": \"a\", \"Addr\": \"10.0.0.1\", \"Tags\": {}}]", "a member list"),
        ("{\"Name\": \"a\", \"Addr\": \"10.0.0.1\"}", "a member list"),
        ("Node  Address  Status\na  10.0.0.1:8301  alive", "a member list"),
        ("{\"config\": {\"Region\": \"a\"}, \"member\": {}}", "Nomad's /v1/agent/self"),
        ("# TYPE up gauge\nup{job=\"a b\"} 1\nconsul_serf_queue 0", "a metrics scrape"),
        (log, "a log"),
        ("    2024/05/01 10:00:00 [INFO] serf: EventMemberJoin: a", "a log"),
        ("May 01 10:00:00 a alertmanager[1]: use --cluster.peer", "a log"),
        ("agent.json\0\0\0", "binary"),
    ] {
        for product in Product::ALL.map(Some).into_iter().chain([None]) {
            let found = import(&[File { name: "file", text }], product, Pool::Lan).unwrap_err();
            assert!(found.0[0].message.contains(what), "{product:?}: {found}");
        }
    }
}

#[test]
fn no_product_accepts_an_unknown_structure() {
    for text in [
        "{\"a\": 1}",
        "{\"error\": \"forbidden\", \"code\": 403, \"name\": \"a\"}",
        "a = 1",
        "a: 1\nb:\n  - c\n",
        "Permission denied",
        "[]",
        "null",
    ] {
        for (product, name) in Product::ALL.into_iter().flat_map(|p| [(p, "a"), (p, "a.yaml")]) {
            assert_ne!(problems(product, &[(name, text)]), "no problem", "{product}: {text}");
        }
    }
}

#[test]
fn misplaced_settings_are_refused() {
    use Product::{Consul, Docker, Memberlist, Nomad};
    for (product, name, text, wanted) in [
        (
            Consul,
            "a.hcl",
            "ui = true\nagent { gossip_lan { gossip_nodes = 4 } }",
            "2:1: the consul",
        ),
        (Consul, "a.hcl", "gosip_lan { gossip_nodes = 4 }", "did you mean `gossip_lan`?"),
        (Consul, "a.hcl", "server { enabled = true }", "server: expected true or false"),
        (Consul, "a.yaml", "server: true\ngossip_lan: {gossip_nodes: 4}", "not read YAML"),
        (Consul, "a.yaml", "server: {config: {gossip_lan: {gossip_nodes: 4}}}", "not read YAML"),
        (Consul, "a.yaml", "global: {scrape_interval: 5s}", "no Consul agent configuration"),
        (Nomad, "a.json", "{\"region\": \"a\", \"nomad\": {\"server\": {}}}", "nested under"),
        (Memberlist, "a.json", "{\"Name\": \"a\", \"B\": {\"GossipNodes\": 4}}", "nested under"),
        (Docker, "a.json", "{\"daemon\": {\"network-control-plane-mtu\": 900}}", "all top-level"),
    ] {
        let found = problems(product, &[(name, text)]);
        assert!(found.contains(wanted), "{text}: {found}");
    }
}

#[test]
fn each_file_must_be_understood_but_may_be_empty() {
    let good = ("a.hcl", "gossip_lan { gossip_nodes = 4 }");
    assert!(problems(Product::Consul, &[good, ("b.hcl", "a = 1")]).starts_with("b.hcl:1:1"));
    assert_eq!(read_all(Product::Consul, &[good, ("b.hcl", "")]).config.gossip_nodes, 4);
}
