//! A group of Serf nodes without a network. Sent messages are held until a test delivers or drops
//! them.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    ops::{Deref, DerefMut},
};

use wavetank_protocol::{
    Nanos, Time, config,
    member::{AddressId, Attributes, AttributesId, Interner, MemberId, MemberState, Status},
    message::{AckPayload, Envelope, Message, Packet, Primary, Purpose},
    order::MemberOrder,
    rng::RngKeys,
    serf::{
        self, Agent, Event, SavedSnapshot, Serf, SerfOutbox,
        coordinate::{Coordinate, CoordinateRef, CoordinateStore},
        event::QueueName,
        members::{MemberSummary, NO_RECORD, Record},
        payloads::{Answer, MessageBody, MessageBodyId, QueryParam, QueryParamId, SerfMessage},
    },
    swim::{
        self, ConvergedStart, Env, Identity, Input, Node, Outbox, ProcessStart, StreamAction,
        StreamError, StreamEvent, StreamMessage, World,
    },
    view::{PlainTable, PlainView, PushPullStateId, PushPullStates, Snapshots as _},
};

/// A packet or stream action that a node sent.
#[derive(Clone, Debug)]
pub enum Sent {
    Packet { to: AddressId, primary: Primary, messages: Vec<Message>, payload: Option<AckPayload> },
    Action(StreamAction),
}

/// Records what a node does, in order.
#[derive(Debug, Default)]
pub struct RecordingOutbox {
    pub now: Nanos,
    pub sent: VecDeque<Sent>,
    pub events: Vec<(Nanos, Event)>,
    pub swim: Vec<swim::Event>,
    /// The pool's coordinates and member table copies, borrowed for the duration of a call.
    coordinates: Option<CoordinateStore>,
    member_tables: Option<PushPullStates>,
    /// The node's Serf member table.
    pub members: PlainTable,
    /// The node's member ID.
    member: u32,
}

impl Outbox for RecordingOutbox {
    type SharedData = serf::Shared;

    fn send(&mut self, to: AddressId, packet: Packet<'_>) {
        let Packet { primary, messages, payload, .. } = packet;
        let messages = messages.to_vec();
        self.sent.push_back(Sent::Packet { to, primary, messages, payload });
    }

    fn stream_action(&mut self, action: StreamAction) {
        self.sent.push_back(Sent::Action(action));
    }

    fn emit(&mut self, event: swim::Event) {
        self.swim.push(event);
    }
}

impl SerfOutbox for RecordingOutbox {
    fn emit_serf(&mut self, event: Event) {
        self.events.push((self.now, event));
    }

    type Members<'m> = PlainView<'m>;

    fn members(&mut self) -> PlainView<'_> {
        self.members.view(self.member_tables.as_mut().expect("the pool lends this during a call"))
    }

    fn coordinate(&mut self) -> CoordinateRef<'_> {
        let store = self.coordinates.as_mut().expect("the pool lends this during a call");
        CoordinateRef { store, slot: self.member, now: Time(self.now) }
    }
}

/// One node.
#[derive(Debug)]
pub struct TestNode {
    pub node: Node,
    pub serf: Serf,
    pub table: PlainTable,
    pub out: RecordingOutbox,
    pub config: Config,
}

/// The running nodes, and other members that have only a name and an address. Member `m` has
/// address `m`.
#[derive(Debug)]
pub struct Pool {
    pub now: Nanos,
    pub world: World<serf::Shared>,
    pub push_pull_states: PushPullStates,
    /// Coordinates, by member.
    pub coordinates: Option<CoordinateStore>,
    /// Copies of Serf's member tables, for push/pull.
    member_tables: Option<PushPullStates>,
    pub agents: BTreeMap<u32, TestNode>,
    /// Whether [`Self::run_until`] leaves sent messages in the outboxes instead of delivering them.
    pub holds_sent: bool,
    /// Pairs that cannot reach each other, in either direction.
    pub blocked: BTreeSet<(u32, u32)>,
    /// The dialer and its token for each stream. Streams are numbered from 1.
    streams: Vec<(u32, u32)>,
    /// The dialed node for each dialer and token, until the dialer sends its message.
    dialled: BTreeMap<(u32, u32), u32>,
}

