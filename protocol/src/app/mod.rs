//! Applications above memberlist that are not Serf: Alertmanager, dskit's ring, Docker's NetworkDB,
//! and programs that users write themselves.
//!
//! All of them replicate a store of keys: each node keeps the newest version of each key
//! ([`Entry`]), and spreads changes by gossip, by messages to single members and in push/pulls.
//! They differ in their settings ([`Config`]) and in what they do when a new version comes:
//! Alertmanager, for example, decides by it whether to send a notification.
//!
//! ```text
//!            AppNode::handle(input)
//!   swim::Node ──► AppDelegate ──► the caller's outbox
//!                       │ received messages and states, news of members
//!                       ▼
//!            merge ──► pass on, tell observers, notify ...
//! ```

pub mod alertmanager;
pub mod config;
mod delegate;
pub mod entries;
pub mod event;
pub mod networkdb;
pub mod ring;
mod streams;
pub mod transport;
pub mod zones;

use std::collections::{BTreeMap, VecDeque};

use smallvec::smallvec;

use crate::{
    belief::{AddressId, MemberId, Status},
    message::{Message, Packet},
    queue::{BroadcastName, BroadcastQueue, Notify},
    rng::{CounterRng, RngKeys},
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
use ring::Ring;
use streams::Streams;
use zones::Zones;

/// The data that the applications of all simulated nodes share; part of [`swim::World::delegates`].
#[derive(Debug, Default)]
pub struct Shared {
    /// The entries of each message, by the message's number.
    pub messages: Messages,
    /// Copies of stores that are being sent in push/pulls.
    pub states: States,
    /// What is known of each key, by its number.
    keys: Vec<KeyInfo>,
    /// dskit: the key of each member's instance in the ring, by member.
    instances: Vec<Option<u32>>,
    /// NetworkDB: the names of all networks but `ingress`; entry `i` is network `i + 1`.
    networks: Vec<String>,
    /// dskit: since when the process of each instance runs, by the instance's key; never if it
    /// leaves or is gone.
    running_since: BTreeMap<u32, Time>,
    /// dskit: the keys of the HA tracker's entries, by pair of Prometheus servers.
    ha_keys: Vec<u32>,
    /// dskit: the zones of all members.
    zones: Zones,
    /// Alertmanager: the key of the silence that mutes a group of alerts, by the group's key.
    pub silence_of_group: BTreeMap<u32, u32>,
    /// Where Alertmanagers send their notifications.
    pub receiver: alertmanager::Receiver,
}

/// What is known of a key.
#[derive(Clone, Copy, Debug)]
struct KeyInfo {
    /// Alertmanager's channel for it, [`alertmanager::SILENCES`] or
    /// [`alertmanager::NOTIFICATIONS`]; 0 in other applications.
    channel: u8,
    /// Whether observers are told which nodes learn of it.
    watched: bool,
    /// The network and node of its endpoint, if it is a key of NetworkDB's.
    location: Option<networkdb::Location>,
}

impl Shared {
    /// Adds a key, which is not watched, and returns its number.
    pub fn add_key(&mut self, channel: u8) -> u32 {
        self.keys.push(KeyInfo { channel, watched: false, location: None });
        self.keys.len() as u32 - 1
    }

    /// The key of a member's instance in the ring.
    pub fn instance_key(&mut self, member: MemberId) -> u32 {
        if self.instances.len() <= member.index() {
            self.instances.resize(member.index() + 1, None);
        }
        if let Some(key) = self.instances[member.index()] {
            return key;
        }
        let key = self.add_key(0);
        self.instances[member.index()] = Some(key);
        key
    }

    /// Gives the instance of `old` to `new`: a process that restarts under another member name
    /// keeps its instance, which belongs to the host.
    pub fn rename_instance(&mut self, old: MemberId, new: MemberId) {
        if let Some(key) = self.instances.get_mut(old.index()).and_then(Option::take) {
            self.instances.resize(self.instances.len().max(new.index() + 1), None);
            self.instances[new.index()] = Some(key);
        }
    }

    /// All members that ever had an instance in dskit's ring, each with the instance's key.
    pub fn instances(&self) -> impl Iterator<Item = (MemberId, u32)> + '_ {
        let known = (0..).map(MemberId).zip(&self.instances);
        known.filter_map(|(member, key)| Some((member, (*key)?)))
    }

    /// From now on observers are told which nodes learn of a key.
    pub fn watch(&mut self, key: u32) {
        self.keys[key as usize].watched = true;
    }
}

/// The length of an application's state.
#[derive(Clone, Copy, Debug)]
pub struct StateLen {
    /// In bytes, uncompressed.
    pub len: u32,
    /// Whether it is random bytes, as the tokens of a ring are. Other states are text in part: they
    /// are taken to keep their length when they are compressed.
    pub is_random: bool,
}

