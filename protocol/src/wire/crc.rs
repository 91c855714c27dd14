//! The checksum layer of a packet: `0c ‖ crc32:be ‖ message` (memberlist 12.4).
//!
//! The checksum is the CRC-32 of IEEE 802.3 over the message after it. It is always the outermost
//! layer of the plaintext.

use super::{Malformed, MessageType};

/// The checksum overhead in bytes.
pub const OVERHEAD: u32 = 5;

/// The standard byte-wise CRC-32 lookup table.
static TABLE: [u32; 256] = {
    let mut table = [0; 256];
    let mut byte = 0;
    while byte < 256 {
        let mut crc = byte as u32;
        let mut bit = 0;
        while bit < 8 {
            crc = (crc >> 1) ^ (0xedb8_8320 & (crc & 1).wrapping_neg());
            bit += 1;
        }
        table[byte] = crc;
        byte += 1;
    }
    table
};

/// Returns the CRC-32 (IEEE) of `bytes`.
pub fn crc32(bytes: &[u8]) -> u32 {
    let step = |crc: u32, byte: &u8| (crc >> 8) ^ TABLE[usize::from(crc as u8 ^ byte)];
    !bytes.iter().fold(u32::MAX, step)
}

/// Appends a checksum header followed by `message`.
pub fn wrap(message: &[u8], out: &mut Vec<u8>) {
    out.push(MessageType::Crc as u8);
    out.extend_from_slice(&crc32(message).to_be_bytes());
    out.extend_from_slice(message);
}

/// Verifies and removes the checksum, if present. Packets shorter than five bytes have none. Fails
/// if the checksum does not match.
pub fn strip(packet: &[u8]) -> Result<&[u8], Malformed> {
    match packet {
        [first, a, b, c, d, message @ ..] if *first == MessageType::Crc as u8 => {
            if u32::from_be_bytes([*a, *b, *c, *d]) == crc32(message) {
                Ok(message)
            } else {
                Err(Malformed::Checksum)
            }
        }
        _ => Ok(packet),
    }
}
