//! Tests the rules for clocks, events, queries and push/pull sync (serf 2, 4, 5, 7).

use wavetank_protocol::{
    config::Encryption,
    member::{AddressId, MemberId},
    message::Message,
    serf::{
        self, Event, SavedSnapshot, Status,
        event::{HandlerEvent, MemberEvent, QueueName, Receipt},
        filter::Filter,
        payloads::{
            InternalQuery, KnownMember, MessageBody, QueryParam, QueryParamId, Response,
            SerfMessage,
        },
        snapshot::SnapshotFile,
    },
    swim::{Via, World},
    time::{MILLISECOND, SECOND},
};

use crate::pool::{Pool, Sent, quiet, quiet_with};

/// All clocks begin at 1, and the first event is the node's own join (serf 2, 3.3).
#[test]
fn a_new_node_starts_its_clocks_at_one_and_emits_its_own_join() {
    let pool = Pool::created(&quiet(), 1, 0);
    assert_eq!(pool.serf(0).clocks(), [1, 1, 1]);
    let first = pool.events(0).find(|e| !matches!(e, Event::Status { .. }));
    let own = |e: &Event| {
        let me = MemberId(0);
        matches!(e, Event::Member { kind: MemberEvent::Join, member, .. } if *member == me)
    };
    assert!(first.is_some_and(own), "{first:?}");
}

/// The clocks match those measured on real nodes when b and then c join a (serf 2).
#[test]
fn three_joins_end_at_member_time_three() {
    let mut pool = Pool::created(&quiet(), 3, 0);
    let times = |pool: &Pool| [0, 1, 2].map(|m| pool.serf(m).clocks()[0]);
    pool.join(1, 0);
    assert_eq!(times(&pool), [1, 2, 1], "b witnessed only its own intent at time 1");
    pool.run_for(SECOND);
    assert_eq!(times(&pool), [2, 2, 1]);
    pool.join(2, 0);
    assert_eq!(times(&pool), [2, 2, 3], "c witnessed time 1 and its own intent at time 2");
    pool.run_for(SECOND);
    assert_eq!(times(&pool), [3, 3, 3]);
    for m in 0..3 {
        assert_eq!(
            [0, 1, 2].map(|x| pool.status_and_ltime(m, x)),
            [0, 1, 2].map(|x| (Status::Alive, x))
        );
    }
}

/// Each message carries the node's current Lamport time, and the clock then increments.
#[test]
fn each_action_uses_the_current_lamport_time_and_increments_it() {
    let mut pool = Pool::converged(&quiet(), 1, 5, 0);
    let params = pool.query_params(0, None);
    for nth in 0..3 {
        assert_eq!(pool.fire_event(0, ["a", "b", "c"][nth as usize]), 1 + nth);
        assert_eq!(pool.ask(0, params).0, 1 + nth);
        let prune = false;
        pool.call(0, |agent| agent.force_leave(MemberId(3), prune));
        assert_eq!(pool.status_and_ltime(0, 3).1, 5 + nth);
        assert_eq!(pool.serf(0).clocks(), [6 + nth, 2 + nth, 2 + nth]);
    }
    // A join broadcasts one intent regardless of the number of addresses. A leave broadcasts
    // another.
    pool.create(1, &quiet(), SavedSnapshot::default());
    pool.create(2, &quiet(), SavedSnapshot::default());
    pool.call(1, |agent| agent.join(&[AddressId(0), AddressId(2), AddressId(4)]));
    pool.deliver();
    let join = SerfMessage::Join { ltime: 8, member: MemberId(1) };
    assert_eq!((pool.contents(1, QueueName::Intent), pool.serf(1).clocks()[0]), (vec![join], 9));
    assert!(pool.events(1).any(|e| *e == Event::Joined { successes: 2 }));
    pool.call(1, |agent| agent.leave(0));
    assert_eq!((pool.status_and_ltime(1, 1), pool.serf(1).clocks()[0]), ((Status::Leaving, 9), 10));
}

