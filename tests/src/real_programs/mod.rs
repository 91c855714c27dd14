//! Shared helpers for comparisons with real binaries: process cleanup and loopback addresses.

pub mod guard;
pub mod jitter;
pub mod loopback;

use std::path::{Path, PathBuf};

use guard::Guard;

/// An external binary and its version.
#[derive(Clone, Debug)]
pub struct Program {
    /// The path to the binary.
    pub path: PathBuf,
    /// The first line of the binary's version output.
    pub version: String,
}

impl Program {
    /// Runs `path` (searching `PATH` if needed) with `argument` to get its version. Returns `None`
    /// if that fails.
    pub fn find(guard: &Guard, path: &Path, argument: &str) -> Option<Self> {
        let out = guard.command(path).arg(argument).output().ok()?;
        if !out.status.success() {
            return None;
        }
        let said = [out.stdout, out.stderr].concat();
        let version = String::from_utf8_lossy(&said).lines().next()?.trim().to_owned();
        Some(Self { path: path.to_owned(), version })
    }
}
