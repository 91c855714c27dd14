//! Explains failed joins, and runs that end with wrong member lists for no other reported reason.

use wavetank_protocol::{Nanos, swim::StreamKind};
use wavetank_sim_core::{
    Slot,
    metrics::{self, Topic},
    outcome::Reason,
    plan::{Action, RetryJoin},
    watch::StreamStage,
};

use super::{
    Kind, Problem, Step, causes,
    evidence::{self, Blame},
    recording::Recording,
    seen::Seen,
};
use crate::trace::{Joined, MergeRefused, Script, Started, Stopped, Stream, Word};

causes! {
    REFUSED_MERGE "refused merge" "A Consul agent refused a member of another datacenter, or a duplicate node ID." ["timeline.{event}.restart.node_id=new"]
    NO_DISCOVERY "discovery outage" "A node could not look up the addresses of its peers." ["cluster.retry_join.max=0", "max_join_retries=0"]
    NO_SEEDS "no join address" "A process started without an address to join." []
    STOPPED_SEED "stopped join target" "A node tried to join through a node that was down." []
    STALE_SEED "stale join address" "A static `retry_join` list had an address that its node no longer used." ["cluster.retry_join.discovery=dns"]
    RETRY_MAX "join retry limit" "An agent exited after `retry_max` failed retries of its join." ["cluster.retry_join.max=0"]
}

const SPLIT: Kind = Kind {
    metric: &metrics::SPLIT_CHECK,
    name: "cluster split",
    thresholds: &[Topic::Convergence, Topic::Joins],
    remedies: &["cluster.retry_join={all_peers}"],
    find: |_, _| Vec::new(),
    routine: |_| None,
    explain: never_joined,
};

const UNCONVERGED: Kind = Kind {
    metric: &metrics::CONVERGENCE,
    name: "unconverged run",
    thresholds: &[Topic::Convergence, Topic::Joins],
    remedies: &[],
    find: |kind, run| {
        let is_reported = run.troubles.iter().any(|incident| incident.until.is_none());
        let mut problems = kind.periods(run);
        problems.retain(|problem| problem.until_ns.is_none() && !is_reported);
        problems
    },
    routine: |_| None,
    explain: unconverged,
};

pub(super) const KINDS: &[Kind] = &[
    UNCONVERGED,
    SPLIT,
    Kind {
        metric: &metrics::EXITS_CHECK,
        name: "agent exit",
        remedies: &[],
        explain: exit,
        ..SPLIT
    },
];

/// Returns a node's `retry_join`, if it has nodes to join.
fn retry_join<'p>(run: &Recording<'p>, slot: Slot) -> Option<&'p RetryJoin> {
    let own = run.plan.cluster.retry_joins.iter().rfind(|retry| retry.on.contains(slot));
    own.filter(|retry| !retry.seeds.is_empty())
}

fn is_dial(line: &Seen<'_, Stream>) -> bool {
    line.what == StreamStage::Dial && line.load == StreamKind::State
}

/// Returns the event that makes a node's lookups fail at a time.
pub(super) fn no_discovery(run: &Recording<'_>, slot: Slot, at: Nanos) -> Option<Blame> {
    let script = run.script_on(slot, at, |a| matches!(a, Action::DiscoveryOutage { .. }))?;
    let sentence = format!("`{}` made the lookups of {} fail", script.id(), run.name(slot, at));
    Some(Blame::new(NO_DISCOVERY, sentence).by(Some(script)))
}

