//! The replicated store of entries. Each node has its own copy.
//!
//! An entry is a versioned key, such as a silence, a notification for an alert group, or an
//! instance in dskit's ring. A higher version replaces a lower one. A message contains one or more
//! entries. Its content is stored once for all nodes and released when no queue or packet refers to
//! it ([`Messages::sweep`]).

use smallvec::SmallVec;
use wavetank_protocol::member::Interner;

/// One version of a key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Entry {
    /// The key's ID, which is the same on all nodes.
    pub key: u32,
    /// The version. A higher version replaces a lower one, and 0 means no entry.
    pub version: u64,
    /// The part of the content that the simulation needs. Its meaning depends on the application.
    pub value: u32,
    /// The entry's size in a message, in bytes.
    pub len: u32,
}

impl Entry {
    /// In a custom application, the value of an entry whose broadcast invalidates earlier
    /// broadcasts for the same key (`queue.go: NamedBroadcast`).
    pub const NAMED: u32 = 1;
}

/// The entries of a message.
pub type Entries = SmallVec<[Entry; 1]>;

/// Message count that triggers the first sweep of unused messages.
const FIRST_SWEEP: usize = 1 << 12;
/// Entry count that triggers the first sweep. A bulk sync can contain thousands of entries.
const FIRST_SWEEP_ENTRIES: usize = 1 << 17;

/// All messages in use, indexed by their interner ID.
#[derive(Debug, Default)]
pub struct Messages {
    /// The entries of each message, by ID. Empty for released messages and other delegates'
    /// messages.
    contents: Vec<Entries>,
    /// Number of messages that have not been released.
    live: usize,
    /// Message count above which the next sweep is due.
    sweep_at: usize,
    /// Number of entries in the messages that have not been released.
    live_entries: usize,
    /// Entry count above which the next sweep is due.
    sweep_at_entries: usize,
}

impl Messages {
    /// Adds a message of `len` bytes and returns its ID.
    pub fn add(&mut self, interner: &mut Interner, entries: Entries, len: u32) -> u32 {
        let id = interner.add_user_message(len);
        if self.contents.len() <= id as usize {
            self.contents.resize(id as usize + 1, Entries::new());
        }
        self.live_entries += entries.len();
        self.contents[id as usize] = entries;
        self.live += 1;
        id
    }

    /// Returns a message's entries, or an empty slice if it belongs to another delegate.
    #[inline]
    pub fn entries(&self, id: u32) -> &[Entry] {
        self.contents.get(id as usize).map_or(&[], |entries| entries)
    }

    /// Returns the number of messages that have not been released.
    pub fn live(&self) -> usize {
        self.live
    }

    /// Returns whether a sweep is due because the number of messages or entries has doubled since
    /// the last one.
    #[inline]
    pub fn wants_sweep(&self) -> bool {
        self.live > self.sweep_at.max(FIRST_SWEEP)
            || self.live_entries > self.sweep_at_entries.max(FIRST_SWEEP_ENTRIES)
    }

    /// Releases all unused messages.
    ///
    /// `mark_used` must call the function it receives with the ID of every message in use. It may
    /// also pass the IDs of other delegates' messages.
    pub fn sweep(&mut self, interner: &mut Interner, mark_used: impl FnOnce(&mut dyn FnMut(u32))) {
        let mut used = vec![false; self.contents.len()];
        mark_used(&mut |id| {
            if let Some(used) = used.get_mut(id as usize) {
                *used = true;
            }
        });
        for (id, entries) in self.contents.iter_mut().enumerate() {
            if !used[id] && !entries.is_empty() {
                self.live_entries -= std::mem::take(entries).len();
                interner.release_user_message(id as u32);
                self.live -= 1;
            }
        }
        self.sweep_at = 2 * self.live;
        self.sweep_at_entries = 2 * self.live_entries;
    }
}

/// Copies of stores that are in transit in push/pull syncs. State `i` is stored in `slots[i - 1]`,
/// and ID 0 means no state.
#[derive(Debug, Default)]
pub struct States {
    slots: Vec<Vec<Entry>>,
    free: Vec<u32>,
}

impl States {
    /// Adds a state with the given entries and returns its ID.
    pub fn add(&mut self, entries: impl Iterator<Item = Entry>) -> u32 {
        let i = self.free.pop().unwrap_or_else(|| {
            self.slots.push(Vec::new());
            self.slots.len() as u32 - 1
        });
        self.slots[i as usize].extend(entries);
        i + 1
    }

    /// Returns a state's entries, or an empty slice for ID 0.
    pub fn entries(&self, id: u32) -> &[Entry] {
        id.checked_sub(1).map_or(&[], |i| &self.slots[i as usize])
    }

    /// Releases a state after its TCP connection has closed.
    pub fn release(&mut self, id: u32) {
        if let Some(i) = id.checked_sub(1) {
            self.slots[i as usize].clear();
            self.free.push(i);
        }
    }
}

#[cfg(test)]
mod tests {
    use smallvec::smallvec;

    use super::*;

    #[test]
    fn a_few_large_messages_trigger_a_sweep() {
        let (mut interner, mut messages) = (Interner::new(4), Messages::default());
        for _ in 0..100 {
            messages.add(&mut interner, smallvec![Entry::default(); 2000], 50);
        }
        assert!(messages.wants_sweep());
        messages.sweep(&mut interner, |_| ());
        assert!(!messages.wants_sweep());
    }

    #[test]
    fn unused_messages_are_released_and_their_ids_are_reused() {
        let (mut interner, mut messages) = (Interner::new(4), Messages::default());
        let foreign = interner.add_user_message(9);
        let entry = |key| Entry { key, version: 1, value: 0, len: 50 };
        let all: Vec<u32> =
            (0..5000).map(|k| messages.add(&mut interner, smallvec![entry(k)], 50)).collect();
        assert!(messages.wants_sweep() && messages.entries(foreign).is_empty());
        messages.sweep(&mut interner, |used| [all[3], foreign, 1 << 30].into_iter().for_each(used));
        assert_eq!((messages.live(), messages.entries(all[3])), (1, &[entry(3)][..]));
        assert!(messages.entries(all[4]).is_empty() && !messages.wants_sweep());
        let next = messages.add(&mut interner, smallvec![entry(7), entry(8)], 100);
        assert!(all.contains(&next) && next != all[3]);
        assert_eq!((messages.entries(next).len(), interner.user_message_len(next)), (2, 100));
    }
}
