//! `wavetank metrics`: lists the main metrics by topic, or describes metrics in full.

use std::fmt::Write;

use wavetank::{
    reports::{scorecard::metric_label, terminal::style},
    sim_core::{
        metrics::{self, ALL_PROBLEMS, METRICS, Metric, PROBLEMS},
        outcome::Unit,
        threshold::{Aggregate, nearest},
    },
};

use super::check::wrap;
use crate::{
    exit::{Exit, Failure},
    screen::Screen,
};

/// The metrics that most scenarios need, by topic.
const MAIN: [(&str, &str); 6] = [
    ("Failure detection", "detection.all false_positives.episodes"),
    ("Dissemination", "dissemination.t99 dissemination.t100 convergence heal event.t100"),
    ("Cost", "bandwidth.node bandwidth.zone packets.node queue.depth"),
    ("Consul and Nomad", "writes.outage leader.downtime dns.stale_time locks.failover_time"),
    (
        "Alertmanager, Mimir and Docker",
        "silences.late notifications.duplicates ring.t100 ring.quorum_lost endpoints.lost.time",
    ),
    ("Health checks", "problems problems.split"),
];

/// List the metrics that thresholds can use
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Use a metric and one of its aggregations in a threshold
(--require 'detection.all: p99 < 20s') or with --metric detection.all:p99.
p(N) is any percentile, such as p(99.9) or p99.

The metrics problems.* are health checks on the true state of the cluster. Each
counts the periods that outlasted the protocol's own time to repair them, or
that cannot end without an operator. To forbid all problems, use the threshold
'problems: count == 0'.

Examples:
  wavetank metrics
  wavetank metrics detection
  wavetank metrics --all")]
pub struct Args {
    /// Describe the metrics that mention this text
    filter: Option<String>,
    /// Describe every metric, with its aggregations
    #[arg(long)]
    all: bool,
}

pub fn perform(args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    if !args.all && args.filter.is_none() {
        screen.print(&overview(screen))?;
        return Ok(Exit::Passed);
    }
    let filter = args.filter.as_deref().unwrap_or_default().to_lowercase();
    let matches = |m: &&Metric| m.name.contains(&filter) || m.help.to_lowercase().contains(&filter);
    let mut found: Vec<&Metric> = METRICS.iter().copied().filter(matches).collect();
    if found.is_empty() {
        let names: Vec<&str> = METRICS.iter().map(|metric| metric.name).collect();
        let hint = match nearest(&filter, &names) {
            Some(name) => format!("did you mean `{name}`?"),
            None => "run `wavetank metrics --all` to list all metrics".to_owned(),
        };
        return Err(Failure::Usage(format!("no metric matches `{filter}`; {hint}")));
    }
    // List matching names first. Group by family, and keep the catalog's order within each family.
    found.sort_by_key(|metric| (!metric.name.starts_with(&filter), metric.name.split('.').next()));
    let entries: Vec<String> = found.iter().map(|metric| entry(metric, screen)).collect();
    screen.print(&entries.join("\n"))?;
    Ok(Exit::Passed)
}

/// Returns the main metrics, each with its label, key and unit.
fn overview(screen: &Screen) -> String {
    let mut out = String::new();
    for (topic, names) in MAIN {
        let _ = writeln!(out, "{}", screen.style(style::BOLD, topic));
        for name in names.split(' ') {
            let metric = metrics::metric(name).expect("a declared metric");
            let label = metric_label(metric);
            let unit = screen.style(style::FAINT, unit(metric.unit));
            let _ = writeln!(out, "  {label:<26}{name:<28}{unit}");
        }
        out.push('\n');
    }
    out + "Use one in a threshold:  --require 'detection.all: p99 < 20s'\n\
           Describe one:            wavetank metrics detection.all\n\
           List the rest:           wavetank metrics --all\n"
}

fn entry(metric: &Metric, screen: &Screen) -> String {
    let mut out = format!("{} ({})\n", screen.style(style::BOLD, metric.name), unit(metric.unit));
    for line in
        wrap(metric.help, 78).into_iter().chain(role(metric).iter().flat_map(|r| wrap(r, 78)))
    {
        let _ = writeln!(out, "  {line}");
    }
    let aggregations = format!("Aggregations: {}", Aggregate::spellings(metric).join(", "));
    let _ = writeln!(out, "  {}", screen.style(style::FAINT, &aggregations));
    out
}

/// Returns how a metric relates to the list of problems, if it does.
fn role(metric: &Metric) -> Option<String> {
    let names: Vec<&str> = PROBLEMS.iter().map(|problem| problem.name).collect();
    if metric == &ALL_PROBLEMS {
        Some(format!("The sum of these counters, most harmful first: {}", names.join(", ")))
    } else if metric.is_check() {
        let text = "Health check: a period counts toward `problems` if it outlasts its deadline, or \
                    if the run ends and no timer can repair it";
        Some(text.to_owned())
    } else {
        metric.is_problem().then(|| "Each one counts toward `problems`".to_owned())
    }
}

const fn unit(unit: Unit) -> &'static str {
    match unit {
        Unit::Nanoseconds => "duration",
        Unit::BytesPerSecond => "B/s",
        Unit::PacketsPerSecond => "packets/s",
        Unit::Bytes => "bytes",
        Unit::Count => "count",
        Unit::Share => "percent",
    }
}
