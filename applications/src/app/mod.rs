//! Applications built on memberlist, other than Serf: Alertmanager, dskit's ring, Docker's
//! NetworkDB and custom applications.
//!
//! Each of them replicates a key-value store. A node keeps the newest version of each key
//! ([`Entry`]) and spreads changes through gossip, direct messages and push/pull syncs. The
//! applications differ in their settings ([`Config`]) and in how they react to a new version.
//! Alertmanager, for example, uses it to decide whether to send a notification.
//!
//! ```text
//!            AppNode::handle(input)
//!   swim::Node ──► AppDelegate ──► the caller's outbox
//!                       │ received messages and states, membership changes
//!                       ▼
//!            merge ──► rebroadcast, report to observers, notify ...
//! ```

pub mod alertmanager;
pub mod config;
mod delegate;
pub mod entries;
pub mod event;
pub mod networkdb;
pub mod quorum;
pub mod ring;
mod streams;
mod ticker;
pub mod transport;
pub mod zones;

use std::collections::{BTreeMap, VecDeque};

use smallvec::smallvec;
use wavetank_protocol::{
    member::{AddressId, MemberId, Status},
    message::{Message, Packet},
    queue::{BroadcastName, BroadcastQueue, Notify},
    rng::CounterRng,
    sizes::{Contents, SharedDelegateData},
    swim::{self, Env, Includes, Input, Node, Outbox},
    time::{NEVER, Nanos, Time, next_tick},
    view::View,
};

use alertmanager::Alertmanager;
pub use config::{Config, Kind};
pub use delegate::AppDelegate;
pub use entries::{Entries, Entry, Messages, States};
pub use event::{Event, ReceivedVia};
use networkdb::NetworkDb;
use quorum::Check;
use ring::{Instance, Ring};
use streams::Streams;
use ticker::Ticker;
use zones::Zones;

/// Application data shared by all simulated nodes. Part of [`swim::World::delegates`].
#[derive(Debug, Default)]
pub struct Shared {
    /// The entries of each message, by message ID.
    pub messages: Messages,
    /// Copies of stores that are in transit in push/pull syncs.
    pub states: States,
    /// Metadata for each key, by key ID.
    keys: Vec<KeyInfo>,
    /// dskit: the key of each member's ring instance, by member.
    instances: Vec<Option<u32>>,
    /// NetworkDB: the names of all networks except `ingress`. Entry `i` is network `i + 1`.
    networks: Vec<String>,
    /// dskit: all ring instances, by key.
    registered: BTreeMap<u32, Instance>,
    /// dskit: the key of the HA tracker entry for each Prometheus HA pair.
    ha_keys: Vec<u32>,
    /// dskit: the zones of all members.
    zones: Zones,
    /// Alertmanager: the key of the silence that mutes each alert group, by group key.
    pub silence_of_group: BTreeMap<u32, u32>,
    /// Alertmanager: the receiver of all notifications.
    pub receiver: alertmanager::Receiver,
}

/// Metadata for a key.
#[derive(Clone, Copy, Debug)]
struct KeyInfo {
    /// The key's Alertmanager channel, [`alertmanager::SILENCES`] or
    /// [`alertmanager::NOTIFICATIONS`]. Always 0 in other applications.
    channel: u8,
    /// Whether nodes report new versions of the key to observers.
    watched: bool,
    /// For a NetworkDB key, the endpoint's network and node.
    location: Option<networkdb::Location>,
}

impl Shared {
    /// Adds an unwatched key and returns its ID.
    pub fn add_key(&mut self, channel: u8) -> u32 {
        self.keys.push(KeyInfo { channel, watched: false, location: None });
        self.keys.len() as u32 - 1
    }

