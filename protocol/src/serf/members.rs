//! Serf's member table, which stores each member's status and the Lamport time of that status.
//!
//! Almost all records are identical across nodes, so they are interned ([`RecordInterner`]). The
//! simulation keeps the tables of record IDs in the same kind of store as memberlist's member lists
//! ([`SerfOutbox::Members`]). Each node stores only a [`MemberSummary`]: counts, the lists of
//! failed and left members, and the table's encoded length.

use super::{SerfOutbox, lamport::LTime, status::Status};
use crate::{
    intern::{IdSet, InternTable, LiveIds},
    member::{AttributesId, Interner, MemberId, MemberStateId},
    prefetch::prefetch,
    rng::Rng,
    serf::wire::len,
    swim::{Env, Includes},
    table::Table,
    time::Time,
    view::View,
};

/// A member's record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Record {
    /// `statusLTime`: Lamport time of the newest intent about the member.
    pub ltime: LTime,
    /// The member's address, metadata and protocol version.
    pub attributes: AttributesId,
    /// The member's status, or `None` if there is no record.
    pub status: Status,
}

/// The placeholder for a member that has no record.
pub const NO_RECORD: Record =
    Record { ltime: 0, attributes: Interner::NO_ATTRIBUTES, status: Status::None };

/// Assigns an ID to every record that any node has had. The IDs have the type `MemberStateId` so
/// that a [`View`] can store them. The low bits of an ID are the status, so a change of status
/// needs no lookup.
#[derive(Debug, Default)]
pub struct RecordInterner(InternTable<(LTime, AttributesId)>);

const STATUS_BITS: u32 = 3;
const STATUS_MASK: u32 = (1 << STATUS_BITS) - 1;

impl RecordInterner {
    /// Returns the record with the given ID.
    #[inline]
    pub fn get(&self, id: MemberStateId) -> Record {
        let (ltime, attributes) = self.0[id.0 >> STATUS_BITS];
        let status = match id.0 & STATUS_MASK {
            0 => Status::None,
            1 => Status::Alive,
            2 => Status::Leaving,
            3 => Status::Left,
            _ => Status::Failed,
        };
        Record { ltime, attributes, status }
    }

    /// Prefetches the record with the given ID.
    #[inline]
    pub(super) fn prefetch(&self, id: MemberStateId) {
        self.0.prefetch(id.0 >> STATUS_BITS);
    }

    /// Returns a record's ID, assigning one if the record is new. `old` is the record that it
    /// replaces, if any.
    #[inline]
    pub fn intern(&mut self, record: Record, old: Option<MemberStateId>) -> MemberStateId {
        let entry = (record.ltime, record.attributes);
        let same = old.map(|old| old.0 >> STATUS_BITS).filter(|&index| self.0[index] == entry);
        let index = same.unwrap_or_else(|| self.0.intern(entry));
        MemberStateId(index << STATUS_BITS | record.status as u32)
    }

    /// Frees the records that are not live, and marks the attributes of the others.
    pub(super) fn retain(&mut self, live: &mut LiveIds) {
        let mut entries = IdSet::default();
        for id in live.records.iter() {
            entries.insert(id >> STATUS_BITS);
            live.attributes.insert(self.get(MemberStateId(id)).attributes.0);
        }
        self.0.retain(&entries);
    }
}

/// A failed or left member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(C, packed(4))]
pub struct FailedOrLeft {
    /// The member's ID.
    pub member: MemberId,
    /// When the member failed or left (`leaveTime`).
    pub since: Time,
}

/// A list of failed or left members, in the same order as in Serf: removing an entry moves the last
/// entry into its place.
#[derive(Clone, Debug, Default)]
pub struct SwapRemoveList {
    list: Vec<FailedOrLeft>,
    /// The index of each member.
    positions: Table<u32>,
}

impl SwapRemoveList {
    /// Returns all entries in order.
    pub fn all(&self) -> &[FailedOrLeft] {
        &self.list
    }

    /// Prefetches the memory needed to push a member, or to find it.
    #[inline]
    pub(super) fn prefetch_position(&self, member: MemberId) {
        self.positions.prefetch(member.0);
        prefetch(&self.list, self.list.len().wrapping_sub(1), 1);
    }

    /// Prefetches the memory needed to take a member, if `earlier` others are taken before it.
    #[inline]
    pub(super) fn prefetch_for_take(&self, member: MemberId, earlier: usize) {
        if let Some(&position) = self.positions.get(member.0) {
            prefetch(&self.list, position as usize, 1);
        }
        if let Some(moved) = self.list.iter().nth_back(earlier) {
            self.positions.prefetch(moved.member.0);
        }
    }

    pub(super) fn push(&mut self, entry: FailedOrLeft) {
        if self.list.len() == self.list.capacity() {
            self.list.reserve_exact(self.list.len() / 4 + 2);
        }
        self.positions.insert(entry.member.0, self.list.len() as u32);
        self.list.push(entry);
    }

    pub(super) fn take(&mut self, member: MemberId) -> Option<FailedOrLeft> {
        let position = self.positions.remove(member.0)?;
        let removed = self.list.swap_remove(position as usize);
        if let Some(moved) = self.list.get(position as usize) {
            self.positions.insert(moved.member.0, position);
        } else if self.list.is_empty() {
            self.list.shrink_to(2);
        }
        Some(removed)
    }
}

/// Counts and lists that a node maintains alongside its member table.
#[derive(Clone, Debug, Default)]
pub struct MemberSummary {
    /// Number of records by status.
    counts: [u32; 5],
    /// `failedMembers`.
    pub(super) failed: SwapRemoveList,
    /// `leftMembers`.
    pub(super) left: SwapRemoveList,
    /// Encoded size of all names and status times in a push/pull sync, in bytes.
    encoded_len: u64,
    /// Exclusive upper bound on the IDs of all members that have been in the table.
    id_bound: u32,
}

