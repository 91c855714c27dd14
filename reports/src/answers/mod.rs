//! The main results of a report: its problems, and measurements such as failure detection,
//! dissemination and convergence times, and bandwidth.
//!
//! Each [`Answer`] is one row of the terminal summary, one card of the HTML report and one list item
//! in Markdown.

mod apps;
pub mod blame;
pub mod cases;
mod discovery;
pub(crate) mod document;
pub mod headline;
pub mod next_steps;
pub(crate) mod problems;
mod real_agents;
mod servers;
mod times;
mod troubles;
pub mod verdict;

use std::collections::BTreeMap;

use serde::Serialize;
use wavetank_sim_core::{
    metrics::{self, Metric},
    outcome::Unit,
};

use crate::{
    report::{CounterSummary, Expectations, GaugeSummary, ProblemKind, Report, Summary},
    terminal::Tone,
    units::{brief, from_name, number, plural},
};

pub(crate) use crate::units::capitalized;
use cases::Case;
pub use times::{Times, only_about};

/// The label of the convergence row, which every summary shows.
pub(crate) const CONVERGENCE_TIME: &str = metrics::CONVERGENCE.wording().label;
/// The label of the false-positive rate row, which every summary shows.
pub(crate) const FALSE_POSITIVE_RATE: &str = "False-positive rate";
/// The labels of the rows that a summary never hides.
pub(crate) const ALWAYS_SHOWN: [&str; 12] = [
    CONVERGENCE_TIME,
    FALSE_POSITIVE_RATE,
    discovery::STALE.subject,
    discovery::FAILOVER.subject,
    discovery::OVERLAP.subject,
    metrics::WRITES_FAILED.wording().label,
    metrics::LEADER_DOWNTIME.wording().label,
    real_agents::AGENTS,
    real_agents::SUSPICIONS,
    real_agents::REFUTATION.subject,
    real_agents::BANDWIDTH,
    real_agents::LAG,
];
/// The labels of the rows that count excused and pending expectations.
pub(crate) const UNDECIDED: [&str; 2] = ["Excused", "Pending"];

/// One labeled result of a report.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Answer<'a> {
    /// The label, at most 19 characters long.
    pub subject: &'static str,
    /// The metric that the result is based on, if there is one.
    #[serde(skip)]
    pub metric: Option<&'static Metric>,
    /// Whether the result is good, bad or neutral. Only problems and warnings are bad.
    pub tone: Tone,
    /// The result, followed by details that the terminal shows only with `--full`. The sentences
    /// have no initial capital and no final period.
    pub sentences: Vec<String>,
    /// The samples, if the result is a time. The terminal shows them instead of the first sentence.
    #[serde(skip)]
    pub times: Option<Times>,
    /// The individual cases, if the result counts incidents.
    #[serde(skip)]
    pub trouble: Option<TroubleCases<'a>>,
    /// What went wrong, if anything did. A summary never hides such a result.
    #[serde(skip)]
    pub concern: Option<Concern<'a>>,
}

/// The ways in which a result can call for attention.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Concern<'a> {
    /// An item of the [list of problems](Report::problems).
    Problem(ProblemKind<'a>),
    /// A sign that the scenario did not run as written, such as `1 skipped timeline event`. The
    /// verdict lists it.
    Warning(String),
    /// A symptom that occurred, such as `4 missed updates`. It does not affect the verdict.
    Symptom(String),
}

impl<'a> Answer<'a> {
    /// Returns a neutral result with one sentence.
    fn new(subject: &'static str, metric: Option<&'static Metric>, sentence: String) -> Self {
        Self { subject, metric, sentences: vec![sentence], ..Self::default() }
    }

    /// Returns the result of a counter that went wrong `count` times.
    fn counted(metric: &'static Metric, count: u64, sentence: String) -> Self {
        let wording = metric.wording();
        Self::new(wording.label, Some(metric), sentence).with_symptom(count, wording.noun)
    }

    /// Returns whether the result is based on a metric.
    pub fn is_about(&self, metric: &Metric) -> bool {
        self.metric == Some(metric)
    }