    /// Returns the key of a member's ring instance, adding it if necessary.
    pub fn instance_key(&mut self, member: MemberId) -> u32 {
        if self.instances.len() <= member.index() {
            self.instances.resize(member.index() + 1, None);
        }
        if let Some(key) = self.instances[member.index()] {
            return key;
        }
        let key = self.add_key(0);
        self.instances[member.index()] = Some(key);
        self.registered.insert(key, Instance::new(member));
        key
    }

    /// Transfers the ring instance of `old` to `new`. An instance belongs to the host, so a process
    /// normally keeps it when it restarts under a new member name.
    pub fn rename_instance(&mut self, old: MemberId, new: MemberId) {
        if let Some(key) = self.instances.get_mut(old.index()).and_then(Option::take) {
            self.instances.resize(self.instances.len().max(new.index() + 1), None);
            self.instances[new.index()] = Some(key);
        }
    }

    /// Returns every member that has had an instance in dskit's ring, with the instance's key.
    pub fn instances(&self) -> impl Iterator<Item = (MemberId, u32)> + '_ {
        let known = (0..).map(MemberId).zip(&self.instances);
        known.filter_map(|(member, key)| Some((member, (*key)?)))
    }

    /// Watches a key, so that nodes report its new versions to observers.
    pub fn watch(&mut self, key: u32) {
        self.keys[key as usize].watched = true;
    }
}

/// The size of an application's push/pull state.
#[derive(Clone, Copy, Debug)]
pub struct StateLen {
    /// The uncompressed size in bytes.
    pub len: u32,
    /// Whether the state consists of random bytes, such as ring tokens. Other states are partly
    /// text and are assumed to be the same size after compression.
    pub is_random: bool,
}

/// Estimates of compressed packet sizes treat application messages as random bytes.
impl SharedDelegateData for Shared {
    type Messages = ();
    type StateLen = StateLen;
    type MeasuredStates = ();

    fn messages(&self) -> &() {
        &()
    }

    fn state_len(state: &StateLen) -> u32 {
        state.len
    }

    fn state_lzw_len(
        _: Contents<'_, Self>,
        (): &mut (),
        _: u32,
        _: u64,
        state: &StateLen,
    ) -> Option<u32> {
        (!state.is_random).then_some(state.len)
    }
}

/// Returns the application part of the data shared by all delegates.
fn shared<D: Includes<Shared>>(data: &mut D) -> &mut Shared {
    data.part_mut()
}

