//! Tests every combination of member status and input (serf 3.2 to 3.10).

use wavetank_protocol::{
    Quirks,
    member::{AddressId, MemberId},
    message::Message,
    serf::{
        self, Event, SerfState, Status,
        event::{MemberEvent, QueueName},
        payloads::SerfMessage,
    },
    swim::Via,
    time::{HOUR, MILLISECOND, SECOND},
};

use crate::pool::{Pool, quiet, quiet_with};

/// The member under test. Member 0 is the node, and member 1 is a peer.
const X: u32 = 2;
/// The Lamport time of the last intent about the member.
const LT: u64 = 10;

/// Returns a node with an empty queue, for which the member has had this status since [`LT`].
fn holding(status: Status) -> Pool {
    let known = if status == Status::None { 2 } else { 3 };
    let mut pool = Pool::converged(&quiet(), 1, known, 3 - known);
    match status {
        Status::None => {}
        Status::Alive => drop(pool.receive_join(0, X, LT)),
        Status::Leaving => drop(pool.receive_leave(0, X, LT)),
        Status::Left => {
            pool.receive_leave(0, X, LT);
            pool.report_dead(0, X, 1);
        }
        Status::Failed => {
            pool.receive_join(0, X, LT);
            pool.report_dead(0, X, 1);
        }
    }
    assert_eq!(pool.status_and_ltime(0, X), (status, if status == Status::None { 0 } else { LT }));
    pool.holds_sent = true;
    pool.run_until(10 * SECOND);
    assert_eq!(pool.serf(0).depth(QueueName::Intent), 0);
    pool.take_events(0);
    pool
}

/// A message that the node receives about the member.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Input {
    /// A memberlist alive message.
    Comes,
    /// A memberlist dead message.
    Dies,
    /// A leave intent with this Lamport time.
    Leave(u64),
    /// A join intent with this Lamport time.
    Join(u64),
}

/// The result of an input: the member's status, its Lamport time, the member event and whether it
/// was forced, and whether a message is broadcast.
type Outcome = (Status, u64, Option<(MemberEvent, bool)>, bool);

fn outcome(pool: &mut Pool, input: Input) -> Outcome {
    match input {
        Input::Comes => pool.report_alive(0, X, 2),
        Input::Dies => pool.report_dead(0, X, 1),
        Input::Leave(ltime) => drop(pool.receive_leave(0, X, ltime)),
        Input::Join(ltime) => drop(pool.receive_join(0, X, ltime)),
    }
    let news = pool.take_events(0);
    let event = news.iter().find_map(|e| match e {
        Event::Member { kind, forced, member, .. } if *member == MemberId(X) => {
            Some((*kind, *forced))
        }
        _ => None,
    });
    let (status, ltime) = pool.status_and_ltime(0, X);
    (status, ltime, event, pool.serf(0).depth(QueueName::Intent) > 0)
}

