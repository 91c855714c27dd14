//! Chooses the settings that are run next: those that are likely to pass the thresholds and
//! expected to improve on the leaders (constrained expected improvement).

use wavetank_protocol::rng::{Rng, chacha};

use super::{
    Knob,
    search::Contender,
    surrogate::{GoalEstimate, Prediction, SurrogateModel, normalized},
    trials::Evaluator,
    variance::normal_cdf,
};

/// Search spaces of up to this many combinations are enumerated.
const MAX_ENUMERATED: usize = 4096;
/// Combinations drawn at random in each round from larger spaces.
const RANDOM_CANDIDATES: usize = 1500;
/// Number of leaders whose neighbors are added to the candidates.
const MAX_CENTRES: usize = 3;
/// Number of top candidates that get a full prediction, including the costly deviation.
const MAX_PREDICTED: usize = 240;
/// Distance from an already chosen candidate, as a fraction of a knob's range, at which a
/// candidate's score is halved.
const CANDIDATE_SPACING: f64 = 0.12;
/// Expected violation up to which settings that passed with all seeds still count as safe.
const PASSED_ALL_SEEDS_TOLERANCE: f64 = 0.12;
/// The purpose of the random stream from which combinations are drawn.
const DRAW_PURPOSE: u64 = 0x7475_6e65;

/// The trials that may still win, compared with each other.
#[derive(Clone, Debug)]
pub(super) struct Race {
    /// All trials that may still lead.
    pub contenders: Vec<Contender>,
    /// The Pareto front of those that are expected to pass on fresh seeds, ordered by the first
    /// goal.
    pub leaders: Vec<Contender>,
    /// For each goal, the leaders' minimum value and the width of their range.
    goal_ranges: Vec<(f64, f64)>,
}

impl Race {
    /// Compares the trials that may lead. Each rejected winner makes the tolerance smaller.
    pub(super) fn new(contenders: Vec<Contender>, rejections: u32) -> Self {
        let tolerance = PASSED_ALL_SEEDS_TOLERANCE / f64::from(1 + rejections);
        // Settings that passed with all seeds, the hardest included, may be a little nearer to the
        // limit.
        let is_safe = |c: &&Contender| {
            c.expected.violation <= if c.passed_all_seeds { tolerance } else { 0.0 }
        };
        let safe: Vec<&Contender> = contenders.iter().filter(is_safe).collect();
        let expected = |c: &&Contender| c.expected.goals.iter().map(|goal| goal.mean).collect();
        let front = pareto_front(&safe.iter().map(expected).collect::<Vec<_>>());
        let leaders: Vec<Contender> = front.into_iter().map(|i| safe[i].clone()).collect();
        let goals = leaders.first().map_or(0, |c| c.expected.goals.len());
        let goal_ranges = (0..goals).map(|g| {
            let values = leaders.iter().map(|c| c.expected.goals[g].mean);
            let low = values.clone().fold(f64::INFINITY, f64::min);
            // With a single goal there is nothing to balance. A range is at least 0.2 wide, as a
            // narrower one would magnify noise.
            let span = if goals == 1 { 1.0 } else { values.fold(low, f64::max) - low };
            (low, span.max(0.2))
        });
        Self { goal_ranges: goal_ranges.collect(), contenders, leaders }
    }

    /// Combines the goals into one value and its standard deviation, using the maximum weighted
    /// goal (augmented Chebyshev scalarization).
    fn scalarize(&self, goals: &[GoalEstimate], weights: &[f64]) -> (f64, f64) {
        let (mut worst, mut deviation, mut sum) = (f64::NEG_INFINITY, 0.0, 0.0);
        for ((goal, (low, span)), weight) in goals.iter().zip(&self.goal_ranges).zip(weights) {
            // Measured from one range below the best value, so that the number stays positive for
            // settings that are better than all leaders.
            let value = weight * ((goal.mean - low) / span + 1.0);
            sum += value;
            if value > worst {
                (worst, deviation) = (value, weight * goal.deviation / span);
            }
        }
        (if goals.len() > 1 { worst + 0.05 * sum } else { worst }, deviation)
    }

    /// Returns the expected improvement over the leaders times the probability of passing, or just
    /// that probability if there are no leaders.
    fn constrained_improvement(&self, expected: &Prediction, weights: &[f64]) -> f64 {
        let leaders = self.leaders.iter().map(|c| self.scalarize(&c.expected.goals, weights).0);
        let improvement = leaders.min_by(f64::total_cmp).map_or(1.0, |leader| {
            let (mean, deviation) = self.scalarize(&expected.goals, weights);
            expected_improvement(leader - mean, deviation)
        });
        expected.pass_probability * improvement
    }

