//! Tests that a Serf node never panics and stays consistent, whatever input it receives.
//!
//! A history is a random list of operations on two nodes, one of which also receives random
//! messages. After each operation, both nodes are audited, and their new events must be consistent
//! with earlier ones.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use wavetank_protocol::{
    Compat, Quirks, Time,
    member::{AddressId, MemberId},
    message::Message,
    queue::Notify,
    serf::{
        self, Event, SerfState, Status,
        event::{HandlerEvent, MemberEvent, QueueName},
        payloads::{InternalQuery, MessageBodyId, Response, SerfMessage},
        queues::Queues,
    },
    swim::{DelegateBudget, Input},
    time::{MILLISECOND, SECOND},
};

use crate::pool::{Config, Pool, TestNode};

/// Number of members: two running nodes, two other known members, and unknown members.
const NAMES: u32 = 7;
const KNOWN: u32 = 4;
/// Number of distinct event and query names. It is small so that names repeat.
const TEXTS: u32 = 3;

/// A message that a node receives. A query's relay factor doubles as its response delay in seconds.
#[derive(Clone, Debug)]
enum Incoming {
    Leave { member: u32, ltime: u64, prune: bool },
    Join { member: u32, ltime: u64 },
    Event { body: u32, ltime: u64, coalesce: bool },
    Query { ltime: u64, id: u32, relay_factor: u32 },
    Response { ltime: u64, id: u32, from: u32, ack: bool },
    Relay { to: u32 },
    Alive { member: u32, incarnation: u32, address: u32, meta: u32 },
    Suspect { member: u32, incarnation: u32 },
    Dead { member: u32, incarnation: u32, from: u32 },
}

/// An operation, which applies to node 0 unless stated otherwise.
#[derive(Clone, Debug)]
enum Op {
    /// Runs both nodes for this long. Their messages are held until `Deliver`.
    Run(u64),
    /// Advances the clock past deadlines, then wakes the node once.
    LateWake(u64),
    Receive(Vec<Incoming>),
    /// Receives a reply to the last query from this member: an ack if `true`, or else a response.
    Answer(u32, bool),
    /// A push/pull between the two nodes.
    PushPull,
    /// Merges the state of node 1, in one direction only.
    Learn,
    /// Delivers all sent messages.
    Deliver,
    /// Drops all sent messages.
    Lose,
    /// Joins through these members.
    Join(Vec<u32>),
    /// Leaves, with this timeout for the caller.
    Leave(u64),
    /// Force-leaves this member, and prunes it if `true`.
    ForceLeave(u32, bool),
    /// Sends a user event with this name, which is coalesced if `true`.
    Fire(u32, bool),
    /// Sends a query with this relay factor and an optional response delay.
    Ask(u8, Option<u64>),
    /// Lists the keys of all members and installs a key.
    ChangeKeyrings,
    SetTags(u32),
}

fn ltime() -> impl Strategy<Value = u64> {
    prop_oneof![6 => 0u64..30, 2 => 0u64..300, 1 => 0u64..(1 << 40)]
}

fn any_message() -> impl Strategy<Value = Incoming> {
    let member = 0..NAMES;
    prop_oneof![
        4 => (member.clone(), ltime(), prop::bool::weighted(0.3))
            .prop_map(|(member, ltime, prune)| Incoming::Leave { member, ltime, prune }),
        4 => (member.clone(), ltime()).prop_map(|(member, ltime)| Incoming::Join { member, ltime }),
        4 => (0..TEXTS, ltime(), any::<bool>())
            .prop_map(|(body, ltime, coalesce)| Incoming::Event { body, ltime, coalesce }),
        2 => (ltime(), 0u32..3, 0u32..4)
            .prop_map(|(ltime, id, relay_factor)| Incoming::Query { ltime, id, relay_factor }),
        1 => (ltime(), 0u32..3, member.clone(), any::<bool>())
            .prop_map(|(ltime, id, from, ack)| Incoming::Response { ltime, id, from, ack }),
        1 => member.clone().prop_map(|to| Incoming::Relay { to }),
        4 => (member.clone(), 0u32..6, 0..NAMES, 0u32..3)
            .prop_map(|(member, incarnation, other, meta)| {
                let address = if other > 4 { other } else { member };
                Incoming::Alive { member, incarnation, address, meta }
            }),
        1 => (member.clone(), 0u32..6)
            .prop_map(|(member, incarnation)| Incoming::Suspect { member, incarnation }),
        4 => (member.clone(), 0u32..6, member)
            .prop_map(|(member, incarnation, from)| Incoming::Dead { member, incarnation, from }),
    ]
}

