//! Test tools that span several crates: comparisons with real clusters, invariant checkers, fuzzers
//! and an independent recount of all metrics.

pub mod calibration;
pub mod checkers;
pub mod endpoints;
pub mod fidelity;
pub mod fuzz;
pub mod fuzz_configurations;
pub mod interop;
pub mod planted;
pub mod real_alertmanager;
pub mod real_memberlist;
pub mod real_programs;
pub mod real_serf;
pub mod recount;
