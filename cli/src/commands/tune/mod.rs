//! `wavetank tune`: finds better settings that pass the thresholds.

mod answer;

use std::{
    path::PathBuf,
    time::{Duration, Instant},
};

use wavetank::{
    Options, Scenario,
    applications::Config,
    config_files::{
        ExportOptions, Form, Imported, OnInexpressible, Pool, Product, Remarks, export,
    },
    reports::Statistic,
    scenarios::{CheckedScenario, server_setting},
    sim_core::metrics::{self, Topic},
    sim_core::plan::Plan,
    tune::{
        EndReason, FRESH_SEED_OFFSET, Knob, MAX_EVENT_RATE, MAX_PROOF_RUNS, MIN_SEEDS, TuneRequest,
        knobs_for, tune,
    },
};

use crate::{
    args,
    commands::export,
    conditions::{self, ConditionOptions},
    exit::{Exit, Failure},
    interrupt, progress,
    resources::Resources,
    screen::Screen,
    shell,
    source::Source,
};
use answer::{Answer, short_key};

/// The goal of a search that has `--require` but no `--goal`.
const DEFAULT_GOAL: Statistic = Statistic::default_for(&metrics::BANDWIDTH_NODE);
/// The minimum number of seeds if `--seeds` is not given.
const DEFAULT_SEEDS: usize = 8;
/// From this size, the minimum is [`MIN_SEEDS`], because runs take longer and vary less.
const LARGE_CLUSTER: u32 = 300;
/// The fraction of `--time` spent searching. The rest is for testing the finalists.
const SEARCH_TIME_SHARE: f64 = 0.6;

/// Find faster, cheaper or more tolerant gossip settings
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Prints up to three options (faster, cheaper, more tolerant) or one per --goal,
or a repair if a setting is far worse than its default.
With --require and no --goal, it looks for the lowest bandwidth. Without --vary,
it searches the product's settings that affect the goal.

Every option is tested in your scenario, if you give one, and under the standard
conditions, such as brief outages, overload and a partition. A recommended
option meets all thresholds, and in no condition makes a metric worse than
--max-regression allows. Only a repair may cost more, up to what the defaults
cost. To resume a search, rerun it with the same --out.

Examples:
  wavetank tune --preset consul-lan --nodes 500 --loss 1%
  wavetank tune consul.hcl --nodes 500 --vary gossip_interval
  wavetank tune consul.hcl --nodes 500 \\
      --require 'detection.all: p95 < 10s'
  wavetank tune my.yaml --vary gossip_interval=100ms..1s \\
      --goal dissemination.t100:med --out tuned

Exit codes:
  0    Passing settings found
  1    Runtime error
  2    Usage error or invalid scenario
  99   No candidate passes (the closest is shown)
  130  Interrupted")]
