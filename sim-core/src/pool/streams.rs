//! TCP connections between processes, each carrying one request and one reply.
//!
//! A connection has at most one message in flight: the connection attempt, its answer, a request or
//! a reply. With nothing in flight, the connection is waiting for the dialer.
//!
//! ```text
//! dial --> Attempt --> Accepted --> (dialer sends) --> Request --> Reply --> done
//!               \----> Refused                            \----> Refused (reset)
//! ```

use rustc_hash::FxHashMap;
use wavetank_protocol::{
    config::RejectReason,
    member::AddressId,
    swim::{Input, Source, StreamError, StreamEvent, StreamKind, StreamMessage},
};

use super::{EffectKind, Pool, RealOutput};
use crate::{
    Slot,
    host::{InboxItem, Presence},
    watch::{self, Detail, StreamStage, emit},
};

/// The message that is in flight on a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flight {
    /// The connection attempt, sent to the listener.
    Attempt,
    /// The acceptance, sent to the dialer.
    Accepted,
    /// A refusal or reset, which the dialer receives as this error.
    Refused(StreamError),
    /// The dialer's request.
    Request,
    /// The reply to the request.
    Reply,
}

/// A TCP connection, from the first attempt until both sides are done with it.
#[derive(Clone, Copy, Debug, Default)]
pub struct Connection {
    /// The dialer's slot.
    pub from: Slot,
    /// The dialer's process generation. Answers to an earlier process on the slot are dropped.
    pub from_generation: u32,
    /// The listener's slot.
    pub to: Slot,
    /// The dialed address.
    pub address: AddressId,
    /// Generation of the accepting process. Later processes do not know about the connection.
    pub to_generation: u32,
    /// The dialer's identifier for the connection.
    pub token: u32,
    /// The connection's traffic category.
    pub kind: StreamKind,
    /// The message in flight, if any.
    pub flight: Option<Flight>,
    /// Number of connection attempts dropped by a partition.
    pub blocked_attempts: u32,
    /// The message that is in flight or waiting for the connection to be accepted, and its length
    /// in bytes.
    pub message: Option<(StreamMessage, u64)>,
    /// Whether the dialer has closed the connection.
    pub closed: bool,
}

impl Connection {
    pub(super) const fn key(&self) -> DialKey {
        (self.from, self.from_generation, self.token)
    }
}

/// A dialer's slot, generation and token.
type DialKey = (Slot, u32, u32);

/// All open connections, indexed by reusable IDs.
#[derive(Debug, Default)]
pub struct Connections {
    entries: Vec<Option<Connection>>,
    free: Vec<u32>,
    dialled: FxHashMap<DialKey, u32>,
}

impl Connections {
    /// Adds a connection and returns its ID.
    pub fn add(&mut self, connection: Connection) -> u32 {
        let id = self.free.pop().unwrap_or_else(|| {
            self.entries.push(None);
            self.entries.len() as u32 - 1
        });
        self.dialled.insert(connection.key(), id);
        self.entries[id as usize] = Some(connection);
        id
    }

    /// Returns the connection with the given ID.
    pub fn get(&mut self, id: u32) -> Option<&mut Connection> {
        self.entries.get_mut(id as usize).and_then(Option::as_mut)
    }

    /// Returns the open connection that a process dialed with a token, along with its ID.
    pub fn dialled(&mut self, key: DialKey) -> Option<(u32, &mut Connection)> {
        let id = *self.dialled.get(&key)?;
        let connection = self.get(id).filter(|c| !c.closed)?;
        Some((id, connection))
    }

    /// Removes a connection and returns it.
    pub fn remove(&mut self, id: u32) -> Option<Connection> {
        let connection = self.entries.get_mut(id as usize)?.take();
        if let Some(connection) = &connection {
            self.free.push(id);
            // A later connection may have the same key.
            if self.dialled.get(&connection.key()) == Some(&id) {
                self.dialled.remove(&connection.key());
            }
        }
        connection
    }

    /// Returns the IDs of user messages that are in flight or waiting for a connection to be
    /// accepted.
    pub fn user_messages(&self) -> impl Iterator<Item = u32> + '_ {
        self.entries.iter().flatten().filter_map(|connection| match connection.message {
            Some((StreamMessage::User { message_id }, _)) => Some(message_id),
            _ => None,
        })
    }

    /// Returns the number of open connections.
    pub fn open_count(&self) -> usize {
        self.entries.len() - self.free.len()
    }

    /// Returns the IDs of all connections dialed from a slot.
    pub fn dialled_by(&self, from: Slot) -> Vec<u32> {
        let dialled = |(i, c): (usize, &Option<Connection>)| {
            c.as_ref().is_some_and(|c| c.from == from).then_some(i as u32)
        };
        self.entries.iter().enumerate().filter_map(dialled).collect()
    }
}

