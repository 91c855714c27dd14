//! Access to one metric across the runs of a report, as in
//! `report.metric("detection.all").percentile(99.0)`.

use wavetank_sim_core::{
    metrics::{Family, Metric, metric, suggestion},
    outcome::MetricKind,
    threshold::{Percent, Threshold},
};

use super::{Level, Origin, Report, Run, RunMetric, ThresholdVerdict};
use crate::{
    judge::judge,
    stats::{
        Interval,
        bounds::RunRatio,
        percentile::{Samples, SamplesByRun},
    },
};

/// One metric across a set of runs.
#[derive(Clone, Debug)]
pub struct MetricView<'a> {
    runs: Vec<&'a Run>,
    metric: &'static Metric,
    samples: Samples,
}

/// A trend sample and its origin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LocatedSample<'a> {
    /// Seed of the run.
    pub seed: u64,
    /// The event, subject, observer and time of the sample.
    pub origin: &'a Origin,
    /// The value, or `None` if the measured event never completed.
    pub value: Option<u64>,
    /// The value, or else the time from the start of the event to the end of the run. It is `None`
    /// if the start is unknown.
    pub at_least: Option<u64>,
}

impl Report {
    /// Returns a metric by name. The view is empty if no run has the metric.
    ///
    /// # Panics
    ///
    /// Panics if the metric name is unknown.
    pub fn metric(&self, name: &str) -> MetricView<'_> {
        let Some(metric) = metric(name) else {
            let hint = suggestion(name).map(|hint| format!("; {hint}")).unwrap_or_default();
            panic!("unknown metric `{name}`{hint}");
        };
        self.view(metric)
    }

    /// Returns a metric. The view is empty if no run has it.
    pub fn view(&self, metric: &'static Metric) -> MetricView<'_> {
        MetricView::new(&self.runs, metric)
    }

    /// Evaluates an additional threshold against the report.
    pub fn verdict(&self, threshold: &Threshold) -> ThresholdVerdict {
        judge(self, threshold)
    }

    /// Evaluates an additional threshold, written as in a scenario file.
    ///
    /// # Errors
    ///
    /// Returns the error from [`Threshold::parse`] if the threshold is invalid.
    pub fn judge(&self, metric: &str, expression: &str) -> Result<ThresholdVerdict, String> {
        Ok(judge(self, &Threshold::parse(metric, expression)?))
    }
}

impl<'a> MetricView<'a> {
    pub(crate) fn new(runs: impl IntoIterator<Item = &'a Run>, metric: &'static Metric) -> Self {
        let runs: Vec<&Run> = runs.into_iter().collect();
        let of_runs = runs.iter().filter_map(|r| r.metrics.get(metric.name));
        let samples = Samples::new(of_runs.flat_map(RunMetric::samples));
        Self { runs, metric, samples }
    }

