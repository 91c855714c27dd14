//! A metric with an aggregation, written `METRIC:AGG`, as in `detection.all:p99`.
//!
//! Sweeps tabulate these values, comparisons test them and searches optimize them. They are
//! computed from the same pooled samples as a threshold with that aggregation.

use std::fmt;

use wavetank_sim_core::{
    metrics::{Better, Metric, Scale, metric, suggestion},
    outcome::{MetricKind, Unit},
    threshold::{Aggregate, Threshold},
};

use super::{MetricView, Report, Run, build::MEDIAN};
use crate::{judge::measure, stats::Interval};

/// A metric and an aggregation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Statistic {
    /// The metric.
    pub metric: &'static Metric,
    /// The aggregation that reduces the metric to one number.
    pub aggregate: Aggregate,
}

impl Statistic {
    /// Combines a metric with an aggregation.
    pub const fn new(metric: &'static Metric, aggregate: Aggregate) -> Self {
        Self { metric, aggregate }
    }

    /// Parses `METRIC:AGG`. The aggregations are the same as in thresholds.
    ///
    /// # Errors
    ///
    /// Returns a message with a suggested fix if the metric is unknown, or if the aggregation is
    /// missing or does not apply to the metric.
    ///
    /// ```
    /// use wavetank_reports::Statistic;
    /// let statistic = Statistic::parse("detection.all:p99").unwrap();
    /// assert_eq!(statistic.to_string(), "detection.all:p(99)");
    /// assert!(Statistic::parse("detection.all:rate").is_err());
    /// ```
    pub fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let Some((name, aggregate)) = text.rsplit_once(':') else {
            let usual = metric(text).map(|m| format!("; did you mean `{}`?", Self::default_for(m)));
            return Err(format!(
                "`{text}`: expected METRIC:AGG, such as `detection.all:p99` or `false_positives.episodes:rate`{}",
                usual.unwrap_or_default()
            ));
        };
        let (name, aggregate) = (name.trim(), aggregate.trim());
        let Some(metric) = metric(name) else {
            let hint =
                suggestion(name).unwrap_or_else(|| "run `wavetank metrics` for a list".to_owned());
            return Err(format!("`{text}`: unknown metric `{name}`; {hint}"));
        };
        if aggregate.contains(['<', '>', '=', '!']) {
            return Err(format!(
                "`{text}`: expected a metric without a condition; write METRIC:AGG"
            ));
        }
        // Parse the aggregation as part of a threshold with limit 0, which is valid in every unit.
        let threshold = Threshold::parse(name, &format!("{aggregate} >= 0"));
        let threshold = threshold.map_err(|error| {
            let why = error.rsplit_once(" >= 0`: ").map_or(error.as_str(), |(_, why)| why);
            format!("`{text}`: {}", why.replace(" before the operator", ""))
        })?;
        Ok(Self { metric, aggregate: threshold.aggregate })
    }

    /// Returns a metric with its default aggregation: median for trends, rate for counters and mean
    /// for gauges. Counters that do not grow with the cluster size use `share` or `count` instead,
    /// because adding nodes would lower their rate per node-hour.
    pub const fn default_for(metric: &'static Metric) -> Self {
        let aggregate = match (metric.scale, metric.kind) {
            (Some(Scale::PerNodeHour), _) => Aggregate::Rate,
            (Some(Scale::Total), _) => Aggregate::Count,
            (Some(Scale::ShareOf(_)), _) => Aggregate::Share,
            (None, MetricKind::Trend) => Aggregate::Median,
            (None, _) => Aggregate::Mean,
        };
        Self { metric, aggregate }
    }

    /// Returns the value over all runs of a report, in [`Self::unit`], or `None` without data. The
    /// value is infinite if it depends on a missing sample.
    pub fn value(&self, report: &Report) -> Option<f64> {
        self.value_over(&report.runs)
    }

    /// Returns the value in a single run. See [`Self::value`].
    pub fn value_in_run(&self, run: &Run) -> Option<f64> {
        self.value_over([run])
    }

    /// Returns the value over the given runs. See [`Self::value`].
    pub fn value_over<'a>(&self, runs: impl IntoIterator<Item = &'a Run>) -> Option<f64> {
        Some(measure(&MetricView::new(runs, self.metric), self.aggregate)?.value())
    }

    /// Returns the 95% confidence interval of [`Self::value`]. `min` and `max` have no interval.
    pub fn interval(&self, report: &Report) -> Interval<f64> {
        self.interval_of(&MetricView::new(&report.runs, self.metric))
    }

    /// Returns the interval for a view of this metric. See [`Self::interval`].
    pub(crate) fn interval_of(&self, view: &MetricView<'_>) -> Interval<f64> {
        let percentile =
            |p| view.samples_by_run().interval(view.sorted(), p).map(|b| b.map(|ns| ns as f64));
        match (self.metric.kind, self.aggregate) {
            (MetricKind::Trend, Aggregate::Percentile(p)) => percentile(p),
            (MetricKind::Trend, Aggregate::Median) => percentile(MEDIAN),
            (MetricKind::Trend | MetricKind::Gauge, Aggregate::Mean | Aggregate::Value)
            | (_, Aggregate::Duration) => view.mean_interval(),
            (MetricKind::Counter, Aggregate::Rate) => view.rate_interval(),
            (MetricKind::Counter, Aggregate::Share) => view.share_interval(),
            (MetricKind::Counter, Aggregate::Count) => {
                let hours = view.exposure_node_hours();
                view.rate_interval().map(|bound| bound.map(|rate| rate * hours))
            }
            _ => [None, None],
        }
    }

    /// Returns the unit of the value. Rates are in this unit per node-hour.
    pub fn unit(&self) -> Unit {
        self.aggregate.unit(self.metric)
    }

    /// Returns whether the value is based on a number of events.
    pub(crate) fn counts_events(&self) -> bool {
        (self.metric.kind, self.metric.unit) == (MetricKind::Counter, Unit::Count)
            && self.aggregate != Aggregate::Duration
    }

    /// Returns whether higher values are better, as for query responses.
    pub fn more_is_better(&self) -> bool {
        self.metric.better == Better::Higher
    }

    /// Converts a value to an objective for which lower is always better. Infinite values stay
    /// infinite.
    pub fn objective(&self, value: f64) -> f64 {
        if self.more_is_better() && value.is_finite() { -value } else { value }
    }
}

