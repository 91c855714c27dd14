//! `wavetank check`: validates and describes scenarios without running them.

use std::fmt::Write;

use serde_json::{Value, json};
use wavetank::{
    Plan, Scenario, estimate_memory, estimate_time, plan_memory,
    protocol::formulas::{push_pull_scale, retransmit_limit, suspicion_limits},
    reports::{terminal::style, units::plural},
    sim_core::plan::{Group, Start},
    unmodeled,
};

use crate::{
    args::{self, ListFormat},
    describe::{self, duration},
    exit::{Exit, Failure},
    lookup, resources,
    screen::{Screen, pretty_json},
    source::Source,
};

/// Validate and describe scenarios without running them
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Prints each scenario's nodes, timeline and thresholds, with time and memory
estimates. Low available memory affects the exit code only with --memory.

Examples:
  wavetank check my.yaml
  wavetank check my.yaml --config consul.hcl
  wavetank check scenarios/ --format json
  wavetank check zone-partition --nodes 10000 --memory 6GB

Exit codes:
  0  All scenarios are valid
  1  A run would exceed --memory
  2  Usage error or invalid scenario")]
pub struct Args {
    #[arg(required_unless_present_any = ["config", "preset"], value_name = "SCENARIO", help = args::SCENARIOS)]
    pub(super) scenarios: Vec<String>,
    #[command(flatten)]
    pub(super) source: Source,
    /// Fail if a run would need more memory than this, such as 6GB
    #[arg(long, value_name = "LIMIT", value_parser = args::memory)]
    memory: Option<u64>,
    /// Output format
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    format: ListFormat,
}

pub fn perform(args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    let mut objects = Vec::new();
    let (mut invalid, mut too_large) = (0, 0);
    let files = lookup::expand_directories(&args.scenarios);
    let mut names: Vec<_> = files.iter().map(|name| Some(name.as_str())).collect();
    if names.is_empty() {
        names.push(None);
    }
    for (i, &name) in names.iter().enumerate() {
        let scenario = args.source.scenario(name, screen);
        let name = name.unwrap_or("default");
        let checked = scenario.and_then(|scenario| {
            let scenario = scenario.with_enough_seeds();
            let checked = scenario.check()?;
            Ok((scenario, checked))
        });
        if let (Ok((_, checked)), Some(limit)) = (&checked, args.memory) {
            too_large += u32::from(estimate_memory(&checked.plan) > limit);
        }
        match checked {
            Ok((scenario, checked)) if args.format == ListFormat::Text => {
                let gap = if i > 0 { "\n" } else { "" };
                screen.print(&format!(
                    "{gap}{}",
                    as_text(name, &scenario, &checked, args.memory, screen)
                ))?;
                screen.problems(&checked.warnings);
            }
            Ok((_, checked)) => objects.push(as_json(name, &checked)),
            Err(failure) => {
                invalid += 1;
                match &failure {
                    Failure::Invalid(problems) => screen.problems(problems),
                    _ => screen.failure(&failure),
                }
                objects.push(json!({"source": name, "valid": false, "errors": errors(&failure)}));
            }
        }
    }
    if args.format == ListFormat::Json {
        screen.print(&pretty_json(&Value::Array(objects)))?;
    }
    if invalid > 0 {
        screen.print_status(&format!("\ninvalid scenarios: {invalid} of {}", names.len()));
        return Ok(Exit::Invalid);
    }
    if too_large > 0 {
        let all = plural(names.len(), "scenario");
        return Err(Failure::Runtime(format!(
            "{too_large} of {all} would exceed the `--memory` limit"
        )));
    }
    Ok(Exit::Passed)
}

fn errors(failure: &Failure) -> Vec<Value> {
    match failure {
        Failure::Invalid(problems) => problems.0.iter().map(problem).collect(),
        Failure::Usage(text) | Failure::Runtime(text) => vec![json!({"message": text})],
    }
}

