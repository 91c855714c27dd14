//! Runs plans over seeds in parallel. Runs are independent, so the number of threads has no effect
//! on the results.

use std::{
    sync::{
        Mutex, OnceLock, PoisonError,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
    },
    thread,
};

use wavetank_protocol::{Nanos, Time};
use wavetank_reports::units;
use wavetank_sim_core::{
    cluster::Simulation,
    outcome::{Outcome, Unit},
    plan::Plan,
};

use crate::heap;

/// Number of steps in which a run reports its progress and checks whether it should stop.
const PROGRESS_STEPS: u64 = 200;
/// The early-end reason for a run that exceeds [`Plan::most_queued`]. It follows "more than N".
pub const TOO_MANY_QUEUED: &str = "queued messages per node on average";

/// The progress of all runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// Number of finished runs.
    pub finished: usize,
    /// Total number of runs.
    pub runs: usize,
    /// Simulated time of all runs so far, in nanoseconds.
    pub simulated: u128,
    /// Total simulated time of all runs, in nanoseconds.
    pub total: u128,
}

/// Execution options. The default uses all cores and does not report progress.
#[derive(Clone, Copy, Default)]
pub struct Options<'a> {
    /// Number of threads, or 0 for one per core.
    pub threads: usize,
    /// Progress callback, called periodically from any thread.
    pub progress: Option<&'a (dyn Fn(Progress) + Sync)>,
    /// Cancellation flag. Once it is set, runs in progress are discarded and no new runs start.
    /// Finished runs are still reported.
    pub stop: Option<&'a AtomicBool>,
    /// Memory limit per run in bytes, including [`crate::BASE_MEMORY`], or 0 for no limit.
    ///
    /// A run that reaches the limit ends early with partial results. No new runs start once a
    /// thread's results use a quarter of the limit. Requires
    /// [`heap::Counting`](crate::heap::Counting) as the global allocator.
    pub memory: u64,
}

impl std::fmt::Debug for Options<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Options").field("threads", &self.threads).finish_non_exhaustive()
    }
}

/// A run that has ended.
pub(crate) struct FinishedRun {
    pub outcome: Outcome,
    /// A message if the run reached its memory limit.
    pub memory_limit_message: Option<String>,
}

impl FinishedRun {
    /// Returns the outcome, or an error if the run reached its memory limit.
    pub fn into_outcome(self) -> Result<Outcome, String> {
        match self.memory_limit_message {
            None => Ok(self.outcome),
            Some(why) => Err(format!("{why}; use fewer nodes or fewer concurrent events")),
        }
    }
}

/// Decides whether to abort a run, given its job index and its effects so far
/// ([`Outcome::effects`]). It must depend only on these arguments, so that aborts are
/// deterministic.
pub(crate) type AbortCheck<'a> = dyn Fn(usize, u64) -> bool + Sync + 'a;

/// A job's index and result, which is `None` if the run was aborted. Canceled jobs have no entry.
pub(crate) type JobResult<T> = (usize, Option<T>);

