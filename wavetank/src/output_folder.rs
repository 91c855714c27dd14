//! Writes results into a folder and replaces old ones, without touching the files of others.
//!
//! - One program writes at a time: the folder is locked as long as its [`OutputFolder`] exists.
//! - Every file is written completely or not at all, and inside the folder: no link is followed.
//! - Results are replaced together. New files are written under temporary names until all are on
//!   the disk; then the old ones are removed, the new ones renamed, and last the file that marks
//!   complete results ([`FolderKind::marker`]). If the program is killed earlier, the old results
//!   stay; if it is killed while renaming, the marker is missing.
//! - Only files of this program are removed or replaced: it knows their names, and plots also
//!   contain a signature.

use std::{
    ffi::OsString,
    fs::{self, File, TryLockError},
    io::{self, ErrorKind, Read, Write},
    path::{Component, Path, PathBuf},
    sync::atomic::{AtomicU64, Ordering},
};

use wavetank_reports::plots::{self, Plot};

use crate::Error;

/// The end of the names of temporary files.
const TEMP_SUFFIX: &str = ".wavetank.part";
/// The subfolders: of plots, of stored runs, and of the two sides of a comparison.
const PLOTS: &str = "plots";
pub(crate) const RUNS: &str = "runs";
const FOLDERS: [&str; 4] = [PLOTS, RUNS, "a", "b"];
/// Pixels of a PNG per unit of a plot, which is 400 units wide.
pub const PNG_SCALE: u32 = 3;
/// A signature is searched in this number of bytes from the start of a file.
const SIGNATURE_BYTES: u64 = 1 << 16;

/// A kind of output folder.
#[derive(Clone, Copy, Debug)]
pub struct FolderKind {
    /// Its name in messages: `run folder`.
    pub what: &'static str,
    /// The name of the file that marks a folder of this kind with complete results.
    pub marker: &'static str,
    /// A text near the start of the marker, by which it is recognized: the name of its schema.
    pub schema: &'static str,
    /// The other files of its results, without plots.
    pub files: &'static [&'static str],
}

/// A folder that is locked for this program as long as the value exists.
#[derive(Debug)]
pub struct OutputFolder {
    path: PathBuf,
    kind: FolderKind,
    _lock: Option<File>,
}

impl OutputFolder {
    /// Claims a folder: a new one, an empty one, or one of this kind. Temporary files of an earlier
    /// program are removed. Errors: it holds other files, another program is writing into it, or it
    /// cannot be written.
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
        // Create a file now, so that a folder that cannot be written is reported before any run.
        let test_file =
            temp_file(&path.join(kind.marker)).map_err(|error| Error::write_error(path, &error))?;
        fs::remove_file(test_file.0).map_err(|error| Error::write_error(path, &error))?;
        Ok(target)
    }

    /// Where it is.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Writes one file.
    pub fn put(&self, name: &str, content: &[u8]) -> Result<(), Error> {
        let target = make_path(&self.path, name);
        let written = target.and_then(|target| write_atomically(&target, content));
        written.map_err(|error| Error::write_error(&self.path.join(name), &error))
    }

    /// Begins new results.
    pub fn results(&self) -> StagedResults<'_> {
        StagedResults { folder: self, staged: Vec::new(), foreign: Vec::new() }
    }

    /// Whether a folder with these names in it is one of this kind, or only holds files of a
    /// program that was killed before it wrote its first results.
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

/// The result of writing into a folder.
#[derive(Clone, Debug)]
pub struct WrittenFiles {
    /// The files to name to the user.
    pub to_open: Vec<PathBuf>,
    /// Files of others with the names of results; they were not replaced.
    pub foreign: Vec<PathBuf>,
}

/// New results in temporary files until [`StagedResults::commit`]. If it is not called, they are
/// removed.
#[derive(Debug)]
pub struct StagedResults<'a> {
    folder: &'a OutputFolder,
    /// Temporary files, with their temporary and their final path.
    staged: Vec<(File, PathBuf, PathBuf)>,
    /// As in [`WrittenFiles`].
    foreign: Vec<PathBuf>,
}

impl StagedResults<'_> {
    /// Writes a file.
    pub fn put(&mut self, name: &str, content: &[u8]) -> Result<(), Error> {
        let path = self.folder.path.join(name);
        let write_error = |error: io::Error| Error::write_error(&path, &error);
        let target = make_path(&self.folder.path, name).map_err(write_error)?;
        let (temp, mut file) = temp_file(&target).map_err(write_error)?;
        let written = file.write_all(content);
        // Once it is in the list, `drop` removes it if something goes wrong.
        self.staged.push((file, temp, target));
        written.map_err(write_error)
    }

    /// Writes plots into their subfolder, with `png` also as PNG. Files of others are not replaced.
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

    /// Replaces the old results by the new ones. Those of `worth_opening` that exist are returned
    /// to be named to the user.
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
        // The first file, such as a page that somebody reads, is never missing: renaming replaces
        // it.
        let first = self.staged.first().map(|(_, _, target)| target.clone());
        for old in files.iter().map(|name| path.join(name)).chain(own_plots(&path.join(PLOTS))?) {
            if Some(&old) != first.as_ref() {
                remove(&old)?;
            }
        }
        for (_, temp, target) in self.staged.drain(..) {
            fs::rename(&temp, &target).map_err(|error| Error::write_error(&target, &error))?;
        }
        // This removes the folder only if it is empty.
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

