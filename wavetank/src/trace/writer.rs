//! The trace writer. Lines use names instead of IDs, integer nanoseconds, and a fixed key order.

use std::{
    cell::Cell,
    collections::BTreeMap,
    fmt::Write as _,
    io::{ErrorKind, Write},
};

use serde::Serialize;
use serde_json::{Map, Value};
use wavetank_applications::Config;
use wavetank_protocol::{
    Time,
    belief::{AddressId, AttributesId, Interner, MemberId, Status},
    config::RejectReason,
    message::{Message, MessageKind, Packet, Primary, Purpose},
    serf::event::QueueName,
    swim::{Event, ProbeEnd, Refusal, StreamError, StreamKind, Via},
};
use wavetank_sim_core::{
    Slot,
    net::{DropReason, Net},
    plan::{Action, Plan, Start},
    sanitize::sanitize_json,
    watch::{
        self, AppStep, Detail, EventContext, NodeFault, Record, SerfStep, StreamStep, Transit,
        Watch,
    },
};

use super::{Filter, LineKind, network::RoundTrips};

/// The last values written for a slot.
#[derive(Clone, Debug, Default)]
pub(super) struct LastReported {
    /// The member ID of the slot's current or most recent process.
    member: Option<MemberId>,
    /// Queue depths: memberlist's, then Serf's in [`QueueName`] order.
    depths: [u32; 4],
    /// Lamport clocks.
    clocks: [u64; 3],
}

/// The number of started and ended occurrences of a timeline event.
#[derive(Clone, Copy, Debug, Default)]
struct Occurrences {
    started: u32,
    ended: u32,
}

/// A watcher that writes a run's trace. It stops writing after the first I/O error.
#[derive(Debug)]
pub struct TraceWriter<'a, O> {
    out: O,
    pub(super) plan: &'a Plan,
    filter: Filter,
    /// Set when writing has failed.
    write_error: &'a Cell<Option<ErrorKind>>,
    /// By slot.
    last_reported: Vec<LastReported>,
    /// By timeline event ID.
    occurrences: BTreeMap<String, Occurrences>,
    /// The round trips that were last written.
    pub(super) round_trips: Option<RoundTrips>,
    /// The line being written.
    pub(super) line: String,
    /// Whether the current line matches `Filter::about`.
    matches_about: bool,
    /// Whether the current line matches `Filter::node`.
    matches_node: bool,
}

impl<'a, O: Write> TraceWriter<'a, O> {
    /// Creates a writer and writes the first trace line. Any I/O error from `out` is stored in
    /// `write_error`.
    pub fn new(
        out: O,
        plan: &'a Plan,
        seed: u64,
        filter: Filter,
        write_error: &'a Cell<Option<ErrorKind>>,
    ) -> Self {
        let mut writer = Self {
            out,
            plan,
            filter,
            write_error,
            last_reported: vec![LastReported::default(); plan.cluster.slots() as usize],
            occurrences: BTreeMap::new(),
            round_trips: None,
            line: String::new(),
            matches_about: false,
            matches_node: false,
        };
        writer.run_line(seed);
        writer
    }

    /// Returns the underlying writer.
    pub fn into_inner(self) -> O {
        self.out
    }

    /// Writes the first line, with the scenario and the seed.
    fn run_line(&mut self, seed: u64) {
        if !self.begin(Time::ZERO, LineKind::Run) {
            return;
        }
        let plan = self.plan;
        self.put("scenario", &plan.name)
            .put("seed", seed)
            .put("duration_ns", plan.duration)
            .put("nodes", plan.cluster.slots())
            .put("probe_timeout_ns", plan.cluster.configs[0].probe_timeout);
        let start = match plan.cluster.start {
            Start::Converged { .. } => "converged",
            Start::Empty => "empty",
            Start::Joining { .. } => "joining",
        };
        self.put("start", start)
            .put("serf", plan.cluster.configs.iter().any(|config| config.serf.is_some()));
        if let Some(app) = plan.cluster.configs.iter().find_map(|config| config.app) {
            self.put("application", super::app::app_name(app.kind));
        }
        if let Some(servers) = &plan.cluster.servers {
            self.definitions(&servers.applications);
        }
        let mut clusters: BTreeMap<u16, Vec<Slot>> = BTreeMap::new();
        for (slot, cluster) in plan.cluster.all_slots().zip(plan.cluster.separate_clusters()) {
            clusters.entry(cluster).or_default().push(slot);
        }
        if !clusters.is_empty() {
            self.groups("clusters", &clusters.into_values().collect::<Vec<_>>());
        }
        self.end();
    }

