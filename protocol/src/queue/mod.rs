//! The transmit-limited broadcast queue, with its defects (`queue.go`; memberlist 8).
//!
//! Broadcasts that were sent least often go first; of these the longest, then the newest. The
//! original keeps them in a B-tree ordered by (transmits, length, id), with an index by name. Its
//! id counter restarts whenever the tree becomes empty. So a new broadcast may get the same key as
//! another and silently replace it (memberlist B1). The name of the replaced one stays in the
//! index, and when that name is broadcast again, whatever has the key is deleted. All this is
//! modelled.
//!
//! Up to 64 broadcasts are a sorted list here, and two need no memory of their own: in a large
//! cluster, most queues hold one or two. More are in a `log`. Names whose broadcast was replaced
//! are kept apart.

mod log;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;

use rustc_hash::FxHashMap;
use smallvec::SmallVec;

use crate::{belief::MemberId, message::Message, prefetch::prefetch_all};
use log::Log;

/// The name of a broadcast. A new broadcast invalidates an earlier one of the same name
/// (`broadcast.go: Invalidates`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum BroadcastName {
    /// A member's name, for all broadcasts about it except its own refutations.
    Member(MemberId),
    /// The IP address of the node itself, for its refutations.
    Address,
    /// No name: a unique broadcast, which is never invalidated.
    Unique,
}

const UNIQUE: u32 = u32::MAX;

impl BroadcastName {
    /// A number for the name; those of members lie close together, so that a table can be indexed.
    const fn number(self) -> u32 {
        match self {
            Self::Address => 0,
            Self::Member(member) => member.0 + 1,
            Self::Unique => UNIQUE,
        }
    }
}

/// Who is notified when a broadcast is finished (`memberlist.go: notify`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notify {
    /// Nobody.
    None,
    /// A waiting call, by a number that the queue's owner chose, below `u32::MAX`.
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
    /// What is sent.
    pub message: Message,
    id: u32,
    name: u32,
    /// Length in bytes. Programs that send packets over connections have very long ones.
    len: u32,
    transmits: u16,
    /// The number of the call that is notified when this broadcast is finished, or [`NOBODY`].
    notify: u32,
}

impl Broadcast {
    /// Length in bytes.
    pub const fn len(&self) -> u32 {
        self.len
    }

    /// Whether it has no bytes.
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    const fn key(&self) -> SortKey {
        SortKey { transmits: Reverse(self.transmits), len: self.len, id: self.id }
    }
}

/// The key that broadcasts are sorted by. The greatest is sent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct SortKey {
    transmits: Reverse<u16>,
    len: u32,
    id: u32,
}

/// Marks a broadcast that was taken into the present packet, instead of its number of transmits.
const TAKEN: u16 = u16::MAX;
/// More broadcasts than this are moved to a [`Log`].
const MAX_SORTED: usize = 64;
/// Fewer broadcasts than this are moved back to a sorted list.
const MIN_IN_LOG: u32 = 32;

#[derive(Clone, Debug)]
enum Items {
    /// Ascending by their keys: the last one is sent first.
    Sorted(SmallVec<[Broadcast; 2]>),
    Log(Box<Log>),
}

/// State that most queues never need.
#[derive(Clone, Debug, Default)]
struct ColdState {
    /// Names in the original's index whose broadcast was replaced or deleted, with its key.
    stale_names: FxHashMap<u32, SortKey>,
    /// Bit `name % 64` is set for each of these names; most others need not be looked up.
    stale_filter: u64,
    /// Calls to be notified that their broadcast was finished.
    finished_calls: Vec<u32>,
    /// Number of broadcasts that were replaced.
    replaced: u32,
}

/// The [`ColdState`] of a queue, once it has any.
#[derive(Clone, Debug, Default)]
struct Cold(Option<Box<ColdState>>);

impl Cold {
    /// A broadcast is finished: its call, if there is one, is to be notified.
    fn finish(&mut self, notify: u32) {
        if notify != NOBODY {
            self.0.get_or_insert_default().finished_calls.push(notify);
        }
    }

    /// A broadcast was replaced by one with the name `by`. A call that waits for it is never
    /// notified.
    fn note_replaced(&mut self, old: Broadcast, by: u32) {
        self.0.get_or_insert_default().replaced += 1;
        if old.name != by {
            self.add_stale_name(old);
        }
    }

    /// Keeps the name of a broadcast that has left the queue, but not the original's index.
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
    /// The last id that was given to a broadcast.
    id: u32,
    cold: Cold,
}

impl Default for BroadcastQueue {
    fn default() -> Self {
        Self { items: Items::Sorted(SmallVec::new()), id: 0, cold: Cold::default() }
    }
}

/// What may be taken out of a queue for a packet.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    /// Bytes that each message takes in addition to its length.
    pub overhead: u32,
    /// Bytes for all messages with their overheads.
    pub limit: u32,
    /// Number of transmits after which a broadcast is finished.
    pub transmit_limit: u32,
}

impl Budget {
    /// The bytes that are left beside a message of length `len` when `used` are taken; none if it
    /// does not fit. An empty one needs a byte of room, too.
    #[inline]
    fn spare(&self, used: u32, len: u32) -> Option<u32> {
        self.limit.checked_sub(used + self.overhead + len.max(1))
    }
}

