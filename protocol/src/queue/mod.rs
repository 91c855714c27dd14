//! memberlist's transmit-limited broadcast queue, including its bugs (`queue.go`; memberlist 8).
//!
//! Broadcasts with the fewest transmits are sent first. Ties go to the longest, then the newest.
//! memberlist stores them in a B-tree keyed by (transmits, length, ID), with an index by name. It
//! resets the ID counter whenever the tree becomes empty, so a new broadcast can get the same key
//! as an existing one and silently replace it (memberlist B1). The replaced name stays in the
//! index, and broadcasting that name again deletes whichever broadcast now has its key. This module
//! reproduces all of that.
//!
//! Up to 64 broadcasts are stored in a sorted list. Two fit inline, because most queues in a large
//! cluster contain only one or two. Longer queues use the `log` module. The names of replaced
//! broadcasts are stored separately.

mod log;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;

use rustc_hash::FxHashMap;
use smallvec::SmallVec;

use crate::{intern::LiveIds, member::MemberId, message::Message, prefetch::prefetch_all};
use log::Log;

/// The name of a broadcast. A new broadcast invalidates an earlier one of the same name
/// (`broadcast.go: Invalidates`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum BroadcastName {
    /// A member's name, used for every broadcast about the member except its own refutations.
    Member(MemberId),
    /// The local node's IP address, used for its refutations.
    Address,
    /// An unnamed broadcast, which is never invalidated.
    Unique,
}

const UNIQUE: u32 = u32::MAX;

impl BroadcastName {
    /// Returns a numeric key for the name. Member keys are contiguous so that they can index a
    /// table.
    const fn number(self) -> u32 {
        match self {
            Self::Address => 0,
            Self::Member(member) => member.0 + 1,
            Self::Unique => UNIQUE,
        }
    }
}

/// The call to notify when a broadcast finishes (`memberlist.go: notify`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notify {
    /// No call is waiting.
    None,
    /// A waiting call, identified by a number below `u32::MAX` that the queue's owner chooses.
    Call(u32),
}

const NOBODY: u32 = u32::MAX;

impl Notify {
    const fn number(self) -> u32 {
        match self {
            Self::None => NOBODY,
            Self::Call(call) => call,
        }
    }
}

/// A queued broadcast.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Broadcast {
    /// The message to send.
    pub message: Message,
    id: u32,
    name: u32,
    /// Length in bytes. This can be very large for applications that send packets over TCP.
    len: u32,
    transmits: u16,
    /// The ID of the call to notify when this broadcast finishes, or [`NOBODY`].
    notify: u32,
}

impl Broadcast {
    /// Returns the length in bytes.
    pub const fn len(&self) -> u32 {
        self.len
    }

    /// Returns whether the length is 0.
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    const fn key(&self) -> SortKey {
        SortKey { transmits: Reverse(self.transmits), len: self.len, id: self.id }
    }
}

/// A broadcast's sort key. The broadcast with the highest key is sent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct SortKey {
    transmits: Reverse<u16>,
    len: u32,
    id: u32,
}

/// A sentinel transmit count that marks a broadcast as selected for the current packet.
const TAKEN: u16 = u16::MAX;
/// A queue with more broadcasts than this switches to a [`Log`].
const MAX_SORTED: usize = 64;
/// A queue with fewer broadcasts than this switches back to a sorted list.
const MIN_IN_LOG: u32 = 32;

#[derive(Clone, Debug)]
enum Items {
    /// Sorted by ascending key, so the last broadcast is sent first.
    Sorted(SmallVec<[Broadcast; 2]>),
    Log(Box<Log>),
}

/// State that most queues never need.
#[derive(Clone, Debug, Default)]
struct ColdState {
    /// The names and keys of replaced or deleted broadcasts that would remain in memberlist's
    /// index.
    stale_names: FxHashMap<u32, SortKey>,
    /// Has bit `name % 64` set for each stale name, which avoids most lookups.
    stale_filter: u64,
    /// Calls whose broadcasts have finished and that have not been notified yet.
    finished_calls: Vec<u32>,
    /// Number of broadcasts that were replaced.
    replaced: u32,
}

/// A queue's lazily allocated [`ColdState`].
#[derive(Clone, Debug, Default)]
struct Cold(Option<Box<ColdState>>);