/// Like `any_message`, but without alive messages that cause a name conflict. Each of those starts
/// a vote, even when it is repeated (serf S23).
fn message_without_conflict() -> impl Strategy<Value = Incoming> {
    any_message().prop_map(|mut incoming| {
        if let Incoming::Alive { member, address, .. } = &mut incoming {
            *address = *member;
        }
        incoming
    })
}

fn span() -> impl Strategy<Value = u64> {
    prop_oneof![
        Just(0),
        (1u64..20).prop_map(|n| n * 100 * MILLISECOND),
        (1u64..20).prop_map(|n| n * SECOND),
        1..40 * SECOND,
        Just(90 * SECOND)
    ]
}

fn step() -> impl Strategy<Value = Op> {
    prop_oneof![
        6 => span().prop_map(Op::Run),
        1 => span().prop_map(Op::LateWake),
        10 => prop::collection::vec(any_message(), 1..5).prop_map(Op::Receive),
        2 => (0..NAMES, any::<bool>()).prop_map(|(from, ack)| Op::Answer(from, ack)),
        2 => Just(Op::PushPull),
        2 => Just(Op::Learn),
        3 => Just(Op::Deliver),
        2 => Just(Op::Lose),
        1 => prop::collection::vec(0..NAMES, 0..3).prop_map(Op::Join),
        1 => span().prop_map(Op::Leave),
        2 => (0..NAMES, any::<bool>()).prop_map(|(m, prune)| Op::ForceLeave(m, prune)),
        3 => (0..TEXTS, any::<bool>()).prop_map(|(body, coalesce)| Op::Fire(body, coalesce)),
        2 => (0u8..4, prop::option::of(span())).prop_map(|(relays, after)| Op::Ask(relays, after)),
        1 => Just(Op::ChangeKeyrings),
        1 => (0u32..4).prop_map(Op::SetTags),
    ]
}

/// Generates default settings, sometimes with low limits.
fn config() -> impl Strategy<Value = Config> {
    let flags = (any::<bool>(), any::<bool>(), any::<bool>(), any::<bool>(), any::<bool>());
    (flags, 0u8..8, any::<bool>()).prop_map(|(flags, extreme, small)| {
        let (head, id_reset, freeze, agent, snapshot) = flags;
        let mut serf = if agent { serf::Config::agent() } else { serf::Config::library() };
        serf.snapshot = snapshot;
        if small {
            serf.event_buffer = 8;
            serf.query_buffer = 8;
            serf.reconnect_timeout = 40 * SECOND;
            serf.tombstone_timeout = 20 * SECOND;
            serf.recent_intent_timeout = 10 * SECOND;
            serf.queue_depth_warning = 2;
            serf.max_queue_depth = 4;
        }
        match extreme {
            1 => serf.min_queue_depth = 3,
            2 => serf.handler_time = 300 * MILLISECOND,
            3 => serf.replay_on_join = true,
            4 => serf.reap_interval = 0,
            5 => serf.reconnect_interval = 0,
            6 => serf.broadcast_timeout = 0,
            7 => (serf.leave_propagate_delay, serf.queue_check_interval) = (0, 0),
            _ => {}
        }
        Config::lan().with(|c| {
            c.compat = if head { Compat::Head } else { Compat::V0_2 };
            c.quirks = Quirks { queue_id_reset: id_reset, prune_freeze: freeze, ..Quirks::HEAD };
            c.serf = serf;
        })
    })
}

/// A node's state as inferred from its events, used to check later events.
#[derive(Default)]
struct Model {
    /// The Lamport clocks of members, events and queries.
    clocks: [u64; 3],
    /// The minimum Lamport time of an event that the node accepts.
    event_min: u64,
    statuses: BTreeMap<MemberId, Status>,
    /// User events that the node accepted, by Lamport time and body.
    events: BTreeSet<(u64, MessageBodyId)>,
    /// User events that an event handler has finished.
    handled: BTreeSet<(u64, MessageBodyId)>,
    /// Queries that the node accepted, by Lamport time and ID.
    queries: BTreeSet<(u64, u32)>,
    /// Whether the node has shut down.
    ended: bool,
}

