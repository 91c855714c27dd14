//! The data model of a report and of `report.json`.
//!
//! A report is built from the outcomes of all runs ([`Report::new`]) or read from a file. All other
//! formats, plots and verdicts are derived from it. Fields appear in file order, times are integer
//! nanoseconds of simulated time, and identical inputs produce identical bytes.

mod build;
pub mod dissemination;
mod evidence;
mod number;
mod problems;
pub mod stages;
mod statistic;
mod view;

use std::{collections::BTreeSet, iter::repeat_n};

use indexmap::IndexMap;
use serde::{Deserialize, Serialize};
use wavetank_sim_core::{
    expectation::Tally,
    metrics::Metric,
    outcome::{Incident, PerformedEntry, Problem, RealAgent, StatusTimeline, Unit, Unlisted},
    threshold::Threshold,
};

use self::dissemination::Delays;
use crate::{json, stats::Interval, units};

pub(crate) use build::{MEDIAN, depends_on_maximum};
pub(crate) use evidence::excuses;
pub use evidence::{Expectations, NO_DATA};
pub use number::Number;
pub(crate) use number::whole;
pub(crate) use problems::{FLAPPING_INPUTS, OUTAGES};
pub use problems::{ProblemCase, ProblemKind};
pub use statistic::Statistic;
pub use view::{LocatedSample, MetricView};

/// The schema that this crate writes and reads.
pub const SCHEMA: &str = "wavetank.report/1";

/// A map with a fixed order, so that equal reports serialize to the same bytes.
pub type OrderedMap<V> = IndexMap<String, V>;

/// The results of all runs of a scenario.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Report {
    /// Always [`SCHEMA`].
    pub schema: String,
    /// The Wavetank version that produced the report.
    pub version: String,
    /// The scenario that was run.
    pub scenario: ScenarioInfo,
    /// The BLAKE3 hash of the run digests in seed order, in hexadecimal.
    pub digest: String,
    /// Whether all runs completed and all thresholds passed.
    pub passed: bool,
    /// Descriptions of runs that were skipped or ended early.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unfinished: Vec<String>,
    /// Metrics pooled over all runs, in catalog order. Metrics that no run has are omitted.
    pub metrics: OrderedMap<Summary>,
    /// Verdicts, in the order of the scenario file.
    pub thresholds: Vec<ThresholdVerdict>,
    /// Curves by name.
    pub curves: OrderedMap<Vec<RunCurve>>,
    /// The runs, by ascending seed.
    pub runs: Vec<Run>,
}

/// Scenario metadata in a report.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScenarioInfo {
    /// Name of the scenario.
    pub name: String,
    /// `blake3:` followed by the hash of the resolved scenario, excluding its description and
    /// seeds.
    pub hash: String,
    /// Description; may be empty.
    #[serde(default)]
    pub description: String,
    /// The product, size and network, such as `consul-lan, 50 nodes, 1% packet loss`.
    #[serde(default)]
    pub cluster: String,
    /// The first timeline events as sentences, such as `At 30s, crash zone a (20 nodes).`
    #[serde(default)]
    pub events: String,
    /// Single facts by name, such as `nodes` → `64`.
    #[serde(default)]
    pub facts: OrderedMap<String>,
}

/// A metric, pooled over the runs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
#[expect(clippy::large_enum_variant, reason = "a report has a few dozen of them")]
pub enum Summary {
    /// A distribution of samples.
    Trend(TrendSummary),
    /// A count of events.
    Counter(CounterSummary),
    /// A level, such as the bandwidth of each node.
    Gauge(GaugeSummary),
}

/// A trend, summarized over all samples of all runs. `None` means infinite.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct TrendSummary {
    /// Unit of the values.
    pub unit: String,
    /// Number of samples, including missing ones.
    pub count: u64,
    /// Number of samples that never completed.
    pub missing: u64,
    /// Minimum.
    pub min: Option<u64>,
    /// Mean.
    pub mean: Option<u64>,
    /// Median.
    pub med: Option<u64>,
    /// 90th percentile.
    pub p90: Option<u64>,
    /// 95th percentile.
    pub p95: Option<u64>,
    /// 99th percentile.
    pub p99: Option<u64>,
    /// 99.9th percentile.
    pub p999: Option<u64>,
    /// Maximum.
    pub max: Option<u64>,
    /// 95% confidence intervals. Percentiles use order statistics, and the mean uses the variation
    /// between runs.
    pub ci95: TrendIntervals,
    /// Caveats about the values.
    #[serde(default)]
    pub notes: Vec<String>,
}

