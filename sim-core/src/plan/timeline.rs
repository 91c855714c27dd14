//! A plan's timeline: a list of events, each with an action, target nodes and a time.

use wavetank_applications::app::alertmanager::Receiver;
use wavetank_protocol::{Nanos, rng::Probability};

pub use wavetank_protocol::serf::payloads::Answer;

use super::{Bandwidth, CorrelatedProbability, Delay, Loss, Reorder, SlotSet};
use crate::Slot;

/// Index of an [`Entry`] in [`super::Plan::timeline`].
pub type EntryIndex = u16;

/// CPU time that a node needs per message, which [`Action::Slow`] scales up.
pub const CPU_TIME_PER_MESSAGE: Nanos = wavetank_protocol::time::MICROSECOND;

/// Selects nodes: either all candidates or a random subset based on the run's seed.
#[derive(Clone, Debug, PartialEq)]
pub struct Selector {
    /// The nodes to select from.
    pub candidates: Candidates,
    /// How many candidates to pick, or `None` to select all of them.
    pub pick: Option<Pick>,
    /// Whether each repetition of the event picks again from the running nodes (or, for `join`,
    /// from the stopped nodes).
    pub repick: bool,
}

impl Selector {
    /// Selects all nodes in a set.
    pub fn all(set: SlotSet) -> Self {
        Self { candidates: Candidates::Set(set), pick: None, repick: false }
    }
}

/// The nodes that a selector chooses from.
#[derive(Clone, Debug, PartialEq)]
pub enum Candidates {
    /// A fixed set of slots.
    Set(SlotSet),
    /// The nodes that another timeline event picked (`{picked: NAME}`, where the other event has
    /// `as: NAME`).
    Picked(EntryIndex),
    /// The running nodes in a set that have this role when the event occurs.
    Role(Role, SlotSet),
}

/// A role that nodes take during a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// A datacenter's leader with the highest term.
    Leader,
    /// Every other server.
    Followers,
    /// A node that acts as the holder of the lock with this index, or of any lock.
    Holder(Option<u16>),
}

/// The condition on a restarted server for which a rolling restart waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// The server knows a leader.
    Leader,
    /// It knows a leader, and a client's write has succeeded since it started.
    Write,
    /// It knows a leader and is a voter.
    Voter,
    /// It is a voter, and autopilot finds all servers healthy.
    Healthy,
}

/// A fault that affects a process's program but not its gossip member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProgramFault {
    /// Each disk write takes this long, or lasts until the fault ends.
    Disk(Option<Nanos>),
    /// A firewall drops the calls to the nodes, from them, or both.
    Port(Direction),
}

/// How many candidates to pick.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Pick {
    /// This many nodes, or all of them if there are fewer.
    Count(u32),
    /// This fraction of the candidates, in parts per million, rounded up.
    PartsPerMillion(u32),
}

/// A timeline event.
#[derive(Clone, Debug, PartialEq)]
pub struct Entry {
    /// The `id` from the scenario file. Defaults to `ACTION-N`, where N numbers the file's events
    /// with that action from 1.
    pub id: String,
    /// The line number in the scenario file, or 0 if the event does not come from a file.
    pub line: u32,
    /// When the event first occurs.
    pub when: When,
    /// How the event repeats, if at all.
    pub repeat: Option<Repeat>,
    /// How long the event's fault, alerts or container last. `None` means until the end of the run.
    pub duration: Option<Nanos>,
    /// The action to perform.
    pub action: Action,
}

/// When a timeline event first occurs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum When {
    /// At this time.
    At(Nanos),
    /// At a uniformly random time between two bounds.
    Between(Nanos, Nanos),
    /// After another event, plus a delay.
    After {
        /// The event to wait for. It may appear later in the file.
        entry: EntryIndex,
        /// Whether the delay starts only once the other event's change has reached all live,
        /// reachable nodes.
        known: bool,
        /// The minimum and maximum delay. The actual delay is drawn uniformly between them.
        delay: (Nanos, Nanos),
    },
}

/// How a timeline event repeats.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Repeat {
    /// The interval between two occurrences.
    pub every: RepeatInterval,
    /// When the event stops repeating.
    pub limit: RepeatLimit,
}

