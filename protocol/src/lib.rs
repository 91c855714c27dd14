//! A sans-IO state machine for HashiCorp's memberlist (SWIM with the Lifeguard extensions), and for
//! Serf and other applications built on it.
//!
//! The crate has no clocks, sockets, threads or global state. The caller passes each input to a
//! node along with the current time, and the node writes the resulting packets and events to an
//! outbox. The simulator and the tests both drive nodes this way.
//!
//! # Where to start
//!
//! - `swim` is the core. `swim::Node` is one memberlist node, `Node::handle` processes an `Input`,
//!   and `Outbox` receives the output.
//! - `config` defines memberlist's settings and its LAN, WAN and local presets.
//! - `belief`, `view` and `message` define member states, a node's view of the cluster, and the
//!   messages that nodes exchange.
//! - `serf` adds Serf on top of a node. `app` adds other applications, such as Alertmanager.
//! - `program` is the interface of state machines next to a node. `raft` and `consul` build on it.
//! - `wire` implements the wire format. The simulator does not encode packets; it gets their
//!   lengths from `sizes`.
//!
//! `docs/spec` specifies the upstream behavior of memberlist, Serf and the applications. Comments
//! cite its sections (`memberlist 6.3`) and the corresponding Go functions (`state.go: probeNode`).

pub mod app;
pub mod belief;
pub mod config;
pub mod consul;
pub mod formulas;
pub mod message;
mod node_config;
pub mod order;
pub mod prefetch;
pub mod program;
pub mod queue;
pub mod raft;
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
/// A node's complete settings: memberlist's [`config::Config`], to which this type dereferences,
/// plus the settings of Serf or another application.
pub use node_config::NodeConfig as Config;
pub use time::{NEVER, Nanos, Time};
