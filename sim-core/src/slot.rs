//! The number of a slot.

use std::fmt;

/// The place of a node in the simulated cluster. Slots are numbered from 0, group after group.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Slot(pub u32);

#[expect(clippy::inline_always, reason = "tests run unoptimised")]
impl Slot {
    /// The slot at this index of a table of all slots.
    #[inline(always)]
    pub const fn at(index: usize) -> Self {
        Self(index as u32)
    }

    /// Its index in a table of all slots.
    #[inline(always)]
    pub const fn index(self) -> usize {
        self.0 as usize
    }

    /// All slots of a table of this length, ascending.
    #[inline(always)]
    pub fn all(len: usize) -> impl DoubleEndedIterator<Item = Self> + Clone {
        (0..len as u32).map(Self)
    }
}

/// For packed words and the numbers of random streams.
impl From<Slot> for u64 {
    #[expect(clippy::inline_always, reason = "tests run unoptimised")]
    #[inline(always)]
    fn from(slot: Slot) -> Self {
        slot.0 as Self
    }
}

/// The bare number.
impl fmt::Display for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

/// The bare number, so that lists of slots in messages stay short.
impl fmt::Debug for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}
