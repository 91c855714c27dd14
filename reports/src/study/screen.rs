//! Renders a sweep for a terminal: the points, failing thresholds and the summary.

use super::{document, sentence, summary::StudySummary};
use crate::{
    document::Table,
    format::{RenderOptions, text::MAX_LINES},
    terminal::{
        TextPage,
        lines::{clip, without_controls},
        style,
    },
    units::plural,
    vocabulary::{priority, topic},
};

/// Maximum width of a value that names a point.
const MAX_VALUE_WIDTH: usize = 20;

/// Sweeps with up to this many points are never truncated.
const SMALL_SWEEP_POINTS: usize = 16;

pub(super) fn write(page: &mut TextPage, summary: &StudySummary<'_>, options: &RenderOptions) {
    let study = summary.study;
    let title = [study.title.clone(), plural(study.points.len(), "point"), summary.seeds()];
    let (tone, verdict) = sentence::write(summary);
    let mut end = TextPage::new(options.width, options.color);
    thresholds(&mut end, summary);
    end.line("");
    if !options.full {
        let pictures = options.pictures("sweep.html");
        let best = if summary.has_marks() { "* = best. " } else { "" };
        end.paragraph(0, style::FAINT, &format!("{best}All metrics: --full. Report: {pictures}"));
    }
    end.verdict(tone, &verdict);
    page.paragraph(0, style::BOLD, &title.join(" · "));
    if !options.full {
        page.line("");
        let room = MAX_LINES.saturating_sub(page.out.lines().count() + end.out.lines().count());
        let (table, more) = points(summary, page.width, room.saturating_sub(2).max(4));
        page.out += &table.text(page.width, page.color);
        if more > 0 {
            page.line(&format!("  and {}", plural(more, "more point")));
        }
    }
    page.out += &end.out;
}

/// Writes the thresholds that fail at one or more points.
fn thresholds(page: &mut TextPage, summary: &StudySummary<'_>) {
    let tallies = summary.threshold_tallies();
    let failing: Vec<_> = tallies.iter().filter(|tally| tally.holds < tally.points).collect();
    if !failing.is_empty() {
        page.line("");
    }
    for f in failing {
        let mark = if f.holds == 0 { page.style(style::RED, "✗") } else { "~".to_owned() };
        let (holds, of) = (f.holds, plural(f.points, "point"));
        let condition = without_controls(&format!("{}: {}", f.metric, f.expression));
        page.line(&format!("  {mark} {} passes at {holds} of {of}", clip(&condition, 50)));
    }
}

/// Returns a table of up to `rows` points and the number of omitted points. The table has every
/// requested metric, or else as many as fit, starting with the most important one of each topic.
fn points(summary: &StudySummary<'_>, width: usize, rows: usize) -> (Table, usize) {
    let study = summary.study;
    let mut figures: Vec<usize> = (0..study.figures.len()).collect();
    if !study.figures_requested {
        figures.sort_by_key(|&i| priority(&study.figures[i]));
        let mut seen = Vec::new();
        figures.sort_by_cached_key(|&i| {
            let topic = topic(&study.figures[i]);
            let again = seen.contains(&topic);
            seen.push(topic);
            again
        });
    }
    let shown = points_to_show(summary, &figures, rows);
    let table = |figures: &[usize]| {
        let full = false;
        let mut table = document::points(summary, &shown, figures, full);
        for cell in table.rows.iter_mut().flat_map(|row| &mut row[..summary.keys.len()]) {
            cell.text = clip(&cell.text, MAX_VALUE_WIDTH);
        }
        table
    };
    let mut fitting = table(&figures);
    while !study.figures_requested
        && !fitting.fits(width)
        && fitting.head.len() > summary.keys.len() + 2
    {
        figures.pop();
        fitting = table(&figures);
    }
    (fitting, study.points.len() - shown.len())
}

/// Selects the points to show: all of them if they fit, otherwise the best and then the first ones.
fn points_to_show(summary: &StudySummary<'_>, figures: &[usize], rows: usize) -> Vec<usize> {
    let all = summary.study.points.len();
    if all <= rows.max(SMALL_SWEEP_POINTS) {
        return (0..all).collect();
    }
    let best = figures.iter().flat_map(|&figure| summary.marked_as_best(figure).iter().copied());
    let mut shown: Vec<usize> = Vec::new();
    for point in best.chain(0..all) {
        if shown.len() < rows - 1 && !shown.contains(&point) {
            shown.push(point);
        }
    }
    shown.sort_unstable();
    shown
}
