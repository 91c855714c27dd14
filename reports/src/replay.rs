//! Replay data for the browser: each node's view and the messages it has received, over time.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde::Serialize;
use wavetank_sim_core::consul::LOCK_STATES;

/// The maximum number of contenders in a [`LockHistory`].
const MAX_CONTENDERS: usize = 12;

/// The data needed to replay one run.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Replay {
    /// The seed of the run.
    pub seed: u64,
    /// The digest of the run.
    pub digest: String,
    /// Simulated time, in nanoseconds.
    pub duration_ns: u64,
    /// The time at which the data ends, if the run had too many changes to include.
    #[serde(rename = "ends_ns")]
    pub truncated_at_ns: Option<u64>,
    /// The name and size of each group. Slots are numbered consecutively across groups.
    pub groups: Vec<(String, u32)>,
    /// The `zone` label of each group.
    pub zones: Vec<Option<String>>,
    /// Node names, indexed by slot.
    pub names: Vec<String>,
    /// The timeline events that were performed.
    #[serde(rename = "acts")]
    pub entries: Vec<ReplayedEntry>,
    /// Disseminated messages and alert groups.
    pub messages: Vec<Message>,
    /// The history of the Consul or Nomad servers, if the cluster has any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub raft: Option<RaftHistory>,
    /// The history of the locks, if any node contends for one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub locks: Option<LockHistory>,
    /// What happens to services and locks, as times in nanoseconds and sentences.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub story: Vec<(u64, String)>,
    /// The changes, in base64. Each consists of three numbers encoded by [`Varints::push`]: the
    /// microseconds since the previous change, the observer's slot, and the [`Change`] plus 16
    /// times the subject's slot or the message index.
    pub changes: String,
    /// One number per change, in the same encoding: the subject's new incarnation, or 0 if the
    /// change has none.
    pub incarnations: String,
    /// One number per change, in the same encoding: 1 plus the slot that sent the packet that caused
    /// the change, or 0 if no packet caused it or packets were not recorded.
    pub senders: String,
}

/// A step curve: each point has a time in nanoseconds and the value from then on.
pub type Steps = Vec<(u64, f64)>;

/// The servers' roles and terms, and the clients' write outages.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct RaftHistory {
    /// The names of the values in [`ServerHistory::roles`], in order from 0.
    pub role_names: &'static [&'static str],
    /// The servers, in slot order.
    pub servers: Vec<ServerHistory>,
    /// The number of clients that cannot write.
    pub writes_down: Steps,
}

/// One server's roles and terms.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ServerHistory {
    /// The server's slot.
    pub slot: u32,
    /// The server's role, as an index into [`RaftHistory::role_names`].
    pub roles: Steps,
    /// The server's Raft term.
    pub terms: Steps,
}

/// The states of the contenders for locks, and the time with two holders.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct LockHistory {
    /// The names of the contenders' states, in order from 0.
    pub state_names: &'static [&'static str],
    /// The contenders' names and states.
    pub contenders: Vec<(String, Steps)>,
    /// The number of contenders that are not listed because there are too many.
    pub omitted: usize,
    /// The number of locks with two holders.
    pub overlaps: Steps,
}

impl LockHistory {
    /// Creates the history of a run, or returns `None` if it has no contenders. `curves` returns the
    /// subject and points of each of the run's curves with a name.
    pub fn new<'a>(curves: impl Fn(&str) -> Vec<(&'a str, &'a [(u64, f64)])>) -> Option<Self> {
        let mut all: Vec<_> = curves("locks.state").into_iter().enumerate().collect();
        let omitted = all.len().saturating_sub(MAX_CONTENDERS);
        // Keep the holders, starting with those that outlasted their session.
        all.sort_by_cached_key(|(_, (_, states))| {
            std::cmp::Reverse(states.iter().map(|state| state.1 as usize).max())
        });
        all.truncate(MAX_CONTENDERS);
        all.sort_by_key(|(index, _)| *index);
        let contenders =
            all.iter().map(|(_, (name, states))| ((*name).to_owned(), states.to_vec()));
        let overlaps = curves("locks.overlap").first().map(|c| c.1.to_vec()).unwrap_or_default();
        let contenders = contenders.collect();
        (!all.is_empty()).then_some(Self {
            state_names: &LOCK_STATES,
            contenders,
            omitted,
            overlaps,
        })
    }
}

/// A message that spreads through the cluster, or an alert group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Message {
    /// The name of the user event, or of the timeline occurrence (`ID`, `ID#1`). Resolved alerts
    /// have the suffix ` resolved`.
    pub name: String,
    /// When the message was sent. For alerts: when they fired or resolved, or when a repeat
    /// notification was sent.
    pub at_ns: u64,
    /// For alerts, the expected number of notifications: 1, or 0 if they are silenced.
    pub notifications: Option<u32>,
}

/// A timeline event that was performed.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ReplayedEntry {
    /// The event ID.
    pub entry: String,
    /// The action.
    pub action: &'static str,
    /// The start time, in nanoseconds.
    pub at_ns: u64,
    /// For a lasting condition, the end time, capped at the end of the run. Otherwise `None`.
    pub until_ns: Option<u64>,
    /// The slots of the affected nodes.
    #[serde(rename = "places")]
    pub slots: Vec<u32>,
}

/// A change to an observer's view of a subject, to the observer's process, or to a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// Alive.
    Alive = 0,
    /// Suspect.
    Suspect = 1,
    /// Dead.
    Dead = 2,
    /// Left.
    Left = 3,
    /// The subject is removed from the observer's view.
    Forgotten = 4,
    /// The observer's process stops, and its view is cleared.
    Stops = 5,
    /// The observer's process starts with only itself in its view.
    Starts = 6,
    /// The observer starts the run with all started nodes in its view.
    KnowsAll = 7,
    /// The observer is paused.
    Freezes = 8,
    /// The observer resumes.
    Thaws = 9,
    /// The process in the subject's slot takes the name of the observer's slot. If the two slots
    /// are the same, it takes a new name that no node knows yet.
    Renamed = 10,
    /// A message is sent to all running nodes.
    Spreads = 11,
    /// The observer is waiting for a message: either one addressed to specific nodes, or an older
    /// one that it lost or never received.
    Awaits = 12,
    /// The observer has the message.
    Has = 13,
    /// The observer sends a notification for the alerts.
    Notifies = 14,
    /// The message is obsolete, because the container that it announced is gone.
    Withdraws = 15,
}

/// A buffer of variable-length integers.
#[derive(Clone, Debug, Default)]
pub struct Varints(Vec<u8>);

impl Varints {
    /// Appends a number in LEB128 encoding: seven bits per byte, least significant first, with the
    /// high bit set if more bytes follow.
    pub fn push(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.0.push(number as u8 | 0x80);
            number >>= 7;
        }
        self.0.push(number as u8);
    }

    /// Returns the buffer as base64, for JavaScript's `atob`.
    pub fn text(&self) -> String {
        STANDARD.encode(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn base64_and_varints_encode_correctly() {
        for (bytes, text) in
            [("", ""), ("a", "YQ=="), ("ab", "YWI="), ("abc", "YWJj"), ("\0ÿ?~", "AMO/P34=")]
        {
            assert_eq!(Varints(bytes.into()).text(), text);
        }
        let mut varints = Varints::default();
        for number in [0, 127, 128, 300] {
            varints.push(number);
        }
        assert_eq!(varints.0, [0, 127, 0x80, 1, 0xac, 2]);
    }
}
