//! The headline with which a page about runs begins.

use serde::Serialize;

use crate::terminal::Tone;

/// A sentence in three parts, of which the middle one is the finding.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Headline {
    /// Whether it is good or bad news.
    pub tone: Tone,
    /// The words before the finding; ends with a space, or is empty.
    pub before: String,
    /// The finding.
    pub finding: String,
    /// The rest of the sentence, with the full stop.
    pub after: String,
    /// The uncertainty of the finding, in a sentence; may be empty.
    #[serde(rename = "sure")]
    pub uncertainty: String,
    /// The metric on which it rests.
    #[serde(rename = "figure")]
    pub basis: MetricByRun,
}

/// A metric, run by run.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct MetricByRun {
    /// Its name.
    pub metric: &'static str,
    /// The subject of the answer, if only its samples are meant: see [`crate::answers::only_about`].
    pub subject: &'static str,
    /// What it means.
    pub help: &'static str,
    /// Its unit, as files name it.
    pub unit: &'static str,
    /// All runs in a few words: `9.4 s`, `never in 8 of 20 runs`, `15 times`.
    pub words: String,
    /// The seed and the worst value of each run that has the metric; `None` if a sample never
    /// happened.
    pub runs: Vec<(u64, Option<f64>)>,
    /// The seed of the run with the worst value, the lowest of equals; `None` without runs.
    pub worst: Option<u64>,
}
