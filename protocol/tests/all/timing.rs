//! Tests when a node probes and how long a probe takes (memberlist 3 and 4).

use crate::common;

use common::{LoneNode, ME};
use wavetank_protocol::{
    config::Config,
    member::{AddressId, MemberId, Status},
    message::Primary,
    swim::{
        ConvergedStart, Event, Identity, Input, Node, ProbeEnd, StreamAction, StreamError,
        StreamEvent, StreamKind, StreamMessage,
    },
    time::{MILLISECOND, SECOND},
};

fn config() -> Config {
    Config { disable_tcp_pings: true, push_pull_interval: 0, ..Config::lan() }
}

/// Returns a node that reached this health score by refuting suspicions.
fn with_score(config: Config, score: u32) -> LoneNode {
    let mut lone = LoneNode::converged(config, 8, 0);
    for incarnation in 1..=score {
        let message = lone.suspect(0, incarnation, 2);
        lone.receive(message);
    }
    assert_eq!(lone.node.health(), score);
    lone
}

fn ends(lone: &LoneNode) -> Vec<(u64, ProbeEnd)> {
    let ends = lone.out.events.iter().filter_map(|(at, event)| match event {
        Event::Probed { end, .. } => Some((*at, *end)),
        _ => None,
    });
    ends.collect()
}

/// Fraction of the ticks that start a probe if all members answer.
fn probe_rate(members: u32, ticks: u64) -> f64 {
    let mut lone = LoneNode::converged(config(), members, 0);
    lone.run_answered(ticks * SECOND, |_| true);
    lone.probe_starts().len() as f64 / ticks as f64
}

#[test]
fn s5_tiny_clusters_waste_ticks() {
    for (members, expected) in
        [(1, 0.0), (2, 4.0 / 7.0), (3, 18.0 / 19.0), (4, 1.0), (5, 1.0), (17, 1.0)]
    {
        let found = probe_rate(members, 20_000);
        assert!(
            (found - expected).abs() < 0.01,
            "{members} members: expected {expected}, got {found}"
        );
    }
}

#[test]
fn s5_a_two_node_cluster_probes_every_one_or_two_ticks() {
    let mut lone = LoneNode::converged(config(), 2, 0);
    lone.run_answered(20_000 * SECOND, |_| true);
    let starts = lone.probe_starts();
    let gaps: Vec<u64> = starts.windows(2).map(|w| (w[1] - w[0]) / SECOND).collect();
    let ones = gaps.iter().filter(|g| **g == 1).count() as f64 / gaps.len() as f64;
    assert!(gaps.iter().all(|g| *g == 1 || *g == 2));
    assert!((ones - 0.25).abs() < 0.02, "{ones}");
}

/// Tickers start when the node is created, and tick at multiples of their intervals from then on
/// (memberlist 3.2, S1).
#[test]
fn s1_ticks_are_aligned_to_the_creation_time() {
    let mut lone = LoneNode::created(config(), 5);
    lone.run_until(300 * MILLISECOND);
    let alive = lone.alive(1, 1);
    lone.receive(alive);
    lone.run_answered(5 * SECOND, |_| true);
    assert!(!lone.probe_starts().is_empty());
    assert!(lone.probe_starts().iter().all(|at| at % SECOND == 0));
    let gossip = lone.out.sent.iter().filter(|s| s.primary == Primary::None).map(|s| s.at);
    let gossip: Vec<u64> = gossip.collect();
    assert_eq!(gossip.first(), Some(&(400 * MILLISECOND)));
    assert!(gossip.iter().all(|at| at % (200 * MILLISECOND) == 0));
}

/// As a result, all nodes reap a member at the same time, at the end of a round (memberlist 3.7).
#[test]
fn members_that_started_together_begin_their_probe_rounds_together() {
    let mut lone = LoneNode::converged(config(), 50, 0);
    for rng_stream in 0..5 {
        lone.call(|node, env| {
            let identity = Identity { rng_stream, ..node.identity() };
            let cluster_age = Some(1000 * SECOND);
            let start = ConvergedStart { ticker_age: 0, members: 50, state_bytes: 0, cluster_age };
            *node = Node::converged(env, identity, start);
        });
        // Twenty rounds of 49 probes, and twenty probes of the next.
        assert_eq!(lone.node.idle_probe().map(|probe| probe.cursor), Some(20));
    }
}

