//! Plots dissemination: the percentage of live, reachable nodes reached over time. Shows a thin
//! line per change and run, the median, the p10 to p90 band, and the formula from Serf's former
//! convergence simulator.

use std::collections::BTreeMap;

use super::{
    MAX_ENTRY_PLOTS, Plot,
    input::{ConvergenceFormula, Inputs, SpreadCurve},
    numbered,
    sheet::{Annotations, BLUE, INK, SEED_COLOR, Sheet, Stroke, Swatch, left_margin, tint},
    steps,
    ticks::{Axis, duration_text},
};
use crate::units::plural;

/// Maximum number of single curves that are drawn; more would hide each other.
const MAX_LINES: usize = 40;
/// Times at which runs are pooled.
const POOLED_POINTS: usize = 200;

/// The labels for the dissemination plots of one kind of message.
pub(super) struct SpreadKind<'a> {
    /// The file name, without an extension.
    pub name: &'a str,
    /// The x-axis title, the y-axis title, and a verb phrase for completion.
    pub words: [&'a str; 3],
    /// Whether the formula from Serf's convergence simulator applies.
    pub formula: bool,
    pub caption: &'a str,
}

impl SpreadKind<'_> {
    /// Returns one plot per timeline event.
    pub fn plots(
        &self,
        inputs: &Inputs,
        entries: &BTreeMap<String, Vec<SpreadCurve>>,
    ) -> Vec<Plot> {
        let [x, y, done] = self.words;
        let formula = inputs.plan_facts.convergence_formula.as_ref().filter(|_| self.formula);
        let shown = entries.iter().take(MAX_ENTRY_PLOTS).enumerate();
        let plots = shown.filter_map(|(i, (entry, all))| {
            let title = finding(entry, done, all);
            let undrawn = inputs.undrawn.get(entry.as_str()).copied().unwrap_or(0);
            let sheet = sheet(&SpreadLabels { title: &title, x, y, done, undrawn }, all, formula)?;
            Some(Plot::new(numbered(self.name, i), title, self.caption, sheet))
        });
        plots.collect()
    }
}

/// The labels of a dissemination plot.
struct SpreadLabels<'a> {
    /// The title, from [`finding`].
    pub title: &'a str,
    pub x: &'a str,
    pub y: &'a str,
    /// A verb phrase for completion, such as `reach all nodes`.
    pub done: &'a str,
    /// Number of changes without a curve.
    pub undrawn: u64,
}

/// Draws the plot; `None` without curves.
fn sheet(
    words: &SpreadLabels,
    spreads: &[SpreadCurve],
    formula: Option<&ConvergenceFormula>,
) -> Option<Sheet> {
    let (end, remark) = axis_end(spreads)?;
    let formula_end = formula.map_or(0.0, |f| f.time(0.99)).min(2.0 * end);
    let end = end.max(formula_end) * 1.04;

    let median = Stroke::solid(BLUE, 2.5);
    let formula_stroke = Stroke::dashed(INK, 1.5, 6.0, 4.0);
    let shown = spreads.len().min(MAX_LINES);
    let mut legend = Vec::new();
    if spreads.len() > 1 {
        // A run has a curve for each of its changes.
        let each = if shown < spreads.len() {
            format!("first {shown} curves")
        } else {
            "individual curves".into()
        };
        legend.push((Swatch::Line(Stroke::solid(SEED_COLOR, 1.0)), each));
        legend.push((Swatch::Band(median, tint(BLUE, 0.22)), "median, p10 to p90".into()));
    } else {
        legend.push((Swatch::Line(median), "this run".into()));
    }
    if formula.is_some() {
        legend.push((Swatch::Line(formula_stroke), "Serf's formula".into()));
    }

    let mut sheet = Sheet::new();
    sheet.header(words.title, &format!("{} {remark}", subtitle(words, spreads)), &legend);
    let (x, unit) = Axis::time(0.0, end, 5);
    let y = Axis::percent();
    let x_title = format!("{} ({unit})", words.x);
    let panel = sheet.panel(
        left_margin([&y]),
        (x, Some(&x_title)),
        (y, words.y),
        &Annotations::NONE,
        190.0,
    );

    let times: Vec<f64> =
        (0..=POOLED_POINTS).map(|i| end * i as f64 / POOLED_POINTS as f64).collect();
    let pooled: Vec<[f64; 3]> = times.iter().map(|t| quantiles_at(spreads, *t)).collect();
    if spreads.len() > 1 {
        let edge = |i: usize| move |(t, p): (&f64, &[f64; 3])| (*t, p[i]);
        let upper = times.iter().zip(&pooled).map(edge(2));
        let lower = times.iter().zip(&pooled).map(edge(0)).rev();
        sheet.area(upper.chain(lower).map(|(t, v)| panel.at(t, v)).collect(), tint(BLUE, 0.22));
        for spread in &spreads[..shown] {
            let line = outline(spread, end).into_iter().map(|(t, v)| panel.at(t, v));
            sheet.line(decimate(line), Stroke::solid(SEED_COLOR, 0.6));
        }
    }
    if let Some(formula) = formula {
        let line = times.iter().map(|t| panel.at(*t, formula.share(*t)));
        sheet.line(line.collect(), formula_stroke);
    }
    let line: Vec<_> = if spreads.len() > 1 {
        times.iter().zip(&pooled).map(|(t, p)| panel.at(*t, p[1])).collect()
    } else {
        decimate(outline(&spreads[0], end).into_iter().map(|(t, v)| panel.at(t, v)))
    };
    sheet.line(line, median);
    Some(sheet)
}

