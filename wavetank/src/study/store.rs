//! Stores finished runs on disk, one file per run: `runs/FOLDER/SEED.json`.
//!
//! Files are written atomically. Each contains the scenario hash, seed, Wavetank version and a
//! checksum, all of which are verified on load.

use std::{
    fs,
    io::{self, ErrorKind},
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use wavetank_reports::json;

use super::Job;
use crate::{
    Error,
    output_folder::{RUNS, is_run, is_temp_file, make_path, names, run_folders, write_file},
};

/// The schema of a file.
const SCHEMA: &str = "wavetank.run/1";
/// The Wavetank version plus the source hash from `build.rs`.
pub(crate) const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), "+", env!("WAVETANK_SOURCES"));

/// A directory of finished runs.
#[derive(Clone, Debug)]
pub struct Store {
    folder: PathBuf,
    unsynced: bool,
}

/// The content of a file.
#[derive(Serialize, Deserialize)]
struct StoreFile<S, T> {
    schema: S,
    version: S,
    scenario: S,
    seed: u64,
    checksum: String,
    run: T,
}

impl Store {
    /// Opens the store in an existing directory.
    pub fn new(folder: impl Into<PathBuf>) -> Self {
        Self { folder: folder.into(), unsynced: false }
    }

    /// Disables syncing to disk. Recent runs may be lost if the machine crashes.
    #[must_use]
    pub fn unsynced(self) -> Self {
        Self { unsynced: true, ..self }
    }

    /// Returns the subdirectory name for a scenario hash. Sweeps use numbered subdirectories
    /// instead.
    pub fn folder_of(hash: &str) -> &str {
        let hash = hash.trim_start_matches("blake3:");
        hash.get(..16).unwrap_or(hash)
    }

    /// Removes all stored runs and any directories left empty.
    ///
    /// # Errors
    ///
    /// Returns an error if a directory cannot be read.
    pub fn clear(&self) -> Result<(), Error> {
        for folder in run_folders(&self.folder)? {
            for name in names(&folder)?.iter().filter(|name| is_run(name) || is_temp_file(name)) {
                let _ = fs::remove_file(folder.join(name));
            }
            let _ = fs::remove_dir(folder);
        }
        let _ = fs::remove_dir(self.folder.join(RUNS));
        Ok(())
    }

    /// Returns whether the store may contain runs.
    pub(super) fn has_runs(&self) -> bool {
        self.folder.join(RUNS).is_dir()
    }

    /// Returns the number of stored runs across all scenarios.
    pub fn count(&self) -> usize {
        run_folders(&self.folder).unwrap_or_default().iter().map(|folder| runs_in(folder)).sum()
    }

    /// Returns the number of stored runs in one subdirectory.
    pub fn count_in(&self, folder: &str) -> usize {
        runs_in(&self.folder.join(RUNS).join(folder))
    }

    /// Returns the path of a run's file.
    pub fn path(&self, folder: &str, seed: u64) -> PathBuf {
        self.folder.join(RUNS).join(folder).join(format!("{seed}.json"))
    }

    /// Loads a job's stored run.
    ///
    /// Returns `None` if the file is missing, corrupt, or from another schema or Wavetank version.
    /// An unusable file is also reported in `damaged`.
    ///
    /// # Errors
    ///
    /// Returns an error if the file cannot be read or belongs to another scenario or seed.
    pub fn get<T: Serialize + DeserializeOwned>(
        &self,
        job: &Job<'_>,
        damaged: &mut Vec<String>,
    ) -> Result<Option<T>, Error> {
        let path = self.path(job.folder, job.seed);
        let text = match fs::read_to_string(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            // Treat invalid UTF-8 as corruption.
            Err(error) if error.kind() == ErrorKind::InvalidData => String::new(),
            Err(error) => return Err(Error::Runtime(format!("{}: {error}", path.display()))),
        };
        let foreign = |why: String| {
            Err(Error::Usage(format!(
                "{} belongs to a different experiment: {why}; remove the file or choose another \
                 directory with --out",
                path.display()
            )))
        };
        let why = match serde_json::from_str::<StoreFile<String, T>>(&text) {
            Err(error) => json::describe_error(&error),
            Ok(stored) if stored.schema != SCHEMA => {
                format!(
                    "expected schema `{SCHEMA}`, found `{}`",
                    json::known_schema(&stored.schema)
                )
            }
            Ok(stored) if stored.version != VERSION => {
                format!("created by Wavetank {}", stored.version)
            }
            Ok(stored) if stored.scenario != job.hash => {
                let is = stored.scenario;
                return foreign(format!("its scenario hash is {is}, not {}", job.hash));
            }
            Ok(stored) if stored.seed != job.seed => {
                return foreign(format!("its seed is {}, not {}", stored.seed, job.seed));
            }
            Ok(stored) if stored.checksum == checksum(&stored.run) => return Ok(Some(stored.run)),
            Ok(_) => "checksum mismatch".to_owned(),
        };
        damaged.push(format!("{} is unusable: {why}", path.display()));
        Ok(None)
    }

