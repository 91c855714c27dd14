//! Test tools that span several crates: comparisons with real clusters, invariant checkers, fuzzers,
//! an independent recount of metrics and a campaign that checks verdicts.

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
pub mod verdicts;
