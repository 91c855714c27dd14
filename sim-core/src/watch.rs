//! Watchers are told of every effect of a run as it happens, for traces and tests.
//!
//! A run without a watcher pays nothing for them.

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
    host::Port,
    net::{DropReason, Net},
};

/// When and where an event happened.
#[derive(Clone, Copy, Debug)]
pub struct EventContext<'a> {
    /// When.
    pub now: Time,
    /// At which slot.
    pub slot: Slot,
    /// Names and beliefs.
    pub interner: &'a Interner,
    /// The content of Serf's messages and metadata.
    pub payloads: &'a PayloadTable,
}

/// A step of a stream between two slots, reported at the one that makes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamStep {
    /// `dial`, `accepted`, `refused`, `broken off`, `connected`, `request` or `reply`.
    pub what: &'static str,
    /// What the stream counts as.
    pub kind: StreamKind,
    /// Payload sent with it.
    pub bytes: u64,
}

/// An event of a machine that is no gossip member; it is part of the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MachineEvent {
    /// Kind of event, as the machine numbers them.
    pub kind: u8,
    /// What it is about.
    pub value: u64,
}

/// What happens to a machine that is no gossip member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MachineStep<'a> {
    /// It sent a datagram to a slot.
    Sent {
        /// The slot that it is for.
        to: Slot,
        /// Its content.
        message: &'a [u64],
    },
    /// A datagram reached it.
    Delivered {
        /// The slot that it comes from.
        from: Slot,
        /// Its content.
        message: &'a [u64],
    },
    /// It emitted an event.
    Event(MachineEvent),
}

/// What Serf does at a node.
#[derive(Clone, Copy, Debug)]
pub enum SerfStep<'a> {
    /// It emitted an event.
    Event(&'a serf::Event),
    /// The length of one of its broadcast queues, after a call that may have changed it.
    Queue(QueueName, u32),
    /// Its Lamport clocks for members, events and queries, after a call that may have changed them.
    Clocks([LTime; 3]),
    /// Its present coordinate.
    Coordinate(&'a Coordinate),
}

/// What an application above memberlist other than Serf does, or the timeline lets it do.
#[derive(Clone, Copy, Debug)]
pub enum AppStep<'a> {
    /// It emitted an event.
    Event(&'a app::Event),
    /// The number of its queued broadcasts, after a call that may have changed it.
    Queue(u32),
    /// It begins to spread an entry.
    Spreads {
        /// The occurrence of the timeline that makes it do so, as reports name it.
        occurrence: &'a str,
        /// The curve that shows how such entries spread.
        what: &'static str,
        /// The entry.
        entry: app::Entry,
        /// The only slot that it is for; absent: all.
        to: Option<Slot>,
        /// The Docker network that it is for; absent: all.
        network: Option<u16>,
        /// How long it is gossiped. A node that learns of it later by push/pull has it late.
        gossip_duration: Nanos,
    },
    /// A group of alerts fires or is resolved, and somebody is to be notified.
    Alerts {
        /// The occurrence of the timeline, as reports name it.
        occurrence: &'a str,
        /// Number of the group.
        group: u32,
        /// Whether it fires.
        firing: bool,
        /// Whether a silence mutes it.
        silenced: bool,
        /// When it began to fire, or was resolved.
        since: Time,
        /// How long after `since` the notification may still come; absent: none has to.
        notify_within: Option<Nanos>,
    },
}

/// A fault of a node, not of the network.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum NodeFault {
    /// The process is frozen.
    Pause,
    /// Each message takes it some time.
    Slow,
    /// Its clock runs at another rate.
    Clock,
    /// Its host refuses to send datagrams. Watchers are told of each datagram ([`Watch::refused`]),
    /// not of the fault.
    Block,
}

impl NodeFault {
    /// The verb of the timeline for it.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Pause => "pause",
            Self::Slow => "slow",
            Self::Clock => "clock",
            Self::Block => "block",
        }
    }
}

/// A watcher. Each method does nothing by default.
pub trait Watch {
    /// Whether the watcher wants packets, streams and attributes, which are decoded only for it.
    const DETAILED: bool = false;
    /// Whether it wants to know what applications spread, and of which alerts somebody is to be
    /// notified.
    const SPREADS: bool = Self::DETAILED;

