//! The valid ranges of numeric settings. Scenario files and the embeddable nodes share them.

#![expect(missing_docs, reason = "each constant is named after its setting")]

/// An inclusive minimum and maximum.
pub type Bounds = (u64, u64);

/// The maximum size of a message that must fit in one UDP packet, in bytes.
pub const MAX_PACKET_BYTES: u64 = 65_000;
/// The minimum of `udp_buffer_size`. Its maximum depends on the transport.
pub const MIN_PACKET_BYTES: u64 = 512;
/// The maximum length of a cluster label in bytes (`label.go: LabelMaxSize`).
pub const MAX_LABEL_BYTES: usize = 255;
/// The maximum of `user_event_size_limit` in bytes (`serf/serf.go: UserEventSizeLimit`).
pub const MAX_USER_EVENT_BYTES: u32 = 9 * 1024;

pub const INDIRECT_CHECKS: Bounds = (0, 1000);
pub const RETRANSMIT_MULT: Bounds = (0, 1000);
pub const SUSPICION_MULT: Bounds = (0, 1000);
pub const SUSPICION_MAX_TIMEOUT_MULT: Bounds = (1, 1000);
pub const AWARENESS_MAX_MULTIPLIER: Bounds = (1, 1000);
pub const GOSSIP_NODES: Bounds = (0, 1000);
pub const HANDOFF_QUEUE_DEPTH: Bounds = (1, 1_000_000);
pub const PROTOCOL_VERSION: Bounds = (1, 5);
pub const QUEUE_DEPTH: Bounds = (0, 1_000_000_000);
pub const RING_BUFFER: Bounds = (1, 65_536);
pub const QUERY_TIMEOUT_MULT: Bounds = (1, 100_000);
pub const QUERY_SIZE_LIMIT: Bounds = (0, MAX_PACKET_BYTES);
pub const USER_EVENT_SIZE_LIMIT: Bounds = (0, MAX_USER_EVENT_BYTES as u64);
