//! Tests the surprising gossip and state behaviors that show on a single node (memberlist 13).

use crate::common;

use common::{LoneNode, ME, SentPacket};
use wavetank_protocol::{
    config::Config,
    member::{MemberId, Status},
    message::{Message, MessageKind, Primary},
    swim::{Event, Input, StreamEvent, StreamMessage},
    time::{MILLISECOND, SECOND},
};

fn config() -> Config {
    Config { push_pull_interval: 0, probe_interval: 0, ..Config::lan() }
}

fn queued(lone: &LoneNode, kind: MessageKind) -> usize {
    lone.queue().iter().filter(|(_, item)| item.message.kind() == kind).count()
}

/// Returns all sent messages about a member.
fn sent(lone: &LoneNode, member: u32) -> Vec<Message> {
    let about = |m: &&Message| lone.world.interner.state(m.state_id()).member == MemberId(member);
    let all = lone.out.sent.iter().flat_map(|packet| packet.messages.iter());
    all.filter(|m| m.kind() != MessageKind::User).filter(about).copied().collect()
}

/// A joining node broadcasts an alive message for each member, and the shorter suspect messages
/// wait behind them (memberlist S9).
#[test]
fn s9_a_joining_node_rebroadcasts_every_member_it_learns() {
    let mut lone = LoneNode::created(config(), 30);
    let states: Vec<_> = (1..20).map(|m| lone.state(m, Status::Alive, 1, m, 0)).collect();
    let members = lone.list(&states);
    let message = StreamMessage::State { members, join: true, user_state: 0 };
    lone.input(Input::Stream(StreamEvent::Request { stream: 1, message }));
    assert_eq!(queued(&lone, MessageKind::Alive), 20);
    let suspect = lone.suspect(5, 1, 6);
    lone.receive(suspect);
    assert_eq!(lone.queue().last().map(|(_, i)| i.message), Some(suspect));
}

/// A later suspect message invalidates the earlier one in the queue (memberlist 5.4, S10).
#[test]
fn s10_only_the_latest_suspect_message_is_gossiped() {
    let mut lone = LoneNode::converged(Config { probe_interval: 100 * SECOND, ..config() }, 8, 0);
    let accusations = [2, 3, 4].map(|from| lone.suspect(1, 1, from));
    for message in accusations {
        lone.receive(message);
        let queue = lone.queue();
        assert_eq!(queue.len(), 1);
        assert_eq!((queue[0].0, queue[0].1.message), (0, message));
        // Run long enough for some of the transmits, but not all.
        lone.run_for(200 * MILLISECOND);
    }
    lone.run_for(5 * SECOND);
    let counts = accusations.map(|m| sent(&lone, 1).iter().filter(|s| **s == m).count());
    assert_eq!(counts, [3, 3, 4]);
}

/// Piggybacked and gossiped broadcasts count toward the same retransmit limit (memberlist S11).
#[test]
fn s11_piggyback_and_gossip_share_the_budget() {
    let mut lone = LoneNode::converged(config(), 8, 0);
    let dead = lone.dead(1, 1, 2);
    lone.receive(dead);
    let reply_to = wavetank_protocol::member::AddressId(3);
    lone.packet(3, Primary::Ping { seq: 1, target: ME, reply_to }, &[]);
    lone.run_for(5 * SECOND);
    let acks = lone.out.sent.iter().filter(|packet| packet.primary != Primary::None).count();
    assert_eq!((sent(&lone, 1).len(), acks, lone.node.queued()), (4, 1, 0));
}

/// Within a packet, alive messages are handled first, and messages are handled in reverse order
/// (memberlist S12).
#[test]
fn s12_messages_are_handled_in_reverse_with_alive_messages_first() {
    let mut lone = LoneNode::converged(config(), 8, 0);
    let (first, last) = (lone.suspect(1, 1, 2), lone.suspect(1, 1, 3));
    let alive = lone.alive(2, 2);
    lone.packet(4, Primary::None, &[first, alive, last]);
    let told: Vec<_> = lone
        .events()
        .filter_map(|e| match e {
            Event::StateChanged { member, from, .. } | Event::Confirmed { member, from } => {
                Some((member.0, from.0))
            }
            _ => None,
        })
        .collect();
    assert_eq!(told, [(2, 2), (1, 3), (1, 2)]);
}

