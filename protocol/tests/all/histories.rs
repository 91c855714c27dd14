//! Tests that a node never panics and stays consistent, whatever input it receives.
//!
//! A history is a random list of operations on a few members. It includes packets with extreme
//! sequence numbers and incarnations, push/pull syncs, streams with made-up tokens, pauses,
//! application calls, and early, late and repeated wakeups. After each operation, the node's audit
//! must pass, and every record change must be a valid transition (memberlist 6.5).

use crate::common;

use std::collections::BTreeMap;

use common::{LoneNode, ME};
use proptest::prelude::*;
use wavetank_protocol::{
    Compat, NEVER, Nanos, Quirks,
    config::Config,
    formulas,
    member::{AddressId, MemberId, MemberState, MemberStateId, Status},
    message::{Message, Primary},
    queue::{BroadcastName, Notify},
    swim::{Event, Input, JoinInitiator, StreamAction, StreamError, StreamEvent, StreamMessage},
    time::{MILLISECOND, SECOND},
};

/// Number of members. The first is the node itself, followed by the members it initially knows.
const MEMBERS: u32 = 10;

/// A message, or a record in a push/pull, before it is interned.
#[derive(Clone, Debug)]
struct Claim {
    /// The message type or status. [`History::message`] and [`History::list`] define the values.
    kind: u8,
    member: u32,
    incarnation: u32,
    /// The sender of a suspect or dead message.
    from: u32,
    /// The member's address, or `None` for its default address.
    address: Option<u32>,
    meta: u32,
}

#[derive(Clone, Debug)]
enum Operation {
    /// Advances the clock to the next deadline if it is near, and wakes the node.
    Wake,
    /// Wakes the node before any deadline is due.
    EarlyWake,
    /// Advances the clock past deadlines, then wakes the node once.
    LateWake(u64),
    /// Advances the clock, and wakes the node at each deadline.
    Run(u64),
    Packet {
        primary: u8,
        seq: u32,
        target: u32,
        claims: Vec<Claim>,
    },
    /// Answers the last probe.
    Answer {
        nack: bool,
    },
    /// Another node sends its state for a push/pull.
    Request {
        claims: Vec<Claim>,
    },
    /// Another node pings over a stream.
    RequestPing {
        seq: u32,
        target: u32,
    },
    /// A stream event with a made-up token. `step` selects the event ([`History::stream_step`]).
    Stream {
        step: u8,
        token: u32,
        claims: Vec<Claim>,
    },
    /// An event on the most recently dialed stream.
    Dialled {
        step: u8,
        claims: Vec<Claim>,
    },
    Freeze,
    Thaw,
    /// Sets whether messages wait in the handoff queues or are handled immediately.
    Slow(bool),
    /// The node handles one message from its handoff queues.
    Drain,
    Join(Vec<u32>),
    Leave(u64),
    Update {
        meta: u32,
        timeout: u64,
    },
    /// A user message, which is sent to `to` if set, and broadcast otherwise.
    User {
        to: Option<u32>,
        reliable: bool,
        len: u32,
    },
}

fn number() -> impl Strategy<Value = u32> {
    prop_oneof![5 => 0u32..6, 1 => Just(u32::MAX), 1 => Just(u32::MAX - 1), 1 => any::<u32>()]
}

fn claim() -> impl Strategy<Value = Claim> {
    let address = prop_oneof![6 => Just(None), 1 => (0u32..14).prop_map(Some)];
    (0u8..5, 0..MEMBERS, number(), 0..MEMBERS, address, 0u32..3).prop_map(
        |(kind, member, incarnation, from, address, meta)| Claim {
            kind,
            member,
            incarnation,
            from,
            address,
            meta,
        },
    )
}

fn claims(most: usize) -> impl Strategy<Value = Vec<Claim>> {
    prop::collection::vec(claim(), 0..=most)
}

fn span() -> impl Strategy<Value = u64> {
    prop_oneof![
        Just(0),
        Just(1),
        (1u64..20).prop_map(|n| n * 100 * MILLISECOND),
        1..40 * SECOND,
        Just(90 * SECOND)
    ]
}

