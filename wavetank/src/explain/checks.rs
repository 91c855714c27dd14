//! Connects the [list of problems](wavetank_reports::Report::problems) to the kinds whose causes can
//! be traced.
//!
//! Most health checks' periods have no chain of events of their own. They borrow that of a related
//! symptom in the same period, and otherwise their reason stands for the cause.

use std::cmp::Reverse;

use wavetank_protocol::Nanos;
use wavetank_reports::{answers::sentence, explanation::FailedCheck, report::ProblemKind};
use wavetank_sim_core::{
    metrics::{self as m, Metric},
    outcome::Reason,
};

use super::{
    Finding, Kind, Problem, Step,
    evidence::{Blame, UNCLEAR},
    recording::{Recording, node_of},
};

/// The symptoms that can explain each health check, the most telling first.
const SYMPTOMS: &[(&Metric, &[&Metric])] = &[
    (&m::LEADER_CHECK, &[&m::LEADER_ELECTION_TIME, &m::WRITES_OUTAGE]),
    (&m::CLIENTS_CHECK, &[&m::WRITES_OUTAGE, &m::CLIENTS_DOWN]),
    (&m::QUORUM_CHECK, &[&m::RING_QUORUM_LOST]),
    (&m::EXITS_CHECK, &[&m::NAME_CONFLICTS, &m::CONVERGENCE]),
    (
        &m::SPLIT_CHECK,
        &[&m::HEAL, &m::NAME_CONFLICTS, &m::PARTITION_DEATHS, &m::FALSE_POSITIVES, &m::CONVERGENCE],
    ),
    (&m::LOCKS_CHECK, &[&m::LOCKS_FAILOVER_TIME]),
    (&m::DNS_CHECK, &[&m::DNS_STALE_TIME, &m::DNS_MISSING_TIME]),
    (&m::ENDPOINTS_CHECK, &[&m::ENDPOINTS_LOST, &m::ENDPOINTS_MISSED, &m::ENDPOINTS_STALE]),
    (&m::RING_CHECK, &[&m::RING_UNHEALTHY, &m::RING_GONE, &m::RING_MISSED]),
    (&m::SILENCES_CHECK, &[&m::SILENCES_MISSED, &m::SILENCES_T100]),
    (&m::MEMBERS_CHECK, &[&m::NAME_CONFLICTS, &m::MISSED, &m::DETECTION_ALL, &m::CONVERGENCE]),
];

/// Returns the singular name of a problem.
pub(super) fn name(metric: &Metric) -> &'static str {
    Kind::all().find(|kind| kind.metric == metric).map_or(metric.wording().noun, |kind| kind.name)
}

/// Returns the cases of a kind of problem, worst first. There is at least one. Symptoms whose
/// metrics have `failed` a threshold are the most telling.
pub(super) fn cases(kind: &ProblemKind<'_>, symptoms: &[Problem], failed: &[&str]) -> Vec<Problem> {
    let (seed, metric) = (kind.seed, kind.metric.name);
    let base = Problem { seed, metric, kind: name(kind.metric), ..Problem::default() };
    if kind.cases.is_empty() {
        return vec![Problem { is_only_counted: true, ..base }];
    }
    let related =
        SYMPTOMS.iter().find(|(check, _)| *check == kind.metric).map_or(&[][..], |row| row.1);
    let rank = |symptom: &Problem| {
        let position = related.iter().position(|metric| metric.name == symptom.metric)?;
        Some(if failed.contains(&symptom.metric) { 0 } else { position + 1 })
    };
    let mut related: Vec<_> = symptoms.iter().filter_map(|s| Some((rank(s)?, s))).collect();
    related.sort_by_key(|(_, symptom)| symptom.seed);
    let cases = kind.cases.iter().map(|case| {
        let problem = Problem {
            seed: case.seed,
            subject: case.subject.to_owned(),
            observers: case.nodes.to_vec(),
            occurrence: case.occurrence.to_owned(),
            from_ns: case.from,
            until_ns: case.until,
            ..base.clone()
        };
        let from = related.partition_point(|(_, symptom)| symptom.seed < case.seed);
        let to = related.partition_point(|(_, symptom)| symptom.seed <= case.seed);
        // The join attempts of such a period say more than its wrong member lists.
        let is_unjoined = matches!(case.reason, Some(Reason::NeverJoined | Reason::JoinsFailed));
        let symptom = closest(&problem, &related[from..to])
            .filter(|symptom| !(is_unjoined && symptom.metric == m::CONVERGENCE.name));
        let check = case.reason.zip(case.deadline).map(|(reason, deadline_ns)| FailedCheck {
            reason: reason.text(),
            deadline_ns,
            nodes: case.count,
            symptom: symptom.cloned().map(Box::new),
        });
        Problem { check, ..problem }
    });
    cases.collect()
}

/// Returns the symptom that best matches a period: one about the same subject, then one of the most
/// telling kind, and then the one that covers most of the period.
fn closest<'a>(period: &Problem, symptoms: &[(usize, &'a Problem)]) -> Option<&'a Problem> {
    let end = |problem: &Problem| problem.until_ns.unwrap_or(Nanos::MAX);
    let score = |&(rank, symptom): &(usize, &'a Problem)| {
        let overlap =
            end(period).min(end(symptom)).checked_sub(period.from_ns.max(symptom.from_ns))?;
        let is_same = node_of(&symptom.subject) == node_of(&period.subject);
        Some(((Reverse(is_same), rank, Reverse(overlap)), symptom))
    };
    symptoms.iter().filter_map(score).min_by_key(|(key, _)| *key).map(|(_, symptom)| symptom)
}

/// Returns the finding for a problem. Without a cause or a symptom, it describes the problem.
pub(super) fn finding(problem: &Problem, blame: &Blame) -> Finding {
    if blame.cause != UNCLEAR || super::traced(problem).is_some_and(|one| one.check.is_none()) {
        return blame.finding();
    }
    let meaning = m::metric(problem.metric).map_or("", |metric| metric.wording().meaning);
    Finding {
        name: problem.check.as_ref().map_or(UNCLEAR.name, |check| check.reason),
        event: None,
        sentence: sentence(meaning).trim_end_matches('.').to_owned(),
    }
}

/// Finds what happened to the first packets of the nodes whose probes needed TCP.
pub(super) fn udp_outage(
    run: &Recording<'_>,
    problem: &Problem,
    _: &mut Vec<Step>,
) -> Option<Blame> {
    const MAX_PACKETS: usize = 100;
    let slots: Vec<_> = problem.observers.iter().filter_map(|name| run.slot(name)).collect();
    let packets = run.packets(problem.from_ns..=problem.until_ns.unwrap_or(run.end));
    let own = packets.filter(|packet| slots.contains(&packet.from) || slots.contains(&packet.to));
    own.take(MAX_PACKETS).find_map(|packet| {
        run.packet_fault(packet, run.config(packet.from, packet.time).probe_timeout, "a packet")
    })
}
