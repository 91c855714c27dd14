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
mod delegates;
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
pub mod sheet;
mod spread;
mod stack;
mod stages;
pub(crate) mod steps;
pub mod ticks;
mod views;

pub use input::{ConvergenceFormula, Inputs, PlanFacts, Series, SpreadCurve};
pub use locks::Locks;

use wavetank_sim_core::metrics;

use crate::{
    report::{dissemination::Curves, stages::Stages},
    units::plural,
};
use levels::{LevelCurve, level};
use sheet::{BLUE, ORANGE, Sheet, VERMILION};
use spread::SpreadKind;

/// The maximum number of timeline events that get their own plot, per kind of plot.
const MAX_ENTRY_PLOTS: usize = 6;

/// A finished plot.
#[derive(Clone, Debug, PartialEq)]
pub struct Plot {
    /// File name without extension, unique within a report.
    pub name: String,
    /// The title, which states the main result.
    pub title: String,
    /// A short explanation of how to read the plot.
    pub caption: String,
    /// The plot as an SVG document that scales to the width it is given.
    pub svg: String,
    /// The axes and series as JSON, used for tooltips in the HTML report.
    pub(crate) frames: String,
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

/// Returns every plot that has data, in report order.
pub fn all(inputs: &Inputs) -> Vec<Plot> {
    let mut plots: Vec<Plot> = inputs.locks.iter().map(Locks::plot).collect();
    plots.extend(inputs.stages.iter().map(Stages::plot));
    plots.extend(inputs.roles.iter().map(roles::Roles::plot));
    plots.extend(inputs.pooled.iter().map(Curves::plot));
    let mut caption =
        "Includes the nodes that were running and reachable when the change happened.".to_owned();
    if inputs.plan_facts.convergence_formula.is_some() {
        caption += " The dashed line is the formula from Serf's former convergence simulator, which ignores \
                latency, the retransmit limit, piggybacking on probes and push/pull syncs.";
    }
    let words = ["time since the change", "nodes that received the update", "reach all nodes"];
    let updates = SpreadKind { name: "spread", words, formula: true, caption: &caption };
    plots.extend(updates.plots(inputs, &inputs.dissemination));
    plots.extend(delegates::spreads(inputs));
    if let Some(sheet) = ecdf::sheet(inputs) {
        let caption = "A curve ends below 100% if some crashes were never detected.";
        plots.push(Plot::new("detection".into(), ecdf::finding(inputs), caption, sheet));
    }
    plots.extend(ecdf::reconnects(inputs));
    let caption = "The curve is flat until a probe fails and the suspicion timeout expires.";
    let words = [
        "time since the crash",
        "nodes that marked the crashed node dead",
        "be detected by all nodes",
    ];
    let crashes = SpreadKind { name: "detection-spread", words, formula: false, caption };
    plots.extend(crashes.plots(inputs, &inputs.detection));
    let (seed, timelines) = &inputs.timelines;
    for (i, timeline) in timelines.iter().enumerate() {
        let caption = "Bars grow taller from alive to suspect to dead. The dotted line marks the crash or leave. With \
            more than 64 observers, only a sample is shown.";
        if let Some(sheet) = views::sheet(*seed, timeline) {
            let title = views::finding(timeline);
            plots.push(Plot::new(numbered("views", i), title, caption, sheet));
        }
    }
    let caption = "A record is one node's view of another node. Each panel has its own scale.";
    let counts = [
        level("alive", "alive records", BLUE),
        level("suspect", "suspect records", ORANGE),
        level("dead", "dead or left records", VERMILION),
    ];
    let dead_records = |n: f64| plural(n, "dead or left record");
    let title = match ["suspect", "dead"].map(|curve| inputs.peak(curve)) {
        [0.0, 0.0] => "No node is suspected or marked dead".to_owned(),
        [0.0, dead] => format!("Up to {}", dead_records(dead)),
        [suspect, 0.0] => format!("Up to {}", plural(suspect, "suspect record")),
        [suspect, dead] => format!("Up to {suspect} suspect and {}", dead_records(dead)),
    };
    plots.extend(levels::plot(inputs, "records", title, caption, &counts));
    plots.extend(false_positives(inputs));
    plots.extend(stack::plot(inputs));
    let caption = "Broadcasts waiting to be sent. A queue that does not drain means that the cluster cannot keep up.";
    let queue = [
        LevelCurve {
            whole: false,
            ..level(metrics::QUEUE_DEPTH.name, "mean queue depth per node", BLUE)
        },
        level(metrics::QUEUE_DEPTH_MAX.name, "max queue depth on any node", BLUE),
    ];
    if queue.iter().any(|level| inputs.is_ever_nonzero(level.curve)) {
        let title = format!(
            "Queue depth peaks at {}",
            plural(inputs.peak(metrics::QUEUE_DEPTH_MAX.name), "broadcast")
        );
        plots.extend(levels::plot(inputs, "queue", title, caption, &queue));
    }
    plots.extend(delegates::levels(inputs));
    let tolerance = [level("raft.tolerance", "servers that can fail", BLUE)];
    let caption = "Running voters beyond the quorum. At 0, the next failure ends all writes.";
    plots.extend(levels::plot(
        inputs,
        "tolerance",
        "Failure tolerance".into(),
        caption,
        &tolerance,
    ));
    let caption = "Lifeguard's local health score. 0 is healthy, and each additional point slows the node's probes.";
    let health = [
        LevelCurve {
            whole: false,
            ..level(metrics::HEALTH_SCORE.name, "mean health score per node", BLUE)
        },
        level("health.score.max", "max health score on any node", BLUE),
    ];
    let title = match inputs.peak("health.score.max") {
        0.0 => "Health score stays at 0 on all nodes".to_owned(),
        worst => format!("Health score peaks at {worst}"),
    };
    plots.extend(levels::plot(inputs, "health", title, caption, &health));
    plots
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
    let (most, caption) = if inputs.has_unlisted_false_positives {
        ("At least", "There were too many false positives to list, so only the worst are shown.")
    } else {
        ("Up to", "Each of these nodes was reachable from the node that declared it dead.")
    };
    let members = plural(own.peak(CURVE), "running node");
    let title = format!("{most} {members} marked dead at the same time");
    levels::plot(&own, "false-positives", title, caption, &[curve])
}

/// `name`, `name-2`, `name-3`, ...
fn numbered(name: &str, index: usize) -> String {
    if index == 0 { name.into() } else { format!("{name}-{}", index + 1) }
}

#[cfg(test)]
pub(crate) mod tests {
    use wavetank_protocol::time::{MILLISECOND, SECOND};

