//! Translates between bytes on a real network and the state machine's IDs.
//!
//! [`crate::wire`] defines the format. The [`Codec`] adds the tables that the state machine does
//! without: keys, labels, metadata and message contents. A [`Directory`] maps names and addresses,
//! and decides which ones are accepted. The library's endpoints and `wavetank serve` each have one.

mod packets;
mod serf;
mod streams;

use std::{
    collections::{BTreeMap, VecDeque},
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use rand_chacha::{
    ChaCha20Rng,
    rand_core::{Rng as _, SeedableRng as _},
};

use crate::{
    config::Config,
    intern::LiveIds,
    member::{AddressId, Attributes, AttributesId, Interner, MemberId},
    serf::{
        Config as SerfConfig,
        lamport::LTime,
        payloads::Answer,
        tags::{META_MAX_SIZE, ROLE_ONLY_PROTOCOL},
    },
    sizes::content,
    tables::Tables,
    wire::{
        Bytes,
        lzw::Encoder,
        packet::{ReceiveOptions, SendOptions},
        seal::{
            Cipher, NONCE,
            aes::{Key, Keyring, random_bytes},
        },
    },
};

pub use packets::DecodedPacket;
pub use streams::{DecodedStream, Direction, StreamFailure, release};

/// The maximum length of a member's name, in bytes.
pub const MAX_NAME_BYTES: usize = 512;
/// The maximum number of keys, which is the width of a keyring's bitmask.
pub const MAX_KEYS: usize = 64;

/// Maps names and addresses to IDs. The codec drops a message if a lookup returns `None`.
pub trait Directory {
    /// Returns the tables that the IDs refer to.
    fn tables(&mut self) -> Tables<'_>;

    /// Returns the ID of a name.
    fn member(&mut self, name: &str) -> Option<MemberId>;

    /// Returns the ID of an address.
    fn address(&mut self, address: SocketAddr) -> Option<AddressId>;

    /// Returns the IDs of a member that is reported to be alive at an address.
    fn admit(
        &mut self,
        name: &str,
        address: SocketAddr,
        _: &Announcement,
    ) -> Option<(MemberId, AddressId)> {
        self.member(name).zip(self.address(address))
    }

    /// Returns the address that an ID stands for.
    fn socket_address(&mut self, address: AddressId) -> Option<SocketAddr>;
}

/// The node on whose behalf the codec encodes or decodes.
#[derive(Clone, Copy, Debug)]
pub struct LocalNode<'a> {
    /// The node's memberlist settings.
    pub config: &'a Config,
    /// The node's Serf settings, if it runs Serf.
    pub serf: Option<&'a SerfConfig>,
    /// The node's name.
    pub member: MemberId,
    /// The node's address.
    pub address: AddressId,
    /// Whether the node compresses what it sends.
    pub compress: bool,
}

/// The parts of an alive message that must be passed on unchanged. memberlist refutes a message
/// about itself that differs in any of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Announcement {
    /// The metadata.
    pub meta: Vec<u8>,
    /// `PMin, PMax, PCur, DMin, DMax, DCur`.
    pub versions: Vec<u8>,
    /// Whether an IPv4 address is encoded in 16 bytes.
    is_mapped: bool,
}

/// A translator between bytes and IDs.
#[derive(Debug)]
pub struct Codec {
    /// How the application answers the queries that arrive from the network.
    pub answer: Option<Answer>,
    /// Whether user messages are dropped unless they belong to Serf.
    pub ignores_user_messages: bool,
    /// The maximum number of members in a push/pull message.
    pub max_members: u32,
    /// The keys that keep their number even if the local node has not installed them, as a bitmask.
    pub pinned_keys: u64,
    /// The number of bytes decoded so far, after decompression. The owner may reset it.
    pub decoded_bytes: usize,
    /// All keys, by number.
    keys: Vec<Key>,
    /// The key number that was reassigned last.
    last_reassigned: usize,
    /// All labels, by ID.
    labels: Vec<String>,
    nonces: ChaCha20Rng,
    encoder: Encoder,
    announcements: BTreeMap<(MemberId, AttributesId), Announcement>,
    /// The bytes of user messages by ID, and the reverse.
    messages: BTreeMap<u32, Arc<[u8]>>,
    message_ids: BTreeMap<Arc<[u8]>, u32>,
    /// The Lamport times and IDs of the most recent internal queries that were sent. A response does
    /// not say what kind of query it answers.
    internal_queries: VecDeque<(LTime, u32)>,
}

