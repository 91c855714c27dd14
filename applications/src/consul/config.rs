//! Settings of Consul and Nomad agents, and the behavior that differs between releases.

use wavetank_protocol::{
    Nanos,
    time::{MILLISECOND, MINUTE, SECOND},
};

use crate::raft;

/// The product that the agents run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Product {
    /// Consul. Servers and clients are gossip members.
    Consul,
    /// Nomad. Only servers are gossip members, and clients send heartbeats.
    Nomad,
}

/// A release as major, minor and patch version.
pub type Version = (u32, u32, u32);

/// The rule by which autopilot limits the removal of dead servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cleanup {
    /// All dead servers or none, if they are fewer than half the voters, rounded down. One of three
    /// is never removed (Consul before 1.7).
    FewerThanHalf,
    /// All dead servers or none, if they are a minority (Consul 1.7 and 1.8).
    Minority,
    /// As many as make up a minority, found by ID instead of address (the raft-autopilot library).
    OneByOne,
}

/// An agent's settings. Times are in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "releases mix these independently")]
pub struct Config {
    /// The product.
    pub product: Product,
    /// Raft's settings.
    pub raft: raft::Config,
    /// `bootstrap_expect`, or 0 to wait until a leader adds this server.
    pub bootstrap_expect: u32,
    /// `autopilot.cleanup_dead_servers`.
    pub cleanup_dead_servers: bool,
    /// `autopilot.min_quorum`.
    pub min_quorum: u32,
    /// `autopilot.last_contact_threshold`.
    pub last_contact_threshold: Nanos,
    /// `autopilot.server_stabilization_time`.
    pub server_stabilization_time: Nanos,
    /// `rpc_hold_timeout`: how long a request waits for a leader.
    pub rpc_hold_timeout: Nanos,
    /// `rpc_client_timeout`: how long a forwarded request waits for an answer.
    pub rpc_client_timeout: Nanos,
    /// `leave_drain_time`.
    pub leave_drain_time: Nanos,
    /// The time after which a leaving server exits in any case (Nomad's `gracefulTimeout`).
    /// `consul leave` has no limit.
    pub leave_timeout: Option<Nanos>,
    /// Nomad's `min_heartbeat_ttl`.
    pub min_heartbeat_ttl: Nanos,
    /// Nomad's `heartbeat_grace`.
    pub heartbeat_grace: Nanos,
    /// Nomad's `failover_heartbeat_ttl`.
    pub failover_heartbeat_ttl: Nanos,
    /// Writes per second that the leader adds to its log, in addition to the clients' writes.
    pub write_rate: u32,
    /// The limit on removing dead servers, or `None` for a release without autopilot.
    pub cleanup: Option<Cleanup>,
    /// Whether `peers.json` is the list of peers (Consul before 0.7). Servers then bootstrap without
    /// asking each other, and clear the list when they leave.
    pub legacy_peers: bool,
    /// Whether a new server has no vote until autopilot promotes it (Raft protocol 3).
    pub adds_nonvoters: bool,
    /// Whether servers join the WAN members of the servers in their LAN pool.
    pub floods_wan: bool,
    /// Whether Raft dials the address that gossip has for a server's ID.
    pub dials_by_id: bool,
    /// Whether a server with a new address keeps its vote. Otherwise it is removed and added again.
    pub updates_addresses: bool,
    /// Whether a leader transfers leadership when it leaves. Otherwise it removes itself.
    pub transfers_on_leave: bool,
    /// Whether autopilot's ticks count from the start of the process instead of the election.
    pub autopilot_ticks_from_start: bool,
    /// Whether each new leader starts the raft-autopilot library, which checks health at once.
    pub autopilot_checks_at_election: bool,
    /// Whether the leader removes no server unless one is alive in gossip (`MinRaftProtocol`).
    pub needs_alive_server: bool,
    /// Whether the wait between retries doubles.
    pub retries_back_off: bool,
}

impl Product {
    /// Returns the name of the product's command.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Consul => "consul",
            Self::Nomad => "nomad",
        }
    }

    /// Returns the oldest and the newest release whose behavior is modeled.
    pub const fn versions(self) -> [Version; 2] {
        match self {
            Self::Consul => [(0, 5, 0), (1, 22, 0)],
            Self::Nomad => [(1, 0, 0), (1, 11, 3)],
        }
    }

    /// Returns a release's default `raft_multiplier`.
    pub fn raft_multiplier(self, version: Version) -> u64 {
        if self == Self::Consul && version >= (0, 7, 0) { 5 } else { 1 }
    }
}