    /// Stores a job's run.
    ///
    /// # Errors
    ///
    /// Returns an error if the file cannot be written.
    pub fn put<T: Serialize>(&self, job: &Job<'_>, run: &T) -> Result<(), Error> {
        let Job { hash: scenario, folder, seed, .. } = *job;
        let checksum = checksum(run);
        let stored = StoreFile { schema: SCHEMA, version: VERSION, scenario, seed, checksum, run };
        let name = format!("{RUNS}/{folder}/{seed}.json");
        let text = serde_json::to_string(&stored);
        let written = text.map_err(io::Error::from).and_then(|text| {
            let path = make_path(&self.folder, &name)?;
            write_file(&path, format!("{text}\n").as_bytes(), !self.unsynced)
        });
        written.map_err(|error| Error::write_error(&self.folder.join(name), &error))
    }
}

fn runs_in(folder: &Path) -> usize {
    names(folder).unwrap_or_default().iter().filter(|name| is_run(name)).count()
}

/// Returns the BLAKE3 hash of a run's JSON.
pub(super) fn checksum(run: &impl Serialize) -> String {
    let text = serde_json::to_string(run).unwrap_or_default();
    format!("blake3:{}", blake3::hash(text.as_bytes()).to_hex())
}

#[cfg(test)]
mod tests {
    use wavetank_reports::report::Run;

    use super::*;
    use crate::Scenario;

    #[test]
    fn concurrent_writes_to_one_file_do_not_conflict() {
        let path = std::env::temp_dir().join(format!("wavetank-whole-{}", std::process::id()));
        let write = || (0..200).try_for_each(|_| write_file(&path, b"the same", true));
        std::thread::scope(|scope| {
            let threads = [scope.spawn(write), scope.spawn(write)];
            for thread in threads {
                thread.join().expect("no panic").expect("written");
            }
        });
        assert_eq!(fs::read(&path).expect("a file"), b"the same");
        let _ = fs::remove_file(path);
    }

    #[test]
    fn reading_returns_the_stored_run_or_an_error_that_names_the_file() {
        let folder = std::env::temp_dir().join(format!("wavetank-store-{}", std::process::id()));
        let _ = fs::remove_dir_all(&folder);
        fs::create_dir(&folder).expect("a folder");
        let text =
            "version: 1\nname: x\nduration: 9s\ncluster: {preset: memberlist-local, nodes: 7}\n";
        let scenario = Scenario::parse(text).expect("a scenario");
        let run = scenario.run().expect("a report").runs[0].clone();
        let run = wavetank_reports::report::RunWithCurves { run, curves: vec![] }.without_details();
        let plan = scenario.check().expect("a plan").plan;
        let job = |hash| Job { plan: &plan, hash, folder: "0", seed: 1 };
        let store = Store::new(&folder);
        let get = |hash| {
            let mut damaged = Vec::new();
            let found = store.get::<Run>(&job(hash), &mut damaged).map_err(|e| e.to_string())?;
            if let Some(why) = damaged.pop() { Err(why) } else { Ok(found) }
        };
        assert_eq!(get("h"), Ok(None));
        store.put(&job("h"), &run).expect("written");
        assert_eq!(get("h"), Ok(Some(run)));
        let path = store.path("0", 1);
        let whole = fs::read_to_string(&path).expect("a file");
        for (content, hash, wanted) in [
            (whole[..whole.len() / 2].to_owned(), "h", "is unusable"),
            (String::new(), "h", "is unusable"),
            (whole.replace("\"effects\":", "\"effects\":1"), "h", "checksum"),
            (whole.clone(), "other", "its scenario hash is h, not other"),
            (whole.replace("run/1", "run/9"), "h", "schema"),
            // A different build of the same version.
            (whole.replace(VERSION, env!("CARGO_PKG_VERSION")), "h", "created by Wavetank"),
            (whole.replace("\"seed\":1", "\"seed\":2"), "h", "seed is 2, not 1"),
        ] {
            fs::write(&path, content).expect("a file");
            let error = get(hash).expect_err(wanted);
            assert!(error.contains(wanted) && error.contains("1.json"), "{error}");
        }
        fs::remove_dir_all(&folder).expect("removed");
    }
}
