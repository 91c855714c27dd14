//! Explains Alertmanager's late silences, and its duplicate, lost and unsilenced notifications.
//!
//! A peer skips a notification only if the log entry of the peer ahead of it arrives in time. Three
//! things must fit into `peer_timeout` for that: the skew between the peers' flushes, the receiver's
//! response, and the entry's journey. The cause of a duplicate is the one that used up the time.

use std::{cmp::Reverse, ops::RangeInclusive};

use wavetank_protocol::{
    Nanos,
    rng::Probability,
    time::{MINUTE, SECOND},
};
use wavetank_reports::report::{Run, RunMetric};
use wavetank_sim_core::{
    Slot,
    metrics::{self, Topic},
    plan::{self, Action, AppAction},
};

use super::{
    Kind, Problem, Step, causes,
    evidence::{Blame, script_step, source, time},
    recording::Recording,
    seen::Seen,
    spread::{self, Journey},
    store::{self, Replication},
};
use crate::trace::{
    AlertStep, Alerts, GivenUp, LateLogEntry, Learned, LineType, MessageDropped, MessageUnsent,
    Notified, Notifying, Queue, Script, ScriptStep, Spreads, Started, Stopped,
};

causes! {
    STORM "alert storm" "Notification log entries were created faster than gossip could send them." ["gossip_interval/4"]
    OVERSIZE "oversize messages" "Messages that are too large for gossip filled Alertmanager's TCP queue." ["push_pull_interval/6"]
    FEW_COPIES "few gossip nodes" "`gossip_nodes` is also Alertmanager's retransmit multiplier, and no copy of a message reached a peer." ["gossip_nodes*3"]
    SLOW_RECEIVER "slow receiver" "The receiver responded so late that the next peer sent the notification too." ["peer_timeout*2"]
    FAILING_RECEIVER "failing receiver" "The receiver rejected notifications, so peers retried or gave up." []
    PEER_TIMEOUT "short peer timeout" "`peer_timeout` was too short for a notification and the gossip of its log entry." ["peer_timeout*4", "peer_timeout=15s"]
    SKEW "skewed alerts" "Peers received an alert at different times, so their turns coincided." ["timeline.{event}.alert.paired=false"]
    OVERLAP "overlapping flushes" "A peer's wait was longer than `group_interval`, so its flushes drifted into the turn of another peer." ["peer_timeout/4", "group_interval*4"]
    SEPARATE "separate clusters" "Peers of different clusters received the same alerts, and each cluster notified." []
    RESTART "restarted peer" "A restarted peer lacked earlier log entries, silences or alerts, or flushed out of step." ["settle_timeout=1m"]
}

const SILENCE: Replication = Replication {
    noun: "the silence",
    arrival: Learned::TAG,
    obstacle: |run, created, journey| obstacle(run, journey, silence_bytes(run, created)),
};

const DUPLICATE: Kind = Kind {
    metric: &metrics::NOTIFICATIONS_DUPLICATES,
    name: "duplicate notification",
    thresholds: &[Topic::Duplicates],
    remedies: &["peer_timeout*4", "push_pull_interval/6"],
    find: duplicates,
    routine: |_| None,
    explain: duplicate,
};

const MISSED_SILENCE: Kind = Kind {
    metric: &metrics::SILENCES_MISSED,
    name: "missed silence",
    thresholds: &[Topic::SilenceDelivery, Topic::LateSilences, Topic::MissedSilences],
    remedies: &["push_pull_interval/6"],
    find: Kind::incidents,
    explain: |run, problem, steps| SILENCE.explain(run, problem, steps),
    ..DUPLICATE
};

pub(super) const KINDS: &[Kind] = &[
    Kind {
        metric: &metrics::NOTIFICATIONS_MISSED,
        name: "lost notification",
        thresholds: &[Topic::MissedNotifications, Topic::NotificationTime],
        remedies: &[],
        find: Kind::incidents,
        explain: lost,
        ..DUPLICATE
    },
    Kind {
        metric: &metrics::NOTIFICATIONS_SILENCED,
        name: "ignored silence",
        thresholds: &[Topic::IgnoredSilences],
        remedies: &["push_pull_interval/12", "group_wait*4"],
        find: Kind::incidents,
        explain: ignored,
        ..DUPLICATE
    },
    DUPLICATE,
    MISSED_SILENCE,
    Kind {
        metric: &metrics::SILENCES_T100,
        name: "slow silence",
        find: Kind::delays,
        routine: |plan| Some(store::due(plan)),
        ..MISSED_SILENCE
    },
];

