//! `wavetank run` with several scenarios: one summary, one exit code and one JUnit document.

use std::{fs, path::Path, sync::atomic::Ordering};

use serde_json::{Value, json};
use wavetank::{
    Format, RenderOptions, Scenario, ScenarioReport,
    output_folder::OutputFolder,
    reports::{
        Report,
        document::{Cell, Table},
        format::junit_suites,
        terminal::{TextPage, Tone},
        units::plural,
    },
    scenarios::CheckedScenario,
};

use super::{Args, Simulated, render_options, simulate, unfinished_error};
use crate::{
    exit::{Exit, Failure},
    folder::{self, SUITE_FOLDER},
    interrupt,
    screen::{Screen, pretty_json},
};

/// A validated scenario in the suite.
struct Entry<'a> {
    /// The scenario's path or built-in name.
    source: &'a str,
    /// The name of the scenario's subdirectory and JUnit test suite, unique within the suite.
    id: String,
    scenario: Scenario,
    checked: CheckedScenario,
}

/// A scenario and its results.
struct Finished<'a> {
    entry: &'a Entry<'a>,
    report: ScenarioReport,
    options: RenderOptions,
}

impl Finished<'_> {
    fn is_complete(&self) -> bool {
        self.report.unfinished.is_empty()
    }

    fn passed(&self) -> bool {
        self.is_complete() && self.report.passed()
    }
}

pub(super) fn perform(args: &Args, sources: &[String], screen: &Screen) -> Result<Exit, Failure> {
    if args.view.is_some() {
        return Err(Failure::Usage("`--view` requires a single scenario".to_owned()));
    }
    if matches!(args.format, Format::Csv | Format::Openmetrics) {
        return Err(Failure::Usage(format!(
            "`--format {0}` requires a single scenario; run with `--out DIR`, then use \
             `wavetank report DIR/NAME --format {0}`",
            args.format
        )));
    }
    let stop = interrupt::listen();
    let Some(entries) = validate(args, sources, screen) else { return Ok(Exit::Invalid) };
    let limits = entries.iter().map(|entry| limits(args, entry, screen));
    let limits = limits.collect::<Result<Vec<_>, _>>()?;
    let output = args.out.as_deref().map(|out| claim(out, &entries)).transpose()?;

    let (mut results, mut write_error) = (Vec::new(), None);
    for (i, (entry, limits)) in entries.iter().zip(limits).enumerate() {
        // After an interrupt, the remaining scenarios return immediately and count as unfinished.
        let stopped = stop.load(Ordering::Relaxed);
        if screen.shows_progress() && !stopped {
            screen.print_status(&format!("[{}/{}] {}", i + 1, entries.len(), entry.source));
        }
        let out = args.out.as_ref().filter(|_| !stopped).map(|out| out.join(&entry.id));
        let Entry { scenario, checked, .. } = entry;
        let Simulated { report, written, .. } =
            simulate(args, scenario, checked, limits, out.as_deref(), screen)?;
        let out = out.filter(|_| matches!(written, Some(Ok(_))));
        match written {
            Some(Ok(written)) => screen.note_written_files(&written, true),
            Some(Err(error)) => write_error = write_error.or(Some(error)),
            None => {}
        }
        let options =
            render_options(args, Some(entry.source), scenario, checked, out.as_deref(), screen);
        results.push(Finished { entry, report, options });
    }

    let complete = results.iter().filter(|result| result.is_complete()).count();
    let interrupted = stop.load(Ordering::Relaxed) && complete < results.len();
    if interrupted {
        let all = plural(results.len(), "scenario");
        screen.warning(&format!("interrupted after {complete} of {all}"));
    }
    // As with a single scenario, the summary is printed even if writing failed.
    let written = output.as_ref().map(|output| write(output, &entries, &results)).transpose();
    let out = args.out.as_deref().filter(|_| written.is_ok());
    screen.report(args.format, &render(args, &results, out, screen))?;
    write_error.map_or(written, Err)?;
    if interrupted {
        return Ok(Exit::Interrupted);
    }
    if let Some(result) = results.iter().find(|result| !result.is_complete()) {
        let error = unfinished_error(&result.report);
        return Err(Failure::Runtime(format!("{}: {error}", result.entry.source)));
    }
    Ok(if results.iter().all(Finished::passed) { Exit::Passed } else { Exit::Failed })
}

