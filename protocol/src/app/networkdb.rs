//! Docker Swarm's NetworkDB (`libnetwork/networkdb`): which container is where, for each network
//! apart.
//!
//! ```text
//!   attachments: who is in which network  memberlist's gossip and push/pull
//!   endpoints: the containers in it       gossip among the network's members, bulk syncs by stream
//! ```
//!
//! A node keeps the endpoints of its own networks, and its DNS and load balancing follow them at
//! once. Only the node that runs an endpoint's container writes the endpoint. So versions are a
//! counter of that node here, where Docker has a Lamport clock.

mod nodes;
mod sync;

use std::collections::BTreeSet;

use smallvec::{SmallVec, smallvec};

use super::{
    AppNode, AppOutbox, Config, Entries, Entry, OWN_QUEUE, REBROADCAST_QUEUE, Shared, event::Event,
    shared,
};
use crate::{
    belief::MemberId,
    formulas::retransmit_limit,
    message::Message,
    queue::{BroadcastName, BroadcastQueue, Budget, Notify},
    rng::{CounterRng, Rng},
    time::{MINUTE, NEVER, Nanos, SECOND, Time},
    view::View,
};
use nodes::FailedNode;
use sync::BulkSyncs;

/// The network that every node is in.
pub const INGRESS: u16 = 0;

/// Where an endpoint is.
#[derive(Clone, Copy, Debug)]
pub struct Location {
    /// Its network, by number.
    pub network: u16,
    /// The node that its container runs on.
    pub node: MemberId,
}

/// This bit marks the key of an attachment; the other bits are the member. Its value is the number
/// of the network, shifted by one bit, and 1 if the member has left it.
const ATTACHMENT: u32 = 1 << 31;
/// Bytes of an attachment in a message.
const ATTACHMENT_LEN: u32 = 50;
/// Bytes of an attachment in a push/pull state.
pub const ATTACHMENT_STATE_LEN: u32 = 46;
/// Bytes of an endpoint's entry in each of the two tables: name, service and addresses in the
/// first, addresses alone in the second.
const TABLE_ENTRY_LENS: [u32; 2] = [268, 186];
/// Bytes around each of several events in a packet, and around all.
const FRAMING: u32 = 4;
const PACKET_FRAMING: u32 = 5;

/// This value marks an endpoint that DNS returns.
const SERVING: u32 = 0;
/// Its container is about to stop, so DNS no longer returns it.
const DISABLED: u32 = 1;
/// This bit marks the value of an endpoint that is gone. The other bits say for how many more
/// seconds the tombstone is kept; in a store, they are the second at which that ends.
const TOMBSTONE: u32 = 1 << 31;
/// How long a tombstone is kept, in seconds (`reapEntryInterval`).
const REAP_ENTRY_INTERVAL: u32 = 30 * 60;
/// How long after its start a node joins [`INGRESS`].
const INGRESS_DELAY: Nanos = SECOND;

/// The membership of a node in a network, or that it has left it.
#[derive(Clone, Copy, Debug)]
struct Attachment {
    member: MemberId,
    version: u32,
    left: bool,
    /// The node failed and is remembered (`keep_failed`).
    failed: bool,
}

/// Whether a node is in a network.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum JoinState {
    #[default]
    NotJoined,
    /// It stores the endpoints that it hears of, and asks all members for theirs.
    Joining,
    /// It also passes on what is new.
    Joined,
}

/// A network as a node knows it.
#[derive(Debug, Default)]
struct Network {
    /// By member, the node itself included.
    attachments: Vec<Attachment>,
    join_state: JoinState,
    /// Own events, and those passed on, which get the room that is left.
    queues: [BroadcastQueue; 2],
    /// Endpoints whose containers wait for the node to have joined.
    starting: Vec<u32>,
}

impl Network {
    fn members(&self) -> impl Iterator<Item = MemberId> + '_ {
        self.attachments.iter().filter(|a| !a.left && !a.failed).map(|a| a.member)
    }

    /// Whether a node is in the network. A failed node that is remembered still is.
    fn has(&self, member: MemberId) -> bool {
        let found = self.attachments.binary_search_by_key(&member, |a| a.member);
        found.is_ok_and(|i| !self.attachments[i].left)
    }
}

