//! Lengths of encoded messages in bytes, computed from the lengths of their fields (memberlist
//! 12.3).
//!
//! The simulator calls these functions instead of encoding messages. Lengths include the type byte,
//! if any, and assume that ports are at least 256. The constant in each sum covers the fixed parts:
//! the type byte, map header, field names and fixed-length fields.

use crate::config::Compat;

/// Returns the number of bytes after an unsigned integer's type byte, or 0 if the value fits in the
/// type byte.
pub const fn uint_width(value: u64) -> u32 {
    match value {
        0..=0x7f => 0,
        0x80..=0xff => 1,
        0x100..=0xffff => 2,
        0x1_0000..=0xffff_ffff => 4,
        _ => 8,
    }
}

/// Returns the number of bytes after a signed integer's type byte, or 0 if the value fits in the
/// type byte.
///
/// The result is never 1 for a positive value, because go-msgpack uses `d0` only for negative
/// values.
pub(super) const fn int_width(value: i64) -> u32 {
    match value {
        -32..=0x7f => 0,
        -0x80..=-33 => 1,
        -0x8000..=0x7fff => 2,
        -0x8000_0000..=0x7fff_ffff => 4,
        _ => 8,
    }
}

/// Returns the length of an unsigned field, such as a sequence number, incarnation or port.
#[inline]
pub const fn uint_len(value: u32) -> u32 {
    1 + (value > 0x7f) as u32 + (value > 0xff) as u32 + 2 * (value > 0xffff) as u32
}

/// Returns the length of a Go `int`, such as a count or a state.
#[inline]
pub const fn int_len(value: i64, compat: Compat) -> u32 {
    match compat {
        Compat::V0_2 if value >= 0 => 1 + uint_width(value as u64),
        Compat::Head | Compat::V0_2 => 1 + int_width(value),
    }
}

/// Returns the encoded length of a string or byte array of `len` bytes. Nil has the same length as
/// an empty value.
#[inline]
pub const fn raw_len(len: u32) -> u32 {
    len + 1 + 2 * (len > 31) as u32 + 2 * (len > 0xffff) as u32
}

/// Returns the length of a ping with source fields, as sent by all releases since v0.2.0.
#[inline]
pub const fn ping_len(
    seq: u32,
    address_bytes: u8,
    node_name_len: u32,
    source_name_len: u32,
) -> u32 {
    49 + uint_len(seq)
        + raw_len(address_bytes as u32)
        + raw_len(node_name_len)
        + raw_len(source_name_len)
}

/// Returns the length of an indirect ping.
#[inline]
pub const fn indirect_ping_len(
    seq: u32,
    target_address_bytes: u8,
    source_address_bytes: u8,
    node_name_len: u32,
    source_name_len: u32,
) -> u32 {
    70 + uint_len(seq)
        + raw_len(target_address_bytes as u32)
        + raw_len(source_address_bytes as u32)
        + raw_len(node_name_len)
        + raw_len(source_name_len)
}

/// Returns the length of an ack with a payload of `payload_len` bytes.
#[inline]
pub const fn ack_len(seq: u32, payload_len: u32) -> u32 {
    16 + uint_len(seq) + raw_len(payload_len)
}

/// Returns the length of a nack.
#[inline]
pub const fn nack_len(seq: u32) -> u32 {
    8 + uint_len(seq)
}

/// Returns the length of a suspect or dead message.
#[inline]
pub const fn accusation_len(incarnation: u32, node_len: u32, from_len: u32) -> u32 {
    24 + uint_len(incarnation) + raw_len(node_len) + raw_len(from_len)
}

/// Returns the length of an alive message with the six version bytes that all releases send.
#[inline]
pub const fn alive_len(incarnation: u32, address_bytes: u8, meta_len: u32, node_len: u32) -> u32 {
    48 + uint_len(incarnation)
        + raw_len(address_bytes as u32)
        + raw_len(meta_len)
        + raw_len(node_len)
}

/// Returns the length of a push/pull message's type byte and header.
#[inline]
pub const fn push_pull_header_len(nodes: u32, user_state_len: u32, compat: Compat) -> u32 {
    27 + int_len(nodes as i64, compat) + int_len(user_state_len as i64, compat)
}

/// Returns the length of one member's record in a push/pull message.
#[inline]
pub const fn push_node_state_len(
    incarnation: u32,
    address_bytes: u8,
    meta_len: u32,
    name_len: u32,
) -> u32 {
    54 + uint_len(incarnation)
        + raw_len(address_bytes as u32)
        + raw_len(meta_len)
        + raw_len(name_len)
}

/// Returns the length of a user message in a packet.
#[inline]
pub const fn user_len(payload_len: u32) -> u32 {
    1 + payload_len
}

/// Returns the length of a TCP user message, including its header.
#[inline]
pub const fn user_stream_len(payload_len: u32, compat: Compat) -> u32 {
    13 + int_len(payload_len as i64, compat) + payload_len
}

/// Returns the length of a compound message with `count` parts totaling `sum` bytes.
#[inline]
pub const fn compound_len(count: u32, sum: u32) -> u32 {
    2 + 2 * count + sum
}

/// Returns the length of a compressed message with `lzw_len` bytes of LZW data.
#[inline]
pub const fn compress_len(lzw_len: u32) -> u32 {
    12 + raw_len(lzw_len)
}
