//! The part that both node types share: it feeds the state machine, translates its effects and
//! collects garbage.

use std::{
    collections::VecDeque,
    net::SocketAddr,
    time::{Duration, Instant},
};

use super::{
    Error, Key, Options, Transmit,
    connections::Connections,
    store::{Effect, Effects, Store},
};
use crate::{
    belief::{AddressId, AttributesId, MemberId},
    codec::{self, Codec, Directory as _, LocalNode, MAX_KEYS, MAX_NAME_BYTES},
    config::{Config, Encryption, Label},
    intern::LiveIds,
    message::Packet,
    rng::RngKeys,
    serf::{self, tags::META_MAX_SIZE},
    swim::{Env, Identity, Input, Node, ProcessStart},
    time::{NEVER, Nanos, Time},
    view::PlainView,
};

/// The minimum input between two garbage collections, in bytes.
const MIN_COLLECTION_INTERVAL: usize = 1 << 18;
/// The input that a call, or a live name, counts as when scheduling garbage collection, in bytes.
const UNIT_OF_WORK: usize = 64;
/// The minimum number of entries that each queue and buffer may hold.
const MIN_QUEUE_LIMIT: u32 = 4096;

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
#[derive(Debug)]
pub(super) struct Endpoint<L: Layer> {
    pub node: Node,
    pub layer: L,
    /// The settings, with compression turned off so that the state machine does not estimate it.
    pub config: Config,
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
    pub fn new(
        options: Options,
        serf: Option<serf::Config>,
        layer: L,
        meta: Vec<u8>,
        now: Instant,
    ) -> Result<(Self, Identity), Error> {
        let Options { name, address, mut config, label, keys, max_members, seed, .. } = options;
        let is_reachable = !address.ip().is_unspecified() && address.port() > 0;
        for (is_valid, reason) in [
            ((1..=MAX_NAME_BYTES).contains(&name.len()), "the name must have 1 to 512 bytes"),
            (is_reachable, "the address must have a specific IP address and port"),
            (label.len() <= 255, "the label must have at most 255 bytes"),
            (config.udp_buffer_size <= 65_000, "`udp_buffer_size` must be at most 65,000"),
        ] {
            is_valid.then_some(()).ok_or(Error::Invalid(reason))?;
        }
        Error::check_len(meta.len(), META_MAX_SIZE)?;
        let compress = config.enable_compression;
        config.enable_compression = false;
        config.label = Label { id: 0, len: label.len() as u8 };
        config.encryption = None;
        config.quirks.queue_id_reset = false;
        config.quirks.prune_freeze = false;
        config.quirks.dead_config = false;
        let mut codec = Codec::new(Vec::new(), vec![label]);
        codec.max_members = max_members;
        install_keys(&mut codec, &mut config, &keys)?;
        let seed = seed.unwrap_or_else(|| u64::from_le_bytes(codec::random_bytes()));
        let mut store = Store::new(RngKeys::new(seed), max_members);
        let member =
            store.member(&name).ok_or(Error::Invalid("`max_members` must be at least 1"))?;
        let address = store.intern_address(address);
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
        Error::check_len(meta.len(), META_MAX_SIZE)?;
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

/// Converts a duration to nanoseconds, limited to about 100 years so that deadlines cannot overflow.
pub(super) fn nanos(duration: Duration) -> Nanos {
    duration.as_nanos().min(1 << 61) as Nanos
}

/// Replaces the keys in `config`.
pub(super) fn install_keys(
    codec: &mut Codec,
    config: &mut Config,
    keys: &[Key],
) -> Result<(), Error> {
    if keys.len() > MAX_KEYS / 2 {
        return Err(Error::Invalid("a keyring must have at most 32 keys"));
    }
    let version = u8::from(config.protocol_version > 1);
    config.encryption = None;
    for key in keys {
        let primary = codec.key_number(key.clone(), config).expect("half of the numbers are free");
        config.encryption.get_or_insert(Encryption { version, primary, keys: 0 }).keys |=
            1 << primary;
    }
    Ok(())
}