/// The interval between occurrences of a repeating event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RepeatInterval {
    /// A constant interval.
    Fixed(Nanos),
    /// An exponentially distributed interval with this mean (a Poisson process).
    Poisson(Nanos),
}

/// When a timeline event stops repeating.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RepeatLimit {
    /// After this many occurrences, including the first.
    Times(u32),
    /// After this time.
    Until(Nanos),
    /// At the end of the run.
    End,
}

/// Whether a crash takes down only the process or also its host.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CrashKind {
    /// Only the process crashes. Its host refuses TCP connections.
    #[default]
    Process,
    /// The host crashes too and stops responding.
    Host,
}

/// The state that a restarted process keeps or replaces.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RestartOptions {
    /// Whether the process gets a new name.
    pub new_name: bool,
    /// Whether the process registers a new instance in the dskit ring. Requires `new_name`.
    pub new_instance: bool,
    /// Whether the process gets a new address.
    pub new_address: bool,
    /// Whether the process keeps its incarnation instead of starting from 1.
    pub keep_incarnation: bool,
    /// Whether a Serf process starts from its snapshot file.
    pub from_snapshot: bool,
    /// Whether a server gets a new node ID.
    pub new_id: bool,
    /// Whether a server loses its Raft state.
    pub wipe_data: bool,
    /// Whether a server gets a `peers.json` that lists the servers that restart with it.
    pub recover: bool,
}

/// The direction in which traffic is blocked, relative to the first group or the selected nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Direction {
    /// Both directions.
    #[default]
    Both,
    /// Inbound traffic only.
    To,
    /// Outbound traffic only.
    From,
}

/// The path between two sets of nodes that a fault applies to.
#[derive(Clone, Debug, PartialEq)]
pub struct PathSelector {
    /// The source end of the path.
    pub from: Selector,
    /// The destination end of the path.
    pub to: Selector,
    /// Whether the fault applies in both directions, not just from `from` to `to`.
    pub both: bool,
}

/// A fault on a network path. It applies in addition to the link's own impairments and any other
/// faults.
#[derive(Clone, Debug, PartialEq)]
pub enum PathFault {
    /// Adds delay.
    Delay(Delay),
    /// Drops datagrams, independently of the link's own loss.
    Loss(Loss),
    /// Duplicates datagrams.
    Duplicate(CorrelatedProbability),
    /// Reorders datagrams.
    Reorder(Reorder),
    /// Corrupts datagrams.
    Corrupt(CorrelatedProbability),
    /// Limits the combined rate of all node pairs, in each direction.
    Bandwidth(Bandwidth),
}

/// A Serf query sent by a timeline event.
#[derive(Clone, Debug, PartialEq)]
pub struct Query {
    /// The query name.
    pub name: String,
    /// The payload. `None` is encoded as nil.
    pub payload: Option<Vec<u8>>,
    /// Restricts the query to nodes with these names. `None` means all nodes.
    pub nodes: Option<Vec<String>>,
    /// Restricts the query to nodes that match every (tag, expression) pair.
    pub tags: Vec<(String, String)>,
    /// Whether nodes acknowledge the query.
    pub ack: bool,
    /// Number of other nodes that relay each ack and response.
    pub relay_factor: u8,
    /// How long the originator accepts responses. 0 means Serf's default.
    pub timeout: Nanos,
    /// The response that nodes send, or `None` for no response.
    pub answer: Option<Answer>,
}

/// An operation on all nodes' keyrings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum KeyOperation {
    /// Installs a key, makes it the primary key, and removes the old primary key. Each step starts
    /// after the previous one succeeds.
    #[default]
    Rotate,
    /// Installs a key.
    Install,
    /// Makes a key the primary key.
    Use,
    /// Removes a key.
    Remove,
    /// Lists the keys.
    List,
}

