//! The timeline of a plan: its entries, each with an action, the nodes concerned, and a time.

use wavetank_protocol::{Nanos, app::alertmanager::Receiver};

pub use wavetank_protocol::serf::payloads::Answer;

use super::{Bandwidth, CorrelatedProbability, Delay, Loss, Reorder, SlotSet};
use crate::Slot;

/// Index of an [`Entry`] in [`super::Plan::timeline`].
pub type EntryIndex = u16;

/// Processor time that a node needs for a message, which [`Action::Slow`] stretches.
pub const CPU_TIME_PER_MESSAGE: Nanos = wavetank_protocol::time::MICROSECOND;

/// Selects nodes: all candidates, or some of them drawn with the run's seed.
#[derive(Clone, Debug, PartialEq)]
pub struct Selector {
    /// The nodes to select from.
    pub candidates: Candidates,
    /// How many of them are drawn; absent: all are selected.
    pub pick: Option<Pick>,
    /// Whether each repetition of the entry draws anew, among the running nodes (for a `join` among
    /// the others).
    pub repick: bool,
}

impl Selector {
    /// Selects all nodes of a set.
    pub fn all(set: SlotSet) -> Self {
        Self { candidates: Candidates::Set(set), pick: None, repick: false }
    }
}

/// The candidates of a selector.
#[derive(Clone, Debug, PartialEq)]
pub enum Candidates {
    /// These slots.
    Set(SlotSet),
    /// The nodes that the selector of this other entry drew (`{picked: NAME}`, where the other
    /// entry says `as: NAME`).
    Picked(EntryIndex),
}

/// How many of the candidates are drawn.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Pick {
    /// This number, or all if there are fewer.
    Count(u32),
    /// This share of them in parts per million, rounded up.
    PartsPerMillion(u32),
}

/// One entry of the timeline.
#[derive(Clone, Debug, PartialEq)]
pub struct Entry {
    /// The file's `id`, or `VERB-N` with N counting the file's entries of that verb from 1.
    pub id: String,
    /// The line of the scenario file; 0 for an entry that no file has.
    pub line: u32,
    /// When it happens first.
    pub when: When,
    /// How it repeats.
    pub repeat: Option<Repeat>,
    /// How long its fault, alerts or container last; absent: to the end of the run.
    pub duration: Option<Nanos>,
    /// What it does.
    pub action: Action,
}

/// When an entry happens first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum When {
    /// At this time.
    At(Nanos),
    /// Uniformly between two times.
    Between(Nanos, Nanos),
    /// After another entry and a delay.
    After {
        /// The other entry; it may stand later in the file.
        entry: EntryIndex,
        /// Whether the delay begins only when all live, reachable members know the other entry's
        /// change.
        known: bool,
        /// Least and greatest delay; it is drawn uniformly between them.
        delay: (Nanos, Nanos),
    },
}

/// How an entry repeats.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Repeat {
    /// The interval between two occurrences.
    pub every: RepeatInterval,
    /// When it ends.
    pub limit: RepeatLimit,
}

/// The interval between two occurrences of a repeated entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RepeatInterval {
    /// Always the same.
    Fixed(Nanos),
    /// Exponential with this mean: a Poisson process.
    Poisson(Nanos),
}

/// When a repetition ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RepeatLimit {
    /// After this number of occurrences, the first included.
    Times(u32),
    /// No occurrence after this time.
    Until(Nanos),
    /// At the end of the run.
    End,
}

/// Whether only the process crashes or its host too.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CrashKind {
    /// Only the process: its host refuses connections.
    #[default]
    Process,
    /// The host too: nothing answers.
    Host,
}

/// What a restarted process keeps, and what it gets anew.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RestartOptions {
    /// It has a new name.
    pub new_name: bool,
    /// It has a new address.
    pub new_address: bool,
    /// It continues with its old incarnation rather than 1.
    pub keep_incarnation: bool,
    /// With Serf: it starts from its snapshot file.
    pub from_snapshot: bool,
}