/// The outbox for a node that runs an application.
pub trait AppOutbox: Outbox<SharedData: Includes<Shared>> {
    /// Reports an event to observers.
    fn emit_app(&mut self, event: Event);
    /// Tells observers that an instance in the node's ring changed its state or its health. Routine
    /// heartbeats are not reported.
    fn instance_changed(&mut self, _key: u32) {}
    /// Appends the peer addresses that the current node gets from DNS and its flags, whether or not
    /// the peers are running.
    fn resolve_peers(&mut self, out: &mut Vec<AddressId>);
    /// Appends the addresses of the peers that are currently running. In Kubernetes, a service's
    /// DNS name resolves only to running pods.
    fn resolve_running(&mut self, out: &mut Vec<AddressId>);
    /// Returns the node's zone ID, or 0 if it has no zone.
    fn zone(&self) -> u16;
    /// Returns the host's wall-clock time at process time `now` (see [`ring::WALL_START`]).
    fn wall_time(&self, now: Time) -> Time;
    /// Dials `to` after a delay of `wait`, in order to send a packet.
    ///
    /// Returns the time from now until the connection is established. The error is the time until
    /// the connection is refused, or `Nanos::MAX` if there is no response.
    fn dial_for_packet(&mut self, wait: Nanos, to: AddressId) -> Result<Nanos, Nanos>;
    /// Sends a packet over a TCP connection that is established after a delay of `after`.
    fn send_connected(&mut self, after: Nanos, to: AddressId, packet: Packet<'_>);
}

/// Returns the next tick of a loop that last ticked at `at`, or `NEVER` if `period` is 0.
fn tick_after(now: Time, at: Time, period: Nanos) -> Time {
    if period == 0 { NEVER } else { next_tick(at, period, now) }
}

/// Purpose ID of the application's random stream. memberlist and Serf use lower IDs.
const RNG_PURPOSE: u64 = 32;

/// Index of the queue for a node's own messages, in [`App`] and in each NetworkDB network. It also
/// holds rebroadcasts unless the application uses [`REBROADCAST_QUEUE`].
const OWN_QUEUE: usize = 0;
/// Index of the queue for rebroadcasts.
const REBROADCAST_QUEUE: usize = 1;

/// A node's application state, kept alongside its memberlist state.
#[derive(Debug)]
pub struct App {
    wake: Time,
    /// Whether a deadline may have changed.
    timers_dirty: bool,
    /// Whether the process is paused, which defers its deadlines.
    frozen: bool,
    /// Number of alive or suspect members in the node's view, including itself.
    members: u32,
    /// The application's broadcast queues, [`OWN_QUEUE`] and [`REBROADCAST_QUEUE`]; only dskit's
    /// ring uses the second.
    queues: [BroadcastQueue; 2],
    /// The queue length check, which is skipped while no queue is too long.
    queue_check: Ticker,
    started: Time,
    /// The node's newest version of each key, by key. Missing keys have version 0.
    store: Vec<Entry>,
    /// IDs of the messages received during the current memberlist call. They are handled after the
    /// call returns.
    received: Vec<u32>,
    /// Other events that the memberlist node emitted in this call.
    swim_events: Vec<swim::Event>,
    /// Messages waiting to be handled. The first one is in progress.
    inbox: VecDeque<u32>,
    /// When handling of the first message in `inbox` finishes, or `NEVER` if it is empty.
    handled_at: Time,
    streams: Streams,
    me: MemberId,
    rng: CounterRng,
    /// Per-application state. Only the field for the node's application is used.
    alertmanager: Alertmanager,
    ring: Ring,
    networkdb: NetworkDb,
}

/// A memberlist node and its application, borrowed for one call.
#[derive(Debug)]
pub struct AppNode<'a, V, O: Outbox> {
    /// The memberlist node.
    pub swim: &'a mut Node,
    /// The application's state.
    pub app: &'a mut App,
    /// The application's settings.
    pub config: &'a Config,
    /// The context of the call.
    pub env: Env<'a, V, O>,
}

impl App {
    /// Creates the application state for a process that starts now or, if `converged` is set, is
    /// already part of a converged cluster.
    pub fn new<V, O: AppOutbox>(
        env: &mut Env<'_, V, O>,
        config: &Config,
        identity: swim::Identity,
        converged: bool,
    ) -> Self {
        let now = env.now;
        let mut app = Self {
            wake: now,
            timers_dirty: true,
            frozen: false,
            members: 1,
            queues: Default::default(),
            queue_check: Ticker::default(),
            started: now,
            store: Vec::new(),
            received: Vec::new(),
            swim_events: Vec::new(),
            inbox: VecDeque::new(),
            handled_at: NEVER,
            streams: Streams::default(),
            me: identity.me,
            rng: env.world.rng_keys.stream(u64::from(identity.rng_stream) << 8 | RNG_PURPOSE),
            alertmanager: Alertmanager::default(),
            ring: Ring::default(),
            networkdb: NetworkDb::default(),
        };
        match config.kind {
            Kind::UserProgram => {}
            Kind::Alertmanager if converged => {
                app.alertmanager = Alertmanager::converged(config, now, &mut app.rng);
            }
            Kind::Alertmanager => {
                app.alertmanager = Alertmanager::started(config, now, env.config.gossip_interval);
            }
            Kind::Ring => {
                let zone = env.out.zone();
                let address = env.world.interner.attributes(identity.attributes).address;
                let shared = shared(&mut env.world.delegates);
                let key = config.in_ring.then(|| shared.register(identity.me, address, now));
                if config.zone_aware {
                    shared.zones.set_member(identity.me, zone, config.bridge);
                }
                app.ring = Ring::new(key, config, now, converged, &mut app.rng);
            }
            Kind::NetworkDb => app.networkdb = NetworkDb::new(now, converged, &mut app.rng),
        }
        app
    }

