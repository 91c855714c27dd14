//! Watchers, which receive every effect of a run as it happens. They are used for traces and tests.
//!
//! The simulation holds its watcher as a trait object, so that the engine is compiled only once. A run
//! without a watcher pays one predictable branch per hook.

use std::{cell::RefCell, fmt, rc::Rc};

use wavetank_applications::{
    Config, app,
    consul::{self, ServiceId, ServiceState},
};
use wavetank_protocol::{
    Nanos, Time,
    config::RejectReason,
    member::{AddressId, AttributesId, Interner, MemberId},
    message::Packet,
    serf::{
        self, coordinate::Coordinate, event::QueueName, lamport::LTime, payloads::PayloadTable,
    },
    swim::{self, Source, StreamKind},
};

use crate::{
    Slot,
    expectation::Excuse,
    net::{DropReason, Net},
    plan::EntryIndex,
};

/// Receives the events of a run as they happen.
pub trait Watch {
    /// Returns which events the watcher needs. The simulation calls this once.
    fn detail(&self) -> Detail {
        Detail::Events
    }

    /// Handles an event.
    fn event(&mut self, context: EventContext<'_>, event: Event<'_>);
}

impl<W: Watch + ?Sized> Watch for &mut W {
    fn detail(&self) -> Detail {
        (**self).detail()
    }

    fn event(&mut self, context: EventContext<'_>, event: Event<'_>) {
        (**self).event(context, event);
    }
}

/// Lets the owner use a watcher between calls to the simulation.
impl<W: Watch> Watch for Rc<RefCell<W>> {
    fn detail(&self) -> Detail {
        self.borrow().detail()
    }

    fn event(&mut self, context: EventContext<'_>, event: Event<'_>) {
        self.borrow_mut().event(context, event);
    }
}

/// Which events a watcher receives. Each level includes the previous ones and makes the run slower.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Detail {
    /// No events.
    #[default]
    None,
    /// The events of nodes, processes and the timeline.
    Events,
    /// Also the events of programs, and the messages and alerts that applications start.
    Messages,
    /// Also packets, TCP connections, timers, reachability, and Serf's queues, clocks and coordinates.
    Packets,
}

