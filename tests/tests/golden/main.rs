//! Golden files. A refactoring must leave them unchanged.
//!
//! `histories.txt` has the digests of runs, which cover simulated behavior. `outputs.txt` has hashes
//! of what users see, which digests do not cover. To see how an output changed, set `GOLDEN_DUMP` to
//! a directory before and after the change, and compare the two directories.

#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

#[path = "../all/common/mod.rs"]
mod common;

use std::{env, fmt::Write, fs, path::Path};

use rayon::prelude::*;
use wavetank::{
    Format, Options, RenderOptions, Scenario, Slot, explain,
    operator::{Level, OperatorView},
    scenarios::library,
    trace::{self, Filter},
};
use wavetank_sim_core::cluster::Simulation;
use wavetank_tests::recount::campaign::Campaign;

use common::fixtures;

/// Larger built-in scenarios are skipped.
const MAX_NODES: u32 = 1000;
/// Number of random memberlist and Serf scenarios.
const RANDOM: u64 = 300;
/// Number of random scenarios with an application, and of those with Consul servers.
const RANDOM_PRODUCTS: u64 = 40;

#[test]
fn digests_are_unchanged() {
    let campaign = Campaign { scenarios: RANDOM, seed: 1 };
    let mut all: Vec<(String, Scenario, u64)> = Vec::new();
    for builtin in library::list() {
        all.push((builtin.name.to_owned(), Scenario::builtin(builtin.name).unwrap(), 3));
    }
    all.extend((0..RANDOM).map(|n| (format!("random-{n}"), campaign.scenario(n), 1)));
    all.extend((0..RANDOM_PRODUCTS).map(|n| (format!("app-{n}"), campaign.application(n), 1)));
    all.extend((0..RANDOM_PRODUCTS).map(|n| (format!("consul-{n}"), campaign.consul(n), 1)));
    all.extend(product_and_cause_files().into_iter().map(|(name, scenario)| (name, scenario, 1)));
    let lines = all.par_iter().map(|(name, scenario, seeds)| digests(name, scenario, *seeds));
    check("histories.txt", &lines.collect::<String>());
}

#[test]
fn outputs_are_unchanged() {
    let all = product_and_cause_files();
    let lines = all.par_iter().map(|(name, scenario)| output_hashes(name, scenario));
    check("outputs.txt", &lines.collect::<String>());
}

fn product_and_cause_files() -> Vec<(String, Scenario)> {
    let named =
        |folder| fixtures(folder).into_iter().map(move |(n, s)| (format!("{folder}/{n}"), s));
    named("products").chain(named("causes")).collect()
}

/// Returns one line per seed: the scenario, the seed, the number of effects and the digest.
fn digests(name: &str, scenario: &Scenario, seeds: u64) -> String {
    let plan = scenario.check().unwrap_or_else(|why| panic!("{name}: {why}")).plan;
    let mut lines = String::new();
    for seed in (1..=seeds).filter(|_| plan.cluster.slots() <= MAX_NODES) {
        let outcome = Simulation::run(&plan, seed);
        let _ = writeln!(lines, "{name} {seed} {} {}", outcome.effects, outcome.digest);
    }
    lines
}

/// Returns one line per output: the scenario, the output's name and its hash.
fn output_hashes(name: &str, scenario: &Scenario) -> String {
    let checked = scenario.check().unwrap();
    let report = scenario.run_with(Options { threads: 1, ..Options::default() }).unwrap();
    let problems = explain::problems(&checked.plan, &report);
    let seed = problems.first().map_or(checked.plan.seed, |worst| worst.seed);
    // Explain the worst problem of each kind.
    let (mut kinds, mut explanations) = (Vec::new(), String::new());
    for problem in &problems {
        if !kinds.contains(&problem.kind) {
            kinds.push(problem.kind);
            let explanation = explain::explain(&checked, problem);
            explanations += &explanation.text(80, false);
            explanations += &serde_json::to_string_pretty(&explanation).unwrap();
        }
    }
    let view = OperatorView::new(&checked, seed, Slot(1), checked.plan.duration, Level::Debug);
    let outputs = [
        ("trace", trace::run(&checked.plan, seed, Filter::default()).1),
        ("report", report.render(Format::Json, &RenderOptions::default())),
        ("summary", report.render(Format::Text, &RenderOptions { full: true, ..<_>::default() })),
        ("explanation", explanations),
        ("log", view.to_string()),
        ("replay", serde_json::to_string(&scenario.replay(seed).unwrap()).unwrap()),
    ];
    let mut lines = String::new();
    for (output, text) in outputs {
        if let Some(folder) = env::var_os("GOLDEN_DUMP") {
            let path = Path::new(&folder).join(format!("{name}.{output}"));
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, &text).unwrap();
        }
        let _ = writeln!(lines, "{name} {output} {:.16}", blake3::hash(text.as_bytes()).to_hex());
    }
    lines
}

/// Compares `found` with a golden file, or rewrites the file if `BLESS` is set.
fn check(file: &str, found: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(file);
    if env::var_os("BLESS").is_some() {
        fs::write(&path, found).unwrap();
    }
    let expected = fs::read_to_string(&path).unwrap();
    let changed: Vec<_> = found.lines().filter(|line| !expected.contains(line)).collect();
    assert!(
        found == expected,
        "{} of {} lines in {file} changed. If that is intended, run `make bless` and give the \
         reason in the commit message.\n{}",
        changed.len(),
        expected.lines().count(),
        changed.join("\n")
    );
}
