//! Tests for faults, partitions and blocks.

use super::*;
use crate::plan::{
    Bandwidth, Candidates, Delay, Direction, JitterShape, PathSelector, Reorder, Selector,
    Transport,
};

fn delay(latency: Nanos, jitter: Nanos) -> PathFault {
    let correlation = p(0.5);
    PathFault::Delay(Delay { latency, jitter, correlation, distribution: JitterShape::Normal })
}

fn loss(share: f64) -> PathFault {
    PathFault::Loss(Loss::Independent(p(share)))
}

#[test]
fn faults_compose() {
    let mut net = net(LinkSpec { loss: Loss::Independent(p(0.1)), ..spec() });
    net.apply(0, &fault(loss(0.2)));
    net.apply(1, &fault(loss(0.3)));
    assert_close(share(&mut net, DropReason::Loss, 200_000), 1.0 - 0.9 * 0.8 * 0.7, 0.005);
    net.apply(2, &fault(delay(2 * MS, 0)));
    net.apply(3, &fault(delay(3 * MS, 0)));
    assert!(flights(&mut net, Slot(0), 100).iter().flatten().all(|&flight| flight == 6 * MS));
}

#[test]
fn concurrent_occurrences_of_one_fault_are_independent() {
    let mut net = net(spec());
    net.apply(0, &fault(loss(0.5)));
    net.apply(0, &fault(loss(0.5)));
    assert_close(share(&mut net, DropReason::Loss, 100_000), 0.75, 0.01);
}

#[test]
fn a_fault_does_not_change_the_draws_of_another_fault() {
    let latency = lognormal();
    let before = {
        let mut net = net(LinkSpec { latency: latency.clone(), ..spec() });
        net.apply(4, &fault(delay(20 * MS, 3 * MS)));
        net.apply(5, &fault(loss(0.2)));
        flights(&mut net, Slot(9), 3000)
    };
    let others = [
        fault(loss(0.4)),
        fault(PathFault::Loss(Loss::FourState {
            p13: p(0.1),
            p31: p(0.3),
            p32: p(0.1),
            p23: p(0.5),
            p14: p(0.1),
        })),
        fault(PathFault::Corrupt(uncorrelated(0.4))),
        fault(PathFault::Duplicate(uncorrelated(0.4))),
        Condition::Partition {
            groups: vec![slots(0..50), slots(50..100)],
            direction: Direction::Both,
            streams_open: false,
        },
    ];
    for other in others {
        let mut net = net(LinkSpec { latency: latency.clone(), ..spec() });
        let id = net.apply(1, &other);
        net.apply(4, &fault(delay(20 * MS, 3 * MS)));
        net.apply(5, &fault(loss(0.2)));
        let after = flights(&mut net, Slot(9), 3000);
        let mut both = 0;
        for (before, after) in before.iter().zip(&after) {
            assert!(before.is_some() || after.is_none(), "a lost datagram must still be lost");
            if let (Some(before), Some(after)) = (before, after) {
                assert_eq!(before, after);
                both += 1;
            }
        }
        assert!(both > 1000);
        net.remove(id);
        let rest = |net: &mut Net| net.send_datagram(Time::ZERO, Slot(9), Slot(1), 5000, 10);
        let mut fresh = super::net(LinkSpec { latency: latency.clone(), ..spec() });
        fresh.apply(5, &fault(loss(0.2)));
        // Remove the delay, which was the second condition applied.
        net.remove(ConditionId(1));
        assert_eq!(rest(&mut net), rest(&mut fresh));
    }
}

#[test]
fn a_blocked_datagram_still_advances_the_markov_loss_chain() {
    let markov = Loss::GilbertElliott { p: p(0.1), r: p(0.1), h: p(0.0), k: p(1.0) };
    let whole = deliveries(&mut net(LinkSpec { loss: markov, ..spec() }), Slot(2), 600);
    let mut net = net(LinkSpec { loss: markov, ..spec() });
    let block =
        Condition::Block { who: slots(0..100), transport: None, direction: Direction::Both };
    let id = net.apply(0, &block);
    assert!(
        deliveries(&mut net, Slot(2), 300)
            .iter()
            .all(|&fate| fate == Delivery::Lost(DropReason::Blocked))
    );
    net.remove(id);
    let rest: Vec<Delivery> = (300..600)
        .map(|seq| net.send_datagram(Time(seq * SECOND), Slot(2), Slot(1), seq, 100))
        .collect();
    assert_eq!(rest, whole[300..]);
}

