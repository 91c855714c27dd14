//! Simulates the memberlist experiments of the Rapid paper (Suresh et al., "Stable and Consistent
//! Membership at Scale with Rapid", USENIX ATC 2018) and prints them beside the paper's results.
//!
//! The paper leaves parts of its setup open, so these rows are not part of any statistical test.

use std::fmt::Write as _;

use rayon::prelude::*;
use wavetank_sim_core::{cluster::Simulation, outcome::Outcome};

use super::{record::Kind, simulated::Recorder};
use crate::fidelity::{
    counts::{gauge_mean, plan},
    stats,
    table::number,
};

/// The head of the table.
pub const HEADER: &str =
    "| experiment | statistic | paper | simulated median (range) |\n|---|---|---:|---:|\n";
/// Runs per experiment, as in the paper's bootstrap experiment.
const RUNS: u64 = 5;
/// Start of each fault, in seconds.
const FAULT: usize = 90;

/// One run. Each node reports the size of its member list once per second.
struct Run {
    /// The reports by second and node, with 0 before a node starts.
    sizes: Vec<Vec<usize>>,
    outcome: Outcome,
}

impl Run {
    /// Simulates the LAN defaults. Without a fault, all nodes start within 2s and join the first.
    fn new(nodes: usize, seconds: usize, fault: &str, seed: u64) -> Self {
        let (start, timeline, known) = match fault {
            "" => (format!("joining, join: {{every: {}us}}", 2_000_000 / nodes), String::new(), 0),
            _ => ("converged".to_owned(), format!("{{at: {FAULT}s, {fault}}}"), nodes),
        };
        let plan = plan(&format!(
            "version: 1\nname: rapid\nduration: {seconds}s\ntimeline: [{timeline}]\ncluster: \
             {{preset: memberlist-lan, compat: \"0.2\", nodes: {nodes}, start: {start}}}"
        ));
        let (outcome, recorder) = Simulation::run_watched(&plan, seed, Recorder::default());
        let mut events = recorder.events.iter().peekable();
        let mut sizes = vec![known; nodes];
        let report = |second| {
            while let Some(e) = events.next_if(|e| e.at <= second as f64) {
                match e.kind {
                    Kind::Started if known == 0 => sizes[e.observer] = 1,
                    Kind::Joined if e.observer != e.subject => sizes[e.observer] += 1,
                    Kind::Dead => sizes[e.observer] -= 1,
                    _ => {}
                }
            }
            sizes.clone()
        };
        Self { sizes: (0..=seconds).map(report).collect(), outcome }
    }

    /// Returns the first second in which the nodes' reports satisfy a condition.
    fn first(&self, holds: impl Fn(&[usize]) -> bool) -> f64 {
        self.sizes.iter().position(|sizes| holds(sizes)).map_or(f64::NAN, |second| second as f64)
    }

    /// Returns the median report in each second. The 1% of faulty nodes do not affect it.
    fn medians(&self) -> Vec<f64> {
        let median =
            |sizes: &Vec<usize>| *sizes.clone().select_nth_unstable(sizes.len() / 2).1 as f64;
        self.sizes.iter().map(median).collect()
    }
}

/// A statistic's name, the paper's value, and how it is computed from a run.
type Statistic = (&'static str, &'static str, fn(&Run) -> f64);

fn bootstrap(time: &'static str, sizes: &'static str) -> Vec<Statistic> {
    vec![
        ("time until all lists are complete (s)", time, |run| {
            run.first(|sizes| sizes.iter().all(|&size| size == sizes.len()))
        }),
        ("distinct sizes reported", sizes, |run| {
            let reported = run.sizes.iter().flatten().filter(|&&size| size > 0);
            reported.collect::<std::collections::BTreeSet<_>>().len() as f64
        }),
    ]
}

fn crash() -> Vec<Statistic> {
    vec![
        ("first to last removal (s)", "about 1.4", |run| {
            let done = run.first(|sizes| sizes.iter().filter(|&&size| size == 990).count() == 990);
            done - run.first(|sizes| sizes.iter().any(|&size| size < 1000))
        }),
        ("sent per node, mean (kB/s)", "0.64", |run| {
            gauge_mean(&run.outcome, "bandwidth.node") / 1000.0
        }),
    ]
}

fn instability([first, smallest, late]: [&'static str; 3]) -> Vec<Statistic> {
    vec![
        ("first removal (s)", first, |run| {
            run.medians().iter().position(|&size| size < 1000.0).map_or(f64::NAN, |s| s as f64)
        }),
        ("smallest size", smallest, |run| run.medians().into_iter().fold(f64::MAX, f64::min)),
        ("mean size after 420s", late, |run| stats::mean(&run.medians()[420..])),
    ]
}

/// Runs the wanted experiments, and returns the rows of a Markdown table under [`HEADER`].
pub fn rows(wanted: impl Fn(&str) -> bool) -> String {
    let ten = "{pick: 10}";
    let lossy = ["129", "992", "994 to 997"];
    let experiments = [
        ("bootstrap", 1000, 200, String::new(), bootstrap("46.3 (43 to 49)", "901")),
        ("bootstrap", 1500, 200, String::new(), bootstrap("67.1 (65 to 76)", "1383")),
        ("bootstrap", 2000, 200, String::new(), bootstrap("101 (87 to 102)", "1858")),
        ("10 crashes", 1000, 180, format!("crash: {{nodes: {ten}}}"), crash()),
        (
            "10 nodes drop input half the time",
            1000,
            950,
            format!("for: 20s, every: 40s, partition: {{nodes: {ten}, direction: to}}"),
            instability(["126", "990", "993 to 1000"]),
        ),
        (
            "10 nodes lose 80% of input",
            1000,
            950,
            format!("loss: {{probability: 80%, to: {ten}}}"),
            instability(lossy),
        ),
        (
            "10 nodes lose 80% of output",
            1000,
            950,
            format!("loss: {{probability: 80%, from: {ten}}}"),
            instability(lossy),
        ),
    ];
    let mut text = String::new();
    for (name, nodes, seconds, fault, statistics) in experiments {
        let mut name = format!("{name}, {nodes} nodes");
        if !wanted(&format!("rapid: {name}")) {
            continue;
        }
        eprintln!("rapid: {name} ...");
        let measure = |seed| {
            let run = Run::new(nodes, seconds, &fault, seed);
            statistics.iter().map(|statistic| statistic.2(&run)).collect()
        };
        let runs: Vec<Vec<f64>> = (1..=RUNS).into_par_iter().map(measure).collect();
        for (i, (statistic, paper, _)) in statistics.iter().enumerate() {
            let values = stats::sorted(runs.iter().map(|run| Some(run[i]).filter(|v| !v.is_nan())));
            let [min, median, max] =
                [0.0, 0.5, 1.0].map(|share| number(stats::quantile(&values, share)));
            let never = match runs.len() - values.len() {
                0 => String::new(),
                n => format!(", not reached in {n} of {RUNS}"),
            };
            let name = std::mem::take(&mut name);
            let _ = writeln!(
                text,
                "| {name} | {statistic} | {paper} | {median} ({min} to {max}){never} |"
            );
        }
    }
    text
}
