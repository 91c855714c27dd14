//! The text format: a summary that fits one screen. With `full`, tables of all metrics precede it.
//!
//! Problems, outages, warnings and failed thresholds are never hidden, even if they do not fit.

use super::RenderOptions;
use crate::{
    answers::{Overview, Row, Value, is_outage, next_steps, table, verdict},
    document::Table,
    report::{
        Report,
        stages::{Breakdown, STAGES},
    },
    terminal::{TextPage, Tone, style},
    units::plural,
};

/// The target height of a summary, in lines.
pub const MAX_LINES: usize = 24;
/// The number of results that are shown before passing thresholds are.
const MIN_RESULTS: usize = 6;

pub(super) fn render(report: &Report, options: &RenderOptions) -> String {
    let mut details = TextPage::new(options.width, options.color);
    if options.full {
        details.document(&report.document(options.scenario.as_deref()));
    }
    let mut overview = Overview::of(report);
    let (all, mut thresholds) = (overview.results.len(), verdict::thresholds(report));
    overview.results.retain(|row| options.full || !row.is_detail);
    let shown = overview.results.len();
    loop {
        // Details alone are not worth a line.
        let hidden = if overview.results.len() < shown { all - overview.results.len() } else { 0 };
        let text = summary(report, &overview, &thresholds, hidden, options);
        let passed = thresholds.rows.iter().rposition(|row| row[0].tone == Tone::Good);
        let rows = || overview.results.iter().skip(1);
        let last_resort = rows().rposition(|row| !is_outage(row.metric) && row.max.is_some());
        let optional = rows().rposition(|row| !row.is_pinned());
        let optional = optional.or(last_resort.filter(|_| passed.is_none()));
        match (optional, passed) {
            _ if options.full || text.lines().count() <= MAX_LINES => return details.out + &text,
            (Some(row), _) if overview.results.len() > MIN_RESULTS || passed.is_none() => {
                overview.results.remove(row + 1);
            }
            (_, Some(row)) => {
                thresholds.rows.remove(row);
                thresholds.more += 1;
            }
            _ => return text,
        }
    }
}

/// Formats the summary, given the number of results that it leaves out.
fn summary(
    report: &Report,
    overview: &Overview,
    thresholds: &Table,
    hidden: usize,
    options: &RenderOptions,
) -> String {
    let mut page = TextPage::new(options.width, options.color);
    let mut header = overview.header.clone();
    header[0] = format!("{}: {}", report.scenario.name, header[0]);
    page.header(&header);
    section(&mut page, "Problems", &overview.problems);
    if let Some(worst) = report.problems().first() {
        page.paragraph(
            2,
            style::FAINT,
            &format!("Worst: {}", worst.worst().replace(", seed ", ", seed\u{a0}")),
        );
    }
    section(&mut page, "Results", &overview.results);
    if let Some(stages) = Breakdown::new(String::new(), report) {
        let note = format!("Dead in DNS, largest stage: {}", STAGES[stages.largest].name);
        page.paragraph(2, style::FAINT, &note);
    }
    if hidden > 0 {
        page.paragraph(2, style::FAINT, &format!("{}: --full", plural(hidden, "more metric")));
    }
    page.section(thresholds);
    if thresholds.more > 0 && !thresholds.rows.is_empty() {
        page.paragraph(2, style::FAINT, &format!("{} more passed: --full", thresholds.more));
    }
    if !overview.warnings.is_empty() {
        page.line("");
    }
    for warning in &overview.warnings {
        page.paragraph(0, style::YELLOW, &format!("Warning: {warning}"));
    }
    page.conclude(overview.tone, &overview.verdict);
    let caveat = verdict::caveat(report);
    if let Some(caveat) = &caveat {
        page.paragraph(0, style::NONE, caveat);
    }
    let steps = next_steps::steps(report, options.scenario.as_deref());
    // The caveat already says how to confirm the verdict.
    if let Some(step) = steps.first().filter(|step| caveat.is_none() || step.command[1] != "run") {
        page.next(&step.command);
    }
    page.report_file(options.folder.as_deref(), "report.html");
    page.out
}

/// Adds a table of rows. If it is too wide to say in a cell that the run ended, a note says so.
fn section(page: &mut TextPage, title: &str, rows: &[Row]) {
    let long = table(title, rows, true);
    let fits = long.fits(page.width);
    page.section(&if fits { long } else { table(title, rows, false) });
    if !fits && rows.iter().any(|row| matches!(row.max, Some(Value::Over(_)))) {
        page.paragraph(
            2,
            style::FAINT,
            "Times with \"over\" were still running when the run ended.",
        );
    }
}