/// Lists the duplicates, each from the first to the second delivery. These may be simultaneous.
fn duplicates(kind: &Kind, run: &Run) -> Vec<Problem> {
    let metric = metrics::NOTIFICATIONS_DUPLICATES_AFTER.name;
    let gaps = run.metrics.get(metric).into_iter().flat_map(RunMetric::samples);
    let mut all: Vec<Problem> = gaps
        .zip(run.origins.get(metric).into_iter().flatten())
        .map(|(gap, origin)| Problem {
            subject: origin.subject.clone(),
            occurrence: origin.occurrence.clone(),
            from_ns: origin.time_ns,
            until_ns: gap.map(|gap| origin.time_ns + gap),
            ..kind.problem(run.seed)
        })
        .collect();
    all.sort_by_key(|problem| Reverse(super::length(problem)));
    all
}

fn is_same(a: &Notified, b: &Notified) -> bool {
    (a.number, a.firing) == (b.number, b.firing)
}

/// Returns the lines about alert groups that fire or resolve.
fn alerts<'a>(
    run: &'a Recording<'_>,
    what: AlertStep,
    period: RangeInclusive<Nanos>,
) -> impl DoubleEndedIterator<Item = Seen<'a, Alerts>> {
    run.lines::<Alerts>(period).filter(move |line| line.what == what)
}

fn action<'p>(run: &Recording<'p>, id: &str) -> Option<&'p AppAction> {
    match &run.entry(id)?.action {
        Action::App { what, .. } => Some(what),
        _ => None,
    }
}

fn silence_bytes(run: &Recording<'_>, created: Seen<'_, Spreads>) -> u32 {
    match action(run, created.id()) {
        Some(AppAction::Silence { bytes }) => *bytes,
        _ => 0,
    }
}

/// Returns the `alerts fire` line of the group that a line is about, and the group's parameters.
fn group<'a>(
    run: &'a Recording<'_>,
    line: Seen<'_, Notified>,
) -> Option<(Seen<'a, Alerts>, plan::Alerts)> {
    let mut all = alerts(run, AlertStep::Fire, 0..=line.time);
    let fired = all.rfind(|fired| fired.number == line.number)?;
    match action(run, fired.id())? {
        AppAction::Alert(alerts) => Some((fired, *alerts)),
        _ => None,
    }
}

/// Returns the `notifying` line behind a `notified` line.
fn decision<'a>(run: &'a Recording<'_>, sent: Seen<'_, Notified>) -> Option<Seen<'a, Notifying>> {
    let mut all = run.at::<Notifying>(sent.slot, 0..=sent.sent_ns);
    all.rfind(|line| (line.number, line.firing) == (sent.number, sent.firing))
}

fn decision_step(line: Seen<'_, Notifying>) -> Step {
    let (position, wait) = (line.position, time(line.wait_ns));
    let entry = if line.logged_ns > Some(0) { "only an old" } else { "no" };
    line.step(format!(
        "Finds {entry} log entry after waiting {wait} at position {position}, and notifies"
    ))
}

/// Returns when the flush behind a `notifying` line checked the silences and began to wait.
fn flush(decision: Seen<'_, Notifying>) -> Nanos {
    decision.time.saturating_sub(decision.wait_ns)
}

/// Blames the start of a peer's process in a period, for what `consequence` says.
fn restart(
    run: &Recording<'_>,
    slot: Slot,
    period: RangeInclusive<Nanos>,
    consequence: &str,
) -> Option<Blame> {
    let started = run.at::<Started>(slot, period.clone()).rfind(|line| line.time > 0)?;
    let script = run.script_on(slot, started.time, Action::starts_processes);
    let sentence =
        format!("{} started {}, which {consequence}", source(script, "A restart"), started.node());
    let mut blame =
        Blame::new(RESTART, sentence).by(script).with(started.step("Starts with no state"));
    let join = store::failed_join(run, slot, *period.end());
    blame.steps.extend(join.map(|line| line.step("Cannot join any peer")));
    Some(blame)
}

