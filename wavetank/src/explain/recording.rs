//! Replays a run and records what explanations need: a selection of its trace lines, its packets
//! around the problems, and the network after each change.
//!
//! Chains are built from these lines and packets only, so every event in them is in the trace.

use std::{collections::BTreeMap, ops::RangeInclusive};

use wavetank_applications::{Config, app, consul, raft};
use wavetank_protocol::{
    Nanos, Time,
    config::RejectReason,
    member::MemberId,
    message::{MessageKind, Packet, Primary},
    serf::{self, payloads::SerfMessage},
    swim::{self, Source, StreamKind},
    time::{MILLISECOND, MINUTE},
};
use wavetank_sim_core::{
    Slot,
    cluster::Simulation,
    metrics::{self, Metric},
    net::{DropReason, Net},
    plan::{Entry, EntryIndex, Plan},
    watch::{AppStep, Detail, Event, EventContext, Record, SerfStep, StreamStage, Transit, Watch},
};

use super::{
    Kind, Problem, gossip,
    seen::{About, Lines, Seen},
};
use crate::trace::{Body, Converter, Filter, Line, LineType, Started, Tag};

/// The problems whose explanations need the whole run, and every peer as a subject.
const NOTIFICATIONS: [&Metric; 3] = [
    &metrics::NOTIFICATIONS_DUPLICATES,
    &metrics::NOTIFICATIONS_MISSED,
    &metrics::NOTIFICATIONS_SILENCED,
];

/// The number of packets after which only those of the problems' own nodes are kept, up to as many
/// again.
const MAX_PACKETS: usize = 2_000_000;
/// The cluster size up to which the events of all nodes are kept.
const SMALL_CLUSTER: u32 = 32;
/// The number of each problem's observers whose events are kept in a larger cluster.
const OBSERVERS: usize = 3;
/// The minimum time between two lines about a node's dropped or rejected messages.
const DROP_SPACING: Nanos = 250 * MILLISECOND;

/// A gossip message in a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Gossip {
    /// A message about a subject ([`Recording::subject`]), with its incarnation.
    Member(MessageKind, usize, u32),
    /// A Serf user event or query, with its Lamport time.
    Event(u64),
    Query(u64),
}

/// What happened to a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// It arrived after this delay.
    Arrived(Nanos),
    /// The network lost it.
    Lost(DropReason),
    /// It arrived, but no process had its address.
    Unheard,
    /// It arrived, but the socket buffer of a slow process was full.
    Overflowed,
    /// It arrived, but had the wrong key or label.
    Unreadable(RejectReason),
}

/// A UDP packet.
#[derive(Debug)]
pub(super) struct Datagram {
    /// When it was sent.
    pub time: Nanos,
    pub from: Slot,
    pub to: Slot,
    pub primary: Primary,
    /// The number of all its gossip messages, and those that concern the problems.
    pub count: u32,
    pub gossip: Box<[Gossip]>,
    pub fate: Fate,
    /// The timeline event that dropped or delayed it.
    pub fault: Option<EntryIndex>,
}

/// The recorded part of a run.
pub(super) struct Recording<'p> {
    pub plan: &'p Plan,
    pub seed: u64,
    /// The time at which the replay stopped.
    pub end: Nanos,
    subjects: Vec<String>,
    slots: BTreeMap<String, Slot>,
    /// By [`Tag`]: the lines in time order, each with its slot.
    lines: Vec<Vec<(Slot, Line)>>,
    packets: Vec<Datagram>,
    networks: Vec<(Nanos, Net)>,
    configs: Vec<(Nanos, Slot, Config)>,
}

/// Returns the node in a subject such as `node-3` or `web on node-3`.
pub(super) fn node_of(subject: &str) -> &str {
    subject.rsplit(" on ").next().unwrap_or(subject)
}

