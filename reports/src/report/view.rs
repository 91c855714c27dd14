//! One metric over the runs of a report, also for assertions in tests:
//! `report.metric("detection.all").percentile(99.0)`.

use wavetank_sim_core::{
    metrics::{metric, suggestion},
    outcome::{Metric, MetricKind, Unit},
    threshold::{Percent, Threshold},
};

use super::{Level, Origin, Report, Run, RunMetric, ThresholdVerdict};
use crate::{
    judge::judge,
    stats::{Interval, percentile::Samples, poisson, pooled_mean, rates},
};

/// One metric over some runs.
#[derive(Clone, Debug)]
pub struct MetricView<'a> {
    runs: Vec<&'a Run>,
    metric: &'static Metric,
    samples: Samples,
}

/// A sample of a trend and where it comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LocatedSample<'a> {
    /// Seed of the run.
    pub seed: u64,
    /// Its occurrence, subject, observer and time.
    pub origin: &'a Origin,
    /// The value; `None` if it never happened.
    pub value: Option<u64>,
}

impl Report {
    /// A metric by name; it is empty if no run has it.
    ///
    /// # Panics
    ///
    /// If no metric has this name.
    pub fn metric(&self, name: &str) -> MetricView<'_> {
        let Some(metric) = metric(name) else {
            let hint = suggestion(name).map(|hint| format!("; {hint}")).unwrap_or_default();
            panic!("unknown metric `{name}`{hint}");
        };
        MetricView::new(&self.runs, metric)
    }

    /// Judges one more threshold.
    pub fn verdict(&self, threshold: &Threshold) -> ThresholdVerdict {
        judge(self, threshold)
    }

    /// Judges one more condition, written as in a scenario file. Errors: those of
    /// [`Threshold::parse`].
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

    /// The metric.
    pub fn metric(&self) -> &'static Metric {
        self.metric
    }

    /// The samples of a trend in ascending order.
    pub fn sorted(&self) -> &Samples {
        &self.samples
    }

    /// The samples of a trend with their origins, by ascending seed. Grouped samples have empty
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
            let located = |(value, origin)| LocatedSample { seed: run.seed, origin, value };
            all.extend(metric.samples().zip(origins).map(located));
        }
        all
    }

    /// Whether some run has too many samples to list.
    pub(crate) fn is_grouped(&self) -> bool {
        let name = self.metric.name;
        self.runs.iter().any(|run| matches!(run.metrics.get(name), Some(RunMetric::Grouped(_))))
    }

    /// The greatest [`Run::rank_error`], if the metric has such an error.
    pub(crate) fn rank_error(&self) -> Option<f64> {
        let ranked =
            ["dissemination.t50", "dissemination.t90", "dissemination.t99", "dissemination.t999"];
        let error = self.runs.iter().map(|r| r.rank_error).fold(0.0, f64::max);
        (error > 0.0 && ranked.contains(&self.metric.name)).then_some(error)
    }

    /// Number of samples of a trend (missing ones too), events of a counter, or values of a gauge.
    pub fn count(&self) -> u64 {
        match self.metric.kind {
            MetricKind::Trend => self.samples.count(),
            MetricKind::Counter => self.counts().iter().map(|c| c.0).sum(),
            MetricKind::Gauge => self.levels().map(|level| level.nodes).sum(),
        }
    }

    /// Samples of a trend that never happened.
    pub fn missing(&self) -> u64 {
        self.samples.missing()
    }

    /// Percentile of a trend, 0 to 100; `None` if it is infinite or there are no samples.
    ///
    /// # Panics
    ///
    /// When `p` is not from 0 to 100 or has more than nine decimals.
    pub fn percentile(&self, p: f64) -> Option<u64> {
        let percent = Percent::parse(&p.to_string()).unwrap_or_else(|e| panic!("{e}"));
        self.samples.percentile(percent)
    }

    /// Median of a trend; `None` if it is infinite or there are no samples.
    pub fn median(&self) -> Option<u64> {
        self.percentile(50.0)
    }

    /// Mean of a trend or gauge; `None` if it is infinite or there are no data.
    pub fn mean(&self) -> Option<f64> {
        match self.metric.kind {
            MetricKind::Trend => self.samples.mean().map(|m| m as f64),
            MetricKind::Counter => None,
            MetricKind::Gauge => {
                let parts = self.parts_of_mean();
                let weight: f64 = parts.iter().map(|part| part.1).sum();
                (weight > 0.0).then(|| parts.iter().map(|part| part.0).sum::<f64>() / weight)
            }
        }
    }

    /// Least sample of a trend, or least value of a gauge; `None` without data.
    pub fn min(&self) -> Option<f64> {
        match self.metric.kind {
            MetricKind::Trend => self.samples.min().map(|m| m as f64),
            MetricKind::Counter => None,
            MetricKind::Gauge => self.levels().map(|level| level.min).reduce(f64::min),
        }
    }

    /// Greatest sample of a trend, or greatest value of a gauge; `None` if it is infinite or there
    /// are no data.
    pub fn max(&self) -> Option<f64> {
        match self.metric.kind {
            MetricKind::Trend => self.samples.max().map(|m| m as f64),
            MetricKind::Counter => None,
            MetricKind::Gauge => self.levels().map(|level| level.max).reduce(f64::max),
        }
    }

    /// 95 % interval of [`MetricView::mean`], from the runs.
    pub fn mean_interval(&self) -> Interval<f64> {
        if self.samples.missing() > 0 {
            return [None, None];
        }
        // No metric is ever negative, and so is no mean.
        pooled_mean::interval(&self.parts_of_mean()).map(|bound| bound.map(|b| b.max(0.0)))
    }

    /// For each run the sum of its values and their weight, as [`Run::part_of_mean`] gives them.
    fn parts_of_mean(&self) -> Vec<(f64, f64)> {
        self.runs.iter().map(|run| run.part_of_mean(self.metric.name)).collect()
    }

    /// Node-hours over which a counter counted.
    pub fn exposure_node_hours(&self) -> f64 {
        self.counts().iter().map(|c| c.1).sum()
    }

    /// A counter's events per node-hour; 0 without exposure.
    pub fn rate(&self) -> f64 {
        let exposure = self.exposure_node_hours();
        if exposure > 0.0 { self.count() as f64 / exposure } else { 0.0 }
    }

    /// 95 % interval of [`MetricView::rate`]: exact Poisson for events, from the runs for bytes.
    pub fn rate_interval(&self) -> Interval<f64> {
        let exposure = self.exposure_node_hours();
        if exposure <= 0.0 {
            return [None, None];
        }
        if self.metric.unit == Unit::Count {
            let (low, high) = poisson::interval(self.count());
            return [Some(low / exposure), Some(high / exposure)];
        }
        let [low, high] = self.rate_interval_from_runs();
        [low.map(|low| low.max(0.0)), high]
    }

    /// The same from the differences between the runs, for events too.
    pub(crate) fn rate_interval_from_runs(&self) -> Interval<f64> {
        let runs: Vec<_> =
            self.counts().iter().map(|&(count, hours)| (count as f64, hours)).collect();
        pooled_mean::interval(&runs)
    }

    /// The count as a share of the metric that it is a part of; `None` if that is zero.
    pub fn share(&self) -> Option<f64> {
        let whole: f64 = self.parts_and_wholes().iter().map(|part| part.1).sum();
        (whole > 0.0).then(|| self.count() as f64 / whole)
    }

    /// 95 % interval of [`MetricView::share`], from the runs. These do not differ where none or all
    /// of the cases count, so it is that of as many independent cases then.
    pub(crate) fn share_interval(&self) -> Interval<f64> {
        let runs = self.parts_and_wholes();
        let (part, whole) = runs.iter().fold((0.0, 0.0), |sum, run| (sum.0 + run.0, sum.1 + run.1));
        if whole > 0.0 && (part == 0.0 || part == whole) {
            return rates::share_interval(part as u64, whole as u64).map(Some);
        }
        pooled_mean::interval(&runs).map(|bound| Some(bound?.clamp(0.0, 1.0)))
    }

    /// For each run: the count, and that of the metric that it is a part of.
    fn parts_and_wholes(&self) -> Vec<(f64, f64)> {
        let runs = self.runs.iter().filter_map(|run| run.part_and_whole(self.metric));
        runs.map(|(part, whole)| (part as f64, whole as f64)).collect()
    }

    /// (count, exposure in node-hours) of each run that has this counter.
    pub(crate) fn counts(&self) -> Vec<(u64, f64)> {
        let count = |run: &&Run| match run.metrics.get(self.metric.name) {
            Some(RunMetric::Count(count)) => Some((*count, run.exposure_of(self.metric.name))),
            _ => None,
        };
        self.runs.iter().filter_map(count).collect()
    }

    /// Number of runs that have this metric.
    pub(crate) fn run_count(&self) -> u64 {
        self.runs.iter().filter(|r| r.metrics.get(self.metric.name).is_some()).count() as u64
    }

    /// The level of each run that has this gauge.
    fn levels(&self) -> impl Iterator<Item = &'a Level> {
        self.runs.iter().filter_map(|run| run.levels.get(self.metric.name))
    }
}

#[cfg(test)]
mod tests {
    use wavetank_sim_core::outcome::{Counter, Gauge, Outcome, Sample};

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
            metric: "detection.all",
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
            counters: vec![Counter { metric: "suspicions", count }],
            gauges: vec![Gauge {
                metric: "health.score",
                count: 2,
                sum: levels.0 + levels.1,
                min: levels.0,
                max: levels.1,
            }],
            curves: vec![],
            beliefs: vec![],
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
    fn a_misspelt_metric_is_named() {
        Report::new(ScenarioInfo::default(), vec![], &[]).metric("detection.al");
    }
}