    /// Begins a line. Returns false if the filter excludes its kind or time.
    pub(super) fn begin(&mut self, now: Time, kind: LineKind) -> bool {
        let kinds = &self.filter.kinds;
        if !(self.filter.from..=self.filter.to).contains(&now.since_start())
            || !(kinds.is_empty() || kinds.contains(&kind))
            || self.write_error.get().is_some()
        {
            return false;
        }
        self.line.clear();
        (self.matches_about, self.matches_node) = (false, false);
        let _ = write!(self.line, "{{\"time_ns\":{now},\"kind\":\"{}\"", kind.name());
        true
    }

    /// Begins a line about an event at a node. Returns false if the filter excludes it.
    fn begin_at_node(&mut self, context: EventContext<'_>, kind: LineKind) -> bool {
        if !self.begin(context.now, kind) {
            return false;
        }
        self.slot("node", context.interner, context.slot);
        self.filter.node.is_none() || self.matches_node
    }

    /// Ends a line and writes it, unless the filter excludes it.
    pub(super) fn end(&mut self) {
        if self.filter.about.is_some() && !self.matches_about
            || self.filter.node.is_some() && !self.matches_node
        {
            return;
        }
        self.line.push_str("}\n");
        if let Err(error) = self.out.write_all(sanitize_json(&self.line).as_bytes()) {
            self.write_error.set(Some(error.kind()));
        }
    }

    /// Writes the name of the process on a slot, and the slot's name in the scenario if that is
    /// different.
    pub(super) fn slot(&mut self, key: &str, interner: &Interner, slot: Slot) -> &mut Self {
        let own = self.plan.cluster.name(slot);
        let member = self.last_reported.get(slot.index()).and_then(|last| last.member);
        let name = member.map_or(own.as_str(), |member| interner.name(member));
        if key == "node" {
            let wanted = self.filter.node.as_deref();
            self.matches_node = wanted == Some(name) || wanted == Some(&own);
        }
        self.name(key, name);
        if name != own {
            let key = match key {
                "node" => "slot",
                "from" => "from_slot",
                _ => "to_slot",
            };
            self.name(key, &own);
        }
        self
    }

    /// Writes the other slot that owns a process's name, if any.
    fn write_name_owner(&mut self, context: EventContext<'_>, name: MemberId) {
        let cluster = &self.plan.cluster;
        let has_name = |&slot: &Slot| {
            let last = self.last_reported.get(slot.index());
            let had_name = last.is_some_and(|last| last.member == Some(name));
            slot != context.slot && (had_name || cluster.name(slot) == context.interner.name(name))
        };
        if let Some(owner) = cluster.all_slots().find(has_name) {
            self.put("name_of", cluster.name(owner));
        }
    }

    /// Writes a list of slots, by their names in the scenario.
    pub(super) fn slots(&mut self, slots: &[Slot]) {
        self.line.push('[');
        for &slot in slots {
            self.comma();
            let name = self.plan.cluster.name(slot);
            self.matches_node |= self.filter.node.as_ref() == Some(&name);
            self.matches_about |= self.filter.about.as_ref() == Some(&name);
            self.value(&name.as_str());
        }
        self.line.push(']');
    }

    /// Writes a comma unless this is the first item of a list.
    pub(super) fn comma(&mut self) {
        if !self.line.ends_with('[') {
            self.line.push(',');
        }
    }

    /// Writes a value as JSON.
    fn value(&mut self, value: &impl Serialize) {
        self.line.push_str(&serde_json::to_string(value).unwrap_or_default());
    }

    /// Writes a key.
    pub(super) fn key(&mut self, key: &str) {
        if !self.line.ends_with(['{', '[']) {
            self.line.push(',');
        }
        let _ = write!(self.line, "\"{key}\":");
    }

