//! Tests surprising behaviors of members, intents and clocks.

use wavetank_protocol::{
    Compat, Quirks, formulas,
    member::MemberId,
    message::Message,
    serf::{
        Event, SavedSnapshot, Status,
        event::{MemberEvent, QueueName},
        payloads::SerfMessage,
        snapshot::SnapshotFile,
    },
    time::{MILLISECOND, SECOND},
};

use crate::pool::{Pool, known, quiet, quiet_with};

/// A push/pull sync sends a left member's Lamport time plus one. Two nodes therefore increment it,
/// and their clocks, with every sync (serf 7.4).
#[test]
fn surprise_01_a_left_member_advances_the_clocks_with_every_push_pull() {
    let mut pool = Pool::converged(&quiet(), 2, 3, 0);
    for m in [0, 1] {
        pool.receive_leave(m, 2, 4);
        pool.report_dead(m, 2, 1);
        pool.receive_join(m, m, 9);
    }
    let mut clocks = Vec::new();
    for k in 1..=12 {
        pool.push_pull(0, 1);
        for m in [0, 1] {
            assert_eq!(pool.status_and_ltime(m, 2), (Status::Left, 4 + k), "sync {k}");
        }
        assert_eq!(pool.serf(0).clocks()[0], pool.serf(1).clocks()[0]);
        clocks.push(pool.serf(0).clocks()[0]);
    }
    assert_eq!(clocks, [10, 10, 10, 10, 10, 11, 12, 13, 14, 15, 16, 17]);
}

/// After a push/pull sync, each node has the maximum of its own time and the peer's time plus one.
#[test]
fn push_pull_raises_a_tombstone_to_the_peers_time_plus_one() {
    for (a, b) in [(4, 4), (4, 7), (9, 5), (5, 6), (6, 5)] {
        let mut pool = Pool::converged(&quiet(), 2, 3, 0);
        for (m, ltime) in [(0, a), (1, b)] {
            pool.receive_leave(m, 2, ltime);
            pool.report_dead(m, 2, 1);
        }
        pool.push_pull(0, 1);
        assert_eq!(
            (pool.status_and_ltime(0, 2).1, pool.status_and_ltime(1, 2).1),
            (a.max(b + 1), b.max(a + 1))
        );
    }
}

/// A message with a large Lamport time advances a node's clock. The node then ignores other nodes'
/// events and queries as too old until their clocks catch up.
#[test]
fn surprise_02_a_clock_jump_makes_messages_from_other_nodes_too_old() {
    let mut pool = Pool::converged(&quiet(), 2, 2, 0);
    pool.receive_event(0, "from-afar", 1_000_000);
    let params = pool.query_params(0, None);
    let asked = SerfMessage::Query {
        ltime: 5000,
        id: 1,
        params,
        address: wavetank_protocol::member::AddressId(1),
        source: MemberId(1),
        timeout: SECOND,
    };
    pool.receive(0, asked);
    assert_eq!(pool.serf(0).clocks()[1..], [1_000_001, 5001]);
    pool.take_events(0);
    // The other node sends an event and a query with its own clock.
    let late = pool.fire_event(1, "deploy");
    let (asked, _) = pool.ask(1, params);
    pool.run_for(2 * SECOND);
    let news = pool.take_events(0);
    let body = pool.body("deploy");
    let old = Event::OldEvent { ltime: late, current: 1_000_001, body };
    assert!(news.contains(&old), "{news:?}");
    let old = Event::OldQuery { ltime: asked, current: 5001, params };
    assert!(news.contains(&old), "{news:?}");
    // After a push/pull sync, the other node's clock has caught up and its events are accepted.
    pool.push_pull(0, 1);
    assert_eq!(pool.serf(1).clocks()[1..], [1_000_001, 5001]);
    let ltime = pool.fire_event(1, "deploy");
    pool.run_for(2 * SECOND);
    let heard = |e: &Event| matches!(e, Event::User { ltime: l, .. } if *l == ltime);
    assert!(pool.events(0).any(heard));
}

