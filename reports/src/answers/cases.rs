//! The individual incidents behind a counter such as false positives: the affected node, the
//! observers, the start time and the duration.
//!
//! Cases are sorted worst first: cases that are unresolved at the end of the run, then the rest by
//! duration summed over all observers.

use std::{cmp::Reverse, collections::BTreeSet};

use wavetank_sim_core::{
    metrics::{Metric, metric},
    outcome::{Incident, PerformedEntry},
};

use super::blame::RunLocation;
use crate::{report::Report, units::time};

/// An incident in a specific run.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Case<'a> {
    /// The seed of the run.
    pub seed: u64,
    /// The incident.
    pub incident: &'a Incident,
    /// Whether all other nodes (at least three) observed the incident. Nodes that the timeline had
    /// stopped are not counted.
    by_all_others: bool,
}

/// Returns the cases of a metric in all runs, worst first.
pub fn find<'a>(report: &'a Report, metric: &Metric) -> Vec<Case<'a>> {
    let nodes = report.scenario.facts.get("nodes").and_then(|nodes| nodes.parse::<u64>().ok());
    let mut cases = Vec::new();
    for run in &report.runs {
        let stopped = stopped_counts(&run.happened);
        for incident in run.troubles.iter().filter(|t| t.metric == metric.name && t.count > 0) {
            let before = stopped.partition_point(|(at, _)| *at <= incident.from);
            let stopped = before.checked_sub(1).map_or(0, |last| stopped[last].1);
            let others = nodes.map_or(0, |nodes| nodes.saturating_sub(1 + stopped));
            let by_all_others = incident.count >= others.max(3);
            cases.push(Case { seed: run.seed, incident, by_all_others });
        }
    }
    cases.sort_by_key(|case: &Case<'a>| {
        let t = case.incident;
        (t.until.is_some(), Reverse((t.held, t.count)), case.seed, t.from)
    });
    cases
}

/// Returns the time of each timeline event and the number of stopped nodes after it. Nodes removed
/// by `scale` are not counted, because that event does not record which nodes left.
fn stopped_counts(happened: &[PerformedEntry]) -> Vec<(u64, u64)> {
    let mut stopped = BTreeSet::new();
    let after_each = happened.iter().map(|PerformedEntry { action, at, nodes, .. }| {
        match action.as_str() {
            "crash" | "leave" => stopped.extend(nodes),
            "join" | "restart" | "rolling-restart" | "scale" | "set-config" => {
                for name in nodes {
                    stopped.remove(name);
                }
            }
            _ => {}
        }
        (*at, stopped.len() as u64)
    });
    after_each.collect()
}

impl Case<'_> {
    /// Returns the location of the case in its run.
    pub fn location(&self) -> RunLocation {
        RunLocation { seed: self.seed, about: self.incident.subject.clone() }
    }

    /// Returns the affected node, or the timeline event if the incident names no node.
    pub fn subject(&self) -> &str {
        let Incident { occurrence, subject, .. } = self.incident;
        if subject.is_empty() { occurrence } else { subject }
    }

    /// Describes the observers: by name if there are one or two, otherwise by count.
    pub fn observers(&self) -> String {
        match (self.incident.count, &self.incident.observers[..]) {
            (1, [one]) => format!("by {one}"),
            (2, [one, other]) => format!("by {one} and {other}"),
            (1, _) => "by 1 node".to_owned(),
            (n, _) if self.by_all_others => format!("by all {n} nodes"),
            (n, _) => format!("by {n} nodes"),
        }
    }

    /// Describes the start time and duration, plus the mean duration per observer if that is much
    /// shorter.
    pub fn time(&self) -> String {
        let t = self.incident;
        let begun = format!("at {}", instant(t.from));
        // A missed update lasts until it arrives, its node stops waiting or the run ends.
        let missed = metric(&t.metric).is_some_and(Metric::counts_missed_messages);
        let Some(until) = t.until else {
            return if missed { begun } else { format!("{begun}, unresolved") };
        };
        let whole = until.saturating_sub(t.from);
        if missed {
            return format!("{begun}, missing for {}", time(whole));
        }
        let each = t.held / t.count.max(1);
        let at_each = if t.count > 1 && each < whole / 2 {
            format!(" ({} per node)", time(each))
        } else {
            String::new()
        };
        format!("{begun} for {}{at_each}", time(whole))
    }
}

/// Formats a point in time. Times below 1000s are in seconds, ready to pass to `--from`.
fn instant(ns: u64) -> String {
    match ns as f64 / 1e9 {
        seconds if (119.0..1000.0).contains(&seconds) => format!("{seconds:.0}s"),
        _ => time(ns),
    }
}
