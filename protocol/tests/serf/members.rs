//! Surprises about members, intents and clocks.

use wavetank_protocol::{
    Compat, Quirks,
    belief::MemberId,
    formulas,
    message::Message,
    serf::{
        self, Event, SavedSnapshot, Status,
        event::{MemberEvent, QueueName},
        payloads::SerfMessage,
        snapshot::SnapshotFile,
    },
    time::{MILLISECOND, SECOND},
};

use crate::pool::{Pool, known, quiet, quiet_with};

/// The other side of a push/pull gets the time of a member that left increased by one. So two nodes
/// increase it with each push/pull, and their clocks with it (serf 7.4).
#[test]
fn surprise_01_a_left_tombstone_makes_the_clocks_run() {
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
            assert_eq!(pool.status_and_ltime(m, 2), (Status::Left, 4 + k), "exchange {k}");
        }
        assert_eq!(pool.serf(0).clocks()[0], pool.serf(1).clocks()[0]);
        clocks.push(pool.serf(0).clocks()[0]);
    }
    assert_eq!(clocks, [10, 10, 10, 10, 10, 11, 12, 13, 14, 15, 16, 17]);
}

/// After a push/pull, each node has the greater of its own time and the other one's increased by
/// one.
#[test]
fn an_exchange_of_tombstones_takes_the_greater_or_the_other_and_one() {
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

/// A message with a great Lamport time advances a node's clock. It then ignores the events and
/// queries of other nodes as too old, until their clocks advance too.
#[test]
fn surprise_02_a_clock_jumps_and_the_others_are_late() {
    let mut pool = Pool::converged(&quiet(), 2, 2, 0);
    pool.receive_event(0, "from-afar", 1_000_000);
    let params = pool.query_params(0, None);
    let asked = SerfMessage::Query {
        ltime: 5000,
        id: 1,
        params,
        address: wavetank_protocol::belief::AddressId(1),
        source: MemberId(1),
        timeout: SECOND,
    };
    pool.receive(0, asked);
    assert_eq!(pool.serf(0).clocks()[1..], [1_000_001, 5001]);
    pool.take_events(0);
    // The other fires and asks by its own clock.
    let late = pool.fire_event(1, "deploy");
    let (asked, _) = pool.ask(1, params);
    pool.run_for(2 * SECOND);
    let news = pool.take_events(0);
    let body = pool.body("deploy");
    let old = Event::OldEvent { ltime: late, current: 1_000_001, body };
    assert!(news.contains(&old), "{news:?}");
    let old = Event::OldQuery { ltime: asked, current: 5001, params };
    assert!(news.contains(&old), "{news:?}");
    // After a push/pull the other node's clock is as great, and its events are accepted.
    pool.push_pull(0, 1);
    assert_eq!(pool.serf(1).clocks()[1..], [1_000_001, 5001]);
    let ltime = pool.fire_event(1, "deploy");
    pool.run_for(2 * SECOND);
    let heard = |e: &Event| matches!(e, Event::User { ltime: l, .. } if *l == ltime);
    assert!(pool.events(0).any(heard));
}

/// A push/pull can lead to a leave intent that nobody sent, about a member that is alive again
/// (serf S3). It is not broadcast, and the member itself gets its time as that of a join, so it
/// does not refute.
#[test]
fn surprise_03_a_made_up_leave_sticks() {
    let mut pool = Pool::converged(&quiet(), 3, 3, 0);
    // Member 0 holds member 2 as left since time 7. Members 1 and 2 have heard that member 2 joined
    // at time 7.
    pool.receive_leave(0, 2, 7);
    pool.report_dead(0, 2, 1);
    for m in [1, 2] {
        pool.receive_join(m, 2, 7);
    }
    let queued = pool.serf(1).depth(QueueName::Intent);
    // Only the state of Serf is exchanged, as where memberlist's lists agree already.
    let state = pool.state_of(0);
    let serf_only = pool.without_list(state);
    pool.merge(1, serf_only);
    assert_eq!(pool.status_and_ltime(1, 2), (Status::Leaving, 8));
    assert_eq!(pool.serf(1).depth(QueueName::Intent), queued, "nobody is told");
    // The victim learns of its own new time, as a join.
    pool.merge_from(2, 1);
    assert_eq!(pool.status_and_ltime(2, 2), (Status::Alive, 8));
    pool.receive_leave(2, 2, 8);
    assert!(!pool.events(2).any(|e| matches!(e, Event::RefutingLeave { .. })));
    pool.push_pull(1, 2);
    assert_eq!(pool.status(1, 2), Status::Leaving, "for ever");
    // Until the victim joins anew.
    pool.join(2, 1);
    pool.run_for(3 * SECOND);
    assert_eq!(pool.status(1, 2), Status::Alive);
}

/// A leave intent about an unknown member is buffered for five minutes, also after it was applied.
#[test]
fn surprise_04_a_buffered_leave_meets_the_restarted_node() {
    // The time of the join intent that follows, and the member's status then.
    for (join, held) in [(8, Status::Leaving), (9, Status::Leaving), (10, Status::Alive)] {
        let mut pool = Pool::converged(&quiet(), 1, 2, 1);
        pool.receive_leave(0, 2, 9);
        pool.report_alive(0, 2, 1);
        assert_eq!(pool.status_and_ltime(0, 2), (Status::Leaving, 9));
        assert_eq!(pool.serf(0).buffered_intents(), 1);
        let joined = |e: &&Event| matches!(e, Event::Member { kind: MemberEvent::Join, .. });
        assert_eq!(pool.events(0).filter(joined).count(), 1, "told as a join all the same");
        pool.receive_join(0, 2, join);
        assert_eq!(pool.status(0, 2), held, "join at {join}");
    }
    // The buffer is cleared by the reaper: at the first look after five whole minutes.
    for (at, held) in [(315, Status::Leaving), (316, Status::Alive)] {
        let mut pool = Pool::converged(&quiet(), 1, 2, 1);
        pool.receive_leave(0, 2, 9);
        pool.run_until(at * SECOND - SECOND / 2);
        pool.report_alive(0, 2, 1);
        assert_eq!(pool.status(0, 2), held, "at {at} s");
    }
}

/// A rejoin from the snapshot and a reconnect are joins of memberlist alone: they send no intent,
/// and replay old events.
#[test]
fn surprise_05_a_rejoin_is_silent_and_replays_the_ring() {
    let config = quiet_with(|serf| serf.snapshot = true);
    let alive = "alive: node-00 10.0.0.1:7946\n";
    // What the snapshot says, and whether the event is delivered once more.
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
            assert_eq!(pool.contents(m, QueueName::Intent), [], "no intent");
            assert_eq!(pool.status_and_ltime(m, 1 - m), (Status::Alive, 0));
        }
    }
}

