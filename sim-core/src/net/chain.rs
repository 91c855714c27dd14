//! Correlated random events: netem's correlated draws and Markov loss models.
//!
//! *Correlated draws* follow netem: `next = c * previous + (1 - c) * new`, and the event occurs if
//! `next` is below its probability. These draws cluster around the middle of the range, which makes
//! small probabilities smaller and large ones larger. The netem manual deprecates the option for
//! this reason. Wavetank keeps the formula because scenarios are validated against netem.
//!
//! The *Gilbert-Elliott model* is netem's `loss gemodel p r 1-h 1-k`. A datagram is lost with
//! probability `1 - k` in the good state and `1 - h` in the bad state. The state then changes from
//! good to bad with probability `p`, or from bad to good with probability `r`. The fraction of
//! datagrams in the bad state is `p / (p + r)`, and a bad period lasts `1 / r` datagrams on
//! average.
//!
//! The *four-state model* is netem's `loss state p13 p31 p32 p23 p14`. Each datagram first advances
//! the state, and is lost if the new state is 3 or 4. State 1 is reception in a gap, 2 is reception
//! in a burst, 3 is loss in a burst, and 4 is an isolated loss (always followed by 1). With
//! `x1 = 1`, `x4 = p14`, `x3 = p13 / p31` and `x2 = x3 * p32 / p23`, the loss rate is
//! `(x3 + x4) / (x1 + x2 + x3 + x4)`.
//!
//! Unlike in netem, each source has its own chain per link or fault, so one node's traffic never
//! affects another's draws. Each chain starts in a state drawn from its stationary distribution, so
//! 1,000 chains of 10 datagrams have the same expected loss as one chain of 10,000.

use wavetank_protocol::rng::{Probability, RngKeys};

use crate::{
    Slot,
    plan::{CorrelatedProbability, Loss},
};

use super::packet_rng::{PacketRng, RngPurpose};

/// The latest correlated draws for one source on one link or fault, and the source's datagram count
/// since the last reordering. Stored only if a draw is correlated or reordering has a gap.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct CorrelatedDraws {
    pub(super) loss: u64,
    pub(super) duplicate: u64,
    pub(super) corrupt: u64,
    pub(super) reorder: u64,
    pub(super) jitter: u64,
    /// Datagrams since the last reordered one.
    pub(super) since_reorder: u32,
}

impl CorrelatedDraws {
    /// Creates a source's initial draws. `seq` is the number of the first datagram that needs them.
    pub(super) fn new(rng: PacketRng, source: Slot, seq: u64) -> Self {
        let start = |purpose| rng.initial_draw(source, purpose, seq);
        Self {
            loss: start(RngPurpose::Loss),
            duplicate: start(RngPurpose::Duplicate),
            corrupt: start(RngPurpose::Corrupt),
            reorder: start(RngPurpose::Reorder),
            jitter: start(RngPurpose::Jitter),
            since_reorder: 0,
        }
    }
}

/// The state of a Markov loss model, named after the four-state model. The Gilbert-Elliott good and
/// bad states are 1 and 3.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LossState {
    /// State 1: received in a gap (the good state).
    Gap,
    /// State 2: received in a burst.
    BurstReceived,
    /// State 3: lost in a burst (the bad state).
    Burst,
    /// State 4: lost in a gap.
    GapLost,
}

/// netem's correlated draw: sets `previous` to the next value and returns it.
pub(super) fn correlated(previous: &mut u64, correlation: Probability, new: u64) -> u64 {
    let weight = u128::from(correlation.bits());
    // Weights add up to 2^64, so the sum stays below 2^128.
    let sum = weight * u128::from(*previous) + ((1 << 64) - weight) * u128::from(new);
    *previous = (sum >> 64) as u64;
    *previous
}

/// Returns whether an event occurs, using a correlated draw.
pub(super) fn happens(event: CorrelatedProbability, previous: &mut u64, new: u64) -> bool {
    event.probability.hit(correlated(previous, event.correlation, new))
}