impl Cold {
    /// Records that a broadcast finished, so that any waiting call is notified.
    fn finish(&mut self, notify: u32) {
        if notify != NOBODY {
            self.0.get_or_insert_default().finished_calls.push(notify);
        }
    }

    /// Records that a broadcast named `by` replaced `old`. A call waiting for `old` is never
    /// notified.
    fn note_replaced(&mut self, old: Broadcast, by: u32) {
        self.0.get_or_insert_default().replaced += 1;
        if old.name != by {
            self.add_stale_name(old);
        }
    }

    /// Records the name of a broadcast that left the queue but would remain in memberlist's index.
    fn add_stale_name(&mut self, item: Broadcast) {
        if item.name != UNIQUE {
            let cold = self.0.get_or_insert_default();
            cold.stale_filter |= 1 << (item.name % u64::BITS);
            cold.stale_names.insert(item.name, item.key());
        }
    }

    /// Removes a stale name, and returns the key that it had.
    #[inline]
    fn take_stale_name(&mut self, name: u32) -> Option<SortKey> {
        let cold =
            self.0.as_mut().filter(|cold| cold.stale_filter >> (name % u64::BITS) & 1 == 1)?;
        let key = cold.stale_names.remove(&name);
        if cold.stale_names.is_empty() {
            cold.stale_filter = 0;
        }
        key
    }
}

/// A broadcast queue (`queue.go: TransmitLimitedQueue`).
#[derive(Clone, Debug)]
pub struct BroadcastQueue {
    items: Items,
    /// The most recently assigned broadcast ID.
    id: u32,
    cold: Cold,
}

impl Default for BroadcastQueue {
    fn default() -> Self {
        Self { items: Items::Sorted(SmallVec::new()), id: 0, cold: Cold::default() }
    }
}

/// Limits on the broadcasts selected for one packet.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    /// The per-message overhead in bytes.
    pub overhead: u32,
    /// The bytes available for all messages, including overhead.
    pub limit: u32,
    /// Number of transmits after which a broadcast is finished.
    pub transmit_limit: u32,
}

impl Budget {
    /// Returns the bytes left after adding a message of `len` bytes to the `used` bytes, or `None`
    /// if it does not fit. An empty message counts as one byte.
    #[inline]
    fn spare(&self, used: u32, len: u32) -> Option<u32> {
        self.limit.checked_sub(used + self.overhead + len.max(1))
    }
}

impl BroadcastQueue {
    /// Queues a broadcast and invalidates any earlier one with the same name, which counts as
    /// finished.
    ///
    /// The new broadcast gets its ID before the invalidation. If the invalidation empties the queue
    /// and `id_reset` is true, the ID counter resets (`queue.go: queueBroadcast`; memberlist 8.3).
    pub fn push(
        &mut self,
        name: BroadcastName,
        message: Message,
        len: u32,
        notify: Notify,
        id_reset: bool,
    ) {
        if self.id > u32::MAX / 2 && self.is_empty() {
            // No broadcast can get the same key, and this keeps the counter from overflowing.
            self.id = 0;
        }
        self.id += 1;
        let notify = notify.number();
        let item =
            Broadcast { message, id: self.id, name: name.number(), len, transmits: 0, notify };
        if name != BroadcastName::Unique {
            self.invalidate(item.name, id_reset);
        }
        self.insert(item);
    }

    /// Deletes the named broadcast, which counts as finished. If it was already replaced, deletes
    /// the broadcast that now has its key, as memberlist does.
    fn invalidate(&mut self, name: u32, id_reset: bool) {
        let invalidated = match &mut self.items {
            Items::Sorted(items) => {
                let index = items.iter().position(|item| item.name == name);
                index.map(|index| items.remove(index).notify)
            }
            Items::Log(log) => log.invalidate(name),
        };
        if let Some(notify) = invalidated {
            self.cold.finish(notify);
        } else {
            let Some(key) = self.cold.take_stale_name(name) else { return };
            let other = match &mut self.items {
                Items::Sorted(items) => {
                    let index = items.binary_search_by_key(&key, Broadcast::key).ok();
                    index.map(|index| items.remove(index))
                }
                Items::Log(log) => log.delete(key),
            };
            if let Some(other) = other {
                self.cold.add_stale_name(other);
            }
        }
        self.reset_if_empty(id_reset);
    }

