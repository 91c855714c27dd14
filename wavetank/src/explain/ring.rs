//! Explains the dskit ring's unhealthy and leftover instances, lost write quorums and slow changes.
//!
//! The ring's gossip travels over TCP, so lost UDP packets alone are no evidence.

use std::ops::RangeInclusive;

use wavetank_protocol::{Nanos, time::SECOND};
use wavetank_sim_core::{
    Slot,
    metrics::{self, Topic},
    plan::{Action, EntryIndex},
};

use super::{
    Kind, Problem, Step, causes,
    evidence::{Blame, script_step, source, time},
    gossip, joins,
    recording::{Fate, Recording},
    seen::Seen,
    spread::Journey,
    store::{self, Replication},
};
use crate::trace::{
    Forgets, Learned, Leaves, LineType, PacketDropped, QuorumLossEnded, QuorumLost, Script,
    ScriptStep, StaleInstance, Started, Stopped, Unhealthy,
};

causes! {
    OFFSET "clock offset" "Wall clocks differed, so fresh heartbeats looked old." ["heartbeat_timeout*4"]
    TIMEOUT "short heartbeat timeout" "`heartbeat_timeout` left no room for one heartbeat period and its gossip." ["heartbeat_timeout*4", "heartbeat_period/4"]
    WRITERS "busy writers" "Connections to unresponsive nodes occupied all of a node's writers, so it dropped gossip." ["max_concurrent_writes*8", "packet_dial_timeout/8"]
    FAILED_JOIN "failed join" "A new process reached no member when it joined." ["rejoin_all_interval=30s", "max_join_retries=0"]
    NO_FORGET "no auto-forget" "An instance stopped without unregistering, and nothing removes it." ["auto_forget={forget_time}", "auto_forget={loki_time} cautious_forget=true", "+forget"]
    NO_UNREGISTER "no unregister" "With `unregister: false`, an instance stays in the ring after a graceful shutdown." ["unregister=true", "auto_forget={forget_time}"]
    NEW_ID "new instance ID" "A restart registered a new instance and left the old one behind." ["auto_forget={forget_time}", "timeline.{event}.restart.instance_id=same", "timeline.{event}.rolling-restart.instance_id=same"]
    FUTURE "future heartbeat" "An instance's last heartbeat is later than the clock of the node that should remove it." []
    FORGET_DELAY "auto-forget delay" "The run ended before `auto_forget` had passed." ["auto_forget/4"]
    CAUTIOUS "cautious forget" "A node forgets nothing while all other instances are overdue." ["cautious_forget=false"]
    EXPIRED "expired tombstone" "A node that missed a removal brought the instance back after its tombstone had expired." ["left_ingesters_timeout*12", "auto_forget={forget_time}"]
    INSTANCES_DOWN "instances down" "Too many of a write's replicas were stopped at once." ["zone_awareness_enabled=true", "+forget"]
    SMALL_RING "small ring" "The ring had too few instances for its `replication_factor`." []
}

const CHANGE: Replication = Replication {
    noun: "the ring change",
    arrival: Learned::TAG,
    obstacle: |run, _, journey| {
        let blame = outage(run, journey).or_else(|| congestion(run, journey));
        Some(blame.unwrap_or_else(|| journey.retransmit_limit(run)))
    },
};

const UNHEALTHY: Kind = Kind {
    metric: &metrics::RING_UNHEALTHY,
    name: "falsely unhealthy instance",
    thresholds: &[Topic::UnhealthyInstances],
    remedies: &["heartbeat_timeout*4"],
    find: Kind::incidents,
    routine: |_| None,
    explain: unhealthy,
};

const MISSED: Kind = Kind {
    metric: &metrics::RING_MISSED,
    name: "missed ring change",
    thresholds: &[Topic::MissedRingUpdates, Topic::RingUpdates],
    remedies: &["push_pull_interval/3"],
    explain: |run, problem, steps| CHANGE.explain(run, problem, steps),
    ..UNHEALTHY
};

pub(super) const KINDS: &[Kind] = &[
    Kind {
        metric: &metrics::RING_QUORUM_LOST,
        name: "lost write quorum",
        thresholds: &[Topic::QuorumLoss],
        // A longer `heartbeat_timeout` would only hide stopped instances.
        remedies: &[],
        explain: quorum,
        ..UNHEALTHY
    },
    UNHEALTHY,
    Kind {
        metric: &metrics::RING_GONE,
        name: "leftover instance",
        thresholds: &[Topic::StaleInstances],
        remedies: &[],
        explain: leftover,
        ..UNHEALTHY
    },
    MISSED,
    Kind {
        metric: &metrics::RING_T100,
        name: "slow ring change",
        find: Kind::delays,
        routine: |plan| Some(store::due(plan)),
        ..MISSED
    },
];

