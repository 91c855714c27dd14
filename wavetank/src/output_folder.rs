//! Writes results to a directory safely, replacing old results and leaving other files alone.
//!
//! - Only one process writes at a time. The directory is locked while its [`OutputFolder`] exists.
//! - Each file is written atomically, and symlinks are never followed.
//! - Results are replaced as a set. New files are first synced under temporary names. Then the old
//!   files are removed and the new ones renamed, with the marker file ([`FolderKind::marker`])
//!   last. A crash before that step keeps the old results, and a crash during it leaves no marker.
//! - Only Wavetank's own files are removed or replaced. They are recognized by name, and plots also
//!   by a signature.

use std::{
    ffi::OsString,
    fs::{self, File, TryLockError},
    io::{self, ErrorKind, Read, Write},
    path::{Component, Path, PathBuf},
    sync::atomic::{AtomicU64, Ordering},
};

use wavetank_reports::{
    dissemination::{CSV_FILE, Curves},
    plots::{self, Plot},
};

use crate::Error;

/// Suffix of temporary file names.
const TEMP_SUFFIX: &str = ".wavetank.part";
/// Subdirectories for plots, stored runs and the two sides of a comparison.
const PLOTS: &str = "plots";
pub(crate) const RUNS: &str = "runs";
const FOLDERS: [&str; 4] = [PLOTS, RUNS, "a", "b"];
/// PNG pixels per plot unit. A plot is 400 units wide.
pub const PNG_SCALE: u32 = 3;
/// Number of bytes at the start of a file to search for a signature.
const SIGNATURE_BYTES: u64 = 1 << 16;

/// A kind of output directory.
#[derive(Clone, Copy, Debug)]
pub struct FolderKind {
    /// The name used in messages, such as `results directory`.
    pub what: &'static str,
    /// The name of the file that identifies a complete directory of this kind.
    pub marker: &'static str,
    /// The schema name that must appear near the start of the marker file.
    pub schema: &'static str,
    /// The other result files, excluding plots.
    pub files: &'static [&'static str],
}

/// An output directory that stays locked until this value is dropped.
#[derive(Debug)]
pub struct OutputFolder {
    path: PathBuf,
    kind: FolderKind,
    _lock: Option<File>,
}

impl OutputFolder {
    /// Creates or opens a directory, locks it, and removes leftover temporary files. An existing
    /// directory must be empty or of the given kind.
    ///
    /// # Errors
    ///
    /// Returns an error if the directory contains unrelated files, is locked by another process, or
    /// is not writable.
    pub fn claim(path: &Path, kind: FolderKind) -> Result<Self, Error> {
        let refused = |why: &str| {
            Err(Error::Usage(format!(
                "refusing to write to {}: {why}; choose a new directory with --out",
                path.display()
            )))
        };
        if path.exists() && !path.is_dir() {
            return refused("it is a file");
        }
        fs::create_dir_all(path).map_err(|error| Error::write_error(path, &error))?;
        let target = Self { path: path.to_owned(), kind, _lock: lock(path)? };
        if !target.is_ours(&names(path)?) {
            let FolderKind { what, marker, .. } = kind;
            return refused(&format!("it is not empty and is not a {what} (no {marker})"));
        }
        for name in FOLDERS {
            if fs::symlink_metadata(path.join(name)).is_ok_and(|it| !it.is_dir()) {
                return refused(&format!(
                    "its `{name}` entry is a file or symlink, not a directory"
                ));
            }
        }
        let folders = [path.to_owned(), path.join(PLOTS)].into_iter().chain(run_folders(path)?);
        for folder in folders {
            for name in names(&folder)?.iter().filter(|name| is_temp_file(name)) {
                let _ = fs::remove_file(folder.join(name));
            }
        }
        // Create a file now to report an unwritable directory before any run starts.
        let test_file =
            temp_file(&path.join(kind.marker)).map_err(|error| Error::write_error(path, &error))?;
        fs::remove_file(test_file.0).map_err(|error| Error::write_error(path, &error))?;
        Ok(target)
    }

    /// Returns the directory's path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Writes one file atomically.
    pub fn put(&self, name: &str, content: &[u8]) -> Result<(), Error> {
        let target = make_path(&self.path, name);
        let written = target.and_then(|target| write_file(&target, content, true));
        written.map_err(|error| Error::write_error(&self.path.join(name), &error))
    }