    /// Returns the problem that the result describes, if it is one.
    pub fn problem(&self) -> Option<&ProblemKind<'a>> {
        match &self.concern {
            Some(Concern::Problem(kind)) => Some(kind),
            _ => None,
        }
    }

    /// Marks the result as a symptom that occurred `count` times, unless `count` is 0. `noun` is
    /// singular.
    fn with_symptom(self, count: u64, noun: &str) -> Self {
        Self { concern: (count > 0).then(|| Concern::Symptom(plural(number(count), noun))), ..self }
    }

    /// Marks the result as a sign that the scenario did not run as written.
    fn with_warning(self, warning: String) -> Self {
        Self { tone: Tone::Bad, concern: Some(Concern::Warning(warning)), ..self }
    }
}

/// The individual cases behind a count of incidents.
#[derive(Clone, Debug, PartialEq)]
pub struct TroubleCases<'a> {
    /// The singular name of the problem, such as `missed update`.
    pub noun: &'static str,
    /// The cases, worst first.
    pub cases: Vec<Case<'a>>,
    /// The number of cases that were counted but not recorded individually.
    pub unlisted: u64,
}

/// Returns all results of a report in display order, which starts with the problems.
pub fn all(report: &Report) -> Vec<Answer<'_>> {
    let mut answers = real_agents::all(report);
    answers.extend(discovery::all(report));
    answers.extend(servers::all(report));
    answers.extend(times::detection(report));
    answers.push(times::most_nodes(report));
    answers.extend(times::changes(report));
    answers.extend([times::partition(report), times::event(report)]);
    answers.extend(times::query(report));
    answers.extend([
        key_operations(report),
        refused_joins(report),
        failed_joins(report),
        troubles::answer(report, &metrics::MERGES_REFUSED),
        unperformed_entries(report),
    ]);
    answers.extend(apps::all(report));
    answers.push(times::convergence(report));
    let counters = troubles::all(report, &answers);
    answers.extend(counters);
    answers.extend(undecided(report));
    answers.push(bandwidth(report));
    answers.retain(|answer| !answer.sentences.is_empty());
    let mut all = problems::all(report, &mut answers);
    all.append(&mut answers);
    all
}

/// Capitalizes `text` and adds a final period.
pub fn sentence(text: &str) -> String {
    capitalized(text) + "."
}

fn counter<'a>(report: &'a Report, metric: &Metric) -> Option<&'a CounterSummary> {
    match report.metrics.get(metric.name)? {
        Summary::Counter(counter) => Some(counter),
        _ => None,
    }
}

/// Returns the value of a counter, or 0 if the report does not have it.
fn count(report: &Report, metric: &Metric) -> u64 {
    counter(report, metric).map_or(0, |counter| counter.count)
}

fn gauge<'a>(report: &'a Report, metric: &Metric) -> Option<&'a GaugeSummary> {
    match report.metrics.get(metric.name)? {
        Summary::Gauge(gauge) => Some(gauge),
        _ => None,
    }
}

/// Returns how often an action was performed, summed over all runs.
fn performed(report: &Report, action: &str) -> u64 {
    let events = report.runs.iter().flat_map(|run| &run.happened);
    events.filter(|event| event.action == action).map(|event| event.count).sum()
}

/// Reports the expectations that were neither met nor missed, which no counter includes.
fn undecided(report: &Report) -> [Answer<'_>; 2] {
    let expectations = Expectations::of(&report.runs);
    let pending = expectations.pending().map(|list| format!("{list} (not yet due at the end)"));
    let [excused_label, pending_label] = UNDECIDED;
    [(excused_label, expectations.excused()), (pending_label, pending)].map(|(subject, text)| {
        text.map_or_else(Answer::default, |text| Answer::new(subject, None, text))
    })
}

/// Reports key operations that all succeeded. A failed one is in the list of problems.
fn key_operations(report: &Report) -> Answer<'_> {
    let all = performed(report, "rotate-key");
    if all == 0 || counter(report, &metrics::KEYS_FAILED).is_none_or(|failed| failed.count > 0) {
        return Answer::default();
    }
    let text = format!("{0} of {0} succeeded on all nodes", number(all));
    Answer { tone: Tone::Good, ..Answer::new("Key operations", Some(&metrics::KEYS_FAILED), text) }
}

/// Reports nodes that could not get the name or address that a `join` event asked for.
fn refused_joins(report: &Report) -> Answer<'_> {
    let count = performed(report, "refused");
    if count == 0 {
        return Answer::default();
    }
    let text = format!(
        "{} (`address_of` needs an unused address; it and `name_of` need a stopped node to start)",
        number(count)
    );
    Answer::new("Refused joins", None, text).with_warning(plural(number(count), "refused join"))
}