impl Codec {
    /// Creates a codec. `keys` and `labels` are indexed by the numbers in the nodes' settings.
    pub fn new(keys: Vec<Key>, labels: Vec<String>) -> Self {
        Self {
            answer: None,
            ignores_user_messages: false,
            max_members: crate::wire::stream::MAX_NODES,
            pinned_keys: 0,
            decoded_bytes: 0,
            keys,
            last_reassigned: 0,
            labels,
            nonces: ChaCha20Rng::from_seed(random_bytes()),
            encoder: Encoder::default(),
            announcements: BTreeMap::new(),
            messages: BTreeMap::new(),
            message_ids: BTreeMap::new(),
            internal_queries: VecDeque::new(),
        }
    }

    /// Returns a node's keyring, or `None` if it does not use encryption.
    pub fn keyring(&self, config: &Config) -> Option<Keyring<'_>> {
        Some(Keyring { keys: &self.keys, encryption: config.encryption?, nonce: [0; NONCE] })
    }

    /// Returns a key's number, assigning one if the key is new. Returns `None` if all numbers are
    /// pinned or in use by `config`.
    pub fn key_number(&mut self, key: Key, config: &Config) -> Option<u8> {
        if let Some(number) = self.keys.iter().position(|known| *known == key) {
            return Some(number as u8);
        }
        if self.keys.len() < MAX_KEYS {
            self.keys.push(key);
            return Some(self.keys.len() as u8 - 1);
        }
        let in_use = self.pinned_keys | config.encryption.map_or(0, |keyring| keyring.keys);
        let mut numbers = (1..=MAX_KEYS).map(|i| (self.last_reassigned + i) % MAX_KEYS);
        self.last_reassigned = numbers.find(|number| in_use >> number & 1 == 0)?;
        self.keys[self.last_reassigned] = key;
        Some(self.last_reassigned as u8)
    }

    /// Interns the attributes with which the local node announces `meta`.
    pub fn own_attributes(
        &mut self,
        interner: &mut Interner,
        local: LocalNode<'_>,
        meta: Vec<u8>,
    ) -> AttributesId {
        let versions = versions(local, local.config.protocol_version);
        let announcement = Announcement { meta, versions, is_mapped: false };
        self.intern_announcement(interner, (local.member, local.address), announcement)
    }

    /// Returns the metadata that a member announced with these attributes.
    pub fn meta(&self, member: MemberId, attributes: AttributesId) -> &[u8] {
        self.announcements.get(&(member, attributes)).map_or(&[], |known| &known.meta)
    }

    /// Returns the ID of a user message that does not belong to Serf, adding it if it is new.
    pub fn intern_message(&mut self, interner: &mut Interner, bytes: &[u8]) -> u32 {
        self.message_ids.get(bytes).copied().unwrap_or_else(|| {
            let id = interner.add_user_message(bytes.len() as u32);
            self.remember_message(id, bytes);
            id
        })
    }

    /// Returns the bytes of a user message that was decoded or interned.
    pub fn message(&self, id: u32) -> &[u8] {
        self.messages.get(&id).map_or(&[], |bytes| bytes)
    }

    /// Frees everything that is not live.
    pub fn retain(&mut self, live: &LiveIds) {
        self.announcements.retain(|(member, attributes), _| {
            live.members.contains(member.0) && live.attributes.contains(attributes.0)
        });
        self.messages.retain(|id, _| live.messages.contains(*id));
        self.message_ids.retain(|_, id| live.messages.contains(*id));
    }

    fn remember_message(&mut self, id: u32, bytes: &[u8]) {
        let bytes: Arc<[u8]> = bytes.into();
        self.message_ids.insert(Arc::clone(&bytes), id);
        self.messages.insert(id, bytes);
    }

    /// Returns the ID of a received user message, or `None` if the local node ignores it.
    fn decode_user(
        &mut self,
        directory: &mut dyn Directory,
        local: LocalNode<'_>,
        bytes: &[u8],
    ) -> Option<u32> {
        if local.serf.is_some() {
            self.decode_serf(directory, local.config, bytes)
        } else {
            (!self.ignores_user_messages)
                .then(|| self.intern_message(directory.tables().interner, bytes))
        }
    }

    /// Interns the fields of an alive message or of an alive entry in a member list.
    fn decode_alive(
        &mut self,
        directory: &mut dyn Directory,
        name: &[u8],
        (ip, port): (&Bytes<'_>, u16),
        meta: &Bytes<'_>,
        versions: &Bytes<'_>,
    ) -> Option<(MemberId, AttributesId)> {
        let [meta, versions] = [meta, versions].map(|bytes| bytes.as_deref().unwrap_or_default());
        if meta.len() > META_MAX_SIZE {
            return None;
        }
        let announcement = Announcement {
            meta: meta.to_vec(),
            versions: versions.iter().take(6).copied().collect(),
            is_mapped: ip.as_ref().is_some_and(|ip| ip.len() == 16),
        };
        let ids = directory.admit(decode_name(name)?, decode_address(ip, port)?, &announcement)?;
        Some((ids.0, self.intern_announcement(directory.tables().interner, ids, announcement)))
    }

    fn intern_announcement(
        &mut self,
        interner: &mut Interner,
        (member, address): (MemberId, AddressId),
        announcement: Announcement,
    ) -> AttributesId {
        let own = (member, AttributesId(0))..=(member, AttributesId(u32::MAX));
        let known = self.announcements.range(own).find(|(_, known)| **known == announcement);
        let attributes = match known {
            Some((&(_, id), _)) => Attributes { address, ..interner.attributes(id) },
            None => Attributes {
                address,
                // The ID covers the versions too, so even empty metadata needs one of its own.
                meta: interner.new_meta(1),
                meta_len: announcement.meta.len() as u16,
                protocol: announcement.versions.get(2).copied().unwrap_or_default(),
            },
        };
        let id = interner.intern_attributes(attributes);
        self.announcements.insert((member, id), announcement);
        id
    }

    /// Returns the IP address, port, metadata and versions of a member with these attributes.
    fn encode_alive(
        &mut self,
        directory: &mut dyn Directory,
        local: LocalNode<'_>,
        (member, id): (MemberId, AttributesId),
    ) -> Option<(Bytes<'static>, u16, Bytes<'_>, Bytes<'_>)> {
        let attributes = directory.tables().interner.attributes(id);
        let address = directory.socket_address(attributes.address)?;
        let Announcement { meta, versions, is_mapped } = self
            .announcements
            .entry((member, id))
            .or_insert_with(|| simulated_announcement(&directory.tables(), local, attributes));
        let ip = match address.ip() {
            IpAddr::V4(ip) if *is_mapped => ip.to_ipv6_mapped().into(),
            ip => ip,
        };
        let meta = (!meta.is_empty()).then(|| meta[..].into());
        Some((encode_ip(ip), address.port(), meta, Some(versions[..].into())))
    }

    /// Calls `write` with the layers that a node puts around a message.
    fn with_send_options(&mut self, local: LocalNode<'_>, write: impl FnOnce(SendOptions<'_>)) {
        let encryption = local.config.encryption.filter(|_| local.config.gossip_verify_outgoing);
        let mut nonce = [0; NONCE];
        self.nonces.fill_bytes(&mut nonce);
        let mut keyring =
            encryption.map(|encryption| Keyring { keys: &self.keys, encryption, nonce });
        write(SendOptions {
            compress: local.compress.then_some(&mut self.encoder),
            crc: false,
            seal: keyring.as_mut().map(|ring| (ring.encryption.version, ring as &mut dyn Cipher)),
            label: self.labels[usize::from(local.config.label.id)].as_bytes(),
        });
    }

    /// Calls `read` with the layers that a node expects around a message.
    fn with_receive_options<R>(
        &self,
        config: &Config,
        read: impl FnOnce(&ReceiveOptions<'_>) -> R,
    ) -> R {
        let keyring = self.keyring(config);
        read(&ReceiveOptions {
            cipher: keyring.as_ref().map(|ring| ring as &dyn Cipher),
            verify_incoming: config.gossip_verify_incoming,
            label: self.labels[usize::from(config.label.id)].as_bytes(),
            skip_label_check: config.skip_inbound_label_check,
        })
    }
}

