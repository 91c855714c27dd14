//! Tells symptoms from the errors that every start, leave and restart logs.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
};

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

impl Event {
    /// Returns whether a healthy cluster logs this message.
    #[rustfmt::skip]
    pub(crate) const fn is_routine(&self) -> bool {
        matches!(
            self.message,
            Joined | Gone | Left | Moved | Rejoining | Started | Stopping | Release | Server | NewLeader
                | NewId | Bootstrapped | BootstrapDisabled | BootstrapMode | Follower | Elected
                | InitialConfiguration | NewConfiguration | OwnName | OwnAddress | Syncing
                | JoinSucceeded | CallFailed
        )
    }
}

/// Returns the events that are symptoms.
pub fn symptoms<'a>(cluster: &'a Cluster) -> Vec<&'a Event> {
    let times = |messages: &[_]| -> Vec<Millis> {
        cluster.events.iter().filter(|e| messages.contains(&e.message)).map(|e| e.time).collect()
    };
    let (elected, campaigns) = (times(&[NewLeader, Elected]), times(&[ElectionTimeout]));
    let start_of =
        |event: &Event| previous(&cluster.writers[event.writer].starts, event.time + 2 * SECOND);
    let is_starting =
        |event: &Event| start_of(event).is_some_and(|start| event.time - start <= SETTLING);
    let settled = |messages: &[_]| -> Vec<Millis> {
        let all =
            cluster.events.iter().filter(|e| messages.contains(&e.message) && !is_starting(e));
        all.map(|event| event.time).collect()
    };
    let (leaderless, serverless) = (settled(&[NoLeader, ElectionTimeout]), settled(&[NoServers]));
    // At a high log level, only the loss of a leader shows that there was one.
    let shows_leader = |event: &&Event| match event.message {
        LeaderTimeout => elected.is_empty() && !event.node.is_empty(),
        message => matches!(message, NewLeader | Elected),
    };
    let leaders: Vec<Millis> = cluster.events.iter().filter(shows_leader).map(|e| e.time).collect();
    let planned = planned_stops(cluster);
    let is_server = |node: &str| cluster.servers.is_empty() || cluster.servers.contains(node);
    let restarts = planned.iter().filter(|(node, _)| is_server(node)).flat_map(|(_, all)| all);
    // A server can cause an election both when it leaves and when it returns.
    let mut changes: Vec<Millis> = restarts
        .flat_map(|period| [*period.start(), period.end() - SETTLING - 2 * SECOND])
        .collect();
    changes.sort_unstable();
    let bootstrappers = cluster.events.iter().filter(|event| event.message == BootstrapMode);
    let bootstrappers: BTreeSet<_> = bootstrappers.map(|event| cluster.author(event)).collect();
    // The times at which each writer saw another node join, in the LAN pool and in the WAN pool.
    let mut peers = vec![[Vec::new(), Vec::new()]; cluster.writers.len()];
    for event in cluster
        .events
        .iter()
        .filter(|e| matches!(e.message, Joined | JoinSucceeded) && e.node != cluster.author(e))
    {
        peers[event.writer][usize::from(event.is_wan)].push(event.time);
    }
    let failed = cluster.events.iter().filter(|event| event.message == Failed);
    let mut listed: BTreeSet<&str> = failed.map(|event| &*event.node).collect();
    let stops = times(&[Stopping]);
    let transitions = times(&[Started, Stopping, Left, InitialConfiguration]);

    let is_planned = |node: &str, time| {
        planned.get(node).is_some_and(|all| all.iter().any(|period| period.contains(&time)))
    };
    let recurs = |times: &[Millis], since: Millis| {
        next(times, since + SETTLING).is_some_and(|late| late - since <= FIRST_ELECTION)
    };
    // After a start, errors are routine until there is a leader, unless none comes.
    let awaits_leader = |start: Millis, time: Millis| match next(&leaders, start) {
        Some(leader) if leader - start <= FIRST_ELECTION => time <= leader + 2 * SECOND,
        _ => {
            let rounds = campaigns.iter().skip(campaigns.partition_point(|time| *time < start));
            let rounds = rounds.take_while(|time| **time < start + SETTLING).count();
            time <= start + SETTLING
                && !recurs(&leaderless, start)
                && rounds <= 2 * cluster.writers.len()
        }
    };
    let is_handover = |time: Millis| {
        let is_short = |change: Millis| {
            next(&leaders, time - 2 * SECOND).is_some_and(|leader| leader - change <= 2 * SETTLING)
        };
        previous(&changes, time).is_some_and(is_short)
    };
    let is_symptom = |event: &&'a Event| {
        let (writer, time) = (&cluster.writers[event.writer], event.time);
        let (start, is_starting) = (start_of(event), is_starting(event));
        let is_excused = || is_planned(&event.node, time) || is_planned(&writer.name, time);
        match event.message {
            _ if event.is_routine() && !matches!(event.message, Started | BootstrapMode) => false,
            // An error with which a log ends may have stopped the process.
            OtherError if is_starting && writer.end <= Some(time) => true,
            OtherError => previous(&transitions, time).is_none_or(|last| time - last > SETTLING),
            // The line has only an address, which disappears with a pod.
            WriteFailed => previous(&stops, time).is_none_or(|stop| time - stop > 2 * SETTLING),
            // Serf logs this for days after a failure.
            Reconnecting => !event.is_wan && listed.insert(&event.node) && !is_excused(),
            BootstrapMode => bootstrappers.len() > 1,
            // The line does not name the follower.
            ContactFailed => {
                previous(&changes, time).is_none_or(|change| time - change > FIRST_ELECTION)
            }
            Started => start > writer.starts.first().copied() && !is_excused(),
            Undecryptable | WrongLabel | DuplicateId | WrongDatacenter | SeveralBootstrap
            | StartFailed => true,
            _ if matches!(event.failure, Failure::Key | Failure::Merge) => true,
            JoinFailed | ResolveFailed => {
                let joins = &peers[event.writer][usize::from(event.is_wan)];
                next(joins, start.unwrap_or(Millis::MIN)).is_none()
            }
            NoServers => !is_starting || start.is_some_and(|start| recurs(&serverless, start)),
            LeaderTimeout if !event.node.is_empty() => !is_excused() && !is_handover(time),
            VoteFailed | VoteRefused | NewerTerm | SteppedDown if is_excused() => false,
            LeaderTimeout | ElectionTimeout | VoteFailed | VoteRefused | NewerTerm | NoLeader
            | NoPeers | NotVoter => {
                !start.is_some_and(|start| awaits_leader(start, time)) && !is_handover(time)
            }
            Refuted | PingFailed | RingEmpty | RpcFailed if is_starting => false,
            _ => !is_excused(),
        }
    };
    cluster.events.iter().filter(is_symptom).collect()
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
