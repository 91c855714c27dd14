//! The strategies generate only valid scenarios, and cover every kind of fault.

use std::collections::BTreeSet;

use proptest::{
    prelude::*,
    strategy::ValueTree,
    test_runner::{Config, RngSeed, TestRunner},
};
use wavetank::strategies::{
    Cluster, Fault, clusters, faults, scenarios, scenarios_on, with_faults,
};

fn quick(cases: u32) -> ProptestConfig {
    ProptestConfig {
        failure_persistence: None,
        rng_seed: RngSeed::Fixed(1),
        ..ProptestConfig::with_cases(cases)
    }
}

proptest! {
    #![proptest_config(quick(256))]

    #[test]
    fn scenarios_are_valid_and_print_as_yaml(scenario in scenarios()) {
        prop_assert!(scenario.check().is_ok(), "{}", scenario.check().expect_err("invalid"));
        let shown = format!("{scenario:?}");
        let again = wavetank::Scenario::parse(&shown).map_err(|e| TestCaseError::fail(e.to_string()))?;
        prop_assert_eq!(again.check().expect("valid").hash, scenario.check().expect("valid").hash);
    }
}

proptest! {
    #![proptest_config(quick(256))]

    #[test]
    fn faults_are_valid_for_memberlist_serf_and_consul(
        scenario in proptest::sample::select(vec!["memberlist-lan", "serf-lan", "consul-lan"]).prop_flat_map(
            |preset| scenarios_on(Just(Cluster::new(format!("{{preset: {preset}, nodes: 2}}"))), &Fault::all()),
        ),
    ) {
        prop_assert!(scenario.check().is_ok(), "{}", scenario.check().expect_err("invalid"));
    }
}

proptest! {
    #![proptest_config(quick(8))]

    #[test]
    fn scenarios_run(scenario in scenarios()) {
        let report = scenario.run().expect("a report");
        prop_assert_eq!(report.runs.len(), 1);
    }
}

#[test]
fn only_clusters_with_servers_get_faults_on_servers() {
    for (more, has_servers) in [("", false), (", consul: {servers: 3}", true)] {
        let cluster = format!("{{preset: consul-lan, nodes: 3{more}}}");
        let text = format!("version: 1\nname: a\nduration: 9s\ncluster: {cluster}\n");
        let strategy = with_faults(&wavetank::Scenario::parse(&text).expect("a scenario"));
        let (mut runner, mut all) = (TestRunner::deterministic(), String::new());
        for _ in 0..60 {
            let scenario = strategy.new_tree(&mut runner).expect("a case").current();
            scenario.check().expect("a valid scenario");
            all += &format!("{scenario:?}");
        }
        for phrase in ["disk: ", "nodes: leader", "nodes: followers", "nodes: servers"] {
            assert_eq!(all.contains(phrase), has_servers, "{phrase}");
        }
    }
}

#[test]
fn default_faults_never_remove_essential_nodes_or_their_data() {
    let ring = "preset: dskit, groups: [{name: a, nodes: 3}, \
                {name: b, nodes: 2, config: {in_ring: false}}]";
    for (cluster, expendable) in [
        ("preset: consul-lan, nodes: 5, consul: {servers: 3}", "nodes: clients"),
        ("preset: consul-lan, nodes: 3, consul: {servers: 3}", "no node"),
        ("preset: docker-networkdb, nodes: 4", "node-3"),
        (ring, "group: \"b\""),
    ] {
        let text = format!("version: 1\nname: a\nduration: 9s\ncluster: {{{cluster}}}\n");
        let base = wavetank::Scenario::parse(&text).expect("a scenario");
        let is_opt_in = |entry: &str| {
            let has = |words: &[&str]| words.iter().any(|word| entry.contains(word));
            has(&[": new", "wiped"]) || has(&["crash:", "leave:"]) && !entry.contains(expendable)
        };
        let draws_opt_in = |scenario: &wavetank::Scenario| {
            let strategy = faults(&scenario.check().expect("valid").fuzz, 9_000_000_000);
            let mut runner = TestRunner::deterministic();
            let mut all =
                (0..200).map(|_| strategy.new_tree(&mut runner).expect("faults").current());
            all.any(|schedule| schedule.entries().any(is_opt_in))
        };
        assert!(!draws_opt_in(&base), "{cluster}");
        for kind in ["readdress", "reuse-address", "permanent-loss"] {
            assert!(
                draws_opt_in(&base.clone().set("fuzz.extra_faults", kind)),
                "{cluster}: {kind}"
            );
        }
    }
}

#[test]
fn partitions_last_longer_for_slow_presets_unless_the_scenario_limits_them() {
    let scale = |preset: &str, fuzz: &str| {
        let cluster = format!("{{preset: {preset}, nodes: 10}}");
        let text = format!("{{version: 1, name: a, duration: 9s, cluster: {cluster}{fuzz}}}");
        let scenario = wavetank::Scenario::parse(&text).expect("a scenario");
        scenario.check().expect("valid").fuzz.partition_scale
    };
    assert_eq!(scale("serf-lan", ""), 1);
    assert!(scale("dskit", "") > 1);
    assert_eq!(scale("dskit", ", fuzz: {max_duration: 2m}"), 1);
}

#[test]
fn strategies_generate_every_action_and_both_start_modes() {
    let mut runner = TestRunner::new_with_rng(
        Config::default(),
        proptest::test_runner::TestRng::deterministic_rng(
            proptest::test_runner::RngAlgorithm::ChaCha,
        ),
    );
    let idle = wavetank::Scenario::builtin("first-crash").expect("a scenario");
    let (bounds, mut seen) = (idle.check().expect("valid").fuzz, BTreeSet::new());
    for _ in 0..300 {
        let made = faults(&bounds, 60_000_000_000).new_tree(&mut runner).expect("faults").current();
        for action in [
            "crash",
            "leave",
            "restart",
            "update",
            "pause",
            "slow",
            "loss",
            "delay",
            "partition",
            "block",
            "duplicate",
        ] {
            if made.entries().any(|e| e.contains(&format!("{action}: {{"))) {
                seen.insert(action);
            }
        }
        let cluster = clusters().new_tree(&mut runner).expect("a cluster").current();
        seen.insert(if cluster.text().contains("joining") { "joining" } else { "converged" });
    }
    assert_eq!(seen.len(), 13, "{seen:?}");
}
