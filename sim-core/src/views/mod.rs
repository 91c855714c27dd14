//! Deduplicated storage for all nodes' views: a shared baseline, plus one bit for each member state
//! that differs from it.
//!
//! Every node knows every member, so a million separate tables would hold 10^12 states, nearly all
//! identical. Instead, the *baseline* stores one state per member. Each state that differs from the
//! baseline is a *column*, and each node has a *row* with one bit per column:
//!
//! ```text
//! baseline   m0  m1  m2  m3 ...              one state per member
//! columns    (m2 is dead) (m7 is alive) ...  states that differ; 64 columns form a tile
//! row        0 1 0 0 ...                     one per node, with a bit for each column
//! ```
//!
//! Once all nodes have a column's state, it becomes the baseline and the column is reused. A new
//! process knows no members, which is far from the baseline, so it gets its own table
//! (`private_tables`) until only a few members differ. The reference mode gives every node a
//! permanent private table. It needs quadratic memory and produces the same digest.
//!
//! `node_view` implements a single node's view, and `push_pull` stores the member lists of
//! in-flight push/pull syncs.

mod node_view;
mod push_pull;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use fixedbitset::FixedBitSet;
use wavetank_protocol::{
    member::{AddressId, Interner, MemberId, MemberState, MemberStateId, Status},
    prefetch::prefetch,
    view::PlainTable,
};

pub use node_view::NodeView;
use push_pull::PushPullState;

use crate::Slot;

/// Sentinel state for an unknown member.
const UNKNOWN: MemberStateId = MemberStateId(u32::MAX);
/// Sentinel for the end of a column list.
const NO_COLUMN: u32 = u32::MAX;
/// Number of columns in a tile.
const TILE_COLUMNS: u32 = 64;
/// A private table that differs from the baseline in at most this many members becomes a row.
const MAX_ROW_DISTANCE: u32 = 64;
/// Number of stale columns at which a tile's stale bits are cleared in one batch.
const MIN_STALE: u32 = 16;

/// A member's state in every view whose row or private table does not override it.
#[derive(Clone, Copy, Debug)]
pub struct Baseline {
    /// The member state.
    state: MemberStateId,
    /// The head of the member's column list.
    first_column: u32,
    /// The member's address in this state.
    pub(crate) address: AddressId,
    /// Length of the member's name in bytes.
    pub(crate) name_len: u16,
    /// Whether the member is alive in this state.
    pub(crate) alive: bool,
}

impl Baseline {
    const UNKNOWN: Self = Self {
        state: UNKNOWN,
        first_column: NO_COLUMN,
        address: AddressId(0),
        name_len: 0,
        alive: false,
    };

    /// Creates a baseline with the given state and a column list that starts at `first_column`.
    fn of(state: MemberStateId, first_column: u32, interner: Option<&Interner>) -> Self {
        let Some(interner) = interner.filter(|_| state != UNKNOWN) else {
            return Self { state, first_column, ..Self::UNKNOWN };
        };
        let MemberState { member, status, attributes, .. } = interner.state(state);
        let address = interner.attributes(attributes).address;
        let name_len = interner.name_len(member) as u16;
        Self { state, first_column, address, name_len, alive: status == Status::Alive }
    }

    /// Returns whether all nodes with a row have this state.
    #[inline]
    pub const fn is_unanimous(self) -> bool {
        self.first_column == NO_COLUMN
    }
}

/// A member state that differs from the baseline on some node.
#[derive(Clone, Copy, Debug)]
struct Column {
    member: MemberId,
    state: MemberStateId,
    /// The next column for the same member.
    next: u32,
    /// Number of rows that have this column's bit set.
    holders: u32,
}

/// A group of 64 columns, whose bits form one word in each row.
#[derive(Clone, Copy, Debug, Default)]
struct Tile {
    /// Columns in use.
    live: u64,
    /// Columns that became the baseline. Their bits are still set in all rows.
    stale: u64,
}

/// The member table of a node whose view is far from the baseline.
#[derive(Debug, Default)]
struct PrivateTable {
    table: PlainTable,
    /// Number of members that differ from the baseline.
    distance: u32,
}

