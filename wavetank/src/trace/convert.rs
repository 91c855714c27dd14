//! Converts the simulator's events into trace lines, which have names instead of IDs.

use std::{collections::BTreeMap, mem};

use wavetank_applications::{
    app,
    consul::{self, Effect, LockState},
    raft,
};
use wavetank_protocol::{
    formulas::expected_confirmations,
    member::{AttributesId, Interner, MemberId, Status},
    message::{Message, MessageKind, Packet, Primary},
    serf::{
        self,
        coordinate::Coordinate,
        event::{HandlerEvent, ReceivedMessage},
        payloads::MessageBodyId,
    },
    swim::{self, Via},
};
use wavetank_sim_core::{
    Slot,
    plan::{Action, Cluster, Plan, RepeatInterval},
    watch::{AppStep, Event, EventContext, Record, SerfStep},
};

use super::{
    Filter, LineKind, date,
    line::{
        self, AlertStep, Body, Caller, CatalogChange, Handled, HandlerStep, Head, LeaderStatus,
        Line, Listing, MemberStatus, QueueKind, Resolver, ScriptStep, SerfMessage, SerfVia,
        SyncScope,
    },
    network::{self, RoundTrips},
    value::{Name, Spaced},
};

/// Matches an event against rows that each build one type of line, and then against ordinary arms.
macro_rules! convert {
    ($event:expr, { $($pattern:pat => $name:ident $fields:tt)* } $(else { $($arms:tt)* })?) => {
        match $event { $($pattern => Body::$name(line::$name $fields),)* $($($arms)*)? }
    };
}

/// The last values reported for a slot.
#[derive(Clone, Debug, Default)]
struct LastReported {
    /// The member ID of the slot's current or most recent process.
    member: Option<MemberId>,
    /// Queue depths: memberlist's, then Serf's.
    depths: [u32; 4],
    /// Lamport clocks.
    clocks: [u64; 3],
}

/// Converts the events of one run, in order.
#[derive(Debug)]
pub(crate) struct Converter<'p> {
    plan: &'p Plan,
    pub(super) filter: Filter,
    /// By slot.
    last_reported: Vec<LastReported>,
    /// By timeline event ID: the number of occurrences that have started, and that have ended.
    occurrences: BTreeMap<String, [u32; 2]>,
    /// The round trips that were last reported.
    round_trips: RoundTrips,
}

fn name(interner: &Interner, member: MemberId) -> Name {
    Name(interner.name(member).to_owned())
}

/// Stores a value, and returns whether it differs from the previous one.
fn changes<T: PartialEq>(last: &mut T, new: T) -> bool {
    mem::replace(last, new) != *last
}

impl<'p> Converter<'p> {
    pub fn new(plan: &'p Plan, filter: Filter) -> Self {
        let last_reported = vec![LastReported::default(); plan.cluster.slots() as usize];
        let (occurrences, round_trips) = Default::default();
        Self { plan, filter, last_reported, occurrences, round_trips }
    }

    /// Returns an event's line, unless it has none or the filter excludes its time, kind or `node`.
    pub fn line(&mut self, context: EventContext<'_>, event: Event<'_>) -> Option<Line> {
        let (time_ns, kind) = (context.now.since_start(), self.track(context, event)?);
        self.filter.includes(time_ns, kind).then_some(())?;
        let is_global = matches!(kind, LineKind::Script | LineKind::Reach)
            || matches!(event, Event::Converged(_));
        let (mut node, mut slot) = (None, None);
        if !is_global {
            let process = self.process(context.interner, context.slot);
            let is_named = |name| process.0 == name || process.1.as_deref() == Some(name);
            self.filter.node.as_deref().is_none_or(is_named).then_some(())?;
            (node, slot) = (Some(process.0), process.1);
        }
        Some(Line { time_ns, kind, node, slot, body: self.body(context, event)? })
    }

