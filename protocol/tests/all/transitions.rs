//! Tests the alive, suspect and dead handlers against every record state (memberlist 6.5), and node
//! restarts (memberlist 9.6).

use crate::common;

use common::{LoneNode, ME};
use wavetank_protocol::{
    config::Config,
    member::Status,
    message::{Message, MessageKind, Primary},
    swim::{Event, StreamEvent, StreamMessage},
    time::SECOND,
};

/// The member under test, and the incarnation of its record.
const THEM: u32 = 1;
const INCARNATION: u32 = 5;

#[derive(Clone, Copy, Debug)]
enum Claim {
    Alive,
    AliveElsewhere,
    Suspect,
    Dead,
    Left,
}

/// Returns a node whose record of `THEM` has this status at incarnation 5. If `status` is `None`,
/// the node does not know `THEM`. `reclaim` is its `DeadNodeReclaimTime`.
fn with_record(status: Option<Status>, reclaim: u64) -> LoneNode {
    let config = Config { dead_node_reclaim_time: reclaim, ..Config::lan() };
    let known = if status.is_some() { 5 } else { 1 };
    let mut lone = LoneNode::converged(config, known, 5 - known + 5);
    if let Some(status) = status {
        let alive = lone.alive(THEM, INCARNATION);
        lone.receive(alive);
        let then = match status {
            Status::Alive => None,
            Status::Suspect => Some(lone.suspect(THEM, INCARNATION, 2)),
            Status::Dead => Some(lone.dead(THEM, INCARNATION, 2)),
            Status::Left => Some(lone.dead(THEM, INCARNATION, THEM)),
        };
        if let Some(message) = then {
            lone.receive(message);
        }
        assert_eq!(lone.record(THEM), Some((status, INCARNATION)));
    }
    lone.out.events.clear();
    lone
}

fn claim(lone: &mut LoneNode, what: Claim, incarnation: u32) -> Message {
    match what {
        Claim::Alive => lone.alive(THEM, incarnation),
        Claim::AliveElsewhere => lone.alive_at(THEM, incarnation, 77, 0),
        Claim::Suspect => lone.suspect(THEM, incarnation, 3),
        Claim::Dead => lone.dead(THEM, incarnation, 3),
        Claim::Left => lone.dead(THEM, incarnation, THEM),
    }
}

/// Describes the effect of a message: a new record, a conflict, a confirmation or nothing. Appends
/// `+` if the broadcast queue changes.
fn outcome(lone: &mut LoneNode, message: Message) -> String {
    let queue = lone.queue();
    lone.out.events.clear();
    lone.receive(message);
    lone.audit().unwrap();
    let mut words = Vec::new();
    for event in lone.events() {
        words.push(match event {
            Event::StateChanged { new, .. } => {
                let state = lone.world.interner.state(*new);
                format!("{:?}@{}", state.status, state.incarnation)
            }
            Event::Conflict { .. } => "conflict".to_owned(),
            Event::Confirmed { .. } => "confirmed".to_owned(),
            Event::Refuted { .. }
            | Event::Health { .. }
            | Event::Accepted { .. }
            | Event::Reclaimed { .. }
            | Event::SuspicionOverruled { .. } => continue,
            other => format!("{other:?}"),
        });
    }
    if words.is_empty() {
        words.push("-".to_owned());
    }
    if lone.queue() != queue {
        words.push("+".to_owned());
    }
    words.join(" ")
}

/// Returns the outcomes for incarnations below, equal to and above the record's.
fn row(record: Option<Status>, what: Claim, reclaim: u64, wait: u64) -> [String; 3] {
    [INCARNATION - 1, INCARNATION, INCARNATION + 1].map(|incarnation| {
        let mut lone = with_record(record, reclaim);
        lone.now += wait;
        let message = claim(&mut lone, what, incarnation);
        outcome(&mut lone, message)
    })
}

