//! [`Memberlist`] and [`Serf`] nodes for real networks, and the types that they use.
//!
//! This is the documented API. The README describes how an application drives a node.

/// Defines the methods that both node types have.
macro_rules! common_methods {
    ($event:ty) => {
        /// Returns this node's name.
        pub fn name(&self) -> &str {
            self.0.store.world.interner.name(self.0.me.0)
        }

        /// Returns the address at which other members reach this node.
        pub fn address(&self) -> SocketAddr {
            self.0.store.addresses[self.0.me.1.0]
        }

        /// Handles a UDP packet from `from`.
        ///
        /// # Errors
        ///
        /// Fails if the packet or a part of it is unreadable. The node is unaffected, so the error
        /// only needs logging.
        pub fn handle_packet(
            &mut self,
            now: Instant,
            from: SocketAddr,
            packet: &[u8],
        ) -> Result<(), Error> {
            self.0.handle_packet(now, from, packet)
        }

        /// Registers an incoming TCP connection and returns its ID.
        pub fn accept(&mut self, now: Instant) -> ConnectionId {
            self.0.accept(now)
        }

        /// Handles bytes that arrived on a TCP connection. They may be split up in any way.
        ///
        /// # Errors
        ///
        /// Fails if the message is unreadable or is the peer's error reply. The node closes the
        /// connection, so the error only needs logging.
        pub fn handle_data(
            &mut self,
            now: Instant,
            connection: ConnectionId,
            data: &[u8],
        ) -> Result<(), Error> {
            self.0.handle_data(now, connection, data)
        }

        /// Handles a TCP connection that the peer closed, that failed, or that could not be opened.
        /// Does nothing if the node has already closed it.
        pub fn handle_closed(&mut self, now: Instant, connection: ConnectionId) {
            self.0.handle_closed(now, connection);
        }

        /// Handles all timers that are due. Early calls are harmless.
        pub fn handle_timeout(&mut self, now: Instant) {
            self.0.handle_timeout(now);
        }

        /// Returns when [`Self::handle_timeout`] must be called next, or `None` if no timer is set.
        /// Any other call can change the result.
        pub fn poll_timeout(&self) -> Option<Instant> {
            self.0.poll_timeout()
        }

        /// Returns the next network operation to perform.
        pub fn poll_transmit(&mut self) -> Option<Transmit> {
            self.0.transmits.pop_front()
        }

        /// Returns the next event.
        pub fn poll_event(&mut self) -> Option<$event> {
            self.0.events.pop_front()
        }

        /// Returns the Lifeguard health score. 0 is healthy, and higher scores slow down probing.
        pub fn health_score(&self) -> u32 {
            self.0.node.health()
        }

        /// Returns the installed keys, starting with the primary key.
        pub fn keys(&self) -> Vec<Key> {
            let keyring = self.0.codec.keyring(&self.0.config);
            keyring.into_iter().flat_map(|ring| ring.installed().cloned()).collect()
        }

        /// Replaces this node's keys. The first key encrypts, and all keys decrypt. An empty list
        /// turns encryption off.
        ///
        /// # Errors
        ///
        /// Fails if there are more than 32 keys.
        pub fn set_keys(&mut self, keys: &[Key]) -> Result<(), Error> {
            if keys.len() > super::MAX_KEYS {
                return Err(Error::TooManyKeys);
            }
            super::node::install_keys(&mut self.0.codec, &mut self.0.config, keys);
            Ok(())
        }
    };
}

mod config;
mod connections;
mod memberlist;
mod node;
mod serf;
mod store;

use std::{fmt, net::SocketAddr};

pub use crate::{
    member::Status as MemberStatus,
    serf::{Status as SerfStatus, event::MemberEvent},
    wire::{
        Malformed,
        seal::aes::{Key, KeyError},
    },
};
pub use config::{Config, ConfigError};
pub use memberlist::{Member, Memberlist, MemberlistEvent};
pub use serf::{Query, QueryId, QueryOptions, Serf, SerfEvent, SerfMember, Tags};

/// The maximum number of keys in a keyring. The other key numbers are for received keys.
const MAX_KEYS: usize = crate::codec::MAX_KEYS / 2;

/// Identifies a TCP connection. A node never reuses an ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ConnectionId(u64);

/// A network operation for the application to perform.
///
/// A TCP connection carries one request and at most one reply. The node enforces
/// [`Config::tcp_timeout`] until it emits `Reply` or `Close`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Transmit {
    /// Send a UDP packet from the node's address.
    Packet {
        /// The destination.
        to: SocketAddr,
        /// The payload.
        bytes: Vec<u8>,
    },
    /// Open a TCP connection and write a request. Pass everything that arrives to `handle_data`.
    Request {
        /// The ID of the new connection.
        connection: ConnectionId,
        /// The destination.
        to: SocketAddr,
        /// The request.
        bytes: Vec<u8>,
    },
    /// Write a reply to an incoming connection, then close it. Use a write timeout, because the
    /// peer may not read.
    Reply {
        /// The connection.
        connection: ConnectionId,
        /// The reply.
        bytes: Vec<u8>,
    },
    /// Close a connection.
    Close {
        /// The connection.
        connection: ConnectionId,
    },
}

/// An error from a node. No error leaves the node unusable.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Error {
    /// Metadata, tags or a message exceed a size limit.
    TooLarge {
        /// The encoded size in bytes.
        len: usize,
        /// The limit in bytes.
        limit: usize,
    },
    /// A keyring has more than 32 keys.
    TooManyKeys,
    /// The node cannot join a cluster, because it has begun to leave.
    Leaving,
    /// No member has the given name.
    UnknownMember,
    /// A query's name starts with `_serf_`, which is reserved for Serf's own queries.
    ReservedName,
    /// A query's deadline passed before the response.
    Expired,
    /// A peer sent something unreadable, or used a different label or key.
    Malformed(Malformed),
    /// A peer replied with this error message.
    Remote(String),
}

impl Error {
    /// Fails if `len` exceeds `limit`.
    fn check_len(len: usize, limit: usize) -> Result<(), Self> {
        if len > limit { Err(Self::TooLarge { len, limit }) } else { Ok(()) }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooLarge { len, limit } => write!(f, "{len} bytes exceed the limit of {limit}"),
            Self::TooManyKeys => write!(f, "a keyring must have at most {MAX_KEYS} keys"),
            Self::Leaving => f.write_str("a node cannot join after it has begun to leave"),
            Self::UnknownMember => f.write_str("no member has this name"),
            Self::ReservedName => f.write_str("names that start with `_serf_` are reserved"),
            Self::Expired => f.write_str("the query's deadline has passed"),
            Self::Malformed(malformed) => write!(f, "unreadable message: {malformed}"),
            Self::Remote(text) => write!(f, "remote error: {}", text.escape_debug()),
        }
    }
}

impl std::error::Error for Error {}

impl From<Malformed> for Error {
    fn from(malformed: Malformed) -> Self {
        Self::Malformed(malformed)
    }
}
