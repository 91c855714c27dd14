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

/// Returns the summary of a three-minute scenario with three Consul servers.
fn consul_summary(writers: u32, rest: &str) -> String {
    let text = format!(
        "{{version: 1, name: t, seeds: 3, duration: 3m, cluster: {{preset: consul-lan, nodes: 8, \
         consul: {{servers: 3, writers: {writers}}}}}, {rest}}}"
    );
    Scenario::parse(&text).unwrap().run().unwrap().render(Format::Text, &RenderOptions::default())
}

/// Returns the line of a summary that starts with `start`, without its padding.
fn line(summary: &str, start: &str) -> String {
    let line = summary.lines().find(|line| line.trim_start().starts_with(start));
    line.unwrap_or_else(|| panic!("{summary}")).split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn a_short_outage_at_the_end_does_not_hide_a_long_one() {
    let timeline =
        "timeline: [{at: 10s, for: 100s, disk: leader}, {at: 175s, crash: {nodes: servers}}]";
    let summary = consul_summary(1, timeline);
    assert!(line(&summary, "Leader outage").contains(" 100s "), "{summary}");
}

#[test]
fn the_verdict_names_outages_that_are_within_their_deadlines() {
    let crash = "{at: 30s, crash: {nodes: leader, kind: host}}";
    for (writers, rest, verdict) in [
        (0, format!("timeline: [{crash}]"), "without a leader"),
        (1, format!("timeline: [{crash}, {{at: 31s, crash: leader}}]"), ") and 1 warning"),
        (
            0,
            "locks: {job: {nodes: clients}}, timeline: [{at: 170s, crash: holder}]".to_owned(),
            "an ongoing outage (locks.failover_time)",
        ),
    ] {
        let summary = consul_summary(writers, &rest);
        assert!(line(&summary, "Finished with").ends_with(verdict), "{summary}");
    }
}

#[test]
fn an_unrelated_problem_does_not_make_a_late_crash_look_stuck() {
    let timeline =
        "timeline: [{at: 10s, block: {nodes: node-5, port: rpc}}, {at: 178s, crash: leader}]";
    let summary = consul_summary(0, timeline);
    assert!(line(&summary, "Convergence time").contains("over 2.00s"), "{summary}");
}

#[test]
fn the_next_command_explains_the_failed_threshold() {
    let rest = "thresholds: {writes.outage: max < 1s}, timeline: [{at: {from: 20s, to: 40s}, \
        crash: {nodes: leader, kind: host}}, {at: 100s, block: {nodes: node-7, protocol: udp}}]";
    let summary = consul_summary(1, rest);
    let threshold = line(&summary, "✗");
    let seed = threshold.trim_end_matches(')').rsplit(' ').next().unwrap();
    assert!(line(&summary, "Next:").contains(&format!("--seed {seed}")), "{summary}");
}

#[test]
fn the_header_names_the_longest_fault() {
    let pauses = "{at: 5s, for: 10ms, pause: node-4}, ".repeat(5);
    let summary = consul_summary(0, &format!("timeline: [{pauses}{{at: 30s, crash: servers}}]"));
    assert!(summary.replace('\n', " ").contains("At 30s, crash 3 servers."), "{summary}");
}
