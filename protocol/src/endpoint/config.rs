//! The public settings, and their conversion to the state machine's settings.

use std::{fmt, net::SocketAddr, time::Duration};

use super::{Key, MAX_KEYS, Tags};
use crate::{
    bounds::{self, Bounds},
    codec::MAX_NAME_BYTES,
    config::{self as memberlist, Label, Quirks},
    serf,
    time::Nanos,
};

/// Defines [`Config`] and its conversions. Each memberlist and Serf setting has the name of a field
/// in the state machine's settings, followed by its valid values.
macro_rules! config {
    (
        $(#[$about:meta])*
        node { $($(#[$doc:meta])* $name:ident: $type:ty = $default:expr,)* }
        $($layer:ident { $($(#[$help:meta])* $field:ident: $kind:ty $(where $valid:expr)?,)* })*
    ) => {
        $(#[$about])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        pub struct Config {
            /// The node's name, which must be unique in the cluster. 1 to 512 bytes.
            pub name: String,
            /// The address at which other members reach the node, over both UDP and TCP. The
            /// sockets may be bound to another address, such as `0.0.0.0`.
            pub address: SocketAddr,
            $($(#[$doc])* pub $name: $type,)*
            $($($(#[$help])* pub $field: $kind,)*)*
        }

        impl Config {
            fn new(name: String, address: SocketAddr, $($layer: &$layer::Config),*) -> Self {
                Self {
                    name,
                    address,
                    $($name: $default,)*
                    $($($field: Setting::from_internal($layer.$field),)*)*
                }
            }

            /// Checks each memberlist and Serf setting, and copies it.
            fn copy_to(&self, $($layer: &mut $layer::Config),*) -> Result<(), ConfigError> {
                $($($layer.$field = self.$field.to_internal(($($valid)?)).map_err(|problem| {
                    ConfigError { setting: stringify!($field), problem }
                })?;)*)*
                Ok(())
            }
        }
    };
}

config! {
    /// The settings of a [`Memberlist`](crate::Memberlist) or [`Serf`](crate::Serf) node.
    ///
    /// Start with [`lan`](Self::lan), [`wan`](Self::wan) or [`local`](Self::local), and assign the
    /// fields that you want to change. The fields have the names and the defaults of Go's
    /// `memberlist.Config` and `serf.Config`. The defaults below are those for a LAN.
    ///
    /// Creating a node validates the settings. A duration must be between 1ms and 365 days, and may
    /// be zero only where that has a documented meaning.
    ///
    /// ```
    /// use std::time::{Duration, Instant};
    /// use wavetank_protocol::{Config, Memberlist};
    ///
    /// let mut config = Config::lan("web-1", "10.0.0.1:7946".parse()?);
    /// config.gossip_interval = Duration::from_millis(100);
    /// assert!(Memberlist::new(config.clone(), Instant::now()).is_ok());
    ///
    /// config.probe_timeout = Duration::ZERO;
    /// assert_eq!(
    ///     Memberlist::new(config, Instant::now()).unwrap_err().to_string(),
    ///     "invalid `probe_timeout`: found 0ns; use a duration from 1ms to 10 minutes",
    /// );
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    node {
        /// The encryption keys, at most 32. The first key encrypts, and all keys decrypt. Default:
        /// none, which disables encryption.
        keys: Vec<Key> = Vec::new(),
        /// The cluster label, up to 255 bytes. Nodes with different labels reject each other's
        /// traffic. Default: none.
        label: String = String::new(),
        /// The initial metadata of a `Memberlist` node, up to 512 bytes. Default: none.
        meta: Vec<u8> = Vec::new(),
        /// The initial tags of a `Serf` node, up to 512 bytes when encoded. Default: none.
        tags: Tags = Tags::new(),
        /// The maximum number of names to track, including members that recently failed or left.
        /// The node ignores messages about further names. Default: 100,000.
        max_members: u32 = 100_000,
        /// Serf: the maximum number of failed members to remember, and of left members. Beyond it,
        /// the oldest are reaped before their timeout. Default: 10,000.
        max_departed: u32 = 10_000,
        /// The seed for the choice of peers, for reproducible tests. Encryption nonces are always
        /// random. Default: a random seed.
        seed: Option<u64> = None,
    }
    memberlist {
        /// The time between probes, and the deadline of each probe. At most 10 minutes. Zero
        /// disables failure detection. Default: 1s.
        probe_interval: Duration where SHORT.or_zero(),
        /// How long to wait for a direct ack before probing indirectly. At most 10 minutes. Keep it
        /// below `probe_interval`, or no time remains for indirect probes. Default: 500ms.
        probe_timeout: Duration where SHORT,
        /// The number of members that are asked to probe a target indirectly. Default: 3.
        indirect_checks: u32 where bounds::INDIRECT_CHECKS,
        /// Disables the TCP fallback ping that accompanies indirect probes. Default: `false`.
        disable_tcp_pings: bool,
        /// The maximum factor by which an unhealthy node lengthens its probe deadline. Default: 8.
        awareness_max_multiplier: u32 where bounds::AWARENESS_MAX_MULTIPLIER,
        /// The minimum suspicion timeout is `suspicion_mult * max(1, log10(N)) * probe_interval`,
        /// for N members. Default: 4.
        suspicion_mult: u32 where bounds::SUSPICION_MULT,
        /// The timeout of an unconfirmed suspicion, as a multiple of the minimum. Default: 6.
        suspicion_max_timeout_mult: u32 where bounds::SUSPICION_MAX_TIMEOUT_MULT,
        /// The time between gossip rounds. At most 10 minutes. Zero disables them. Default: 200ms.
        gossip_interval: Duration where SHORT.or_zero(),
        /// The number of members to gossip to in each round. Default: 3.
        gossip_nodes: u32 where bounds::GOSSIP_NODES,
        /// A node sends each broadcast `retransmit_mult * ceil(log10(N + 1))` times, for N members.
        /// Default: 4.
        retransmit_mult: u32 where bounds::RETRANSMIT_MULT,
        /// How long to keep gossiping to a dead member. Zero stops at once. Default: 30s.
        gossip_to_the_dead_time: Duration where LONG.or_zero(),
        /// How long a member must be dead before its name can be reused at another address. Zero,
        /// the default, means never.
        dead_node_reclaim_time: Duration where LONG.or_zero(),
        /// The time between push/pull syncs, which grows in clusters of more than 32 members. Zero
        /// disables periodic syncs. Default: 30s.
        push_pull_interval: Duration where LONG.or_zero(),
        /// The time within which an exchange over TCP must finish. Default: 10s.
        tcp_timeout: Duration where LONG,
        /// The size up to which a UDP packet is filled with broadcasts, from 512 to 65,000 bytes.
        /// Default: 1,400.
        udp_buffer_size: u32 where (bounds::MIN_PACKET_BYTES, bounds::MAX_PACKET_BYTES),
        /// The maximum number of received messages that wait to be handled. Default: 1,024.
        handoff_queue_depth: u32 where bounds::HANDOFF_QUEUE_DEPTH,
        /// Compresses outgoing messages. Default: `true`.
        enable_compression: bool,
        /// Rejects unencrypted messages if the node has keys. Default: `true`.
        gossip_verify_incoming: bool,
        /// Encrypts outgoing messages if the node has keys. Default: `true`.
        gossip_verify_outgoing: bool,
        /// Expects a proxy to have removed the label from incoming traffic. Default: `false`.
        skip_inbound_label_check: bool,
        /// The memberlist protocol version, from 1 to 5. Default: 2.
        protocol_version: u8 where bounds::PROTOCOL_VERSION,
    }
    serf {
        /// Serf: how long a leave waits for its broadcast to be sent. Default: 5s.
        broadcast_timeout: Duration where LONG,
        /// Serf: an additional wait at the end of a leave, or zero for none. Default: 1s.
        leave_propagate_delay: Duration where LONG.or_zero(),
        /// Serf: the time between checks for members to reap. Default: 15s.
        reap_interval: Duration where LONG,
        /// Serf: the time between attempts to reconnect to a failed member. Default: 30s.
        reconnect_interval: Duration where LONG,
        /// Serf: how long a failed member is kept before it is reaped. Default: 24 hours.
        reconnect_timeout: Duration where LONG,
        /// Serf: how long a member that left is kept before it is reaped. Default: 24 hours.
        tombstone_timeout: Duration where LONG,
        /// Serf: how long join and leave intents for unknown members are kept. Default: 5 minutes.
        recent_intent_timeout: Duration where LONG,
        /// Serf: the time between checks of the broadcast queues' depths. Default: 30s.
        queue_check_interval: Duration where LONG,
        /// Serf: the queue depth above which a check drops broadcasts. Default: 4,096.
        max_queue_depth: u32 where bounds::QUEUE_DEPTH,
        /// Serf: if above 0, replaces `max_queue_depth` with `max(min_queue_depth, 2 * N)`, for N
        /// members. Default: 0.
        min_queue_depth: u32 where bounds::QUEUE_DEPTH,
        /// Serf: the size of the buffer that detects duplicate user events. Default: 512.
        event_buffer: u32 where bounds::RING_BUFFER,
        /// Serf: the size of the buffer that detects duplicate queries. Default: 512.
        query_buffer: u32 where bounds::RING_BUFFER,
        /// Serf: the default query timeout is
        /// `gossip_interval * query_timeout_mult * ceil(log10(N + 1))`, for N members. Default: 16.
        query_timeout_mult: u32 where bounds::QUERY_TIMEOUT_MULT,
        /// Serf: the maximum size of an encoded query, which must fit in `udp_buffer_size`.
        /// Default: 1,024 bytes.
        query_size_limit: u32 where bounds::QUERY_SIZE_LIMIT,
        /// Serf: the maximum size of an encoded query response. Default: 1,024 bytes.
        query_response_size_limit: u32 where bounds::QUERY_SIZE_LIMIT,
        /// Serf: the maximum size of an encoded user event, which must fit in `udp_buffer_size`.
        /// Default: 512 bytes.
        user_event_size_limit: u32 where bounds::USER_EVENT_SIZE_LIMIT,
        /// Serf: delivers the cluster's recent user events after a join. Default: `false`.
        replay_on_join: bool,
        /// Serf: resolves a conflict over this node's name by a vote. Default: `true`.
        enable_name_conflict_resolution: bool,
        /// Serf: stops sending network coordinates in acks. Default: `false`.
        disable_coordinates: bool,
        /// Serf: the protocol version, 4 or 5. Default: 4.
        serf_protocol_version: u8 where (4, 5),
    }
}

impl Config {
    /// Returns the defaults for a local network (`DefaultLANConfig`).
    pub fn lan(name: impl Into<String>, address: SocketAddr) -> Self {
        Self::new(name.into(), address, &memberlist::Config::lan(), &serf::Config::library())
    }

    /// Returns the defaults for a wide area network, with longer timeouts (`DefaultWANConfig`).
    pub fn wan(name: impl Into<String>, address: SocketAddr) -> Self {
        Self::new(name.into(), address, &memberlist::Config::wan(), &serf::Config::library())
    }

    /// Returns the defaults for nodes on one host, with shorter timeouts (`DefaultLocalConfig`).
    pub fn local(name: impl Into<String>, address: SocketAddr) -> Self {
        Self::new(name.into(), address, &memberlist::Config::local(), &serf::Config::library())
    }

    /// Checks the settings one by one, and returns them in the state machine's form, without keys.
    pub(super) fn validate(&self) -> Result<(memberlist::Config, serf::Config), ConfigError> {
        ConfigError::check_len("name", self.name.len(), 1, MAX_NAME_BYTES)?;
        ConfigError::check_len("label", self.label.len(), 0, bounds::MAX_LABEL_BYTES)?;
        let (address, keys) = (self.address, self.keys.len());
        if address.ip().to_canonical().is_unspecified() || address.port() == 0 {
            let problem =
                format!("peers cannot reach {address}; use a specific IP address and port");
            return Err(ConfigError::new("address", problem));
        }
        if keys > MAX_KEYS {
            let problem = format!("found {keys} keys; use at most {MAX_KEYS}");
            return Err(ConfigError::new("keys", problem));
        }
        if self.max_members == 0 {
            return Err(ConfigError::new("max_members", "found 0; use at least 1"));
        }
        let mut serf = serf::Config::library();
        let mut memberlist = memberlist::Config {
            label: Label { id: 0, len: self.label.len() as u8 },
            quirks: Quirks { queue_id_reset: false, dead_config: false, ..Quirks::HEAD },
            ..memberlist::Config::lan()
        };
        self.copy_to(&mut memberlist, &mut serf)?;
        Ok((memberlist, serf))
    }
}

/// An invalid setting in a [`Config`]. Its message says how to fix the setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigError {
    setting: &'static str,
    problem: String,
}

impl ConfigError {
    pub(super) fn new(setting: &'static str, problem: impl Into<String>) -> Self {
        Self { setting, problem: problem.into() }
    }

    /// Fails unless `len` is from `min` to `max` bytes.
    pub(super) fn check_len(
        setting: &'static str,
        len: usize,
        min: usize,
        max: usize,
    ) -> Result<(), Self> {
        let error = || Self::new(setting, format!("found {len} bytes; use {min} to {max} bytes"));
        (min..=max).contains(&len).then_some(()).ok_or_else(error)
    }

    /// Returns the name of the invalid field.
    pub fn setting(&self) -> &'static str {
        self.setting
    }
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "invalid `{}`: {}", self.setting, self.problem)
    }
}

impl std::error::Error for ConfigError {}

/// The valid values of a duration. The minimum is 1ms, because a shorter timer is a mistaken unit,
/// and would keep the node permanently busy.
#[derive(Clone, Copy)]
struct Durations {
    max: Duration,
    max_text: &'static str,
    allows_zero: bool,
}

/// For durations that other settings multiply by up to 10 million, which must not overflow.
const SHORT: Durations =
    Durations { max: Duration::from_secs(600), max_text: "10 minutes", allows_zero: false };
/// For all other durations.
const LONG: Durations =
    Durations { max: Duration::from_secs(365 * 86_400), max_text: "365 days", allows_zero: false };

impl Durations {
    const fn or_zero(self) -> Self {
        Self { allows_zero: true, ..self }
    }
}

/// The public type of a setting that the state machine stores as `T`.
trait Setting<T> {
    /// A description of the valid values.
    type Valid;

    fn from_internal(value: T) -> Self;

    /// Converts a valid value, or says what to use instead.
    fn to_internal(self, valid: Self::Valid) -> Result<T, String>;
}

impl Setting<Nanos> for Duration {
    type Valid = Durations;

    fn from_internal(value: Nanos) -> Self {
        Self::from_nanos(value)
    }

    fn to_internal(self, valid: Durations) -> Result<Nanos, String> {
        let Durations { max, max_text, allows_zero } = valid;
        if (Self::from_millis(1)..=max).contains(&self) || allows_zero && self.is_zero() {
            return Ok(self.as_nanos() as Nanos);
        }
        let zero = if allows_zero { "zero or " } else { "" };
        Err(format!("found {self:?}; use {zero}a duration from 1ms to {max_text}"))
    }
}

/// A number that is the same in both forms.
trait Number: Copy + Into<u64> {}
impl Number for u8 {}
impl Number for u32 {}

impl<T: Number> Setting<T> for T {
    type Valid = Bounds;

    fn from_internal(value: T) -> Self {
        value
    }

    fn to_internal(self, (min, max): Bounds) -> Result<T, String> {
        let number = self.into();
        let problem = || format!("found {number}; use a number from {min} to {max}");
        (min..=max).contains(&number).then_some(self).ok_or_else(problem)
    }
}

impl Setting<bool> for bool {
    type Valid = ();

    fn from_internal(value: bool) -> Self {
        value
    }

    fn to_internal(self, (): ()) -> Result<bool, String> {
        Ok(self)
    }
}
