//! The overall verdict: the last line of the terminal summary and the first line of other formats.

use wavetank_sim_core::metrics::ALL_PROBLEMS;

use super::{Answer, Concern, Tone, capitalized};
use crate::{
    report::{NO_DATA, Report, ThresholdVerdict},
    units::plural,
};

/// The maximum number of failed metrics that the verdict names.
const MAX_NAMED: usize = 3;

/// The overall result of a report. No field has a final period.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    /// Good if all thresholds pass, bad if any fails or runs are missing, and plain without
    /// thresholds.
    pub tone: Tone,
    /// The outcome in a few words, such as `1 of 2 thresholds failed`.
    pub outcome: String,
    /// The reason for a failure: the failed metrics, or the runs that are missing.
    pub cause: Option<String>,
    /// The names of the problems, worst first.
    pub problems: Vec<String>,
    /// The signs that the scenario did not run as written.
    pub warnings: Vec<String>,
}

impl Verdict {
    /// Returns the verdict on a report and its results.
    pub fn of(report: &Report, answers: &[Answer<'_>]) -> Self {
        let all = report.thresholds.len();
        let thresholds = plural(all, "threshold");
        let mut failed: Vec<_> = report.thresholds.iter().filter(|t| !t.passed).collect();
        let (tone, outcome, cause) = if !report.unfinished.is_empty() {
            // If runs are missing, the thresholds were evaluated on partial data.
            failed.clear();
            (Tone::Bad, "incomplete results".to_owned(), Some(report.unfinished.join("; ")))
        } else if !failed.is_empty() {
            let outcome = format!("{} of {thresholds} failed", failed.len());
            // The verdict names the problems anyway.
            failed.retain(|t| t.metric != ALL_PROBLEMS.name || report.problems().is_empty());
            failed.dedup_by_key(|t| &t.metric);
            let more = failed.split_off(failed.len().min(MAX_NAMED)).len();
            let mut names = failed.iter().map(|t| failed_name(t)).collect::<Vec<_>>().join(", ");
            if more > 0 {
                names += &format!(" and {}", plural(more, "more metric"));
            }
            (Tone::Bad, outcome, Some(names).filter(|names| !names.is_empty()))
        } else if all == 0 {
            (Tone::Plain, "no thresholds set".to_owned(), None)
        } else {
            (Tone::Good, format!("{all} of {thresholds} met"), None)
        };
        let problems = answers.iter().filter_map(|answer| Some(answer.problem()?.name())).collect();
        let warnings = answers.iter().filter_map(|answer| match &answer.concern {
            Some(Concern::Warning(warning)) => Some(warning.clone()),
            _ => None,
        });
        Self { tone, outcome, cause, problems, warnings: warnings.collect() }
    }

    /// Returns the complete verdict.
    pub fn text(&self) -> String {
        self.text_with(usize::MAX)
    }

    /// Returns the verdict with at most `most` problems.
    pub(crate) fn text_with(&self, most: usize) -> String {
        let mut text = self.outcome.clone();
        text.extend(self.cause.as_ref().map(|cause| format!(": {cause}")));
        // "No problems found" would contradict a failure.
        if self.tone != Tone::Bad || !self.problems.is_empty() {
            text += &format!("; {}", name_problems(&self.problems, most));
        }
        if !self.warnings.is_empty() {
            text += &format!("; warning: {}", self.warnings.join(", "));
        }
        text
    }

    /// Returns the word that starts the last line of the terminal summary.
    pub fn status(&self) -> &'static str {
        match self.tone {
            Tone::Good => "PASS",
            Tone::Bad => "FAIL",
            Tone::Plain => "DONE",
        }
    }
}

/// Names the first `most` problems, or says that there are none.
pub fn name_problems(names: &[String], most: usize) -> String {
    let shown = &names[..names.len().min(most)];
    let worst = if shown.len() < names.len() { "worst " } else { "" };
    match shown {
        [] => "no problems found".to_owned(),
        [only] => format!("{worst}problem: {only}"),
        _ => format!("{worst}problems: {}", shown.join(", ")),
    }
}

/// Returns the verdict's tone and its capitalized text, without a final period.
pub fn sentence(report: &Report, answers: &[Answer<'_>]) -> (Tone, String) {
    let verdict = Verdict::of(report, answers);
    (verdict.tone, capitalized(&verdict.text()))
}

/// Returns a phrase such as `both thresholds pass`.
pub(crate) fn all_hold(all: usize) -> String {
    match all {
        1 => "the threshold passes".to_owned(),
        2 => "both thresholds pass".to_owned(),
        _ => format!("all {all} thresholds pass"),
    }
}

/// Returns the metric of a failed threshold, marked if it had nothing to measure.
fn failed_name(verdict: &ThresholdVerdict) -> String {
    let metric = &verdict.metric;
    if verdict.by_seed.is_empty() { format!("{metric} ({NO_DATA})") } else { metric.clone() }
}
