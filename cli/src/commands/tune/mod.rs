//! `wavetank tune`: finds the best settings that pass the thresholds.

mod answer;
mod bar;
mod effect;
mod files;
mod show;
mod terminal;

use std::{
    path::PathBuf,
    time::{Duration, Instant},
};

use wavetank::{
    Options, Scenario,
    products::{ExportOptions, Form, Imported, OnInexpressible, Pool, Product, Remarks, export},
    protocol::{Config, time::SECOND},
    reports::Figure,
    scenarios::{presets, tuning_text},
    sim_core::plan::Plan,
    tune::{
        EndReason, Knob, MAX_EVENT_RATE, MAX_PROOF_RUNS, MIN_SEEDS, TuneRequest, TuneResult,
        knobs_of, tune,
    },
};

use crate::{
    args,
    commands::export,
    exit::{Exit, Failure},
    interrupt, lookup,
    product::{self, pool_name},
    resources::Resources,
    screen::Screen,
    shell,
    source::{DEFAULT_PRESET, Source},
};

use answer::Answer;
use bar::Bar;

/// The default for `--goal`.
const DEFAULT_GOAL: &str = "bandwidth.node:avg";
/// The minimum number of seeds if `--seeds` is not given.
const DEFAULT_SEEDS: usize = 8;
/// The minimum number of seeds for clusters of 1,000 nodes or more, whose runs take longer and
/// yield more samples.
const DEFAULT_SEEDS_LARGE: usize = 5;
/// The fraction of `--time` spent searching. The rest is for validation and robustness checks.
const SEARCH_TIME_SHARE: f64 = 0.6;

/// Find the best settings that pass the thresholds
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Thresholds from the scenario and --require are hard constraints. Goals are
optimized in the order given. Without --vary, Wavetank searches the settings
that the product exposes, around their current values.

A `count == 0` threshold passes when the upper bound of the event rate is below
--fp-rate. The best candidate is validated on fresh seeds that the search did
not use. To resume an interrupted search, rerun it with the same --out.

Examples:
  wavetank tune --config consul.hcl --nodes 3000 --loss 2% \\
      --require 'detection.all: max < 15s' \\
      --require 'dissemination.t999: max < 3s' \\
      --require 'false_positives.episodes: count == 0' --goal bandwidth.node:avg
  wavetank tune my.yaml --vary cluster.config.gossip_interval=100ms..1s \\
      --vary cluster.config.gossip_nodes=1..6 --out tuned
  wavetank tune my.yaml --goal detection.all:med \\
      --goal false_positives.episodes:rate

Exit codes:
  0    Passing settings found
  1    Runtime error
  2    Usage error or invalid scenario
  99   No candidate passes (the closest is shown)
  130  Interrupted")]
pub struct Args {
    #[arg(help = args::SCENARIO)]
    scenario: Option<String>,
    /// Metric to minimize, such as bandwidth.node:avg or detection.all:p99 (maximized if higher is
    /// better); repeat to explore a trade-off
    #[arg(long, value_name = "METRIC:AGG", value_parser = Figure::parse)]
    goal: Vec<Figure>,
    /// Setting to search and its range or values, such as gossip_interval=100ms..1s
    #[arg(long, value_name = "KEY=LO..HI", value_parser = Knob::parse)]
    vary: Vec<Knob>,
    /// Replace the range of a setting that is already being searched
    #[arg(long, value_name = "KEY=LO..HI", value_parser = Knob::parse)]
    widen: Vec<Knob>,
    #[command(flatten)]
    source: Source,
    /// Maximum number of search runs, excluding validation and robustness checks
    #[arg(long, value_name = "N", default_value = "500", value_parser = clap::value_parser!(u32).range(1..))]
    runs: u32,
    /// Time budget, such as 10m; the search stops at 60% of it and validates the best candidate, so
    /// the result depends on machine speed
    #[arg(long, value_name = "T", value_parser = args::time)]
    time: Option<u64>,
    /// Maximum events per node-hour (95% upper bound) for a `count == 0` threshold, however many
    /// runs that takes [default: 0.0001, or the bound that 3,000 runs can show]
    #[arg(long, value_name = "RATE", value_parser = rate)]
    fp_rate: Option<f64>,
    /// Write runs, reports, plots and the configuration to this directory, reusing any runs already
    /// there
    #[arg(short, long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Also write plots as PNG (requires --out)
    #[arg(long, requires = "out")]
    png: bool,
    /// Also show search details, the Pareto front and robustness checks
    #[arg(long)]
    full: bool,
    /// Output format
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    format: Format,
    #[command(flatten)]
    resources: Resources,
}

