//! Finds out why Consul or Nomad servers lost their leader.

use std::collections::BTreeSet;

use wavetank::operator::Message::{self, *};

use super::{Finding, Incident};
use crate::{Cause, Event, Millis, SECOND, reader::Failure};

/// The messages of a server that has no leader.
const LEADERLESS: &[Message] = &[ElectionTimeout, NoLeader, NoPeers, NotVoter];
/// The messages that mean that a leader was lost.
const LOST: &[Message] = &[LeaderTimeout, SteppedDown, NewerTerm, ElectionTimeout];
/// The longest time that a follower waits for a leader, with the default `raft_multiplier`.
const ELECTION: Millis = 15 * SECOND;

pub(super) fn diagnose<'a>(incident: &Incident<'a>) -> Option<Finding<'a>> {
    let is_leaderless = is_leaderless(incident);
    let is_disturbed = is_leaderless || incident.of(LOST).next().is_some();
    (is_disturbed.then(|| new_addresses(incident)).flatten())
        .or_else(|| is_leaderless.then(|| no_quorum(incident)).flatten())
        .or_else(|| higher_term(incident))
        .or_else(|| failed_in_gossip(incident))
}

/// Returns the leader before the incident, if the logs name it.
fn leader<'a>(incident: &Incident<'a>) -> Option<&'a str> {
    let events = &incident.cluster.events;
    let before = &events[..events.partition_point(|event| event.time <= incident.period()[0])];
    let lost = incident.of(&[LeaderTimeout, SteppedDown]).find(|event| !event.node.is_empty());
    let known = || before.iter().rfind(|event| matches!(event.message, Elected | NewLeader));
    lost.or_else(known).map(|event| &*event.node)
}

/// Renames a fault of one node if that node was the leader and lost leadership.
pub(super) fn of_leader<'a>(incident: &Incident<'a>, mut found: Finding<'a>) -> Finding<'a> {
    let [from, _] = incident.period();
    let has_successor = incident
        .around(&[NewLeader, Elected])
        .any(|e| e.time > from && !found.1.contains(&&*e.node));
    let is_deposed = has_successor || incident.of(LOST).next().is_some();
    // A server that is isolated loses the leader too, but the others keep it.
    if is_deposed && leader(incident).is_some_and(|leader| found.1 == [leader]) {
        for cause in &mut found.0 {
            *cause = match cause {
                Cause::Stopped => Cause::StoppedLeader,
                Cause::Frozen => Cause::FrozenLeader,
                Cause::Partition => Cause::IsolatedLeader,
                _ => *cause,
            };
        }
    }
    found
}

/// Returns whether the logs end without a leader.
fn is_leaderless(incident: &Incident<'_>) -> bool {
    let Some(last) = incident.of(LEADERLESS).next_back() else { return false };
    // A leader that has stepped down still logs the failures of its last calls.
    let former: BTreeSet<usize> = incident.of(&[SteppedDown]).map(|event| event.writer).collect();
    let shows_leader = |event: &&Event| match event.message {
        Elected | NewLeader | VoteRefused | NewConfiguration => true,
        ReplicationFailed => !former.contains(&event.writer),
        _ => false,
    };
    let latest = incident.cluster.events.iter().rfind(shows_leader);
    let end = incident.cluster.writers[last.writer].end.unwrap_or(last.time);
    let is_repeated = incident.of(LEADERLESS).nth(1).is_some() || last.message != ElectionTimeout;
    is_repeated
        && end - last.time < 3 * ELECTION
        && latest.is_none_or(|e| last.time - e.time > ELECTION / 2)
}

/// Finds servers that started with a Raft configuration that lacks their address.
fn new_addresses<'a>(incident: &Incident<'a>) -> Option<Finding<'a>> {
    let has_moved = |start: &&Event| {
        let later =
            incident.around(&[Joined, Follower]).filter(|e| e.time >= start.time - 2 * SECOND);
        let is_listed = |own: &Event| start.value.split(' ').any(|address| address == own.address);
        let is_unused = |address| later.clone().all(|event| event.address != address);
        // A server that left was removed, and then all the other addresses are in use.
        start.value.contains(['.', ':'])
            && later.clone().find(|e| e.node == start.node).is_some_and(|own| !is_listed(own))
            && start.value.split(' ').any(is_unused)
    };
    let starts = incident.around(&[InitialConfiguration]).take(100);
    let nodes: Vec<_> = starts.filter(has_moved).map(|start| &*start.node).collect();
    (!nodes.is_empty()).then(|| {
        Finding(
            vec![Cause::NewAddresses],
            nodes,
            &[InitialConfiguration, VoteFailed, LeaderTimeout],
        )
    })
}

