//! `make real-serf`: compares 16 real Serf agents on loopback with a simulation of the same steps.
//!
//! The agents, their handlers and the unpacked package belong to a
//! [`Guard`](crate::real_programs::guard::Guard), which stops and removes them when this process
//! exits for any reason.

pub mod compare;
pub mod fleet;
pub mod program;
pub mod record;
pub mod schedule;
pub mod simulated;
pub mod steps;
