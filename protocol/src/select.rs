//! Random member selection (`util.go: kRandomNodes`; memberlist 4.4).

use crate::{
    member::MemberId,
    order::MemberOrder,
    rng::{CounterRng, Rng},
};

/// The number of draws per batch. Typical settings select three members.
const BATCH: usize = 3;

/// Appends up to `k` distinct random members that satisfy `is_eligible` to `selected`.
///
/// Long lists are sampled with replacement, with at most three draws per listed member, so fewer
/// than `k` members may be found. If `exhaustive` is set (memberlist v0.6.0 and later), lists
/// shorter than `3k` are shuffled and scanned instead. `scratch` is overwritten.
pub fn k_random_nodes(
    order: &MemberOrder,
    k: u32,
    exhaustive: bool,
    rng: &mut CounterRng,
    scratch: &mut Vec<MemberId>,
    is_eligible: impl Fn(MemberId) -> bool,
    selected: &mut Vec<MemberId>,
) {
    let n = order.len();
    let first = selected.len();
    if exhaustive && n < 3 * k {
        scratch.clear();
        scratch.extend((0..n).map(|position| order.at(position)));
        rng.shuffle(scratch);
        selected.extend(scratch.iter().copied().filter(|m| is_eligible(*m)).take(k as usize));
        return;
    }
    let mut draws_left = 3 * u64::from(n);
    while draws_left > 0 && selected.len() - first < k as usize {
        // Each missing member needs at least one draw, so batch up to three of them.
        let missing = k as usize - (selected.len() - first);
        let draws = missing.min(BATCH).min(draws_left as usize);
        draws_left -= draws as u64;
        let mut positions = [0; BATCH];
        positions[..draws].fill_with(|| rng.below(n));
        for &member in &order.at_each(positions)[..draws] {
            if is_eligible(member) && !selected[first..].contains(&member) {
                selected.push(member);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::RngKeys;

    fn list(n: u32, rng: &mut CounterRng) -> MemberOrder {
        MemberOrder::shuffled(n, true, |out| out.extend((0..n).map(MemberId)), rng)
    }

    #[test]
    fn a_short_list_is_searched_exhaustively_and_a_long_one_is_sampled() {
        let mut rng = RngKeys::new(2).stream(1);
        for (n, k, exhaustive, least) in
            [(8, 3, true, 3), (4, 3, true, 3), (300, 3, true, 3), (4, 3, false, 1)]
        {
            let order = list(n, &mut rng);
            for _ in 0..200 {
                let (mut scratch, mut selected) = (Vec::new(), Vec::new());
                let not_0 = |m: MemberId| m.0 != 0;
                k_random_nodes(&order, k, exhaustive, &mut rng, &mut scratch, not_0, &mut selected);
                let holds = selected.len() >= least && !selected.contains(&MemberId(0));
                assert!(holds, "{selected:?}");
                selected.sort_unstable();
                selected.dedup();
                assert!(selected.len() <= k as usize);
            }
        }
    }

    #[test]
    fn sampling_can_miss_the_few_eligible_members() {
        let mut rng = RngKeys::new(2).stream(1);
        let order = list(300, &mut rng);
        let mut short = 0;
        for _ in 0..500 {
            let mut selected = Vec::new();
            k_random_nodes(&order, 1, true, &mut rng, &mut Vec::new(), |m| m.0 == 7, &mut selected);
            short += usize::from(selected.is_empty());
        }
        // The probability of a miss is (1 - 1/300)^900 = 4.95%.
        assert!((10..45).contains(&short), "{short} of 500");
    }
}