/// Blames the `receiver` event that was in force when a peer decided to notify.
fn receiver(run: &Recording<'_>, decision: Seen<'_, Notifying>, has_failed: bool) -> Option<Blame> {
    let (script, receiver) = run.lines::<Script>(0..=decision.time).rev().find_map(|line| {
        let is_on = line.what != ScriptStep::Ends && decision.time <= line.end();
        match action(run, line.id())? {
            AppAction::Receiver(receiver) if is_on => Some((line, receiver)),
            _ => None,
        }
    })?;
    let (event, peer) = (script.id(), decision.node());
    let timeout = time(run.config(decision.slot, decision.time).app?.peer_timeout);
    let blame = if has_failed && receiver.failure_probability != Probability::ZERO {
        Blame::new(
            FAILING_RECEIVER,
            format!(
                "`{event}` made the receiver reject the notification of {peer}, which kept retrying and logged nothing"
            ),
        )
    } else {
        Blame::new(
            SLOW_RECEIVER,
            format!(
                "`{event}` made the receiver take {} to respond, and the next peer waits only the `peer_timeout` of {timeout}",
                time(receiver.latency)
            ),
        )
    };
    Some(blame.by(Some(script)))
}

/// Returns the `alert` event that has recently fired the most groups, and their number, if that is `enough`.
fn storm<'a>(
    run: &'a Recording<'_>,
    until: Nanos,
    enough: usize,
) -> Option<(Seen<'a, Script>, usize)> {
    let recent = until.saturating_sub(10 * MINUTE)..=until;
    let load =
        |id: &str| alerts(run, AlertStep::Fire, recent.clone()).filter(|l| l.id() == id).count();
    let (id, groups) =
        run.plan.timeline.iter().map(|e| (&e.id, load(&e.id))).max_by_key(|e| e.1)?;
    Some((run.script(id, until)?, groups)).filter(|_| groups >= enough.max(1))
}

/// Returns what kept an overdue silence or log entry of this size from a peer.
fn obstacle(run: &Recording<'_>, journey: &Journey<'_>, bytes: u32) -> Option<Blame> {
    let Journey { origin, receiver, ref period, noun, .. } = *journey;
    let (&since, &until) = (period.start(), period.end());
    let limit = run.config(origin, since).app?.stream_above;
    if bytes <= limit {
        let mut blame = store::gossip_obstacle(run, journey);
        if blame.cause == spread::RETRANSMIT_LIMIT {
            blame.cause = FEW_COPIES;
        }
        let depth = run.at::<Queue>(origin, 0..=until).next_back().map_or(0, |l| l.depth);
        let is_queued = [spread::BACKLOG, spread::FULL_QUEUE].contains(&blame.cause);
        if let Some((script, groups)) = storm(run, until, depth as usize / 2).filter(|_| is_queued)
        {
            blame.steps.retain(|step| !step.node.is_empty());
            let sentence = format!(
                "`{}` fired {groups} alert groups, and {noun} had to compete with {depth} queued broadcasts on {}",
                script.id(),
                run.name(origin, since)
            );
            blame = Blame { cause: STORM, event: Some(script.id().to_owned()), sentence, ..blame };
        }
        return Some(blame);
    }

    // An oversize message goes to each peer over TCP, once. No peer relays it.
    let faults =
        [receiver, origin].into_iter().find_map(|slot| run.node_fault(slot, period.clone()));
    let blocks =
        |id: &str| run.entry(id).is_some_and(|e| !matches!(e.action, Action::Fault { .. }));
    let (block, impairment): (Vec<_>, Vec<_>) = run
        .stream_fault(origin, receiver, since)
        .into_iter()
        .partition(|blame| blame.event.as_deref().is_some_and(blocks));
    let unsent = run.at::<MessageUnsent>(origin, since..=run.end).next();
    if let Some(mut blame) = block.into_iter().next().or(faults) {
        blame.sentence += &format!(", and {noun} is too large for UDP gossip");
        blame.steps.extend(unsent.map(|line| line.step("Fails to send an oversize message")));
        return Some(blame);
    }
    // The queue stalls while a connection to any peer hangs.
    let dropped = run.at::<MessageDropped>(origin, since.saturating_sub(SECOND)..=until).next();
    let Some(dropped) = dropped else {
        let others = || run.plan.cluster.all_slots().filter(|slot| *slot != origin);
        let hangs = |slot| {
            run.node_fault(slot, since..=since)
                .or_else(|| store::block(run, [origin, slot], since..=since))
        };
        let blame = unsent.and_then(|line| {
            let mut blame = others().find_map(hangs)?;
            blame.sentence += ", and the connections to it held up all oversize messages";
            Some(blame.with(line.step("Fails to send an oversize message")))
        });
        return blame.or(impairment.into_iter().next());
    };
    let script = storm(run, until, 1).map(|storm| storm.0);
    let sentence = format!(
        "{} produced messages above the gossip limit of {limit} bytes faster than {} could send them over TCP",
        source(script, "The timeline"),
        dropped.node()
    );
    Some(
        Blame::new(OVERSIZE, sentence)
            .by(script)
            .with(dropped.step("Drops oversize messages from a full queue")),
    )
}

