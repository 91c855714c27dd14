//! Explains wrong member states: false positives, partitions that do not heal, and undetected crashes.

use wavetank_applications::app;
use wavetank_protocol::{
    Nanos,
    message::{MessageKind, Primary},
    serf::event::MemberEvent,
    swim::Via,
    time::MINUTE,
};
use wavetank_reports::report::Run;
use wavetank_sim_core::{
    expectation::Deadline,
    metrics::{self, Topic},
    plan::{Action, Plan, SerfAction, Start},
};

use super::{
    Kind, Problem, Step, causes,
    evidence::{self, Blame, script_step, source, time},
    recording::{Datagram, Fate, Gossip, Recording},
    seen::Seen,
    spread::{self, Journey},
};
use crate::trace::{
    Expired, Leaves, Member, MemberStatus, Probing, Reconnecting, Refuted, Script, SendRefused,
    Started, State, Stopped, Suspected, Word,
};

causes! {
    SHORT_SUSPICION "short suspicion timeout" "A suspicion expired before gossip could carry the refutation." ["suspicion_mult*2", "gossip_interval/2"]
    OLD_LEAVE "old leave message" "A `force-leave`, or the leave of an earlier process, applied to a running node." []
    LEAVE_RACE "overtaken leave intent" "memberlist's leave message reached a node before Serf's leave intent." ["retransmit_mult*2"]
    DRIFT "clock drift" "A node's timers ran too fast." []
    NO_RECONNECT "no reconnect" "memberlist has no reconnect loop, so two sides that have declared each other dead stay apart." ["rejoin_all_interval=30s", "cluster.preset=serf-{profile}", "suspicion_mult*4"]
    REAPED "reconnect timeout" "Serf gave up on the failed members before the partition ended." ["reconnect_timeout=24h"]
    RECONNECT_INTERVAL "reconnect interval" "The sides waited for the next attempt to reconnect." ["reconnect_interval/5", "rejoin_all_interval/3", "push_pull_interval/3"]
    SUSPICION "suspicion timeout" "A stopped node stays alive or suspect until probes and the suspicion timeout have run." ["suspicion_mult/2", "probe_interval/2 probe_timeout/2"]
    FOREIGN "foreign cluster" "Two clusters without different labels or keys came into contact." ["{labels}"]
    CORRECT "none" "The node's view is correct." []
}

/// The maximum number of failed probes that count as evidence.
const PROBES: usize = 10;

/// Lengthens the suspicion timeout in products that have no `suspicion_mult`.
const SLOWER_PROBES: &str = "probe_interval*2 probe_timeout*2";

const FALSE_POSITIVE: Kind = Kind {
    metric: &metrics::FALSE_POSITIVES,
    name: "false positive",
    thresholds: &[Topic::FalsePositives, Topic::Convergence, Topic::Flapping],
    remedies: &["suspicion_mult*2", "suspicion_mult*4", "indirect_checks*2", SLOWER_PROBES],
    find: Kind::incidents,
    routine: |_| None,
    explain: declared_dead,
};

const SPLIT: Kind = Kind {
    metric: &metrics::HEAL,
    name: "unhealed partition",
    thresholds: &[Topic::Recovery, Topic::Convergence],
    remedies: &[],
    find: |kind, run| splits(kind, run, true),
    routine: |_| None,
    explain: split,
};

/// The question why a node has its view of another.
pub(super) const VIEW: Kind = Kind { name: "member state", explain: view, ..FALSE_POSITIVE };

