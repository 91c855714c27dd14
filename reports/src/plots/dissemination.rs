//! Plots dissemination curves on shared axes. The upper panel shows the nodes reached. The lower
//! panel shows the nodes not yet reached on logarithmic axes, where stragglers are visible.

use indexmap::IndexSet;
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
        let grid = grid(&self.curves);
        let has_bands = grid.is_none();
        let (curves, legend) = grid.unwrap_or_else(|| {
            let named = curves.iter().filter(|_| count > 1);
            let legend = named.map(|(curve, stroke)| legend_entry(*stroke, &curve.label)).collect();
            (curves, legend)
        });
        let title = format!("{} dissemination", capitalized(&self.message));
        let mut subtitle = "Lines pool all runs.".to_owned();
        if has_bands {
            subtitle += " Bands span the middle 80% of runs.";
        }
        if curves.len() < count {
            subtitle += &format!(" {shown} of {count} settings are shown.");
        }
        let mut sheet = Sheet::new();
        sheet.header(&title, &subtitle, &legend);
        if !has_bands {
            sheet.series =
                curves.iter().map(|(c, stroke)| (stroke.color, c.label.clone())).collect();
        }

        let end = 1.15 * curves.iter().map(|(curve, _)| bulk_end(curve)).fold(1e6, f64::max);
        let (time, unit) = Axis::time(0.0, end, 5);
        let (log_time, tail) = (log_time_axis(&curves), tail_axis(&curves));
        let left = left_margin([&Axis::percent(), &tail]);
        let since = format!("time since the {}", self.message);
        let (x, y) = (format!("{since} ({unit})"), (Axis::percent(), "nodes reached"));
        let panel = sheet.panel(left, (time, Some(&x)), y, &Annotations::NONE, 150.0);
        draw(&mut sheet, &curves, has_bands, end, |time, reached| panel.at(time, reached));

        let end = libm::exp(log_time.high);
        let (x, y) = (format!("{since} (log scale)"), (tail, "nodes not yet reached (log scale)"));
        let panel = sheet.panel(left, (log_time, Some(&x)), y, &Annotations::NONE, 150.0);
        // The logarithm of zero is clamped to the edge of the panel.
        let at =
            |time, reached: f64| panel.at(libm::log(time), libm::log((1.0 - reached).max(0.0)));
        draw(&mut sheet, &curves, has_bands, end, at);

        let caption = "A long plateau in the lower panel shows nodes that gossip missed and that wait for a \
                   push/pull sync. A line that never drops to the bottom shows nodes that were \
                   never reached.";
        Plot::new("dissemination".to_owned(), title, caption, sheet)
    }
}

type Legend = Vec<(Swatch, String)>;

fn legend_entry(stroke: Stroke, label: &str) -> (Swatch, String) {
    (Swatch::Line(stroke), shorten(label, Font::TEXT, WIDTH - 2.0 * EDGE - 30.0))
}

/// Styles all combinations of two settings: the first selects the color and the second the dashes.
/// Returns `None` for any other curves, or if there are too many values.
fn grid(curves: &[Curve]) -> Option<(Vec<(&Curve, Stroke)>, Legend)> {
    const DASHES: [Option<(f64, f64)>; 3] = [Some((1.5, 2.5)), Some((6.0, 3.5)), None];
    let pairs: Vec<_> = curves.iter().map(|c| c.label.split_once(", ")).collect::<Option<_>>()?;
    let (colors, styles): (IndexSet<&str>, IndexSet<&str>) = pairs.iter().copied().unzip();
    let dashes = &DASHES[DASHES.len().checked_sub(styles.len())?..];
    let fits = (2..COLORS.len()).contains(&colors.len()) && styles.len() > 1;
    if !fits || colors.len() * styles.len() != curves.len() {
        return None;
    }
    let stroke = |color, dash| Stroke { color, width: 1.8, dash };
    let styled = curves.iter().zip(&pairs).map(|(curve, (color, style))| {
        let (Rgb(r, g, b), style) =
            (COLORS[colors.get_index_of(color)?], styles.get_index_of(style)?);
        // Tooltips tell curves apart by color, so each gets an invisibly different one.
        Some((curve, stroke(Rgb(r, g, b + style as u8), dashes[style])))
    });
    let by_color = colors.iter().zip(COLORS).map(|(label, c)| legend_entry(stroke(c, None), label));
    let by_dash = styles.iter().zip(dashes).map(|(label, d)| legend_entry(stroke(INK, *d), label));
    Some((styled.collect::<Option<_>>()?, by_dash.chain(by_color).collect()))
}

/// Returns the time by which the bulk of the nodes has been reached. Gossip spreads exponentially,
/// so a node that takes twice as long as three quarters of them belongs to the tail.
fn bulk_end(curve: &Curve) -> f64 {
    let ends = [curve.points.first(), curve.points.last()];
    let [first, last] = ends.map(|point| point.map_or(0.0, |point| point.reached));
    let time_of = |fraction: f64| time_to(curve, (first + fraction * (last - first)) / last);
    time_of(0.99).min(2.0 * time_of(0.75))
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
    has_bands: bool,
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
    for (curve, stroke) in curves.iter().filter(|_| has_bands) {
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

#[cfg(test)]
mod tests {
    use super::*;

    fn curve(label: &str, steps: &[(u64, f64)]) -> Curve {
        let point =
            |&(time_ns, reached): &(u64, f64)| Point { time_ns, reached, band: [reached; 2] };
        Curve { label: label.to_owned(), points: steps.iter().map(point).collect() }
    }

    #[test]
    fn a_long_tail_does_not_stretch_the_linear_panel() {
        assert_eq!(bulk_end(&curve("", &[(0, 0.0), (400, 0.6), (700, 1.0)])), 700.0);
        assert_eq!(
            bulk_end(&curve("", &[(0, 0.0), (400, 0.6), (700, 0.9), (60_000, 1.0)])),
            1400.0
        );
    }

    #[test]
    fn two_settings_select_the_color_and_the_dashes() {
        let curves =
            ["a 1, b 1", "a 1, b 2", "a 2, b 1", "a 2, b 2"].map(|l| curve(l, &[(0, 1.0)]));
        let (styled, legend) = grid(&curves).expect("the curves form a grid");
        let styles: Vec<_> = styled.iter().map(|(_, s)| (s.color.0, s.dash.is_some())).collect();
        let [blue, red] = [BLUE.0, VERMILION.0];
        assert_eq!(styles, [(blue, true), (blue, false), (red, true), (red, false)]);
        assert!(legend.iter().map(|entry| &entry.1).eq(["b 1", "b 2", "a 1", "a 2"]));
        assert!(grid(&curves[..3]).is_none());
    }
}