/// Covers all cells of the table in serf 3.2. memberlist reports a known member as alive only after
/// reporting it as dead, when Serf has it as failed or left. Alive and leaving members therefore
/// have no such cell.
#[test]
fn every_transition_matches_the_table() {
    use Input::{Comes, Dies, Join, Leave};
    use MemberEvent as E;
    use Status::{Alive, Failed, Leaving, Left, None as Unknown};
    let (stale, newer) = (LT, LT + 1);
    let cells: [(Status, Input, Outcome); 26] = [
        (Unknown, Comes, (Alive, 0, Some((E::Join, false)), false)),
        (Unknown, Dies, (Unknown, 0, None, false)),
        (Unknown, Leave(newer), (Unknown, 0, None, true)),
        (Unknown, Join(newer), (Unknown, 0, None, true)),
        (Alive, Dies, (Failed, LT, Some((E::Failed, false)), false)),
        (Alive, Leave(newer), (Leaving, newer, None, true)),
        (Alive, Leave(stale), (Alive, LT, None, false)),
        (Alive, Join(newer), (Alive, newer, None, true)),
        (Alive, Join(stale), (Alive, LT, None, false)),
        (Leaving, Dies, (Left, LT, Some((E::Leave, false)), false)),
        (Leaving, Leave(newer), (Leaving, newer, None, true)),
        (Leaving, Leave(stale), (Leaving, LT, None, false)),
        (Leaving, Join(newer), (Alive, newer, None, true)),
        (Leaving, Join(stale), (Leaving, LT, None, false)),
        (Left, Comes, (Alive, LT, Some((E::Join, false)), false)),
        (Left, Dies, (Left, LT, None, false)),
        (Left, Leave(newer), (Left, newer, None, true)),
        (Left, Leave(stale), (Left, LT, None, false)),
        (Left, Join(newer), (Left, newer, None, true)),
        (Left, Join(stale), (Left, LT, None, false)),
        (Failed, Comes, (Alive, LT, Some((E::Join, false)), false)),
        (Failed, Dies, (Failed, LT, None, false)),
        (Failed, Leave(newer), (Left, newer, Some((E::Leave, true)), true)),
        (Failed, Leave(stale), (Failed, LT, None, false)),
        (Failed, Join(newer), (Failed, newer, None, true)),
        (Failed, Join(stale), (Failed, LT, None, false)),
    ];
    for (status, input, expected) in cells {
        let mut pool = holding(status);
        assert_eq!(outcome(&mut pool, input), expected, "{status:?} {input:?}");
        let members = pool.serf(0).members();
        let listed =
            |list: &[serf::members::FailedOrLeft]| list.iter().any(|g| g.member == MemberId(X));
        let lists = (listed(members.failed()), listed(members.left()));
        assert_eq!(lists, (expected.0 == Failed, expected.0 == Left), "{status:?} {input:?}");
    }
}

/// A newer intent is stored even if the status does not change. Otherwise, two leave intents with
/// different times would be rebroadcast forever.
#[test]
fn leave_intents_with_different_times_do_not_circulate_forever() {
    let mut pool = holding(Status::Leaving);
    let (a, b) = (pool.receive_leave(0, X, 12), pool.receive_leave(0, X, 11));
    for user in [a, b, a, b] {
        pool.receive_packet(0, &[Message::user(user)]);
    }
    assert_eq!(pool.queued(0, QueueName::Intent), [a]);
}

/// A message advances the clock even if it is then ignored.
#[test]
fn an_ignored_message_still_advances_the_clock() {
    let mut pool = holding(Status::Alive);
    assert_eq!(pool.serf(0).clocks(), [11, 1, 1]);
    pool.receive_join(0, 0, 30);
    pool.receive_join(0, 1, 31);
    pool.receive_leave(0, X, 9);
    assert_eq!(pool.serf(0).clocks(), [32, 1, 1]);
    let size = serf::Config::library().event_buffer;
    pool.receive_event(0, "a", u64::from(size) + 100);
    pool.receive_event(0, "b", 3);
    assert_eq!(pool.serf(0).clocks(), [32, u64::from(size) + 101, 1]);
}

/// A join or an update replaces the address and tags. Serf reports an update only if the metadata
/// changed (serf 3.3).
#[test]
fn an_update_event_is_emitted_only_if_the_metadata_changed() {
    for (meta, incarnation, told) in [(0, 2, 0), (5, 2, 1), (5, 1, 0)] {
        let mut pool = holding(Status::Alive);
        let message = pool.alive_as(X, incarnation, X, meta);
        pool.receive_packet(0, &[message]);
        let updates = |e: &&Event| matches!(e, Event::Member { kind: MemberEvent::Update, .. });
        assert_eq!(pool.events(0).filter(updates).count(), told, "{meta} {incarnation}");
        let held = pool.record(0, X).attributes;
        let meta = if told == 1 { meta } else { 0 };
        assert_eq!(pool.world.interner.attributes(held).meta, meta);
    }
    // An update is ignored if only memberlist knows the member.
    let mut pool = holding(Status::Leaving);
    pool.receive_prune(0, X, 11);
    pool.run_for(7 * SECOND);
    assert_eq!(pool.status(0, X), Status::None);
    pool.take_events(0);
    let message = pool.alive_as(X, 2, X, 5);
    pool.receive_packet(0, &[message]);
    pool.report_dead(0, X, 2);
    assert_eq!((pool.status(0, X), pool.take_events(0)), (Status::None, vec![]));
}

