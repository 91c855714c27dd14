//! The picture at the top of a run report: the faults and outages of one run on a shared time axis.

use indexmap::IndexMap;
use serde::Serialize;
use wavetank_protocol::Nanos;
use wavetank_sim_core::{
    metrics::{self, Metric},
    outcome::{PerformedEntry, Unit},
};

use super::Value;
use crate::{
    plots::{FaultLength, PlanFacts, ticks::Axis},
    report::{OUTAGES, Report, Run},
    scorecard::metric_label,
    units::{capitalized, human, plural, time},
};

/// The times that the cluster takes to react to a fault.
const REACTIONS: [&Metric; 3] =
    [&metrics::LEADER_ELECTION_TIME, &metrics::DETECTION_ALL, &metrics::HEAL];
/// The maximum number of timeline events that get a lane.
const MAX_FAULTS: usize = 5;

/// A start, and an end unless the period lasted until the end of the run.
type Period = (Nanos, Option<Nanos>);

/// The picture of one run. Positions are percentages of the time axis.
#[derive(Debug, Serialize)]
pub struct Incident {
    seed: u64,
    /// The label of the problem or outage that selected the run.
    worst: String,
    runs: usize,
    lanes: Vec<Lane>,
    omitted_faults: usize,
    ticks: Vec<(f64, String)>,
}

#[derive(Debug, Serialize)]
struct Lane {
    /// The CSS class: `fault`, `problem`, `outage` or `reaction`.
    kind: &'static str,
    label: String,
    /// The time of a fault, or the length of the longest period.
    note: String,
    #[serde(skip)]
    periods: Vec<Period>,
    /// The left edge and the width of each bar.
    bars: Vec<[f64; 2]>,
}

impl Incident {
    /// Describes the [worst](Report::worst_incident) run. Returns `None` if no run has a problem or an outage.
    pub(super) fn new(report: &Report, plan_facts: &PlanFacts) -> Option<Self> {
        let (seed, worst) = report.worst_incident()?;
        let run = report.runs.iter().find(|run| run.seed == seed)?;
        let mut lanes = faults(run, plan_facts);
        let omitted_faults = lanes.len().saturating_sub(MAX_FAULTS);
        lanes.truncate(MAX_FAULTS);
        for kind in &report.problems() {
            let Some(count) = run.count(kind.metric).filter(|count| *count > 0) else { continue };
            let cases = kind.cases.iter().filter(|case| case.seed == seed);
            let longest = cases.clone().filter_map(|c| Some((c.duration?, c.until.is_none())));
            let note = match longest.max() {
                None => plural(count, "time"),
                Some((length, true)) => Value::Over(length).text(true),
                Some((length, false)) => up_to(length, count > 1),
            };
            let periods = cases.map(|c| (c.from, c.duration.map_or(Some(c.from), |_| c.until)));
            lanes.push(Lane::new("problem", &metric_label(kind.metric), note, periods.collect()));
        }
        lanes.extend(OUTAGES.iter().filter_map(|metric| samples("outage", run, metric)));
        for lane in REACTIONS.iter().filter_map(|metric| samples("reaction", run, metric)) {
            // A reaction that lasts as long as a problem adds nothing.
            if lanes.iter().all(|other| other.periods != lane.periods) {
                lanes.push(lane);
            }
        }

        let (axis, unit) = axis(&lanes, run.simulated_ns);
        let place = |at: f64| (axis.share(at) * 1000.0).round() / 10.0;
        for lane in &mut lanes {
            lane.periods.sort_unstable();
            let mut spans: Vec<[f64; 2]> = Vec::new();
            for &(from, until) in &lane.periods {
                let [from, to] = [from, until.unwrap_or(Nanos::MAX)].map(|at| place(at as f64));
                match spans.last_mut().filter(|last| last[1] >= from) {
                    Some(last) => last[1] = last[1].max(to),
                    None => spans.push([from, to]),
                }
            }
            let bar = |[from, to]: [f64; 2]| [from, ((to - from) * 10.0).round() / 10.0];
            lane.bars = spans.into_iter().map(bar).collect();
        }
        let unit = if unit == "min" { "m" } else { unit };
        let ticks = axis.ticks.iter().map(|(at, label)| (place(*at), format!("{label}{unit}")));
        Some(Self {
            seed,
            worst: metric_label(worst),
            runs: report.runs.len(),
            ticks: ticks.collect(),
            lanes,
            omitted_faults,
        })
    }
}

impl Lane {
    fn new(kind: &'static str, label: &str, note: String, periods: Vec<Period>) -> Self {
        Self { kind, label: label.to_owned(), note, periods, bars: Vec::new() }
    }
}

fn up_to(length: Nanos, has_several: bool) -> String {
    let length = human(length as f64, Unit::Nanoseconds);
    if has_several { format!("up to {length}") } else { length }
}

/// Returns a lane with a run's samples of a trend, or `None` if they have no start or no length.
fn samples(kind: &'static str, run: &Run, metric: &'static Metric) -> Option<Lane> {
    let lengths = run.metrics.get(metric.name)?.samples();
    let starts = run.origins.get(metric.name)?.iter().map(|origin| origin.time_ns);
    let all: Vec<_> = starts.zip(lengths).filter(|(_, length)| *length != Some(0)).collect();
    let rank = |&(from, length): &(Nanos, Option<Nanos>)| {
        (length.unwrap_or(run.simulated_ns.saturating_sub(from)), length.is_none())
    };
    let note = match all.iter().map(rank).max()? {
        (elapsed, true) => Value::Over(elapsed).text(true),
        (longest, false) => up_to(longest, all.len() > 1),
    };
    let periods = all.iter().map(|&(from, length)| (from, length.map(|l| from.saturating_add(l))));
    Some(Lane::new(kind, &metric_label(metric), note, periods.collect()))
}

