//! Explains why a gossiped message reached a node late or never.
//!
//! A node gets about *R* copies of each message, where *R* is the retransmit limit, so it misses the
//! message with probability e^-*R*. Each cause is weighted by the number of copies that it took away:
//! those that were lost, those that a backlog held up, and those that a low `retransmit_mult` saved.

use std::ops::RangeInclusive;

use wavetank_applications::{
    Config,
    app::{self, ReceivedVia},
};
use wavetank_protocol::{Nanos, formulas::retransmit_limit, message::MessageKind, swim::Via};
use wavetank_sim_core::{
    Slot,
    expectation::Deadline,
    metrics::{self, Metric, Topic},
    plan::{Action, Plan},
};

use super::{
    Kind, Problem, Step, causes,
    evidence::{Blame, UNCLEAR, script_step, source, time},
    gossip, joins,
    recording::{Datagram, Fate, Gossip, Recording},
};
use crate::trace::{
    BroadcastsPruned, HandoffDropped, Joined, Learned, LineType, MemberStatus, MessageDropped,
    Query, Queue, QueuePruned, Script, ScriptStep, SerfVia, Spreads, Started, State, UserEvent,
};

causes! {
    FULL_QUEUE "full queue" "A node dropped messages because a queue had reached its limit." ["handoff_queue_depth*8", "max_queue_depth*8", "handling_queue*8", "max_broadcasts*8"]
    BACKLOG "gossip queue backlog" "More broadcasts were queued than fit into a round of gossip." ["gossip_interval/2", "gossip_nodes*2"]
    RETRANSMIT_LIMIT "retransmit limit" "All nodes stopped repeating the message before one of them picked the last node." ["retransmit_mult*3", "broadcast_mult*3"]
    NOT_RELAYED "no relaying" "Only the sender gossips the application's messages." ["pass_on=true"]
    PACE "gossip interval" "The message spread as fast as the settings allow." ["gossip_interval/2", "gossip_nodes*2"]
}

pub(super) const fn missed(
    metric: &'static Metric,
    name: &'static str,
    thresholds: &'static [Topic],
) -> Kind {
    let remedies = &["retransmit_mult*2", "broadcast_mult*2", "push_pull_interval/3"];
    Kind { metric, name, thresholds, remedies, find: Kind::incidents, routine: |_| None, explain }
}

pub(super) const fn slow(
    metric: &'static Metric,
    name: &'static str,
    thresholds: &'static [Topic],
) -> Kind {
    Kind { find: Kind::delays, routine: |plan| Some(due(plan)), ..missed(metric, name, thresholds) }
}

/// Returns the retransmit multiplier of an application's queue, and the name of its setting.
pub(super) const fn app_mult(app: app::Config, config: &Config) -> (u32, &'static str) {
    let setting = match app.kind {
        app::Kind::UserProgram => "broadcast_mult",
        app::Kind::Alertmanager => "gossip_nodes",
        app::Kind::Ring | app::Kind::NetworkDb => "retransmit_mult",
    };
    (app.retransmit_mult(&config.memberlist), setting)
}

/// Returns the time after which gossip is overdue.
pub(super) fn due(plan: &Plan) -> Nanos {
    let due = |config: &Config| {
        Deadline::gossip(config, config.retransmit_mult, plan.cluster.slots()).due
    };
    plan.cluster.configs.iter().map(due).max().unwrap_or(0)
}