/// A push/pull sync can synthesize a leave intent for a member that is alive again (serf S3). The
/// intent is not broadcast, and the member receives its time as a join, so it never refutes.
#[test]
fn surprise_03_a_synthesized_leave_intent_is_never_refuted() {
    let mut pool = Pool::converged(&quiet(), 3, 3, 0);
    // Member 0 sees member 2 as left since time 7. Members 1 and 2 saw member 2 join at time 7.
    pool.receive_leave(0, 2, 7);
    pool.report_dead(0, 2, 1);
    for m in [1, 2] {
        pool.receive_join(m, 2, 7);
    }
    let queued = pool.serf(1).depth(QueueName::Intent);
    // Exchange only Serf's state, as if the memberlist states already agreed.
    let state = pool.state_of(0);
    let serf_only = pool.without_list(state);
    pool.merge(1, serf_only);
    assert_eq!(pool.status_and_ltime(1, 2), (Status::Leaving, 8));
    assert_eq!(pool.serf(1).depth(QueueName::Intent), queued, "the intent must not be broadcast");
    // The affected member receives its new time as a join.
    pool.merge_from(2, 1);
    assert_eq!(pool.status_and_ltime(2, 2), (Status::Alive, 8));
    pool.receive_leave(2, 2, 8);
    assert!(!pool.events(2).any(|e| matches!(e, Event::RefutingLeave { .. })));
    pool.push_pull(1, 2);
    assert_eq!(pool.status(1, 2), Status::Leaving, "the status must persist");
    // The status recovers only when the member joins again.
    pool.join(2, 1);
    pool.run_for(3 * SECOND);
    assert_eq!(pool.status(1, 2), Status::Alive);
}

/// A leave intent about an unknown member stays buffered for five minutes, even after it is
/// applied.
#[test]
fn surprise_04_a_buffered_leave_applies_to_the_restarted_node() {
    // Each case has the time of the following join intent and the resulting status.
    for (join, held) in [(8, Status::Leaving), (9, Status::Leaving), (10, Status::Alive)] {
        let mut pool = Pool::converged(&quiet(), 1, 2, 1);
        pool.receive_leave(0, 2, 9);
        pool.report_alive(0, 2, 1);
        assert_eq!(pool.status_and_ltime(0, 2), (Status::Leaving, 9));
        assert_eq!(pool.serf(0).buffered_intents(), 1);
        let joined = |e: &&Event| matches!(e, Event::Member { kind: MemberEvent::Join, .. });
        assert_eq!(pool.events(0).filter(joined).count(), 1, "a join event must still be emitted");
        pool.receive_join(0, 2, join);
        assert_eq!(pool.status(0, 2), held, "join at {join}");
    }
    // The reaper clears the buffer on its first pass after five full minutes.
    for (at, held) in [(315, Status::Leaving), (316, Status::Alive)] {
        let mut pool = Pool::converged(&quiet(), 1, 2, 1);
        pool.receive_leave(0, 2, 9);
        pool.run_until(at * SECOND - SECOND / 2);
        pool.report_alive(0, 2, 1);
        assert_eq!(pool.status(0, 2), held, "at {at}s");
    }
}

/// A rejoin from a snapshot and a reconnect only join at the memberlist level. They send no intent,
/// and they replay old events.
#[test]
fn surprise_05_a_rejoin_sends_no_intent_and_replays_old_events() {
    let config = quiet_with(|serf| serf.snapshot = true);
    let alive = "alive: node-00 10.0.0.1:7946\n";
    // Each case has the snapshot and whether the event is delivered again.
    for (file, again) in [(String::from(alive), true), (format!("{alive}event-clock: 1\n"), false)]
    {
        let mut pool = Pool::created(&config, 1, 1);
        assert_eq!(pool.fire_event(0, "deploy"), 1);
        pool.run_for(SECOND);
        let start = SavedSnapshot { file: SnapshotFile::new(file), members: known(&[0]) };
        pool.create(1, &config, start);
        pool.deliver();
        let rejoined = Event::Rejoined { with: Some(MemberId(0)) };
        assert!(pool.events(1).any(|e| *e == rejoined));
        assert_eq!(pool.events(1).any(|e| matches!(e, Event::User { .. })), again);
        for m in [0, 1] {
            assert_eq!(pool.contents(m, QueueName::Intent), [], "no intent must be queued");
            assert_eq!(pool.status_and_ltime(m, 1 - m), (Status::Alive, 0));
        }
    }
}

