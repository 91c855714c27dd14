//! Applies a node's effects: sends UDP packets and TCP messages over the network, and forwards
//! events to the digest and the metrics.

use std::collections::{BTreeSet, VecDeque};

use wavetank_protocol::{
    Nanos, Time,
    member::{AddressId, Interner, MemberId, Status},
    message::{Packet, Purpose},
    swim::{Event, Outbox, ProbeEnd, Refusal, StreamAction, StreamError, StreamKind},
};

use super::{
    addresses::{Addresses, Endpoint},
    delegate::{DelegateData, DelegateStores, MetricsCollector},
    packet,
    streams::{Connection, Connections, Flight},
};
use crate::{
    Slot,
    arena::{Arena, Block},
    digest::Digest,
    host::{Host, HostFaults, Presence, Traffic},
    net::{Delivery, DropReason, Leg, Net},
    queue::{Class, Key, Queue},
    watch::{StreamStage, StreamStep, Transit},
};

/// Maximum UDP payload over IPv4, in bytes. The OS refuses to send anything larger.
pub const LONGEST_DATAGRAM: u32 = 65_507;

/// Flag in an arrival payload that marks a TCP connection step rather than a UDP packet.
pub const CONNECTION: u64 = 1 << 31;

/// Digest loss reason for a packet with no receiving process. Extends the [`DropReason`] codes.
pub const LOST_WITHOUT_PROCESS: u64 = 100;
/// Digest loss reason for a packet that overflowed a slow process's socket buffer.
pub const LOST_AT_SOCKET: u64 = 101;

/// Kinds of effects in the digest (`crate::digest`).
#[derive(Clone, Copy)]
#[repr(u8)]
pub enum EffectKind {
    /// A UDP packet was sent.
    Sent = 1,
    /// A UDP packet was lost.
    Lost = 2,
    /// A UDP packet reached a process.
    Delivered = 3,
    /// A TCP connection step: dial sent (0), request sent (1), reply sent (2), reply received (3)
    /// or request received (4).
    Stream = 4,
    /// A member record changed.
    StateChanged = 5,
    /// A member record was reaped.
    Reaped = 6,
    /// A probe ended, its direct ack timed out (16), or a suspicion timer expired (32 plus the
    /// member ID).
    Timer = 7,
    /// The health score changed.
    Health = 8,
    /// A callback to the application.
    Callback = 9,
    /// A process started (1) or stopped (0).
    Process = 10,
    /// A node's final coordinate.
    Coordinate = 11,
    /// A Serf event.
    Serf = 12,
    /// An event from a non-Serf application.
    App = 13,
    /// An event from a program, which defines its own event kinds.
    Program = 14,
}

/// The layers below the nodes: time, event queue, network, hosts and metrics.
#[derive(Debug)]
pub struct Kernel {
    /// Current time.
    pub now: Time,
    /// Pending events.
    pub queue: Queue,
    /// The time and slot of each probe timeout, in time order. Nearly all pings are acked before
    /// they time out, so timeouts are kept out of the main queue. A timeout whose probe has ended
    /// is discarded when it reaches the front.
    pub timeout_fifo: VecDeque<(Time, Slot)>,
    /// Whether probe timeouts use `timeout_fifo`.
    pub has_timeout_fifo: bool,
    /// Packets in flight. Duplicates created by the network are marked.
    pub arena: Arena,
    /// The network.
    pub net: Net,
    /// The digest of all effects so far.
    pub digest: Digest,
    /// The host of each slot.
    pub hosts: Vec<Host>,
    /// The faults of each slot's process, if it has any.
    pub host_faults: Vec<Option<Box<HostFaults>>>,
    /// What a wall clock without an offset reads at the start of the run.
    pub wall_start: Time,
    /// The mapping from addresses to slots.
    pub addresses: Addresses,
    /// Each slot's `zone` label as a number, or 0 if it has none. Empty unless there are at least
    /// two zones.
    pub zone_labels: Vec<u16>,
    /// Each slot's `service` label as a number, or 0 if it has none. Empty if no slot has the
    /// label. Slots with the same number find each other through DNS.
    pub service_labels: Vec<u16>,
    /// The slots whose DNS lookups fail, once for each fault.
    pub failing_lookups: Vec<Slot>,
    /// Each member's cluster and node ID. Empty if nodes merge with any member.
    pub identities: Vec<(u16, u64)>,
    /// Maximum size of a gossip member's packet, in bytes. The OS refuses to send larger ones.
    pub longest_packet: u32,
    /// The handshake duration. Set only while a packet is being sent over its own new TCP
    /// connection.
    pub handshake_delay: Option<Nanos>,
    /// TCP connections.
    pub connections: Connections,
    /// Connections that the dialer closed with nothing in flight. They are removed after the
    /// current call.
    pub closed_connections: Vec<u32>,
    /// The run's metrics collector.
    pub metrics: MetricsCollector,
    /// Events to handle after the node's call returns.
    pub pending_events: Vec<Event>,
    /// Storage for delegates.
    pub delegates: DelegateStores,
    /// Reusable buffer for an encoded packet.
    pub packet_buffer: Vec<u64>,
    /// Traffic sent or lost during the current call. `None` unless a watcher observes packets.
    pub log: Option<Vec<LogEntry>>,
}

