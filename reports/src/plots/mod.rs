//! SVG and PNG plots for runs, sweeps, comparisons and searches, with no dependency on system fonts
//! or libraries.
//!
//! A plot is built as a list of marks on a phone-width sheet, then rendered by one of two backends.
//! Colors also differ in lightness, so plots are readable in grayscale. Legends go above the data.
//! Output is deterministic.

#![cfg_attr(
    target_arch = "wasm32",
    allow(dead_code, reason = "the playground draws its own plots")
)]

pub(crate) mod bands;
pub(crate) mod dissemination;
pub(crate) mod dots;
#[cfg_attr(target_arch = "wasm32", path = "draw_wasm.rs")]
mod draw;
mod ecdf;
mod frames;
pub mod front;
pub(crate) mod heat;
mod input;
mod lanes;
mod levels;
mod locks;
pub(crate) mod marker;
mod png;
mod roles;
pub(crate) mod scale;
mod serf;
pub mod sheet;
mod stack;
mod stages;
pub(crate) mod steps;
pub mod ticks;

pub use input::{ConvergenceFormula, FaultLength, Inputs, PlanFacts, Series};
pub use locks::Locks;

use wavetank_sim_core::metrics;

use crate::report::{dissemination::Curves, stages::Stages};
use levels::{LevelCurve, level};
use sheet::{BLUE, ORANGE, Sheet, VERMILION};

/// A finished plot.
#[derive(Clone, Debug, PartialEq)]
pub struct Plot {
    /// File name without extension, unique within a report.
    pub name: String,
    /// The title.
    pub title: String,
    /// A short explanation of how to read the plot.
    pub caption: String,
    /// The plot as an SVG document that scales to the width it is given.
    pub svg: String,
    /// The axes and series as JSON, used for tooltips in the HTML report.
    pub(crate) frames: String,
    /// Whether the HTML report always collapses the plot.
    pub(crate) is_diagnostic: bool,
    sheet: Sheet,
}

impl Plot {
    /// Renders a sheet.
    pub fn new(name: String, title: String, caption: impl Into<String>, sheet: Sheet) -> Self {
        Self {
            svg: draw::svg(&sheet, &name, &title),
            frames: frames::json(&sheet),
            name,
            title,
            caption: caption.into(),
            is_diagnostic: false,
            sheet,
        }
    }

    /// Returns the SVG without its title, for an HTML report that has its own heading.
    pub(crate) fn untitled(&self) -> String {
        draw::untitled(&self.sheet, &self.svg)
    }
}

/// Renders the plot as a PNG that is 400 times `scale` pixels wide. `scale` is clamped to 1 through
/// 8.
pub fn png(plot: &Plot, scale: u32) -> Vec<u8> {
    draw::png(&plot.sheet, &plot.name, scale)
}

/// Returns the marker text that Wavetank embeds in the plot file `name` (without extension). An
/// existing file is overwritten only if it contains this signature.
pub fn signature(name: &str) -> String {
    let plain = |c: char| if c.is_ascii_graphic() { c } else { '-' };
    format!("(wavetank: {})", name.chars().map(plain).collect::<String>())
}

/// Returns every plot that has data, starting with those that bear most on the scenario.
pub fn all(inputs: &Inputs) -> Vec<Plot> {
    let mut plots: Vec<Plot> = inputs.locks.iter().map(Locks::plot).collect();
    plots.extend(inputs.stages.iter().map(Stages::plot));
    plots.extend(inputs.roles.iter().map(roles::Roles::plot));
    plots.extend(false_positives(inputs));
    plots.extend(inputs.pooled.iter().map(Curves::plot));
    plots.extend(ecdf::detection(inputs));
    let caption = "A record is one node's view of another node. Each panel has its own scale.";
    let records = [
        level("suspect", "suspect records", ORANGE),
        level("dead", "dead or left records", VERMILION),
    ];
    plots.extend(levels::nonzero(inputs, "records", "Suspect and dead members", caption, &records));
    plots.extend(ecdf::reconnects(inputs));
    plots.extend(stack::plot(inputs));
    plots.extend(diagnostics(inputs).into_iter().map(|plot| Plot { is_diagnostic: true, ..plot }));
    plots
}

