//! Validation of the embeddable nodes' settings.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use proptest::{collection::vec, prelude::*, sample::select};
use wavetank_protocol::{
    Config, ConfigError, Error, Key, Memberlist, QueryOptions, Serf, SerfEvent,
};
use wavetank_tests::endpoints::{
    Node,
    memory::{Network, address, config},
};

const YEAR: Duration = Duration::from_secs(365 * 86_400);

fn serf_error(change: impl FnOnce(&mut Config)) -> String {
    let mut config = config(0);
    change(&mut config);
    Serf::new(config, Instant::now()).unwrap_err().to_string()
}

#[test]
fn errors_name_the_setting_and_the_fix() {
    let errors = [
        serf_error(|c| c.gossip_interval = Duration::from_nanos(200)),
        serf_error(|c| c.tcp_timeout = Duration::ZERO),
        serf_error(|c| c.tombstone_timeout = 2 * YEAR),
        serf_error(|c| c.protocol_version = 6),
        serf_error(|c| c.udp_buffer_size = 100),
        serf_error(|c| c.udp_buffer_size = 1000),
        serf_error(|c| c.user_event_size_limit = 9000),
        serf_error(|c| (c.udp_buffer_size, c.name) = (512, "n".repeat(500))),
        serf_error(|c| c.name.clear()),
        serf_error(|c| c.address = "0.0.0.0:7946".parse().unwrap()),
        serf_error(|c| c.keys = vec![Key::generate(); 33]),
        serf_error(|c| _ = c.tags.insert("role".into(), "x".repeat(600))),
        serf_error(|c| c.meta = vec![1]),
    ];
    let expected = [
        "`gossip_interval`: found 200ns; use zero or a duration from 1ms to 10 minutes",
        "`tcp_timeout`: found 0ns; use a duration from 1ms to 365 days",
        "`tombstone_timeout`: found 63072000s; use a duration from 1ms to 365 days",
        "`protocol_version`: found 6; use a number from 1 to 5",
        "`udp_buffer_size`: found 100; use a number from 512 to 65000",
        "`udp_buffer_size`: found 1000; use at least 1029, or reduce `query_size_limit`",
        "`udp_buffer_size`: found 1400; use at least 9005, or reduce `user_event_size_limit`",
        "`udp_buffer_size`: found 512; use at least 581, or reduce `name` or `tags`",
        "`name`: found 0 bytes; use 1 to 512 bytes",
        "`address`: peers cannot reach 0.0.0.0:7946; use a specific IP address and port",
        "`keys`: found 33 keys; use at most 32",
        "`tags`: found 610 bytes; use 0 to 512 bytes",
        "`meta`: Serf stores its tags in the metadata; use `tags` instead",
    ];
    assert_eq!(errors, expected.map(|text| format!("invalid {text}")));
}

#[test]
fn the_largest_accepted_metadata_spreads_by_gossip() {
    let mut network = Network::new(2, |i, now| {
        let mut config = config(i);
        (config.udp_buffer_size, config.push_pull_interval) = (512, Duration::ZERO);
        Memberlist::new(config, now).unwrap()
    });
    network.call(1, |node, now| node.join(now, &[address(0)]));
    network.run(1);
    let result = network.call(1, |node, now| node.set_meta(now, &[7; 512]));
    let Err(Error::TooLarge { len: 512, limit }) = result else { panic!("{result:?}") };
    network.call(1, |node, now| node.set_meta(now, &vec![7; limit]).unwrap());
    network.run(1);
    assert_eq!(network.call(0, |node, _| node.member("n1")).unwrap().meta, vec![7; limit]);
}

/// A random value for a setting of any type.
#[derive(Clone, Copy, Debug)]
struct Value(Duration, u32);

fn value() -> impl Strategy<Value = Option<Value>> {
    let limits = [Duration::from_millis(1), Duration::from_secs(600), YEAR];
    let invalid = [Duration::ZERO, Duration::from_nanos(1), Duration::MAX];
    let duration = prop_oneof![
        3 => select(limits.to_vec()),
        2 => select(invalid.to_vec()),
        1 => (any::<u64>(), 0..64).prop_map(|(nanos, shift)| Duration::from_nanos(nanos >> shift)),
    ];
    let limits = [0, 1, 5, 512, 1000, 9216, 65_000, 65_536, 100_000, 1_000_000_000, u32::MAX];
    let number = prop_oneof![
        3 => select(limits.to_vec()),
        1 => select(vec![0, 1, 1000]),
        1 => (any::<u32>(), 0..32).prop_map(|(number, shift)| number >> shift),
    ];
    proptest::option::weighted(0.7, (duration, number).prop_map(|(d, n)| Value(d, n)))
}

