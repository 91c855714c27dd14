//! Plots gauges over the whole run, with one panel per curve. The line is the mean over runs, and
//! the band spans the minimum and maximum.

use wavetank_protocol::Nanos;

use super::{
    Plot,
    input::{Inputs, Series},
    sheet::{Annotations, Rgb, Sheet, Stroke, Swatch, left_margin, tint},
    steps::{self, Bin},
    ticks::Axis,
};

/// Bins over the run.
const BINS: usize = 180;

/// A curve with its label and color.
#[derive(Clone, Copy)]
pub(super) struct LevelCurve<'a> {
    /// The curve's name in the report.
    pub curve: &'a str,
    /// The y-axis title.
    pub y: &'a str,
    pub color: Rgb,
    /// Whether values are whole numbers, and so are the ticks.
    pub whole: bool,
    /// The scale factor for values: 100 to show fractions as percentages.
    pub factor: f64,
}

/// Returns an unscaled curve of whole numbers.
pub(super) const fn level<'a>(curve: &'a str, y: &'a str, color: Rgb) -> LevelCurve<'a> {
    LevelCurve { curve, y, color, whole: true, factor: 1.0 }
}

/// Draws the curves that are not always 0; `None` if there are none.
pub(super) fn nonzero(
    inputs: &Inputs,
    name: &str,
    title: &str,
    caption: &str,
    levels: &[LevelCurve],
) -> Option<Plot> {
    let shown = levels.iter().copied().filter(|level| inputs.is_ever_nonzero(level.curve));
    plot(inputs, name, title, caption, &shown.collect::<Vec<_>>())
}

/// Draws the curves that the report has; `None` if it has none of them.
pub(super) fn plot(
    inputs: &Inputs,
    name: &str,
    title: &str,
    caption: &str,
    levels: &[LevelCurve],
) -> Option<Plot> {
    let present: Vec<_> = levels.iter().filter(|l| !inputs.curve(l.curve).is_empty()).collect();
    if present.is_empty() || inputs.simulated == 0 {
        return None;
    }
    let mut sheet = Sheet::new();
    let first = &present[0];
    let mean = Stroke::solid(first.color, 2.0);
    let legend = if inputs.runs > 1 {
        let until = if inputs.has_early_end(first.curve) { " (some ended early)" } else { "" };
        let words = format!("mean and range of {} runs{until}", inputs.runs);
        vec![(Swatch::Band(mean, tint(first.color, 0.3)), words)]
    } else {
        vec![(Swatch::Line(mean), "this run".to_string())]
    };
    sheet.header(title, "", &legend);
    let (panel_height, ticks) = if present.len() == 1 { (150.0, 4) } else { (78.0, 2) };
    let bins: Vec<_> =
        present.iter().map(|l| pooled(inputs.curve(l.curve), inputs.simulated, l.factor)).collect();
    let axes: Vec<_> = present
        .iter()
        .zip(&bins)
        .map(|(level, bins)| {
            let high = bins.iter().map(|b| b.max).fold(0.0, f64::max);
            Axis::from_zero(high, ticks, level.whole)
        })
        .collect();
    let left = left_margin(&axes);
    let last = present.len() - 1;
    for (i, ((level, bins), y)) in present.iter().zip(&bins).zip(axes).enumerate() {
        let (x, unit) = Axis::time(0.0, inputs.simulated as f64, 6);
        let x_title = format!("simulated time ({unit})");
        let x_title = (i == last).then_some(x_title.as_str());
        let annotations = Annotations { named: &inputs.common_entries, shows_words: i == 0 };
        let panel = sheet.panel(left, (x, x_title), (y, level.y), &annotations, panel_height);
        let points = |value: fn(&Bin) -> f64| -> Vec<(f64, f64)> {
            let end = inputs.simulated as f64;
            let middle = |i: usize| (i as f64 + 0.5) / BINS as f64 * end;
            bins.iter().enumerate().map(|(i, b)| panel.at(middle(i), value(b))).collect()
        };
        let (upper, mean, lower) = (points(|b| b.max), points(|b| b.mean), points(|b| b.min));
        let band = upper.into_iter().chain(lower.into_iter().rev()).collect();
        sheet.area(band, tint(level.color, 0.3));
        sheet.line(mean, Stroke::solid(level.color, 1.8));
    }
    Some(Plot::new(name.into(), title.into(), caption, sheet))
}

/// Returns each bin's mean, minimum and maximum over the runs that had not yet ended.
fn pooled(series: &[Series], end: Nanos, factor: f64) -> Vec<Bin> {
    let end = end as f64;
    let runs: Vec<_> =
        series.iter().map(|s| (s.end as f64, steps::bins(s.points, end, BINS))).collect();
    (0..BINS)
        .map(|i| {
            let start = i as f64 / BINS as f64 * end;
            let runs = runs.iter().filter(|run| run.0 > start).map(|run| run.1[i]);
            let count = runs.clone().count().max(1) as f64;
            Bin {
                mean: factor * runs.clone().map(|bin| bin.mean).sum::<f64>() / count,
                min: factor * runs.clone().map(|bin| bin.min).fold(f64::INFINITY, f64::min),
                max: factor * runs.map(|bin| bin.max).fold(0.0, f64::max),
            }
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_contributes_to_bins_only_until_it_ends() {
        let [short, long] = [[(0, 8.0)], [(0, 2.0)]];
        let series = [Series { end: 500, points: &short }, Series { end: 1000, points: &long }];
        let bins = pooled(&series, 1000, 1.0);
        let rounded = |bin: &Bin| [bin.mean, bin.min, bin.max].map(f64::round);
        assert_eq!(rounded(&bins[BINS / 2 - 1]), [5.0, 2.0, 8.0]);
        assert_eq!(rounded(&bins[BINS / 2]), [2.0; 3]);
    }
}