/// A command to Serf agents.
#[derive(Clone, Debug, PartialEq)]
pub enum SerfAction {
    /// Sends a user event.
    UserEvent {
        /// The event name.
        name: String,
        /// The payload. `None` is encoded as nil.
        payload: Option<Vec<u8>>,
        /// Whether each event gets a unique payload of the same length.
        unique_payload: bool,
        /// Whether handlers may coalesce the event.
        coalesce: bool,
    },
    /// Sends a query.
    Query(Query),
    /// Changes the agents' tags, like `serf tags`.
    SetTags {
        /// Tags to set.
        set: Vec<(String, String)>,
        /// Tags to delete. Deletions are applied first.
        delete: Vec<String>,
    },
    /// Has another node force the selected nodes to leave, whether or not they are running.
    ForceLeave {
        /// Candidates to issue the command; the first running one is used. `None` means the first
        /// other running node.
        by: Option<Selector>,
        /// Whether to remove the nodes from all member lists entirely.
        prune: bool,
    },
    /// Changes all nodes' keyrings.
    RotateKey {
        /// The key, as an index into the scenario's keys (0 to 63).
        key: u8,
        /// The operation to perform.
        operation: KeyOperation,
        /// Number of other nodes that relay each response.
        relay_factor: u8,
    },
}

/// The transport that an [`Action::Block`] stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    /// UDP packets.
    Udp,
    /// TCP connections.
    Tcp,
}

/// Alert groups that Prometheus servers send to the Alertmanagers. They fire for the duration of
/// their timeline event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Alerts {
    /// Number of groups; at least 1.
    pub groups: u32,
    /// Number of alerts in each group.
    pub size: u32,
    /// Size of a one-alert group's notification log entry, in bytes.
    pub entry_bytes: u32,
    /// The period over which the groups start firing, one after another.
    pub over: Nanos,
    /// Number of Prometheus servers.
    pub servers: u32,
    /// Whether each Alertmanager receives alerts from only one server. Otherwise, every server
    /// sends to every Alertmanager.
    pub paired: bool,
    /// The rule evaluation interval. 0 means alerts are sent immediately.
    pub evaluation_interval: Nanos,
    /// Whether the latest silence mutes the alerts.
    pub silenced: bool,
}

/// An action performed by, or affecting, an application on top of memberlist.
#[derive(Clone, Debug, PartialEq)]
pub enum AppAction {
    /// Nodes broadcast a message.
    Broadcast {
        /// The message size, in bytes.
        bytes: u32,
        /// Whether the message is a new version that invalidates the node's previous message of
        /// this kind.
        replaces: bool,
    },
    /// Nodes send a message directly to other nodes.
    Send {
        /// The recipients.
        to: Selector,
        /// The message size, in bytes.
        bytes: u32,
        /// Whether to send over TCP instead of UDP.
        by_stream: bool,
    },
    /// Creates a silence on the selected Alertmanagers.
    Silence {
        /// The size of the silence's message, in bytes.
        bytes: u32,
    },
    /// Alerts fire.
    Alert(Alerts),
    /// Instances change their own entry in the ring.
    RingChange,
    /// Another node removes the selected instances from the ring.
    Forget,
    /// The notification receiver slows down or fails.
    Receiver(Receiver),
    /// Changes the selected nodes' containers or membership in a Docker network.
    Network {
        /// Name of the network.
        name: String,
        /// The change to make.
        change: NetworkChange,
    },
}

/// A change to a node in a Docker network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NetworkChange {
    /// A container starts, then stops after the timeline event's duration.
    Start,
    /// The oldest container shuts down cleanly.
    Stop,
    /// The oldest container is killed.
    Kill,
    /// The node joins the network.
    Join,
    /// The node leaves the network.
    Leave,
}

impl AppAction {
    /// Returns the action's name as written in a timeline.
    pub const fn action_name(&self) -> &'static str {
        match self {
            Self::Broadcast { .. } => "broadcast",
            Self::Send { .. } => "send",
            Self::Silence { .. } => "silence",
            Self::Alert(_) => "alert",
            Self::Receiver(_) => "receiver",
            Self::RingChange => "ring-change",
            Self::Forget => "forget",
            Self::Network { change, .. } => match change {
                NetworkChange::Start => "start-container",
                NetworkChange::Stop | NetworkChange::Kill => "stop-container",
                NetworkChange::Join => "join-network",
                NetworkChange::Leave => "leave-network",
            },
        }
    }
}

impl Action {
    /// Returns the targets, options and seed nodes of a `restart` or `rolling-restart`, or `None`
    /// for any other action.
    pub const fn restart(&self) -> Option<(&Selector, &RestartOptions, &SlotSet)> {
        match self {
            Self::Restart { who, options, via, .. }
            | Self::RollingRestart { who, options, via, .. } => Some((who, options, via)),
            _ => None,
        }
    }

