//! dskit's hash ring over memberlist, as used by Mimir, Loki, Tempo and Cortex
//! (`kv/memberlist/memberlist_client.go`, `ring/model.go`).
//!
//! On every heartbeat, an instance rewrites its entry, including all its tokens. Every node
//! rebroadcasts the entries that are new to it.
//!
//! The ring ignores memberlist's membership. An instance is healthy as long as its heartbeat is
//! recent, and stays in the ring until it unregisters or is forgotten. A heartbeat carries the
//! writer's wall-clock time, which each reader compares with its own clock.
//!
//! The store also contains the HA tracker's keys, one per Prometheus HA pair, which are updated at
//! their own rate.

use std::ops::Range;

use smallvec::SmallVec;
use wavetank_protocol::{
    formulas,
    member::{AddressId, MemberId},
    message::Message,
    queue::{BroadcastName, Notify},
    rng::{CounterRng, Rng},
    swim::{self, JoinInitiator},
    time::{HOUR, MILLISECOND, NEVER, Nanos, SECOND, Time},
    view::View,
};

use super::{
    App, AppNode, AppOutbox, Config, Entries, Entry, OWN_QUEUE, REBROADCAST_QUEUE,
    event::Event,
    quorum::{Check, Quorum},
    shared, tick_after,
    transport::Writers,
};

/// What a correct wall clock reads when a run starts. Wall clocks count from 1800 and runs start in
/// 2000, so that a clock can be behind.
pub const WALL_START: Time = Time(73_048 * 24 * HOUR);

/// Size of an instance without its tokens, in bytes: name, address, zone, timestamps and ring key.
const INSTANCE_LEN: u32 = 75;
/// Delay before retrying a write that changed nothing. Versions are whole seconds, so a second
/// write within the same second is not newer.
const RETRY_DELAY: Nanos = SECOND;
/// Broadcast name bit that marks a message with several instances. Other messages are named after
/// their instance's key.
const MULTI_INSTANCE: u32 = 1 << 30;
/// Length of [`Ring::multi_instance`] above which messages that are no longer queued are removed
/// from it.
const MAX_MULTI_INSTANCE: usize = 32;
/// How long a leaving process waits for its own messages to be sent, and how often it polls.
const LEAVE_FLUSH_TIMEOUT: Nanos = 10 * SECOND;
const LEAVE_POLL_INTERVAL: Nanos = 250 * MILLISECOND;

/// Size of an HA tracker entry in bytes: key, elected replica and timestamps.
const HA_ENTRY_LEN: u32 = 100;
/// The value of an HA tracker entry. An instance's value is an [`InstanceState`].
const HA_ENTRY: u32 = 3;

/// The state that an instance publishes in the ring.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(u8)]
pub enum InstanceState {
    /// The instance is serving.
    #[default]
    Active = 0,
    /// The instance is shutting down.
    Leaving = 1,
    /// The instance has been removed, and its entry is a tombstone.
    Left = 2,
}

/// Returns the entry that an instance in `state` writes at `wall_time`. The version has a
/// resolution of one second, and a tombstone wins over other entries from the same second.
pub fn instance(key: u32, tokens: u32, state: InstanceState, wall_time: Time) -> Entry {
    let left = state == InstanceState::Left;
    let version = (wall_time.since_start() / SECOND + 1) << 1 | u64::from(left);
    // A random token takes 4.94 bytes on average.
    let tokens = if left { 0 } else { tokens * 494 / 100 };
    Entry { key, version, value: state as u32, len: INSTANCE_LEN + tokens }
}

/// Returns the ring's size in bytes and the bytes rewritten per second, for an idle cluster of `n`
/// instances.
pub fn idle_load(config: &Config, n: u32) -> (u64, f64) {
    let instance = instance(0, config.tokens, InstanceState::Active, Time::ZERO);
    let instances = u64::from(n) * u64::from(instance.len);
    let pairs = u64::from(config.ha_pairs) * u64::from(HA_ENTRY_LEN);
    let rate = |bytes: u64, every: Nanos| bytes as f64 * SECOND as f64 / every.max(1) as f64;
    let written = rate(instances, config.heartbeat_period) + rate(pairs, config.ha_update_timeout);
    (instances + pairs, written)
}

