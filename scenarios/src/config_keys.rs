//! The settings of a node that are a plain value, one line each.
//!
//! This table is used to read and write scenarios, to make the schema and the reference page, and
//! to import and export configurations of products: a new setting needs its line here, and its use
//! in the protocol.

use std::fmt;

use wavetank_protocol::{Config, Nanos, app, serf};

use crate::{keys::ValueType, parse_duration, write_duration};

/// A value of a setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigValue {
    /// A span of time, in nanoseconds.
    Duration(Nanos),
    /// A whole number.
    Number(u64),
    /// On or off.
    Flag(bool),
}

/// As a scenario writes it.
impl fmt::Display for ConfigValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Duration(span) => f.write_str(&write_duration(*span)),
            Self::Number(number) => number.fmt(f),
            Self::Flag(flag) => flag.fmt(f),
        }
    }
}

/// The part of a node's software that a setting or a verb is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layer {
    /// memberlist, which every node has.
    Memberlist,
    /// Serf above it.
    Serf,
    /// The user's own program above it (`app::Kind::UserProgram`).
    UserProgram,
    /// Alertmanager above it.
    Alertmanager,
    /// dskit's ring above it.
    Ring,
    /// Docker's NetworkDB above it.
    NetworkDb,
}

impl Layer {
    /// Whether nodes with these settings have it; those without any other application may have a
    /// program of the user's own.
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

/// A key below `cluster.config`, named after the field of [`Config`].
pub struct ConfigKey {
    /// Its name.
    pub name: &'static str,
    /// What it is, in a few words.
    pub help: &'static str,
    /// Least and greatest value of a number or a duration, both included.
    pub bounds: (u64, u64),
    /// What it is a setting of.
    pub layer: Layer,
    get: fn(&Config) -> Option<ConfigValue>,
    set: fn(&mut Config, ConfigValue),
}

impl ConfigKey {
    /// The key of a name.
    ///
    /// # Panics
    ///
    /// If no key has this name: callers name keys in code.
    pub fn named(name: &str) -> &'static Self {
        let found = CONFIG_KEYS.iter().find(|key| key.name == name);
        found.unwrap_or_else(|| panic!("`{name}` is no setting"))
    }

    /// Its value; `None` if the configuration is without its layer.
    pub fn get(&self, config: &Config) -> Option<ConfigValue> {
        (self.get)(config)
    }

    /// Changes it, unless the configuration is without its layer. Errors: it is out of bounds.
    pub fn set(&self, config: &mut Config, value: ConfigValue) -> Result<(), String> {
        let (least, most) = self.bounds;
        match value {
            ConfigValue::Number(number) if !(least..=most).contains(&number) => {
                Err(format!("the simulator takes {least} to {most}, not {number}"))
            }
            ConfigValue::Duration(span) if span < least => Err("it must be more than 0".to_owned()),
            _ => {
                (self.set)(config, value);
                Ok(())
            }
        }
    }

    /// Its value with the preset `serf-lan`, or the default of the application that has it.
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

    /// What a scenario may set it to.
    pub(crate) fn value_type(&self) -> ValueType {
        match (self.default(), self.bounds) {
            (ConfigValue::Duration(_), _) => ValueType::Definition("duration"),
            (ConfigValue::Number(_), (least, most)) => ValueType::Number(least, most),
            (ConfigValue::Flag(_), _) => ValueType::Flag,
        }
    }

    /// Parses a value of its type. Errors: what is wrong, and what to write instead (may be empty).
    pub fn parse(&self, text: &str) -> Result<ConfigValue, (String, String)> {
        let wrong = |what: &str| (format!("expected {what}"), String::new());
        match self.default() {
            ConfigValue::Duration(_) => parse_duration(text).map(ConfigValue::Duration),
            ConfigValue::Flag(_) => {
                text.parse().map(ConfigValue::Flag).map_err(|_| wrong("true or false"))
            }
            ConfigValue::Number(_) => {
                text.parse().map(ConfigValue::Number).map_err(|_| wrong("a whole number"))
            }
        }
    }
}

/// A field of a configuration that is a plain value.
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

