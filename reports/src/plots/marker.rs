//! Draws single values: markers, whiskers and hatching.
//!
//! Markers differ in shape as well as in color, so that they can be told apart without color.

use std::f64::consts::FRAC_1_SQRT_2;

use super::{
    scale::{Estimate, Scale},
    sheet::{
        Anchor, BLUE, EDGE, Font, GREEN, INK, ORANGE, PAPER, PURPLE, Panel, Rgb, SECONDARY, SKY,
        Sheet, Stroke, TEXT, VERMILION, WIDTH, text_width, tint, wrap,
    },
};

/// The outline of a marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shape {
    Circle,
    Square,
    Diamond,
    /// A triangle that points up.
    TriangleUp,
    /// A triangle that points down.
    TriangleDown,
    Star,
}

/// A marker: its outline, color, radius, and whether it is filled.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Marker {
    pub(crate) shape: Shape,
    pub(crate) color: Rgb,
    pub(crate) radius: f64,
    pub(crate) filled: bool,
}

impl Marker {
    pub(crate) const fn filled(shape: Shape, color: Rgb, radius: f64) -> Self {
        Self { shape, color, radius, filled: true }
    }

    pub(crate) const fn hollow(shape: Shape, color: Rgb, radius: f64) -> Self {
        Self { shape, color, radius, filled: false }
    }
}

/// How an interval is drawn.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Whisker {
    /// Whether it runs along the vertical axis.
    pub vertical: bool,
    pub color: Rgb,
}

/// Returns the subtitle note that explains open-ended intervals.
pub(super) fn open_ends_note(estimates: &[Estimate], scale: &Scale) -> String {
    let drawn = || estimates.iter().filter(|e| e.value.is_finite()).map(|e| e.interval);
    let mut words = String::new();
    if drawn().any(|[low, high]| low.is_some() != high.is_some()) {
        words += " An arrow means too few samples to bound that side.";
    }
    if drawn().any(|ends| ends.into_iter().flatten().any(|bound| !scale.contains(bound))) {
        words += " Some intervals extend past the axis.";
    }
    words
}

/// Lines and markers of at most six series.
pub(super) const SERIES: [(Stroke, Shape); 6] = [
    (Stroke::solid(BLUE, 1.8), Shape::Circle),
    (Stroke::dashed(VERMILION, 1.8, 9.0, 3.0), Shape::Square),
    (Stroke::dashed(GREEN, 1.8, 4.0, 2.5), Shape::TriangleUp),
    (Stroke::dashed(ORANGE, 1.8, 12.0, 2.5), Shape::Diamond),
    (Stroke::dashed(SKY, 1.8, 2.0, 2.0), Shape::TriangleDown),
    (Stroke::dashed(INK, 1.5, 6.0, 4.0), Shape::Star),
];

/// The line of a threshold's limit, dotted and in a color that no series has.
pub(super) const LIMIT_LINE: Stroke = Stroke::dashed(PURPLE, 1.6, 1.6, 3.2);

impl Sheet {
    /// A marker; hollow ones cover what lies below them.
    pub(crate) fn marker(&mut self, at: (f64, f64), marker: Marker) {
        // A thin white edge separates it from markers that it overlaps.
        self.area(outline(at, marker.shape, marker.radius + 0.8), PAPER);
        self.area(outline(at, marker.shape, marker.radius), marker.color);
        if !marker.filled {
            let inner = if marker.shape == Shape::Circle { 1.3 } else { 1.9 };
            self.area(outline(at, marker.shape, (marker.radius - inner).max(0.5)), PAPER);
        }
    }

    /// Draws a vertical or horizontal interval around a marker. Each bound is a sheet coordinate
    /// and whether it is within the axis. An unbounded side ends in a short arrow, and a bound
    /// beyond the axis ends in an arrow at the edge. Draws nothing if both sides are unbounded.
    pub(crate) fn interval(
        &mut self,
        panel: &Panel,
        at: (f64, f64),
        ends: [Option<(f64, bool)>; 2],
        whisker: Whisker,
    ) {
        const ARROW_LENGTH: f64 = 13.0;
        if ends == [None, None] {
            return;
        }
        let Whisker { vertical, color } = whisker;
        let stroke = Stroke::solid(color, 1.0);
        for (end, upper) in ends.into_iter().zip([false, true]) {
            // Up is toward smaller coordinates.
            let away = if vertical == upper { -1.0 } else { 1.0 };
            let (own, low, high) = if vertical {
                (at.1, panel.top, panel.bottom)
            } else {
                (at.0, panel.left, panel.right)
            };
            let to = end.map_or(own + away * ARROW_LENGTH, |end| end.0).clamp(low, high);
            let place = |along: f64, across: f64| {
                if vertical { (at.0 + across, along) } else { (along, at.1 + across) }
            };
            self.line(vec![at, place(to, 0.0)], stroke);
            if end.is_some_and(|end| end.1) {
                self.line(vec![place(to, -3.0), place(to, 3.0)], stroke);
            } else if (to - own).abs() > 6.0 {
                let back = to - away * 4.5;
                self.area(vec![place(to, 0.0), place(back, -2.8), place(back, 2.8)], color);
            }
        }
    }

