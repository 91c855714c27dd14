//! Cumulative distributions of failure detection and reconnect times. A curve ends below 100% if
//! some samples never completed.

use wavetank_protocol::Nanos;

use super::{
    Plot,
    input::Inputs,
    sheet::{Annotations, BLUE, Panel, Sheet, Stroke, Swatch, VERMILION, left_margin},
    ticks::{Axis, duration_text},
};
use crate::units::plural;

/// Plots how long crashes took to detect. Returns `None` if there are no samples.
pub(super) fn detection(inputs: &Inputs) -> Option<Plot> {
    let (first, all) = (&inputs.detection_first, &inputs.detection_all);
    let crashes = first.len().max(all.len());
    if crashes == 0 {
        return None;
    }
    let found = first.iter().chain(all).filter_map(|v| *v).max();
    let marks = inputs.plan_facts.suspicion.map_or(vec![], |(min, max)| {
        let mut marks = vec![(min, "min suspicion timeout")];
        if max > min {
            marks.push((max, "max suspicion timeout"));
        }
        marks
    });
    // A suspicion timeout far beyond the observed times would compress the curves.
    let longest = found.unwrap_or(0).max(1);
    let marks: Vec<_> =
        marks.into_iter().filter(|m| found.is_none() || m.0 <= longest * 2).collect();
    let end = marks.iter().map(|m| m.0).max().unwrap_or(0).max(longest) as f64 * 1.06;

    let by_first = Stroke::solid(BLUE, 2.5);
    let by_all = Stroke::dashed(VERMILION, 2.5, 9.0, 3.5);
    let mut legend = Vec::new();
    if !first.is_empty() {
        legend.push((Swatch::Line(by_first), "first node marks it dead".to_string()));
    }
    if !all.is_empty() {
        legend.push((Swatch::Line(by_all), "all reachable nodes mark it dead".to_string()));
    }
    let mut sheet = Sheet::new();
    let many = plural(crashes, "crash");
    let runs = plural(inputs.runs, "run");
    let title = "Failure detection";
    sheet.header(title, &format!("{many} in {runs}."), &legend);
    let (x, unit) = Axis::time(0.0, end, 5);
    let x_title = format!("time since the crash ({unit})");
    let y = Axis::percent();
    let words: Vec<_> = marks
        .iter()
        .map(|(at, name)| (*at as f64, format!("{name} {}", duration_text(*at))))
        .collect();
    let annotations = Annotations { named: &words, shows_words: true };
    let y_title = "crashes detected";
    let panel =
        sheet.panel(left_margin([&y]), (x, Some(&x_title)), (y, y_title), &annotations, 190.0);
    for (samples, stroke) in [(first, by_first), (all, by_all)] {
        if !samples.is_empty() {
            sheet.line(ecdf_points(&panel, samples, end), stroke);
        }
    }
    let caption = "A curve ends below 100% if some crashes were never detected.";
    Some(Plot::new("detection".into(), title.into(), caption, sheet))
}

/// Plots how long failed Serf members took to reconnect. Returns `None` if there are no samples.
pub(super) fn reconnects(inputs: &Inputs) -> Option<Plot> {
    let samples = &inputs.reconnects;
    if samples.is_empty() {
        return None;
    }
    let title = "Reconnect time".to_owned();
    let occasions = plural(samples.len(), "returning member");
    let runs = plural(inputs.runs, "run");
    let last = samples.iter().filter_map(|v| *v).max().unwrap_or(inputs.simulated).max(1);
    let end = last as f64 * 1.06;
    let mut sheet = Sheet::new();
    sheet.header(&title, &format!("{occasions} in {runs}."), &[]);
    let (x, unit) = Axis::time(0.0, end, 5);
    let x_title = format!("time since the member became reachable ({unit})");
    let (y, y_title) = (Axis::percent(), "members reconnected");
    let annotations = Annotations::NONE;
    let panel =
        sheet.panel(left_margin([&y]), (x, Some(&x_title)), (y, y_title), &annotations, 190.0);
    sheet.line(ecdf_points(&panel, samples, end), Stroke::solid(BLUE, 2.5));
    let caption = "Time from the end of a partition or a restart until the first node that had marked the member failed \
        marks it alive again. The curve ends below 100% if some members never reconnected.";
    Some(Plot::new("reconnect".into(), title, caption, sheet))
}

/// Returns the steps of the cumulative distribution. Missing samples are never reached.
fn ecdf_points(panel: &Panel, samples: &[Option<Nanos>], end: f64) -> Vec<(f64, f64)> {
    let mut corners = vec![(0.0, 0.0)];
    let mut share = 0.0;
    for (i, time) in samples.iter().filter_map(|v| *v).enumerate() {
        corners.push((time as f64, share));
        share = (i + 1) as f64 / samples.len() as f64;
        corners.push((time as f64, share));
    }
    corners.push((end, share));
    decimate(corners.into_iter().map(|(t, v)| panel.at(t, v)))
}

/// Keeps only the first and last point in each half unit of width, since more are not visible.
fn decimate(points: impl Iterator<Item = (f64, f64)>) -> Vec<(f64, f64)> {
    let column = |x: f64| (x * 2.0).round() as i64;
    let mut kept: Vec<(f64, f64)> = Vec::new();
    for point in points {
        match kept.as_slice() {
            [.., a, b] if column(a.0) == column(point.0) && column(b.0) == column(point.0) => {
                if let Some(last) = kept.last_mut() {
                    *last = point;
                }
            }
            _ => kept.push(point),
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decimation_keeps_the_endpoints_and_thins_each_column() {
        let line: Vec<_> = (0..1000).map(|i| (f64::from(i) / 100.0, f64::from(i))).collect();
        let thinned = decimate(line.iter().copied());
        assert!(thinned.len() < 50);
        assert_eq!((thinned.first(), thinned.last()), (line.first(), line.last()));
    }
}
