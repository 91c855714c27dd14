//! Tests your own settings against generated fault schedules. Run it with `cargo run -p wavetank
//! --features proptest --example own_settings`.
//!
//! When a case fails, proptest shrinks it and prints the scenario file that reproduces it. See
//! `tests/all/own_settings.rs` for the `#[test]` version.

use proptest::{
    prelude::*,
    test_runner::{Config, TestCaseError, TestRunner},
};
use wavetank::{
    Scenario,
    strategies::{Cluster, Fault, scenarios_on},
};

/// Returns the cluster under test: five Consul servers that gossip at half the default rate. Unlike
/// clients, servers have name conflict resolution disabled.
fn my_cluster() -> Cluster {
    Cluster::new(
        "{preset: consul-lan, nodes: 5, \
         config: {gossip_interval: 400ms, enable_name_conflict_resolution: false}}",
    )
}

/// The faults that the cluster must survive. Partitions are left out: memberlist alone may not
/// recover from them.
const FAULTS: [Fault; 7] = [
    Fault::Restart,
    Fault::Update,
    Fault::Pause,
    Fault::Slow,
    Fault::Loss,
    Fault::Delay,
    Fault::Duplicate,
];

/// Checks that every node sees all nodes as alive after the faults end.
fn recovers(scenario: &Scenario) -> Result<(), TestCaseError> {
    let report = scenario.run().map_err(|error| TestCaseError::fail(error.to_string()))?;
    let alive =
        report.curves.get("alive").and_then(|curves| curves.first()?.points.last().copied());
    // Five views with five alive members each.
    prop_assert_eq!(
        alive.map(|(_, records)| records),
        Some(25.0),
        "alive entries across all views at the end of the run"
    );
    Ok(())
}

fn main() {
    let cases = std::env::args().nth(1).and_then(|n| n.parse().ok()).unwrap_or(64);
    let mut runner =
        TestRunner::new(Config { failure_persistence: None, ..Config::with_cases(cases) });
    match runner.run(&scenarios_on(Just(my_cluster()), &FAULTS), |scenario| recovers(&scenario)) {
        Ok(()) => println!("The cluster recovered from all {cases} fault schedules."),
        Err(failure) => {
            eprintln!("{failure}");
            // The exit code of `wavetank` when a threshold fails.
            std::process::exit(99);
        }
    }
}
