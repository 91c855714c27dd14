//! Watchers, which receive every effect of a run as it happens. They are used for traces and tests.
//!
//! A run without a watcher has no overhead from this mechanism.

use wavetank_protocol::{
    Config, Nanos, Time, app,
    belief::{AddressId, AttributesId, Interner, MemberId},
    config::RejectReason,
    message::Packet,
    serf::{
        self, coordinate::Coordinate, event::QueueName, lamport::LTime, payloads::PayloadTable,
    },
    swim::{Event, Node, Source, StreamKind},
};

use crate::{
    Slot,
    net::{DropReason, Net},
    plan::EntryIndex,
};

/// When and where an event happened.
#[derive(Clone, Copy, Debug)]
pub struct EventContext<'a> {
    /// The event's time.
    pub now: Time,
    /// The event's slot.
    pub slot: Slot,
    /// Interned names and member states.
    pub interner: &'a Interner,
    /// The content of Serf's messages and metadata.
    pub payloads: &'a PayloadTable,
}

/// What the network does with a UDP packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transit {
    /// The time until the packet arrives, or the reason why it is lost.
    pub delay: Result<Nanos, DropReason>,
    /// The timeline event that drops or delays it, or `None` if only its link affects it.
    pub fault: Option<EntryIndex>,
}

/// A step on a TCP connection between two slots, reported at the acting slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamStep {
    /// `dial`, `accepted`, `refused`, `broken off`, `connected`, `request` or `reply`.
    pub what: &'static str,
    /// The connection's traffic category.
    pub kind: StreamKind,
    /// Payload size, in bytes.
    pub bytes: u64,
}

/// The level of a program's log line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// Normal operation.
    Info,
    /// Something unusual.
    Warning,
    /// A failure.
    Error,
}

/// An event of a program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The kind of event, such as `role`. `docs/trace.md` lists the kinds and their fields.
    pub what: &'static str,
    /// The details by name. Nodes appear with their names.
    pub fields: Vec<(&'static str, String)>,
    /// The line that the real program logs, if any.
    pub log: Option<(Severity, String)>,
}

impl Record {
    /// Returns the value of a field, or an empty string if there is none.
    pub fn get(&self, key: &str) -> &str {
        self.fields.iter().find(|field| field.0 == key).map_or("", |field| &field.1)
    }
}

/// Serf activity on a node.
#[derive(Clone, Copy, Debug)]
pub enum SerfStep<'a> {
    /// Serf emitted an event.
    Event(&'a serf::Event),
    /// The length of a Serf broadcast queue, after a call that may have changed it.
    Queue(QueueName, u32),
    /// The member, event and query Lamport clocks, after a call that may have changed them.
    Clocks([LTime; 3]),
    /// The node's current coordinate.
    Coordinate(&'a Coordinate),
}

/// Activity in a non-Serf application, including activity that the timeline triggers.
#[derive(Clone, Copy, Debug)]
pub enum AppStep<'a> {
    /// The application emitted an event.
    Event(&'a app::Event),
    /// The number of queued broadcasts, after a call that may have changed it.
    Queue(u32),
    /// An operator is about to remove an instance from the ring on this node.
    Forgets {
        /// The instance's last process.
        member: MemberId,
        /// The timestamp of the instance's last heartbeat in this node's ring.
        heartbeat: Time,
        /// The timestamp of the tombstone, which has no effect if it is earlier.
        tombstone: Time,
    },
    /// The application started to disseminate an entry.
    Spreads {
        /// The name of the triggering timeline occurrence, as it appears in reports.
        occurrence: &'a str,
        /// The name of the dissemination curve for this kind of entry.
        what: &'static str,
        /// The entry.
        entry: app::Entry,
        /// The only recipient, or `None` for all nodes.
        to: Option<Slot>,
        /// The target Docker network, or `None` for all nodes.
        network: Option<u16>,
    },
    /// An alert group fired or resolved, and a notification is expected.
    Alerts {
        /// The name of the timeline occurrence, as it appears in reports.
        occurrence: &'a str,
        /// The alert group's number.
        group: u32,
        /// `true` if the group is firing, `false` if it is resolved.
        firing: bool,
        /// Whether a silence mutes the group.
        silenced: bool,
        /// When the group started firing or resolved.
        since: Time,
        /// The time limits, counted from `since`, or `None` if no notification is required.
        deadline: Option<crate::expectation::Deadline>,
    },
}

/// A fault in a node rather than in the network.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum NodeFault {
    /// The process is paused.
    Pause,
    /// The process is slow to handle each message.
    Slow,
    /// The process's clock drifts.
    Clock,
    /// The host refuses to send UDP packets. Watchers see each refused packet ([`Watch::refused`])
    /// rather than the fault itself.
    Block,
}

impl NodeFault {
    /// Returns the name of the timeline action that causes this fault.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Pause => "pause",
            Self::Slow => "slow",
            Self::Clock => "clock",
            Self::Block => "block",
        }
    }
}