/// An event that is reported to the watcher after the call that caused it.
#[derive(Clone, Debug)]
pub enum LogEntry {
    /// A sent UDP packet: its source and destination, its words, and what happens to it.
    Sent((Slot, Slot), Vec<u64>, Transit),
    /// A UDP packet that the host refused to send: its source, destination address and words.
    Refused((Slot, AddressId), Vec<u64>),
    /// A TCP connection step, with the acting slot and its peer.
    Stream((Slot, Slot), StreamStep),
    /// A failed DNS lookup on a slot.
    LookupFailed(Slot),
}

impl Kernel {
    /// Adds a slot's effect to the digest.
    #[inline]
    pub fn record_effect(&mut self, slot: Slot, effect: EffectKind, a: u64, b: u64) {
        let hot = &mut self.hosts[slot.index()].hot;
        self.digest.add(self.now, slot, hot.effects, effect as u8, a, b);
        hot.effects = hot.effects.wrapping_add(1);
    }

    /// Returns the slot that has, or most recently had, an address.
    #[inline]
    pub fn slot_at(&self, address: AddressId) -> Slot {
        self.addresses.endpoint(address).slot()
    }

    /// Returns the presence at one of a slot's current or former addresses.
    pub fn presence_at(&self, slot: Slot, address: AddressId) -> Presence {
        let host = &self.hosts[slot.index()];
        if host.address == address {
            host.presence()
        } else if self.addresses.refuses_connections(address) {
            Presence::Stopped
        } else {
            Presence::Silent
        }
    }

    /// Returns whether an endpoint is still its slot's current address.
    #[inline]
    pub fn is_current(&self, endpoint: Endpoint) -> bool {
        let present = || self.addresses.endpoint(self.hosts[endpoint.slot().index()].address);
        !self.addresses.any_moved() || endpoint == present()
    }

    /// Sends a packet unless it is too large or the slot's host refuses to send.
    #[inline]
    pub fn send_unless_refused(&mut self, slot: Slot, to: AddressId, words: &[u64]) {
        let is_too_long = packet::len(words) > self.longest_packet;
        if is_too_long || self.hosts[slot.index()].refuses_sends() {
            return self.log_refused(slot, to, words);
        }
        self.send_packet(slot, self.addresses.endpoint(to), words);
    }

    #[cold]
    fn log_refused(&mut self, slot: Slot, to: AddressId, words: &[u64]) {
        if let Some(log) = &mut self.log {
            log.push(LogEntry::Refused((slot, to), words.to_vec()));
        }
    }

