//! `wavetank fuzz`: checks properties of a cluster under random fault schedules.

use std::{
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use wavetank::{
    Options, Scenario,
    fuzz::{self, FuzzProgress, FuzzRequest, FuzzResult},
    output_folder::{contains, write_atomically},
    reports::{
        answers::next_steps::Step,
        format::junit_checks,
        terminal::{TextPage, style},
        units::plural,
    },
};

use crate::{
    args,
    exit::{Exit, Failure},
    folder::safe_name,
    interrupt, progress,
    resources::Resources,
    screen::Screen,
    source::Source,
};

/// The number of cases if neither `--cases` nor `--time` is given.
const DEFAULT_CASES: u64 = 200;
/// The first line of a minimal scenario file, which marks it as safe to overwrite.
const MARKER: &str = "# A minimal failing scenario from `wavetank fuzz`.";

/// Check properties of a cluster under random fault schedules
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Each case adds random faults to the scenario, within the bounds of its `fuzz`
section, and then lets the cluster settle. It must meet the scenario's
thresholds and converge. The first failure is shrunk to a minimal scenario file.
The same --seed gives the same cases.

Examples:
  wavetank fuzz my.yaml
  wavetank fuzz my.yaml --time 2m --seed 7 --junit fuzz.xml
  wavetank fuzz --preset serf-lan --nodes 20 --set 'fuzz.faults=[crash,loss]'

Exit codes:
  0    All cases passed
  1    Runtime error
  2    Usage error or invalid scenario
  99   A case failed, or a threshold never had data
  130  Interrupted")]
pub struct Args {
    #[arg(help = args::SCENARIO, required_unless_present_any = ["preset", "config"])]
    scenario: Option<String>,
    /// Number of fault schedules to try [default: 200, or no limit with --time]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    cases: Option<u64>,
    /// Stop starting new cases after this time, such as 2m
    #[arg(long, value_name = "T", value_parser = args::time)]
    time: Option<u64>,
    #[command(flatten)]
    source: Source,
    /// Write the minimal failing scenario to this file [default: NAME-failure.yaml]
    #[arg(short, long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Write a JUnit report to this file
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Output format
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    format: Format,
    #[command(flatten)]
    resources: Resources,
}

/// An output format of a fuzzing campaign.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Format {
    /// Terminal summary
    Text,
    /// JUnit XML, for CI
    Junit,
}

pub fn perform(args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    if args.source.changes.seeds.is_some() {
        let text = "`fuzz` runs each case with its own seed; use --cases N instead of --seeds";
        return Err(Failure::Usage(text.to_owned()));
    }
    let (base, _) = args.source.workload_or(args.scenario.as_deref(), screen, |workload| {
        Scenario::raw("cluster", &workload.idle_text())
    })?;
    let checked = base.check()?;
    // The random faults may produce the samples that the scenario's own timeline lacks.
    let mut warnings = checked.warnings.clone();
    warnings.0.retain(|warning| !warning.message.contains("no timeline event produces samples"));
    screen.problems(&warnings);
    let name = &checked.plan.name;
    let out =
        args.out.clone().unwrap_or_else(|| format!("{}-failure.yaml", safe_name(name)).into());
    if out.symlink_metadata().is_ok() && !contains(&out, MARKER.as_bytes()) {
        return Err(Failure::Usage(format!(
            "refusing to overwrite {}: it was not written by `wavetank fuzz`; choose another file \
             with --out",
            out.display()
        )));
    }
    let cases = args.cases.unwrap_or(if args.time.is_some() { u64::MAX } else { DEFAULT_CASES });
    let (jobs, memory) = args.resources.jobs_and_memory(None, &checked.plan, usize::MAX, screen)?;
    let (started, limit) = (Instant::now(), args.time.map(Duration::from_nanos));
    let out_of_time = || limit.is_some_and(|limit| started.elapsed() >= limit);
    let bar = progress::fraction_bar(screen);
    let show = |progress| match progress {
        FuzzProgress::Passed(done) => {
            let of_time = limit.map_or(0.0, |limit| started.elapsed().div_duration_f64(limit));
            bar(&plural(done, "case"), of_time.max(done as f64 / cases as f64));
        }
        FuzzProgress::Shrinking(step) => bar(&format!("shrinking a failure, step {step}"), 1.0),
    };
    let options =
        Options { threads: jobs, progress: None, stop: Some(interrupt::listen()), memory };
    let result = fuzz::fuzz(&FuzzRequest { base, cases }, options, &out_of_time, &show);
    drop(bar);
    let result = result?;

    let scenario =
        result.failure.as_ref().map(|failure| format!("{MARKER}\n{}", failure.scenario.text()));
    let junit = junit(name, &result, scenario.as_deref().unwrap_or_default());
    let files = [
        scenario.as_ref().map(|text| (&out, text)),
        args.junit.as_ref().map(|path| (path, &junit)),
    ];
    // The result is printed even if a file cannot be written.
    let mut files = files.into_iter().flatten();
    let written = files.try_for_each(|(path, text)| write_atomically(path, text.as_bytes()));
    screen.print(&match args.format {
        Format::Text => text(name, checked.plan.seed, &result, &out, screen),
        Format::Junit => junit.clone(),
    })?;
    written?;
    Ok(match result {
        FuzzResult { failure: None, stopped: true, .. } => Exit::Interrupted,
        _ if result.passed() => Exit::Passed,
        _ => Exit::Failed,
    })
}

