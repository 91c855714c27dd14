//! Renders a comparison for a terminal: one row per topic, thresholds, next steps and the summary.
//! The output fits 24 lines of 80 columns. Rows that do not fit are only counted.

use wavetank_sim_core::sanitize::sanitize;

use super::{Comparison, FigureComparison, Verdict, document, phrases, sentence, words};
use crate::{
    answers::{
        next_steps::{Step, seeds_option},
        verdict::all_hold,
    },
    document::{Cell, Table},
    format::{RenderOptions, text::MAX_LINES},
    terminal::{
        TextPage, Tone,
        lines::{columns, without_controls, wrap_to},
        style,
    },
    vocabulary,
};

/// The maximum width of a metric's display name.
const MAX_NAME_WIDTH: usize = 30;
/// The maximum number of lines for settings that the summary does not name.
const MAX_SETTINGS_LINES: usize = 2;
/// The minimum seed count to suggest. With fewer seeds, rows do not estimate how many more are
/// needed.
const MIN_SEEDS: u64 = 12;
/// The maximum number of additional seeds to suggest, as a multiple of the current count (or of
/// [`MIN_SEEDS`], if that is larger).
const MAX_SEEDS_FACTOR: u64 = 4;

impl Comparison {
    /// Renders a 24-line terminal summary with one row per topic. With `full`, all metrics are
    /// listed first.
    pub fn text(&self, options: &RenderOptions) -> String {
        sanitize(&render(self, options), options.color).into_owned()
    }

    /// Returns a table with one row per topic.
    pub(crate) fn topics(&self) -> Table {
        table(&sentence::representative_rows(self))
    }
}

fn render(c: &Comparison, options: &RenderOptions) -> String {
    let mut page = TextPage::new(options.width, options.color);
    if options.full {
        page.document(&document::build(c));
    }
    let before = page.out.lines().count();
    head(&mut page, c);
    let changes = sentence::changes(&c.settings);
    if !options.full && !changes.is_empty() && !c.summary.starts_with(&changes) {
        let changes = without_controls(&format!("Changes in B: {changes}"));
        for line in wrap_to(&changes, page.width, MAX_SETTINGS_LINES) {
            page.line(&line);
        }
    }
    let mut end = TextPage::new(options.width, options.color);
    thresholds_and_conditions(&mut end, c);
    end.line("");
    next_steps(&mut end, c, options);
    end.verdict(tone(c), &c.summary);
    let used = page.out.lines().count() - before + end.out.lines().count();
    let room = if options.full { usize::MAX } else { MAX_LINES.saturating_sub(used + 2).max(3) };
    topics(&mut page, &sentence::representative_rows(c), room);
    page.out + &end.out
}

/// Returns the overall tone of the comparison.
pub(super) fn tone(c: &Comparison) -> Tone {
    match (c.passed, c.count(Verdict::Worse), c.count(Verdict::Better)) {
        (false, ..) | (_, 1.., 0) => Tone::Bad,
        (_, 0, 1..) => Tone::Good,
        _ => Tone::Plain,
    }
}

/// The sides, the runs, and warnings.
fn head(page: &mut TextPage, c: &Comparison) {
    for (letter, side) in [("A", &c.a), ("B", &c.b)] {
        page.paragraph(0, style::NONE, &format!("{letter}\u{a0} {}", words::side(side)));
    }
    page.paragraph(0, style::NONE, &words::seeds(&c.seeds));
    let skipped = c.left_out.iter().map(|why| format!("skipped {why}"));
    for warning in c.warnings.iter().cloned().chain(skipped) {
        page.paragraph(0, style::YELLOW, &format!("! {warning}"));
    }
}

/// Writes the threshold results for each side, then the conditions.
fn thresholds_and_conditions(page: &mut TextPage, c: &Comparison) {
    if c.thresholds.len() + c.conditions.len() > 0 {
        page.line("");
    }
    for t in c.thresholds.iter().filter(|t| !(t.a && t.b)) {
        let who = match (t.a, t.b) {
            (true, _) => "passes for A, fails for B",
            (_, true) => "fails for A, passes for B",
            _ => "fails for A and B",
        };
        let (mark, code) = if t.b { ("✓", style::NONE) } else { ("✗", style::RED) };
        page.paragraph(2, code, &format!("{mark} {}: {} {who}", t.metric, t.expression));
    }
    let holding = c.thresholds.iter().filter(|t| t.a && t.b).count();
    let words = match (holding, c.thresholds.len()) {
        (0, _) => String::new(),
        (n, all) if n == all => all_hold(all),
        (1, _) => "1 more threshold passes".to_owned(),
        (n, _) => format!("{n} more thresholds pass"),
    };
    if !words.is_empty() {
        page.line(&format!("  {} {words} for A and B", page.style(style::GREEN, "✓")));
    }
    for judged in &c.conditions {
        let (mark, code, why) = if judged.passed {
            ("✓", style::GREEN, String::new())
        } else {
            ("✗", style::RED, format!(": {}", judged.why))
        };
        page.paragraph(2, code, &format!("{mark} regression check: {}{why}", judged.condition));
    }
}

