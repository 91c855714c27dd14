//! Explains stale, lost and missed container endpoints in Docker's NetworkDB.

use wavetank_protocol::time::MINUTE;
use wavetank_reports::report::Run;
use wavetank_sim_core::metrics::{self, Topic};

use super::{
    Kind, Problem, Step, causes,
    evidence::{Blame, time},
    gossip,
    recording::Recording,
    seen::Seen,
    spread,
    store::{self, Replication},
};
use crate::trace::{
    ContainerGone, Endpoint, LineType, MemberStatus, NetworkJoined, Spreads, State, Stopped,
};

causes! {
    NETWORK_SYNC "network sync" "A node that joined a network waited for a bulk sync of its endpoints." ["before_29=false", "bulk_sync_interval/3"]
}

const ENDPOINT: Replication = Replication {
    noun: "the endpoint",
    arrival: Endpoint::TAG,
    obstacle: |run, created, journey| {
        let blame = store::gossip_obstacle(run, journey);
        // Gossip reaches a node only after the others have learned that it is in the network.
        let recent =
            journey.period.start().saturating_sub(store::due(run.plan))..=*journey.period.end();
        let mut joins = run.lines::<NetworkJoined>(recent).filter(|line| {
            Some(line.number) == created.network
                && line.time > 0
                && [journey.origin, journey.receiver].contains(&line.slot)
        });
        let Some(line) = joins
            .next_back()
            .filter(|_| [spread::RETRANSMIT_LIMIT, spread::BACKLOG].contains(&blame.cause))
        else {
            return Some(blame);
        };
        let sentence = format!(
            "{} had just joined the network, so the endpoint had to wait for a bulk sync",
            line.node()
        );
        Some(Blame::new(NETWORK_SYNC, sentence).with(line.step("Joins the network")))
    },
};

const LOST: Kind = Kind {
    metric: &metrics::ENDPOINTS_LOST,
    name: "lost endpoint",
    thresholds: &[Topic::LostContainers],
    remedies: &["suspicion_mult*4"],
    find: Kind::incidents,
    routine: |_| None,
    explain: lost,
};

const MISSED: Kind = Kind {
    metric: &metrics::ENDPOINTS_MISSED,
    name: "missed container",
    thresholds: &[Topic::MissedContainers, Topic::NewContainers],
    remedies: &["bulk_sync_interval/3", "retransmit_mult*2"],
    explain: |run, problem, steps| ENDPOINT.explain(run, problem, steps),
    ..LOST
};

const STALE: Kind = Kind {
    metric: &metrics::ENDPOINTS_STALE,
    name: "stale endpoint",
    thresholds: &[Topic::StaleContainers],
    find: |kind, run| stale_endpoints(kind, run, false),
    routine: |plan| Some(store::due(plan)),
    explain: stale,
    ..MISSED
};

pub(super) const KINDS: &[Kind] = &[
    LOST,
    MISSED,
    STALE,
    Kind {
        name: "orphaned endpoint",
        remedies: &[],
        find: |kind, run| stale_endpoints(kind, run, true),
        routine: |plan| Some(gossip::due(plan)),
        ..STALE
    },
    Kind {
        metric: &metrics::ENDPOINTS_T100,
        name: "slow container",
        find: Kind::delays,
        routine: STALE.routine,
        ..MISSED
    },
];

/// Lists the stale endpoints whose host had stopped, or the others. Only the former have to wait for
/// failure detection.
fn stale_endpoints(kind: &Kind, run: &Run, has_stopped: bool) -> Vec<Problem> {
    let stops = |problem: &Problem| {
        run.happened.iter().any(|event| {
            matches!(event.action.as_str(), "crash" | "restart" | "rolling-restart")
                && event.at == problem.from_ns
                && event.nodes.iter().any(|node| problem.subject.starts_with(node))
        })
    };
    kind.incidents(run).into_iter().filter(|problem| stops(problem) == has_stopped).collect()
}

