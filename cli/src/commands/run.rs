//! `wavetank run`: simulates scenarios, prints their reports and checks their thresholds.

mod suite;
mod view;

use std::{
    path::{Path, PathBuf},
    sync::atomic::Ordering,
    time::Duration,
};

use wavetank::{
    Format, RenderOptions, Scenario, ScenarioReport, TOO_MANY_QUEUED, estimate_time,
    operator::Level,
    output_folder::{OutputFolder, WrittenFiles},
    protocol::Nanos,
    reports::units::plural,
    scenarios::CheckedScenario,
    study::Store,
    unmodeled,
};

use crate::{
    args,
    exit::{Exit, Failure},
    folder, interrupt, lookup, progress,
    resources::{self, Resources},
    screen::Screen,
    source::Source,
};

/// Runs that are expected to take longer than this print a time estimate first.
const ANNOUNCE_ABOVE: Duration = Duration::from_secs(2);

/// Run scenarios and check their thresholds
#[derive(clap::Args, Debug)]
#[command(after_help = "\
A directory expands to its *.yaml and *.yml files. Multiple scenarios are all
validated first, then reported in one summary. With --out, each gets its own
subdirectory next to a combined junit.xml.

Without a SCENARIO, Wavetank runs a default one: up to 10 idle minutes, a crash
and a metadata update. Its size comes from --nodes or the --config file, and is
otherwise 64 nodes (3 for Nomad and Alertmanager, 6 for consul-wan).

Examples:
  wavetank run first-crash
  wavetank run consul.hcl --nodes 3000
  wavetank run my.yaml --seeds 50 -o out
  wavetank run a.yaml b.yaml scenarios/ --format junit > junit.xml
  wavetank run my.yaml --set SuspicionMult=6 --seed 17
  wavetank run --preset consul-lan --nodes 200 --loss 1% \\
      --require 'detection.all: p99 < 30s'
  wavetank run rollout.yaml --config new=new.hcl
  wavetank run my.yaml --view n-07 --at 30s

Exit codes:
  0    All thresholds passed
  1    Runtime error
  2    Usage error or invalid scenario
  99   A threshold failed, or has low confidence (with --strict)
  130  Interrupted (with --out, rerun the command to resume)")]
pub struct Args {
    #[arg(value_name = "SCENARIO", help = args::SCENARIOS)]
    pub(super) scenarios: Vec<String>,
    #[command(flatten)]
    pub(super) source: Source,
    /// Write results to this directory: report.html, report.json, CSV, JUnit, plots and the
    /// resolved scenario
    #[arg(short, long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Also write plots as PNG (requires --out)
    #[arg(long, requires = "out")]
    png: bool,
    /// Output format: text, json, markdown, csv, junit, github or openmetrics (csv and openmetrics
    /// require a single scenario)
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    format: Format,
    /// Show all metrics, events and findings in text output
    #[arg(long)]
    full: bool,
    /// Fail thresholds whose verdict has low confidence
    #[arg(long, conflicts_with = "view")]
    strict: bool,
    #[command(flatten)]
    resources: Resources,
    /// Print this node's log, `serf members` and `serf info` for one seed instead of a report. Log
    /// timestamps start at 2000/01/01
    #[arg(long, value_name = "NODE", conflicts_with_all = ["out", "format", "full", "jobs"])]
    view: Option<String>,
    /// Simulated time for --view, such as 30s [default: end of the run]
    #[arg(long, value_name = "TIME", requires = "view", value_parser = args::time)]
    at: Option<Nanos>,
    /// Log level for --view: debug, info, warn or err [default: info]
    #[arg(long, value_name = "LEVEL", requires = "view")]
    log_level: Option<Level>,
}

pub fn perform(args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    let sources = lookup::expand_directories(&args.scenarios);
    // A directory always runs as a suite, so the output layout does not depend on its file count.
    if sources.len() > 1 || sources != args.scenarios {
        return suite::perform(args, &sources, screen);
    }
    let name = sources.first().map(String::as_str);
    if let Some(node) = &args.view {
        return view::perform(args, name, node, screen);
    }
    interrupt::listen();
    let scenario = args.source.scenario(name, screen)?.with_enough_seeds();
    let checked = scenario.check()?;
    screen.problems(&checked.warnings);
    let (plan, total_runs) = (&checked.plan, checked.plan.seeds as usize);
    if !plan.cluster.real_slots().is_empty() {
        screen.warning("this scenario expects real agents, which can only join `wavetank serve`");
    }
    let limits = args.resources.jobs_and_memory(Some(&scenario), plan, total_runs, screen)?;
    let Simulated { report, interrupted, written } =
        simulate(args, &scenario, &checked, limits, args.out.as_deref(), screen)?;
    if interrupted {
        let finished = report.runs.len();
        screen.warning(&format!("interrupted after {finished} of {total_runs} runs"));
        if finished == 0 {
            return Ok(Exit::Interrupted);
        }
    }
    // The report is printed even if writing the results directory failed.
    let out =
        screen.note_results(args.out.as_deref(), written.as_ref(), args.format == Format::Text);
    let options = render_options(args, name, &scenario, &checked, out, screen);
    screen.report(args.format, &report.render(args.format, &options))?;
    written.transpose()?;
    match (interrupted, report.passed()) {
        (true, _) => Ok(Exit::Interrupted),
        // A run that stopped early neither passes nor fails.
        _ if !report.unfinished.is_empty() => Err(Failure::Runtime(unfinished_error(&report))),
        (_, true) => Ok(Exit::Passed),
        (_, false) => Ok(Exit::Failed),
    }
}