/// A node's settings. Dereferences to the memberlist settings.
#[derive(Clone, Debug)]
pub struct Config {
    memberlist: config::Config,
    pub serf: serf::Config,
}

impl Config {
    pub fn lan() -> Self {
        Self { memberlist: config::Config::lan(), serf: serf::Config::library() }
    }

    pub fn wan() -> Self {
        Self { memberlist: config::Config::wan(), ..Self::lan() }
    }

    pub fn local() -> Self {
        Self { memberlist: config::Config::local(), ..Self::lan() }
    }

    pub fn with(mut self, change: impl FnOnce(&mut Self)) -> Self {
        change(&mut self);
        self
    }
}

impl Deref for Config {
    type Target = config::Config;

    fn deref(&self) -> &config::Config {
        &self.memberlist
    }
}

impl DerefMut for Config {
    fn deref_mut(&mut self) -> &mut config::Config {
        &mut self.memberlist
    }
}

/// Returns settings with probes, push/pull sync and coalescing disabled.
pub fn quiet() -> Config {
    Config::lan().with(|c| {
        c.probe_interval = 0;
        c.push_pull_interval = 0;
    })
}

/// Like `quiet`, but with changed Serf settings.
pub fn quiet_with(change: impl FnOnce(&mut serf::Config)) -> Config {
    quiet().with(|c| change(&mut c.serf))
}

/// Returns members with their addresses, as listed in a snapshot.
pub fn known(members: &[u32]) -> Vec<(MemberId, AddressId)> {
    members.iter().map(|m| (MemberId(*m), AddressId(*m))).collect()
}

impl Pool {
    fn empty(names: u32) -> Self {
        let mut interner = Interner::new(4);
        for m in 0..names {
            interner.add_member(&format!("node-{m:02}"));
        }
        let is_immediate = true;
        Self {
            now: 0,
            world: World::new(interner, RngKeys::new(7)),
            push_pull_states: PushPullStates::default(),
            coordinates: Some(CoordinateStore::new(RngKeys::new(7), names, is_immediate)),
            member_tables: Some(PushPullStates::default()),
            agents: BTreeMap::new(),
            holds_sent: false,
            blocked: BTreeSet::new(),
            streams: Vec::new(),
            dialled: BTreeMap::new(),
        }
    }

    /// Creates a converged cluster of `known` alive members, of which the first `running` have
    /// nodes. The last intent of member `m` has Lamport time `m`, and all member clocks are at
    /// `known`. Another `strangers` members are unknown to all nodes.
    pub fn converged(config: &Config, running: u32, known: u32, strangers: u32) -> Self {
        let mut pool = Self::empty(known + strangers);
        let mut states = Vec::new();
        let mut all = Vec::new();
        let mut state_bytes = 0;
        for m in 0..known {
            let attributes = pool.attributes(m, 0);
            let (member, status) = (MemberId(m), Status::Alive);
            let state = MemberState { member, status, incarnation: 1, attributes };
            state_bytes += u64::from(pool.world.sizes.state_entry(&pool.world.interner, state));
            states.push(pool.world.interner.intern_state(state));
            all.push(attributes);
        }
        let World { interner, delegates: serf, .. } = &mut pool.world;
        let (summary, record_ids) =
            MemberSummary::converged(interner, MemberId(0), &all, &mut serf.records);
        let ticker_age = 0;
        let start = ConvergedStart { ticker_age, members: known, state_bytes, cluster_age: None };
        for m in 0..running {
            let tables = [states.clone(), record_ids.clone()].map(PlainTable::of);
            pool.add(m, config, tables, |env, identity| {
                Serf::converged(env, &config.serf, identity, start, &summary, ticker_age)
            });
        }
        pool
    }

    /// Adds a new node.
    pub fn create(&mut self, m: u32, config: &Config, start: SavedSnapshot) {
        self.add(m, config, Default::default(), |env, identity| {
            Serf::create(
                env,
                &config.serf,
                identity,
                ProcessStart { incarnation: 1, ticker_age: 0 },
                start,
            )
        });
    }