fn operation() -> impl Strategy<Value = Operation> {
    prop_oneof![
        8 => Just(Operation::Wake),
        1 => Just(Operation::EarlyWake),
        1 => span().prop_map(Operation::LateWake),
        6 => span().prop_map(Operation::Run),
        8 => (0u8..6, number(), 0..MEMBERS, claims(5))
            .prop_map(|(primary, seq, target, claims)| Operation::Packet { primary, seq, target, claims }),
        3 => any::<bool>().prop_map(|nack| Operation::Answer { nack }),
        2 => claims(10).prop_map(|claims| Operation::Request { claims }),
        1 => (number(), 0..MEMBERS).prop_map(|(seq, target)| Operation::RequestPing { seq, target }),
        1 => (0u8..4, number(), claims(6))
            .prop_map(|(step, token, claims)| Operation::Stream { step, token, claims }),
        3 => (0u8..4, claims(6)).prop_map(|(step, claims)| Operation::Dialled { step, claims }),
        1 => Just(Operation::Freeze),
        2 => Just(Operation::Thaw),
        1 => any::<bool>().prop_map(Operation::Slow),
        1 => Just(Operation::Drain),
        1 => prop::collection::vec(0..MEMBERS, 0..4).prop_map(Operation::Join),
        1 => span().prop_map(Operation::Leave),
        1 => (0u32..4, span()).prop_map(|(meta, timeout)| Operation::Update { meta, timeout }),
        1 => (prop::option::of(0..MEMBERS), any::<bool>(), 0u32..2000)
            .prop_map(|(to, reliable, len)| Operation::User { to, reliable, len }),
    ]
}

/// Generates the default profiles, sometimes with an extreme setting.
fn config() -> impl Strategy<Value = Config> {
    let base = prop_oneof![Just(Config::lan()), Just(Config::wan()), Just(Config::local())];
    // Selects the setting that gets an extreme value. 0 selects none.
    let extreme = prop_oneof![
        6 => Just(0u8),
        1 => 1u8..9,
    ];
    (base, extreme, any::<bool>(), any::<bool>()).prop_map(|(c, extreme, head, id_reset)| Config {
        compat: if head { Compat::Head } else { Compat::V0_2 },
        quirks: Quirks { queue_id_reset: id_reset, ..Quirks::HEAD },
        probe_interval: if extreme == 1 { 0 } else { c.probe_interval },
        gossip_interval: if extreme == 2 { 0 } else { c.gossip_interval },
        push_pull_interval: if extreme == 3 { 0 } else { c.push_pull_interval },
        awareness_max_multiplier: if extreme == 4 { 1 } else { c.awareness_max_multiplier },
        suspicion_mult: if extreme == 5 { 2 } else { c.suspicion_mult },
        indirect_checks: if extreme == 6 { 0 } else { c.indirect_checks },
        handoff_queue_depth: if extreme == 7 { 1 } else { c.handoff_queue_depth },
        udp_buffer_size: if extreme == 8 { 100 } else { c.udp_buffer_size },
        dead_node_reclaim_time: if extreme == 0 && head { 20 * SECOND } else { 0 },
        ..c
    })
}

/// The node under test, and the state needed to check it.
struct History {
    lone: LoneNode,
    /// The maximum number of known members so far, which determines the retransmit limit.
    most_known: u32,
    /// Number of events that were checked.
    checked: usize,
    /// Whether the clock was advanced past a deadline.
    is_late: bool,
}

impl History {
    fn new(config: Config, known: u32) -> Self {
        let lone = if known == 0 {
            LoneNode::created(config, MEMBERS - 1)
        } else {
            LoneNode::converged(config, known, MEMBERS - known)
        };
        Self { lone, most_known: known.max(1), checked: 0, is_late: false }
    }

    fn message(&mut self, c: &Claim) -> Message {
        let address = c.address.unwrap_or(c.member);
        match c.kind {
            0 | 1 => self.lone.alive_at(c.member, c.incarnation, address, c.meta),
            2 => self.lone.suspect(c.member, c.incarnation, c.from),
            4 => Message::user(0),
            _ => self.lone.dead(c.member, c.incarnation, c.from),
        }
    }

    /// Builds another node's push/pull state from these claims.
    fn list(&mut self, claims: &[Claim]) -> StreamMessage {
        let mut states: Vec<MemberStateId> = Vec::new();
        for c in claims {
            let status = [Status::Alive, Status::Suspect, Status::Dead, Status::Left]
                [usize::from(c.kind) % 4];
            let address = c.address.unwrap_or(c.member);
            states.push(self.lone.state(c.member, status, c.incarnation, address, c.meta));
        }
        StreamMessage::State {
            members: self.lone.list(&states),
            join: claims.len().is_multiple_of(2),
            user_state: 0,
        }
    }

    fn stream_step(&mut self, step: u8, token: u32, claims: &[Claim]) {
        let step = match step {
            0 => StreamEvent::Connected { token },
            1 => StreamEvent::Reply { token, message: self.list(claims) },
            2 => StreamEvent::Reply { token, message: StreamMessage::Ack { seq: token } },
            _ => StreamEvent::Failed { token, why: StreamError::Refused },
        };
        self.lone.input(Input::Stream(step));
    }