    /// Stores the entries that every member of a converged cluster starts with. Does not notify
    /// observers.
    pub fn preload(&mut self, entries: impl Iterator<Item = Entry>) {
        for entry in entries {
            self.store_if_newer(entry);
        }
    }

    /// Returns when the application next needs to be woken, on the node's clock. This is in
    /// addition to [`Node::next_wake`].
    #[inline]
    pub fn next_wake(&self) -> Time {
        self.wake
    }

    /// Returns whether any broadcasts are queued for memberlist's gossip.
    #[inline]
    pub fn has_broadcasts(&self) -> bool {
        self.queues.iter().any(|queue| !queue.is_empty())
    }

    /// Returns the number of queued broadcasts.
    pub fn queued(&self) -> u32 {
        self.queues.iter().map(BroadcastQueue::len).sum::<u32>() + self.networkdb.queued()
    }

    /// Returns whether the process has started to leave but has not left memberlist yet.
    pub fn is_leaving(&self) -> bool {
        self.ring.is_leaving()
    }

    /// Returns the node's newest version of a key, if any.
    pub fn entry(&self, key: u32) -> Option<Entry> {
        self.store.get(key as usize).copied().filter(|entry| entry.version > 0)
    }

    /// Returns the IDs of the messages that the node still needs, for [`Messages::sweep`].
    pub fn messages(&self) -> impl Iterator<Item = u32> + '_ {
        let queued = self.queues.iter().flat_map(BroadcastQueue::items);
        let queued = queued.map(|(_, item)| item.message.user_message_id());
        let queued = queued.chain(self.networkdb.messages());
        queued.chain(self.inbox.iter().copied()).chain(self.streams.messages())
    }

    /// Returns whether an entry is newer than the stored version of its key.
    #[inline]
    fn is_newer(&self, entry: &Entry) -> bool {
        self.store.get(entry.key as usize).is_none_or(|held| held.version < entry.version)
    }

    /// Stores an entry if it is newer than the stored version. Returns whether it was stored.
    #[inline]
    fn store_if_newer(&mut self, entry: Entry) -> bool {
        let key = entry.key as usize;
        if self.store.len() <= key {
            self.store.resize(key + 1, Entry::default());
        }
        let is_newer = self.store[key].version < entry.version;
        if is_newer {
            self.store[key] = entry;
        }
        is_newer
    }
}

