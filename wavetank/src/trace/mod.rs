//! The trace of a run: its events as JSON Lines. `docs/trace.md` describes each kind of line and
//! each key.
//!
//! A line is written when its event happens; only [`run`] keeps them all in memory. All metrics of
//! `docs/metrics.md` can be computed from the lines alone, which `tests/src/recount` does.

mod app;
mod network;
mod serf;
mod writer;

use std::cell::Cell;

use wavetank_protocol::Nanos;
use wavetank_sim_core::{cluster::Simulation, outcome::Outcome, plan::Plan};

pub use writer::TraceWriter;
pub(crate) use writer::status_name;

/// Kinds of lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LineKind {
    /// The scenario, the seed, and how the cluster starts.
    Run,
    /// Datagrams sent.
    Sent,
    /// Datagrams that arrived.
    Delivered,
    /// Datagrams that did not arrive, and why.
    Lost,
    /// Deadlines of a node.
    Timer,
    /// Changes of belief.
    State,
    /// Probes and how they end.
    Probe,
    /// Confirmations, expiries, refutations.
    Suspicion,
    /// The health score.
    Health,
    /// Lengths of broadcast queues.
    Queue,
    /// Steps of streams.
    Stream,
    /// Processes: their starts, stops and leaves, their attributes, their faults.
    Process,
    /// Actions of the timeline.
    Script,
    /// Which nodes can reach each other, and the round trips between them.
    Reach,
    /// Events of Serf nodes.
    Serf,
    /// All other events of nodes.
    Other,
}

impl LineKind {
    /// All kinds in their order, each with its name in a line and a description.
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

    /// Its name in a line.
    pub const fn name(self) -> &'static str {
        Self::ALL[self as usize].1
    }
}

/// Selects the lines that are written; by default all.
#[derive(Clone, Debug)]
pub struct Filter {
    /// Only events at this node, and lines with lists that have it.
    pub node: Option<String>,
    /// Only lines that name this node.
    pub about: Option<String>,
    /// Only events at or after this time.
    pub from: Nanos,
    /// Only events at or before this time.
    pub to: Nanos,
    /// Only these kinds; empty: all.
    pub kinds: Vec<LineKind>,
}

impl Default for Filter {
    fn default() -> Self {
        Self { node: None, about: None, from: 0, to: Nanos::MAX, kinds: Vec::new() }
    }
}

/// Runs a plan with a seed and returns its outcome and its trace.
pub fn run(plan: &Plan, seed: u64, filter: Filter) -> (Outcome, String) {
    let write_error = Cell::new(None);
    let writer = TraceWriter::new(Vec::new(), plan, seed, filter, &write_error);
    let (outcome, writer) = Simulation::run(plan, seed, writer);
    (outcome, String::from_utf8_lossy(&writer.into_inner()).into_owned())
}
