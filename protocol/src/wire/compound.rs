//! Compound messages, which pack several messages into one packet:
//! `07 ‖ count:u8 ‖ count x len:u16be ‖ messages` (memberlist 12.4).

use super::{Malformed, MessageType};

/// The maximum number of messages in a compound message.
pub const MAX_PARTS: usize = 255;

/// Appends a compound message that contains `messages`, in order.
///
/// As in memberlist, the count and lengths can overflow. The result is unreadable if there are more
/// than [`MAX_PARTS`] messages or one is longer than 65,535 bytes (memberlist B2).
pub fn write<M: AsRef<[u8]>>(messages: &[M], out: &mut Vec<u8>) {
    out.push(MessageType::Compound as u8);
    out.push(messages.len() as u8);
    for message in messages {
        out.extend_from_slice(&(message.as_ref().len() as u16).to_be_bytes());
    }
    for message in messages {
        out.extend_from_slice(message.as_ref());
    }
}

/// Splits a compound message into its parts. `body` is the data after the type byte.
///
/// Fails if the count or the lengths are truncated. A truncated message ends the iteration, and
/// [`Parts::truncated`] counts it and all later messages.
pub fn split(body: &[u8]) -> Result<Parts<'_>, Malformed> {
    let (&count, rest) = body.split_first().ok_or(Malformed::Truncated)?;
    let (lens, rest) = rest.split_at_checked(2 * count as usize).ok_or(Malformed::Truncated)?;
    Ok(Parts { lens, rest })
}

/// An iterator over the parts of a compound message.
#[derive(Clone, Debug)]
pub struct Parts<'a> {
    lens: &'a [u8],
    rest: &'a [u8],
}

impl Parts<'_> {
    /// Returns the number of messages not yet yielded. After the iterator ends, this is the number
    /// lost to truncation.
    pub const fn truncated(&self) -> usize {
        self.lens.len() / 2
    }
}

impl<'a> Iterator for Parts<'a> {
    type Item = &'a [u8];

    fn next(&mut self) -> Option<&'a [u8]> {
        let (len, lens) = self.lens.split_first_chunk::<2>()?;
        let (part, rest) = self.rest.split_at_checked(u16::from_be_bytes(*len) as usize)?;
        (self.lens, self.rest) = (lens, rest);
        Some(part)
    }
}