#[test]
fn surprise_05_a_reconnect_sends_no_intent() {
    let mut pool = Pool::converged(&quiet(), 2, 2, 0);
    pool.fire_event(1, "deploy");
    pool.blocked.insert((0, 1));
    pool.report_dead(0, 1, 1);
    pool.run_until(29 * SECOND);
    assert_eq!(pool.status(0, 1), Status::Failed);
    pool.blocked.clear();
    pool.run_until(31 * SECOND);
    assert!(pool.events(0).any(|e| *e == Event::Reconnected { success: true }));
    assert_eq!(pool.status_and_ltime(0, 1), (Status::Alive, 1), "the intent must not be renewed");
    assert!(pool.events(0).any(|e| matches!(e, Event::User { ltime: 1, .. })));
}

/// A live target of a force-leave refutes it. With prune, all other nodes remove it anyway.
#[test]
fn surprise_17_a_live_node_refutes_a_force_leave_but_is_still_pruned() {
    for (prune, freeze) in [(false, false), (true, false), (true, true)] {
        let quirks = Quirks { prune_freeze: freeze, ..Quirks::HEAD };
        let mut pool = Pool::converged(&quiet().with(|c| c.quirks = quirks), 3, 3, 0);
        pool.call(0, |agent| agent.force_leave(MemberId(2), prune));
        assert_eq!(pool.status(0, 2), Status::Leaving);
        pool.run_until(20 * SECOND);
        let refuted = |e: &Event| matches!(e, Event::RefutingLeave { .. });
        assert!(pool.events(2).any(refuted));
        let reaped = |e: &Event| matches!(e, Event::Member { kind: MemberEvent::Reap, .. });
        let erased = [0, 1].map(|m| pool.times_of(m, reaped));
        for m in 0..3 {
            assert_eq!(
                pool.status(2, m),
                Status::Alive,
                "the target must still see all members as alive"
            );
        }
        for m in [0, 1] {
            let held = if prune { Status::None } else { Status::Alive };
            assert_eq!(pool.status(m, 2), held, "prune {prune}, freeze {freeze}");
        }
        // A node that is blocked by the prune forwards the message after six seconds.
        let [first, second] = &erased;
        match (prune, freeze) {
            (false, _) => assert!(first.is_empty() && second.is_empty()),
            (true, false) => {
                assert_eq!(first[..], [6 * SECOND]);
                assert!(second[0] < 7 * SECOND, "{second:?}");
            }
            (true, true) => {
                assert_eq!(first[..], [6 * SECOND]);
                assert!((12 * SECOND..13 * SECOND).contains(&second[0]), "{second:?}");
            }
        }
        // From now on the member is unknown, so its intents are buffered.
        if prune {
            pool.receive_join(0, 2, 50);
            assert_eq!((pool.status(0, 2), pool.serf(0).buffered_intents()), (Status::None, 1));
        }
    }
}

/// A removed member is unknown, so late copies of old intents about it are broadcast again.
#[test]
fn surprise_18_old_intents_are_rebroadcast_after_a_member_is_removed() {
    let mut pool = Pool::converged(&quiet(), 1, 3, 0);
    let user = pool.receive_leave(0, 2, 9);
    pool.report_dead(0, 2, 1);
    assert_eq!(pool.queued(0, QueueName::Intent), [user]);
    pool.receive_packet(0, &[Message::user(user)]);
    assert_eq!(
        pool.queued(0, QueueName::Intent),
        [user],
        "a known intent must not be queued again"
    );
    let prune = pool.receive_prune(0, 2, 10);
    assert_eq!(pool.status(0, 2), Status::None);
    for (copy, queued) in [(user, 3), (prune, 4), (user, 4), (prune, 4)] {
        pool.receive_packet(0, &[Message::user(copy)]);
        assert_eq!(pool.serf(0).depth(QueueName::Intent), queued, "message {copy}");
    }
}