/// The views of all nodes.
#[derive(Debug, Default)]
pub struct Views {
    /// Whether every node has a permanent private table.
    always_private: bool,
    baseline: Vec<Baseline>,
    /// Members whose baseline still has the typical initial value and so needs no memory read:
    /// alive, with a state ID equal to the member ID and a name of the typical length.
    initial: FixedBitSet,
    /// The typical name length, in bytes.
    name_len: u16,
    /// Number of known members in the baseline.
    known_members: u32,
    columns: Vec<Column>,
    tiles: Vec<Tile>,
    /// All rows, stored contiguously, each with room for `tiles_per_row` tiles.
    words: Vec<u64>,
    tiles_per_row: usize,
    slots: usize,
    /// Columns available for reuse.
    free_columns: Vec<u32>,
    private_tables: BTreeMap<Slot, PrivateTable>,
    /// Slots with a private table.
    has_private_table: FixedBitSet,
    /// Number of processes with a row.
    row_count: u32,
    push_pull_states: Vec<PushPullState>,
    free_push_pull_states: Vec<u32>,
    /// Whether each member's address ID equals its member ID in every view.
    addresses_match_members: bool,
    /// Whether [`Views::compact`] may have something to do.
    needs_compaction: bool,
    /// Reusable buffer for [`NodeView`]: the members that may differ in a push/pull sync, each with
    /// a flag to include it even if the states are equal.
    candidates: Vec<(MemberId, bool)>,
}

impl Views {
    /// Creates empty views for `slots` slots. If `always_private` is set, every node gets a
    /// permanent private table.
    pub fn new(slots: u32, always_private: bool) -> Self {
        let slots = slots as usize;
        let has_private_table = FixedBitSet::with_capacity(slots);
        Self { always_private, slots, has_private_table, ..Self::default() }
    }

    /// Initializes the views of the slots in `holders` with the given states for members
    /// `0 .. states.len()`. If `interner` is `None`, the IDs are opaque references to a delegate's
    /// records.
    pub fn converge(
        &mut self,
        states: Vec<MemberStateId>,
        holders: &[Slot],
        interner: Option<&Interner>,
    ) {
        if self.always_private {
            self.baseline = vec![Baseline::UNKNOWN; states.len()];
            let table = PlainTable::of(states);
            for &slot in holders {
                self.add_private_table(slot, table.clone());
            }
            return;
        }
        self.baseline =
            states.iter().map(|&state| Baseline::of(state, NO_COLUMN, interner)).collect();
        self.known_members = states.len() as u32;
        self.row_count = holders.len() as u32;
        self.name_len = self.baseline.first().map_or(0, |baseline| baseline.name_len);
        self.initial = FixedBitSet::with_capacity(states.len());
        for (member, baseline) in (0..).zip(&self.baseline) {
            let usual = baseline.state == MemberStateId::nth(member) && baseline.alive;
            self.initial.set(member as usize, usual && baseline.name_len == self.name_len);
        }
    }

    /// Initializes the views of the slots in `holders` with the given states for the members from
    /// `first` on. The members from 0 on become the baseline, so they must come first.
    pub fn converge_from(
        &mut self,
        first: MemberId,
        states: Vec<MemberStateId>,
        holders: &[Slot],
        interner: Option<&Interner>,
    ) {
        if first == MemberId(0) {
            return self.converge(states, holders, interner);
        }
        for &slot in holders {
            self.start(slot);
            for (member, &state) in (first.0..).zip(&states) {
                self.set(slot, MemberId(member), state);
            }
        }
    }

    /// Creates an empty view for a process that is starting on a slot.
    pub fn start(&mut self, slot: Slot) {
        if self.known_members == 0 && !self.always_private {
            self.row_count += 1;
        } else {
            self.add_private_table(slot, PlainTable::default());
        }
        self.needs_compaction = true;
    }

    /// Gives a node a private table, assuming that it has nothing in common with the baseline.
    fn add_private_table(&mut self, slot: Slot, table: PlainTable) {
        self.has_private_table.insert(slot.index());
        let distance = self.known_members + table.member_count();
        self.private_tables.insert(slot, PrivateTable { table, distance });
    }

