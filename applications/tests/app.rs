//! Tests applications that spread entries over memberlist, in small clusters without a network.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::collections::VecDeque;

use wavetank_applications::app::{
    App, AppNode, AppOutbox, Config, Entry, Event, Shared, StateLen,
    alertmanager::{GroupSize, NOTIFICATIONS, SILENCES},
    networkdb::{INGRESS, Location},
    ring::InstanceState,
};
use wavetank_protocol::{
    Nanos, Time, config,
    member::{AddressId, Attributes, Interner, MemberId, MemberState, Status},
    message::{Envelope, Message, Packet, Primary, Purpose},
    rng::RngKeys,
    sizes::{Contents, Sizes},
    swim::{
        self, ConvergedStart, Env, Identity, Input, Node, Outbox, StreamAction, StreamEvent, World,
    },
    time::{MINUTE, SECOND},
    view::{PlainTable, PlainView, PushPullStates},
};

enum Sent {
    Packet(AddressId, Vec<Message>),
    Action(StreamAction),
}

/// A node's outbox: records messages and events.
struct Recorder<'a> {
    from: u32,
    nodes: u32,
    sent: &'a mut VecDeque<(u32, Sent)>,
    events: &'a mut Vec<(u32, Event)>,
}

impl Outbox for Recorder<'_> {
    type SharedData = Shared;

    fn send(&mut self, to: AddressId, packet: Packet<'_>) {
        self.sent.push_back((self.from, Sent::Packet(to, packet.messages.to_vec())));
    }

    fn stream_action(&mut self, action: StreamAction) {
        self.sent.push_back((self.from, Sent::Action(action)));
    }

    fn emit(&mut self, _: swim::Event) {}
}

impl AppOutbox for Recorder<'_> {
    fn emit_app(&mut self, event: Event) {
        self.events.push((self.from, event));
    }

    fn resolve_peers(&mut self, _: &mut Vec<AddressId>) {}

    fn resolve_running(&mut self, out: &mut Vec<AddressId>) {
        out.extend((0..self.nodes).filter(|i| *i != self.from).map(AddressId));
    }

    fn zone(&self) -> u16 {
        1 + self.from as u16 % 2
    }

    fn wall_time(&self, now: Time) -> Time {
        now
    }

    fn dial_for_packet(&mut self, wait: Nanos, to: AddressId) -> Result<Nanos, Nanos> {
        if to.0 < self.nodes { Ok(wait) } else { Err(Nanos::MAX) }
    }

    fn send_connected(&mut self, _: Nanos, to: AddressId, packet: Packet<'_>) {
        self.send(to, packet);
    }
}

/// A converged cluster with probes disabled, in which packets and streams arrive instantly.
struct Cluster {
    now: Time,
    config: config::Config,
    app_configs: Vec<Config>,
    world: World<Shared>,
    push_pull_states: PushPullStates,
    nodes: Vec<(Node, PlainTable, App)>,
    sent: VecDeque<(u32, Sent)>,
    events: Vec<(u32, Event)>,
    /// The dialer, its token and the dialed node of each stream.
    streams: Vec<(u32, u32, u32)>,
}

impl Cluster {
    fn new(nodes: u32, app_config: Config) -> Self {
        Self::with(nodes, |_| app_config)
    }

    fn with(nodes: u32, app_config: impl Fn(u32) -> Config) -> Self {
        let config = config::Config { probe_interval: 0, ..config::Config::lan() };
        let mut world = World::<Shared>::new(Interner::new(4), RngKeys::new(1));
        let states: Vec<_> = (0..nodes)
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
        let mut cluster = Self {
            now: Time::ZERO,
            config,
            app_configs: (0..nodes).map(app_config).collect(),
            world,
            push_pull_states: PushPullStates::default(),
            nodes: Vec::new(),
            sent: VecDeque::new(),
            events: Vec::new(),
            streams: Vec::new(),
        };
        let start =
            ConvergedStart { ticker_age: 0, members: nodes, state_bytes: 0, cluster_age: None };
        for (i, (attributes, _)) in (0..).zip(states) {
            let identity = Identity { me: MemberId(i), attributes, rng_stream: i };
            let mut table = table.clone();
            let Self { now, config, app_configs, world, push_pull_states, sent, events, .. } =
                &mut cluster;
            let mut view = table.view(push_pull_states);
            let mut out = Recorder { from: i, nodes, sent, events };
            let mut env = Env { now: *now, config, world, view: &mut view, out: &mut out };
            let node = Node::converged(&mut env, identity, start);
            let converged = true;
            let app = App::new(&mut env, &app_configs[i as usize], identity, converged);
            cluster.nodes.push((node, table, app));
        }
        cluster
    }

