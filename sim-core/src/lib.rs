//! Wavetank's simulation core: a deterministic discrete-event kernel and the simulated cluster that
//! runs on it.
//!
//! The `cluster` module runs a `plan` with a seed and produces an `outcome`. The `pool` module
//! runs the gossip, `net` models the network, and `observe` collects metrics.

pub mod arena;
pub mod cluster;
pub mod consul;
pub mod digest;
pub mod expectation;
pub mod health;
pub mod host;
pub mod metrics;
pub mod net;
pub mod observe;
pub mod outcome;
pub mod plan;
pub mod pool;
pub mod queue;
pub mod runtime;
pub mod sanitize;
mod slot;
pub mod threshold;
pub mod units;
pub mod views;
pub mod watch;

pub use slot::Slot;
