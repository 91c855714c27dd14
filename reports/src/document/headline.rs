//! The headline at the top of an HTML run report.

use serde::Serialize;

use crate::terminal::Tone;

/// A one-sentence result, split into three parts so that the finding can be highlighted.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Headline {
    /// Whether the finding is good, bad or neutral.
    pub tone: Tone,
    /// The text before the finding. Either empty or ends with a space.
    pub before: String,
    /// The finding.
    pub finding: String,
    /// The rest of the sentence, including the final period.
    pub after: String,
    /// A sentence about the uncertainty of the finding. May be empty.
    #[serde(rename = "sure")]
    pub uncertainty: String,
    /// The metric that the finding is based on.
    pub basis: MetricByRun,
}

/// The per-run values of a metric.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct MetricByRun {
    /// The metric name.
    pub metric: &'static str,
    /// The metric's description.
    pub help: &'static str,
    /// The unit, as written in report files.
    pub unit: &'static str,
    /// A summary of all runs, such as `9.4s`, `never in 8 of 20 runs` or `15 times`.
    pub words: String,
    /// The seed and worst value of each run that has the metric. The value is `None` if a sample is
    /// missing.
    pub runs: Vec<(u64, Option<f64>)>,
    /// The lowest seed with the worst value, or `None` if there are no runs.
    pub worst: Option<u64>,
}
