//! The data of the plots, collected from a report.

use std::collections::{BTreeMap, BTreeSet};

use wavetank_protocol::{Nanos, formulas::suspicion_limits};
use wavetank_sim_core::{
    net::mean_loss,
    outcome::{BeliefTimeline, Incident, PerformedEntry},
    plan::{Action, Entry, PathFault, Plan, RepeatInterval},
};

use crate::report::{Report, Run, RunMetric};

const FALSE_POSITIVES: &str = "false_positives.episodes";

/// More annotations than this would hide the curves.
const MAX_COMMON_ENTRIES: usize = 12;

/// Facts of a plan that plots show beside the results, and that reports do not contain. All are
/// optional.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PlanFacts {
    /// What the closed formula of Serf's former convergence simulator needs.
    pub convergence_formula: Option<ConvergenceFormula>,
    /// Least and greatest suspicion time of any member, in nanoseconds.
    pub suspicion: Option<(Nanos, Nanos)>,
    /// How long the cluster is partitioned, if the timeline has one partition and no other cut.
    pub partition_duration: Option<Nanos>,
}

impl PlanFacts {
    /// The facts of a plan, with the settings of the first group that runs from the start and the
    /// loss of the default link.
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
            failed: 0.0,
        };
        let gossips = config.gossip_interval > 0 && config.gossip_nodes > 0;
        Self {
            partition_duration: only_partition_duration(plan),
            convergence_formula: gossips.then_some(formula),
            suspicion: suspicion_range(plan, nodes),
        }
    }
}

/// The least and the greatest suspicion time in a cluster of which `running` nodes run at first:
/// settings may differ or change, and the others may join.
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
    let limits = configs
        .filter(|config| config.probe_interval > 0)
        .flat_map(|config| [running, cluster.slots()].map(|n| suspicion_limits(config, n)));
    let ranges = limits.map(|limits| (limits.min, limits.longest()));
    ranges.reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)))
}

/// How long the only partition lasts. With other cuts, or with the next occurrence, it could last
/// longer than its entry says.
fn only_partition_duration(plan: &Plan) -> Option<Nanos> {
    let can_cut = |entry: &&Entry| match &entry.action {
        Action::Partition { .. } | Action::Block { .. } => true,
        Action::Fault { fault: PathFault::Loss(loss), .. } => mean_loss(loss) >= 1.0,
        _ => false,
    };
    let cuts: Vec<&Entry> = plan.timeline.iter().filter(can_cut).collect();
    let [Entry { action: Action::Partition { .. }, duration, repeat, .. }] = cuts[..] else {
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
    /// Targets of a gossip tick.
    pub fanout: u32,
    /// Gossip period, in nanoseconds; above 0.
    pub interval: Nanos,
    /// Share of datagrams lost.
    pub loss: f64,
    /// Share of nodes failed.
    pub failed: f64,
}

impl ConvergenceFormula {
    /// The share that knows after a time in nanoseconds.
    pub fn share(&self, after: f64) -> f64 {
        let spread = f64::from(self.fanout) * (1.0 - self.loss) * (1.0 - self.failed) / 2.0;
        let rounds = after / self.interval as f64;
        1.0 / (1.0 + (self.nodes as f64 + 1.0) * libm::exp(-spread * rounds))
    }

    /// The time in nanoseconds until it says that this share knows; infinite if never.
    pub fn time(&self, share: f64) -> f64 {
        let spread = f64::from(self.fanout) * (1.0 - self.loss) * (1.0 - self.failed) / 2.0;
        let odds = (1.0 / share - 1.0) / (self.nodes as f64 + 1.0);
        -libm::log(odds) / spread * self.interval as f64
    }
}

/// How one change spread in one run.
#[derive(Clone, Debug, PartialEq)]
pub struct SpreadCurve<'a> {
    /// Seed of the run.
    pub seed: u64,
    /// How long the run went on after the change.
    pub time_left: Nanos,
    /// How many live, reachable members there were.
    pub members: u64,
    /// Nanoseconds since the change, and how many members have it from then on.
    pub points: &'a [(Nanos, f64)],
}

/// One curve of one run over simulated time.
#[derive(Clone, Debug, PartialEq)]
pub struct Series<'a> {
    /// Seed of the run.
    pub seed: u64,
    /// When the run ended.
    pub end: Nanos,
    /// Nanoseconds since the start of the run, and the value from then on.
    pub points: &'a [(Nanos, f64)],
}

/// Times, and the value from each on.
pub type Points = Vec<(Nanos, f64)>;

/// A performed timeline entry that has the same time in every run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommonEntry {
    /// Its time.
    pub at: Nanos,
    /// Its verb.
    pub label: String,
}

