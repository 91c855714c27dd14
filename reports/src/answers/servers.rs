//! Results for Consul and Nomad servers: write availability, leadership and Nomad clients.

use wavetank_sim_core::{
    metrics::{self},
    outcome::Unit,
};

use super::{
    Answer, count, gauge, number,
    times::{Timing, samples},
};
use crate::{
    report::{P99, Report},
    units::{brief, plural},
};

/// The results that are times.
const TIMES: [Timing; 4] = [
    Timing::new(&metrics::WRITES_OUTAGE, "run", "longest per run, on any client"),
    Timing::new(&metrics::LEADER_ELECTION_TIME, "election", "from one leader to the next"),
    Timing::new(&metrics::LEADER_DOWNTIME, "run", "in total per run"),
    Timing::new(&metrics::CLIENTS_DETECTION, "client", "until it is marked down"),
];

/// The wording for write latency. Only successful writes have a sample, so none is missing.
const LATENCY: Timing = Timing {
    subject: "Write latency",
    metric: &metrics::WRITES_LATENCY,
    noun: "write",
    failure: "",
    note: "for a successful write",
    never: "",
    is_spread: false,
};

/// The p99 write latency, in nanoseconds, above which a summary shows it. A healthy
/// datacenter takes a few milliseconds.
const NOTABLE_LATENCY: u64 = 50_000_000;

/// Returns the servers' results, or nothing if the cluster has no servers.
pub(super) fn all(report: &Report) -> Vec<Answer<'_>> {
    let Some(tolerance) = gauge(report, &metrics::RAFT_FAILURE_TOLERANCE) else {
        return Vec::new();
    };
    let mut answers =
        Vec::from_iter(gauge(report, &metrics::WRITES_AVAILABILITY).map(|availability| {
            // Rounding down keeps a short outage from showing as 100%.
            let [mean, worst] =
                [availability.mean, availability.min].map(|v| libm::floor(v * 1e4) / 100.0);
            let failed = count(report, &metrics::WRITES_FAILED);
            let all = number(failed + count(report, &metrics::WRITES));
            let text =
                format!("{mean}% (worst client {worst}%), {} of {all} failed", number(failed));
            Answer::counted(&metrics::WRITES_FAILED, failed, text)
        }));
    if samples(report, LATENCY.metric).percentile(P99).is_some_and(|p99| p99 > NOTABLE_LATENCY) {
        answers.push(LATENCY.answer(report));
    }
    answers.extend(TIMES.map(|timing| timing.answer(report)));
    let [elections, terms] = [&metrics::LEADER_ELECTIONS, &metrics::LEADER_TERMS]
        .map(|metric| number(count(report, metric)));
    let text = format!("{elections} won in {}", plural(terms, "term"));
    answers.push(Answer::new("Elections", Some(&metrics::LEADER_ELECTIONS), text));
    let [mean, min] = [tolerance.mean, tolerance.min].map(|level| brief(level, Unit::Count));
    let text = format!("{} on average, minimum {min}", plural(mean, "server"));
    answers.push(Answer::new("Failure tolerance", Some(&metrics::RAFT_FAILURE_TOLERANCE), text));
    if report.has(&metrics::WAN_DETECTION) {
        answers.push(
            Timing::new(&metrics::WAN_DETECTION, "crash", "all servers mark it dead")
                .answer(report),
        );
    }
    let snapshots = count(report, &metrics::RAFT_SNAPSHOTS);
    let text = format!("{} (a follower was behind the leader's log)", number(snapshots));
    answers.extend(
        (snapshots > 0)
            .then(|| Answer::new("Snapshots restored", Some(&metrics::RAFT_SNAPSHOTS), text)),
    );
    answers
}
