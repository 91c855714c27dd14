//! Decides whether a cluster recovered. A problem during a fault is expected. One that outlasts the
//! last fault by more than its health check's deadline is not.

use wavetank_protocol::{Nanos, time::SECOND};
use wavetank_reports::{
    Report,
    report::{ProblemCase, ProblemKind},
    units::time,
};
use wavetank_scenarios::{CheckedScenario, Fault, write_duration};
use wavetank_sim_core::{
    expectation::Deadline,
    metrics::{self, Metric},
    outcome::Reason,
    plan::{Action, Candidates, Entry, Plan, RepeatInterval, RepeatLimit, When},
    threshold::Threshold,
};

/// The number of late false positives at which a node counts as flapping. With steady packet loss,
/// any settings cause one now and then, and hundreds of cases can hit one node twice.
const FLAPS: usize = 3;

/// Returns when the timeline's last event ends. An event that repeats forever, or that waits for
/// the cluster, is taken to last until `horizon`. A condition that never ends counts from its
/// start.
pub(crate) fn faults_end(plan: &Plan, horizon: Nanos) -> Nanos {
    let end = |entry: &Entry| {
        let first = match entry.when {
            When::At(at) | When::Between(_, at) => at,
            When::After { delay: (_, delay), .. } => horizon.saturating_add(delay),
        };
        let last = entry.repeat.map_or(first, |repeat| {
            let (RepeatInterval::Fixed(every) | RepeatInterval::Poisson(every)) = repeat.every;
            match repeat.limit {
                RepeatLimit::Times(times) => {
                    first.saturating_add(every.saturating_mul(times.into()))
                }
                RepeatLimit::Until(until) => until,
                RepeatLimit::End => horizon,
            }
        });
        let length = if let Action::Restart { delay, .. } = entry.action {
            delay
        } else if let Action::RollingRestart { who, parallel, every, down, wait: None, .. } =
            &entry.action
            && let (Candidates::Set(nodes), None) = (&who.candidates, who.pick)
        {
            every.saturating_mul(nodes.len().div_ceil(*parallel).into()).saturating_add(*down)
        } else if let Action::RollingRestart { .. } | Action::RollingReplace { .. } = entry.action {
            horizon.saturating_sub(first)
        } else {
            entry.duration.unwrap_or(0)
        };
        last.saturating_add(length)
    };
    plan.timeline.iter().map(end).max().unwrap_or(0)
}

/// A problem that outlasted the faults by more than its deadline.
pub(crate) struct Overdue<'a> {
    kind: ProblemKind<'a>,
    case: ProblemCase<'a>,
    /// When the last fault ended.
    quiet: Nanos,
    /// When the deadline started, and when it ended.
    start: Nanos,
    due: Nanos,
}