pub(super) const KINDS: &[Kind] = &[
    Kind {
        metric: &metrics::FOREIGN_MEMBERS,
        name: "foreign member",
        thresholds: &[Topic::MergedClusters],
        remedies: &[],
        explain: foreign,
        ..FALSE_POSITIVE
    },
    SPLIT,
    Kind {
        metric: &metrics::NAME_CONFLICTS,
        name: "name conflict",
        thresholds: &[Topic::NameConflicts, Topic::Convergence],
        remedies: &[],
        explain: |run, problem, _| run.identity_fault(&problem.subject, problem.from_ns..=run.end),
        ..FALSE_POSITIVE
    },
    FALSE_POSITIVE,
    Kind {
        metric: &metrics::PARTITION_DEATHS,
        name: "partition death",
        thresholds: &[Topic::PartitionDeaths],
        remedies: &["suspicion_mult*2", "suspicion_mult*4", "reconnect_interval/5", SLOWER_PROBES],
        ..FALSE_POSITIVE
    },
    Kind {
        metric: &metrics::POST_PARTITION_FALSE_POSITIVES,
        name: "post-partition false positive",
        thresholds: &[Topic::PostPartition],
        ..FALSE_POSITIVE
    },
    Kind {
        metric: &metrics::LEFT_AS_FAILED,
        name: "failed leave",
        thresholds: &[Topic::MissedLeaves],
        remedies: &["leave_propagate_delay*3", "retransmit_mult*2"],
        explain: failed_leave,
        ..FALSE_POSITIVE
    },
    Kind {
        metric: &metrics::UDP_CHECK,
        name: "UDP outage",
        thresholds: &[Topic::Udp],
        remedies: &[],
        explain: super::checks::udp_outage,
        ..FALSE_POSITIVE
    },
    Kind {
        name: "slow partition recovery",
        find: |kind, run| splits(kind, run, false),
        routine: |_| Some(Nanos::MAX),
        ..SPLIT
    },
    Kind {
        metric: &metrics::DETECTION_ALL,
        name: "slow failure detection",
        thresholds: &[Topic::Detection],
        remedies: &[],
        find: Kind::delays,
        routine: |plan| Some(due(plan)),
        explain: detection,
    },
];

/// Returns the time by which every node should have detected a failure.
pub(super) fn due(plan: &Plan) -> Nanos {
    let due = |config| Deadline::detection(config, plan.cluster.slots()).due;
    plan.cluster.configs.iter().map(due).max().unwrap_or(0)
}

/// Lists the partitions that never healed, or those that did. Each gets the pair of nodes that stayed
/// apart the longest.
fn splits(kind: &Kind, run: &Run, never: bool) -> Vec<Problem> {
    let deaths = [
        metrics::PARTITION_DEATHS.name,
        metrics::POST_PARTITION_FALSE_POSITIVES.name,
        metrics::FALSE_POSITIVES.name,
    ];
    let mut heals = kind.periods(run);
    heals.retain(|heal| heal.until_ns.is_none() == never);
    heals.retain_mut(|heal| {
        let open = run.troubles.iter().filter(|death| {
            deaths.contains(&death.metric.as_str())
                && death.from <= heal.until_ns.unwrap_or(Nanos::MAX)
                && death.until.is_none_or(|until| until >= heal.from_ns)
        });
        let Some(death) = open.min_by_key(|death| (death.until.map(std::cmp::Reverse), death.from))
        else {
            return false;
        };
        (heal.subject, heal.observers) = (death.subject.clone(), death.observers.clone());
        true
    });
    heals
}

pub(super) fn is_dead(line: &Seen<'_, State>) -> bool {
    matches!(line.new, MemberStatus::Dead | MemberStatus::Left)
}

/// Returns whether a state change goes back to a claim by this node.
fn is_claimed_by(state: Seen<'_, State>, node: &str) -> bool {
    let by = if state.via == Some(Via::Own) { Some(state.node()) } else { state.by.as_deref() };
    by == Some(node)
}

