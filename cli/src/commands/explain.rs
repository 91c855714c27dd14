//! `wavetank explain`: finds the cause of a problem, and tests what would help.

use std::sync::atomic::Ordering;

use clap::ValueEnum;
use wavetank::{
    Options, Scenario,
    explain::{self, Breakdown, Experiments, Problem},
    protocol::Nanos,
    reports::{
        explanation,
        terminal::{TextPage, Tone},
        units::plural,
    },
    scenarios::{CheckedScenario, nearest},
    sim_core::metrics::{ALL_PROBLEMS, metric},
};

use crate::{
    args,
    describe::duration,
    exit::{Exit, Failure},
    interrupt, lookup, progress,
    resources::Resources,
    screen::Screen,
    shell,
    source::Source,
};

/// Find the cause of a problem, and test what would help
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Replays the run with the worst problem and prints its cause and the chain of
events. Experiments on fresh seeds then find its triggers and test remedies.
With --seeds, prints how often each cause occurs instead. See
docs/how-to/explain.md for all causes.

Also reads the logs of real agents: files, directories, `-` for stdin, or a
`consul debug` archive. See docs/how-to/logs.md.

Examples:
  wavetank explain false-alarms --seed 3
  wavetank explain logs/ -o incident.yaml
  wavetank explain my.yaml --list
  wavetank explain my.yaml --problem 2 --format svg > chain.svg
  wavetank explain my.yaml --node a-03 --about a-30 --at 25s
  wavetank explain my.yaml --seeds 50")]
pub struct Args {
    /// Scenario or log. Also takes a built-in scenario, a config file or a directory of logs
    #[arg(value_name = "SCENARIO|LOG", required_unless_present_any = ["preset", "config"])]
    pub(super) scenario: Option<String>,
    /// More logs
    #[arg(value_name = "LOG")]
    logs: Vec<String>,
    /// Write a scenario that reproduces the logs. Also tests remedies on it
    #[arg(short, long, value_name = "FILE")]
    out: Option<std::path::PathBuf>,
    #[command(flatten)]
    pub(super) source: Source,
    /// List the problems and symptoms, worst first, without explaining them
    #[arg(long, conflicts_with = "node")]
    list: bool,
    /// Explain the problem with this number in --list, or only problems of this metric
    #[arg(long, value_name = "N|METRIC", conflicts_with = "node")]
    problem: Option<String>,
    /// Explain only problems about this node
    #[arg(long, value_name = "NAME")]
    about: Option<String>,
    /// Explain this node's view of the node given by --about
    #[arg(long, value_name = "NAME", requires = "about", conflicts_with = "seeds")]
    node: Option<String>,
    /// Simulated time of that view, such as 25s [default: the end of the run]
    #[arg(long, value_name = "TIME", value_parser = args::time, requires = "node")]
    at: Option<Nanos>,
    /// Simulated work for the experiments, as the approximate time on one core, or 0s to skip them
    /// [default: 20s]
    #[arg(long, value_name = "TIME", value_parser = args::time)]
    budget: Option<Nanos>,
    /// Number of fresh seeds on which each remedy is tested (at least 8), or 0 to skip the remedies
    /// [default: 8 or more, depending on how rare the problem is]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(..=100_000))]
    remedy_seeds: Option<u32>,
    /// Output format
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    format: Format,
    #[command(flatten)]
    resources: Resources,
}

/// The output format for an explanation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Format {
    /// Human-readable text
    Text,
    /// JSON with the wavetank.explain/1 schema, or wavetank.logs/1 for logs
    Json,
    /// A sequence diagram of the chain of events
    Svg,
}

impl Args {
    /// Returns whether the inputs are logs rather than a scenario.
    #[cfg(feature = "clusters")]
    pub(super) fn has_logs(&self) -> bool {
        self.scenario.iter().chain(&self.logs).any(|input| super::logs::is_input(input))
    }
}

