//! CPU starvation: each process alternates between running and being paused (`docs/model.md`,
//! "Starved processes").

use wavetank_protocol::{
    NEVER, Nanos, Time,
    rng::{CounterRng, Probability, Rng},
    time::SECOND,
};

use super::{
    Simulation,
    script::{Task, TemporaryFault, exponential},
};
use crate::{Slot, observe::Occurrence, plan::Selector, watch::NodeFault};

/// RNG stream number of a slot's stalls. A node's own streams have lower numbers.
const STALL_STREAM: u64 = 54;
/// The mean time for which a process runs between two stalls.
const MEAN_RUN: Nanos = SECOND;

/// The stalls that one occurrence causes on one slot.
#[derive(Clone, Copy, Debug)]
pub struct Stalls {
    pub(super) occurrence: Occurrence,
    slot: Slot,
    mean: Nanos,
    /// The end of the fault.
    until: Time,
    /// Whether the next period is a stall.
    is_next: bool,
    rng: CounterRng,
}

impl Simulation<'_> {
    /// Starts to stall the selected nodes for the fraction `severity` of the time.
    pub(super) fn starve(&mut self, occurrence: Occurrence, who: &Selector, severity: Probability) {
        let slots = self.record_targets(occurrence, who, "starve");
        let duration = self.plan.timeline[usize::from(occurrence.entry)].duration;
        let until = duration.map_or(NEVER, |duration| self.now() + duration);
        let mean = (MEAN_RUN as f64 * severity.share() / (1.0 - severity.share())) as Nanos;
        for &slot in &slots {
            let stream = self.lan.world.rng_keys.stream(u64::from(slot) << 8 | STALL_STREAM);
            let number = u64::from(occurrence.entry) << 32 | u64::from(occurrence.nth);
            let mut rng = stream.with_counter(stream.with_counter(number).word() >> 1);
            let is_next = severity.hit(rng.word());
            self.switch_stall(Stalls { occurrence, slot, mean, until, is_next, rng });
        }
        self.schedule_end(occurrence, TemporaryFault::Nodes(NodeFault::Pause, slots));
    }

    /// Begins or ends a stall, and schedules the opposite.
    pub(super) fn switch_stall(&mut self, mut stalls: Stalls) {
        let Stalls { occurrence, slot, is_next, .. } = stalls;
        let length = if is_next {
            if self.lan.is_running(slot) {
                self.begin_node_fault(occurrence, &[slot], NodeFault::Pause, 1);
            }
            lognormal(stalls.mean, &mut stalls.rng)
        } else {
            self.end_node_fault(occurrence, &[slot], NodeFault::Pause);
            exponential(MEAN_RUN, stalls.rng.word())
        };
        let next = self.now().saturating_add(length.max(1));
        if next < stalls.until.min(Time(self.plan.duration)) {
            self.schedule(next, Task::Stall(Stalls { is_next: !is_next, ..stalls }));
        }
    }
}

/// Draws a duration whose logarithm is normal with a standard deviation of 1 (Box-Muller).
fn lognormal(mean: Nanos, rng: &mut CounterRng) -> Nanos {
    let mut uniform = || ((rng.word() >> 11) + 1) as f64 / (1u64 << 53) as f64;
    let radius = libm::sqrt(-2.0 * libm::log(uniform()));
    let normal = radius * libm::cos(std::f64::consts::TAU * uniform());
    (mean as f64 * libm::exp(normal - 0.5)) as Nanos
}
