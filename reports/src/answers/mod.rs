//! The main results of a report in sentences: how soon crashes and changes became known, whether
//! the cluster recovered from a partition, which members were falsely declared dead, how much
//! traffic there was.
//!
//! The screen, the page, Markdown and JSON show these answers in this order. A sentence has no
//! capital and no full stop, so that it can follow its subject. The first sentence of an answer is
//! the most important, and the only one on a small screen.

mod apps;
pub mod blame;
pub mod cases;
pub(crate) mod document;
pub mod headline;
pub mod next_steps;
mod times;
mod troubles;
pub mod verdict;

use std::collections::BTreeMap;

use serde::Serialize;
use wavetank_sim_core::outcome::Unit;

use crate::{
    report::{CounterSummary, GaugeSummary, Report, Summary},
    terminal::Tone,
    units::{brief, from_name},
};

use cases::Case;
pub use times::only_about;

/// What a report says about a subject.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Answer<'a> {
    /// The subject, in a word or two.
    pub subject: &'static str,
    /// The metric on which the answer rests.
    #[serde(skip)]
    pub metric: &'static str,
    /// Whether it is good or bad news.
    pub tone: Tone,
    /// Without capital and full stop; the first is the most important.
    pub sentences: Vec<String>,
    /// The cases behind the answer, if it counts troubles.
    #[serde(skip)]
    pub trouble: Option<TroubleCases<'a>>,
    /// What went wrong, for the verdict: its name and count, such as `missed news 4`.
    #[serde(skip)]
    pub problem: Option<String>,
    /// Samples behind the first sentence, ascending: a wide screen draws their shape.
    #[serde(skip)]
    pub samples: Vec<u64>,
}

/// The cases behind a counter of troubles.
#[derive(Clone, Debug, PartialEq)]
pub struct TroubleCases<'a> {
    /// The cases, the worst first.
    pub cases: Vec<Case<'a>>,
    /// Number of cases that were counted but not listed.
    pub unlisted: u64,
}

/// All answers of a report, in the order in which they are shown.
pub fn all(report: &Report) -> Vec<Answer<'_>> {
    let mut answers = vec![times::crash(report)];
    answers.extend(times::changes(report));
    answers.extend([
        times::cut(report),
        times::event(report),
        times::query(report),
        key_operations(report),
        quit_agents(report),
        unperformed_entries(report),
        times::member_lists(report),
    ]);
    answers.extend(apps::all(report));
    answers.extend(troubles::all(report));
    answers.push(cost(report));
    answers.retain(|answer| !answer.sentences.is_empty());
    answers
}

/// A sentence with capital and full stop: `Known to all after 2 s.`
pub fn sentence(text: &str) -> String {
    capitalized(text) + "."
}

/// A text with a capital.
pub(crate) fn capitalized(text: &str) -> String {
    let mut chars = text.chars();
    let first = chars.next().into_iter().flat_map(char::to_uppercase);
    first.chain(chars).collect()
}

fn counter<'a>(report: &'a Report, name: &str) -> Option<&'a CounterSummary> {
    match report.metrics.get(name)? {
        Summary::Counter(counter) => Some(counter),
        _ => None,
    }
}

/// The value of a counter; 0 if the report does not have it.
fn count(report: &Report, name: &str) -> u64 {
    counter(report, name).map_or(0, |counter| counter.count)
}

fn gauge<'a>(report: &'a Report, name: &str) -> Option<&'a GaugeSummary> {
    match report.metrics.get(name)? {
        Summary::Gauge(gauge) => Some(gauge),
        _ => None,
    }
}

/// A count for a reader.
fn number(n: u64) -> String {
    brief(n as f64, Unit::Count)
}