struct History {
    pool: Pool,
    config: Config,
    seen: [Model; 2],
    /// The Lamport time and ID of node 0's last query.
    asked: Option<(u64, u32)>,
}

impl History {
    /// Creates two nodes. With `fresh`, both are new and know no other members. Otherwise they
    /// belong to a converged cluster.
    fn new(config: Config, fresh: bool) -> Self {
        let pool = if fresh {
            Pool::created(&config, 2, NAMES - 2)
        } else {
            Pool::converged(&config, 2, KNOWN, NAMES - KNOWN)
        };
        let mut seen = [Model::default(), Model::default()];
        for (m, seen) in (0u32..).zip(&mut seen) {
            if !fresh {
                seen.statuses = (0..KNOWN).map(|m| (MemberId(m), Status::Alive)).collect();
            }
            seen.clocks = pool.serf(m).clocks();
        }
        Self { pool, config, seen, asked: None }
    }

    fn body(&mut self, body: u32) -> MessageBodyId {
        self.pool.body(["a", "b", "c"][body as usize])
    }

    fn message(&mut self, incoming: &Incoming) -> Message {
        let id = MemberId;
        let content = match *incoming {
            Incoming::Alive { member, incarnation, address, meta } => {
                return self.pool.alive_as(member, incarnation, address, meta);
            }
            Incoming::Suspect { member, incarnation } => {
                use wavetank_protocol::member::Status::Suspect;
                let interner = &mut self.pool.world.interner;
                let claim = interner.intern_accusation(id(member), Suspect, incarnation);
                return Message::suspect(claim, id(3));
            }
            Incoming::Dead { member, incarnation, from } => {
                return self.pool.dead(member, incarnation, from);
            }
            Incoming::Leave { member, ltime, prune } => {
                SerfMessage::Leave { ltime, member: id(member), prune }
            }
            Incoming::Join { member, ltime } => SerfMessage::Join { ltime, member: id(member) },
            Incoming::Event { body, ltime, coalesce } => {
                SerfMessage::Event { ltime, body: self.body(body), coalesce }
            }
            Incoming::Query { ltime, id: number, relay_factor } => {
                let answer_after = Some(u64::from(relay_factor) * SECOND);
                let params = self.pool.query_params(relay_factor as u8, answer_after);
                let (address, source, timeout) = (AddressId(1), id(1), 2 * SECOND);
                SerfMessage::Query { ltime, id: number, params, address, source, timeout }
            }
            Incoming::Response { ltime, id: number, from, ack } => {
                let response = if ack { Response::Ack } else { self.pool.answer(3) };
                SerfMessage::Response { ltime, id: number, from: id(from), response }
            }
            Incoming::Relay { to } => {
                let inner =
                    SerfMessage::Response { ltime: 1, id: 1, from: id(0), response: Response::Ack };
                let inner = self.pool.message_of(inner, 40);
                SerfMessage::Relay { to: AddressId(to), member: id(to), inner }
            }
        };
        Message::user(self.pool.message_of(content, 40))
    }

