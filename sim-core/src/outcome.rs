//! The outcome of one run: samples, counters, gauges and curves, in a fixed order.
//!
//! An outcome does not depend on wall-clock time, the host, file paths or threading. Reports are
//! generated from outcomes alone.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use wavetank_protocol::{Nanos, Time};

use crate::{
    expectation::Tally,
    metrics::{ALL_PROBLEMS, Family, Metric, PROBLEMS, Precondition},
};

/// Maximum number of names in any list in an outcome.
pub(crate) const MAX_LISTED_NAMES: usize = 32;

/// Unit of a metric's values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Unit {
    /// Nanoseconds of simulated time.
    Nanoseconds,
    /// Bytes per second.
    BytesPerSecond,
    /// Packets per second.
    PacketsPerSecond,
    /// Bytes.
    Bytes,
    /// A plain number.
    Count,
    /// A fraction between 0 and 1.
    Share,
}

/// The type of a metric's values, which determines how runs are combined.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum MetricKind {
    /// A set of samples, where missing values count as infinite. Samples from all runs are pooled.
    Trend,
    /// An event count over an exposure (total node uptime). Runs are summed.
    Counter,
    /// A per-node value, summarized by mean, minimum and maximum. Runs are weighted by exposure.
    Gauge,
}

/// One sample of a trend.
#[derive(Clone, Debug, PartialEq)]
pub struct Sample {
    /// The metric.
    pub metric: &'static Metric,
    /// The name of the timeline occurrence that the sample belongs to, or empty. The name is the
    /// event's ID, followed by `#1` for the second occurrence, `#2` for the third, and so on.
    pub occurrence: String,
    /// Name of the node that the sample describes, or empty.
    pub subject: String,
    /// Name of the observing node, or empty.
    pub observer: String,
    /// Start of the measured interval, in simulated time.
    pub time: Nanos,
    /// The value in the metric's unit, or `None` (infinite) if the measured event never happened.
    pub value: Option<u64>,
}

impl Sample {
    /// Creates a sample that belongs to no occurrence or node.
    pub fn new(metric: &'static Metric, since: Time, value: Option<u64>) -> Self {
        let (occurrence, subject, observer) = Default::default();
        Self { metric, occurrence, subject, observer, time: since.since_start(), value }
    }
}

/// A trend's samples in compressed form, used when there are too many to store individually. Values
/// are accurate to 1 part in 256. The minimum and maximum are exact, as is the mean apart from
/// rounding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Histogram {
    /// The metric.
    pub metric: &'static Metric,
    /// Number of samples with no value because the measured event never happened.
    pub missing: u64,
    /// Values in ascending order, each with its sample count.
    pub values: Vec<(u64, u64)>,
}

/// A summary of the items omitted from a run's outcome.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Unlisted {
    /// Number of timeline occurrences omitted from [`Outcome::happened`].
    pub happened: u64,
    /// Number of incidents omitted from [`Outcome::troubles`].
    pub troubles: u64,
    /// Timeline events with omitted curves, each with the number of changes that have no curve.
    #[cfg_attr(feature = "serde", serde(default, skip_serializing_if = "Vec::is_empty"))]
    pub curves: Vec<(String, u64)>,
    /// Timeline events that never ran, because the event they wait for did not occur or did not
    /// reach all nodes in time. Also events that found no leader, and stalled rollouts.
    #[cfg_attr(feature = "serde", serde(default, skip_serializing_if = "Vec::is_empty"))]
    pub absent: Vec<String>,
    /// The reasons why a run in real time did not test its scenario, such as an agent that never
    /// joined. Each one fails the run.
    #[cfg_attr(feature = "serde", serde(default, skip_serializing_if = "Vec::is_empty"))]
    pub untested: Vec<String>,
}

impl Unlisted {
    /// Returns `true` if nothing was omitted.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// A counter's value in one run. Its exposure is [`Outcome::exposure`].
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Counter {
    /// The metric.
    pub metric: &'static Metric,
    /// The count.
    pub count: u64,
}

impl From<(&'static Metric, u64)> for Counter {
    fn from((metric, count): (&'static Metric, u64)) -> Self {
        Self { metric, count }
    }
}

/// A summary of a gauge's values in one run. There is one value per node, or one per periodic
/// sample for sampled metrics.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Gauge {
    /// The metric.
    pub metric: &'static Metric,
    /// Number of values.
    pub count: u64,
    /// The mean times `count`. The mean is weighted by each node's uptime.
    pub sum: f64,
    /// The minimum value.
    pub min: f64,
    /// The maximum value.
    pub max: f64,
}

impl Gauge {
    /// Creates an empty gauge.
    pub const fn new(metric: &'static Metric) -> Self {
        Self { metric, count: 0, sum: 0.0, min: 0.0, max: 0.0 }
    }

