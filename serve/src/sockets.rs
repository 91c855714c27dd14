//! The UDP socket and TCP listener of each simulated address.

use std::{
    collections::BTreeMap,
    io::{self, ErrorKind},
    net::{IpAddr, Ipv4Addr, SocketAddr},
};

use mio::{
    Interest, Poll, Token,
    net::{TcpListener, UdpSocket},
};
use wavetank_protocol::member::AddressId;

use crate::Error;

/// The first two bytes of the loopback addresses that simulated nodes get.
const PREFIX: [u8; 2] = [127, 77];
/// The number of hosts under each value of the third byte. It avoids addresses that end in 0 or 255.
const HOSTS_PER_BLOCK: u32 = 250;
/// How often to look for a port that is free for both TCP and UDP.
const PORT_ATTEMPTS: usize = 32;
/// The file descriptors that the process needs besides those for sockets.
const OTHER_FILES: u64 = 32;

/// What a readiness event is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Source {
    Udp(AddressId),
    Listener(AddressId),
    Connection(u32),
}

impl From<Source> for Token {
    fn from(source: Source) -> Self {
        Self(match source {
            Source::Udp(address) => address.index() << 2,
            Source::Listener(address) => address.index() << 2 | 1,
            Source::Connection(id) => (id as usize) << 2 | 2,
        })
    }
}

impl From<Token> for Source {
    fn from(Token(token): Token) -> Self {
        let id = (token >> 2) as u32;
        match token & 3 {
            0 => Self::Udp(AddressId(id)),
            1 => Self::Listener(AddressId(id)),
            _ => Self::Connection(id),
        }
    }
}

/// The sockets of one simulated address.
#[derive(Debug)]
pub(crate) struct Bound {
    pub address: SocketAddr,
    pub udp: UdpSocket,
    pub listener: TcpListener,
}

/// The sockets of all simulated addresses.
#[derive(Debug)]
pub(crate) struct Sockets {
    pub poll: Poll,
    /// The address of the first node.
    pub first: SocketAddr,
    bound: BTreeMap<AddressId, Bound>,
    ids: BTreeMap<SocketAddr, AddressId>,
}

impl Sockets {
    /// Binds the first node's sockets.
    pub fn new(id: AddressId, listen: SocketAddr) -> Result<Self, Error> {
        let poll =
            Poll::new().map_err(|error| Error::Io(format!("cannot poll sockets: {error}")))?;
        let mut sockets =
            Self { poll, first: listen, bound: BTreeMap::new(), ids: BTreeMap::new() };
        sockets.first = sockets.bind(id, listen).map_err(|error| {
            let help = match error.kind() {
                ErrorKind::AddrInUse => {
                    "stop the process that uses it, or pass another `--listen` port"
                }
                ErrorKind::PermissionDenied => "use a port above 1023",
                _ => "pass an address of this machine to `--listen`",
            };
            Error::Io(format!("cannot listen on {listen}: {error}; {help}"))
        })?;
        Ok(sockets)
    }

    pub fn get(&self, id: AddressId) -> Option<&Bound> {
        self.bound.get(&id)
    }

    pub fn id_of(&self, address: SocketAddr) -> Option<AddressId> {
        self.ids.get(&address).copied()
    }

    /// Returns whether each node gets its own IP address. Only Linux routes all of 127.0.0.0/8.
    fn has_own_ips(&self) -> bool {
        cfg!(target_os = "linux") && self.first.is_ipv4() && self.first.ip().is_loopback()
    }

    /// Returns whether an address belongs to a simulated node of this or an earlier run.
    pub fn is_simulated(&self, address: SocketAddr) -> bool {
        let has_prefix = matches!(address.ip(), IpAddr::V4(ip) if ip.octets().starts_with(&PREFIX));
        self.ids.contains_key(&address) || has_prefix && self.has_own_ips()
    }

    /// Returns the socket address for an ID, and binds it on first use.
    pub fn address(&mut self, id: AddressId) -> io::Result<SocketAddr> {
        if let Some(bound) = self.get(id) {
            return Ok(bound.address);
        }
        if !self.has_own_ips() {
            return self.bind(id, SocketAddr::new(self.first.ip(), 0));
        }
        let [block, host] = [id.0 / HOSTS_PER_BLOCK, id.0 % HOSTS_PER_BLOCK];
        let ip = Ipv4Addr::new(PREFIX[0], PREFIX[1], block as u8, host as u8 + 1).into();
        let usual = self.bind(id, SocketAddr::new(ip, self.first.port()));
        usual.or_else(|_| self.bind(id, SocketAddr::new(ip, 0)))
    }

    fn bind(&mut self, id: AddressId, wanted: SocketAddr) -> io::Result<SocketAddr> {
        let attempt = || {
            let listener = TcpListener::bind(wanted)?;
            let address = listener.local_addr()?;
            Ok::<_, io::Error>(Bound { address, udp: UdpSocket::bind(address)?, listener })
        };
        let retries = if wanted.port() == 0 { PORT_ATTEMPTS } else { 0 };
        let mut bound = (0..retries).fold(attempt(), |bound, _| bound.or_else(|_| attempt()))?;
        let registry = self.poll.registry();
        registry.register(&mut bound.udp, Source::Udp(id).into(), Interest::READABLE)?;
        registry.register(&mut bound.listener, Source::Listener(id).into(), Interest::READABLE)?;
        let address = bound.address;
        self.ids.insert(address, id);
        self.bound.insert(id, bound);
        Ok(address)
    }
}

/// Raises the limit on open files as far as possible. Fails if it is too low for `nodes` simulated
/// nodes and `connections` TCP connections.
pub(crate) fn reserve_files(nodes: u32, connections: usize) -> Result<(), Error> {
    let spare = OTHER_FILES + connections as u64;
    let needed = 2 * u64::from(nodes) + spare;
    // Some systems refuse a limit far above their own maximum.
    let limit =
        rlimit::increase_nofile_limit(u64::MAX).or_else(|_| rlimit::increase_nofile_limit(needed));
    match limit {
        Ok(limit) if limit < needed => {
            let fits = limit.saturating_sub(spare) / 2;
            let other = if fits > 0 { format!(", or use `--nodes {fits}`") } else { String::new() };
            Err(Error::Io(format!(
                "too few file descriptors: {nodes} nodes need {needed}, but the limit is {limit}; \
                 raise the hard limit (`ulimit -Hn`){other}"
            )))
        }
        _ => Ok(()),
    }
}
