//! Results that are times: failure detection, dissemination, partition recovery, convergence, user
//! events and queries.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use wavetank_sim_core::{
    expectation::Tally,
    metrics::{self, Component, Metric, Topic},
};

use super::{Answer, Concern, count, number};
use crate::{
    report::{LocatedSample, MEDIAN, P99, Report, Run, RunMetric, ScenarioInfo},
    stats::percentile::Samples,
    units::{plural, time},
};

/// One row of the table of times.
#[derive(Clone, Debug, PartialEq)]
pub struct Times {
    /// The samples of all runs, in nanoseconds.
    pub samples: Samples,
    /// A short description of the time, or the number of samples that never completed.
    pub note: String,
    /// The singular name of the thing that was timed, such as `update`.
    pub noun: &'static str,
    /// Whether the run ended too soon for the missing samples to complete.
    pub ended_too_soon: bool,
    /// Whether the time is that of a message that spreads to the nodes.
    pub is_spread: bool,
}

impl Times {
    /// The headings of the columns that `cells` returns.
    pub const COLUMNS: [&'static str; 3] = ["median", "p99", "max"];

    /// Returns the formatted median, p99 and maximum. An infinite value is `never`, or `n/a` if
    /// the run ended too soon to tell.
    pub fn cells(&self) -> [String; 3] {
        let infinite = if self.ended_too_soon { "n/a" } else { "never" };
        [self.samples.percentile(MEDIAN), self.samples.percentile(P99), self.samples.max()]
            .map(|value| value.map_or_else(|| infinite.to_owned(), time))
    }
}

/// The wording for one timed metric.
#[derive(Clone, Copy)]
pub(super) struct Timing {
    pub subject: &'static str,
    pub metric: &'static Metric,
    /// The singular name of the thing that is timed.
    pub noun: &'static str,
    /// The singular name of a missing sample.
    pub failure: &'static str,
    /// The phrase that follows a time, such as `to reach all nodes`.
    pub note: &'static str,
    /// The phrase that follows the number of missing samples, such as `never healed`.
    pub never: &'static str,
    /// See [`Times::is_spread`].
    pub is_spread: bool,
}

impl Timing {
    /// Returns the wording for a symptom.
    pub const fn new(metric: &'static Metric, noun: &'static str, note: &'static str) -> Self {
        let metrics::Wording { label: subject, noun: failure, meaning: never, .. } =
            metric.wording();
        Self { subject, metric, noun, failure, note, never, is_spread: false }
    }

    /// Returns the wording for something that spreads to all nodes.
    pub const fn spread(metric: &'static Metric, noun: &'static str) -> Self {
        Self { is_spread: true, ..Self::new(metric, noun, "to reach all nodes") }
    }

    /// Returns the result for all samples of the metric. It is empty if there are none.
    pub fn answer<'a>(self, report: &Report) -> Answer<'a> {
        self.answer_for(report, samples(report, self.metric))
    }

    /// Returns the result for a `*.t100` metric, with the matching `*.t50` metric as a detail.
    pub fn answer_with_half<'a>(self, report: &Report, half: &'static Metric) -> Answer<'a> {
        self.answer(report).with_time(&samples(report, half), TO_REACH_HALF)
    }

    fn answer_for<'a>(self, report: &Report, samples: Samples) -> Answer<'a> {
        let Self { subject, metric, noun, failure, note, never, is_spread } = self;
        let (count, missing) = (samples.count(), samples.missing());
        if count == 0 {
            return Answer::default();
        }
        let ended_too_soon = missing > 0 && came_too_late(report, metric);
        let mut times = Times { samples, note: note.to_owned(), noun, ended_too_soon, is_spread };
        let [median, p99, max] = times.cells();
        let mut text = format!("median {median} {note}");
        if max != median {
            text += &format!(" (p99 {p99}, max {max})");
        }
        if missing > 0 {
            let never = if ended_too_soon { UNFINISHED } else { never };
            times.note = match count {
                1 => never.to_owned(),
                _ => format!("{} of {} {never}", number(missing), number(count)),
            };
            text = match times.samples.percentile(MEDIAN) {
                Some(_) => format!("{}; median {median} {note}", times.note),
                None => times.note.clone(),
            };
        }
        let answer = Answer { times: Some(times), ..Answer::new(subject, Some(metric), text) };
        let mut answer = answer.with_symptom(missing, failure);
        if count != report.runs.len() as u64 {
            answer.sentences.push(format!("based on {}", plural(number(count), "sample")));
        }
        answer
    }
}

