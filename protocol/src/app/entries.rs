//! What applications replicate: a store of entries, of which each node has a copy.
//!
//! A silence, a notification about a group of alerts, an instance in dskit's ring: each is a key
//! with a version, and a greater version replaces a smaller one. A message contains one or more
//! entries. Its content is stored once for all nodes, and released when no queue and no packet
//! refers to it any more ([`Messages::sweep`]).

use smallvec::SmallVec;

use crate::belief::Interner;

/// One version of a key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Entry {
    /// The number of the key, the same for all nodes.
    pub key: u32,
    /// A greater version replaces a smaller one; 0 stands for no entry.
    pub version: u64,
    /// Its content, as far as the simulation needs it. What it means depends on the application.
    pub value: u32,
    /// Bytes that it takes in a message.
    pub len: u32,
}

impl Entry {
    /// The value of an entry of a user's program whose broadcast invalidates earlier ones of its
    /// key (`queue.go: NamedBroadcast`).
    pub const NAMED: u32 = 1;
}

/// The entries of a message.
pub type Entries = SmallVec<[Entry; 1]>;

/// Number of messages at which unused ones are released for the first time.
const FIRST_SWEEP: usize = 1 << 12;

/// All messages in use, by their number in the interner.
#[derive(Debug, Default)]
pub struct Messages {
    /// The entries of each message, by number; empty for released messages and those of other
    /// delegates.
    contents: Vec<Entries>,
    /// Number of messages that are not released.
    live: usize,
    /// With more messages than this the next sweep is wanted.
    sweep_at: usize,
}

impl Messages {
    /// Adds a message of `len` bytes and returns its number.
    pub fn add(&mut self, interner: &mut Interner, entries: Entries, len: u32) -> u32 {
        let id = interner.add_user_message(len);
        if self.contents.len() <= id as usize {
            self.contents.resize(id as usize + 1, Entries::new());
        }
        self.contents[id as usize] = entries;
        self.live += 1;
        id
    }

    /// The entries of a message; none if it is another delegate's.
    #[inline]
    pub fn entries(&self, id: u32) -> &[Entry] {
        self.contents.get(id as usize).map_or(&[], |entries| entries)
    }

    /// Number of messages that are not released.
    pub fn live(&self) -> usize {
        self.live
    }

    /// Whether there are twice as many as the last sweep left.
    #[inline]
    pub fn wants_sweep(&self) -> bool {
        self.live > self.sweep_at.max(FIRST_SWEEP)
    }

    /// Releases all messages that are not in use. `mark_used` gets a function and calls it with the
    /// number of each message in use; numbers of other delegates' messages may be among them.
    pub fn sweep(&mut self, interner: &mut Interner, mark_used: impl FnOnce(&mut dyn FnMut(u32))) {
        let mut used = vec![false; self.contents.len()];
        mark_used(&mut |id| {
            if let Some(used) = used.get_mut(id as usize) {
                *used = true;
            }
        });
        for (id, entries) in self.contents.iter_mut().enumerate() {
            if !used[id] && !entries.is_empty() {
                *entries = Entries::new();
                interner.release_user_message(id as u32);
                self.live -= 1;
            }
        }
        self.sweep_at = 2 * self.live;
    }
}

/// Copies of stores that are being sent in push/pulls. The state with the id `i` is `slots[i - 1]`;
/// 0 is no state.
#[derive(Debug, Default)]
pub struct States {
    slots: Vec<Vec<Entry>>,
    free: Vec<u32>,
}

impl States {
    /// Adds the state with these entries and returns its id.
    pub fn add(&mut self, entries: impl Iterator<Item = Entry>) -> u32 {
        let i = self.free.pop().unwrap_or_else(|| {
            self.slots.push(Vec::new());
            self.slots.len() as u32 - 1
        });
        self.slots[i as usize].extend(entries);
        i + 1
    }

    /// The entries of a state; none for the id 0.
    pub fn entries(&self, id: u32) -> &[Entry] {
        id.checked_sub(1).map_or(&[], |i| &self.slots[i as usize])
    }

    /// Releases a state when its stream has ended.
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
    fn unused_messages_are_released_and_their_numbers_used_again() {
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
