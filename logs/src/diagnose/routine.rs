//! Tells signs of trouble from the errors that every start, leave and restart logs.

use std::{collections::BTreeMap, ops::RangeInclusive};

use wavetank::operator::Message::*;

use crate::{Cluster, Event, Millis, SECOND, reader::Failure};

/// The time that the other nodes may take to notice a start or a stop.
const SETTLING: Millis = 20 * SECOND;
/// The time that a new cluster may take to elect its first leader.
const FIRST_ELECTION: Millis = 90 * SECOND;

type Period = RangeInclusive<Millis>;

/// Returns the first of some sorted times that is at or after `time`.
fn next(times: &[Millis], time: Millis) -> Option<Millis> {
    times.get(times.partition_point(|other| *other < time)).copied()
}

/// Returns the last of some sorted times that is at or before `time`.
fn previous(times: &[Millis], time: Millis) -> Option<Millis> {
    times[..times.partition_point(|other| *other <= time)].last().copied()
}

/// Returns the events that are signs of trouble.
pub fn trouble(cluster: &Cluster) -> Vec<&Event> {
    let times = |messages: &[_]| -> Vec<Millis> {
        cluster.events.iter().filter(|e| messages.contains(&e.message)).map(|e| e.time).collect()
    };
    let (leaders, leaderless) =
        (times(&[NewLeader, Elected]), times(&[NoLeader, NoServers, ElectionTimeout]));
    let planned = planned_stops(cluster);
    let stops = planned
        .iter()
        .filter(|(node, _)| cluster.servers.is_empty() || cluster.servers.contains(**node));
    let mut stops: Vec<Millis> =
        stops.flat_map(|(_, all)| all).map(|period| *period.start()).collect();
    stops.sort_unstable();
    let mut peers = vec![Vec::new(); cluster.writers.len()];
    for event in
        cluster.events.iter().filter(|e| e.message == Joined && e.node != cluster.author(e))
    {
        peers[event.writer].push(event.time);
    }

    let is_planned = |node: &str, time| {
        planned.get(node).is_some_and(|all| all.iter().any(|period| period.contains(&time)))
    };
    // After a start or a stop, errors are routine until there is a leader, unless none comes.
    let awaits_leader = |since: Millis, time: Millis| match next(&leaders, since) {
        Some(leader) if leader - since <= FIRST_ELECTION => time <= leader + 2 * SECOND,
        _ => {
            next(&leaderless, since + SETTLING).is_none_or(|late| late - since > FIRST_ELECTION)
                && time <= since + SETTLING
        }
    };
    let is_trouble = |event: &&Event| {
        let (writer, time) = (&cluster.writers[event.writer], event.time);
        let start = previous(&writer.starts, time + 2 * SECOND);
        let is_starting = start.is_some_and(|start| time - start <= SETTLING);
        let is_handover = || previous(&stops, time).is_some_and(|stop| awaits_leader(stop, time));
        let is_excused = || is_planned(&event.node, time) || is_planned(&writer.name, time);
        match event.message {
            Joined | Gone | Left | Moved | Rejoining | Started | Stopping | Release | Server => {
                false
            }
            NewLeader | NewId | Bootstrapped | BootstrapDisabled | Follower | Elected => false,
            InitialConfiguration | NewConfiguration => false,
            Undecryptable | WrongLabel | DuplicateId | SeveralBootstrap => true,
            _ if event.failure == Failure::Key => true,
            JoinFailed | ResolveFailed => {
                next(&peers[event.writer], start.unwrap_or(Millis::MIN)).is_none()
            }
            LeaderTimeout if !event.node.is_empty() => !is_excused(),
            LeaderTimeout | ElectionTimeout | VoteFailed | VoteRefused | NewerTerm | NoLeader
            | NoServers | NoPeers | NotVoter => {
                !start.is_some_and(|start| awaits_leader(start, time))
                    && !is_handover()
                    && !(event.message == VoteFailed && is_planned(&event.node, time))
            }
            Refuted | Misaddressed | RingEmpty | RpcFailed
                if is_starting && event.message != Misaddressed =>
            {
                false
            }
            _ => !is_excused(),
        }
    };
    cluster.events.iter().filter(is_trouble).collect()
}

/// Returns the periods in which each node was down on purpose: from a graceful leave, or from a
/// shutdown that ends in a restart, until shortly after its return.
fn planned_stops(cluster: &Cluster) -> BTreeMap<&str, Vec<Period>> {
    let mut returns: BTreeMap<&str, Vec<Millis>> = BTreeMap::new();
    for event in cluster.events.iter().filter(|e| matches!(e.message, Joined | Started)) {
        returns.entry(&event.node).or_default().push(event.time);
    }
    let mut periods: BTreeMap<&str, Vec<Period>> = BTreeMap::new();
    for event in cluster.events.iter().filter(|e| matches!(e.message, Left | Stopping)) {
        let back = returns.get(&*event.node).and_then(|times| next(times, event.time));
        let end =
            back.map(|back| back + SETTLING).or((event.message == Left).then_some(Millis::MAX));
        let Some(end) = end else { continue };
        let own = periods.entry(&event.node).or_default();
        match own.last_mut().filter(|last| last.contains(&event.time)) {
            Some(last) => *last = *last.start()..=end.max(*last.end()),
            None => own.push(event.time - 2 * SECOND..=end),
        }
    }
    periods
}
