//! Tests encrypted messages against Go's output, and the keyring (memberlist 12.6).

use super::{
    examples::{encoded, push_pull, suspect},
    hex,
};
use crate::{
    config::{Compat, Encryption},
    wire::{
        Malformed,
        packet::{self, ReceiveOptions, SendOptions},
        seal::aes::{Key, Keyring},
        stream,
    },
};

/// Returns a keyring whose first key is the primary key.
fn ring(keys: &[&[u8]]) -> Keyring<'static> {
    let encryption = Encryption { version: 1, primary: 0, keys: (1 << keys.len()) - 1 };
    let keys: Vec<Key> =
        keys.iter().map(|key| Key::new(key).expect("the key has a valid length")).collect();
    Keyring { keys: keys.leak(), encryption, nonce: std::array::from_fn(|at| at as u8) }
}

const KEY: &[u8] = b"0123456789abcdef";

#[track_caller]
fn check(version: u8, label: &[u8], expected: &str) {
    let message = encoded(&suspect());
    let expected = hex(expected);
    let mut keys = ring(&[KEY]);
    let mut out = Vec::new();
    let sending = SendOptions { label, seal: Some((version, &mut keys)), ..SendOptions::default() };
    packet::write(&message, sending, &mut out);
    assert_eq!(out, expected);

    // A keyring that has the key as a secondary key also decrypts the packet.
    let keys = ring(&[&[9; 32], KEY]);
    let receiving = ReceiveOptions {
        cipher: Some(&keys),
        verify_incoming: true,
        label,
        skip_label_check: false,
    };
    assert_eq!(packet::read(&out, &receiving).as_deref(), Ok(&message[..]));
    let stranger = ring(&[&[9; 24]]);
    let receiving = ReceiveOptions { cipher: Some(&stranger), ..receiving };
    assert_eq!(packet::read(&out, &receiving), Err(Malformed::Key));
    assert!(packet::read(&message, &ReceiveOptions { label: b"", ..receiving }).is_err());
    let lenient = ReceiveOptions { label: b"", verify_incoming: false, ..receiving };
    assert_eq!(packet::read(&message, &lenient).as_deref(), Ok(&message[..]));
}

#[test]
fn e9_encrypted_packets_match_the_go_encoding() {
    check(
        1,
        b"",
        "01000102030405060708090a0bfebc605b6c1b56948616ac53aef8d15f6eb6239368dd4bef39068e964dc59a
         e2fdbed518dc35fd938355ce4cc79b60",
    );
    check(
        0,
        b"",
        "00000102030405060708090a0bfebc605b6c1b56948616ac53aef8d15f6eb6239368dd4bef39068e964dc59a
         6d956f07a854c9194ffaf2c090e9777bf6",
    );
    check(
        1,
        b"lbl",
        "f4036c626c01000102030405060708090a0bfebc605b6c1b56948616ac53aef8d15f6eb6239368dd4bef3906
         8e964dc59ae96de9c5b5a938df0805723079c15414",
    );
}

#[test]
fn e10_encrypted_streams_match_the_go_encoding() {
    let mut message = Vec::new();
    push_pull().encode(Compat::Head, &mut message);
    let mut keys = ring(&[KEY]);
    let mut out = Vec::new();
    let sending = SendOptions { seal: Some((1, &mut keys)), ..SendOptions::default() };
    stream::write(&message, sending, &mut out);
    let expected = hex(
        "0a000000c101000102030405060708090a0bfbbc6057711d55f54d68687ea5e8b28155a4328854c72b3f12258f
         9dea2c0f2d3a73ed4afaee98c6c16ec9fd1f1f3340170b664037d50e1376c848c00913b22f1220c9eb5bbf389a
         53f5aa32cc0b79f12aebae3a6c30d600aa4ec1c8451435aa86593ea29ccd83c07153099675b1fbc2af3628e696
         5fa02c534ff8a219b072dbfa25a57b329e0b47124b0286f803b492bf613156b504067798069a7f4c20af22f9d6
         dca1d4b53cad9aa75376b71d14b4f560ab22",
    );
    assert_eq!(out, expected);
    let receiving =
        ReceiveOptions { cipher: Some(&keys), verify_incoming: true, ..ReceiveOptions::default() };
    assert_eq!(stream::read(&out, &receiving).as_deref(), Ok(&message[..]));
    assert_eq!(stream::read(&out[..197], &receiving), Err(Malformed::Truncated));
    assert_eq!(stream::read(&message, &receiving), Err(Malformed::Encryption));
    assert_eq!(stream::read(&out, &ReceiveOptions::default()), Err(Malformed::Encryption));
}
