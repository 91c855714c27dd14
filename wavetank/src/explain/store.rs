//! The evidence that Alertmanager, the ring and Docker share: all three replicate a store of entries.

use std::ops::RangeInclusive;

use wavetank_applications::app::ReceivedVia;
use wavetank_protocol::Nanos;
use wavetank_sim_core::{
    Slot,
    expectation::Deadline,
    plan::{Action, EntryIndex, Plan},
};

use super::{
    Problem, Step,
    evidence::{Blame, script_step, time},
    gossip,
    recording::{Fate, Recording},
    seen::Seen,
    spread::{self, Journey},
};
use crate::trace::{
    Body, Forgets, Joined, LateLogEntry, Learned, MemberStatus, Spreads, State, Tag, Word,
};

/// The number of times in a period at which the network is inspected.
const SAMPLES: u64 = 8;

/// Returns the time after which the gossip of an application's entry is overdue.
pub(super) fn due(plan: &Plan) -> Nanos {
    let dues = plan.cluster.configs.iter().filter_map(|config| {
        let mult = config.app?.retransmit_mult(config);
        Some(Deadline::gossip(config, mult, plan.cluster.slots()).due)
    });
    dues.max().unwrap_or(0)
}

/// Returns the journey of an entry, which cannot be recognized in packets.
pub(super) fn journey<'a>(
    run: &Recording<'_>,
    noun: &'a str,
    [origin, receiver]: [Slot; 2],
    period: RangeInclusive<Nanos>,
) -> Option<Journey<'a>> {
    let config = run.config(origin, *period.start());
    let mult = spread::app_mult(config.app?, config);
    Some(Journey { noun, origin, receiver, period, is_copy: None, mult })
}

/// Returns the fault that lay on every TCP route between two nodes, direct or through other nodes,
/// for at least half of a period. Only the timeline events that `harms` selects count.
pub(super) fn barrier(
    run: &Recording<'_>,
    [from, to]: [Slot; 2],
    period: RangeInclusive<Nanos>,
    harms: impl Fn(EntryIndex) -> bool,
) -> Option<Blame> {
    let at_time = |at| {
        let net = run.network(at)?;
        let is_open =
            |a, b| !net.stream_fault(a, b).is_some_and(&harms) && run.rejects(a, b, at).is_none();
        let mut rest: Vec<Slot> = run.plan.cluster.all_slots().filter(|s| *s != from).collect();
        let mut reached = vec![from];
        while let Some(slot) = reached.pop() {
            if slot == to || is_open(slot, to) {
                return None;
            }
            let is_relay =
                |next: &mut Slot| is_open(slot, *next) && run.stopped(*next, at).is_none();
            reached.extend(rest.extract_if(.., is_relay));
        }
        run.stream_fault(from, to, at)
    };
    let (since, length) = (*period.start(), period.end().saturating_sub(*period.start()));
    let times = (0..SAMPLES).map(|nth| since + length / (2 * SAMPLES) * (2 * nth + 1));
    let found: Vec<Blame> = times.filter_map(at_time).collect();
    let is_enough = 2 * found.len() as u64 >= SAMPLES;
    found.into_iter().next().filter(|_| is_enough)
}

/// Returns the partition or firewall that separated two nodes for at least half of a period.
pub(super) fn block(
    run: &Recording<'_>,
    ends: [Slot; 2],
    period: RangeInclusive<Nanos>,
) -> Option<Blame> {
    let blocks =
        |entry| !matches!(run.plan.timeline[usize::from(entry)].action, Action::Fault { .. });
    barrier(run, ends, period, blocks)
}

/// Returns why most packets of a node were unreadable or went to an old address, if they were.
pub(super) fn rejection(
    run: &Recording<'_>,
    slot: Slot,
    period: RangeInclusive<Nanos>,
) -> Option<Blame> {
    let own: Vec<_> = run.packets(period).filter(|p| p.from == slot || p.to == slot).collect();
    let is_rejected =
        |fate, to| matches!(fate, Fate::Unreadable(_)) || fate == Fate::Unheard && to == slot;
    let rejected: Vec<_> = own.iter().filter(|p| is_rejected(p.fate, p.to)).collect();
    let last = rejected.last().filter(|_| 2 * rejected.len() >= own.len())?;
    run.packet_fault(last, Nanos::MAX, "a packet")
}

/// Returns the `state` line by which a node lists a member as dead, or has removed it, at a time.
pub(super) fn dead<'a>(
    run: &'a Recording<'_>,
    slot: Slot,
    name: &'a str,
    at: Nanos,
) -> Option<Seen<'a, State>> {
    let born = run.born(slot, at).unwrap_or(0);
    let mut states = run.about::<State>(name, born..=at).filter(|line| line.slot == slot);
    states.rfind(|line| line.new != MemberStatus::Unknown).filter(gossip::is_dead)
}

/// Explains why a node marked a member dead.
pub(super) fn death(
    run: &Recording<'_>,
    dead: Seen<'_, State>,
    steps: &mut Vec<Step>,
) -> Option<Blame> {
    let (name, at) = (&*dead.about, dead.time);
    steps.push(dead.step(format!("Marks {name} {}", dead.new.word())));
    block(run, [run.slot(name)?, dead.slot], at..=at).or_else(|| {
        let question = super::view(0, dead.node(), name, at);
        let mut blame = (gossip::VIEW.explain)(run, &question, &mut Vec::new())?;
        blame.steps.truncate(4);
        // The first sentence only repeats the state.
        blame.sentence = blame.sentence.split_once(". ")?.1.to_owned();
        Some(blame)
    })
}