/// A node that starts from a snapshot sets its clocks to the saved values plus one, and ignores
/// older events and queries (serf 2, 9).
#[test]
fn a_restored_node_resumes_from_its_snapshot_clocks() {
    let config = quiet_with(|serf| serf.snapshot = true);
    for (file, clocks, least) in [
        ("", [1, 1, 1], 1),
        ("clock: 0\n", [1, 1, 1], 1),
        ("clock: 7\nevent-clock: 4\nquery-clock: 2\n", [8, 5, 3], 5),
    ] {
        let mut pool = Pool::created(&config, 1, 1);
        let start = SavedSnapshot { file: SnapshotFile::new(file), members: Vec::new() };
        pool.create(0, &config, start);
        assert_eq!((pool.serf(0).clocks(), pool.serf(0).event_min_time()), (clocks, least));
        let user = pool.receive_event(0, "deploy", least - 1);
        assert!(!pool.queued(0, QueueName::Event).contains(&user), "{file}");
        // Older queries are ignored, but advance the clock.
        let params = pool.query_params(0, None);
        pool.take_events(0);
        pool.receive(0, query_message(params, clocks[2] - 1, 1));
        let heard = |e: &Event| matches!(e, Event::Query { .. });
        assert!(!pool.take_events(0).iter().any(heard));
        pool.receive(0, query_message(params, clocks[2].max(1), 1));
        assert!(pool.take_events(0).iter().any(heard));
    }
}

/// A user event that is new and not too old is reported and broadcast (serf 4.2).
#[test]
fn user_events_are_accepted_once_and_only_within_the_window() {
    // Each case has the name, the Lamport time, whether the event is accepted, and the resulting
    // clock.
    let mut pool = Pool::converged(&quiet(), 1, 2, 0);
    for (name, ltime, news, clock) in [
        ("deploy", 5, true, 6),
        ("deploy", 5, false, 6),
        ("restart", 5, true, 6),
        ("deploy", 499, true, 500),
        ("deploy", 6, true, 500),
        ("deploy", 900, true, 901),
        ("deploy", 388, false, 901),
        ("deploy", 389, true, 901),
        ("deploy", 900, false, 901),
    ] {
        let user = pool.receive_event(0, name, ltime);
        let body = pool.body(name);
        let told = Event::User { ltime, body, via: Via::Packet };
        assert_eq!(pool.take_events(0).contains(&told), news, "{name} {ltime}");
        assert_eq!(pool.queued(0, QueueName::Event).contains(&user), news, "{name} {ltime}");
        assert_eq!(pool.serf(0).clocks()[1], clock);
    }
}

/// Buffered events and queries are still deduplicated after the ring buffer is resized.
#[test]
fn resizing_a_buffer_keeps_recent_entries() {
    for size in [4, 1000] {
        let old = quiet();
        let mut pool = Pool::converged(&old, 1, 2, 0);
        let params = pool.query_params(0, None);
        let receive = |pool: &mut Pool| {
            for ltime in 600..606 {
                pool.receive_event(0, "deploy", ltime);
                pool.receive(0, query_message(params, ltime, 1));
            }
        };
        receive(&mut pool);
        let new = quiet_with(|serf| (serf.event_buffer, serf.query_buffer) = (size, size));
        pool.agents.get_mut(&0).expect("the node is running").config = new;
        pool.call(0, |agent| agent.reconfigured(&old, Some(&old.serf)));
        pool.take_events(0);
        receive(&mut pool);
        let heard = |e: &Event| matches!(e, Event::User { .. } | Event::Query { .. });
        assert!(!pool.take_events(0).iter().any(heard), "{size} slots");
        // A push/pull sync sends the events that remain in the ring buffer.
        assert_eq!(pool.serf(0).buffered_events(), if size == 4 { 4 } else { 6 });
    }
}

