//! The data of the plots, collected from a report.

use std::collections::{BTreeMap, BTreeSet};

use wavetank_protocol::{Nanos, formulas::suspicion_limits};
use wavetank_sim_core::{
    metrics::{self, Metric},
    net::mean_loss,
    outcome::{Incident, PerformedEntry},
    plan::{Action, AppAction, Entry, PathFault, Plan, RepeatInterval},
};

use crate::{
    report::dissemination::Curves,
    report::{Report, Run, RunMetric},
    stages::Stages,
};

/// More annotations than this would hide the curves.
const MAX_COMMON_ENTRIES: usize = 12;

/// Optional values from the plan that plots show but reports do not contain.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PlanFacts {
    /// The parameters for the formula from Serf's former convergence simulator.
    pub convergence_formula: Option<ConvergenceFormula>,
    /// The minimum and maximum suspicion timeout of any node, in nanoseconds.
    pub suspicion: Option<(Nanos, Nanos)>,
    /// The partition's duration in nanoseconds, if the timeline has exactly one partition and no
    /// other event that blocks traffic.
    pub partition_duration: Option<Nanos>,
    /// The timeline events that are faults or change the cluster, by ID.
    pub faults: BTreeMap<String, FaultLength>,
}

/// How long a timeline event lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultLength {
    /// The event takes no time, or an unknown time.
    Instant,
    /// The event starts processes.
    Start,
    /// The event lasts for this many nanoseconds.
    For(Nanos),
    /// The event lasts until its nodes start again.
    UntilStart,
    /// The event lasts until the end of the run.
    RestOfRun,
}

impl FaultLength {
    /// Returns `None` for an event that only sends a message.
    fn of(entry: &Entry) -> Option<Self> {
        Some(match (&entry.action, entry.duration) {
            (Action::Update { .. }, _) => return None,
            (action, None) if action.is_condition() => Self::RestOfRun,
            (action, Some(length)) if action.is_condition() => Self::For(length),
            (action, _) if action.starts_processes() => Self::Start,
            (Action::Crash { .. }, length) => length.map_or(Self::UntilStart, Self::For),
            (Action::App { what, .. }, _) if is_message(what) => return None,
            (Action::Serf { .. }, _) if !entry.action.changes_cluster() => return None,
            _ => Self::Instant,
        })
    }
}

const fn is_message(action: &AppAction) -> bool {
    matches!(action, AppAction::Broadcast { .. } | AppAction::Send { .. })
}

impl PlanFacts {
    /// Extracts the facts from a plan, using the settings of the first initially running group and
    /// the loss of the default link.
    pub fn from_plan(plan: &Plan) -> Self {
        let running = |g: &&wavetank_sim_core::plan::Group| !g.stopped;
        let Some(group) = plan.cluster.groups.iter().find(running) else { return Self::default() };
        let Some(config) = plan.cluster.configs.get(usize::from(group.config)) else {
            return Self::default();
        };
        let nodes: u32 = plan.cluster.groups.iter().filter(running).map(|g| g.nodes).sum();
        let formula = ConvergenceFormula {
            nodes: u64::from(nodes),
            fanout: config.gossip_nodes,
            interval: config.gossip_interval,
            loss: mean_loss(&plan.network.default.loss),
        };
        let fault = |entry: &Entry| Some((entry.id.clone(), FaultLength::of(entry)?));
        let gossips = config.gossip_interval > 0 && config.gossip_nodes > 0;
        Self {
            faults: plan.timeline.iter().filter_map(fault).collect(),
            partition_duration: only_partition_duration(plan),
            convergence_formula: gossips.then_some(formula),
            suspicion: suspicion_range(plan, nodes),
        }
    }
}

/// Returns the minimum and maximum suspicion timeout for a cluster that starts with `running`
/// nodes. Accounts for per-group settings, configuration changes and nodes that join later.
fn suspicion_range(plan: &Plan, running: u32) -> Option<(Nanos, Nanos)> {
    let cluster = &plan.cluster;
    let mut settings: BTreeSet<u16> = cluster.groups.iter().map(|group| group.config).collect();
    for entry in &plan.timeline {
        if let Action::SetConfig { new_configs, .. } = &entry.action {
            let changed = settings.iter().map(|&config| new_configs[usize::from(config)]);
            settings.extend(changed.collect::<Vec<_>>());
        }
    }
    let configs = settings.into_iter().map(|config| &cluster.configs[usize::from(config)]);
    let limits = configs.filter(|config| config.probe_interval > 0).flat_map(|config| {
        [running, cluster.simulated_slots()].map(|n| suspicion_limits(config, n))
    });
    let ranges = limits.map(|limits| (limits.min, limits.longest()));
    ranges.reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)))
}