#[test]
fn s6_5_every_transition_matches_the_matrix() {
    let nothing = ["-", "-", "-"];
    let conflict = ["conflict", "conflict", "conflict"];
    for (record, what, expected) in [
        (None, Claim::Alive, ["Alive@4 +", "Alive@5 +", "Alive@6 +"]),
        (None, Claim::Suspect, nothing),
        (None, Claim::Dead, nothing),
        (None, Claim::Left, nothing),
        (None, Claim::AliveElsewhere, ["Alive@4 +", "Alive@5 +", "Alive@6 +"]),
        (Some(Status::Alive), Claim::Alive, ["-", "-", "Alive@6 +"]),
        (Some(Status::Alive), Claim::AliveElsewhere, conflict),
        (Some(Status::Alive), Claim::Suspect, ["-", "Suspect@5 +", "Suspect@6 +"]),
        (Some(Status::Alive), Claim::Dead, ["-", "Dead@5 +", "Dead@6 +"]),
        (Some(Status::Alive), Claim::Left, ["-", "Left@5 +", "Left@6 +"]),
        (Some(Status::Suspect), Claim::Alive, ["-", "-", "Alive@6 +"]),
        (Some(Status::Suspect), Claim::AliveElsewhere, conflict),
        (Some(Status::Suspect), Claim::Suspect, ["-", "confirmed +", "confirmed +"]),
        (Some(Status::Suspect), Claim::Dead, ["-", "Dead@5 +", "Dead@6 +"]),
        (Some(Status::Suspect), Claim::Left, ["-", "Left@5 +", "Left@6 +"]),
        (Some(Status::Dead), Claim::Alive, ["-", "-", "Alive@6 +"]),
        (Some(Status::Dead), Claim::AliveElsewhere, conflict),
        (Some(Status::Dead), Claim::Suspect, nothing),
        (Some(Status::Dead), Claim::Dead, nothing),
        (Some(Status::Dead), Claim::Left, nothing),
        (Some(Status::Left), Claim::Alive, ["-", "-", "Alive@6 +"]),
        (Some(Status::Left), Claim::AliveElsewhere, ["Alive@4 +", "Alive@5 +", "Alive@6 +"]),
        (Some(Status::Left), Claim::Suspect, nothing),
        (Some(Status::Left), Claim::Dead, nothing),
        (Some(Status::Left), Claim::Left, nothing),
    ] {
        assert_eq!(row(record, what, 0, 0), expected, "{record:?}, {what:?}");
    }
}

/// This is the only cell that depends on a setting. A dead member's name can be reclaimed after
/// `DeadNodeReclaimTime`.
#[test]
fn s6_1_a_dead_members_name_can_be_reclaimed_after_the_reclaim_time() {
    let row = |wait| row(Some(Status::Dead), Claim::AliveElsewhere, 10 * SECOND, wait);
    assert_eq!(row(10 * SECOND), ["conflict", "conflict", "conflict"]);
    assert_eq!(row(10 * SECOND + 1), ["Alive@4 +", "Alive@5 +", "Alive@6 +"]);
}

/// A confirmation does not raise the record's incarnation, so the dead message has the old one
/// (memberlist S28).
#[test]
fn s28_a_confirmation_does_not_raise_the_incarnation() {
    let mut lone = with_record(Some(Status::Suspect), 0);
    let message = lone.suspect(THEM, INCARNATION + 3, 3);
    assert_eq!(outcome(&mut lone, message), "confirmed +");
    assert_eq!(lone.record(THEM), Some((Status::Suspect, INCARNATION)));
    lone.run_until(200 * SECOND);
    let dead = lone.out.sent.iter().flat_map(|packet| &packet.messages);
    let dead = dead.map(|m| m.state_id()).find(|b| {
        let state = lone.world.interner.state(*b);
        state.status == Status::Dead && state.member.0 == THEM
    });
    assert_eq!(lone.world.interner.state(dead.unwrap()).incarnation, INCARNATION);
}

#[test]
fn s5_3_confirmations_count_once_per_sender_up_to_the_limit() {
    let mut lone = with_record(Some(Status::Suspect), 0);
    for (from, expected) in
        [(2, "-"), (3, "confirmed +"), (3, "-"), (4, "confirmed +"), (5, "-"), (0, "-")]
    {
        let message = lone.suspect(THEM, INCARNATION, from);
        assert_eq!(outcome(&mut lone, message), expected, "from {from}");
    }
}

