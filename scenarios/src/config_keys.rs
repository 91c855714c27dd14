//! The table of scalar node settings.
//!
//! Scenario loading, the JSON Schema, the reference tables and product config import and export all
//! use this table. To add a setting, add a line here and use the field in its state machine.

use std::fmt;

use wavetank_applications::{Config, app};
use wavetank_protocol::{Nanos, bounds};

use crate::{keys::ValueType, parse_duration, write_duration};

/// A setting's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigValue {
    /// A duration in nanoseconds.
    Duration(Nanos),
    /// An integer.
    Number(u64),
    /// A boolean.
    Flag(bool),
}

/// Formats the value in scenario file syntax.
impl fmt::Display for ConfigValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Duration(span) => f.write_str(&write_duration(*span)),
            Self::Number(number) => number.fmt(f),
            Self::Flag(flag) => flag.fmt(f),
        }
    }
}

/// The software layer that a setting or action belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layer {
    /// memberlist, which every node runs.
    Memberlist,
    /// Serf.
    Serf,
    /// A custom application on memberlist (`app::Kind::UserProgram`).
    UserProgram,
    /// Alertmanager.
    Alertmanager,
    /// dskit's ring.
    Ring,
    /// Docker's NetworkDB.
    NetworkDb,
}

impl Layer {
    /// Returns whether nodes with `config` run this layer. Plain memberlist nodes count as able to
    /// run a custom application.
    pub const fn is_in(self, config: &Config) -> bool {
        match (self, &config.app) {
            (Self::Memberlist, _) => true,
            (Self::Serf, _) => config.serf.is_some(),
            (Self::UserProgram, Some(app)) => matches!(app.kind, app::Kind::UserProgram),
            (Self::UserProgram, None) => config.serf.is_none(),
            (Self::Alertmanager, Some(app)) => matches!(app.kind, app::Kind::Alertmanager),
            (Self::Ring, Some(app)) => matches!(app.kind, app::Kind::Ring),
            (Self::NetworkDb, Some(app)) => matches!(app.kind, app::Kind::NetworkDb),
            (Self::Alertmanager | Self::Ring | Self::NetworkDb, None) => false,
        }
    }
}

/// A key under `cluster.config`, named after its [`Config`] field.
pub struct ConfigKey {
    /// The canonical snake_case name.
    pub name: &'static str,
    /// The description shown in the schema and the reference.
    pub help: &'static str,
    /// The inclusive minimum and maximum for an integer or duration.
    pub bounds: (u64, u64),
    /// The layer that the setting belongs to.
    pub layer: Layer,
    get: fn(&Config) -> Option<ConfigValue>,
    set: fn(&mut Config, ConfigValue),
}

impl ConfigKey {
    /// Returns the setting with this canonical name.
    ///
    /// # Panics
    ///
    /// Panics if the name is unknown. Do not pass user input.
    pub fn named(name: &str) -> &'static Self {
        let found = CONFIG_KEYS.iter().find(|key| key.name == name);
        found.unwrap_or_else(|| panic!("unknown setting `{name}`"))
    }

    /// Returns the setting's value, or `None` if `config` lacks its layer.
    pub fn get(&self, config: &Config) -> Option<ConfigValue> {
        (self.get)(config)
    }

    /// Sets the value. Does nothing if `config` lacks the setting's layer.
    ///
    /// # Errors
    ///
    /// Fails if the value is out of range.
    pub fn set(&self, config: &mut Config, value: ConfigValue) -> Result<(), String> {
        let (least, most) = self.bounds;
        match value {
            ConfigValue::Number(number) if !(least..=most).contains(&number) => {
                Err(format!("expected a number from {least} to {most}, found {number}"))
            }
            ConfigValue::Duration(span) if span < least => {
                Err("expected a duration greater than 0".to_owned())
            }
            _ => {
                (self.set)(config, value);
                Ok(())
            }
        }
    }

    /// Returns the value in the `serf-lan` preset or, for an application setting, the application's
    /// default.
    pub fn default(&self) -> ConfigValue {
        static DEFAULTS: [Config; 5] = [
            Config::lan().with_serf(),
            Config::lan().with_app(app::Config::user_program()),
            Config::lan().with_app(app::Config::alertmanager()),
            Config::lan().with_app(app::Config::ring()),
            Config::lan().with_app(app::Config::networkdb()),
        ];
        DEFAULTS.iter().find_map(|config| self.get(config)).unwrap_or(ConfigValue::Flag(false))
    }

    /// Returns the name of the memberlist or Serf config field, or `None` if no field corresponds
    /// exactly.
    pub(crate) fn go_name(&self) -> Option<String> {
        let is_field = matches!(self.layer, Layer::Memberlist | Layer::Serf)
            && !["processors", "handler_time", "snapshot", "serf_protocol_version"]
                .contains(&self.name);
        let capitalize = |(i, word): (usize, &str)| match (i, word) {
            (0, "tcp" | "udp") => word.to_uppercase(),
            _ => word[..1].to_uppercase() + &word[1..],
        };
        is_field.then(|| self.name.split('_').enumerate().map(capitalize).collect())
    }

    /// Returns the type and range of valid values.
    pub(crate) fn value_type(&self) -> ValueType {
        match (self.default(), self.bounds) {
            (ConfigValue::Duration(_), _) => ValueType::Definition("duration"),
            (ConfigValue::Number(_), (least, most)) => ValueType::Number(least, most),
            (ConfigValue::Flag(_), _) => ValueType::Flag,
        }
    }

    /// Parses a value for this setting.
    ///
    /// # Errors
    ///
    /// Returns a message and a suggested fix, which may be empty.
    pub fn parse(&self, text: &str) -> Result<ConfigValue, (String, String)> {
        let wrong = |what: &str| (format!("expected {what}"), String::new());
        match self.default() {
            ConfigValue::Duration(_) => parse_duration(text).map(ConfigValue::Duration),
            ConfigValue::Flag(_) => {
                text.parse().map(ConfigValue::Flag).map_err(|_| wrong("`true` or `false`"))
            }
            ConfigValue::Number(_) => {
                text.parse().map(ConfigValue::Number).map_err(|_| wrong("an integer"))
            }
        }
    }
}