/// The direction in which traffic is cut, as seen from the first group or from the selected nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Direction {
    /// Both ways.
    #[default]
    Both,
    /// Only what is sent to them.
    To,
    /// Only what they send.
    From,
}

/// The path between two sets of nodes, to which a fault applies.
#[derive(Clone, Debug, PartialEq)]
pub struct PathSelector {
    /// One end.
    pub from: Selector,
    /// The other end.
    pub to: Selector,
    /// Whether it applies in both directions, not only from `from` to `to`.
    pub both: bool,
}

/// A fault that datagrams meet on a path, beside the link's own impairments and other faults.
#[derive(Clone, Debug, PartialEq)]
pub enum PathFault {
    /// Adds delay.
    Delay(Delay),
    /// Loses datagrams, independently of the link's own loss.
    Loss(Loss),
    /// Duplicates datagrams.
    Duplicate(CorrelatedProbability),
    /// Reorders datagrams.
    Reorder(Reorder),
    /// Corrupts datagrams.
    Corrupt(CorrelatedProbability),
    /// Limits the rate of all pairs of nodes together, in each direction.
    Bandwidth(Bandwidth),
}

/// The query that an entry sends.
#[derive(Clone, Debug, PartialEq)]
pub struct Query {
    /// Name.
    pub name: String,
    /// Payload; absent is nil on the wire.
    pub payload: Option<Vec<u8>>,
    /// Only members of these names; all when absent.
    pub nodes: Option<Vec<String>>,
    /// Only members whose tag matches the expression, for each of these.
    pub tags: Vec<(String, String)>,
    /// Members acknowledge it.
    pub ack: bool,
    /// How many other members relay each ack and response.
    pub relay_factor: u8,
    /// How long the asker accepts responses; 0: Serf's default.
    pub timeout: Nanos,
    /// What members respond; absent: nothing.
    pub answer: Option<Answer>,
}

/// What is done to the keyrings of all members.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum KeyOperation {
    /// Installs a key, makes it the primary one, and removes the former primary key; each step
    /// begins when the one before has succeeded.
    #[default]
    Rotate,
    /// Installs a key.
    Install,
    /// Makes a key the primary one.
    Use,
    /// Removes a key.
    Remove,
    /// Lists the keys.
    List,
}

/// A command to Serf agents.
#[derive(Clone, Debug, PartialEq)]
pub enum SerfAction {
    /// They send a user event.
    UserEvent {
        /// Name.
        name: String,
        /// Payload; absent is nil on the wire.
        payload: Option<Vec<u8>>,
        /// Each event has a payload of its own, of the same length.
        unique_payload: bool,
        /// Handlers may coalesce it.
        coalesce: bool,
    },
    /// They ask a query.
    Query(Query),
    /// They change their tags, as `serf tags` does.
    SetTags {
        /// Tags set.
        set: Vec<(String, String)>,
        /// Tags deleted first.
        delete: Vec<String>,
    },
    /// Another member forces them to leave, whether they run or not.
    ForceLeave {
        /// The first of these that runs is told to do so; absent: the first other member that runs.
        by: Option<Selector>,
        /// All members forget them altogether.
        prune: bool,
    },
    /// They change the keyrings of all members.
    RotateKey {
        /// The key, as an index into the scenario's keys (0 to 63).
        key: u8,
        /// What is done.
        operation: KeyOperation,
        /// How many other members relay each response.
        relay_factor: u8,
    },
}

/// The transport that an [`Action::Block`] stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    /// Datagrams.
    Udp,
    /// Streams.
    Tcp,
}

/// Groups of alerts that Prometheus servers send to the Alertmanagers. They fire for the duration
/// of their entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Alerts {
    /// Number of groups; at least 1.
    pub groups: u32,
    /// Number of alerts in each group.
    pub size: u32,
    /// Length in bytes of a group's entry in the notification log, with one alert.
    pub entry_bytes: u32,
    /// The time over which the groups begin to fire, one after another.
    pub over: Nanos,
    /// Number of Prometheus servers.
    pub servers: u32,
    /// Each Alertmanager hears from one server only; else every server sends the alerts to all.
    pub paired: bool,
    /// The interval at which a server evaluates its rules; 0: it sends alerts at once.
    pub evaluation_interval: Nanos,
    /// Whether the latest silence mutes them.
    pub silenced: bool,
}

