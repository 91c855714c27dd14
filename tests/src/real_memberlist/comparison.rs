//! Compares real clusters, live or recorded, with their simulation.

use std::{collections::BTreeSet, fmt::Write as _};

use rayon::prelude::*;
use serde::{Deserialize, Serialize};

use super::{cell::Cell, simulated::Simulated};
use crate::fidelity::{
    permutation_test::{self, Clusters, Measurements},
    stats,
    table::number,
};

/// The recorded clusters of [`large`](super::cell::large), one [`Recorded`] per line.
const RECORDED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/data/real-large-clusters.jsonl");

/// One real cluster.
#[derive(Debug, Serialize, Deserialize)]
pub struct Recorded {
    /// The name of the experiment.
    pub experiment: String,
    /// The experiment's settings.
    pub cell: Cell,
    /// The harness's seed.
    pub seed: u64,
    /// The cluster's statistics.
    pub statistics: Measurements,
}

/// Returns the statistics of the recorded clusters that ran with exactly these settings.
pub fn recorded(cell: &Cell) -> Vec<Measurements> {
    let text = std::fs::read_to_string(RECORDED).expect("the recorded clusters are readable");
    let parse = |line| serde_json::from_str::<Recorded>(line).expect("a recorded cluster");
    text.lines().map(parse).filter(|r| r.cell == *cell).map(|r| r.statistics).collect()
}

/// Simulates an experiment, and returns its real and simulated clusters.
pub fn simulate(name: &str, cell: &Cell, mut found: Vec<Measurements>) -> Clusters {
    let measured = found.len();
    assert!(measured > 0, "`{name}` has no real clusters");
    let count = (5 * measured).max(if cell.nodes > 200 { 20 } else { 100 });
    eprintln!("{name}: {measured} real clusters, {count} simulated ...");
    let simulated = Simulated::new(cell);
    found.par_extend((1..=count as u64).into_par_iter().map(|seed| simulated.run(seed)));
    Clusters { found, measured }
}

/// Tests all experiments together. Returns a Markdown table and whether the test passes.
pub fn report(cells: &[(String, Cell)], clusters: &[Clusters]) -> (String, bool) {
    let judgement = permutation_test::judge(clusters);
    let mut text =
        String::from("| experiment | metric | real | simulated | z |\n|---|---|---:|---:|---:|\n");
    for (((name, _), clusters), differences) in
        cells.iter().zip(clusters).zip(&judgement.differences)
    {
        let (real, simulated) = clusters.found.split_at(clusters.measured);
        let _ = writeln!(text, "| {name} | clusters | {} | {} | |", real.len(), simulated.len());
        let measures: BTreeSet<&String> = clusters.found.iter().flat_map(|f| f.keys()).collect();
        for measure in measures {
            let has = |found: &[Measurements]| found.iter().any(|f| f.contains_key(measure));
            let result = match differences.get(measure).filter(|_| has(simulated)) {
                Some(z) if z.abs() > judgement.critical_value => format!("{z:+.1} **FAIL**"),
                Some(z) => format!("{z:+.1}"),
                None => "not compared".to_owned(),
            };
            let [real, simulated] = [real, simulated].map(|found| summary(found, measure));
            let measure = measure.replace('_', " ");
            let _ = writeln!(text, "| | {measure} | {real} | {simulated} | {result} |");
        }
    }
    (format!("{text}\n{judgement}"), judgement.holds())
}

/// Formats a statistic's mean and standard error. Recovery times have long tails, so they also
/// get their median and range.
fn summary(found: &[Measurements], measure: &str) -> String {
    let values = stats::sorted(found.iter().map(|f| f.get(measure).copied()));
    if let [] | [_] = values[..] {
        return number(stats::mean(&values));
    }
    let error = stats::deviation(&values) / (values.len() as f64).sqrt();
    let [mean, error] = [stats::mean(&values), error].map(number);
    if !measure.starts_with("recovery") {
        return format!("{mean} ± {error}");
    }
    let [min, median, max] = [0.0, 0.5, 1.0].map(|share| number(stats::quantile(&values, share)));
    format!("{mean} ± {error} (median {median}, {min} to {max})")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::real_memberlist::cell;

    /// With a single real cluster, no difference would be significant.
    #[test]
    fn every_large_experiment_has_at_least_two_recorded_clusters() {
        for (name, cell) in cell::large() {
            assert!(recorded(&cell).len() >= 2, "record `{name}` with `real-memberlist --record`");
        }
    }
}