    use super::*;
    use crate::{
        report::{Report, ScenarioInfo},
        synthetic,
    };
    use sheet::{Anchor, Label, Mark, WIDTH, text_width};

    fn plots(shape: synthetic::Shape) -> Vec<Plot> {
        let outcomes = synthetic::outcomes(shape);
        let report = Report::new(ScenarioInfo::default(), outcomes, &[]);
        let plan_facts = PlanFacts {
            convergence_formula: Some(ConvergenceFormula {
                nodes: shape.nodes,
                fanout: 3,
                interval: 200 * MILLISECOND,
                loss: 0.01,
            }),
            suspicion: Some((7 * SECOND, 42 * SECOND)),
            partition_duration: None,
        };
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
        assert_eq!(names.len(), 18);
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), 18);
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
        assert!(troubles.svg.contains("flaps (cumulative)") && !troubles.svg.contains("leaves"));
        for name in ["member.flap", "queue.pruned"] {
            for series in inputs.curves.get_mut(name).into_iter().flatten() {
                series.points = &[(0, 0.0)];
            }
        }
        inputs.reconnects.clear();
        assert_eq!(named(&inputs), [false, false]);
    }

    #[test]
    fn the_title_gives_a_lower_bound_if_some_false_positives_are_unlisted() {
        let title = |has_unlisted_false_positives| {
            let held = vec![(0, 0.0), (5, 64.0)];
            let false_positives = vec![(9, held)];
            let inputs = Inputs {
                runs: 1,
                simulated: 9,
                false_positives,
                has_unlisted_false_positives,
                ..Inputs::default()
            };
            super::false_positives(&inputs).expect("the plot exists").title
        };
        assert_eq!(title(false), "Up to 64 running nodes marked dead at the same time");
        assert_eq!(title(true), "At least 64 running nodes marked dead at the same time");
    }

    #[test]
    fn titles_mention_left_records_and_use_the_singular_for_one() {
        let title = |curve: &str, level: f64, name: &str| {
            let points = [(0, level)];
            let series = vec![Series { end: 9, points: &points }];
            let curves = [(curve.to_owned(), series)].into();
            let inputs = Inputs { runs: 1, simulated: 9, curves, ..Inputs::default() };
            all(&inputs).into_iter().find(|plot| plot.name == name).expect("the plot exists").title
        };
        let records = |curve, level| title(curve, level, "records");
        assert_eq!(records("dead", 9.0), "Up to 9 dead or left records");
        assert_eq!(records("suspect", 1.0), "Up to 1 suspect record");
        assert_eq!(title("queue.depth.max", 1.0, "queue"), "Queue depth peaks at 1 broadcast");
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
