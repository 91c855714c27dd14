//! dskit's ring in memberlist (Mimir, Loki, Tempo, Cortex): each instance writes itself at every
//! heartbeat, with all its tokens, and everybody passes on what was new
//! (`kv/memberlist/memberlist_client.go`, `ring/model.go`).
//!
//! Membership has no say in the ring: an instance is healthy as long as its heartbeat is recent,
//! and stays there until it unregisters or is forgotten. Heartbeats carry the wall time of their
//! writer, and who reads them compares it with his own.
//!
//! The store has other keys too: the HA tracker writes one for each pair of Prometheus servers, at
//! a rate of its own.

use smallvec::SmallVec;

use super::{
    App, AppNode, AppOutbox, Config, Entries, Entry, OWN_QUEUE, REBROADCAST_QUEUE, event::Event,
    shared, tick_after, transport::Writers,
};
use crate::{
    belief::{AddressId, MemberId},
    formulas,
    message::Message,
    queue::{BroadcastName, Notify},
    rng::{CounterRng, Rng},
    swim::{self, JoinInitiator},
    time::{MILLISECOND, NEVER, Nanos, SECOND, Time},
    view::View,
};

/// Bytes of an instance beside its tokens: name, address, zone, times, and the key of the ring.
const INSTANCE_LEN: u32 = 75;
/// After how long a write that changed nothing is tried again. Versions are whole seconds, so
/// another write within one is not newer.
const RETRY_DELAY: Nanos = SECOND;
/// This bit marks the names of queued messages with several instances; the others are named after
/// their instance's key.
const MULTI_INSTANCE: u32 = 1 << 30;
/// When [`Ring::multi_instance`] is longer than this, messages that are no longer queued are
/// removed.
const MAX_MULTI_INSTANCE: usize = 32;
/// How long a process that leaves waits until its own messages are out, and how often it polls.
const LEAVE_FLUSH_TIMEOUT: Nanos = 10 * SECOND;
const LEAVE_POLL_INTERVAL: Nanos = 250 * MILLISECOND;

/// Bytes of an entry of the HA tracker: its key, the elected replica, times.
const HA_ENTRY_LEN: u32 = 100;
/// The value of an entry of the HA tracker; those of instances are an [`InstanceState`].
const HA_ENTRY: u32 = 3;

/// The state of an instance, as it writes it to the ring.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(u8)]
pub enum InstanceState {
    /// It serves.
    #[default]
    Active = 0,
    /// It is about to go.
    Leaving = 1,
    /// It is gone: a tombstone.
    Left = 2,
}

/// The entry that an instance in this state writes at a wall time. Its version is the second, and
/// that of a tombstone is greater than others of the same second.
pub fn instance(key: u32, tokens: u32, state: InstanceState, wall_time: Time) -> Entry {
    let left = state == InstanceState::Left;
    let version = (wall_time.since_start() / SECOND + 1) << 1 | u64::from(left);
    // A random token takes 4.94 bytes on average.
    let tokens = if left { 0 } else { tokens * 494 / 100 };
    Entry { key, version, value: state as u32, len: INSTANCE_LEN + tokens }
}

/// In an idle cluster of `n` instances: the bytes of the ring, and how many of them are written
/// anew each second.
pub fn idle_load(config: &Config, n: u32) -> (u64, f64) {
    let instance = instance(0, config.tokens, InstanceState::Active, Time::ZERO);
    let instances = u64::from(n) * u64::from(instance.len);
    let pairs = u64::from(config.ha_pairs) * u64::from(HA_ENTRY_LEN);
    let rate = |bytes: u64, every: Nanos| bytes as f64 * SECOND as f64 / every.max(1) as f64;
    let written = rate(instances, config.heartbeat_period) + rate(pairs, config.ha_update_timeout);
    (instances + pairs, written)
}

/// The least and the longest wait after so many joins in a row that have reached nobody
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

/// When an instance wrote an entry, in wall time.
const fn write_time(version: u64) -> Time {
    Time(((version >> 1) - 1) * SECOND)
}