pub(super) const KINDS: &[Kind] = &[
    missed(&metrics::MISSED, "missed update", &[Topic::MissedUpdates, Topic::Dissemination]),
    missed(&metrics::EVENT_MISSED, "missed event", &[Topic::EventDelivery, Topic::MissedEvents]),
    missed(
        &metrics::QUERY_MISSED,
        "missed query",
        &[Topic::QueryDelivery, Topic::QueryReplies, Topic::MissedQueries],
    ),
    missed(
        &metrics::BROADCAST_MISSED,
        "missed broadcast",
        &[Topic::Broadcasts, Topic::MissedBroadcasts],
    ),
    slow(&metrics::DISSEMINATION_T100, "slow update", &[Topic::Dissemination]),
    slow(&metrics::EVENT_T100, "slow event", &[Topic::EventDelivery, Topic::MissedEvents]),
    slow(
        &metrics::QUERY_T100,
        "slow query",
        &[Topic::QueryDelivery, Topic::QueryReplies, Topic::MissedQueries],
    ),
    slow(&metrics::BROADCAST_T100, "slow broadcast", &[Topic::Broadcasts, Topic::MissedBroadcasts]),
];

/// A message on its way to one node.
pub(super) struct Journey<'a> {
    /// What the message is, as in `the refutation`.
    pub noun: &'a str,
    pub origin: Slot,
    pub receiver: Slot,
    /// The time in which it should have arrived.
    pub period: RangeInclusive<Nanos>,
    /// Recognizes the message in a packet, if it can be recognized.
    pub is_copy: Option<&'a dyn Fn(&Gossip) -> bool>,
    /// The retransmit multiplier of its queue, and the name of that setting.
    pub mult: (u32, &'static str),
}

