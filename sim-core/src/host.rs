//! The kernel's per-slot state: the process, its counters and its faults.

use std::collections::VecDeque;

use wavetank_protocol::{
    NEVER, Time,
    member::{AddressId, MemberId},
    swim::IdleProbe,
};

use crate::arena::Block;

/// The state of a slot's host and process, which determines how the slot responds to traffic.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Presence {
    /// No process has started yet. The slot does not respond.
    #[default]
    Absent,
    /// A process is running.
    Running,
    /// The process is gone but the host is up. The slot refuses TCP connections.
    Stopped,
    /// The host is down. The slot does not respond.
    Silent,
}

/// Traffic categories, in the order they appear in reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Traffic {
    /// Pings, acks, indirect pings and nacks.
    Probe = 0,
    /// Gossip and user messages, including those sent over TCP.
    Gossip = 1,
    /// Push/pull syncs.
    PushPull = 2,
    /// TCP fallback pings and their acks.
    StreamPing = 3,
}

/// The slot state that nearly every event reads, packed into one cache line. It holds a few
/// counters and, while the node is idle, its probe loop (`pool::idle`).
#[derive(Clone, Copy, Debug, Default)]
#[repr(C, align(64))]
pub struct HotState {
    /// Whether the node is idle. If so, the simulation runs its probe loop, and these fields are
    /// current while the node's own are stale.
    pub idle: bool,
    /// Whether the process is running and no [`SlowPathReason`] applies.
    pub fast_path: bool,
    /// Whether the node is waiting for a direct ack.
    pub awaiting_ack: bool,
    /// Whether the next wakeup is in the probe timeout FIFO. Not maintained while the node is idle.
    pub in_timeout_fifo: bool,
    /// Index of the process's settings in the simulation's settings list.
    pub config: u16,
    /// Length of the node name, in bytes.
    pub name_len: u16,
    /// State of the probe loop.
    pub probe: IdleProbe,
    /// Key of the permutation that orders the member list, or 0 if the node stores the order
    /// explicitly.
    pub order_key: u64,
    /// Length of the member list.
    pub members: u32,
    /// The current or next probe target, or [`NO_MEMBER`] if the node must choose one.
    pub probe_target: MemberId,
    /// The process's own member ID.
    pub member: MemberId,
    /// Number of UDP packets sent. Also the sequence number for their random draws.
    pub datagrams_sent: u32,
    /// Number of effects that this slot has added to the digest.
    pub effects: u32,
    /// Probe bytes sent but not yet added to the 64-bit total in [`Host`].
    pub unflushed_probe_bytes: u32,
}

/// Sentinel value for "no member".
pub const NO_MEMBER: MemberId = MemberId(u32::MAX);

/// Why a process cannot take the fast path (`pool::fast_path`).
#[derive(Clone, Copy, Debug)]
pub enum SlowPathReason {
    /// The process is paused.
    Frozen = 1,
    /// The host refuses to send UDP packets.
    RefusesSends = 2,
    /// The process is slow or its clock drifts. See [`HostFaults`].
    SlowOrDrifting = 4,
    /// The delegate is blocked and accepts no messages.
    DelegateBlocked = 8,
}

/// The state of one slot: a host with at most one process. Occupies two cache lines.
#[derive(Clone, Debug, Default)]
#[repr(C)]
pub struct Host {
    /// The state that nearly every event reads.
    pub hot: HotState,
    presence: Presence,
    /// One bit for each active [`SlowPathReason`].
    slow_path_reasons: u8,
    /// The current address.
    pub address: AddressId,
    /// Time of the scheduled wakeup for the node and its delegate, in either the queue or the probe
    /// timeout FIFO. Not maintained while the node is idle.
    pub scheduled_wake: Time,
    /// The last observed length of the broadcast queue.
    pub queue_depth: u32,
    /// Number of TCP legs sent (`net::Leg`: a dial, its answer, a request or a reply). Also the
    /// sequence number for their random draws.
    pub stream_legs: u32,
    /// Number of processes started on this slot, excluding the initial process in a converged
    /// cluster. Distinguishes successive processes on the same slot.
    pub generation: u32,
    stream_ping_bytes: u32,
    gossip_bytes: u64,
    push_pull_bytes: u64,
    probe_bytes: u64,
    /// Bytes sent to other zones, across all traffic categories.
    pub cross_zone_bytes: u64,
}

impl Host {
    /// Creates a host with no process.
    pub fn new(address: AddressId, member: MemberId, config: u16) -> Self {
        let hot = HotState { config, member, ..HotState::default() };
        Self { hot, address, scheduled_wake: NEVER, ..Self::default() }
    }

    /// Returns the state of the host and its process.
    pub fn presence(&self) -> Presence {
        self.presence
    }

    /// Returns whether the process is paused.
    pub fn is_frozen(&self) -> bool {
        self.has(SlowPathReason::Frozen)
    }

