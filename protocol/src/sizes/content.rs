//! Synthetic bytes for addresses, metadata and payloads, which the simulation tracks only by ID.
//!
//! A message's compressed length depends on its content, so the bytes resemble production data:
//!
//! - Addresses are consecutive private IPv4 addresses with memberlist's default port.
//! - Metadata resembles the tags of a Consul server. It is identical for all members, except that
//!   long metadata includes a unique 36-character ID. Random or encrypted metadata would compress
//!   less well.
//! - User message payloads are incompressible random bytes, unless the delegate describes their
//!   content ([`SharedDelegateData`](super::SharedDelegateData)).
//!
//! The bytes are a pure function of the ID.

use std::borrow::Cow;

use crate::{
    config::Compat,
    member::{Interner, MemberId, PORT},
    rng::folded_multiply,
    wire::{
        Accusation, Alive, MessageType, Ping, PushNodeState,
        message::{Bytes, IndirectPing},
    },
};

/// `PMin, PMax, PCur, DMin, DMax, DCur` as sent by all releases since v0.2.0, with no delegate
/// versions.
const VERSIONS: [u8; 6] = [1, 5, 2, 0, 0, 0];
/// The minimum length of metadata that includes an ID.
const MIN_LEN_WITH_ID: u16 = 64;
/// The length of an ID (a UUID) in characters.
const ID_LEN: usize = 36;
/// The first tag; the id follows it.
const FIRST_TAG: &[u8] = b"role=node,";
/// The remaining tags, which are identical for all members and repeat to fill long metadata.
const TAGS: &[u8] = b"dc=dc1,segment=,vsn=2,vsn_min=2,vsn_max=3,build=1.16.0:4e6b1c2f,acls=0,\
    rack=r12,region=eu-west,tier=standard,owner=platform,os=linux,arch=amd64,";

const SALT: u64 = 0x8cb9_2ba7_2f3d_8dd7;

/// A member's name and address as they appear in messages.
#[derive(Clone, Copy, Debug)]
pub struct NodeInfo<'a> {
    /// The member's name.
    pub name: &'a str,
    /// The member's address ID.
    pub address: u32,
    /// The address length in bytes: 4 or 16.
    pub address_bytes: u8,
}

impl<'a> NodeInfo<'a> {
    /// Returns a member's name and address. The address ID equals the member ID.
    pub fn of(interner: &'a Interner, member: MemberId) -> Self {
        let (name, address_bytes) = (interner.name(member), interner.address_bytes());
        Self { name, address: member.0, address_bytes }
    }

    /// Returns the address in wire format.
    pub fn address(&self) -> Address {
        let host = (self.address + 1) & 0x00ff_ffff;
        let mut bytes = [0; 16];
        bytes[10..12].fill(0xff);
        bytes[12..].copy_from_slice(&(10 << 24 | host).to_be_bytes());
        Address { bytes, start: if self.address_bytes == 4 { 12 } else { 0 } }
    }
}

/// An address in wire format: a 4-byte IPv4 address or its IPv4-mapped IPv6 form.
pub struct Address {
    bytes: [u8; 16],
    start: usize,
}

impl Address {
    /// Returns the address as a message field.
    pub fn bytes(&self) -> Bytes<'_> {
        non_empty(&self.bytes[self.start..])
    }
}

/// Overwrites `out` with `len` bytes of metadata for the ID `number`.
pub fn meta(number: u32, len: u16, out: &mut Vec<u8>) {
    out.clear();
    out.extend_from_slice(FIRST_TAG);
    if len >= MIN_LEN_WITH_ID {
        out.extend_from_slice(b"id=");
        for i in 0..ID_LEN {
            let digit = word(number, i as u64) % 16;
            out.push(if matches!(i, 8 | 13 | 18 | 23) {
                b'-'
            } else {
                b"0123456789abcdef"[digit as usize]
            });
        }
        out.push(b',');
    }
    while out.len() < usize::from(len) {
        out.extend_from_slice(TAGS);
    }
    out.truncate(len.into());
}

