//! The thresholds in the terminal summary: one line each, with the cause of a failure next to it or
//! below it.

use super::screen::NO_LIMIT;
use crate::{
    answers::blame,
    report::{Report, ThresholdVerdict},
    terminal::{
        TextPage,
        lines::{clip, columns, pad, without_controls, wrap_to},
        style,
    },
};

/// The maximum width of a condition. Longer conditions are truncated.
const MAX_CONDITION_WIDTH: usize = 24;

struct Row {
    passed: bool,
    lines: Vec<String>,
}

impl TextPage {
    /// Formats the thresholds and omits passing ones to fit in `limit` lines. With `full`,
    /// each threshold includes its note.
    pub(super) fn thresholds(&self, report: &Report, limit: usize, full: bool) -> Vec<String> {
        let all = &report.thresholds;
        let widest = |cell: fn(&ThresholdVerdict) -> String| {
            all.iter().map(|verdict| columns(&cell(verdict))).max().unwrap_or(0)
        };
        let widths = [
            widest(|v| v.metric.clone()),
            widest(|v| v.expression.clone()).min(MAX_CONDITION_WIDTH),
            widest(ThresholdVerdict::found),
        ];
        let mut rows: Vec<Row> = all.iter().map(|v| self.row(report, v, widths)).collect();
        for (row, verdict) in rows.iter_mut().zip(all).filter(|_| full) {
            // The row already has the low-confidence label.
            let label = verdict.low_confidence.as_deref().unwrap_or_default();
            let note = verdict.note.trim_end_matches(label).trim_end_matches("; ");
            if note.is_empty() {
                continue;
            }
            let note = wrap_to(&without_controls(note), self.width - 8, NO_LIMIT);
            row.lines
                .extend(note.iter().map(|line| self.style(style::FAINT, &format!("      {line}"))));
        }
        let hidden = fold(&mut rows, limit);
        let mut out: Vec<String> = rows.into_iter().flat_map(|row| row.lines).collect();
        if hidden > 0 {
            out.push(self.style(style::FAINT, &format!("  {hidden} more passed")));
        }
        out
    }

    fn row(&self, report: &Report, verdict: &ThresholdVerdict, widths: [usize; 3]) -> Row {
        let ThresholdVerdict { metric, expression, passed, .. } = verdict;
        let (mark, color) = if *passed { ("✓", style::GREEN) } else { ("✗", style::RED) };
        let cells = [without_controls(metric), without_controls(expression), verdict.found()];
        let cells = cells.iter().zip(widths).map(|(cell, width)| pad(&clip(cell, width), width));
        let line =
            format!("  {} {}", self.style(color, mark), cells.collect::<Vec<_>>().join("  "));
        let why = if *passed { blame::Blame::default() } else { blame::find(report, verdict) };
        let why = without_controls(&why.with_confidence(verdict));
        // The room after the mark and the three cells with their gaps.
        let beside = self.width.saturating_sub(4 + widths.iter().sum::<usize>() + 6);
        let lines = if why.is_empty() {
            vec![line]
        } else if columns(&why) <= beside {
            vec![format!("{line}  {why}")]
        } else {
            let below = wrap_to(&why, self.width - 6, 3);
            [line].into_iter().chain(below.iter().map(|why| format!("      {why}"))).collect()
        };
        Row { passed: *passed, lines }
    }
}

/// Removes passing thresholds from the bottom until the rest fit, and returns their number.
fn fold(rows: &mut Vec<Row>, limit: usize) -> usize {
    let mut hidden = 0;
    while rows.iter().map(|row| row.lines.len()).sum::<usize>() + usize::from(hidden > 0) > limit
        && let Some(index) = rows.iter().rposition(|row| row.passed)
    {
        rows.remove(index);
        hidden += 1;
    }
    hidden
}