    /// Starts staging a new set of results.
    pub fn results(&self) -> StagedResults<'_> {
        StagedResults { folder: self, staged: Vec::new(), foreign: Vec::new() }
    }

    /// Returns whether a directory with these entries is of this kind, or contains only leftovers
    /// from a process that was killed before it wrote any results.
    fn is_ours(&self, names: &[OsString]) -> bool {
        let FolderKind { marker, schema, .. } = self.kind;
        let is_leftover = |name: &OsString| {
            is_temp_file(name) || *name == RUNS && holds_runs(&self.path.join(RUNS))
        };
        let is_unfinished =
            |name: &OsString| is_temp_file(name) && name.to_string_lossy().starts_with(marker);
        names.iter().all(is_leftover)
            || names.iter().any(is_unfinished)
            || contains(&self.path.join(marker), schema.as_bytes())
    }
}

/// A summary of the files written to a directory.
#[derive(Clone, Debug)]
pub struct WrittenFiles {
    /// The files to show to the user.
    pub to_open: Vec<PathBuf>,
    /// Existing files that Wavetank did not create and therefore did not overwrite.
    pub foreign: Vec<PathBuf>,
}

/// New results, kept in temporary files until [`StagedResults::commit`]. Dropping this value
/// without committing removes them.
#[derive(Debug)]
pub struct StagedResults<'a> {
    folder: &'a OutputFolder,
    /// Temporary files, with their temporary and their final path.
    staged: Vec<(File, PathBuf, PathBuf)>,
    /// Files that were not overwritten. See [`WrittenFiles`].
    foreign: Vec<PathBuf>,
}

impl StagedResults<'_> {
    /// Stages one file.
    pub fn put(&mut self, name: &str, content: &[u8]) -> Result<(), Error> {
        let path = self.folder.path.join(name);
        let write_error = |error: io::Error| Error::write_error(&path, &error);
        let target = make_path(&self.folder.path, name).map_err(write_error)?;
        let (temp, mut file) = temp_file(&target).map_err(write_error)?;
        let written = file.write_all(content);
        // Register the file first, so that `drop` removes it on error.
        self.staged.push((file, temp, target));
        written.map_err(write_error)
    }

    /// Stages plots as SVG, and also as PNG if `png` is true. Files that Wavetank did not create
    /// are not overwritten.
    pub fn plots(&mut self, plots: &[Plot], png: bool) -> Result<(), Error> {
        for plot in plots {
            let mut put = |ending: &str, content: &[u8]| {
                let name = format!("{PLOTS}/{}.{ending}", plot.name);
                let path = self.folder.path.join(&name);
                if fs::symlink_metadata(&path).is_ok() && !is_own_plot(&path) {
                    self.foreign.push(path);
                    return Ok(());
                }
                self.put(&name, content)
            };
            put("svg", plot.svg.as_bytes())?;
            if png {
                put("png", &plots::png(plot, PNG_SCALE))?;
            }
        }
        Ok(())
    }

    /// Stages the data of the dissemination plot, if there is any.
    pub fn dissemination(&mut self, curves: Option<&Curves>) -> Result<(), Error> {
        curves.map_or(Ok(()), |curves| self.put(CSV_FILE, curves.csv().as_bytes()))
    }

    /// Replaces the old results with the staged ones. The return value lists the files in
    /// `worth_opening` that exist.
    pub fn commit(mut self, worth_opening: &[&str]) -> Result<WrittenFiles, Error> {
        let FolderKind { marker, files, .. } = self.folder.kind;
        let path = &self.folder.path;
        for (file, _, target) in &self.staged {
            file.sync_all().map_err(|error| Error::write_error(target, &error))?;
        }
        let marker = path.join(marker);
        // The marker is renamed last.
        self.staged.sort_by_key(|(_, _, target)| *target == marker);
        if self.staged.last().is_some_and(|(_, _, target)| *target == marker) {
            remove(&marker)?;
        }
        // The first file, such as a report open in a browser, is replaced by the rename so that it
        // is never missing.
        let first = self.staged.first().map(|(_, _, target)| target.clone());
        let files = files.iter().chain([&CSV_FILE]);
        for old in files.map(|name| path.join(name)).chain(own_plots(&path.join(PLOTS))?) {
            if Some(&old) != first.as_ref() {
                remove(&old)?;
            }
        }
        for (_, temp, target) in self.staged.drain(..) {
            fs::rename(&temp, &target).map_err(|error| Error::write_error(&target, &error))?;
        }
        // This removes the directory only if it is empty.
        let _ = fs::remove_dir(path.join(PLOTS));
        let _ = File::open(path).and_then(|folder| folder.sync_all());
        let to_open = worth_opening.iter().map(|name| path.join(name)).filter(|it| it.exists());
        Ok(WrittenFiles { to_open: to_open.collect(), foreign: std::mem::take(&mut self.foreign) })
    }
}

