//! All metrics of a run, computed again from its trace alone.
//!
//! This code follows `docs/metrics.md` and `docs/trace.md` and shares nothing with the simulator's
//! own metrics, so the two agree only if both do what the documents say. It is made for small
//! clusters and not for speed: each family of metrics is a file that reads the history line by
//! line.
//!
//! [`World`] knows which nodes run, what they believe, and between which of them datagrams pass. A
//! `MetricFamily` gets the lines after the world has applied them, and adds its metrics to the
//! [`Recount`].

mod application_scenarios;
mod apps;
mod beliefs;
pub mod campaign;
mod changes;
mod compare;
mod counts;
mod endpoints;
mod events;
mod false_positives;
mod gauges;
mod incidents;
mod line;
mod members;
mod periodic;
mod queries;
mod random_scenarios;
mod recovery;
mod spread;
mod time_series;
mod world;

pub use compare::differences;
pub use line::Line;
pub use world::{Node, Record, World};

use std::collections::BTreeMap;

/// A sample of a metric that is made of single measurements, such as detection times.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Sample {
    /// The metric.
    pub metric: &'static str,
    /// When it began.
    pub time: u64,
    /// The node that it is about.
    pub subject: String,
    /// The node that observed it.
    pub observer: String,
    /// The occurrence of the timeline, as reports name it.
    pub event: String,
    /// How long it took; absent: it never happened.
    pub value: Option<u64>,
}

/// A curve of an event, or of the whole cluster over time.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Curve {
    /// Which curve.
    pub name: &'static str,
    /// The occurrence of the timeline; empty: none.
    pub event: String,
    /// The member that it is about; empty for curves of the whole cluster.
    pub subject: String,
    /// When it began.
    pub began: u64,
    /// Number of nodes that the curve can reach; 0 for curves of the whole cluster.
    pub members: u64,
    /// Time since the event or the start of the run, and the value from then on.
    pub points: Vec<(u64, f64)>,
}

/// The metrics of a trace.
#[derive(Clone, Debug, Default)]
pub struct Recount {
    /// Single measurements, such as detection times.
    pub samples: Vec<Sample>,
    /// Counters.
    pub counters: BTreeMap<&'static str, u64>,
    /// Gauges: a level for each node, sample or pair, and its weight in the mean.
    pub gauges: BTreeMap<&'static str, Vec<(f64, f64)>>,
    /// Curves that the outcome has point by point.
    pub curves: Vec<Curve>,
    /// Levels of the whole cluster at each change: time, and the level from then on.
    pub series: BTreeMap<&'static str, Vec<(u64, f64)>>,
    /// Bytes sent, by traffic: time and number of bytes.
    pub loads: BTreeMap<&'static str, Vec<(u64, u64)>>,
    /// Incidents.
    pub incidents: incidents::Incidents,
    /// Sum of the times that the nodes ran.
    pub exposure: u128,
}

impl Recount {
    fn count(&mut self, metric: &'static str, more: u64) {
        *self.counters.entry(metric).or_default() += more;
    }
}

/// Metrics that are computed together. Lines of traffic go only to the first two families, and not
/// to the world.
trait MetricFamily {
    /// Time advances to `time`; until then the world was as it is.
    fn advance_to(&mut self, _world: &World, _time: u64, _recount: &mut Recount) {}

    /// A line was read. The world has applied it, unless it is about traffic.
    fn line(&mut self, world: &World, line: &Line, recount: &mut Recount);

    /// The run is over.
    fn end(&mut self, _world: &World, _recount: &mut Recount) {}
}

/// The first two families are those that count datagrams and streams.
const TRAFFIC_FAMILIES: usize = 2;

/// Computes the metrics of a whole trace.
///
/// # Panics
///
/// If the text is no trace.
pub fn recount(trace: &str) -> Recount {
    let mut world = World::default();
    let mut recount = Recount::default();
    let mut families: Vec<Box<dyn MetricFamily>> = vec![
        Box::<counts::Counts>::default(),
        Box::<gauges::Gauges>::default(),
        Box::<beliefs::Beliefs>::default(),
        Box::<false_positives::FalsePositives>::default(),
        Box::<changes::Changes>::default(),
        Box::<recovery::Recovery>::default(),
        Box::<members::Members>::default(),
        Box::<events::Events>::default(),
        Box::<queries::Queries>::default(),
        Box::<apps::Apps>::default(),
        Box::<endpoints::Endpoints>::default(),
        Box::<periodic::PeriodicSamples>::default(),
        Box::<time_series::TimeSeries>::default(),
    ];
    let mut lines = trace.lines();
    while let Some(line) = lines.next().map(Line::read) {
        // Nearly all lines are traffic, which only these two need.
        if matches!(line.kind(), "sent" | "lost" | "stream") {
            families[..TRAFFIC_FAMILIES]
                .iter_mut()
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
            world.changes_cuts = caused.any(|next| next.has("apart"));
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