/// Explains why two peers sent the same notification.
fn duplicate(run: &Recording<'_>, problem: &Problem, steps: &mut Vec<Step>) -> Option<Blame> {
    let sent_at = |at| run.lines::<Notified>(at..=run.end).filter(move |l| l.sent_ns == at);
    let firsts: Vec<_> = sent_at(problem.from_ns).collect();
    let mut seconds = sent_at(problem.until_ns?).filter(|line| line.node() == problem.subject);
    let (first, second) = seconds.find_map(|second| {
        let first = firsts.iter().find(|l| !l.is(second) && is_same(l, &second))?;
        Some((*first, second))
    })?;
    // After retries, the peer that decided first can be the second to deliver.
    let mut pair = [(decision(run, first)?, first), (decision(run, second)?, second)];
    pair.sort_by_key(|(decided, _)| (decided.time, decided.position));
    let [(ahead, logged), (behind, repeated)] = pair;
    let (leader, follower) = (ahead.slot, behind.slot);
    let (fired, alerts) = group(run, first)?;
    steps.push(fired.timeline_step(format!("Event `{}`: the alert group fires", fired.id())));
    steps.extend([decision_step(ahead), decision_step(behind)]);
    for (decided, sent) in pair {
        let retries = if sent.sent_ns > decided.time { " of retries" } else { "" };
        let length = time(sent.time - decided.time);
        let which = if sent.is(first) { "notification" } else { "duplicate" };
        steps.push(sent.step(format!("Delivers and logs the {which} after {length}{retries}")));
    }
    let mut late = run.at::<LateLogEntry>(follower, behind.time..=run.end);
    let late = late.find(|line| line.number == repeated.number);
    steps.extend(
        late.map(|line| store::arrival_step(line.any(), "the other log entry", line.logged_ns)),
    );

    let clusters = run.plan.cluster.separate_clusters();
    if clusters.get(leader.index()) != clusters.get(follower.index()) {
        let (a, b) = (ahead.node(), behind.node());
        let sentence = format!("{a} and {b} belong to different clusters, but got the same alerts");
        return Some(Blame::new(SEPARATE, sentence));
    }
    let just_before = |line: Seen<'_, Notifying>| {
        let at = line.time.saturating_sub(1);
        run.node_fault(line.slot, at.saturating_sub(1)..=at)
    };
    let app = run.config(follower, behind.time).app?;
    let due = store::due(run.plan);
    let apart = |since| store::block(run, [leader, follower], since..=behind.time);
    if let Some(blame) = restart(
        run,
        follower,
        logged.time..=behind.time,
        "notified before it had the notification log",
    ) {
        let born = run.born(follower, behind.time)?;
        return Some(apart(born).unwrap_or(blame));
    }
    if leader == follower || behind.logged_ns.unwrap_or(0) >= logged.time {
        return None;
    }
    if behind.time > logged.time + due {
        let period = logged.time..=logged.time + due;
        let journey = store::journey(run, "the log entry", [leader, follower], period)?;
        // Each alert after the first adds about 9.5 bytes.
        let bytes = alerts.entry_bytes + (alerts.size - 1) * 19 / 2;
        return just_before(behind).or_else(|| obstacle(run, &journey, bytes));
    }

    // The entry had no time to travel.
    if ahead.position == behind.position {
        let mut missing = |decided: Seen<'_, Notifying>, other: Seen<'_, Notifying>| {
            let others = run.plan.cluster.all_slots().map(|slot| run.name(slot, decided.time));
            let mut names = [other.node().to_owned()].into_iter().chain(others);
            names.find_map(|name| {
                store::death(run, store::dead(run, decided.slot, &name, flush(decided))?, steps)
            })
        };
        let mut blame = (missing(behind, ahead).or_else(|| missing(ahead, behind)))
            .or_else(|| apart(flush(behind)))
            .or_else(|| {
                [follower, leader].into_iter().find_map(|slot| {
                    restart(
                        run,
                        slot,
                        flush(ahead).saturating_sub(app.settle_timeout)..=behind.time,
                        "changed the order of the peers",
                    )
                })
            })?;
        blame.sentence += &format!(", so both peers took position {}", ahead.position);
        return Some(blame);
    }
    let fault = || run.node_fault(leader, ahead.time..=logged.time);
    if let Some(blame) = just_before(ahead).or_else(|| just_before(behind)).or_else(fault) {
        return Some(blame);
    }
    let skew = app.peer_timeout.saturating_sub(behind.time - ahead.time);
    let response = logged.time - ahead.time;
    if response > due && response >= skew && 2 * response >= app.peer_timeout {
        return receiver(run, ahead, logged.sent_ns > ahead.time);
    }
    if 2 * skew <= app.peer_timeout {
        let (timeout, left) =
            (time(app.peer_timeout), time(behind.time.saturating_sub(logged.time)));
        let sentence = format!(
            "With `peer_timeout: {timeout}`, the log entry had {left} to reach {}",
            behind.node()
        );
        return Some(Blame::new(PEER_TIMEOUT, sentence));
    }
    let offset = time(flush(ahead).abs_diff(flush(behind)));
    let consequence = format!("then flushed {offset} out of step with the other peer");
    let since = fired.time.saturating_sub(app.settle_timeout);
    let restarted = |slot| restart(run, slot, since..=behind.time, &consequence);
    let frozen = |slot| run.node_fault(slot, fired.time..=fired.time + app.peer_timeout);
    let overlap = || {
        let wait = ahead.wait_ns.max(behind.wait_ns);
        let sentence = format!(
            "A wait of {} exceeds the `group_interval` of {}, so the peers flushed {offset} out of step",
            time(wait),
            time(app.group_interval)
        );
        (wait > app.group_interval).then(|| Blame::new(OVERLAP, sentence))
    };
    let paired = || {
        let sentence = format!(
            "In `{}`, each peer gets alerts from its own Prometheus, so the peers flushed {offset} apart, which canceled the `peer_timeout` of {}",
            fired.id(),
            time(app.peer_timeout)
        );
        let event = Some(fired.id().to_owned());
        alerts.paired.then(|| Blame { event, ..Blame::new(SKEW, sentence) })
    };
    [leader, follower]
        .into_iter()
        .find_map(|slot| restarted(slot).or_else(|| frozen(slot)))
        .or_else(paired)
        .or_else(overlap)
}