impl From<&Threshold> for Statistic {
    fn from(threshold: &Threshold) -> Self {
        Self { metric: threshold.metric, aggregate: threshold.aggregate }
    }
}

impl fmt::Display for Statistic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.metric.name, self.aggregate)
    }
}

#[cfg(test)]
mod tests {
    use wavetank_sim_core::{
        metrics,
        outcome::{Counter, Gauge, Outcome, Sample},
    };

    use super::*;
    use crate::report::ScenarioInfo;

    fn report() -> Report {
        let outcome = |seed: u64, values: &[Option<u64>]| Outcome {
            seed,
            digest: String::new(),
            effects: 0,
            simulated: 0,
            exposure: 2 * 3_600_000_000_000,
            happened: vec![],
            samples: values
                .iter()
                .map(|&value| Sample {
                    metric: &metrics::DETECTION_ALL,
                    occurrence: "crash".into(),
                    subject: "a".into(),
                    observer: String::new(),
                    time: 0,
                    value,
                })
                .collect(),
            counters: vec![Counter { metric: &metrics::FALSE_POSITIVES, count: 3 }],
            gauges: vec![Gauge {
                metric: &metrics::HEALTH_SCORE,
                count: 2,
                sum: 3.0,
                min: 1.0,
                max: 2.0,
            }],
            curves: vec![],
            status_timelines: vec![],
            troubles: vec![],
            ..Outcome::default()
        };
        let outcomes = vec![outcome(1, &[Some(10), Some(20)]), outcome(2, &[None])];
        Report::new(ScenarioInfo::default(), outcomes, &[])
    }

