//! The part that both node types share: it feeds the state machine, translates its effects and
//! collects garbage.

use std::{
    collections::VecDeque,
    fmt,
    net::SocketAddr,
    time::{Duration, Instant},
};

use super::{
    Config, ConfigError, Error, Key, Transmit,
    connections::Connections,
    store::{Effect, Effects, Store},
};
use crate::{
    codec::{Codec, Directory as _, LocalNode},
    config::{self, Encryption},
    intern::LiveIds,
    member::{AddressId, AttributesId, MemberId},
    message::Packet,
    rng::RngKeys,
    serf::{self, tags::META_MAX_SIZE},
    swim::{Env, Identity, Input, Node, ProcessStart},
    time::{NEVER, Nanos, Time},
    view::PlainView,
    wire::{len::alive_len, seal::aes::random_bytes},
};

/// The minimum input between two garbage collections, in bytes.
const MIN_COLLECTION_INTERVAL: usize = 1 << 18;
/// The input that a call, or a live name, counts as when scheduling garbage collection, in bytes.
const UNIT_OF_WORK: usize = 64;
/// The minimum number of entries that each queue and buffer may hold.
const MIN_QUEUE_LIMIT: u32 = 4096;

/// The bytes that a packet needs around a broadcast, besides the label and encryption.
const PACKET_OVERHEAD: u32 = 5;

/// How a new node starts, as in memberlist.
pub(super) const START: ProcessStart = ProcessStart { incarnation: 1, ticker_age: 0 };

/// The context of a call into the state machine.
pub(super) type CallEnv<'a, 'v> = Env<'a, PlainView<'v>, Effects>;

/// What runs on top of the memberlist node: nothing, or Serf.
pub(super) trait Layer: Sized {
    type Event;

    /// Passes an input to the node.
    fn handle(&mut self, node: &mut Node, env: CallEnv<'_, '_>, input: Input<'_>);

    /// Returns the layer's own next deadline.
    fn next_wake(&self) -> Time {
        NEVER
    }

    /// Returns the state that the application sends in push/pull syncs.
    fn local_state(&self) -> &[u8] {
        &[]
    }

    /// Acts on an event from the state machine, and returns the application's event, if any.
    fn translate(endpoint: &mut Endpoint<Self>, effect: &Effect) -> Option<Self::Event>;

    /// Limits the layer's queues to `limit` entries, and marks the IDs that remain in use.
    fn collect(endpoint: &mut Endpoint<Self>, limit: u32, live: &mut LiveIds);
}

/// A node with its tables and its pending output.
pub(super) struct Endpoint<L: Layer> {
    pub node: Node,
    pub layer: L,
    /// The settings, with compression turned off so that the state machine does not estimate it.
    pub config: config::Config,
    pub serf: Option<serf::Config>,
    pub store: Store,
    pub codec: Codec,
    pub connections: Connections,
    pub transmits: VecDeque<Transmit>,
    pub events: VecDeque<L::Event>,
    /// The application state in the push/pull message that is being handled.
    pub remote_state: Vec<u8>,
    pub now: Time,
    pub me: (MemberId, AddressId),
    pub compress: bool,
    started: Instant,
    /// The number of names after the last garbage collection.
    live_names: usize,
}

/// Omits the tables, which hold keys and payloads.
impl<L: Layer> fmt::Debug for Endpoint<L> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Node")
            .field("name", &self.store.name(self.me.0))
            .field("address", &self.store.addresses[self.me.1.0])
            .finish_non_exhaustive()
    }
}

/// Borrows the description of the local node without borrowing the codec or the store.
macro_rules! local_node {
    ($endpoint:expr) => {
        crate::codec::LocalNode {
            config: &$endpoint.config,
            serf: $endpoint.serf.as_ref(),
            member: $endpoint.me.0,
            address: $endpoint.me.1,
            compress: $endpoint.compress,
        }
    };
}
pub(super) use local_node;

