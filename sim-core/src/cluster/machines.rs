//! Machines that are no gossip members, such as a Raft peer beside a gossip member, or a process
//! that does not gossip at all.
//!
//! A slot is a host with one process at most, and a process has a machine behind each of its ports.
//! Behind port 0 is the gossip member, which the rest of this folder is about. The machines behind
//! the other ports come from the run's [`MachineFactory`].
//!
//! ```text
//! network ─► port 0 ─► delegate, swim::Node
//!        └─► port n ─► Machine::handle ─► MachineOutbox ─► network, digest, trace, measures
//! ```
//!
//! All machines of a process share its address, its clock, its faults and its end. Messages are
//! words that only machines behind the same port understand; events are numbers that only their
//! [`Measures`] understand.

use std::fmt::Debug;

use wavetank_protocol::{
    NEVER, Time,
    belief::AddressId,
    swim::{StreamAction, StreamEvent},
};

use super::{
    DRAIN, EffectKind, Presence, Simulation, local_time,
    outbox::{Kernel, LogEntry},
    packet,
    streams::Content,
};
use crate::{
    Slot,
    arena::Block,
    host::{GOSSIP_PORT, Port},
    observe::measures::Measures,
    watch::{MachineEvent, MachineStep, Watch},
};

/// The greatest port number.
const MAX_PORT: usize = 15;

/// A state machine without I/O, as [`wavetank_protocol::swim::Node`] is one.
pub trait Machine: Debug {
    /// When it wants to be woken, on the clock of its host.
    fn next_wake(&self) -> Time;
    /// Handles an input; everything that happens to the machine is one.
    fn handle(&mut self, out: &mut MachineOutbox<'_>, input: MachineInput<'_>);
}

/// What happens to a machine.
#[derive(Clone, Copy, Debug)]
pub enum MachineInput<'a> {
    /// A deadline has come.
    Wake,
    /// A datagram.
    Datagram {
        /// The address it came from.
        from: AddressId,
        /// Its content.
        message: &'a [u64],
    },
    /// A step of a stream.
    Stream(StreamEvent<&'a [u64]>),
}

/// Creates the machines of each process that are no gossip members.
pub trait MachineFactory: Debug {
    /// Whether a process on a slot has a gossip member too.
    fn is_gossip_member(&self, _slot: Slot) -> bool {
        true
    }

    /// Creates the machines of a process that starts on a slot now, from port 1 on; at most 15.
    fn start(&self, slot: Slot, now: Time) -> Vec<Box<dyn Machine>>;

    /// The metrics of these machines.
    fn measures(&self) -> Option<Box<dyn Measures>> {
        None
    }
}

/// A machine of a running process.
#[derive(Debug)]
struct RunningMachine {
    machine: Box<dyn Machine>,
    /// Time of the wake that is scheduled for it.
    scheduled_wake: Time,
}

/// All machines of a run but the gossip members.
#[derive(Debug, Default)]
pub struct Machines {
    factory: Option<Box<dyn MachineFactory>>,
    /// By slot, then by port - 1; empty without a factory.
    running: Vec<Vec<RunningMachine>>,
    /// Reused buffer for the message being handled.
    message: Vec<u64>,
}

impl Machines {
    /// No machine runs yet.
    pub fn new(factory: Option<Box<dyn MachineFactory>>, slots: u32) -> Self {
        let slots = if factory.is_some() { slots } else { 0 };
        Self { factory, running: (0..slots).map(|_| Vec::new()).collect(), message: Vec::new() }
    }

    /// Whether processes on a slot are gossip members.
    pub fn is_gossip_member(&self, slot: Slot) -> bool {
        self.factory.as_ref().is_none_or(|factory| factory.is_gossip_member(slot))
    }

    fn get(&mut self, slot: Slot, port: Port) -> Option<&mut RunningMachine> {
        self.running.get_mut(slot.index())?.get_mut(usize::from(port).checked_sub(1)?)
    }
}

/// The outbox of a machine during a call.
#[derive(Debug)]
pub struct MachineOutbox<'a> {
    slot: Slot,
    port: Port,
    now: Time,
    kernel: &'a mut Kernel,
}

impl MachineOutbox<'_> {
    /// The present time on the clock of its host.
    pub fn now(&self) -> Time {
        self.now
    }

    /// Sends a datagram of `len` bytes to the machine behind the same port at an address.
    pub fn send(&mut self, to: AddressId, message: &[u64], len: u32) {
        let from = self.kernel.hosts[self.slot.index()].address;
        let mut words = std::mem::take(&mut self.kernel.packet_buffer);
        packet::encode_machine_datagram(from, self.port, message, len, &mut words);
        if !self.kernel.hosts[self.slot.index()].refuses_sends() {
            self.kernel.metrics.counts.bytes_sent += u64::from(len);
            self.kernel.send_datagram(self.slot, self.kernel.addresses.endpoint(to), &words);
        }
        self.kernel.packet_buffer = words;
    }

    /// Dials, uses or closes a stream to the machine behind the same port at an address.
    pub fn stream_action(&mut self, action: StreamAction<&[u64]>) {
        let arena = &mut self.kernel.arena;
        let action = action.map(|message| Content::Words(arena.alloc(message)));
        self.kernel.stream_action(self.slot, self.port, action);
    }

    /// Emits an event.
    pub fn emit(&mut self, event: MachineEvent) {
        let Self { slot, port, now, .. } = *self;
        let kind = u64::from(port) << 8 | u64::from(event.kind);
        self.kernel.record_effect(slot, EffectKind::Machine, kind, event.value);
        if let Some(measures) = &mut self.kernel.metrics.delegates.machines {
            measures.machine_event(slot, port, event, now);
        }
        if let Some(log) = &mut self.kernel.log {
            log.push(LogEntry::Machine(slot, port, event));
        }
    }
}