/// Returns a lane for each timeline event that is a fault or changes the cluster.
fn faults(run: &Run, plan_facts: &PlanFacts) -> Vec<Lane> {
    let mut events: IndexMap<&str, Vec<&PerformedEntry>> = IndexMap::new();
    for event in &run.happened {
        let id = event.occurrence.split_once('#').map_or(&*event.occurrence, |(id, _)| id);
        events.entry(id).or_default().push(event);
    }
    let length = |id: &str| plan_facts.faults.get(id).copied();
    let starts = events.iter().filter(|(id, _)| length(id) == Some(FaultLength::Start));
    let starts: Vec<&PerformedEntry> = starts.flat_map(|(_, all)| all).copied().collect();
    let end = |event: &PerformedEntry, length| match length {
        FaultLength::For(length) => Some(event.at.saturating_add(length)),
        FaultLength::RestOfRun => None,
        FaultLength::Instant | FaultLength::Start => Some(event.at),
        FaultLength::UntilStart => {
            let later = || starts.iter().filter(|start| start.at >= event.at);
            let back = |node| later().filter(|s| s.nodes.contains(node)).map(|s| s.at).min();
            let is_listed = |event: &PerformedEntry| event.count == event.nodes.len() as u64;
            if is_listed(event) && later().all(|start| is_listed(start)) {
                event.nodes.iter().try_fold(event.at, |last, node| Some(back(node)?.max(last)))
            } else {
                // It is unknown which nodes return, so only the start is certain.
                later().next().map(|_| event.at)
            }
        }
    };
    let lane = |(id, all): (&&str, &Vec<&PerformedEntry>)| {
        let (length, first) = (length(id)?, all[0]);
        let mut label = capitalized(&first.action.replace('-', " "));
        match &first.nodes[..] {
            _ if all.len() > 1 || first.count == 0 => {}
            [node] if first.count == 1 => label += &format!(": {node}"),
            _ => label += &format!(": {}", plural(first.count, "node")),
        }
        let note = match (all.len(), length) {
            (1, FaultLength::For(length)) => format!("at {} for {}", time(first.at), time(length)),
            (1, _) => format!("at {}", time(first.at)),
            _ => format!("repeats from {}", time(first.at)),
        };
        let periods = all.iter().map(|event| (event.at, end(event, length)));
        Some(Lane::new("fault", &label, note, periods.collect()))
    };
    events.iter().filter_map(lane).collect()
}

/// Returns a time axis that omits the quiet start and end of a long run.
fn axis(lanes: &[Lane], simulated: Nanos) -> (Axis, &'static str) {
    let ends = lanes.iter().flat_map(|lane| {
        let is_fault = lane.kind == "fault";
        let end = move |p: &Period| p.1.unwrap_or(if is_fault { p.0 } else { simulated });
        lane.periods.iter().map(end)
    });
    let starts = lanes.iter().flat_map(|lane| &lane.periods).map(|period| period.0);
    let (first, last) = (starts.min().unwrap_or(0) as f64, ends.max().unwrap_or(simulated) as f64);
    let span = (last - first).max(1e9);
    let low = if first < span { 0.0 } else { first - span / 4.0 };
    Axis::time(low, (last + span / 4.0).min(simulated as f64).max(low + 1.0), 7)
}

#[cfg(test)]
mod tests {
    use wavetank_protocol::{Time, time::SECOND};
    use wavetank_sim_core::outcome::{Outcome, Sample};

    use super::*;
    use crate::report::ScenarioInfo;

    #[test]
    fn the_worst_outage_is_drawn_below_its_faults() {
        let event = |action: &str, at: u64, nodes: &[&str]| PerformedEntry {
            occurrence: action.to_owned(),
            action: action.to_owned(),
            at: at * SECOND,
            count: nodes.len() as u64,
            nodes: nodes.iter().map(|node| (*node).to_owned()).collect(),
        };
        let incident = |outages: [u64; 2], restarted: &[&str]| {
            let run = |seed: u64| {
                let length = Some(outages[seed as usize] * SECOND);
                Outcome {
                    seed,
                    simulated: 100 * SECOND,
                    happened: vec![
                        event("crash", 10, &["a", "b"]),
                        event("restart", 60, restarted),
                    ],
                    samples: vec![Sample::new(&metrics::WRITES_OUTAGE, Time(20 * SECOND), length)],
                    ..Outcome::default()
                }
            };
            let faults = [("crash", FaultLength::UntilStart), ("restart", FaultLength::Start)];
            let faults = faults.map(|(id, length)| (id.to_owned(), length)).into();
            let report = Report::new(ScenarioInfo::default(), vec![run(0), run(1)], &[]);
            Incident::new(&report, &PlanFacts { faults, ..PlanFacts::default() })
        };
        let found = incident([5, 70], &["a", "b"]).expect("there is an outage");
        let lanes: Vec<_> = found.lanes.iter().map(|l| (&*l.label, &*l.note, l.bars[0])).collect();
        let expected = [
            ("Crash: 2 nodes", "at 10s", [10.0, 50.0]),
            ("Restart: 2 nodes", "at 60s", [60.0, 0.0]),
            ("Write outage", "70.0s", [20.0, 70.0]),
        ];
        assert_eq!((found.seed, &lanes[..]), (1, &expected[..]));
        let one_stays_down = incident([5, 70], &["a"]).expect("there is an outage");
        assert_eq!(one_stays_down.lanes[0].bars, [[10.0, 90.0]]);
        assert!(incident([0, 0], &["a"]).is_none());
    }
}