/// Everything the plots show.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Inputs<'a> {
    /// Facts of the plan.
    pub plan_facts: PlanFacts,
    /// How many runs.
    pub runs: usize,
    /// The longest run, in nanoseconds.
    pub simulated: Nanos,
    /// Per timeline entry that changed something: how it spread, a line per occurrence and run.
    pub dissemination: BTreeMap<String, Vec<SpreadCurve<'a>>>,
    /// Per timeline entry by which an application spreads something: who had it.
    pub messages: BTreeMap<String, Vec<SpreadCurve<'a>>>,
    /// Per timeline entry that sent user events: how they were heard.
    pub events: BTreeMap<String, Vec<SpreadCurve<'a>>>,
    /// Per timeline entry that asked: how the queries were heard.
    pub queries: BTreeMap<String, Vec<SpreadCurve<'a>>>,
    /// Per timeline entry that asked: how the acks came in.
    pub acks: BTreeMap<String, Vec<SpreadCurve<'a>>>,
    /// Per timeline entry that crashed nodes: how the news of each crash spread.
    pub detection: BTreeMap<String, Vec<SpreadCurve<'a>>>,
    /// Per timeline entry, how many of its changes have no curve.
    pub undrawn: BTreeMap<&'a str, u64>,
    /// Samples of `detection.first`, ascending; absent ones are infinite and last.
    pub detection_first: Vec<Option<Nanos>>,
    /// Samples of `detection.all`, likewise.
    pub detection_all: Vec<Option<Nanos>>,
    /// Samples of `reconnect.time`, likewise.
    pub reconnects: Vec<Option<Nanos>>,
    /// Seed and end of each run, and how many running members somebody held dead, from each time
    /// on.
    pub false_positives: Vec<(u64, Nanos, Points)>,
    /// Whether there were more false deaths than those, as a run lists only the worst.
    pub has_unlisted_false_positives: bool,
    /// The first run's seed, and what its nodes believed about those that crashed or left.
    pub beliefs: (u64, &'a [BeliefTimeline]),
    /// Curves over the whole run, by name.
    pub curves: BTreeMap<String, Vec<Series<'a>>>,
    /// The entries that are annotated in plots over the whole run.
    pub common_entries: Vec<CommonEntry>,
}

impl<'a> Inputs<'a> {
    /// The data of a report's plots.
    pub fn new(report: &'a Report, plan_facts: PlanFacts) -> Self {
        let mut inputs = Self {
            plan_facts,
            runs: report.runs.len(),
            simulated: report.runs.iter().map(|r| r.simulated_ns).max().unwrap_or(0),
            detection_first: samples(report, "detection.first"),
            detection_all: samples(report, "detection.all"),
            reconnects: samples(report, "reconnect.time"),
            beliefs: report.runs.first().map_or((0, &[][..]), |r| (r.seed, &r.beliefs[..])),
            false_positives: report
                .runs
                .iter()
                .map(|run| (run.seed, run.simulated_ns, held_dead(run)))
                .collect(),
            has_unlisted_false_positives: report.runs.iter().any(|run| {
                let count = run.metrics.get(FALSE_POSITIVES);
                matches!(count, Some(RunMetric::Count(n)) if *n > false_positives(run).count() as u64)
            }),
            common_entries: common_entries(report),
            ..Self::default()
        };
        for (entry, count) in report.runs.iter().flat_map(|r| &r.unlisted.curves) {
            *inputs.undrawn.entry(entry).or_default() += count;
        }
        let ends: BTreeMap<_, _> = report.runs.iter().map(|r| (r.seed, r.simulated_ns)).collect();
        for (name, curve) in
            report.curves.iter().flat_map(|(name, all)| all.iter().map(|c| (name.as_str(), c)))
        {
            let (seed, points) = (curve.seed, curve.points.as_slice());
            let end = ends.get(&seed).copied().unwrap_or(inputs.simulated);
            let map = match name {
                _ if curve.occurrence.is_empty() => {
                    inputs.curves.entry(name.into()).or_default().push(Series {
                        seed,
                        end,
                        points,
                    });
                    continue;
                }
                "dissemination" => &mut inputs.dissemination,
                "detection" => &mut inputs.detection,
                "broadcast" | "silence" | "direct" | "ring" | "endpoint" => &mut inputs.messages,
                "event" => &mut inputs.events,
                "query" => &mut inputs.queries,
                "query.acks" => &mut inputs.acks,
                _ => continue,
            };
            let entry = curve
                .occurrence
                .split_once('#')
                .map_or(curve.occurrence.as_str(), |(entry, _)| entry);
            map.entry(entry.into()).or_default().push(SpreadCurve {
                seed,
                time_left: end.saturating_sub(curve.at_ns),
                members: curve.members,
                points,
            });
        }
        inputs
    }

    /// The runs of a curve, or none.
    pub(super) fn curve(&self, name: &str) -> &[Series<'a>] {
        self.curves.get(name).map_or(&[], Vec::as_slice)
    }

    /// Whether some run of a curve ended before the longest.
    pub(super) fn has_early_end(&self, name: &str) -> bool {
        self.curve(name).iter().any(|series| series.end < self.simulated)
    }

    /// The greatest value of a curve in any run.
    pub(super) fn peak(&self, name: &str) -> f64 {
        let points = self.curve(name).iter().flat_map(|series| series.points);
        points.map(|point| point.1).fold(0.0, f64::max)
    }

    /// Whether a curve was anything but 0 in any run.
    pub(super) fn is_ever_nonzero(&self, name: &str) -> bool {
        self.curve(name).iter().any(|s| s.points.iter().any(|p| p.1 != 0.0))
    }
}

fn samples(report: &Report, metric: &str) -> Vec<Option<Nanos>> {
    let runs = report.runs.iter().filter_map(|r| r.metrics.get(metric));
    let mut values: Vec<_> = runs.flat_map(RunMetric::samples).collect();
    values.sort_unstable_by_key(|v| v.unwrap_or(u64::MAX));
    values
}

/// The false deaths that a run lists.
fn false_positives(run: &Run) -> impl Iterator<Item = &Incident> {
    run.troubles.iter().filter(|incident| incident.metric == FALSE_POSITIVES)
}

/// How many running members somebody held dead, from each time on.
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

/// The entries that were performed at the same time in all runs; random times would be right for
/// only one of them.
fn common_entries(report: &Report) -> Vec<CommonEntry> {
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
    shared.into_iter().map(|h| CommonEntry { at: h.at, label: h.verb.clone() }).collect()
}