/// The result of simulating one scenario.
struct Simulated {
    report: ScenarioReport,
    /// Whether a signal stopped the scenario before all runs finished.
    interrupted: bool,
    /// The result of writing the results directory, or `None` if nothing was to be written.
    written: Option<Result<WrittenFiles, Failure>>,
}

/// Runs all seeds of a scenario with `jobs` parallel runs of up to `memory` bytes each, and writes
/// the results to `out`.
fn simulate(
    args: &Args,
    scenario: &Scenario,
    checked: &CheckedScenario,
    (jobs, memory): (usize, u64),
    out: Option<&Path>,
    screen: &Screen,
) -> Result<Simulated, Failure> {
    let (plan, stop) = (&checked.plan, interrupt::listen());
    let claimed = out.map(|out| claim(out, checked, screen)).transpose()?;
    let is_slow = estimate_time(plan) > ANNOUNCE_ABOVE && unmodeled(plan).time.is_none();
    if screen.shows_progress() && is_slow && !stop.load(Ordering::Relaxed) {
        let (runs, time) = (plural(plan.seeds, "run"), resources::run_time(plan));
        screen.note(&format!("{runs} at about {time} per run, {jobs} at a time"));
    }
    let store = claimed.as_ref().map(|(_, store)| store);
    let mut report =
        progress::with_bar(screen, jobs, memory, |options| scenario.run_resumable(options, store))?;
    if args.strict {
        report.make_strict();
    }
    let interrupted = stop.load(Ordering::Relaxed) && report.runs.len() < plan.seeds as usize;
    let written = claimed
        .filter(|_| !(interrupted && report.runs.is_empty()))
        .map(|(output, store)| write(&output, &store, &report, checked, args.png));
    Ok(Simulated { report, interrupted, written })
}

/// Returns the options for printing a report. `name` is the scenario argument, and `out` is the
/// results directory if one was written.
fn render_options(
    args: &Args,
    name: Option<&str>,
    scenario: &Scenario,
    checked: &CheckedScenario,
    out: Option<&Path>,
    screen: &Screen,
) -> RenderOptions {
    let resolved = || Some(vec![folder::scenario_path(out?)]);
    RenderOptions {
        scenario: args.source.command_words(name).or_else(resolved).or(Some(Vec::new())),
        file: name.filter(|name| Path::new(name).is_file()).map(str::to_owned),
        lines: scenario.threshold_lines(&checked.thresholds),
        ..screen.render_options(args.full, out)
    }
}

/// Returns the error message for runs that hit the memory or queue limit.
fn unfinished_error(report: &ScenarioReport) -> String {
    let by_queues = report.unfinished.iter().any(|why| why.contains(TOO_MANY_QUEUED));
    let remedy = if by_queues {
        "raise `most_queued`, or use fewer simultaneous events"
    } else {
        "raise `--memory`, or use fewer nodes or seeds"
    };
    format!("{}; {remedy}", report.unfinished.join("; "))
}

/// Locks the results directory. Its store may contain finished runs from an earlier attempt.
fn claim(
    out: &Path,
    checked: &CheckedScenario,
    screen: &Screen,
) -> Result<(OutputFolder, Store), Failure> {
    let output = OutputFolder::claim(out, folder::RUN_FOLDER)?;
    let store = Store::new(out).unsynced();
    if let Some(old) = folder::scenario_name(out).filter(|old| *old != checked.plan.name) {
        let out = out.display();
        screen.note(&format!("replacing the results for `{old}` in {out}"));
    }
    screen.note_resuming(store.count_in(Store::folder_of(&checked.hash)), out);
    Ok((output, store))
}

/// Writes the results directory. If all runs finished, clears the store, because the report now
/// contains them.
fn write(
    output: &OutputFolder,
    store: &Store,
    report: &ScenarioReport,
    checked: &CheckedScenario,
    png: bool,
) -> Result<WrittenFiles, Failure> {
    let written = folder::write(output, report, &checked.resolved(), png)?;
    if report.unfinished.is_empty() {
        store.clear()?;
    }
    Ok(written)
}
