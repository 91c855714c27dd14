//! The overall verdict: the last line of the terminal summary and the first line of other formats.

use super::{Answer, Tone, capitalized, troubles::case_metric};
use crate::{report::Report, units::plural};

/// The maximum number of failed metrics that the verdict names.
const MAX_NAMED: usize = 3;

/// The overall result of a report. No field has a final period.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    /// Good if all thresholds pass, bad if any fails or runs are missing, and plain without
    /// thresholds.
    pub tone: Tone,
    /// The complete verdict.
    pub text: String,
    /// For when `text` does not fit on one line: the details, and a short verdict to print below them.
    pub split: Option<[String; 2]>,
}

impl Verdict {
    /// Returns the verdict on a report and its results.
    pub fn of(report: &Report, answers: &[Answer<'_>]) -> Self {
        // If runs are missing, the thresholds were evaluated on partial data.
        if !report.unfinished.is_empty() {
            let why = report.unfinished.join("; ");
            let short = "incomplete results".to_owned();
            let text = format!("{short}: {why}");
            return Self { tone: Tone::Bad, text, split: Some([capitalized(&why), short]) };
        }
        let all = report.thresholds.len();
        let thresholds = plural(all, "threshold");
        let mut failed: Vec<&str> =
            report.thresholds.iter().filter(|t| !t.passed).map(|t| t.metric.as_str()).collect();
        if !failed.is_empty() {
            let short = format!("{} of {thresholds} failed", failed.len());
            failed.dedup();
            let mut names = failed[..failed.len().min(MAX_NAMED)].join(", ");
            if failed.len() > MAX_NAMED {
                names += &format!(" and {}", plural(failed.len() - MAX_NAMED, "more metric"));
            }
            let text = format!("{short}: {names}");
            return Self {
                tone: Tone::Bad,
                text,
                split: Some([format!("Failed: {names}"), short]),
            };
        }
        let (tone, short) = match all {
            0 => (Tone::Plain, "no thresholds set".to_owned()),
            _ => (Tone::Good, format!("{all} of {thresholds} met")),
        };
        let warnings = unchecked_problems(report, answers).join(", ");
        if warnings.is_empty() {
            let text = if all == 0 { format!("{short}; no problems found") } else { short };
            return Self { tone, text, split: None };
        }
        let split = [format!("Warning: {warnings}"), format!("{short}; see the warning above")];
        Self { tone, text: format!("{short}; warning: {warnings}"), split: Some(split) }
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

/// Returns the verdict's tone and its capitalized text, without a final period.
pub fn sentence(report: &Report, answers: &[Answer<'_>]) -> (Tone, String) {
    let verdict = Verdict::of(report, answers);
    (verdict.tone, capitalized(&verdict.text))
}

/// Returns a phrase such as `both thresholds pass`.
pub(crate) fn all_hold(all: usize) -> String {
    match all {
        1 => "the threshold passes".to_owned(),
        2 => "both thresholds pass".to_owned(),
        _ => format!("all {all} thresholds pass"),
    }
}

/// Returns the problems that no threshold covers, so that a passing verdict does not hide them.
fn unchecked_problems<'a>(report: &Report, answers: &'a [Answer<'_>]) -> Vec<&'a str> {
    // A threshold on any query metric covers the others, except for `query.missed`.
    let topic = |metric: &str| match metric.strip_prefix("query.") {
        Some(kind) if kind != "missed" => "query".to_owned(),
        _ => case_metric(metric).to_owned(),
    };
    let is_checked = |of: &str| report.thresholds.iter().any(|t| topic(&t.metric) == topic(of));
    let rest = answers.iter().filter(|answer| !is_checked(answer.metric));
    rest.filter_map(|answer| answer.problem.as_deref()).collect()
}
