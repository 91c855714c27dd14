//! Optimized and reference implementations produce the same histories: shared rows or one table per
//! node, timeouts in a FIFO or in the event queue, and probes run by the simulation or by the
//! nodes.
//!
//! `make exactness` sets `EXACTNESS_NODES` to test larger clusters.

use crate::common;
use crate::settings;

use std::time::Instant;

use common::{EventCounter, plan};
use proptest::{prelude::*, test_runner::TestRunner};
use rayon::prelude::*;
use wavetank::strategies::{self, Cluster, Fault};
use wavetank_scenarios::{Overrides, Source, library, load};
use wavetank_sim_core::{
    cluster::{ReferenceModes, Setup, Simulation},
    plan::Plan,
    watch::Detail,
};

/// The reference implementations, separately and combined.
const REFERENCE: [ReferenceModes; 3] = [
    ReferenceModes { plain_views: true, plain_queue: false },
    ReferenceModes { plain_views: false, plain_queue: true },
    ReferenceModes { plain_views: true, plain_queue: true },
];

/// Returns the cluster sizes to test: 64, or a list such as `EXACTNESS_NODES=1024,4096`.
fn sizes() -> Vec<u32> {
    let wanted = std::env::var("EXACTNESS_NODES").unwrap_or_else(|_| "64".to_owned());
    wanted
        .split(',')
        .map(|n| n.trim().parse().expect("EXACTNESS_NODES is a list of numbers"))
        .collect()
}

/// Limits a large cluster's run to one minute. All its timeline events have started by then.
fn shorten(plan: &mut Plan, nodes: u32) {
    if nodes > 256 {
        plan.duration = plan.duration.min(60_000_000_000);
    }
}

fn digest(modes: ReferenceModes, plan: &Plan, seed: u64) -> String {
    Simulation::with(plan, seed, Setup { modes, ..Setup::default() }).complete().digest
}

/// Describes how the history changes with a watcher or a reference implementation. Returns `None`
/// if it does not change.
fn difference(plan: &Plan, seed: u64) -> Option<String> {
    let (watched, _) = Simulation::run_watched(plan, seed, EventCounter::new(Detail::Packets));
    let alone = Simulation::run(plan, seed);
    if alone != watched {
        return Some(format!("watched: {} effects, not {}", watched.effects, alone.effects));
    }
    differing(plan, seed).map(|modes| format!("{modes:?}"))
}

/// Returns the first reference modes whose history differs from the default.
fn differing(plan: &Plan, seed: u64) -> Option<ReferenceModes> {
    let usual = digest(ReferenceModes::default(), plan, seed);
    REFERENCE.into_iter().find(|&modes| digest(modes, plan, seed) != usual)
}

#[test]
fn built_in_scenarios_have_the_same_history_in_all_modes() {
    let all: Vec<_> = sizes()
        .into_iter()
        .flat_map(|nodes| library::list().iter().map(move |b| (nodes, b)))
        .collect();
    let compared = all.par_iter().filter(|(nodes, builtin)| {
        // Skip scenarios that name their nodes, because they cannot be resized.
        let overrides = Overrides { nodes: Some(*nodes), ..Overrides::default() };
        let Ok(scenario) = load(Source::new(builtin.name, builtin.text), &overrides) else {
            return false;
        };
        let mut plan = scenario.plan;
        shorten(&mut plan, *nodes);
        let start = Instant::now();
        assert_eq!(differing(&plan, 5), None, "{}, {nodes} nodes", builtin.name);
        println!("{nodes:>6} nodes  {:<28} the same, {:.0?}", builtin.name, start.elapsed());
        true
    });
    let compared = compared.count();
    assert!(compared > 10, "only {compared} scenarios were compared");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn random_scenarios_have_the_same_histories(
        scenario in strategies::scenarios(),
        seed in 0u64..1000,
    ) {
        prop_assert_eq!(differing(&plan(scenario.text()), seed), None);
    }
}