    /// Sends a packet from the gossip member on a slot and counts its bytes.
    #[inline]
    pub fn send_packet(&mut self, slot: Slot, to: Endpoint, words: &[u64]) {
        let len = packet::len(words);
        let gossip = words[0] >> 1 & 1 == Purpose::Gossip as u64;
        let traffic = if gossip { Traffic::Gossip } else { Traffic::Probe };
        self.hosts[slot.index()].count_sent(traffic, len.into());
        self.metrics.levels.record_packet(self.now, traffic, u64::from(len));
        self.metrics.counts.bytes_sent += u64::from(len);
        self.send_datagram(slot, to, words);
    }

    /// Sends a UDP packet from a slot.
    #[inline]
    pub fn send_datagram(&mut self, slot: Slot, to: Endpoint, words: &[u64]) {
        let target = to.slot();
        let len = packet::len(words);
        let host = &mut self.hosts[slot.index()];
        let seq = host.hot.datagrams_sent;
        host.hot.datagrams_sent = seq.wrapping_add(1);
        if is_other_zone(&self.zone_labels, slot, target) {
            host.cross_zone_bytes += u64::from(len);
        }
        let effect = host.hot.effects;
        host.hot.effects = effect.wrapping_add(1);
        let b = words[0] ^ u64::from(target) << 20;
        self.digest.add(self.now, slot, effect, EffectKind::Sent as u8, words[1], b);
        self.metrics.counts.packets_sent += 1;
        let delivery = match self.handshake_delay {
            None => self.net.send_datagram(self.now, slot, target, u64::from(seq), len),
            Some(after) => {
                let leg = self.next_leg_seq(slot);
                let data = Leg::Data(len.into());
                let arrives = self.net.send_leg(self.now + after, slot, target, leg, data);
                arrives.map_or(Delivery::Lost(DropReason::Blocked), |at| Delivery::Arrives {
                    at,
                    duplicate: None,
                })
            }
        };
        match delivery {
            Delivery::Arrives { at, duplicate } => {
                self.schedule_arrival(slot, to, at, seq, words);
                if let Some(at) = duplicate {
                    let copy = self.schedule_arrival(slot, to, at, seq, words);
                    self.arena.mark_duplicate(copy);
                }
                if self.log.is_some() {
                    self.log_sent(slot, target, words, Ok(at - self.now));
                }
            }
            Delivery::Lost(why) => self.record_loss(slot, target, words, why),
        }
    }

    #[cold]
    fn record_loss(&mut self, slot: Slot, target: Slot, words: &[u64], why: DropReason) {
        match why {
            DropReason::Blocked => self.metrics.counts.packets_blocked += 1,
            DropReason::Loss | DropReason::Corrupt | DropReason::QueueFull => {
                self.metrics.counts.packets_lost += 1;
            }
        }
        self.record_effect(slot, EffectKind::Lost, words[1], why as u64);
        self.log_sent(slot, target, words, Err(why));
    }

    /// Logs a UDP packet for the watcher, with its delay or the reason why it was lost.
    #[cold]
    fn log_sent(&mut self, from: Slot, to: Slot, words: &[u64], delay: Result<Nanos, DropReason>) {
        if let Some(log) = &mut self.log {
            let fault = self.net.take_culprit().or_else(|| {
                // The packet has its own TCP connection.
                self.handshake_delay.and_then(|_| self.net.stream_fault(from, to))
            });
            log.push(LogEntry::Sent((from, to), words.to_vec(), Transit { delay, fault }));
        }
    }

    #[inline]
    fn schedule_arrival(
        &mut self,
        slot: Slot,
        to: Endpoint,
        at: Time,
        seq: u32,
        words: &[u64],
    ) -> Block {
        let block = self.arena.alloc(words);
        let key = Key { time: at, class: Class::Arrival, source: slot.0, seq };
        self.queue.push(key, to.to_payload() | u64::from(block.offset));
        block
    }

    /// Holds a packet from a paused process, whose sends block until it resumes.
    fn push_blocked(&mut self, slot: Slot, to: AddressId, words: &[u64]) {
        let block = self.arena.alloc(words);
        self.host_faults[slot.index()].get_or_insert_default().blocked.push((to, block));
    }