#[test]
fn a_join_replaces_the_address_and_metadata() {
    let mut pool = Pool::converged(&quiet(), 1, 3, 0);
    pool.receive_leave(0, X, 5);
    let message = pool.dead(X, 1, X);
    pool.receive_packet(0, &[message]);
    let message = pool.alive_as(X, 2, 77, 5);
    pool.receive_packet(0, &[message]);
    let held = pool.record(0, X).attributes;
    let held = pool.world.interner.attributes(held);
    assert_eq!((held.address, held.meta), (AddressId(77), 5));
}

/// A member that is alive again less than a minute after it failed counts as a flap.
#[test]
fn a_flap_is_a_failure_of_less_than_a_minute() {
    for (after, flap) in [(59, true), (60, false), (61, false)] {
        let mut pool = holding(Status::Alive);
        pool.report_dead(0, X, 1);
        pool.blocked.insert((0, X));
        pool.run_for(after * SECOND);
        pool.report_alive(0, X, 2);
        let flaps = |e: &&Event| matches!(e, Event::Flap { .. });
        assert_eq!(pool.events(0).filter(flaps).count(), usize::from(flap), "{after} s");
    }
}

/// For an unknown member, the newest intent is buffered. It determines the member's status when it
/// joins (serf 3.4).
#[test]
fn the_buffer_keeps_the_newest_intent() {
    // Each case has the intents (whether it is a leave, its time, whether it is broadcast) and the
    // resulting status.
    type Case<'a> = (&'a [(bool, u64, bool)], (Status, u64));
    let cases: [Case; 6] = [
        (&[], (Status::Alive, 0)),
        (&[(false, 5, true)], (Status::Alive, 5)),
        (&[(true, 5, true)], (Status::Leaving, 5)),
        (&[(true, 5, true), (false, 5, false), (false, 4, false)], (Status::Leaving, 5)),
        (&[(true, 5, true), (false, 6, true)], (Status::Alive, 6)),
        (&[(false, 6, true), (true, 7, true), (true, 7, false)], (Status::Leaving, 7)),
    ];
    for (intents, held) in cases {
        let mut pool = holding(Status::None);
        for &(leave, ltime, news) in intents {
            let user = if leave {
                pool.receive_leave(0, X, ltime)
            } else {
                pool.receive_join(0, X, ltime)
            };
            assert_eq!(pool.queued(0, QueueName::Intent).contains(&user), news, "{intents:?}");
        }
        pool.report_alive(0, X, 1);
        assert_eq!(pool.status_and_ltime(0, X), held, "{intents:?}");
    }
}

/// A node refutes a leave intent about itself with a join intent, and does not broadcast the leave
/// (serf 3.5).
#[test]
fn a_node_refutes_a_leave_intent_about_itself() {
    let mut pool = holding(Status::Alive);
    pool.receive_leave(0, 0, 50);
    assert_eq!(
        pool.contents(0, QueueName::Intent),
        [SerfMessage::Join { ltime: 51, member: MemberId(0) }]
    );
    assert_eq!((pool.status_and_ltime(0, 0), pool.serf(0).clocks()[0]), ((Status::Alive, 51), 52));
    // A leave of the same or an earlier time is ignored.
    for ltime in [50, 51] {
        pool.receive_leave(0, 0, ltime);
        assert_eq!(pool.serf(0).depth(QueueName::Intent), 1);
    }
}