/// Returns whether a datagram or fragment is lost. Advances a Markov loss model by one step.
pub(super) fn is_lost(
    loss: &Loss,
    previous: &mut u64,
    state: &mut LossState,
    draw: impl Fn(RngPurpose) -> u64,
) -> bool {
    match *loss {
        Loss::None => false,
        Loss::Independent(probability) => probability.hit(draw(RngPurpose::Loss)),
        Loss::Correlated { probability, correlation } => {
            probability.hit(correlated(previous, correlation, draw(RngPurpose::Loss)))
        }
        Loss::GilbertElliott { p, r, h, k } => {
            let (changes, to, delivered) = match *state {
                LossState::Gap | LossState::GapLost => (p, LossState::Burst, k),
                LossState::Burst | LossState::BurstReceived => (r, LossState::Gap, h),
            };
            if changes.hit(draw(RngPurpose::StateChange)) {
                *state = to;
            }
            !delivered.hit(draw(RngPurpose::Loss))
        }
        Loss::FourState { p13, p31, p32, p23, p14 } => {
            let change = draw(RngPurpose::StateChange);
            // When a state has two possible successors, the lowest range of random words selects
            // the first and the next range selects the second.
            let either = |a: Probability, b: Probability| {
                Probability::from_bits(a.bits().saturating_add(b.bits())).hit(change)
            };
            *state = match *state {
                LossState::Gap if p14.hit(change) => LossState::GapLost,
                LossState::Gap if either(p14, p13) => LossState::Burst,
                LossState::Burst if p32.hit(change) => LossState::BurstReceived,
                LossState::Burst if either(p32, p31) => LossState::Gap,
                LossState::BurstReceived if p23.hit(change) => LossState::Burst,
                LossState::GapLost => LossState::Gap,
                same => same,
            };
            matches!(*state, LossState::Burst | LossState::GapLost)
        }
    }
}

/// Returns a loss model's long-run loss rate, from 0 to 1.
pub fn mean_loss(loss: &Loss) -> f64 {
    match *loss {
        Loss::Correlated { probability, correlation } => {
            mean_share(CorrelatedProbability { probability, correlation })
        }
        _ => long_run_loss(loss).share(),
    }
}

/// Returns the long-run fraction of datagrams that an event affects. Correlated draws have no
/// closed-form rate, so this averages the probability of a hit over many draws.
pub fn mean_share(event: CorrelatedProbability) -> f64 {
    const DRAWS: u64 = 1 << 16;
    let (probability, weight) = (event.probability.share(), event.correlation.share());
    // With 100% correlation, each source keeps its first draw.
    if [probability, weight].iter().any(|share| [0.0, 1.0].contains(share)) {
        return probability;
    }
    let (keys, mut previous) = (RngKeys::new(0), 1_u64 << 63);
    let chance = |seq| {
        let last = Probability::from_bits(previous).share();
        correlated(&mut previous, event.correlation, keys.draw(0, seq));
        ((probability - weight * last) / (1.0 - weight)).clamp(0.0, 1.0)
    };
    (0..DRAWS).map(chance).sum::<f64>() / DRAWS as f64
}

/// Returns the loss probability for TCP segments, which is the long-run datagram loss rate. For
/// correlated draws, the correlation is ignored.
pub(super) fn long_run_loss(loss: &Loss) -> Probability {
    match *loss {
        Loss::None => Probability::ZERO,
        Loss::Independent(probability) | Loss::Correlated { probability, .. } => probability,
        Loss::GilbertElliott { h, k, .. } => {
            let [good, _, bad, _] = stationary_shares(loss);
            Probability::from_share(good * (1.0 - k.share()) + bad * (1.0 - h.share()))
        }
        Loss::FourState { .. } => {
            let [_, _, burst, isolated] = stationary_shares(loss);
            Probability::from_share(burst + isolated)
        }
    }
}

/// Draws a chain's initial state from its stationary distribution.
pub(super) fn stationary_state(loss: &Loss, word: u64) -> LossState {
    let states = [LossState::Gap, LossState::BurstReceived, LossState::Burst, LossState::GapLost];
    let mut below = 0.0;
    for (state, share) in states.into_iter().zip(stationary_shares(loss)) {
        below += share;
        if Probability::from_share(below).hit(word) {
            return state;
        }
    }
    LossState::Gap
}

/// Returns the stationary distribution over states 1 to 4. A chain with a reachable absorbing state
/// ends up there, and a chain that cannot leave state 1 stays in it.
fn stationary_shares(loss: &Loss) -> [f64; 4] {
    let (p13, p31, p32, p23, p14) = match *loss {
        Loss::GilbertElliott { p, r, .. } => (p.share(), r.share(), 0.0, 0.0, 0.0),
        Loss::FourState { p13, p31, p32, p23, p14 } => {
            let (p32, p14) = (p32.share(), p14.share());
            // A state's second transition gets at most the probability left over by the first.
            let (p13, p31) = (p13.share().min(1.0 - p14), p31.share().min(1.0 - p32));
            (p13, p31, p32, p23.share(), p14)
        }
        _ => return [1.0, 0.0, 0.0, 0.0],
    };
    if p13 <= 0.0 {
        return normalized([1.0, 0.0, 0.0, p14]);
    }
    if p32 > 0.0 && p23 <= 0.0 {
        return [0.0, 1.0, 0.0, 0.0];
    }
    let received = if p32 > 0.0 { p32 / p23 } else { 0.0 };
    if p31 <= 0.0 {
        return normalized([0.0, received, 1.0, 0.0]);
    }
    let burst = p13 / p31;
    normalized([1.0, burst * received, burst, p14])
}

