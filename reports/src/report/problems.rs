//! The list of problems, and whether a symptom occurred. Summaries, comparisons, sweeps, searches and
//! explanations all ask here.

use std::cmp::Reverse;

use wavetank_sim_core::{
    metrics::{self, Component, Metric, PROBLEMS},
    outcome::{MetricKind, Reason},
};

use super::{Report, Run, Summary};

/// The counters that tell flapping from other resurrections.
pub(crate) const FLAPPING_INPUTS: [&Metric; 4] = [
    &metrics::RESURRECTIONS,
    &metrics::FALSE_POSITIVES_RECORDS,
    &metrics::POST_PARTITION_FALSE_POSITIVES,
    &metrics::PACKETS_BLOCKED,
];

/// The times for which clients are harmed, even if no health check fails. The worst comes first.
pub(crate) const OUTAGES: [&Metric; 6] = [
    &metrics::WRITES_OUTAGE,
    &metrics::LOCKS_FAILOVER_TIME,
    &metrics::DNS_STALE_TIME,
    &metrics::DNS_MISSING_TIME,
    &metrics::ENDPOINTS_LOST_TIME,
    &metrics::ENDPOINTS_STALE_TIME,
];

/// A kind of problem that occurred in the runs of a report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProblemKind<'a> {
    /// The counter, which is one of [`PROBLEMS`].
    pub metric: &'static Metric,
    /// The number of problems in all runs.
    pub count: u64,
    /// The number of runs with such a problem.
    pub runs: u64,
    /// The seed of the worst case. Without cases, it is the seed with the highest count.
    pub seed: u64,
    /// The cases that the runs list, worst first. Some counters have none.
    pub cases: Vec<ProblemCase<'a>>,
}

/// One problem: a period in which a health check failed, or an incident behind a counter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProblemCase<'a> {
    /// The seed of the run.
    pub seed: u64,
    /// What was affected, such as a datacenter or a node. May be empty.
    pub subject: &'a str,
    /// The timeline occurrence that the problem belongs to, or empty.
    pub occurrence: &'a str,
    /// When the problem began.
    pub from: u64,
    /// When the problem ended, or `None` if it lasted until the end of the run.
    pub until: Option<u64>,
    /// How long the problem lasted, or `None` for an event such as a lost alert.
    pub duration: Option<u64>,
    /// Some of the nodes involved in a period, or of the observers of an incident.
    pub nodes: &'a [String],
    /// The number of all such nodes.
    pub count: u64,
    /// The immediate reason of a period.
    pub reason: Option<Reason>,
    /// The deadline of a period.
    pub deadline: Option<u64>,
}

impl Run {
    /// Returns the cases of a problem, each with the time by which it ranks.
    fn cases(&self, metric: &'static Metric) -> impl Iterator<Item = (u64, ProblemCase<'_>)> {
        let periods = self.problems.iter().filter(|period| period.metric == metric.name);
        let periods = periods.map(|period| {
            let case = ProblemCase {
                seed: self.seed,
                subject: &period.subject,
                occurrence: "",
                from: period.from,
                until: period.until,
                duration: Some(period.duration),
                nodes: &period.nodes,
                count: period.count,
                reason: Some(period.reason),
                deadline: Some(period.deadline),
            };
            (period.duration, case)
        });
        let incidents = self.troubles.iter().filter(|i| i.metric == metric.name && i.count > 0);
        periods.chain(incidents.map(|incident| {
            let length = incident.until.unwrap_or(self.simulated_ns).saturating_sub(incident.from);
            // The incident of a notification spans its alert's wait, not the harm.
            let is_event = length == 0 || metric.component == Component::Alertmanager;
            let case = ProblemCase {
                seed: self.seed,
                subject: &incident.subject,
                occurrence: &incident.occurrence,
                from: incident.from,
                until: incident.until,
                duration: (!is_event).then_some(length),
                nodes: &incident.observers,
                count: incident.count,
                reason: None,
                deadline: None,
            };
            (incident.held, case)
        }))
    }