/// The limit of a user event applies to its encoded length, and is at most 9216 bytes (serf 4.1).
#[test]
fn a_user_event_of_about_480_bytes_fits() {
    for (limit, name, payload, fits) in [
        (512, 6, 474, true),
        (512, 6, 480, false),
        (512, 6, 476, true),
        (512, 6, 477, false),
        (512, 600, 0, false),
        (20_000, 6, 9000, true),
        (20_000, 6, 9215, false),
    ] {
        let config = quiet_with(|serf| serf.user_event_size_limit = limit);
        let mut pool = Pool::converged(&config, 1, 2, 0);
        let body = MessageBody { name: "n".repeat(name), payload: Some(vec![1; payload]) };
        let body = pool.world.delegates.payloads.intern_body(body);
        let coalesce = false;
        let sent = pool.call(0, |agent| agent.user_event(body, coalesce));
        assert_eq!(sent.is_some(), fits, "{limit}: {name} + {payload}");
        assert_eq!(
            pool.serf(0).clocks()[1],
            if fits { 2 } else { 1 },
            "a rejected event must not advance the clock"
        );
        assert_eq!(pool.serf(0).depth(QueueName::Event), u32::from(fits));
    }
}

fn query_params(pool: &mut Pool, name: &str, change: impl FnOnce(&mut QueryParam)) -> QueryParamId {
    let body = pool.body(name);
    let mut params = QueryParam {
        body,
        filters: Vec::new(),
        ack: false,
        relay_factor: 0,
        timeout: 0,
        answer: None,
        internal: None,
    };
    change(&mut params);
    pool.world.delegates.payloads.add_query_param(params)
}

fn query_message(params: QueryParamId, ltime: u64, id: u32) -> SerfMessage {
    let (address, source, timeout) = (AddressId(1), MemberId(1), SECOND);
    SerfMessage::Query { ltime, id, params, address, source, timeout }
}

/// A node answers a query only if all its filters accept the node, but always broadcasts it
/// (serf 5.2, 5.4).
#[test]
fn filters_select_which_nodes_respond_but_not_which_forward() {
    let me = || Filter::Nodes(vec!["node-00".to_owned(), "else".to_owned()]);
    let other = || Filter::Nodes(vec!["node-01".to_owned()]);
    let role = || Filter::tag("role", "^web");
    let wrong = || Filter::tag("role", "(");
    let cases: [(Vec<Filter>, bool); 7] = [
        (vec![], true),
        (vec![me()], true),
        (vec![other()], false),
        (vec![me(), role()], true),
        (vec![other(), role()], false),
        (vec![me(), Filter::tag("dc", "east")], false),
        (vec![wrong()], false),
    ];
    for (filters, accepts) in cases {
        let mut pool = Pool::converged(&quiet(), 1, 2, 0);
        let tags = vec![("role".to_owned(), "web-front".to_owned())];
        let World { interner, delegates: serf, .. } = &mut pool.world;
        let (meta, _) = serf.payloads.intern_tags(interner, tags, 0);
        let attributes = pool.attributes(0, meta);
        pool.call(0, |agent| agent.set_tags(attributes));
        pool.lose();
        let shown = format!("{filters:?}");
        let params = query_params(&mut pool, "load", |q| (q.ack, q.filters) = (true, filters));
        let user = pool.receive(0, query_message(params, 3, 9));
        assert_eq!(pool.queued(0, QueueName::Query), [user]);
        assert_eq!(pool.agents[&0].out.sent.len(), usize::from(accepts), "{shown}");
        let delivered = Event::HandlerFinished(HandlerEvent::Query(3, params));
        assert_eq!(pool.events(0).any(|e| *e == delivered), accepts, "{shown}");
    }
}

/// A query is identified by its Lamport time and ID (serf 5.2), and has the same window as an
/// event.
#[test]
fn queries_are_deduplicated_by_lamport_time_and_id() {
    let mut pool = Pool::converged(&quiet(), 1, 2, 0);
    let params = query_params(&mut pool, "load", |_| ());
    for (ltime, id, news) in
        [(5, 1, true), (5, 1, false), (5, 2, true), (900, 1, true), (388, 1, false), (389, 1, true)]
    {
        let user = pool.receive(0, query_message(params, ltime, id));
        assert_eq!(pool.queued(0, QueueName::Query).contains(&user), news, "{ltime} {id}");
    }
    assert_eq!(pool.serf(0).clocks()[2], 901);
}

