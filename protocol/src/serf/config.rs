//! Serf's settings (`serf.Config`), with the library and agent defaults.
//!
//! Fields use the Go names in snake_case (`serf/config.go: DefaultConfig`). Agent-only settings are
//! marked as such.

use crate::time::{HOUR, MILLISECOND, MINUTE, Nanos, SECOND};

/// Serf settings for one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Config {
    /// `BroadcastTimeout`: how long leave, force-leave and set-tags wait for their message to be
    /// sent out.
    pub broadcast_timeout: Nanos,
    /// `LeavePropagateDelay`: how long to wait at the end of a leave.
    pub leave_propagate_delay: Nanos,
    /// `CoalescePeriod`: maximum length of a coalescing window for member events. Coalescing is
    /// enabled if this and `quiescent_period` are both nonzero.
    pub coalesce_period: Nanos,
    /// `QuiescentPeriod`: a window closes early if no member event arrives for this long.
    pub quiescent_period: Nanos,
    /// `UserCoalescePeriod`: maximum length of a coalescing window for user events.
    pub user_coalesce_period: Nanos,
    /// `UserQuiescentPeriod`: a window closes early if no user event arrives for this long.
    pub user_quiescent_period: Nanos,
    /// `ReapInterval`: the interval at which the reaper erases failed and left members.
    pub reap_interval: Nanos,
    /// `ReconnectInterval`: the interval at which the reconnector tries to join a failed member.
    pub reconnect_interval: Nanos,
    /// `ReconnectTimeout`: how long a failed member stays in the member table.
    pub reconnect_timeout: Nanos,
    /// `TombstoneTimeout`: how long a left member stays in the member table.
    pub tombstone_timeout: Nanos,
    /// `FlapTimeout`: a failed member that returns within this time counts as a flap.
    pub flap_timeout: Nanos,
    /// `RecentIntentTimeout`: how long intents for unknown members are buffered.
    pub recent_intent_timeout: Nanos,
    /// `QueueCheckInterval`: the interval between queue depth checks.
    pub queue_check_interval: Nanos,
    /// `QueueDepthWarning`: the depth at or above which a check logs a warning.
    pub queue_depth_warning: u32,
    /// `MaxQueueDepth`: the depth above which a check drops messages.
    pub max_queue_depth: u32,
    /// `MinQueueDepth`: if nonzero, replaces `max_queue_depth` with the larger of this value and
    /// twice the member count.
    pub min_queue_depth: u32,
    /// `EventBuffer`: number of slots in the user event ring buffer.
    pub event_buffer: u32,
    /// `QueryBuffer`: number of slots in the query ring buffer.
    pub query_buffer: u32,
    /// `QueryTimeoutMult`: multiplier for the default query timeout.
    pub query_timeout_mult: u32,
    /// `QueryResponseSizeLimit`, in encoded bytes.
    pub query_response_size_limit: u32,
    /// `QuerySizeLimit`, in encoded bytes.
    pub query_size_limit: u32,
    /// `UserEventSizeLimit`, in bytes. The maximum is 9,216.
    pub user_event_size_limit: u32,
    /// Whether the node keeps a snapshot (`SnapshotPath` is set).
    pub snapshot: bool,
    /// `RejoinAfterLeave`: a restarted node uses its snapshot even if it had left.
    pub rejoin_after_leave: bool,
    /// The agent's `replay_on_join`: whether a join also delivers past user events.
    pub replay_on_join: bool,
    /// `EnableNameConflictResolution`: whether a name conflict is resolved by a vote.
    pub enable_name_conflict_resolution: bool,
    /// `DisableCoordinates`, which the agent reads and ignores (quirk `dead_config`).
    pub disable_coordinates: bool,
    /// Serf's `ProtocolVersion`, from 2 to 5.
    pub serf_protocol_version: u8,
    /// Time that the application's event handlers take per event. This is not a Serf setting.
    pub handler_time: Nanos,
}

impl Config {
    /// Returns the library's defaults (`serf.DefaultConfig`).
    pub const fn library() -> Self {
        Self {
            broadcast_timeout: 5 * SECOND,
            leave_propagate_delay: SECOND,
            coalesce_period: 0,
            quiescent_period: 0,
            user_coalesce_period: 0,
            user_quiescent_period: 0,
            reap_interval: 15 * SECOND,
            reconnect_interval: 30 * SECOND,
            reconnect_timeout: 24 * HOUR,
            tombstone_timeout: 24 * HOUR,
            flap_timeout: MINUTE,
            recent_intent_timeout: 5 * MINUTE,
            queue_check_interval: 30 * SECOND,
            queue_depth_warning: 128,
            max_queue_depth: 4096,
            min_queue_depth: 0,
            event_buffer: 512,
            query_buffer: 512,
            query_timeout_mult: 16,
            query_response_size_limit: 1024,
            query_size_limit: 1024,
            user_event_size_limit: 512,
            snapshot: false,
            rejoin_after_leave: false,
            replay_on_join: false,
            enable_name_conflict_resolution: true,
            disable_coordinates: false,
            serf_protocol_version: 4,
            handler_time: 0,
        }
    }

    /// Returns the defaults of `serf agent`.
    pub const fn agent() -> Self {
        Self {
            coalesce_period: 3 * SECOND,
            quiescent_period: SECOND,
            user_coalesce_period: 3 * SECOND,
            user_quiescent_period: SECOND,
            serf_protocol_version: 5,
            ..Self::library()
        }
    }

    /// Returns whether the node computes a network coordinate. With the `dead_config` quirk, it
    /// always does.
    pub const fn has_coordinates(&self, dead_config: bool) -> bool {
        dead_config || !self.disable_coordinates
    }
}

/// The interval at which a snapshot records the member clock
/// (`serf/snapshot.go: clockUpdateInterval`), and the minimum time between timed flushes.
pub const SNAPSHOT_INTERVAL: Nanos = 500 * MILLISECOND;