/// Returns why a join reached no node, given its `joined` line.
pub(super) fn failed_join(run: &Recording<'_>, joined: Seen<'_, Joined>) -> Option<Blame> {
    let (slot, end) = ((joined.successes == 0).then_some(joined.slot)?, joined.time);
    let dialed = || {
        let dial = run.at::<Stream>(slot, 0..=end).rfind(is_dial)?;
        let (peer, since) = (run.slot(&dial.to.to)?, dial.time);
        let refused = || {
            let mut all = run.lines::<MergeRefused>(since..=end);
            let line = all.find(|line| [slot, peer].contains(&line.slot))?;
            let (about, conflict) = (&line.about, line.conflict.word());
            let sentence = format!("{} refused the {conflict} of {about}", line.node());
            let script = run.script_on(slot, since, Action::starts_processes);
            Some(Blame::new(REFUSED_MERGE, sentence).by(script).with(line.step("Refuses to merge")))
        };
        let moved = || {
            retry_join(run, slot).filter(|retry| retry.dns_lag.is_none())?;
            let moves = |action: &Action| action.restart().is_some_and(|r| r.1.new_address);
            let script = run.script_on(peer, since, moves)?;
            let (id, peer, node) = (script.id(), &dial.to.to, dial.node());
            let sentence =
                format!("`{id}` gave {peer} a new address, but {node} dialed the old one");
            Some(Blame::new(STALE_SEED, sentence).by(Some(script)))
        };
        let blame = refused()
            .or_else(moved)
            .or_else(|| run.node_fault(peer, since..=end))
            .or_else(|| run.stream_fault(slot, peer, since))?;
        Some(blame.with(dial.step(format!("Tries to join through {}", dial.to.to))))
    };
    Some(dialed().or_else(|| no_discovery(run, slot, end))?.with(joined.step("Fails to join")))
}

/// Returns why a node's process had not joined by a time.
pub(super) fn alone(run: &Recording<'_>, slot: Slot, at: Nanos) -> Option<Blame> {
    let (started, retry) = (run.at::<Started>(slot, 0..=at).next_back()?, retry_join(run, slot));
    let (life, name) = (started.time..=at, started.node());
    if run.at::<Stream>(slot, life.clone()).any(|line| is_dial(&line)) {
        let blame = failed_join(run, run.at::<Joined>(slot, life).rfind(|l| l.successes == 0)?)?;
        return Some(if blame.cause == evidence::STOPPED {
            blame.leads_to(STOPPED_SEED, format!("{name} tried to join through this node"))
        } else {
            blame
        });
    }
    let blame = if let Some(retry) = retry {
        retry.dns_lag.and_then(|_| no_discovery(run, slot, started.time))?
    } else {
        let script = run.script_on(slot, at, Action::starts_processes);
        Blame::new(NO_SEEDS, format!("{name} started without an address to join")).by(script)
    };
    Some(blame.with(started.step("Starts, and contacts no node")))
}

fn has_reason(problem: &Problem, reason: Reason) -> bool {
    problem.check.as_ref().is_some_and(|check| check.reason == reason.text())
}

fn never_joined(run: &Recording<'_>, problem: &Problem, _: &mut Vec<Step>) -> Option<Blame> {
    has_reason(problem, Reason::NeverJoined).then_some(())?;
    let last = problem.until_ns.unwrap_or(run.end).saturating_sub(1);
    problem.observers.iter().find_map(|name| alone(run, run.slot(name)?, last))
}

fn exit(run: &Recording<'_>, problem: &Problem, steps: &mut Vec<Step>) -> Option<Blame> {
    has_reason(problem, Reason::JoinsFailed).then_some(())?;
    let (name, at) = (&problem.subject, problem.from_ns);
    let slot = run.slot(name)?;
    steps.extend(run.at::<Stopped>(slot, at..=at).map(|line| line.step("Exits")));
    let max = retry_join(run, slot)?.max;
    Some(match alone(run, slot, at) {
        Some(blame) if blame.is_final() => blame,
        fault => Blame::after(
            fault,
            RETRY_MAX,
            format!("With `retry_max: {max}`, {name} gave up and exited"),
        ),
    })
}

fn unconverged(run: &Recording<'_>, _: &Problem, steps: &mut Vec<Step>) -> Option<Blame> {
    let is_last = |line: &Seen<'_, Joined>| {
        let mut later = run.at::<Joined>(line.slot, line.time + 1..=run.end);
        later.next().is_none() && run.stopped(line.slot, run.end).is_none()
    };
    let joins = run.lines::<Joined>(0..=run.end).filter(|line| line.successes == 0);
    if let Some(blame) = joins.filter(is_last).find_map(|line| failed_join(run, line)) {
        return Some(blame);
    }
    let last = run.lines::<Script>(0..=run.end).next_back()?;
    steps.push(evidence::script_step(last));
    let left = evidence::time(run.end - last.time);
    let sentence = format!(
        "The member lists were still wrong when the run ended, {left} after `{}`",
        last.id()
    );
    Some(Blame::new(evidence::UNCLEAR, sentence))
}