/// Explains why a peer sent a notification for a silenced alert.
fn ignored(run: &Recording<'_>, problem: &Problem, steps: &mut Vec<Step>) -> Option<Blame> {
    let (peer, at) = (run.slot(&problem.subject)?, problem.until_ns?);
    let mut sent = run.at::<Notified>(peer, at..=run.end).filter(|l| l.sent_ns == at);
    let (sent, fired) =
        sent.find_map(|line| Some((line, group(run, line)?.0)).filter(|g| g.1.silenced))?;
    let script = run.lines::<Script>(0..=fired.time).rfind(|line| line.event == fired.event);
    let created = run.lines::<Spreads>(0..=script.map_or(fired.time, |l| l.time)).next_back()?;
    let (decided, since) = (decision(run, sent)?, created.time);
    steps.push(created.step("Creates the silence"));
    steps.push(
        fired.timeline_step(format!("Event `{}`: the silenced alert group fires", fired.id())),
    );
    steps.push(
        decided
            .step(format!("Notifies, because it lacked the silence at {}", time(flush(decided)))),
    );
    let mut arrivals = run.at::<Learned>(peer, flush(decided)..=run.end);
    let arrival = arrivals.find(|line| line.number == created.number);
    steps.extend(arrival.map(|line| store::arrival_step(line.any(), "the silence", since)));
    let ends = [created.slot, peer];
    if let Some(blame) =
        restart(run, peer, since..=decided.time, "notified before it had the silence")
    {
        let born = run.born(peer, decided.time)?;
        return Some(store::block(run, ends, born..=decided.time).unwrap_or(blame));
    }
    let due = since + store::due(run.plan);
    if flush(decided) <= due {
        return Some(spread::pace(run.config(peer, since)));
    }
    obstacle(
        run,
        &store::journey(run, "the silence", ends, since..=due)?,
        silence_bytes(run, created),
    )
}

