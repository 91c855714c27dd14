//! The summary of a report: what was simulated, its problems, its main results and the verdict.
//!
//! The terminal, Markdown, HTML and the playground all show the same [`Overview`].

pub mod blame;
pub mod cases;
pub(crate) mod document;
pub mod headline;
pub mod next_steps;
pub(crate) mod problems;
mod real_agents;
mod rows;
pub mod verdict;

use std::collections::BTreeMap;

use wavetank_sim_core::metrics::{self, Metric};

use crate::{
    document::{Cell, Table},
    report::Report,
    terminal::Tone,
    units::{number, plural, time},
};

pub use crate::document::Value;
pub(crate) use crate::units::capitalized;
pub use rows::Row;
pub(crate) use rows::is_outage;

/// The summary of a report.
#[derive(Clone, Debug, PartialEq)]
pub struct Overview {
    /// The cluster, and then what happens to it and how often it was simulated.
    pub header: Vec<String>,
    /// One row for each kind of problem, worst first.
    pub problems: Vec<Row>,
    /// The other results, most important first.
    pub results: Vec<Row>,
    /// The signs that the scenario did not run as written, as sentences.
    pub warnings: Vec<String>,
    /// Good if all thresholds pass, bad if any fails or runs are missing, and plain without
    /// thresholds.
    pub tone: Tone,
    /// The overall result, without an initial capital or a final period.
    pub verdict: String,
}

impl Overview {
    /// Summarizes a report.
    pub fn of(report: &Report) -> Self {
        let problems = report.problems();
        let (results, warnings) = (rows::results(report, &problems), warnings(report));
        let problems: Vec<Row> =
            problems.iter().map(|kind| Row::of_problem(report, kind)).collect();
        let (tone, verdict) = verdict::of(report, &problems, &results, warnings.len());
        Self { header: header(report), problems, results, warnings, tone, verdict }
    }
}

/// Returns a section of the summary. `run_ended` spells out why a value is only a lower bound.
pub(crate) fn table(title: &str, rows: &[Row], run_ended: bool) -> Table {
    let has_runs = rows.iter().any(|row| row.runs.is_some());
    let row = |row: &Row| {
        let tone = if row.runs.is_some() { Tone::Bad } else { Tone::Plain };
        let max = row.max.filter(|_| !row.is_single).map(|max| max.text(run_ended));
        let values = [row.median.text(run_ended && row.is_single), max.unwrap_or_default()];
        let values = values.into_iter().chain(row.runs.clone());
        let cells = values.chain([row.keys()]).map(Cell::from);
        [Cell::new(&row.label, tone)].into_iter().chain(cells).collect()
    };
    let head = [title, ">median", ">max"].into_iter().chain(has_runs.then_some(">runs"));
    Table::new(&head.chain([""]).collect::<Vec<_>>(), rows.iter().map(row))
}

/// Capitalizes `text` and adds a final period.
pub fn sentence(text: &str) -> String {
    capitalized(text) + "."
}

fn header(report: &Report) -> Vec<String> {
    let about = &report.scenario;
    let nodes = about.facts.get("nodes").map(|nodes| plural(nodes, "node"));
    let cluster = Some(about.cluster.clone()).filter(|cluster| !cluster.is_empty()).or(nodes);
    let simulated = report.runs.iter().map(|run| run.simulated_ns).max().unwrap_or(0);
    let simulated = if simulated == 60_000_000_000 { "1m".to_owned() } else { time(simulated) };
    let runs = plural(number(report.runs.len() as u64), "run");
    let runs = match (report.runs.first(), report.runs.last()) {
        _ if report.is_real_time() => "in real time".to_owned(),
        (Some(first), Some(last)) if first.seed != 1 && first.seed != last.seed => {
            format!("{runs} (seeds {} to {})", first.seed, last.seed)
        }
        (Some(only), _) if only.seed != 1 => format!("seed {}", only.seed),
        _ => runs,
    };
    let second = format!("{} {simulated}\u{a0}simulated, {runs}.", about.events);
    let lines = [cluster.unwrap_or_default(), second.trim_start().to_owned()];
    lines.into_iter().chain(real_agents::joined(report)).collect()
}

/// Returns the signs that the scenario did not run as written, so that it does not look fine.
fn warnings(report: &Report) -> Vec<String> {
    let count = |metric: &'static Metric| report.view(metric).count();
    let has = |metric: &Metric| report.metrics.contains_key(metric.name);
    let mut warnings = Vec::from_iter(skipped_events(report));
    let events = report.runs.iter().flat_map(|run| &run.happened);
    let refused: u64 = events.filter(|event| event.action == "refused").map(|e| e.count).sum();
    if refused > 0 {
        warnings.push(format!(
            "{}: `address_of` needs an unused address, and both it and `name_of` need a stopped \
             node to start.",
            plural(number(refused), "refused join")
        ));
    }
    if has(&metrics::DNS_QUERIES) && count(&metrics::DNS_QUERIES) + count(&metrics::DNS_FAILED) == 0
    {
        warnings.push("No DNS query completed.".to_owned());
    }
    if has(&metrics::LOCKS_ACQUIRED) && count(&metrics::LOCKS_ACQUIRED) == 0 {
        warnings.push("No lock was acquired.".to_owned());
    }
    let is_single = report.scenario.facts.get("nodes").is_some_and(|nodes| nodes == "1");
    if is_single && has(&metrics::SILENCES) && count(&metrics::MESSAGES_PRUNED) > 0 {
        let advice = "A single peer should turn clustering off with --cluster.listen-address=\"\".";
        warnings.push(advice.to_owned());
    }
    warnings.extend(report.real_agent_warnings());
    warnings
}

/// Names the timeline events that never ran, so the report does not show their effect.
fn skipped_events(report: &Report) -> Option<String> {
    let mut runs: BTreeMap<&str, usize> = BTreeMap::new();
    for entry in report.runs.iter().flat_map(|run| &run.unlisted.absent) {
        *runs.entry(entry.as_str()).or_default() += 1;
    }
    let all = report.runs.len();
    let name = |(entry, some): (&str, usize)| {
        if some == all { entry.to_owned() } else { format!("{entry} in {some} of {all} runs") }
    };
    let entries: Vec<String> = runs.into_iter().map(name).collect();
    let why = if report.metrics.contains_key(metrics::RAFT_FAILURE_TOLERANCE.name) {
        "there was no leader, or the run ended first"
    } else if report.is_real_time() {
        "the run ended first"
    } else {
        "the run ended first, or the preceding event did not reach all nodes"
    };
    let names = document::abbreviated_names(&entries, entries.len() as u64);
    (!entries.is_empty()).then(|| format!("Did not complete {names}: {why}."))
}
