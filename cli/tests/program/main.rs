//! End-to-end tests of the `wavetank` binary: its output, exit codes and files.

#[cfg(feature = "clusters")]
mod clusters;
mod commands;
mod compare;
mod confidence;
mod discovery;
mod estimates;
mod folder;
#[cfg(unix)]
mod fuzz;
mod given;
mod hostile;
mod imports;
#[cfg(unix)]
mod interrupt;
#[cfg(feature = "clusters")]
mod logs;
mod ownership;
mod play;
mod plot;
mod products;
mod run;
#[cfg(unix)]
mod serve;
mod suite;
mod sweep;
mod trace;
mod tune;
mod verdicts;

use std::{
    ffi::OsStr,
    fs,
    io::Write,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::atomic::{AtomicU32, Ordering},
};

/// A scenario that takes milliseconds and passes.
pub(crate) const SMALL: &str = "version: 1
name: small
seeds: 3
duration: 30s
cluster: {preset: memberlist-local, nodes: 8}
timeline:
  - {at: 2s, crash: {nodes: {pick: 1, as: victim}}}
thresholds:
  detection.all: [\"max < 25s\"]
  false_positives.episodes: [\"count == 0\"]
";

/// The result of a command.
pub(crate) struct Output {
    pub(crate) code: i32,
    pub(crate) out: String,
    pub(crate) err: String,
}

/// Runs Wavetank in a temporary directory, which is removed on drop.
pub(crate) struct Shell {
    pub(crate) folder: PathBuf,
}

impl Shell {
    /// Creates a directory that contains `small.yaml`.
    pub(crate) fn new() -> Self {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let nth = NEXT.fetch_add(1, Ordering::Relaxed);
        let folder =
            Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{}-{nth}", std::process::id()));
        fs::create_dir_all(&folder).expect("a folder");
        let shell = Self { folder };
        shell.write("small.yaml", SMALL);
        shell
    }

    pub(crate) fn write(&self, name: &str, text: &str) {
        let path = self.folder.join(name);
        fs::create_dir_all(path.parent().expect("a folder")).expect("a folder");
        fs::write(path, text).expect("a file");
    }

    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.folder.join(name)).unwrap_or_else(|e| panic!("{name}: {e}"))
    }

    /// Builds a command from space-separated arguments.
    pub(crate) fn command(&self, arguments: &str) -> Command {
        self.command_of(arguments.split_whitespace())
    }

    fn command_of(&self, words: impl IntoIterator<Item: AsRef<OsStr>>) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_wavetank"));
        command
            .args(words)
            .current_dir(&self.folder)
            .env_remove("NO_COLOR")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command
    }

    pub(crate) fn run(&self, arguments: &str) -> Output {
        self.run_with(arguments, "")
    }

    /// Runs Wavetank with arguments that may contain spaces.
    pub(crate) fn run_words(&self, words: &[String]) -> Output {
        finish(self.command_of(words), "")
    }

    /// Runs Wavetank with this standard input.
    pub(crate) fn run_with(&self, arguments: &str, input: &str) -> Output {
        finish(self.command(arguments), input)
    }
}

fn finish(mut command: Command, input: &str) -> Output {
    let mut child = command.spawn().expect("the binary");
    // A command that reads no input may have exited already.
    let _ = child.stdin.take().expect("its input").write_all(input.as_bytes());
    let output = child.wait_with_output().expect("its output");
    Output {
        code: output.status.code().unwrap_or(-1),
        out: String::from_utf8(output.stdout).expect("UTF-8"),
        err: String::from_utf8(output.stderr).expect("UTF-8"),
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.folder);
    }
}

/// Asserts that no line is longer than 80 columns.
#[track_caller]
pub(crate) fn assert_fits(text: &str) {
    for line in text.lines() {
        assert!(line.chars().count() <= 80, "{} columns: {line}", line.chars().count());
    }
}
