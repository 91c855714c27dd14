//! [`Memberlist`] and [`Serf`] nodes for real networks, and the types that they use.
//!
//! A node performs no I/O and never reads the clock. The application owns one UDP socket and one
//! TCP listener on the node's address, and runs this loop:
//!
//! 1. Pass on what happened: `handle_packet`, `accept`, `handle_data`, `handle_closed` or
//!    `handle_timeout`.
//! 2. Call `poll_transmit` until it returns `None`, and perform each [`Transmit`].
//! 3. Call `poll_event` until it returns `None`.
//! 4. Wait for the sockets, but no longer than until `poll_timeout`.
//!
//! Steps 2 and 3 also follow calls such as `join`. Transmits and events accumulate until they are
//! polled. All other memory is bounded by the [`Options`], whatever peers send.

/// Defines the methods that both node types have.
macro_rules! common_methods {
    ($event:ty) => {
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

        /// Replaces this node's keys. The first key encrypts, and all keys decrypt.
        ///
        /// # Errors
        ///
        /// Fails if there are more than 32 keys. An empty list turns encryption off.
        pub fn set_keys(&mut self, keys: &[Key]) -> Result<(), Error> {
            super::node::install_keys(&mut self.0.codec, &mut self.0.config, keys)
        }
    };
}

mod connections;
mod memberlist;
mod node;
mod serf;
mod store;

use std::{fmt, net::SocketAddr};

use crate::{config::Config, wire::Malformed};

#[doc(inline)]
pub use crate::{
    belief::Status as MemberState,
    serf::{Config as SerfConfig, Status as SerfStatus, event::MemberEvent},
    wire::seal::aes::{InvalidKeyLength, Key},
};
pub use memberlist::{Member, Memberlist, MemberlistEvent};
pub use serf::{Query, QueryId, QueryOptions, Serf, SerfEvent, SerfMember, Tags};

/// The settings that both node types have.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Options {
    /// The node's name, which must be unique in the cluster. 1 to 512 bytes.
    pub name: String,
    /// The address at which other members reach the node, over both UDP and TCP.
    pub address: SocketAddr,
    /// memberlist's settings. Defaults to [`Config::lan`]. The node ignores `encryption`, `label`,
    /// `quirks` and `processors`, which are for simulations.
    pub config: Config,
    /// The cluster label, up to 255 bytes. Defaults to none.
    pub label: String,
    /// The encryption keys. The first key encrypts, and all keys decrypt. Defaults to none.
    pub keys: Vec<Key>,
    /// The maximum number of names to track, including members that recently failed or left. The
    /// node ignores messages about further names. Defaults to 100,000.
    pub max_members: u32,
    /// Serf: the maximum number of failed members to remember, and of left members. Beyond it, the
    /// oldest are reaped before their timeout. Defaults to 10,000.
    pub max_departed: u32,
    /// The seed for the choice of peers, for reproducible tests. Defaults to a random seed.
    /// Encryption nonces are always random.
    pub seed: Option<u64>,
}

impl Options {
    /// Returns the default options for a node with this name and address.
    pub fn new(name: impl Into<String>, address: SocketAddr) -> Self {
        Self {
            name: name.into(),
            address,
            config: Config::lan(),
            label: String::new(),
            keys: Vec::new(),
            max_members: 100_000,
            max_departed: 10_000,
            seed: None,
        }
    }
}

/// Identifies a TCP connection. A node never reuses an ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ConnectionId(u64);

/// A network operation for the application to perform.
///
/// A TCP connection carries one request and at most one reply. The node enforces `tcp_timeout`
/// until it emits `Reply` or `Close`.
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
    /// An option or argument is invalid, for this reason.
    Invalid(&'static str),
    /// Metadata, tags or a message exceed a size limit.
    TooLarge {
        /// The encoded size in bytes.
        len: usize,
        /// The limit in bytes.
        limit: usize,
    },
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
            Self::Invalid(reason) => f.write_str(reason),
            Self::TooLarge { len, limit } => write!(f, "{len} bytes exceed the limit of {limit}"),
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