/// Returns why the probe failed that made a node suspect a member.
fn failed_probe(run: &Recording<'_>, suspicion: Seen<'_, Suspected>) -> Option<Blame> {
    let (name, prober) = (&*suspicion.about, suspicion.slot);
    let (start, end) = (suspicion.time.saturating_sub(suspicion.after_ns), suspicion.time);
    let begun = run.at::<Probing>(prober, 0..=end).rfind(|line| line.about == name);
    let start = begun.map_or(start, |line| line.time);
    let seq = begun.map(|line| line.seq);
    let ping = run.packets(start..=end).find(|packet| {
        packet.from == prober
            && matches!(packet.primary, Primary::Ping { seq: own, .. } if Some(own) == seq)
    });
    let target = ping.map(|ping| ping.to).or_else(|| run.slot(name))?;
    let ack = run.packets(start..=run.end).take_while(|p| p.time <= end + 10 * (end - start)).find(
        |packet| {
            (packet.from, packet.to) == (target, prober)
                && matches!(packet.primary, Primary::Ack { seq: own, .. } if Some(own) == seq)
        },
    );
    let packets =
        [(ping, "a ping"), (ack, "the ack")].into_iter().filter_map(|(p, what)| Some((p?, what)));
    let on_path =
        |limit| packets.clone().find_map(|(packet, what)| run.packet_fault(packet, limit, what));
    let clock = || {
        let script = run.script_on(prober, end, |action| {
            matches!(action, Action::Clock { drift: Some(_), .. })
        })?;
        let sentence =
            format!("`{}` changed the speed of the timers on {}", script.id(), suspicion.node());
        Some(Blame::new(DRIFT, sentence).by(Some(script)))
    };
    let refused = || {
        let line = [target, prober]
            .into_iter()
            .find_map(|slot| run.at::<SendRefused>(slot, start..=end).next())?;
        let script = run.script_on(line.slot, end, |action| matches!(action, Action::Block { .. }));
        let sentence = format!(
            "{} made the host of {} refuse to send",
            source(script, "A packet's size"),
            line.node()
        );
        Some(
            Blame::new(evidence::CLOSED_UDP, sentence)
                .by(script)
                .with(line.step("Cannot send a packet")),
        )
    };
    let mut blame = (run
        .identity_fault(name, start..=end)
        .filter(|blame| blame.cause == evidence::REUSED_ADDRESS))
    .or_else(|| run.node_fault(target, start..=end))
    .or_else(|| run.node_fault(prober, start..=end))
    .or_else(|| on_path(Nanos::MAX))
    .or_else(|| on_path((end - start) / 4))
    .or_else(refused)
    .or_else(clock)?;
    let is_unanswered = ack.is_none_or(|ack| ack.time > end);
    blame.steps.extend(packets.map(|(packet, what)| {
        let mut step = run.packet_step(packet, what);
        if is_unanswered && packet.from == prober && matches!(packet.fate, Fate::Arrived(_)) {
            step.text += ", but is not answered in time";
        }
        step
    }));
    let is_request = |p: &&Datagram| {
        p.from == prober
            && matches!(p.primary, Primary::IndirectPing { seq: own, .. } if Some(own) == seq)
    };
    let relays: Vec<_> = run.packets(start..=end).filter(is_request).map(|p| p.to).collect();
    let indirect =
        run.packets(start..=end).filter(|p| !matches!(p.fate, Fate::Arrived(_))).find_map(|p| {
            let content = match p.primary {
                Primary::IndirectPing { .. } if is_request(&p) => "a request for an indirect probe",
                Primary::Ping { .. } if p.to == target && relays.contains(&p.from) => {
                    "an indirect ping"
                }
                Primary::Ack { .. } if p.from == target && relays.contains(&p.to) => {
                    "an indirect ack"
                }
                Primary::Ack { seq: own, .. }
                    if p.to == prober && Some(own) == seq && p.from != target =>
                {
                    "a relayed ack"
                }
                _ => return None,
            };
            Some(run.packet_step(p, content))
        });
    blame.steps.extend(indirect);
    Some(blame)
}

/// Adds the first failed probes of a member at an incarnation to the chain, and returns their cause.
fn failed_probes(
    run: &Recording<'_>,
    state: Seen<'_, State>,
    steps: &mut Vec<Step>,
) -> Option<Blame> {
    let name = &*state.about;
    // The incarnation may have had an earlier suspicion, which ended with the member dead.
    let began = run.about::<State>(name, 0..=state.time).rfind(|line| {
        (line.new, line.incarnation) == (MemberStatus::Suspect, state.incarnation)
            && is_claimed_by(state, line.node())
    });
    let failed = |since| {
        let all = run.about::<Suspected>(name, since..=state.time);
        all.filter(|line| Some(line.incarnation) == state.incarnation)
    };
    let since = began.map_or(0, |line| line.time.saturating_sub(spread::due(run.plan)));
    let failed = failed(if failed(since).next().is_some() { since } else { 0 });
    let mut cause = None;
    for (index, line) in failed.take(PROBES).enumerate() {
        match index {
            0 => {
                steps
                    .push(line.step(format!("Suspects {name}: direct and indirect probes failed")));
            }
            1 | 2 => steps.push(line.step("Confirms the suspicion after its own failed probe")),
            _ => {}
        }
        cause = cause.or_else(|| failed_probe(run, line));
    }
    cause
}

