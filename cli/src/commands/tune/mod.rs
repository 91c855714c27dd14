//! `wavetank tune`: searches the settings that pass the thresholds at the least cost.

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
    sim_core::{plan::Plan, threshold::Threshold},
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

/// The goal without `--goal`.
const DEFAULT_GOAL: &str = "bandwidth.node:avg";
/// The least number of seeds without `--seeds`.
const DEFAULT_SEEDS: usize = 8;
/// The same for clusters of 1000 nodes or more, whose runs have more samples and take longer.
const DEFAULT_SEEDS_LARGE: usize = 5;
/// The share of `--time` for the search; the rest is for fresh seeds and other environments.
const SEARCH_TIME_SHARE: f64 = 0.6;

/// Search the settings that pass the thresholds at the least cost
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Thresholds (of the scenario, and --require) are hard; goals are made as good as
they get, the first one first. Without --vary the settings that the product has
keys for are searched around those in force. A threshold of zero events holds
when the upper bound of its rate is below --fp-rate; the winner is confirmed on
seeds that the search never saw. With --out the same command goes on where it
was interrupted.

Examples:
  wavetank tune --config consul.hcl --nodes 3000 --loss 2% \\
      --require 'detection.all: max < 15s' \\
      --require 'dissemination.t999: max < 3s' \\
      --require 'false_positives.episodes: count == 0' --goal bandwidth.node:avg
  wavetank tune my.yaml --vary cluster.config.gossip_interval=100ms..1s \\
      --vary cluster.config.gossip_nodes=1..6 --out tuned
  wavetank tune my.yaml --goal detection.all:med --goal false_positives.episodes:rate

Exit codes: 0 found, 1 could not run, 2 usage or invalid scenario, 99 no
            settings pass (the nearest are told), 130 interrupted")]
pub struct Args {
    #[arg(help = args::SCENARIO)]
    scenario: Option<String>,
    /// What is to be good, such as bandwidth.node:avg or detection.all:p(99); repeat for a
    /// trade-off
    #[arg(long, value_name = "METRIC:AGG", value_parser = Figure::parse)]
    goal: Vec<Figure>,
    /// A key and its range or values, such as cluster.config.gossip_interval=100ms..1s
    #[arg(long, value_name = "KEY=LO..HI", value_parser = Knob::parse)]
    vary: Vec<Knob>,
    /// Another range for a key that is searched anyway
    #[arg(long, value_name = "KEY=LO..HI", value_parser = Knob::parse)]
    widen: Vec<Knob>,
    /// One more threshold, such as 'detection.all: max < 15s'
    #[arg(long, value_name = "METRIC: EXPRESSION", value_parser = requirement)]
    require: Vec<(String, String)>,
    #[command(flatten)]
    source: Source,
    /// Runs that the search may make; fresh seeds and other environments come on top
    #[arg(long, value_name = "N", default_value = "500", value_parser = clap::value_parser!(u32).range(1..))]
    runs: u32,
    /// Stop searching after six tenths of this time and confirm what is best by then, such as 10m;
    /// the answer then depends on the machine's speed
    #[arg(long, value_name = "T", value_parser = args::time)]
    time: Option<u64>,
    /// Events per node-hour that a threshold of zero events allows, at the upper 95 % bound,
    /// however many runs that takes; if not given 0.0001, or what 3000 runs can show
    #[arg(long, value_name = "RATE", value_parser = rate)]
    fp_rate: Option<f64>,
    /// Keep runs, tables, plots and the configuration in this folder; what is there already is not
    /// run again
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// With --out: write plots as PNG too
    #[arg(long, requires = "out")]
    png: bool,
    /// With text: also how it was found, the front, other environments
    #[arg(long)]
    full: bool,
    /// What to print: text, json, markdown, or the product's configuration alone
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    format: Format,
    #[command(flatten)]
    resources: Resources,
}

/// An output format of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Format {
    /// For a terminal
    Text,
    /// One object
    Json,
    /// Tables that fit a pull-request comment
    Markdown,
    /// The recommended configuration in the product's syntax, and nothing else
    Config,
}

