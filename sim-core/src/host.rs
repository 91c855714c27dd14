//! What the kernel knows of each slot: the process on it, its counters, its faults.

use std::collections::VecDeque;

use wavetank_protocol::{
    NEVER, Time,
    belief::{AddressId, MemberId},
    swim::IdleProbe,
};

use crate::arena::Block;

/// What is on a slot, and so how it answers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Presence {
    /// No process was started yet; the slot is silent.
    #[default]
    Absent,
    /// A running process.
    Running,
    /// The process is gone and its host is up: it refuses streams.
    Stopped,
    /// The host is down: it is silent.
    Silent,
}

/// The number of a machine (`cluster::machines`) within its process.
pub type Port = u8;

/// The port of the gossip member.
pub const GOSSIP_PORT: Port = 0;

/// Kinds of traffic, in the order of reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Traffic {
    /// Pings, acks, indirect pings, nacks.
    Probe = 0,
    /// Gossip and user messages, by stream too.
    Gossip = 1,
    /// Streams of push/pulls.
    PushPull = 2,
    /// Stream pings and their acks.
    StreamPing = 3,
}

/// The part of a slot that nearly every event reads, in one cache line: some counters, and the
/// probe loop of an idle node while the simulation runs it (`cluster::idle`).
#[derive(Clone, Copy, Debug, Default)]
#[repr(C, align(64))]
pub struct HotState {
    /// The node is idle and the simulation runs its probe loop: the fields here are current, those
    /// of the node are not.
    pub idle: bool,
    /// The process runs and no [`SlowPathReason`] holds.
    pub fast_path: bool,
    /// A direct ack is awaited.
    pub awaiting_ack: bool,
    /// The next wake is in the FIFO of probe time-outs. Not kept up to date while the node is idle.
    pub in_timeout_fifo: bool,
    /// Index of the settings of the process in the simulation's list of settings.
    pub config: u16,
    /// Length of the name of the process, in bytes.
    pub name_len: u16,
    /// State of the probe loop.
    pub probe: IdleProbe,
    /// The key of the permutation that orders the member list; 0 where the list is written out and
    /// the node has to be asked.
    pub order_key: u64,
    /// Length of the member list.
    pub members: u32,
    /// The member that was pinged or that will be pinged next; [`NO_MEMBER`]: the node has to
    /// choose.
    pub probe_target: MemberId,
    /// The member that the process is.
    pub member: MemberId,
    /// Datagrams sent; also the sequence number for their random draws.
    pub datagrams_sent: u32,
    /// Effects of this slot in the digest.
    pub effects: u32,
    /// Bytes sent by probes that are not yet added to the 64-bit sum in [`Host`].
    pub unflushed_probe_bytes: u32,
}

/// No member.
pub const NO_MEMBER: MemberId = MemberId(u32::MAX);

/// Why a process cannot take the fast path (`cluster::fast_path`).
#[derive(Clone, Copy, Debug)]
pub enum SlowPathReason {
    /// It is frozen.
    Frozen = 1,
    /// Its host refuses to send datagrams.
    RefusesSends = 2,
    /// It is slow or its clock drifts: see [`HostFaults`].
    SlowOrDrifting = 4,
    /// Its delegate is blocked and takes no messages.
    DelegateBlocked = 8,
}

/// A slot: a host with one process at most. It takes two cache lines.
#[derive(Clone, Debug, Default)]
#[repr(C)]
pub struct Host {
    /// What nearly every event reads.
    pub hot: HotState,
    presence: Presence,
    /// A bit for each [`SlowPathReason`] that holds.
    slow_path_reasons: u8,
    /// The present address.
    pub address: AddressId,
    /// Time of the wake that is scheduled for the node and its delegate, in the queue or the FIFO
    /// of probe time-outs. Not kept up to date while the node is idle.
    pub scheduled_wake: Time,
    /// Length of the broadcast queue when last looked at.
    pub queue_depth: u32,
    /// Number of stream legs sent (`net::Leg`: a dial, its answer, a request or a reply); also the
    /// sequence number for their random draws.
    pub stream_legs: u32,
    /// How many processes were started here; the members with which a converged cluster begins do
    /// not count. It tells the processes of a slot apart.
    pub generation: u32,
    stream_ping_bytes: u32,
    gossip_bytes: u64,
    push_pull_bytes: u64,
    probe_bytes: u64,
    /// Bytes sent to other zones, of all traffic.
    pub cross_zone_bytes: u64,
}

impl Host {
    /// An empty slot.
    pub fn new(address: AddressId, member: MemberId, config: u16) -> Self {
        let hot = HotState { config, member, ..HotState::default() };
        Self { hot, address, scheduled_wake: NEVER, ..Self::default() }
    }

    /// What is on the slot.
    pub fn presence(&self) -> Presence {
        self.presence
    }

    /// Whether the process is frozen.
    pub fn is_frozen(&self) -> bool {
        self.has(SlowPathReason::Frozen)
    }

    /// Index of the settings of the process.
    pub fn config(&self) -> u16 {
        self.hot.config
    }

    /// Whether the host refuses to send datagrams.
    pub fn refuses_sends(&self) -> bool {
        self.has(SlowPathReason::RefusesSends)
    }

    /// Whether the process is slow or its clock drifts: see `HostFaults`.
    pub fn is_slow_or_drifting(&self) -> bool {
        self.has(SlowPathReason::SlowOrDrifting)
    }

