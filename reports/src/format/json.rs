//! The JSON format: the complete report, plus its main results as text. The output is
//! pretty-printed, but deeply nested arrays stay on one line to keep curves readable.

use serde::Serialize;
use wavetank_sim_core::{expectation::Tally, sanitize::sanitize_json};

use super::RenderOptions;
use crate::{
    answers::{Overview, Row, next_steps},
    report::{
        Expectations, OrderedMap, Report, Run, RunCurve, ScenarioInfo, Summary, ThresholdVerdict,
    },
};

/// The serialized form of a report: its fields in order, plus `in_short` and the pooled
/// `expectations`.
#[derive(Serialize)]
struct ReportJson<'a> {
    schema: &'a str,
    version: &'a str,
    scenario: &'a ScenarioInfo,
    digest: &'a str,
    passed: bool,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    unfinished: &'a [String],
    in_short: InShort,
    metrics: &'a OrderedMap<Summary>,
    expectations: OrderedMap<Tally>,
    thresholds: &'a [ThresholdVerdict],
    curves: &'a OrderedMap<Vec<RunCurve>>,
    runs: &'a [Run],
}

/// The verdict and main results as text. These are derived from the other fields and ignored when a
/// report is read.
#[derive(Serialize)]
struct InShort {
    verdict: String,
    problems: Vec<ProblemJson>,
    results: Vec<RowJson>,
    next: Vec<NextStep>,
}

/// One item of the list of problems.
#[derive(Serialize)]
struct ProblemJson {
    metric: &'static str,
    count: u64,
    runs: u64,
    /// The seed of the worst case.
    seed: u64,
}

/// One row of the summary's results.
#[derive(Serialize)]
struct RowJson {
    metric: &'static str,
    label: String,
    median: String,
    max: Option<String>,
}

#[derive(Serialize)]
struct NextStep {
    why: String,
    command: String,
}

pub(super) fn render(report: &Report, options: &RenderOptions) -> String {
    let expectations = Expectations::of(&report.runs).0.into_iter();
    pretty(&ReportJson {
        schema: &report.schema,
        version: &report.version,
        scenario: &report.scenario,
        digest: &report.digest,
        passed: report.passed,
        unfinished: &report.unfinished,
        in_short: in_short(report, options),
        metrics: &report.metrics,
        expectations: expectations.map(|(family, tally)| (family.name.to_owned(), tally)).collect(),
        thresholds: &report.thresholds,
        curves: &report.curves,
        runs: &report.runs,
    })
}

fn in_short(report: &Report, options: &RenderOptions) -> InShort {
    let overview = Overview::of(report);
    let scenario = options.scenario.as_deref().filter(|_| options.folder.is_none());
    let next = next_steps::steps(report, scenario).into_iter().filter_map(|step| {
        let words = next_steps::shell_words(&step.command)?;
        Some(NextStep { why: step.why, command: words.join(" ") })
    });
    let problems = report.problems().into_iter().map(|kind| ProblemJson {
        metric: kind.metric.name,
        count: kind.count,
        runs: kind.runs,
        seed: kind.seed,
    });
    let row = |Row { metric, label, median, max, .. }| RowJson {
        metric: metric.name,
        label,
        median: median.text(true),
        max: max.map(|max| max.text(true)),
    };
    InShort {
        verdict: crate::units::capitalized(&overview.verdict),
        problems: problems.collect(),
        results: overview.results.into_iter().map(row).collect(),
        next: next.collect(),
    }
}

/// Serializes any value in the layout of `report.json`.
pub(crate) fn pretty(data: &impl Serialize) -> String {
    // Serializing strings, numbers, arrays and string-keyed objects cannot fail.
    let compact = serde_json::to_string(data).unwrap_or_default();
    let mut out = String::with_capacity(compact.len() * 5 / 4);
    lay_out(&compact, &mut out);
    out.push('\n');
    sanitize_json(&out).into_owned()
}

/// Breaks lines down to the third level of objects and arrays; deeper levels stay on one line.
fn lay_out(compact: &str, out: &mut String) {
    const MAX_SPLIT_DEPTH: usize = 3;
    let mut depth = 0;
    let mut in_string = false;
    let mut escaped = false;
    let mut chars = compact.chars().peekable();
    let newline = |out: &mut String, depth: usize| {
        out.push('\n');
        out.extend(std::iter::repeat_n("  ", depth));
    };
    while let Some(c) = chars.next() {
        if in_string {
            out.push(c);
            in_string = escaped || c != '"';
            escaped = !escaped && c == '\\';
            continue;
        }
        match c {
            '{' | '[' => {
                depth += 1;
                out.push(c);
                let empty = chars.peek().is_some_and(|&next| next == '}' || next == ']');
                if depth <= MAX_SPLIT_DEPTH && !empty {
                    newline(out, depth);
                } else if empty {
                    depth -= 1;
                    out.extend(chars.next());
                }
            }
            '}' | ']' => {
                depth -= 1;
                if depth < MAX_SPLIT_DEPTH {
                    newline(out, depth);
                }
                out.push(c);
            }
            ',' => {
                out.push(c);
                if depth <= MAX_SPLIT_DEPTH {
                    newline(out, depth);
                } else {
                    out.push(' ');
                }
            }
            ':' => out.push_str(": "),
            '"' => {
                in_string = true;
                out.push(c);
            }
            _ => out.push(c),
        }
    }
}
