//! Runs the same experiments on unmodified memberlist and Serf and on the simulator, and compares
//! all results in one statistical test.

pub mod cell;
pub mod comparison;
pub mod library;
pub mod rapid;
pub mod record;
pub mod simulated;
pub mod statistics;