/// Returns the versions that a node announces (`memberlist.go: setAlive`, `serf/serf.go: Create`).
fn versions(local: LocalNode<'_>, protocol: u8) -> Vec<u8> {
    let delegate = local.serf.map_or([0; 3], |serf| [2, 5, serf.serf_protocol_version]);
    [[1, 5, protocol], delegate].concat()
}

/// Makes up the bytes for attributes that the simulator tracks only by ID. Different IDs get
/// different bytes.
fn simulated_announcement(
    tables: &Tables<'_>,
    local: LocalNode<'_>,
    of: Attributes,
) -> Announcement {
    let payloads = &tables.serf.payloads;
    let meta = match local.serf {
        Some(serf) if serf.serf_protocol_version == ROLE_ONLY_PROTOCOL => {
            payloads.tags(of.meta).first().map_or(Vec::new(), |(_, role)| role.clone().into())
        }
        Some(_) => payloads.encode_tags(of.meta),
        None => {
            let mut meta = Vec::new();
            content::meta(of.meta, of.meta_len, &mut meta);
            let digits = of.meta.to_string();
            meta.iter_mut().rev().zip(digits.bytes().rev()).for_each(|(byte, digit)| *byte = digit);
            meta
        }
    };
    let is_mapped = tables.interner.address_bytes() == 16;
    Announcement { meta, versions: versions(local, of.protocol), is_mapped }
}