/// Returns the end of the time axis, and a note if some points are beyond it. One straggler that
/// waits for the next push/pull sync must not compress the rest of the plot.
fn axis_end(spreads: &[SpreadCurve]) -> Option<(f64, String)> {
    let last = spreads.iter().filter_map(|s| s.points.last()).map(|p| p.0).max()?;
    if last == 0 {
        // No node was reached.
        let left = spreads.iter().map(|s| s.time_left).max()?.max(1);
        return Some((left as f64, String::new()));
    }
    let most = |s: &SpreadCurve| {
        s.points
            .iter()
            .find(|p| p.1 >= 0.99 * member_count(s))
            .or(s.points.last())
            .map(|p| p.0 as f64)
    };
    let mut bulk: Vec<f64> = spreads.iter().filter_map(most).collect();
    bulk.sort_unstable_by(f64::total_cmp);
    let bulk = steps::quantile(&bulk, 0.9).max(1.0);
    if last as f64 <= 3.0 * bulk {
        return Some((last as f64, String::new()));
    }
    Some((2.0 * bulk, format!("The slowest nodes (up to {}) are off scale.", duration_text(last))))
}

/// Returns the title for a timeline event: `“update”: median time to reach all nodes is 575ms`.
/// `done` is a verb phrase such as `reach all nodes`.
fn finding(entry: &str, done: &str, spreads: &[SpreadCurve]) -> String {
    let times = completion_times(spreads);
    let middle = steps::quantile(&times, 0.5);
    let never = times.iter().filter(|t| t.is_infinite()).count();
    match (spreads.len(), middle.is_finite()) {
        (1, true) => format!("“{entry}”: took {} to {done}", duration_text(middle as u64)),
        (1, false) => format!("“{entry}”: failed to {done}"),
        (_, true) => {
            format!("“{entry}”: median time to {done} is {}", duration_text(middle as u64))
        }
        (many, false) if 2 * never == many => {
            format!("“{entry}”: failed to {done} in half of the cases")
        }
        (_, false) => format!("“{entry}”: failed to {done} in most cases"),
    }
}

/// Returns the sorted times to reach all nodes. A time is infinite if some node was never reached.
fn completion_times(spreads: &[SpreadCurve]) -> Vec<f64> {
    let all =
        |s: &SpreadCurve| s.points.iter().find(|p| p.1 >= member_count(s)).map(|p| p.0 as f64);
    let mut times: Vec<f64> = spreads.iter().map(|s| all(s).unwrap_or(f64::INFINITY)).collect();
    times.sort_unstable_by(f64::total_cmp);
    times
}