    /// Returns the length of a health check's longest problem, or 0 if it has none.
    pub(crate) fn longest_problem(&self, check: &str) -> u64 {
        let own = self.problems.iter().filter(|problem| problem.metric == check);
        own.map(|problem| problem.duration).max().unwrap_or(0)
    }
}

impl Report {
    /// Returns the kinds of problem that occurred, most harmful first. "No problems found" means that
    /// this list is empty.
    pub fn problems(&self) -> Vec<ProblemKind<'_>> {
        let kind = |&metric: &&'static Metric| {
            let counts = self.runs.iter().filter_map(|run| Some((run.count(metric)?, run.seed)));
            let counts: Vec<(u64, u64)> = counts.filter(|(count, _)| *count > 0).collect();
            let &(_, most) = counts.iter().min_by_key(|(count, _)| Reverse(*count))?;
            let mut cases: Vec<_> = self.runs.iter().flat_map(|run| run.cases(metric)).collect();
            cases.sort_by_key(|(time, c)| {
                (Reverse(*time), c.until.is_some(), Reverse(c.count), c.seed, c.from)
            });
            Some(ProblemKind {
                metric,
                count: counts.iter().map(|(count, _)| count).sum(),
                runs: counts.len() as u64,
                seed: cases.first().map_or(most, |(_, worst)| worst.seed),
                cases: cases.into_iter().map(|(_, case)| case).collect(),
            })
        };
        PROBLEMS.iter().filter_map(kind).collect()
    }

    /// Returns the seed with the worst problem, or else with the longest outage, and its metric.
    pub fn worst_incident(&self) -> Option<(u64, &'static Metric)> {
        let outage = |&metric: &&'static Metric| {
            let samples = self.view(metric).samples().into_iter();
            let (length, Reverse(seed)) =
                samples.map(|s| (s.at_least.unwrap_or(u64::MAX), Reverse(s.seed))).max()?;
            (length > 0).then_some((seed, metric))
        };
        let problem = self.problems().first().map(|worst| (worst.seed, worst.metric));
        problem.or_else(|| OUTAGES.iter().find_map(outage))
    }

    /// Returns whether the report has a metric that matters in its scenario. For example, a single
    /// datacenter has a WAN pool, but nothing depends on how fast that pool detects a crash.
    pub(crate) fn has(&self, metric: &Metric) -> bool {
        let needed = metric.precondition.filter(|_| metric.kind == MetricKind::Trend);
        self.metrics.contains_key(metric.name)
            && needed
                .is_none_or(|p| self.runs.iter().any(|run| run.preconditions.contains(p.name())))
    }

    /// Returns how often a metric went wrong: the value of a counter, or the number of samples that
    /// never completed. The result is 0 unless the metric is a problem or a symptom.
    pub fn occurrences(&self, metric: &Metric) -> u64 {
        match self.metrics.get(metric.name).filter(|_| metric.is_guarded() && self.has(metric)) {
            None => 0,
            Some(Summary::Trend(trend)) => trend.missing,
            Some(Summary::Counter(_))
                if metric == &metrics::RESURRECTIONS && !self.is_flapping() =>
            {
                0
            }
            Some(Summary::Counter(counter)) => counter.count,
            Some(Summary::Gauge(gauge)) => {
                u64::from(metric == &metrics::REAL_LAG && gauge.max > metrics::HARMLESS_LAG as f64)
            }
        }
    }

    /// Returns whether permanently partitioned nodes were marked dead and then alive again, as
    /// happens behind a firewall that blocks inbound traffic. Neither the false-positive metrics nor
    /// `heal` show this.
    fn is_flapping(&self) -> bool {
        let [resurrections, false_positives, post_partition, blocked] =
            FLAPPING_INPUTS.map(|metric| self.view(metric).count());
        let is_permanent = blocked > 0 && self.view(&metrics::HEAL).count() == 0;
        is_permanent && resurrections > false_positives + post_partition
    }
}