/// Returns how far a node's wall clock is ahead at a time, and the event that moved it the most.
fn offset<'a>(
    run: &'a Recording<'_>,
    slot: Slot,
    at: Nanos,
) -> (i64, Option<(u64, Seen<'a, Script>)>) {
    let name = run.plan.cluster.name(slot);
    let steps = run.lines::<Script>(0..=at).filter_map(|line| {
        let Action::Clock { offset, .. } = run.entry(line.id())?.action else { return None };
        let is_on = line.what != ScriptStep::Ends && at < line.end();
        (is_on && line.acts_on(&name)).then_some((offset, line))
    });
    let steps: Vec<_> = steps.collect();
    let largest = steps.iter().map(|(offset, line)| (offset.unsigned_abs(), *line));
    (steps.iter().map(|step| step.0).sum(), largest.max_by_key(|step| step.0))
}

/// Returns how far one node's wall clock is ahead of another's, and the responsible event.
fn lead<'a>(
    run: &'a Recording<'_>,
    [ahead, behind]: [(Slot, Nanos); 2],
) -> Option<(Nanos, Seen<'a, Script>)> {
    let [a, b] = [ahead, behind].map(|(slot, at)| offset(run, slot, at));
    let script = a.1.into_iter().chain(b.1).max_by_key(|step| step.0)?.1;
    Some((Nanos::try_from(a.0 - b.0).ok().filter(|lead| *lead > 0)?, script))
}

/// Returns the fault that stopped all gossip between the ends of a journey.
fn outage(run: &Recording<'_>, journey: &Journey<'_>) -> Option<Blame> {
    let (ends, period) = ([journey.origin, journey.receiver], &journey.period);
    let unjoined = |slot| {
        let line = store::failed_join(run, slot, *period.end())?;
        let outage = run
            .script_on(slot, line.time, |action| matches!(action, Action::DiscoveryOutage { .. }));
        let script = outage.or_else(|| run.script_on(slot, line.time, Action::starts_processes));
        let sentence = format!(
            "After {}, {} joined no member and ran alone",
            source(script, "its start"),
            line.node()
        );
        Some(Blame::new(FAILED_JOIN, sentence).by(script).with(line.step("Cannot join any member")))
    };
    (ends.into_iter().find_map(|slot| run.node_fault(slot, period.clone())))
        .or_else(|| store::block(run, ends, period.clone()))
        .or_else(|| ends.into_iter().find_map(|slot| store::rejection(run, slot, period.clone())))
        .or_else(|| ends.into_iter().find_map(unjoined))
}

/// Returns what slowed down the gossip between the ends of a journey.
fn congestion(run: &Recording<'_>, journey: &Journey<'_>) -> Option<Blame> {
    let (ends, period) = ([journey.origin, journey.receiver], &journey.period);
    let config = run.config(journey.origin, *period.start());
    let app = config.app?;
    // TCP repairs a little loss, so a fault must affect a third of a node's packets.
    let harms = |entry: EntryIndex| {
        ends.into_iter().any(|slot| {
            let own = run.packets(period.clone()).filter(|p| p.from == slot || p.to == slot);
            let is_late =
                |fate| !matches!(fate, Fate::Arrived(delay) if delay <= config.gossip_interval);
            let harmed = own.clone().filter(|p| p.fault == Some(entry) && is_late(p.fate)).count();
            harmed > 0 && 3 * harmed >= own.count()
        })
    };
    let harmful: Vec<bool> =
        (0..run.plan.timeline.len()).map(|entry| harms(entry as EntryIndex)).collect();
    let writers = || {
        let line = ends
            .into_iter()
            .find_map(|slot| run.at::<PacketDropped>(slot, period.clone()).next())?;
        let (slot, at) = (line.slot, line.time);
        let hangs = |other| {
            run.node_fault(other, at..=at).or_else(|| store::block(run, [slot, other], at..=at))
        };
        let why = run.plan.cluster.all_slots().filter(|other| *other != slot).find_map(hangs);
        let script = why.and_then(|why| run.script(&why.event?, at));
        let sentence = format!(
            "{} dropped gossip, because all {} `max_concurrent_writes` waited for connections{}",
            line.node(),
            app.max_concurrent_writes,
            script.map(|line| format!(" to the nodes of `{}`", line.id())).unwrap_or_default()
        );
        Some(
            Blame::new(WRITERS, sentence)
                .by(script)
                .with(line.step("Drops a gossip packet: no writer is free")),
        )
    };
    store::barrier(run, ends, period.clone(), |entry| harmful[usize::from(entry)])
        .or_else(writers)
        .or_else(|| journey.backlog(run))
}

