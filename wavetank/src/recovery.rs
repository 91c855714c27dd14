//! Decides whether a cluster recovered. A problem during a fault is expected. One that outlasts the
//! last fault by more than its health check's deadline is not.

use wavetank_protocol::{Nanos, time::SECOND};
use wavetank_reports::{
    Report,
    report::{ProblemCase, ProblemKind},
    units::time,
};
use wavetank_scenarios::{Fault, FuzzBounds, write_duration};
use wavetank_sim_core::{
    metrics::{self, Metric},
    outcome::Reason,
    plan::{Action, Candidates, Entry, Plan, RepeatInterval, RepeatLimit, When},
    threshold::Threshold,
};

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

/// Returns the most harmful problem from which the cluster did not recover in time after the last
/// fault, which ended at `quiet`.
pub(crate) fn overdue<'a>(
    report: &'a Report,
    quiet: Nanos,
    bounds: &FuzzBounds,
) -> Option<Overdue<'a>> {
    let heals = report.view(&metrics::HEAL).samples();
    let healed = heals.iter().filter_map(|heal| Some(heal.origin.time_ns + heal.value?));
    let healed = healed.fold(quiet, Nanos::max);
    report.problems().into_iter().find_map(|kind| {
        // A partition lasts for the layers above gossip until its sides have merged.
        let start = if is_of_lists(kind.metric) { quiet } else { healed };
        let (case, due) = kind.cases.iter().find_map(|case| {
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

fn is_of_lists(check: &Metric) -> bool {
    [&metrics::SPLIT_CHECK, &metrics::MEMBERS_CHECK].contains(&check)
}

/// Returns whether only Serf's `leaving` status keeps the member lists wrong (serf S3). Autopilot's
/// force-leave exposes that bug after any outage of a server, whatever the gossip settings.
fn is_stuck_leaving(report: &Report, check: &Metric, case: &ProblemCase<'_>) -> bool {
    // `convergence` follows memberlist's lists, which have no such status.
    let Some(convergence) = report.view(&metrics::CONVERGENCE).median() else { return false };
    is_of_lists(check)
        && (case.reason == Some(Reason::StuckLeaving)
            || report.view(&metrics::STUCK_LEAVING).count() > 0
            || Some(convergence) <= case.deadline)
}

impl Overdue<'_> {
    /// Returns a headline, the problem, and how late the recovery was.
    pub fn describe(&self) -> Vec<String> {
        let (label, quiet) = (self.kind.label(), time(self.quiet));
        let headline = match self.case.until {
            Some(until) => format!("{label} until {}, which is too late.", time(until)),
            None => format!("{label} that lasts until the end of the run."),
        };
        let mut timing = format!("The last fault ended at {quiet}");
        if self.start > self.quiet {
            timing = format!("{timing}, and the partition healed at {}", time(self.start));
        }
        if self.due > self.start && self.case.from <= self.start {
            timing = format!("{timing}. Recovery was due at {}", time(self.due));
        }
        vec![headline, format!("{}.", self.kind.describe(&self.case)), timing + "."]
    }

    /// Returns a threshold that this problem fails, and that a timely recovery from it would meet.
    pub fn threshold(&self) -> Threshold {
        let allowed = self.due - self.start.min(self.case.from);
        let expression = match allowed.min(self.case.duration.unwrap_or(0)) / SECOND {
            0 => "count == 0".to_owned(),
            seconds => format!("duration < {}", write_duration(seconds * SECOND)),
        };
        Threshold::parse(self.kind.metric.name, &expression).expect("a valid threshold")
    }
}
