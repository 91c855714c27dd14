//! The rows and tables of the [list of problems](Report::problems).

use wavetank_sim_core::metrics::{self, Metric};

use super::{Answer, Concern, Tone, capitalized, document::abbreviated_names, number};
use crate::{
    document::{Block, Cell, Table},
    report::{ProblemCase, ProblemKind, Report},
    units::{plural, time, uncapitalized},
};

/// The maximum number of cases listed for one problem.
pub(crate) const MAX_CASES: usize = 20;

/// The health checks whose periods a symptom also counts.
const REPEATS: [[&Metric; 2]; 2] = [
    [&metrics::EXITS_CHECK, &metrics::AGENT_SHUTDOWNS],
    [&metrics::QUORUM_CHECK, &metrics::RING_QUORUM_LOST],
];

/// The health checks whose nodes are those with the wrong view, and not those with the fault.
const OF_VIEWS: [&Metric; 6] = [
    &metrics::MEMBERS_CHECK,
    &metrics::DNS_CHECK,
    &metrics::QUORUM_CHECK,
    &metrics::RING_CHECK,
    &metrics::SILENCES_CHECK,
    &metrics::ENDPOINTS_CHECK,
];

/// Returns one row for each kind of problem, worst first. A row replaces the result in `others`
/// that counts the same problem, and keeps its cases and details.
pub(super) fn all<'a>(report: &'a Report, others: &mut Vec<Answer<'a>>) -> Vec<Answer<'a>> {
    let row = |kind: ProblemKind<'a>| {
        let is_same = |other: &Answer<'_>| other.is_about(kind.metric) && other.concern.is_some();
        let old = others.iter().position(is_same).map(|i| others.remove(i)).unwrap_or_default();
        others.retain(|other| other.metric.is_none_or(|m| !REPEATS.contains(&[kind.metric, m])));
        let worst = kind.cases.first().map_or_else(|| kind.worst(), |case| kind.in_full(case));
        let runs = of_runs(kind.runs as usize, report.runs.len());
        let first = format!("{} in {runs}; worst: {worst}", number(kind.count));
        Answer {
            subject: kind.label(),
            metric: Some(kind.metric),
            tone: Tone::Bad,
            sentences: [first].into_iter().chain(old.sentences.into_iter().skip(1)).collect(),
            times: None,
            trouble: old.trouble,
            concern: Some(Concern::Problem(kind)),
        }
    };
    report.problems().into_iter().map(row).collect()
}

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

    /// Returns how long the worst case lasted, if it has a length.
    pub fn length(&self) -> Option<String> {
        length(self.cases.first()?)
    }

    /// Describes the worst case, as in `dc1: no quorum (node-1, node-2) at 30s, seed 3`.
    pub fn worst(&self) -> String {
        let what = self.cases.first().map(|case| self.describe(case));
        format!("{}, seed {}", what.as_deref().unwrap_or(self.metric.wording().meaning), self.seed)
    }

    /// Describes a case with its length and deadline.
    pub(crate) fn in_full(&self, case: &ProblemCase<'_>) -> String {
        let mut text = self.describe(case);
        text.extend(length(case).map(|length| format!(" for {length}")));
        text.extend(case.deadline.map(|deadline| format!(", deadline {}", time(deadline))));
        format!("{text}, seed {}", case.seed)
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