/// An event in a run. It happens at [`EventContext::slot`] unless it concerns the whole cluster.
#[derive(Clone, Copy, Debug)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Event<'a> {
    /// A UDP packet was sent to a slot.
    Sent { to: Slot, packet: &'a Packet<'a>, transit: Transit },
    /// A UDP packet from a slot reached the process.
    Delivered { from: Slot, packet: &'a Packet<'a> },
    /// A UDP packet to a slot was lost. `why` is `None` if no process was listening.
    Lost { to: Slot, packet: &'a Packet<'a>, why: Option<DropReason> },
    /// The process's own host refused to send a UDP packet.
    Refused { to: AddressId, packet: &'a Packet<'a> },
    /// The process accepted a TCP connection. `stream` identifies the connection at this process,
    /// and `token` identifies it at the dialer.
    Accepted { stream: u32, from: AddressId, token: u32 },
    /// A step on a TCP connection to another slot.
    Stream { to: Slot, step: StreamStep },
    /// The process cannot read a message that it received.
    Unreadable { from: Source, why: RejectReason },
    /// The memberlist node emitted an event.
    Swim(&'a swim::Event),
    /// Activity in the node's Serf delegate.
    Serf(SerfStep<'a>),
    /// Activity in the node's non-Serf application. Alerts are reported at the first node.
    App(AppStep<'a>),
    /// A program, such as a server, emitted an event.
    Program(&'a Record),
    /// The node's deadline expired.
    Woke,
    /// The length of memberlist's broadcast queue changed.
    Queue(u32),
    /// A process with this member ID started or stopped.
    Process { member: MemberId, started: bool },
    /// The process's announced attributes and its settings, when it starts and whenever the timeline
    /// changes either one.
    ProcessInfo { attributes: AttributesId, config: &'a Config },
    /// The process's application called join with these addresses.
    JoinCalled(&'a [AddressId]),
    /// A DNS lookup for the process's peers failed.
    LookupFailed,
    /// Writes to the node's ring have failed since this time. The worst one finds `live` replicas,
    /// and unhealthy ones at these addresses.
    NoQuorum { since: Time, live: usize, unhealthy: &'a [AddressId] },
    /// The process's application called leave.
    LeaveCalled,
    /// A fault in the process or its host started or ended.
    NodeFault { fault: NodeFault, begins: bool },
    /// The run starts with a converged cluster of these slots, which all see each other as alive at
    /// incarnation 1.
    Converged(&'a [Slot]),
    /// The timeline event with the ID `entry` performed its action on these slots.
    Script { entry: &'a str, action: &'static str, slots: &'a [Slot] },
    /// An occurrence of a timeline event continued with its next batch or a delayed start.
    /// Occurrences are numbered from 0.
    ScriptContinued { occurrence: (&'a str, u32), slots: &'a [Slot] },
    /// One of the conditions of the timeline event with the ID `entry` ended.
    ScriptEnded { entry: &'a str },
    /// The network, at the start of the run and whenever a condition starts or ends.
    Network(&'a Net),
    /// UDP reachability, whenever it changes and at the start of the run if it is incomplete.
    /// `sides` are groups of slots with the same reachability. `apart` lists the pairs of groups that
    /// cannot exchange packets directly in both directions. A group can be paired with itself.
    Reachability { sides: &'a [Vec<Slot>], apart: &'a [(u32, u32)] },
}

/// A pool's watcher, if it has one.
#[derive(Default)]
pub(crate) struct Watcher<'p> {
    detail: Detail,
    watch: Option<Box<dyn Watch + 'p>>,
}

impl<'p> Watcher<'p> {
    pub fn new(watch: Option<Box<dyn Watch + 'p>>) -> Self {
        Self { detail: watch.as_ref().map_or(Detail::None, |watch| watch.detail()), watch }
    }

    #[inline]
    pub fn wants(&self, detail: Detail) -> bool {
        self.detail as u8 >= detail as u8
    }

    #[cold]
    pub fn emit(&mut self, context: EventContext<'_>, event: Event<'_>) {
        if let Some(watch) = &mut self.watch {
            watch.event(context, event);
        }
    }
}

impl fmt::Debug for Watcher<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.detail.fmt(f)
    }
}

/// Passes an event at a slot, or one that concerns the whole cluster, to a pool's watcher. This is a
/// macro because the event may borrow other fields of the pool.
macro_rules! emit {
    ($pool:expr, $event:expr) => {
        crate::watch::emit!($pool, crate::Slot(0), $event)
    };
    ($pool:expr, $slot:expr, $event:expr) => {
        if $pool.watcher.wants(crate::watch::Detail::Events) {
            let context = crate::watch::EventContext {
                now: $pool.kernel.now,
                slot: $slot,
                interner: &$pool.world.interner,
                payloads: &$pool.world.delegates.serf.payloads,
            };
            $pool.watcher.emit(context, $event);
        }
    };
}

pub(crate) use emit;

/// When and where an event happened.
#[derive(Clone, Copy, Debug)]
pub struct EventContext<'a> {
    /// The event's time.
    pub now: Time,
    /// The event's slot. It is slot 0 for an event that concerns the whole cluster.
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

/// What a slot does on a TCP connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamStage {
    /// It opens the connection.
    Dial,
    /// It has accepted the connection, and the dialer was still waiting.
    Accepted,
    /// It refuses the connection.
    Refused,
    /// It resets the connection.
    Reset,
    /// It learns that its connection was accepted.
    Connected,
    /// It sends data as the dialer.
    Request,
    /// It sends data to the dialer.
    Reply,
}

/// A step on a TCP connection between two slots, reported at the acting slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamStep {
    /// What the slot does.
    pub what: StreamStage,
    /// The connection's traffic category.
    pub kind: StreamKind,
    /// Payload size, in bytes.
    pub bytes: u64,
}

/// The true state of a node's Consul or Nomad agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AgentState {
    /// The agent is running.
    Up,
    /// The agent's process is paused.
    Paused,
    /// The agent is leaving or has stopped.
    Down,
}

/// An event of a Consul or Nomad agent, or a change in the true state that its metrics depend on.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Record {
    /// The agent emitted an event. If that names a server by ID or address, this is its process.
    Event(consul::Event, Option<MemberId>),
    /// A server's leader or voters have changed. The leader's flag says whether it is alive in gossip.
    /// A voter's flag says whether the server dials it at an address that it no longer has.
    RaftView { leader: Option<(MemberId, bool)>, voters: Vec<(MemberId, bool)> },
    /// The agent can now call `reachable` of its datacenter's `servers`. For a resolver, `unreachable`
    /// lists the nodes that it is partitioned from.
    Reach { reachable: usize, servers: usize, unreachable: Vec<Slot> },
    /// Whether the lock contender can call a server that can reach the leader.
    LeaderReach(bool),
    /// The leader of the node's datacenter has changed, or the servers that can reach it have. Agents
    /// may need this long to get over such a change.
    ServersChanged(Nanos),
    /// The agent has a new state.
    Agent(AgentState),
    /// The node's instance of a service has a new state.
    Service(ServiceId, ServiceState),
    /// The node's applications began to query DNS. The flag is set for a probe.
    ResolverStarted(bool),
    /// The node's applications stopped with their host.
    HostStopped,
    /// The query that was sent at this time succeeded after it had begun to hang.
    Slow(ServiceId, Time),
    /// The query that was sent at this time no longer counts, or else the run has ended.
    Unanswered(ServiceId, Time, Option<Excuse>),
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
    /// The host refuses to send UDP packets. Watchers see each refused packet ([`Event::Refused`])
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
