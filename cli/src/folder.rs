//! The results directory: a scenario's report as HTML, Markdown, CSV, JUnit and JSON, plus its
//! plots and the resolved scenario.

use std::path::Path;

use wavetank::{
    Format, RenderOptions, ScenarioReport,
    output_folder::{FolderKind, OutputFolder, WrittenFiles},
    reports::{self, format, units::plural},
    scenarios::files::{MAX_FILE_BYTES, read_text},
    sim_core::sanitize::sanitize_plain,
    study::Store,
};

pub use wavetank::output_folder::write_new;

use crate::{exit::Failure, screen::Screen};

/// The layout of the results directory for one scenario.
pub const RUN_FOLDER: FolderKind = FolderKind {
    what: "results directory",
    marker: "report.json",
    schema: "wavetank.report/",
    files: &["report.html", "report.md", "samples.csv", "curves.csv", "junit.xml", SCENARIO],
};
/// The layout of the results directory for several scenarios. Each scenario has its own
/// subdirectory.
pub const SUITE_FOLDER: FolderKind = FolderKind {
    what: "multi-scenario results directory",
    marker: "suite.json",
    schema: "wavetank.suite/",
    files: &["junit.xml", "report.md"],
};

const SCENARIO: &str = "scenario.yaml";
/// The maximum size of a report that can be read, in bytes.
pub const MAX_REPORT_BYTES: u64 = 4 << 30;

/// Returns the name of the scenario whose results are in `folder`, if any.
pub fn scenario_name(folder: &Path) -> Option<String> {
    let text = read_text(&folder.join(SCENARIO), MAX_FILE_BYTES).ok()?;
    text.lines()
        .find_map(|line| line.strip_prefix("name: "))
        .map(|name| name.trim_matches('"').to_owned())
}

/// Converts `name` to a portable file name of at most 64 ASCII letters, digits, `-` and `_`.
pub fn safe_name(name: &str) -> String {
    let safe = |c: char| if c.is_ascii_alphanumeric() || c == '_' { c } else { '-' };
    let name: String = name.chars().map(safe).take(64).collect();
    match name.trim_matches('-') {
        "" => "scenario".to_owned(),
        name => name.to_owned(),
    }
}

/// Writes a results directory. `resolved` is the scenario with every default filled in.
pub fn write(
    output: &OutputFolder,
    report: &ScenarioReport,
    resolved: &str,
    png: bool,
) -> Result<WrittenFiles, Failure> {
    let plots = report.plots();
    let text = |format| report.render(format, &RenderOptions::default());
    let mut results = output.results();
    results.put("report.html", report.html(&plots).as_bytes())?;
    results.put("report.md", text(Format::Markdown).as_bytes())?;
    results.put("samples.csv", format::samples_csv(report).as_bytes())?;
    results.put("curves.csv", format::curves_csv(report).as_bytes())?;
    results.put("junit.xml", text(Format::Junit).as_bytes())?;
    results.put(SCENARIO, resolved.as_bytes())?;
    results.put(RUN_FOLDER.marker, text(Format::Json).as_bytes())?;
    results.dissemination(report.dissemination().as_ref())?;
    results.plots(&plots, png)?;
    results.commit(&["report.html", RUN_FOLDER.marker, "plots"])
}

/// Returns the path of the resolved scenario in a results directory or next to a `report.json`.
pub fn scenario_path(path: &Path) -> String {
    let scenario = if path.is_file() { path.with_file_name(SCENARIO) } else { path.join(SCENARIO) };
    scenario.display().to_string()
}

/// Returns a hint for viewing `path` if it holds results other than a single scenario's report.
fn other_results_hint(path: &Path) -> Option<String> {
    let pages = ["sweep.html", "compare.html", "answer.html"].map(|page| path.join(page));
    if let Some(page) = pages.iter().find(|page| page.is_file()) {
        return Some(format!("open {}", page.display()));
    }
    if path.join(SUITE_FOLDER.marker).is_file() {
        let path = path.display();
        return Some(format!(
            "each scenario has its own subdirectory; use `wavetank report {path}/NAME`"
        ));
    }
    let is_shard = path.join("shard.json").is_file();
    is_shard.then(|| "merge the sweep's shards with `wavetank merge DIR... --out DIR`".to_owned())
}

/// Returns a hint for viewing `path` if it is a results directory written by any command.
pub fn results_hint(path: &Path) -> Option<String> {
    let has_report = path.join(RUN_FOLDER.marker).is_file();
    let report = || format!("view it with `wavetank report {}`", path.display());
    other_results_hint(path).or_else(|| has_report.then(report))
}

/// Reads the report from a results directory or a `report.json` file. Warns if a later run into the
/// same directory stopped before writing its report.
pub fn read(path: &Path, screen: &Screen) -> Result<ScenarioReport, Failure> {
    let file = if path.is_dir() { path.join(RUN_FOLDER.marker) } else { path.to_owned() };
    let kept = if path.is_dir() { Store::new(path).count() } else { 0 };
    let runs = plural(kept, "run");
    let text = read_text(&file, MAX_REPORT_BYTES).map_err(|why| {
        let file = file.display();
        Failure::Usage(match (other_results_hint(path), kept) {
            (Some(instead), _) => {
                format!("{} does not contain a run report; {instead}", path.display())
            }
            (None, 0) => format!(
                "cannot read {file}: {why}; create a report with `wavetank run SCENARIO --out DIR`"
            ),
            (None, _) => format!(
                "{file} not found: the command was interrupted after {runs}; rerun it to resume"
            ),
        })
    })?;
    let report = reports::Report::from_json(&text).map_err(|error| {
        Failure::Usage(format!(
            "{}: {error}; regenerate it with `wavetank run SCENARIO --out DIR`",
            file.display()
        ))
    })?;
    if kept > 0 && report.unfinished.is_empty() {
        screen.warning(&format!(
            "this report is out of date: a later command writing to {} was interrupted after {runs}; \
             rerun it to resume",
            path.display()
        ));
    }
    // The scenario may be written out again, so replace control characters with visible symbols.
    let scenario = read_text(&file.with_file_name(SCENARIO), MAX_FILE_BYTES).unwrap_or_default();
    Ok(ScenarioReport::read_back(report, sanitize_plain(&scenario).into_owned()))
}
