//! Results for the real agents of `wavetank serve`, as the simulated nodes observed them.

use wavetank_sim_core::{
    metrics,
    outcome::{RealAgent, Unit},
};

use super::document::{MAX_ROWS, abbreviated_names};
use crate::{
    document::{Block, Cell, Document, Table, Visibility},
    report::Report,
    units::{human, time},
};

impl Report {
    /// Returns whether the report comes from `wavetank serve`. Such a run cannot be reproduced.
    pub fn is_real_time(&self) -> bool {
        self.runs.iter().any(|run| run.real_agents.is_some())
    }

    /// Returns the signs that a run in real time did not test the agents as intended.
    pub(super) fn real_agent_warnings(&self) -> impl Iterator<Item = String> {
        let is_empty = self.is_real_time() && agents(self).next().is_none();
        let lag = self.view(&metrics::REAL_LAG).max();
        let lag = lag.filter(|_| self.occurrences(&metrics::REAL_LAG) > 0).map(|lag| {
            let lag = time(lag as u64);
            format!("The simulation fell up to {lag} behind the clock, so times may be inflated.")
        });
        is_empty.then(|| "No real agent joined.".to_owned()).into_iter().chain(lag)
    }
}

fn agents(report: &Report) -> impl Iterator<Item = &RealAgent> {
    report.runs.iter().flat_map(|run| run.real_agents.iter().flatten())
}

fn status(agent: &RealAgent) -> String {
    format!("{:?}", agent.status).to_lowercase()
}

/// Names the real agents and their final status, if any joined.
pub(super) fn joined(report: &Report) -> Option<String> {
    let describe = |agent: &RealAgent| format!("{} ({})", agent.name, status(agent));
    let names: Vec<String> = agents(report).map(describe).collect();
    let list = abbreviated_names(&names, names.len() as u64);
    (!names.is_empty()).then(|| format!("Real agents: {list}."))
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
    document.add(Visibility::Folded, "Real agents", vec![Block::Table(table)]);
    let rows = agents(report).flat_map(|agent| {
        agent.suspicions.iter().map(|s| {
            let times = [Some(s.suspected_ns), s.dead_ns, s.refuted_ns];
            let times = times.map(|ns| ns.map_or_else(|| Cell::number("–", -1.0), at));
            [agent.name.as_str().into()].into_iter().chain(times).collect()
        })
    });
    let table = Table::new(&["agent", ">suspected", ">declared dead", ">refuted"], rows);
    document.add(
        Visibility::Folded,
        "Agent suspicions",
        vec![Block::Table(table.at_most(MAX_ROWS))],
    );
}
