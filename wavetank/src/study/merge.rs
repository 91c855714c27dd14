//! Merges the shards of a sweep from any number of directories, in any order.
//!
//! The merged directory is byte-for-byte identical to that of an unsharded sweep. Every run must be
//! present, and duplicate runs must match.

use std::{
    fmt::Write,
    path::{Path, PathBuf},
};

use wavetank_reports::{Statistic, answers::next_steps::quote, report::Run};

use super::{
    Knob, Point, Shard, Store, Sweep, SweepFolder, SweepRuns, VERSION,
    folder::{SCENARIO, ShardInfo, difference, shard_info},
    points,
    sweep::Manifest,
};
use crate::scenario::{Error, Scenario};

/// Maximum number of missing runs to list individually.
const MAX_LISTED: usize = 10;

/// A complete sweep, merged from shard directories.
#[derive(Debug)]
pub struct Merged {
    /// The sweep.
    pub sweep: Sweep,
    /// All runs. A corrupt file is replaced by the copy from another directory.
    pub sweep_runs: SweepRuns,
}

/// Loads all runs of a sweep from several directories.
///
/// # Errors
///
/// Returns an error if the directories belong to different sweeps, duplicate runs differ, or runs
/// are missing. For missing runs, the message includes the commands that produce them.
pub fn merge_folders(folders: &[PathBuf]) -> Result<Merged, Error> {
    let Some(first) = folders.first() else {
        return Err(Error::Usage("no directories to merge".to_owned()));
    };
    let manifest = Manifest::load(first)?;
    for other in &folders[1..] {
        let theirs = Manifest::load(other)?;
        let why = if theirs.plan_hash != manifest.plan_hash {
            difference(&theirs, &manifest)
        } else if theirs != manifest {
            "--metric, name or description differs".to_owned()
        } else {
            continue;
        };
        return Err(Error::Usage(format!(
            "{} and {} contain different sweeps: {why}; only shards of the same sweep can be \
             merged",
            other.display(),
            first.display()
        )));
    }
    let sweep = Sweep::read(&manifest, folders)?;
    let stores: Vec<Store> = folders.iter().map(Store::new).collect();
    let mut damaged = Vec::new();
    let mut runs: Vec<Option<Run>> = Vec::with_capacity(sweep.run_count());
    for run in 0..sweep.run_count() {
        runs.push(sweep.find_run(run, &stores, &mut damaged)?);
    }
    let missing: Vec<usize> = (0..runs.len()).filter(|&run| runs[run].is_none()).collect();
    if !missing.is_empty() {
        return Err(Error::Runtime(missing_runs(&sweep, &missing, folders, &damaged)));
    }
    let wanted = runs.len();
    Ok(Merged { sweep, sweep_runs: SweepRuns { runs, wanted, damaged } })
}

impl Merged {
    /// Writes all runs to one directory.
    ///
    /// # Errors
    ///
    /// Returns an error if [`SweepFolder::claim`] fails or a run cannot be written.
    pub fn write(&self, out: &Path) -> Result<SweepFolder, Error> {
        let folder = SweepFolder::claim(out, &self.sweep)?;
        folder.set_shard(None, "")?;
        for (i, run) in self.sweep_runs.runs.iter().flatten().enumerate() {
            folder.store().put(&self.sweep.job(i), run)?;
        }
        Ok(folder)
    }
}

impl Sweep {
    /// Reconstructs a sweep from its manifest, loading each point's scenario from any of the
    /// directories.
    fn read(manifest: &Manifest, folders: &[PathBuf]) -> Result<Self, Error> {
        if manifest.version != VERSION {
            return Err(Error::Usage(format!(
                "these runs were created by Wavetank {}, but this is {VERSION}; merge them with \
                 the version that created them",
                manifest.version
            )));
        }
        let mut points = Vec::with_capacity(manifest.points.len());
        for (index, point) in manifest.points.iter().enumerate() {
            let folder = points::folder(index, manifest.points.len());
            let in_folder = |f: &PathBuf| Store::new(f).path(&folder, 0).with_file_name(SCENARIO);
            let checked = folders.iter().map(in_folder).find_map(|file| {
                let text = std::fs::read_to_string(&file).ok()?;
                let checked = Scenario::raw(&file.display().to_string(), &text).check().ok()?;
                (checked.hash == point.hash).then_some(checked)
            });
            let Some(checked) = checked else {
                return Err(Error::Runtime(format!(
                    "the scenario for point {index} (runs/{folder}/{SCENARIO}) is missing or \
                     modified in every directory; rerun any shard to restore it"
                )));
            };
            let settings = point.settings.clone().into_iter().collect();
            points.push(Point { index, folder, settings, checked });
        }
        let knob = |(path, values): (&String, &Vec<String>)| Knob::new(path, values);
        let statistics: Result<Vec<Statistic>, String> =
            manifest.statistics.iter().map(|text| Statistic::parse(text)).collect();
        let sweep = Self {
            knobs: manifest.keys.iter().map(knob).collect(),
            points,
            statistics: statistics.map_err(Error::Usage)?,
            base: manifest.scenario.clone(),
        };
        if sweep.points.is_empty() || sweep.manifest() != *manifest {
            return Err(Error::Usage(
                "sweep.json does not match the stored scenarios; rerun the sweep".to_owned(),
            ));
        }
        Ok(sweep)
    }