/// A refutation uses the clock at the moment the leave is handled. Later messages do not change it,
/// even within one packet, whose messages are handled in reverse order.
#[test]
fn a_refutation_uses_the_clock_at_the_time_of_the_leave() {
    let mut pool = holding(Status::Alive);
    let leave = |ltime| SerfMessage::Leave { ltime, member: MemberId(0), prune: false };
    let users = [
        pool.message_of(SerfMessage::Join { ltime: 90, member: MemberId(1) }, 40),
        pool.message_of(leave(60), 40),
        pool.message_of(leave(50), 40),
    ];
    pool.receive_packet(0, &users.map(Message::user));
    let joins: Vec<_> = pool.contents(0, QueueName::Intent).into_iter().collect();
    let join = |ltime, m| SerfMessage::Join { ltime, member: MemberId(m) };
    assert_eq!(joins.len(), 3);
    for expected in [join(51, 0), join(61, 0), join(90, 1)] {
        assert!(joins.contains(&expected), "{joins:?}");
    }
    assert_eq!((pool.status_and_ltime(0, 0), pool.serf(0).clocks()[0]), ((Status::Alive, 61), 91));
}

/// A node that left and restarted refutes its old leave when it learns of it by push/pull sync
/// (serf 3.5).
#[test]
fn a_restarted_node_refutes_its_old_leave() {
    let mut pool = Pool::converged(&quiet(), 1, 3, 0);
    pool.receive_leave(0, X, 7);
    pool.report_dead(0, X, 1);
    pool.receive_join(0, 1, 8);
    assert_eq!(pool.serf(0).clocks()[0], 9);
    pool.create(X, &quiet(), serf::SavedSnapshot::default());
    pool.merge_from(X, 0);
    assert_eq!(
        pool.contents(X, QueueName::Intent),
        [SerfMessage::Join { ltime: 9, member: MemberId(X) }]
    );
    assert_eq!((pool.status_and_ltime(X, X), pool.serf(X).clocks()[0]), ((Status::Alive, 9), 10));
    // The application's join broadcasts a second intent.
    pool.join(X, 0);
    assert_eq!(pool.serf(X).depth(QueueName::Intent), 2);
}

/// A node that is leaving treats leave intents about itself like those about others.
#[test]
fn a_leaving_node_does_not_refute() {
    let mut pool = holding(Status::Alive);
    pool.call(0, |agent| agent.leave(0));
    assert_eq!(pool.status_and_ltime(0, 0), (Status::Leaving, 11));
    pool.receive_leave(0, 0, 40);
    assert_eq!(pool.status_and_ltime(0, 0), (Status::Leaving, 40));
    assert!(!pool.events(0).any(|e| matches!(e, Event::RefutingLeave { .. })));
}

/// In a three-node cluster, each node sees the member as leaving and then left, and emits one
/// member event (serf 3.6).
#[test]
fn all_three_nodes_see_a_leave_as_leaving_then_left() {
    let mut pool = Pool::converged(&quiet(), 3, 3, 0);
    pool.run_until(SECOND);
    pool.call(0, |agent| agent.leave(0));
    assert_eq!(pool.status(0, 0), Status::Leaving);
    pool.run_for(5 * SECOND);
    assert_eq!(pool.serf(0).state(), SerfState::Left);
    for m in 0..3 {
        let changes: Vec<_> = (pool.events(m))
            .filter_map(|e| match e {
                Event::Status { member: MemberId(0), new, .. } => Some(*new),
                _ => None,
            })
            .collect();
        assert_eq!(changes, [Status::Leaving, Status::Left], "at {m}");
        let events: Vec<_> = (pool.events(m))
            .filter_map(|e| match e {
                Event::Member { kind, forced, .. } => Some((*kind, *forced)),
                _ => None,
            })
            .collect();
        assert_eq!(events, [(MemberEvent::Leave, false)], "at {m}");
    }
    let returned = pool.times_of(0, |e| *e == Event::LeaveReturned { in_time: true });
    // The leave takes one second plus two broadcasts, each with four transmits to two peers per
    // tick, starting at the tick of the call. It takes 1.41s in Go, where probes carry some copies.
    assert_eq!(returned, [2600 * MILLISECOND]);
    // After the node has left, another leave succeeds immediately.
    pool.take_events(0);
    pool.call(0, |agent| agent.leave(0));
    assert_eq!(pool.take_events(0), [Event::LeaveReturned { in_time: true }]);
}

