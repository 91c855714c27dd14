//! Cumulative distributions of failure detection and reconnect times. A curve ends below 100% if
//! some samples never completed.

use wavetank_protocol::Nanos;

use super::{
    Plot,
    input::Inputs,
    sheet::{Annotations, BLUE, Panel, Sheet, Stroke, Swatch, VERMILION, left_margin},
    spread::decimate,
    ticks::{Axis, duration_text},
};
use crate::units::plural;

/// Draws the plot; `None` without samples.
pub(super) fn sheet(inputs: &Inputs) -> Option<Sheet> {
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
    let by_first_words = words(first, "first detection", "never detected");
    let by_all_words = words(all, "detection by all nodes", "never detected by all nodes");
    let subtitle = format!("{many} in {runs}; {by_first_words}; {by_all_words}.");
    sheet.header(&finding(inputs), &subtitle, &legend);
    let (x, unit) = Axis::time(0.0, end, 5);
    let title = format!("time since the crash ({unit})");
    let y = Axis::percent();
    let words: Vec<_> = marks
        .iter()
        .map(|(at, name)| (*at as f64, format!("{name} {}", duration_text(*at))))
        .collect();
    let annotations = Annotations { named: &words, shows_words: true };
    let y_title = "crashes detected";
    let panel =
        sheet.panel(left_margin([&y]), (x, Some(&title)), (y, y_title), &annotations, 190.0);
    for (samples, stroke) in [(first, by_first), (all, by_all)] {
        if !samples.is_empty() {
            sheet.line(ecdf_points(&panel, samples, end), stroke);
        }
    }
    Some(sheet)
}

/// Plots how long failed Serf members took to reconnect. Returns `None` if there are no samples.
pub(super) fn reconnects(inputs: &Inputs) -> Option<Plot> {
    let samples = &inputs.reconnects;
    if samples.is_empty() {
        return None;
    }
    let title = match median(samples) {
        Some(after) => format!("Median reconnect time is {}", duration_text(after)),
        None => "Most failed members never reconnect".to_owned(),
    };
    let occasions = plural(samples.len(), "returning member");
    let runs = plural(inputs.runs, "run");
    let last = samples.iter().filter_map(|v| *v).max().unwrap_or(inputs.simulated).max(1);
    let end = last as f64 * 1.06;
    let mut sheet = Sheet::new();
    let words = words(samples, "reconnection", "never reconnected");
    sheet.header(&title, &format!("{occasions} in {runs}; {words}."), &[]);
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

/// Returns a title with the median time until all nodes detect a crash.
pub(super) fn finding(inputs: &Inputs) -> String {
    match (inputs.detection_all.len(), median(&inputs.detection_all)) {
        (0, _) => "Failure detection time".to_owned(),
        (1, Some(after)) => format!("All nodes detect the crash within {}", duration_text(after)),
        (1, None) => "Some nodes never detect the crash".to_owned(),
        (_, Some(after)) => {
            format!("Median failure detection time is {}", duration_text(after))
        }
        (_, None) => "Most crashes are never detected by all nodes".to_owned(),
    }
}

/// Returns the median of sorted samples, as computed in reports. If exactly half are missing,
/// returns the largest finite sample. Returns `None` if more are missing or there are no samples.
fn median(samples: &[Option<Nanos>]) -> Option<Nanos> {
    let at = |index: usize| samples.get(index).copied().flatten();
    let lower = at(samples.len().saturating_sub(1) / 2)?;
    Some(lower.midpoint(at(samples.len() / 2).unwrap_or(lower)))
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

/// Describes the slowest sample, or counts the missing ones.
fn words(samples: &[Option<Nanos>], done: &str, not_done: &str) -> String {
    let missing = samples.iter().filter(|v| v.is_none()).count();
    let not_done = format!("{} {not_done}", if missing == 1 { "was" } else { "were" });
    let last = samples.iter().filter_map(|v| *v).max();
    match (missing, last) {
        (0, Some(only)) if samples.len() == 1 => format!("{done} took {}", duration_text(only)),
        (0, Some(last)) => format!("{done} took up to {}", duration_text(last)),
        (0, None) => "not measured".into(),
        (missing, _) => format!("{missing} {not_done}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_title_shows_the_same_median_as_the_report() {
        const SECOND: Nanos = 1_000_000_000;
        let title = |detection_all: &[Option<Nanos>]| {
            finding(&Inputs { detection_all: detection_all.to_vec(), ..Inputs::default() })
        };
        let [seven, eleven] = [7, 11].map(|seconds| Some(seconds * SECOND));
        assert_eq!(title(&[seven, eleven]), "Median failure detection time is 9.00s");
        assert_eq!(title(&[seven, None]), "Median failure detection time is 7.00s");
        assert_eq!(title(&[seven, None, None]), "Most crashes are never detected by all nodes");
    }
}
