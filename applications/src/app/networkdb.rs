//! Docker Swarm's NetworkDB (`libnetwork/networkdb`), which tracks the containers in each network.
//!
//! ```text
//!   attachments (nodes in a network)     memberlist's gossip and push/pull sync
//!   endpoints (containers in a network)  gossip among the network's members, bulk syncs over TCP
//! ```
//!
//! A node stores the endpoints of the networks it has joined, and its DNS and load balancing
//! reflect changes immediately. Only the node that runs a container writes its endpoint, so
//! versions are modeled as a per-node counter instead of Docker's Lamport clock.

mod nodes;
mod sync;

use std::collections::BTreeSet;

use smallvec::{SmallVec, smallvec};
use wavetank_protocol::{
    formulas::retransmit_limit,
    intern::index_or_push,
    member::MemberId,
    message::Message,
    queue::{BroadcastName, BroadcastQueue, Budget, Notify},
    rng::{CounterRng, Rng},
    time::{MINUTE, NEVER, Nanos, SECOND, Time},
    view::View,
};

use super::{
    AppNode, AppOutbox, Config, Entries, Entry, OWN_QUEUE, REBROADCAST_QUEUE, Shared, Ticker,
    event::Event, shared,
};
use nodes::FailedNode;
use sync::BulkSyncs;

/// The ingress network, which every node joins.
pub const INGRESS: u16 = 0;

/// The location of an endpoint.
#[derive(Clone, Copy, Debug)]
pub struct Location {
    /// The ID of the endpoint's network.
    pub network: u16,
    /// The node that runs the endpoint's container.
    pub node: MemberId,
}

/// Key bit that marks an attachment. The other key bits are the member ID. The entry's value is the
/// network ID shifted left by one, with the low bit set if the member has left.
const ATTACHMENT: u32 = 1 << 31;
/// Size of an attachment in a message, in bytes.
const ATTACHMENT_LEN: u32 = 50;
/// Size of an attachment in a push/pull state, in bytes.
pub const ATTACHMENT_STATE_LEN: u32 = 46;
/// Size of an endpoint's entry in each of the two tables, in bytes. The first table has the name,
/// service and addresses; the second has only the addresses.
const TABLE_ENTRY_LENS: [u32; 2] = [268, 186];
/// Framing overhead in bytes, per event and per packet.
const FRAMING: u32 = 4;
const PACKET_FRAMING: u32 = 5;

/// Value of an endpoint that is in DNS.
const SERVING: u32 = 0;
/// Value of an endpoint that was removed from DNS because its container is about to stop.
const DISABLED: u32 = 1;
/// Value bit that marks a deleted endpoint. In a message, the other bits are the tombstone's
/// remaining lifetime in seconds. In a store, they are the second at which it expires.
const TOMBSTONE: u32 = 1 << 31;
/// How long a tombstone is kept, in seconds (`reapEntryInterval`).
const REAP_ENTRY_INTERVAL: u32 = 30 * 60;
/// Delay between a node's startup and its joining [`INGRESS`].
const INGRESS_DELAY: Nanos = SECOND;

/// A record that a node has joined or left a network.
#[derive(Clone, Copy, Debug)]
struct Attachment {
    member: MemberId,
    version: u32,
    left: bool,
    /// Whether the node has failed but is still remembered (`keep_failed`).
    failed: bool,
}

/// A node's progress in joining a network.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum JoinState {
    #[default]
    NotJoined,
    /// The node stores the endpoints that it receives and bulk syncs with all members.
    Joining,
    /// The node also rebroadcasts new endpoints.
    Joined,
}

/// A node's view of a network.
#[derive(Debug, Default)]
struct Network {
    /// Attachments sorted by member, including the node's own.
    attachments: Vec<Attachment>,
    join_state: JoinState,
    /// Queues for the node's own events and for rebroadcasts, which fill the remaining space.
    queues: [BroadcastQueue; 2],
    /// Endpoints whose containers are waiting for the node to finish joining.
    starting: Vec<u32>,
}

