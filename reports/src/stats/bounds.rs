//! Confidence bounds with the run as the unit of sampling.
//!
//! Every interval in a report bounds a ratio of sums over runs: a mean, a rate, or the fraction of
//! samples below a value. Each bound adds one worst-case run to the observed runs and takes a
//! quantile of their randomly weighted mean (Gaffke, "Three test statistics for a nonparametric
//! one-sided hypothesis on the mean of a nonnegative variable", Mathematical Methods of Statistics
//! 14, 2005). The quantile comes from the beta distribution with the same mean and variance. If
//! every run yields 0 or 1, the result is exactly the Clopper-Pearson interval.

use std::cmp::Ordering;

use super::{
    Interval, TAIL,
    special::{beta_i, invert},
};

/// The fewest runs that give a mean or rate an interval. Fewer runs miss a behavior that occurs in
/// a third of all runs with a probability above [`TAIL`].
pub const MIN_RUNS: u64 = 10;

/// The runs behind a ratio of sums, and the worst runs that could come next.
#[derive(Clone, Debug)]
pub struct RunRatio {
    /// The sum of values and the weight of each run with a positive weight.
    runs: Vec<(f64, f64)>,
    /// The lowest and the highest ratio of the next run.
    range: [f64; 2],
    /// The fewest runs that give an interval.
    min_runs: u64,
}

impl RunRatio {
    /// A fraction from 0 to 1, given the part and the whole of each run.
    pub fn fraction(runs: impl IntoIterator<Item = (f64, f64)>) -> Self {
        let runs: Vec<_> = runs.into_iter().filter(|run| run.1 > 0.0).collect();
        let most = runs.iter().map(|run| run.0 / run.1).fold(1.0, f64::max);
        Self { runs, range: [0.0, most], min_runs: 1 }
    }

    /// A nonnegative mean, given the sum and the weight of each run. A mean has no natural
    /// worst case, so the next run may exceed the observed range by the width of that range
    /// downward, and by twice that upward, where times and counts have their long tail.
    pub fn mean(runs: impl IntoIterator<Item = (f64, f64)>) -> Self {
        let runs: Vec<_> = runs.into_iter().filter(|run| run.1 > 0.0).collect();
        let means = || runs.iter().map(|run| run.0 / run.1);
        let low = means().fold(f64::INFINITY, f64::min);
        let high = means().fold(f64::NEG_INFINITY, f64::max);
        let range = [(low - (high - low)).max(0.0), high + 2.0 * (high - low)];
        Self { runs, range, min_runs: MIN_RUNS }
    }

    /// Returns the number of runs that have a weight.
    pub fn run_count(&self) -> u64 {
        self.runs.len() as u64
    }

    /// Returns the 95% CI, or no bounds if there are too few runs.
    pub fn interval(&self) -> Interval<f64> {
        if self.run_count() < self.min_runs {
            return [None, None];
        }
        [(0, TAIL), (1, 1.0 - TAIL)].map(|(side, level)| {
            let bound = self.bound(side, self.run_count());
            let [low, high] = self.range;
            Some(match bound.shape {
                Some([a, b]) => low + (high - low) * invert(level, 0.0, 1.0, |x| beta_i(a, b, x)),
                None => bound.mean,
            })
        })
    }

    /// Returns how the whole 95% CI compares with `limit` if there were `runs` runs like the
    /// observed ones, or `None` if the interval is missing or extends across the limit.
    pub fn compare(&self, limit: f64, runs: u64) -> Option<Ordering> {
        if self.runs.is_empty() || runs < self.min_runs {
            return None;
        }
        let [low, high] = self.range;
        if low == high {
            return low.partial_cmp(&limit);
        }
        let below_limit = |side| {
            let bound = self.bound(side, runs);
            match bound.shape {
                Some([a, b]) => beta_i(a, b, (limit - low) / (high - low)),
                None if bound.mean == limit => 0.5,
                None => f64::from(bound.mean < limit),
            }
        };
        if below_limit(0) <= TAIL {
            Some(Ordering::Greater)
        } else {
            (below_limit(1) >= 1.0 - TAIL).then_some(Ordering::Less)
        }
    }

