//! Plots a metric against a numeric key: one line with a 95% confidence band, or several lines with
//! whiskers, plus threshold limits. Additional keys become stacked panels with common axes.

use wavetank_sim_core::outcome::Unit;

use super::{
    Plot,
    marker::{LIMIT_LINE, Marker, SERIES, Whisker, open_ends_note},
    scale::{Estimate, LOG_RATIO, Scale},
    sheet::{Anchor, Annotations, BLUE, INK, Panel, Sheet, Swatch, left_margin, tint},
    ticks::Axis,
};

/// The data of a plot.
#[derive(Clone, Debug)]
pub(crate) struct Bands {
    pub title: String,
    pub subtitle: String,
    pub key_axis: KeyAxis,
    pub unit: Unit,
    /// The y-axis title.
    pub y: String,
    /// The limit and label of each threshold on the metric.
    pub limits: Vec<(f64, String)>,
    pub panels: Vec<PanelData>,
}

impl Bands {
    /// Whether the intervals of several lines are drawn, as whiskers; too many would hide each
    /// other.
    pub fn has_whiskers(&self) -> bool {
        const MOST: usize = 36;
        let estimates = |p: &PanelData| {
            p.lines.iter().map(|l| l.estimates.iter().flatten().count()).sum::<usize>()
        };
        self.panels.len() == 1 && self.panels.iter().all(|p| estimates(p) <= MOST)
    }
}

/// The horizontal axis: the values of a key, as numbers and as they were written.
#[derive(Clone, Debug)]
pub(crate) struct KeyAxis {
    pub title: String,
    pub values: Vec<f64>,
    pub labels: Vec<String>,
}

/// The data of one panel: lines on common axes.
#[derive(Clone, Debug)]
pub(crate) struct PanelData {
    /// The settings common to all lines in the panel. May be empty.
    pub title: String,
    /// At most as many as [`SERIES`]; the same names in every panel.
    pub lines: Vec<Line>,
}

/// A line, with one estimate per x value. `None` marks a missing point.
#[derive(Clone, Debug)]
pub(crate) struct Line {
    pub name: String,
    pub estimates: Vec<Option<Estimate>>,
}

/// Draws the plot; `None` without estimates.
pub(crate) fn plot(name: String, caption: String, bands: &Bands) -> Option<Plot> {
    let all: Vec<Estimate> = bands
        .panels
        .iter()
        .flat_map(|p| &p.lines)
        .flat_map(|l| &l.estimates)
        .flatten()
        .copied()
        .collect();
    if all.is_empty() || bands.key_axis.values.len() < 2 {
        return None;
    }
    let ticks = if bands.panels.len() > 1 { 3 } else { 5 };
    let y = Scale::for_estimates(&all, &bands.limits, ticks, bands.unit);
    let several = bands.panels.iter().any(|p| p.lines.len() > 1);
    let whiskers = !several || bands.has_whiskers();
    let open_ends_note = if whiskers { open_ends_note(&all, &y) } else { String::new() };
    let subtitle = bands.subtitle.clone() + &open_ends_note;
    let mut sheet = Sheet::new();
    sheet.header(&bands.title, &subtitle, &legend(bands, &y, several));
    let (x, positions) = horizontal_axis(&bands.key_axis);
    let left = left_margin([&y.axis]);
    let panel_height = if bands.panels.len() > 1 { 110.0 } else { 190.0 };
    let last = bands.panels.len() - 1;
    for (i, panel_data) in bands.panels.iter().enumerate() {
        let words = if panel_data.title.is_empty() {
            y.title(&bands.y)
        } else {
            format!("{} at {}", y.title(&bands.y), panel_data.title)
        };
        let panel = sheet.panel(
            left,
            (x.clone(), None),
            (y.axis.clone(), &words),
            &Annotations::NONE,
            panel_height,
        );
        for (value, _) in bands.limits.iter().filter(|l| y.contains(l.0)) {
            let y = y.coordinate(*value);
            sheet.line(vec![panel.at(x.low, y), panel.at(x.high, y)], LIMIT_LINE);
        }
        let styles: Vec<LineStyle<'_>> = (0..panel_data.lines.len().min(SERIES.len()))
            .map(|index| {
                let middle = (panel_data.lines.len() - 1) as f64 / 2.0;
                let shift = if several && whiskers { (index as f64 - middle) * 2.5 } else { 0.0 };
                LineStyle {
                    index,
                    has_others: several,
                    has_intervals: whiskers,
                    positions: &positions,
                    shift,
                }
            })
            .collect();
        for (line, style) in panel_data.lines.iter().zip(&styles) {
            intervals(&mut sheet, &panel, &y, line, style);
        }
        for (line, style) in panel_data.lines.iter().zip(&styles) {
            draw(&mut sheet, &panel, &y, line, style);
        }
        if i == last {
            let labels: Vec<_> =
                positions.iter().copied().zip(bands.key_axis.labels.iter().cloned()).collect();
            sheet.x_labels(&panel, &labels, &bands.key_axis.title);
        }
    }
    Some(Plot::new(name, bands.title.clone(), caption, sheet))
}

