//! Results for Consul and Nomad servers: write availability, leadership and Nomad clients.

use wavetank_sim_core::outcome::Unit;

use super::{Answer, count, gauge, number, times::Timing};
use crate::{
    report::Report,
    units::{brief, plural},
};

/// The results that are times: label, metric, noun, note, and the words for a missing sample.
const TIMES: [[&str; 6]; 4] = [
    [
        "Write outage",
        "writes.outage",
        "run",
        "longest per run, on any client",
        "lasted until the end",
        "lasting write outage",
    ],
    [
        "Election time",
        "leader.election_time",
        "election",
        "from one leader to the next",
        "never elected a leader",
        "failed election",
    ],
    [
        "Time without leader",
        "leader.downtime",
        "run",
        "in total per run",
        "ended without a leader",
        "leaderless run",
    ],
    [
        "Client detection",
        "clients.detection",
        "client",
        "until it is marked down",
        "never marked down",
        "undetected client",
    ],
];

/// The result that is only shown with several datacenters.
const WAN_DETECTION: [&str; 6] = [
    "WAN detection",
    "wan.detection",
    "crash",
    "all servers mark it dead",
    "never detected in the WAN pool",
    "undetected WAN crash",
];

/// Returns the servers' results, or nothing if the cluster has no servers.
pub(super) fn all(report: &Report) -> Vec<Answer<'_>> {
    let Some(tolerance) = gauge(report, "raft.failure_tolerance") else { return Vec::new() };
    let mut answers = Vec::from_iter(gauge(report, "writes.availability").map(|availability| {
        // Rounding down keeps a short outage from showing as 100%.
        let [mean, worst] =
            [availability.mean, availability.min].map(|v| libm::floor(v * 1e4) / 100.0);
        let failed = count(report, "writes.failed");
        let all = number(failed + count(report, "writes"));
        let text = format!("{mean}% (worst client {worst}%), {} of {all} failed", number(failed));
        Answer::new("Write availability", "writes.failed", text)
            .with_problem(failed, "failed write")
    }));
    answers.extend(TIMES.map(|[subject, metric, noun, note, never, failure]| {
        Timing { subject, metric, noun, failure, note, never }.answer(report)
    }));
    let [elections, terms] =
        ["leader.elections", "leader.terms"].map(|name| number(count(report, name)));
    let text = format!("{elections} won in {}", plural(terms, "term"));
    answers.push(Answer::new("Elections", "leader.elections", text));
    let [mean, min] = [tolerance.mean, tolerance.min].map(|level| brief(level, Unit::Count));
    let text = format!("{mean} servers on average, minimum {min}");
    answers.push(Answer::new("Failure tolerance", "raft.failure_tolerance", text));
    if report.runs.iter().any(|run| run.preconditions.contains("separate clusters")) {
        let [subject, metric, noun, note, never, failure] = WAN_DETECTION;
        answers.push(Timing { subject, metric, noun, failure, note, never }.answer(report));
    }
    let snapshots = count(report, "raft.snapshots");
    let text = format!("{} (a follower was behind the leader's log)", number(snapshots));
    answers
        .extend((snapshots > 0).then(|| Answer::new("Snapshots restored", "raft.snapshots", text)));
    for (subject, metric, why, noun) in [
        ("WAN false positives", "wan.false_positives", "running servers", "WAN false positive"),
        (
            "Raft violations",
            "raft.violations",
            "committed writes were lost, or two leaders",
            "Raft safety violation",
        ),
        ("Clients marked down", "clients.down", "running Nomad clients", "down client"),
    ] {
        let count = count(report, metric);
        let answer = Answer::new(subject, metric, format!("{} ({why})", number(count)));
        answers.extend((count > 0).then(|| answer.with_problem(count, noun)));
    }
    answers
}
