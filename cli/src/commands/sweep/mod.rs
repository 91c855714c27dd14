//! `wavetank sweep`: runs every combination of settings over the same seeds, on all processors or
//! in shards.

mod emit;
mod warnings;

use std::{
    path::{Path, PathBuf},
    sync::atomic::Ordering,
};

use wavetank::{
    reports::{Figure, study::Study, units::plural},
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

/// A sweep of more runs is probably a mistake.
const DEFAULT_MAX_RUNS: &str = "100000";

/// Run a scenario with every combination of settings, over the same seeds
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Every combination runs over the same seeds, so that chance differs between
seeds and not between settings. With --out, finished runs are kept: the same
command goes on where it was interrupted or killed.

Examples:
  wavetank sweep first-crash --vary cluster.config.suspicion_mult=2,4,6
  wavetank sweep my.yaml --vary nodes=100..500:100 --vary network.loss=0%,2% \\
      --figure detection.all:p(99) --seeds 20 --out sweep
  wavetank sweep my.yaml --vary preset=memberlist-lan,memberlist-wan
  wavetank sweep --config consul.hcl --vary nodes=500,1000,3000

On several machines (docs/sweeps.md):
  wavetank sweep my.yaml --vary ... --shard 0/4 --out shard-0
  wavetank sweep my.yaml --vary ... --emit slurm --shards 8 --emit-to job.sh
  wavetank merge shard-* --out sweep

Exit codes: 0 swept (whatever the thresholds say), 1 could not run,
            2 usage or invalid scenario, 99 with --strict where a threshold
            failed, 130 interrupted (finished runs are kept with --out)")]
pub struct Args {
    #[arg(help = args::SCENARIO, required_unless_present_any = ["preset", "config"])]
    scenario: Option<String>,
    /// A key and its values, such as nodes=64,128 or network.loss=0%..5%:1%; `preset` is
    /// cluster.preset
    #[arg(long, value_name = "KEY=V1,V2,...", required = true, value_parser = Knob::parse_list)]
    vary: Vec<Knob>,
    /// What to tabulate and plot, such as detection.all:p(99); thresholds and the usual if not
    /// given
    #[arg(long, value_name = "METRIC:AGG", value_parser = Figure::parse)]
    figure: Vec<Figure>,
    #[command(flatten)]
    source: Source,
    /// Keep runs and results in this folder; what is there already is not run again
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// With --out: write plots as PNG too
    #[arg(long, requires = "out")]
    png: bool,
    #[command(flatten)]
    print_options: PrintOptions,
    #[command(flatten)]
    resources: Resources,
    /// End with 99 where any combination fails a threshold; for shards, `merge` has it
    #[arg(long)]
    strict: bool,
    /// Run only part i of n, from 0; without it, what a batch system's variables say
    #[arg(long, value_name = "i/n", value_parser = Shard::parse, requires = "out")]
    shard: Option<Shard>,
    /// How many shards there are, where the batch system does not say (or WAVETANK_SHARDS); or how
    /// many to emit
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    shards: Option<u32>,
    /// Run nothing; print a job for a batch system
    #[arg(long, value_name = "SYSTEM", conflicts_with_all = ["shard", "strict", "png"])]
    emit: Option<emit::BatchSystem>,
    /// With --emit: write the job into this file
    #[arg(long, value_name = "FILE", requires = "emit")]
    emit_to: Option<PathBuf>,
    /// Refuse sweeps of more runs than this
    #[arg(long, value_name = "N", default_value = DEFAULT_MAX_RUNS)]
    max_runs: u64,
}

/// How the results of a sweep are printed.
#[derive(clap::Args, Clone, Copy, Debug)]
pub struct PrintOptions {
    /// What to print: text, json, markdown, csv (every result) or jsonl
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    format: Format,
    /// As text: also every figure of every point, and what each key does
    #[arg(long)]
    full: bool,
}

/// An output format of a sweep.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Format {
    /// For a terminal
    Text,
    /// Figures and pooled metrics of every point
    Json,
    /// Tables that fit a pull-request comment
    Markdown,
    /// Every result in long form
    Csv,
    /// Every result in long form, an object a line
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
            "--strict judges all runs together, and a shard has only some; \
             give it to `wavetank merge`, or run everything with --shard 0/1"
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
        screen.warning(&format!("{words}; its run was made again"));
    }

    let (finished, all) = (sweep_runs.finished(), sweep_runs.wanted);
    if stop.load(Ordering::Relaxed) && finished < all {
        let kept = match &args.out {
            Some(out) => format!(
                "those are kept in {}; to go on:\n  {}",
                out.display(),
                shell::command_line(&shell::arguments())
            ),
            None => "nothing is kept without --out DIR".to_owned(),
        };
        screen.warning(&format!("interrupted: {finished} of {all} runs; {kept}"));
        if shard.is_none() && finished > 0 {
            let study = sweep.study_so_far(sweep_runs.runs);
            let (shown, points) = (study.points.len(), sweep.points.len());
            let seeds = study.points.iter().map(|point| point.report.runs.len()).min().unwrap_or(0);
            let seeds = plural(seeds, "seed");
            screen.print_status(&if shown == points {
                format!("what {seeds} of each setting say so far:")
            } else {
                format!("what {shown} of {points} settings say so far, and the others have no run:")
            });
            args.print_options.print(&study, None, screen)?;
        }
        return Ok(Exit::Interrupted);
    }
    if !sweep_runs.is_complete() {
        if let (Some(shard), Some(out)) = (shard, &args.out) {
            screen.print_status(&format!(
                "shard {shard}: {all} runs in {}; join all shards with: wavetank merge DIR... --out DIR",
                out.display()
            ));
        }
        return Ok(Exit::Passed);
    }
    let study = sweep.study(sweep_runs.runs);
    show_results(
        &study,
        args.print_options,
        folder.as_ref().zip(args.out.as_deref()),
        args.png,
        screen,
    )?;
    Ok(exit_status(&study, args.strict))
}

