//! Runs many configurations with the same seeds.
//!
//! Sweeps, comparisons and tuning share three building blocks: [`points`] builds validated
//! scenarios from settings, [`run_all`] runs them in parallel, and [`Store`] saves each finished
//! run to a file. All points use the same seeds, so they are compared with common random numbers.

mod folder;
mod knob;
mod merge;
mod points;
mod shard;
mod store;
mod sweep;

use std::sync::atomic::Ordering;

use serde::{Serialize, de::DeserializeOwned};
use wavetank_reports::{
    Report,
    report::{Run, RunWithCurves},
};
use wavetank_sim_core::plan::Plan;

use crate::{
    Error,
    run::{self, AbortCheck, FinishedRun, JobResult, Options},
};

pub use folder::SweepFolder;
pub use knob::Knob;
pub use merge::{Merged, merge_folders};
pub use points::{Point, points};
pub use shard::{DetectedShard, Shard};
pub use store::Store;
pub(crate) use store::VERSION;
pub use sweep::{Sweep, SweepRuns};

/// A pending run: one plan and one seed.
#[derive(Clone, Copy, Debug)]
pub struct Job<'a> {
    /// The plan to run.
    pub plan: &'a Plan,
    /// Hash of the scenario that the plan comes from.
    pub hash: &'a str,
    /// The [`Store`] subdirectory for this scenario's runs.
    pub folder: &'a str,
    /// The seed.
    pub seed: u64,
}

impl<'a> Job<'a> {
    /// Creates a job whose store subdirectory is named after the scenario's hash.
    pub fn new(plan: &'a Plan, hash: &'a str, seed: u64) -> Self {
        Self { plan, hash, folder: Store::folder_of(hash), seed }
    }
}

/// Runs all jobs, reusing the runs in `store` and saving new ones as they finish.
///
/// Returns each job's index and run, [without details](RunWithCurves::without_details), in job order.
/// Canceled runs are omitted. Corrupt files are rerun and reported in `damaged`.
///
/// # Errors
///
/// Returns an error if a run cannot be loaded or stored, the memory limit is exceeded, or threads
/// cannot be started.
pub fn run_all(
    jobs: &[Job<'_>],
    options: Options<'_>,
    store: Option<&Store>,
    damaged: &mut Vec<String>,
) -> Result<Vec<(usize, Run)>, Error> {
    let made = run_all_or_abort(jobs, options, store, &|_, _| false, damaged)?;
    Ok(made.into_iter().filter_map(|(i, run)| Some((i, run?))).collect())
}

/// Like [`run_all`], but `should_abort` can abort individual runs.
pub(crate) fn run_all_or_abort(
    jobs: &[Job<'_>],
    options: Options<'_>,
    store: Option<&Store>,
    should_abort: &AbortCheck<'_>,
    damaged: &mut Vec<String>,
) -> Result<Vec<JobResult<Run>>, Error> {
    let without_details =
        |ran: FinishedRun| Ok(RunWithCurves::from(ran.into_outcome()?).without_details());
    let done = run_or_load(jobs, options, store, should_abort, damaged, without_details)?;
    let stopped = options.stop.is_some_and(|stop| stop.load(Ordering::Relaxed));
    if !stopped && done.len() < jobs.len() {
        return Err(Error::Runtime(
            "not enough memory to keep more results; use fewer seeds or values, or split the sweep \
             into shards"
                .to_owned(),
        ));
    }
    Ok(done)
}

/// Loads stored runs and executes the rest. Each new run is converted by `result` and stored,
/// unless it reached its memory limit.
pub(crate) fn run_or_load<T: Serialize + DeserializeOwned + Send>(
    jobs: &[Job<'_>],
    options: Options<'_>,
    store: Option<&Store>,
    should_abort: &AbortCheck<'_>,
    damaged: &mut Vec<String>,
    result: fn(FinishedRun) -> Result<T, String>,
) -> Result<Vec<JobResult<T>>, Error> {
    let (mut done, mut missing) = (Vec::new(), Vec::new());
    // Skip lookups in an empty store, because there may be a million jobs.
    let kept = store.filter(|store| store.has_runs());
    for (i, job) in jobs.iter().enumerate() {
        match kept.map_or(Ok(None), |store| store.get(job, damaged))? {
            Some(kept) => done.push((i, Some(kept))),
            None => missing.push(i),
        }
    }
    let plans: Vec<(&Plan, u64)> = missing.iter().map(|i| (jobs[*i].plan, jobs[*i].seed)).collect();
    let keep = |nth: usize, ran: FinishedRun| {
        let store = store.filter(|_| ran.memory_limit_message.is_none());
        let run = result(ran)?;
        if let Some(store) = store {
            store.put(&jobs[missing[nth]], &run).map_err(|error| error.to_string())?;
        }
        Ok(run)
    };
    // `run_batch` only numbers the missing runs.
    let abort_missing = |nth: usize, effects| should_abort(missing[nth], effects);
    let made = run::run_batch(&plans, options, &abort_missing, &keep).map_err(Error::Runtime)?;
    done.extend(made.into_iter().map(|(nth, run)| (missing[nth], run)));
    done.sort_by_key(|(i, _)| *i);
    Ok(done)
}

/// Builds a report from a checked scenario and its runs.
pub fn report(checked: &wavetank_scenarios::CheckedScenario, runs: Vec<Run>) -> Report {
    Report::from_runs(crate::scenario::scenario_info(checked), runs, &checked.thresholds)
}