    /// Adds a value.
    pub fn add(&mut self, level: f64) {
        self.min = if self.count == 0 { level } else { self.min.min(level) };
        self.max = self.max.max(level);
        self.count += 1;
        self.sum += level;
    }
}

/// A curve over simulated time.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Curve {
    /// The curve's name, such as `dissemination`, `detection`, `alive`, `suspect`, `dead` or
    /// `bandwidth.gossip`.
    pub curve: &'static str,
    /// The occurrence that the curve belongs to (see [`Sample::occurrence`]). Empty for whole-run
    /// curves.
    pub occurrence: String,
    /// The node that crashed, changed or sent the message, since an occurrence may affect several.
    /// Empty for whole-run curves.
    pub subject: String,
    /// When the crash, change or send happened. 0 for whole-run curves.
    pub at: Nanos,
    /// The number of live, reachable nodes, which is the curve's full height. 0 for whole-run
    /// curves.
    pub members: u64,
    /// The points in ascending time order, with times relative to [`Self::at`].
    pub points: Vec<(Nanos, f64)>,
}

/// A member's status in an observer's view, as shown in a status timeline.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(rename_all = "lowercase"))]
pub enum ObservedStatus {
    /// The observer never knew the member or has reaped it.
    #[default]
    Unknown,
    /// Alive.
    Alive,
    /// Suspect.
    Suspect,
    /// Dead.
    Dead,
    /// Left.
    Left,
}

/// The status timeline of a member that crashed or left, as seen by other nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct StatusTimeline {
    /// The occurrence that stopped the member (see [`Sample::occurrence`]).
    #[cfg_attr(feature = "serde", serde(rename = "event"))]
    pub occurrence: String,
    /// The member's name.
    pub subject: String,
    /// When the member stopped.
    #[cfg_attr(feature = "serde", serde(rename = "at_ns"))]
    pub at: Nanos,
    /// A sample of at most 64 observers, in slot order. Each has a name and a list of status
    /// changes, timed from the start of the run. The first item is the status at `at`. Observers
    /// that stop before the change reaches all nodes are omitted.
    pub observers: Vec<(String, Vec<(Nanos, ObservedStatus)>)>,
}

/// An incident behind a counter, such as a false positive. It records which observers had an
/// incorrect view of a member, and for how long.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Incident {
    /// The counter, such as `false_positives.episodes` or `missed`.
    pub metric: String,
    /// The occurrence that the incident belongs to (see [`Sample::occurrence`]), or empty.
    #[cfg_attr(feature = "serde", serde(rename = "event"))]
    pub occurrence: String,
    /// Name of the affected member.
    pub subject: String,
    /// When the incident started.
    #[cfg_attr(feature = "serde", serde(rename = "from_ns"))]
    pub from: Nanos,
    /// When the incident ended on the last observer, or `None` if it lasted until the end of the
    /// run.
    #[cfg_attr(feature = "serde", serde(rename = "until_ns"))]
    pub until: Option<Nanos>,
    /// Duration summed over all observers.
    #[cfg_attr(feature = "serde", serde(rename = "held_ns"))]
    pub held: Nanos,
    /// Number of observers.
    pub count: u64,
    /// Up to 32 observer names as of the start of the incident, in slot order.
    pub observers: Vec<String>,
}

/// Declares [`Reason`] from rows of variant, whether it is lasting, and text.
macro_rules! reasons {
    ($($reason:ident $is_lasting:literal $text:literal)*) => {
        /// The immediate reason why a [health check](crate::health) fails.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
        pub enum Reason {
            $(#[doc = concat!("`", $text, "`")]
            #[cfg_attr(feature = "serde", serde(rename = $text))]
            $reason,)*
        }

        impl Reason {
            /// Returns the text in reports, such as `no quorum`.
            pub const fn text(self) -> &'static str {
                match self {
                    $(Self::$reason => $text,)*
                }
            }

            /// Returns whether no timer of the protocol can repair the failure. A run that ends
            /// with such a failure has a problem, however late the failure began.
            pub const fn is_lasting(self) -> bool {
                match self {
                    $(Self::$reason => $is_lasting,)*
                }
            }
        }
    };
}

