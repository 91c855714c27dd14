//! `wavetank sweep`: runs every combination of settings with the same seeds, on all CPUs or in
//! shards.

mod emit;
mod warnings;

use std::{
    path::{Path, PathBuf},
    sync::atomic::Ordering,
};

use wavetank::{
    reports::{Statistic, study::Study, units::plural},
    study::{Knob, Shard, Sweep, SweepFolder},
};

use crate::{
    args,
    exit::{Exit, Failure},
    interrupt, product, progress,
    resources::Resources,
    screen::Screen,
    shell,
    source::Source,
};

/// The default for `--max-runs`. A larger sweep is probably a mistake.
const DEFAULT_MAX_RUNS: &str = "100000";

/// Run a scenario with every combination of the given values
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Every combination uses the same seeds, so results are directly comparable. With
--out, finished runs are saved, and rerunning the command resumes the sweep.

Examples:
  wavetank sweep first-crash --vary SuspicionMult=2,4,6
  wavetank sweep my.yaml --vary nodes=100..500:100 --vary network.loss=0%,2% \\
      --metric detection.all:p99 --seeds 20 -o sweep
  wavetank sweep my.yaml --vary preset=memberlist-lan,memberlist-wan
  wavetank sweep consul.hcl --vary nodes=500,1000,3000

Sharding across machines (see docs/how-to/sweeps.md):
  wavetank sweep my.yaml --vary ... --shard 0/4 -o shard-0
  wavetank sweep my.yaml --vary ... --emit slurm --shards 8 --emit-to job.sh
  wavetank merge shard-* -o sweep

Exit codes:
  0    Sweep finished (without --strict, even if a threshold failed)
  1    Runtime error
  2    Usage error or invalid scenario
  99   A threshold failed or has low confidence (with --strict)
  130  Interrupted")]
pub struct Args {
    #[arg(help = args::SCENARIO, required_unless_present_any = ["preset", "config"])]
    pub(super) scenario: Option<String>,
    /// Key to vary and its values, such as RetransmitMult=2,4, nodes=64,128 or
    /// network.loss=0%..5%:1% (repeatable). `preset` is short for `cluster.preset`
    #[arg(long, value_name = "KEY=V1,V2,...", required = true, value_parser = Knob::parse_list)]
    vary: Vec<Knob>,
    /// Metric to show under Results, such as detection.all:p99 (repeatable)
    /// [default: the metrics that differ most]
    #[arg(long = "metric", value_name = "METRIC:AGG", value_parser = Statistic::parse)]
    statistics: Vec<Statistic>,
    #[command(flatten)]
    pub(super) source: Source,
    /// Write results to this directory, reusing any runs already in it
    #[arg(short, long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Also write plots as PNG (requires --out)
    #[arg(long, requires = "out")]
    png: bool,
    #[command(flatten)]
    print_options: PrintOptions,
    #[command(flatten)]
    resources: Resources,
    /// Exit with code 99 if any combination fails a threshold or passes it with low confidence. For a sharded sweep, pass this to
    /// `merge` instead
    #[arg(long)]
    strict: bool,
    /// Run only shard i of n, counting from 0 [default: detected from the batch system's
    /// environment variables]
    #[arg(long, value_name = "i/n", value_parser = Shard::parse, requires = "out")]
    shard: Option<Shard>,
    /// Number of shards to emit, or the total if the batch system does not provide it [env:
    /// WAVETANK_SHARDS]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    shards: Option<u32>,
    /// Print a job file for a batch system instead of running the sweep
    #[arg(long, value_name = "SYSTEM", conflicts_with_all = ["shard", "strict", "png"])]
    emit: Option<emit::BatchSystem>,
    /// Write the job to this file (requires --emit)
    #[arg(long, value_name = "FILE", requires = "emit")]
    emit_to: Option<PathBuf>,
    /// Maximum number of runs in the sweep
    #[arg(long, value_name = "N", default_value = DEFAULT_MAX_RUNS)]
    max_runs: u64,
}

/// Options for printing a sweep's results.
#[derive(clap::Args, Clone, Copy, Debug)]
pub struct PrintOptions {
    /// Output format
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    format: Format,
    /// Show every combination with confidence intervals in text output
    #[arg(long)]
    full: bool,
}

