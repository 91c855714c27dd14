//! Connects real agents to the simulated network (`wavetank serve`).
//!
//! A real agent has a slot but no process, so the timeline and the metrics treat the slot as never
//! started. What arrives at the slot becomes a [`RealOutput`], which the caller sends to the agent.
//! What the agent sends enters the network at the slot.

use std::collections::VecDeque;

use rustc_hash::FxHashSet;
use wavetank_protocol::{
    member::{AddressId, MemberId, MemberStateId},
    message::{Message, MessageKind, Packet},
    swim::{Event, StreamAction, StreamError, StreamKind, StreamMessage},
    tables::Tables,
};

use super::{
    Pool,
    addresses::Endpoint,
    packet,
    streams::{Connection, Flight},
};
use crate::{Slot, arena::Block};

/// Identifies a TCP connection that a simulated node opened to a real agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Dial((Slot, u32, u32));

/// Something that the simulated network has delivered to a real agent. The receiver must release
/// the member lists in a TCP message.
#[derive(Clone, Debug)]
pub enum RealOutput {
    /// A UDP packet.
    Packet {
        /// The sender's address.
        from: AddressId,
        /// The agent's address.
        to: AddressId,
        /// The packet, without its messages.
        header: Packet<'static>,
        /// The packet's messages.
        messages: Vec<Message>,
    },
    /// A request on a new TCP connection. Answer it with [`Pool::reply_from_real`].
    Request {
        /// The connection.
        dial: Dial,
        /// The sender's address.
        from: AddressId,
        /// The agent's address.
        to: AddressId,
        /// The request.
        message: StreamMessage,
    },
    /// The result of a [`Pool::request_from_real`].
    Reply {
        /// The request's token.
        token: u32,
        /// The reply, or `None` if the connection was refused or reset.
        message: Option<StreamMessage>,
    },
}

/// The state of a pool's real agents.
#[derive(Debug, Default)]
pub struct RealAgents {
    pub(super) outputs: VecDeque<RealOutput>,
    /// The suspicions that each agent has reported.
    accusations: FxHashSet<(Slot, MemberStateId)>,
}