reasons! {
    // Gossip
    Partition true "partition"
    KeysDiffer true "keys differ"
    LabelsDiffer true "labels differ"
    NeverJoined true "never joined"
    NotRejoined true "not rejoined"
    NameConflict true "name conflict"
    JoinsFailed true "join attempts failed"
    MissingMember false "running member missing"
    DeadMember false "dead member listed"
    StaleMetadata false "outdated metadata"
    StuckLeaving false "stuck leaving"
    Paused false "paused"
    UdpBlocked true "UDP blocked"
    UdpLate false "UDP lost or late"

    // Servers
    NoQuorum true "no quorum"
    Election false "election"
    PausedLeader false "paused leader"
    NotBootstrapped false "not bootstrapped"
    TooFewServers true "too few servers"
    SeparateClusters true "several leaders"
    FrozenDisk true "frozen disk"
    SlowDisk true "slow disk"
    BlockedRpc true "blocked RPC"
    StaleAddress false "stale address"
    Restoring false "snapshot restore"
    DeadVoter false "dead voter"
    StuckVoter true "dead voter, no cleanup"
    PausedVoter false "paused voter"
    NoContact false "no contact with leader"
    NotPromoted false "not promoted"
    NoKnownServer false "no known server"
    NoRoute false "no path to datacenter"
    FailingWrites false "failing writes"
    HangingWrites false "hanging writes"

    // Services and locks
    DeadInstance false "dead instance"
    UnreachableInstance false "unreachable instance"
    MissingInstance false "missing instance"
    NoAnswer false "no answer"
    NoServer true "no reachable server"
    NoHolder false "no holder"

    // Ring, Alertmanager and Docker
    NotSynced false "not synced"
    HeartbeatExpired false "heartbeat expired"
    NotForgotten true "no auto-forget"
    LostOnAllPeers true "lost on all peers"
}

/// A period in which a [health check](crate::health) failed for longer than its deadline, or that
/// the cluster cannot end by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Problem {
    /// The check's counter, such as `problems.leader`.
    pub metric: String,
    /// What was unhealthy, such as a gossip pool, a datacenter or a service instance.
    pub subject: String,
    /// The reason at the end of the run, or else the reason that held the longest.
    pub reason: Reason,
    /// When the period started.
    #[cfg_attr(feature = "serde", serde(rename = "from_ns"))]
    pub from: Nanos,
    /// When the period ended, or `None` if it lasted until the end of the run.
    #[cfg_attr(feature = "serde", serde(rename = "until_ns"))]
    pub until: Option<Nanos>,
    /// The time for which the check failed. It excludes any time in which the subject was down.
    #[cfg_attr(feature = "serde", serde(rename = "duration_ns"))]
    pub duration: Nanos,
    /// The time that the protocol's timers need to repair such a failure.
    #[cfg_attr(feature = "serde", serde(rename = "deadline_ns"))]
    pub deadline: Nanos,
    /// Number of nodes involved.
    pub count: u64,
    /// Names of up to 32 nodes involved, in slot order.
    pub nodes: Vec<String>,
}

/// An occurrence of a timeline event.
///
/// There are three special actions. An item with the action `refused` lists the nodes that did not
/// join because their `name_of` or `address_of` was unavailable.
/// If the run ended early, the last item has the action `end`, with
/// the reason in place of the name. An item with the action `quit` represents the agents that shut
/// down after losing a name conflict vote.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct PerformedEntry {
    /// The occurrence's name (see [`Sample::occurrence`]).
    #[cfg_attr(feature = "serde", serde(rename = "event"))]
    pub occurrence: String,
    /// The action, as written in the scenario file.
    pub action: String,
    /// When the action ran.
    #[cfg_attr(feature = "serde", serde(rename = "at_ns"))]
    pub at: Nanos,
    /// Number of affected nodes.
    pub count: u64,
    /// Names of up to 32 affected nodes, in slot order.
    pub nodes: Vec<String>,
}

impl PerformedEntry {
    /// Creates an entry that affects no nodes.
    pub(crate) fn new(occurrence: String, action: &str, Time(at): Time) -> Self {
        Self { occurrence, action: action.to_owned(), at, count: 0, nodes: Vec::new() }
    }
}