impl<W: Watch> Simulation<'_, W> {
    /// Starts the machines of a new process.
    pub(super) fn start_machines(&mut self, slot: Slot) {
        let Some(factory) = &self.machines.factory else { return };
        let started = factory.start(slot, local_time(&self.kernel, slot)).into_iter();
        let started = started.take(MAX_PORT);
        self.machines.running[slot.index()] =
            started.map(|machine| RunningMachine { machine, scheduled_wake: NEVER }).collect();
        self.schedule_machines(slot);
    }

    /// Starts a process without a gossip member.
    pub(super) fn start_without_gossip(&mut self, slot: Slot) {
        let host = &mut self.kernel.hosts[slot.index()];
        host.generation += 1;
        host.set_presence(Presence::Running);
        let member = host.member();
        self.kernel.record_effect(slot, EffectKind::Process, 1, u64::from(member.0));
        let context = event_context!(self, slot);
        self.watch.process(context, member, "started");
        self.start_machines(slot);
    }

    /// Stops the machines of a process.
    pub(super) fn stop_machines(&mut self, slot: Slot) {
        if let Some(machines) = self.machines.running.get_mut(slot.index()) {
            machines.clear();
        }
    }

    /// Whether the process on a slot has a machine behind a port.
    pub(super) fn listens_on(&mut self, slot: Slot, port: Port) -> bool {
        match port {
            GOSSIP_PORT => self.nodes[slot.index()].is_some(),
            _ => self.machines.get(slot, port).is_some(),
        }
    }

    /// Delivers a datagram to the machine that it is for.
    pub(super) fn deliver_to_machine(&mut self, slot: Slot, port: Port, block: Block) {
        let mut words = std::mem::take(&mut self.machines.message);
        words.clear();
        words.extend_from_slice(self.kernel.arena.get(block));
        if self.listens_on(slot, port) {
            self.kernel.arena.free(block);
            self.kernel.record_effect(slot, EffectKind::Delivered, words[1], words[0]);
            let (from, message) = (packet::source(&words), &words[packet::HEADER..]);
            if W::DETAILED {
                let from = self.kernel.slot_at(from);
                let context = event_context!(self, slot);
                self.watch.machine(context, port, MachineStep::Delivered { from, message });
            }
            self.call_machine(slot, port, MachineInput::Datagram { from, message });
        } else {
            self.discard_undeliverable(slot, block);
        }
        self.machines.message = words;
    }

    /// Passes a stream event to the machine that it is for.
    pub(super) fn machine_stream(&mut self, slot: Slot, port: Port, event: StreamEvent<Content>) {
        let mut words = std::mem::take(&mut self.machines.message);
        words.clear();
        let arena = &self.kernel.arena;
        let event = event.filter_map(|content| {
            words.extend_from_slice(arena.get(content.words()?));
            Some(&words[..])
        });
        if let Some(event) = event {
            self.call_machine(slot, port, MachineInput::Stream(event));
        }
        self.machines.message = words;
    }

    /// Handles the scheduled wake of a machine.
    pub(super) fn machine_timer(&mut self, slot: Slot, port: Port) {
        let now = self.kernel.now;
        let Some(running) = self.machines.get(slot, port) else { return };
        if running.scheduled_wake == now {
            running.scheduled_wake = NEVER;
            let is_due = running.machine.next_wake() <= local_time(&self.kernel, slot);
            if is_due && !self.kernel.hosts[slot.index()].is_frozen() {
                self.call_machine(slot, port, MachineInput::Wake);
            } else {
                self.schedule_machines(slot);
            }
        }
    }

    /// Calls a machine and carries out what it does.
    fn call_machine(&mut self, slot: Slot, port: Port, input: MachineInput<'_>) {
        let now = local_time(&self.kernel, slot);
        let Some(running) = self.machines.get(slot, port) else { return };
        let mut out = MachineOutbox { slot, port, now, kernel: &mut self.kernel };
        running.machine.handle(&mut out, input);
        self.schedule_machines(slot);
        if W::DETAILED {
            self.report_log();
        }
        self.free_closed_connections();
    }

    /// Schedules the next wakes of a process's machines; while it is frozen, they wait until it
    /// thaws.
    pub(super) fn schedule_machines(&mut self, slot: Slot) {
        if self.machines.running.is_empty() || self.kernel.hosts[slot.index()].is_frozen() {
            return;
        }
        for (port, running) in (1..).zip(&mut self.machines.running[slot.index()]) {
            let wake = running.machine.next_wake();
            if wake != NEVER {
                let at = self.kernel.true_time(slot, wake).max(self.kernel.now);
                if at < running.scheduled_wake {
                    running.scheduled_wake = at;
                    self.kernel.push_timer(slot, at, DRAIN + port);
                }
            }
        }
    }
}
