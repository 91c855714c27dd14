//! Tests surprising behaviors of events, queries, queues and coordinates.

use wavetank_protocol::{
    Compat, Nanos, Quirks, Time,
    config::Encryption,
    member::{AddressId, MemberId},
    message::Message,
    rng::RngKeys,
    serf::{
        self, Event, SavedSnapshot, Status,
        coordinate::{Coordinate, CoordinateStore},
        event::{HandlerEvent, QueueName, Receipt},
        payloads::{Response, SerfMessage},
        snapshot::SnapshotFile,
    },
    swim::Via,
    time::{MILLISECOND, SECOND},
};

use crate::pool::{Config, Pool, Sent, known, quiet, quiet_with};

/// Returns the Lamport time of each accepted user event, and how it arrived.
fn heard(events: &[Event]) -> Vec<(u64, Via)> {
    let user = |e: &Event| match e {
        Event::User { ltime, via, .. } => Some((*ltime, *via)),
        _ => None,
    };
    events.iter().filter_map(user).collect()
}

/// Events from a push/pull sync arrive in ring buffer order, and are neither broadcast nor
/// coalesced.
#[test]
fn surprise_06_push_pull_events_are_not_ordered_broadcast_or_coalesced() {
    // Serf's own agent coalesces events.
    let config = quiet().with(|c| c.serf = serf::Config::agent());
    let mut pool = Pool::converged(&config, 2, 2, 0);
    let body = pool.body("deploy");
    for ltime in [500, 511, 512, 600] {
        pool.receive(0, SerfMessage::Event { ltime, body, coalesce: true });
    }
    pool.merge_from(1, 0);
    let news = pool.take_events(1);
    let order = [512, 600, 500, 511].map(|ltime| (ltime, Via::PushPull));
    assert_eq!(heard(&news), order, "slots 0, 88, 500, 511");
    assert_eq!(pool.serf(1).depth(QueueName::Event), 0);
    let delivered = |e: &&Event| matches!(e, Event::HandlerFinished(HandlerEvent::User(..)));
    assert_eq!(
        news.iter().filter(delivered).count(),
        4,
        "the events must be delivered immediately"
    );
    // When the same events arrive by gossip, they are coalesced and rebroadcast.
    let news = pool.take_events(0);
    assert_eq!((heard(&news).len(), news.iter().filter(delivered).count()), (4, 0));
    assert_eq!(pool.serf(0).depth(QueueName::Event), 4);
    pool.run_until(SECOND);
    assert_eq!(pool.take_events(0).iter().filter(delivered).count(), 1);
}

/// After a join without replay, a node permanently ignores all events with a Lamport time below the
/// other node's clock.
#[test]
fn surprise_07_a_joiner_ignores_events_from_nodes_with_lagging_clocks() {
    for replay in [false, true] {
        let config = quiet_with(|serf| serf.replay_on_join = replay);
        let mut pool = Pool::created(&config, 1, 2);
        pool.receive_event(0, "old", 50);
        pool.create(1, &config, SavedSnapshot::default());
        pool.join(1, 0);
        assert_eq!(pool.serf(1).event_min_time(), if replay { 0 } else { 51 });
        let count = |news: &[Event]| heard(news).len();
        assert_eq!(count(&pool.take_events(1)), usize::from(replay));
        // A new event from a member with a slow clock.
        let user = pool.receive_event(1, "new", 10);
        let news = pool.take_events(1);
        assert_eq!(count(&news), usize::from(replay));
        assert_eq!(pool.queued(1, QueueName::Event).contains(&user), replay);
        let ignored = |e: &&Event| matches!(e, Event::IgnoredEvent { ltime: 10, .. });
        assert_eq!(news.iter().filter(ignored).count(), usize::from(!replay));
        pool.receive_event(1, "newer", 51);
        assert_eq!(count(&pool.take_events(1)), 1);
        // Only the joining node ignores them, and it never stops.
        assert_eq!(pool.serf(0).event_min_time(), 0);
        pool.run_for(600 * SECOND);
        assert_eq!(pool.serf(1).event_min_time(), if replay { 0 } else { 51 });
    }
}