/// Returns the first join of a node's current process, if none of its joins has reached a node.
pub(super) fn failed_join<'a>(
    run: &'a Recording<'_>,
    slot: Slot,
    at: Nanos,
) -> Option<Seen<'a, Joined>> {
    let born = run.born(slot, at)?;
    let mut joins = run.at::<Joined>(slot, born..=at).peekable();
    let first = *joins.peek()?;
    joins.all(|line| line.successes == 0).then_some(first)
}

/// How an application replicates the entries that the timeline creates.
pub(super) struct Replication {
    /// What an entry is, as in `the silence`.
    pub noun: &'static str,
    /// The type of the lines that show its arrival: [`Learned`] or [`Endpoint`].
    pub arrival: Tag,
    /// Returns what kept an entry from its receiver. The second argument is the entry's `spreads` line.
    pub obstacle: fn(&Recording<'_>, Seen<'_, Spreads>, &Journey<'_>) -> Option<Blame>,
}

impl Replication {
    /// Explains why an entry reached a node late or never.
    pub fn explain(
        &self,
        run: &Recording<'_>,
        problem: &Problem,
        steps: &mut Vec<Step>,
    ) -> Option<Blame> {
        let (name, noun) = (problem.subject.as_str(), self.noun);
        // A `forget` is about the instance, but starts on another node.
        let is_own = |line: &Seen<'_, Spreads>| {
            let forgets =
                || run.about::<Forgets>(name, line.time..=line.time).any(|l| l.slot == line.slot);
            line.event == problem.occurrence && (line.node() == name || forgets())
        };
        let created = run.lines::<Spreads>(0..=problem.from_ns).rfind(is_own)?;
        let (origin, since) = (created.slot, problem.from_ns);
        let is_same = |line: &Seen<'_>| match line.fields {
            _ if line.slot == created.slot => false,
            Body::Learned(own) => own.number == created.number && own.version >= created.version,
            Body::Endpoint(own) => own.number == created.number,
            _ => false,
        };
        let until = problem.until_ns.unwrap_or(run.end);
        let arrivals = || run.tagged(self.arrival, None, since..=until).filter(is_same);
        let arrival_at = |slot| arrivals().find(|line| line.slot == slot);
        let observers = problem.observers.iter().take(3).filter_map(|name| run.slot(name));
        let receiver =
            observers.max_by_key(|slot| arrival_at(*slot).map_or(Nanos::MAX, |l| l.time));
        let receiver = receiver.or_else(|| Some(arrivals().next_back()?.slot))?;
        let arrival = arrival_at(receiver);
        steps.extend(run.script(created.id(), created.time).map(script_step));
        steps.push(created.step(format!("Publishes {noun}")));
        let first = arrivals().next().filter(|line| line.slot != receiver);
        steps.extend(first.into_iter().chain(arrival).map(|line| arrival_step(line, noun, since)));

        let due = since + due(run.plan);
        let end = arrival.map_or(until, |line| line.time.saturating_sub(1)).max(since);
        if arrival.is_some_and(|line| line.time <= due) {
            return Some(spread::pace(run.config(origin, since)));
        }
        (self.obstacle)(
            run,
            created,
            &journey(run, noun, [origin, receiver], since..=end.min(due))?,
        )
    }
}

/// Describes the arrival of an entry that was written at `since`.
pub(super) fn arrival_step(line: Seen<'_>, noun: &str, since: Nanos) -> Step {
    let via = match line.fields {
        Body::Learned(Learned { via, .. }) | Body::LateLogEntry(LateLogEntry { via, .. }) => {
            Some(*via)
        }
        _ => None,
    };
    let route = if via == Some(ReceivedVia::PushPull) { " by a push/pull sync" } else { "" };
    line.step(format!("Receives {noun}{route}, after {}", time(line.time.saturating_sub(since))))
}

/// Returns why UDP gossip did not deliver an overdue entry.
pub(super) fn gossip_obstacle(run: &Recording<'_>, journey: &Journey<'_>) -> Blame {
    let Journey { origin, receiver, ref period, .. } = *journey;
    let since = *period.start();
    // Nodes do not gossip to dead members, so a long partition leaves no lost packets behind.
    let is_silent = run.network(since).is_some_and(|net| !net.can_exchange(origin, receiver));
    let apart = || {
        let name = run.name(origin, since);
        let mut steps = Vec::new();
        let mut blame = death(run, dead(run, receiver, &name, *period.end())?, &mut steps)?;
        blame.steps.append(&mut steps);
        Some(blame)
    };
    let obstacle = block(run, [origin, receiver], period.clone()).filter(|_| is_silent);
    match obstacle.or_else(|| journey.obstacle(run, true)) {
        Some(blame) if blame.cause != spread::RETRANSMIT_LIMIT => {
            // A packet between the two nodes themselves shows a fault best.
            let direct =
                run.packets(period.clone()).filter(|p| (p.from, p.to) == (origin, receiver));
            let mut faults = direct.filter_map(|p| run.packet_fault(p, Nanos::MAX, "a packet"));
            faults
                .find(|own| (own.cause, &own.event) == (blame.cause, &blame.event))
                .unwrap_or(blame)
        }
        _ => apart().unwrap_or_else(|| journey.retransmit_limit(run)),
    }
}
