//! The data model of a report, which is also that of `report.json`.
//!
//! A report is made once from the outcomes of all runs ([`Report::new`]) and can be read from its
//! file. All other formats, plots and verdicts are made from these values alone. Fields are in the
//! order of the file, times are whole nanoseconds of simulated time, and equal inputs give equal
//! bytes.

mod build;
mod figure;
mod number;
mod view;

use std::iter::repeat_n;

use indexmap::IndexMap;
use serde::{Deserialize, Serialize};
use wavetank_sim_core::{
    metrics::parts_of_whole,
    outcome::{BeliefTimeline, Incident, Metric, PerformedEntry, Unit, Unlisted},
    threshold::Threshold,
};

use crate::{json, stats::Interval, units};

pub(crate) use build::{MEDIAN, depends_on_maximum};
pub use figure::Figure;
pub use number::Number;
pub(crate) use number::whole;
pub use view::{LocatedSample, MetricView};

/// The schema that this crate writes and reads.
pub const SCHEMA: &str = "wavetank.report/1";

/// Values by name, in a fixed order, so that equal reports are equal bytes.
pub type OrderedMap<V> = IndexMap<String, V>;

/// The results of all runs of a scenario.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Report {
    /// Always [`SCHEMA`].
    pub schema: String,
    /// Version of the program that made it.
    pub version: String,
    /// What was run.
    pub scenario: ScenarioInfo,
    /// BLAKE3 over the run digests in the order of seeds, hexadecimal.
    pub digest: String,
    /// Whether all runs were made and every threshold passed.
    pub passed: bool,
    /// Sentences about missing results: runs that were not made, or that ended early.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unfinished: Vec<String>,
    /// Pooled over the runs, in the order of the catalogue; metrics that no run has are left out.
    pub metrics: OrderedMap<Summary>,
    /// Verdicts, in the order of the scenario file.
    pub thresholds: Vec<ThresholdVerdict>,
    /// Curves by name.
    pub curves: OrderedMap<Vec<RunCurve>>,
    /// The runs, by ascending seed.
    pub runs: Vec<Run>,
}

/// What a report says about its scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScenarioInfo {
    /// Name of the scenario.
    pub name: String,
    /// `blake3:` and the hash of the resolved scenario without description and seeds.
    pub hash: String,
    /// Description; may be empty.
    #[serde(default)]
    pub description: String,
    /// Facts worth a line under the title, for example `nodes` → `64`.
    #[serde(default)]
    pub facts: OrderedMap<String>,
    /// From the failed probe to the death of a member: the longest time that this can take.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub longest_suspicion_ns: Option<u64>,
}

/// A metric, pooled over the runs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
#[expect(clippy::large_enum_variant, reason = "a report has a few dozen of them")]
pub enum Summary {
    /// Samples.
    Trend(TrendSummary),
    /// Events over an exposure.
    Counter(CounterSummary),
    /// Levels, such as the traffic of each node.
    Gauge(GaugeSummary),
}

/// A trend over all samples of all runs. A value of `None` is infinite: it never happened.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct TrendSummary {
    /// Unit of the values.
    pub unit: String,
    /// Number of samples, missing ones too.
    pub count: u64,
    /// How many of them never happened.
    pub missing: u64,
    /// Least.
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
    /// Greatest.
    pub max: Option<u64>,
    /// 95 % intervals: of percentiles from order statistics, of the mean from the runs.
    pub ci95: TrendIntervals,
    /// Remarks for the reader.
    #[serde(default)]
    pub notes: Vec<String>,
}

/// 95 % intervals of a trend.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrendIntervals {
    /// Of the median.
    pub med: Interval<u64>,
    /// Of the mean.
    pub mean: Interval<u64>,
    /// Of the 90th percentile.
    #[serde(default)]
    pub p90: Interval<u64>,
    /// Of the 95th percentile.
    #[serde(default)]
    pub p95: Interval<u64>,
    /// Of the 99th percentile.
    #[serde(default)]
    pub p99: Interval<u64>,
    /// Of the 99.9th percentile.
    #[serde(default)]
    pub p999: Interval<u64>,
}

/// A counter over all runs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CounterSummary {
    /// What is counted: `count`, or `B` for bytes.
    pub unit: String,
    /// The count.
    pub count: u64,
    /// Running time of all nodes together, in hours.
    pub exposure_node_hours: f64,
    /// The quotient of the two.
    pub rate_per_node_hour: f64,
    /// Its 95 % interval: exact Poisson for events, from the runs for bytes.
    pub rate_ci95: Interval<f64>,
    /// Remarks for the reader.
    #[serde(default)]
    pub notes: Vec<String>,
}

