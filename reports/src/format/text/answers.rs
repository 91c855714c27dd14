//! The measurements in the terminal summary: a table of times, then one labeled line for each other
//! result, with the worst cases below each symptom.

use wavetank_sim_core::outcome::Unit;

use super::{fit, screen::NO_LIMIT};
use crate::{
    answers::{
        ALWAYS_SHOWN, Answer, Concern, FALSE_POSITIVE_RATE, Times, TroubleCases, UNDECIDED,
        cases::{self, Case},
    },
    terminal::{
        TextPage,
        bars::{bars, bins},
        lines::{clip, columns, pad, without_controls, wrap_to},
        style,
    },
    units::{brief, uncapitalized},
};

/// The width of the label column: the longest label and a gap.
const LABEL_WIDTH: usize = FALSE_POSITIVE_RATE.len() + 2;
/// The width of one time column, without the gap.
const TIME_WIDTH: usize = 6;
/// The width of the note column when a histogram follows it.
const NOTE_WIDTH: usize = 33;
/// The minimum width of a note. On narrower terminals, notes move below their row.
const MIN_NOTE_WIDTH: usize = 16;
/// The minimum terminal width at which histograms appear next to the times.
const MIN_WIDTH_FOR_HISTOGRAMS: usize = 116;
/// The width of a histogram, without its minimum and maximum.
const HISTOGRAM_COLUMNS: usize = 20;
/// The maximum number of lines for one result. Only long names reach this limit.
const SENTENCE_LINES: usize = 3;
/// The indentation of the cases below a problem.
pub(super) const CASE_INDENT: usize = 4;

/// A result and its formatted lines.
struct Row<'a> {
    answer: &'a Answer<'a>,
    /// The lines to the right of the label column.
    text: Vec<String>,
    /// The number of lines needed to list all cases.
    case_lines: usize,
}

