//! The metric catalog. Each metric is declared once, as a static that other code refers to.
//! `docs/metrics.md` has the exact definitions.
//!
//! ```
//! use wavetank_sim_core::metrics;
//! assert_eq!(metrics::WAN_FALSE_POSITIVES.name, "wan.false_positives");
//! ```
//!
//! A metric that does not exist is a compile error:
//!
//! ```compile_fail,E0425
//! use wavetank_sim_core::metrics;
//! assert_eq!(metrics::WAN_FALSE_POSITIVE.name, "wan.false_positives");
//! ```

#[macro_use]
mod table;

mod applications;
mod checks;
mod consul;
pub mod family;
mod memberlist;
mod precondition;
mod serf;
mod topic;

use std::{fmt, sync::LazyLock};

use crate::{
    outcome::{MetricKind, Unit},
    threshold::{Aggregate, nearest},
};

pub use applications::*;
pub use checks::*;
pub use consul::*;
pub use family::{FAMILIES, Family};
pub use memberlist::*;
pub use precondition::Precondition;
pub use serf::*;
pub use topic::Topic;

/// The declaration of a metric. No field has a default, so a row that omits a column does not
/// compile.
///
/// A row lists the fields in this order. A counter's row starts with its struct field.
///
/// ```text
/// [COMPONENT]
/// field: HANDLE "name" { KIND(SCALE) UNIT TOPIC BETTER [AGGREGATES] [FAMILIES] PRECONDITION
///     ROLE "noun" "help" }
/// ```
#[non_exhaustive]
pub struct Metric {
    /// The name in thresholds and reports, such as `detection.first`.
    pub name: &'static str,
    /// The software that the metric measures.
    pub component: Component,
    /// The type of the values.
    pub kind: MetricKind,
    /// What a counter is relative to. `None` for trends and gauges.
    pub scale: Option<Scale>,
    /// The unit of the values.
    pub unit: Unit,
    /// The subject that the metric shares with related metrics.
    pub topic: Topic,
    /// The direction of an improvement.
    pub better: Better,
    /// The aggregations that a comparison tests by default.
    pub aggregates: &'static [Aggregate],
    /// The expectations behind the metric. If there are families, a zero is data only after an
    /// expectation was met or missed.
    pub families: &'static [&'static Family],
    /// The situation without which a zero is not data.
    pub precondition: Option<Precondition>,
    /// How much the metric matters.
    pub role: MetricRole,
    /// The name in sentences, tables and plots, such as `first detection`.
    pub noun: &'static str,
    /// A one-line description for help text and `# HELP` lines.
    pub help: &'static str,
}

/// The software that a metric measures.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Component {
    /// memberlist, which every node runs.
    Memberlist,
    /// `retry_join` and the checks of a join.
    Joins,
    /// Serf.
    Serf,
    /// Any application other than Serf.
    Applications,
    /// An application with custom broadcasts and direct messages.
    Custom,
    /// Alertmanager.
    Alertmanager,
    /// The dskit ring.
    Ring,
    /// Docker's NetworkDB.
    Docker,
    /// Consul and Nomad servers.
    Servers,
    /// Consul's services and DNS.
    Dns,
    /// Consul's locks.
    Locks,
    /// The real agents of `wavetank serve`.
    RealAgents,
}

/// What a counter is relative to, which determines its default aggregation.
#[derive(Clone, Copy, Debug)]
pub enum Scale {
    /// The count grows with the cluster size and the duration.
    PerNodeHour,
    /// The count depends on the timeline, so adding nodes would lower its rate.
    Total,
    /// The count is a fraction of the sum of these counters.
    ShareOf(&'static [&'static Metric]),
}

/// The direction in which a metric improves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Better {
    /// Lower values are better.
    Lower,
    /// Higher values are better.
    Higher,
}

/// The [`REAL_LAG`] above which real agents may miss probe deadlines, in nanoseconds. It is half of
/// memberlist's LAN probe timeout.
pub const HARMLESS_LAG: u64 = 250_000_000;

/// How much a metric matters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricRole {
    /// A counter in [`PROBLEMS`]. Only these metrics prevent "no problems found".
    Problem(Wording),
    /// A measurement that can go wrong without harm: a counter that is usually zero, or a time that
    /// usually ends. A summary shows it, and every comparison, sweep and search guards it.
    Symptom(Wording),
    /// A result in its own right. A comparison names it if it changes.
    Outcome,
    /// A cause or detail of other results. A comparison lists it only with `--full`.
    Diagnostic,
}

/// How the summary of a run presents a problem or a symptom.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Wording {
    /// Whether the summary lists individual cases.
    pub cases: Cases,
    /// The label of the row, at most 19 characters long.
    pub label: &'static str,
    /// The singular name of one occurrence, for the verdict.
    pub noun: &'static str,
    /// The phrase that follows the number of occurrences.
    pub meaning: &'static str,
}

