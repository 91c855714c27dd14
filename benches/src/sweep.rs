//! A sweep with one thread and with two. The ratio of their times is the speed-up.
//!
//! It has 200 runs of 200 nodes: ten settings with twenty seeds each.

use wavetank::{
    Error, Options, Scenario,
    study::{Knob, Shard, Sweep},
};

use crate::measure::{medians, timed};

/// Nodes of each run.
pub const NODES: u32 = 200;
/// Simulated seconds of each run.
const SECONDS: u64 = 60;

/// The sweep that is measured.
pub fn sweep() -> Result<Sweep, Error> {
    let base = Scenario::builtin("first-crash")?.nodes(NODES).seeds(1..=20);
    let base = base.set("duration", format!("{SECONDS}s"));
    Sweep::new(
        &base,
        &[Knob::new("cluster.config.gossip_interval", (1..=10).map(|i| format!("{i}00ms")))],
    )
}

/// Wall seconds per simulated second with one thread and with two.
pub fn wall(sweep: &Sweep, repetitions: usize) -> Vec<f64> {
    let simulated = (sweep.run_count() as u64 * SECONDS) as f64;
    medians(2, repetitions, |which| {
        let options = Options { threads: which + 1, ..Options::default() };
        timed(|| assert!(sweep.run(Shard::WHOLE, options, None).is_ok_and(|s| s.is_complete())))
            / simulated
    })
}
