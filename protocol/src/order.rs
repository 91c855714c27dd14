//! The order of a node's member list, which is also its probe order (memberlist 3.5 to 3.7).
//!
//! memberlist keeps a shuffled vector, which would need too much memory for a million nodes with a
//! million members each. Instead, whenever the probe cursor wraps, the new order is a keyed
//! permutation of the sorted members, so only a key and a length are stored.
//!
//! Until the next wrap, each new member is inserted at a random position and the displaced member
//! moves to the end, as in memberlist. These changes are stored as overrides. The list falls back
//! to a vector if the overrides exceed an eighth of its length, or if the known members are not
//! exactly `0 .. n`. Both representations yield the same order, so the choice never affects a run.

use crate::{
    member::MemberId,
    rng::{CounterRng, Rng, folded_multiply},
};

/// Shorter lists use a Fisher-Yates shuffle, because the keyed permutation is not uniform over the
/// orderings of a short list.
const MIN_KEYED_LEN: u32 = 256;

/// A keyed permutation of `0 .. n`: an unbalanced Feistel network with cycle walking.
///
/// A number is split into two digits, `number / right` below `left` and `number % right`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Permutation {
    key: u64,
    n: u32,
    left: u32,
    right: u32,
}

/// Rounds of the Feistel network; each changes one of the two digits.
const ROUNDS: usize = 6;

impl Permutation {
    /// Creates the permutation of `0 .. n` for `key`.
    pub fn new(key: u64, n: u32) -> Self {
        let left = n.isqrt().max(1);
        let right = n.div_ceil(left).max(1);
        Self { key, n, left, right }
    }

    /// Returns a permutation of the same length with a different key.
    #[must_use]
    #[inline]
    pub const fn with_key(self, key: u64) -> Self {
        Self { key, ..self }
    }

    /// Returns the permutation's key.
    #[inline]
    pub const fn key(self) -> u64 {
        self.key
    }

    /// Returns the number of elements.
    #[inline]
    pub const fn len(self) -> u32 {
        self.n
    }

    /// Returns whether the permutation has no elements.
    pub const fn is_empty(self) -> bool {
        self.n == 0
    }

    #[inline]
    fn round_keys(self) -> [u64; ROUNDS] {
        std::array::from_fn(|round| {
            let spread = self.key ^ (round as u64 + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
            folded_multiply(spread, 0xe703_7ed1_a0b4_28db)
        })
    }

    #[inline]
    fn round(key: u64, digit: u32, range: u32) -> u32 {
        let spread = u64::from(digit).wrapping_mul(0xd6e8_feb8_6659_fd93);
        let word = folded_multiply(key ^ spread, key.rotate_left(32) | 1);
        (((word >> 32) * u64::from(range)) >> 32) as u32
    }

    /// Returns the element at `position`.
    #[inline]
    pub fn apply(self, position: u32) -> u32 {
        let [x] = self.apply_each([position]);
        x
    }

    /// Returns the elements at several positions. This is faster than calling `apply` for each.
    #[inline]
    pub fn apply_each<const N: usize>(self, positions: [u32; N]) -> [u32; N] {
        let round_keys = self.round_keys();
        let mut numbers = self.scramble(&round_keys, positions);
        for x in &mut numbers {
            while *x >= self.n {
                [*x] = self.scramble(&round_keys, [*x]);
            }
        }
        numbers
    }

    /// Runs numbers through the network once.
    #[inline]
    fn scramble<const N: usize>(self, round_keys: &[u64; ROUNDS], xs: [u32; N]) -> [u32; N] {
        let mut digits = xs.map(|x| (x / self.right, x % self.right));
        for keys in round_keys.chunks_exact(2) {
            for (a, b) in &mut digits {
                *a += Self::round(keys[0], *b, self.left);
                *a -= if *a >= self.left { self.left } else { 0 };
                *b += Self::round(keys[1], *a, self.right);
                *b -= if *b >= self.right { self.right } else { 0 };
            }
        }
        digits.map(|(a, b)| a * self.right + b)
    }

    /// Returns the position of the element `x`.
    pub fn invert(self, x: u32) -> u32 {
        let round_keys = self.round_keys();
        let mut x = x;
        loop {
            let (mut a, mut b) = (x / self.right, x % self.right);
            for keys in round_keys.chunks_exact(2).rev() {
                let back = Self::round(keys[1], a, self.right);
                b = if b >= back { b - back } else { b + self.right - back };
                let back = Self::round(keys[0], b, self.left);
                a = if a >= back { a - back } else { a + self.left - back };
            }
            x = a * self.right + b;
            if x < self.n {
                return x;
            }
        }
    }
}

#[derive(Clone, Debug)]
enum Repr {
    /// Members `0 .. n` in permuted order, except at the overridden positions (sorted).
    Keyed { permutation: Permutation, overrides: Vec<(u32, MemberId)> },
    /// An explicit list of members.
    Listed(Vec<MemberId>),
}

/// The order of a member list. `clone_from` reuses the existing allocation.
#[derive(Debug)]
pub struct MemberOrder {
    repr: Repr,
    len: u32,
}

impl Clone for MemberOrder {
    fn clone(&self) -> Self {
        Self { repr: self.repr.clone(), len: self.len }
    }

