//! A heat map of a metric over two keys.
//!
//! The scale runs from light to dark in one hue, so it is readable in grayscale and with color
//! blindness. Infinite values are hatched, cells that fail a threshold are marked, and the best
//! cell is outlined.

use wavetank_sim_core::outcome::Unit;

use super::{
    Plot,
    marker::{Marker, Shape},
    scale::LOG_RATIO,
    sheet::{
        Anchor, EDGE, Font, INK, PAPER, Rgb, SECONDARY, Sheet, Stroke, Swatch, TEXT, VERMILION,
        WIDTH, shorten, text_width, tint, widest, wrap,
    },
};
use crate::units;

/// The data of a plot.
#[derive(Clone, Debug)]
pub(crate) struct HeatMap {
    pub title: String,
    pub subtitle: String,
    pub unit: Unit,
    /// The name and values of the key on the x-axis.
    pub columns: (String, Vec<String>),
    /// The name and values of the key on the y-axis.
    pub rows: (String, Vec<String>),
    /// By row, then by column.
    pub cells: Vec<Vec<Option<HeatCell>>>,
    /// The threshold expression that marked cells fail. May be empty.
    pub limit: String,
}

/// A cell.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct HeatCell {
    /// Infinite if the measured event never happened.
    pub value: f64,
    /// Whether it fails a threshold on the metric.
    pub fails: bool,
    /// Whether no other is better.
    pub best: bool,
}

const BEST_CELL_FRAME: Stroke = Stroke::solid(INK, 2.2);

/// Draws the plot; `None` without values.
pub(crate) fn plot(name: String, caption: String, heat: &HeatMap) -> Option<Plot> {
    let cells = || heat.cells.iter().flatten().flatten();
    let values: Vec<f64> = cells().map(|c| c.value).collect();
    if values.is_empty() {
        return None;
    }
    let color_scale = ColorScale::new(&values);
    let left = EDGE + 6.0 + widest(&heat.rows.1, Font::TEXT).min(110.0);
    let cell_width = (WIDTH - EDGE - left) / heat.columns.1.len() as f64;
    let cell_height = if heat.rows.1.len() > 16 { 16.0 } else { 26.0 };
    let (words, in_unit) = words(&values, heat.unit, cell_width - 5.0, cell_height);
    let mut sheet = Sheet::new();
    sheet.header(&heat.title, &heat.subtitle, &legend(heat));
    if let Some(color_scale) = &color_scale {
        color_scale.bar(&mut sheet, heat.unit);
    }
    let numbers = if in_unit.is_empty() { String::new() } else { format!("; values in {in_unit}") };
    for line in wrap(&format!("rows: {}{numbers}", heat.rows.0), Font::TEXT, WIDTH - 2.0 * EDGE) {
        sheet.text((EDGE, sheet.height + TEXT * 0.65), &line, Anchor::Start, SECONDARY);
        sheet.height += TEXT * 1.3;
    }
    sheet.height += 4.0;
    let top = sheet.height;
    let bottom = top + cell_height * heat.rows.1.len() as f64;
    let corner = |row: usize, column: usize| {
        (left + cell_width * column as f64, bottom - cell_height * (row + 1) as f64)
    };
    let mut words = words.iter();
    for (row, line) in heat.cells.iter().enumerate() {
        for (column, cell) in line.iter().enumerate() {
            let from = corner(row, column);
            let to = (from.0 + cell_width, from.1 + cell_height);
            let Some(cell) = cell else { continue };
            let value = cell.value.is_finite().then_some(cell.value);
            let value = units::human_or_never(value, heat.unit);
            let [(a, up), (b, across)] = [(&heat.rows, row), (&heat.columns, column)]
                .map(|((key, values), at)| (key, &values[at]));
            sheet.tooltips.push(([from, to], format!("{b} {across}, {a} {up}: {value}")));
            let color = color_scale
                .as_ref()
                .filter(|_| cell.value.is_finite())
                .map(|r| r.color(cell.value));
            match color {
                Some(color) => sheet.bar(from, to, color),
                None => sheet.hatch(from, to),
            }
            if cell.fails {
                let size = 7.0;
                sheet.area(
                    vec![(to.0, from.1), (to.0, from.1 + size), (to.0 - size, from.1)],
                    VERMILION,
                );
                sheet.line(
                    vec![(to.0, from.1 + size), (to.0 - size, from.1)],
                    Stroke::solid(PAPER, 0.8),
                );
            }
            if let Some((text, size)) = words.next() {
                let middle = (from.0 + cell_width / 2.0, from.1 + cell_height / 2.0);
                if color.is_none() {
                    let half = text_width(text, Font::regular(*size)) / 2.0 + 1.5;
                    sheet.bar(
                        (middle.0 - half, middle.1 - 6.0),
                        (middle.0 + half, middle.1 + 6.0),
                        PAPER,
                    );
                }
                let ink = color.map_or(INK, ink_on);
                sheet.sized_text(middle, text, *size, Anchor::Middle, ink);
            }
        }
    }
    grid(&mut sheet, (left, top), (cell_width, cell_height), heat);
    for (row, line) in heat.cells.iter().enumerate() {
        for (column, _) in line.iter().enumerate().filter(|(_, c)| c.is_some_and(|c| c.best)) {
            let (x, y) = corner(row, column);
            let (x, y, right, low) =
                (x + 1.1, y + 1.1, x + cell_width - 1.1, y + cell_height - 1.1);
            sheet.line(vec![(x, y), (right, y), (right, low), (x, low), (x, y)], BEST_CELL_FRAME);
        }
        let y = bottom - cell_height * (row as f64 + 0.5);
        let label = shorten(&heat.rows.1[row], Font::TEXT, left - EDGE - 6.0);
        sheet.text((left - 6.0, y), &label, Anchor::End, INK);
    }
    columns(&mut sheet, heat, (left, bottom), cell_width);
    Some(Plot::new(name, heat.title.clone(), caption, sheet))
}

