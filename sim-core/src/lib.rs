//! A deterministic discrete-event kernel, and the simulated cluster on it.

pub mod arena;
pub mod cluster;
pub mod digest;
pub mod host;
mod metric_table;
pub mod metrics;
pub mod net;
pub mod observe;
pub mod outcome;
pub mod plan;
pub mod queue;
pub mod sanitize;
mod slot;
pub mod threshold;
pub mod units;
pub mod views;
pub mod watch;

pub use slot::Slot;
