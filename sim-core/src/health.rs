//! Health checks: the periods in which the true state of the cluster is unhealthy.
//!
//! The code that knows a part of the state keeps one [`Periods`] for each of its checks, and updates
//! it whenever that state changes. A period belongs to its *subject*, such as a datacenter or a
//! service instance, and never to the node that observes it. `docs/metrics.md` lists the checks.

use std::collections::BTreeMap;

use wavetank_protocol::{Nanos, Time};

use crate::{
    Slot,
    metrics::Metric,
    outcome::{Counter, MAX_LISTED_NAMES, Outcome, Problem, Reason},
};

/// The maximum number of problems that a run lists for each check. The worst ones are kept.
const MAX_LISTED_PROBLEMS: usize = 64;

/// Why a check fails now.
#[derive(Clone, Copy, Debug)]
pub struct Failure<'a> {
    /// The immediate reason.
    pub reason: Reason,
    /// The time that the protocol's timers need to repair the failure.
    pub deadline: Nanos,
    /// The nodes involved.
    pub nodes: &'a [Slot],
}

/// A period in which a check failed for one subject.
#[derive(Clone, Debug)]
pub struct Period {
    /// When the check first failed.
    pub from: Time,
    /// When the check last failed.
    pub until: Time,
    /// The longest deadline of its failures before it became overdue.
    pub deadline: Nanos,
    state: State,
    /// The latest reason is last.
    phases: Vec<Phase>,
}

/// The parts of a period that have one reason.
#[derive(Clone, Debug)]
struct Phase {
    reason: Reason,
    duration: Nanos,
    /// The nodes involved for more than an instant, in slot order.
    nodes: Vec<Slot>,
    /// The nodes of the latest failure, until they are added to `nodes`.
    latest: Vec<Slot>,
}