fn legend(bands: &Bands, y: &Scale, several: bool) -> Vec<(Swatch, String)> {
    let mut legend = Vec::new();
    if several {
        let names =
            bands.panels.iter().max_by_key(|p| p.lines.len()).into_iter().flat_map(|p| &p.lines);
        for (line, (stroke, shape)) in names.zip(SERIES) {
            let marker = Marker::filled(shape, stroke.color, 3.2);
            legend.push((Swatch::Marked(Some(stroke), marker), line.name.clone()));
        }
    } else {
        let band = Swatch::Band(SERIES[0].0, tint(BLUE, 0.25));
        legend.push((band, "estimate with 95% CI".into()));
    }
    for (value, words) in &bands.limits {
        let out = if y.contains(*value) { "" } else { " (off scale)" };
        legend.push((Swatch::Line(LIMIT_LINE), format!("threshold {words}{out}")));
    }
    legend
}

/// The axis and the coordinate of each value.
fn horizontal_axis(key_axis: &KeyAxis) -> (Axis, Vec<f64>) {
    let low = key_axis.values.iter().copied().fold(f64::INFINITY, f64::min);
    let high = key_axis.values.iter().copied().fold(f64::NEG_INFINITY, f64::max);
    let log = low > 0.0 && high / low > LOG_RATIO;
    let positions: Vec<f64> =
        key_axis.values.iter().map(|v| if log { libm::log(*v) } else { *v }).collect();
    let (low, high) = if log { (libm::log(low), libm::log(high)) } else { (low, high) };
    let room = ((high - low) * 0.04).max(f64::MIN_POSITIVE);
    let ticks = positions.iter().map(|v| (*v, String::new())).collect();
    (Axis { low: low - room, high: high + room, ticks, log }, positions)
}

/// How one of the lines looks.
struct LineStyle<'a> {
    /// Its index in [`SERIES`].
    index: usize,
    /// Whether there are other lines.
    has_others: bool,
    /// Whether intervals are drawn.
    has_intervals: bool,
    /// The coordinate of each value on the horizontal axis.
    positions: &'a [f64],
    /// Shift to the side, so that whiskers of several lines do not hide each other.
    shift: f64,
}

/// Returns a line's estimates with their x coordinates, sorted by x.
fn points<'a>(line: &'a Line, style: &LineStyle<'_>) -> Vec<(f64, &'a Estimate)> {
    let pairs = style.positions.iter().zip(&line.estimates);
    let mut points: Vec<(f64, &Estimate)> =
        pairs.filter_map(|(x, e)| Some((*x, e.as_ref()?))).collect();
    points.sort_by(|a, b| a.0.total_cmp(&b.0));
    points
}

/// Draws the intervals underneath the lines: a band for a single line, or whiskers for several.
fn intervals(sheet: &mut Sheet, panel: &Panel, y: &Scale, line: &Line, style: &LineStyle<'_>) {
    if !style.has_intervals {
        return;
    }
    let points = points(line, style);
    let height = |value: f64| panel.at(panel.x.low, y.coordinate(value)).1;
    let has_band = |piece: &[(f64, &Estimate)]| !style.has_others && piece.len() > 1;
    for piece in points.split(|p| !p.1.value.is_finite()) {
        if has_band(piece) {
            // Where a bound is missing the band ends at the line itself.
            let edge = |bound: usize| {
                let at =
                    move |(x, e): &(f64, &Estimate)| (*x, e.interval[bound].unwrap_or(e.value));
                piece.iter().map(at).map(|(x, v)| (panel.at_x(x), height(v)))
            };
            let area = edge(1).chain(edge(0).collect::<Vec<_>>().into_iter().rev());
            sheet.area(area.collect(), tint(BLUE, 0.25));
        }
        let color = tint(SERIES[style.index].0.color, 0.6);
        for (x, e) in piece {
            let [low, high] = e.interval;
            let open = low.is_some() != high.is_some();
            if open || !has_band(piece) {
                let at = (panel.at_x(*x) + style.shift, height(e.value));
                let ends = e.interval.map(|b| b.map(|b| (height(b), y.contains(b))));
                sheet.interval(panel, at, ends, Whisker { vertical: true, color });
            }
        }
    }
}

/// Draws a line with its markers.
fn draw(sheet: &mut Sheet, panel: &Panel, y: &Scale, line: &Line, style: &LineStyle<'_>) {
    let (stroke, shape) = SERIES[style.index];
    let points = points(line, style);
    let at = |x: f64, value: f64| {
        let (x, y) = panel.at(x, y.coordinate(value));
        (x + style.shift, y)
    };
    // Runs of points that are finite, each a piece of the line.
    for piece in points.split(|p| !p.1.value.is_finite()).filter(|p| p.len() > 1) {
        sheet.line(piece.iter().map(|(x, e)| at(*x, e.value)).collect(), stroke);
    }
    let radius = if points.len() > 15 { 2.2 } else { 3.2 };
    for (x, e) in &points {
        let marker = if e.value.is_finite() {
            Marker::filled(shape, stroke.color, radius)
        } else {
            Marker::hollow(shape, stroke.color, radius.max(3.0))
        };
        sheet.marker(at(*x, e.value), marker);
    }
    if points.is_empty() && !style.has_others {
        let middle =
            (f64::midpoint(panel.left, panel.right), f64::midpoint(panel.top, panel.bottom));
        sheet.text(middle, "no data", Anchor::Middle, INK);
    }
}