/// Loads and validates every scenario. Prints all errors and returns `None` if any is invalid.
fn validate<'a>(args: &Args, sources: &'a [String], screen: &Screen) -> Option<Vec<Entry<'a>>> {
    let (mut entries, mut invalid) = (Vec::<Entry<'a>>::new(), Vec::new());
    for source in sources {
        let loaded = args.source.scenario(Some(source), screen).map(Scenario::with_enough_seeds);
        match loaded.and_then(|scenario| Ok((scenario.check()?, scenario))) {
            Ok((checked, scenario)) => {
                screen.problems(&checked.warnings);
                let id = unique_id(&checked.plan.name, &entries);
                entries.push(Entry { source, id, scenario, checked });
            }
            Err(failure) => {
                match &failure {
                    Failure::Invalid(problems) => screen.problems(problems),
                    _ => screen.failure(&failure),
                }
                invalid.push(source.as_str());
            }
        }
    }
    if invalid.is_empty() {
        return Some(entries);
    }
    // An error caused by an option does not name its scenario, so list the scenarios here.
    screen.failure(&Failure::Usage(format!(
        "found errors in {} of {} ({}); nothing was simulated",
        invalid.len(),
        plural(sources.len(), "scenario"),
        invalid.join(", ")
    )));
    None
}