impl Phase {
    fn keep_latest(&mut self) {
        if !self.latest.is_empty() && self.nodes != self.latest {
            self.nodes.append(&mut self.latest);
            self.nodes.sort_unstable();
            self.nodes.dedup();
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Failing,
    Suspended,
    Ended,
}

impl Period {
    /// Returns the time for which the check failed, without the time in which it was suspended.
    pub fn duration(&self) -> Nanos {
        self.phases.iter().map(|phase| phase.duration).sum()
    }

    /// Returns whether the check is still failing.
    pub fn is_open(&self) -> bool {
        self.state == State::Failing
    }

    /// Returns the phase to report: the one that the run ends in, or else the longest.
    fn main_phase(&self) -> Option<&Phase> {
        let longest = || self.phases.iter().max_by_key(|phase| phase.duration);
        self.phases.last().filter(|_| self.is_open()).or_else(longest)
    }

    /// Returns whether the period has outlasted its deadline, or cannot end without an operator.
    pub fn is_problem(&self) -> bool {
        self.duration() > self.deadline
            || self.is_open() && self.main_phase().is_some_and(|phase| phase.reason.is_lasting())
    }

    /// Counts the time up to `now`, and changes the state.
    fn enter(&mut self, state: State, now: Time) {
        if let (State::Failing, Some(phase)) = (self.state, self.phases.last_mut()) {
            phase.duration += now.saturating_since(self.until);
            if now > self.until {
                phase.keep_latest();
            }
            self.until = self.until.max(now);
        }
        self.state = state;
    }
}

/// The periods of one check, by subject.
#[derive(Debug)]
pub struct Periods<K> {
    /// Each subject's latest period.
    latest: BTreeMap<K, Period>,
    earlier: Vec<(K, Period)>,
}

impl<K> Default for Periods<K> {
    fn default() -> Self {
        Self { latest: BTreeMap::new(), earlier: Vec::new() }
    }
}

impl<K: Copy + Ord> Periods<K> {
    /// Records whether the check fails for a subject from `now` on. A period that ends and starts
    /// again at the same instant continues.
    pub fn set(&mut self, subject: K, failure: Option<Failure<'_>>, now: Time) {
        let Some(Failure { reason, deadline, nodes }) = failure else {
            return self.enter(subject, State::Ended, now);
        };
        if self.latest.get(&subject).is_some_and(|p| p.state == State::Ended && p.until < now) {
            self.earlier.extend(self.latest.remove_entry(&subject));
        }
        let new =
            || Period { from: now, until: now, deadline, state: State::Ended, phases: vec![] };
        let period = self.latest.entry(subject).or_insert_with(new);
        period.enter(State::Failing, now);
        period.until = period.until.max(now);
        // A later fault cannot excuse a period that is already overdue.
        if period.duration() <= period.deadline {
            period.deadline = period.deadline.max(deadline);
        }
        let known = period.phases.iter().position(|phase| phase.reason == reason);
        let new = Phase { reason, duration: 0, nodes: Vec::new(), latest: Vec::new() };
        let mut phase = known.map_or(new, |index| period.phases.remove(index));
        nodes.clone_into(&mut phase.latest);
        period.phases.push(phase);
    }

    /// Records that the check does not apply to a subject for now, for example because its process
    /// is restarting. The period continues if the check next fails, and ends if it next passes.
    pub fn suspend(&mut self, subject: K, now: Time) {
        self.enter(subject, State::Suspended, now);
    }

    fn enter(&mut self, subject: K, state: State, now: Time) {
        if let Some(period) = self.latest.get_mut(&subject).filter(|p| p.state != State::Ended) {
            period.enter(state, now);
        }
    }

    /// Returns a subject's period if the check is failing for it.
    pub fn open(&self, subject: K) -> Option<&Period> {
        self.latest.get(&subject).filter(|period| period.is_open())
    }

    /// Iterates over all periods. An open one has its full length only after [`Self::finish`].
    pub fn iter(&self) -> impl Iterator<Item = (K, &Period)> {
        let earlier = self.earlier.iter().map(|(subject, period)| (subject, period));
        earlier.chain(&self.latest).map(|(subject, period)| (*subject, period))
    }

    /// Gives the open periods their full length at the end of the run.
    pub fn count_until(&mut self, end: Time) {
        for period in self.latest.values_mut() {
            period.enter(period.state, end);
            period.phases.iter_mut().filter(|p| p.duration == 0).for_each(Phase::keep_latest);
        }
    }

    /// Ends the run, and adds the check's counter and problems to its outcome.
    pub fn finish(
        &mut self,
        check: &'static Metric,
        subject_name: impl Fn(K) -> String,
        node_name: impl Fn(Slot) -> String,
        outcome: &mut Outcome,
    ) {
        self.count_until(Time(outcome.simulated));
        let mut problems: Vec<_> = self.iter().filter(|(_, period)| period.is_problem()).collect();
        problems.sort_by_key(|(_, p)| (!p.is_open(), std::cmp::Reverse(p.duration()), p.from));
        outcome.add_count(Counter { metric: check, count: problems.len() as u64 });
        for (subject, period) in problems.into_iter().take(MAX_LISTED_PROBLEMS) {
            let Some(Phase { reason, nodes, .. }) = period.main_phase() else { continue };
            outcome.problems.push(Problem {
                metric: check.name.to_owned(),
                subject: subject_name(subject),
                reason: *reason,
                from: period.from.0,
                until: (!period.is_open()).then_some(period.until.0),
                duration: period.duration(),
                deadline: period.deadline,
                count: nodes.len() as u64,
                nodes: nodes.iter().take(MAX_LISTED_NAMES).map(|slot| node_name(*slot)).collect(),
            });
        }
    }
}

/// A subject's outages that are separated only by brief recoveries.
#[derive(Clone, Copy, Debug, Default)]
struct Series {
    outages: usize,
    downtime: Nanos,
    failing_since: Option<Time>,
    passing_since: Option<Time>,
}

impl Series {
    fn count_downtime(&mut self, now: Time) {
        self.downtime += self.failing_since.take().map_or(0, |since| now.saturating_since(since));
    }
}

/// A check that adds up the outages of a subject that flaps.
///
/// A recovery is *brief* if it is shorter than the deadline, and shorter than twice the downtime of
/// the series so far.
#[derive(Debug)]
pub struct Check<K> {
    /// The periods so far. Change them only through the check.
    pub periods: Periods<K>,
    series: BTreeMap<K, Series>,
    /// The number of outages in a series that still count separately, as in a rolling restart.
    separate: usize,
}

/// All outages of a series add up.
impl<K: Copy + Ord> Default for Check<K> {
    fn default() -> Self {
        Self::new(0)
    }
}

impl<K: Copy + Ord> Check<K> {
    /// Creates a check in which the first `separate` outages of a series do not add up.
    pub fn new(separate: usize) -> Self {
        Self { periods: Periods::default(), series: BTreeMap::new(), separate }
    }

    /// Records whether the check fails for a subject from `now` on.
    pub fn set(&mut self, subject: K, failure: Option<Failure<'_>>, now: Time) {
        let Some(Failure { deadline, .. }) = failure else { return self.pass(subject, now) };
        let first = Series { outages: 1, ..Series::default() };
        let series = self.series.entry(subject).or_insert(first);
        let recovery = series.passing_since.take().map_or(0, |since| now.saturating_since(since));
        if recovery > deadline.min(2 * series.downtime) {
            *series = first;
            self.periods.set(subject, None, now);
        } else if recovery > 0 {
            series.outages += 1;
        }
        series.failing_since.get_or_insert(now);
        self.periods.set(subject, failure, now);
    }

    /// Records that the check does not apply to a subject for now.
    pub fn suspend(&mut self, subject: K, now: Time) {
        if let Some(series) = self.series.get_mut(&subject) {
            series.count_downtime(now);
            self.periods.suspend(subject, now);
        }
    }

    fn pass(&mut self, subject: K, now: Time) {
        let Some(series) = self.series.get_mut(&subject) else { return };
        series.count_downtime(now);
        series.passing_since.get_or_insert(now);
        if series.outages > self.separate {
            self.periods.suspend(subject, now);
        } else {
            self.periods.set(subject, None, now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::LEADER_CHECK;

    #[derive(Clone, Copy)]
    enum Step {
        Fail(Reason),
        Suspend,
        Pass,
    }
    use Reason::{Election, NoQuorum};
    use Step::{Fail, Pass, Suspend};

    /// Returns the reason, start, end and duration of the problems in a run of 100 with a deadline
    /// of 20.
    fn problems(steps: &[(u64, Step)]) -> Vec<(Reason, u64, Option<u64>, u64)> {
        let mut periods = Periods::default();
        for &(at, step) in steps {
            let failure = |reason| Some(Failure { reason, deadline: 20, nodes: &[] });
            match step {
                Fail(reason) => periods.set((), failure(reason), Time(at)),
                Suspend => periods.suspend((), Time(at)),
                Pass => periods.set((), None, Time(at)),
            }
        }
        let mut outcome = Outcome { simulated: 100, ..Outcome::default() };
        periods.finish(&LEADER_CHECK, |()| String::new(), |_| String::new(), &mut outcome);
        outcome.problems.iter().map(|p| (p.reason, p.from, p.until, p.duration)).collect()
    }

    #[test]
    fn a_period_is_a_problem_only_after_its_deadline() {
        assert_eq!(problems(&[(10, Fail(Election)), (30, Pass), (85, Fail(Election))]), []);
        let steps = [(10, Fail(NoQuorum)), (25, Fail(Election)), (31, Pass)];
        assert_eq!(problems(&steps), [(NoQuorum, 10, Some(31), 21)]);
    }

    #[test]
    fn a_node_that_is_involved_for_only_an_instant_is_not_listed() {
        let mut periods = Periods::default();
        for (at, slot) in [(10, 0), (10, 1), (50, 2)] {
            let failure = Failure { reason: NoQuorum, deadline: 20, nodes: &[Slot(slot)] };
            periods.set((), Some(failure), Time(at));
        }
        let mut outcome = Outcome { simulated: 100, ..Outcome::default() };
        periods.finish(&LEADER_CHECK, |()| String::new(), |slot| slot.to_string(), &mut outcome);
        assert_eq!(outcome.problems[0].nodes, ["1", "2"]);
    }

    #[test]
    fn a_lasting_failure_at_the_end_is_a_problem_at_once() {
        assert_eq!(problems(&[(99, Fail(NoQuorum))]), [(NoQuorum, 99, None, 1)]);
    }

    #[test]
    fn a_period_survives_a_suspension_and_an_instant_of_health() {
        let fail = Fail(Election);
        let steps = [(0, fail), (8, Pass), (8, fail), (16, Suspend), (50, fail), (58, Pass)];
        assert_eq!(problems(&steps), [(Election, 0, Some(58), 24)]);
        assert_eq!(problems(&[(0, fail), (16, Suspend), (20, Pass), (50, fail), (58, Pass)]), []);
    }

    /// Returns whether some outages of 10 are a problem, with a deadline of 30.
    fn is_problem(outages: u64, recovery: Nanos) -> bool {
        let mut check = Check::new(3);
        for from in (0..outages).map(|nth| Time(nth * (10 + recovery))) {
            let failure = Failure { reason: Election, deadline: 30, nodes: &[] };
            check.set((), Some(failure), from);
            check.set((), None, from + 10);
        }
        check.periods.iter().any(|((), period)| period.is_problem())
    }

    #[test]
    fn only_a_long_series_with_brief_recoveries_is_a_problem() {
        assert!(is_problem(7, 1) && is_problem(7, 20));
        assert!(!is_problem(6, 1) && !is_problem(100, 21));
    }
}
