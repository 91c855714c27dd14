//! Recomputes metrics of a run from its trace. [`campaign::covered`] says which ones.
//!
//! This code follows `docs/metrics.md` and `docs/trace.md` and shares no code with the simulator's
//! metrics, so the two agree only if both match the documentation. It is intended for small
//! clusters and is not optimized. Each metric family has its own file and reads the trace line by
//! line.
//!
//! [`World`] tracks which nodes are running, their views and their connectivity. Each
//! `MetricFamily` receives a line after the world has applied it, and adds its metrics to the
//! [`Recount`].

mod application_scenarios;
mod apps;
pub mod campaign;
mod changes;
mod compare;
mod consul;
mod consul_scenarios;
mod convergence;
mod counts;
mod deadlines;
mod endpoints;
mod events;
mod false_positives;
mod gauges;
mod incidents;
mod line;
mod members;
mod membership;
mod periodic;
mod queries;
mod random_scenarios;
mod recovery;
mod spread;
mod time_series;
mod world;

pub use compare::differences;
pub use line::Line;
pub use spread::State;
pub use world::{Node, Record, World};

use std::collections::BTreeMap;

/// One sample of a metric, such as a detection time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Sample {
    /// The metric name.
    pub metric: &'static str,
    /// The start time, in nanoseconds.
    pub time: u64,
    /// The node that the sample is about.
    pub subject: String,
    /// The observing node.
    pub observer: String,
    /// The timeline event occurrence, as named in reports.
    pub event: String,
    /// The duration in nanoseconds, or `None` if it never happened.
    pub value: Option<u64>,
}

/// A time series for one event or for the whole cluster.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Curve {
    /// The curve name.
    pub name: &'static str,
    /// The timeline event occurrence, or empty if there is none.
    pub event: String,
    /// The member that the curve is about, or empty for cluster-wide curves.
    pub subject: String,
    /// The start time, in nanoseconds.
    pub began: u64,
    /// Number of nodes that the curve can reach; 0 for curves of the whole cluster.
    pub members: u64,
    /// Time since the event or the start of the run, and the value from then on.
    pub points: Vec<(u64, f64)>,
}

/// The metrics computed from a trace.
#[derive(Clone, Debug, Default)]
pub struct Recount {
    /// Single measurements, such as detection times.
    pub samples: Vec<Sample>,
    /// Counters.
    pub counters: BTreeMap<&'static str, u64>,
    /// Gauge values for each node, sample or pair, with their weights in the mean.
    pub gauges: BTreeMap<&'static str, Vec<(f64, f64)>>,
    /// Curves that must match the outcome point by point.
    pub curves: Vec<Curve>,
    /// Cluster-wide values, as pairs of a time and the new value.
    pub series: BTreeMap<&'static str, Vec<(u64, f64)>>,
    /// Bytes sent by traffic type, as pairs of a time and a byte count.
    pub loads: BTreeMap<&'static str, Vec<(u64, u64)>>,
    /// The number of expectations, by family and final state.
    pub expectations: BTreeMap<(&'static str, State), u64>,
    /// Incidents.
    pub incidents: incidents::Incidents,
    /// Total uptime of all nodes, in nanoseconds.
    pub exposure: u128,
    /// Whether the run has services or locks. Then only their metrics are recomputed.
    pub has_catalog: bool,
}

impl Recount {
    fn count(&mut self, metric: &'static str, more: u64) {
        *self.counters.entry(metric).or_default() += more;
    }

    fn expectation(&mut self, family: &'static str, state: State) {
        *self.expectations.entry((family, state)).or_default() += 1;
    }
}

/// Metrics that are computed together. Traffic lines go only to the first two families and bypass
/// the world.
trait MetricFamily {
    /// Advances to `time`. The world is unchanged until then.
    fn advance_to(&mut self, _world: &World, _time: u64, _recount: &mut Recount) {}

    /// Handles a line. The world has already applied it, unless it is a traffic line.
    fn line(&mut self, world: &World, line: &Line, recount: &mut Recount);

    /// Handles the end of the run.
    fn end(&mut self, _world: &World, _recount: &mut Recount) {}
}

/// Number of leading families that count UDP and TCP traffic.
const TRAFFIC_FAMILIES: usize = 2;

/// Computes the metrics for a complete trace.
///
/// # Panics
///
/// Panics if the text is not a valid trace.
pub fn recount(trace: &str) -> Recount {
    let mut world = World::default();
    let mut recount = Recount::default();
    let mut families: Vec<Box<dyn MetricFamily>> = vec![
        Box::<counts::Counts>::default(),
        Box::<gauges::Gauges>::default(),
        Box::<membership::Membership>::default(),
        Box::<false_positives::FalsePositives>::default(),
        Box::<changes::Changes>::default(),
        Box::<convergence::Convergence>::default(),
        Box::<recovery::Recovery>::default(),
        Box::<members::Members>::default(),
        Box::<events::Events>::default(),
        Box::<queries::Queries>::default(),
        Box::<apps::Apps>::default(),
        Box::<endpoints::Endpoints>::default(),
        Box::<periodic::PeriodicSamples>::default(),
        Box::<time_series::TimeSeries>::default(),
    ];
    recount.has_catalog = trace.lines().next().is_some_and(|run| Line::read(run).has("services"));
    if recount.has_catalog {
        families = vec![Box::<consul::Consul>::default()];
    }
    let mut lines = trace.lines();
    while let Some(line) = lines.next().map(Line::read) {
        // Nearly all lines are traffic, which only these two need.
        if matches!(line.kind(), "sent" | "lost" | "stream") {
            families
                .iter_mut()
                .take(TRAFFIC_FAMILIES)
                .for_each(|f| f.line(&world, &line, &mut recount));
            continue;
        }
        if line.time > world.now {
            for family in &mut families {
                family.advance_to(&world, line.time, &mut recount);
            }
        }
        world.apply(&line);
        if line.is("script", "set-config") {
            let is_caused = |next: &Line| next.time == line.time && next.kind() != "script";
            let mut caused = lines.clone().map(Line::read).take_while(is_caused);
            world.changes_partitions = caused.any(|next| next.has("apart"));
        }
        if line.is("process", "stopped") {
            recount.incidents.remove_observer(line.slot(), line.time, |_, _| true);
        }
        for family in &mut families {
            family.line(&world, &line, &mut recount);
        }
    }
    let end = world.duration;
    for family in &mut families {
        family.advance_to(&world, end, &mut recount);
    }
    (world.now, world.has_ended) = (end, true);
    for family in &mut families {
        family.end(&world, &mut recount);
    }
    recount.incidents.end(&world);
    recount.samples.sort();
    recount
}