#[test]
fn a_fault_applies_to_its_path_and_direction_only() {
    for both in [false, true] {
        let mut net = net(spec());
        let (from, to) = (slots(0..10), slots(20..30));
        net.apply(0, &Condition::Fault { from, to, both, fault: delay(MS, 0) });
        let mut flight = |from, to| match net.send_datagram(Time::ZERO, Slot(from), Slot(to), 0, 1)
        {
            Delivery::Arrives { at, .. } => at.since_start() / MS,
            Delivery::Lost(_) => 0,
        };
        let backward = if both { 2 } else { 1 };
        for (from, to, expected) in [(3, 25, 2), (25, 3, backward), (3, 4, 1), (25, 26, 1)] {
            assert_eq!(flight(from, to), expected, "{from} {to}");
        }
    }
}

#[test]
fn reordering_works_with_or_without_a_delay_fault() {
    let reorder = || fault(PathFault::Reorder(Reorder { probability: uncorrelated(1.0), gap: 0 }));
    let mut delayed = net(spec());
    delayed.apply(0, &fault(delay(5 * MS, MS)));
    delayed.apply(1, &reorder());
    assert!(flights(&mut delayed, Slot(0), 50).iter().all(|&f| f == Some(MS)));
    let mut bare = net(spec());
    bare.apply(1, &reorder());
    assert!(flights(&mut bare, Slot(0), 50).iter().all(|&f| f == Some(100 * US)));
    let all = || Selector { candidates: Candidates::Set(slots(0..100)), pick: None, repick: false };
    let entry = |fault| Entry {
        id: String::new(),
        line: 0,
        when: crate::plan::When::At(0),
        repeat: None,
        duration: None,
        action: Action::Fault { path: PathSelector { from: all(), to: all(), both: true }, fault },
    };
    let reorder = PathFault::Reorder(Reorder { probability: uncorrelated(0.1), gap: 0 });
    assert_eq!(bare.least_latency(&[entry(loss(0.1)), entry(reorder)]), 100 * US);
    assert_eq!(bare.least_latency(&[entry(loss(0.1))]), MS);
}

#[test]
fn rate_limits_apply_in_series_and_per_direction() {
    let limit = |rate| fault_between(Bandwidth { rate, limit: 0 });
    let mut net = net(spec());
    net.apply(0, &limit(128_000));
    net.apply(1, &limit(64_000));
    let mut send = |from, to| net.send_datagram(Time::ZERO, Slot(from), Slot(to), 0, 100);
    assert_eq!(send(3, 25), Delivery::Arrives { at: Time(4 * MS), duplicate: None });
    assert_eq!(send(4, 26), Delivery::Lost(DropReason::QueueFull));
    assert_eq!(send(25, 3), Delivery::Arrives { at: Time(4 * MS), duplicate: None });
    assert_eq!(send(3, 4), Delivery::Arrives { at: Time(MS), duplicate: None });
}

#[test]
fn a_backlog_at_one_rate_limit_does_not_delay_traffic_at_another() {
    let mut net = net(spec());
    net.apply(0, &fault_between(Bandwidth { rate: 1280, limit: 0 }));
    net.apply(1, &fault(PathFault::Bandwidth(Bandwidth { rate: 128_000, limit: 1000 })));
    // A datagram is 128 bytes with headers. It takes 100ms at the first limit, 1ms at the second,
    // and 1ms to arrive.
    let cases = [(0, 3, 102), (0, 50, 2), (0, 51, 3), (100 * MS, 52, 103)];
    for (now, from, ms) in cases {
        let arrives = Delivery::Arrives { at: Time(ms * MS), duplicate: None };
        assert_eq!(net.send_datagram(Time(now), Slot(from), Slot(25), 0, 100), arrives, "{from}");
    }
}

fn fault_between(limits: Bandwidth) -> Condition {
    let fault = PathFault::Bandwidth(limits);
    Condition::Fault { from: slots(0..10), to: slots(20..30), both: true, fault }
}

