//! Splits the events into incidents, and finds the cause of each.
//!
//! The rules run in order, from those that one line decides to those that weigh many. A rule that
//! cannot tell causes apart returns all of them.

mod probes;
mod raft;
mod ring;
mod routine;

use std::{cmp::Reverse, collections::BTreeSet, net::IpAddr};

use wavetank::operator::Message::{self, *};

use crate::{Cause, Cluster, Event, Millis, SECOND, reader::Failure};

/// The time without a symptom that ends an incident.
const QUIET: Millis = 120 * SECOND;
/// The time before and after an incident in which routine events can explain it.
const CONTEXT: Millis = 60 * SECOND;
/// The number of failed pings that are an incident without any other symptom.
const MIN_PINGS: usize = 5;
const MAX_EVIDENCE: usize = 4;
const MAX_INCIDENTS: usize = 200;

/// The messages that name their cause, whatever else the logs have.
const DECISIVE: [(Message, &[Cause]); 7] = [
    (StartFailed, &[Cause::NoStart]),
    (DiskFailed, &[Cause::Disk]),
    (BootstrapMode, &[Cause::SeveralBootstrap]),
    (SeveralBootstrap, &[Cause::SeveralBootstrap]),
    (DuplicateId, &[Cause::RefusedMerge]),
    (WrongDatacenter, &[Cause::RefusedMerge]),
    (RingForeign, &[Cause::ForeignCluster]),
];

/// The candidates for messages that no rule explains, the most telling message first.
const REMAINING: [(Message, &[Cause]); 30] = [
    (SendFailed, &[Cause::SendError, Cause::OneWay, Cause::Partition]),
    (ResolveFailed, &[Cause::Discovery]),
    (JoinFailed, &[Cause::FailedJoin]),
    (Undecryptable, &[Cause::WrongKey]),
    (HandlerQueueFull, &[Cause::FullQueue]),
    (QueueOverflow, &[Cause::FullQueue]),
    (StateTooLarge, &[Cause::FullQueue]),
    (CandidateRemoved, &[Cause::NoVote]),
    (SteppedDown, &[Cause::IsolatedLeader, Cause::FrozenLeader, Cause::LostQuorum]),
    (LeaderTimeout, &[Cause::StoppedLeader, Cause::FrozenLeader, Cause::IsolatedLeader]),
    (NewerTerm, &[Cause::HigherTerm, Cause::FrozenLeader, Cause::IsolatedLeader]),
    (VoteFailed, &[Cause::LostQuorum, Cause::Partition, Cause::NewAddresses]),
    (ReplicationFailed, &[Cause::Stopped, Cause::Frozen, Cause::BlockedRpc]),
    (RpcFailed, &[Cause::BlockedRpc, Cause::Stopped]),
    (ElectionTimeout, &[Cause::LostQuorum, Cause::Partition]),
    (NoServers, &[Cause::NoServers]),
    (NoLeader, &[Cause::LostQuorum, Cause::StoppedLeader, Cause::LeaderFailedInGossip]),
    (ContactFailed, &[Cause::Frozen, Cause::Partition, Cause::Stopped]),
    (VoteRefused, &[Cause::Partition, Cause::Frozen, Cause::StoppedLeader]),
    (NoPath, &[Cause::FailedJoin, Cause::Partition]),
    (RingLeftover, &[Cause::NoAutoForget]),
    (RingQuorumLost, &[Cause::InstancesDown, Cause::NoAutoForget, Cause::SmallRing]),
    (WriteFailed, &[Cause::Stopped, Cause::Partition, Cause::UnreachableAddress]),
    (RingEmpty, &[Cause::FailedJoin, Cause::Discovery]),
    (NotifyFailed, &[Cause::FailingReceiver]),
    (KeepaliveFailed, &[Cause::Frozen, Cause::Partition]),
    (HeartbeatMissed, &[Cause::Frozen, Cause::Partition, Cause::Stopped]),
    (LockLost, &[Cause::LostQuorum, Cause::Frozen, Cause::Partition]),
    (CertificateRefused, &[Cause::Certificate]),
    (Reconnecting, &[Cause::Stopped, Cause::Partition]),
];