/// The 95% confidence intervals of a trend.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrendIntervals {
    /// Interval of the median.
    pub med: Interval<u64>,
    /// Interval of the mean.
    pub mean: Interval<u64>,
    /// Interval of the 90th percentile.
    #[serde(default)]
    pub p90: Interval<u64>,
    /// Interval of the 95th percentile.
    #[serde(default)]
    pub p95: Interval<u64>,
    /// Interval of the 99th percentile.
    #[serde(default)]
    pub p99: Interval<u64>,
    /// Interval of the 99.9th percentile.
    #[serde(default)]
    pub p999: Interval<u64>,
}

/// A counter over all runs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CounterSummary {
    /// The unit: `count`, or `B` for bytes.
    pub unit: String,
    /// The count.
    pub count: u64,
    /// Total running time of all nodes, in hours.
    pub exposure_node_hours: f64,
    /// The count divided by the node-hours.
    pub rate_per_node_hour: f64,
    /// The 95% confidence interval of the rate: exact Poisson for events, and based on the
    /// variation between runs for bytes.
    pub rate_ci95: Interval<f64>,
    /// Caveats about the values.
    #[serde(default)]
    pub notes: Vec<String>,
}

/// A gauge over all runs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct GaugeSummary {
    /// Unit of the values.
    pub unit: String,
    /// Mean over nodes and runs, weighted by each run's node-hours.
    pub mean: f64,
    /// The minimum over all nodes or samples in any run.
    pub min: f64,
    /// The maximum over all nodes or samples in any run.
    pub max: f64,
    /// The 95% confidence interval of the mean, based on the variation between runs.
    #[serde(default)]
    pub mean_ci95: Interval<f64>,
}

/// A threshold, evaluated over all runs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ThresholdVerdict {
    /// Metric.
    pub metric: String,
    /// Condition as written.
    pub expression: String,
    /// Whether the threshold passes.
    pub passed: bool,
    /// The measured value in the metric's unit, or `None` if it is infinite or there are no
    /// samples.
    pub actual: Option<Number>,
    /// Caveats about the verdict. May be empty.
    pub note: String,
    /// Whether more seeds are unlikely to change the verdict.
    #[serde(default)]
    pub settled: bool,
    /// The estimated number of additional seeds needed to settle the verdict, if known.
    #[serde(default)]
    pub more_seeds: Option<u64>,
    /// The label of a verdict that more data could change, such as `low confidence: needs 72 seeds`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub low_confidence: Option<String>,
    /// The verdict for each run that has the metric.
    #[serde(default)]
    pub by_seed: Vec<SeedVerdict>,
}

impl ThresholdVerdict {
    /// Returns whether the threshold fails only because of [`Report::make_strict`].
    pub fn fails_only_strictly(&self) -> bool {
        let actual = self.actual.map_or(f64::INFINITY, Number::value);
        !self.passed
            && self.low_confidence.is_some()
            && self.threshold().is_some_and(|t| t.op.holds(actual, t.value))
    }

    /// Formats the measured value: `12.3s`, `never` or `no data`.
    pub fn found(&self) -> String {
        match self.actual {
            // Every run with data has its own verdict.
            None if self.by_seed.is_empty() => NO_DATA.to_owned(),
            actual => units::human_or_never(actual.map(Number::value), self.unit()),
        }
    }

    /// Returns the unit of the measured value and the limit.
    pub fn unit(&self) -> Unit {
        self.threshold().map_or(Unit::Count, |t| Statistic::from(&t).unit())
    }

    /// Returns the parsed threshold, or `None` if this version does not know its metric.
    pub fn threshold(&self) -> Option<Threshold> {
        Threshold::parse(&self.metric, &self.expression).ok()
    }
}

/// A threshold, evaluated for a single run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SeedVerdict {
    /// The seed of the run.
    pub seed: u64,
    /// Whether the threshold passes in this run.
    pub passed: bool,
    /// The measured value.
    pub actual: Option<Number>,
}

/// One curve of one run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunCurve {
    /// The timeline event occurrence that the curve belongs to. Empty for whole-run curves.
    #[serde(rename = "event")]
    pub occurrence: String,
    /// The node that the curve describes, since one event can affect several. Empty for whole-run
    /// curves.
    #[serde(default)]
    pub subject: String,
    /// When the node crashed, changed or sent a message. 0 for whole-run curves.
    #[serde(default)]
    pub at_ns: u64,
    /// The seed of the run.
    pub seed: u64,
    /// The maximum possible value: the number of live, reachable nodes, or of expected acks. 0 for
    /// whole-run curves.
    #[serde(default, rename = "of")]
    pub members: u64,
    /// Pairs of time since [`Self::at_ns`] and value.
    #[serde(with = "number::points")]
    pub points: Vec<(u64, f64)>,
}

