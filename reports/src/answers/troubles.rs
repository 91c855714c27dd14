//! Results that count problems, each with its individual cases.

use wavetank_sim_core::{metrics::metric, outcome::Unit};

use super::{
    Answer, FALSE_POSITIVE_RATE, Tone, TroubleCases, cases, count, counter, number,
    times::{median_and_max, samples},
};
use crate::{
    judge::is_overdispersed,
    report::Report,
    units::{brief, plural},
};

/// The wording for a counter of problems.
#[derive(Clone, Copy)]
struct Problem {
    metric: &'static str,
    subject: &'static str,
    /// The singular name, for the verdict.
    noun: &'static str,
    /// A description of one occurrence.
    meaning: &'static str,
}

const POST_PARTITION: Problem = Problem {
    metric: "stale_deaths.records",
    subject: "Post-partition",
    noun: "post-partition false positive",
    meaning: "false positives after a partition or restart",
};

/// Problems whose individual cases are not recorded.
const WITHOUT_CASES: [Problem; 3] = [
    Problem {
        metric: "notifications.missed",
        subject: "Lost alerts",
        noun: "lost alert",
        meaning: "an alert group triggered no notification",
    },
    Problem {
        metric: "notifications.silenced",
        subject: "Ignored silences",
        noun: "ignored silence",
        meaning: "a notification was sent despite a silence",
    },
    Problem {
        metric: "ring.unhealthy",
        subject: "Falsely unhealthy",
        noun: "falsely unhealthy instance",
        meaning: "a node saw a running instance as unhealthy",
    },
];

/// Problems whose individual cases are recorded.
const WITH_CASES: [Problem; 14] = [
    Problem {
        metric: "ring.gone",
        subject: "Leftover instances",
        noun: "leftover ring instance",
        meaning: "a stopped instance was still in the ring at the end",
    },
    Problem {
        metric: "missed",
        subject: "Missed updates",
        noun: "missed update",
        meaning: "a live, reachable node never received an update",
    },
    Problem {
        metric: "event.missed",
        subject: "Missed events",
        noun: "missed event",
        meaning: "a live, reachable node never received an event",
    },
    Problem {
        metric: "query.missed",
        subject: "Missed queries",
        noun: "missed query",
        meaning: "a live, reachable node never received a query",
    },
    Problem {
        metric: "broadcast.missed",
        subject: "Missed broadcasts",
        noun: "missed broadcast",
        meaning: "a live, reachable node never received a broadcast",
    },
    Problem {
        metric: "direct.missed",
        subject: "Lost messages",
        noun: "lost message",
        meaning: "a live, reachable node missed a direct message",
    },
    Problem {
        metric: "silences.missed",
        subject: "Missed silences",
        noun: "missed silence",
        meaning: "a live, reachable node never received a silence",
    },
    Problem {
        metric: "ring.missed",
        subject: "Missed ring changes",
        noun: "missed ring change",
        meaning: "a live, reachable node missed a ring change",
    },
    Problem {
        metric: "endpoints.missed",
        subject: "Missed containers",
        noun: "missed container",
        meaning: "a live, reachable node never learned of a container",
    },
    Problem {
        metric: "endpoints.stale",
        subject: "Stale DNS",
        noun: "stale DNS record",
        meaning: "container gone or unreachable",
    },
    Problem {
        metric: "endpoints.lost",
        subject: "Missing from DNS",
        noun: "missing DNS record",
        meaning: "running container",
    },
    Problem {
        metric: "left_as_failed",
        subject: "Missed leaves",
        noun: "missed leave",
        meaning: "a node recorded a graceful leave as a failure",
    },
    Problem {
        metric: "stuck_leaving",
        subject: "Stuck leaving",
        noun: "stuck leave",
        meaning: "a running node was still marked leaving at the end",
    },
    Problem {
        metric: "name_conflicts",
        subject: "Name conflicts",
        noun: "name conflict",
        meaning: "alive message rejected: name in use at another address",
    },
];

/// Returns the metric under which the cases of `metric` are recorded.
pub(super) fn case_metric(metric: &str) -> &str {
    match metric {
        "false_positives.records"
        | "false_positives.records.healthy_member"
        | "false_positives.records.unimpaired"
        | "resurrections" => FALSE_POSITIVES,
        other => other,
    }
}

const FALSE_POSITIVES: &str = "false_positives.episodes";

/// Returns the false-positive count and rate, and one result for each problem that occurred.
pub(super) fn all(report: &Report) -> Vec<Answer<'_>> {
    let mut answers = vec![
        false_positives(report),
        false_positive_rate(report),
        POST_PARTITION.answer(report),
        flapping(report),
    ];
    answers.extend(WITHOUT_CASES.map(|problem| Answer { trouble: None, ..problem.answer(report) }));
    answers.extend(WITH_CASES.map(|problem| problem.answer(report)));
    answers
}

impl Problem {
    /// Returns the result, which is empty if the problem never occurred.
    fn answer(self, report: &Report) -> Answer<'_> {
        let count = count(report, self.metric);
        if count == 0 {
            return Answer::default();
        }
        let mut text = format!("{} ({})", number(count), self.meaning);
        let time = metric(&format!("{}.time", self.metric));
        if let Some(time) = time.and_then(|m| median_and_max(&samples(report, m.name), "to fix")) {
            text += &format!("; {time}");
        }
        with_cases(Answer::new(self.subject, self.metric, text), report, self.noun)
    }
}

