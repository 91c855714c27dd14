//! Compares simulated and measured counts for packet loss, paused nodes, partitions and bandwidth.

use std::fmt::Write as _;

use rayon::prelude::*;
use wavetank_protocol::{Time, member::Status, swim::Event, time::SECOND};
use wavetank_scenarios::{Overrides, Source, load};
use wavetank_sim_core::{
    Slot,
    cluster::Simulation,
    metrics::Counts,
    outcome::Outcome,
    plan::Plan,
    watch::{self, EventContext, Watch},
};

use super::{
    stats,
    table::{Criterion, Row},
    trials::{BEGIN, scenario_head},
};

/// A membership callback that an application received about another member.
#[derive(Clone, Copy, Debug)]
pub struct MembershipEvent {
    /// The time of the callback.
    pub at: Time,
    /// The slot of the application's node.
    pub observer: Slot,
    /// The slot of the other member.
    pub subject: Slot,
}

/// The leave and join callbacks that applications received.
#[derive(Clone, Debug, Default)]
pub struct MembershipEvents {
    /// Leave callbacks.
    pub deaths: Vec<MembershipEvent>,
    /// Join callbacks for members that were dead or unknown.
    pub joins: Vec<MembershipEvent>,
    /// When the partition began.
    pub began: Option<Time>,
}

impl Watch for MembershipEvents {
    fn event(&mut self, context: EventContext<'_>, event: watch::Event<'_>) {
        match event {
            watch::Event::Swim(event) => self.on_swim(context, event),
            watch::Event::Script { action: "partition", .. } => {
                self.began.get_or_insert(context.now);
            }
            _ => {}
        }
    }
}

impl MembershipEvents {
    fn on_swim(&mut self, context: EventContext<'_>, event: &Event) {
        let &Event::StateChanged { member, old, new, .. } = event else { return };
        let (old, new) = (
            // A member that has been dead for a while is removed from the list.
            old.map_or(Status::Dead, |old| context.interner.state(old).status),
            context.interner.state(new).status,
        );
        // Members of these clusters are numbered like their slots.
        let subject = Slot(member.0);
        let event = MembershipEvent { at: context.now, observer: context.slot, subject };
        if new.is_dead_or_left() && !old.is_dead_or_left() {
            self.deaths.push(event);
        } else if old.is_dead_or_left() && new == Status::Alive {
            self.joins.push(event);
        }
    }
}

/// Parses a scenario and returns its plan. Panics if the scenario is invalid.
pub fn plan(text: &str) -> Plan {
    match load(Source::new("measured", text), &Overrides::default()) {
        Ok(scenario) => scenario.plan,
        Err(problems) => panic!("invalid scenario:\n{problems}\n{text}"),
    }
}

/// A run, excluding the warm-up period.
#[derive(Debug)]
pub struct Run {
    /// The run's outcome.
    pub outcome: Outcome,
    /// The callbacks received during the measurement.
    pub events: MembershipEvents,
    before: Counts,
}

/// Runs a plan and discards the counts from before `begin`.
pub fn run(plan: &Plan, seed: u64, begin: Time) -> Run {
    let mut events = MembershipEvents::default();
    let mut sim = Simulation::watched(plan, seed, &mut events);
    sim.advance(begin);
    let before = *sim.lan().counts();
    sim.advance(Time(plan.duration));
    let outcome = sim.finish();
    events.deaths.retain(|d| d.at >= begin);
    Run { outcome, events, before }
}

const BEGIN_NS: Time = Time(BEGIN as u64 * SECOND);

impl Run {
    /// Returns a counter's increase during the measurement.
    pub fn count(&self, metric: &str) -> f64 {
        let counter = self.outcome.counters.iter().find(|c| c.metric.name == metric);
        let before = self.before.list().find(|c| c.metric.name == metric).map_or(0, |c| c.count);
        counter.map_or(f64::NAN, |c| (c.count - before) as f64)
    }
}

/// Computes a statistic from a run.
type Statistic = fn(&Run) -> f64;

/// A statistic: its name, its measured value, and how it is computed from a run.
struct Measure {
    name: &'static str,
    measured: f64,
    compute: Statistic,
}