    fn clone_from(&mut self, source: &Self) {
        match (&mut self.repr, &source.repr) {
            (Repr::Listed(ours), Repr::Listed(theirs)) => ours.clone_from(theirs),
            (ours, theirs) => *ours = theirs.clone(),
        }
        self.len = source.len;
    }
}

impl Default for MemberOrder {
    fn default() -> Self {
        Self { repr: Repr::Listed(Vec::new()), len: 0 }
    }
}

impl MemberOrder {
    /// Creates an order from an explicit list.
    pub fn listed(members: Vec<MemberId>) -> Self {
        Self { len: members.len() as u32, repr: Repr::Listed(members) }
    }

    /// Creates a random order of the `len` known members, which the `members` callback must append
    /// in ascending order.
    ///
    /// Set `is_dense` if the members are exactly `0 .. len`. Long dense lists skip the callback.
    pub fn shuffled(
        len: u32,
        is_dense: bool,
        members: impl FnOnce(&mut Vec<MemberId>),
        rng: &mut CounterRng,
    ) -> Self {
        if len < MIN_KEYED_LEN {
            let mut list = Vec::with_capacity(len as usize);
            members(&mut list);
            rng.shuffle(&mut list);
            return Self { repr: Repr::Listed(list), len };
        }
        let permutation = Permutation::new(rng.word(), len);
        if is_dense {
            return Self { repr: Repr::Keyed { permutation, overrides: Vec::new() }, len };
        }
        let mut ascending = Vec::with_capacity(len as usize);
        members(&mut ascending);
        let list = (0..len).map(|i| ascending[permutation.apply(i) as usize]).collect();
        Self { repr: Repr::Listed(list), len }
    }

    /// Returns the number of members in the list.
    #[inline]
    pub fn len(&self) -> u32 {
        self.len
    }

    /// Returns whether the list is empty.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns the member at `position`.
    #[inline]
    pub fn at(&self, position: u32) -> MemberId {
        match &self.repr {
            Repr::Listed(list) => list[position as usize],
            Repr::Keyed { permutation, overrides } => {
                if !overrides.is_empty()
                    && let Ok(i) = overrides.binary_search_by_key(&position, |(p, _)| *p)
                {
                    return overrides[i].1;
                }
                MemberId(permutation.apply(position))
            }
        }
    }

    /// Returns the members at several positions. This is faster than calling `at` for each.
    #[inline]
    pub fn at_each<const N: usize>(&self, positions: [u32; N]) -> [MemberId; N] {
        match self.permutation() {
            Some(permutation) => permutation.apply_each(positions).map(MemberId),
            None => positions.map(|position| self.at(position)),
        }
    }

    /// Returns the underlying permutation of `0 .. len`, or `None` if the list is stored explicitly
    /// or has overrides.
    pub fn permutation(&self) -> Option<Permutation> {
        match &self.repr {
            Repr::Keyed { permutation, overrides } if overrides.is_empty() => Some(*permutation),
            Repr::Keyed { .. } | Repr::Listed(_) => None,
        }
    }

    /// Inserts a new member at a random position and moves the displaced member to the end
    /// (`state.go: aliveNode`; memberlist 3.6).
    pub fn insert(&mut self, member: MemberId, rng: &mut CounterRng) {
        let n = self.len;
        self.len += 1;
        if n == 0 {
            self.repr = Repr::Listed(vec![member]);
            return;
        }
        let position = rng.below(n);
        if let Repr::Keyed { overrides, .. } = &self.repr
            && overrides.len() as u32 + 2 > n / 8
        {
            let list = (0..n).map(|p| self.at(p)).collect();
            self.repr = Repr::Listed(list);
        }
        let displaced = self.at(position);
        match &mut self.repr {
            Repr::Listed(list) => {
                list.push(displaced);
                list[position as usize] = member;
            }
            Repr::Keyed { overrides, .. } => {
                match overrides.binary_search_by_key(&position, |(p, _)| *p) {
                    Ok(i) => overrides[i].1 = member,
                    Err(i) => overrides.insert(i, (position, member)),
                }
                overrides.push((n, displaced));
            }
        }
    }