impl Pool<'_> {
    /// Handles the arrival of a connection's in-flight message. `waited` is set if the message was
    /// queued at a paused process.
    pub(super) fn connection_step(&mut self, slot: Slot, id: u32, waited: bool) {
        let Some(&mut c) = self.kernel.connections.get(id) else { return };
        let Some(flight) = c.flight else { return };
        if flight == Flight::Accepted && !waited && self.dialler_waits(id) {
            self.handshake_completed(id, &c);
        }
        let host = &self.kernel.hosts[slot.index()];
        // A paused process reads nothing. It still receives refusals, because its node
        // models the pause itself.
        let has_to_read = matches!(flight, Flight::Request | Flight::Accepted | Flight::Reply);
        if host.is_frozen() && host.is_running() && has_to_read && !waited {
            let faults = self.kernel.host_faults[slot.index()].get_or_insert_default();
            faults.inbox.push(InboxItem::Connection(id));
            return;
        }
        if let Some(connection) = self.kernel.connections.get(id) {
            connection.flight = None;
        }
        match flight {
            // A partition dropped the attempt, so the dialer's host retransmits it.
            Flight::Attempt if slot != c.to => {
                if self.dialler_waits(id) {
                    self.kernel.send_leg(id, Flight::Attempt, 0);
                }
            }
            // The real connection is opened once the request has arrived.
            Flight::Attempt if self.is_real(slot) => self.kernel.send_leg(id, Flight::Accepted, 0),
            Flight::Request if self.is_real(slot) => self.request_real(id),
            Flight::Refused(_) | Flight::Reply if self.is_real(slot) => {
                let message = self.kernel.connections.remove(id).and_then(|c| c.message);
                let mut message = message.map(|(message, _)| message);
                let reply = message.take_if(|_| flight == Flight::Reply);
                if let Some(request) = message {
                    self.release_message(request);
                }
                if let Some(reply) = reply {
                    self.record_synced_events(slot, reply);
                }
                self.real.outputs.push_back(RealOutput::Reply { token: c.token, message: reply });
            }
            Flight::Attempt => match self.kernel.presence_at(slot, c.address) {
                Presence::Running if self.nodes[slot.index()].is_some() => {
                    let generation = self.kernel.hosts[slot.index()].generation;
                    if let Some(connection) = self.kernel.connections.get(id) {
                        connection.to_generation = generation;
                    }
                    self.kernel.send_leg(id, Flight::Accepted, 0);
                }
                Presence::Running | Presence::Stopped => {
                    self.kernel.send_leg(id, Flight::Refused(StreamError::Refused), 0);
                }
                // The dialer's deadline ends the connection.
                Presence::Absent | Presence::Silent => {}
            },
            Flight::Accepted if self.dialler_waits(id) => {
                self.kernel.log_stream(slot, c.to, StreamStage::Connected, c.kind, 0);
                if let Some((_, len)) = c.message {
                    self.kernel.send_leg(id, Flight::Request, len);
                } else {
                    self.kernel.metrics.counts.tcp_connect +=
                        u64::from(c.kind == StreamKind::State);
                    self.stream_event(slot, StreamEvent::Connected { token: c.token });
                }
            }
            Flight::Refused(why) if self.dialler_waits(id) => {
                self.drop_connection(id);
                self.stream_event(slot, StreamEvent::Failed { token: c.token, why });
            }
            Flight::Request => {
                if waited {
                    self.report_accepted(slot, id, &c);
                }
                self.request_arrived(slot, id);
            }
            Flight::Reply if self.dialler_waits(id) => {
                let envelope = self.envelope(c.to);
                let rejected = self.config(slot).stream_reject_reason(envelope);
                if let Some(why) = rejected.filter(|_| !self.is_real(c.to)) {
                    let why = StreamError::Unreadable(why);
                    self.stream_event(slot, StreamEvent::Failed { token: c.token, why });
                } else if let Some((message, _)) = c.message {
                    self.kernel.record_effect(slot, EffectKind::Stream, 3, 0);
                    self.stream_event(slot, StreamEvent::Reply { token: c.token, message });
                }
                self.drop_connection(id);
            }
            Flight::Accepted | Flight::Refused(_) | Flight::Reply => self.drop_connection(id),
        }
        self.free_if_closed(id);
    }

    /// Passes a connection event to the node on a slot.
    fn stream_event(&mut self, slot: Slot, event: StreamEvent) {
        self.call(slot, Input::Stream(event));
    }

    /// Completes the handshake when the answer reaches a dialer that is still waiting. The listener
    /// counts as having accepted the connection only at this point.
    fn handshake_completed(&mut self, id: u32, c: &Connection) {
        self.kernel.metrics.counts.tcp_accept += 1;
        self.kernel.log_stream(c.to, c.from, StreamStage::Accepted, c.kind, 0);
        if !self.kernel.hosts[c.to.index()].is_frozen() {
            self.report_accepted(c.to, id, c);
        }
    }

    /// Notifies the watcher that a process accepted a connection. A paused process accepts it when
    /// it reads the request.
    fn report_accepted(&mut self, slot: Slot, id: u32, c: &Connection) {
        if self.watcher.wants(Detail::Packets) {
            let from = self.kernel.hosts[c.from.index()].address;
            emit!(self, slot, watch::Event::Accepted { stream: id, from, token: c.token });
        }
    }

    /// Returns whether the dialing process is still waiting on the connection.
    fn dialler_waits(&mut self, id: u32) -> bool {
        let Some(&mut c) = self.kernel.connections.get(id) else { return false };
        let host = &self.kernel.hosts[c.from.index()];
        let is_same_process = host.is_running() && host.generation == c.from_generation;
        !c.closed && (is_same_process || self.is_real(c.from))
    }

    /// Handles a request that has arrived.
    fn request_arrived(&mut self, slot: Slot, id: u32) {
        let Some(&mut c) = self.kernel.connections.get(id) else { return };
        let Connection { from, address, to_generation, .. } = c;
        let same_process = self.kernel.hosts[slot.index()].generation == to_generation;
        let failure = match self.kernel.presence_at(slot, address) {
            Presence::Running if same_process => self.read_error(slot, from, id),
            Presence::Running | Presence::Stopped => Some(StreamError::Reset),
            // The dialer's deadline ends the connection.
            Presence::Absent | Presence::Silent => return,
        };
        if let Some(why) = failure {
            self.kernel.send_leg(id, Flight::Refused(why), 0);
            return;
        }
        let taken = self.kernel.connections.get(id).and_then(|c| c.message.take());
        let Some((message, _)) = taken else { return };
        self.kernel.record_effect(slot, EffectKind::Stream, 4, 0);
        self.stream_event(slot, StreamEvent::Request { stream: id, message });
        self.release_message(message);
        match self.kernel.connections.get(id) {
            Some(c) if c.flight.is_some() => {}
            // A ping for a different node name gets no ack, so the sender sees the connection
            // close.
            Some(c) if c.kind == StreamKind::Ping && c.message.is_none() => {
                self.kernel.send_leg(id, Flight::Refused(StreamError::Closed), 0);
            }
            _ => self.drop_connection(id),
        }
    }

    /// Returns the error that the dialer receives if a process cannot read its request. A request
    /// with the wrong label gets no reply. Error replies are encrypted with the sender's key, so
    /// the dialer may be unable to read them too.
    fn read_error(&mut self, slot: Slot, from: Slot, stream: u32) -> Option<StreamError> {
        // A real agent's label and key were checked when its request was decoded.
        let why =
            self.config(slot).reject_reason(self.envelope(from)).filter(|_| !self.is_real(from))?;
        if self.watcher.wants(Detail::Packets) {
            emit!(self, slot, watch::Event::Unreadable { from: Source::Stream(stream), why });
        }
        Some(match (why, self.config(from).stream_reject_reason(self.envelope(slot))) {
            (RejectReason::Label(_), _) => StreamError::Closed,
            (_, Some(answer)) => StreamError::Unreadable(answer),
            (_, None) => StreamError::Remote(why),
        })
    }

    /// Frees the resources held by a message.
    pub(super) fn release_message(&mut self, message: StreamMessage) {
        if let StreamMessage::State { members, user_state, .. } = message {
            self.views.release(members);
            self.release_state(user_state);
        }
    }

    /// Removes a connection and frees its message.
    pub(super) fn drop_connection(&mut self, id: u32) {
        if let Some(connection) = self.kernel.connections.remove(id)
            && let Some((message, _)) = connection.message
        {
            self.release_message(message);
        }
    }

    /// Removes a connection if the dialer has closed it and nothing is in flight.
    pub(super) fn free_if_closed(&mut self, id: u32) {
        let is_over = |c: &mut Connection| c.closed && c.flight.is_none();
        if self.kernel.connections.get(id).is_some_and(is_over) {
            self.drop_connection(id);
        }
    }

    /// Removes the connections that were closed during a call.
    #[inline]
    pub(super) fn free_closed_connections(&mut self) {
        while let Some(id) = self.kernel.closed_connections.pop() {
            self.free_if_closed(id);
        }
    }
}
