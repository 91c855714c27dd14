//! Storage for the coordinates of all simulated Serf nodes, indexed by slot (the index of the
//! node's host).
//!
//! A simulated ack carries a reference to the sender's coordinate (slot and version) instead of the
//! coordinate itself. Updates are deferred so that they can be batched with SIMD instructions
//! (`lanes`). Two rules keep the results identical to those of immediate updates:
//!
//! - Deferred updates are applied before another update reads or writes a coordinate that has one
//!   pending.
//! - If a coordinate changes while an ack refers to it, the old version is kept until the ack is
//!   too old to be used.

use std::collections::VecDeque;

use rustc_hash::FxHashMap;

use super::{
    Coordinate, LONGEST_RTT, Rejected,
    client::{Client, ClientHistory},
    lanes::{LANES, Lanes},
    latency_filter::LatencyFilters,
    seconds,
};
use crate::{
    member::MemberId,
    message::AckPayload,
    prefetch::prefetch,
    rng::RngKeys,
    time::{Nanos, SECOND, Time},
};

/// How long an old version of a coordinate is kept. Any older ack is rejected, because its
/// round-trip time exceeds [`LONGEST_RTT`] even on a clock that runs at half speed.
const OLD_VERSION_LIFETIME: Nanos = 2 * LONGEST_RTT as Nanos + SECOND;
/// The number of coordinates from real networks that are kept for acks in flight.
const MAX_IMPORTED: u32 = 4096;
/// Maximum number of updates per batch.
const MAX_BATCH: usize = LANES;
/// Minimum batch size. Smaller batches are faster to compute one update at a time.
const MIN_BATCH: usize = 3;

/// The part of a coordinate's state that every ack reads.
#[derive(Clone, Copy, Debug, Default)]
struct CoordinateStatus {
    /// Number of updates so far, including pending ones.
    version: u32,
    /// Number of sent acks that refer to this version and have not been used yet.
    acks_in_flight: u32,
    /// Whether the coordinate has a deferred update.
    has_pending_update: bool,
    /// Whether the coordinate belongs to a running node.
    is_in_use: bool,
}

/// A deferred update.
#[derive(Clone, Debug)]
pub(super) struct PendingUpdate {
    /// The slot of the coordinate to update.
    pub(super) slot: u32,
    /// The probed member.
    member: MemberId,
    /// The round-trip time, in nanoseconds.
    rtt: u64,
    other: OtherCoordinate,
}

/// The coordinate of the other node in an update.
#[derive(Clone, Debug)]
enum OtherCoordinate {
    /// The current version of the coordinate in this slot.
    Current(u32),
    /// An old version, because the coordinate has changed since the ack was sent.
    Old(Coordinate),
}

impl OtherCoordinate {
    #[inline]
    fn get<'c>(&'c self, clients: &'c [Client]) -> &'c Coordinate {
        match self {
            Self::Current(slot) => &clients[*slot as usize].coordinate,
            Self::Old(coordinate) => coordinate,
        }
    }
}

/// The coordinates of all nodes, and the old versions that in-flight acks refer to.
#[derive(Clone, Debug)]
pub struct CoordinateStore {
    keys: RngKeys,
    /// Whether updates are applied immediately instead of deferred.
    is_immediate: bool,
    /// Whether coordinate computation is skipped. Acks keep the same size.
    is_disabled: bool,
    statuses: Vec<CoordinateStatus>,
    clients: Vec<Client>,
    histories: Vec<ClientHistory>,
    latencies: LatencyFilters,
    pending: Vec<PendingUpdate>,
    lanes: Box<Lanes>,
    /// Old coordinate versions that in-flight acks refer to.
    old_versions: FxHashMap<AckPayload, Coordinate>,
    /// When each old version is removed, in ascending order.
    expiries: VecDeque<(Time, AckPayload)>,
    /// The version that [`Self::import`] assigned last.
    last_imported: u32,
}

/// A handle to the current node's coordinate.
#[derive(Debug)]
pub struct CoordinateRef<'a> {
    /// The store of all coordinates.
    pub store: &'a mut CoordinateStore,
    /// The node's slot.
    pub slot: u32,
    /// The global simulated time, not the time on the node's own clock.
    pub now: Time,
}

/// Builds an ack payload that refers to one version of a coordinate.
const fn pack_payload(slot: u32, version: u32) -> AckPayload {
    (slot as u64) << 32 | version as u64
}

impl CoordinateStore {
    /// Creates an empty store with a latency matrix for the first `members` members (see
    /// [`super::suits_matrix`]). With `is_immediate`, updates are not deferred and [`Self::update`]
    /// returns their results.
    pub fn new(keys: RngKeys, members: u32, is_immediate: bool) -> Self {
        Self {
            keys,
            is_immediate,
            is_disabled: false,
            statuses: Vec::new(),
            clients: Vec::new(),
            histories: Vec::new(),
            latencies: LatencyFilters::new(members),
            pending: Vec::with_capacity(MAX_BATCH),
            lanes: Box::default(),
            old_versions: FxHashMap::default(),
            expiries: VecDeque::new(),
            last_imported: 0,
        }
    }

