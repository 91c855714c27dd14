//! Recomputes the metrics of random scenarios from the trace alone. `make recount` runs 2,000
//! scenarios.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};
use wavetank::{
    Scenario,
    trace::{self, Filter},
};
use wavetank_sim_core::outcome::{Outcome, Sample};
use wavetank_tests::recount::{
    campaign::{Campaign, count_twice, covered},
    differences,
};

/// Number of random scenarios, chosen to take about 15s in an unoptimized build.
const SCENARIOS: u64 = 40;

/// Number of random scenarios with an application on top of memberlist. This is enough for each
/// application metric to occur at least once.
const APPLICATIONS: u64 = 8;

/// Number of random scenarios with services and locks.
const CONSULS: u64 = 10;

/// The minimum number of counters that the recount covers.
const COUNTERS: usize = 92;

/// Metrics that have incidents. `event.missed` is omitted because it is rare and is computed like
/// `query.missed`.
const INCIDENTS: [&str; 11] = [
    "false_positives.episodes",
    "post_partition.records",
    "partition_deaths",
    "foreign_members",
    "missed",
    "query.missed",
    "left_as_failed",
    "stuck_leaving",
    "name_conflicts",
    "endpoints.stale",
    "endpoints.lost",
];

/// The curves to check. Curves that are computed like one of these are omitted.
const CURVES: [&str; 14] = [
    "dissemination",
    "detection",
    "event",
    "query",
    "query.acks",
    "alive",
    "bandwidth.gossip",
    "queue.depth",
    "queue.depth.max",
    "health.score",
    "queue.intent",
    "clock.member.skew",
    "member.flap",
    "coordinate.error.p90",
];

#[test]
fn all_metrics_match_the_trace() {
    let verdict = Campaign { scenarios: SCENARIOS, seed: 1 }.run();
    assert!(verdict.is_good(), "{verdict}");
}

/// Changes a metric's last value by the smallest amount. Returns false if it has no value.
fn falsify(outcome: &mut Outcome, metric: &str) -> bool {
    // The recount does not cover the samples that `problems.dns` adds.
    let is_covered = |sample: &Sample| match metric {
        "dns.stale_time" => !sample.observer.is_empty(),
        "dns.missing_time" => sample.subject.is_empty(),
        _ => true,
    };
    let mut samples = outcome.samples.iter_mut();
    if let Some(sample) = samples.rfind(|s| s.metric.name == metric && is_covered(s)) {
        sample.value = sample.value.map_or(Some(0), |value| Some(value + 1));
    } else if let Some(counter) = outcome.counters.iter_mut().find(|c| c.metric.name == metric) {
        counter.count += 1;
    } else if let Some(gauge) = outcome.gauges.iter_mut().find(|g| g.metric.name == metric) {
        gauge.sum += gauge.sum.max(1.0) * 1e-6;
    } else {
        return false;
    }
    true
}

/// Like `falsify`, for an incident.
fn falsify_incident(outcome: &mut Outcome, metric: &str) -> bool {
    let incident = outcome.troubles.iter_mut().rfind(|incident| incident.metric == metric);
    incident.is_some_and(|incident| {
        incident.held += 1;
        true
    })
}

/// Like `falsify`, for a curve.
fn falsify_curve(outcome: &mut Outcome, name: &str) -> bool {
    let curve = outcome.curves.iter_mut().rfind(|curve| curve.curve == name);
    curve.and_then(|curve| curve.points.last_mut()).is_some_and(|point| {
        point.1 += 1.0;
        true
    })
}

/// Adds one to the expectations that a partition excused, if there are any.
fn falsify_expectations(outcome: &mut Outcome, _: &str) -> bool {
    let tally = outcome.expectations.values_mut().find(|tally| tally.partitioned > 0);
    tally.map(|tally| tally.partitioned += 1).is_some()
}

