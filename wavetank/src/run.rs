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
    cluster::{MemoryLimit, Simulation},
    observe::Counts,
    outcome::{Outcome, Unit},
    plan::Plan,
    watch::NoWatch,
};

use crate::heap;

/// Number of steps in which a run reports its progress and checks whether it should stop.
const PROGRESS_STEPS: u64 = 200;
/// The reason of a run that ends because of [`Plan::most_queued`], after "more than N".
pub const TOO_MANY_QUEUED: &str = "queued messages per node on average";

/// The progress of all runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// Finished runs.
    pub finished: usize,
    /// All runs.
    pub runs: usize,
    /// Simulated time of all runs so far, in nanoseconds.
    pub simulated: u128,
    /// Simulated time of all runs when they are finished, in nanoseconds.
    pub total: u128,
}

/// How to run; the default uses all processors and reports no progress.
#[derive(Clone, Copy, Default)]
pub struct Options<'a> {
    /// Number of threads; 0 for the number of processors.
    pub threads: usize,
    /// Called regularly, from any thread.
    pub progress: Option<&'a (dyn Fn(Progress) + Sync)>,
    /// Once it is true, unfinished runs are dropped and no others begin; finished ones are
    /// reported.
    pub stop: Option<&'a AtomicBool>,
    /// Memory limit in bytes; 0 for none. A run that reaches it ends early, with the results so
    /// far. No further runs begin once the results of a thread take a quarter of it. It needs
    /// [`heap::Counting`](crate::heap::Counting) as the program's allocator.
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
    /// If it reached its memory limit: a sentence about that.
    pub memory_limit_message: Option<String>,
}

impl FinishedRun {
    /// The outcome of a complete run. Errors: it reached its memory limit.
    pub fn into_outcome(self) -> Result<Outcome, String> {
        match self.memory_limit_message {
            None => Ok(self.outcome),
            Some(why) => Err(format!("{why}; use fewer nodes or fewer concurrent events")),
        }
    }
}

/// Decides whether a run should be aborted, from the index of its job, its counters, and the number
/// of its effects so far ([`Outcome::effects`]). It must depend on these alone, so that a run is
/// aborted at the same simulated time every time.
pub(crate) type AbortCheck<'a> = dyn Fn(usize, &Counts, u64) -> bool + Sync + 'a;

/// The index of a job and the result of its run; `None` if it was aborted. Jobs that did not run
/// before a stop have no entry.
pub(crate) type JobResult<T> = (usize, Option<T>);

/// Runs jobs, each a plan and a seed, on all threads, and calls `on_finished` with the index of
/// each and its run. The results are in the order of the jobs. Errors: the first of `on_finished`,
/// or the threads could not be started.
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
    // What each thread does: it takes jobs until there are no more.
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
            let should_continue = |sim: &Simulation<'_, NoWatch>, span: Nanos| {
                aborted = should_abort(i, sim.counts(), sim.effects());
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

/// Runs one seed. After each of [`PROGRESS_STEPS`], `should_continue` is called with the simulation
/// and the simulated time since the last call; if it returns false, there is no result.
fn run_one(
    plan: &Plan,
    seed: u64,
    memory: u64,
    mut should_continue: impl FnMut(&Simulation<'_, NoWatch>, Nanos) -> bool,
) -> Option<FinishedRun> {
    let before = heap::held();
    let mut sim = Simulation::new(plan, seed, NoWatch);
    if memory > 0 {
        let most = before.saturating_add(i64::try_from(memory).unwrap_or(i64::MAX));
        sim.limit_memory(MemoryLimit { in_use: heap::held, max: most });
    }
    let mut memory_limit_message = None;
    let mut last = 0;
    for step in 1..=u128::from(PROGRESS_STEPS) {
        // The last step ends with the run.
        let at = (u128::from(plan.duration) * step / u128::from(PROGRESS_STEPS)) as Nanos;
        sim.advance(Time(at));
        if sim.exceeds_memory() {
            let [at, end, most] = [
                (sim.now().since_start(), Unit::Nanoseconds),
                (plan.duration, Unit::Nanoseconds),
                (memory, Unit::Bytes),
            ]
            .map(|(n, unit)| units::human(n as f64, unit));
            let why = format!("memory limit of {most} exceeded");
            memory_limit_message = Some(format!("seed {seed} ended early at {at} of {end}: {why}"));
            sim.record_early_end(why);
            break;
        }
        // The scenario may limit the length of queues.
        let (queued, active) = sim.queued();
        if let Some(most) = plan.most_queued
            && queued > u64::from(most) * active.max(1)
        {
            sim.record_early_end(format!("more than {most} {TOO_MANY_QUEUED}"));
            break;
        }
        if !should_continue(&sim, at - last) {
            return None;
        }
        last = at;
    }
    Some(FinishedRun { outcome: sim.finish().0, memory_limit_message })
}