/// Writes a file completely or not at all, even if the machine stops. Errors: it cannot be written.
pub fn write_atomically(path: &Path, content: &[u8]) -> io::Result<()> {
    write_file(path, content, true)
}

/// Writes a file completely or not at all; with `synced` even if the machine stops. Errors: it
/// cannot be written.
pub(crate) fn write_file(path: &Path, content: &[u8], synced: bool) -> io::Result<()> {
    let (temp, mut file) = temp_file(path)?;
    let written = file.write_all(content);
    let written = if synced { written.and_then(|()| file.sync_all()) } else { written };
    let written = written.and_then(|()| fs::rename(&temp, path));
    written.inspect_err(|_| drop(fs::remove_file(&temp)))
}

/// Writes a new file and never replaces one. Errors: the path exists, or it cannot be written.
pub fn write_new(path: &Path, content: &[u8]) -> Result<(), Error> {
    let (temp, mut file) = temp_file(path).map_err(|error| Error::write_error(path, &error))?;
    let written = file.write_all(content).and_then(|()| {
        file.sync_all()?;
        match fs::hard_link(&temp, path) {
            // Not every file system has such links.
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

/// The path of a name below a folder; missing subfolders are created. Errors: a part of the path is
/// no folder, such as a link that leads out.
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

/// Creates a temporary file beside `target`, under an unused name.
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

/// Whether a name is that of a temporary file.
pub(crate) fn is_temp_file(name: &OsString) -> bool {
    name.to_string_lossy().ends_with(TEMP_SUFFIX)
}

/// Whether a name is that of a stored run: a seed.
pub(crate) fn is_run(name: &OsString) -> bool {
    let name = name.to_string_lossy();
    let seed = name.strip_suffix(".json").unwrap_or_default();
    !seed.is_empty() && seed.bytes().all(|b| b.is_ascii_digit())
}

/// The folders of stored runs in an output folder, without links, which may lead out.
pub(crate) fn run_folders(path: &Path) -> Result<Vec<PathBuf>, Error> {
    let runs = path.join(RUNS);
    let folders = names(&runs)?.into_iter().map(|name| runs.join(name));
    Ok(folders.filter(|it| fs::symlink_metadata(it).is_ok_and(|it| it.is_dir())).collect())
}

/// Whether a folder only holds stored runs, in subfolders with hexadecimal names.
fn holds_runs(runs: &Path) -> bool {
    let entries = names(runs).unwrap_or_default();
    entries.iter().all(|name| {
        let is_expected = |name: &OsString| is_temp_file(name) || is_run(name);
        name.to_string_lossy().bytes().all(|b| b.is_ascii_hexdigit())
            && names(&runs.join(name)).is_ok_and(|all| all.iter().all(is_expected))
    })
}

/// Plots in a folder that the program wrote.
fn own_plots(folder: &Path) -> Result<Vec<PathBuf>, Error> {
    let all = names(folder)?.into_iter().map(|name| folder.join(name));
    Ok(all.filter(|file| is_own_plot(file)).collect())
}

/// Whether a file contains the signature of this program for a plot of its name.
fn is_own_plot(file: &Path) -> bool {
    let stem = file.file_stem().unwrap_or_default().to_string_lossy();
    contains(file, plots::signature(&stem).as_bytes())
}

/// Whether a file, which must be no link, contains `wanted` near its start.
fn contains(file: &Path, wanted: &[u8]) -> bool {
    let mut head = Vec::new();
    let is_file = fs::symlink_metadata(file).is_ok_and(|it| it.is_file());
    is_file
        && File::open(file)
            .and_then(|file| file.take(SIGNATURE_BYTES).read_to_end(&mut head))
            .is_ok()
        && head.windows(wanted.len()).any(|window| window == wanted)
}

/// Removes a file, if it is there.
pub(crate) fn remove(file: &Path) -> Result<(), Error> {
    match fs::remove_file(file) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(Error::write_error(file, &error)),
        _ => Ok(()),
    }
}

/// The names in a folder, sorted; none if it does not exist.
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

/// Locks a folder for this program; `None` if the file system has no locks.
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
    /// A file or folder that cannot be written.
    pub fn write_error(path: &Path, error: &io::Error) -> Self {
        Self::Runtime(format!(
            "cannot write {}: {error}; check the permissions or choose another path",
            path.display()
        ))
    }
}
