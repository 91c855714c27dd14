//! `make real-serf`: sixteen real Serf agents on loopback, beside the simulation of the same steps.
//!
//! Nothing outlives a run: the agents, their handlers and the unpacked package belong to a
//! [`Guard`](crate::real_programs::guard::Guard), which stops and removes them when this process
//! ends, for whatever reason. All addresses are loopback addresses.

pub mod compare;
pub mod fleet;
pub mod program;
pub mod record;
pub mod schedule;
pub mod simulated;
pub mod steps;
