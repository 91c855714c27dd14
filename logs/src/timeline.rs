//! Summarizes the events of an incident.

use std::collections::{BTreeMap, BTreeSet};

use wavetank::operator::Message::{self, *};

use crate::{Event, Incident, Millis};

/// The number of nodes up to which each gets its own step.
const MAX_NODES: usize = 2;
/// The number of steps, which fits one screen with the cause.
const MAX_STEPS: usize = 7;

/// What a message means for its node, or for its writer if it has none. The first matter most.
const PHRASES: [(Message, &str); 33] = [
    (Failed, "marked dead"),
    (Marked, "marked dead"),
    (Suspect, "suspected"),
    (LeaderTimeout, "stopped responding as leader"),
    (SteppedDown, "stepped down"),
    (ElectionTimeout, "failed to win an election"),
    (NewLeader, "elected"),
    (Started, "started"),
    (Joined, "rejoined"),
    (Left, "left"),
    (Conflict, "claimed at a second address"),
    (Undecryptable, "sent an undecryptable message"),
    (WrongLabel, "sent another label"),
    (UdpFailed, "reached only over TCP"),
    (NewerTerm, "deposed the leader"),
    (NoLeader, "had no leader"),
    (NotVoter, "had no vote"),
    (NoPeers, "had no Raft peers"),
    (Refuted, "refuted a suspicion"),
    (Misaddressed, "lost its address to another process"),
    (DuplicateId, "refused for its node ID"),
    (WrongDatacenter, "refused for its datacenter"),
    (PingFailed, "missed a direct ping"),
    (SyncFailed, "unreachable for a push/pull sync"),
    (JoinFailed, "unreachable for a join"),
    (ResolveFailed, "failed to resolve a name"),
    (RpcFailed, "unreachable for RPCs"),
    (ReplicationFailed, "unreachable for the leader"),
    (VoteFailed, "unreachable for a candidate"),
    (WriteFailed, "unreachable for gossip"),
    (NoServers, "knew no server"),
    (RingQuorumLost, "had too few replicas"),
    (QueueOverflow, "dropped broadcasts"),
];

/// The events of one kind about one node, or about many.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The times of the first and the last event.
    pub period: [Millis; 2],
    /// What happened, such as `node-3 marked dead`.
    pub text: String,
    /// The number of log lines.
    pub lines: usize,
    /// The number of logs that have them.
    pub logs: usize,
}

impl Incident<'_> {
    /// Returns the most important events, in the order of time.
    pub fn timeline(&self) -> Vec<Step> {
        let [from, _] = self.period();
        let failed: BTreeMap<&str, Millis> =
            self.of(&[Failed, Marked]).rev().map(|e| (&*e.node, e.time)).collect();
        let is_new = |e: &&Event| match e.message {
            Joined => failed.get(&*e.node).is_some_and(|failure| e.time >= *failure),
            _ => e.time > from,
        };
        let mut steps = Vec::new();
        // Serf logs each death twice.
        let has_serf = self.of(&[Failed]).next().is_some();
        for (message, phrase) in PHRASES.iter().filter(|row| !(row.0 == Marked && has_serf)) {
            let kind = std::slice::from_ref(message);
            let is_routine = matches!(message, NewLeader | Started | Joined | Left);
            let routine = self.around(kind).filter(|event| is_routine && is_new(event));
            let mut nodes: BTreeMap<&str, Vec<&Event>> = BTreeMap::new();
            for event in self.of(kind).chain(routine) {
                let is_own =
                    *message == Refuted || event.node.is_empty() && *message != LeaderTimeout;
                let node = if is_own { self.cluster.author(event) } else { &event.node };
                nodes.entry(node).or_default().push(event);
            }
            nodes.remove("");
            let step = |subject: &str, events: &[&Event]| Step {
                period: [times(events).min(), times(events).max()].map(|end| end.unwrap_or(from)),
                text: format!("{subject} {phrase}"),
                lines: events.iter().map(|event| event.lines).sum(),
                logs: events.iter().map(|event| event.writer).collect::<BTreeSet<_>>().len(),
            };
            // The node with the fault keeps its own step.
            if let [node] = self.nodes[..] {
                steps.extend(
                    nodes.remove(node).map(|events| step(self.cluster.label(node), &events)),
                );
            }
            if nodes.len() <= MAX_NODES {
                steps.extend(
                    nodes.iter().map(|(node, events)| step(self.cluster.label(node), events)),
                );
            } else {
                let subject = format!("{} nodes", nodes.len());
                let events: Vec<_> = nodes.into_values().flatten().collect();
                let mut step = step(&subject, &events);
                if step.logs == 1 && self.cluster.writers.len() > 1 {
                    step.text += ", according to ";
                    step.text += self.cluster.label(self.cluster.author(events[0]));
                }
                steps.push(step);
            }
        }
        steps.truncate(MAX_STEPS);
        steps.sort_by_key(|step| step.period[0]);
        steps
    }
}

fn times(events: &[&Event]) -> impl Iterator<Item = Millis> {
    events.iter().map(|event| event.time)
}
