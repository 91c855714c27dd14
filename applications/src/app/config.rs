//! Settings for applications built on memberlist.
//!
//! The settings up to `broadcast_check_interval` control how any application broadcasts. They are
//! configurable for a custom application and hard-coded in the products. Each remaining setting
//! applies to a single product.

use wavetank_protocol::time::{HOUR, MINUTE, Nanos, SECOND};

/// The type of application.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Default)]
pub enum Kind {
    /// A custom application with a transmit-limited queue.
    #[default]
    UserProgram,
    /// Alertmanager: silences and notifications.
    Alertmanager,
    /// dskit's ring, as in Mimir, Loki and Tempo.
    Ring,
    /// Docker Swarm's NetworkDB: container endpoints.
    NetworkDb,
}

/// Application settings for one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Config {
    /// The type of application.
    pub kind: Kind,
    /// `RetransmitMult` of the application's own queue.
    pub broadcast_mult: u32,
    /// Whether a node rebroadcasts updates that are new to it. dskit's ring and NetworkDB always
    /// do, following their own rules.
    pub pass_on: bool,
    /// Whether a push/pull sync carries the node's entire store (for NetworkDB, all attachments).
    pub exchange_all: bool,
    /// Size in bytes above which a broadcast is sent to each member over TCP instead of gossiped. 0
    /// disables this.
    pub stream_above: u32,
    /// Maximum number of oversized broadcasts waiting to be sent over TCP. Any more are dropped.
    pub stream_queue: u32,
    /// Time that the application takes to handle a received message.
    pub handling_time: Nanos,
    /// Maximum number of received messages waiting to be handled. Any more are dropped.
    pub handling_queue: u32,
    /// Maximum length of a broadcast queue. Longer queues are pruned, but only once per
    /// [`Self::broadcast_check_interval`].
    pub max_broadcasts: u32,
    /// Interval between queue length checks.
    pub broadcast_check_interval: Nanos,
    /// `--cluster.peer-timeout`: before notifying, a peer waits this long for each member whose
    /// name sorts before its own.
    pub peer_timeout: Nanos,
    /// `--cluster.settle-timeout`: maximum time that a new peer waits for the member count to
    /// stabilize before notifying.
    pub settle_timeout: Nanos,
    /// `--cluster.reconnect-interval`: interval between attempts to join failed peers.
    pub rejoin_interval: Nanos,
    /// `--cluster.reconnect-timeout`: how long to keep trying to join a failed peer.
    pub rejoin_timeout: Nanos,
    /// The route's `group_wait`.
    pub group_wait: Nanos,
    /// The route's `group_interval`.
    pub group_interval: Nanos,
    /// The route's `repeat_interval`.
    pub repeat_interval: Nanos,
    /// Whether `repeat_interval` is checked against the time after the wait for other peers, as
    /// before Alertmanager 0.32, instead of the time of the flush.
    pub before_0_32: bool,
    /// Number of tokens per ring instance (`num_tokens`).
    pub tokens: u32,
    /// Interval between an instance's heartbeats (`heartbeat_period`).
    pub heartbeat_period: Nanos,
    /// Time without a heartbeat after which an instance is unhealthy (`heartbeat_timeout`).
    pub heartbeat_timeout: Nanos,
    /// How long the tombstone of a removed instance is kept (`left_ingesters_timeout`). 0 keeps it
    /// forever.
    pub left_ingesters_timeout: Nanos,
    /// Whether an instance unregisters from the ring when its process leaves
    /// (`unregister_on_shutdown`).
    pub unregister: bool,
    /// Whether a process registers an instance in the ring. Otherwise it only reads the ring.
    pub in_ring: bool,
    /// Number of instances that receive each write (`replication_factor`).
    pub replication_factor: u32,
    /// Whether the replicas of a write are in different zones (`zone_awareness_enabled`).
    pub zone_awareness_enabled: bool,
    /// Interval between bulk syncs of a node's endpoints.
    pub bulk_sync_interval: Nanos,
    /// How long a container keeps serving after it is removed from DNS.
    pub stop_delay: Nanos,
    /// Number of Swarm managers. The managers are the first nodes, and every node rejoins them once
    /// a minute.
    pub managers: u32,
    /// Time without a heartbeat after which other nodes remove an instance from the ring
    /// (auto-forget). 0 disables this.
    pub auto_forget: Nanos,
    /// Whether a node skips auto-forget while it may be partitioned itself, as Loki's ingesters do.
    pub cautious_forget: bool,
    /// Maximum number of gossip packets that a node writes concurrently, each over its own TCP
    /// connection (`max_concurrent_writes`). 0 is treated as 1.
    pub max_concurrent_writes: u32,
    /// Timeout for opening a packet's TCP connection (`packet_dial_timeout`). 0 uses the kernel's
    /// timeout.
    pub packet_dial_timeout: Nanos,
    /// Interval at which a node rejoins all addresses in DNS (`rejoin_interval`). 0 disables this.
    pub rejoin_all_interval: Nanos,
    /// Initial backoff after a startup join that reaches no node. Doubles with each attempt, up to
    /// [`Self::max_join_backoff`].
    pub min_join_backoff: Nanos,
    /// Maximum backoff between startup join attempts.
    pub max_join_backoff: Nanos,
    /// Maximum number of startup join attempts. 0 means no limit.
    pub max_join_retries: u32,
    /// Whether gossip and push/pull syncs stay within the node's zone, except between bridges
    /// (`zone_aware_routing`).
    pub zone_aware: bool,
    /// Whether the node is a bridge between zones.
    pub bridge: bool,
    /// Number of Prometheus HA pairs in the HA tracker.
    pub ha_pairs: u32,
    /// Interval between updates of an HA tracker entry (`ha_tracker_update_timeout`).
    pub ha_update_timeout: Nanos,
    /// Whether a failed node's endpoints are hidden until it returns instead of deleted, as in
    /// Docker after 29.7.
    pub keep_failed: bool,
    /// Whether NetworkDB behaves as in Docker 28 and earlier.
    pub before_29: bool,
}