/// Finds out why there is no quorum.
fn no_quorum<'a>(incident: &Incident<'a>) -> Option<Finding<'a>> {
    let nodes = |messages| incident.of(messages).map(|e| &*e.node).collect::<Vec<_>>();
    let has = |message| incident.around(&[message]).next().is_some();
    let has_no_peers = incident.of(&[NoPeers]).next().is_some();
    let is_wiped = |start: &&Event| {
        let has_run = incident.cluster.writers[start.writer].starts[0] < start.time - 2 * SECOND;
        !start.value.contains(['.', ':']) && (has_run || nodes(&[Conflict]).contains(&&*start.node))
    };
    let wiped = incident.around(&[InitialConfiguration]).take(100).filter(is_wiped);
    let wiped: Vec<_> = wiped.chain(incident.around(&[NewId])).map(|e| &*e.node).collect();
    let mut moved = nodes(&[VoteFailed]);
    let conflicts: BTreeSet<_> = incident.around(&[Conflict, Moved]).map(|e| &*e.node).collect();
    moved.retain(|node| conflicts.contains(node));
    let [_, until] = incident.period();
    let campaigns = incident.of(&[ElectionTimeout]).filter(|e| until - e.time < 2 * ELECTION);
    let campaigners: BTreeSet<_> = campaigns.map(|event| incident.author(event)).collect();
    let is_missed = |node: &&str| {
        incident
            .of(&[LeaderTimeout, VoteFailed, ReplicationFailed])
            .any(|e| e.node == *node && incident.author(e) != *node)
    };
    let last_vote = incident.of(&[VoteFailed]).next_back();
    let (causes, nodes, messages): (&[_], _, &[_]) = match () {
        () if has_no_peers && has(Left) && !has(BootstrapDisabled) && campaigners.is_empty() => {
            (&[Cause::NoPeers], vec![], &[Left, NoPeers, NoLeader])
        }
        () if !wiped.is_empty() => {
            (&[Cause::WipedData], wiped, &[InitialConfiguration, NotVoter, NoPeers, NoLeader])
        }
        () if !moved.is_empty() => {
            (&[Cause::WipedData, Cause::NewAddresses], moved, &[Conflict, SteppedDown, VoteFailed])
        }
        () if incident.of(&[NotVoter]).next().is_some() => {
            (&[Cause::NoVote], nodes(&[NotVoter]), &[NotVoter, VoteFailed, NoLeader])
        }
        () if campaigners.is_empty() && has_no_peers && has(BootstrapDisabled) => (
            &[Cause::LostQuorum, Cause::WipedData],
            vec![],
            &[BootstrapDisabled, NoPeers, NoLeader],
        ),
        () if campaigners.is_empty() && has_no_peers => {
            (&[Cause::Bootstrap], vec![], &[NoPeers, NoLeader])
        }
        () if campaigners.is_empty() && has(Started) && !has(NewLeader) && !has(Elected) => {
            (&[Cause::Bootstrap, Cause::LostQuorum], vec![], &[Started, NoLeader])
        }
        () if campaigners.is_empty() => return None,
        () if last_vote.is_some_and(|e| e.failure == Failure::Refused)
            || campaigners.len() > 1
            || is_only_survivor(incident) =>
        {
            (&[Cause::LostQuorum], nodes(&[VoteFailed]), &[Failed, VoteFailed, ElectionTimeout])
        }
        () if campaigners.iter().all(is_missed) && incident.of(&[Suspect]).next().is_none() => {
            let found = Finding(
                vec![Cause::Partition],
                campaigners.into_iter().collect(),
                &[SteppedDown, LeaderTimeout, VoteFailed],
            );
            return Some(of_leader(incident, found));
        }
        // The other servers' logs show whether they are running.
        () if incident.cluster.writers.len() > 1 && incident.of(&[Suspect]).next().is_some() => {
            return None;
        }
        () => (
            &[Cause::LostQuorum, Cause::Partition],
            nodes(&[VoteFailed]),
            &[VoteFailed, ElectionTimeout],
        ),
    };
    Some(Finding(causes.to_vec(), nodes, messages))
}

