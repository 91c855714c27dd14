//! Builds a report from run outcomes.
//!
//! Summaries and verdicts are computed from [`Run`]s instead of outcomes, so that a report read
//! from a file gives the same results.

use std::collections::BTreeMap;

use wavetank_sim_core::{
    metrics::{self, METRICS, Metric},
    outcome::{self, MetricKind, Outcome, PerformedEntry, Sample, Unit},
    threshold::{Percent, Threshold},
};

use super::{
    CounterSummary, GaugeSummary, GroupedSamples, Level, MetricView, OrderedMap, Origin, Report,
    Run, RunCurve, RunMetric, RunWithCurves, SCHEMA, ScenarioInfo, Summary, TrendIntervals,
    TrendSummary,
};
use crate::{judge::judge, stats::percentile::min_runs, units};

/// The percentiles of a [`TrendSummary`].
pub(crate) const MEDIAN: Percent = Percent::thousandths(50_000);
pub(crate) const P90: Percent = Percent::thousandths(90_000);
pub(crate) const P95: Percent = Percent::thousandths(95_000);
pub(crate) const P99: Percent = Percent::thousandths(99_000);
pub(crate) const P999: Percent = Percent::thousandths(99_900);

impl Report {
    /// Pools outcomes and evaluates thresholds. Outcomes can be in any order. Thresholds keep their
    /// order.
    pub fn new(scenario: ScenarioInfo, outcomes: Vec<Outcome>, thresholds: &[Threshold]) -> Self {
        let runs = outcomes.into_iter().map(RunWithCurves::from).collect();
        Self::pool(scenario, runs, thresholds)
    }

    /// Builds a report from runs without curves.
    pub fn from_runs(scenario: ScenarioInfo, runs: Vec<Run>, thresholds: &[Threshold]) -> Self {
        let bare = |run| RunWithCurves { run, curves: Vec::new() };
        Self::pool(scenario, runs.into_iter().map(bare).collect(), thresholds)
    }

    /// Builds a report from runs and their curves.
    pub fn pool(
        scenario: ScenarioInfo,
        mut runs: Vec<RunWithCurves>,
        thresholds: &[Threshold],
    ) -> Self {
        runs.sort_by_key(|r| r.run.seed);
        let mut curves: BTreeMap<String, Vec<RunCurve>> = BTreeMap::new();
        for (name, curve) in runs.iter_mut().flat_map(|r| std::mem::take(&mut r.curves)) {
            curves.entry(name).or_default().push(curve);
        }
        let runs: Vec<Run> = runs.into_iter().map(|r| r.run).collect();
        let mut report = Self {
            schema: SCHEMA.to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            scenario,
            digest: combined_digest(&runs),
            passed: true,
            unfinished: Vec::new(),
            metrics: OrderedMap::default(),
            thresholds: Vec::new(),
            curves: curves.into_iter().collect(),
            runs,
        };
        let summaries = METRICS.iter().filter_map(|m| Some((m.name.into(), summary(&report, m)?)));
        report.metrics = summaries.collect();
        report.thresholds = thresholds.iter().map(|t| judge(&report, t)).collect();
        let untested = report.runs.iter().flat_map(|run| run.unlisted.untested.iter().cloned());
        report.unfinished = ended_early(&report.runs).into_iter().chain(untested).collect();
        report.passed = report.passed();
        report
    }
}

/// Describes the runs that ended early, if there are any.
fn ended_early(runs: &[Run]) -> Option<String> {
    let ends =
        runs.iter().filter_map(|run| Some((run, run.happened.iter().find(|h| is_early_end(h))?)));
    let ends: Vec<(&Run, &PerformedEntry)> = ends.collect();
    let (run, first) = ends.iter().min_by_key(|(_, end)| end.at)?;
    let at = units::brief(first.at as f64, Unit::Nanoseconds);
    Some(match (ends.len(), runs.len()) {
        (1, 1) => format!("the run ended early at {at}: {}", first.occurrence),
        (1, all) => {
            format!("1 of {all} runs ended early (seed {} at {at}): {}", run.seed, first.occurrence)
        }
        (n, all) => {
            format!("{n} of {all} runs ended early (first at {at}): {}", first.occurrence)
        }
    })
}

/// Returns whether an event marks the early end of a run. If so, its `occurrence` holds the reason.
pub(super) fn is_early_end(happened: &PerformedEntry) -> bool {
    happened.action == "end"
}

/// Returns the BLAKE3 hash of the run digests, one per line, in seed order.
fn combined_digest(runs: &[Run]) -> String {
    let mut hasher = blake3::Hasher::new();
    for run in runs {
        hasher.update(run.digest.as_bytes());
        hasher.update(b"\n");
    }
    hasher.finalize().to_hex().to_string()
}