impl Answer<'_> {
    /// Adds a related time as a detail, unless the result is empty or the median is infinite.
    pub(super) fn with_time(mut self, times: &Samples, note: &str) -> Self {
        if !self.sentences.is_empty() {
            self.sentences.extend(median_and_max(times, note));
        }
        self
    }
}

const TO_REACH_HALF: &str = "to reach half of the nodes";

/// The phrase for samples that were not yet due at the end of the run.
pub(super) const UNFINISHED: &str = "unfinished when the run ended";

const fn change(subject: &'static str, noun: &'static str, failure: &'static str) -> Timing {
    Timing { subject, failure, ..Timing::spread(&metrics::DISSEMINATION_T100, noun) }
}

/// The kinds of membership change, each with the actions that cause it.
const CHANGES: [(&[&str], Timing); 7] = [
    (
        &["update"],
        Timing {
            note: "for an update to reach all nodes",
            ..Timing::spread(&metrics::DISSEMINATION_T100, "update")
        },
    ),
    (&["set-tags"], change("Tag change", "tag change", "incomplete tag change")),
    (&["join"], change("Join", "join", "incomplete join")),
    (&["restart", "rolling-restart"], change("Restart", "restart", "incomplete restart")),
    (&["leave"], change("Leave", "leave", "incomplete leave")),
    (&["scale"], change("Scaling", "join or leave", "incomplete scaling step")),
    (
        &["set-config"],
        change("Config change", "restart with new settings", "incomplete config change"),
    ),
];

/// Returns the time until the first node marks a crashed node dead, and until all nodes do.
pub(super) fn detection(report: &Report) -> [Answer<'_>; 2] {
    let first = Timing::new(&metrics::DETECTION_FIRST, "crash", "until one node detects a crash");
    let all = Timing::new(&metrics::DETECTION_ALL, "crash", "until all nodes detect a crash");
    let suspect = samples(report, &metrics::DETECTION_SUSPECT);
    [first.answer(report).with_time(&suspect, "until the first suspicion"), all.answer(report)]
}

/// Returns whether the end of the run explains all missing samples. A message must still be pending.
/// A state, such as a wrong member list, is stuck only if its run ends with a problem.
fn came_too_late(report: &Report, metric: &'static Metric) -> bool {
    let is_state = metric.families.is_empty()
        || matches!(metric.component, Component::Servers | Component::Dns | Component::Locks);
    if !is_state {
        let is_only_pending = |t: &Tally| t.pending > 0 && t.missed + t.superseded == 0;
        return report.view(metric).expectations().0.iter().any(|(_, t)| is_only_pending(t));
    }
    let cases = report.problems().into_iter().flat_map(|kind| kind.cases);
    let stuck: BTreeSet<u64> = cases.filter(|case| case.until.is_none()).map(|c| c.seed).collect();
    let mut runs = report.runs.iter().filter(|run| stuck.contains(&run.seed));
    runs.all(|run| run.worst_value(metric) != Some(f64::INFINITY))
}

/// Returns the wording for each kind of change. The last item covers all other kinds.
fn change_timings() -> impl Iterator<Item = Timing> {
    CHANGES.iter().map(|&(_, timing)| timing).chain([change(
        "Other change",
        "change",
        "incomplete change",
    )])
}

/// Returns the action of an occurrence, or an empty string if the report does not list its event.
fn action_of<'a>(report: &'a Report, occurrence: &str) -> &'a str {
    let entry = occurrence.split_once('#').map_or(occurrence, |(entry, _)| entry);
    let mut happened = report.runs.iter().flat_map(|run| &run.happened);
    happened.find(|h| h.occurrence == entry).map_or("", |h| h.action.as_str())
}

