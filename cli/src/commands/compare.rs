//! `wavetank compare`: two scenarios, configurations or reports side by side.

mod folder;
mod side;

use std::{path::PathBuf, sync::atomic::Ordering};

use clap::ValueEnum;
use wavetank::{
    compare::{self, CompareOptions, Comparison, Condition, SettingDifference},
    estimate_memory,
    output_folder::OutputFolder,
    reports::{Figure, Report},
};

use crate::{
    args::{self, Seeds},
    exit::{Exit, Failure},
    interrupt,
    product::ProductChoice,
    progress,
    resources::Resources,
    screen::Screen,
    shell,
};
use side::Side;

/// The least number of seeds of a comparison without `--seeds`: enough to show a significant
/// difference in one of a dozen figures.
const DEFAULT_SEEDS: u32 = 20;

/// Compare two scenarios, configurations or reports, seed by seed: difference, interval, verdict
#[derive(clap::Args, Debug)]
#[command(after_help = "\
A and B are scenarios (path, built-in name, `-`), run folders or report.json
files (nothing is simulated), or a product's configuration files.

Examples:
  wavetank compare before.yaml after.yaml
  wavetank compare zone-cut --with cluster.config.gossip_nodes=4
  wavetank compare out/main out/branch --format markdown > comment.md
  wavetank compare old.hcl new.hcl --nodes 500 --seeds 40
  wavetank compare a.yaml b.yaml --fail-if-worse detection.all \\
    --fail-if-worse 'bandwidth.node>5%'

Exit codes: 0 compared, 1 could not run, 2 usage or invalid scenario, 99 worse
            in what must not be worse, 130 interrupted (finished pairs count)")]
pub struct Args {
    /// What is compared with
    #[arg(value_name = "A")]
    a: String,
    /// What is compared; not needed with --with
    #[arg(value_name = "B", required_unless_present = "with", conflicts_with = "with")]
    b: Option<String>,
    /// B is A with this key changed; as --set takes it, several at once or repeated
    #[arg(long, value_name = "PATH=VALUE", value_parser = args::setting, num_args = 1..)]
    with: Vec<(String, String)>,
    /// Which runs: their number, or a range of seeds such as 1..20; if not given those of the
    /// scenario, at least 20
    #[arg(long, value_name = "N|A..B", value_parser = args::seeds)]
    seeds: Option<Seeds>,
    /// Total number of nodes of both; groups keep their proportions
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    nodes: Option<u32>,
    /// Set a key of both scenarios
    #[arg(long, value_name = "PATH=VALUE", value_parser = args::setting)]
    set: Vec<(String, String)>,
    /// What products' configuration files run in; the other side's scenario or the default one if
    /// not given
    #[arg(long, value_name = "SCENARIO")]
    scenario: Option<String>,
    #[command(flatten)]
    product_choice: ProductChoice,
    /// Compare this figure instead of the usual ones, such as detection.all:p(99); repeatable
    #[arg(long, value_name = "METRIC:AGG", value_parser = Figure::parse)]
    figure: Vec<Figure>,
    /// Differences below this share of A count as none
    #[arg(long, value_name = "SHARE", default_value = "0%", value_parser = compare::margin)]
    margin: f64,
    /// Exit with 99 when this is worse, by more than the margin if one is given; repeatable
    #[arg(long, value_name = "METRIC[:AGG][>MARGIN%]", value_parser = Condition::parse)]
    fail_if_worse: Vec<Condition>,
    /// What to print
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    format: Format,
    /// As text: also every figure, all settings that differ, and what more seeds would show
    #[arg(long)]
    full: bool,
    /// Write a folder: compare.html, compare.json, CSV, a plot, and the reports of what was run
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// With --out: write the plot as PNG too
    #[arg(long, requires = "out")]
    png: bool,
    #[command(flatten)]
    resources: Resources,
}

/// What to print.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Format {
    /// For a terminal
    Text,
    /// For the comment of a pull request
    Markdown,
    /// Schema wavetank.compare/1
    Json,
    /// A line for each figure
    Csv,
    /// GitHub annotations
    Github,
}

