//! A single node's view, backed by the shared storage.

use wavetank_protocol::{
    member::{AddressId, Interner, MemberId, MemberStateId},
    order::MemberOrder,
    view::{PushPullStateId, View},
};

use super::{UNKNOWN, Views, each_column};
use crate::Slot;

/// The view of the node on `slot`, backed by the shared [`Views`].
#[derive(Debug)]
pub struct NodeView<'a> {
    pub(super) views: &'a mut Views,
    pub(super) slot: Slot,
}

impl View for NodeView<'_> {
    #[inline]
    fn get(&self, member: MemberId) -> Option<MemberStateId> {
        self.views.get(self.slot, member)
    }

    #[inline]
    fn prefetch(&self, member: MemberId) {
        self.views.prefetch_member(member);
    }

    /// Skips the lookup while address IDs equal member IDs, which saves one cache miss per gossip
    /// target.
    #[inline]
    fn address(&self, interner: &Interner, member: MemberId) -> Option<AddressId> {
        if self.views.addresses_match_members {
            return Some(AddressId(member.0));
        }
        let baseline = self.views.baseline(member);
        if baseline.is_unanimous() && self.views.has_row(self.slot) {
            return (baseline.state != UNKNOWN).then_some(baseline.address);
        }
        let attributes = interner.state(self.get(member)?).attributes;
        Some(interner.attributes(attributes).address)
    }

    fn set(&mut self, member: MemberId, state: MemberStateId) {
        self.views.set(self.slot, member, state);
    }

    fn forget(&mut self, member: MemberId) {
        self.views.set(self.slot, member, UNKNOWN);
    }

    fn is_dense(&self, n: u32) -> bool {
        let beyond = n..self.views.baseline.len() as u32;
        self.views.known_count(self.slot) == n
            && beyond.map(MemberId).all(|m| self.get(m).is_none())
    }

    fn members(&self, out: &mut Vec<MemberId>) {
        let all = (0..self.views.baseline.len() as u32).map(MemberId);
        out.extend(all.filter(|m| self.get(*m).is_some()));
    }

    fn copy_for_push_pull(&mut self, order: &MemberOrder) -> PushPullStateId {
        self.views.copy_for_push_pull(self.slot, order)
    }

    fn differences(
        &mut self,
        theirs: PushPullStateId,
        also: &mut dyn Iterator<Item = MemberId>,
        out: &mut Vec<(MemberId, MemberStateId)>,
    ) {
        let (views, slot) = (&mut *self.views, self.slot);
        let first = out.len();
        let mut candidates = std::mem::take(&mut views.candidates);
        candidates.clear();
        let theirs = &views.push_pull_states[theirs.0 as usize];
        let mut compare = |member, asked| {
            let state = views.state_id_in(theirs, member);
            if state != UNKNOWN && (asked || state != views.state_id(slot, member)) {
                out.push((member, state));
            }
        };
        let has_rows = theirs.private_table.is_none() && views.has_row(slot);
        if has_rows {
            candidates.extend(theirs.exceptions.iter().map(|(member, _)| (*member, false)));
            for (t, (tile, word)) in views.tiles.iter().zip(views.row(slot)).enumerate() {
                let their_word = theirs.row.get(t).copied().unwrap_or(0);
                each_column(t, (their_word ^ word) & tile.live, |column| {
                    candidates.push((views.columns[column as usize].member, false));
                });
            }
        }
        // Comparing all members is faster than sorting a large fraction of them.
        if has_rows && candidates.len() <= views.baseline.len() / 4 {
            candidates.extend(also.map(|member| (member, true)));
            // A member's entry from `also` sorts first, so that `dedup` keeps it.
            candidates.sort_unstable_by_key(|&(member, asked)| (member, !asked));
            candidates.dedup_by_key(|c| c.0);
            for &(member, asked) in &candidates {
                compare(member, asked);
            }
        } else {
            let mut also = also.peekable();
            for member in (0..views.baseline.len() as u32).map(MemberId) {
                compare(member, also.next_if_eq(&member).is_some());
            }
        }
        theirs.order.sort_by_position(&mut out[first..], |(m, _)| *m);
        views.candidates = candidates;
    }
}
