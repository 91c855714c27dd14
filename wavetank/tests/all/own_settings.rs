//! A complete property test for your own settings, as `docs/how-to/property-tests.md` shows it.

use proptest::prelude::*;
use wavetank::{Scenario, strategies::with_faults};

fn my_cluster() -> Scenario {
    let yaml = "{version: 1, name: mine, duration: 30s, cluster: {preset: consul-lan, nodes: 5}}";
    Scenario::parse(yaml).expect("a valid scenario")
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 8, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_cluster_recovers_from_any_faults(scenario in with_faults(&my_cluster())) {
        scenario.run()?.assert_recovers();
    }
}

#[test]
#[should_panic(expected = "convergence  max < 1000h  actual: never")]
fn a_split_cluster_does_not_converge() {
    let split = my_cluster().set("timeline", "[{at: 1s, partition: node-0}]");
    split.run().expect("a report").assert_converges();
}

/// Runs a partition that outlasts the deadline of a split, and asserts that the cluster recovers.
fn assert_recovery_from_a_partition(preset: &str) {
    let scenario = my_cluster().set("cluster.preset", preset).set("duration", "6m");
    let report = scenario.set("timeline", "[{at: 1s, for: 3m, partition: node-0}]").run();
    let report = report.expect("a report");
    assert!(!report.problems().is_empty());
    report.assert_recovers();
}

#[test]
fn a_problem_during_a_fault_is_no_failure_to_recover() {
    assert_recovery_from_a_partition("serf-lan");
}

#[test]
#[should_panic(expected = "Cluster split that lasts until the end of the run")]
fn a_problem_that_outlasts_the_faults_is_a_failure_to_recover() {
    assert_recovery_from_a_partition("memberlist-lan");
}

#[test]
#[should_panic(expected = "bandwidth.node")]
fn only_a_threshold_with_data_is_a_violation() {
    let with = |thresholds| my_cluster().set("thresholds", thresholds).run().expect("a report");
    with("{heal: max < 1s}").assert_no_violation();
    with("{bandwidth.node: avg < 1}").assert_no_violation();
}