/// Returns the minimum and maximum backoff after `failed` consecutive joins that reached no node
/// (`backoff/backoff.go: NextDelay`).
fn join_backoff(config: &Config, failed: u32) -> (Nanos, Nanos) {
    let double = |wait: Nanos| wait.saturating_mul(2).min(config.max_join_backoff);
    let mut least = config.min_join_backoff;
    let mut most = double(least);
    for _ in 1..failed {
        if most >= config.max_join_backoff {
            break;
        }
        (least, most) = (double(least), double(most));
    }
    (least, most.max(least))
}

/// Returns the wall-clock time at which an entry was written.
pub const fn write_time(version: u64) -> Time {
    Time(((version >> 1) - 1) * SECOND)
}

/// The parts of a ring instance that its entries do not carry.
#[derive(Debug)]
pub struct Instance {
    /// The member that first registered the instance. Its name is the instance ID.
    pub id: MemberId,
    /// A number for the instance's availability zone, if it has one.
    pub zone: Option<u32>,
    /// When the instance's process started, or [`NEVER`] if it is leaving or has stopped.
    running_since: Time,
    /// When its earlier processes ran.
    earlier_runs: Vec<Range<Time>>,
    /// Each address of the instance, after the first version that contains it.
    addresses: Vec<(u64, AddressId)>,
}

impl Instance {
    pub(super) const fn new(id: MemberId) -> Self {
        Self {
            id,
            zone: None,
            running_since: Time::ZERO,
            earlier_runs: Vec::new(),
            addresses: Vec::new(),
        }
    }

    /// Records that the instance's process is leaving or has stopped.
    pub fn stop(&mut self, now: Time) {
        let since = std::mem::replace(&mut self.running_since, NEVER);
        self.earlier_runs.push(since.min(now)..now);
    }

    /// Returns how long the instance's processes have run between two times.
    fn uptime(&self, from: Time, now: Time) -> Nanos {
        let earlier = self.earlier_runs.iter().rev().take_while(|run| run.end > from);
        let earlier: Nanos = earlier.map(|run| run.end - run.start.max(from)).sum();
        earlier + now.saturating_since(self.running_since.max(from))
    }

    /// Returns the address in one version of the instance's entry.
    pub fn address(&self, version: u64) -> Option<AddressId> {
        self.addresses.iter().rfind(|(first, _)| *first <= version).map(|(_, address)| *address)
    }
}

/// A node's ring state, excluding its store.
#[derive(Debug, Default)]
pub struct Ring {
    /// The key of the node's own instance, or `None` if the node only reads the ring.
    key: Option<u32>,
    pub(super) quorum: Quorum,
    state: InstanceState,
    /// Time of the next heartbeat, or `NEVER` while a new process waits to receive the ring.
    heartbeat_at: Time,
    /// The addresses to use when retrying a join. Empty if they come from DNS.
    retry_addresses: Vec<AddressId>,
    /// Whether the addresses for the next join came from DNS.
    uses_dns: bool,
    /// Number of consecutive joins that reached no node, and the time of the next attempt.
    failed_joins: u32,
    join_at: Time,
    /// When the node next rejoins all addresses in DNS.
    rejoin_at: Time,
    /// When the node next updates an HA tracker entry.
    ha_update_at: Time,
    pub(super) writers: Writers,
    /// When to retry a write that changed nothing ([`RETRY_DELAY`]).
    retry_at: Time,
    /// IDs of the queued messages that contain several instances.
    multi_instance: Vec<u32>,
    /// For a leaving process, the deadline for leaving memberlist. The process leaves earlier once
    /// all of its own messages have been sent.
    leave_at: Option<Time>,
    /// How long to wait for memberlist's leave message to be sent.
    leave_timeout: Nanos,
}

