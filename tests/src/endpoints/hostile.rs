//! Generates hostile packets and TCP messages: well-formed with extreme values, mutated, truncated,
//! oversized, decompression bombs, and with the wrong key or label.

use std::{borrow::Cow, net::SocketAddr, sync::LazyLock};

use wavetank_applications::Config;
use wavetank_protocol::{
    Encryption, Key,
    rng::{CounterRng, Rng as _, RngKeys},
    serf::wire as serf,
    wire::{
        self, Bytes, MessageType, Text, compound, compress, label,
        lzw::Encoder,
        packet::{self, SendOptions},
        seal::{Cipher, NONCE, aes::Keyring},
        stream,
    },
};

/// A compressed message that expands to more than memberlist's limit.
static BOMB: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let message = vec![MessageType::User as u8; compress::MAX_DECOMPRESSED as usize + 1];
    let mut bomb = Vec::new();
    compress::wrap(&message, &mut Encoder::default(), &mut bomb);
    bomb
});

/// The node under attack, and the members that it knows.
#[derive(Clone, Debug)]
pub struct Target {
    /// Names and addresses that the node recognizes.
    pub members: Vec<(String, SocketAddr)>,
    /// The node's key, if any.
    pub key: Option<Key>,
    /// The node's label.
    pub label: String,
}

/// A deterministic source of hostile input.
pub struct Attacker {
    target: Target,
    rng: CounterRng,
    encoder: Encoder,
}

impl Attacker {
    /// Creates an attacker.
    pub fn new(target: Target, seed: u64) -> Self {
        Self { target, rng: RngKeys::new(seed).stream(0), encoder: Encoder::default() }
    }

    /// Returns a number below `bound`.
    pub fn below(&mut self, bound: usize) -> usize {
        self.rng.below(bound as u32) as usize
    }

    /// Returns a UDP packet.
    pub fn packet(&mut self) -> Vec<u8> {
        let mut message = self.message();
        while self.below(4) == 0 {
            let parts = [message, self.message(), self.message()]
                .map(|m| m[..m.len().min(20_000)].to_vec());
            message = Vec::new();
            compound::write(&parts, &mut message);
        }
        self.wrap(message, false)
    }

    /// Returns the bytes of a TCP request.
    pub fn request(&mut self) -> Vec<u8> {
        let (mut message, compat) = (Vec::new(), Config::default().compat);
        match self.below(8) {
            0 => message = self.message(),
            1 => {
                stream::StreamMessage::User(self.serf_message().into())
                    .encode(compat, &mut message);
            }
            _ => {
                let (count, state) = (self.below(5) as i64, self.serf_state());
                let [nodes, user_state_len] = [count, state.len() as i64]
                    .map(|n| if self.below(20) == 0 { self.number() as i64 } else { n });
                wire::PushPullHeader { nodes, user_state_len, join: self.below(2) == 0 }
                    .encode(compat, &mut message);
                for _ in 0..count {
                    let wire::Alive { incarnation, node: name, address, port, meta, versions } =
                        self.alive();
                    let state = self.below(9).saturating_sub(4) as i64;
                    wire::PushNodeState { name, address, port, meta, incarnation, state, versions }
                        .encode(compat, &mut message);
                }
                message.extend(state);
            }
        }
        self.wrap(message, true)
    }

