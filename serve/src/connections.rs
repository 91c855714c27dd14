//! TCP connections between real agents and simulated nodes.
//!
//! A connection carries one request and at most one reply. A request enters the simulated network
//! once it is complete, and a real connection is opened once a request has crossed that network.

use std::{
    io::{ErrorKind, Read as _, Write as _},
    net::SocketAddr,
    time::{Duration, Instant},
};

use mio::{Interest, net::TcpStream};
use wavetank_protocol::{
    codec::{self, DecodedStream, Direction, Directory as _, StreamFailure, canonical},
    member::AddressId,
    swim::{StreamError, StreamMessage},
    wire::stream::Receiver,
};
use wavetank_sim_core::{Slot, pool::Dial};

use crate::{Server, sockets::Source};

/// The maximum number of open connections. A new one beyond it replaces the oldest idle one.
pub(crate) const MAX_CONNECTIONS: usize = 256;
/// The maximum total size of incomplete messages, in bytes. Beyond it, the largest is dropped.
const MAX_BUFFERED: usize = 64 << 20;
/// Connection IDs wrap around here, so that they fit in a token on any platform.
const MAX_ID: u32 = 1 << 29;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// A real agent's request is arriving.
    Receiving,
    /// The request of the agent on this slot is in the simulated network.
    Waiting(Slot),
    /// The reply is being written, to the agent on this slot if it is known.
    Replying(Option<Slot>),
    /// A simulated node's request is being written to the agent on this slot, or its reply read.
    Dialing(Slot, Dial),
}

#[derive(Debug)]
pub(crate) struct Connection {
    stream: TcpStream,
    /// The simulated node's address.
    local: AddressId,
    peer: SocketAddr,
    phase: Phase,
    deadline: Instant,
    receiver: Receiver,
    /// The bytes to write, and how many have been written.
    output: (Vec<u8>, usize),
}