    /// Sets what is on the slot.
    pub fn set_presence(&mut self, presence: Presence) {
        self.presence = presence;
        self.update_fast_path();
    }

    #[inline]
    fn has(&self, reason: SlowPathReason) -> bool {
        self.slow_path_reasons & reason as u8 != 0
    }

    /// Sets or clears a reason that keeps the process from the fast path.
    pub fn set_slow_path(&mut self, reason: SlowPathReason, on: bool) {
        if self.has(reason) != on {
            self.slow_path_reasons ^= reason as u8;
            self.update_fast_path();
        }
    }

    fn update_fast_path(&mut self) {
        self.hot.fast_path = self.is_running() && self.slow_path_reasons == 0;
    }

    /// The member that the process is.
    #[inline]
    pub fn member(&self) -> MemberId {
        self.hot.member
    }

    /// Counts bytes that were sent.
    #[inline]
    pub fn count_sent(&mut self, traffic: Traffic, bytes: u64) {
        match traffic {
            Traffic::Probe => {
                let sum = u64::from(self.hot.unflushed_probe_bytes) + bytes;
                if let Ok(sum) = u32::try_from(sum) {
                    self.hot.unflushed_probe_bytes = sum;
                } else {
                    self.hot.unflushed_probe_bytes = 0;
                    self.probe_bytes += sum;
                }
            }
            Traffic::Gossip => self.gossip_bytes += bytes,
            Traffic::PushPull => self.push_pull_bytes += bytes,
            Traffic::StreamPing => {
                self.stream_ping_bytes = self.stream_ping_bytes.saturating_add(bytes as u32);
            }
        }
    }

    /// Bytes sent of a kind of traffic.
    pub fn bytes_sent(&self, traffic: Traffic) -> u64 {
        match traffic {
            Traffic::Probe => self.probe_bytes + u64::from(self.hot.unflushed_probe_bytes),
            Traffic::Gossip => self.gossip_bytes,
            Traffic::PushPull => self.push_pull_bytes,
            Traffic::StreamPing => self.stream_ping_bytes.into(),
        }
    }

    /// Bytes sent in all.
    pub fn total_bytes_sent(&self) -> u64 {
        let kinds = [Traffic::Probe, Traffic::Gossip, Traffic::PushPull, Traffic::StreamPing];
        kinds.iter().map(|&traffic| self.bytes_sent(traffic)).sum()
    }

    /// Whether a process runs here.
    pub fn is_running(&self) -> bool {
        self.presence == Presence::Running
    }
}

/// The faults of a process: what waits while it is frozen or slow, and how its clock runs. Kept
/// apart from [`Host`], because few slots have any.
#[derive(Clone, Debug, Default)]
pub struct HostFaults {
    /// Datagrams that the process sends when it thaws: destination and content. While it is frozen
    /// its timers go on, but each send blocks (`docs/model.md`).
    pub blocked: Vec<(AddressId, Block)>,
    /// What arrived while it was frozen, in order.
    pub inbox: Vec<InboxItem>,
    /// Time that it takes over each message, in nanoseconds; 0: it is not slow.
    pub service_time: u64,
    /// The datagrams in its socket buffer while it is slow, in order. It is busy with the first.
    pub socket: VecDeque<Block>,
    /// Bytes of these datagrams.
    pub waiting_bytes: u64,
    /// Until when it is busy with the first of them.
    pub busy_until: Time,
    /// When it takes the next message from its handoff queues, if that is scheduled.
    pub next_drain: Option<Time>,
    /// Its clock, if that is or was wrong.
    pub clock: Option<Clock>,
    /// By how much the wall clock of its host has jumped, in nanoseconds.
    pub wall_clock_offset: i64,
}

impl HostFaults {
    /// Whether the process is slow or has a clock of its own.
    pub fn is_slow_or_drifting(&self) -> bool {
        self.service_time > 0 || self.clock.is_some()
    }

    /// Takes all that waits for the process, in order.
    pub fn take_waiting(&mut self) -> Vec<InboxItem> {
        self.waiting_bytes = 0;
        self.socket.drain(..).map(InboxItem::Packet).chain(self.inbox.drain(..)).collect()
    }
}

/// Something that arrived at a frozen process.
#[derive(Clone, Copy, Debug)]
pub enum InboxItem {
    /// A datagram.
    Packet(Block),
    /// The next step of the connection with this id.
    Connection(u32),
}

/// A clock that runs at a constant wrong rate.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    /// True time from which this rate holds.
    pub began: Time,
    /// What the clock showed then.
    pub local: Time,
    /// Rate error in parts per billion.
    pub drift: i64,
}

const _: () = assert!(size_of::<Host>() == 128, "a slot takes two cache lines");

const BILLION: i128 = 1_000_000_000;

impl Clock {
    /// What the clock shows at a true time.
    pub fn to_local_time(self, now: Time) -> Time {
        let elapsed = i128::from(now - self.began);
        self.local + (elapsed * (BILLION + i128::from(self.drift)) / BILLION) as u64
    }

    /// The first true time at which the clock shows at least `local`.
    pub fn to_true_time(self, local: Time) -> Time {
        if local == NEVER {
            return NEVER;
        }
        let elapsed = i128::from(local.saturating_since(self.local));
        if elapsed == 0 {
            return self.began;
        }
        let rate = (BILLION + i128::from(self.drift)).max(1);
        let true_elapsed = (elapsed * BILLION + rate - 1) / rate;
        self.began + true_elapsed as u64
    }
}