/// What an instance keeps beside its store.
#[derive(Debug, Default)]
pub struct Ring {
    /// The key of the node's own instance.
    key: u32,
    state: InstanceState,
    /// The next heartbeat; never while a process that has just started waits for the ring.
    heartbeat_at: Time,
    /// The addresses of a join that may be tried again; none if DNS gives them.
    retry_addresses: Vec<AddressId>,
    /// The next join goes to addresses that DNS gave.
    uses_dns: bool,
    /// How many joins in a row have reached nobody, and when the next one follows.
    failed_joins: u32,
    join_at: Time,
    /// When all that DNS gives are joined again.
    rejoin_at: Time,
    /// When the node updates an entry of the HA tracker.
    ha_update_at: Time,
    pub(super) writers: Writers,
    /// When a write is tried again that changed nothing ([`RETRY_DELAY`]).
    retry_at: Time,
    /// Numbers of the queued messages that contain several instances.
    multi_instance: Vec<u32>,
    /// While the process leaves: the latest time at which it leaves memberlist. It does so earlier
    /// if all of its own messages are sent out.
    leave_at: Option<Time>,
    /// How long it then waits for its leave to be sent.
    leave_timeout: Nanos,
}

impl Ring {
    pub(super) fn new(
        key: u32,
        config: &Config,
        now: Time,
        converged: bool,
        rng: &mut CounterRng,
    ) -> Self {
        let phase = if converged { rng.below_u64(config.heartbeat_period.max(1)) } else { 0 };
        Self {
            key,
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

    /// The earliest deadline from `now` on. A process leaves when it finds its own messages
    /// sent out (`is_flushed`).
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
    /// Keys of the instances that the node's ring has and that are not known to be gone.
    pub fn instances(&self) -> impl Iterator<Item = u32> + '_ {
        let is_there =
            |entry: &&Entry| entry.version > 0 && entry.value < InstanceState::Left as u32;
        self.store.iter().filter(is_there).map(|entry| entry.key)
    }
}

impl super::Shared {
    /// The process of an instance starts, or begins to leave or stops: then it runs [`NEVER`].
    pub fn set_running_since(&mut self, instance: u32, since: Time) {
        self.running_since.insert(instance, since);
    }

    /// For how long the last heartbeat that a node has of a running instance has been too old, at
    /// the time `now` of its process and the `wall_time` of its host; absent if the node holds the
    /// instance healthy. The time before its start does not count: then it was rightly held
    /// unhealthy.
    pub fn unhealthy_for(
        &self,
        held: Entry,
        heartbeat_timeout: Nanos,
        now: Time,
        wall_time: Time,
    ) -> Option<Nanos> {
        let overdue = wall_time.checked_since(write_time(held.version) + heartbeat_timeout)?;
        let since = self.running_since.get(&held.key).copied().unwrap_or(Time::ZERO);
        let running = now.checked_since(since)?.checked_sub(heartbeat_timeout)?;
        let is_there = held.value < InstanceState::Left as u32;
        Some(overdue.min(running)).filter(|&span| is_there && span > 0)
    }
}

impl<V: View, O: AppOutbox> AppNode<'_, V, O> {
    /// The present time on the wall clock of the node's host.
    fn wall_time(&self) -> Time {
        self.env.out.wall_time(self.env.now)
    }

    /// Sets the state of the node's instance and writes it to the ring.
    pub fn change_instance(&mut self, state: InstanceState) {
        self.app.ring.state = state;
        self.write_instance();
        self.end_application_call();
    }

    /// Writes the node's instance to the ring. If it was written in the same second already this
    /// changes nothing, and is tried again a second later.
    fn write_instance(&mut self) {
        let Ring { key, state, .. } = self.app.ring;
        let entry = instance(key, self.config.tokens, state, self.wall_time());
        let is_new = self.app.store_if_newer(entry);
        self.app.ring.retry_at = if is_new { NEVER } else { self.env.now + RETRY_DELAY };
        self.app.timers_dirty = true;
        if !is_new {
            return;
        }
        self.queue_own(entry);
    }

    /// Queues an entry that the node has written.
    fn queue_own(&mut self, entry: Entry) {
        let message_id = self.add_message(SmallVec::from_elem(entry, 1));
        self.queue_instances(message_id, OWN_QUEUE);
    }

    /// Removes an instance from the ring by writing its tombstone, as an operator does.
    pub fn forget_instance(&mut self, key: u32) {
        self.write_tombstone(key);
        self.end_application_call();
    }

    fn write_tombstone(&mut self, key: u32) {
        let (held, wall_time) = (self.app.entry(key), self.wall_time());
        let gone = instance(key, 0, InstanceState::Left, wall_time);
        if self.app.store_if_newer(gone) {
            self.end_unhealthy(held, wall_time);
            self.queue_own(gone);
        }
    }