/// Checks the size limits of queries, responses and relayed responses (serf 5.1, 5.5). A response
/// that is too long to relay is still sent directly.
#[test]
fn queries_and_responses_have_size_limits() {
    const ID: u32 = 0x1234_5678;
    // Each case has the payload size, the relay count, whether the response is sent, and the number
    // of copies. "node-00" adds 39 + 7 + 2 bytes to the payload, and a relay to "node-01" adds
    // another 44 + 7.
    for (payload, relays, sent, copies) in [
        (976, 0, true, 1),
        (977, 0, false, 0),
        (925, 2, true, 3),
        (926, 2, true, 1),
        (977, 2, false, 0),
    ] {
        let mut pool = Pool::converged(&quiet(), 1, 9, 0);
        let answer = serf::payloads::Answer { payload: vec![1; payload], after: (0, 0) };
        let params = query_params(&mut pool, "load", |q| {
            (q.answer, q.relay_factor) = (Some(answer), relays);
        });
        pool.receive(0, query_message(params, 3, ID));
        let responded = Event::Responded { ltime: 3, id: ID, sent };
        assert!(pool.events(0).any(|e| *e == responded), "{payload} bytes");
        assert_eq!(pool.agents[&0].out.sent.len(), copies, "{payload} bytes, {relays} relays");
    }
    for (payload, fits) in [(780, true), (1000, false)] {
        let mut pool = Pool::converged(&quiet(), 1, 2, 0);
        let body = MessageBody { name: "load".to_owned(), payload: Some(vec![1; payload]) };
        let body = pool.world.delegates.payloads.intern_body(body);
        let params = query_params(&mut pool, "load", |q| q.body = body);
        let asked = pool.call(0, |agent| agent.query(params));
        assert_eq!(asked.is_some(), fits);
        assert_eq!(pool.serf(0).depth(QueueName::Query), u32::from(fits));
    }
}

#[test]
fn queries_require_protocol_version_4() {
    for (version, known) in [(3, false), (4, true), (5, true)] {
        let config = quiet_with(|serf| serf.serf_protocol_version = version);
        let mut pool = Pool::converged(&config, 1, 2, 0);
        let params = pool.query_params(0, None);
        let asked = pool.call(0, |agent| agent.query(params));
        assert_eq!(asked.is_some(), known, "version {version}");
    }
}

/// Relays are distinct alive members other than the node itself, and may include the querying node
/// (serf 5.6). They forward any message.
#[test]
fn relays_are_distinct_alive_peers() {
    for relays in 1..=6u8 {
        let mut pool = Pool::converged(&quiet(), 1, 8, 0);
        pool.report_dead(0, 6, 1);
        pool.receive_leave(0, 7, 20);
        let params = query_params(&mut pool, "load", |q| (q.ack, q.relay_factor) = (true, relays));
        pool.receive(0, query_message(params, 3, 9));
        let to = |s: &Sent| match s {
            Sent::Packet { to, .. } => to.0,
            Sent::Action(action) => panic!("{action:?}"),
        };
        let mut sent: Vec<u32> = pool.agents[&0].out.sent.iter().map(to).collect();
        assert_eq!(sent.remove(0), 1, "the first packet must go to the querying node");
        sent.sort_unstable();
        let all = sent.len();
        sent.dedup();
        assert_eq!(sent.len(), all);
        // Five of the eight members are eligible. 24 draws find at least four, and usually all
        // five.
        assert!(all == usize::from(relays.min(5)) || relays >= 5 && all == 4, "{relays}: {all}");
        assert!(sent.iter().all(|m| (1..=5).contains(m)), "{sent:?}");
    }
    let mut pool = Pool::converged(&quiet(), 1, 3, 0);
    let inner = pool.message_of(SerfMessage::Foreign, 50);
    pool.receive(0, SerfMessage::Relay { to: AddressId(2), member: MemberId(1), inner });
    let Some(Sent::Packet { to, messages, .. }) = pool.agents[&0].out.sent.front() else {
        panic!("expected one packet")
    };
    assert_eq!((*to, &messages[..]), (AddressId(2), &[Message::user(inner)][..]));
}