/// A gauge over all runs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct GaugeSummary {
    /// Unit of the values.
    pub unit: String,
    /// Mean over nodes and runs, weighted by each run's exposure.
    pub mean: f64,
    /// The least value of a node or sample in any run.
    pub min: f64,
    /// The greatest value of a node or sample in any run.
    pub max: f64,
    /// 95 % interval of the mean, from the runs.
    #[serde(default)]
    pub mean_ci95: Interval<f64>,
}

/// A threshold, judged over all runs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ThresholdVerdict {
    /// Metric.
    pub metric: String,
    /// Condition as written.
    pub expression: String,
    /// Whether it holds.
    pub passed: bool,
    /// The measured value in the metric's unit; `None` if it is infinite or without any sample.
    pub actual: Option<Number>,
    /// Remarks for the reader; may be empty.
    pub note: String,
    /// Whether more seeds are not expected to change the verdict.
    #[serde(default)]
    pub settled: bool,
    /// About how many more seeds would settle the verdict, if that can be estimated.
    #[serde(default)]
    pub more_seeds: Option<u64>,
    /// The same condition on each run alone, for runs that have the metric.
    #[serde(default)]
    pub by_seed: Vec<SeedVerdict>,
}

impl ThresholdVerdict {
    /// The measured value for a reader: `12.3 s`, `never`, `no samples`.
    pub fn found(&self) -> String {
        match self.actual {
            // Runs with samples have verdicts of their own, so there were none.
            None if self.by_seed.is_empty() => "no samples".to_owned(),
            actual => units::human_or_never(actual.map(Number::value), self.unit()),
        }
    }

    /// The unit of the measured value and of the threshold.
    pub fn unit(&self) -> Unit {
        self.threshold().map_or(Unit::Count, |t| Figure::from(&t).unit())
    }

    /// The threshold that was judged; `None` if this version does not know its metric.
    pub fn threshold(&self) -> Option<Threshold> {
        Threshold::parse(&self.metric, &self.expression).ok()
    }
}

/// A threshold's condition on one run alone.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SeedVerdict {
    /// The run.
    pub seed: u64,
    /// Whether the threshold holds in this run.
    pub passed: bool,
    /// The measured value.
    pub actual: Option<Number>,
}

/// One curve of one run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunCurve {
    /// The occurrence of a timeline entry that it belongs to, or empty for the whole run.
    #[serde(rename = "event")]
    pub occurrence: String,
    /// The member that it is about, as an occurrence may have several; empty for the whole run.
    #[serde(default)]
    pub subject: String,
    /// When that crashed, changed or sent a message; 0 for the whole run.
    #[serde(default)]
    pub at_ns: u64,
    /// The run.
    pub seed: u64,
    /// The greatest possible value: the number of live, reachable members, or of expected acks. 0
    /// for curves of the whole run.
    #[serde(default, rename = "of")]
    pub members: u64,
    /// Time since [`Self::at_ns`], and value.
    #[serde(with = "number::points")]
    pub points: Vec<(u64, f64)>,
}

/// One run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Run {
    /// Seed.
    pub seed: u64,
    /// Digest of its history.
    pub digest: String,
    /// Simulated time.
    pub simulated_ns: u64,
    /// Number of effects in the digest: steps that others can observe, such as packets sent and
    /// beliefs changed.
    pub effects: u64,
    /// Values by metric: a list for a trend (groups if it has too many samples), a number for a
    /// counter, the mean for a gauge.
    pub metrics: OrderedMap<RunMetric>,
    /// Running time of all nodes together, in hours: the exposure of counters.
    #[serde(default)]
    pub exposure_node_hours: f64,
    /// Where runs of several settings are merged: the exposure by metric, as some of them may lack
    /// it.
    #[serde(skip)]
    pub exposures: OrderedMap<f64>,
    /// Where each sample of a trend comes from, in the order of its values.
    #[serde(default)]
    pub origins: OrderedMap<Vec<Origin>>,
    /// Gauges over the nodes of this run.
    #[serde(default)]
    pub levels: OrderedMap<Level>,
    /// Entries of the timeline, as they were performed.
    #[serde(default)]
    pub happened: Vec<PerformedEntry>,
    /// False deaths, missed changes, name conflicts and other troubles, one by one.
    #[serde(default)]
    pub troubles: Vec<Incident>,
    /// What members believed over time about those that crashed or left.
    #[serde(default)]
    pub beliefs: Vec<BeliefTimeline>,
    /// How many entries and incidents are not listed here.
    #[serde(default, skip_serializing_if = "Unlisted::is_empty")]
    pub unlisted: Unlisted,
    /// `dissemination.t50` is the time at which half of the live, reachable members had a change.
    /// If nodes stopped while it spread, that half can be off by at most this share; likewise for
    /// `.t90` to `.t999`. 0: all are exact.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub rank_error: f64,
}