    /// Drops the view of a stopping process.
    pub fn stop(&mut self, slot: Slot) {
        self.needs_compaction = true;
        if self.private_tables.remove(&slot).is_some() {
            self.has_private_table.remove(slot.index());
            return;
        }
        self.row_count -= 1;
        for (t, tile) in self.tiles.iter().enumerate() {
            let word = std::mem::take(&mut self.words[slot.index() * self.tiles_per_row + t]);
            each_column(t, word & tile.live, |column| self.columns[column as usize].holders -= 1);
        }
    }

    /// Returns a member's baseline.
    #[inline]
    pub fn baseline(&self, member: MemberId) -> Baseline {
        if self.addresses_match_members && self.initial.contains(member.index()) {
            let (state, address) = (MemberStateId::nth(member.0), AddressId(member.0));
            return Baseline {
                state,
                first_column: NO_COLUMN,
                address,
                name_len: self.name_len,
                alive: true,
            };
        }
        self.baseline.get(member.index()).copied().unwrap_or(Baseline::UNKNOWN)
    }

    /// Returns whether a slot has a row rather than a private table. If so, any unanimous baseline
    /// also applies to the slot.
    #[inline]
    pub fn has_row(&self, slot: Slot) -> bool {
        !self.has_private_table.contains(slot.index())
    }

    /// Returns a member's state in a slot's view, or `None` if the member is unknown.
    #[inline]
    pub fn get(&self, slot: Slot, member: MemberId) -> Option<MemberStateId> {
        Some(self.state_id(slot, member)).filter(|b| *b != UNKNOWN)
    }

    /// Returns a member's state in a slot's view, or [`UNKNOWN`].
    #[inline]
    fn state_id(&self, slot: Slot, member: MemberId) -> MemberStateId {
        if !self.private_tables.is_empty() && !self.has_row(slot) {
            return self.private_state_id(slot, member);
        }
        self.state_id_with_bits(self.baseline(member), |column| self.has_bit(slot, column))
    }

    #[inline(never)]
    fn private_state_id(&self, slot: Slot, member: MemberId) -> MemberStateId {
        self.private_tables[&slot].table.get(member).unwrap_or(UNKNOWN)
    }

    /// Returns a row's state for this baseline's member. `has_bit` reports whether the row has a
    /// column's bit set.
    #[inline]
    fn state_id_with_bits(
        &self,
        baseline: Baseline,
        has_bit: impl Fn(u32) -> bool,
    ) -> MemberStateId {
        self.find_column(baseline.first_column, has_bit)
            .map_or(baseline.state, |column| self.columns[column as usize].state)
    }

    #[inline]
    fn has_bit(&self, slot: Slot, column: u32) -> bool {
        let word = slot.index() * self.tiles_per_row + (column / TILE_COLUMNS) as usize;
        self.words[word] >> (column % TILE_COLUMNS) & 1 == 1
    }

    /// Returns a slot's row, which has one word per tile.
    #[inline]
    fn row(&self, slot: Slot) -> &[u64] {
        &self.words[slot.index() * self.tiles_per_row..][..self.tiles_per_row]
    }

    /// Returns the word in a slot's row that holds a column's bit, and the bit's mask.
    #[inline]
    fn bit(&mut self, slot: Slot, column: u32) -> (&mut u64, u64) {
        let word = slot.index() * self.tiles_per_row + (column / TILE_COLUMNS) as usize;
        (&mut self.words[word], 1 << (column % TILE_COLUMNS))
    }

    /// Returns the first column that matches `wanted` in the list starting at `first`.
    #[inline]
    fn find_column(&self, first: u32, wanted: impl Fn(u32) -> bool) -> Option<u32> {
        let mut column = first;
        while column != NO_COLUMN {
            if wanted(column) {
                return Some(column);
            }
            column = self.columns[column as usize].next;
        }
        None
    }

    /// Sets whether each member's address ID equals its member ID in every view.
    pub fn set_addresses_match_members(&mut self, addresses_match_members: bool) {
        self.addresses_match_members = addresses_match_members && !self.always_private;
    }

