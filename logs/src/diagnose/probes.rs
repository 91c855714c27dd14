//! Finds out why probes failed, from who suspected whom and how their TCP connections ended.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use wavetank::operator::Message::{self, *};

use super::{Finding, Incident};
use crate::{
    Cause::{self, *},
    Event, Millis, SECOND,
    reader::Failure,
};

/// The fraction of the failed probes that one node must be part of to be their cause.
const MOST: f64 = 0.85;
/// The number of probe intervals that a node with poor local health takes for one probe: eight, one
/// until its next tick, and one for timestamps without a fraction.
const SLOWEST_PROBE: Millis = 10;
/// The messages about a node that its writer could not reach.
const FAILED: &[Message] = &[Suspect, UdpFailed, SyncFailed];
const DOWN: &[Message] = &[Suspect, ReplicationFailed, SyncFailed, VoteFailed, Failed];

/// Returns the node that is in most of the pairs of a writer and a peer, and prefers a peer.
pub(super) fn center<'a>(pairs: &[[&'a str; 2]]) -> Option<&'a str> {
    let mut counts: BTreeMap<&str, [usize; 2]> = BTreeMap::new();
    for [writer, peer] in pairs {
        counts.entry(writer).or_default()[0] += 1;
        counts.entry(peer).or_default()[1] += 1;
    }
    let is_most = |count: usize| count as f64 >= MOST * pairs.len() as f64;
    let enough = counts.into_iter().filter(|(_, [by, about])| is_most(by + about));
    enough
        .max_by_key(|(_, [by, about])| (is_most(*about), by + about, *about))
        .map(|(node, _)| node)
}

/// Returns two nodes that nearly all failed probes involve, if neither is enough.
pub(super) fn two_centers<'a>(incident: &Incident<'a>) -> Option<[&'a str; 2]> {
    let events = incident.of(&[Suspect, UdpFailed, SyncFailed, Failed]);
    let pairs: Vec<_> = events.map(|e| [incident.author(e), &*e.node]).collect();
    let most = |skipped: &str| {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for [_, peer] in pairs.iter().filter(|pair| !pair.contains(&skipped)) {
            *counts.entry(peer).or_default() += 1;
        }
        counts.into_iter().max_by_key(|(_, count)| *count).filter(|(_, count)| *count >= 2)
    };
    let first = most("")?.0;
    let nodes = [first, most(first)?.0];
    let others = pairs.iter().filter(|pair| !nodes.iter().any(|node| pair.contains(node))).count();
    let is_needed = pairs.iter().any(|pair| pair[1] == first && pair[0] != nodes[1]);
    // After a partition, one node's old suspicions can make the others mark a healthy node as failed.
    let is_probed = |e: &Event| e.node == nodes[1] && incident.author(e) != first;
    let is_needed = is_needed && incident.of(&[Suspect, UdpFailed]).any(is_probed);
    // Among few nodes, any two are part of most probes.
    (20 * others <= pairs.len() && is_needed && incident.cluster.members.len() >= 5)
        .then_some(nodes)
}

pub(super) fn diagnose<'a>(incident: &Incident<'a>) -> Option<Finding<'a>> {
    if let Some(found) = without_failed_probes(incident) {
        return Some(found);
    }
    let pair = |event: &'a Event| [incident.author(event), &*event.node];
    let mut pairs: Vec<_> = incident.of(FAILED).map(pair).collect();
    // A candidate that reaches no voter is the one that is isolated.
    pairs.extend(
        incident.of(&[VoteFailed]).map(pair).filter(|_| {
            incident.cluster.writers.len() == 1 && incident.of(FAILED).next().is_some()
        }),
    );
    if pairs.is_empty() {
        pairs.extend(incident.of(&[Failed, Marked, FallbackFailed]).map(pair));
    }
    if pairs.is_empty() {
        return None;
    }
    let peers: BTreeSet<&str> = pairs.iter().map(|pair| pair[1]).collect();
    let is_dead = |peer: &&str| incident.of(&[Failed]).any(|event| event.node == **peer);
    // A node that has a fault itself does not lose just a few of its peers.
    let is_observer = 2 * peers.len() < incident.cluster.members.len()
        && incident.of(&[UdpFailed]).next().is_none()
        && peers.iter().take(20).all(is_dead);
    Some(match center(&pairs).filter(|node| peers.contains(node) || !is_observer) {
        Some(node) => Suspected::new(incident, node).diagnose(),
        None => widespread(incident, &pairs),
    })
}