/// The exit code after all runs; thresholds count only with `--strict`.
pub(super) fn exit_status(study: &Study, strict: bool) -> Exit {
    let failed = study.points.iter().any(|p| p.passed == Some(false));
    if strict && failed { Exit::Failed } else { Exit::Passed }
}

/// Checks the scenarios of all points and returns the sweep.
fn sweep(args: &Args, screen: &Screen) -> Result<Sweep, Failure> {
    let (base, imported) = args.source.scenario_and_import(args.scenario.as_deref(), screen)?;
    let points = args.vary.iter().try_fold(1_u64, |n, v| n.checked_mul(v.values.len() as u64));
    let seeds = base.check().map_or(1, |c| u64::from(c.plan.seeds));
    check_run_count(points.and_then(|points| points.checked_mul(seeds)), args.max_runs)?;
    let sweep = Sweep::new(&base, &args.vary)?.with_figures(args.figure.clone());
    // Counted again: the scenario may be valid only with the values of `--vary`.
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
    let number = runs.map_or("far too many".to_owned(), |n| n.to_string());
    Err(Failure::Usage(format!(
        "this sweep is {number} runs, more than {most}; take fewer values or seeds, or allow it with \
         --max-runs N"
    )))
}

/// The number of shards, from `--shards` or the environment.
fn shards(args: &Args) -> Result<Option<u32>, Failure> {
    const NAME: &str = "WAVETANK_SHARDS";
    let from_environment = std::env::var(NAME).ok().filter(|text| !text.trim().is_empty());
    let (None, Some(text)) = (args.shards, from_environment) else { return Ok(args.shards) };
    match text.trim().parse() {
        Ok(n) if n > 0 => Ok(Some(n)),
        _ => Err(Failure::Usage(format!("{NAME}={text}: expected a number of shards such as 8"))),
    }
}

/// The shard to run, from `--shard` or the variables of a batch system; nothing for the whole
/// sweep.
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
                "{n} shards, and nothing says which one this is; add --shard i/{n}, with i from 0 to {}, \
                 or run everything without --shards and WAVETANK_SHARDS",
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
            "this is {shard_name}, which needs a folder of its own to be merged later: \
             add --out DIR; or run everything with --shard 0/1 --out DIR"
        )));
    }
    screen.note(&format!("running {shard_name}"));
    Ok(Some(found.shard))
}

/// Locks the folder and notes how many runs of the sweep are already there.
fn claim(
    out: &Path,
    sweep: &Sweep,
    shard: Option<Shard>,
    screen: &Screen,
) -> Result<SweepFolder, Failure> {
    let folder = SweepFolder::claim(out, sweep)?;
    folder.set_shard(shard, &shell::command_line(&shell::command_without(&[])))?;
    let kept = folder.stored_run_count(sweep, shard.unwrap_or(Shard::WHOLE));
    if kept > 0 {
        screen.note(&format!("going on: {kept} runs are in {} already", out.display()));
    }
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

/// Writes the results of a whole sweep into its folder, if there is one, and then prints them, even
/// if writing failed.
pub(super) fn show_results(
    study: &Study,
    print_options: PrintOptions,
    folder: Option<(&SweepFolder, &Path)>,
    png: bool,
    screen: &Screen,
) -> Result<(), Failure> {
    let written = folder.map(|(folder, _)| folder.write(study, png));
    if let Some(Ok(written)) = &written {
        screen.note_written_files(written, print_options.format == Format::Text);
    }
    let path = folder.map(|(_, path)| path).filter(|_| matches!(written, Some(Ok(_))));
    print_options.print(study, path, screen)?;
    written.transpose()?;
    Ok(())
}
