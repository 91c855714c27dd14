//! Studies: many settings over the same seeds.
//!
//! Sweeps, comparisons and searches all run pairs of settings and seeds. They share [`points`],
//! which makes checked scenarios from settings, [`run_all`], which runs scenarios over seeds on all
//! processors, and [`Store`], which has a file for each finished run. All points run over the same
//! seeds, so that they are compared with common random numbers.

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

/// A run to be made.
#[derive(Clone, Copy, Debug)]
pub struct Job<'a> {
    /// The plan to run.
    pub plan: &'a Plan,
    /// Hash of the scenario that the plan comes from.
    pub hash: &'a str,
    /// The folder in a [`Store`] that has the runs of this scenario.
    pub folder: &'a str,
    /// The seed.
    pub seed: u64,
}

impl<'a> Job<'a> {
    /// A run whose folder in a store is named after the scenario's hash.
    pub fn new(plan: &'a Plan, hash: &'a str, seed: u64) -> Self {
        Self { plan, hash, folder: Store::folder_of(hash), seed }
    }
}

/// Runs all jobs. Those that `store` has are read instead, and new runs are stored as soon as they
/// are finished. Returns runs [without details](Run::without_details), each with the index of its
/// job, in the order of the jobs; runs that were stopped are missing. Messages about damaged files
/// are added to `damaged`, and their runs are made again. Errors: a run cannot be read or stored,
/// there is no memory for it, or the threads could not be started.
pub fn run_all(
    jobs: &[Job<'_>],
    options: Options<'_>,
    store: Option<&Store>,
    damaged: &mut Vec<String>,
) -> Result<Vec<(usize, Run)>, Error> {
    let made = run_all_or_abort(jobs, options, store, None, damaged)?;
    Ok(made.into_iter().filter_map(|(i, run)| Some((i, run?))).collect())
}

/// [`run_all`] with a function that may abort runs.
pub(crate) fn run_all_or_abort(
    jobs: &[Job<'_>],
    options: Options<'_>,
    store: Option<&Store>,
    should_abort: Option<&AbortCheck<'_>>,
    damaged: &mut Vec<String>,
) -> Result<Vec<JobResult<Run>>, Error> {
    let without_details =
        |ran: FinishedRun| Ok(RunWithCurves::from(ran.into_outcome()?).run.without_details());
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

/// Makes the runs that the store does not have. `result` converts each finished run; the value is
/// stored, unless the run reached its memory limit.
pub(crate) fn run_or_load<T: Serialize + DeserializeOwned + Send>(
    jobs: &[Job<'_>],
    options: Options<'_>,
    store: Option<&Store>,
    should_abort: Option<&AbortCheck<'_>>,
    damaged: &mut Vec<String>,
    result: fn(FinishedRun) -> Result<T, String>,
) -> Result<Vec<JobResult<T>>, Error> {
    let (mut done, mut missing) = (Vec::new(), Vec::new());
    // An empty store is not searched for every job, as there may be a million.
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
    let abort_missing = |nth: usize, counts: &_, effects| {
        should_abort.is_some_and(|should_abort| should_abort(missing[nth], counts, effects))
    };
    let made = run::run_batch(&plans, options, &abort_missing, &keep).map_err(Error::Runtime)?;
    done.extend(made.into_iter().map(|(nth, run)| (missing[nth], run)));
    done.sort_by_key(|(i, _)| *i);
    Ok(done)
}

/// The report of a checked scenario from runs of it.
pub fn report(checked: &wavetank_scenarios::CheckedScenario, runs: Vec<Run>) -> Report {
    Report::from_runs(crate::scenario::scenario_info(checked), runs, &checked.thresholds)
}