    /// Tells observers that the node held an instance unhealthy until now, if it did so by the
    /// entry `held`.
    fn end_unhealthy(&mut self, held: Option<Entry>, wall_time: Time) {
        let leaves = self.app.ring.is_leaving() || self.swim.has_left();
        let Some(held) = held.filter(|_| !leaves) else { return };
        let timeout = self.config.heartbeat_timeout;
        let shared = shared(&mut self.env.world.delegates);
        if let Some(duration) = shared.unhealthy_for(held, timeout, self.env.now, wall_time) {
            self.env.out.emit_app(Event::Unhealthy { instance: held.key, duration });
        }
    }

    /// Removes all instances from the ring whose last heartbeat is older than `auto_forget`.
    fn auto_forget(&mut self) {
        let (now, most) = (self.wall_time(), self.config.auto_forget);
        if most == 0 {
            return;
        }
        let is_old = |key: &u32| {
            self.app.entry(*key).is_some_and(|entry| write_time(entry.version) + most < now)
        };
        let old: Vec<u32> = self.app.instances().filter(is_old).collect();
        for key in old {
            self.write_tombstone(key);
        }
    }

    /// Removes tombstones older than `left_ingesters_timeout` from the store. If another node still
    /// has an entry of such an instance, that counts as new again and the instance is back.
    fn drop_tombstones(&mut self) {
        let is_expired = |entry: &&Entry| self.is_tombstone_expired(**entry);
        let expired: Vec<u32> =
            self.app.store.iter().filter(is_expired).map(|entry| entry.key).collect();
        for key in expired {
            self.app.store[key as usize] = Entry::default();
        }
    }

    /// Updates the HA tracker's entry of a random pair of Prometheus servers, as a node does that
    /// gets samples of the pair. All nodes together update each entry about once in
    /// `ha_update_timeout`.
    fn update_ha_entry(&mut self) {
        let (now, config) = (self.env.now, self.config);
        let mut rng = self.app.rng(self.env.world.rng_keys);
        let pair = rng.below(config.ha_pairs) as usize;
        let mean =
            config.ha_update_timeout * u64::from(self.app.members) / u64::from(config.ha_pairs);
        let mut wait = rng.below_u64(2 * mean.max(1));
        // Only now the number of members is known. The process starts in the midst of such a wait:
        // what is left of it is distributed as the lesser of two.
        let begins = self.app.ring.ha_update_at == self.app.started;
        if begins {
            wait = wait.min(rng.below_u64(2 * mean.max(1)));
        }
        self.app.ring.ha_update_at = now + 1 + wait;
        self.app.store_rng(&rng);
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

    /// Adapts to settings that changed while the process runs: what was off begins at a random time
    /// within its interval.
    pub fn ring_reconfigured(&mut self) {
        if self.app.is_leaving() || self.swim.has_left() {
            return;
        }
        let (now, config) = (self.env.now, self.config);
        let ha_update_interval =
            if config.ha_pairs == 0 { 0 } else { config.ha_update_timeout.max(1) };
        let mut rng = self.app.rng(self.env.world.rng_keys);
        let App { ring, timers_dirty, .. } = &mut *self.app;
        for (at, interval) in [
            (&mut ring.rejoin_at, config.rejoin_all_interval),
            (&mut ring.ha_update_at, ha_update_interval),
        ] {
            if (*at == NEVER) != (interval == 0) {
                *at = if interval == 0 { NEVER } else { now + 1 + rng.below_u64(interval) };
                *timers_dirty = true;
            }
        }
        self.app.store_rng(&rng);
        self.end_application_call();
    }

    /// The addresses that a starting process joins: some of those that DNS gives, then all of them
    /// (`fastJoinMembersOnStartup`, `joinMembersOnStartup`).
    pub fn join_addresses(&mut self) -> Vec<AddressId> {
        let mut found = Vec::new();
        self.env.out.resolve_running(&mut found);
        self.app.ring.uses_dns = true;
        let mut rng = self.app.rng(self.env.world.rng_keys);
        rng.shuffle(&mut found);
        self.app.store_rng(&rng);
        let mult = self.env.config.retransmit_mult;
        let some = formulas::retransmit_limit(mult, found.len() as u32);
        let fast = found.iter().take(some as usize);
        fast.chain(&found).copied().collect()
    }

    /// Joins through these addresses. A process that has just started writes its instance when it
    /// has got the ring, or nobody has answered (`Lifecycler.initRing`).
    pub fn join_ring(&mut self, addresses: &[AddressId]) {
        let ring = &mut self.app.ring;
        if ring.heartbeat_at == self.env.now {
            ring.heartbeat_at = NEVER;
        }
        let uses_dns = std::mem::take(&mut ring.uses_dns);
        ring.retry_addresses = if uses_dns { Vec::new() } else { addresses.to_vec() };
        (ring.failed_joins, ring.join_at) = (0, NEVER);
        self.call(|node, env| node.join(env, addresses, JoinInitiator::Application));
    }

    /// The process has got the ring from another one, or has tried to. If it has waited for that,
    /// it writes its instance now.
    pub(super) fn enter_ring(&mut self) {
        let leaves = self.app.ring.is_leaving() || self.swim.has_left();
        if self.app.ring.heartbeat_at == NEVER && !leaves {
            self.app.ring.heartbeat_at = self.env.now;
        }
    }

    /// A join has ended. If it has reached nobody it is tried again, after a time that doubles with
    /// each attempt (`joinMembersWithRetries`).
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
        let mut rng = self.app.rng(self.env.world.rng_keys);
        self.app.ring.join_at = self.env.now + least + rng.below_u64((most - least).max(1));
        self.app.store_rng(&rng);
    }