/// Reports attempts of `retry_join` that reached no node. Only giving up is a symptom.
fn failed_joins(report: &Report) -> Answer<'_> {
    let [failed, abandoned] =
        [&metrics::JOINS_FAILED, &metrics::JOINS_ABANDONED].map(|metric| count(report, metric));
    let mut text = format!("{} reached no node", plural(number(failed), "attempt"));
    if abandoned > 0 {
        text += &format!(", and {} gave up", plural(number(abandoned), "agent"));
    }
    if failed == 0 {
        Answer::default()
    } else {
        Answer::counted(&metrics::JOINS_ABANDONED, abandoned, text)
    }
}

/// Reports timeline events that never ran, so the report does not show their effect.
fn unperformed_entries(report: &Report) -> Answer<'_> {
    let mut runs: BTreeMap<&str, usize> = BTreeMap::new();
    for entry in report.runs.iter().flat_map(|run| &run.unlisted.absent) {
        *runs.entry(entry.as_str()).or_default() += 1;
    }
    let all = report.runs.len();
    let entries: Vec<String> = runs
        .into_iter()
        .map(|(entry, some)| {
            if some == all { entry.to_owned() } else { format!("{entry} in {some} of {all} runs") }
        })
        .collect();
    if entries.is_empty() {
        return Answer::default();
    }
    let count = entries.len() as u64;
    let names = document::abbreviated_names(&entries, count);
    let why = match gauge(report, &metrics::RAFT_FAILURE_TOLERANCE) {
        Some(_) => "there was no leader, or the run ended first",
        None if report.is_real_time() => "the run ended first",
        None => "the run ended first, or the preceding event did not reach all nodes",
    };
    let text = format!("{names} ({why})");
    Answer::new("Skipped events", None, text)
        .with_warning(plural(number(count), "skipped timeline event"))
}

/// Reports traffic and broadcast queue depth.
fn bandwidth(report: &Report) -> Answer<'_> {
    let level = |metric| gauge(report, metric).map(|g| (brief(g.mean, from_name(&g.unit)), g));
    let Some((bandwidth, all)) = level(&metrics::BANDWIDTH_NODE) else { return Answer::default() };
    let packets = level(&metrics::PACKETS_NODE).map(|(packets, _)| packets);
    let packets = packets.map(|p| format!(" and {} packets/s", p.trim_end_matches("/s")));
    let mut first = format!("{bandwidth}{} per node", packets.unwrap_or_default());
    if let Some((zone, _)) = level(&metrics::BANDWIDTH_ZONE).filter(|(_, zone)| zone.mean > 0.0) {
        first += &format!(", {zone} cross-zone");
    }
    // Omit queues that are almost always empty.
    let queue = level(&metrics::QUEUE_DEPTH).filter(|(_, depth)| depth.mean >= 1.0);
    if let Some((queue, _)) = &queue {
        first += &format!(", queue depth {queue}");
    }
    let mut sentences = vec![first];
    if let Some(most) = queue.and_then(|_| gauge(report, &metrics::QUEUE_DEPTH_MAX)) {
        sentences.push(format!("peak queue depth: {}", brief(most.max, Unit::Count)));
    }
    let kinds = [
        (&metrics::BANDWIDTH_NODE_PROBE, "probes"),
        (&metrics::BANDWIDTH_NODE_GOSSIP, "gossip"),
        (&metrics::BANDWIDTH_NODE_PUSHPULL, "push/pull sync"),
        (&metrics::BANDWIDTH_NODE_STREAM_PING, "TCP fallback pings"),
    ];
    let shares: Vec<String> = kinds
        .into_iter()
        .filter_map(|(kind, words)| {
            let share = gauge(report, kind)?.mean / all.mean * 100.0;
            (share >= 0.5).then(|| format!("{share:.0}% {words}"))
        })
        .collect();
    if shares.len() > 1 {
        sentences.push(format!("by type: {}", shares.join(", ")));
    }
    if all.max > all.mean {
        sentences.push(format!("busiest node: {}", brief(all.max, from_name(&all.unit))));
    }
    Answer {
        subject: "Bandwidth",
        metric: Some(&metrics::BANDWIDTH_NODE),
        sentences,
        ..Answer::default()
    }
}
