//! Evaluates thresholds.

use wavetank_sim_core::{
    outcome::MetricKind,
    threshold::{Aggregate, Threshold},
};

use crate::{
    report::{
        MEDIAN, MetricView, NO_DATA, Number, Report, Run, SeedVerdict, ThresholdVerdict,
        depends_on_maximum,
    },
    stability::{Stability, stability},
    units,
};

/// Evaluates a threshold over all runs of a report, and for each run individually.
pub(crate) fn judge(report: &Report, threshold: &Threshold) -> ThresholdVerdict {
    let view = MetricView::new(&report.runs, threshold.metric);
    let found = measure(&view, threshold.aggregate);
    let passed = found.is_some_and(|f| threshold.op.holds(f.value(), threshold.value));
    let mut notes: Vec<String> = Vec::new();
    let (mut settled, mut more_seeds, mut doubt) = (false, None, None);
    if let Some(found) = found {
        notes.extend(value_notes(&view, threshold.aggregate, found));
        match stability(&view, threshold, found.value()) {
            Stability::Settled => {
                settled = true;
                notes.push("more seeds are unlikely to change the verdict".into());
            }
            _ if report.is_real_time() => doubt = Some("single run".to_owned()),
            Stability::NeedsSeeds(n) => {
                more_seeds = Some(n);
                doubt = Some(format!("needs {} seeds", view.seeds() + n));
            }
            Stability::Unsettled(why) => doubt = Some(why),
        }
        doubt = doubt.map(|why| format!("low confidence: {why}"));
        notes.extend(doubt.clone());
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
        low_confidence: doubt,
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
        (MetricKind::Gauge, Aggregate::Mean | Aggregate::Value) | (_, Aggregate::Duration) => {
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
    notes
}

#[cfg(test)]
mod tests {
    use wavetank_sim_core::{
        expectation::Tally,
        metrics,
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
            status_timelines: vec![],
            troubles: vec![],
            ..Outcome::default()
        }
    }

    /// Builds runs with one `heal` sample each, in seconds. 0 means that the sample is missing.
    fn heals(seconds: &[u64]) -> Vec<Outcome> {
        let sample = |value| Sample {
            metric: &metrics::HEAL,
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
            counters: vec![Counter { metric: &metrics::FALSE_POSITIVES, count }],
            ..outcome(seed as u64)
        };
        counts.iter().enumerate().map(run).collect()
    }

    fn levels(levels: &[f64]) -> Vec<Outcome> {
        let run = |(seed, &level): (usize, &f64)| Outcome {
            gauges: vec![Gauge {
                metric: &metrics::HEALTH_SCORE,
                count: 2,
                sum: 2.0 * level,
                min: 0.0,
                max: 2.0 * level,
            }],
            ..outcome(seed as u64)
        };
        levels.iter().enumerate().map(run).collect()
    }

    /// Checks a threshold. `wanted` is whether it passes, whether the result is settled, and how
    /// many more seeds would settle it.
    fn check(
        outcomes: Vec<Outcome>,
        metric: &str,
        expression: &str,
        wanted: (bool, bool, Option<u64>),
    ) {
        let report = Report::new(ScenarioInfo::default(), outcomes, &[]);
        let v = report.judge(metric, expression).expect("the threshold is valid");
        assert_eq!(
            (v.passed, v.settled, v.more_seeds),
            wanted,
            "{metric} {expression}: {}",
            v.note
        );
    }

    #[test]
    fn a_percentile_threshold_is_settled_by_the_fraction_below_the_limit() {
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
    fn extremes_and_counts_are_settled_once_they_cross_the_limit() {
        check(heals(&[1, 2, 3]), "heal", "max < 2s", (false, true, None));
        check(heals(&[1, 2, 3]), "heal", "max < 4s", (true, false, Some(69)));
        check(heals(&[3; 72]), "heal", "max < 4s", (true, true, None));
        check(heals(&[1, 2, 3]), "heal", "max > 2s", (true, true, None));
        check(heals(&[1, 2, 3]), "heal", "min < 2s", (true, true, None));
        check(heals(&[1, 2, 3]), "heal", "min > 2s", (false, true, None));
        check(counts(&[0, 0]), "false_positives.episodes", "count == 0", (true, false, Some(70)));
        check(counts(&[0, 1]), "false_positives.episodes", "count == 0", (false, true, None));
        check(counts(&[0, 1]), "false_positives.episodes", "count == 2", (false, false, None));
        check(counts(&[0, 1]), "false_positives.episodes", "count >= 1", (true, true, None));
    }

    #[test]
    fn thresholds_treat_a_missing_sample_as_infinite() {
        check(heals(&[1, 0, 3]), "heal", "max < 1h", (false, true, None));
        check(heals(&[1, 0, 3]), "heal", "avg < 1h", (false, true, None));
        check(heals(&[1, 0, 3]), "heal", "p(99) < 1h", (false, false, Some(1)));
        check(heals(&[1, 0, 3]), "heal", "max > 1h", (true, true, None));
    }

    #[test]
    fn rates_and_means_are_settled_by_their_confidence_intervals() {
        let rate = "false_positives.episodes";
        check(counts(&[0, 0]), rate, "rate < 2", (true, false, Some(70)));
        // Ruling out one event in 1% of runs takes 368 runs.
        check(counts(&[0, 0]), rate, "rate < 0.01", (true, false, Some(366)));
        check(counts(&[50, 50]), rate, "rate < 2", (false, false, Some(8)));
        check(counts(&[50; 10]), rate, "rate < 2", (false, true, None));
        check(levels(&[1.0, 1.1].repeat(5)), "health.score", "avg < 2", (true, true, None));
        check(levels(&[1.0]), "health.score", "avg < 2", (true, false, Some(9)));
    }

    #[test]
    fn pending_expectations_that_could_fail_a_threshold_need_a_longer_run() {
        let family = metrics::FAMILIES[0];
        let pending = wavetank_sim_core::expectation::Tally {
            expected: 2,
            met: 1,
            pending: 1,
            ..Default::default()
        };
        let run = |seed| Outcome {
            counters: vec![Counter { metric: family.missed, count: 0 }],
            expectations: [(family.name, pending)].into_iter().collect(),
            ..outcome(seed)
        };
        check((0..72).map(run).collect(), family.missed.name, "count < 72", (true, false, None));
        check((0..72).map(run).collect(), family.missed.name, "count < 73", (true, true, None));
    }

    #[test]
    fn a_zero_fraction_is_settled_by_the_number_of_runs() {
        let runs = |seed| {
            let counts = [(&metrics::NOTIFICATIONS, 4), (&metrics::NOTIFICATIONS_DUPLICATES, 0)];
            let counters = counts.map(|(metric, count)| Counter { metric, count }).to_vec();
            let sent = Tally { expected: 4, met: 4, ..Tally::default() };
            Outcome { counters, expectations: [("notifications", sent)].into(), ..outcome(seed) }
        };
        // The upper bound is the fraction p for which (1 - p)^runs is 2.5%.
        for (expression, wanted) in [
            ("share < 60%", (true, true, None)),
            ("share < 20%", (true, false, Some(12))),
            ("share == 0", (true, false, Some(67))),
        ] {
            let five = (1..=5).map(runs).collect();
            check(five, "notifications.duplicates", expression, wanted);
        }
    }

    #[test]
    fn no_threshold_passes_without_data() {
        for expression in ["max < 1h", "max > 0", "med != 1s", "count > 0", "count == 0"] {
            check(counts(&[0]), "heal", expression, (false, false, None));
        }
        check(counts(&[0]), "suspicions", "count == 0", (false, false, None));
    }
}
