//! Selects and runs the statistical test for a metric.
//!
//! | metric | test |
//! |---|---|
//! | means, rates, counts, shares and durations | t-test over runs ([`Difference`]) |
//! | percentiles, min, max | permutation test over runs ([`PooledRuns`]) |
//! | means with missing samples | signed-rank test over runs |
//! | infinite percentiles | permutation test on the fraction of missing samples |

use wavetank_sim_core::{
    outcome::MetricKind,
    threshold::{Aggregate, Percent},
};

use crate::{
    report::{MEDIAN, MetricView, Run, RunMetric, Statistic},
    stats::{
        Interval, bounds,
        paired::{self, Difference},
        permutations::Permutations,
        ranks::{minus, rank_sum, share_test, signed_rank},
        shift::PooledRuns,
        student::critical_value,
    },
    units,
};

/// The minimum and maximum are treated as percentiles.
const LEAST: Percent = Percent::thousandths(0);
const GREATEST: Percent = Percent::thousandths(100_000);

/// The runs that are compared.
pub(super) struct Sides<'a> {
    /// The runs of A and of B, ordered by seed if they are paired.
    pub runs: [&'a [&'a Run]; 2],
    pub paired: bool,
    pub permutations: &'a Permutations,
}

impl Sides<'_> {
    /// Returns the number of runs that counts are summed over. If the sides have different numbers
    /// of runs, counts are compared per run instead.
    fn summed_runs(&self) -> f64 {
        let [a, b] = self.runs.map(<[_]>::len);
        if a == b { a as f64 } else { 1.0 }
    }

    /// Returns the values for A and B, or `None` if either side lacks the metric.
    fn values(&self, statistic: &Statistic) -> Option<[f64; 2]> {
        let value = |runs: &[&Run]| {
            let value = statistic.value_over(runs.iter().copied())?;
            let per_run = statistic.aggregate == Aggregate::Count && self.summed_runs() == 1.0;
            Some(if per_run { value / runs.len() as f64 } else { value })
        };
        Some([value(self.runs[0])?, value(self.runs[1])?])
    }
}

/// The result of a statistical test.
#[derive(Clone, Debug, Default)]
pub(super) struct TestResult {
    /// A's value.
    pub a: f64,
    /// B's value.
    pub b: f64,
    /// B - A.
    pub difference: f64,
    /// Positive if B is greater, negative if A is, zero if that is unknown.
    pub direction: f64,
    /// 95% CI of the difference.
    pub interval: Interval<f64>,
    /// The 95% CI of the ratio B / A, for tests that provide one.
    pub ratio: Option<Interval<f64>>,
    pub p_value: f64,
    /// Name of the test, as reports show it.
    pub test: &'static str,
    /// Standard error and degrees of freedom, for tests that have them.
    pub standard_error: Option<(f64, f64)>,
    /// The number of missing samples and the total number of samples, for A and for B.
    pub missing: Option<[[u64; 2]; 2]>,
    /// Caveats about the result.
    pub notes: Vec<String>,
}

/// Tests a metric. Returns `None` if either side lacks it.
pub(super) fn test(sides: &Sides<'_>, statistic: &Statistic) -> Option<TestResult> {
    let [a, b] = sides.values(statistic)?;
    let (difference, direction) = (b - a, minus(b, a));
    let base = TestResult { a, b, difference, direction, p_value: 1.0, ..TestResult::default() };
    Some(match (statistic.metric.kind, statistic.aggregate) {
        (_, Aggregate::Duration) => {
            mean(sides, |run| run.part_of_mean(statistic.metric.name), base)
        }
        (MetricKind::Counter, _) => counter(sides, statistic, base),
        (MetricKind::Gauge, Aggregate::Min) => extreme(sides, statistic, base, LEAST),
        (MetricKind::Gauge, Aggregate::Max) => extreme(sides, statistic, base, GREATEST),
        (MetricKind::Gauge, _) => mean(sides, |run| run.part_of_mean(statistic.metric.name), base),
        (MetricKind::Trend, _) => trend(sides, statistic, base),
    })
}

/// Tests the change of a trend by the ratio of each pair of runs. On few seeds, this has more power
/// than a test of the pooled percentile. Returns the p-value, or `None` if a run has no positive,
/// finite value or the ratios do not account for the change.
pub(super) fn by_ratios(
    sides: &Sides<'_>,
    statistic: &Statistic,
    pooled: &TestResult,
) -> Option<f64> {
    let log = |run: &&Run| {
        let log = libm::log(statistic.value_in_run(run)?);
        log.is_finite().then_some((log, 1.0))
    };
    if !sides.paired || statistic.metric.kind != MetricKind::Trend {
        return None;
    }
    let [a, b] = sides.runs.map(|runs| runs.iter().map(log).collect::<Option<Vec<_>>>());
    let found = Difference::paired(&a?, &b?)?;
    // A small, steady shift says nothing about a percentile that has jumped.
    (found.value / libm::log(pooled.b / pooled.a) >= 0.5).then(|| found.p_value())
}

