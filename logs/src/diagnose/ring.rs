//! Finds out why probes failed in Mimir, Loki or Tempo.
//!
//! dskit sends each packet over its own TCP connection. It has no fallback ping, and it logs each
//! connection that times out. Those timeouts also delay its other packets, so healthy nodes suspect
//! each other too.

use std::collections::{BTreeMap, BTreeSet};

use wavetank::operator::Message::{self, *};

use super::{Finding, Incident, probes};
use crate::{Cause::*, reader::Failure};

const DOWN: &[Message] = &[WriteFailed, Suspect, Marked, CallFailed, RingQuorumLost];

pub(super) fn diagnose<'a>(incident: &Incident<'a>) -> Option<Finding<'a>> {
    let pairs = |messages| -> Vec<[&'a str; 2]> {
        incident.of(messages).map(|event| [incident.author(event), &*event.node]).collect()
    };
    let (suspicions, [from, _]) = (pairs(&[Suspect, Marked]), incident.period());
    suspicions.first()?;
    // A node that is suspected only because packets were delayed refutes that in time.
    let mut nodes: BTreeSet<&str> = pairs(&[Marked]).iter().map(|pair| pair[1]).collect();
    if nodes.is_empty() {
        let center = probes::center(&suspicions).filter(|node| suspicions[0][0] != *node);
        let peers = suspicions.iter().map(|pair| pair[1]);
        nodes.extend(peers.filter(|peer| center.is_none_or(|node| node == *peer)));
    }
    let authors = |messages, failure: Option<Failure>| -> BTreeSet<&str> {
        let events = incident.around(messages).filter(|event| event.time >= from);
        let events = events.filter(|event| failure.is_none_or(|wanted| event.failure == wanted));
        events.map(|event| incident.author(event)).collect()
    };
    let blocked = authors(&[WriteFailed, SyncFailed], Some(Failure::Unreachable));
    let is_refused =
        !authors(&[WriteFailed, SyncFailed, CallFailed], Some(Failure::Refused)).is_empty();
    let running = authors(&[Suspect, Refuted, WriteFailed, RingQuorumLost], None);
    let has_logs = nodes.iter().all(|node| incident.has_log(node));
    let is_running = nodes.iter().any(|node| running.contains(node));
    let (causes, messages): (&[_], _) = match () {
        () if nodes.iter().any(|node| blocked.contains(node)) && blocked.len() > 1 => {
            return Some(Finding(vec![Partition], smaller_side(incident), DOWN));
        }
        // Its packets arrive, and it gets no answer from any node.
        () if blocked.is_empty()
            && !is_refused
            && incident.cluster.writers.len() == 1
            && nodes.len() > 2 =>
        {
            let causes = vec![UnreachableAddress, OneWay, Starved];
            return Some(Finding(causes, vec![suspicions[0][0]], &[Suspect, Marked, Refuted]));
        }
        () if blocked.is_empty() && is_refused => (&[Stopped], DOWN),
        () if has_logs && !is_running && incident.of(&[Marked]).next().is_some() => {
            (&[Stopped], DOWN)
        }
        () if !blocked.is_empty() && is_running => (&[UnreachableAddress, OneWay], DOWN),
        () if !blocked.is_empty() => (&[Stopped, Partition, UnreachableAddress], DOWN),
        // The node's host accepted the packets.
        () if is_running && suspicions.iter().all(|pair| !nodes.contains(pair[0])) => {
            (&[Frozen], &[Suspect, SyncFailed, Refuted])
        }
        () if is_running => (&[Starved, Latency, OneWay], &[Suspect, Refuted]),
        () => (&[Frozen, Stopped, OneWay], &[Suspect, SyncFailed, Marked]),
    };
    Some(Finding(causes.to_vec(), nodes.into_iter().collect(), messages))
}

/// Returns the nodes that miss the most addresses, which are those of the larger side.
fn smaller_side<'a>(incident: &Incident<'a>) -> Vec<&'a str> {
    let mut missed: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for event in incident.of(&[WriteFailed]) {
        missed.entry(incident.author(event)).or_default().insert(&event.address);
    }
    let Some(most) = missed.values().max_by_key(|addresses| addresses.len()) else { return vec![] };
    missed.iter().filter(|(_, own)| !own.is_disjoint(most)).map(|(node, _)| *node).collect()
}
