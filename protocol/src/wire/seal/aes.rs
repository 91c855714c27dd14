//! AES-GCM encryption and the keyring (`keyring.go`).

use std::fmt;

use aes_gcm::{
    Aes128Gcm, Aes256Gcm, AesGcm, KeyInit as _,
    aead::{AeadInOut as _, consts::U12},
    aes::Aes192,
};

use super::{Cipher, NONCE, TAG};

/// The error for a key that is not 16, 24 or 32 bytes long.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InvalidKeyLength(pub usize);

impl fmt::Display for InvalidKeyLength {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "invalid key length {}: expected 16, 24 or 32 bytes", self.0)
    }
}

impl std::error::Error for InvalidKeyLength {}

enum Aes {
    Key128(Box<Aes128Gcm>),
    Key192(Box<AesGcm<Aes192, U12>>),
    Key256(Box<Aes256Gcm>),
}

/// A list of keys. Any key can decrypt, and the first (primary) key encrypts.
pub struct Keyring {
    keys: Vec<(Vec<u8>, Aes)>,
    nonces: Box<dyn FnMut() -> [u8; NONCE]>,
}

impl fmt::Debug for Keyring {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Keyring({} keys)", self.keys.len())
    }
}

impl Keyring {
    /// Creates a keyring with one key. `nonces` must never return the same value twice. Fails if
    /// the key length is invalid.
    pub fn new(
        primary: &[u8],
        nonces: impl FnMut() -> [u8; NONCE] + 'static,
    ) -> Result<Self, InvalidKeyLength> {
        let mut ring = Self { keys: Vec::new(), nonces: Box::new(nonces) };
        ring.add(primary)?;
        Ok(ring)
    }

    /// Adds a key unless it is already installed. Fails if the key length is invalid.
    pub fn add(&mut self, key: &[u8]) -> Result<(), InvalidKeyLength> {
        let wrong = |_| InvalidKeyLength(key.len());
        let aes = match key.len() {
            16 => Aes::Key128(Box::new(Aes128Gcm::new_from_slice(key).map_err(wrong)?)),
            24 => Aes::Key192(Box::new(AesGcm::new_from_slice(key).map_err(wrong)?)),
            _ => Aes::Key256(Box::new(Aes256Gcm::new_from_slice(key).map_err(wrong)?)),
        };
        if !self.keys.iter().any(|(known, _)| known == key) {
            self.keys.push((key.to_vec(), aes));
        }
        Ok(())
    }

    /// Makes an installed key the primary key. Returns `false` if the key is not installed.
    pub fn use_key(&mut self, key: &[u8]) -> bool {
        let Some(i) = self.keys.iter().position(|(known, _)| known == key) else {
            return false;
        };
        let key = self.keys.remove(i);
        self.keys.insert(0, key);
        true
    }

    /// Removes a key. Returns `false` if it is the primary key, which cannot be removed.
    pub fn remove(&mut self, key: &[u8]) -> bool {
        if self.keys[0].0 == key {
            return false;
        }
        self.keys.retain(|(known, _)| known != key);
        true
    }
}

impl Cipher for Keyring {
    fn nonce(&mut self) -> [u8; NONCE] {
        (self.nonces)()
    }

    fn encrypt(&self, nonce: [u8; NONCE], associated: &[u8], text: &mut Vec<u8>) {
        let nonce = (&nonce).into();
        let tag = match &self.keys[0].1 {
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
        self.keys.iter().find_map(|(_, aes)| {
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