/// The settings of each layer: name, bounds of a number, help.
macro_rules! config_keys {
    ($($layer:ident { $($name:ident $([$least:expr, $most:expr])? $help:literal;)* })*) => {
        /// All plain settings, in the order of a resolved scenario.
        pub static CONFIG_KEYS: &[ConfigKey] = &[$($(ConfigKey {
            name: stringify!($name),
            help: $help,
            bounds: config_keys!(@bounds $($least, $most)?),
            layer: Layer::$layer,
            get: |config| config_keys!(@get $layer config $name),
            set: |config, value| config_keys!(@set $layer config $name value),
        },)*)*];
    };
    (@bounds) => { (0, u64::MAX) };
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

/// Largest limit for messages of Serf: they travel in one datagram.
const MAX_MESSAGE_SIZE: u64 = 65_000;
const MAX_EVENT_SIZE: u64 = serf::Config::MAX_USER_EVENT_SIZE as u64;
/// A setting without an upper bound.
const NO_MAX: u64 = u64::MAX;

config_keys! {
    Memberlist {
        tcp_timeout "time-out of dialling, and of each phase of a stream";
        push_pull_interval "between two state exchanges with a random member; 0: none";
        probe_interval "between two probes, and the time that one has in all; 0: none";
        probe_timeout "wait for a direct ack before others are asked";
        gossip_interval "between two rounds of gossip; 0: none";
        gossip_to_the_dead_time "how long the dead are gossiped to";
        dead_node_reclaim_time "after which a dead name may come back at another address; 0: never";
        indirect_checks [0, 1000] "members that are asked to probe in one's place";
        retransmit_mult [0, 1000] "how often news is passed on, times the digits of the number of members";
        suspicion_mult [0, 1000] "how long a suspicion lasts at least, times probe_interval and log10 of the members, which counts 1 at least";
        suspicion_max_timeout_mult [1, 1000] "how long it lasts without confirmation, times the least";
        awareness_max_multiplier [1, 1000] "how far a node's own bad health stretches its probes";
        gossip_nodes [0, 1000] "members that a round of gossip goes to";
        handoff_queue_depth [1, 1_000_000] "messages that may wait to be handled";
        udp_buffer_size [512, 67_108_864] "bytes that a packet is filled up to";
        protocol_version [1, 5] "of memberlist's protocol";
        processors [1, 1024] "that the process may use (GOMAXPROCS); 1 matters where datagrams have piled up";
        disable_tcp_pings "no ping by stream beside the indirect ones";
        enable_compression "messages are compressed";
        gossip_verify_incoming "with a key, what is not encrypted is refused";
        gossip_verify_outgoing "with a key, what is sent is encrypted";
        skip_inbound_label_check "packets without a label are taken, and none with one";
    }
    Serf {
        broadcast_timeout "how long leave, force-leave and set-tags wait for their message to be sent out";
        leave_propagate_delay "the wait at the end of a leave";
        coalesce_period "member events reach handlers together, at the latest after this time";
        quiescent_period "and as soon as it has been quiet for this time";
        user_coalesce_period "the same for user events";
        user_quiescent_period "the same for user events";
        reap_interval [1, NO_MAX] "between two looks for members to be forgotten";
        reconnect_interval [1, NO_MAX] "between two attempts to reach a failed member";
        reconnect_timeout "how long a failed member is kept";
        tombstone_timeout "how long a left member is kept";
        flap_timeout "a failed member that returns sooner is a flap";
        recent_intent_timeout "how long intents about unknown names are kept";
        queue_check_interval [1, NO_MAX] "between two looks at the queues' depth";
        handler_time "how long the application takes over each event that reaches it; no field of Serf's";
        queue_depth_warning [0, 1_000_000_000] "warn from this depth on";
        max_queue_depth [0, 1_000_000_000] "prune above this depth";
        min_queue_depth [0, 1_000_000_000] "above 0: the limit is the greater of this and twice the number of members instead";
        event_buffer [1, 65_536] "slots of the ring that knows which events were heard";
        query_buffer [1, 65_536] "the same for queries";
        query_timeout_mult [1, 100_000] "a query's default time is gossip_interval times this times the digits of the number of members";
        query_response_size_limit [0, MAX_MESSAGE_SIZE] "encoded bytes";
        query_size_limit [0, MAX_MESSAGE_SIZE] "encoded bytes";
        user_event_size_limit [0, MAX_EVENT_SIZE] "encoded bytes";
        serf_protocol_version [2, 5] "of Serf's protocol; queries need 4";
        snapshot "members keep a snapshot (`SnapshotPath` is set), from which `restart` may bring them back";
        rejoin_after_leave "a leave does not end what the snapshot remembers";
        replay_on_join "a join takes old user events too";
        enable_name_conflict_resolution "two members of one name put it to the vote";
        disable_coordinates "no effect on the agent, which forgets the key; `quirks: {dead_config: false}` lets it act";
    }
    UserProgram {
        broadcast_mult [0, 1000] "how often each node sends a broadcast, times the digits of the number of members (`RetransmitMult` of the program's own queue)";
        pass_on "who gets a broadcast queues it too";
        exchange_all "a state exchange carries all that a node has";
        stream_above [0, 8_388_608] "bytes above which a broadcast goes to each member by stream; 0: none does";
        stream_queue [0, 1_000_000] "such broadcasts that may wait for the one before; more are dropped";
        handling_time "how long the program takes over each message that it gets";
        handling_queue [1, 1_000_000] "messages that may wait for it; more are dropped";
        max_broadcasts [0, 1_000_000_000] "queued broadcasts above which the rest is dropped";
        broadcast_check_interval "between two looks at the queue's length";
    }
    Alertmanager {
        peer_timeout "how long a peer waits for each one before it by name";
        settle_timeout "when a peer notifies at the latest after its start";
        rejoin_interval "between two attempts to join failed peers (`--cluster.reconnect-interval`)";
        rejoin_timeout "how long they are tried (`--cluster.reconnect-timeout`)";
        group_wait "from the first alert of a group to its notification";
        group_interval [1, NO_MAX] "between two looks at a group";
        repeat_interval "after which a notification is repeated";
    }
    Ring {
        tokens [0, 100_000] "tokens of each instance, some 5 bytes each in every heartbeat";
        heartbeat_period [1, NO_MAX] "between two heartbeats of an instance";
        heartbeat_timeout [1, NO_MAX] "an instance without a heartbeat for so long is unhealthy";
        left_ingesters_timeout "how long an instance that is gone stays as a tombstone; 0: for ever";
        unregister "an instance goes from the ring when its process leaves (`unregister_on_shutdown`)";
        auto_forget "an instance without a heartbeat for so long is written out of the ring; 0: never";
        max_concurrent_writes [0, 10_000] "packets of gossip that a node sends at once, each over a connection of its own; at least one";
        packet_dial_timeout "how long such a connection is waited for; 0: as long as the kernel does";
        rejoin_all_interval "between two joins to all that DNS gives (`rejoin_interval`); 0: none";
        min_join_backoff [1, NO_MAX] "the wait after a join at the start that reached nobody; it doubles with each attempt";
        max_join_backoff "the longest such wait";
        max_join_retries [0, 1_000_000] "such joins in all; 0: no limit";
        zone_aware "gossip and state exchanges stay within the label `zone`, but for bridges (`zone_aware_routing`)";
        bridge "these nodes are bridges between zones";
        ha_pairs [0, 1_000_000] "pairs of Prometheus servers for which the HA tracker keeps an entry";
        ha_update_timeout [1, NO_MAX] "between two updates of such an entry";
    }
    NetworkDb {
        bulk_sync_interval "between two exchanges of all endpoints with a random node of each network; 0: none";
        stop_delay "how long a container that stops still serves when it is gone from DNS";
        managers [0, 1000] "so many nodes, the first, are managers, whom the others join anew each minute";
        keep_failed "what is on a failed node is hidden and comes back with it, as in Docker's master since August 2026; else it is deleted";
        before_29 "as Docker up to 28: news passed on delays a node's own, deletions may be missed or hide what is there, and joining a network may take half a minute for each member";
    }
}
