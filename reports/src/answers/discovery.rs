//! Results for the applications that use Consul: stale and missing DNS answers, failed queries, and
//! locks.

use wavetank_sim_core::metrics::{self, Metric};

use super::{
    Answer, Tone, count, counter, number,
    times::{Timing, samples},
    troubles,
};
use crate::{
    document::{Cell, Table},
    report::{
        MEDIAN, NO_DATA, Report,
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

/// Returns the result that makes the best headline, if one is about DNS or locks.
pub(super) fn most_serious<'a>(answers: &'a [Answer<'a>]) -> Option<&'a Answer<'a>> {
    let about = |metric: &Metric| answers.iter().find(|answer| answer.is_about(metric));
    let bad = |metric: &Metric| about(metric).filter(|answer| answer.tone == Tone::Bad);
    // A time says more than a count, unless most runs have no overlap.
    let is_typical = |answer: &&Answer<'_>| {
        let samples = answer.times.as_ref().map(|times| &times.samples);
        samples.is_some_and(|s| s.missing() > 0 || s.percentile(MEDIAN) != Some(0))
    };
    let problems = [
        &metrics::LOCKS_OVERLAPS,
        &metrics::LOCKS_LOST,
        FAILOVER.metric,
        STALE.metric,
        MISSING.metric,
    ];
    about(OVERLAP.metric)
        .filter(is_typical)
        .or_else(|| problems.into_iter().find_map(bad))
        .or_else(|| [FAILOVER.metric, STALE.metric].into_iter().find_map(about))
}

/// Returns the text before the finding and the finding, if `metric` is a time about DNS or locks.
/// `never` names the runs in which the time never ended, and `median` is used without such runs.
pub(super) fn finding(metric: &Metric, median: &str, never: Option<String>) -> Option<[String; 2]> {
    let (subject, preposition, failure) = match metric {
        _ if metric == STALE.metric => ("DNS returns a dead instance", "for", "until the end of"),
        _ if metric == MISSING.metric => {
            ("DNS omits a healthy instance", "for", "until the end of")
        }
        _ if metric == OVERLAP.metric => ("A lock has two holders", "for", "until the end of"),
        _ if metric == FAILOVER.metric && never.is_some() => ("A lock", "", "never fails over in"),
        _ if metric == FAILOVER.metric => ("A lock fails over", "in", ""),
        _ => return None,
    };
    let finding =
        never.map_or(format!("{preposition} {median}"), |runs| format!("{failure} {runs}"));
    Some([format!("{subject} "), finding])
}

/// Returns a problem for services or locks that measured nothing, so that they do not look fine.
fn no_data<'a>(subject: &'static str, why: &str) -> Vec<Answer<'a>> {
    let answer = Answer::new(subject, None, format!("{NO_DATA} ({why})"));
    vec![Answer { tone: Tone::Bad, problem: Some(why.to_owned()), ..answer }]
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
    let two_holders = match report.view(&metrics::LOCKS_OVERLAPS).runs_with_events() {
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