    /// Returns whether the action can start a new process on a node that has run before.
    pub const fn starts_processes(&self) -> bool {
        self.restart().is_some()
            || matches!(
                self,
                Self::Join { .. }
                    | Self::Scale { .. }
                    | Self::SetConfig { .. }
                    | Self::RollingReplace { .. }
            )
    }

    /// Returns whether the action is a fault that lasts for its event's duration, or until the end
    /// of the run if there is no duration.
    pub const fn is_condition(&self) -> bool {
        matches!(
            self,
            Self::Pause { .. }
                | Self::Starve { .. }
                | Self::Slow { .. }
                | Self::Clock { .. }
                | Self::Fault { .. }
                | Self::Partition { .. }
                | Self::Block { .. }
                | Self::BadAddress { .. }
                | Self::Program { .. }
                | Self::DiscoveryOutage { .. }
                | Self::App { what: AppAction::Receiver(_), .. }
        )
    }

    /// Returns whether the action can change cluster membership or any node's view. Serf user
    /// events, queries, application actions and wall-clock steps cannot.
    pub const fn changes_cluster(&self) -> bool {
        let passes_on = matches!(
            self,
            Self::App { .. }
                | Self::Control { .. }
                | Self::AwaitJoin { .. }
                | Self::Program { .. }
                | Self::DiscoveryOutage { .. }
                | Self::Clock { drift: None, .. }
                | Self::Serf { what: SerfAction::UserEvent { .. } | SerfAction::Query(_), .. }
        );
        !passes_on
    }
}