fn normalized(shares: [f64; 4]) -> [f64; 4] {
    let sum: f64 = shares.iter().sum();
    shares.map(|share| share / sum)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn p(share: f64) -> Probability {
        Probability::from_share(share)
    }

    fn gilbert(p13: f64, r: f64, h: f64, k: f64) -> Loss {
        Loss::GilbertElliott { p: p(p13), r: p(r), h: p(h), k: p(k) }
    }

    fn four(p13: f64, p31: f64, p32: f64, p23: f64, p14: f64) -> Loss {
        Loss::FourState { p13: p(p13), p31: p(p31), p32: p(p32), p23: p(p23), p14: p(p14) }
    }

    fn check(loss: &Loss, expected: f64) {
        assert!(
            (long_run_loss(loss).share() - expected).abs() < 1e-9,
            "{loss:?}: {}",
            long_run_loss(loss).share()
        );
    }

    #[test]
    fn long_run_loss_matches_the_balance_equations() {
        check(&Loss::None, 0.0);
        check(&Loss::Independent(p(0.25)), 0.25);
        check(&gilbert(0.01, 0.25, 0.0, 1.0), 0.01 / 0.26);
        check(&gilbert(0.01, 0.09, 0.2, 0.99), 0.9 * 0.01 + 0.1 * 0.8);
        check(&gilbert(0.0, 0.0, 0.0, 0.9), 0.1);
        check(&gilbert(0.1, 0.0, 0.3, 1.0), 0.7);
        check(&four(0.02, 0.5, 0.0, 1.0, 0.0), 0.04 / 1.04);
        check(&four(0.02, 0.2, 0.3, 0.6, 0.01), 0.11 / (1.0 + 0.1 + 0.05 + 0.01));
        check(&four(0.0, 0.5, 0.0, 1.0, 0.25), 0.2);
        check(&four(0.1, 0.0, 0.5, 0.5, 0.0), 0.5);
        check(&four(0.1, 0.5, 0.5, 0.0, 0.0), 0.0);
    }

    #[test]
    fn a_correlated_draw_is_the_weighted_mean() {
        let mut previous = 0;
        assert_eq!(correlated(&mut previous, p(0.25), 1 << 63), 3 << 61);
        assert_eq!(correlated(&mut previous, Probability::ZERO, 5), 5);
        let mut full = u64::MAX;
        assert!(correlated(&mut full, Probability::ONE, 0) >= u64::MAX - 1);
        assert_eq!(correlated(&mut full, p(0.5), u64::MAX), u64::MAX - 1);
    }

    #[test]
    fn consecutive_draws_have_the_requested_correlation() {
        let keys = RngKeys::new(3);
        for weight in [0.0, 0.25, 0.5, 0.9] {
            let mut previous = keys.draw(1, 0);
            let draws: Vec<f64> = (1..200_000)
                .map(|i| {
                    correlated(&mut previous, p(weight), keys.draw(1, i)) as f64 / (u64::MAX as f64)
                })
                .collect();
            let mean = draws.iter().sum::<f64>() / draws.len() as f64;
            let var: f64 = draws.iter().map(|x| (x - mean) * (x - mean)).sum();
            let covariance: f64 = draws.windows(2).map(|w| (w[0] - mean) * (w[1] - mean)).sum();
            assert!((mean - 0.5).abs() < 0.01, "{mean}");
            assert!((covariance / var - weight).abs() < 0.01, "{covariance} / {var} for {weight}");
            // The variance of a first-order autoregressive process with uniform noise.
            let expected = (1.0 - weight) / (1.0 + weight) / 12.0;
            assert!((var / draws.len() as f64 / expected - 1.0).abs() < 0.03);
        }
    }

    #[test]
    fn correlated_draws_match_the_predicted_loss_rate() {
        let keys = RngKeys::new(7);
        for (probability, correlation) in [(0.1, 0.3), (0.3, 0.5), (0.5, 0.25), (0.9, 0.3)] {
            let event =
                CorrelatedProbability { probability: p(probability), correlation: p(correlation) };
            let mut previous = keys.draw(1, 0);
            let hits = (1..1_000_000).filter(|&i| happens(event, &mut previous, keys.draw(1, i)));
            let (share, said) = (hits.count() as f64 / 1e6, mean_share(event));
            assert!((share / said - 1.0).abs() < 0.1, "{share} {said}");
        }
        let always = Loss::Correlated { probability: Probability::ONE, correlation: p(0.5) };
        assert_eq!(mean_loss(&always), 1.0);
    }

    #[test]
    fn chains_start_in_their_stationary_distribution() {
        let loss = four(0.05, 0.2, 0.3, 0.6, 0.1);
        let keys = RngKeys::new(5);
        let mut counts = [0.0; 4];
        for i in 0..100_000 {
            counts[stationary_state(&loss, keys.draw(0, i)) as usize] += 1e-5;
        }
        for (count, share) in counts.iter().zip(stationary_shares(&loss)) {
            assert!((count - share).abs() < 0.005, "{counts:?} {:?}", stationary_shares(&loss));
        }
    }
}
