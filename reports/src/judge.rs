//! Evaluates thresholds and estimates whether more seeds could change each verdict.
//!
//! A verdict is settled when the 95% confidence interval is entirely on one side of the limit, or
//! when no further sample can reverse it (maxima and counts never decrease). Otherwise, the report
//! estimates how many more seeds are needed.

use wavetank_sim_core::{
    outcome::{MetricKind, Unit},
    threshold::{Aggregate, Op, Percent, Threshold},
};

use crate::{
    report::{
        MEDIAN, MetricView, NO_DATA, Number, Report, Run, SeedVerdict, ThresholdVerdict,
        depends_on_maximum,
    },
    stats::{
        Interval, TAIL,
        order::{min_samples, share},
        poisson,
        special::{binomial_at_least, binomial_at_most},
    },
    units,
};

/// Seed estimates above this multiple of the current seed count are not reported.
const MAX_SEEDS_FACTOR: u64 = 100_000;

/// Whether more seeds could change a verdict.
#[derive(Debug, PartialEq)]
enum Stability {
    /// More seeds are unlikely to change the verdict.
    Settled,
    /// About this many more seeds are needed to settle the verdict.
    NeedsSeeds(u64),
    /// More seeds could change the verdict, and the number needed is unknown. The text explains
    /// why.
    Unsettled(String),
}

/// Evaluates a threshold over all runs of a report, and for each run individually.
pub(crate) fn judge(report: &Report, threshold: &Threshold) -> ThresholdVerdict {
    let view = MetricView::new(&report.runs, threshold.metric);
    let found = measure(&view, threshold.aggregate);
    let passed = found.is_some_and(|f| threshold.op.holds(f.value(), threshold.value));
    let mut notes: Vec<String> = Vec::new();
    let (mut settled, mut more_seeds) = (false, None);
    if let Some(found) = found {
        notes.extend(value_notes(&view, threshold.aggregate, found));
        match stability(&view, threshold, passed) {
            Stability::Settled => {
                settled = true;
                notes.push("more seeds are unlikely to change the verdict".into());
            }
            Stability::NeedsSeeds(n) => {
                more_seeds = Some(n);
                let more = units::plural(n, "more seed");
                notes.push(format!("about {more} needed to confirm the verdict"));
            }
            Stability::Unsettled(words) => notes.push(words),
        }
    } else {
        notes.push(no_data_note(&view));
    }
    ThresholdVerdict {
        metric: threshold.metric.name.to_owned(),
        expression: threshold.expression.clone(),
        passed,
        actual: found.and_then(Number::finite),
        note: notes.join("; "),
        settled,
        more_seeds,
        by_seed: report.runs.iter().filter_map(|run| judge_run(run, threshold)).collect(),
    }
}

fn judge_run(run: &Run, threshold: &Threshold) -> Option<SeedVerdict> {
    run.metrics.get(threshold.metric.name)?;
    let found = measure(&MetricView::new([run], threshold.metric), threshold.aggregate)?;
    let passed = threshold.op.holds(found.value(), threshold.value);
    Some(SeedVerdict { seed: run.seed, passed, actual: found.finite() })
}

/// Returns the value of an aggregation, or `None` without data. Missing samples count as infinite.
pub(crate) fn measure(view: &MetricView<'_>, aggregate: Aggregate) -> Option<Number> {
    let whole = |v: Option<u64>| Some(v.map_or(Number::NEVER, Number::Whole));
    let samples = view.sorted();
    match (view.metric().kind, aggregate) {
        (MetricKind::Trend, _) if samples.count() == 0 => None,
        (MetricKind::Trend, Aggregate::Count) => Some(Number::Whole(samples.count())),
        (MetricKind::Trend, Aggregate::Min) => whole(samples.min()),
        (MetricKind::Trend, Aggregate::Max) => whole(samples.max()),
        (MetricKind::Trend, Aggregate::Mean) => whole(samples.mean()),
        (MetricKind::Trend, Aggregate::Median) => whole(samples.percentile(MEDIAN)),
        (MetricKind::Trend, Aggregate::Percentile(p)) => whole(samples.percentile(p)),
        (MetricKind::Counter, _) if view.why_no_data().is_some() => None,
        (MetricKind::Counter, Aggregate::Count) => Some(Number::Whole(view.count())),
        (MetricKind::Counter, Aggregate::Rate) => Some(Number::Fractional(view.rate())),
        (MetricKind::Counter, Aggregate::Share) => view.share().map(Number::Fractional),
        (MetricKind::Gauge, Aggregate::Min) => view.min().map(Number::Fractional),
        (MetricKind::Gauge, Aggregate::Max) => view.max().map(Number::Fractional),
        (MetricKind::Gauge, Aggregate::Mean | Aggregate::Value) => {
            view.mean().map(Number::Fractional)
        }
        // The parser rejects all other combinations.
        _ => None,
    }
}

