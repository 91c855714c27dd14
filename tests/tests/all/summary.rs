//! Checks the rules of the terminal summary on the built-in scenarios and on random ones.

use std::collections::BTreeSet;

use rayon::prelude::*;
use wavetank::{
    Format, RenderOptions, Scenario,
    reports::{answers::Overview, format::MAX_LINES},
    scenarios::library,
    sim_core::{metrics, outcome::MetricKind, threshold::Threshold},
};
use wavetank_tests::verdicts;

/// Larger built-in scenarios are scaled down to this size.
const MAX_NODES: u32 = 100;

/// Checks the summary of one run, and returns whether it fits the screen.
fn check(scenario: Scenario) -> bool {
    let report = scenario.seed(1).run().unwrap();
    let text = report.render(Format::Text, &RenderOptions::default());
    let fits = |line: &str| line.chars().count() <= 80 && !line.contains('…');
    assert!(text.lines().all(fits), "a line is cut off:\n{text}");

    let mut body = text.lines().skip_while(|line| !line.is_empty()).skip(1);
    let (title, first) = (body.next().unwrap(), body.next().unwrap());
    match report.problems().first() {
        Some(worst) => assert!(first.starts_with(&format!("  {}  ", worst.label())), "{text}"),
        None => assert!(title.starts_with("Results"), "{text}"),
    }

    let Overview { problems, results, .. } = Overview::of(&report);
    let (mut labels, mut times) = (BTreeSet::new(), BTreeSet::new());
    for row in problems.iter().chain(&results) {
        assert!(labels.insert(&row.label), "{} appears twice:\n{text}", row.label);
        let values = (row.median.text(false), row.max.map(|max| max.text(false)));
        if row.metric.kind == MetricKind::Trend && values.0.starts_with(char::is_numeric) {
            assert!(times.insert(values), "{} repeats a row:\n{text}", row.label);
        }
        for key in row.keys().split(", ") {
            let is_counter = metrics::metric(key).unwrap().kind == MetricKind::Counter;
            Threshold::parse(key, if is_counter { "count == 0" } else { "max >= 0" }).unwrap();
        }
    }
    text.lines().count() <= MAX_LINES
}

#[test]
fn the_summaries_of_built_in_scenarios_follow_the_rules_and_fit_the_screen() {
    library::list().par_iter().for_each(|builtin| {
        let scenario = Scenario::parse(builtin.text).unwrap();
        let is_large = scenario.check().unwrap().plan.cluster.slots() > MAX_NODES;
        let scenario = if is_large { scenario.nodes(MAX_NODES) } else { scenario };
        assert!(check(scenario), "{} needs more than one screen", builtin.name);
    });
}

#[test]
fn the_summaries_of_random_scenarios_follow_the_rules() {
    let check = |&number: &u64| check(Scenario::parse(&verdicts::scenario(43, number)).unwrap());
    let cases = std::env::var("SUMMARY_CASES").map_or(30, |cases| cases.parse().unwrap());
    let fitting = (0..cases).into_par_iter().filter(check).count() as u64;
    // Problems are never hidden, so a run with many of them needs more lines.
    assert!(10 * fitting >= 9 * cases, "only {fitting} of {cases} summaries fit the screen");
}