#[test]
fn a_second_leave_is_rejected_while_the_first_is_in_progress() {
    let mut pool = Pool::converged(&quiet(), 1, 3, 0);
    pool.call(0, |agent| agent.leave(0));
    pool.take_events(0);
    pool.call(0, |agent| agent.leave(0));
    assert_eq!(pool.take_events(0), [Event::LeaveReturned { in_time: false }]);
    // A join is also rejected.
    pool.call(0, |agent| agent.join(&[AddressId(1)]));
    assert!(pool.agents[&0].out.sent.is_empty());
}

/// Without other members, a leave takes only its final one-second delay, and a tag change is
/// immediate.
#[test]
fn a_single_node_does_not_wait_for_broadcasts() {
    let mut pool = Pool::created(&quiet(), 1, 0);
    let attributes = pool.attributes(0, 5);
    pool.call(0, |agent| agent.set_tags(attributes));
    let updated = |e: &&Event| matches!(e, Event::Member { kind: MemberEvent::Update, .. });
    assert_eq!(pool.events(0).filter(updated).count(), 1);
    assert!(pool.events(0).any(|e| *e == Event::TagsReturned { in_time: true }));
    pool.call(0, |agent| agent.leave(0));
    pool.run_until(10 * SECOND);
    assert_eq!(pool.times_of(0, |e| *e == Event::LeaveReturned { in_time: true }), [SECOND]);
    assert_eq!(pool.serf(0).depth(QueueName::Intent), 0, "a single node must not queue an intent");
}

/// If the leave intent comes after the member failed, the member leaves with a forced event, and
/// keeps the time of the failure (serf 3.2).
#[test]
fn a_forced_leave_keeps_the_time_of_the_failure() {
    let mut pool = holding(Status::Failed);
    let failed = pool.serf(0).members().failed().to_vec();
    pool.run_for(20 * SECOND);
    assert_eq!(
        outcome(&mut pool, Input::Leave(11)),
        (Status::Left, 11, Some((MemberEvent::Leave, true)), true)
    );
    assert_eq!(pool.serf(0).members().left(), failed);
}

/// If a node learns of a leave by push/pull only, it reports a failure and then a leave, and
/// broadcasts nothing (serf 7.2).
#[test]
fn a_leave_learned_by_push_pull_is_first_reported_as_a_failure() {
    let mut pool = Pool::converged(&quiet(), 2, 3, 0);
    pool.receive_leave(0, X, 5);
    let message = pool.dead(X, 1, X);
    pool.receive_packet(0, &[message]);
    assert_eq!(pool.status(0, X), Status::Left);
    pool.merge_from(1, 0);
    let events: Vec<_> = (pool.events(1))
        .filter_map(|e| match e {
            Event::Member { kind, forced, .. } => Some((*kind, *forced)),
            _ => None,
        })
        .collect();
    assert_eq!(events, [(MemberEvent::Failed, false), (MemberEvent::Leave, true)]);
    assert_eq!(
        (pool.status_and_ltime(1, X), pool.serf(1).depth(QueueName::Intent)),
        ((Status::Left, 6), 0)
    );
}

/// Every 15 seconds, the reaper removes failed and left members whose timeout has passed
/// (serf 3.8).
#[test]
fn the_reaper_runs_every_15_seconds() {
    let day = 24 * HOUR;
    for (status, timeout) in [(Status::Failed, 100), (Status::Left, 50)] {
        let config = quiet_with(|serf| {
            (serf.reconnect_timeout, serf.tombstone_timeout) = (100 * SECOND, 50 * SECOND);
            serf.reconnect_interval = day;
        });
        // The timeout ends just before, exactly at, or just after a reaper pass.
        for (since, reaped) in [(-1i64, 0), (0, 15), (1, 15)] {
            let mut pool = Pool::converged(&config, 1, 3, 0);
            let look = 150 * SECOND;
            pool.run_until((look - timeout * SECOND).saturating_add_signed(since));
            if status == Status::Left {
                pool.receive_leave(0, X, 5);
            }
            pool.report_dead(0, X, 1);
            pool.run_until(400 * SECOND);
            let reap = |e: &Event| {
                matches!(e, Event::Member { kind: MemberEvent::Reap, forced: false, .. })
            };
            assert_eq!(pool.times_of(0, reap), [look + reaped * SECOND], "{status:?} {since}");
            assert_eq!(pool.status(0, X), Status::None);
        }
    }
}

