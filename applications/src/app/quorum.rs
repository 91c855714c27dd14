//! Whether a node's copy of dskit's ring has enough healthy instances to accept writes
//! (`ring/ring.go: findInstancesForKey`, `ring/replication_strategy.go: Filter`).
//!
//! A write goes to `replication_factor` instances, healthy or not, and needs a majority of that
//! number. Instances have many tokens, so every combination of them is assumed to own some keys.
//!
//! Heartbeats expire without an event, and a timer for each would be expensive. Instead, a node
//! remembers until when its quorum is certain, and looks back before its ring next changes.

use std::collections::BTreeMap;

use wavetank_protocol::{
    member::AddressId,
    time::{Nanos, Time},
};

use super::{
    App, Config, Entry, Event, Kind, Shared,
    ring::{InstanceState, write_time},
};

/// The reason for checking a node's write quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Check {
    /// Time has passed. This check must precede every change to the ring, the settings or the clock.
    Elapsed,
    /// The ring, the settings or the clock just changed, or the process was paused or resumed.
    Changed,
    /// The process stops serving writes for good.
    Stopping,
}

/// The state of a node's write quorum.
#[derive(Debug, Default)]
pub struct Quorum {
    is_lost: bool,
    has_stopped: bool,
    /// The wall-clock time up to which the quorum is certain, unless it is lost.
    holds_until: Time,
    /// For a new process whose ring has always been too small for a quorum, the process time from
    /// which that counts as a loss.
    starting_until: Option<Time>,
}

impl Quorum {
    /// Creates the state of a process that starts now, or that is part of a converged cluster.
    pub(super) fn new(config: &Config, now: Time, converged: bool) -> Self {
        let starting_until = (!converged).then(|| now + config.heartbeat_timeout);
        Self { starting_until, ..Self::default() }
    }

    /// Notes that `entry` replaced `held`. Returns whether this needs a [`Check::Changed`], which
    /// routine heartbeats do not.
    #[inline]
    pub(super) fn note_change(
        &mut self,
        (held, entry): (Option<Entry>, Entry),
        config: &Config,
        wall_time: Time,
    ) -> bool {
        if entry.value != InstanceState::Active as u32 {
            // Higher values belong to the HA tracker.
            return entry.value <= InstanceState::Left as u32;
        }
        if self.is_lost {
            return held.is_none_or(|held| writable_until(held, config) < wall_time);
        }
        self.holds_until = self.holds_until.min(writable_until(entry, config));
        self.holds_until < wall_time || self.starting_until.is_some()
    }
}

/// Returns the number of replicas that must accept a write.
pub const fn required_replicas(config: &Config) -> usize {
    config.replication_factor as usize / 2 + 1
}

/// Returns the wall-clock time up to which an instance can receive writes.
fn writable_until(entry: Entry, config: &Config) -> Time {
    if entry.value == InstanceState::Active as u32 {
        write_time(entry.version) + config.heartbeat_timeout
    } else {
        Time::ZERO
    }
}

impl App {
    /// Returns the replicas of the write that loses its quorum first: how long each is writable and
    /// its key, in ascending order. An instance that `is_gone` is not writable.
    fn weakest_replicas(
        &self,
        shared: &Shared,
        config: &Config,
        is_gone: impl Fn(u32) -> bool,
    ) -> Vec<(Time, u32)> {
        let (mut replicas, mut by_zone) = (Vec::new(), BTreeMap::new());
        for key in self.instances() {
            let until = writable_until(self.store[key as usize], config);
            let replica = (if is_gone(key) { Time::ZERO } else { until }, key);
            let zone = config.zone_awareness_enabled.then(|| shared.instance(key).zone).flatten();
            if let Some(zone) = zone {
                let weakest = by_zone.entry(zone).or_insert(replica);
                *weakest = replica.min(*weakest);
            } else {
                replicas.push(replica);
            }
        }
        replicas.extend(by_zone.into_values());
        let count = config.replication_factor as usize;
        if replicas.len() > count {
            replicas.select_nth_unstable(count);
            replicas.truncate(count);
        }
        replicas.sort_unstable();
        replicas
    }

