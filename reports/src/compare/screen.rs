//! Renders a comparison for a terminal: the scorecard, thresholds, next steps and the conclusion.

use wavetank_sim_core::sanitize::sanitize;

use super::{Comparison, StatisticComparison, Verdict, document, sentence, words};
use crate::{
    answers::{
        next_steps::{Step, seeds_option},
        verdict::all_hold,
    },
    document::{Cell, Table},
    format::RenderOptions,
    report::Statistic,
    scorecard::{self, Change},
    terminal::{
        TextPage, Tone,
        lines::{without_controls, wrap_to},
        style,
    },
};

/// The maximum number of lines for settings that the summary does not name.
const MAX_SETTINGS_LINES: usize = 2;
/// The minimum seed count to suggest. With fewer seeds, rows do not estimate how many more are
/// needed.
const MIN_SEEDS: u64 = 12;
/// The maximum number of additional seeds to suggest, as a multiple of the current count (or of
/// [`MIN_SEEDS`], if that is larger).
const MAX_SEEDS_FACTOR: u64 = 4;
/// The verdict on a problem that only B has.
const NEW: &str = "✗ new";

impl Comparison {
    /// Renders a terminal summary. With `full`, all metrics are
    /// listed first.
    pub fn text(&self, options: &RenderOptions) -> String {
        sanitize(&render(self, options), options.color).into_owned()
    }
}

fn render(c: &Comparison, options: &RenderOptions) -> String {
    let mut page = TextPage::new(options.width, options.color);
    if options.full {
        page.document(&document::build(c));
    }
    head(&mut page, c);
    let changes = sentence::changes(&c.settings);
    if !options.full && !changes.is_empty() && !c.summary.starts_with(&changes) {
        let changes = without_controls(&format!("Changes in B: {changes}"));
        for line in wrap_to(&changes, page.width, MAX_SETTINGS_LINES) {
            page.line(&line);
        }
    }
    page.line("");
    page.out += &table(c).text(page.width, page.color);
    if let Some(note) = scorecard::not_measured(&statistics(c)) {
        page.paragraph(2, style::FAINT, &note);
    }
    thresholds_and_conditions(&mut page, c);
    page.line("");
    next_steps(&mut page, c, options);
    page.verdict(c.tone, &c.summary);
    page.out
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
    let more = c.rows().into_iter().filter_map(seeds_to_decide).max();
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
    let statistics = match c.statistics.len() {
        _ if options.full => String::new(),
        1 => format!("Metric details{settings}: --full. "),
        n => format!("All {n} metrics{settings}: --full. "),
    };
    let picture = options.pictures("compare.html");
    page.paragraph(0, style::FAINT, &format!("{statistics}Report: {picture}"));
}

/// Returns the metrics of the summary table.
pub(super) fn statistics(c: &Comparison) -> Vec<Statistic> {
    c.rows().iter().map(|row| row.spec).chain(c.lost.iter().copied()).collect()
}

/// Returns the summary table: both values of each metric, the change and the verdict.
pub(super) fn table(c: &Comparison) -> Table {
    let row = |row: &StatisticComparison| {
        let (verdict, tone) = match row.verdict {
            _ if row.is_new_problem() => (NEW, Tone::Bad),
            Verdict::Better => ("✓ better", Tone::Good),
            Verdict::Worse => ("✗ worse", Tone::Bad),
            Verdict::Equal => ("equal", Tone::Plain),
            Verdict::None if row.is_regression() => ("? possibly worse", Tone::Bad),
            Verdict::None if row.is_improvement() => ("? possibly better", Tone::Plain),
            Verdict::None if row.adjusted_p_value <= super::SIGNIFICANCE => {
                ("below margin", Tone::Plain)
            }
            Verdict::None => ("not significant", Tone::Plain),
        };
        let mut change = row.change().relative();
        if let [Some(low), Some(high)] = row.relative_interval.map(|b| b.map(|b| b + 1.0))
            && row.verdict != Verdict::Equal
            && !change.is_empty()
        {
            change += &format!(" ({}..{})", scorecard::ratio(low.max(0.0)), scorecard::ratio(high));
        }
        let [a, b] = [row.a, row.b].map(|v| Cell::from(words::value(row, v)));
        vec![scorecard::label(&row.spec).into(), a, b, change.into(), Cell::new(verdict, tone)]
    };
    let one_sided = |change: &Change| {
        let [a, b] = change.values.map(|value| scorecard::format(&change.statistic, value).into());
        let verdict =
            if change.is_new_problem { Cell::new(NEW, Tone::Bad) } else { Cell::default() };
        vec![scorecard::label(&change.statistic).into(), a, b, Cell::default(), verdict]
    };
    Table::new(
        &["", ">A", ">B", ">change", ""],
        c.one_sided.iter().map(one_sided).chain(c.rows().into_iter().map(row)),
    )
}

/// Returns the additional seeds needed to resolve an inconclusive metric, if that number is
/// practical.
fn seeds_to_decide(row: &StatisticComparison) -> Option<u64> {
    let seeds = row.runs[0].len() as u64;
    let more = row.more_seeds.filter(|_| row.verdict == Verdict::None)?;
    (more <= MAX_SEEDS_FACTOR * seeds.max(MIN_SEEDS)).then_some(more)
}
