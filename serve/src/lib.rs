//! Runs a simulated cluster in real time, on sockets that real agents can join.
//!
//! Each simulated node has a UDP socket and a TCP listener. What a real agent sends to them is
//! decoded and enters the simulated network at the agent's slot. What the network delivers to that
//! slot is encoded and sent to the agent. Simulated nodes never use the sockets among themselves.
//!
//! Create a [`Server`], call [`Server::step`] until it returns `false`, then call
//! [`Server::finish`]. Everything runs on the calling thread.

mod connections;
mod consul;
mod directory;
mod keys;
mod observer;
mod server;
mod sockets;
mod verdict;

use std::{
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use wavetank_protocol::Nanos;
use wavetank_sim_core::plan::Plan;

pub use ipnet::IpNet;
pub use keys::parse_keys;
pub use server::Server;
pub use wavetank_protocol::Key;

/// The settings of a [`Server`].
#[derive(Clone, Debug)]
pub struct Options {
    /// The address of the first running node. Port 0 picks a free port.
    pub listen: SocketAddr,
    /// The networks other than loopback that the server may listen on and exchange traffic with.
    pub allow: Vec<IpNet>,
    /// The encryption keys, indexed by the plan's key numbers. Other numbers get random keys.
    pub keys: Vec<Key>,
    /// The cluster labels, indexed by the plan's label IDs. The first is empty.
    pub labels: Vec<String>,
    /// The payload with which simulated nodes respond to a real agent's queries.
    pub answer: Vec<u8>,
    /// Whether simulated nodes announce the tags of Consul clients.
    pub consul_clients: bool,
    /// The datacenter of those Consul clients that have no `dc` tag.
    pub datacenter: Option<String>,
    /// If set, the clock starts only when the first agent joins. The run fails if that takes longer.
    pub wait: Option<Duration>,
}

impl Options {
    /// Returns options for an unencrypted cluster on `listen` that exchanges traffic only with
    /// loopback addresses.
    pub fn new(listen: SocketAddr) -> Self {
        Self {
            listen,
            allow: Vec::new(),
            keys: Vec::new(),
            labels: vec![String::new()],
            answer: b"ok".to_vec(),
            consul_clients: false,
            datacenter: None,
            wait: None,
        }
    }
}

/// Returns whether traffic may be exchanged with `ip`.
fn is_allowed(networks: &[IpNet], ip: IpAddr) -> bool {
    let ip = ip.to_canonical();
    ip.is_loopback() || networks.iter().any(|network| network.contains(&ip))
}

/// An error from a [`Server`]. The message suggests a fix.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The plan or the options cannot be served.
    #[error("{0}")]
    Invalid(String),
    /// A socket operation failed, or there are too few file descriptors.
    #[error("{0}")]
    Io(String),
}

/// Checks that real agents can understand everything that the plan's nodes send.
///
/// # Errors
///
/// Fails if the plan has Consul or Nomad servers, or an application other than Serf.
pub fn check_supported(plan: &Plan) -> Result<(), Error> {
    let reason = if plan.cluster.servers.is_some() {
        "real agents cannot join simulated servers, because Raft and RPCs have no wire format in \
         Wavetank; remove `cluster.consul` or `cluster.nomad`"
    } else if plan.cluster.configs.iter().any(|config| config.app.is_some()) {
        "only memberlist and Serf messages can be sent to real agents; use a `memberlist-*`, \
         `serf-*` or `consul-lan` preset, without `broadcast` or `send` events"
    } else {
        return Ok(());
    };
    Err(Error::Invalid(reason.to_owned()))
}

/// Something to tell the user while the server runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Notice {
    /// A timeline event or a change in a real agent's status, at a time since the start.
    Event(Nanos, String),
    /// Traffic was refused. Each text is reported once.
    Warning(String),
}

/// A snapshot of a running server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Status {
    /// The simulated time, or `None` while the server waits for the first agent.
    pub time: Option<Nanos>,
    /// The number of running simulated nodes.
    pub simulated: u64,
    /// The number of real agents that are alive or suspect.
    pub real: usize,
    /// The total payload bytes that real agents have sent.
    pub bytes_in: u64,
    /// The total payload bytes that were sent to real agents.
    pub bytes_out: u64,
    /// The longest time that the simulation was behind the clock since the previous status.
    pub lag: Nanos,
}
