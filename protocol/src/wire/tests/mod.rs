//! Compares encoded messages with Go's (memberlist 12, serf 12), and checks properties that hold
//! for any input.

#[cfg(feature = "endpoint")]
mod encrypted;
mod examples;
mod lengths;
mod lzw;
mod sizes;
mod tolerance;

use super::message::{Bytes, Text};

/// Parses hexadecimal digits into bytes, ignoring whitespace.
pub(crate) fn hex(digits: &str) -> Vec<u8> {
    let digits: Vec<u8> = digits
        .bytes()
        .filter(|byte| !byte.is_ascii_whitespace())
        .map(|byte| (byte as char).to_digit(16).expect("a hexadecimal digit") as u8)
        .collect();
    digits.chunks(2).map(|pair| pair[0] << 4 | pair[1]).collect()
}

pub(crate) fn text(text: &str) -> Text<'_> {
    text.as_bytes().into()
}

#[expect(clippy::unnecessary_wraps, reason = "it builds values for optional fields")]
pub(crate) fn bytes(bytes: &[u8]) -> Bytes<'_> {
    Some(bytes.into())
}