/// Tests a mean: the sum of values over the sum of weights. `part` gives both for a run.
fn mean(sides: &Sides<'_>, part: impl Fn(&Run) -> (f64, f64), base: TestResult) -> TestResult {
    let [a, b] = sides.runs.map(|runs| runs.iter().map(|run| part(run)).collect::<Vec<_>>());
    let found =
        if sides.paired { Difference::paired(&a, &b) } else { Difference::unpaired(&a, &b) };
    let test = if sides.paired { "paired t" } else { "Welch's t" };
    let Some(found) = found else {
        return TestResult { test, notes: vec![ONE_RUN.to_owned()], ..base };
    };
    let [interval, ratio] = paired::intervals([&a, &b], sides.paired).unwrap_or_default();
    // The pooled mean of samples is rounded to whole nanoseconds; the difference need not be.
    TestResult {
        difference: found.value,
        direction: found.value,
        interval,
        ratio: Some(ratio),
        p_value: found.p_value(),
        standard_error: Some((found.standard_error, found.degrees_of_freedom)),
        test,
        ..base
    }
}

const ONE_RUN: &str = "a single run is too few to estimate variance";

/// Tests a count through its per-run mean. The reported value is the sum if both sides have the
/// same number of runs.
fn count(sides: &Sides<'_>, part: impl Fn(&Run) -> (f64, f64), base: TestResult) -> TestResult {
    let (difference, runs) = (base.difference, sides.summed_runs());
    let found = mean(sides, part, base);
    TestResult {
        difference,
        interval: found.interval.map(|bound| Some(bound? * runs)),
        standard_error: found.standard_error.map(|(standard_error, degrees_of_freedom)| {
            (standard_error * runs, degrees_of_freedom)
        }),
        ..found
    }
}

fn counter(sides: &Sides<'_>, statistic: &Statistic, base: TestResult) -> TestResult {
    // A run's count and its denominator.
    let counted = |run: &Run| {
        let weight = match statistic.aggregate {
            Aggregate::Rate => run.exposure_node_hours,
            Aggregate::Share => run.part_and_whole(statistic.metric)?.1 as f64,
            _ => 1.0,
        };
        Some((run.count(statistic.metric)?, weight))
    };
    let has_events = sides.runs.map(|runs| runs.iter().filter_map(|r| counted(r)).any(|c| c.0 > 0));
    if has_events == [false; 2] {
        let runs = sides.runs[0].len().min(sides.runs[1].len()) as u64;
        let note = format!("none in A or B; each in {} (95% CI)", units::at_most_of_runs(runs));
        return TestResult { test: "none", notes: vec![note], ..base };
    }
    let floats =
        |run: &Run| counted(run).map_or((0.0, 0.0), |(count, weight)| (count as f64, weight));
    let is_sum = statistic.aggregate == Aggregate::Count;
    let found = if is_sum { count(sides, floats, base) } else { mean(sides, floats, base) };
    if has_events == [true; 2] {
        return found;
    }
    // Runs without events do not bound the rate of their side.
    TestResult { interval: [None, None], ratio: None, ..found }
}

fn trend(sides: &Sides<'_>, statistic: &Statistic, mut base: TestResult) -> TestResult {
    let name = statistic.metric.name;
    let samples = |run: &&Run| -> Vec<Option<f64>> {
        let all = run.metrics.get(name).into_iter().flat_map(RunMetric::samples);
        all.map(|value| value.map(|v| v as f64)).collect()
    };
    let [a, b] = sides.runs.map(|runs| runs.iter().map(samples).collect::<Vec<_>>());
    let missing = [&a, &b].map(|runs| {
        let all = || runs.iter().flatten();
        [all().filter(|v| v.is_none()).count() as u64, all().count() as u64]
    });
    let [[ma, na], [mb, nb]] = missing;
    base.missing = Some(missing);
    let share = |missing: u64, all: u64| missing as f64 / all.max(1) as f64;
    let more_missing = share(mb, nb) - share(ma, na);
    if ma + mb > 0 {
        base.notes.push(format!("never completed: {ma} of {na} in A, {mb} of {nb} in B"));
    }
    let percentile = match statistic.aggregate {
        Aggregate::Count => return count(sides, |run| (samples(&run).len() as f64, 1.0), base),
        Aggregate::Mean if ma + mb > 0 => return rank_test(sides, statistic, more_missing, base),
        Aggregate::Mean => return mean(sides, |run| run.part_of_mean(name), base),
        Aggregate::Min => LEAST,
        Aggregate::Max => GREATEST,
        Aggregate::Percentile(p) => p,
        _ => MEDIAN,
    };
    let found = permutation_test(sides, &a, &b, base, percentile);
    if !found.test.is_empty() {
        return with_intervals(sides, statistic, found);
    }
    // The percentile is infinite on one side, so compare the fractions of missing samples.
    let part = |run: &Vec<Option<f64>>| {
        (run.iter().filter(|v| v.is_none()).count() as f64, run.len() as f64)
    };
    let runs: Vec<(f64, f64)> = a.iter().chain(&b).map(part).collect();
    TestResult {
        p_value: share_test(sides.permutations, &runs),
        direction: more_missing,
        test: "share of missing",
        ..found
    }
}

