//! Tests that a memory limit interrupts a timeline action that allocates a lot at once.

use std::cell::Cell;

use wavetank::{
    Scenario,
    protocol::Time,
    sim_core::cluster::{MemoryLimit, Simulation},
};

thread_local! {
    static CHECKS: Cell<i64> = const { Cell::new(0) };
}

/// Reports a high memory use at the 100th check only.
fn brief_peak() -> i64 {
    CHECKS.set(CHECKS.get() + 1);
    i64::from(CHECKS.get() == 100)
}

#[test]
fn a_brief_peak_within_one_action_ends_the_run() {
    let text = "version: 1\nname: x\nduration: 10s\ncluster: {nodes: 50}\n\
                timeline: [{at: 0s, send: {nodes: all, to: all}}]\n";
    let plan = Scenario::parse(text).expect("a scenario").check().expect("a plan").plan;
    let mut sim = Simulation::new(&plan, 1);
    sim.lan_mut().limit_memory(MemoryLimit { in_use: brief_peak, max: 0 });
    sim.advance(Time(plan.duration));
    assert!(sim.lan_mut().exceeds_memory());
    assert_eq!(sim.now(), Time(0));
    assert!(sim.lan().effects() < 50 * 49, "{} effects", sim.lan().effects());
}