/// Returns a problem from which the cluster did not recover in time after the last fault, which
/// ended at `quiet`. The report must have its incidents.
pub(crate) fn overdue<'a>(
    report: &'a Report,
    quiet: Nanos,
    scenario: &CheckedScenario,
) -> Option<Overdue<'a>> {
    let heals = report.view(&metrics::HEAL).samples();
    let healed = heals.iter().filter_map(|heal| Some(heal.origin.time_ns + heal.value?));
    let healed = healed.fold(quiet, Nanos::max);
    let (bounds, cluster) = (&scenario.fuzz, &scenario.plan.cluster);
    let repairs = cluster.configs.iter().map(|c| Deadline::detection(c, cluster.slots()).expires);
    let repaired = healed.saturating_add(repairs.max().unwrap_or(0));
    let mut problems = report.problems();
    // A split comes first, because it causes other problems.
    problems.sort_by_key(|kind| kind.metric != &metrics::SPLIT_CHECK);
    problems.into_iter().find_map(|kind| {
        // A partition lasts for the layers above gossip until its sides have merged.
        let is_of_lists = [&metrics::SPLIT_CHECK, &metrics::MEMBERS_CHECK].contains(&kind.metric);
        let start = if is_of_lists { quiet } else { healed };
        let (case, due) = kind.cases.iter().find_map(|case| {
            // Each false positive is refuted in time, so no health check fails while nodes flap.
            if kind.metric == &metrics::FALSE_POSITIVES {
                let is_late = |c: &&ProblemCase<'_>| c.subject == case.subject && c.from > repaired;
                let is_flapping =
                    is_late(&case) && kind.cases.iter().filter(is_late).count() >= FLAPS;
                return is_flapping.then_some((*case, repaired));
            }
            let due = start.saturating_add(case.deadline?);
            let is_late = match case.until {
                Some(until) => until > due,
                // The end of the run can interrupt a brief failure that no fault caused.
                None => case.from <= due || case.duration > case.deadline,
            };
            // Simulated Alertmanagers keep no data, so a few restarts amount to a wipe.
            let is_exempt = case.reason == Some(Reason::LostOnAllPeers)
                && !bounds.faults.contains(&Fault::Wipe)
                || bounds.targets_servers && is_stuck_leaving(report, kind.metric, case);
            (is_late && !is_exempt).then_some((*case, due))
        })?;
        Some(Overdue { kind, case, quiet, start, due })
    })
}

/// Returns whether only Serf's `leaving` status makes a problem late (serf S3). Autopilot's
/// force-leave can expose that bug after any outage of a server, whatever the gossip settings.
fn is_stuck_leaving(report: &Report, check: &Metric, case: &ProblemCase<'_>) -> bool {
    // `convergence` follows memberlist's lists, which have no such status.
    let Some(convergence) = report.view(&metrics::CONVERGENCE).median() else { return false };
    let incidents = report.runs.iter().flat_map(|run| &run.troubles);
    let mut stuck = incidents.filter(|incident| incident.metric == metrics::STUCK_LEAVING.name);
    if check == &metrics::MEMBERS_CHECK {
        // A period keeps the reason with which it began, such as a pause.
        case.reason == Some(Reason::StuckLeaving) || stuck.any(|one| one.subject == case.subject)
    } else {
        // The split check can notice a merge late if a member returns as `leaving`.
        check == &metrics::SPLIT_CHECK
            && stuck.next().is_some()
            && Some(convergence) <= case.deadline
    }
}

impl Overdue<'_> {
    /// Returns a headline, the problem, and how late the recovery was.
    pub fn describe(&self) -> Vec<String> {
        let (label, quiet) = (self.kind.label(), time(self.quiet));
        let headline = match (self.case.deadline, self.case.until) {
            (None, _) => "Repeated false positives that no recent fault explains.".to_owned(),
            (_, Some(until)) => format!("{label} until {}, after its deadline.", time(until)),
            (_, None) => format!("{label} that lasts until the end of the run."),
        };
        let mut lines = vec![headline, format!("{}.", self.kind.describe(&self.case))];
        let mut timing = format!("The last fault ended at {quiet}");
        if self.start > self.quiet {
            timing = format!("{timing}, and the partition healed at {}", time(self.start));
        }
        if self.due > self.start && self.case.from <= self.start {
            timing = format!("{timing}. Recovery was due at {}", time(self.due));
        }
        lines.extend((self.quiet > 0).then(|| timing + "."));
        lines
    }

    /// Returns a threshold that this problem fails. If the problem has a deadline, a timely
    /// recovery meets the threshold.
    pub fn threshold(&self) -> Threshold {
        let allowed = self.due - self.start.min(self.case.from);
        let length = self.case.deadline.and(self.case.duration).unwrap_or(0);
        let expression = match allowed.min(length) / SECOND {
            0 => "count == 0".to_owned(),
            seconds => format!("duration < {}", write_duration(seconds * SECOND)),
        };
        Threshold::parse(self.kind.metric.name, &expression).expect("a valid threshold")
    }
}