    fn perform(&mut self, what: &Operation) {
        let lone = &mut self.lone;
        match what {
            Operation::Wake => {
                let wake = lone.next_wake();
                if wake < lone.now + 120 * SECOND {
                    lone.now = lone.now.max(wake);
                    lone.input(Input::Wake);
                }
            }
            Operation::EarlyWake => lone.input(Input::Wake),
            Operation::LateWake(span) => {
                lone.now += span;
                lone.input(Input::Wake);
                self.is_late = true;
            }
            Operation::Run(span) => {
                let until = lone.now + span;
                self.run_until(until);
            }
            Operation::Packet { primary, seq, target, claims } => {
                let target = MemberId(*target);
                let reply_to = AddressId(*seq % MEMBERS);
                let seq = *seq;
                let primary = match primary {
                    0 | 1 => Primary::None,
                    2 => Primary::Ping { seq, target, reply_to },
                    3 => {
                        let address = AddressId(target.0);
                        Primary::IndirectPing { seq, target, address, nack: seq % 2 == 0, reply_to }
                    }
                    4 => Primary::Ack { seq, payload: false },
                    _ => Primary::Nack { seq },
                };
                let messages: Vec<Message> = claims.iter().map(|c| self.message(c)).collect();
                self.lone.packet(1, primary, &messages);
            }
            Operation::Answer { nack } => {
                let probing = |event: &Event| match event {
                    Event::Probing { seq, .. } => Some(*seq),
                    _ => None,
                };
                if let Some(seq) = lone.events().filter_map(probing).last() {
                    let primary = if *nack {
                        Primary::Nack { seq }
                    } else {
                        Primary::Ack { seq, payload: false }
                    };
                    lone.packet(1, primary, &[]);
                }
            }
            Operation::Request { claims } => {
                let message = self.list(claims);
                self.lone.input(Input::Stream(StreamEvent::Request { stream: 3, message }));
            }
            Operation::RequestPing { seq, target } => {
                let message = StreamMessage::Ping { seq: *seq, target: MemberId(*target) };
                lone.input(Input::Stream(StreamEvent::Request { stream: 4, message }));
            }
            Operation::Stream { step, token, claims } => self.stream_step(*step, *token, claims),
            Operation::Dialled { step, claims } => {
                let dial = |(_, action): &(_, StreamAction)| match action {
                    StreamAction::Dial { token, .. } => Some(*token),
                    _ => None,
                };
                if let Some(token) = lone.out.actions.iter().filter_map(dial).next_back() {
                    self.stream_step(*step, token, claims);
                }
            }
            Operation::Freeze => lone.input(Input::Freeze),
            Operation::Thaw => lone.input(Input::Thaw),
            Operation::Slow(slow) => lone.node.set_handler_busy(*slow),
            Operation::Drain => lone.input(Input::Drain),
            Operation::Join(via) => {
                let via: Vec<_> = via.iter().map(|m| AddressId(*m)).collect();
                lone.call(|node, env| node.join(env, &via, JoinInitiator::Application));
            }
            Operation::Leave(timeout) => {
                lone.call(|node, env| node.leave(env, *timeout));
            }
            Operation::Update { meta, timeout } => {
                let attributes = common::attributes(&mut lone.world.interner, 0, *meta);
                lone.call(|node, env| node.update(env, attributes, *timeout));
            }
            Operation::User { to, reliable, len } => {
                let user = lone.world.interner.add_user_message(*len);
                let to = to.map(AddressId);
                lone.call(|node, env| match to {
                    None => {
                        let message = Message::user(user);
                        let queue = &mut env.out.broadcasts;
                        let id_reset = Quirks::HEAD.queue_id_reset;
                        queue.push(BroadcastName::Unique, message, *len, Notify::None, id_reset);
                        let before_tick = true;
                        node.rearm_gossip(env, before_tick);
                    }
                    Some(to) if *reliable => node.send_reliable(env, to, user),
                    Some(to) => node.send_best_effort(env, to, user),
                });
            }
        }
        self.catch_up();
        self.check();
    }

    /// Wakes the node until no timer is due. This can take many wakeups, but must terminate.
    fn catch_up(&mut self) {
        let mut wakes = 0;
        while self.is_late && self.lone.next_wake() <= self.lone.now {
            self.lone.input(Input::Wake);
            wakes += 1;
            assert!(wakes < 1000, "a late node never caught up");
        }
        self.is_late = false;
        assert!(self.lone.next_wake() >= self.lone.now, "the next deadline is in the past");
    }

