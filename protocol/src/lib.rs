#![doc = include_str!("../README.md")]

// `ARCHITECTURE.md` in the Wavetank repository describes the modules. Comments cite the sections of
// its `docs/spec` (`memberlist 6.3`) and the corresponding Go functions (`state.go: probeNode`).

#[cfg(feature = "endpoint")]
mod endpoint;

#[cfg(feature = "endpoint")]
pub use endpoint::{
    Config, ConfigError, ConnectionId, Error, Key, KeyError, Malformed, Member, MemberEvent,
    MemberStatus, Memberlist, MemberlistEvent, Query, QueryId, QueryOptions, Serf, SerfEvent,
    SerfMember, SerfStatus, Tags, Transmit,
};
#[doc(hidden)]
pub use internal::{
    config::{Compat, Encryption, Label, Lifeguard, ProbeScaling, Quirks},
    time::{NEVER, Nanos, Time},
    *,
};

/// The state machines, as the simulator uses them. They are not part of the stable API.
///
/// The files are directly in `src`, and the items are imported from the crate root. To read their
/// documentation, run `cargo doc --document-private-items`.
#[path = ""]
mod internal {
    pub mod bounds;
    #[cfg(feature = "endpoint")]
    pub mod codec;
    pub mod config;
    pub mod formulas;
    pub mod intern;
    pub mod member;
    pub mod message;
    pub mod order;
    pub mod prefetch;
    pub mod queue;
    pub mod rng;
    pub mod select;
    pub mod serf;
    pub mod sizes;
    pub mod swim;
    pub(crate) mod table;
    pub mod tables;
    pub mod time;
    pub mod view;
    pub mod wire;
}