pub struct Args {
    #[arg(help = args::SCENARIO)]
    pub(super) scenario: Option<String>,
    /// Metric to minimize, such as bandwidth.node:avg or detection.all:p99 (maximized if higher is
    /// better); repeat for up to three options
    #[arg(long, value_name = "METRIC[:AGG]", value_parser = goal)]
    goal: Vec<Statistic>,
    /// Setting to search, optionally with a range or values, such as gossip_interval=100ms..1s
    /// (repeatable)
    #[arg(long, value_name = "KEY[=LO..HI]", value_parser = Knob::parse)]
    vary: Vec<Knob>,
    /// Replace the range of a setting that is already being searched
    #[arg(long, value_name = "KEY=LO..HI", value_parser = Knob::parse)]
    widen: Vec<Knob>,
    #[command(flatten)]
    pub(super) source: Source,
    #[command(flatten)]
    conditions: ConditionOptions,
    /// Largest factor by which an option may worsen a scorecard metric in any condition, or `off`
    #[arg(long, value_name = "FACTOR", default_value = "2", value_parser = conditions::factor)]
    max_regression: f64,
    /// Maximum number of search runs, and of fresh runs to confirm a threshold
    #[arg(long, value_name = "N", default_value = "3000", value_parser = clap::value_parser!(u32).range(1..))]
    runs: u32,
    /// Time budget, such as 10m; the search stops at 60% of it and validates the best candidate, so
    /// the result depends on machine speed
    #[arg(long, value_name = "T", value_parser = args::time)]
    time: Option<u64>,
    /// Maximum events per node-hour (95% upper bound) for a `count == 0` threshold, however many
    /// runs that takes [default: 0.0001, or the bound that 3,000 runs can show]
    #[arg(long, value_name = "RATE", value_parser = rate)]
    fp_rate: Option<f64>,
    /// Write results to this directory: runs, reports, plots and the configuration. Runs already
    /// there are reused
    #[arg(short, long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Also write plots as PNG (requires --out)
    #[arg(long, requires = "out")]
    png: bool,
    /// Show all metrics and all candidates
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
    /// Only the first option, in the product's syntax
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
    // Without a scenario, the conditions produce the samples that the thresholds need.
    let mut warnings = checked.warnings.clone();
    let needs_events = |text: &str| text.contains("no timeline event produces samples");
    warnings.0.retain(|warning| args.scenario.is_some() || !needs_events(&warning.message));
    screen.problems(&warnings);
    let target = target(args, imported.as_ref(), &checked);
    let knobs = match knobs(args, target, &base, screen) {
        // A product without settings to search still has conditions.
        Err(_) if args.conditions.print_condition.is_some() && args.vary.is_empty() => Vec::new(),
        knobs => knobs?,
    };
    let request = TuneRequest {
        base,
        knobs,
        goals: goals(args, screen),
        conditions: args.conditions.names(args.scenario.is_some())?,
        seeds: seeds(args, &checked.plan)?,
        budget: args.runs as usize,
        max_regression: args.max_regression,
        max_event_rate: args.fp_rate.unwrap_or(MAX_EVENT_RATE),
        max_proof_runs: args.fp_rate.is_none().then_some(MAX_PROOF_RUNS),
    };
    let tested = request.scaled_conditions()?;
    if args.conditions.print_condition.is_some() {
        let first_seed = checked.plan.seed.wrapping_add(FRESH_SEED_OFFSET);
        screen.print(&conditions::file(&request.base, &tested[0], first_seed)?)?;
        return Ok(Exit::Passed);
    }
    args.conditions.warn_of_skipped(&tested, screen);
    let (jobs, memory) =
        args.resources.jobs_and_memory(None, &checked.plan, request.budget, screen)?;
    let started = Instant::now();
    let limit = args.time.map(|ns| Duration::from_nanos(ns).mul_f64(SEARCH_TIME_SHARE));
    let out_of_time = || limit.is_some_and(|limit| started.elapsed() >= limit);
    let bar = progress::fraction_bar(screen);
    let options =
        Options { threads: jobs, progress: None, stop: Some(interrupt::listen()), memory };
    let tuned =
        tune(&request, options, args.out.as_deref(), &out_of_time, &|p| bar(&p.step, p.done));
    drop(bar);
    let tuned = tuned?;
    let stopped = tuned.as_ref().is_none_or(|tuned| tuned.ended == EndReason::Stopped);
    if stopped {
        screen.warning(&args.out.as_ref().map_or_else(
            || "interrupted; use --out DIR to save runs and resume later".to_owned(),
            |out| {
                format!(
                    "interrupted; finished runs are saved in {}; rerun the command to resume",
                    out.display()
                )
            },
        ));
    }
    let Some(tuned) = tuned else { return Ok(Exit::Interrupted) };

    let snippets = tuned.options.iter().map(|o| configuration(target, &request, &o.changes, None));
    let mut answer = Answer {
        tuned: &tuned,
        name: &checked.plan.name,
        cluster: conditions::facts(&checked.plan, &tuned.current.report.scenario),
        has_own_values: args.vary.iter().any(|knob| !knob.values.is_empty()),
        max_regression: args.max_regression,
        snippets: snippets.collect::<Result<_, _>>()?,
        configuration: None,
        extension: target.extension(),
    };
    if let Some(best) = tuned.answer() {
        let why = match tuned.options.iter().position(|option| option.changes == best.changes) {
            Some(i) => answer.describe(i),
            None => answer.conclusion().1,
        };
        let mut header =
            export::header_lines(Some(&why), &shell::command_without(&shell::OUTPUT_OPTIONS));
        // Services, resolvers, locks and groups are configured outside of the exported file.
        let sections = ["services.", "dns.", "locks.", "cluster.groups."];
        let others = best.changes.iter().filter(|c| sections.iter().any(|s| c.0.starts_with(s)));
        header.extend(others.map(|(key, value)| format!("Not set by this file: {key} = {value}")));
        let changed =
            tuned.knobs.iter().filter(|(knob, _)| best.changes.iter().any(|c| c.0 == knob.path));
        let per_setting: Vec<_> = changed
            .map(|(knob, old)| (setting_name(&knob.path).to_owned(), format!("was {old}")))
            .collect();
        let remarks = Remarks { header: &header, per_setting: &per_setting };
        let exported = configuration(target, &request, &best.changes, Some(remarks))?;
        exported.notes.iter().for_each(|note| screen.note(note));
        answer.configuration = Some(exported.text);
    } else if args.format == Format::Config && !stopped {
        screen.warning("no candidate passes; use --format text to see which thresholds fail");
    }
    // Write the files first so that the summary is the last output. The result is printed even if
    // writing failed.
    let written = tuned.folder.as_ref().map(|output| answer.write(output, args.png));
    let out =
        screen.note_results(args.out.as_deref(), written.as_ref(), args.format == Format::Text);
    screen.print(&match args.format {
        Format::Text => answer.text(&screen.render_options(args.full, out)),
        Format::Markdown => answer.document().markdown(),
        Format::Json => answer.json(),
        Format::Config => answer.configuration.clone().unwrap_or_default(),
    })?;
    written.transpose()?;
    Ok(match tuned.answer() {
        _ if stopped => Exit::Interrupted,
        Some(_) => Exit::Passed,
        None => Exit::Failed,
    })
}