/// A refutation does not invalidate a queued update, or vice versa (memberlist 6.4, S14).
#[test]
fn s14_a_refutation_is_queued_alongside_an_update() {
    let mut lone = LoneNode::converged(config(), 8, 0);
    let attributes = common::attributes(&mut lone.world.interner, 0, 4);
    lone.call(|node, env| node.update(env, attributes, 0));
    for incarnation in [2, 3] {
        let message = lone.suspect(0, incarnation, 2);
        lone.receive(message);
    }
    let incarnations: Vec<u32> = lone
        .queue()
        .iter()
        .map(|(_, i)| lone.world.interner.state(i.message.state_id()).incarnation)
        .collect();
    assert_eq!(incarnations, [4, 2]);
    lone.audit().unwrap();
}

/// A node without other live members sends nothing, so its queue only grows (memberlist S15).
#[test]
fn s15_the_queue_of_a_lone_node_does_not_drain() {
    let mut lone = LoneNode::created(config(), 30);
    for member in 1..20 {
        let message = lone.alive(member, 1);
        lone.receive(message);
        let message = lone.dead(member, 1, member);
        lone.receive(message);
    }
    lone.run_for(60 * SECOND);
    assert_eq!((lone.node.queued(), lone.out.sent.len()), (20, 0));
}

/// After a restart of all nodes, a dead message about an earlier process may not be refuted
/// (memberlist S18).
#[test]
fn s18_a_stale_alive_message_does_not_revive_a_dead_member() {
    // One node knows the earlier process. The other has restarted and knows no members.
    let mut witness = LoneNode::converged(config(), 5, 0);
    let (alive, dead) = (witness.alive(1, 8), witness.dead(1, 8, 2));
    witness.receive(alive);
    witness.receive(dead);
    let stale = witness.alive(1, 1);
    witness.receive(stale);
    assert_eq!(witness.record(1), Some((Status::Dead, 8)));
    let mut stranger = LoneNode::created(config(), 5);
    let dead = stranger.dead(1, 8, 2);
    stranger.receive(dead);
    assert_eq!((stranger.record(1), stranger.node.queued()), (None, 1));
}

/// The name of a member that left can be reclaimed immediately, at any address and incarnation. A
/// dead member's name can be reclaimed only later (memberlist S20, 9.6).
#[test]
fn s20_any_node_can_reclaim_the_name_of_a_member_that_left() {
    for (left, expected) in [(true, Some((Status::Alive, 1))), (false, Some((Status::Dead, 9)))] {
        let mut lone = LoneNode::converged(config(), 5, 0);
        let alive = lone.alive(1, 9);
        lone.receive(alive);
        let gone = lone.dead(1, 9, if left { 1 } else { 2 });
        lone.receive(gone);
        let moved = lone.alive_at(1, 1, 70, 0);
        lone.receive(moved);
        assert_eq!(lone.record(1), expected);
        lone.audit().unwrap();
    }
}

/// Without changes there is no gossip: nodes do not announce themselves (memberlist S30).
#[test]
fn s30_only_changes_are_gossiped() {
    let mut lone = LoneNode::converged(config(), 8, 0);
    lone.run_for(600 * SECOND);
    assert_eq!((lone.out.sent.len(), lone.node.next_wake()), (0, wavetank_protocol::NEVER));
}

