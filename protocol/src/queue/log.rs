//! Storage for long broadcast queues.
//!
//! Broadcasts (*items*) are stored in ID order. Bitmaps track which items are still queued, how
//! many times each was sent, and how long each is.
//!
//! ```text
//! messages     m0 m1 m2 m3 m4 .. gap ..
//! queued        1  0  1  1  1              m1 was invalidated
//! never sent    0  0  0  1  1              one bitmap per transmit count, called a tier
//! sent once     1  1  1  0  0
//! 33 bytes      1  1  0  1  1              one bitmap per length
//! 31 bytes      0  0  1  0  0
//! ```
//!
//! The common operations neither search nor move items. Inserting appends an item, invalidating
//! clears its bit, and intersecting three bitmaps yields the next items for a packet. When the gap
//! is used up, the log is compacted.
//!
//! After the ID counter resets (memberlist B1), older items have higher IDs than new ones. They are
//! stored after the gap and move across it when the counter catches up.

use std::{collections::BTreeMap, ops::Range};

use smallvec::SmallVec;

use super::{Broadcast, Budget, Cold, NOBODY, SortKey, UNIQUE};
use crate::{
    message::Message,
    prefetch::{prefetch, prefetch_all, preload},
    table::{Table, round_capacity},
};

/// Number of items in a word of a bitmap.
const WORD: usize = u64::BITS as usize;

/// The maximum number of words to prefetch per bitmap. More would evict each other from the cache.
const MAX_PREFETCHED_WORDS: usize = 128;
/// The maximum number of tiers to prefetch. Nearly all reads hit the first few.
const MAX_PREFETCHED_TIERS: usize = 4;

/// A bitmap, identified by the index of its first word in `Log::bitmaps`.
#[derive(Clone, Copy, Debug, Default)]
struct Bitmap(u32);

/// The bitmap of queued items. The other bitmaps are meaningful only for queued items.
const QUEUED: Bitmap = Bitmap(0);

impl Bitmap {
    /// Returns the index of one of the bitmap's words in `Log::bitmaps`.
    #[inline]
    const fn word(self, word: usize) -> usize {
        self.0 as usize + word
    }
}

/// The id and name of an item, as in a [`Broadcast`].
#[derive(Clone, Copy, Debug, Default)]
struct Entry {
    id: u32,
    name: u32,
}

/// The items that share a transmit count.
#[derive(Clone, Debug)]
struct Tier {
    items: Bitmap,
    /// The range of bitmap words that may contain queued items.
    words: Range<u32>,
}

/// An empty range that [`Log::add_to_tier`] can extend.
const NO_WORDS: Range<u32> = Range { start: u32::MAX, end: 0 };

/// Items from one word of one tier that were selected for a packet.
#[derive(Clone, Copy, Debug)]
struct Sent {
    /// The items' transmit count before this packet.
    transmits: u16,
    word: u32,
    items: u64,
}

impl Sent {
    /// The positions of the items, newest first.
    #[inline]
    fn positions(&self) -> impl Iterator<Item = usize> + use<> {
        let (first, mut items) = (self.word as usize * WORD, self.items);
        std::iter::from_fn(move || {
            let bit = items.checked_ilog2()?;
            items ^= 1 << bit;
            Some(first + bit as usize)
        })
    }
}

/// All items of a queue, in an append-only log that is compacted when it is full.
#[derive(Clone, Debug, Default)]
pub(super) struct Log {
    /// Messages by position. Stored separately from `entries`, which is rarely read while filling a
    /// packet.
    messages: Vec<Message>,
    entries: Vec<Entry>,
    /// The calls waiting for items, by position.
    calls: BTreeMap<usize, u32>,
    /// The vacant positions. A new item goes into the first one.
    gap: Range<usize>,
    /// Number of queued items.
    len: u32,
    /// The position of the latest item with each name. The item may no longer be queued.
    positions: Table<u32>,
    /// The words of all bitmaps.
    bitmaps: Vec<u64>,
    /// Items that need individual handling when sent: either a call is waiting for them, or a
    /// neighbor may have the same ID and end up with the same key.
    slow_path: Bitmap,
    /// The items of each length, longest first.
    by_len: SmallVec<[(u32, Bitmap); 10]>,
    /// Tiers, indexed by transmit count.
    tiers: SmallVec<[Tier; 16]>,
}