    /// Wakes the node at each deadline. No instant may need more than a few wakeups.
    fn run_until(&mut self, until: u64) {
        let mut wakes = 0;
        while self.lone.next_wake() <= until {
            let at = self.lone.next_wake();
            wakes = if at > self.lone.now { 0 } else { wakes + 1 };
            assert!(wakes < 100, "time stopped advancing at {at}");
            self.lone.now = self.lone.now.max(at);
            self.lone.input(Input::Wake);
            self.check();
        }
        self.lone.now = self.lone.now.max(until);
    }

    fn check(&mut self) {
        self.lone.audit().unwrap();
        let lone = &self.lone;
        assert!(lone.node.next_wake() == NEVER || lone.next_wake() < Nanos::MAX / 2);
        self.most_known = self.most_known.max(lone.node.known());
        let limit = formulas::retransmit_limit(lone.config.retransmit_mult, self.most_known);
        for (transmits, item) in lone.node.queue().items() {
            assert!(transmits < limit, "{item:?} was sent {transmits} of {limit} times");
        }
        assert!(lone.node.handoff_depth() <= 2 * lone.config.handoff_queue_depth as usize);
        for (_, event) in &lone.out.events[self.checked..] {
            if let Event::StateChanged { old, new, from, .. } = event {
                let old = old.map(|id| lone.world.interner.state(id));
                let new = lone.world.interner.state(*new);
                if let Err(why) = possible(lone, old, new, *from) {
                    panic!("{why}: {old:?} to {new:?} by {from:?}");
                }
            }
        }
        self.checked = lone.out.events.len();
        for packet in &lone.out.sent {
            assert!(packet.messages.len() < 255);
        }
        self.lone.out.sent.clear();
    }
}

/// Checks that a record change is a valid transition (memberlist 6.5).
fn possible(
    lone: &LoneNode,
    old: Option<MemberState>,
    new: MemberState,
    from: MemberId,
) -> Result<(), &'static str> {
    use Status::{Alive, Dead, Left, Suspect};
    let Some(old) = old else {
        return if new.status == Alive { Ok(()) } else { Err("a new member must be alive") };
    };
    let address = |b: MemberState| lone.world.interner.attributes(b.attributes).address;
    let moved = address(old) != address(new);
    if new.member == ME {
        // Refuting a message with the maximum incarnation wraps the node's own incarnation to 0.
        let wrapped = new.incarnation == 0;
        return match (old.status, new.status) {
            (Alive, Alive) if new.incarnation > old.incarnation || wrapped => Ok(()),
            (Alive, Left) if new.incarnation == old.incarnation && from == ME => Ok(()),
            _ => Err("invalid change to the node's own record"),
        };
    }
    let reclaim = lone.config.dead_node_reclaim_time > 0;
    match (old.status, new.status) {
        (Left, Alive) if moved => Ok(()),
        (Dead, Alive) if moved && reclaim => Ok(()),
        _ if moved => Err("a live member changed its address"),
        (_, Alive) if new.incarnation > old.incarnation => Ok(()),
        (_, Alive) => Err("alive again without a greater incarnation"),
        _ if new.incarnation < old.incarnation => Err("the incarnation decreased"),
        (Alive, Suspect) => Ok(()),
        (Alive | Suspect, Dead) if from != new.member => Ok(()),
        (Alive | Suspect, Left) if from == new.member => Ok(()),
        _ => Err("invalid transition"),
    }
}

/// Returns `PROPTEST_CASES` if it is set, and `usual` otherwise.
fn cases(usual: u32) -> u32 {
    let cases = ProptestConfig::default().cases;
    if cases == 256 { usual } else { cases }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: cases(1500),
        max_shrink_iters: 20_000,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn a_node_stays_consistent_under_any_history(
        config in config(),
        known in prop_oneof![Just(0u32), 1u32..=MEMBERS],
        operations in prop::collection::vec(operation(), 1..60),
    ) {
        let mut history = History::new(config, known);
        for operation in &operations {
            history.perform(operation);
        }
    }
}