/// Returns the subtitle: the number of nodes, of changes, and of changes that never completed.
fn subtitle(words: &SpreadLabels, spreads: &[SpreadCurve]) -> String {
    let done = words.done;
    let never = completion_times(spreads).iter().filter(|t| t.is_infinite()).count();
    let least = spreads.iter().map(member_count).fold(f64::INFINITY, f64::min);
    let most = spreads.iter().map(member_count).fold(0.0, f64::max);
    let who = if least < most { format!("{least:.0} to {most:.0}") } else { format!("{most:.0}") };
    let many = spreads.len();
    let missed =
        if never > 0 && many > 1 { format!("{never} failed to {done}.") } else { String::new() };
    let times = match words.undrawn {
        0 if many == 1 => String::new(),
        0 => format!(", {many} occurrences"),
        more => format!(", {many} of {} occurrences shown", many as u64 + more),
    };
    format!("{}{times}. {missed}", plural(who, "live, reachable node"))
}

/// The number of live, reachable members; if that is unknown, the largest value of the curve.
fn member_count(spread: &SpreadCurve) -> f64 {
    if spread.members > 0 {
        spread.members as f64
    } else {
        spread.points.iter().map(|p| p.1).fold(1.0, f64::max)
    }
}

/// 10th percentile, median and 90th percentile of the fractions at a time.
fn quantiles_at(spreads: &[SpreadCurve], time: f64) -> [f64; 3] {
    let mut shares: Vec<f64> =
        spreads.iter().map(|s| steps::at(s.points, time) / member_count(s)).collect();
    shares.sort_unstable_by(f64::total_cmp);
    [0.1, 0.5, 0.9].map(|q| steps::quantile(&shares, q))
}

/// The corners of the step function up to `end`.
fn outline(spread: &SpreadCurve, end: f64) -> Vec<(f64, f64)> {
    let mut corners = Vec::new();
    let mut value = 0.0;
    for (time, next) in spread.points {
        corners.push((*time as f64, value));
        value = next / member_count(spread);
        corners.push((*time as f64, value));
    }
    corners.push((end, value));
    corners
}

/// Keeps only the first and last point in each half unit of width, since more are not visible.
pub(super) fn decimate(points: impl Iterator<Item = (f64, f64)>) -> Vec<(f64, f64)> {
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
    use wavetank_protocol::time::SECOND;

    use super::*;

    #[test]
    fn a_straggler_is_noted_but_does_not_stretch_the_axis() {
        let spread = |last| [(0, 98.0), (1_000, 99.0), (last, 100.0)];
        let (near, far) = (spread(2_000), spread(30_000_000_000));
        let curve = |points| SpreadCurve { time_left: SECOND, members: 100, points };
        assert_eq!(axis_end(&[curve(&near)]), Some((2_000.0, String::new())));
        let (end, words) = axis_end(&[curve(&far)]).expect("the curve has points");
        assert_eq!((end, words.contains("30.0s")), (2_000.0, true));
        assert_eq!(axis_end(&[]), None);
        let nobody_reached = [curve(&[(0, 1.0)])];
        assert_eq!(axis_end(&nobody_reached), Some((1e9, String::new())));
    }

    #[test]
    fn the_title_says_most_only_for_more_than_half() {
        let (full, short) = ([(500_000_000, 2.0)], [(500_000_000, 1.0)]);
        let title = |never: usize, many: usize| {
            let points = |i| if i < never { &short } else { &full };
            let curve = |i| SpreadCurve { time_left: SECOND, members: 2, points: points(i) };
            finding("up", "reach all nodes", &(0..many).map(curve).collect::<Vec<_>>())
        };
        assert_eq!(title(1, 3), "“up”: median time to reach all nodes is 500ms");
        assert_eq!(title(1, 2), "“up”: failed to reach all nodes in half of the cases");
        assert_eq!(title(2, 3), "“up”: failed to reach all nodes in most cases");
    }

    #[test]
    fn decimation_keeps_the_endpoints_and_thins_each_column() {
        let line: Vec<_> = (0..1000).map(|i| (f64::from(i) / 100.0, f64::from(i))).collect();
        let thinned = decimate(line.iter().copied());
        assert!(thinned.len() < 50);
        assert_eq!((thinned.first(), thinned.last()), (line.first(), line.last()));
    }
}