/// Whether key operations succeeded.
fn key_operations(report: &Report) -> Answer<'_> {
    let entries = report.runs.iter().flat_map(|r| &r.happened);
    let started = entries.filter(|h| h.verb == "rotate-key").map(|h| h.count).sum::<u64>();
    let Some(failed) = counter(report, "keys.failed").map(|c| c.count) else {
        return Answer::default();
    };
    let (tone, sentence) = match (started.max(failed), failed) {
        (0, _) => return Answer::default(),
        (1, 0) => (Tone::Good, "the key operation succeeded at every member".to_owned()),
        (n, 0) => {
            (Tone::Good, format!("all {} key operations succeeded at every member", number(n)))
        }
        (1, _) => (Tone::Bad, "the key operation did not succeed at every member".to_owned()),
        (n, failed) => {
            let (n, failed) = (number(n), number(failed));
            (Tone::Bad, format!("{failed} of {n} key operations did not succeed at every member"))
        }
    };
    Answer {
        subject: "Keys",
        metric: "keys.failed",
        tone,
        sentences: vec![sentence],
        problem: (failed > 0).then(|| format!("failed key operations {}", number(failed))),
        ..Answer::default()
    }
}

/// How many agents ended by themselves, because others held their names at other addresses.
fn quit_agents(report: &Report) -> Answer<'_> {
    let entries = report.runs.iter().flat_map(|r| &r.happened);
    let quits = entries.filter(|h| h.verb == "quit").map(|h| h.count).sum::<u64>();
    let sentence = match quits {
        0 => return Answer::default(),
        1 => "one agent quit, as it lost the vote about its name".to_owned(),
        n => format!("{} agents quit, as they lost the votes about their names", number(n)),
    };
    Answer {
        subject: "Quit agents",
        metric: "name_conflicts",
        tone: Tone::Bad,
        sentences: vec![sentence],
        problem: Some(format!("quit agents {}", number(quits))),
        ..Answer::default()
    }
}

/// Which entries of the timeline never came, so that the report tells nothing of what they do.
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
    let names = document::abbreviated_names(&entries, entries.len() as u64);
    Answer {
        subject: "Never came",
        tone: Tone::Bad,
        sentences: vec![format!("{names}: what comes before was not known to all in time")],
        problem: Some(format!("entries that never came {}", number(entries.len() as u64))),
        ..Answer::default()
    }
}

/// Traffic and queues.
fn cost(report: &Report) -> Answer<'_> {
    let level = |name| gauge(report, name).map(|g| (brief(g.mean, from_name(&g.unit)), g));
    let Some((bandwidth, all)) = level("bandwidth.node") else { return Answer::default() };
    let packets = level("packets.node").map(|(packets, _)| packets);
    let packets = packets.map(|p| format!(" and {} packets/s", p.trim_end_matches("/s")));
    let mut first = format!("{bandwidth}{} a member", packets.unwrap_or_default());
    if let Some((zone, _)) = level("bandwidth.zone").filter(|(_, zone)| zone.mean > 0.0) {
        first += &format!(", {zone} of it to other zones");
    }
    // Queues that are nearly always empty are not mentioned.
    let queue = level("queue.depth").filter(|(_, depth)| depth.mean >= 1.0);
    if let Some((queue, _)) = &queue {
        first += &format!("; {queue} messages queued");
    }
    let mut sentences = vec![first];
    if let Some(most) = queue.and_then(|_| gauge(report, "queue.depth.max")) {
        sentences
            .push(format!("at most {} were queued at one member", brief(most.max, Unit::Count)));
    }
    let kinds = [
        ("probe", "probes"),
        ("gossip", "gossip"),
        ("pushpull", "exchange of state"),
        ("stream_ping", "stream pings"),
    ];
    let shares: Vec<String> = kinds
        .into_iter()
        .filter_map(|(kind, words)| {
            let share = gauge(report, &format!("bandwidth.node.{kind}"))?.mean / all.mean * 100.0;
            (share >= 0.5).then(|| format!("{share:.0} % {words}"))
        })
        .collect();
    if shares.len() > 1 {
        sentences.push(format!("of the bytes {}", shares.join(", ")));
    }
    if all.max > all.mean {
        sentences.push(format!("the busiest member sent {}", brief(all.max, from_name(&all.unit))));
    }
    Answer { subject: "Cost", metric: "bandwidth.node", sentences, ..Answer::default() }
}
