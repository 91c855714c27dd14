//! Whatever peers send, the library and `wavetank serve` neither panic nor grow without bound.
//! `make fuzz` sets `PEER_INPUTS` to a million.

use std::{
    io::Write as _,
    net::{SocketAddr, TcpStream, UdpSocket},
    time::{Duration, Instant},
};

use wavetank::Scenario;
use wavetank_protocol::{
    Config, Key, MemberEvent, Memberlist, MemberlistEvent, Serf, SerfEvent, Transmit, serf, wire,
};
use wavetank_serve::Server;
use wavetank_tests::endpoints::{
    Node,
    hostile::{Attacker, Target},
    memory::{address, config},
};

use crate::counting;

/// The most memory that a node may use at any time, in bytes. One TCP message may expand to 40 MiB.
const MAX_BYTES: i64 = 160 << 20;

fn inputs() -> usize {
    std::env::var("PEER_INPUTS").map_or(60_000, |n| n.parse().unwrap())
}

fn memberlist(config: Config, now: Instant) -> Memberlist {
    Memberlist::new(config, now).unwrap()
}

fn serf(config: Config, now: Instant) -> Serf {
    Serf::new(config, now).unwrap()
}

/// Sends a quarter of the inputs to a node. The node is replaced periodically, because extreme
/// values can make it ignore later input.
fn attack<N: Node>(create: fn(Config, Instant) -> N, is_encrypted: bool) {
    let key = is_encrypted.then(|| Key::new(&[1; 32]).unwrap());
    let mut config = config(0);
    (config.keys, config.label) = (Vec::from_iter(key.clone()), "l".repeat(is_encrypted.into()));
    // Each reply lists all members, so this also keeps the test fast.
    config.max_members = 200;
    let members = (0..6).map(|i| (format!("n{i}"), address(i))).collect();
    let mut attacker = Attacker::new(Target { members, key, label: config.label.clone() }, 1);
    let (mut now, before) = (Instant::now(), counting::bytes());
    let (mut node, mut accepted, mut events) = (create(config.clone(), now), 0, 0);
    counting::take_peak();
    for i in 0..inputs() / 4 {
        if i % 2000 == 0 && i < inputs() / 8 {
            node = create(config.clone(), now);
        }
        now += Duration::from_millis(10);
        let result = if attacker.below(4) > 0 {
            node.handle_packet(now, address(attacker.below(6)), &attacker.packet())
        } else {
            let (id, bytes) = (node.accept(now), attacker.request());
            let (first, second) = bytes.split_at(attacker.below(bytes.len() + 1));
            node.handle_data(now, id, first).and(node.handle_data(now, id, second))
        };
        accepted += usize::from(result.is_ok());
        node.handle_timeout(now);
        while let Some(transmit) = node.poll_transmit() {
            if let Transmit::Request { connection, .. } = transmit {
                let _ = node.handle_data(now, connection, &attacker.request());
            }
        }
        events += std::iter::from_fn(|| node.poll_event()).count();
    }
    let (peak, sent) = (counting::take_peak() - before, inputs() / 4);
    println!("{sent} inputs, {accepted} accepted, {events} events, peak {} MiB", peak >> 20);
    assert!(accepted > sent / 10 && accepted < sent * 9 / 10 && events > 100);
    assert!(peak < MAX_BYTES, "{peak} bytes");
}

#[test]
fn memberlist_survives_hostile_input() {
    attack(memberlist, false);
    attack(memberlist, true);
}

#[test]
fn serf_survives_hostile_input() {
    attack(serf, false);
    attack(serf, true);
}