/// Calls `visit` with each position that is set in both bitmaps, in ascending order.
#[inline]
fn for_each(queued: &[u64], bitmap: &[u64], mut visit: impl FnMut(usize)) {
    for (word, (queued, items)) in queued.iter().zip(bitmap).enumerate() {
        let mut items = queued & items;
        while items != 0 {
            visit(word * WORD + items.trailing_zeros() as usize);
            items &= items - 1;
        }
    }
}

/// Keeps the first `len` items of a list, and inserts `vacant` items at the positions in `gap`.
fn open_gap<T: Copy>(list: &mut Vec<T>, len: usize, gap: Range<usize>, vacant: T) {
    list.truncate(len);
    list.reserve_exact(gap.len());
    list.resize(len + gap.len(), vacant);
    list[gap.start..].rotate_right(gap.len());
    list.shrink_to_fit();
}

impl Log {
    /// Creates a log from items that are sorted by ID and have distinct keys.
    pub fn new(items: &[Broadcast]) -> Self {
        let mut log = Self::default();
        log.rewrite(0, items.len() * 3 / 2);
        for item in items {
            log.insert(*item);
        }
        log
    }

    /// Compacts the log, leaving a gap of about `room` positions where an item with ID `new_id`
    /// belongs.
    #[inline(never)]
    fn rewrite(&mut self, new_id: u32, room: usize) {
        let (len, old_capacity) = (self.len as usize, self.entries.len());
        // Keep the allocations if they are about the right size.
        let is_close = (len + room * 3 / 4..=len + 2 * room).contains(&old_capacity);
        let capacity = if is_close { old_capacity } else { round_capacity(len + room) };
        let room = capacity - len;
        let mut buffer: SmallVec<[u32; 4096]> = SmallVec::new();
        buffer.resize(old_capacity, 0);
        let moved_to = &mut buffer[..];
        let (mut count, mut before_gap) = (0, 0);
        let Self { messages, entries, positions, bitmaps, .. } = self;
        let old_words = old_capacity.div_ceil(WORD);
        positions.clear();
        for_each(&bitmaps[..old_words], bitmaps, |from| {
            let entry = entries[from];
            let to = if entry.id <= new_id { count } else { count + room };
            (messages[count], entries[count], moved_to[from]) = (messages[from], entry, to as u32);
            if entry.name != UNIQUE {
                positions.insert(entry.name, to as u32);
            }
            before_gap += usize::from(entry.id <= new_id);
            count += 1;
        });
        let gap = before_gap..before_gap + room;
        open_gap(messages, len, gap.clone(), Message::user(0));
        open_gap(entries, len, gap.clone(), Entry::default());
        let calls = self.calls.iter().filter(|(from, _)| self.contains(QUEUED, **from));
        self.calls = calls.map(|(from, call)| (moved_to[*from] as usize, *call)).collect();
        let Self { bitmaps, by_len, tiers, .. } = self;
        let mut old: SmallVec<[u64; 2048]> = SmallVec::new();
        old.extend_from_slice(bitmaps);
        let bitmap_words = capacity.div_ceil(WORD);
        bitmaps.clear();
        bitmaps.reserve_exact(bitmap_words * (2 + by_len.len() + tiers.len()));
        // All positions outside the gap are queued.
        let below = |end: usize, word: usize| {
            let bits = end.saturating_sub(word * WORD).min(WORD);
            ((1_u128 << bits) - 1) as u64
        };
        let queued = |word| below(capacity, word) ^ below(gap.end, word) ^ below(gap.start, word);
        bitmaps.extend((0..bitmap_words).map(queued));
        // Returns the new bitmap and the range of its nonempty words.
        let mut copy = |bitmap: Bitmap| {
            let first = bitmaps.len();
            bitmaps.resize(first + bitmap_words, 0);
            let new = &mut bitmaps[first..];
            for_each(&old[..old_words], &old[bitmap.word(0)..], |from| {
                new[moved_to[from] as usize / WORD] |= 1 << (moved_to[from] % u64::BITS);
            });
            let used = || (0..new.len() as u32).filter(|&word| new[word as usize] != 0);
            let ends = used().next().zip(used().next_back());
            (Bitmap(first as u32), ends.map_or(NO_WORDS, |(start, last)| start..last + 1))
        };
        self.slow_path = copy(self.slow_path).0;
        by_len.retain(|(_, items)| {
            let words;
            (*items, words) = copy(*items);
            !words.is_empty()
        });
        for tier in tiers {
            (tier.items, tier.words) = copy(tier.items);
        }
        if capacity < old_capacity {
            bitmaps.shrink_to_fit();
        }
        self.gap = gap;
    }