/// An output format of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Format {
    /// Terminal summary
    Text,
    /// A single JSON object
    Json,
    /// Markdown for a pull request comment
    Markdown,
    /// Only the recommended configuration, in the product's syntax
    Config,
}

/// The product and syntax in which the recommended configuration is written.
#[derive(Clone, Copy, Debug)]
pub struct Target<'a> {
    pub product: Product,
    pub pool: Pool,
    pub form: Form,
    /// The product's defaults for settings that the configuration file omits.
    pub defaults: Option<&'a Config>,
}

pub fn perform(args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    let (base, imported) = base(args, screen)?;
    let checked = base.check()?;
    screen.problems(&checked.warnings);
    let target = target(args, imported.as_ref(), checked.preset.name);
    let config = settings(&checked.plan);
    let mut knobs = if args.vary.is_empty() {
        let goals = args.goal.iter().map(|goal| goal.metric.name);
        let metrics = goals.chain(checked.thresholds.iter().map(|limit| limit.metric.name));
        default_knobs(target, config, metrics, screen)?
    } else {
        args.vary.clone()
    };
    for wider in &args.widen {
        let Some(knob) = knobs.iter_mut().find(|knob| knob.path == wider.path) else {
            return Err(Failure::Usage(format!(
                "--widen {}: this setting is not being searched; add it with --vary",
                wider.path
            )));
        };
        knob.clone_from(wider);
    }
    warn_inexpressible(target, &base, &knobs, screen);
    let goals = goals(args, screen);
    let changes = &args.source.changes;
    let least = if changes.seed.is_some() || changes.seeds.is_some() {
        0
    } else if checked.plan.cluster.slots() >= 1000 {
        DEFAULT_SEEDS_LARGE
    } else {
        DEFAULT_SEEDS
    };
    let seeds = (checked.plan.seeds as usize).max(least);
    if seeds < MIN_SEEDS {
        return Err(Failure::Usage(format!(
            "tuning requires at least {MIN_SEEDS} seeds to compare candidates, found {seeds}"
        )));
    }
    let request = TuneRequest {
        defaults: defaults(&base),
        base,
        knobs,
        goals,
        seeds,
        budget: args.runs as usize,
        max_event_rate: args.fp_rate.unwrap_or(MAX_EVENT_RATE),
        max_proof_runs: args.fp_rate.is_none().then_some(MAX_PROOF_RUNS),
    };
    let (jobs, memory) =
        args.resources.jobs_and_memory(None, &checked.plan, request.budget, screen)?;

    let stop = interrupt::listen();
    let started = Instant::now();
    let limit = args.time.map(|ns| Duration::from_nanos(ns).mul_f64(SEARCH_TIME_SHARE));
    let out_of_time = || limit.is_some_and(|limit| started.elapsed() >= limit);
    let bar = Bar::new(screen, &request);
    let shown = bar.handle();
    let show = |_| shown.tick();
    let options = Options { threads: jobs, progress: Some(&show), stop: Some(stop), memory };
    let tuned =
        tune(&request, options, args.out.as_deref(), &out_of_time, &|event| bar.update(&event));
    bar.finish();
    let tuned = tuned?;
    let stopped = tuned.ended == EndReason::Stopped;
    if stopped {
        let kept = match &args.out {
            Some(out) => {
                format!("finished runs are saved in {}; rerun the command to resume", out.display())
            }
            None => "use --out DIR to save runs and resume later".to_owned(),
        };
        screen.warning(&format!("interrupted after {} runs; {kept}", tuned.runs));
        if tuned.tried.is_empty() {
            return Ok(Exit::Interrupted);
        }
    }
    let best = tuned.answer().or(tuned.nearest.filter(|_| stopped).map(|i| &tuned.tried[i]));
    let write = |remarks| {
        let written = best.map(|best| configuration(target, &request, &best.settings, remarks));
        written.transpose()
    };
    let command = shell::command_without(&shell::OUTPUT_OPTIONS);
    let export_command = export_command(args, target);
    let mut answer =
        Answer::new(&tuned, &request, &checked.plan, command, export_command, target, write(None)?);
    let (header, per_setting) = answer.reasons();
    answer.commented_configuration =
        write(Some(Remarks { header: &header, per_setting: &per_setting }))?.map(|it| it.text);
    // Write the files first so that the summary is the last output. The result is printed even if
    // writing failed.
    let written = tuned.folder.as_ref().map(|output| files::write(output, &answer, args.png));
    if let Some(Ok(written)) = &written {
        screen.note_written_files(written, args.format == Format::Text);
    }
    if let Some(configuration) = &answer.configuration {
        configuration.notes.iter().for_each(|note| screen.note(note));
    }
    if args.format == Format::Config && tuned.winner.is_none() {
        screen.warning("no candidate passes; use --format text to see which thresholds fail");
    }
    let out = args.out.as_deref().filter(|_| matches!(written, Some(Ok(_))));
    let options = screen.render_options(args.full, out);
    screen.print(&match args.format {
        Format::Text => show::text(&answer, &options),
        Format::Markdown => show::document(&answer).markdown(),
        Format::Json => show::json(&answer),
        Format::Config => answer.commented_configuration.clone().unwrap_or_default(),
    })?;
    written.transpose()?;
    if stopped {
        return Ok(Exit::Interrupted);
    }
    Ok(if tuned.winner.is_some() { Exit::Passed } else { Exit::Failed })
}

