//! Results for the real agents of `wavetank serve`, as the simulated nodes observed them.

use wavetank_sim_core::{
    metrics,
    outcome::{RealAgent, Unit},
};

use super::{
    Answer, count,
    document::{MAX_ROWS, abbreviated_names},
    gauge, number,
    times::Timing,
};
use crate::{
    document::{Block, Cell, Document, Table, Visibility},
    report::Report,
    terminal::Tone,
    units::{brief, human, time},
};

pub(super) const AGENTS: &str = "Real agents";
pub(super) const SUSPICIONS: &str = "Agent suspicions";
pub(super) const BANDWIDTH: &str = "Agent bandwidth";
pub(super) const LAG: &str = metrics::REAL_LAG.wording().label;
pub(super) const REFUTATION: Timing =
    Timing::new(&metrics::REAL_REFUTATION, "suspicion", "to refute a suspicion");

impl Report {
    /// Returns whether the report comes from `wavetank serve`. Such a run cannot be reproduced.
    pub fn is_real_time(&self) -> bool {
        self.runs.iter().any(|run| run.real_agents.is_some())
    }
}

fn agents(report: &Report) -> impl Iterator<Item = &RealAgent> {
    report.runs.iter().flat_map(|run| run.real_agents.iter().flatten())
}

fn status(agent: &RealAgent) -> String {
    format!("{:?}", agent.status).to_lowercase()
}

/// Returns the results for real agents, or nothing unless the run was in real time.
pub(super) fn all(report: &Report) -> Vec<Answer<'_>> {
    if !report.is_real_time() {
        return Vec::new();
    }
    let describe = |agent: &RealAgent| format!("{} ({})", agent.name, status(agent));
    let names: Vec<String> = agents(report).map(describe).collect();
    if names.is_empty() {
        let answer = Answer::new(AGENTS, None, "none joined".to_owned());
        return vec![answer.with_warning("no real agent joined".to_owned()), lag(report)];
    }
    let [sent, received] = [&metrics::REAL_BANDWIDTH_SENT, &metrics::REAL_BANDWIDTH_RECEIVED]
        .map(|metric| brief(gauge(report, metric).map_or(0.0, |g| g.mean), Unit::BytesPerSecond));
    let bandwidth = format!("{sent} sent and {received} received per agent");
    vec![
        REFUTATION.answer(report),
        Answer::new(
            AGENTS,
            None,
            format!("{} joined: {}", names.len(), abbreviated_names(&names, names.len() as u64)),
        ),
        suspicions(report),
        Answer::new(BANDWIDTH, Some(&metrics::REAL_BANDWIDTH_SENT), bandwidth),
        lag(report),
    ]
}

fn suspicions(report: &Report) -> Answer<'_> {
    let firsts = agents(report).filter_map(|a| Some((a.suspicions.first()?.suspected_ns, &a.name)));
    let Some((at, name)) = firsts.min() else {
        return Answer {
            tone: Tone::Good,
            ..Answer::new(SUSPICIONS, Some(&metrics::REAL_SUSPICIONS), number(0))
        };
    };
    let all = number(count(report, &metrics::REAL_SUSPICIONS));
    let text = format!("{all} (first: {name} at {})", time(at));
    Answer::new(SUSPICIONS, Some(&metrics::REAL_SUSPICIONS), text)
}

fn lag(report: &Report) -> Answer<'_> {
    let Some(lag) = gauge(report, &metrics::REAL_LAG) else { return Answer::default() };
    let max = brief(lag.max, Unit::Nanoseconds);
    if report.occurrences(&metrics::REAL_LAG) == 0 {
        return Answer::new(
            LAG,
            Some(&metrics::REAL_LAG),
            format!("at most {max} behind the clock"),
        );
    }
    let metrics::Wording { noun, meaning, .. } = metrics::REAL_LAG.wording();
    let text = format!("up to {max} behind the clock, so {meaning}");
    Answer::new(LAG, Some(&metrics::REAL_LAG), text).with_warning(noun.to_owned())
}

/// Adds tables of the real agents and of their suspicions.
pub(super) fn add_tables(document: &mut Document, report: &Report) {
    let at = |ns: u64| Cell::number(time(ns), ns as f64);
    let bytes = |n: u64| Cell::number(human(n as f64, Unit::Bytes), n as f64);
    let agent = |a: &RealAgent| {
        let status = format!("{} since {}", status(a), time(a.status_since_ns));
        let texts = [&a.name, &a.address, &status].map(|text| Cell::from(text.as_str()));
        texts
            .into_iter()
            .chain([at(a.joined_ns), bytes(a.bytes_sent), bytes(a.bytes_received)])
            .collect()
    };
    let head = ["agent", "address", "status", ">joined", ">sent", ">received"];
    let table = Table::new(&head, agents(report).map(agent)).at_most(MAX_ROWS);
    document.add(Visibility::Folded, AGENTS, vec![Block::Table(table)]);
    let rows = agents(report).flat_map(|agent| {
        agent.suspicions.iter().map(|s| {
            let times = [Some(s.suspected_ns), s.dead_ns, s.refuted_ns];
            let times = times.map(|ns| ns.map_or_else(|| Cell::number("–", -1.0), at));
            [agent.name.as_str().into()].into_iter().chain(times).collect()
        })
    });
    let table = Table::new(&["agent", ">suspected", ">declared dead", ">refuted"], rows);
    document.add(Visibility::Folded, SUSPICIONS, vec![Block::Table(table.at_most(MAX_ROWS))]);
}