/// Loads the scenario with its current settings and all thresholds.
fn base(args: &Args, screen: &Screen) -> Result<(Scenario, Option<Imported>), Failure> {
    let (mut scenario, imported) = args.source.idle_or(args.scenario.as_deref(), screen)?;
    if args.scenario.is_none() && args.source.loss.is_none() {
        screen.note("assuming no packet loss; add --loss 1% to tune for a lossy network");
    }
    if args.scenario.is_none() && args.goal.iter().any(|g| g.metric.topic == Topic::Coordinates) {
        scenario = scenario.set("cluster.coordinates", "true");
    }
    Ok((scenario, imported))
}

/// Returns the number of search seeds.
fn seeds(args: &Args, plan: &Plan) -> Result<usize, Failure> {
    let changes = &args.source.changes;
    let least = match plan.cluster.slots() {
        _ if changes.seed.is_some() || changes.seeds.is_some() => 0,
        LARGE_CLUSTER.. => MIN_SEEDS,
        _ => DEFAULT_SEEDS,
    };
    let seeds = (plan.seeds as usize).max(least);
    if seeds < MIN_SEEDS {
        return Err(Failure::Usage(format!(
            "tuning requires at least {MIN_SEEDS} seeds to compare candidates, found {seeds}"
        )));
    }
    Ok(seeds)
}

impl Target<'_> {
    /// Returns the extension of a file in the product's syntax.
    fn extension(self) -> &'static str {
        match (self.product, self.form) {
            (Product::Consul | Product::Memberlist | Product::Nomad, Form::Json) => "json",
            (Product::Dskit | Product::Docker, Form::Flags) | (Product::Alertmanager, _) => "flags",
            (Product::Consul | Product::Nomad, _) => "hcl",
            (Product::Serf | Product::Docker, _) => "json",
            (Product::Dskit, _) => "yaml",
            (Product::Memberlist, _) => "go",
        }
    }
}

/// The settings of the first group.
fn settings(plan: &Plan) -> &Config {
    let group = plan.cluster.groups.first().map_or(0, |g| g.config);
    &plan.cluster.configs[usize::from(group)]
}

/// Determines the output product from the configuration file, `--product` or the preset.
fn target<'a>(
    args: &Args,
    imported: Option<&'a Imported>,
    checked: &'a CheckedScenario,
) -> Target<'a> {
    if let Some(Imported { product, pool, form, defaults, .. }) = imported {
        return Target { product: *product, pool: *pool, form: *form, defaults: Some(defaults) };
    }
    let (product, pool) = wavetank::config_files::product_of_preset(checked.preset.name)
        .unwrap_or((Product::Memberlist, Pool::Lan));
    let product_choice = &args.source.config.product_choice;
    Target {
        product: product_choice.product.unwrap_or(product),
        pool: product_choice.pool.unwrap_or(pool),
        form: Form::ProductDefault,
        // Mimir and Loki differ in their number of tokens, which tuning must leave alone.
        defaults: (product == Product::Dskit).then_some(&checked.preset.config),
    }
}