impl<'p> Recording<'p> {
    /// Replays the run of some problems with the same seed, until shortly after the last one.
    pub fn new(plan: &'p Plan, problems: &[&Problem]) -> Self {
        let (cluster, seed) = (&plan.cluster, problems.first().map_or(0, |problem| problem.seed));
        let margin = gossip::due(plan).max(MINUTE);
        let from = problems.iter().map(|p| p.from_ns).min().unwrap_or(0).saturating_sub(margin);
        let until = |problem: &&Problem| problem.until_ns.unwrap_or(plan.duration);
        let end = problems.iter().map(until).max().unwrap_or(0).saturating_add(1);
        let mut subjects: Vec<_> =
            problems.iter().map(|p| node_of(&p.subject).to_owned()).collect();
        // A notification involves all peers, and the receiver and the log entries respond after it.
        let is_notification = problems.iter().any(|p| NOTIFICATIONS.contains(&Kind::of(p).metric));
        let end = if is_notification { plan.duration } else { end };
        subjects.extend(cluster.all_slots().filter(|_| is_notification).map(|s| cluster.name(s)));
        subjects.sort_unstable();
        subjects.dedup();
        let (lines, packets, networks, configs) = Default::default();
        let slots = cluster.all_slots().map(|slot| (cluster.name(slot), slot)).collect();
        let end = end.min(plan.duration);
        let recording =
            Self { plan, seed, end, subjects, slots, lines, packets, networks, configs };
        let mut is_watched = vec![cluster.slots() <= SMALL_CLUSTER; cluster.slots() as usize];
        let observers =
            problems.iter().flat_map(|problem| problem.observers.iter().take(OBSERVERS));
        for slot in recording.subjects.iter().chain(observers).filter_map(|n| recording.slot(n)) {
            is_watched[slot.index()] = true;
        }

        let mut recorder = Recorder {
            converter: Converter::new(plan, Filter::default()),
            recording,
            from: Time(from),
            next_drop: vec![Time::ZERO; is_watched.len()],
            is_watched,
            members: Vec::new(),
            spreading: Vec::new(),
            delivered: None,
        };
        let mut simulation = Simulation::watched(plan, seed, &mut recorder);
        simulation.advance(Time(end));
        simulation.finish();
        recorder.recording
    }

    /// Returns the slot of a node, which may have restarted under a new name.
    pub fn slot(&self, name: &str) -> Option<Slot> {
        let first = name.rsplit_once("-life").map_or(name, |(first, _)| first);
        self.slots.get(name).or_else(|| self.slots.get(first)).copied()
    }

    /// Returns the name of a slot's process at a time.
    pub fn name(&self, slot: Slot, time: Nanos) -> String {
        let started = self.at::<Started>(slot, 0..=time).next_back();
        started.map_or_else(|| self.plan.cluster.name(slot), |line| line.node().to_owned())
    }

    /// Returns when a slot's latest process started, as of a time.
    pub fn born(&self, slot: Slot, time: Nanos) -> Option<Nanos> {
        Some(self.at::<Started>(slot, 0..=time).next_back()?.time)
    }

    /// Returns the number by which [`Gossip::Member`] refers to a problem's subject.
    pub fn subject(&self, name: &str) -> Option<usize> {
        self.subjects.binary_search_by(|other| other.as_str().cmp(name)).ok()
    }

    /// Returns the lines of one type in a period, in time order.
    pub fn lines<T: LineType>(&self, period: RangeInclusive<Nanos>) -> Lines<'_, T> {
        Lines { rest: self.tagged(T::TAG, None, period).rest, slot: None, fields: T::of }
    }

    /// Returns the lines of one slot.
    pub fn at<T: LineType>(&self, slot: Slot, period: RangeInclusive<Nanos>) -> Lines<'_, T> {
        Lines { slot: Some(slot), ..self.lines(period) }
    }

    /// Returns the lines about one member.
    pub fn about<'a, T: About + 'a>(
        &'a self,
        name: &'a str,
        period: RangeInclusive<Nanos>,
    ) -> impl DoubleEndedIterator<Item = Seen<'a, T>> + use<'a, T> {
        self.lines::<T>(period).filter(move |line| line.about() == name)
    }

    /// Returns the lines of a type that is chosen at run time, from one slot or from all.
    pub fn tagged(
        &self,
        tag: Tag,
        slot: Option<Slot>,
        period: RangeInclusive<Nanos>,
    ) -> Lines<'_, Body> {
        let all = self.lines.get(tag as usize).map_or(&[][..], Vec::as_slice);
        Lines {
            rest: within(all, period, |line| line.1.time_ns).iter(),
            slot,
            fields: |body| Some(body),
        }
    }

    /// Returns the packets that were sent in a period, in time order.
    pub fn packets(&self, period: RangeInclusive<Nanos>) -> std::slice::Iter<'_, Datagram> {
        within(&self.packets, period, |packet| packet.time).iter()
    }

    /// Returns the network at a time.
    pub fn network(&self, time: Nanos) -> Option<&Net> {
        within(&self.networks, 0..=time, |change| change.0).last().map(|change| &change.1)
    }

    /// Returns a slot's settings at a time.
    pub fn config(&self, slot: Slot, time: Nanos) -> &Config {
        let own = self.configs.iter().rfind(|change| change.0 <= time && change.1 == slot);
        own.map_or_else(|| self.plan.cluster.config(slot), |change| &change.2)
    }

    /// Returns the timeline event with an ID.
    pub fn entry(&self, id: &str) -> Option<&'p Entry> {
        self.plan.timeline.iter().find(|entry| entry.id == id)
    }
}

