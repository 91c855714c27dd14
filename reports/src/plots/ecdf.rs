//! Cumulative distributions of times: the share of crashes that the first node, and all nodes, had
//! detected by then; the share of members held failed that were taken back. Curves end below 100 %
//! if some never were.

use wavetank_protocol::Nanos;

use super::{
    input::Inputs,
    sheet::{Annotations, BLUE, Panel, Sheet, Stroke, Swatch, VERMILION, left_margin},
    spread::decimate,
    ticks::{Axis, duration_text},
};

/// Draws the plot; `None` without samples.
pub(super) fn sheet(inputs: &Inputs) -> Option<Sheet> {
    let (first, all) = (&inputs.detection_first, &inputs.detection_all);
    let crashes = first.len().max(all.len());
    if crashes == 0 {
        return None;
    }
    let found = first.iter().chain(all).filter_map(|v| *v).max();
    let marks = inputs.plan_facts.suspicion.map_or(vec![], |(min, max)| {
        let mut marks = vec![(min, "least suspicion time")];
        if max > min {
            marks.push((max, "greatest suspicion time"));
        }
        marks
    });
    // A greatest suspicion time far beyond everything observed would leave the curves little room.
    let longest = found.unwrap_or(0).max(1);
    let marks: Vec<_> =
        marks.into_iter().filter(|m| found.is_none() || m.0 <= longest * 2).collect();
    let end = marks.iter().map(|m| m.0).max().unwrap_or(0).max(longest) as f64 * 1.06;

    let by_first = Stroke::solid(BLUE, 2.5);
    let by_all = Stroke::dashed(VERMILION, 2.5, 9.0, 3.5);
    let mut legend = Vec::new();
    if !first.is_empty() {
        legend.push((Swatch::Line(by_first), "declared dead by the first node".to_string()));
    }
    if !all.is_empty() {
        legend.push((Swatch::Line(by_all), "held dead by all live, reachable members".to_string()));
    }
    let mut sheet = Sheet::new();
    let many = if crashes == 1 { "1 crash".into() } else { format!("{crashes} crashes") };
    let runs = if inputs.runs == 1 { "1 run".into() } else { format!("{} runs", inputs.runs) };
    let by_first_words = words(first, "a first node declared", "never declared");
    let by_all_words = words(all, "all knew of", "never known to all");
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
    let y_title = "share of crashes detected by then";
    let panel =
        sheet.panel(left_margin([&y]), (x, Some(&title)), (y, y_title), &annotations, 190.0);
    for (samples, stroke) in [(first, by_first), (all, by_all)] {
        if !samples.is_empty() {
            sheet.line(ecdf_points(&panel, samples, end), stroke);
        }
    }
    Some(sheet)
}

/// Draws how soon Serf's members took back a member that they held failed; `None` without samples.
pub(super) fn reconnects(inputs: &Inputs, title: &str) -> Option<Sheet> {
    let samples = &inputs.reconnects;
    let occasions = match samples.len() {
        0 => return None,
        1 => "1 return".into(),
        n => format!("{n} returns"),
    };
    let runs = if inputs.runs == 1 { "1 run".into() } else { format!("{} runs", inputs.runs) };
    let last = samples.iter().filter_map(|v| *v).max().unwrap_or(inputs.simulated).max(1);
    let end = last as f64 * 1.06;
    let mut sheet = Sheet::new();
    let words = words(samples, "somebody reached", "never reached");
    sheet.header(title, &format!("{occasions} in {runs}; {words}."), &[]);
    let (x, unit) = Axis::time(0.0, end, 5);
    let x_title = format!("time since the member could be reached again ({unit})");
    let (y, y_title) = (Axis::percent(), "share of members taken back by then");
    let annotations = Annotations { named: &[], shows_words: false };
    let panel =
        sheet.panel(left_margin([&y]), (x, Some(&x_title)), (y, y_title), &annotations, 190.0);
    sheet.line(ecdf_points(&panel, samples, end), Stroke::solid(BLUE, 2.5));
    Some(sheet)
}

/// How soon half of all crashes are known to all.
pub(super) fn finding(inputs: &Inputs) -> String {
    match (inputs.detection_all.len(), median(&inputs.detection_all)) {
        (0, _) => "How soon a crash is detected".to_owned(),
        (1, Some(after)) => format!("All know of the crash after {}", duration_text(after)),
        (1, None) => "Not all know of the crash".to_owned(),
        (_, Some(after)) => {
            format!("Half of the crashes are known to all within {}", duration_text(after))
        }
        (_, None) => "Most crashes are not known to all".to_owned(),
    }
}

/// How soon half of those held failed were taken back.
pub(super) fn finding_of_reconnects(inputs: &Inputs) -> String {
    match median(&inputs.reconnects) {
        Some(after) => {
            format!("Half of those held failed are taken back within {}", duration_text(after))
        }
        None => "Most of those held failed are not taken back".to_owned(),
    }
}

/// The median of ascending samples, as reports have it. Where just half of them happened it is the
/// last of these. `None` if fewer did, or without samples.
fn median(samples: &[Option<Nanos>]) -> Option<Nanos> {
    let at = |index: usize| samples.get(index).copied().flatten();
    let lower = at(samples.len().saturating_sub(1) / 2)?;
    Some(lower.midpoint(at(samples.len() / 2).unwrap_or(lower)))
}

/// The steps of a curve of shares; absent samples are never reached.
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

/// The time of the last sample in words, or how many never happened.
fn words(samples: &[Option<Nanos>], done: &str, not_done: &str) -> String {
    let missing = samples.iter().filter(|v| v.is_none()).count();
    let not_done = format!("{} {not_done}", if missing == 1 { "was" } else { "were" });
    let last = samples.iter().filter_map(|v| *v).max();
    match (missing, last) {
        (0, Some(only)) if samples.len() == 1 => format!("{done} it after {}", duration_text(only)),
        (0, Some(last)) => format!("{done} each within {}", duration_text(last)),
        (0, None) => "not measured".into(),
        (missing, _) => format!("{missing} {not_done}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_title_has_the_median_of_the_report() {
        const SECOND: Nanos = 1_000_000_000;
        let title = |detection_all: &[Option<Nanos>]| {
            finding(&Inputs { detection_all: detection_all.to_vec(), ..Inputs::default() })
        };
        let [seven, eleven] = [7, 11].map(|seconds| Some(seconds * SECOND));
        assert_eq!(title(&[seven, eleven]), "Half of the crashes are known to all within 9.00 s");
        assert_eq!(title(&[seven, None]), "Half of the crashes are known to all within 7.00 s");
        assert_eq!(title(&[seven, None, None]), "Most crashes are not known to all");
    }
}
