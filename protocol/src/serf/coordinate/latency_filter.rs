//! Latency filters, which keep the last three round-trip times from each node to each member
//! (`coordinate/client.go: latencyFilter`; serf 10.3).
//!
//! The number of filters is quadratic in the cluster size, and every probe reads one that is not in
//! the CPU cache. Clusters of up to [`MAX_MATRIX_MEMBERS`] members use a single matrix. In a
//! larger cluster or a short run, a node probes only a few of the members, so each node uses a hash
//! table instead.

use crate::{
    member::MemberId,
    prefetch::prefetch,
    table::{Table, TableValue},
};

/// Largest cluster that uses the matrix, which takes 400 MB at this size.
const MAX_MATRIX_MEMBERS: u32 = 5120;
/// Bits needed for a round-trip time in nanoseconds. The maximum RTT is 10^10 ns.
const RTT_BITS: u32 = 34;
const RTT_MASK: u64 = (1 << RTT_BITS) - 1;

/// The last three round-trip times to a member, [`RTT_BITS`] bits each, with the newest in the
/// lowest bits. An RTT of `n` nanoseconds is stored as `n + 1`, and 0 means no sample.
type PackedRtts = u128;

/// A value in a node's hash table.
#[derive(Clone, Copy, Debug)]
#[repr(C, packed(4))]
struct MemberRtts(PackedRtts);

impl TableValue for MemberRtts {
    const VACANT: Self = Self(0);
    const MAX_SLOTS_PER_VALUE: usize = 2;

    #[inline]
    fn is_vacant(&self) -> bool {
        self.0 == 0
    }
}

/// The latency filters of all nodes.
#[derive(Clone, Debug)]
pub(super) struct LatencyFilters {
    /// The matrix covers the nodes and members with an index below this value.
    matrix_members: usize,
    /// The matrix entries, indexed by node and then member.
    matrix: Vec<PackedRtts>,
    /// Per-node hash tables for the pairs outside the matrix.
    tables: Vec<Table<MemberRtts>>,
}

/// Returns whether the matrix suits a run in which each node probes `probed` of the `members`.
pub fn suits_matrix(members: u64, probed: u64) -> bool {
    members <= u64::from(MAX_MATRIX_MEMBERS).min(probed.saturating_mul(16))
}

/// Returns the bytes used by a node that has probed `probed` of the cluster's `members`.
pub(super) fn memory(members: u64, probed: u64) -> u64 {
    if suits_matrix(members, probed) {
        members * size_of::<PackedRtts>() as u64
    } else {
        // On average a third of a table is vacant.
        probed * size_of::<(u32, MemberRtts)>() as u64 * 3 / 2
    }
}

/// Adds a round-trip time and returns the median of the last three, or the larger one if there are
/// only two.
#[inline]
fn push(rtts: &mut PackedRtts, nanoseconds: u64) -> u64 {
    *rtts = *rtts << RTT_BITS | PackedRtts::from(nanoseconds + 1);
    // A missing sample becomes `u64::MAX`.
    let time = |i: u32| ((*rtts >> (i * RTT_BITS)) as u64 & RTT_MASK).wrapping_sub(1);
    let (a, b, c) = (time(0), time(1), time(2));
    let median = a.min(b).max(a.max(b).min(c));
    if median == u64::MAX { a } else { median }
}

impl LatencyFilters {
    /// Creates empty filters with a matrix for the first `members` members.
    pub(super) fn new(members: u32) -> Self {
        let matrix_members = members as usize;
        let matrix = vec![0; matrix_members * matrix_members];
        Self { matrix_members, matrix, tables: Vec::new() }
    }

    /// Writes to every page of the matrix.
    pub(super) fn prefault(&mut self) {
        for rtts in self.matrix.iter_mut().step_by(4096 / size_of::<PackedRtts>()) {
            *rtts = std::hint::black_box(*rtts);
        }
    }