/// Explains why the heartbeat of a running instance was too old on a node in a period.
fn old_heartbeat(
    run: &Recording<'_>,
    name: &str,
    observer: Slot,
    period: RangeInclusive<Nanos>,
    steps: &mut Vec<Step>,
) -> Option<Blame> {
    let (slot, &since, &until) = (run.slot(name)?, period.start(), period.end());
    let config = run.config(observer, since);
    let (timeout, every) =
        (config.app?.heartbeat_timeout, run.config(slot, since).app?.heartbeat_period);
    let node = run.name(observer, since);
    let dead = store::dead(run, observer, name, until.saturating_sub(1));
    steps.extend(dead.map(|line| line.step(format!("Marks {name} dead in memberlist"))));
    // A fresh heartbeat is at most this old, because its timestamp is rounded down to a second.
    let age = every + store::due(run.plan).min(every) + SECOND;
    let skew = lead(run, [(observer, since + 1), (slot, since + 1)]);
    if let Some((lead, script)) =
        skew.filter(|(lead, _)| lead + age > timeout && *lead > timeout.saturating_sub(every) / 2)
    {
        let sentence = format!(
            "`{}` put the clock of {node} {} ahead of the clock of {name}, so fresh heartbeats exceeded the `heartbeat_timeout` of {}",
            script.id(),
            time(lead),
            time(timeout)
        );
        return Some(Blame::new(OFFSET, sentence).by(Some(script)));
    }
    // The next heartbeat was due one period after the last one that arrived.
    let silence = since.saturating_sub(timeout.saturating_sub(every))..=since;
    let journey = store::journey(run, "a heartbeat", [slot, observer], silence)?;
    if let Some(mut blame) = outage(run, &journey) {
        let is_end = |line: &Seen<'_, Script>| {
            line.what == ScriptStep::Ends && Some(line.id()) == blame.event.as_deref()
        };
        let ended = run.lines::<Script>(*journey.period.start()..=until).rfind(is_end);
        steps.extend(ended.map(script_step));
        let has_recurred =
            |end: &Seen<'_, Script>| run.script(end.id(), until).is_some_and(|l| l.time > end.time);
        if let Some(ended) =
            ended.filter(|end| dead.is_some() && until > end.time + timeout && !has_recurred(end))
        {
            blame.cause = gossip::NO_RECONNECT;
            blame.sentence = format!(
                "{node} dropped {name} from memberlist during `{}`, and did not contact it again when that ended",
                ended.id()
            );
        } else {
            blame.sentence += &format!(
                ", so no heartbeat arrived within the `heartbeat_timeout` of {}",
                time(timeout)
            );
        }
        return Some(blame);
    }
    if age > timeout {
        let sentence = format!(
            "With a `heartbeat_period` of {}, the `heartbeat_timeout` of {} leaves too little time for gossip",
            time(every),
            time(timeout)
        );
        return Some(Blame::new(TIMEOUT, sentence));
    }
    congestion(run, &journey).or_else(|| store::death(run, dead?, steps))
}

fn unhealthy(run: &Recording<'_>, problem: &Problem, steps: &mut Vec<Step>) -> Option<Blame> {
    let name = problem.subject.as_str();
    let begins = |line: &Seen<'_, Unhealthy>| line.time.saturating_sub(line.after_ns);
    let all = run.about::<Unhealthy>(name, problem.from_ns..=run.end);
    let line = all.min_by_key(|line| begins(line).abs_diff(problem.from_ns))?;
    steps.push(line.step(format!("Has listed {name} as unhealthy for {}", time(line.after_ns))));
    old_heartbeat(run, name, line.slot, begins(&line)..=line.time, steps)
}

/// Returns whether a `started` line belongs to a restart with `instance_id: new`.
fn is_new_instance(run: &Recording<'_>, started: Seen<'_, Started>) -> bool {
    let script = run.script_on(started.slot, started.time, Action::starts_processes);
    script.and_then(|line| run.entry(line.id())).is_some_and(|entry| {
        matches!(&entry.action, Action::Restart { options, .. } | Action::RollingRestart { options, .. } if options.new_instance)
    })
}