    /// Remembers what later lines depend on. Returns the kind of the event's line, if it has one.
    fn track(&mut self, context: EventContext<'_>, event: Event<'_>) -> Option<LineKind> {
        use LineKind::{Process, Queue};
        let (index, last) = (context.slot.index(), &mut self.last_reported);
        let mut queue = |i: usize, new| changes(&mut last[index].depths[i], new).then_some(Queue);
        Some(match event {
            Event::Sent { .. } => LineKind::Sent,
            Event::Delivered { .. } => LineKind::Delivered,
            Event::Lost { .. } => LineKind::Lost,
            Event::Stream { .. } => LineKind::Stream,
            Event::Woke => LineKind::Timer,
            Event::Swim(event) => memberlist_kind(event),
            Event::Converged(_) => LineKind::State,
            Event::Queue(depth) => queue(0, depth)?,
            Event::Serf(SerfStep::Queue(name, depth)) => queue(name as usize + 1, depth)?,
            Event::Serf(SerfStep::Clocks(clocks)) => {
                changes(&mut last[index].clocks, clocks).then_some(LineKind::Serf)?
            }
            Event::Serf(_) => LineKind::Serf,
            Event::App(AppStep::Queue(_)) => Queue,
            Event::App(_)
            | Event::Program(_)
            | Event::Refused { .. }
            | Event::Unreadable { .. } => LineKind::Other,
            Event::Process { member, .. } => {
                last.resize(last.len().max(index + 1), LastReported::default());
                last[index] = LastReported { member: Some(member), ..LastReported::default() };
                Process
            }
            Event::ProcessInfo { .. } | Event::LeaveCalled | Event::NodeFault { .. } => Process,
            Event::Script { entry, .. } | Event::ScriptEnded { entry } => {
                let counts = self.occurrences.entry(entry.to_owned()).or_default();
                counts[usize::from(matches!(event, Event::ScriptEnded { .. }))] += 1;
                LineKind::Script
            }
            Event::ScriptContinued { .. } => LineKind::Script,
            Event::Network(net) => {
                let round_trips = network::round_trips(&self.plan.cluster, net)?;
                changes(&mut self.round_trips, round_trips).then_some(LineKind::Reach)?
            }
            Event::Reachability { .. } => LineKind::Reach,
            Event::Accepted { .. }
            | Event::JoinCalled(_)
            | Event::LookupFailed
            | Event::NoQuorum { .. } => return None,
        })
    }

