//! The run folder: the report of a scenario's runs as HTML, Markdown, CSV, JUnit and JSON, its
//! plots, and the resolved scenario.

use std::path::Path;

use wavetank::{
    Format, RenderOptions, ScenarioReport,
    output_folder::{FolderKind, OutputFolder, WrittenFiles},
    reports::{self, format},
    scenarios::files::{MAX_FILE_BYTES, read_text},
    sim_core::sanitize::sanitize_plain,
    study::Store,
};

pub use wavetank::output_folder::write_new;

use crate::{exit::Failure, screen::Screen};

/// The run folder.
pub const RUN_FOLDER: FolderKind = FolderKind {
    what: "run folder",
    marker: "report.json",
    schema: "wavetank.report/",
    files: &["report.html", "report.md", "samples.csv", "curves.csv", "junit.xml", SCENARIO],
};
const SCENARIO: &str = "scenario.yaml";
/// The most bytes of a report that is read.
pub const MAX_REPORT_BYTES: u64 = 4 << 30;

/// The name of the scenario whose report is in a folder, if there is one.
pub fn scenario_name(folder: &Path) -> Option<String> {
    let text = read_text(&folder.join(SCENARIO), MAX_FILE_BYTES).ok()?;
    text.lines()
        .find_map(|line| line.strip_prefix("name: "))
        .map(|name| name.trim_matches('"').to_owned())
}

/// Writes a run folder, with the resolved scenario, which has every default written out.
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
    results.plots(&plots, png)?;
    results.commit(&["report.html", RUN_FOLDER.marker, "plots"])
}

/// The path of the resolved scenario in a run folder, or beside a `report.json`.
pub fn scenario_path(path: &Path) -> String {
    let scenario = if path.is_file() { path.with_file_name(SCENARIO) } else { path.join(SCENARIO) };
    scenario.display().to_string()
}

/// What shows the results of another command that wrote this folder.
fn other_results_hint(path: &Path) -> Option<String> {
    let pages = ["sweep.html", "compare.html", "answer.html"].map(|page| path.join(page));
    if let Some(page) = pages.iter().find(|page| page.is_file()) {
        return Some(format!("open {}", page.display()));
    }
    let is_shard = path.join("shard.json").is_file();
    is_shard.then(|| "`wavetank merge DIR... --out DIR` joins the shards of a sweep".to_owned())
}

/// Reads the report of a run folder, or a `report.json`. Warns if a later run into the folder was
/// ended before its report.
pub fn read(path: &Path, screen: &Screen) -> Result<ScenarioReport, Failure> {
    let file = if path.is_dir() { path.join(RUN_FOLDER.marker) } else { path.to_owned() };
    let kept = if path.is_dir() { Store::new(path).count() } else { 0 };
    let text = read_text(&file, MAX_REPORT_BYTES).map_err(|why| {
        let file = file.display();
        Failure::Usage(match (other_results_hint(path), kept) {
            (Some(instead), _) => format!("{} is no run folder: {instead}", path.display()),
            (None, 0) => format!("cannot read {file}: {why}; `wavetank run SCENARIO --out DIR` writes a run folder"),
            (None, _) => format!(
                "there is no {file} yet: {kept} runs are finished, and the program ended before the others were; \
                 the same command goes on"
            ),
        })
    })?;
    let report = reports::Report::from_json(&text).map_err(|error| {
        Failure::Usage(format!(
            "{}: {error}; write it again with `wavetank run SCENARIO --out DIR`",
            file.display()
        ))
    })?;
    if kept > 0 && report.unfinished.is_empty() {
        screen.warning(&format!(
            "this is the report before the last one: a later run into {} has {kept} runs and was ended before it \
             was done; the same command goes on",
            path.display()
        ));
    }
    // The scenario may be written again, so control characters are replaced by visible symbols.
    let scenario = read_text(&file.with_file_name(SCENARIO), MAX_FILE_BYTES).unwrap_or_default();
    Ok(ScenarioReport::read_back(report, sanitize_plain(&scenario).into_owned()))
}
