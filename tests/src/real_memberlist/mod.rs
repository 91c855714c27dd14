//! Runs the same experiments on unmodified memberlist and on the simulator, and compares all
//! results in one statistical test.

pub mod cell;
pub mod library;
pub mod simulated;
