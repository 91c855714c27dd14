//! The accounting model for everything that is expected to arrive.
//!
//! Sending a message creates one *expectation* per recipient. Each expectation ends in exactly one
//! [`State`], and a run reports a [`Tally`] of these states for each family of messages.
//! `docs/metrics.md` gives the rules.

use std::ops::AddAssign;

use wavetank_applications::{Config, app::Kind};
use wavetank_protocol::{
    Nanos,
    formulas::{push_pull_scale, retransmit_limit, suspicion_limits},
    time::MINUTE,
};

/// The final state of an expectation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// The message arrived.
    Met,
    /// The message did not arrive, although it had enough time.
    Missed,
    /// A fault prevented the message from arriving.
    Excused(Excuse),
    /// The run ended before the message was due.
    Pending,
}

/// The reason why an expectation was excused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Excuse {
    /// The recipient stopped before the message was due.
    Stopped,
    /// A partition separated the recipient from every node that had the message.
    Partitioned,
    /// A later event made the message obsolete before it was due.
    Superseded,
}

/// The number of expectations in each state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Tally {
    /// Expectations created. At the end of a run, this is the sum of all other fields.
    pub expected: u64,
    /// Expectations that ended as [`State::Met`].
    pub met: u64,
    /// Expectations that ended as [`State::Missed`].
    pub missed: u64,
    /// Expectations that ended as [`State::Pending`].
    pub pending: u64,
    /// Expectations excused by [`Excuse::Stopped`].
    pub stopped: u64,
    /// Expectations excused by [`Excuse::Partitioned`].
    pub partitioned: u64,
    /// Expectations excused by [`Excuse::Superseded`].
    pub superseded: u64,
}

impl Tally {
    /// Records the final state of one expectation.
    #[inline]
    pub fn record(&mut self, state: State) {
        *match state {
            State::Met => &mut self.met,
            State::Missed => &mut self.missed,
            State::Pending => &mut self.pending,
            State::Excused(Excuse::Stopped) => &mut self.stopped,
            State::Excused(Excuse::Partitioned) => &mut self.partitioned,
            State::Excused(Excuse::Superseded) => &mut self.superseded,
        } += 1;
    }

    /// Returns the number of expectations that were excused for any reason.
    pub const fn excused(&self) -> u64 {
        self.stopped + self.partitioned + self.superseded
    }

    /// Returns the number of expectations that were met or missed. The others are not evidence.
    pub const fn decided(&self) -> u64 {
        self.met + self.missed
    }
}

impl AddAssign for Tally {
    fn add_assign(&mut self, other: Self) {
        self.expected += other.expected;
        self.met += other.met;
        self.missed += other.missed;
        self.pending += other.pending;
        self.stopped += other.stopped;
        self.partitioned += other.partitioned;
        self.superseded += other.superseded;
    }
}

/// The time limits of an expectation, in nanoseconds. Time during which the recipient is
/// partitioned does not count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Deadline {
    /// After this time, the message is overdue: it is late if it arrives, and missed if it does not.
    pub due: Nanos,
    /// After this time, the message is missed even if it arrives.
    pub expires: Nanos,
}

impl Deadline {
    /// No time limit, for expectations whose owner decides when their time is up.
    pub const NONE: Self = Self { due: Nanos::MAX, expires: Nanos::MAX };

    /// Returns the deadline of a gossiped message: the time for its sender and then one relay to
    /// use up their transmissions. `mult` is the retransmit multiplier of the message's queue.
    pub fn gossip(config: &Config, mult: u32, nodes: u32) -> Self {
        // Without a gossip ticker, broadcasts travel only on probes.
        let interval = Some(config.gossip_interval).filter(|&interval| interval > 0);
        let rounds = 2 * u64::from(retransmit_limit(mult, nodes));
        Self::due_after(
            rounds.saturating_mul(interval.unwrap_or(config.probe_interval)),
            config,
            nodes,
        )
    }

    /// Returns the deadline for detecting a crash: two probe intervals, the longest suspicion, and
    /// the time to gossip the result.
    pub fn detection(config: &Config, nodes: u32) -> Self {
        let gossip = Self::gossip(config, config.retransmit_mult, nodes).due;
        let suspicion = suspicion_limits(config, nodes).longest();
        let due = suspicion.saturating_add(2 * config.probe_interval).saturating_add(gossip);
        Self::due_after(due, config, nodes)
    }

    /// Returns the time within which the parts of a split pool should have merged: the time to
    /// detect the split, and two reconnect intervals or at least a minute. The shortest interval
    /// counts, because one node can merge the parts.
    pub fn split(configs: &[Config], nodes: u32) -> Nanos {
        let intervals = configs.iter().filter_map(|config| {
            let rejoin = config.app.map(|app| match app.kind {
                Kind::Ring => app.rejoin_all_interval,
                _ => app.rejoin_interval,
            });
            config.serf.map(|serf| serf.reconnect_interval).or(rejoin)
        });
        let interval = intervals.filter(|&interval| interval > 0).min().unwrap_or(0);
        let detection = configs.iter().map(|config| Self::detection(config, nodes).due).max();
        detection.unwrap_or(0).saturating_add(interval.saturating_mul(2).max(MINUTE))
    }

    /// Allows two push/pull intervals, and at least a minute, to deliver an overdue message.
    fn due_after(due: Nanos, config: &Config, nodes: u32) -> Self {
        let repair = config.push_pull_interval.saturating_mul(2 * push_pull_scale(nodes));
        Self { due, expires: due.saturating_add(repair.max(MINUTE)) }
    }
}
