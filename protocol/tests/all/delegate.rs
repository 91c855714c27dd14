//! Tests the delegate interface with a minimal delegate. It gossips notes, sends notes directly to
//! a node, and merges all notes during push/pull sync.

use std::collections::{BTreeSet, VecDeque};

use wavetank_protocol::{
    NEVER, Quirks, Time,
    config::Config,
    formulas,
    member::{AddressId, Attributes, Interner, MemberId, MemberState, Status},
    message::{Envelope, Message, Packet, Primary, Purpose},
    queue::{BroadcastName, BroadcastQueue, Budget, Notify},
    rng::RngKeys,
    sizes::{Contents, SharedDelegateData},
    swim::{
        ConvergedStart, DelegateBudget, Env, Event, Identity, Input, Node, Outbox, StreamAction,
        StreamEvent, UserState, World,
    },
    time::SECOND,
    view::{PlainTable, PlainView, PushPullStates},
};

const NODES: u32 = 5;

/// The states sent in push/pull syncs, numbered from 1.
#[derive(Debug, Default)]
struct States(Vec<BTreeSet<u32>>);

impl SharedDelegateData for States {
    type Messages = ();
    type StateLen = u32;
    type MeasuredStates = ();

    fn messages(&self) -> &() {
        &()
    }

    fn state_len(len: &u32) -> u32 {
        *len
    }

    fn state_lzw_len(_: Contents<'_, Self>, (): &mut (), _: u32, _: u64, _: &u32) -> Option<u32> {
        None
    }
}

/// A node's application state: its known notes and its broadcast queue.
#[derive(Debug, Default)]
struct Program {
    notes: BTreeSet<u32>,
    queue: BroadcastQueue,
}

/// Wraps a program as its node's delegate for one call.
struct Delegate<'a> {
    from: u32,
    program: &'a mut Program,
    sent: &'a mut VecDeque<(u32, Sent)>,
    merges: Vec<u32>,
}

enum Sent {
    Packet(AddressId, Primary, Vec<Message>),
    Action(StreamAction),
}

impl Outbox for Delegate<'_> {
    type SharedData = States;

    fn send(&mut self, to: AddressId, packet: Packet<'_>) {
        let sent = Sent::Packet(to, packet.primary, packet.messages.to_vec());
        self.sent.push_back((self.from, sent));
    }

    fn stream_action(&mut self, action: StreamAction) {
        self.sent.push_back((self.from, Sent::Action(action)));
    }

    fn emit(&mut self, event: Event) {
        match event {
            Event::UserMessage { message_id } if self.program.notes.insert(message_id) => {
                self.program.broadcast(message_id);
            }
            Event::Merged { user_state, .. } => self.merges.push(user_state),
            _ => {}
        }
    }

    fn has_broadcasts(&self) -> bool {
        !self.program.queue.is_empty()
    }

    fn get_broadcasts(&mut self, room: DelegateBudget, out: &mut Vec<Message>) {
        let transmit_limit = formulas::retransmit_limit(4, NODES);
        let budget = Budget { overhead: room.overhead, limit: room.limit, transmit_limit };
        self.program.queue.fill(budget, Quirks::HEAD.queue_id_reset, |message| out.push(message));
    }

    fn local_state(&mut self, world: &mut World<States>) -> Option<UserState<States>> {
        world.delegates.0.push(self.program.notes.clone());
        Some(UserState {
            id: world.delegates.0.len() as u32,
            len: 4 * self.program.notes.len() as u32,
        })
    }
}

impl Program {
    fn broadcast(&mut self, note: u32) {
        let id_reset = Quirks::HEAD.queue_id_reset;
        self.queue.push(BroadcastName::Unique, Message::user(note), 20, Notify::None, id_reset);
    }
}

/// A converged cluster in which packets and streams arrive instantly.
struct Cluster {
    now: Time,
    config: Config,
    world: World<States>,
    push_pull_states: PushPullStates,
    nodes: Vec<(Option<Node>, PlainTable, Program)>,
    sent: VecDeque<(u32, Sent)>,
    /// The dialer, its token and the dialed node of each stream.
    streams: Vec<(u32, u32, u32)>,
}

impl Cluster {
    fn new(config: Config) -> Self {
        let mut world = World::<States>::new(Interner::new(4), RngKeys::new(1));
        let states: Vec<_> = (0..NODES)
            .map(|i| {
                let member = world.interner.add_member(&format!("node-{i}"));
                let attributes =
                    Attributes { address: AddressId(i), meta: 0, meta_len: 0, protocol: 2 };
                let attributes = world.interner.intern_attributes(attributes);
                let state =
                    MemberState { member, status: Status::Alive, incarnation: 1, attributes };
                (attributes, world.interner.intern_state(state))
            })
            .collect();
        let table = PlainTable::of(states.iter().map(|b| b.1).collect());
        let nodes = states.iter().map(|_| (None, table.clone(), Program::default())).collect();
        let (push_pull_states, sent, streams) = Default::default();
        let mut cluster =
            Self { now: Time::ZERO, config, world, push_pull_states, nodes, sent, streams };
        let start =
            ConvergedStart { ticker_age: 0, members: NODES, state_bytes: 0, cluster_age: None };
        for (i, (attributes, _)) in (0..).zip(states) {
            let identity = Identity { me: MemberId(i), attributes, rng_stream: i };
            cluster.call(i, |node, env| *node = Some(Node::converged(env, identity, start)));
        }
        cluster
    }