impl Config {
    /// Returns the retransmit multiplier of the application's broadcast queue.
    pub const fn retransmit_mult(&self, memberlist: &wavetank_protocol::config::Config) -> u32 {
        match self.kind {
            Kind::UserProgram => self.broadcast_mult,
            Kind::Alertmanager => memberlist.gossip_nodes,
            Kind::Ring | Kind::NetworkDb => memberlist.retransmit_mult,
        }
    }

    /// Returns the settings of a typical custom application: `RetransmitMult` 3, no rebroadcasts,
    /// and no state in push/pull syncs.
    pub const fn user_program() -> Self {
        Self {
            kind: Kind::UserProgram,
            broadcast_mult: 3,
            pass_on: false,
            exchange_all: false,
            stream_above: 0,
            stream_queue: 200,
            handling_time: 0,
            handling_queue: 1024,
            max_broadcasts: 1_000_000_000,
            broadcast_check_interval: 15 * MINUTE,
            peer_timeout: 15 * SECOND,
            settle_timeout: MINUTE,
            rejoin_interval: 10 * SECOND,
            rejoin_timeout: 6 * HOUR,
            group_wait: 30 * SECOND,
            group_interval: 5 * MINUTE,
            repeat_interval: 4 * HOUR,
            before_0_32: false,
            tokens: 512,
            heartbeat_period: 15 * SECOND,
            heartbeat_timeout: MINUTE,
            left_ingesters_timeout: 5 * MINUTE,
            unregister: true,
            in_ring: true,
            replication_factor: 3,
            zone_awareness_enabled: false,
            bulk_sync_interval: 30 * SECOND,
            stop_delay: 2 * SECOND,
            managers: 3,
            auto_forget: 0,
            cautious_forget: false,
            max_concurrent_writes: 3,
            packet_dial_timeout: 2 * SECOND,
            rejoin_all_interval: 0,
            min_join_backoff: SECOND,
            max_join_backoff: MINUTE,
            max_join_retries: 10,
            zone_aware: false,
            bridge: false,
            ha_pairs: 0,
            ha_update_timeout: 15 * SECOND,
            keep_failed: false,
            before_29: false,
        }
    }

    /// Returns the settings of dskit's ring as used by Mimir's ingesters. The ring ignores
    /// `broadcast_mult` and uses memberlist's `RetransmitMult`.
    pub const fn ring() -> Self {
        Self { kind: Kind::Ring, pass_on: true, exchange_all: true, ..Self::user_program() }
    }

    /// Returns the settings of Docker's NetworkDB, all of which Docker hard-codes
    /// (`networkdb/cluster.go`).
    pub const fn networkdb() -> Self {
        Self { kind: Kind::NetworkDb, exchange_all: true, ..Self::user_program() }
    }

    /// Returns the settings of Alertmanager with its default flags and route (`cluster/cluster.go`,
    /// `cluster/channel.go`, `cluster/delegate.go`). Alertmanager ignores `broadcast_mult` and uses
    /// the number of gossip targets as its multiplier.
    pub const fn alertmanager() -> Self {
        Self {
            kind: Kind::Alertmanager,
            pass_on: true,
            exchange_all: true,
            stream_above: 700,
            max_broadcasts: 4096,
            ..Self::user_program()
        }
    }
}