/// A node refutes or ignores messages about itself. After leaving, it ignores all of them.
#[test]
fn s6_5_a_node_refutes_or_ignores_messages_about_itself() {
    type Make = fn(&mut LoneNode) -> Message;
    let cases: [(&str, Make, &str); 12] = [
        ("alive below", |l| l.alive(0, 4), "-"),
        ("alive the same", |l| l.alive(0, 5), "-"),
        ("alive, other metadata", |l| l.alive_at(0, 5, 0, 9), "Alive@6 +"),
        ("alive above", |l| l.alive(0, 6), "Alive@7 +"),
        ("alive elsewhere", |l| l.alive_at(0, 9, 77, 0), "conflict"),
        ("suspect below", |l| l.suspect(0, 4, 2), "-"),
        ("suspect", |l| l.suspect(0, 5, 2), "Alive@6 +"),
        ("suspect above", |l| l.suspect(0, 9, 2), "Alive@10 +"),
        ("dead below", |l| l.dead(0, 4, 2), "-"),
        ("dead", |l| l.dead(0, 5, 2), "Alive@6 +"),
        ("dead above", |l| l.dead(0, 9, 2), "Alive@10 +"),
        ("said to have left", |l| l.dead(0, 5, 0), "Alive@6 +"),
    ];
    for (name, make, expected) in cases {
        for leaves in [false, true] {
            let mut lone = LoneNode::converged(Config::lan(), 5, 5);
            let to_five = lone.suspect(0, 4, 2);
            lone.receive(to_five);
            assert_eq!((lone.record(0), lone.node.health()), (Some((Status::Alive, 5)), 1));
            if leaves {
                lone.call(|node, env| node.leave(env, 0));
                assert_eq!(lone.record(0), Some((Status::Left, 5)));
            }
            let message = make(&mut lone);
            let found = outcome(&mut lone, message);
            assert_eq!(found, if leaves { "-" } else { expected }, "{name}, leaves: {leaves}");
            let refuted = !leaves && expected.starts_with("Alive");
            assert_eq!(lone.node.health(), 1 + u32::from(refuted), "{name}");
        }
    }
}

/// A process that has left ignores all messages about itself (memberlist S19).
#[test]
fn s19_a_node_that_left_never_becomes_alive_again() {
    let mut lone = LoneNode::converged(Config::lan(), 5, 5);
    lone.call(|node, env| node.leave(env, 0));
    let attributes = common::attributes(&mut lone.world.interner, 0, 3);
    lone.call(|node, env| node.update(env, attributes, 0));
    assert_eq!(lone.record(0), Some((Status::Left, 1)));
    let states = [lone.state(0, Status::Alive, 40, 0, 0), lone.state(1, Status::Alive, 1, 1, 0)];
    let members = lone.list(&states);
    let message = StreamMessage::State { members, join: true, user_state: 0 };
    lone.input(wavetank_protocol::swim::Input::Stream(StreamEvent::Request { stream: 1, message }));
    assert_eq!(lone.record(0), Some((Status::Left, 1)));
    lone.audit().unwrap();
}

/// Refuting a suspicion with the maximum incarnation wraps to 0, so other nodes ignore the
/// refutation (memberlist S22).
#[test]
fn s22_refuting_the_maximum_incarnation_wraps_to_zero() {
    let mut lone = LoneNode::converged(Config::lan(), 5, 5);
    let message = lone.suspect(0, u32::MAX, 2);
    assert_eq!(outcome(&mut lone, message), "Alive@0 +");
    let mut other = with_record(Some(Status::Alive), 0);
    let message = other.alive(THEM, 0);
    assert_eq!(outcome(&mut other, message), "-");
}

/// An alive message with incarnation 0 about an unknown member leaves a dead record, which is
/// reaped at the next wrap of the probe cursor (memberlist S22).
#[test]
fn s22_incarnation_0_creates_a_dead_record() {
    let mut lone = LoneNode::converged(Config::lan(), 3, 5);
    let message = lone.alive(4, 0);
    assert_eq!(outcome(&mut lone, message), "-");
    assert_eq!((lone.record(4), lone.node.known()), (Some((Status::Dead, 0)), 4));
    lone.run_until(10 * SECOND);
    assert_eq!(lone.record(4), None);
    lone.audit().unwrap();
}