fn problem(p: &wavetank::Problem) -> Value {
    json!({"message": p.message, "label": p.label, "help": p.help, "source": p.source, "line": p.line,
        "column": p.column})
}

fn as_text(
    name: &str,
    scenario: &Scenario,
    checked: &wavetank::scenarios::CheckedScenario,
    limit: Option<u64>,
    screen: &Screen,
) -> String {
    let plan = &checked.plan;
    let mut out = String::new();
    let ok = screen.style(style::GREEN, "✓");
    let title = screen.style(style::BOLD, &plan.name);
    let place = if plan.name == name { String::new() } else { format!(" ({name})") };
    let _ = writeln!(out, "{ok} {title}{place}");
    let mut line = |key: &str, value: &str| {
        let key = screen.style(style::FAINT, &format!("{key:<12}"));
        for (i, part) in wrap(value, 64).iter().enumerate() {
            let _ = writeln!(out, "  {}{part}", if i == 0 { &key } else { "              " });
        }
    };
    line("nodes", &plan.cluster.simulated_slots().to_string());
    line("groups", &describe::groups(&plan.cluster));
    line("start", start(&plan.cluster.start));
    if plan.cluster.configs.iter().any(|c| c.serf.is_some()) && !plan.cluster.coordinates {
        line("coordinates", "off (enable with `cluster.coordinates: true`)");
    }
    line("runs", &runs(plan));
    line("network", &network(plan));
    let entry = |e| format!("{}: {}", describe::when(e, plan), describe::what(e, plan));
    let timeline = plan.timeline.iter().map(|e| format!("{} [{}]", entry(e), e.id)).collect();
    let thresholds = checked.thresholds.iter();
    let thresholds = thresholds.map(|t| format!("{} {}", t.metric.name, t.expression)).collect();
    let lists: [(&str, Vec<String>); 3] =
        [("timeline", timeline), ("thresholds", thresholds), ("derived", derived_values(plan))];
    for (key, lines) in lists {
        for (i, text) in lines.iter().enumerate() {
            line(if i == 0 { key } else { "" }, text);
        }
    }
    let unmodeled = unmodeled(plan);
    let time = unmodeled.time.as_deref().map(cannot_estimate);
    line("time", &time.unwrap_or_else(|| format!("about {} per run", resources::run_time(plan))));
    let memory = estimate_memory(plan);
    let too_much = resources::memory_warning(Some(scenario), plan, limit);
    let remark = too_much.map_or_else(String::new, |r| format!(", {r}"));
    let parts = resources::largest_parts(plan);
    let parts = if parts.is_empty() { parts } else { format!("; {parts}") };
    let estimate = format!("about {} per run{remark}{parts}", resources::bytes(memory));
    let memory = match unmodeled.memory.as_deref().map(cannot_estimate) {
        None => estimate,
        Some(why) if remark.is_empty() => why,
        Some(why) => format!("{why}; a rough guess is {estimate}"),
    };
    line("memory", &memory);
    line("blake3", checked.hash.trim_start_matches("blake3:"));
    out
}

fn cannot_estimate(part: &str) -> String {
    format!("cannot estimate (no cost model for {part})")
}

fn start(start: &Start) -> &'static str {
    match start {
        Start::Converged { together: false } => "converged (every node has the full member list)",
        Start::Converged { together: true } => "converged (all nodes started at the same time)",
        Start::Empty => "empty (each node knows only itself)",
        Start::Joining { .. } => "joining (nodes join one at a time)",
    }
}

fn runs(plan: &Plan) -> String {
    let last = plan.seed + u64::from(plan.seeds) - 1;
    let seeds = if plan.seeds == 1 {
        format!("seed {}", plan.seed)
    } else {
        format!("{} seeds ({} to {last})", plan.seeds, plan.seed)
    };
    format!("{} simulated, {seeds}", duration(plan.duration))
}

fn network(plan: &Plan) -> String {
    let links = match plan.network.links.len() {
        0 => String::new(),
        1 => "; 1 link override".to_owned(),
        n => format!("; {n} link overrides"),
    };
    format!("{}{links}", describe::link(&plan.network.default))
}

