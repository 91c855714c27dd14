//! The encoded length of Serf's push/pull state (serf 7.1, 12).
//!
//! States are large and sent often, so their length is computed from counts and sums that each node
//! maintains. Other messages are encoded once to measure their length. The constants in the
//! formulas cover the fixed overhead: type bytes, map headers and field names.

use crate::wire::len::{raw_len, uint_width};

/// Length in bytes of an ack payload with an eight-dimensional coordinate.
pub const COORDINATE: u32 = 130;

/// The counts and sums that determine the length of a [`State`](super::State).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StateLen {
    /// Number of members in the table, regardless of status.
    pub members: u32,
    /// Encoded size of all member names and status times, in bytes.
    pub member_bytes: u64,
    /// Number of members that left.
    pub left: u32,
    /// Encoded size of the left members' names, in bytes.
    pub left_bytes: u64,
    /// Number of slots in the event buffer, filled or not.
    pub event_buffer: u32,
    /// Number of filled slots.
    pub slots: u32,
    /// Encoded size of the filled slots, in bytes.
    pub slot_bytes: u64,
    /// The member clock.
    pub clock: u64,
    /// The event clock.
    pub event_clock: u64,
    /// The query clock.
    pub query_clock: u64,
}

impl StateLen {
    /// Returns the length of the state in bytes, including its type byte.
    #[inline]
    pub const fn bytes(&self) -> u32 {
        let bytes = self.member_bytes + self.left_bytes + self.slot_bytes;
        62 + ltime(self.clock)
            + ltime(self.event_clock)
            + ltime(self.query_clock)
            + header(self.members)
            + header(self.left)
            + header(self.event_buffer)
            + (self.event_buffer - self.slots)
            + bytes as u32
    }
}

/// Returns the encoded length of a Lamport time.
#[inline]
pub const fn ltime(ltime: u64) -> u32 {
    1 + uint_width(ltime)
}

/// Returns the header length of an array or map with `items` items.
#[inline]
const fn header(items: u32) -> u32 {
    1 + 2 * (items > 15) as u32 + 2 * (items > 0xffff) as u32
}

/// Returns the encoded length of a filled event buffer slot whose events total `events_bytes`.
#[inline]
pub const fn slot(slot_ltime: u64, events: u32, events_bytes: u32) -> u32 {
    14 + header(events) + events_bytes + ltime(slot_ltime)
}

/// Returns the encoded length of a user event in a slot.
#[inline]
pub fn slot_event(name_len: u32, payload_len: Option<u32>) -> u32 {
    14 + raw_len(name_len) + payload_len.map_or(1, raw_len)
}

/// Returns the encoded length of a member's name and status time.
#[inline]
pub const fn status_entry(name_len: u32, status_ltime: u64) -> u32 {
    raw_len(name_len) + ltime(status_ltime)
}