/// Returns a function that maps a sample to its index in [`change_timings`].
fn kind_of_change(report: &Report) -> impl FnMut(&LocatedSample<'_>) -> usize {
    let kind_of = |action: &str| {
        CHANGES.iter().position(|(actions, _)| actions.contains(&action)).unwrap_or(CHANGES.len())
    };
    // A restart can start with a leave, which counts as a separate change.
    let leaves = report.view(&metrics::LEAVE_TIME).samples().into_iter();
    let place = |s: &LocatedSample<'_>| (s.seed, s.origin.time_ns, s.origin.subject.clone());
    let leaves: BTreeSet<_> = leaves.map(|sample| place(&sample)).collect();
    let leave = kind_of("leave");
    let restarts = ["restart", "rolling-restart", "set-config"].map(kind_of);
    // Cache the kind of each event, because there can be thousands of samples.
    let mut kinds: BTreeMap<String, usize> = BTreeMap::new();
    move |sample| {
        let entry = sample.origin.occurrence.split('#').next().unwrap_or_default();
        let kind =
            *kinds.entry(entry.to_owned()).or_insert_with(|| kind_of(action_of(report, entry)));
        let left = restarts.contains(&kind) && leaves.contains(&place(sample));
        if left { leave } else { kind }
    }
}

/// Restricts a report to the samples of `metric` that belong to the result labeled `subject`.
///
/// All kinds of membership change share the `dissemination.*` metrics. For other metrics, the report
/// is returned unchanged.
pub fn only_about<'a>(
    report: &'a Report,
    subject: &str,
    metric: &'static Metric,
) -> Cow<'a, Report> {
    let kind = change_timings().position(|timing| timing.subject == subject);
    let Some(kind) = kind.filter(|_| metric.topic == Topic::Dissemination) else {
        return Cow::Borrowed(report);
    };
    let mut kind_of = kind_of_change(report);
    let mut by_seed: BTreeMap<u64, Vec<Option<u64>>> = BTreeMap::new();
    for sample in report.view(metric).samples() {
        if kind_of(&sample) == kind {
            by_seed.entry(sample.seed).or_default().push(sample.value);
        }
    }
    let runs = by_seed.into_iter().map(|(seed, values)| {
        let metrics = [(metric.name.to_owned(), RunMetric::Samples(values))].into_iter().collect();
        Run { seed, metrics, ..Run::default() }
    });
    Cow::Owned(Report::from_runs(ScenarioInfo::default(), runs.collect(), &[]))
}

/// Returns one result for each kind of membership change.
pub(super) fn changes(report: &Report) -> Vec<Answer<'_>> {
    let mut kind_of = kind_of_change(report);
    let mut by_kind = |metric| {
        let mut values = vec![Vec::new(); CHANGES.len() + 1];
        for sample in report.view(metric).samples() {
            values[kind_of(&sample)].push(sample.value);
        }
        values.into_iter().map(Samples::new).collect::<Vec<_>>()
    };
    let (half, all) = (by_kind(&metrics::DISSEMINATION_T50), by_kind(&metrics::DISSEMINATION_T100));
    change_timings()
        .zip(half.iter().zip(all))
        .map(|(timing, (half, all))| {
            let answer = timing.answer_for(report, all).with_time(half, TO_REACH_HALF);
            if timing.subject == "Leave" {
                answer.with_time(
                    &samples(report, &metrics::LEAVE_TIME),
                    "for the leave call to return",
                )
            } else {
                answer
            }
        })
        .collect()
}

/// Returns the time for any membership change to reach 99% of the nodes.
pub(super) fn most_nodes(report: &Report) -> Answer<'_> {
    let timing = Timing {
        metric: &metrics::DISSEMINATION_T99,
        note: "to reach 99% of the nodes",
        never: "never reached 99% of the nodes",
        ..change("Dissemination (99%)", "change", "")
    };
    // The rows for each kind of change already report missing samples as symptoms.
    Answer { concern: None, ..timing.answer(report) }
}