    /// Creates a store that skips coordinate computation. Acks keep the same size.
    pub fn disabled(keys: RngKeys) -> Self {
        Self { is_disabled: true, ..Self::new(keys, 0, false) }
    }

    /// Makes the operating system provide the store's memory now. For 5,000 nodes, this can take a
    /// second, which would otherwise delay the first probes of a run in real time.
    pub fn prefault(&mut self) {
        self.latencies.prefault();
    }

    /// Returns whether coordinates are computed.
    pub fn is_enabled(&self) -> bool {
        !self.is_disabled
    }

    /// Initializes the coordinate and random stream of a new node in `slot`.
    pub fn open(&mut self, now: Time, slot: u32, rng_stream: u32) {
        let i = slot as usize;
        if self.is_disabled {
            self.statuses.resize(self.statuses.len().max(i + 1), CoordinateStatus::default());
            self.statuses[i].is_in_use = true;
            return;
        }
        if self.clients.len() <= i {
            self.clients.resize(i + 1, Client::default());
            self.histories.resize(i + 1, ClientHistory::default());
            self.statuses.resize(i + 1, CoordinateStatus::default());
        }
        // Deferred updates may involve the slot's previous node.
        self.apply_pending();
        if self.statuses[i].version > 0 {
            self.latencies.clear(slot);
        }
        self.bump_version(now, slot);
        self.statuses[i].is_in_use = true;
        self.clients[i] = Client { rng_stream, ..Client::default() };
        self.histories[i] = ClientHistory::default();
    }

    /// Marks the node in `slot` as stopped. Acks that it already sent remain usable.
    pub fn close(&mut self, slot: u32) {
        if let Some(status) = self.statuses.get_mut(slot as usize) {
            status.is_in_use = false;
        }
    }

    /// Returns the coordinate in `slot`. Call [`Self::apply_pending`] first.
    pub fn coordinate(&self, slot: u32) -> &Coordinate {
        debug_assert!(
            !self.statuses[slot as usize].has_pending_update,
            "the coordinate has a pending update"
        );
        &self.clients[slot as usize].coordinate
    }

    /// Returns how many times the coordinate in `slot` became invalid and was reset, not counting
    /// deferred updates.
    pub fn resets(&self, slot: u32) -> u64 {
        self.clients.get(slot as usize).map_or(0, |client| u64::from(client.resets))
    }

    /// Returns the payload for an ack from the node in `slot`, or `None` if it has no coordinate
    /// (`serf/ping_delegate.go: AckPayload`).
    #[inline]
    pub fn ack_payload(&mut self, slot: u32) -> Option<AckPayload> {
        let status = self.statuses.get_mut(slot as usize).filter(|status| status.is_in_use)?;
        status.acks_in_flight = status.acks_in_flight.saturating_add(1);
        Some(pack_payload(slot, status.version))
    }

    /// Returns an ack payload for a coordinate that was received from a real network, or `None` if
    /// the coordinate is invalid.
    pub fn import(&mut self, coordinate: Coordinate) -> Option<AckPayload> {
        coordinate.is_valid().then(|| self.payload_with(&coordinate))
    }

    /// Returns an ack payload for a coordinate that belongs to no node in the store.
    pub(super) fn payload_with(&mut self, coordinate: &Coordinate) -> AckPayload {
        self.last_imported = (self.last_imported + 1) % MAX_IMPORTED;
        let payload = pack_payload(u32::MAX, self.last_imported);
        self.old_versions.insert(payload, *coordinate);
        payload
    }

    /// Returns the current coordinate of the node that sent an ack with this payload.
    pub fn export(&mut self, payload: AckPayload) -> Coordinate {
        self.apply_pending();
        self.clients.get((payload >> 32) as usize).map_or(Coordinate::NEW, |c| c.coordinate)
    }

