//! A sweep's output directory: its manifest (`sweep.json`), finished runs and final results.
//!
//! Files are written atomically, and their content does not depend on when, where or in how many
//! shards the sweep ran. The exception is `shard.json`, which identifies the shard for a later
//! merge. A directory belongs to one sweep and has one writer at a time.

use std::{fs, path::Path};

use serde::{Deserialize, Serialize};
use wavetank_reports::{json, study::Study};

use super::{
    Shard, Store, Sweep,
    sweep::{Manifest, SCHEMA},
};
use crate::{
    Error,
    output_folder::{FolderKind, OutputFolder, RUNS, WrittenFiles, remove},
};

const SWEEP: &str = "sweep.json";
const SHARD: &str = "shard.json";
/// File name of a point's scenario, stored next to its runs.
pub(super) const SCENARIO: &str = "scenario.yaml";
/// The layout of a sweep directory.
const SWEEP_FOLDER: FolderKind = FolderKind {
    what: "sweep directory",
    marker: SWEEP,
    schema: "wavetank.sweep/",
    files: &["sweep.md", "sweep.html", "summary.csv", "results.jsonl", "results.csv"],
};

/// The shard stored in a directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ShardInfo {
    pub index: u32,
    pub count: u32,
    /// The command without `--shard` and `--out`.
    pub command: String,
}

/// A locked output directory for one sweep.
#[derive(Debug)]
pub struct SweepFolder {
    output: OutputFolder,
}

impl SweepFolder {
    /// Creates or opens a directory for `sweep` and locks it. An existing directory must be empty
    /// or belong to the same sweep.
    ///
    /// # Errors
    ///
    /// Returns an error if the directory contains unrelated files, is locked by another process, or
    /// is not writable.
    pub fn claim(path: &Path, sweep: &Sweep) -> Result<Self, Error> {
        let output = OutputFolder::claim(path, SWEEP_FOLDER)?;
        let manifest = sweep.manifest();
        let text = fs::read_to_string(path.join(SWEEP)).unwrap_or_default();
        let why = match Manifest::read(&text) {
            Ok(other) if other.plan_hash != manifest.plan_hash => {
                format!("it contains a different sweep ({})", difference(&other, &manifest))
            }
            Err(why) if !text.is_empty() => format!("its {SWEEP} is invalid ({why})"),
            _ => String::new(),
        };
        if !why.is_empty() {
            return Err(Error::Usage(format!(
                "refusing to write to {}: {why}; remove it or choose another directory with --out",
                path.display()
            )));
        }
        if text != manifest.text() {
            output.put(SWEEP, manifest.text().as_bytes())?;
        }
        // Write each point's resolved scenario, for inspection and for merging.
        for point in &sweep.points {
            let name = format!("{RUNS}/{}/{SCENARIO}", point.folder);
            let text = point.checked.resolved();
            if !fs::read(path.join(&name)).is_ok_and(|old| old == text.as_bytes()) {
                output.put(&name, text.as_bytes())?;
            }
        }
        Ok(Self { output })
    }

    /// Returns the directory's path.
    pub fn path(&self) -> &Path {
        self.output.path()
    }

    /// Returns the directory's run store.
    pub(super) fn store(&self) -> Store {
        Store::new(self.path())
    }

    /// Records this directory's shard and the command that runs it, without `--shard` and `--out`.
    /// Pass `None` for the whole sweep.
    pub fn set_shard(&self, shard: Option<Shard>, command: &str) -> Result<(), Error> {
        let Some(Shard { index, count }) = shard else { return remove(&self.path().join(SHARD)) };
        let info = ShardInfo { index, count, command: command.to_owned() };
        let text = serde_json::to_string_pretty(&info).unwrap_or_default() + "\n";
        self.output.put(SHARD, text.as_bytes())
    }

    /// Returns the number of stored run files for a shard, including any that are corrupt.
    pub fn stored_run_count(&self, sweep: &Sweep, shard: Shard) -> usize {
        let is_stored = |&run: &usize| {
            let job = sweep.job(run);
            shard.holds(run) && self.store().path(job.folder, job.seed).is_file()
        };
        (0..sweep.run_count()).filter(is_stored).count()
    }

    /// Writes the results of the whole sweep.
    ///
    /// # Errors
    ///
    /// Returns an error if a file cannot be written.
    pub fn write(&self, study: &Study, png: bool) -> Result<WrittenFiles, Error> {
        let drawn = study.plots();
        let mut results = self.output.results();
        for (name, text) in [
            ("sweep.html", study.html(&drawn)),
            ("sweep.md", study.markdown()),
            ("summary.csv", study.summary_csv()),
            ("results.jsonl", study.results_jsonl()),
            ("results.csv", study.results_csv()),
        ] {
            results.put(name, text.as_bytes())?;
        }
        results.dissemination(study.dissemination().as_ref())?;
        results.plots(&drawn, png)?;
        results.commit(&["sweep.html", "results.csv", "plots"])
    }
}

impl Manifest {
    /// Parses `sweep.json`. Fails if it is malformed or has a different schema.
    pub fn read(text: &str) -> Result<Self, String> {
        let manifest: Self =
            serde_json::from_str(text).map_err(|error| json::describe_error(&error))?;
        if manifest.schema != SCHEMA {
            let theirs = json::known_schema(&manifest.schema);
            return Err(format!("expected schema `{SCHEMA}`, found `{theirs}`"));
        }
        Ok(manifest)
    }

    /// Loads `sweep.json` from a directory. Fails if it is missing or malformed.
    pub fn load(folder: &Path) -> Result<Self, Error> {
        let file = folder.join(SWEEP);
        let text = fs::read_to_string(&file).map_err(|error| {
            Error::Usage(format!(
                "cannot read {}: {error}; expected a directory created by `wavetank sweep --out \
                 DIR`",
                file.display()
            ))
        })?;
        Self::read(&text).map_err(|why| Error::Usage(format!("{}: {why}", file.display())))
    }
}

/// Returns the shard recorded in a directory, if any.
pub(super) fn shard_info(folder: &Path) -> Option<ShardInfo> {
    serde_json::from_str(&fs::read_to_string(folder.join(SHARD)).ok()?).ok()
}

/// Describes the first difference between two sweeps.
pub(super) fn difference(theirs: &Manifest, ours: &Manifest) -> String {
    if theirs.version != ours.version {
        return format!("created by Wavetank {}, not {}", theirs.version, ours.version);
    }
    if theirs.keys != ours.keys {
        let keys = |m: &Manifest| {
            let words = m.keys.iter().map(|(key, values)| format!("{key}={}", values.join(",")));
            words.collect::<Vec<_>>().join(" ")
        };
        return format!("varies {}, not {}", keys(theirs), keys(ours));
    }
    if theirs.seeds != ours.seeds {
        let seeds = |m: &Manifest| format!("{} seeds starting at {}", m.seeds.count, m.seeds.first);
        return format!("has {}, not {}", seeds(theirs), seeds(ours));
    }
    format!("scenario `{}` has different settings, events or thresholds", theirs.scenario.name)
}