    /// Creates `running` new nodes that do not know each other, and `strangers` other members.
    pub fn created(config: &Config, running: u32, strangers: u32) -> Self {
        let mut pool = Self::empty(running + strangers);
        for m in 0..running {
            pool.create(m, config, SavedSnapshot::default());
        }
        pool
    }

    fn add(
        &mut self,
        m: u32,
        config: &Config,
        [mut table, members]: [PlainTable; 2],
        make: impl FnOnce(Env<'_, PlainView<'_>, RecordingOutbox>, Identity) -> (Node, Serf),
    ) {
        let attributes = self.attributes(m, 0);
        // Each process gets its own random streams, even after a restart.
        let stream = m + 100 * u32::from(self.agents.contains_key(&m));
        let identity = Identity { me: MemberId(m), attributes, rng_stream: stream };
        let (coordinates, member_tables) = (self.coordinates.take(), self.member_tables.take());
        let now = self.now;
        let mut out = RecordingOutbox {
            now,
            coordinates,
            member_tables,
            members,
            member: m,
            ..RecordingOutbox::default()
        };
        let (node, serf) = {
            let mut view = table.view(&mut self.push_pull_states);
            let env = Env {
                now: Time(self.now),
                config,
                world: &mut self.world,
                view: &mut view,
                out: &mut out,
            };
            make(env, identity)
        };
        (self.coordinates, self.member_tables) = (out.coordinates.take(), out.member_tables.take());
        self.agents.insert(m, TestNode { node, serf, table, out, config: config.clone() });
    }

    pub fn attributes(&mut self, address: u32, meta: u32) -> AttributesId {
        let meta_len = if meta == 0 { 0 } else { 8 };
        let address = AddressId(address);
        let attributes = Attributes { address, meta, meta_len, protocol: 2 };
        self.world.interner.intern_attributes(attributes)
    }

    /// Calls a node.
    pub fn call<R>(
        &mut self,
        m: u32,
        act: impl FnOnce(&mut Agent<'_, PlainView<'_>, RecordingOutbox>) -> R,
    ) -> R {
        let now = self.now;
        let TestNode { node, serf, table, out, config } =
            self.agents.get_mut(&m).expect("the node is running");
        out.now = now;
        (out.coordinates, out.member_tables) = (self.coordinates.take(), self.member_tables.take());
        let mut view = table.view(&mut self.push_pull_states);
        let env =
            Env { now: Time(now), config, world: &mut self.world, view: &mut view, out: &mut *out };
        let result = act(&mut Agent { swim: node, serf, config: &config.serf, env });
        (self.coordinates, self.member_tables) = (out.coordinates.take(), out.member_tables.take());
        result
    }

    /// A node's record of a member.
    pub fn record(&self, m: u32, member: u32) -> Record {
        let number = self.agents[&m].out.members.get(MemberId(member));
        number.map_or(NO_RECORD, |number| self.world.delegates.records.get(number))
    }

    /// A node's records of all members that it knows.
    pub fn records(&self, m: u32) -> Vec<(MemberId, Record)> {
        let all = (0..self.world.interner.member_count())
            .map(|member| (MemberId(member), self.record(m, member)));
        all.filter(|(_, record)| record.status != serf::Status::None).collect()
    }

    /// A node's coordinate, if it has one.
    pub fn coordinate(&self, m: u32) -> Option<&Coordinate> {
        let keeps = self.agents[&m].serf.has_coordinate();
        self.coordinates.as_ref().filter(|_| keeps).map(|coordinates| coordinates.coordinate(m))
    }

    pub fn input(&mut self, m: u32, input: Input<'_>) {
        self.call(m, |agent| agent.handle(input));
    }

    // ---- Messages to a node.

    /// Adds a Serf message of `len` bytes and returns its ID.
    pub fn message_of(&mut self, content: SerfMessage, len: u32) -> u32 {
        let World { interner, delegates: serf, .. } = &mut self.world;
        serf.payloads.add(interner, content, len)
    }

    pub fn receive_packet(&mut self, m: u32, messages: &[Message]) {
        self.receive_packet_with(m, Primary::None, messages, None);
    }