pub fn perform(args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    if !args.logs.is_empty() || args.out.is_some() {
        let why = match args.out {
            _ if cfg!(not(feature = "clusters")) => "this build lacks `clusters`, which reads logs",
            Some(_) => "`--out` writes a scenario for logs, and the input is not a log",
            None => "`explain` takes one scenario or any number of logs, and these are not logs",
        };
        return Err(Failure::Usage(why.to_owned()));
    }
    let stop = interrupt::listen();
    let mut scenario = args.source.scenario(args.scenario.as_deref(), screen)?;
    let mut checked = scenario.check()?;
    screen.problems(&checked.warnings);
    let is_number = args.problem.as_ref().is_some_and(|text| text.parse::<usize>().is_ok());
    let is_breakdown = args.source.changes.seeds.is_some() && !is_number;
    if args.format == Format::Svg && (is_breakdown || args.list) {
        let text = "`--format svg` draws one problem; use `--seed` or `--problem N` to select it";
        return Err(Failure::Usage(text.to_owned()));
    }
    let locks =
        checked.plan.cluster.servers.iter().flat_map(|all| &all.applications.definitions.locks);
    let is_lock =
        |name: &&String| args.node.is_none() && locks.clone().any(|lock| lock.name == **name);
    for name in args.node.iter().chain(args.about.iter().filter(|name| !is_lock(name))) {
        lookup::check_node(&checked.plan, name.rsplit(" on ").next().unwrap_or(name))?;
    }
    if args.node.is_some() {
        scenario = scenario.seed(checked.plan.seed);
        checked = scenario.check()?;
    }
    let plan = &checked.plan;
    let (jobs, memory) = args.resources.jobs_and_memory(None, plan, usize::MAX, screen)?;
    let report = progress::with_bar(screen, jobs, memory, |options| scenario.run_with(options))?;
    if stop.load(Ordering::Relaxed) {
        return Ok(Exit::Interrupted);
    }
    for failed in report.thresholds.iter().filter(|t| !t.passed && !explain::covers(&t.metric)) {
        screen
            .note(&format!("`{}` fails its threshold, but it cannot be explained", failed.metric));
    }
    let problems = select(args, &checked, explain::problems(plan, &report), screen)?;
    let runs = plural(report.runs.len(), "run");
    if args.format == Format::Text
        && args.node.is_none()
        && !problems.is_empty()
        && report.problems().is_empty()
    {
        screen.print(&format!("No problems found in {runs}. Showing symptoms instead.\n\n"))?;
    }
    let (width, color) = (screen.width, screen.color);
    let print = |key, json: &dyn Fn(&str) -> String, text: &dyn Fn() -> String| match args.format {
        Format::Json => screen.print(&json(key)),
        Format::Text | Format::Svg => screen.print(&text()),
    };
    if problems.is_empty() && args.format == Format::Svg {
        return Err(Failure::Runtime("there is no problem to draw".to_owned()));
    } else if problems.is_empty() || args.list {
        let text = || {
            let mut page = TextPage::new(width, color);
            page.header(&[format!("{}: {runs}", plan.name)]);
            page.out += &explanation::list(&problems, width, color);
            if problems.is_empty() {
                let kind = args.problem.as_ref().map(|metric| format!("`{metric}` "));
                page.conclude(Tone::Plain, &format!("no {}problems", kind.unwrap_or_default()));
            }
            page.out
        };
        print("problems", &|key| explanation::json(key, &problems), &text)?;
    } else if is_breakdown {
        let level = |problem: &Problem| (problem.is_symptom, problem.is_routine);
        let worst = level(&problems[0]);
        let problems: Vec<_> = problems.into_iter().filter(|p| level(p) == worst).collect();
        let show = progress::fraction_bar(screen);
        let kinds = explain::breakdown(&checked, &problems, |done| {
            show("replaying runs", done);
            !stop.load(Ordering::Relaxed)
        });
        drop(show);
        let all = Breakdown { scenario: plan.name.clone(), runs: report.runs.len(), kinds };
        print("breakdown", &|key| explanation::json(key, &all), &|| all.text(width, color))?;
    } else {
        let options = Options { threads: jobs, memory, stop: Some(stop), progress: None };
        explain_first(args, &scenario, &problems, options, screen)?;
    }
    Ok(if stop.load(Ordering::Relaxed) { Exit::Interrupted } else { Exit::Passed })
}

