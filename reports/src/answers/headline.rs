//! The headline of the HTML report and the playground: the worst problem or else the main
//! measurement in one sentence, with its uncertainty and its underlying metric.

use wavetank_sim_core::{
    metrics::{self, Metric},
    outcome::Unit,
};

use super::{Overview, Row, Tone, Value, problems::of_runs, sentence};
use crate::{
    document::{Headline, MetricByRun},
    report::{Report, Summary},
    stats::bounds::share_interval,
    units::{brief, from_name, number},
};

impl MetricByRun {
    /// Returns the per-run values of a metric.
    pub fn of(report: &Report, metric: &Metric) -> Self {
        let values: Vec<(u64, f64)> = report
            .runs
            .iter()
            .filter_map(|run| Some((run.seed, run.worst_value(metric)?)))
            .collect();
        let most = values.iter().map(|run| run.1).fold(f64::NEG_INFINITY, f64::max);
        let worst = values.iter().find(|run| run.1 >= most).map(|run| run.0);
        let happened = |(seed, value): (u64, f64)| (seed, value.is_finite().then_some(value));
        let runs: Vec<(u64, Option<f64>)> = values.into_iter().map(happened).collect();
        let never = runs.iter().filter(|run| run.1.is_none()).count();
        let words = match (report.metrics.get(metric.name), never) {
            (Some(Summary::Trend(_)), never) if never > 0 => {
                format!("never in {}", of_runs(never, runs.len()))
            }
            (Some(Summary::Trend(trend)), _) => {
                trend.med.map_or("never".to_owned(), |v| brief(v as f64, metric.unit))
            }
            (Some(Summary::Counter(counter)), _) if metric.unit == Unit::Count => {
                how_often(counter.count)
            }
            (Some(Summary::Counter(counter)), _) => brief(counter.count as f64, metric.unit),
            (Some(Summary::Gauge(gauge)), _) => brief(gauge.mean, metric.unit),
            (None, _) => "not measured".to_owned(),
        };
        Self {
            metric: metric.name,
            help: metric.help,
            unit: crate::units::name(metric.unit),
            words,
            worst,
            runs,
        }
    }
}

fn how_often(count: u64) -> String {
    match count {
        0 => "never".to_owned(),
        1 => "once".to_owned(),
        2 => "twice".to_owned(),
        n => format!("{} times", number(n)),
    }
}

/// The words before the median of a time. Other times start with their label.
const PHRASES: [(&Metric, &str); 11] = [
    (&metrics::LOCKS_FAILOVER_TIME, "A lock fails over in"),
    (&metrics::DNS_STALE_TIME, "DNS returns a dead instance for"),
    (&metrics::WRITES_OUTAGE, "The worst client cannot write for"),
    (&metrics::ENDPOINTS_LOST_TIME, "A running container is missing from DNS for"),
    (&metrics::HEAL, "After the partition, the cluster recovers in"),
    (&metrics::DETECTION_ALL, "All nodes detect a crash in"),
    (&metrics::DISSEMINATION_T100, "An update reaches all nodes in"),
    (&metrics::EVENT_T100, "A user event reaches all nodes in"),
    (&metrics::QUERY_T100, "A query reaches all nodes in"),
    (&metrics::SILENCES_T100, "A silence reaches all peers in"),
    (&metrics::CONVERGENCE, "The cluster converges in"),
];

/// Returns the headline of a report: the first row of its summary as a sentence.
pub fn choose(report: &Report) -> Headline {
    let overview = Overview::of(report);
    let first = overview.problems.first().or(overview.results.first());
    let Some(row) = first.filter(|_| report.unfinished.is_empty()) else {
        let finding = sentence(&report.unfinished.join("; "));
        return Headline { tone: Tone::Bad, finding, ..Headline::default() };
    };
    let mut basis = MetricByRun::of(report, row.metric);
    let uncertainty = uncertainty(report, row.metric, &basis);
    let Some(worst) = report.problems().into_iter().next() else {
        let [before, finding, after] = measurement(row);
        return Headline { tone: Tone::Plain, before, finding, after, uncertainty, basis };
    };
    basis.worst = Some(worst.seed);
    let runs = of_runs(worst.runs as usize, report.runs.len());
    let (finding, after) = match row.max {
        Some(Value::Exact(_, Unit::Count)) | None => {
            (worst.counted(), format!(" in {runs}: {}.", worst.metric.wording().meaning))
        }
        Some(max) if max == row.median => {
            (row.label.clone(), format!(" in {runs}, for {}.", max.text(true)))
        }
        Some(max) => (row.label.clone(), format!(" in {runs}. The worst: {}.", max.text(true))),
    };
    Headline { tone: Tone::Bad, before: String::new(), finding, after, uncertainty, basis }
}

