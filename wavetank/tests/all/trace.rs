//! The trace's filters and the types of its values.

use wavetank::{
    Scenario,
    trace::{self, Filter},
};

/// Traces a Consul cluster in which a service fails on `node-3`.
fn failing_service(name: &str, filter: Filter) -> String {
    let text = format!(
        "version: 1
name: failing-service
duration: 10s
cluster: {{preset: consul-lan, nodes: 4, consul: {{servers: 1, writers: 0}}}}
services: {{'{name}': {{nodes: node-3, check: {{interval: 1s}}}}}}
timeline: [{{at: 2s, fail-service: {{service: '{name}', nodes: node-3}}}}]"
    );
    let plan = Scenario::parse(&text).expect("parses").check().expect("valid").plan;
    trace::run(&plan, 1, filter).1
}

#[test]
fn the_about_filter_keeps_a_servers_lines_about_other_nodes() {
    let lines =
        failing_service("web", Filter { about: Some("node-0".into()), ..Filter::default() });
    assert!(lines.contains(r#""node":"node-0","what":"instance unlisted","about":"node-3""#));
}

#[test]
fn a_name_that_consists_of_digits_is_a_string() {
    let lines = failing_service("8080", Filter::default());
    assert!(lines.contains(r#""what":"check changed","service":"8080","status":"critical""#));
}