    /// Number of words of each bitmap.
    #[inline]
    fn words(&self) -> usize {
        self.entries.len().div_ceil(WORD)
    }

    /// Adds an empty bitmap.
    #[cold]
    fn new_bitmap(&mut self) -> Bitmap {
        let first = self.bitmaps.len();
        self.bitmaps.reserve_exact(self.words());
        self.bitmaps.resize(first + self.words(), 0);
        Bitmap(first as u32)
    }

    #[inline]
    fn contains(&self, bitmap: Bitmap, position: usize) -> bool {
        self.bitmaps[bitmap.word(position / WORD)] >> (position % WORD) & 1 == 1
    }

    #[inline]
    fn set(&mut self, bitmap: Bitmap, position: usize) {
        self.bitmaps[bitmap.word(position / WORD)] |= 1 << (position % WORD);
    }

    /// Returns the number of queued items.
    #[inline]
    pub fn len(&self) -> u32 {
        self.len
    }

    /// Returns all queued items in ascending ID order.
    pub fn items(&self) -> impl Iterator<Item = Broadcast> {
        (0..self.entries.len()).filter_map(|position| self.item(position))
    }

    /// The item at a position, if it is queued.
    fn item(&self, position: usize) -> Option<Broadcast> {
        let has_item = |bitmap| self.contains(bitmap, position);
        let Entry { id, name } = has_item(QUEUED).then(|| self.entries[position])?;
        let len = self.by_len.iter().find(|(_, items)| has_item(*items))?.0;
        let transmits = self.tiers.iter().position(|tier| has_item(tier.items))? as u16;
        let (message, notify) = (self.messages[position], self.call(position));
        Some(Broadcast { message, id, name, len, transmits, notify })
    }

    /// Returns the ID of the call waiting for an item, or [`NOBODY`].
    #[inline]
    fn call(&self, position: usize) -> u32 {
        self.calls.get(&position).copied().unwrap_or(NOBODY)
    }

    /// Puts an item at a position whose bits are all clear.
    #[inline]
    fn write(&mut self, position: usize, item: Broadcast) {
        let Broadcast { message, id, name, len, transmits, notify } = item;
        self.messages[position] = message;
        self.entries[position] = Entry { id, name };
        if name != UNIQUE {
            self.positions.insert(name, position as u32);
        }
        let index = self.by_len.partition_point(|(longer, _)| *longer > len);
        if self.by_len.get(index).is_none_or(|(other, _)| *other != len) {
            let items = self.new_bitmap();
            self.by_len.insert(index, (len, items));
        }
        self.set(self.by_len[index].1, position);
        self.set(QUEUED, position);
        self.add_to_tier(transmits, (position / WORD) as u32, 1 << (position % WORD));
        self.len += 1;
        if position > 0 && self.entries[position - 1].id == id {
            self.set(self.slow_path, position - 1);
            self.set(self.slow_path, position);
        }
        if notify != NOBODY {
            self.calls.insert(position, notify);
            self.set(self.slow_path, position);
        }
    }

    /// Adds items of one word to a tier.
    #[inline]
    fn add_to_tier(&mut self, transmits: u16, word: u32, items: u64) {
        while self.tiers.len() <= transmits.into() {
            let items = self.new_bitmap();
            self.tiers.push(Tier { items, words: NO_WORDS });
        }
        let tier = &mut self.tiers[usize::from(transmits)];
        self.bitmaps[tier.items.word(word as usize)] |= items;
        tier.words = tier.words.start.min(word)..tier.words.end.max(word + 1);
    }

    /// Removes the queued item at `position`.
    #[inline]
    fn remove(&mut self, position: usize) {
        self.bitmaps[QUEUED.word(position / WORD)] &= !(1 << (position % WORD));
        self.len -= 1;
    }

    /// Inserts an item. If it replaces an item with an equal key, returns that item.
    #[inline]
    pub fn insert(&mut self, item: Broadcast) -> Option<Broadcast> {
        let have_ids_restarted =
            self.gap.start > 0 && self.entries[self.gap.start - 1].id > item.id;
        if self.gap.is_empty() || have_ids_restarted {
            // A queue with turnover fills its log sooner than one that only grows.
            let (len, left) = (self.len as usize, self.entries.len() - self.len as usize);
            self.rewrite(item.id, (len / 4 + left).min(len * 2 / 5) + 16);
        }
        while self.entries.get(self.gap.end).is_some_and(|entry| entry.id <= item.id) {
            self.cross_gap();
        }
        let position = self.gap.start;
        self.gap.start += 1;
        self.write(position, item);
        if self.contains(self.slow_path, position) { self.remove_equal(position) } else { None }
    }