impl Network {
    fn members(&self) -> impl Iterator<Item = MemberId> + '_ {
        self.attachments.iter().filter(|a| !a.left && !a.failed).map(|a| a.member)
    }

    /// Returns whether a node is in the network. A failed node counts while it is remembered.
    fn has(&self, member: MemberId) -> bool {
        let found = self.attachments.binary_search_by_key(&member, |a| a.member);
        found.is_ok_and(|i| !self.attachments[i].left)
    }
}

/// A task that a node runs periodically.
#[derive(Clone, Copy, Debug)]
enum PeriodicTask {
    /// Gossip endpoints.
    Gossip,
    /// Run bulk syncs.
    Sync,
    /// Reconnect to a failed node.
    Reconnect,
    /// Rejoin the managers.
    Rejoin,
}

/// A node's NetworkDB state, excluding its store.
#[derive(Debug, Default)]
pub struct NetworkDb {
    /// The version of the entry that the node wrote last.
    version: u32,
    /// Networks, by ID.
    networks: Vec<Network>,
    /// Failed nodes to reconnect to.
    failed: Vec<FailedNode>,
    /// Nodes that are treated as gone because a node with a different name now has their address,
    /// even if memberlist still considers them alive.
    replaced_nodes: Vec<MemberId>,
    syncs: Vec<BulkSyncs>,
    /// The time of each container's next shutdown step.
    stops: BTreeSet<(Time, u32)>,
    /// The timer and the phase of each [`PeriodicTask`]. The phase is under a minute. It is
    /// taken modulo the task's period, and scaled up for periods over a minute.
    ticks: [(Ticker, Nanos); 4],
    /// When the node joins [`INGRESS`], or `NEVER` if it already has.
    join_ingress_at: Time,
    /// Whether a join is in progress, for failed nodes and for managers.
    joining: [bool; 2],
    /// The target of the most recent reconnect attempt.
    reconnecting: Option<MemberId>,
}

impl NetworkDb {
    /// Creates the state of a process that starts now. With `converged`, the node does not need to
    /// join [`INGRESS`] first.
    pub(super) fn new(now: Time, converged: bool, rng: &mut CounterRng) -> Self {
        Self {
            version: 1,
            ticks: [MINUTE; 4].map(|period| (Ticker::default(), rng.below_u64(period))),
            join_ingress_at: if converged { NEVER } else { now + INGRESS_DELAY },
            ..Self::default()
        }
    }

    /// Returns the number of queued endpoint events.
    pub(super) fn queued(&self) -> u32 {
        self.networks.iter().flat_map(|n| &n.queues).map(BroadcastQueue::len).sum()
    }

    /// Returns the IDs of the queued endpoint messages.
    pub(super) fn messages(&self) -> impl Iterator<Item = u32> + '_ {
        let queues = self.networks.iter().flat_map(|network| &network.queues);
        queues.flat_map(BroadcastQueue::items).map(|(_, item)| item.message.user_message_id())
    }

    /// Returns all known attachments, which form the node's push/pull state.
    pub(super) fn attachments(&self) -> impl Iterator<Item = Entry> + '_ {
        (0..).zip(&self.networks).flat_map(|(number, network)| {
            network.attachments.iter().map(move |a| attachment(number, *a, ATTACHMENT_STATE_LEN))
        })
    }

    /// Schedules the periodic tasks that have something to do, and returns the earliest deadline.
    pub(super) fn schedule_tasks(
        &mut self,
        now: Time,
        before_tick: bool,
        config: &Config,
        gossip: Nanos,
    ) -> Time {
        let wanted = [
            (gossip, self.queued() > 0),
            (config.bulk_sync_interval, true),
            (SECOND, !self.failed.is_empty() && !self.joining[0]),
            (MINUTE, config.managers > 0),
        ];
        let ticks =
            self.ticks.iter_mut().zip(wanted).map(|((ticker, phase), (period, is_wanted))| {
                let first = Time(*phase * period.div_ceil(MINUTE) % period.max(1));
                if is_wanted {
                    ticker.schedule(first, period, now, before_tick)
                } else {
                    ticker.skip()
                }
            });
        let syncs = self.syncs.iter().map(|sync| sync.until);
        let stops = self.stops.first().map(|stop| stop.0);
        ticks.chain(syncs).chain(stops).min().unwrap_or(NEVER).min(self.join_ingress_at)
    }

    fn network(&mut self, number: u16) -> &mut Network {
        let number = usize::from(number);
        if self.networks.len() <= number {
            self.networks.resize_with(number + 1, Network::default);
        }
        &mut self.networks[number]
    }
}

