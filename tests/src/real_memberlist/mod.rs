//! HashiCorp's memberlist, unmodified, beside its simulation: the same experiments with both, and
//! one statistical test for all results.

pub mod cell;
pub mod library;
pub mod simulated;