/// Returns the time that the cluster takes to heal after a partition ends.
pub(super) fn partition(report: &Report) -> Answer<'_> {
    let timing = Timing::new(&metrics::HEAL, "partition", "to heal after a partition ends");
    let reconnect = samples(report, &metrics::RECONNECT_TIME);
    let mut answer = timing.answer(report).with_time(&reconnect, "until the first reconnection");
    // The timeline asks for other partitions, but one caused by `set-config` is a side effect.
    let located = report.view(&metrics::HEAL).samples();
    let by_settings =
        located.iter().filter(|s| action_of(report, &s.origin.occurrence) == "set-config").count();
    if answer.concern.is_none()
        && by_settings > 0
        && let Some(times) = &mut answer.times
    {
        let caused = format!(
            "{} caused by a config change",
            plural(number(by_settings as u64), "partition")
        );
        answer.sentences[0] += &format!("; {caused}");
        times.note.clone_from(&caused);
        answer.concern = Some(Concern::Symptom(caused));
    }
    answer
}

/// Returns the delivery time of Serf user events.
pub(super) fn event(report: &Report) -> Answer<'_> {
    let mut answer = Timing::spread(&metrics::EVENT_T100, "user event")
        .answer_with_half(report, &metrics::EVENT_T50);
    let late = count(report, &metrics::EVENT_PUSHPULL);
    if late > 0 {
        answer.sentences.push(format!("deliveries by push/pull sync: {}", number(late)));
    }
    answer
}

/// Returns the delivery time of Serf queries, and how many acks and responses arrived in time.
pub(super) fn query(report: &Report) -> [Answer<'_>; 3] {
    let replies = |[metric, late, missing]: [&'static Metric; 3]| {
        let [in_time, too_late, lost] = [metric, late, missing].map(|metric| count(report, metric));
        let expected = in_time + too_late + lost;
        if expected == 0 {
            return Answer::default();
        }
        let mut text = format!("{} of {} arrived in time", number(in_time), number(expected));
        if in_time < expected {
            text += &format!(" ({} late, {} missing)", number(too_late), number(lost));
        }
        let metric = if too_late > 0 { late } else { missing };
        Answer::counted(metric, too_late + lost, text)
    };
    [
        Timing::spread(&metrics::QUERY_T100, "query").answer(report),
        replies([&metrics::QUERY_ACKS, &metrics::QUERY_ACKS_LATE, &metrics::QUERY_ACKS_MISSING]),
        replies([
            &metrics::QUERY_RESPONSES,
            &metrics::QUERY_RESPONSES_LATE,
            &metrics::QUERY_RESPONSES_MISSING,
        ]),
    ]
}

/// Returns the time that each run's slowest change takes until all views are correct and stay
/// correct.
pub(super) fn convergence(report: &Report) -> Answer<'_> {
    Timing::new(&metrics::CONVERGENCE, "run", "for the slowest change to settle").answer(report)
}

/// Returns whether convergence failed, or took longer than the other times suggest.
pub(super) fn is_convergence_notable(report: &Report) -> bool {
    const SECOND: u64 = 1_000_000_000;
    let convergence = samples(report, &metrics::CONVERGENCE);
    // For nodes that start together, these metrics only show when the rest of the cluster saw them.
    // Their own views can take much longer.
    let others = [&metrics::DETECTION_ALL, &metrics::DISSEMINATION_T100, &metrics::HEAL]
        .map(|metric| samples(report, metric));
    let others = others.iter().filter(|times| times.count() > 0);
    let longest = others.map(|times| times.max().unwrap_or(u64::MAX).saturating_add(SECOND)).max();
    convergence.missing() > 0 || convergence.max().is_some_and(|max| max > longest.unwrap_or(0))
}

/// Returns the samples of a trend, pooled over all runs.
pub(super) fn samples(report: &Report, metric: &'static Metric) -> Samples {
    report.view(metric).sorted().clone()
}

/// Formats a time as `median 1.2s NOTE (max 3s)`. Returns `None` without a finite median.
pub(super) fn median_and_max(times: &Samples, note: &str) -> Option<String> {
    let median = time(times.percentile(MEDIAN)?);
    let max = times.max().map(time).filter(|max| *max != median);
    let max = max.map(|max| format!(" (max {max})")).unwrap_or_default();
    Some(format!("median {median} {note}{max}"))
}
