//! Non-gossip machines: state machines other than the gossip member, such as a Raft peer that runs
//! alongside memberlist, or a process that does not gossip at all.
//!
//! A slot is a host with at most one process, and a process has one machine per port. Port 0 is the
//! gossip member, which the rest of this directory implements. The run's [`MachineFactory`] creates
//! the machines on the other ports.
//!
//! ```text
//! network ─► port 0 ─► delegate, swim::Node
//!        └─► port n ─► Machine::handle ─► MachineOutbox ─► network, digest, trace, measures
//! ```
//!
//! All machines in a process share its address, clock, faults and lifetime. Messages are opaque
//! words that only machines on the same port interpret. Events are opaque numbers that only the
//! machines' [`Measures`] interpret.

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

/// The highest port number.
const MAX_PORT: usize = 15;

/// A state machine that performs no I/O, like [`wavetank_protocol::swim::Node`].
pub trait Machine: Debug {
    /// Returns the machine's next deadline, on its host's clock.
    fn next_wake(&self) -> Time;
    /// Handles an input. Inputs are the only way to drive the machine.
    fn handle(&mut self, out: &mut MachineOutbox<'_>, input: MachineInput<'_>);
}

/// An input to a machine.
#[derive(Clone, Copy, Debug)]
pub enum MachineInput<'a> {
    /// A deadline has expired.
    Wake,
    /// A UDP packet arrived.
    Datagram {
        /// The source address.
        from: AddressId,
        /// The packet contents.
        message: &'a [u64],
    },
    /// An event on a TCP connection.
    Stream(StreamEvent<&'a [u64]>),
}

/// Creates the non-gossip machines for each process.
pub trait MachineFactory: Debug {
    /// Returns whether processes on a slot also run a gossip member.
    fn is_gossip_member(&self, _slot: Slot) -> bool {
        true
    }

    /// Creates the machines for a process that is starting on a slot. They are assigned to ports
    /// from 1 upward, up to a limit of 15 machines.
    fn start(&self, slot: Slot, now: Time) -> Vec<Box<dyn Machine>>;

    /// Returns the metric state for these machines, if any.
    fn measures(&self) -> Option<Box<dyn Measures>> {
        None
    }
}

/// A machine in a running process.
#[derive(Debug)]
struct RunningMachine {
    machine: Box<dyn Machine>,
    /// Time of the machine's scheduled wakeup.
    scheduled_wake: Time,
}

/// All non-gossip machines in a run.
#[derive(Debug, Default)]
pub struct Machines {
    factory: Option<Box<dyn MachineFactory>>,
    /// Indexed by slot, then by `port - 1`. Empty if there is no factory.
    running: Vec<Vec<RunningMachine>>,
    /// Reused buffer for the message being handled.
    message: Vec<u64>,
}

impl Machines {
    /// Creates the collection with no running machines.
    pub fn new(factory: Option<Box<dyn MachineFactory>>, slots: u32) -> Self {
        let slots = if factory.is_some() { slots } else { 0 };
        Self { factory, running: (0..slots).map(|_| Vec::new()).collect(), message: Vec::new() }
    }

    /// Returns whether processes on a slot are gossip members.
    pub fn is_gossip_member(&self, slot: Slot) -> bool {
        self.factory.as_ref().is_none_or(|factory| factory.is_gossip_member(slot))
    }

    fn get(&mut self, slot: Slot, port: Port) -> Option<&mut RunningMachine> {
        self.running.get_mut(slot.index())?.get_mut(usize::from(port).checked_sub(1)?)
    }
}

/// A machine's outbox for the duration of one call.
#[derive(Debug)]
pub struct MachineOutbox<'a> {
    slot: Slot,
    port: Port,
    now: Time,
    kernel: &'a mut Kernel,
}

impl MachineOutbox<'_> {
    /// Returns the current time on the host's clock.
    pub fn now(&self) -> Time {
        self.now
    }

    /// Sends a UDP packet of `len` bytes to the machine on the same port at another address.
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

    /// Opens, uses or closes a TCP connection to the machine on the same port at another address.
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

    /// Returns whether the process on a slot has a machine on a port.
    pub(super) fn listens_on(&mut self, slot: Slot, port: Port) -> bool {
        match port {
            GOSSIP_PORT => self.nodes[slot.index()].is_some(),
            _ => self.machines.get(slot, port).is_some(),
        }
    }

    /// Delivers a UDP packet to its destination machine.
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

    /// Passes a TCP connection event to its destination machine.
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

    /// Handles a machine's scheduled wakeup.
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

    /// Calls a machine and applies the resulting effects.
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

    /// Schedules the next wakeups for a process's machines. If the process is paused, the wakeups
    /// are deferred until it resumes.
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
