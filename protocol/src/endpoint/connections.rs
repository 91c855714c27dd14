//! A node's TCP connections.

use std::{collections::BTreeMap, net::SocketAddr, time::Instant};

use super::{
    ConnectionId, Error, Transmit,
    node::{Endpoint, Layer, local_node},
};
use crate::{
    codec::{self, Direction, Directory as _, StreamFailure},
    swim::{Input, StreamAction, StreamError, StreamEvent, StreamKind, StreamMessage},
    time::{NEVER, Time},
    wire::stream::Receiver,
};

/// The maximum number of incoming connections. A new one beyond it replaces the oldest.
const MAX_INCOMING: usize = 256;
/// The maximum total size of incomplete messages, in bytes. Beyond it, the largest is dropped.
const MAX_BUFFERED: usize = 32 << 20;

#[derive(Debug)]
struct Connection {
    /// The state machine's token and the destination, if this node opened the connection.
    dial: Option<(u32, SocketAddr)>,
    receiver: Receiver,
    deadline: Time,
}

/// The open connections, oldest first.
#[derive(Debug, Default)]
pub(super) struct Connections {
    open: BTreeMap<ConnectionId, Connection>,
    last_id: u64,
    /// The incoming connection whose request is being handled, until it gets a reply.
    unanswered: Option<ConnectionId>,
}

impl Connections {
    /// Returns the earliest deadline. All connections have the same timeout.
    pub fn deadline(&self) -> Time {
        self.open.values().next().map_or(NEVER, |connection| connection.deadline)
    }

    fn dialed(&self, token: u32) -> Option<(ConnectionId, SocketAddr)> {
        let mut all = self.open.iter().rev();
        all.find_map(|(&id, open)| {
            open.dial.filter(|dial| dial.0 == token).map(|dial| (id, dial.1))
        })
    }
}

impl<L: Layer> Endpoint<L> {
    fn open(&mut self, dial: Option<(u32, SocketAddr)>) -> ConnectionId {
        self.connections.last_id += 1;
        let id = ConnectionId(self.connections.last_id);
        let deadline = self.now + self.config.tcp_timeout;
        self.connections
            .open
            .insert(id, Connection { dial, receiver: Receiver::default(), deadline });
        id
    }

    /// Closes a connection, and tells the state machine why if it opened the connection.
    fn abort(&mut self, connection: ConnectionId, why: StreamError) {
        self.transmits.push_back(Transmit::Close { connection });
        self.forget(connection, why);
    }

    fn forget(&mut self, connection: ConnectionId, why: StreamError) {
        if let Some((token, _)) = self.connections.open.remove(&connection).and_then(|c| c.dial) {
            self.input(Input::Stream(StreamEvent::Failed { token, why }));
        }
    }

    pub fn accept(&mut self, now: Instant) -> ConnectionId {
        self.set_time(now);
        let mut incoming = self.connections.open.iter().filter(|(_, open)| open.dial.is_none());
        if let Some((&oldest, _)) = incoming.next()
            && 1 + incoming.count() >= MAX_INCOMING
        {
            self.abort(oldest, StreamError::Closed);
        }
        self.open(None)
    }

    pub fn handle_closed(&mut self, now: Instant, connection: ConnectionId) {
        self.set_time(now);
        self.forget(connection, StreamError::Closed);
        self.finish();
    }

    pub fn expire_connections(&mut self) {
        while let Some((&id, open)) = self.connections.open.first_key_value()
            && open.deadline <= self.now
        {
            self.abort(id, StreamError::TimedOut);
        }
    }

    pub fn handle_data(
        &mut self,
        now: Instant,
        id: ConnectionId,
        data: &[u8],
    ) -> Result<(), Error> {
        self.set_time(now);
        let Some(connection) = self.connections.open.get_mut(&id) else { return Ok(()) };
        let result = match connection.receiver.push(data) {
            Ok(true) => self.handle_message(id),
            Ok(false) => {
                let sizes =
                    self.connections.open.iter().map(|(&id, c)| (c.receiver.bytes().len(), id));
                if sizes.clone().map(|(len, _)| len).sum::<usize>() > MAX_BUFFERED
                    && let Some((_, largest)) = sizes.max()
                {
                    self.abort(largest, StreamError::Closed);
                }
                Ok(())
            }
            Err(malformed) => {
                self.abort(id, StreamError::Closed);
                Err(malformed.into())
            }
        };
        self.finish();
        result
    }

    /// Handles the complete message on a connection, and closes the connection.
    fn handle_message(&mut self, connection: ConnectionId) -> Result<(), Error> {
        let Connection { dial, receiver, .. } = &self.connections.open[&connection];
        let token = dial.map(|(token, _)| token);
        let direction = if token.is_some() { Direction::Reply } else { Direction::Request };
        let local = local_node!(self);
        let decoded =
            match self.codec.decode_stream(&mut self.store, local, direction, receiver.bytes()) {
                Ok(decoded) => decoded,
                Err(failure) => {
                    let reply = self.codec.error_reply(local, &failure).filter(|_| token.is_none());
                    let close = Transmit::Close { connection };
                    self.transmits.push_back(
                        reply.map_or(close, |bytes| Transmit::Reply { connection, bytes }),
                    );
                    self.forget(connection, StreamError::Closed);
                    return match failure {
                        StreamFailure::Malformed(malformed) => Err(malformed.into()),
                        StreamFailure::Remote(text) => Err(Error::Remote(text)),
                        StreamFailure::Ignored => Ok(()),
                    };
                }
            };
        let message = decoded.message;
        self.connections.open.remove(&connection);
        self.connections.unanswered = Some(connection);
        self.remote_state = decoded.user_state;
        self.input(Input::Stream(match token {
            Some(token) => StreamEvent::Reply { token, message },
            None => StreamEvent::Request { stream: 0, message },
        }));
        self.flush();
        self.remote_state = Vec::new();
        codec::release(&mut self.store.tables(), message);
        if let Some(connection) = self.connections.unanswered.take() {
            self.transmits.push_back(Transmit::Close { connection });
        }
        Ok(())
    }

    /// Performs the state machine's action on a connection.
    pub fn stream_action(&mut self, action: StreamAction) {
        match action {
            StreamAction::Dial { token, to, kind } => {
                self.open(Some((token, self.store.addresses[to.0])));
                // The application connects and writes in one step, so it needs the request now.
                if kind != StreamKind::Message {
                    self.input(Input::Stream(StreamEvent::Connected { token }));
                }
            }
            StreamAction::Send { token, message, .. } => {
                let bytes = self.encode(Direction::Request, message);
                if let Some(((connection, to), bytes)) = self.connections.dialed(token).zip(bytes) {
                    self.transmits.push_back(Transmit::Request { connection, to, bytes });
                }
            }
            StreamAction::Reply { message, .. } => {
                if let Some(bytes) = self.encode(Direction::Reply, message)
                    && let Some(connection) = self.connections.unanswered.take()
                {
                    self.transmits.push_back(Transmit::Reply { connection, bytes });
                }
            }
            StreamAction::Close { token } => {
                if let Some((connection, _)) = self.connections.dialed(token) {
                    self.connections.open.remove(&connection);
                    self.transmits.push_back(Transmit::Close { connection });
                }
            }
        }
    }

    /// Encodes a message and frees its member lists.
    fn encode(&mut self, direction: Direction, message: StreamMessage) -> Option<Vec<u8>> {
        let (local, state) = (local_node!(self), self.layer.local_state());
        self.codec.encode_stream(&mut self.store, local, direction, message, state)
    }
}
