//! The verdict in one sentence: the last line of the screen, and the first of the page.

use super::{Answer, Tone, capitalized, troubles::case_metric};
use crate::report::Report;

/// Largest number of failed thresholds whose metrics are named.
const MAX_NAMED: usize = 3;

/// The verdict and its tone; the sentence has no full stop.
pub fn sentence(report: &Report, answers: &[Answer<'_>]) -> (Tone, String) {
    // Without all runs, the thresholds were judged only on a part.
    if !report.unfinished.is_empty() {
        return (Tone::Bad, format!("Unfinished: {}", report.unfinished.join("; ")));
    }
    let all = report.thresholds.len();
    let failed: Vec<&str> =
        report.thresholds.iter().filter(|t| !t.passed).map(|t| t.metric.as_str()).collect();
    let mut metrics = failed.clone();
    metrics.dedup();
    match (all, failed.len()) {
        (0, _) => (Tone::Plain, format!("No threshold is set; {}", problems_seen(answers))),
        (_, 0) => (Tone::Good, capitalized(&all_hold(all)) + &unjudged(report, answers)),
        (1, _) => (Tone::Bad, format!("The threshold does not hold: {}", failed[0])),
        (_, 1) => (Tone::Bad, format!("1 of {all} thresholds does not hold: {}", failed[0])),
        (_, n) => {
            let names = metrics[..metrics.len().min(MAX_NAMED)].join(", ");
            let more = match metrics.len().saturating_sub(MAX_NAMED) {
                0 => String::new(),
                1 => " and one more metric".to_owned(),
                more => format!(" and {more} more metrics"),
            };
            (Tone::Bad, format!("{n} of {all} thresholds do not hold: {names}{more}"))
        }
    }
}

/// `the threshold holds`, `both thresholds hold`.
pub(crate) fn all_hold(all: usize) -> String {
    match all {
        1 => "the threshold holds".to_owned(),
        2 => "both thresholds hold".to_owned(),
        _ => format!("all {all} thresholds hold"),
    }
}

/// The problems that the answers tell of.
fn problems_seen(answers: &[Answer<'_>]) -> String {
    match &answers.iter().filter_map(|answer| answer.problem.as_deref()).collect::<Vec<_>>()[..] {
        [] => "no trouble was seen".to_owned(),
        found => format!("seen: {}", found.join(", ")),
    }
}

/// Troubles that no threshold covers, so that a passed verdict does not hide them.
fn unjudged(report: &Report, answers: &[Answer<'_>]) -> String {
    // A threshold on any metric of queries covers the others, except for `query.missed`.
    let topic = |metric: &str| match metric.strip_prefix("query.") {
        Some(kind) if kind != "missed" => "query".to_owned(),
        _ => case_metric(metric).to_owned(),
    };
    let judged = |of: &str| report.thresholds.iter().any(|t| topic(&t.metric) == topic(of));
    let rest = answers.iter().filter(|answer| !judged(answer.metric));
    let rest: Vec<&str> = rest.filter_map(|answer| answer.problem.as_deref()).collect();
    if rest.is_empty() { String::new() } else { format!("; not judged: {}", rest.join(", ")) }
}