fn no_data_note(view: &MetricView<'_>) -> String {
    view.why_no_data().map_or_else(|| NO_DATA.to_owned(), |why| format!("{NO_DATA}: {why}"))
}

/// Returns caveats about the measured value.
fn value_notes(view: &MetricView<'_>, aggregate: Aggregate, found: Number) -> Vec<String> {
    let mut notes = Vec::new();
    let (n, missing) = (view.sorted().count(), view.sorted().missing());
    let p = match aggregate {
        Aggregate::Percentile(p) => Some(p),
        Aggregate::Median => Some(MEDIAN),
        _ => None,
    };
    if let Some(p) = p.filter(|&p| depends_on_maximum(n, p)) {
        let near = if n == 1 { "" } else { "close to " };
        notes.push(format!("p{p} of {} is {near}the maximum", units::plural(n, "sample")));
    }
    if found.finite().is_none() {
        notes.push(format!("{missing} of {n} never completed"));
    }
    if aggregate == Aggregate::Rate && is_overdispersed(view) {
        notes.push(OVERDISPERSED.to_owned());
    }
    notes
}

/// The note for counters whose Poisson interval is too narrow.
pub(crate) const OVERDISPERSED: &str =
    "counts vary more between runs than a Poisson model predicts, so the interval is too narrow";

/// The p-value below which counts are considered overdispersed.
const OVERDISPERSION_LEVEL: f64 = 0.001;

/// Returns whether a counter varies more between runs than a Poisson model predicts.
pub(crate) fn is_overdispersed(view: &MetricView<'_>) -> bool {
    view.metric().unit == Unit::Count
        && poisson::overdispersion(&view.counts(), OVERDISPERSION_LEVEL).is_some()
}

fn stability(view: &MetricView<'_>, t: &Threshold, passed: bool) -> Stability {
    match (view.metric().kind, t.aggregate) {
        (MetricKind::Trend, Aggregate::Percentile(p)) => percentile_stability(view, t, p),
        (MetricKind::Trend, Aggregate::Median) => percentile_stability(view, t, MEDIAN),
        (MetricKind::Counter, Aggregate::Rate)
            if view.metric().unit == Unit::Bytes || is_overdispersed(view) =>
        {
            interval_stability(view, t, Some(view.rate()), view.rate_interval_from_runs())
        }
        (MetricKind::Counter, Aggregate::Rate) => rate_stability(view, t),
        (MetricKind::Counter, Aggregate::Share) => share_stability(view, t),
        (_, Aggregate::Mean | Aggregate::Value) if view.sorted().missing() > 0 => {
            monotone_stability(t, passed, view)
        }
        (_, Aggregate::Mean | Aggregate::Value) => {
            interval_stability(view, t, view.mean(), view.mean_interval())
        }
        _ => monotone_stability(t, passed, view),
    }
}

/// Returns the stability of an aggregation that more runs can only raise (maximum, count, infinite
/// mean) or only lower (minimum).
fn monotone_stability(t: &Threshold, passed: bool, view: &MetricView<'_>) -> Stability {
    let up = t.aggregate != Aggregate::Min;
    let beyond = measure(view, t.aggregate)
        .is_some_and(|f| if up { f.value() > t.value } else { f.value() < t.value });
    let settled = match (t.op, up) {
        (Op::Less | Op::LessOrEqual, true) | (Op::Greater | Op::GreaterOrEqual, false) => !passed,
        (Op::Less | Op::LessOrEqual, false) | (Op::Greater | Op::GreaterOrEqual, true) => passed,
        (Op::Equal | Op::NotEqual, _) => beyond,
    };
    if settled {
        return Stability::Settled;
    }
    let direction = if up { "raise" } else { "lower" };
    let mut words = match t.aggregate {
        Aggregate::Count => {
            "more seeds could change the verdict: counts are summed over all runs".to_owned()
        }
        _ => format!("more seeds could change the verdict: they can only {direction} the value"),
    };
    if let Some(bound) = rare_event_bound(view, t) {
        words = format!("{words}; {bound}");
    }
    Stability::Unsettled(words)
}

