//! `wavetank explain` on scenarios with planted causes, and on random scenarios.
//!
//! Each file in `tests/data/causes` names the expected cause in its `description`. The event
//! `planted`, if present, causes the problem. The event `distraction` is an unrelated fault.

use std::{env, fmt::Write, fs, path::Path};

use rayon::prelude::*;
use serde_json::{Map, Value};
use wavetank::{
    Options, Scenario,
    explain::{self, Explanation, Step},
    reports::compare::Verdict,
    trace::{self, Filter},
};
use wavetank_tests::recount::campaign::Campaign;

use crate::common;

/// Returns the fixtures, or those whose names contain `CAUSE`.
fn fixtures() -> Vec<Scenario> {
    let all = common::fixtures("causes");
    assert!(all.len() >= 20);
    let wanted = env::var("CAUSE").unwrap_or_default();
    all.into_iter().filter(|(name, _)| name.contains(&wanted)).map(|(_, file)| file).collect()
}

/// Explains the worst problem behind a scenario's first threshold, or else its worst problem. Also
/// returns the number of effects in its first run.
fn worst(scenario: &Scenario) -> Option<(Explanation, u64)> {
    let report = scenario.run_with(Options { threads: 1, ..Options::default() }).unwrap();
    let problems = explain::problems(&scenario.check().unwrap().plan, &report);
    let metric = report.thresholds.first().map(|threshold| &threshold.metric);
    let worst =
        problems.iter().find(|p| metric.is_none_or(|metric| explain::concerns(p, metric)))?;
    Some((explain::explain(&scenario.check().unwrap(), worst), report.runs[0].effects))
}

/// Returns the first event of the chains that is not in the trace of their run.
fn untraced<'a>(scenario: &Scenario, explanations: &'a [Explanation]) -> Option<&'a Step> {
    let steps = || explanations.iter().flat_map(|explanation| &explanation.chain);
    let (from, to) = (steps().map(|s| s.time_ns).min()?, steps().map(|s| s.time_ns).max()?);
    let filter = Filter { from, to, ..Filter::default() };
    let text = trace::run(&scenario.check().unwrap().plan, explanations[0].problem.seed, filter).1;
    steps().find(|step| {
        let start = format!("{{\"time_ns\":{},", step.time_ns);
        let mut lines = text.lines().filter(|line| line.starts_with(&start));
        let has_keys = |line: &str| {
            let line: Map<String, Value> = serde_json::from_str(line).unwrap();
            step.trace.iter().all(|(key, value)| line.get(key) == Some(value))
        };
        !(step.trace.contains_key("kind") && lines.any(has_keys))
    })
}