/// A period with symptoms, and its cause.
#[derive(Clone, Debug)]
pub struct Incident<'a> {
    /// The likely cause, or two or three candidates if the logs cannot decide.
    pub causes: Vec<Cause>,
    /// The nodes that the cause applies to. It is empty for the whole cluster or an unknown node.
    pub nodes: Vec<&'a str>,
    /// The lines that support the cause.
    pub evidence: Vec<&'a Event>,
    /// The events that are symptoms, in the order of time. There is at least one.
    pub symptoms: Vec<&'a Event>,
    /// All events from shortly before the first of them to shortly after the last.
    pub(crate) context: &'a [Event],
    pub(crate) cluster: &'a Cluster,
}

/// The result of a rule: the causes, their nodes, and the kinds of message that support them.
struct Finding<'a>(Vec<Cause>, Vec<&'a str>, &'static [Message]);

impl Cluster {
    /// Returns the 200 worst incidents, the worst first. Starts, graceful leaves and restarts are not
    /// incidents.
    pub fn incidents(&self) -> Vec<Incident<'_>> {
        let mut symptoms = routine::symptoms(self);
        symptoms.retain(|event| event.message != OtherError);
        // A failed ping precedes every failed probe, so it counts only on its own.
        let (pings, others): (Vec<_>, Vec<_>) =
            symptoms.iter().partition(|e| e.message == PingFailed);
        let (symptoms, least) = if others.is_empty() { (pings, MIN_PINGS) } else { (others, 1) };
        let periods = symptoms.chunk_by(|a: &&Event, b| b.time - a.time <= QUIET);
        let periods = periods.filter(|events| events.len() >= least);
        let mut all: Vec<_> = periods.map(|events| Incident::new(self, events)).collect();
        all.sort_by_cached_key(|incident| {
            let has = |messages| incident.of(messages).next().is_some();
            let count = incident.symptoms.len();
            Reverse((has(&[ElectionTimeout, NoLeader]), has(&[Failed, Marked]), count))
        });
        let worst = all.into_iter().take(MAX_INCIDENTS);
        worst
            .filter_map(|whole| whole.split().or_else(|| Some(vec![whole.diagnosed()?])))
            .flatten()
            .collect()
    }

    /// Returns the errors of gossip, Raft or the ring that have no known wording, except for those
    /// around a start or a stop.
    pub fn unknown_errors(&self) -> Vec<&Event> {
        let mut errors = routine::symptoms(self);
        errors.retain(|event| event.message == OtherError);
        errors
    }
}