/// Describes an upper bound on the rate of an unobserved event, or on the fraction of samples
/// beyond the observed extreme.
fn rare_event_bound(view: &MetricView<'_>, t: &Threshold) -> Option<String> {
    match (view.metric().kind, t.aggregate) {
        (MetricKind::Counter, Aggregate::Count) if view.count() == 0 => {
            let [_, high] = view.rate_interval();
            Some(format!("95% upper bound on the rate: {} per node-hour", units::digits(high?)))
        }
        (MetricKind::Trend, Aggregate::Max | Aggregate::Min) => {
            let n = view.sorted().count();
            // With all n samples on one side, the fraction p on the other satisfies (1 - p)^n >=
            // 2.5%.
            let share = 1.0 - libm::exp(libm::log(TAIL) / n as f64);
            Some(format!(
                "up to {}% of future samples may be more extreme (95% confidence)",
                units::digits(share * 100.0)
            ))
        }
        _ => None,
    }
}

/// Returns the stability of a percentile. Percentile p is below the limit exactly when more than p
/// of the samples are, so an exact binomial test compares that fraction with p.
fn percentile_stability(view: &MetricView<'_>, t: &Threshold, p: Percent) -> Stability {
    let n = view.sorted().count();
    let side = |&v: &u64| match t.op {
        Op::LessOrEqual | Op::Greater => v as f64 <= t.value,
        Op::Less | Op::GreaterOrEqual | Op::Equal | Op::NotEqual => (v as f64) < t.value,
    };
    let below = view.sorted().finite().partition_point(side) as u64;
    let p_share = share(p);
    let decided = |below: u64, n: u64| {
        binomial_at_least(below, n, p_share) <= TAIL || binomial_at_most(below, n, p_share) <= TAIL
    };
    if decided(below, n) {
        return Stability::Settled;
    }
    if p.numerator() == 0 || p.numerator() == Percent::WHOLE {
        return Stability::Unsettled("more seeds could change the verdict".into());
    }
    // Assume that the fraction stays constant. If all samples are below the limit, only p^n
    // matters.
    let samples = if below == n {
        min_samples(p)
    } else {
        min_size_to_decide(n, |n2| {
            decided((u128::from(below) * u128::from(n2) / u128::from(n)) as u64, n2)
        })
    };
    seeds_for(samples.map(|s| s as f64 / n as f64), view)
}

fn rate_stability(view: &MetricView<'_>, t: &Threshold) -> Stability {
    let (count, exposure) = (view.count(), view.exposure_node_hours());
    if exposure <= 0.0 {
        return Stability::Unsettled("no node ran".into());
    }
    // Whether the verdict would be settled with this multiple of the seeds, in hundredths.
    let decided = |hundredths: u64| {
        let factor = hundredths as f64 / 100.0;
        let (low, high) = poisson::interval(libm::rint(count as f64 * factor) as u64);
        let exposure = exposure * factor;
        low / exposure > t.value || high / exposure < t.value
    };
    if decided(100) {
        return Stability::Settled;
    }
    seeds_for(min_size_to_decide(100, decided).map(|h| h as f64 / 100.0), view)
}

/// Returns the stability of a `share` aggregation. With 0 of n cases, the upper bound is the p for
/// which (1 - p)^n = 2.5%.
fn share_stability(view: &MetricView<'_>, t: &Threshold) -> Stability {
    match view.share_interval() {
        [_, Some(high)] if view.count() == 0 && t.value <= high => {
            seeds_for(Some(libm::log1p(-high) / libm::log1p(-t.value)), view)
        }
        interval => interval_stability(view, t, view.share(), interval),
    }
}

/// Returns the stability of a mean or rate whose interval narrows with the square root of the
/// number of runs.
fn interval_stability(
    view: &MetricView<'_>,
    t: &Threshold,
    actual: Option<f64>,
    interval: Interval<f64>,
) -> Stability {
    let (Some(actual), [Some(low), Some(high)]) = (actual, interval) else {
        return Stability::Unsettled(
            "more seeds could change the verdict: one run gives no confidence interval".into(),
        );
    };
    if t.value < low || t.value > high {
        return Stability::Settled;
    }
    let (half_width, distance) = ((high - low) / 2.0, libm::fabs(t.value - actual));
    if half_width == 0.0 {
        // Every run produced exactly the limit value.
        return Stability::Settled;
    }
    let factor = (distance > 0.0).then(|| half_width / distance * (half_width / distance));
    seeds_for(factor, view)
}