/// Compares the per-run means by rank. A mean is infinite if a sample is missing, and runs without
/// samples are skipped. `more_missing` is B's fraction of missing samples minus A's.
fn rank_test(
    sides: &Sides<'_>,
    statistic: &Statistic,
    more_missing: f64,
    mut base: TestResult,
) -> TestResult {
    let values = |runs: &[&Run]| runs.iter().map(|run| statistic.value_in_run(run)).collect();
    let [a, b]: [Vec<Option<f64>>; 2] = sides.runs.map(values);
    let (test, (direction, p_value)) = if sides.paired {
        let pairs = a.into_iter().zip(b).filter_map(|(a, b)| Some((a?, b?)));
        let (a, b): (Vec<f64>, Vec<f64>) = pairs.unzip();
        ("signed ranks", signed_rank(&Permutations::paired(a.len()), &a, &b))
    } else {
        let [a, b] = [a, b].map(|runs| runs.into_iter().flatten().collect::<Vec<f64>>());
        ("rank sum", rank_sum(&Permutations::unpaired(a.len(), b.len()), &a, &b))
    };
    // One missing sample makes the pooled mean infinite, regardless of the other runs.
    let agree = direction * more_missing > 0.0;
    if direction != 0.0 && !agree {
        base.notes.push("the per-run means do not show the same trend".to_owned());
    }
    TestResult { direction: if agree { direction } else { 0.0 }, p_value, test, ..base }
}

/// Tests a percentile of a gauge, which has one level for each run.
fn extreme(sides: &Sides<'_>, statistic: &Statistic, base: TestResult, p: Percent) -> TestResult {
    let [a, b] = sides.runs.map(|runs| -> Vec<Vec<Option<f64>>> {
        runs.iter().map(|r| statistic.value_in_run(r).map(Some).into_iter().collect()).collect()
    });
    permutation_test(sides, &a, &b, base, p)
}

/// Runs a permutation test on a percentile. Returns `base` if the percentile is infinite.
fn permutation_test(
    sides: &Sides<'_>,
    a: &[Vec<Option<f64>>],
    b: &[Vec<Option<f64>>],
    base: TestResult,
    p: Percent,
) -> TestResult {
    let Some(p_value) = PooledRuns::new(a, b).test(sides.permutations, p) else { return base };
    TestResult { p_value, test: "exchanged runs", ..base }
}

/// Adds the intervals of a difference between finite percentiles, from the interval of each side.
fn with_intervals(sides: &Sides<'_>, statistic: &Statistic, found: TestResult) -> TestResult {
    let [a, b] = sides.runs.map(|runs| MetricView::new(runs.iter().copied(), statistic.metric));
    let both = [(found.a, &a), (found.b, &b)];
    let estimates = both.map(|(value, view)| (value, statistic.interval_of(view)));
    // The fraction of each run's samples at or below its side's percentile.
    let [of_a, of_b] = both.map(|(value, view)| -> Vec<f64> {
        let by_run = view.samples_by_run();
        by_run.counts(|v| v as f64 <= value).map(|(low, all)| low / all.max(1.0)).collect()
    });
    // A percentile jumps across a gap between two modes, so the errors may add up in full.
    let has_gap = |view: &MetricView<'_>, [low, high]: Interval<f64>| {
        let (low, high) = (low.unwrap_or(0.0), high.unwrap_or(f64::INFINITY));
        let is_gap = |pair: &[u64]| {
            let [from, to] = [pair[0], pair[1]].map(|value| value as f64);
            low <= from && to <= high && to - from > (high - low) / 2.0
        };
        view.sorted().finite().windows(2).any(is_gap)
    };
    let correlation = if has_gap(&a, estimates[0].1) || has_gap(&b, estimates[1].1) {
        -1.0
    } else if sides.paired {
        bounds::correlation(&of_a, &of_b)
    } else {
        0.0
    };
    let interval = bounds::difference(estimates, correlation);
    let runs = if sides.paired { of_a.len() } else { of_a.len() + of_b.len() - 1 };
    let degrees_of_freedom = runs.max(2) as f64 - 1.0;
    let standard_error = interval[0].zip(interval[1]).map(|(low, high)| {
        ((high - low) / 2.0 / critical_value(0.05, degrees_of_freedom), degrees_of_freedom)
    });
    let ratio = Some(bounds::ratio(estimates, correlation));
    TestResult { interval, ratio, standard_error, ..found }
}