/// When the length of compressed packets is estimated, messages count as random bytes.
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

/// The applications' part of what the delegates of all nodes share.
fn shared<D: Includes<Shared>>(data: &mut D) -> &mut Shared {
    data.part_mut()
}

/// Where the outputs of an application's node go.
pub trait AppOutbox: Outbox<SharedData: Includes<Shared>> {
    /// Reports an event to observers.
    fn emit_app(&mut self, event: Event);
    /// Appends the addresses that DNS and flags give for the peers of the node being called,
    /// whether they run or not.
    fn resolve_peers(&self, out: &mut Vec<AddressId>);
    /// Appends those of them at which a process runs now: the DNS name of a service in Kubernetes
    /// stands for its running pods only.
    fn resolve_running(&self, out: &mut Vec<AddressId>);
    /// The node's zone, by number; 0: none.
    fn zone(&self) -> u16;
    /// What the wall clock of the node's host shows at the time `now` of its process. A clock that
    /// is set back to before the run shows the run's start.
    fn wall_time(&self, now: Time) -> Time;
    /// Dials an address after the time `wait`, to send a packet over the connection. Returns the
    /// time from now until the connection is established or, as an error, until it is refused;
    /// `Nanos::MAX` if nobody answers.
    fn dial_for_packet(&mut self, wait: Nanos, to: AddressId) -> Result<Nanos, Nanos>;
    /// Sends a packet over a connection that is established when the time `after` has passed.
    fn send_connected(&mut self, after: Nanos, to: AddressId, packet: Packet<'_>);
}

/// The next tick of a loop that had one at `at`; a period of 0 ends it.
fn tick_after(now: Time, at: Time, period: Nanos) -> Time {
    if period == 0 { NEVER } else { next_tick(at, period, now) }
}

/// The purpose of the application's random stream; those of memberlist and Serf have lower numbers.
const RNG_PURPOSE: u64 = 32;

/// The queue for a node's own messages, in [`App`] and in each network of NetworkDB; also for those
/// that it passes on, unless the application has [`REBROADCAST_QUEUE`] for them.
const OWN_QUEUE: usize = 0;
/// The queue for messages that it passes on.
const REBROADCAST_QUEUE: usize = 1;

/// The state of a node's application, beside that of its memberlist node.
#[derive(Debug)]
pub struct App {
    wake: Time,
    /// Something happened that may move a deadline.
    timers_dirty: bool,
    /// The process is frozen, so deadlines wait.
    frozen: bool,
    /// Members that the node holds alive or suspect, itself included.
    members: u32,
    /// The application's broadcast queues, [`OWN_QUEUE`] and [`REBROADCAST_QUEUE`]; only dskit's
    /// ring uses the second.
    queues: [BroadcastQueue; 2],
    /// When the queues' length is looked at next; never while there is nothing to find.
    check_at: Time,
    started: Time,
    /// The newest version of each key that the node has, by key; version 0 where it has none.
    store: Vec<Entry>,
    /// Numbers of the messages that came in the present call of the memberlist node; they are
    /// handled after it.
    received: Vec<u32>,
    /// Other events that the memberlist node emitted in this call.
    swim_events: Vec<swim::Event>,
    /// Messages that wait to be handled, the first of them being handled.
    inbox: VecDeque<u32>,
    /// When the first message of `inbox` has been handled; never if there is none.
    handled_at: Time,
    streams: Streams,
    me: MemberId,
    /// Tells the node's random streams from those of others.
    rng_stream: u32,
    /// How many random numbers the application has drawn.
    draws: u32,
    /// The state of each kind of application. Only that of the node's own kind is used.
    alertmanager: Alertmanager,
    ring: Ring,
    networkdb: NetworkDb,
}

/// A node with its application for the time of a call.
#[derive(Debug)]
pub struct AppNode<'a, V, O: Outbox> {
    /// The memberlist node.
    pub swim: &'a mut Node,
    /// Its application.
    pub app: &'a mut App,
    /// The application's settings.
    pub config: &'a Config,
    /// The context of the call.
    pub env: Env<'a, V, O>,
}

