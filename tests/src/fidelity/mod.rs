//! Compares the simulator with measurements of real clusters.
//!
//! Each measured case is replicated many times, with the same clusters and the same number of
//! consecutive trials. If the simulator is accurate, each measured statistic comes from the same
//! distribution as the simulated ones. The `z` score shows how far it deviates.

pub mod agents;
pub mod cases;
pub mod counts;
pub mod logs;
pub mod permutation_test;
pub mod stats;
pub mod table;
pub mod trials;