impl Drop for StagedResults<'_> {
    fn drop(&mut self) {
        for (_, temp, _) in &self.staged {
            let _ = fs::remove_file(temp);
        }
    }
}

/// Writes a file atomically and syncs it to disk.
///
/// # Errors
///
/// Returns [`Error::Runtime`] for any I/O error.
pub fn write_atomically(path: &Path, content: &[u8]) -> Result<(), Error> {
    write_file(path, content, true).map_err(|error| Error::write_error(path, &error))
}

/// Writes a file atomically. If `synced` is true, also syncs it to disk.
pub(crate) fn write_file(path: &Path, content: &[u8], synced: bool) -> io::Result<()> {
    let (temp, mut file) = temp_file(path)?;
    let written = file.write_all(content);
    let written = if synced { written.and_then(|()| file.sync_all()) } else { written };
    let written = written.and_then(|()| fs::rename(&temp, path));
    written.inspect_err(|_| drop(fs::remove_file(&temp)))
}

/// Creates a file without overwriting an existing one.
///
/// # Errors
///
/// Returns an error if the path exists or cannot be written.
pub fn write_new(path: &Path, content: &[u8]) -> Result<(), Error> {
    let (temp, mut file) = temp_file(path).map_err(|error| Error::write_error(path, &error))?;
    let written = file.write_all(content).and_then(|()| {
        file.sync_all()?;
        match fs::hard_link(&temp, path) {
            // Some file systems do not support hard links.
            Err(error) if error.kind() != ErrorKind::AlreadyExists => fs::symlink_metadata(path)
                .map_or_else(
                    |_| fs::rename(&temp, path),
                    |_| Err(io::Error::from(ErrorKind::AlreadyExists)),
                ),
            linked => linked,
        }
    });
    let _ = fs::remove_file(&temp);
    written.map_err(|error| match error.kind() {
        ErrorKind::AlreadyExists => Error::Usage(format!(
            "{} already exists; choose another name or remove the file",
            path.display()
        )),
        _ => Error::write_error(path, &error),
    })
}

/// Joins `name` to `folder` and creates any missing subdirectories. Fails if the path escapes
/// `folder` or passes through a file or symlink.
pub(crate) fn make_path(folder: &Path, name: &str) -> io::Result<PathBuf> {
    let mut target = folder.to_owned();
    let mut parts = Path::new(name).components().peekable();
    while let Some(part) = parts.next() {
        let Component::Normal(part) = part else {
            return Err(io::Error::new(
                ErrorKind::InvalidInput,
                "the path is outside the output directory",
            ));
        };
        target.push(part);
        if parts.peek().is_none() {
            break;
        }
        match fs::create_dir(&target) {
            Err(error) if error.kind() != ErrorKind::AlreadyExists => return Err(error),
            _ if !fs::symlink_metadata(&target)?.is_dir() => {
                let why = format!("{} is a file or symlink, not a directory", target.display());
                return Err(io::Error::new(ErrorKind::NotADirectory, why));
            }
            _ => {}
        }
    }
    Ok(target)
}

/// Creates a uniquely named temporary file next to `target`.
fn temp_file(target: &Path) -> io::Result<(PathBuf, File)> {
    static NEXT_NUMBER: AtomicU64 = AtomicU64::new(0);
    loop {
        let mut name = target.file_name().unwrap_or_default().to_owned();
        name.push(format!(".{}{TEMP_SUFFIX}", NEXT_NUMBER.fetch_add(1, Ordering::Relaxed)));
        let temp = target.with_file_name(name);
        match File::create_new(&temp) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            made => return Ok((temp, made?)),
        }
    }
}

