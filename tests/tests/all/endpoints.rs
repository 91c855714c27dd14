//! The library's nodes, connected in memory.

use std::time::{Duration, Instant};

use wavetank_protocol::{
    Config, Error, Key, Malformed, MemberStatus, Memberlist, MemberlistEvent, QueryOptions, Serf,
    SerfEvent, SerfStatus, Tags, Transmit,
};
use wavetank_tests::endpoints::memory::{Network, address, config};

fn key(byte: u8) -> Key {
    Key::new(&[byte; 32]).unwrap()
}

/// Returns nodes that have tried to join node 0, after `change` has adjusted their settings.
fn memberlists(count: usize, change: impl Fn(usize, &mut Config)) -> Network<Memberlist> {
    let mut network = Network::new(count, |i, now| {
        let mut config = config(i);
        config.meta = vec![i as u8];
        change(i, &mut config);
        Memberlist::new(config, now).unwrap()
    });
    (1..count).for_each(|i| network.call(i, |node, now| node.join(now, &[address(0)])));
    network.run(40);
    network
}

fn serfs(count: usize) -> Network<Serf> {
    let mut network = Network::new(count, |i, now| {
        let mut config = config(i);
        config.tags = Tags::from([("role".into(), ["web", "db"][i % 2].into())]);
        Serf::new(config, now).unwrap()
    });
    (1..count).for_each(|i| network.call(i, |node, now| node.join(now, &[address(0)]).unwrap()));
    network.run(40);
    network
}

fn sizes(network: &Network<Memberlist>) -> Vec<usize> {
    network.nodes.iter().flatten().map(|node| node.members().count()).collect()
}

#[test]
fn memberlist_nodes_see_updates_leaves_and_failures() {
    let mut network = memberlists(5, |_, config| {
        (config.keys, config.label) = (vec![key(1)], "blue".into());
    });
    assert_eq!(sizes(&network), [5; 5]);
    network.events[0].clear();
    network.call(1, |node, now| node.set_meta(now, b"new").unwrap());
    network.run(2);
    network.call(2, |node, now| node.leave(now, Duration::from_secs(5)));
    network.run(2);
    (network.nodes[2], network.nodes[3]) = (None, None);
    network.run(40);
    let describe = |event: &MemberlistEvent| match event {
        MemberlistEvent::Updated(m) | MemberlistEvent::Left(m) => {
            (m.address, m.status, m.meta.clone())
        }
        other => panic!("{other:?}"),
    };
    let expected = [
        (address(1), MemberStatus::Alive, b"new".to_vec()),
        (address(2), MemberStatus::Left, vec![2]),
        (address(3), MemberStatus::Dead, vec![3]),
    ];
    assert_eq!(network.events[0].iter().map(describe).collect::<Vec<_>>(), expected);
    assert_eq!(network.events[2].last(), Some(&MemberlistEvent::LeaveFinished { in_time: true }));
    assert_eq!((sizes(&network), network.errors), (vec![3; 3], Vec::new()));
}

#[test]
fn user_messages_and_state_arrive() {
    let mut network = memberlists(2, |_, _| {});
    let large = vec![7; 100_000];
    network.call(0, |node, now| {
        node.broadcast(now, b"gossip").unwrap();
        node.send_best_effort(now, address(1), b"udp").unwrap();
        node.send_reliable(now, address(1), &large).unwrap();
        node.set_local_state(b"state".to_vec()).unwrap();
        assert!(matches!(node.broadcast(now, &large), Err(Error::TooLarge { .. })));
    });
    network.run(40);
    let messages = [b"gossip".to_vec(), b"udp".to_vec(), large].map(MemberlistEvent::Message);
    let state = MemberlistEvent::RemoteState { state: b"state".to_vec(), join: false };
    assert!(messages.iter().chain([&state]).all(|event| network.events[1].contains(event)));
}

#[test]
fn a_wrong_key_or_label_keeps_a_node_out() {
    let network = memberlists(4, |i, config| {
        config.keys = vec![key(u8::from(i == 1))];
        config.label = if i == 2 { "other" } else { "blue" }.into();
    });
    assert_eq!(sizes(&network), [2, 1, 1, 2]);
    assert!(network.events[1].contains(&MemberlistEvent::JoinFinished { contacted: 0 }));
    for malformed in [Malformed::Key, Malformed::Label] {
        assert!(network.errors.contains(&malformed.into()), "{:?}", network.errors);
    }
}