    fn step(&mut self, step: &Op) {
        if self.seen[0].ended {
            return;
        }
        let pool = &mut self.pool;
        match step {
            Op::Run(span) => {
                let until = pool.now + span;
                // Hold all sent messages.
                pool.holds_sent = true;
                for _ in 0..100_000 {
                    let next = pool.wake_of(0).min(pool.wake_of(1));
                    if next > until {
                        break;
                    }
                    pool.run_until(next);
                }
                assert!(
                    pool.wake_of(0).min(pool.wake_of(1)) > until,
                    "the nodes never stopped waking"
                );
                pool.now = until;
            }
            Op::LateWake(span) => {
                pool.now += span;
                pool.input(0, Input::Wake);
            }
            Op::Receive(messages) => {
                let messages: Vec<Message> = messages.iter().map(|m| self.message(m)).collect();
                self.pool.receive_packet(0, &messages);
            }
            Op::Answer(from, ack) => {
                if let Some((ltime, id)) = self.asked {
                    let response = if *ack { Response::Ack } else { pool.answer(3) };
                    pool.receive(
                        0,
                        SerfMessage::Response { ltime, id, from: MemberId(*from), response },
                    );
                }
            }
            Op::PushPull => pool.push_pull(0, 1),
            Op::Learn => pool.merge_from(0, 1),
            Op::Deliver => pool.deliver(),
            Op::Lose => pool.lose(),
            Op::Join(via) => {
                let addresses: Vec<_> = via.iter().copied().map(AddressId).collect();
                pool.call(0, |agent| agent.join(&addresses));
            }
            Op::Leave(caller_timeout) => pool.call(0, |agent| agent.leave(*caller_timeout)),
            Op::ForceLeave(member, prune) => {
                pool.call(0, |agent| agent.force_leave(MemberId(*member), *prune));
            }
            Op::Fire(body, coalesce) => {
                let body = self.body(*body);
                let _ = self.pool.call(0, |agent| agent.user_event(body, *coalesce));
            }
            Op::Ask(relay_factor, answer_after) => {
                let params = pool.query_params(*relay_factor, *answer_after);
                self.asked = Some(pool.ask(0, params));
            }
            Op::ChangeKeyrings => {
                let steps = [InternalQuery::ListKeys, InternalQuery::InstallKey(1)];
                pool.call(0, |agent| agent.change_keyrings(&steps, 1));
            }
            Op::SetTags(meta) => {
                let attributes = pool.attributes(0, *meta);
                pool.call(0, |agent| agent.set_tags(attributes));
            }
        }
    }

    fn check(&mut self, m: u32) -> Result<(), String> {
        let news = self.pool.take_events(m);
        let seen = &mut self.seen[m as usize];
        for event in news {
            match event {
                Event::Status { member, old, new } => {
                    let held = seen.statuses.get(&member).copied().unwrap_or(Status::None);
                    if held != old || !is_possible(old, new) {
                        return Err(format!("{member:?} was {held:?}: {old:?} to {new:?}"));
                    }
                    seen.statuses.insert(member, new);
                }
                Event::Member { kind, member, .. } => {
                    let status = seen.statuses.get(&member).copied().unwrap_or(Status::None);
                    let fits = match kind {
                        MemberEvent::Join => matches!(status, Status::Alive | Status::Leaving),
                        MemberEvent::Leave => status == Status::Left,
                        MemberEvent::Failed => status == Status::Failed,
                        MemberEvent::Update => status != Status::None,
                        MemberEvent::Reap => status == Status::None,
                    };
                    if !fits {
                        return Err(format!("{kind:?} for {member:?} with status {status:?}"));
                    }
                }
                Event::User { ltime, body, .. } if !seen.events.insert((ltime, body)) => {
                    return Err(format!("{body:?} at {ltime} was accepted twice"));
                }
                Event::HandlerFinished(HandlerEvent::User(ltime, body))
                    if !seen.handled.insert((ltime, body)) =>
                {
                    return Err(format!("{body:?} at {ltime} was handled twice"));
                }
                Event::Query { ltime, id, .. } if !seen.queries.insert((ltime, id)) => {
                    return Err(format!("query {id} at {ltime} was accepted twice"));
                }
                Event::Shutdown => seen.ended = true,
                _ => {}
            }
        }
        let one = &self.pool.agents[&m];
        let clocks = one.serf.clocks();
        if clocks.iter().zip(&seen.clocks).any(|(now, before)| now < before) {
            return Err(format!("clocks went from {:?} to {clocks:?}", seen.clocks));
        }
        if one.serf.event_min_time() < seen.event_min {
            return Err(format!("the minimum event time decreased from {}", seen.event_min));
        }
        (seen.clocks, seen.event_min) = (clocks, one.serf.event_min_time());
        let records = self.pool.records(m);
        let newest = records.iter().map(|(_, r)| r.ltime).max().unwrap_or(0);
        if newest >= clocks[0] {
            return Err(format!("intent time {newest} is ahead of clock {}", clocks[0]));
        }
        for (member, record) in &records {
            if seen.statuses.get(member) != Some(&record.status) {
                return Err(format!("{member:?} is {record:?}, but reported {:?}", seen.statuses));
            }
        }
        if one.serf.state() == SerfState::Alive
            && matches!(self.pool.status(m, m), Status::Leaving | Status::Left)
        {
            return Err("an alive node sees itself as leaving or left".to_owned());
        }
        one.serf.audit(&self.config.serf, &self.pool.world, &records, Time(self.pool.now))?;
        let TestNode { node, table, .. } =
            self.pool.agents.get_mut(&m).expect("the node is running");
        let view = table.view(&mut self.pool.push_pull_states);
        node.audit(&self.config, &self.pool.world, &view)
    }
}