/// Plots the internal state of the protocols.
fn diagnostics(inputs: &Inputs) -> Vec<Plot> {
    let mean = |curve, y| LevelCurve { whole: false, ..level(curve, y, BLUE) };
    let tolerance = [level("raft.tolerance", "servers that can fail", BLUE)];
    let caption = "Running voters beyond the quorum. At 0, the next failure ends all writes.";
    let tolerance = levels::plot(inputs, "tolerance", "Failure tolerance", caption, &tolerance);
    let caption = "Broadcasts waiting to be sent. A queue that does not drain means that the cluster cannot keep up.";
    let queue = [
        mean(metrics::QUEUE_DEPTH.name, "mean queue depth per node"),
        level(metrics::QUEUE_DEPTH_MAX.name, "max queue depth on any node", BLUE),
    ];
    let queue = levels::nonzero(inputs, "queue", "Queue depth", caption, &queue);
    let caption = "Lifeguard's local health score. 0 is healthy, and each additional point slows the node's probes.";
    let health = [
        mean(metrics::HEALTH_SCORE.name, "mean health score per node"),
        level("health.score.max", "max health score on any node", BLUE),
    ];
    let health = levels::nonzero(inputs, "health", "Health score", caption, &health);
    [tolerance, queue, health].into_iter().chain(serf::plots(inputs)).flatten().collect()
}

/// Plots the number of running nodes marked dead. Returns `None` if there were no false positives.
fn false_positives(inputs: &Inputs) -> Option<Plot> {
    const CURVE: &str = "false positives";
    let runs = &inputs.false_positives;
    runs.iter().find(|(.., points)| points.len() > 1)?;
    let series = runs.iter().map(|(end, points)| Series { end: *end, points }).collect();
    let own = Inputs {
        runs: inputs.runs,
        simulated: inputs.simulated,
        common_entries: inputs.common_entries.clone(),
        curves: [(CURVE.to_owned(), series)].into(),
        ..Inputs::default()
    };
    let curve = level(CURVE, "running nodes marked dead", VERMILION);
    let caption = if inputs.has_unlisted_false_positives {
        "There were too many false positives to list, so only the worst are shown."
    } else {
        "Each of these nodes was reachable from the node that declared it dead."
    };
    levels::plot(&own, "false-positives", "False positives", caption, &[curve])
}

#[cfg(test)]
pub(crate) mod tests {
    use wavetank_protocol::time::SECOND;

    use super::*;
    use crate::{
        report::{Report, ScenarioInfo},
        synthetic,
    };
    use sheet::{Anchor, Label, Mark, WIDTH, text_width};

    fn plots(shape: synthetic::Shape) -> Vec<Plot> {
        let outcomes = synthetic::outcomes(shape);
        let report = Report::new(ScenarioInfo::default(), outcomes, &[]);
        let suspicion = Some((7 * SECOND, 42 * SECOND));
        let plan_facts = PlanFacts { suspicion, ..PlanFacts::default() };
        all(&Inputs::new(&report, plan_facts))
    }

    /// Returns the left, right, top and bottom edges of a label.
    fn bounds(label: &Label) -> [f64; 4] {
        let width = text_width(&label.text, label.font);
        let left = match label.anchor {
            Anchor::Start => label.at.0,
            Anchor::Middle => label.at.0 - width / 2.0,
            Anchor::End => label.at.0 - width,
        };
        [left, left + width, label.at.1 - label.font.size / 2.0, label.at.1 + label.font.size / 2.0]
    }

    /// Asserts that all marks are within the plot and that no labels overlap.
    pub(crate) fn assert_legible(plot: &Plot) {
        let texts: Vec<_> = plot
            .sheet
            .marks
            .iter()
            .filter_map(|m| {
                if let Mark::Text(label) = m { Some((bounds(label), &label.text)) } else { None }
            })
            .collect();
        for (i, (a, text)) in texts.iter().enumerate() {
            assert!(
                a[0] >= 0.0 && a[1] <= WIDTH && a[2] >= 0.0 && a[3] <= plot.sheet.height,
                "{}: `{text}` is out of bounds",
                plot.name
            );
            for (b, other) in &texts[..i] {
                let apart = a[0] >= b[1] || b[0] >= a[1] || a[2] >= b[3] || b[2] >= a[3];
                assert!(apart, "{}: `{text}` overlaps `{other}`", plot.name);
            }
        }
        let on = |p: &(f64, f64)| {
            (-1.0..=WIDTH + 1.0).contains(&p.0) && (-1.0..=plot.sheet.height + 1.0).contains(&p.1)
        };
        for mark in &plot.sheet.marks {
            let ok = match mark {
                Mark::Path { points, .. } | Mark::Area { points, .. } => points.iter().all(on),
                Mark::Rect { from, to, .. } => on(from) && on(to),
                Mark::Text(_) => true,
            };
            assert!(ok, "{}: {mark:?} is out of bounds", plot.name);
        }
    }