/// Builds rows for statistics whose measured values are means of `runs` runs.
fn mean_rows(
    case: &str,
    plan: &Plan,
    runs: u64,
    replicate_count: u64,
    measures: &[Measure],
) -> Vec<Row> {
    let replicate = |n: u64| -> Vec<f64> {
        let mut sums = vec![0.0; measures.len()];
        for r in 0..runs {
            let run = run(plan, n * 100 + r + 1, BEGIN_NS);
            for (sum, measure) in sums.iter_mut().zip(measures) {
                *sum += (measure.compute)(&run);
            }
        }
        sums.iter().map(|s| s / runs as f64).collect()
    };
    let replicates: Vec<Vec<f64>> = (0..replicate_count).into_par_iter().map(replicate).collect();
    let row = |(i, measure): (usize, &Measure)| {
        let draws = replicates.iter().map(|r| r[i]).collect();
        Row::from_draws(case, measure.name.to_owned(), measure.measured, draws)
    };
    measures.iter().enumerate().map(row).collect()
}

/// Duration of the measurement, in seconds.
const OBSERVED: u32 = 180;

fn measures_of_loss(values: [f64; 9]) -> Vec<Measure> {
    let names: [(&'static str, Statistic); 9] = [
        ("direct pings timed out", |r| r.count("probes.direct_timeouts")),
        ("probes saved by TCP fallback", |r| r.count("probes.saved_by_tcp")),
        ("suspicions", |r| r.count("probes.failed")),
        ("refutations", |r| r.count("refutations")),
        ("suspicion timeouts", |r| r.count("suspicion_timeouts")),
        ("leave events", |r| r.events.deaths.len() as f64),
        ("packets/s per node", |r| r.count("packets.sent") / 64.0 / f64::from(OBSERVED)),
        ("health, mean", |r| gauge_mean(&r.outcome, "health.score")),
        ("health, max", |r| curve_max(&r.outcome, "health.score.max")),
    ];
    names
        .into_iter()
        .zip(values)
        .map(|((name, compute), measured)| Measure { name, measured, compute })
        .collect()
}

pub(crate) fn gauge_mean(outcome: &Outcome, metric: &str) -> f64 {
    let gauge = outcome.gauges.iter().find(|g| g.metric.name == metric);
    gauge.map_or(f64::NAN, |g| g.sum / g.count as f64)
}

fn curve_max(outcome: &Outcome, curve: &str) -> f64 {
    let curve = outcome.curves.iter().find(|c| c.curve == curve);
    curve.map_or(f64::NAN, |c| c.points.iter().map(|p| p.1).fold(0.0, f64::max))
}

fn under_loss(replicate_count: u64, wanted: &impl Fn(&str) -> bool) -> Vec<Row> {
    let mut rows = Vec::new();
    let cases: [(&str, u32, &str, u64, [f64; 9]); 6] = [
        ("loss0", 0, "", 1, [0., 0., 0., 0., 0., 0., 2.00, 0., 0.]),
        ("loss10", 10, "", 1, [2128., 81., 0., 0., 0., 0., 3.91, 0., 0.]),
        ("loss30", 30, "", 1, [5901., 2564., 0., 0., 0., 0., 6.17, 0., 0.]),
        ("loss10-no-tcp", 10, NO_TCP, 1, [2225., 0., 87., 86., 0., 0., 8.26, 0.03, 3.]),
        ("loss20-no-tcp", 20, NO_TCP, 8, [3975., 0., 806., 696., 25.8, 74., 18.62, 0.51, 7.]),
        (
            "loss20-patched",
            20,
            QUEUE_ID_FIXED,
            7,
            [3977., 0., 833., 722., 13.3, 13.3, 18.58, 0.53, 7.],
        ),
    ];
    for (id, loss, config, runs, values) in cases {
        let id = format!("false-positives-{id}");
        if wanted(&id) {
            eprintln!("{id} ...");
            let (config, quirks) = match config.strip_prefix('!') {
                Some(config) => (config, "  quirks: {queue_id_reset: false}\n"),
                None => (config, ""),
            };
            let end = BEGIN + OBSERVED;
            let mut text = scenario_head(64, config) + &format!("duration: {end}s\n");
            if loss > 0 {
                let _ = write!(text, "timeline:\n  - {{at: {BEGIN}s, loss: {loss}%}}\n");
            }
            text = text.replace("  meta_bytes: 8\n", &format!("  meta_bytes: 8\n{quirks}"));
            rows.extend(mean_rows(
                &id,
                &plan(&text),
                runs,
                replicate_count,
                &measures_of_loss(values),
            ));
        }
    }
    rows
}

/// Settings that disable TCP fallback pings.
const NO_TCP: &str = ", disable_tcp_pings: true";
/// Settings that disable TCP fallback pings. The leading `!` also disables the `queue_id_reset`
/// quirk.
const QUEUE_ID_FIXED: &str = "!, disable_tcp_pings: true";

/// A measured case with paused nodes. All counts except `deaths` are means across runs.
struct FrozenCase {
    /// Duration of each pause, in seconds. The nodes run for one second between pauses.
    freeze_s: u32,
    /// Number of nodes that pause together.
    frozen: u32,
    /// Whether health scores and adaptive suspicion timeouts are enabled.
    lifeguard: bool,
    /// Number of measured runs.
    runs: u64,
    /// Number of times that a healthy node marked a paused node dead, per run.
    deaths: &'static [f64],
    /// Probes that ended in a suspicion.
    suspicions: f64,
    /// Refutations.
    refutations: f64,
    /// Number of paused nodes that were declared dead at least once.
    declared_dead: f64,
}

const FROZEN: &[FrozenCase] = &[
    FrozenCase {
        freeze_s: 8,
        frozen: 4,
        lifeguard: true,
        runs: 3,
        deaths: &[5., 1., 141.],
        suspicions: 394.,
        refutations: 106.,
        declared_dead: 2.7,
    },
    FrozenCase {
        freeze_s: 8,
        frozen: 4,
        lifeguard: false,
        runs: 3,
        deaths: &[5., 64., 3.],
        suspicions: 425.,
        refutations: 107.,
        declared_dead: 2.3,
    },
    FrozenCase {
        freeze_s: 16,
        frozen: 8,
        lifeguard: true,
        runs: 2,
        deaths: &[3582., 3584.],
        suspicions: 600.,
        refutations: 120.,
        declared_dead: 8.0,
    },
    FrozenCase {
        freeze_s: 16,
        frozen: 8,
        lifeguard: false,
        runs: 2,
        deaths: &[3584., 3584.],
        suspicions: 612.,
        refutations: 117.,
        declared_dead: 8.0,
    },
];

/// Pauses the first nodes. The choice of nodes does not affect the result.
fn frozen(replicate_count: u64, wanted: &impl Fn(&str) -> bool) -> Vec<Row> {
    let mut rows = Vec::new();
    for case in FROZEN {
        let FrozenCase { freeze_s, frozen, lifeguard, runs, deaths, .. } = *case;
        let mode = if lifeguard { "lifeguard" } else { "plain" };
        let id = format!("frozen-{freeze_s}s-{frozen}-{mode}");
        if !wanted(&id) {
            continue;
        }
        eprintln!("{id} ...");
        let config = if lifeguard { "" } else { NO_LIFEGUARD };
        let who: Vec<String> = (0..frozen).map(|i| format!("node-{i:03}")).collect();
        // Run whole cycles for at least 120s, then another 15s.
        let cycles = 120u32.div_ceil(freeze_s + 1);
        let end = BEGIN + cycles * (freeze_s + 1) + 15;
        let mut text = scenario_head(64, config);
        let _ = write!(
            text,
            "duration: {end}s\ntimeline:\n  - {{at: {BEGIN}s, for: {freeze_s}s, every: {}s, \
             times: {cycles}, pause: {{nodes: [{}]}}}}\n",
            freeze_s + 1,
            who.join(", ")
        );
        let plan = plan(&text);
        let of_frozen: fn(&Run) -> f64 =
            if frozen == 4 { |r| deaths_of(&r.events, 4) } else { |r| deaths_of(&r.events, 8) };
        let distinct: fn(&Run) -> f64 =
            if frozen == 4 { |r| distinct_of(&r.events, 4) } else { |r| distinct_of(&r.events, 8) };
        let healthy: Statistic = if frozen == 4 {
            |r| {
                r.events.deaths.iter().filter(|d| d.observer.0 >= 4 && d.subject.0 >= 4).count()
                    as f64
            }
        } else {
            |r| {
                r.events.deaths.iter().filter(|d| d.observer.0 >= 8 && d.subject.0 >= 8).count()
                    as f64
            }
        };
        let measures = [
            Measure {
                name: "suspicions",
                measured: case.suspicions,
                compute: |r| r.count("probes.failed"),
            },
            Measure {
                name: "refutations",
                measured: case.refutations,
                compute: |r| r.count("refutations"),
            },
            Measure {
                name: "paused nodes declared dead",
                measured: case.declared_dead,
                compute: distinct,
            },
        ];
        rows.extend(mean_rows(&id, &plan, runs, replicate_count, &measures));
        // Compare individual runs, because the mean of such a heavy-tailed distribution is
        // uninformative.
        let mut singles: Vec<f64> = deaths.to_vec();
        singles.sort_by(f64::total_cmp);
        let middle = singles[singles.len() / 2];
        let measures = [
            Measure {
                name: "paused marked dead by healthy, per run",
                measured: middle,
                compute: of_frozen,
            },
            Measure {
                name: "healthy marked dead by healthy, per run",
                measured: 0.0,
                compute: healthy,
            },
        ];
        rows.extend(mean_rows(&id, &plan, 1, replicate_count, &measures));
    }
    rows
}

/// Settings that disable Lifeguard: no health awareness and a fixed suspicion timeout.
const NO_LIFEGUARD: &str = ", awareness_max_multiplier: 1, suspicion_max_timeout_mult: 1";

/// Counts how often the other nodes marked one of the first `frozen` nodes dead.
fn deaths_of(events: &MembershipEvents, frozen: u32) -> f64 {
    events.deaths.iter().filter(|d| d.observer.0 >= frozen && d.subject.0 < frozen).count() as f64
}

/// Number of the first `frozen` nodes that any of the others declared dead.
fn distinct_of(events: &MembershipEvents, frozen: u32) -> f64 {
    let dead = |m: u32| events.deaths.iter().any(|d| d.subject.0 == m && d.observer.0 >= frozen);
    (0..frozen).filter(|&m| dead(m)).count() as f64
}

/// The results of a partition. Times are in seconds after its start or end.
#[derive(Clone, Debug)]
pub struct PartitionResult {
    /// Time until a node on the other side is first marked dead.
    pub first: f64,
    /// Time until each side has marked the entire other side dead.
    pub all: [f64; 2],
    /// Number of times that a node on the same side was marked dead.
    pub own_side: f64,
    /// Number of pairs of nodes on different sides where one declared the other dead.
    pub pairs: f64,
    /// Time from the end of the partition to the first join from the other side.
    pub joined: Option<f64>,
    /// Time until all member lists are complete again.
    pub healed: Option<f64>,
}

/// Runs a plan with a partition that separates the first 16 nodes from the others for `until`
/// seconds.
pub fn run_partition(plan: &Plan, seed: u64, until: f64) -> PartitionResult {
    let Run { outcome, events, .. } = run(plan, seed, BEGIN_NS);
    let begins = events.began.map_or(f64::NAN, |at| at.since_start() as f64 / 1e9);
    let seconds = |at: Time| at.since_start() as f64 / 1e9 - begins;
    let side = |slot: Slot| slot < Slot(16);
    let across = |d: &&MembershipEvent| side(d.observer) != side(d.subject);
    let joined =
        events.joins.iter().filter(across).map(|j| seconds(j.at) - until).find(|s| *s >= 0.0);
    let during: Vec<_> =
        events.deaths.iter().filter(across).filter(|d| seconds(d.at) <= until).collect();
    let first = during.first().map_or(f64::NAN, |d| seconds(d.at));
    let last = |mine: bool| {
        during.iter().rfind(|d| side(d.observer) == mine).map_or(f64::NAN, |d| seconds(d.at))
    };
    let heal = outcome.samples.iter().find(|s| s.metric.name == "heal");
    PartitionResult {
        first,
        all: [last(true), last(false)],
        own_side: events.deaths.iter().filter(|d| !across(d)).count() as f64,
        pairs: during.len() as f64,
        joined,
        healed: heal.and_then(|s| s.value).map(|v| v as f64 / 1e9),
    }
}

/// Extracts zero or more values of a statistic from a partition's results.
pub type PartitionStatistic = fn(&PartitionResult) -> Vec<f64>;

/// Builds rows for a statistic for which only the range was recorded. Its bounds are compared with
/// the minimum and maximum across the same number of simulated clusters.
pub fn range_rows(
    case: &str,
    name: &str,
    [least, greatest]: [f64; 2],
    replicates: &[&[PartitionResult]],
    of: PartitionStatistic,
) -> [Row; 2] {
    let row = |which: &str, measured: f64, end: fn(f64, f64) -> f64| {
        let end = |results: &&[PartitionResult]| {
            results.iter().flat_map(of).reduce(end).unwrap_or(f64::NAN)
        };
        let ends = replicates.iter().map(end).collect();
        let clusters = replicates.first().map_or(0, |results| results.len());
        Row::from_draws(case, format!("{name}, {which} of {clusters}"), measured, ends)
    };
    [row("min", least, f64::min), row("max", greatest, f64::max)]
}

fn partitions(replicate_count: u64, wanted: &impl Fn(&str) -> bool) -> Vec<Row> {
    let mut rows = Vec::new();
    let scenario = |lasts: u32, after: u32| {
        let side: Vec<String> = (0..16).map(|i| format!("node-{i:03}")).collect();
        let text = scenario_head(32, "");
        plan(&format!(
            "{text}duration: {}s\ntimeline:\n  - {{at: {BEGIN}s, for: {lasts}s, partition: {{groups: [[{}], rest]}}}}\n",
            BEGIN + lasts + after,
            side.join(", ")
        ))
    };
    if wanted("partition-60s") {
        eprintln!("partition-60s ...");
        let plan = scenario(60, 120);
        let results: Vec<PartitionResult> = (0..replicate_count)
            .into_par_iter()
            .map(|s| run_partition(&plan, s + 1, 60.0))
            .collect();
        let id = "partition-60s";
        let replicates: Vec<&[PartitionResult]> = results.windows(6).collect();
        rows.extend(range_rows(id, "first remote node dead (s)", [7.06, 7.24], &replicates, |c| {
            vec![c.first]
        }));
        let sides = "all remote nodes dead (s)";
        rows.extend(range_rows(id, sides, [17.4, 30.8], &replicates, |c| c.all.to_vec()));
        let merged = results.iter().filter(|c| c.healed.is_some()).count() as f64;
        let own: f64 = results.iter().map(|c| c.own_side).sum();
        rows.push(exact_row(id, "fraction healed", 0.0, merged / replicate_count as f64));
        rows.push(exact_row(id, "same-side nodes marked dead", 0.0, own / replicate_count as f64));
    }
    if wanted("partition-15s") {
        eprintln!("partition-15s ...");
        let plan = scenario(15, 60);
        let results: Vec<PartitionResult> = (0..replicate_count)
            .into_par_iter()
            .map(|s| run_partition(&plan, s + 1, 15.0))
            .collect();
        let id = "partition-15s";
        let replicates: Vec<&[PartitionResult]> = results.windows(8).collect();
        let measures: [(&str, [f64; 2], PartitionStatistic); 3] = [
            ("pairs declared dead", [336.0, 433.0], |c| vec![c.pairs]),
            ("same-side nodes marked dead", [37.0, 104.0], |c| vec![c.own_side]),
            ("convergence after partition (s)", [12.0, 23.0], |c| c.healed.into_iter().collect()),
        ];
        for (name, range, of) in measures {
            rows.extend(range_rows(id, name, range, &replicates, of));
        }
        let whole = results.iter().filter(|c| c.healed.is_some()).count();
        rows.push(exact_row(id, "fraction healed", 1.0, whole as f64 / replicate_count as f64));
    }
    rows
}

/// Builds a row whose values must match exactly.
pub fn exact_row(case: &str, name: &str, measured: f64, simulated: f64) -> Row {
    Row {
        case: case.to_owned(),
        statistic: name.to_owned(),
        measured,
        interval: None,
        mean: simulated,
        deviation: 0.0,
        criterion: Criterion::Exact((measured - simulated).abs() <= 0.02),
    }
}

fn load_rows(wanted: &impl Fn(&str) -> bool) -> Vec<Row> {
    let mut rows = Vec::new();
    for (compression, stream, join_packets, join_bytes) in [
        (false, 164.8, (251.0, 326.0), (46_812.0, 53_631.0)),
        (true, 46.2, (259.0, 334.0), (32_276.0, 37_627.0)),
    ] {
        let id = format!("load-n32-compression-{}", if compression { "on" } else { "off" });
        if !wanted(&id) {
            continue;
        }
        eprintln!("{id} ...");
        let switch = move |text: String| {
            let on = format!("enable_compression: {compression}");
            text.replace("enable_compression: false", &on)
        };
        let end = BEGIN + OBSERVED;
        let steady = plan(&switch(scenario_head(32, "") + &format!("duration: {end}s\n")));
        let runs: Vec<Run> =
            (0..40).into_par_iter().map(|s| run(&steady, s + 1, BEGIN_NS)).collect();
        let per = |metric: &str| {
            let sum: f64 = runs.iter().map(|r| r.count(metric)).sum();
            sum / (runs.len() as f64 * 32.0 * f64::from(OBSERVED))
        };
        let relative = |name: &str, measured: f64, simulated: f64, most: f64| Row {
            case: id.clone(),
            statistic: name.to_owned(),
            measured,
            interval: None,
            mean: simulated,
            deviation: 0.0,
            criterion: Criterion::Relative(simulated / measured - 1.0, most),
        };
        rows.push(relative("packets/s per node", 2.0, per("packets.sent"), 0.01));
        rows.push(relative("UDP B/s per node", 103.4, per("bytes.sent"), 0.03));
        rows.push(relative("TCP B/s per node", stream, per("stream.bytes.sent"), 0.03));
        rows.extend(joins(&id, &switch, join_packets, join_bytes));
    }
    rows
}

/// Builds rows for the traffic that one join adds. The measured range covers growing clusters and
/// unknown observation times, so the rows for the first and tenth join of a 32-node cluster are
/// informational only.
fn joins(
    id: &str,
    switch: &impl Fn(String) -> String,
    packets: (f64, f64),
    bytes: (f64, f64),
) -> Vec<Row> {
    let window = 6.0;
    let extra = |nodes: u32, metric: &str| -> f64 {
        let groups = format!(
            "  groups:\n    - {{name: node, nodes: {nodes}}}\n    - {{name: late, nodes: 2, start: stopped}}\n"
        );
        let base = switch(scenario_head(nodes, ""))
            .replace(&format!("  nodes: {nodes}\n"), &groups)
            .replace("start: joining", "start: converged");
        let base = base.replace("  join: {via: [node-000], every: 93ms}\n", "");
        let base: String = base
            .lines()
            .filter(|l| !l.contains("join: {via"))
            .fold(String::new(), |text, line| text + line + "\n");
        let end = f64::from(BEGIN) + window;
        let quiet = plan(&format!("{base}duration: {end}s\n"));
        let joined = plan(&format!(
            "{base}duration: {end}s\ntimeline:\n  - {{at: {BEGIN}s, join: {{nodes: late-00, via: [node-003]}}}}\n"
        ));
        let each = |s: u64| {
            run(&joined, s, BEGIN_NS).count(metric) - run(&quiet, s, BEGIN_NS).count(metric)
        };
        let values: Vec<f64> = (1..101u64).into_par_iter().map(each).collect();
        stats::mean(&values)
    };
    [("packets", "packets.sent", packets), ("datagram B", "bytes.sent", bytes)]
        .into_iter()
        .flat_map(|(name, metric, (lo, hi))| {
            [("first", 32, lo), ("tenth", 41, hi)].map(|(which, nodes, measured)| {
                let simulated = extra(nodes, metric);
                Row {
                    case: id.to_owned(),
                    statistic: format!("{name} added by the {which} join"),
                    measured,
                    interval: None,
                    mean: simulated,
                    deviation: 0.0,
                    criterion: Criterion::None,
                }
            })
        })
        .collect()
}

/// Returns the rows for every count-based case that `wanted` accepts.
pub fn rows(replicate_count: u64, wanted: impl Fn(&str) -> bool) -> Vec<Row> {
    let mut rows = under_loss(replicate_count, &wanted);
    rows.extend(frozen(replicate_count, &wanted));
    rows.extend(partitions(replicate_count, &wanted));
    rows.extend(load_rows(&wanted));
    rows
}