    /// Returns a slot's view for the duration of one call.
    #[inline]
    pub fn view(&mut self, slot: Slot) -> NodeView<'_> {
        NodeView { views: self, slot }
    }

    /// Hints that the row of a slot will be read soon.
    #[inline]
    pub fn prefetch(&self, slot: Slot) {
        let first = slot.index() * self.tiles_per_row;
        for word in (first..first + self.tiles_per_row).step_by(8) {
            prefetch(&self.words, word, 1);
        }
    }

    /// Hints that the baseline of a member will be read soon.
    #[inline]
    pub fn prefetch_member(&self, member: MemberId) {
        if !self.initial.contains(member.index()) {
            prefetch(&self.baseline, member.index(), 1);
        }
    }

    /// Sets a member's state in a slot's view.
    pub fn set(&mut self, slot: Slot, member: MemberId, state: MemberStateId) {
        if self.baseline.len() <= member.index() {
            self.baseline.resize(member.index() + 1, Baseline::UNKNOWN);
        }
        let baseline = self.baseline[member.index()];
        if !self.has_row(slot) {
            let private =
                self.private_tables.get_mut(&slot).expect("a slot with a private table has one");
            let old = private.table.get(member).unwrap_or(UNKNOWN);
            private.table.set(member, state);
            private.distance += u32::from(state != baseline.state);
            private.distance -= u32::from(old != baseline.state);
            self.needs_compaction |= private.distance <= MAX_ROW_DISTANCE;
            return;
        }
        let held = self.find_column(baseline.first_column, |column| self.has_bit(slot, column));
        if held.map_or(baseline.state, |column| self.columns[column as usize].state) == state {
            return;
        }
        if let Some(column) = held {
            self.columns[column as usize].holders -= 1;
            let (word, bit) = self.bit(slot, column);
            *word &= !bit;
            self.needs_compaction |= self.columns[column as usize].holders == 0;
        }
        if state != baseline.state {
            let column = self
                .find_column(baseline.first_column, |column| {
                    self.columns[column as usize].state == state
                })
                .unwrap_or_else(|| self.add_column(member, state));
            let (word, bit) = self.bit(slot, column);
            *word |= bit;
            let holders = &mut self.columns[column as usize].holders;
            *holders += 1;
            self.needs_compaction |= *holders >= self.row_count;
        }
    }

    /// Returns the number of tiles. Each uses one word per slot.
    pub fn tile_count(&self) -> usize {
        self.tiles.len()
    }

    /// Adds a column with all bits clear.
    fn add_column(&mut self, member: MemberId, state: MemberStateId) -> u32 {
        let first = self.baseline[member.index()].first_column;
        let new = Column { member, state, next: first, holders: 0 };
        let id = if let Some(id) = self.free_columns.pop() {
            self.columns[id as usize] = new;
            id
        } else {
            if self.columns.len().is_multiple_of(TILE_COLUMNS as usize) {
                self.add_tile();
            }
            self.columns.push(new);
            self.columns.len() as u32 - 1
        };
        self.tiles[(id / TILE_COLUMNS) as usize].live |= 1 << (id % TILE_COLUMNS);
        self.baseline[member.index()].first_column = id;
        if self.initial.contains(member.index()) {
            self.initial.remove(member.index());
        }
        id
    }

    fn add_tile(&mut self) {
        self.tiles.push(Tile::default());
        if self.tiles.len() <= self.tiles_per_row {
            return;
        }
        let tiles_per_row = self.tiles_per_row + self.tiles_per_row / 2 + 1;
        let mut words = Vec::with_capacity(self.slots * tiles_per_row);
        for slot in Slot::all(self.slots) {
            words.extend_from_slice(self.row(slot));
            words.resize((slot.index() + 1) * tiles_per_row, 0);
        }
        (self.words, self.tiles_per_row) = (words, tiles_per_row);
    }

    /// Compacts the storage without changing any view. Promotes unanimous states to the baseline,
    /// frees unused columns, and converts private tables that are close to the baseline into rows.
    pub fn compact(&mut self, interner: Option<&Interner>) {
        if self.always_private || !std::mem::take(&mut self.needs_compaction) {
            return;
        }
        for id in 0..self.columns.len() as u32 {
            if self.tiles[(id / TILE_COLUMNS) as usize].live >> (id % TILE_COLUMNS) & 1 == 0 {
                continue;
            }
            let Column { holders, .. } = self.columns[id as usize];
            if holders == 0 {
                self.free_column(id);
            } else if holders == self.row_count {
                self.merge_into_baseline(id, interner);
            }
        }
        for t in 0..self.tiles.len() {
            if self.tiles[t].stale.count_ones() >= MIN_STALE {
                self.clear_stale(t);
            }
        }
        let near = |(&slot, private): (&Slot, &PrivateTable)| {
            (private.distance <= MAX_ROW_DISTANCE).then_some(slot)
        };
        let near: Vec<Slot> = self.private_tables.iter().filter_map(near).collect();
        for slot in near {
            self.convert_to_row(slot);
        }
    }

    /// Removes a column from its member's list.
    fn unlink(&mut self, id: u32) {
        let Column { member, next, .. } = self.columns[id as usize];
        let first = self.baseline[member.index()].first_column;
        match self.find_column(first, |column| self.columns[column as usize].next == id) {
            Some(before) => self.columns[before as usize].next = next,
            None => self.baseline[member.index()].first_column = next,
        }
        self.tiles[(id / TILE_COLUMNS) as usize].live &= !(1 << (id % TILE_COLUMNS));
    }

    /// Frees a column that no node uses anymore. In-flight member lists may still have its bit set.
    fn free_column(&mut self, id: u32) {
        self.keep_freed_column(id);
        self.unlink(id);
        self.free_columns.push(id);
    }

    /// Promotes a column that is set in all rows to the baseline.
    fn merge_into_baseline(&mut self, id: u32, interner: Option<&Interner>) {
        // Member lists in flight refer to the baseline that is about to be replaced.
        self.keep_old_baseline(id);
        let Column { member, state, .. } = self.columns[id as usize];
        let old = self.baseline[member.index()].state;
        self.unlink(id);
        self.tiles[(id / TILE_COLUMNS) as usize].stale |= 1 << (id % TILE_COLUMNS);
        let first = self.baseline[member.index()].first_column;
        self.baseline[member.index()] = Baseline::of(state, first, interner);
        self.known_members += u32::from(old == UNKNOWN);
        self.known_members -= u32::from(state == UNKNOWN);
        for private in self.private_tables.values_mut() {
            let own = private.table.get(member).unwrap_or(UNKNOWN);
            private.distance += u32::from(own != state);
            private.distance -= u32::from(own != old);
        }
    }

    /// Clears the bits of a tile's columns that were promoted to the baseline.
    fn clear_stale(&mut self, t: usize) {
        let stale = std::mem::take(&mut self.tiles[t].stale);
        for word in self.words.iter_mut().skip(t).step_by(self.tiles_per_row) {
            *word &= !stale;
        }
        each_column(t, stale, |column| self.free_columns.push(column));
    }

    /// Converts a private table that is close to the baseline into a row.
    fn convert_to_row(&mut self, slot: Slot) {
        let Some(PrivateTable { table, .. }) = self.private_tables.remove(&slot) else { return };
        self.has_private_table.remove(slot.index());
        self.row_count += 1;
        let differs = |m: &u32| {
            table.get(MemberId(*m)).unwrap_or(UNKNOWN) != self.baseline[*m as usize].state
        };
        let differing: Vec<u32> = (0..self.baseline.len() as u32).filter(differs).collect();
        for member in differing.into_iter().map(MemberId) {
            self.set(slot, member, table.get(member).unwrap_or(UNKNOWN));
        }
        self.needs_compaction = true;
    }

    /// Returns the number of members in a slot's view.
    fn known_count(&self, slot: Slot) -> u32 {
        if !self.has_row(slot) {
            return self.private_tables[&slot].table.member_count();
        }
        let mut known = self.known_members;
        for (t, (tile, word)) in self.tiles.iter().zip(self.row(slot)).enumerate() {
            each_column(t, word & tile.live, |column| {
                let column = self.columns[column as usize];
                let baseline = self.baseline[column.member.index()].state;
                known += u32::from(column.state != UNKNOWN);
                known -= u32::from(baseline != UNKNOWN);
            });
        }
        known
    }
}

/// Calls `visit` with each column whose bit is set in the word of a tile.
#[inline]
fn each_column(tile: usize, mut word: u64, mut visit: impl FnMut(u32)) {
    while word != 0 {
        visit(tile as u32 * TILE_COLUMNS + word.trailing_zeros());
        word &= word - 1;
    }
}
