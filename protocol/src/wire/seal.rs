//! The encryption layer: `version ‖ nonce[12] ‖ ciphertext ‖ tag[16]` (memberlist 12.6).
//!
//! The simulator only needs [`sealed_len`]. The `aes` module implements the [`Cipher`] trait if the
//! `endpoint` feature is enabled.

#[cfg(feature = "endpoint")]
pub mod aes;

use super::Malformed;

/// The nonce length in bytes.
pub const NONCE: usize = 12;
/// The authentication tag length in bytes.
pub const TAG: usize = 16;
/// The combined length of the version, nonce and tag in bytes.
const OVERHEAD: u32 = (1 + NONCE + TAG) as u32;
/// Version 0 pads the plaintext to a multiple of this, by at least one byte.
const BLOCK: u32 = 16;

/// Authenticated encryption with a keyring.
pub trait Cipher {
    /// Returns a nonce that has never been used.
    fn nonce(&mut self) -> [u8; NONCE];

    /// Encrypts `text` in place with the primary key and appends the tag. The tag also
    /// authenticates `associated`, which is not encrypted.
    fn encrypt(&self, nonce: [u8; NONCE], associated: &[u8], text: &mut Vec<u8>);

    /// Decrypts `sealed` (ciphertext and tag) by trying each key, starting with the primary.
    /// Returns `None` if no key works.
    fn decrypt(&self, nonce: [u8; NONCE], associated: &[u8], sealed: &[u8]) -> Option<Vec<u8>>;
}

/// Returns the encrypted length in bytes. Version 1 adds 29 bytes, and version 0 adds 30 to 45.
#[inline]
pub const fn sealed_len(version: u8, plain_len: u32) -> u32 {
    OVERHEAD + if version == 0 { (plain_len / BLOCK + 1) * BLOCK } else { plain_len }
}

/// Encrypts `plain` and appends the result to `out`.
pub fn seal(
    version: u8,
    plain: &[u8],
    associated: &[u8],
    cipher: &mut dyn Cipher,
    out: &mut Vec<u8>,
) {
    let mut text = plain.to_vec();
    if version == 0 {
        let padding = BLOCK as usize - plain.len() % BLOCK as usize;
        text.resize(plain.len() + padding, padding as u8);
    }
    let nonce = cipher.nonce();
    cipher.encrypt(nonce, associated, &mut text);
    out.push(version);
    out.extend_from_slice(&nonce);
    out.extend_from_slice(&text);
}

/// Decrypts the output of [`seal`]. Fails if the payload is malformed or no key can decrypt it.
pub fn open(payload: &[u8], associated: &[u8], cipher: &dyn Cipher) -> Result<Vec<u8>, Malformed> {
    let (&version, rest) = payload.split_first().ok_or(Malformed::Truncated)?;
    let least = match version {
        0 => OVERHEAD + BLOCK,
        1 => OVERHEAD,
        other => return Err(Malformed::Version(other)),
    };
    if payload.len() < least as usize {
        return Err(Malformed::Truncated);
    }
    let (&nonce, sealed) = rest.split_first_chunk::<NONCE>().ok_or(Malformed::Truncated)?;
    let mut plain = cipher.decrypt(nonce, associated, sealed).ok_or(Malformed::Key)?;
    if version == 0 {
        let padding = plain.last().copied().unwrap_or_default() as usize;
        let len = plain.len().checked_sub(padding).ok_or(Malformed::Range)?;
        plain.truncate(len);
    }
    Ok(plain)
}