impl Ring {
    pub(super) fn new(
        key: Option<u32>,
        config: &Config,
        now: Time,
        converged: bool,
        rng: &mut CounterRng,
    ) -> Self {
        let phase = if converged { rng.below_u64(config.heartbeat_period.max(1)) } else { 0 };
        Self {
            key,
            quorum: Quorum::new(config, now, converged),
            state: InstanceState::Active,
            heartbeat_at: now + phase,
            rejoin_at: if config.rejoin_all_interval == 0 {
                NEVER
            } else {
                now + 1 + rng.below_u64(config.rejoin_all_interval)
            },
            ha_update_at: if config.ha_pairs == 0 { NEVER } else { now },
            join_at: NEVER,
            retry_at: NEVER,
            ..Self::default()
        }
    }

    pub(super) fn is_leaving(&self) -> bool {
        self.leave_at.is_some()
    }

    /// Returns the earliest deadline from `now` on. A leaving process leaves at its next poll once
    /// its own messages have been sent (`is_flushed`).
    pub(super) fn deadline(&self, now: Time, is_flushed: bool) -> Time {
        let next_poll =
            |at: Time| at - at.saturating_since(now) / LEAVE_POLL_INTERVAL * LEAVE_POLL_INTERVAL;
        let leave_at =
            self.leave_at.map_or(NEVER, |at| if is_flushed { next_poll(at) } else { at });
        let others = self.rejoin_at.min(self.join_at).min(self.ha_update_at);
        self.heartbeat_at.min(self.retry_at).min(others).min(leave_at)
    }
}

impl App {
    /// Returns the key of the node's own instance, if it has one.
    pub const fn own_instance(&self) -> Option<u32> {
        self.ring.key
    }

    /// Returns the keys of the instances in the node's ring, excluding tombstones.
    pub fn instances(&self) -> impl Iterator<Item = u32> + '_ {
        let is_there =
            |entry: &&Entry| entry.version > 0 && entry.value < InstanceState::Left as u32;
        self.store.iter().filter(is_there).map(|entry| entry.key)
    }

    /// Changes the timestamp of an active instance in the ring that a converged cluster starts with.
    pub fn restamp_instance(&mut self, key: u32, wall_time: Time) {
        if self.entry(key).is_some_and(|held| held.value == InstanceState::Active as u32) {
            self.store[key as usize].version =
                instance(key, 0, InstanceState::Active, wall_time).version;
        }
    }
}

impl super::Shared {
    /// Returns the instance with this key.
    ///
    /// # Panics
    ///
    /// Panics if the key does not come from [`Self::instance_key`].
    pub fn instance(&self, key: u32) -> &Instance {
        &self.registered[&key]
    }

    /// Like [`Self::instance`], but mutable.
    ///
    /// # Panics
    ///
    /// Panics if the key does not come from [`Self::instance_key`].
    pub fn instance_mut(&mut self, key: u32) -> &mut Instance {
        self.registered.get_mut(&key).expect("the key of an instance")
    }

    /// Records that a member's process starts now, and returns the key of its instance.
    pub(super) fn register(&mut self, member: MemberId, address: AddressId, now: Time) -> u32 {
        let key = self.instance_key(member);
        let instance = self.instance_mut(key);
        instance.running_since = now;
        if instance.addresses.is_empty() {
            instance.addresses.push((0, address));
        }
        key
    }

    /// Returns how long a running instance has been unhealthy according to the entry `held`, or
    /// `None` if it is healthy.
    ///
    /// `now` is the observing node's process time and `wall_time` is its host's clock. The heartbeat
    /// ages only while the instance runs, because the instance really was unhealthy otherwise.
    pub fn unhealthy_for(
        &self,
        held: Entry,
        heartbeat_timeout: Nanos,
        now: Time,
        wall_time: Time,
    ) -> Option<Nanos> {
        let overdue = wall_time.checked_since(write_time(held.version) + heartbeat_timeout)?;
        let instance = self.registered.get(&held.key)?;
        let running = now.checked_since(instance.running_since)?;
        let written = now.saturating_sub(overdue + heartbeat_timeout);
        let overdue = instance.uptime(written, now).checked_sub(heartbeat_timeout)?;
        let is_there = held.value < InstanceState::Left as u32;
        Some(overdue.min(running)).filter(|&span| is_there && span > 0)
    }
}

