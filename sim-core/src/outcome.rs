//! The outcome of one run: samples, counts, gauges and curves, in a fixed order.
//!
//! It does not depend on wall time, host, path or thread. Reports are made from outcomes and
//! nothing else.

use wavetank_protocol::Nanos;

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
    /// A share between 0 and 1.
    Share,
}

/// What the values of a metric are, and how runs are pooled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum MetricKind {
    /// Samples, some of them missing (infinite); runs are pooled as one set.
    Trend,
    /// A number of events over an exposure, the time that nodes ran; runs are added.
    Counter,
    /// A level per node: mean, least and greatest; runs are weighted by exposure.
    Gauge,
}

/// A metric by name. The catalogue is `crate::metrics::METRICS`; `docs/metrics.md` defines each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Metric {
    /// Name, as used in thresholds and reports, for example `detection.first`.
    pub name: &'static str,
    /// Kind.
    pub kind: MetricKind,
    /// Unit.
    pub unit: Unit,
    /// One sentence of meaning, for help texts and `# HELP` lines.
    pub help: &'static str,
}

/// One sample of a trend.
#[derive(Clone, Debug, PartialEq)]
pub struct Sample {
    /// Metric name.
    pub metric: &'static str,
    /// The occurrence of a timeline entry that it belongs to, by name: the entry's id, followed by
    /// `#1` for the second occurrence, `#2` for the third and so on. Or empty.
    pub occurrence: String,
    /// Name of the node that it is about; or empty.
    pub subject: String,
    /// Name of the node that observed it; or empty.
    pub observer: String,
    /// When it began, in simulated time.
    pub time: Nanos,
    /// The value in the metric's unit; absent: it never happened (infinite).
    pub value: Option<u64>,
}

/// The samples of a trend, if there are too many to keep each with its origin. No value is off by
/// more than 1 in 256; the least and the greatest are exact, and so is the mean but for rounding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Histogram {
    /// Metric name.
    pub metric: &'static str,
    /// Number of samples without a value, because it never happened.
    pub missing: u64,
    /// Ascending values, each with its number of samples.
    pub values: Vec<(u64, u64)>,
}

/// Counts of what a run does not list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Unlisted {
    /// Number of occurrences of timeline entries that are not in [`Outcome::happened`].
    pub happened: u64,
    /// Number of incidents that are not in [`Outcome::troubles`].
    pub troubles: u64,
    /// Entries with changes that have no curve in the outcome, and the number of these changes.
    #[cfg_attr(feature = "serde", serde(default, skip_serializing_if = "Vec::is_empty"))]
    pub curves: Vec<(String, u64)>,
    /// Entries that never came: what they wait for did not happen, or not all knew it in time.
    #[cfg_attr(feature = "serde", serde(default, skip_serializing_if = "Vec::is_empty"))]
    pub absent: Vec<String>,
}

impl Unlisted {
    /// Whether everything is listed.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// A counter of one run. Its exposure is [`Outcome::exposure`].
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Counter {
    /// Metric name.
    pub metric: &'static str,
    /// How many.
    pub count: u64,
}

impl From<(&'static str, u64)> for Counter {
    fn from((metric, count): (&'static str, u64)) -> Self {
        Self { metric, count }
    }
}

/// The levels of a metric in one run: one for each node, or for each periodic sample where the
/// metric is defined by samples.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Gauge {
    /// Metric name.
    pub metric: &'static str,
    /// Number of levels.
    pub count: u64,
    /// Their mean times their number. The mean is weighted by the time that each node ran.
    pub sum: f64,
    /// The lowest level.
    pub min: f64,
    /// The highest level.
    pub max: f64,
}

impl Gauge {
    /// A gauge without levels.
    pub const fn new(metric: &'static str) -> Self {
        Self { metric, count: 0, sum: 0.0, min: 0.0, max: 0.0 }
    }

