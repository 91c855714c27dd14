//! The step schedule shared by the real and simulated clusters. Times are in milliseconds.
//!
//! Each step uses fixed agents. A random delay before each step randomizes only the ticker phases.

/// Number of agents.
pub const AGENTS: usize = 16;
/// Number of agents that start together. The others join one at a time.
pub const INITIAL_AGENTS: usize = 12;
/// Interval between agent starts.
pub const START_EVERY: u64 = 240;
/// Maximum random delay before each start.
pub const START_JITTER: u64 = 200;

/// A step, with its repetitions.
#[derive(Clone, Copy, Debug)]
pub struct Step {
    /// The name shown in the table.
    pub name: &'static str,
    /// Number of repetitions.
    pub times: usize,
    /// Time of the first repetition.
    pub from: u64,
    /// Interval between repetitions.
    pub every: u64,
    /// Maximum random delay before each repetition.
    pub jitter: u64,
    /// The names of the times measured from the start of the step.
    pub columns: &'static [&'static str],
}

impl Step {
    /// Returns the earliest time of repetition `i`.
    pub const fn at(&self, i: usize) -> u64 {
        self.from + self.every * i as u64
    }
}

/// A new agent runs alone for one to two seconds, then joins through a member.
pub const JOIN: Step = Step {
    name: "join",
    times: AGENTS - INITIAL_AGENTS,
    from: 10_000,
    every: 4_000,
    jitter: 1_000,
    columns: &["t50", "t90", "all"],
};
/// Minimum time that a new agent runs before it joins.
pub const ALONE_BEFORE_JOIN: u64 = 1_000;

/// A member sends a user event.
pub const EVENT: Step = Step {
    name: "user event",
    times: 10,
    from: 27_000,
    every: 1_600,
    jitter: 400,
    columns: &["t50", "t90", "all"],
};

/// An agent queries all agents and requests acks. Each responds through a handler.
pub const QUERY: Step = Step {
    name: "query",
    times: 6,
    from: 44_000,
    every: 3_500,
    jitter: 400,
    columns: &["heard t50", "heard all", "last ack", "last response"],
};
/// The query timeout.
pub const QUERY_TIMEOUT: u64 = 3_000;

/// A member leaves.
pub const LEAVE: Step = Step {
    name: "leave",
    times: 3,
    from: 66_000,
    every: 5_000,
    jitter: 1_000,
    columns: &["intent t50", "intent all", "left all", "returned"],
};

/// An agent is killed, 2s to 3s after all agents detected the previous kill.
pub const KILL: Step = Step {
    name: "kill",
    times: 3,
    from: 82_000,
    every: 0,
    jitter: 1_000,
    columns: &["suspect", "first", "t50", "all"],
};
/// Minimum time from all agents detecting a kill until the next kill.
pub const KILL_AFTER: u64 = 2_000;
/// Time limit for all agents to detect a kill.
pub const KILL_PATIENCE: u64 = 40_000;

/// Timeout for log lines that usually arrive within a second.
pub const SHORT_LOG_TIMEOUT: u64 = 3_000;
/// Timeout for log lines that can take several seconds.
pub const LONG_LOG_TIMEOUT: u64 = 8_000;

/// All steps in order.
pub const STEPS: [Step; 5] = [JOIN, EVENT, QUERY, LEAVE, KILL];

/// Returns an agent's name. All names have the same length, because the length affects how many
/// messages fit in a packet.
pub fn name(who: usize) -> String {
    if who == 0 { "first-0".to_owned() } else { format!("node-{:02}", who - 1) }
}

/// Returns the agent that new agent `i` joins through.
pub const fn via(i: usize) -> usize {
    (7 * i + 3) % INITIAL_AGENTS
}

/// Returns the agent that sends event or query `i`.
pub const fn sender(i: usize) -> usize {
    (5 * i + 2) % AGENTS
}

/// Returns the agent that leaves in repetition `i`.
pub const fn leaver(i: usize) -> usize {
    4 * i + 1
}

/// Returns the agent that is killed in repetition `i`. It is never one that has left.
pub const fn victim(i: usize) -> usize {
    4 * i + 3
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_do_not_overlap_and_no_agent_is_removed_twice() {
        for pair in STEPS.windows(2) {
            let last = pair[0].at(pair[0].times - 1) + pair[0].jitter;
            assert!(last < pair[1].from, "{} overlaps {}", pair[0].name, pair[1].name);
        }
        let mut gone: Vec<usize> = (0..LEAVE.times).map(leaver).collect();
        gone.extend((0..KILL.times).map(victim));
        let all = gone.len();
        gone.sort_unstable();
        gone.dedup();
        assert!(gone.len() == all && gone.iter().all(|&who| who < AGENTS));
        assert!((0..AGENTS).all(|who| name(who).len() == name(0).len()));
    }
}