    /// Loads a run by number from any store. Fails if two stores disagree or a file has the wrong
    /// scenario or seed.
    fn find_run(
        &self,
        run: usize,
        stores: &[Store],
        damaged: &mut Vec<String>,
    ) -> Result<Option<Run>, Error> {
        let job = self.job(run);
        let mut found: Option<(&Store, Run)> = None;
        for store in stores {
            let Some(run) = store.get(&job, damaged)? else { continue };
            match &found {
                Some((other, first)) if *first != run => {
                    return Err(Error::Runtime(format!(
                        "{} and {} have the same settings and seed but different results; one was \
                         not created by this build, so delete and rerun both",
                        other.path(job.folder, job.seed).display(),
                        store.path(job.folder, job.seed).display()
                    )));
                }
                Some(_) => {}
                None => found = Some((store, run)),
            }
        }
        Ok(found.map(|(_, run)| run))
    }
}

/// Formats the error for missing runs, with the commands that produce them.
fn missing_runs(
    sweep: &Sweep,
    missing: &[usize],
    folders: &[PathBuf],
    damaged: &[String],
) -> String {
    let mut out = format!("{} of {} runs are missing\n", missing.len(), sweep.run_count());
    for &run in missing.iter().take(MAX_LISTED) {
        let (point, seed) = sweep.point_and_seed(run);
        let settings: Vec<String> =
            point.settings.iter().map(|(k, v)| format!("{k}={v}")).collect();
        let _ = writeln!(out, "  runs/{}/{seed}.json  {}", point.folder, settings.join(" "));
    }
    if missing.len() > MAX_LISTED {
        let _ = writeln!(out, "  and {} more", missing.len() - MAX_LISTED);
    }
    for words in damaged {
        let _ = writeln!(out, "  {words}");
    }
    let shards: Vec<(&PathBuf, ShardInfo)> =
        folders.iter().filter_map(|f| Some((f, shard_info(f)?))).collect();
    let Some((_, any)) = shards.first() else {
        out.push_str("to resume, rerun the sweep with --out set to one of these directories");
        return out;
    };
    let same = shards.iter().all(|(_, p)| p.count == any.count) && any.count > 0;
    let count = if same { any.count } else { 1 };
    out.push_str("run these commands, then merge again:");
    for index in 0..count {
        let Ok(shard) = Shard::new(index, count) else { continue };
        if !missing.iter().any(|&run| shard.holds(run)) {
            continue;
        }
        let own = shards.iter().find(|(_, p)| same && p.index == index);
        let (folder, note) = match own {
            Some((folder, _)) => (quote(&folder.display().to_string()), ""),
            None => (format!("shard-{index}"), "   # include this directory in the merge"),
        };
        let _ = write!(out, "\n  {} --shard {shard} --out {folder}{note}", any.command);
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_for_missing_runs_is_shell_quoted() {
        let folder = std::env::temp_dir().join(format!("wavetank merge {}", std::process::id()));
        let text = "version: 1\nname: t\nduration: 5s\ncluster: {nodes: 3}\n";
        let sweep = Sweep::new(&Scenario::raw("t", text), &[]).expect("a sweep");
        let shard = Shard::new(0, 2).expect("a shard");
        let claimed = SweepFolder::claim(&folder, &sweep).expect("a folder");
        claimed.set_shard(Some(shard), "wavetank sweep t").expect("written");
        let said = missing_runs(&sweep, &[0], std::slice::from_ref(&folder), &[]);
        let command = format!("wavetank sweep t --shard 0/2 --out '{}'", folder.display());
        assert!(said.ends_with(&command), "{said}");
        std::fs::remove_dir_all(&folder).expect("removed");
    }
}