    /// Returns the distribution behind the lower (0) or upper (1) bound for `runs` runs.
    fn bound(&self, side: usize, runs: u64) -> Bound {
        let copies = runs as f64 / self.runs.len() as f64;
        let heaviest = self.runs.iter().map(|run| run.1).fold(0.0, f64::max);
        let worst = (self.range[side] * heaviest, heaviest);
        let sum = |f: &dyn Fn(&(f64, f64)) -> f64| {
            copies * self.runs.iter().map(f).sum::<f64>() + f(&worst)
        };
        let weight = sum(&|run| run.1);
        let mean = sum(&|run| run.0) / weight;
        let squares = sum(&|run| (run.0 - mean * run.1) * (run.0 - mean * run.1));
        let variance = squares / (weight * weight) * (runs as f64 + 1.0) / (runs as f64 + 2.0);
        let [low, high] = self.range;
        let size = (mean - low) * (high - mean) / variance - 1.0;
        let shape = [mean - low, high - mean].map(|part| part / (high - low) * size);
        let is_spread = shape.iter().all(|s| s.is_finite() && *s > 0.0);
        Bound { mean, shape: is_spread.then_some(shape) }
    }
}

/// A beta distribution over the range of a [`RunRatio`]. Without a shape, it is a single point.
struct Bound {
    mean: f64,
    shape: Option<[f64; 2]>,
}

/// Returns the Clopper-Pearson 95% CI for the probability of an event seen in `some` of `all` runs.
pub fn share_interval(some: u64, all: u64) -> [f64; 2] {
    let runs = (0..all).map(|run| (f64::from(run < some), 1.0));
    let [low, high] = RunRatio::fraction(runs).interval();
    [low.unwrap_or(0.0), high.unwrap_or(1.0)]
}

/// Returns the 95% CI of B - A from the value and the interval of each side, and the correlation of
/// their errors. This is the method of variance estimates recovery (Zou and Donner, "Construction
/// of confidence limits about effect measures", Statistics in Medicine 27, 2008).
pub fn difference([a, b]: [(f64, Interval<f64>); 2], correlation: f64) -> Interval<f64> {
    [(0, -1.0), (1, 1.0)].map(|(side, sign)| {
        let (x, y) = (libm::fabs(b.1[side]? - b.0), libm::fabs(a.1[1 - side]? - a.0));
        let margin = libm::sqrt(x * x + y * y - 2.0 * correlation * x * y);
        Some(b.0 - a.0 + sign * margin).filter(|bound| bound.is_finite())
    })
}

/// Returns the 95% CI of B / A. See [`difference`].
pub fn ratio(sides: [(f64, Interval<f64>); 2], correlation: f64) -> Interval<f64> {
    let logs = sides.map(|(value, bounds)| (libm::log(value), bounds.map(|b| b.map(libm::log))));
    difference(logs, correlation).map(|bound| bound.map(libm::exp))
}

/// Returns the correlation of paired values, reduced as if one more pair had contradicted it.
pub fn correlation(a: &[f64], b: &[f64]) -> f64 {
    let n = a.len() as f64;
    let dot = |x: &[f64], y: &[f64]| {
        let [of_x, of_y] = [x, y].map(|values| values.iter().sum::<f64>() / n);
        x.iter().zip(y).map(|(x, y)| (x - of_x) * (y - of_y)).sum::<f64>()
    };
    let found = dot(a, b) / libm::sqrt(dot(a, a) * dot(b, b));
    if found.is_finite() { (n * found - 1.0) / (n + 1.0) } else { 0.0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_or_nothing_runs_give_the_clopper_pearson_interval() {
        for (some, all, wanted) in
            [(8, 10, [0.4439, 0.9748]), (0, 5, [0.0, 0.5218]), (5, 5, [0.4782, 1.0])]
        {
            let found = share_interval(some, all);
            assert!((0..2).all(|i| (found[i] - wanted[i]).abs() < 1e-4), "{found:?}");
        }
    }

    #[test]
    fn more_samples_per_run_do_not_narrow_the_interval() {
        let upper = |samples| RunRatio::fraction([(0.0, samples); 5]).interval()[1];
        assert!(upper(1e6).is_some_and(|bound| (bound - 0.5218).abs() < 1e-4));
    }

    #[test]
    fn comparing_with_a_limit_agrees_with_the_interval() {
        let runs = |n: u32| RunRatio::mean((1..=n).map(|i| (f64::from(i * i), 1.0)));
        assert_eq!(runs(9).interval(), [None, None]);
        let [Some(low), Some(high)] = runs(10).interval() else { panic!("expected an interval") };
        let limits = [low - 0.01, low + 0.01, high - 0.01, high + 0.01];
        let found = limits.map(|limit| runs(10).compare(limit, 10));
        assert_eq!(found, [Some(Ordering::Greater), None, None, Some(Ordering::Less)]);
    }
}