impl App {
    /// The application of a process that starts now, or that has long been part of a `converged`
    /// cluster.
    pub fn new<V, O: AppOutbox>(
        env: &mut Env<'_, V, O>,
        config: &Config,
        identity: swim::Identity,
        converged: bool,
    ) -> Self {
        let (now, keys) = (env.now, env.world.rng_keys);
        let mut app = Self {
            wake: now,
            timers_dirty: true,
            frozen: false,
            members: 1,
            queues: Default::default(),
            check_at: NEVER,
            started: now,
            store: Vec::new(),
            received: Vec::new(),
            swim_events: Vec::new(),
            inbox: VecDeque::new(),
            handled_at: NEVER,
            streams: Streams::default(),
            me: identity.me,
            rng_stream: identity.rng_stream,
            draws: 0,
            alertmanager: Alertmanager::default(),
            ring: Ring::default(),
            networkdb: NetworkDb::default(),
        };
        let mut rng = app.rng(keys);
        match config.kind {
            Kind::UserProgram => {}
            Kind::Alertmanager if converged => {
                app.alertmanager = Alertmanager::converged(config, now, &mut rng);
            }
            Kind::Alertmanager => {
                app.alertmanager = Alertmanager::started(config, now, env.config.gossip_interval);
            }
            Kind::Ring => {
                let zone = env.out.zone();
                let shared = shared(&mut env.world.delegates);
                let key = shared.instance_key(identity.me);
                shared.set_running_since(key, now);
                if config.zone_aware {
                    shared.zones.set_member(identity.me, zone, config.bridge);
                }
                app.ring = Ring::new(key, config, now, converged, &mut rng);
            }
            Kind::NetworkDb => app.networkdb = NetworkDb::new(now, converged, &mut rng),
        }
        app.store_rng(&rng);
        app
    }

    /// Stores the entries that all members of a converged cluster have from the start. Observers
    /// are not told.
    pub fn preload(&mut self, entries: impl Iterator<Item = Entry>) {
        for entry in entries {
            self.store_if_newer(entry);
        }
    }

    /// When to wake the node on the application's behalf, on its own clock; beside
    /// [`Node::next_wake`].
    #[inline]
    pub fn next_wake(&self) -> Time {
        self.wake
    }

    /// Whether messages wait for room in packets.
    #[inline]
    pub fn has_broadcasts(&self) -> bool {
        self.queues.iter().any(|queue| !queue.is_empty())
    }

    /// Number of queued broadcasts.
    pub fn queued(&self) -> u32 {
        self.queues.iter().map(BroadcastQueue::len).sum::<u32>() + self.networkdb.queued()
    }

    /// Whether its process is about to leave, but has not told memberlist yet.
    pub fn is_leaving(&self) -> bool {
        self.ring.is_leaving()
    }

    /// The newest version of a key that the node has, if it has one.
    pub fn entry(&self, key: u32) -> Option<Entry> {
        self.store.get(key as usize).copied().filter(|entry| entry.version > 0)
    }

    /// Numbers of the messages that it still needs, for [`Messages::sweep`].
    pub fn messages(&self) -> impl Iterator<Item = u32> + '_ {
        let queued = self.queues.iter().flat_map(BroadcastQueue::items);
        let queued = queued.map(|(_, item)| item.message.user_message_id());
        let queued = queued.chain(self.networkdb.messages());
        queued.chain(self.inbox.iter().copied()).chain(self.streams.messages())
    }

    /// Whether an entry is newer than the version of its key in the store.
    #[inline]
    fn is_newer(&self, entry: &Entry) -> bool {
        self.store.get(entry.key as usize).is_none_or(|held| held.version < entry.version)
    }

    /// Stores an entry if it is newer than the store's version of its key. Returns whether it was.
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

    fn rng(&self, keys: RngKeys) -> CounterRng {
        let number = u64::from(self.rng_stream) << 8 | RNG_PURPOSE;
        keys.stream(number).with_counter(u64::from(self.draws))
    }

    fn store_rng(&mut self, rng: &CounterRng) {
        self.draws = rng.drawn() as u32;
    }
}