impl BroadcastQueue {
    /// Queues a broadcast. It invalidates an earlier one of the same name, which counts as
    /// finished.
    ///
    /// It gets its id before that. If the queue then becomes empty, the id counter restarts, unless
    /// `id_reset` is false (`queue.go: queueBroadcast`; memberlist 8.3).
    pub fn push(
        &mut self,
        name: BroadcastName,
        message: Message,
        len: u32,
        notify: Notify,
        id_reset: bool,
    ) {
        self.id += 1;
        let notify = notify.number();
        let item =
            Broadcast { message, id: self.id, name: name.number(), len, transmits: 0, notify };
        if name != BroadcastName::Unique {
            self.invalidate(item.name, id_reset);
        }
        self.insert(item);
    }

    /// Deletes the broadcast of a name, which counts as finished. If that was replaced before,
    /// deletes the one that has its key now, as the original does.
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

    /// Deletes the broadcast of a name, as if a new one invalidated it.
    pub fn remove(&mut self, name: BroadcastName, id_reset: bool) {
        self.invalidate(name.number(), id_reset);
    }

    /// Fills a packet: calls `take` with each broadcast that fits, in order, and counts a transmit
    /// for it. Returns the bytes used, with overheads (`queue.go: GetBroadcasts`; memberlist 8.4).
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
                    // The original's queue was empty before the broadcasts were put back.
                    self.id = 0;
                }
                return used;
            }
        };
        let all: u64 = items.iter().map(|item| u64::from(budget.overhead + item.len)).sum();
        if all < budget.limit.into() && !items.is_empty() {
            // All fit, and keep their order. The original removes them and inserts them again. In
            // between, the queue is empty, which restarts the ids.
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
        // Broadcasts that stay queued are put back at the end, so that none is taken twice.
        let mut taken: SmallVec<[Broadcast; MAX_SORTED]> = SmallVec::new();
        // Among broadcasts with equal transmits the longest come first, and the room only shrinks.
        // So one that did not fit will not fit later, and one pass is enough.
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

    /// Puts broadcasts back that a packet took, in the order in which it took them.
    fn put_back(&mut self, taken: &[Broadcast]) {
        let Items::Sorted(items) = &mut self.items else { return };
        let mut old = items.len();
        items.reserve_exact(taken.len());
        items.extend_from_slice(taken);
        // Merges the two sorted lists from the end on, where the vector has room.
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

    /// Prefetches what is needed to invalidate the broadcast about a member.
    #[inline]
    pub fn prefetch_member(&self, member: MemberId) {
        if let Items::Log(log) = &self.items {
            log.prefetch_name(BroadcastName::Member(member).number());
        }
    }

    /// Prefetches what the queue points to, and so what the other prefetches read.
    #[inline]
    pub fn prefetch_pointees(&self) {
        match &self.items {
            Items::Sorted(items) => prefetch_all(items),
            Items::Log(log) => prefetch_all(std::slice::from_ref(&**log)),
        }
        prefetch_all(self.cold.0.as_deref().map_or(&[], std::slice::from_ref));
    }

    /// Prefetches what is needed to queue broadcasts.
    #[inline]
    pub fn prefetch_for_push(&self) {
        if let Items::Log(log) = &self.items {
            log.prefetch_for_insert();
        }
    }

    /// Prefetches what is needed to fill a packet.
    #[inline]
    pub fn prefetch_for_fill(&self) {
        if let Items::Log(log) = &self.items {
            log.prefetch_for_fill();
        }
    }

    /// Deletes all broadcasts.
    pub fn clear(&mut self) {
        *self = Self { id: self.id, ..Self::default() };
    }

    /// Number of queued broadcasts.
    #[inline]
    pub fn len(&self) -> u32 {
        match &self.items {
            Items::Sorted(items) => items.len() as u32,
            Items::Log(log) => log.len(),
        }
    }

    /// Whether nothing is queued.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// All broadcasts with their numbers of transmits, the next one to be sent first.
    pub fn items(&self) -> impl Iterator<Item = (u32, Broadcast)> + '_ {
        let mut items: Vec<Broadcast> = match &self.items {
            Items::Sorted(items) => items.to_vec(),
            Items::Log(log) => log.items().collect(),
        };
        items.sort_unstable_by_key(|item| Reverse(item.key()));
        items.into_iter().map(|item| (item.transmits.into(), item))
    }

    /// Number of broadcasts that were silently replaced since the last call.
    #[inline]
    pub fn take_replaced(&mut self) -> u32 {
        self.cold.0.as_mut().map_or(0, |cold| std::mem::take(&mut cold.replaced))
    }

    /// Takes the number of a call that is to be notified that its broadcast was finished.
    #[inline]
    pub fn take_finished_call(&mut self) -> Option<u32> {
        self.cold.0.as_mut()?.finished_calls.pop()
    }

    /// Whether a call is to be notified that its broadcast was finished.
    #[inline]
    pub fn has_finished_call(&self) -> bool {
        self.cold.0.as_ref().is_some_and(|cold| !cold.finished_calls.is_empty())
    }

    /// Drops broadcasts until `keep` are left, the last in order first. They count as finished.
    /// Returns how many were dropped (`queue.go: Prune`; memberlist 8.5).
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