/// Loads the scenario with its current settings and all thresholds.
fn base(args: &Args, screen: &Screen) -> Result<(Scenario, Option<Imported>), Failure> {
    let default = |preset: &str, nodes: u32, imported: Option<&Imported>| {
        let (loss, latency) = (args.source.loss.as_deref(), args.source.latency.as_deref());
        let config = imported.map(|i| &i.config).or(presets::get(preset).map(|p| &p.config));
        let time_scale = config.map_or(1, |c| c.probe_interval.div_ceil(SECOND));
        screen.note(&format!(
            "no scenario given; simulating {nodes} nodes with crashes and metadata updates"
        ));
        lookup::note_lan_latency(preset, latency, screen);
        if loss.is_none() {
            screen.note("assuming no packet loss; add --loss 1% to tune for a lossy network");
        }
        let text = tuning_text(preset, nodes, loss, latency, time_scale);
        let scenario = Scenario::raw("tuning", &text);
        // Coordinates take a fifth of the run time of a Serf cluster, so they are on only if a goal
        // or threshold needs them.
        let goals = args.goal.iter().map(|goal| goal.metric.name);
        let mut metrics =
            goals.chain(args.source.require.iter().map(|(metric, _)| metric.as_str()));
        let needs_coordinates = metrics.any(|metric| metric.starts_with("coordinate"));
        let serf = config.is_some_and(|c| c.serf.is_some());
        if serf && !needs_coordinates {
            scenario.set("cluster.coordinates", "false")
        } else {
            scenario
        }
    };
    let (scenario, imported) =
        args.source.scenario_or(args.scenario.as_deref(), default, screen)?;
    let checked = scenario.check().ok();
    if let (Some(imported), Some(checked)) = (&imported, &checked) {
        product::warn_of_other_size(imported, [&checked.plan.cluster], screen);
    }
    Ok((scenario, imported))
}

/// The settings of the first group.
fn settings(plan: &Plan) -> &Config {
    let group = plan.cluster.groups.first().map_or(0, |g| g.config);
    &plan.cluster.configs[usize::from(group)]
}

/// Determines the output product from the configuration file, `--product` or the preset.
fn target<'a>(args: &Args, imported: Option<&'a Imported>, preset: &str) -> Target<'a> {
    if let Some(Imported { product, pool, form, defaults, .. }) = imported {
        return Target { product: *product, pool: *pool, form: *form, defaults: Some(defaults) };
    }
    let (product, pool) =
        export::product_of_preset(preset).unwrap_or((Product::Memberlist, Pool::Lan));
    let product_choice = &args.source.config.product_choice;
    Target {
        product: product_choice.product.unwrap_or(product),
        pool: product_choice.pool.unwrap_or(pool),
        form: Form::ProductDefault,
        defaults: None,
    }
}

/// Returns the settings that the product exposes, with ranges around their current values.
/// Notification settings are included only if one of `metrics` is a notification metric.
fn default_knobs<'a>(
    target: Target<'_>,
    config: &Config,
    mut metrics: impl Iterator<Item = &'a str>,
    screen: &Screen,
) -> Result<Vec<Knob>, Failure> {
    let mut knobs = knobs_of(target.product, config).map_err(|why| {
        Failure::Usage(format!("{why}; choose a setting with --vary, or use another --product"))
    })?;
    if !metrics.any(|metric| metric.starts_with("notifications.")) {
        knobs.retain(|knob| !knob.path.ends_with(".peer_timeout"));
    }
    let names: Vec<&str> =
        knobs.iter().map(|k| k.path.rsplit('.').next().unwrap_or(&k.path)).collect();
    screen.note(&format!(
        "searching the settings that {} exposes: {}",
        target.product,
        names.join(", ")
    ));
    Ok(knobs)
}