/// At health score 2, a failing probe lasts three intervals. The next probe starts immediately, and
/// later probes are aligned to the ticks again (memberlist 3.3).
#[test]
fn s3_3_a_failing_probe_lasts_the_scaled_interval() {
    let mut lone = with_score(config(), 2);
    lone.run_until(1500 * MILLISECOND);
    assert_eq!(lone.probe_starts(), [SECOND]);
    lone.run_until(4 * SECOND - 1);
    assert_eq!(lone.probe_starts(), [SECOND]);
    lone.run_answered(6 * SECOND, |_| true);
    assert_eq!(ends(&lone)[0], (4 * SECOND, ProbeEnd::Failed));
    let starts: Vec<u64> = lone.probe_starts().iter().map(|at| at / SECOND).collect();
    assert_eq!(starts, [1, 4, 5, 6]);
}

/// The health score lengthens failing probes only (memberlist S3).
#[test]
fn s3_the_health_score_does_not_slow_successful_probes() {
    let mut lone = with_score(config(), 7);
    lone.run_answered(8 * SECOND, |_| true);
    let starts: Vec<u64> = lone.probe_starts().iter().map(|at| at / SECOND).collect();
    assert_eq!(starts, [1, 2, 3, 4, 5, 6, 7, 8]);
    assert_eq!(lone.node.health(), 0);
    let mut lone = with_score(config(), 7);
    lone.run_until(SECOND);
    lone.run_until(SECOND + 500 * MILLISECOND);
    // `ProbeTimeout` is not scaled.
    assert!(lone.events().any(|e| matches!(e, Event::IndirectProbe { .. })));
}

/// With LAN and WAN settings, nacks come after the deadline of a probe at health score 0, and
/// before it at higher scores.
#[test]
fn s2_nacks_arrive_too_late_at_health_score_0() {
    let local = Config { disable_tcp_pings: true, push_pull_interval: 0, ..Config::local() };
    let wan = Config { disable_tcp_pings: true, push_pull_interval: 0, ..Config::wan() };
    for (name, config, score, after) in [
        ("LAN", config(), 0, 3),
        ("LAN", config(), 1, 1),
        ("WAN", wan.clone(), 0, 3),
        ("WAN", wan, 2, 2),
        ("local", local.clone(), 0, 0),
        ("local", local, 1, 1),
    ] {
        let interval = config.probe_interval;
        let nacked = interval + 2 * config.probe_timeout + MILLISECOND;
        let mut lone = with_score(config, score);
        lone.run_until(nacked);
        let asked: Vec<u32> = lone
            .out
            .sent
            .iter()
            .filter_map(|s| match s.primary {
                Primary::IndirectPing { seq, .. } => Some(seq),
                _ => None,
            })
            .collect();
        for seq in asked {
            lone.packet(5, Primary::Nack { seq }, &[]);
        }
        lone.run_until(interval * u64::from(score + 2));
        assert_eq!(lone.node.health(), after, "{name} at score {score}");
    }
}