#[test]
fn keys_can_be_rotated_one_node_at_a_time() {
    let mut network = memberlists(3, |_, config| config.keys = vec![key(1)]);
    for keys in [&[key(1), key(2)][..], &[key(2), key(1)], &[key(2)]] {
        for i in 0..3 {
            network.call(i, |node, _| node.set_keys(keys).unwrap());
            network.run(10);
        }
    }
    assert_eq!(network.call(0, |node, _| node.keys()), [key(2)]);
    assert_eq!((sizes(&network), network.errors), (vec![3; 3], Vec::new()));
}

#[test]
fn stalled_connections_block_no_join_and_are_closed() {
    let mut network = memberlists(1, |_, _| {});
    let start = network.now;
    let mut peer = Memberlist::new(config(1), start).unwrap();
    peer.join(start, &[address(0)]);
    let Some(Transmit::Request { bytes, .. }) = peer.poll_transmit() else { panic!() };
    network.call(0, |node, now: Instant| {
        for _ in 0..1000 {
            let id = node.accept(now);
            node.handle_data(now, id, &bytes[..10]).unwrap();
        }
        let id = node.accept(now);
        node.handle_data(now, id, &bytes).unwrap();
        assert_eq!(node.members().count(), 2);
        node.handle_timeout(now + Duration::from_secs(10));
        let transmits = std::iter::from_fn(|| node.poll_transmit());
        assert_eq!(
            transmits
                .filter(|t| matches!(t, Transmit::Close { connection } if *connection < id))
                .count(),
            1000
        );
    });
}

#[test]
fn serf_nodes_exchange_events_and_filtered_queries() {
    let mut network = serfs(5);
    let tags = Tags::from([("role".into(), "^db$".into())]);
    let options =
        QueryOptions { tags, request_ack: true, relay_factor: 1, ..QueryOptions::default() };
    network.call(0, |node, now| node.user_event(now, "deploy", b"v2").unwrap());
    network.call(0, |node, now| node.query(now, "load", b"?", &options).unwrap());
    network.run(1);
    for i in 0..5 {
        let mut deploys = 0;
        for event in std::mem::take(&mut network.events[i]) {
            match event {
                SerfEvent::User { name, payload, .. } => {
                    deploys += usize::from(name == "deploy" && payload == b"v2");
                }
                SerfEvent::Query(query) => {
                    network.call(i, |node, now| node.respond(now, query, &[i as u8]).unwrap());
                }
                _ => {}
            }
        }
        assert_eq!(deploys, 1);
    }
    network.run(10);
    let responses = network.events[0].iter().filter_map(|event| match event {
        SerfEvent::Response { from, payload, .. } => Some((from.as_str(), payload[0])),
        _ => None,
    });
    assert_eq!(responses.collect::<Vec<_>>(), [("n1", 1), ("n3", 3)]);
    assert!(matches!(network.events[0].last(), Some(SerfEvent::QueryFinished(_))));
}

#[test]
fn serf_nodes_see_tags_leaves_failures_and_forced_leaves() {
    let mut network = serfs(5);
    let tags = Tags::from([("role".into(), "cache".into())]);
    network.call(1, |node, now| node.set_tags(now, &tags).unwrap());
    network.call(2, Serf::leave);
    network.run(5);
    network.nodes[2..].fill_with(|| None);
    network.run(90);
    network.call(1, |node, now| node.force_leave(now, "n4").unwrap());
    network.run(5);
    let mut members = network.call(0, |node, _| node.members().collect::<Vec<_>>());
    members.sort_by_key(|member| member.address);
    let statuses: Vec<SerfStatus> = members.iter().map(|member| member.status).collect();
    let [alive, left, failed] = [SerfStatus::Alive, SerfStatus::Left, SerfStatus::Failed];
    assert_eq!((statuses, &members[1].tags), (vec![alive, alive, left, failed, left], &tags));
}

#[test]
fn debug_output_contains_no_key() {
    let mut config = config(0);
    config.keys = vec![key(77)];
    assert!(format!("{config:?}").contains("keys: [Key(AES-256)]"));
    let node = Serf::new(config, Instant::now()).unwrap();
    assert_eq!(format!("{node:?}"), r#"Serf(Node { name: "n0", address: 10.0.0.1:7000, .. })"#);
}