    /// Returns the runs, including those that do not have this metric.
    pub(super) fn runs(&self) -> impl Iterator<Item = &'a Run> + Clone {
        self.runs.iter().copied()
    }

    /// Returns the metric's definition.
    pub fn metric(&self) -> &'static Metric {
        self.metric
    }

    /// Returns the samples of a trend in ascending order.
    pub fn sorted(&self) -> &Samples {
        &self.samples
    }

    /// Returns the samples of a trend with their origins, in seed order. Grouped samples have empty
    /// origins.
    pub fn samples(&self) -> Vec<LocatedSample<'a>> {
        const UNKNOWN_ORIGIN: &Origin = &Origin {
            occurrence: String::new(),
            subject: String::new(),
            observer: String::new(),
            time_ns: 0,
        };
        let mut all = Vec::new();
        for run in &self.runs {
            let Some(metric) = run.metrics.get(self.metric.name) else { continue };
            let origins = run.origins.get(self.metric.name).map_or(&[][..], Vec::as_slice);
            let origins = origins.iter().chain(std::iter::repeat(UNKNOWN_ORIGIN));
            let located = |(value, origin): (Option<u64>, &'a Origin)| {
                // A total has no start, and neither has a sample that was stored in a group.
                let start = Some(origin.time_ns).filter(|start| *start > 0);
                let at_least = value.or(start.map(|start| run.simulated_ns.saturating_sub(start)));
                LocatedSample { seed: run.seed, origin, value, at_least }
            };
            all.extend(metric.samples().zip(origins).map(located));
        }
        all
    }

    /// Returns whether any run stores its samples in groups.
    pub(crate) fn is_grouped(&self) -> bool {
        let name = self.metric.name;
        self.runs.iter().any(|run| matches!(run.metrics.get(name), Some(RunMetric::Grouped(_))))
    }

    /// Returns the number of trend samples (including missing ones), counter events or gauge
    /// values.
    pub fn count(&self) -> u64 {
        match self.metric.kind {
            MetricKind::Trend => self.samples.count(),
            MetricKind::Counter => self.counts().iter().map(|c| c.0).sum(),
            MetricKind::Gauge => self.levels().map(|level| level.nodes).sum(),
        }
    }

    /// Returns the number of trend samples that never completed.
    pub fn missing(&self) -> u64 {
        self.samples.missing()
    }

    /// Returns percentile `p` of a trend, or `None` if it is infinite or there are no samples.
    ///
    /// # Panics
    ///
    /// Panics if `p` is not between 0 and 100 or has more than nine decimals.
    pub fn percentile(&self, p: f64) -> Option<u64> {
        let percent = Percent::parse(&p.to_string()).unwrap_or_else(|e| panic!("{e}"));
        self.samples.percentile(percent)
    }

    /// Returns the median of a trend, or `None` if it is infinite or there are no samples.
    pub fn median(&self) -> Option<u64> {
        self.percentile(50.0)
    }

    /// Returns the mean of a trend or gauge, or `None` if it is infinite or there is no data. For a
    /// health check, it is the mean length of each run's longest problem.
    pub fn mean(&self) -> Option<f64> {
        match self.metric.kind {
            MetricKind::Trend => self.samples.mean().map(|m| m as f64),
            MetricKind::Counter if !self.metric.is_check() => None,
            MetricKind::Counter | MetricKind::Gauge => {
                let parts = self.parts_of_mean();
                let weight: f64 = parts.iter().map(|part| part.1).sum();
                (weight > 0.0).then(|| parts.iter().map(|part| part.0).sum::<f64>() / weight)
            }
        }
    }

    /// Returns the minimum of a trend or gauge, or `None` if there is no data.
    pub fn min(&self) -> Option<f64> {
        match self.metric.kind {
            MetricKind::Trend => self.samples.min().map(|m| m as f64),
            MetricKind::Counter => None,
            MetricKind::Gauge => self.levels().map(|level| level.min).reduce(f64::min),
        }
    }

    /// Returns the maximum of a trend or gauge, or `None` if it is infinite or there is no data.
    pub fn max(&self) -> Option<f64> {
        match self.metric.kind {
            MetricKind::Trend => self.samples.max().map(|m| m as f64),
            MetricKind::Counter => None,
            MetricKind::Gauge => self.levels().map(|level| level.max).reduce(f64::max),
        }
    }

    /// Returns the 95% confidence interval of [`MetricView::mean`], based on the variation between
    /// runs.
    pub fn mean_interval(&self) -> Interval<f64> {
        if self.samples.missing() > 0 {
            return [None, None];
        }
        self.mean_by_run().interval()
    }

    /// Returns the runs behind [`MetricView::mean`].
    pub(crate) fn mean_by_run(&self) -> RunRatio {
        RunRatio::mean(self.parts_of_mean())
    }

    /// Returns the samples of each run.
    pub(crate) fn samples_by_run(&self) -> SamplesByRun {
        let of = |run: &&Run| {
            Samples::new(run.metrics.get(self.metric.name).into_iter().flat_map(RunMetric::samples))
        };
        SamplesByRun(self.runs.iter().map(of).collect())
    }

    /// Returns the sum and weight of each run. See [`Run::part_of_mean`].
    fn parts_of_mean(&self) -> Vec<(f64, f64)> {
        self.runs.iter().map(|run| run.part_of_mean(self.metric.name)).collect()
    }

    /// Returns the node-hours over which a counter was measured.
    pub fn exposure_node_hours(&self) -> f64 {
        self.counts().iter().map(|c| c.1).sum()
    }

    /// Returns a counter's events per node-hour, or 0 if no node ran.
    pub fn rate(&self) -> f64 {
        let exposure = self.exposure_node_hours();
        if exposure > 0.0 { self.count() as f64 / exposure } else { 0.0 }
    }

    /// Returns the 95% confidence interval of [`MetricView::rate`]. Without events there is none,
    /// because the runs do not show how many events come at once.
    pub fn rate_interval(&self) -> Interval<f64> {
        if self.count() == 0 { [None, None] } else { self.rate_by_run().interval() }
    }

    /// Returns the runs behind [`MetricView::rate`].
    pub(crate) fn rate_by_run(&self) -> RunRatio {
        RunRatio::mean(self.counts().into_iter().map(|(count, hours)| (count as f64, hours)))
    }

    /// Returns the number of runs in which a counter is not zero.
    pub fn runs_with_events(&self) -> u64 {
        self.counts().iter().filter(|run| run.0 > 0).count() as u64
    }

    /// Returns the count as a fraction of its total, or `None` if the total is zero.
    pub fn share(&self) -> Option<f64> {
        let whole = self.whole();
        (whole > 0.0).then(|| self.count() as f64 / whole)
    }

    /// Returns the total that the count is a fraction of.
    pub(crate) fn whole(&self) -> f64 {
        self.parts_and_wholes().iter().map(|part| part.1).sum()
    }

    /// Returns the 95% confidence interval of [`MetricView::share`].
    pub(crate) fn share_interval(&self) -> Interval<f64> {
        self.share_by_run().interval()
    }

    /// Returns the runs behind [`MetricView::share`].
    pub(crate) fn share_by_run(&self) -> RunRatio {
        RunRatio::fraction(self.parts_and_wholes())
    }

    /// Returns the number of runs, including those without this metric.
    pub(crate) fn seeds(&self) -> u64 {
        self.runs.len() as u64
    }

    /// Returns the number of expectations of a family that were pending at the end of their run.
    pub(crate) fn pending(&self, family: &Family) -> u64 {
        self.runs
            .iter()
            .filter_map(|run| run.expectations.get(family.name))
            .map(|t| t.pending)
            .sum()
    }

    /// Returns the count and its total for each run.
    fn parts_and_wholes(&self) -> Vec<(f64, f64)> {
        let runs = self.runs.iter().filter_map(|run| run.part_and_whole(self.metric));
        runs.map(|(part, whole)| (part as f64, whole as f64)).collect()
    }

    /// Returns the count and node-hours of each run that has this counter.
    pub(crate) fn counts(&self) -> Vec<(u64, f64)> {
        let count = |run: &&Run| Some((run.count(self.metric)?, run.exposure_node_hours));
        self.runs.iter().filter_map(count).collect()
    }

    /// Returns the number of runs that have this metric.
    pub(crate) fn run_count(&self) -> u64 {
        self.runs.iter().filter(|r| r.metrics.get(self.metric.name).is_some()).count() as u64
    }

    /// Returns the values of each run that has this gauge.
    fn levels(&self) -> impl Iterator<Item = &'a Level> {
        self.runs.iter().filter_map(|run| run.levels.get(self.metric.name))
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

    fn outcome(
        seed: u64,
        hours: u128,
        values: &[Option<u64>],
        count: u64,
        levels: (f64, f64),
    ) -> Outcome {
        let sample = |&value: &Option<u64>| Sample {
            metric: &metrics::DETECTION_ALL,
            occurrence: "crash-1".into(),
            subject: format!("n-{seed}"),
            observer: String::new(),
            time: 5,
            value,
        };
        Outcome {
            seed,
            digest: String::new(),
            effects: 0,
            simulated: 0,
            exposure: hours * 3_600_000_000_000,
            happened: vec![],
            samples: values.iter().map(sample).collect(),
            counters: vec![Counter { metric: &metrics::SUSPICIONS, count }],
            gauges: vec![Gauge {
                metric: &metrics::HEALTH_SCORE,
                count: 2,
                sum: levels.0 + levels.1,
                min: levels.0,
                max: levels.1,
            }],
            curves: vec![],
            status_timelines: vec![],
            troubles: vec![],
            ..Outcome::default()
        }
    }

    #[test]
    fn views_pool_runs_by_seed_and_exposure() {
        let outcomes = vec![
            outcome(2, 3, &[Some(30), None], 5, (1.0, 2.0)),
            outcome(1, 1, &[Some(10)], 1, (0.0, 1.0)),
        ];
        let report = Report::new(ScenarioInfo::default(), outcomes, &[]);
        let all = report.metric("detection.all");
        assert_eq!((all.count(), all.missing()), (3, 1));
        assert_eq!((all.median(), all.percentile(50.1), all.max()), (Some(30), None, None));
        let seeds: Vec<_> = all.samples().iter().map(|s| (s.seed, s.value)).collect();
        assert_eq!(seeds, [(1, Some(10)), (2, Some(30)), (2, None)]);
        assert_eq!(all.samples()[0].origin.subject, "n-1");
        let suspicions = report.metric("suspicions");
        assert_eq!((suspicions.count(), suspicions.exposure_node_hours()), (6, 4.0));
        assert_eq!(suspicions.rate(), 1.5);
        let health = report.metric("health.score");
        assert_eq!((health.mean(), health.min(), health.max()), (Some(1.25), Some(0.0), Some(2.0)));
        assert_eq!(report.metric("heal").count(), 0);
        assert_eq!(report.metric("heal").median(), None);
    }

    #[test]
    #[should_panic(expected = "unknown metric `detection.al`; did you mean `detection.all`?")]
    fn a_misspelled_metric_panics_with_a_suggestion() {
        Report::new(ScenarioInfo::default(), vec![], &[]).metric("detection.al");
    }
}