/// One ack and one response are counted per sender. Relayed copies and messages with the wrong ID
/// or Lamport time are not counted (serf 5.7).
#[test]
fn acks_and_responses_are_counted_once_per_sender() {
    let mut pool = Pool::converged(&quiet(), 1, 4, 0);
    let params = pool.query_params(0, None);
    let (ltime, id) = pool.ask(0, params);
    pool.lose();
    pool.take_events(0);
    let answer = pool.answer(3);
    for (ltime, id, from, response, receipt) in [
        (ltime, id, 1, Response::Ack, Receipt::InTime),
        (ltime, id, 1, Response::Ack, Receipt::Duplicate),
        (ltime, id, 1, answer, Receipt::InTime),
        (ltime, id, 1, answer, Receipt::Duplicate),
        (ltime, id, 2, answer, Receipt::InTime),
        (ltime, id ^ 1, 3, answer, Receipt::Late),
        (ltime + 1, id, 3, answer, Receipt::Late),
    ] {
        pool.receive(0, SerfMessage::Response { ltime, id, from: MemberId(from), response });
        let found = pool.take_events(0).into_iter().find_map(|e| match e {
            Event::AckReceived { receipt, .. } | Event::ResponseReceived { receipt, .. } => {
                Some(receipt)
            }
            _ => None,
        });
        assert_eq!(found, Some(receipt), "{response:?} from {from}");
    }
    pool.run_until(4 * SECOND);
    let closed = Event::QueryClosed { ltime, id, acks: 1, responses: 2 };
    assert_eq!(pool.times_of(0, |e| *e == closed), [3200 * MILLISECOND]);
}

/// A node wins a name conflict vote if more than half of the responses match its address
/// (serf 5.9).
#[test]
fn a_name_conflict_vote_needs_a_majority_of_the_responses() {
    for (responses, matching, unknown, quits) in [
        (0, 0, 0, true),
        (1, 1, 0, false),
        (1, 0, 0, true),
        (2, 1, 0, true),
        (2, 2, 0, false),
        (3, 2, 0, false),
        (3, 2, 1, false),
        (3, 1, 2, true),
        (4, 2, 0, true),
        (5, 3, 2, false),
    ] {
        let mut pool = Pool::converged(&quiet(), 1, 8, 0);
        let claim = pool.alive_as(0, 5, 77, 0);
        pool.receive_packet(0, &[claim]);
        let (ltime, id) = pool
            .events(0)
            .find_map(|e| match e {
                Event::QuerySent { ltime, id, .. } => Some((*ltime, *id)),
                _ => None,
            })
            .unwrap();
        for nth in 0..responses {
            // A response has the node's own address, no record, or the conflicting address.
            let known = if nth < matching {
                Some(0)
            } else if nth < matching + unknown {
                None
            } else {
                Some(77)
            };
            let known = known.map(|address| {
                let attributes = pool.attributes(address, 0);
                KnownMember { member: MemberId(0), attributes }
            });
            let (from, response) = (MemberId(1 + nth), Response::Conflict(known));
            pool.receive(0, SerfMessage::Response { ltime, id, from, response });
        }
        pool.run_until(4 * SECOND);
        assert!(pool.events(0).any(|e| *e == Event::ConflictVote { responses, matching }));
        let quit = pool.events(0).any(|e| *e == Event::Shutdown);
        assert_eq!(quit, quits, "{matching} of {responses}");
    }
}

/// Internal queries are acked but not reported to the application (serf 5.8).
#[test]
fn internal_queries_do_not_reach_handlers() {
    let member = MemberId;
    for (internal, packets) in [
        (InternalQuery::Ping, 1),
        (InternalQuery::Conflict(member(0)), 1),
        (InternalQuery::Conflict(member(2)), 2),
        (InternalQuery::Conflict(member(5)), 2),
        (InternalQuery::ListKeys, 2),
    ] {
        let mut pool = Pool::converged(&quiet(), 1, 4, 2);
        let params = query_params(&mut pool, internal.name(), |q| {
            (q.ack, q.internal) = (true, Some(internal));
        });
        pool.receive(0, query_message(params, 3, 9));
        assert!(!pool.events(0).any(|e| matches!(e, Event::HandlerFinished(_))), "{internal:?}");
        assert_eq!(pool.agents[&0].out.sent.len(), packets, "{internal:?}");
    }
}

