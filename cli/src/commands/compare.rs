//! `wavetank compare`: compares two scenarios, configurations or reports.

mod folder;
mod side;
mod stress;

use std::{path::PathBuf, sync::atomic::Ordering};

use clap::ValueEnum;
use wavetank::{
    compare::{self, CompareOptions, Comparison, Condition, SettingDifference},
    estimate_memory,
    output_folder::OutputFolder,
    reports::{Report, Statistic, scorecard},
};

use crate::{
    args::{self, Seeds},
    conditions::{self, ConditionOptions},
    exit::{Exit, Failure},
    interrupt,
    product::ProductChoice,
    progress,
    resources::Resources,
    screen::Screen,
    shell,
};
use side::Side;

/// The minimum number of seeds when `--seeds` is not given. It is enough to detect a significant
/// difference in one of a dozen metrics.
const DEFAULT_SEEDS: u32 = 20;

/// Compare two scenarios, configurations or reports
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Compares A and B seed by seed. Each side can be a product configuration, a
preset, a scenario (file, built-in name or `-`), or saved results (a results
directory or report.json). Without a scenario, both sides run under the
standard conditions, such as brief outages, overload and a partition.

Examples:
  wavetank compare old.hcl new.hcl --nodes 500 --max-regression 2
  wavetank compare consul-lan --nodes 200 --with GossipInterval=100ms
  wavetank compare zone-partition --with GossipNodes=4
  wavetank compare out/main out/branch --format markdown > comment.md
  wavetank compare a.yaml b.yaml --fail-if-worse detection.all \\
      --fail-if-worse 'bandwidth.node>5%'

Exit codes:
  0    Comparison finished
  1    Runtime error
  2    Usage error or invalid scenario
  99   B fails --max-regression or --fail-if-worse
  130  Interrupted (in a scenario, finished pairs of runs are still compared)")]
pub struct Args {
    /// Baseline
    #[arg(value_name = "A", required_unless_present_any = ["preset", "config"])]
    a: Option<String>,
    /// Candidate to compare with the baseline (omit when using --with)
    #[arg(value_name = "B", required_unless_present = "with", conflicts_with = "with")]
    b: Option<String>,
    /// Use A with these overrides as B, such as GossipNodes=4 (same syntax as --set; accepts
    /// several values)
    #[arg(long, value_name = "PATH=VALUE", value_parser = args::setting, num_args = 1..)]
    with: Vec<(String, String)>,
    /// Use a product's or profile's default settings as A
    #[arg(long, value_name = "NAME", value_parser = args::preset(), hide_possible_values = true)]
    #[arg(conflicts_with_all = ["a", "config"])]
    preset: Option<String>,
    /// Use a product configuration as A
    #[arg(long, value_name = "FILE", conflicts_with = "a")]
    config: Option<String>,
    /// Number of runs, or an inclusive range of seeds such as 1..20 [default: the scenario's seeds,
    /// at least 20; in a standard condition, 8 to 128]
    #[arg(long, value_name = "N|A..B", value_parser = args::seeds)]
    seeds: Option<Seeds>,
    /// Total number of nodes on both sides (groups are scaled proportionally)
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    nodes: Option<u32>,
    /// UDP packet loss on both sides, such as 1%
    #[arg(long, value_name = "PERCENT")]
    loss: Option<String>,
    /// One-way latency on both sides, such as 5ms
    #[arg(long, value_name = "DURATION")]
    latency: Option<String>,
    /// Override a scenario key on both sides (repeatable)
    #[arg(long, value_name = "PATH=VALUE", value_parser = args::setting)]
    set: Vec<(String, String)>,
    /// Scenario to run product configurations in [default: the other side's scenario, or the
    /// standard conditions]
    #[arg(long, value_name = "SCENARIO")]
    scenario: Option<String>,
    #[command(flatten)]
    product_choice: ProductChoice,
    #[command(flatten)]
    conditions: ConditionOptions,
    /// Fail if B is worse by this factor, such as 2. The exit code is 99 if any scorecard metric
    /// exceeds the factor, or a new problem is common
    #[arg(long, value_name = "FACTOR", value_parser = conditions::factor)]
    max_regression: Option<f64>,
    /// Metric to compare in addition to the scorecard, such as detection.all:p99 (repeatable)
    #[arg(long = "metric", value_name = "METRIC:AGG", value_parser = Statistic::parse)]
    statistics: Vec<Statistic>,
    /// Ignore differences smaller than this percentage of A (under the standard conditions, only in
    /// --fail-if-worse)
    #[arg(long, value_name = "PERCENT", default_value = "0%", value_parser = compare::margin)]
    margin: f64,
    /// Exit with code 99 if B is worse on this metric, optionally by more than a margin
    /// (repeatable)
    #[arg(long, value_name = "METRIC[:AGG][>MARGIN%]", value_parser = Condition::parse)]
    fail_if_worse: Vec<Condition>,
    /// Output format
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    format: Format,
    /// Show all metrics, all changed settings and the effect of more seeds in text output
    #[arg(long)]
    full: bool,
    /// Write results to this directory: compare.html, compare.json, CSV, a plot and a report for
    /// each simulated side
    #[arg(short, long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Also write the plot as PNG (requires --out)
    #[arg(long, requires = "out")]
    png: bool,
    #[command(flatten)]
    resources: Resources,
}

