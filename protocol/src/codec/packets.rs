//! Translates UDP packets.

use std::net::SocketAddr;

use super::{
    Codec, Directory, LocalNode, canonical, decode_address, decode_member, encode_address,
    encode_member,
};
use crate::{
    member::{AddressId, MemberId, MemberState, Status},
    message::{AckPayload, Envelope, Message, MessageKind, Packet, Primary, Purpose},
    serf::{self, coordinate::Coordinate},
    wire::{self, Malformed, MessageType, compound, packet},
};

/// The maximum number of messages that are read from a packet. Only nested compound messages can
/// hold more than 255.
const MAX_MESSAGES: usize = 4096;

/// The contents of a received packet.
#[derive(Clone, Debug, Default)]
pub struct DecodedPacket {
    /// The probe messages, each with its ack payload. memberlist sends at most one.
    probes: Vec<(Primary, Option<AckPayload>)>,
    /// The other messages.
    pub messages: Vec<Message>,
    /// The first error in a part of the packet. The other parts are still valid.
    pub error: Option<Malformed>,
    envelope: Envelope,
    len: u32,
}

impl DecodedPacket {
    /// Returns one packet for each probe message, or a single one if there are none. The first
    /// carries the other messages and the entire length.
    pub fn packets(&self) -> impl Iterator<Item = Packet<'_>> {
        let gossip = self.probes.is_empty().then_some((Primary::None, None));
        self.probes.iter().copied().chain(gossip).enumerate().map(|(i, (primary, payload))| {
            let (messages, len) =
                if i == 0 { (&self.messages[..], self.len) } else { (&[][..], 0) };
            let purpose = if primary == Primary::None { Purpose::Gossip } else { Purpose::Probe };
            Packet { primary, messages, payload, envelope: self.envelope, len, purpose }
        })
    }
}

impl Codec {
    /// Decodes a packet that arrived from `from`. Fails if its label, encryption or checksum is
    /// wrong for the local node.
    pub fn decode_packet(
        &mut self,
        directory: &mut dyn Directory,
        local: LocalNode<'_>,
        from: SocketAddr,
        bytes: &[u8],
    ) -> Result<DecodedPacket, Malformed> {
        let config = local.config;
        let opened = self.with_receive_options(config, |options| packet::read(bytes, options))?;
        // The label and key have been checked, so use an envelope that the node accepts.
        let label = if config.skip_inbound_label_check { 0 } else { config.label.id };
        let envelope =
            Envelope { label, key: config.encryption.map_or(0, |ring| ring.primary + 1) };
        let len = bytes.len() as u32;
        let mut decoded = DecodedPacket { envelope, len, ..DecodedPacket::default() };
        packet::messages(&opened, &mut |message| match message {
            Ok(message) => {
                self.decoded_bytes += stored_len(&message);
                if let Some(probe) = decode_probe(directory, local, from, &message) {
                    decoded
                        .probes
                        .extend((decoded.probes.len() < compound::MAX_PARTS).then_some(probe));
                } else if decoded.messages.len() < MAX_MESSAGES {
                    decoded.messages.extend(self.decode_gossip(directory, local, &message));
                }
            }
            Err(error) => _ = decoded.error.get_or_insert(error),
        });
        Ok(decoded)
    }

    fn decode_gossip(
        &mut self,
        directory: &mut dyn Directory,
        local: LocalNode<'_>,
        message: &wire::Message<'_>,
    ) -> Option<Message> {
        let (claim, status) = match message {
            wire::Message::Alive(alive) => {
                let wire::Alive { incarnation, node, address, port, meta, versions } = alive;
                let (member, attributes) =
                    self.decode_alive(directory, node, (address, *port), meta, versions)?;
                let (status, incarnation) = (Status::Alive, *incarnation);
                let state = MemberState { member, status, incarnation, attributes };
                return Some(Message::alive(directory.tables().interner.intern_state(state)));
            }
            wire::Message::User(bytes) => {
                return self.decode_user(directory, local, bytes).map(Message::user);
            }
            wire::Message::Suspect(claim) => (claim, Status::Suspect),
            wire::Message::Dead(claim) => (claim, Status::Dead),
            _ => return None,
        };
        let member = decode_member(directory, &claim.node)?;
        let from = decode_member(directory, &claim.from)?;
        let id = directory.tables().interner.intern_accusation(member, status, claim.incarnation);
        Some(if status == Status::Dead {
            Message::dead(id, from)
        } else {
            Message::suspect(id, from)
        })
    }

    /// Encodes a packet. The result has several packets only if there are more messages than a
    /// compound message can hold.
    pub fn encode_packet(
        &mut self,
        directory: &mut dyn Directory,
        local: LocalNode<'_>,
        packet: &Packet<'_>,
    ) -> Vec<Vec<u8>> {
        let mut parts = Vec::from_iter(encode_probe(directory, local, packet));
        parts.extend(
            packet.messages.iter().filter_map(|&m| self.encode_gossip(directory, local, m)),
        );
        let crc = packet.primary == Primary::None;
        let encode = |parts: &[Vec<u8>]| {
            let (mut message, mut out) = (Vec::new(), Vec::new());
            match parts {
                [only] => message.clone_from(only),
                parts => compound::write(parts, &mut message),
            }
            self.with_send_options(local, |options| {
                packet::write(&message, packet::SendOptions { crc, ..options }, &mut out);
            });
            out
        };
        parts.chunks(compound::MAX_PARTS).map(encode).collect()
    }

