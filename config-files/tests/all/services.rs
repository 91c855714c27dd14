//! Tests Consul's service definitions, checks and `dns_config`.

use wavetank_config_files::{File, Imported, NoteKind, Pool, Product, import};
use wavetank_scenarios::{Overrides, Source, load};

use crate::kit::{problems, read, read_all};

const WEB: &str = r#"service {
  name = "web-eu"
  port = 8080
  tags = ["a"]
  check {
    http     = "http://localhost/"
    interval = "5s"
    failures_before_critical = 2
    deregister_critical_service_after = "10s"
  }
}
"#;

const OTHERS: &str = r#"{"services": [
  {"name": "web-us", "checks": [{"args": ["x"], "interval": "1m"}]},
  {"Name": "db", "ID": "db1"}, {"name": "wiki", "check": {}}],
 "check": {"ServiceID": "db1", "TTL": "30s"}}"#;

/// Returns the services in scenario syntax, and checks that the scenario is valid.
fn services(imported: &Imported) -> Vec<String> {
    for nodes in [3, 8] {
        let text = imported.scenario(nodes, None, None);
        let checked = load(Source::new("scenario", &text), &Overrides::default());
        let servers = checked.unwrap_or_else(|all| panic!("{text}\n{all}")).plan.cluster.servers;
        let count = servers.map_or(0, |servers| servers.applications.definitions.services.len());
        assert_eq!(count, imported.services.len());
    }
    imported
        .services
        .iter()
        .map(|service| format!("{}: {}", service.name, service.describe()))
        .collect()
}

#[test]
fn definitions_and_dns_settings_become_scenario_keys() {
    let agent = "dns_config {\n allow_stale = false\n service_ttl {\n \"*\" = \"1s\"\n \"w*\" = \"2s\"\n \
                 \"web-*\" = \"3s\"\n \"web-us\" = \"0s\"\n }\n}";
    let imported =
        read_all(Product::Consul, &[("a.hcl", agent), ("b.hcl", WEB), ("c.json", OTHERS)]);
    let expected = [
        "web-eu: port: 8080, check: {interval: 5s, timeout: 10s, failures_before_critical: 2, \
         deregister_critical_service_after: 1m0s}, dns_ttl: 3s",
        "web-us: check: {interval: 1m0s, timeout: 30s}, dns_ttl: 0s",
        "db: check: {ttl: 30s}",
        "wiki: dns_ttl: 2s",
    ];
    assert_eq!(services(&imported), expected);
    let dns: Vec<_> = imported.dns.iter().map(|s| (s.name, s.value.as_str())).collect();
    assert_eq!(dns, [("allow_stale", "false"), ("ttl", "1s")]);
}

#[test]
fn a_file_with_only_definitions_is_detected_as_consul() {
    for text in [WEB, OTHERS, "service = { name = \"alertmanager\" }"] {
        let imported =
            import(&[File { name: "web", text }], None, Pool::Lan).expect("the file is valid");
        assert!(!services(&imported).is_empty(), "{text}");
    }
}

#[test]
fn everything_that_is_not_modeled_has_a_note() {
    for (text, phrase) in [
        ("check { service_id = \"web-eu\", alias_service = \"db\" }", "alias checks"),
        ("check { service_id = \"web-eu\", ttl = \"5s\" }", "only the first check"),
        ("check { service_id = \"db\", ttl = \"5s\" }", "not one of the imported"),
        ("check { ttl = \"5s\" }", "whole node"),
        ("dns_config { max_stale = \"5s\" }", "no age limit"),
        ("dns_config { service_ttl { db = \"5s\" } }", "none of the imported"),
        ("service { name = \"web-eu\", id = \"other\" }", "one instance"),
        ("service { name = \"a.b\" }", "DNS label"),
    ] {
        let imported = read(Product::Consul, &format!("{WEB}{text}"));
        let notes: Vec<_> =
            imported.notes.iter().filter(|n| n.kind == NoteKind::NotModelled).collect();
        assert!(matches!(notes[..], [n] if n.line == 12 && n.text.contains(phrase)), "{notes:?}");
        assert_eq!(services(&imported), services(&read(Product::Consul, WEB)));
    }
    let alone = read(Product::Consul, "dns_config { only_passing = true }");
    assert!(alone.dns.is_empty() && alone.notes[0].text.contains("needs a service"));
}

#[test]
fn invalid_definitions_are_errors_with_line_numbers() {
    for (text, phrase) in [
        ("service { port = 1 }", "has no name"),
        ("service { name = \"a\", port = 70000 }", "0 to 65535"),
        ("services = [\"a\"]", "expected a block"),
        ("check { tcp = \"a\" }", "needs an `interval`"),
        ("check { tcp = \"a\", interval = 10 }", "quoted duration"),
        ("check { tcp = \"a\", interval = \"1s\", ttl = \"1s\" }", "both"),
        ("check { interval = \"1s\" }", "has no type"),
        ("dns_config { service_ttl { a = \"soon\" } }", "invalid value"),
        ("dns_config { allow_stale = \"no\" }", "true or false"),
    ] {
        let found = problems(Product::Consul, &[("a.hcl", &format!("\n{text}"))]);
        assert!(found.contains(phrase) && found.matches("a.hcl:2:").count() == 1, "{found}");
    }
}