/// Finds the smallest size above `start` for which `decided` is true, by doubling and bisection.
/// This is an estimate, because more data can unsettle a verdict again.
fn min_size_to_decide(start: u64, decided: impl Fn(u64) -> bool) -> Option<u64> {
    let mut high = start;
    while !decided(high) {
        high = high.checked_mul(2).filter(|&h| h / start <= MAX_SEEDS_FACTOR)?;
    }
    let mut low = high / 2;
    while high - low > 1 {
        let middle = low + (high - low) / 2;
        if decided(middle) {
            high = middle;
        } else {
            low = middle;
        }
    }
    Some(high)
}

/// Returns the number of additional seeds that yields `factor` times as much data.
fn seeds_for(factor: Option<f64>, view: &MetricView<'_>) -> Stability {
    let runs = view.run_count() as f64;
    match factor {
        Some(factor) if factor <= MAX_SEEDS_FACTOR as f64 => {
            let total = libm::ceil(factor * runs) as u64;
            Stability::NeedsSeeds(total.saturating_sub(runs as u64).max(1))
        }
        _ => Stability::Unsettled(
            "more seeds could change the verdict: the value is too close to the limit to estimate how many"
                .into(),
        ),
    }
}

#[cfg(test)]
mod tests {
    use wavetank_sim_core::{
        expectation::Tally,
        outcome::{Counter, Gauge, Outcome, Sample},
    };

    use super::*;
    use crate::report::ScenarioInfo;

    const SECOND: u64 = 1_000_000_000;

    fn outcome(seed: u64) -> Outcome {
        Outcome {
            seed,
            digest: String::new(),
            effects: 0,
            simulated: 60 * SECOND,
            exposure: 3_600_000_000_000,
            happened: vec![],
            samples: vec![],
            counters: vec![],
            gauges: vec![],
            curves: vec![],
            beliefs: vec![],
            troubles: vec![],
            ..Outcome::default()
        }
    }

    /// One sample of `heal` a run, in seconds; 0 stands for a missing one.
    fn heals(seconds: &[u64]) -> Vec<Outcome> {
        let sample = |value| Sample {
            metric: "heal",
            occurrence: String::new(),
            subject: String::new(),
            observer: String::new(),
            time: 0,
            value,
        };
        let run = |(seed, &s): (usize, &u64)| Outcome {
            samples: vec![sample((s > 0).then_some(s * SECOND))],
            ..outcome(seed as u64)
        };
        seconds.iter().enumerate().map(run).collect()
    }

    fn counts(counts: &[u64]) -> Vec<Outcome> {
        let run = |(seed, &count): (usize, &u64)| Outcome {
            counters: vec![Counter { metric: "false_positives.episodes", count }],
            ..outcome(seed as u64)
        };
        counts.iter().enumerate().map(run).collect()
    }

    fn levels(levels: &[f64]) -> Vec<Outcome> {
        let run = |(seed, &level): (usize, &f64)| Outcome {
            gauges: vec![Gauge {
                metric: "health.score",
                count: 2,
                sum: 2.0 * level,
                min: 0.0,
                max: 2.0 * level,
            }],
            ..outcome(seed as u64)
        };
        levels.iter().enumerate().map(run).collect()
    }

    /// Checks a threshold. `wanted`: whether it passes, whether that is settled, and how many more
    /// seeds would settle it.
    fn check(
        outcomes: Vec<Outcome>,
        metric: &str,
        expression: &str,
        wanted: (bool, bool, Option<u64>),
    ) {
        let report = Report::new(ScenarioInfo::default(), outcomes, &[]);
        let v = report.judge(metric, expression).expect("a threshold");
        assert_eq!(
            (v.passed, v.settled, v.more_seeds),
            wanted,
            "{metric} {expression}: {}",
            v.note
        );
    }