    /// Writes a key with its value.
    pub(super) fn put(&mut self, key: &str, value: impl Serialize) -> &mut Self {
        self.key(key);
        self.value(&value);
        self
    }

    /// Writes the `what` key, which names the event.
    pub(super) fn what(&mut self, what: &str) -> &mut Self {
        self.put("what", what)
    }

    /// Writes a key with the name of a node.
    fn name(&mut self, key: &str, name: &str) -> &mut Self {
        self.matches_about |= self.filter.about.as_ref().is_some_and(|about| about == name);
        self.put(key, name)
    }

    pub(super) fn member(&mut self, key: &str, interner: &Interner, member: MemberId) -> &mut Self {
        self.name(key, interner.name(member))
    }

    fn packet(&mut self, interner: &Interner, packet: &Packet<'_>) -> &mut Self {
        match packet.primary {
            Primary::None => self.put("head", "none"),
            Primary::Ping { seq, target, .. } => {
                self.put("head", "ping").put("seq", seq).member("target", interner, target)
            }
            Primary::IndirectPing { seq, target, nack, .. } => self
                .put("head", "indirect-ping")
                .put("seq", seq)
                .member("target", interner, target)
                .put("nack", nack),
            Primary::Ack { seq, .. } => self.put("head", "ack").put("seq", seq),
            Primary::Nack { seq } => self.put("head", "nack").put("seq", seq),
        };
        let probe = packet.purpose == Purpose::Probe;
        self.put("load", if probe { "probe" } else { "gossip" }).put("bytes", packet.len);
        self.key("messages");
        self.line.push('[');
        for message in packet.messages {
            self.comma();
            self.line.push('{');
            self.message(interner, *message);
            self.line.push('}');
        }
        self.line.push(']');
        self
    }

    fn message(&mut self, interner: &Interner, message: Message) {
        let kind = match message.kind() {
            MessageKind::Alive => "alive",
            MessageKind::Suspect => "suspect",
            MessageKind::Dead => "dead",
            MessageKind::User => {
                self.put("message", "user").put("number", message.belief().0);
                return;
            }
        };
        self.put("message", kind);
        let belief = interner.belief(message.belief());
        self.member("about", interner, belief.member).put("incarnation", belief.incarnation);
        if message.kind() != MessageKind::Alive {
            self.member("by", interner, message.from());
        }
    }

    /// Writes a member's address and the id of its metadata, which is the same for equal metadata.
    fn attributes(&mut self, interner: &Interner, attributes: AttributesId) -> &mut Self {
        let attributes = interner.attributes(attributes);
        self.put("address", attributes.address.ip()).put("metadata", attributes.meta)
    }