    /// Adds the outer layers, and sometimes damages the result.
    fn wrap(&mut self, mut message: Vec<u8>, is_stream: bool) -> Vec<u8> {
        match self.below(10_000) {
            0 => message.clone_from(&BOMB),
            1..20 => (0..self.below(16)).for_each(|_| {
                compress::wrap(&std::mem::take(&mut message), &mut self.encoder, &mut message);
            }),
            20..30 => message.resize(self.below(70_000), 0x91),
            30..35 => {
                // A flood of empty Serf events, which compresses to a few kilobytes.
                message = vec![MessageType::User as u8, 3, 0x80];
                for copies in [255, 140] {
                    compound::write(&vec![std::mem::take(&mut message); copies], &mut message);
                }
                compress::wrap(&std::mem::take(&mut message), &mut self.encoder, &mut message);
            }
            35..3000 => self.mutate(&mut message),
            _ => {}
        }
        let [compresses, wrong_key, wrong_label, crc] =
            [5, 30, 30, 5].map(|odds| self.below(odds) == 0);
        let key = if wrong_key { Key::new(&[9; 16]).ok() } else { self.target.key.clone() };
        let (keys, version) = (Vec::from_iter(key), self.below(2) as u8);
        let mut keyring = Keyring {
            keys: &keys,
            encryption: Encryption { version, primary: 0, keys: 1 },
            nonce: [0; NONCE],
        };
        let options = SendOptions {
            compress: compresses.then_some(&mut self.encoder),
            crc,
            seal: (!keys.is_empty()).then_some((version, &mut keyring as &mut dyn Cipher)),
            label: if wrong_label { b"other" } else { self.target.label.as_bytes() },
        };
        let mut out = Vec::new();
        if is_stream {
            label::write(options.label, &mut out);
            stream::write(&message, options, &mut out);
        } else {
            packet::write(&message, options, &mut out);
        }
        if self.below(20) == 0 {
            self.mutate(&mut out);
        }
        out
    }

    fn mutate(&mut self, bytes: &mut Vec<u8>) {
        // msgpack headers of huge arrays, maps, strings and integers.
        const HEADERS: [u8; 6] = [0xdd, 0xdf, 0xdb, 0xc6, 0xcf, 0xd3];
        let at = self.below(bytes.len() + 1);
        match self.below(4) {
            0 => bytes.truncate(at),
            1 => _ = bytes.splice(at..at, [HEADERS[self.below(6)], 0xff, 0xff, 0xff, 0xff]),
            2 => _ = bytes.splice(at..at, self.blob()),
            _ => bytes.iter_mut().skip(at).take(1).for_each(|byte| *byte = self.below(256) as u8),
        }
    }

    fn number(&mut self) -> u64 {
        let extremes = [u64::MAX, u64::MAX - 1, 1 << 63, (1 << 63) - 1, 1 << 31, (1 << 32) - 1];
        if self.below(200) == 0 {
            extremes[self.below(6)]
        } else {
            {
                let bits = self.below(20);
                self.below(4 << bits) as u64
            }
        }
    }

    fn blob(&mut self) -> Vec<u8> {
        let len = [0, 1, 4, 6, 16, 40, 600][self.below(7)];
        (0..len).map(|_| self.below(256) as u8).collect()
    }

