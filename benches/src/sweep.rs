//! Measures the speedup of a sweep on two threads over one.
//!
//! The sweep has 200 runs of 200 nodes: 10 settings with 20 seeds each.

use wavetank::{
    Error, Options, Scenario,
    study::{Knob, Shard, Sweep},
};

use crate::measure::{medians, timed};

/// Number of nodes per run.
pub const NODES: u32 = 200;
/// Simulated seconds per run.
const SECONDS: u64 = 60;

/// Returns the sweep to measure.
pub fn sweep() -> Result<Sweep, Error> {
    let base = Scenario::builtin("first-crash")?.nodes(NODES).seeds(1..=20);
    let base = base.set("duration", format!("{SECONDS}s"));
    Sweep::new(
        &base,
        &[Knob::new("cluster.config.gossip_interval", (1..=10).map(|i| format!("{i}00ms")))],
    )
}

/// Returns the wall seconds per simulated second on one thread and on two.
pub fn wall(sweep: &Sweep, repetitions: usize) -> Vec<f64> {
    let simulated = (sweep.run_count() as u64 * SECONDS) as f64;
    medians(2, repetitions, |which| {
        let options = Options { threads: which + 1, ..Options::default() };
        timed(|| assert!(sweep.run(Shard::WHOLE, options, None).is_ok_and(|s| s.is_complete())))
            / simulated
    })
}