    /// Adds a level.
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
    /// Which curve: `dissemination`, `detection`, `alive`, `suspect`, `dead`, `bandwidth.gossip`,
    /// ...
    pub curve: &'static str,
    /// The occurrence that it belongs to (as in [`Sample::occurrence`]); empty for curves of the
    /// whole run.
    pub occurrence: String,
    /// The member that crashed, changed or sent the message, as an occurrence may have several;
    /// empty for curves of the whole run.
    pub subject: String,
    /// When that happened; 0 for curves of the whole run.
    pub at: Nanos,
    /// For curves of an occurrence: the number of live, reachable members, which is the full height
    /// of the curve; else 0.
    pub members: u64,
    /// The points by ascending time since [`Self::at`].
    pub points: Vec<(Nanos, f64)>,
}

/// The status that an observer believes a member to have, in a timeline of beliefs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(rename_all = "lowercase"))]
pub enum BelievedStatus {
    /// Not known (never heard of, or dropped).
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

/// The timeline of beliefs about one victim: a member that has crashed or left.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct BeliefTimeline {
    /// The occurrence that stopped the victim (as in [`Sample::occurrence`]).
    #[cfg_attr(feature = "serde", serde(rename = "event"))]
    pub occurrence: String,
    /// The victim's name.
    pub subject: String,
    /// When it stopped.
    #[cfg_attr(feature = "serde", serde(rename = "at_ns"))]
    pub at: Nanos,
    /// A sample of at most 64 observers, in slot order: name and changes of belief, each with its
    /// time since the start of the run. The first one is the belief at `at`. Observers that stop
    /// before all know are left out.
    pub observers: Vec<(String, Vec<(Nanos, BelievedStatus)>)>,
}

/// An incident that a counter counts, such as a false death: which observers held something wrong
/// about a member, and for how long.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Incident {
    /// The counter, such as `false_positives.episodes` or `missed`.
    pub metric: String,
    /// The occurrence that it belongs to (as in [`Sample::occurrence`]); or empty.
    #[cfg_attr(feature = "serde", serde(rename = "event"))]
    pub occurrence: String,
    /// Name of the member that it is about.
    pub subject: String,
    /// When it began.
    #[cfg_attr(feature = "serde", serde(rename = "from_ns"))]
    pub from: Nanos,
    /// When it ended at the last observer; absent: not before the run did.
    #[cfg_attr(feature = "serde", serde(rename = "until_ns"))]
    pub until: Option<Nanos>,
    /// How long the observers held it, added up.
    #[cfg_attr(feature = "serde", serde(rename = "held_ns"))]
    pub held: Nanos,
    /// Number of observers.
    pub count: u64,
    /// The names that they had when it began, at most 32, in slot order.
    pub observers: Vec<String>,
}

/// An occurrence of an entry of the timeline. If the run ended early, the last one has the verb
/// `end`, and the reason in the place of a name. One with the verb `quit` stands for the agents
/// that ended by themselves after they had lost the vote about their names.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct PerformedEntry {
    /// Its name (as in [`Sample::occurrence`]).
    #[cfg_attr(feature = "serde", serde(rename = "event"))]
    pub occurrence: String,
    /// Its verb, as in the scenario file.
    pub verb: String,
    /// When it happened.
    #[cfg_attr(feature = "serde", serde(rename = "at_ns"))]
    pub at: Nanos,
    /// Number of nodes that it acted on.
    pub count: u64,
    /// Names of these nodes, at most 32, in slot order.
    pub nodes: Vec<String>,
}

/// The outcome of one run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Outcome {
    /// Seed of the run.
    pub seed: u64,
    /// Digest of the history, hexadecimal.
    pub digest: String,
    /// Number of effects in the digest: steps that others can observe, such as packets sent and
    /// beliefs changed ([`crate::digest`]).
    pub effects: u64,
    /// Simulated time, in nanoseconds.
    pub simulated: Nanos,
    /// Sum of the times that the nodes ran, in nanoseconds: the exposure of counters.
    pub exposure: u128,
    /// What the timeline did: occurrences of its entries.
    pub happened: Vec<PerformedEntry>,
    /// Samples of trends, ordered by metric (catalogue order), then time, then subject.
    pub samples: Vec<Sample>,
    /// Trends with too many samples to list, in catalogue order.
    pub histograms: Vec<Histogram>,
    /// Greatest error of the ranks of `dissemination.t50` to `.t999`, as a share of the live,
    /// reachable members. It comes from nodes that stopped while a change spread to more than 1024
    /// others; 0: all are exact.
    pub rank_error: f64,
    /// Counters in catalogue order: all that apply, also those that are 0.
    pub counters: Vec<Counter>,
    /// Gauges in catalogue order.
    pub gauges: Vec<Gauge>,
    /// Curves.
    pub curves: Vec<Curve>,
    /// Timelines of beliefs, for at most 8 victims.
    pub beliefs: Vec<BeliefTimeline>,
    /// The incidents behind the counters, by metric in catalogue order, then by time. `report.json`
    /// calls them `troubles`.
    pub troubles: Vec<Incident>,
    /// Counts of what is not listed here.
    pub unlisted: Unlisted,
}
