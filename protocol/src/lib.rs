//! memberlist's SWIM, and Serf and other applications above it, as a state machine without I/O: no
//! clock, no socket, no thread, no global.
//!
//! The simulator drives it, and so do tests. `docs/spec` describes what memberlist, Serf and the
//! applications do; comments cite its sections, as in `memberlist 6.3`.

pub mod app;
pub mod belief;
pub mod config;
pub mod formulas;
pub mod message;
mod node_config;
pub mod order;
pub mod prefetch;
pub mod queue;
pub mod rng;
pub mod select;
pub mod serf;
pub mod sizes;
pub mod swim;
mod table;
pub mod time;
pub mod view;
pub mod wire;

pub use config::{Compat, Encryption, Label, Lifeguard, ProbeScaling, Quirks};
/// All settings of a node: those of memberlist ([`config::Config`], to which it dereferences), and
/// of Serf or another application above it.
pub use node_config::NodeConfig as Config;
pub use time::{NEVER, Nanos, Time};
