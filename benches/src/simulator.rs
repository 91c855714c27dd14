//! Wavetank as a subject: a converged memberlist LAN cluster, with digest and default metrics.

use wavetank_protocol::time::SECOND;
use wavetank_scenarios::{Overrides, Source, load};
use wavetank_sim_core::{Slot, cluster::Simulation, plan::Plan, watch::NoWatch};

use crate::measure::Subject;

/// The plan of a memberlist cluster of this size, with a latency of 0.5 ms.
pub fn plan(nodes: u32) -> Plan {
    plan_of("memberlist-lan", nodes)
}

/// The same for a cluster of Serf agents.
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
    sim: Simulation<'p, NoWatch>,
    /// Number of nodes killed so far.
    killed: u32,
    /// The node whose metadata changed last.
    updated: Slot,
}

impl<'p> Wavetank<'p> {
    /// A converged cluster, at the start of a run.
    pub fn new(plan: &'p Plan, seed: u64) -> Self {
        Self { sim: Simulation::new(plan, seed, NoWatch), killed: 0, updated: Slot(0) }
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