/// The product and syntax in which the recommended configuration is written.
#[derive(Clone, Copy, Debug)]
pub struct Target<'a> {
    pub product: Product,
    pub pool: Pool,
    pub form: Form,
    /// What the program of the configuration file has if the file says nothing.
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
                "--widen {}: the key is not searched; name it with --vary",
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
            "a race needs at least {MIN_SEEDS} seeds; {seeds} cannot tell settings apart"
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
                format!("finished runs are kept in {}; the same command goes on", out.display())
            }
            None => "nothing is kept without --out DIR".to_owned(),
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
    // The folder is written first, so that the summary is the last output. The answer is printed
    // even if writing failed.
    let written = tuned.folder.as_ref().map(|output| files::write(output, &answer, args.png));
    if let Some(Ok(written)) = &written {
        screen.note_written_files(written, args.format == Format::Text);
    }
    if let Some(configuration) = &answer.configuration {
        configuration.notes.iter().for_each(|note| screen.note(note));
    }
    if args.format == Format::Config && tuned.winner.is_none() {
        screen.warning("no settings pass; run it with --format text to see what is missing");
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

/// The scenario with today's settings and all thresholds.
fn base(args: &Args, screen: &Screen) -> Result<(Scenario, Option<Imported>), Failure> {
    let default = |preset: &str, nodes: u32, imported: Option<&Imported>| {
        let (loss, latency) = (args.source.loss.as_deref(), args.source.latency.as_deref());
        let config = imported.map(|i| &i.config).or(presets::get(preset).map(|p| &p.config));
        let time_scale = config.map_or(1, |c| c.probe_interval.div_ceil(SECOND));
        screen.note(&format!(
            "no scenario named: {nodes} nodes, of which some crash and some change their metadata"
        ));
        lookup::note_lan_latency(preset, latency, screen);
        if loss.is_none() {
            screen.note("no datagram is lost; for settings that stand some: --loss 1%");
        }
        let text = tuning_text(preset, nodes, loss, latency, time_scale);
        let scenario = Scenario::raw("tuning", &text);
        // Coordinates take a fifth of the run time of a Serf cluster, so they are on only if a goal
        // or threshold needs them.
        let goals = args.goal.iter().map(|goal| goal.metric.name);
        let mut metrics = goals.chain(args.require.iter().map(|(metric, _)| metric.as_str()));
        let needs_coordinates = metrics.any(|metric| metric.starts_with("coordinate"));
        let serf = config.is_some_and(|c| c.serf.is_some());
        if serf && !needs_coordinates {
            scenario.set("cluster.coordinates", "false")
        } else {
            scenario
        }
    };
    let (mut scenario, imported) =
        args.source.scenario_or(args.scenario.as_deref(), default, screen)?;
    let checked = scenario.check().ok();
    if let (Some(imported), Some(checked)) = (&imported, &checked) {
        product::warn_of_other_size(imported, [&checked.plan.cluster], screen);
    }
    let existing_thresholds = checked.map(|checked| checked.thresholds).unwrap_or_default();
    for (metric, _) in &args.require {
        // The scenario's own thresholds stay.
        let own =
            existing_thresholds.iter().filter(|t| t.metric.name == *metric).map(|t| &t.expression);
        let more = args.require.iter().filter(|(m, _)| m == metric).map(|(_, e)| e);
        let mut all: Vec<String> = Vec::new();
        for expression in own.chain(more).map(|expression| format!("\"{expression}\"")) {
            if !all.contains(&expression) {
                all.push(expression);
            }
        }
        scenario = scenario.set(&format!("thresholds.{metric}"), format!("[{}]", all.join(", ")));
    }
    Ok((scenario, imported))
}

/// The settings of the first group.
fn settings(plan: &Plan) -> &Config {
    let group = plan.cluster.groups.first().map_or(0, |g| g.config);
    &plan.cluster.configs[usize::from(group)]
}

/// The target of the answer: that of the configuration file, of `--product`, or of the preset.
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

/// The settings that the product has keys for, with ranges around the present values; those of
/// notifications only if one of these metrics is about them.
fn default_knobs<'a>(
    target: Target<'_>,
    config: &Config,
    mut metrics: impl Iterator<Item = &'a str>,
    screen: &Screen,
) -> Result<Vec<Knob>, Failure> {
    let mut knobs = knobs_of(target.product, config).map_err(|why| {
        Failure::Usage(format!("{why}; name a key with --vary, or another --product"))
    })?;
    if !metrics.any(|metric| metric.starts_with("notifications.")) {
        knobs.retain(|knob| !knob.path.ends_with(".peer_timeout"));
    }
    let names: Vec<&str> =
        knobs.iter().map(|k| k.path.rsplit('.').next().unwrap_or(&k.path)).collect();
    screen.note(&format!("searching what {} has keys for: {}", target.product, names.join(", ")));
    Ok(knobs)
}

/// Warns of knobs that the product has no key for: its configuration cannot hold the values that
/// the search finds for them.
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
                "{} cannot be given another {name}, so an answer that changes it cannot be pasted: {}",
                target.product, refused.why
            ));
        }
    }
}

fn goals(args: &Args, screen: &Screen) -> Vec<Figure> {
    if !args.goal.is_empty() {
        return args.goal.clone();
    }
    screen.note(&format!(
        "no goal named: as little as possible of {DEFAULT_GOAL} (--goal METRIC:AGG)"
    ));
    Figure::parse(DEFAULT_GOAL).into_iter().collect()
}

/// The scenario with the product's defaults, if today's settings differ from them.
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

/// The words of the command that writes today's settings in the syntax of the answer. Empty if the
/// settings come from several places.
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

/// Parses `METRIC: EXPRESSION`.
fn requirement(text: &str) -> Result<(String, String), String> {
    let Some((metric, expression)) = text.split_once(':') else {
        return Err(format!(
            "`{text}`: expected METRIC: EXPRESSION such as 'detection.all: max < 15s'"
        ));
    };
    let (metric, expression) = (metric.trim(), expression.trim());
    Threshold::parse(metric, expression)
        .map_err(|error| error.trim_start_matches("thresholds.").to_owned())?;
    Ok((metric.to_owned(), expression.to_owned()))
}

fn rate(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(rate) if rate > 0.0 && rate.is_finite() => Ok(rate),
        _ => Err(format!("`{text}`: expected events per node-hour above 0, such as 0.0001")),
    }
}

/// Why a search ended, in words.
pub fn end_reason(tuned: &TuneResult) -> &'static str {
    match tuned.ended {
        EndReason::Exhausted => "nothing promising was left to try",
        EndReason::Runs => "the budget of runs was spent (--runs)",
        EndReason::Time => "the time for searching was over (--time)",
        EndReason::Stopped => "it was stopped",
    }
}