    /// Returns the trials that are not expected to pass but deserve more seeds, most promising
    /// first.
    pub(super) fn promising_trials(&self, min_improvement: f64) -> Vec<usize> {
        let goals = self.goal_ranges.len();
        let unsure = self.contenders.iter().filter(|c| c.expected.violation > 0.0);
        let improvement = |contender: &Contender| {
            let by_weight = (0..=goals)
                .map(|nth| self.constrained_improvement(&contender.expected, &weights(goals, nth)));
            by_weight.fold(0.0, f64::max)
        };
        let mut promising: Vec<(f64, usize)> = unsure.map(|c| (improvement(c), c.trial)).collect();
        promising.retain(|(improvement, _)| *improvement > min_improvement);
        promising.sort_by(|a, b| b.0.total_cmp(&a.0).then(a.1.cmp(&b.1)));
        promising.into_iter().map(|(_, trial)| trial).collect()
    }
}

/// Settings that were not tried yet, with their predictions.
#[derive(Clone, Debug)]
pub(super) struct CandidatePool<'a> {
    race: &'a Race,
    knobs: &'a [Knob],
    candidates: Vec<(Vec<u16>, Prediction)>,
}

impl<'a> CandidatePool<'a> {
    pub(super) fn new(
        evaluator: &Evaluator<'a>,
        surrogate: &SurrogateModel,
        race: &'a Race,
        round: usize,
    ) -> Self {
        let knobs = evaluator.knobs;
        let total = knobs.iter().fold(1_usize, |n, knob| n.saturating_mul(knob.values.len()));
        let mut positions = if total <= MAX_ENUMERATED {
            all_positions(knobs)
        } else {
            random_positions(evaluator.first_seed, round, knobs)
        };
        // Rank mainly by expected threshold violation, then by the goals. Lower is better.
        let score = |positions: &Vec<u16>| {
            if !evaluator.has_time_for_indirect_probes(positions) {
                return f64::INFINITY;
            }
            let (goals, violation) = surrogate.predict_means(&normalized(positions, knobs));
            let estimate = |mean| GoalEstimate { mean, deviation: 0.0 };
            let goals: Vec<GoalEstimate> = goals.into_iter().map(estimate).collect();
            let equal = vec![1.0; goals.len()];
            let objective =
                if race.leaders.is_empty() { 0.0 } else { race.scalarize(&goals, &equal).0 };
            objective + 4.0 * violation
        };
        if total > MAX_ENUMERATED {
            let mut centres: Vec<&Contender> = race.leaders.iter().take(MAX_CENTRES).collect();
            if centres.is_empty() {
                centres.extend(&race.contenders);
                centres.sort_by(|a, b| a.expected.violation.total_cmp(&b.expected.violation));
                centres.truncate(MAX_CENTRES);
            }
            let centres = centres.iter().map(|c| evaluator.trials[c.trial].positions.clone());
            let centres: Vec<Vec<u16>> = centres.collect();
            for centre in &centres {
                positions.extend(neighbours(centre, knobs));
            }
            let best = positions.iter().map(|p| (score(p), p)).min_by(|a, b| a.0.total_cmp(&b.0));
            let best = best.map(|(_, positions)| positions.clone());
            for start in centres.into_iter().chain(best) {
                let minimum = coordinate_descent(start, knobs, &score);
                positions.extend(neighbours(&minimum, knobs));
                positions.push(minimum);
            }
            positions.sort_unstable();
            positions.dedup();
        }
        positions.retain(|p| !evaluator.contains(p) && evaluator.has_time_for_indirect_probes(p));
        let mut scored: Vec<(f64, Vec<u16>)> =
            positions.into_iter().map(|p| (score(&p), p)).collect();
        scored.sort_by(|a, b| a.0.total_cmp(&b.0).then_with(|| a.1.cmp(&b.1)));
        // The best ones, and an even sample of all the others.
        let rest = scored.split_off(scored.len().min(MAX_PREDICTED));
        scored.extend(rest.iter().step_by(rest.len().div_ceil(MAX_PREDICTED / 4).max(1)).cloned());
        let predicted = |(_, positions): (f64, Vec<u16>)| {
            let expected = surrogate.predict(&normalized(&positions, knobs));
            (positions, expected)
        };
        Self { race, knobs, candidates: scored.into_iter().map(predicted).collect() }
    }