impl Config {
    /// Returns the defaults of a release (`docs/spec/consul.md`, section 6).
    pub fn new(product: Product, version: Version, raft_multiplier: u64) -> Self {
        let is_consul = product == Product::Consul;
        let since =
            |consul: Version, nomad: Version| version >= if is_consul { consul } else { nomad };
        let consul_since = |first: Version| is_consul && version >= first;
        let backported = |minor, patch| (version.0, version.1) == (1, minor) && version.2 >= patch;
        // The Nomad releases with Raft 1.3.9, which 1.3.7 and 1.4.2 replaced with Raft 1.3.11.
        let has_raft_1_3_9 = !is_consul && matches!(version, (1, 3, 3..=6) | (1, 4, 0..=1));
        let legacy_peers = version < (0, 7, 0);
        Self {
            product,
            raft: raft::Config {
                pre_vote: since((1, 20, 0), (1, 9, 0)),
                nonvoters_campaign: !since((1, 11, 2), (1, 3, 0)),
                checks_candidates: since((1, 13, 0), (1, 3, 3)),
                ignores_nonvoter_terms: consul_since((1, 13, 0)) && version < (1, 13, 4)
                    || has_raft_1_3_9,
                caps_heartbeat_backoff: since((1, 13, 4), (1, 3, 7)) && !has_raft_1_3_9,
                needs_peers: legacy_peers,
                snapshot_interval: if is_consul { 30 * SECOND } else { 2 * MINUTE },
                snapshot_threshold: if is_consul { 16_384 } else { 8192 },
                ..raft::Config::scaled(raft_multiplier)
            },
            bootstrap_expect: 0,
            cleanup_dead_servers: true,
            min_quorum: 0,
            last_contact_threshold: 200 * MILLISECOND,
            server_stabilization_time: 10 * SECOND,
            rpc_hold_timeout: match product {
                Product::Consul if legacy_peers => 0,
                Product::Consul => 7 * SECOND,
                Product::Nomad => 5 * SECOND,
            },
            rpc_client_timeout: if consul_since((1, 13, 0)) { MINUTE } else { 60 * MINUTE },
            leave_drain_time: if consul_since((1, 0, 0)) { 5 * SECOND } else { 0 },
            leave_timeout: (!is_consul).then_some(5 * SECOND),
            min_heartbeat_ttl: 10 * SECOND,
            heartbeat_grace: 10 * SECOND,
            failover_heartbeat_ttl: 5 * MINUTE,
            write_rate: 0,
            cleanup: match (since((1, 9, 0), (1, 4, 0)), since((1, 7, 0), (1, 0, 0))) {
                (true, _) => Some(Cleanup::OneByOne),
                (false, true) => Some(Cleanup::Minority),
                (false, false) => (version >= (0, 8, 0)).then_some(Cleanup::FewerThanHalf),
            },
            legacy_peers,
            adds_nonvoters: since((1, 0, 0), (1, 3, 0)),
            floods_wan: consul_since((0, 8, 0)),
            dials_by_id: consul_since((1, 0, 0)),
            updates_addresses: consul_since((1, 9, 0)),
            transfers_on_leave: consul_since((1, 10, 4))
                || is_consul && (backported(8, 17) || backported(9, 11)),
            autopilot_ticks_from_start: consul_since((1, 12, 0)),
            autopilot_checks_at_election: since((1, 9, 0), (1, 4, 0)) && !consul_since((1, 12, 0)),
            needs_alive_server: version >= (0, 8, 0) && !consul_since((1, 9, 0)),
            retries_back_off: consul_since((1, 16, 0)),
        }
    }

    /// Returns how many of a cluster's voters autopilot may remove at once.
    pub fn removable(&self, voters: usize) -> usize {
        let minority = match self.cleanup.filter(|_| self.cleanup_dead_servers) {
            None => 0,
            Some(Cleanup::FewerThanHalf) => (voters / 2).saturating_sub(1),
            Some(Cleanup::Minority | Cleanup::OneByOne) => voters.saturating_sub(1) / 2,
        };
        minority.min(voters.saturating_sub(self.min_quorum as usize))
    }
}