/// The output format for a sweep.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Format {
    /// Human-readable text
    Text,
    /// Selected and pooled metrics for every combination
    Json,
    /// Tables for a pull request comment
    Markdown,
    /// Every result, one per row
    Csv,
    /// Every result, one JSON object per line
    Jsonl,
}

pub fn perform(args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    let sweep = sweep(args, screen)?;
    if let Some(system) = args.emit {
        return emit::perform(args, system, &sweep, screen);
    }
    let shard = shard(args, screen)?;
    if args.strict && shard.is_some() {
        return Err(Failure::Usage(
            "`--strict` cannot be used with a single shard; pass it to `wavetank merge`, \
             or run the whole sweep with `--shard 0/1`"
                .to_owned(),
        ));
    }
    let largest = &sweep.largest().checked.plan;
    let (jobs, memory) =
        args.resources.jobs_and_memory(None, largest, sweep.run_count(), screen)?;
    let folder = args.out.as_deref().map(|out| claim(out, &sweep, shard, screen)).transpose()?;

    let stop = interrupt::listen();
    let sweep_runs = progress::with_bar(screen, jobs, memory, |options| {
        sweep.run(shard.unwrap_or(Shard::WHOLE), options, folder.as_ref())
    })?;
    for words in &sweep_runs.damaged {
        screen.warning(&format!("{words}; the run was repeated"));
    }

    let (finished, all) = (sweep_runs.finished(), sweep_runs.wanted);
    if stop.load(Ordering::Relaxed) && finished < all {
        let kept = match &args.out {
            Some(out) => format!(
                "finished runs are saved in {}. To resume:\n  {}",
                out.display(),
                shell::command_line(&shell::arguments())
            ),
            None => "use `--out DIR` to save finished runs".to_owned(),
        };
        screen.warning(&format!("interrupted after {finished} of {all} runs; {kept}"));
        if shard.is_none() && finished > 0 {
            let study = sweep.study_so_far(sweep_runs.runs);
            let (shown, points) = (study.points.len(), sweep.points.len());
            let seeds = study.points.iter().map(|point| point.report.runs.len()).min().unwrap_or(0);
            let seeds = plural(seeds, "seed");
            screen.print_status(&if shown == points {
                format!("Partial results ({seeds} per combination):")
            } else {
                format!("Partial results ({shown} of {points} combinations):")
            });
            args.print_options.print(&study, None, screen)?;
        }
        return Ok(Exit::Interrupted);
    }
    if !sweep_runs.is_complete() {
        if let (Some(shard), Some(out)) = (shard, &args.out) {
            screen.print_status(&format!(
                "shard {shard}: {all} runs saved in {}; merge all shards with `wavetank merge DIR... --out DIR`",
                out.display()
            ));
        }
        return Ok(Exit::Passed);
    }
    let study = sweep.study(sweep_runs.runs);
    show_results(&study, args.print_options, folder.as_ref(), args.png, screen)?;
    Ok(exit_status(&study, args.strict, screen))
}

/// Returns the outcome of a finished sweep. Thresholds affect it only with `--strict`.
pub(super) fn exit_status(study: &Study, strict: bool, screen: &Screen) -> Exit {
    let failed = study.points.iter().any(|p| p.passed == Some(false));
    let verdicts = study.points.iter().flat_map(|point| &point.report.thresholds);
    let doubt =
        verdicts.filter(|v| v.passed && v.low_confidence.is_some()).max_by_key(|v| v.more_seeds);
    if let Some(v) = doubt.filter(|_| strict) {
        let label = v.low_confidence.as_deref().unwrap_or_default();
        screen.warning(&format!("`{}: {}` fails with --strict ({label})", v.metric, v.expression));
    }
    if strict && (failed || doubt.is_some()) { Exit::Failed } else { Exit::Passed }
}

/// Validates the scenario for every combination and returns the sweep.
fn sweep(args: &Args, screen: &Screen) -> Result<Sweep, Failure> {
    let (base, imported) = args.source.scenario_and_import(args.scenario.as_deref(), screen)?;
    let points = args.vary.iter().try_fold(1_u64, |n, v| n.checked_mul(v.values.len() as u64));
    let seeds = base.check().map_or(1, |c| u64::from(c.plan.seeds));
    check_run_count(points.and_then(|points| points.checked_mul(seeds)), args.max_runs)?;
    let sweep = Sweep::new(&base, &args.vary)?.with_statistics(args.statistics.clone());
    // Count again, because the scenario may be valid only with the `--vary` values.
    check_run_count(Some(sweep.run_count() as u64), args.max_runs)?;
    screen.problems(&warnings::collect_warnings(&sweep.points));
    if let Some(imported) = &imported {
        let clusters = sweep.points.iter().map(|point| &point.checked.plan.cluster);
        product::warn_of_other_size(imported, clusters, screen);
    }
    Ok(sweep)
}