    fn body(&self, context: EventContext<'_>, event: Event<'_>) -> Option<Body> {
        let (interner, plan) = (context.interner, self.plan);
        let (contents, peer) = (|own| packet(interner, own), |slot| self.to(interner, slot));
        let groups = |all: &[Vec<Slot>]| all.iter().map(|group| self.names(group)).collect();
        Some(convert! { event, {
            Event::Sent { to, packet, transit } => Sent {
                to: peer(to), packet: contents(packet), delay_ns: transit.delay.ok(),
                event: transit.fault.map(|entry| plan.timeline[usize::from(entry)].id.clone())
            }
            Event::Lost { to, packet, why } => Lost { to: peer(to), why, packet: contents(packet) }
            Event::Refused { to, packet } => SendRefused { address: to.ip(), bytes: packet.len }
            Event::Unreadable { why, .. } => Unreadable { why }
            Event::Stream { to, step } => Stream { to: peer(to), what: step.what, load: step.kind, bytes: step.bytes }
            Event::Woke => Timer {}
            Event::Converged(slots) => Converged { nodes: self.names(slots) }
            Event::Queue(depth) => Queue { queue: QueueKind::Memberlist, depth }
            Event::Serf(SerfStep::Queue(queue, depth)) => Queue { queue: QueueKind::Serf(queue), depth }
            Event::Serf(SerfStep::Clocks([member, event, query])) => Clocks { member, event, query }
            Event::Serf(SerfStep::Coordinate(&Coordinate { vec, height, adjustment, error })) =>
                Place { position: vec.to_vec(), height, adjustment, error }
            Event::App(AppStep::Queue(depth)) => Queue { queue: QueueKind::Application, depth }
            Event::App(AppStep::Spreads { occurrence, what, entry, to, network }) => Spreads {
                message: what, event: occurrence.to_owned(), number: entry.key, version: entry.version, network, to: to.map(peer)
            }
            Event::App(AppStep::Alerts { occurrence, group, firing, silenced, since, deadline }) => Alerts {
                what: if firing { AlertStep::Fire } else { AlertStep::Resolved }, event: occurrence.to_owned(), number: group,
                silenced, since_ns: since.0, patience_ns: deadline.map(|d| d.due), expiry_ns: deadline.map(|d| d.expires)
            }
            Event::App(AppStep::Forgets { member, heartbeat, tombstone }) =>
                Forgets { about: name(interner, member), heartbeat: date(heartbeat), tombstone: date(tombstone) }
            Event::Process { member, started: true } => Started { name_of: self.owner(context, member) }
            Event::Process { started: false, .. } => Stopped {}
            Event::ProcessInfo { attributes: id, config } => Says {
                attributes: attributes(interner, id), probe_timeout_ns: config.probe_timeout,
                probe_interval_ns: config.probe_interval, gossip_interval_ns: config.gossip_interval,
                push_pull_interval_ns: config.push_pull_interval, suspicion_mult: config.suspicion_mult,
                suspicion_max_timeout_mult: config.suspicion_max_timeout_mult,
                confirmations: expected_confirmations(config, u32::MAX), retransmit_mult: config.retransmit_mult,
                broadcast_mult: config.app.map(|app| app.retransmit_mult(config)), serf: config.serf.is_some(),
                labels: plan.cluster.locate(context.slot).0.labels.iter().cloned().collect(),
                tags: context.payloads.tags(interner.attributes(id).meta).iter().cloned().collect()
            }
            Event::LeaveCalled => Leaves {}
            Event::NodeFault { fault, begins: true } => FaultStarted { fault }
            Event::NodeFault { fault, begins: false } => FaultEnded { fault }
            Event::Network(_) => RoundTrips { groups: groups(&self.round_trips.0), round_trips_ns: self.round_trips.1.clone() }
            Event::Reachability { sides, apart } => Reach { groups: groups(sides), apart: apart.to_vec() }
        } else {
            Event::Delivered { from, packet } => {
                let (from, from_slot) = self.process(interner, from);
                Body::Delivered(line::Delivered { from, from_slot, packet: contents(packet) })
            }
            Event::Swim(event) => memberlist_body(interner, event)?,
            Event::Serf(SerfStep::Event(event)) => serf_body(context, event),
            Event::App(AppStep::Event(event)) => app_body(interner, event),
            Event::Program(record) => agent_body(&plan.cluster, context, record)?,
            Event::Script { entry, action, slots } => self.script(entry, self.occurrences[entry][0] - 1, ScriptStep::Acts(action), slots)?,
            Event::ScriptContinued { occurrence: (entry, nth), slots } => self.script(entry, nth, ScriptStep::Continues, slots)?,
            // All occurrences of an event have the same duration, so they end in start order.
            Event::ScriptEnded { entry } => self.script(entry, self.occurrences[entry][1] - 1, ScriptStep::Ends, &[])?,
            Event::Accepted { .. } | Event::JoinCalled(_) | Event::LookupFailed | Event::NoQuorum { .. } => return None,
        }})
    }

    fn script(&self, id: &str, nth: u32, what: ScriptStep, slots: &[Slot]) -> Option<Body> {
        let entry = self.plan.timeline.iter().find(|entry| entry.id == id)?;
        // Occurrences have the same names as in reports.
        let event = if nth == 0 { id.to_owned() } else { format!("{id}#{nth}") };
        let for_ns = entry.duration.filter(|_| entry.action.is_condition());
        let every_ns = for_ns.and(entry.repeat).map(|repeat| match repeat.every {
            RepeatInterval::Fixed(every) | RepeatInterval::Poisson(every) => every,
        });
        let name_of = match entry.action {
            Action::Join { name_of, .. } => name_of.map(|owner| self.plan.cluster.name(owner)),
            _ => None,
        };
        let nodes = self.names(slots);
        Some(Body::Script(line::Script { event, what, for_ns, every_ns, name_of, nodes }))
    }

