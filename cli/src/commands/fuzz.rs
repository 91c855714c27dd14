//! `wavetank fuzz`: checks properties of a cluster under random fault schedules.

use std::{
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use wavetank::{
    Options, Plan,
    fuzz::{self, Check, Fix, FuzzProgress, FuzzRequest, FuzzResult},
    output_folder::{contains, write_atomically},
    reports::{
        answers::next_steps::quote,
        document::{Cell, Table},
        format::junit_checks,
        terminal::{TextPage, Tone, style},
        units::plural,
    },
    scenarios::full_path,
    sim_core::threshold::Threshold,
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
section. After the faults stop, every health check must pass again within its
deadline. Updates must also not need push/pull sync more often than with the
product's defaults. The first failure is shrunk to a minimal scenario file.

Faults that can need an operator are opt-in. List them in `fuzz.extra_faults`:
  readdress       Restarts at a new address; finds exits after a name conflict
  reuse-address   New nodes at the addresses of stopped ones
  wipe            Restarts without Raft state or Alertmanager silences
  permanent-loss  Loss of servers, ring instances or Docker managers

The scenario's `thresholds` do not apply. Each case must meet those in
`fuzz.thresholds` and --require. The same --seed gives the same cases.

Examples:
  wavetank fuzz my.yaml
  wavetank fuzz my.yaml --time 2m --seed 7 --junit fuzz.xml
  wavetank fuzz my.yaml --set 'fuzz.extra_faults=[readdress]'
  wavetank fuzz --preset serf-lan --nodes 20 --set 'fuzz.faults=[crash,loss]'

Exit codes:
  0    All cases passed
  1    Runtime error
  2    Usage error or invalid scenario
  99   A case failed, or a threshold never had data
  130  Interrupted")]
pub struct Args {
    #[arg(help = args::SCENARIO, required_unless_present_any = ["preset", "config"])]
    pub(super) scenario: Option<String>,
    /// Number of fault schedules to try [default: 200, or no limit with --time]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    cases: Option<u64>,
    /// Stop starting new cases after this time, such as 2m
    #[arg(long, value_name = "T", value_parser = args::time)]
    time: Option<u64>,
    #[command(flatten)]
    pub(super) source: Source,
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
    let (base, _) = args.source.idle_or(args.scenario.as_deref(), screen)?;
    let checked = base.check()?;
    // The random faults may produce the samples that the scenario's own timeline lacks.
    let mut warnings = checked.warnings.clone();
    warnings.0.retain(|warning| !warning.message.contains("no timeline event produces samples"));
    screen.problems(&warnings);
    let required =
        args.source.require.iter().map(|(metric, limit)| Threshold::parse(metric, limit));
    let thresholds = required.collect::<Result<Vec<_>, _>>().map_err(Failure::Usage)?;
    let applies = |own| thresholds.contains(own) || checked.fuzz.thresholds.contains(own);
    let ignored = checked.thresholds.iter().filter(|own| !applies(own)).count();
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
    let result = fuzz::fuzz(&FuzzRequest { base, thresholds, cases }, options, &out_of_time, &show);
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
        Format::Text => text(&checked.plan, ignored, &result, &out, screen),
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
    let checks = result.checks.iter().enumerate();
    // A check that an earlier failure kept from running has not passed.
    let checks = checks.filter(|(i, check)| check.has_data() || result.problem(*i).is_some());
    let checks = checks.map(|(i, check)| (check.name.clone(), result.problem(i)));
    junit_checks(&format!("{name}.fuzz"), &checks.collect::<Vec<_>>(), scenario)
}

/// Formats the result. `ignored` is the number of the scenario's thresholds that did not apply.
fn text(plan: &Plan, ignored: usize, result: &FuzzResult, out: &Path, screen: &Screen) -> String {
    let mut page = TextPage::new(screen.width, screen.color);
    let cases = plural(result.cases, "case");
    let ran = match result.cases {
        0 => "no random faults".to_owned(),
        _ => format!("{cases} with random faults"),
    };
    let nodes = plural(plan.cluster.simulated_slots(), "node");
    let ignored = (ignored > 0).then(|| {
        format!(
            "Ignored the scenario's {}. Only `fuzz.thresholds` apply.",
            plural(ignored, "threshold")
        )
    });
    page.header(&[
        format!("{}: {nodes}, {ran}, seed {}", plan.name, plan.seed),
        ignored.unwrap_or_default(),
    ]);
    let list = |title: &str, lines: &[String]| {
        Table::new(&[title], lines.iter().map(|line| vec![line.as_str().into()]))
    };
    if let Some(failure) = &result.failure {
        page.section(&list("Problem", &failure.finding));
        page.section(&list("Faults that cause it", &failure.faults));
    }
    let checks = result.checks.iter().enumerate().filter_map(|(i, check)| {
        let (mark, tone, text) = match result.problem(i) {
            Some(_) if result.failure.is_some() => ("✗", Tone::Bad, String::new()),
            Some(problem) => ("✗", Tone::Bad, problem),
            None if check.has_data() => ("✓", Tone::Good, data(check)),
            None if result.failure.is_some() => return None,
            None => ("·", Tone::Plain, "not checked".to_owned()),
        };
        Some(vec![Cell::new(format!("{mark} {}", check.name), tone), text.into()])
    });
    page.section(&Table::new(&["Checks", ""], checks));
    let note = match &result.failure {
        Some(failure) => failure.fix.as_ref().map(fix),
        None => (result.stuck_leaving > 0).then(|| {
            format!(
                "Note: a known Serf bug left a running member marked `leaving` in {}. To fail on \
                 it, add --require stuck_leaving:count==0.",
                plural(result.stuck_leaving, "case")
            )
        }),
    };
    if let Some(note) = note {
        page.line("");
        page.paragraph(0, style::NONE, &note);
    }
    let (tone, verdict) = match (&result.failure, result.cases) {
        (Some(_), 0) => (Tone::Bad, "gossip misses more updates than with the defaults".to_owned()),
        (Some(failure), _) if failure.faults.is_empty() => {
            (Tone::Bad, "the scenario fails without any added fault".to_owned())
        }
        (Some(failure), case) => {
            let faults = plural(failure.faults.len(), "fault");
            (Tone::Bad, format!("case {case} failed; the minimal scenario has {faults}"))
        }
        _ if result.stopped => (Tone::Plain, format!("interrupted: no failure in {cases}")),
        _ if !result.passed() => (Tone::Bad, format!("a check had no data in {cases}")),
        (None, 0) => (Tone::Good, "no failure".to_owned()),
        (None, _) => (Tone::Good, format!("no failure in {cases}")),
    };
    page.conclude(tone, &verdict);
    if result.failure.is_some() {
        page.next(&["wavetank", "run", &out.display().to_string()].map(str::to_owned));
    }
    page.out
}

/// Describes the data on which a check passed.
fn data(check: &Check) -> String {
    let cases = (check.cases > 0).then(|| plural(check.cases, "case"));
    cases.into_iter().chain(check.comparison.clone()).collect::<Vec<_>>().join(", ")
}

/// Describes a fix, with the options that try it.
fn fix(fix: &Fix) -> String {
    // A no-break space keeps each option on one line.
    let options = fix.settings.iter().map(|(path, value)| {
        let short = path.rsplit('.').next().filter(|short| full_path(short) == *path);
        format!(" --set\u{a0}{}", quote(&format!("{}={value}", short.unwrap_or(path))))
    });
    let options: String = options.collect();
    let lead = if options.is_empty() { "" } else { " To try it, add" };
    format!("Fix: {}{lead}{options}", fix.advice)
}