/// The reaper replaces a removed entry with the last entry in the list, and checks that one next.
#[test]
fn members_are_reaped_in_the_same_order_as_in_go() {
    let config = quiet_with(|serf| {
        (serf.reconnect_timeout, serf.reconnect_interval) = (10 * SECOND, HOUR);
    });
    let mut pool = Pool::converged(&config, 1, 6, 0);
    for m in 1..6 {
        pool.report_dead(0, m, 1);
    }
    pool.run_until(20 * SECOND);
    let reaped = |e: &Event| match e {
        Event::Member { kind: MemberEvent::Reap, member, .. } => Some(member.0),
        _ => None,
    };
    assert_eq!(pool.events(0).filter_map(reaped).collect::<Vec<_>>(), [1, 5, 4, 3, 2]);
}

/// A prune removes failed and left members immediately, and other members after six seconds
/// (serf 3.9).
#[test]
fn a_prune_is_delayed_for_alive_and_leaving_members() {
    for (status, at) in
        [(Status::Alive, 6), (Status::Leaving, 6), (Status::Left, 0), (Status::Failed, 0)]
    {
        let mut pool = holding(status);
        let begin = pool.now;
        let user = pool.receive_prune(0, X, 11);
        assert_eq!(pool.queued(0, QueueName::Intent), [user], "{status:?}");
        pool.run_for(20 * SECOND);
        let reap =
            |e: &Event| matches!(e, Event::Member { kind: MemberEvent::Reap, forced: true, .. });
        assert_eq!(pool.times_of(0, reap), [begin + at * SECOND], "{status:?}");
        let members = pool.serf(0).members();
        assert_eq!((members.failed(), members.left()), (&[][..], &[][..]));
    }
}

/// A member that joins and fails during the prune delay is still removed, and gets no reconnect
/// attempts.
#[test]
fn a_member_that_fails_during_a_prune_is_removed_completely() {
    let mut pool = holding(Status::Alive);
    pool.receive_prune(0, X, 11);
    pool.receive_join(0, X, 12);
    pool.report_dead(0, X, 1);
    assert_eq!(pool.status(0, X), Status::Failed);
    pool.run_for(120 * SECOND);
    assert_eq!(pool.status(0, X), Status::None);
    assert_eq!(pool.serf(0).members().failed(), []);
    assert!(!pool.events(0).any(|e| matches!(e, Event::Reconnecting { .. })));
}

/// If each prune blocks the node, several prunes run one after another.
#[test]
fn blocking_prunes_run_sequentially() {
    let quirks = Quirks { prune_freeze: true, ..Quirks::HEAD };
    let mut pool = Pool::converged(&quiet().with(|c| c.quirks = quirks), 1, 4, 0);
    for m in [2, 3] {
        let prune = true;
        pool.call(0, |agent| agent.force_leave(MemberId(m), prune));
    }
    pool.run_until(30 * SECOND);
    let reap = |e: &Event| matches!(e, Event::Member { kind: MemberEvent::Reap, .. });
    assert_eq!(pool.times_of(0, reap), [6 * SECOND, 12 * SECOND]);
    assert!(!pool.serf(0).is_blocked_by_prune());
    // The node broadcasts the intents only after both prunes, so the first call times out.
    let late = |e: &Event| matches!(e, Event::ForceLeaveReturned { in_time: false, .. });
    let told = |e: &Event| matches!(e, Event::ForceLeaveReturned { in_time: true, .. });
    assert_eq!(pool.times_of(0, late), [11 * SECOND]);
    let told = pool.times_of(0, told);
    assert!(told.len() == 1 && (12 * SECOND..13 * SECOND).contains(&told[0]), "{told:?}");
}