/// Returns an error if a sweep has more than `most` runs.
fn check_run_count(runs: Option<u64>, most: u64) -> Result<(), Failure> {
    if runs.is_some_and(|runs| runs <= most) {
        return Ok(());
    }
    let number = runs.map_or("too many".to_owned(), |n| n.to_string());
    Err(Failure::Usage(format!(
        "the sweep has {number} runs (the limit is {most}); use fewer values or seeds, or raise \
         `--max-runs`"
    )))
}

/// Returns the number of shards from `--shards` or the environment.
fn shards(args: &Args) -> Result<Option<u32>, Failure> {
    const NAME: &str = "WAVETANK_SHARDS";
    let from_environment = std::env::var(NAME).ok().filter(|text| !text.trim().is_empty());
    let (None, Some(text)) = (args.shards, from_environment) else { return Ok(args.shards) };
    match text.trim().parse() {
        Ok(n) if n > 0 => Ok(Some(n)),
        _ => Err(Failure::Usage(format!("{NAME}={text}: expected a number of shards such as 8"))),
    }
}

/// Returns the shard to run, from `--shard` or a batch system's environment variables. `None` means
/// the whole sweep.
fn shard(args: &Args, screen: &Screen) -> Result<Option<Shard>, Failure> {
    if let Some(shard) = args.shard {
        return Ok(Some(shard).filter(|s| s.count > 1));
    }
    let variable = |name: &str| std::env::var(name).ok();
    let shards = shards(args)?;
    let Some(found) = Shard::detect(&variable, shards).map_err(Failure::Usage)? else {
        return match shards {
            None | Some(1) => Ok(None),
            Some(n) => Err(Failure::Usage(format!(
                "cannot determine which of the {n} shards to run; add `--shard i/{n}` (i from 0 to {}), \
                 or remove `--shards` and WAVETANK_SHARDS to run the whole sweep",
                n - 1
            ))),
        };
    };
    if found.shard.count == 1 {
        return Ok(None);
    }
    let shard_name = format!("shard {} of {} ({})", found.shard, found.system, found.variable);
    if args.out.is_none() {
        return Err(Failure::Usage(format!(
            "{shard_name} needs its own results directory; add `--out DIR`, \
             or run the whole sweep with `--shard 0/1 --out DIR`"
        )));
    }
    screen.note(&format!("running {shard_name}"));
    Ok(Some(found.shard))
}

/// Locks the results directory and notes how many of the sweep's runs it already contains.
fn claim(
    out: &Path,
    sweep: &Sweep,
    shard: Option<Shard>,
    screen: &Screen,
) -> Result<SweepFolder, Failure> {
    let folder = SweepFolder::claim(out, sweep)?;
    folder.set_shard(shard, &shell::command_line(&shell::command_without(&[])))?;
    screen.note_resuming(folder.stored_run_count(sweep, shard.unwrap_or(Shard::WHOLE)), out);
    Ok(folder)
}

impl PrintOptions {
    fn print(self, study: &Study, folder: Option<&Path>, screen: &Screen) -> Result<(), Failure> {
        screen.print(&match self.format {
            Format::Text => study.text(&screen.render_options(self.full, folder)),
            Format::Json => study.json(),
            Format::Markdown => study.markdown(),
            Format::Csv => study.results_csv(),
            Format::Jsonl => study.results_jsonl(),
        })
    }
}

/// Writes a complete sweep's results to its directory, if any, then prints them even if writing
/// failed.
pub(super) fn show_results(
    study: &Study,
    print_options: PrintOptions,
    folder: Option<&SweepFolder>,
    png: bool,
    screen: &Screen,
) -> Result<(), Failure> {
    let written = folder.map(|folder| folder.write(study, png));
    let is_text = print_options.format == Format::Text;
    let path = screen.note_results(folder.map(SweepFolder::path), written.as_ref(), is_text);
    print_options.print(study, path, screen)?;
    written.transpose()?;
    Ok(())
}