impl<V: View, O: AppOutbox> AppNode<'_, V, O> {
    /// Handles an input. This is the equivalent of [`Node::handle`] for a node with an application.
    pub fn handle(&mut self, input: Input<'_>) {
        match input {
            Input::Stream(event) if self.handle_stream_event(event) => {}
            Input::Freeze => self.set_frozen(true, input),
            Input::Thaw => self.set_frozen(false, input),
            _ => self.with_swim(|node, env| node.handle(env, input)),
        }
        if self.app.wake <= self.env.now && !self.app.frozen {
            self.handle_deadlines();
        }
        self.update_timers();
    }

    fn set_frozen(&mut self, frozen: bool, input: Input<'_>) {
        self.check_quorum(Check::Elapsed);
        self.app.frozen = frozen;
        self.check_quorum(Check::Changed);
        self.app.timers_dirty = true;
        self.with_swim(|node, env| node.handle(env, input));
    }

    /// Calls the memberlist node on behalf of the application, for example to join or leave.
    pub fn call(&mut self, act: impl FnOnce(&mut Node, &mut Env<'_, V, AppDelegate<'_, O>>)) {
        self.with_swim(act);
        self.end_application_call();
    }

    /// Calls the memberlist node with the application as its delegate, then handles its events.
    #[inline]
    fn with_swim<R>(
        &mut self,
        act: impl FnOnce(&mut Node, &mut Env<'_, V, AppDelegate<'_, O>>) -> R,
    ) -> R {
        self.app.members = self.swim.alive_or_suspect();
        let config = self.env.config;
        let routes_by_zone = self.config.zone_aware
            && delegate::shared_ref(&self.env.world.delegates)
                .zones
                .routes_by_zone(self.app.me, |member| self.status(member));
        let mut delegate = AppDelegate {
            inner: &mut *self.env.out,
            app: self.app,
            config: self.config,
            broadcast_mult: self.config.retransmit_mult(config),
            id_reset: config.quirks.queue_id_reset,
            routes_by_zone,
            now: self.env.now,
        };
        let mut env = Env {
            now: self.env.now,
            config,
            world: &mut *self.env.world,
            view: &mut *self.env.view,
            out: &mut delegate,
        };
        let result = act(self.swim, &mut env);
        if !self.app.received.is_empty() || !self.app.swim_events.is_empty() {
            self.process_swim_events();
        }
        result
    }

    /// Returns a member's status in the node's view, or `None` if the member is unknown.
    fn status(&self, member: MemberId) -> Option<Status> {
        self.env.view.get(member).map(|state| self.env.world.interner.state(state).status)
    }

    /// Returns whether a member is alive or suspect in the node's view.
    fn is_member(&self, member: MemberId) -> bool {
        matches!(self.status(member), Some(Status::Alive | Status::Suspect))
    }

    /// Returns the addresses of all other alive or suspect members, in member order.
    fn peers(&self) -> Vec<AddressId> {
        let mut members = Vec::new();
        self.env.view.members(&mut members);
        members.retain(|&member| member != self.app.me && self.is_member(member));
        let address = |member| self.env.view.address(&self.env.world.interner, member);
        members.into_iter().filter_map(address).collect()
    }

    /// Handles the events from the last memberlist call, then the received messages.
    fn process_swim_events(&mut self) {
        self.app.timers_dirty = true;
        let mut events = std::mem::take(&mut self.app.swim_events);
        for event in events.drain(..) {
            match event {
                swim::Event::Merged { user_state, .. } => {
                    self.merge_state(<O::SharedData as Includes<Shared>>::unwrap_state_id(
                        user_state,
                    ));
                }
                event => match self.config.kind {
                    Kind::UserProgram => {}
                    Kind::Ring => self.join_ended(event),
                    Kind::Alertmanager => self.peers_changed(event),
                    Kind::NetworkDb => self.nodes_changed(event),
                },
            }
        }
        self.app.swim_events = events;
        let mut received = std::mem::take(&mut self.app.received);
        for message_id in received.drain(..) {
            self.receive(message_id);
        }
        self.app.received = received;
    }

    /// Handles a received message, or queues it if handling takes time (`handling_time`).
    fn receive(&mut self, message_id: u32) {
        if self.config.handling_time == 0 {
            self.merge_message(message_id);
        } else if self.app.inbox.len() > self.config.handling_queue as usize {
            self.env.out.emit_app(Event::MessageDropped);
        } else {
            if self.app.inbox.is_empty() {
                self.app.handled_at = self.env.now + self.config.handling_time;
            }
            self.app.inbox.push_back(message_id);
        }
    }

    /// Merges a message's entries into the store and rebroadcasts the new ones.
    fn merge_message(&mut self, message_id: u32) {
        if self.config.kind == Kind::NetworkDb {
            return self.handle_networkdb_message(message_id);
        }
        let entries = shared(&mut self.env.world.delegates).messages.entries(message_id);
        if self.config.kind == Kind::Alertmanager {
            self.app.alertmanager.report_late_entries(entries, ReceivedVia::Message, self.env.out);
        }
        // Most received entries are already known, especially heartbeats.
        if entries.iter().all(|entry| !self.app.is_newer(entry)) {
            return;
        }
        let entries: Entries = entries.into();
        if self.config.kind == Kind::Ring {
            return self.merge_instances(&entries, Some(message_id));
        }
        for &entry in &entries {
            self.merge_entry(entry, message_id, ReceivedVia::Message);
        }
    }

    /// Stores an entry if it is newer and, if `pass_on` is set, rebroadcasts its message.
    fn merge_entry(&mut self, entry: Entry, message_id: u32, via: ReceivedVia) {
        if !self.app.store_if_newer(entry) {
            return;
        }
        self.emit_learned(entry, via);
        if self.config.pass_on && self.fits_in_gossip(message_id) {
            self.broadcast(message_id);
        }
    }

    /// Returns whether a received message is small enough to gossip. A larger message was sent to
    /// all members over TCP, so it needs no rebroadcast.
    fn fits_in_gossip(&mut self, message_id: u32) -> bool {
        let entries = shared(&mut self.env.world.delegates).messages.entries(message_id);
        let bytes = entries.iter().map(|entry| entry.len).sum::<u32>();
        self.config.stream_above == 0 || bytes <= self.config.stream_above
    }

    /// Reports a new version of a key to observers, if the key is watched.
    fn emit_learned(&mut self, entry: Entry, via: ReceivedVia) {
        if shared(&mut self.env.world.delegates).keys[entry.key as usize].watched {
            self.env.out.emit_app(Event::Learned { entry, via });
        }
    }

    /// Merges the store of another node.
    fn merge_state(&mut self, state: u32) {
        let entries = shared(&mut self.env.world.delegates).states.entries(state).to_vec();
        match self.config.kind {
            Kind::Alertmanager => return self.merge_parts(&entries),
            Kind::Ring => {
                self.merge_instances(&entries, None);
                return self.enter_ring();
            }
            Kind::NetworkDb => {
                return entries.into_iter().for_each(|entry| _ = self.merge_attachment(entry));
            }
            Kind::UserProgram => {}
        }
        for entry in entries {
            if self.app.store_if_newer(entry) {
                self.emit_learned(entry, ReceivedVia::PushPull);
            }
        }
    }

    /// Writes a new version of a key and broadcasts it.
    pub fn publish(&mut self, entry: Entry) {
        self.store_and_broadcast(entry);
        self.end_application_call();
    }

    /// Stores an entry and broadcasts it, without ending the application call.
    fn store_and_broadcast(&mut self, entry: Entry) {
        self.app.store_if_newer(entry);
        let message_id = self.add_message(smallvec![entry]);
        self.broadcast(message_id);
    }

    /// Sends a message to one member, over TCP (`SendReliable`) or UDP (`SendBestEffort`).
    pub fn send(&mut self, to: AddressId, entry: Entry, by_stream: bool) {
        let message_id = self.add_message(smallvec![entry]);
        if by_stream {
            self.send_by_stream(to, message_id, None);
        } else {
            self.with_swim(|node, env| node.send_best_effort(env, to, message_id));
        }
        self.end_application_call();
    }

    /// Adds a message with the given entries and returns its ID.
    fn add_message(&mut self, entries: Entries) -> u32 {
        let bytes = entries.iter().map(|entry| entry.len).sum();
        let len = match self.config.kind {
            Kind::UserProgram | Kind::Ring => bytes,
            Kind::Alertmanager => alertmanager::wrapped_len(bytes),
            Kind::NetworkDb => bytes + networkdb::framing(&entries),
        };
        let world = &mut *self.env.world;
        shared(&mut world.delegates).messages.add(&mut world.interner, entries, len)
    }

    /// Queues a message for gossip, or sends it to each member over TCP if it is longer than
    /// `stream_above`.
    fn broadcast(&mut self, message_id: u32) {
        let world = &mut *self.env.world;
        let len = world.interner.user_message_len(message_id);
        self.app.timers_dirty = true;
        if self.config.stream_above > 0 && len > self.config.stream_above {
            let shared = shared(&mut world.delegates);
            let first = shared.messages.entries(message_id).first();
            let channel = first.map_or(0, |entry| shared.keys[entry.key as usize].channel);
            return self.broadcast_by_stream(message_id, channel);
        }
        let name = match shared(&mut world.delegates).messages.entries(message_id) {
            [Entry { key, value: Entry::NAMED, .. }] if self.config.kind == Kind::UserProgram => {
                BroadcastName::Member(MemberId(*key))
            }
            _ => BroadcastName::Unique,
        };
        let id_reset = self.env.config.quirks.queue_id_reset;
        let (queue, message) = (&mut self.app.queues[OWN_QUEUE], Message::user(message_id));
        queue.push(name, message, len, Notify::None, id_reset);
    }

    /// Handles all expired deadlines.
    fn handle_deadlines(&mut self) {
        let now = self.env.now;
        self.app.timers_dirty = true;
        while self.app.handled_at <= now {
            if let Some(message_id) = self.app.inbox.pop_front() {
                self.merge_message(message_id);
            }
            // Count from now, because a paused process could not start the next message earlier.
            let more = !self.app.inbox.is_empty();
            self.app.handled_at = if more { now + self.config.handling_time } else { NEVER };
        }
        self.expire_dials();
        if self.app.queue_check.take_due(now) {
            self.check_queues();
        }
        match self.config.kind {
            Kind::UserProgram => {}
            Kind::Alertmanager => self.handle_alertmanager_deadlines(),
            Kind::Ring => self.handle_ring_deadlines(),
            Kind::NetworkDb => self.handle_networkdb_deadlines(),
        }
    }

    /// Prunes queues that are longer than `max_broadcasts`, dropping the most transmitted messages
    /// first.
    fn check_queues(&mut self) {
        let id_reset = self.env.config.quirks.queue_id_reset;
        for queue in &mut self.app.queues {
            let dropped = queue.prune(self.config.max_broadcasts, id_reset);
            if dropped > 0 {
                self.env.out.emit_app(Event::Pruned(dropped));
            }
        }
    }

    /// Rearms gossip for queued messages and computes the next deadline. Runs after every call.
    fn update_timers(&mut self) {
        self.recompute_timers(false);
    }

    /// Like [`Self::update_timers`], but for the end of an application call, which is ordered
    /// before a gossip tick at the same instant.
    fn end_application_call(&mut self) {
        self.recompute_timers(true);
    }

    fn recompute_timers(&mut self, by_application: bool) {
        if !std::mem::take(&mut self.app.timers_dirty) {
            return;
        }
        for queue in &mut self.app.queues {
            for _ in 0..queue.take_replaced() {
                self.env.out.emit_app(Event::Replaced);
            }
        }
        if self.app.has_broadcasts() {
            self.with_swim(|node, env| node.rearm_gossip(env, by_application));
        }
        let is_flushed = self.is_flushed();
        let app = &mut *self.app;
        let is_long = app.queues.iter().any(|queue| queue.len() > self.config.max_broadcasts);
        let period = self.config.broadcast_check_interval;
        let now = self.env.now;
        let check_at = if is_long {
            app.queue_check.schedule(app.started + period, period, now, by_application)
        } else {
            app.queue_check.skip()
        };
        let wake = app.handled_at.min(check_at).min(app.streams.deadline());
        let kind_deadline = match self.config.kind {
            Kind::UserProgram => NEVER,
            Kind::Alertmanager => app.alertmanager.deadline(),
            Kind::Ring => app.ring.deadline(now, is_flushed),
            Kind::NetworkDb => {
                let gossip = self.env.config.gossip_interval;
                app.networkdb.schedule_tasks(now, by_application, self.config, gossip)
            }
        };
        let wake = wake.min(kind_deadline).max(now);
        app.wake = if app.frozen { NEVER } else { wake };
    }
}
