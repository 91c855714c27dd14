//! The descriptions of the [list of problems](Report::problems).

use wavetank_sim_core::metrics::{self, Metric};

use super::{capitalized, document::abbreviated_names};
use crate::{
    document::{Block, Cell, Table},
    report::{ProblemCase, ProblemKind},
    units::{number, plural, time, uncapitalized},
};

/// The maximum number of cases listed for one problem.
pub(crate) const MAX_CASES: usize = 20;

/// The health checks whose nodes are those with the wrong view, and not those with the fault.
const OF_VIEWS: [&Metric; 6] = [
    &metrics::MEMBERS_CHECK,
    &metrics::DNS_CHECK,
    &metrics::QUORUM_CHECK,
    &metrics::RING_CHECK,
    &metrics::SILENCES_CHECK,
    &metrics::ENDPOINTS_CHECK,
];

/// `8 of 20 runs`, `all 20 runs`, `this run`.
pub(super) fn of_runs(some: usize, all: usize) -> String {
    match all {
        1 => "this run".to_owned(),
        _ if some == all => format!("all {all} runs"),
        _ => format!("{some} of {all} runs"),
    }
}

impl ProblemKind<'_> {
    /// Returns the label of the row, such as `Leader outage`.
    pub fn label(&self) -> &'static str {
        self.metric.wording().label
    }

    /// Returns the label for use in a sentence.
    pub fn name(&self) -> String {
        uncapitalized(self.label())
    }

    /// Returns the count with its noun, such as `3 leader outages`.
    pub fn counted(&self) -> String {
        plural(number(self.count), self.metric.wording().noun)
    }

    /// Describes the worst case, as in `dc1: no quorum (node-1, node-2) at 30s, seed 3`.
    pub fn worst(&self) -> String {
        let what = self.cases.first().map(|case| {
            // The row of a health check already gives the length.
            let length = length(case).filter(|_| case.reason.is_none());
            self.describe(case) + &length.map(|time| format!(" for {time}")).unwrap_or_default()
        });
        format!("{}, seed {}", what.as_deref().unwrap_or(self.metric.wording().meaning), self.seed)
    }

    /// Describes a case, as in `dc1: no quorum (node-1, node-2) at 30s`.
    pub fn describe(&self, case: &ProblemCase<'_>) -> String {
        let subject = if case.subject.is_empty() { case.occurrence } else { case.subject };
        let mut text = if subject.is_empty() { String::new() } else { format!("{subject}: ") };
        text += case.reason.map_or(self.metric.wording().meaning, |reason| reason.text());
        // The nodes of an incident are only its observers.
        if case.reason.is_some() && case.count > 0 && case.nodes != [subject] {
            let role = if OF_VIEWS.contains(&self.metric) { "seen by " } else { "" };
            text += &format!(" ({role}{})", abbreviated_names(case.nodes, case.count));
        }
        format!("{text} at {}", time(case.from))
    }

    /// Returns a table of a health check's worst periods, or nothing for other problems.
    pub(super) fn periods(&self) -> Vec<Block> {
        let at = |ns: u64| Cell::number(time(ns), ns as f64);
        let row = |case: &ProblemCase<'_>| {
            Some(vec![
                case.subject.into(),
                case.reason?.text().into(),
                abbreviated_names(case.nodes, case.count).into(),
                at(case.from),
                Cell::number(length(case)?, case.duration? as f64),
                at(case.deadline?),
                Cell::number(case.seed.to_string(), case.seed as f64),
            ])
        };
        let name = capitalized(self.metric.wording().noun);
        let head = [&name, "reason", "nodes", ">start", ">duration", ">deadline", ">seed"];
        let mut table = Table::new(&head, self.cases.iter().take(MAX_CASES).filter_map(row));
        table.more = self.count.saturating_sub(table.rows.len() as u64);
        vec![Block::Table(table)]
    }
}

/// Formats the length of a case, such as `12s` or `over 45s (run ended)`.
fn length(case: &ProblemCase<'_>) -> Option<String> {
    let length = time(case.duration?);
    Some(if case.until.is_some() { length } else { format!("over {length} (run ended)") })
}