    fn receive_packet_with(
        &mut self,
        m: u32,
        primary: Primary,
        messages: &[Message],
        payload: Option<AckPayload>,
    ) {
        let purpose = if primary == Primary::None { Purpose::Gossip } else { Purpose::Probe };
        let envelope = Envelope::default();
        let packet = Packet { primary, messages, payload, envelope, len: 0, purpose };
        self.input(m, Input::Packet { from: AddressId(0), packet });
    }

    /// Delivers a Serf message in its own packet and returns its ID.
    pub fn receive(&mut self, m: u32, content: SerfMessage) -> u32 {
        let user = self.message_of(content, 40);
        self.receive_packet(m, &[Message::user(user)]);
        user
    }

    pub fn receive_join(&mut self, m: u32, about: u32, ltime: u64) -> u32 {
        self.receive(m, SerfMessage::Join { ltime, member: MemberId(about) })
    }

    pub fn receive_leave(&mut self, m: u32, about: u32, ltime: u64) -> u32 {
        self.receive(m, SerfMessage::Leave { ltime, member: MemberId(about), prune: false })
    }

    pub fn receive_prune(&mut self, m: u32, about: u32, ltime: u64) -> u32 {
        self.receive(m, SerfMessage::Leave { ltime, member: MemberId(about), prune: true })
    }

    pub fn body(&mut self, name: &str) -> MessageBodyId {
        self.world
            .delegates
            .payloads
            .intern_body(MessageBody { name: name.to_owned(), payload: None })
    }

    pub fn receive_event(&mut self, m: u32, name: &str, ltime: u64) -> u32 {
        let body = self.body(name);
        self.receive(m, SerfMessage::Event { ltime, body, coalesce: false })
    }

    /// Fires a user event that is never coalesced, and returns its Lamport time.
    pub fn fire_event(&mut self, m: u32, name: &str) -> u64 {
        let (body, coalesce) = (self.body(name), false);
        self.call(m, |agent| agent.user_event(body, coalesce))
            .expect("the event is within the size limit")
    }

    /// Adds a query that requests acks. With `answer_after`, each node responds after that delay.
    pub fn query_params(&mut self, relay_factor: u8, answer_after: Option<Nanos>) -> QueryParamId {
        let body = self.body("load");
        let answer = answer_after.map(|t| Answer { payload: vec![7; 4], after: (t, t) });
        self.world.delegates.payloads.add_query_param(QueryParam {
            body,
            filters: Vec::new(),
            ack: true,
            relay_factor,
            timeout: 0,
            answer,
            internal: None,
        })
    }

    /// Returns a response with the payload that [`Self::query_params`] answers with, `len` bytes long.
    pub fn answer(&mut self, len: usize) -> wavetank_protocol::serf::payloads::Response {
        self.world.delegates.payloads.intern_answer(vec![7; len])
    }

    /// Sends a query and returns its Lamport time and ID.
    pub fn ask(&mut self, m: u32, params: QueryParamId) -> (u64, u32) {
        let asked = self.call(m, |agent| agent.query(params));
        asked.expect("the query is within the size limit and supported")
    }

    /// Returns a memberlist alive message.
    pub fn alive(&mut self, member: u32, incarnation: u32) -> Message {
        self.alive_as(member, incarnation, member, 0)
    }

    pub fn alive_as(&mut self, member: u32, incarnation: u32, address: u32, meta: u32) -> Message {
        let attributes = self.attributes(address, meta);
        let (member, status) = (MemberId(member), Status::Alive);
        let state = MemberState { member, status, incarnation, attributes };
        Message::alive(self.world.interner.intern_state(state))
    }

    /// Returns a memberlist dead message.
    pub fn dead(&mut self, member: u32, incarnation: u32, from: u32) -> Message {
        let interner = &mut self.world.interner;
        let claim = interner.intern_accusation(MemberId(member), Status::Dead, incarnation);
        Message::dead(claim, MemberId(from))
    }

    pub fn report_alive(&mut self, m: u32, member: u32, incarnation: u32) {
        let message = self.alive(member, incarnation);
        self.receive_packet(m, &[message]);
    }

    pub fn report_dead(&mut self, m: u32, member: u32, incarnation: u32) {
        let message = self.dead(member, incarnation, m);
        self.receive_packet(m, &[message]);
    }

    // ---- Push/pull.