    /// Returns up to `most` candidates by expected improvement, penalizing those near an earlier
    /// choice.
    pub(super) fn best(&self, min_improvement: f64, most: usize, round: usize) -> Vec<Vec<u16>> {
        let points: Vec<Vec<f64>> = self
            .candidates
            .iter()
            .map(|(positions, _)| normalized(positions, self.knobs))
            .collect();
        let mut novelty = vec![1.0; self.candidates.len()];
        let mut chosen = Vec::new();
        let goals = self.race.goal_ranges.len();
        // Each candidate is chosen for another weighting of the goals, until a whole cycle of
        // weightings in a row finds none.
        let (mut nth, mut skipped) = (round * most, 0);
        while chosen.len() < most && skipped < goals + 2 {
            let weights = weights(goals, nth);
            let score = |(i, (_, expected)): (usize, &(Vec<u16>, Prediction))| {
                (self.race.constrained_improvement(expected, &weights) * novelty[i], i)
            };
            nth += 1;
            skipped += 1;
            let best = self.candidates.iter().enumerate().map(score);
            let best = best.max_by(|a, b| a.0.total_cmp(&b.0).then(b.1.cmp(&a.1)));
            let Some((_, best)) = best.filter(|(score, _)| *score > min_improvement) else {
                continue;
            };
            skipped = 0;
            chosen.push(self.candidates[best].0.clone());
            for (novelty, point) in novelty.iter_mut().zip(&points) {
                let distance = squared_distance(point, &points[best]);
                *novelty *= distance / (distance + CANDIDATE_SPACING * CANDIDATE_SPACING);
            }
        }
        chosen
    }

    /// Returns up to `most` well-separated candidates with the lowest expected violation.
    pub(super) fn least_violating(&self, most: usize) -> Vec<Vec<u16>> {
        let violation = |i: &usize| self.candidates[*i].1.violation;
        let mut order: Vec<usize> = (0..self.candidates.len()).collect();
        order.sort_by(|a, b| violation(a).total_cmp(&violation(b)).then(a.cmp(b)));
        let mut chosen: Vec<(Vec<f64>, usize)> = Vec::new();
        for i in order {
            let point = normalized(&self.candidates[i].0, self.knobs);
            let is_near = |(other, _): &(Vec<f64>, usize)| {
                squared_distance(&point, other) < CANDIDATE_SPACING * CANDIDATE_SPACING
            };
            if !chosen.iter().any(is_near) {
                chosen.push((point, i));
            }
            if chosen.len() == most {
                break;
            }
        }
        chosen.into_iter().map(|(_, i)| self.candidates[i].0.clone()).collect()
    }
}

fn squared_distance(a: &[f64], b: &[f64]) -> f64 {
    a.iter().zip(b).map(|(a, b)| (a - b) * (a - b)).sum()
}

/// Returns the indices of the Pareto front, ordered by the first objective. Lower is better, and
/// ties keep the first entry.
pub(super) fn pareto_front(objectives: &[Vec<f64>]) -> Vec<usize> {
    let dominates = |a: usize, b: usize| {
        let as_good = objectives[a].iter().zip(&objectives[b]).all(|(a, b)| a <= b);
        as_good && (objectives[a] != objectives[b] || a < b)
    };
    let all = 0..objectives.len();
    let mut front: Vec<usize> =
        all.clone().filter(|&b| !all.clone().any(|a| dominates(a, b))).collect();
    front.sort_by(|&a, &b| objectives[a][0].total_cmp(&objectives[b][0]));
    front
}

/// The expected improvement, max(0, X), of a normal variable X with this mean and deviation.
fn expected_improvement(mean: f64, deviation: f64) -> f64 {
    let deviation = deviation.max(1e-9);
    let x = mean / deviation;
    let density = libm::exp(-0.5 * x * x) * 0.398_942_280_401_432_7;
    deviation * (x * normal_cdf(x) + density)
}

/// The nth weighting of the goals: first each goal almost alone, then mixtures.
fn weights(goals: usize, nth: usize) -> Vec<f64> {
    if nth % (goals + 2) < goals {
        return (0..goals).map(|g| if g == nth % (goals + 2) { 1.0 } else { 0.02 }).collect();
    }
    let drawn: Vec<f64> = (0..goals).map(|g| 0.05 + halton(nth + 1, g)).collect();
    let most = drawn.iter().copied().fold(0.0, f64::max);
    drawn.into_iter().map(|w| w / most).collect()
}

/// All combinations of the knobs' values.
fn all_positions(knobs: &[Knob]) -> Vec<Vec<u16>> {
    knobs.iter().fold(vec![Vec::new()], |list, knob| {
        let longer = |positions: &Vec<u16>| {
            let positions = positions.clone();
            (0..knob.values.len() as u16).map(move |next| {
                let mut longer = positions.clone();
                longer.push(next);
                longer
            })
        };
        list.iter().flat_map(longer).collect()
    })
}

/// Random combinations, different ones in each round.
fn random_positions(seed: u64, round: usize, knobs: &[Knob]) -> Vec<Vec<u16>> {
    let mut rng = chacha(seed, DRAW_PURPOSE ^ (round as u64) << 32);
    let position = |rng: &mut _, knob: &Knob| Rng::below(rng, knob.values.len() as u32) as u16;
    (0..RANDOM_CANDIDATES)
        .map(|_| knobs.iter().map(|knob| position(&mut rng, knob)).collect())
        .collect()
}