/// Explains the worst incident in logs, and reproduces it if `--out` is given.
#[cfg(feature = "clusters")]
pub fn perform_on_logs(args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    use super::logs;
    let has_selection = args.list || args.problem.is_some() || args.about.is_some();
    if args.format == Format::Svg || has_selection || args.source.has_any_option() {
        let why = "one of the options needs a scenario, not logs; write one with `--out`";
        return Err(Failure::Usage(why.to_owned()));
    }
    let cluster = logs::read(args.scenario.iter().chain(&args.logs), screen)?;
    let incidents = cluster.incidents();
    let print =
        |text: String| if args.format == Format::Text { screen.print(&text) } else { Ok(()) };
    print(logs::text(&cluster, &incidents, screen))?;
    let (mut reproduction, mut remedies) = (None, None);
    if let (Some(out), Some(incident)) = (&args.out, incidents.first()) {
        let cause = incident.causes[0].name();
        let why = format!("no scenario was written: `{cause}` depends on facts that logs lack");
        let found = reproduction.insert(incident.reproduce()?.ok_or(Failure::Runtime(why))?);
        crate::folder::write_new(out, found.scenario.as_bytes())?;
        print(logs::comparison(found, out, screen))?;
        if found.is_similar && args.remedy_seeds != Some(0) && args.budget != Some(0) {
            let scenario = Scenario::raw(&out.display().to_string(), &found.scenario);
            let tested = test_remedies(args, &scenario, found.cause.name(), screen)?;
            print(logs::remedies(tested.as_ref(), screen))?;
            remedies = tested.and_then(|found| found.remedies);
        }
    } else if args.out.is_some() {
        screen.note("there is no incident, so no scenario was written");
    }
    if args.format == Format::Json {
        screen.print(&logs::as_json(
            &cluster,
            &incidents,
            reproduction.as_ref(),
            remedies.as_ref(),
        ))?;
    }
    Ok(Exit::Passed)
}

/// Explains a problem by experiment. `remedy_seeds` is the value of `--remedy-seeds`.
fn investigate(
    scenario: &Scenario,
    problem: &Problem,
    (budget, remedy_seeds): (Nanos, Option<u32>),
    options: Options<'_>,
    screen: &Screen,
) -> Result<explain::Explanation, Failure> {
    let show = progress::fraction_bar(screen);
    let show = |done| show("running experiments", done);
    let mut experiments = Experiments::new(scenario, problem, budget, options, &show)?;
    let mut found = experiments.explain()?;
    if remedy_seeds != Some(0) {
        found.remedies = Some(experiments.remedies(&found, remedy_seeds)?);
    }
    Ok(found)
}

/// Runs a scenario, and tests remedies for the worst problem or symptom that has a cause, or else for
/// the worst one. Returns `None` if the scenario has neither.
#[cfg(feature = "clusters")]
fn test_remedies(
    args: &Args,
    scenario: &Scenario,
    cause: &str,
    screen: &Screen,
) -> Result<Option<explain::Explanation>, Failure> {
    /// The number of problems of each kind whose causes are traced.
    const TRACED: usize = 3;
    let (checked, stop) = (scenario.check()?, Some(interrupt::listen()));
    let (threads, memory) =
        args.resources.jobs_and_memory(None, &checked.plan, usize::MAX, screen)?;
    let report = progress::with_bar(screen, threads, memory, |options| scenario.run_with(options))?;
    let problems = explain::problems(&checked.plan, &report);
    let kinds = problems.chunk_by(|a, b| a.kind == b.kind);
    let mut sample = kinds.flat_map(|kind| kind.iter().take(TRACED));
    let same = sample.find(|problem| explain::explain(&checked, problem).cause.name == cause);
    let limits = (args.budget.unwrap_or(explain::DEFAULT_BUDGET), args.remedy_seeds);
    let options = Options { threads, memory, stop, progress: None };
    let worst = same.or(problems.iter().find(|problem| !problem.is_routine));
    worst.map(|worst| investigate(scenario, worst, limits, options, screen)).transpose()
}

