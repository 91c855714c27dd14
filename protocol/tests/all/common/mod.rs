//! A single node whose inputs come from a test, and an outbox that records what the node does.

use wavetank_protocol::{
    Nanos, Quirks, Time,
    config::Config,
    formulas,
    member::{
        AddressId, Attributes, AttributesId, Interner, MemberId, MemberState, MemberStateId, Status,
    },
    message::{Envelope, Message, Packet, Primary, Purpose},
    order::MemberOrder,
    queue::{Broadcast, BroadcastQueue, Budget},
    rng::RngKeys,
    swim::{
        ConvergedStart, DelegateBudget, Env, Event, Identity, Input, Node, Outbox, ProcessStart,
        StreamAction, World,
    },
    view::{PlainTable, PlainView, PushPullStateId, PushPullStates, View},
};

/// A packet that the node sent.
#[derive(Clone, Debug)]
pub struct SentPacket {
    pub at: Nanos,
    pub to: AddressId,
    pub primary: Primary,
    pub messages: Vec<Message>,
}

/// Records everything that a node does, in order. It is also the node's delegate, with a broadcast
/// queue of its own.
#[derive(Debug, Default)]
pub struct Recorder {
    pub sent: Vec<SentPacket>,
    pub actions: Vec<(Nanos, StreamAction)>,
    pub events: Vec<(Nanos, Event)>,
    pub now: Nanos,
    pub broadcasts: BroadcastQueue,
}

impl Outbox for Recorder {
    type SharedData = ();

    fn send(&mut self, to: AddressId, packet: Packet<'_>) {
        let Packet { primary, messages, .. } = packet;
        self.sent.push(SentPacket { at: self.now, to, primary, messages: messages.to_vec() });
    }

    fn stream_action(&mut self, action: StreamAction) {
        self.actions.push((self.now, action));
    }

    fn emit(&mut self, event: Event) {
        self.events.push((self.now, event));
    }

    fn has_broadcasts(&self) -> bool {
        !self.broadcasts.is_empty()
    }

    fn get_broadcasts(&mut self, room: DelegateBudget, out: &mut Vec<Message>) {
        let transmit_limit = formulas::retransmit_limit(4, 10);
        let budget = Budget { overhead: room.overhead, limit: room.limit, transmit_limit };
        self.broadcasts.fill(budget, Quirks::HEAD.queue_id_reset, |message| out.push(message));
    }
}

/// A node (member 0) and the context for calling it. Member `m` has address `m`. All times are
/// [`Nanos`] since the start.
#[derive(Debug)]
pub struct LoneNode {
    pub config: Config,
    pub world: World,
    pub table: PlainTable,
    pub push_pull_states: PushPullStates,
    pub out: Recorder,
    pub node: Node,
    pub now: Nanos,
}

pub const ME: MemberId = MemberId(0);

fn interner(members: u32) -> Interner {
    let mut interner = Interner::new(16);
    for m in 0..members {
        interner.add_member(&format!("node-{m:02}"));
    }
    interner.add_user_message(5);
    interner
}

pub fn attributes(interner: &mut Interner, address: u32, meta: u32) -> AttributesId {
    let meta_len = if meta == 0 { 0 } else { 8 };
    interner.intern_attributes(Attributes {
        address: AddressId(address),
        meta,
        meta_len,
        protocol: 2,
    })
}

impl LoneNode {
    /// Creates a node in a converged cluster of `known` members at incarnation 1. Another
    /// `strangers` members are unknown to it. Its tickers started at time 0.
    pub fn converged(config: Config, known: u32, strangers: u32) -> Self {
        let mut world = World::new(interner(known + strangers), RngKeys::new(7));
        let mut states = Vec::new();
        let mut state_bytes = 0;
        for m in 0..known {
            let attributes = attributes(&mut world.interner, m, 0);
            let (member, status) = (MemberId(m), Status::Alive);
            let state = MemberState { member, status, incarnation: 1, attributes };
            state_bytes += u64::from(world.sizes.state_entry(&world.interner, state));
            states.push(world.interner.intern_state(state));
        }
        let start =
            ConvergedStart { ticker_age: 0, members: known, state_bytes, cluster_age: None };
        Self::start(config, world, PlainTable::of(states), |env, identity| {
            Node::converged(env, identity, start)
        })
    }

    /// A new node, which knows no other member.
    pub fn created(config: Config, strangers: u32) -> Self {
        let world = World::new(interner(1 + strangers), RngKeys::new(7));
        Self::start(config, world, PlainTable::default(), |env, identity| {
            Node::create(env, identity, ProcessStart { incarnation: 1, ticker_age: 0 })
        })
    }

    fn start(
        config: Config,
        mut world: World,
        mut table: PlainTable,
        make: impl FnOnce(&mut Env<'_, PlainView<'_>, Recorder>, Identity) -> Node,
    ) -> Self {
        let identity =
            Identity { me: ME, attributes: attributes(&mut world.interner, 0, 0), rng_stream: 0 };
        let mut push_pull_states = PushPullStates::default();
        let mut out = Recorder::default();
        let node = {
            let mut view = table.view(&mut push_pull_states);
            let mut env = Env {
                now: Time::ZERO,
                config: &config,
                world: &mut world,
                view: &mut view,
                out: &mut out,
            };
            make(&mut env, identity)
        };
        Self { config, world, table, push_pull_states, out, node, now: 0 }
    }