/// One run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Run {
    /// Seed.
    pub seed: u64,
    /// The digest of the run's event sequence.
    pub digest: String,
    /// Simulated time, in nanoseconds.
    pub simulated_ns: u64,
    /// The number of observable effects in the digest, such as packets sent and view changes.
    pub effects: u64,
    /// Values by metric: the samples of a trend (grouped if there are too many), the count of a
    /// counter, or the mean of a gauge.
    pub metrics: OrderedMap<RunMetric>,
    /// Total running time of all nodes, in hours. Counter rates are relative to this exposure.
    #[serde(default)]
    pub exposure_node_hours: f64,
    /// The origin of each trend sample, in the same order as the values.
    #[serde(default)]
    pub origins: OrderedMap<Vec<Origin>>,
    /// Gauges over the nodes of this run.
    #[serde(default)]
    pub levels: OrderedMap<Level>,
    /// The timeline events that were performed.
    #[serde(default)]
    pub happened: Vec<PerformedEntry>,
    /// The worst problems of each health check, most harmful first.
    #[serde(default)]
    pub problems: Vec<Problem>,
    /// Individual false positives, missed updates, name conflicts and other incidents.
    #[serde(default)]
    pub troubles: Vec<Incident>,
    /// Each observer's view, over time, of nodes that crashed or left.
    #[serde(default)]
    pub status_timelines: Vec<StatusTimeline>,
    /// The number of events and incidents omitted from the lists above.
    #[serde(default, skip_serializing_if = "Unlisted::is_empty")]
    pub unlisted: Unlisted,
    /// The final states of the expectations, by family name.
    #[serde(default)]
    pub expectations: OrderedMap<Tally>,
    /// The names of the counter preconditions that occurred, such as `leave`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub preconditions: BTreeSet<String>,
    /// The pooled dissemination curves, if the run is stored without its curves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delays: Option<Delays>,
    /// The real agents that joined, or `None` unless the run was in real time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub real_agents: Option<Vec<RealAgent>>,
}

impl Run {
    /// Returns the value of a counter, or `None` if the run lacks it.
    pub(crate) fn count(&self, metric: &Metric) -> Option<u64> {
        match self.metrics.get(metric.name)? {
            RunMetric::Count(count) => Some(*count),
            _ => None,
        }
    }

    /// Returns a counter and the total that it is a fraction of, or `None` if the run lacks either.
    pub(crate) fn part_and_whole(&self, metric: &Metric) -> Option<(u64, u64)> {
        let whole = metric.whole()?.iter().map(|part| self.count(part)).sum::<Option<u64>>();
        Some((self.count(metric)?, whole?))
    }

    /// Returns this run's contribution to the pooled mean of a trend or gauge, as a sum and a
    /// weight. A gauge is weighted by node-hours, or by node count if no node ran. A health check
    /// contributes the length of its longest problem.
    pub(crate) fn part_of_mean(&self, metric: &str) -> (f64, f64) {
        if let Some(RunMetric::Count(_)) = self.metrics.get(metric) {
            return (self.longest_problem(metric) as f64, 1.0);
        }
        if let Some(level) = self.levels.get(metric) {
            let exposure = self.exposure_node_hours;
            let weight = if exposure > 0.0 { exposure } else { level.nodes as f64 };
            return (level.mean * weight, weight);
        }
        let samples = self.metrics.get(metric).into_iter().flat_map(RunMetric::samples);
        let (sum, count) = samples.fold((0, 0), |(sum, count): (u128, u64), value| {
            (sum + u128::from(value.unwrap_or(0)), count + 1)
        });
        (sum as f64, count as f64)
    }

    /// Returns the maximum sample, count or gauge value. A missing sample counts as infinite.
    pub(crate) fn worst_value(&self, metric: &Metric) -> Option<f64> {
        match self.metrics.get(metric.name)? {
            RunMetric::Count(count) => Some(*count as f64),
            RunMetric::Level(level) => Some(*level),
            samples => {
                let samples =
                    samples.samples().map(|sample| sample.map_or(f64::INFINITY, |ns| ns as f64));
                samples.reduce(f64::max)
            }
        }
    }

    /// Returns whether the run ended early, for example because of `most_queued`.
    pub fn ended_early(&self) -> bool {
        self.happened.iter().any(build::is_early_end)
    }
}

/// A run with its curves.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunWithCurves {
    /// The run.
    pub run: Run,
    /// The run's curves, with their names.
    pub curves: Vec<(String, RunCurve)>,
}