    /// Sends the packets that were blocked while a process was paused.
    pub fn release_blocked(&mut self, slot: Slot) {
        let Some(faults) = &mut self.host_faults[slot.index()] else { return };
        for (to, block) in std::mem::take(&mut faults.blocked) {
            let words = self.arena.get(block).to_vec();
            self.arena.free(block);
            self.send_unless_refused(slot, to, &words);
        }
    }

    /// Sends the next message on a connection, with `len` bytes of payload.
    pub fn send_leg(&mut self, id: u32, flight: Flight, len: u64) {
        let Some(&mut c) = self.connections.get(id) else { return };
        let (leg, what) = match flight {
            Flight::Attempt => (Leg::Dial, StreamStage::Dial),
            // Logged when it reaches the dialer.
            Flight::Accepted => (Leg::Answer, StreamStage::Accepted),
            Flight::Refused(StreamError::Refused) => (Leg::Answer, StreamStage::Refused),
            Flight::Refused(_) => (Leg::Answer, StreamStage::Reset),
            Flight::Request => (Leg::Data(len), StreamStage::Request),
            Flight::Reply => (Leg::Data(len), StreamStage::Reply),
        };
        let by_dialler = matches!(flight, Flight::Attempt | Flight::Request);
        let (from, to) = if by_dialler { (c.from, c.to) } else { (c.to, c.from) };
        let is_resent = flight == Flight::Attempt && c.blocked_attempts > 0;
        match flight {
            Flight::Attempt if is_resent => {}
            Flight::Attempt => self.record_effect(from, EffectKind::Stream, 0, to.into()),
            Flight::Accepted | Flight::Refused(_) => {}
            Flight::Request | Flight::Reply => {
                self.count_stream_bytes(from, to, &c, len);
                let kind = if flight == Flight::Request { 1 } else { 2 };
                self.record_effect(from, EffectKind::Stream, kind, len);
            }
        }
        let seq = self.next_leg_seq(from);
        let arrives = self.net.send_leg(self.now, from, to, seq, leg);
        // If a partition drops the attempt, the dialer's host retransmits it.
        let timeout = match flight {
            Flight::Attempt if arrives.is_none() => {
                self.net.syn_retry_delay(from, to, c.blocked_attempts)
            }
            _ => None,
        };
        let next = arrives.map(|time| (time, to)).or(timeout.map(|t| (self.now + t, from)));
        if let Some((time, slot)) = next {
            let seq = self.hosts[from.index()].stream_legs;
            let key = Key { time, class: Class::Arrival, source: from.0, seq };
            self.queue.push(key, u64::from(slot) << 32 | CONNECTION | u64::from(id));
        }
        if let Some(connection) = self.connections.get(id) {
            // If the message never arrives, the dialer's deadline ends the connection.
            connection.flight = next.map(|_| flight);
            connection.blocked_attempts += u32::from(timeout.is_some());
        }
        if flight != Flight::Accepted && !is_resent {
            self.log_stream(from, to, what, c.kind, len);
        }
    }

    /// Returns the sequence number for a slot's next leg, which determines the leg's random draws.
    /// Every leg gets its own number, even if it is lost.
    pub fn next_leg_seq(&mut self, slot: Slot) -> u64 {
        let legs = &mut self.hosts[slot.index()].stream_legs;
        let seq = *legs;
        *legs = seq.wrapping_add(1);
        seq.into()
    }

    fn dial(&mut self, slot: Slot, token: u32, to: AddressId, kind: StreamKind) {
        let target = self.slot_at(to);
        let connection = Connection {
            from: slot,
            from_generation: self.hosts[slot.index()].generation,
            to: target,
            address: to,
            token,
            kind,
            ..Connection::default()
        };
        let id = self.connections.add(connection);
        self.send_leg(id, Flight::Attempt, 0);
    }