pub fn perform(args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    let stop = interrupt::listen();
    let output = args
        .out
        .as_deref()
        .map(|out| OutputFolder::claim(out, folder::COMPARE_FOLDER))
        .transpose()?;
    let sides = side::read_sides(args, screen)?;
    if args.seeds.is_some() && sides.iter().all(|side| side.report.is_some()) {
        return Err(Failure::Usage(
            "--seeds says which runs are made, and both sides are reports; run them again with it"
                .to_owned(),
        ));
    }
    note_encryption(&sides, screen);
    let settings = setting_differences(&sides);
    let seeds = side::seeds(args, &sides);
    let reports = reports(args, &sides, &seeds, screen)?;
    let wanted_runs = seeds.iter().map(Vec::len).max().unwrap_or(0);
    let interrupted =
        stop.load(Ordering::Relaxed) && reports.iter().any(|r| r.runs.len() < wanted_runs);
    if interrupted {
        let pairs = reports.iter().map(|r| r.runs.len()).min().unwrap_or(0);
        screen.warning(&format!("interrupted: {pairs} of {wanted_runs} pairs of runs"));
        if pairs == 0 {
            return Ok(Exit::Interrupted);
        }
    }
    let command = shell::command_without(&shell::OUTPUT_OPTIONS);
    let is_repeatable = sides.iter().all(|side| side.report.is_none()) && args.a != "-";
    let options = CompareOptions {
        figures: args.figure.clone(),
        margin: args.margin,
        conditions: args.fail_if_worse.clone(),
        labels: sides.each_ref().map(|side| side.label.clone()),
        settings,
        more_seeds_command: if is_repeatable {
            shell::without_options(&command, &[("--seeds", 1)])
        } else {
            Vec::new()
        },
        command,
        ..CompareOptions::default()
    };
    let comparison = Comparison::new(&reports[0], &reports[1], options);
    if comparison.figures.is_empty() {
        let why = comparison.left_out.join("; ");
        return Err(Failure::Usage(format!(
            "A and B have no figure in common{}{why}; name some with --figure",
            if why.is_empty() { "" } else { ": " }
        )));
    }
    // The folder is written first, so that the summary is the last output. That is printed even if
    // writing failed.
    let written =
        output.as_ref().map(|it| folder::write(it, &comparison, &sides, &reports, args.png));
    if let Some(Ok(written)) = &written {
        screen.note_written_files(written, args.format == Format::Text);
    }
    let out = args.out.as_deref().filter(|_| matches!(written, Some(Ok(_))));
    let render_options = screen.render_options(args.full, out);
    match args.format {
        Format::Text => screen.print(&comparison.text(&render_options)),
        Format::Markdown => screen.print(&comparison.markdown()),
        Format::Json => screen.print(&comparison.json()),
        Format::Csv => screen.print(&comparison.csv()),
        Format::Github => screen.print_unsanitized(&comparison.github()),
    }?;
    written.transpose()?;
    Ok(match (interrupted, comparison.passed) {
        (true, _) => Exit::Interrupted,
        (_, true) => Exit::Passed,
        (_, false) => Exit::Failed,
    })
}

/// Notes where only one side encrypts gossip. Exported files lack the encryption keys, so comparing
/// one with its source would measure the cost of encryption.
fn note_encryption(sides: &[Side; 2], screen: &Screen) {
    let encrypts = |side: &Side| {
        let configs = side.checked.as_ref().map(|checked| &checked.plan.cluster.configs)?;
        Some(configs.iter().any(|c| c.encryption.is_some()))
    };
    let other = match sides.each_ref().map(encrypts) {
        [Some(true), Some(false)] => "B does not: its packets are shorter for that alone",
        [Some(false), Some(true)] => "A does not: its packets are shorter for that alone",
        _ => return,
    };
    screen.note(&format!(
        "one side encrypts gossip, and {other}; --set cluster.encryption=v1 or a key in the file makes them equal"
    ));
}

/// The settings in which the sides differ, where both are known.
fn setting_differences(sides: &[Side; 2]) -> Vec<SettingDifference> {
    match sides.each_ref().map(|side| &side.checked) {
        [Some(a), Some(b)] => compare::settings(a, b),
        _ => Vec::new(),
    }
}

/// The reports of both sides; simulates those that are not reports yet.
fn reports(
    args: &Args,
    sides: &[Side; 2],
    seeds: &[Vec<u64>; 2],
    screen: &Screen,
) -> Result<Vec<Report>, Failure> {
    let mut to_run = Vec::new();
    for (side, seeds) in sides.iter().zip(seeds) {
        if let (None, Some(checked)) = (&side.report, &side.checked) {
            screen.problems(&checked.warnings);
            to_run.push((checked, seeds.as_slice()));
        }
    }
    let largest = to_run.iter().map(|(c, _)| &c.plan).max_by_key(|plan| estimate_memory(plan));
    let runs: usize = to_run.iter().map(|(_, seeds)| seeds.len()).sum();
    let resources = |plan| args.resources.jobs_and_memory(None, plan, runs, screen);
    let (jobs, memory) = largest.map(resources).transpose()?.unwrap_or_default();
    let new_reports =
        progress::with_bar(screen, jobs, memory, |options| compare::run(&to_run, options))?;
    let mut new_reports = new_reports.into_iter();
    let report = |side: &Side| side.report.as_deref().cloned().or_else(|| new_reports.next());
    Ok(sides.iter().filter_map(report).collect())
}