    fn encode_gossip(
        &mut self,
        directory: &mut dyn Directory,
        local: LocalNode<'_>,
        message: Message,
    ) -> Option<Vec<u8>> {
        let mut out = Vec::new();
        let kind = match message.kind() {
            MessageKind::User => {
                let bytes = self.encode_user(directory, local, message.user_message_id())?;
                wire::Message::User(&bytes).encode(&mut out);
                return Some(out);
            }
            MessageKind::Alive => MessageType::Alive,
            MessageKind::Suspect => MessageType::Suspect,
            MessageKind::Dead => MessageType::Dead,
        };
        let MemberState { member, incarnation, attributes, .. } =
            directory.tables().interner.state(message.state_id());
        let node = encode_member(directory, member);
        if kind == MessageType::Alive {
            let (address, port, meta, versions) =
                self.encode_alive(directory, local, (member, attributes))?;
            wire::Alive { incarnation, node, address, port, meta, versions }.encode(&mut out);
        } else {
            let from = encode_member(directory, message.from());
            wire::Accusation { incarnation, node, from }.encode(kind, &mut out);
        }
        Some(out)
    }
}

/// Returns roughly how many bytes the tables grow by if a message is new.
fn stored_len(message: &wire::Message<'_>) -> usize {
    32 + match message {
        wire::Message::Alive(alive) => {
            alive.node.len() + alive.meta.as_ref().map_or(0, |m| m.len())
        }
        wire::Message::Suspect(claim) | wire::Message::Dead(claim) => {
            claim.node.len() + claim.from.len()
        }
        wire::Message::Ping(ping) => ping.node.len(),
        wire::Message::IndirectPing(ping) => ping.node.len(),
        wire::Message::User(bytes) => bytes.len(),
        wire::Message::Ack(_) | wire::Message::Nack(_) | wire::Message::Err(_) => 0,
    }
}

/// Returns the member that a ping is for. A ping without a name is for whichever node receives it.
pub(super) fn ping_target(
    directory: &mut dyn Directory,
    local: LocalNode<'_>,
    name: &[u8],
) -> Option<MemberId> {
    if name.is_empty() { Some(local.member) } else { decode_member(directory, name) }
}

fn decode_probe(
    directory: &mut dyn Directory,
    local: LocalNode<'_>,
    from: SocketAddr,
    message: &wire::Message<'_>,
) -> Option<(Primary, Option<AckPayload>)> {
    let reply_to = |directory: &mut dyn Directory, ip, port| -> Option<AddressId> {
        directory.address(decode_address(ip, port).unwrap_or(canonical(from)))
    };
    let primary = match message {
        wire::Message::Ping(ping) => Primary::Ping {
            seq: ping.seq,
            target: ping_target(directory, local, &ping.node)?,
            reply_to: reply_to(directory, &ping.source_address, ping.source_port)?,
        },
        wire::Message::IndirectPing(ping) => Primary::IndirectPing {
            seq: ping.seq,
            target: decode_member(directory, &ping.node)?,
            address: directory.address(decode_address(&ping.target, ping.port)?)?,
            nack: ping.nack,
            reply_to: reply_to(directory, &ping.source_address, ping.source_port)?,
        },
        wire::Message::Ack(ack) => {
            let bytes = ack.payload.as_deref().filter(|_| local.serf.is_some());
            let payload = bytes.and_then(|bytes| {
                let serf::wire::Coordinate { vec, error, adjustment, height } =
                    serf::wire::Coordinate::decode(bytes).ok()?;
                let coordinate =
                    Coordinate { vec: vec.try_into().ok()?, error, adjustment, height };
                directory.tables().coordinates.import(coordinate)
            });
            return Some((Primary::Ack { seq: ack.seq, payload: payload.is_some() }, payload));
        }
        wire::Message::Nack(nack) => Primary::Nack { seq: nack.seq },
        _ => return None,
    };
    Some((primary, None))
}

/// Builds a ping from the local node.
pub(super) fn ping(
    directory: &mut dyn Directory,
    local: LocalNode<'_>,
    seq: u32,
    target: MemberId,
) -> Option<wire::Ping<'static>> {
    let (source_address, source_port) = encode_address(directory, local.address)?;
    let [node, source_node] = [target, local.member].map(|member| encode_member(directory, member));
    Some(wire::Ping { seq, node, source_address, source_port, source_node })
}

fn encode_probe(
    directory: &mut dyn Directory,
    local: LocalNode<'_>,
    packet: &Packet<'_>,
) -> Option<Vec<u8>> {
    let mut out = Vec::new();
    match packet.primary {
        Primary::None => return None,
        Primary::Ping { seq, target, .. } => ping(directory, local, seq, target)?.encode(&mut out),
        Primary::IndirectPing { seq, target, address, nack, .. } => {
            let wire::Ping { node, source_address, source_port, source_node, .. } =
                ping(directory, local, seq, target)?;
            let (target, port) = encode_address(directory, address)?;
            wire::IndirectPing {
                seq,
                target,
                port,
                node,
                nack,
                source_address,
                source_port,
                source_node,
            }
            .encode(&mut out);
        }
        Primary::Ack { seq, .. } => {
            let payload = packet.payload.map(|payload| {
                let Coordinate { vec, error, adjustment, height } =
                    directory.tables().coordinates.export(payload);
                let mut bytes = Vec::new();
                serf::wire::Coordinate { vec: vec.into(), error, adjustment, height }
                    .encode(&mut bytes);
                bytes.into()
            });
            wire::Ack { seq, payload }.encode(&mut out);
        }
        Primary::Nack { seq } => wire::Nack { seq }.encode(&mut out),
    }
    Some(out)
}