/// Returns the expired suspicion behind a `state` line that says `dead`.
pub(super) fn expiry<'a>(
    run: &'a Recording<'_>,
    dead: Seen<'a, State>,
    steps: &mut Vec<Step>,
) -> Option<Seen<'a, Expired>> {
    let name = &*dead.fields.about;
    let all = || run.about::<Expired>(name, 0..=dead.time);
    let expired = all().rfind(|l| is_claimed_by(dead, l.node())).or_else(|| all().next_back())?;
    let (confirmations, expected) = (expired.confirmations, expired.expected);
    steps.push(expired.step(format!(
        "Declares {name} dead after {} ({confirmations} of {expected} confirmations)",
        time(expired.time.saturating_sub(expired.since_ns)),
    )));
    if dead.slot != expired.slot {
        let by = dead.by.as_ref()?;
        steps.push(dead.step(format!("Marks {name} dead after a dead message from {by}")));
    }
    Some(expired)
}

fn declared_dead(run: &Recording<'_>, problem: &Problem, steps: &mut Vec<Step>) -> Option<Blame> {
    let dead = run.about::<State>(&problem.subject, problem.from_ns..=run.end).find(is_dead)?;
    false_positive(run, dead, steps)
}

/// Explains a `state` line that says that a running member is dead. Failed probes are normal, so the
/// cause is what stopped the refutation, unless that was only chance.
pub(super) fn false_positive(
    run: &Recording<'_>,
    dead: Seen<'_, State>,
    steps: &mut Vec<Step>,
) -> Option<Blame> {
    let (name, incarnation) = (&*dead.about, dead.incarnation?);
    let (slot, subject) = (run.slot(name)?, run.subject(name)?);
    if dead.new == MemberStatus::Left {
        steps.push(dead.step(format!("Marks {name} as left")));
        let script = run.script_on(slot, dead.time, |action| {
            matches!(
                action,
                Action::Leave { .. }
                    | Action::RollingRestart { .. }
                    | Action::Serf { what: SerfAction::ForceLeave { .. }, .. }
            )
        });
        let sentence = format!(
            "The leave from {} reached {} while {name} was running",
            source(script, "an earlier process"),
            dead.node()
        );
        return Some(
            run.identity_fault(name, dead.time.saturating_sub(MINUTE)..=dead.time)
                .unwrap_or_else(|| Blame::new(OLD_LEAVE, sentence).by(script)),
        );
    }
    let probes = failed_probes(run, dead, steps);
    let expired = expiry(run, dead, steps)?;
    let (declarer, end) = (expired.slot, expired.time);
    let suspected = (expired.slot, MemberStatus::Suspect, Some(incarnation));
    let mut states = run.about::<State>(name, 0..=end);
    let since = states.rfind(|line| (line.slot, line.new, line.incarnation) == suspected)?.time;
    let mut refutations = run.lines::<Refuted>(0..=run.end);
    let refuted = refutations.find(|line| line.node() == name && line.incarnation > incarnation);
    steps.extend(refuted.map(|line| {
        let late = if line.time > end { ", too late" } else { "" };
        line.step(format!("Refutes with incarnation {}{late}", line.incarnation))
    }));
    if let Some(blame) = run.identity_fault(name, since..=end) {
        return Some(blame);
    }

    // The suspicion travels to the member, and the refutation travels back. The longer leg counts.
    let turn = refuted.map_or(end, |line| line.time.clamp(since, end));
    let is_suspicion =
        |gossip: &Gossip| *gossip == Gossip::Member(MessageKind::Suspect, subject, incarnation);
    let is_refutation = |gossip: &Gossip| matches!(*gossip, Gossip::Member(MessageKind::Alive, about, newer) if about == subject && newer > incarnation);
    let config = run.config(declarer, since);
    let mult = (config.retransmit_mult, "retransmit_mult");
    let journey = if turn - since > end - turn {
        Journey {
            noun: "the suspicion",
            origin: declarer,
            receiver: slot,
            period: since..=turn,
            is_copy: Some(&is_suspicion),
            mult,
        }
    } else {
        let sent = refuted.map_or(turn, |line| line.time);
        Journey {
            noun: "the refutation",
            origin: slot,
            receiver: declarer,
            period: sent..=end,
            is_copy: Some(&is_refutation),
            mult,
        }
    };
    let is_chance = |blame: &Blame| {
        blame.event.is_none()
            && [evidence::LOSS, evidence::UNCLEAR, spread::RETRANSMIT_LIMIT].contains(&blame.cause)
    };
    let is_isolated = |blame: &Blame| {
        [evidence::PARTITION, evidence::FROZEN, evidence::STOPPED].contains(&blame.cause)
    };
    let is_short =
        2 * u64::from(run.plan.cluster.slots().ilog2()) * config.gossip_interval > end - since;
    let (mut cause, other) = match (journey.obstacle(run, true), probes) {
        (Some(leg), Some(probes))
            if is_isolated(&probes) || is_chance(&leg) && !is_chance(&probes) =>
        {
            (probes, None)
        }
        (None, Some(probes)) if !is_short || !is_chance(&probes) => (probes, None),
        (Some(leg), probes) => (leg, probes),
        (None, probes) => {
            let (mult, length) = (config.suspicion_mult, time(end - since));
            let sentence =
                format!("With `suspicion_mult: {mult}`, {name} had only {length} to refute");
            (is_short.then(|| Blame::new(SHORT_SUSPICION, sentence))?, probes)
        }
    };
    cause.steps.dedup_by(|a, b| a.trace == b.trace);
    cause.steps.truncate(5);
    steps.extend(other.into_iter().flat_map(|blame| blame.steps));
    Some(cause)
}

