//! Plots dissemination curves on shared axes. The upper panel shows the nodes reached. The lower
//! panel shows the nodes not yet reached on logarithmic axes, where stragglers are visible.

use wavetank_sim_core::outcome::Unit;

use super::{
    Plot,
    sheet::{
        Annotations, BLUE, EDGE, Font, GREEN, INK, ORANGE, PURPLE, Rgb, SKY, Sheet, Stroke, Swatch,
        VERMILION, WIDTH, left_margin, shorten, tint,
    },
    ticks::{Axis, tick_label},
};
use crate::{
    report::dissemination::{Curve, Curves, Point},
    units::capitalized,
};

/// The colors of the curves. Once they are used up, they repeat with dashes.
const COLORS: [Rgb; 7] = [BLUE, VERMILION, GREEN, PURPLE, ORANGE, SKY, INK];
/// Round times in milliseconds for the ticks of the logarithmic axis.
const LOG_TICKS: [f64; 9] = [0.01, 0.1, 1.0, 10.0, 100.0, 1e3, 1e4, 6e4, 6e5];

impl Curves {
    /// Plots the curves on shared axes, with a second panel for the tail.
    pub fn plot(&self) -> Plot {
        // Evenly spaced curves keep the first and the last setting.
        let (count, shown) = (self.curves.len(), self.curves.len().min(2 * COLORS.len()));
        let curves = (0..shown)
            .map(|i| (&self.curves[i * (count - 1) / (shown - 1).max(1)], stroke(i, shown)));
        let curves: Vec<(&Curve, Stroke)> = curves.collect();
        let legend = curves.iter().filter(|_| count > 1).map(|(curve, stroke)| {
            (Swatch::Line(*stroke), shorten(&curve.label, Font::TEXT, WIDTH - 2.0 * EDGE - 30.0))
        });
        let title = format!("{} dissemination", capitalized(&self.message));
        let mut subtitle = "Lines pool all runs. Bands span the middle 80% of runs.".to_owned();
        if shown < count {
            subtitle += &format!(" {shown} of {count} settings are shown.");
        }
        let mut sheet = Sheet::new();
        sheet.header(&title, &subtitle, &legend.collect::<Vec<_>>());

        let ends = curves.iter().map(|(curve, _)| time_to(curve, 0.98));
        let end = 1.25 * ends.fold(1e6, f64::max);
        let (time, unit) = Axis::time(0.0, end, 5);
        let (log_time, tail) = (log_time_axis(&curves), tail_axis(&curves));
        let left = left_margin([&Axis::percent(), &tail]);
        let since = format!("time since the {}", self.message);
        let (x, y) = (format!("{since} ({unit})"), (Axis::percent(), "nodes reached"));
        let panel = sheet.panel(left, (time, Some(&x)), y, &Annotations::NONE, 150.0);
        draw(&mut sheet, &curves, end, |time, reached| panel.at(time, reached));

        let end = libm::exp(log_time.high);
        let (x, y) = (format!("{since} (log scale)"), (tail, "nodes not yet reached (log scale)"));
        let panel = sheet.panel(left, (log_time, Some(&x)), y, &Annotations::NONE, 150.0);
        // The logarithm of zero is clamped to the edge of the panel.
        let at =
            |time, reached: f64| panel.at(libm::log(time), libm::log((1.0 - reached).max(0.0)));
        draw(&mut sheet, &curves, end, at);

        let caption = "A plateau in the lower panel shows nodes that gossip missed and that wait for a \
                   push/pull sync. A line that never drops to the bottom shows nodes that were \
                   never reached.";
        Plot::new("dissemination".to_owned(), title, caption, sheet)
    }
}

/// Returns the stroke of one of `count` curves. Earlier curves are wider, so that they remain
/// visible where later ones coincide with them.
fn stroke(index: usize, count: usize) -> Stroke {
    let color = COLORS[index % COLORS.len()];
    let width = 1.4
        + (0.8 * (count - 1) as f64).clamp(0.6, 2.0) * (count - 1 - index) as f64
            / (count - 1).max(1) as f64;
    if index < COLORS.len() {
        Stroke::solid(color, width)
    } else {
        Stroke::dashed(color, width, 5.0, 3.0)
    }
}

/// Draws all bands and then all lines up to the time `end`. `at` maps a time and a fraction of
/// nodes reached to a position.
fn draw(
    sheet: &mut Sheet,
    curves: &[(&Curve, Stroke)],
    end: f64,
    at: impl Fn(f64, f64) -> (f64, f64),
) {
    let outline = |curve: &Curve, value: fn(&Point) -> f64| {
        let points = curve.points.iter().take_while(|point| point.time_ns as f64 <= end);
        let next_times = points.clone().skip(1).map(|point| point.time_ns as f64).chain([end]);
        let steps = points.zip(next_times).flat_map(|(point, next)| {
            // Close steps are joined directly, because their corners are only rounding.
            let (time, value) = (point.time_ns as f64, value(point));
            [at(time, value), at(time.max(next * 0.96), value)]
        });
        let mut corners: Vec<(f64, f64)> = steps.collect();
        corners.dedup();
        corners
    };
    for (curve, stroke) in curves {
        let mut band = outline(curve, |point| point.band[1]);
        band.extend(outline(curve, |point| point.band[0]).into_iter().rev());
        sheet.area(band, tint(stroke.color, 0.11));
    }
    for (curve, stroke) in curves {
        sheet.line(outline(curve, |point| point.reached), *stroke);
    }
}

/// Returns the first time at which a curve has this fraction of its final value.
fn time_to(curve: &Curve, fraction: f64) -> f64 {
    let last = curve.points.last().map_or(0.0, |point| point.reached);
    let found = curve.points.iter().find(|point| point.reached >= fraction * last);
    found.map_or(0.0, |point| point.time_ns as f64)
}

/// Returns a logarithmic axis from before the curves start to rise until after their last step.
fn log_time_axis(curves: &[(&Curve, Stroke)]) -> Axis {
    let times = |fraction| curves.iter().map(move |(curve, _)| time_to(curve, fraction));
    let high = 1.5 * times(1.0).fold(1e6, f64::max);
    let low = times(0.05).fold(high / 20.0, f64::min).max(high / 1e5);
    let ticks = LOG_TICKS.map(|ms| ms * 1e6).into_iter().filter(|at| (low..=high).contains(at));
    let ticks = ticks.map(|at| (libm::log(at), tick_label(at, Unit::Nanoseconds))).collect();
    Axis { low: libm::log(low), high: libm::log(high), ticks, log: true }
}

/// Returns a logarithmic axis from 100% down to below the smallest fraction not yet reached. Its
/// bottom edge stands for zero.
fn tail_axis(curves: &[(&Curve, Stroke)]) -> Axis {
    let left = curves.iter().flat_map(|(curve, _)| &curve.points).map(|point| 1.0 - point.reached);
    let least = left.filter(|left| *left > 0.0).fold(0.1, f64::min);
    let decades = (libm::ceil(-libm::log10(least / 2.0)) as i32).min(7);
    let tick = |decade: i32| {
        let fraction = libm::pow(10.0, f64::from(-decade));
        (libm::log(fraction), tick_label(fraction, Unit::Share))
    };
    let mut ticks: Vec<(f64, String)> = (0..=decades).rev().map(tick).collect();
    "none".clone_into(&mut ticks[0].1);
    Axis { low: ticks[0].0, high: 0.0, ticks, log: true }
}