impl Shared {
    /// Returns the ID of the named network, adding the network if it is new.
    pub fn network(&mut self, name: &str) -> u16 {
        if name == "ingress" {
            return INGRESS;
        }
        index_or_push(&mut self.networks, name.to_owned()) as u16 + 1
    }

    /// Adds an endpoint and returns its key in the first table, which is watched. Its key in the
    /// second table is the next ID and is not watched.
    pub fn add_endpoint(&mut self, location: Location) -> u32 {
        let endpoint = self.add_key(0);
        self.watch(endpoint);
        self.add_key(0);
        self.keys[endpoint as usize..].iter_mut().for_each(|key| key.location = Some(location));
        endpoint
    }
}

/// Returns a message's framing overhead in bytes. One message can carry several endpoints.
pub(super) fn framing(entries: &[Entry]) -> u32 {
    let endpoints = entries.iter().filter(|entry| entry.key & ATTACHMENT == 0).count() as u32;
    if endpoints > 0 { PACKET_FRAMING + FRAMING * endpoints } else { 0 }
}

/// Encodes an attachment to `network` as an [`Entry`] of `len` bytes.
fn attachment(network: u16, of: Attachment, len: u32) -> Entry {
    let (key, value) = (ATTACHMENT | of.member.0, u32::from(network) << 1 | u32::from(of.left));
    Entry { key, version: of.version.into(), value, len }
}

/// Returns whether a stored entry puts its endpoint in the node's DNS.
fn is_serving(entry: &Entry) -> bool {
    entry.version > 0 && entry.value == SERVING
}