    /// Returns the name of the process on a slot, and the slot's name in the scenario if that is
    /// different.
    fn process(&self, interner: &Interner, slot: Slot) -> (Name, Option<Name>) {
        let own = Name(self.plan.cluster.name(slot));
        match self.last_reported.get(slot.index()).and_then(|last| last.member) {
            Some(member) if own != interner.name(member) => (name(interner, member), Some(own)),
            _ => (own, None),
        }
    }

    fn to(&self, interner: &Interner, slot: Slot) -> line::To {
        let (to, to_slot) = self.process(interner, slot);
        line::To { to, to_slot }
    }

    /// Returns the other slot from which a new process has borrowed its name, if any.
    fn owner(&self, context: EventContext<'_>, member: MemberId) -> Option<String> {
        let cluster = &self.plan.cluster;
        let is_named = |slot| cluster.name(slot) == context.interner.name(member);
        let had_name = |slot: Slot| self.last_reported[slot.index()].member == Some(member);
        (!is_named(context.slot)).then_some(())?;
        let mut others = cluster.all_slots().filter(|slot| *slot != context.slot);
        Some(cluster.name(others.find(|slot| had_name(*slot) || is_named(*slot))?))
    }

    /// Returns the names of slots in the scenario.
    fn names(&self, slots: &[Slot]) -> Vec<Name> {
        slots.iter().map(|slot| Name(self.plan.cluster.name(*slot))).collect()
    }
}

/// Returns a member's address and the ID of its metadata, which is the same for equal metadata.
fn attributes(interner: &Interner, id: AttributesId) -> line::Attributes {
    let attributes = interner.attributes(id);
    line::Attributes { address: attributes.address.ip(), metadata: attributes.meta }
}

fn packet(interner: &Interner, packet: &Packet<'_>) -> line::Packet {
    let name = |member| name(interner, member);
    let (head, seq, target, nack) = match packet.primary {
        Primary::None => (Head::None, None, None, None),
        Primary::Ping { seq, target, .. } => (Head::Ping, Some(seq), Some(name(target)), None),
        Primary::IndirectPing { seq, target, nack, .. } => {
            (Head::IndirectPing, Some(seq), Some(name(target)), Some(nack))
        }
        Primary::Ack { seq, .. } => (Head::Ack, Some(seq), None, None),
        Primary::Nack { seq } => (Head::Nack, Some(seq), None, None),
    };
    let message = |own: &Message| {
        let (message, id) = (own.kind(), own.state_id());
        let state = (message != MessageKind::User).then(|| interner.state(id));
        let (about, incarnation) = state.map(|s| (name(s.member), s.incarnation)).unzip();
        let by = (state.is_some() && message != MessageKind::Alive).then(|| name(own.from()));
        line::Message { message, number: state.is_none().then_some(id.0), about, incarnation, by }
    };
    let messages = packet.messages.iter().map(message).collect();
    line::Packet { head, seq, target, nack, load: packet.purpose, bytes: packet.len, messages }
}

const fn memberlist_kind(event: &swim::Event) -> LineKind {
    use swim::Event as E;
    match event {
        E::StateChanged { .. } | E::Reaped { .. } => LineKind::State,
        E::Probing { .. } | E::IndirectProbe { .. } | E::Probed { .. } => LineKind::Probe,
        E::Accused { .. }
        | E::Confirmed { .. }
        | E::Refuted { .. }
        | E::SuspicionExpired { .. }
        | E::SuspicionOverruled { .. } => LineKind::Suspicion,
        E::Health { .. } => LineKind::Health,
        _ => LineKind::Other,
    }
}