/// A node asked for an indirect probe pings immediately. It forwards the ack, or sends a nack after
/// `ProbeTimeout`. An ack at exactly the timeout is too late (memberlist 4.6).
#[test]
fn s4_6_an_indirect_probe_gets_exactly_one_reply() {
    let half = 500 * MILLISECOND;
    for (acked_at, expected) in [
        (Some(0), Some((0, Primary::Ack { seq: 77, payload: false }))),
        (Some(half - 1), Some((half - 1, Primary::Ack { seq: 77, payload: false }))),
        (Some(half), Some((half, Primary::Nack { seq: 77 }))),
        (None, Some((half, Primary::Nack { seq: 77 }))),
    ] {
        let mut lone = LoneNode::converged(Config { probe_interval: 0, ..config() }, 4, 0);
        let (target, reply_to) = (MemberId(2), AddressId(1));
        let address = AddressId(2);
        lone.packet(
            1,
            Primary::IndirectPing { seq: 77, target, address, nack: true, reply_to },
            &[],
        );
        let Primary::Ping { seq, target, .. } = lone.out.sent[0].primary else {
            panic!("expected a ping")
        };
        assert_eq!((lone.out.sent[0].to, target), (address, MemberId(2)));
        if let Some(at) = acked_at {
            lone.run_until(at);
            lone.packet(2, Primary::Ack { seq, payload: false }, &[]);
        }
        lone.run_until(3 * SECOND);
        let answers: Vec<_> = lone.out.sent[1..].iter().map(|s| (s.at, s.to, s.primary)).collect();
        let expected: Vec<_> =
            expected.iter().map(|(at, primary)| (*at, reply_to, *primary)).collect();
        assert_eq!(answers, expected, "acked at {acked_at:?}");
    }
}

/// A node answers only pings for its own name, even after leaving (memberlist 4.8).
#[test]
fn s4_8_a_node_answers_only_pings_for_its_own_name() {
    let mut lone = LoneNode::converged(config(), 4, 0);
    for (target, answers) in [(MemberId(1), 0), (ME, 1)] {
        lone.out.sent.clear();
        lone.packet(1, Primary::Ping { seq: 5, target, reply_to: AddressId(3) }, &[]);
        assert_eq!(lone.out.sent.len(), answers);
    }
    lone.call(|node, env| node.leave(env, 0));
    lone.out.sent.clear();
    lone.packet(1, Primary::Ping { seq: 6, target: ME, reply_to: AddressId(3) }, &[]);
    assert_eq!(
        (lone.out.sent[0].to, lone.out.sent[0].primary),
        (AddressId(3), Primary::Ack { seq: 6, payload: false })
    );
}

/// If only the fallback ping is answered, the probe takes the whole interval, and still improves
/// the health score (memberlist S4).
#[test]
fn s4_a_tcp_fallback_ack_completes_the_probe_at_the_deadline() {
    let config = Config { disable_tcp_pings: false, ..config() };
    let mut lone = with_score(config, 1);
    lone.run_until(1500 * MILLISECOND);
    let Some((
        _,
        wavetank_protocol::swim::StreamAction::Dial { token, kind: StreamKind::Ping, .. },
    )) = lone.out.actions.last().copied()
    else {
        panic!("expected a TCP fallback ping")
    };
    lone.input(Input::Stream(StreamEvent::Connected { token }));
    let message = StreamMessage::Ack { seq: 1 };
    lone.input(Input::Stream(StreamEvent::Reply { token, message }));
    lone.run_until(3 * SECOND);
    assert_eq!(ends(&lone)[0], (3 * SECOND, ProbeEnd::Stream));
    assert_eq!((lone.node.health(), lone.node.suspected()), (0, 0));
}

#[test]
fn a_refused_tcp_fallback_ping_is_reported_once() {
    let config = Config { disable_tcp_pings: false, ..config() };
    let mut lone = with_score(config, 1);
    lone.run_until(1500 * MILLISECOND);
    let Some((_, StreamAction::Dial { token, kind: StreamKind::Ping, .. })) =
        lone.out.actions.last().copied()
    else {
        panic!("expected a TCP fallback ping")
    };
    let why = StreamError::Refused;
    lone.input(Input::Stream(StreamEvent::Failed { token, why }));
    lone.run_until(3 * SECOND);
    assert_eq!(ends(&lone)[0], (3 * SECOND, ProbeEnd::Failed));
    let failures = lone.out.events.iter().filter_map(|(_, event)| match event {
        Event::StreamPingFailed { why, .. } => Some(*why),
        _ => None,
    });
    assert_eq!(failures.collect::<Vec<_>>(), [why]);
}