/// Explains why a node kept a member dead after a partition.
fn split(run: &Recording<'_>, problem: &Problem, steps: &mut Vec<Step>) -> Option<Blame> {
    let (name, healed) = (problem.subject.as_str(), problem.from_ns);
    let until = problem.until_ns.unwrap_or(run.end);
    let observers = problem.observers.iter().take(3).filter_map(|name| run.slot(name));
    let states = |slot| run.about::<State>(name, 0..=until).filter(move |line| line.slot == slot);
    let returned =
        |slot: &_| states(*slot).next_back().filter(|line| line.new == MemberStatus::Alive);
    let observer =
        observers.max_by_key(|slot| returned(slot).map_or(Nanos::MAX, |line| line.time))?;
    let dead = states(observer).rfind(is_dead)?;
    let start = run.script(problem.occurrence.split('#').next()?, healed);
    steps.extend(start.map(script_step));
    steps.push(dead.step(format!("Marks {name} dead")));
    steps.extend(run.lines::<Script>(healed..=healed).map(script_step).take(1));
    steps.extend(returned(&observer).map(|line| line.step(format!("Marks {name} alive again"))));
    let (slot, config) = (run.slot(name)?, run.config(observer, healed));
    let last = until.saturating_sub(1).max(healed);
    let obstacle =
        run.identity_fault(name, healed..=until).or_else(|| run.node_fault(slot, healed..=until));
    if let Some(blame) = obstacle.or_else(|| run.stream_fault(observer, slot, last)) {
        return Some(blame);
    }
    let partition = source(start, "the partition");
    if let Some(serf) = &config.serf {
        let mut reaps = run.about::<Member>(name, dead.time..=until);
        let reaped = reaps.find(|l| l.what == MemberEvent::Reap && l.slot == observer);
        let Some(reaped) = reaped else {
            let attempts = run.at::<Reconnecting>(observer, healed..=until).take(1);
            steps.extend(
                attempts.map(|line| line.step(format!("Tries to reconnect to {}", line.about))),
            );
            let sentence = format!(
                "Serf tries at most one failed member per `reconnect_interval` of {}",
                time(serf.reconnect_interval)
            );
            return Some(Blame::new(RECONNECT_INTERVAL, sentence));
        };
        let sentence = format!(
            "Serf lost {name} during {partition}, and forgot it after the `reconnect_timeout` of {}",
            time(serf.reconnect_timeout)
        );
        return Some(Blame::new(REAPED, sentence).with(reaped.step(format!("Reaps {name}"))));
    }
    let removed = states(observer).rfind(|line| line.new == MemberStatus::Unknown);
    steps.extend(removed.map(|line| line.step(format!("Removes the record of {name}"))));
    let rejoins = config.app.filter(|app| match app.kind {
        app::Kind::UserProgram => false,
        app::Kind::Ring => app.rejoin_all_interval > 0,
        app::Kind::Alertmanager | app::Kind::NetworkDb => true,
    });
    Some(match (problem.until_ns, rejoins) {
        (None, None) => Blame::new(
            NO_RECONNECT,
            format!(
                "Both sides declared each other dead during {partition}, and memberlist never probes or syncs with dead members"
            ),
        ),
        (_, Some(_)) => Blame::new(
            RECONNECT_INTERVAL,
            "The sides waited for the application's next periodic rejoin",
        ),
        (Some(_), None) => Blame::new(
            RECONNECT_INTERVAL,
            format!(
                "Dead records are corrected only by gossip to the dead, or by a sync per `push_pull_interval` of {}",
                time(config.push_pull_interval)
            ),
        ),
    })
}