    fn call(
        &mut self,
        i: u32,
        act: impl FnOnce(&mut Option<Node>, &mut Env<'_, PlainView<'_>, Delegate<'_>>),
    ) {
        let (node, table, program) = &mut self.nodes[i as usize];
        let mut out = Delegate { from: i, program, sent: &mut self.sent, merges: Vec::new() };
        let (config, world) = (&self.config, &mut self.world);
        let mut view = table.view(&mut self.push_pull_states);
        act(node, &mut Env { now: self.now, config, world, view: &mut view, out: &mut out });
        for state in out.merges {
            program.notes.extend(&self.world.delegates.0[state as usize - 1]);
        }
    }

    fn input(&mut self, i: u32, input: Input<'_>) {
        self.call(i, |node, env| node.as_mut().expect("the node is running").handle(env, input));
    }

    fn deliver(&mut self) {
        while let Some((from, sent)) = self.sent.pop_front() {
            match sent {
                Sent::Packet(to, primary, messages) => {
                    let (messages, envelope) = (&messages[..], Envelope::default());
                    let purpose = Purpose::Gossip;
                    let packet =
                        Packet { primary, messages, payload: None, envelope, len: 0, purpose };
                    self.input(to.0, Input::Packet { from: AddressId(from), packet });
                }
                Sent::Action(StreamAction::Dial { token, to, .. }) => {
                    self.streams.push((from, token, to.0));
                    self.input(from, Input::Stream(StreamEvent::Connected { token }));
                }
                Sent::Action(StreamAction::Send { token, message, .. }) => {
                    let dialled = |s: &(u32, u32, u32)| (s.0, s.1) == (from, token);
                    let stream =
                        self.streams.iter().position(dialled).expect("the stream was dialed");
                    let event = StreamEvent::Request { stream: stream as u32, message };
                    self.input(self.streams[stream].2, Input::Stream(event));
                }
                Sent::Action(StreamAction::Reply { stream, message, .. }) => {
                    let (to, token, _) = self.streams[stream as usize];
                    self.input(to, Input::Stream(StreamEvent::Reply { token, message }));
                }
                Sent::Action(StreamAction::Close { .. }) => {}
            }
        }
    }

    fn run_until(&mut self, until: Time) {
        loop {
            let wake = |(i, n): (u32, &(Option<Node>, _, _))| {
                (n.0.as_ref().map_or(NEVER, Node::next_wake), i)
            };
            let next = (0..).zip(&self.nodes).map(wake).min();
            let Some((at, i)) = next.filter(|(at, _)| *at <= until) else { return };
            self.now = self.now.max(at);
            self.input(i, Input::Wake);
            self.deliver();
        }
    }

    /// Number of nodes that have a note.
    fn holders(&self, note: u32) -> usize {
        self.nodes.iter().filter(|(_, _, program)| program.notes.contains(&note)).count()
    }
}

#[test]
fn notes_spread_by_gossip_direct_messages_and_push_pull() {
    let mut cluster = Cluster::new(Config { push_pull_interval: 10 * SECOND, ..Config::lan() });
    let [gossiped, sent, dialled, kept] =
        [0; 4].map(|_| cluster.world.interner.add_user_message(20));
    // A broadcast reaches all nodes by gossip.
    cluster.nodes[0].2.notes.insert(gossiped);
    cluster.nodes[0].2.broadcast(gossiped);
    let before_tick = true;
    cluster.call(0, |node, env| {
        node.as_mut().expect("the node is running").rearm_gossip(env, before_tick);
    });
    cluster.run_until(Time(2 * SECOND));
    assert_eq!(cluster.holders(gossiped), NODES as usize);
    // Two notes are sent to one node each, by datagram and by stream.
    cluster.call(0, |node, env| {
        let node = node.as_mut().expect("the node is running");
        node.send_best_effort(env, AddressId(1), sent);
        node.send_reliable(env, AddressId(2), dialled);
    });
    cluster.deliver();
    assert!(
        cluster.nodes[1].2.notes.contains(&sent) && cluster.nodes[2].2.notes.contains(&dialled)
    );
    // A note that is neither broadcast nor sent spreads by push/pull only.
    cluster.nodes[4].2.notes.insert(kept);
    cluster.run_until(Time(3 * SECOND));
    assert_eq!(cluster.holders(kept), 1);
    cluster.run_until(Time(60 * SECOND));
    assert_eq!(cluster.holders(kept), NODES as usize);
}
