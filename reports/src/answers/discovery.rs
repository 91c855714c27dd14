//! Results for the applications that use Consul: stale and missing DNS answers, failed queries, and
//! locks.

use super::{
    Answer, Tone, count, counter, number,
    times::{Timing, samples, time},
};
use crate::{
    document::{Cell, Table},
    report::{
        MEDIAN, NO_DATA, Report,
        stages::{self, Breakdown, STAGES, Stages},
    },
    units::{capitalized, plural},
};

/// The time for which DNS returns a dead instance.
pub(super) const STALE: Timing = Timing {
    subject: "Dead in DNS",
    metric: "dns.stale_time",
    noun: "dead instance",
    failure: "lasting stale DNS answer",
    note: "until DNS drops the instance",
    never: "never left DNS",
};

const MISSING: Timing = Timing {
    subject: "Missing from DNS",
    metric: "dns.missing_time",
    noun: "run",
    failure: "lasting DNS omission",
    note: "while healthy, longest per run",
    never: "ended with a healthy instance missing",
};

const RECOVERY: Timing = Timing {
    subject: "Return to DNS",
    metric: "dns.recovery_time",
    noun: "recovery",
    failure: "missed DNS return",
    note: "after an instance recovers",
    never: "never returned to DNS",
};

const REMOVAL: Timing = Timing {
    subject: "Deregistration",
    metric: "catalog.removal_time",
    noun: "dead instance",
    failure: "missed deregistration",
    note: "until the catalog drops it",
    never: "never left the catalog",
};

/// The time from a holder's failure until the lock has a working holder.
pub(super) const FAILOVER: Timing = Timing {
    subject: "Lock failover",
    metric: "locks.failover_time",
    noun: "failover",
    failure: "failed lock failover",
    note: "until a holder works again",
    never: "never had a working holder again",
};

/// The time with two holders.
pub(super) const OVERLAP: Timing = Timing {
    subject: "Lock overlap",
    metric: "locks.overlap_time",
    noun: "run",
    failure: "lasting lock overlap",
    note: "with two holders, total per run",
    never: "ended with two holders",
};

/// Returns the results for DNS and locks. Results that do not apply are empty.
pub(super) fn all(report: &Report) -> Vec<Answer<'_>> {
    let has = |metric| counter(report, metric).is_some();
    let dns = has("dns.queries").then(|| dns(report));
    dns.into_iter().chain(has("locks.acquired").then(|| locks(report))).flatten().collect()
}

/// Returns the result that makes the best headline, if one is about DNS or locks.
pub(super) fn most_serious<'a>(answers: &'a [Answer<'a>]) -> Option<&'a Answer<'a>> {
    let about = |metric: &str| answers.iter().find(|answer| answer.metric == metric);
    let bad = |metric: &str| about(metric).filter(|answer| answer.tone == Tone::Bad);
    // A time says more than a count, unless most runs have no overlap.
    let is_typical = |answer: &&Answer<'_>| {
        let samples = answer.times.as_ref().map(|times| &times.samples);
        samples.is_some_and(|s| s.missing() > 0 || s.percentile(MEDIAN) != Some(0))
    };
    let problems = ["locks.overlaps", "locks.lost", FAILOVER.metric, STALE.metric, MISSING.metric];
    about(OVERLAP.metric)
        .filter(is_typical)
        .or_else(|| problems.into_iter().find_map(bad))
        .or_else(|| [FAILOVER.metric, STALE.metric].into_iter().find_map(about))
}

/// Returns the text before the finding and the finding, if `metric` is a time about DNS or locks.
/// `never` names the runs in which the time never ended, and `median` is used without such runs.
pub(super) fn finding(metric: &str, median: &str, never: Option<String>) -> Option<[String; 2]> {
    let (subject, preposition, failure) = match metric {
        "dns.stale_time" => ("DNS returns a dead instance", "for", "until the end of"),
        "dns.missing_time" => ("DNS omits a healthy instance", "for", "until the end of"),
        "locks.overlap_time" => ("A lock has two holders", "for", "until the end of"),
        "locks.failover_time" if never.is_some() => ("A lock", "", "never fails over in"),
        "locks.failover_time" => ("A lock fails over", "in", ""),
        _ => return None,
    };
    let finding =
        never.map_or(format!("{preposition} {median}"), |runs| format!("{failure} {runs}"));
    Some([format!("{subject} "), finding])
}