    /// Returns the `matrix` index for a node and a member, or `None` if they are outside the
    /// matrix.
    #[inline]
    fn matrix_index(&self, slot: u32, member: MemberId) -> Option<usize> {
        let (slot, member) = (slot as usize, member.index());
        (slot.max(member) < self.matrix_members).then_some(slot * self.matrix_members + member)
    }

    /// Adds a round-trip time of at most 10s from a node to a member. Returns the median of the
    /// last three in nanoseconds, or the larger one if there are only two.
    #[inline]
    pub(super) fn push(&mut self, slot: u32, member: MemberId, nanoseconds: u64) -> u64 {
        if let Some(index) = self.matrix_index(slot, member) {
            return push(&mut self.matrix[index], nanoseconds);
        }
        let slot = slot as usize;
        if self.tables.len() <= slot {
            self.tables.resize_with(slot + 1, Table::default);
        }
        let mut rtts = self.tables[slot].get(member.0).map_or(0, |entry| entry.0);
        let median = push(&mut rtts, nanoseconds);
        self.tables[slot].insert(member.0, MemberRtts(rtts));
        median
    }

    /// Prefetches a node's entry for a member.
    #[inline]
    pub(super) fn prefetch(&self, slot: u32, member: MemberId) {
        if let Some(index) = self.matrix_index(slot, member) {
            prefetch(&self.matrix, index, 1);
        } else if let Some(table) = self.tables.get(slot as usize) {
            table.prefetch(member.0);
        }
    }

    /// Removes a node's entry for a member.
    pub(super) fn remove(&mut self, slot: u32, member: MemberId) {
        if let Some(index) = self.matrix_index(slot, member) {
            self.matrix[index] = 0;
        } else if let Some(table) = self.tables.get_mut(slot as usize) {
            table.remove(member.0);
        }
    }

    /// Removes all of a node's entries.
    pub(super) fn clear(&mut self, slot: u32) {
        let slot = slot as usize;
        if slot < self.matrix_members {
            self.matrix[slot * self.matrix_members..][..self.matrix_members].fill(0);
        }
        if let Some(table) = self.tables.get_mut(slot) {
            *table = Table::default();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::rng::{Rng, RngKeys};

    #[test]
    fn the_filter_returns_the_median_of_the_last_three_samples() {
        for members in [0, 9] {
            let mut filters = LatencyFilters::new(members);
            let mut push = |slot, member, rtt| filters.push(slot, MemberId(member), rtt);
            for (rtt, median) in
                [(50, 50), (40, 50), (45, 45), (300, 45), (42, 45), (0, 42), (0, 0)]
            {
                assert_eq!(push(2, 3, rtt), median, "after {rtt}");
            }
            assert_eq!(push(2, 4, 10_000_000_000), 10_000_000_000);
            assert_eq!(push(1, 3, 7), 7);
            assert_eq!(push(2, 3, 7), 0);
        }
    }

    /// Covers dense entries for all pairs, tables only, and a mix of both.
    #[test]
    fn each_pair_of_node_and_member_has_its_own_filter() {
        for members in [300, 0, 100] {
            let mut rng = RngKeys::new(5).stream(1);
            let mut filters = LatencyFilters::new(members);
            let mut model: BTreeMap<(u32, u32), Vec<u64>> = BTreeMap::new();
            for _ in 0..20_000 {
                let (slot, member) = (rng.below(3), rng.below(300));
                match rng.below(2000) {
                    0 => {
                        filters.clear(slot);
                        model.retain(|(node, _), _| *node != slot);
                    }
                    1..500 => {
                        filters.remove(slot, MemberId(member));
                        model.remove(&(slot, member));
                    }
                    _ => {
                        let rtt = rng.below_u64(10_000_000_001);
                        let rtts = model.entry((slot, member)).or_default();
                        rtts.push(rtt);
                        let mut newest = rtts[rtts.len().saturating_sub(3)..].to_vec();
                        newest.sort_unstable();
                        let median = newest[newest.len() / 2];
                        assert_eq!(filters.push(slot, MemberId(member), rtt), median);
                    }
                }
            }
        }
    }
}
