//! The incidents behind a counter, such as false deaths: which member, at which observers, when and
//! for how long. The worst come first: those that last to the end of the run, then those with the
//! longest time, summed over the observers.

use std::{cmp::Reverse, collections::BTreeSet};

use wavetank_sim_core::outcome::{Incident, PerformedEntry, Unit};

use super::blame::RunLocation;
use crate::{report::Report, units::brief};

/// An incident and its run.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Case<'a> {
    /// The run.
    pub seed: u64,
    /// What happened in it.
    pub incident: &'a Incident,
    /// Whether all other members observed it, at least three. Members that the timeline had stopped
    /// and not started again do not count.
    by_all_others: bool,
}

/// The cases of a metric in all runs, the worst first.
pub fn find<'a>(report: &'a Report, metric: &str) -> Vec<Case<'a>> {
    let nodes = report.scenario.facts.get("nodes").and_then(|nodes| nodes.parse::<u64>().ok());
    let mut cases = Vec::new();
    for run in &report.runs {
        let stopped = stopped_counts(&run.happened);
        for incident in run.troubles.iter().filter(|t| t.metric == metric && t.count > 0) {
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

/// How many of the members that entries name were stopped after each one, with its time. Those that
/// left by a `scale` are not counted, as its entry does not say who left.
fn stopped_counts(happened: &[PerformedEntry]) -> Vec<(u64, u64)> {
    let mut stopped = BTreeSet::new();
    let after_each = happened.iter().map(|PerformedEntry { verb, at, nodes, .. }| {
        match verb.as_str() {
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
    /// Where to find it in the run.
    pub fn location(&self) -> RunLocation {
        let Incident { metric, subject, from, .. } = self.incident;
        let (metric, about) = (metric.clone(), subject.clone());
        RunLocation { seed: self.seed, metric, about, at_ns: *from }
    }

    /// The member it is about; if a report names none, the occurrence.
    pub fn subject(&self) -> &str {
        let Incident { occurrence, subject, .. } = self.incident;
        if subject.is_empty() { occurrence } else { subject }
    }

    /// The observers: names of one or two, else their number.
    pub fn observers(&self) -> String {
        match (self.incident.count, &self.incident.observers[..]) {
            (1, [one]) => format!("by {one}"),
            (2, [one, other]) => format!("by {one} and {other}"),
            (1, _) => "by one member".to_owned(),
            (n, _) if self.by_all_others => format!("by all {n}"),
            (n, _) => format!("by {n} others"),
        }
    }

    /// When it began and how long it lasted, and the time at each observer if that is much shorter.
    pub fn time(&self) -> String {
        let t = self.incident;
        let begun = format!("at {}", instant(t.from));
        // A missed change lasts until a newer one replaces it, or to the end.
        let missed = t.metric.ends_with("missed");
        let Some(until) = t.until else {
            return if missed { begun } else { format!("{begun}, to the end") };
        };
        let whole = until.saturating_sub(t.from);
        if missed {
            return format!("{begun}, overtaken after {}", time(whole));
        }
        let each = t.held / t.count.max(1);
        let at_each = if t.count > 1 && each < whole / 2 {
            format!(", {} each", time(each))
        } else {
            String::new()
        };
        format!("{begun} for {}{at_each}", time(whole))
    }
}

/// A line about cases that are not shown: their number, and how many of them last to the end or
/// have a single observer.
pub fn summary_of_others(cases: &[Case<'_>], unlisted: u64) -> String {
    let more = cases.len() as u64 + unlisted;
    let mut out = format!("{} more", brief(more as f64, Unit::Count));
    let lasting = cases.iter().filter(|case| case.incident.until.is_none()).count();
    let single = cases.iter().filter(|case| case.incident.count == 1).count();
    // If all last to the end, that is not mentioned: missed changes mostly do.
    let remarks = [(lasting, "to the end"), (single, "by a single member")];
    for (n, how) in remarks.into_iter().filter(|&(n, _)| n > 0 && (n as u64) < more) {
        out += &format!(", {} of them {how}", brief(n as f64, Unit::Count));
    }
    if single as u64 == more {
        out += if more == 1 { ", by a single member" } else { ", each by a single member" };
    }
    out
}

/// A point in time, in seconds rather than minutes up to 1000 s, as one would write it for `--from`.
fn instant(ns: u64) -> String {
    match ns as f64 / 1e9 {
        seconds if (119.0..1000.0).contains(&seconds) => format!("{seconds:.0} s"),
        _ => time(ns),
    }
}

fn time(ns: u64) -> String {
    brief(ns as f64, Unit::Nanoseconds)
}