impl From<Outcome> for RunWithCurves {
    fn from(outcome: Outcome) -> Self {
        let mut samples: BTreeMap<&str, (Vec<Option<u64>>, Vec<Origin>)> = BTreeMap::new();
        for sample in outcome.samples {
            let Sample { metric, occurrence, subject, observer, time: time_ns, value } = sample;
            let (values, origins) = samples.entry(metric.name).or_default();
            values.push(value);
            origins.push(Origin { occurrence, subject, observer, time_ns });
        }
        let mut run = Run {
            seed: outcome.seed,
            digest: outcome.digest,
            simulated_ns: outcome.simulated,
            effects: outcome.effects,
            exposure_node_hours: outcome.exposure as f64 / 3.6e12,
            happened: outcome.happened,
            problems: outcome.problems,
            troubles: outcome.troubles,
            status_timelines: outcome.status_timelines,
            unlisted: outcome.unlisted,
            expectations: outcome
                .expectations
                .into_iter()
                .map(|(k, v)| (k.to_owned(), v))
                .collect(),
            preconditions: outcome.preconditions.into_iter().map(str::to_owned).collect(),
            real_agents: outcome.real_agents,
            ..Run::default()
        };
        for &metric in METRICS.iter() {
            let name = metric.name;
            let values = if let Some(h) = outcome.histograms.iter().find(|h| h.metric == metric) {
                let (missing, values) = (h.missing, h.values.clone());
                RunMetric::Grouped(GroupedSamples { missing, values })
            } else if let Some((values, origins)) = samples.remove(name) {
                run.origins.insert(name.to_owned(), origins);
                RunMetric::Samples(values)
            } else if let Some(counter) = outcome.counters.iter().find(|c| c.metric == metric) {
                RunMetric::Count(counter.count)
            } else if let Some(g) =
                outcome.gauges.iter().find(|g| g.metric == metric && g.count > 0)
            {
                let mean = g.sum / g.count as f64;
                let level = Level { nodes: g.count, mean, min: g.min, max: g.max };
                run.levels.insert(name.to_owned(), level);
                RunMetric::Level(mean)
            } else {
                continue;
            };
            run.metrics.insert(name.to_owned(), values);
        }
        let curves = outcome.curves.into_iter().map(|curve| {
            let outcome::Curve { curve, occurrence, subject, at: at_ns, members, points } = curve;
            let seed = outcome.seed;
            (curve.to_owned(), RunCurve { occurrence, subject, at_ns, seed, members, points })
        });
        Self { curves: curves.collect(), run }
    }
}

/// Summarizes a metric over all runs. Returns `None` if no run has it.
fn summary(report: &Report, metric: &'static Metric) -> Option<Summary> {
    if !report.runs.iter().any(|r| r.metrics.get(metric.name).is_some()) {
        return None;
    }
    let view = MetricView::new(&report.runs, metric);
    Some(match metric.kind {
        MetricKind::Trend => Summary::Trend(trend(&view)),
        MetricKind::Counter => Summary::Counter(counter(&view)),
        MetricKind::Gauge => Summary::Gauge(gauge(&view)),
    })
}

fn trend(view: &MetricView<'_>) -> TrendSummary {
    let (samples, by_run) = (view.sorted(), view.samples_by_run());
    let to_ns = |bound: Option<f64>| bound.map(|b| libm::rint(b.max(0.0)) as u64);
    TrendSummary {
        unit: units::name(view.metric().unit).to_owned(),
        count: samples.count(),
        missing: samples.missing(),
        min: samples.min(),
        mean: samples.mean(),
        med: samples.percentile(MEDIAN),
        p90: samples.percentile(P90),
        p95: samples.percentile(P95),
        p99: samples.percentile(P99),
        p999: samples.percentile(P999),
        max: samples.max(),
        ci95: TrendIntervals {
            med: by_run.interval(samples, MEDIAN),
            mean: view.mean_interval().map(to_ns),
            p90: by_run.interval(samples, P90),
            p95: by_run.interval(samples, P95),
            p99: by_run.interval(samples, P99),
            p999: by_run.interval(samples, P999),
        },
        notes: trend_notes(view),
    }
}

fn trend_notes(view: &MetricView<'_>) -> Vec<String> {
    let n = view.sorted().count();
    let mut notes = Vec::new();
    if view.is_grouped() {
        notes.push("samples are bucketed, so percentiles can be off by up to 0.4%".into());
    }
    if view.sorted().missing() > 0 {
        // Acks and responses are missing when the query has timed out, not at the end of the run.
        let answers =
            [&metrics::QUERY_ACK_TIME, &metrics::QUERY_RESPONSE_TIME].contains(&view.metric());
        let missing = view.sorted().missing();
        notes.push(if answers {
            format!("{missing} of {n} late or missing (counted as infinite)")
        } else {
            format!("{missing} of {n} never completed (counted as infinite)")
        });
    }
    let few: Vec<Percent> =
        [P90, P95, P99, P999].into_iter().filter(|&p| view.run_count() < min_runs(p)).collect();
    if let Some(&first) = few.first() {
        let names: Vec<String> = few.iter().map(|p| format!("p{p}")).collect();
        let (names, needed) = (names.join(", "), min_runs(first));
        notes
            .push(format!("too few seeds for an upper bound on {names} (p{first} needs {needed})"));
    }
    notes
}

/// Returns whether fewer than one of `n` samples is expected above the percentile, which makes it
/// depend on the maximum.
pub(crate) fn depends_on_maximum(n: u64, p: Percent) -> bool {
    let above = u128::from(n) * u128::from(Percent::WHOLE - p.numerator());
    n > 0 && p.numerator() < Percent::WHOLE && above < u128::from(Percent::WHOLE)
}

fn counter(view: &MetricView<'_>) -> CounterSummary {
    CounterSummary {
        unit: units::name(view.metric().unit).to_owned(),
        count: view.count(),
        exposure_node_hours: view.exposure_node_hours(),
        rate_per_node_hour: view.rate(),
        rate_ci95: view.rate_interval(),
        notes: (view.count() == 0)
            .then(|| format!("in {} (95% CI)", units::at_most_of_runs(view.run_count())))
            .into_iter()
            .collect(),
    }
}

fn gauge(view: &MetricView<'_>) -> GaugeSummary {
    GaugeSummary {
        unit: units::name(view.metric().unit).to_owned(),
        mean: view.mean().unwrap_or(0.0),
        min: view.min().unwrap_or(0.0),
        max: view.max().unwrap_or(0.0),
        mean_ci95: view.mean_interval(),
    }
}
