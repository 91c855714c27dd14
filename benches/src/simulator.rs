//! The Wavetank benchmark subject: a converged LAN cluster with the digest and default metrics
//! enabled.

use wavetank_protocol::time::SECOND;
use wavetank_scenarios::{Overrides, Source, load};
use wavetank_sim_core::{Slot, cluster::Simulation, plan::Plan};

use crate::measure::Subject;

/// Returns the plan for a memberlist cluster of `nodes` nodes with 0.5ms latency.
pub fn plan(nodes: u32) -> Plan {
    plan_of("memberlist-lan", nodes)
}

/// Returns the plan for a Serf cluster of `nodes` nodes with 0.5ms latency.
pub fn serf_plan(nodes: u32) -> Plan {
    plan_of("serf-lan", nodes)
}

fn plan_of(preset: &str, nodes: u32) -> Plan {
    let text = format!(
        "version: 1\nname: bench\nduration: 24h\ncluster: {{preset: {preset}, nodes: {nodes}}}\n\
         network: {{latency: 500us}}\n"
    );
    load(Source::new("bench", &text), &Overrides::default()).expect("the scenario is valid").plan
}

/// A cluster simulated by Wavetank.
pub struct Wavetank<'p> {
    sim: Simulation<'p>,
    /// Number of nodes killed so far.
    killed: u32,
    /// The node whose metadata changed last.
    updated: Slot,
}

impl<'p> Wavetank<'p> {
    /// Creates a converged cluster at time 0.
    pub fn new(plan: &'p Plan, seed: u64) -> Self {
        Self { sim: Simulation::new(plan, seed), killed: 0, updated: Slot(0) }
    }
}

impl Subject for Wavetank<'_> {
    fn advance(&mut self, seconds: u64) {
        let until = self.sim.now() + seconds * SECOND;
        self.sim.advance(until);
    }

    fn spread(&mut self) {
        self.updated.0 += 1;
        self.sim.update_metadata(self.updated, 8);
    }

    fn kill(&mut self) {
        self.sim.crash(Slot(self.killed));
        self.killed += 1;
    }
}