#[test]
fn surprise_08_identical_events_from_two_nodes_are_deduplicated() {
    // Each case has the names that two nodes send at the same Lamport time, and the number of
    // events that each node receives.
    for (names, events) in [(["deploy", "deploy"], 1), (["deploy", "restart"], 2)] {
        let mut pool = Pool::converged(&quiet(), 3, 3, 0);
        for m in [0, 1] {
            let (body, coalesce) = (pool.body(names[m as usize]), m == 0);
            assert_eq!(pool.call(m, |agent| agent.user_event(body, coalesce)), Some(1));
        }
        pool.run_for(3 * SECOND);
        for m in 0..3 {
            assert_eq!(heard(&pool.take_events(m)).len(), events, "at {m}: {names:?}");
        }
    }
}

/// A query lasts 16 gossip intervals for each digit of the number of members.
#[test]
fn surprise_11_a_query_always_runs_until_its_timeout() {
    let tenths = |n: u64| n * 100 * MILLISECOND;
    for (n, lan, wan, local) in [
        (1, 32, 80, 16),
        (9, 32, 80, 16),
        (10, 64, 160, 32),
        (99, 64, 160, 32),
        (100, 96, 240, 48),
        (999, 96, 240, 48),
        (1000, 128, 320, 64),
    ] {
        let profiles = [(Config::lan(), lan), (Config::wan(), wan), (Config::local(), local)];
        for (profile, time) in profiles {
            let config = profile.with(|c| {
                c.push_pull_interval = 0;
                c.probe_interval = 0;
            });
            let mut pool = Pool::converged(&config, 1, n, 0);
            let params = pool.query_params(0, None);
            let (ltime, id) = pool.ask(0, params);
            pool.deliver();
            // The only running node has replied, but the query stays open until its timeout.
            let ack = |e: &Event| matches!(e, Event::AckReceived { receipt: Receipt::InTime, .. });
            assert_eq!(pool.times_of(0, ack), [0]);
            pool.run_until(tenths(400));
            let closed = Event::QueryClosed { ltime, id, acks: 1, responses: 0 };
            assert_eq!(pool.times_of(0, |e| *e == closed), [tenths(time)], "{n} members");
        }
    }
}

#[test]
fn surprise_11_a_node_that_receives_a_query_late_responds_too_late() {
    let mut pool = Pool::converged(&quiet(), 2, 2, 0);
    let params = pool.query_params(0, Some(3 * SECOND));
    pool.blocked.insert((0, 1));
    let (ltime, id) = pool.ask(0, params);
    let [user] = pool.queued(0, QueueName::Query)[..] else { panic!("expected one query") };
    pool.deliver();
    pool.run_until(2 * SECOND);
    pool.blocked.clear();
    pool.receive_packet(1, &[Message::user(user)]);
    pool.run_until(10 * SECOND);
    // Three seconds is within the receiver's own 3.2s timeout, which starts when it receives the
    // query.
    let sent = Event::Responded { ltime, id, sent: true };
    assert_eq!(pool.times_of(1, |e| *e == sent), [5 * SECOND]);
    let from = MemberId(1);
    let response = pool.answer(4);
    let late = Event::ResponseReceived { ltime, id, from, response, receipt: Receipt::Late };
    assert_eq!(pool.times_of(0, |e| *e == late), [5 * SECOND]);
    let closed = Event::QueryClosed { ltime, id, acks: 2, responses: 1 };
    assert_eq!(pool.times_of(0, |e| *e == closed), [3200 * MILLISECOND]);
}

/// An ack is a separate packet and is sent only once. Relays add more packets if the cluster has
/// enough members.
#[test]
fn surprise_12_acks_are_single_packets() {
    // Each case has the member count, the relay factor and the number of packets per ack.
    for (members, relays, packets) in [(5, 0, 1), (5, 3, 4), (3, 3, 1), (4, 3, 4), (3, 2, 3)] {
        let mut pool = Pool::converged(&quiet(), 1, members, 0);
        let params = pool.query_params(relays, None);
        let (address, source) = (AddressId(1), MemberId(1));
        let timeout = SECOND;
        pool.receive(0, SerfMessage::Query { ltime: 1, id: 9, params, address, source, timeout });
        let sent = &pool.agents[&0].out.sent;
        assert_eq!(sent.len(), packets, "{members} members, {relays} relays");
        let single = |s: &Sent| matches!(s, Sent::Packet { messages, .. } if messages.len() == 1);
        assert!(sent.iter().all(single), "nothing must be piggybacked");
        pool.agents.get_mut(&0).unwrap().out.sent.clear();
        // The ack is not resent when the query arrives again.
        pool.receive(0, SerfMessage::Query { ltime: 1, id: 9, params, address, source, timeout });
        assert_eq!(pool.agents[&0].out.sent.len(), 0);
    }
}

