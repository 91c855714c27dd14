//! Member lists in flight in a push/pull: copies of rows.
//!
//! A copy has to keep its meaning while the baseline and the columns change. So before the baseline
//! of a member changes, or a column with a bit in the copy is freed, the belief that the copy has
//! by them is added to it as an exception.

use wavetank_protocol::{
    belief::{BeliefId, MemberId},
    order::MemberOrder,
    view::{PlainTable, PushPullStateId},
};

use super::{Baseline, Column, TILE_COLUMNS, UNKNOWN, Views};
use crate::Slot;

/// The beliefs of a node when it sent its member list.
#[derive(Debug, Default)]
pub(super) struct PushPullState {
    in_use: bool,
    /// The sender's row: a word for each tile that there was.
    pub(super) row: Vec<u64>,
    /// Its beliefs about members whose baseline or column has changed since.
    pub(super) exceptions: Vec<(MemberId, BeliefId)>,
    /// The sender's private table, if it had one.
    pub(super) private_table: Option<PlainTable>,
    /// The order of the sender's member list.
    pub(super) order: MemberOrder,
}

impl PushPullState {
    fn has_bit(&self, column: u32) -> bool {
        let word = self.row.get((column / TILE_COLUMNS) as usize);
        word.is_some_and(|word| word >> (column % TILE_COLUMNS) & 1 == 1)
    }

    /// Clears a bit. Returns whether it was set.
    fn clear_bit(&mut self, column: u32) -> bool {
        let had = self.has_bit(column);
        if had {
            self.row[(column / TILE_COLUMNS) as usize] &= !(1 << (column % TILE_COLUMNS));
        }
        had
    }

    /// Adds the belief about a member, unless there is an exception: the oldest one is the belief
    /// that was sent.
    fn add_exception(&mut self, member: MemberId, belief: BeliefId) {
        if self.exceptions.iter().all(|(m, _)| *m != member) {
            self.exceptions.push((member, belief));
        }
    }
}

impl Views {
    /// Copies the beliefs of the process on a slot.
    pub(super) fn copy_for_push_pull(
        &mut self,
        slot: Slot,
        order: &MemberOrder,
    ) -> PushPullStateId {
        let id = self.free_push_pull_states.pop().unwrap_or_else(|| {
            self.push_pull_states.push(PushPullState::default());
            self.push_pull_states.len() as u32 - 1
        });
        let state = &mut self.push_pull_states[id as usize];
        state.in_use = true;
        state.exceptions.clear();
        state.row.clear();
        state.private_table = self.private_tables.get(&slot).map(|own| own.table.clone());
        if state.private_table.is_none() {
            let row = &self.words[slot.index() * self.tiles_per_row..];
            state.row.extend(self.tiles.iter().zip(row).map(|(tile, word)| word & tile.live));
        }
        state.order.clone_from(order);
        PushPullStateId(id)
    }

    /// Frees a member list; its id may be used again.
    pub fn release(&mut self, id: PushPullStateId) {
        let state = &mut self.push_pull_states[id.0 as usize];
        debug_assert!(state.in_use, "a member list is freed once");
        state.in_use = false;
        state.private_table = None;
        self.free_push_pull_states.push(id.0);
    }

    /// Number of member lists in use.
    pub fn push_pull_states_in_use(&self) -> usize {
        self.push_pull_states.len() - self.free_push_pull_states.len()
    }

    /// The belief about a member in a copied list.
    pub(super) fn belief_in(&self, state: &PushPullState, member: MemberId) -> BeliefId {
        if let Some(table) = &state.private_table {
            return table.get(member).unwrap_or(UNKNOWN);
        }
        if let Some((_, belief)) = state.exceptions.iter().find(|(m, _)| *m == member) {
            return *belief;
        }
        self.belief_with_bits(self.baseline(member), |column| state.has_bit(column))
    }

    /// Keeps the belief of a column that is about to be freed, in all copies with its bit.
    pub(super) fn keep_freed_column(&mut self, id: u32) {
        let Column { member, belief, .. } = self.columns[id as usize];
        for state in self.push_pull_states.iter_mut().filter(|state| state.in_use) {
            if state.clear_bit(id) {
                state.add_exception(member, belief);
            }
        }
    }

    /// Keeps the old baseline of a member in all copies that have it, before a column replaces it.
    pub(super) fn keep_old_baseline(&mut self, id: u32) {
        let member = self.columns[id as usize].member;
        let Baseline { belief, first_column, .. } = self.baseline[member.index()];
        let mut states = std::mem::take(&mut self.push_pull_states);
        let rows = states.iter_mut().filter(|s| s.in_use && s.private_table.is_none());
        for state in rows {
            if self.find_column(first_column, |column| state.has_bit(column)).is_none() {
                state.add_exception(member, belief);
            }
            state.clear_bit(id);
        }
        self.push_pull_states = states;
    }
}