/// A scalar config field.
trait Field: Copy {
    fn value(self) -> ConfigValue;
    fn set_value(&mut self, value: ConfigValue);
}

macro_rules! fields {
    ($($type:ty: $kind:ident;)*) => {$(
        impl Field for $type {
            fn value(self) -> ConfigValue {
                ConfigValue::$kind(self.into())
            }
            fn set_value(&mut self, value: ConfigValue) {
                // `ConfigKey::set` checked its bounds, so the number fits the field.
                if let ConfigValue::$kind(value) = value {
                    *self = value as _;
                }
            }
        }
    )*};
}

fields! { Nanos: Duration; u32: Number; u8: Number; bool: Flag; }

/// Defines each layer's settings: name, optional bounds and description.
macro_rules! config_keys {
    ($($layer:ident { $($name:ident $([$($bound:expr),*])? $help:literal;)* })*) => {
        /// All scalar settings, in the order that a resolved scenario lists them.
        pub static CONFIG_KEYS: &[ConfigKey] = &[$($(ConfigKey {
            name: stringify!($name),
            help: $help,
            bounds: config_keys!(@bounds $($($bound),*)?),
            layer: Layer::$layer,
            get: |config| config_keys!(@get $layer config $name),
            set: |config, value| config_keys!(@set $layer config $name value),
        },)*)*];
    };
    (@bounds) => { (0, u64::MAX) };
    (@bounds $both:expr) => { $both };
    (@bounds $least:expr, $most:expr) => { ($least, $most) };
    (@get Memberlist $config:ident $name:ident) => { Some($config.$name.value()) };
    (@get Serf $config:ident $name:ident) => { $config.serf.map(|serf| serf.$name.value()) };
    (@get $layer:ident $config:ident $name:ident) => {
        $config.app.filter(|_| Layer::$layer.is_in($config)).map(|app| app.$name.value())
    };
    (@set Memberlist $config:ident $name:ident $value:ident) => { $config.$name.set_value($value) };
    (@set Serf $config:ident $name:ident $value:ident) => {
        if let Some(serf) = &mut $config.serf {
            serf.$name.set_value($value);
        }
    };
    (@set $layer:ident $config:ident $name:ident $value:ident) => {
        if Layer::$layer.is_in($config) {
            $config.app.get_or_insert(app::Config::user_program()).$name.set_value($value);
        }
    };
}

/// The upper bound of an unbounded setting.
const NO_MAX: u64 = u64::MAX;