/// Returns whether this status change or removal is a valid transition (serf 3.2).
fn is_possible(old: Status, new: Status) -> bool {
    match old {
        Status::None => matches!(new, Status::Alive | Status::Leaving),
        Status::Alive => matches!(new, Status::Failed | Status::Leaving | Status::None),
        Status::Leaving => matches!(new, Status::Alive | Status::Left | Status::None),
        Status::Left => matches!(new, Status::Alive | Status::None),
        Status::Failed => matches!(new, Status::Alive | Status::Left | Status::None),
    }
}

/// Uses `PROPTEST_CASES` cases if it is set, and `usual` otherwise.
fn cases(usual: u32) -> ProptestConfig {
    let default = ProptestConfig::default();
    let cases = if default.cases == 256 { usual } else { default.cases };
    ProptestConfig { cases, failure_persistence: None, max_shrink_iters: 4000, ..default }
}

/// A node's stored state: its member records, its clocks, and its numbers of buffered events and
/// intents.
#[derive(Debug, PartialEq)]
struct Kept {
    records: Vec<(MemberId, serf::members::Record)>,
    clocks: [u64; 3],
    events: usize,
    intents: usize,
}

fn kept(pool: &Pool, m: u32) -> Kept {
    let (serf, records) = (pool.serf(m), pool.records(m));
    let (events, intents) = (serf.buffered_events(), serf.buffered_intents());
    Kept { records, clocks: serf.clocks(), events, intents }
}