#[test]
fn surprise_12_a_flood_of_acks_overflows_the_querying_node() {
    let mut pool = Pool::converged(&quiet(), 1, 1100, 0);
    let params = pool.query_params(0, None);
    let (ltime, id) = pool.ask(0, params);
    pool.call(0, |agent| agent.swim.set_handler_busy(true));
    for m in 0..1100 {
        let response = Response::Ack;
        pool.receive(0, SerfMessage::Response { ltime, id, from: MemberId(m), response });
    }
    while pool.agents[&0].node.handoff_depth() > 0 {
        pool.input(0, wavetank_protocol::swim::Input::Drain);
    }
    let dropped = |e: &&wavetank_protocol::swim::Event| {
        matches!(e, wavetank_protocol::swim::Event::HandoffDropped { .. })
    };
    assert_eq!(pool.agents[&0].out.swim.iter().filter(dropped).count(), 1100 - 1024);
    pool.call(0, |agent| agent.swim.set_handler_busy(false));
    pool.run_until(20 * SECOND);
    let closed = Event::QueryClosed { ltime, id, acks: 1024, responses: 0 };
    assert!(pool.events(0).any(|e| *e == closed));
}

/// Queues intents of the same length at node 0.
fn queue_intents(pool: &mut Pool, intents: u32, len: u32) {
    for ltime in 0..intents {
        let (ltime, member) = (100 + u64::from(ltime), MemberId(1));
        let user = pool.message_of(SerfMessage::Join { ltime, member }, len);
        pool.receive_packet(0, &[Message::user(user)]);
    }
}

/// A leave waits until its intent reaches the retransmit limit. Behind many other intents, it times
/// out.
#[test]
fn surprise_13_a_leave_waits_behind_the_queue() {
    for (intents, compat, returns, in_time) in
        [(0, Compat::Head, 0, true), (4000, Compat::Head, 5, false), (4000, Compat::V0_2, 5, false)]
    {
        let quirks = Quirks { queue_id_reset: false, ..Quirks::HEAD };
        let mut pool = Pool::converged(
            &quiet().with(|c| {
                c.compat = compat;
                c.quirks = quirks;
            }),
            1,
            20,
            0,
        );
        queue_intents(&mut pool, intents, 60);
        pool.call(0, |agent| agent.leave(0));
        pool.run_until(30 * SECOND);
        let returned = pool.times_of(0, |e| *e == Event::LeaveReturned { in_time });
        assert_eq!(returned.len(), 1, "{intents} intents, {compat:?}");
        assert!(returned[0] >= returns * SECOND);
        // The latest source continues with the memberlist leave, but v0.9.4 does not.
        let left = pool.agents[&0].node.has_left();
        assert_eq!(left, in_time || compat == Compat::Head, "{compat:?}");
    }
}

/// Starts a leave at time 0. Returns when the call returned and whether the leave had completed.
/// The caller gives up after `caller_timeout`, or never if it is 0.
fn leave(profile: &Config, members: u32, caller_timeout: Nanos) -> (Nanos, bool) {
    let config = profile.clone().with(|c| {
        c.push_pull_interval = 0;
        c.probe_interval = 0;
    });
    let mut pool = Pool::converged(&config, 1, members, 0);
    pool.call(0, |agent| agent.leave(caller_timeout));
    pool.run_until(20 * SECOND);
    let returned = |e: &Event| matches!(e, Event::LeaveReturned { .. });
    let [at] = pool.times_of(0, returned)[..] else { panic!("expected the leave to return once") };
    (at, pool.events(0).any(|e| *e == Event::LeaveReturned { in_time: true }))
}