/// Returns the `endpoint` lines of the containers that a problem's event started on its host.
fn changes<'a>(
    run: &'a Recording<'_>,
    problem: &'a Problem,
    is_added: bool,
) -> impl DoubleEndedIterator<Item = Seen<'a, Endpoint>> {
    let started = run.lines::<Spreads>(0..=problem.from_ns);
    let started = started.filter(|l| l.node() == problem.subject && l.event == problem.occurrence);
    let numbers: Vec<u32> = started.map(|line| line.number).collect();
    run.lines::<Endpoint>(0..=run.end)
        .filter(move |line| line.given == is_added && numbers.contains(&line.number))
}

/// Explains why a running container did not resolve on a node.
fn lost(run: &Recording<'_>, problem: &Problem, steps: &mut Vec<Step>) -> Option<Blame> {
    let (name, since) = (problem.subject.as_str(), problem.from_ns);
    let added = |removed: Seen<'_, Endpoint>| {
        changes(run, problem, true).find(|l| l.slot == removed.slot && l.time >= removed.time)
    };
    let removed = changes(run, problem, false).rfind(|line| {
        line.time <= since && line.node() != name && added(*line).is_none_or(|l| l.time >= since)
    })?;
    steps.push(removed.step(format!("Removes the container on {name} from DNS")));
    steps.extend(added(removed).map(|line| {
        line.step(format!("Restores the container after {}", time(line.time - removed.time)))
    }));
    let Some(dead) = store::dead(run, removed.slot, name, removed.time) else {
        return run.identity_fault(name, removed.time.saturating_sub(MINUTE)..=run.end);
    };
    let mut blame = store::death(run, dead, steps)?;
    let mut states = run.about::<State>(name, dead.time..=run.end);
    let back = states.find(|line| line.slot == dead.slot && line.new == MemberStatus::Alive);
    steps.extend(back.map(|line| line.step(format!("Marks {name} alive again"))));
    blame.sentence += &format!(", so {} marked {name} dead and removed its endpoints", dead.node());
    Some(blame)
}

/// Explains why a stopped or unreachable container still resolved on a node.
fn stale(run: &Recording<'_>, problem: &Problem, steps: &mut Vec<Step>) -> Option<Blame> {
    let (name, since) = (problem.subject.as_str(), problem.from_ns);
    let (host, until) = (run.slot(name)?, problem.until_ns.unwrap_or(run.end));
    let removals = || changes(run, problem, false).filter(|l| l.slot != host && l.time >= since);
    let last = removals().rfind(|line| Some(line.time) == problem.until_ns);
    let mut observers = problem.observers.iter().filter_map(|name| run.slot(name));
    let never = || observers.find(|slot| removals().all(|line| line.slot != *slot));
    let observer = last.map(|line| line.slot).or_else(never)?;
    steps.extend(last.map(|line| {
        line.step(format!("Removes the container from DNS, after {}", time(until - since)))
    }));
    let question = Problem { observers: vec![run.name(observer, since)], ..problem.clone() };
    if run.lines::<Stopped>(0..=since).rfind(|line| line.node() == name).is_some_and(|line| {
        line.time == since || run.name(host, since) != name || run.stopped(host, since).is_some()
    }) {
        return gossip::detection(run, &question, steps);
    }
    let own = changes(run, problem, false).rfind(|line| line.slot == host && line.time <= since);
    let Some(own) = own else {
        let dead = store::dead(run, observer, name, until);
        steps.extend(dead.map(|line| line.step(format!("Marks {name} dead"))));
        let mut blame = run.stream_fault(host, observer, since)?;
        blame.sentence += ", and an endpoint resolves until its host is marked dead";
        return Some(blame);
    };
    steps.push(own.step("Deletes the container's endpoint"));
    let gone = run.at::<ContainerGone>(host, own.time..=since).find(|l| l.number == own.number);
    steps.extend(gone.map(|line| line.step("The container stops")));
    let due = own.time + store::due(run.plan);
    if until <= due {
        return Some(spread::pace(run.config(host, since)));
    }
    Some(store::gossip_obstacle(
        run,
        &store::journey(run, "the deletion", [host, observer], own.time..=due)?,
    ))
}