    fn count_stream_bytes(&mut self, slot: Slot, target: Slot, c: &Connection, len: u64) {
        if is_other_zone(&self.zone_labels, slot, target) {
            self.hosts[slot.index()].cross_zone_bytes += len;
        }
        let traffic = match c.kind {
            StreamKind::Ping => Traffic::StreamPing,
            StreamKind::State => Traffic::PushPull,
            StreamKind::Message => Traffic::Gossip,
        };
        self.hosts[slot.index()].count_sent(traffic, len);
        self.metrics.levels.record_sent(self.now, traffic, len);
        self.metrics.counts.stream_bytes_sent += len;
    }

    /// Applies a TCP connection action from the node on a slot.
    pub fn stream_action(&mut self, slot: Slot, action: StreamAction) {
        let generation = self.hosts[slot.index()].generation;
        let key = |token| (slot, generation, token);
        match action {
            StreamAction::Dial { token, to, kind } => self.dial(slot, token, to, kind),
            StreamAction::Send { token, message, len } => {
                let Some((id, c)) = self.connections.dialled(key(token)) else {
                    return;
                };
                c.message = Some((message, len));
                // A message supplied with the dial is sent once the connection is accepted.
                if c.flight.is_none() {
                    self.send_leg(id, Flight::Request, len);
                }
            }
            StreamAction::Reply { stream, message, len } => {
                let Some(c) = self.connections.get(stream) else {
                    return;
                };
                c.message = Some((message, len));
                self.send_leg(stream, Flight::Reply, len);
            }
            StreamAction::Close { token } => {
                if let Some((id, c)) = self.connections.dialled(key(token)) {
                    c.closed = true;
                    // The connection is normally removed when its in-flight message arrives. With
                    // nothing in flight, it must be removed explicitly.
                    if c.flight.is_none() {
                        self.closed_connections.push(id);
                    }
                }
            }
        }
    }

    /// Logs a TCP connection step by `slot` for the watcher. `other` is the peer.
    pub fn log_stream(
        &mut self,
        slot: Slot,
        other: Slot,
        what: StreamStage,
        kind: StreamKind,
        bytes: u64,
    ) {
        if let Some(log) = &mut self.log {
            log.push(LogEntry::Stream((slot, other), StreamStep { what, kind, bytes }));
        }
    }
}

/// Returns whether two slots have different `zone` labels.
#[inline]
fn is_other_zone(zones: &[u16], one: Slot, other: Slot) -> bool {
    if zones.is_empty() {
        return false;
    }
    let (one, other) = (zones[one.index()], zones[other.index()]);
    one != other && one != 0 && other != 0
}

/// A node's outbox for the duration of one call.
#[derive(Debug)]
pub struct NodeOutbox<'a> {
    /// The node's slot.
    pub slot: Slot,
    /// The kernel that applies the node's effects.
    pub kernel: &'a mut Kernel,
}