/// Diagnoses logs that show no failed probe, because there was none or because of the log level.
fn without_failed_probes<'a>(incident: &Incident<'a>) -> Option<Finding<'a>> {
    if incident.of(&[Suspect, UdpFailed, Failed, Marked, FallbackFailed]).next().is_some() {
        return None;
    }
    let pairs = |messages| -> BTreeSet<[&'a str; 2]> {
        incident
            .of(messages)
            .map(|e| [incident.author(e), &*e.node])
            .filter(|p| p[0] != p[1])
            .collect()
    };
    let found = |causes: &[Cause], nodes: &[&'a str], messages| {
        Some(Finding(causes.to_vec(), nodes.to_vec(), messages))
    };
    let refuted = Vec::from_iter(pairs(&[Refuted]));
    let missed = Vec::from_iter(pairs(&[SyncFailed, PingFailed]));
    let has_pings = incident.around(&[PingFailed]).nth(2).is_some();
    match (&refuted[..], &missed[..]) {
        // Its suspicions reach the other nodes, and their answers do not reach it.
        ([[_, source], rest @ ..], _)
            if !rest.is_empty() && rest.iter().all(|p| p[1] == *source) =>
        {
            found(&[OneWay, LossyPath, Starved], &[source], &[Refuted])
        }
        (_, [[a, b]] | [[a, b], [_, _]])
            if missed.iter().all(|p| p.contains(a) && p.contains(b)) =>
        {
            match (has_pings, missed.len()) {
                (true, _) => found(&[Link], &[a, b], &[PingFailed, SyncFailed]),
                (false, 2) => found(&[Link, ClosedTcp], &[a, b], &[SyncFailed]),
                _ => None,
            }
        }
        _ if incident.of(&[PingFailed]).next().is_some() => {
            found(&[Loss, LossyPath], &[], &[PingFailed])
        }
        (_, []) => {
            let node = incident.author(incident.of(&[Refuted]).next()?);
            found(&[Frozen, LossyPath, Partition], &[node], &[Refuted])
        }
        _ => None,
    }
}

/// Returns whether UDP failed for nearly every probe, given how many probes there are per interval.
fn is_constant(incident: &Incident<'_>, events: &[&Event], probes: f64) -> bool {
    let mut gaps: Vec<Millis> = events.windows(2).map(|pair| pair[1].time - pair[0].time).collect();
    gaps.sort_unstable();
    let expected = incident.cluster.probe_interval() as f64 / probes;
    gaps.len() >= 4 && gaps[gaps.len() / 2] as f64 <= 1.6 * expected
}

/// The evidence about the one node that the failed probes have in common.
struct Suspected<'a, 'b> {
    incident: &'b Incident<'a>,
    node: &'a str,
    /// The symptoms in its own log, and those about it in other logs.
    own: Vec<&'a Event>,
    about: Vec<&'a Event>,
}

fn only<'a>(events: &[&'a Event], message: Message) -> Vec<&'a Event> {
    events.iter().copied().filter(|event| event.message == message).collect()
}

impl<'a, 'b> Suspected<'a, 'b> {
    fn new(incident: &'b Incident<'a>, node: &'a str) -> Self {
        let all = incident.symptoms.iter().copied();
        let (own, mut about): (_, Vec<_>) = all.partition(|event| incident.author(event) == node);
        about.retain(|event| event.node == node);
        Self { incident, node, own, about }
    }

    fn failures(events: &[&Event], failure: Failure) -> usize {
        events.iter().filter(|event| event.failure == failure).count()
    }

