//! A long broadcast queue: its broadcasts (*items*) in the order of their ids, and bitmaps that
//! tell which of them are queued, how often they were sent and how long they are.
//!
//! ```text
//! messages     m0 m1 m2 m3 m4 .. gap ..
//! queued        1  0  1  1  1              m1 was invalidated
//! sent never    0  0  0  1  1              a bitmap for each number of transmits, a *tier*
//! sent once     1  1  1  0  0
//! 33 bytes      1  1  0  1  1              a bitmap for each length
//! 31 bytes      0  0  1  0  0
//! ```
//! Nothing is searched or moved. A new item is appended, one that is invalidated loses its bit, and
//! the intersection of three bitmaps gives the next items of a packet. When the gap is used up, the
//! log is written anew without the items that have left.
//!
//! After the ids have restarted (memberlist B1), older items have greater ids than new ones. They
//! wait behind the gap, and cross it when the ids have caught up.

use std::ops::Range;

use smallvec::SmallVec;

use super::{Broadcast, Budget, NOBODY, SortKey, UNIQUE};
use crate::{
    message::Message,
    prefetch::{prefetch, prefetch_all},
    table::{Table, TableRecord},
};

/// Number of items in a word of a bitmap.
const WORD: usize = u64::BITS as usize;

/// A bitmap, by the index of its first word among those of all bitmaps.
#[derive(Clone, Copy, Debug, Default)]
struct Bitmap(u32);

/// The items that are queued. In all other bitmaps, the bits of those that are not mean nothing.
const QUEUED: Bitmap = Bitmap(0);

impl Bitmap {
    /// The index of one of its words.
    #[inline]
    const fn word(self, word: usize) -> usize {
        self.0 as usize + word
    }
}

/// The id, name and call of an item, as in a [`Broadcast`].
#[derive(Clone, Copy, Debug, Default)]
struct Entry {
    id: u32,
    name: u32,
    notify: u32,
}

/// The position of the last item with a name, which may have left the queue.
#[derive(Clone, Copy, Debug)]
struct Position {
    name: u32,
    position: u32,
}

impl TableRecord for Position {
    const VACANT: Self = Self { name: UNIQUE, position: 0 };

    #[inline]
    fn key(&self) -> u32 {
        self.name
    }
}

/// The items with the same number of transmits.
#[derive(Clone, Debug)]
struct Tier {
    items: Bitmap,
    /// No other words of the bitmap have a queued item.
    words: Range<u32>,
}

/// A range without words, which [`Log::add_to_tier`] can extend.
const NO_WORDS: Range<u32> = Range { start: u32::MAX, end: 0 };

/// Items of one word and tier that were taken into a packet.
#[derive(Clone, Copy, Debug)]
struct Sent {
    transmits: u16,
    word: u32,
    items: u64,
}

/// An item that left the queue when a packet was filled, if a call waits for it or it was replaced.
#[derive(Clone, Copy, Debug)]
pub(super) enum Removal {
    /// It is finished, and the call of this number is to be notified.
    Finished(u32),
    /// The first item was replaced by the second, which now has its key.
    Replaced(Broadcast, Broadcast),
}

/// All items of a queue.
#[derive(Clone, Debug, Default)]
pub(super) struct Log {
    /// By position; apart from `entries`, which filling a packet rarely reads.
    messages: Vec<Message>,
    entries: Vec<Entry>,
    /// The vacant positions; a new item takes the first.
    gap: Range<usize>,
    /// Number of queued items.
    len: u32,
    positions: Table<Position>,
    /// The words of all bitmaps.
    bitmaps: Vec<u64>,
    /// The items that a call waits for, or whose neighbour may have the same id.
    exceptional: Bitmap,
    /// The items of each length, longest first.
    by_len: SmallVec<[(u32, Bitmap); 10]>,
    /// By number of transmits.
    tiers: SmallVec<[Tier; 16]>,
}

impl Log {
    /// A log of these items, ascending by id, whose next item will have the id `next_id`.
    pub fn new(items: &[Broadcast], next_id: u32) -> Self {
        let mut log = Self::default();
        log.rewrite(items, next_id);
        log
    }

    /// Writes the log anew, with room for half as many items again.
    #[cold]
    fn rewrite(&mut self, items: &[Broadcast], next_id: u32) {
        let room = items.len() / 2 + 16;
        let before_gap = items.partition_point(|item| item.id <= next_id);
        self.messages = vec![Message::user(0); items.len() + room];
        self.entries = vec![Entry::default(); items.len() + room];
        (self.gap, self.len) = (before_gap..before_gap + room, 0);
        self.positions.clear();
        self.bitmaps.clear();
        self.by_len.clear();
        self.tiers.clear();
        (_, self.exceptional) = (self.new_bitmap(), self.new_bitmap());
        for (i, item) in items.iter().enumerate() {
            self.write(if i < before_gap { i } else { i + room }, *item);
        }
    }