/// Returns whether the logs of the voters that a candidate cannot reach are there, and silent.
fn is_only_survivor(incident: &Incident<'_>) -> bool {
    let voters: BTreeSet<&str> = incident.of(&[VoteFailed]).map(|event| &*event.node).collect();
    let is_silent = |voter: &&str| {
        incident.has_log(voter) && incident.symptoms.iter().all(|e| incident.author(e) != *voter)
    };
    !voters.is_empty() && voters.iter().all(is_silent)
}

/// Finds a follower that deposed a working leader.
fn higher_term<'a>(incident: &Incident<'a>) -> Option<Finding<'a>> {
    let deposed = incident.of(&[NewerTerm]).next()?;
    let is_earlier = |event: &&Event| event.time <= deposed.time;
    let campaigns = incident.of(&[VoteRefused, ElectionTimeout]).take_while(is_earlier);
    let mut campaigns =
        campaigns.filter(|e| e.node == deposed.node || incident.author(e) == deposed.node);
    // A leader that was itself frozen or isolated also finds a newer term.
    let was_absent =
        incident.of(&[SteppedDown, Refuted, LeaderTimeout]).take_while(is_earlier).any(|e| {
            if e.message == LeaderTimeout {
                incident.author(e) != deposed.node && e.writer != deposed.writer
            } else {
                e.writer == deposed.writer && deposed.time - e.time > 5 * SECOND
            }
        });
    (campaigns.next().is_some() && !was_absent).then(|| {
        Finding(
            vec![Cause::HigherTerm],
            vec![&deposed.node],
            &[ReplicationFailed, VoteRefused, NewerTerm],
        )
    })
}

/// Finds a leader that gossip separates from the other servers while Raft is undisturbed.
fn failed_in_gossip<'a>(incident: &Incident<'a>) -> Option<Finding<'a>> {
    let (leader, cluster) = (leader(incident)?, incident.cluster);
    let [from, _] = incident.period();
    if incident.of(LOST).chain(incident.of(&[ReplicationFailed])).next().is_some()
        || incident.around(&[NewLeader]).any(|event| event.time > from)
    {
        return None;
    }
    // Raft would have noticed within one election timeout.
    let lasts = |failed: &&Event| {
        let is_back = |e: &Event| {
            e.writer == failed.writer
                && e.node == failed.node
                && (0..ELECTION).contains(&(e.time - failed.time))
        };
        cluster.writers[failed.writer].end > Some(failed.time + ELECTION)
            && !incident.around(&[Joined]).any(is_back)
    };
    let is_server = |name: &str| cluster.servers.contains(name);
    let failures =
        incident.of(&[Failed]).filter(|e| is_server(&e.node) && is_server(incident.author(e)));
    let pairs: Vec<_> =
        failures.take(100).filter(lasts).map(|e| [incident.author(e), &*e.node]).collect();
    (super::probes::center(&pairs) == Some(leader)).then(|| {
        Finding(vec![Cause::LeaderFailedInGossip], vec![leader], &[NewLeader, Failed, NoLeader])
    })
}

/// Finds an agent that reaches several servers in gossip, but none on its RPC port.
pub(super) fn blocked_port<'a>(incident: &Incident<'a>) -> Option<Finding<'a>> {
    let calls = incident.of(&[RpcFailed]).filter(|event| event.failure == Failure::Unreachable);
    let pairs: Vec<_> = calls.map(|event| [incident.author(event), &*event.node]).collect();
    let node =
        super::probes::center(&pairs).filter(|_| pairs.iter().any(|pair| *pair != pairs[0]))?;
    Some(Finding(vec![Cause::BlockedRpc], vec![node], &[RpcFailed]))
}
