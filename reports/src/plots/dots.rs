//! A dot plot with one row per value and its 95% CI. Vertical lines mark thresholds.

use wavetank_sim_core::outcome::Unit;

use super::{
    Plot,
    marker::{LIMIT_LINE, Marker, Shape, Whisker, open_ends_note},
    scale::{Estimate, Scale},
    sheet::{
        Anchor, BLUE, EDGE, Font, GRID, INK, Panel, Sheet, Stroke, Swatch, VERMILION, WIDTH,
        shorten, widest,
    },
    ticks::Axis,
};
use crate::units;

/// The data of a plot.
#[derive(Clone, Debug)]
pub(crate) struct Dots {
    pub title: String,
    pub subtitle: String,
    pub unit: Unit,
    /// The x-axis title.
    pub x: String,
    /// The limit and label of each threshold on the metric.
    pub limits: Vec<(f64, String)>,
    pub rows: Vec<Row>,
}

/// A row.
#[derive(Clone, Debug)]
pub(crate) struct Row {
    pub label: String,
    /// `None` without samples.
    pub estimate: Option<Estimate>,
    /// Whether the thresholds on the metric pass.
    pub passed: Option<bool>,
    /// Whether the dot is drawn larger, for the best row or the baseline.
    pub is_highlighted: bool,
}

/// Draws the plot; `None` without values.
pub(crate) fn plot(name: String, caption: String, dots: &Dots) -> Option<Plot> {
    let all: Vec<Estimate> = dots.rows.iter().filter_map(|r| r.estimate).collect();
    if all.is_empty() {
        return None;
    }
    let x = Scale::for_estimates(&all, &dots.limits, 4, dots.unit);
    let mut sheet = Sheet::new();
    let subtitle = dots.subtitle.clone() + &open_ends_note(&all, &x);
    sheet.header(&dots.title, &subtitle, &legend(dots, &x));
    let texts: Vec<String> = dots.rows.iter().map(|r| words(r, dots.unit)).collect();
    let label_width = widest(dots.rows.iter().map(|r| &r.label), Font::TEXT).min(165.0);
    let row_height = if dots.rows.len() > 20 { 16.0 } else { 20.0 };
    let panel = Panel {
        left: EDGE + label_width + 10.0,
        right: WIDTH - EDGE - widest(&texts, Font::TEXT) - 10.0,
        top: sheet.height + 4.0,
        bottom: sheet.height + 4.0 + row_height * dots.rows.len() as f64,
        x: x.axis.clone(),
        y: Axis { low: 0.0, high: 1.0, ticks: Vec::new(), log: false },
    };
    let vertical_line = |sheet: &mut Sheet, at: f64, stroke| {
        let x = panel.at_x(at);
        sheet.line(vec![(x, panel.top), (x, panel.bottom)], stroke);
    };
    for (at, _) in &x.axis.ticks {
        vertical_line(&mut sheet, *at, Stroke::solid(GRID, 0.75));
    }
    for (at, _) in dots.limits.iter().filter(|l| x.contains(l.0)) {
        vertical_line(&mut sheet, x.coordinate(*at), LIMIT_LINE);
    }
    for (i, (row, text)) in dots.rows.iter().zip(&texts).enumerate() {
        let y = panel.top + row_height * (i as f64 + 0.5);
        let name = shorten(&row.label, Font::TEXT, label_width);
        sheet.text((panel.left - 8.0, y), &name, Anchor::End, INK);
        let color = if row.passed == Some(false) { VERMILION } else { BLUE };
        sheet.text(
            (WIDTH - EDGE, y),
            text,
            Anchor::End,
            if row.passed == Some(false) { VERMILION } else { INK },
        );
        let Some(estimate) = row.estimate else { continue };
        let at = |v: f64| (panel.at_x(x.coordinate(v)), y);
        if estimate.value.is_finite() {
            let ends = estimate.interval.map(|b| b.map(|b| (at(b).0, x.contains(b))));
            sheet.interval(&panel, at(estimate.value), ends, Whisker { vertical: false, color });
        }
        let tooltip = format!("{}: {}", row.label, estimate.words(dots.unit));
        let corners = [(EDGE, y - row_height / 2.0), (WIDTH - EDGE, y + row_height / 2.0)];
        sheet.tooltips.push((corners, tooltip));
        let shape = if row.passed == Some(false) { Shape::Square } else { Shape::Circle };
        let radius = if row.is_highlighted { 4.8 } else { 3.4 };
        let marker = if estimate.value.is_finite() {
            Marker::filled(shape, color, radius)
        } else {
            Marker::hollow(shape, color, radius)
        };
        sheet.marker(at(estimate.value), marker);
    }
    sheet.x_axis(&panel, None);
    sheet.x_labels(&panel, &x.axis.ticks, &x.title(&dots.x));
    Some(Plot::new(name, dots.title.clone(), caption, sheet))
}

fn legend(dots: &Dots, x: &Scale) -> Vec<(Swatch, String)> {
    let mut legend = Vec::new();
    let judged = dots.rows.iter().any(|r| r.passed.is_some());
    let dot = |shape, color| {
        Swatch::Marked(Some(Stroke::solid(color, 1.0)), Marker::filled(shape, color, 3.4))
    };
    if judged {
        legend.push((dot(Shape::Circle, BLUE), "passes thresholds (95% CI)".into()));
        if dots.rows.iter().any(|r| r.passed == Some(false)) {
            legend.push((dot(Shape::Square, VERMILION), "fails a threshold".into()));
        }
    } else {
        legend.push((dot(Shape::Circle, BLUE), "estimate with 95% CI".into()));
    }
    let off = |value: f64| if x.contains(value) { "" } else { " (off scale)" };
    for (value, words) in &dots.limits {
        legend.push((Swatch::Line(LIMIT_LINE), format!("threshold {words}{}", off(*value))));
    }
    legend
}

/// Formats the value shown next to a row.
fn words(row: &Row, unit: Unit) -> String {
    let Some(estimate) = row.estimate else { return "no data".into() };
    let value = estimate.value.is_finite().then_some(estimate.value);
    units::human_or_never(value, unit)
}
