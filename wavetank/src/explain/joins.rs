//! Explains failed joins, and runs that end with wrong member lists for no other reported reason.

use wavetank_protocol::{Nanos, swim::StreamKind};
use wavetank_sim_core::{
    Slot,
    metrics::{self, Topic},
    plan::Action,
    watch::StreamStage,
};

use super::{
    Kind, Problem, Step, causes,
    evidence::{self, Blame},
    recording::Recording,
    seen::Seen,
};
use crate::trace::{Joined, MergeRefused, Script, Stream, Word};

causes! {
    REFUSED_MERGE "refused merge" "A Consul agent refused a member of another datacenter, or a duplicate node ID." ["timeline.{event}.restart.node_id=new"]
    NO_DISCOVERY "discovery outage" "A node could not look up the addresses of its peers." ["cluster.retry_join.discovery=static", "max_join_retries=0"]
}

pub(super) const KINDS: &[Kind] = &[Kind {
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
}];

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
        let mut steps = run.at::<Stream>(slot, 0..=end);
        let dial = steps.rfind(|l| l.what == StreamStage::Dial && l.load == StreamKind::State)?;
        let (peer, since) = (run.slot(&dial.to.to)?, dial.time);
        let refused = || {
            let mut all = run.lines::<MergeRefused>(since..=end);
            let line = all.find(|line| [slot, peer].contains(&line.slot))?;
            let (about, conflict) = (&line.about, line.conflict.word());
            let sentence = format!("{} refused the {conflict} of {about}", line.node());
            let script = run.script_on(slot, since, Action::starts_processes);
            Some(Blame::new(REFUSED_MERGE, sentence).by(script).with(line.step("Refuses to merge")))
        };
        let blame = refused()
            .or_else(|| run.node_fault(peer, since..=end))
            .or_else(|| run.stream_fault(slot, peer, since))?;
        Some(blame.with(dial.step(format!("Tries to join through {}", dial.to.to))))
    };
    Some(dialed().or_else(|| no_discovery(run, slot, end))?.with(joined.step("Fails to join")))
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
