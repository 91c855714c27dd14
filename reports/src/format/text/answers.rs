//! The answers on the short screen: a line for each subject, and below troubles their worst cases.

use wavetank_sim_core::outcome::Unit;

use super::{fit, screen::NO_LIMIT};
use crate::{
    answers::{
        Answer, TroubleCases,
        cases::{self, Case},
    },
    terminal::{
        TextPage, Tone,
        bars::{bars, bins},
        lines::{clip, columns, pad, without_controls, wrap_to},
        style,
    },
    units::{brief, uncapitalized},
};

/// From this terminal width on, histograms are shown beside the answers.
const MIN_WIDTH_FOR_HISTOGRAMS: usize = 116;
/// Width of a histogram without its least and greatest value.
const HISTOGRAM_COLUMNS: usize = 20;
/// Largest number of lines of a sentence, which is reached only with long names.
const SENTENCE_LINES: usize = 3;

/// An answer as lines.
struct AnswerLines<'a> {
    answer: &'a Answer<'a>,
    text: Vec<String>,
    histogram: String,
    /// Number of lines for all its cases.
    case_lines: usize,
}

impl AnswerLines<'_> {
    /// Least number of lines: the text, and for a trouble the worst case.
    fn min_lines(&self) -> usize {
        self.text.len() + self.case_lines.min(1)
    }
}

impl TextPage {
    /// The answers in at most `limit` lines. Each has its first sentence, or with `full` all.
    pub(super) fn answers(&self, answers: &[Answer<'_>], limit: usize, full: bool) -> Vec<String> {
        let label_width =
            answers.iter().map(|answer| columns(answer.subject)).max().unwrap_or(0) + 2;
        let histograms = answers.iter().map(|a| {
            if self.width < MIN_WIDTH_FOR_HISTOGRAMS {
                String::new()
            } else {
                histogram(&a.samples)
            }
        });
        let histograms: Vec<String> = histograms.collect();
        let histogram_width =
            histograms.iter().map(|histogram| columns(histogram)).max().unwrap_or(0);
        let width = self.width - 2 - label_width - histogram_width;
        let parts = answers.iter().zip(histograms).map(|(answer, histogram)| {
            let Answer { sentences, trouble, .. } = answer;
            let shown = if full { &sentences[..] } else { &sentences[..1] };
            let text = wrap_to(
                &without_controls(&shown.join("; ")),
                width,
                if full { NO_LIMIT } else { SENTENCE_LINES },
            );
            AnswerLines {
                answer,
                text,
                histogram,
                case_lines: trouble.as_ref().map_or(0, case_lines),
            }
        });
        let mut parts: Vec<AnswerLines<'_>> = parts.collect();
        let folded = fold(&mut parts, limit);

        // Some cases are enough on a small screen; a wider one shows more.
        let most = if full { NO_LIMIT } else { 3 + self.width.saturating_sub(80) / 20 };
        let wanted: Vec<usize> =
            parts.iter().map(|p| p.case_lines.saturating_sub(1).min(most)).collect();
        let taken = parts.iter().map(AnswerLines::min_lines).sum::<usize>()
            + usize::from(!folded.is_empty());
        let given = fit::distribute(limit.saturating_sub(taken), &wanted);

        let mut out = Vec::new();
        for (part, more) in parts.iter().zip(given) {
            let color = if part.answer.tone == Tone::Bad { style::RED } else { style::NONE };
            let subject = self.style(color, &pad(part.answer.subject, label_width));
            out.push(format!("  {subject}{}{}", pad(&part.text[0], width), part.histogram));
            let trouble = part.answer.trouble.as_ref();
            let cases =
                trouble.map_or(Vec::new(), |t| worst(t, more + part.case_lines.min(1), width));
            let below = part.text[1..].iter().chain(&cases);
            out.extend(below.map(|line| format!("  {:label_width$}{line}", "")));
        }
        if !folded.is_empty() {
            let folded = format!("  With --full also: {}", folded.join(", "));
            out.push(self.style(style::FAINT, &clip(&folded, self.width)));
        }
        out
    }
}

/// Removes answers that do not fit and returns their subjects: first those that are no bad news,
/// from the last one on.
fn fold(parts: &mut Vec<AnswerLines<'_>>, limit: usize) -> Vec<String> {
    let mut folded = Vec::new();
    while parts.len() > 1
        && parts.iter().map(AnswerLines::min_lines).sum::<usize>() + usize::from(!folded.is_empty())
            > limit
    {
        let fact = parts.iter().rposition(|part| part.answer.tone != Tone::Bad);
        let part = parts.remove(fact.unwrap_or(parts.len() - 1));
        folded.insert(0, uncapitalized(part.answer.subject));
    }
    folded
}

/// Number of lines for all cases of a trouble.
fn case_lines(trouble: &TroubleCases<'_>) -> usize {
    trouble.cases.len() + usize::from(trouble.unlisted > 0)
}

/// The worst cases of a trouble and a summary of the others, in at most `lines` lines.
fn worst(trouble: &TroubleCases<'_>, lines: usize, width: usize) -> Vec<String> {
    let all = case_lines(trouble);
    let shown = if lines < all && lines > 1 { lines - 1 } else { lines.min(trouble.cases.len()) };
    let (shown, others) = trouble.cases.split_at(shown);
    let mut out = table(shown, width);
    if lines > 1 && all > shown.len() {
        out.push(clip(&cases::summary_of_others(others, trouble.unlisted), width));
    } else if let [only] = &mut out[..]
        && all > 1
    {
        *only = clip(&format!("{only}, {} more", all - 1), width);
    }
    out
}

/// A table of cases: subject, observers, time, run.
fn table(cases: &[Case<'_>], width: usize) -> Vec<String> {
    let row = |case: &Case<'_>| {
        let seed = format!("seed {}", case.seed);
        [case.subject().to_owned(), case.observers(), case.time(), seed]
            .map(|cell| without_controls(&cell))
    };
    let rows: Vec<[String; 4]> = cases.iter().map(row).collect();
    let mut widths =
        [0, 1, 2, 3].map(|i| rows.iter().map(|row| columns(&row[i])).max().unwrap_or(0));
    // Names are cut if necessary, as they may have any length.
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

/// A histogram of samples between their least and greatest.
fn histogram(samples: &[u64]) -> String {
    let (Some(&low), Some(&high)) = (samples.first(), samples.last()) else { return String::new() };
    if samples.len() < 8 || low == high {
        return String::new();
    }
    let [low, high] = [low, high].map(|v| brief(v as f64, Unit::Nanoseconds));
    format!("  {low} {} {high}", bars(samples, bins(samples.len()).min(HISTOGRAM_COLUMNS)))
}