#[test]
fn the_planted_cause_is_named_with_and_without_a_distraction() {
    let check = |scenario: &Scenario| {
        let checked = scenario.check().unwrap();
        let Some((found, _)) = worst(scenario) else {
            return Some(format!("{}: no problem", checked.plan.name));
        };
        let is_planted = checked.plan.timeline.iter().any(|entry| entry.id == "planted");
        let text = found.text(80, false);
        let is_right = found.cause.name == checked.description
            && found.cause.event.as_deref() != Some("distraction")
            && (!is_planted || found.cause.event.as_deref() == Some("planted"));
        let fits = !found.chain.is_empty() && text.lines().count() <= 24;
        (!is_right || !fits).then(|| format!("expected {}:\n{text}", checked.description))
    };
    let both = |all: Scenario| [all.clone().set("timeline.distraction", "null"), all];
    let all: Vec<Scenario> = fixtures().into_iter().flat_map(both).collect();
    let failures: Vec<String> = all.par_iter().filter_map(check).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn every_event_of_an_explanation_is_in_the_trace() {
    let campaign = Campaign { scenarios: 0, seed: 1 };
    let cases = env::var("EXPLAIN_CASES").map_or(6, |cases| cases.parse().unwrap());
    let random = (0..cases)
        .flat_map(|n| [campaign.scenario(n), campaign.application(n), campaign.consul(n)]);
    let check = |scenario: Scenario| {
        let checked = scenario.check().unwrap();
        let scenario = scenario.seed(checked.plan.seed);
        let mut problems =
            explain::problems(&scenario.check().unwrap().plan, &scenario.run().unwrap());
        problems.dedup_by_key(|problem| problem.kind);
        let [node, about] = [0, 1].map(|slot| checked.plan.cluster.name(wavetank::Slot(slot)));
        problems.push(explain::view(checked.plan.seed, &node, &about, checked.plan.duration / 2));
        let all: Vec<_> =
            problems.iter().map(|problem| explain::explain(&checked, problem)).collect();
        assert_eq!(untraced(&scenario, &all), None, "{scenario:?}");
        all.iter().map(|explanation| explanation.chain.len()).sum::<usize>()
    };
    let steps: usize = random.collect::<Vec<_>>().into_par_iter().map(check).sum();
    assert!(steps as u64 > 10 * cases, "{steps}");
}

#[test]
fn a_view_is_explained_at_any_time() {
    let text = "version: 1\nname: v\nduration: 60s\ncluster: {preset: memberlist-lan, nodes: 8}\n\
                timeline: [{at: 5s, crash: node-1}, {at: 20s, for: 20s, pause: node-2}]\n";
    let checked = Scenario::parse(text).unwrap().check().unwrap();
    for (about, seconds, cause) in [
        ("node-1", 4, "none"),
        ("node-1", 6, "suspicion timeout"),
        ("node-1", 19, "stopped node"),
        ("node-2", 39, "frozen node"),
        ("node-2", 59, "none"),
    ] {
        let found =
            explain::explain(&checked, &explain::view(1, "node-0", about, seconds * 1_000_000_000));
        assert_eq!(found.cause.name, cause, "{}", found.text(80, false));
    }
}

#[test]
fn a_breakdown_separates_two_causes() {
    let text = "version: 1\nname: b\nseeds: 3\nduration: 60s\ncluster: {preset: memberlist-lan, nodes: 8}\n\
                timeline: [{at: 1s, every: 30s, for: 15s, pause: node-2}, \
                {at: 20s, for: 20s, delay: {nodes: node-5, latency: 4s}}]\n";
    let scenario = Scenario::parse(text).unwrap();
    let mut problems = explain::problems(&scenario.check().unwrap().plan, &scenario.run().unwrap());
    problems.retain(|problem| problem.kind == "false positive");
    let kinds = explain::breakdown(&scenario.check().unwrap(), &problems, |_| true);
    let mut names: Vec<&str> = kinds[0].causes.iter().map(|share| share.cause.name).collect();
    names.sort_unstable();
    assert_eq!((names, kinds[0].explained), (vec!["frozen node", "high latency"], problems.len()));
}

/// Checks the first suggestion on 100 seeds that did not take part in choosing it. `make remedies`
/// runs this test.
#[test]
#[ignore = "takes minutes"]
fn the_first_suggestion_reduces_the_problem_on_fresh_seeds() {
    let (mut helpful, mut tried) = (0, 0);
    for scenario in fixtures() {
        let (mut found, effects) = worst(&scenario).unwrap();
        let test = |found: &Explanation, seeds| {
            explain::test_remedies(&scenario, found, seeds, effects, Options::default())
                .unwrap()
                .changes
        };
        let Some(first) = test(&found, None).into_iter().next() else { continue };
        (found.candidates, found.problem.seed) = (vec![first.settings], 1_000_000);
        let confirmed = test(&found, Some(100)).remove(0);
        println!(
            "{}: {:?} {} {:?}",
            found.scenario, confirmed.settings, confirmed.effect, confirmed.verdict
        );
        helpful += usize::from(confirmed.verdict == Verdict::Better);
        tried += 1;
    }
    assert!(10 * helpful >= 9 * tried, "{helpful} of {tried}");
}

#[test]
fn the_documentation_lists_all_problems_and_causes() {
    let mut problems = "| Problem | Metric |\n|---|---|\n".to_owned();
    for (name, metric) in explain::all_kinds() {
        writeln!(problems, "| {name} | `{metric}` |").unwrap();
    }
    let mut causes = "| Cause | Meaning |\n|---|---|\n".to_owned();
    for cause in explain::all_causes() {
        assert!(!causes.contains(&format!("| {} |", cause.name)), "{}", cause.name);
        writeln!(causes, "| {} | {} |", cause.name, cause.meaning).unwrap();
    }
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/how-to/explain.md");
    let old = fs::read_to_string(&path).unwrap();
    let update = |part| match part {
        _ if str::starts_with(part, "| Problem |") => format!("{problems}\n"),
        _ if part.starts_with("| Cause |") => format!("{causes}\n"),
        _ => part.to_owned(),
    };
    let new: String = old.split_inclusive("\n\n").map(update).collect();
    if env::var_os("BLESS").is_some() {
        fs::write(path, &new).unwrap();
    } else {
        assert!(old == new, "docs/how-to/explain.md is out of date; run `make bless`");
    }
}