config_keys! {
    Memberlist {
        tcp_timeout "Timeout for opening a TCP connection, and for each later phase of the exchange.";
        push_pull_interval "Time between push/pull syncs with a random node. 0 disables them.";
        probe_interval "Time between probes, and the deadline for each probe. 0 disables probing.";
        probe_timeout "Time to wait for a direct ack before sending indirect probes.";
        gossip_interval "Time between gossip rounds. 0 disables gossip.";
        gossip_to_the_dead_time "How long a node keeps gossiping to dead members.";
        dead_node_reclaim_time "Time until a dead node's name can be reused at another address. 0 means never.";
        indirect_checks [bounds::INDIRECT_CHECKS] "Number of nodes asked to send an indirect probe.";
        retransmit_mult [bounds::RETRANSMIT_MULT] "Each node sends a broadcast `retransmit_mult * ceil(log10(N+1))` times, for N members.";
        suspicion_mult [bounds::SUSPICION_MULT] "The minimum suspicion timeout is `suspicion_mult * max(1, log10(N)) * probe_interval`.";
        suspicion_max_timeout_mult [bounds::SUSPICION_MAX_TIMEOUT_MULT] "Timeout of an unconfirmed suspicion, as a multiple of the minimum timeout.";
        awareness_max_multiplier [bounds::AWARENESS_MAX_MULTIPLIER] "Maximum factor by which an unhealthy node lengthens its probe interval.";
        gossip_nodes [bounds::GOSSIP_NODES] "Number of nodes to gossip to in each round.";
        handoff_queue_depth [bounds::HANDOFF_QUEUE_DEPTH] "Maximum number of received messages waiting to be handled.";
        udp_buffer_size [bounds::MIN_PACKET_BYTES, 67_108_864] "Maximum UDP packet size in bytes.";
        protocol_version [bounds::PROTOCOL_VERSION] "memberlist protocol version.";
        processors [1, 1024] "CPUs available to the process (`GOMAXPROCS`). A value of 1 changes how a packet backlog is handled.";
        disable_tcp_pings "Disables the TCP fallback ping that accompanies indirect probes.";
        enable_compression "Compresses messages.";
        gossip_verify_incoming "Rejects unencrypted messages when a key is configured.";
        gossip_verify_outgoing "Encrypts outgoing messages when a key is configured.";
        skip_inbound_label_check "Accepts unlabeled packets and rejects labeled ones.";
    }
    Serf {
        broadcast_timeout "How long `leave`, `force-leave` and `set-tags` wait for their broadcast to be sent.";
        leave_propagate_delay "Extra wait at the end of a leave.";
        coalesce_period "Maximum time that member events are batched before they reach handlers.";
        quiescent_period "Idle time after which batched member events are delivered early.";
        user_coalesce_period "Maximum time that user events are batched before they reach handlers.";
        user_quiescent_period "Idle time after which batched user events are delivered early.";
        reap_interval [1, NO_MAX] "Time between checks for members to reap.";
        reconnect_interval [1, NO_MAX] "Time between attempts to reconnect to a failed member.";
        reconnect_timeout "How long a failed member is kept before it is reaped.";
        tombstone_timeout "How long a member that left is kept before it is reaped.";
        flap_timeout "A failed member that returns within this time counts as a flap.";
        recent_intent_timeout "How long join and leave intents for unknown nodes are buffered.";
        queue_check_interval [1, NO_MAX] "Time between queue depth checks.";
        handler_time "Time the application spends on each event. Not a Serf setting.";
        queue_depth_warning [bounds::QUEUE_DEPTH] "Queue depth at which Serf logs a warning.";
        max_queue_depth [bounds::QUEUE_DEPTH] "Queue depth above which Serf drops messages.";
        min_queue_depth [bounds::QUEUE_DEPTH] "If above 0, replaces `max_queue_depth` with `max(min_queue_depth, 2 * N)`, for N members.";
        event_buffer [bounds::RING_BUFFER] "Size of the ring buffer that deduplicates user events.";
        query_buffer [bounds::RING_BUFFER] "Size of the ring buffer that deduplicates queries.";
        query_timeout_mult [bounds::QUERY_TIMEOUT_MULT] "The default query timeout is `gossip_interval * query_timeout_mult * ceil(log10(N+1))`.";
        query_response_size_limit [bounds::QUERY_SIZE_LIMIT] "Maximum size of an encoded query response in bytes.";
        query_size_limit [bounds::QUERY_SIZE_LIMIT] "Maximum size of an encoded query in bytes.";
        user_event_size_limit [bounds::USER_EVENT_SIZE_LIMIT] "Maximum size of an encoded user event in bytes.";
        serf_protocol_version [2, 5] "Serf protocol version. Queries require 4 or later.";
        snapshot "Keeps a snapshot (as if `SnapshotPath` were set) that `restart` can restore.";
        rejoin_after_leave "Keeps the snapshot's member list after a leave, so that the node rejoins on restart.";
        replay_on_join "Replays past user events when joining.";
        enable_name_conflict_resolution "Resolves a name conflict between two nodes by majority vote.";
        disable_coordinates "Disables network coordinates. The Serf agent ignores this setting unless you set `quirks: {dead_config: false}`.";
    }
    UserProgram {
        broadcast_mult [0, 1000] "`RetransmitMult` for the application's own broadcast queue.";
        pass_on "Nodes rebroadcast the messages they receive.";
        exchange_all "Push/pull syncs include all of a node's application state.";
        stream_above [0, 8_388_608] "Broadcasts larger than this many bytes are sent to each member over TCP. 0 disables this.";
        stream_queue [0, 1_000_000] "Maximum number of oversized broadcasts waiting to be sent. The rest are dropped.";
        handling_time "Time the application spends on each received message.";
        handling_queue [1, 1_000_000] "Maximum number of messages waiting for the application. The rest are dropped.";
        max_broadcasts [0, 1_000_000_000] "Maximum number of queued broadcasts. The rest are dropped.";
        broadcast_check_interval "Time between checks of the broadcast queue length.";
    }
    Alertmanager {
        peer_timeout "How long a peer waits before notifying, for each peer that sorts before it by name.";
        settle_timeout "Maximum time after startup that a peer waits before it sends notifications.";
        rejoin_interval "Time between attempts to reconnect to failed peers (`--cluster.reconnect-interval`).";
        rejoin_timeout "How long to keep trying to reconnect to a failed peer (`--cluster.reconnect-timeout`).";
        group_wait "Time from a group's first alert to its first notification.";
        group_interval [1, NO_MAX] "Time between flushes of an alert group.";
        repeat_interval "Time after which a notification is sent again.";
        before_0_32 "Emulates Alertmanager 0.31 and earlier, where the wait for other peers counts toward `repeat_interval`. Set by `release`.";
    }
    Ring {
        tokens [0, 100_000] "Tokens per instance. Each token adds about 5 bytes to every heartbeat.";
        heartbeat_period [1, NO_MAX] "Time between an instance's heartbeats.";
        heartbeat_timeout [1, NO_MAX] "Time without a heartbeat after which an instance is unhealthy.";
        left_ingesters_timeout "How long the tombstone of a removed instance is kept. 0 means forever.";
        unregister "Removes an instance from the ring when it leaves (`unregister_on_shutdown`).";
        in_ring "Registers an instance in the ring at startup. Disable it for distributors and queriers, which only gossip and read the ring.";
        replication_factor [1, 1000] "Number of instances that receive each write. A write needs a majority of them.";
        zone_awareness_enabled "Places the replicas of a write in different zones, according to the `zone` label.";
        auto_forget "Time without a heartbeat after which an instance is removed from the ring. 0 means never.";
        cautious_forget "Skips `auto_forget` while the node's own instance or all other instances are overdue, as Loki's ingesters do.";
        max_concurrent_writes [0, 10_000] "Gossip packets that a node sends concurrently, each on its own TCP connection. 0 is treated as 1.";
        packet_dial_timeout "Timeout for opening a packet's TCP connection. 0 uses the kernel's timeout.";
        rejoin_all_interval "Time between rejoins to all addresses in DNS (`rejoin_interval`). 0 disables them.";
        min_join_backoff [1, NO_MAX] "Initial backoff after a failed join at startup. Doubles with each attempt.";
        max_join_backoff "Maximum backoff between join attempts.";
        max_join_retries [0, 1_000_000] "Maximum number of join attempts. 0 means unlimited.";
        zone_aware "Keeps gossip and push/pull syncs within each `zone` label, except for bridges (`zone_aware_routing`).";
        bridge "Makes the node a bridge between zones.";
        ha_pairs [0, 1_000_000] "Number of Prometheus HA pairs in the HA tracker.";
        ha_update_timeout [1, NO_MAX] "Time between updates of an HA tracker entry.";
    }
    NetworkDb {
        bulk_sync_interval "Time between bulk syncs of all endpoints with a random node in each network. 0 disables them.";
        stop_delay "How long a stopping container keeps serving after it is removed from DNS.";
        managers [0, 1000] "Number of manager nodes, counted from the first node. Other nodes rejoin the managers every minute.";
        keep_failed "Hides a failed node's entries and restores them when it returns, as Docker master does since August 2026. Otherwise they are deleted. Set by `release`.";
        before_29 "Emulates Docker 28 and earlier: rebroadcasts delay a node's own updates, deletions can be missed or hide live entries, and joining a network can take 30s per member. Set by `release`.";
    }
}
