//! A map from members to large values, for measurements that every change of a record updates.

use wavetank_protocol::{member::MemberId, prefetch::prefetch_all};

/// A map whose values are contiguous, so that they share a few memory pages. It grows on demand.
#[derive(Debug)]
pub struct ByMember<T> {
    /// The position of each member's value, or [`NO_POSITION`] if it never had one.
    positions: Vec<u32>,
    values: Vec<Option<T>>,
}

const NO_POSITION: u32 = u32::MAX;

impl<T> Default for ByMember<T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T> ByMember<T> {
    /// Creates an empty map.
    pub const fn new() -> Self {
        Self { positions: Vec::new(), values: Vec::new() }
    }

    #[inline]
    fn position(&self, member: MemberId) -> usize {
        self.positions.get(member.index()).copied().unwrap_or(NO_POSITION) as usize
    }

    /// Returns a member's value.
    #[inline]
    pub fn get(&self, member: MemberId) -> Option<&T> {
        self.values.get(self.position(member))?.as_ref()
    }

    /// Prefetches a member's value.
    #[inline]
    pub fn prefetch(&self, member: MemberId) {
        prefetch_all(self.values.get(self.position(member)).map_or(&[], std::slice::from_ref));
    }

    /// Returns a member's value mutably.
    #[inline]
    pub fn get_mut(&mut self, member: MemberId) -> Option<&mut T> {
        let position = self.position(member);
        self.values.get_mut(position)?.as_mut()
    }

    /// Returns a member's value, and creates it first if it is missing.
    #[inline]
    pub fn get_or_insert_with(&mut self, member: MemberId, new: impl FnOnce() -> T) -> &mut T {
        if self.position(member) == NO_POSITION as usize {
            self.positions.resize(self.positions.len().max(member.index() + 1), NO_POSITION);
            self.positions[member.index()] = self.values.len() as u32;
            self.values.push(None);
        }
        self.values[self.positions[member.index()] as usize].get_or_insert_with(new)
    }

    /// Removes and returns a member's value.
    pub fn remove(&mut self, member: MemberId) -> Option<T> {
        let position = self.position(member);
        self.values.get_mut(position)?.take()
    }

    /// Calls `keep` with each value in ascending member order, and removes those that it rejects.
    pub fn retain(&mut self, mut keep: impl FnMut(MemberId, &mut T) -> bool) {
        for (member, &position) in (0..).map(MemberId).zip(&self.positions) {
            if let Some(value) = self.values.get_mut(position as usize) {
                value.take_if(|value| !keep(member, value));
            }
        }
    }

    /// Calls `visit` with each value in ascending member order.
    pub fn for_each(&mut self, mut visit: impl FnMut(MemberId, &mut T)) {
        self.retain(|member, value| {
            visit(member, value);
            true
        });
    }
}