    /// Adds a bitmap without items.
    #[cold]
    fn new_bitmap(&mut self) -> Bitmap {
        let first = self.bitmaps.len();
        self.bitmaps.resize(first + self.entries.len().div_ceil(WORD), 0);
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

    /// Calls `visit` with the position of each queued item of a bitmap, ascending.
    fn for_each(&self, bitmap: Bitmap, mut visit: impl FnMut(usize)) {
        for word in 0..self.entries.len().div_ceil(WORD) {
            let mut items = self.bitmaps[QUEUED.word(word)] & self.bitmaps[bitmap.word(word)];
            while items != 0 {
                visit(word * WORD + items.trailing_zeros() as usize);
                items &= items - 1;
            }
        }
    }

    /// Number of queued items.
    #[inline]
    pub fn len(&self) -> u32 {
        self.len
    }

    /// All queued items, ascending by id.
    pub fn items(&self) -> Vec<Broadcast> {
        let mut keys = vec![(0, 0); self.entries.len()];
        for &(len, items) in &self.by_len {
            self.for_each(items, |position| keys[position].0 = len);
        }
        for (transmits, tier) in (0..).zip(&self.tiers) {
            self.for_each(tier.items, |position| keys[position].1 = transmits);
        }
        let mut items = Vec::with_capacity(self.len as usize);
        self.for_each(QUEUED, |position| {
            let (Entry { id, name, notify }, (len, transmits)) =
                (self.entries[position], keys[position]);
            let message = self.messages[position];
            items.push(Broadcast { message, id, name, len, transmits, notify });
        });
        items
    }

    /// The item at a position, if it is queued.
    fn item(&self, position: usize) -> Option<Broadcast> {
        let has_item = |bitmap| self.contains(bitmap, position);
        let Entry { id, name, notify } = has_item(QUEUED).then(|| self.entries[position])?;
        let len = self.by_len.iter().find(|(_, items)| has_item(*items))?.0;
        let transmits = self.tiers.iter().position(|tier| has_item(tier.items))? as u16;
        Some(Broadcast { message: self.messages[position], id, name, len, transmits, notify })
    }

    /// Puts an item at a position whose bits are all clear.
    #[inline]
    fn write(&mut self, position: usize, item: Broadcast) {
        let Broadcast { message, id, name, len, transmits, notify } = item;
        self.messages[position] = message;
        self.entries[position] = Entry { id, name, notify };
        if name != UNIQUE {
            self.positions.insert(Position { name, position: position as u32 });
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
            self.set(self.exceptional, position - 1);
            self.set(self.exceptional, position);
        } else if notify != NOBODY {
            self.set(self.exceptional, position);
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

    /// Takes the queued item at a position out of the queue.
    #[inline]
    fn remove(&mut self, position: usize) {
        self.bitmaps[QUEUED.word(position / WORD)] &= !(1 << (position % WORD));
        self.len -= 1;
    }

    /// Inserts an item. Returns the one that it replaced because their keys are equal.
    #[inline]
    pub fn insert(&mut self, item: Broadcast) -> Option<Broadcast> {
        let have_ids_restarted =
            self.gap.start > 0 && self.entries[self.gap.start - 1].id > item.id;
        if self.gap.is_empty() || have_ids_restarted {
            self.rewrite(&self.items(), item.id);
        }
        while self.entries.get(self.gap.end).is_some_and(|entry| entry.id <= item.id) {
            self.cross_gap();
        }
        let position = self.gap.start;
        self.gap.start += 1;
        self.write(position, item);
        if self.contains(self.exceptional, position) { self.remove_equal(position) } else { None }
    }

    /// Moves the first item behind the gap before it, unless it has left the queue.
    #[cold]
    fn cross_gap(&mut self) {
        let position = self.gap.end;
        let (item, name) = (self.item(position), self.entries[position].name);
        let stride = self.entries.len().div_ceil(WORD);
        for word in self.bitmaps.iter_mut().skip(position / WORD).step_by(stride) {
            *word &= !(1 << (position % WORD));
        }
        self.gap.end += 1;
        if let Some(item) = item {
            self.len -= 1;
            self.write(self.gap.start, item);
            self.gap.start += 1;
        } else if self.positions.get(name).is_some_and(|last| last.position as usize == position) {
            self.positions.remove(name);
        }
    }

    /// Removes another item that has the key of the one at a position.
    #[cold]
    fn remove_equal(&mut self, position: usize) -> Option<Broadcast> {
        let has_id = |other: &usize| self.entries[*other].id == self.entries[position].id;
        let before = (0..position).rev().take_while(has_id);
        let after = (position + 1..self.entries.len()).take_while(has_id);
        let mut others = before.chain(after).filter_map(|other| Some((other, self.item(other)?)));
        let key = || self.item(position).map(|item| item.key());
        let (other, item) = others.find(|(_, item)| Some(item.key()) == key())?;
        self.remove(other);
        Some(item)
    }

    /// Deletes the item with a name. Returns the number of the call to be notified, or [`NOBODY`];
    /// none if there is no such item.
    #[inline]
    pub fn invalidate(&mut self, name: u32) -> Option<u32> {
        let position = self.positions.get(name)?.position as usize;
        if !self.contains(QUEUED, position) {
            return None;
        }
        self.remove(position);
        let may_have_call = self.contains(self.exceptional, position);
        Some(if may_have_call { self.entries[position].notify } else { NOBODY })
    }

    /// Deletes the item with a key, whatever its name is.
    #[cold]
    pub fn delete(&mut self, key: SortKey) -> Option<Broadcast> {
        let mut with_id = (0..self.entries.len()).filter(|i| self.entries[*i].id == key.id);
        let position = with_id.find(|i| self.item(*i).is_some_and(|item| item.key() == key))?;
        let item = self.item(position);
        self.remove(position);
        item
    }

    /// Prefetches the position of a name.
    #[inline]
    pub fn prefetch_name(&self, name: u32) {
        self.positions.prefetch(name);
    }

    /// Prefetches the bitmaps and the newest messages, which most packets begin with.
    #[inline]
    pub fn prefetch(&self) {
        prefetch_all(&self.bitmaps[..self.bitmaps.len().min(1024)]);
        prefetch_all(&self.messages[self.gap.start.saturating_sub(WORD)..self.gap.start]);
        prefetch(&self.entries, self.gap.start, 1);
    }

    /// Calls `take` with each item that fits, in order, and counts a transmit for it. Appends to
    /// `removed` the finished items that a call waits for, and the replaced ones. Returns the bytes
    /// used, with overheads.
    pub fn fill(
        &mut self,
        budget: Budget,
        removed: &mut SmallVec<[Removal; 2]>,
        take: impl FnMut(Message),
    ) -> u32 {
        let mut all_sent = SmallVec::new();
        let used = self.select(budget, &mut all_sent, take);
        // Transmits are counted at the end, so that no item is taken twice.
        let mut any_exceptional = false;
        for &Sent { transmits, word, items } in &all_sent {
            self.bitmaps[self.tiers[usize::from(transmits)].items.word(word as usize)] &= !items;
            any_exceptional |= self.bitmaps[self.exceptional.word(word as usize)] & items != 0;
            if u32::from(transmits) + 1 < budget.transmit_limit {
                self.add_to_tier(transmits + 1, word, items);
            } else {
                self.bitmaps[QUEUED.word(word as usize)] &= !items;
                self.len -= items.count_ones();
            }
        }
        for sent in all_sent.iter().filter(|_| any_exceptional) {
            let mut items = sent.items & self.bitmaps[self.exceptional.word(sent.word as usize)];
            while let Some(bit) = items.checked_ilog2() {
                items ^= 1 << bit;
                let position = sent.word as usize * WORD + bit as usize;
                if !self.contains(QUEUED, position) {
                    removed.push(Removal::Finished(self.entries[position].notify));
                } else if let Some(old) = self.remove_equal(position) {
                    removed.extend(self.item(position).map(|by| Removal::Replaced(old, by)));
                }
            }
        }
        used
    }

    /// Calls `take` with each item that fits, in order, and appends it to `sent`. Returns the bytes
    /// used, with overheads.
    #[inline]
    fn select(
        &mut self,
        budget: Budget,
        sent: &mut SmallVec<[Sent; 64]>,
        mut take: impl FnMut(Message),
    ) -> u32 {
        let (bitmaps, by_len) = (&self.bitmaps[..], &self.by_len[..]);
        let shortest = by_len.last().map_or(0, |(len, _)| *len);
        let mut used = 0;
        // The words of a tier that have queued items, with these items; the newest first.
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
                    if !budget.fits(used, len) {
                        break;
                    }
                    let items = of_tier & bitmaps[of_len.word(word as usize)];
                    if items == 0 {
                        continue;
                    }
                    let (messages, mut left) = (&self.messages[word as usize * WORD..], items);
                    while left != 0 && budget.fits(used, len) {
                        take(messages[left.ilog2() as usize]);
                        left ^= 1 << left.ilog2();
                        used += budget.overhead + len;
                    }
                    sent.push(Sent { transmits, word, items: items ^ left });
                }
            }
            if !budget.fits(used, shortest) {
                break;
            }
        }
        used
    }
}