/// Returns the line at which the last process of an instance stopped, if it has none at a time. An
/// instance can outlive the name of its first process.
fn stopped<'a>(run: &'a Recording<'_>, name: &str, at: Nanos) -> Option<Seen<'a, Stopped>> {
    let last = run.lines::<Stopped>(0..=at).rfind(|line| line.node() == name)?;
    match run.at::<Started>(last.slot, last.time..=at).next() {
        Some(next) if next.node() == name => None,
        Some(next) if !is_new_instance(run, next) => stopped(run, next.node(), at),
        _ => Some(last),
    }
}

/// Returns the line at which a stopped process began its graceful leave.
fn leave<'a>(run: &'a Recording<'_>, stopped: Seen<'_, Stopped>) -> Option<Seen<'a, Leaves>> {
    let born = run.born(stopped.slot, stopped.time.saturating_sub(1));
    run.at::<Leaves>(stopped.slot, born.unwrap_or(0)..=stopped.time).next()
}

/// Blames the restart or setting that left the instance of a stopped process in the ring.
fn left_behind(run: &Recording<'_>, stopped: Seen<'_, Stopped>, until: Nanos) -> Option<Blame> {
    let (name, slot, stop) = (stopped.node(), stopped.slot, run.stop(stopped));
    let successor = run.at::<Started>(slot, stopped.time..=until).next();
    if let Some(line) = successor.filter(|line| is_new_instance(run, *line)) {
        let script = run.script_on(slot, line.time, Action::starts_processes);
        let sentence = format!(
            "{} registered {} as a new instance, and {name} never unregistered",
            source(script, "A restart"),
            line.node()
        );
        let blame = Blame { steps: stop.steps, ..Blame::new(NEW_ID, sentence) };
        return Some(blame.by(script).with(line.step("Starts with a new instance ID")));
    }
    let line = leave(run, stopped)
        .filter(|line| run.config(slot, line.time).app.is_some_and(|app| !app.unregister))?;
    let sentence = format!("{}, which stays in the ring with `unregister: false`", stop.sentence);
    Some(
        Blame { cause: NO_UNREGISTER, sentence, ..stop }
            .with(line.step("Marks its instance as leaving")),
    )
}

/// Explains why the instance of a stopped process is still in a node's ring at the end of the run.
fn leftover(run: &Recording<'_>, problem: &Problem, steps: &mut Vec<Step>) -> Option<Blame> {
    let name = problem.subject.as_str();
    let kept = run.about::<StaleInstance>(name, 0..=run.end).next()?;
    let (observer, stopped) = (kept.slot, stopped(run, name, run.end)?);
    let (slot, app) = (stopped.slot, run.config(observer, run.end).app?);
    let stop = run.stop(stopped);
    steps.extend(stop.steps.iter().cloned());
    steps.push(kept.step(format!("Still lists {name}, with a heartbeat from {}", kept.heartbeat)));
    let future = |remover, at| {
        let (lead, script) = lead(run, [(slot, stopped.time), (remover, at)])?;
        let sentence = format!(
            "`{}` put the heartbeats of {name} {} ahead of the clock of {}, and only a later timestamp removes an instance",
            script.id(),
            time(lead),
            run.name(remover, at)
        );
        Some(Blame::new(FUTURE, sentence).by(Some(script)))
    };
    let forget = run.about::<Forgets>(name, stopped.time..=run.end).next_back();
    // The dates are in a format that sorts by time.
    if let Some(line) = forget.filter(|line| line.heartbeat > line.tombstone) {
        steps.push(
            line.step(format!("Forgets {name} without effect: its clock says {}", line.tombstone)),
        );
        return future(line.slot, line.time);
    }
    let unregisters = run.config(slot, stopped.time).app?.unregister;
    let unregistered = leave(run, stopped).filter(|_| unregisters);
    if let Some(removal) = forget.map(Seen::any).or(unregistered.map(Seen::any)) {
        steps.push(removal.step(format!("Writes a tombstone for {name}")));
        let (origin, since) = (removal.slot, removal.time);
        let expiry = if app.left_ingesters_timeout == 0 {
            run.end
        } else {
            since + app.left_ingesters_timeout
        };
        let missed = |other| {
            let period = since..=expiry.min(run.end);
            let frozen = run
                .node_fault(other, period.clone())
                .filter(|_| run.stopped(other, expiry).is_none());
            frozen.or_else(|| store::block(run, [origin, other], period))
        };
        // The tombstone can only expire if it has reached some node.
        let others = || run.plan.cluster.all_slots().filter(|other| *other != slot);
        let has_spread = others().any(|other| missed(other).is_none());
        return match others().find_map(missed).filter(|_| has_spread && expiry < run.end) {
            Some(blame) => {
                let sentence = format!(
                    "{} until the tombstone had expired after the `left_ingesters_timeout` of {}",
                    blame.sentence,
                    time(app.left_ingesters_timeout)
                );
                Some(Blame { cause: EXPIRED, sentence, ..blame })
            }
            None => store::block(run, [origin, observer], since..=stopped.time.max(since))
                .or_else(|| missed(observer)),
        };
    }
    if app.auto_forget == 0 {
        let sentence =
            format!("{} before it could unregister, and `auto_forget` is off", stop.sentence);
        return left_behind(run, stopped, run.end).or(Some(Blame {
            cause: NO_FORGET,
            sentence,
            ..stop
        }));
    }
    let overdue = stopped.time + app.auto_forget + app.heartbeat_period;
    if overdue > run.end {
        let sentence = format!(
            "{name} stopped less than the `auto_forget` of {} before the end of the run",
            time(app.auto_forget)
        );
        return Some(Blame::new(FORGET_DELAY, sentence));
    }
    let is_ahead = lead(run, [(slot, stopped.time), (observer, run.end)])
        .is_some_and(|(lead, _)| overdue + lead > run.end);
    let is_gone = |other| {
        run.stopped(other, run.end).is_some()
            || !run.config(other, run.end).app.is_some_and(|app| app.in_ring)
    };
    let is_alone = run.plan.cluster.all_slots().all(|other| {
        other == observer
            || is_gone(other)
            || store::block(run, [other, observer], overdue..=run.end).is_some()
    });
    if is_ahead {
        future(observer, run.end)
    } else if app.cautious_forget && is_alone {
        let sentence = format!(
            "With `cautious_forget`, {} forgets nothing while all other instances are overdue",
            kept.node()
        );
        Some(Blame::new(CAUTIOUS, sentence))
    } else {
        run.node_fault(observer, overdue..=run.end)
    }
}