/// Returns the duration of the only partition. Returns `None` if other events or an overlapping
/// repeat could extend it.
fn only_partition_duration(plan: &Plan) -> Option<Nanos> {
    let can_partition = |entry: &&Entry| match &entry.action {
        Action::Partition { .. } | Action::Block { .. } | Action::BadAddress { .. } => true,
        Action::Fault { fault: PathFault::Loss(loss), .. } => mean_loss(loss) >= 1.0,
        _ => false,
    };
    let partitions: Vec<&Entry> = plan.timeline.iter().filter(can_partition).collect();
    let [Entry { action: Action::Partition { .. }, duration, repeat, .. }] = partitions[..] else {
        return None;
    };
    let is_apart = match repeat.map(|repeat| repeat.every) {
        None => true,
        Some(RepeatInterval::Fixed(every)) => Some(every) > *duration,
        Some(RepeatInterval::Poisson(_)) => false,
    };
    duration.filter(|_| is_apart)
}

/// The formula of Serf's former convergence simulator, which has neither latency nor a retransmit
/// limit.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ConvergenceFormula {
    /// Number of nodes.
    pub nodes: u64,
    /// The number of gossip targets per interval.
    pub fanout: u32,
    /// The gossip interval in nanoseconds. Must be positive.
    pub interval: Nanos,
    /// The fraction of packets lost.
    pub loss: f64,
}

impl ConvergenceFormula {
    /// Returns the fraction of nodes reached after `after` nanoseconds.
    pub fn share(&self, after: f64) -> f64 {
        let spread = f64::from(self.fanout) * (1.0 - self.loss) / 2.0;
        let rounds = after / self.interval as f64;
        1.0 / (1.0 + (self.nodes as f64 + 1.0) * libm::exp(-spread * rounds))
    }

    /// Returns the time in nanoseconds to reach this fraction of nodes, or infinity if it is never
    /// reached.
    pub fn time(&self, share: f64) -> f64 {
        let spread = f64::from(self.fanout) * (1.0 - self.loss) / 2.0;
        let odds = (1.0 / share - 1.0) / (self.nodes as f64 + 1.0);
        -libm::log(odds) / spread * self.interval as f64
    }
}

/// One curve of one run over simulated time.
#[derive(Clone, Debug, PartialEq)]
pub struct Series<'a> {
    /// When the run ended.
    pub end: Nanos,
    /// Nanoseconds since the start of the run, and the value from then on.
    pub points: &'a [(Nanos, f64)],
}

/// A step function: pairs of a time and the value from that time on.
pub type Points = Vec<(Nanos, f64)>;

/// The input data for all plots of a report.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Inputs<'a> {
    /// Facts of the plan.
    pub plan_facts: PlanFacts,
    /// The number of runs.
    pub runs: usize,
    /// The longest run, in nanoseconds.
    pub simulated: Nanos,
    /// The dissemination curve over all messages and runs.
    pub pooled: Option<Curves>,
    /// The stages of DNS staleness.
    pub(super) stages: Option<Stages>,
    /// The lock contenders in the worst run.
    pub(super) locks: Option<super::Locks<'a>>,
    /// The servers' roles in the worst run.
    pub(super) roles: Option<super::roles::Roles<'a>>,
    /// Sorted samples of `detection.first`. Missing samples are infinite and sort last.
    pub detection_first: Vec<Option<Nanos>>,
    /// Sorted samples of `detection.all`, with missing samples last.
    pub detection_all: Vec<Option<Nanos>>,
    /// Sorted samples of `reconnect.time`, with missing samples last.
    pub reconnects: Vec<Option<Nanos>>,
    /// Each run's end time and number of running nodes marked dead over time.
    pub false_positives: Vec<(Nanos, Points)>,
    /// Whether some false positives are not plotted, because a run lists only the worst ones.
    pub has_unlisted_false_positives: bool,
    /// Curves over the whole run, by name.
    pub curves: BTreeMap<String, Vec<Series<'a>>>,
    /// The time and action of each timeline event to annotate in plots of the whole run.
    pub common_entries: Vec<(f64, String)>,
}