fn memberlist_body(interner: &Interner, event: &swim::Event) -> Option<Body> {
    use swim::Event as E;
    let name = |member| name(interner, member);
    let state = |id| MemberStatus::from(interner.state(id).status);
    let if_alive = |id| Some(interner.state(id)).filter(|own| own.status == Status::Alive);
    Some(convert! { *event, {
        E::StateChanged { member, old, new, from, via } => State {
            about: name(member), old: old.map_or(MemberStatus::Unknown, state), new: state(new),
            incarnation: Some(interner.state(new).incarnation), by: Some(name(from)), via: Some(via),
            attributes: if_alive(new).map(|own| attributes(interner, own.attributes))
        }
        E::Reaped { member, old } => State {
            about: name(member), old: state(old), new: MemberStatus::Unknown, incarnation: None, attributes: None, by: None, via: None
        }
        E::Confirmed { member, from } => Confirmed { about: name(member), by: name(from) }
        E::SuspicionExpired { member, confirmations, expected, since } => Expired { about: name(member), confirmations, expected, since_ns: since.0 }
        E::SuspicionOverruled { member, since } => Overruled { about: name(member), since_ns: since.0 }
        E::Accused { member, incarnation, after } => Suspected { about: name(member), incarnation, after_ns: after }
        E::Refuted { incarnation, .. } => Refuted { incarnation }
        E::Conflict { member, claimed, .. } => Conflict { about: name(member), address: claimed.ip() }
        E::Health { old, new } => HealthScore { old, new }
        E::Probing { target, seq, score } => Probing { about: name(target), seq, health: score }
        E::IndirectProbe { target, .. } => NoDirectAck { about: name(target) }
        E::Probed { target, end, after } => Probed { what: end, about: name(target), after_ns: after }
        E::Accepted { kind } => Accepted { message: kind.into() }
        E::HandoffDropped { .. } => HandoffDropped {}
        E::Replaced => Replaced { queue: None }
        E::UserMessage { message_id } => UserMessage { number: message_id }
        E::Joined { successes, .. } => Joined { successes }
        E::LeaveReturned { in_time } => LeaveReturned { in_time }
        E::UpdateReturned { in_time } => UpdateReturned { in_time }
        E::Merged { .. } => Merged {}
        E::PushPullFailed { why, .. } => PushPullFailed { why }
        E::StreamPingFailed { why, .. } => StreamPingFailed { why }
        E::MergeRefused { member, why } => MergeRefused { about: name(member), conflict: why }
        E::Misaddressed { target, .. } => Misaddressed { about: name(target) }
        E::Reclaimed { held, .. } => NameTakenOver { about: name(interner.state(held).member) }
    } else {
        // TCP connections have lines of their own kind.
        E::Dialled { .. } | E::Connected { .. } => return None,
    }})
}

