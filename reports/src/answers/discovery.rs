//! Results for the applications that use Consul: stale and missing DNS answers, failed queries, and
//! locks.

use wavetank_sim_core::metrics::{self, Metric};

use super::{
    Answer, count, counter, number,
    times::{Timing, samples},
    troubles,
};
use crate::{
    document::{Cell, Table},
    report::{
        NO_DATA, Report,
        stages::{self, Breakdown, STAGES, Stages},
    },
    units::{capitalized, plural, time},
};

/// The time for which DNS returns a dead instance.
pub(super) const STALE: Timing =
    Timing::new(&metrics::DNS_STALE_TIME, "dead instance", "until DNS drops the instance");

const MISSING: Timing =
    Timing::new(&metrics::DNS_MISSING_TIME, "run", "while healthy, longest per run");

const RECOVERY: Timing =
    Timing::new(&metrics::DNS_RECOVERY_TIME, "recovery", "after an instance recovers");

const REMOVAL: Timing =
    Timing::new(&metrics::CATALOG_REMOVAL_TIME, "dead instance", "until the catalog drops it");

/// The time from a holder's failure until the lock has a working holder.
pub(super) const FAILOVER: Timing =
    Timing::new(&metrics::LOCKS_FAILOVER_TIME, "failover", "until a holder works again");

/// The time with two holders.
pub(super) const OVERLAP: Timing =
    Timing::new(&metrics::LOCKS_OVERLAP_TIME, "run", "with two holders, total per run");

/// Returns the results for DNS and locks. Results that do not apply are empty.
pub(super) fn all(report: &Report) -> Vec<Answer<'_>> {
    let has = |metric| counter(report, metric).is_some();
    let dns = has(&metrics::DNS_QUERIES).then(|| dns(report));
    dns.into_iter().chain(has(&metrics::LOCKS_ACQUIRED).then(|| locks(report))).flatten().collect()
}

/// Returns the text before the finding and the finding, if `metric` is a time about DNS or locks.
pub(super) fn finding(metric: &Metric, median: &str) -> Option<[String; 2]> {
    let (subject, preposition) = match metric {
        _ if metric == STALE.metric => ("DNS returns a dead instance", "for"),
        _ if metric == FAILOVER.metric => ("A lock fails over", "in"),
        _ => return None,
    };
    Some([format!("{subject} "), format!("{preposition} {median}")])
}

/// Returns a warning for services or locks that measured nothing, so that they do not look fine.
fn no_data<'a>(subject: &'static str, why: &str) -> Vec<Answer<'a>> {
    let answer = Answer::new(subject, None, format!("{NO_DATA} ({why})"));
    vec![answer.with_warning(why.to_owned())]
}

fn dns(report: &Report) -> Vec<Answer<'_>> {
    let [answered, failed, hanging] =
        [&metrics::DNS_QUERIES, &metrics::DNS_FAILED, &metrics::DNS_HANGING]
            .map(|metric| count(report, metric));
    let mut answers = vec![stale(report)];
    answers.extend([MISSING, RECOVERY, REMOVAL].map(|timing| timing.answer(report)));
    answers.push(troubles::answer(report, &metrics::DNS_MISSED));
    if answered + failed == 0 {
        answers.extend(no_data("Failed DNS queries", "no DNS query completed"));
        return answers;
    }
    let of_all = |part| format!("{} of {}", number(part), number(answered + failed));
    answers.push(Answer::counted(&metrics::DNS_FAILED, failed, of_all(failed)));
    if hanging > 0 {
        let longest = samples(report, &metrics::DNS_QUERY_TIME).max();
        let longest =
            longest.map_or("some never ended".to_owned(), |ns| format!("max {}", time(ns)));
        let text = format!("{} took over 1s ({longest})", of_all(hanging));
        answers.push(Answer::counted(&metrics::DNS_HANGING, hanging, text));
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
        [&metrics::LOCKS_ACQUIRED, &metrics::LOCKS_LOST, &metrics::LOCKS_OVERLAPS]
            .map(|metric| count(report, metric));
    if acquired == 0 {
        return no_data("Locks", "no lock was acquired");
    }
    let failover = FAILOVER
        .answer(report)
        .with_time(&samples(report, &metrics::LOCKS_RELEASE_TIME), "until Consul frees the lock")
        .with_time(&samples(report, &metrics::LOCKS_STOP_TIME), "until the old holder stops");
    let all = plural(number(acquired), "acquisition");
    let two_holders = format!("{} in {all}", number(overlaps));
    let lost_locks = format!("{} by a healthy holder, in {all}", number(lost));
    vec![
        failover,
        Answer::counted(&metrics::LOCKS_OVERLAPS, overlaps, two_holders),
        if overlaps > 0 { OVERLAP.answer(report) } else { Answer::default() },
        Answer::counted(&metrics::LOCKS_LOST, lost, lost_locks),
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