/// Explains why a node's ring had too few healthy instances for some writes.
fn quorum(run: &Recording<'_>, problem: &Problem, steps: &mut Vec<Step>) -> Option<Blame> {
    let (name, since) = (problem.subject.as_str(), problem.from_ns);
    let mut losses = run.lines::<QuorumLost>(since..=run.end);
    let is_about = |line: &QuorumLost| line.about.as_deref() == Some(name);
    let lost = losses.find(|l| l.since_ns == since && (is_about(l) || l.node() == name))?;
    let (observer, app) = (lost.slot, run.config(lost.slot, since).app?);
    let ended = run.at::<QuorumLossEnded>(observer, lost.time..=run.end).next();
    steps.push(lost.step(format!("Has had no write quorum since {}", time(since))));
    let recovered = ended.filter(|line| run.stopped(observer, line.time).is_none());
    steps.extend(recovered.map(|line| line.step("Has a write quorum again")));
    let down = run
        .lines::<Stopped>(0..=since)
        .rev()
        .filter(|line| stopped(run, line.node(), since).is_some_and(|last| last.time == line.time));
    steps.extend(down.take(3).map(|line| line.step("Stops")));
    if !is_about(&lost) {
        let sentence = format!(
            "The ring of {name} has too few instances for `replication_factor: {}`",
            app.replication_factor
        );
        let journey = store::journey(run, "the ring", [observer; 2], since..=lost.time)?;
        let unjoined = outage(run, &journey).filter(|blame| blame.cause == FAILED_JOIN);
        let unjoined = joins::no_discovery(run, observer, lost.time).or(unjoined);
        return Some(unjoined.unwrap_or_else(|| Blame::new(SMALL_RING, sentence)));
    }
    // An instance is unhealthy from the start of its leave, and until its first heartbeat after a restart.
    let (slot, until) = (run.slot(name)?, ended.map_or(run.end, |line| line.time));
    let recent = since.saturating_sub(app.heartbeat_timeout)..=since;
    let leaves = run.at::<Leaves>(slot, recent.clone()).next_back();
    let stop = stopped(run, name, since)
        .or_else(|| run.at::<Stopped>(slot, leaves?.time..=run.end).next())
        .or_else(|| run.at::<Stopped>(slot, recent).next_back());
    let Some(stop) = stop else { return old_heartbeat(run, name, observer, since..=until, steps) };
    let is_restarted = |blame: &Blame| blame.cause == NO_UNREGISTER && until < run.plan.duration;
    left_behind(run, stop, until).filter(|blame| !is_restarted(blame)).or_else(|| {
        let blame = run.stop(stop);
        let sentence = format!(
            "{}, which left some writes without a healthy majority of their {} replicas",
            blame.sentence, app.replication_factor
        );
        Some(Blame { cause: INSTANCES_DOWN, sentence, ..blame })
    })
}