impl<L: Layer> Endpoint<L> {
    /// Creates an endpoint whose node the caller has yet to create, and the node's identity.
    /// The second argument is the result of validating `settings`.
    pub fn new(
        settings: &Config,
        (mut config, serf): (config::Config, Option<serf::Config>),
        layer: L,
        meta: Vec<u8>,
        now: Instant,
    ) -> Result<(Self, Identity), ConfigError> {
        let compress = std::mem::take(&mut config.enable_compression);
        let mut codec = Codec::new(Vec::new(), vec![settings.label.clone()]);
        codec.max_members = settings.max_members;
        install_keys(&mut codec, &mut config, &settings.keys);
        check_sizes(&config, serf.as_ref(), &settings.name, &meta)?;
        let seed = settings.seed.unwrap_or_else(|| u64::from_le_bytes(random_bytes()));
        let mut store = Store::new(RngKeys::new(seed), settings.max_members);
        let member = store.member(&settings.name).expect("`max_members` is at least 1");
        let address = store.intern_address(settings.address);
        let local = LocalNode { config: &config, serf: serf.as_ref(), member, address, compress };
        let attributes = codec.own_attributes(&mut store.world.interner, local, meta);
        let endpoint = Self {
            node: Node::default(),
            layer,
            config,
            serf,
            store,
            codec,
            connections: Connections::default(),
            transmits: VecDeque::new(),
            events: VecDeque::new(),
            remote_state: Vec::new(),
            now: Time::ZERO,
            me: (member, address),
            compress,
            started: now,
            live_names: 0,
        };
        Ok((endpoint, Identity { me: member, attributes, rng_stream: 0 }))
    }

    /// Advances the node's clock, which never goes backward.
    pub fn set_time(&mut self, now: Instant) {
        self.now = self.now.max(Time(nanos(now.saturating_duration_since(self.started))));
    }

    pub fn instant(&self, time: Time) -> Instant {
        self.started + Duration::from_nanos(time.since_start())
    }

    /// Interns the attributes with which the node announces new metadata.
    pub fn own_attributes(&mut self, meta: Vec<u8>) -> Result<AttributesId, Error> {
        let name = self.store.world.interner.name(self.me.0);
        let fits = |&len: &usize| announcement_len(name, len) <= packet_limit(&self.config);
        Error::check_len(meta.len(), (0..=META_MAX_SIZE).rfind(fits).unwrap_or(0))?;
        self.codec.decoded_bytes += meta.len();
        Ok(self.codec.own_attributes(&mut self.store.world.interner, local_node!(self), meta))
    }

    /// Returns the address in a set of attributes.
    pub fn address_in(&self, attributes: AttributesId) -> SocketAddr {
        self.store.addresses[self.store.world.interner.attributes(attributes).address.0]
    }

    /// Calls the state machine. Its effects wait for [`Self::flush`].
    pub fn call<R>(&mut self, call: impl FnOnce(&mut Node, &mut L, CallEnv<'_, '_>) -> R) -> R {
        let Store { world, view, lists, out, .. } = &mut self.store;
        out.begin_call(self.now, self.config.retransmit_mult, self.node.alive_or_suspect());
        let env =
            Env { now: self.now, config: &self.config, world, view: &mut view.view(lists), out };
        call(&mut self.node, &mut self.layer, env)
    }

    pub fn input(&mut self, input: Input<'_>) {
        self.call(|node, layer, env| layer.handle(node, env, input));
    }

    /// Translates all pending effects into transmits and events.
    pub fn flush(&mut self) {
        while let Some(effect) = self.store.out.pending.pop_front() {
            match effect {
                Effect::Packet(to, header, messages) => {
                    let (to, packet) =
                        (self.store.addresses[to.0], Packet { messages: &messages, ..header });
                    let packets =
                        self.codec.encode_packet(&mut self.store, local_node!(self), &packet);
                    self.transmits
                        .extend(packets.into_iter().map(|bytes| Transmit::Packet { to, bytes }));
                }
                Effect::Stream(action) => self.stream_action(action),
                Effect::Swim(_) | Effect::Serf(_) => {
                    let event = L::translate(self, &effect);
                    self.events.extend(event);
                }
            }
        }
    }

    /// Ends a public call. No ID may be held across it, because it may collect garbage.
    pub fn finish(&mut self) {
        self.flush();
        self.codec.decoded_bytes += UNIT_OF_WORK;
        // A collection takes time in proportion to the names, so the cost per input is constant.
        let interval = if self.store.is_full() { 0 } else { UNIT_OF_WORK * self.live_names };
        if self.codec.decoded_bytes > interval.max(MIN_COLLECTION_INTERVAL) {
            self.collect_garbage();
        }
    }

