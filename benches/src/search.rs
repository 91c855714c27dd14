//! Compares `wavetank tune` with a grid search by total simulated time, which is
//! machine-independent.
//!
//! The grid search runs every combination with all seeds and picks the cheapest one that passes the
//! thresholds. Both results are then evaluated on the same fresh seeds.

use serde_json::{Value, json};
use wavetank::{
    Error, Options, Scenario,
    conditions::Condition,
    reports::Statistic,
    study::{Shard, Sweep},
    tune::{Knob, TuneRequest, tune},
};

/// Number of seeds in each search.
const SEEDS: u64 = 8;
/// The new seeds on which both results are compared.
const NEW_SEEDS: std::ops::RangeInclusive<u64> = 5_000_001..=5_000_024;

/// The scenario, with thresholds on detection and dissemination. The goal is minimum bandwidth.
const SCENARIO: &str = "version: 1
name: search
duration: 60s
cluster: {preset: memberlist-lan, nodes: 48}
network: {latency: 1ms, loss: 2%}
timeline:
  - {at: {from: 5s, to: 6s}, every: 12s, times: 3, crash: {nodes: {pick: 1, repick: true}}}
  - {at: {from: 8s, to: 9s}, every: 6s, times: 6, update: {nodes: {pick: 1, repick: true}, meta_bytes: 64}}
thresholds:
  detection.all: [\"p(90) < 16s\"]
  dissemination.t100: [\"p(90) < 1500ms\"]
";

/// The results of the grid search and `tune`. Each array is `[grid, tune]`.
#[derive(Clone, Debug, PartialEq)]
pub struct SearchComparison {
    /// Simulated seconds. The value for `tune` excludes its confirmation runs.
    pub simulated: [f64; 2],
    /// Number of runs.
    pub runs: [usize; 2],
    /// Cost of the result on new seeds.
    pub cost: [f64; 2],
    /// Whether the result passes the thresholds on fresh seeds.
    pub holds: [bool; 2],
}

impl SearchComparison {
    /// Formats the comparison as text.
    pub fn text(&self) -> String {
        let verdict = |holds: bool| if holds { "pass" } else { "fail" };
        format!(
            "tune: {} runs, {:.0}s simulated; grid: {} runs, {:.0}s simulated; speedup: {:.1}x\n\
             cost on fresh seeds (tune / grid): {:.3}; thresholds: tune {}, grid {}\n",
            self.runs[1],
            self.simulated[1],
            self.runs[0],
            self.simulated[0],
            self.simulated[0] / self.simulated[1],
            self.cost[1] / self.cost[0],
            verdict(self.holds[1]),
            verdict(self.holds[0]),
        )
    }

    /// Formats the comparison as JSON.
    pub fn json(&self) -> Value {
        json!({
            "simulated_seconds": {"grid": self.simulated[0], "tune": self.simulated[1]},
            "runs": {"grid": self.runs[0], "tune": self.runs[1]},
            "grid_over_tune": self.simulated[0] / self.simulated[1],
            "cost_tune_over_grid": self.cost[1] / self.cost[0],
            "holds": {"grid": self.holds[0], "tune": self.holds[1]},
        })
    }
}

/// The settings that are searched, with 6 x 4 x 5 x 4 combinations.
fn knobs() -> Vec<Knob> {
    [
        "cluster.config.gossip_interval=100ms,150ms,200ms,300ms,400ms,600ms",
        "cluster.config.gossip_nodes=1,2,3,4",
        "cluster.config.probe_interval=600ms,800ms,1s,1500ms,2s",
        "cluster.config.suspicion_mult=2,3,4,5",
    ]
    .map(|text| Knob::parse(text).expect("it is a list"))
    .to_vec()
}

/// Runs both searches. Fails if the scenario is invalid or a search finds no passing settings.
pub fn compare() -> Result<SearchComparison, Error> {
    let base = Scenario::parse(SCENARIO)?.seeds(1..=SEEDS);
    let cost = Statistic::default_for(&wavetank_sim_core::metrics::BANDWIDTH_NODE);
    let knobs = knobs();
    let sweep = Sweep::new(&base, &knobs)?;
    let sweep_runs = sweep.run(Shard::WHOLE, Options::default(), None)?;
    let study = sweep.study(sweep_runs.runs);
    let passing = study.points.iter().enumerate().filter(|(_, p)| p.passed == Some(true));
    let best = passing
        .filter_map(|(i, p)| Some((cost.value(&p.report)?, i)))
        .min_by(|a, b| a.0.total_cmp(&b.0))
        .map(|(_, i)| sweep.points[i].settings.clone())
        .ok_or_else(|| Error::Runtime("the grid search found no passing settings".to_owned()))?;

    // The grid search has no guard either.
    let request = TuneRequest {
        goals: vec![cost],
        seeds: SEEDS as usize,
        max_regression: f64::INFINITY,
        conditions: vec![Condition::SCENARIO.name],
        ..TuneRequest::new(base.clone(), knobs)
    };
    let tuned = tune(&request, Options::default(), None, &|| false, &|_| ())?;
    let tuned = tuned.expect("the search is not interrupted");
    let answer = tuned
        .answer()
        .ok_or_else(|| Error::Runtime("`tune` found no passing settings".to_owned()))?;

    let run = |settings: &[(String, String)]| {
        let set = |s: Scenario, (k, v): &(String, String)| s.set(k, v);
        settings.iter().fold(base.clone(), set).seeds(NEW_SEEDS).run()
    };
    let reports = [run(&best)?, run(&answer.changes)?];
    Ok(SearchComparison {
        simulated: [sweep.run_count(), tuned.search_runs].map(|runs| runs as f64 * 60.0),
        runs: [sweep.run_count(), tuned.search_runs],
        cost: [0, 1].map(|i| cost.value(&reports[i]).unwrap_or(f64::INFINITY)),
        holds: [0, 1].map(|i| reports[i].passed()),
    })
}