    fn found(&self, causes: &[Cause], messages: &'static [Message]) -> Finding<'a> {
        Finding(causes.to_vec(), vec![self.node], messages)
    }

    fn diagnose(&self) -> Finding<'a> {
        let [suspected, udp] = [Suspect, UdpFailed].map(|message| only(&self.about, message).len());
        let [suspects, own_udp] =
            [Suspect, UdpFailed].map(|message| only(&self.own, message).len());
        let silent = Self::failures(&only(&self.about, FallbackFailed), Failure::Silent);
        let is_dead =
            !only(&self.about, Failed).is_empty() || !only(&self.about, Marked).is_empty();
        if self.has_restarted() || Self::failures(&self.about, Failure::Refused) > 0 && suspects < 2
        {
            return self.found(
                &[Stopped],
                &[Suspect, ReplicationFailed, SyncFailed, VoteFailed, Failed, Started],
            );
        } else if let [first, _, _, ..] = only(&self.own, SendFailed)[..] {
            let cause = match first.failure {
                Failure::Denied if udp >= 3 && !is_dead => ClosedUdp,
                Failure::Denied => OneWay,
                Failure::Unreachable => Partition,
                _ => SendError,
            };
            return self.found(&[cause], &[SendFailed, Suspect, Refuted, Failed]);
        } else if udp >= 5 && is_constant(self.incident, &only(&self.own, UdpFailed), 1.0) {
            // One lost TCP packet is then enough for a suspicion, which it cannot refute over UDP.
            return self.found(&[ClosedUdp], &[UdpFailed, Suspect]);
        } else if 10 * (suspected + suspects).max(silent) <= udp + own_udp && !is_dead {
            return self.without_suspicions();
        } else if self.about.is_empty() {
            return self.seen_from_inside();
        }
        let has_log = self.incident.has_log(self.node);
        let is_mixed = 5 * (udp + own_udp) >= suspected + suspects && udp + own_udp >= 3;
        // Under packet loss, many connections fail before they are accepted.
        let is_unresponsive = silent > usize::from(suspected == 0) && 10 * silent >= 7 * suspected;
        let own_silent = Self::failures(&only(&self.own, FallbackFailed), Failure::Silent);
        match () {
            () if !is_dead && udp + own_udp == 0 && own_silent >= 3 && self.stalls_often() => {
                self.found(&[Latency], &[FallbackFailed, Suspect, Refuted])
            }
            () if is_unresponsive && has_log && (self.stalls_often() || self.relapses()) => {
                self.found(&[Starved], &[FallbackFailed, UdpFailed, Suspect, Refuted])
            }
            () if is_unresponsive && !is_mixed && has_log => {
                self.found(&[Frozen], &[FallbackFailed, Suspect, Failed, Refuted])
            }
            () if is_unresponsive && udp == 0 => {
                self.found(&[Frozen, Starved, Latency], &[FallbackFailed, Suspect, Failed])
            }
            () if !is_dead && udp == 0 && silent > 0 && !has_log => {
                self.found(&[Latency, LossyPath, Starved], &[FallbackFailed, Suspect])
            }
            // Its own connections work, and none reaches it.
            () if udp == 0
                && silent == 0
                && (own_udp >= 3.max(2 * suspects)
                    || suspects == 0 && only(&self.own, Refuted).len() >= 2) =>
            {
                let causes: &[_] = if self.fails_since_join() {
                    &[UnreachableAddress]
                } else {
                    &[OneWay, UnreachableAddress]
                };
                self.found(causes, &[Suspect, SyncFailed, UdpFailed, Refuted])
            }
            () if is_mixed && has_log => {
                self.found(&[LossyPath], &[UdpFailed, FallbackFailed, Suspect, Refuted])
            }
            () if silent > 0 || udp > 0 && !is_dead => {
                self.found(&[LossyPath, Starved, Frozen], &[UdpFailed, FallbackFailed, Suspect])
            }
            () if has_log => self.with_both_sides(),
            () => self.seen_from_outside(),
        }
    }

    /// Returns whether the node keeps refuting suspicions, which it can do only between stalls.
    fn stalls_often(&self) -> bool {
        let refuted = only(&self.own, Refuted);
        let gaps =
            refuted.windows(2).map(|pair| pair[1].time - pair[0].time).filter(|gap| *gap > SECOND);
        let short = gaps.clone().filter(|gap| *gap <= self.slowest()).count();
        short >= 3 && 2 * short >= gaps.count()
    }