impl RunWithCurves {
    /// Pools the dissemination curves and removes the other details: timeline events that went
    /// as planned, incidents and view histories. Metrics, problems and verdicts are unaffected.
    pub fn without_details(self) -> Run {
        let delays = Delays::new(self.curves.iter().map(|(name, curve)| (name.as_str(), curve)));
        let is_kept =
            |event: &PerformedEntry| build::is_early_end(event) || event.action == "refused";
        let happened = self.run.happened.into_iter().filter(is_kept).collect();
        let Unlisted { absent, untested, .. } = self.run.unlisted;
        let unlisted = Unlisted { absent, untested, ..Unlisted::default() };
        let (troubles, status_timelines) = Default::default();
        Run { happened, troubles, status_timelines, unlisted, delays, ..self.run }
    }
}

/// A metric of one run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum RunMetric {
    /// A trend's samples. `None` is a sample that never completed.
    Samples(Vec<Option<u64>>),
    /// A counter's count.
    Count(u64),
    /// A gauge's mean.
    Level(f64),
    /// A trend's samples in groups, if there are too many to list.
    Grouped(GroupedSamples),
}

impl RunMetric {
    /// Returns the samples of a trend, or an empty iterator for other metrics. Grouped samples have
    /// the value of their group.
    pub fn samples(&self) -> impl Iterator<Item = Option<u64>> + '_ {
        let (each, groups, missing) = match self {
            Self::Samples(each) => (&each[..], &[][..], 0),
            Self::Grouped(grouped) => (&[][..], &grouped.values[..], grouped.missing),
            Self::Count(_) | Self::Level(_) => (&[][..], &[][..], 0),
        };
        let grouped = |&(value, count): &(u64, u64)| repeat_n(Some(value), count as usize);
        let missing = repeat_n(None, missing as usize);
        each.iter().copied().chain(groups.iter().flat_map(grouped)).chain(missing)
    }
}

/// Trend samples in groups of nearly equal values. The relative error of a value is at most 1/256.
/// The minimum and maximum are exact, and the mean is exact up to rounding.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupedSamples {
    /// Number of samples that never completed.
    pub missing: u64,
    /// Ascending values, each with its number of samples.
    pub values: Vec<(u64, u64)>,
}

/// The origin of a sample.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The name of the timeline event occurrence.
    #[serde(rename = "event")]
    pub occurrence: String,
    /// The affected node.
    pub subject: String,
    /// The observing node.
    pub observer: String,
    /// The start time of the measurement, in nanoseconds.
    pub time_ns: u64,
}

/// A gauge in one run, summarized over nodes, or over samples for cluster-wide gauges.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Level {
    /// Number of nodes or samples.
    pub nodes: u64,
    /// Mean.
    pub mean: f64,
    /// Minimum.
    pub min: f64,
    /// Maximum.
    pub max: f64,
}

impl Report {
    /// Parses the contents of `report.json`.
    ///
    /// # Errors
    ///
    /// Returns a message if the JSON is malformed, has a different schema or has impossible counts.
    pub fn from_json(text: &str) -> Result<Self, String> {
        #[derive(Deserialize)]
        struct Head {
            schema: String,
        }
        let malformed =
            |error: serde_json::Error| format!("invalid report: {}", json::describe_error(&error));
        let head: Head = serde_json::from_str(text).map_err(malformed)?;
        if head.schema != SCHEMA {
            let theirs = json::known_schema(&head.schema);
            return Err(format!("unsupported report schema `{theirs}`; expected `{SCHEMA}`"));
        }
        let report: Self = serde_json::from_str(text).map_err(malformed)?;
        // Counters are added up across runs and metrics, so no such sum may overflow.
        let mut values = report.runs.iter().flat_map(|run| run.metrics.values());
        let total = values.try_fold(0_u64, |total, value| match value {
            RunMetric::Count(count) => total.checked_add(*count),
            _ => Some(total),
        });
        total.map(|_| report).ok_or_else(|| "invalid report: its counters are too large".to_owned())
    }

    /// Returns whether all runs completed and all thresholds passed.
    pub fn passed(&self) -> bool {
        self.unfinished.is_empty() && self.thresholds.iter().all(|t| t.passed)
    }

    /// Fails every threshold whose verdict has low confidence, as `--strict` does.
    pub fn make_strict(&mut self) {
        for verdict in &mut self.thresholds {
            verdict.passed &= verdict.low_confidence.is_none();
        }
        self.passed = self.passed();
    }

    /// Marks the report as incomplete, which makes it fail. `missing` describes what is missing.
    #[must_use]
    pub fn with_unfinished(mut self, missing: String) -> Self {
        self.unfinished.insert(0, missing);
        self.passed = false;
        self
    }
}