/// After an interrupt, an agent waits three seconds for its leave. In large clusters that is too
/// short.
#[test]
fn surprise_14_an_interrupt_aborts_the_leave_in_large_clusters() {
    for (profile, members, in_time) in [
        (Config::lan(), 10, true),
        (Config::lan(), 100, true),
        (Config::lan(), 1000, false),
        (Config::wan(), 9, true),
        (Config::wan(), 100, false),
    ] {
        let (at, done) = leave(&profile, members, 3 * SECOND);
        assert_eq!(done, in_time, "{members} members");
        assert_eq!(at == 3 * SECOND, !in_time, "{members} members: {at}");
    }
}

/// A leave takes two broadcasts, each of `retransmit limit / GossipNodes` gossip ticks, and one
/// more second (serf 3.6).
#[test]
fn a_leave_takes_two_broadcasts_and_a_second() {
    let ms = |n: u64| n * MILLISECOND;
    for (profile, members, least, most) in [
        (Config::lan(), 3, 1000 + 600, 1000 + 800),
        (Config::lan(), 50, 2000, 2200),
        (Config::lan(), 2000, 3200, 3400),
        (Config::wan(), 50, 2500, 3000),
    ] {
        let (at, done) = leave(&profile, members, 0);
        assert!(done && (ms(least)..=ms(most)).contains(&at), "{members} members: {at}");
    }
}

/// With `MinQueueDepth`, the limit of a queue depends on it and on the number of members, not on
/// `MaxQueueDepth` (serf 6.4).
#[test]
fn min_queue_depth_overrides_max_queue_depth() {
    // Each case has `MinQueueDepth`, `MaxQueueDepth`, the member count, and how many of 100 intents
    // remain.
    for (min, max, members, left) in
        [(0, 4096, 5, 100), (0, 90, 5, 90), (10, 4096, 5, 10), (10, 20, 40, 80), (10, 20, 50, 100)]
    {
        let config = quiet_with(|serf| {
            (serf.min_queue_depth, serf.max_queue_depth) = (min, max);
        });
        let config = config.with(|c| c.gossip_interval = 0);
        let mut pool = Pool::converged(&config, 1, members, 0);
        queue_intents(&mut pool, 100, 60);
        pool.run_until(30 * SECOND);
        assert_eq!(pool.serf(0).depth(QueueName::Intent), left, "{min} {max} {members}");
        let pruned = |e: &Event| match e {
            Event::Pruned { dropped, limit, .. } => Some((*dropped, *limit)),
            _ => None,
        };
        let expected = (left < 100).then_some((100 - left, left));
        assert_eq!(pool.events(0).find_map(pruned), expected);
    }
}

/// A leave intent has no priority. Longer messages are sent first, so the intent of a node with a
/// short name waits.
#[test]
fn surprise_15_a_short_leave_waits_behind_longer_intents() {
    let mut pool = Pool::converged(&quiet(), 1, 20, 0);
    queue_intents(&mut pool, 100, 60);
    pool.call(0, |agent| agent.leave(0));
    let contents = pool.contents(0, QueueName::Intent);
    assert!(
        matches!(contents[100], SerfMessage::Leave { .. }),
        "the newest intent must be last in the queue"
    );
    // A packet holds 22 intents and a tick sends three packets, so the first ticks send only other
    // intents.
    let leave = pool.queued(0, QueueName::Intent)[100];
    pool.holds_sent = true;
    pool.run_until(300 * MILLISECOND);
    assert_eq!(pool.times_sent(0, leave), 0);
    pool.run_until(500 * MILLISECOND);
    assert!(pool.times_sent(0, leave) > 0);
}