/// Moves one knob by one step at a time while that lowers the cost.
fn coordinate_descent(from: Vec<u16>, knobs: &[Knob], cost: &dyn Fn(&Vec<u16>) -> f64) -> Vec<u16> {
    let (mut least, mut positions) = (cost(&from), from);
    loop {
        let steps = single_steps(&positions, knobs).into_iter();
        let best = steps.map(|p| (cost(&p), p)).min_by(|a, b| a.0.total_cmp(&b.0));
        match best {
            Some((cost, next)) if cost < least => (least, positions) = (cost, next),
            _ => return positions,
        }
    }
}

/// All settings that differ in one knob by one step.
pub(super) fn single_steps(positions: &[u16], knobs: &[Knob]) -> Vec<Vec<u16>> {
    let steps =
        (0..knobs.len()).flat_map(|k| [-1, 1].map(|by| stepped(positions, knobs, &[(k, by)])));
    steps.flatten().collect()
}

/// Returns the settings that move one knob by up to three steps and optionally a second by up to
/// two.
fn neighbours(positions: &[u16], knobs: &[Knob]) -> Vec<Vec<u16>> {
    let mut found = Vec::new();
    for a in 0..knobs.len() {
        for by_a in [-3, -2, -1, 1, 2, 3] {
            found.extend(stepped(positions, knobs, &[(a, by_a)]));
            for b in a + 1..knobs.len() {
                for by_b in [-2, -1, 1, 2] {
                    found.extend(stepped(positions, knobs, &[(a, by_a), (b, by_b)]));
                }
            }
        }
    }
    found
}

/// Moves each given knob by its number of steps. Returns `None` if one would leave its range.
fn stepped(positions: &[u16], knobs: &[Knob], steps: &[(usize, i32)]) -> Option<Vec<u16>> {
    let mut moved = positions.to_vec();
    for (knob, by) in steps {
        let position = i32::from(moved[*knob]) + by;
        if position < 0 || position >= knobs[*knob].values.len() as i32 {
            return None;
        }
        moved[*knob] = position as u16;
    }
    Some(moved)
}

/// A coordinate of the nth point of the Halton sequence, which covers a box evenly.
pub(super) fn halton(nth: usize, dimension: usize) -> f64 {
    const PRIMES: [usize; 16] = [2, 3, 5, 7, 11, 13, 17, 19, 23, 29, 31, 37, 41, 43, 47, 53];
    let base = PRIMES[dimension % PRIMES.len()];
    let (mut rest, mut scale, mut sum) = (nth, 1.0, 0.0);
    while rest > 0 {
        scale /= base as f64;
        sum += scale * (rest % base) as f64;
        rest /= base;
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::*;

    fn knobs(sizes: &[usize]) -> Vec<Knob> {
        let knob = |n: &usize| (0..*n).map(|i| i.to_string()).collect();
        sizes.iter().map(|n| Knob { path: "k".into(), values: knob(n) }).collect()
    }

    #[test]
    fn neighbours_stay_within_the_ranges() {
        let knobs = knobs(&[3, 2]);
        let near = neighbours(&[1, 0], &knobs);
        assert!(near.iter().all(|p| p[0] < 3 && p[1] < 2));
        assert!(near.contains(&vec![2, 1]) && !near.contains(&vec![1, 0]));
        assert_eq!(all_positions(&knobs).len(), 6);
    }

    #[test]
    fn the_descent_ends_at_the_minimum() {
        let knobs = knobs(&[9, 9]);
        let cost = |p: &Vec<u16>| (f64::from(p[0]) - 6.0).abs() + (f64::from(p[1]) - 2.0).abs();
        assert_eq!(coordinate_descent(vec![0, 8], &knobs, &cost), [6, 2]);
    }

    #[test]
    fn the_first_points_cover_the_box() {
        let quarter = |i: usize| (halton(i, 0) * 4.0) as usize;
        let mut seen = [0; 4];
        (1..=16).for_each(|i| seen[quarter(i)] += 1);
        assert_eq!(seen, [4, 4, 4, 4]);
    }

    #[test]
    fn uncertainty_raises_the_expected_improvement() {
        assert!(
            (expected_improvement(1.0, 0.0) - 1.0).abs() < 1e-6
                && expected_improvement(-1.0, 0.0) < 1e-6
        );
        assert!(
            expected_improvement(-0.1, 0.3) > expected_improvement(-0.1, 0.1)
                && expected_improvement(0.0, 0.3) > 0.1
        );
    }
}