/// Explains why no peer sent a notification in time. Each peer's reason counts once.
fn lost(run: &Recording<'_>, problem: &Problem, steps: &mut Vec<Step>) -> Option<Blame> {
    let (since, until) = (problem.from_ns, problem.until_ns.unwrap_or(run.end));
    let key = |line: &Alerts| (line.number, line.what == AlertStep::Fire);
    let all = |what| alerts(run, what, 0..=since);
    let expected = all(AlertStep::Fire).chain(all(AlertStep::Resolved));
    let mut expected = expected.filter(|l| l.since_ns == since && l.event == problem.occurrence);
    let first_sent = |expected: &Alerts| {
        run.lines::<Notified>(since..=run.end).find(|l| (l.number, l.firing) == key(expected))
    };
    let expected = expected.find(|l| first_sent(l).map(|sent| sent.sent_ns) == problem.until_ns)?;
    let (number, is_firing) = key(&expected);
    let state =
        if is_firing { "fires".to_owned() } else { format!("fires, until {}", time(since)) };
    steps.push(
        expected.timeline_step(format!("Event `{}`: the alert group {state}", expected.id())),
    );
    steps.extend(first_sent(&expected).map(|line| {
        line.step(format!("Delivers the notification after {}", time(line.time - since)))
    }));
    let period = since..=until.min(since + expected.patience_ns.unwrap_or(0));
    let mut found = Vec::new();
    for (index, slot) in run.plan.cluster.all_slots().enumerate() {
        let mut decisions = run.at::<Notifying>(slot, since..=until);
        let decided = decisions.find(|line| (line.number, line.firing) == (number, is_firing));
        let mut given_up = run.at::<GivenUp>(slot, since..=until);
        let given_up = given_up.find(|line| line.number == number);
        let stopped = run.at::<Stopped>(slot, period.clone()).next();
        let stopped = stopped.filter(|line| given_up.is_none_or(|other| line.time < other.time));
        let lacked = if is_firing {
            "had lost the alerts"
        } else {
            "never learned that the alerts had resolved"
        };
        let blame = match (run.node_fault(slot, period.clone()), stopped, decided) {
            (Some(fault), ..) => Some(fault),
            (None, Some(line), _) => {
                restart(run, slot, line.time..=until, lacked).or_else(|| Some(run.stop(line)))
            }
            (None, None, Some(line)) => receiver(run, line, true).and_then(|mut blame| {
                // A slow receiver loses a notification only if the peer runs out of time.
                if blame.cause == SLOW_RECEIVER {
                    let (event, peer) = (blame.event.as_ref()?, given_up?.node());
                    blame.sentence =
                        format!("`{event}` slowed down the receiver until {peer} gave up");
                }
                Some(blame)
            }),
            (None, None, None) => restart(run, slot, expected.time..=*period.end(), lacked),
        };
        if index < 3 {
            steps.extend(decided.map(decision_step));
            steps.extend(given_up.map(|line| line.step("Gives up at the end of the flush")));
        }
        found.extend(blame.map(|blame| (decided.is_none(), blame)));
    }
    // A peer that failed to deliver says more than one that did not try.
    let (_, blame) = found.into_iter().min_by_key(|(is_passive, _)| *is_passive)?;
    let ended = run
        .lines::<Script>(since..=until)
        .find(|l| l.what == ScriptStep::Ends && Some(l.id()) == blame.event.as_deref());
    steps.extend(ended.map(script_step));
    Some(blame)
}
