//! AES-GCM encryption and the keyring (`keyring.go`).

use std::fmt;

use aes_gcm::{
    Aes128Gcm, Aes256Gcm, AesGcm, KeyInit as _,
    aead::{AeadInOut as _, consts::U12},
    aes::Aes192,
};

use super::{Cipher, NONCE, TAG};
use crate::config::Encryption;

/// The error for a key that is not 16, 24 or 32 bytes long.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InvalidKeyLength(pub usize);

impl fmt::Display for InvalidKeyLength {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "invalid key length {}: expected 16, 24 or 32 bytes", self.0)
    }
}

impl std::error::Error for InvalidKeyLength {}

#[derive(Clone)]
enum Aes {
    Key128(Box<Aes128Gcm>),
    Key192(Box<AesGcm<Aes192, U12>>),
    Key256(Box<Aes256Gcm>),
}

/// An AES key. Its `Debug` output does not contain the key.
#[derive(Clone)]
pub struct Key {
    bytes: Vec<u8>,
    aes: Aes,
}

impl Key {
    /// Creates a key for AES-128, AES-192 or AES-256. Fails unless `bytes` is 16, 24 or 32 bytes
    /// long.
    pub fn new(bytes: &[u8]) -> Result<Self, InvalidKeyLength> {
        let wrong = |_| InvalidKeyLength(bytes.len());
        let aes = match bytes.len() {
            16 => Aes::Key128(Box::new(Aes128Gcm::new_from_slice(bytes).map_err(wrong)?)),
            24 => Aes::Key192(Box::new(AesGcm::new_from_slice(bytes).map_err(wrong)?)),
            _ => Aes::Key256(Box::new(Aes256Gcm::new_from_slice(bytes).map_err(wrong)?)),
        };
        Ok(Self { bytes: bytes.to_vec(), aes })
    }

    /// Returns the secret bytes.
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes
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
        let nonce = (&nonce).into();
        let tag = match &self.keys[usize::from(self.encryption.primary)].aes {
            Aes::Key128(aes) => {
                aes.encrypt_inout_detached(nonce, associated, text.as_mut_slice().into())
            }
            Aes::Key192(aes) => {
                aes.encrypt_inout_detached(nonce, associated, text.as_mut_slice().into())
            }
            Aes::Key256(aes) => {
                aes.encrypt_inout_detached(nonce, associated, text.as_mut_slice().into())
            }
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
