//! Slot numbers, which identify nodes in the simulated cluster.

use std::fmt;

/// A node's position in the simulated cluster. Slots are numbered from 0, group by group.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Slot(pub u32);

#[expect(clippy::inline_always, reason = "tests run unoptimized")]
impl Slot {
    /// Returns the slot at an index in a per-slot table.
    #[inline(always)]
    pub const fn at(index: usize) -> Self {
        Self(index as u32)
    }

    /// Returns the slot's index in a per-slot table.
    #[inline(always)]
    pub const fn index(self) -> usize {
        self.0 as usize
    }

    /// Iterates over the first `len` slots in ascending order.
    #[inline(always)]
    pub fn all(len: usize) -> impl DoubleEndedIterator<Item = Self> + Clone {
        (0..len as u32).map(Self)
    }
}

/// Widens a slot for use in packed words and RNG stream numbers.
impl From<Slot> for u64 {
    #[expect(clippy::inline_always, reason = "tests run unoptimized")]
    #[inline(always)]
    fn from(slot: Slot) -> Self {
        slot.0 as Self
    }
}

/// Formats the slot as a plain number.
impl fmt::Display for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

/// Formats the slot as a plain number, to keep slot lists in messages short.
impl fmt::Debug for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}