    /// Writes the keys of an event of a memberlist node.
    fn swim_event(&mut self, interner: &Interner, event: &Event) -> &mut Self {
        match *event {
            Event::BeliefChanged { member, old, new, from, via } => {
                let old = old.map_or("unknown", |old| status_name(interner.belief(old).status));
                let new = interner.belief(new);
                self.member("about", interner, member)
                    .put("old", old)
                    .put("new", status_name(new.status))
                    .put("incarnation", new.incarnation);
                if new.status == Status::Alive {
                    self.attributes(interner, new.attributes);
                }
                self.member("by", interner, from).put("via", via_name(via))
            }
            Event::Reaped { member, old } => self
                .member("about", interner, member)
                .put("old", status_name(interner.belief(old).status))
                .put("new", "unknown"),
            Event::Confirmed { member, from } => self
                .what("confirmed")
                .member("about", interner, member)
                .member("by", interner, from),
            Event::SuspicionExpired { member, confirmations, expected, since } => self
                .what("expired")
                .member("about", interner, member)
                .put("confirmations", confirmations)
                .put("expected", expected)
                .put("since_ns", since.since_start()),
            Event::SuspicionOverruled { member, since } => self
                .what("overruled")
                .member("about", interner, member)
                .put("since_ns", since.since_start()),
            Event::Accused { member, incarnation, after } => self
                .what("accuses")
                .member("about", interner, member)
                .put("incarnation", incarnation)
                .put("after_ns", after),
            Event::Refuted { incarnation, .. } => {
                self.what("refuted").put("incarnation", incarnation)
            }
            Event::Conflict { member, claimed, .. } => {
                self.what("conflict").member("about", interner, member).put("address", claimed.ip())
            }
            Event::Health { old, new } => self.put("old", old).put("new", new),
            Event::Probing { target, seq, score } => self
                .what("begun")
                .member("about", interner, target)
                .put("seq", seq)
                .put("health", score),
            Event::IndirectProbe { target, .. } => {
                self.what("no direct ack").member("about", interner, target)
            }
            Event::Probed { target, end, after } => {
                self.what(probe_end(end)).member("about", interner, target).put("after_ns", after)
            }
            Event::Accepted { kind } => self.what("accepted").put("message", status_name(kind)),
            Event::HandoffDropped { .. } => self.what("handoff dropped"),
            Event::Replaced => self.what("broadcast replaced"),
            Event::UserMessage { message_id } => {
                self.what("user message").put("number", message_id)
            }
            Event::Joined { successes, .. } => self.what("joined").put("successes", successes),
            Event::LeaveReturned { in_time } | Event::UpdateReturned { in_time } => {
                let leave = matches!(event, Event::LeaveReturned { .. });
                self.what(if leave { "leave returned" } else { "update returned" })
                    .put("in_time", in_time)
            }
            Event::Merged { .. } => self.what("merged"),
            Event::PushPullFailed { why, .. } => {
                self.what("exchange failed").put("why", stream_error(why))
            }
            Event::StreamPingFailed { why, .. } => {
                self.what("stream ping failed").put("why", stream_error(why))
            }
            Event::MergeRefused { member, why } => {
                let why = if why == Refusal::NodeId { "node ID" } else { "datacenter" };
                self.what("merge refused").member("about", interner, member).put("conflict", why)
            }
            Event::Misaddressed { target, .. } => {
                self.what("ping for another name").member("about", interner, target)
            }
            Event::Reclaimed { held, .. } => {
                self.what("name taken over").member("about", interner, interner.belief(held).member)
            }
            Event::Dialled { .. } | Event::Connected { .. } => self,
        }
    }
}

impl<O: Write> Watch for TraceWriter<'_, O> {
    fn detail(&self) -> Detail {
        Detail::Packets
    }

    fn event(&mut self, context: EventContext<'_>, event: watch::Event<'_>) {
        match event {
            watch::Event::Serf(step) => self.on_serf(context, step),
            watch::Event::App(step) => self.on_app(context, step),
            watch::Event::Sent { to, packet, transit } => {
                self.on_sent(context, to, packet, transit)
            }
            watch::Event::Refused { to, packet } => self.on_refused(context, to, packet),
            watch::Event::Unreadable { why, .. } => self.on_unreadable(context, why),
            watch::Event::Delivered { from, packet } => self.on_delivered(context, from, packet),
            watch::Event::Lost { to, packet, why } => self.on_lost(context, to, packet, why),
            watch::Event::Swim(event) => self.on_swim(context, event),
            watch::Event::Woke => self.on_woke(context),
            watch::Event::Stream { to, step } => self.on_stream(context, to, step),
            watch::Event::Process { member: name, started } => {
                self.on_process(context, name, started)
            }
            watch::Event::ProcessInfo { attributes, config } => {
                self.on_process_info(context, attributes, config)
            }
            watch::Event::Converged(slots) => self.on_converged(context.now, slots),
            watch::Event::LeaveCalled => self.on_leave_called(context),
            watch::Event::Program(record) => self.on_program(context, record),
            watch::Event::NodeFault { fault, begins } => self.on_node_fault(context, fault, begins),
            watch::Event::Queue(depth) => self.on_queue(context, depth),
            watch::Event::Script { entry, action: verb, slots } => {
                self.on_script(context.now, entry, verb, slots)
            }
            watch::Event::ScriptContinued { occurrence, slots } => {
                self.on_script_continued(context.now, occurrence, slots)
            }
            watch::Event::Network(net) => self.on_network(context.now, net),
            watch::Event::Reachability { sides, apart } => {
                self.on_reachability(context.now, sides, apart)
            }
            watch::Event::ScriptEnded { entry } => self.on_script(context.now, entry, "end", &[]),
            watch::Event::Accepted { .. } | watch::Event::JoinCalled(_) => {}
        }
    }
}