/// The output format for a comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Format {
    /// Human-readable text
    Text,
    /// Markdown for a pull request comment
    Markdown,
    /// JSON with the wavetank.compare/1 schema
    Json,
    /// One row per metric
    Csv,
    /// GitHub Actions annotations
    Github,
}

impl Args {
    /// Returns the argument that names A.
    fn a(&self) -> &str {
        [&self.a, &self.preset, &self.config]
            .into_iter()
            .flatten()
            .next()
            .map_or("", String::as_str)
    }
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
            "`--seeds` has no effect when both sides are reports; rerun the scenarios with `--seeds`"
                .to_owned(),
        ));
    }
    note_encryption(&sides, screen);
    let ConditionOptions { conditions, print_condition } = &args.conditions;
    let is_asked = conditions.iter().any(|name| name != "none") || print_condition.is_some();
    if is_asked || args.max_regression.is_some() || sides.iter().all(|side| !side.has_timeline) {
        return stress::perform(args, &sides, output.as_ref(), screen);
    }
    let settings = setting_differences(&sides);
    let seeds = side::seeds(args, &sides);
    let reports = reports(args, &sides, &seeds, screen)?;
    let wanted_runs = seeds.iter().map(Vec::len).max().unwrap_or(0);
    let interrupted =
        stop.load(Ordering::Relaxed) && reports.iter().any(|r| r.runs.len() < wanted_runs);
    if interrupted {
        let pairs = reports.iter().map(|r| r.runs.len()).min().unwrap_or(0);
        screen.warning(&format!("interrupted after {pairs} of {wanted_runs} pairs of runs"));
        if pairs == 0 {
            return Ok(Exit::Interrupted);
        }
    }
    let command = shell::command_without(&shell::OUTPUT_OPTIONS);
    let is_repeatable = sides.iter().all(|side| side.report.is_none()) && args.a() != "-";
    let mut statistics = args.statistics.clone();
    if !statistics.is_empty() {
        let scorecard = scorecard::statistics(&[&reports[0], &reports[1]]);
        statistics
            .extend(scorecard.into_iter().filter(|statistic| !args.statistics.contains(statistic)));
    }
    let options = CompareOptions {
        statistics,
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
    };
    let comparison = Comparison::new(&reports[0], &reports[1], options);
    let is_requested =
        |statistic| args.statistics.is_empty() || args.statistics.contains(&statistic);
    if !comparison.statistics.iter().any(|row| is_requested(row.change().statistic)) {
        let why = comparison.left_out.join("; ");
        return Err(Failure::Usage(format!(
            "A and B have no metrics in common{}{why}; select metrics with `--metric`",
            if why.is_empty() { "" } else { ": " }
        )));
    }
    // Write the directory first so that the summary is the last output. The summary is printed even
    // if writing failed.
    let written =
        output.as_ref().map(|it| folder::write(it, &comparison, &sides, &reports, args.png));
    let out =
        screen.note_results(args.out.as_deref(), written.as_ref(), args.format == Format::Text);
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

/// Prints a note if only one side encrypts gossip. Exported files omit encryption keys, so
/// comparing one with its source would measure the cost of encryption.
fn note_encryption(sides: &[Side; 2], screen: &Screen) {
    let encrypts = |side: &Side| {
        let configs = side.checked.as_ref().map(|checked| &checked.plan.cluster.configs)?;
        Some(configs.iter().any(|c| c.encryption.is_some()))
    };
    let (encrypted, plain) = match sides.each_ref().map(encrypts) {
        [Some(true), Some(false)] => ("A", "B"),
        [Some(false), Some(true)] => ("B", "A"),
        _ => return,
    };
    screen.note(&format!(
        "only {encrypted} encrypts gossip, so {plain} sends smaller packets; for a fair comparison, \
         use `--set cluster.encryption=v1` or add a key to the file"
    ));
}

/// Returns the settings that differ between the sides, if both scenarios are known.
fn setting_differences(sides: &[Side; 2]) -> Vec<SettingDifference> {
    match sides.each_ref().map(|side| &side.checked) {
        [Some(a), Some(b)] => compare::settings(a, b),
        _ => Vec::new(),
    }
}

/// Returns the reports for both sides, simulating any side that is not already a report.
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