/// Returns the items in a period, from a list in time order.
fn within<T>(all: &[T], period: RangeInclusive<Nanos>, time: impl Fn(&T) -> Nanos) -> &[T] {
    let all = &all[all.partition_point(|item| time(item) < *period.start())..];
    &all[..all.partition_point(|item| time(item) <= *period.end())]
}

/// The watcher that records the relevant events.
struct Recorder<'p> {
    converter: Converter<'p>,
    recording: Recording<'p>,
    /// The time from which packets and frequent events are kept.
    from: Time,
    /// By slot: whether it belongs to a problem.
    is_watched: Vec<bool>,
    /// By slot: the earliest time of its next line about a dropped message.
    next_drop: Vec<Time>,
    /// By member: its index among the subjects.
    members: Vec<Option<usize>>,
    /// The keys of the application messages that a subject has sent.
    spreading: Vec<u32>,
    /// The sender of the latest delivered packet.
    delivered: Option<Slot>,
}

impl Recorder<'_> {
    fn subject(&mut self, context: EventContext<'_>, member: MemberId) -> Option<usize> {
        for new in self.members.len()..=member.index() {
            self.members.push(self.recording.subject(context.interner.name(MemberId(new as u32))));
        }
        self.members[member.index()]
    }

    fn watches(&self, context: EventContext<'_>) -> bool {
        context.now >= self.from && self.is_watched[context.slot.index()]
    }

    /// Returns whether to keep a line about a dropped message. A flood of them is thinned out.
    fn keeps_drop(&mut self, context: EventContext<'_>) -> bool {
        let next = &mut self.next_drop[context.slot.index()];
        let keeps = context.now >= self.from.max(*next);
        *next = if keeps { context.now + DROP_SPACING } else { *next };
        keeps
    }

    /// Changes the fate of the packet that arrives now.
    fn arrives(&mut self, now: Time, from: Slot, to: Slot, fate: Fate) {
        let recent = self.recording.packets.iter_mut().rev();
        let arrives = |p: &&mut Datagram| {
            (p.from, p.to) == (from, to) && p.fate == Fate::Arrived(now.0 - p.time)
        };
        // Packets that took longer are late in any case.
        if let Some(packet) = recent.take_while(|p| now.0 - p.time <= MINUTE / 30).find(arrives) {
            packet.fate = fate;
        }
    }

    fn sent(&mut self, context: EventContext<'_>, to: Slot, packet: &Packet<'_>, transit: Transit) {
        let is_watched = self.watches(context) || self.is_watched[to.index()];
        if context.now < self.from
            || self.recording.packets.len() >= MAX_PACKETS << u8::from(is_watched)
        {
            return;
        }
        let gossip = packet.messages.iter().filter_map(|message| {
            if message.kind() != MessageKind::User {
                let state = context.interner.state(message.state_id());
                let subject = self.subject(context, state.member)?;
                return Some(Gossip::Member(message.kind(), subject, state.incarnation));
            }
            match context.payloads.message(message.user_message_id()) {
                SerfMessage::Event { ltime, .. } => Some(Gossip::Event(ltime)),
                SerfMessage::Query { ltime, .. } => Some(Gossip::Query(ltime)),
                _ => None,
            }
        });
        let gossip = gossip.collect();
        self.recording.packets.push(Datagram {
            time: context.now.0,
            from: context.slot,
            to,
            primary: packet.primary,
            count: packet.messages.len() as u32,
            gossip,
            fate: transit.delay.map_or_else(Fate::Lost, Fate::Arrived),
            fault: transit.fault,
        });
    }

    /// Returns whether explanations need an event's line.
    fn keeps(&mut self, context: EventContext<'_>, event: Event<'_>) -> bool {
        use consul::Event::{Raft, WriteEnded, WriteStarted};
        match event {
            Event::Swim(event) => self.keeps_memberlist(context, event),
            Event::Serf(step) => self.keeps_serf(context, step),
            Event::App(step) => self.keeps_app(context, step),
            Event::Unreadable { .. } => self.watches(context) && self.keeps_drop(context),
            Event::Refused { .. } => self.keeps_drop(context),
            Event::Queue(_) => self.watches(context),
            Event::Stream { step, .. } => {
                self.watches(context)
                    || (step.what, step.kind) == (StreamStage::Dial, StreamKind::State)
            }
            Event::Program(Record::Event(
                Raft(raft::Event::Committed(_)) | WriteStarted | WriteEnded(Ok(())),
                _,
            )) => context.now >= self.from,
            // This is what remains of an event that an experiment has removed.
            Event::Script { action: "await-join", slots: [], .. } => false,
            Event::Program(_)
            | Event::Process { .. }
            | Event::LeaveCalled
            | Event::NodeFault { .. }
            | Event::Script { .. }
            | Event::ScriptContinued { .. }
            | Event::ScriptEnded { .. } => true,
            _ => false,
        }
    }

    fn keeps_memberlist(&mut self, context: EventContext<'_>, event: &swim::Event) -> bool {
        use swim::Event;
        match *event {
            Event::StateChanged { member, .. }
            | Event::Reaped { member, .. }
            | Event::SuspicionExpired { member, .. }
            | Event::Accused { member, .. }
            | Event::Conflict { member, .. }
            | Event::Misaddressed { target: member, .. } => self.subject(context, member).is_some(),
            Event::Probing { target, .. } => {
                context.now >= self.from && self.subject(context, target).is_some()
            }
            Event::HandoffDropped { .. } => self.keeps_drop(context),
            Event::Joined { .. } | Event::MergeRefused { .. } => true,
            Event::Refuted { .. } | Event::LeaveReturned { .. } => {
                self.is_watched[context.slot.index()]
            }
            Event::PushPullFailed { .. } | Event::Merged { .. } => self.watches(context),
            _ => false,
        }
    }

    fn keeps_serf(&mut self, context: EventContext<'_>, step: SerfStep<'_>) -> bool {
        use serf::Event::{Joined, Member, Query, User};
        match step {
            SerfStep::Event(Member { member, .. }) => {
                self.is_watched[context.slot.index()] && self.subject(context, *member).is_some()
            }
            SerfStep::Event(Joined { .. }) => true,
            SerfStep::Event(User { .. } | Query { .. }) => context.now >= self.from,
            SerfStep::Event(_) | SerfStep::Queue(..) => self.watches(context),
            SerfStep::Clocks(_) | SerfStep::Coordinate(_) => false,
        }
    }

    fn keeps_app(&mut self, context: EventContext<'_>, step: AppStep<'_>) -> bool {
        match step {
            AppStep::Spreads { entry, .. } => {
                if self.is_watched[context.slot.index()] && !self.spreading.contains(&entry.key) {
                    self.spreading.push(entry.key);
                }
                true
            }
            AppStep::Event(app::Event::Learned { entry, .. }) => {
                let is_sent = context.now >= self.from && self.spreading.contains(&entry.key);
                is_sent || self.watches(context)
            }
            AppStep::Event(app::Event::MessageDropped | app::Event::PacketDropped) => {
                self.keeps_drop(context)
            }
            AppStep::Queue(_) => self.watches(context),
            _ => true,
        }
    }
}