    /// A datagram was sent to a slot.
    fn sent(&mut self, _context: EventContext<'_>, _to: Slot, _packet: &Packet<'_>) {}
    /// A datagram from a slot reached the process.
    fn delivered(&mut self, _context: EventContext<'_>, _from: Slot, _packet: &Packet<'_>) {}
    /// A datagram to a slot was lost; without a reason: no process was there.
    fn lost(&mut self, _context: EventContext<'_>, _to: Slot, _why: Option<DropReason>) {}
    /// A datagram was not sent, because the process's own host refused to.
    fn refused(&mut self, _context: EventContext<'_>, _to: AddressId, _packet: &Packet<'_>) {}
    /// A process accepted a stream. `_stream` is the stream's number at this process, `_token` its
    /// number at the dialler.
    fn accepted(
        &mut self,
        _context: EventContext<'_>,
        _stream: u32,
        _from: AddressId,
        _token: u32,
    ) {
    }
    /// A process cannot read what reached it.
    fn unreadable(&mut self, _context: EventContext<'_>, _from: Source, _why: RejectReason) {}
    /// The application of a process calls join with these addresses.
    fn join_called(&mut self, _context: EventContext<'_>, _through: &[AddressId]) {}
    /// A node emitted an event.
    fn event(&mut self, _context: EventContext<'_>, _event: &Event) {}
    /// A node's Serf delegate did something.
    fn serf(&mut self, _context: EventContext<'_>, _step: SerfStep<'_>) {}
    /// The application of a node, other than Serf, did something. Alerts are reported at the first
    /// node.
    fn app(&mut self, _context: EventContext<'_>, _step: AppStep<'_>) {}
    /// The machine behind a port, which is no gossip member, did something or got a message.
    fn machine(&mut self, _context: EventContext<'_>, _port: Port, _step: MachineStep<'_>) {}
    /// A deadline of a node has come.
    fn woke(&mut self, _context: EventContext<'_>, _node: &Node) {}
    /// A step of a stream to another slot.
    fn stream(&mut self, _context: EventContext<'_>, _to: Slot, _step: StreamStep) {}
    /// A process started or stopped: `_what` is `started` or `stopped`. `_name` is the member that
    /// it is.
    fn process(&mut self, _context: EventContext<'_>, _name: MemberId, _what: &'static str) {}
    /// The attributes that a process announces, and its settings; called when it starts and when
    /// the timeline changes either.
    fn process_info(&mut self, _context: EventContext<'_>, _: AttributesId, _config: &Config) {}
    /// The run starts with a converged cluster of these slots: all know each other, alive at
    /// incarnation 1.
    fn converged(&mut self, _now: Time, _slots: &[Slot]) {}
    /// The application of a process calls for its leave.
    fn leave_called(&mut self, _context: EventContext<'_>) {}
    /// A fault of a process, or of the host it is on, begins or ends.
    fn node_fault(&mut self, _context: EventContext<'_>, _fault: NodeFault, _begins: bool) {}
    /// The length of memberlist's broadcast queue, after a call that may have changed it.
    fn queue(&mut self, _context: EventContext<'_>, _depth: u32) {}
    /// An entry of the timeline acted, or one of its conditions ended (verb `end`).
    fn script(&mut self, _now: Time, _entry: &str, _verb: &'static str, _slots: &[Slot]) {}
    /// An occurrence of an entry goes on, with its next batch or with the start after its delay;
    /// occurrences count from 0.
    fn script_continued(&mut self, _now: Time, _occurrence: (&str, u32), _slots: &[Slot]) {}
    /// The network, at the start and whenever a condition on it begins or ends.
    fn network(&mut self, _now: Time, _net: &Net) {}
    /// Between which slots datagrams pass, at the start if they do not pass everywhere, and
    /// whenever that changes. `_sides` are groups of slots that reach the same others; `_apart` are
    /// the pairs of groups (a group can be paired with itself) that cannot exchange datagrams
    /// directly in both directions.
    fn reachability(&mut self, _now: Time, _sides: &[Vec<Slot>], _apart: &[(u32, u32)]) {}
}

/// A watcher that does nothing.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoWatch;

impl Watch for NoWatch {}