/// When a node merges a push/pull state, it suspects the dead and suspect members under its own
/// name. It marks left members as left, and adds unknown members only if they are alive
/// (memberlist 9.4, S16).
#[test]
fn s16_a_dead_member_in_a_push_pull_state_starts_a_local_suspicion() {
    let mut lone = LoneNode::converged(Config::lan(), 5, 5);
    let states = [
        lone.state(1, Status::Dead, 1, 1, 0),
        lone.state(2, Status::Suspect, 1, 2, 0),
        lone.state(3, Status::Left, 1, 3, 0),
        lone.state(4, Status::Alive, 3, 4, 0),
        lone.state(5, Status::Dead, 1, 5, 0),
        lone.state(6, Status::Left, 1, 6, 0),
        lone.state(7, Status::Alive, 1, 7, 0),
    ];
    let members = lone.list(&states);
    let message = StreamMessage::State { members, join: false, user_state: 0 };
    lone.input(wavetank_protocol::swim::Input::Stream(StreamEvent::Request { stream: 1, message }));
    let records: Vec<_> = (1..8).map(|m| lone.record(m)).collect();
    let expected = [
        Some((Status::Suspect, 1)),
        Some((Status::Suspect, 1)),
        Some((Status::Left, 1)),
        Some((Status::Alive, 3)),
        None,
        None,
        Some((Status::Alive, 1)),
    ];
    assert_eq!(records, expected);
    let is_others_suspicion = |m: &Message| m.kind() == MessageKind::Suspect && m.from() != ME;
    assert!(!lone.queue().iter().any(|(_, i)| is_others_suspicion(&i.message)));
    lone.audit().unwrap();
}

/// Whether a restarted node refutes depends on the record that it receives about itself
/// (memberlist 9.6).
#[test]
fn s9_6_a_restarted_node_refutes_stale_records_about_itself() {
    for (held, incarnation, meta, expected) in [
        (Status::Alive, 1, 0, (1, 0)),
        (Status::Alive, 7, 0, (8, 1)),
        (Status::Alive, 1, 4, (2, 1)),
        (Status::Suspect, 3, 0, (4, 1)),
        (Status::Dead, 3, 0, (4, 1)),
        (Status::Left, 3, 0, (4, 1)),
    ] {
        let mut lone = LoneNode::created(Config::lan(), 5);
        let states =
            [lone.state(0, held, incarnation, 0, meta), lone.state(1, Status::Alive, 1, 1, 0)];
        let members = lone.list(&states);
        let message = StreamMessage::State { members, join: true, user_state: 0 };
        lone.input(wavetank_protocol::swim::Input::Stream(StreamEvent::Request {
            stream: 1,
            message,
        }));
        let found = (lone.node.incarnation(), lone.node.health());
        assert_eq!(found, expected, "{held:?}@{incarnation}");
        assert_eq!(lone.record(0), Some((Status::Alive, expected.0)));
    }
}

/// An ack is matched by sequence number only (memberlist S26). Other packets from a member do not
/// prove that it is alive (memberlist S7).
#[test]
fn s26_s7_only_an_ack_with_the_sequence_number_completes_a_probe() {
    for (answer, alive) in [(true, true), (false, false)] {
        let mut lone =
            LoneNode::converged(Config { disable_tcp_pings: true, ..Config::lan() }, 2, 5);
        while lone.probe_starts().is_empty() {
            lone.run_for(SECOND);
        }
        let Some(Primary::Ping { seq, .. }) = lone.out.sent.last().map(|s| s.primary) else {
            panic!("no ping was sent")
        };
        let primary = if answer {
            Primary::Ack { seq, payload: false }
        } else {
            Primary::Ping { seq, target: ME, reply_to: wavetank_protocol::member::AddressId(1) }
        };
        lone.packet(9, primary, &[]);
        lone.run_for(3 * SECOND / 2);
        assert_eq!(lone.record(1) == Some((Status::Alive, 1)), alive);
    }
}