/// Writes the command that runs more seeds, and where to find the full report.
fn next_steps(page: &mut TextPage, c: &Comparison, options: &RenderOptions) {
    let more = sentence::representative_rows(c).into_iter().filter_map(seeds_to_decide).max();
    let all = more.map(|more| (c.seeds.a as u64 + more).max(MIN_SEEDS));
    let seeds = all.zip(c.seeds.first).and_then(|(all, first)| seeds_option(first, all));
    if let Some(seeds) = seeds.filter(|_| !c.more_seeds_command.is_empty()) {
        let step = Step {
            why: "Run more seeds:".to_owned(),
            command: [&c.more_seeds_command[..], &["--seeds".to_owned(), seeds]].concat(),
        };
        for line in page.step(&step) {
            page.line(&line);
        }
    }
    let settings = match c.settings.len() {
        0 | 1 => String::new(),
        n => format!(" and {n} settings"),
    };
    let figures = match c.figures.len() {
        _ if options.full => String::new(),
        1 => format!("Metric details{settings}: --full. "),
        n => format!("All {n} metrics{settings}: --full. "),
    };
    let picture = options.pictures("compare.html");
    page.paragraph(0, style::FAINT, &format!("{figures}Report: {picture}"));
}

/// Writes up to `max_rows` metrics with findings, then the names of the unchanged metrics.
fn topics(page: &mut TextPage, all: &[&FigureComparison], max_rows: usize) {
    let (found, same): (Vec<&FigureComparison>, Vec<&FigureComparison>) =
        all.iter().partition(|row| has_finding(row));
    let room = max_rows.saturating_sub(usize::from(!same.is_empty()));
    let (rows, more) = found.split_at(if found.len() > room { room - 1 } else { found.len() });
    page.line("");
    if !rows.is_empty() {
        page.out += &table(rows).clipped_to(page.width).text(page.width, page.color);
    }
    if !more.is_empty() {
        page.line(&page.style(style::FAINT, &format!("    and {} more", more.len())));
    }
    if !same.is_empty() {
        let names: Vec<String> = same.iter().map(|row| vocabulary::noun(&row.spec)).collect();
        page.paragraph(2, style::FAINT, &format!("= unchanged: {}", names.join(", ")));
    }
}

/// Returns whether a metric deserves its own row.
fn has_finding(row: &FigureComparison) -> bool {
    phrases::phrase(row).is_some()
        || row.verdict == Verdict::None
        || vocabulary::priority(&row.spec) == 0
}

/// Metrics in words: both values, and the difference.
fn table(rows: &[&FigureComparison]) -> Table {
    let row = |row: &&FigureComparison| {
        let noun = vocabulary::noun(&row.spec);
        let name = if columns(&noun) <= MAX_NAME_WIDTH { noun } else { row.figure.clone() };
        let phrase = phrases::phrase(row);
        let (mark, tone) = match row.verdict {
            Verdict::Better if phrase.is_some() => ("✓", Tone::Good),
            Verdict::Worse if phrase.is_some() => ("✗", Tone::Bad),
            _ => ("·", Tone::Plain),
        };
        let words = phrase.map_or_else(|| undecided(row), |phrase| phrase.cell);
        let [a, b] = [row.a, row.b].map(|v| Cell::from(words::value(row, v)));
        vec![Cell::new(format!("{mark} {name}"), tone), a, b, Cell::new(words, tone)]
    };
    Table::new(&["", ">A", ">B", "B vs. A (95% CI)"], rows.iter().map(row))
}

/// Returns the additional seeds needed to resolve an inconclusive metric, if that number is
/// practical.
fn seeds_to_decide(row: &FigureComparison) -> Option<u64> {
    let seeds = row.runs[0].len() as u64;
    let more = row.more_seeds.filter(|_| row.verdict == Verdict::None)?;
    (more <= MAX_SEEDS_FACTOR * seeds.max(MIN_SEEDS)).then_some(more)
}

/// Describes a result that is not significant.
fn undecided(row: &FigureComparison) -> String {
    match (phrases::bound_without_events(row), seeds_to_decide(row)) {
        (Some(most), _) => most,
        (None, _) if row.verdict == Verdict::Equal => "unchanged".to_owned(),
        (None, Some(_)) if (row.runs[0].len() as u64) < MIN_SEEDS => "too few seeds".to_owned(),
        (None, Some(more)) => words::more_seeds_phrase(more),
        _ => "not significant".to_owned(),
    }
}
