//! Renders a sweep for a terminal: the points, failing thresholds and the summary.

use super::{document, sentence, summary::StudySummary};
use crate::{
    document::{Cell, Table},
    format::RenderOptions,
    scorecard,
    terminal::{
        TextPage,
        lines::{clip, without_controls},
        style,
    },
    units::plural,
};

/// Maximum width of a value that names a point.
const MAX_VALUE_WIDTH: usize = 20;

/// The maximum number of points in the summary table.
const MAX_POINTS: usize = 16;

pub(super) fn write(page: &mut TextPage, summary: &StudySummary<'_>, options: &RenderOptions) {
    let study = summary.study;
    let title = [study.title.clone(), plural(study.points.len(), "point"), summary.seeds()];
    let (tone, verdict) = sentence::write(summary);
    let mut end = TextPage::new(options.width, options.color);
    thresholds(&mut end, summary);
    end.line("");
    if !options.full {
        let pictures = options.pictures("sweep.html");
        let has_failures = study.points.iter().any(|point| point.passed == Some(false));
        let has_passes = study.points.iter().any(|point| point.passed == Some(true));
        let best = match (summary.has_marks(), has_failures && has_passes) {
            (true, true) => "* = best that passes. ",
            (true, false) => "* = best. ",
            (false, _) => "",
        };
        end.paragraph(0, style::FAINT, &format!("{best}All metrics: --full. Report: {pictures}"));
    }
    end.verdict(tone, &verdict);
    page.paragraph(0, style::BOLD, &title.join(" · "));
    if !options.full {
        page.line("");
        let (table, more) = table(summary);
        page.out += &table.text(page.width, page.color);
        if more > 0 {
            page.line(&format!("  and {}", plural(more, "more point")));
        }
        if let Some(note) = scorecard::not_measured(&study.statistics) {
            page.paragraph(2, style::FAINT, &note);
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

/// Returns the summary table, with one column per point, and the number of omitted points.
pub(super) fn table(summary: &StudySummary<'_>) -> (Table, usize) {
    // A large sweep shows the points that the conclusion names, the best ones and the first ones.
    let (all, statistics) = (summary.study.points.len(), 0..summary.study.statistics.len());
    let named = sentence::widest_spread(summary).into_iter().flat_map(|spread| spread.points);
    let best = statistics.flat_map(|statistic| summary.marked_as_best(statistic).iter().copied());
    let mut shown: Vec<usize> = Vec::new();
    for point in named.chain(best).chain(0..all) {
        if shown.len() < MAX_POINTS && !shown.contains(&point) {
            shown.push(point);
        }
    }
    shown.sort_unstable();
    let full = false;
    let by_point = document::points(summary, &shown, full);
    let row = |(i, head): (usize, &String)| {
        let cell =
            |row: &Vec<Cell>| Cell { text: clip(&row[i].text, MAX_VALUE_WIDTH), ..row[i].clone() };
        let cells = by_point.rows.iter().map(cell);
        [Cell::from(head.trim_start_matches('>'))].into_iter().chain(cells).collect()
    };
    let head = [""].into_iter().chain(shown.iter().map(|_| ">")).collect::<Vec<_>>();
    (Table::new(&head, by_point.head.iter().enumerate().map(row)), all - shown.len())
}