impl Server<'_> {
    /// Accepts one connection to a simulated address. Returns whether there may be more.
    pub(crate) fn accept(&mut self, local: AddressId) -> bool {
        match self.cluster.sockets.get(local).map(|bound| bound.listener.accept()) {
            Some(Ok((stream, peer))) => {
                if self.cluster.accepts(peer) {
                    self.open(stream, (local, canonical(peer)), Phase::Receiving, Vec::new());
                }
                true
            }
            Some(Err(error)) => error.kind() == ErrorKind::ConnectionAborted,
            None => false,
        }
    }

    /// Opens a connection for a simulated node's request.
    pub(crate) fn dial(
        &mut self,
        dial: Dial,
        from: AddressId,
        to: AddressId,
        message: StreamMessage,
    ) {
        let (peer, request) =
            (self.cluster.real_address(to), self.encode(from, Direction::Request, message));
        let stream = peer.and_then(|peer| TcpStream::connect(peer).ok());
        let (Some(stream), Some(peer), Some(request)) = (stream, peer, request) else {
            return self.cluster.sim.lan_mut().reply_from_real(dial, Err(StreamError::Refused));
        };
        let phase = Phase::Dialing(self.cluster.sim.lan().slot_at(to), dial);
        self.open(stream, (from, peer), phase, request);
    }

    /// Passes on a simulated node's reply, or closes the connection if there is none.
    pub(crate) fn reply(&mut self, id: u32, message: Option<StreamMessage>) {
        let Some(&Connection { local, phase: Phase::Waiting(slot), .. }) =
            self.connections.get(&id)
        else {
            return message.into_iter().for_each(|m| codec::release(&mut self.cluster.tables(), m));
        };
        let reply = message.and_then(|message| self.encode(local, Direction::Reply, message));
        self.cluster.sim.lan_mut().close_from_real((slot, id));
        self.start_reply(id, Some(slot), reply);
    }

    /// Writes or reads once. Returns whether more may be possible without a new readiness event.
    pub(crate) fn transfer(&mut self, id: u32) -> bool {
        let Some(connection) = self.connections.get_mut(&id) else { return false };
        let (stream, phase, (output, written)) =
            (&mut connection.stream, connection.phase, &mut connection.output);
        let is_writing = *written < output.len();
        let result = match phase {
            _ if is_writing => stream.write(&output[*written..]),
            Phase::Receiving | Phase::Dialing(..) => stream.read(&mut self.buffer),
            Phase::Waiting(_) => return false,
            Phase::Replying(_) => Ok(0),
        };
        match result.map_err(|error| error.kind()) {
            Err(ErrorKind::WouldBlock | ErrorKind::NotConnected) => return false,
            Err(ErrorKind::Interrupted) => {}
            Err(ErrorKind::ConnectionRefused) => self.close(id, StreamError::Refused),
            Err(_) => self.close(id, StreamError::Reset),
            Ok(0) => self.close(id, StreamError::Closed),
            Ok(len) if is_writing => {
                *written += len;
                if let Phase::Replying(Some(slot)) | Phase::Dialing(slot, _) = phase {
                    self.cluster.observer.borrow_mut().count_received(slot, len);
                }
            }
            Ok(len) => match connection.receiver.push(&self.buffer[..len]) {
                Ok(true) => self.handle_message(id),
                Ok(false) => self.limit_buffers(),
                Err(error) => {
                    let peer = connection.peer;
                    self.warn_unreadable(peer, error);
                    self.close(id, StreamError::Closed);
                }
            },
        }
        true
    }

    /// Closes the connections that have been open for longer than `tcp_timeout`.
    pub(crate) fn expire_connections(&mut self) {
        let now = Instant::now();
        while let Some((&id, _)) = self.connections.iter().find(|(_, open)| open.deadline <= now) {
            self.close(id, StreamError::TimedOut);
        }
    }

    fn open(
        &mut self,
        mut stream: TcpStream,
        (local, peer): (AddressId, SocketAddr),
        phase: Phase,
        output: Vec<u8>,
    ) {
        if self.connections.len() >= MAX_CONNECTIONS {
            let idle_first =
                self.connections.iter().map(|(&id, open)| (open.phase != Phase::Receiving, id));
            idle_first.min().into_iter().for_each(|(_, id)| self.close(id, StreamError::Closed));
        }
        self.last_connection = self.last_connection % MAX_ID + 1;
        let (id, sim) = (self.last_connection, &self.cluster.sim);
        let deadline = Instant::now()
            + Duration::from_nanos(sim.lan().config(sim.lan().slot_at(local)).tcp_timeout);
        // If this fails, the connection times out.
        let interest = Interest::READABLE | Interest::WRITABLE;
        let _ = self.cluster.sockets.poll.registry().register(
            &mut stream,
            Source::Connection(id).into(),
            interest,
        );
        let (receiver, output) = (Receiver::default(), (output, 0));
        self.connections
            .insert(id, Connection { stream, local, peer, phase, deadline, receiver, output });
    }

    /// Closes a connection, and tells the simulation if it is waiting for the result.
    fn close(&mut self, id: u32, why: StreamError) {
        match self.connections.remove(&id).map(|connection| connection.phase) {
            Some(Phase::Waiting(slot)) => self.cluster.sim.lan_mut().close_from_real((slot, id)),
            Some(Phase::Dialing(_, dial)) => {
                self.cluster.sim.lan_mut().reply_from_real(dial, Err(why));
            }
            Some(Phase::Receiving | Phase::Replying(_)) | None => {}
        }
    }

    fn limit_buffers(&mut self) {
        let sizes = self.connections.iter().map(|(&id, open)| (open.receiver.bytes().len(), id));
        if sizes.clone().map(|(len, _)| len).sum::<usize>() > MAX_BUFFERED
            && let Some((_, largest)) = sizes.max()
        {
            self.close(largest, StreamError::Closed);
        }
    }

    /// Writes `reply`, if any, and then closes the connection.
    fn start_reply(&mut self, id: u32, slot: Option<Slot>, reply: Option<Vec<u8>>) {
        if let Some(connection) = self.connections.get_mut(&id) {
            (connection.phase, connection.output) =
                (Phase::Replying(slot), (reply.unwrap_or_default(), 0));
            self.ready.insert(Source::Connection(id));
        }
    }

    /// Encodes a message and frees its member lists.
    fn encode(
        &mut self,
        from: AddressId,
        direction: Direction,
        message: StreamMessage,
    ) -> Option<Vec<u8>> {
        let local = self.cluster.local(from);
        self.codec.encode_stream(&mut self.cluster, local.node(), direction, message, &[])
    }

    /// Sends the complete message on a connection into the simulated network.
    fn handle_message(&mut self, id: u32) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        let Connection { local: to, peer, phase, .. } = *connection;
        let (receiver, cluster) = (std::mem::take(&mut connection.receiver), &mut self.cluster);
        let (local, len) = (cluster.local(to), receiver.bytes().len());
        let direction =
            if phase == Phase::Receiving { Direction::Request } else { Direction::Reply };
        (cluster.saw_outsider, cluster.newcomer) = (false, None);
        let DecodedStream { message, senders, .. } =
            match self.codec.decode_stream(cluster, local.node(), direction, receiver.bytes()) {
                Ok(decoded) => decoded,
                Err(failure) => {
                    if let StreamFailure::Malformed(error) = failure {
                        self.warn_unreadable(peer, error);
                    }
                    let reply = self.codec.error_reply(local.node(), &failure);
                    return match direction {
                        Direction::Request => self.start_reply(id, None, reply),
                        Direction::Reply => self.close(id, StreamError::Closed),
                    };
                }
            };
        if let Phase::Dialing(slot, dial) = phase {
            cluster.record_stream(slot, to, &senders, len);
            self.connections.remove(&id);
            return cluster.sim.lan_mut().reply_from_real(dial, Ok((message, len as u64)));
        }
        // The reply would spread simulated members to the outsider's cluster.
        let sender = cluster.stream_sender(&senders, peer, to).filter(|_| !cluster.saw_outsider);
        let Some(slot) = sender else {
            codec::release(&mut cluster.tables(), message);
            return self.close(id, StreamError::Closed);
        };
        connection.phase = Phase::Waiting(slot);
        self.started.get_or_insert_with(Instant::now);
        cluster.record_stream(slot, to, &senders, len);
        cluster.sim.lan_mut().request_from_real((slot, id), to, message, len as u64);
    }
}
