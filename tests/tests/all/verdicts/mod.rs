//! Scenarios that once got a wrong verdict, and the health checks that now decide them.

mod apps;
mod campaign;
mod gossip;
mod raft;
mod reports;
mod servers;
mod services;

use wavetank::Scenario;
use wavetank_sim_core::{cluster::Simulation, outcome::Outcome};

/// Loads a scenario from `tests/data/verdicts`.
fn case(name: &str) -> Scenario {
    Scenario::load(format!("{}/data/verdicts/{name}.yaml", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

/// Runs one seed of a scenario from `tests/data/verdicts`.
fn run_case(name: &str, seed: u64) -> Outcome {
    Simulation::run(&case(name).check().unwrap().plan, seed)
}