    /// Merges the entries of a message or, without `message_id`, of a push/pull state, and passes
    /// on those that were new in one message.
    pub(super) fn merge_instances(&mut self, entries: &[Entry], message_id: Option<u32>) {
        let wall_time = self.wall_time();
        let mut changed = Entries::new();
        for &entry in entries {
            let held = self.app.entry(entry.key);
            if !self.app.store_if_newer(entry) {
                continue;
            }
            // A heartbeat that comes too late itself does not make the instance healthy.
            let is_late = write_time(entry.version) + self.config.heartbeat_timeout < wall_time;
            if !is_late || entry.value == InstanceState::Left as u32 {
                self.end_unhealthy(held, wall_time);
            }
            // An old tombstone still removes the instance here, but is not passed on.
            if self.is_tombstone_expired(entry) {
                self.app.store[entry.key as usize] = Entry::default();
                continue;
            }
            // Entries of push/pulls are reported like those of messages: no metric of rings tells
            // them apart.
            self.emit_learned(entry, super::ReceivedVia::Message);
            changed.push(entry);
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

    /// Whether an entry is a tombstone older than `left_ingesters_timeout`, which nodes drop.
    fn is_tombstone_expired(&self, entry: Entry) -> bool {
        let timeout = self.config.left_ingesters_timeout;
        entry.value == InstanceState::Left as u32
            && timeout > 0
            && write_time(entry.version) + timeout < self.wall_time()
    }

    /// Queues a message with instances in one of the two queues. It replaces queued messages all of
    /// whose instances it contains.
    fn queue_instances(&mut self, message_id: u32, queue: usize) {
        let id_reset = self.env.config.quirks.queue_id_reset;
        let len = self.env.world.interner.user_message_len(message_id);
        let messages = &shared(&mut self.env.world.delegates).messages;
        let entries = messages.entries(message_id);
        // Broadcasts are named by keys here, not by members.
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

    /// Begins to leave: the instance unregisters if `unregister` is set, and else stays in the ring
    /// as one that leaves. The process leaves memberlist when its own messages are sent out. For at
    /// most `timeout` it then waits until its leave is sent.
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

    /// Whether the node has written and sent out its own messages, or has nobody to send them to.
    pub(super) fn is_flushed(&self) -> bool {
        let is_written = self.app.ring.retry_at == NEVER;
        is_written && self.app.queues[OWN_QUEUE].is_empty() || self.swim.alive_or_suspect() <= 1
    }

    /// Does what is due for dskit's ring.
    pub(super) fn handle_ring_deadlines(&mut self) {
        let now = self.env.now;
        let ring = &mut self.app.ring;
        if ring.heartbeat_at <= now {
            ring.heartbeat_at = tick_after(now, ring.heartbeat_at, self.config.heartbeat_period);
            self.write_instance();
            self.auto_forget();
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