/// Appends a random payload of `len` bytes for the ID `number`.
pub fn payload(number: u32, len: u32, out: &mut Vec<u8>) {
    out.extend((0..u64::from(len)).map(|i| (word(number, i) >> 56) as u8));
}

/// Appends a text payload of `len` bytes for the ID `number`. The text consists of name-value
/// pairs, like the output of a monitoring script.
pub fn text_payload(number: u32, len: u32, out: &mut Vec<u8>) {
    const WORDS: [&str; 12] = [
        "load=", "cpu=", "mem=", "disk=", "up=", "version=", "state=", "count=", "build=", "zone=",
        "queue=", "leader=",
    ];
    let end = out.len() + len as usize;
    for i in 0.. {
        if out.len() >= end {
            break;
        }
        let word = word(number, i);
        out.extend_from_slice(WORDS[(word >> 32) as usize % WORDS.len()].as_bytes());
        out.extend_from_slice(format!("{}.{:02} ", word % 997, (word >> 16) % 100).as_bytes());
    }
    out.truncate(end);
}

/// Appends an alive message.
pub fn alive(node: NodeInfo<'_>, incarnation: u32, meta: &[u8], out: &mut Vec<u8>) {
    let address = node.address();
    let alive = Alive {
        incarnation,
        node: node.name.as_bytes().into(),
        address: address.bytes(),
        port: PORT,
        meta: non_empty(meta),
        versions: non_empty(&VERSIONS),
    };
    alive.encode(out);
}

/// Appends a suspect or a dead message.
pub fn accusation(kind: MessageType, node: &str, from: &str, incarnation: u32, out: &mut Vec<u8>) {
    let (node, from) = (node.as_bytes().into(), from.as_bytes().into());
    Accusation { incarnation, node, from }.encode(kind, out);
}

/// Appends a ping from `source`.
pub fn ping(seq: u32, node: &str, source: NodeInfo<'_>, out: &mut Vec<u8>) {
    let source_address = source.address();
    let ping = Ping {
        seq,
        node: node.as_bytes().into(),
        source_address: source_address.bytes(),
        source_port: PORT,
        source_node: source.name.as_bytes().into(),
    };
    ping.encode(out);
}

/// Appends an indirect ping in which `source` requests a ping to `target`.
pub fn indirect_ping(seq: u32, target: NodeInfo<'_>, source: NodeInfo<'_>, out: &mut Vec<u8>) {
    let (target_address, source_address) = (target.address(), source.address());
    let ping = IndirectPing {
        seq,
        target: target_address.bytes(),
        port: PORT,
        node: target.name.as_bytes().into(),
        nack: true,
        source_address: source_address.bytes(),
        source_port: PORT,
        source_node: source.name.as_bytes().into(),
    };
    ping.encode(out);
}

/// Appends the record of an alive member in a state list.
pub fn node_state(node: NodeInfo<'_>, incarnation: u32, meta: &[u8], out: &mut Vec<u8>) {
    let address = node.address();
    let record = PushNodeState {
        name: node.name.as_bytes().into(),
        address: address.bytes(),
        port: PORT,
        meta: non_empty(meta),
        incarnation,
        state: 0,
        versions: non_empty(&VERSIONS),
    };
    record.encode(Compat::Head, out);
}

/// Returns `bytes` as a message field, or nil if it is empty.
fn non_empty(bytes: &[u8]) -> Bytes<'_> {
    if bytes.is_empty() { None } else { Some(Cow::Borrowed(bytes)) }
}

/// Returns random word `i` of the payload or UUID identified by `number`.
pub fn word(number: u32, i: u64) -> u64 {
    folded_multiply(
        folded_multiply(u64::from(number) ^ SALT, i ^ SALT.rotate_left(29)),
        SALT.rotate_left(47),
    )
}