    /// Moves the first item after the gap to the front of the gap, or drops it if it is no longer
    /// queued.
    #[cold]
    fn cross_gap(&mut self) {
        let position = self.gap.end;
        let (item, name) = (self.item(position), self.entries[position].name);
        let words = self.words();
        for word in self.bitmaps.iter_mut().skip(position / WORD).step_by(words) {
            *word &= !(1 << (position % WORD));
        }
        self.calls.remove(&position);
        self.gap.end += 1;
        if let Some(item) = item {
            self.len -= 1;
            self.write(self.gap.start, item);
            self.gap.start += 1;
        } else if self.positions.get(name) == Some(&(position as u32)) {
            self.positions.remove(name);
        }
    }

    /// Removes any other item with the same key as the item at `position`.
    #[inline(never)]
    fn remove_equal(&mut self, position: usize) -> Option<Broadcast> {
        let has_id = |other: &usize| self.entries[*other].id == self.entries[position].id;
        let before = (0..position).rev().take_while(has_id);
        let after = (position + 1..self.entries.len()).take_while(has_id);
        let mut others = before.chain(after).filter(|i| self.contains(QUEUED, *i)).peekable();
        others.peek()?;
        let key = self.item(position)?.key();
        let other = others.find(|other| self.has_len_and_transmits(*other, key))?;
        self.take(other)
    }

    /// Deletes the item with the given key, regardless of its name.
    #[cold]
    pub fn delete(&mut self, key: SortKey) -> Option<Broadcast> {
        let mut with_id =
            [0..self.gap.start, self.gap.end..self.entries.len()].into_iter().flat_map(|part| {
                let first =
                    part.start + self.entries[part.clone()].partition_point(|e| e.id < key.id);
                (first..part.end).take_while(|position| self.entries[*position].id == key.id)
            });
        let position =
            with_id.find(|i| self.contains(QUEUED, *i) && self.has_len_and_transmits(*i, key))?;
        self.take(position)
    }

    /// Returns whether the item at `position` matches the length and transmit count of `key`.
    #[inline]
    fn has_len_and_transmits(&self, position: usize, key: SortKey) -> bool {
        let tier = self.tiers.get(usize::from(key.transmits.0));
        tier.is_some_and(|tier| self.contains(tier.items, position))
            && self
                .by_len
                .iter()
                .any(|&(len, of_len)| len == key.len && self.contains(of_len, position))
    }

    /// Removes and returns the queued item at `position`.
    fn take(&mut self, position: usize) -> Option<Broadcast> {
        self.item(position).inspect(|_| self.remove(position))
    }

    /// Deletes the item with the given name. Returns the ID of the call to notify (possibly
    /// [`NOBODY`]), or `None` if no such item is queued.
    #[inline]
    pub fn invalidate(&mut self, name: u32) -> Option<u32> {
        let position = *self.positions.get(name)? as usize;
        if !self.contains(QUEUED, position) {
            return None;
        }
        self.remove(position);
        Some(self.call(position))
    }

    /// Prefetches the position of a name.
    #[inline]
    pub fn prefetch_name(&self, name: u32) {
        self.positions.prefetch(name);
    }

    /// Returns the end of a range of a bitmap's words.
    #[inline]
    fn last_words(&self, bitmap: Bitmap, words: Range<usize>) -> &[u64] {
        let start = words.start.max(words.end.saturating_sub(MAX_PREFETCHED_WORDS));
        &self.bitmaps[bitmap.word(start)..bitmap.word(words.end)]
    }

    /// Prefetches one word of the bitmaps that do not belong to a tier.
    #[inline]
    fn prefetch_lengths(&self, word: usize) {
        prefetch(&self.bitmaps, self.slow_path.word(word), 1);
        self.by_len.iter().for_each(|(_, items)| prefetch(&self.bitmaps, items.word(word), 1));
    }

    /// Prefetches the next item's slot and the bitmaps that track queued items.
    pub fn prefetch_for_insert(&self) {
        let next = self.gap.start;
        for position in [next.saturating_sub(1), next + 7] {
            prefetch(&self.messages, position, 1);
            prefetch(&self.entries, position, 1);
        }
        if let Some(tier) = self.tiers.first() {
            prefetch(&self.bitmaps, tier.items.word(next / WORD), 1);
        }
        self.prefetch_lengths(next / WORD);
        prefetch_all(self.last_words(QUEUED, 0..self.words()));
    }