impl TextPage {
    /// Formats the results other than problems in at most `limit` lines, or in the minimum that the
    /// rows that are never hidden need. With `full`, each result includes its details.
    pub(super) fn answers(&self, answers: &[Answer<'_>], limit: usize, full: bool) -> Vec<String> {
        let row = |answer| Row {
            answer,
            text: self.answer_text(answer, full),
            case_lines: answer.trouble.as_ref().map_or(0, case_lines),
        };
        let mut rows: Vec<Row<'_>> =
            answers.iter().filter(|a| a.problem().is_none()).map(row).collect();
        rows.sort_by_key(|row| row.answer.times.is_none());
        let folded = fold(&mut rows, limit);

        // A few cases are enough on a small terminal. A wider one shows more.
        let most = if full { NO_LIMIT } else { 3 + self.width.saturating_sub(80) / 20 };
        let wanted: Vec<usize> =
            rows.iter().map(|row| row.case_lines.saturating_sub(1).min(most)).collect();
        let given = fit::distribute(limit.saturating_sub(min_lines(&rows, &folded)), &wanted);

        let mut out = Vec::new();
        if has_times(&rows) {
            let head = clip(time_columns(&Times::COLUMNS).trim_end(), self.text_width());
            out.push(format!("  {:LABEL_WIDTH$}{}", "", self.style(style::FAINT, &head)));
        }
        for (row, more) in rows.iter().zip(given) {
            let is_warning = matches!(row.answer.concern, Some(Concern::Warning(_)));
            let color = if is_warning { style::YELLOW } else { style::NONE };
            let label = self.style(color, &pad(row.answer.subject, LABEL_WIDTH));
            out.push(format!("  {label}{}", row.text[0]));
            out.extend(row.text[1..].iter().map(|line| format!("  {:LABEL_WIDTH$}{line}", "")));
            if let Some(trouble) = &row.answer.trouble {
                let cases = worst(trouble, more + row.case_lines.min(1), self.width - CASE_INDENT);
                out.extend(cases.iter().map(|line| format!("{:CASE_INDENT$}{line}", "")));
            }
        }
        if !folded.is_empty() {
            let folded = format!("  Hidden (use --full): {}", folded.join(", "));
            out.push(self.style(style::FAINT, &clip(&folded, self.width)));
        }
        out
    }

    /// Returns the width to the right of the label column.
    fn text_width(&self) -> usize {
        self.width - 2 - LABEL_WIDTH
    }

    /// Formats the part of a result that follows its label.
    fn answer_text(&self, answer: &Answer<'_>, full: bool) -> Vec<String> {
        let max_lines =
            if full || UNDECIDED.contains(&answer.subject) { NO_LIMIT } else { SENTENCE_LINES };
        let wrap = |text: &String| wrap_to(&without_controls(text), self.text_width(), max_lines);
        let mut lines = match &answer.times {
            Some(times) => self.time_row(times, max_lines),
            None => wrap(&answer.sentences[0]),
        };
        if full {
            let details = answer.sentences[1..].iter().flat_map(wrap);
            lines.extend(details.map(|line| self.style(style::FAINT, &line)));
        }
        lines
    }

    /// Formats the time columns and the note of one row.
    fn time_row(&self, times: &Times, max_lines: usize) -> Vec<String> {
        let (cells, width) = (time_columns(&times.cells()), self.text_width());
        let indent = columns(&cells);
        if indent + MIN_NOTE_WIDTH > width {
            return [wrap_to(&cells, width, 2), wrap_to(&times.note, width, max_lines)].concat();
        }
        let note = wrap_to(&times.note, width - indent, max_lines);
        let mut first = format!("{cells}{}", pad(&note[0], NOTE_WIDTH));
        if self.width >= MIN_WIDTH_FOR_HISTOGRAMS && times.samples.missing() == 0 {
            let histogram = histogram(times.samples.finite());
            if columns(&first) + columns(&histogram) <= width {
                first += &histogram;
            }
        }
        let rest = note[1..].iter().map(|line| format!("{:indent$}{line}", ""));
        [first].into_iter().chain(rest).collect()
    }
}

/// Right-aligns the cells of the time columns, with a gap after each.
fn time_columns(cells: &[impl AsRef<str>]) -> String {
    let cells: Vec<String> = cells.iter().map(|c| format!("{:>TIME_WIDTH$}", c.as_ref())).collect();
    cells.join("  ") + "  "
}

fn has_times(rows: &[Row<'_>]) -> bool {
    rows.iter().any(|row| row.answer.times.is_some())
}

/// Returns the number of lines needed when each symptom lists only its worst case.
fn min_lines(rows: &[Row<'_>], folded: &[String]) -> usize {
    let lines: usize = rows.iter().map(|row| row.text.len() + row.case_lines.min(1)).sum();
    lines + usize::from(has_times(rows)) + usize::from(!folded.is_empty())
}

/// Removes rows from the bottom until the rest fit in `limit` lines, and returns their labels.
/// Symptoms, warnings, excused and pending counts, and the rows in [`ALWAYS_SHOWN`] are never removed.
fn fold(rows: &mut Vec<Row<'_>>, limit: usize) -> Vec<String> {
    let is_optional = |row: &Row<'_>| {
        let mut required = ALWAYS_SHOWN.iter().chain(&UNDECIDED);
        row.answer.concern.is_none() && required.all(|&subject| subject != row.answer.subject)
    };
    let mut folded = Vec::new();
    while min_lines(rows, &folded) > limit {
        let Some(index) = rows.iter().rposition(is_optional) else { break };
        folded.insert(0, uncapitalized(rows.remove(index).answer.subject));
    }
    folded
}

/// Returns the number of lines needed to list all cases of a problem.
fn case_lines(trouble: &TroubleCases<'_>) -> usize {
    trouble.cases.len() + usize::from(trouble.unlisted > 0)
}

/// Formats the worst cases of a problem and a summary of the rest in at most `lines` lines.
pub(super) fn worst(trouble: &TroubleCases<'_>, lines: usize, width: usize) -> Vec<String> {
    let all = case_lines(trouble);
    let shown = if lines < all && lines > 1 { lines - 1 } else { lines.min(trouble.cases.len()) };
    let (shown, others) = trouble.cases.split_at(shown);
    let mut out = table(shown, width);
    if lines > 1 && all > shown.len() {
        out.push(clip(&cases::summary_of_others(others, trouble.unlisted), width));
    } else if let [only] = &mut out[..]
        && all > 1
    {
        *only = clip(&format!("{only}  (+{} more)", all - 1), width);
    }
    out
}

/// Formats cases as a table with the columns node, observers, time and seed.
fn table(cases: &[Case<'_>], width: usize) -> Vec<String> {
    let row = |case: &Case<'_>| {
        let seed = format!("seed {}", case.seed);
        [case.subject().to_owned(), case.observers(), case.time(), seed]
            .map(|cell| without_controls(&cell))
    };
    let rows: Vec<[String; 4]> = cases.iter().map(row).collect();
    let mut widths =
        [0, 1, 2, 3].map(|i| rows.iter().map(|row| columns(&row[i])).max().unwrap_or(0));
    // Names can have any length, so truncate them if necessary.
    for i in [0, 1] {
        let over = (widths.iter().sum::<usize>() + 6).saturating_sub(width);
        widths[i] = widths[i].saturating_sub(over).max(widths[i].min(9));
    }
    let line = |row: &[String; 4]| {
        let cells = row.iter().zip(widths).map(|(cell, width)| pad(&clip(cell, width), width));
        clip(cells.collect::<Vec<_>>().join("  ").trim_end(), width)
    };
    rows.iter().map(line).collect()
}

/// Formats a one-line histogram of sorted samples, between their minimum and maximum.
fn histogram(samples: &[u64]) -> String {
    let (Some(&low), Some(&high)) = (samples.first(), samples.last()) else { return String::new() };
    if samples.len() < 8 || low == high {
        return String::new();
    }
    let [low, high] = [low, high].map(|v| brief(v as f64, Unit::Nanoseconds));
    format!("  {low} {} {high}", bars(samples, bins(samples.len()).min(HISTOGRAM_COLUMNS)))
}