    #[test]
    fn statistics_are_parsed_and_computed_like_thresholds() {
        let report = report();
        for (text, shown, wanted, first) in [
            ("detection.all:med", "detection.all:med", Some(20.0), Some(15.0)),
            ("detection.all: mean", "detection.all:avg", Some(f64::INFINITY), Some(15.0)),
            ("detection.all:p(99.0)", "detection.all:p(99)", Some(f64::INFINITY), Some(20.0)),
            ("detection.all:p99", "detection.all:p(99)", Some(f64::INFINITY), Some(20.0)),
            ("detection.all:count", "detection.all:count", Some(3.0), Some(2.0)),
            (
                "false_positives.episodes:rate",
                "false_positives.episodes:rate",
                Some(1.5),
                Some(1.5),
            ),
            (
                "false_positives.episodes:count",
                "false_positives.episodes:count",
                Some(6.0),
                Some(3.0),
            ),
            ("health.score:max", "health.score:max", Some(2.0), Some(2.0)),
            ("heal:max", "heal:max", None, None),
        ] {
            let statistic = Statistic::parse(text).expect(text);
            assert_eq!(statistic.to_string(), shown);
            assert_eq!(
                (statistic.value(&report), statistic.value_in_run(&report.runs[0])),
                (wanted, first)
            );
        }
    }

    #[test]
    fn invalid_statistics_report_an_error_with_a_suggestion() {
        for (text, wanted) in [
            ("detection.all", "did you mean `detection.all:med`?"),
            ("detection.al:max", "did you mean `detection.all`?"),
            ("detection.all:rate", "`rate` does not apply to a trend"),
            ("detection.all:", "missing aggregation; use"),
            ("detection.all:max < 3s", "without a condition"),
            ("false_positives.episodes:p99", "does not apply to a counter"),
            ("detection.all:maxx", "did you mean `max`?"),
        ] {
            let error = Statistic::parse(text).expect_err(text);
            assert!(error.contains(wanted), "{text}: {error}");
        }
    }

    #[test]
    fn a_count_derives_its_interval_from_its_rate() {
        let run = report().runs.remove(0);
        let report = Report::from_runs(ScenarioInfo::default(), vec![run; 10], &[]);
        let count =
            Statistic::parse("false_positives.episodes:count").expect("the metric is valid");
        assert_eq!(count.interval(&report), [Some(30.0); 2]);
        assert_eq!(
            Statistic::parse("heal:max").expect("the metric is valid").interval(&report),
            [None, None]
        );
    }

    #[test]
    fn the_lower_bound_of_a_gauge_mean_is_not_negative() {
        let outcome = |(seed, depth)| Outcome {
            seed,
            digest: String::new(),
            effects: 0,
            simulated: 0,
            exposure: 0,
            happened: vec![],
            samples: vec![],
            counters: vec![],
            gauges: vec![Gauge {
                metric: &metrics::QUEUE_DEPTH,
                count: 2,
                sum: depth,
                min: 0.0,
                max: depth,
            }],
            curves: vec![],
            status_timelines: vec![],
            troubles: vec![],
            ..Outcome::default()
        };
        let outcomes =
            (1..=10).map(|seed| outcome((seed, if seed == 3 { 90.0 } else { 0.0 }))).collect();
        let report = Report::new(ScenarioInfo::default(), outcomes, &[]);
        let statistic = Statistic::parse("queue.depth:avg").expect("the metric is valid");
        let [low, high] = statistic.interval(&report);
        assert!(low.is_some_and(|low| low >= 0.0), "{low:?}");
        assert!(high > statistic.value(&report), "{high:?}");
    }

    #[test]
    fn runs_without_details_pool_to_the_same_report_except_for_curves() {
        let report = report();
        let slim = |run| crate::report::RunWithCurves { run, curves: vec![] }.without_details();
        let runs = report.runs.iter().rev().cloned().map(slim).collect();
        assert_eq!(Report::from_runs(ScenarioInfo::default(), runs, &[]), report);
    }
}