/// What a node does periodically.
#[derive(Clone, Copy, Debug)]
enum PeriodicTask {
    /// Gossip of endpoints.
    Gossip,
    /// Bulk syncs.
    Sync,
    /// Joining a failed node again.
    Reconnect,
    /// Joining the managers again.
    Rejoin,
}

/// The state of a node, beside its store.
#[derive(Debug, Default)]
pub struct NetworkDb {
    /// The version of the entry that the node wrote last.
    version: u32,
    /// By number.
    networks: Vec<Network>,
    /// Failed nodes, which this one tries to join again.
    failed: Vec<FailedNode>,
    /// Nodes that count as gone because a node of another name has their address now, even if
    /// memberlist still holds them alive.
    replaced_nodes: Vec<MemberId>,
    syncs: Vec<BulkSyncs>,
    /// When containers begin to stop or are gone.
    stops: BTreeSet<(Time, u32)>,
    /// For each [`PeriodicTask`], when it is due next, and its phase: less than a minute, counted
    /// modulo its period, and stretched to a longer one.
    ticks: [(Time, Nanos); 4],
    /// When the node joins [`INGRESS`]; never if it has.
    join_ingress_at: Time,
    /// Joins under way: of failed nodes, and of managers.
    joining: [bool; 2],
    /// The failed node that was joined last.
    reconnecting: Option<MemberId>,
}

impl NetworkDb {
    /// The state of a process that starts now. With `converged` it does not have to join
    /// [`INGRESS`] first.
    pub(super) fn new(now: Time, converged: bool, rng: &mut CounterRng) -> Self {
        Self {
            version: 1,
            ticks: [MINUTE; 4].map(|period| (NEVER, rng.below_u64(period))),
            join_ingress_at: if converged { NEVER } else { now + INGRESS_DELAY },
            ..Self::default()
        }
    }

    /// Number of queued events of endpoints.
    pub(super) fn queued(&self) -> u32 {
        self.networks.iter().flat_map(|n| &n.queues).map(BroadcastQueue::len).sum()
    }

    /// The messages in these queues.
    pub(super) fn messages(&self) -> impl Iterator<Item = u32> + '_ {
        let queues = self.networks.iter().flat_map(|network| &network.queues);
        queues.flat_map(BroadcastQueue::items).map(|(_, item)| item.message.user_message_id())
    }

    /// The node's state for a push/pull: all attachments that it knows.
    pub(super) fn attachments(&self) -> impl Iterator<Item = Entry> + '_ {
        (0..).zip(&self.networks).flat_map(|(number, network)| {
            network.attachments.iter().map(move |a| attachment(number, *a, ATTACHMENT_STATE_LEN))
        })
    }

    /// Schedules the periodic tasks that have something to do, and returns the earliest deadline.
    pub(super) fn schedule_tasks(&mut self, now: Time, config: &Config, gossip: Nanos) -> Time {
        let wanted = [
            (gossip, self.queued() > 0),
            (config.bulk_sync_interval, true),
            (SECOND, !self.failed.is_empty() && !self.joining[0]),
            (MINUTE, config.managers > 0),
        ];
        for ((at, phase), (period, is_wanted)) in self.ticks.iter_mut().zip(wanted) {
            let phase = *phase * period.div_ceil(MINUTE);
            let next =
                |period| now + period - (now + period - phase % period).since_start() % period;
            *at = if is_wanted && period > 0 { next(period) } else { NEVER };
        }
        let ticks = self.ticks.iter().map(|(at, _)| *at);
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
    /// The number of the network with this name, which is added if it is new.
    pub fn network(&mut self, name: &str) -> u16 {
        if name == "ingress" {
            return INGRESS;
        }
        let known = self.networks.iter().position(|other| other == name);
        let i = known.unwrap_or_else(|| {
            self.networks.push(name.to_owned());
            self.networks.len() - 1
        });
        i as u16 + 1
    }

    /// Adds an endpoint and returns the key of its entry in the first table, which is watched; the
    /// key after that is the one in the second, which is not.
    pub fn add_endpoint(&mut self, location: Location) -> u32 {
        let endpoint = self.add_key(0);
        self.watch(endpoint);
        self.add_key(0);
        self.keys[endpoint as usize..].iter_mut().for_each(|key| key.location = Some(location));
        endpoint
    }
}