    fn collect_garbage(&mut self) {
        let limit = MIN_QUEUE_LIMIT.max(2 * self.node.alive_or_suspect());
        let mut live = LiveIds::default();
        self.node.shed_load(limit);
        L::collect(self, limit, &mut live);
        self.node.mark_live(&self.store.view.view(&mut self.store.lists), &mut live);
        self.store.retain(&mut live);
        self.codec.retain(&live);
        (self.live_names, self.codec.decoded_bytes) = (self.store.names.len(), 0);
    }

    pub fn handle_packet(
        &mut self,
        now: Instant,
        from: SocketAddr,
        bytes: &[u8],
    ) -> Result<(), Error> {
        self.set_time(now);
        let decoded = self.codec.decode_packet(&mut self.store, local_node!(self), from, bytes)?;
        let from = self.store.intern_address(from);
        decoded.packets().for_each(|packet| self.input(Input::Packet { from, packet }));
        self.finish();
        decoded.error.map_or(Ok(()), |error| Err(error.into()))
    }

    pub fn handle_timeout(&mut self, now: Instant) {
        self.set_time(now);
        self.node.skip_missed_probe_ticks(&self.config, self.now);
        while self.next_wake() <= self.now {
            self.input(Input::Wake);
            self.flush();
        }
        self.expire_connections();
        self.finish();
    }

    pub fn poll_timeout(&self) -> Option<Instant> {
        let deadline = self.next_wake().min(self.connections.deadline());
        (deadline != NEVER).then(|| self.instant(deadline))
    }

    fn next_wake(&self) -> Time {
        self.node.next_wake().min(self.layer.next_wake())
    }
}

/// Converts a duration to nanoseconds, limited to about 70 years so that deadlines cannot overflow.
fn nanos(duration: Duration) -> Nanos {
    duration.as_nanos().min(1 << 61) as Nanos
}

/// Converts a timeout that the caller chose. The state machine would treat 0 as no timeout.
pub(super) fn timeout_nanos(timeout: Duration) -> Nanos {
    nanos(timeout).max(1)
}

/// Returns the length of the longest broadcast that fits in a packet, in bytes.
pub(super) fn packet_limit(config: &config::Config) -> u32 {
    config.udp_buffer_size - PACKET_OVERHEAD - config.label_overhead() - config.encrypt_overhead()
}

/// Returns the maximum length of a node's alive message, in bytes.
fn announcement_len(name: &str, meta_len: usize) -> u32 {
    alive_len(u32::MAX, 16, meta_len as u32, name.len() as u32)
}

/// Checks that the node's own broadcasts fit in a packet. Larger ones would stay queued forever.
fn check_sizes(
    config: &config::Config,
    serf: Option<&serf::Config>,
    name: &str,
    meta: &[u8],
) -> Result<(), ConfigError> {
    let meta_setting = if serf.is_some() { "tags" } else { "meta" };
    ConfigError::check_len(meta_setting, meta.len(), 0, META_MAX_SIZE)?;
    for (len, cause) in [
        (announcement_len(name, meta.len()), &*format!("`name` or `{meta_setting}`")),
        (serf.map_or(0, |serf| serf.query_size_limit), "`query_size_limit`"),
        (serf.map_or(0, |serf| serf.user_event_size_limit), "`user_event_size_limit`"),
    ] {
        if let Some(excess @ 1..) = len.checked_sub(packet_limit(config)) {
            let size = config.udp_buffer_size;
            let problem =
                format!("found {size}; use at least {}, or reduce {cause}", size + excess);
            return Err(ConfigError::new("udp_buffer_size", problem));
        }
    }
    Ok(())
}

/// Replaces the keys in `config` with at most [`MAX_KEYS`](super::MAX_KEYS) keys.
pub(super) fn install_keys(codec: &mut Codec, config: &mut config::Config, keys: &[Key]) {
    let version = u8::from(config.protocol_version > 1);
    config.encryption = None;
    for key in keys {
        let primary = codec.key_number(key.clone(), config).expect("half of the numbers are free");
        config.encryption.get_or_insert(Encryption { version, primary, keys: 0 }).keys |=
            1 << primary;
    }
}