impl Pool<'_> {
    /// Returns whether a slot is reserved for a real agent.
    #[inline]
    pub(crate) fn is_real(&self, slot: Slot) -> bool {
        self.kernel.metrics.is_real(slot)
    }

    /// Returns the tables that the IDs in messages refer to.
    pub fn tables(&mut self) -> Tables<'_> {
        let stores = &mut self.kernel.delegates.serf;
        Tables {
            interner: &mut self.world.interner,
            lists: &mut self.views,
            serf: &mut self.world.delegates.serf,
            serf_lists: &mut stores.views,
            coordinates: &mut stores.coordinates,
        }
    }

    /// Returns the slot that has, or most recently had, an address.
    pub fn slot_at(&self, address: AddressId) -> Slot {
        self.kernel.slot_at(address)
    }

    /// Returns the slot that a name belongs to.
    pub fn slot_of(&self, member: MemberId) -> Slot {
        self.slot_of[member.index()]
    }

    /// Gives a real agent's slot a name other than the one in the plan, and returns its ID.
    pub fn name_real(&mut self, slot: Slot, name: &str) -> MemberId {
        let member = self.world.interner.add_member(name);
        self.kernel.hosts[slot.index()].hot.member = member;
        self.slot_of.push(slot);
        self.views.set_addresses_match_members(false);
        member
    }

    /// Gives a real agent's slot another address and returns it. Its other addresses stay valid.
    pub fn add_real_address(&mut self, slot: Slot) -> AddressId {
        let host = &mut self.kernel.hosts[slot.index()];
        host.address = self.kernel.addresses.add_alias(host.address);
        self.views.set_addresses_match_members(false);
        host.address
    }

    /// Returns whether the network lets two slots complete a TCP connection.
    pub fn can_stream(&self, from: Slot, to: Slot) -> bool {
        self.kernel.net.can_stream(from, to)
    }

    /// Returns the oldest output for a real agent.
    pub fn next_real_output(&mut self) -> Option<RealOutput> {
        self.real.outputs.pop_front()
    }

    /// Sends a real agent's UDP packet over the simulated network.
    pub fn send_from_real(&mut self, from: AddressId, to: AddressId, packet: &Packet<'_>) {
        let slot = self.slot_at(from);
        let me = self.host(slot).member();
        for message in packet.messages {
            if message.kind() == MessageKind::Suspect
                && message.from() == me
                && self.real.accusations.insert((slot, message.state_id()))
            {
                // The agent may have learned of the failure in a push/pull sync after a partition.
                let config = self.config(slot);
                let after = config.push_pull_interval + config.gossip_to_the_dead_time;
                let claim = self.world.interner.state(message.state_id());
                let event =
                    Event::Accused { member: claim.member, incarnation: claim.incarnation, after };
                let cluster = cluster_ref!(self);
                self.kernel.metrics.on_event(slot, event, &cluster);
            }
        }
        let mut words = Vec::new();
        packet::encode(from, packet, &mut words);
        self.kernel.send_datagram(slot, self.kernel.addresses.endpoint(to), &words);
    }

    /// Opens a TCP connection for a real agent's request of `len` bytes. A [`RealOutput::Reply`]
    /// with the same token may follow. The caller must eventually call [`Self::close_from_real`].
    pub fn request_from_real(
        &mut self,
        (slot, token): (Slot, u32),
        to: AddressId,
        message: StreamMessage,
        len: u64,
    ) {
        let kind = match message {
            StreamMessage::Ping { .. } | StreamMessage::Ack { .. } => StreamKind::Ping,
            StreamMessage::State { .. } => StreamKind::State,
            StreamMessage::User { .. } => StreamKind::Message,
        };
        self.kernel.stream_action(slot, StreamAction::Dial { token, to, kind });
        self.kernel.stream_action(slot, StreamAction::Send { token, message, len });
    }

    /// Closes a real agent's TCP connection.
    pub fn close_from_real(&mut self, (slot, token): (Slot, u32)) {
        self.kernel.stream_action(slot, StreamAction::Close { token });
        self.free_closed_connections();
    }

    /// Answers a [`RealOutput::Request`] with a reply and its length in bytes, or with a failure.
    pub fn reply_from_real(
        &mut self,
        Dial(key): Dial,
        reply: Result<(StreamMessage, u64), StreamError>,
    ) {
        match (self.kernel.connections.dialled(key), reply) {
            (Some((stream, &mut Connection { to, .. })), Ok((message, len))) => {
                self.kernel.stream_action(to, StreamAction::Reply { stream, message, len });
            }
            (Some((stream, _)), Err(why)) => self.kernel.send_leg(stream, Flight::Refused(why), 0),
            (None, Ok((message, _))) => self.release_message(message),
            (None, Err(_)) => {}
        }
    }

    /// Passes on a UDP packet that has arrived at a real agent's slot.
    pub(super) fn deliver_to_real(&mut self, endpoint: Endpoint, block: Block) {
        let mut messages = Vec::new();
        let (from, packet) = packet::decode(self.kernel.arena.get(block), &mut messages);
        let Packet { primary, payload, envelope, len, purpose, .. } = packet;
        let header = Packet { primary, messages: &[], payload, envelope, len, purpose };
        self.kernel.arena.free(block);
        let to = self.kernel.addresses.address_of(endpoint);
        self.real.outputs.extend(to.map(|to| RealOutput::Packet { from, to, header, messages }));
    }

    /// Passes on a connection's request, which has arrived at a real agent's slot.
    pub(super) fn request_real(&mut self, id: u32) {
        let Some(c) = self.kernel.connections.get(id) else { return };
        let (dial, to) = (Dial(c.key()), c.address);
        let from = self.kernel.hosts[c.from.index()].address;
        let request =
            c.message.take().map(|(message, _)| RealOutput::Request { dial, from, to, message });
        self.real.outputs.extend(request);
    }
}
