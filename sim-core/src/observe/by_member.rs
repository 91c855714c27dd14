//! A map from members to large values, for measurements that every change of a record updates.

use wavetank_protocol::{member::MemberId, prefetch::prefetch_all};

/// A map that is indexed directly by member ID. It grows on demand.
#[derive(Debug)]
pub struct ByMember<T>(Vec<Option<Box<T>>>);

impl<T> Default for ByMember<T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T> ByMember<T> {
    /// Creates an empty map.
    pub const fn new() -> Self {
        Self(Vec::new())
    }

    /// Returns a member's value.
    #[inline]
    pub fn get(&self, member: MemberId) -> Option<&T> {
        self.0.get(member.index())?.as_deref()
    }

    /// Prefetches a member's value.
    #[inline]
    pub fn prefetch(&self, member: MemberId) {
        prefetch_all(self.get(member).map_or(&[], std::slice::from_ref));
    }

    /// Returns a member's value mutably.
    #[inline]
    pub fn get_mut(&mut self, member: MemberId) -> Option<&mut T> {
        self.0.get_mut(member.index())?.as_deref_mut()
    }

    /// Returns a member's value, and creates it first if it is missing.
    #[inline]
    pub fn get_or_insert_with(&mut self, member: MemberId, new: impl FnOnce() -> T) -> &mut T {
        if self.0.len() <= member.index() {
            self.0.resize_with(member.index() + 1, || None);
        }
        self.0[member.index()].get_or_insert_with(|| Box::new(new()))
    }

    /// Removes and returns a member's value.
    pub fn remove(&mut self, member: MemberId) -> Option<Box<T>> {
        self.0.get_mut(member.index())?.take()
    }

    /// Iterates over the members and their values, in ascending order.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = (MemberId, &mut T)> {
        let all = (0..).map(MemberId).zip(&mut self.0);
        all.filter_map(|(member, value)| Some((member, value.as_deref_mut()?)))
    }

    /// Keeps only the values for which `keep` returns `true`. Visits them in ascending order.
    pub fn retain(&mut self, mut keep: impl FnMut(MemberId, &mut T) -> bool) {
        for (member, value) in (0..).map(MemberId).zip(&mut self.0) {
            value.take_if(|value| !keep(member, value));
        }
    }
}
