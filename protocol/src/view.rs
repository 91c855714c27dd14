//! A node's view: its state for each member, kept in a store that the caller owns.
//!
//! The node itself stores its probe cursor, queue, timers and suspicions. [`PlainTable`] is the
//! simplest store, with one entry per member. A node on a real network uses it, and tests compare the
//! simulator's shared store against it.

use crate::{
    member::{AddressId, Interner, MemberId, MemberStateId},
    order::MemberOrder,
};

/// The ID of a view snapshot taken for a push/pull sync. The store keeps the snapshot until it is
/// released.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PushPullStateId(pub u32);

/// One node's view of the cluster.
pub trait View {
    /// Returns a member's state, or `None` if the member is unknown.
    fn get(&self, member: MemberId) -> Option<MemberStateId>;

    /// Hints that a member's state will be read soon.
    #[inline]
    fn prefetch(&self, _member: MemberId) {}

    /// Returns a member's address, or `None` if the member is unknown.
    #[inline]
    fn address(&self, interner: &Interner, member: MemberId) -> Option<AddressId> {
        let attributes = interner.state(self.get(member)?).attributes;
        Some(interner.attributes(attributes).address)
    }

    /// Sets a member's state, adding the member if it is unknown.
    fn set(&mut self, member: MemberId, state: MemberStateId);

    /// Removes a member from the view.
    fn forget(&mut self, member: MemberId);

    /// Returns whether the known members are exactly `0 .. n`.
    fn is_dense(&self, n: u32) -> bool;

    /// Appends the known members in ascending order.
    fn members(&self, out: &mut Vec<MemberId>);

    /// Takes a snapshot of the view and the member list order to send in a push/pull sync.
    fn copy_for_push_pull(&mut self, order: &MemberOrder) -> PushPullStateId;

    /// Appends the member states in the snapshot `theirs` that differ from this view, in the order
    /// of the sender's member list. States for the members in `also`, which must be strictly
    /// ascending, are appended even if they match.
    fn differences(
        &mut self,
        theirs: PushPullStateId,
        also: &mut dyn Iterator<Item = MemberId>,
        out: &mut Vec<(MemberId, MemberStateId)>,
    );
}

/// A store of view snapshots, from which the codec reads and to which it adds the member lists of
/// push/pull syncs.
pub trait Snapshots {
    /// Adds a snapshot. An empty `order` stands for ascending member IDs.
    fn import(&mut self, table: PlainTable, order: MemberOrder) -> PushPullStateId;

    /// Returns the entries of a snapshot, in the order of its member list.
    fn export(&self, id: PushPullStateId) -> Vec<(MemberId, MemberStateId)>;

    /// Releases a snapshot so that its ID can be reused.
    fn release(&mut self, id: PushPullStateId);
}

/// The simplest view store: a vector with one state per member.
#[derive(Clone, Debug, Default)]
pub struct PlainTable {
    entries: Vec<MemberStateId>,
    known: u32,
}

/// The entry for an unknown member.
const UNKNOWN: MemberStateId = MemberStateId(u32::MAX);

/// The view snapshots and member list orders of in-flight push/pull syncs.
#[derive(Clone, Debug, Default)]
pub struct PushPullStates {
    lists: Vec<(PlainTable, MemberOrder)>,
    free: Vec<u32>,
}

impl Snapshots for PushPullStates {
    fn import(&mut self, table: PlainTable, order: MemberOrder) -> PushPullStateId {
        let id = self.reserve();
        self.lists[id.0 as usize] = (table, order);
        id
    }

    fn export(&self, id: PushPullStateId) -> Vec<(MemberId, MemberStateId)> {
        let (table, order) = &self.lists[id.0 as usize];
        let mut entries: Vec<_> = table.iter().collect();
        order.sort_by_position(&mut entries, |(member, _)| *member);
        entries
    }

    fn release(&mut self, id: PushPullStateId) {
        debug_assert!(!self.free.contains(&id.0));
        self.free.push(id.0);
    }
}

impl PushPullStates {
    fn reserve(&mut self) -> PushPullStateId {
        PushPullStateId(self.free.pop().unwrap_or_else(|| {
            self.lists.push((PlainTable::default(), MemberOrder::default()));
            self.lists.len() as u32 - 1
        }))
    }

    /// Returns the number of snapshots that have not been released.
    pub fn in_use(&self) -> usize {
        self.lists.len() - self.free.len()
    }
}

impl PlainTable {
    /// Creates a table with the given states for members `0 .. states.len()`.
    pub fn of(states: Vec<MemberStateId>) -> Self {
        Self { known: states.len() as u32, entries: states }
    }

    /// Returns the table as a [`View`] that stores its push/pull snapshots in `states`.
    pub fn view<'a>(&'a mut self, states: &'a mut PushPullStates) -> PlainView<'a> {
        PlainView { table: self, states }
    }

    /// Returns the number of known members.
    pub fn member_count(&self) -> u32 {
        self.known
    }