/// Runs (plan, seed) jobs in parallel and passes each job's index and run to `on_finished`. Returns
/// the results in job order. Fails with the first error from `on_finished`, or if threads cannot be
/// started.
pub(crate) fn run_batch<T: Send>(
    jobs: &[(&Plan, u64)],
    options: Options<'_>,
    should_abort: &AbortCheck<'_>,
    on_finished: &(dyn Fn(usize, FinishedRun) -> Result<T, String> + Sync),
) -> Result<Vec<JobResult<T>>, String> {
    let threads = match options.threads {
        0 => thread::available_parallelism().map_or(1, usize::from),
        threads => threads,
    };
    let total: u128 = jobs.iter().map(|(plan, _)| u128::from(plan.duration)).sum();
    let next = AtomicUsize::new(0);
    // Simulated time of all runs so far, in nanoseconds; 64 bits hold 584 years.
    let simulated = AtomicU64::new(0);
    // The first error.
    let error = OnceLock::new();
    // Whether there is no memory for the results of more runs.
    let out_of_memory = AtomicBool::new(false);
    let done = Mutex::new(Vec::new());

    let stopped = || {
        error.get().is_some()
            || out_of_memory.load(Ordering::Relaxed)
            || options.stop.is_some_and(|stop| stop.load(Ordering::Relaxed))
    };
    let report_progress = || {
        let Some(progress) = options.progress else { return };
        let finished = done.lock().unwrap_or_else(PoisonError::into_inner).len();
        let simulated = simulated.load(Ordering::Relaxed).into();
        progress(Progress { finished, runs: jobs.len(), simulated, total });
    };
    // Each thread takes jobs until none are left.
    let work = || {
        let before = heap::held();
        loop {
            // Writing the results takes several times their own memory.
            let results = u64::try_from(heap::held() - before).unwrap_or(0);
            if options.memory > 0 && results > options.memory / 4 {
                out_of_memory.store(true, Ordering::Relaxed);
            }
            let i = next.fetch_add(1, Ordering::Relaxed);
            let Some(&(plan, seed)) = jobs.get(i) else { return };
            if stopped() {
                return;
            }
            let mut aborted = false;
            let should_continue = |sim: &Simulation<'_>, span: Nanos| {
                aborted = should_abort(i, sim.lan().effects());
                simulated.fetch_add(span, Ordering::Relaxed);
                report_progress();
                !aborted && !stopped()
            };
            let result = match run_one(plan, seed, options.memory, should_continue)
                .map(|run| on_finished(i, run))
            {
                Some(Ok(result)) => Some(result),
                Some(Err(why)) => {
                    let _ = error.set(why);
                    return;
                }
                None if aborted => None,
                None => return,
            };
            done.lock().unwrap_or_else(PoisonError::into_inner).push((i, result));
            report_progress();
        }
    };
    report_progress();
    thread::scope(|scope| {
        // The current thread works too.
        for _ in 1..threads.min(jobs.len()) {
            if let Err(why) = thread::Builder::new().spawn_scoped(scope, work) {
                let _ = error.set(format!("cannot start threads: {why}; try a lower --jobs"));
            }
        }
        work();
    });
    if let Some(error) = error.into_inner() {
        return Err(error);
    }
    let mut done = done.into_inner().unwrap_or_else(PoisonError::into_inner);
    done.sort_unstable_by_key(|(i, _)| *i);
    Ok(done)
}

/// Runs one seed in [`PROGRESS_STEPS`] steps. After each step, calls `should_continue` with the
/// simulation and the step's simulated duration. Returns `None` if it returns `false`.
fn run_one(
    plan: &Plan,
    seed: u64,
    memory: u64,
    mut should_continue: impl FnMut(&Simulation<'_>, Nanos) -> bool,
) -> Option<FinishedRun> {
    let before = heap::held();
    let mut sim = Simulation::new(plan, seed);
    if let Some(limit) = heap::limit(memory, before) {
        sim.lan_mut().limit_memory(limit);
    }
    let mut memory_limit_message = None;
    let mut last = 0;
    for step in 1..=u128::from(PROGRESS_STEPS) {
        // The last step ends with the run.
        let at = (u128::from(plan.duration) * step / u128::from(PROGRESS_STEPS)) as Nanos;
        sim.advance(Time(at));
        if sim.lan_mut().exceeds_memory() {
            let [at, end, most] = [
                (sim.now().since_start(), Unit::Nanoseconds),
                (plan.duration, Unit::Nanoseconds),
                (memory, Unit::Bytes),
            ]
            .map(|(n, unit)| units::human(n as f64, unit));
            let why = format!("memory limit of {most} exceeded");
            memory_limit_message = Some(format!("seed {seed} ended early at {at} of {end}: {why}"));
            sim.lan_mut().record_early_end(why);
            break;
        }
        // The scenario may limit the length of queues.
        let (queued, active) = sim.lan().queued();
        if let Some(most) = plan.most_queued
            && queued > u64::from(most) * active.max(1)
        {
            sim.lan_mut().record_early_end(format!("more than {most} {TOO_MANY_QUEUED}"));
            break;
        }
        if !should_continue(&sim, at - last) {
            return None;
        }
        last = at;
    }
    Some(FinishedRun { outcome: sim.finish(), memory_limit_message })
}