impl Run {
    /// The exposure of a metric, in node-hours.
    pub(crate) fn exposure_of(&self, metric: &str) -> f64 {
        self.exposures.get(metric).copied().unwrap_or(self.exposure_node_hours)
    }

    /// A counter and what it is a share of; `None` if the run does not have them.
    pub(crate) fn part_and_whole(&self, metric: &Metric) -> Option<(u64, u64)> {
        let count = |name: &str| match self.metrics.get(name) {
            Some(RunMetric::Count(count)) => Some(*count),
            _ => None,
        };
        let whole = parts_of_whole(metric)?.iter().map(|name| count(name)).sum::<Option<u64>>();
        Some((count(metric.name)?, whole?))
    }

    /// The run's part of a mean of a trend or gauge over several runs: a sum, and its weight. The
    /// weight of a level is the run's exposure, or without one the number of nodes.
    pub(crate) fn part_of_mean(&self, metric: &str) -> (f64, f64) {
        if let Some(level) = self.levels.get(metric) {
            let exposure = self.exposure_of(metric);
            let weight = if exposure > 0.0 { exposure } else { level.nodes as f64 };
            return (level.mean * weight, weight);
        }
        let samples = self.metrics.get(metric).into_iter().flat_map(RunMetric::samples);
        let (sum, count) = samples.fold((0, 0), |(sum, count): (u128, u64), value| {
            (sum + u128::from(value.unwrap_or(0)), count + 1)
        });
        (sum as f64, count as f64)
    }

    /// Whether the run ended before its time, as by `most_queued`.
    pub fn ended_early(&self) -> bool {
        self.happened.iter().any(build::is_early_end)
    }

    /// The run without the lists that only describe it by itself: performed entries (except for an
    /// early end of the run), troubles and beliefs. All figures and verdicts stay the same.
    #[must_use]
    pub fn without_details(self) -> Self {
        let unlisted = Unlisted::default();
        let happened = self.happened.into_iter().filter(build::is_early_end).collect();
        Self { happened, troubles: Vec::new(), beliefs: Vec::new(), unlisted, ..self }
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde calls it with a reference")]
fn is_zero(share: &f64) -> bool {
    *share == 0.0
}

/// A run with its curves.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunWithCurves {
    /// The run.
    pub run: Run,
    /// Its curves, each with its name.
    pub curves: Vec<(String, RunCurve)>,
}

/// A metric of one run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum RunMetric {
    /// A trend's samples; `None` is one that never happened.
    Samples(Vec<Option<u64>>),
    /// A counter's count.
    Count(u64),
    /// A gauge's mean.
    Level(f64),
    /// A trend's samples in groups, if there are too many to list.
    Grouped(GroupedSamples),
}

impl RunMetric {
    /// The samples of a trend; those in groups have the value of their group. Other metrics have
    /// none.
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

/// The samples of a trend in groups of nearly equal values. The error of a value is at most 1/256;
/// the least and the greatest are exact, and so is the mean but for rounding.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupedSamples {
    /// Number of samples that never happened.
    pub missing: u64,
    /// Ascending values, each with its number of samples.
    pub values: Vec<(u64, u64)>,
}

/// Where a sample comes from.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The occurrence of a timeline entry, by name.
    #[serde(rename = "event")]
    pub occurrence: String,
    /// The node it is about.
    pub subject: String,
    /// The node that observed it.
    pub observer: String,
    /// When it began.
    pub time_ns: u64,
}

/// A gauge in one run: over its nodes, or over its samples if the whole cluster is sampled.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Level {
    /// Number of nodes or samples.
    pub nodes: u64,
    /// Their mean.
    pub mean: f64,
    /// The least.
    pub min: f64,
    /// The greatest.
    pub max: f64,
}

impl Report {
    /// Reads `report.json`. Errors: malformed JSON, or another schema.
    pub fn from_json(text: &str) -> Result<Self, String> {
        #[derive(Deserialize)]
        struct Head {
            schema: String,
        }
        let malformed =
            |error: serde_json::Error| format!("not a report: {}", json::describe_error(&error));
        let head: Head = serde_json::from_str(text).map_err(malformed)?;
        if head.schema != SCHEMA {
            let theirs = json::known_schema(&head.schema);
            return Err(format!("the report has schema `{theirs}`; this version reads `{SCHEMA}`"));
        }
        serde_json::from_str(text).map_err(malformed)
    }

    /// Whether all runs were made and every threshold passed.
    pub fn passed(&self) -> bool {
        self.unfinished.is_empty() && self.thresholds.iter().all(|t| t.passed)
    }

    /// The report with a note that something is missing, so that it does not pass.
    #[must_use]
    pub fn with_unfinished(mut self, missing: String) -> Self {
        self.unfinished.insert(0, missing);
        self.passed = false;
        self
    }
}