    fn bytes(&mut self) -> Bytes<'static> {
        (self.below(3) > 0).then(|| self.blob().into())
    }

    fn member(&mut self) -> (Text<'static>, Bytes<'static>, u16) {
        let [first, second] = [0; 2].map(|_| self.below(self.target.members.len()));
        let (name, mut address) = self.target.members[first].clone();
        let name = match self.below(8) {
            0 => self.blob(),
            1 => format!("stranger-{}", self.number()).into_bytes(),
            _ => name.into_bytes(),
        };
        if self.below(8) == 0 {
            address = self.target.members[second].1;
        }
        let ip = match address.ip() {
            std::net::IpAddr::V4(ip) if self.below(30) > 0 => Some(ip.octets().to_vec().into()),
            _ => self.bytes(),
        };
        (name.into(), ip, address.port())
    }

    fn alive(&mut self) -> wire::Alive<'static> {
        let (node, address, port) = self.member();
        let versions = [[1, 5, 2, 2, 5, 4], [1, 5, 2, 0, 0, 0]][self.below(2)].to_vec();
        let versions = if self.below(10) == 0 { self.bytes() } else { Some(versions.into()) };
        wire::Alive {
            incarnation: self.number() as u32,
            node,
            address,
            port,
            meta: self.bytes(),
            versions,
        }
    }

    fn message(&mut self) -> Vec<u8> {
        let (mut out, seq) = (Vec::new(), self.number() as u32);
        let (node, target, port) = self.member();
        let (source_node, source_address, source_port) = self.member();
        match self.below(12) {
            0 => {
                wire::Ping { seq, node, source_address, source_port, source_node }.encode(&mut out);
            }
            1 => wire::IndirectPing {
                seq,
                target,
                port,
                node,
                nack: seq % 2 == 0,
                source_address,
                source_port,
                source_node,
            }
            .encode(&mut out),
            2 => wire::Ack { seq, payload: Some(self.coordinate().into()) }.encode(&mut out),
            3 => wire::Nack { seq }.encode(&mut out),
            4 | 5 => self.alive().encode(&mut out),
            6 => wire::Accusation { incarnation: seq, node, from: source_node }
                .encode(MessageType::Suspect, &mut out),
            7 => wire::Accusation { incarnation: seq, node, from: source_node }
                .encode(MessageType::Dead, &mut out),
            _ => wire::Message::User(&self.serf_message()).encode(&mut out),
        }
        out
    }

    fn coordinate(&mut self) -> Vec<u8> {
        let dimensions = [8, 8, 8, 0, 100][self.below(5)];
        let mut float = || {
            [f64::NAN, f64::INFINITY, 1e300, -1.0, 0.0]
                .get(self.below(50))
                .copied()
                .unwrap_or(0.001)
        };
        let (vec, mut out) = ((0..dimensions).map(|_| float()).collect(), Vec::new());
        serf::Coordinate { vec, error: float(), adjustment: float(), height: float() }
            .encode(&mut out);
        out
    }

    fn serf_message(&mut self) -> Vec<u8> {
        const NAMES: [&str; 7] = [
            "deploy",
            "_serf_ping",
            "_serf_conflict",
            "_serf_install-key",
            "_serf_use-key",
            "_serf_remove-key",
            "_serf_list-keys",
        ];
        let (mut out, compat) = (Vec::new(), Config::default().compat);
        let (ltime, id, flags) = (self.number(), self.number() as u32, self.below(4) as u32);
        let (node, address, port) = self.member();
        let name: Text<'_> = NAMES[self.below(14).saturating_sub(7)].as_bytes().into();
        let payload = match self.below(3) {
            0 => Some(self.member().0),
            1 => {
                let mut request = Vec::new();
                serf::KeyRequest { key: self.bytes() }.encode(&mut request);
                Some(request.into())
            }
            _ => self.bytes(),
        };
        match self.below(6) {
            0 => serf::Leave { ltime, node, prune: flags == 0 }.encode(&mut out),
            1 => serf::Join { ltime, node }.encode(&mut out),
            2 => serf::UserEvent { ltime, name, payload, coalesce: flags == 0 }.encode(&mut out),
            3 => serf::QueryResponse { ltime, id, from: node, flags, payload }.encode(&mut out),
            4 => {
                let mut filter = self.blob();
                if self.below(2) == 0 {
                    let expr = b"()".repeat([1, 30, 2000][self.below(3)]).into();
                    filter.clear();
                    serf::Filter::Tag(serf::TagFilter { tag: name.clone(), expr })
                        .encode(&mut filter);
                }
                let filters = (self.below(4) == 0).then(|| vec![Cow::from(filter)]);
                let (relay_factor, timeout) =
                    (self.number() as u8, self.number().wrapping_mul(1_000_001) as i64);
                serf::Query {
                    ltime,
                    id,
                    address,
                    port,
                    source_node: node,
                    filters,
                    flags,
                    relay_factor,
                    timeout,
                    name,
                    payload,
                }
                .encode(compat, &mut out);
            }
            _ => {
                let address =
                    serf::UdpAddress { ip: address, port: port.into(), ..Default::default() };
                let header = serf::RelayHeader { address, name: node };
                serf::Relay { header, inner: self.serf_message().into() }.encode(compat, &mut out);
            }
        }
        out
    }

    fn serf_state(&mut self) -> Vec<u8> {
        let mut out = Vec::new();
        let events = |this: &mut Self| {
            let event = serf::BufferedEvent { name: this.member().0, payload: this.bytes() };
            Some(serf::EventsAtTime { ltime: this.number(), events: vec![event] })
        };
        let state = serf::State {
            ltime: self.number(),
            status_ltimes: (0..self.below(4)).map(|_| (self.member().0, self.number())).collect(),
            left_members: (0..self.below(3)).map(|_| self.member().0).collect(),
            event_ltime: self.number(),
            events: (0..self.below(3)).map(|_| events(self)).collect(),
            query_ltime: self.number(),
        };
        state.encode(&mut out);
        out
    }
}
