//! Decides whether runs had anything to measure for a metric, and explains why not.
//!
//! A counter of zero is data only if it could have increased: a node ran, the counter's
//! precondition occurred, and one of its expectations was met or missed.

use wavetank_sim_core::{
    expectation::Tally,
    metrics::{self, FAMILIES, Family},
    outcome::MetricKind,
};

use super::{MetricView, Run};
use crate::units::number;

/// The value that all formats show for a metric that had nothing to measure.
pub const NO_DATA: &str = "no data";

/// The expectations of each family, summed over runs. Families without expectations are omitted.
#[derive(Clone, Debug)]
pub struct Expectations(pub Vec<(&'static Family, Tally)>);

impl Expectations {
    /// Sums the expectations of all families.
    pub fn of(runs: &[Run]) -> Self {
        Self::of_families(&runs.iter(), FAMILIES)
    }

    fn of_families<'a>(
        runs: &(impl Iterator<Item = &'a Run> + Clone),
        families: &[&'static Family],
    ) -> Self {
        let sum = |family: &'static Family| {
            let mut total = Tally::default();
            for tally in runs.clone().filter_map(|run| run.expectations.get(family.name)) {
                total += *tally;
            }
            (total.expected > 0).then_some((family, total))
        };
        Self(families.iter().copied().filter_map(sum).collect())
    }

    /// Lists the pending expectations, as in `notifications: 20`. Returns `None` if there are none.
    pub fn pending(&self) -> Option<String> {
        self.list(|tally| (tally.pending > 0).then(|| number(tally.pending)))
    }

    /// Lists the excused expectations by reason, as in `update deliveries: 3 stopped, 2
    /// partitioned`. Returns `None` if there are none.
    pub fn excused(&self) -> Option<String> {
        self.list(excuses)
    }

    fn list(&self, describe: impl Fn(&Tally) -> Option<String>) -> Option<String> {
        let item = |(family, tally): &(&Family, Tally)| {
            Some(format!("{}: {}", family.noun, describe(tally)?))
        };
        join(self.0.iter().filter_map(item), "; ")
    }
}

/// Lists the reasons for a tally's excused expectations, or returns `None` if there are none.
pub(crate) fn excuses(tally: &Tally) -> Option<String> {
    let reasons = [
        (tally.stopped, "stopped"),
        (tally.partitioned, "partitioned"),
        (tally.superseded, "superseded"),
    ];
    let reasons = reasons.into_iter().filter(|&(count, _)| count > 0);
    join(reasons.map(|(count, reason)| format!("{} {reason}", number(count))), ", ")
}

fn join(items: impl Iterator<Item = String>, separator: &str) -> Option<String> {
    items.reduce(|list, item| list + separator + &item)
}

impl MetricView<'_> {
    /// Returns the reason why the runs had nothing to measure for this metric, or `None` if they
    /// have data.
    pub fn why_no_data(&self) -> Option<String> {
        if self.count() > 0 {
            return None;
        }
        let metric = self.metric();
        if self.runs().all(|run| run.exposure_node_hours <= 0.0) {
            return Some("no node ran".to_owned());
        }
        let unmet = metric
            .precondition
            .filter(|needed| !self.runs().any(|run| run.preconditions.contains(needed.name())));
        let is_share_of_nothing = || {
            let mut wholes = self.runs().filter_map(|run| run.part_and_whole(metric)).peekable();
            wholes.peek().is_some() && wholes.all(|(_, whole)| whole == 0)
        };
        self.why_undecided().or_else(|| {
            let why = match (unmet, metric.kind) {
                (Some(needed), _) => needed.unmet(),
                (_, MetricKind::Trend) => "the event that this metric times never occurred",
                (_, MetricKind::Counter) if is_share_of_nothing() => "nothing was sent",
                (_, MetricKind::Counter) if self.run_count() > 0 => return None,
                _ => "no node in this cluster reports this metric",
            };
            Some(why.to_owned())
        })
    }

    /// Returns the expectations behind this metric.
    pub(crate) fn expectations(&self) -> Expectations {
        Expectations::of_families(&self.runs(), self.metric().families)
    }

    /// Explains why none of the metric's expectations was met or missed. Returns `None` if one was,
    /// or if the metric is not based on expectations.
    fn why_undecided(&self) -> Option<String> {
        let found = self.expectations();
        if found.0.iter().any(|(_, tally)| tally.decided() > 0) {
            return None;
        }
        let pending = found
            .pending()
            .map(|list| format!("still pending when the run ended ({list}); increase `duration`"));
        let excused = found.excused().map(|list| format!("excused ({list})"));
        match (excused, pending) {
            (Some(excused), Some(pending)) => {
                Some(format!("everything was {excused} or {pending}"))
            }
            (Some(only), None) | (None, Some(only)) => Some(format!("everything was {only}")),
            (None, None) => {
                let metric = self.metric();
                if metric.precondition.is_some() {
                    return None;
                } else if metric == &metrics::LOCKS_FAILOVER_TIME {
                    return Some("no holder failed or released its lock".to_owned());
                }
                let sources = join(metric.families.iter().map(|f| f.source.to_owned()), ", ")?;
                Some(format!("the timeline has no {sources} with a recipient"))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use wavetank_sim_core::{
        metrics::{METRICS, Metric},
        outcome::{Counter, Outcome},
        threshold::Aggregate,
    };

    use super::*;
    use crate::{Report, ScenarioInfo, Statistic};

    /// Returns the note of `METRIC: count == 0` on a counter of zero, or `None` if it passes.
    fn failure(metric: &'static Metric, change: impl Fn(&mut Outcome)) -> Option<String> {
        let counters = vec![Counter { metric, count: 0 }];
        let mut outcome = Outcome { exposure: 1, counters, ..Outcome::default() };
        change(&mut outcome);
        let report = Report::new(ScenarioInfo::default(), vec![outcome], &[]);
        let verdict = report.judge(metric.name, "count == 0").expect("the threshold is valid");
        let statistic = Statistic::new(metric, Aggregate::Rate);
        assert_eq!(statistic.value(&report), verdict.passed.then_some(0.0));
        assert_eq!(verdict.found(), if verdict.passed { "0" } else { NO_DATA });
        (!verdict.passed).then_some(verdict.note)
    }

    #[test]
    fn a_zero_is_data_only_if_an_expectation_was_decided() {
        let none = Tally { expected: 2, ..Tally::default() };
        for &metric in METRICS.iter().filter(|metric| metric.kind == MetricKind::Counter) {
            // The next test covers the metrics for which a precondition is enough.
            for &family in metric.families.iter().filter(|_| metric.precondition.is_none()) {
                let name = metric.name;
                let with = |tally| failure(metric, |run| run.add_expectations(family, tally));
                assert_eq!(with(Tally { met: 1, pending: 1, ..none }), None);
                for (tally, wanted) in [
                    (Tally::default(), family.source),
                    (Tally { pending: 2, ..none }, ": 2); increase `duration`"),
                    (Tally { stopped: 1, partitioned: 1, ..none }, "1 stopped, 1 partitioned"),
                ] {
                    let note = with(tally).expect(name);
                    assert!(note.contains(wanted), "{name}: {note}");
                }
            }
        }
    }

    #[test]
    fn a_zero_is_data_only_if_its_precondition_occurred() {
        for &metric in METRICS.iter().filter(|metric| metric.kind == MetricKind::Counter) {
            let Some(needed) = metric.precondition else { continue };
            assert_eq!(failure(metric, |_| ()), Some(format!("no data: {}", needed.unmet())));
            assert_eq!(failure(metric, |run| run.add_precondition(needed, true)), None);
        }
    }

    #[test]
    fn a_zero_is_data_only_if_a_node_ran_and_reported_it() {
        let metric = &metrics::FALSE_POSITIVES;
        assert_eq!(failure(metric, |_| ()), None);
        assert_eq!(
            failure(metric, |run| run.exposure = 0).expect("a note"),
            "no data: no node ran"
        );
        assert!(failure(metric, |run| run.counters.clear()).is_some());
    }

    #[test]
    fn duplicates_have_no_data_if_every_notification_was_missed() {
        let note = failure(&metrics::NOTIFICATIONS_DUPLICATES, |run| {
            let tally = Tally { expected: 1, missed: 1, ..Tally::default() };
            run.add_expectations(&metrics::family::NOTIFICATIONS, tally);
            run.counters.push(Counter { metric: &metrics::NOTIFICATIONS, count: 0 });
        });
        assert_eq!(note.as_deref(), Some("no data: nothing was sent"));
    }
}
