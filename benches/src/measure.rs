//! Measures the median wall time per simulated second.
//!
//! Repetitions of the compared subjects are interleaved, so that a temporary slowdown affects all
//! of them.

use std::time::Instant;

/// A simulation whose speed is measured.
pub trait Subject {
    /// Advances the simulation by `seconds`.
    fn advance(&mut self, seconds: u64);

    /// Kills one more node.
    fn kill(&mut self) {}

    /// Starts an update at the next node and lets it spread to the cluster.
    fn spread(&mut self) {}
}

/// The time budget for a measurement.
#[derive(Clone, Copy, Debug)]
pub struct Effort {
    /// Number of repetitions. The median is reported.
    pub repetitions: usize,
    /// Warm-up time, in simulated seconds.
    pub warm_up: u64,
    /// Minimum wall time per repetition, in seconds.
    pub min_wall: f64,
}

impl Effort {
    /// The budget for published results.
    pub const FULL: Self = Self { repetitions: 5, warm_up: 5, min_wall: 0.5 };
    /// The budget for quick comparisons during development.
    pub const QUICK: Self = Self { repetitions: 3, warm_up: 3, min_wall: 0.1 };
}

/// Returns each subject's wall seconds per simulated second in a steady state.
pub fn steady(subjects: &mut [&mut dyn Subject], effort: Effort) -> Vec<f64> {
    let lengths: Vec<u64> = subjects
        .iter_mut()
        .map(|subject| {
            subject.advance(effort.warm_up);
            min_seconds(*subject, effort.min_wall)
        })
        .collect();
    medians(subjects.len(), effort.repetitions, |which| {
        timed(|| subjects[which].advance(lengths[which])) / lengths[which] as f64
    })
}

/// Returns each subject's wall seconds per simulated second for the `seconds` after `event`. The
/// event is triggered in every repetition.
pub fn after(
    subjects: &mut [&mut dyn Subject],
    event: fn(&mut dyn Subject),
    seconds: u64,
    effort: Effort,
) -> Vec<f64> {
    medians(subjects.len(), effort.repetitions, |which| {
        let subject = &mut *subjects[which];
        event(subject);
        timed(|| subject.advance(seconds)) / seconds as f64
    })
}

/// The number of simulated seconds that take at least `min_wall` wall seconds.
fn min_seconds(subject: &mut dyn Subject, min_wall: f64) -> u64 {
    let mut seconds = 1;
    loop {
        let wall = timed(|| subject.advance(seconds));
        if wall >= min_wall {
            return seconds;
        }
        // Add a 10% margin, but grow at most tenfold because short measurements are imprecise.
        let estimate = libm::ceil(1.1 * min_wall / (wall / seconds as f64).max(1e-9)) as u64;
        seconds = estimate.clamp(seconds + 1, seconds * 10);
    }
}

/// Measures `n` subjects in turn, each `repetitions` times, and returns the median time of each.
/// `measure` gets the index of the subject.
pub fn medians(n: usize, repetitions: usize, mut measure: impl FnMut(usize) -> f64) -> Vec<f64> {
    let mut measured = vec![Vec::with_capacity(repetitions); n];
    for _ in 0..repetitions {
        for (which, times) in measured.iter_mut().enumerate() {
            times.push(measure(which));
        }
    }
    measured.into_iter().map(median).collect()
}

fn median(mut times: Vec<f64>) -> f64 {
    times.sort_by(f64::total_cmp);
    let middle = times.len() / 2;
    if times.len() % 2 == 1 {
        times[middle]
    } else {
        f64::midpoint(times[middle - 1], times[middle])
    }
}

/// Runs `work` and returns its wall time in seconds.
pub fn timed(work: impl FnOnce()) -> f64 {
    let start = Instant::now();
    work();
    start.elapsed().as_secs_f64()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn medians_are_computed_per_subject() {
        let mut script = [[9.0, 1.0], [2.0, 7.0], [4.0, 3.0]].into_iter().flatten();
        assert_eq!(medians(2, 3, |_| script.next().unwrap_or(f64::NAN)), [4.0, 3.0]);
        assert_eq!(median(vec![1.0, 4.0, 2.0, 8.0]), 3.0);
    }
}