/// Returns a directory name for a scenario, adding `-2`, `-3` and so on if the name is taken.
fn unique_id(name: &str, earlier: &[Entry<'_>]) -> String {
    let base = folder::safe_name(name);
    let (mut id, mut number) = (base.clone(), 1);
    // Some file systems ignore case.
    while earlier.iter().any(|entry| entry.id.eq_ignore_ascii_case(&id)) {
        number += 1;
        id = format!("{base}-{number}");
    }
    id
}

/// Returns a scenario's job count and memory limit. Fails if a run does not fit in memory.
fn limits(args: &Args, entry: &Entry<'_>, screen: &Screen) -> Result<(usize, u64), Failure> {
    let plan = &entry.checked.plan;
    args.resources
        .jobs_and_memory(Some(&entry.scenario), plan, plan.seeds as usize, screen)
        .map_err(|error| Failure::Runtime(format!("{}: {error}", entry.source)))
}

/// Locks the top-level results directory and removes the previous combined results.
fn claim(out: &Path, entries: &[Entry<'_>]) -> Result<OutputFolder, Failure> {
    let output = OutputFolder::claim(out, SUITE_FOLDER)?;
    for path in entries.iter().map(|entry| out.join(&entry.id)) {
        // A symlink could lead outside the results directory.
        if fs::symlink_metadata(&path).is_ok_and(|metadata| !metadata.is_dir()) {
            return Err(Failure::Usage(format!(
                "cannot write to {}: it is a file or symlink, not a directory",
                path.display()
            )));
        }
    }
    // Write the marker first, so that the directory is still recognized if the process is killed.
    let mut files = output.results();
    files.put(SUITE_FOLDER.marker, index(entries, &[]).as_bytes())?;
    files.commit(&[])?;
    Ok(output)
}

/// Writes the combined results.
fn write(
    output: &OutputFolder,
    entries: &[Entry<'_>],
    results: &[Finished<'_>],
) -> Result<(), Failure> {
    let mut files = output.results();
    files.put("junit.xml", junit(results).as_bytes())?;
    files.put("report.md", markdown(results).as_bytes())?;
    files.put(SUITE_FOLDER.marker, index(entries, results).as_bytes())?;
    files.commit(&[]).map(drop)
}

/// Returns `suite.json`, which maps each scenario to its subdirectory. `passed` is null for a
/// scenario without a result.
fn index(entries: &[Entry<'_>], results: &[Finished<'_>]) -> String {
    let scenario = |(i, entry): (usize, &Entry<'_>)| {
        json!({
            "name": entry.checked.plan.name, "source": entry.source, "directory": entry.id,
            "passed": results.get(i).map(Finished::passed),
        })
    };
    let scenarios: Vec<Value> = entries.iter().enumerate().map(scenario).collect();
    // Written by hand to keep the schema at the start of the file, where it is looked for.
    let scenarios = pretty_json(&Value::Array(scenarios)).trim_end().replace('\n', "\n  ");
    format!("{{\n  \"schema\": \"{}1\",\n  \"scenarios\": {scenarios}\n}}\n", SUITE_FOLDER.schema)
}

/// Renders all results as one document in the requested format.
fn render(args: &Args, results: &[Finished<'_>], out: Option<&Path>, screen: &Screen) -> String {
    let each = results.iter().map(|result| result.report.render(args.format, &result.options));
    match args.format {
        Format::Junit => junit(results),
        Format::Markdown => markdown(results),
        Format::Json => {
            let reports: Vec<String> = each.map(|json| json.trim_end().to_owned()).collect();
            format!("[\n{}\n]\n", reports.join(",\n"))
        }
        Format::Github => format!("{}{}\n", each.collect::<String>(), headline(results)),
        // `perform` has rejected the other formats.
        _ => text(args, results, out, screen),
    }
}

fn junit(results: &[Finished<'_>]) -> String {
    let suites: Vec<(&str, &Report)> =
        results.iter().map(|result| (result.entry.id.as_str(), &*result.report)).collect();
    junit_suites(&suites)
}

fn markdown(results: &[Finished<'_>]) -> String {
    let each = results.iter().map(|r| r.report.render(Format::Markdown, &r.options) + "\n");
    format!("{}**{}**\n", each.collect::<String>(), headline(results))
}

fn text(args: &Args, results: &[Finished<'_>], out: Option<&Path>, screen: &Screen) -> String {
    let mut page = TextPage::new(screen.width, screen.color);
    for result in results.iter().filter(|result| args.full && !result.report.runs.is_empty()) {
        page.out += without_ending(&result.report.render(Format::Text, &result.options));
        page.out += "\n\n";
    }
    let runs: usize = results.iter().map(|result| result.report.runs.len()).sum();
    page.header(&[format!("{}, {}", plural(results.len(), "scenario"), plural(runs, "run"))]);
    let failures = results.iter().filter(|result| result.is_complete()).flat_map(|result| {
        result.report.thresholds.iter().filter(|t| !t.passed).map(|t| {
            let actual = wavetank::reports::answers::verdict::actual(&result.report, t);
            let text = format!("{}: expected {}, got {actual}", t.metric, t.expression);
            vec![result.entry.source.into(), text.into()]
        })
    });
    page.section(&Table::new(&["Failed thresholds", ""], failures));
    let mut rows: Vec<&Finished<'_>> = results.iter().collect();
    rows.sort_by_key(|result| result.passed());
    page.section(&Table::new(
        &["Scenarios", "thresholds", "worst problem"],
        rows.into_iter().map(row),
    ));
    let (tone, verdict) = verdict(results);
    page.conclude(tone, &verdict);
    let failed = results.iter().find(|result| result.is_complete() && !result.passed());
    if let Some(Finished { entry, .. }) = failed
        && let Some(mut words) = args.source.command_words(Some(entry.source))
    {
        let plan = &entry.checked.plan;
        if args.source.changes.seed.is_some() || args.source.changes.seeds.is_some() {
            let last = plan.seed + u64::from(plan.seeds - 1);
            words.extend(["--seeds".to_owned(), format!("{}..{last}", plan.seed)]);
        }
        page.next(&[vec!["wavetank".to_owned(), "run".to_owned()], words].concat());
    }
    page.report_file(out.map(|out| out.display().to_string()).as_deref(), "report.md");
    page.out
}

/// Removes the last paragraph, which has the verdict, from a scenario's text report.
fn without_ending(report: &str) -> &str {
    report.rsplit_once("\n\n").map_or(report, |(body, _)| body)
}

/// Returns a scenario's row in the summary.
fn row(result: &Finished<'_>) -> Vec<Cell> {
    let Finished { entry, report, .. } = result;
    let met = report.thresholds.iter().filter(|t| t.passed).count();
    let status = match report.thresholds.len() {
        _ if !result.is_complete() => "unfinished".to_owned(),
        0 => "none".to_owned(),
        all => format!("{met} of {all} met"),
    };
    let mark = Cell::passed(Some(result.passed()));
    let problem = report.problems().first().map_or("", |kind| kind.metric.wording().label);
    vec![
        Cell::new(format!("{} {}", mark.text, entry.source), mark.tone),
        status.into(),
        problem.into(),
    ]
}

fn verdict(results: &[Finished<'_>]) -> (Tone, String) {
    let all = plural(results.len(), "scenario");
    let unfinished = results.iter().filter(|result| !result.is_complete()).count();
    let failed = results.iter().filter(|result| !result.passed()).count() - unfinished;
    match (failed, unfinished) {
        (0, 0) => (Tone::Good, format!("{} of {all} passed", results.len())),
        (_, 0) => (Tone::Bad, format!("{failed} of {all} failed")),
        (0, _) => (Tone::Bad, format!("{unfinished} of {all} did not finish")),
        _ => (Tone::Bad, format!("{failed} of {all} failed, {unfinished} did not finish")),
    }
}

/// Returns the final `PASS:` or `FAIL:` line.
fn headline(results: &[Finished<'_>]) -> String {
    let (tone, text) = verdict(results);
    tone.headline(&text)
}