fn serf_body(context: EventContext<'_>, event: &serf::Event) -> Body {
    use serf::{Event as E, filter::Filter};
    let (name, table) = (|member| name(context.interner, member), context.payloads);
    let payload =
        |id: MessageBodyId| line::Payload { name: table.body(id).name.clone(), text: id.0 };
    let query = |params| payload(table.query_param(params).body);
    let answer_time = |params| table.query_param(params).answers_within();
    let route = |via| match via {
        Via::Own => SerfVia::Own,
        Via::Packet => SerfVia::Gossip,
        Via::PushPull => SerfVia::PushPull,
    };
    let filter = |filter: &Filter| {
        let (nodes, tag, matches) = match filter.clone() {
            Filter::Nodes(names) => (Some(names), None, None),
            Filter::Tag { tag, expression, .. } => (None, Some(tag), Some(expression)),
            // Only real agents send these, and their runs are not traced.
            Filter::Encoded(_) => (None, None, None),
        };
        line::QueryFilter { nodes, tag, matches }
    };
    let handler = |what, event| {
        let (about, ltime, event, payload) = match event {
            HandlerEvent::Member(kind, id) => (Some(name(id)), None, Handled::Member(kind), None),
            HandlerEvent::User(at, body) => (None, Some(at), Handled::User, Some(payload(body))),
            HandlerEvent::Query(at, id) => (None, Some(at), Handled::Query, Some(query(id))),
        };
        Body::Handler(line::Handler { what, about, ltime, event, payload })
    };
    convert! { *event, {
        E::Status { member, old, new } => SerfStatus { about: name(member), old, new }
        E::Member { kind, member, forced, .. } => Member { what: kind, about: name(member), forced }
        E::Flap { member } => Flap { about: name(member) }
        E::BadStateWhenLeave { member, status } => BadState { about: name(member), old: status }
        E::Intent { member, leave, ltime, via, is_new } => Intent {
            what: if leave { SerfMessage::Leave } else { SerfMessage::Join }, about: name(member), ltime, via: route(via), news: is_new
        }
        E::RefutingLeave { ltime } => RefutingLeave { ltime }
        E::User { ltime, body, via } => UserEvent { ltime, payload: payload(body), via: route(via) }
        E::OldEvent { ltime, current, body } => OldEvent { ltime, clock: current, payload: payload(body) }
        E::IgnoredEvent { ltime, body } => IgnoredEvent { ltime, payload: payload(body) }
        E::Query { ltime, id, params, source, accepted, via, .. } =>
            Query { ltime, id, payload: query(params), by: name(source), via: route(via), accepted }
        E::OldQuery { ltime, current, params } => OldQuery { ltime, clock: current, payload: query(params) }
        E::QuerySent { ltime, id, params, timeout, members } => Asked {
            ltime, id, payload: query(params), timeout_ns: timeout, members, ack: table.query_param(params).ack,
            answers: answer_time(params).is_some(), answer_ns: answer_time(params).unwrap_or(0),
            filters: table.query_param(params).filters.iter().map(filter).collect()
        }
        E::Responded { ltime, id, sent } => Responded { ltime, id, sent }
        E::AckReceived { ltime, id, from, receipt } => Ack { ltime, id, by: name(from), receipt }
        E::ResponseReceived { ltime, id, from, receipt, .. } => Response { ltime, id, by: name(from), receipt }
        E::QueryClosed { ltime, id, acks, responses } => QueryClosed { ltime, id, acks, responses }
        E::Relayed { to } => Relayed { about: name(to) }
        E::MessageReceived(ReceivedMessage::Leave(member)) => Heard { message: SerfMessage::Leave, name: name(member).0 }
        E::MessageReceived(ReceivedMessage::Join(member)) => Heard { message: SerfMessage::Join, name: name(member).0 }
        E::MessageReceived(ReceivedMessage::User(body)) => Heard { message: SerfMessage::User, name: payload(body).name }
        E::MessageReceived(ReceivedMessage::Query(params)) => Heard { message: SerfMessage::Query, name: query(params).name }
        E::QueueDepth { queue, depth } => QueueDepth { queue, depth }
        E::Pruned { queue, depth, dropped, limit } => QueuePruned { queue, depth, dropped, limit }
        E::Replaced { queue } => Replaced { queue: Some(queue) }
        E::Reconnecting { member } => Reconnecting { about: name(member) }
        E::Rejoining { member } => Rejoining { about: name(member) }
        E::Rejoined { with: Some(member) } => Rejoined { about: name(member) }
        E::Rejoined { with: None } => RejoinFailed {}
        E::NameConflict { member, .. } => NameConflict { about: name(member) }
        E::ForceLeaveReturned { member, in_time } => ForceLeaveReturned { about: name(member), in_time }
        E::LeaveTimedOut { wait } => LeaveTimedOut { wait }
        E::LeaveReturned { in_time } => LeaveReturned { in_time }
        E::TagsReturned { in_time } => TagsReturned { in_time }
        E::Reconnected { success } => Reconnected { success }
        E::Joined { successes } => Joined { successes }
        E::ConflictVote { responses, matching } => Vote { responses, matching }
        E::KeyQuery { operation, error } => KeyQuery { step: operation, refused: error }
        E::Keyring { new } => Keyring { primary: new.primary, keys: (0..u64::BITS).filter(|key| new.keys >> key & 1 == 1).collect() }
        E::KeyStepDone { step, members, responses, errors, remaining } => KeysDone { step, members, responses, errors, left: remaining }
        E::Coordinate { member, rtt, estimate } => Coordinate { about: name(member), rtt_ns: rtt, estimate_ns: estimate.max(0) as u64 }
        E::TooLarge { len, limit } => TooLarge { bytes: len, limit }
        E::ForgoingReconnect => ForgoingReconnect {}
        E::PipelineDropped => PipelineDropped {}
        E::CoordinateRejected => CoordinateRejected {}
        E::Shutdown => Shutdown {}
    } else {
        E::HandlerStarted(event) => handler(HandlerStep::Started, event),
        E::HandlerFinished(event) => handler(HandlerStep::Finished, event),
    }}
}