/// Marks a result as a problem and attaches its cases, unless its counter is 0.
fn with_cases<'a>(answer: Answer<'a>, report: &'a Report, noun: &'static str) -> Answer<'a> {
    let count = count(report, answer.metric);
    if count == 0 {
        return Answer { tone: Tone::Good, ..answer };
    }
    let cases = cases::find(report, answer.metric);
    // These metrics count each case once. The others count each observer.
    let once =
        [FALSE_POSITIVES, "left_as_failed", "stuck_leaving", "ring.gone"].contains(&answer.metric);
    let listed: u64 = cases.iter().map(|c| if once { 1 } else { c.incident.count }).sum();
    // Reports without case lists, such as the points of a sweep, have no unlisted cases either.
    let unlisted: u64 = report.runs.iter().map(|run| run.unlisted.troubles).sum();
    let unlisted = unlisted.min(count.saturating_sub(listed));
    Answer { trouble: Some(TroubleCases { noun, cases, unlisted }), ..answer }
        .with_problem(count, noun)
}

fn false_positives(report: &Report) -> Answer<'_> {
    let Some(c) = counter(report, FALSE_POSITIVES) else { return Answer::default() };
    let exposure = plural(brief(c.exposure_node_hours, Unit::Count), "node-hour");
    let text =
        format!("{} in {exposure}{}", number(c.count), false_positive_scope(report, c.count));
    let mut answer = Answer::new("False positives", FALSE_POSITIVES, text);
    answer.sentences.extend(impaired(report));
    let refuted = count(report, "refutations");
    if refuted > 0 {
        answer.sentences.push(format!("refuted suspicions: {}", number(refuted)));
    }
    with_cases(answer, report, "false positive")
}

/// Returns the false positives per node-hour with a 95% confidence interval. The result is never
/// empty.
fn false_positive_rate(report: &Report) -> Answer<'_> {
    let answer = |text| Answer::new(FALSE_POSITIVE_RATE, FALSE_POSITIVES, text);
    let Some(c) = counter(report, FALSE_POSITIVES).filter(|c| c.exposure_node_hours > 0.0) else {
        return answer("not measured".to_owned());
    };
    let view = report.metric(FALSE_POSITIVES);
    let interval =
        if is_overdispersed(&view) { view.rate_interval_from_runs() } else { c.rate_ci95 };
    let rate = |rate: f64| brief(rate.max(0.0), Unit::Count);
    let interval = match interval {
        [_, Some(high)] if c.count == 0 => format!(" (95% upper bound: {})", rate(high)),
        [Some(low), Some(high)] => format!(" (95% CI: {} to {})", rate(low), rate(high)),
        _ => String::new(),
    };
    answer(format!("{} per node-hour{interval}", rate(c.rate_per_node_hour)))
}

/// Reports how often permanently partitioned nodes were marked dead and then alive again, as happens
/// behind a firewall that blocks inbound traffic. Neither the false-positive metrics nor `heal` show
/// this.
fn flapping(report: &Report) -> Answer<'_> {
    let counted_deaths =
        count(report, "false_positives.records") + count(report, "stale_deaths.records");
    let resurrections = count(report, "resurrections");
    let is_cut = count(report, "packets.cut") > 0 && samples(report, "heal").count() == 0;
    if !is_cut || resurrections <= counted_deaths {
        return Answer::default();
    }
    let text = format!("{} (a node was marked dead, then alive again)", number(resurrections));
    Answer::new("Flapping", "resurrections", text).with_problem(resurrections, "flap")
}

/// Returns a remark on what the false-positive count covers. A partitioned node is
/// indistinguishable from a dead one, so marking it dead does not count.
fn false_positive_scope(report: &Report, false_positives: u64) -> &'static str {
    // 100% packet loss also partitions the cluster, but is not counted in `packets.cut`.
    let was_cut = count(report, "packets.cut") > 0 || samples(report, "heal").count() > 0;
    // A partition caused by settings, or by 100% loss that lasts until the end, shows up only as
    // missing convergence or as resurrections.
    let may_have_been_cut =
        samples(report, "convergence").missing() > 0 || count(report, "resurrections") > 0;
    match count(report, "stale_deaths.records") {
        _ if was_cut => " (excludes partitioned nodes)",
        _ if false_positives > 0 => " (a running node was declared dead)",
        1.. => " (excludes post-partition cases)",
        0 if may_have_been_cut => " (reachable nodes only)",
        0 => "",
    }
}

/// Describes the false positives that involved an impaired node, which say less about the settings.
fn impaired(report: &Report) -> Option<String> {
    let all = count(report, "false_positives.records");
    let impaired = all.saturating_sub(count(report, "false_positives.records.unimpaired"));
    (impaired > 0).then(|| {
        let (some, all) = (number(impaired), number(all));
        format!(
            "{some} of {all} records involved a node that was paused, slow, down or had clock skew"
        )
    })
}