impl Journey<'_> {
    fn carries(&self, packet: &Datagram) -> bool {
        self.is_copy.is_some_and(|is_copy| packet.gossip.iter().any(is_copy))
    }

    /// Blames the limit on retransmissions.
    pub fn retransmit_limit(&self, run: &Recording<'_>) -> Blame {
        let ((mult, setting), receiver) = (self.mult, run.name(self.receiver, *self.period.end()));
        let limit = retransmit_limit(mult, run.plan.cluster.slots());
        let (noun, times) = (self.noun, if limit == 1 { "time" } else { "times" });
        Blame::new(
            RETRANSMIT_LIMIT,
            format!(
                "With `{setting}: {mult}`, each node sent {noun} only {limit} {times}, and no copy reached {receiver} in time"
            ),
        )
    }

    /// Returns what kept the message from the receiver, or `None` if nothing did. A retransmit limit
    /// below memberlist's default counts only if the message `is_overdue`.
    pub fn obstacle(&self, run: &Recording<'_>, is_overdue: bool) -> Option<Blame> {
        let Self { noun, origin, receiver, ref period, .. } = *self;
        let (since, nodes) = (*period.start(), run.plan.cluster.slots());
        let limit = run.config(origin, since).probe_timeout / 2;
        let copies: Vec<&Datagram> =
            run.packets(period.clone()).filter(|p| self.carries(p)).collect();
        let has_left = copies.iter().any(|copy| matches!(copy.fate, Fate::Arrived(_)));
        let at_origin = || run.node_fault(origin, period.clone()).filter(|_| !has_left);
        let at_nodes = self.drops(run).or_else(|| run.node_fault(receiver, period.clone()));
        if let Some(blame) = at_nodes.or_else(at_origin) {
            return Some(blame);
        }

        // If the origin's packets get nowhere, they are the problem. Otherwise, the receiver's are.
        let is_bad = |p: &Datagram| !matches!(p.fate, Fate::Arrived(delay) if delay <= limit);
        let own: Vec<&Datagram> =
            run.packets(period.clone()).filter(|p| p.from == origin).collect();
        let is_isolated = !has_left && !own.is_empty() && own.iter().all(|p| is_bad(p));
        let is_on_path =
            |p: &&Datagram| if is_isolated { p.from == origin } else { p.to == receiver };
        let addressed: Vec<&Datagram> = copies.iter().copied().filter(is_on_path).collect();
        let expected = f64::from(retransmit_limit(self.mult.0, nodes));
        let (sample, weight, content) = if addressed.is_empty() {
            // Other traffic on the path shows how many copies it would lose.
            let other: Vec<&Datagram> = run.packets(period.clone()).filter(is_on_path).collect();
            let is_broken = 2 * other.iter().filter(|p| is_bad(p)).count() >= other.len();
            let counts = is_broken || self.is_copy.is_none() && is_overdue;
            let weight = if counts { expected / other.len() as f64 } else { 0.0 };
            (other, weight, "a packet")
        } else {
            let is_broken = 2 * addressed.iter().filter(|p| is_bad(p)).count() > addressed.len();
            (addressed.clone(), f64::from(u8::from(is_overdue || is_broken)), noun)
        };
        // The obstacle is whatever cost the most copies: the network, the queue or the limit.
        let bad: Vec<_> = sample.iter().filter(|p| is_bad(p)).collect();
        let lost = bad.len() as f64 * weight;
        let fault = bad.get(bad.len() / 2).and_then(|p| run.packet_fault(p, limit, content));
        let usual = f64::from(retransmit_limit(Config::lan().retransmit_mult, nodes));
        // Neither the limit nor a queue matters if no packet leaves the origin.
        let costs = [
            ((is_overdue && !is_isolated).then(|| self.retransmit_limit(run)), usual - expected),
            (
                self.backlog(run).filter(|_| !is_isolated),
                expected - lost.max(addressed.len() as f64),
            ),
            (fault, lost),
        ];
        let costs = costs
            .into_iter()
            .filter_map(|(blame, copies)| Some((blame.filter(|_| copies > 0.0)?, copies)));
        let (mut blame, _) = costs.max_by(|a, b| a.1.total_cmp(&b.1))?;
        let failed = addressed.iter().filter(|copy| is_bad(copy));
        blame.steps.extend(failed.take(3).map(|copy| run.packet_step(copy, noun)));
        Some(blame)
    }

    /// Blames a queue that dropped messages on the receiver or the origin.
    fn drops(&self, run: &Recording<'_>) -> Option<Blame> {
        let queues = [
            (HandoffDropped::TAG, self.receiver, "handoff_queue_depth"),
            (MessageDropped::TAG, self.receiver, "handling_queue"),
            (QueuePruned::TAG, self.origin, "max_queue_depth"),
            (BroadcastsPruned::TAG, self.origin, "max_broadcasts"),
        ];
        let first = |(tag, slot, setting)| {
            Some((run.tagged(tag, Some(slot), self.period.clone()).next()?, setting))
        };
        let (line, setting) = queues.into_iter().find_map(first)?;
        let slow = run.node_fault(line.slot, line.time..=line.time);
        let script = slow.and_then(|blame| run.script(&blame.event?, line.time));
        let why = script.map(|line| format!(" during `{}`", line.id())).unwrap_or_default();
        let sentence = format!(
            "{} dropped messages{why}, because its queue had reached `{setting}`",
            line.node()
        );
        Some(
            Blame::new(FULL_QUEUE, sentence)
                .by(script)
                .with(line.step("Drops messages from a full queue")),
        )
    }

    /// Blames a queue that held more broadcasts than a round of gossip can carry.
    pub fn backlog(&self, run: &Recording<'_>) -> Option<Blame> {
        let (&since, &until) = (self.period.start(), self.period.end());
        let lines = [self.origin, self.receiver].map(|slot| {
            let before = run.at::<Queue>(slot, 0..=since).next_back();
            before.into_iter().chain(run.at::<Queue>(slot, since..=until))
        });
        let line = lines.into_iter().flatten().max_by_key(|line| line.depth)?;
        let fullest = run.packets(self.period.clone()).map(|packet| packet.count).max()?;
        let (config, depth) = (run.config(line.slot, line.time), u64::from(line.depth));
        let round = u64::from(fullest * config.gossip_nodes);
        if round == 0 || depth <= round {
            return None;
        }
        // The load comes from the timeline event that has recently touched the most nodes.
        let recent = line.time.saturating_sub(10 * (until - since))..=line.time;
        let load = |id: &str| {
            let own = run.lines::<Script>(recent.clone()).filter(|line| line.id() == id);
            own.map(|line| line.nodes.len() as u64).sum::<u64>()
        };
        let sources = run.plan.timeline.iter().filter(|entry| !entry.action.is_condition());
        let busiest =
            sources.max_by_key(|entry| load(&entry.id)).filter(|e| 2 * load(&e.id) >= depth);
        let script = busiest.and_then(|entry| run.script(&entry.id, line.time));
        let sentence = format!(
            "{} queued {depth} broadcasts on {}, which sends at most {round} per `gossip_interval`",
            source(script, "The cluster's activity"),
            line.node(),
        );
        Some(
            Blame::new(BACKLOG, sentence)
                .by(script)
                .with(line.step(format!("Has {depth} broadcasts queued"))),
        )
    }
}