impl<O: Write> TraceWriter<'_, O> {
    pub(crate) fn on_serf(&mut self, context: EventContext<'_>, step: SerfStep<'_>) {
        match step {
            SerfStep::Event(event) => {
                if self.begin_at_node(context, LineKind::Serf) {
                    self.serf_event(context.interner, context.payloads, event).end();
                }
            }
            SerfStep::Queue(queue, depth) => self.queue_line(context, Some(queue), depth),
            SerfStep::Clocks(clocks) => {
                let last = &mut self.last_reported[context.slot.index()].clocks;
                if std::mem::replace(last, clocks) != clocks
                    && self.begin_at_node(context, LineKind::Serf)
                {
                    self.what("clocks");
                    for (key, clock) in ["member", "event", "query"].into_iter().zip(clocks) {
                        self.put(key, clock);
                    }
                    self.end();
                }
            }
            SerfStep::Coordinate(coordinate) => {
                if self.begin_at_node(context, LineKind::Serf) {
                    self.what("place")
                        .put("position", coordinate.vec)
                        .put("height", coordinate.height)
                        .put("adjustment", coordinate.adjustment)
                        .put("error", coordinate.error)
                        .end();
                }
            }
        }
    }

    pub(crate) fn on_app(&mut self, context: EventContext<'_>, step: AppStep<'_>) {
        let is_queue = matches!(step, AppStep::Queue(_));
        if is_queue && self.begin_at_node(context, LineKind::Queue) {
            self.put("queue", "broadcast").app_step(context.interner, step).end();
        } else if !is_queue && self.begin_at_node(context, LineKind::Other) {
            self.app_step(context.interner, step).end();
        }
    }

    pub(crate) fn on_sent(
        &mut self,
        context: EventContext<'_>,
        to: Slot,
        packet: &Packet<'_>,
        transit: Transit,
    ) {
        if self.begin_at_node(context, LineKind::Sent) {
            self.slot("to", context.interner, to).packet(context.interner, packet);
            if let Ok(delay) = transit.delay {
                self.put("delay_ns", delay);
            }
            if let Some(entry) = transit.fault {
                self.put("event", &self.plan.timeline[usize::from(entry)].id);
            }
            self.end();
        }
    }

    pub(crate) fn on_refused(
        &mut self,
        context: EventContext<'_>,
        to: AddressId,
        packet: &Packet<'_>,
    ) {
        if self.begin_at_node(context, LineKind::Other) {
            self.what("send refused").put("address", to.ip()).put("bytes", packet.len).end();
        }
    }

    pub(crate) fn on_unreadable(&mut self, context: EventContext<'_>, why: RejectReason) {
        if self.begin_at_node(context, LineKind::Other) {
            let why = if matches!(why, RejectReason::Label(_)) { "label" } else { "key" };
            self.what("unreadable").put("why", why).end();
        }
    }

    pub(crate) fn on_delivered(
        &mut self,
        context: EventContext<'_>,
        from: Slot,
        packet: &Packet<'_>,
    ) {
        if self.begin_at_node(context, LineKind::Delivered) {
            self.slot("from", context.interner, from).packet(context.interner, packet).end();
        }
    }

    pub(crate) fn on_lost(
        &mut self,
        context: EventContext<'_>,
        to: Slot,
        packet: &Packet<'_>,
        why: Option<DropReason>,
    ) {
        if self.begin_at_node(context, LineKind::Lost) {
            let why = match why {
                Some(DropReason::Loss) => "loss",
                Some(DropReason::Corrupt) => "corrupt",
                Some(DropReason::QueueFull) => "queue full",
                Some(DropReason::Cut) => "cut",
                None => "nobody there",
            };
            self.slot("to", context.interner, to)
                .put("why", why)
                .packet(context.interner, packet)
                .end();
        }
    }

    pub(crate) fn on_swim(&mut self, context: EventContext<'_>, event: &Event) {
        let kind = match event {
            Event::BeliefChanged { .. } | Event::Reaped { .. } => LineKind::State,
            Event::Probing { .. } | Event::IndirectProbe { .. } | Event::Probed { .. } => {
                LineKind::Probe
            }
            Event::Confirmed { .. }
            | Event::SuspicionExpired { .. }
            | Event::SuspicionOverruled { .. }
            | Event::Accused { .. }
            | Event::Refuted { .. } => LineKind::Suspicion,
            Event::Health { .. } => LineKind::Health,
            // Streams have lines of their own kind.
            Event::Dialled { .. } | Event::Connected { .. } => return,
            _ => LineKind::Other,
        };
        if self.begin_at_node(context, kind) {
            self.swim_event(context.interner, event).end();
        }
    }

    pub(crate) fn on_woke(&mut self, context: EventContext<'_>) {
        if self.begin_at_node(context, LineKind::Timer) {
            self.end();
        }
    }

    pub(crate) fn on_stream(&mut self, context: EventContext<'_>, to: Slot, step: StreamStep) {
        let load = match step.kind {
            StreamKind::Ping => "ping",
            StreamKind::State => "push/pull",
            StreamKind::Message => "gossip",
        };
        if self.begin_at_node(context, LineKind::Stream) {
            self.slot("to", context.interner, to)
                .what(step.what)
                .put("load", load)
                .put("bytes", step.bytes)
                .end();
        }
    }

    pub(crate) fn on_process(&mut self, context: EventContext<'_>, name: MemberId, started: bool) {
        let slot = context.slot.index();
        if slot >= self.last_reported.len() {
            self.last_reported.resize(slot + 1, LastReported::default());
        }
        self.last_reported[slot] = LastReported { member: Some(name), ..LastReported::default() };
        if self.begin_at_node(context, LineKind::Process) {
            self.what(if started { "started" } else { "stopped" });
            if started && context.interner.name(name) != self.plan.cluster.name(context.slot) {
                self.write_name_owner(context, name);
            }
            self.end();
        }
    }

    pub(crate) fn on_process_info(
        &mut self,
        context: EventContext<'_>,
        attributes: AttributesId,
        config: &Config,
    ) {
        if !self.begin_at_node(context, LineKind::Process) {
            return;
        }
        self.what("says");
        self.attributes(context.interner, attributes).settings(config);
        let pairs = |list: &[(String, String)]| -> Value {
            let pair = |(key, value): &(String, String)| (key.clone(), Value::from(value.as_str()));
            list.iter().map(pair).collect::<Map<_, _>>().into()
        };
        let (group, _) = self.plan.cluster.locate(context.slot);
        if !group.labels.is_empty() {
            self.put("labels", pairs(&group.labels));
        }
        let tags = context.payloads.tags(context.interner.attributes(attributes).meta);
        if !tags.is_empty() {
            self.put("tags", pairs(tags));
        }
        self.end();
    }

    pub(crate) fn on_converged(&mut self, now: Time, slots: &[Slot]) {
        if self.begin(now, LineKind::State) {
            self.what("known to each other");
            self.key("nodes");
            self.slots(slots);
            self.end();
        }
    }

    pub(crate) fn on_leave_called(&mut self, context: EventContext<'_>) {
        if self.begin_at_node(context, LineKind::Process) {
            self.what("leaves").end();
        }
    }

    pub(crate) fn on_program(&mut self, context: EventContext<'_>, record: &Record) {
        if self.begin_at_node(context, LineKind::Other) {
            self.what(record.what);
            for (key, value) in &record.fields {
                match (*key, value.parse::<u64>()) {
                    ("about", _) => self.name(key, value),
                    (
                        "term" | "index" | "contact_ns" | "sent_ns" | "session" | "instances"
                        | "reachable" | "servers",
                        Ok(number),
                    ) => self.put(key, number),
                    _ => self.put(key, value),
                };
            }
            self.end();
        }
    }

    pub(crate) fn on_node_fault(
        &mut self,
        context: EventContext<'_>,
        fault: NodeFault,
        begins: bool,
    ) {
        if self.begin_at_node(context, LineKind::Process) {
            self.what(if begins { "suffers" } else { "recovers" }).put("fault", fault.name()).end();
        }
    }

    pub(crate) fn on_queue(&mut self, context: EventContext<'_>, depth: u32) {
        self.queue_line(context, None, depth);
    }

    pub(crate) fn on_script(&mut self, now: Time, entry: &str, verb: &'static str, slots: &[Slot]) {
        let count = self.occurrences.entry(entry.to_owned()).or_default();
        // All occurrences of an event have the same duration, so they end in start order.
        let occurrences = if verb == "end" { &mut count.ended } else { &mut count.started };
        *occurrences += 1;
        let occurrence = *occurrences - 1;
        self.script_line(now, (entry, occurrence), verb, slots);
    }

    pub(crate) fn on_script_continued(
        &mut self,
        now: Time,
        occurrence: (&str, u32),
        slots: &[Slot],
    ) {
        self.script_line(now, occurrence, "goes on", slots);
    }

    pub(crate) fn on_network(&mut self, now: Time, net: &Net) {
        self.round_trips(now, net);
    }

    pub(crate) fn on_reachability(&mut self, now: Time, sides: &[Vec<Slot>], apart: &[(u32, u32)]) {
        if self.begin(now, LineKind::Reach) {
            self.groups("groups", sides);
            // Index pairs into `sides` that cannot exchange data directly by UDP or TCP.
            self.put("apart", apart).end();
        }
    }
}