/// A leave returns once its message reaches the retransmit limit, or immediately if there are no
/// other members (memberlist 10.2).
#[test]
fn s10_2_leave_returns_after_its_transmissions() {
    for (members, limit, ticks) in [(1, 0, 0), (3, 4, 2), (12, 8, 3), (100, 12, 4)] {
        let mut lone = LoneNode::converged(config(), members, 0);
        lone.now = 100 * MILLISECOND;
        lone.call(|node, env| node.leave(env, 0));
        lone.run_for(10 * SECOND);
        let returned = lone.out.events.iter().find_map(|(at, e)| match e {
            Event::LeaveReturned { in_time: true } => Some(*at),
            _ => None,
        });
        let expected = if ticks == 0 { 100 * MILLISECOND } else { ticks * 200 * MILLISECOND };
        assert_eq!(returned, Some(expected), "{members} members");
        assert_eq!(sent(&lone, 0).len(), limit);
    }
}

/// A leave returns after its timeout if nothing can be sent.
#[test]
fn s10_2_leave_gives_up_after_its_timeout() {
    let mut lone = LoneNode::converged(Config { gossip_nodes: 0, ..config() }, 3, 0);
    lone.call(|node, env| node.leave(env, SECOND));
    lone.run_for(10 * SECOND);
    let returned: Vec<_> = lone
        .out
        .events
        .iter()
        .filter_map(|(at, e)| match e {
            Event::LeaveReturned { in_time } => Some((*at, *in_time)),
            _ => None,
        })
        .collect();
    assert_eq!(returned, [(SECOND, false)]);
}

/// Each update waits for its own broadcast. If that invalidates the broadcast of an earlier update,
/// only the earlier call returns (memberlist 10.4).
#[test]
fn s10_4_each_update_waits_for_its_own_broadcast() {
    let mut lone = LoneNode::converged(config(), 3, 0);
    for meta in [4, 5] {
        let attributes = common::attributes(&mut lone.world.interner, 0, meta);
        lone.call(|node, env| node.update(env, attributes, 0));
    }
    lone.run_for(SECOND);
    let returned: Vec<_> = lone
        .out
        .events
        .iter()
        .filter_map(|(at, e)| matches!(e, Event::UpdateReturned { .. }).then_some(*at))
        .collect();
    assert_eq!(returned, [0, 400 * MILLISECOND]);
}

/// After a leave, an update waits for its timeout, even if the node has reaped its own record
/// (memberlist 10.4).
#[test]
fn s10_4_an_update_after_a_leave_times_out() {
    let mut lone = LoneNode::converged(Config { push_pull_interval: 0, ..Config::lan() }, 2, 0);
    lone.call(|node, env| node.leave(env, 0));
    let attributes = common::attributes(&mut lone.world.interner, 0, 4);
    for (at, is_reaped) in [(SECOND, false), (60 * SECOND, true)] {
        lone.run_answered(at, |_| true);
        assert_eq!(lone.record(0).is_none(), is_reaped);
        lone.call(|node, env| node.update(env, attributes, SECOND));
        lone.run_answered(at + SECOND, |_| true);
        let late = (at + SECOND, Event::UpdateReturned { in_time: false });
        assert!(lone.out.events.contains(&late), "{at}");
    }
}

/// A packet holds as many messages as it does in Go (memberlist S13).
#[test]
fn s13_a_packet_may_exceed_the_size_limit_by_its_header() {
    let mut lone = LoneNode::converged(config(), 60, 0);
    for member in 1..60 {
        let message = lone.dead(member, 1, member);
        lone.receive(message);
    }
    let reply_to = wavetank_protocol::member::AddressId(3);
    lone.packet(3, Primary::Ping { seq: 1, target: ME, reply_to }, &[]);
    let world = &lone.world;
    let SentPacket { primary, messages, .. } = &lone.out.sent[0];
    let each = world.sizes.message(&world.interner, messages[0]);
    let primary_len = world.sizes.primary_len(&world.interner, ME, *primary);
    // Go does not count the two bytes that hold the length of the primary message.
    assert_eq!(messages.len() as u32, (1400 - primary_len - 2) / (each + 2));
}
