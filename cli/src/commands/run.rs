//! `wavetank run`: simulates a scenario over its seeds, prints the report, judges the thresholds.

mod view;

use std::{
    path::{Path, PathBuf},
    sync::atomic::Ordering,
    time::Duration,
};

use wavetank::{
    Format, RenderOptions, ScenarioReport, TOO_MANY_QUEUED, estimate_time,
    operator::Level,
    output_folder::{OutputFolder, WrittenFiles},
    protocol::Nanos,
    scenarios::CheckedScenario,
    study::Store,
};

use crate::{
    args,
    exit::{Exit, Failure},
    folder, interrupt, progress,
    resources::{self, Resources},
    screen::Screen,
    source::Source,
};

/// The expected time of a run above which it is announced.
const ANNOUNCE_ABOVE: Duration = Duration::from_secs(2);

/// Simulate a scenario, print the report, judge its thresholds
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Without a SCENARIO a default one runs: ten quiet minutes, a crash, a change.
Without --nodes it has as many as the --config file names, or else 64; of
Nomad and Alertmanager 3, of Consul's servers (consul-wan) 6 in two sites.

Examples:
  wavetank run first-crash
  wavetank run my.yaml --seeds 50 --out out
  wavetank run my.yaml --set cluster.config.suspicion_mult=6 --seed 17
  wavetank run --preset consul-lan --nodes 200 --loss 1% --latency 5ms
  wavetank run --config consul.hcl --nodes 3000
  wavetank run rollout.yaml --config new=new.hcl     that group's settings
  wavetank run my.yaml --format github         annotations for a pull request
  wavetank run my.yaml --view n-07 --at 30s    that agent's log, members and info

Exit codes: 0 passed, 1 could not run, 2 usage or invalid scenario,
            99 a threshold failed, 130 interrupted (finished runs are kept)")]
pub struct Args {
    #[arg(help = args::SCENARIO)]
    scenario: Option<String>,
    #[command(flatten)]
    source: Source,
    /// Write a run folder: report.html, report.json, CSV, JUnit, plots, the resolved scenario
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// With --out: write plots as PNG too
    #[arg(long, requires = "out")]
    png: bool,
    /// What to print: text, json, markdown, csv, junit, github or openmetrics
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    format: Format,
    /// As text: also every metric, what happened, and all cases of trouble
    #[arg(long)]
    full: bool,
    #[command(flatten)]
    resources: Resources,
    /// Instead of a report: this agent's log (from 2000/01/01 on), `serf members` and `serf info`,
    /// for one seed
    #[arg(long, value_name = "NODE", conflicts_with_all = ["out", "format", "full", "jobs"])]
    view: Option<String>,
    /// With --view: at this simulated time, such as 30s; at the end if not given
    #[arg(long, value_name = "T", requires = "view", value_parser = args::time)]
    at: Option<Nanos>,
    /// With --view: how much of the log, debug, info, warn or err; info if not given
    #[arg(long, value_name = "LEVEL", requires = "view")]
    log_level: Option<Level>,
}

pub fn perform(args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    if let Some(node) = &args.view {
        return view::perform(args, node, screen);
    }
    let stop = interrupt::listen();
    let scenario = args.source.scenario(args.scenario.as_deref(), screen)?;
    let checked = scenario.check()?;
    screen.problems(&checked.warnings);
    let (plan, total_runs) = (&checked.plan, checked.plan.seeds as usize);
    let (jobs, memory) =
        args.resources.jobs_and_memory(Some(&scenario), plan, total_runs, screen)?;
    let claimed = args.out.as_deref().map(|out| claim(out, &checked, screen)).transpose()?;
    if screen.shows_progress() && estimate_time(plan) > ANNOUNCE_ABOVE {
        let time = resources::run_time(plan);
        screen.note(&format!("a run takes about {time}; {total_runs} to do, {jobs} at once"));
    }
    let store = claimed.as_ref().map(|(_, store)| store);
    let report =
        progress::with_bar(screen, jobs, memory, |options| scenario.run_resumable(options, store))?;

    let finished = report.runs.len();
    let interrupted = stop.load(Ordering::Relaxed) && finished < total_runs;
    if interrupted {
        screen.warning(&format!("interrupted: {finished} of {total_runs} runs"));
        if finished == 0 {
            return Ok(Exit::Interrupted);
        }
    }
    // The folder is written first, so that the verdict is the last output. The report is printed
    // even if writing failed.
    let written =
        claimed.as_ref().map(|(output, store)| write(output, store, &report, &checked, args.png));
    let out = args.out.as_deref().filter(|_| matches!(written, Some(Ok(_))));
    let resolved = || Some(vec![folder::scenario_path(out?)]);
    let options = RenderOptions {
        scenario: args
            .source
            .command_words(args.scenario.as_deref())
            .or_else(resolved)
            .or(Some(Vec::new())),
        file: args.scenario.clone().filter(|name| Path::new(name).is_file()),
        lines: scenario.threshold_lines(&checked.thresholds),
        ..screen.render_options(args.full, out)
    };
    if let Some(Ok(written)) = &written {
        screen.note_written_files(written, args.format == Format::Text);
    }
    screen.report(args.format, &report.render(args.format, &options))?;
    written.transpose()?;
    match (interrupted, report.passed()) {
        (true, _) => Ok(Exit::Interrupted),
        // A run that was cut short has no verdict.
        _ if !report.unfinished.is_empty() => {
            let by_queues = report.unfinished.iter().any(|why| why.contains(TOO_MANY_QUEUED));
            let remedy = if by_queues {
                "raise most_queued, or let less happen at a time"
            } else {
                "allow more with --memory, or take fewer nodes or seeds"
            };
            Err(Failure::Runtime(format!("{}; {remedy}", report.unfinished.join("; "))))
        }
        (_, true) => Ok(Exit::Passed),
        (_, false) => Ok(Exit::Failed),
    }
}

/// Locks the run folder. Its store may hold finished runs of this scenario from an earlier attempt.
fn claim(
    out: &Path,
    checked: &CheckedScenario,
    screen: &Screen,
) -> Result<(OutputFolder, Store), Failure> {
    let output = OutputFolder::claim(out, folder::RUN_FOLDER)?;
    let store = Store::new(out).unsynced();
    if let Some(old) = folder::scenario_name(out).filter(|old| *old != checked.plan.name) {
        let out = out.display();
        screen.note(&format!("{out} holds a report of `{old}`, which this one will replace"));
    }
    let kept = store.count_in(Store::folder_of(&checked.hash));
    if kept > 0 {
        screen.note(&format!("going on: {kept} runs are in {} already", out.display()));
    }
    Ok((output, store))
}

/// Writes the run folder. If all runs are finished the store is cleared afterwards, since the
/// report holds them.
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