    /// Calls the node.
    pub fn call(&mut self, act: impl FnOnce(&mut Node, &mut Env<'_, PlainView<'_>, Recorder>)) {
        self.out.now = self.now;
        let mut view = self.table.view(&mut self.push_pull_states);
        let mut env = Env {
            now: Time(self.now),
            config: &self.config,
            world: &mut self.world,
            view: &mut view,
            out: &mut self.out,
        };
        act(&mut self.node, &mut env);
    }

    pub fn input(&mut self, input: Input<'_>) {
        self.call(|node, env| node.handle(env, input));
    }

    /// The node's next deadline.
    pub fn next_wake(&self) -> Nanos {
        self.node.next_wake().since_start()
    }

    /// Wakes the node at each deadline, up to and including `until`.
    pub fn run_until(&mut self, until: Nanos) {
        while self.next_wake() <= until {
            self.now = self.now.max(self.next_wake());
            self.input(Input::Wake);
        }
        self.now = self.now.max(until);
    }

    /// Like `run_until`, but members for which `answers` returns true ack pings immediately.
    pub fn run_answered(&mut self, until: Nanos, answers: impl Fn(u32) -> bool) {
        while self.next_wake() <= until {
            self.now = self.now.max(self.next_wake());
            let before = self.out.sent.len();
            self.input(Input::Wake);
            for i in before..self.out.sent.len() {
                if let Primary::Ping { seq, target, .. } = self.out.sent[i].primary
                    && answers(target.0)
                {
                    self.packet(target.0, Primary::Ack { seq, payload: false }, &[]);
                }
            }
        }
        self.now = self.now.max(until);
    }

    pub fn run_for(&mut self, span: Nanos) {
        self.run_until(self.now + span);
    }

    pub fn packet(&mut self, from: u32, primary: Primary, messages: &[Message]) {
        let purpose = if primary == Primary::None { Purpose::Gossip } else { Purpose::Probe };
        let packet = Packet {
            primary,
            messages,
            payload: None,
            envelope: Envelope::default(),
            len: 0,
            purpose,
        };
        self.input(Input::Packet { from: AddressId(from), packet });
    }

    pub fn receive(&mut self, message: Message) {
        self.packet(1, Primary::None, &[message]);
    }

    pub fn alive(&mut self, member: u32, incarnation: u32) -> Message {
        self.alive_at(member, incarnation, member, 0)
    }

    pub fn alive_at(&mut self, member: u32, incarnation: u32, address: u32, meta: u32) -> Message {
        Message::alive(self.state(member, Status::Alive, incarnation, address, meta))
    }

    /// Interns a member state with attributes, as in a push/pull sync.
    pub fn state(
        &mut self,
        member: u32,
        status: Status,
        incarnation: u32,
        address: u32,
        meta: u32,
    ) -> MemberStateId {
        let attributes = attributes(&mut self.world.interner, address, meta);
        let member = MemberId(member);
        self.world.interner.intern_state(MemberState { member, status, incarnation, attributes })
    }

    pub fn suspect(&mut self, member: u32, incarnation: u32, from: u32) -> Message {
        let interner = &mut self.world.interner;
        let claim = interner.intern_accusation(MemberId(member), Status::Suspect, incarnation);
        Message::suspect(claim, MemberId(from))
    }

    pub fn dead(&mut self, member: u32, incarnation: u32, from: u32) -> Message {
        let interner = &mut self.world.interner;
        let claim = interner.intern_accusation(MemberId(member), Status::Dead, incarnation);
        Message::dead(claim, MemberId(from))
    }

    /// Builds a push/pull state with these records in random order. If a member appears twice, the
    /// last record wins.
    pub fn list(&mut self, states: &[MemberStateId]) -> PushPullStateId {
        let mut table = PlainTable::default();
        let mut order = MemberOrder::default();
        let mut rng = RngKeys::new(1).stream(0);
        for &id in states {
            let member = self.world.interner.state(id).member;
            if table.get(member).is_none() {
                order.insert(member, &mut rng);
            }
            table.view(&mut self.push_pull_states).set(member, id);
        }
        table.view(&mut self.push_pull_states).copy_for_push_pull(&order)
    }

    /// The node's record of a member: status and incarnation.
    pub fn record(&self, member: u32) -> Option<(Status, u32)> {
        let state = self.world.interner.state(self.table.get(MemberId(member))?);
        Some((state.status, state.incarnation))
    }

    /// Returns the node's queued broadcasts in order, each with its transmit count.
    pub fn queue(&self) -> Vec<(u32, Broadcast)> {
        self.node.queue().items().collect()
    }

    pub fn events(&self) -> impl Iterator<Item = &Event> {
        self.out.events.iter().map(|(_, event)| event)
    }

    /// Returns the start time of each probe.
    pub fn probe_starts(&self) -> Vec<Nanos> {
        let probing =
            |(at, event): &(Nanos, Event)| matches!(event, Event::Probing { .. }).then_some(*at);
        self.out.events.iter().filter_map(probing).collect()
    }

    pub fn audit(&mut self) -> Result<(), String> {
        let view = self.table.view(&mut self.push_pull_states);
        self.node.audit(&self.config, &self.world, &view)?;
        if self.table.member_count() != self.node.known() {
            return Err(format!(
                "{} known, {} in the view",
                self.node.known(),
                self.table.member_count()
            ));
        }
        Ok(())
    }
}