    /// Returns whether the node is usually suspected again right after it has refuted a suspicion.
    fn relapses(&self) -> bool {
        let (mut refuted, suspected) = (only(&self.own, Refuted), only(&self.about, Suspect));
        refuted.dedup_by(|later, first| later.time - first.time <= SECOND);
        let soon = |refuted: &&&Event| {
            let next =
                suspected.get(suspected.partition_point(|e| e.time <= refuted.time + SECOND));
            next.is_some_and(|next| next.time - refuted.time <= self.slowest() / 2)
        };
        let relapses = refuted.iter().filter(soon).count();
        relapses >= 2 && 2 * relapses >= refuted.len()
    }

    /// Returns whether the node's process started again after the first symptom.
    fn has_restarted(&self) -> bool {
        let [from, until] = self.incident.period();
        let first = self.about.first().map_or(from, |event| event.time);
        let is_start = |event: &&Event| {
            matches!(event.message, Started | Joined)
                && event.node == self.node
                && self.incident.author(event) == self.node
        };
        self.incident.context.iter().filter(is_start).any(|start| {
            let is_first = self.incident.cluster.writers[start.writer]
                .starts
                .first()
                .is_none_or(|earliest| start.time - earliest < 3 * SECOND);
            (if is_first { first } else { first - 5 * SECOND }..until + 60 * SECOND)
                .contains(&start.time)
        })
    }

    /// Returns whether the symptoms began when the node first joined.
    fn fails_since_join(&self) -> bool {
        let mut joins = self
            .incident
            .cluster
            .events
            .iter()
            .filter(|e| e.message == Joined && e.node == self.node);
        let limit = 2 * SLOWEST_PROBE * self.incident.cluster.probe_interval();
        joins.next().is_some_and(|join| {
            (-3 * SECOND..limit).contains(&(self.incident.period()[0] - join.time))
        })
    }

