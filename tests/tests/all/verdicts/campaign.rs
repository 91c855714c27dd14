//! A sample of the campaign that `make verdicts` runs.

use wavetank_tests::verdicts::{
    Campaign, ROUND,
    case::Case,
    cluster::{Cluster, Product},
    faults::{CONVERGENCE, zero},
    properties::{Property, check},
};

#[test]
fn random_scenarios_get_the_right_verdict() {
    let campaign = Campaign::run(1, 0..ROUND);
    assert!(campaign.has_no_failure() && campaign.is_complete(), "{campaign}");
}

const PARTITION: &str = "at: 5s, partition: node-0";

/// Returns the violations of a property in a cluster of three nodes.
fn violated(property: Property, events: &[&str], harmless: &[&str]) -> Vec<String> {
    let owned = |events: &[&str]| events.iter().map(|&event| event.to_owned()).collect();
    let cluster = Cluster {
        product: Product::Memberlist,
        text: "version: 1\nname: planted\nduration: 40s\ncluster: {nodes: 3}\n".to_owned(),
        duration: 40_000,
        servers: 0,
        nodes: Vec::new(),
        workload: Vec::new(),
    };
    let thresholds = match property {
        Property::NotHidden | Property::Reported => {
            vec![zero("problems.split", 0), CONVERGENCE]
        }
        Property::Quiet | Property::Repaired => Vec::new(),
    };
    let (events, harmless) = (owned(events), owned(harmless));
    let case =
        Case { property, cluster, fault: Some("x"), thresholds, leave: None, events, harmless };
    check(&case).violations.into_iter().collect()
}

#[test]
fn each_property_fails_for_a_scenario_that_breaks_its_premise() {
    let hidden = violated(Property::NotHidden, &[PARTITION], &["at: 6s, crash: node-0"]);
    assert_eq!(hidden, ["x: convergence is hidden", "x: problems.split (partition) is hidden"]);
    let passing = violated(Property::Reported, &["at: 5s, update: node-0"], &[]);
    assert_eq!(passing, ["x: convergence passes", "x: problems.split passes"]);
    let alarms = violated(Property::Quiet, &[PARTITION], &[]);
    assert!(alarms.contains(&"x: problems.split (partition)".to_owned()), "{alarms:?}");
}