impl<V: View, O: AppOutbox> AppNode<'_, V, O> {
    /// Returns the current wall-clock time on the node's host.
    fn wall_time(&self) -> Time {
        self.env.out.wall_time(self.env.now)
    }

    /// Checks the write quorum, and reports a change to observers.
    #[inline]
    pub(super) fn check_quorum(&mut self, check: Check) {
        let times = (self.env.now, self.wall_time());
        let shared = shared(&mut self.env.world.delegates);
        if let Some(event) = self.app.check_quorum(check, shared, self.config, times) {
            self.env.out.emit_app(event);
        }
    }

    /// Stores an instance that this node writes, if it is newer. Returns whether it was stored.
    fn store_own(&mut self, entry: Entry) -> bool {
        self.check_quorum(Check::Elapsed);
        let (change, wall_time) = ((self.app.entry(entry.key), entry), self.wall_time());
        let is_new = self.app.store_if_newer(entry);
        if is_new && self.app.ring.quorum.note_change(change, self.config, wall_time) {
            self.check_quorum(Check::Changed);
        }
        if is_new && change.0.is_none_or(|held| held.value != entry.value) {
            self.env.out.instance_changed(entry.key);
        }
        is_new
    }

    /// Sets the state of the node's instance and writes it to the ring.
    pub fn change_instance(&mut self, state: InstanceState) {
        self.app.ring.state = state;
        self.write_instance();
        self.end_application_call();
    }

    /// Writes the node's instance to the ring. If it was already written in the same second, the
    /// write has no effect and is retried a second later.
    fn write_instance(&mut self) {
        let Ring { key: Some(key), state, .. } = self.app.ring else { return };
        let entry = instance(key, self.config.tokens, state, self.wall_time());
        let is_new = self.store_own(entry);
        self.app.ring.retry_at = if is_new { NEVER } else { self.env.now + RETRY_DELAY };
        self.app.timers_dirty = true;
        if !is_new {
            return;
        }
        let address = self.env.world.interner.attributes(self.swim.identity().attributes).address;
        let instance = shared(&mut self.env.world.delegates).instance_mut(key);
        if instance.address(entry.version) != Some(address) {
            instance.addresses.push((entry.version, address));
        }
        self.queue_own(entry);
    }

    /// Queues an entry that the node has written.
    fn queue_own(&mut self, entry: Entry) {
        let message_id = self.add_message(SmallVec::from_elem(entry, 1));
        self.queue_instances(message_id, OWN_QUEUE);
    }

    /// Removes an instance from the ring by writing its tombstone, as an operator would.
    pub fn forget_instance(&mut self, key: u32) {
        self.write_tombstone(key);
        self.end_application_call();
    }

    fn write_tombstone(&mut self, key: u32) {
        let (held, wall_time) = (self.app.entry(key), self.wall_time());
        let gone = instance(key, 0, InstanceState::Left, wall_time);
        if self.store_own(gone) {
            self.end_unhealthy(held, wall_time);
            self.queue_own(gone);
        }
    }

    /// Reports the end of an unhealthy period to observers, if the instance was unhealthy according
    /// to the entry `held`.
    fn end_unhealthy(&mut self, held: Option<Entry>, wall_time: Time) {
        let leaves = self.app.ring.is_leaving() || self.swim.has_left();
        let Some(held) = held.filter(|_| !leaves) else { return };
        let timeout = self.config.heartbeat_timeout;
        let shared = shared(&mut self.env.world.delegates);
        if let Some(duration) = shared.unhealthy_for(held, timeout, self.env.now, wall_time) {
            let Some(member) = shared.registered.get(&held.key).map(|one| one.id) else { return };
            self.env.out.emit_app(Event::Unhealthy { instance: held.key, member, duration });
        }
    }

    /// Writes a heartbeat, and removes the instances whose last heartbeat is older than
    /// `auto_forget`.
    ///
    /// With `cautious_forget`, a node removes nothing if its own instance or all other instances are
    /// that old (Loki's `pkg/ingester/ingester.go: setupAutoForget`).
    fn heartbeat(&mut self) {
        let Some(own) = self.app.ring.key else { return };
        let (now, most) = (self.wall_time(), self.config.auto_forget);
        if most == 0 {
            return self.write_instance();
        }
        let is_old = |key: &u32| {
            self.app.entry(*key).is_some_and(|entry| write_time(entry.version) + most < now)
        };
        let old: Vec<u32> = self.app.instances().filter(is_old).collect();
        self.write_instance();
        let may_be_isolated = old.contains(&own) || old.len() + 1 == self.app.instances().count();
        if self.config.cautious_forget && may_be_isolated {
            return;
        }
        for key in old.into_iter().filter(|&key| key != own) {
            self.write_tombstone(key);
        }
    }

    /// Removes tombstones older than `left_ingesters_timeout` from the store. If another node still
    /// has an entry for such an instance, that entry counts as new and the instance reappears.
    fn drop_tombstones(&mut self) {
        let is_expired = |entry: &&Entry| self.is_tombstone_expired(**entry);
        let expired: Vec<u32> =
            self.app.store.iter().filter(is_expired).map(|entry| entry.key).collect();
        for key in expired {
            self.app.store[key as usize] = Entry::default();
        }
    }

    /// Updates the HA tracker entry of a random Prometheus HA pair, as a node does when it receives
    /// samples from that pair. Across the cluster, each entry is updated about once per
    /// `ha_update_timeout`.
    fn update_ha_entry(&mut self) {
        let (now, config) = (self.env.now, self.config);
        let pair = self.app.rng.below(config.ha_pairs) as usize;
        let mean =
            config.ha_update_timeout * u64::from(self.app.members) / u64::from(config.ha_pairs);
        let mut wait = self.app.rng.below_u64(2 * mean.max(1));
        // The member count was not known before now. The process starts partway through a wait, and
        // the remainder is distributed like the minimum of two draws.
        let begins = self.app.ring.ha_update_at == self.app.started;
        if begins {
            wait = wait.min(self.app.rng.below_u64(2 * mean.max(1)));
        }
        self.app.ring.ha_update_at = now + 1 + wait;
        if begins {
            return;
        }
        let shared = shared(&mut self.env.world.delegates);
        while shared.ha_keys.len() <= pair {
            let key = shared.add_key(0);
            shared.ha_keys.push(key);
        }
        let key = shared.ha_keys[pair];
        let version = (self.wall_time().since_start() / SECOND + 1) << 1;
        let entry = Entry { key, version, value: HA_ENTRY, len: HA_ENTRY_LEN };
        if self.app.store_if_newer(entry) {
            self.queue_own(entry);
        }
    }

    /// Applies settings that changed at runtime. A newly enabled task first runs at a random time
    /// within its interval.
    pub fn ring_reconfigured(&mut self) {
        if self.app.is_leaving() || self.swim.has_left() {
            return;
        }
        let (now, config) = (self.env.now, self.config);
        let ha_update_interval =
            if config.ha_pairs == 0 { 0 } else { config.ha_update_timeout.max(1) };
        let App { ring, timers_dirty, rng, .. } = &mut *self.app;
        for (at, interval) in [
            (&mut ring.rejoin_at, config.rejoin_all_interval),
            (&mut ring.ha_update_at, ha_update_interval),
        ] {
            if (*at == NEVER) != (interval == 0) {
                *at = if interval == 0 { NEVER } else { now + 1 + rng.below_u64(interval) };
                *timers_dirty = true;
            }
        }
        self.end_application_call();
    }

    /// Returns the addresses that a starting process joins: a random subset of the addresses in
    /// DNS, followed by all of them (`fastJoinMembersOnStartup`, `joinMembersOnStartup`).
    pub fn join_addresses(&mut self) -> Vec<AddressId> {
        let mut found = Vec::new();
        self.env.out.resolve_running(&mut found);
        self.app.ring.uses_dns = true;
        self.app.rng.shuffle(&mut found);
        let mult = self.env.config.retransmit_mult;
        let some = formulas::retransmit_limit(mult, found.len() as u32);
        let fast = found.iter().take(some as usize);
        fast.chain(&found).copied().collect()
    }

    /// Joins the cluster through `addresses`. A newly started process writes its instance once it
    /// has received the ring or the join has failed (`Lifecycler.initRing`).
    pub fn join_ring(&mut self, addresses: &[AddressId]) {
        let ring = &mut self.app.ring;
        if self.app.started == self.env.now && ring.heartbeat_at == self.env.now {
            ring.heartbeat_at = NEVER;
        }
        let uses_dns = std::mem::take(&mut ring.uses_dns);
        ring.retry_addresses = if uses_dns { Vec::new() } else { addresses.to_vec() };
        (ring.failed_joins, ring.join_at) = (0, NEVER);
        self.call(|node, env| node.join(env, addresses, JoinInitiator::Application));
    }

    /// Schedules the first heartbeat if the process was waiting for the ring. Called when the ring
    /// arrives from another node or a join ends.
    pub(super) fn enter_ring(&mut self) {
        let leaves = self.app.ring.is_leaving() || self.swim.has_left();
        if self.app.ring.heartbeat_at == NEVER && !leaves {
            self.app.ring.heartbeat_at = self.env.now;
        }
    }

    /// Handles the end of a join. A join that reached no node is retried with exponential backoff
    /// (`joinMembersWithRetries`).
    pub(super) fn join_ended(&mut self, event: swim::Event) {
        let swim::Event::Joined { successes, by: JoinInitiator::Application } = event else {
            return;
        };
        self.enter_ring();
        let ring = &mut self.app.ring;
        ring.failed_joins += 1;
        let leaves = ring.is_leaving() || self.swim.has_left();
        let (failed, retries) = (ring.failed_joins, self.config.max_join_retries);
        if successes > 0 || leaves || failed == retries {
            return;
        }
        let (least, most) = join_backoff(self.config, failed);
        self.app.ring.join_at =
            self.env.now + least + self.app.rng.below_u64((most - least).max(1));
    }

    /// Merges the entries of a message, or of a push/pull state if `message_id` is `None`, and
    /// rebroadcasts the new entries in a single message.
    pub(super) fn merge_instances(&mut self, entries: &[Entry], message_id: Option<u32>) {
        let wall_time = self.wall_time();
        self.check_quorum(Check::Elapsed);
        let (mut changed, mut affects_quorum) = (Entries::new(), false);
        for &entry in entries {
            let held = self.app.entry(entry.key);
            if !self.app.store_if_newer(entry) {
                continue;
            }
            affects_quorum |=
                self.app.ring.quorum.note_change((held, entry), self.config, wall_time);
            let timeout = self.config.heartbeat_timeout;
            let has_expired = |entry: Entry| write_time(entry.version) + timeout < wall_time;
            if held.is_none_or(|held| held.value != entry.value || has_expired(held)) {
                // A heartbeat that has expired on arrival does not make the instance healthy.
                if !has_expired(entry) || entry.value == InstanceState::Left as u32 {
                    self.end_unhealthy(held, wall_time);
                }
                self.env.out.instance_changed(entry.key);
            }
            // An expired tombstone still removes the instance locally, but is not rebroadcast.
            if self.is_tombstone_expired(entry) {
                self.app.store[entry.key as usize] = Entry::default();
                continue;
            }
            // Ring metrics do not distinguish push/pull syncs from messages, so report both as
            // messages.
            self.emit_learned(entry, super::ReceivedVia::Message);
            changed.push(entry);
        }
        if affects_quorum {
            self.check_quorum(Check::Changed);
        }
        if changed.is_empty() {
            return;
        }
        let message_id = match message_id {
            Some(id) if changed.len() == entries.len() => id,
            _ => self.add_message(changed),
        };
        self.queue_instances(message_id, REBROADCAST_QUEUE);
    }

    /// Returns whether an entry is a tombstone older than `left_ingesters_timeout`, which nodes
    /// drop.
    fn is_tombstone_expired(&self, entry: Entry) -> bool {
        let timeout = self.config.left_ingesters_timeout;
        entry.value == InstanceState::Left as u32
            && timeout > 0
            && write_time(entry.version) + timeout < self.wall_time()
    }

    /// Adds an instance message to one of the two queues. It replaces any queued message whose
    /// instances are a subset of its own.
    fn queue_instances(&mut self, message_id: u32, queue: usize) {
        let id_reset = self.env.config.quirks.queue_id_reset;
        let len = self.env.world.interner.user_message_len(message_id);
        let messages = &shared(&mut self.env.world.delegates).messages;
        let entries = messages.entries(message_id);
        // These broadcasts are named by key, not by member.
        let name = |number| BroadcastName::Member(MemberId(number));
        let app = &mut *self.app;
        let ring = &mut app.ring;
        let mut own_name = name(entries[0].key);
        if entries.len() > 1 {
            for entry in entries {
                app.queues[queue].remove(name(entry.key), id_reset);
            }
            let covered = |entry: &Entry| entries.iter().any(|new| new.key == entry.key);
            ring.multi_instance.retain(|&other| {
                let stays = other != message_id && !messages.entries(other).iter().all(covered);
                if !stays {
                    app.queues[queue].remove(name(MULTI_INSTANCE | other), id_reset);
                }
                stays
            });
            ring.multi_instance.push(message_id);
            if ring.multi_instance.len() > MAX_MULTI_INSTANCE {
                let queued = |id: &u32| {
                    app.queues[queue].items().any(|(_, item)| item.message.user_message_id() == *id)
                };
                ring.multi_instance.retain(queued);
            }
            own_name = name(MULTI_INSTANCE | message_id);
        }
        let message = Message::user(message_id);
        app.queues[queue].push(own_name, message, len, Notify::None, id_reset);
        app.timers_dirty = true;
    }

    /// Starts a graceful leave.
    ///
    /// The instance unregisters if `unregister` is set, and otherwise stays in the ring in the
    /// leaving state. Once its own messages have been sent, the process leaves memberlist and waits
    /// up to `timeout` for the leave message to be sent.
    pub fn leave_ring(&mut self, timeout: Nanos) {
        let unregisters = self.config.unregister;
        let state = if unregisters { InstanceState::Left } else { InstanceState::Leaving };
        self.change_instance(state);
        let ring = &mut self.app.ring;
        (ring.heartbeat_at, ring.join_at) = (NEVER, NEVER);
        (ring.rejoin_at, ring.ha_update_at) = (NEVER, NEVER);
        ring.leave_at = Some(self.env.now + LEAVE_FLUSH_TIMEOUT);
        ring.leave_timeout = timeout;
        self.app.timers_dirty = true;
        self.end_application_call();
    }

    /// Returns whether the node has written and sent all of its own messages, or has no peers.
    pub(super) fn is_flushed(&self) -> bool {
        let is_written = self.app.ring.retry_at == NEVER;
        is_written && self.app.queues[OWN_QUEUE].is_empty() || self.swim.alive_or_suspect() <= 1
    }

    /// Handles the ring's expired deadlines.
    pub(super) fn handle_ring_deadlines(&mut self) {
        let now = self.env.now;
        let ring = &mut self.app.ring;
        if ring.heartbeat_at <= now {
            ring.heartbeat_at = tick_after(now, ring.heartbeat_at, self.config.heartbeat_period);
            self.heartbeat();
            self.drop_tombstones();
        } else if ring.retry_at <= now {
            self.write_instance();
        } else if ring.ha_update_at <= now {
            self.update_ha_entry();
        } else if ring.join_at <= now {
            ring.join_at = NEVER;
            let mut addresses = ring.retry_addresses.clone();
            if addresses.is_empty() {
                self.env.out.resolve_running(&mut addresses);
            }
            self.with_swim(|node, env| node.join(env, &addresses, JoinInitiator::Application));
        } else if ring.rejoin_at <= now {
            ring.rejoin_at = tick_after(now, ring.rejoin_at, self.config.rejoin_all_interval);
            let mut found = Vec::new();
            self.env.out.resolve_running(&mut found);
            self.with_swim(|node, env| node.join(env, &found, JoinInitiator::Rejoin));
        }
        let is_flushed = self.is_flushed();
        let is_poll_time = |at: Time| (at - now).is_multiple_of(LEAVE_POLL_INTERVAL);
        let leaves = |at: &mut Time| *at <= now || is_flushed && is_poll_time(*at);
        if self.app.ring.leave_at.take_if(leaves).is_some() {
            let timeout = self.app.ring.leave_timeout;
            self.with_swim(|node, env| node.leave(env, timeout));
        }
    }
}