    /// Only one protocol failed, so the node stayed alive.
    fn without_suspicions(&self) -> Finding<'a> {
        let (own, about) = (only(&self.own, UdpFailed), only(&self.about, UdpFailed));
        let cluster = self.incident.cluster;
        let observers: BTreeSet<_> = about.iter().map(|event| event.writer).collect();
        let probes = observers.len() as f64 / cluster.members.len().saturating_sub(1).max(1) as f64;
        let syncs = only(&self.about, SyncFailed).len() + only(&self.own, SyncFailed).len();
        match own.len() + about.len() {
            5.. if !only(&self.own, Refuted).is_empty() && about.is_empty() => {
                let last = if is_constant(self.incident, &own, 1.0) { OneWay } else { Loss };
                self.found(&[UnreachableAddress, ClosedUdp, last], &[UdpFailed, Refuted])
            }
            _ if is_constant(self.incident, &own, 1.0)
                || is_constant(self.incident, &about, probes) =>
            {
                self.found(&[ClosedUdp], &[UdpFailed])
            }
            0 if syncs > 1 => self.found(&[ClosedTcp], &[SyncFailed]),
            0 if Self::failures(&self.about, Failure::Unreachable) > 0 => {
                self.found(&[ClosedTcp, OneWay, Partition], &[SyncFailed])
            }
            0 => self.found(&[ClosedTcp, LossyPath, Frozen], &[SyncFailed]),
            5.. if !own.is_empty() && !about.is_empty() => self.found(&[LossyPath], &[UdpFailed]),
            _ => self.found(&[ClosedUdp, LossyPath, Loss], &[UdpFailed]),
        }
    }

    /// The node suspects several peers, and no other log mentions it.
    fn seen_from_inside(&self) -> Finding<'a> {
        let [suspects, udp] = [Suspect, UdpFailed].map(|message| only(&self.own, message));
        let votes = only(&self.own, VoteFailed);
        let peers: BTreeSet<&str> = suspects.iter().chain(&votes).map(|e| &*e.node).collect();
        let refused = self.own.iter().filter(|event| event.failure == Failure::Refused);
        let refused: BTreeSet<&str> = refused.map(|event| &*event.node).collect();
        let silent = Self::failures(&self.own, Failure::Silent);
        let is_wan = suspects.iter().all(|event| event.is_wan) && votes.is_empty();
        match () {
            () if peers.is_subset(&refused) && !peers.is_empty() => {
                Finding(vec![Stopped], peers.into_iter().collect(), DOWN)
            }
            () if udp.len() >= 3.max(2 * suspects.len()) => {
                self.found(&[OneWay, UnreachableAddress, Loss], &[UdpFailed, Refuted])
            }
            () if self.stalls_often() && udp.is_empty() => {
                self.found(&[Starved, Latency, LossyPath], &[Refuted, Suspect])
            }
            () if 3 * (udp.len() + silent) >= suspects.len() => self
                .found(&[Loss, LossyPath, Starved], &[Suspect, UdpFailed, FallbackFailed, Refuted]),
            () if self.hears_during_outage() => self.found(&[OneWay, Latency], &[Suspect, Refuted]),
            // It is silent to all peers if it is the one that is isolated.
            () if peers.len() + 1 >= self.incident.cluster.members.len().min(6) && !is_wan => {
                self.found(&[Partition, OneWay], DOWN)
            }
            () => Finding(vec![Partition, OneWay, Stopped], peers.into_iter().collect(), DOWN),
        }
    }

    /// The other nodes suspect the node, and its own log is missing.
    fn seen_from_outside(&self) -> Finding<'a> {
        if !only(&self.about, Refuted).is_empty() {
            self.found(&[OneWay, Partition, Latency], &[Suspect, Refuted, Failed])
        } else if only(&self.about, Suspect).is_empty() && only(&self.about, Failed).len() >= 3 {
            self.found(&[OneWay, Frozen, Stopped], &[Marked, Failed])
        } else if only(&self.about, Suspect).is_empty() {
            self.found(&[Stopped, Frozen, Partition], &[Marked, Failed])
        } else if self.fails_since_join() && only(&self.about, Failed).len() >= 2 {
            self.found(&[UnreachableAddress, OneWay, Stopped], DOWN)
        } else {
            self.found(&[Stopped, Partition, OneWay], DOWN)
        }
    }

    /// The other nodes suspect the node, and its own log is there.
    fn with_both_sides(&self) -> Finding<'a> {
        let suspects = only(&self.own, Suspect);
        let is_checkable =
            suspects.iter().filter(|event| self.incident.has_log(&event.node)).count() >= 2;
        match () {
            () if self.own.is_empty()
                && !self.has_returned()
                && self.about.iter().any(|event| matches!(event.message, Failed | Marked)) =>
            {
                self.found(&[Stopped], DOWN)
            }
            () if suspects.is_empty() && self.own.is_empty() => {
                self.found(&[Stopped, Frozen, LossyPath], DOWN)
            }
            () if suspects.is_empty() => {
                self.found(&[Frozen, OneWay, LossyPath], &[Suspect, Refuted])
            }
            // Gossip passes in both directions, but too late for a probe.
            () if self.hears_during_outage() && self.is_heard_during_outage() => {
                self.found(&[Latency], &[Suspect, Refuted])
            }
            () if self.hears_during_outage() || self.is_heard_during_outage() => {
                self.found(&[OneWay], &[Suspect, Refuted, Failed])
            }
            () if is_checkable && !self.outages().is_empty() => self.found(&[Partition], DOWN),
            () => self.found(&[Partition, OneWay], DOWN),
        }
    }

    fn has_returned(&self) -> bool {
        let [from, _] = self.incident.period();
        self.incident.around(&[Joined]).any(|event| event.node == self.node && event.time > from)
    }

    fn slowest(&self) -> Millis {
        SLOWEST_PROBE * self.incident.cluster.probe_interval()
    }

    /// Returns the periods in which the network certainly failed the node. A probe starts after the
    /// previous one has failed, so the network may have recovered only during the last of a series.
    fn outages(&self) -> Vec<Range<Millis>> {
        let suspects = only(&self.own, Suspect);
        let series = suspects.chunk_by(|a, b| b.time - a.time <= self.slowest());
        let period = |all: &[&Event]| match all {
            [first, .., certain, _] => Some(first.time - SECOND..certain.time - SECOND),
            _ => None,
        };
        series.filter_map(period).collect()
    }

    fn is_during_outage(&self, events: &[&Event]) -> bool {
        self.outages().iter().any(|period| events.iter().any(|event| period.contains(&event.time)))
    }

    /// Returns whether the node received suspicions of itself while its probes failed.
    fn hears_during_outage(&self) -> bool {
        self.is_during_outage(&only(&self.own, Refuted))
    }

    /// Returns whether other nodes received the node's suspicions while its probes failed.
    fn is_heard_during_outage(&self) -> bool {
        self.is_during_outage(&only(&self.about, Refuted))
    }
}

