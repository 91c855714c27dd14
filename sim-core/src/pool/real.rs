//! Connects real agents to the simulated network (`wavetank serve`).
//!
//! A real agent has a slot but no process, so the timeline and the health checks treat the slot as
//! never started. What arrives at the slot becomes a [`RealOutput`], which the caller sends to the
//! agent. What the agent sends enters the network at the slot.

use std::collections::VecDeque;

use rustc_hash::FxHashSet;
use wavetank_protocol::{
    member::{AddressId, MemberId, MemberStateId},
    message::{Message, MessageKind, Packet},
    serf::payloads::{SerfMessage, Tags},
    swim::{Event, StreamAction, StreamError, StreamKind, StreamMessage},
    tables::Tables,
};

use super::{
    Pool,
    addresses::Endpoint,
    packet,
    serf::measures::MessageKey,
    streams::{Connection, Flight},
};
pub use crate::observe::real::RealChange;
use crate::{
    Slot,
    arena::Block,
    observe::{reachability::accept_each_other, real::RealMember},
};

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

    /// Returns the oldest change to a simulated node's record of a real agent.
    pub fn next_real_change(&mut self) -> Option<RealChange> {
        self.kernel.metrics.real.changes.pop_front()
    }

    /// Records that a real agent is a member with these tags. `await-join` stops waiting for it,
    /// and it is expected to receive user events and to answer queries.
    pub fn add_real_member(&mut self, slot: Slot, tags: Tags) {
        let members = &mut self.kernel.metrics.real.members;
        let since = members.get(&slot).map_or(self.kernel.now, |member| member.since);
        members.insert(slot, RealMember { since, tags });
    }

    /// Records that a real agent has left or is dead.
    pub fn remove_real_member(&mut self, slot: Slot) {
        self.kernel.metrics.real.members.remove(&slot);
        self.kernel.metrics.real_stopped(slot, self.kernel.now);
        self.release_waiting_entries();
    }

    /// Records that a real agent has the user events in a push/pull state that it sends or
    /// receives. Serf does not gossip about events that arrive this way.
    pub(super) fn record_synced_events(&mut self, slot: Slot, message: StreamMessage) {
        let StreamMessage::State { user_state, .. } = message else { return };
        for (ltime, body) in self.world.delegates.serf.state_events(user_state) {
            self.kernel.metrics.real_heard(slot, MessageKey::Event(ltime, body), self.kernel.now);
        }
        self.release_waiting_entries();
    }

    /// Records the user event or query that a real agent must have received to send a message.
    fn record_gossip(&mut self, slot: Slot, message_id: u32) {
        let key = match self.payloads().message(message_id) {
            SerfMessage::Event { ltime, body, .. } => MessageKey::Event(ltime, body),
            SerfMessage::Query { ltime, id, .. } => MessageKey::Query(ltime, id),
            SerfMessage::Response { ltime, id, from, .. } if self.slot_of(from) == slot => {
                MessageKey::Query(ltime, id)
            }
            SerfMessage::Foreign
            | SerfMessage::Leave { .. }
            | SerfMessage::Join { .. }
            | SerfMessage::Response { .. }
            | SerfMessage::Relay { .. } => return,
        };
        self.kernel.metrics.real_heard(slot, key, self.kernel.now);
        self.release_waiting_entries();
    }

    /// Gives a real agent the settings of a node that could read its packet, if its own would not
    /// allow that. Otherwise the agent would count as partitioned after a key rotation.
    fn follow_keyring(&mut self, slot: Slot, reader: Slot) {
        let (own, theirs) = (self.config(slot), self.config(reader));
        if self.is_running(reader)
            && own.encryption != theirs.encryption
            && !accept_each_other(own, theirs)
        {
            self.configure(slot, self.host(reader).config(), false);
            self.update_reachability(None);
        }
    }

    /// Sends a real agent's UDP packet over the simulated network.
    pub fn send_from_real(&mut self, from: AddressId, to: AddressId, packet: &Packet<'_>) {
        let slot = self.slot_at(from);
        let me = self.host(slot).member();
        self.follow_keyring(slot, self.slot_at(to));
        for message in packet.messages {
            if message.kind() == MessageKind::User {
                self.record_gossip(slot, message.user_message_id());
            }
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
        self.record_synced_events(slot, message);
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
                self.record_synced_events(to, message);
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
        let Some((message, _)) = c.message.take() else { return };
        self.record_synced_events(self.slot_at(to), message);
        self.real.outputs.push_back(RealOutput::Request { dial, from, to, message });
    }
}