    /// Sorts `items` by their members' list positions, which is the order a push/pull sync sends
    /// them in.
    ///
    /// Every member must be in the list. If the list is empty, the items are sorted by member ID.
    pub fn sort_by_position<T>(&self, items: &mut [T], member: impl Fn(&T) -> MemberId) {
        if items.len() < 2 {
            return;
        }
        // The explicitly stored positions, by member.
        let mut stored: Vec<(MemberId, u32)> = match &self.repr {
            Repr::Keyed { overrides, .. } => overrides.iter().map(|&(p, m)| (m, p)).collect(),
            Repr::Listed(list) => {
                // There are usually few items: one pass over the list finds all their members.
                let mut wanted: Vec<MemberId> = items.iter().map(&member).collect();
                wanted.sort_unstable();
                let listed = list.iter().copied().zip(0..);
                listed.filter(|(m, _)| wanted.binary_search(m).is_ok()).take(items.len()).collect()
            }
        };
        stored.sort_unstable();
        items.sort_by_cached_key(|item| {
            let member = member(item);
            let position = match (stored.binary_search_by_key(&member, |(m, _)| *m), &self.repr) {
                (Ok(i), _) => stored[i].1,
                (Err(_), Repr::Keyed { permutation, .. }) => permutation.invert(member.0),
                // The list is empty.
                (Err(_), Repr::Listed(_)) => u32::MAX,
            };
            (position, member)
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::RngKeys;

    #[test]
    fn permutations_are_bijective_and_invertible() {
        for n in [1, 2, 3, 7, 256, 257, 1000, 4097] {
            let p = Permutation::new(0x1234_5678_9abc_def0, n);
            let mut seen = vec![false; n as usize];
            for position in 0..n {
                let x = p.apply(position);
                assert!(!std::mem::replace(&mut seen[x as usize], true));
                assert_eq!(p.invert(x), position);
            }
        }
    }

    /// Across random keys, both a member's position and its successor are uniformly distributed.
    #[test]
    fn positions_and_successors_are_uniform_across_keys() {
        let n = 256;
        let keys = RngKeys::new(11);
        let mut position = vec![0u32; n as usize];
        let mut step = vec![0u32; n as usize];
        let rounds = 40_000u32;
        for round in 0..rounds {
            let p = Permutation::new(keys.draw(1, u64::from(round)), n);
            position[p.apply(17) as usize] += 1;
            step[((p.apply(18) + n - p.apply(17)) % n) as usize] += 1;
        }
        let chi = |counts: &[u32], cells: f64| {
            let expected = f64::from(rounds) / cells;
            counts
                .iter()
                .map(|&c| (f64::from(c) - expected) * (f64::from(c) - expected) / expected)
                .sum::<f64>()
        };
        // Chi-squared with 255 or 254 degrees of freedom has a standard deviation of 22.6. Allow
        // five standard deviations.
        assert!(chi(&position, 256.0) < 255.0 + 113.0, "{}", chi(&position, 256.0));
        assert_eq!(step[0], 0);
        assert!(chi(&step[1..], 255.0) < 254.0 + 113.0, "{}", chi(&step[1..], 255.0));
    }

    #[test]
    fn keyed_and_listed_forms_agree_under_insertion() {
        let n = 2000;
        let mut rng_a = RngKeys::new(3).stream(1);
        let mut rng_b = RngKeys::new(3).stream(1);
        let fill = |out: &mut Vec<MemberId>| out.extend((0..n).map(MemberId));
        let mut keyed = MemberOrder::shuffled(n, true, |_| unreachable!(), &mut rng_a);
        let mut listed = MemberOrder::shuffled(n, false, fill, &mut rng_b);
        for newcomer in n..n + 400 {
            keyed.insert(MemberId(newcomer), &mut rng_a);
            listed.insert(MemberId(newcomer), &mut rng_b);
            if newcomer % 50 == 0 || newcomer < n + 3 {
                assert!((0..keyed.len()).all(|p| keyed.at(p) == listed.at(p)));
            }
        }
        let mut some: Vec<MemberId> = [5, 2100, 1999, 0, 2399].map(MemberId).to_vec();
        let mut same = some.clone();
        keyed.sort_by_position(&mut some, |m| *m);
        listed.sort_by_position(&mut same, |m| *m);
        assert_eq!(some, same);
    }

    #[test]
    fn a_new_member_never_takes_the_last_position() {
        let mut rng = RngKeys::new(5).stream(2);
        let mut order = MemberOrder::default();
        order.insert(MemberId(0), &mut rng);
        for m in 1..50 {
            order.insert(MemberId(m), &mut rng);
            assert_ne!(order.at(m), MemberId(m));
        }
        let mut all: Vec<_> = (0..50).map(|p| order.at(p).0).collect();
        all.sort_unstable();
        assert_eq!(all, (0..50).collect::<Vec<_>>());
    }
}