/// Diagnoses failed probes that have no node in common.
fn widespread<'a>(incident: &Incident<'a>, pairs: &[[&'a str; 2]]) -> Finding<'a> {
    let [suspects, udp] = [Suspect, UdpFailed].map(|message| only(&incident.symptoms, message));
    let writers: BTreeSet<&str> = pairs.iter().map(|pair| pair[0]).collect();
    let peers: BTreeSet<&str> = pairs.iter().map(|pair| pair[1]).collect();
    let whole = |causes: &[Cause], messages| Finding(causes.to_vec(), Vec::new(), messages);
    if 10 * suspects.len() <= udp.len() && is_constant(incident, &udp, writers.len() as f64) {
        return whole(&[ClosedUdp], &[UdpFailed]);
    } else if suspects.is_empty()
        && udp.is_empty()
        && incident.of(&[Failed, Marked]).next().is_none()
    {
        return whole(&[ClosedTcp, Loss], &[SyncFailed]);
    } else if writers.is_disjoint(&peers) && udp.is_empty() {
        // Several nodes are down, or on the other side of a partition.
        let each = peers.iter().take(20).map(|node| Suspected::new(incident, node).diagnose());
        let mut causes: Vec<Cause> = Vec::new();
        for cause in each.flat_map(|found| found.0) {
            causes.extend((!causes.contains(&cause) && causes.len() < 3).then_some(cause));
        }
        return Finding(causes, peers.into_iter().collect(), DOWN);
    }
    let silent = Suspected::failures(&incident.symptoms, Failure::Silent);
    let deaths = incident.of(&[Failed]).count();
    match smaller_side(pairs) {
        Some(side) if 5 * (udp.len() + silent) < suspects.len() => {
            Finding(vec![Partition], side, DOWN)
        }
        Some(side) if udp.len() >= 10 * suspects.len().max(1) => {
            Finding(vec![ClosedUdp, LossyPath], side, &[UdpFailed])
        }
        // Packet loss causes few deaths, and many probes that succeed over TCP.
        _ if silent == 0 && 3 * udp.len() < suspects.len() && 2 * deaths > suspects.len() => {
            whole(&[Partition], DOWN)
        }
        _ if udp.len() + silent == 0 => whole(&[Partition, Loss], DOWN),
        _ if udp.is_empty() => whole(&[Frozen, Starved, Loss], &[FallbackFailed, Suspect, Refuted]),
        _ => whole(&[Loss], &[UdpFailed, FallbackFailed, Suspect, Refuted]),
    }
}

/// Splits the nodes into two sides, so that most pairs have one node on each. Returns the smaller.
fn smaller_side<'a>(pairs: &[[&'a str; 2]]) -> Option<Vec<&'a str>> {
    let mut sides = BTreeMap::from([(pairs[0][0], false)]);
    // Each pass reaches the nodes that are one pair further away.
    for [a, b] in pairs.iter().cycle().take(4 * pairs.len()) {
        for (known, new) in [(a, b), (b, a)] {
            if let Some(&side) = sides.get(known) {
                sides.entry(new).or_insert(!side);
            }
        }
    }
    let crosses = |[a, b]: &&[&str; 2]| sides.get(a).is_some_and(|side| sides.get(b) != Some(side));
    let is_split = pairs.iter().filter(crosses).count() as f64 >= MOST * pairs.len() as f64;
    let [one, other] = [false, true].map(|wanted| {
        sides.iter().filter(|(_, side)| **side == wanted).map(|(node, _)| *node).collect::<Vec<_>>()
    });
    is_split.then_some(if one.len() <= other.len() { one } else { other })
}