impl MemberSummary {
    /// Returns the summary for a converged cluster, along with each member's record ID. All members
    /// are alive and joined in order. `attributes` are those of the members from `first` on.
    pub fn converged(
        interner: &Interner,
        first: MemberId,
        attributes: &[AttributesId],
        records: &mut RecordInterner,
    ) -> (Self, Vec<MemberStateId>) {
        let (mut summary, mut ids) = (Self::default(), Vec::with_capacity(attributes.len()));
        for (member, &attributes) in (first.0..).map(MemberId).zip(attributes) {
            let ltime = (member.0 - first.0).into();
            let record = Record { ltime, attributes, status: Status::Alive };
            summary.count_change(interner, member, NO_RECORD, record);
            ids.push(records.intern(record, None));
        }
        (summary, ids)
    }

    /// Returns the number of records of any status (`len(members)`).
    #[inline]
    pub fn len(&self) -> u32 {
        self.counts.iter().sum()
    }

    /// Returns whether the table is empty.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the number of records with the given status.
    pub fn count(&self, status: Status) -> u32 {
        self.counts[status as usize]
    }

    /// Returns the encoded size of all names and status times in a push/pull sync, in bytes.
    pub fn encoded_len(&self) -> u64 {
        self.encoded_len
    }

    /// Returns the failed members, in the same order as Serf.
    pub fn failed(&self) -> &[FailedOrLeft] {
        self.failed.all()
    }

    /// Returns the left members, in the same order as Serf.
    pub fn left(&self) -> &[FailedOrLeft] {
        self.left.all()
    }

    /// Updates counts and length for a record that changes from `old` to `new`.
    fn count_change(&mut self, interner: &Interner, member: MemberId, old: Record, new: Record) {
        let is_resized =
            old.ltime != new.ltime || old.status == Status::None || new.status == Status::None;
        for (record, sign) in [(old, -1), (new, 1)] {
            if record.status != Status::None {
                let count = &mut self.counts[record.status as usize];
                *count = count.wrapping_add_signed(sign);
                if is_resized {
                    let bytes =
                        i64::from(len::status_entry(interner.name_len(member), record.ltime));
                    self.encoded_len =
                        self.encoded_len.wrapping_add_signed(i64::from(sign) * bytes);
                }
            }
        }
        self.id_bound = self.id_bound.max(member.0 + 1);
    }

    /// Replaces a member's record and returns the old one. Pass [`NO_RECORD`] to remove it. The
    /// caller must update the lists of failed and left members.
    pub(super) fn set<V, O: SerfOutbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        member: MemberId,
        record: Record,
    ) -> Record {
        let old_id = env.out.members().get(member);
        let old = old_id.map_or(NO_RECORD, |id| env.world.delegates.part().records.get(id));
        if old == record {
            return old;
        }
        self.count_change(&env.world.interner, member, old, record);
        if record.status == Status::None {
            env.out.members().forget(member);
        } else {
            let id = env.world.delegates.part_mut().records.intern(record, old_id);
            env.out.members().set(member, id);
        }
        old
    }

    /// Picks a member uniformly at random, regardless of status.
    pub(super) fn random_member<V, O: SerfOutbox>(
        &self,
        env: &mut Env<'_, V, O>,
        rng: &mut impl Rng,
    ) -> (MemberId, Record) {
        // Redraw IDs that have no record, so that all records are equally likely.
        loop {
            let member = MemberId(rng.below(self.id_bound));
            let record = member_record(env, member);
            if record.status != Status::None {
                return (member, record);
            }
        }
    }
}

/// Returns the current node's record of a member, or [`NO_RECORD`] if there is none.
#[inline]
pub(super) fn member_record<V, O: SerfOutbox>(env: &mut Env<'_, V, O>, member: MemberId) -> Record {
    let id = env.out.members().get(member);
    id.map_or(NO_RECORD, |id| env.world.delegates.part().records.get(id))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::RngKeys;

    /// The list has the same order as Go's slice.
    #[test]
    fn the_last_entry_takes_the_position_of_a_removed_one() {
        let mut rng = RngKeys::new(3).stream(1);
        let (mut list, mut plain) = (SwapRemoveList::default(), Vec::<FailedOrLeft>::new());
        let mut longest = 0;
        for step in 0..20_000u64 {
            let member = MemberId(rng.below(200));
            let position = plain.iter().position(|entry| entry.member == member);
            // The list alternately grows and shrinks.
            let grows = step % 2_000 < 1_000;
            match position {
                Some(i) if !grows || rng.below(4) == 0 => {
                    assert_eq!(list.take(member), Some(plain.swap_remove(i)));
                }
                None if grows => {
                    let entry = FailedOrLeft { member, since: Time(step) };
                    list.push(entry);
                    plain.push(entry);
                }
                None => assert_eq!(list.take(member), None),
                Some(_) => {}
            }
            assert_eq!(list.all(), plain);
            longest = longest.max(plain.len());
        }
        assert!(longest > 64);
    }

    #[test]
    fn equal_records_share_an_id() {
        let mut records = RecordInterner::default();
        let record =
            |ltime, status| Record { ltime, attributes: AttributesId(ltime as u32), status };
        let mut old = None;
        for ltime in [4, 5, u64::MAX, 4] {
            for status in [Status::Alive, Status::Leaving, Status::Left, Status::Failed] {
                let id = records.intern(record(ltime, status), old);
                assert_eq!(records.get(id), record(ltime, status));
                assert_eq!(records.intern(record(ltime, status), None), id);
                old = Some(id);
            }
        }
    }
}