/// Limits depend on the number of digits in the member count. Serf also counts failed and left
/// members.
#[test]
fn surprise_20_limits_step_at_powers_of_ten() {
    // Each case has the member count, the failed count, the transmits per event, and the query
    // duration in tenths of a second.
    for (known, failed, copies, tenths) in
        [(9, 0, 4, 32), (10, 0, 8, 64), (10, 1, 8, 32), (99, 0, 8, 64), (100, 0, 12, 96)]
    {
        let mut pool = Pool::converged(&quiet(), 1, known, 0);
        for m in 0..failed {
            pool.report_dead(0, known - 1 - m, 1);
        }
        pool.fire_event(0, "deploy");
        let [event] = pool.queued(0, QueueName::Event)[..] else { panic!("expected one event") };
        let params = pool.query_params(9, None);
        pool.ask(0, params);
        let asked = pool.events(0).find_map(|e| match e {
            Event::QuerySent { timeout, .. } => Some(*timeout),
            _ => None,
        });
        assert_eq!(asked, Some(tenths * 100 * MILLISECOND), "{known} known, {failed} failed");
        pool.holds_sent = true;
        pool.run_for(10 * SECOND);
        assert_eq!(pool.times_sent(0, event), copies, "{known} known, {failed} failed");
        // Nine relays require ten members of any status.
        let relayed = known >= 10;
        let mut pool = Pool::converged(&quiet(), 1, known, 0);
        for m in 0..failed {
            pool.report_dead(0, known - 1 - m, 1);
        }
        pool.agents.get_mut(&0).unwrap().out.sent.clear();
        let params = pool.query_params(9, None);
        pool.ask(0, params);
        assert_eq!(pool.agents[&0].out.sent.len() > 1, relayed, "{known} known");
    }
}

/// With the local profile and fewer than ten members, each node sends a message twice.
#[test]
fn surprise_21_the_local_profile_sends_twice() {
    for (profile, members, copies) in
        [(Config::local(), 9, 2), (Config::local(), 10, 4), (Config::lan(), 9, 4)]
    {
        let config = profile.with(|c| {
            c.push_pull_interval = 0;
            c.probe_interval = 0;
        });
        let mut pool = Pool::converged(&config, 1, members, 0);
        let user = pool.receive_event(0, "deploy", 5);
        pool.holds_sent = true;
        pool.run_for(10 * SECOND);
        assert_eq!(pool.times_sent(0, user), copies, "{members} members");
        assert_eq!(pool.serf(0).depth(QueueName::Event), 0);
    }
}

/// An event that is one byte too long for a gossip packet stays in the queue, and spreads by
/// push/pull.
#[test]
fn surprise_22_an_oversized_event_is_never_gossiped() {
    let encrypted = |version| Some(Encryption { version, primary: 0, keys: 1 });
    for (encryption, longest) in [(None, 1395), (encrypted(1), 1366), (encrypted(0), 1350)] {
        for len in [longest, longest + 1] {
            let verify = false;
            let config = quiet().with(|c| {
                c.encryption = encryption;
                c.gossip_verify_incoming = verify;
            });
            let mut pool = Pool::converged(&config, 2, 2, 0);
            let body = pool.body("big");
            let content = SerfMessage::Event { ltime: 3, body, coalesce: false };
            let user = pool.message_of(content, len);
            pool.receive_packet(0, &[Message::user(user)]);
            pool.holds_sent = true;
            pool.run_until(100 * SECOND);
            let copies = if len == longest { 4 } else { 0 };
            assert_eq!(pool.times_sent(0, user), copies, "{encryption:?}, {len} bytes");
            let waits = pool.serf(0).depth(QueueName::Event);
            assert_eq!(waits, u32::from(len > longest));
            pool.merge_from(1, 0);
            assert_eq!(heard(&pool.take_events(1)), [(3, Via::PushPull)]);
        }
    }
}

