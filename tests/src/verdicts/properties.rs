//! Runs a case and checks its property.

use std::{
    collections::BTreeSet,
    fmt,
    panic::{self, AssertUnwindSafe},
};

use wavetank::Scenario;
use wavetank_protocol::time::MILLISECOND;
use wavetank_reports::{Report, ScenarioInfo};
use wavetank_sim_core::{
    cluster::Simulation,
    metrics::{PROBLEMS, STREAMS_FAILED, STUCK_LEAVING},
    outcome::{Incident, Outcome, Problem, Reason},
};

use super::case::Case;

/// Harm that the real products suffer even from a fault that they repair. Patroni can give up its
/// lock during a leader failover, and a restarted Alertmanager forgets its alerts.
const REAL_HARM: [&str; 2] = ["locks.lost", "notifications.missed"];

/// A claim about the verdict of every scenario of some kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Property {
    /// Harmless events do not hide a lasting problem or make a failing threshold pass.
    NotHidden,
    /// A fatal fault is a problem and fails the matching thresholds, however late it starts.
    Reported,
    /// A run without faults has no problem.
    Quiet,
    /// A fault that the product repairs within its timers is not a problem.
    Repaired,
}

impl Property {
    /// All properties.
    pub const ALL: [Self; 4] = [Self::NotHidden, Self::Reported, Self::Quiet, Self::Repaired];
}

impl fmt::Display for Property {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::NotHidden => "harmless events hide nothing",
            Self::Reported => "a fatal fault is reported",
            Self::Quiet => "a run without faults has no problem",
            Self::Repaired => "a repaired fault is not a problem",
        })
    }
}

/// The result of one case.
#[derive(Clone, Debug, Default)]
pub struct Checked {
    /// Whether the property's premise held, so that the case could have failed.
    pub is_exercised: bool,
    /// The violations. Each names a kind of failure, without the details of the case.
    pub violations: BTreeSet<String>,
}

/// The verdict on one scenario.
struct Run {
    outcome: Outcome,
    /// The kinds of problem that occurred, and the other metrics whose thresholds failed.
    alarms: BTreeSet<String>,
}

impl Run {
    fn of(case: &Case) -> Self {
        let checked = Scenario::raw("verdict", &case.yaml()).check();
        let checked = checked.unwrap_or_else(|why| panic!("{why}"));
        let mut outcome = Simulation::run(&checked.plan, checked.plan.seed);
        outcome.curves.clear();
        let report =
            Report::new(ScenarioInfo::default(), vec![outcome.clone()], &checked.thresholds);
        // A threshold also fails without data, which is not enough for a problem.
        let is_problem = |name: &str| name == "problems" || PROBLEMS.iter().any(|m| m.name == name);
        let failed = report.thresholds.into_iter().filter(|t| !t.passed && !is_problem(&t.metric));
        let problems =
            outcome.counters.iter().filter(|c| c.count > 0 && PROBLEMS.contains(&c.metric));
        let problems = problems.map(|counter| counter.metric.name.to_owned());
        Self { alarms: failed.map(|t| t.metric).chain(problems).collect(), outcome }
    }

    /// Returns whether all problems of a check are ones that real clusters have without a fault, and
    /// an independent counter shows their cause. Serf can leave a restarted member in `leaving`, and
    /// a join's TCP connection can time out.
    fn is_confirmed(&self, check: &str) -> bool {
        let occurred =
            |metric| self.outcome.counters.iter().any(|c| c.metric == metric && c.count > 0);
        let mut problems = self.outcome.problems.iter().filter(|p| p.metric == check).peekable();
        problems.peek().is_some()
            && problems.all(|problem| match problem.reason {
                Reason::StuckLeaving => occurred(&STUCK_LEAVING),
                Reason::NeverJoined => occurred(&STREAMS_FAILED),
                _ => false,
            })
    }