/// Explains why a node did not yet know that a member had stopped.
pub(super) fn detection(
    run: &Recording<'_>,
    problem: &Problem,
    steps: &mut Vec<Step>,
) -> Option<Blame> {
    let (name, until) = (problem.subject.as_str(), problem.until_ns.unwrap_or(run.end));
    let stopped = run.lines::<Stopped>(0..=problem.from_ns).rfind(|line| line.node() == name)?;
    steps.extend(run.stop(stopped).steps);
    let deaths = || run.about::<State>(name, stopped.time..=until).filter(is_dead);
    let observer = problem.observers.first().and_then(|name| run.slot(name));
    let observer = observer.or_else(|| Some(deaths().next_back()?.slot))?;
    let config = run.config(observer, until);
    let (mult, interval) = (config.suspicion_mult, time(config.probe_interval));
    let sentence = format!(
        "Nodes probe once per `probe_interval` of {interval}, and then wait for the suspicion timeout (`suspicion_mult: {mult}`)"
    );
    let suspicion = Blame::new(SUSPICION, sentence);
    let suspect =
        run.about::<State>(name, stopped.time..=until).find(|l| l.new == MemberStatus::Suspect);
    if let Some(state) = deaths().next().or(suspect) {
        failed_probes(run, state, steps);
    }
    let Some(first) = deaths().next() else { return Some(suspicion) };
    let origin = expiry(run, first, steps)?.slot;
    let learned = deaths().find(|line| line.slot == observer);
    steps.extend(learned.map(|line| line.step(format!("Marks {name} dead"))));
    let end = learned.map_or(until, |line| line.time);
    if end - first.time <= first.time - stopped.time {
        return Some(run.node_fault(observer, stopped.time..=end).unwrap_or(suspicion));
    }
    let subject = run.subject(name)?;
    let is_copy = |gossip: &Gossip| matches!(*gossip, Gossip::Member(MessageKind::Dead, about, _) if about == subject);
    let mult = (config.retransmit_mult, "retransmit_mult");
    let journey = Journey {
        noun: "the dead message",
        origin,
        receiver: observer,
        period: first.time..=end,
        is_copy: Some(&is_copy),
        mult,
    };
    Some(journey.obstacle(run, true).unwrap_or_else(|| journey.retransmit_limit(run)))
}

/// Explains why a node recorded a graceful leave as a failure.
fn failed_leave(run: &Recording<'_>, problem: &Problem, steps: &mut Vec<Step>) -> Option<Blame> {
    let (name, receiver) = (problem.subject.as_str(), run.slot(problem.observers.first()?)?);
    let leaves = run.lines::<Leaves>(0..=problem.from_ns).rfind(|line| line.node() == name)?;
    let (origin, config) = (leaves.slot, run.config(leaves.slot, leaves.time));
    let stopped = run.at::<Stopped>(origin, leaves.time..=run.end).next();
    steps.push(leaves.step("Begins to leave"));
    steps.extend(stopped.map(|line| line.step("Stops")));
    let dead =
        run.about::<State>(name, leaves.time..=run.end).find(|l| is_dead(l) && l.slot == receiver);
    steps.extend(dead.map(|line| line.step(format!("Marks {name} as failed"))));
    let period = leaves.time
        ..=stopped.map_or(problem.from_ns, |line| line.time.saturating_sub(1)).max(leaves.time);
    let mult = (config.retransmit_mult, "retransmit_mult");
    let journey = Journey { noun: "the leave", origin, receiver, period, is_copy: None, mult };
    if let Some(line) = dead.filter(|line| line.new == MemberStatus::Left) {
        let sentence = format!(
            "{name} left memberlist after it had used up the transmissions that `retransmit_mult: {}` allows, before its leave intent had reached {}",
            config.retransmit_mult,
            line.node()
        );
        return Some(
            journey.obstacle(run, false).unwrap_or_else(|| Blame::new(LEAVE_RACE, sentence)),
        );
    }
    Some(journey.obstacle(run, true).unwrap_or_else(|| journey.retransmit_limit(run)))
}

