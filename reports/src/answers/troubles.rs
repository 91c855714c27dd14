//! Results that count problems and symptoms, each with its individual cases.

use wavetank_sim_core::{
    metrics::{self, Cases, METRICS, Metric},
    outcome::{MetricKind, Unit},
};

use super::{
    Answer, FALSE_POSITIVE_RATE, Tone, TroubleCases, cases, count, counter, number,
    times::{median_and_max, samples},
};
use crate::{
    report::Report,
    units::{at_most_of_runs, brief, plural},
};

/// Returns the metric under which the cases of `metric` are recorded.
pub(super) fn case_metric(metric: &'static Metric) -> &'static Metric {
    let is_shared =
        metric.topic == metrics::FALSE_POSITIVES.topic || metric == &metrics::RESURRECTIONS;
    if is_shared { &metrics::FALSE_POSITIVES } else { metric }
}

/// Returns the false-positive count and rate, and one result for each guarded counter that is not
/// zero and has no row in `earlier`.
pub(super) fn all<'a>(report: &'a Report, earlier: &[Answer<'_>]) -> Vec<Answer<'a>> {
    let mut answers = vec![false_positives(report), false_positive_rate(report)];
    let mut counters = METRICS.clone();
    counters.retain(|metric| {
        let has_row = |answer: &Answer<'_>| {
            answer.subject == metric.wording().label
                && answer.metric.is_some_and(|other| other.topic == metric.topic)
        };
        metric.kind == MetricKind::Counter
            && metric.is_guarded()
            && !earlier.iter().chain(&answers).any(has_row)
    });
    counters.sort_by_key(|metric| metric.topic);
    answers.extend(counters.into_iter().map(|metric| answer(report, metric)));
    answers
}

/// Returns the result for a guarded counter, which is empty if it never went wrong.
pub(super) fn answer<'a>(report: &'a Report, metric: &'static Metric) -> Answer<'a> {
    let count = report.occurrences(metric);
    if count == 0 {
        return Answer::default();
    }
    let is_single_peer = || {
        counter(report, &metrics::SILENCES).is_some()
            && report.scenario.facts.get("nodes").is_some_and(|nodes| nodes == "1")
    };
    let advice = if metric == &metrics::MESSAGES_PRUNED && is_single_peer() {
        "; a single peer should turn clustering off with --cluster.listen-address=\"\""
    } else {
        ""
    };
    let mut text = format!("{} ({}{advice})", number(count), metric.wording().meaning);
    let time = metrics::ENDPOINT_ERRORS.iter().find(|[counter, _]| *counter == metric);
    if let Some(time) = time.and_then(|[_, time]| median_and_max(&samples(report, time), "to fix"))
    {
        text += &format!("; {time}");
    }
    with_cases(report, metric, text)
}

/// Returns the result for a guarded counter with its cases. The result is good if the counter is 0.
fn with_cases<'a>(report: &'a Report, metric: &'static Metric, text: String) -> Answer<'a> {
    let (count, problem) = (count(report, metric), metric.wording());
    let answer = Answer::counted(metric, count, text);
    if count == 0 {
        return Answer { tone: Tone::Good, ..answer };
    }
    let cases = cases::find(report, metric);
    let listed: u64 = match problem.cases {
        Cases::Unlisted => return answer,
        Cases::PerIncident => cases.len() as u64,
        Cases::PerObserver => cases.iter().map(|case| case.incident.count).sum(),
    };
    // Reports without case lists, such as the points of a sweep, have no unlisted cases either.
    let unlisted: u64 = report.runs.iter().map(|run| run.unlisted.troubles).sum();
    let unlisted = unlisted.min(count.saturating_sub(listed));
    Answer { trouble: Some(TroubleCases { noun: problem.noun, cases, unlisted }), ..answer }
}

fn false_positives(report: &Report) -> Answer<'_> {
    let Some(c) = counter(report, &metrics::FALSE_POSITIVES) else { return Answer::default() };
    let exposure = plural(brief(c.exposure_node_hours, Unit::Count), "node-hour");
    let text = format!("{} in {exposure}{}", number(c.count), false_positive_scope(report));
    let mut answer = with_cases(report, &metrics::FALSE_POSITIVES, text);
    answer.sentences.extend(impaired(report));
    let refuted = count(report, &metrics::REFUTATIONS);
    if refuted > 0 {
        answer.sentences.push(format!("refuted suspicions: {}", number(refuted)));
    }
    answer
}

/// Returns the false positives per node-hour with a 95% confidence interval. The result is never
/// empty.
fn false_positive_rate(report: &Report) -> Answer<'_> {
    let answer = |text| Answer::new(FALSE_POSITIVE_RATE, Some(&metrics::FALSE_POSITIVES), text);
    let Some(c) =
        counter(report, &metrics::FALSE_POSITIVES).filter(|c| c.exposure_node_hours > 0.0)
    else {
        return answer("not measured".to_owned());
    };
    let rate = |rate: f64| brief(rate.max(0.0), Unit::Count);
    let interval = match c.rate_ci95 {
        _ if c.count == 0 => {
            format!(" (95% CI: {} have any)", at_most_of_runs(report.runs.len() as u64))
        }
        [Some(low), Some(high)] => format!(" (95% CI: {} to {})", rate(low), rate(high)),
        _ => String::new(),
    };
    answer(format!("{} per node-hour{interval}", rate(c.rate_per_node_hour)))
}

/// Returns a remark on what the false-positive count covers. A partitioned node is
/// indistinguishable from a dead one, so marking it dead does not count.
fn false_positive_scope(report: &Report) -> &'static str {
    if count(report, &metrics::PARTITION_DEATHS) > 0 {
        " (excludes partitioned nodes)"
    } else if count(report, &metrics::POST_PARTITION_FALSE_POSITIVES) > 0 {
        " (excludes post-partition cases)"
    } else {
        ""
    }
}

/// Describes the false positives that involved an impaired node, which say less about the settings.
fn impaired(report: &Report) -> Option<String> {
    let all = count(report, &metrics::FALSE_POSITIVES_RECORDS);
    let impaired = all.saturating_sub(count(report, &metrics::FALSE_POSITIVES_UNIMPAIRED));
    (impaired > 0).then(|| {
        let (some, all) = (number(impaired), number(all));
        format!(
            "{some} of {all} records involved a node that was paused, slow, down or had clock skew"
        )
    })
}