impl Outbox for NodeOutbox<'_> {
    type SharedData = DelegateData;

    #[inline]
    fn send(&mut self, to: AddressId, packet: Packet<'_>) {
        let host = &self.kernel.hosts[self.slot.index()];
        let (from, frozen) = (host.address, host.is_frozen());
        let (header, address) = packet::header(from, &packet);
        if packet.messages.is_empty() && address.is_none() && !frozen {
            self.kernel.send_unless_refused(self.slot, to, &header);
            return;
        }
        let mut words = std::mem::take(&mut self.kernel.packet_buffer);
        packet::encode(from, &packet, &mut words);
        if frozen {
            self.kernel.push_blocked(self.slot, to, &words);
        } else {
            self.kernel.send_unless_refused(self.slot, to, &words);
        }
        self.kernel.packet_buffer = words;
    }

    fn can_send(&self) -> bool {
        !self.kernel.hosts[self.slot.index()].refuses_sends()
    }

    #[inline]
    fn checks_members(&self) -> bool {
        !self.kernel.identities.is_empty()
    }

    fn refusal(&self, members: &[MemberId]) -> Option<(MemberId, Refusal)> {
        let me = self.kernel.hosts[self.slot.index()].member();
        let (own_cluster, own_id) = self.kernel.identities[me.index()];
        let mut ids = BTreeSet::new();
        members.iter().filter(|member| **member != me).find_map(|&member| {
            let (cluster, id) = self.kernel.identities[member.index()];
            if cluster != own_cluster {
                return Some((member, Refusal::Datacenter));
            }
            (id == own_id || members.len() > 1 && !ids.insert(id))
                .then_some((member, Refusal::NodeId))
        })
    }

    fn stream_action(&mut self, action: StreamAction) {
        self.kernel.stream_action(self.slot, action);
    }

    #[inline]
    fn emit(&mut self, event: Event) {
        let counts = &mut self.kernel.metrics.counts;
        match event {
            Event::Probing { score, .. } => {
                counts.probes_sent += 1;
                counts.degraded_probe += u64::from(score > 0);
            }
            Event::Probed { target, end, after } => {
                match end {
                    ProbeEnd::Direct | ProbeEnd::Late | ProbeEnd::Unsent => {}
                    ProbeEnd::Stream => counts.saved_by_tcp += 1,
                    ProbeEnd::Failed => counts.probes_failed += 1,
                }
                let b = u64::from(target.0) << 40 ^ after;
                self.kernel.record_effect(self.slot, EffectKind::Timer, end as u64, b);
                if end == ProbeEnd::Stream {
                    return self.kernel.pending_events.push(event);
                }
            }
            Event::IndirectProbe { target, .. } => {
                counts.direct_timeouts += 1;
                self.kernel.record_effect(self.slot, EffectKind::Timer, 16, u64::from(target.0));
            }
            Event::Accepted { kind } => match kind {
                Status::Alive => counts.msg_alive += 1,
                Status::Suspect => counts.msg_suspect += 1,
                Status::Dead | Status::Left => counts.msg_dead += 1,
            },
            Event::StateChanged { member, .. } => {
                self.kernel.metrics.prefetch(member);
                return self.kernel.pending_events.push(event);
            }
            Event::HandoffDropped { .. } => counts.queue_dropped += 1,
            Event::Replaced => counts.queue_replaced += 1,
            Event::PushPullFailed { .. } => counts.streams_failed += 1,
            Event::Merged { .. }
            | Event::Confirmed { .. }
            | Event::Dialled { .. }
            | Event::Connected { .. }
            | Event::StreamPingFailed { .. }
            | Event::Misaddressed { .. }
            | Event::Reclaimed { .. } => {}
            _ => return self.kernel.pending_events.push(event),
        }
        // The collector only counts these events, but a watcher receives each one.
        if self.kernel.log.is_some() {
            self.kernel.pending_events.push(event);
        }
    }
}

/// Encodes an event for the digest as an effect kind and two words. Returns `None` if other effects
/// already cover the event.
pub fn digest_words(interner: &Interner, event: Event) -> Option<(EffectKind, u64, u64)> {
    Some(match event {
        Event::StateChanged { new, from, .. } => {
            // Hash the member state's contents, because its ID depends on the interning order.
            let state = interner.state(new);
            let attributes = interner.attributes(state.attributes);
            let a = u64::from(state.member.0) << 32 | u64::from(state.incarnation);
            let b = (state.status as u64) << 60
                | u64::from(attributes.meta) << 40
                | u64::from(attributes.address.0) << 20;
            (EffectKind::StateChanged, a, b ^ u64::from(from.0) << 1)
        }
        Event::Reaped { member, .. } => (EffectKind::Reaped, member.0.into(), 0),
        Event::SuspicionExpired { member, confirmations, .. } => {
            (EffectKind::Timer, 32 + u64::from(member.0), confirmations.into())
        }
        Event::Refuted { incarnation, .. } => (EffectKind::Callback, 1, incarnation.into()),
        Event::UserMessage { message_id } => (EffectKind::Callback, 2, message_id.into()),
        Event::Joined { successes, .. } => (EffectKind::Callback, 3, successes.into()),
        Event::LeaveReturned { in_time } => (EffectKind::Callback, 4, in_time.into()),
        Event::Conflict { member, .. } => (EffectKind::Callback, 5, member.0.into()),
        Event::Health { old, new } => (EffectKind::Health, old.into(), new.into()),
        _ => return None,
    })
}