/// A node that joins later does not learn of members that failed or left before.
#[test]
fn surprise_19_a_late_joiner_does_not_learn_of_failed_members() {
    let mut pool = Pool::converged(&quiet(), 2, 9, 1);
    for m in [0, 1] {
        pool.report_dead(m, 7, 1);
        pool.receive_leave(m, 8, 20);
        pool.report_dead(m, 8, 1);
    }
    pool.create(9, &quiet(), SavedSnapshot::default());
    pool.join(9, 0);
    let counts = |pool: &Pool, m| {
        let members = pool.serf(m).members();
        [Status::Alive, Status::Failed, Status::Left].map(|s| members.count(s))
    };
    assert_eq!(counts(&pool, 0), [8, 1, 1]);
    assert_eq!(counts(&pool, 9), [8, 0, 0]);
    assert_eq!(pool.serf(9).buffered_intents(), 2, "the joiner must only buffer their intents");
    // As a result, the retransmit limits differ too.
    let limits = [0, 9].map(|m| formulas::retransmit_limit(4, pool.serf(m).members().len()));
    assert_eq!(limits, [8, 4]);
}

/// Two nodes with the same name and no third node both shut down, because a vote without responses
/// is lost. Each alive message with the name starts another vote.
#[test]
fn surprise_23_a_name_conflict_without_voters_shuts_down_both_nodes() {
    for (enabled, claims) in [(true, 1), (true, 3), (false, 2)] {
        let config = quiet_with(|serf| serf.enable_name_conflict_resolution = enabled);
        let mut pool = Pool::converged(&config, 1, 2, 0);
        let claim = pool.alive_as(0, 5, 77, 0);
        for _ in 0..claims {
            pool.receive_packet(0, &[claim]);
        }
        let asked = |e: &&Event| matches!(e, Event::QuerySent { .. });
        let conflicts = |e: &&Event| matches!(e, Event::NameConflict { .. });
        assert_eq!(pool.events(0).filter(conflicts).count(), claims);
        assert_eq!(pool.events(0).filter(asked).count(), if enabled { claims } else { 0 });
        pool.run_until(3200 * MILLISECOND - 1);
        assert!(!pool.events(0).any(|e| *e == Event::Shutdown));
        pool.run_until(3200 * MILLISECOND);
        let quits = pool.events(0).filter(|e| **e == Event::Shutdown).count();
        assert_eq!(quits, usize::from(enabled));
    }
}

/// Nodes that started together reconnect and reap at the same times.
#[test]
fn surprise_29_serf_timers_have_no_jitter() {
    let config = quiet_with(|serf| serf.reconnect_timeout = 40 * SECOND);
    let mut pool = Pool::converged(&config, 3, 5, 0);
    pool.run_until(7 * SECOND);
    for m in 0..3 {
        pool.report_dead(m, 4, 1);
    }
    pool.run_until(100 * SECOND);
    let tried = |e: &Event| matches!(e, Event::Reconnecting { .. } | Event::ForgoingReconnect);
    let reaped = |e: &Event| matches!(e, Event::Member { kind: MemberEvent::Reap, .. });
    for m in 0..3 {
        assert_eq!(pool.times_of(m, tried), [30 * SECOND]);
        assert_eq!(
            pool.times_of(m, reaped),
            [60 * SECOND],
            "expected the first reaper pass after 47s"
        );
    }
}

/// If a leave intent cannot be sent, v0.9.4 gives up, but the latest source continues. See also
/// serf S13.
#[test]
fn only_the_latest_version_continues_a_leave_after_a_timeout() {
    for (compat, goes_on) in [(Compat::Head, true), (Compat::V0_2, false)] {
        // Disable gossip so that nothing is ever sent.
        let config = quiet().with(|c| {
            c.gossip_interval = 0;
            c.compat = compat;
        });
        let mut pool = Pool::converged(&config, 1, 3, 0);
        pool.call(0, |agent| agent.leave(0));
        pool.run_until(5 * SECOND);
        assert_eq!(pool.agents[&0].node.has_left(), goes_on, "{compat:?}");
        pool.run_until(30 * SECOND);
        let returned = |e: &Event| *e == Event::LeaveReturned { in_time: false };
        let at = if goes_on { 11 * SECOND } else { 5 * SECOND };
        assert_eq!(pool.times_of(0, returned), [at]);
    }
}