/// Draws white lines between the cells.
fn grid(
    sheet: &mut Sheet,
    (left, top): (f64, f64),
    (cell_width, cell_height): (f64, f64),
    heat: &HeatMap,
) {
    let (rows, columns) = (heat.rows.1.len() as f64, heat.columns.1.len() as f64);
    let stroke = Stroke::solid(PAPER, 1.2);
    for row in 0..=heat.rows.1.len() {
        let y = top + cell_height * row as f64;
        sheet.line(vec![(left, y), (left + cell_width * columns, y)], stroke);
    }
    for column in 0..=heat.columns.1.len() {
        let x = left + cell_width * column as f64;
        sheet.line(vec![(x, top), (x, top + cell_height * rows)], stroke);
    }
}

/// Draws the column labels, in two rows if necessary. If they still do not fit, some are omitted.
fn columns(sheet: &mut Sheet, heat: &HeatMap, (left, bottom): (f64, f64), cell_width: f64) {
    let labels = &heat.columns.1;
    let widest = widest(labels, Font::TEXT) + 5.0;
    let rows = if widest <= cell_width || labels.len() < 2 { 1 } else { 2 };
    let every =
        if widest <= cell_width * 2.0 { 1 } else { (widest / (2.0 * cell_width)).ceil() as usize };
    for (i, label) in labels.iter().enumerate().filter(|(i, _)| i % every == 0) {
        let row = (i / every) % rows;
        let label =
            shorten(label, Font::TEXT, (cell_width * (rows * every) as f64).max(20.0) - 5.0);
        let half = text_width(&label, Font::TEXT) / 2.0;
        let x = (left + cell_width * (i as f64 + 0.5))
            .clamp(EDGE / 2.0 + half, WIDTH - EDGE / 2.0 - half);
        let y = bottom + 5.0 + TEXT * (0.5 + 1.25 * row as f64);
        sheet.text((x, y), &label, Anchor::Middle, INK);
    }
    let middle = left + cell_width * labels.len() as f64 / 2.0;
    let mut y = bottom + 5.0 + TEXT * (0.7 + 1.25 * rows as f64);
    for line in wrap(&heat.columns.0, Font::TEXT, WIDTH - 2.0 * EDGE) {
        let half = text_width(&line, Font::TEXT) / 2.0;
        sheet.text(
            (middle.clamp(EDGE + half, WIDTH - EDGE - half), y),
            &line,
            Anchor::Middle,
            SECONDARY,
        );
        y += TEXT * 1.3;
    }
    sheet.height = y + EDGE / 2.0;
}