/// Event handlers run one at a time, and events wait in buffers. When the buffers are full, a node
/// with a snapshot drops events, and a node without one blocks memberlist's messages.
#[test]
fn surprise_25_slow_handlers_lose_events_or_block() {
    let room = 64 + 1024;
    for snapshot in [false, true] {
        let config = quiet_with(|serf| {
            serf.handler_time = SECOND;
            serf.snapshot = snapshot;
            serf.event_buffer = 8192;
        });
        let mut pool = Pool::converged(&config, 1, 2, 0);
        let events = room + 10;
        for ltime in 1..=events {
            pool.receive_event(0, "deploy", ltime);
        }
        let dropped = |e: &&Event| matches!(e, Event::PipelineDropped);
        let lost = pool.events(0).filter(dropped).count() as u64;
        let waits = pool.agents[&0].node.handoff_depth() as u64;
        // In Go, Serf blocks while holding one more event. Here that event waits in memberlist.
        assert_eq!((lost, waits), if snapshot { (10, 0) } else { (0, 10) });
        pool.run_until(3 * SECOND);
        let delivered = |e: &Event| matches!(e, Event::HandlerFinished(HandlerEvent::User(..)));
        assert_eq!(pool.times_of(0, delivered), [SECOND, 2 * SECOND, 3 * SECOND]);
        // Every event that was not dropped is eventually handled.
        pool.run_until((events + 10) * SECOND);
        assert_eq!(pool.times_of(0, delivered).len() as u64, events - lost);
        assert_eq!(pool.agents[&0].node.handoff_depth(), 0);
    }
}

/// The coalescer merges all joins in its window into one event, so the handlers run only once.
#[test]
fn members_that_join_together_are_one_event_for_the_handlers() {
    let serf = serf::Config { handler_time: SECOND, ..serf::Config::agent() };
    let config = quiet().with(|c| c.serf = serf);
    let mut pool = Pool::converged(&config, 1, 2, 3);
    for m in 2..5 {
        pool.report_alive(0, m, 1);
    }
    pool.run_until(1500 * MILLISECOND);
    pool.receive_event(0, "deploy", 1);
    pool.run_until(9 * SECOND);
    let joins = |e: &Event| matches!(e, Event::HandlerFinished(HandlerEvent::Member(..)));
    let users = |e: &Event| matches!(e, Event::HandlerFinished(HandlerEvent::User(..)));
    // The window closes after one second without events.
    assert_eq!(pool.times_of(0, joins), [2 * SECOND; 3]);
    assert_eq!(pool.times_of(0, users), [3 * SECOND]);
}

/// The agent reads `disable_coordinates` and ignores it.
#[test]
fn surprise_28_coordinates_cannot_be_disabled() {
    for (dead_config, disabled, kept) in
        [(true, true, true), (false, true, false), (true, false, true), (false, false, true)]
    {
        let quirks = Quirks { dead_config, ..Quirks::HEAD };
        let config = quiet_with(|serf| serf.disable_coordinates = disabled);
        let config = config.with(|c| c.quirks = quirks);
        let converged = Pool::converged(&config, 1, 2, 0);
        let created = Pool::created(&config, 1, 0);
        for pool in [converged, created] {
            assert_eq!(pool.coordinate(0).is_some(), kept, "{dead_config} {disabled}");
        }
    }
}

/// The adjustment is the sum of the last 20 samples divided by 40, from the first sample on. A
/// restart loses the coordinate, even if the snapshot contains one.
#[test]
fn surprise_31_coordinates_reset_on_restart_and_adjust_slowly() {
    let is_immediate = true;
    let mut coordinates = CoordinateStore::new(RngKeys::new(1), 2, is_immediate);
    // The nodes on slots 0 and 1 start at time 0. Node 0 pings node 1, whose ack arrives after
    // 50ms.
    coordinates.open(Time::ZERO, 0, 0);
    coordinates.open(Time::ZERO, 1, 1);
    let said = coordinates.ack_payload(1).unwrap();
    coordinates.update(Time::ZERO, 0, said, MemberId(1), 50 * MILLISECOND).unwrap();
    let first = coordinates.coordinate(0).adjustment;
    // There is one sample, and it is divided by 40.
    assert!(first.abs() <= 0.05 / 40.0 && first != 0.0, "{first}");
    let config = quiet_with(|serf| serf.snapshot = true);
    let mut pool = Pool::created(&config, 1, 1);
    let saved =
        "coordinate: {\"Vec\":[1,2,3,4,5,6,7,8],\"Error\":0.1}\nalive: node-01 10.0.0.2:7946\n";
    let start = SavedSnapshot { file: SnapshotFile::new(saved), members: known(&[1]) };
    pool.create(0, &config, start);
    assert_eq!(pool.coordinate(0), Some(&Coordinate::default()));
    assert_eq!(pool.status(0, 0), Status::Alive);
}
