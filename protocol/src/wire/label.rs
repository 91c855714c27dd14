//! The cluster label header: `f4 ‖ len ‖ text` (memberlist 12.8).
//!
//! The label is the outermost layer and is never encrypted. It starts every UDP packet and every
//! outgoing TCP connection.

use super::Malformed;

/// The first byte of a label header.
pub const MARK: u8 = 244;

/// Appends a label header, unless `label` is empty. Panics if `label` is longer than 255 bytes.
pub fn write(label: &[u8], out: &mut Vec<u8>) {
    if label.is_empty() {
        return;
    }
    assert!(label.len() <= 255, "a label has at most 255 bytes");
    out.push(MARK);
    out.push(label.len() as u8);
    out.extend_from_slice(label);
}

/// Splits bytes into the label and the rest; the label is empty if there is no header.
pub fn split(bytes: &[u8]) -> Result<(&[u8], &[u8]), Malformed> {
    let Some((&MARK, behind)) = bytes.split_first() else {
        return Ok((&[], bytes));
    };
    let (&len, behind) = behind.split_first().ok_or(Malformed::Truncated)?;
    if len == 0 {
        return Err(Malformed::Label);
    }
    behind.split_at_checked(len as usize).ok_or(Malformed::Truncated)
}

/// Verifies the label and returns the bytes after it. Fails if the label does not match `expected`.
///
/// If `skip` (`SkipInboundLabelCheck`) is set, a proxy has already removed the label, so any label
/// is an error.
pub fn check<'a>(bytes: &'a [u8], expected: &[u8], skip: bool) -> Result<&'a [u8], Malformed> {
    let (label, rest) = split(bytes)?;
    let fits = if skip { label.is_empty() } else { label == expected };
    if fits { Ok(rest) } else { Err(Malformed::Label) }
}