/// Bytes of a message beside its entries: endpoints travel several in one.
pub(super) fn framing(entries: &[Entry]) -> u32 {
    let endpoints = entries.iter().filter(|entry| entry.key & ATTACHMENT == 0).count() as u32;
    if endpoints > 0 { PACKET_FRAMING + FRAMING * endpoints } else { 0 }
}

/// An attachment to this network as an [`Entry`] of `len` bytes.
fn attachment(network: u16, of: Attachment, len: u32) -> Entry {
    let (key, value) = (ATTACHMENT | of.member.0, u32::from(network) << 1 | u32::from(of.left));
    Entry { key, version: of.version.into(), value, len }
}

/// Whether a node with this entry in its store has the endpoint in its DNS.
fn is_serving(entry: &Entry) -> bool {
    entry.version > 0 && entry.value == SERVING
}

impl<V: View, O: AppOutbox> AppNode<'_, V, O> {
    /// Makes the node and all these members part of [`INGRESS`], as if they had long been there.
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

    /// A container starts on the node, and stops after a time unless that is 0. If need be the node
    /// joins its network first.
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

    /// Stops the node's oldest container in a network. If that is `planned` its endpoint is taken
    /// out of DNS first; else the container dies without warning. One that waits for the node to
    /// join the network does not start any more.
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

    /// The node joins a network, if it is not in it.
    pub fn join_network(&mut self, network: u16) {
        if self.app.networkdb.network(network).join_state == JoinState::NotJoined {
            self.app.networkdb.network(network).join_state = JoinState::Joining;
            self.announce_attachment(network);
            self.sync_with_all(network);
            self.end_networkdb_call();
        }
    }

    /// The node leaves a network, and its containers there stop.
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

    /// The process leaves all networks, then memberlist.
    pub fn leave_swarm(&mut self, timeout: Nanos) {
        for network in 0..self.app.networkdb.networks.len() as u16 {
            self.leave_network(network);
        }
        self.call(|node, env| node.leave(env, timeout));
    }

    /// Ends a call of the application.
    fn end_networkdb_call(&mut self) {
        self.app.timers_dirty = true;
        self.end_application_call();
    }

    /// Tells all nodes whether this one is in a network.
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

    /// Queues a message with an attachment for memberlist's gossip. It replaces an older one about
    /// the same node and network.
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

    /// The network and the node of an endpoint.
    fn location(&mut self, endpoint: u32) -> Location {
        let location = shared(&mut self.env.world.delegates).keys[endpoint as usize].location;
        location.unwrap_or(Location { network: INGRESS, node: self.app.me })
    }

    /// The keys in the store whose endpoints are at the locations that `filter` accepts.
    fn endpoints(&mut self, filter: impl Fn(Location) -> bool) -> Vec<u32> {
        let keys = &shared(&mut self.env.world.delegates).keys;
        let held = self.app.store.iter().filter(|entry| entry.version > 0);
        held.map(|entry| entry.key)
            .filter(|&key| keys[key as usize].location.is_some_and(&filter))
            .collect()
    }

    /// The node's own endpoints in a network whose containers still run.
    fn own_containers(&mut self, network: u16) -> Vec<u32> {
        let me = self.app.me;
        let mut own = self.endpoints(|location| (location.network, location.node) == (network, me));
        let keys = &shared(&mut self.env.world.delegates).keys;
        // Of the two keys of an endpoint only the first is watched.
        let is_there = |key: usize| keys[key].watched && self.app.store[key].value & TOMBSTONE == 0;
        own.retain(|&endpoint| is_there(endpoint as usize));
        own
    }

    fn forget_endpoints(&mut self, filter: impl Fn(Location) -> bool) {
        for key in self.endpoints(filter) {
            self.set_entry(key, Entry::default());
        }
    }

    /// Deletes endpoints whose node has left the network. Up to Docker 28 each becomes a tombstone
    /// of its present version, which then hides it even if the node is in the network again.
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

    /// Sets an endpoint of the node's own to [`SERVING`], [`DISABLED`] or [`TOMBSTONE`], and
    /// gossips that.
    fn write_endpoint(&mut self, endpoint: u32, value: u32) {
        let tables = if value == DISABLED { 1 } else { 2 };
        let Location { network, .. } = self.location(endpoint);
        for (key, len) in (endpoint..).zip(TABLE_ENTRY_LENS).take(tables) {
            self.app.networkdb.version += 1;
            let version = self.app.networkdb.version.into();
            let lifetime = if value == TOMBSTONE { REAP_ENTRY_INTERVAL } else { 0 };
            let entry = Entry { key, version, value: value | lifetime, len };
            self.set_entry(key, self.to_stored(entry));
            // Once the node has left a network, others delete its endpoints there by themselves.
            if self.app.networkdb.network(network).join_state != JoinState::NotJoined {
                self.queue_endpoint(network, entry, OWN_QUEUE);
            }
        }
        if value == TOMBSTONE {
            self.env.out.emit_app(Event::ContainerGone { endpoint });
        }
    }

    /// The entry of a message as the store keeps it: a tombstone has the second at which it ends
    /// instead of the seconds that are left.
    fn to_stored(&self, mut entry: Entry) -> Entry {
        if entry.value & TOMBSTONE != 0 {
            entry.value += (self.env.now.since_start() / SECOND) as u32;
        }
        entry
    }

    /// For how many more seconds a tombstone of the store is kept.
    fn remaining_seconds(&self, entry: &Entry) -> u32 {
        (entry.value & !TOMBSTONE).saturating_sub((self.env.now.since_start() / SECOND) as u32)
    }

    /// Replaces the entry of a key in the store, whatever its version, and reports if the node's
    /// DNS changes by that.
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

    /// Handles a message, which came by gossip or by stream: attachments, endpoints, or a bulk
    /// sync.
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

    /// Merges the endpoint of another node, which came by gossip or `by_sync`, and passes it on if
    /// it was new. It is ignored unless both nodes are in its network as far as this one knows.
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
        // Up to Docker 28 events that are passed on wait in the same queue as the node's own.
        let queue = if self.config.before_29 { OWN_QUEUE } else { REBROADCAST_QUEUE };
        let is_backlogged = by_sync && network.queues[queue].len() > sync::MAX_QUEUE_LEN_ON_SYNC;
        // The deletion of an endpoint that the node does not know is kept but not passed on, unless
        // it came by bulk sync and has more than 5 of its 30 minutes left. Up to Docker 28 one that
        // came by gossip is not kept either.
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

    /// Some other members of a network, at random. Docker up to 28 draws each among all members,
    /// the node itself and those found before too, and gives up after some draws.
    fn random_members(&mut self, network: u16, count: usize) -> SmallVec<[MemberId; 4]> {
        let me = self.app.me;
        let mut members: Vec<_> =
            self.app.networkdb.network(network).members().filter(|&m| m != me).collect();
        let mut rng = self.app.rng(self.env.world.rng_keys);
        let wanted = count.min(members.len());
        let mut found = wanted;
        if self.config.before_29 && count < usize::MAX {
            let all = members.len() + 1;
            found = 0;
            // Of `all` members, the node itself and those found before are drawn in vain.
            for _ in 0..3 * all {
                if found < wanted && rng.below(all as u32) as usize > found {
                    found += 1;
                }
            }
        }
        for i in 0..found {
            let other = i + rng.below((members.len() - i) as u32) as usize;
            members.swap(i, other);
        }
        self.app.store_rng(&rng);
        members[..found].into()
    }

    /// A round of gossip among the members of each network: the same packet to some of them.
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

    /// Does what is due for NetworkDB.
    pub(super) fn handle_networkdb_deadlines(&mut self) {
        let now = self.env.now;
        let is_due = |db: &NetworkDb, task| db.ticks[task as usize].0 <= now;
        if self.app.networkdb.join_ingress_at <= now {
            self.app.networkdb.join_ingress_at = NEVER;
            self.join_network(INGRESS);
        }
        while let Some(&(at, endpoint)) = self.app.networkdb.stops.first().filter(|s| s.0 <= now) {
            self.app.networkdb.stops.remove(&(at, endpoint));
            self.stop_endpoint(endpoint);
        }
        if is_due(&self.app.networkdb, PeriodicTask::Gossip) {
            self.gossip_endpoints();
        }
        if is_due(&self.app.networkdb, PeriodicTask::Sync) {
            self.begin_periodic_sync();
        }
        self.expire_syncs();
        if is_due(&self.app.networkdb, PeriodicTask::Reconnect) {
            self.join_failed_node();
        }
        if is_due(&self.app.networkdb, PeriodicTask::Rejoin) {
            self.join_managers();
        }
    }

    /// Takes the next step in stopping a container: first its endpoint is taken out of DNS, and
    /// after `stop_delay` the container is gone.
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