#[test]
fn a_wrong_value_in_any_metric_incident_or_curve_is_caught() {
    type Falsify = fn(&mut Outcome, &str) -> bool;
    let campaign = Campaign { scenarios: SCENARIOS, seed: 1 };
    let applications = (0..APPLICATIONS).map(|number| campaign.application(number));
    let applications = applications.chain((0..CONSULS).map(|number| campaign.consul(number)));
    let scenarios = applications.chain((0..SCENARIOS).map(|number| campaign.scenario(number)));
    let metrics = covered(&BTreeSet::new()).into_iter().map(|metric| (metric, falsify as Falsify));
    let incidents = INCIDENTS.map(|metric| (metric, falsify_incident as Falsify));
    let curves = CURVES.map(|curve| (curve, falsify_curve as Falsify));
    let mut left: Vec<(&str, Falsify)> = metrics.chain(incidents).chain(curves).collect();
    left.push(("expectations", falsify_expectations));
    let mut counters = BTreeSet::new();
    for scenario in scenarios {
        let (found, outcome, _) = count_twice(&scenario);
        let new = found.counters.keys().filter(|name| counters.insert(**name));
        left.extend(new.map(|&name| (name, falsify as Falsify)));
        left.retain(|(name, falsify)| {
            let mut wrong = outcome.clone();
            let is_of_catalog = ["dns.", "catalog.", "locks.", "problems.locks"]
                .iter()
                .any(|p| name.starts_with(p));
            if found.has_catalog != is_of_catalog || !falsify(&mut wrong, name) {
                return true;
            }
            let caught = differences(&found, &wrong);
            assert!(caught.keys().eq([name]), "{name}: {caught:?}");
            false
        });
        if left.is_empty() && counters.len() >= COUNTERS {
            return;
        }
    }
    let names = left.iter().map(|(name, _)| name).collect::<Vec<_>>();
    panic!("never occurred: {names:?}, or only {} counters were recomputed", counters.len());
}

/// The first cluster enables encryption one node at a time, and no node accepts both encrypted and
/// plaintext traffic. The second, third and fourth nodes each join the nodes before them. The
/// second cluster has two labels from the start.
#[test]
fn incompatible_settings_count_as_a_partition() {
    let rollout = [10, 30, 50, 70].into_iter().enumerate().map(|(i, at)| {
        format!("  - {{at: {at}s, set-config: {{nodes: node-{i}, config: {{encryption: v1}}}}}}\n")
    });
    let rollout = format!("{{nodes: 4}}\ntimeline:\n{}", rollout.collect::<String>());
    let labels = "{groups: [{name: a, nodes: 2, config: {label: x}}, {name: b, nodes: 2}]}\n";
    let counted = |cluster: &str, metric: &str| {
        let text = format!("version: 1\nname: partition\nduration: 90s\ncluster: {cluster}");
        let (found, outcome, _) = count_twice(&Scenario::parse(&text).expect("a scenario"));
        assert_eq!(differences(&found, &outcome), BTreeMap::default());
        let samples = outcome.samples.iter().filter(|sample| sample.metric.name == metric);
        samples.map(|sample| sample.value.is_some()).collect::<Vec<_>>()
    };
    assert_eq!(counted(&rollout, "heal"), [true; 3]);
    assert_eq!(counted(labels, "convergence"), [false]);
}

/// A node that has a message cannot pass it on during an outage, even to nodes with the same faults.
#[test]
fn an_outage_excuses_a_node_although_another_node_has_the_message() {
    // `node-1` has already declared `node-0` dead, so it knows about the leave from the start.
    // `node-2` is paused and still lists `node-0` as alive.
    let text = "version: 1\nname: outage\nduration: 70s\ncluster: {nodes: 3}\ntimeline:\n\
                - {at: 1s, pause: node-2}\n\
                - {at: 1s, loss: {probability: 100%}}\n\
                - {at: 30s, leave: node-0}\n";
    let (found, outcome, _) = count_twice(&Scenario::parse(text).expect("a scenario"));
    assert_eq!(differences(&found, &outcome), BTreeMap::default());
    let updates = outcome.expectations["updates"];
    assert_eq!((updates.met, updates.missed, updates.partitioned), (1, 0, 1));
}

/// Returns the code spans of a Markdown document.
fn words(document: &str) -> BTreeSet<&str> {
    document.lines().flat_map(|line| line.split('`').skip(1).step_by(2)).collect()
}

#[test]
fn the_trace_docs_cover_every_line_kind_and_key() {
    let trace = words(include_str!("../../../docs/trace.md"));
    let actions = include_str!("../../../docs/scenario-reference.md");
    let campaign = Campaign { scenarios: SCENARIOS, seed: 2 };
    let random = (0..SCENARIOS / 8).map(|number| campaign.scenario(number));
    let random = random.chain([campaign.consul(0)]);
    for scenario in random.chain((0..4).map(|number| campaign.application(number))) {
        let plan = scenario.check().expect("a scenario").plan;
        let (_, lines) = trace::run(&plan, plan.seed, Filter::default());
        for line in lines.lines() {
            let line: Map<String, Value> = serde_json::from_str(line).expect("an object");
            let kind = line["kind"].as_str().expect("a kind");
            let what = line.get("what").and_then(Value::as_str);
            let told = what.is_none_or(|what| {
                trace.contains(what) || kind == "script" && actions.contains(what)
            });
            let missing: Vec<&String> =
                line.keys().filter(|key| !trace.contains(key.as_str())).collect();
            assert!(trace.contains(kind) && told && missing.is_empty(), "{missing:?} {line:?}");
        }
    }
}
