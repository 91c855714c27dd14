//! The results directory for a comparison: the comparison in several formats, its plot, and a
//! report for each simulated side.

use wavetank::{
    Format, RenderOptions,
    compare::Comparison,
    output_folder::{FolderKind, OutputFolder, PNG_SCALE, WrittenFiles},
    reports::{
        Report,
        dissemination::Curves,
        plots::{self, Plot},
        render,
        stages::Stages,
    },
};

use super::side::Side;
use crate::exit::Failure;

/// The layout of a comparison's results directory.
pub const COMPARE_FOLDER: FolderKind = FolderKind {
    what: "comparison directory",
    marker: "compare.json",
    schema: "wavetank.compare",
    files: &[
        "compare.md",
        "compare.html",
        "compare.csv",
        "runs.csv",
        "compare.svg",
        "compare.png",
        "a/scenario.yaml",
        "a/report.json",
        "b/scenario.yaml",
        "b/report.json",
    ],
};

/// Writes the results directory.
pub fn write(
    output: &OutputFolder,
    comparison: &Comparison,
    sides: &[Side; 2],
    reports: &[Report],
    png: bool,
) -> Result<WrittenFiles, Failure> {
    let mut results = output.results();
    let plot = comparison.plot();
    let labels = comparison.curve_labels();
    let curves = Curves::new(labels.iter().cloned().zip(reports));
    let stages = Stages::new(labels.into_iter().zip(reports));
    let by_side: Vec<Plot> =
        curves.iter().map(Curves::plot).chain(stages.iter().map(Stages::plot)).collect();
    let all = [&by_side[..], plot.as_slice()].concat();
    results.put("compare.html", comparison.html(&all).as_bytes())?;
    results.dissemination(curves.as_ref())?;
    results.plots(&by_side, png)?;
    results.put("compare.md", comparison.markdown().as_bytes())?;
    results.put("compare.csv", comparison.csv().as_bytes())?;
    results.put("runs.csv", comparison.runs_csv().as_bytes())?;
    if let Some(plot) = plot {
        results.put("compare.svg", plot.svg.as_bytes())?;
        if png {
            results.put("compare.png", &plots::png(&plot, PNG_SCALE))?;
        }
    }
    for ((name, side), report) in ["a", "b"].iter().zip(sides).zip(reports) {
        let (None, Some(checked)) = (&side.report, &side.checked) else { continue };
        results.put(&format!("{name}/scenario.yaml"), checked.resolved().as_bytes())?;
        let json = render(report, Format::Json, &RenderOptions::default());
        results.put(&format!("{name}/report.json"), json.as_bytes())?;
    }
    results.put(COMPARE_FOLDER.marker, comparison.json().as_bytes())?;
    results.commit(&["compare.html", "compare.md", "compare.svg", "plots"])
}