/// The probability of a reconnect attempt grows with the ratio of failed to other members, and
/// reaches 1 when they are equal (serf 3.10).
#[test]
fn the_reconnect_probability_grows_with_the_fraction_of_failed_members() {
    let config = quiet_with(|serf| serf.reconnect_timeout = HOUR);
    // Each case has the member count, the failed count, and the expected range of attempts out of
    // 100.
    for (members, failed, least, most) in
        [(10, 0, 0, 0), (3, 2, 100, 100), (10, 5, 100, 100), (21, 4, 12, 38), (101, 1, 0, 6)]
    {
        let mut pool = Pool::converged(&config, 1, members, 0);
        for m in 1..=failed {
            pool.report_dead(0, m, 1);
        }
        pool.run_until(3015 * SECOND);
        let tried = pool.times_of(0, |e| matches!(e, Event::Reconnecting { .. }));
        let forgone = pool.times_of(0, |e| *e == Event::ForgoingReconnect);
        assert!((least..=most).contains(&tried.len()), "{failed} of {members}: {}", tried.len());
        assert_eq!(tried.len() + forgone.len(), if failed > 0 { 100 } else { 0 });
        let on_grid = |at: &u64| at.is_multiple_of(30 * SECOND);
        assert!(tried.iter().chain(&forgone).all(on_grid));
    }
}

/// The timer of the next reconnect starts when the last attempt has ended.
#[test]
fn a_reconnect_waits_for_the_previous_attempt() {
    let mut pool = Pool::converged(&quiet(), 1, 2, 0);
    pool.report_dead(0, 1, 1);
    // The dial gets no answer, so it takes memberlist's ten-second timeout.
    pool.holds_sent = true;
    pool.run_until(200 * SECOND);
    let tried = pool.times_of(0, |e| matches!(e, Event::Reconnecting { .. }));
    assert_eq!(tried, [30, 70, 110, 150, 190].map(|s| s * SECOND));
}

/// A node that has left still reconnects to failed members until it shuts down.
#[test]
fn reconnect_attempts_continue_after_a_leave() {
    let mut pool = Pool::converged(&quiet(), 1, 4, 0);
    for m in [2, 3] {
        pool.report_dead(0, m, 1);
    }
    pool.call(0, |agent| agent.leave(0));
    pool.run_until(29 * SECOND);
    assert_eq!(pool.serf(0).state(), SerfState::Left);
    pool.run_until(31 * SECOND);
    let tried = |e: &Event| matches!(e, Event::Reconnecting { .. });
    assert_eq!(pool.times_of(0, tried), [30 * SECOND]);
}

/// A force-leave also works for unknown members, and returns when its intent was sent (serf 3.7).
#[test]
fn force_leave_returns_after_its_intent_is_sent() {
    let prune = false;
    for (known, others, in_time, at) in
        [(true, true, true, 1), (false, true, true, 1), (true, false, true, 0)]
    {
        let mut pool =
            if others { Pool::converged(&quiet(), 1, 4, 1) } else { Pool::created(&quiet(), 1, 4) };
        let member = MemberId(if known && others { 3 } else { 4 });
        pool.call(0, |agent| agent.force_leave(member, prune));
        pool.run_until(20 * SECOND);
        let returned = pool.times_of(0, |e| *e == Event::ForceLeaveReturned { member, in_time });
        assert_eq!(returned.len(), 1);
        assert!(returned[0] <= at * SECOND);
        let intents = |e: &&Event| matches!(e, Event::Intent { via: Via::Own, leave: true, .. });
        assert_eq!(pool.events(0).filter(intents).count(), 1);
    }
    // If nothing can be sent, the call returns after `BroadcastTimeout`.
    let mut pool = Pool::converged(&quiet().with(|c| c.gossip_interval = 0), 1, 4, 0);
    pool.call(0, |agent| agent.force_leave(MemberId(3), prune));
    pool.run_until(20 * SECOND);
    let late = Event::ForceLeaveReturned { member: MemberId(3), in_time: false };
    assert_eq!(pool.times_of(0, |e| *e == late), [5 * SECOND]);
}