/// Applies each sample value of each setting to running nodes while faults occur.
#[test]
fn live_config_changes_have_the_same_history_in_all_modes() {
    let all = ["memberlist-local", "serf-local"].into_iter().flat_map(|preset| {
        settings::all(preset).into_iter().map(move |(name, values)| (preset, name, values))
    });
    let all: Vec<_> = all.collect();
    assert!(all.len() > 70, "only {} settings", all.len());
    all.par_iter().for_each(|(preset, name, values)| {
        let set = values.iter().enumerate().map(|(i, value)| {
            let (at, who) = (3 + 2 * i, if i % 2 == 0 { "{pick: 50%}" } else { "all" });
            format!(
                "at: {at}.3s, set-config: {{nodes: {who}, config: {{{name}: {value}}}, by: live}}"
            )
        });
        let mut timeline: Vec<String> = set.collect();
        timeline.extend(
            [
                "at: 2s, every: 5s, update: {nodes: {pick: 1, repick: true}, meta_bytes: 40}",
                "at: 4s, crash: {nodes: node-5}",
                "at: 8s, for: 3s, block: {nodes: node-1, protocol: both}",
                "at: 13s, restart: {nodes: node-2}",
            ]
            .map(str::to_owned),
        );
        let cluster = format!("preset: {preset}, nodes: 6, config: {{push_pull_interval: 3s}}");
        let text = common::text(&cluster, "latency: 1ms, loss: 5%", "25s", &timeline);
        assert_eq!(difference(&plan(&text), 6), None, "{text}");
    });
}

/// Runs random faults at each configured cluster size, with memberlist, Serf and Consul.
#[test]
fn random_faults_have_the_same_history_at_each_cluster_size() {
    let cases: Vec<_> = sizes()
        .into_iter()
        .flat_map(|nodes| {
            ["memberlist-lan", "serf-lan", "consul-lan"].map(|preset| (nodes, preset))
        })
        .collect();
    cases.par_iter().for_each(|(nodes, preset)| {
        let cluster = Just(Cluster::new(format!("{{preset: {preset}, nodes: {nodes}}}")));
        let config =
            ProptestConfig { cases: 3, failure_persistence: None, ..ProptestConfig::default() };
        let scenarios = strategies::scenarios_on(cluster, &Fault::all());
        let start = Instant::now();
        let outcome = TestRunner::new(config).run(&(scenarios, 0u64..1000), |(scenario, seed)| {
            let mut plan = plan(scenario.text());
            shorten(&mut plan, *nodes);
            prop_assert_eq!(differing(&plan, seed), None);
            Ok(())
        });
        assert!(outcome.is_ok(), "{preset}, {nodes} nodes: {}", outcome.unwrap_err());
        println!("{nodes:>6} nodes  random, {preset:<20} the same, {:.0?}", start.elapsed());
    });
}

/// After a pause, two nodes' probes time out at the same instant and compete for one rate limit.
#[test]
fn simultaneous_timeouts_reach_a_rate_limit_in_the_same_order_in_all_modes() {
    let cluster = "preset: memberlist-local, compat: head, config: {gossip_nodes: 1, \
        gossip_interval: 100ms, retransmit_mult: 2, suspicion_mult: 4, \
        suspicion_max_timeout_mult: 2, probe_interval: 500ms, probe_timeout: 200ms, \
        indirect_checks: 3, push_pull_interval: 4s, tcp_timeout: 1s}, \
        groups: [{name: a, nodes: 17}, {name: b, nodes: 3, start: stopped}]";
    let network =
        "latency: 5ms, loss: {model: gilbert-elliott, p: 2%, r: 20%}, streams: {loss: 2%}";
    let timeline = [
        "at: 10211ms, restart: {nodes: {group: a, pick: 1}, delay: 163ms}",
        "at: 8156ms, for: 2478ms, bandwidth: {rate: 30kB/s, limit: 6kB}",
        "at: 5014ms, for: 991ms, pause: {nodes: {group: a, pick: 12%}}",
        "at: 2900ms, for: 5106ms, loss: {probability: 77%}",
        "at: 5739ms, for: 863ms, partition: {groups: [{group: a, pick: 1}, rest]}",
    ];
    let plan = common::plan_of(cluster, network, "15s", &timeline);
    assert_eq!(difference(&plan, 21_634_395), None);
}
