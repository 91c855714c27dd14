//! `wavetank explain` on scenarios with planted causes, and on random scenarios.
//!
//! Each file in `tests/data/causes` names the expected cause in its `description`. The event
//! `planted`, if present, causes the problem. The event `distraction` is an unrelated fault.

use std::{env, fmt::Write, fs, path::Path};

use rayon::prelude::*;
use serde_json::{Map, Value};
use wavetank::{
    Options, Scenario,
    explain::{self, DEFAULT_BUDGET, Experiments, Explanation, Problem, Step},
    protocol::{Nanos, time::SECOND},
    scenarios::edit,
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

/// Explains the worst problem behind a scenario's first threshold, or else its worst problem.
fn worst(scenario: &Scenario) -> Option<Explanation> {
    let report = scenario.run_with(Options { threads: 1, ..Options::default() }).unwrap();
    let problems = explain::problems(&scenario.check().unwrap().plan, &report);
    let metric = report.thresholds.first().map(|threshold| &threshold.metric);
    let worst =
        problems.iter().find(|p| metric.is_none_or(|metric| explain::concerns(p, metric)))?;
    Some(explain::explain(&scenario.check().unwrap(), worst))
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
        let Some(found) = worst(scenario) else {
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

/// Returns the first problem that `wavetank explain` would list.
fn first_problem(scenario: &Scenario) -> Option<Problem> {
    let report = scenario.run_with(Options { threads: 1, ..Options::default() }).unwrap();
    explain::problems(&scenario.check().unwrap().plan, &report).into_iter().next()
}

fn experiments<'a>(scenario: &'a Scenario, problem: &'a Problem, budget: Nanos) -> Experiments<'a> {
    let options = Options { threads: 1, ..Options::default() };
    Experiments::new(scenario, problem, budget, options, &|_| ()).unwrap()
}

/// Returns the confirmed triggers by their last keys, as in `a b | c` for two sufficient sets.
fn confirmed(found: &Explanation) -> String {
    let sets = found.proof.iter().flat_map(|proof| &proof.sets).map(|set| {
        let confirmed = set.triggers.iter().filter(|trigger| trigger.is_confirmed);
        confirmed.filter_map(|one| one.path.rsplit('.').next()).collect::<Vec<_>>().join(" ")
    });
    sets.collect::<Vec<_>>().join(" | ")
}

fn incident(name: &str) -> Scenario {
    let folder = if name == "three-leaders" { "verdicts" } else { "explain" };
    Scenario::load(format!("{}/data/{folder}/{name}.yaml", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

#[test]
fn experiments_find_the_triggers_of_known_incidents() {
    // The file, its triggers, a part of the text, and a change that must be suggested.
    let all = [
        (
            "all-servers-leave",
            "leave-1 leave-2 leave-3 restart-1 version",
            "no Raft peers",
            "version",
        ),
        (
            "discovery-fails",
            "discovery-outage-1 discovery",
            "Cause: discovery outage",
            "max_join_retries=0",
        ),
        ("frozen-holder", "freeze", "Only the agent was paused", "lock_delay"),
        ("leaving-follower", "cycle version leave", "Begins to leave", "leave=false"),
        ("long-and-brief-symptoms", "partition-1", "partition death (", "suspicion_mult"),
        ("removed-server", "first second", "Cause: server without a vote", "min_quorum=3"),
        ("three-leaders", "bootstrap_expect", "`bootstrap_expect: 1`", "bootstrap_expect=3"),
        ("tiny-delay", "loss", "Cause: packet loss", "suspicion_mult"),
        ("tiny-loss", "culprit f", "Cause: stale server. `culprit`", "allow_stale=false"),
        ("two-causes", "b | a", "Other cause: stuck disk", "none"),
        ("wrong-key", "join-1 encryption", "Cause: wrong key", "encryption"),
    ];
    all.into_par_iter().for_each(|(name, triggers, part, change)| {
        let scenario = incident(name);
        let problem = first_problem(&scenario).unwrap();
        let found = experiments(&scenario, &problem, DEFAULT_BUDGET).explain().unwrap();
        let (text, changes) = (found.text(200, false), found.candidates.concat().join(" "));
        let changes = if changes.is_empty() { "none" } else { &changes };
        assert_eq!(confirmed(&found), triggers, "{text}");
        assert!(text.contains(part) && !text.contains("noise"), "{text}");
        assert!(changes.contains(change) && !changes.contains("raft_multiplier"), "{changes}");
    });
}

#[test]
fn only_remedies_that_help_without_harm_are_listed() {
    // The file, a remedy that is listed, and a candidate that is tested and rejected.
    let all = [
        ("clusters-merge", "team-b.config.label=b", "push_pull_interval=10s"),
        ("mimir-zone-loss", "forget: [a-0, ", "auto_forget=1m cautious_forget=true"),
        ("removed-server", "min_quorum=3", "raft_multiplier=1"),
    ];
    all.into_par_iter().for_each(|(name, good, bad)| {
        let scenario = incident(name).seed(1);
        let problem = first_problem(&scenario).unwrap();
        let mut experiments = experiments(&scenario, &problem, DEFAULT_BUDGET / 8);
        let mut found = experiments.explain().unwrap();
        found.candidates.insert(0, bad.split(' ').map(str::to_owned).collect());
        let remedies = experiments.remedies(&found, Some(8)).unwrap();
        let text = remedies.text(200, false);
        assert!(text.contains(good) && !text.contains(bad), "{text}");
        assert!(remedies.rejected > 0, "{text}");
    });
}

const SERF: &str = "preset: serf-lan, nodes: 4";
const CONSUL: &str = "preset: consul-lan, nodes: 3, consul: {servers: 3";
const TWO_GROUPS: &str = "groups: [{name: a, nodes: 3}, {name: b, nodes: 1, start: stopped";

/// Returns a scenario whose events are separated by semicolons. `cluster` may have more sections.
fn inline(cluster: &str, seconds: u32, events: &str) -> Scenario {
    let (cluster, sections) = cluster.split_once('\n').unwrap_or((cluster, ""));
    let events: Vec<_> = events.split_terminator("; ").collect();
    let text = common::text(cluster, "", &format!("{seconds}s"), &events);
    Scenario::parse(&format!("{text}{sections}\n")).unwrap()
}

#[test]
fn a_traced_cause_suggests_changes_that_the_product_has() {
    // The cluster, the events, the cause, a change that is suggested, and one that is not.
    #[rustfmt::skip]
    let all = [
        (format!("{SERF}, retry_join: {{nodes: node-0, max: 1, interval: 5s}}"),
            "at: 1s, for: 60s, partition: node-3; at: 2s, restart: node-3",
            "join retry limit. `partition-1`", "retry_join.max=0", "discovery"),
        (format!("{SERF}, retry_join: none"), "at: 1s, leave: node-3; at: 20s, restart: node-3",
            "no join address", "retry_join={nodes: all", "force-leave"),
        (format!("{SERF}, retry_join: node-0"),
            "at: 1s, restart: {nodes: node-0, address: new, name: new, via: node-1}; \
             at: 20s, restart: {nodes: node-3, address: new, name: new}",
            "stale join address", "discovery=dns", "nodes: all"),
        (format!("preset: memberlist-lan, {TWO_GROUPS}}}]"),
            "at: 1s, crash: a-0; at: 20s, join: {nodes: b-0, via: a-0}",
            "stopped join target", "retry_join={nodes: all", "suspicion_mult"),
        (format!("{CONSUL}}}, start: joining, retry_join: {{nodes: servers, discovery: dns, max: 99}}"),
            "at: 0s, discovery-outage: all", "discovery outage", "max=0", "discovery=static"),
        (format!("{CONSUL}, bootstrap_expect: 5}}, start: joining"), "",
            "bootstrap", "bootstrap_expect=3", "null"),
        (format!("{CONSUL}}}"), "at: 1s, restart: {nodes: all, delay: 2m}",
            "No server was available", "rolling-restart: {wait: healthy", "delay"),
        ("preset: consul-lan, consul: {servers: [a, b]}, groups: [{name: a, nodes: 2}, {name: b, nodes: 1}]".into(),
            "at: 1s, crash: {nodes: {group: a}}", "lost quorum", "groups.b.nodes=3", "cluster.nodes"),
        ("preset: consul-lan, nodes: 5, consul: {servers: 5, version: '1.4.0'}".into(),
            "at: 1s, crash: node-4; at: 50s, crash: [node-0, node-1]; at: 60s, restart: node-4",
            "server without a vote", "cleanup_dead_servers=false", "min_quorum"),
        ("preset: alertmanager, nodes: 4".into(), "at: 1s, for: 15s, pause: node-3",
            "frozen node", "probe_interval=2s", "reconnect"),
        ("preset: loki, nodes: 4".into(), "at: 1s, crash: node-3",
            "no auto-forget", "auto_forget=1m0s cautious_forget=true", "suspicion_mult"),
    ];
    all.into_par_iter().for_each(|(cluster, events, cause, good, bad)| {
        let scenario = inline(&cluster, 160, events);
        let found =
            explain::explain(&scenario.check().unwrap(), &first_problem(&scenario).unwrap());
        let text = format!("{}{}", found.text(200, false), found.candidates.concat().join(" "));
        let changes = text.lines().last().unwrap();
        assert!(text.contains(cause) && changes.contains(good) && !changes.contains(bad), "{text}");
    });
}

#[test]
fn triggers_lead_to_actions_that_keep_the_cluster_safe() {
    // The cluster, the duration, the events, parts of the output, and a text that it must not have.
    #[rustfmt::skip]
    let all: [(String, _, _, &[&str], _); _] = [
        (format!("preset: serf-lan, encryption: v1, {TWO_GROUPS}, config: {{encryption: none}}}}]"), 100,
            "at: 1s, join: b-0", &["the same gossip key", "b.config.encryption={version: 1"], "✓ cluster.encryption=none"),
        (format!("preset: serf-lan, label: prod, {TWO_GROUPS}, config: {{label: none}}}}]"), 100,
            "at: 1s, join: b-0", &["b.config.label=none", "b.config.label=prod"], "Worst cost"),
        (format!("{CONSUL}, min_quorum: 3}}"), 90, "at: 1s, id: c, crash: {nodes: {nodes: followers, pick: 1}}",
            &["`c` stopped node-", "Run `force-leave`", "8 → 0 of 8"], "min_quorum=0"),
        (format!("{CONSUL}}}"), 40, "at: 1s, restart: {nodes: all, delay: 1s, data: wiped}",
            &["Cause: wiped data", "Keep the data directory"], "null"),
        (format!("{CONSUL}}}"), 60, "at: 1s, crash: node-0; at: 1s, crash: node-1; at: 1s, crash: node-2",
            &["More may exist", "ineffective or harmful: Add two servers."], "✓ Add"),
        (format!("{CONSUL}}}, start: empty"), 80, "", &["Cause (unconfirmed): no join address"], "too rare"),
        (format!("{CONSUL}}}\nservices: {{web: {{nodes: all, check: {{interval: 2s, failures_before_critical: 9}}}}}}\n\
                  thresholds: {{dns.stale_time: max < 5s}}"), 25, "at: 1s, fail-service: {service: web, nodes: node-1}",
            &["failures_before_critical=9: 0 of 8", "interval=1s", "total duration down"], "400ms"),
        ("preset: memberlist-lan, nodes: 8".into(), 25, "at: 1s, for: 15s, pause: node-3",
            &["Worst cost: slower failure detection"], "cost: possibly"),
        (SERF.into(), 60, "at: 1s, bad-address: node-2", &["unreachable address", "knows no setting"], "probe_interval"),
    ];
    all.into_par_iter().for_each(|(cluster, seconds, events, parts, bad)| {
        let scenario = inline(&cluster, seconds, events);
        let problem = first_problem(&scenario).unwrap();
        let mut experiments = experiments(&scenario, &problem, DEFAULT_BUDGET / 32);
        let found = experiments.explain().unwrap();
        let remedies = experiments.remedies(&found, Some(8)).unwrap();
        let text = (found.text(200, false) + &remedies.text(200, false)).replace('\u{a0}', " ");
        assert!(parts.iter().all(|part| text.contains(part)) && !text.contains(bad), "{text}");
    });
}

#[test]
fn a_cause_is_unconfirmed_if_the_budget_runs_out() {
    let scenario = incident("removed-server").seed(1);
    let problem = first_problem(&scenario).unwrap();
    let mut experiments = experiments(&scenario, &problem, SECOND / 20);
    let found = experiments.explain().unwrap();
    assert!(found.text(80, false).contains("Cause (unconfirmed): server without a vote"));
    let remedies = experiments.remedies(&found, None).unwrap();
    assert!(remedies.changes.is_empty() && remedies.untested > 0);
}

#[test]
fn an_event_keeps_its_nodes_when_another_one_is_removed() {
    // `victim` needs the node that `chooser` picks, but not what `chooser` does.
    let timeline = [
        "at: 1s, id: chooser, update: {nodes: {pick: 1, as: chosen}}",
        "after: {event: chooser, delay: 1s}, for: 20s, id: victim, pause: {nodes: {picked: chosen}}",
    ];
    let scenario = Scenario::parse(&common::text("nodes: 8", "", "40s", &timeline)).unwrap();
    let problem = first_problem(&scenario).unwrap();
    let found = experiments(&scenario, &problem, DEFAULT_BUDGET).explain().unwrap();
    assert_eq!(confirmed(&found), "victim");
}

#[test]
fn one_of_several_links_is_the_trigger() {
    let links =
        "links: [{between: [node-0, node-1], latency: 2ms}, {between: [node-3, all], loss: 100%}]";
    let scenario = Scenario::parse(&common::text("nodes: 6", links, "2m", &[""; 0])).unwrap();
    let problem = first_problem(&scenario).unwrap();
    let found = experiments(&scenario, &problem, DEFAULT_BUDGET).explain().unwrap();
    assert_eq!((&*confirmed(&found), found.cause.name), ("links[1]", "packet loss"));
}

/// Adds a harmless fault to random scenarios that have a problem. `make causes` runs this test.
#[test]
#[ignore = "takes minutes"]
fn a_harmless_fault_is_not_confirmed_as_a_cause() {
    let number = |name, default| env::var(name).map_or(default, |text| text.parse().unwrap());
    let (cases, campaign) =
        (number("CASES", 300), Campaign { scenarios: 0, seed: number("SEED", 1) });
    let check = |case: u64| {
        // Each case takes the first of its random scenarios that has a problem.
        let generate =
            [Campaign::consul, Campaign::scenario, Campaign::application][case as usize % 3];
        let fault = ["loss: 0.001%", "delay: 100us"][case as usize % 2];
        let found = (1000 * case..).find_map(|number| {
            let event = format!("{{at: 0s, id: noise, {fault}}}");
            let text = edit::add_entry(&generate(&campaign, number).file(), &event).ok()?;
            let scenario = Scenario::parse(&text).unwrap();
            let problem = first_problem(&scenario).filter(|problem| !problem.is_symptom)?;
            Some((experiments(&scenario, &problem, DEFAULT_BUDGET).explain().unwrap(), text))
        });
        let (found, text) = found.unwrap();
        let proof = found.proof.as_ref().unwrap();
        let is_blamed = confirmed(&found).contains("noise")
            || proof.is_confirmed() && found.cause.event.as_deref() == Some("noise");
        let is_unclear = found.cause.name == "unclear";
        let (kind, cause) = (found.problem.kind, found.cause.name);
        let doubt = if proof.is_confirmed() { "" } else { " (unconfirmed)" };
        println!("{case}: {kind}: {cause}{doubt}: {} {:?}", confirmed(&found), proof.reproduced);
        if is_blamed || is_unclear {
            println!("{text}\n{}", found.text(100, false));
        }
        [is_blamed, is_unclear, !proof.is_confirmed()]
    };
    let all: Vec<_> = (0..cases).into_par_iter().map(check).collect();
    let [blamed, unclear, open] = [0, 1, 2].map(|i| all.iter().filter(|one| one[i]).count() as u64);
    println!(
        "{cases} cases: {blamed} blame the harmless fault, {unclear} unclear, {open} unconfirmed"
    );
    assert!(100 * blamed <= cases && 20 * unclear <= cases);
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