impl<V: View, O: AppOutbox> AppNode<'_, V, O> {
    /// Handles an input, as [`Node::handle`] does for a memberlist node alone.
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
        self.app.frozen = frozen;
        self.app.timers_dirty = true;
        self.with_swim(|node, env| node.handle(env, input));
    }

    /// Lets the application call its node: join, leave and the like.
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
            broadcast_mult: match self.config.kind {
                Kind::UserProgram => self.config.broadcast_mult,
                Kind::Alertmanager => config.gossip_nodes,
                Kind::Ring | Kind::NetworkDb => config.retransmit_mult,
            },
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

    /// Whether the node believes a member alive, suspect, dead or left; none if it is unknown.
    fn status(&self, member: MemberId) -> Option<Status> {
        self.env.view.get(member).map(|belief| self.env.world.interner.belief(belief).status)
    }

    /// Whether the node holds a member alive or suspect.
    fn is_member(&self, member: MemberId) -> bool {
        matches!(self.status(member), Some(Status::Alive | Status::Suspect))
    }

    /// The addresses of all others that it holds alive or suspect, by member.
    fn peers(&self) -> Vec<AddressId> {
        let mut members = Vec::new();
        self.env.view.members(&mut members);
        members.retain(|&member| member != self.app.me && self.is_member(member));
        let address = |member| self.env.view.address(&self.env.world.interner, member);
        members.into_iter().filter_map(address).collect()
    }

    /// Handles the events that the memberlist node emitted last, then received messages.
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

    /// Merges the entries of a message into the store, and passes on what was new.
    fn merge_message(&mut self, message_id: u32) {
        if self.config.kind == Kind::NetworkDb {
            return self.handle_networkdb_message(message_id);
        }
        let entries = shared(&mut self.env.world.delegates).messages.entries(message_id);
        // Most of what comes is known, above all heartbeats.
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

    /// Stores an entry if it is newer, and then passes on the message that brought it if the
    /// application does so (`pass_on`).
    fn merge_entry(&mut self, entry: Entry, message_id: u32, via: ReceivedVia) {
        if !self.app.store_if_newer(entry) {
            return;
        }
        self.emit_learned(entry, via);
        if self.config.pass_on && self.fits_in_gossip(message_id) {
            self.broadcast(message_id);
        }
    }

    /// Whether a received message is short enough for gossip. A longer one was sent to all members
    /// by stream, so nobody needs to pass it on.
    fn fits_in_gossip(&mut self, message_id: u32) -> bool {
        let entries = shared(&mut self.env.world.delegates).messages.entries(message_id);
        let bytes = entries.iter().map(|entry| entry.len).sum::<u32>();
        self.config.stream_above == 0 || bytes <= self.config.stream_above
    }

    /// Tells observers that the node has a new version of a key, if the key is watched.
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

    /// The application writes a new version of a key and broadcasts it.
    pub fn publish(&mut self, entry: Entry) {
        self.store_and_broadcast(entry);
        self.end_application_call();
    }

    /// The same within another call: stores an entry and broadcasts it.
    fn store_and_broadcast(&mut self, entry: Entry) {
        self.app.store_if_newer(entry);
        let message_id = self.add_message(smallvec![entry]);
        self.broadcast(message_id);
    }

    /// Sends a message to one member: by stream (`SendReliable`) or in a datagram
    /// (`SendBestEffort`).
    pub fn send(&mut self, to: AddressId, entry: Entry, by_stream: bool) {
        let message_id = self.add_message(smallvec![entry]);
        if by_stream {
            self.send_by_stream(to, message_id, None);
        } else {
            self.with_swim(|node, env| node.send_best_effort(env, to, message_id));
        }
        self.end_application_call();
    }

    /// Adds a message with these entries and returns its number.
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

    /// Queues a message for gossip, or sends it to each member by stream if it is longer than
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

    /// Does what is due now.
    fn handle_deadlines(&mut self) {
        let now = self.env.now;
        self.app.timers_dirty = true;
        while self.app.handled_at <= now {
            if let Some(message_id) = self.app.inbox.pop_front() {
                self.merge_message(message_id);
            }
            // A process that was frozen begins with the next one only now.
            let more = !self.app.inbox.is_empty();
            self.app.handled_at = if more { now + self.config.handling_time } else { NEVER };
        }
        self.expire_dials();
        if self.app.check_at <= now {
            self.check_queues();
        }
        match self.config.kind {
            Kind::UserProgram => {}
            Kind::Alertmanager => self.handle_alertmanager_deadlines(),
            Kind::Ring => self.handle_ring_deadlines(),
            Kind::NetworkDb => self.handle_networkdb_deadlines(),
        }
    }

    /// Drops messages from queues that are longer than `max_broadcasts`, first those that were sent
    /// most often.
    fn check_queues(&mut self) {
        let id_reset = self.env.config.quirks.queue_id_reset;
        for queue in &mut self.app.queues {
            let dropped = queue.prune(self.config.max_broadcasts, id_reset);
            if dropped > 0 {
                self.env.out.emit_app(Event::Pruned(dropped));
            }
        }
    }

    /// After every call: rearm gossip for queued messages, find the next deadline.
    fn update_timers(&mut self) {
        self.recompute_timers(false);
    }

    /// Ends a call of the application, which comes before a gossip tick at the same time. Otherwise
    /// as [`Self::update_timers`].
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
        app.check_at = if is_long && period > 0 {
            app.started + ((self.env.now - app.started) / period + 1) * period
        } else {
            NEVER
        };
        let wake = app.handled_at.min(app.check_at).min(app.streams.deadline());
        let kind_deadline = match self.config.kind {
            Kind::UserProgram => NEVER,
            Kind::Alertmanager => app.alertmanager.deadline(),
            Kind::Ring => app.ring.deadline(self.env.now, is_flushed),
            Kind::NetworkDb => {
                let gossip = self.env.config.gossip_interval;
                app.networkdb.schedule_tasks(self.env.now, self.config, gossip)
            }
        };
        let wake = wake.min(kind_deadline).max(self.env.now);
        app.wake = if app.frozen { NEVER } else { wake };
    }
}