/// How a counter relates to the [incidents](crate::outcome::Incident) that a summary lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cases {
    /// The summary lists no incidents.
    Unlisted,
    /// The counter counts each incident once.
    PerIncident,
    /// The counter counts each observer of an incident.
    PerObserver,
}

impl Metric {
    /// Returns the counters that sum to the denominator of `share`, or `None` if the metric has no
    /// such aggregation.
    pub const fn whole(&self) -> Option<&'static [&'static Self]> {
        match self.scale {
            Some(Scale::ShareOf(parts)) => Some(parts),
            _ => None,
        }
    }

    /// Returns whether the role is [`MetricRole::Problem`].
    pub const fn is_problem(&self) -> bool {
        matches!(self.role, MetricRole::Problem(_))
    }

    /// Returns whether the metric counts the problems of a [health check](crate::health).
    pub fn is_check(&self) -> bool {
        self.is_problem() && CHECKS.contains(&self)
    }

    /// Returns whether the metric is a problem or a symptom.
    pub const fn is_guarded(&self) -> bool {
        matches!(self.role, MetricRole::Problem(_) | MetricRole::Symptom(_))
    }

    /// Returns the wording of a problem or a symptom.
    ///
    /// # Panics
    ///
    /// Panics if the metric has another role. In a constant, that is a compile error:
    ///
    /// ```compile_fail,E0080
    /// use wavetank_sim_core::metrics;
    /// const LABEL: &str = metrics::PACKETS_SENT.wording().label;
    /// ```
    pub const fn wording(&self) -> Wording {
        match self.role {
            MetricRole::Problem(wording) | MetricRole::Symptom(wording) => wording,
            _ => panic!("only problems and symptoms have a wording"),
        }
    }

    /// Returns whether the metric counts messages that did not arrive in time. A failed DNS query
    /// is an error instead.
    pub fn counts_missed_messages(&self) -> bool {
        self != &DNS_FAILED && self.families.iter().any(|family| family.missed == self)
    }

    /// Returns the position in [`METRICS`].
    pub fn position(&self) -> usize {
        METRICS.iter().position(|metric| *metric == self).expect("every metric is in the catalog")
    }
}

/// Metrics are statics, so their addresses identify them.
impl PartialEq for Metric {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self, other)
    }
}

impl Eq for Metric {}

impl fmt::Debug for Metric {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.name.fmt(f)
    }
}

/// All metrics in report order: sorted by kind, with memberlist's first within each kind.
pub static METRICS: LazyLock<Vec<&Metric>> = LazyLock::new(|| {
    let lists = [
        MEMBERLIST,
        Counts::METRICS,
        SERF,
        SerfCounts::METRICS,
        APPLICATIONS,
        AppCounts::METRICS,
        SERVERS,
        AgentCounts::METRICS,
        SERVICES,
        DnsCounts::METRICS,
        LockCounts::METRICS,
        JoinCounts::METRICS,
        REAL_AGENTS,
        CHECKS,
    ];
    let mut all = lists.concat();
    all.sort_by_key(|metric| metric.kind);
    all
});

/// Looks up a metric by a name from a file or from the command line.
pub fn metric(name: &str) -> Option<&'static Metric> {
    METRICS.iter().copied().find(|m| m.name == name)
}

/// Returns a "did you mean" hint for an unknown metric name, or `None` if no name is similar.
pub fn suggestion(name: &str) -> Option<String> {
    let names: Vec<&str> = METRICS.iter().map(|m| m.name).collect();
    nearest(name, &names).map(|near| format!("did you mean `{near}`?"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::threshold::Threshold;

    #[test]
    fn a_check_has_one_name() {
        for check in CHECKS.iter().filter(|metric| **metric != &ALL_PROBLEMS) {
            let (label, noun) = (check.wording().label, check.wording().noun);
            assert!(label.eq_ignore_ascii_case(noun) && check.noun.starts_with(noun), "{check:?}");
        }
    }

    #[test]
    fn declarations_are_consistent() {
        for &declared in METRICS.iter() {
            assert_eq!(metric(declared.name), Some(declared), "the name is not unique");
            for aggregate in declared.aggregates {
                Threshold::parse(declared.name, &format!("{aggregate} >= 0")).expect("it applies");
            }
            assert!(!declared.is_guarded() || declared.wording().label.len() <= 19, "{declared:?}");
        }
    }

    #[test]
    fn the_list_of_problems_has_each_counter_with_that_role_once() {
        for &declared in METRICS.iter() {
            let listed = PROBLEMS.iter().filter(|metric| **metric == declared).count();
            assert_eq!(listed, usize::from(declared.is_problem()), "{declared:?}");
        }
        assert!(PROBLEMS.iter().all(|metric| metric.kind == MetricKind::Counter));
    }
}