    #[test]
    fn labels_stay_in_bounds_and_never_overlap() {
        for (nodes, runs, misses) in
            [(64, 1, false), (64, 50, true), (8, 5, false), (100_000, 3, true)]
        {
            plots(synthetic::Shape { nodes, runs, misses }).iter().for_each(assert_legible);
        }
    }

    #[test]
    fn plots_are_deterministic_and_have_unique_names() {
        let shape = synthetic::Shape { nodes: 24, runs: 4, misses: true };
        let (first, second) = (plots(shape), plots(shape));
        assert_eq!(first, second);
        let mut names: Vec<_> = first.iter().map(|p| p.name.as_str()).collect();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), first.len());
        assert_eq!(png(&first[0], 1), png(&second[0], 1));
    }

    #[test]
    fn a_png_has_the_expected_size_and_is_not_blank() {
        let plot = &plots(synthetic::Shape { nodes: 8, runs: 2, misses: false })[0];
        let bytes = png(plot, 2);
        let mut reader = ::png::Decoder::new(std::io::Cursor::new(bytes))
            .read_info()
            .expect("the PNG header is valid");
        let mut pixels = vec![0; reader.output_buffer_size().expect("the PNG size fits in memory")];
        let info = reader.next_frame(&mut pixels).expect("the PNG frame decodes");
        assert_eq!((info.width, info.height), (800, (plot.sheet.height * 2.0).ceil() as u32));
        assert!(pixels.iter().any(|p| *p < 64));
    }

    #[test]
    fn queues_that_stay_empty_have_no_plot() {
        let outcomes = synthetic::outcomes(synthetic::Shape { nodes: 8, runs: 2, misses: false });
        let report = Report::new(ScenarioInfo::default(), outcomes, &[]);
        let mut inputs = Inputs::new(&report, PlanFacts::default());
        let named = |inputs: &Inputs| all(inputs).iter().any(|p| p.name == "queue");
        assert!(named(&inputs));
        for name in ["queue.depth", "queue.depth.max"] {
            for series in inputs.curves.get_mut(name).into_iter().flatten() {
                series.points = &[(0, 0.0)];
            }
        }
        assert!(!named(&inputs));
    }

    #[test]
    fn a_healthy_cluster_has_no_problem_plots() {
        let outcomes = synthetic::outcomes(synthetic::Shape { nodes: 8, runs: 2, misses: false });
        let report = Report::new(ScenarioInfo::default(), outcomes, &[]);
        let mut inputs = Inputs::new(&report, PlanFacts::default());
        let named = |inputs: &Inputs| {
            let plots = all(inputs);
            ["troubles", "reconnect"].map(|name| plots.iter().any(|p| p.name == name))
        };
        assert_eq!(named(&inputs), [true, true]);
        // The plot has two panels. No leave was recorded as a failure, so that panel is omitted.
        let troubles =
            all(&inputs).into_iter().find(|p| p.name == "troubles").expect("the plot exists");
        assert!(
            troubles.svg.contains("flaps (cumulative)") && !troubles.svg.contains("leaves seen")
        );
        for name in ["member.flap", "queue.pruned"] {
            for series in inputs.curves.get_mut(name).into_iter().flatten() {
                series.points = &[(0, 0.0)];
            }
        }
        inputs.reconnects.clear();
        assert_eq!(named(&inputs), [false, false]);
    }

    #[test]
    fn an_empty_report_has_no_plots() {
        let report = Report::new(ScenarioInfo::default(), Vec::new(), &[]);
        assert!(all(&Inputs::new(&report, PlanFacts::default())).is_empty());
    }

    #[test]
    fn the_convergence_formula_matches_the_published_formula() {
        let formula = ConvergenceFormula { nodes: 100, fanout: 3, interval: SECOND, loss: 0.0 };
        assert_eq!(formula.share(0.0), 1.0 / 102.0);
        let half = formula.time(0.5);
        assert!((formula.share(half) - 0.5).abs() < 1e-12);
        assert!((half / 1e9 - libm::log(101.0) / 1.5).abs() < 1e-9);
    }
}
