//! The member lists of in-flight push/pull syncs, stored as row snapshots.
//!
//! A snapshot must stay valid while the baseline and columns change. Before a member's baseline
//! changes, or a column that is set in the snapshot is freed, the affected state is saved in the
//! snapshot as an exception.

use wavetank_protocol::{
    member::{MemberId, MemberStateId},
    order::MemberOrder,
    view::{PlainTable, PushPullStateId, Snapshots},
};

use super::{Baseline, Column, TILE_COLUMNS, UNKNOWN, Views};
use crate::Slot;

/// A snapshot of a node's view at the time it sent its member list.
#[derive(Debug, Default)]
pub(super) struct PushPullState {
    in_use: bool,
    /// The sender's row, with one word for each tile that existed at the time.
    pub(super) row: Vec<u64>,
    /// The sender's states for members whose baseline or column has changed since.
    pub(super) exceptions: Vec<(MemberId, MemberStateId)>,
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

    /// Saves a member's state as an exception unless one already exists. The oldest exception is
    /// the state that was sent.
    fn add_exception(&mut self, member: MemberId, member_state: MemberStateId) {
        if self.exceptions.iter().all(|(m, _)| *m != member) {
            self.exceptions.push((member, member_state));
        }
    }
}

impl Snapshots for Views {
    fn import(&mut self, table: PlainTable, order: MemberOrder) -> PushPullStateId {
        let bound = table.iter().last().map_or(0, |(member, _)| member.index() + 1);
        self.baseline.resize(self.baseline.len().max(bound), Baseline::UNKNOWN);
        let id = self.reserve_state();
        let state = &mut self.push_pull_states[id as usize];
        (state.private_table, state.order) = (Some(table), order);
        PushPullStateId(id)
    }

    fn export(&self, id: PushPullStateId) -> Vec<(MemberId, MemberStateId)> {
        let state = &self.push_pull_states[id.0 as usize];
        let all = (0..self.baseline.len() as u32).map(MemberId);
        let mut entries: Vec<_> =
            all.map(|member| (member, self.state_id_in(state, member))).collect();
        entries.retain(|(_, member_state)| *member_state != UNKNOWN);
        state.order.sort_by_position(&mut entries, |(member, _)| *member);
        entries
    }

    fn release(&mut self, id: PushPullStateId) {
        Self::release(self, id);
    }
}

impl Views {
    /// Returns the ID of an empty snapshot.
    fn reserve_state(&mut self) -> u32 {
        let id = self.free_push_pull_states.pop().unwrap_or_else(|| {
            self.push_pull_states.push(PushPullState::default());
            self.push_pull_states.len() as u32 - 1
        });
        let state = &mut self.push_pull_states[id as usize];
        state.in_use = true;
        state.exceptions.clear();
        state.row.clear();
        id
    }

    /// Takes a snapshot of a slot's view.
    pub(super) fn copy_for_push_pull(
        &mut self,
        slot: Slot,
        order: &MemberOrder,
    ) -> PushPullStateId {
        let id = self.reserve_state();
        let state = &mut self.push_pull_states[id as usize];
        state.private_table = self.private_tables.get(&slot).map(|own| own.table.clone());
        if state.private_table.is_none() {
            let row = &self.words[slot.index() * self.tiles_per_row..];
            state.row.extend(self.tiles.iter().zip(row).map(|(tile, word)| word & tile.live));
        }
        state.order.clone_from(order);
        PushPullStateId(id)
    }

    /// Frees a member list. Its ID may be reused.
    pub fn release(&mut self, id: PushPullStateId) {
        let state = &mut self.push_pull_states[id.0 as usize];
        debug_assert!(state.in_use, "a member list is freed once");
        state.in_use = false;
        state.private_table = None;
        self.free_push_pull_states.push(id.0);
    }

    /// Returns the number of member lists in use.
    pub fn push_pull_states_in_use(&self) -> usize {
        self.push_pull_states.len() - self.free_push_pull_states.len()
    }

    /// Returns a member's state in a snapshot.
    #[inline]
    pub(super) fn state_id_in(&self, state: &PushPullState, member: MemberId) -> MemberStateId {
        if let Some(table) = &state.private_table {
            return table.get(member).unwrap_or(UNKNOWN);
        }
        if let Some((_, member_state)) = state.exceptions.iter().find(|(m, _)| *m == member) {
            return *member_state;
        }
        self.state_id_with_bits(self.baseline(member), |column| state.has_bit(column))
    }

    /// Saves the state of a column that is about to be freed in every snapshot that has its bit
    /// set.
    pub(super) fn keep_freed_column(&mut self, id: u32) {
        let Column { member, state: member_state, .. } = self.columns[id as usize];
        for state in self.push_pull_states.iter_mut().filter(|state| state.in_use) {
            if state.clear_bit(id) {
                state.add_exception(member, member_state);
            }
        }
    }

    /// Saves a member's old baseline in every snapshot that uses it, before a column replaces it.
    pub(super) fn keep_old_baseline(&mut self, id: u32) {
        let member = self.columns[id as usize].member;
        let Baseline { state: member_state, first_column, .. } = self.baseline[member.index()];
        let mut states = std::mem::take(&mut self.push_pull_states);
        let rows = states.iter_mut().filter(|s| s.in_use && s.private_table.is_none());
        for state in rows {
            if self.find_column(first_column, |column| state.has_bit(column)).is_none() {
                state.add_exception(member, member_state);
            }
            state.clear_bit(id);
        }
        self.push_pull_states = states;
    }
}
