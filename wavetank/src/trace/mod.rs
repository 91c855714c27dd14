//! Traces a run's events as JSON Lines. See `docs/trace.md` for the line kinds and their keys.
//!
//! `line.rs` defines the format as types, and `convert.rs` turns the simulator's events into lines.
//! Lines are streamed as events occur. Only [`run`] buffers them in memory. Every metric in
//! `docs/metrics.md` can be recomputed from a trace, which `tests/src/recount` verifies.

mod convert;
mod date;
mod header;
mod line;
mod network;
mod value;
mod writer;

use std::cell::Cell;

use wavetank_protocol::Nanos;
use wavetank_sim_core::{cluster::Simulation, outcome::Outcome, plan::Plan};

pub(crate) use convert::{Converter, agent_body};
pub(crate) use date::date;
pub(crate) use line::*;
pub(crate) use value::{Field, Name, Spaced};
pub use writer::TraceWriter;

/// The kind of a trace line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LineKind {
    /// The scenario, seed and initial cluster state.
    Run,
    /// UDP packets sent.
    Sent,
    /// UDP packets delivered.
    Delivered,
    /// UDP packets lost, with the reason.
    Lost,
    /// Node timers firing.
    Timer,
    /// Member state changes in a node's view.
    State,
    /// Probes and their outcomes.
    Probe,
    /// Suspicion confirmations, timeouts and refutations.
    Suspicion,
    /// Local health score changes.
    Health,
    /// Broadcast queue depths.
    Queue,
    /// TCP connection activity.
    Stream,
    /// Process starts, stops, leaves, metadata changes and faults.
    Process,
    /// Timeline events.
    Script,
    /// Reachability and round-trip times between nodes.
    Reach,
    /// Serf events.
    Serf,
    /// All other node events.
    Other,
}

impl LineKind {
    /// All kinds in declaration order, each with its name in the trace and a description.
    pub const ALL: [(Self, &'static str, &'static str); 16] = [
        (Self::Run, "run", "Scenario, seed and initial cluster state"),
        (Self::Sent, "sent", "UDP packets sent"),
        (Self::Delivered, "delivered", "UDP packets delivered"),
        (Self::Lost, "lost", "UDP packets lost, with the reason"),
        (Self::Timer, "timer", "Node timers firing"),
        (Self::State, "state", "Member state changes in a node's view"),
        (Self::Probe, "probe", "Probes and their outcomes"),
        (Self::Suspicion, "suspicion", "Suspicion confirmations, timeouts and refutations"),
        (Self::Health, "health", "Local health score changes"),
        (Self::Queue, "queue", "Broadcast queue depths"),
        (Self::Stream, "stream", "TCP connection activity"),
        (Self::Process, "process", "Process starts, stops, leaves, metadata changes and faults"),
        (Self::Script, "script", "Timeline events"),
        (Self::Reach, "reach", "Reachability and round-trip times between nodes"),
        (Self::Serf, "serf", "Serf activity: members, intents, events, queries and coordinates"),
        (Self::Other, "other", "All other node events"),
    ];

    /// Returns the kind's name in the trace.
    pub const fn name(self) -> &'static str {
        Self::ALL[self as usize].1
    }
}

/// Selects which trace lines to write. The default selects all lines.
#[derive(Clone, Debug)]
pub struct Filter {
    /// Only events at this node, and lines whose node lists include it.
    pub node: Option<String>,
    /// Only lines that name this node.
    pub about: Option<String>,
    /// Only events at or after this time, in nanoseconds.
    pub from: Nanos,
    /// Only events at or before this time, in nanoseconds.
    pub to: Nanos,
    /// Only these kinds, or all kinds if empty.
    pub kinds: Vec<LineKind>,
}

impl Default for Filter {
    fn default() -> Self {
        Self { node: None, about: None, from: 0, to: Nanos::MAX, kinds: Vec::new() }
    }
}

impl Filter {
    /// Returns whether the time and the kind of a line match.
    fn includes(&self, time: Nanos, kind: LineKind) -> bool {
        (self.from..=self.to).contains(&time)
            && (self.kinds.is_empty() || self.kinds.contains(&kind))
    }
}

/// Runs a plan with a seed and returns its outcome and its trace.
pub fn run(plan: &Plan, seed: u64, filter: Filter) -> (Outcome, String) {
    let (mut text, write_error) = (Vec::new(), Cell::new(None));
    let writer = TraceWriter::new(&mut text, plan, seed, filter, &write_error);
    let (outcome, _) = Simulation::run_watched(plan, seed, writer);
    (outcome, String::from_utf8_lossy(&text).into_owned())
}