    /// Fetches the first tiers and their newest messages.
    pub fn prefetch_for_fill(&self) {
        let tiers = self.tiers.iter().filter(|tier| !tier.words.is_empty());
        let tiers = tiers.take(MAX_PREFETCHED_TIERS);
        prefetch(&self.messages, self.gap.start.saturating_sub(1), 1);
        prefetch_all(self.last_words(QUEUED, 0..self.words()));
        for Tier { items, words } in tiers.clone() {
            preload(self.last_words(*items, words.start as usize..words.end as usize));
        }
        let mut before = 0;
        for end in tiers.map(|tier| tier.words.end as usize) {
            if std::mem::replace(&mut before, end) != end {
                self.prefetch_lengths(end - 1);
                let end = self.gap.start.clamp((end - 1) * WORD, end * WORD);
                prefetch_all(&self.messages[end.saturating_sub(WORD)..end]);
            }
        }
    }

    /// Calls `take` with each item that fits, in order, and increments its transmit count. Records
    /// finished and replaced items in `cold`. Returns the bytes used, including overhead.
    #[inline(never)]
    pub fn fill(&mut self, budget: Budget, cold: &mut Cold, mut take: impl FnMut(Message)) -> u32 {
        let mut all_sent = SmallVec::new();
        let used = self.select(budget, &mut all_sent);
        all_sent
            .iter()
            .flat_map(Sent::positions)
            .for_each(|position| take(self.messages[position]));
        // Update transmit counts last so that no item is selected twice.
        let mut any_slow_path = false;
        for &Sent { transmits, word, items } in &all_sent {
            self.bitmaps[self.tiers[usize::from(transmits)].items.word(word as usize)] &= !items;
            any_slow_path |= self.bitmaps[self.slow_path.word(word as usize)] & items != 0;
            if u32::from(transmits) + 1 < budget.transmit_limit {
                self.add_to_tier(transmits + 1, word, items);
            } else {
                self.bitmaps[QUEUED.word(word as usize)] &= !items;
                self.len -= items.count_ones();
            }
        }
        for sent in all_sent.iter().filter(|_| any_slow_path) {
            let items = sent.items & self.bitmaps[self.slow_path.word(sent.word as usize)];
            for position in (Sent { items, ..*sent }).positions() {
                if !self.contains(QUEUED, position) {
                    cold.finish(self.call(position));
                } else if let Some(old) = self.remove_equal(position) {
                    cold.note_replaced(old, self.entries[position].name);
                }
            }
        }
        used
    }

    /// Appends each item that fits to `sent`, in order. Returns the bytes used, including overhead.
    #[inline]
    fn select(&mut self, budget: Budget, sent: &mut SmallVec<[Sent; 64]>) -> u32 {
        let (bitmaps, by_len) = (&self.bitmaps[..], &self.by_len[..]);
        let shortest = by_len.last().map_or(0, |(len, _)| *len);
        let mut used = 0;
        // A tier's nonempty words and their queued items, newest first.
        let mut words: SmallVec<[(u32, u64); 64]> = SmallVec::new();
        for (transmits, tier) in (0..).zip(&mut self.tiers) {
            words.clear();
            for word in tier.words.clone().rev() {
                let index = word as usize;
                let items = bitmaps[QUEUED.word(index)] & bitmaps[tier.items.word(index)];
                if items != 0 {
                    words.push((word, items));
                }
            }
            let (Some(newest), Some(oldest)) = (words.first(), words.last()) else {
                tier.words = NO_WORDS;
                continue;
            };
            tier.words = oldest.0..newest.0 + 1;
            for &(len, of_len) in by_len {
                for &(word, of_tier) in &words {
                    let Some(spare) = budget.spare(used, len) else { break };
                    let mut items = of_tier & bitmaps[of_len.word(word as usize)];
                    if items == 0 {
                        continue;
                    }
                    // Newer items have priority, so drop the oldest until the rest fit.
                    let mut count = items.count_ones();
                    let each = u64::from(budget.overhead + len);
                    while u64::from(count - 1) * each > spare.into() {
                        (items, count) = (items & (items - 1), count - 1);
                    }
                    used += count * each as u32;
                    sent.push(Sent { transmits, word, items });
                    let first = word as usize * WORD;
                    prefetch(&self.messages, first + items.ilog2() as usize, 1);
                    prefetch(&self.messages, first + items.trailing_zeros() as usize, 1);
                }
            }
            if budget.spare(used, shortest).is_none() {
                break;
            }
        }
        used
    }
}