/// Returns one character per tested pair of nodes. Nodes a, b and c are in three groups, and x is
/// in none.
///
/// `.` allows everything, `u` blocks datagrams, `t` blocks streams, and `#` blocks everything. `<`
/// blocks only dialing, and `-` allows only streams that are already open.
fn blocked_paths(condition: &Condition) -> String {
    let mut net = net(spec());
    let id = net.apply(0, condition);
    let pairs = [(0, 10), (10, 0), (0, 30), (30, 0), (10, 20), (20, 10), (0, 1)];
    let word = pairs.map(|(from, to)| {
        let (from, to) = (Slot(from), Slot(to));
        let udp = net.can_send(from, to);
        let fate = net.send_datagram(Time::ZERO, from, to, 0, 1);
        assert_eq!(udp, fate != Delivery::Lost(DropReason::Blocked));
        assert_eq!(net.can_exchange(from, to), udp && net.can_send(to, from));
        let leg = net.send_leg(Time::ZERO, from, to, 0, Leg::Data(1)).is_some();
        let dial = net.send_leg(Time::ZERO, from, to, 0, Leg::Dial).is_some();
        assert_eq!(dial, net.can_stream(from, to));
        match (udp, leg, dial) {
            (true, true, true) => '.',
            (false, true, true) => 'u',
            (true, false, false) => 't',
            (false, false, false) => '#',
            // The stream's return path is blocked, or the dialed port is closed.
            (true, true, false) => '<',
            (false, true, false) => '-',
            other => panic!("{other:?}"),
        }
    });
    net.remove(id);
    assert!(net.can_send(Slot(0), Slot(10)) && net.can_stream(Slot(10), Slot(20)));
    word.iter().collect()
}

#[test]
fn partition_direction_is_relative_to_the_first_group() {
    let partition = |direction, streams_open| Condition::Partition {
        groups: vec![slots(0..10), slots(10..20), slots(20..30)],
        direction,
        streams_open,
    };
    // The pairs are a to b, b to a, a to x, x to a, b to c, c to b, and within a.
    assert_eq!(blocked_paths(&partition(Direction::Both, false)), "##..##.");
    assert_eq!(blocked_paths(&partition(Direction::Both, true)), "uu..uu.");
    assert_eq!(blocked_paths(&partition(Direction::To, false)), "<#.....");
    assert_eq!(blocked_paths(&partition(Direction::From, false)), "#<.....");
    assert_eq!(blocked_paths(&partition(Direction::From, true)), "u......");
}

#[test]
fn a_bridge_reaches_both_of_its_groups() {
    let bridge = Condition::Partition {
        groups: vec![slots(0..15), slots(10..30)],
        direction: Direction::Both,
        streams_open: false,
    };
    let mut net = net(spec());
    net.apply(0, &bridge);
    assert!(
        !net.can_exchange(Slot(5), Slot(25))
            && net.can_exchange(Slot(5), Slot(12))
            && net.can_exchange(Slot(12), Slot(25))
    );
}

#[test]
fn a_partition_separates_any_number_of_groups() {
    let groups = (0..100).map(|slot| slots(slot..slot + 1)).collect();
    let mut net = net(spec());
    net.apply(0, &Condition::Partition { groups, direction: Direction::Both, streams_open: false });
    assert!(Slot::all(100).all(|a| Slot::all(100).all(|b| net.can_exchange(a, b) == (a == b))));
}

#[test]
fn a_reapplied_fault_draws_a_new_initial_chain_state() {
    let markov = Loss::GilbertElliott { p: p(0.001), r: p(0.001), h: p(0.0), k: p(1.0) };
    let mut net = net(spec());
    let mut lost = 0;
    for seq in 0..2000 {
        let id = net.apply(0, &fault(PathFault::Loss(markov)));
        lost += u32::from(
            net.send_datagram(Time::ZERO, Slot(5), Slot(1), seq, 1)
                == Delivery::Lost(DropReason::Loss),
        );
        net.remove(id);
    }
    assert_close(f64::from(lost) / 2000.0, 0.5, 0.04);
}

#[test]
fn block_direction_is_relative_to_the_blocked_nodes() {
    let block = |transport, direction| Condition::Block { who: slots(0..1), transport, direction };
    assert_eq!(blocked_paths(&block(None, Direction::Both)), "####..#");
    assert_eq!(blocked_paths(&block(Some(Transport::Udp), Direction::Both)), "uuuu..u");
    assert_eq!(blocked_paths(&block(Some(Transport::Tcp), Direction::Both)), "tttt..t");
    assert_eq!(blocked_paths(&block(Some(Transport::Udp), Direction::To)), ".u.u...");
    assert_eq!(blocked_paths(&block(Some(Transport::Udp), Direction::From)), "u.u...u");
    // A node that cannot be dialed can still dial, and vice versa.
    assert_eq!(blocked_paths(&block(Some(Transport::Tcp), Direction::To)), ".<.<...");
    assert_eq!(blocked_paths(&block(Some(Transport::Tcp), Direction::From)), "<.<...<");
    assert_eq!(blocked_paths(&block(None, Direction::From)), "-.-...-");
}