    #[test]
    fn a_percentile_is_settled_when_the_share_below_is() {
        let ten: Vec<u64> = (1..=10).collect();
        check(heals(&ten), "heal", "med < 20s", (true, true, None));
        check(heals(&ten), "heal", "med > 20s", (false, true, None));
        check(heals(&ten), "heal", "med < 1s", (false, true, None));
        check(heals(&ten), "heal", "p(90) < 20s", (true, false, Some(26)));
        check(heals(&ten), "heal", "p(99) < 20s", (true, false, Some(358)));
        check(heals(&ten), "heal", "med < 5500ms", (false, false, None));
        check(heals(&vec![5; 368]), "heal", "p(99) < 20s", (true, true, None));
    }

    #[test]
    fn what_can_only_grow_is_settled_beyond_the_value() {
        check(heals(&[1, 2, 3]), "heal", "max < 2s", (false, true, None));
        check(heals(&[1, 2, 3]), "heal", "max < 4s", (true, false, None));
        check(heals(&[1, 2, 3]), "heal", "max > 2s", (true, true, None));
        check(heals(&[1, 2, 3]), "heal", "min < 2s", (true, true, None));
        check(heals(&[1, 2, 3]), "heal", "min > 2s", (false, true, None));
        check(counts(&[0, 0]), "false_positives.episodes", "count == 0", (true, false, None));
        check(counts(&[0, 1]), "false_positives.episodes", "count == 0", (false, true, None));
        check(counts(&[0, 1]), "false_positives.episodes", "count == 2", (false, false, None));
        check(counts(&[0, 1]), "false_positives.episodes", "count >= 1", (true, true, None));
    }

    #[test]
    fn a_missing_sample_is_infinite_to_thresholds() {
        check(heals(&[1, 0, 3]), "heal", "max < 1h", (false, true, None));
        check(heals(&[1, 0, 3]), "heal", "avg < 1h", (false, true, None));
        check(heals(&[1, 0, 3]), "heal", "p(99) < 1h", (false, false, Some(1)));
        check(heals(&[1, 0, 3]), "heal", "p(50) <= 3s", (true, false, Some(39)));
        check(heals(&[1, 0, 3]), "heal", "max > 1h", (true, true, None));
    }

    #[test]
    fn rates_and_means_by_their_intervals() {
        // No event in two node-hours: the rate is at most 1.844 per hour. For a bound of 0.5 it
        // takes 3.689 / 0.5 = 7.4 hours, which are 6 more runs of an hour.
        check(counts(&[0, 0]), "false_positives.episodes", "rate < 2", (true, true, None));
        check(counts(&[0, 0]), "false_positives.episodes", "rate < 0.5", (true, false, Some(6)));
        check(counts(&[50, 50]), "false_positives.episodes", "rate < 2", (false, true, None));
        // Poisson would have this settled: 30 in 3 node-hours, at least 6.7 an hour.
        check(
            counts(&[0, 30, 0]),
            "false_positives.episodes",
            "rate > 5",
            (true, false, Some(220)),
        );
        check(levels(&[1.0, 1.1, 0.9, 1.0]), "health.score", "avg < 2", (true, true, None));
        // Reach 3.182 * 0.0408 = 0.130, distance 0.1: 1.69 times the seeds.
        check(levels(&[1.0, 1.1, 0.9, 1.0]), "health.score", "value < 1.1", (true, false, Some(3)));
        check(levels(&[1.0]), "health.score", "avg < 2", (true, false, None));
    }

    #[test]
    fn a_share_of_none_is_settled_by_the_number_of_cases() {
        let runs = |seed| {
            let counts = [("notifications", 4), ("notifications.duplicates", 0)];
            let counters = counts.map(|(metric, count)| Counter { metric, count }).to_vec();
            let sent = Tally { expected: 4, met: 4, ..Tally::default() };
            Outcome { counters, expectations: [("notifications", sent)].into(), ..outcome(seed) }
        };
        // None of 20 came twice, so of all at most 16.8 % do. For 0.1 % it takes 3688 of them, in
        // 922 runs.
        for (expression, wanted) in [
            ("share < 20%", (true, true, None)),
            ("share < 0.1%", (true, false, Some(917))),
            ("share == 0", (true, false, None)),
        ] {
            let five = (1..=5).map(runs).collect();
            check(five, "notifications.duplicates", expression, wanted);
        }
    }

    #[test]
    fn without_samples_nothing_passes() {
        for expression in ["max < 1h", "max > 0", "med != 1s", "count > 0", "count == 0"] {
            check(counts(&[0]), "heal", expression, (false, false, None));
        }
        check(counts(&[0]), "suspicions", "count == 0", (false, false, None));
    }
}