/// Returns the settings to search: those of `--vary`, or else the ones that affect the goals and
/// the requirements, with the values that the product can express.
fn knobs(
    args: &Args,
    target: Target<'_>,
    base: &Scenario,
    screen: &Screen,
) -> Result<Vec<Knob>, Failure> {
    let checked = &base.check()?;
    // A default range can reach values that conflict with another setting.
    let valid = |mut knob: Knob| {
        knob.values.retain(|v| {
            base.clone().with_settings(&[(knob.path.clone(), v.clone())]).check().is_ok()
        });
        knob
    };
    let ranged = |knob: &Knob| {
        let ranged = knob.clone().with_default_range(checked).map_err(Failure::Usage)?;
        Ok::<_, Failure>(if knob.values.is_empty() { valid(ranged) } else { ranged })
    };
    let mut knobs = args.vary.iter().map(ranged).collect::<Result<Vec<Knob>, Failure>>()?;
    for knob in &knobs {
        if let Some(why) = knob.values.iter().find_map(|value| refusal(target, base, knob, value)) {
            let (product, name) = (target.product, setting_name(&knob.path));
            screen.warning(&format!(
                "{product} cannot configure {name}, so a recommended change to it cannot be \
                 exported: {why}"
            ));
        }
    }
    if knobs.is_empty() {
        let mut wanted: Vec<_> = args.goal.iter().map(|goal| goal.metric).collect();
        if wanted.is_empty() {
            wanted.push(DEFAULT_GOAL.metric);
            wanted.extend(checked.thresholds.iter().map(|limit| limit.metric));
        }
        wanted.extend(args.source.require.iter().filter_map(|(name, _)| metrics::metric(name)));
        knobs = knobs_for(&wanted, target.product, checked).map_err(|why| {
            Failure::Usage(format!("{why}; choose a setting with --vary, or use another --product"))
        })?;
        for knob in &mut knobs {
            *knob = valid(knob.clone());
            let all = knob.clone();
            knob.values.retain(|value| refusal(target, base, &all, value).is_none());
        }
        knobs.retain(|knob| knob.values.len() > 1);
        let names: Vec<&str> = knobs.iter().map(|knob| short_key(&knob.path)).collect();
        screen.note(&format!("searching {}", names.join(", ")));
    }
    for wider in &args.widen {
        let Some(knob) = knobs.iter_mut().find(|knob| knob.has_same_key(wider)) else {
            return Err(Failure::Usage(format!(
                "--widen {}: this setting is not being searched; add it with --vary",
                wider.path
            )));
        };
        *knob = ranged(wider)?;
    }
    Ok(knobs)
}

/// Returns the name by which an export knows the setting at `path`.
fn setting_name(path: &str) -> &str {
    server_setting(path).unwrap_or_else(|| short_key(path))
}

/// Returns why the product's configuration cannot express a value of a setting, if it cannot.
fn refusal(target: Target<'_>, base: &Scenario, knob: &Knob, value: &str) -> Option<String> {
    let checked = base.clone().set(&knob.path, value).check().ok()?;
    let options = ExportOptions { scenario: Some(&checked), ..ExportOptions::default() };
    let all = export(target.product, target.pool, settings(&checked.plan), options).err()?;
    all.into_iter().find(|one| one.name == setting_name(&knob.path)).map(|one| one.why)
}

fn goals(args: &Args, screen: &Screen) -> Vec<Statistic> {
    if !args.goal.is_empty() || args.source.require.is_empty() {
        return args.goal.clone();
    }
    screen
        .note(&format!("no goal given; minimizing {DEFAULT_GOAL} (change with --goal METRIC:AGG)"));
    vec![DEFAULT_GOAL]
}

/// The recommended settings in the product's syntax.
fn configuration(
    target: Target<'_>,
    request: &TuneRequest,
    settings: &[(String, String)],
    remarks: Option<Remarks<'_>>,
) -> Result<wavetank::config_files::Exported, Failure> {
    let checked = request.base.clone().with_settings(settings).check()?;
    let config = self::settings(&checked.plan);
    // A changed setting is written even if its new value is the product's default, since an
    // existing file may set another one.
    let now = request.base.check()?.settings();
    let same = |key: &str, value: &str| {
        now.iter().any(|(k, v)| setting_name(k) == setting_name(key) && v == value)
    };
    let changed = settings.iter().filter(|(key, value)| !same(key, value));
    let names: Vec<&str> = changed.map(|(key, _)| setting_name(key)).collect();
    let options = ExportOptions {
        inexpressible: OnInexpressible::Comment,
        form: target.form,
        always_written: &names,
        defaults: target.defaults,
        scenario: Some(&checked),
        label: checked.labels.get(usize::from(config.label.id)).map_or("", String::as_str),
        remarks,
    };
    export(target.product, target.pool, config, options)
        .map_err(|all| Failure::Usage(export::inexpressible_error(target.product, &all)))
}

/// Parses a goal. A metric without an aggregation gets its usual one.
fn goal(text: &str) -> Result<Statistic, String> {
    let bare = metrics::metric(text.trim());
    bare.map_or_else(|| Statistic::parse(text), |metric| Ok(Statistic::default_for(metric)))
}

fn rate(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(rate) if rate > 0.0 && rate.is_finite() => Ok(rate),
        _ => Err("expected a positive rate per node-hour, such as 0.0001".into()),
    }
}