fn legend(heat: &HeatMap) -> Vec<(Swatch, String)> {
    let cells = || heat.cells.iter().flatten().flatten();
    let mut legend = Vec::new();
    if cells().any(|c| c.best) {
        legend.push((Swatch::Marked(None, Marker::hollow(Shape::Square, INK, 6.0)), "best".into()));
    }
    if cells().any(|c| c.fails) {
        let corner = Marker::filled(Shape::TriangleUp, VERMILION, 4.0);
        legend.push((Swatch::Marked(None, corner), format!("fails {}", heat.limit)));
    }
    if cells().any(|c| c.value.is_infinite()) {
        legend.push((Swatch::Hatched, "never".into()));
    }
    legend
}

/// Returns each cell's text and font size, and the unit if the texts omit it. Texts include their
/// units if they all fit, and otherwise use one common unit. If they still do not fit, no texts are
/// returned.
fn words(
    values: &[f64],
    unit: Unit,
    cell_width: f64,
    cell_height: f64,
) -> (Vec<(String, f64)>, &'static str) {
    let human: Vec<String> = values
        .iter()
        .map(|v| if v.is_finite() { units::human(*v, unit) } else { "never".into() })
        .collect();
    let (short, name) = units::in_common_unit(values, unit);
    let most = if cell_height < 20.0 { 9.5 } else { 11.0 };
    for (texts, size, unit) in
        [(&human, most, ""), (&human, 9.5, ""), (&short, 9.5, name), (&short, 8.0, name)]
    {
        if texts.iter().all(|t| text_width(t, Font::regular(size)) <= cell_width) {
            return (texts.iter().map(|t| (t.clone(), size)).collect(), unit);
        }
    }
    (Vec::new(), "")
}

/// A scale of colors, from the smallest value to the largest, linear or logarithmic.
struct ColorScale {
    low: f64,
    high: f64,
    log: bool,
}

impl ColorScale {
    /// The scale of these values; `None` if none is finite.
    fn new(values: &[f64]) -> Option<Self> {
        let finite = || values.iter().copied().filter(|v| v.is_finite());
        let (low, high) = (finite().reduce(f64::min)?, finite().reduce(f64::max)?);
        Some(Self { low, high, log: low > 0.0 && high / low > LOG_RATIO })
    }

    fn share(&self, value: f64) -> f64 {
        if self.high <= self.low {
            return 0.0;
        }
        if self.log {
            return libm::log(value / self.low) / libm::log(self.high / self.low);
        }
        (value - self.low) / (self.high - self.low)
    }

    fn color(&self, value: f64) -> Rgb {
        shade(self.share(value))
    }

    /// The scale with its ends, below the header.
    fn bar(&self, sheet: &mut Sheet, unit: Unit) {
        const STEPS: usize = 48;
        let (low, high) = (units::human(self.low, unit), units::human(self.high, unit));
        let y = sheet.height + TEXT * 0.6;
        let start = EDGE + text_width(&low, Font::TEXT) + 6.0;
        let bar_width = 120.0;
        sheet.text((EDGE, y), &low, Anchor::Start, INK);
        for i in 0..STEPS {
            let x = |i: usize| start + bar_width * i as f64 / STEPS as f64;
            let color = shade((i as f64 + 0.5) / STEPS as f64);
            sheet.bar((x(i), y - 5.0), (x(i + 1), y + 5.0), color);
        }
        let log = if self.log { ", log scale" } else { "" };
        sheet.text((start + bar_width + 6.0, y), &format!("{high}{log}"), Anchor::Start, INK);
        sheet.height += TEXT * 1.9;
    }
}

/// The color of a fraction of the scale: light to dark, one hue, lightness falling evenly.
fn shade(share: f64) -> Rgb {
    const STOPS: [[f64; 3]; 5] = [
        [236.0, 243.0, 249.0],
        [178.0, 210.0, 232.0],
        [104.0, 168.0, 211.0],
        [36.0, 116.0, 176.0],
        [10.0, 62.0, 112.0],
    ];
    let place = share.clamp(0.0, 1.0) * 4.0;
    let below = (place as usize).min(3);
    let part = place - below as f64;
    let mix =
        |i: usize| (STOPS[below][i] * (1.0 - part) + STOPS[below + 1][i] * part).round() as u8;
    Rgb(mix(0), mix(1), mix(2))
}

/// Returns the text color that is readable on this background.
fn ink_on(Rgb(r, g, b): Rgb) -> Rgb {
    let light = 0.299 * f64::from(r) + 0.587 * f64::from(g) + 0.114 * f64::from(b);
    if light > 135.0 { INK } else { tint(PAPER, 1.0) }
}