proptest! {
    #![proptest_config(cases(400))]

    #[test]
    fn a_node_stays_consistent_under_any_history(
        config in config(),
        fresh in any::<bool>(),
        steps in prop::collection::vec(step(), 1..40),
    ) {
        let mut history = History::new(config, fresh);
        for (n, step) in steps.iter().enumerate() {
            history.step(step);
            for m in 0..2 {
                if let Err(wrong) = history.check(m) {
                    prop_assert!(false, "at node {m} after step {n}, {step:?}: {wrong}");
                }
            }
        }
    }

    /// Merging the same state again changes nothing. This includes the Lamport times of left
    /// members, which the first merge incremented.
    #[test]
    fn merging_a_state_is_idempotent(
        received_by_1 in prop::collection::vec(message_without_conflict(), 0..30),
        received_by_0 in prop::collection::vec(message_without_conflict(), 0..30),
        fresh in any::<bool>(),
    ) {
        let config = Config::lan().with(|c| { c.probe_interval = 0; c.push_pull_interval = 0; });
        let mut history = History::new(config, fresh);
        for (m, received) in [(0, received_by_0), (1, received_by_1)] {
            for incoming in received {
                let message = history.message(&incoming);
                history.pool.receive_packet(m, &[message]);
            }
        }
        let pool = &mut history.pool;
        let state = pool.state_of(1);
        pool.merge(0, state);
        let once = (kept(pool, 0), pool.queued(0, QueueName::Intent));
        pool.take_events(0);
        pool.merge(0, state);
        prop_assert_eq!(once, (kept(pool, 0), pool.queued(0, QueueName::Intent)));
        let told: Vec<_> = pool.take_events(0).into_iter().filter(|e| !is_told_again(e)).collect();
        prop_assert_eq!(told, vec![]);
    }

    /// After a few push/pull syncs, another one changes only the member clocks and the Lamport
    /// times of left members, which every sync increments (serf 7.4).
    #[test]
    fn push_pull_reaches_a_fixed_point_except_for_left_members(
        received_by_1 in prop::collection::vec(message_without_conflict(), 0..30),
        received_by_0 in prop::collection::vec(message_without_conflict(), 0..30),
    ) {
        let config = Config::lan().with(|c| { c.probe_interval = 0; c.push_pull_interval = 0; });
        let mut history = History::new(config, false);
        for (m, received) in [(0, received_by_0), (1, received_by_1)] {
            for incoming in received {
                let message = history.message(&incoming);
                history.pool.receive_packet(m, &[message]);
            }
        }
        let pool = &mut history.pool;
        // The first push/pull may lead to refutations, which the second one spreads.
        for _ in 0..3 {
            pool.push_pull(0, 1);
        }
        let before = [0, 1].map(|m| kept(pool, m));
        pool.push_pull(0, 1);
        let after = [0, 1].map(|m| kept(pool, m));
        for m in [0, 1] {
            let other = 1 - m;
            prop_assert_eq!(before[m].events, after[m].events, "events");
            // Compare only the event and query clocks.
            prop_assert_eq!(&before[m].clocks[1..], &after[m].clocks[1..], "clocks");
            for ((member, was), (same, is)) in before[m].records.iter().zip(&after[m].records) {
                prop_assert_eq!(member, same);
                prop_assert_eq!(was.status, is.status);
                let theirs = before[other].records.iter().find(|(who, _)| who == member);
                let told = theirs.map_or(0, |(_, r)| {
                    r.ltime + u64::from(r.status == Status::Left)
                });
                prop_assert_eq!(is.ltime, was.ltime.max(told), "{:?}", member);
            }
        }
    }

    /// Each message reaches the retransmit limit, is replaced by one with an equal key, or is
    /// pruned. A call that waits for it returns unless it was replaced.
    #[test]
    fn every_queued_message_is_accounted_for(
        steps in prop::collection::vec((0u8..10, 1u32..6, 0u32..3), 1..200),
        limit in 1u32..6,
        id_reset in any::<bool>(),
        prunes in any::<bool>(),
    ) {
        let config = serf::Config { max_queue_depth: 4, ..serf::Config::library() };
        let members = 5;
        let mut queues = Queues::new(Time::ZERO);
        let mut sent: Vec<(QueueName, u32)> = Vec::new();
        let (mut replaced, mut dropped) = (0, 0);
        let mut returned = BTreeSet::new();
        let fill = |queues: &mut Queues, room: u32, sent: &mut Vec<(QueueName, u32)>| {
            let mut out = Vec::new();
            let room = DelegateBudget { overhead: 3, limit: room };
            queues.fill(&room, limit, id_reset, &mut out);
            for message in &out {
                sent[message.state_id().0 as usize].1 += 1;
            }
            out.len()
        };
        for (kind, size, queue) in steps {
            let queue = QueueName::ALL[queue as usize];
            match kind {
                0..=5 => {
                    let user = sent.len() as u32;
                    queues.push(queue, user, size * 10, Notify::Call(user), id_reset);
                    sent.push((queue, 0));
                }
                6..=8 => drop(fill(&mut queues, size * 25, &mut sent)),
                _ if prunes => queues.check(Time::ZERO, &config, members, id_reset, |_, _, pruned| {
                    dropped += pruned.map_or(0, |(_, dropped)| dropped);
                }),
                _ => {}
            }
            while let Some(call) = queues.take_finished_call() {
                prop_assert!(returned.insert(call), "call {} returned twice", call);
            }
            replaced += queues.take_replaced().iter().sum::<u32>();
            let depth: u32 = QueueName::ALL.iter().map(|q| queues.depth(*q)).sum();
            let done = returned.len() as u32;
            prop_assert_eq!(sent.len() as u32, depth + done + replaced);
        }
        // Send all remaining messages. Any message below the limit was replaced or pruned.
        for _ in 0..10_000 {
            if fill(&mut queues, 1400, &mut sent) == 0 {
                break;
            }
        }
        while let Some(call) = queues.take_finished_call() {
            prop_assert!(returned.insert(call));
        }
        replaced += queues.take_replaced().iter().sum::<u32>();
        prop_assert!(queues.is_empty());
        prop_assert!(sent.iter().all(|(_, copies)| *copies <= limit));
        let short = sent.iter().filter(|(_, copies)| *copies < limit).count() as u32;
        prop_assert_eq!(short, replaced + dropped);
        prop_assert_eq!(returned.len() as u32, sent.len() as u32 - replaced);
        prop_assert!(id_reset || replaced == 0, "nothing may be replaced unless IDs are reused");
    }
}

/// Returns whether a node emits this event again each time an old message arrives.
fn is_told_again(event: &Event) -> bool {
    matches!(
        event,
        Event::OldEvent { .. }
            | Event::Intent { is_new: false, .. }
            | Event::BadStateWhenLeave { .. }
            | Event::NameConflict { .. }
    )
}