    /// Slanted lines over a rectangle, for values that have no color on a scale.
    pub fn hatch(&mut self, from: (f64, f64), to: (f64, f64)) {
        const SPACING: f64 = 5.0;
        let (width, height) = (to.0 - from.0, to.1 - from.1);
        let mut start = SPACING / 2.0;
        while start < width + height {
            let a = if start <= width {
                (from.0 + start, from.1)
            } else {
                (to.0, from.1 + start - width)
            };
            let b = if start <= height {
                (from.0, from.1 + start)
            } else {
                (from.0 + start - height, to.1)
            };
            self.line(vec![a, b], Stroke::solid(tint(SECONDARY, 0.45), 0.8));
            start += SPACING;
        }
    }

    /// Draws the x-axis labels that fit, giving priority to the first and the last.
    pub fn x_labels(&mut self, panel: &Panel, labels: &[(f64, String)], title: &str) {
        if let Some(frame) = self.frames.last_mut() {
            frame.panel.x.ticks = labels.to_vec();
            title.clone_into(&mut frame.x);
        }
        let mut placed: Vec<(f64, f64)> = Vec::new();
        let mut order: Vec<usize> = (0..labels.len()).collect();
        if labels.len() > 2 {
            let last = order.remove(labels.len() - 1);
            order.insert(1, last);
        }
        for i in order {
            let (value, label) = &labels[i];
            let x = panel.at_x(*value);
            let half = text_width(label, Font::TEXT) / 2.0;
            let middle =
                x.clamp(EDGE / 2.0 + half, (WIDTH - EDGE / 2.0 - half).max(EDGE / 2.0 + half));
            if placed
                .iter()
                .all(|(from, to)| middle + half + 5.0 < *from || middle - half - 5.0 > *to)
            {
                placed.push((middle - half, middle + half));
                self.text((middle, panel.bottom + 5.0 + TEXT / 2.0), label, Anchor::Middle, INK);
            }
        }
        let middle = f64::midpoint(panel.left, panel.right);
        for (i, line) in wrap(title, Font::TEXT, WIDTH - 2.0 * EDGE).iter().enumerate() {
            let half = text_width(line, Font::TEXT) / 2.0;
            let middle = middle.clamp(EDGE + half, (WIDTH - EDGE - half).max(EDGE + half));
            let y = panel.bottom + 5.0 + TEXT * (1.95 + 1.3 * i as f64);
            self.text((middle, y), line, Anchor::Middle, SECONDARY);
            self.height = y + TEXT * 0.65 + EDGE;
        }
    }
}

/// The corners of a marker.
fn outline((x, y): (f64, f64), shape: Shape, r: f64) -> Vec<(f64, f64)> {
    // Sines of multiples of 22.5 degrees.
    const SINES: [f64; 5] = [0.0, 0.382_683, FRAC_1_SQRT_2, 0.923_880, 1.0];
    let corners: Vec<(f64, f64)> = match shape {
        Shape::Circle => {
            let quarter = |i: usize| (SINES[4 - i], SINES[i]);
            let turn = |(a, b): (f64, f64)| (-b, a);
            let mut corners: Vec<_> = (0..4).map(quarter).collect();
            for i in 0..12 {
                corners.push(turn(corners[i]));
            }
            corners
        }
        Shape::Square => vec![(-0.9, -0.9), (0.9, -0.9), (0.9, 0.9), (-0.9, 0.9)],
        Shape::Diamond => vec![(0.0, -1.25), (1.25, 0.0), (0.0, 1.25), (-1.25, 0.0)],
        Shape::TriangleUp => vec![(0.0, -1.25), (1.15, 0.85), (-1.15, 0.85)],
        Shape::TriangleDown => vec![(0.0, 1.25), (1.15, -0.85), (-1.15, -0.85)],
        Shape::Star => {
            // Five points: sines and cosines of multiples of 36 degrees.
            const OUTER: [(f64, f64); 5] =
                [(0.0, -1.0), (0.951, -0.309), (0.588, 0.809), (-0.588, 0.809), (-0.951, -0.309)];
            const INNER: [(f64, f64); 5] =
                [(0.588, -0.809), (0.951, 0.309), (0.0, 1.0), (-0.951, 0.309), (-0.588, -0.809)];
            OUTER
                .iter()
                .zip(INNER)
                .flat_map(|(o, i)| [(o.0 * 1.5, o.1 * 1.5), (i.0 * 0.62, i.1 * 0.62)])
                .collect()
        }
    };
    corners.into_iter().map(|(a, b)| (x + a * r, y + b * r)).collect()
}

#[cfg(test)]
mod tests {
    use super::{
        super::{sheet::Mark, ticks::Axis},
        *,
    };

    #[test]
    fn the_limit_line_differs_from_every_series_style() {
        for (stroke, _) in SERIES {
            assert!(stroke.color != LIMIT_LINE.color && stroke.dash != LIMIT_LINE.dash);
        }
    }

    #[test]
    fn an_interval_that_extends_beyond_the_axis_has_an_arrow() {
        let axis = || Axis::from_zero(10.0, 4, false);
        let (left, right, top, bottom) = (0.0, 100.0, 0.0, 100.0);
        let panel = Panel { left, right, top, bottom, x: axis(), y: axis() };
        let whisker = Whisker { vertical: false, color: BLUE };
        for (held, arrows) in [(true, 0), (false, 1)] {
            let mut sheet = Sheet::new();
            let ends = [Some((20.0, true)), Some((100.0, held))];
            sheet.interval(&panel, (50.0, 50.0), ends, whisker);
            let areas = sheet.marks.iter().filter(|mark| matches!(mark, Mark::Area { .. }));
            assert_eq!(areas.count(), arrows);
        }
    }
}