/// Explains why a node of another cluster is in a member list.
fn foreign(run: &Recording<'_>, problem: &Problem, steps: &mut Vec<Step>) -> Option<Blame> {
    let name = problem.subject.as_str();
    let added = run.about::<State>(name, problem.from_ns..=run.end).next()?;
    steps.push(added.step(format!("Adds {name} to its member list")));
    let action = |line: &Seen<'_, Script>| run.entry(line.id()).map(|entry| &entry.action);
    let reuses = |line: &_| matches!(action(line), Some(Action::Join { address_of: Some(_), .. }));
    let joins = |line: &Seen<'_, Script>| {
        action(line).is_some_and(Action::starts_processes)
            && (line.acts_on(name) || line.acts_on(added.node()))
    };
    let scripts = || run.lines::<Script>(0..=added.time);
    let (script, deed) = match scripts().rfind(reuses) {
        Some(line) => (Some(line), "reused an address of the other cluster"),
        None => (scripts().rfind(joins), "connected the clusters"),
    };
    let sentence = format!("{} {deed}, and no `label` keeps them apart", source(script, "A join"));
    Some(Blame::new(FOREIGN, sentence).by(script))
}

/// Explains a node's view of a member at a time.
fn view(run: &Recording<'_>, problem: &Problem, steps: &mut Vec<Step>) -> Option<Blame> {
    let (name, node, at) = (problem.subject.as_str(), problem.observers.first()?, problem.from_ns);
    let (slot, observer) = (run.slot(name)?, run.slot(node)?);
    if let Some(stopped) = run.stopped(observer, at) {
        return Some(run.stop(stopped));
    }
    let born = run.born(observer, at);
    let states = || run.about::<State>(name, born.unwrap_or(0)..=at).filter(|l| l.slot == observer);
    let started = run.lines::<Started>(0..=at).rfind(|line| line.node() == name);
    let is_converged = matches!(run.plan.cluster.start, Start::Converged { .. })
        && born == Some(0)
        && run.born(slot, 0).is_some();
    let latest = states().next_back();
    let initial = if is_converged { MemberStatus::Alive } else { MemberStatus::Unknown };
    let state = latest.map_or(initial, |line| line.new);
    let (dead, word) = (states().rfind(is_dead), state.word());
    let changed = latest.map(|line| line.step(format!("Marks {name} {word}")));
    let mut blame = match (run.stopped(slot, at), state, dead) {
        (Some(_), MemberStatus::Alive | MemberStatus::Suspect, _) => {
            detection(run, problem, steps).unwrap_or_else(Blame::unknown)
        }
        (Some(stopped), ..) => {
            detection(run, problem, steps);
            run.stop(stopped)
        }
        (None, MemberStatus::Alive, _) => Blame::new(CORRECT, format!("{name} is running")),
        (None, MemberStatus::Suspect, _) => failed_probes(run, latest?, steps)?,
        (None, _, Some(dead)) if started.is_some_and(|line| line.time <= dead.time) => {
            false_positive(run, dead, steps)?
        }
        (None, ..) if started.is_none() => Blame::new(CORRECT, format!("{name} has not started")),
        (None, ..) => {
            let script = run.script_on(slot, at, Action::starts_processes);
            let occurrence = script.map(|line| line.event.clone()).unwrap_or_default();
            let from_ns = started?.time.max(born.unwrap_or(0));
            spread::explain(run, &Problem { occurrence, from_ns, ..problem.clone() }, steps)
                .unwrap_or_else(Blame::unknown)
        }
    };
    steps.extend(changed);
    blame.sentence = format!("{node} lists {name} as {word}. {}", blame.sentence);
    Some(blame)
}
