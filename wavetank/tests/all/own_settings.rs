//! A complete property test for your own settings, as `docs/property-tests.md` shows it.

use proptest::prelude::*;
use wavetank::{Scenario, strategies::with_faults};

fn my_cluster() -> Scenario {
    let yaml = "{version: 1, name: mine, duration: 30s, cluster: {preset: consul-lan, nodes: 5}}";
    Scenario::parse(yaml).expect("a valid scenario")
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 32, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_cluster_converges_after_any_faults(scenario in with_faults(&my_cluster())) {
        scenario.run()?.assert_converges();
    }
}

#[test]
#[should_panic(expected = "convergence  max < 1000h  actual: never")]
fn a_split_cluster_does_not_converge() {
    let split = my_cluster().set("timeline", "[{at: 1s, partition: node-0}]");
    split.run().expect("a report").assert_converges();
}

#[test]
#[should_panic(expected = "bandwidth.node")]
fn only_a_threshold_with_data_is_a_violation() {
    let with = |thresholds| my_cluster().set("thresholds", thresholds).run().expect("a report");
    with("{heal: max < 1s}").assert_no_violation();
    with("{bandwidth.node: avg < 1}").assert_no_violation();
}