/// Warns about searched settings that the product's configuration cannot express.
fn warn_inexpressible(target: Target<'_>, base: &Scenario, knobs: &[Knob], screen: &Screen) {
    for knob in knobs {
        let Some(name) = knob.path.strip_prefix("cluster.config.") else { continue };
        let refused = knob.values.iter().find_map(|value| {
            let plan = base.clone().set(&knob.path, value).check().ok()?.plan;
            let options = ExportOptions::default();
            let all = export(target.product, target.pool, settings(&plan), options).err()?;
            all.into_iter().find(|one| one.name == name)
        });
        if let Some(refused) = refused {
            screen.warning(&format!(
                "{} cannot configure {name}, so a recommended change to it cannot be exported: {}",
                target.product, refused.why
            ));
        }
    }
}

fn goals(args: &Args, screen: &Screen) -> Vec<Figure> {
    if !args.goal.is_empty() {
        return args.goal.clone();
    }
    screen
        .note(&format!("no goal given; minimizing {DEFAULT_GOAL} (change with --goal METRIC:AGG)"));
    Figure::parse(DEFAULT_GOAL).into_iter().collect()
}

/// Returns the scenario with the product's defaults, if they differ from the current settings.
fn defaults(base: &Scenario) -> Option<Scenario> {
    let defaults = base.clone().set("cluster.config", "{}");
    let differs = defaults.check().ok()?.hash != base.check().ok()?.hash;
    differs.then_some(defaults)
}

/// The recommended settings in the product's syntax.
fn configuration(
    target: Target<'_>,
    request: &TuneRequest,
    settings: &[(String, String)],
    remarks: Option<Remarks<'_>>,
) -> Result<wavetank::products::Exported, Failure> {
    let checked = request.base.clone().with_settings(settings).check()?;
    let config = self::settings(&checked.plan);
    // A changed setting is written even if its new value is the product's default, since an
    // existing file may set another one.
    let now = request.base.check()?.settings();
    let same = |key: &str, value: &str| now.iter().any(|(k, v)| k == key && v == value);
    let changed = settings.iter().filter(|(key, value)| !same(key, value));
    let names: Vec<&str> =
        changed.map(|(key, _)| key.trim_start_matches("cluster.config.")).collect();
    let options = ExportOptions {
        inexpressible: OnInexpressible::Comment,
        form: target.form,
        always_written: &names,
        defaults: target.defaults,
        label: checked.labels.get(usize::from(config.label.id)).map_or("", String::as_str),
        remarks,
    };
    export(target.product, target.pool, config, options)
        .map_err(|all| Failure::Usage(export::inexpressible_error(target.product, &all)))
}

/// Returns the arguments of the command that exports the current settings in the target syntax.
/// Empty if the settings come from several sources.
fn export_command(args: &Args, target: Target<'_>) -> Vec<String> {
    let source = &args.source;
    let mut words = vec!["wavetank".to_owned(), "export".to_owned()];
    let mut option = |name: &str, value: &str| words.extend([name.to_owned(), value.to_owned()]);
    match (&source.config.config[..], &args.scenario) {
        ([file], _) if !file.contains('=') => {
            words.push(file.clone());
            if let Some(product) = source.config.product_choice.product {
                words.extend(["--from-product".to_owned(), product.name().to_owned()]);
            }
        }
        ([], Some(scenario)) if scenario != "-" => {
            words.push(scenario.clone());
            words.extend(["--product".to_owned(), target.product.name().to_owned()]);
            if let Some(preset) = &source.preset {
                words.extend(["--set".to_owned(), format!("cluster.preset={preset}")]);
            }
        }
        ([], None) => {
            option("--preset", source.preset.as_deref().unwrap_or(DEFAULT_PRESET));
            option("--product", target.product.name());
        }
        _ => return Vec::new(),
    }
    if let Some(pool) = source.config.product_choice.pool {
        words.extend(["--pool".to_owned(), pool_name(pool).to_owned()]);
    }
    for (key, value) in &source.changes.set {
        words.extend(["--set".to_owned(), format!("{}={value}", show::short_key(key))]);
    }
    words
}

fn rate(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(rate) if rate > 0.0 && rate.is_finite() => Ok(rate),
        _ => Err("expected a positive rate per node-hour, such as 0.0001".into()),
    }
}

/// Describes why a search ended.
pub fn end_reason(tuned: &TuneResult) -> &'static str {
    match tuned.ended {
        EndReason::Exhausted => "no promising candidates remained",
        EndReason::Runs => "the run budget was used up (--runs)",
        EndReason::Time => "the time budget was used up (--time)",
        EndReason::Stopped => "the search was interrupted",
    }
}