/// If `ProbeTimeout` is longer than the interval, indirect pings are sent when the probe is over
/// (memberlist S6).
#[test]
fn s6_a_timeout_above_the_interval_leaves_no_time_for_indirect_probes() {
    let mut lone = LoneNode::converged(Config { probe_timeout: 2 * SECOND, ..config() }, 8, 0);
    lone.run_until(2 * SECOND);
    let asked = lone.out.sent.iter().filter(|s| matches!(s.primary, Primary::IndirectPing { .. }));
    assert_eq!(asked.map(|s| s.at).collect::<Vec<_>>(), [2 * SECOND; 3]);
    assert_eq!(ends(&lone), [(2 * SECOND, ProbeEnd::Failed)]);
}

/// Dead members are reaped when the probe cursor wraps, not before (memberlist 3.7, S8).
#[test]
fn s8_dead_members_are_reaped_when_the_probe_cursor_wraps() {
    let mut lone = LoneNode::converged(config(), 40, 0);
    let dead = lone.dead(1, 1, 2);
    lone.receive(dead);
    lone.run_answered(300 * SECOND, |_| true);
    let reaped = lone.out.events.iter().find(|(_, e)| matches!(e, Event::Reaped { .. }));
    let at = reaped.unwrap().0;
    // A round takes at most 39 ticks, and the member must be dead for 30s.
    assert!(at > 30 * SECOND && at <= (30 + 40) * SECOND, "{at}");
    assert_eq!(lone.record(1), None);
}

/// A suspicion keeps its initial limits (memberlist S29).
#[test]
fn s29_a_suspicion_timeout_uses_the_initial_cluster_size() {
    let mut lone = LoneNode::converged(Config { probe_interval: SECOND, ..config() }, 3, 60);
    let suspect = lone.suspect(1, 1, 2);
    lone.receive(suspect);
    for member in 3..60 {
        let alive = lone.alive(member, 1);
        lone.receive(alive);
    }
    lone.run_answered(10 * SECOND, |m| m != 1);
    let expired = lone.out.events.iter().find_map(|(at, e)| match e {
        Event::SuspicionExpired { expected, .. } => Some((*at, *expected)),
        _ => None,
    });
    assert_eq!(expired, Some((4 * SECOND, 0)));
}

/// Without a probe interval, a suspicion expires immediately (memberlist 1.3).
#[test]
fn s1_3_a_suspicion_expires_immediately_if_probes_are_disabled() {
    let mut lone = LoneNode::converged(Config { probe_interval: 0, ..config() }, 5, 0);
    lone.now = SECOND;
    let suspect = lone.suspect(1, 1, 2);
    lone.receive(suspect);
    lone.run_until(SECOND);
    assert_eq!(lone.record(1), Some((Status::Dead, 1)));
}

/// The first push/pull sync follows the stagger and one full period. The period depends on the
/// cluster size at the end of the stagger, not at creation (memberlist 3.4).
#[test]
fn s3_4_the_first_push_pull_is_scaled_by_the_size_after_the_stagger() {
    for (others, scale) in [(5, 1), (40, 2), (100, 3)] {
        let config = Config { push_pull_interval: 30 * SECOND, ..config() };
        let mut lone = LoneNode::created(config, others);
        for member in 1..=others {
            let alive = lone.alive(member, 1);
            lone.receive(alive);
        }
        lone.run_answered(150 * SECOND, |_| true);
        let dial = lone.out.actions.iter().find(|a| matches!(a.1, StreamAction::Dial { .. }));
        let at = dial.unwrap().0;
        let least = scale * 30 * SECOND;
        assert!((least..least + 30 * SECOND).contains(&at), "{others} others: {at}");
    }
}

/// Loops that a config change disables no longer wake the node.
#[test]
fn disabled_loops_stop_waking_the_node() {
    let mut lone = LoneNode::converged(Config { push_pull_interval: SECOND, ..config() }, 1, 0);
    lone.config = Config { push_pull_interval: 0, probe_interval: 0, ..lone.config };
    lone.run_until(3 * SECOND);
    assert_eq!(lone.node.next_wake(), wavetank_protocol::NEVER);
}