/// Returns the text before the typical value, that value, and the text after it. The worst value is
/// named if it is much worse.
fn measurement(row: &Row) -> [String; 3] {
    let phrase = PHRASES.iter().find(|(metric, _)| *metric == row.metric);
    let phrase = phrase.filter(|_| matches!(row.median, Value::Exact(..) | Value::Over(_)));
    let before =
        phrase.map_or_else(|| format!("{}: ", row.label), |(_, words)| format!("{words} "));
    let after = match (row.median, row.max) {
        (Value::Exact(median, _) | Value::PerRun(median), Some(Value::Exact(max, _)))
            if max <= 2.0 * median =>
        {
            None
        }
        (Value::Exact(..), Some(Value::Never)) => Some("but sometimes never".to_owned()),
        (Value::Exact(..) | Value::PerRun(_), Some(max)) => {
            Some(format!("but at worst {}", max.text(true)))
        }
        _ => None,
    };
    let after = after.map(|worst| format!(", {worst}")).unwrap_or_default();
    [before, row.median.text(true), after + "."]
}

/// Returns a sentence that gives the 95% confidence interval of the finding.
fn uncertainty(report: &Report, metric: &'static Metric, basis: &MetricByRun) -> String {
    let (never, all) = (basis.runs.iter().filter(|run| run.1.is_none()).count(), basis.runs.len());
    if report.is_real_time() {
        return "This run was in real time, so another run will differ.".to_owned();
    }
    if all < 2 {
        return "This is a single run. Run more seeds to see how typical it is.".to_owned();
    }
    let between = |of: &str, [low, high]: [String; 2], unit: &str| {
        let range = if low == high { low } else { format!("{low} to {high}") };
        format!("95% CI{of}: {range}{unit}.")
    };
    match report.metrics.get(basis.metric) {
        Some(Summary::Trend(_)) if never > 0 => {
            let ends = share_interval(never as u64, all as u64);
            let ends = ends.map(|share| format!("{:.0}", share * 100.0));
            between("", ends, "% of runs")
        }
        Some(Summary::Trend(trend)) => match trend.ci95.med {
            [Some(low), Some(high)] => {
                let ends = [low, high].map(|v| brief(v as f64, from_name(&trend.unit)));
                between(" of the median", ends, "")
            }
            _ => "Run more seeds to get a confidence interval.".to_owned(),
        },
        Some(Summary::Counter(_)) if metric.is_problem() => {
            let ends = share_interval(report.view(metric).runs_with_events(), all as u64);
            between("", ends.map(|share| format!("{:.0}", share * 100.0)), "% of runs")
        }
        Some(Summary::Counter(counter)) => {
            let view = report.view(metric);
            let rate = " per node-hour";
            // The finding is a percentage if the counter is a subset of another counter.
            let (interval, unit) = match metric.whole() {
                Some(_) => (view.share_interval().map(|b| Some(b? * 100.0)), "%"),
                None => (counter.rate_ci95, rate),
            };
            if interval[1].is_none() {
                return String::new();
            }
            let ends = interval.map(|bound| brief(bound.unwrap_or(0.0).max(0.0), Unit::Count));
            between("", ends, unit)
        }
        _ => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use wavetank_sim_core::outcome::{Outcome, Sample};

    use super::*;
    use crate::ScenarioInfo;

    #[test]
    fn the_headline_names_a_worst_case_that_is_far_from_the_median() {
        for (slowest, after) in
            [(Some(1), "."), (Some(58), ", but at worst 58.0s."), (None, ", but sometimes never.")]
        {
            let outcome = |(seed, value): (u64, Option<u64>)| Outcome {
                seed,
                samples: vec![Sample {
                    metric: &metrics::DISSEMINATION_T100,
                    occurrence: "update".into(),
                    subject: String::new(),
                    observer: String::new(),
                    time: 0,
                    value: value.map(|seconds| seconds * 1_000_000_000),
                }],
                ..Outcome::default()
            };
            let outcomes = [(1, Some(1)), (2, slowest), (3, Some(1))].map(outcome).to_vec();
            let headline = choose(&Report::new(ScenarioInfo::default(), outcomes, &[]));
            assert_eq!(headline.before + &headline.finding, "An update reaches all nodes in 1.00s");
            assert_eq!(headline.after, after);
        }
    }
}