/// Explains the first problem.
fn explain_first(
    args: &Args,
    scenario: &Scenario,
    problems: &[Problem],
    options: Options<'_>,
    screen: &Screen,
) -> Result<(), Failure> {
    let budget = args.budget.unwrap_or(explain::DEFAULT_BUDGET);
    let found = if budget == 0 || args.node.is_some() {
        explain::explain(&scenario.check()?, &problems[0])
    } else {
        let seeds = if args.format == Format::Svg { Some(0) } else { args.remedy_seeds };
        investigate(scenario, &problems[0], (budget, seeds), options, screen)?
    };
    match args.format {
        _ if interrupt::listen().load(Ordering::Relaxed) => return Ok(()),
        Format::Svg => return screen.print(&found.svg()),
        Format::Json => return screen.print(&explanation::json("explanation", &found)),
        Format::Text => screen.print(&found.text(screen.width, screen.color))?,
    }
    if let Some(remedies) = &found.remedies {
        screen.print(&remedies.text(screen.width, screen.color))?;
    }
    let is_symptom = found.problem.is_symptom;
    let count = problems.iter().filter(|p| p.is_symptom == is_symptom && !p.is_routine).count();
    let mut page = TextPage::new(screen.width, screen.color);
    if count > 1 {
        let all = plural(count, if is_symptom { "symptom" } else { "problem" });
        page.conclude(Tone::Plain, &format!("explained the worst of {all}"));
        let command = shell::command_without(&shell::OUTPUT_OPTIONS);
        if args.source.command_words(args.scenario.as_deref()).is_some() {
            page.next(&[command, vec!["--list".to_owned()]].concat());
        }
    }
    screen.print(&page.out)
}

/// Returns the problems that the options select, worst first.
fn select(
    args: &Args,
    checked: &CheckedScenario,
    mut problems: Vec<Problem>,
    screen: &Screen,
) -> Result<Vec<Problem>, Failure> {
    let plan = &checked.plan;
    if let (Some(node), Some(about)) = (&args.node, &args.about) {
        let at = args.at.unwrap_or(plan.duration);
        if at > plan.duration {
            let end = duration(plan.duration);
            return Err(Failure::Usage(format!("`--at` is after the end of the run ({end})")));
        }
        return Ok(vec![explain::view(plan.seed, node, about, at)]);
    }
    if let Some(about) = &args.about {
        let is_about = |p: &Problem| {
            p.subject == *about
                || p.subject.ends_with(&format!(" on {about}"))
                || p.check.is_some() && p.observers.contains(about)
        };
        let is_observer = |problem: &Problem| problem.observers.contains(about);
        if problems.iter().any(is_about) {
            problems.retain(is_about);
        } else if problems.iter().any(is_observer) {
            problems.retain(is_observer);
        } else if !problems.is_empty() {
            screen.note(&format!("no problem is about {about}, so all problems are considered"));
        }
    }
    let Some(wanted) = &args.problem else { return Ok(problems) };
    if let Ok(number) = wanted.parse::<usize>() {
        let problem = number.checked_sub(1).and_then(|index| problems.get(index));
        return problem.map(|problem| vec![problem.clone()]).ok_or_else(|| {
            let count = plural(problems.len(), "problem");
            Failure::Usage(format!("there is no problem {number}; `--list` shows {count}"))
        });
    }
    let is_meant = |metric: &str| {
        metric.strip_prefix(wanted).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
    };
    let mut metrics: Vec<&str> = explain::all_kinds().map(|(_, metric)| metric).collect();
    if wanted == ALL_PROBLEMS.name || !metrics.iter().any(|metric| is_meant(metric)) {
        if metric(wanted).is_some() && explain::covers(wanted) {
            problems.retain(|problem| explain::concerns(problem, wanted));
            return Ok(problems);
        }
        metrics.sort_unstable();
        metrics.dedup();
        let hint =
            nearest(wanted, metrics.iter().copied()).map(|near| format!("did you mean `{near}`?"));
        let hint = hint.unwrap_or_else(|| format!("use a number or one of {}", metrics.join(", ")));
        return Err(Failure::Usage(format!("cannot explain `{wanted}`; {hint}")));
    }
    problems.retain(|problem| is_meant(problem.metric));
    Ok(problems)
}
