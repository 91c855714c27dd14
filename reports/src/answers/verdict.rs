//! The thresholds and the overall verdict of a summary.

use wavetank_sim_core::{
    metrics::{self, Metric},
    threshold::Aggregate,
};

use super::{Row, Tone, Value, blame, next_steps::seeds_to_decide, rows::is_outage};
use crate::{
    document::{Cell, Table},
    report::{Report, ThresholdVerdict},
    units::{number, plural},
};

/// The outages other than that of writes, as the words that follow a duration.
const HARM: [(&Metric, &str); 7] = [
    (&metrics::LOCKS_FAILOVER_TIME, "without a lock holder"),
    (&metrics::LOCKS_OVERLAP_TIME, "with two lock holders"),
    (&metrics::DNS_STALE_TIME, "of stale DNS"),
    (&metrics::DNS_MISSING_TIME, "of missing DNS records"),
    (&metrics::ENDPOINTS_LOST_TIME, "of missing DNS records"),
    (&metrics::ENDPOINTS_STALE_TIME, "of stale DNS"),
    (&metrics::LEADER_DOWNTIME, "without a leader"),
];

/// Returns the tone and the text of the verdict.
pub(super) fn of(
    report: &Report,
    problems: &[Row],
    results: &[Row],
    warnings: usize,
) -> (Tone, String) {
    let (all, failed) =
        (&report.thresholds, report.thresholds.iter().filter(|t| !t.passed).count());
    let thresholds = plural(all.len(), "threshold");
    if !report.unfinished.is_empty() {
        // The thresholds were evaluated on partial data.
        return (Tone::Bad, format!("incomplete results: {}", report.unfinished.join("; ")));
    } else if failed > 0 {
        return (Tone::Bad, format!("{failed} of {thresholds} failed"));
    }
    let found = match problems.len() {
        0 => outage(results).or_else(|| {
            let is_stuck = |row: &&Row| row.max == Some(Value::Never) && row.metric.is_guarded();
            let metric = results.iter().find(is_stuck)?.metric;
            Some(plural(number(report.occurrences(metric)), metric.wording().noun))
        }),
        problems => Some(plural(problems, "problem")),
    };
    let warnings = (warnings > 0).then(|| plural(warnings, "warning"));
    let found = found.into_iter().chain(warnings).reduce(|a, b| format!("{a} and {b}"));
    match (all.len(), found) {
        (0, None) => (Tone::Plain, "no problems found".to_owned()),
        (0, Some(found)) => (Tone::Plain, format!("finished with {found}")),
        (n, None) => (Tone::Good, format!("{n} of {thresholds} met; no problems found")),
        (n, Some(found)) => (Tone::Good, format!("{n} of {thresholds} met, with {found}")),
    }
}

/// Names an outage that is no problem, because the protocol's deadline has not passed. Users notice
/// it all the same.
fn outage(results: &[Row]) -> Option<String> {
    let row = results.iter().find(|row| is_outage(row.metric) && !row.is_detail)?;
    let max = row.max?.text(false);
    Some(match HARM.iter().find(|(metric, _)| *metric == row.metric) {
        None => format!("a write outage (max {max})"),
        Some((_, harm)) if matches!(row.max, Some(Value::Exact(..))) => {
            format!("up to {max} {harm}")
        }
        Some(_) => format!("an ongoing outage ({})", row.metric.name),
    })
}

/// Returns the table of thresholds.
pub(crate) fn thresholds(report: &Report) -> Table {
    let row = |verdict: &ThresholdVerdict| {
        let tone = if verdict.passed { Tone::Good } else { Tone::Bad };
        let text = format!("{} {}: {}", tone.mark().0, verdict.metric, verdict.expression);
        vec![Cell::new(text, tone), actual(report, verdict).into()]
    };
    Table::new(&["Thresholds", ""], report.thresholds.iter().map(row))
}

/// Describes the measured value, and where a failure occurred.
pub fn actual(report: &Report, verdict: &ThresholdVerdict) -> String {
    let Some(threshold) = verdict.threshold() else { return verdict.found() };
    let view = report.view(threshold.metric);
    let is_total = threshold.aggregate == Aggregate::Count && report.runs.len() > 1;
    let value = match verdict.actual {
        // The note says why there is no data.
        None if verdict.by_seed.is_empty() => return verdict.note.clone(),
        None => {
            let max = Row::of(report, threshold.metric).and_then(|row| row.max);
            match (max, [view.missing(), view.count()].map(number)) {
                (None, _) => verdict.found(),
                (Some(Value::Never), [some, all]) if all != "1" => {
                    format!("never in {some} of {all}")
                }
                (Some(max), _) => max.text(true),
            }
        }
        Some(actual) if is_total && actual.value() > 0.0 => format!("{} in total", verdict.found()),
        Some(_) => verdict.found(),
    };
    if verdict.fails_only_strictly() {
        return format!("{value} (low confidence)");
    }
    let is_placed = !verdict.passed && report.runs.len() > 1;
    let seed = is_placed.then(|| blame::seed(report, verdict)).flatten();
    seed.map_or(value.clone(), |seed| format!("{value} (seed\u{a0}{seed})").replace(") (", ", "))
}

/// Returns one line about the thresholds whose low confidence could change the verdict.
pub(crate) fn caveat(report: &Report) -> Option<String> {
    let is_passing = |t: &ThresholdVerdict| t.passed || t.fails_only_strictly();
    let passes = report.thresholds.iter().all(is_passing);
    let mut deciding = report.thresholds.iter().filter(|t| is_passing(t) == passes);
    if !passes && deciding.clone().any(|t| t.low_confidence.is_none()) {
        return None;
    }
    let runs = plural(number(report.runs.len() as u64), "run");
    if let Some(seeds) = seeds_to_decide(report) {
        let word = if passes { "Passed" } else { "Failed" };
        return Some(format!("{word} on {runs}. Use --seeds {seeds} to confirm."));
    }
    deciding.find_map(|t| {
        let why = t.low_confidence.as_ref()?.trim_start_matches("low confidence: ");
        Some(format!("Low confidence in {}: {why}.", t.metric))
    })
}