    /// Deletes the named broadcast as if a new one had invalidated it.
    pub fn remove(&mut self, name: BroadcastName, id_reset: bool) {
        self.invalidate(name.number(), id_reset);
    }

    /// Fills a packet by calling `take` with each broadcast that fits, in order, and incrementing
    /// its transmit count. Returns the bytes used, including overhead (`queue.go: GetBroadcasts`;
    /// memberlist 8.4).
    pub fn fill(&mut self, budget: Budget, id_reset: bool, mut take: impl FnMut(Message)) -> u32 {
        let items = match &mut self.items {
            Items::Sorted(items) => items,
            Items::Log(log) if log.len() < MIN_IN_LOG => {
                let mut items: SmallVec<[Broadcast; 2]> = log.items().collect();
                items.sort_unstable_by_key(Broadcast::key);
                self.items = Items::Sorted(items);
                return self.fill(budget, id_reset, take);
            }
            Items::Log(log) => {
                let mut not_taken = log.len();
                let used = log.fill(budget, &mut self.cold, |message| {
                    not_taken -= 1;
                    take(message);
                });
                if not_taken == 0 && id_reset {
                    // memberlist's queue would be empty until it reinserts the broadcasts.
                    self.id = 0;
                }
                return used;
            }
        };
        let all: u64 = items.iter().map(|item| u64::from(budget.overhead + item.len)).sum();
        if all < budget.limit.into() && !items.is_empty() {
            // All broadcasts fit, so their order is unchanged. memberlist removes and reinserts
            // them, which briefly empties the queue and resets the ID counter.
            let mut finished = 0;
            for item in items.iter_mut().rev() {
                take(item.message);
                item.transmits += 1;
                if u32::from(item.transmits) >= budget.transmit_limit {
                    finished += 1;
                    self.cold.finish(item.notify);
                }
            }
            if finished > 0 {
                items.drain(..finished);
            }
            if id_reset {
                self.id = 0;
            }
            return all as u32;
        }
        let mut used = 0;
        // Reinsert unfinished broadcasts last so that none is selected twice.
        let mut taken: SmallVec<[Broadcast; MAX_SORTED]> = SmallVec::new();
        // For equal transmit counts, the longest broadcast comes first, and the free space only
        // shrinks. A broadcast that does not fit now will not fit later, so one pass is enough.
        for item in items.iter_mut().rev() {
            if budget.spare(used, item.len).is_some() {
                used += budget.overhead + item.len();
                take(item.message);
                taken.push(*item);
                item.transmits = TAKEN;
            }
        }
        if taken.is_empty() {
            return 0;
        }
        items.retain(|item| item.transmits != TAKEN);
        self.reset_if_empty(id_reset);
        taken.retain(|item| {
            item.transmits += 1;
            let is_finished = u32::from(item.transmits) >= budget.transmit_limit;
            if is_finished {
                self.cold.finish(item.notify);
            }
            !is_finished
        });
        self.put_back(&taken);
        used
    }

    /// Reinserts the broadcasts selected for a packet. `taken` must be in selection order.
    fn put_back(&mut self, taken: &[Broadcast]) {
        let Items::Sorted(items) = &mut self.items else { return };
        let mut old = items.len();
        items.reserve_exact(taken.len());
        items.extend_from_slice(taken);
        // Merge the two sorted lists from the back, where the vector has free space.
        let mut room = items.len();
        for item in taken {
            while old > 0 && items[old - 1].key() > item.key() {
                (old, room) = (old - 1, room - 1);
                items[room] = items[old];
            }
            if old > 0 && items[old - 1].key() == item.key() {
                old -= 1;
                self.cold.note_replaced(items[old], item.name);
            }
            room -= 1;
            items[room] = *item;
        }
        if old < room {
            items.drain(old..room);
        }
    }

    /// Prefetches the memory needed to invalidate the broadcast about `member`.
    #[inline]
    pub fn prefetch_member(&self, member: MemberId) {
        if let Items::Log(log) = &self.items {
            log.prefetch_name(BroadcastName::Member(member).number());
        }
    }