impl<V: View, O: AppOutbox> AppNode<'_, V, O> {
    /// Attaches the node and `members` to [`INGRESS`], as in a converged cluster.
    pub fn converge_ingress(&mut self, members: &[MemberId]) {
        let all = members.iter().map(|&member| Attachment {
            member,
            version: 1,
            left: false,
            failed: false,
        });
        let ingress = self.app.networkdb.network(INGRESS);
        (ingress.join_state, ingress.attachments) = (JoinState::Joined, all.collect());
        self.env.out.emit_app(Event::NetworkMembership { network: INGRESS, left: false });
    }

    /// Starts a container on the node, joining its network first if necessary. The container stops
    /// after `lifetime`, unless that is 0.
    pub fn start_container(&mut self, endpoint: u32, lifetime: Nanos) {
        let Location { network, .. } = self.location(endpoint);
        if lifetime > 0 {
            self.app.networkdb.stops.insert((self.env.now + lifetime, endpoint));
        }
        self.join_network(network);
        if self.app.networkdb.network(network).join_state == JoinState::Joined {
            self.write_endpoint(endpoint, SERVING);
        } else {
            self.app.networkdb.network(network).starting.push(endpoint);
        }
        self.end_networkdb_call();
    }

    /// Stops the node's oldest container in a network.
    ///
    /// A `planned` stop removes the endpoint from DNS first. Otherwise the container dies without
    /// warning. A container that is still waiting for the node to join the network never starts.
    pub fn stop_container(&mut self, network: u16, planned: bool) {
        let own = self.own_containers(network);
        let serving = own.into_iter().find(|&key| is_serving(&self.app.store[key as usize]));
        let db = &mut self.app.networkdb;
        let starting = db.network(network).starting.first().copied();
        let Some(endpoint) = serving.or(starting) else { return };
        db.stops.retain(|stop| stop.1 != endpoint);
        if planned || serving.is_none() {
            self.stop_endpoint(endpoint);
        } else {
            self.write_endpoint(endpoint, TOMBSTONE);
        }
        self.end_networkdb_call();
    }

    /// Joins a network, unless the node is already in it.
    pub fn join_network(&mut self, network: u16) {
        if self.app.networkdb.network(network).join_state == JoinState::NotJoined {
            self.app.networkdb.network(network).join_state = JoinState::Joining;
            self.announce_attachment(network);
            self.sync_with_all(network);
            self.end_networkdb_call();
        }
    }

    /// Leaves a network and stops the node's containers in it.
    pub fn leave_network(&mut self, network: u16) {
        if self.app.networkdb.network(network).join_state == JoinState::NotJoined {
            return;
        }
        self.app.networkdb.network(network).join_state = JoinState::NotJoined;
        self.announce_attachment(network);
        for endpoint in std::mem::take(&mut self.app.networkdb.network(network).starting) {
            self.env.out.emit_app(Event::ContainerGone { endpoint });
        }
        for endpoint in self.own_containers(network) {
            self.write_endpoint(endpoint, TOMBSTONE);
        }
        let me = self.app.me;
        self.forget_endpoints(|location| location.network == network && location.node != me);
        self.end_networkdb_call();
    }

    /// Leaves all networks, then leaves memberlist.
    pub fn leave_swarm(&mut self, timeout: Nanos) {
        for network in 0..self.app.networkdb.networks.len() as u16 {
            self.leave_network(network);
        }
        self.call(|node, env| node.leave(env, timeout));
    }

    /// Ends an application call.
    fn end_networkdb_call(&mut self) {
        self.app.timers_dirty = true;
        self.end_application_call();
    }

    /// Broadcasts that this node has joined or left a network.
    fn announce_attachment(&mut self, network: u16) {
        let (member, db) = (self.app.me, &mut self.app.networkdb);
        let left = db.network(network).join_state == JoinState::NotJoined;
        db.version += 1;
        let own = Attachment { member, version: db.version, left, failed: false };
        let attachments = &mut db.network(network).attachments;
        match attachments.binary_search_by_key(&member, |a| a.member) {
            Ok(i) => attachments[i] = own,
            Err(i) => attachments.insert(i, own),
        }
        let message_id = self.add_message(smallvec![attachment(network, own, ATTACHMENT_LEN)]);
        self.queue_attachment(message_id);
        self.env.out.emit_app(Event::NetworkMembership { network, left });
    }

    /// Queues an attachment message for memberlist's gossip, replacing any older message for the
    /// same node and network.
    fn queue_attachment(&mut self, message_id: u32) {
        let id_reset = self.env.config.quirks.queue_id_reset;
        let Some(&Entry { key, value, len, .. }) =
            shared(&mut self.env.world.delegates).messages.entries(message_id).first()
        else {
            return;
        };
        // One name for each pair of network and member.
        let name = BroadcastName::Member(MemberId((value >> 1) << 21 ^ key & !ATTACHMENT));
        let queue = &mut self.app.queues[OWN_QUEUE];
        queue.push(name, Message::user(message_id), len, Notify::None, id_reset);
    }

    /// Returns an endpoint's network and node.
    fn location(&mut self, endpoint: u32) -> Location {
        let location = shared(&mut self.env.world.delegates).keys[endpoint as usize].location;
        location.unwrap_or(Location { network: INGRESS, node: self.app.me })
    }

    /// Returns the stored keys whose endpoint location matches `filter`.
    fn endpoints(&mut self, filter: impl Fn(Location) -> bool) -> Vec<u32> {
        let keys = &shared(&mut self.env.world.delegates).keys;
        let held = self.app.store.iter().filter(|entry| entry.version > 0);
        held.map(|entry| entry.key)
            .filter(|&key| keys[key as usize].location.is_some_and(&filter))
            .collect()
    }

    /// Returns the endpoints of the node's running containers in a network.
    fn own_containers(&mut self, network: u16) -> Vec<u32> {
        let me = self.app.me;
        let mut own = self.endpoints(|location| (location.network, location.node) == (network, me));
        let keys = &shared(&mut self.env.world.delegates).keys;
        // Only the first of an endpoint's two keys is watched.
        let is_there = |key: usize| keys[key].watched && self.app.store[key].value & TOMBSTONE == 0;
        own.retain(|&endpoint| is_there(endpoint as usize));
        own
    }

    fn forget_endpoints(&mut self, filter: impl Fn(Location) -> bool) {
        for key in self.endpoints(filter) {
            self.set_entry(key, Entry::default());
        }
    }

    /// Deletes the endpoints of a node that has left the network. In Docker 28 and earlier, each
    /// becomes a tombstone with its current version, which hides the endpoint even if the node
    /// rejoins.
    fn delete_endpoints(&mut self, filter: impl Fn(Location) -> bool) {
        if !self.config.before_29 {
            return self.forget_endpoints(filter);
        }
        for key in self.endpoints(filter) {
            let held = self.app.store[key as usize];
            if held.value & TOMBSTONE == 0 {
                let value = TOMBSTONE | REAP_ENTRY_INTERVAL;
                self.set_entry(key, self.to_stored(Entry { value, ..held }));
            }
        }
    }

    /// Sets one of the node's own endpoints to [`SERVING`], [`DISABLED`] or [`TOMBSTONE`], and
    /// gossips the change.
    fn write_endpoint(&mut self, endpoint: u32, value: u32) {
        let tables = if value == DISABLED { 1 } else { 2 };
        let Location { network, .. } = self.location(endpoint);
        for (key, len) in (endpoint..).zip(TABLE_ENTRY_LENS).take(tables) {
            self.app.networkdb.version += 1;
            let version = self.app.networkdb.version.into();
            let lifetime = if value == TOMBSTONE { REAP_ENTRY_INTERVAL } else { 0 };
            let entry = Entry { key, version, value: value | lifetime, len };
            self.set_entry(key, self.to_stored(entry));
            // Once the node has left a network, the other nodes delete its endpoints on their own.
            if self.app.networkdb.network(network).join_state != JoinState::NotJoined {
                self.queue_endpoint(network, entry, OWN_QUEUE);
            }
        }
        if value == TOMBSTONE {
            self.env.out.emit_app(Event::ContainerGone { endpoint });
        }
    }

    /// Converts a message entry to its stored form, in which a tombstone has an expiry time instead
    /// of a remaining lifetime.
    fn to_stored(&self, mut entry: Entry) -> Entry {
        if entry.value & TOMBSTONE != 0 {
            entry.value += (self.env.now.since_start() / SECOND) as u32;
        }
        entry
    }

    /// Returns the remaining lifetime of a stored tombstone, in seconds.
    fn remaining_seconds(&self, entry: &Entry) -> u32 {
        (entry.value & !TOMBSTONE).saturating_sub((self.env.now.since_start() / SECOND) as u32)
    }

    /// Overwrites a key's entry regardless of version, and reports any resulting DNS change.
    fn set_entry(&mut self, key: u32, entry: Entry) {
        let store = &mut self.app.store;
        if store.len() <= key as usize {
            store.resize(key as usize + 1, Entry::default());
        }
        let before = std::mem::replace(&mut store[key as usize], entry);
        let in_dns = is_serving(&entry);
        let about = shared(&mut self.env.world.delegates).keys[key as usize];
        let is_hidden = |location: Location| {
            self.app.networkdb.failed.iter().any(|failed| failed.member == location.node)
        };
        if in_dns != is_serving(&before) && about.watched && !about.location.is_some_and(is_hidden)
        {
            self.env.out.emit_app(Event::DnsChanged { endpoint: key, in_dns });
        }
    }

    fn queue_endpoint(&mut self, network: u16, entry: Entry, queue: usize) {
        let id_reset = self.env.config.quirks.queue_id_reset;
        let (name, message_id) =
            (BroadcastName::Member(MemberId(entry.key)), self.add_message(smallvec![entry]));
        let queue = &mut self.app.networkdb.network(network).queues[queue];
        queue.push(name, Message::user(message_id), entry.len, Notify::None, id_reset);
    }

    /// Handles attachments, endpoints or a bulk sync received by gossip or over TCP.
    pub(super) fn handle_networkdb_message(&mut self, message_id: u32) {
        let entries: Entries =
            shared(&mut self.env.world.delegates).messages.entries(message_id).into();
        self.app.timers_dirty = true;
        if self.handle_sync(&entries) {
            return;
        }
        let by_sync = false;
        for &entry in &entries {
            if entry.key & ATTACHMENT == 0 {
                self.merge_endpoint(entry, by_sync);
            } else if self.merge_attachment(entry) {
                self.queue_attachment(message_id);
            }
        }
    }

    /// Merges the attachment of another node. Returns whether it was new.
    pub(super) fn merge_attachment(&mut self, entry: Entry) -> bool {
        let (member, left) = (MemberId(entry.key & !ATTACHMENT), entry.value & 1 == 1);
        let (network, version) = ((entry.value >> 1) as u16, entry.version as u32);
        let is_active = self.is_active(member);
        let attachments = &mut self.app.networkdb.network(network).attachments;
        let news = Attachment { member, version, left, failed: false };
        match attachments.binary_search_by_key(&member, |a| a.member) {
            _ if member == self.app.me => return false,
            Ok(i) if attachments[i].version >= version => return false,
            Ok(i) => attachments[i] = Attachment { failed: attachments[i].failed, ..news },
            Err(_) if left || !is_active => return false,
            Err(i) => attachments.insert(i, news),
        }
        if left {
            self.delete_endpoints(|location| {
                (location.network, location.node) == (network, member)
            });
        }
        true
    }

    /// Merges another node's endpoint, received by gossip or in a bulk sync (`by_sync`), and
    /// rebroadcasts it if it is new. Ignores it unless both nodes are in its network in this node's
    /// view.
    fn merge_endpoint(&mut self, entry: Entry, by_sync: bool) {
        let Location { network: number, node } = self.location(entry.key);
        let held = self.app.entry(entry.key);
        let held =
            held.filter(|held| held.value & TOMBSTONE == 0 || self.remaining_seconds(held) > 0);
        let is_dropped = self.has_dropped_endpoints(node);
        let network = self.app.networkdb.network(number);
        if node == self.app.me
            || network.join_state == JoinState::NotJoined
            || !network.has(node)
            || is_dropped
            || held.is_some_and(|held| held.version >= entry.version)
        {
            return;
        }
        // In Docker 28 and earlier, rebroadcasts share a queue with the node's own events.
        let queue = if self.config.before_29 { OWN_QUEUE } else { REBROADCAST_QUEUE };
        let is_backlogged = by_sync && network.queues[queue].len() > sync::MAX_QUEUE_LEN_ON_SYNC;
        // The deletion of an unknown endpoint is stored, but rebroadcast only if it arrived in a
        // bulk sync with more than 5 of its 30 minutes left. Docker 28 and earlier do not even
        // store one that arrived by gossip.
        let is_unknown_deletion = held.is_none() && entry.value & TOMBSTONE != 0;
        if is_unknown_deletion && !by_sync && self.config.before_29 {
            return;
        }
        let is_old = entry.value & !TOMBSTONE <= REAP_ENTRY_INTERVAL / 6;
        let is_passed_on = network.join_state == JoinState::Joined && !is_backlogged;
        self.set_entry(entry.key, self.to_stored(entry));
        if is_passed_on && !(is_unknown_deletion && (is_old || !by_sync)) {
            self.queue_endpoint(number, entry, queue);
        }
    }

    /// Picks up to `count` other members of a network at random. Docker 28 and earlier draw from
    /// all members, including the node itself and earlier picks, and give up after a limited number
    /// of draws.
    fn random_members(&mut self, network: u16, count: usize) -> SmallVec<[MemberId; 4]> {
        let me = self.app.me;
        let mut members: Vec<_> =
            self.app.networkdb.network(network).members().filter(|&m| m != me).collect();
        let wanted = count.min(members.len());
        let mut found = wanted;
        if self.config.before_29 && count < usize::MAX {
            let all = members.len() + 1;
            found = 0;
            // A draw is wasted if it hits the node itself or an earlier pick.
            for _ in 0..3 * all {
                if found < wanted && self.app.rng.below(all as u32) as usize > found {
                    found += 1;
                }
            }
        }
        for i in 0..found {
            let other = i + self.app.rng.below((members.len() - i) as u32) as usize;
            members.swap(i, other);
        }
        members[..found].into()
    }

    /// Runs one gossip round for each network, sending the same packet to a few of its members.
    fn gossip_endpoints(&mut self) {
        let config = self.env.config;
        for number in 0..self.app.networkdb.networks.len() as u16 {
            let network = &mut self.app.networkdb.networks[usize::from(number)];
            if network.queues.iter().all(BroadcastQueue::is_empty) {
                continue;
            }
            let transmit_limit =
                retransmit_limit(config.retransmit_mult, network.members().count() as u32);
            let (mut events, mut used) = (Entries::new(), 0);
            let messages = &shared(&mut self.env.world.delegates).messages;
            for queue in &mut network.queues {
                let limit = config.udp_buffer_size - PACKET_FRAMING - used;
                let budget = Budget { overhead: FRAMING, limit, transmit_limit };
                used += queue.fill(budget, config.quirks.queue_id_reset, |message| {
                    events.extend_from_slice(messages.entries(message.user_message_id()));
                });
            }
            if events.is_empty() {
                continue;
            }
            let message_id = self.add_message(events);
            for member in self.random_members(number, config.gossip_nodes as usize) {
                if let Some(to) = self.env.view.address(&self.env.world.interner, member) {
                    self.with_swim(|node, env| node.send_best_effort(env, to, message_id));
                }
            }
        }
    }

    /// Handles NetworkDB's expired deadlines.
    pub(super) fn handle_networkdb_deadlines(&mut self) {
        let now = self.env.now;
        let is_due = |db: &mut NetworkDb, task| db.ticks[task as usize].0.take_due(now);
        if self.app.networkdb.join_ingress_at <= now {
            self.app.networkdb.join_ingress_at = NEVER;
            self.join_network(INGRESS);
        }
        while let Some(&(at, endpoint)) = self.app.networkdb.stops.first().filter(|s| s.0 <= now) {
            self.app.networkdb.stops.remove(&(at, endpoint));
            self.stop_endpoint(endpoint);
        }
        if is_due(&mut self.app.networkdb, PeriodicTask::Gossip) {
            self.gossip_endpoints();
        }
        if is_due(&mut self.app.networkdb, PeriodicTask::Sync) {
            self.begin_periodic_sync();
        }
        self.expire_syncs();
        if is_due(&mut self.app.networkdb, PeriodicTask::Reconnect) {
            self.join_failed_node();
        }
        if is_due(&mut self.app.networkdb, PeriodicTask::Rejoin) {
            self.join_managers();
        }
    }

    /// Advances a container's shutdown. The endpoint is removed from DNS first, and the container
    /// stops `stop_delay` later.
    fn stop_endpoint(&mut self, endpoint: u32) {
        let Location { network, .. } = self.location(endpoint);
        let starting = &mut self.app.networkdb.network(network).starting;
        if let Some(i) = starting.iter().position(|&other| other == endpoint) {
            starting.remove(i);
            self.env.out.emit_app(Event::ContainerGone { endpoint });
        }
        match self.app.entry(endpoint).map(|held| held.value) {
            Some(SERVING) => {
                self.write_endpoint(endpoint, DISABLED);
                let gone_at = self.env.now + self.config.stop_delay;
                self.app.networkdb.stops.insert((gone_at, endpoint));
            }
            Some(DISABLED) => self.write_endpoint(endpoint, TOMBSTONE),
            _ => {}
        }
    }
}
