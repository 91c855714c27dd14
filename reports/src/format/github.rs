//! GitHub annotations: one error for each failed threshold, settled verdicts first.
//!
//! GitHub shows at most ten annotations per level and step, so further failures are written as
//! plain log lines.

use std::fmt::Write;

use wavetank_sim_core::sanitize::{sanitize_line, sanitize_plain};

use super::RenderOptions;
use crate::{
    answers::{blame, next_steps},
    report::{Report, ThresholdVerdict},
};

const MAX_ANNOTATIONS: usize = 10;

pub(super) fn render(report: &Report, options: &RenderOptions) -> String {
    let mut failed: Vec<(usize, &ThresholdVerdict)> =
        report.thresholds.iter().enumerate().filter(|(_, v)| !v.passed).collect();
    // The sort is stable, so ties keep their order from the scenario file.
    failed.sort_by_key(|(_, v)| !v.settled);
    let mut out = String::new();
    let name = sanitize_line(&report.scenario.name);
    if !report.unfinished.is_empty() {
        let missing = escape_data(&report.unfinished.join("\n"));
        let title = escape_property(&format!("{name}: incomplete"));
        let _ = writeln!(out, "::error title={title}::{missing}");
    }
    let room = MAX_ANNOTATIONS - usize::from(!report.unfinished.is_empty());
    for (nth, (i, verdict)) in failed.iter().enumerate() {
        let message = message(report, verdict);
        let _ = if nth < room {
            let properties = properties(report, *i, verdict, options);
            writeln!(out, "::error {properties}::{}", escape_data(&message))
        } else {
            let ThresholdVerdict { metric, expression, .. } = verdict;
            writeln!(out, "failed: {metric} {expression}: {}", sanitize_line(&message))
        };
    }
    for verdict in report.thresholds.iter().filter(|v| v.passed) {
        if let ThresholdVerdict { metric, expression, low_confidence: Some(label), .. } = verdict {
            let _ = writeln!(
                out,
                "passed: {}",
                sanitize_line(&format!("{metric} {expression}: {label}"))
            );
        }
    }
    for kind in report.problems() {
        let _ = writeln!(out, "problem: {} ({})", kind.name(), sanitize_line(&kind.worst()));
    }
    let (all, bad) = (report.thresholds.len(), failed.len());
    if bad > 0 {
        for step in next_steps::steps(report, options.scenario.as_deref()) {
            if let Some(words) = next_steps::shell_words(&step.command) {
                let _ = writeln!(out, "{} {}", sanitize_line(&step.why), words.join(" "));
            }
        }
    }
    let _ = match (all, bad) {
        _ if !report.unfinished.is_empty() => {
            writeln!(out, "wavetank {name}: incomplete, {bad} of {all} thresholds failed so far")
        }
        (0, _) => writeln!(out, "wavetank {name}: no thresholds set"),
        (_, 0) => writeln!(out, "wavetank {name}: {all} of {all} thresholds met"),
        _ => writeln!(out, "wavetank {name}: {bad} of {all} thresholds failed"),
    };
    out
}

/// Renders errors and warnings as annotations with a title, followed by a summary. Those that
/// GitHub would drop become plain lines.
pub fn annotations(
    title: &str,
    errors: Vec<String>,
    warnings: Vec<String>,
    summary: &str,
) -> String {
    let (mut out, mut more) = (String::new(), Vec::new());
    for (level, mut texts) in [("error", errors), ("warning", warnings)] {
        more.extend(texts.split_off(texts.len().min(MAX_ANNOTATIONS)));
        for text in texts {
            let _ = writeln!(out, "::{level} title={title}::{}", escape_data(&text));
        }
    }
    for text in more {
        let _ = writeln!(out, "{}", sanitize_line(&text));
    }
    let _ = writeln!(out, "{title}: {}", sanitize_line(summary));
    out
}

fn properties(
    report: &Report,
    index: usize,
    verdict: &ThresholdVerdict,
    options: &RenderOptions,
) -> String {
    let mut out = String::new();
    if let Some(file) = &options.file {
        let _ = write!(out, "file={},", escape_property(file));
        if let Some(line) = options.lines.get(index).filter(|&&line| line > 0) {
            let _ = write!(out, "line={line},");
        }
    }
    let title = escape_property(&format!("{}: {}", report.scenario.name, verdict.metric));
    let _ = write!(out, "title={title}");
    out
}

fn message(report: &Report, verdict: &ThresholdVerdict) -> String {
    let mut lines = vec![format!("expected {}, found {}", verdict.expression, verdict.found())];
    lines.extend(blame::find(report, verdict).in_full(verdict));
    lines.join("\n")
}

/// Escapes the message of a workflow command (the part after the second `::`).
fn escape_data(text: &str) -> String {
    sanitize_plain(text).replace('%', "%25").replace('\n', "%0A")
}

/// Escapes a property value of a workflow command.
fn escape_property(text: &str) -> String {
    escape_data(&sanitize_line(text)).replace(':', "%3A").replace(',', "%2C")
}