    /// Describes an alarm, with the reason of its worst problem.
    fn describe(&self, metric: &str) -> String {
        let problem = self.outcome.problems.iter().find(|problem| problem.metric == metric);
        problem.map_or(metric.to_owned(), |p| format!("{metric} ({})", p.reason.text()))
    }

    /// Returns the metrics that name a leaving node as an observer of something that started at or
    /// after `leave`, in milliseconds.
    fn leaving_observers(&self, leave: u32) -> impl Iterator<Item = &String> {
        let blames = move |from: u64, subject: &str, nodes: &[String]| {
            from >= u64::from(leave) * MILLISECOND
                && nodes.iter().any(|node| node.starts_with("leaver") && !subject.contains(node))
        };
        let is_wrong = move |p: &&Problem| blames(p.from, &p.subject, &p.nodes);
        let is_missed = move |i: &&Incident| {
            i.metric.ends_with("missed") && blames(i.from, &i.subject, &i.observers)
        };
        let problems = self.outcome.problems.iter().filter(is_wrong).map(|p| &p.metric);
        problems.chain(self.outcome.troubles.iter().filter(is_missed).map(|i| &i.metric))
    }
}

/// Checks a case's property. An invalid scenario or a panic is a violation.
pub fn check(case: &Case) -> Checked {
    let panicked = |_| Checked { is_exercised: false, violations: ["a panic".to_owned()].into() };
    panic::catch_unwind(AssertUnwindSafe(|| violations(case))).unwrap_or_else(panicked)
}

fn violations(case: &Case) -> Checked {
    let run = Run::of(case);
    let fault = case.fault.unwrap_or("no fault");
    let matching = case.thresholds.iter().map(|threshold| threshold.metric);
    let mut checked = Checked { is_exercised: true, violations: BTreeSet::new() };
    let violations = &mut checked.violations;
    match case.property {
        Property::NotHidden => {
            let before = Run::of(&Case { harmless: Vec::new(), ..case.clone() });
            let lasting = before.outcome.problems.iter();
            let lasting = lasting.filter(|p| p.until.is_none() && p.reason.is_lasting());
            // The workload's containers end when their node is restarted or replaced.
            // A restarted ring node forgets unreachable instances, which can restore its quorum.
            let cured = ["problems.endpoints", "problems.quorum"];
            let lasting = lasting.filter(|problem| !cured.contains(&problem.metric.as_str()));
            let mut alarms: Vec<&str> = matching.filter(|m| before.alarms.contains(*m)).collect();
            alarms.extend(lasting.map(|problem| problem.metric.as_str()));
            checked.is_exercised = !alarms.is_empty();
            alarms.retain(|metric| !run.alarms.contains(*metric));
            violations.extend(
                alarms.iter().map(|m| format!("{fault}: {} is hidden", before.describe(m))),
            );
        }
        Property::Reported => {
            let passing = matching.filter(|metric| !run.alarms.contains(*metric));
            violations.extend(passing.map(|metric| format!("{fault}: {metric} passes")));
        }
        Property::Quiet | Property::Repaired => {
            let is_real = |m: &str| case.property == Property::Repaired && REAL_HARM.contains(&m);
            let alarms = run.alarms.iter().filter(|m| !is_real(m) && !run.is_confirmed(m));
            violations.extend(alarms.map(|m| format!("{fault}: {}", run.describe(m))));
        }
    }
    let observed = case.leave.into_iter().flat_map(|leave| run.leaving_observers(leave));
    violations.extend(observed.map(|metric| format!("a leaving node is an observer in {metric}")));
    checked
}

/// Returns the case without the parts of its workload that a violation does not need.
pub fn shrink(mut case: Case, violation: &str) -> Case {
    for index in (0..case.cluster.workload.len()).rev() {
        let mut smaller = case.clone();
        smaller.cluster.workload.remove(index);
        if check(&smaller).violations.contains(violation) {
            case = smaller;
        }
    }
    case
}