/// Returns values derived from the settings and the cluster size, for both the initial and the full
/// size if nodes can join later. Groups with identical values share a line.
fn derived_values(plan: &Plan) -> Vec<String> {
    let (groups, all) = (&plan.cluster.groups, plan.cluster.simulated_slots());
    let running_at_start: u32 = groups.iter().filter(|g| !g.stopped).map(|g| g.nodes).sum();
    let sizes = if running_at_start == all { vec![all] } else { vec![running_at_start, all] };
    let mut lines: Vec<(String, String)> = Vec::new();
    let each = sizes.iter().flat_map(|&n| groups.iter().map(move |group| (n, group)));
    for (n, Group { name, config: index, .. }) in each {
        let config = &plan.cluster.configs[usize::from(*index)];
        let limits = suspicion_limits(config, n);
        let copies = retransmit_limit(config.retransmit_mult, n);
        let push_pull = match config.push_pull_interval * push_pull_scale(n) {
            0 => "no push/pull".to_owned(),
            period => format!("push/pull every {}", duration(period)),
        };
        let size = if running_at_start == all { String::new() } else { format!("{n} running: ") };
        let text = format!(
            "{size}retransmit limit {copies}; suspicion timeout {} to {} ({} confirmations); \
             {push_pull}",
            duration(limits.min),
            duration(limits.longest()),
            limits.expected,
        );
        match lines.iter_mut().find(|(_, same)| *same == text) {
            Some((names, _)) => names.extend([", ", name]),
            None => lines.push((name.clone(), text)),
        }
    }
    let same_for_all = lines.len() == sizes.len();
    let line = |(names, text): (String, String)| {
        if same_for_all { text } else { format!("{names}: {text}") }
    };
    lines.into_iter().map(line).collect()
}

fn as_json(source: &str, checked: &wavetank::scenarios::CheckedScenario) -> Value {
    let plan = &checked.plan;
    let groups: Vec<Value> =
        plan.cluster.groups.iter().map(|g| json!({"name": g.name, "nodes": g.nodes})).collect();
    let timeline: Vec<Value> = plan
        .timeline
        .iter()
        .map(|e| json!({"id": e.id, "when": describe::when(e, plan), "what": describe::what(e, plan)}))
        .collect();
    let thresholds: Vec<Value> = checked
        .thresholds
        .iter()
        .map(|t| json!({"metric": t.metric.name, "expression": t.expression}))
        .collect();
    let warnings: Vec<Value> = checked.warnings.0.iter().map(problem).collect();
    let memory: Vec<Value> = plan_memory(plan)
        .iter()
        .map(|part| json!({"what": part.what, "count": part.count, "bytes": part.bytes}))
        .collect();
    let unmodeled = unmodeled(plan);
    let time_ns = unmodeled.time.is_none().then(|| estimate_time(plan).as_nanos() as u64);
    let memory_bytes = unmodeled.memory.is_none().then(|| estimate_memory(plan));
    json!({
        "source": source, "valid": true, "name": plan.name, "hash": checked.hash,
        "nodes": plan.cluster.simulated_slots(), "groups": groups, "duration_ns": plan.duration,
        "seed": plan.seed, "seeds": plan.seeds, "timeline": timeline, "thresholds": thresholds,
        "time_ns": time_ns, "memory_bytes": memory_bytes, "memory": memory_bytes.map(|_| memory),
        "unmodeled": {"time": unmodeled.time, "memory": unmodeled.memory}, "warnings": warnings,
    })
}

/// Wraps `text` at spaces into lines of at most `width` characters.
pub fn wrap(text: &str, width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        match lines.last_mut() {
            Some(line) if line.chars().count() + 1 + word.chars().count() <= width => {
                line.push(' ');
                line.push_str(word);
            }
            _ => lines.push(word.to_owned()),
        }
    }
    lines
}