/// The random histories contain all kinds of events.
#[test]
fn random_histories_cover_every_kind_of_event() {
    use proptest::{strategy::ValueTree, test_runner::TestRunner};
    let mut runner = TestRunner::deterministic();
    let all = (config(), 0u32..=MEMBERS, prop::collection::vec(operation(), 40..60));
    let mut seen: BTreeMap<String, u32> = BTreeMap::new();
    for _ in 0..400 {
        let (config, known, operations) = all.new_tree(&mut runner).unwrap().current();
        let mut history = History::new(config, known);
        for operation in &operations {
            history.perform(operation);
        }
        let interner = &history.lone.world.interner;
        for event in history.lone.events() {
            let name = match event {
                Event::StateChanged { old: Some(old), new, .. } => {
                    let (old, new) = (interner.state(*old), interner.state(*new));
                    let moved = interner.attributes(old.attributes).address
                        != interner.attributes(new.attributes).address;
                    let how = match (moved, new.incarnation < old.incarnation) {
                        (true, _) => "takes over",
                        (_, true) => "wraps",
                        _ => "becomes",
                    };
                    format!("{:?} {how} {:?}", old.status, new.status)
                }
                Event::Probed { end, .. } => format!("probe {end:?}"),
                other => {
                    let text = format!("{other:?}");
                    text.split(' ').next().unwrap_or_default().to_owned()
                }
            };
            *seen.entry(name).or_default() += 1;
        }
    }
    for wanted in [
        "Alive becomes Alive",
        "Alive becomes Suspect",
        "Alive becomes Dead",
        "Alive becomes Left",
        "Suspect becomes Alive",
        "Suspect becomes Dead",
        "Suspect becomes Left",
        "Dead becomes Alive",
        "Left becomes Alive",
        "Left takes over Alive",
        "Dead takes over Alive",
        "Alive wraps Alive",
        "Reaped",
        "Confirmed",
        "SuspicionExpired",
        "Refuted",
        "Conflict",
        "Health",
        "probe Direct",
        "probe Late",
        "probe Stream",
        "probe Failed",
        "HandoffDropped",
        "Replaced",
        "UserMessage",
        "Joined",
        "LeaveReturned",
        "UpdateReturned",
        "Merged",
        "PushPullFailed",
    ] {
        assert!(seen.contains_key(wanted), "no history saw {wanted}: {seen:#?}");
    }
}

/// Tests that the checks detect deliberately injected errors.
mod planted {
    use super::*;

    /// Returns whether [`possible`] allows a change between two member states, each given as
    /// status, incarnation and address.
    fn allows(old: (Status, u32, u32), new: (Status, u32, u32), member: u32, from: u32) -> bool {
        let mut lone = LoneNode::converged(Config::lan(), 3, 3);
        let [old, new] = [old, new].map(|(status, incarnation, address)| {
            let id = lone.state(member, status, incarnation, address, 0);
            lone.world.interner.state(id)
        });
        possible(&lone, Some(old), new, MemberId(from)).is_ok()
    }

    #[test]
    fn invalid_transitions_are_detected() {
        use Status::{Alive, Dead, Left, Suspect};
        for (old, new, member, from, possible) in [
            ((Alive, 2, 1), (Alive, 3, 1), 1, 1, true),
            ((Alive, 2, 1), (Alive, 2, 1), 1, 1, false),
            ((Alive, 2, 1), (Alive, 3, 2), 1, 1, false),
            ((Alive, 2, 1), (Suspect, 1, 1), 1, 2, false),
            ((Dead, 2, 1), (Suspect, 2, 1), 1, 2, false),
            ((Dead, 2, 1), (Left, 2, 1), 1, 1, false),
            ((Dead, 2, 1), (Alive, 3, 2), 1, 1, false),
            ((Left, 2, 1), (Alive, 1, 2), 1, 1, true),
            ((Suspect, 2, 1), (Dead, 2, 1), 1, 1, false),
            ((Alive, 2, 0), (Suspect, 2, 0), 0, 1, false),
            ((Alive, 2, 0), (Alive, 0, 0), 0, 0, true),
            ((Alive, 2, 0), (Alive, 1, 0), 0, 0, false),
        ] {
            assert_eq!(allows(old, new, member, from), possible, "{old:?} {new:?} {member} {from}");
        }
    }

    #[test]
    fn the_audit_detects_a_view_that_is_inconsistent_with_the_node() {
        use wavetank_protocol::view::View;
        let changes: [fn(&mut LoneNode); 3] = [
            |lone| {
                let id = lone.state(1, Status::Suspect, 1, 1, 0);
                lone.table.view(&mut lone.push_pull_states).set(MemberId(1), id);
            },
            |lone| lone.table.view(&mut lone.push_pull_states).forget(MemberId(1)),
            |lone| {
                let id = lone.state(1, Status::Alive, 1000, 1, 0);
                lone.table.view(&mut lone.push_pull_states).set(MemberId(1), id);
            },
        ];
        for change in changes {
            let mut lone = LoneNode::converged(Config::lan(), 3, 3);
            lone.audit().unwrap();
            change(&mut lone);
            lone.audit().unwrap_err();
        }
    }
}