    /// Returns a member's state, or `None` if the member is unknown.
    #[inline]
    pub fn get(&self, member: MemberId) -> Option<MemberStateId> {
        self.entries.get(member.index()).copied().filter(|b| *b != UNKNOWN)
    }

    /// Sets a member's state. Passing `MemberStateId(u32::MAX)` removes the member.
    #[inline]
    pub fn set(&mut self, member: MemberId, state: MemberStateId) {
        if self.entries.len() <= member.index() {
            self.entries.resize(member.index() + 1, UNKNOWN);
        }
        let old = std::mem::replace(&mut self.entries[member.index()], state);
        self.known += u32::from(state != UNKNOWN);
        self.known -= u32::from(old != UNKNOWN);
    }

    /// Returns all entries in ascending member order.
    pub fn iter(&self) -> impl Iterator<Item = (MemberId, MemberStateId)> {
        let all = (0..).map(MemberId).zip(self.entries.iter().copied());
        all.filter(|(_, state)| *state != UNKNOWN)
    }
}

/// A [`View`] backed by a [`PlainTable`] and a store for push/pull snapshots.
#[derive(Debug)]
pub struct PlainView<'a> {
    table: &'a mut PlainTable,
    states: &'a mut PushPullStates,
}

impl View for PlainView<'_> {
    #[inline]
    fn get(&self, member: MemberId) -> Option<MemberStateId> {
        self.table.get(member)
    }

    fn set(&mut self, member: MemberId, state: MemberStateId) {
        self.table.set(member, state);
    }

    fn forget(&mut self, member: MemberId) {
        self.table.set(member, UNKNOWN);
    }

    fn is_dense(&self, n: u32) -> bool {
        self.table.known == n && self.table.iter().all(|(member, _)| member.0 < n)
    }

    fn members(&self, out: &mut Vec<MemberId>) {
        out.extend(self.table.iter().map(|(m, _)| m));
    }

    fn copy_for_push_pull(&mut self, order: &MemberOrder) -> PushPullStateId {
        let id = self.states.reserve();
        let (list, list_order) = &mut self.states.lists[id.0 as usize];
        list.entries.clone_from(&self.table.entries);
        list_order.clone_from(order);
        id
    }

    fn differences(
        &mut self,
        theirs: PushPullStateId,
        also: &mut dyn Iterator<Item = MemberId>,
        out: &mut Vec<(MemberId, MemberStateId)>,
    ) {
        let first = out.len();
        let (list, order) = &self.states.lists[theirs.0 as usize];
        let mut also = also.peekable();
        out.extend(list.iter().filter(|&(member, state)| {
            while also.next_if(|other| *other < member).is_some() {}
            also.next_if_eq(&member).is_some() || self.table.get(member) != Some(state)
        }));
        order.sort_by_position(&mut out[first..], |(m, _)| *m);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::{Rng, RngKeys};

    fn states(n: u32) -> Vec<MemberStateId> {
        (0..n).map(MemberStateId).collect()
    }

    #[test]
    fn a_table_stores_member_states_and_finds_differences_from_another() {
        let mut rng = RngKeys::new(4).stream(0);
        for round in 0..50 {
            let mut tables = [(); 3].map(|()| PlainTable::of(states(40)));
            let mut plain: Vec<Vec<MemberStateId>> = vec![states(40); 3];
            let mut pool = PushPullStates::default();
            for step in 0..60 {
                let (who, member) = (rng.below(3) as usize, MemberId(rng.below(44)));
                let state = MemberStateId(100 + rng.below(3));
                let forget = rng.below(5) == 0;
                let mut view = tables[who].view(&mut pool);
                if forget {
                    view.forget(member);
                } else {
                    view.set(member, state);
                }
                if plain[who].len() <= member.index() {
                    plain[who].resize(member.index() + 1, UNKNOWN);
                }
                plain[who][member.index()] = if forget { UNKNOWN } else { state };
                let known = plain[who].iter().filter(|b| **b != UNKNOWN).count() as u32;
                assert_eq!(tables[who].member_count(), known, "round {round}, step {step}");
                for m in 0..48 {
                    let expected = plain[who].get(m as usize).copied().filter(|b| *b != UNKNOWN);
                    assert_eq!(tables[who].get(MemberId(m)), expected);
                }
                let other = (who + 1) % 3;
                let theirs = tables[other]
                    .clone()
                    .view(&mut pool)
                    .copy_for_push_pull(&MemberOrder::default());
                let mut found = Vec::new();
                let asked = [MemberId(1), MemberId(7)];
                tables[who].view(&mut pool).differences(theirs, &mut asked.into_iter(), &mut found);
                pool.release(theirs);
                found.sort_unstable();
                let entry = |t: usize, m: u32| plain[t].get(m as usize).copied().unwrap_or(UNKNOWN);
                let expected: Vec<_> = (0..48)
                    .filter(|&m| entry(other, m) != UNKNOWN)
                    .filter(|&m| entry(other, m) != entry(who, m) || m == 1 || m == 7)
                    .map(|m| (MemberId(m), entry(other, m)))
                    .collect();
                assert_eq!(found, expected);
            }
        }
    }
}