fn junit(name: &str, result: &FuzzResult, scenario: &str) -> String {
    let checks = result.checks.iter().map(|check| (check.name.clone(), result.problem(check)));
    junit_checks(&format!("{name}.fuzz"), &checks.collect::<Vec<_>>(), scenario)
}

fn text(name: &str, seed: u64, result: &FuzzResult, out: &Path, screen: &Screen) -> String {
    let mut page = TextPage::new(screen.width, screen.color);
    let cases = plural(result.cases, "case");
    page.paragraph(0, style::BOLD, &format!("{name}: {cases}, seed {seed}"));
    page.line("");
    for check in &result.checks {
        let (code, text) = match result.problem(check) {
            Some(problem) => (style::RED, format!("✗ {}: {problem}", check.name)),
            None if check.cases == 0 => (style::FAINT, format!("· {}: no data yet", check.name)),
            None => (style::NONE, format!("✓ {} ({})", check.name, plural(check.cases, "case"))),
        };
        page.paragraph(2, code, &text);
    }
    page.line("");
    let verdict = if let Some(failure) = &result.failure {
        let faults = plural(failure.faults.len(), "fault");
        if failure.faults.is_empty() {
            page.line("The scenario fails without any added fault.");
        } else if failure.original_faults == failure.faults.len() {
            page.line(&format!("Minimal schedule ({faults}):"));
        } else {
            page.line(&format!(
                "Shrunk from {} to {faults}:",
                plural(failure.original_faults, "fault")
            ));
        }
        failure
            .faults
            .iter()
            .for_each(|fault| page.paragraph(2, style::NONE, &format!("- {fault}")));
        page.line("");
        let command = ["wavetank", "run", &out.display().to_string()].map(str::to_owned).to_vec();
        for line in page.step(&Step { why: "Reproduce:".to_owned(), command }) {
            page.line(&line);
        }
        (
            style::BOLD_RED,
            format!("FAIL: case {} failed; the minimal scenario has {faults}", result.cases),
        )
    } else if result.stopped {
        (style::BOLD, format!("INTERRUPTED: no failure in {cases}"))
    } else if result.passed() {
        (style::BOLD_GREEN, format!("PASS: no failure in {cases}"))
    } else {
        (style::BOLD_RED, format!("FAIL: a check had no data in {cases}"))
    };
    page.paragraph(0, verdict.0, &verdict.1);
    page.out
}