impl<O: Write> TraceWriter<'_, O> {
    /// Writes a broadcast queue's depth if it has changed. `queue` is `None` for memberlist's
    /// queue.
    fn queue_line(&mut self, context: EventContext<'_>, queue: Option<QueueName>, depth: u32) {
        let i = queue.map_or(0, |queue| queue as usize + 1);
        let last = &mut self.last_reported[context.slot.index()].depths[i];
        if std::mem::replace(last, depth) != depth && self.begin_at_node(context, LineKind::Queue) {
            let name = queue.map_or("memberlist".to_owned(), |queue| queue.name().to_lowercase());
            self.put("queue", name).put("depth", depth).end();
        }
    }

    /// Writes a timeline event. It matches `Filter::node` if it targets that node.
    fn script_line(
        &mut self,
        now: Time,
        (entry, occurrence): (&str, u32),
        what: &str,
        slots: &[Slot],
    ) {
        if self.begin(now, LineKind::Script) {
            // Occurrences have the same names as in reports.
            match occurrence {
                0 => self.put("event", entry),
                n => self.put("event", format!("{entry}#{n}")),
            };
            self.what(what);
            self.fault_times(entry);
            let action = self.plan.timeline.iter().find(|e| e.id == entry).map(|e| &e.action);
            if let Some(&Action::Join { name_of: Some(owner), .. }) = action {
                self.put("name_of", self.plan.cluster.name(owner));
            }
            self.key("nodes");
            self.slots(slots);
            self.end();
        }
    }
}

fn stream_error(error: StreamError) -> &'static str {
    match error {
        StreamError::Refused => "refused",
        StreamError::TimedOut => "no answer",
        StreamError::Reset => "reset",
        StreamError::Closed => "closed",
        StreamError::Remote(_) => "unreadable there",
        StreamError::Unreadable(_) => "unreadable here",
    }
}

/// Returns memberlist's name for a member status.
pub(crate) fn status_name(status: Status) -> &'static str {
    match status {
        Status::Alive => "alive",
        Status::Suspect => "suspect",
        Status::Dead => "dead",
        Status::Left => "left",
    }
}

fn via_name(via: Via) -> &'static str {
    match via {
        Via::Packet => "packet",
        Via::PushPull => "push/pull",
        Via::Own => "own",
    }
}

fn probe_end(end: ProbeEnd) -> &'static str {
    match end {
        ProbeEnd::Direct => "direct ack",
        ProbeEnd::Late => "late or relayed ack",
        ProbeEnd::Stream => "saved by a stream",
        ProbeEnd::Failed => "failed",
        ProbeEnd::Unsent => "could not be written",
    }
}
