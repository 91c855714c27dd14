//! The comparison with measurements of real clusters.
//!
//! Each measured case is simulated many times in its own structure: the same clusters, with the
//! same number of trials one after another. If the simulator is right, the measured statistics are
//! one more draw from the distribution of the simulated ones; `z` says how unusual a draw.

pub mod agents;
pub mod cases;
pub mod counts;
pub mod logs;
pub mod permutation_test;
pub mod stats;
pub mod table;
pub mod trials;