impl<'a> Incident<'a> {
    fn new(cluster: &'a Cluster, events: &[&'a Event]) -> Self {
        // A fault of a server shows in both of its pools.
        let has_lan =
            events.iter().any(|e| !e.is_wan && matches!(e.message, Suspect | UdpFailed | Failed));
        let symptoms = events.iter().copied().filter(|event| !(event.is_wan && has_lan)).collect();
        let [from, to] = [events[0].time - CONTEXT, events[events.len() - 1].time + CONTEXT]
            .map(|time| cluster.events.partition_point(|event| event.time < time));
        let (causes, nodes, evidence) = Default::default();
        Self { causes, nodes, evidence, symptoms, context: &cluster.events[from..to], cluster }
    }

    /// Returns the times of the first and the last symptom.
    pub fn period(&self) -> [Millis; 2] {
        [self.symptoms[0].time, self.symptoms[self.symptoms.len() - 1].time]
    }

    /// Returns the nodes whose logs are missing: those of the cause, or else one that suspected them.
    pub fn missing_logs(&self) -> Vec<&'a str> {
        let is_missing = |node: &&str| !self.has_log(node);
        let mut nodes: Vec<_> = self.nodes.iter().copied().filter(is_missing).collect();
        let source = self.of(&[Refuted]).map(|event| &*event.node).find(is_missing);
        nodes.extend(source.filter(|_| nodes.is_empty() && !self.nodes.is_empty()));
        nodes
    }

    /// Returns the symptoms with one of these messages.
    pub(crate) fn of<'b>(
        &'b self,
        messages: &'b [Message],
    ) -> impl DoubleEndedIterator<Item = &'a Event> + Clone + 'b {
        self.symptoms.iter().copied().filter(|event| messages.contains(&event.message))
    }

    /// Like [`Self::of`], but includes the routine events.
    pub(crate) fn around<'b>(
        &'b self,
        messages: &'b [Message],
    ) -> impl DoubleEndedIterator<Item = &'a Event> + Clone + 'b {
        self.context.iter().filter(|event| messages.contains(&event.message) && !event.is_wan)
    }

    fn author(&self, event: &Event) -> &'a str {
        self.cluster.author(event)
    }

    fn has_log(&self, node: &str) -> bool {
        self.cluster.writers.iter().any(|writer| writer.name == node)
    }

    /// Splits the incident if two nodes had different faults, at once or one after the other.
    fn split(&self) -> Option<Vec<Self>> {
        let nodes = probes::two_centers(self).filter(|_| raft::diagnose(self).is_none())?;
        let has = |event: &Event, node| event.node == node || self.author(event) == node;
        let part = |[own, other]: [&'a str; 2]| {
            let from = self
                .symptoms
                .iter()
                .find(|e| e.node == own && !has(e, other) && e.message != Refuted)?
                .time;
            let all = self.symptoms.iter().copied().filter(|e| e.time >= from - 2 * SECOND);
            let events: Vec<_> = all.filter(|e| has(e, own) && !has(e, other)).collect();
            Self::new(self.cluster, &events).diagnosed().filter(|part| part.nodes == [own])
        };
        let [a, b] = [part(nodes)?, part([nodes[1], nodes[0]])?];
        let is_apart = (a.period()[0] - b.period()[0]).abs() > CONTEXT / 2;
        let is_distinct = is_apart || a.causes.iter().all(|cause| !b.causes.contains(cause));
        is_distinct.then(|| vec![a, b])
    }

    fn diagnosed(mut self) -> Option<Self> {
        let Finding(causes, mut nodes, messages) = self
            .listed(&DECISIVE)
            .or_else(|| self.mismatch())
            .or_else(|| self.refused_join())
            .or_else(|| self.certificate())
            .or_else(|| self.local_address())
            .or_else(|| raft::diagnose(&self))
            .or_else(|| self.identity())
            .or_else(|| self.cluster.has_ring().then(|| ring::diagnose(&self)).flatten())
            .or_else(|| {
                Some(raft::of_leader(&self, probes::diagnose(&self).or_else(|| self.restarts())?))
            })
            .or_else(|| raft::blocked_port(&self))
            .or_else(|| self.listed(&REMAINING))?;
        nodes.retain(|node| !node.is_empty());
        nodes.sort_unstable();
        nodes.dedup();
        let is_about = |e: &&Event| nodes.contains(&&*e.node) || nodes.contains(&self.author(e));
        let first = |message: &Message| {
            let wanted = std::slice::from_ref(message);
            let is_late = |e: &&Event| *message != Started || e.time >= self.period()[0];
            let mut all = self.of(wanted).chain(self.around(wanted).rev().filter(is_late));
            all.clone().find(is_about).or_else(|| all.next())
        };
        let mut evidence: Vec<_> = messages.iter().filter_map(first).take(MAX_EVIDENCE).collect();
        evidence.sort_by_key(|event| event.time);
        (self.causes, self.nodes, self.evidence) = (causes, nodes, evidence);
        Some(self)
    }

    /// Returns the causes of the first message in a table that occurs.
    fn listed(&self, table: &'static [(Message, &[Cause])]) -> Option<Finding<'a>> {
        table.iter().find_map(|(message, causes)| {
            let messages = std::slice::from_ref(message);
            let event = self.of(messages).next()?;
            Some(Finding(
                self.narrowed(event).unwrap_or(causes).to_vec(),
                vec![&event.node],
                messages,
            ))
        })
    }

    /// Returns the causes of a line whose details rule out some of those of its message.
    fn narrowed(&self, event: &Event) -> Option<&'static [Cause]> {
        let has_peers = || self.around(&[Syncing]).any(|other| other.writer == event.writer);
        Some(match (event.message, event.failure) {
            (SendFailed, Failure::Denied) => &[Cause::ClosedUdp, Cause::OneWay],
            // A node closes the connection of a joiner whose label or key is wrong.
            (JoinFailed, Failure::Closed) => {
                &[Cause::WrongLabel, Cause::WrongKey, Cause::FailedJoin]
            }
            (SendFailed, Failure::Other) => &[Cause::SendError],
            (ReplicationFailed | WriteFailed, Failure::Refused) => &[Cause::Stopped],
            (ReplicationFailed, Failure::Unreachable) => {
                &[Cause::Stopped, Cause::Partition, Cause::BlockedRpc]
            }
            // Alertmanager keeps dialing a peer that it has lost.
            (JoinFailed, Failure::Unreachable | Failure::Refused) if has_peers() => {
                &[Cause::Stopped, Cause::Partition]
            }
            (RingQuorumLost, _) if !event.value.is_empty() => {
                &[Cause::InstancesDown, Cause::NoAutoForget]
            }
            _ => return None,
        })
    }

    /// Finds RPC connections that fail for their certificates.
    fn certificate(&self) -> Option<Finding<'a>> {
        const CALLS: &[Message] = &[CertificateRefused, VoteFailed, ReplicationFailed, RpcFailed];
        // The side whose certificate is refused may only see the connection close.
        let has_refusal = self.of(&[CertificateRefused]).next().is_some();
        let is_refused = |call: &Event| {
            call.failure == Failure::Tls || has_refusal && call.failure == Failure::Closed
        };
        self.of(&CALLS[1..])
            .any(is_refused)
            .then(|| Finding(vec![Cause::Certificate], vec![], CALLS))
    }

    /// Finds a node that advertises an address of its own host to nodes on other hosts.
    fn local_address(&self) -> Option<Finding<'a>> {
        const CALLS: &[Message] = &[VoteFailed, ReplicationFailed, SyncFailed, Failed, WriteFailed];
        let ip = |event: &Event| event.address.parse::<IpAddr>().ok();
        let is_local = |ip: IpAddr| ip.is_loopback() || ip.is_unspecified();
        let local = self.of(CALLS).find(|event| ip(event).is_some_and(is_local))?;
        let mut members = self.around(&[Joined, Follower]).filter_map(ip);
        let found = Finding(vec![Cause::UnreachableAddress], vec![&local.node], CALLS);
        members.any(|ip| !is_local(ip)).then_some(found)
    }

    /// Finds a node whose key or label differs from the others'.
    fn mismatch(&self) -> Option<Finding<'a>> {
        let is_key = |e: &&Event| e.message == Undecryptable || e.failure == Failure::Key;
        let keys: Vec<_> = self.symptoms.iter().copied().filter(is_key).collect();
        let (cause, events, messages): (_, _, &[_]) = if keys.is_empty() {
            (Cause::WrongLabel, self.of(&[WrongLabel]).collect(), &[WrongLabel, Suspect])
        } else {
            (Cause::WrongKey, keys, &[Undecryptable, JoinFailed, FallbackFailed])
        };
        // A few stray packets, as from a port scanner, do not explain other symptoms.
        let is_member = |event: &&Event| self.cluster.members.contains(&event.node);
        if events.is_empty()
            || !events.iter().any(is_member) && 2 * events.len() < self.of(&[Suspect]).count()
        {
            return None;
        }
        let is_rejected = |event: &&Event| matches!(event.failure, Failure::Key | Failure::Closed);
        let joiners = self.of(&[JoinFailed]).filter(is_rejected);
        let mut nodes: Vec<_> = joiners.map(|event| self.author(event)).collect();
        let pairs = events.iter().filter(|e| !e.node.is_empty()).map(|e| [self.author(e), &e.node]);
        let pairs: Vec<_> = pairs.collect();
        // A node with the wrong key rejects the messages of most other nodes.
        let senders: BTreeSet<&str> = pairs.iter().map(|pair| pair[1]).collect();
        if nodes.is_empty() && 2 * senders.len() < self.cluster.members.len() {
            nodes.extend(senders);
        }
        if nodes.is_empty() {
            nodes.extend(probes::center(&pairs));
        }
        Some(Finding(vec![cause], nodes, messages))
    }

    /// Finds a node that the others refused when it tried to join.
    fn refused_join(&self) -> Option<Finding<'a>> {
        let join = self.of(&[JoinFailed]).find(|event| event.failure == Failure::Merge)?;
        Some(Finding(vec![Cause::RefusedMerge], vec![self.author(join)], &[JoinFailed]))
    }

    /// Finds processes that started again without a shutdown.
    fn restarts(&self) -> Option<Finding<'a>> {
        let nodes: Vec<&str> = self.of(&[Started]).map(|event| &*event.node).collect();
        (!nodes.is_empty())
            .then(|| Finding(vec![Cause::Stopped], nodes, &[ReplicationFailed, Started]))
    }

    /// Finds a name or an address that two processes had.
    fn identity(&self) -> Option<Finding<'a>> {
        let names = |message| self.of(&[message]).map(|e| &*e.node).collect::<BTreeSet<_>>();
        let (cause, names, messages): (_, _, &[_]) = match (names(Conflict), names(Misaddressed)) {
            (names, _) if !names.is_empty() => (Cause::ReusedName, names, &[Conflict, Failed]),
            (_, names) if !names.is_empty() => {
                (Cause::ReusedAddress, names, &[Misaddressed, Failed])
            }
            _ => return None,
        };
        Some(Finding(vec![cause], names.into_iter().collect(), messages))
    }
}