    /// Returns a push/pull state with no members.
    fn empty_list(&mut self) -> PushPullStateId {
        use wavetank_protocol::view::View;
        PlainTable::default()
            .view(&mut self.push_pull_states)
            .copy_for_push_pull(&MemberOrder::default())
    }

    fn release(&mut self, message: StreamMessage) {
        if let StreamMessage::State { members, user_state: user, .. } = message {
            self.push_pull_states.release(members);
            if let Some(list) = self.world.delegates.release(user) {
                self.member_tables
                    .as_mut()
                    .expect("the member tables are not lent out")
                    .release(list);
            }
        }
    }

    /// The state that a node would send in a push/pull now.
    pub fn state_of(&mut self, m: u32) -> StreamMessage {
        let members = self.empty_list();
        let message = StreamMessage::State { members, join: false, user_state: 0 };
        self.input(m, Input::Stream(StreamEvent::Request { stream: 0, message }));
        self.release(message);
        let out = &mut self.agents.get_mut(&m).expect("the node is running").out;
        match out.sent.pop_back() {
            Some(Sent::Action(StreamAction::Reply { message, .. })) => message,
            other => panic!("expected a reply to the request: {other:?}"),
        }
    }

    /// Returns the state without its memberlist records, leaving only Serf's part.
    pub fn without_list(&mut self, state: StreamMessage) -> StreamMessage {
        let StreamMessage::State { members, user_state: user, join } = state else {
            panic!("{state:?}")
        };
        self.push_pull_states.release(members);
        StreamMessage::State { members: self.empty_list(), user_state: user, join }
    }

    /// Merges a state into a node without releasing it.
    pub fn merge(&mut self, m: u32, state: StreamMessage) {
        let StreamMessage::State { members, user_state: user, .. } = state else {
            panic!("{state:?}")
        };
        let message = StreamMessage::State { members, join: false, user_state: user };
        self.input(m, Input::Stream(StreamEvent::Request { stream: 0, message }));
        let out = &mut self.agents.get_mut(&m).expect("the node is running").out;
        let Some(Sent::Action(StreamAction::Reply { message, .. })) = out.sent.pop_back() else {
            panic!("expected a reply to the request");
        };
        self.release(message);
    }

    /// Merges the state of node `from` into node `m`.
    pub fn merge_from(&mut self, m: u32, from: u32) {
        let state = self.state_of(from);
        self.merge(m, state);
        self.release(state);
    }

    /// Runs a push/pull sync in which each node merges the other's prior state.
    pub fn push_pull(&mut self, a: u32, b: u32) {
        let (of_a, of_b) = (self.state_of(a), self.state_of(b));
        self.merge(b, of_a);
        self.merge(a, of_b);
        self.release(of_a);
        self.release(of_b);
    }

    /// Joins node `m` through node `via` and delivers all messages.
    pub fn join(&mut self, m: u32, via: u32) {
        self.call(m, |agent| agent.join(&[AddressId(via)]));
        self.deliver();
    }

    // ---- Delivery and time.

    fn reaches(&self, a: u32, b: u32) -> bool {
        let is_blocked = self.blocked.contains(&(a, b)) || self.blocked.contains(&(b, a));
        self.agents.contains_key(&b) && !is_blocked
    }

    /// Delivers all sent messages, including any replies.
    pub fn deliver(&mut self) {
        while let Some((from, sent)) = self.next_sent() {
            match sent {
                Sent::Packet { to, primary, messages, payload } => {
                    if self.reaches(from, to.0) {
                        self.receive_packet_with(to.0, primary, &messages, payload);
                    }
                }
                Sent::Action(action) => self.act(from, action),
            }
        }
    }

    /// Drops everything that was sent.
    pub fn lose(&mut self) {
        while let Some((_, sent)) = self.next_sent() {
            if let Sent::Action(
                StreamAction::Send { message, .. } | StreamAction::Reply { message, .. },
            ) = sent
            {
                self.release(message);
            }
        }
    }

    fn next_sent(&mut self) -> Option<(u32, Sent)> {
        let pop = |(m, one): (&u32, &mut TestNode)| Some((*m, one.out.sent.pop_front()?));
        self.agents.iter_mut().find_map(pop)
    }