fn app_body(interner: &Interner, event: &app::Event) -> Body {
    use app::Event as E;
    let name = |member| name(interner, member);
    convert! { *event, {
        E::Learned { entry, via } => Learned { number: entry.key, version: entry.version, via }
        E::Notifying { group, firing, position, wait, logged } => Notifying {
            number: group, firing, position, wait_ns: wait,
            logged_ns: logged.map(|entry| entry.version), logged_firing: logged.map(|entry| entry.value != 0)
        }
        E::LateLogEntry { entry, via } => LateLogEntry { number: entry.key, logged_ns: entry.version, via }
        E::QuorumLost { since, instance } => QuorumLost { since_ns: since.0, about: instance.map(name) }
        E::QuorumLossEnded => QuorumLossEnded {}
        E::MessageDropped => MessageDropped {}
        E::SendFailed => MessageUnsent {}
        E::Pruned(dropped) => BroadcastsPruned { dropped }
        E::Replaced => Replaced { queue: None }
        E::Notified { group, firing, sent, repeat_interval } => Notified { number: group, firing, sent_ns: sent.0, repeat_ns: repeat_interval }
        E::NotificationTimedOut { group } => GivenUp { number: group }
        E::Unhealthy { instance, member, duration } => Unhealthy { number: instance, about: name(member), after_ns: duration }
        E::StaleInstance { instance, member, heartbeat } => StaleInstance { number: instance, about: name(member), heartbeat: date(heartbeat) }
        E::PacketDropped => PacketDropped {}
        E::DnsChanged { endpoint, in_dns } => Endpoint { number: endpoint, given: in_dns }
        E::ContainerGone { endpoint } => ContainerGone { number: endpoint }
        E::NetworkMembership { network, left: true } => NetworkLeft { number: network }
        E::NetworkMembership { network, left: false } => NetworkJoined { number: network }
        E::BulkSyncSent { bytes } => EndpointsSynced { bytes }
    }}
}