/// An action of an application above memberlist, or one that concerns it.
#[derive(Clone, Debug, PartialEq)]
pub enum AppAction {
    /// Nodes broadcast a message.
    Broadcast {
        /// Its length.
        bytes: u32,
        /// It is a new version of the last such message of its node, and invalidates that.
        replaces: bool,
    },
    /// Nodes send a message directly to others.
    Send {
        /// To whom.
        to: Selector,
        /// Its length.
        bytes: u32,
        /// On a stream rather than in a datagram.
        by_stream: bool,
    },
    /// A silence is set at Alertmanagers.
    Silence {
        /// Length of its message.
        bytes: u32,
    },
    /// Alerts fire.
    Alert(Alerts),
    /// Instances change their own entry in the ring.
    RingChange,
    /// Another member removes instances from the ring.
    Forget,
    /// The receiver of notifications becomes slow, or fails.
    Receiver(Receiver),
    /// Something happens on nodes of a Docker network.
    Network {
        /// Name of the network.
        name: String,
        /// What happens.
        change: NetworkChange,
    },
}

/// What happens on a node of a Docker network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NetworkChange {
    /// A container starts, and stops after the entry's duration.
    Start,
    /// The oldest container shuts down cleanly.
    Stop,
    /// The oldest container dies.
    Kill,
    /// The node joins the network.
    Join,
    /// The node leaves the network.
    Leave,
}

impl AppAction {
    /// The verb that it is written with in a timeline.
    pub const fn verb(&self) -> &'static str {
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
    /// Whose processes the entry starts again, how, and through whom they join; absent for all but
    /// `restart` and `rolling-restart`.
    pub const fn restart(&self) -> Option<(&Selector, &RestartOptions, &SlotSet)> {
        match self {
            Self::Restart { who, options, via, .. }
            | Self::RollingRestart { who, options, via, .. } => Some((who, options, via)),
            Self::Crash { .. }
            | Self::Join { .. }
            | Self::Leave { .. }
            | Self::Scale { .. }
            | Self::Update { .. }
            | Self::Serf { .. }
            | Self::App { .. }
            | Self::SetConfig { .. }
            | Self::Pause { .. }
            | Self::Slow { .. }
            | Self::Clock { .. }
            | Self::Fault { .. }
            | Self::Partition { .. }
            | Self::Block { .. } => None,
        }
    }

    /// Whether the entry can start a process on a node that had one before.
    pub const fn starts_processes(&self) -> bool {
        self.restart().is_some()
            || matches!(self, Self::Join { .. } | Self::Scale { .. } | Self::SetConfig { .. })
    }

    /// Whether it is a fault that lasts until its entry's duration is over, else to the end of the
    /// run.
    pub const fn is_condition(&self) -> bool {
        matches!(
            self,
            Self::Pause { .. }
                | Self::Slow { .. }
                | Self::Clock { .. }
                | Self::Fault { .. }
                | Self::Partition { .. }
                | Self::Block { .. }
                | Self::App { what: AppAction::Receiver(_), .. }
        )
    }

    /// Whether it can change who is a member, or what members hold of each other. What Serf and
    /// applications only pass on does not.
    pub const fn changes_cluster(&self) -> bool {
        let passes_on = matches!(
            self,
            Self::App { .. }
                | Self::Serf { what: SerfAction::UserEvent { .. } | SerfAction::Query(_), .. }
        );
        !passes_on
    }
}