    /// Updates the coordinate in `slot`, if any, from the round-trip time to `member` and the
    /// payload of that member's ack (`Update`). If updates are not deferred, returns the RTT
    /// estimate from before the update, in nanoseconds.
    ///
    /// Draws eight random numbers if the two positions coincide, and eight if the new position
    /// coincides with the origin.
    ///
    /// # Errors
    ///
    /// Fails if `rtt` exceeds `LONGEST_RTT` or the sender's coordinate is no longer stored.
    #[inline]
    pub fn update(
        &mut self,
        now: Time,
        slot: u32,
        payload: AckPayload,
        member: MemberId,
        rtt: Nanos,
    ) -> Result<Option<i64>, Rejected> {
        if self.is_disabled
            || !self.statuses.get(slot as usize).is_some_and(|status| status.is_in_use)
        {
            return Ok(None);
        }
        if rtt > LONGEST_RTT as Nanos {
            return Err(Rejected);
        }
        let (sender, version) = ((payload >> 32) as u32, payload as u32);
        let mut sender_has_pending_update = false;
        let other = match self.statuses.get_mut(sender as usize) {
            Some(status) if status.version == version => {
                status.acks_in_flight = status.acks_in_flight.saturating_sub(1);
                sender_has_pending_update = status.has_pending_update;
                prefetch(&self.clients, sender as usize, 2);
                OtherCoordinate::Current(sender)
            }
            _ => {
                let old = self.old_versions.get(&payload).ok_or(Rejected)?;
                OtherCoordinate::Old(*old)
            }
        };
        if sender_has_pending_update || self.statuses[slot as usize].has_pending_update {
            self.apply_pending();
        }
        self.bump_version(now, slot);
        self.statuses[slot as usize].has_pending_update = true;
        prefetch(&self.clients, slot as usize, 2);
        prefetch(&self.histories, slot as usize, 3);
        self.pending.push(PendingUpdate { slot, member, rtt, other });
        if self.is_immediate {
            self.statuses[slot as usize].has_pending_update = false;
            return Ok(self.pending.pop().map(|update| self.update_one(&update)));
        }
        if self.pending.len() == MAX_BATCH {
            self.apply_pending();
        }
        Ok(None)
    }

    /// Forgets the round-trip times from the node in `slot` to `member` (`ForgetNode`).
    pub fn forget(&mut self, slot: u32, member: MemberId) {
        if self.is_disabled {
            return;
        }
        if self.statuses[slot as usize].has_pending_update {
            self.apply_pending();
        }
        self.latencies.remove(slot, member);
    }

    /// Applies all deferred updates.
    pub fn apply_pending(&mut self) {
        let pending = std::mem::take(&mut self.pending);
        if pending.len() < MIN_BATCH {
            for update in &pending {
                self.update_one(update);
            }
        } else {
            self.update_together(&pending);
        }
        for update in &pending {
            self.statuses[update.slot as usize].has_pending_update = false;
        }
        self.pending = pending;
        self.pending.clear();
    }

    /// Increments the version of a coordinate that is about to change. Keeps the old version if
    /// in-flight acks refer to it.
    #[inline]
    fn bump_version(&mut self, now: Time, slot: u32) {
        let status = &mut self.statuses[slot as usize];
        let version = status.version;
        status.version = version.wrapping_add(1);
        if std::mem::take(&mut status.acks_in_flight) > 0 {
            self.keep_old_version(
                now,
                pack_payload(slot, version),
                self.clients[slot as usize].coordinate,
            );
        }
    }

    #[cold]
    fn keep_old_version(&mut self, now: Time, payload: AckPayload, coordinate: Coordinate) {
        while let Some(&(expiry, old)) = self.expiries.front()
            && expiry < now
        {
            self.expiries.pop_front();
            self.old_versions.remove(&old);
        }
        self.old_versions.insert(payload, coordinate);
        self.expiries.push_back((now + OLD_VERSION_LIFETIME, payload));
    }

    /// Applies a batch of updates using SIMD instructions.
    fn update_together(&mut self, pending: &[PendingUpdate]) {
        for update in pending {
            self.latencies.prefetch(update.slot, update.member);
        }
        for (lane, update) in (0..LANES).zip(pending) {
            let own = &self.clients[update.slot as usize];
            self.lanes.set(lane, own, update.other.get(&self.clients));
        }
        let mut filtered = [0; LANES];
        for (lane, update) in (0..LANES).zip(pending) {
            filtered[lane] = self.latencies.push(update.slot, update.member, update.rtt);
            self.lanes.set_rtt(lane, filtered[lane]);
        }
        if !self.lanes.update(&mut self.clients, &mut self.histories, pending) {
            for (update, rtt) in pending.iter().zip(filtered) {
                self.update_filtered(update, rtt);
            }
        }
    }

    fn update_one(&mut self, update: &PendingUpdate) -> i64 {
        let rtt = self.latencies.push(update.slot, update.member, update.rtt);
        self.update_filtered(update, rtt)
    }

    /// Applies an update with an already filtered round-trip time.
    fn update_filtered(
        &mut self,
        PendingUpdate { slot, other, .. }: &PendingUpdate,
        rtt: u64,
    ) -> i64 {
        let other = *other.get(&self.clients);
        let client = &mut self.clients[*slot as usize];
        let number = u64::from(client.rng_stream) << 8 | crate::serf::RngPurpose::Coordinate as u64;
        let mut rng = self.keys.stream(number).with_counter(u64::from(client.draws));
        let history = &mut self.histories[*slot as usize];
        let estimate = client.update(history, &other, seconds(rtt as i64), &mut rng);
        client.draws = rng.drawn() as u32;
        estimate
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl CoordinateStore {
        pub(crate) fn drawn(&self, slot: u32) -> u64 {
            u64::from(self.clients[slot as usize].draws)
        }

        pub(crate) fn version(&self, slot: u32) -> u32 {
            self.statuses[slot as usize].version
        }

        pub(crate) fn old_versions(&self) -> usize {
            self.old_versions.len()
        }
    }
}