    fn call(&mut self, i: u32, act: impl FnOnce(&mut AppNode<'_, PlainView<'_>, Recorder<'_>>)) {
        let Self { now, config, app_configs, world, push_pull_states, sent, events, .. } = self;
        let count = self.nodes.len() as u32;
        let (swim, table, app) = &mut self.nodes[i as usize];
        let mut view = table.view(push_pull_states);
        let mut out = Recorder { from: i, nodes: count, sent, events };
        let env = Env { now: *now, config, world, view: &mut view, out: &mut out };
        act(&mut AppNode { swim, app, config: &app_configs[i as usize], env });
    }

    fn input(&mut self, i: u32, input: Input<'_>) {
        if (i as usize) < self.nodes.len() {
            self.call(i, |node| node.handle(input));
        }
    }

    fn deliver(&mut self) {
        while let Some((from, sent)) = self.sent.pop_front() {
            match sent {
                Sent::Packet(to, messages) => {
                    let (messages, envelope) = (&messages[..], Envelope::default());
                    let (primary, purpose) = (Primary::None, Purpose::Gossip);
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

    fn run(&mut self, span: Nanos) {
        self.deliver();
        let until = self.now + span;
        loop {
            let wake = |(i, n): (u32, &(Node, _, App))| (n.0.next_wake().min(n.2.next_wake()), i);
            let next = (0..).zip(&self.nodes).map(wake).min();
            let Some((at, i)) = next.filter(|(at, _)| *at <= until) else { break };
            self.now = self.now.max(at);
            self.input(i, Input::Wake);
            self.deliver();
        }
        self.now = until;
    }

    /// Adds a watched key to one of the application's channels. Only Alertmanager has channels
    /// other than 0.
    fn add_key(&mut self, channel: u8) -> u32 {
        let key = self.world.delegates.add_key(channel);
        self.world.delegates.watch(key);
        key
    }

    /// Number of nodes that have a key.
    fn holders(&self, key: u32) -> usize {
        self.nodes.iter().filter(|(_, _, app)| app.entry(key).is_some()).count()
    }
}

#[test]
fn a_broadcast_sent_once_reaches_two_of_three_nodes() {
    let own = Config { broadcast_mult: 1, ..Config::user_program() };
    for (config, expected) in [
        (own, 2),
        (Config::user_program(), 3),
        (Config { pass_on: true, ..own }, 3),
        (Config { exchange_all: true, ..own }, 3),
    ] {
        let mut cluster = Cluster::new(3, config);
        let key = cluster.add_key(0);
        cluster.call(0, |node| node.publish(Entry { key, version: 1, value: 0, len: 50 }));
        // Two minutes include a push/pull sync. With `pass_on`, the second node forwards its one
        // copy to a random member, which may be the first node.
        cluster.run(2 * MINUTE);
        let reached = cluster.holders(key);
        assert!(reached == expected || config.pass_on && reached >= 2, "{config:?}: {reached}");
        assert_eq!(cluster.events.len(), reached - 1);
    }
}

#[test]
fn a_slow_handler_queues_messages_and_drops_the_overflow() {
    let config = Config { handling_time: SECOND, handling_queue: 3, ..Config::user_program() };
    let mut cluster = Cluster::new(2, config);
    for _ in 0..6 {
        let key = cluster.add_key(0);
        cluster.call(0, |node| {
            let by_stream = false;
            node.send(AddressId(1), Entry { key, version: 1, value: 0, len: 50 }, by_stream);
        });
    }
    cluster.run(SECOND / 2);
    assert_eq!(cluster.events, [(1, Event::MessageDropped); 2]);
    cluster.run(2 * SECOND);
    assert_eq!(cluster.events.len(), 4);
    cluster.run(2 * SECOND);
    assert_eq!(cluster.events.len(), 6);
}

#[test]
fn alertmanagers_share_silences_and_notify_once() {
    let mut cluster = Cluster::new(3, Config::alertmanager());
    let [small, large] = [0; 2].map(|_| cluster.add_key(SILENCES));
    cluster.call(0, |node| node.silence(small, 141));
    cluster.call(0, |node| node.silence(large, 3000));
    cluster.deliver();
    assert_eq!(
        (cluster.holders(small), cluster.holders(large)),
        (1, 3),
        "large silences must be sent over TCP"
    );
    cluster.run(SECOND);
    assert_eq!(cluster.holders(small), 3);
    let group = cluster.add_key(NOTIFICATIONS);
    let now = cluster.now;
    let notified = |events: &mut Vec<(u32, Event)>| -> Vec<(u32, bool, Time)> {
        let notified = |(peer, event)| match event {
            Event::Notified { firing, sent, .. } => Some((peer, firing, sent)),
            _ => None,
        };
        events.drain(..).filter_map(notified).collect()
    };
    let size = GroupSize { alerts: 1, one_alert_len: 86 };
    (0..3).for_each(|i| cluster.call(i, |node| node.alert(group, size, true)));
    cluster.run(4 * MINUTE);
    assert_eq!(notified(&mut cluster.events), [(0, true, now + 30 * SECOND)]);
    (0..3).for_each(|i| cluster.call(i, |node| node.alert(group, size, false)));
    cluster.run(4 * MINUTE);
    assert_eq!(notified(&mut cluster.events), [(0, false, now + 330 * SECOND)]);
    // A receiver that is slower than the peer timeout gets each notification twice.
    cluster.app_configs.iter_mut().for_each(|config| config.peer_timeout = SECOND);
    cluster.world.delegates.receiver.latency = 8 * SECOND / 5;
    let group = cluster.add_key(NOTIFICATIONS);
    let now = cluster.now;
    (0..3).for_each(|i| cluster.call(i, |node| node.alert(group, size, true)));
    cluster.run(MINUTE);
    let both = [0, 1].map(|i| (i, true, now + (30 + u64::from(i)) * SECOND));
    assert_eq!(notified(&mut cluster.events), both);
}

/// Entries expire after twice the `repeat_interval`, and are removed at the next quarter hour.
#[test]
fn alertmanagers_expire_old_notification_log_entries_but_keep_silences() {
    let config = Config { repeat_interval: 5 * MINUTE, ..Config::alertmanager() };
    let mut cluster = Cluster::new(2, config);
    cluster.run(60 * MINUTE);
    let keys = [SILENCES, NOTIFICATIONS, NOTIFICATIONS].map(|channel| cluster.add_key(channel));
    let written = [49, 49, 51].map(|minutes| minutes * MINUTE);
    let entries = keys.into_iter().zip(written);
    let entries = entries.map(|(key, version)| Entry { key, version, value: 0, len: 50 });
    cluster.nodes[0].2.preload(entries);
    cluster.run(2 * MINUTE);
    assert_eq!(keys.map(|key| cluster.holders(key)), [2, 1, 2]);
}

#[test]
fn a_second_instance_update_is_deferred_to_the_next_second() {
    let config = Config { heartbeat_period: 10 * MINUTE, tokens: 10, ..Config::ring() };
    let mut cluster = Cluster::new(3, config);
    let key = cluster.world.delegates.instance_key(MemberId(0));
    let version = |cluster: &Cluster, i: usize| cluster.nodes[i].2.entry(key).map(|e| e.version);
    cluster.run(3 * SECOND / 2);
    cluster.call(0, |node| node.change_instance(InstanceState::Active));
    let first = version(&cluster, 0);
    cluster.call(0, |node| node.change_instance(InstanceState::Active));
    assert_eq!(version(&cluster, 0), first);
    cluster.run(3 * SECOND);
    assert!(version(&cluster, 0) > first);
    assert_eq!(version(&cluster, 0), version(&cluster, 2));
    // A process leaves after its own messages have been sent.
    cluster.call(0, |node| {
        node.leave_ring(20 * SECOND);
    });
    cluster.run(3 * SECOND);
    let left = cluster.nodes[2].2.entry(key).expect("the tombstone exists");
    assert_eq!(left.value, InstanceState::Left as u32);
}

/// Counts an endpoint's events since the last call: added to DNS, removed from DNS, and container
/// stopped.
fn take_endpoint_events(cluster: &mut Cluster, endpoint: u32) -> [usize; 3] {
    let events = std::mem::take(&mut cluster.events);
    let count = |event| events.iter().filter(|(_, other)| *other == event).count();
    [
        count(Event::DnsChanged { endpoint, in_dns: true }),
        count(Event::DnsChanged { endpoint, in_dns: false }),
        count(Event::ContainerGone { endpoint }),
    ]
}

#[test]
fn a_swarm_resolves_containers_until_they_stop() {
    let mut cluster = Cluster::new(6, Config::networkdb());
    let members: Vec<_> = (0..6).map(MemberId).collect();
    for i in 0..6 {
        cluster.call(i, |node| node.converge_ingress(&members));
    }
    let location = Location { network: INGRESS, node: MemberId(0) };
    let endpoint = cluster.world.delegates.add_endpoint(location);
    cluster.call(0, |node| node.start_container(endpoint, 10 * SECOND));
    cluster.run(2 * SECOND);
    assert_eq!(take_endpoint_events(&mut cluster, endpoint), [6, 0, 0]);
    // The container keeps serving for two seconds after it is removed from DNS.
    cluster.run(10 * SECOND - 1);
    assert_eq!(take_endpoint_events(&mut cluster, endpoint), [0, 6, 0]);
    cluster.run(1);
    assert_eq!(take_endpoint_events(&mut cluster, endpoint), [0, 0, 1]);
}

#[test]
fn a_node_that_joins_a_network_receives_its_existing_endpoints() {
    let mut cluster = Cluster::new(4, Config::networkdb());
    let members: Vec<_> = (0..4).map(MemberId).collect();
    let web = cluster.world.delegates.network("web");
    let endpoint =
        cluster.world.delegates.add_endpoint(Location { network: web, node: MemberId(0) });
    for i in 0..4 {
        cluster.call(i, |node| node.converge_ingress(&members));
    }
    cluster.call(0, |node| node.start_container(endpoint, 0));
    cluster.run(20 * SECOND);
    assert_eq!(
        take_endpoint_events(&mut cluster, endpoint),
        [1, 0, 0],
        "the others are not in the network"
    );
    cluster.call(1, |node| node.join_network(web));
    cluster.deliver();
    assert_eq!(
        take_endpoint_events(&mut cluster, endpoint),
        [1, 0, 0],
        "joining must trigger a bulk sync"
    );
    cluster.call(1, |node| node.leave_network(web));
    cluster.run(SECOND);
    assert_eq!(take_endpoint_events(&mut cluster, endpoint), [0, 1, 0]);
    cluster.call(1, |node| node.join_network(web));
    cluster.run(SECOND);
    assert_eq!(take_endpoint_events(&mut cluster, endpoint), [1, 0, 0]);
    let planned = false;
    cluster.call(0, |node| node.stop_container(web, planned));
    cluster.run(2 * SECOND);
    assert_eq!(take_endpoint_events(&mut cluster, endpoint), [0, 2, 1]);
}

/// Before Docker 29, a node that receives a container's deletion before its creation does not store
/// the tombstone.
#[test]
fn before_docker_29_a_delete_that_arrives_first_is_discarded() {
    for before_29 in [false, true] {
        let mut cluster = Cluster::new(4, Config { before_29, ..Config::networkdb() });
        let members: Vec<_> = (0..4).map(MemberId).collect();
        for i in 0..4 {
            cluster.call(i, |node| node.converge_ingress(&members));
        }
        let location = Location { network: INGRESS, node: MemberId(0) };
        let endpoint = cluster.world.delegates.add_endpoint(location);
        cluster.call(0, |node| node.start_container(endpoint, 0));
        let planned = false;
        cluster.call(0, |node| node.stop_container(INGRESS, planned));
        cluster.run(2 * SECOND);
        assert_eq!(cluster.holders(endpoint), if before_29 { 1 } else { 4 });
    }
}

#[test]
fn a_tombstone_is_dropped_after_its_timeout() {
    let config = Config {
        heartbeat_period: 5 * SECOND,
        left_ingesters_timeout: 20 * SECOND,
        tokens: 9,
        ..Config::ring()
    };
    let mut cluster = Cluster::new(4, config);
    let key = cluster.world.delegates.instance_key(MemberId(3));
    cluster.run(10 * SECOND);
    cluster.nodes.pop();
    cluster.call(0, |node| node.forget_instance(key));
    cluster.run(10 * SECOND);
    assert_eq!(cluster.holders(key), 3);
    cluster.run(20 * SECOND);
    assert_eq!(cluster.holders(key), 0);
}

#[test]
fn tombstones_without_a_timeout_are_kept_forever() {
    let config = Config { left_ingesters_timeout: 0, tokens: 9, ..Config::ring() };
    let mut cluster = Cluster::new(3, config);
    let key = cluster.world.delegates.instance_key(MemberId(2));
    cluster.run(MINUTE);
    cluster.nodes.pop();
    cluster.call(0, |node| node.forget_instance(key));
    cluster.run(10 * MINUTE);
    let values = cluster.nodes.iter().map(|(_, _, app)| app.entry(key).map(|entry| entry.value));
    assert_eq!(values.collect::<Vec<_>>(), [Some(InstanceState::Left as u32); 2]);
}

#[test]
fn auto_forget_removes_an_instance_that_stops_heartbeating() {
    let config = Config {
        heartbeat_period: 5 * SECOND,
        auto_forget: 30 * SECOND,
        tokens: 9,
        ..Config::ring()
    };
    let mut cluster = Cluster::new(4, config);
    let key = cluster.world.delegates.instance_key(MemberId(3));
    cluster.run(20 * SECOND);
    let has = |cluster: &Cluster, i: usize| cluster.nodes[i].2.instances().any(|k| k == key);
    assert!((0..4).all(|i| has(&cluster, i)));
    cluster.nodes.pop();
    cluster.run(20 * SECOND);
    assert!((0..3).all(|i| has(&cluster, i)));
    cluster.run(20 * SECOND);
    assert!(!(0..3).any(|i| has(&cluster, i)));
}

#[test]
fn zone_aware_gossip_reaches_all_zones_with_or_without_bridges() {
    // Even and odd members form two zones, and 0 and 1 are the bridges. Without bridges, every
    // member gossips with all others.
    for bridges in [2, 0] {
        let config =
            Config { zone_aware: true, tokens: 9, heartbeat_period: MINUTE, ..Config::ring() };
        let mut cluster = Cluster::with(8, |i| Config { bridge: i < bridges, ..config });
        let key = cluster.world.delegates.instance_key(MemberId(4));
        cluster.call(4, |node| node.change_instance(InstanceState::Leaving));
        cluster.run(2 * SECOND);
        assert_eq!(cluster.holders(key), 8, "{bridges}");
    }
}

#[test]
fn a_bridge_sends_one_packet_per_tick_to_its_preferred_bridge() {
    let config = Config { zone_aware: true, tokens: 9, ..Config::ring() };
    let mut cluster = Cluster::with(3, |i| Config { bridge: i < 2, ..config });
    cluster.call(0, |node| node.change_instance(InstanceState::Leaving));
    let mut targets = Vec::new();
    while targets.is_empty() {
        let (node, _, app) = &cluster.nodes[0];
        cluster.now = node.next_wake().min(app.next_wake());
        cluster.input(0, Input::Wake);
        targets.extend(cluster.sent.drain(..).filter_map(|(_, sent)| match sent {
            Sent::Packet(to, _) => Some(to.0),
            Sent::Action(_) => None,
        }));
    }
    targets.sort_unstable();
    assert_eq!(targets, [1, 2]);
}

#[test]
fn compression_enlarges_random_states() {
    let mut interner = Interner::new(4);
    let member = interner.add_member("node-0");
    let attributes = Attributes { address: AddressId(0), meta: 0, meta_len: 0, protocol: 2 };
    let attributes = interner.intern_attributes(attributes);
    let member_state = MemberState { member, status: Status::Alive, incarnation: 1, attributes };
    interner.intern_state(member_state);
    let mut sizes = Sizes::<Shared>::default();
    let entry = sizes.state_entry(&interner, member_state).into();
    let contents = Contents { interner: &interner, delegates: &Shared::default() };
    let mut len = |len| {
        let state = StateLen { len, is_random: true };
        sizes.state(contents, &config::Config::lan(), 1, entry, Some(&state))
    };
    assert!((135_000..142_000).contains(&(len(100_000) - len(0))));
}
