//! Results that count problems, each with its individual cases.

use wavetank_sim_core::{metrics::metric, outcome::Unit};

use super::{
    Answer, FALSE_POSITIVE_RATE, Tone, TroubleCases, cases, count, counter, number,
    times::{median_and_max, samples},
};
use crate::{
    report::Report,
    units::{at_most_of_runs, brief, plural},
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

const MERGE: Problem = Problem {
    metric: "foreign_members",
    subject: "Clusters merged",
    noun: "foreign member",
    meaning: "a node joined the member list of a separate cluster",
};

const PARTITION_DEATHS: Problem = Problem {
    metric: "partition_deaths",
    subject: "Partition deaths",
    noun: "partition death",
    meaning: "a running node was declared dead in a partition",
};

const POST_PARTITION: Problem = Problem {
    metric: "stale_deaths.records",
    subject: "Post-partition",
    noun: "post-partition false positive",
    meaning: "false positives after a partition or restart",
};

const QUORUM: Problem = Problem {
    metric: "ring.quorum_lost",
    subject: "Write quorum lost",
    noun: "write quorum failure",
    meaning: "too few healthy ring instances for some writes",
};

/// Problems whose individual cases are not recorded.
const WITHOUT_CASES: [Problem; 7] = [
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
    Problem {
        metric: "ring.dropped",
        subject: "Dropped packets",
        noun: "dropped ring packet",
        meaning: "all of a node's writers were busy",
    },
    Problem {
        metric: "queue.dropped",
        subject: "Dropped gossip",
        noun: "dropped gossip message",
        meaning: "a node's handoff queue was full",
    },
    Problem {
        metric: "messages.dropped",
        subject: "Dropped messages",
        noun: "dropped message",
        meaning: "an application queue was full",
    },
    Problem {
        metric: "queue.pruned",
        subject: "Pruned messages",
        noun: "pruned Serf message",
        meaning: "a Serf queue exceeded its limit",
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
        meaning: "a node did not receive an update in time",
    },
    Problem {
        metric: "event.missed",
        subject: "Missed events",
        noun: "missed event",
        meaning: "a node did not receive an event in time",
    },
    Problem {
        metric: "query.missed",
        subject: "Missed queries",
        noun: "missed query",
        meaning: "a node did not receive a query in time",
    },
    Problem {
        metric: "broadcast.missed",
        subject: "Missed broadcasts",
        noun: "missed broadcast",
        meaning: "a node did not receive a broadcast in time",
    },
    Problem {
        metric: "direct.missed",
        subject: "Lost messages",
        noun: "lost message",
        meaning: "a node did not receive a direct message in time",
    },
    Problem {
        metric: "silences.missed",
        subject: "Missed silences",
        noun: "missed silence",
        meaning: "a node did not receive a silence in time",
    },
    Problem {
        metric: "ring.missed",
        subject: "Missed ring changes",
        noun: "missed ring change",
        meaning: "a node did not receive a ring change in time",
    },
    Problem {
        metric: "endpoints.missed",
        subject: "Missed containers",
        noun: "missed container",
        meaning: "a node did not learn of a container in time",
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
        QUORUM.answer(report),
        PARTITION_DEATHS.answer(report),
        POST_PARTITION.answer(report),
        flapping(report),
        pruned(report),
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
    let once = [
        FALSE_POSITIVES,
        MERGE.metric,
        PARTITION_DEATHS.metric,
        "left_as_failed",
        "stuck_leaving",
        "ring.gone",
        QUORUM.metric,
    ]
    .contains(&answer.metric);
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

/// Reports a merge of separate clusters, which causes most other problems of its run.
pub(super) fn merge(report: &Report) -> Answer<'_> {
    let answer = MERGE.answer(report);
    let problem = answer.problem.as_ref().map(|_| "separate clusters merged".to_owned());
    Answer { problem, ..answer }
}

/// Reports application broadcasts that were dropped from an overlong queue.
fn pruned(report: &Report) -> Answer<'_> {
    let is_single_peer = report.metrics.contains_key("silences")
        && report.scenario.facts.get("nodes").is_some_and(|nodes| nodes == "1");
    let problem = Problem {
        metric: "messages.pruned",
        subject: "Dropped broadcasts",
        noun: "dropped broadcast",
        meaning: if is_single_peer {
            "the queue exceeded its limit; a single peer should turn clustering off with \
             --cluster.listen-address=\"\""
        } else {
            "the queue exceeded its limit"
        },
    };
    Answer { trouble: None, ..problem.answer(report) }
}

/// Returns a remark on what the false-positive count covers. A partitioned node is
/// indistinguishable from a dead one, so marking it dead does not count.
fn false_positive_scope(report: &Report, false_positives: u64) -> &'static str {
    if count(report, PARTITION_DEATHS.metric) > 0 {
        " (excludes partitioned nodes)"
    } else if false_positives > 0 {
        " (a running node was declared dead)"
    } else if count(report, POST_PARTITION.metric) > 0 {
        " (excludes post-partition cases)"
    } else {
        ""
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