#[test]
fn surprise_05_a_reconnect_sends_no_intent() {
    let mut pool = Pool::converged(&quiet(), 2, 2, 0);
    pool.fire_event(1, "deploy");
    pool.cut.insert((0, 1));
    pool.report_dead(0, 1, 1);
    pool.run_until(29 * SECOND);
    assert_eq!(pool.status(0, 1), Status::Failed);
    pool.cut.clear();
    pool.run_until(31 * SECOND);
    assert!(pool.events(0).any(|e| *e == Event::Reconnected { success: true }));
    assert_eq!(pool.status_and_ltime(0, 1), (Status::Alive, 1), "its intent is not renewed");
    assert!(pool.events(0).any(|e| matches!(e, Event::User { ltime: 1, .. })));
}

/// The target of a force-leave refutes if it is alive. With prune, all other nodes erase it all the
/// same.
#[test]
fn surprise_17_force_leave_of_a_live_node() {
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
            assert_eq!(pool.status(2, m), Status::Alive, "it still holds everybody alive");
        }
        for m in [0, 1] {
            let held = if prune { Status::None } else { Status::Alive };
            assert_eq!(pool.status(m, 2), held, "prune {prune}, freeze {freeze}");
        }
        // A node that prune blocks passes the message on after six seconds.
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

/// After a member is erased, it is unknown, so late copies of old intents about it are broadcast
/// again.
#[test]
fn surprise_18_after_an_erasure_old_intents_are_news() {
    let mut pool = Pool::converged(&quiet(), 1, 3, 0);
    let user = pool.receive_leave(0, 2, 9);
    pool.report_dead(0, 2, 1);
    assert_eq!(pool.queued(0, QueueName::Intent), [user]);
    pool.receive_packet(0, &[Message::user(user)]);
    assert_eq!(pool.queued(0, QueueName::Intent), [user], "known");
    let prune = pool.receive_prune(0, 2, 10);
    assert_eq!(pool.status(0, 2), Status::None);
    for (copy, queued) in [(user, 3), (prune, 4), (user, 4), (prune, 4)] {
        pool.receive_packet(0, &[Message::user(copy)]);
        assert_eq!(pool.serf(0).depth(QueueName::Intent), queued, "message {copy}");
    }
}

/// A node that joins later does not learn of members that failed or left before.
#[test]
fn surprise_19_a_late_joiner_does_not_know_the_failed() {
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
    assert_eq!(pool.serf(9).buffered_intents(), 2, "it has heard their times, no more");
    // So limits of transmission differ too.
    let limits = [0, 9].map(|m| formulas::retransmit_limit(4, pool.serf(m).members().len()));
    assert_eq!(limits, [8, 4]);
}

/// Two nodes with the same name and no third one both shut down: a vote without answers is lost.
/// Each alive message with the name starts another vote.
#[test]
fn surprise_23_a_name_conflict_without_witnesses_ends_both() {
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
fn surprise_29_serfs_timers_have_no_jitter() {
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
        assert_eq!(pool.times_of(m, reaped), [60 * SECOND], "the first look after 47 s");
    }
}

/// If a leave intent cannot be sent, release v0.9.4 gives up, and the newest source goes on: see
/// also serf S13.
#[test]
fn only_the_newest_release_goes_on_after_a_time_out() {
    for (compat, goes_on) in [(Compat::Head, true), (Compat::V0_2, false)] {
        let serf = Some(serf::Config::library());
        // No gossip at all: nothing is ever sent out.
        let config = quiet().with(|c| {
            c.gossip_interval = 0;
            c.compat = compat;
            c.serf = serf;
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