/// Returns a name as text, or `None` if it is empty, too long or not UTF-8.
fn decode_name(name: &[u8]) -> Option<&str> {
    str::from_utf8(name).ok().filter(|name| (1..=MAX_NAME_BYTES).contains(&name.len()))
}

fn decode_member(directory: &mut dyn Directory, name: &[u8]) -> Option<MemberId> {
    directory.member(decode_name(name)?)
}

fn encode_member(directory: &mut dyn Directory, member: MemberId) -> crate::wire::Text<'static> {
    directory.tables().interner.name(member).as_bytes().to_vec().into()
}

/// Returns an address in its [canonical] form, or `None` if it has no valid IP address or port.
fn decode_address(ip: &Bytes<'_>, port: u16) -> Option<SocketAddr> {
    let ip = ip.as_deref().filter(|_| port > 0)?;
    let ip =
        <[u8; 4]>::try_from(ip).map(IpAddr::from).or(<[u8; 16]>::try_from(ip).map(IpAddr::from));
    Some(canonical(SocketAddr::new(ip.ok()?, port)))
}

/// Converts an IPv4-mapped IPv6 address to IPv4, so that each address has one form.
pub fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

#[expect(clippy::unnecessary_wraps, reason = "`Bytes` is the type of a message field")]
fn encode_ip(ip: IpAddr) -> Bytes<'static> {
    Some(match ip {
        IpAddr::V4(ip) => ip.octets().to_vec().into(),
        IpAddr::V6(ip) => ip.octets().to_vec().into(),
    })
}

fn encode_address(directory: &mut dyn Directory, id: AddressId) -> Option<(Bytes<'static>, u16)> {
    directory.socket_address(id).map(|address| (encode_ip(address.ip()), address.port()))
}
