//! A slot can hold other machines than gossip members. Here they ping each other, some beside a
//! member and some alone, over the same network, with its faults, its digest and its trace.

use std::collections::BTreeMap;

use wavetank_protocol::{
    Time,
    belief::AddressId,
    swim::{StreamAction, StreamEvent, StreamKind},
    time::SECOND,
};
use wavetank_sim_core::{
    Slot,
    cluster::{
        ReferenceModes, Simulation,
        machines::{Machine, MachineFactory, MachineInput, MachineOutbox},
    },
    host::Port,
    observe::measures::{Measures, RunEnd},
    outcome::{Counter, Outcome},
    plan::Plan,
    watch::{EventContext, MachineEvent, MachineStep, NoWatch, StreamStep, Watch},
};

use crate::common::plan_of;

const PING: u64 = 1;
const PONG: u64 = 2;

/// What comes of a ping: names of the counters, by kind of event.
const OUTCOMES: [&str; 3] = ["pings.answered", "pings.answered_by_stream", "pings.failed"];

/// Pings its peer each second; what has not been answered by then it asks again by a stream.
#[derive(Debug)]
struct Pinger {
    peer: AddressId,
    next: Time,
    /// The number of the last ping.
    sent: u64,
    /// The number of the last ping that was answered.
    answered: u64,
    /// The token of the stream that was dialled last, if it was not closed.
    dialled: Option<u32>,
}

impl Pinger {
    fn answered(&mut self, out: &mut MachineOutbox<'_>, kind: u8, value: u64) {
        if self.answered < value {
            self.answered = value;
            out.emit(MachineEvent { kind, value });
        }
    }
}

impl Machine for Pinger {
    fn next_wake(&self) -> Time {
        self.next
    }

    fn handle(&mut self, out: &mut MachineOutbox<'_>, input: MachineInput<'_>) {
        match input {
            MachineInput::Wake => {
                if let Some(token) = self.dialled.take() {
                    out.stream_action(StreamAction::Close { token });
                }
                if self.answered < self.sent {
                    let token = self.sent as u32;
                    self.dialled = Some(token);
                    out.stream_action(StreamAction::Dial {
                        token,
                        to: self.peer,
                        kind: StreamKind::Ping,
                    });
                }
                self.sent += 1;
                self.next = out.now() + SECOND;
                out.send(self.peer, &[PING, self.sent], 20);
            }
            MachineInput::Datagram { from, message: &[PING, n] } => out.send(from, &[PONG, n], 20),
            MachineInput::Datagram { message: &[PONG, n], .. } => self.answered(out, 0, n),
            MachineInput::Stream(StreamEvent::Connected { token }) => {
                let message = &[PING, token.into()][..];
                out.stream_action(StreamAction::Send { token, message, len: 20 });
            }
            MachineInput::Stream(StreamEvent::Request { stream, message: &[PING, n] }) => {
                out.stream_action(StreamAction::Reply { stream, message: &[PONG, n], len: 20 });
            }
            MachineInput::Stream(StreamEvent::Reply { message: &[PONG, n], .. }) => {
                self.answered(out, 1, n);
            }
            MachineInput::Stream(StreamEvent::Failed { token, .. }) => {
                out.emit(MachineEvent { kind: 2, value: token.into() });
            }
            other => panic!("{other:?}"),
        }
    }
}

/// Slots 0 and 1 only ping each other, and gossip with nobody. Slots 2 and 3 are gossip members,
/// and ping each other too.
#[derive(Debug)]
struct Pingers;

impl MachineFactory for Pingers {
    fn is_gossip_member(&self, slot: Slot) -> bool {
        slot >= Slot(2)
    }

    fn start(&self, slot: Slot, now: Time) -> Vec<Box<dyn Machine>> {
        let peer = AddressId(slot.0 ^ 1);
        vec![Box::new(Pinger { peer, next: now + SECOND, sent: 0, answered: 0, dialled: None })]
    }

    fn measures(&self) -> Option<Box<dyn Measures>> {
        Some(Box::new(Counted::default()))
    }
}

#[derive(Debug, Default)]
struct Counted([u64; 3]);

impl Measures for Counted {
    fn machine_event(&mut self, _: Slot, _: Port, event: MachineEvent, _: Time) {
        self.0[usize::from(event.kind)] += 1;
    }