/// What an entry does.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Processes die without a leave.
    Crash {
        /// Who.
        who: Selector,
        /// What crashes.
        kind: CrashKind,
    },
    /// Processes start again; those that run are killed first.
    Restart {
        /// Who.
        who: Selector,
        /// The time between the kill and the start.
        delay: Nanos,
        /// What they keep, and what they get anew.
        options: RestartOptions,
        /// The nodes that they join; if empty, the first others that run.
        via: SlotSet,
    },
    /// Processes restart one after another.
    RollingRestart {
        /// Who; they restart in slot order.
        who: Selector,
        /// How many at a time.
        parallel: u32,
        /// The interval between two batches.
        every: Nanos,
        /// How long each process is down.
        down: Nanos,
        /// Whether they leave before they stop.
        leave: bool,
        /// What they keep, and what they get anew.
        options: RestartOptions,
        /// The nodes that they join; if empty, the first others that run.
        via: SlotSet,
    },
    /// Stopped nodes start and join; running ones join again.
    Join {
        /// Who.
        who: Selector,
        /// The nodes that they join, tried in slot order; if empty, the first others that run.
        via: SlotSet,
        /// They take the name of the node on this slot. If that runs, two nodes have one name.
        name_of: Option<Slot>,
        /// They take the address of the node on this slot, which does not run.
        address_of: Option<Slot>,
    },
    /// Nodes leave and then stop.
    Leave {
        /// Who.
        who: Selector,
        /// How long they wait until their leave message has been sent out; 0: without limit.
        timeout: Nanos,
        /// How long the process runs on after the leave has returned.
        stop_after: Nanos,
    },
    /// Scales a group to its first `to` nodes: those that do not run join, the others leave.
    Scale {
        /// Index of the group.
        group: u16,
        /// How many nodes run afterwards.
        to: u32,
    },
    /// Nodes change their metadata.
    Update {
        /// Who.
        who: Selector,
        /// Length of the new metadata; at most 512.
        meta_bytes: u16,
    },
    /// Serf agents get a command.
    Serf {
        /// Which.
        who: Selector,
        /// The command.
        what: SerfAction,
    },
    /// An application above memberlist acts, or something concerns it.
    App {
        /// Whose application.
        who: Selector,
        /// What happens.
        what: AppAction,
    },
    /// The settings of nodes change.
    SetConfig {
        /// Who.
        who: Selector,
        /// For each index into [`super::Cluster::configs`] the index of the settings that replace
        /// it.
        new_configs: Vec<u16>,
        /// Whether the processes take the new settings while they run. If not, they restart.
        live: bool,
    },
    /// Processes are frozen, as by SIGSTOP.
    Pause {
        /// Who.
        who: Selector,
    },
    /// Nodes are slow to handle messages.
    Slow {
        /// Who.
        who: Selector,
        /// Service time per message.
        service: Nanos,
        /// Share of a processor that is left to them, in parts per million, by which
        /// [`CPU_TIME_PER_MESSAGE`] is divided; 0: not set.
        cpu: u32,
    },
    /// Clocks go wrong.
    Clock {
        /// Who.
        who: Selector,
        /// How far their wall clocks jump, in nanoseconds; below 0 backwards. Only dskit's ring
        /// notices: memberlist measures its time spans on the monotonic clock.
        offset: i64,
        /// By how much they run too fast, in parts per billion; below 0 too slowly. Absent: as
        /// before.
        drift: Option<i64>,
    },
    /// A path becomes faulty.
    Fault {
        /// Which.
        path: PathSelector,
        /// The fault.
        fault: PathFault,
    },
    /// Groups cannot reach each other.
    Partition {
        /// The groups; nodes in none of them are not affected.
        groups: Vec<Selector>,
        /// Whether all other nodes form one more group.
        rest: bool,
        /// Which direction is cut, as seen from the first group.
        direction: Direction,
        /// Whether streams still pass.
        streams_open: bool,
    },
    /// A transport is blocked at nodes.
    Block {
        /// Who.
        who: Selector,
        /// Which transport; absent: both.
        transport: Option<Transport>,
        /// Which direction, as seen from the nodes.
        direction: Direction,
        /// Whether the nodes' own hosts refuse to send datagrams, so that the processes get an
        /// error, rather than the network dropping them.
        refused: bool,
    },
}