/// Receives the effects of a run as they happen. Each method does nothing by default.
pub trait Watch {
    /// Whether the watcher receives packets, TCP connection steps and attributes. They are decoded
    /// only if this is set.
    const DETAILED: bool = false;
    /// Whether the watcher receives application dissemination and expected alert notifications.
    const SPREADS: bool = Self::DETAILED;
    /// Whether the watcher receives the events of programs.
    const PROGRAMS: bool = Self::DETAILED;

    /// Called when a UDP packet is sent to a slot.
    fn sent(&mut self, _context: EventContext<'_>, _to: Slot, _packet: &Packet<'_>, _: Transit) {}
    /// Called when a UDP packet from a slot reaches the process.
    fn delivered(&mut self, _context: EventContext<'_>, _from: Slot, _packet: &Packet<'_>) {}
    /// Called when a UDP packet to a slot is lost. `_why` is `None` if no process was listening.
    fn lost(
        &mut self,
        _context: EventContext<'_>,
        _to: Slot,
        _packet: &Packet<'_>,
        _why: Option<DropReason>,
    ) {
    }
    /// Called when a process's own host refuses to send a UDP packet.
    fn refused(&mut self, _context: EventContext<'_>, _to: AddressId, _packet: &Packet<'_>) {}
    /// Called when a process accepts a TCP connection. `_stream` identifies the connection at this
    /// process, and `_token` identifies it at the dialer.
    fn accepted(
        &mut self,
        _context: EventContext<'_>,
        _stream: u32,
        _from: AddressId,
        _token: u32,
    ) {
    }
    /// Called when a process cannot read a message it received.
    fn unreadable(&mut self, _context: EventContext<'_>, _from: Source, _why: RejectReason) {}
    /// Called when a process's application calls join with these addresses.
    fn join_called(&mut self, _context: EventContext<'_>, _through: &[AddressId]) {}
    /// Called when a node emits an event.
    fn event(&mut self, _context: EventContext<'_>, _event: &Event) {}
    /// Called on activity in a node's Serf delegate.
    fn serf(&mut self, _context: EventContext<'_>, _step: SerfStep<'_>) {}
    /// Called on activity in a node's non-Serf application. Alerts are reported at the first node.
    fn app(&mut self, _context: EventContext<'_>, _step: AppStep<'_>) {}
    /// Called when a program, such as a server, emits an event.
    fn program(&mut self, _context: EventContext<'_>, _record: &Record) {}
    /// Called when a node's deadline expires.
    fn woke(&mut self, _context: EventContext<'_>, _node: &Node) {}
    /// Called for each step on a TCP connection to another slot.
    fn stream(&mut self, _context: EventContext<'_>, _to: Slot, _step: StreamStep) {}
    /// Called when a process starts or stops. `_what` is `started` or `stopped`, and `_name` is the
    /// process's member ID.
    fn process(&mut self, _context: EventContext<'_>, _name: MemberId, _what: &'static str) {}
    /// Reports a process's announced attributes and its settings. Called when the process starts
    /// and whenever the timeline changes either one.
    fn process_info(&mut self, _context: EventContext<'_>, _: AttributesId, _config: &Config) {}
    /// Called when the run starts with a converged cluster of these slots, which all see each other
    /// as alive at incarnation 1.
    fn converged(&mut self, _now: Time, _slots: &[Slot]) {}
    /// Called when a process's application calls leave.
    fn leave_called(&mut self, _context: EventContext<'_>) {}
    /// Called when a fault in a process or its host starts or ends.
    fn node_fault(&mut self, _context: EventContext<'_>, _fault: NodeFault, _begins: bool) {}
    /// Reports the length of memberlist's broadcast queue, after a call that may have changed it.
    fn queue(&mut self, _context: EventContext<'_>, _depth: u32) {}
    /// Called when a timeline event acts, or when one of its conditions ends (action `end`).
    fn script(&mut self, _now: Time, _entry: &str, _verb: &'static str, _slots: &[Slot]) {}
    /// Called when an occurrence continues with its next batch or a delayed start. Occurrences are
    /// numbered from 0.
    fn script_continued(&mut self, _now: Time, _occurrence: (&str, u32), _slots: &[Slot]) {}
    /// Reports the network at the start of the run and whenever a condition starts or ends.
    fn network(&mut self, _now: Time, _net: &Net) {}
    /// Reports UDP reachability whenever it changes, and at the start of the run if it is
    /// incomplete. `_sides` are groups of slots with the same reachability. `_apart` lists the
    /// pairs of groups that cannot exchange packets directly in both directions. A group can be
    /// paired with itself.
    fn reachability(&mut self, _now: Time, _sides: &[Vec<Slot>], _apart: &[(u32, u32)]) {}
}

/// A watcher that does nothing.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoWatch;

impl Watch for NoWatch {}