    fn act(&mut self, from: u32, action: StreamAction) {
        match action {
            StreamAction::Dial { token, to, .. } => {
                let step = if self.reaches(from, to.0) {
                    self.dialled.insert((from, token), to.0);
                    StreamEvent::Connected { token }
                } else {
                    StreamEvent::Failed { token, why: StreamError::Refused }
                };
                self.input(from, Input::Stream(step));
            }
            StreamAction::Send { token, message, .. } => {
                if let Some(to) = self.dialled.remove(&(from, token)) {
                    self.streams.push((from, token));
                    let stream = self.streams.len() as u32;
                    self.input(to, Input::Stream(StreamEvent::Request { stream, message }));
                }
                self.release(message);
            }
            StreamAction::Reply { stream, message, .. } => {
                let (to, token) = self.streams[stream as usize - 1];
                self.input(to, Input::Stream(StreamEvent::Reply { token, message }));
                self.release(message);
            }
            StreamAction::Close { token } => {
                self.dialled.remove(&(from, token));
            }
        }
    }

    /// The next deadline of a node.
    pub fn wake_of(&self, m: u32) -> Nanos {
        let one = &self.agents[&m];
        one.node.next_wake().min(one.serf.next_wake()).since_start()
    }

    /// Wakes all nodes at their deadlines, up to and including `until`. Delivers their messages
    /// unless [`Self::holds_sent`] is set.
    pub fn run_until(&mut self, until: Nanos) {
        let all: Vec<u32> = self.agents.keys().copied().collect();
        while let Some(next) = all.iter().map(|m| self.wake_of(*m)).min().filter(|t| *t <= until) {
            self.now = self.now.max(next);
            for &m in &all {
                if self.wake_of(m) <= self.now {
                    self.input(m, Input::Wake);
                }
            }
            if !self.holds_sent {
                self.deliver();
            }
        }
        self.now = self.now.max(until);
    }

    pub fn run_for(&mut self, span: Nanos) {
        self.run_until(self.now + span);
    }

    // ---- The state of a node.

    pub fn serf(&self, m: u32) -> &Serf {
        &self.agents[&m].serf
    }

    /// A member's status at a node, and the Lamport time of its last intent.
    pub fn status_and_ltime(&self, m: u32, member: u32) -> (serf::Status, u64) {
        let record = self.record(m, member);
        (record.status, record.ltime)
    }

    pub fn status(&self, m: u32, member: u32) -> serf::Status {
        self.status_and_ltime(m, member).0
    }

    pub fn events(&self, m: u32) -> impl DoubleEndedIterator<Item = &Event> {
        self.agents[&m].out.events.iter().map(|(_, event)| event)
    }

    /// Takes a node's events since the last call.
    pub fn take_events(&mut self, m: u32) -> Vec<Event> {
        let told =
            std::mem::take(&mut self.agents.get_mut(&m).expect("the node is running").out.events);
        told.into_iter().map(|(_, event)| event).collect()
    }

    /// Returns the times of a node's events that match `what`.
    pub fn times_of(&self, m: u32, what: impl Fn(&Event) -> bool) -> Vec<Nanos> {
        let told = &self.agents[&m].out.events;
        told.iter().filter(|(_, e)| what(e)).map(|(at, _)| *at).collect()
    }

    /// Returns the IDs of the messages in a queue, in order.
    pub fn queued(&self, m: u32, queue: QueueName) -> Vec<u32> {
        let items = self.serf(m).queues().queue(queue).items();
        items.map(|(_, item)| item.message.state_id().0).collect()
    }

    /// Returns the contents of the messages in a queue, in order.
    pub fn contents(&self, m: u32, queue: QueueName) -> Vec<SerfMessage> {
        let content = |user: u32| self.world.delegates.payloads.message(user);
        self.queued(m, queue).into_iter().map(content).collect()
    }

    /// Counts the copies of a message in a node's undelivered packets.
    pub fn times_sent(&self, m: u32, message_id: u32) -> usize {
        let messages = |sent: &Sent| match sent {
            Sent::Packet { messages, .. } => messages.clone(),
            Sent::Action(_) => Vec::new(),
        };
        let all = self.agents[&m].out.sent.iter().flat_map(messages);
        all.filter(|message| *message == Message::user(message_id)).count()
    }
}