/// What the simulated nodes observed of a real agent (`wavetank serve`). Times are since the start of
/// the run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct RealAgent {
    /// The agent's name.
    pub name: String,
    /// The agent's most recent address.
    pub address: String,
    /// When the first simulated node accepted the agent.
    pub joined_ns: Nanos,
    /// The agent's newest status on any simulated node, unless a partition explains that status.
    pub status: ObservedStatus,
    /// When the agent got that status.
    pub status_since_ns: Nanos,
    /// The first 1,000 times that the agent was suspected.
    pub suspicions: Vec<RealSuspicion>,
    /// The UDP and TCP payload bytes that the agent sent to simulated nodes, before any loss.
    pub bytes_sent: u64,
    /// The UDP and TCP payload bytes that reached the agent from simulated nodes.
    pub bytes_received: u64,
}

/// One suspicion of a real agent. Each time is when the first simulated node saw it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct RealSuspicion {
    /// When the agent was suspected.
    pub suspected_ns: Nanos,
    /// When the agent was declared dead, if it was.
    pub dead_ns: Option<Nanos>,
    /// When the agent's refutation or rejoin was accepted, if it was.
    pub refuted_ns: Option<Nanos>,
}

/// The outcome of one run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Outcome {
    /// The slots that the timeline events selected.
    pub picks: crate::plan::Picks,
    /// Seed of the run.
    pub seed: u64,
    /// The run's digest, in hexadecimal.
    pub digest: String,
    /// Number of effects in the digest. An effect is an externally observable step, such as sending
    /// a packet or changing a member's state ([`crate::digest`]).
    pub effects: u64,
    /// Simulated time, in nanoseconds.
    pub simulated: Nanos,
    /// Total uptime of all nodes, in nanoseconds. This is the exposure for counters.
    pub exposure: u128,
    /// The timeline occurrences that ran.
    pub happened: Vec<PerformedEntry>,
    /// Trend samples, ordered by metric (in catalog order), then time, then subject.
    pub samples: Vec<Sample>,
    /// Trends with too many samples to list, in catalog order.
    pub histograms: Vec<Histogram>,
    /// The final states of the expectations, by [`Family::name`]. Families without
    /// expectations are omitted.
    pub expectations: BTreeMap<&'static str, Tally>,
    /// The names of the [`Precondition`]s that occurred.
    pub preconditions: BTreeSet<&'static str>,
    /// All applicable counters in catalog order, including those that are 0.
    pub counters: Vec<Counter>,
    /// Gauges in catalog order.
    pub gauges: Vec<Gauge>,
    /// Curves over simulated time.
    pub curves: Vec<Curve>,
    /// Status timelines for up to 8 members that crashed or left.
    pub status_timelines: Vec<StatusTimeline>,
    /// The incidents behind the counters, ordered by metric (in catalog order), then time. The
    /// `report.json` key is `troubles`.
    pub troubles: Vec<Incident>,
    /// The worst problems of each health check, most harmful first.
    pub problems: Vec<Problem>,
    /// A summary of the items omitted from this outcome.
    pub unlisted: Unlisted,
    /// The real agents that joined, or `None` unless the run was in real time.
    pub real_agents: Option<Vec<RealAgent>>,
}

impl Outcome {
    /// Adds to a counter, which is created if necessary.
    pub fn add_count(&mut self, counter: Counter) {
        match self.counters.iter_mut().find(|known| known.metric == counter.metric) {
            Some(known) => known.count += counter.count,
            None => self.counters.push(counter),
        }
    }

    /// Ranks the problems by harm and counts them. Call it again after adding a problem's counter.
    pub fn rank_problems(&mut self) {
        let rank = |name: &str| PROBLEMS.iter().position(|metric| metric.name == name);
        self.problems.sort_by_key(|p| (rank(&p.metric), p.until.is_some(), Reverse(p.duration)));
        self.counters.retain(|counter| counter.metric != &ALL_PROBLEMS);
        let counters = self.counters.iter().filter(|counter| PROBLEMS.contains(&counter.metric));
        let count = counters.map(|counter| counter.count).sum();
        self.counters.push(Counter { metric: &ALL_PROBLEMS, count });
    }

    /// Records a precondition if it `occurred`.
    pub fn add_precondition(&mut self, precondition: Precondition, occurred: bool) {
        self.preconditions.extend(occurred.then_some(precondition.name()));
    }

    /// Adds the final states of a family's expectations.
    pub fn add_expectations(&mut self, family: &Family, tally: Tally) {
        if tally.expected > 0 {
            *self.expectations.entry(family.name).or_default() += tally;
        }
    }
}