type Setter = fn(&mut Config, Value);

macro_rules! setters {
    ($($($name:ident)* => $convert:expr;)*) => {
        &[$($((stringify!($name), |config, value| config.$name = $convert(value)),)*)*]
    };
}

const SETTERS: &[(&str, Setter)] = setters! {
    probe_interval probe_timeout gossip_interval gossip_to_the_dead_time dead_node_reclaim_time
    push_pull_interval tcp_timeout broadcast_timeout leave_propagate_delay reap_interval
    reconnect_interval reconnect_timeout tombstone_timeout recent_intent_timeout
    queue_check_interval => |Value(duration, _)| duration;

    max_members max_departed indirect_checks awareness_max_multiplier suspicion_mult
    suspicion_max_timeout_mult gossip_nodes retransmit_mult udp_buffer_size handoff_queue_depth
    max_queue_depth min_queue_depth event_buffer query_buffer query_timeout_mult query_size_limit
    query_response_size_limit user_event_size_limit => |Value(_, number)| number;

    protocol_version serf_protocol_version => |Value(_, number)| number as u8;

    disable_tcp_pings enable_compression gossip_verify_incoming gossip_verify_outgoing
    skip_inbound_label_check replay_on_join enable_name_conflict_resolution
    disable_coordinates => |Value(_, number)| number % 2 == 1;

    label => |Value(_, number)| "l".repeat(number as usize % 257);
    keys => |Value(_, number)| vec![Key::new(&[1; 16]).unwrap(); number as usize % 34];
};

/// Creates a node with the given values, except for those that validation rejects.
fn create<N>(
    new: fn(Config, Instant) -> Result<N, ConfigError>,
    values: &[Option<Value>],
    index: usize,
    now: Instant,
) -> N {
    let mut rejected = BTreeSet::new();
    loop {
        let mut config = config(index);
        for (&(name, set), value) in SETTERS.iter().zip(values) {
            value.filter(|_| !rejected.contains(name)).inspect(|&value| set(&mut config, value));
        }
        match new(config, now) {
            Ok(node) => return node,
            Err(error) => {
                // The message may name a second setting as another way to fix the first.
                let message = error.to_string();
                let mut named = SETTERS.iter().filter(|s| message.contains(&format!("`{}`", s.0)));
                assert!(named.any(|setter| rejected.insert(setter.0)), "{message}");
            }
        }
    }
}

/// Runs the nodes through their next timers, then suspends them for a year.
fn advance<N: Node>(network: &mut Network<N>) {
    let end = network.now + YEAR;
    (0..20).for_each(|_| network.step(end));
    network.now += YEAR;
    for node in network.nodes.iter_mut().flatten() {
        node.handle_timeout(network.now);
        assert!(node.poll_timeout().is_none_or(|deadline| deadline > network.now));
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, failure_persistence: None, ..Default::default() })]

    #[test]
    fn no_settings_make_a_memberlist_node_panic_or_hang(values in vec(value(), SETTERS.len())) {
        let mut network = Network::new(4, |i, now| create(Memberlist::new, &values, i, now));
        (1..4).for_each(|i| network.call(i, |node, now| node.join(now, &[address(0)])));
        advance(&mut network);
        network.nodes[3] = None;
        network.call(0, |node, now| {
            (0..300).for_each(|i: u16| node.broadcast(now, &i.to_be_bytes()).unwrap());
            node.set_meta(now, b"meta").unwrap();
        });
        advance(&mut network);
        network.call(1, |node, now| node.leave(now, Duration::MAX));
        advance(&mut network);
    }

    #[test]
    fn no_settings_make_a_serf_node_panic_or_hang(values in vec(value(), SETTERS.len())) {
        let mut network = Network::new(4, |i, now| create(Serf::new, &values, i, now));
        (1..4).for_each(|i| network.call(i, |node, now| node.join(now, &[address(0)]).unwrap()));
        advance(&mut network);
        network.nodes[3] = None;
        // The size limits may reject these calls.
        network.call(0, |node, now| {
            let _ = node.user_event(now, "deploy", b"v2");
            for timeout in [None, Some(Duration::ZERO), Some(Duration::MAX)] {
                let mut options = QueryOptions::default();
                (options.timeout, options.request_ack, options.relay_factor) = (timeout, true, 2);
                let _ = node.query(now, "load", b"", &options);
            }
            while let Some(event) = node.poll_event() {
                if let SerfEvent::Query(query) = event {
                    let _ = node.respond(now, query, b"1");
                }
            }
        });
        advance(&mut network);
        network.call(0, |node, now| _ = node.force_leave_and_prune(now, "n2"));
        network.call(1, Serf::leave);
        advance(&mut network);
    }
}