/// Returns a problem for services or locks that measured nothing, so that they do not look fine.
fn no_data<'a>(subject: &'static str, why: &str) -> Vec<Answer<'a>> {
    let answer = Answer::new(subject, "", format!("{NO_DATA} ({why})"));
    vec![Answer { tone: Tone::Bad, problem: Some(why.to_owned()), ..answer }]
}

fn dns(report: &Report) -> Vec<Answer<'_>> {
    let [answered, failed, hanging, missed] =
        ["dns.queries", "dns.failed", "dns.hanging", "dns.missed"].map(|name| count(report, name));
    let mut answers = vec![stale(report)];
    answers.extend([MISSING, RECOVERY, REMOVAL].map(|timing| timing.answer(report)));
    if missed > 0 {
        let text = format!("{} (a resolver never saw a failure or a recovery)", number(missed));
        let answer = Answer::new("Missed DNS changes", "dns.missed", text);
        answers.push(answer.with_problem(missed, "missed DNS change"));
    }
    if answered + failed == 0 {
        answers.extend(no_data("Failed DNS queries", "no DNS query completed"));
        return answers;
    }
    let of_all = |part| format!("{} of {}", number(part), number(answered + failed));
    let answer = Answer::new("Failed DNS queries", "dns.failed", of_all(failed));
    answers.push(answer.with_problem(failed, "failed DNS query"));
    if hanging > 0 {
        let longest = samples(report, "dns.query_time").max();
        let longest =
            longest.map_or("some never ended".to_owned(), |ns| format!("max {}", time(ns)));
        let text = format!("{} took over 1s ({longest})", of_all(hanging));
        let answer = Answer::new("Hanging DNS queries", "dns.hanging", text);
        answers.push(answer.with_problem(hanging, "hanging DNS query"));
    }
    answers
}

/// Returns the stale time with its largest stage.
fn stale(report: &Report) -> Answer<'_> {
    let mut answer = STALE.answer(report);
    if let (Some(times), Some(stages)) = (&mut answer.times, Breakdown::new(String::new(), report))
    {
        let stage = STAGES[stages.largest];
        let largest = format!("largest stage: {}", stage.name);
        answer.sentences[0] += &format!("; {largest}");
        times.note = match times.samples.missing() {
            0 => largest,
            _ => format!("{}; {largest}", times.note),
        };
        answer.sentences.push(format!("mean by stage: {}", stages.parts().join(", ")));
        answer.sentences.push(format!("to shorten the {} stage: {}", stage.name, stage.settings));
    }
    answer
}

fn locks(report: &Report) -> Vec<Answer<'_>> {
    let [acquired, lost, overlaps] =
        ["locks.acquired", "locks.lost", "locks.overlaps"].map(|name| count(report, name));
    if acquired == 0 {
        return no_data("Locks", "no lock was acquired");
    }
    let failover = FAILOVER
        .answer(report)
        .with_time(&samples(report, "locks.release_time"), "until Consul frees the lock")
        .with_time(&samples(report, "locks.stop_time"), "until the old holder stops");
    let all = plural(number(acquired), "acquisition");
    let two_holders = match report.metric("locks.overlaps").runs_with_events() {
        0 => format!("0 in {all}"),
        runs => format!(
            "{} in {runs} of {}",
            plural(number(overlaps), "period"),
            plural(report.runs.len(), "run")
        ),
    };
    let lost_locks = format!("{} by a healthy holder, in {all}", number(lost));
    vec![
        failover,
        Answer::new("Two holders", "locks.overlaps", two_holders)
            .with_problem(overlaps, "two-holder period"),
        if overlaps > 0 { OVERLAP.answer(report) } else { Answer::default() },
        Answer::new("Locks lost", "locks.lost", lost_locks).with_problem(lost, "lost lock"),
    ]
}

impl Stages {
    /// Returns a table of the means, with one row per report.
    pub fn table(&self) -> Table {
        let names = STAGES.map(|stage| format!(">{}", capitalized(stage.name)));
        let head = ["Mean time".to_owned()].into_iter().chain(names).chain([">Total".to_owned()]);
        let rows = self.rows.iter().map(|row| {
            let cells = [row.label.clone()].into_iter().chain(row.means.map(stages::time));
            cells.chain([row.total.clone()]).map(Cell::from).collect()
        });
        Table { head: head.collect(), rows: rows.collect(), more: 0 }
    }
}