/// The action that a timeline event performs.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Processes die without leaving.
    Crash {
        /// The nodes to crash.
        who: Selector,
        /// Whether the host crashes along with the process.
        kind: CrashKind,
    },
    /// Processes restart. Running processes are killed first.
    Restart {
        /// The nodes to restart.
        who: Selector,
        /// The time between the kill and the start.
        delay: Nanos,
        /// The state that the new processes keep or replace.
        options: RestartOptions,
        /// The seed nodes to join. If empty, the first other running nodes are used.
        via: SlotSet,
    },
    /// Processes restart one after another.
    RollingRestart {
        /// The nodes to restart, in slot order.
        who: Selector,
        /// Number of nodes per batch.
        parallel: u32,
        /// The interval between two batches.
        every: Nanos,
        /// How long each process is down.
        down: Nanos,
        /// Whether nodes leave gracefully before they stop.
        leave: bool,
        /// What each batch must reach before the next one stops.
        wait: Option<Wait>,
        /// The role that restarts last, or `None` for slot order.
        last: Option<Role>,
        /// The state that the new processes keep or replace.
        options: RestartOptions,
        /// The seed nodes to join. If empty, the first other running nodes are used.
        via: SlotSet,
    },
    /// Stopped nodes replace running ones, one batch after another.
    RollingReplace {
        /// The nodes to stop, in slot order.
        who: Selector,
        /// The nodes to start, in slot order.
        with: SlotSet,
        /// Whether a batch starts before the nodes that it replaces stop.
        adds_first: bool,
        /// Number of nodes per batch.
        parallel: u32,
        /// The pause after a batch has started and has reached `wait`.
        every: Nanos,
        /// Whether nodes leave gracefully. Otherwise, their hosts shut down.
        leave: bool,
        /// What each new node must reach before the rollout continues.
        wait: Option<Wait>,
        /// The role that stops last, or `None` for slot order.
        last: Option<Role>,
    },
    /// The DNS lookups by which nodes find their peers fail.
    DiscoveryOutage {
        /// The nodes whose lookups fail.
        who: Selector,
    },
    /// Stopped nodes start and join. Running nodes rejoin.
    Join {
        /// The joining nodes.
        who: Selector,
        /// The seed nodes, tried in slot order. If empty, the first other running nodes are used.
        via: SlotSet,
        /// Reuses the name of the node on this slot. If that node is running, two nodes share the
        /// name.
        name_of: Option<Slot>,
        /// Reuses the address of the node on this slot, which must not be running.
        address_of: Option<Slot>,
        /// Reuses the node ID of the node on this slot, as a cloned disk would.
        node_id_of: Option<Slot>,
    },
    /// Nodes leave and then stop.
    Leave {
        /// The leaving nodes.
        who: Selector,
        /// How long to wait for the leave message to be broadcast. 0 means no limit.
        timeout: Nanos,
        /// How long the process keeps running after the leave call returns.
        stop_after: Nanos,
    },
    /// Scales a group to its first `to` nodes. Stopped nodes in that range join, and running nodes
    /// outside it leave.
    Scale {
        /// Index of the group.
        group: u16,
        /// The target number of running nodes.
        to: u32,
    },
    /// Nodes change their metadata.
    Update {
        /// The nodes to update.
        who: Selector,
        /// Size of the new metadata, in bytes. At most 512. `None` keeps each node's current size,
        /// or uses 64 bytes for a node without metadata.
        meta_bytes: Option<u16>,
    },
    /// Serf agents run a command.
    Serf {
        /// The target agents.
        who: Selector,
        /// The command.
        what: SerfAction,
    },
    /// An action performed by, or affecting, an application on top of memberlist.
    App {
        /// The target nodes.
        who: Selector,
        /// The application action.
        what: AppAction,
    },
    /// Nodes change their settings.
    SetConfig {
        /// The nodes to reconfigure.
        who: Selector,
        /// Maps each index in [`super::Cluster::configs`] to the index of its replacement.
        new_configs: Vec<u16>,
        /// Whether running processes apply the new settings in place. Otherwise, they restart.
        live: bool,
    },
    /// Processes are paused, as if by SIGSTOP.
    Pause {
        /// The nodes to pause.
        who: Selector,
    },
    /// Processes are starved of CPU, which pauses them at irregular times.
    Starve {
        /// The nodes to starve.
        who: Selector,
        /// The fraction of the time that they are paused, between 0 and 1 exclusive.
        severity: Probability,
    },
    /// Nodes are slow to handle messages.
    Slow {
        /// The nodes to slow down.
        who: Selector,
        /// Service time per message.
        service: Nanos,
        /// The available fraction of a CPU, in parts per million, or 0 if not set.
        /// [`CPU_TIME_PER_MESSAGE`] is divided by this fraction.
        cpu: u32,
    },
    /// Clocks jump or drift.
    Clock {
        /// The affected nodes.
        who: Selector,
        /// The wall-clock step, in nanoseconds. Negative values step backward. Only the dskit ring
        /// is affected, because memberlist measures durations on the monotonic clock.
        offset: i64,
        /// The drift rate, in parts per billion. Positive values run fast and negative values run
        /// slow. `None` leaves the rate unchanged.
        drift: Option<i64>,
    },
    /// A network path develops a fault.
    Fault {
        /// The affected path.
        path: PathSelector,
        /// The fault.
        fault: PathFault,
    },
    /// The network is partitioned into groups that cannot reach each other.
    Partition {
        /// The groups. Nodes outside all groups are unaffected.
        groups: Vec<Selector>,
        /// Whether all other nodes form one more group.
        rest: bool,
        /// The blocked direction, relative to the first group.
        direction: Direction,
        /// Whether TCP traffic still gets through.
        streams_open: bool,
    },
    /// A firewall blocks a transport on the selected nodes.
    Block {
        /// The blocked nodes.
        who: Selector,
        /// The blocked transport, or `None` for both.
        transport: Option<Transport>,
        /// The blocked direction, relative to the nodes.
        direction: Direction,
        /// Whether the nodes' own hosts reject outgoing UDP packets with an error, instead of the
        /// network silently dropping them.
        refused: bool,
        /// Whether only the gossip port is blocked, so that programs can still call each other.
        gossip_only: bool,
    },
    /// Nodes advertise an address that other nodes cannot reach.
    BadAddress {
        /// The affected nodes.
        who: Selector,
    },
    /// The programs on the selected nodes develop a fault.
    Program {
        /// The affected nodes.
        who: Selector,
        /// The fault.
        fault: ProgramFault,
    },
    /// Nothing happens. The event is delayed until real agents have joined.
    AwaitJoin {
        /// The agents.
        who: SlotSet,
    },
    /// The services or applications on the selected nodes change.
    Control {
        /// The affected nodes.
        who: Selector,
        /// The change.
        change: super::Change,
    },
}
