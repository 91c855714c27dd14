//! Tests of the diagnosis on real and simulated logs.

mod real;
mod simulated;
