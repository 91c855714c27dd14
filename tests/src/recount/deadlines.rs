//! The deadlines of expectations, computed from the settings in the trace.

use super::{Line, World};

const MINUTE: u64 = 60_000_000_000;

/// The waiting times after which a message is overdue and expired, in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Deadline {
    /// The time after which the message is overdue.
    pub due: u64,
    /// The time after which the message is missed even if it arrives.
    pub expires: u64,
}

impl Deadline {
    /// No time limit.
    pub const NONE: Self = Self { due: u64::MAX, expires: u64::MAX };

    /// Returns the deadline of a membership change that a node announces now.
    pub fn of_update(world: &World, origin: &str) -> Self {
        let (says, nodes) = (world.settings(origin), world.running().count() as u64);
        Self::new(gossip_time(says, "retransmit_mult", nodes), says, nodes)
    }

    /// Returns the deadline of a Serf or application message that a node sends now.
    pub fn of_message(world: &World, origin: &str) -> Self {
        let (says, nodes) = (world.settings(origin), world.running().count() as u64);
        let mult = if says.has("broadcast_mult") { "broadcast_mult" } else { "retransmit_mult" };
        Self::new(gossip_time(says, mult, nodes), says, nodes)
    }

    /// Returns the deadline for these observers to detect a crash that has just happened.
    pub fn of_crash(world: &World, observers: &[String]) -> Self {
        let nodes = world.running().count() as u64 + 1;
        let of_observer = |slot: &String| Self::of_detection(world.settings(slot), nodes);
        observers.iter().map(of_observer).min().unwrap_or(Self::NONE)
    }

    /// Returns the deadline for a node with the settings of a `says` line to detect a crash.
    pub fn of_detection(says: &Line, nodes: u64) -> Self {
        let due = 2 * says.number("probe_interval_ns")
            + longest_suspicion(says, nodes)
            + gossip_time(says, "retransmit_mult", nodes);
        Self::new(due, says, nodes)
    }

    fn new(due: u64, says: &Line, nodes: u64) -> Self {
        // The interval grows by its configured length each time the cluster doubles above 32 nodes.
        let scale = 1 + (5..64).take_while(|bits| nodes > 1 << bits).count() as u64;
        let repair = 2 * scale * says.number("push_pull_interval_ns");
        Self { due, expires: due + repair.max(MINUTE) }
    }
}

/// Returns twice the retransmit limit times the gossip interval. `mult` is the multiplier's key.
fn gossip_time(says: &Line, mult: &str, nodes: u64) -> u64 {
    let limit = says.number(mult) * nodes.to_string().len() as u64;
    let gossips = says.number("gossip_interval_ns") > 0;
    2 * limit.max(1) * says.number(if gossips { "gossip_interval_ns" } else { "probe_interval_ns" })
}

/// Returns the timeout of a suspicion that no other node confirms.
fn longest_suspicion(says: &Line, nodes: u64) -> u64 {
    let thousandths = (libm::log10(nodes as f64).max(1.0) * 1000.0) as u64;
    let min = says.number("suspicion_mult") * thousandths * says.number("probe_interval_ns") / 1000;
    // The suspecting node and the suspect cannot confirm.
    let can_be_confirmed = (1..=nodes.saturating_sub(2)).contains(&says.number("confirmations"));
    if can_be_confirmed { min * says.number("suspicion_max_timeout_mult") } else { min }
}