/// Converts a record of a Consul or Nomad agent. The agent log and the replay use the result too.
pub(crate) fn agent_body(
    cluster: &Cluster,
    context: EventContext<'_>,
    record: &Record,
) -> Option<Body> {
    use {consul::Event as E, raft::Event as Raft};
    let all = &cluster.servers.as_ref()?.applications.definitions;
    let name = |member| name(context.interner, member);
    let service = |id: u16| all.services[usize::from(id)].name.clone();
    let lock = |id: u16| all.locks[usize::from(id)].name.clone();
    Some(convert! { *record, {
        Record::RaftView { leader, ref voters } => RaftView {
            leader: leader.map(|leader| name(leader.0).0).unwrap_or_default(),
            status: leader.map_or(LeaderStatus::None, |l| if l.1 { LeaderStatus::Alive } else { LeaderStatus::Failed }),
            voters: Spaced(voters.iter().map(|voter| name(voter.0).0).collect()),
            outdated: Spaced(voters.iter().filter(|voter| voter.1).map(|voter| name(voter.0).0).collect())
        }
        Record::Reach { reachable, servers, ref unreachable } =>
            RpcReach { reachable, servers, unreachable: Spaced(unreachable.iter().map(|slot| cluster.name(*slot)).collect()) }
        Record::LeaderReach(connected) => LeaderReach { connected }
        Record::ServersChanged(failover_ns) => ServersChanged { datacenter: cluster.datacenter_name(context.slot).to_owned(), failover_ns }
        Record::Agent(status) => AgentChanged { status, datacenter: cluster.datacenter_name(context.slot).to_owned() }
        Record::Service(id, status) => ServiceChanged { service: service(id), status }
        Record::ResolverStarted(is_probe) => ResolverStarted { role: if is_probe { Resolver::Probe } else { Resolver::Application } }
        Record::HostStopped => ApplicationsStopped {}
        Record::Slow(id, sent) => DnsSlow { service: service(id), sent_ns: sent.0 }
        Record::Unanswered(id, sent, reason) => DnsUnanswered { service: service(id), sent_ns: sent.0, reason }
    } else { Record::Event(ref event, server) => convert! { *event, {
        E::Raft(Raft::Entered(role, term)) => RaftRole { role, term }
        E::Raft(Raft::LeaseExpired(since)) => LeaseExpired { contact_ns: since.0 }
        E::Raft(Raft::NewerTerm(_)) => NewerTerm { about: name(server?) }
        E::Raft(Raft::RefusedVote(_)) => VoteRefused { about: name(server?) }
        E::Raft(Raft::Changed(command)) => RaftConfiguration { command, about: name(server?) }
        E::Raft(Raft::NoPeers) => NoPeers {}
        E::Raft(Raft::Restoring(index)) => Restoring { index }
        E::Raft(Raft::Restored) => Restored {}
        E::Raft(Raft::Committed(index)) => Committed { index }
        E::Routed(_, is_probe) => RpcRoute { about: name(server?), role: if is_probe { Caller::Probe } else { Caller::Agent } }
        E::KeepAliveFailed(..) => KeepAliveFailed { about: name(server?) }
        E::Bootstrapped => Bootstrapped {}
        E::BootstrapDisabled => BootstrapDisabled {}
        E::RemovingFailed(member) => RemovingServer { about: name(member) }
        E::CleanupDenied => CleanupDenied {}
        E::Leaving => ServerLeaving {}
        E::NewLeader(member) => NewLeader { about: name(member) }
        E::WanMember(_, status) => WanMember { about: name(server?), status }
        E::WriteStarted => WriteStarted {}
        E::WriteEnded(Ok(())) => WriteSucceeded {}
        E::WriteEnded(Err(error)) => WriteFailed { error }
        E::ClientDown(member) => ClientDown { about: name(member) }
        E::ClientReady(member) => ClientReady { about: name(member) }
        E::CheckChanged(id, Some(status)) => CheckChanged { service: service(id), status }
        E::CheckChanged(id, None) => ServiceRemoved { service: service(id) }
        E::FullSync => FullSync {}
        E::Pushing(id) => SyncStarted { service: service(id) }
        E::Synced(id) => Synced { service: service(id) }
        E::SyncFailed(is_full, error) => SyncFailed { scope: if is_full { SyncScope::Full } else { SyncScope::Changes }, error }
        E::MemberChanged(member, status) => SawMember { about: name(member), status }
        E::Reconciled(member, Some(true)) => Reconciled { about: name(member), change: CatalogChange::Joined }
        E::Reconciled(member, Some(false)) => Reconciled { about: name(member), change: CatalogChange::Failed }
        E::Reconciled(member, None) => Reconciled { about: name(member), change: CatalogChange::Deregistered }
        E::Applied(Effect::Listed(on, id), _) => Instance { what: Listing::Listed, about: name(on), service: service(id) }
        E::Applied(Effect::Unlisted(on, id, _), _) => Instance { what: Listing::Unlisted, about: name(on), service: service(id) }
        E::Applied(Effect::Deregistered(on, id), _) => Instance { what: Listing::Deregistered, about: name(on), service: service(id) }
        E::Applied(Effect::Freed(session, reason), _) =>
            LockFreed { about: name(session.node), lock: lock(session.lock), session: session.nonce, reason }
        E::SessionExpired(session) => SessionExpired { about: name(session.node), lock: lock(session.lock) }
        E::LockDelayed(session) => LockDelayed { about: name(session.node), lock: lock(session.lock) }
        E::Lock(id, LockState::Holding(session)) => LockAcquired { lock: lock(id), session: session.nonce }
        E::Lock(id, LockState::Waiting) => LockWanted { lock: lock(id) }
        E::Lock(id, LockState::Idle) => LockAbandoned { lock: lock(id) }
        E::LockLost(id, reason) => LockLost { lock: lock(id), reason }
        E::Queried(_) => DnsQuery {}
        E::Resolved(id, _, Ok(ref listing)) => DnsAnswer {
            service: service(id), instances: listing.len(), listed: Spaced(listing.iter().map(|member| name(*member).0).collect())
        }
        E::Resolved(id, sent, Err(error)) => DnsFailed { service: service(id), sent_ns: sent.0, error }
    } else { E::Note(_) | E::Refused(_) => return None }}}})
}