impl<'a> Inputs<'a> {
    /// Collects the plot data from a report.
    pub fn new(report: &'a Report, plan_facts: PlanFacts) -> Self {
        let seed = report.worst_incident().map(|(seed, _)| seed);
        // Nodes that learn of a restart by joining leave nothing to plot.
        let takes_time = |all: &Curves| all.curves.iter().any(|curve| curve.points.len() > 1);
        let mut inputs = Self {
            plan_facts,
            pooled: report.dissemination().filter(takes_time),
            stages: Stages::new([(report.scenario.name.clone(), report)]),
            locks: super::Locks::new(report),
            roles: super::roles::Roles::new(report, seed),
            runs: report.runs.len(),
            simulated: report.runs.iter().map(|r| r.simulated_ns).max().unwrap_or(0),
            detection_first: samples(report, &metrics::DETECTION_FIRST),
            detection_all: samples(report, &metrics::DETECTION_ALL),
            reconnects: samples(report, &metrics::RECONNECT_TIME),
            false_positives: report
                .runs
                .iter()
                .map(|run| (run.simulated_ns, held_dead(run)))
                .collect(),
            has_unlisted_false_positives: report.runs.iter().any(|run| {
                run.count(&metrics::FALSE_POSITIVES) > Some(false_positives(run).count() as u64)
            }),
            common_entries: common_entries(report),
            ..Self::default()
        };
        let ends: BTreeMap<_, _> = report.runs.iter().map(|r| (r.seed, r.simulated_ns)).collect();
        for (name, curves) in &report.curves {
            for curve in curves.iter().filter(|curve| curve.occurrence.is_empty()) {
                let end = ends.get(&curve.seed).copied().unwrap_or(inputs.simulated);
                let series = Series { end, points: &curve.points };
                inputs.curves.entry(name.clone()).or_default().push(series);
            }
        }
        inputs
    }

    /// Returns a curve's series, one per run. Empty if the curve does not exist.
    pub(super) fn curve(&self, name: &str) -> &[Series<'a>] {
        self.curves.get(name).map_or(&[], Vec::as_slice)
    }

    /// Whether some run of a curve ended before the longest.
    pub(super) fn has_early_end(&self, name: &str) -> bool {
        self.curve(name).iter().any(|series| series.end < self.simulated)
    }

    /// Whether a curve was anything but 0 in any run.
    pub(super) fn is_ever_nonzero(&self, name: &str) -> bool {
        self.curve(name).iter().any(|s| s.points.iter().any(|p| p.1 != 0.0))
    }
}

fn samples(report: &Report, metric: &Metric) -> Vec<Option<Nanos>> {
    let runs = report.runs.iter().filter_map(|r| r.metrics.get(metric.name));
    let mut values: Vec<_> = runs.flat_map(RunMetric::samples).collect();
    values.sort_unstable_by_key(|v| v.unwrap_or(u64::MAX));
    values
}

/// Returns the false positives that a run lists.
fn false_positives(run: &Run) -> impl Iterator<Item = &Incident> {
    run.troubles.iter().filter(|incident| incident.metric == metrics::FALSE_POSITIVES.name)
}

/// Returns the number of running nodes marked dead by at least one node, over time.
fn held_dead(run: &Run) -> Vec<(Nanos, f64)> {
    let mut steps: Vec<(Nanos, f64)> = false_positives(run)
        .flat_map(|case| [Some((case.from, 1.0)), case.until.map(|until| (until, -1.0))])
        .flatten()
        .collect();
    steps.sort_by(|a, b| a.0.cmp(&b.0).then(b.1.total_cmp(&a.1)));
    let mut held = 0.0;
    let sum = steps.into_iter().map(|(at, by)| {
        held += by;
        (at, held)
    });
    std::iter::once((0, 0.0)).chain(sum).collect()
}

/// Returns the timeline events that occurred at the same time in all runs. An event with a random
/// time would be misplaced for all but one run.
fn common_entries(report: &Report) -> Vec<(f64, String)> {
    let Some((first, rest)) = report.runs.split_first() else { return Vec::new() };
    let rest: Vec<BTreeSet<(&str, Nanos)>> = rest
        .iter()
        .map(|r| r.happened.iter().map(|h| (h.occurrence.as_str(), h.at)).collect())
        .collect();
    let everywhere =
        |h: &&PerformedEntry| rest.iter().all(|r| r.contains(&(h.occurrence.as_str(), h.at)));
    let mut shared: Vec<_> = first.happened.iter().filter(everywhere).collect();
    if shared.len() > MAX_COMMON_ENTRIES {
        // Repetitions have `#n` in their names.
        shared.retain(|h| !h.occurrence.contains('#'));
        shared.truncate(MAX_COMMON_ENTRIES);
    }
    shared.into_iter().map(|h| (h.at as f64, h.action.clone())).collect()
}