    /// Prefetches the queue's heap allocations, which the other prefetch methods read.
    #[inline]
    pub fn prefetch_pointees(&self) {
        match &self.items {
            Items::Sorted(items) => prefetch_all(items),
            Items::Log(log) => prefetch_all(std::slice::from_ref(&**log)),
        }
        prefetch_all(self.cold.0.as_deref().map_or(&[], std::slice::from_ref));
    }

    /// Prefetches the memory needed to queue broadcasts.
    #[inline]
    pub fn prefetch_for_push(&self) {
        if let Items::Log(log) = &self.items {
            log.prefetch_for_insert();
        }
    }

    /// Prefetches the memory needed to fill a packet.
    #[inline]
    pub fn prefetch_for_fill(&self) {
        if let Items::Log(log) = &self.items {
            log.prefetch_for_fill();
        }
    }

    /// Returns the number of queued broadcasts.
    #[inline]
    pub fn len(&self) -> u32 {
        match &self.items {
            Items::Sorted(items) => items.len() as u32,
            Items::Log(log) => log.len(),
        }
    }

    /// Returns whether the queue is empty.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns all broadcasts with their transmit counts, in send order.
    pub fn items(&self) -> impl Iterator<Item = (u32, Broadcast)> + '_ {
        let mut items: Vec<Broadcast> = match &self.items {
            Items::Sorted(items) => items.to_vec(),
            Items::Log(log) => log.items().collect(),
        };
        items.sort_unstable_by_key(|item| Reverse(item.key()));
        items.into_iter().map(|item| (item.transmits.into(), item))
    }

    /// Adds the IDs that the queued broadcasts refer to.
    pub fn mark_live(&self, live: &mut LiveIds) {
        self.items().for_each(|(_, item)| item.message.mark_live(live));
    }

    /// Returns the number of broadcasts silently replaced since the last call.
    #[inline]
    pub fn take_replaced(&mut self) -> u32 {
        self.cold.0.as_mut().map_or(0, |cold| std::mem::take(&mut cold.replaced))
    }

    /// Removes and returns the ID of a call whose broadcast has finished, if any.
    #[inline]
    pub fn take_finished_call(&mut self) -> Option<u32> {
        self.cold.0.as_mut()?.finished_calls.pop()
    }

    /// Returns whether any call has yet to be notified that its broadcast finished.
    #[inline]
    pub fn has_finished_call(&self) -> bool {
        self.cold.0.as_ref().is_some_and(|cold| !cold.finished_calls.is_empty())
    }

    /// Drops the lowest-priority broadcasts until `keep` remain, and returns the number dropped.
    /// Dropped broadcasts count as finished (`queue.go: Prune`; memberlist 8.5).
    pub fn prune(&mut self, keep: u32, id_reset: bool) -> u32 {
        let dropped = self.len().saturating_sub(keep);
        if dropped > 0 {
            let mut items: Vec<Broadcast> = self.items().map(|(_, item)| item).collect();
            items.drain(keep as usize..).rev().for_each(|item| self.cold.finish(item.notify));
            self.items = Items::Sorted(items.into_iter().rev().collect());
            self.reset_if_empty(id_reset);
        }
        dropped
    }

    /// Inserts a broadcast. It silently replaces one with an equal key.
    fn insert(&mut self, item: Broadcast) {
        let replaced = match &mut self.items {
            Items::Sorted(items) => match items.binary_search_by_key(&item.key(), Broadcast::key) {
                Ok(same) => Some(std::mem::replace(&mut items[same], item)),
                Err(index) => {
                    if items.spilled() && items.len() == items.capacity() {
                        // With a million nodes, doubling all such lists would waste gigabytes.
                        items.reserve_exact(items.len() / 16 + 2);
                    }
                    items.insert(index, item);
                    if items.len() > MAX_SORTED {
                        items.sort_unstable_by_key(|item| item.id);
                        self.items = Items::Log(Box::new(Log::new(items)));
                    }
                    None
                }
            },
            Items::Log(log) => log.insert(item),
        };
        if let Some(old) = replaced {
            self.cold.note_replaced(old, item.name);
        }
    }

    /// If the queue is empty, restarts the id counter and frees the log.
    fn reset_if_empty(&mut self, id_reset: bool) {
        if self.is_empty() {
            if id_reset {
                self.id = 0;
            }
            if matches!(self.items, Items::Log(_)) {
                self.items = Items::Sorted(SmallVec::new());
            }
        }
    }
}