    fn finish(&mut self, _: &RunEnd<'_>, outcome: &mut Outcome) {
        outcome.counters.extend(OUTCOMES.into_iter().zip(self.0).map(Counter::from));
    }
}

fn plan(timeline: &[&str]) -> Plan {
    let groups = "{name: a, nodes: 1}, {name: b, nodes: 1}, {name: members, nodes: 2}";
    let cluster = format!("preset: memberlist-lan, groups: [{groups}]");
    plan_of(&cluster, "latency: 1ms", "20500ms", timeline)
}

fn run<W: Watch>(plan: &Plan, seed: u64, watch: W) -> (Outcome, W) {
    let mut sim =
        Simulation::with(ReferenceModes::default(), Some(Box::new(Pingers)), plan, seed, watch);
    sim.advance(Time(plan.duration));
    assert_eq!((sim.node(Slot(0)).is_some(), sim.node(Slot(2)).unwrap().known()), (false, 2));
    let held = sim.resource_use();
    assert!(held.packets <= 2 && held.connections <= 2, "{held:?}");
    sim.finish()
}

/// What came of the pings.
fn pings(outcome: &Outcome) -> [u64; 3] {
    let count = |name| outcome.counters.iter().find(|c| c.metric == name).unwrap().count;
    OUTCOMES.map(count)
}

/// What pings come to under a fault of 10 s.
fn pings_under(fault: &str) -> [u64; 3] {
    pings(&run(&plan(&[fault]), 1, NoWatch).0)
}

#[test]
fn faults_of_the_network_and_of_processes_are_theirs_too() {
    assert_eq!(pings(&run(&plan(&[]), 1, NoWatch).0), [80, 0, 0]);
    // Each of the two loses ten pings, and streams answer nine of them: the answer to the ping
    // after the last lost one comes before that of its stream.
    let lost = "at: 5500ms, for: 10s, block: {nodes: {group: a}, protocol: udp}";
    assert_eq!(pings_under(lost), [60, 18, 0]);
    let cut = "at: 5500ms, for: 10s, partition: {groups: [{group: a}, {group: b}]}";
    assert_eq!(pings_under(cut), [60, 0, 0]);
    // A host without the process refuses streams; the new process sends four pings.
    let restart = "at: 5500ms, restart: {nodes: {group: b}, delay: 10s}";
    assert_eq!(pings_under(restart), [40 + 10 + 5 + 4, 0, 9]);
    // A frozen process answers all that has waited when it goes on, and has sent ten pings less.
    let frozen = "at: 5500ms, for: 10s, pause: {nodes: {group: b}}";
    assert_eq!(pings_under(frozen), [70, 0, 0]);
}

/// All that a watcher is told of machines and their streams, by slot.
#[derive(Debug, Default)]
struct Trace(BTreeMap<Slot, Vec<String>>);

impl Watch for Trace {
    const DETAILED: bool = true;

    fn machine(&mut self, context: EventContext<'_>, port: Port, step: MachineStep<'_>) {
        assert_eq!(port, 1);
        self.0.entry(context.slot).or_default().push(format!("{} {step:?}", context.now));
    }

    fn stream(&mut self, context: EventContext<'_>, _: Slot, step: StreamStep) {
        self.0.entry(context.slot).or_default().push(format!("{} {}", context.now, step.what));
    }
}

#[test]
fn what_they_do_is_in_the_digest_and_in_the_trace() {
    let lossy = plan(&["at: 0s, loss: {probability: 30%, between: [{group: a}, {group: b}]}"]);
    let (outcome, trace) = run(&lossy, 7, Trace::default());
    let again = run(&lossy, 7, NoWatch).0;
    assert_eq!((&outcome.digest, pings(&outcome)), (&again.digest, pings(&again)));
    assert_ne!(outcome.digest, run(&lossy, 8, Trace::default()).0.digest);
    let events = trace.0.values().flatten().filter(|line| line.contains("Event"));
    assert_eq!(events.count() as u64, pings(&outcome).iter().sum::<u64>());
    let of_a = &trace.0[&Slot(0)];
    assert_eq!(of_a[0], "1000000000 Sent { to: 1, message: [1, 1] }");
    assert!(of_a.iter().any(|line| line.contains("Delivered { from: 1, message: [2, ")));
    assert!(of_a.iter().any(|line| line.ends_with(" dial")));
}
