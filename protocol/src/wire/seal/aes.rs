//! AES-GCM encryption and the keyring (`keyring.go`).

use std::{fmt, str::FromStr};

use aes_gcm::{
    Aes128Gcm, Aes256Gcm, AesGcm, KeyInit as _,
    aead::{AeadInOut as _, consts::U12},
    aes::Aes192,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};

use super::{Cipher, NONCE, TAG};
use crate::config::Encryption;

/// The reason that a [`Key`] is invalid. It never contains any part of the key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum KeyError {
    /// The text is not standard base64 with padding.
    Base64,
    /// The key has this many bytes instead of 16, 24 or 32.
    Length(usize),
}

impl fmt::Display for KeyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Base64 => f.write_str(
                "invalid key: expected base64, as printed by `consul keygen` or `serf keygen`",
            ),
            Self::Length(len) => write!(f, "invalid key length {len}: expected 16, 24 or 32 bytes"),
        }
    }
}

impl std::error::Error for KeyError {}

/// Returns bytes from the operating system's secure random number generator, or panics.
pub(crate) fn random_bytes<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).expect("the operating system provides random numbers");
    bytes
}

#[derive(Clone)]
enum Aes {
    Key128(Box<Aes128Gcm>),
    Key192(Box<AesGcm<Aes192, U12>>),
    Key256(Box<Aes256Gcm>),
}

/// An AES key that encrypts a cluster's traffic. Its `Debug` output does not contain the key.
///
/// Parse a key from base64, as `consul keygen` and `serf keygen` print it:
///
/// ```
/// use wavetank_protocol::{Key, KeyError};
///
/// let key: Key = "MDEyMzQ1Njc4OWFiY2RlZg==\n".parse()?;
/// assert_eq!(key.as_bytes(), b"0123456789abcdef");
/// assert_eq!(key.to_base64(), "MDEyMzQ1Njc4OWFiY2RlZg==");
/// assert_eq!(format!("{key:?}"), "Key(AES-128)");
/// assert_eq!("c2hvcnQ=".parse::<Key>(), Err(KeyError::Length(5)));
/// # Ok::<(), KeyError>(())
/// ```
#[derive(Clone)]
pub struct Key {
    bytes: Vec<u8>,
    aes: Aes,
}

impl Key {
    /// Creates a key for AES-128, AES-192 or AES-256.
    ///
    /// # Errors
    ///
    /// Fails unless `bytes` is 16, 24 or 32 bytes long.
    pub fn new(bytes: &[u8]) -> Result<Self, KeyError> {
        let wrong = |_| KeyError::Length(bytes.len());
        let aes = match bytes.len() {
            16 => Aes::Key128(Box::new(Aes128Gcm::new_from_slice(bytes).map_err(wrong)?)),
            24 => Aes::Key192(Box::new(AesGcm::new_from_slice(bytes).map_err(wrong)?)),
            _ => Aes::Key256(Box::new(Aes256Gcm::new_from_slice(bytes).map_err(wrong)?)),
        };
        Ok(Self { bytes: bytes.to_vec(), aes })
    }

    /// Returns a random AES-256 key.
    ///
    /// # Panics
    ///
    /// Panics if the operating system cannot provide random numbers.
    pub fn generate() -> Self {
        Self::new(&random_bytes::<32>()).expect("32 bytes are a valid key")
    }

    /// Returns the secret in base64, as keyring files store it.
    pub fn to_base64(&self) -> String {
        BASE64_STANDARD.encode(&self.bytes)
    }

    /// Returns the secret bytes.
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }
}

/// Parses base64, ignoring surrounding whitespace.
impl FromStr for Key {
    type Err = KeyError;

    fn from_str(text: &str) -> Result<Self, KeyError> {
        Self::new(&BASE64_STANDARD.decode(text.trim()).map_err(|_| KeyError::Base64)?)
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Key(AES-{})", 8 * self.bytes.len())
    }
}

impl PartialEq for Key {
    fn eq(&self, other: &Self) -> bool {
        self.bytes == other.bytes
    }
}

impl Eq for Key {}

/// A node's keys, for encrypting or decrypting one message.
#[derive(Clone, Copy, Debug)]
pub struct Keyring<'a> {
    /// All keys, by number.
    pub keys: &'a [Key],
    /// The numbers of the node's keys. Each must be an index into `keys`.
    pub encryption: Encryption,
    /// A nonce that has never been used.
    pub nonce: [u8; NONCE],
}

impl<'a> Keyring<'a> {
    /// Returns the node's keys, starting with the primary key.
    pub fn installed(self) -> impl Iterator<Item = &'a Key> {
        let Encryption { primary, keys, .. } = self.encryption;
        let others = (0..64).filter(move |&number| keys >> number & 1 == 1 && number != primary);
        [primary].into_iter().chain(others).map(move |number| &self.keys[usize::from(number)])
    }
}

impl Cipher for Keyring<'_> {
    fn nonce(&mut self) -> [u8; NONCE] {
        self.nonce
    }

    fn encrypt(&self, nonce: [u8; NONCE], associated: &[u8], text: &mut Vec<u8>) {
        let (nonce, inout) = ((&nonce).into(), text.as_mut_slice().into());
        let tag = match &self.keys[usize::from(self.encryption.primary)].aes {
            Aes::Key128(aes) => aes.encrypt_inout_detached(nonce, associated, inout),
            Aes::Key192(aes) => aes.encrypt_inout_detached(nonce, associated, inout),
            Aes::Key256(aes) => aes.encrypt_inout_detached(nonce, associated, inout),
        };
        text.extend_from_slice(&tag.expect("a message is far below AES-GCM's limit of 64 GiB"));
    }

    fn decrypt(&self, nonce: [u8; NONCE], associated: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        let nonce = (&nonce).into();
        let (text, tag) = sealed.split_last_chunk::<TAG>()?;
        self.installed().find_map(|Key { aes, .. }| {
            let mut text = text.to_vec();
            let (inout, tag) = (text.as_mut_slice().into(), tag.into());
            match aes {
                Aes::Key128(aes) => aes.decrypt_inout_detached(nonce, associated, inout, tag),
                Aes::Key192(aes) => aes.decrypt_inout_detached(nonce, associated, inout, tag),
                Aes::Key256(aes) => aes.decrypt_inout_detached(nonce, associated, inout, tag),
            }
            .ok()
            .map(|()| text)
        })
    }
}