/// Returns whether `name` is a temporary file name.
pub(crate) fn is_temp_file(name: &OsString) -> bool {
    name.to_string_lossy().ends_with(TEMP_SUFFIX)
}

/// Returns whether `name` is a stored run's file name: `SEED.json`.
pub(crate) fn is_run(name: &OsString) -> bool {
    let name = name.to_string_lossy();
    let seed = name.strip_suffix(".json").unwrap_or_default();
    !seed.is_empty() && seed.bytes().all(|b| b.is_ascii_digit())
}

/// Returns the stored-run directories in an output directory, skipping symlinks.
pub(crate) fn run_folders(path: &Path) -> Result<Vec<PathBuf>, Error> {
    let runs = path.join(RUNS);
    let folders = names(&runs)?.into_iter().map(|name| runs.join(name));
    Ok(folders.filter(|it| fs::symlink_metadata(it).is_ok_and(|it| it.is_dir())).collect())
}

/// Returns whether a directory contains only stored runs, in subdirectories with hexadecimal names.
fn holds_runs(runs: &Path) -> bool {
    let entries = names(runs).unwrap_or_default();
    entries.iter().all(|name| {
        let is_expected = |name: &OsString| is_temp_file(name) || is_run(name);
        name.to_string_lossy().bytes().all(|b| b.is_ascii_hexdigit())
            && names(&runs.join(name)).is_ok_and(|all| all.iter().all(is_expected))
    })
}

/// Returns the plots in a directory that Wavetank wrote.
fn own_plots(folder: &Path) -> Result<Vec<PathBuf>, Error> {
    let all = names(folder)?.into_iter().map(|name| folder.join(name));
    Ok(all.filter(|file| is_own_plot(file)).collect())
}

/// Returns whether a file contains Wavetank's signature for a plot of that name.
fn is_own_plot(file: &Path) -> bool {
    let stem = file.file_stem().unwrap_or_default().to_string_lossy();
    contains(file, plots::signature(&stem).as_bytes())
}

/// Returns whether `file` is a regular file with `wanted` near its start.
pub fn contains(file: &Path, wanted: &[u8]) -> bool {
    let mut head = Vec::new();
    let is_file = fs::symlink_metadata(file).is_ok_and(|it| it.is_file());
    is_file
        && File::open(file)
            .and_then(|file| file.take(SIGNATURE_BYTES).read_to_end(&mut head))
            .is_ok()
        && head.windows(wanted.len()).any(|window| window == wanted)
}

/// Removes a file if it exists.
pub(crate) fn remove(file: &Path) -> Result<(), Error> {
    match fs::remove_file(file) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(Error::write_error(file, &error)),
        _ => Ok(()),
    }
}

/// Returns a directory's entry names, sorted, or an empty list if it does not exist.
pub(crate) fn names(folder: &Path) -> Result<Vec<OsString>, Error> {
    let read_error =
        |error: &io::Error| Error::Runtime(format!("cannot read {}: {error}", folder.display()));
    let entries = match fs::read_dir(folder) {
        Ok(entries) => entries,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(read_error(&error)),
    };
    let names: io::Result<Vec<OsString>> = entries.map(|entry| Ok(entry?.file_name())).collect();
    let mut names = names.map_err(|error| read_error(&error))?;
    names.sort();
    Ok(names)
}

/// Locks a directory. Returns `None` if the file system does not support locks.
fn lock(folder: &Path) -> Result<Option<File>, Error> {
    let Ok(open) = File::open(folder) else { return Ok(None) };
    match open.try_lock() {
        Ok(()) => Ok(Some(open)),
        Err(TryLockError::WouldBlock) => Err(Error::Runtime(format!(
            "another process is writing to {}; wait for it to finish, or choose another directory \
             with --out",
            folder.display()
        ))),
        Err(TryLockError::Error(_)) => Ok(None),
    }
}

impl Error {
    /// Creates the error for a file or directory that cannot be written.
    pub fn write_error(path: &Path, error: &io::Error) -> Self {
        let remedy = match error.kind() {
            io::ErrorKind::NotFound => "create the parent directory",
            _ => "check the permissions",
        };
        Self::Runtime(format!(
            "cannot write {}: {error}; {remedy} or choose another path",
            path.display()
        ))
    }
}
