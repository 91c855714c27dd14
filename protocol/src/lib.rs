//! Sans-IO implementations of HashiCorp's memberlist (SWIM with the Lifeguard extensions) and Serf.
//!
//! - [`Memberlist`] is a node that tracks cluster membership, detects failures and gossips messages.
//! - [`Serf`] is a node that adds tags, user events, queries and graceful leaves.
//!
//! Both are wire-compatible with the Go libraries, including compression, checksums, labels and
//! AES-GCM encryption. They have no sockets, threads or clocks, so they work with any runtime. The
//! application passes in bytes and the time, and polls for bytes to send, the next deadline and
//! events. The [`endpoint`] module describes this loop, and `examples/agent.rs` implements it.
//!
//! The Wavetank simulator runs the same state machines.
//!
//! # Features
//!
//! - `endpoint` (default): the two node types.
//! - `internals`: shows the simulator's interface in this documentation. It has no stable API.

// `ARCHITECTURE.md` describes the internal modules. Comments cite the sections of `docs/spec`
// (`memberlist 6.3`) and the corresponding Go functions (`state.go: probeNode`).

pub mod config;
#[cfg(feature = "endpoint")]
pub mod endpoint;
pub mod formulas;
pub mod time;
pub mod wire;

mod table;

#[cfg_attr(all(doc, not(feature = "internals")), doc(hidden))]
pub mod belief;
#[cfg(feature = "endpoint")]
#[cfg_attr(all(doc, not(feature = "internals")), doc(hidden))]
pub mod codec;
#[cfg_attr(all(doc, not(feature = "internals")), doc(hidden))]
pub mod intern;
#[cfg_attr(all(doc, not(feature = "internals")), doc(hidden))]
pub mod message;
#[cfg_attr(all(doc, not(feature = "internals")), doc(hidden))]
pub mod order;
#[cfg_attr(all(doc, not(feature = "internals")), doc(hidden))]
pub mod prefetch;
#[cfg_attr(all(doc, not(feature = "internals")), doc(hidden))]
pub mod queue;
#[cfg_attr(all(doc, not(feature = "internals")), doc(hidden))]
pub mod rng;
#[cfg_attr(all(doc, not(feature = "internals")), doc(hidden))]
pub mod select;
#[cfg_attr(all(doc, not(feature = "internals")), doc(hidden))]
pub mod serf;
#[cfg_attr(all(doc, not(feature = "internals")), doc(hidden))]
pub mod sizes;
#[cfg_attr(all(doc, not(feature = "internals")), doc(hidden))]
pub mod swim;
#[cfg_attr(all(doc, not(feature = "internals")), doc(hidden))]
pub mod tables;
#[cfg_attr(all(doc, not(feature = "internals")), doc(hidden))]
pub mod view;

#[cfg(feature = "endpoint")]
#[doc(inline)]
pub use endpoint::{Memberlist, Serf};
#[cfg_attr(all(doc, not(feature = "internals")), doc(hidden))]
pub use {
    config::{Compat, Encryption, Label, Lifeguard, ProbeScaling, Quirks},
    time::{NEVER, Nanos, Time},
};
