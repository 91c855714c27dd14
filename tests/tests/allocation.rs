//! A warmed-up cluster allocates nothing per event, either when idle (including push/pull syncs) or
//! while updates spread.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

#[path = "all/common/mod.rs"]
mod common;
mod counting;
mod hostile_peers;

use common::plan_of;
use counting::Counter;
use wavetank_protocol::{Time, time::SECOND};
use wavetank_sim_core::{cluster::Simulation, plan::Plan};

#[global_allocator]
static COUNTER: Counter = Counter;

/// Returns the allocations and effects (observable steps, such as packets sent) in each second
/// between `from` and `to`. The time before `from` is the warm-up.
fn per_second(plan: &Plan, from: u64, to: u64) -> Vec<(u64, u64)> {
    let mut sim = Simulation::new(plan, 1);
    sim.lan_mut().set_audits(false);
    sim.advance(Time(from * SECOND));
    let mut seconds = Vec::with_capacity((to - from) as usize);
    counting::trace_next(40);
    for second in from + 1..=to {
        let (allocations, effects) = (counting::count(), sim.lan().effects());
        sim.advance(Time(second * SECOND));
        seconds.push((counting::count() - allocations, sim.lan().effects() - effects));
    }
    counting::trace_no_more();
    seconds
}

fn check(name: &str, seconds: &[(u64, u64)], allowed: u64) {
    let allocations: u64 = seconds.iter().map(|s| s.0).sum();
    let effects: u64 = seconds.iter().map(|s| s.1).sum();
    assert!(effects > 10_000, "{name}: only {effects} effects");
    println!("{name}: {allocations} allocations in {effects} effects");
    assert!(
        allocations <= allowed,
        "{name}: {allocations} allocations in {effects} effects, {allowed} allowed; by second \
         {seconds:?}\nthe first ones come from:\n{}",
        counting::traces()
    );
}

const NETWORK: &str = "latency: {distribution: uniform, min: 500us, max: 5ms}";

fn cluster(nodes: u32) -> String {
    format!("preset: memberlist-lan, nodes: {nodes}, config: {{push_pull_interval: 10s}}")
}

/// A queue window may still grow a few times per minute if it peaks late in the run.
#[test]
fn an_idle_cluster_allocates_nothing() {
    const GROWTH: u64 = 8;
    let plan = plan_of(&cluster(256), NETWORK, "200s", &[]);
    check("at rest", &per_second(&plan, 100, 160), GROWTH);
}

fn serf(nodes: u64, timeline: &[&str]) -> Plan {
    let cluster = format!("preset: serf-lan, nodes: {nodes}, config: {{push_pull_interval: 10s}}");
    plan_of(&cluster, NETWORK, "1000s", timeline)
}

/// The warm-up lasts until all nodes have probed each other, because a first contact allocates
/// space for round-trip times.
#[test]
fn an_idle_serf_cluster_allocates_nothing() {
    const GROWTH: u64 = 8;
    const NODES: u64 = 256;
    let warm = 3 * NODES;
    check("Serf at rest", &per_second(&serf(NODES, &[]), warm, warm + 60), GROWTH);
}

/// User events allocate only for their measurements, and to compute the compressed length of each
/// new push/pull size. Handling them on the nodes allocates nothing.
#[test]
fn spreading_events_allocates_nothing_per_event() {
    const EVENTS: u64 = 30;
    for nodes in [64, 256] {
        let timeline =
            "at: 1s, every: 2s, user-event: {nodes: {pick: 1, repick: true}, name: deploy}";
        let plan = serf(nodes, &[timeline]);
        let warm = 3 * nodes;
        let seconds = per_second(&plan, warm, warm + 2 * EVENTS);
        check(&format!("events, {nodes} nodes"), &seconds, 200 * EVENTS);
    }
}

/// Updates allocate only for their measurements (curves and samples) and for report text. Handling
/// them on the nodes allocates nothing.
#[test]
fn spreading_updates_allocates_nothing_per_event() {
    const UPDATES: u64 = 30;
    for nodes in [64, 256] {
        let timeline =
            "at: 1s, every: 2s, update: {nodes: {pick: 1, repick: true}, meta_bytes: 40}";
        let plan = plan_of(&cluster(nodes), NETWORK, "200s", &[timeline]);
        check(&format!("{nodes} nodes"), &per_second(&plan, 100, 100 + 2 * UPDATES), 30 * UPDATES);
    }
}