    /// Returns the index of the process's settings.
    pub fn config(&self) -> u16 {
        self.hot.config
    }

    /// Returns whether the host refuses to send UDP packets.
    pub fn refuses_sends(&self) -> bool {
        self.has(SlowPathReason::RefusesSends)
    }

    /// Returns whether the process is slow or its clock drifts. See `HostFaults`.
    pub fn is_slow_or_drifting(&self) -> bool {
        self.has(SlowPathReason::SlowOrDrifting)
    }

    /// Sets the state of the host and its process.
    pub fn set_presence(&mut self, presence: Presence) {
        self.presence = presence;
        self.update_fast_path();
    }

    #[inline]
    fn has(&self, reason: SlowPathReason) -> bool {
        self.slow_path_reasons & reason as u8 != 0
    }

    /// Sets or clears a reason that keeps the process off the fast path.
    pub fn set_slow_path(&mut self, reason: SlowPathReason, on: bool) {
        if self.has(reason) != on {
            self.slow_path_reasons ^= reason as u8;
            self.update_fast_path();
        }
    }

    fn update_fast_path(&mut self) {
        self.hot.fast_path = self.is_running() && self.slow_path_reasons == 0;
    }

    /// Returns the process's own member ID.
    #[inline]
    pub fn member(&self) -> MemberId {
        self.hot.member
    }

    /// Adds sent bytes to a traffic category's total.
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

    /// Returns the bytes sent in a traffic category.
    pub fn bytes_sent(&self, traffic: Traffic) -> u64 {
        match traffic {
            Traffic::Probe => self.probe_bytes + u64::from(self.hot.unflushed_probe_bytes),
            Traffic::Gossip => self.gossip_bytes,
            Traffic::PushPull => self.push_pull_bytes,
            Traffic::StreamPing => self.stream_ping_bytes.into(),
        }
    }

    /// Returns the bytes sent across all traffic categories.
    pub fn total_bytes_sent(&self) -> u64 {
        let kinds = [Traffic::Probe, Traffic::Gossip, Traffic::PushPull, Traffic::StreamPing];
        kinds.iter().map(|&traffic| self.bytes_sent(traffic)).sum()
    }

    /// Returns whether a process is running on this host.
    pub fn is_running(&self) -> bool {
        self.presence == Presence::Running
    }
}

/// A process's fault state: its backlog while paused or slow, and its clock. Stored separately from
/// [`Host`] because few slots have faults.
#[derive(Clone, Debug, Default)]
pub struct HostFaults {
    /// The destination and contents of each packet that the process sends when it resumes. Timers
    /// keep running during a pause, but every send blocks (`docs/model.md`).
    pub blocked: Vec<(AddressId, Block)>,
    /// Input that arrived while the process was paused, in arrival order.
    pub inbox: Vec<InboxItem>,
    /// Processing time per message, in nanoseconds. 0 means the process is not slow.
    pub service_time: u64,
    /// The packets in a slow process's socket buffer, in arrival order. The first is being
    /// processed.
    pub socket: VecDeque<Block>,
    /// Total size of the packets in `socket`, in bytes.
    pub waiting_bytes: u64,
    /// When the process finishes the first packet in `socket`.
    pub busy_until: Time,
    /// When the process takes the next message from its handoff queues, if scheduled.
    pub next_drain: Option<Time>,
    /// The process's clock, if it has ever drifted.
    pub clock: Option<Clock>,
    /// Total step applied to the host's wall clock, in nanoseconds.
    pub wall_clock_offset: i64,
}

impl HostFaults {
    /// Returns whether the process is slow or has its own clock.
    pub fn is_slow_or_drifting(&self) -> bool {
        self.service_time > 0 || self.clock.is_some()
    }

    /// Removes and returns all queued input, in order.
    pub fn take_waiting(&mut self) -> Vec<InboxItem> {
        self.waiting_bytes = 0;
        self.socket.drain(..).map(InboxItem::Packet).chain(self.inbox.drain(..)).collect()
    }
}

/// Input that arrived at a paused process.
#[derive(Clone, Copy, Debug)]
pub enum InboxItem {
    /// A UDP packet.
    Packet(Block),
    /// The next step of the TCP connection with this ID.
    Connection(u32),
}

/// A clock that drifts at a constant rate.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    /// The true time at which this drift rate took effect.
    pub began: Time,
    /// The clock's reading at `began`.
    pub local: Time,
    /// Drift rate, in parts per billion.
    pub drift: i64,
}

const _: () = assert!(size_of::<Host>() == 128, "a slot takes two cache lines");

const BILLION: i128 = 1_000_000_000;

impl Clock {
    /// Converts a true time to the clock's reading.
    pub fn to_local_time(self, now: Time) -> Time {
        let elapsed = i128::from(now - self.began);
        self.local + (elapsed * (BILLION + i128::from(self.drift)) / BILLION) as u64
    }

    /// Returns the earliest true time at which the clock reads at least `local`.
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