    /// Returns the minimum number of healthy replicas that a write finds in the node's ring.
    pub fn live_replicas(&self, shared: &Shared, config: &Config, wall_time: Time) -> usize {
        let replicas = self.weakest_replicas(shared, config, |_| false);
        replicas.iter().filter(|(until, _)| wall_time <= *until).count()
    }

    /// Returns the addresses of the replicas that [`Self::live_replicas`] does not count.
    pub fn unhealthy_replicas(
        &self,
        shared: &Shared,
        config: &Config,
        wall_time: Time,
    ) -> Vec<AddressId> {
        let replicas = self.weakest_replicas(shared, config, |_| false);
        let address =
            |(_, key): (Time, u32)| shared.instance(key).address(self.store[key as usize].version);
        replicas.into_iter().filter(|(until, _)| wall_time > *until).filter_map(address).collect()
    }

    /// Returns the number of replicas that a write finds in the node's ring, and the minimum number
    /// of them that are neither leaving nor gone.
    pub fn running_replicas(
        &self,
        shared: &Shared,
        config: &Config,
        is_gone: impl Fn(u32) -> bool,
    ) -> (usize, usize) {
        let replicas = self.weakest_replicas(shared, config, is_gone);
        (replicas.len(), replicas.iter().filter(|(until, _)| *until > Time::ZERO).count())
    }

    /// Returns whether the process has stopped serving writes for good.
    pub fn has_stopped_writing(&self) -> bool {
        self.ring.quorum.has_stopped
    }

    /// Returns how long the process still has to find enough instances for a quorum, or `None` if
    /// it has found them.
    pub fn startup_time_left(&self, now: Time) -> Option<Nanos> {
        self.ring.quorum.starting_until.map(|until| until.saturating_since(now))
    }

    /// Sets the process time by which a new process must find enough instances for a quorum.
    pub fn end_startup_at(&mut self, until: Time) {
        self.ring.quorum.starting_until = Some(until);
    }

    /// Checks the write quorum at process time `now`, when the host's clock reads `wall_time`.
    /// Returns an event if a period without quorum has begun or ends now.
    #[inline]
    pub fn check_quorum(
        &mut self,
        check: Check,
        shared: &Shared,
        config: &Config,
        (now, wall_time): (Time, Time),
    ) -> Option<Event> {
        let quorum = &mut self.ring.quorum;
        let is_known = quorum.is_lost || wall_time <= quorum.holds_until;
        if config.kind != Kind::Ring || check == Check::Elapsed && is_known {
            return None;
        }
        quorum.has_stopped |= check == Check::Stopping;
        if quorum.has_stopped || self.frozen {
            return std::mem::take(&mut quorum.is_lost).then_some(Event::QuorumLossEnded);
        }
        let replicas = self.weakest_replicas(shared, config, |_| false);
        let quorum = &mut self.ring.quorum;
        let spare = replicas.len().checked_sub(required_replicas(config));
        let decisive = spare.map(|spare| replicas[spare]);
        quorum.holds_until = if let Some((until, _)) = decisive {
            quorum.starting_until = None;
            until
        } else {
            let ready = |until: Time| wall_time + until.since_start();
            quorum.starting_until.map_or(Time::ZERO, ready).saturating_sub(now.since_start())
        };
        let was_lost = std::mem::replace(&mut quorum.is_lost, quorum.holds_until < wall_time);
        match (was_lost, quorum.is_lost) {
            (false, true) => {
                let ago = if check == Check::Elapsed { wall_time - quorum.holds_until } else { 0 };
                let instance = decisive.map(|(_, key)| shared.instance(key).id);
                Some(Event::QuorumLost { since: now.saturating_sub(ago), instance })
            }
            (true, false) => Some(Event::QuorumLossEnded),
            _ => None,
        }
    }
}