/// Checks whether each key operation succeeds, and the resulting keyring (serf 11).
#[test]
fn key_operations_update_the_keyring() {
    let ring = |primary, keys| Some(Encryption { version: 1, primary, keys });
    for (before, operation, done, after) in [
        (None, InternalQuery::InstallKey(1), false, None),
        (None, InternalQuery::ListKeys, false, None),
        (ring(0, 0b01), InternalQuery::InstallKey(1), true, ring(0, 0b11)),
        (ring(0, 0b11), InternalQuery::InstallKey(1), true, ring(0, 0b11)),
        (ring(0, 0b11), InternalQuery::UseKey(1), true, ring(1, 0b11)),
        (ring(0, 0b01), InternalQuery::UseKey(1), false, ring(0, 0b01)),
        (ring(0, 0b11), InternalQuery::RemoveKey(1), true, ring(0, 0b01)),
        (ring(0, 0b11), InternalQuery::RemoveKey(0), false, ring(0, 0b11)),
        (ring(0, 0b01), InternalQuery::RemoveKey(5), true, ring(0, 0b01)),
        (ring(0, 0b01), InternalQuery::ListKeys, true, ring(0, 0b01)),
    ] {
        let config = quiet().with(|c| {
            c.encryption = before;
            c.gossip_verify_incoming = false;
        });
        let mut pool = Pool::converged(&config, 1, 2, 0);
        let params = query_params(&mut pool, operation.name(), |q| q.internal = Some(operation));
        pool.receive(0, query_message(params, 3, 9));
        let changed = pool.events(0).find_map(|e| match e {
            Event::Keyring { new } => Some(*new),
            _ => None,
        });
        assert_eq!(changed, after.filter(|_| before != after), "{operation:?} on {before:?}");
        let Some(Sent::Packet { messages, .. }) = pool.agents[&0].out.sent.back() else {
            panic!("expected a response")
        };
        let content = pool.world.delegates.payloads.message(messages[0].state_id().0);
        let list = operation == InternalQuery::ListKeys;
        let response = Response::Key { success: done, lists_keys: list };
        assert_eq!(content, SerfMessage::Response { ltime: 3, id: 9, from: MemberId(0), response });
    }
}

/// After a push/pull sync, each clock is the maximum of the two nodes' clocks (serf 2).
#[test]
fn push_pull_takes_the_maximum_of_each_clock() {
    for (mine, theirs) in [(3, 3), (3, 9), (9, 3)] {
        let mut pool = Pool::converged(&quiet(), 2, 2, 0);
        let params = pool.query_params(0, None);
        for (m, clock) in [(0, mine), (1, theirs)] {
            pool.receive_join(m, m, clock - 1);
            pool.receive_event(m, "deploy", clock - 1);
            pool.receive(m, query_message(params, clock - 1, 1));
        }
        pool.merge_from(0, 1);
        assert_eq!(pool.serf(0).clocks(), [mine.max(theirs); 3]);
    }
}

/// Unknown members in a push/pull state are buffered as intents (serf 3.4, 3.11).
#[test]
fn unknown_members_in_a_push_pull_state_are_buffered_as_intents() {
    let mut pool = Pool::converged(&quiet(), 1, 4, 1);
    pool.receive_join(0, 2, 8);
    pool.receive_leave(0, 3, 9);
    pool.report_dead(0, 3, 1);
    pool.create(4, &quiet(), SavedSnapshot::default());
    let state = pool.state_of(0);
    let serf_only = pool.without_list(state);
    pool.merge(4, serf_only);
    assert_eq!((pool.serf(4).members().len(), pool.serf(4).buffered_intents()), (1, 4));
    assert_eq!(pool.serf(4).depth(QueueName::Intent), 0, "the intents must not be broadcast");
    for m in [2, 3] {
        pool.report_alive(4, m, 1);
    }
    assert_eq!(pool.status_and_ltime(4, 2), (Status::Alive, 8));
    assert_eq!(
        pool.status_and_ltime(4, 3),
        (Status::Leaving, 10),
        "the leave's Lamport time must be incremented"
    );
}