impl Watch for Recorder<'_> {
    fn detail(&self) -> Detail {
        Detail::Packets
    }

    fn event(&mut self, context: EventContext<'_>, event: Event<'_>) {
        let EventContext { now, slot, .. } = context;
        match event {
            Event::Sent { to, packet, transit } => self.sent(context, to, packet, transit),
            Event::Delivered { from, .. } => self.delivered = Some(from),
            Event::Lost { to, why: None, .. } => self.arrives(now, slot, to, Fate::Unheard),
            Event::Lost { to, why: Some(DropReason::QueueFull), .. } => {
                self.arrives(now, slot, to, Fate::Overflowed);
            }
            Event::Unreadable { from: Source::Packet(_), why } => {
                if let Some(sender) = self.delivered {
                    self.arrives(now, sender, slot, Fate::Unreadable(why));
                }
            }
            Event::ProcessInfo { config, .. } if config != self.recording.config(slot, now.0) => {
                self.recording.configs.push((now.0, slot, config.clone()));
            }
            Event::Network(net) => self.recording.networks.push((now.0, net.clone())),
            _ => {}
        }
        // Finishing early adds lines that the whole run does not have.
        let Recording { end, plan, .. } = self.recording;
        if (now.0 < end || end == plan.duration)
            && self.keeps(context, event)
            && let Some(line) = self.converter.line(context, event)
        {
            let (all, index) = (&mut self.recording.lines, line.body.tag() as usize);
            all.resize_with(all.len().max(index + 1), Vec::new);
            all[index].push((slot, line));
        }
    }
}