/// Explains a missed or slow update, Serf message or application message.
pub(super) fn explain(
    run: &Recording<'_>,
    problem: &Problem,
    steps: &mut Vec<Step>,
) -> Option<Blame> {
    let (name, until) = (problem.subject.as_str(), problem.until_ns.unwrap_or(run.end));
    let started = run.lines::<Started>(0..=problem.from_ns).rfind(|line| line.node() == name);
    let origin = started.map(|line| line.slot).or_else(|| run.slot(name))?;
    let mut scripts = run.lines::<Script>(0..=problem.from_ns);
    let script =
        scripts.rfind(|line| line.event == problem.occurrence && line.what != ScriptStep::Ends);
    let action = script.and_then(|line| run.entry(line.id())).map(|entry| &entry.action);
    if matches!(action, Some(Action::Crash { .. })) {
        return gossip::detection(run, problem, steps);
    }
    let since = script.map_or(problem.from_ns, |line| line.time);
    let config = run.config(origin, since);
    steps.extend(script.map(script_step));

    let (subject, mut mult) = (run.subject(name)?, (config.retransmit_mult, "retransmit_mult"));
    let is_update = |gossip: &Gossip| matches!(*gossip, Gossip::Member(kind, about, _) if about == subject && kind != MessageKind::Suspect);
    let spreads = run.at::<Spreads>(origin, since..=until).find(|l| l.event == problem.occurrence);
    // Each arrival is a line, and whether it came by a push/pull sync.
    let (noun, arrivals, copy): (_, Vec<_>, _) = match (Kind::of(problem).metric.topic, spreads) {
        (_, Some(sent)) => {
            mult = app_mult(config.app?, config);
            let all = run.lines::<Learned>(since..=until);
            let all = all.filter(|line| line.number == sent.number && line.version >= sent.version);
            ("the message", all.map(|l| (l.any(), l.via == ReceivedVia::PushPull)).collect(), None)
        }
        (Topic::EventDelivery | Topic::MissedEvents, _) => {
            let own = run.at::<UserEvent>(origin, since..=until).find(|l| l.via == SerfVia::Own)?;
            let all = run.lines::<UserEvent>(since..=until).filter(|l| l.ltime == own.ltime);
            let all = all.map(|line| (line.any(), line.via == SerfVia::PushPull));
            ("the event", all.collect(), Some(Gossip::Event(own.ltime)))
        }
        (Topic::QueryDelivery | Topic::MissedQueries, _) => {
            let own = run.at::<Query>(origin, since..=until).find(|l| l.via == SerfVia::Own)?;
            let all = run.lines::<Query>(since..=until).filter(|l| l.ltime == own.ltime);
            let all = all.map(|line| (line.any(), line.via == SerfVia::PushPull));
            ("the query", all.collect(), Some(Gossip::Query(own.ltime)))
        }
        _ => {
            let is_leaving = matches!(action, Some(Action::Leave { .. }));
            let all = run.about::<State>(name, since..=until).filter(|line| {
                (line.new == MemberStatus::Alive) != is_leaving && line.new != MemberStatus::Suspect
            });
            ("the update", all.map(|l| (l.any(), l.via == Some(Via::PushPull))).collect(), None)
        }
    };
    let mut firsts = Vec::new();
    let mut has_arrived = vec![false; run.plan.cluster.slots() as usize];
    for (line, is_sync) in arrivals.into_iter().filter(|(line, _)| line.slot != origin) {
        if !std::mem::replace(&mut has_arrived[line.slot.index()], true) {
            firsts.push((line, is_sync));
        }
    }
    let observers = || problem.observers.iter().filter_map(|name| run.slot(name));
    let arrival_at = |slot| firsts.iter().find(|(line, _)| line.slot == slot);
    let receiver =
        observers().take(3).max_by_key(|slot| arrival_at(*slot).map_or(Nanos::MAX, |l| l.0.time));
    let receiver = receiver.or_else(|| Some(firsts.last()?.0.slot))?;
    let arrival = arrival_at(receiver);

    let due = since + Deadline::gossip(config, mult.0, run.plan.cluster.slots()).due;
    let is_overdue = arrival.is_none_or(|(line, _)| line.time > due);
    let in_time = &firsts[..firsts.partition_point(|(line, _)| line.time <= due)];
    if let Some((last, _)) = in_time.iter().rfind(|(line, _)| line.slot != receiver) {
        let count = in_time.partition_point(|(line, _)| line.time <= last.time);
        steps.push(last.step(format!("Receives {noun} (reached so far: {count})")));
    }
    steps.extend(arrival.map(|&(line, is_sync)| {
        let route = if is_sync { "a push/pull sync" } else { "gossip" };
        line.step(format!("Receives {noun} by {route}, after {}", time(line.time - since)))
    }));

    let is_serf_copy = |gossip: &Gossip| Some(*gossip) == copy;
    let is_copy: Option<&dyn Fn(&Gossip) -> bool> = match (copy, spreads) {
        (Some(_), _) => Some(&is_serf_copy),
        (None, None) => Some(&is_update),
        (None, Some(_)) => None,
    };
    let period = since..=arrival.map_or(until, |l| l.0.time.saturating_sub(1)).min(due).max(since);
    let journey = Journey { noun, origin, receiver, period, is_copy, mult };
    let is_update = copy.is_none() && spreads.is_none();
    let join = || joins::failed_join(run, run.at::<Joined>(origin, since..=until).next()?);
    if let Some(blame) = run.identity_fault(name, since..=due).or_else(join).filter(|_| is_update) {
        return Some(blame);
    }
    let is_direct = spreads.is_some()
        && config.app.is_some_and(|app| app.kind == app::Kind::UserProgram && !app.pass_on);
    let obstacle = journey.obstacle(run, is_overdue && !is_direct);
    let (nodes, running) = (run.plan.cluster.slots(), firsts.len().max(problem.observers.len()));
    Some(obstacle.unwrap_or_else(|| match (is_overdue, is_direct) {
        (true, true) => {
            Blame::new(NOT_RELAYED, format!("With `pass_on: false`, only {name} sent the message"))
        }
        // With so many copies per node, chance cannot leave out most nodes.
        (true, false)
            if retransmit_limit(mult.0, nodes) >= 4 && 3 * in_time.len() < 2 * running =>
        {
            let sentence = format!(
                "Gossip reached only {} of {running} nodes in time, although nothing blocked it",
                in_time.len()
            );
            Blame::new(UNCLEAR, sentence)
        }
        (true, false) => journey.retransmit_limit(run),
        (false, _) => pace(config),
    }))
}

/// Blames the settings for an ordinary delay.
pub(super) fn pace(config: &Config) -> Blame {
    let (nodes, interval) = (config.gossip_nodes, time(config.gossip_interval));
    Blame::new(
        PACE,
        format!("Each node gossips to only {nodes} nodes per `gossip_interval` of {interval}"),
    )
}
