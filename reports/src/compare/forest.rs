//! A forest plot of each metric's relative difference between B and A, with confidence intervals.

use super::{Comparison, StatisticComparison, Verdict, screen::Finding};
use crate::{
    plots::{
        Plot,
        sheet::{
            Anchor, BLUE, EDGE, Font, GRID, INK, PAPER, Panel, Rgb, SECONDARY, Sheet, Stroke,
            Swatch, TEXT, VERMILION, WIDTH, shorten, text_width, tint,
        },
        ticks::Axis,
    },
    vocabulary::noun,
};

/// Height of a metric's row: its name, then its interval.
const ROW_HEIGHT: f64 = 34.0;
/// The largest relative difference on the axis. Larger values are drawn as arrows.
const MAX_DIFFERENCE: f64 = 4.0;

/// Plots a comparison. Returns `None` if no metric has a relative difference.
pub(super) fn plot(c: &Comparison) -> Option<Plot> {
    let rows: Vec<&StatisticComparison> =
        c.statistics.iter().filter(|r| r.relative.is_some()).collect();
    if rows.is_empty() {
        return None;
    }
    let title = "Change of each metric from A to B".to_owned();
    let sheet = sheet(c, &rows, &title);
    let caption = "Dots show the difference relative to A, and bars show the 95% CI. Blue is better, \
        orange is worse, and gray is not significant. An open end is unbounded or extends past the axis.";
    Some(Plot::new("compare".into(), title, caption, sheet))
}

fn sheet(c: &Comparison, rows: &[&StatisticComparison], title: &str) -> Sheet {
    let mut sheet = Sheet::new();
    let legend: Vec<(Swatch, String)> = [
        (Verdict::Better, "B is better"),
        (Verdict::Worse, "B is worse"),
        (Verdict::None, "not significant"),
    ]
    .into_iter()
    .filter(|(verdict, _)| rows.iter().any(|r| shown_as(c, r) == *verdict))
    .map(|(verdict, words)| (Swatch::Line(Stroke::solid(color(verdict), 3.0)), words.to_owned()))
    .collect();
    sheet.header(title, &c.verdict_counts(), &legend);
    let (left, right) = (EDGE + 8.0, WIDTH - EDGE - 8.0);
    let top = sheet.height;
    let bottom = top + ROW_HEIGHT * rows.len() as f64;
    let panel = Panel { left, right, top, bottom, x: axis(rows), y: Axis::percent() };
    let at = |share| panel.at_x(share);
    if c.margin > 0.0 {
        let band = tint(SECONDARY, 0.15);
        sheet.bar((at(-c.margin), top), (at(c.margin), bottom), band);
    }
    for (value, _) in &panel.x.ticks {
        sheet.line(vec![(at(*value), top), (at(*value), bottom)], Stroke::solid(GRID, 0.75));
    }
    sheet.line(vec![(at(0.0), top), (at(0.0), bottom)], Stroke::solid(INK, 1.25));
    for (i, row) in rows.iter().enumerate() {
        let y = top + ROW_HEIGHT * i as f64;
        mark(&mut sheet, row, color(shown_as(c, row)), y, &panel);
    }
    sheet.x_axis(&panel, Some("lower in B   ←   difference   →   higher in B"));
    sheet
}

/// One metric: name and numbers above, bar and dot below.
fn mark(sheet: &mut Sheet, row: &StatisticComparison, color: Rgb, y: f64, panel: &Panel) {
    let Panel { left, right, x: ref axis, .. } = *panel;
    let at = |share| panel.at_x(share);
    let share = row.relative.unwrap_or(0.0);
    let numbers = format!("{}{}%", if share > 0.0 { "+" } else { "" }, percent(share));
    let width = text_width(&numbers, Font::TEXT);
    let noun = noun(&row.spec);
    let name = shorten(&noun, Font::TEXT, right - left - width - 12.0);
    // Clear the background so that grid lines do not cross the text.
    let name_width = text_width(&name, Font::TEXT);
    for (from, to) in [(left - 2.0, left + name_width + 2.0), (right - width - 2.0, right + 2.0)] {
        sheet.bar((from, y + 3.0), (to, y + 3.0 + TEXT * 1.25), PAPER);
    }
    let line = y + 3.0 + TEXT * 0.65;
    sheet.text((left, line), &name, Anchor::Start, INK);
    sheet.text((right, line), &numbers, Anchor::End, SECONDARY);
    let y = y + 25.0;
    let [low, high] = row.relative_interval;
    if low.is_some() || high.is_some() {
        let ends = [low.unwrap_or(axis.low), high.unwrap_or(axis.high)].map(at);
        sheet.line(vec![(ends[0], y), (ends[1], y)], Stroke::solid(color, 3.0));
        // Cap each end whose bound is within the axis.
        for (bound, x) in [(low, ends[0]), (high, ends[1])] {
            if bound.is_some_and(|b| b >= axis.low && b <= axis.high) {
                sheet.line(vec![(x, y - 4.0), (x, y + 4.0)], Stroke::solid(color, 1.5));
            }
        }
    }
    let ends = row.relative_interval.map(|b| b.map_or_else(|| "…".to_owned(), percent));
    let tooltip = format!("{noun}: {numbers} ({}% to {}%)", ends[0], ends[1]);
    sheet.tooltips.push(([(left, y - 25.0), (right, y - 25.0 + ROW_HEIGHT)], tooltip));
    let x = at(share);
    let beyond = share > axis.high || share < axis.low;
    let points = if beyond {
        let arrow_length = if share > 0.0 { 6.0 } else { -6.0 };
        vec![(x - arrow_length, y - 5.0), (x, y), (x - arrow_length, y + 5.0)]
    } else {
        vec![(x - 5.0, y), (x, y - 5.0), (x + 5.0, y), (x, y + 5.0)]
    };
    sheet.area(points, color);
}

/// Returns an axis that covers zero, all differences and their nearby bounds.
fn axis(rows: &[&StatisticComparison]) -> Axis {
    let values = rows.iter().flat_map(|r| {
        let dot = r.relative.unwrap_or(0.0);
        // A distant bound must not compress the other rows.
        let near = libm::fabs(dot) * 2.0 + 0.5;
        let bounds = r.relative_interval.into_iter().flatten();
        [dot].into_iter().chain(bounds.map(move |b| b.clamp(dot - near, dot + near)))
    });
    let low = values.clone().fold(0.0, f64::min).max(-1.0);
    let high = values.fold(0.0, f64::max).min(MAX_DIFFERENCE);
    let room = ((high - low) * 0.05).max(0.005);
    let mut axis = Axis::between((low - room) * 100.0, (high + room) * 100.0, 5);
    for (value, label) in &mut axis.ticks {
        *value /= 100.0;
        *label += "%";
    }
    axis.low = low - room;
    axis.high = high + room;
    axis
}

fn percent(share: f64) -> String {
    let percent = share * 100.0;
    let text =
        if libm::fabs(percent) < 9.95 { format!("{percent:.1}") } else { format!("{percent:.0}") };
    text.replace('-', "\u{2212}")
}

/// Returns the legend entry of a metric. Only the changes that the summary confirms have a color.
fn shown_as(c: &Comparison, row: &StatisticComparison) -> Verdict {
    match c.finding_of(row) {
        Finding::Worse => Verdict::Worse,
        Finding::Better => Verdict::Better,
        _ => Verdict::None,
    }
}

fn color(verdict: Verdict) -> Rgb {
    match verdict {
        Verdict::Better => BLUE,
        Verdict::Worse => VERMILION,
        Verdict::None | Verdict::Equal => SECONDARY,
    }
}