#[test]
fn serve_survives_hostile_input() {
    for (seed, preset) in
        (0..(inputs() / 5000) as u64).zip(["serf-local", "memberlist-local"].iter().cycle())
    {
        let text = format!(
            "version: 1\nname: t\nduration: 1h\n\
             cluster: {{preset: {preset}, nodes: 4, real_agents: 4, config: {{probe_interval: 20ms, probe_timeout: 5ms, gossip_interval: 5ms, push_pull_interval: 50ms}}}}\n\
             timeline: [{{at: 20ms, crash: node-2}}, {{at: 30ms, every: 90ms, restart: {{nodes: node-3, address: new}}}}]"
        );
        let plan = Scenario::parse(&text).unwrap().check().unwrap().plan;
        let listen = "127.0.0.1:0".parse().unwrap();
        let mut server = Server::bind(&plan, wavetank_serve::Options::new(listen)).unwrap();
        let (udp, to) = (UdpSocket::bind(listen).unwrap(), server.address());
        let simulated = (1..4)
            .map(|i| (format!("node-{i}"), SocketAddr::from(([127, 77, 0, i + 1], to.port()))));
        let real = ["a", "b"].map(|name| (name.to_owned(), udp.local_addr().unwrap()));
        let members = simulated.chain(real).chain([("node-0".to_owned(), to)]).collect();
        let mut attacker = Attacker::new(Target { members, key: None, label: String::new() }, seed);
        let before = counting::bytes();
        counting::take_peak();
        for _ in 0..1000 {
            for _ in 0..4 {
                let _ = udp.send_to(&attacker.packet(), to);
            }
            let _ = TcpStream::connect(to).unwrap().write_all(&attacker.request());
            assert!(server.step().unwrap());
            server.take_notices();
        }
        assert!(server.status().bytes_in > 100_000);
        assert!(!server.finish(None).real_agents.unwrap().is_empty());
        assert!(counting::take_peak() - before < MAX_BYTES);
    }
}

/// Returns a packet in which a new member joins, and one in which it leaves.
fn join_and_leave(number: usize) -> [Vec<u8>; 2] {
    let node = || format!("pod-{number}").into_bytes().into();
    let [mut alive, mut intent, mut user, mut dead, mut leave] = Default::default();
    let address = Some((number as u32 | 10 << 24).to_be_bytes().to_vec().into());
    let (meta, versions) = (Some(node()), Some(vec![1, 5, 2, 2, 5, 4].into()));
    wire::Alive { incarnation: 1, node: node(), address, port: 7946, meta, versions }
        .encode(&mut alive);
    serf::wire::Leave { ltime: number as u64 + 1, node: node(), prune: false }.encode(&mut intent);
    wire::Message::User(&intent).encode(&mut user);
    wire::Accusation { incarnation: 1, node: node(), from: node() }
        .encode(wire::MessageType::Dead, &mut dead);
    wire::compound::write(&[user, dead], &mut leave);
    [alive, leave]
}

/// Joins and removes 20 new members per second, and compares peak memory in the first and last
/// thirds of the run.
fn churn<N: Node>(create: fn(Config, Instant) -> N, is_leave: fn(&N::Event) -> bool) {
    let (mut now, before, mut config) = (Instant::now(), counting::bytes(), config(0));
    config.max_departed = 1000;
    let (mut node, mut leaves, mut peaks) = (create(config, now), 0, Vec::new());
    counting::take_peak();
    for number in 1..=inputs() {
        now += Duration::from_millis(50);
        for packet in join_and_leave(number) {
            node.handle_packet(now, address(1), &packet).unwrap();
        }
        node.handle_timeout(now);
        while node.poll_transmit().is_some() {}
        leaves += std::iter::from_fn(|| node.poll_event()).filter(is_leave).count();
        if number % (inputs() / 3) == 0 {
            peaks.push(counting::take_peak() - before);
        }
    }
    println!("{leaves} joins and leaves, peak bytes in each third: {peaks:?}");
    assert_eq!(leaves, inputs());
    assert!(peaks[2] < peaks[0] * 11 / 10, "{peaks:?}");
}

#[test]
fn memberlist_memory_stays_flat_under_churn() {
    churn(memberlist, |event| matches!(event, MemberlistEvent::Left(_)));
}

#[test]
fn serf_memory_stays_flat_under_churn() {
    churn(serf, |event| matches!(event, SerfEvent::Member(MemberEvent::Leave, _)));
}
